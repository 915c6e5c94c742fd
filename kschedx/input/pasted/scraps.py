"""Splits a pasted text into scraps: described objects, events, tables, messages and YAML.

A question from a chat or an issue mixes prose, shell prompts and pieces of kubectl's output, often
cut or reindented. `Scanner` recognizes each piece of output as one `Scrap`, and remembers the
command above it. Everything else, such as prose, is skipped and counted. In this module, a label is
the text before the colon in a line of `kubectl describe`, such as "Tolerations".
"""

import re
from collections.abc import Iterable, Iterator
from typing import Final

from kschedx.base.record import Record, field, replace
from kschedx.input.pasted import events, tables, top
from kschedx.input.pasted.commands import (
    PastedCommand,
    is_prompt_or_command,
    namespace_of_top,
    read_command,
)
from kschedx.input.pasted.described import (
    CONTINUATION_INDENT,
    NO_EVENTS,
    UNMARKED_CUT,
    Draft,
    read_described,
)
from kschedx.input.pasted.events import EventRow
from kschedx.input.pasted.layouts import KINDS_BY_LABEL
from kschedx.input.pasted.lines import FENCE, OMISSION_MARK, clean_lines, indentation
from kschedx.input.pasted.object_labels import KNOWN_LABELS, ObjectLabels
from kschedx.input.pasted.subjects import kind_of_events
from kschedx.model.snapshot.unknown_fields import UNNAMED

_NAME_LINE: Final = re.compile(r" *[\"']?Name: +([\w.:-]+)")
"""Pattern of the first line of a description."""
_LABEL: Final = re.compile(r" *([A-Z][\w -]{0,60}):(?: |$)")
_ALIGNED_LABEL: Final = re.compile(r" *[A-Z][\w -]{0,60}:(?:  |$)|Name: ")
"""Pattern of a label as kubectl aligns it. Messages have colons too, but with one space."""
_UNINDENTED_TABLE: Final = re.compile(r" *(Resource +Used +Hard|Type +Resource +Min +Max .*)")
"""Pattern of the headings in quotas and limit ranges, whose rows are not indented."""
_AMBIGUOUS_LABELS: Final = (
    "Events",
    "Type",
    "Resource",
    "Spec",
    "Kind",
    "API Version",
    "Reason",
    "Message",
)
"""Labels that do not start a description: other texts and nested lines have them too."""
_MESSAGE_DETAIL: Final = re.compile(
    r"(?:Mounting \w+|Output|[Ss]td(?:err|out)|, stderr|Reason|Hint): ?"
)
"""Pattern of the further lines of the kubelet's messages."""
_EVENTS_HEADING: Final = re.compile(r"(?i) *(?:type +reason|(?:namespace +)?last seen) ")
"""Pattern of the heading of a table of events."""
_FRAMING_LINE: Final = re.compile(
    r" *(?:Events: *(?:<none>)?|Resource (?:Quotas|Limits)|No \w+ (?:quota|resource)\.)"
)
"""Pattern of kubectl's lines that have no content of their own, such as "Events:"."""
_DATA_START: Final = re.compile(r' *(?:(?:apiVersion|kind): *\S+|\{|\{ ?"(?:apiVersion|kind)".*)')
_DATA_LINE: Final = re.compile(r"[a-z]\w*:(?: |$)|- |#|---|[}\]]|\{?\"\w+\": ?\S")
_MAX_MESSAGE_LINES: Final = 40
_EVENT_ROW_DEPTH: Final = 2
"""The indentation of the rows below "Events:"."""
_VALUE_DEPTH: Final = 6
"""The indentation of a container's arguments and messages, which may have empty lines."""
_MIN_WRAPPED_LENGTH: Final = 50
"""The length from which a line may have been wrapped between two words."""


class Scrap(Record):
    """One thing that was recognized in a text, such as a described object or a table."""

    form: str
    """What the scrap is: one of the constants below, such as DESCRIBED or TABLE."""
    line: int
    """The number of the scrap's first line in the text."""
    command: PastedCommand = PastedCommand()
    """What the last kubectl command above the scrap asks for."""
    drafts: list[Draft] = field(default_factory=list)
    """The objects, each as far as the scrap shows it."""
    events: list[EventRow] = field(default_factory=list)
    top_rows: list[top.TopRow] = field(default_factory=list)
    """The rows of `kubectl top pods`."""
    data: str = ""
    """The text of YAML or JSON."""
    precedes_description: bool = False
    """Whether the description of a named object comes next, as when several are described."""


DESCRIBED: Final = "described"
"""The output of `kubectl describe` for one object, or a part of it."""
TABLE: Final = "table"
"""A table of `kubectl get`, or one of its rows."""
EVENTS: Final = "events"
"""Rows of events, without a description of their object."""
MESSAGE: Final = "message"
"""A well-known message outside any row, such as "0/3 nodes are available: ..."."""
DATA: Final = "data"
"""YAML or JSON."""
TOP_TABLE: Final = "use"
"""A table of `kubectl top pods`."""
EMPTY: Final = "empty"
"""kubectl's answer "No resources found"."""
OTHER: Final = "other"
"""The description of an object of a kind that kschedx does not read from text."""


class Scanner:
    """Splits a text into scraps, in one pass over its lines.

    Each `_read_...` method tries one form of scrap at the current line. If it succeeds, it moves on
    to the line after the scrap. Otherwise it returns None, and stays at the current line.
    """

    def __init__(self, text: str) -> None:
        line_by_number = clean_lines(text)
        self._lines = [*line_by_number.values(), FENCE]  # every reader stops at the last FENCE
        self._line_numbers = [*line_by_number, 0]
        self._at = 0
        """The index of the current line."""
        self._command = PastedCommand()
        self._namespace = ""
        """The namespace that was described last, whose quotas and limits follow it."""
        self._no_fragment_before = 0
        """The index up to which `_read_fragment` has already failed."""
        self.unrecognized_lines = 0
        """The number of lines so far that were not understood: neither a scrap nor a command."""

    def scraps(self) -> Iterator[Scrap]:
        """Yield the scraps in the order of the text."""
        readers = (
            self._read_description,
            self._read_events,
            self._read_top_table,
            self._read_table,
            self._read_yaml_or_json,
            self._read_namespace_limits,
            self._read_fragment,
            self._read_no_resources,
            self._read_message,
        )
        while (start := self._at) < len(self._lines):
            line = self._lines[start]
            scrap = next(filter(None, (read(line) for read in readers)), None) if line else None
            if scrap is not None:
                may_end_object = scrap.form in (DESCRIBED, EVENTS)
                is_followed = may_end_object and self._starts_object(self._next_non_empty(self._at))
                yield replace(scrap, precedes_description=is_followed)
            elif is_prompt_or_command(line):
                self._command = read_command(line) or PastedCommand()
            elif line.lstrip().startswith("Environment:"):
                self._skip_environment()
            elif not _has_no_content(line):
                self.unrecognized_lines += 1
            self._at = max(self._at, start + 1)

    def _new_scrap(self, form: str) -> Scrap:
        return Scrap(form, self._line_numbers[self._at], self._command)

    def _next_non_empty(self, index: int) -> int:
        """Return the index of the first line from `index` on that is not empty."""
        while not self._lines[index]:
            index += 1
        return index

    def _skip_environment(self) -> None:
        """Move past a container's environment variables, whose values may be secrets.

        A value may have several lines that look like output, and must not be read as such.
        """
        depth = indentation(self._lines[self._at])
        self._at += 1
        next_sections = ("Mounts:", "Conditions:", "Volumes:", "Events:", FENCE)
        while not (line := self._lines[self._at]).lstrip().startswith(next_sections):
            may_be_outside = indentation(line) < depth or not self._lines[self._at - 1]
            if line and may_be_outside and self._starts_output(self._at):
                return
            self._at += 1

    def _starts_output(self, index: int) -> bool:
        """Return whether a line is a command, or begins an object, a table or a list of events."""
        line = self._lines[index]
        is_row = events.read_event(line) or tables.table_of(line) or tables.read_lone_row(line)
        is_heading = _EVENTS_HEADING.match(line) or top.HEADING.fullmatch(line)
        return bool(
            is_row or is_prompt_or_command(line) or self._starts_object(index) or is_heading
        )

    def _starts_object(self, index: int) -> bool:
        """Return whether a line is the "Name:" that begins the description of an object."""
        if not _NAME_LINE.fullmatch(self._lines[index]):
            return False
        second_line = self._lines[self._next_non_empty(index + 1)]
        label = _LABEL.match(second_line)
        if label is None:
            return bool(OMISSION_MARK.match(second_line))
        # These two follow a nested "Name:", as in the "Volume Claims" of a StatefulSet.
        return label[1] in KNOWN_LABELS - {"Type", "StorageClass"}

    def _read_description(self, line: str) -> Scrap | None:
        """Read the output of `kubectl describe` for one object, from its "Name:" on."""
        if not self._starts_object(self._at):
            return None
        scrap = self._new_scrap(DESCRIBED)
        is_nested = line.startswith(" ")
        self._at = self._next_non_empty(self._at + 1)
        # An editor often strips or adds the indentation of the first line alone.
        second_line = self._lines[self._at]
        margin = " " * indentation(second_line) if _LABEL.match(second_line) else ""
        draft = self._add_object([line.lstrip(" \"'")], self._take_body(margin), scrap)
        if draft is None:
            if kind_of_events(scrap.events):  # the events are of use without the description
                return replace(scrap, form=EVENTS)
            return Scrap(OTHER, scrap.line)
        # `kubectl describe namespace` prints its quotas indented, and without their namespace.
        if draft.kind == "ResourceQuota" and is_nested and self._namespace:
            draft.metadata.setdefault("namespace", self._namespace)
        else:
            self._namespace = draft.key.name if draft.kind == "Namespace" else ""
        if not draft.key.name.startswith(self._command.name):  # it is another command's output
            self._command = PastedCommand(self._command.namespace)
        return scrap

    def _read_fragment(self, line: str) -> Scrap | None:
        """Read sections of a description whose first lines, with the name, are left out."""
        label = _LABEL.match(line)
        start = self._at
        if not label or label[1] in _AMBIGUOUS_LABELS or label[1] not in KNOWN_LABELS:
            return None
        if start < self._no_fragment_before:
            return None
        scrap = self._new_scrap(DESCRIBED)
        margin = " " * indentation(line)
        body = list(self._take_body(margin, is_fragment=True))
        end = self._at
        # If a less indented label follows, these lines were only nested in another section.
        next_line = self._lines[end]
        is_nested = bool(_LABEL.match(next_line)) and indentation(next_line) < len(margin)
        looks_like_output = _ALIGNED_LABEL.match(line) or (
            label[1] in KINDS_BY_LABEL and len(body) > 1
        )
        if looks_like_output and not is_nested:
            draft = self._add_object([f"Name: {UNNAMED}", UNMARKED_CUT], body, scrap)
            # These kinds are recognized by labels that too many other texts have.
            if draft is not None and draft.kind not in ("", "Namespace", "CSINode", "LimitRange"):
                return scrap
        self._at = start
        self._no_fragment_before = end
        return None

    def _add_object(self, lines: list[str], body: Iterable[str], scrap: Scrap) -> Draft | None:
        """Add an object, and the events after it, to a scrap. Return None for an unknown kind.

        `lines` has the object's first lines, and gets the `body` appended.
        """
        for body_line in body:
            is_unlabelled = body_line.startswith(CONTINUATION_INDENT) and body_line != UNMARKED_CUT
            # After a long line, a line without a label is taken for its wrapped rest.
            if is_unlabelled and len(lines[-1]) >= _MIN_WRAPPED_LENGTH:
                lines[-1] += f" {body_line.lstrip()}"
            else:
                lines.append(body_line)
        next_line = self._lines[self._at].strip()
        has_events_section = next_line.startswith("Events:")
        if has_events_section:
            self._at += 1
        if has_events_section or events.read_event(self._lines[self._at]):
            scrap.events.extend(self._take_event_rows())
        hint = kind_of_events(scrap.events) or scrap.command.kind
        draft = read_described(lines, hint=hint, has_end=has_events_section)
        if draft is not None:
            draft.value[NO_EVENTS] = has_events_section and next_line.endswith("<none>")
            scrap.drafts.append(draft)
        return draft

    def _read_namespace_limits(self, line: str) -> Scrap | None:
        """Read the table in `kubectl describe namespace` that has the nameless LimitRanges."""
        if line.strip() != "Resource Limits":
            return None
        if not _UNINDENTED_TABLE.fullmatch(self._lines[self._at + 1]):
            return None
        scrap = self._new_scrap(DESCRIBED)
        self._at += 1
        rows = (f" {row}" for row in self._take_unindented_table())
        lines = [f"Name: {UNNAMED}", f"Namespace: {self._namespace}", "Type:", *rows]
        if draft := read_described(lines, hint="", has_end=True):
            scrap.drafts.append(draft)
        return scrap

    def _read_no_resources(self, line: str) -> Scrap | None:
        """Read "No resources found", if the command above has asked for all objects of a kind."""
        is_empty = re.fullmatch(r" *No resources found\.?", line) and self._command.lists_all
        return self._new_scrap(EMPTY) if is_empty else None

    def _take_body(self, margin: str, *, is_fragment: bool = False) -> Iterator[str]:
        """Yield the lines of an object up to its events, and move past them.

        `margin` is the indentation of the object's own labels, which is removed from each line.
        """
        lines = self._lines
        deeper = f"{margin} "
        labels = ObjectLabels("" if is_fragment else lines[self._at])
        previous = ""
        while True:
            line = lines[self._at]
            # The usual case: a line that is nested in the section above it. An event ends the body.
            if line.startswith(deeper) and previous and "Events:" not in line:
                if ("Normal " in line or "Warning " in line) and _is_event_row(line, margin):
                    return
                previous = line.removeprefix(margin)
                if "Environment:" in line and line.lstrip().startswith("Environment:"):
                    yield from self._skip_environment_in_body(previous)
                    continue
                self._at += 1
                yield previous
                continue
            self._at = self._next_non_empty(self._at)
            if is_fragment and indentation(lines[self._at]) < len(margin):
                return
            text = self._take_outer_line(margin, previous, labels, after_gap=not line)
            if text is None:
                return
            yield from text.split("\n")
            previous = text.rpartition("\n")[2]

    def _skip_environment_in_body(self, environment_line: str) -> Iterator[str]:
        """Move past a container's variables. Yield "..." if that skips other containers too."""
        start = self._at
        self._skip_environment()
        skipped = self._lines[start + 1 : self._at]
        if not self._lines[self._at].lstrip().startswith("Mounts:"):
            # kubectl always prints "Mounts:" next. Without it, go by the indentation instead.
            depth = indentation(environment_line)
            ends = (
                index for index, line in enumerate(skipped) if line and indentation(line) <= depth
            )
            self._at = start + 1 + next(ends, len(skipped))
        elif any(line.lstrip().startswith("Image:") for line in skipped):
            yield "..."

    def _take_outer_line(
        self, margin: str, previous: str, labels: ObjectLabels, *, after_gap: bool
    ) -> str | None:
        """Take a line that may end the object: one at the margin, or one after an empty line.

        Return the text to add to the object, which may have several lines, or None if the object
        ends before this line. `previous` is the object's last line so far.
        """
        line = self._lines[self._at].removeprefix(margin)
        label = _LABEL.match(line)
        if line == FENCE or (label and label[1] == "Events") or self._starts_object(self._at):
            return None
        if heading := _UNINDENTED_TABLE.fullmatch(line):
            # Turn the table into a section, with its first column as the label.
            return "\n ".join((f"{heading[1].split()[0]}:", *self._take_unindented_table()))
        if label and label[1] == "Environment":
            self._skip_environment()
            return "Environment:"
        is_nested = line.startswith(" ") and not (after_gap and _DATA_START.fullmatch(line))
        if label and not is_nested:
            # `accept` refuses a label that must belong to another object.
            may_be_section = label[1] in KNOWN_LABELS or not after_gap or self._object_goes_on()
            belongs = may_be_section and labels.accept(label[1], previous)
        elif self._starts_output(self._at) or _FRAMING_LINE.fullmatch(line):
            return None
        else:
            belongs = bool(
                is_nested or OMISSION_MARK.match(line) or (not after_gap and self._object_goes_on())
            )
        if not belongs:
            return None
        self._at += 1
        # Except inside a value, an empty line before a nested one suggests that lines are missing.
        if is_nested and after_gap and min(map(indentation, (line, previous))) < _VALUE_DEPTH:
            return f"{UNMARKED_CUT}\n{line}"
        if label or is_nested or OMISSION_MARK.match(line) or not previous:
            return line
        # The rest of a wrapped line belongs to the section above, which may then be unreadable.
        return CONTINUATION_INDENT + line

    def _object_goes_on(self) -> bool:
        """Return whether nested lines or known labels follow the current line in its paragraph."""
        return any(
            line.startswith(" ") or ((label := _LABEL.match(line)) and label[1] in KNOWN_LABELS)
            for line in self._paragraph(self._at + 1, _NAME_LINE)
        )

    def _paragraph(self, start: int, end: re.Pattern[str]) -> Iterator[str]:
        """Yield a few lines from `start` on, up to an empty one, a command or a match of `end`."""
        for line in self._lines[start : start + _MAX_MESSAGE_LINES]:
            if line in ("", FENCE) or end.match(line) or is_prompt_or_command(line):
                return
            yield line

    def _take_unindented_table(self) -> Iterator[str]:
        """Yield the heading and the rows of the table of a LimitRange or a ResourceQuota."""
        is_limit_range = self._lines[self._at].lstrip().startswith("Type")
        columns = 7 if is_limit_range else 3
        yield self._lines[self._at].strip()
        self._at += 1
        while len((line := self._lines[self._at]).split()) == columns or line.lstrip()[:3] == "---":
            yield line.strip()
            self._at += 1

    def _read_events(self, line: str) -> Scrap | None:
        if ("Normal" not in line and "Warning" not in line) or events.read_event(line) is None:
            return None
        scrap = self._new_scrap(EVENTS)
        scrap.events.extend(self._take_event_rows())
        return scrap

    def _take_event_rows(self) -> Iterator[EventRow]:
        """Yield the events from the current line on, each with all lines of its message."""
        while True:
            index = self._next_non_empty(self._at)
            line = self._lines[index]
            row = events.read_event(line)
            if row is None and not self._is_between_events(index):
                return
            self._at = index + 1
            if row is None:
                continue
            next_index = self._next_non_empty(self._at)
            next_line = self._lines[next_index]
            if not row.message and next_line != FENCE and not self._ends_message(next_index):
                line = f"{line}  {next_line.strip()}"  # the whole message is on the next line
                self._at = next_index + 1
            whole_row = "".join((line, *self._take_rest_of_message(line)))
            yield events.read_event(whole_row) or row

    def _is_between_events(self, index: int) -> bool:
        """Return whether a line is a heading, a cut, or a message's line above another event."""
        line = self._lines[index]
        is_rest_of_message = not line.startswith(" ") and any(
            later.startswith(" ") and events.read_event(later)
            for later in self._paragraph(index, _LABEL)
        )
        return bool(
            is_rest_of_message or events.HEADING.fullmatch(line) or OMISSION_MARK.match(line)
        )

    def _ends_message(self, index: int) -> bool:
        """Return whether a line evidently starts something else, and so continues no message."""
        line = self._lines[index]
        return bool(
            OMISSION_MARK.match(line)
            or events.HEADING.fullmatch(line)
            or self._starts_output(index)
            or events.starts_own_message(line)
            or line.lstrip().startswith(("NAME", "# ", "apiVersion:", "kind:", '{"'))
        )

    def _take_rest_of_message(self, line: str) -> Iterator[str]:
        """Yield the lines that continue the message in `line`, each with its separator in front."""
        open_braces = line.count("{") - line.count("}")  # a message may quote JSON
        has_details = False
        for next_line in self._paragraph(self._at, _ALIGNED_LABEL):
            text = next_line.strip()
            is_detail = bool(_MESSAGE_DETAIL.match(text))
            has_details = has_details or is_detail
            surely_continues = open_braces > 0 or is_detail or (has_details and text[0].islower())
            starts_sentence = (line.endswith(".") or text.endswith("?")) and not text[:1].islower()
            is_too_short_to_wrap = len(line) < _MIN_WRAPPED_LENGTH and not line.endswith((",", ":"))
            is_nested_label = next_line.startswith(" ") and _LABEL.match(next_line)
            seems_to_end = starts_sentence or is_too_short_to_wrap or is_nested_label
            if self._ends_message(self._at) or (seems_to_end and not surely_continues):
                return
            self._at += 1
            line = next_line
            open_braces += next_line.count("{") - next_line.count("}")
            yield f"\n{text}" if is_detail else f" {text}"

    def _read_top_table(self, line: str) -> Scrap | None:
        if (heading := top.HEADING.fullmatch(line)) is None:
            return None
        lines_above = (self._lines[index] for index in reversed(range(self._at)))
        command_line = next((text for text in lines_above if text not in ("", FENCE)), "")
        namespace = namespace_of_top(command_line)
        scrap = self._new_scrap(TOP_TABLE)
        self._at += 1
        while True:
            index = self._next_non_empty(self._at)
            if row := top.read_row(heading, self._lines[index], namespace):
                scrap.top_rows.append(row)
            elif not OMISSION_MARK.match(self._lines[index]):
                return scrap
            self._at = index + 1

    def _read_table(self, line: str) -> Scrap | None:
        """Read a table of `kubectl get`, or a single row without its heading."""
        table = tables.table_of(line) if line.lstrip().startswith("NAME") else None
        scrap = self._new_scrap(TABLE)
        if table is None:
            if lone_draft := tables.read_lone_row(line):
                scrap.drafts.append(lone_draft)
            return scrap if scrap.drafts else None
        self._at += 1
        while True:
            index = self._next_non_empty(self._at)
            if draft := table.read(line, self._lines[index]):
                scrap.drafts.append(draft)
            elif not OMISSION_MARK.match(self._lines[index]):
                return scrap
            self._at = index + 1

    def _read_yaml_or_json(self, line: str) -> Scrap | None:
        if not _DATA_START.fullmatch(line):
            return None
        start = self._at
        margin = indentation(line)
        self._at += 1
        while not self._is_after_data(margin):
            self._at += 1
        lines = (text[min(margin, indentation(text)) :] for text in self._lines[start : self._at])
        return Scrap(DATA, self._line_numbers[start], self._command, data="\n".join(lines))

    def _is_after_data(self, margin: int) -> bool:
        """Return whether YAML or JSON that is indented by `margin` ends before the current line."""
        line = self._lines[self._at]
        if line == FENCE:
            return True
        if not line or OMISSION_MARK.match(line):
            return False
        # A nested line belongs to the data, unless it begins a description after an empty line.
        if indentation(line) > margin:
            return not self._lines[self._at - 1] and self._starts_object(self._at)
        return not _DATA_LINE.match(line, margin) or is_prompt_or_command(line)

    def _read_message(self, line: str) -> Scrap | None:
        """Read a well-known message that is in no row of events, as in prose or in a log."""
        if (row := events.find_message(line)) is None:
            return None
        before = line.removesuffix(row.message)
        scrap = self._new_scrap(MESSAGE)
        self._at += 1
        text = "".join((row.message, *self._take_rest_of_message(line)))
        row = row._replace(message=text)
        if row.source:
            row = row._replace(message=events.autoscaler_message(text, before))
        elif row.reason == events.FAILED_SCHEDULING:
            row = row._replace(message=events.scheduler_message(text))
            if pod := events.logged_pod(line):
                namespace, name = pod
                row = row._replace(kind="Pod", namespace=namespace, name=name)
        scrap.events.append(row)
        return scrap


def _has_no_content(line: str) -> bool:
    """Return whether a line is empty, a fence, a heading or a mark such as "..."."""
    if line in ("", FENCE):
        return True
    return bool(
        _FRAMING_LINE.fullmatch(line) or OMISSION_MARK.match(line) or events.HEADING.fullmatch(line)
    )


def _is_event_row(line: str, margin: str) -> bool:
    """Return whether a line is an event, and no part of a value, which is indented further."""
    return (
        indentation(line) <= len(margin) + _EVENT_ROW_DEPTH and events.read_event(line) is not None
    )
