"""`RemedySearch`: the search that asks the remedies about one problem, and tests their proposals.

A remedy is the code that proposes one kind of fix, such as a lower request. It reads
`search.problem`, may try edits with `search.outcome`, and yields those that are worth a test. That
is all it sees, so the same remedies serve `why`, `try`, `check` and the simulations. The subclasses
for those commands differ only in how they test the edits.
"""

from abc import ABC, abstractmethod

from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.fix import Fix
from kschedx.advice.problem import Problem
from kschedx.advice.trials.outcomes import OutcomeSimulator
from kschedx.advice.trials.review import Review
from kschedx.advice.trials.search import ProposedEdits
from kschedx.base.record import replace
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.simulate.experiment import WantedOutcome
from kschedx.replay.simulate.outcome import Outcome

Proposal = Edits | ProposedEdits | Fix
"""What a remedy yields: edits to simulate, or a fix that it has tested itself."""


class RemedySearch(ABC):
    """The search for a workload whose pods do not run, with the fixes that it has found so far."""

    problem: Problem
    review: Review
    """The rules that a fix must pass, and the record of the fixes that they have rejected."""
    fixes: list[Fix]
    """The fixes that have worked so far, and the steps that cannot be simulated."""
    pod: Pod
    """The pod for which edits are made. It need not wait, and may not exist yet."""
    outcome_simulator: OutcomeSimulator | None
    """The simulator for edits in `cluster`, without the user's change; None if there is none."""
    is_tested_with_change: bool = False
    """Whether edits are tested by simulating the user's whole change with them."""
    wants_details: bool = True
    """Whether the user also wants the fixes that the short answer has no place for."""

    @property
    def cluster(self) -> ClusterView:
        """The problem's cluster, which is always known if remedies are asked."""
        assert self.problem.cluster is not None
        return self.problem.cluster

    @property
    def cluster_with_all_pods(self) -> ClusterView:
        """The cluster in which the pod waits. After a change, it has that change's new pods."""
        evidence = self.problem.evidence
        return evidence.cluster if evidence else self.cluster

    @property
    @abstractmethod
    def scheduler(self) -> Scheduler:
        """The scheduler that places the workload's pods."""

    @property
    @abstractmethod
    def is_rollout_stuck(self) -> bool:
        """Whether the trouble is a rollout that cannot go on."""

    @property
    @abstractmethod
    def has_old_pods_in_the_way(self) -> bool:
        """Whether a rollout is stuck while it keeps old pods, whose removal may free the way."""

    @property
    @abstractmethod
    def waits_for_volume(self) -> bool:
        """Whether a new pod has a node, but needs a volume that is attached to another one."""

    @abstractmethod
    def outcome(self, edits: Edits, wanted: WantedOutcome = WantedOutcome.ANY) -> Outcome | None:
        """Simulate the edits, and return how far the workload gets; None if that is not known.

        `wanted` says which outcomes are of use, so that the simulation can stop early for others.
        """

    @abstractmethod
    def can_make(self, edit: Edit) -> bool:
        """Return False if the user could not make an edit that was found for the waiting pod."""

    def is_rejected_for(self, *kinds: type[Cause]) -> bool:
        """Return whether any node rejects the waiting pod for a cause of these kinds."""
        evidence = self.problem.evidence
        if evidence is None or self.problem.ends_by_waiting:
            return False  # No pod waits, or its rejection ends by itself and so needs no fix.
        return any(evidence.attempt.grouped_traces.example_causes(kind) for kind in kinds)

    def simulate_fix(self, candidate: Fix) -> Fix:
        """Return the candidate with the outcome of its edits."""
        return candidate.with_outcome(self.outcome(candidate.edits))

    def has_fix(self, code: str) -> bool:
        """Return whether a complete, harmless fix has an edit with this code, like "add-node"."""
        return any(
            fix.solves_problem and not fix.reason_to_avoid and code in fix.codes
            for fix in self.fixes
        )

    def note_failure(self, code: str, message: str, reason: str) -> None:  # noqa: B027
        """Record why an edit is impossible. By default, do nothing: only a rollout reports that."""

    def withdraw(self, fix: Fix) -> None:
        """Forget a fix, because a remedy is about to propose a better one of the same kind."""
        self.fixes.remove(fix)


def add_to_fixes(candidate: Fix, fixes: list[Fix]) -> None:
    """Add a candidate to `fixes`, in place of a manual step that it carries out, if there is one.

    A manual step is untested advice from the diagnosis. The candidate keeps that step's wording.
    """
    for index, fix in enumerate(fixes):
        step = fix.manual_step
        if step is None or not step.edits or candidate.reason_to_avoid:
            continue
        if candidate.edits[: len(step.edits)] == step.edits:
            fixes[index] = replace(
                candidate,
                source_step=step,
                remedy_kind_override=step.remedy,
                repairs_cause=fix.repairs_cause,
                relation=fix.relation,
            )
            return
    fixes.append(candidate)
