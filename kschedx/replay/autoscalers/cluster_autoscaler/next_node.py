"""Whether the next node of a node group would take one pod, if no other pod were waiting.

This gives the reason for each group in the answer to "why does Cluster Autoscaler add no node for
this pod?". The pod is tried on the group's *templates*: copies of its existing nodes, one for each
kind of node, such as one for each zone. If only some templates take the pod, the answer is
undecided.

Upstream: core/scaleup/orchestrator SchedulablePodGroups (1.37).
Differences: the pod is checked on every template of a group, and also on skipped groups.
"""

from collections.abc import Sequence
from contextlib import suppress
from functools import cache

from kschedx.model.api.pod import Pod
from kschedx.model.cluster.scheduling.placement import (
    RequiredNodeAffinity,
    is_zone_label,
    untolerated_taints,
)
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.replay.autoscalers.cluster_autoscaler.empty_groups import why_unusable
from kschedx.replay.autoscalers.cluster_autoscaler.groups import NodeGroup
from kschedx.replay.autoscalers.cluster_autoscaler.packing import Packing
from kschedx.replay.autoscalers.cluster_autoscaler.templates import Template, selected_label_keys
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.autoscalers.rejection import first_cause, scheduler_rejection
from kschedx.replay.autoscalers.scale_up import GroupAnswer, Obstacle
from kschedx.replay.engine.causes.placement import NodeAffinityMismatch, UntoleratedTaint
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.scheduler import Scheduler


class NextNodes:
    """Tries pods on the next node of a group."""

    def __init__(self, packing: Packing, scheduler: Scheduler, *, reports: bool) -> None:
        """`packing` holds the cluster. `reports` is whether the autoscaler's status was read."""
        self._packing = packing
        self._scheduler = scheduler
        self._has_status = reports
        self._with_new_node = cache(self._add_node_to_copy)

    def answer(self, group: NodeGroup, templates: Sequence[Template], pod: Pod) -> GroupAnswer:
        """Return whether the group, which has these templates, would add a node for the pod."""
        if not templates:
            return self._answer_without_template(group, pod)
        rejections = [self._rejection(template, pod) for template in templates]
        first_rejection = rejections[0]
        if first_rejection and all(rejections):
            return _answer_if_all_reject(group, templates, pod, first_rejection)
        # A group that may not grow can still take the pod on a node that is ordered already.
        if group.skip_reason and not group.upcoming_node_count:
            return _answer_if_skipped(group, group.skip_reason)
        if self._has_status and group.status is None:  # the status does not list this group
            return GroupAnswer(group.name, Reason(Why.MAY_BE_UNMANAGED), is_decided=False)
        if any(rejections):
            return _answer_if_some_reject(group, templates, rejections)
        return GroupAnswer(group.name, None)

    def _add_node_to_copy(self, template: Template) -> tuple[str, Packing]:
        """Return the name of a new node, and a copy of the cluster to which it has been added."""
        larger = self._packing.fork()
        return larger.add_node(template), larger

    def _rejection(self, template: Template, pod: Pod) -> Reason | None:
        """Return why a new node would reject the pod; None if the pod fits."""
        name, larger = self._with_new_node(template)
        cluster = self._packing.cluster
        # Most groups reject the pod for a taint or a label. That can be seen without building
        # `larger.cluster`, the view of the whole cluster with the new node.
        with suppress(CycleError):
            rules = self._scheduler.prepare_rules(cluster.view(pod), cluster)
            verdicts = rules.verdicts_on(larger.node(name))
            if verdicts:
                first_verdict = verdicts[0]
                if isinstance(first_verdict.causes[0], UntoleratedTaint | NodeAffinityMismatch):
                    return first_cause([first_verdict])
        return scheduler_rejection(pod, name, larger.cluster, self._scheduler)

    def _answer_without_template(self, group: NodeGroup, pod: Pod) -> GroupAnswer:
        """Return the answer of a group that has no Ready, uncordoned node to copy."""
        if group.skip_reason and not group.is_scaling_up:
            return GroupAnswer(group.name, group.skip_reason)
        if why := why_unusable(group, pod, self._packing.cluster.snapshot):
            return GroupAnswer(group.name, why)
        if group.nodes:
            nodes = (group.cluster.nodes[name].node for name in group.nodes)
            has_ready_node = any(node.readiness in ("", "True") for node in nodes)
            state = Why.READY_NODES_CORDONED if has_ready_node else Why.NO_READY_NODE
            return GroupAnswer(group.name, Reason(state), is_decided=False)
        if group.size:  # the status says that it has or gets nodes, but none was found
            state = Why.FIRST_NODES_STARTING if group.upcoming_node_count else Why.NODES_NOT_MATCHED
            return GroupAnswer(group.name, Reason(state), is_decided=False)
        remedy = Reason(Why.DESCRIBE_NODE)
        return GroupAnswer(group.name, Reason(Why.NO_NODES), is_decided=False, remedy=remedy)


def _is_meant_for(pod: Pod, node: NodeView) -> bool:
    """Return whether the pod seems intended for nodes like this one, even if it does not fit.

    The first of these that the pod has decides: a nodeSelector on labels other than the zone, a
    required node affinity on such labels, or else whether the pod tolerates the node's taints.
    """
    selector = {k: v for k, v in pod.spec.node_selector.items() if not is_zone_label(k)}
    if selector:
        return selector.items() <= node.labels.items()
    if any(not is_zone_label(key) for key in selected_label_keys(pod)):
        return RequiredNodeAffinity.of(pod).matches(node)
    return not untolerated_taints(node.node.spec.taints, pod.spec.tolerations)


def _answer_if_all_reject(
    group: NodeGroup, templates: Sequence[Template], pod: Pod, reason: Reason
) -> GroupAnswer:
    """Return the answer of a group whose templates all reject the pod, the first for `reason`."""
    is_own = _is_meant_for(pod, templates[0].example_node)
    # A cordoned node is no template, so the rejections say nothing about its zone.
    untried_zones = set(group.node_count_by_zone) - {template.zone for template in templates}
    if group.unmanaged and untried_zones:
        return GroupAnswer(group.name, Reason(Why.UNMANAGED), is_target_pool=is_own)
    return GroupAnswer(group.name, Why.NEW_NODE_REJECTS.of(reason=reason), is_target_pool=is_own)


def _answer_if_some_reject(
    group: NodeGroup, templates: Sequence[Template], rejections: Sequence[Reason | None]
) -> GroupAnswer:
    """Return the undecided answer of a group of whose templates only some take the pod.

    `rejections` has an entry for each template, which is None if the pod fits.
    """
    results = list(zip(templates, rejections, strict=True))
    fitting_zones = {template.zone for template, reason in results if not reason}
    for template, reason in results:
        if reason and template.zone in fitting_zones:
            # The nodes differ even within a zone, and the autoscaler may copy any of them.
            return GroupAnswer(group.name, Why.NODES_DIFFER.of(reason=reason), is_decided=False)
    # Only the zone matters, and the cloud chooses it.
    zones = {template.zone for template in templates}
    why = Why.ZONE_BY_CHANCE.of(count=len(zones), zones=tuple(sorted(fitting_zones)))
    return GroupAnswer(group.name, why, is_decided=False, remedy=Reason(Why.GROUP_PER_ZONE))


def _answer_if_skipped(group: NodeGroup, reason: Reason) -> GroupAnswer:
    """Return the answer of a group that suits the pod, but that is skipped for `reason`."""
    is_full = group.obstacle is Obstacle.LIMIT
    if is_full and group.missing_nodes:
        # The group has ordered nodes that have not joined yet, and one may still take the pod.
        why = Why.MAY_TAKE_STARTING.of(reason=reason, starting=group.missing_nodes)
        return GroupAnswer(group.name, why, is_decided=False)
    why = Why.SKIPPED_BUT_SUITS.of(reason=reason, size=group.size, maximum=group.maximum)
    # A full group ranks above a failing one, and both above an unsuitable one, whose score is 0.
    return GroupAnswer(
        group.name, why, closeness_score=2 if is_full else 1, obstacle=group.obstacle
    )
