"""Finds recent changes of nodes: they were cordoned, tainted or relabelled, or have failed.

Such a change may be why a pod no longer fits. Each is returned as a `Suspect`, which has the nodes
as they were before, so that kschedx can test whether the pod would fit without the change.

Nodes rarely record when they changed, because managedFields only have the time of each manager's
last write of any field. So a label, or a taint without timeAdded, counts only with a *witness*: a
pod on the node that could not have been scheduled there in the node's present state.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from typing import Final, NamedTuple

from kschedx.base.record import Record, replace
from kschedx.base.words import inflect, noun_and_names
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.history.change import ChangeCode, RecentChange, Suspect
from kschedx.diagnosis.history.period import Period
from kschedx.diagnosis.rejections.funnel import FunnelStage, stage_of
from kschedx.model.api.node import UNSCHEDULABLE, Node, Taint
from kschedx.model.api.pod import MIRROR_POD_ANNOTATION, Pod
from kschedx.model.api.saved_facts import ManagerWrite
from kschedx.model.cluster.clock import seconds_between
from kschedx.model.cluster.scheduling.placement import untolerated_taints
from kschedx.model.cluster.storage.claims import bound_volumes
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.taints import TROUBLES, UNHEALTHY, is_startup_taint
from kschedx.model.snapshot.managed_fields import added_taint_field
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.claims import VolumeInOtherZone, VolumeOutOfReach

_JOINING_SECONDS: Final = 600
"""A node that became unhealthy within this time of its creation has never really worked."""
_MAX_NODES_ALWAYS_NAMED: Final = 2
_CORDON_FIELD: Final = "spec.unschedulable"
_STAGES_OF_NODE_STATE: Final = frozenset(
    {FunnelStage.LABELS, FunnelStage.TAINTS, FunnelStage.STATE, FunnelStage.VOLUMES}
)
"""The kinds of rejection that a change of the node itself can cause, unlike a lack of room."""


class _NodeChange(NamedTuple):
    """One change of one node."""

    code: ChangeCode
    words: tuple[str, str]
    """The change in words, for one node and for several: ("was cordoned", "were cordoned")."""
    earlier: Node
    """The node as it was before the change."""
    write: ManagerWrite | None = None
    """When and by which field manager the change was made; None if that is not certain."""


class NodeChanges(Record, dict=True):
    """Finds the changes of the nodes that reject one pod."""

    evidence: Evidence
    period: Period
    """The time since the pod's workload last worked. Earlier changes are ignored."""

    def suspects(self) -> Iterator[Suspect]:
        """Yield the changes. Nodes that were changed in the same way share one suspect."""
        changes_by_words: dict[tuple[str, str], list[_NodeChange]] = {}
        for view in self._rejecting_nodes():
            for change in self._changes_of(view):
                changes_by_words.setdefault(change.words, []).append(change)
        return map(self._merge_into_suspect, changes_by_words.values())

    def _rejecting_nodes(self) -> Iterator[NodeView]:
        """Yield the nodes that reject the pod for their labels, their taints or their state."""
        nodes = self.evidence.cluster.nodes
        for group in self.evidence.attempt.grouped_traces.alike:
            stages = set(map(stage_of, group.first_trace.causes))
            if stages & _STAGES_OF_NODE_STATE:
                # `group.causes_by_node` is keyed by the names of the group's nodes.
                yield from (nodes[name] for name in group.causes_by_node)

    def _changes_of(self, view: NodeView) -> Iterator[_NodeChange]:
        yield from self._failures(view.node)
        label_changes = list(self._label_changes(view))
        causes = self.evidence.causes.by_node.get(view.name, ())
        misses_volume = any(
            isinstance(cause, VolumeOutOfReach | VolumeInOtherZone) for cause in causes
        )
        # A cordon or a taint does not matter on a node that could never reach the pod's volume.
        if label_changes or not misses_volume:
            yield from self._cordon_changes(view)
            yield from self._taint_changes(view)
        yield from label_changes

    def _merge_into_suspect(self, changes: Sequence[_NodeChange]) -> Suspect:
        """Return one suspect for the same change on several nodes."""
        first = changes[0]
        cluster = self.evidence.cluster
        names = tuple(sorted(node_change.earlier.name for node_change in changes))
        if len(names) > _MAX_NODES_ALWAYS_NAMED:
            who = self.evidence.nodes_in_words(names)  # such as "5 nodes of pool data"
        else:
            who = noun_and_names("node", names)
        first_node = ObjectName(Node.kind_name, "", names[0])
        change = RecentChange(first.code, first_node, who, inflect(len(names), *first.words))

        # Give a time only if it is known for every node, and all ages read the same.
        writes = [node_change.write for node_change in changes if node_change.write]
        ages = {change.with_time(write.time, cluster.calendar).age_text for write in writes}
        if len(writes) == len(changes) and len(ages) == 1:
            change = change.with_time(max(write.time for write in writes), cluster.calendar)
            managers = {write.manager for write in writes}
            change = replace(change, manager=managers.pop() if len(managers) == 1 else "")

        # The terminating pods of a failed node have their replacements already. So they have to be
        # removed when the failure is undone.
        stuck_pods: list[Pod] = []
        if first.code is ChangeCode.FAILED:
            for name in names:
                stuck_pods.extend(view.pod for view in cluster.nodes[name].pods if view.terminating)
        earlier = tuple(node_change.earlier for node_change in changes)
        return Suspect(
            replace(change, nodes=names), added_objects=tuple(stuck_pods), earlier_objects=earlier
        )

    def _failures(self, node: Node) -> Iterator[_NodeChange]:
        """Yield the change if the node became unhealthy in the period, for example unreachable."""
        taint_keys = {taint.key for taint in node.spec.taints}
        trouble = next((TROUBLES[key] for key in TROUBLES if key in taint_keys), None)
        if trouble is None:
            return
        for condition in node.status.conditions:
            if condition.type != trouble.condition:
                continue
            time = condition.last_transition_time
            has_worked = seconds_between(node.metadata.creation_timestamp, time) > _JOINING_SECONDS
            if time and has_worked and self.period.includes(time):
                taints = tuple(taint for taint in node.spec.taints if taint.key not in TROUBLES)
                spec = replace(node.spec, taints=taints)
                status = replace(node.status, conditions=())
                earlier = replace(node, spec=spec, status=status)
                words = _for_any_number(f"became {trouble.description}")
                yield _NodeChange(
                    ChangeCode.FAILED, words, earlier, ManagerWrite(manager="", time=time)
                )

    def _cordon_changes(self, view: NodeView) -> Iterator[_NodeChange]:
        """Yield the change if the node was cordoned in the period."""
        node = view.node
        if not node.spec.unschedulable:
            return
        # The time comes from the write of the field, or else from the taint that follows a cordon.
        field_write = _write_of(node, _CORDON_FIELD)
        timed_write = _if_only_field(field_write) or _write_of(
            node, added_taint_field(UNSCHEDULABLE.key)
        )
        if not self._is_recent(timed_write, self._taint_witnesses(view, UNSCHEDULABLE)):
            return
        if timed_write is not None:
            # Wherever the time comes from, it was the field's manager that cordoned the node.
            timed_write = replace(timed_write, manager=field_write.manager if field_write else "")
        earlier = node.with_cordon(unschedulable=False)
        yield _NodeChange(ChangeCode.CORDONED, _was_and_were("cordoned"), earlier, timed_write)

    def _taint_changes(self, view: NodeView) -> Iterator[_NodeChange]:
        """Yield a change for each taint that repels the pod and was added in the period."""
        node = view.node
        for taint in untolerated_taints(node.spec.taints, self.evidence.pod.spec.tolerations):
            if taint.key in UNHEALTHY or is_startup_taint(taint.key):
                continue  # such a taint only reflects the node's state
            write = _write_of(node, added_taint_field(taint.key))
            if self._is_recent(write, self._taint_witnesses(view, taint)):
                words = _for_any_number(f"got the taint {taint}")
                yield _NodeChange(ChangeCode.TAINTED, words, node.without_taint(taint), write)

    @staticmethod
    def _taint_witnesses(view: NodeView, taint: Taint) -> Iterator[Pod]:
        """Yield the node's pods that do not tolerate the taint, and so must have come before it."""
        pods = (other.pod for other in view.pods if _was_scheduled(other.pod))
        return (pod for pod in pods if untolerated_taints([taint], pod.spec.tolerations))

    @cached_property
    def _wanted_labels(self) -> list[tuple[str, str]]:
        """The labels that the pod or its volumes select."""
        return list(dict.fromkeys(_selected_labels(self.evidence.pod, self.evidence.snapshot)))

    def _label_changes(self, view: NodeView) -> Iterator[_NodeChange]:
        """Yield a change for each label that the pod wants, and that the node used to have."""
        node = view.node
        wanted = self._wanted_labels
        for key, value in wanted:
            if (key, view.labels.get(key)) in wanted:
                continue  # the node has this value, or another one that the pod accepts
            if not self.period.is_witnessed_by(self._label_witnesses(view, key, value)):
                continue
            if key in view.labels:
                words = _was_and_were(f"relabelled from {key}={value} to {key}={view.labels[key]}")
            else:
                words = _for_any_number(f"lost the label {key}={value}")
            yield _NodeChange(ChangeCode.RELABELLED, words, node.with_label(key, value))

    def _label_witnesses(self, view: NodeView, key: str, value: str) -> Iterator[Pod]:
        """Yield the node's pods that select only this value, so that the node must have had it."""
        for other in view.pods:
            if not _was_scheduled(other.pod):
                continue
            labels = _selected_labels(other.pod, self.evidence.snapshot)
            selected_values = {label_value for label_key, label_value in labels if label_key == key}
            if selected_values == {value}:
                yield other.pod

    def _is_recent(self, write: ManagerWrite | None, witnesses: Iterable[Pod]) -> bool:
        """Return whether a change is recent, going by its `write`, or else by its `witnesses`."""
        if write is not None:
            return self.period.includes(write.time)
        return self.period.is_witnessed_by(witnesses)


def _was_and_were(state: str) -> tuple[str, str]:
    return f"was {state}", f"were {state}"


def _for_any_number(words: str) -> tuple[str, str]:
    """Return a value for `_NodeChange.words` that is the same for one node and for several."""
    return words, words


def _write_of(node: Node, path: str) -> ManagerWrite | None:
    """Return the write of a node's field since the node joined the cluster; None if none shows."""
    return next((write for write in node.metadata.facts.later_writes if path in write.fields), None)


def _if_only_field(write: ManagerWrite | None) -> ManagerWrite | None:
    """Return the write if its manager owns just one field, so that its time is that field's."""
    return write if write is not None and len(write.fields) == 1 else None


def _was_scheduled(pod: Pod) -> bool:
    """Return whether the scheduler has checked the pod's node, unlike that of a static pod."""
    return (
        MIRROR_POD_ANNOTATION not in pod.metadata.annotations
        and pod.metadata.controller is not None
    )


def _selected_labels(pod: Pod, snapshot: Snapshot) -> Iterator[tuple[str, str]]:
    """Yield each key and value that the pod's selector, affinity or volumes ask of its node."""
    yield from pod.spec.node_selector.items()
    selectors = [pod.spec.required_node_affinity]
    for _, volume in bound_volumes(pod, snapshot):
        if volume.spec.node_affinity:
            selectors.append(volume.spec.node_affinity.required)
    for selector in filter(None, selectors):
        for term in selector.node_selector_terms:
            for rule in term.match_expressions:
                if rule.operator == "In":
                    yield from ((rule.key, value) for value in rule.values)
