"""The diagnoses for a Pending pod that needs what old or terminating pods still hold.

For example, the new pod of a rollout needs the GPU of the old pod, which stays until the new one is
Ready. Each class recognizes one such problem in the `Evidence`, which has the scheduler's replayed
attempt and *what-if* results, such as whether the pod fits without the old pods. `reason` is the
clause for the answer's first sentence, `rows` are the labelled lines below it, and `outlook` says
what happens if nobody acts.

`evidence.shortage` is about the usable nodes that lack room. Its `short_on_all_nodes` has the
resources that all of them lack, and its `other_rejection_groups` the usable nodes that reject the
pod for another cause. A nomination's `victims` are the pods of lower priority that terminate on the
nominated node, and its `then` has the causes that remain there once the terminating pods are gone.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Self

from kschedx.base.words import format_count, inflect, join_best_node_names, join_few_names
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.neighbours.scope import (
    causes_on_all_available_nodes,
    describe_location,
    host_port_origin_clause,
    is_sibling,
    look_up_pods,
    node_of,
    rejection_groups_of,
    term_selects_pod,
    topology_noun,
    workload_rows,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import Outlook, simulated_outlook, waiting_outlook
from kschedx.diagnosis.forecasts.preemption_rows import name_pods
from kschedx.diagnosis.leads.waits import finalizer_needs
from kschedx.diagnosis.rejections.funnel import FunnelStage
from kschedx.diagnosis.rejections.node_rows import node_rows, rejection_rows
from kschedx.diagnosis.resources.rows import needs_row, room_rows
from kschedx.diagnosis.situation import FITS_NO_NODE, Situation
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.clock import format_age, format_duration
from kschedx.model.cluster.scheduling.accounting import is_extended_resource
from kschedx.model.cluster.scheduling.placement import HOSTNAME
from kschedx.model.cluster.status.needs import RETRY_SECONDS, Need
from kschedx.model.cluster.status.readiness import is_dead
from kschedx.model.cluster.workloads.ownership import is_one_per_node, rollable_owner
from kschedx.replay.engine.causes import neighbours, room
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.optional import TOO_FEW_DEVICES
from kschedx.replay.engine.causes.room import InsufficientResource, TooManyPods
from kschedx.rows.row import Label, Row
from kschedx.rows.workloads import max_unavailable_row
lazy from kschedx.diagnosis.diagnoses.neighbours.spread import empty_tainted_nodes


class RolloutStuck(Diagnosis):
    """A Deployment's rollout is deadlocked: the new pod needs something that the old pods hold.

    The Deployment keeps the old pods until the new one is Ready. They may hold room on a full
    cluster, a GPU, a host port, a claim, or the only nodes that anti-affinity allows.
    """

    code = "rollout-stuck"
    may_need_nodes = True
    helps = (
        "Let the rollout stop an old pod first with maxSurge 0 and maxUnavailable 1, "
        "or add a node. With one replica, the first means downtime."
    )

    deployment: str
    node: str
    """The node that the pod would get without the old pods."""
    cause: str
    """Why `node` rejects the new pod while the old pods run, as a cause code."""
    old_pods: tuple[str, ...]
    max_unavailable: int
    domains: int = 0
    """The number of nodes or zones, if anti-affinity needs one per replica and there are too few.

    For 3 replicas that must be in different zones of a cluster with 2 zones, it is 2. Otherwise it
    is 0.
    """

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        deadlock = evidence.what_if.deadlock
        if deadlock is None or evidence.situation is not Situation.ROLLOUT_DEADLOCK:
            return None
        if (
            evidence.gets_new_node or evidence.recovery_forecast
        ):  # a new node or pod ends the deadlock
            return None
        node = deadlock.nodes[0]
        pods = tuple(pod.key for pod in deadlock.pods)
        causes = evidence.causes.by_node.get(node)
        if not causes:
            return None
        code = _main_cause(causes).code
        domains = _count_domains_if_too_few(evidence)
        return cls(deadlock.workload.name, node, code, pods, deadlock.max_unavailable, domains)

    def _blocking_cause(self, evidence: Evidence) -> Cause:
        """Return why `node` rejects the new pod while the old pods run."""
        return _main_cause(evidence.causes.by_node[self.node])

    def reason(self, evidence: Evidence) -> str:
        count = len(self.old_pods)
        old_pods = f"the old {inflect(count, 'pod', 'pods')} of its rollout"
        old_pods_hold = f"{old_pods} {inflect(count, 'holds', 'hold')}"
        match cause := self._blocking_cause(evidence):
            case InsufficientResource(resource=resource) if is_extended_resource(resource):
                return self._extended_resource_clause(resource, old_pods_hold, evidence)
            case room.HostPortTaken(port=port):
                return f"{old_pods_hold} host port {port}"
            case room.ClaimInUse(claim=claim):
                return f"{old_pods_hold} claim {evidence.relative_name(claim)}"
            case neighbours.PodAntiAffinityConflict() | neighbours.RepelledByPod():
                text = f"anti-affinity keeps it away from {old_pods}"
                if self.domains:
                    text += f", and it has more replicas than {topology_noun(cause.topology_key)}s"
                return text
            case neighbours.SkewTooLarge():
                return _spread_clause(cause, old_pods, evidence)
        if isinstance(cause, TOO_FEW_DEVICES.if_loaded):
            return f"{old_pods_hold} the devices that it needs"
        if _is_plain_room(cause):
            return f"{_describe_lack_of_room(evidence)} for the extra pod of its rollout"
        return f"{old_pods} {inflect(count, 'is', 'are')} in its way"

    def _extended_resource_clause(
        self, resource: str, old_pods_hold: str, evidence: Evidence
    ) -> str:
        """Say who holds a resource such as GPUs. `old_pods_hold` is a subject with its verb."""
        unit = evidence.display_unit(resource)
        nodes = evidence.cluster.nodes.values()
        if sum(node.allocatable.get(resource, 0) for node in nodes) == 1:
            return f"{old_pods_hold} the only {unit.noun_for(1)}"
        if self._is_held_by_others_too(resource, evidence):
            return (
                f"no node{evidence.node_scope_text} has enough free {unit.noun} "
                "for the extra pod of its rollout"
            )
        return f"{old_pods_hold} the {unit.noun} that it needs"

    @staticmethod
    def _is_held_by_others_too(resource: str, evidence: Evidence) -> bool:
        """Return whether all usable nodes lack the resource, and other workloads hold some."""
        shortage = evidence.shortage
        if (
            shortage is None
            or shortage.other_rejection_groups
            or resource not in shortage.short_on_all_nodes
        ):
            return False
        pods = (pod for name in shortage.nodes for pod in evidence.cluster.nodes[name].pods)
        return any(
            other.requests.get(resource) and not is_sibling(other.pod, evidence) for other in pods
        )

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        cause = self._blocking_cause(evidence)
        shortage = evidence.shortage
        funnel = evidence.funnel
        if shortage is not None and self.node in shortage.nodes:
            yield from room_rows(evidence)
            yield from node_rows(evidence, covered=shortage.nodes)
        else:
            yield from self._rows_on_old_pods(cause, evidence)
            yield from node_rows(
                evidence, covered=funnel.main_causes(type(cause), funnel.remaining_groups)
            )
        # Also name the nodes that the pod cannot move to, because its volumes rule them out.
        unreachable = (
            group for group in funnel.excluded_groups if group.stage is FunnelStage.VOLUMES
        )
        yield from rejection_rows((node for group in unreachable for node in group.nodes), evidence)
        yield self._strategy_row(evidence)
        owner = evidence.template_owner
        if (
            self.domains
            and owner is not None
            and isinstance(cause, neighbours.PodAntiAffinityConflict)
        ):
            domains = format_count(self.domains, topology_noun(cause.topology_key))
            text = f"even without old pods, {owner.replicas} replicas do not fit on {domains}"
            yield Row(Label.THEN, text)

    def _rows_on_old_pods(self, cause: Cause, evidence: Evidence) -> Iterator[Row]:
        """Yield what the new pod needs, and where the old pods run."""
        topology_key = getattr(cause, "topology_key", HOSTNAME)
        match cause:
            case room.HostPortTaken():
                yield Row(
                    Label.NEEDS, f"{cause.describe_port()}{host_port_origin_clause(evidence)}"
                )
            case neighbours.PodAntiAffinityConflict() | neighbours.RepelledByPod():
                if others := self._other_repelling_pods(topology_key, evidence):
                    yield from self._rows_on_old_and_other_pods(others, topology_key, evidence)
                    return
                yield Row(
                    Label.NEEDS,
                    f"a {topology_noun(topology_key)} without an old pod (anti-affinity)",
                )
            case neighbours.SkewTooLarge():
                text = (
                    f"an even spread over {topology_noun(topology_key)}s (maxSkew {cause.max_skew})"
                )
                yield Row(Label.NEEDS, text)
        if isinstance(cause, TOO_FEW_DEVICES.if_loaded):
            yield Row(Label.NEEDS, cause.describe_requests())
        yield Row(Label.FOUND, self._locate_old_pods(topology_key, evidence))

    def _locate_old_pods(self, topology_key: str, evidence: Evidence) -> str:
        """Return a phrase such as "the old pod on n1"."""
        nodes = map(node_of, look_up_pods(self.old_pods, evidence))
        where = describe_location(nodes, evidence, topology_key)
        return f"{inflect(len(self.old_pods), 'the old pod', 'old pods')} {where}"

    def _other_repelling_pods(self, topology_key: str, evidence: Evidence) -> list[Pod]:
        """Return the pods whose anti-affinity closes nodes or zones that have no old pod."""
        nodes = evidence.cluster.nodes
        old_domains = {
            node.labels.get(topology_key)
            for pod in look_up_pods(self.old_pods, evidence)
            if (node := nodes.get(node_of(pod)))
        }
        causes = evidence.funnel.main_causes(Cause, evidence.funnel.remaining_groups).values()
        keys = (
            cause.pod
            for cause in causes
            if isinstance(cause, neighbours.PodAntiAffinityConflict | neighbours.RepelledByPod)
            and cause.topology_key == topology_key
            and cause.domain not in old_domains
        )
        return look_up_pods(keys, evidence)

    def _rows_on_old_and_other_pods(
        self, others: Sequence[Pod], topology_key: str, evidence: Evidence
    ) -> Iterator[Row]:
        """Yield the rows for an anti-affinity to old pods and to `others`, such as new pods."""
        own = [pod for pod in others if is_sibling(pod, evidence)]
        foreign = [pod for pod in others if pod not in own]
        kind = "a pod that it must stay apart from" if foreign else "another of its pods"
        yield Row(Label.NEEDS, f"a {topology_noun(topology_key)} without {kind} (anti-affinity)")
        found = self._locate_old_pods(topology_key, evidence)
        if own:
            revision = evidence.pod.metadata.controller
            are_new = all(pod.metadata.controller == revision for pod in own)
            noun = "new pod" if are_new else "other pod"
            where = describe_location(map(node_of, own), evidence, topology_key)
            found += f", and {format_count(len(own), noun)} {where}"
        yield Row(Label.FOUND, found)
        yield from workload_rows(foreign, evidence, topology_key)

    def _strategy_row(self, evidence: Evidence) -> Row:
        """Return the row on why the rollout's strategy stops no old pod first."""
        assert evidence.what_if.deadlock is not None
        # `because` is empty if only maxUnavailable keeps the old pods.
        if because := evidence.what_if.deadlock.because:
            return Row(Label.STRATEGY, f"no old pod stops before the new one is Ready, {because}")
        if not self.max_unavailable and (owner := rollable_owner(evidence.pod, evidence.snapshot)):
            return Row(
                Label.STRATEGY, f"{owner.why_no_pod_may_be_unavailable}, so no old pod stops first"
            )
        return max_unavailable_row(self.max_unavailable)


def _spread_clause(cause: neighbours.SkewTooLarge, old_pods: str, evidence: Evidence) -> str:
    """Say that a spread rule counts the `old_pods`, and tainted nodes if they add to the skew."""
    tainted = empty_tainted_nodes(cause, evidence)
    if not tainted:
        return f"its spread rule also counts {old_pods}"
    domains = {evidence.cluster.nodes[name].labels[cause.topology_key] for name in tainted}
    return (
        f"its spread rule counts {format_count(len(tainted), 'tainted node')} "
        f"as {inflect(len(domains), 'an empty domain', 'empty domains')}, "
        f"and also counts {old_pods}"
    )


def _describe_lack_of_room(evidence: Evidence) -> str:
    """Say what all usable nodes lack, such as "no node of pool web has enough free memory"."""
    shortage = evidence.shortage
    if shortage is None or shortage.other_rejection_groups or not shortage.short_on_all_nodes:
        lacking = "room"
    elif PODS in shortage.short_on_all_nodes:
        lacking = "a free pod slot"
    else:
        nouns = [evidence.display_unit(name).noun for name in shortage.short_on_all_nodes]
        lacking = f"enough free {join_few_names(nouns)}"
    if is_one_per_node(evidence.pod):
        return f"its node does not have {lacking}"
    return f"no node{evidence.node_scope_text} has {lacking}"


def _count_domains_if_too_few(evidence: Evidence) -> int:
    """Return the number of usable nodes or zones, if the workload has more replicas than that.

    This applies if anti-affinity allows only one replica in each of them. Otherwise, return 0.
    """
    cause_by_node = causes_on_all_available_nodes(neighbours.PodAntiAffinityConflict, evidence)
    topology_keys = {cause.topology_key for cause in cause_by_node.values()}
    view = evidence.attempt.pod
    pods_in_the_way = look_up_pods((cause.pod for cause in cause_by_node.values()), evidence)
    owner = evidence.template_owner
    if len(topology_keys) != 1 or owner is None:
        return 0
    if not all(is_sibling(pod, evidence) for pod in pods_in_the_way):
        return 0
    key = topology_keys.pop()
    # The new replicas repel each other only if their rule selects the new pod itself.
    terms = (term for term in view.affinity.required_anti if term.topology_key == key)
    if not any(term_selects_pod(term, view, evidence.cluster) for term in terms):
        return 0
    domain_count = len({evidence.cluster.nodes[node].labels.get(key) for node in cause_by_node})
    return domain_count if domain_count < owner.replicas else 0


def _is_plain_room(cause: Cause) -> bool:
    """Return whether the cause is a lack of ordinary room, such as cpu, memory or pod slots.

    Any pod that ends could free that, unlike a GPU or a host port.
    """
    if isinstance(cause, InsufficientResource):
        return not is_extended_resource(cause.resource)
    return isinstance(cause, TooManyPods)


def _main_cause(causes: Iterable[Cause]) -> Cause:
    """Return the most specific cause: a GPU or a host port rather than a lack of cpu."""
    return min(causes, key=_is_plain_room)


def leaving_pods(evidence: Evidence) -> tuple[tuple[str, ...], tuple[Pod, ...]]:
    """Return (nodes, pods): the nodes that will have room, and the terminating pods that hold it.

    Both are empty unless the pod only has to wait for those pods to terminate.
    """
    if evidence.situation is not Situation.WAITING_FOR_TERMINATING:
        return (), ()
    nodes: tuple[str, ...]
    nomination = evidence.nomination
    after_terminating = evidence.what_if.after_terminating
    # Prefer the nominated node, unless causes (`then`) remain there once the victims are gone.
    if nomination is not None and nomination.victims and not nomination.then:
        nodes = (nomination.node,)
        leaving = nomination.victims
    else:
        assert after_terminating is not None
        nodes = after_terminating.nodes
        leaving = after_terminating.pods
    pods = evidence.snapshot.all(Pod)
    return nodes, tuple(pods[terminating.pod.key] for terminating in leaving)


def seconds_overdue(pods: Iterable[Pod], evidence: Evidence) -> dict[str, int]:
    """Return the seconds since each pod's grace period ended; negative if it has not ended yet."""
    # A pod's deletionTimestamp is the time at which its grace period ends.
    calendar = evidence.cluster.calendar
    return {
        pod.key: -(calendar.seconds_from_start(pod.metadata.deletion_timestamp) or 0)
        for pod in pods
    }


class TerminationStuck(Diagnosis):
    """The pod needs the room of a terminating pod that should have ended long ago.

    The scheduler counts a terminating pod until it is gone. Such a pod is stuck if its node is
    down, a finalizer holds it, or the kubelet cannot stop it.
    """

    code = "termination-stuck"
    helps = (
        "Find out what holds the other pod. Force its deletion only if its containers have stopped."
    )
    fixed_shared_reason = "it waits for pod {pod}, which is stuck terminating"

    node: str
    """The node that the pod would get."""
    pod: str
    """The terminating pod that is furthest past its grace period, as "namespace/name"."""
    overdue_seconds: int
    stuck_count: int

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        nodes, pods = leaving_pods(evidence)
        overdue = seconds_overdue(pods, evidence) if pods else {}
        stuck = [
            pod for pod in pods if overdue[pod.key] > RETRY_SECONDS or node_is_down(pod, evidence)
        ]
        if not stuck:
            return None
        worst = max(stuck, key=lambda pod: overdue[pod.key])
        node = worst.spec.node_name if worst.spec.node_name in nodes else nodes[0]
        return cls(node, worst.key, max(overdue[worst.key], 0), len(stuck))

    def reason(self, evidence: Evidence) -> str:
        return f"it waits for pod {evidence.relative_name(self.pod)}, which is stuck terminating"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        host = evidence.snapshot.all(Pod)[self.pod].spec.node_name
        # If the snapshot's time is unknown, the newest timestamp in it stands for the present.
        at_least = "" if evidence.snapshot.taken_at else "at least "
        pod = f"pod {evidence.relative_name(self.pod)}"
        yield from rejection_rows([self.node], evidence)
        if self.overdue_seconds > RETRY_SECONDS:
            ago = f"{at_least}{format_age(self.overdue_seconds)} ago"
            yield Row(Label.WHY, f"{pod} should have ended {ago}, but still counts on {host}")
        else:
            yield Row(Label.WHY, f"{pod} cannot end while its node {host} is down")
        if evidence.pod.status.nominated_node_name == self.node:
            yield _nomination_row(self.node).as_detail()

    def needs(self, evidence: Evidence) -> Iterable[Need]:
        return finalizer_needs(evidence.snapshot.all(Pod)[self.pod], evidence)

    def outlook(self, evidence: Evidence) -> Outlook:
        return waiting_outlook(f"pod {evidence.relative_name(self.pod)} is gone")


def _nomination_row(node: str) -> Row:
    return Row(Label.PREEMPTION, f"the scheduler has nominated {node}, and keeps the room for it")


def node_is_down(pod: Pod, evidence: Evidence) -> bool:
    """Return whether the pod's node is not Ready."""
    node = evidence.cluster.nodes.get(pod.spec.node_name)
    return node is not None and is_dead(node.node)


class WaitsForTermination(Diagnosis):
    """The pod will fit once some terminating pods are gone, such as those that it has preempted."""

    code = "waits-for-termination"
    helps = "Wait until their grace period is over."
    fixed_shared_reason = "it waits for other pods to terminate"

    nodes: tuple[str, ...]
    """The nodes that the pod would get."""
    pods: tuple[str, ...]
    """The terminating pods, as "namespace/name"."""
    nominated: bool
    """Whether the scheduler has nominated the node for the pod."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        nodes, pods = leaving_pods(evidence)
        nominated = nodes == (evidence.pod.status.nominated_node_name,)
        return cls(nodes, tuple(pod.key for pod in pods), nominated) if pods else None

    def reason(self, evidence: Evidence) -> str:
        have = inflect(len(self.pods), "has", "have")
        pods = name_pods(self.pods, evidence)
        return f"it fits {join_best_node_names(self.nodes)} once {pods} {have} terminated"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        pods = [evidence.snapshot.all(Pod)[key] for key in self.pods]
        seconds_left = -min(seconds_overdue(pods, evidence).values())
        yield from rejection_rows(self.nodes, evidence)
        if self.nominated:
            yield _nomination_row(self.nodes[0])
        if evidence.snapshot.taken_at and seconds_left > 0:
            which = inflect(len(pods), "the", "the last")
            yield Row(Label.WHY, f"{which} grace period ends in {format_duration(seconds_left)}")

    def outlook(self, evidence: Evidence) -> Outlook:
        outcome = evidence.waiting_outcome
        simulated = simulated_outlook(outcome) if outcome is not None else None
        return simulated or waiting_outlook(
            inflect(len(self.pods), "the terminating pod is gone", "the terminating pods are gone")
        )


class NominationOutdated(Diagnosis):
    """The pod is nominated to a node, but would not fit there even without the preempted pods.

    The node has changed since the preemption, or another pod has taken the room.
    """

    code = "nomination-outdated"
    helps = "The scheduler may preempt again. Otherwise, add capacity."
    fixed_shared_reason = "it no longer fits its nominated node"

    node: str
    causes: tuple[str, ...]
    """Codes of the causes that would remain on the node."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        nomination = evidence.nomination
        if nomination is None or not nomination.then or evidence.situation not in FITS_NO_NODE:
            return None
        return cls(nomination.node, tuple(cause.code for cause in nomination.then))

    def reason(self, evidence: Evidence) -> str:
        if evidence.preemption is not None and evidence.preemption.victims:
            where = join_few_names(evidence.preemption.nodes, "or")
            return f"it no longer fits its nominated node {self.node}, and must preempt on {where}"
        return f"it is nominated to {self.node}, but no longer fits there"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        assert evidence.nomination is not None
        victims = evidence.nomination.victims
        cause = evidence.nomination.then[0]  # the first cause that remains without the victims
        pods = name_pods((victim.pod.key for victim in victims), evidence)
        without = f", even without {pods}" if victims else ""
        groups = rejection_groups_of([self.node], evidence)
        if cause.code == InsufficientResource.code:
            resource = cause.facts["resource"]
            free = cause.facts["allocatable"] - cause.facts["used"]
            amount = evidence.display_unit(resource).format_with_noun(max(0, free))
            yield needs_row(resource, evidence)
            yield Row(Label.FREE, f"{amount} on {self.node}{without}", is_from_simulation=True)
        elif groups and groups[0].cause.code == cause.code:
            yield from rejection_rows([self.node], evidence)
        else:
            yield Row(Label.NODES, f"{self.node} rejects it{without}: {cause.message}")
