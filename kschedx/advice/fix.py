"""Fix: a candidate in words. Fixes: all that the pipeline has found for one problem."""

import enum
from collections.abc import Iterable, Mapping, Sequence
from typing import Final, Self

from kschedx.advice.candidate import Candidate
from kschedx.advice.commands.run_rows import command_rows, is_one_line, script
from kschedx.advice.edits.added_nodes import AddedNodes
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.fix_facts import FixFacts
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import Diff, with_each_diff_once
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.repetition import lasts_rows
from kschedx.base.errors import KschedxError
from kschedx.base.published import Hidden, published
from kschedx.base.record import Record, replace
from kschedx.base.words import capitalized, end_sentence, inflect, join_names
from kschedx.diagnosis.rows.row import Label, Row, in_label_order
from kschedx.model.snapshot.unknown_fields import has_placeholder

LONGER_SEARCH: Final = "longer-search"
"""The rule of the fixes that only --all-fixes finds."""
_COMMANDS: Final = (Label.RUN, Label.WAIT, Label.CHECK)

_MAX_ACTION_WORDS: Final = 25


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
        """Return a candidate with only the words that its edits have."""
        step = candidate.manual_step
        facts = {name: getattr(candidate, name) for name in FixFacts.__struct_fields__}
        return cls(**facts, diffs=(step.diff,) if step and step.diff else ())

    def with_description(self, action: str, rows: Iterable[Row] = ()) -> Self:
        """Return the fix with its line of action. `rows` come before those that it has."""
        return replace(self, title=action, notes=(*rows, *self.notes))

    @published
    def is_detail(self) -> bool:
        """Whether only --details shows the fix."""
        return bool(self.rule)

    @published
    def ask(self) -> str:
        """The people who must agree, such as "whoever runs the nodes".

        Empty if the pod's owner can decide alone.
        """
        people = {edit.ask for edit in self.edits if edit.ask}
        if self.evicts:
            people.add(f"the owner of {join_names(self.evicts)}")
        people -= {edit.ask for edit in self.edits if edit.question}
        questions = {f"{edit.ask} {edit.question}" for edit in self.edits if edit.question}
        return join_names(sorted(people | questions))

    @published
    def action(self) -> str:
        """What to do, in one line, such as "Uncordon n1"."""
        return self.title or capitalized(self.message)

    @property
    def action_after_others(self) -> str:
        """The line of action for any place in a list but the first."""
        if self.is_for_good:
            line = f"To keep that from coming back, {self.action_as_clause}"
            is_short = len(line.split()) <= _MAX_ACTION_WORDS
            return line if is_short else f"Lasting fix: {self.action_as_clause}"
        word = "Also" if self.is_for_second_cause else "Or"
        return f"{word} {self.action_as_clause}"

    @property
    def action_as_clause(self) -> str:
        return f"{self.action[:1].lower()}{self.action[1:]}"

    @published
    def rows(self) -> tuple[Row, ...]:
        """The rows below the action: what the fix achieves and costs, and its commands."""
        rows = self.notes
        if not self.title and isinstance(step := self.edits[0], ManualStep):
            rows = (*step.untested_rows, *rows, *step.diff_rows)
        if len(self.diffs) > 1:
            rows = tuple(with_each_diff_once(rows, self.diffs))
        hints = [row for step in self.steps if step.command for row in step.hints]
        commands = list(command_rows(self.steps))
        if self.remedy_kind is RemedyKind.NEW_POOL and self.replayed and not is_one_line(commands):
            # Most pools are in Terraform, and these commands need values that must be looked up.
            hints, commands = ([row.as_detail() for row in each] for each in (hints, commands))
        return *in_label_order(
            (*rows, *lasts_rows(self.repetition, self.outcome), *hints)
        ), *commands

    @published
    def result(self) -> str:
        """What the fix achieves, as its Result rows say it."""
        if results := [row.text for row in self.rows if row.label is Label.RESULT]:
            return ", ".join(results)
        if not self.replayed:
            return "not simulated"
        # A harmful fix has no card.
        return f"fits {join_names(self.nodes, 'or')}" if self.nodes else "works in a simulation"

    @published
    def warning(self) -> str:
        """A warning against this fix. Only destructive fixes that users may well try have one."""
        return self.title if self.harm else ""

    @published
    def sentences(self) -> tuple[str, ...]:
        """The action and the rows as plain lines, without commands and diffs."""
        rows = (replace(row, lines=()) for row in self.rows if row.label not in _COMMANDS)
        texts = (row.statement.text for row in rows if row.text)
        return tuple(map(end_sentence, (self.action, *texts)))

    @property
    def text(self) -> str:
        return " ".join(self.sentences)

    @property
    def confirm_commands(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(step.confirm for step in self.steps if step.confirm))

    @property
    def confirm_heading(self) -> str:
        """The words that introduce the read-only commands; empty if the fix itself only reads."""
        reads = all(isinstance(edit, ManualStep) and not edit.changes for edit in self.edits)
        return "To confirm:" if self.confirm_commands and not reads else ""

    @property
    def script(self) -> tuple[str, ...]:
        """The commands. Those that must wait for a step without a command are comments."""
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


_NO_MOVES: Final[Mapping[MoveOutcome | None, str]] = {
    MoveOutcome.NONE: (
        "kschedx has tried all its ways to move up to five pods, and none makes room."
    ),
    MoveOutcome.LIMIT: "kschedx has not tried all ways to move pods, so one may exist.",
}


class RejectedFix(Record):
    """Edits that were proposed, and that no card shows."""

    message: str
    """The edits in words, such as "uncordon n1"."""
    rule: str
    """The name of the rule by which they have lost, such as "does-not-help"."""
    reason: str
    """What that rule says."""


class Fixes(Record):
    """The fixes that a search found, in the order in which to try them."""

    items: tuple[Fix, ...] = ()
    avoid: tuple[Fix, ...] = ()
    """Fixes that would also work, but do harm."""
    rejected: tuple[RejectedFix, ...] = ()
    """One example of each kind of edits that a rule has left out."""
    futile: Hidden[tuple[str, ...]] = ()
    """The culprits whose change it is too late to take back."""
    shows_all: Hidden[bool] = False
    """Whether the card has the details too, as with --all-fixes."""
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

    def or_check(self, check: Check) -> Self:
        """Return the fixes, or this check if there is none."""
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
        if not self.futile:
            return ""
        who = join_names(self.futile, "or")
        return f"Undoing the change of {who} is no longer enough (simulated)."

    @property
    def warnings(self) -> list[str]:
        """The warnings against the destructive fixes that users often try."""
        return [*self.tempting, *(fix.warning for fix in self.avoid if fix.warning)]

    @property
    def all_warnings(self) -> list[str]:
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
        return _NO_MOVES.get(self.moves, "")


def fix_by_number(fixes: Sequence[Fix], number: int) -> Fix:
    """Return the fix with this number, counted from 1. Raise KschedxError if there is none."""
    if number > len(fixes):
        found = f"{len(fixes)} {inflect(len(fixes), 'fix', 'fixes')}"
        raise KschedxError("no-such-fix", f"there is no fix {number}, only {found}")
    return fixes[number - 1]
