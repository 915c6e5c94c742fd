"""Proposes to delete pods that block their workload, and that their controller does not replace.

For example, a StatefulSet waits for a pod that is not Ready, even if a later revision would mend
it. Once the pod is deleted, it comes back with the current template. `_propose` is for a pod that
is Pending now. `_propose_for_stuck_rollout` is for a change that the user is about to make.

A `live` pod is one in the simulation. `created_at` is the simulated time of its creation, which is
above 0 only for a pod that the simulation has made.
"""

from collections.abc import Iterator
from typing import ClassVar, Final

from kschedx.advice.edits.deletions import DeletePods, EndDeletion, RecreatePods
from kschedx.advice.edits.edit import Edits, FixScope, Step
from kschedx.advice.edits.workloads import SetPartition
from kschedx.advice.fix import Fix
from kschedx.advice.harm import forbidden_reason
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trial import Trial
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.advice.trials.search import ProposedEdits
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.nodes.assumed_nodes import shown_node
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.printed_commands import delete_command
from kschedx.model.cluster.workloads.ownership import ordinal_of
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.engine.causes.neighbours import PodAntiAffinityConflict
lazy from kschedx.advice.trials.goal import GoalSearch
lazy from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis


class LowerPartition(SetPartition):
    """An edit that lowers a StatefulSet's partition, so that an outdated pod is updated."""

    code: ClassVar[str] = "lower-partition"
    defeats_workload: ClassVar[bool] = False
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STRATEGY
    drawback: ClassVar[str] = "its other outdated pods from that number up restart too"

    @property
    def message(self) -> str:
        return f"set partition {self.partition} in StatefulSet {self.stateful_set}"

    def describe(self, scope: FixScope) -> str:
        name = scope.short_name(self.stateful_set)
        return f"lower the partition of StatefulSet {name} to {self.partition}"


class DeleteReplica(DeletePods):
    """An edit that deletes a replica, so that another of the same workload gets its node."""

    def describe(self, scope: FixScope) -> str:
        return f"delete pod {scope.join_short_names(self.pods)}, which has taken its node"

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        command = delete_command(self.pods)
        return Step(self.code, self.message, command=command, deleted_pods=self.pods)


def _propose(search: RemedySearch) -> Iterator[Proposal]:
    """Yield the deletions that may help a pod that is Pending in the cluster now."""
    evidence = search.problem.evidence
    if evidence is None or search.problem.is_predicted:
        return
    outdated = evidence.what_if.outdated  # set if the pod is stuck with an earlier template
    if outdated is not None:
        edits: Edits = (RecreatePods(outdated.pods),)
        if outdated.partition:
            # A pod whose ordinal is below the partition would come back with the old template.
            key = f"{evidence.pod.namespace}/{outdated.workload.name}"
            edits = (LowerPartition(key, outdated.index), *edits)
        yield search.simulate_fix(
            Fix(edits, trial=Trial(best_nodes=outdated.nodes), repairs_cause=True)
        )
    yield from _delete_later_replica(search, evidence)


def _delete_later_replica(search: RemedySearch, evidence: Evidence) -> Iterator[Proposal]:
    """Yield the deletion of a replica with a higher ordinal, if it has taken this pod's node.

    The two replicas cannot share the node because of their pod anti-affinity.
    """
    causes = (group.cause for group in evidence.remaining_groups)
    conflicts = [cause for cause in causes if isinstance(cause, PodAntiAffinityConflict)]
    if not conflicts or search.outcome_simulator is None or evidence.gets_new_node:
        return
    pod = evidence.pod
    other = search.cluster.snapshot.get(Pod, conflicts[0].pod)
    if other is None or other.metadata.controller != pod.metadata.controller:
        return
    ordinal = ordinal_of(pod)
    if ordinal is None or (ordinal_of(other) or 0) <= ordinal:
        return

    edits = (DeleteReplica(other.spec.node_name, (other.key,)),)
    fix = search.simulate_fix(Fix(edits, repairs_cause=True))
    if fix.outcome and fix.outcome.placed and not forbidden_reason(edits, pod, search.cluster):
        yield fix


def _propose_for_stuck_rollout(goal: GoalSearch) -> Iterator[Proposal]:
    """Yield the deletion of the pods that a foreseen rollout would wait for in vain."""
    analysis = goal.rollout
    # With `pods_assumed_not_to_recover`, the rollout is stuck only on the assumption that they
    # never recover.
    if analysis is not None and not analysis.worst_run.pods_assumed_not_to_recover:
        yield from _stuck_pod_edits(analysis)
        yield from _delete_outdated_pod_after_script(goal, analysis)


def _stuck_pod_edits(analysis: RolloutAnalysis) -> Iterator[Edits]:
    """Yield edits that delete pods of the workload that were stuck before the rollout.

    These are StatefulSet pods that are not Ready, and pods that never finish terminating.
    """
    unready_keys = []
    terminating = []
    for key, pod in analysis.cluster.snapshot.all(Pod).items():
        live = analysis.worst_run.world.store.pods.get(key)
        if live is None or not analysis.belongs_to_workload(live.owner):
            continue
        if live.created_at > 0:
            continue  # the simulation has replaced the snapshot's pod with one of the same name
        if live.cannot_start_or_stop and pod.terminating:
            terminating.append(pod)
        elif analysis.first_version.has_ordinals and not live.ready:
            unready_keys.append(key)
    if unready_keys:
        recreate = RecreatePods(tuple(sorted(unready_keys)))
        yield (recreate,)
        lowest_ordinal = min(
            ordinal_of(analysis.worst_run.world.store.pods[key].pod) or 0 for key in unready_keys
        )
        if (
            analysis.first_version.numbers_pods_in_sequence
            and lowest_ordinal < analysis.first_version.partition
        ):
            yield LowerPartition(key_of(analysis.first_version), lowest_ordinal), recreate
    if terminating:
        terminating.sort(key=lambda pod: pod.key)
        keys = tuple(pod.key for pod in terminating)
        finalizers = tuple(pod.metadata.finalizers for pod in terminating)
        node = shown_node(terminating[0].spec.node_name, analysis.worst_run.world.snapshot)
        yield (EndDeletion(node, keys, finalizers),)


def _delete_outdated_pod_after_script(
    goal: GoalSearch, analysis: RolloutAnalysis
) -> Iterator[Proposal]:
    """Yield the deletion of a stuck pod that an earlier command of the user's script has created.

    The pod keeps the template of that command. It does not exist before the script, so it is
    deleted afterwards.
    """
    script = goal.script
    live = analysis.worst_run.stuck_pod
    if not (script and live and analysis.first_version.has_ordinals):
        return
    is_created_by_script = live.created_at > 0
    if is_created_by_script and live in analysis.worst_run.old_pods:
        edit = RecreatePods((live.key,))
        yield ProposedEdits((edit,), scenario=script.scenario.followed_by_deletion(live.pod))


REMEDY: Final[Remedy] = Remedy(
    propose=_propose,
    propose_by_risk={
        RiskCode.STUCK: _propose_for_stuck_rollout,
        RiskCode.REFUSED: _propose_for_stuck_rollout,
    },
)
