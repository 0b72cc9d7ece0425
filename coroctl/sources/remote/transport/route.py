"""Build the command lines of ssh, and tell from its last words why it has ended."""

from __future__ import annotations

import ipaddress
import os
import re
import shlex
import subprocess
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from coroctl.errors import CoroctlError
from coroctl.model import Cause
from coroctl.words import plain, quoted

THIS_HOST: Final = "\0"
"""The destination that is read without ssh. No command line can contain it."""
VARIABLE: Final = "COROCTL_SSH"
CONNECT_S: Final = 5
NAMES_MAX: Final = 9
"""A node has a name, and an address on each of up to eight links."""
PROXMOX_NODES: Final = "/etc/pve/nodes"
_UNATTENDED: Final = (
    # RemoteCommand is new in OpenSSH 7.6, the next three in 8.7. A list of them would replace the user's own list.
    *("-oIgnoreUnknown=*", "-oRemoteCommand=none"),
    *("-oSessionType=default", "-oStdinNull=no", "-oForkAfterAuthentication=no"),
    *("-T", "-a", "-x", "-oBatchMode=yes", "-oClearAllForwardings=yes", "-oUpdateHostKeys=no"),
    *("-oPermitLocalCommand=no", "-oControlMaster=no", "-oLogLevel=ERROR", f"-oConnectTimeout={CONNECT_S}"),
    *("-oServerAliveInterval=10", "-oServerAliveCountMax=3"),  # ends an ssh to a dead host if coroctl is killed
)
"""These override the user's configuration. An existing master connection is still used."""
_INHERITED: Final = ("user", "port", "proxyjump", "identityfile", "certificatefile", "identitiesonly")
_NAME: Final = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.-]{0,252}")
_DESTINATION: Final = re.compile(r"(?!-)[\w.:%@/\\\[\]+-]+")
_ENDINGS: Final = (
    ("host-key-changed", "IDENTIFICATION HAS CHANGED|Host key for .* has changed|REVOKED HOST KEY"),
    ("host-key-unknown", "Host key verification failed"),
    ("login-refused", r"Permission denied (\(|, please)|Permission denied,|Too many authentication failures"),
    ("unresolved", "Could not resolve hostname|open failed: .*(Name or service not known|name resolution)"),
    ("unreachable", "connect to host|open failed|timed out"),
)
_PREAMBLE: Final = re.compile("^(ssh: )?(connect to host )?")
_JUMP_CLOSED: Final = re.compile("Connection closed by (UNKNOWN|remote host)")
"""What ssh adds to the last words of the ssh that it has started for a jump host."""


class Route(NamedTuple):
    """One way to reach a host."""

    destination: str
    ssh: tuple[str, ...] = ("ssh",)
    """The program and its options."""
    inherited: tuple[str, ...] = ()
    """The options that a discovered host has taken from the first one."""
    jump: str = ""
    """The first jump host, if it is known that there is one."""

    def script_command(self) -> list[str]:
        """Return the command that runs a script from stdin. Every login shell understands ``exec sh``."""
        if self.destination == THIS_HOST:
            return ["sh"]
        return [*self.ssh, *self.inherited, *_UNATTENDED, "--", self.destination, "exec sh"]

    def login_command(self) -> list[str]:
        if self.destination == THIS_HOST:
            raise CoroctlError(f"you are already on {self.name}")
        return [*self.ssh, *self.inherited, "--", self.destination]

    @property
    def typed(self) -> str:
        """What a user types after ``ssh`` to take the same route."""
        return shlex.join([*self.inherited, self.name])

    @property
    def as_host(self) -> str:
        """What a user types after ``--host`` to reach the same account and port."""
        options = {key: value for key, _, value in (one.partition("=") for one in self.inherited)}
        user = f"{options['user']}@" if "user" in options else ""
        if "port" not in options:
            return f"{user}{self.name}"
        return f"ssh://{user}{f'[{self.name}]' if ':' in self.name else self.name}:{options['port']}"

    @property
    def name(self) -> str:
        return os.uname().nodename if self.destination == THIS_HOST else self.destination


def ssh_command() -> list[str]:
    """Return the words that start ssh. The variable is split as a shell splits words, but nothing is expanded."""
    try:
        return shlex.split(os.environ.get(VARIABLE, "")) or ["ssh"]
    except ValueError as error:
        raise CoroctlError(f"{VARIABLE} is not a valid command: {str(error).lower()}") from None


def checked(destination: str) -> str:
    """Return a destination that the user has given. Raises CoroctlError if it cannot be one."""
    if destination == THIS_HOST:
        return destination
    if not _DESTINATION.fullmatch(destination) or destination.rpartition("@")[2][:1] in ("", "-"):
        raise CoroctlError(f"{quoted(destination)} is not a host: expected [USER@]HOST or ssh://[USER@]HOST[:PORT]")
    if re.fullmatch(r"[^:/]+:\d+", destination):  # ssh would look the whole of it up as a name.
        raise CoroctlError(f"{quoted(destination)} is not a host: with a port, write ssh://{destination}")
    return destination


def is_address(text: str) -> bool:
    try:
        ipaddress.ip_address(text)
    except ValueError:
        return False
    return "%" not in text  # A scope may contain any character.


def routes_like(first: Route, names: Sequence[str]) -> list[Route]:
    """Return routes to those names from a nodelist that are host names or addresses. Blocks: runs ``ssh -G``.

    A setting that ssh's configuration does not make for the name is taken from the first host.
    """
    usual = _settings(Route("host.invalid", first.ssh))
    model = usual if first.destination == THIS_HOST else _settings(first)
    pinned = _proxmox_key(names[0]) if first.destination == THIS_HOST else ()
    routes = []
    for name in dict.fromkeys(name for name in names[:NAMES_MAX] if _NAME.fullmatch(name) or is_address(name)):
        own = _settings(Route(name, first.ssh))
        keys = [key for key in _INHERITED if own.get(key) == usual.get(key) != model.get(key)]
        # A ProxyJump on the command line would override the name's ProxyCommand, and no host can be its own jump host.
        if "proxycommand" in own or name == _jump(model).rpartition("@")[2].partition(":")[0]:
            keys = [key for key in keys if key != "proxyjump"]
        options = [option for key in keys for value in model.get(key, ()) for option in _option(key, value)]
        options += () if "hostkeyalias" in own else pinned
        routes.append(Route(name, first.ssh, tuple(options), _jump(model if "proxyjump" in keys else own)))
    return routes


def with_jump_host(route: Route) -> Route:
    """Return the route with its `jump`. Blocks: runs ``ssh -G``."""
    return route if route.destination == THIS_HOST else route._replace(jump=_jump(_settings(route)))


def _jump(settings: Mapping[str, list[str]]) -> str:
    return settings.get("proxyjump", [""])[0].partition(",")[0]


def _proxmox_key(name: str) -> tuple[str, ...]:
    """Return the options with which this Proxmox VE node knows the host key of another, if it is one.

    Since Proxmox VE 8.2, the keys are no longer in a file that ssh reads by itself.
    """
    file = f"{PROXMOX_NODES}/{name}/ssh_known_hosts"
    if not (_NAME.fullmatch(name) and os.access(file, os.R_OK)):
        return ()
    return (*_option("HostKeyAlias", name), *_option("GlobalKnownHostsFile", file))


def _option(key: str, value: str) -> tuple[str, ...]:
    return ("-o", f'{key}="{value}"' if key.lower().endswith("file") else f"{key}={value}")


def _settings(route: Route) -> dict[str, list[str]]:
    command = [*route.ssh, "-G", "--", route.destination]
    try:
        ended = subprocess.run(
            command,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=CONNECT_S,
            check=False,
            start_new_session=True,
        )
    except (OSError, subprocess.TimeoutExpired):
        return {}
    found: dict[str, list[str]] = {}
    for line in ended.stdout.decode(errors="surrogateescape").splitlines():
        key, _, value = line.partition(" ")
        found.setdefault(key, []).append(value)
    return found


def ending(lines: Sequence[str], code: int | None, *, has_started: bool) -> Cause:
    """Return why ssh has ended. `lines`: its last messages. `has_started`: whether the script had answered."""
    last = plain(lines[-1][:200]) if lines else ""
    if has_started:
        return Cause("disconnected", {"detail": last})
    if code not in (255, None):
        return Cause("no-shell", {"detail": last or f"exit code {code}"})
    for name, pattern in _ENDINGS:
        if line := next((line for line in lines if re.search(pattern, line)), ""):
            is_of_jump = name == "login-refused" and line != lines[-1] and _JUMP_CLOSED.search(lines[-1])
            return Cause("jump-refused" if is_of_jump else name, {"detail": plain(_PREAMBLE.sub("", line[:200]))})
    return Cause("unreachable", {"detail": last})
