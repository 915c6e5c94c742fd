"""Finds the scraps in a pasted text: described objects, events, tables, messages and YAML.

Everything else, such as prose, is passed over and counted.
"""

import re
from collections.abc import Iterable, Iterator
from typing import Final

from kschedx.base.record import Record, field, replace
from kschedx.model.snapshot.pasted import events, tables, top
from kschedx.model.snapshot.pasted.commands import (
    PastedCommand,
    is_typed,
    namespace_of_top,
    read_command,
)
from kschedx.model.snapshot.pasted.described import (
    LOOSE,
    NO_EVENTS,
    PARENTS,
    SEAM,
    Draft,
    read_described,
)
from kschedx.model.snapshot.pasted.events import EventRow
from kschedx.model.snapshot.pasted.layouts import FAMILIES, LAYOUTS, OUTSIDE_NAMESPACES
from kschedx.model.snapshot.pasted.lines import CUT, FENCE, clean_lines, indentation
from kschedx.model.snapshot.pasted.subjects import kind_of_events
from kschedx.model.snapshot.unknown_fields import UNNAMED

_NAME: Final = re.compile(r" *[\"']?Name: +([\w.:-]+)")
_LABEL: Final = re.compile(r" *([A-Z][\w -]{0,60}):(?: |$)")
_SECTION: Final = re.compile(r" *[A-Z][\w -]{0,60}:(?:  |$)|Name: ")
"""Pattern of a label as kubectl aligns it. Messages have colons too, but with one space."""
_KNOWN: Final = frozenset(
    {
        "Events",
        *(
            label
            for layout in LAYOUTS
            for label in (*layout.signs, *(r.label for r in layout.rows))
        ),
    }
)
_PLAIN_TABLE: Final = re.compile(r" *(Resource +Used +Hard|Type +Resource +Min +Max .*)")
"""Pattern of the headings in quotas and limit ranges, whose rows are not indented."""
_WEAK: Final = ("Events", "Type", "Resource", "Spec", "Kind", "API Version", "Reason", "Message")
"""The labels with which no piece starts, because other texts and inner lines have them too."""
_DETAIL: Final = re.compile(r"(?:Mounting \w+|Output|[Ss]td(?:err|out)|, stderr|Reason|Hint): ?")
"""Pattern of the further lines of the kubelet's messages."""
_EVENTS: Final = re.compile(r"(?i) *(?:type +reason|(?:namespace +)?last seen) ")
_FRAME: Final = re.compile(
    r" *(?:Events: *(?:<none>)?|Resource (?:Quotas|Limits)|No \w+ (?:quota|resource)\.)"
)
"""Pattern of the lines of kubectl that only introduce others."""
_DATA_START: Final = re.compile(r' *(?:(?:apiVersion|kind): *\S+|\{|\{ ?"(?:apiVersion|kind)".*)')
_DATA_LINE: Final = re.compile(r"[a-z]\w*:(?: |$)|- |#|---|[}\]]|\{?\"\w+\": ?\S")
_MAX_MESSAGE_LINES: Final = 40
_ROW_DEPTH: Final = 2
_VALUE_DEPTH: Final = 6
"""The indentation of a container's arguments and messages, which may have empty lines."""
_WRAPPED: Final = 50
"""The length from which a line may have been broken between two words."""


class Scrap(Record):
    """One thing that was recognized in a text."""

    form: str
    """What it is, such as "described" or "table"."""
    line: int
    command: PastedCommand = PastedCommand()
    """What the command before it asks for."""
    drafts: list[Draft] = field(default_factory=list)
    events: list[EventRow] = field(default_factory=list)
    use: list[top.UseRow] = field(default_factory=list)
    data: str = ""
    """The text of YAML or JSON."""
    is_followed: bool = False
    """Whether the description of a named object comes next, as in the output for several."""


DESCRIBED: Final = "described"
TABLE: Final = "table"
EVENTS: Final = "events"
MESSAGE: Final = "message"
DATA: Final = "data"
USE: Final = "use"
EMPTY: Final = "empty"
"""The answer of kubectl that the cluster has no object of a kind."""
OTHER: Final = "other"


class _Labels:
    """The labels of one object so far, which show where the lines of another one begin."""

    def __init__(self, first: str) -> None:
        """`first` is the line after the name. There, kubectl prints any namespace."""
        self._seen: set[str] = set()
        self._families = {*OUTSIDE_NAMESPACES} if first.lstrip().startswith("Labels:") else None
        self._is_flat = False

    def take(self, label: str, before: str) -> bool:
        """Add a label at the margin. Return False if the same object cannot have it."""
        self._is_flat = self._is_flat or before.removesuffix(":") in PARENTS
        families = FAMILIES.get(label, self._families)
        if families is not None and self._families is not None:
            families = families & self._families
        if not self._is_flat and (label in self._seen or families == set()):
            return False
        self._seen |= {label} & _KNOWN
        self._families = families
        return True


class Scanner:
    """Goes through the lines of a text once."""

    def __init__(self, text: str) -> None:
        numbered = clean_lines(text)
        self._lines = [*numbered.values(), FENCE]
        self._numbers = [*numbered, 0]
        self._at = 0
        self._command = PastedCommand()
        self._namespace = ""
        """The namespace that was described last, whose quotas and limits follow it."""
        self._no_piece_before = 0
        self.passed_lines = 0
        """The number of lines so far that are no part of a scrap, and no command."""

    def scraps(self) -> Iterator[Scrap]:
        """Yield the scraps in the order of the text."""
        readers = (
            *(self._described, self._events, self._use, self._table, self._data),
            *(self._limits, self._piece, self._nothing, self._message),
        )
        while (start := self._at) < len(self._lines):
            line = self._lines[start]
            scrap = next(filter(None, (read(line) for read in readers)), None) if line else None
            if scrap is not None:
                is_output = scrap.form in (DESCRIBED, EVENTS)
                yield replace(
                    scrap, is_followed=is_output and self._starts_object(self._next(self._at))
                )
            elif is_typed(line):
                self._command = read_command(line) or PastedCommand()
            elif line.lstrip().startswith("Environment:"):
                self._skip_environment()
            elif line not in ("", FENCE) and not _FRAME.fullmatch(line):
                self.passed_lines += not (CUT.match(line) or events.HEADING.fullmatch(line))
            self._at = max(self._at, start + 1)

    def _scrap(self, form: str) -> Scrap:
        return Scrap(form, self._numbers[self._at], self._command)

    def _next(self, at: int) -> int:
        """Return the place of the first line from `at` that is not empty."""
        while not self._lines[at]:
            at += 1
        return at

    def _skip_environment(self) -> None:
        """Go to the line after the variables, so that no value is taken for something else."""
        depth = indentation(self._lines[self._at])
        self._at += 1
        ends = ("Mounts:", "Conditions:", "Volumes:", "Events:", FENCE)
        while not (line := self._lines[self._at]).lstrip().startswith(ends):
            is_outside = indentation(line) < depth or not self._lines[self._at - 1]
            if line and is_outside and self._starts_output(self._at):
                return
            self._at += 1

    def _starts_output(self, at: int) -> bool:
        """Return whether a line is a command, or begins an object, a table or a list of events."""
        line = self._lines[at]
        is_row = events.read_event(line) or tables.table_of(line) or tables.read_lone_row(line)
        is_heading = _EVENTS.match(line) or top.HEADING.fullmatch(line)
        return bool(is_row or is_typed(line) or self._starts_object(at) or is_heading)

    def _starts_object(self, at: int) -> bool:
        if not _NAME.fullmatch(self._lines[at]):
            return False
        after = self._lines[self._next(at + 1)]
        label = _LABEL.match(after)
        return bool(label[1] in _KNOWN - {"Type", "StorageClass"} if label else CUT.match(after))

    def _described(self, line: str) -> Scrap | None:
        if not self._starts_object(self._at):
            return None
        scrap = self._scrap(DESCRIBED)
        is_inner = line.startswith(" ")
        self._at = self._next(self._at + 1)
        # An editor often strips or adds the indentation of the first line alone.
        second = self._lines[self._at]
        margin = " " * indentation(second) if _LABEL.match(second) else ""
        draft = self._object([line.lstrip(" \"'")], self._body(margin), scrap)
        if draft is None:
            is_known = kind_of_events(scrap.events)
            return replace(scrap, form=EVENTS) if is_known else Scrap(OTHER, scrap.line)
        if draft.kind == "ResourceQuota" and is_inner and self._namespace:
            draft.metadata.setdefault("namespace", self._namespace)
        else:
            self._namespace = draft.key.name if draft.kind == "Namespace" else ""
        if not draft.key.name.startswith(self._command.name):  # it is another command's output
            self._command = PastedCommand(self._command.namespace)
        return scrap

    def _piece(self, line: str) -> Scrap | None:
        """Read sections of an object whose first lines are left out."""
        label = _LABEL.match(line)
        start = self._at
        if (
            not label
            or label[1] in _WEAK
            or label[1] not in _KNOWN
            or start < self._no_piece_before
        ):
            return None
        scrap = self._scrap(DESCRIBED)
        margin = " " * indentation(line)
        body = list(self._body(margin, is_piece=True))
        end = self._at
        after = self._lines[self._at]
        is_inner = bool(_LABEL.match(after)) and indentation(after) < len(margin)
        if not is_inner and (_SECTION.match(line) or (label[1] in FAMILIES and body[1:])):
            draft = self._object([f"Name: {UNNAMED}", SEAM], body, scrap)
            if draft is not None and draft.kind not in ("", "Namespace", "CSINode", "LimitRange"):
                return scrap
        self._at = start
        self._no_piece_before = end
        return None

    def _object(self, lines: list[str], body: Iterable[str], scrap: Scrap) -> Draft | None:
        """Add an object and its events to a scrap."""
        for body_line in body:
            if body_line.startswith(LOOSE) and body_line != SEAM and len(lines[-1]) >= _WRAPPED:
                lines[-1] += f" {body_line.lstrip()}"
            else:
                lines.append(body_line)
        end = self._lines[self._at].strip()
        has_end = end.startswith("Events:")
        self._at += has_end
        scrap.events.extend(
            self._event_rows() if has_end or events.read_event(self._lines[self._at]) else ()
        )
        hint = kind_of_events(scrap.events) or scrap.command.kind
        draft = read_described(lines, hint=hint, has_end=has_end)
        if draft is not None:
            draft.value[NO_EVENTS] = has_end and end.endswith("<none>")
            scrap.drafts.append(draft)
        return draft

    def _limits(self, line: str) -> Scrap | None:
        """Read the table of a namespace, which has its LimitRanges without their names."""
        if line.strip() != "Resource Limits" or not _PLAIN_TABLE.fullmatch(
            self._lines[self._at + 1]
        ):
            return None
        scrap = self._scrap(DESCRIBED)
        self._at += 1
        rows = (f" {row}" for row in self._plain_rows())
        lines = [f"Name: {UNNAMED}", f"Namespace: {self._namespace}", "Type:", *rows]
        scrap.drafts.extend(filter(None, [read_described(lines, hint="", has_end=True)]))
        return scrap

    def _nothing(self, line: str) -> Scrap | None:
        is_empty = re.fullmatch(r" *No resources found\.?", line) and self._command.lists_all
        return self._scrap(EMPTY) if is_empty else None

    def _body(self, margin: str, *, is_piece: bool = False) -> Iterator[str]:
        """Yield the lines of an object up to its events, without the margin."""
        lines = self._lines
        deeper = f"{margin} "
        labels = _Labels("" if is_piece else self._lines[self._at])
        before = ""
        while True:
            line = lines[self._at]
            if line.startswith(deeper) and before and "Events:" not in line:
                if ("Normal " in line or "Warning " in line) and self._is_own_event(line, margin):
                    return
                before = line.removeprefix(margin)
                if "Environment:" in line and line.lstrip().startswith("Environment:"):
                    yield from self._after_environment(before)
                    continue
                self._at += 1
                yield before
                continue
            self._at = self._next(self._at)
            if is_piece and indentation(lines[self._at]) < len(margin):
                return
            if (outer := self._outer_line(margin, before, labels, after_gap=not line)) is None:
                return
            yield from outer.split("\n")
            before = outer.rpartition("\n")[2]

    @staticmethod
    def _is_own_event(line: str, margin: str) -> bool:
        """Return whether a line is an event, and no part of a value, which is indented further."""
        return indentation(line) <= len(margin) + _ROW_DEPTH and events.read_event(line) is not None

    def _after_environment(self, line: str) -> Iterator[str]:
        """Pass over the variables of a container.

        Yield a cut if the text does not go on as usual.
        """
        start = self._at
        self._skip_environment()
        passed = self._lines[start + 1 : self._at]
        if not self._lines[self._at].lstrip().startswith("Mounts:"):
            ends = (
                at
                for at, text in enumerate(passed)
                if text and indentation(text) <= indentation(line)
            )
            self._at = start + 1 + next(ends, len(passed))
        elif any(text.lstrip().startswith("Image:") for text in passed):
            yield "..."

    def _outer_line(
        self, margin: str, before: str, labels: _Labels, *, after_gap: bool
    ) -> str | None:
        """Take the line at the margin, or after a gap. Return None if the object ends before it."""
        line = self._lines[self._at].removeprefix(margin)
        label = _LABEL.match(line)
        if line == FENCE or (label and label[1] == "Events") or self._starts_object(self._at):
            return None
        if heading := _PLAIN_TABLE.fullmatch(line):
            return "\n ".join((f"{heading[1].split()[0]}:", *self._plain_rows()))
        if label and label[1] == "Environment":
            self._skip_environment()
            return "Environment:"
        is_inner = line.startswith(" ") and not (after_gap and _DATA_START.fullmatch(line))
        if label and not is_inner:
            is_own = label[1] in _KNOWN or not after_gap or self._goes_on()
            is_own = is_own and labels.take(label[1], before)
        elif self._starts_output(self._at) or _FRAME.fullmatch(line):
            return None
        else:
            is_own = bool(is_inner or CUT.match(line) or (not after_gap and self._goes_on()))
        if not is_own:
            return None
        self._at += 1
        if is_inner and after_gap and min(map(indentation, (line, before))) < _VALUE_DEPTH:
            return f"{SEAM}\n{line}"
        # The rest of a broken line belongs to the section, which may then be unreadable.
        return line if label or is_inner or CUT.match(line) or not before else LOOSE + line

    def _goes_on(self) -> bool:
        """Return whether a line that starts in the first column is in the middle of an object."""
        return any(
            line.startswith(" ") or ((label := _LABEL.match(line)) and label[1] in _KNOWN)
            for line in self._paragraph(self._at + 1, _NAME)
        )

    def _paragraph(self, at: int, end: re.Pattern[str]) -> Iterator[str]:
        """Yield the next few lines, up to a gap, a command or a line that matches `end`."""
        for line in self._lines[at : at + _MAX_MESSAGE_LINES]:
            if line in ("", FENCE) or end.match(line) or is_typed(line):
                return
            yield line

    def _plain_rows(self) -> Iterator[str]:
        columns = 7 if self._lines[self._at].lstrip().startswith("Type") else 3
        yield self._lines[self._at].strip()
        self._at += 1
        while len((line := self._lines[self._at]).split()) == columns or line.lstrip()[:3] == "---":
            yield line.strip()
            self._at += 1

    def _events(self, line: str) -> Scrap | None:
        if ("Normal" not in line and "Warning" not in line) or events.read_event(line) is None:
            return None
        scrap = self._scrap(EVENTS)
        scrap.events.extend(self._event_rows())
        return scrap

    def _event_rows(self) -> Iterator[EventRow]:
        """Yield the rows up to the first line that is none, each with the rest of its message."""
        while True:
            line = self._lines[at := self._next(self._at)]
            row = events.read_event(line)
            if row is None and not self._is_in_events(at):
                return
            self._at = at + 1
            if row is None:
                continue
            after = self._lines[below := self._next(self._at)]
            if not row.message and after != FENCE and not self._ends_message(below):
                line = f"{line}  {after.strip()}"
                self._at = below + 1
            yield events.read_event("".join((line, *self._rest_of(line)))) or row

    def _is_in_events(self, at: int) -> bool:
        """Return whether a line is a heading, a cut, or a message's line above another row."""
        line = self._lines[at]
        below = self._paragraph(at, _LABEL)
        is_rest = line[0] != " " and any(
            text[0] == " " and events.read_event(text) for text in below
        )
        return bool(is_rest or events.HEADING.fullmatch(line) or CUT.match(line))

    def _ends_message(self, at: int) -> bool:
        line = self._lines[at]
        return bool(
            CUT.match(line)
            or events.HEADING.fullmatch(line)
            or self._starts_output(at)
            or line.lstrip().startswith(("NAME", "# ", "apiVersion:", "kind:", '{"'))
        )

    def _rest_of(self, line: str) -> Iterator[str]:
        """Yield the further lines of a message, each after the space or line end before it."""
        unclosed = line.count("{") - line.count("}")
        has_details = False
        for after in self._paragraph(self._at, _SECTION):
            text = after.strip()
            is_detail = bool(_DETAIL.match(text))
            has_details = has_details or is_detail
            is_inside = unclosed > 0 or is_detail or (has_details and text[0].islower())
            has_ended = (line.endswith(".") or text.endswith("?")) and not text[:1].islower()
            is_short = len(line) < _WRAPPED and not line.endswith((",", ":"))
            is_other = after[0] == " " and _LABEL.match(after)
            if self._ends_message(self._at) or (
                (has_ended or is_short or is_other) and not is_inside
            ):
                return
            self._at += 1
            line = after
            unclosed = unclosed + after.count("{") - after.count("}")
            yield f"\n{text}" if is_detail else f" {text}"

    def _use(self, line: str) -> Scrap | None:
        if (heading := top.HEADING.fullmatch(line)) is None:
            return None
        above = (self._lines[at] for at in reversed(range(self._at)))
        namespace = namespace_of_top(next((text for text in above if text not in ("", FENCE)), ""))
        scrap = self._scrap(USE)
        self._at += 1
        while True:
            text = self._lines[at := self._next(self._at)]
            if row := top.read_row(heading, text, namespace):
                scrap.use.append(row)
            elif not CUT.match(text):
                return scrap
            self._at = at + 1

    def _table(self, line: str) -> Scrap | None:
        table = tables.table_of(line) if line.lstrip().startswith("NAME") else None
        scrap = self._scrap(TABLE)
        if table is None:
            scrap.drafts.extend(filter(None, [tables.read_lone_row(line)]))
            return scrap if scrap.drafts else None
        self._at += 1
        while True:
            row = self._lines[at := self._next(self._at)]
            if (draft := table.read(line, row)) is None and not CUT.match(row):
                return scrap
            self._at = at + 1
            scrap.drafts.extend(filter(None, [draft]))

    def _data(self, line: str) -> Scrap | None:
        if not _DATA_START.fullmatch(line):
            return None
        start = self._at
        margin = indentation(line)
        self._at += 1
        while (following := self._lines[self._at]) != FENCE and not self._starts_data_end(
            following, margin
        ):
            self._at += 1
        lines = (text[min(margin, indentation(text)) :] for text in self._lines[start : self._at])
        return Scrap(DATA, self._numbers[start], self._command, data="\n".join(lines))

    def _starts_data_end(self, line: str, margin: int) -> bool:
        if not line or CUT.match(line):
            return False
        if indentation(line) > margin:
            return not self._lines[self._at - 1] and self._starts_object(self._at)
        return not _DATA_LINE.match(line, margin) or is_typed(line)

    def _message(self, line: str) -> Scrap | None:
        if (found := events.find_message(line)) is None:
            return None
        (reason, start), scrap = found, self._scrap(MESSAGE)
        self._at += 1
        text = "".join((line[start:], *self._rest_of(line)))
        if reason == events.FAILED_SCHEDULING:
            text = events.scheduler_message(text)
        row = EventRow("Warning", reason, text)
        if reason == events.FAILED_SCHEDULING and (pod := events.logged_pod(line)):
            row = row._replace(kind="Pod", namespace=pod[0], name=pod[1])
        scrap.events.append(row)
        return scrap
