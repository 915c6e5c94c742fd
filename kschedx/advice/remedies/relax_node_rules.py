"""Change or drop the nodeSelector or the node affinity that keeps the pod from a node.

A rule is dropped on a card only if no node matches it, if the workload's own change has added it,
or if the cloud has no more such nodes.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.accept_new_pool import AcceptNewPool
from kschedx.advice.edits.corrections import SelectOtherValue
from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.edits.nodes import LabelNode
from kschedx.advice.edits.placement import DropNodeAffinity, DropNodeSelector, WidenNodeAffinity
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.culprit import DROPS_NODE_RULE, drops_new_rule, takes_back
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.advice.trials.incident import Proposal
from kschedx.base.similar import near_names
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.diagnosis.explain.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import show_node_term
from kschedx.model.cluster.daemon_pods import target_node_of
from kschedx.model.cluster.ownership import is_one_per_node
from kschedx.model.cluster.placement import HOSTNAME, RequiredNodeAffinity
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.karpenter import NODE_POOL
from kschedx.model.ecosystem.node_groups import KARPENTER
from kschedx.model.ecosystem.operator_pods import DATA_ON_NODE
from kschedx.replay.autoscalers.scale_up import Obstacle
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.placement import FailedRequirement, NodeAffinityMismatch
from kschedx.replay.simulate.effect_reader import active_pods_of

if TYPE_CHECKING:
    from kschedx.advice.trials.goal import Goal


def _for_mismatch(cause: NodeAffinityMismatch, on: PodAndRejectingNode) -> Iterator[Edit]:
    pod = on.pod.pod
    selector = pod.spec.node_selector
    if has_data_on_node(pod):
        return

    for failed in cause.failed:
        if selector.get(failed.key) in failed.values:
            if _may_mean_value_of_node(failed, on):
                yield SelectOtherValue(failed.key, failed.key, failed.found, is_guess=True)
            yield DropNodeSelector(failed.key, selector[failed.key])
    if not is_one_per_node(pod):
        for failed in cause.failed:
            if failed.operator == "In" and failed.found and failed.key not in selector:
                yield WidenNodeAffinity(failed.key, failed.found)
    yield from _without_node_affinity(pod)


def _may_mean_value_of_node(failed: FailedRequirement, on: PodAndRejectingNode) -> bool:
    """Return whether the node's value of a selected label is similar, or has replaced it."""
    if failed.key == HOSTNAME or not failed.found:
        return False
    pod = on.pod.pod
    selected = pod.spec.node_selector[failed.key]
    if near_names(selected, [failed.found]):
        return True

    # A pod that runs there with the same selector proves that the node had the selected value.
    was_renamed = any(
        other.pod.spec.node_selector.get(failed.key) == selected for other in on.node.pods
    )
    nodes = on.cluster.nodes.values()
    return was_renamed and all(node.labels.get(failed.key) != selected for node in nodes)


def _for_named_nodes(attempt: Attempt, _: ClusterView) -> Iterator[Edits]:
    """Yield the edit for an affinity that names its nodes, so that no other one was examined."""
    if attempt.narrowed_to is not None:
        for edit in _without_node_affinity(attempt.pod.pod):
            yield (edit,)


def has_data_on_node(pod: Pod) -> bool:
    """Return whether an operator has tied the pod to the node that has its data."""
    keeps_data = not DATA_ON_NODE.isdisjoint(pod.labels.items())
    return keeps_data and bool(pod.spec.node_selector.get(HOSTNAME) or target_node_of(pod))


def _without_node_affinity(pod: Pod) -> Iterator[Edit]:
    """Yield the edit that removes the required node affinity, unless the pod is tied to a node."""
    required = pod.spec.required_nodes
    if required is not None and not (is_one_per_node(pod) or has_data_on_node(pod)):
        terms = required.node_selector_terms
        keys = tuple(each.key for term in terms for each in term.match_expressions)
        # Karpenter must not run on its own nodes, or it may remove the one that it runs on.
        if not (NODE_POOL in keys and KARPENTER.lower() in pod.labels.values()):
            yield DropNodeAffinity(" or ".join(map(show_node_term, terms)), keys)


def drops_met_rule(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it drops a selector or affinity that is not new, and that a node matches."""
    if (evidence := problem.evidence) is None or candidate.repairs_cause:
        return False
    if evidence.scale_up and evidence.scale_up.obstacle in (Obstacle.NO_MACHINE, Obstacle.QUOTA):
        return False
    dropped = [edit for edit in candidate.edits if isinstance(edit, DROPS_NODE_RULE)]
    if problem.is_new_workload or all(drops_new_rule(edit, problem) for edit in dropped):
        return False
    return any(map(RequiredNodeAffinity.of(evidence.pod).matches, evidence.cluster.nodes.values()))


def goes_around_pool(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it sends the pod to other nodes, although its own pool can get one."""
    bends = any(isinstance(edit, (*DROPS_NODE_RULE, LabelNode)) for edit in candidate.edits)
    if not bends or candidate.repairs_cause or takes_back(candidate, problem):
        return False
    repairs = (each for each in problem.others if each.complete and each.repairs_cause)
    return any(each.remedy_kind is RemedyKind.RAISE_LIMIT for each in repairs)


def _for_renamed_label(goal: Goal) -> Iterator[Proposal]:
    """Yield the edit that accepts both values of a label which the change gives its nodes anew."""
    pod = goal.pod()
    node_names = {live.node for live in active_pods_of(goal.owner, goal.run.world.initial.store)}
    was_selected = RequiredNodeAffinity.of(pod).matches
    for name, before in goal.cluster.nodes.items():
        after = goal.run.world.cluster.nodes.get(name)
        if after is None or (node_names and name not in node_names) or not was_selected(before):
            continue
        if was_selected(after):
            continue
        renamed = [
            key for key, value in after.labels.items() if before.labels.get(key, value) != value
        ]
        yield tuple(AcceptNewPool(key, after.labels[key], keeps_old=True) for key in renamed)
        return


REMEDY: Final = Remedy(
    against_rejection={NodeAffinityMismatch: _for_mismatch},
    for_unschedulable_pod=_for_named_nodes,
    against_risk=dict.fromkeys((RiskCode.NO_RESTART, RiskCode.REMOVED), _for_renamed_label),
)
