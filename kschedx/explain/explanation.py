"""Explanation: why pods have no node, or why they are where they are."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from kschedx.api.pod import Pod
from kschedx.api.published import Hidden, NodeNames, published
from kschedx.api.record import Record, field, replace
from kschedx.api.words import listed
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
    """Why pods are where they are, or nowhere. All have the same causes as the first of them."""

    pods: tuple[PodReference, ...]
    situation: Situation
    state: Hidden[str]
    """ "is Pending"; `predicate` says why."""
    predicate: Hidden[str]
    """ "no node of 12 can take it"; empty if the state says it all."""
    scheduler: str
    """The scheduler that decides about the pods."""
    node_count: int
    summary: str = ""
    """The most important causes in one sentence; empty if the message says it all."""
    feasible: NodeNames = ()
    """The nodes that fit."""
    winners: NodeNames = ()
    """The node that the scheduler would choose; several if it may choose any of them."""
    sought: int | None = None
    """The real scheduler stops after finding this many nodes that fit; null: it checks all."""
    sought_by: str = ""
    """The scheduler's setting that limits this."""
    retry: str = ""
    """When the scheduler tries the pod again, if it fits now."""
    rejection: tuple[ReportedCause, ...] = ()
    """What holds or rejects the pod before any node is checked."""
    blockers: tuple[Blocker, ...] = ()
    """The causes that block nodes, the most important first."""
    combinations: tuple[Combination, ...] = ()
    """Nodes that several causes block at once."""
    fragmentation: tuple[Fragmentation, ...] = ()
    """Resources that are free in total, but not on a single node."""
    preemption: PreemptionSummary | None = None
    """Whether evicting pods would help; null if that was not tried."""
    scheduler_message: str = ""
    """The message that the scheduler itself writes; empty if the pod gets a node."""
    agreement: Agreement | None = None
    """The message recorded in the cluster, compared with the replay; null if not comparable."""
    agreements: Mapping[AgreementStatus, int] = field(default_factory=dict)
    """How the recorded messages of all these pods compare -> how many pods."""
    recorded: RecordedMessage | None = None
    """What the cluster's own scheduler said; null if the pod was replayed."""
    placement: Placement | None = None
    """The pod's node; null for a pod without one."""
    nomination: Nomination | None = None
    """The node that is reserved for the pod; null if there is none."""
    not_modelled: tuple[str, ...] = ()
    """Plugins and features that affect the pod and are not replayed."""
    otherwise: Explanation | None = None
    """What would happen if the scheduler tried the pod; null if it does."""
    also_blocked: AlsoBlocked | None = None
    """What would happen next if `rejection` were resolved; null if nodes are checked."""
    what_if: WhatIf = NOTHING
    """What the situation is based on, besides the causes."""
    scale_up: ScaleUp | None = None
    """What the autoscaler does; null if the pod needs no new node, or if there is no autoscaler."""
    fixes: Fixes | None = None
    """Null if none were searched."""
    requests: tuple[ResourceRequest, ...] = ()
    """What the pod requests, by resource; empty for a pod that has a node."""
    remarks: tuple[Remark, ...] = ()
    """Details about the causes, and what a snapshot cannot show."""
    nodes: tuple[NodeResult, ...] = ()
    """One per node with --nodes, else empty. First those that fit, then by number of causes."""

    @property
    def pod(self) -> PodReference:
        """The pod that was replayed for all of them."""
        return self.pods[0]

    @published
    def message(self) -> str:
        """The answer in one sentence."""
        why = f": {self.predicate}" if self.predicate else ""
        then = self.scale_up.headline if self.scale_up is not None and why else ""
        return f"{self.pod.key} {self.state}{why}{f', and {then}' if then else ''}"

    @published
    def waiting(self) -> str:
        """Whether to wait, and for what; empty for a pod that needs nothing else."""
        if self.scale_up is not None and self.scale_up.adds:
            return f"Wait: {self.scale_up.autoscaler} adds a node by itself"
        if self.scale_up is not None and self.scale_up.retries:
            return f"Waiting may help: {self.scale_up.autoscaler} tries again to add a node"
        if self.scale_up is not None and self.scale_up.undecided:
            return f"Waiting may help: {self.scale_up.autoscaler} may add a node"
        return self._waiting

    @property
    def resolves_itself(self) -> bool:
        """Whether waiting is enough, because the autoscaler adds a node or the scheduler preempts."""
        scale_up = self.scale_up
        if scale_up is not None and (scale_up.adds or scale_up.retries or scale_up.undecided):
            return bool(scale_up.adds)
        awaited = self._named_in_remarks("partners") or self._named_in_remarks("missing_nodes")
        return self.situation is Situation.PREEMPTION_WILL_HELP and not awaited

    def _named_in_remarks(self, fact: str) -> list[str]:
        return [name for remark in self.remarks for name in remark.facts.get(fact, ())]

    @property
    def _waiting(self) -> str:
        """The same without an autoscaler."""
        terminating = self.what_if.after_terminating
        if self.situation is Situation.WAITING_FOR_TERMINATING and terminating is not None:
            stuck = [p.pod.key for p in terminating.pods if (p.overdue_seconds or 0) > _PATIENCE]
            if stuck:
                return (
                    f"Waiting may not help: {listed(stuck)} should have ended long ago; ask whoever "
                    f"runs the nodes why the kubelet cannot stop {'it' if len(stuck) == 1 else 'them'}"
                )
        partners = self._named_in_remarks("partners")
        if partners:
            have = "has" if len(partners) == 1 else "have"
            return f"Waiting helps once {listed(partners)} {have} a node"
        missing = self._named_in_remarks("missing_nodes")
        if missing:
            return f"Waiting helps only if {listed(missing, 'or')} comes back"
        recovering = sorted({n for b in self.blockers if _recovers(b) for n in b.alone})
        if recovering and self.situation is Situation.FULL_NOW:
            nodes = listed(recovering, "or")
            return f"Waiting helps if {nodes} can be used again, or if other pods end"
        if self.blockers and all(_storage_is_full(blocker) for blocker in self.blockers):
            return "Waiting helps only if volumes are deleted, or storage is added"
        if self.situation in _WAITING:
            return f"{_WAITING[self.situation]}{self._but_lost}"
        if self.situation not in FITS_NO_NODE:
            return ""
        if recovering:
            return f"Waiting helps if {listed(recovering, 'or')} can be used again"
        return _waiting_for_devices(self.blockers) or "Waiting will not help"

    @property
    def _but_lost(self) -> str:
        """A warning if the scheduler evicts pods that do not come back."""
        if self.situation is not Situation.PREEMPTION_WILL_HELP or self.preemption is None:
            return ""
        lost = [victim.pod.key for victim in self.preemption.victims if not victim.pod.owner]
        return f", but nothing recreates {listed(lost)}" if lost else ""

    @property
    def predicate_for_all(self) -> str:
        """What `predicate` says, about all pods of the explanation."""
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
        """The node that the pod has, or that is reserved for it."""
        if self.placement is not None:
            yield from self.placement.paragraphs(ended=self.situation is Situation.FINISHED)
        if self.nomination is not None:
            yield from self.nomination.paragraphs()

    def details(self) -> Iterator[TopicParagraph]:
        """What explains the causes."""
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
        """Pods that leave by themselves, by preemption, or during the pod's own rollout."""
        terminating = self.what_if.after_terminating
        if terminating is not None and self.nomination is None:
            for pod in terminating.pods:
                yield Topic.WAITS_FOR, pod.message
        if self.preemption is not None:
            yield Topic.PREEMPTION, self.preemption.message
        stopped = self.what_if.outdated or self.what_if.deadlock
        if stopped is not None:
            yield Topic.ROLLOUT, f"{stopped.command} simulates it step by step"


_PATIENCE: Final = 300
"""Seconds after its grace period in which a pod may still end by itself."""
_WAITING: Final = {
    Situation.PREEMPTION_WILL_HELP: "Wait: the scheduler makes room by itself",
    Situation.WAITING_FOR_TERMINATING: "Wait until the pods in its way have terminated",
    Situation.FULL_NOW: "Waiting helps only if other pods end",
    Situation.PREEMPTION_BY_HAND: "Waiting helps only if other pods end",
}


def _storage_is_full(blocker: Blocker) -> bool:
    """Not if the driver does not say how much it has."""
    cause = blocker.cause
    return cause.code == StorageExhausted.code and cause.facts["capacities"] > 0


def _waiting_for_devices(blockers: Iterable[Blocker]) -> str:
    """If no pod uses a claim whose devices are out of reach, it gets others next time."""
    causes = [b.cause for b in blockers if b.cause.code == DevicesElsewhere.code]
    freed = sorted({cause.facts["claim"] for cause in causes if not cause.facts["pods"]})
    if not freed:
        return ""
    return f"Waiting may help: the scheduler frees the devices of {listed(freed)} and retries"


def _recovers(blocker: Blocker) -> bool:
    """Whether the nodes are cordoned or unhealthy, which may end."""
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
"""Pods that no scheduler tries any more."""


class FurtherReplays(Record):
    """What only further replays can show."""

    placement: Placement | None = None
    nomination: Nomination | None = None
    otherwise: Explanation | None = None
    also_blocked: AlsoBlocked | None = None
    fixes: Fixes | None = None
    what_if: WhatIf = NOTHING


def explain_recorded(pod: Pod, scheduler: str, *, forbidden: bool) -> Explanation:
    """What the cluster's own scheduler said about a pod that cannot be replayed without nodes.

    `forbidden`: the nodes are missing for lack of rights.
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
        state=state(Situation.NOT_CHECKED, pod, supposed=False),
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
    """Everything that one attempt shows. O(nodes)."""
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
    supposed = cluster.snapshot.supposed
    if situation in _IGNORED:
        volumes = placement.volumes if placement is not None else ()
        return Explanation(
            pods=(PodReference.of(pod),),
            situation=situation,
            state=state(situation, pod, supposed=supposed),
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
    waits_for_retry = situation is Situation.FITS_NOW and pod.metadata.uid and not supposed
    return Explanation(
        pods=(PodReference.of(pod),),
        situation=situation,
        state=state(situation, pod, supposed=supposed),
        predicate=predicate(situation, attempt, grouped, rejection, nomination),
        scheduler=attempt.scheduler,
        node_count=attempt.node_count,
        summary=summary(situation, evidence),
        feasible=attempt.feasible,
        winners=attempt.winners,
        sought=attempt.sought,
        sought_by=attempt.sought_by,
        retry=attempt.retry if waits_for_retry else "",
        rejection=rejection,
        blockers=grouped,
        combinations=combinations,
        fragmentation=fragmentations(attempt, cluster) if situation in FITS_NO_NODE else (),
        preemption=preemption,
        scheduler_message=attempt.message if served else "",
        agreement=compare(pod, Replayed.of(attempt, supposed=supposed)),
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
