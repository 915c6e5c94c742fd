"""`Fix`: edits that may solve a problem, the steps that make them, and the result of their trial.

Remedies propose fixes, which are called candidates until `pipeline.py` has judged them. A fix is
printed as a line of action, such as "Uncordon n1", with labelled rows below it, such as Result,
Harm and Run. The card is the answer as people read it by default, and a "detail" is shown only with
--details.
"""

import enum
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, Final, Self

from kschedx.advice.commands.run_rows import command_rows, is_one_line, script
from kschedx.advice.delivery import Delivery
from kschedx.advice.edits.edit import Cost, Edits, Step, remedy_kind_of
from kschedx.advice.edits.manual import LOSES_DATA, ManualStep
from kschedx.advice.edits.workloads import NEXT_ROLLOUT_NOTE
from kschedx.advice.kubectl.diffs import diff_of_manifest, with_each_diff_once
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.repetition import Repetition, lasts_rows
from kschedx.advice.trial import Losses, Proof, Trial
from kschedx.base.record import Record, replace
from kschedx.base.words import as_sentence_unless_ended, capitalized, join_names
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.storage.attachments import unattachable_nodes
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
)
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.wording.statements import StatementKind
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.outcome import Outcome
from kschedx.rows.row import Label, Row, in_label_order

_COMMAND_LABELS: Final = (Label.RUN, Label.WAIT, Label.CHECK)
_MAX_ACTION_WORDS: Final = 25
"""The most words that a line of action may have with "Or, for a lasting fix"."""


class Relation(enum.Enum):
    """How a fix relates to those before it in the list."""

    ALTERNATIVE = enum.auto()
    FOLLOW_UP = enum.auto()
    """It removes a second cause, so the pod needs it as well as the fix before it."""
    LASTING = enum.auto()
    """It is the first fix that lasts, in a list whose first fix is only a stopgap."""
    FOR_LESSER_RISK = enum.auto()
    """It is for a smaller risk than the one that the answer's verdict names."""


class FixContext(Record, dict=True, eq=False):
    """Where a fix is made: in the cluster as it is, for example, or with the user's change.

    That decides how the fix is delivered, assessed and described. The pipeline calls the methods in
    this order. The base class serves a manual step, which has its commands and its words already.
    """

    def deliver(self, fix: Fix) -> Fix:
        """Return the fix with its final steps and its price."""
        return fix

    def assess(self, fix: Fix) -> Fix:
        """Return a fix for the card with the trial of its delivery."""
        return fix

    def repeat(self, fix: Fix) -> Repetition | None:
        """Make the fix, and simulate again what led to the problem; None if that is unknown."""
        return None

    def describe(self, fix: Fix) -> Fix:
        """Return the fix with its text, which for a harmful one is a warning. Its steps stay."""
        return fix


class Fix(Record):
    """A set of edits, with their delivery and their trial."""

    edits: Edits
    delivery: Delivery = Delivery()
    trial: Trial = Trial()
    context: FixContext = FixContext()

    # What the fix is for.
    source_step: ManualStep | None = None
    """The manual step that the first edits carry out, whose text then describes them; or None."""
    remedy_kind_override: RemedyKind | None = None
    """The kind of the fix, if it depends on the pod or the cluster; None if the edits decide it."""
    other_workload: Owner | None = None
    """The edited workload, if it is part of the user's change but is not the workload at risk."""
    repairs_cause: bool = False
    """Whether the fix repairs the proved cause, even if no simulation can show that."""
    keeps_change_intent: bool = False
    """Whether the fix lets a faulty change do what its author meant, instead of undoing it."""
    lifts_blamed_policy: bool = False
    """Whether the fix allows the evictions whose ban the answer gives as the reason for waiting."""

    # Its place in the answer.
    reason_to_avoid: str = ""
    """The reason not to make the fix, which is shown after "Do not"; usually empty."""
    rule: str = ""
    """The rule by which only --details shows the fix, such as "no-place"; else empty."""
    relation: Relation = Relation.ALTERNATIVE

    # Its words. No rule reads them.
    title: str = ""
    """The line of action, such as "Uncordon n1". For a harmful fix, it is the warning."""
    notes: tuple[Row, ...] = ()
    """The rows to print below the line of action."""

    @classmethod
    def of_manual_step(cls, step: ManualStep) -> Self:
        """Return a fix for a step that cannot be simulated, such as installing a driver."""
        if step.command.lacks_name or step.confirm_command.lacks_name:
            # The commands lack the name of an object, and so cannot be run.
            step = replace(step, command=NO_COMMAND, confirm_command=NO_COMMAND)
        if step.loses_data:
            # Users paste commands, so no printed command may delete data.
            notes = *step.notes, LOSES_DATA
            step = replace(step, command=NO_COMMAND, until_clause="", deleted_pods=(), notes=notes)
        return cls(
            (step,),
            Delivery(step.all_instructions, diffs=(step.diff,) if step.diff else ()),
            Trial(Proof.UNTESTED),
            repairs_cause=step.counts_as_solution,
            relation=Relation.FOLLOW_UP if step.is_follow_up else Relation.ALTERNATIVE,
        )

    # What the edits are.

    @property
    def codes(self) -> tuple[str, ...]:
        """The code of each edit, which identifies its kind, such as "set-partition"."""
        return tuple(edit.code for edit in self.edits)

    @property
    def remedy_kind(self) -> RemedyKind:
        return self.remedy_kind_override or remedy_kind_of(self.edits)

    @property
    def cost(self) -> Cost:
        return max((edit.cost for edit in self.edits), default=Cost.REPAIRED)

    @property
    def manual_step(self) -> ManualStep | None:
        """The first edit, if it is a step that cannot be simulated; otherwise None."""
        return self.edits[0] if isinstance(self.edits[0], ManualStep) else None

    @property
    def all_edits(self) -> Edits:
        """The edits, followed by any edits that the manual step stands for."""
        return *self.edits, *(self.manual_step.edits if self.manual_step else ())

    @property
    def asks_for_more_input(self) -> bool:
        """Whether the fix only tells the user to save objects that kschedx has not read."""
        return self.manual_step is not None and self.manual_step.asks_for_more_input

    @property
    def needs_consent(self) -> bool:
        """Whether the fix changes or evicts something that the workload's owner does not own."""
        return bool(self.trial.evicted_pods) or any(edit.approver for edit in self.edits)

    # Its delivery.

    @property
    def steps(self) -> tuple[Step, ...]:
        return self.delivery.steps

    @property
    def commands(self) -> tuple[CommandLine, ...]:
        return self.delivery.commands

    def with_steps(self, steps: Iterable[Step]) -> Self:
        return self.with_delivery(steps=tuple(steps))

    def with_delivery(self, **fields: Any) -> Self:
        """Return the fix with other values for these fields of its `Delivery`."""
        return replace(self, delivery=replace(self.delivery, **fields))

    def for_manifests(self) -> Self:
        return replace(self, delivery=self.delivery.for_manifests())

    def with_diffs_of(self, manifests: Mapping[ObjectName, Any]) -> Self:
        """Return the fix with diffs of the user's own manifests, for the objects that have one."""
        old_diffs = self.delivery.diffs
        diffs = [diff_of_manifest(diff, manifests) for diff in old_diffs]
        new_by_old_lines = {old.row.lines: new for old, new in zip(old_diffs, diffs, strict=True)}
        notes = []
        for row in self.notes:
            diff = new_by_old_lines.get(row.lines)
            if diff is None:
                notes.append(row)
            elif diff.lines:
                notes.append(replace(row, lines=diff.row.lines))
        fix = self.with_delivery(diffs=tuple(diff for diff in diffs if diff.lines))
        return replace(fix, notes=tuple(notes))

    # Its trial.

    @property
    def outcome(self) -> Outcome | None:
        return self.trial.outcome

    @property
    def is_simulated(self) -> bool:
        return self.trial.proof is not Proof.UNTESTED

    @property
    def solves_problem(self) -> bool:
        return self.trial.proof is Proof.SOLVES

    @property
    def is_partial(self) -> bool:
        """Whether pods still wait in every order of events. The advice to wait may be so, too."""
        return self.outcome is not None and Proof.of(self.outcome) is Proof.PARTIAL

    @property
    def counts_as_solution(self) -> bool:
        """Whether the fix solves the problem, or repairs its cause without being shown to fail."""
        if self.is_partial and self.remedy_kind is RemedyKind.WAIT:
            return False  # the simulation shows that waiting does not end the problem
        return self.solves_problem or (self.repairs_cause and self.trial.proof is not Proof.FAILS)

    def count_losses(self, giving_back: Collection[ObjectName] = ()) -> Losses:
        """Count the workloads that the fix harms.

        The workloads in `giving_back` only return room that they have taken, and are not counted.
        """
        if self.remedy_kind is RemedyKind.WAIT:
            return Losses()  # what happens anyway is not charged to a fix
        short, down = self.trial.count_losses(giving_back)
        if not giving_back:  # otherwise, a shrunk workload is taken to be one that gives room back
            short += sum(edit.shrinks_other for edit in self.edits)
        return Losses(short, down)

    def with_trial(self, **fields: Any) -> Self:
        """Return the fix with other values for these fields of its `Trial`."""
        return replace(self, trial=replace(self.trial, **fields))

    def with_price(self, **fields: Any) -> Self:
        """Return the fix with other values for these fields of its trial's `Price`."""
        return self.with_trial(price=replace(self.trial.price, **fields))

    def with_outcome(self, outcome: Outcome | None) -> Self:
        return replace(self, trial=self.trial.with_outcome(outcome))

    def marked_uncertain(self) -> Self:
        return replace(self, trial=self.trial.marked_uncertain())

    def after_command_refused(self) -> Self:
        """Return the fix after a refusal of one of its commands, which a placeholder may cause."""
        return (
            self if self.delivery.has_placeholder else self.with_trial(proof=Proof.FAILS_AS_PRINTED)
        )

    def with_other_nodes(self, feasible: Sequence[str], pod: Pod, cluster: ClusterView) -> Self:
        """Return the fix with `lower_scoring_nodes` set, from the changed pod's `feasible` nodes.

        Nodes to which the pod's volumes could not be attached are left out.
        """
        excluded = {*self.trial.best_nodes, *unattachable_nodes(pod, feasible, cluster)}
        return self.with_trial(
            lower_scoring_nodes=tuple(name for name in feasible if name not in excluded)
        )

    def with_final_trial(self) -> Fix:
        """Return the fix with its final trial, which is too costly for any but the card's fixes."""
        return self if self.trial.is_final else self.context.assess(self).with_trial(is_final=True)

    def with_reason_to_avoid(self, veto: str) -> Self:
        """Return the fix with `veto` as the reason not to make it; unchanged if `veto` is empty."""
        return replace(self, reason_to_avoid=veto) if veto else self

    # Its words.

    def with_rows(self, *rows: Row) -> Self:
        return replace(self, notes=(*self.notes, *rows))

    def with_description(self, action: str, rows: Iterable[Row] = ()) -> Self:
        """Return the fix with this line of action, and with `rows` before its existing notes."""
        return replace(self, title=action, notes=(*rows, *self.notes))

    @property
    def is_detail(self) -> bool:
        """Whether only --details shows the fix."""
        return bool(self.rule)

    @property
    def statement_kind(self) -> StatementKind:
        """What the fix rests on."""
        return StatementKind.REPLAYED if self.is_simulated else StatementKind.TO_CHECK

    @property
    def message(self) -> str:
        """The edits in words, such as "uncordon n1"."""
        return " and ".join(edit.message for edit in self.edits)

    @property
    def ask(self) -> str:
        """The people who must agree, such as "whoever runs the nodes"; empty if nobody must."""
        people = {edit.approver for edit in self.edits if edit.approver}
        if self.trial.evicted_pods:
            people.add(f"the owner of {join_names(self.trial.evicted_pods)}")
        # Someone who is asked a question is named only once, together with the question.
        people -= {edit.approver for edit in self.edits if edit.question}
        questions = {f"{edit.approver} {edit.question}" for edit in self.edits if edit.question}
        return join_names(sorted(people | questions))

    @property
    def action(self) -> str:
        """What to do, in one line, such as "Uncordon n1"."""
        return self.title or capitalized(self.message)

    @property
    def action_after_others(self) -> str:
        """The line of action for a fix that is not the first, as in "Or uncordon n1"."""
        if self.relation is Relation.LASTING:
            # It was simulated by itself, so it takes the place of the first fix.
            line = f"Or, for a lasting fix, {self.action_as_clause}"
            if len(line.split()) <= _MAX_ACTION_WORDS:
                return line
        word = "Also" if self.relation is Relation.FOLLOW_UP else "Or"
        return f"{word} {self.action_as_clause}"

    @property
    def action_as_clause(self) -> str:
        """The line of action with a small first letter, for use inside a sentence."""
        return f"{self.action[:1].lower()}{self.action[1:]}"

    @property
    def rows(self) -> tuple[Row, ...]:
        """The rows below the action: what the fix achieves and costs, and its commands."""
        rows = self.notes
        # Without a title, the fix has not been described yet, so the step supplies its own rows.
        if not self.title and (step := self.manual_step):
            own_rows = step.tested_rows if self.is_simulated else step.untested_rows
            rows = (*own_rows, *rows, *step.diff_rows)
        if len(self.delivery.diffs) > 1:
            rows = tuple(with_each_diff_once(rows, self.delivery.diffs))
        hints = [row for step in self.steps if step.command for row in step.hints]
        commands = list(command_rows(self.steps))
        creates_pool = self.remedy_kind is RemedyKind.NEW_POOL and self.is_simulated
        if creates_pool and not is_one_line(commands):
            # Most pools are in Terraform, and these commands need values that must be looked up.
            hints = [row.as_detail() for row in hints]
            commands = [row.as_detail() for row in commands]
        if (repetition := self.trial.repetition) and repetition.next_rollout_stop:
            # An edit knows only its own resource, and another one may stop the next rollout.
            rows = tuple(row for row in rows if row != NEXT_ROLLOUT_NOTE)
        rows = (*rows, *lasts_rows(self.trial.repetition, self.outcome), *hints)
        return *in_label_order(rows), *commands

    @property
    def warning(self) -> str:
        """A warning against this fix. Only destructive fixes that users may well try have one."""
        return self.title if self.reason_to_avoid else ""

    @property
    def sentences(self) -> tuple[str, ...]:
        """The action and the rows as plain lines, without commands and diffs."""
        rows = (replace(row, lines=()) for row in self.rows if row.label not in _COMMAND_LABELS)
        texts = (row.statement.text for row in rows if row.text)
        return tuple(map(as_sentence_unless_ended, (self.action, *texts)))

    @property
    def text(self) -> str:
        return " ".join(self.sentences)

    @property
    def confirm_commands(self) -> tuple[CommandLine, ...]:
        """The read-only commands with which the user can confirm the cause."""
        return tuple(
            dict.fromkeys(step.confirm_command for step in self.steps if step.confirm_command)
        )

    @property
    def confirm_heading(self) -> str:
        """The words that introduce the read-only commands; empty if the fix itself only reads."""
        only_reads = all(
            isinstance(edit, ManualStep) and not edit.makes_change for edit in self.edits
        )
        return "To confirm:" if self.confirm_commands and not only_reads else ""

    @property
    def script_lines(self) -> tuple[str, ...]:
        """The lines of a shell script that makes the fix.

        Commands that must wait for a step without a command are commented out.
        """
        return tuple(script(self.steps))
