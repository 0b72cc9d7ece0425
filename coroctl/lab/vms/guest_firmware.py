"""The guest of a lab's VMs: a program of some hundred bytes in the place of the firmware.

It counts twenty times a second and writes each count, eight hexadecimal digits and a newline, to its first serial port;
between two counts its processor is halted. So what a VM has written proves that *this* VM ran then: a paused VM is
silent and continues where it was, a started one begins with 1. The guest needs no disk, no BIOS and 2 MiB.

If it has an IDE disk, it appends a sector at every sixteenth count: a number, which goes on after a restart, and bytes
that never repeat. Sector 0 has the last number; after SECTORS the log wraps around. Blank NVRAM gets four such bytes.

Its source is guest_firmware.s. A test assembles that and compares the result with `rom`, so a lab needs no assembler.
"""

from __future__ import annotations

PERIOD_US = 50_000
"""The time between two counts of a running guest."""
LINE = 9
"""The length of each count, in bytes."""
SECTORS = 2048
"""How many sectors of its disk the guest uses."""

_CODE = bytes.fromhex(
    "fafc2e660f011648010f20c00c010f22c0b908008ed924fe0f22c066bf0000e0fe6766c787f0000000ff0100006766c7"
    "87500300000007000031c08ed88ed0bc0070c70620004101c706220000f0b011e620b008e621b004e621b001e621b0fe"
    "e621b034e643b00be640b0e9e64066bf0000feff6766833fff75180f31b9040067c6071067880767c607ff66c1e80866"
    "47e2ed6631dbfbf4fa66436689deb9080066c1c6046689f0240f3c0a720204270430e87b00e2eab00ae87400f6c30f75"
    "d5baf601b0e0ee42ec24c03c4075c731f6b420e83600ed89c5b9ff00ede2fd4589ee81e6ff07e8070031f6e80200eba6"
    "b430e8170089e8ef0f31baf001b9ff00ef66c1c010e2f9e81a00b4e7baf201b001ee9642ee4288e0ee9642b000eebaf7"
    "0188e0eebaf701eca88075f8baf001c388c4bafd03eca82074fb88e0baf803eec350b020e62058cf0f004e010f000000"
    "000000000000ffff00000092cf"
)
_RESET = bytes.fromhex("ea000000f0")
_RESET_AT = 0xFFF0
_SIZE = 0x10000


def rom() -> bytes:
    """Return the 64 KiB that qemu loads as a BIOS."""
    return (_CODE.ljust(_RESET_AT, b"\0") + _RESET).ljust(_SIZE, b"\0")
