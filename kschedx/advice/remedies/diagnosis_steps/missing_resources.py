"""The manual steps for a pod that requests a resource which its nodes offer in part or not at all.

For example, no node offers `nvidia.com/gpu` because the device plugin is not installed. Each public
function or class belongs to one diagnosis, as listed in `table.py`. The `Evidence` is all that is
known about the pod and its cluster.
"""

from collections.abc import Iterator
from functools import partial
from typing import Final

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.manual import ManualStep, reading_step
from kschedx.advice.kubectl import checks
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.diagnosis.diagnoses.capacity.lacks_room import (
    shortage_of,
)
from kschedx.diagnosis.diagnoses.capacity.not_offered import (
    HUGE_PAGES,
    DevicesUnhealthy,
    ResourceMissing,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import is_worth_waiting
from kschedx.diagnosis.leads.actors import ActorState
from kschedx.diagnosis.resources.rows import KUBELET_RESOURCES
from kschedx.model.api.optional import RESOURCE_SLICE
from kschedx.model.cluster.wording.printed_commands import kubectl, log_command
from kschedx.rows.row import Label, Row


def devices_unhealthy_steps(
    diagnosis: DevicesUnhealthy, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the advice to read the log of the device plugin on a node with unhealthy devices."""
    action = f"Read in the log of the device plugin on {diagnosis.node} why it holds devices back"
    on_node = f"--field-selector=spec.nodeName={diagnosis.node}"
    command = kubectl("get", "pods", "--all-namespaces", on_node)
    step = reading_step(action, command, look_for="the device plugin's pod")
    yield replace(step, repairs_cause=True)


_CHECK_DAEMON_SETS: Final = checks.get(
    "daemonsets",
    checks.ALL_NAMESPACES_FLAG,
    look_for="one that should publish it, with too few Ready pods",
)
"""The check that looks for a device plugin among the cluster's DaemonSets."""


class ResourceMissingProposer(Proposer):
    """Proposes fixes for a pod that requests a resource which none of its nodes offers."""

    diagnosis: ResourceMissing

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        diagnosis = self.diagnosis
        # If the nodes offer a resource with a `similar` name, the fix is to correct the name.
        if diagnosis.similar or is_worth_waiting(evidence):
            return
        if diagnosis.resource.startswith(HUGE_PAGES):
            size = diagnosis.resource.removeprefix(HUGE_PAGES)
            yield ManualStep(
                f"Reserve huge pages of {size} on a node's host, and restart its kubelet",
                (Row(Label.HARM, "the node has that much less memory for other pods"),),
                expected_result=f"the node offers {diagnosis.resource}",
                remedy=RemedyKind.CREATE_MISSING,
            ).with_check(
                checks.on_node(
                    "the node", "grep -r . /sys/kernel/mm/hugepages", "nr_hugepages of that size"
                )
            )
        elif diagnosis.resource in KUBELET_RESOURCES:
            node = shortage_of(evidence).nodes[0]
            yield reading_step(
                f"Read in the log and the configuration of the kubelet on {node} "
                f"why it does not report {diagnosis.resource}",
                kubectl("describe", "node", node),
                look_for="Capacity and Allocatable",
            )
        else:
            yield from self._plugin_steps(evidence)

    def _plugin_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        """Yield the advice for the device plugin or agent that should publish the resource."""
        resource = self.diagnosis.resource
        nodes_with_hardware = self.diagnosis.hardware
        plugin = self.diagnosis.actor(evidence)
        # `known` is what kschedx's tables say about this kind of plugin.
        known = plugin.known_product
        make_step = partial(ManualStep, expected_result=f"a node offers {resource}")
        notes = (Row(Label.NOTE, known.check_advice),) if known.check_advice else ()
        if not known.per_node:  # a central controller publishes it, and not an agent on each node
            yield make_step(known.check_advice).with_check(
                checks.warnings("", f"those that name {resource}")
            )
        elif plugin.state is ActorState.READY and plugin.pod:
            doubt = "" if nodes_with_hardware else ", if that has one"
            action = f"Find out why the plugin finds no device on {plugin.node}{doubt}"
            yield make_step(
                action,
                notes,
                confirm_command=log_command(plugin.pod),
                look_for="errors of the driver",
            )
        elif plugin.state is ActorState.UNKNOWN and not known.name:
            nodes = join_few_names(shortage_of(evidence).nodes)
            yield make_step(
                f"Install or repair the agent that publishes {resource} on {nodes}, "
                "or wait if it was set up just now"
            ).with_check(_CHECK_DAEMON_SETS)
        elif plugin.state in (ActorState.UNKNOWN, ActorState.ABSENT):
            nodes = (
                join_few_names(nodes_with_hardware)
                or "the nodes that have the hardware, if there are any"
            )
            verb = "Install" if plugin.state is ActorState.ABSENT else "Install or repair"
            # A cluster with ResourceSlices offers devices through claims, and may not use a plugin.
            uses_claims = bool(evidence.snapshot.all(RESOURCE_SLICE.if_loaded))
            remedy = RemedyKind.CREATE_MISSING if uses_claims else RemedyKind.REPAIR_COMPONENT
            step = make_step(f"{verb} {plugin.name} on {nodes}", notes, remedy=remedy)
            yield step.with_check(_CHECK_DAEMON_SETS)

    def allows(self, edits: Edits) -> bool:
        """Veto a new node if it would have the same fault as the existing ones."""
        # `hardware` has the nodes that have the device, and yet do not offer it.
        nodes_are_faulty = self.diagnosis.hardware or self.diagnosis.resource in KUBELET_RESOURCES
        return not (nodes_are_faulty and any(isinstance(edit, AddNode) for edit in edits))
