"""The changes of NodePools and node groups with which an autoscaler adds a node for a pod."""

from collections.abc import Iterator, Mapping
from typing import NamedTuple, cast

from kschedx.advice.candidate import Candidate, steps_for_edits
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
from kschedx.advice.trials.outcomes import shared_outcomes
from kschedx.base.caching import cached_by_identity
from kschedx.base.record import replace
from kschedx.base.work import Allowance, SearchKind
from kschedx.diagnosis.explain.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.pools import pools_of
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.karpenter import CAPACITY_TYPE
from kschedx.model.ecosystem.node_groups import zonal_name
from kschedx.replay.autoscalers.autoscaler import Autoscaler
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.autoscalers.scale_up import ScaleUp
from kschedx.replay.autoscalers.shortfalls import NodePoolShortfall


class PoolFixes(NamedTuple):
    """The changes of pools that work, and whether the work limit has ended their search."""

    items: tuple[Candidate, ...] = ()
    limit_hit: bool = False


def pool_fixes(evidence: Evidence) -> Mapping[str, PoolFixes]:
    """Return the fixes of each pool that has a shortfall, by the name in its answer."""
    return _cached_search(evidence) if evidence.autoscaler else {}


def _search(evidence: Evidence) -> dict[str, PoolFixes]:
    if evidence.autoscaler is None or evidence.scale_up is None:
        return {}
    scale_up = evidence.scale_up.forecast
    found = _of_node_groups(evidence, scale_up)
    of_karpenter = node_pool_fixes(evidence.pod, evidence.cluster, evidence.autoscaler)
    for fix in of_karpenter.items:
        found[cast("NodePoolEdit", fix.edits[0]).node_pool] = PoolFixes((fix,))
    if of_karpenter.limit_hit and scale_up.nearest is not None:
        found.setdefault(scale_up.nearest.name, PoolFixes(limit_hit=True))
    return found


_cached_search = cached_by_identity(_search, size=4)


def _of_node_groups(evidence: Evidence, scale_up: ScaleUp) -> dict[str, PoolFixes]:
    if evidence.waiting is None or pools_of(evidence.cluster).status is None or scale_up.reason:
        return {}
    from kschedx.advice.remedies.autoscaler.node_groups import NodeGroupSearch

    # The pods of one controller get the same edits, and so share the simulations.
    pods = (view.pod for view in evidence.cluster.waiting.values())
    owner = evidence.pod.metadata.controller
    first = next((pod for pod in pods if owner and pod.metadata.controller == owner), evidence.pod)
    first = first if first.namespace == evidence.pod.namespace else evidence.pod
    edits = NodeGroupSearch(first, shared_outcomes(evidence.waiting)).run(scale_up.suitable_groups)
    if not edits:
        return {}
    in_any_zone = zonal_name(edits[0].group, "")
    names = (a.name for a in scale_up.answers if a.name.startswith(in_any_zone))
    fix = Candidate(edits, steps=steps_for_edits(edits, evidence.pod, evidence.cluster))
    return {next(names, edits[0].group): PoolFixes((fix,))}


def pool_tolerations(scale_up: ScaleUp, cluster: ClusterView) -> Iterator[Edits]:
    """Yield the tolerations for each NodePool that the pod selects, if none suits it so far."""
    own = () if any(each.suits for each in scale_up.own_pools) else scale_up.own_pools
    for each in own:
        pool = cluster.snapshot.get(NodePool, each.name) if each.is_selected else None
        taints = pool.spec.template.spec.taints if pool else ()
        if lacking := [taint for taint in taints if taint.key in each.untolerated]:
            yield tuple(map(AddToleration, lacking))


def with_pool_fixes(report: ScaleUpReport, fixes: Mapping[str, PoolFixes]) -> ScaleUpReport:
    """Return the report with the first fix of each group as its `remedy`."""
    remedies = {
        name: " and ".join(e.change for e in fix.edits if isinstance(e, AutoscalerEdit))
        for name, found in fixes.items()
        for fix in found.items[:1]
    }
    stopped = (
        f"the search stopped at its limit, so a larger change of {report.groups} {name} may help"
        for name, found in fixes.items()
        if found.limit_hit
    )
    return replace(report, remedies=remedies, remarks=(*report.remarks, *stopped))


def pool_advice(scale_up: ScaleUpReport) -> str:
    """Return how to change the pod's NodePool, if its nodes do not suit the pod; else empty."""
    if (nearest := scale_up.unsuitable_pool) is None:
        return ""
    match nearest.reason:
        case Reason(why=Why.POD_LABEL_UNDEFINED, values={"label": label}):
            return f"Add a NodePool whose nodes have the label {label} that the pod requires"
        case Reason(why=Why.NOT_FOR_SALE, values={"zones": (zone,), "offered": (_, *_)}):
            return f"Let the EC2NodeClass of NodePool {nearest.name} select a subnet in {zone}"
    return f"Change NodePool {nearest.name}, or add one, so that its nodes suit the pod"


def has_pool_fix(evidence: Evidence) -> bool:
    """Return whether any change of a pool lets the autoscaler add a node for the pod."""
    return any(found.items for found in pool_fixes(evidence).values())


# The changes of NodePools with which Karpenter adds nodes for all pods that wait for them.


def node_pool_fixes(pod: Pod, cluster: ClusterView, autoscaler: Autoscaler) -> PoolFixes:
    """Return a fix for each of the pod's NodePools that has one."""
    found = []
    with Allowance(SearchKind.NODE_POOL_CHANGES) as allowance:
        for shortfall in autoscaler.shortfalls(pod):
            if edits := tuple(_edits(shortfall, cluster)):
                fix = Candidate(edits, repairs_cause=True)
                found.append(replace(fix, steps=steps_for_edits(edits, pod, cluster)))
    return PoolFixes(tuple(found), limit_hit=allowance.ran_out)


def with_later_edits(edits: Edits, later: Edits) -> Edits:
    """Return both sets of edits, in which a limit that is raised twice is raised once."""
    raised: dict[str, RaiseNodePoolLimit] = {}
    for edit in (*edits, *later):
        if isinstance(edit, RaiseNodePoolLimit):
            first = raised.get(edit.node_pool, edit)
            limits = dict((*first.limits, *edit.limits))
            raised[edit.node_pool] = replace(first, limits=tuple(sorted(limits.items())))
    others = (edit for edit in (*edits, *later) if not isinstance(edit, RaiseNodePoolLimit))
    return *others, *raised.values()


def is_up_to(autoscaler: Autoscaler, edit: Edit, cluster: ClusterView) -> bool:
    """Return whether an edit adds by hand what only the autoscaler can add."""
    like = cluster.nodes.get(edit.like) if isinstance(edit, AddNode) else None
    return like is not None and autoscaler.manages(like.node)


def _edits(shortfall: NodePoolShortfall, cluster: ClusterView) -> Iterator[NodePoolEdit]:
    for more in shortfall.requirements:
        kind = AllowCapacityType if more.label == CAPACITY_TYPE else AllowValues
        yield kind(shortfall.node_pool, more)
    if shortfall.limits:
        now = cluster.snapshot.all(NodePool)[shortfall.node_pool].spec.limits
        yield RaiseNodePoolLimit(shortfall.node_pool, shortfall.limits, tuple(now.items()))
