"""What the name of a node group without nodes shows about the pods that could use it."""

from collections.abc import Callable, Iterator, Mapping, Sequence

from kschedx.base.caching import cached_for_last
from kschedx.model.api.event import Event
from kschedx.model.api.node import NO_SCHEDULE, Taint
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import IN, NodeSelectorRequirement
from kschedx.model.cluster.claims import bound_volumes
from kschedx.model.cluster.placement import is_zone_label, untolerated_taints
from kschedx.model.ecosystem.event_phrases import TAINT_IN_EVENT
from kschedx.model.ecosystem.node_kinds import POOL_LABELS
from kschedx.model.snapshot.group_members import may_have_label
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.cluster_autoscaler.groups import NodeGroup
from kschedx.replay.autoscalers.reasons import Reason, Why

Terms = Sequence[Sequence[NodeSelectorRequirement]]
"""The terms of a node selector, of which a node must meet one."""


def why_unusable(group: NodeGroup, pod: Pod, snapshot: Snapshot) -> Reason | None:
    """Return why no node of the group could take the pod, whatever it is like; else None."""

    def is_other_zone(rule: NodeSelectorRequirement) -> bool:
        return bool(group.zone) and is_zone_label(rule.key) and group.zone not in rule.values

    def is_other_pool(rule: NodeSelectorRequirement) -> bool:
        names = (may_have_label(part, value) for part in group.statuses for value in rule.values)
        return rule.key in POOL_LABELS and group.pool not in rule.values and not any(names)

    selectors = list(_selectors(pod, snapshot))

    def excludes(is_other: Callable[[NodeSelectorRequirement], bool]) -> bool:
        return any(
            all(any(rule.operator == IN and is_other(rule) for rule in term) for term in terms)
            for terms in selectors
        )

    if excludes(is_other_zone):
        return Why.IN_OTHER_ZONE.of(zone=group.zone)
    if excludes(is_other_pool):
        return Reason(Why.OTHER_POOL_SELECTED)
    reported = _reported_taints(snapshot.all(Event))
    own = (t for t in reported if any(may_have_label(part, t.value) for part in group.statuses))
    for taint in untolerated_taints(own, pod.spec.tolerations):
        return Why.TAINT_IN_EVENTS.of(key=taint.key, value=taint.value)
    return None


@cached_for_last
def _reported_taints(events: Mapping[str, Event]) -> list[Taint]:
    """Return the taints of the groups' templates. One whose value is a group's name is its own."""
    messages = {event.message for event in events.values() if event.reason == "NotTriggerScaleUp"}
    found = {each[:2] for message in messages for each in TAINT_IN_EVENT.findall(message)}
    return [Taint(key, value, NO_SCHEDULE) for key, value in sorted(found) if value]


def _selectors(pod: Pod, snapshot: Snapshot) -> Iterator[Terms]:
    """Yield the node selectors of the pod and of its volumes."""
    yield [[NodeSelectorRequirement(k, IN, (v,)) for k, v in pod.spec.node_selector.items()]]
    affinities = (volume.spec.node_affinity for _, volume in bound_volumes(pod, snapshot))
    required = (pod.spec.required_nodes, *(each.required for each in affinities if each))
    for selector in filter(None, required):
        yield [term.match_expressions for term in selector.node_selector_terms]
