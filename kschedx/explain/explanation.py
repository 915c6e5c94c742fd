"""The explanation of why a pod is pending.

For a pod that is already assigned to a node, it describes the pod's state on that node.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from kschedx.api.pod import Pod
from kschedx.api.published import Hidden, NodeNames, published
from kschedx.api.record import Record, field, replace
from kschedx.api.words import join_names
from kschedx.cluster.references import PodReference
from kschedx.cluster.views import ClusterView
from kschedx.ecosystem.taints import STARTING, UNHEALTHY
from kschedx.engine.attempt import Attempt
from kschedx.engine.causes.claims import StorageExhausted
from kschedx.engine.causes.devices import DevicesElsewhere
from kschedx.engine.causes.placement import NodeCordoned, UntoleratedTaint
from kschedx.engine.verdict import NodeTrace
from kschedx.explain.agreement import Agreement, AgreementStatus, Replayed, compare
from kschedx.explain.also_blocked import AlsoBlocked
from kschedx.explain.blockers import (
    Blocker,
    Combination,
    NodeResult,
    ReportedCause,
    blockers_of_all,
    causes_of,
    node_results,
    traces_of_all,
)
from kschedx.explain.evidence import Evidence
from kschedx.explain.placement import Nomination, Placement
from kschedx.explain.preemption_summary import PreemptionSummary, summarize
from kschedx.explain.recorded import RecordedMessage, recorded_message
from kschedx.explain.remark import Remark
from kschedx.explain.remarks import remarks
from kschedx.explain.requests import (
    Fragmentation,
    ResourceRequest,
    fragmentations,
    resource_requests,
)
from kschedx.explain.scale_up import ScaleUp
from kschedx.explain.situation import FITS_NO_NODE, Situation, situation_of
from kschedx.explain.summary import placed_summary, predicate, state, summary
from kschedx.explain.topic import Topic, TopicParagraph
from kschedx.explain.volume_remarks import placed_remarks
from kschedx.explain.what_if import NOTHING, WhatIf
from kschedx.fixes.fix import Fixes


class Explanation(Record):
    """The explanation of a pod's scheduling state, such as why it is pending.

    Pods that are blocked by the same causes share one explanation.
    """

    pods: tuple[PodReference, ...]
    situation: Situation
    state: Hidden[str]
    """The pod's state as a phrase, such as "is Pending"."""
    predicate: Hidden[str]
    """The reason for the state, such as "no node of 12 can take it"; may be empty."""
    scheduler: str
    """The name of the scheduler that handles the pods."""
    node_count: int
    summary: str = ""
    """The most important causes in one sentence; empty if `message` already covers them."""
    feasible: NodeNames = ()
    """Names of the nodes that the pod fits."""
    winners: NodeNames = ()
    """Names of the nodes that the scheduler may choose for the pod.

    There are several if the nodes tie.
    """
    sought: int | None = None
    """The number of feasible nodes after which the real scheduler stops searching.

    It is null if the scheduler checks all nodes.
    """
    sought_by: str = ""
    """The scheduler setting that limits how many feasible nodes it searches for."""
    retry: str = ""
    """A phrase that says when the scheduler retries the pod; set only if the pod fits now."""
    rejection: tuple[ReportedCause, ...] = ()
    """The causes that keep the pod out of the queue or reject it before any node is checked."""
    blockers: tuple[Blocker, ...] = ()
    """The causes that block nodes, the most important first."""
    combinations: tuple[Combination, ...] = ()
    """Groups of nodes that are blocked by the same combination of several causes."""
    fragmentation: tuple[Fragmentation, ...] = ()
    """The resources that are free in sufficient total, but are spread over too many nodes.

    No single node has enough of them for the pod.
    """
    preemption: PreemptionSummary | None = None
    """The result of trying to fit the pod by evicting others; null if that was not tried."""
    scheduler_message: str = ""
    """The FailedScheduling message that the scheduler would write; empty if the pod fits."""
    agreement: Agreement | None = None
    """The comparison of the cluster's recorded message with kschedx's; null if none was made."""
    agreements: Mapping[AgreementStatus, int] = field(default_factory=dict)
    """The number of pods for each result of comparing the scheduler messages.

    The message that the real scheduler recorded for a pod is compared with the one kschedx
    computes.
    """
    recorded: RecordedMessage | None = None
    """The message that the cluster's scheduler recorded for the pod.

    It is set only if kschedx cannot evaluate the pod itself, and is null otherwise.
    """
    placement: Placement | None = None
    """The pod's state on its node; null if the pod has no node."""
    nomination: Nomination | None = None
    """The pod's nominated node; null if it has none."""
    not_modelled: tuple[str, ...] = ()
    """Plugins and features that affect the pod but that kschedx does not model."""
    otherwise: Explanation | None = None
    """The result that the pod would get if the scheduler tried to place it.

    It is set only for a pod that the scheduler skips, such as one with a scheduling gate.
    """
    also_blocked: AlsoBlocked | None = None
    """The expected result once the causes in `rejection` are fixed.

    It is null unless the pod is rejected before any node is checked.
    """
    what_if: WhatIf = NOTHING
    """The results of scheduling the pod again with certain other pods removed.

    For example, the terminating pods are removed. The results help to determine `situation`.
    """
    scale_up: ScaleUp | None = None
    """How the node autoscaler is expected to react to the pending pod.

    It is null if the cluster has no autoscaler, or if the pod needs no new node.
    """
    fixes: Fixes | None = None
    """The changes that would let the pod run; null if no search for fixes was made."""
    requests: tuple[ResourceRequest, ...] = ()
    """The pod's resource requests; empty if the pod already has a node."""
    remarks: tuple[Remark, ...] = ()
    """Further details about the causes, and notes on what a snapshot cannot show."""
    nodes: tuple[NodeResult, ...] = ()
    """The result for each node if --nodes is given; otherwise empty.

    Nodes that fit come first, then those with the fewest causes.
    """

    @property
    def pod(self) -> PodReference:
        """The pod that was evaluated to represent all pods of this explanation."""
        return self.pods[0]

    @published
    def message(self) -> str:
        """The pod's state and the reason for it, in one sentence."""
        why = f": {self.predicate}" if self.predicate else ""
        then = self.scale_up.headline if self.scale_up is not None and why else ""
        return f"{self.pod.key} {self.state}{why}{f', and {then}' if then else ''}"

    @published
    def waiting(self) -> str:
        """Advice on whether the pod may be scheduled if the user just waits, and why.

        An example is "Wait: Karpenter adds a node by itself". Empty if there is no such advice.
        """
        if self.scale_up is not None and self.scale_up.adds:
            return f"Wait: {self.scale_up.autoscaler} adds a node by itself"
        if self.scale_up is not None and self.scale_up.retries:
            return f"Waiting may help: {self.scale_up.autoscaler} tries again to add a node"
        if self.scale_up is not None and self.scale_up.undecided:
            return f"Waiting may help: {self.scale_up.autoscaler} may add a node"
        return self._waiting

    @property
    def resolves_itself(self) -> bool:
        """Whether the pod will be scheduled without any action by the user.

        This is the case if the autoscaler will add a node, or if the scheduler will preempt other
        pods.
        """
        scale_up = self.scale_up
        if scale_up is not None and (scale_up.adds or scale_up.retries or scale_up.undecided):
            return bool(scale_up.adds)
        awaited = self._named_in_remarks("partners") or self._named_in_remarks("missing_nodes")
        return self.situation is Situation.PREEMPTION_WILL_HELP and not awaited

    def _named_in_remarks(self, fact: str) -> list[str]:
        return [name for remark in self.remarks for name in remark.facts.get(fact, ())]

    @property
    def _waiting(self) -> str:
        """Advice on whether the pod may be scheduled if the user just waits.

        Nodes that an autoscaler may add are not considered.
        """
        terminating = self.what_if.after_terminating
        if self.situation is Situation.WAITING_FOR_TERMINATING and terminating is not None:
            stuck = [
                p.pod.key
                for p in terminating.pods
                if (p.overdue_seconds or 0) > _STUCK_AFTER_SECONDS
            ]
            if stuck:
                return (
                    f"Waiting may not help: {join_names(stuck)} should have ended long ago; ask whoever "
                    f"runs the nodes why the kubelet cannot stop {'it' if len(stuck) == 1 else 'them'}"
                )
        partners = self._named_in_remarks("partners")
        if partners:
            have = "has" if len(partners) == 1 else "have"
            return f"Waiting helps once {join_names(partners)} {have} a node"
        missing = self._named_in_remarks("missing_nodes")
        if missing:
            return f"Waiting helps only if {join_names(missing, 'or')} comes back"
        recovering = sorted({n for b in self.blockers if _may_recover(b) for n in b.alone})
        if recovering and self.situation is Situation.FULL_NOW:
            nodes = join_names(recovering, "or")
            return f"Waiting helps if {nodes} can be used again, or if other pods end"
        if self.blockers and all(_storage_is_full(blocker) for blocker in self.blockers):
            return "Waiting helps only if volumes are deleted, or storage is added"
        if self.situation in _WAITING:
            return f"{_WAITING[self.situation]}{self._lost_pods_warning}"
        if self.situation not in FITS_NO_NODE:
            return ""
        if recovering:
            return f"Waiting helps if {join_names(recovering, 'or')} can be used again"
        return _waiting_for_devices(self.blockers) or "Waiting will not help"

    @property
    def _lost_pods_warning(self) -> str:
        """A warning to append if preemption would evict pods that no controller recreates."""
        if self.situation is not Situation.PREEMPTION_WILL_HELP or self.preemption is None:
            return ""
        lost = [victim.pod.key for victim in self.preemption.victims if not victim.pod.owner]
        return f", but nothing recreates {join_names(lost)}" if lost else ""

    @property
    def predicate_for_all(self) -> str:
        """The reason for the pods' state, worded to apply to all pods of the explanation."""
        if self.situation is Situation.FITS_NOW:
            return f"fits now: {self.predicate}"
        if self.situation is Situation.VOLUME_ELSEWHERE:
            return f"{self.state}: {self.predicate}"
        if len(self.pods) > 1 and self.situation in FITS_NO_NODE:
            if self.node_count == 1:
                return "they do not fit the only node"
            return f"they fit none of {self.node_count} nodes"
        return self.predicate

    def place(self) -> Iterator[TopicParagraph]:
        """Yield paragraphs about the pod's assigned or nominated node."""
        if self.placement is not None:
            yield from self.placement.paragraphs(ended=self.situation is Situation.FINISHED)
        if self.nomination is not None:
            yield from self.nomination.paragraphs()

    def details(self) -> Iterator[TopicParagraph]:
        """Yield paragraphs with further details, such as remarks and the scheduler's message."""
        for resource in self.fragmentation:
            yield Topic.ROOM, resource.message
        for remark in self.remarks:
            yield Topic.DETAILS, remark.message
        if self.also_blocked is not None:
            yield from self.also_blocked.paragraphs()
        yield from self._other_pods()
        if self.scheduler_message:
            yield Topic.SCHEDULER, self.scheduler_message
        if self.agreement is not None and self.agreement.difference:
            differs = self.agreement.status is AgreementStatus.DIFFERS
            yield Topic.DIFFERS if differs else Topic.NOT_COMPARED, self.agreement.difference
        if self.retry:
            yield Topic.RETRY, self.retry
        has_spoken = self.agreement is not None and self.agreement.recorded
        if self.situation is Situation.SCHEDULER_NOT_SERVED and not has_spoken:
            yield Topic.NOT_KNOWN, "whether a scheduler with this name is running"
        if self.not_modelled:
            yield Topic.NOT_REPLAYED, f"{', '.join(self.not_modelled)}; this answer ignores them"

    def _other_pods(self) -> Iterator[TopicParagraph]:
        """Yield paragraphs about other pods that affect this one.

        These are terminating pods, victims of preemption, and pods that block a rollout.
        """
        terminating = self.what_if.after_terminating
        if terminating is not None and self.nomination is None:
            for pod in terminating.pods:
                yield Topic.WAITS_FOR, pod.message
        if self.preemption is not None:
            yield Topic.PREEMPTION, self.preemption.message
        stopped = self.what_if.outdated or self.what_if.deadlock
        if stopped is not None:
            yield Topic.ROLLOUT, f"{stopped.command} simulates it step by step"


_STUCK_AFTER_SECONDS: Final = 300
"""Seconds past its grace period after which a terminating pod is considered stuck."""
_WAITING: Final = {
    Situation.PREEMPTION_WILL_HELP: "Wait: the scheduler makes room by itself",
    Situation.WAITING_FOR_TERMINATING: "Wait until the pods in its way have terminated",
    Situation.FULL_NOW: "Waiting helps only if other pods end",
    Situation.PREEMPTION_BY_HAND: "Waiting helps only if other pods end",
}


def _storage_is_full(blocker: Blocker) -> bool:
    """Return whether the pod is blocked because the storage for its volume is too full.

    Return False if the CSI driver reports no capacity for the node at all.
    """
    cause = blocker.cause
    return cause.code == StorageExhausted.code and cause.facts["capacities"] > 0


def _waiting_for_devices(blockers: Iterable[Blocker]) -> str:
    """Return advice to wait if the scheduler will allocate other devices to a claim.

    This happens if nodes cannot access the devices of a ResourceClaim that no pod uses. The
    scheduler then frees those devices and tries again. In all other cases, return "".
    """
    causes = [b.cause for b in blockers if b.cause.code == DevicesElsewhere.code]
    freed = sorted({cause.facts["claim"] for cause in causes if not cause.facts["pods"]})
    if not freed:
        return ""
    return f"Waiting may help: the scheduler frees the devices of {join_names(freed)} and retries"


def _may_recover(blocker: Blocker) -> bool:
    """Return whether the cause may be temporary: nodes are cordoned, unhealthy or starting."""
    key = blocker.cause.facts.get("key", "")
    return blocker.cause.code in (NodeCordoned.code, UntoleratedTaint.code) and (
        not key or key.startswith(UNHEALTHY) or key.endswith(STARTING)
    )


_IGNORED: Final = (
    Situation.BEING_DELETED,
    Situation.ALREADY_PLACED,
    Situation.VOLUME_ELSEWHERE,
    Situation.FINISHED,
)
"""The situations in which no scheduler tries the pod any more."""


class FurtherReplays(Record):
    """The results of extra scheduler runs that an explanation needs, such as what-if checks."""

    placement: Placement | None = None
    nomination: Nomination | None = None
    otherwise: Explanation | None = None
    also_blocked: AlsoBlocked | None = None
    fixes: Fixes | None = None
    what_if: WhatIf = NOTHING


def explain_recorded(pod: Pod, scheduler: str, *, forbidden: bool) -> Explanation:
    """Explain a pod using only the scheduler's message in the pod's status.

    This is used if the snapshot has no nodes. `forbidden` means that the nodes are missing because
    the user may not list them.
    """
    recorded = recorded_message(pod)
    lacks = "no nodes" if recorded is not None else "neither nodes nor a message of the scheduler"
    predicate = f"not replayed, because the snapshot contains {lacks}"
    if forbidden:
        predicate = "its scheduler has recorded no reason"
        if recorded is not None and recorded.reasons:
            predicate = f"its scheduler reports {recorded.summary}"
    return Explanation(
        pods=(PodReference.of(pod),),
        situation=Situation.NOT_CHECKED,
        state=state(Situation.NOT_CHECKED, pod, has_what_if_changes=False),
        predicate=predicate,
        scheduler=scheduler,
        node_count=0,
        recorded=recorded,
    )


def explain(
    attempt: Attempt,
    cluster: ClusterView,
    further: FurtherReplays = FurtherReplays(),  # noqa: B008 - immutable
    *,
    with_nodes: bool = False,
) -> Explanation:
    """Build the explanation of one scheduling attempt.

    `further` holds the results of extra scheduler runs, such as the search for fixes. If
    `with_nodes` is set, the result for each node is included. Runs in O(nodes).
    """
    pod, nomination = attempt.pod.pod, further.nomination
    preemption = summarize(attempt, cluster)
    placement = further.placement
    evidence = Evidence(
        attempt,
        cluster,
        preemption,
        further.what_if,
        placement,
        nomination,
        further.also_blocked,
    )
    situation = situation_of(evidence)
    has_what_if_changes = cluster.snapshot.has_what_if_changes
    if situation in _IGNORED:
        volumes = placement.volumes if placement is not None else ()
        return Explanation(
            pods=(PodReference.of(pod),),
            situation=situation,
            state=state(situation, pod, has_what_if_changes=has_what_if_changes),
            predicate=volumes[0].message
            if volumes
            else predicate(situation, attempt, (), (), None),
            scheduler=attempt.scheduler,
            node_count=attempt.node_count,
            summary=placed_summary(situation, pod, placement),
            placement=placement,
            fixes=further.fixes,
            remarks=() if volumes else placed_remarks(pod, cluster),
        )
    before_nodes = attempt.held or attempt.prefilter
    rejection = causes_of([before_nodes] if before_nodes is not None else [])
    by_node: Mapping[str, NodeTrace] = {}
    names: Iterable[str] = ()
    if before_nodes is None and not attempt.error:
        by_node = attempt.traces
        names = by_node if attempt.narrowed_to is None else cluster.nodes
    traces = traces_of_all(by_node, attempt.narrowed_by, names)
    grouped, combinations = blockers_of_all(by_node, attempt.narrowed_by, names)
    evidence = replace(evidence, blockers=grouped)
    served = situation is not Situation.SCHEDULER_NOT_SERVED
    waits_for_retry = (
        situation is Situation.FITS_NOW and pod.metadata.uid and not has_what_if_changes
    )
    return Explanation(
        pods=(PodReference.of(pod),),
        situation=situation,
        state=state(situation, pod, has_what_if_changes=has_what_if_changes),
        predicate=predicate(situation, attempt, grouped, rejection, nomination),
        scheduler=attempt.scheduler,
        node_count=attempt.node_count,
        summary=summary(situation, evidence),
        feasible=attempt.feasible,
        winners=attempt.winners,
        sought=attempt.nodes_to_find,
        sought_by=attempt.nodes_to_find_setting,
        retry=attempt.retry if waits_for_retry else "",
        rejection=rejection,
        blockers=grouped,
        combinations=combinations,
        fragmentation=fragmentations(attempt, cluster) if situation in FITS_NO_NODE else (),
        preemption=preemption,
        scheduler_message=attempt.message if served else "",
        agreement=compare(pod, Replayed.of(attempt, has_what_if_changes=has_what_if_changes)),
        nomination=nomination,
        not_modelled=attempt.not_modelled,
        otherwise=further.otherwise,
        also_blocked=further.also_blocked,
        what_if=further.what_if,
        fixes=further.fixes,
        requests=resource_requests(attempt.pod),
        remarks=remarks(attempt, cluster),
        nodes=node_results(traces, attempt.scores, attempt.pod, cluster) if with_nodes else (),
    )
