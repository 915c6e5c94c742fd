"""Proposes to undo the recent change that is to blame for a Pending or refused pod.

For example, another Deployment grew from 2 to 10 replicas and took the room, so the fix scales it
back. A `Suspect` is one recent change, with the objects as they were before it. The culprit is the
set of suspects that are to blame. A change that cannot be undone is limited instead: a new Job is
suspended, and a new workload is scaled down.

A suspect `is_own_workload` if it changed the waiting pod's own workload. It has an
`earlier_revision` if a pod template changed, and `earlier_replicas` if a workload grew.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterator, Sequence
from itertools import islice
from typing import Final

from kschedx.advice.edits.deletions import DeleteBarePod
from kschedx.advice.edits.edit import Edits, apply_all, remedy_kind_of
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.moves import HoldPods, replicas
from kschedx.advice.edits.nodes import LabelNode, Uncordon
from kschedx.advice.edits.rollback import ScaleBack, UndoOtherRollout, UndoRollout
from kschedx.advice.edits.workloads import ReduceReplicas
from kschedx.advice.fix import Fix
from kschedx.advice.kubectl import checks
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.fix_rule import DOES_NOT_HELP
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.base.record import Record, replace
from kschedx.base.words import join_names
from kschedx.diagnosis.history.change import ChangeCode, Suspect
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import LimitRange
from kschedx.model.api.workloads.workload import Scalable, Workload
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import (
    is_one_per_node,
    owner_of,
    rollable_owner,
    template_owner,
    workload_kind,
)
from kschedx.model.cluster.workloads.revisions import previous_revision
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.world import World
from kschedx.rows.row import Label, Row

_MAX_TRIALS: Final = 3
"""How many numbers of replicas are tried for one workload."""
_MAX_RELABELLED_NODES: Final = 5
"""Lost labels are put back only if the change has relabelled at most this many nodes."""
_MAY_PREEMPT_AGAIN: Final = Row(Label.NOTE, "when its pods come back, they may preempt again")


def edits_to_take_back(
    suspects: Sequence[Suspect],
    pod: Pod,
    cluster: ClusterView,
    plane: ControlPlane,
    helps: Callable[[Edits], bool],
) -> Iterator[Edits]:
    """Yield sets of edits that each undo all these changes. The first set that works is enough.

    `helps` says, without a simulation, whether the pod would fit or be admitted after some edits.
    """
    # A new workload has no earlier size to go back to. So it comes last, and gives up as much as
    # is still needed once the other changes are undone.
    *others, last = sorted(suspects, key=lambda suspect: suspect.change.code is ChangeCode.CREATED)
    edits_by_suspect = [
        CulpritEdits(other, pod, cluster, plane, helps).edits_for_joint_fix() for other in others
    ]
    if not all(edits_by_suspect):
        return
    first_edits = tuple(edit for edits in edits_by_suspect for edit in edits)
    rolls_back = any(isinstance(edit, UndoRollout) for edit in first_edits)

    def helps_after_others(edits: Edits) -> bool:
        # Only a simulation shows the effect of a rollback, so assume that it helps.
        return rolls_back or helps((*first_edits, *edits))

    against_last = CulpritEdits(last, pod, cluster, plane, helps_after_others)
    if not others or last.change.code is ChangeCode.CREATED:
        for edits in against_last.proposals():
            yield (*first_edits, *edits)
    elif last_edits := against_last.edits_for_joint_fix():
        yield (*first_edits, *last_edits)


def steps_for_limit_range_defaults(suspects: Sequence[Suspect]) -> Iterator[ManualStep]:
    """Yield a step that corrects the defaults of each LimitRange that is to blame by itself.

    The step is manual, since only the LimitRange's owner knows the right values.
    """
    for suspect in suspects:
        changed = suspect.change.object
        if suspect.change.suffices and changed.kind == LimitRange.kind_name:
            yield ManualStep(
                f"Correct the defaults of LimitRange {changed.name}, and delete the Pending pod",
                (Row(Label.ASK, "an administrator of the cluster"),),
                expected_result="its replacement gets the new defaults",
                remedy=RemedyKind.CORRECT_VALUE,
            ).with_check(checks.manifest("limitrange", changed.key, "default and defaultRequest"))


class CulpritEdits(Record):
    """Proposes the edits that undo one recent change, for the sake of one waiting pod."""

    suspect: Suspect
    pod: Pod
    cluster: ClusterView
    control_plane: ControlPlane
    helps: Callable[[Edits], bool]
    """Says whether the pod fits, or is admitted, after some edits. It runs no simulation."""

    def proposals(self) -> Iterator[Edits]:
        """Yield the sets of edits to simulate. The first that works is enough."""
        suspect = self.suspect
        if suspect.is_own_workload:
            yield from self._own_scale_down()
        elif suspect.change.code in (ChangeCode.RELABELLED, ChangeCode.CORDONED):
            if edits := self._node_edits():
                yield edits
        elif suspect.changed_pods and not suspect.is_node_change:
            yield from self._edits_of_other_workload(suspect.changed_pods[0])

    def _edits_of_other_workload(self, other_pod: Pod) -> Iterator[Edits]:
        """Yield the edits for the workload of `other_pod`, which the change added or altered."""
        suspect = self.suspect
        controller = other_pod.metadata.controller
        if is_one_per_node(other_pod) and (
            suspect.added_objects or suspect.earlier_revision is None
        ):
            return  # a DaemonSet may go back to its earlier size, but it stays on its nodes
        if controller is None:
            if len(suspect.changed_pods) == 1:
                yield (DeleteBarePod(other_pod.spec.node_name, (other_pod.key,)),)
        elif workload_kind(controller).runs_to_completion:
            yield (self._suspend_job(),)
        elif (workload := template_owner(other_pod, self.cluster.snapshot)) is not None:
            if suspect.earlier_revision is not None:
                yield from self._rollback(workload)
            else:
                yield from islice(self._scale_downs(workload, other_pod), _MAX_TRIALS)

    def edits_for_joint_fix(self) -> Edits:
        """Return the edits that undo this change, if it is one of several; empty if none can.

        This includes the rollback of the pod's own workload. If that change is to blame alone,
        `roll_back.py` proposes it.
        """
        snapshot = self.cluster.snapshot
        if self.suspect.is_own_workload and (workload := rollable_owner(self.pod, snapshot)):
            undo = UndoRollout.of(workload, snapshot)
            return (undo,) if undo else ()
        return next(self.proposals(), ())

    def _own_scale_down(self) -> Iterator[Edits]:
        """Yield fewer replicas for the pod's own workload, if its scale-up is to blame."""
        earlier_replicas = self.suspect.earlier_replicas
        workload = template_owner(self.pod, self.cluster.snapshot)
        if not (earlier_replicas and workload):
            return
        if self.pod.key not in self.cluster.waiting:  # the added pods are refused
            yield (
                ReduceReplicas(
                    workload.kind, key_of(workload), workload.replicas, earlier_replicas
                ),
            )
        elif scale_down := ReduceReplicas.of(self.pod, self.cluster):
            yield (scale_down,)

    def _node_edits(self) -> Edits:
        if self.suspect.change.code is ChangeCode.CORDONED:
            return tuple(map(Uncordon, self.suspect.change.nodes))
        return tuple(self._restore_labels())

    def _restore_labels(self) -> Iterator[LabelNode]:
        """Yield an edit for each label that a node had before the change, and no longer has."""
        old_nodes = [item for item in self.suspect.earlier_objects if isinstance(item, Node)]
        if len(old_nodes) > _MAX_RELABELLED_NODES:
            return
        for node in old_nodes:
            lost_labels = node.labels.items() - self.cluster.nodes[node.name].labels.items()
            for key, value in sorted(lost_labels):
                yield LabelNode(node.name, key, value)

    def _suspend_job(self) -> HoldPods:
        """Return the edit that suspends the other Job until the waiting pod has what it needs."""
        job_pods = {pod.key: pod for pod in replicas(self.suspect.changed_pods[0], self.cluster)}
        running = tuple(key for key, pod in job_pods.items() if pod.spec.node_name)
        workload = rollable_owner(self.pod, self.cluster.snapshot)
        edit = HoldPods(tuple(job_pods), suggests_gate=False, running=running)
        if workload and workload.is_rolling_out:
            return edit  # by default, the hold lasts until the rollout is done
        return replace(edit, until="the pod has its node")

    def _rollback(self, workload: Workload) -> Iterator[Edits]:
        """Yield the rollback of another workload, if the change is its latest revision."""
        snapshot = self.cluster.snapshot
        if previous_revision(workload, snapshot) is self.suspect.earlier_revision:
            undo = UndoOtherRollout.of_other(workload, snapshot, self.pod.namespace)
            if undo:
                yield (undo,)

    def _scale_downs(self, workload: Workload, pod: Pod) -> Iterator[Edits]:
        """Yield scale-downs of another workload, to which `pod` belongs.

        If the workload has grown, it goes back to its earlier size. Otherwise the two smallest
        scale-downs that may help are yielded, and then the one to zero replicas.
        """
        order = self._deletion_order(pod)
        earlier_replicas = self.suspect.earlier_replicas
        if not isinstance(workload, Scalable) or workload.metadata.controller or not order:
            return

        def scale_down_by(count: int) -> Edits:
            remaining = len(order) - count
            deleted = tuple(order[:count])
            is_earlier_count = remaining > 0 and remaining == earlier_replicas
            return (
                ScaleBack(workload.kind, key_of(workload), remaining, deleted, is_earlier_count),
            )

        if earlier_replicas and earlier_replicas < len(order):
            yield scale_down_by(len(order) - earlier_replicas)
            return  # fewer replicas than it has long had would make it a victim too
        counts = range(1, len(order) + 1)
        # This is a binary search for the first count that helps, since False sorts before True.
        first = bisect_left(counts, x=True, key=lambda count: self.helps(scale_down_by(count)))
        helpful_counts = counts[first:]
        if helpful_counts:
            for count in dict.fromkeys((*helpful_counts[:2], helpful_counts[-1])):
                yield scale_down_by(count)

    def _deletion_order(self, pod: Pod) -> list[str]:
        """Return the keys of the pods of `pod`'s workload, in the order of a scale-down.

        The result is empty if the workload is in a rollout, lacks pods, or is not simulated.
        """
        world = World(self.control_plane, self.cluster.snapshot, Timing())
        owner = owner_of(pod.metadata)
        workload = template_owner(pod, self.cluster.snapshot)
        if owner is None or workload is None or owner not in world.store.workloads:
            return []
        active = [live for live in world.store.pods_of(owner) if live.active]
        if len(active) != workload.replicas:
            return []
        order = controller_of(world, owner).pods_to_delete(active, len(active))
        return [live.key for live in order]


def _propose(search: RemedySearch) -> Iterator[Proposal]:
    """Yield a fix for each way to undo the blamed changes, and record the ways that fail."""
    culprit = search.problem.culprit
    outcomes = search.outcome_simulator
    if (
        culprit is None
        or outcomes is None
        or search.problem.is_predicted
        or search.problem.ends_by_waiting
    ):
        return
    pod = search.pod
    cluster = search.cluster

    def fits(edits: Edits) -> bool:
        _, after = apply_all(edits, pod, cluster)
        return bool(search.scheduler.attempt(after.view(pod), after, dry_runs=False).best_nodes)

    was_preempted = any(change.code is ChangeCode.PREEMPTED for change in culprit.changes)
    for suspects in culprit.undo_alternatives:
        is_cordon = len(suspects) == 1 and suspects[0].change.code == ChangeCode.CORDONED
        if is_cordon and search.has_fix(Uncordon.code):
            continue  # another fix already uncordons the nodes that are needed
        fix = None
        for edits in edits_to_take_back(suspects, pod, cluster, outcomes.control_plane, fits):
            fix = search.simulate_fix(Fix(edits, remedy_kind_override=remedy_kind_of(edits)))
            if fix.solves_problem:
                yield fix
                break
        if fix and fix.outcome and fix.outcome.may_fail and was_preempted:
            # A preemptor's victims compete for the room that it gives back, so the order of events
            # decides who gets it. The fix says so, and is still the obvious move.
            yield fix.with_rows(_MAY_PREEMPT_AGAIN)
        elif fix and fix.is_partial:
            search.review.reject(fix, DOES_NOT_HELP)
            if search.review.would_show(fix):
                # The answer then says that undoing their change is no longer enough.
                authors = [suspect.change.subject_text for suspect in suspects]
                search.review.undone_in_vain.append(join_names(authors))
    yield from map(
        Fix.of_manual_step, steps_for_limit_range_defaults(culprit.suspects_or_displacement)
    )


REMEDY: Final[Remedy] = Remedy(propose=_propose)
