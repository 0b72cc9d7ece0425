"""Define all keys that corosync.conf may contain, corosync's own (3.1) and ours: type, range, unit, default.

Rules that need more than one value are not here. This module reads no file.
"""

from __future__ import annotations

from enum import Enum
from typing import NamedTuple

PRIVILEGED_PORT = 420
"""The `corolistener.port` that new clusters get. Only root can bind it, so no user can take it from a daemon that
restarts. It is not the key's default: during an upgrade, old and new daemons must read the same port from a file.
"""


class Type(Enum):
    U8 = "u8"
    """U8, U16, U32, I32 and U64 are numbers to corosync, too: it refuses a file with any other value there."""
    U16 = "u16"
    U32 = "u32"
    I32 = "i32"
    U64 = "u64"
    NUMBER = "number"
    """A number in one of our keys: corosync treats it as text."""
    WORD = "word"
    """One of the words in ``choices``."""
    TEXT = "text"
    IPV4 = "list of addresses"
    """Virtual IPs of either family. Compatibility checks choose their sample value by this name."""
    HOST = "address or host name"
    PATH = "absolute path"
    DEVICE = "network device"
    UNIT = "systemd unit"
    CHECK = "absolute path, or http:// address"
    LIBVIRT = "libvirt URI with %s"
    """%s stands for a node's address."""


class Applies(Enum):
    """A changed key of the corolistener section takes effect at this time."""

    AT_ONCE = "at once"
    WITH_SERVICE = "at once, unless the master keeps its former service or addresses"
    NEXT_MASTER = "at the next switchover or failover (coroctl promote NODE)"
    STANDBYS_FIRST = f"on the standbys at once, and on the master {NEXT_MASTER}"
    NEW_SERVICE = f"{NEXT_MASTER}; the standbys stop the new units at once, if they run there"
    NEXT_FAILURE = "for masters that fail from now on"
    NEXT_MOVE = "for the next move of a VM"
    RESTART = "on each node when its corolistener is restarted"


class Key(NamedTuple):
    """The values that a key may have."""

    type: Type
    low: int = 0
    high: int = 0
    choices: tuple[str, ...] = ()
    """For a number, words that may stand in its place."""
    default: str | None = None
    unit: str = ""
    refused: bool = False
    """Whether corosync refuses to start if the value is outside the range or the choices."""
    any_case: bool = False
    """Whether the choices may be written in capitals."""
    applies: Applies | None = None

    def when(self, applies: Applies) -> Key:
        return self._replace(applies=applies)


U8 = Key(Type.U8, 0, 2**8 - 1, refused=True)
U16 = Key(Type.U16, 0, 2**16 - 1, refused=True)
U32 = Key(Type.U32, 0, 2**32 - 1, refused=True)
U64 = Key(Type.U64, 0, 2**64 - 1, refused=True)
TEXT = Key(Type.TEXT)
HOST = Key(Type.HOST)
INTEGERS = frozenset({Type.U8, Type.U16, Type.U32, Type.I32, Type.U64})
LINKS = 8
"""corosync supports links 0 to 7."""
IHTTPD_PORTS = 64
SLACK_MS = 200
"""How much longer a promise lasts than a lease, in milliseconds, unless the lease is short; not configurable."""


def _words(*choices: str, default: str | None = None) -> Key:
    return Key(Type.WORD, choices=choices, default=default, refused=True)


def _loose(*choices: str) -> Key:
    """Return a key with choices for which corosync accepts other words, too, and then uses its default."""
    return Key(Type.WORD, choices=choices)


def _qdevice_switch(*more: str) -> Key:
    return Key(Type.WORD, choices=("on", "off", *more, "yes", "no", "1", "0"), any_case=True)


def _number(low: int, high: int, default: int | None, unit: str = "") -> Key:
    return Key(Type.NUMBER, low, high, (), None if default is None else str(default), unit)


def _choice(default: str, *others: str) -> Key:
    return Key(Type.WORD, choices=(default, *others), default=default)


def _switch(default: str) -> Key:
    return Key(Type.WORD, choices=("on", "off"), default=default)


def _path(default: str | None = None) -> Key:
    return Key(Type.PATH, default=default)


_YES_NO = _words("yes", "no")
_ON_OFF = _words("on", "off")
_EITHER = _words("yes", "no", "on", "off")
_LEVELS = _words("alert", "crit", "debug", "emerg", "err", "error", "info", "notice", "warning")._replace(any_case=True)
_FACILITIES = _words(
    *("auth", "authpriv", "cron", "daemon", "ftp", "kern", "lpr", "mail", "news", "syslog", "user", "uucp"),
    *(f"local{number}" for number in range(8)),
)

_LOG_TARGET = {
    "to_stderr": _EITHER,
    "to_logfile": _EITHER,
    "to_file": _EITHER,
    "to_syslog": _EITHER,
    "logfile": _path(),
    "logfile_priority": _LEVELS,
    "syslog_facility": _FACILITIES,
    "syslog_priority": _LEVELS,
    "syslog_level": _LEVELS,
    "debug": _words("on", "off", "trace"),
}
_RRP = (
    *("rrp_token_expired_timeout", "rrp_problem_count_timeout", "rrp_problem_count_threshold"),
    *("rrp_problem_count_mcast_threshold", "rrp_autorecovery_check_timeout"),
)
"""Only corosync 1 and 2 read these."""
_TOTEM_NUMBERS = (
    *("version", "nodeid", "threads", "netmtu", "window_size", "max_messages", "miss_count_const"),
    *("token", "token_coefficient", "token_retransmit", "token_retransmits_before_loss_const", "token_warning", "hold"),
    *("join", "send_join", "consensus", "merge", "downcheck", "fail_recv_const", "seqno_unchanged_const"),
    *("heartbeat_failures_allowed", "max_network_delay"),
    *("knet_pmtud_interval", "knet_mtu", "knet_compression_threshold"),
    *_RRP,
)

KEY_FILE = "/etc/corolistener/authkey"

SECTIONS: dict[str, dict[str, Key]] = {
    "totem": {
        **dict.fromkeys(_TOTEM_NUMBERS, U32),
        "config_version": U64,
        "knet_compression_level": Key(Type.I32, -(2**31), 2**31 - 1, refused=True),
        "cluster_name": TEXT,
        "cluster_uuid": TEXT,
        "ip_dscp": TEXT,
        "transport": _words("knet", "udpu", "udp", default="knet"),
        "ip_version": _words("ipv4", "ipv6", "ipv6-4", "ipv4-6"),
        "crypto_model": _words("nss", "openssl"),
        "crypto_cipher": _words("none", "aes256", "aes192", "aes128"),
        "crypto_hash": _words("none", "md5", "sha1", "sha256", "sha384", "sha512"),
        "secauth": _loose("on", "off"),
        "keyfile": _path("/etc/corosync/authkey"),
        "key": TEXT,
        "link_mode": _words("passive", "active", "rr"),
        "rrp_mode": _loose("none", "active", "passive"),
        "knet_compression_model": _words("zlib", "lz4", "lz4hc", "lzo2", "lzma", "bzip2", "zstd"),
        "clear_node_high_bit": _loose("yes", "no"),
        "block_unlisted_ips": _loose("yes", "no"),
        "cancel_token_hold_on_retransmit": _loose("yes", "no"),
    },
    "totem.interface": {
        "linknumber": U8,
        "ringnumber": TEXT,
        "bindnetaddr": HOST,
        "mcastaddr": HOST,
        "broadcast": _loose("yes", "no"),
        "mcastport": U16,
        "ttl": U8,
        "knet_link_priority": U8,
        "knet_ping_interval": U32,
        "knet_ping_timeout": U32,
        "knet_ping_precision": U32,
        "knet_pong_count": U32,
        "knet_transport": _words("udp", "sctp"),
    },
    "totem.interface.member": {"memberaddr": HOST},
    "logging": {
        **_LOG_TARGET,
        "timestamp": _words("on", "off", "hires"),
        "fileline": _ON_OFF,
        "function_name": _ON_OFF,
        "blackbox": _ON_OFF,
    },
    "logging.logger_subsys": {**_LOG_TARGET, "subsys": TEXT},
    "logging.logging_daemon": {**_LOG_TARGET, "subsys": TEXT, "name": TEXT},
    "quorum": {
        "provider": _words("corosync_votequorum"),
        "expected_votes": U32,
        "votes": U32,
        "last_man_standing_window": U32,
        "leaving_timeout": U32,
        "two_node": U8,
        "expected_votes_tracking": U8,
        "allow_downscale": U8,
        "wait_for_all": U8,
        "auto_tie_breaker": U8,
        "last_man_standing": U8,
        "auto_tie_breaker_node": TEXT,
    },
    "quorum.device": {"model": TEXT, "votes": U32, "timeout": U32, "sync_timeout": U32, "master_wins": U8},
    "quorum.device.net": {
        "host": HOST,
        "port": Key(Type.NUMBER, 1, 65535),
        "tls": _qdevice_switch("required"),
        "algorithm": Key(Type.WORD, choices=("test", "ffsplit", "2nodelms", "lms")),
        "tie_breaker": TEXT,
        "connect_timeout": Key(Type.NUMBER, 1, 10**7, unit="ms"),
        "force_ip_version": Key(Type.WORD, choices=("0", "4", "6")),
        "keep_active_partition_tie_breaker": _qdevice_switch(),
    },
    "quorum.device.heuristics": {
        "mode": _qdevice_switch("sync"),
        "interval": Key(Type.NUMBER, 1, 10**7, unit="ms"),
        "timeout": Key(Type.NUMBER, 1, 10**7, unit="ms"),
        "sync_timeout": Key(Type.NUMBER, 1, 10**7, unit="ms"),
    },
    "nodelist": {},
    "nodelist.node": {
        **{f"ring{link}_addr": HOST for link in range(LINKS)},
        "nodeid": U32,
        "quorum_votes": U32._replace(default="1"),
        "name": TEXT,
        "prio": _number(0, 1_000_000, 1),
        "replication": _switch("off"),
        "suspended": _switch("off"),
        "suspended_reason": TEXT,
        "witness": _switch("off"),
        "stale": _switch("off")._replace(choices=("on", "rejoining", "off")),
        "maintenance": TEXT,
        "cloud_ip_dev": Key(Type.DEVICE),
    },
    "system": {
        "qb_ipc_type": _words("native", "shm", "socket"),
        "sched_rr": _YES_NO,
        "priority": Key(Type.NUMBER, -(2**31), 2**31 - 1, ("max", "min"), refused=True),
        "move_to_root_cgroup": _words("yes", "no", "auto"),
        "allow_knet_handle_fallback": _YES_NO,
        "state_dir": _path(),
    },
    "resources": {"watchdog_device": TEXT, "watchdog_timeout": U32},
    "resources.system": {"poll_period": U64},
    "resources.process": {"poll_period": U64},
    **{
        f"resources.{section}.{resource}": {"poll_period": U64, "max": TEXT, "recovery": TEXT}
        for section, resource in (
            ("system", "memory_used"),
            ("system", "load_15min"),
            ("process", "memory_used"),
        )
    },
    "uidgid": {"uid": TEXT, "gid": TEXT},
    "nozzle": {"name": Key(Type.DEVICE), "ipaddr": TEXT, "ipprefix": TEXT, "macaddr": TEXT},
    "pload": {"count": TEXT, "size": TEXT},
    "qb": {"ipc_type": TEXT},
    "ihttpd": {
        "count": _number(0, IHTTPD_PORTS, 0),
        **{f"port{number}": _number(1, 65535, None) for number in range(IHTTPD_PORTS)},
    },
    "corolistener": {
        "cloud_ip": Key(Type.IPV4).when(Applies.WITH_SERVICE),
        "cloud_ip_dev": Key(Type.DEVICE, default="vmbr0").when(Applies.WITH_SERVICE),
        "cloud_mask": _number(1, 32, 32).when(Applies.WITH_SERVICE),
        "manager_conf": _path().when(Applies.WITH_SERVICE),
        "service": Key(Type.UNIT).when(Applies.NEW_SERVICE),
        "service_start_s": _number(1, 3600, 30, "s").when(Applies.WITH_SERVICE),
        "service_stop_s": _number(1, 3600, 30, "s").when(Applies.WITH_SERVICE),
        "service_kill_ms": _number(1, 60_000, 500, "ms").when(Applies.WITH_SERVICE),
        "service_restarts": _number(0, 100, 2).when(Applies.AT_ONCE),
        "service_check": Key(Type.CHECK).when(Applies.WITH_SERVICE),
        "service_check_interval_ms": _number(100, 60_000, 5000, "ms").when(Applies.WITH_SERVICE),
        "service_check_timeout_ms": _number(100, 60_000, None, "ms").when(Applies.WITH_SERVICE),
        "service_check_fall": _number(1, 100, None).when(Applies.WITH_SERVICE),
        "service_probe": _switch("on").when(Applies.AT_ONCE),
        "busy_disk": _choice("kill", "wait").when(Applies.AT_ONCE),
        "accepted_differences": Key(Type.TEXT).when(Applies.AT_ONCE),
        "start_order": _choice("ip-first", "service-first").when(Applies.NEXT_MASTER),
        "standby_service": Key(Type.UNIT).when(Applies.AT_ONCE),
        "standby_stop_s": _number(1, 3600, 5, "s").when(Applies.AT_ONCE),
        "node_check": Key(Type.CHECK).when(Applies.AT_ONCE),
        "node_check_interval_ms": _number(100, 60_000, 1000, "ms").when(Applies.AT_ONCE),
        "node_check_timeout_ms": _number(100, 60_000, 2000, "ms").when(Applies.AT_ONCE),
        "node_check_fall": _number(1, 100, None).when(Applies.AT_ONCE),
        "node_check_rise": _number(1, 32, 2).when(Applies.AT_ONCE),
        "node_check_passes": _choice("all", "one").when(Applies.AT_ONCE),
        "replica_position": _path().when(Applies.AT_ONCE),
        "replica_sync": _number(0, 64, 1).when(Applies.AT_ONCE),
        "former_replica_sync": _number(0, 64, 0),
        "highest_nodeid": _number(0, 2**32 - 1, 0),
        "lost_nodes": Key(Type.TEXT),
        "single_copy_after_s": _number(0, 86_400, 0, "s").when(Applies.AT_ONCE),
        "lease_ms": _number(200, 60_000, 1000, "ms").when(Applies.NEXT_MASTER),
        "heartbeat_ms": _number(50, 15_000, 200, "ms").when(Applies.AT_ONCE),
        "start_holdoff_ms": _number(1, 600_000, None, "ms").when(Applies.RESTART),
        "failback": _switch("off").when(Applies.AT_ONCE),
        "failback_delay_s": _number(0, 86_400, 60, "s").when(Applies.AT_ONCE),
        "fencing": _choice("none", "watchdog", "agent").when(Applies.AT_ONCE),
        "takeover_waits": _choice("off", "fence").when(Applies.NEXT_FAILURE),
        "fence_conf": _path("/etc/corolistener/fence.conf").when(Applies.AT_ONCE),
        "watchdog_device": _path().when(Applies.RESTART),
        "watchdog_s": _number(1, 3600, 10, "s").when(Applies.RESTART),
        "migration_uri": Key(Type.LIBVIRT).when(Applies.NEXT_MOVE),
        "migration_s": _number(1, 86_400, 600, "s").when(Applies.NEXT_MOVE),
        "vm_stop_s": _number(1, 3600, 60, "s").when(Applies.AT_ONCE),
        "on_clean_stop": _choice("keep", "recover").when(Applies.AT_ONCE),
        "port": _number(1, 65535, 5420).when(Applies.RESTART),
        "keyfile": _path(KEY_FILE).when(Applies.RESTART),
        "lock_dir": _path("/tmp").when(Applies.STANDBYS_FIRST),  # noqa: S108 (VMmanager looks there)
        "ping_target": HOST.when(Applies.STANDBYS_FIRST),
    },
}
"""The known keys of each section, by the section's path."""

OBSOLETE = frozenset(
    {"compatibility", "aisexec", "amf", "event", "service", "logging.logger_subsys.tags", "totem.interface.member"}
    | {f"totem.{key}" for key in ("nodeid", "threads", "vsftype", "rrp_mode", *_RRP)}
)
"""Keys and sections of corosync 1 and 2 that have no effect in corosync 3 beside a nodelist."""
OURS = frozenset({"corolistener", "ihttpd"})
"""The sections that only our programs use, not corosync."""
QDEVICE_SECTIONS = ("quorum.device.net", "quorum.device.heuristics")
"""The sections that only corosync-qdevice reads."""
NODE_RECORDS = ("suspended", "suspended_reason", "maintenance", "stale")
"""The daemon records a node's state in these keys."""
OUR_NODE_KEYS = frozenset({"prio", "replication", "witness", "cloud_ip_dev", *NODE_RECORDS})


class Reload(Enum):
    """This says when a key that ``conf set`` does not accept takes effect, or why it cannot be changed."""

    AT_ONCE = "at once"
    RESTART = "on each node, at the latest when its cluster daemons are restarted"
    SPLITS = "cannot change while the cluster runs, because its nodes could lose contact (coroctl help changes)"
    UNKNOWN = "is not a known key"


_SHARED = (
    *("cluster_", "version", "transport", "ip_version", "netmtu", "nodeid", "clear_node_high_bit", "provider"),
    *("crypto_", "secauth", "key", "knet_compression_model"),
    *("knet_transport", "ringnumber", "bindnetaddr", "mcast", "broadcast", "ttl"),
)
"""corosync's keys that begin like this must be the same on all nodes at every moment."""
_READ_ONCE = ("ip_dscp", "link_mode", "heartbeat_failures_allowed", "max_network_delay", "threads", "rrp_mode")


def reload_of(section: str, key: str) -> Reload:
    if key_of(section, key) is None:
        return Reload.UNKNOWN
    if section.startswith(("totem", "quorum")) and key.startswith(_SHARED):
        return Reload.SPLITS
    is_reread = section.startswith(("totem", "logging", "nodelist")) and key not in (*_READ_ONCE, "witness")
    return Reload.AT_ONCE if is_reread else Reload.RESTART


def key_of(section: str, key: str) -> Key | None:
    """Return the table's entry for a key; None if the key is unknown."""
    found = SECTIONS.get(section, {}).get(key)
    if found is None and section == "quorum.device.heuristics" and key.startswith("exec_"):
        return TEXT
    return found


def keys_that(applies: Applies) -> tuple[str, ...]:
    return tuple(name for name, key in SECTIONS["corolistener"].items() if key.applies is applies)


def default_of(section: str, key: str) -> str | None:
    """Return the value that applies if the file does not give the key."""
    found = key_of(section, key)
    return None if found is None else found.default


def number(text: str) -> int | None:
    """Parse a number as corosync does: decimal, with optional sign and leading white space, and nothing after it."""
    digits = text.lstrip(" \t\n\v\f\r")
    if digits[:1] in {"+", "-"}:
        digits = digits[1:]
    if not (digits.isascii() and digits.isdigit()) or len(digits) > 400:
        return None
    value = int(digits)
    return -value if text.lstrip(" \t\n\v\f\r").startswith("-") else value


def integer(key: Key, text: str) -> int | None:
    """Return the number that corosync reads from the value; None if corosync refuses the value."""
    value = number(text)
    if value is None:
        return None
    if key.type is Type.U64 and -key.high <= value < 0:
        # strtoull accepts a sign and wraps around: config_version -1 becomes the largest number of all.
        return value + 2**64
    return value if key.low <= value <= key.high else None
