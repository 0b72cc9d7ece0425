"""``coroctl what-if``: forecast what the failure of nodes or of a link would do. Nothing is changed."""

from __future__ import annotations

import argparse
import json
from typing import TYPE_CHECKING, Any

from coroctl.analysis.forecast import text
from coroctl.analysis.forecast.values import Question
from coroctl.catalogue.forecast import Note
from coroctl.cli import target
from coroctl.control.operations import find_node
from coroctl.errors import CoroctlError
from coroctl.typed_json import plain as as_json
from coroctl.words import listed, plain

if TYPE_CHECKING:
    from collections.abc import Sequence

    from coroctl.analysis.forecast.values import Forecast
    from coroctl.model import NodeId, Snapshot

OVER_SSH = True
SCHEMA = 1


def configure(parser: argparse.ArgumentParser) -> None:
    nodes: dict[str, Any] = {"action": "append", "default": [], "metavar": "NODE[,NODE]"}
    parser.add_argument(
        "--lose", **nodes, help="these nodes fail without warning; with --link, they lose only that link"
    )
    parser.add_argument("--stop", **nodes, help="these nodes are shut down cleanly")
    parser.add_argument("--link", type=int, metavar="N", help="link N fails, on all nodes or on those of --lose")
    parser.add_argument("--json", action="store_true", help="print JSON (see coroctl help json)")
    parser.epilog = "Nothing is changed. The exit code is 0 whatever the forecast says; for scripts, see ok-to-stop."


def run(args: argparse.Namespace) -> int:
    if not args.lose and not args.stop and args.link is None:
        raise CoroctlError("say what fails: --lose NODE, --stop NODE or --link N")
    where = target.of(args)
    snapshot = where.snapshot()
    if snapshot.quorate is None:
        raise CoroctlError(plain(f"no forecast without the cluster's state: {snapshot.reason or 'it is not known'}"))
    found = where.cluster().forecast(snapshot, [question(snapshot, args.lose, args.stop, args.link)])[0]
    if args.json:
        print(json.dumps(document(found, snapshot), indent=2))
    else:
        print("\n".join(map(plain, text.whole(found, snapshot))))
    return 0


def question(snapshot: Snapshot, lose: Sequence[str], stop: Sequence[str], link: int | None) -> Question:
    """Return what the options ask. Raises CoroctlError for a node or a link that the cluster does not have."""
    lost, stopped = _nodes(snapshot, lose), _nodes(snapshot, stop)
    if link is None:
        if set(lost) & set(stopped):
            raise CoroctlError("a node cannot be in both --lose and --stop")
        return Question(lost, stopped)
    links = sorted({number for node in snapshot.nodes for number, address in enumerate(node.addresses) if address})
    if link not in (links or [0]):
        raise CoroctlError(f"there is no link {link}; the cluster has link {listed(map(str, links or [0]))}")
    return Question((), stopped, link, lost)


def _nodes(snapshot: Snapshot, lists: Sequence[str]) -> tuple[NodeId, ...]:
    return tuple(sorted({find_node(snapshot, word.strip()) for words in lists for word in words.split(",")}))


def _is_note(value: object) -> bool:
    return isinstance(value, dict) and value.keys() == set(Note._fields)


def document(found: Forecast, snapshot: Snapshot) -> dict[str, Any]:
    """Return the forecast as JSON values. Each note has its sentence beside its code."""

    def worded(value: Any) -> Any:
        if _is_note(value):
            fields = {key: Note(**item) if _is_note(item) else item for key, item in value["fields"].items()}
            return value | {"text": text.sentence(Note(value["code"], fields), snapshot)}
        if isinstance(value, dict):
            return {key: worded(item) for key, item in value.items()}
        return [worded(item) for item in value] if isinstance(value, list) else value

    row = worded(as_json(found))
    del row["question"]["change"]
    names = {str(node.nodeid): node.name for node in snapshot.nodes}
    return {"schema": SCHEMA, "summary": text.headline(found, snapshot), "names": names, **row}
