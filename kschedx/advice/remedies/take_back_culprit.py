"""The edits that take back the change which is to blame for a problem, or contain it."""

from bisect import bisect_left
from collections.abc import Callable, Iterator, Sequence
from itertools import islice
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.deletions import DeleteBarePod
from kschedx.advice.edits.edit import Edits, apply_all, kind_of
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.moves import HoldPods, replicas
from kschedx.advice.edits.nodes import LabelNode, Uncordon
from kschedx.advice.edits.rollback import ScaleBack, UndoOtherRollout, UndoRollout
from kschedx.advice.edits.workloads import ReduceReplicas
from kschedx.advice.kubectl import checks
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.fix_rule import DOES_NOT_HELP
from kschedx.advice.trials.incident import Incident, Proposal
from kschedx.base.record import Record, replace
from kschedx.base.words import join_names
from kschedx.diagnosis.explain.history.change import ChangeCode, Suspect
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import LimitRange
from kschedx.model.api.workloads.workload import Scalable, Workload
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.ownership import (
    is_one_per_node,
    owner_of,
    rollable_owner,
    template_owner,
    workload_kind,
)
from kschedx.model.cluster.revisions import previous_revision
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.world import World

_MAX_TRIALS: Final = 3
"""How many numbers of replicas are tried for one workload."""
_MAX_LABELLED: Final = 5
_MAY_PREEMPT_AGAIN: Final = Row(Label.NOTE, "when its pods come back, they may preempt again")


def edits_to_take_back(
    suspects: Sequence[Suspect],
    pod: Pod,
    cluster: ClusterView,
    plane: ControlPlane,
    helps: Callable[[Edits], bool],
) -> Iterator[Edits]:
    """Yield the edits that take all these changes back. The first set that works is enough."""
    # A new workload has no earlier size, so it gives up what is still lacking after the others.
    *others, last = sorted(suspects, key=lambda each: each.change.code is ChangeCode.CREATED)
    parts = [CulpritEdits(each, pod, cluster, plane, helps).as_part() for each in others]
    if not all(parts):
        return
    first = tuple(edit for part in parts for edit in part)
    rolls = any(isinstance(edit, UndoRollout) for edit in first)  # only a simulation shows that
    rest = CulpritEdits(last, pod, cluster, plane, lambda edits: rolls or helps((*first, *edits)))
    if not others or last.change.code is ChangeCode.CREATED:
        yield from ((*first, *edits) for edits in rest.proposals())
    elif part := rest.as_part():
        yield *first, *part


def steps_for_defaults(suspects: Sequence[Suspect]) -> Iterator[ManualStep]:
    """Yield the correction of each LimitRange, whose right defaults only its owner knows."""
    for item in (each.change.object for each in suspects if each.change.suffices):
        if item.kind == LimitRange.kind_name:
            yield ManualStep(
                f"Correct the defaults of LimitRange {item.name}, and delete the Pending pod",
                (Row(Label.ASK, "an administrator of the cluster"),),
                result="its replacement gets the new defaults",
                remedy=RemedyKind.CORRECT_VALUE,
            ).with_check(checks.manifest("limitrange", item.key, "default and defaultRequest"))


class CulpritEdits(Record):
    """Proposes the edits against one change, for one pod."""

    suspect: Suspect
    pod: Pod
    cluster: ClusterView
    plane: ControlPlane
    helps: Callable[[Edits], bool]
    """The function that says whether the pod then fits, or is admitted. It simulates nothing."""

    def proposals(self) -> Iterator[Edits]:
        """Yield the edits to simulate. The first that works is enough."""
        suspect = self.suspect
        snapshot = self.cluster.snapshot
        first = next(iter(suspect.pods), None)
        if suspect.is_own:
            yield from self._own_scale_down()
        elif suspect.change.code in (ChangeCode.RELABELLED, ChangeCode.CORDONED):
            yield from filter(None, [self._node_edits()])
        elif first is None or suspect.is_of_nodes:
            return
        elif is_one_per_node(first) and (suspect.added or suspect.revision is None):
            return  # a DaemonSet may go back to its earlier size, but it stays on its nodes
        elif first.metadata.controller is None:
            if len(suspect.pods) == 1:
                yield (DeleteBarePod(first.spec.node_name, (first.key,)),)
        elif workload_kind(first.metadata.controller).runs_to_completion:
            yield (self._suspension(),)
        elif (item := template_owner(first, snapshot)) is not None:
            if suspect.revision is not None:
                yield from self._rollback(item)
            else:
                yield from islice(self._scale_downs(item, first), _MAX_TRIALS)

    def as_part(self) -> Edits:
        """Return the edits for one of several changes, also those that alone need no proposer."""
        suspect = self.suspect
        snapshot = self.cluster.snapshot
        if suspect.is_own and (item := rollable_owner(self.pod, snapshot)):
            return tuple(filter(None, [UndoRollout.of(item, snapshot)]))
        return next(self.proposals(), ())

    def _own_scale_down(self) -> Iterator[Edits]:
        earlier = self.suspect.replicas
        item = template_owner(self.pod, self.cluster.snapshot)
        if not (earlier and item):
            return
        if self.pod.key not in self.cluster.waiting:  # the added pods are refused
            yield (ReduceReplicas(item.kind, key_of(item), item.replicas, earlier),)
        elif fewer := ReduceReplicas.of(self.pod, self.cluster):
            yield (fewer,)

    def _node_edits(self) -> Edits:
        if self.suspect.change.code is ChangeCode.CORDONED:
            return tuple(map(Uncordon, self.suspect.change.nodes))
        return tuple(self._labels())

    def _labels(self) -> Iterator[LabelNode]:
        nodes = [item for item in self.suspect.earlier if isinstance(item, Node)]
        if len(nodes) <= _MAX_LABELLED:
            for node in nodes:
                lost = node.labels.items() - self.cluster.nodes[node.name].labels.items()
                yield from (LabelNode(node.name, key, value) for key, value in sorted(lost))

    def _suspension(self) -> HoldPods:
        pods = {each.key: each for each in replicas(self.suspect.pods[0], self.cluster)}
        running = tuple(key for key, each in pods.items() if each.spec.node_name)
        item = rollable_owner(self.pod, self.cluster.snapshot)
        edit = HoldPods(tuple(pods), gates=False, running=running)
        return edit if item and item.is_rolling_out else replace(edit, until="the pod has its node")

    def _rollback(self, item: Workload) -> Iterator[Edits]:
        snapshot = self.cluster.snapshot
        if previous_revision(item, snapshot) is self.suspect.revision:
            undo = UndoOtherRollout.of_other(item, snapshot, self.pod.namespace)
            if undo:
                yield (undo,)

    def _scale_downs(self, item: Workload, pod: Pod) -> Iterator[Edits]:
        """Yield the earlier number of replicas, and then the highest ones that may help."""
        order = self._deletion_order(pod)
        earlier = self.suspect.replicas
        if not isinstance(item, Scalable) or item.metadata.controller or not order:
            return

        def scaled_by(count: int) -> Edits:
            left = len(order) - count
            keys = tuple(order[:count])
            return (ScaleBack(item.kind, key_of(item), left, keys, bool(left) and left == earlier),)

        if earlier and earlier < len(order):
            yield scaled_by(len(order) - earlier)
            return  # fewer replicas than it has long had would make it a victim too
        counts = range(1, len(order) + 1)
        fewest = bisect_left(counts, x=True, key=lambda count: self.helps(scaled_by(count)))
        yield from map(
            scaled_by, dict.fromkeys((*counts[fewest : fewest + 2], *counts[fewest:][-1:]))
        )

    def _deletion_order(self, pod: Pod) -> list[str]:
        """Return the pods of a workload in the order in which its controller deletes them."""
        world = World(self.plane, self.cluster.snapshot, Timing())
        owner = owner_of(pod.metadata)
        item = template_owner(pod, self.cluster.snapshot)
        if owner is None or item is None or owner not in world.store.workloads:
            return []
        active = [live for live in world.store.pods_of(owner) if live.active]
        if len(active) != item.replicas:
            return []  # it is in a rollout, or lacks pods
        order = controller_of(world, owner).pods_to_delete(active, len(active))
        return [live.key for live in order]


def _propose(incident: Incident) -> Iterator[Proposal]:
    """Yield a fix for each way to take the culprit back, and note the ways that fail."""
    culprit = incident.facts.culprit
    outcomes = incident.outcomes
    if culprit is None or outcomes is None or incident.is_foreseen or incident.waiting_is_enough:
        return
    pod = incident.pod
    cluster = incident.cluster

    def fits(edits: Edits) -> bool:
        after = apply_all(edits, pod, cluster)[1]
        return bool(incident.scheduler.attempt(after.view(pod), after, dry_runs=False).winners)

    was_preempted = any(change.code is ChangeCode.PREEMPTED for change in culprit.changes)
    for suspects in culprit.ways_back:
        is_cordon = [each.change.code for each in suspects] == [ChangeCode.CORDONED]
        if is_cordon and incident.has_fix(Uncordon.code):
            continue  # fewer of the nodes are enough
        fix = None
        for edits in edits_to_take_back(suspects, pod, cluster, outcomes.control_plane, fits):
            fix = incident.tested(Candidate(edits, stated_kind=kind_of(edits)))
            if fix.complete:
                yield fix
                break
        if fix and fix.outcome and fix.outcome.may_fail and was_preempted:
            # A preemptor's victims compete for the room that it gives back, so the order of events
            # decides who gets it. The fix says so, and is still the obvious move.
            yield fix.with_rows(_MAY_PREEMPT_AGAIN)
        elif fix and fix.is_partial:
            incident.review.reject(fix, DOES_NOT_HELP)
            if incident.review.would_show(fix):
                incident.review.futile.append(join_names([each.change.who for each in suspects]))
    yield from map(Candidate.of_manual_step, steps_for_defaults(culprit.causes))


REMEDY: Final = Remedy(propose=_propose)
