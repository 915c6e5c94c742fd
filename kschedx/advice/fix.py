"""Fixes as the user gets them: `Fix` is one fix with its text, and `Fixes` the list for a problem.

A fix is printed as a line of action, such as "Uncordon n1", with labelled rows below it, such as
Result, Harm and Run. The card is the answer as people read it by default, and a "detail" is shown
only with --details. JSON reports have the `@published` properties, and the fields that are not
`Hidden`.
"""

import enum
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final, Self

from kschedx.advice.candidate import Candidate
from kschedx.advice.commands.run_rows import command_rows, is_one_line, script
from kschedx.advice.edits.added_nodes import AddedNodes
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.fix_facts import FixFacts
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import Diff, diff_of_manifest, with_each_diff_once
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.repetition import lasts_rows
from kschedx.base.errors import KschedxError
from kschedx.base.published import Hidden, published
from kschedx.base.record import Record, replace
from kschedx.base.words import as_sentence_unless_ended, capitalized, inflect, join_names
from kschedx.diagnosis.rows.row import Label, Row, in_label_order
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.unknown_fields import has_placeholder

LONGER_SEARCH: Final = "longer-search"
"""The value of `Fix.rule` for the fixes that only --all-fixes finds."""
_COMMAND_LABELS: Final = (Label.RUN, Label.WAIT, Label.CHECK)

_MAX_ACTION_WORDS: Final = 25
"""The most words that a line of action may have with "To keep that from coming back"."""


class Fix(FixFacts):
    """A set of edits that together solve a problem, with the result of simulating them."""

    title: Hidden[str] = ""
    """The line of action, such as "Uncordon n1". For a harmful fix, it is the warning."""
    added_nodes: tuple[AddedNodes, ...] = ()
    """The nodes that the fix adds, by pool and zone."""
    diffs: tuple[Diff, ...] = ()
    """The changes of manifests, one for each object."""
    helm_arguments: tuple[str, ...] = ()
    """The arguments that make the fix if they are added to the user's helm command."""

    @classmethod
    def of(cls, candidate: Candidate) -> Self:
        """Return the candidate as a fix without a title, whose action is the edits' `message`."""
        step = candidate.manual_step
        facts = {name: getattr(candidate, name) for name in FixFacts.__struct_fields__}
        return cls(**facts, diffs=(step.diff,) if step and step.diff else ())

    def with_description(self, action: str, rows: Iterable[Row] = ()) -> Self:
        """Return the fix with this line of action, and with `rows` before its existing notes."""
        return replace(self, title=action, notes=(*rows, *self.notes))

    def with_diffs_of(self, manifests: Mapping[ObjectName, Any]) -> Self:
        """Return the fix with diffs of the user's own manifests, for the objects that have one."""
        diffs = [diff_of_manifest(diff, manifests) for diff in self.diffs]
        new_by_old_lines = {old.row.lines: new for old, new in zip(self.diffs, diffs, strict=True)}
        notes = []
        for row in self.notes:
            diff = new_by_old_lines.get(row.lines)
            if diff is None:
                notes.append(row)
            elif diff.lines:
                notes.append(replace(row, lines=diff.row.lines))
        return replace(self, notes=tuple(notes), diffs=tuple(diff for diff in diffs if diff.lines))

    @published
    def is_detail(self) -> bool:
        """Whether only --details shows the fix."""
        return bool(self.rule)

    @published
    def ask(self) -> str:
        """The people who must agree, such as "whoever runs the nodes".

        Empty if the pod's owner can decide alone.
        """
        people = {edit.approver for edit in self.edits if edit.approver}
        if self.evicts:
            people.add(f"the owner of {join_names(self.evicts)}")
        # Someone who is asked a question is named only once, together with the question.
        people -= {edit.approver for edit in self.edits if edit.question}
        questions = {f"{edit.approver} {edit.question}" for edit in self.edits if edit.question}
        return join_names(sorted(people | questions))

    @published
    def action(self) -> str:
        """What to do, in one line, such as "Uncordon n1"."""
        return self.title or capitalized(self.message)

    @property
    def action_after_others(self) -> str:
        """The line of action for a fix that is not the first, as in "Or uncordon n1"."""
        if self.is_lasting_alternative:
            line = f"To keep that from coming back, {self.action_as_clause}"
            is_short = len(line.split()) <= _MAX_ACTION_WORDS
            return line if is_short else f"Lasting fix: {self.action_as_clause}"
        word = "Also" if self.is_for_second_cause else "Or"
        return f"{word} {self.action_as_clause}"

    @property
    def action_as_clause(self) -> str:
        """The line of action with a small first letter, for use inside a sentence."""
        return f"{self.action[:1].lower()}{self.action[1:]}"

    @published
    def rows(self) -> tuple[Row, ...]:
        """The rows below the action: what the fix achieves and costs, and its commands."""
        rows = self.notes
        # Without a title, the fix has not been described yet, so the step supplies its own rows.
        if not self.title and isinstance(step := self.edits[0], ManualStep):
            own_rows = step.tested_rows if self.replayed else step.untested_rows
            rows = (*own_rows, *rows, *step.diff_rows)
        if len(self.diffs) > 1:
            rows = tuple(with_each_diff_once(rows, self.diffs))
        hints = [row for step in self.steps if step.command for row in step.hints]
        commands = list(command_rows(self.steps))
        if self.remedy_kind is RemedyKind.NEW_POOL and self.replayed and not is_one_line(commands):
            # Most pools are in Terraform, and these commands need values that must be looked up.
            hints = [row.as_detail() for row in hints]
            commands = [row.as_detail() for row in commands]
        rows = (*rows, *lasts_rows(self.repetition, self.outcome), *hints)
        return *in_label_order(rows), *commands

    @published
    def result(self) -> str:
        """What the fix achieves, as its Result rows say it."""
        if results := [row.text for row in self.rows if row.label is Label.RESULT]:
            return ", ".join(results)
        if not self.replayed:
            return "not simulated"
        # A harmful fix is not printed with rows, so it has no Result row.
        return f"fits {join_names(self.nodes, 'or')}" if self.nodes else "works in a simulation"

    @published
    def warning(self) -> str:
        """A warning against this fix. Only destructive fixes that users may well try have one."""
        return self.title if self.harm else ""

    @published
    def sentences(self) -> tuple[str, ...]:
        """The action and the rows as plain lines, without commands and diffs."""
        rows = (replace(row, lines=()) for row in self.rows if row.label not in _COMMAND_LABELS)
        texts = (row.statement.text for row in rows if row.text)
        return tuple(map(as_sentence_unless_ended, (self.action, *texts)))

    @property
    def text(self) -> str:
        return " ".join(self.sentences)

    @property
    def confirm_commands(self) -> tuple[str, ...]:
        """The read-only commands with which the user can confirm the cause."""
        return tuple(dict.fromkeys(step.confirm for step in self.steps if step.confirm))

    @property
    def confirm_heading(self) -> str:
        """The words that introduce the read-only commands; empty if the fix itself only reads."""
        only_reads = all(isinstance(edit, ManualStep) and not edit.changes for edit in self.edits)
        return "To confirm:" if self.confirm_commands and not only_reads else ""

    @property
    def script(self) -> tuple[str, ...]:
        """The lines of a shell script that makes the fix.

        Commands that must wait for a step without a command are commented out.
        """
        return tuple(script(self.steps))


class MoveOutcome(enum.StrEnum):
    """How a search for pods to move has ended."""

    FOUND = "found"
    NONE = "none"
    """The search has tried all its ways with up to five moves.

    The scheduler places each moved pod.
    """
    LIMIT = "limit"
    """The search has left out some ways, as at the work limit."""


_WHY_NO_MOVES: Final[Mapping[MoveOutcome | None, str]] = {
    MoveOutcome.NONE: (
        "kschedx has tried all its ways to move up to five pods, and none makes room."
    ),
    MoveOutcome.LIMIT: "kschedx has not tried all ways to move pods, so one may exist.",
}


class RejectedFix(Record):
    """Edits that were proposed, but that a rule has left out."""

    message: str
    """The edits in words, such as "uncordon n1"."""
    rule: str
    """The name of the rule that has left the edits out, such as "does-not-help"."""
    reason: str
    """What that rule says."""


class Fixes(Record):
    """The fixes that a search found, in the order in which to try them."""

    items: tuple[Fix, ...] = ()
    avoid: tuple[Fix, ...] = ()
    """Fixes that would also work, but do harm."""
    rejected: tuple[RejectedFix, ...] = ()
    """One example of each kind of edits that a rule has left out."""
    too_late_to_undo: Hidden[tuple[str, ...]] = ()
    """The names of those whose change caused the problem, if undoing it no longer helps."""
    shows_all: Hidden[bool] = False
    """Whether to print even the fixes that normally need --details, as --all-fixes does."""
    replays: int = 0
    """Number of sets of edits that were replayed."""
    limit_hit: bool = False
    """Whether the search stopped at the work limit, so that other fixes may exist."""
    moves: MoveOutcome | None = None
    """How the search for pods to move has ended; null if there was none."""
    tempting: tuple[str, ...] = ()
    """Warnings against what people often try in such an incident, the worst first."""
    check: tuple[Row, ...] = ()
    """The Check rows that say where to look, if there is no fix."""

    def with_diffs_of(self, manifests: Mapping[ObjectName, Any]) -> Self:
        """Return the fixes with diffs of the user's own manifests."""
        return replace(self, items=tuple(fix.with_diffs_of(manifests) for fix in self.items))

    def with_check_if_empty(self, check: Check) -> Self:
        """Return the fixes unchanged, or, if there are none, with `check` as the place to look.

        A check whose command lacks the name of an object is left out.
        """
        is_useful = not (self.items or has_placeholder(check.command))
        return replace(self, check=check.rows) if is_useful else self

    @published
    def message(self) -> str:
        """The heading of the list of fixes. If the list is empty, it says why."""
        if self.items:
            return "What would help"
        if self.avoid:
            return "What would help: no safe fix found"
        if self.replays:
            return "What would help: nothing that was tried"
        return "What would help: no fix is known for these causes"

    @published
    def why_no_way_back(self) -> str:
        """The sentence that it is too late to take the culprit's change back; otherwise empty."""
        if not self.too_late_to_undo:
            return ""
        who = join_names(self.too_late_to_undo, "or")
        return f"Undoing the change of {who} is no longer enough (simulated)."

    @property
    def warnings(self) -> list[str]:
        """The warnings against the destructive fixes that users often try."""
        return [*self.tempting, *(fix.warning for fix in self.avoid if fix.warning)]

    @property
    def all_warnings(self) -> list[str]:
        """The warnings against all harmful fixes, including those that users rarely try."""
        return [*self.tempting, *(f"Do not {fix.message}: {fix.harm}." for fix in self.avoid)]

    @property
    def why_none(self) -> str:
        """The sentence that tells the user that no fix was found, and why."""
        if self.avoid:
            return "kschedx found no safe fix."
        if self.replays:
            return "kschedx found no fix: none of the changes that it tried would help."
        return "kschedx knows no fix for this."

    @property
    def why_no_moves(self) -> str:
        """The sentence on a search for pods to move that has found none; otherwise empty."""
        return _WHY_NO_MOVES.get(self.moves, "")


def fix_by_number(fixes: Sequence[Fix], number: int) -> Fix:
    """Return the fix with this number, counted from 1. Raise KschedxError if there is none."""
    if number > len(fixes):
        available = f"{len(fixes)} {inflect(len(fixes), 'fix', 'fixes')}"
        raise KschedxError("no-such-fix", f"there is no fix {number}, only {available}")
    return fixes[number - 1]
