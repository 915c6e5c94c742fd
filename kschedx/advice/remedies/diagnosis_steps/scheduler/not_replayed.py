"""The advice for a Pending pod whose scheduling kschedx could not replay (compute for itself).

That happens if the input has no nodes, or is pasted text that omits fields. Such an input may still
show a telling state, a `ShownState`: for example, that the pod has a scheduling gate, or that its
claim names a missing StorageClass. The advice is then for that state, and otherwise it is what
usually helps for the scheduler's recorded message.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.autoscaler import status_command
from kschedx.advice.edits.manual import ManualStep, reading_step
from kschedx.advice.kubectl import checks
from kschedx.advice.remedies.diagnosis_steps.common_steps import events_step
from kschedx.advice.remedies.diagnosis_steps.scheduler.usual_steps import (
    save_objects_step,
    steps_for_self_block,
    usual_steps,
    with_who_adds_nodes,
)
from kschedx.advice.remedies.diagnosis_steps.storage.provisioners import check_provisioner_step
from kschedx.advice.remedies.diagnosis_steps.storage.unbound import (
    create_volume_step,
    reuse_released_volume_step,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.diagnosis.diagnoses.scheduler.not_replayed import (
    FieldsNotRead,
    NodesNotRead,
    NotReplayed,
    shown_state,
)
from kschedx.diagnosis.diagnoses.scheduler.recorded_reasons import needed_resources
from kschedx.diagnosis.diagnoses.scheduler.shown_states import ShownState, StateKind
from kschedx.diagnosis.diagnoses.storage.claims import CLAIM_GETS_VOLUME
from kschedx.diagnosis.diagnoses.storage.shown_claims import (
    known_differences,
    possibly_matching_volumes,
    unmet_volume_affinity,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim, StorageClass
from kschedx.model.cluster.status.events import events_of
from kschedx.model.cluster.storage.claims import volume_class
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.ecosystem.node_groups import KARPENTER
from kschedx.model.ecosystem.scheduler_advice import (
    ANTI_AFFINITY_ADVICE,
    INSTALL_NETWORK,
    advice_for_taint,
)
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.snapshot import Snapshot

_MAX_AUTOSCALER_STEPS: Final = 2


def _untested_steps(diagnosis: NotReplayed, evidence: Evidence) -> list[ManualStep]:
    """Return the steps for the state that the input shows, or else for the scheduler's message."""
    state = shown_state(evidence)
    steps_for_message = list(usual_steps(evidence))
    if state is not None:
        steps = list(steps_for_shown_state(state, evidence))
        if state.kind is StateKind.NO_NODE_ADDED:  # an existing node may take the pod too
            return [*steps, *steps_for_message[:1]] if state.reason else steps_for_message or steps
        if not state.reason:  # the answer still opens with the scheduler's message
            steps += steps_for_message[:1]
        return steps

    # A short paste, such as a line of `kubectl get pods`, gives nothing to go on.
    pod = evidence.pod
    unknown_fields = evidence.snapshot.unknown_fields_of(pod)
    is_excerpt = unknown.EVENTS in unknown_fields or unknown.OWNERS in unknown_fields
    if is_excerpt and not diagnosis.reasons and not events_of(evidence.snapshot, pod):
        return [events_step(evidence, "Add the pod's events")]
    return steps_for_message


def nodes_not_read_steps(diagnosis: NodesNotRead, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the untested advice, and how to add the nodes to the input if the user may do so."""
    yield from steps_for_self_block(evidence)
    yield from _untested_steps(diagnosis, evidence)
    if not diagnosis.forbidden:
        resources = needed_resources(evidence.pod, evidence.snapshot)
        yield save_objects_step(evidence.snapshot, resources)


def fields_not_read_steps(diagnosis: FieldsNotRead, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the untested advice, and how to save the objects with the fields that are missing."""
    yield from _untested_steps(diagnosis, evidence)
    if evidence.input_gap is not None:
        resources = evidence.input_gap.resources or needed_resources(
            evidence.pod, evidence.snapshot
        )
        yield save_objects_step(evidence.snapshot, resources)


# The steps for the states that an input shows without a replay.


def steps_for_shown_state(state: ShownState, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield what a person can do about a state of the pod, of a node or of a claim."""
    node = state.node
    match state.kind:
        case _ if state.claim is not None:
            yield from _claim_steps(state, state.claim, evidence)
        case StateKind.NOMINATED:
            yield reading_step(
                f"Wait for the pod to be bound to {node}",
                kubectl(
                    "get", "pods", "--all-namespaces", f"--field-selector=spec.nodeName={node}"
                ),
                look_for="Terminating pods, if this lasts",
            )
        case StateKind.GATED:
            yield reading_step(
                "Look up its gates, and check the program that should remove them",
                _show_field_command(evidence, "spec.schedulingGates"),
                look_for="the domain in the name of each gate",
            )
        case StateKind.UNTRIED:  # no scheduler has reported on the pod
            yield reading_step(
                "Check the pod's schedulerName, and that a scheduler of this name runs",
                _show_field_command(evidence, "spec.schedulerName"),
                look_for="another name than default-scheduler",
            )
        case StateKind.NODE_NOT_READY | StateKind.NODES_CORDONED | StateKind.NODE_TAINTED:
            yield from _node_steps(state, evidence)
        case StateKind.REPLICA_ON_EVERY_NODE:
            step = replace(
                with_who_adds_nodes(reading_step(ANTI_AFFINITY_ADVICE), evidence.snapshot),
                expected_result="the pod may then get a node",
            )
            yield step.with_check(checks.get("nodes", look_for="a node that has joined since"))
        case StateKind.NODES_IN_VAIN | StateKind.NODE_ANNOUNCED | StateKind.NO_NODE_ADDED:
            yield from _autoscaler_steps(state, evidence)
        case StateKind.NO_NETWORK_PLUGIN:
            step = replace(
                reading_step(INSTALL_NETWORK), expected_result="the nodes can become Ready"
            )
            yield step.with_check(
                checks.get("nodes", "-o", "yaml", look_for="NetworkPluginNotReady")
            )


def _node_steps(state: ShownState, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield what helps if a node is not Ready, cordoned or tainted."""
    node = state.node
    match state.kind:
        case StateKind.NODE_NOT_READY:
            unknown_fields = evidence.snapshot.unknown_fields_of(evidence.cluster.nodes[node].node)
            # If the input does not even show the node's taints, first look at the whole node.
            is_excerpt = unknown.TAINTS in unknown_fields
            check = checks.node_state(node) if is_excerpt else checks.kubelet_log(node)
            yield ManualStep(
                f"Check the kubelet, the container runtime and the network plugin of {node}",
                expected_result="once it is repaired, the node becomes Ready",
                makes_change=False,
            ).with_check(check)
        case StateKind.NODES_CORDONED:
            yield ManualStep(
                f"Uncordon {node}, if its maintenance is over",
                command=kubectl("uncordon", node),
                expected_result=f"the pod may then get {node}",
                remedy=RemedyKind.OPEN_NODE,
            )
        case StateKind.NODE_TAINTED:
            yield ManualStep(
                advice_for_taint(state.name, node),
                expected_result=f"the pod may use {node}",
                makes_change=False,
                remedy=RemedyKind.OPEN_NODE,
            ).with_check(checks.node_pods(node, "the workloads that it is kept for"))


def _autoscaler_steps(state: ShownState, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield what usually helps for the message of an autoscaler."""
    autoscaler = state.name
    is_karpenter = autoscaler == KARPENTER
    command = kubectl("describe", "nodepools") if is_karpenter else status_command(evidence.cluster)
    if state.kind is StateKind.NODES_IN_VAIN:  # it adds nodes, but the pod stays Pending
        step = reading_step("Find out why the new nodes do not take the pod, or go away again")
        yield step.with_check(
            checks.get("nodeclaims,nodes", look_for="new ones that are not Ready, or are replaced")
        )
    elif state.kind is StateKind.NODE_ANNOUNCED:
        yield reading_step(
            "Wait a few minutes for that node, and then find out why it has not taken the pod",
            kubectl("get", "nodeclaims,nodes" if is_karpenter else "nodes"),
            look_for="a new node that is missing or not Ready",
        )
    elif not state.autoscaler_reasons:
        group = "NodePool" if is_karpenter else "node group"
        action = f"Check that a new node of some {group} would suit the pod"
        yield reading_step(action, command, look_for=f"the {group}s, and their errors")
    for reason in state.autoscaler_reasons[:_MAX_AUTOSCALER_STEPS]:
        step = reading_step(reason.action, command, look_for=reason.look_for)
        yield replace(step, expected_result=f"{autoscaler} may then add a node")


def _show_field_command(evidence: Evidence, path: str) -> CommandLine:
    """Return the command that prints one field of the pod, such as "spec.schedulerName"."""
    pod = evidence.pod
    return kubectl("get", "pod", pod.name, "-n", pod.namespace, "-o", f"jsonpath={{.{path}}}")


def _claim_steps(
    state: ShownState, claim: PersistentVolumeClaim, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the steps for a claim that has no volume."""
    snapshot = evidence.snapshot
    name = state.name  # of the claim's provisioner or of its StorageClass
    volumes = snapshot.all(PersistentVolume).values()
    match state.kind:
        case StateKind.WAITS_FOR_PROVISIONER:
            yield check_provisioner_step(
                f"Check that the provisioner {name} is installed and runs, and read its log"
            )
        case StateKind.NO_CLASS:
            action = "Mark a StorageClass as the default, or name one in the claim"
            if snapshot.was_read(StorageClass) and not snapshot.all(StorageClass):
                action = "Install a storage provisioner, and mark its StorageClass as the default"
            class_step = _class_step(action, snapshot)
            volume_steps = list(_volume_steps(claim, evidence))
            # If the input has volumes, the user probably means to bind the claim to one of them.
            yield from [*volume_steps, class_step] if volumes else [class_step, *volume_steps]
        case StateKind.NO_VOLUME:
            yield from _volume_steps(claim, evidence)
        case StateKind.CLASS_MISSING:
            yield _class_step(
                f"Create StorageClass {name}, or recreate the claim with one that exists", snapshot
            )
        case StateKind.CLASS_NOT_SHOWN:
            # A claim can bind to a volume of the same class name even if no such class exists.
            if name in map(volume_class, volumes):
                yield from _volume_steps(claim, evidence)
            yield _class_step(
                f"Create StorageClass {name} or use another, if it does not exist", snapshot
            )


def _class_step(action: str, snapshot: Snapshot) -> ManualStep:
    """Return advice on StorageClasses, with a command that lists them unless the input has them."""
    has_classes = snapshot.all(StorageClass) or snapshot.was_read(StorageClass)
    command = NO_COMMAND if has_classes else kubectl("get", "sc")
    step = reading_step(action, command, look_for="the classes that exist, and the default")
    return replace(step, expected_result=CLAIM_GETS_VOLUME)


def _volume_steps(claim: PersistentVolumeClaim, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the steps that give the claim an existing volume, or one that is made by hand."""
    # A volume may seem to match, and yet differ in its node affinity or in a field not shown.
    matching = possibly_matching_volumes(claim, evidence.snapshot)
    if len(matching) == 1 and (place := unmet_volume_affinity(matching[0], evidence)):
        yield reading_step(
            f"Recreate volume {matching[0].name} with the label of a real node, "
            f"if no node that the pod may use has {place}",
            kubectl("get", "nodes", "--show-labels"),
            look_for=place,
        )
    if matching:
        yield reading_step(
            f"Compare the claim with volume {matching[0].name}",
            kubectl("get", "pvc", claim.name, "-n", claim.namespace, "-o", "yaml"),
            look_for="its size, access modes and selector",
        )
        return
    for volume in evidence.snapshot.all(PersistentVolume).values():
        has_one_difference = len(known_differences(claim, volume, evidence.snapshot)) == 1
        if has_one_difference and volume.status.phase == "Released":
            yield replace(
                reuse_released_volume_step(volume),
                command=NO_COMMAND,
                makes_change=False,
                remedy=RemedyKind.CORRECT_VALUE,
            )
            break
    yield replace(create_volume_step(claim), makes_change=False, remedy=RemedyKind.CREATE_MISSING)
