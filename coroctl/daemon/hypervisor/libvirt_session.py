"""One connection to libvirt, and what its errors mean.

Its methods block for as long as libvirtd does not answer, may be called from any thread, and raise libvirt's own
errors. `translate` says what such an error means for operators, and whether the request is known to have failed.
Changes are reported from libvirt's event thread.
"""

from __future__ import annotations

import contextlib
import sys
import threading
from functools import cache
from typing import TYPE_CHECKING, Any

from coroctl.daemon.hypervisor.interface import Domain, HypervisorAway, HypervisorError, HypervisorUnknown, State

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from coroctl.errors import CoroctlError

# Numbers of libvirt/virterror.h, which never change: this module must do without the library.
_FROM_RPC = 7
_FROM_REMOTE = 13
_LOST = frozenset({_FROM_RPC, _FROM_REMOTE})
"""Error domains of the connection to libvirtd, or from there to another one: the outcome of the call is unknown."""
_SENTENCES = {
    9: "failed",  # VIR_ERR_OPERATION_FAILED
    27: "its definition is not valid",  # VIR_ERR_XML_ERROR
    28: "is defined already, with another UUID",  # VIR_ERR_DOM_EXIST
    35: "its definition is not valid XML",  # VIR_ERR_XML_DETAIL
    42: "is not defined here",  # VIR_ERR_NO_DOMAIN
    55: "is not in a state for that",  # VIR_ERR_OPERATION_INVALID
    68: "another operation on it is under way",  # VIR_ERR_OPERATION_TIMEOUT
    78: "was aborted",  # VIR_ERR_OPERATION_ABORTED
    84: "this hypervisor cannot do that",  # VIR_ERR_OPERATION_UNSUPPORTED
    87: "another operation on it is under way",  # VIR_ERR_RESOURCE_BUSY
}
_REFUSED = frozenset({29, 45, 79, 88, 94})
"""OPERATION_DENIED, AUTH_FAILED, AUTH_CANCELLED, ACCESS_DENIED, AUTH_UNAVAILABLE."""
KEEPALIVE_S = 5
KEEPALIVE_TIMES = 3
"""After so many unanswered keepalives the connection is closed: all calls that wait for libvirtd then end."""


def translate(error: Any, what: str) -> CoroctlError:
    """Return HypervisorUnknown if the connection failed, else HypervisorError.

    ``error``: a libvirt.libvirtError; ``what`` was tried, such as "start vm1".
    """
    said = one_line(error.get_error_message() or str(error))
    if error.get_error_domain() in _LOST:
        return HypervisorUnknown(f"{what}: the connection failed before an answer came ({said})")
    if error.get_error_code() in _REFUSED:
        return HypervisorError(f"{what}: libvirt does not let us ({said})")
    sentence = _SENTENCES.get(error.get_error_code())
    return HypervisorError(f"{what}: {sentence} ({said})" if sentence else f"{what}: {said}")


def away(error: Any, uri: str) -> str:
    said = one_line(error.get_error_message() or str(error))
    if "No such file" in said or "Connection refused" in said:
        return f"libvirtd does not run here ({said})"
    return f"no connection to {uri}: {said}"


def one_line(text: str) -> str:
    """Return the text as one line, as the log needs it; qemu's last words may have many."""
    return "; ".join(line.strip() for line in text.splitlines() if line.strip())


@cache
def library() -> Any:
    """Return the module libvirt, with its event loop on a thread. Raises HypervisorAway if it is not installed."""
    try:
        import libvirt
    except ImportError as error:
        install = f"pip install coroctl[libvirt] with {sys.executable}, or python3-libvirt if it is for that Python"
        raise HypervisorAway(f"libvirt-python is not installed: {install} ({error})") from None
    libvirt.registerErrorHandler(lambda *_: None, None)  # else it writes them to stderr as well
    libvirt.virEventRegisterDefaultImpl()
    threading.Thread(target=_turn, args=(libvirt,), name="libvirt events", daemon=True).start()
    return libvirt


def _turn(libvirt: Any) -> None:
    while True:
        libvirt.virEventRunDefaultImpl()


class Session:
    def __init__(self, uri: str, changed: Callable[[str], None], lost: Callable[[str], None]) -> None:
        """Connect. ``changed(name)``: that VM has changed; ``lost(why)``: the connection has ended."""
        self._virt = library()
        self._states = _states(self._virt)
        self._reasons = _reasons(self._virt)
        self._uri = uri
        self._connection = self._virt.open(uri)
        self._calls = 0
        self._calls_changed = threading.Condition()
        self._changed = changed
        self._lost = lost
        # A driver without a server (test:///) has no close and no keepalive.
        with contextlib.suppress(self._virt.libvirtError):
            self._connection.registerCloseCallback(self._closed, None)
            self._connection.setKeepAlive(KEEPALIVE_S, KEEPALIVE_TIMES)
        lifecycle = self._virt.VIR_DOMAIN_EVENT_ID_LIFECYCLE
        self._callback = self._connection.domainEventRegisterAny(None, lifecycle, self._heard, None)

    def _closed(self, _connection: Any, reason: int, _: Any) -> None:
        silent = reason == self._virt.VIR_CONNECT_CLOSE_REASON_KEEPALIVE
        self._lost("libvirtd does not answer" if silent else "libvirtd closed the connection")

    def _heard(self, _connection: Any, domain: Any, _event: int, _detail: int, _: Any) -> None:
        self._changed(domain.name())

    def close(self) -> None:
        """End the connection once no call uses it. Callbacks would keep it open, so they are removed first."""
        ends = (
            lambda: self._connection.domainEventDeregisterAny(self._callback),
            self._connection.unregisterCloseCallback,
            self._close_when_unused,
        )
        for end in ends:
            with contextlib.suppress(self._virt.libvirtError):
                end()

    def _close_when_unused(self) -> None:
        with self._calls_changed:
            self._calls_changed.wait_for(lambda: not self._calls)
            self._connection.close()

    @contextlib.contextmanager
    def _kept_open(self) -> Iterator[Any]:
        """Yield the connection for a call. `close` waits for the block, or libvirt would use freed memory.

        Calls on a domain need no such care: each domain has its own reference to the connection.
        """
        with self._calls_changed:
            self._calls += 1
        try:
            yield self._connection
        finally:
            with self._calls_changed:
                self._calls -= 1
                self._calls_changed.notify_all()

    # Reading

    def read_all(self) -> dict[str, Domain]:
        with self._kept_open() as connection:
            domains = connection.listAllDomains()
        found = (self._describe(domain) for domain in domains)
        return {one.name: one for one in found if one is not None}

    def read_each(self, names: set[str]) -> dict[str, Domain | None]:
        return {name: self.read(name) for name in names}

    def read(self, name: str) -> Domain | None:
        domain = self._find(name)
        return None if domain is None else self._describe(domain)

    def xml(self, name: str) -> str:
        flags = self._virt.VIR_DOMAIN_XML_INACTIVE | self._virt.VIR_DOMAIN_XML_SECURE
        text: str = self._need(name).XMLDesc(flags)
        return text

    def _describe(self, domain: Any) -> Domain | None:
        try:
            number, reason = domain.state()
            persistent = bool(domain.isPersistent())
            return Domain(
                name=domain.name(),
                uuid=domain.UUIDString(),
                state=self._states.get(number, State.UNKNOWN),
                reason=self._reasons.get((number, reason), ""),
                memory_mib=domain.maxMemory() // 1024,
                autostart=persistent and bool(domain.autostart()),
            )
        except self._virt.libvirtError as error:
            if error.get_error_code() == self._virt.VIR_ERR_NO_DOMAIN:
                return None
            raise

    def _find(self, name: str) -> Any | None:
        try:
            return self._need(name)
        except self._virt.libvirtError as error:
            if error.get_error_code() == self._virt.VIR_ERR_NO_DOMAIN:
                return None
            raise

    def _need(self, name: str) -> Any:
        """Return libvirt's object for the VM. Raises libvirt's own error if there is none of that name."""
        with self._kept_open() as connection:
            return connection.lookupByName(name)

    def _state(self, domain: Any) -> State:
        return self._states.get(domain.state()[0], State.UNKNOWN)

    def _reach(self, domain: Any, wanted: frozenset[State], verb: Callable[[], object]) -> None:
        """Call `verb` unless the VM is in a wanted state already, before or because of another program's call."""
        if self._state(domain) in wanted:
            return
        try:
            verb()
        except self._virt.libvirtError:
            if self._state(domain) not in wanted:
                raise

    # Changes

    def define(self, xml: str) -> None:
        with self._kept_open() as connection:
            connection.defineXML(xml)

    def undefine(self, name: str) -> None:
        domain = self._find(name)
        if domain is None or not domain.isPersistent():
            return
        virt = self._virt
        domain.undefineFlags(
            virt.VIR_DOMAIN_UNDEFINE_MANAGED_SAVE
            | virt.VIR_DOMAIN_UNDEFINE_SNAPSHOTS_METADATA
            | virt.VIR_DOMAIN_UNDEFINE_CHECKPOINTS_METADATA
            | virt.VIR_DOMAIN_UNDEFINE_KEEP_NVRAM
        )

    def start(self, name: str) -> None:
        domain = self._need(name)
        self._reach(domain, frozenset({State.RUNNING}), lambda: self._create(domain, name))

    def _create(self, domain: Any, name: str) -> None:
        if self._state(domain) is State.PAUSED:
            raise HypervisorError(f"start {name}: it is paused here; it can be resumed")
        if domain.hasManagedSaveImage():
            domain.managedSaveRemove()
        domain.create()

    def pause(self, name: str) -> None:
        domain = self._need(name)
        silent = frozenset({State.PAUSED, State.OFF, State.CRASHED})
        self._reach(domain, silent, domain.suspend)

    def resume(self, name: str) -> None:
        domain = self._need(name)
        self._reach(domain, frozenset({State.RUNNING}), domain.resume)

    def shutdown(self, name: str) -> None:
        domain = self._need(name)
        self._reach(domain, frozenset({State.OFF}), domain.shutdown)

    def destroy(self, name: str) -> None:
        domain = self._find(name)
        if domain is not None and domain.isActive():
            self._reach(domain, frozenset({State.OFF}), domain.destroy)

    def autostart_off(self, name: str) -> None:
        domain = self._need(name)
        if domain.isPersistent() and domain.autostart():
            domain.setAutostart(0)

    def settled(self, name: str) -> State:
        """Return the VM's state after all earlier changes. libvirtd makes changes of one VM one by one: a change that
        changes nothing waits for those before it.
        """
        domain = self._find(name)
        if domain is None:
            return State.OFF
        if domain.isPersistent():
            domain.setAutostart(domain.autostart())
        if self._migrates(domain):
            raise HypervisorError(f"look at {name}: a migration of it is under way")
        return self._state(domain)

    def _migrates(self, domain: Any) -> bool:
        """Return True if a migration of the VM is under way: it does not keep such changes waiting."""
        try:
            kind: int = domain.jobInfo()[0]
        except self._virt.libvirtError:  # it is off
            return False
        return kind in (self._virt.VIR_DOMAIN_JOB_BOUNDED, self._virt.VIR_DOMAIN_JOB_UNBOUNDED)

    def migrate(self, name: str, uri: str, memory: str) -> None:
        """Migrate on a separate connection: libvirtd takes five calls at once from each, and this one may take long."""
        connection = self._virt.open(self._uri)
        try:
            with contextlib.suppress(self._virt.libvirtError):
                connection.setKeepAlive(KEEPALIVE_S, KEEPALIVE_TIMES)
            way = {self._virt.VIR_MIGRATE_PARAM_URI: memory} if memory else {}
            connection.lookupByName(name).migrateToURI3(uri, way, migration_flags(self._virt, uri))
        finally:
            connection.close()

    def abort(self, name: str) -> None:
        self._need(name).abortJob()


def migration_flags(virt: Any, uri: str) -> int:
    """Return the flags on which M6 (docs/vms.md) rests.

    PAUSED: the copy waits for its grant. No UNDEFINE_SOURCE: "off (migrated)" proves that the VM has left. No POSTCOPY:
    a VM in two halves is lost with either node. No UNSAFE: libvirt's check of the disks counts.
    """
    flags: int = (
        virt.VIR_MIGRATE_LIVE
        | virt.VIR_MIGRATE_PEER2PEER
        | virt.VIR_MIGRATE_PERSIST_DEST
        | virt.VIR_MIGRATE_PAUSED
        | virt.VIR_MIGRATE_ABORT_ON_ERROR
    )
    return flags | virt.VIR_MIGRATE_TLS if uri.startswith("qemu+tls:") else flags


@cache
def _states(virt: Any) -> dict[int, State]:
    return {
        virt.VIR_DOMAIN_RUNNING: State.RUNNING,
        virt.VIR_DOMAIN_BLOCKED: State.RUNNING,
        virt.VIR_DOMAIN_PMSUSPENDED: State.RUNNING,  # its guest's timers may wake it up
        virt.VIR_DOMAIN_SHUTDOWN: State.RUNNING,
        virt.VIR_DOMAIN_PAUSED: State.PAUSED,
        virt.VIR_DOMAIN_SHUTOFF: State.OFF,
        virt.VIR_DOMAIN_CRASHED: State.CRASHED,
    }


@cache
def _reasons(virt: Any) -> dict[tuple[int, int], str]:
    """Return libvirt's word for each (state, reason), from the names of its constants."""
    return {
        (number, value): name.removeprefix(prefix).replace("_", " ").lower()
        for prefix, number in (
            ("VIR_DOMAIN_PAUSED_", virt.VIR_DOMAIN_PAUSED),
            ("VIR_DOMAIN_SHUTOFF_", virt.VIR_DOMAIN_SHUTOFF),
            ("VIR_DOMAIN_CRASHED_", virt.VIR_DOMAIN_CRASHED),
        )
        for name, value in vars(virt).items()
        if name.startswith(prefix) and not name.endswith("_UNKNOWN")
    }
