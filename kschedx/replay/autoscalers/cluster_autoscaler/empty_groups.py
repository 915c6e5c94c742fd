"""Rules out a node group for a pod when the group has no node that shows its labels and taints.

A group that is scaled to zero appears in Cluster Autoscaler's status only by name, so usually
nobody can tell from a snapshot whether a pod would fit its nodes. But the name may reveal the
group's zone and node pool. For example, a group in zone a cannot help a pod whose volume is in
zone b.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence

from kschedx.base.caching import cached_for_last
from kschedx.model.api.event import Event
from kschedx.model.api.node import NO_SCHEDULE, Taint
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import IN, NodeSelectorRequirement
from kschedx.model.cluster.scheduling.placement import is_zone_label, untolerated_taints
from kschedx.model.cluster.storage.claims import bound_volumes
from kschedx.model.ecosystem.event_phrases import TAINT_IN_EVENT
from kschedx.model.ecosystem.node_kinds import POOL_LABELS
from kschedx.model.snapshot.group_members import may_have_label
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.cluster_autoscaler.groups import NodeGroup
from kschedx.replay.autoscalers.reasons import Reason, Why

Terms = Sequence[Sequence[NodeSelectorRequirement]]
"""The terms of a node selector. A node must meet all requirements of at least one term."""


def why_unusable(group: NodeGroup, pod: Pod, snapshot: Snapshot) -> Reason | None:
    """Return why no node of the group could take the pod; None if the group is not ruled out."""

    def selects_other_zone(requirement: NodeSelectorRequirement) -> bool:
        if not group.zone or not is_zone_label(requirement.key):
            return False
        return group.zone not in requirement.values

    def selects_other_pool(requirement: NodeSelectorRequirement) -> bool:
        if requirement.key not in POOL_LABELS or group.pool in requirement.values:
            return False
        return not any(_may_be_pool_name(value, group) for value in requirement.values)

    selectors = list(_node_selectors(pod, snapshot))
    if any(_all_terms_exclude(terms, selects_other_zone) for terms in selectors):
        return Why.IN_OTHER_ZONE.of(zone=group.zone)
    if any(_all_terms_exclude(terms, selects_other_pool) for terms in selectors):
        return Reason(Why.OTHER_POOL_SELECTED)

    # The events do not say which group has a taint. A taint such as "dedicated=gpu" is assumed to
    # belong to the group whose pool is named "gpu".
    reported = _reported_taints(snapshot.all(Event))
    group_taints = (taint for taint in reported if _may_be_pool_name(taint.value, group))
    untolerated = untolerated_taints(group_taints, pod.spec.tolerations)
    if untolerated:
        return Why.TAINT_IN_EVENTS.of(key=untolerated[0].key, value=untolerated[0].value)
    return None


def _may_be_pool_name(value: str, group: NodeGroup) -> bool:
    """Return whether `value` may be the name of the group's pool, judging by the group's name."""
    return any(may_have_label(status, value) for status in group.statuses)


def _all_terms_exclude(
    terms: Terms, selects_other_nodes: Callable[[NodeSelectorRequirement], bool]
) -> bool:
    """Return whether every term has an `In` requirement for which `selects_other_nodes` is true."""
    return all(
        any(requirement.operator == IN and selects_other_nodes(requirement) for requirement in term)
        for term in terms
    )


@cached_for_last
def _reported_taints(events: Mapping[str, Event]) -> list[Taint]:
    """Return the taints with a value that the autoscaler's NotTriggerScaleUp events mention."""
    messages = {event.message for event in events.values() if event.reason == "NotTriggerScaleUp"}
    # The pattern's first two groups capture the key and value in Cluster Autoscaler's wording.
    pairs = {match[:2] for message in messages for match in TAINT_IN_EVENT.findall(message)}
    return [Taint(key, value, NO_SCHEDULE) for key, value in sorted(pairs) if value]


def _node_selectors(pod: Pod, snapshot: Snapshot) -> Iterator[Terms]:
    """Yield the pod's nodeSelector, and the required node affinity of the pod and its volumes."""
    labels = pod.spec.node_selector
    yield [[NodeSelectorRequirement(key, IN, (value,)) for key, value in labels.items()]]

    selectors = [pod.spec.required_node_affinity]
    for _, volume in bound_volumes(pod, snapshot):
        if volume.spec.node_affinity:
            selectors.append(volume.spec.node_affinity.required)
    for selector in filter(None, selectors):
        yield [term.match_expressions for term in selector.node_selector_terms]
