"""Proposes to change or drop the nodeSelector or node affinity that keeps a pod from a node.

For example, a pod selects `pool=gpu-v1`, and the nodes now have `pool=gpu-v2`. The edits select the
other value, or remove the selector. A fix that drops a rule is shown by default only if no node
matches the rule, if the workload's own change has added it, or if the cloud has no more such nodes.
`drops_rule_that_a_node_meets` and `bypasses_pool_that_can_grow` are the tests by which
`advice/rules.py` holds such a fix back.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.edits.accept_new_pool import AcceptNewPool
from kschedx.advice.edits.corrections import SelectOtherValue
from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.edits.nodes import LabelNode
from kschedx.advice.edits.placement import DropNodeAffinity, DropNodeSelector, WidenNodeAffinity
from kschedx.advice.fix import Fix
from kschedx.advice.problem import Problem
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.culprit import DROPS_NODE_RULE, drops_new_rule, takes_back_culprit
from kschedx.advice.trials.remedy_search import Proposal
from kschedx.base.similar import typos_and_variants
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.diagnosis.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import show_node_term
from kschedx.model.cluster.nodes.daemon_pods import target_node_of
from kschedx.model.cluster.scheduling.placement import HOSTNAME, RequiredNodeAffinity
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.model.ecosystem.karpenter import NODE_POOL
from kschedx.model.ecosystem.node_groups import KARPENTER
from kschedx.model.ecosystem.operator_pods import DATA_ON_NODE_LABELS
from kschedx.replay.autoscalers.scale_up import Obstacle
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.placement import FailedRequirement, NodeAffinityMismatch
from kschedx.replay.simulate.effect_reader import active_pods_of
lazy from kschedx.advice.trials.goal import GoalSearch


def _edits_for_mismatch(
    cause: NodeAffinityMismatch, rejected: PodAndRejectingNode
) -> Iterator[Edit]:
    """Yield the edits of the pod's selector, and then of its affinity, that admit this node."""
    pod = rejected.pod.pod
    selector = pod.spec.node_selector
    if has_data_on_node(pod):
        return

    # `cause.failed` has the unmet requirements of both, and `failed.found` is the node's value.
    for failed in cause.failed:
        is_from_selector = selector.get(failed.key) in failed.values
        if is_from_selector:
            if _may_mean_value_of_node(failed, rejected):
                yield SelectOtherValue(failed.key, failed.key, failed.found, is_guess=True)
            yield DropNodeSelector(failed.key, selector[failed.key])
    if not is_one_per_node(pod):  # the affinity of a DaemonSet's pod pins it to its node
        for failed in cause.failed:
            if failed.operator == "In" and failed.found and failed.key not in selector:
                yield WidenNodeAffinity(failed.key, failed.found)
    yield from _drop_node_affinity(pod)


def _may_mean_value_of_node(failed: FailedRequirement, rejected: PodAndRejectingNode) -> bool:
    """Return whether the selector may have been meant to select the node's value of the label.

    It may if the two values are similar, or if the node's value has replaced the selected one.
    """
    if failed.key == HOSTNAME or not failed.found:
        return False
    pod = rejected.pod.pod
    selected = pod.spec.node_selector[failed.key]
    if typos_and_variants(selected, [failed.found]):
        return True

    # A pod that runs there with the same selector proves that the node had the selected value.
    was_renamed = any(
        other.pod.spec.node_selector.get(failed.key) == selected for other in rejected.node.pods
    )
    nodes = rejected.cluster.nodes.values()
    return was_renamed and all(node.labels.get(failed.key) != selected for node in nodes)


def _drop_affinity_to_named_nodes(attempt: Attempt, _: ClusterView) -> Iterator[Edits]:
    """Yield the removal of an affinity that names its nodes, such as by `metadata.name`.

    The scheduler then examines only those nodes, so no other node reports a mismatch.
    """
    if attempt.prefilter_node_names is not None:
        for edit in _drop_node_affinity(attempt.pod.pod):
            yield (edit,)


def has_data_on_node(pod: Pod) -> bool:
    """Return whether an operator has tied the pod to the node that has its data."""
    keeps_data = not DATA_ON_NODE_LABELS.isdisjoint(pod.labels.items())
    return keeps_data and bool(pod.spec.node_selector.get(HOSTNAME) or target_node_of(pod))


def _drop_node_affinity(pod: Pod) -> Iterator[Edit]:
    """Yield the edit that removes the required node affinity, unless the pod is tied to a node."""
    required = pod.spec.required_node_affinity
    if required is None or is_one_per_node(pod) or has_data_on_node(pod):
        return
    terms = required.node_selector_terms
    keys = tuple(expression.key for term in terms for expression in term.match_expressions)
    # Karpenter must not run on its own nodes, or it may remove the one that it runs on.
    if NODE_POOL in keys and KARPENTER.lower() in pod.labels.values():
        return
    yield DropNodeAffinity(" or ".join(map(show_node_term, terms)), keys)


def drops_rule_that_a_node_meets(candidate: Fix, problem: Problem) -> bool:
    """Return whether a fix drops a selector or affinity that is not new, and matches a node."""
    evidence = problem.evidence
    if evidence is None or candidate.repairs_cause:
        return False
    if evidence.scale_up and evidence.scale_up.obstacle in (Obstacle.NO_MACHINE, Obstacle.QUOTA):
        return False  # the cloud provides no more nodes that match the rule
    dropped = [edit for edit in candidate.edits if isinstance(edit, DROPS_NODE_RULE)]
    if problem.is_new_workload or all(drops_new_rule(edit, problem) for edit in dropped):
        return False
    affinity = RequiredNodeAffinity.of(evidence.pod)
    return any(affinity.matches(node) for node in evidence.cluster.nodes.values())


def bypasses_pool_that_can_grow(candidate: Fix, problem: Problem, others: Sequence[Fix]) -> bool:
    """Return whether a fix sends the pod to other nodes, although its own node pool can grow.

    The pool can grow if another fix, which raises a limit, solves the problem.
    """
    opens_other_nodes = any(
        isinstance(edit, (*DROPS_NODE_RULE, LabelNode)) for edit in candidate.edits
    )
    if not opens_other_nodes or candidate.repairs_cause or takes_back_culprit(candidate, problem):
        return False
    repairs = (other for other in others if other.solves_problem and other.repairs_cause)
    return any(repair.remedy_kind is RemedyKind.RAISE_LIMIT for repair in repairs)


def _accept_new_label_value(goal: GoalSearch) -> Iterator[Proposal]:
    """Yield the edits for a workload whose nodes get another value of a label that it selects.

    The workload then accepts both the old and the new value. The first node that the user's change
    takes out of the selection shows which labels these are.
    """
    pod = goal.typical_pod()
    used_nodes = {live.node for live in active_pods_of(goal.owner, goal.run.world.initial.store)}
    is_selected = RequiredNodeAffinity.of(pod).matches
    for name, before in goal.cluster.nodes.items():
        after = goal.run.world.cluster.nodes.get(name)
        if after is None or (used_nodes and name not in used_nodes):
            continue
        if is_selected(before) and not is_selected(after):
            changed_keys = [
                key for key, value in after.labels.items() if before.labels.get(key, value) != value
            ]
            yield tuple(
                AcceptNewPool(key, after.labels[key], keeps_old=True) for key in changed_keys
            )
            return


REMEDY: Final[Remedy] = Remedy(
    propose_by_rejection={NodeAffinityMismatch: _edits_for_mismatch},
    for_unschedulable_pod=_drop_affinity_to_named_nodes,
    propose_by_risk=dict.fromkeys((RiskCode.NO_RESTART, RiskCode.REMOVED), _accept_new_label_value),
)
