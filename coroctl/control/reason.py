"""Check the text that an operator gives with ``--reason``."""

from __future__ import annotations

from coroctl.changes import ChangeKind, Check, Verdict
from coroctl.control.operations import ActionError, OperationRequest
from coroctl.control.preflight import REASON, PreflightResult

MOST_BYTES = 200
NOT_RECORDED = Check(REASON, Verdict.WARN, "the reason is not recorded, because a node runs an earlier release")


def checked(text: object) -> str:
    """Return the reason without surrounding blanks. Raises ActionError unless it is one short line."""
    if not isinstance(text, str) or not text.isprintable() or len(text.encode()) > MOST_BYTES:
        raise ActionError(f"a reason is one line of at most {MOST_BYTES} bytes, without control characters")
    return text.strip()


def with_warning(preflight: PreflightResult, operation: OperationRequest) -> PreflightResult:
    """Warn if a suspension's reason will be lost. That is no refusal, since the maintenance may be the upgrade."""
    has_reason = operation.action is ChangeKind.SUSPEND and operation.reason
    if not has_reason or any(check.name == REASON for check in preflight.checks):
        return preflight
    return preflight._replace(checks=(*preflight.checks, NOT_RECORDED))
