"""AlsoBlocked: what would still block a pod after the first problem is solved.

For pods that are rejected before any node is checked; the scheduler's own message does not say it.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from kschedx.api.published import NodeNames, published
from kschedx.api.record import Record, replace
from kschedx.api.words import counted, listed
from kschedx.cluster.views import ClusterView, PodView
from kschedx.engine.causes.cause import Cause, Outcome
from kschedx.engine.causes.claims import (
    ClaimBeingDeleted,
    ClaimLost,
    ClaimNotFound,
    ClaimOfAnotherPod,
    EphemeralClaimPending,
    VolumeNotFound,
)
from kschedx.engine.causes.devices import (
    DeviceClaimBeingDeleted,
    DeviceClaimCause,
    DeviceClaimNotFound,
    DeviceClaimOfAnotherPod,
    DeviceClassNotFound,
    RequestNotSupported,
)
from kschedx.engine.plugin import CycleError
from kschedx.engine.rules import Resolved, Supposition
from kschedx.explain.blockers import (
    Blocker,
    Combination,
    NodeResult,
    ReportedCause,
    blockers,
    causes_of,
    node_results,
    traces_of_all,
)
from kschedx.explain.topic import Topic, TopicParagraph

_RESOLVED: Final[dict[type[Cause], str]] = {
    ClaimNotFound: "exists and is bound",
    EphemeralClaimPending: "exists and is bound",
    ClaimOfAnotherPod: "belongs to the pod",
    ClaimBeingDeleted: "is recreated",
    ClaimLost: "has a volume again",
    VolumeNotFound: "has a volume again",
    DeviceClaimNotFound: "exists",
    DeviceClaimBeingDeleted: "is recreated",
    DeviceClaimOfAnotherPod: "belongs to the pod",
    DeviceClassNotFound: "names a DeviceClass that exists",
    RequestNotSupported: "asks for nothing that the scheduler does not support",
}
_MOST_CAUSES: Final = 3
"""So many causes are named before the rest is counted."""


class AlsoBlocked(Record):
    """What would happen next if the causes in `rejection` of the explanation were resolved."""

    condition: str
    """ "once the claim is bound"."""
    supposes: tuple[str, ...]
    """What is assumed, such as "claim default/data is bound"."""
    unknown_claims: tuple[str, ...]
    """Claims that are not bound: which nodes can use their volumes is not known yet."""
    device_claims: tuple[str, ...]
    """Claims whose devices are not looked for: which nodes have them is not known yet."""
    rejection: tuple[ReportedCause, ...]
    """What else rejects the pod before any node is checked; assumed to be resolved as well."""
    node_count: int
    feasible: NodeNames = ()
    """Nodes that would fit."""
    refusing_count: int = 0
    """Nodes that would reject the pod; the others could not be checked."""
    blockers: tuple[Blocker, ...] = ()
    combinations: tuple[Combination, ...] = ()
    """Nodes that several causes block at once."""
    error: str = ""
    """The scheduler's own error, if it would fail."""
    nodes: tuple[NodeResult, ...] = ()
    """One per node with --nodes, else empty."""

    @published
    def message(self) -> str:
        """ "once the claim is bound, 2 of 3 nodes would still reject the pod: insufficient cpu"."""
        return f"{self.condition}, {'; '.join(self._outcome())}"

    def paragraphs(self) -> Iterator[TopicParagraph]:
        """What else has to be resolved, and what is not known before."""
        for cause in self.rejection:
            yield Topic.THEN, cause.message
        if self.unknown_claims:
            volumes = "volume is" if len(self.unknown_claims) == 1 else "volumes are"
            yield Topic.NOT_KNOWN, f"which nodes the pod can use until its {volumes} bound"
        if self.device_claims:
            yield (
                Topic.NOT_KNOWN,
                f"which nodes have devices for claim {listed(self.device_claims)}",
            )

    def _outcome(self) -> Iterator[str]:
        if self.error:
            yield f"the scheduler would fail with an internal error: {self.error}"
            return
        if self.feasible:
            have = "it has" if len(self.feasible) == 1 else "they have"
            devices = f" if {have} the devices" if self.device_claims else ""
            yield f"{listed(self.feasible)} would fit{devices}"
        if self.refusing_count:
            nodes = self._how_many(self.refusing_count)
            yield f"{nodes} would still reject the pod: {self._causes()}"
        unchecked = self.node_count - len(self.feasible) - self.refusing_count
        if unchecked:
            yield f"{self._how_many(unchecked)} could not be checked"

    def _how_many(self, count: int) -> str:
        if count < self.node_count:
            return f"{count} of {counted(self.node_count, 'node')}"
        return {1: "the only node", 2: "both nodes"}.get(count, f"all {count} nodes")

    def _causes(self) -> str:
        checked = [blocker for blocker in self.blockers if blocker.checked]
        causes = [
            f"{blocker.subject} on {len(blocker.nodes)}" if len(checked) > 1 else blocker.subject
            for blocker in checked[:_MOST_CAUSES]
        ]
        more = len(checked) - _MOST_CAUSES
        return ", ".join([*causes, f"and {counted(more, 'more cause')}"] if more > 0 else causes)


def also_blocked(
    supposition: Supposition, pod: PodView, cluster: ClusterView, *, with_nodes: bool = False
) -> AlsoBlocked:
    """Ask every rule that is left on every node. One pass over the nodes."""
    rules, resolved = supposition.rules, supposition.resolved
    assumed = dict(state for each in resolved for state in _states(each))
    claims = {claim: _is_of_devices(each) for each in resolved for claim in each.claims}
    supposes = tuple(f"{name} {state}" for name, state in assumed.items())
    only_claim = len(supposes) == len(claims) == 1
    next_up = AlsoBlocked(
        condition=f"once the claim {next(iter(assumed.values()))}"
        if only_claim
        else f"once {listed(supposes)}",
        supposes=supposes,
        unknown_claims=tuple(claim for claim, devices in claims.items() if not devices),
        device_claims=tuple(claim for claim, devices in claims.items() if devices),
        rejection=causes_of(each.rejection for each in resolved[1:]),
        node_count=len(cluster.nodes),
        error=supposition.error,
    )
    if rules is None:
        return next_up
    try:
        by_node = rules.traces(cluster, every=True)
    except CycleError as error:
        return replace(next_up, error=str(error))
    traces = list(traces_of_all(by_node, rules.narrowed_by, cluster.nodes))
    grouped, combinations = blockers(traces)
    return replace(
        next_up,
        feasible=tuple(trace.node for trace in traces if trace.outcome is Outcome.FITS),
        refusing_count=sum(trace.outcome > Outcome.NOT_CHECKED for trace in traces),
        blockers=grouped,
        combinations=combinations,
        nodes=node_results(traces, {}, pod, cluster) if with_nodes else (),
    )


def supposed(resolved: Resolved) -> Iterator[str]:
    """What is assumed, such as "claim default/data is bound"."""
    for name, state in _states(resolved):
        yield f"{name} {state}"


def _is_of_devices(resolved: Resolved) -> bool:
    return any(isinstance(cause, DeviceClaimCause) for cause in resolved.rejection.causes)


def _states(resolved: Resolved) -> Iterator[tuple[str, str]]:
    """Claim by claim and rule by rule: its name and its assumed state."""
    by_claim = {
        str(cause.facts().get("claim")): _RESOLVED.get(type(cause), "is bound")
        for cause in resolved.rejection.causes
    }
    for claim in resolved.claims:
        yield f"claim {claim}", by_claim[claim]
    for rule in resolved.rules:
        yield rule, "is ignored"
