"""Finds the changes of node pools with which an autoscaler would add a node for a Pending pod.

A pool is a NodePool of Karpenter, or a node group of Cluster Autoscaler. For example, a NodePool
has reached its cpu limit, and the fix raises that limit. `pool_fixes` is the entry point for both
autoscalers. Its `Evidence` holds what is known about one pod, including the replay of the
autoscaler in `scale_up`.
"""

from collections.abc import Iterator, Mapping
from typing import NamedTuple, cast

from kschedx.advice.commands.edit_steps import steps_for_edits
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.autoscaler import (
    AllowCapacityType,
    AllowValues,
    AutoscalerEdit,
    NodePoolEdit,
    RaiseNodePoolLimit,
)
from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.edits.placement import AddToleration
from kschedx.advice.fix import Fix
from kschedx.advice.trials.outcomes import shared_outcomes
from kschedx.base.caching import cached_by_identity
from kschedx.base.record import replace
from kschedx.base.work import Allowance, SearchKind
from kschedx.diagnosis.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.nodes.pools import pools_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.ecosystem.karpenter import CAPACITY_TYPE
from kschedx.model.ecosystem.node_groups import zonal_name
from kschedx.replay.autoscalers.autoscaler import Autoscaler
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.autoscalers.scale_up import ScaleUp
from kschedx.replay.autoscalers.shortfalls import NodePoolShortfall
lazy from kschedx.advice.remedies.autoscaler.node_groups import NodeGroupSearch


class PoolFixes(NamedTuple):
    """The changes of pools that work, and whether the work limit has ended their search."""

    items: tuple[Fix, ...] = ()
    limit_hit: bool = False


def pool_fixes(evidence: Evidence) -> Mapping[str, PoolFixes]:
    """Return the fixes for each pool that needs a change, by the name that the report gives it.

    The result is cached, and is empty if the cluster has no autoscaler.
    """
    return _cached_search(evidence) if evidence.autoscaler else {}


def _search(evidence: Evidence) -> dict[str, PoolFixes]:
    if evidence.autoscaler is None or evidence.scale_up is None:
        return {}
    scale_up = evidence.scale_up.forecast
    fixes_by_pool = _node_group_fixes(evidence, scale_up)
    karpenter_fixes = karpenter_pool_fixes(evidence.pod, evidence.cluster, evidence.autoscaler)
    for fix in karpenter_fixes.items:
        first_edit = cast("NodePoolEdit", fix.edits[0])
        fixes_by_pool[first_edit.node_pool] = PoolFixes((fix,))
    # An unfinished search is recorded for the pool that is most likely to add a node.
    if karpenter_fixes.limit_hit and scale_up.likeliest_group is not None:
        fixes_by_pool.setdefault(scale_up.likeliest_group.name, PoolFixes(limit_hit=True))
    return fixes_by_pool


_cached_search = cached_by_identity(_search, size=4)


def _node_group_fixes(evidence: Evidence, scale_up: ScaleUp) -> dict[str, PoolFixes]:
    """Return at most one fix for Cluster Autoscaler's node groups, by the name of its group."""
    # The search needs a simulator and the autoscaler's status. With a `pod_ignored_reason`, the
    # autoscaler considers no group at all for the pod.
    if (
        evidence.waiting_simulations is None
        or pools_of(evidence.cluster).status is None
        or scale_up.pod_ignored_reason
    ):
        return {}
    # The pods of one controller get the same edits. Searching for the first of them lets them all
    # share the simulations.
    pods = (view.pod for view in evidence.cluster.waiting.values())
    owner = evidence.pod.metadata.controller
    first = next((pod for pod in pods if owner and pod.metadata.controller == owner), evidence.pod)
    if first.namespace != evidence.pod.namespace:
        first = evidence.pod
    edits = NodeGroupSearch(first, shared_outcomes(evidence.waiting_simulations)).run(
        scale_up.suitable_groups
    )
    if not edits:
        return {}

    # The report may list a pool once for each zone, as in "workers in us-east-1a".
    group = edits[0].group
    zonal_prefix = zonal_name(group, "")
    zonal_names = (
        answer.name for answer in scale_up.group_answers if answer.name.startswith(zonal_prefix)
    )
    fix = Fix(edits).with_steps(steps_for_edits(edits, evidence.pod, evidence.cluster))
    return {next(zonal_names, group): PoolFixes((fix,))}


def pool_tolerations(scale_up: ScaleUp, cluster: ClusterView) -> Iterator[Edits]:
    """Yield the missing tolerations for each NodePool that the pod selects.

    Nothing is yielded if one of the NodePools that the pod is meant for suits it already.
    """
    if any(own_pool.suits_pod for own_pool in scale_up.target_pools):
        return
    for own_pool in scale_up.target_pools:
        node_pool = cluster.snapshot.get(NodePool, own_pool.name) if own_pool.is_selected else None
        if not node_pool:
            continue
        taints = node_pool.spec.template.spec.taints
        if untolerated := [
            taint for taint in taints if taint.key in own_pool.untolerated_taint_keys
        ]:
            yield tuple(map(AddToleration, untolerated))


def with_pool_fixes(report: ScaleUpReport, fixes: Mapping[str, PoolFixes]) -> ScaleUpReport:
    """Return the report with the first fix of each pool, and remarks on unfinished searches."""
    remedies = {}
    remarks = list(report.remarks)
    for name, fixes_of_pool in fixes.items():
        if fixes_of_pool.items:
            edits = fixes_of_pool.items[0].edits
            changes = (edit.change for edit in edits if isinstance(edit, AutoscalerEdit))
            remedies[name] = " and ".join(changes)
        if fixes_of_pool.limit_hit:
            remarks.append(
                "the search stopped at its limit, "
                f"so a larger change of {report.group_noun} {name} may help"
            )
    return replace(report, remedies=remedies, remarks=tuple(remarks))


def advice_for_unsuitable_pool(scale_up: ScaleUpReport) -> str:
    """Return how to change the pod's NodePool, if its nodes do not suit the pod; else empty."""
    if (pool := scale_up.unsuitable_pool) is None:
        return ""
    match pool.reason:
        case Reason(kind=Why.POD_LABEL_UNDEFINED, values={"label": label}):
            return f"Add a NodePool whose nodes have the label {label} that the pod requires"
        case Reason(kind=Why.NOT_FOR_SALE, values={"zones": (zone,), "offered": (_, *_)}):
            # The pod needs one zone, and the NodePool's machines are offered only in others.
            return f"Let the EC2NodeClass of NodePool {pool.name} select a subnet in {zone}"
    return f"Change NodePool {pool.name}, or add one, so that its nodes suit the pod"


def has_pool_fix(evidence: Evidence) -> bool:
    """Return whether any change of a pool lets the autoscaler add a node for the pod."""
    return any(fixes.items for fixes in pool_fixes(evidence).values())


def karpenter_pool_fixes(pod: Pod, cluster: ClusterView, autoscaler: Autoscaler) -> PoolFixes:
    """Return a fix for each NodePool of Karpenter that could take the pod after a change.

    The change is enough for all the pods that wait for that NodePool.
    """
    fixes = []
    with Allowance(SearchKind.NODE_POOL_CHANGES) as allowance:
        for shortfall in autoscaler.shortfalls(pod):
            if edits := tuple(_edits_for_shortfall(shortfall, cluster)):
                fix = Fix(edits, repairs_cause=True)
                fixes.append(fix.with_steps(steps_for_edits(edits, pod, cluster)))
    return PoolFixes(tuple(fixes), limit_hit=allowance.ran_out)


def merge_node_pool_edits(edits: Edits, later: Edits) -> Edits:
    """Return both sets of edits, with one edit for all raised limits of each NodePool.

    If both sets raise the same limit, the amount in `later` counts.
    """
    limit_edits: dict[str, RaiseNodePoolLimit] = {}
    other_edits = []
    for edit in (*edits, *later):
        if isinstance(edit, RaiseNodePoolLimit):
            earlier = limit_edits.get(edit.node_pool, edit)
            limits = dict((*earlier.limits, *edit.limits))
            limit_edits[edit.node_pool] = replace(earlier, limits=tuple(sorted(limits.items())))
        else:
            other_edits.append(edit)
    return *other_edits, *limit_edits.values()


def adds_autoscaled_node(autoscaler: Autoscaler, edit: Edit, cluster: ClusterView) -> bool:
    """Return whether an edit adds a node by hand to a pool that the autoscaler manages."""
    copied_node = cluster.nodes.get(edit.copied_node) if isinstance(edit, AddNode) else None
    return copied_node is not None and autoscaler.manages(copied_node.node)


def _edits_for_shortfall(
    shortfall: NodePoolShortfall, cluster: ClusterView
) -> Iterator[NodePoolEdit]:
    """Yield the edits that widen the requirements of a NodePool, and then raise its limits."""
    for requirement in shortfall.requirements:
        edit_class = AllowCapacityType if requirement.label == CAPACITY_TYPE else AllowValues
        yield edit_class(shortfall.node_pool, requirement)
    if shortfall.limits:
        current_limits = cluster.snapshot.all(NodePool)[shortfall.node_pool].spec.limits
        yield RaiseNodePoolLimit(
            shortfall.node_pool, shortfall.limits, tuple(current_limits.items())
        )
