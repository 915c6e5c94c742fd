"""The fixes for a pod that does not get the devices of its ResourceClaims (DRA).

A diagnosis says why a pod is Pending, for example because its claim names a DeviceClass that does
not exist. Each `*_steps` function takes one type of diagnosis, with the `Evidence` (all that is
known about the pod), and yields manual steps: advice that kschedx cannot test in a simulation. In
the suggested diffs, words in capitals, such as DEVICE_CLASS, are placeholders for the user to fill
in.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.corrections import CorrectValue
from kschedx.advice.edits.edit import KUBELET
from kschedx.advice.edits.manual import ManualStep, reading_step
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.diffs import Diff, diff_of, field_diff, new_object_diff
from kschedx.advice.remedies.diagnosis_steps.common_steps import (
    advise_waiting,
    edit_step,
    recreate_step,
)
from kschedx.advice.remedies.diagnosis_steps.own_spec import spec_diff
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.similar import closest_names
from kschedx.base.words import join_few_names
from kschedx.diagnosis.diagnoses.devices.claims import (
    DRIVER_CAUSE_CODES,
    DeviceClaimFull,
    DeviceClaimNotCreated,
    DeviceClaimUnusable,
    DeviceClassMissing,
    DevicesOutOfReach,
)
from kschedx.diagnosis.diagnoses.devices.shortage import (
    DeviceShortage,
    NoDevicesPublished,
    UnsuitableDevices,
    device_shortage,
    main_obstacle,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.devices import ResourceClaim, ResourceClaimTemplate
from kschedx.model.cluster.wording.printed_commands import kubectl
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
from kschedx.rows.row import Label, Row

# The fixes for a device claim that is missing, invalid or not usable for the pod.


def _class_of_other_claims(evidence: Evidence) -> str:
    """Return the DeviceClass of all claims and templates in the pod's namespace; "" if not one."""
    snapshot = evidence.snapshot
    namespace = evidence.pod.namespace
    claims = snapshot.all(ResourceClaim).values()
    templates = snapshot.all(ResourceClaimTemplate).values()
    specs = [claim.spec for claim in claims if claim.namespace == namespace]
    specs += (template.spec.spec for template in templates if template.namespace == namespace)
    classes: set[str] = set()
    for request in (request for spec in specs for request in spec.devices.requests):
        classes.update(choice.device_class_name for choice in request.first_available)
        if request.exactly:
            classes.add(request.exactly.device_class_name)
    return classes.pop() if len(classes) == 1 else ""


def _with_new_claim(step: ManualStep, kind: str, name: str, evidence: Evidence) -> ManualStep:
    """Return the step with the example of a minimal ResourceClaim or ResourceClaimTemplate."""
    device_class = _class_of_other_claims(evidence)
    request = {"name": "device", "exactly": {"deviceClassName": device_class or "DEVICE_CLASS"}}
    path = "spec" if kind == ResourceClaim.kind_name else "spec.spec"
    diff = new_object_diff(kind, name, {"devices": {"requests": [request]}}, path)
    note = Row(Label.NOTE, "the class is that of the namespace's other claims, so check it")
    return replace(step, diff=diff, notes=(note,) if device_class else ())


def _own_claim_diff(claim_key: str, evidence: Evidence) -> Diff:
    """Return the change that replaces a shared claim in the pod's spec with a claim template.

    `claim_key` is the "namespace/name" of the shared claim.
    """
    shared_claim = {"resourceClaimName": claim_key.partition("/")[2]}
    own_claim = {"resourceClaimTemplateName": "TEMPLATE_WITH_ITS_SPEC"}
    return spec_diff(evidence, shared_claim, own_claim, "resourceClaims[*]")


def device_claim_not_created_steps(
    diagnosis: DeviceClaimNotCreated, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the steps that correct the name of the ResourceClaimTemplate, or create it."""
    pod = evidence.pod
    if diagnosis.similar:
        edit = CorrectValue("resourceClaimTemplateName", diagnosis.template, diagnosis.similar)
        yield edit_step(edit, evidence)
    if diagnosis.exists is False:  # None means that the templates were not read
        action = f"Create ResourceClaimTemplate {diagnosis.template} in namespace {pod.namespace}"
        step = ManualStep(
            action, expected_result="the pod gets its claim", remedy=RemedyKind.CREATE_MISSING
        )
        step = _with_new_claim(step, ResourceClaimTemplate.kind_name, diagnosis.template, evidence)
        yield step.with_check(
            checks.get("resourceclaimtemplates", checks.ALL_NAMESPACES_FLAG, look_for="one to copy")
        )


def device_class_missing_steps(
    diagnosis: DeviceClassMissing, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the advice to install the driver, unless the name of the DeviceClass may be a typo."""
    if not closest_names(diagnosis.device_class, diagnosis.classes):
        yield ManualStep(
            f"Install the driver that provides DeviceClass {diagnosis.device_class}",
            confirm_command=kubectl("get", "deviceclasses"),
            look_for=diagnosis.device_class,
            expected_result="the scheduler can look for such devices",
            remedy=RemedyKind.REPAIR_COMPONENT,
        )


def devices_out_of_reach_steps(
    diagnosis: DevicesOutOfReach, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the advice for an allocated claim whose devices are on nodes that the pod can't use."""
    if diagnosis.pods:  # other pods use the claim, and so keep it on those devices
        action = "Give the pod a claim of its own, if it need not share these devices"
        result = "the pod can get devices on another node"
        diff = _own_claim_diff(diagnosis.claim, evidence)
        yield ManualStep(
            action, expected_result=result, remedy=RemedyKind.RELAX_RULE, diff=diff
        ).with_check(checks.manifest("resourceclaim", diagnosis.claim, "its spec, to copy"))
    else:
        # The scheduler deallocates a claim that no pod uses, and then tries again.
        yield advise_waiting("Wait for the scheduler's next attempt")


_ACTION_BY_CAUSE: Final = frozendict() | {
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
"""The instruction for each reason why a claim is unusable, by the code of that cause."""


def device_claim_unusable_steps(
    diagnosis: DeviceClaimUnusable, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the step for a ResourceClaim that is missing, being deleted, or otherwise unusable."""
    cause = diagnosis.cause
    if cause == devices.DeviceClaimOfAnotherPod.code:
        yield recreate_step(evidence, result="the new pod gets its own claim")
        return
    if cause == devices.LeftoverClaim.code:
        return  # the scheduler has created this claim, and removes it by itself

    namespace, _, name = diagnosis.claim.partition("/")
    action = _ACTION_BY_CAUSE.get(cause, "Correct ResourceClaim {name}, and create it again")
    step = ManualStep(
        action.format(name=name, namespace=namespace),
        confirm_command=kubectl("get", "resourceclaims", "-n", namespace),
        look_for=f"the state of {name}",
        # For a fault of the driver, the step only reads a log, and so promises no result.
        expected_result=""
        if cause in DRIVER_CAUSE_CODES
        else "the scheduler can use the pod's claim",
        remedy=RemedyKind.CREATE_MISSING,
    )
    if cause == devices.DeviceClaimNotFound.code:
        step = _with_new_claim(step, ResourceClaim.kind_name, name, evidence)
    elif cause == devices.MappedClaimInUse.code:
        step = replace(step, diff=_own_claim_diff(diagnosis.claim, evidence))
    yield step


def device_claim_full_steps(diagnosis: DeviceClaimFull, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice for a claim that is already used by as many pods as the API allows."""
    before = {"resourceClaimName": diagnosis.claim.partition("/")[2]}
    after = {"resourceClaimName": "SECOND_CLAIM"}
    yield ManualStep(
        "Create a second claim for the further pods",
        expected_result="they can be bound to their nodes",
        remedy=RemedyKind.CREATE_MISSING,
        diff=spec_diff(evidence, before, after, "resourceClaims[*]"),
    ).with_check(checks.manifest("resourceclaim", diagnosis.claim, "its spec, to copy"))


# The fixes for nodes that have no suitable device free for the pod's claims.


def no_devices_published_steps(
    diagnosis: NoDevicesPublished, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the advice to check the driver, which has published no devices for the pod."""
    driver = join_few_names(diagnosis.drivers) or f"of class {diagnosis.device_class}"
    yield ManualStep(
        f"Check that the driver {driver} runs on nodes with such devices, and read its log",
        confirm_command=kubectl("get", "resourceslices"),
        look_for="a slice of that driver for each such node",
        makes_change=False,
        # The pod may not use some nodes, so its own rules could be at fault, and not the driver.
        is_guess=bool(evidence.funnel.excluded_groups),
    )


def unsuitable_devices_steps(
    diagnosis: UnsuitableDevices, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the step against the most common reason why the devices do not suit the claim."""
    show_slices = kubectl("get", "resourceslices", "-o", "yaml")
    result = "the claim can get these devices"
    match main_obstacle(device_shortage(evidence)):
        case Tainted(rule=rule):
            taint_source = f"DeviceTaintRule {rule}" if rule else "the driver"
            yield reading_step(
                f"Find out why {taint_source} has tainted the devices on {diagnosis.node}",
                kubectl("describe", "devicetaintrule", rule) if rule else show_slices,
                look_for="signs that the devices are faulty",
            )
        case FeatureOff(gate=gate, on_node=True):
            yield ManualStep(
                f"Run a kubelet with the feature gate {gate} on {diagnosis.node}",
                expected_result=result,
                diff=field_diff(
                    f"{KUBELET} of {diagnosis.node}", f"featureGates.{gate}", None, after=True
                ),
            ).with_check(checks.kubelet_settings(diagnosis.node, "featureGates"))
        case FeatureOff(gate=gate):
            doubt = f"if it is on already, run kschedx again with --feature-gate {gate}=true"
            yield ManualStep(
                f"Turn on the feature gate {gate} in the scheduler and the API server",
                (Row(Label.UNSURE, doubt),),
                expected_result=result,
                diff=Diff(_FLAGS_DIFF_HEADING, "", (f"+ --feature-gates={gate}=true",)),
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
                confirm_command=show_slices,
                look_for="the attributes and capacities of the devices",
                diff=_claim_diff(obstacle, device_shortage(evidence)),
                expected_result=result,
                remedy=RemedyKind.CORRECT_VALUE,
            )


_FLAGS_DIFF_HEADING: Final = "The flags of kube-scheduler and kube-apiserver"


_REQUEST_DIFF_HEADING: Final = "The request in the claim or its template"


def _claim_diff(obstacle: DeviceObstacle, shortage: DeviceShortage) -> Diff | None:
    """Return the change of the part of the claim that the devices do not satisfy.

    Return None if no edit of the claim is known for `obstacle`.
    """
    request = shortage.request
    if isinstance(obstacle, TakenByThisPod):
        # The pod has got this device already. A constraint may be why it gets no further one.
        violations = (item for item in shortage.obstacles if isinstance(item, ConstraintViolated))
        obstacle = next(violations, obstacle)
    match obstacle:
        case NotSelected() if not obstacle.device_class:  # the selector is the claim's own
            return _selector_diff(obstacle)
        case ConstraintViolated(distinct=distinct, attribute=attribute):
            rule = {"distinctAttribute" if distinct else "matchAttribute": attribute}
            old = {"constraints": [rule]}
            new = {"constraints": list[object]()}
            return diff_of("The spec of the claim or its template", old, new, "devices")
        case CapacityShort(capacity=name, needed=needed, left=free_amount):
            # None means that the device has no such capacity, so the request for it is removed.
            amounts = {} if free_amount is None else {name: "AMOUNT_THAT_THEY_ALLOW"}
            return diff_of(_REQUEST_DIFF_HEADING, {name: needed}, amounts, "capacity.requests")
        case CounterShort() | TakenByThisPod() if (request.count or 0) > 1:
            return field_diff(_REQUEST_DIFF_HEADING, "count", request.count, "LOWER_COUNT")
    return None


def _selector_diff(obstacle: NotSelected) -> Diff:
    """Return the change that puts a placeholder for the failing part of a claim's CEL selector."""
    old = obstacle.expression.strip()
    placeholder = "CONDITION_THAT_THEY_MEET"
    if obstacle.part and obstacle.part in old:
        new = old.replace(obstacle.part, placeholder)
    else:
        new = placeholder
    path = f"selectors[{obstacle.selector}].cel.expression"
    return field_diff(_REQUEST_DIFF_HEADING, path, old, new)
