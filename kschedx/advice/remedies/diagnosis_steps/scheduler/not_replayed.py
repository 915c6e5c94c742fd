"""The steps for a pod that was not replayed, because the input lacks nodes or fields."""

from collections.abc import Iterator

from kschedx.advice.edits.manual import ManualStep, reading_step
from kschedx.advice.kubectl import checks
from kschedx.advice.remedies.diagnosis_steps.common_steps import events_step
from kschedx.advice.remedies.diagnosis_steps.scheduler.usual_steps import save_step, usual_steps
from kschedx.advice.remedies.diagnosis_steps.storage.unbound import (
    create_volume,
    provisioner_step,
    release_volume,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.diagnosis.explain.diagnoses.scheduler.not_replayed import (
    FieldsNotRead,
    NodesNotRead,
    NotReplayed,
    shown_state,
)
from kschedx.diagnosis.explain.diagnoses.scheduler.recorded_reasons import needed_resources
from kschedx.diagnosis.explain.diagnoses.scheduler.shown_states import ShownState, StateKind
from kschedx.diagnosis.explain.diagnoses.storage.claims import GETS_VOLUME
from kschedx.diagnosis.explain.diagnoses.storage.shown_claims import (
    free_volumes,
    known_differences,
    volume_place,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim, StorageClass
from kschedx.model.cluster.claims import volume_class
from kschedx.model.cluster.events import events_of
from kschedx.model.cluster.printed_commands import kubectl
from kschedx.model.ecosystem.scheduler_advice import (
    AGAINST_ANTI_AFFINITY,
    INSTALL_NETWORK,
    against_taint,
)
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.snapshot import Snapshot


def _advice(found: NotReplayed, evidence: Evidence) -> list[ManualStep]:
    """Return the steps for the state that the input shows, and else the usual ones."""
    shown = shown_state(evidence)
    usual = list(usual_steps(evidence))
    if shown is None:
        pod = evidence.pod
        snapshot = evidence.snapshot
        is_bare = snapshot.unknown_fields_of(pod) and not (
            found.reasons or events_of(snapshot, pod)
        )
        is_cut = not snapshot.unknown_fields_of(pod).isdisjoint((unknown.EVENTS, unknown.OWNERS))
        return [events_step(evidence, "Add the pod's events")] if is_bare and is_cut else usual
    steps = list(shown_steps(shown, evidence))
    return steps if shown.reason else [*steps, *usual[:1]]


def nodes_not_read_steps(found: NodesNotRead, evidence: Evidence) -> Iterator[ManualStep]:
    steps = _advice(found, evidence)
    pods = ("pods", "-n", evidence.pod.namespace, "-o", "wide")
    own = checks.get(*pods, look_for="the nodes that take your pods, and pods that can go")
    if found.forbidden:  # a note of the report names the missing rights
        yield from (step if " -n " in step.confirm else step.with_check(own) for step in steps)
    else:
        yield from steps
        yield save_step(evidence.snapshot, needed_resources(evidence.pod, evidence.snapshot))


def fields_not_read_steps(found: FieldsNotRead, evidence: Evidence) -> Iterator[ManualStep]:
    yield from _advice(found, evidence)
    if evidence.gap is not None:
        needed = evidence.gap.resources or needed_resources(evidence.pod, evidence.snapshot)
        yield save_step(evidence.snapshot, needed)


# The steps for the states that an input shows without a replay.


def shown_steps(state: ShownState, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield what a person can do about a state."""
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
                _field(evidence, "spec.schedulingGates"),
                look_for="the domain in the name of each gate",
            )
        case StateKind.UNTRIED:
            yield reading_step(
                "Check the pod's schedulerName, and that a scheduler of this name runs",
                _field(evidence, "spec.schedulerName"),
                look_for="another name than default-scheduler",
            )
        case StateKind.NODE_NOT_READY:
            lacks = evidence.snapshot.unknown_fields_of(evidence.cluster.nodes[node].node)
            check = checks.node_state(node) if unknown.TAINTS in lacks else checks.kubelet_log(node)
            yield ManualStep(
                f"Check the kubelet, the container runtime and the network plugin of {node}",
                result="once it is repaired, the node becomes Ready",
                changes=False,
            ).with_check(check)
        case StateKind.NODE_TAINTED:
            yield ManualStep(
                against_taint(state.name, node),
                result=f"the pod may use {node}",
                changes=False,
                remedy=RemedyKind.OPEN_NODE,
            ).with_check(checks.node_pods(node, "the workloads that it is kept for"))
        case StateKind.REPLICA_ON_EVERY_NODE:
            step = replace(
                reading_step(AGAINST_ANTI_AFFINITY), result="the pod may then get a node"
            )
            yield step.with_check(checks.get("nodes", look_for="a node that has joined since"))
        case StateKind.NODES_IN_VAIN:
            step = reading_step("Find out why the new nodes do not take the pod, or go away again")
            yield step.with_check(
                checks.get(
                    "nodeclaims,nodes", look_for="new ones that are not Ready, or are replaced"
                )
            )
        case StateKind.NO_NETWORK_PLUGIN:
            step = replace(reading_step(INSTALL_NETWORK), result="the nodes can become Ready")
            yield step.with_check(
                checks.get("nodes", "-o", "yaml", look_for="NetworkPluginNotReady")
            )


def _field(evidence: Evidence, path: str) -> str:
    pod = evidence.pod
    return kubectl("get", "pod", pod.name, "-n", pod.namespace, "-o", f"jsonpath={{.{path}}}")


def _claim_steps(
    state: ShownState, claim: PersistentVolumeClaim, evidence: Evidence
) -> Iterator[ManualStep]:
    snapshot = evidence.snapshot
    name = state.name
    volumes = snapshot.all(PersistentVolume).values()
    by_hand = _volume_steps(claim, evidence)
    match state.kind:
        case StateKind.WAITS_FOR_PROVISIONER:
            yield provisioner_step(
                f"Check that the provisioner {name} is installed and runs, and read its log"
            )
        case StateKind.NO_CLASS:
            action = "Mark a StorageClass as the default, or name one in the claim"
            if snapshot.read(StorageClass) and not snapshot.all(StorageClass):
                action = "Install a storage provisioner, and mark its StorageClass as the default"
            step = _class_step(action, snapshot)
            yield from [*by_hand, step] if volumes else [step, *by_hand]
        case StateKind.NO_VOLUME:
            yield from by_hand
        case StateKind.CLASS_MISSING:
            yield _class_step(
                f"Create StorageClass {name}, or recreate the claim with one that exists", snapshot
            )
        case StateKind.CLASS_NOT_SHOWN:
            if name in map(volume_class, volumes):
                yield from by_hand
            yield _class_step(
                f"Create StorageClass {name} or use another, if it does not exist", snapshot
            )


def _class_step(action: str, snapshot: Snapshot) -> ManualStep:
    is_shown = snapshot.all(StorageClass) or snapshot.read(StorageClass)
    classes = "" if is_shown else kubectl("get", "sc")
    step = reading_step(action, classes, look_for="the classes that exist, and the default")
    return replace(step, result=GETS_VOLUME)


def _volume_steps(claim: PersistentVolumeClaim, evidence: Evidence) -> Iterator[ManualStep]:
    free = free_volumes(claim, evidence.snapshot)
    if len(free) == 1 and (place := volume_place(free[0], evidence)):
        yield reading_step(
            f"Recreate volume {free[0].name} with the label of a real node, "
            f"if no node that the pod may use has {place}",
            kubectl("get", "nodes", "--show-labels"),
            look_for=place,
        )
    if free:
        yield reading_step(
            f"Compare the claim with volume {free[0].name}",
            kubectl("get", "pvc", claim.name, "-n", claim.namespace, "-o", "yaml"),
            look_for="its size, access modes and selector",
        )
        return
    for volume in evidence.snapshot.all(PersistentVolume).values():
        alone = len(known_differences(claim, volume, evidence.snapshot)) == 1
        if alone and volume.status.phase == "Released":
            yield replace(
                release_volume(volume), command="", changes=False, remedy=RemedyKind.CORRECT_VALUE
            )
            break
    yield replace(create_volume(claim), changes=False, remedy=RemedyKind.CREATE_MISSING)
