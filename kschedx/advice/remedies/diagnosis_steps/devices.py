"""The fixes for a pod that does not get the devices that it claims."""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.corrections import CorrectValue
from kschedx.advice.edits.edit import KUBELET
from kschedx.advice.edits.manual import ManualStep, reading_step
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.diffs import Diff, diff_of, field_diff, new_object
from kschedx.advice.remedies.diagnosis_steps.common_steps import (
    advise_waiting,
    edit_step,
    recreate_step,
)
from kschedx.advice.remedies.diagnosis_steps.own_spec import spec_diff
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.similar import closest_names
from kschedx.base.words import join_few_names
from kschedx.diagnosis.explain.diagnoses.devices.claims import (
    OF_DRIVER,
    DeviceClaimFull,
    DeviceClaimNotCreated,
    DeviceClaimUnusable,
    DeviceClassMissing,
    DevicesOutOfReach,
)
from kschedx.diagnosis.explain.diagnoses.devices.shortage import (
    DeviceShortage,
    NoDevicesPublished,
    UnsuitableDevices,
    device_shortage,
    main_obstacle,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.printed_commands import kubectl
from kschedx.replay.engine.causes import devices
from kschedx.replay.engine.causes.device_findings import (
    CapacityShort,
    ConstraintViolated,
    CounterShort,
    DeviceObstacle,
    FeatureOff,
    NotSelected,
    Tainted,
    TakenByThisPod,
)

# The fixes for a device claim that is missing, invalid or not usable for the pod.

_ONE_DEVICE: Final = {
    "devices": {"requests": [{"name": "device", "exactly": {"deviceClassName": "DEVICE_CLASS"}}]}
}


def _own_claim_diff(claim: str, evidence: Evidence) -> Diff:
    """Return the change with which the pod gets a claim from a template, in place of this one."""
    shared = {"resourceClaimName": claim.partition("/")[2]}
    own = {"resourceClaimTemplateName": "TEMPLATE_WITH_ITS_SPEC"}
    return spec_diff(evidence, shared, own, "resourceClaims[*]")


def device_claim_not_created_steps(
    found: DeviceClaimNotCreated, evidence: Evidence
) -> Iterator[ManualStep]:
    pod = evidence.pod
    if found.similar:
        edit = CorrectValue("resourceClaimTemplateName", found.template, found.similar)
        yield edit_step(edit, evidence)
    if found.exists is False:
        action = f"Create ResourceClaimTemplate {found.template} in namespace {pod.namespace}"
        diff = new_object("ResourceClaimTemplate", found.template, _ONE_DEVICE, "spec.spec")
        yield ManualStep(
            action, result="the pod gets its claim", remedy=RemedyKind.CREATE_MISSING, diff=diff
        ).with_check(
            checks.get("resourceclaimtemplates", checks.EVERYWHERE, look_for="one to copy")
        )


def device_class_missing_steps(
    found: DeviceClassMissing, evidence: Evidence
) -> Iterator[ManualStep]:
    if not closest_names(found.device_class, found.classes):
        yield ManualStep(
            f"Install the driver that provides DeviceClass {found.device_class}",
            confirm=kubectl("get", "deviceclasses"),
            look_for=found.device_class,
            result="the scheduler can look for such devices",
            remedy=RemedyKind.REPAIR_COMPONENT,
        )


def devices_out_of_reach_steps(
    found: DevicesOutOfReach, evidence: Evidence
) -> Iterator[ManualStep]:
    if found.pods:
        action = "Give the pod a claim of its own, if it need not share these devices"
        result = "the pod can get devices on another node"
        diff = _own_claim_diff(found.claim, evidence)
        yield ManualStep(action, result=result, remedy=RemedyKind.RELAX_RULE, diff=diff).with_check(
            checks.manifest("resourceclaim", found.claim, "its spec, to copy")
        )
    else:
        yield advise_waiting("Wait for the scheduler's next attempt")


_STEPS: Final = {
    devices.DeviceClaimNotFound.code: "Create ResourceClaim {name} in namespace {namespace}, or "
    "correct its name in the pod",
    devices.DeviceClaimBeingDeleted.code: "Create ResourceClaim {name} again once it is gone",
    devices.MappedClaimInUse.code: (
        "Give each pod a claim of its own, with a ResourceClaimTemplate"
    ),
    devices.PoolBlocksAll.code: "Read the log of the driver that publishes the pool",
    devices.DeviceNotReady.code: "Read the log of the device's driver",
    devices.OptionalOperationsMissing.code: "Upgrade the kubelets of the nodes with the devices",
}
"""The advice for each type of cause. For any other type, the advice is to correct the claim."""


def device_claim_unusable_steps(
    found: DeviceClaimUnusable, evidence: Evidence
) -> Iterator[ManualStep]:
    namespace, _, name = found.claim.partition("/")
    if found.cause == devices.DeviceClaimOfAnotherPod.code:
        yield recreate_step(evidence, result="the new pod gets its own claim")
    elif found.cause != devices.LeftoverClaim.code:
        diffs = {
            devices.DeviceClaimNotFound.code: new_object("ResourceClaim", name, _ONE_DEVICE),
            devices.MappedClaimInUse.code: _own_claim_diff(found.claim, evidence),
        }
        action = _STEPS.get(found.cause, "Correct ResourceClaim {name}, and create it again")
        yield ManualStep(
            action.format(name=name, namespace=namespace),
            confirm=kubectl("get", "resourceclaims", "-n", namespace),
            look_for=f"the state of {name}",
            diff=diffs.get(found.cause),
            result="" if found.cause in OF_DRIVER else "the scheduler can use the pod's claim",
            remedy=RemedyKind.CREATE_MISSING,
        )


def device_claim_full_steps(found: DeviceClaimFull, evidence: Evidence) -> Iterator[ManualStep]:
    action = "Create a second claim for the further pods"
    old = found.claim.partition("/")[2]
    names = {"resourceClaimName": old}, {"resourceClaimName": "SECOND_CLAIM"}
    diff = spec_diff(evidence, *names, "resourceClaims[*]")
    yield ManualStep(
        action,
        result="they can be bound to their nodes",
        remedy=RemedyKind.CREATE_MISSING,
        diff=diff,
    ).with_check(checks.manifest("resourceclaim", found.claim, "its spec, to copy"))


# The fixes for nodes that have no suitable device free for the pod's claims.


def no_devices_published_steps(
    found: NoDevicesPublished, evidence: Evidence
) -> Iterator[ManualStep]:
    driver = join_few_names(found.drivers) or f"of class {found.device_class}"
    yield ManualStep(
        f"Check that the driver {driver} runs on nodes with such devices, and read its log",
        confirm=kubectl("get", "resourceslices"),
        look_for="a slice of that driver for each such node",
        changes=False,
        is_guess=bool(evidence.funnel.excluded),
    )


def unsuitable_devices_steps(found: UnsuitableDevices, evidence: Evidence) -> Iterator[ManualStep]:
    slices = kubectl("get", "resourceslices", "-o", "yaml")
    usable = "the claim can get these devices"
    match main_obstacle(device_shortage(evidence)):
        case Tainted(rule=rule):
            who = f"DeviceTaintRule {rule}" if rule else "the driver"
            yield reading_step(
                f"Find out why {who} has tainted the devices on {found.node}",
                kubectl("describe", "devicetaintrule", rule) if rule else slices,
                look_for="signs that the devices are faulty",
            )
        case FeatureOff(gate=gate, on_node=True):
            yield ManualStep(
                f"Run a kubelet with the feature gate {gate} on {found.node}",
                result=usable,
                diff=field_diff(
                    f"{KUBELET} of {found.node}", f"featureGates.{gate}", None, after=True
                ),
            ).with_check(checks.kubelet_settings(found.node, "featureGates"))
        case FeatureOff(gate=gate):
            doubt = f"if it is on already, run kschedx again with --feature-gate {gate}=true"
            yield ManualStep(
                f"Turn on the feature gate {gate} in the scheduler and the API server",
                (Row(Label.UNSURE, doubt),),
                result=usable,
                diff=Diff(_GATED_PROGRAMS, "", (f"+ --feature-gates={gate}=true",)),
            ).with_check(
                checks.get(
                    "--raw=/metrics", look_for=f"kubernetes_feature_enabled of {gate}: 1 is on"
                )
            )
        case None:
            pass
        case obstacle:
            action = "Change the claim so that it matches what the devices report"
            yield ManualStep(
                action,
                confirm=slices,
                look_for="the attributes and capacities of the devices",
                diff=_claim_diff(obstacle, device_shortage(evidence)),
                result=usable,
                remedy=RemedyKind.CORRECT_VALUE,
            )


_GATED_PROGRAMS: Final = "The flags of kube-scheduler and kube-apiserver"


_REQUEST: Final = "The request in the claim or its template"


def _claim_diff(obstacle: DeviceObstacle, shortage: DeviceShortage) -> Diff | None:
    """Return the change of the part of the claim that the devices fail."""
    request = shortage.request
    if isinstance(obstacle, TakenByThisPod):  # a constraint may be why no other device joins it
        violated = (each for each in shortage.obstacles if isinstance(each, ConstraintViolated))
        obstacle = next(violated, obstacle)
    match obstacle:
        case NotSelected() if not obstacle.device_class:
            return _selector_diff(obstacle)
        case ConstraintViolated(distinct=distinct, attribute=attribute):
            rule = {"distinctAttribute" if distinct else "matchAttribute": attribute}
            old = {"constraints": [rule]}
            new = {"constraints": list[object]()}
            return diff_of("The spec of the claim or its template", old, new, "devices")
        case CapacityShort(capacity=name, needed=needed, left=left):
            amounts = {} if left is None else {name: "AMOUNT_THAT_THEY_ALLOW"}
            return diff_of(_REQUEST, {name: needed}, amounts, "capacity.requests")
        case CounterShort() | TakenByThisPod() if (request.count or 0) > 1:
            return field_diff(_REQUEST, "count", request.count, "LOWER_COUNT")
    return None


def _selector_diff(obstacle: NotSelected) -> Diff:
    """Return the claim's own selector, with a placeholder for the part that the devices fail."""
    old = obstacle.expression.strip()
    other = "CONDITION_THAT_THEY_MEET"
    new = old.replace(obstacle.part, other) if obstacle.part and obstacle.part in old else other
    path = f"selectors[{obstacle.selector}].cel.expression"
    return field_diff(_REQUEST, path, old, new)
