"""Asks all remedies for fixes for one Pending pod, and simulates what they propose.

A remedy (`advice/remedies`) proposes one kind of fix, such as a lower request or a toleration. The
searches here test a proposal by making its edits in the cluster in which the pod waits, and
simulating how far the workload then gets: the outcome. Start reading at `PodRemedySearch.solve`.

`outcome(())`, with no edits, is what happens if nobody acts. A fix `is_partial` if its outcome
shows that it does not solve the whole problem.
"""

from collections.abc import Iterable
from functools import cached_property
from typing import Final

from kschedx.advice.edits.edit import Edit, Edits, PodEdit, are_supported
from kschedx.advice.edits.whole_resizes import with_whole_resizes
from kschedx.advice.fix import Fix
from kschedx.advice.harm import forbidden_reason
from kschedx.advice.remedies.autoscaler.pools import adds_autoscaled_node
from kschedx.advice.remedies.autoscaler.remedy import adapt_to_autoscaler
from kschedx.advice.remedies.diagnosis_steps.table import proposer_for
from kschedx.advice.remedies.table import remedies
from kschedx.advice.trials.fix_rule import DOES_NOT_HELP
from kschedx.advice.trials.outcomes import OutcomeSimulator
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch, add_to_fixes
from kschedx.advice.trials.review import Review
from kschedx.advice.trials.search import ProposedEdits
from kschedx.base.record import replace
from kschedx.model.cluster.mutations.addition import changes_additions
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.autoscalers.autoscaler import Autoscaler
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.simulate.experiment import WantedOutcome
from kschedx.replay.simulate.outcome import Outcome

_MAX_COPIES: Final = 1000
"""The most copies of a new pod that stand in for the pods which were not simulated."""


class PodRemedySearch(RemedySearch):
    """The search for a pod that waits now, for `kschedx why` and `kschedx preempt`."""

    def __init__(
        self, review: Review, scheduler: Scheduler, outcomes: OutcomeSimulator | None
    ) -> None:
        """Prepare the search for the problem of `review`, which must have a pod that waits."""
        evidence = review.problem.evidence
        assert evidence is not None
        self.problem = review.problem
        self.review = review
        self.fixes = []
        self.pod = evidence.pod
        self.outcome_simulator = outcomes
        self._evidence = evidence
        self._scheduler = scheduler

    @property
    def scheduler(self) -> Scheduler:
        return self._scheduler

    @property
    def is_rollout_stuck(self) -> bool:
        what_if = self._evidence.what_if
        # A deadlock does not count if a newer template or a terminating pod explains the wait.
        ends_otherwise = what_if.outdated is not None or what_if.after_terminating is not None
        return (bool(what_if.deadlock) and not ends_otherwise) or self.waits_for_volume

    @property
    def has_old_pods_in_the_way(self) -> bool:
        without_fix = self.outcome(()) if self.is_rollout_stuck else None
        return without_fix is not None and not (without_fix.reaches_goal or without_fix.not_checked)

    @property
    def waits_for_volume(self) -> bool:
        placement = self._evidence.placement
        return placement is not None and bool(placement.volumes)

    def outcome(self, edits: Edits, wanted: WantedOutcome = WantedOutcome.ANY) -> Outcome | None:
        return (
            self.outcome_simulator.outcome_of(edits, self.pod, wanted)
            if self.outcome_simulator
            else None
        )

    def simulate_fix(self, candidate: Fix) -> Fix:
        return super().simulate_fix(candidate) if self.outcome_simulator else candidate

    def can_make(self, edit: Edit) -> bool:
        return True

    def solve(self) -> list[Fix]:
        """Ask all remedies, and return their candidates, each with its outcome."""
        for remedy in remedies():
            self._consider(remedy.propose(self))
        for remedy in remedies():
            self._consider(remedy.revise(self))
        return self.fixes

    def _consider(self, proposals: Iterable[Proposal]) -> None:
        """Simulate the proposals of one remedy, and keep those that work.

        If none works, keep the one that gets the most pods Ready, provided that it beats waiting.
        """
        partial_fixes = []
        has_worked = False
        for proposal in proposals:
            if isinstance(proposal, Fix):
                self._keep(proposal)  # the remedy has examined it itself
                continue
            fix = self._simulate_proposal(proposal)
            if fix is None:
                continue
            if fix.solves_problem:
                self._keep(fix)
                has_worked = True
            elif self._gets_further_than_waiting(fix):
                partial_fixes.append(fix)
            else:
                self.review.reject(fix, DOES_NOT_HELP)
        if partial_fixes and not has_worked:
            self._keep(max(partial_fixes, key=lambda fix: fix.outcome.ready if fix.outcome else 0))

    def _simulate_proposal(self, proposal: Edits | ProposedEdits) -> Fix | None:
        """Return a candidate with the edits and their outcome; None if not worth a simulation."""
        proposed = proposal if isinstance(proposal, ProposedEdits) else ProposedEdits(proposal)
        candidate = Fix(proposed.edits)
        if not proposed.edits or self.outcome_simulator is None or self.problem.ends_by_waiting:
            return None
        if not are_supported(proposed.edits, self.cluster.snapshot):
            return None
        if any(fix.solves_problem and fix.codes == candidate.codes for fix in self.fixes):
            return None  # a fix with the same kinds of edits works already
        if not self.review.is_worth_simulating(candidate, self.fixes):
            return None

        self.review.replays += 1
        if (
            proposed.has_final_amounts
        ):  # the remedy has already made the amounts as small as they should be
            candidate = self.simulate_fix(candidate)
        else:
            candidate = self.outcome_simulator.with_least_amounts(candidate, self.pod)
        return candidate.with_reason_to_avoid(
            forbidden_reason(candidate.edits, self.pod, self.cluster)
        )

    def _gets_further_than_waiting(self, fix: Fix) -> bool:
        """Return whether a harmless partial fix gets more pods Ready than doing nothing does."""
        if (
            not (fix.is_partial and fix.outcome)
            or fix.reason_to_avoid
            or fix.edits[0].new_replica_count
        ):
            return False  # a fix that scales a workload counts only if it is complete
        without_fix = self.outcome(())
        return without_fix is not None and fix.outcome.ready > without_fix.ready

    def _keep(self, candidate: Fix) -> None:
        """Add the candidate to the fixes, unless they have the same edits already."""
        # The same edits may be kept both as harmful and as harmless: undoing the change that is
        # to blame is harmless, even if that edit does harm otherwise.
        comparable = (
            fix
            for fix in self.fixes
            if bool(fix.reason_to_avoid) == bool(candidate.reason_to_avoid)
        )
        if all(candidate.edits != fix.edits for fix in comparable):
            adapted = adapt_to_autoscaler(candidate, self._evidence.scale_up)
            # A higher minimum comes with a resize, which may add more nodes than the pods need.
            edits = with_whole_resizes(adapted.edits, self.cluster, self.pod)
            if adapted.outcome and edits != adapted.edits:
                adapted = self.simulate_fix(replace(adapted, edits=edits))
            add_to_fixes(adapted, self.fixes)


class NewPodRemedySearch(PodRemedySearch):
    """The search for a new pod of the manifests that `kschedx check` applies in a simulation."""

    more_pods: int = 0
    """The number of further pods like this one that need a node, but are not in the cluster."""

    @cached_property
    def cluster_with_all_pods(self) -> ClusterView:
        cluster = self.cluster
        for number in range(min(self.more_pods, _MAX_COPIES)):
            metadata = replace(self.pod.metadata, name=f"{self.pod.name}-{number}", uid="")
            cluster = cluster.with_pending_pod(cluster.view(replace(self.pod, metadata=metadata)))
        return cluster

    def can_make(self, edit: Edit) -> bool:
        # The user cannot add nodes by hand to a group that an autoscaler manages.
        if self._autoscaler and adds_autoscaled_node(
            self._autoscaler, edit, self.cluster_with_all_pods
        ):
            return False
        # What admission adds to the pod is not in the template, and would be added again.
        if isinstance(edit, PodEdit) and changes_additions(self.pod, edit.apply_to_pod(self.pod)):
            return False
        if self.problem.investigation is None:
            return True
        return proposer_for(self.problem.investigation.diagnosis).allows((edit,))

    @cached_property
    def _autoscaler(self) -> Autoscaler | None:
        autoscaling = (
            self.outcome_simulator.control_plane.autoscaling if self.outcome_simulator else None
        )
        return autoscaling.model_for(self.cluster_with_all_pods) if autoscaling else None

    def _keep(self, candidate: Fix) -> None:
        # The pod and its claims do not exist yet, so there is nothing to wait for or to look at.
        if candidate.manual_step is None or candidate.manual_step.makes_change:
            super()._keep(candidate)
