"""Delete pods that their controller does not replace, so that they get the current template.

A StatefulSet waits for a pod that is not Ready, even if a later revision would mend it.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, ClassVar, Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.deletions import DeletePods, EndDeletion, RecreatePods
from kschedx.advice.edits.edit import Edits, Step, Wording
from kschedx.advice.edits.workloads import SetPartition
from kschedx.advice.harm import forbidden_reason
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.incident import Incident, Proposal
from kschedx.advice.trials.search import Trial
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.ownership import ordinal_of
from kschedx.model.cluster.printed_commands import delete_command
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.engine.causes.neighbours import PodToBeApartFrom

if TYPE_CHECKING:
    from kschedx.advice.trials.goal import Goal
    from kschedx.changes.scenarios.rollout.stuck_rollout import StuckRollout


class LowerPartition(SetPartition):
    """An edit that lowers a StatefulSet's partition, so that an outdated pod is updated."""

    code: ClassVar[str] = "lower-partition"
    defeats_workload: ClassVar[bool] = False
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STRATEGY
    drawback: ClassVar[str] = "its other outdated pods from that number up restart too"

    @property
    def message(self) -> str:
        return f"set partition {self.partition} in StatefulSet {self.stateful_set}"

    def describe(self, wording: Wording) -> str:
        name = wording.name(self.stateful_set)
        return f"lower the partition of StatefulSet {name} to {self.partition}"


class DeleteReplica(DeletePods):
    """An edit that deletes a replica, so that another of the same workload gets its node."""

    def describe(self, wording: Wording) -> str:
        return f"delete pod {wording.names(self.pods)}, which has taken its node"

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        command = delete_command(self.pods)
        return Step(self.code, self.message, command=command, deleted_pods=self.pods)


def _propose(incident: Incident) -> Iterator[Proposal]:
    evidence = incident.evidence
    if evidence is None or incident.is_foreseen:
        return
    if (outdated := evidence.what_if.outdated) is not None:
        edits: Edits = (RecreatePods(outdated.pods),)
        if outdated.partition:
            key = f"{evidence.pod.namespace}/{outdated.workload.name}"
            edits = (LowerPartition(key, outdated.index), *edits)
        yield incident.tested(Candidate(edits, nodes=outdated.nodes, repairs_cause=True))
    yield from _later_replica(incident, evidence)


def _later_replica(incident: Incident, evidence: Evidence) -> Iterator[Proposal]:
    """Yield the deletion of a later replica that has taken this pod's node, and repels it."""
    apart = [each.cause for each in evidence.left if isinstance(each.cause, PodToBeApartFrom)]
    if not apart or incident.outcomes is None or evidence.gets_new_node:
        return
    pod = evidence.pod
    other = incident.cluster.snapshot.get(Pod, apart[0].pod)
    if other is None or other.metadata.controller != pod.metadata.controller:
        return
    own_number = ordinal_of(pod)
    if own_number is None or (ordinal_of(other) or 0) <= own_number:
        return

    edits = (DeleteReplica(other.spec.node_name, (other.key,)),)
    fix = incident.tested(Candidate(edits, repairs_cause=True))
    if fix.outcome and fix.outcome.placed and not forbidden_reason(edits, pod, incident.cluster):
        yield fix


def _for_stuck_rollout(goal: Goal) -> Iterator[Proposal]:
    """Yield the deletion of the pods that a foreseen rollout would wait for in vain."""
    stuck = goal.rollout
    if stuck is not None and not stuck.worst.doubted_pods:
        yield from _stuck_pod_edits(stuck)
        yield from _outdated_pod(goal, stuck)


def _stuck_pod_edits(stuck: StuckRollout) -> Iterator[Edits]:
    """Yield edits that delete pods of the workload that were stuck before the rollout.

    These are StatefulSet pods that are not Ready, and pods that never finish terminating.
    """
    waiting = []
    ending = []
    for key, pod in stuck.cluster.snapshot.all(Pod).items():
        live = stuck.worst.world.store.pods.get(key)
        if live is None or not stuck.belongs_to_workload(live.owner) or live.created > 0:
            continue
        if live.stuck and pod.terminating:
            ending.append(pod)
        elif stuck.item.has_ordinals and not live.ready:
            waiting.append(key)
    if waiting:
        recreate = RecreatePods(tuple(sorted(waiting)))
        yield (recreate,)
        first = min(ordinal_of(stuck.worst.world.store.pods[key].pod) or 0 for key in waiting)
        if stuck.item.numbers_pods_in_sequence and first < stuck.item.partition:
            yield LowerPartition(key_of(stuck.item), first), recreate
    if ending:
        ending.sort(key=lambda pod: pod.key)
        keys = tuple(pod.key for pod in ending)
        finalizers = tuple(pod.metadata.finalizers for pod in ending)
        yield (EndDeletion(ending[0].spec.node_name, keys, finalizers),)


def _outdated_pod(goal: Goal, stuck: StuckRollout) -> Iterator[Proposal]:
    """Yield the deletion of a pod that keeps the template of an earlier line of the script."""
    script = goal.script
    live = stuck.worst.stuck_pod
    if script and live and stuck.item.has_ordinals and live.created > 0 and live in stuck.worst.old:
        edit = RecreatePods((live.key,))
        yield Trial((edit,), scenario=script.scenario.followed_by_deletion(live.pod))


REMEDY: Final = Remedy(
    propose=_propose,
    against_risk={RiskCode.STUCK: _for_stuck_rollout, RiskCode.REFUSED: _for_stuck_rollout},
)
