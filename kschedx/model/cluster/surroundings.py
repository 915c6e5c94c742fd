"""What the objects near a pod report, the nearest first. It claims no cause."""

import math
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from itertools import islice
from typing import Final, NamedTuple

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import as_sentence, capitalized
from kschedx.model.api.event import Event
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import SUCCEEDED, Pod
from kschedx.model.api.storage import PersistentVolumeClaim, StorageClass, VolumeAttachment
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.claims import bound_volumes, claim_name, storage_class_name
from kschedx.model.cluster.clock import age_of, format_roughly
from kschedx.model.cluster.events import (
    Reported,
    events_of,
    group_failures,
    is_echo,
    is_refuted,
    latest_event,
)
from kschedx.model.cluster.health import Fault, condition_fault, fault_of, missing_machines
from kschedx.model.cluster.names import object_name
from kschedx.model.cluster.owners import owners_of
from kschedx.model.cluster.ownership import is_one_per_node, replica_sets_of, top_controller_of
from kschedx.model.cluster.programs import COMMON_WORDS, has_word, words_in
from kschedx.model.cluster.reported_refusals import refusal_in
from kschedx.model.cluster.revisions import revisions_of
from kschedx.model.cluster.statements import Origin, Statement
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.conditions import BAD_IF_TRUE, GOOD_IF_TRUE
from kschedx.model.ecosystem.event_phrases import (
    EVENT_WORDS,
    KARPENTER_COMPONENTS,
    NODE_HISTORY,
    Meaning,
    phrases_in,
)
from kschedx.model.ecosystem.kubelet import SANDBOX_EVENTS, VOLUME_EVENTS
from kschedx.model.snapshot.events import FAILED_CREATE
from kschedx.model.snapshot.other_objects import conditions_of
from kschedx.model.snapshot.snapshot import Snapshot, key_of

_ROUTINE: Final = EVENT_WORDS | {"Created", "Started", "AddedInterface", "Preempted"}
"""The reasons of the Normal events that every pod may have, or that the rows have."""
_SUCCESS: Final = lazy_compile(r"Success|Succeeded")
_OF_AUTOSCALER: Final = {"NotTriggerScaleUp", "TriggeredScaleUp"}
_NOT_REPLAYED: Final = {"nodes-not-read", "fields-not-read"}
"""The diagnoses that have no row on the autoscaler."""
_GENERATED: Final = lazy_compile(r"-[a-z0-9]{5}\b|[0-9a-f]{8,}|\d+")
"""Matches what differs between repetitions of one message: ids, numbers and the ends of names."""
_REPEATED_BY: Final = {
    "class-missing": Meaning.MISSING_CLASS,
    "no-default-class": Meaning.NO_CLASS,
    "volume-elsewhere": Meaning.ATTACHED_ELSEWHERE,
}
"""For the code of a replayed diagnosis, the Warnings that only say the same."""
_ABOUT_NODES: Final = (
    "unhealthy-nodes",
    "no-network-plugin",
    "own-node-down",
    "held-by-dead-node",
    "on-dead-node",
    "pods-on-dead-node",
)
"""The diagnoses that say themselves that a node is not Ready."""
_FEW_NODES: Final = 3
_NEW_NODE_SECONDS: Final = 900

# How near a report is. Below _SHOWN, it is only counted.
_OWN: Final = 10
_AGENT_ON_NODE: Final = 5
_NODE: Final = 4
_FAMILY: Final = 3
_FOR_EACH_ZONE: Final = "FailedScaleUp"
"""The reason of an event that comes once for each node group that an autoscaler has tried."""
_SHOWN: Final = 2
_PER_WORD: Final = 3


class AlsoReported(Record):
    """What the cluster reports beside the rows of an answer."""

    items: tuple[Statement, ...] = ()
    """What is wrong or unusual, the nearest first."""
    earlier: tuple[Statement, ...] = ()
    """The Warnings that are older than the present state, or only repeat it."""


class _Ranked(NamedTuple):
    nearness: float
    statement: Statement


def own_objects(item: Object, snapshot: Snapshot) -> list[Object]:
    """Return a pod or a workload with its ReplicaSets, its claims, its owners and its node."""
    found = [item, *(replica_sets_of(snapshot, item) if isinstance(item, Workload) else ())]
    if isinstance(item, Pod):
        keys = (f"{item.namespace}/{claim_name(item, volume)}" for volume in item.spec.volumes)
        found += filter(None, (snapshot.get(PersistentVolumeClaim, key) for key in keys))
    found += owners_of(item, snapshot)
    node = snapshot.get(Node, item.spec.node_name) if isinstance(item, Pod) else None
    return [*found, node] if node else found


def present_warnings(item: Object, cluster: ClusterView) -> Iterator[Reported]:
    """Yield the newest Warning of each kind that is about the object's present state."""
    seen = set()
    for event in events_of(cluster.snapshot, item):
        kind = _kind_of(event)
        if event.warning and kind not in seen and not _is_over(event, item, cluster):
            seen.add(kind)
            yield event


def has_unknown_event(pod: Pod, cluster: ClusterView) -> bool:
    """Return whether a program that kschedx does not know has just reported on the pod."""
    return any(
        _is_unknown_event(event, cluster, _ROUTINE) for event in events_of(cluster.snapshot, pod)
    )


def _is_unknown_event(event: Reported, cluster: ClusterView, routine: Collection[str]) -> bool:
    is_usual = event.warning or event.reason in routine or bool(_SUCCESS.search(event.reason))
    is_usual = is_usual or event.phrase(Meaning.EVICTION_CANCELLED) is not None
    return not is_usual and not event.is_stale(cluster.calendar)


def _kind_of(event: Reported) -> tuple[str, str]:
    """Return what all repetitions of an event have in common."""
    if event.reason == _FOR_EACH_ZONE:
        return event.reason, str(event.meaning)
    return event.reason, _GENERATED.sub("", event.text)


def _is_over(event: Reported, item: Object, cluster: ClusterView) -> bool:
    """Return whether a Warning is older than the object's present state, or only repeats it."""
    if _is_verdict(event) or is_echo(event) or event.is_stale(cluster.calendar):
        return True
    if is_refuted(event, item, cluster.snapshot):
        return True
    if isinstance(item, PersistentVolumeClaim):
        return item.status.phase == "Bound" and event.reason in (
            "ProvisioningFailed",
            "FailedBinding",
        )
    if not isinstance(item, Pod):
        return False
    if event.reason in (*SANDBOX_EVENTS, *VOLUME_EVENTS):  # images are pulled after these steps
        pull = latest_event(cluster.snapshot, item, "Pulling", "Pulled")
        if pull is not None and pull.seen_at > event.seen_at:
            return True
    statuses = (*item.status.init_container_statuses, *item.status.container_statuses)
    errors = (phrases_in(each.state.waiting.message) for each in statuses if each.state.waiting)
    since = max((each.last_transition_time or "" for each in item.status.conditions), default="")
    return "" < event.seen_at < since or (bool(event.phrases) and event.phrases in errors)


def _is_verdict(event: Reported) -> bool:
    return event.reason == "FailedScheduling" and event.component not in KARPENTER_COMPONENTS


def warning_fault(event: Reported, cluster: ClusterView) -> Fault:
    """Return an event in the words for the faults of its object."""
    has = f"has the {'Warning' if event.warning else 'event'}"
    detail = f"{has} {event.occurrences(cluster.calendar)}{event.with_words}"
    return Fault(f"{has} {event.reason}", detail, event.source)


class Surroundings(Record, dict=True):
    """The objects that an answer is about, and what it has quoted of them."""

    cluster: ClusterView
    items: Sequence[Object]
    """The pod, or else the workload, first."""
    nodes: Collection[str]
    """The pod's node, or the nodes that it may use."""
    quoted: Collection[Origin | None]
    codes: Collection[str]
    """The codes of the answer's diagnoses."""
    named: Collection[str]
    """The workloads that the answer names already, as "namespace/name"."""
    siblings: Sequence[Pod] = ()
    """The other Pending pods of the workload."""

    def reports(self, *, only_own: bool) -> AlsoReported:
        """Return the reports. With `only_own`, those of other objects are left out."""
        snapshot = self.cluster.snapshot
        ours = {id(each): each for item in self.items for each in own_objects(item, snapshot)}
        ranked = [found for item in ours.values() for found in self._of_own(item)]
        ranked += (*self._of_siblings(), *self._of_autoscaler())
        if not only_own:
            ranked += (
                *self._of_nodes(),
                *self._of_storage(),
                *self._of_agents(),
                *self._of_others(list(ours.values())),
            )
        ranked.sort(key=lambda each: -each.nearness)
        nearest: dict[Origin | None, _Ranked] = {}
        for each in ranked:
            nearest.setdefault(each.statement.source, each)
        kept = [each for source, each in nearest.items() if source not in self.quoted]
        return AlsoReported(
            tuple(statement for near, statement in kept if near >= _SHOWN),
            tuple(statement for near, statement in kept if near < _SHOWN),
        )

    @property
    def _is_about_nodes(self) -> bool:
        return any(code in self.codes for code in _ABOUT_NODES)

    @cached_property
    def _quotes(self) -> set[str]:
        """The messages at the quoted origins. Other objects may report the same."""
        snapshot = self.cluster.snapshot
        own = (each for item in self.items for each in own_objects(item, snapshot))
        reports: list[Reported] = []
        for item in (*own, *self.siblings):
            reports += events_of(snapshot, item)
            reports += (Reported.of_condition(item, each) for each in conditions_of(item))
        return {each.quote for each in reports if each.source in self.quoted} - {""}

    @cached_property
    def _replaced(self) -> dict[int, int]:
        """The nearness of the older ReplicaSets, by their ids. One without pods is history."""
        workloads = (each for each in self.items if isinstance(each, Workload))
        older = (old for each in workloads for old in revisions_of(each, self.cluster.snapshot)[1:])
        return {id(old): _FAMILY if old.replicas else 0 for old in older}

    def _name(self, item: Object) -> str:
        if item is self.items[0] and isinstance(item, Pod):
            return "The pod"
        node = item.spec.node_name if isinstance(item, Pod) else ""
        name = capitalized(object_name(item, self.items[0].namespace))
        return f"{name} on {node}" if node else name

    def _of_own(self, item: Object) -> Iterator[_Ranked]:
        cluster = self.cluster
        name = self._name(item)
        near = _NODE if isinstance(item, Node) else self._replaced.get(id(item), _OWN)
        is_said = isinstance(item, Node) and self._is_about_nodes
        if (
            isinstance(item, OtherObject | Node)
            and not is_said
            and (fault := fault_of(item, cluster))
        ):
            yield _Ranked(near, fault.statement(name))
        present = [each for each in present_warnings(item, cluster) if not self._repeats(each)]
        events = events_of(cluster.snapshot, item, with_earlier=True)
        # The answer compares the scheduler's newest verdict on a pod without a node.
        is_waiting = isinstance(item, Pod) and not item.spec.node_name
        verdict = next(filter(_is_verdict, events), None) if is_waiting else None
        is_replayed = _NOT_REPLAYED.isdisjoint(self.codes)
        routine = _ROUTINE if is_replayed else _ROUTINE - _OF_AUTOSCALER
        seen = set()
        for event in events:
            if _kind_of(event) in seen and (event not in present or event.reason == _FOR_EACH_ZONE):
                continue
            seen.add(_kind_of(event))
            statement = warning_fault(event, cluster).statement(name)
            if event in present or (
                isinstance(item, Pod) and _is_unknown_event(event, cluster, routine)
            ):
                yield _Ranked(near - (not event.warning), statement)
            elif _is_verdict(event):
                # Snapshots lack its message, and the answer is to be the same from one.
                text = f"{name} has the Warning {event.occurrences(cluster.calendar)}."
                if not (verdict and event.phrases == verdict.phrases):
                    yield _Ranked(0, Statement(text, event.source))
            elif event.warning:
                yield _Ranked(0, statement)
        for condition in conditions_of(item) if isinstance(item, OtherObject) else ():
            if condition.type not in GOOD_IF_TRUE | BAD_IF_TRUE:
                yield _Ranked(_SHOWN, condition_fault(item, condition).statement(name))

    def _of_siblings(self) -> Iterator[_Ranked]:
        """Yield one Warning for each reason that the first pod does not have."""
        seen = {event.reason for event in events_of(self.cluster.snapshot, self.items[0])}
        for pod in self.siblings:
            for event in present_warnings(pod, self.cluster):
                if event.reason not in seen:
                    seen.add(event.reason)
                    fault = warning_fault(event, self.cluster)
                    yield _Ranked(_OWN - 1, fault.statement(self._name(pod)))

    def _repeats(self, event: Reported) -> bool:
        """Return whether a Warning says what the diagnosis says."""
        if event.quote in self._quotes:
            return True
        if event.reason == "EvictionThresholdMet":
            return self._is_about_nodes
        if event.reason == FAILED_CREATE:
            is_invalid = "resources-invalid" in self.codes and ".resources." in event.text
            return is_invalid or refusal_in(event).code in self.codes
        return event.meaning is not None and event.meaning in map(_REPEATED_BY.get, self.codes)

    def _of_nodes(self) -> Iterator[_Ranked]:
        cluster = self.cluster
        clauses = (clause for _, clause in missing_machines(cluster))
        yield from (_Ranked(_NODE, replace(c, text=as_sentence(c.text))) for c in clauses)
        for event in cluster.snapshot.all(Event).values():
            about = event.involved_object
            report = None
            is_said = event.reason == "NodeNotReady" and self._is_about_nodes
            if event.reason in NODE_HISTORY and about.kind == Node.kind_name and not is_said:
                report = warning_fault(Reported.of_event(event), cluster)
            if report and (about.name in self.nodes or about.name not in cluster.nodes):
                yield _Ranked(_SHOWN, report.statement(f"Node {about.name}"))
        if len(self.nodes) > _FEW_NODES:
            return
        everywhere = (view.node.status.conditions for view in cluster.nodes.values())
        usual = Counter(
            (each.type, each.status) for conditions in everywhere for each in conditions
        )
        for node in (cluster.nodes[name].node for name in self.nodes if name in cluster.nodes):
            yield from (each for each in self._of_own(node) if each.nearness)
            for each in node.status.conditions:
                other = "False" if each.status == "True" else "True"
                rest = usual[each.type, other]
                if each.status == "True":  # the other nodes may lack the condition
                    rest = len(cluster.nodes) - usual[each.type, "True"]
                is_rare = usual[each.type, each.status] < rest
                if is_rare and each.type not in GOOD_IF_TRUE | BAD_IF_TRUE:
                    yield _Ranked(_NODE, condition_fault(node, each).statement(self._name(node)))
            age = age_of(node.metadata.creation_timestamp, cluster.calendar)
            if age and age <= _NEW_NODE_SECONDS and len(self.nodes) == 1:
                text = f"Node {node.name} joined {format_roughly(age)} ago."
                yield _Ranked(
                    _SHOWN, Statement(text, Origin.of(node, "metadata.creationTimestamp"))
                )

    def _of_autoscaler(self) -> Iterator[_Ranked]:
        """Yield the newest failure of a node group, if the pod waits for a node."""
        first = self.items[0]
        cluster = self.cluster
        is_waiting = isinstance(first, Pod) and not first.spec.node_name
        for event in group_failures(cluster.snapshot)[:1] if is_waiting else ():
            if not event.is_stale(cluster.calendar):
                yield _Ranked(_NODE, event.statement("Cluster Autoscaler", cluster.calendar))

    def _of_agents(self) -> Iterator[_Ranked]:
        """Yield the Warnings of the agents on the pod's node that are Ready nevertheless."""
        first = self.items[0]
        node = self.cluster.nodes.get(first.spec.node_name) if isinstance(first, Pod) else None
        for pod in (view.pod for view in node.pods) if node else ():
            if pod.ready and is_one_per_node(pod):
                for event in islice(present_warnings(pod, self.cluster), 1):
                    fault = warning_fault(event, self.cluster)
                    yield _Ranked(_FAMILY, fault.statement(self._name(pod)))

    def _of_storage(self) -> Iterator[_Ranked]:
        snapshot = self.cluster.snapshot
        first = self.items[0]
        volumes = (
            [each for _, each in bound_volumes(first, snapshot)] if isinstance(first, Pod) else []
        )
        yield from (found for volume in volumes for found in self._of_own(volume))
        for item in snapshot.all(VolumeAttachment).values() if volumes else ():
            is_ours = any(item.spec.source.persistent_volume_name == each.name for each in volumes)
            if is_ours and (fault := fault_of(item, self.cluster)):
                yield _Ranked(_OWN, fault.statement("A VolumeAttachment of the pod's volume"))

    def _of_others(self, ours: Sequence[Object]) -> Iterator[_Ranked]:
        """Yield the nearest fault of each other workload, if a node, word or namespace links it."""
        snapshot = self.cluster.snapshot
        first = self.items[0]
        pods = (
            p for p in snapshot.all(Pod).values() if not (p.ready or p.status.phase == SUCCEEDED)
        )
        family = _family(first, snapshot) if isinstance(first, Pod) else key_of(first)
        broken: dict[object, Object] = {}
        silent = self.nodes if "own-node-down" in self.codes else ()  # no pod there is Ready
        for pod in sorted(pods, key=lambda pod: (pod.spec.node_name not in self.nodes, pod.key)):
            if pod.spec.node_name not in silent:
                broken.setdefault(_family(pod, snapshot), pod)
        for key in (family, *self.named):
            broken.pop(key, None)
        customs = (each for each in snapshot.all(OtherObject).values() if each not in ours)
        texts = [(item, _identity(item)) for item in (*broken.values(), *customs)]
        shared = Counter[int]()
        for word in self._words(ours):
            users = [id(item) for item, text in texts if has_word(text, word)]
            shared.update({user: round(100 / math.sqrt(len(users))) for user in users})
        for item, _ in texts:
            near = self._place(item) + _PER_WORD * min(shared[id(item)] / 100, 2)
            if near >= _SHOWN and (fault := fault_of(item, self.cluster)):
                yield _Ranked(min(near, _OWN - 1), fault.statement(self._name(item)))

    def _place(self, item: Object) -> float:
        """Return how near an object is by its node and its namespace."""
        if not isinstance(item, Pod):
            return item.namespace == self.items[0].namespace
        is_agent = is_one_per_node(item) or item.spec.host_network
        near = item.namespace == self.items[0].namespace
        if is_agent and item.spec.node_name in self.nodes:
            return (_AGENT_ON_NODE if len(self.nodes) <= _FEW_NODES else _FAMILY) - item.pending
        return near or is_agent or item.spec.priority_class_name.startswith("system-")

    def _words(self, ours: Sequence[Object]) -> set[str]:
        """Return the rare words in what the pod asks for, its nodes' taints and its Warnings."""
        snapshot = self.cluster.snapshot
        first = self.items[0]
        texts = [event.text for item in ours for event in present_warnings(item, self.cluster)]
        texts += [name for item in ours for name in item.metadata.finalizers]
        texts += [item.identity[0] for item in ours if isinstance(item, OtherObject)]
        claims = [item for item in ours if isinstance(item, PersistentVolumeClaim)]
        classes = filter(
            None, (snapshot.get(StorageClass, storage_class_name(claim)) for claim in claims)
        )
        texts += [each.provisioner for each in classes]
        if isinstance(first, Pod):
            spec = first.spec
            nodes = filter(None, map(self.cluster.nodes.get, self.nodes))
            texts += [*spec.node_selector, spec.scheduler_name, *self.cluster.view(first).requests]
            texts += [gate.name for gate in spec.scheduling_gates]
            texts += [container.name for container in spec.init_containers]
            texts += {taint.key for node in nodes for taint in node.node.spec.taints}
        words = {word for word in words_in(" ".join(texts)) if word.isalpha() and word[3:]}
        roles = {"provisioner" for claim in claims if not claim.spec.volume_name}
        return roles | words - COMMON_WORDS - set(words_in(f"{first.namespace} {first.name}"))


def _family(pod: Pod, snapshot: Snapshot) -> str:
    top = top_controller_of(pod, snapshot)
    if top is None or top.kind == Node.kind_name:  # the name of a static pod ends with its node
        return pod.key.removesuffix(f"-{pod.spec.node_name}")
    return f"{pod.namespace}/{top.name}"


def _identity(item: Object) -> str:
    containers = item.spec.containers if isinstance(item, Pod) else ()
    return " ".join((item.namespace, item.name, *(each.image for each in containers)))
