"""Collects the "Also reported" part of an answer: warnings and faults near a Pending pod.

After explaining a pod, kschedx lists what else is wrong or unusual around it, such as a Warning on
its claim or a crashing CNI pod on its node, without claiming that this is the cause. Each report
gets a score for its *nearness* to the pod, by which the list is sorted. What the answer already
says is left out. Start at `Surroundings.reports`.
"""

import math
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from functools import cached_property
from typing import Final, NamedTuple

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, replace
from kschedx.base.words import as_sentence, capitalized
from kschedx.model.api.event import Event
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim, StorageClass, VolumeAttachment
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.reported_refusals import refusal_in
from kschedx.model.cluster.clock import age_of, format_roughly
from kschedx.model.cluster.status.events import (
    ReportedMessage,
    events_of,
    is_refuted,
    latest_event,
    node_group_failures,
    repeats_container_status,
    without_request_ids,
)
from kschedx.model.cluster.status.health import Fault, condition_fault, fault_of, missing_machines
from kschedx.model.cluster.status.programs import COMMON_WORDS, has_word, words_in
from kschedx.model.cluster.storage.claims import bound_volumes, claim_name, storage_class_name
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.names import object_name
from kschedx.model.cluster.wording.statements import Origin, Statement
from kschedx.model.cluster.workloads.owners import owners_of
from kschedx.model.cluster.workloads.ownership import (
    is_one_per_node,
    replica_sets_of,
    top_controller_of,
)
from kschedx.model.cluster.workloads.revisions import revisions_of
from kschedx.model.ecosystem.conditions import BAD_IF_TRUE, GOOD_IF_TRUE, USUAL_IF_TRUE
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
from kschedx.model.snapshot.unusual_pods import unready_pods

_ROUTINE_REASONS: Final = EVENT_WORDS | {"Created", "Started", "AddedInterface", "Preempted"}
"""The reasons of the Normal events that any pod may have, or that the answer covers elsewhere."""
_SUCCESS: Final = lazy_compile(r"Success|Succeeded")
_AUTOSCALER_REASONS: Final = {"NotTriggerScaleUp", "TriggeredScaleUp"}
_CODES_WITHOUT_AUTOSCALER: Final = {"nodes-not-read", "fields-not-read"}
"""The codes of the diagnoses with which an answer says nothing about the autoscaler."""
_VARYING_PARTS: Final = lazy_compile(r"(?:-[0-9a-f]{4}){3}-|-[a-z0-9]{5}\b|[0-9a-f]{8,}|\d+")
"""Matches what differs between repetitions of one message: ids, numbers and the ends of names."""
_REDUNDANT_MEANINGS: Final = frozendict() | {
    "class-missing": Meaning.MISSING_CLASS,
    "no-default-class": Meaning.NO_CLASS,
    "volume-elsewhere": Meaning.ATTACHED_ELSEWHERE,
}
"""For the code of a diagnosis, the meaning of the Warnings that would only repeat it."""
_NODE_DOWN_CODES: Final = (
    "unhealthy-nodes",
    "no-network-plugin",
    "own-node-down",
    "held-by-dead-node",
    "on-dead-node",
    "pods-on-dead-node",
)
"""The codes of the diagnoses that already say that a node is not Ready."""
_FAILED_SCALE_UP: Final = "FailedScaleUp"
"""The reason of an event that comes once for each node group that an autoscaler has tried."""
_FEW_NODES: Final = 3
"""The nodes that a pod may use are examined one by one only if there are at most this many."""
_NEW_NODE_SECONDS: Final = 900

# The scores for the nearness of a report to the pod. An "agent" is a pod that serves its node, such
# as that of a DaemonSet.
_OWN: Final = 10
"""The nearness of the pod itself, its owners and its storage."""
_AGENT_ON_NODE: Final = 5
_NODE: Final = 4
_LOOSELY_RELATED: Final = 3
"""The nearness of loosely related objects, such as an older ReplicaSet that still wants pods."""
_MIN_SHOWN: Final = 2
"""The lowest nearness of a present report. A Warning below it counts as an earlier one."""
_EARLIER: Final = 0
"""The nearness of a Warning that is over or repeated, which therefore counts as earlier."""
_PER_WORD: Final = 3
"""The nearness that an object gains for a rare word that it shares with the pod."""


class _Ranked(NamedTuple):
    """A sentence about an object, with its nearness to the pod."""

    nearness: float
    statement: Statement


def related_objects(item: Object, snapshot: Snapshot) -> list[Object]:
    """Return a pod or a workload with its ReplicaSets, its claims, its owners and its node."""
    objects = [item, *(replica_sets_of(snapshot, item) if isinstance(item, Workload) else ())]
    if isinstance(item, Pod):
        claim_keys = (
            f"{item.namespace}/{claim_name(item, volume)}" for volume in item.spec.volumes
        )
        objects += filter(None, (snapshot.get(PersistentVolumeClaim, key) for key in claim_keys))
    objects += owners_of(item, snapshot)
    node = snapshot.get(Node, item.spec.node_name) if isinstance(item, Pod) else None
    return [*objects, node] if node else objects


def present_warnings(item: Object, cluster: ClusterView) -> Iterator[ReportedMessage]:
    """Yield the object's Warning events that still apply, without repetitions, the newest first."""
    seen = set()
    for event in events_of(cluster.snapshot, item):
        key = _repetition_key(event)
        is_new_warning = event.is_warning and key not in seen
        if is_new_warning and not _is_outdated_or_redundant(event, item, cluster):
            seen.add(key)
            yield event


def has_unknown_event(pod: Pod, cluster: ClusterView) -> bool:
    """Return whether the pod has a recent Normal event of a kind that kschedx does not know."""
    return any(
        _is_unknown_event(event, cluster, _ROUTINE_REASONS)
        for event in events_of(cluster.snapshot, pod)
    )


def _is_unknown_event(
    event: ReportedMessage, cluster: ClusterView, routine: Collection[str]
) -> bool:
    """Return whether a Normal event is recent, and is neither routine nor about a success."""
    if event.is_warning or event.reason in routine or _SUCCESS.search(event.reason):
        return False
    if event.find_phrase(Meaning.EVICTION_CANCELLED) is not None:
        return False
    return not event.is_stale(cluster.calendar)


def _repetition_key(event: ReportedMessage) -> tuple[str, str]:
    """Return a key that is equal for all repetitions of an event."""
    if event.reason == _FAILED_SCALE_UP:
        return event.reason, str(event.meaning)
    return event.reason, _VARYING_PARTS.sub("", without_request_ids(event.text))


def _is_outdated_or_redundant(event: ReportedMessage, item: Object, cluster: ClusterView) -> bool:
    """Return whether a Warning is older than the object's present state, or only repeats it."""
    if (
        _is_scheduling_failure(event)
        or repeats_container_status(event)
        or event.is_stale(cluster.calendar)
    ):
        return True
    if is_refuted(event, item, cluster.snapshot):  # the "missing" object is in the input
        return True
    if isinstance(item, PersistentVolumeClaim):
        is_about_binding = event.reason in ("ProvisioningFailed", "FailedBinding")
        return is_about_binding and item.status.phase == "Bound"
    if not isinstance(item, Pod):
        return False
    if event.reason in (*SANDBOX_EVENTS, *VOLUME_EVENTS):  # images are pulled after these steps
        pull = latest_event(cluster.snapshot, item, "Pulling", "Pulled")
        if pull is not None and pull.seen_at > event.seen_at:
            return True
    transitions = (condition.last_transition_time or "" for condition in item.status.conditions)
    last_transition = max(transitions, default="")
    if event.seen_at and event.seen_at < last_transition:  # the pod's state has changed since
        return True
    # The status of a container may already show the same error.
    statuses = (*item.status.init_container_statuses, *item.status.container_statuses)
    errors = (
        phrases_in(status.state.waiting.message) for status in statuses if status.state.waiting
    )
    return bool(event.known_phrases) and event.known_phrases in errors


def _is_scheduling_failure(event: ReportedMessage) -> bool:
    """Return whether the event is the scheduler's FailedScheduling. Karpenter sends some too."""
    return event.reason == "FailedScheduling" and event.component not in KARPENTER_COMPONENTS


def warning_fault(event: ReportedMessage, cluster: ClusterView) -> Fault:
    """Word an event as a `Fault` of its object: "has the Warning FailedMount 5 times, ..."."""
    event_type = "Warning" if event.is_warning else "event"
    state = f"has the {event_type} {event.reason}"
    detail = (
        f"has the {event_type} {event.describe_occurrences(cluster.calendar)}{event.quote_suffix}"
    )
    return Fault(state, detail, event.source)


class Surroundings(Record, dict=True):
    """The search for reports near the objects of one answer, given what the answer says already."""

    cluster: ClusterView
    items: Sequence[Object]
    """The objects that the answer is about. The first is the pod, or else the workload."""
    nodes: Collection[str]
    """The name of the pod's node, or those of the nodes that the pod may use."""
    quoted: Collection[Origin | None]
    """The events and fields that the answer quotes already."""
    codes: Collection[str]
    """The codes of the answer's diagnoses."""
    named_workloads: Collection[str]
    """The workloads that the answer names already, as "namespace/name"."""
    siblings: Sequence[Pod] = ()
    """The other Pending pods of the workload."""

    def reports(self, *, only_own: bool) -> tuple[tuple[Statement, ...], tuple[Statement, ...]]:
        """Return the present reports and the earlier ones, each with the nearest first.

        With `only_own`, further nodes, volumes and other workloads are not searched.
        """
        snapshot = self.cluster.snapshot
        # The key is the id, so that an object that belongs to several items is taken once.
        related = {
            id(other): other for item in self.items for other in related_objects(item, snapshot)
        }
        ranked = [report for item in related.values() for report in self._object_reports(item)]
        ranked += (*self._sibling_reports(), *self._autoscaler_reports())
        if not only_own:
            ranked += (
                *self._node_reports(),
                *self._storage_reports(),
                *self._agent_reports(),
                *self._other_workload_reports(list(related.values())),
            )
        ranked.sort(key=lambda report: -report.nearness)
        nearest_by_source: dict[Origin | None, _Ranked] = {}
        for report in ranked:
            nearest_by_source.setdefault(report.statement.source, report)
        unquoted = [
            report for source, report in nearest_by_source.items() if source not in self.quoted
        ]
        present = tuple(statement for nearness, statement in unquoted if nearness >= _MIN_SHOWN)
        earlier = tuple(statement for nearness, statement in unquoted if nearness < _MIN_SHOWN)
        return present, earlier

    @property
    def _says_node_is_down(self) -> bool:
        """Whether the answer already says that a node is not Ready."""
        return any(code in self.codes for code in _NODE_DOWN_CODES)

    @cached_property
    def _quoted_messages(self) -> set[str]:
        """The messages that the answer quotes. Other objects may report the same message."""
        snapshot = self.cluster.snapshot
        related = (other for item in self.items for other in related_objects(item, snapshot))
        reports: list[ReportedMessage] = []
        for item in (*related, *self.siblings):
            reports += events_of(snapshot, item)
            reports += (
                ReportedMessage.of_condition(item, condition) for condition in conditions_of(item)
            )
        return {report.quote for report in reports if report.source in self.quoted} - {""}

    @cached_property
    def _nearness_of_old_revisions(self) -> dict[int, int]:
        """The nearness of the workload's older revisions by `id`; 0 for one that wants no pods."""
        nearness: dict[int, int] = {}
        for item in self.items:
            if isinstance(item, Workload):
                for revision in revisions_of(item, self.cluster.snapshot)[1:]:
                    nearness[id(revision)] = _LOOSELY_RELATED if revision.replicas else 0
        return nearness

    def _sentence_subject(self, item: Object) -> str:
        """Return the words with which a sentence about the object begins."""
        if item is self.items[0] and isinstance(item, Pod):
            return "The pod"
        node = item.spec.node_name if isinstance(item, Pod) else ""
        name = capitalized(object_name(item, self.items[0].namespace))
        return f"{name} on {node}" if node else name

    def _object_reports(self, item: Object) -> Iterator[_Ranked]:
        """Yield the fault, the events and the unusual conditions of one of the pod's objects."""
        name = self._sentence_subject(item)
        nearness: int = _NODE
        if not isinstance(item, Node):
            nearness = self._nearness_of_old_revisions.get(id(item), _OWN)
        is_in_answer = isinstance(item, Node) and self._says_node_is_down
        may_report_fault = isinstance(item, OtherObject | Node) and not is_in_answer
        if may_report_fault and (fault := fault_of(item, self.cluster)):
            yield _Ranked(nearness, fault.statement(name))
        yield from self._event_reports(item, name, nearness)
        if isinstance(item, OtherObject):  # a custom resource that kschedx has no class for
            for condition in conditions_of(item):
                if condition.type not in GOOD_IF_TRUE | BAD_IF_TRUE:  # its meaning is unknown
                    is_usual = condition.type in USUAL_IF_TRUE and condition.status == "True"
                    statement = condition_fault(item, condition).statement(name)
                    yield _Ranked(_EARLIER if is_usual else _MIN_SHOWN, statement)

    def _event_reports(self, item: Object, name: str, nearness: int) -> Iterator[_Ranked]:
        """Yield an object's notable events. Warnings that are over or repeated get `_EARLIER`."""
        cluster = self.cluster
        present = [
            event for event in present_warnings(item, cluster) if not self._repeats_answer(event)
        ]
        events = events_of(cluster.snapshot, item, with_earlier=True)
        # For a pod without a node, the answer itself covers the newest FailedScheduling.
        is_waiting = isinstance(item, Pod) and not item.spec.node_name
        newest_failure = next(filter(_is_scheduling_failure, events), None) if is_waiting else None
        covers_autoscaler = _CODES_WITHOUT_AUTOSCALER.isdisjoint(self.codes)
        routine = _ROUTINE_REASONS if covers_autoscaler else _ROUTINE_REASONS - _AUTOSCALER_REASONS
        seen = set()
        for event in events:
            key = _repetition_key(event)
            # Skip a repetition, unless it is the one that still applies. Of the many FailedScaleUp
            # events with one meaning, only the newest is ever shown.
            if key in seen and (event not in present or event.reason == _FAILED_SCALE_UP):
                continue
            seen.add(key)
            statement = warning_fault(event, cluster).statement(name)
            is_notable = event in present or (
                isinstance(item, Pod) and _is_unknown_event(event, cluster, routine)
            )
            if is_notable:
                yield _Ranked(nearness if event.is_warning else nearness - 1, statement)
            elif _is_scheduling_failure(event):
                # A saved snapshot lacks the message but must give the same answer, so omit it.
                text = f"{name} has the Warning {event.describe_occurrences(cluster.calendar)}."
                if not (newest_failure and event.known_phrases == newest_failure.known_phrases):
                    yield _Ranked(_EARLIER, Statement(text, event.source))
            elif event.is_warning:
                yield _Ranked(_EARLIER, statement)

    def _sibling_reports(self) -> Iterator[_Ranked]:
        """Yield the Warnings of the other Pending pods, one for each reason that the pod lacks."""
        seen = {event.reason for event in events_of(self.cluster.snapshot, self.items[0])}
        for pod in self.siblings:
            for event in present_warnings(pod, self.cluster):
                if event.reason not in seen:
                    seen.add(event.reason)
                    fault = warning_fault(event, self.cluster)
                    yield _Ranked(_OWN - 1, fault.statement(self._sentence_subject(pod)))

    def _repeats_answer(self, event: ReportedMessage) -> bool:
        """Return whether a Warning says what the diagnosis says."""
        if event.quote in self._quoted_messages:
            return True
        if event.reason == "EvictionThresholdMet":
            return self._says_node_is_down
        if event.reason == FAILED_CREATE:
            is_invalid = "resources-invalid" in self.codes and ".resources." in event.text
            return is_invalid or refusal_in(event).code in self.codes
        redundant_meanings = map(_REDUNDANT_MEANINGS.get, self.codes)
        return event.meaning is not None and event.meaning in redundant_meanings

    def _node_reports(self) -> Iterator[_Ranked]:
        """Yield the machines and nodes that are lost, and what is unusual about the pod's nodes."""
        cluster = self.cluster
        for _, clause in missing_machines(cluster):
            yield _Ranked(_NODE, replace(clause, text=as_sentence(clause.text)))
        yield from self._node_history_reports()
        if len(self.nodes) > _FEW_NODES:
            return
        condition_counts = Counter(
            (condition.type, condition.status)
            for view in cluster.nodes.values()
            for condition in view.node.status.conditions
        )
        nodes = (cluster.nodes[name].node for name in self.nodes if name in cluster.nodes)
        for node in nodes:
            reports = self._object_reports(node)
            yield from (report for report in reports if report.nearness != _EARLIER)
            yield from self._rare_condition_reports(node, condition_counts)
            age = age_of(node.metadata.creation_timestamp, cluster.calendar)
            if age and age <= _NEW_NODE_SECONDS and len(self.nodes) == 1:
                text = f"Node {node.name} joined {format_roughly(age)} ago."
                origin = Origin.of(node, "metadata.creationTimestamp")
                yield _Ranked(_MIN_SHOWN, Statement(text, origin))

    def _node_history_reports(self) -> Iterator[_Ranked]:
        """Yield the events that say that a node of the pod was down, or that a node has gone."""
        cluster = self.cluster
        for event in cluster.snapshot.all(Event).values():
            subject = event.involved_object
            if event.reason not in NODE_HISTORY or subject.kind != Node.kind_name:
                continue
            if event.reason == "NodeNotReady" and self._says_node_is_down:
                continue
            fault = warning_fault(ReportedMessage.of_event(event), cluster)
            if subject.name in self.nodes or subject.name not in cluster.nodes:
                yield _Ranked(_MIN_SHOWN, fault.statement(f"Node {subject.name}"))

    def _rare_condition_reports(
        self, node: Node, counts: Counter[tuple[str, str]]
    ) -> Iterator[_Ranked]:
        """Yield the node's conditions of unknown meaning in which it differs from most nodes.

        `counts` has the number of nodes for each type and status of a condition.
        """
        for condition in node.status.conditions:
            alike = counts[condition.type, condition.status]
            if condition.status == "True":  # the other nodes may lack the condition
                different = len(self.cluster.nodes) - alike
            else:
                different = counts[condition.type, "True"]
            if alike < different and condition.type not in GOOD_IF_TRUE | BAD_IF_TRUE:
                fault = condition_fault(node, condition)
                yield _Ranked(_NODE, fault.statement(self._sentence_subject(node)))

    def _autoscaler_reports(self) -> Iterator[_Ranked]:
        """Yield the newest failure of a node group, if the pod waits for a node."""
        pod = self.items[0]
        if not isinstance(pod, Pod) or pod.spec.node_name:
            return
        cluster = self.cluster
        failures = node_group_failures(cluster.snapshot)
        if failures and not failures[0].is_stale(cluster.calendar):
            yield _Ranked(_NODE, failures[0].statement("Cluster Autoscaler", cluster.calendar))

    def _agent_reports(self) -> Iterator[_Ranked]:
        """Yield the newest Warning of each Ready DaemonSet pod or static pod on the pod's node."""
        pod = self.items[0]
        node = self.cluster.nodes.get(pod.spec.node_name) if isinstance(pod, Pod) else None
        if node is None:
            return
        for view in node.pods:
            agent = view.pod
            if not (agent.ready and is_one_per_node(agent)):
                continue
            if event := next(present_warnings(agent, self.cluster), None):
                fault = warning_fault(event, self.cluster)
                yield _Ranked(_LOOSELY_RELATED, fault.statement(self._sentence_subject(agent)))

    def _storage_reports(self) -> Iterator[_Ranked]:
        """Yield the reports of the pod's PersistentVolumes and of their VolumeAttachments."""
        snapshot = self.cluster.snapshot
        pod = self.items[0]
        if not isinstance(pod, Pod):
            return
        volumes = [volume for _, volume in bound_volumes(pod, snapshot)]
        if not volumes:
            return
        for volume in volumes:
            yield from self._object_reports(volume)
        volume_names = {volume.name for volume in volumes}
        for attachment in snapshot.all(VolumeAttachment).values():
            is_for_pod = attachment.spec.source.persistent_volume_name in volume_names
            if is_for_pod and (fault := fault_of(attachment, self.cluster)):
                yield _Ranked(_OWN, fault.statement("A VolumeAttachment of the pod's volume"))

    def _other_workload_reports(self, related: Sequence[Object]) -> Iterator[_Ranked]:
        """Yield the faults of other workloads and custom resources that may concern the pod.

        A shared node, namespace or rare word makes them near. `related` are the pod's own objects.
        """
        custom_resources = self.cluster.snapshot.all(OtherObject).values()
        unrelated = (item for item in custom_resources if item not in related)
        candidates = [(item, _searchable_text(item)) for item in (*self._broken_pods(), *unrelated)]
        # A shared word gives 100 points if only one candidate has it, and fewer the more have it.
        points = Counter[int]()
        for word in self._rare_words(related):
            ids = [id(item) for item, text in candidates if has_word(text, word)]
            points.update({item_id: round(100 / math.sqrt(len(ids))) for item_id in ids})
        for item, _ in candidates:
            shared_words = min(points[id(item)] / 100, 2)
            nearness = self._nearness_by_location(item) + _PER_WORD * shared_words
            if nearness >= _MIN_SHOWN and (fault := fault_of(item, self.cluster)):
                statement = fault.statement(self._sentence_subject(item))
                # Another object never outranks the pod's own Warnings.
                yield _Ranked(min(nearness, _OWN - 1), statement)

    def _broken_pods(self) -> list[Pod]:
        """Return one pod that is not Ready for each workload that the answer does not name."""
        snapshot = self.cluster.snapshot
        subject = self.items[0]
        unready = unready_pods(snapshot)
        # Prefer a pod on the nodes in question.
        unready.sort(key=lambda pod: (pod.spec.node_name not in self.nodes, pod.key))
        # On a node that is down, no pod is Ready, so its pods say nothing new.
        down_nodes = self.nodes if "own-node-down" in self.codes else ()
        by_workload: dict[str, Pod] = {}
        for pod in unready:
            if pod.spec.node_name not in down_nodes:
                by_workload.setdefault(_workload_key(pod, snapshot), pod)
        own_workload = (
            _workload_key(subject, snapshot) if isinstance(subject, Pod) else key_of(subject)
        )
        for key in (own_workload, *self.named_workloads):
            by_workload.pop(key, None)
        return list(by_workload.values())

    def _nearness_by_location(self, item: Object) -> int:
        """Return how near another object is to the pod, by its node and its namespace."""
        is_in_namespace = item.namespace == self.items[0].namespace
        if not isinstance(item, Pod):
            return 1 if is_in_namespace else 0
        is_agent = is_one_per_node(item) or item.spec.host_network
        if is_agent and item.spec.node_name in self.nodes:
            nearness = _AGENT_ON_NODE if len(self.nodes) <= _FEW_NODES else _LOOSELY_RELATED
            return nearness - 1 if item.pending else nearness
        is_system_pod = item.spec.priority_class_name.startswith("system-")
        return 1 if is_in_namespace or is_agent or is_system_pod else 0

    def _rare_words(self, related: Sequence[Object]) -> set[str]:
        """Return the rare words that may name a program that the pod depends on, such as "cilium".

        They come from the pod's own objects in `related`, its spec, and its nodes' taints.
        """
        snapshot = self.cluster.snapshot
        subject = self.items[0]
        texts = [event.text for item in related for event in present_warnings(item, self.cluster)]
        texts += [finalizer for item in related for finalizer in item.metadata.finalizers]
        api_groups = [item.identity[0] for item in related if isinstance(item, OtherObject)]
        texts += api_groups
        claims = [item for item in related if isinstance(item, PersistentVolumeClaim)]
        for claim in claims:
            if storage_class := snapshot.get(StorageClass, storage_class_name(claim)):
                texts.append(storage_class.provisioner)
        if isinstance(subject, Pod):
            spec = subject.spec
            nodes = filter(None, map(self.cluster.nodes.get, self.nodes))
            requests = self.cluster.view(subject).requests
            texts += [*spec.node_selector, spec.scheduler_name, *requests]
            texts += [gate.name for gate in spec.scheduling_gates]
            texts += [container.name for container in spec.init_containers]
            texts += {taint.key for node in nodes for taint in node.node.spec.taints}
        words = {word for word in words_in(" ".join(texts)) if word.isalpha() and len(word) > 3}
        words -= COMMON_WORDS
        words -= set(words_in(f"{subject.namespace} {subject.name}"))
        if any(not claim.spec.volume_name for claim in claims):
            words.add("provisioner")  # an unbound claim may wait for any program with that name
        return words


def _workload_key(pod: Pod, snapshot: Snapshot) -> str:
    """Return the "namespace/name" of the pod's topmost controller, or else of the pod."""
    top = top_controller_of(pod, snapshot)
    if top is None or top.kind == Node.kind_name:  # the name of a static pod ends with its node
        return pod.key.removesuffix(f"-{pod.spec.node_name}")
    return f"{pod.namespace}/{top.name}"


def _searchable_text(item: Object) -> str:
    """Return the text in which shared words are looked for: namespace, name and images."""
    containers = item.spec.containers if isinstance(item, Pod) else ()
    return " ".join((item.namespace, item.name, *(container.image for container in containers)))
