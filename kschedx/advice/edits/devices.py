"""Edits that get a pod its devices with Dynamic Resource Allocation, such as a GPU.

Most change one request of a ResourceClaim, and some change a DeviceClass. ResourceClaims and their
templates are immutable, so the commands recreate them.

An edit is one change within a fix (see `edit.py`). Its `apply...` methods make it in a simulation,
`message` and `describe` put it in words, and `step` gives the user the command for it.
"""

from collections.abc import Iterator, Sequence
from typing import ClassVar

from kschedx.advice.edits.edit import (
    NODE_OWNER,
    Cost,
    CountEdit,
    Edit,
    FixScope,
    KeyedEdit,
    Step,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.model.api.devices import (
    CELDeviceSelector,
    DeviceClass,
    DeviceClassSpec,
    DeviceRequest,
    DeviceSelector,
    DeviceSubRequest,
    DeviceToleration,
    ExactDeviceRequest,
    ResourceClaim,
    ResourceClaimSpec,
    ResourceClaimTemplate,
)
from kschedx.model.api.json_patch import json_patch
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Taint
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.scheduling.device_claims import device_claim_name
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    join_commands,
)
from kschedx.model.cluster.wording.names import relative_name
from kschedx.model.cluster.wording.printed_commands import (
    compact_json,
    delete_command,
    kubectl,
    replace_command,
)
from kschedx.model.cluster.wording.references import ObjectIdentity


class DeviceEdit(Edit):
    """Base class of the edits of one device request, in a ResourceClaim or in its template."""

    cost: ClassVar[Cost] = Cost.POD_CHANGED
    claim: str
    """The ResourceClaim, as "namespace/name"."""
    request: str
    """The request's name, such as "gpu", or "gpu/large" for an entry of `firstAvailable`."""

    def apply_to_request[R: (ExactDeviceRequest, DeviceSubRequest)](self, request: R) -> R:
        raise NotImplementedError

    def _apply_to_spec(self, spec: ResourceClaimSpec) -> ResourceClaimSpec:
        name, _, alternative = self.request.partition("/")
        requests = tuple(
            self._apply_to_device_request(request, alternative) if request.name == name else request
            for request in spec.devices.requests
        )
        return replace(spec, devices=replace(spec.devices, requests=requests))

    def _apply_to_device_request(self, request: DeviceRequest, alternative: str) -> DeviceRequest:
        """Edit the request, or, if it lists alternatives, the one named `alternative`."""
        if request.exactly is not None:
            return replace(request, exactly=self.apply_to_request(request.exactly))
        choices = tuple(
            self.apply_to_request(choice) if choice.name == alternative else choice
            for choice in request.first_available
        )
        return replace(request, first_available=choices)

    def apply(self, pod: Pod, cluster: ClusterView) -> tuple[Pod, ClusterView]:
        template = _template_of_claim(self.claim, pod, cluster)
        # A change of the template also helps the other pending pods that use it.
        keys = [self.claim] if template is None else _unallocated_claims(template, cluster)
        claims = [cluster.snapshot.all(ResourceClaim)[key] for key in keys]
        changed = [replace(claim, spec=self._apply_to_spec(claim.spec)) for claim in claims]
        return pod, cluster.with_snapshot(cluster.snapshot.with_objects(changed))

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        template = _template_of_claim(self.claim, pod, cluster)
        if template is None:
            claim = cluster.snapshot.all(ResourceClaim)[self.claim]
            patch = json_patch(claim.spec, self._apply_to_spec(claim.spec), "/spec")
            command = replace_command(_kubectl_arguments("resourceclaim", claim), patch)
            return Step(self.code, self.message, ObjectIdentity.of(claim), patch, command)
        spec = template.spec.spec
        patch = json_patch(spec, self._apply_to_spec(spec), "/spec/spec")
        recreate = replace_command(_kubectl_arguments("resourceclaimtemplate", template), patch)
        # The pod's claim was made from the old template, so only a new pod gets the change.
        delete = delete_command([pod.key]) if pod.metadata.controller is not None else NO_COMMAND
        command = join_commands([recreate, delete])
        target = ObjectIdentity.of(template)
        return Step(self.code, self.message, target, patch, command, deleted_pods=(pod.key,))


def _kubectl_arguments(kind: str, item: Object) -> tuple[str, ...]:
    return kind, item.name, "-n", item.namespace


def _template_of_claim(claim: str, pod: Pod, cluster: ClusterView) -> ResourceClaimTemplate | None:
    """Return the template from which the pod's claim was created; None if it has no template."""
    for entry in pod.spec.resource_claims:
        if f"{pod.namespace}/{device_claim_name(pod, entry)}" == claim:
            key = f"{pod.namespace}/{entry.resource_claim_template_name}"
            return cluster.snapshot.get(ResourceClaimTemplate, key)
    return None


def _unallocated_claims(template: ResourceClaimTemplate, cluster: ClusterView) -> Iterator[str]:
    """Yield the unallocated ResourceClaims that pending pods got from this template."""
    claims = cluster.snapshot.all(ResourceClaim)
    for view in cluster.waiting.values():
        if view.namespace != template.namespace:
            continue
        for entry in view.pod.spec.resource_claims:
            key = f"{view.namespace}/{device_claim_name(view.pod, entry)}"
            is_from_template = entry.resource_claim_template_name == template.name
            if is_from_template and key in claims and claims[key].status.allocation is None:
                yield key


class UseDeviceClass(DeviceEdit):
    """An edit that replaces a request's DeviceClass, which does not exist, with another one."""

    code: ClassVar[str] = "use-device-class"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    cost: ClassVar[Cost] = Cost.REPAIRED
    former: str
    device_class: str

    @property
    def message(self) -> str:
        return f"use DeviceClass {self.device_class} instead of {self.former}"

    def apply_to_request[R: (ExactDeviceRequest, DeviceSubRequest)](self, request: R) -> R:
        return replace(request, device_class_name=self.device_class)


class RequestFewerDevices(DeviceEdit, CountEdit):
    """An edit that lowers a request's count to the number of free devices on a node."""

    code: ClassVar[str] = "request-fewer-devices"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.REQUEST_MUCH_LOWER
    before: int
    after: int

    @property
    def message(self) -> str:
        return (
            f"lower the device count of request {self.request} from {self.before} to {self.after}"
        )

    def apply_to_request[R: (ExactDeviceRequest, DeviceSubRequest)](self, request: R) -> R:
        return replace(request, count=self.after)


class TolerateDeviceTaint(DeviceEdit):
    """An edit that adds a toleration to a device request.

    The tolerations in a pod's spec do not apply to the taints of devices.
    """

    code: ClassVar[str] = "tolerate-device-taint"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.ADD_TOLERATION
    needs_diff: ClassVar[bool] = True
    taint: Taint

    @property
    def message(self) -> str:
        return f"add a toleration for {self.taint} to request {self.request}"

    def apply_to_request[R: (ExactDeviceRequest, DeviceSubRequest)](self, request: R) -> R:
        key = self.taint.key
        value = self.taint.value
        effect = self.taint.effect
        toleration = DeviceToleration(key, "Equal" if value else "Exists", value, effect)
        return replace(request, tolerations=(*request.tolerations, toleration))


class DeleteDeviceClaim(KeyedEdit):
    """An edit that deletes an unused ResourceClaim, to free the devices that it holds."""

    code: ClassVar[str] = "delete-device-claim"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STOP_OTHER
    cost: ClassVar[Cost] = Cost.OTHER_POD
    claim: str
    """The ResourceClaim, as "namespace/name"."""

    @property
    def approver(self) -> str:
        return f"the owner of claim {self.claim}"

    def message_in(self, namespace: str) -> str:
        return f"delete claim {relative_name(self.claim, namespace)}, which no pod uses"

    def warning(self, scope: FixScope, veto: str) -> str:
        return f"Do not delete claim {scope.short_name(self.claim)}: {veto}."

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        return cluster.without_objects(ResourceClaim, [self.claim])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        namespace, _, name = self.claim.partition("/")
        command = kubectl("delete", "resourceclaim", name, "-n", namespace)
        return Step(self.code, self.message, command=command)


class CheckAttribute(DeviceEdit):
    """An edit that adds a has() check to the CEL selector of a device request.

    Without the check, the selector fails with an error on any device that lacks the attribute.
    """

    code: ClassVar[str] = "check-attribute"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    cost: ClassVar[Cost] = Cost.REPAIRED
    selector: int
    """Index of the selector among the request's selectors."""
    path: str
    """The attribute's path, such as "device.attributes['gpu.example.com'].model"."""

    @property
    def message(self) -> str:
        return f"put has({self.path}) && before the selector of request {self.request}"

    def apply_to_request[R: (ExactDeviceRequest, DeviceSubRequest)](self, request: R) -> R:
        return replace(
            request, selectors=_with_has_check(request.selectors, self.selector, self.path)
        )


def _with_has_check(
    selectors: Sequence[DeviceSelector], index: int, path: str
) -> tuple[DeviceSelector, ...]:
    """Return the selectors with `has(path) &&` put before the expression of the one at `index`."""
    cel = selectors[index].cel
    guarded = CELDeviceSelector(f"has({path}) && ({cel.expression if cel else ''})")
    return (*selectors[:index], DeviceSelector(guarded), *selectors[index + 1 :])


class DeviceClassEdit(Edit):
    """Base class of the edits of a DeviceClass, which can be patched in place."""

    cost: ClassVar[Cost] = Cost.REPAIRED
    approver: ClassVar[str] = NODE_OWNER

    device_class: str

    def apply_to_class(self, spec: DeviceClassSpec) -> DeviceClassSpec:
        raise NotImplementedError

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        item = cluster.snapshot.all(DeviceClass)[self.device_class]
        item = replace(item, spec=self.apply_to_class(item.spec))
        return cluster.with_snapshot(cluster.snapshot.with_objects([item]))

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        item = cluster.snapshot.all(DeviceClass)[self.device_class]
        patch = json_patch(item.spec, self.apply_to_class(item.spec), "/spec")
        body = compact_json(patch)
        command = kubectl("patch", "deviceclass", self.device_class, "--type=json", "-p", body)
        return Step(self.code, self.message, ObjectIdentity.of(item), patch, command)


class CheckAttributeInClass(DeviceClassEdit):
    """An edit that adds a has() check to the CEL selector of a DeviceClass."""

    code: ClassVar[str] = "check-attribute-in-class"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    selector: int
    """Index of the selector among the class's selectors."""
    path: str
    """The path of the attribute that the selector reads."""

    @property
    def message(self) -> str:
        return f"put has({self.path}) && before the selector of DeviceClass {self.device_class}"

    def apply_to_class(self, spec: DeviceClassSpec) -> DeviceClassSpec:
        return replace(spec, selectors=_with_has_check(spec.selectors, self.selector, self.path))


class ServeResource(DeviceClassEdit):
    """An edit that lets a DeviceClass provide an extended resource, as a device plugin would."""

    code: ClassVar[str] = "serve-resource"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CREATE_MISSING
    resource: str

    @property
    def message(self) -> str:
        return f"set extendedResourceName {self.resource} in DeviceClass {self.device_class}"

    def describe(self, scope: FixScope) -> str:
        return (
            f"let DeviceClass {self.device_class} serve requests for {self.resource}, "
            "with extendedResourceName"
        )

    def apply_to_class(self, spec: DeviceClassSpec) -> DeviceClassSpec:
        return replace(spec, extended_resource_name=self.resource)
