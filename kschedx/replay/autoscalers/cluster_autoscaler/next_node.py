"""Whether the next node of each group would take one pod, if no other pod were waiting.

Upstream: core/scaleup/orchestrator SchedulablePodGroups (1.37).
Differences: the pod is checked on every template of a group, and also on skipped groups.
"""

from collections.abc import Sequence
from contextlib import suppress
from functools import cache

from kschedx.model.api.pod import Pod
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.placement import RequiredNodeAffinity, is_zone_label, untolerated_taints
from kschedx.replay.autoscalers.cluster_autoscaler.empty_groups import why_unusable
from kschedx.replay.autoscalers.cluster_autoscaler.groups import NodeGroup
from kschedx.replay.autoscalers.cluster_autoscaler.packing import Packing
from kschedx.replay.autoscalers.cluster_autoscaler.templates import Template, selected_keys
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.autoscalers.rejection import first_cause, rejection
from kschedx.replay.autoscalers.scale_up import GroupAnswer, Obstacle
from kschedx.replay.engine.causes.placement import NodeAffinityMismatch, UntoleratedTaint
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.scheduler import Scheduler


class NextNodes:
    """Tries pods on the next node of a group."""

    def __init__(self, packing: Packing, scheduler: Scheduler, *, reports: bool) -> None:
        """`reports` is whether the autoscaler's status was read."""
        self._packing = packing
        self._scheduler = scheduler
        self._reports = reports
        self._with_node = cache(self._add)

    def answer(self, group: NodeGroup, templates: Sequence[Template], pod: Pod) -> GroupAnswer:
        if not templates:
            return self._without_template(group, pod)
        reasons = [self._rejection(template, pod) for template in templates]
        if (first := reasons[0]) and all(reasons):
            is_own = _is_meant_for(pod, templates[0].example)
            # A cordoned node is no template, so the rejections say nothing about its zone.
            zones = set(group.zones)
            if group.unmanaged and zones - {template.zone for template in templates}:
                return GroupAnswer(group.name, Reason(Why.UNMANAGED), is_own=is_own)
            return GroupAnswer(group.name, Why.NEW_NODE_REJECTS.of(reason=first), is_own=is_own)
        if group.skip_reason and not group.upcoming:
            return _skipped(group, group.skip_reason)
        if self._reports and group.status is None:
            return GroupAnswer(group.name, Reason(Why.MAY_BE_UNMANAGED), decided=False)
        good = {t.zone for t, why in zip(templates, reasons, strict=True) if not why}
        for template, why in zip(templates, reasons, strict=True):
            if why and template.zone in good:
                return GroupAnswer(group.name, Why.NODES_DIFFER.of(reason=why), decided=False)
        if any(reasons):
            zones = {template.zone for template in templates}
            why = Why.ZONE_BY_CHANCE.of(count=len(zones), zones=tuple(sorted(good)))
            return GroupAnswer(group.name, why, decided=False, remedy=Reason(Why.GROUP_PER_ZONE))
        return GroupAnswer(group.name, None)

    def _add(self, template: Template) -> tuple[str, Packing]:
        larger = self._packing.fork()
        return larger.add(template), larger

    def _rejection(self, template: Template, pod: Pod) -> Reason | None:
        """Return why a new node would reject the pod; None if the pod fits."""
        name, larger = self._with_node(template)
        cluster = self._packing.cluster
        # Most groups are for other pods, which shows without a view of the larger cluster.
        with suppress(CycleError):
            rules = self._scheduler.rules(cluster.view(pod), cluster)
            first = rules.verdicts_on(larger.node(name))[:1]
            if first and isinstance(first[0].causes[0], UntoleratedTaint | NodeAffinityMismatch):
                return first_cause(first)
        return rejection(pod, name, larger.cluster, self._scheduler)

    def _without_template(self, group: NodeGroup, pod: Pod) -> GroupAnswer:
        """Return the answer of a group that has no Ready node to copy."""
        if group.skip_reason and not group.in_progress:
            return GroupAnswer(group.name, group.skip_reason)
        if why := why_unusable(group, pod, self._packing.cluster.snapshot):
            return GroupAnswer(group.name, why)
        if group.nodes:
            return GroupAnswer(group.name, Reason(Why.NO_READY_NODE), decided=False)
        if group.size:
            state = Why.FIRST_NODES_STARTING if group.upcoming else Why.NODES_NOT_MATCHED
            return GroupAnswer(group.name, Reason(state), decided=False)
        remedy = Reason(Why.DESCRIBE_NODE)
        return GroupAnswer(group.name, Reason(Why.NO_NODES), decided=False, remedy=remedy)


def _is_meant_for(pod: Pod, node: NodeView) -> bool:
    """Return whether the pod selects such a node in some zone, or selects none and tolerates it."""
    selector = {k: v for k, v in pod.spec.node_selector.items() if not is_zone_label(k)}
    if selector:
        return selector.items() <= node.labels.items()
    if any(not is_zone_label(key) for key in selected_keys(pod)):
        return RequiredNodeAffinity.of(pod).matches(node)
    return not untolerated_taints(node.node.spec.taints, pod.spec.tolerations)


def _skipped(group: NodeGroup, reason: Reason) -> GroupAnswer:
    is_full = group.obstacle is Obstacle.LIMIT
    if is_full and group.missing:
        why = Why.MAY_TAKE_STARTING.of(reason=reason, starting=group.missing)
        return GroupAnswer(group.name, why, decided=False)
    why = Why.SKIPPED_BUT_SUITS.of(reason=reason, size=group.size, maximum=group.maximum)
    return GroupAnswer(group.name, why, closeness=1 + is_full, obstacle=group.obstacle)
