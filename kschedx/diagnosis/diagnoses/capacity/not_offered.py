"""The diagnoses for a resource that the nodes do not offer, or only in part.

A pod that requests nvidia.com/gpu stays Pending if the device plugin does not work, reports devices
as unhealthy, or publishes another name. The plugin is the *actor*, the component that should meet
the pod's *need* for the resource. `reason` or `describe_lack` is the clause for the answer's first
sentence, and the *outlook* says what happens if nobody acts: `STAYS` means "It will not fix
itself."
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final, Self

from kschedx.base.record import replace
from kschedx.base.similar import closest_names, likely_intended_name
from kschedx.base.words import inflect, join_few_names, join_names
from kschedx.diagnosis.diagnoses.capacity.device_plugins import plugin_remarks
from kschedx.diagnosis.diagnoses.capacity.lacks_room import (
    LacksRoom,
    describe_nodes_without_room,
    shortage_of,
)
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import STAYS, Outlook, is_worth_waiting
from kschedx.diagnosis.leads.actors import Actor, ActorState
from kschedx.diagnosis.meant_values import MeantValue
from kschedx.diagnosis.remark import Remark, make_remark
from kschedx.diagnosis.repairs import Repair
from kschedx.diagnosis.resources.rows import KUBELET_RESOURCES, needs_row
from kschedx.model.api.quantity import PODS, format_exact, scheduler_amount
from kschedx.model.cluster.scheduling.accounting import is_extended_resource
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.ecosystem.actors import known_actor
from kschedx.replay.engine.causes.room import InsufficientResource
from kschedx.rows.row import Label, Row


class DevicesUnhealthy(Diagnosis):
    """A node has enough devices for the pod, but its kubelet does not count them as healthy.

    The node then reports fewer devices in `status.allocatable` than in `status.capacity`. This also
    happens for a few minutes after the device plugin has stopped.
    """

    code = "devices-unhealthy"
    helps = "Read the device plugin's log. If devices are broken, repair or replace the node."

    resource: str
    node: str
    capacity: int
    healthy: int

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        if evidence.shortage is None:
            return None
        lacking = evidence.causes.on_nodes_if(
            InsufficientResource, lambda cause: is_extended_resource(cause.resource)
        )
        for name, cause in lacking:
            if len(evidence.causes.by_node[name]) != 1:
                continue  # the node has further reasons to reject the pod
            status = evidence.cluster.nodes[name].node.status
            capacity = scheduler_amount(cause.resource, status.capacity.get(cause.resource, 0))
            if cause.used + cause.requested <= capacity:  # the pod would fit if all were healthy
                return cls(cause.resource, name, capacity, cause.allocatable)
        return None

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        return plugin_remarks(evidence)

    def reason(self, evidence: Evidence) -> str:
        offered = f"only {self.healthy}" if self.healthy else "none"
        total = evidence.display_unit(self.resource).format_with_noun(self.capacity)
        return f"the kubelet of {self.node} offers {offered} of its {total}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield needs_row(self.resource, evidence)
        healthy = f"{self.healthy} of {self.capacity} {self.resource}"
        yield Row(Label.FOUND, f"{healthy} on {self.node} count as healthy")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return _unknown_instead_of_stays(super().outlook(evidence))

    def needs(self, evidence: Evidence) -> tuple[Need]:
        return (Need(NeedKind.RESOURCE, self.resource, (self.node,), is_expected_on_nodes=False),)


def _unknown_instead_of_stays(outlook: Outlook | None) -> Outlook | None:
    """Return None instead of STAYS, as a device plugin may only be starting or restarting."""
    return None if outlook == STAYS else outlook


HUGE_PAGES: Final = "hugepages-"
"""The prefix of resource names such as hugepages-2Mi."""


def _names_vendor(node: NodeView, resource: str) -> bool:
    """Return whether a label such as accelerator=nvidia-t4 names the vendor of a resource."""
    vendor = resource.partition(".")[0]
    labels = node.labels.items()
    return any(key.endswith("accelerator") and value.startswith(vendor) for key, value in labels)


def _seems_to_have_hardware(node: NodeView, resource: str, hardware_labels: Sequence[str]) -> bool:
    """Return whether the node's status, labels or taints suggest that it has such devices.

    `hardware_labels` are the node labels that are known to mark this kind of hardware.
    """
    if hardware_labels and resource in node.node.status.capacity:
        return True
    if any(node.labels.get(key, "false") != "false" for key in hardware_labels):
        return True
    # Nodes with devices are often tainted with the name of their resource.
    if any(taint.key == resource for taint in node.node.spec.taints):
        return True
    return _names_vendor(node, resource)


def _similar_resource(resource: str, nodes: Iterable[NodeView]) -> str:
    """Return a resource of these nodes that may have been meant instead; empty if there is none.

    That is the correct spelling, or else a relative of the resource: huge pages of another size,
    or the same vendor's name for the same devices, such as a MIG slice of a GPU.
    """
    offered = sorted({name for node in nodes for name, size in node.allocatable.items() if size})
    if intended := likely_intended_name(resource, offered):
        return intended
    prefix = HUGE_PAGES if resource.startswith(HUGE_PAGES) else f"{resource.split('/')[0]}/"
    plugin = known_actor(NeedKind.RESOURCE, resource)
    related = [
        name
        for name in offered
        if plugin.shares_devices_with(known_actor(NeedKind.RESOURCE, name))
        and name.startswith(prefix)
    ]
    candidates = closest_names(resource, related, 1) or related
    return candidates[0] if candidates else ""


class ResourceMissing(LacksRoom):
    """The pod requests a resource, such as nvidia.com/gpu, that none of its usable nodes offers.

    The hardware is absent, its device plugin does not work, or the resource has another name.
    Huge pages are missing until they are reserved on the host.
    """

    code = "resource-missing"
    helps = (
        "Install or repair the device plugin, correct the name, or add a node with that hardware."
    )

    hardware: tuple[str, ...] = ()
    """The nodes whose labels or status suggest that they have the hardware."""
    plugin: str = ""
    """A pod of the device plugin on these nodes, as "namespace/name"; empty if there is none."""
    similar: str = ""
    """A resource with a similar name that the nodes do have; empty if there is none."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        shortage = evidence.shortage
        if shortage is None or not shortage.short_on_all_nodes or shortage.resource == PODS:
            return None
        resource = shortage.resource
        if shortage.largest_allocatable(resource):
            return None  # a node does have some of it
        nodes = [evidence.cluster.nodes[name] for name in shortage.nodes]
        similar = _similar_resource(resource, nodes)
        if not is_extended_resource(resource):
            return cls(resource, similar=similar)
        labels = known_actor(NeedKind.RESOURCE, resource).hardware_labels
        hardware = tuple(
            node.name for node in nodes if _seems_to_have_hardware(node, resource, labels)
        )
        diagnosis = cls(resource, hardware, similar=similar)
        actor = diagnosis.actor(evidence)
        if actor.pod is None or actor.lacks_pod:
            return diagnosis
        return replace(diagnosis, plugin=actor.pod.key)

    def actor(self, evidence: Evidence) -> Actor:
        """Return the device plugin that should publish the resource, with its state."""
        nodes = self.hardware or tuple(shortage_of(evidence).nodes)
        is_selected = (
            evidence.pod.spec.node_selector
            and nodes[0] in evidence.target_pools.node_access.selected
        )
        # A plugin that avoids these nodes is at fault only if they are meant to have the devices.
        should_have_devices = bool(self.hardware or len(evidence.cluster.nodes) == 1 or is_selected)
        need = Need(
            NeedKind.RESOURCE, self.resource, nodes, is_expected_on_nodes=should_have_devices
        )
        return evidence.find_actor(need)

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        # The plugin is no suspect if the name is wrong, or if the pod will get a node by waiting.
        if (
            is_extended_resource(self.resource)
            and not self.similar
            and not is_worth_waiting(evidence)
        ):
            actor = self.actor(evidence)
            # A plugin is right to have no pod on nodes that are not meant to have the devices.
            if actor.need.is_expected_on_nodes or not actor.lacks_pod:
                yield actor.need

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        """Yield a remark if kubelets do not report cpu, memory or ephemeral storage at all."""
        nodes_not_reporting: dict[str, list[NodeView]] = {}
        absent = evidence.causes.on_nodes_if(InsufficientResource, lambda c: not c.allocatable)
        for name, cause in absent:
            node = evidence.cluster.nodes[name]
            resource = cause.resource
            if resource in KUBELET_RESOURCES and resource not in node.node.status.allocatable:
                nodes_not_reporting.setdefault(resource, []).append(node)
        for resource, nodes in nodes_not_reporting.items():
            kubelets = inflect(len(nodes), "its kubelet does", "their kubelets do")
            yield make_remark(
                "resource-not-reported",
                f"{join_names([node.name for node in nodes])}: {resource} is missing in "
                f"status.allocatable, because {kubelets} not report it, not because it is used up",
                *(node.node for node in nodes),
                resource=resource,
                node_count=len(nodes),
            )

    def describe_lack(self, evidence: Evidence) -> str:
        if shortage_of(
            evidence
        ).other_rejection_groups:  # some usable nodes reject the pod for another cause
            return describe_nodes_without_room(
                evidence, f"has no {self.resource}", f"have no {self.resource}"
            )
        scope = evidence.node_scope_text if evidence.funnel.excluded_groups else ""
        return f"no node{scope} has {self.resource}"

    def resource_rows(self, evidence: Evidence) -> Iterator[Row]:
        yield needs_row(self.resource, evidence)
        if self.similar:
            yield Row(Label.FOUND, self.similar)
        elif self.resource in KUBELET_RESOURCES:
            nodes = join_few_names(shortage_of(evidence).nodes)
            yield Row(Label.FOUND, f"no {self.resource} in status.allocatable of {nodes}")
        elif is_extended_resource(self.resource) and not is_worth_waiting(evidence):
            yield from self._plugin_rows(evidence)

    def _plugin_rows(self, evidence: Evidence) -> Iterator[Row]:
        """Yield which nodes seem to have the hardware, and if the plugin is Ready or absent."""
        actor = self.actor(evidence)
        if self.hardware:
            nodes = join_few_names(self.hardware)
            yield Row(Label.FOUND, f"the hardware on {nodes}, going by labels, taints or status")
        if actor.state is ActorState.READY:
            pod = f"the device plugin's pod {evidence.relative_name(self.plugin)} on {actor.node}"
            yield Row(Label.FOUND, f"{pod} is Ready, but publishes no such device")
        elif actor.state is ActorState.ABSENT:
            yield Row(Label.FOUND, f"no sign of {actor.name}, which publishes that resource")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        outlook = super().outlook(evidence)
        if self.similar or not is_extended_resource(self.resource):
            return outlook
        states_that_may_pass = (ActorState.UNKNOWN, ActorState.NOT_READY, ActorState.PENDING)
        return (
            _unknown_instead_of_stays(outlook)
            if self.actor(evidence).state in states_that_may_pass
            else outlook
        )

    def meant_values(self, evidence: Evidence) -> Iterator[MeantValue]:
        if self.similar:
            yield MeantValue("resource", self.resource, self.similar, "requests|limits")

    def repair(self, evidence: Evidence) -> Repair | None:
        if self.similar or not self.hardware:
            return super().repair(evidence)
        # Assume that the nodes with the hardware publish as much as the pod needs.
        need = format_exact(self.resource, shortage_of(evidence).requested_amount(self.resource))
        nodes = (evidence.cluster.nodes[name].node for name in self.hardware)
        offering = tuple(node.with_capacity(self.resource, need) for node in nodes)
        return Repair(
            f"even with {self.resource} on {join_few_names(self.hardware)}", nodes=offering
        )
