"""Finds the causes that would still block a pod after the reported problem is fixed.

Some problems, such as an unbound claim, stop the scheduler before it evaluates any node, so its
message mentions nothing else. kschedx assumes that the problem is fixed, and checks the nodes
anyway. The result reads like "once the claim is bound, all 3 nodes would still reject the pod:
insufficient cpu".
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.deferred import ByClass, entry_for_class
from kschedx.base.record import Record, replace
from kschedx.base.words import format_all_nodes, format_count, inflect, join_names
from kschedx.diagnosis.rejections.blockers import (
    Blocker,
    Combination,
    NodeResult,
    ReportedCause,
    blockers,
    causes_of,
    node_results,
    traces_of_all_nodes,
)
from kschedx.diagnosis.topic import Topic, TopicParagraph
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes import claims
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.causes.optional import (
    DEVICE_CLAIM_BEING_DELETED,
    DEVICE_CLAIM_CAUSE,
    DEVICE_CLAIM_NOT_FOUND,
    DEVICE_CLAIM_OF_ANOTHER_POD,
    DEVICE_CLASS_NOT_FOUND,
    REQUEST_NOT_SUPPORTED,
)
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.rules import HypotheticalRules, IgnoredRejection

_STATE_ONCE_FIXED: Final[ByClass[str]] = {
    claims.ClaimNotFound: "exists and is bound",
    claims.EphemeralClaimPending: "exists and is bound",
    claims.ClaimOfAnotherPod: "belongs to the pod",
    claims.ClaimBeingDeleted: "is recreated",
    claims.ClaimLost: "has a volume again",
    claims.VolumeNotFound: "has a volume again",
    DEVICE_CLAIM_NOT_FOUND: "exists",
    DEVICE_CLAIM_BEING_DELETED: "is recreated",
    DEVICE_CLAIM_OF_ANOTHER_POD: "belongs to the pod",
    DEVICE_CLASS_NOT_FOUND: "names a DeviceClass that exists",
    REQUEST_NOT_SUPPORTED: "asks for nothing that the scheduler does not support",
}
"""For each problem of a claim, the words that describe the claim once the problem is fixed."""
_MAX_CAUSES: Final = 3
"""The maximum number of causes to name in the message; the rest are only counted."""


class AlsoBlocked(Record):
    """The expected result once the problem in `rejection`, such as an unbound claim, is fixed."""

    condition: str
    """A phrase that says what is assumed to be fixed, such as "once the claim is bound"."""
    supposes: tuple[str, ...]
    """The assumptions made, such as "claim default/data is bound"."""
    unknown_claims: tuple[str, ...]
    """The pod's unbound PersistentVolumeClaims.

    It is unknown which nodes will reach their volumes.
    """
    device_claims: tuple[str, ...]
    """The ResourceClaims that this check leaves out.

    It is unknown which nodes have their devices.
    """
    rejection: tuple[ReportedCause, ...]
    """Further problems that the scheduler would report after the first one is fixed.

    Each rejects the pod before any node is checked. The results for the nodes assume that these
    problems are fixed too.
    """
    node_count: int
    feasible: tuple[str, ...] = ()
    """Names of the nodes that the pod would fit."""
    refusing_count: int = 0
    """The number of nodes that would still reject the pod, not counting unchecked nodes."""
    blockers: tuple[Blocker, ...] = ()
    combinations: tuple[Combination, ...] = ()
    """Groups of nodes that are blocked by the same combination of several causes."""
    error: str = ""
    """The scheduler's error message if it would fail; otherwise empty."""
    nodes: tuple[NodeResult, ...] = ()
    """The result for each node if --nodes is given; otherwise empty."""

    @property
    def message(self) -> str:
        """The result in one sentence, such as "once the claim is bound, n1 would fit"."""
        return f"{self.condition}, {'; '.join(self._outcome_clauses())}"

    def paragraphs(self) -> Iterator[TopicParagraph]:
        """Yield paragraphs on the further causes to fix, and on what is still unknown."""
        for cause in self.rejection:
            yield Topic.THEN, cause.message
        yield Topic.THEN, self.message
        if self.unknown_claims:
            volumes = inflect(len(self.unknown_claims), "volume is", "volumes are")
            yield Topic.NOT_KNOWN, f"which nodes the pod can use until its {volumes} bound"
        if self.device_claims:
            names = join_names(self.device_claims)
            yield Topic.NOT_KNOWN, f"which nodes have devices for claim {names}"

    def _outcome_clauses(self) -> Iterator[str]:
        """Yield clauses on the nodes that would fit, would reject the pod, or are unchecked."""
        if self.error:
            yield f"the scheduler would fail with an internal error: {self.error}"
            return
        if self.feasible:
            have = inflect(len(self.feasible), "it has", "they have")
            devices = f" if {have} the devices" if self.device_claims else ""
            yield f"{join_names(self.feasible)} would fit{devices}"
        if self.refusing_count:
            nodes = self._format_node_count(self.refusing_count)
            yield f"{nodes} would still reject the pod: {self._describe_causes()}"
        unchecked = self.node_count - len(self.feasible) - self.refusing_count
        if unchecked:
            yield f"{self._format_node_count(unchecked)} could not be checked"

    def _format_node_count(self, count: int) -> str:
        """Return words such as "2 of 5 nodes" or "all 5 nodes"."""
        if count < self.node_count:
            return f"{count} of {format_count(self.node_count, 'node')}"
        return format_all_nodes(count)

    def _describe_causes(self) -> str:
        """List the main causes, each with its number of nodes if there are several causes."""
        checked = [blocker for blocker in self.blockers if blocker.checked]
        causes = [
            f"{blocker.subject} on {len(blocker.nodes)}" if len(checked) > 1 else blocker.subject
            for blocker in checked[:_MAX_CAUSES]
        ]
        if more := checked[_MAX_CAUSES:]:
            causes.append(f"and {format_count(len(more), 'more cause')}")
        return ", ".join(causes)


def also_blocked(
    hypothetical: HypotheticalRules, pod: PodView, cluster: ClusterView, *, with_nodes: bool = False
) -> AlsoBlocked:
    """Find what else would block the pod once a problem such as an unbound claim is fixed.

    `hypothetical` holds the filter rules that would then apply. They are run on every node. If
    `with_nodes` is set, the result for each node is included.
    """
    rules = hypothetical.rules
    resolved = hypothetical.ignored_rejections
    state_by_name = dict(state for ignored in resolved for state in _assumed_states(ignored))
    is_device_claim = {
        claim: _is_about_device_claim(ignored) for ignored in resolved for claim in ignored.claims
    }
    supposes = tuple(f"{name} {state}" for name, state in state_by_name.items())
    condition = join_names(supposes)
    if len(supposes) == len(is_device_claim) == 1:  # a single claim needs no name
        [state] = state_by_name.values()
        condition = f"the claim {state}"
    result = AlsoBlocked(
        condition=f"once {condition}",
        supposes=supposes,
        unknown_claims=tuple(claim for claim in is_device_claim if not is_device_claim[claim]),
        device_claims=tuple(claim for claim in is_device_claim if is_device_claim[claim]),
        # The first rejection is the problem that the scheduler reports.
        rejection=causes_of(ignored.rejection for ignored in resolved[1:]),
        node_count=len(cluster.nodes),
        error=hypothetical.error,
    )
    if rules is None:  # the scheduler would end in an error, so no node can be checked
        return result
    try:
        by_node = rules.traces(cluster, every=True)
    except CycleError as error:
        return replace(result, error=str(error))
    traces = list(traces_of_all_nodes(by_node, rules.narrowing_plugins, cluster.nodes))
    node_blockers, combinations = blockers({trace.node: trace for trace in traces})
    return replace(
        result,
        feasible=tuple(trace.node for trace in traces if trace.outcome is FilterResult.FITS),
        # The outcomes above NOT_CHECKED are definite rejections.
        refusing_count=sum(trace.outcome > FilterResult.NOT_CHECKED for trace in traces),
        blockers=node_blockers,
        combinations=combinations,
        nodes=node_results(traces, {}, pod, cluster) if with_nodes else (),
    )


def describe_as_fixed(resolved: IgnoredRejection) -> Iterator[str]:
    """Yield phrases that describe a pod's problem as fixed."""
    for name, state in _assumed_states(resolved):
        yield f"{name} {state}"


def _is_about_device_claim(resolved: IgnoredRejection) -> bool:
    return any(
        isinstance(cause, DEVICE_CLAIM_CAUSE.if_loaded) for cause in resolved.rejection.causes
    )


def _assumed_states(resolved: IgnoredRejection) -> Iterator[tuple[str, str]]:
    """Yield (subject, state) pairs that describe a pod's problem as fixed.

    For example, yield ("claim default/data", "is bound") if `resolved` is about an unbound claim.
    There is one pair for each claim or plugin that is ignored.
    """
    state_by_claim = {}
    for cause in resolved.rejection.causes:
        state = entry_for_class(type(cause), _STATE_ONCE_FIXED) or "is bound"
        state_by_claim[str(cause.facts().get("claim"))] = state
    for claim in resolved.claims:
        yield f"claim {claim}", state_by_claim[claim]
    for rule in resolved.skipped_plugins:
        yield rule, "is ignored"
