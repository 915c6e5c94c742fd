"""Examines a simulated rollout that gets stuck: who is to blame, and would a rollback help?

Each question is answered by simulating the rollout again with one difference. For example, a pod of
another workload may have taken the room that an old pod freed. Such a pod is called a competitor,
and is blamed only if the rollout gets further when that pod stays Pending.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import as_sentence
from kschedx.changes.scenarios.pending_pod import evidence_with_autoscaler
from kschedx.changes.scenarios.rollout.change import RESTARTED, differences, is_under_way
from kschedx.changes.scenarios.rollout.description import describe
from kschedx.changes.scenarios.rollout.report import NewPod, RolloutRun, Undo
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable, as_rollable
from kschedx.model.cluster.clock import format_duration
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.names import relative_name
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.revisions import previous_revision, revision_number
from kschedx.model.cluster.workloads.rollbacks import rolled_back_to
from kschedx.replay.simulate.change import DeletePods, Settle
from kschedx.replay.simulate.controllers.templates import pod_from_template
from kschedx.replay.simulate.effect import BARE_POD
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.rollout import SimulatedRollout
from kschedx.replay.simulate.world import SchedulingPolicy, World

if TYPE_CHECKING:
    from kschedx.diagnosis.investigation import Investigation


class StuckRollout(Record, dict=True):
    """A simulated rollout in its worst order of events, in which it usually gets stuck."""

    worst: SimulatedRollout
    new_pod: NewPod | None = None
    """The hypothetical new pod that blocks the rollout; None if it gets stuck without one."""
    tests_blame: bool = False
    """Whether `run` blames competitors only after a test, which costs further simulations."""

    @cached_property
    def run(self) -> RolloutRun:
        """The report of `worst`."""
        run = describe(self.worst)
        return _with_tested_blame(self.worst, run) if self.tests_blame else run

    @cached_property
    def pending_investigation(self) -> Investigation | None:
        """The analysis of why a new pod stays Pending; None if no new pod does."""
        from kschedx.diagnosis.investigation import investigate

        live = self.worst.stuck_pod
        if live is None or live.node or live not in self.worst.new_pods:
            return None
        return investigate(evidence_with_autoscaler(self.worst.world, live))

    @property
    def item(self) -> Rollable:
        """The first version of the workload that is applied."""
        return self.worst.rollout.versions[0]

    @property
    def cluster(self) -> ClusterView:
        """The cluster before the rollout."""
        return self.worst.world.initial.cluster

    @property
    def pod(self) -> Pod:
        """A pod made from the template of the last version that is applied."""
        item = self.worst.rollout.versions[-1]
        return pod_from_template(item.template, item, item.name, {}, "")

    @property
    def changes_workload(self) -> bool:
        """Whether the rollout creates or changes the workload, and does not just restart it."""
        stored = as_rollable(self.worst.world.initial.store.workloads.get(self.worst.owner))
        return stored is None or differences(stored, self.worst.item) not in ((), (RESTARTED,))

    def belongs_to_workload(self, owner: Owner | None) -> bool:
        """Return whether `owner` is the workload that rolls out, or one of its ReplicaSets."""
        return owner in self.worst.world.store.with_replica_sets(self.worst.owner)

    def with_policy(self, policy: SchedulingPolicy) -> StuckRollout:
        """Simulate the rollout again with a changed scheduler.

        The same order of events is tried first. If the rollout then succeeds, the least favourable
        order is returned instead.
        """
        rollout = replace(self.worst.rollout, policy=policy)
        choices = self.worst.choices
        simulated = rollout.simulate(choices.repeat())
        if simulated.succeeds and not choices.least_favourable:
            simulated = rollout.simulate()
        return StuckRollout(simulated)

    def simulate_undo(self, old: Rollable) -> Undo | None:
        """Simulate a rollback to the template of `old` after the rollout got stuck.

        `old` is the workload as the cluster has it. If it is in a rollout itself, the rollback
        returns to the revision before that. Returns None if the template did not change or the
        result is unknown.

        With podManagementPolicy OrderedReady, a rollback usually does not help. The StatefulSet
        waits for the stuck pod before it looks at revisions (kubernetes#67250).
        """
        if (seconds := self.worst.controller.aborts_after) is not None:
            return self._simulate_abort(seconds)
        rollout = self.worst.rollout
        pods_at_start = self.worst.world.initial.store.pods_of_workload(self.worst.owner)
        # Only an operator's workload has `members`.
        if old.members and not all(live.node for live in pods_at_start):
            return None  # its operator may be in a rollout, and the spec before that is unknown

        target = ""
        if is_under_way(old, rollout.snapshot) and not old.update_state:
            previous = previous_revision(old, rollout.snapshot)
            if previous is None or not old.with_templates_in(previous).template.spec.containers:
                return None
            number = revision_number(previous)
            target = f"revision {number}" if number else "the previous revision"
            old = rolled_back_to(old, previous, rollout.snapshot)

        latest = rollout.versions[-1]
        if latest.templates == old.templates:
            return None
        restored = latest.with_templates_of(old)
        if restored.templates != old.templates:
            return None  # the old templates cannot be put back into this version
        # kschedx keeps some fields of a template in annotations, so those are restored too.
        metadata = replace(latest.metadata, annotations=old.metadata.annotations)
        versions = (*rollout.versions, replace(restored, metadata=metadata))
        rolled_back = replace(rollout, versions=versions).simulate(self.worst.choices.repeat())

        is_restart = not target and differences(old, latest) == (RESTARTED,)
        action = "undoing the restart" if is_restart else "restoring the old template"
        if rolled_back.succeeds:
            return Undo(helps=True, message=f"{action} lets it complete again", target=target)
        return self._explain_failed_undo(rolled_back, old, action, target)

    def _explain_failed_undo(
        self, rolled_back: SimulatedRollout, old: Rollable, action: str, target: str
    ) -> Undo | None:
        """Explain why the rollback to `old` gets stuck too; None if that is not certain.

        `action` names the rollback in the message, and `target` is the value of `Undo.target`.
        """
        # With an unfinished update, `old` is not the stable version to which users would return.
        if rolled_back.world.not_checked or old.update_state:
            return None
        reason = describe(rolled_back).reason
        # After the rollback, the "old" pods are those of the revision that got stuck.
        not_ready = rolled_back.not_ready
        keeps_stuck_pod = bool(not_ready) and not_ready[0] in rolled_back.old_pods
        is_stuck_stateful_set = keeps_stuck_pod and old.has_ordinals
        if not is_stuck_stateful_set and self.worst.rollout.changes_other_objects(
            self.worst.result
        ):
            return None  # a rollback of the whole change would restore those objects too

        needs_deletion = False
        if keeps_stuck_pod:
            # The controller waits for the pod instead of replacing it. See if deleting it helps.
            key = not_ready[0].key
            pods = rolled_back.result.continue_with(DeletePods((key,)), Settle()).world.store.pods
            needs_deletion = key not in pods or bool(pods[key].node)
            remedy = "be deleted by hand, or get room" if needs_deletion else "get room"
            reason = f"{relative_name(key, old.namespace)} must {remedy}"
        message = f"{action} does not help: {reason}"
        return Undo(helps=False, message=message, needs_deletion=needs_deletion, target=target)

    def _simulate_abort(self, seconds: int) -> Undo:
        """Simulate the abort that the controller starts after `seconds` without progress."""
        rollout = replace(self.worst.rollout, through_abort=True)
        aborted = rollout.simulate(self.worst.choices.repeat())
        ready = sum(live.active and live.ready for live in aborted.old_pods)
        helps = ready >= aborted.wanted
        result = "all old pods run" if helps else f"only {ready} of {aborted.wanted} old pods run"
        message = (
            f"after {format_duration(seconds)} without progress it is aborted "
            f"(progressDeadlineAbort), and then {result}"
        )
        return Undo(helps, message, abort=as_sentence(message))


def _with_tested_blame(rollout: SimulatedRollout, run: RolloutRun) -> RolloutRun:
    """Return the report `run`, with its competitors kept only if they are really to blame.

    They are to blame if the rollout gets further without them. If it only gets further when the
    pods of all other workloads stay Pending, the competitors are kept and `has_more_competitors` is
    set.
    """
    competitor_keys = {key for wait in run.waits for key in wait.competitors}
    if not competitor_keys:
        # `thieves` are the competitors. A stuck rollout that waits for none of them blames none.
        return replace(run, thieves=()) if run.outcome.finding else run
    store = rollout.world.store
    competing_workloads = {
        _workload_or_bare_pod(rollout.world, store.pods[key]) for key in competitor_keys
    }
    if gets_further_without(rollout, lambda owner: owner in competing_workloads):
        return run
    changed_workloads = rollout.world.subjects
    if gets_further_without(rollout, lambda owner: owner not in changed_workloads):
        return replace(run, has_more_competitors=True)
    # The pod would get no node even with the room to itself.
    waits = (
        replace(wait, waits_for="a node", held_by=(), competitors=()) if wait.competitors else wait
        for wait in run.waits
    )
    return replace(run, thieves=(), waits=tuple(waits))


def gets_further_without(rollout: SimulatedRollout, is_left_out: Callable[[Owner], bool]) -> bool:
    """Return whether more pods are updated if the pods of some workloads stay Pending.

    `is_left_out` returns True for those workloads.
    """

    def is_held_back(world: World, live: LivePod) -> bool:
        return is_left_out(_workload_or_bare_pod(world, live))

    plan = replace(rollout.rollout, is_held_back=is_held_back)
    simulated = plan.simulate(rollout.choices.repeat())
    return simulated.succeeds or simulated.updated > rollout.updated


def _workload_or_bare_pod(world: World, live: LivePod) -> Owner:
    """Return the pod's workload. A pod without a controller is its own workload."""
    return world.store.workload_of(live) or Owner(BARE_POD, live.pod.namespace, live.pod.name)
