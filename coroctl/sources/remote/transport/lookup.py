"""Make routes that respect the user's configuration of ssh. These functions block: they run ``ssh -G``.

A node is tried by its name, by that name in the first host's domain, at its address in /etc/pve/.members, and at its
corosync addresses. Finally, the first two addresses are tried through the first host, if the node is online and has no
proxy, but not with --ssh.
"""

from __future__ import annotations

import re
import shlex
import subprocess
import time
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Final

from coroctl.sources.managers.proxmox import script
from coroctl.sources.remote.transport.route import CONNECT_S, THIS_HOST, Route, is_address

NAMES_MAX: Final = 9
"""A node has a name, and an address on each of up to eight links."""
HOPS_MAX: Final = 4
KEYS_KEPT_S: Final = 30
"""How long the list of Proxmox VE's host keys is used, so that a hung /etc/pve does not delay each node anew."""
_INHERITED: Final = ("user", "port", "proxyjump", "identityfile", "certificatefile", "identitiesonly")
_NAME: Final = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.-]{0,252}")
_HOP: Final = re.compile(r"(?:ssh://)?(.*@)?\[?(.*?)\]?(?::(\d+))?")

Settings = Mapping[str, list[str]]


def configured(route: Route) -> Route:
    """Return the route with what the configuration says about its jump hosts and its time limit."""
    return route if route.destination == THIS_HOST else _completed(route, _settings(route))


def routes_like(first: Route, names: Sequence[str], *, first_name: str = "", management: str = "") -> list[Route]:
    """Return the routes to a node, given its name and then its addresses from a nodelist.

    `first_name`: that of the first host in the nodelist. `management`: a further address of the node.
    A setting that ssh's configuration does not make for a name is taken from the first host.
    """
    usual = _settings(Route("host.invalid", first.ssh))
    model = usual if first.destination == THIS_HOST else _settings(first)
    pinned = _proxmox_key(names[0]) if first.destination == THIS_HOST else ()
    known_as = (_hop(first.destination)[1], *model.get("hostname", ()))
    every = (names[0], *_in_domains(names[0], first_name, known_as), management, *names[1:NAMES_MAX])
    routes, relayed = [], list[Route]()
    for name in dict.fromkeys(name for name in every if _NAME.fullmatch(name) or is_address(name)):
        own = _settings(Route(name, first.ssh))
        taken = {key: model.get(key, []) for key in _INHERITED if own.get(key) == usual.get(key) != model.get(key)}
        # A ProxyJump on the command line would override the name's ProxyCommand, and no host can be its own jump host.
        if "proxycommand" in own or name == _hop(_jump(model))[1] or "proxyjump" not in model:
            taken.pop("proxyjump", None)
        options = (*_options(taken), *(() if "hostkeyalias" in own else pinned))
        route = Route(name, first.ssh, options, connect_s=first.connect_s, is_guess=name not in names)
        routes.append(_completed(route, own | taken))
        has_no_proxy = own and not own.keys() & {"proxycommand", "proxyjump"}
        if first_name and first.destination != THIS_HOST and name in names[1:] and has_no_proxy:
            relayed.append(_through(first, routes[-1], taken))
    return routes + relayed[:2]


def _in_domains(name: str, first_name: str, known_as: Sequence[str]) -> list[str]:
    """Return the name in the first host's domains. Only that of NODE.DOMAIN counts: another may be a provider's."""
    parts = [one.lower().partition(".") for one in known_as if not is_address(one) and not is_address(name)]
    short = first_name.lower().partition(".")[0]
    return [f"{name.partition('.')[0]}.{domain}" for host, _, domain in parts if domain and host == short]


def _through(first: Route, route: Route, taken: Settings) -> Route:
    """Return the route with the first host as its jump host. Keys are still checked and used on this computer only."""
    user, at, host = first.destination.rpartition("@")
    hop = f"{user}{at}[{host}]" if ":" in host and is_address(host) else first.destination
    options = _options({**taken, "proxyjump": [hop]})
    return route._replace(inherited=options, jump=first.jump or hop, proxy=_proxy(first), through=first.name)


def _completed(route: Route, settings: Settings) -> Route:
    return route._replace(
        jump=_jump(settings),
        proxy=_without_master(route.ssh, settings, HOPS_MAX),
        connect_s=route.connect_s if settings.get("connecttimeout", ["none"]) == ["none"] else None,
    )


def _without_master(ssh: tuple[str, ...], settings: Settings, hops: int) -> tuple[str, ...]:
    """Return options to replace a ProxyJump that would become a ControlMaster: ssh passes only -F on to it."""
    is_wrapped = len(ssh) > 1 and ssh[0].rpartition("/")[2] != "ssh"
    if not _jump(settings) or not hops or is_wrapped:
        return ()
    files = [word[2:] or after for word, after in zip(ssh, (*ssh[1:], ""), strict=True) if word.startswith("-F")]
    earlier, _, last = settings["proxyjump"][0].rpartition(",")
    user, host, port = _hop(last)
    options = _options({"port": port.split(), "proxyjump": earlier.split()})
    hop = Route(user + host, (ssh[0], *(f"-F{file}" for file in files)), options)
    its = _settings(hop)
    hop = hop._replace(proxy=_without_master(hop.ssh, its, hops - 1))
    if not hop.proxy and its.get("controlmaster", ["false"]) == ["false"]:
        return ()
    # The path of an existing master may depend on the ProxyJump.
    return (*_proxy(hop), *(f'-oControlPath="{path}"' for path in settings.get("controlpath", ())))


def _proxy(hop: Route) -> tuple[str, ...]:
    ssh = [*hop.ssh, *hop.proxy, *hop.inherited, "-oControlMaster=no", "-oControlPersist=no", "-oUpdateHostKeys=no"]
    before, after = (shlex.join(words).replace("%", "%%") for words in (ssh, ["--", hop.destination]))
    return (f"-oProxyCommand={before} -oPermitLocalCommand=no -W '[%h]:%p' {after}", "-oProxyUseFdpass=no")


def _hop(text: str) -> tuple[str, ...]:
    """Return the user with its @, the host and the port."""
    found = _HOP.fullmatch(text)
    return found.groups("") if found else ("", text, "")


def _options(settings: Settings) -> tuple[str, ...]:
    return tuple(word for key, values in settings.items() for value in values for word in _option(key, value))


def _jump(settings: Settings) -> str:
    return settings.get("proxyjump", [""])[0].partition(",")[0]


def _proxmox_key(name: str) -> tuple[str, ...]:
    """Return the options with which this Proxmox VE node knows the host key of another, if it is one.

    Since Proxmox VE 8.2, the keys are no longer in a file that ssh reads by itself.
    """
    file = _proxmox_keys(time.monotonic() // KEYS_KEPT_S).get(name)
    if not (_NAME.fullmatch(name) and file):
        return ()
    return (*_option("HostKeyAlias", name), *_option("GlobalKnownHostsFile", file))


@lru_cache(maxsize=1)
def _proxmox_keys(_period: float) -> Mapping[str, str]:
    return script.host_key_files()


def _option(key: str, value: str) -> tuple[str, ...]:
    return ("-o", f'{key}="{value}"' if key.lower().endswith("file") else f"{key}={value}")


def _settings(route: Route) -> dict[str, list[str]]:
    command = [*route.ssh, *route.inherited, "-G", "--", route.destination]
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
