"""Finds the causes that would still block a pod after the reported problem is fixed.

Some problems, such as an unbound claim, stop the scheduler before it evaluates any node, so its
message mentions nothing else. kschedx assumes that the problem is fixed, and checks the nodes
anyway.
"""

from kschedx.base.record import Record, replace
from kschedx.diagnosis.rejections.blockers import (
    Blocker,
    Combination,
    ReportedCause,
    blockers,
    causes_of,
    traces_of_all_nodes,
)
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.causes.optional import DEVICE_CLAIM_CAUSE
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.rules import HypotheticalRules, IgnoredRejection
from kschedx.replay.engine.traces import NodeTrace


class FurtherBlockers(Record):
    """What would block a pod once the problems that stop the scheduler early are fixed."""

    resolved: tuple[IgnoredRejection, ...]
    """The problems that are assumed to be fixed. The scheduler reports the first."""
    unknown_claims: tuple[str, ...]
    """The unbound PersistentVolumeClaims, of which it is unknown which nodes will reach them."""
    device_claims: tuple[str, ...]
    """The ResourceClaims that the check of the nodes leaves out."""
    node_count: int
    error: str
    """The scheduler's error message if it would fail; otherwise empty."""
    traces: tuple[NodeTrace, ...] = ()
    """The filter results of all nodes; empty if the scheduler would fail."""
    blockers: tuple[Blocker, ...] = ()
    combinations: tuple[Combination, ...] = ()

    @property
    def rejection(self) -> tuple[ReportedCause, ...]:
        """The problems that the scheduler would report after the first one is fixed."""
        return causes_of(ignored.rejection for ignored in self.resolved[1:])

    @property
    def refusing_count(self) -> int:
        """The number of nodes that would still reject the pod, not counting unchecked nodes."""
        # The outcomes above NOT_CHECKED are definite rejections.
        return sum(trace.outcome > FilterResult.NOT_CHECKED for trace in self.traces)


def find_further_blockers(hypothetical: HypotheticalRules, cluster: ClusterView) -> FurtherBlockers:
    """Find what else would block the pod once a problem such as an unbound claim is fixed.

    `hypothetical` holds the filter rules that would then apply. They are run on every node.
    """
    rules = hypothetical.rules
    resolved = hypothetical.ignored_rejections
    is_device_claim = {
        claim: _is_about_device_claim(ignored) for ignored in resolved for claim in ignored.claims
    }
    result = FurtherBlockers(
        resolved,
        unknown_claims=tuple(claim for claim in is_device_claim if not is_device_claim[claim]),
        device_claims=tuple(claim for claim in is_device_claim if is_device_claim[claim]),
        node_count=len(cluster.nodes),
        error=hypothetical.error,
    )
    if rules is None:  # the scheduler would end in an error, so no node can be checked
        return result
    try:
        by_node = rules.traces(cluster, every=True)
    except CycleError as error:
        return replace(result, error=str(error))
    traces = tuple(traces_of_all_nodes(by_node, rules.narrowing_plugins, cluster.nodes))
    node_blockers, combinations = blockers({trace.node: trace for trace in traces})
    return replace(result, traces=traces, blockers=node_blockers, combinations=combinations)


def _is_about_device_claim(resolved: IgnoredRejection) -> bool:
    return any(
        isinstance(cause, DEVICE_CLAIM_CAUSE.if_loaded) for cause in resolved.rejection.causes
    )
