"""The notes about Pacemaker in a forecast, and the advice that they call for."""

from typing import Final

SENTENCES: Final = {
    "simulation-unread": "the output of crm_simulate is not understood[: {line}]",
    "may-wait-for-stop": "Pacemaker cannot stop {name} on {host}, and what moves there may wait for that",
    "standby-unusual": (
        "the attribute standby of {nodes:nodes} is set twice, has a rule, or is off until a reboot; correct it by hand"
    ),
    "standby-on-fail": "on-fail=standby has put {node:node} in standby, which only `crm_resource --cleanup` ends",
    "actions-succeed": "every stop, start and fencing that Pacemaker plans succeeds",
    "fenced-by-pacemaker": "Pacemaker fences {name}",
    "promoted": "{name} is promoted on {host}",
    "starts": "{name} is started on {host}",
    "runs-on-remote": "{name} is restarted on {host}",
    "fewer-instances": "{name} keeps running with {left:count instance}",
    "fence-device-stops": "the fence device {name} stops",
    "not-placed": "Pacemaker would use no other node",
    "not-promoted": "Pacemaker would promote no other instance",
    "cannot-stop": "Pacemaker cannot stop it, because it or a resource that depends on it is blocked or unmanaged",
    "cannot-fence": "Pacemaker cannot fence its node",
    "unmanaged": "Pacemaker does not manage it at present",
    "shutdown-lock": "shutdown-lock reserves it for its node",
}
FIRST_STEPS: Final = {
    "do-check-constraints": (
        "look for bans and nodes in standby in `coroctl status`, then at the scores in `crm_simulate -Ls`",
        "not-placed not-promoted",
    ),
    "do-unblock": (
        "end any maintenance mode, or repair the blocked resource; see `crm_mon -1r`",
        "cannot-stop may-wait-for-stop",
    ),
    "do-standby": ("put {nodes:nodes} in standby, so that the resources move", "shutdown-lock"),
    "do-manage": ("let Pacemaker manage the resource again, or stop it by hand", "unmanaged"),
    "do-clean-up": ("repair the resource, and run `crm_resource --cleanup`", "failed-there"),
}
