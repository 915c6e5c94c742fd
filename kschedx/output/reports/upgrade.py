"""The reports of `kschedx simulate-upgrade`, which answers "will this rollout complete?".

`RolloutReport` is about one workload, and `RolloutList` about several. Simultaneous events can
happen in several orders, so a rollout may be simulated more than once. A "risk" is something that
would go wrong, a "doubt" is something that could not be checked, and a "row" is one labelled fact.
The fields and `@published` properties appear in JSON, except for the `Hidden` fields.
"""

from collections.abc import Mapping, Sequence
from typing import Annotated, Final

from kschedx.advice.fix import Fix
from kschedx.advice.fixes import fix_by_number
from kschedx.base.record import Record, field
from kschedx.base.words import format_count, inflect, join_few_names, join_names
from kschedx.changes.scenarios.rollout.report import (
    ArrivalSearch,
    FailedEdits,
    KeyEvent,
    NewPod,
    PolicyOutcome,
    RolloutRun,
    Search,
    TimelineEntry,
)
from kschedx.changes.verdicts.assessment import Assessment, describe_verdict_counts
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import ChangeOutcome, Doubt, Verdict
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.output.markers import Hidden, published
from kschedx.output.reports.outcome_words import RolloutOutcome
from kschedx.output.reports.report import Report
from kschedx.output.reports.simulation import SimulationReport
from kschedx.replay.simulate.controllers.facts import Basis, StrategyStep
from kschedx.replay.simulate.effect import Effect, worst_per_workload
from kschedx.rows.row import Label, Row

CANNOT_SIMULATE: Final = "its kind of rollout is not simulated"
"""The usual reason why a workload is not checked."""


class RolloutReport(SimulationReport, kw_only=True):
    """The result of one workload's simulated rollout."""

    workload: ObjectName
    change: tuple[str, ...]
    """Descriptions of the changes to the workload."""
    key_events: Hidden[tuple[KeyEvent, ...]] = ()
    """The last few events before the rollout gets stuck."""
    already_pending_pod: Hidden[str] = ""
    """A pod of the workload that waits for a node even before the rollout, as "namespace/name"."""
    is_under_way: Hidden[bool] = False
    """Whether the rollout has begun in the cluster already."""
    needs_recovery: Hidden[bool] = False
    """Whether the rollout completes only if pods recover that are not Ready now."""
    replicas: int
    strategy: str
    controller_basis: Basis = Basis.SOURCE
    """How kschedx knows what the workload's controller does."""
    written_from_source: tuple[str, ...] = ()
    """The features in use, such as "workloadRef", whose simulation is untested.

    They were written from the controller's source code, and not compared with the real controller.
    """
    outcome: Annotated[ChangeOutcome, RolloutOutcome]
    worst: RolloutRun
    """The simulation of the rollout in which events happen in the least favourable order."""
    best: RolloutRun | None
    """A simulation with an order of events in which the rollout is not blocked.

    Set only if the outcome depends on the order of events. Null if the rollout is always blocked or
    never is.
    """
    search: Search
    new_pod: NewPod | None = None
    """A hypothetical pod that would block the rollout if someone created it mid-rollout.

    Null if the outcome does not depend on such a pod.
    """
    new_pods: ArrivalSearch | None = None
    """The result of a search for pods that could block the rollout by being created during it.

    Null if no such search was run.
    """
    policies: tuple[PolicyOutcome, ...] = ()
    """The rollout's outcome with the real scheduler, and with two hypothetical variants of it.

    The variant "hold" schedules upgraded pods first. The variant "reserve" keeps an old pod's
    capacity free for its replacement.
    """
    fixes: tuple[Fix, ...] = ()
    """Fixes that let the rollout complete, the least effort first."""
    with_fixes: tuple[RolloutRun, ...] = ()
    """One simulated rollout for each entry of `fixes`, with that fix applied.

    The order is the same as in `fixes`. For a fix without such a simulation, the entry has the
    outcome `not-checked` and no events, and its numbers are 0.
    """
    avoid: tuple[Fix, ...] = ()
    """Fixes that would let the rollout complete, but are harmful."""
    is_ok_but_for_doubts: Hidden[bool] = False
    """Whether the verdict would be OK if everything that was not checked is harmless."""
    assumes_long_grace_period: Hidden[bool] = False
    """Whether the simulated times assume that pods use all of a long termination grace period."""
    failed_edits: tuple[FailedEdits, ...] = ()
    assumptions: tuple[str, ...] = ()
    not_checked: tuple[ObjectName, ...] = ()
    """The objects in the manifests that are not simulated.

    These are hooks (such as Helm hooks), new Jobs and custom resources.
    """

    @property
    def title(self) -> str:
        pods = format_count(self.replicas, "pod")
        size_and_strategy = f"{pods}, {self.strategy}" if self.strategy else pods
        return f"{self.workload}: {', '.join(self.change) or 'no change'} ({size_and_strategy})"

    @published
    def is_refused(self) -> bool:
        """Whether the API server refuses the new template. The outcome is then `deadlock`."""
        return self.worst.is_refused

    @property
    def footer(self) -> str:
        """The report's last line, which names the scheduler and the limits of the simulation."""
        limits = (
            *self.search.caveats,
            *self.controller_basis.caveats([self.workload.kind]),
            *Basis.SOURCE.caveats(self.written_from_source),
        )
        return " ".join((f"Simulated with {self.scheduler_name}.", *limits))

    def fix(self, number: int) -> Fix:
        """Return the fix with this number. Raises KschedxError if there is none."""
        return fix_by_number(self.fixes, number)

    @property
    def stuck_condition(self) -> str:
        """A phrase that says when the rollout gets stuck, such as "in some orders of events".

        It is used for rollouts that may or may not complete.
        """
        if self.needs_recovery:
            return "if its pods do not recover"
        if self.new_pod is None:
            return "in some orders of events"
        return self.new_pod.condition(self.workload.namespace)

    @property
    def ending_sentences(self) -> tuple[str, ...]:
        """Sentences that describe how the rollout ends if events happen in the worst order."""
        run = self.worst
        lines = [wait.message for wait in run.waits]
        # Say what undoing the rollout does only if that fails, or if the rollout is deadlocked.
        if run.undo is not None and (not run.undo.helps or run.outcome is ChangeOutcome.STUCK):
            lines.append(run.undo.message)
        lines += run.notes
        if run.displaced:
            verb = inflect(len(run.displaced), "is", "are")
            lines.append(f"{join_names(run.displaced)} {verb} Pending at the end")
        return tuple(lines)

    @property
    def best_case_heading(self) -> str:
        """The heading for the timeline in which the rollout is not blocked."""
        if self.needs_recovery:
            return "Nothing stops the rollout if its pods become Ready:"
        if self.new_pod is not None:
            return "Nothing stops the rollout without the new pod:"
        return "Another order of events does not stop it:"

    def differing_events(self, run: RolloutRun) -> Sequence[TimelineEntry]:
        """Return the part of the run's timeline that differs from the worst-case timeline.

        The list of events starts just before the first difference.
        """
        pairs = zip(run.timeline, self.worst.timeline, strict=False)
        for index, (event, worst_event) in enumerate(pairs):
            if event != worst_event:
                return run.timeline[max(index - 1, 0) :]
        return run.timeline

    @property
    def search_summary(self) -> str:
        """A phrase that says how many orders of events were simulated."""
        if self.best is None:
            return self.search.message
        return f"{self.search.orders}, until both outcomes were found"


class RolloutSummary(Record):
    """The result of one workload's rollout, in a list of several."""

    workload: ObjectName
    outcome: Annotated[ChangeOutcome, RolloutOutcome]
    proved: bool
    """Whether the rollout was shown to complete without simulating it.

    That is possible if there is spare capacity at every step of the rollout.
    """
    step: int = 0
    """The number of the step at which the rollout gets stuck."""
    steps: int = 0
    reason: str = ""
    thieves: tuple[str, ...] = ()
    """Other pods that take up the node capacity freed by the rollout's old pods."""
    missing: str = ""
    """The additional capacity that would unblock the rollout, such as "3 cpu"."""
    cause: str = ""
    """A short phrase on why the rollout gets stuck, or on its worst risk if it completes."""
    controller_basis: Basis = Basis.SOURCE
    """How kschedx knows what the workload's controller does."""
    strategy_step: StrategyStep | None = None
    """The step that an Argo Rollout reaches, and the peak that it needs; null for other kinds."""
    rows: tuple[Row, ...] = ()
    """The rows below the rollout's entry in the list.

    They say what the simulation assumes, or what harm the rollout does if the workloads change
    together.
    """
    effects: tuple[Effect, ...] = ()
    """What happens to the Ready pods of each workload that this rollout touches."""
    assessment: Assessment = Assessment()
    is_ok_but_for_doubts: Hidden[bool] = False
    """Whether the verdict would be OK if everything that was not checked is harmless."""

    @property
    def only_may_get_stuck(self) -> bool:
        """Whether the verdict is Stuck, although the rollout may also complete."""
        return self.outcome is ChangeOutcome.AT_RISK and self.assessment.verdict is Verdict.STUCK

    @property
    def is_uneventful(self) -> bool:
        """Whether the rollout completes, and nothing more is to be said."""
        return self.outcome is ChangeOutcome.COMPLETES and not (self.cause or self.rows)

    @published
    def message(self) -> str:
        """The reason for the rollout's outcome, in a few words."""
        return self.cause or self.details

    @property
    def details(self) -> str:
        """The full reason for the rollout's outcome.

        It names any pods that took the freed capacity.
        """
        if self.proved:
            return "every step has room to spare"
        if self.thieves:
            return f"{self.reason}; room taken by {join_names(self.thieves)}"
        return self.reason


class RolloutList(Report, kw_only=True):
    """The results of the simulated rollouts of several workloads."""

    rollouts: tuple[RolloutSummary, ...]
    """The result for each workload, the worst first."""
    room: Mapping[str, int] = field(default_factory=dict)
    """The number of stuck rollouts that would complete if one node were added.

    There is one entry for each size of node that could be added.
    """
    together: bool = False
    """Whether the workloads change at the same time. If not, each is restarted on its own."""
    rows: tuple[Row, ...] = ()
    """The harm and the doubts that concern all rollouts."""
    assumptions: tuple[str, ...] = ()
    not_checked: tuple[ObjectName, ...] = ()
    """The objects in the manifests that are not simulated.

    These are hooks (such as Helm hooks), new Jobs and custom resources.
    """
    why_not_checked: Hidden[str] = CANNOT_SIMULATE
    """Why the objects in `not_checked` are not simulated. It is not shown if `together` is set."""

    @published
    def outcome(self) -> Annotated[ChangeOutcome, RolloutOutcome]:
        """The worst outcome among the rollouts."""
        outcomes = [rollout.outcome for rollout in self.rollouts]
        without_rollouts = (
            ChangeOutcome.NOT_CHECKED if self.not_checked else ChangeOutcome.COMPLETES
        )
        return min(outcomes, key=lambda outcome: outcome.rank, default=without_rollouts)

    @published
    def effects(self) -> tuple[Effect, ...]:
        """The worst effect on each workload in any of the rollouts that were simulated."""
        return worst_per_workload(effect for rollout in self.rollouts for effect in rollout.effects)

    @published
    def assessment(self) -> Assessment:
        """The risks and doubts of all rollouts."""
        why = "" if self.together else self.why_not_checked
        unchecked = Assessment(doubts=doubts_on_unchecked_objects(self.not_checked, why))
        return Assessment.combine([*(rollout.assessment for rollout in self.rollouts), unchecked])

    @published
    def message(self) -> str:
        """The worst verdict, and the number of rollouts with each verdict."""
        if not self.rollouts:
            return self.assessment.verdict_text("there is no workload to roll out")
        verdicts = [rollout.assessment.verdict for rollout in self.rollouts]
        if self.together:
            return self.assessment.verdict_text(f"all {len(verdicts)} rollouts would complete")
        verdicts += (Verdict.NOT_CHECKED for _ in self.not_checked)
        may_be_stuck = sum(rollout.only_may_get_stuck for rollout in self.rollouts)
        counts = describe_verdict_counts(verdicts, "rollout", may_be_stuck)
        return f"{self.assessment.verdict.headline_word}: {counts}."

    @property
    def story(self) -> tuple[str, ...]:
        """A sentence that says whether the workloads were simulated together or one at a time."""
        if not self.rollouts:
            return ()
        if self.together:
            return ("The workloads change at the same time, in the order of the manifests.",)
        return ("Each workload is restarted on its own, in the cluster as it is now.",)

    @property
    def shown_rows(self) -> tuple[Row, ...]:
        """`rows`, and a row on the objects that are not simulated if any rollout was simulated."""
        why = "" if self.together else self.why_not_checked
        doubts = doubts_on_unchecked_objects(self.not_checked if self.rollouts else (), why)
        return (*self.rows, *(Row(Label.UNSURE, doubt.message) for doubt in doubts))

    @property
    def footer(self) -> str:
        """The report's last line, which names the scheduler and the untested controllers."""
        if not self.rollouts:
            return "Nothing was simulated."
        sentences = [f"Simulated with {self.scheduler_name}."]
        for basis in Basis:
            kinds = {
                rollout.workload.kind
                for rollout in self.rollouts
                if rollout.controller_basis is basis
            }
            sentences += basis.caveats(sorted(kinds))
        return " ".join(sentences)


def doubts_on_unchecked_objects(objects: Sequence[ObjectName], why: str = "") -> tuple[Doubt, ...]:
    """Return one doubt that names the objects which are not simulated; none if there are none."""
    if not objects:
        return ()
    names = join_few_names(list(map(str, objects)))
    message = f"{names} {inflect(len(objects), 'is', 'are')} not checked"
    if why:
        message += f": {why}"
    return (
        Doubt(message, is_about_outcome=False, subject=Uncertainty.UNCHECKED_OBJECTS.of(*objects)),
    )
