"""The guest of a lab's VMs: a program of some hundred bytes in the place of the firmware.

It counts twenty times a second and writes each count, eight hexadecimal digits and a newline, to its first serial port;
between two counts its processor is halted. So what a VM has written proves that *this* VM ran then: a paused VM is
silent and continues where it was, a started one begins with 1. The guest needs no disk, no BIOS and 2 MiB.

If it has an IDE disk, it appends a sector at every sixteenth count: a number, which goes on after a restart, and bytes
that never repeat. Sector 0 has the last number; after SECTORS the log wraps around. Blank NVRAM gets four such bytes.

When its power button is pressed, it goes on counting for the seconds in the fw_cfg file `SHUTDOWN_FILE` (none without
that file), writes the count 0, and powers itself off. So a run that does not end with 0 was killed. If the file holds
anything but a number, the guest ignores the button.

Its source is guest_firmware.s. A test assembles that and compares the result with `rom`, so a lab needs no assembler.
"""

from __future__ import annotations

PERIOD_US = 50_000
"""The time between two counts of a running guest."""
LINE = 9
"""The length of each count, in bytes."""
SECTORS = 2048
"""How many sectors of its disk the guest uses."""
SHUTDOWN_FILE = "opt/coroctl/shutdown_s"

_CODE = bytes.fromhex(
    "fafc2e660f0116fd010f20c00c010f22c0b908008ed924fe0f22c066bf0000e0fe6766c787f0000000ff0100006766c7"
    "87500300000007000031c08ed88ed0bc0070c7062000f601c706220000f0b011e620b008e621b004e621b001e621b0fe"
    "e621b034e643b00be640b0e9e64066bf0000feff6766833fff75180f31b9040067c6071067880767c607ff66c1e80866"
    "47e2ede8a5006631dbfbf4fa66436689dee82601ba0006ed2500813d0001750766ff0e00057874f6c30f75ddbaf601b0"
    "e0ee42ec24c03c4075cf31f6b420e83600ed89c5b9ff00ede2fd4589ee81e6ff07e8070031f6e80200ebaeb430e81700"
    "89e8ef0f31baf001b9ff00ef66c1c010e2f9e81a00b4e7baf201b001ee9642ee4288e0ee9642b000eebaf70188e0eeba"
    "f701eca88075f8baf001c36631f6e89900ba0406b80020eff4ebfd6631db8ec3ba1005b81900efba1105b90400ece2fd"
    "bf4005b94000f36c803e480500742e66813e48056f70742f75e6a1440586c4ba1005efba11056631c0ec84c0740f2c30"
    "3c097737666bdb0a6601c3ebe9666bdb1466891e000566b8400b008066bb01060000e8170066b8800b008066bb010000"
    "00e80800ba0206b80001efc3baf80c66efbafc0c6689d866efc3b9080066c1c6046689f0240f3c0a720204270430e804"
    "00e2eab00a88c4bafd03eca82074fb88e0baf803eec350b020e62058cf0f0003020f000000000000000000ffff000000"
    "92cf"
)
_RESET = bytes.fromhex("ea000000f0")
_RESET_AT = 0xFFF0
_SIZE = 0x10000


def rom() -> bytes:
    """Return the 64 KiB that qemu loads as a BIOS."""
    return (_CODE.ljust(_RESET_AT, b"\0") + _RESET).ljust(_SIZE, b"\0")


def endings(written: bytes) -> list[bool]:
    """Return for each boot in a guest's output whether it ended with a shutdown. One that still runs has not."""
    runs = written.split(b"00000001\n")[1:]
    return [run.endswith(b"00000000\n") for run in runs]
