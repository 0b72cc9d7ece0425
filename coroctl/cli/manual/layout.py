"""Lay out a page of Markdown for a terminal.

No text is cut off, and code is never broken into lines, so that it can be pasted: a command that is too long runs past
the margin, and the terminal wraps it. rich's Markdown guarantees neither.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from markdown_it import MarkdownIt
from markdown_it.tree import SyntaxTreeNode

from coroctl.cli.manual.pages import reference

PROSE_WIDTH = 100
"""Longer lines are hard to read. Tables use the whole terminal."""
_NARROWEST_COLUMN = 24
"""A table that would have to wrap a column more tightly is shown as one paragraph for each row."""
_GAP = "  "
_BOLD, _UNDERLINED = "1", "4"
_STYLE = re.compile(r"\x1b\[\d*m")
_COMMENT = re.compile(r"<!--.*?-->", re.DOTALL)
_TIE = "\0"
"""Stands for a blank at which no line may end. The parser lets no NUL through."""


def render(markdown: str, page: str, width: int, *, styled: bool) -> str:
    """Return the text of a page, whose path in the manual is `page`. Unless `styled`, it has no escape sequences."""
    tree = SyntaxTreeNode(MarkdownIt().enable("table").parse(markdown))
    lines = _Layout(page, styled=styled).blocks(tree.children, "", width)
    return "".join(f"{line.replace(_TIE, ' ')}\n" for line in lines)


class _Layout:
    def __init__(self, page: str, *, styled: bool) -> None:
        self._page, self._styled = page, styled

    def blocks(self, nodes: Sequence[SyntaxTreeNode], indent: str, width: int) -> list[str]:
        """Return the lines of the blocks, with an empty one between two."""
        return _joined([self._block(node, indent, width) for node in nodes], spaced=True)

    def _block(self, node: SyntaxTreeNode, indent: str, width: int) -> list[str]:
        match node.type:
            case "heading":
                return self._heading(node, width)
            case "paragraph":
                return _wrapped(self._inline(node), min(width, PROSE_WIDTH), indent, indent)
            case "bullet_list" | "ordered_list":
                return self._list(node, indent, width)
            case "table":
                return self._table(node, indent, width)
            case "fence" | "code_block":
                return _code(node.content, indent, width)
            case "html_block":
                return _COMMENT.sub("", node.content).strip().splitlines()
            case _:
                return self.blocks(node.children, indent + _GAP, width)

    def _heading(self, node: SyntaxTreeNode, width: int) -> list[str]:
        lines = _wrapped(self._style(self._inline(node), _BOLD), width)
        rule = {"h1": "=", "h2": "-"}.get(node.tag, "~")
        return [*lines, rule * max(map(_length, lines), default=0)]

    def _list(self, node: SyntaxTreeNode, indent: str, width: int) -> list[str]:
        items = []
        for number, item in enumerate(node.children, int(node.attrs.get("start", 1))):
            mark = indent + (f"{number}. " if node.type == "ordered_list" else "- ")
            lines = self.blocks(item.children, " " * len(mark), width) or [""]
            items.append([mark + lines[0].lstrip(), *lines[1:]])
        return _joined(items, spaced=any("" in item for item in items))

    def _table(self, node: SyntaxTreeNode, indent: str, width: int) -> list[str]:
        header, *rows = (list(map(self._inline, row.children)) for row in node.walk() if row.type == "tr")
        header = [self._style(title, _BOLD) for title in header]
        widths = _column_widths([header, *rows], width - len(indent))
        if widths is None:
            return _joined([_record(header, row, indent, width) for row in rows], spaced=True)
        head = [*_row(header, widths, indent), *_row(["-" * one for one in widths], widths, indent)]
        body = [_row(row, widths, indent) for row in rows]
        return head + _joined(body, spaced=any(len(row) > 1 for row in body))

    def _inline(self, parent: SyntaxTreeNode) -> str:
        return "".join(map(self._span, parent.children))

    def _span(self, node: SyntaxTreeNode) -> str:
        match node.type:
            case "softbreak" | "hardbreak":
                return " "
            case "code_inline":
                return self._literal(node.content)
            case "strong" | "em":
                return self._style(self._inline(node), _BOLD if node.type == "strong" else _UNDERLINED)
            case "link":
                return self._link(node)
            case "image":
                return ""
            case _:
                return self._inline(node) if node.children else _COMMENT.sub("", node.content)

    def _link(self, node: SyntaxTreeNode) -> str:
        text, target = self._inline(node), reference(self._page, str(node.attrs["href"]))
        if not target:
            return text
        words = "".join(part.content for part in node.children)
        if words.endswith(".md") or words == target:
            return self._literal(target)
        in_brackets = node.previous_sibling is not None and node.previous_sibling.content.endswith("(")
        return f"{text}: {self._literal(target)}" if in_brackets else f"{text} ({self._literal(target)})"

    def _literal(self, code: str) -> str:
        tied = code.replace(" ", _TIE)
        return self._style(tied, _BOLD) if self._styled else f"`{tied}`"

    def _style(self, text: str, style: str) -> str:
        """Style each word by itself: a pager forgets the style at the end of a line."""
        return re.sub(r"[^ ]+", f"\x1b[{style}m\\g<0>\x1b[m", text) if self._styled else text


def _code(text: str, indent: str, width: int) -> list[str]:
    """Return a block of code, indented unless that would break a here-document or push a line past the margin."""
    lines, indent = text.splitlines(), indent + 2 * _GAP
    if "<<" in text or width - len(indent) < max(map(len, lines), default=0) <= width:
        return lines
    return [line and indent + line for line in lines]


def _column_widths(rows: Sequence[Sequence[str]], width: int) -> list[int] | None:
    """Return the width of each column of a table, or None if the table does not fit."""
    columns = list(zip(*rows, strict=True))
    wanted = [max(map(_length, column)) for column in columns]
    widths = [
        max([min(most, _NARROWEST_COLUMN), *(_length(word) for cell in column for word in cell.split(" "))])
        for column, most in zip(columns, wanted, strict=True)
    ]
    spare = width - sum(widths) - len(_GAP) * (len(widths) - 1)
    if spare < 0:
        return None
    for _ in range(min(spare, sum(wanted) - sum(widths))):
        widths[min((one, index) for index, one in enumerate(widths) if one < wanted[index])[1]] += 1
    return widths


def _row(cells: Sequence[str], widths: Sequence[int], indent: str) -> list[str]:
    columns = [_wrapped(cell, width) for cell, width in zip(cells, widths, strict=True)]
    lines = []
    for number in range(max(map(len, columns))):
        parts = (column[number] if number < len(column) else "" for column in columns)
        padded = (part + " " * (width - _length(part)) for part, width in zip(parts, widths, strict=True))
        lines.append((indent + _GAP.join(padded)).rstrip())
    return lines


def _record(header: Sequence[str], cells: Sequence[str], indent: str, width: int) -> list[str]:
    """Return a row of a table with each cell on a line of its own, behind the title of its column."""
    lines: list[str] = []
    for title, cell in zip(header, cells, strict=True):
        if cell:
            first = indent + _GAP if lines else indent
            lines += _wrapped(f"{title}: {cell}" if title else cell, min(width, PROSE_WIDTH), first, indent + 2 * _GAP)
    return lines


def _wrapped(text: str, width: int, first: str = "", others: str = "") -> list[str]:
    """Break text at its blanks. `first` and `others` indent the lines."""
    lines: list[str] = []
    for word in filter(None, text.split(" ")):
        if lines and _length(lines[-1]) + 1 + _length(word) <= width:
            lines[-1] += f" {word}"
        else:
            lines.append((others if lines else first) + word)
    return lines


def _joined(groups: Sequence[list[str]], *, spaced: bool) -> list[str]:
    lines: list[str] = []
    for group in filter(None, groups):
        lines += ["", *group] if lines and spaced else group
    return lines


def _length(text: str) -> int:
    return len(_STYLE.sub("", text))
