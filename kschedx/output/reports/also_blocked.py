"""Says what would still block a pod after the reported problem is fixed.

The result reads like "once the claim is bound, all 3 nodes would still reject the pod:
insufficient cpu". The nodes are checked in `diagnosis/rejections/further_blockers.py`.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.deferred import ByClass, entry_for_class
from kschedx.base.record import Record
from kschedx.base.words import format_all_nodes, format_count, inflect, join_names
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.rejections.blockers import Blocker, Combination, ReportedCause
from kschedx.diagnosis.topic import Topic, TopicParagraph
from kschedx.output.markers import NodeNames, published
from kschedx.output.reports.node_results import NodeResult, node_results
from kschedx.replay.engine.causes import claims
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.causes.optional import (
    DEVICE_CLAIM_BEING_DELETED,
    DEVICE_CLAIM_NOT_FOUND,
    DEVICE_CLAIM_OF_ANOTHER_POD,
    DEVICE_CLASS_NOT_FOUND,
    REQUEST_NOT_SUPPORTED,
)
from kschedx.replay.engine.rules import IgnoredRejection

_STATE_ONCE_FIXED: Final[ByClass[str]] = frozendict() | {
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
    feasible: NodeNames = ()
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

    @published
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


def also_blocked(evidence: Evidence, *, with_nodes: bool) -> AlsoBlocked | None:
    """Put the pod's further blockers into words; None unless it is rejected before any node.

    `with_nodes` adds the result for each node.
    """
    further = evidence.further_blockers
    if further is None:
        return None
    shown_traces = further.traces if with_nodes else ()
    state_by_name = dict(state for fixed in further.resolved for state in _assumed_states(fixed))
    supposes = tuple(f"{name} {state}" for name, state in state_by_name.items())
    condition = join_names(supposes)
    claim_count = len({*further.unknown_claims, *further.device_claims})
    if len(supposes) == claim_count == 1:  # a single claim needs no name
        [state] = state_by_name.values()
        condition = f"the claim {state}"
    return AlsoBlocked(
        condition=f"once {condition}",
        supposes=supposes,
        unknown_claims=further.unknown_claims,
        device_claims=further.device_claims,
        rejection=further.rejection,
        node_count=further.node_count,
        feasible=tuple(
            trace.node for trace in further.traces if trace.outcome is FilterResult.FITS
        ),
        refusing_count=further.refusing_count,
        blockers=further.blockers,
        combinations=further.combinations,
        error=further.error,
        nodes=node_results(shown_traces, {}, evidence.attempt.pod, evidence.cluster),
    )


def describe_as_fixed(resolved: IgnoredRejection) -> Iterator[str]:
    """Yield phrases that describe a pod's problem as fixed."""
    for name, state in _assumed_states(resolved):
        yield f"{name} {state}"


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
