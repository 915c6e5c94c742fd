"""StuckRollout: a rollout that gets stuck, its rollback, and the pod that it waits for."""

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
from kschedx.model.cluster.names import relative_name
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.revisions import previous_revision, revision_number, template_of_revision
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.simulate.change import DeletePods, Settle
from kschedx.replay.simulate.controllers.templates import pod_from_template
from kschedx.replay.simulate.effect import BARE_POD
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.rollout import SimulatedRollout
from kschedx.replay.simulate.world import SchedulingPolicy, World

if TYPE_CHECKING:
    from kschedx.diagnosis.explain.investigation import Investigation


class StuckRollout(Record, dict=True):
    """A simulated rollout in the order of events in which it gets stuck."""

    worst: SimulatedRollout
    new_pod: NewPod | None = None
    """The hypothetical new pod that blocks the rollout; None if it gets stuck without one."""
    tests_blame: bool = False
    """Whether `run` names only competitors without which it gets further. That costs a run."""

    @cached_property
    def run(self) -> RolloutRun:
        run = describe(self.worst)
        return _with_tested_blame(self.worst, run) if self.tests_blame else run

    @cached_property
    def pending(self) -> Investigation | None:
        """The investigation of the new pod that stays Pending; None if the rollout has none."""
        from kschedx.diagnosis.explain.investigation import investigate

        live = self.worst.stuck_pod
        if live is None or live.node or live not in self.worst.new:
            return None
        return investigate(evidence_with_autoscaler(self.worst.world, live))

    @property
    def item(self) -> Rollable:
        return self.worst.rollout.steps[0]

    @property
    def cluster(self) -> ClusterView:
        return self.worst.world.initial.cluster

    @property
    def pod(self) -> Pod:
        item = self.worst.rollout.steps[-1]
        return pod_from_template(item.template, item, item.name, {}, "")

    @property
    def changes_workload(self) -> bool:
        """Whether the rollout is more than a restart of what the cluster has."""
        stored = as_rollable(self.worst.world.initial.store.workloads.get(self.worst.owner))
        return stored is None or differences(stored, self.worst.item) not in ((), (RESTARTED,))

    def belongs_to_workload(self, owner: Owner | None) -> bool:
        return owner in self.worst.world.store.with_replica_sets(self.worst.owner)

    def with_policy(self, policy: SchedulingPolicy) -> StuckRollout:
        """Simulate it with another scheduler, in its own order and the least favourable."""
        rollout = replace(self.worst.rollout, policy=policy)
        choices = self.worst.choices
        again = rollout.simulate(choices.repeat())
        if again.succeeds and not choices.least_favourable:
            again = rollout.simulate()
        return StuckRollout(again)

    def simulate_undo(self, old: Rollable) -> Undo | None:
        """Simulate a rollback to the template of `old` after the rollout got stuck.

        If `old` is in a rollout itself, the rollback returns to the revision before that.
        With podManagementPolicy OrderedReady, a rollback usually does not help. The StatefulSet
        waits for the stuck pod before it looks at revisions (kubernetes#67250). Returns None if the
        template did not change or the result is unknown.
        """
        if (seconds := self.worst.controller.aborts_after) is not None:
            return self._simulate_abort(seconds)
        rollout = self.worst.rollout
        last = rollout.steps[-1]
        target = ""
        before = self.worst.world.initial.store.pods_of_workload(self.worst.owner)
        if old.members and not all(live.node for live in before):
            return None  # its operator may be in a rollout, and the spec before that is unknown
        if is_under_way(old, rollout.snapshot) and not old.update_state:
            previous = previous_revision(old, rollout.snapshot)
            if previous is None or not template_of_revision(previous).spec.containers:
                return None
            number = revision_number(previous)
            target = f"revision {number}" if number else "the previous revision"
            old = old.with_template(template_of_revision(previous))
        if (
            last.templates == old.templates
            or last.with_templates_of(old).templates != old.templates
        ):
            return None
        # Annotations stand for the fields of the template that its type lacks.
        metadata = replace(last.metadata, annotations=old.metadata.annotations)
        steps = (*rollout.steps, replace(last.with_templates_of(old), metadata=metadata))
        undone = replace(rollout, steps=steps).simulate(self.worst.choices.repeat())
        is_restart = not target and differences(old, last) == (RESTARTED,)
        undoing = "undoing the restart" if is_restart else "restoring the old template"
        if undone.succeeds:
            return Undo(helps=True, message=f"{undoing} lets it complete again", target=target)
        # With an unfinished update, `old` is not the stable version to which users would return.
        if undone.world.not_checked or old.update_state:
            return None
        reason = describe(undone).reason
        waits = bool(undone.not_ready) and undone.not_ready[0] in undone.old
        if not (waits and old.has_ordinals) and rollout.changes_other_objects(self.worst.result):
            return None  # a rollback of the whole change would restore these too
        if waits:
            # Its controller waits for it instead of replacing it.
            key = undone.not_ready[0].key
            pods = undone.result.continue_with(DeletePods((key,)), Settle()).world.store.pods
            waits = key not in pods or bool(pods[key].node)
            need = "be deleted by hand, or get room" if waits else "get room"
            reason = f"{relative_name(key, old.namespace)} must {need}"
        message = f"{undoing} does not help: {reason}"
        return Undo(helps=False, message=message, needs_deletion=waits, target=target)

    def _simulate_abort(self, seconds: int) -> Undo:
        """Simulate the abort that the controller starts after `seconds` without progress."""
        after = replace(self.worst.rollout, through_abort=True).simulate(
            self.worst.choices.repeat()
        )
        ready = sum(live.active and live.ready for live in after.old)
        helps = ready >= after.wanted
        result = "all old pods run" if helps else f"only {ready} of {after.wanted} old pods run"
        message = (
            f"after {format_duration(seconds)} without progress it is aborted "
            f"(progressDeadlineAbort), and then {result}"
        )
        return Undo(helps, message, abort=as_sentence(message))


def _with_tested_blame(rollout: SimulatedRollout, run: RolloutRun) -> RolloutRun:
    """Return the run without its competitors, if the room is not there even without them.

    If it is there only without further waiting pods, the run says so.
    """
    keys = {key for wait in run.waits for key in wait.competitors}
    if not keys:
        return replace(run, thieves=()) if run.outcome.finding else run
    store = rollout.world.store
    suspects = {_workload(rollout.world, store.pods[key]) for key in keys}
    if gets_further_without(rollout, suspects.__contains__):
        return run
    subjects = rollout.world.subjects
    if gets_further_without(rollout, lambda owner: owner not in subjects):
        return replace(run, has_more_competitors=True)
    waits = (
        replace(wait, waits_for="a node", held_by=(), competitors=()) if wait.competitors else wait
        for wait in run.waits
    )
    return replace(run, thieves=(), waits=tuple(waits))


def gets_further_without(rollout: SimulatedRollout, is_left_out: Callable[[Owner], bool]) -> bool:
    """Return whether more pods are updated if the waiting pods of these workloads get no node."""

    def is_held_back(world: World, live: LivePod) -> bool:
        return is_left_out(_workload(world, live))

    plan = replace(rollout.rollout, is_held_back=is_held_back)
    without = plan.simulate(rollout.choices.repeat())
    return without.succeeds or without.updated > rollout.updated


def _workload(world: World, live: LivePod) -> Owner:
    return world.store.workload_of(live) or Owner(BARE_POD, live.pod.namespace, live.pod.name)
