"""The recent changes of nodes: they were cordoned, tainted or relabelled, or have failed.

A managed field only has the time of its manager's last write, even of a field that is gone again.
So a label, or a taint without timeAdded, counts only if a pod shows that the node was different.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import inflect, noun_and_names
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.history.change import ChangeCode, RecentChange, Suspect
from kschedx.diagnosis.explain.history.period import Period
from kschedx.diagnosis.explain.rejections.funnel import FunnelStage, stage_of
from kschedx.model.api.node import UNSCHEDULABLE, Node, Taint
from kschedx.model.api.pod import MIRROR, Pod
from kschedx.model.cluster.claims import bound_volumes
from kschedx.model.cluster.clock import seconds_between
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.placement import untolerated_taints
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.taints import TROUBLES, UNHEALTHY, is_startup_taint
from kschedx.model.snapshot.managed_fields import ManagerWrite, added_taint, later_writes_of
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.claims import VolumeInOtherZone, VolumeOutOfReach

_JOINING_SECONDS: Final = 600
"""A node whose state is from this time after its creation has never been different."""
_UNSCHEDULABLE: Final = "spec.unschedulable"


class _NodeChange(NamedTuple):
    """One change of one node."""

    code: ChangeCode
    words: tuple[str, str]
    """The predicate for one node and for several."""
    earlier: Node
    write: ManagerWrite | None = None
    """The time and the manager, if they are certain."""


class NodeChanges(Record, dict=True):
    """Finds the changes of the nodes that reject one pod, in one period."""

    evidence: Evidence
    period: Period

    def suspects(self) -> Iterator[Suspect]:
        """Yield one suspect for all nodes that were changed alike."""
        alike: dict[tuple[str, str], list[_NodeChange]] = {}
        for view in self._rejecting_nodes():
            for change in self._changes_of(view):
                alike.setdefault(change.words, []).append(change)
        return map(self._suspect, alike.values())

    def _rejecting_nodes(self) -> Iterator[NodeView]:
        """Yield the nodes that reject the pod for their labels, their taints or their state."""
        nodes = self.evidence.cluster.nodes
        for group in self.evidence.attempt.grouped.alike:
            stages = set(map(stage_of, group.example.causes))
            if stages & {
                FunnelStage.LABELS,
                FunnelStage.TAINTS,
                FunnelStage.STATE,
                FunnelStage.VOLUMES,
            }:
                yield from (nodes[name] for name in group.causes)

    def _changes_of(self, view: NodeView) -> Iterator[_NodeChange]:
        yield from self._failure(view.node)
        labels = list(self._labels(view))
        causes = self.evidence.causes.by_node.get(view.name, ())
        # It does not matter who has closed a node that could never reach the pod's volume.
        if labels or not any(isinstance(c, VolumeOutOfReach | VolumeInOtherZone) for c in causes):
            yield from self._cordon(view)
            yield from self._taints(view)
        yield from labels

    def _suspect(self, changes: Sequence[_NodeChange]) -> Suspect:
        first = changes[0]
        cluster = self.evidence.cluster
        names = tuple(sorted(each.earlier.name for each in changes))
        who = self.evidence.nodes_in_words(names) if names[2:] else noun_and_names("node", names)
        item = ObjectName(Node.kind_name, "", names[0])
        change = RecentChange(first.code, item, who, inflect(len(names), *first.words))
        writes = [each.write for each in changes if each.write]
        ages = {change.dated(each.time, cluster.calendar).age for each in writes}
        if len(writes) == len(changes) and len(ages) == 1:
            change = change.dated(max(each.time for each in writes), cluster.calendar)
            manager, *others = {each.manager for each in writes}
            change = replace(change, manager="" if others else manager)
        # The pods that a dead node holds have their replacements already.
        pods = (view for name in names for view in cluster.nodes[name].pods)
        held = [view.pod for view in pods if view.terminating and first.code is ChangeCode.FAILED]
        earlier = tuple(each.earlier for each in changes)
        return Suspect(replace(change, nodes=names), tuple(held), earlier)

    def _failure(self, node: Node) -> Iterator[_NodeChange]:
        keys = {taint.key for taint in node.spec.taints}
        trouble = next((each for key, each in TROUBLES.items() if key in keys), None)
        conditions = node.status.conditions if trouble else ()
        for condition in (c for c in conditions if trouble and c.type == trouble.condition):
            time = condition.last_transition_time
            has_worked = seconds_between(node.metadata.creation_timestamp, time) > _JOINING_SECONDS
            if trouble and time and has_worked and self.period.includes(time):
                taints = tuple(each for each in node.spec.taints if each.key not in TROUBLES)
                spec = replace(node.spec, taints=taints)
                status = replace(node.status, conditions=())
                words = (f"became {trouble.words}",) * 2
                earlier = replace(node, spec=spec, status=status)
                yield _NodeChange(ChangeCode.FAILED, words, earlier, ManagerWrite("", time))

    def _cordon(self, view: NodeView) -> Iterator[_NodeChange]:
        node = view.node
        if not node.spec.unschedulable:
            return
        write = _write_of(node, _UNSCHEDULABLE)
        certain = _if_alone(write) or _write_of(node, added_taint(UNSCHEDULABLE.key))
        if self._is_recent(certain, self._untolerating(view, UNSCHEDULABLE)):
            # The owner of the field has cordoned the node, whenever that was.
            certain = certain and replace(certain, manager=write.manager if write else "")
            earlier = node.with_cordon(unschedulable=False)
            yield _NodeChange(ChangeCode.CORDONED, _was("cordoned"), earlier, certain)

    def _taints(self, view: NodeView) -> Iterator[_NodeChange]:
        node = view.node
        for taint in untolerated_taints(node.spec.taints, self.evidence.pod.spec.tolerations):
            if taint.key in UNHEALTHY or is_startup_taint(taint.key):
                continue
            certain = _write_of(node, added_taint(taint.key))
            if self._is_recent(certain, self._untolerating(view, taint)):
                words = (f"got the taint {taint}",) * 2
                yield _NodeChange(ChangeCode.TAINTED, words, node.without_taint(taint), certain)

    @staticmethod
    def _untolerating(view: NodeView, taint: Taint) -> Iterator[Pod]:
        """Yield the pods that got the node before it had the taint."""
        pods = (each.pod for each in view.pods if _was_scheduled(each.pod))
        return (pod for pod in pods if untolerated_taints([taint], pod.spec.tolerations))

    @cached_property
    def _wanted_labels(self) -> list[tuple[str, str]]:
        """The labels that the pod or its volumes select."""
        return list(dict.fromkeys(_selected_labels(self.evidence.pod, self.evidence.snapshot)))

    def _labels(self, view: NodeView) -> Iterator[_NodeChange]:
        node = view.node
        wanted = self._wanted_labels
        for key, value in wanted:
            if (key, view.labels.get(key)) in wanted:
                continue
            if self.period.is_witnessed_by(self._selecting(view, key, value)):
                words = (f"lost the label {key}={value}",) * 2
                if key in view.labels:
                    words = _was(f"relabelled from {key}={value} to {key}={view.labels[key]}")
                earlier = node.with_label(key, value)
                yield _NodeChange(ChangeCode.RELABELLED, words, earlier)

    def _selecting(self, view: NodeView, key: str, value: str) -> Iterator[Pod]:
        """Yield the pods that got the node because it had this label."""
        for pod in (each.pod for each in view.pods if _was_scheduled(each.pod)):
            values = [v for k, v in _selected_labels(pod, self.evidence.snapshot) if k == key]
            if set(values) == {value}:
                yield pod

    def _is_recent(self, certain: ManagerWrite | None, before: Iterable[Pod]) -> bool:
        """Return whether a change is in the period. The pods `before` got the node without it."""
        if certain is not None:
            return self.period.includes(certain.time)
        return self.period.is_witnessed_by(before)


def _was(state: str) -> tuple[str, str]:
    return f"was {state}", f"were {state}"


def _write_of(node: Node, path: str) -> ManagerWrite | None:
    return next((write for write in later_writes_of(node) if path in write.fields), None)


def _if_alone(write: ManagerWrite | None) -> ManagerWrite | None:
    """Return the write if its manager owns one field, so that its time is that field's."""
    return write if write is not None and len(write.fields) == 1 else None


def _was_scheduled(pod: Pod) -> bool:
    """Return whether the scheduler has checked the pod's node, unlike that of a static pod."""
    return MIRROR not in pod.metadata.annotations and pod.metadata.controller is not None


def _selected_labels(pod: Pod, snapshot: Snapshot) -> Iterator[tuple[str, str]]:
    """Yield each key and value that the pod's selector, affinity or volumes ask of its node."""
    yield from pod.spec.node_selector.items()
    affinities = (volume.spec.node_affinity for _, volume in bound_volumes(pod, snapshot))
    for selector in (pod.spec.required_nodes, *(each and each.required for each in affinities)):
        for term in selector.node_selector_terms if selector else ():
            rules = (rule for rule in term.match_expressions if rule.operator == "In")
            yield from ((rule.key, value) for rule in rules for value in rule.values)
