"""Edits for a workload whose pods are not created or cannot start.

For example, Pod Security or a quota refuses the pods, a ServiceAccount or a Secret's key is
missing, or the workload is suspended.

An edit is one change within a fix (see `edit.py`). Its `apply...` methods make it in a simulation,
`message` and `describe` put it in words, and `step` gives the user the command for it.
"""

from typing import Any, ClassVar, Final

from kschedx.advice.edits.corrections import CorrectValue
from kschedx.advice.edits.edit import Cost, Edit, FixScope, PodEdit, Step
from kschedx.advice.edits.manual import waiting_step
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import join_few_names, join_names, noun_and_names
from kschedx.model.api.core import Namespace
from kschedx.model.api.json_patch import Operation
from kschedx.model.api.meta import with_facts
from kschedx.model.api.pod import Container, Pod
from kschedx.model.api.quantity import Quantity, to_nano
from kschedx.model.api.workloads.workload import Templated, Workload
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import (
    kubectl,
    patch_command,
)
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.snapshot.admission.pod_security import ENFORCE_LABEL
from kschedx.model.snapshot.snapshot import ConfigContents, with_annotation


class UnreadFieldEdit(PodEdit):
    """Base class of the edits of a pod field that kschedx does not read, and its `Pod` type lacks.

    A subclass gives the real change as a JSON patch, in `unread_patch`.
    """

    field: ClassVar[str]
    """The name of the field in the pod's spec."""

    def apply_to_pod(self, pod: Pod) -> Pod:
        return pod

    def apply_to_workload[WorkloadT: Templated](self, workload: WorkloadT) -> WorkloadT:
        # The fact stands in for the field, so that a simulation sees a new template.
        before = workload.template.metadata.facts.changed_fields
        return workload.with_template_facts(changed_fields=(*before, self.field))

    def workload_step(self, workload: Templated) -> Step:
        # These edits write their field whatever it was, and so need no original object.
        patch = self.unread_patch(None, "/spec/template/spec")
        return self.patch_step(ObjectIdentity.of(workload), patch)


class CorrectServiceAccount(UnreadFieldEdit):
    """An edit that corrects a misspelt serviceAccountName."""

    code: ClassVar[str] = CorrectValue.code
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    cost: ClassVar[Cost] = Cost.REPAIRED
    field: ClassVar[str] = "serviceAccountName"
    corrects_misspelling: ClassVar[bool] = True
    correction: CorrectValue

    @property
    def message(self) -> str:
        return self.correction.message

    def describe(self, scope: FixScope) -> str:
        return self.correction.describe(scope)

    def apply_to_workload[WorkloadT: Templated](self, workload: WorkloadT) -> WorkloadT:
        return with_facts(
            super().apply_to_workload(workload), service_account=self.correction.right
        )

    def unread_patch(self, original: Any, path: str) -> tuple[Operation, ...]:
        return ({"op": "replace", "path": f"{path}/{self.field}", "value": self.correction.right},)


class LowerSecurityLevel(Edit):
    """An edit that lets a namespace enforce a weaker level of Pod Security."""

    code: ClassVar[str] = "lower-security-level"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RELAX_RULE
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    drawback: ClassVar[str] = "weakens Pod Security for all pods in the namespace"
    proviso: ClassVar[str] = "if the pods need their privileges"
    namespace: str
    level: str

    @property
    def message(self) -> str:
        return f"lower Pod Security in namespace {self.namespace} to the level {self.level}"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        item = cluster.snapshot.all(Namespace)[self.namespace]
        labels = {**item.metadata.labels, ENFORCE_LABEL: self.level}
        return cluster.with_objects([replace(item, metadata=replace(item.metadata, labels=labels))])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        command = kubectl(
            "label", "namespace", self.namespace, f"{ENFORCE_LABEL}={self.level}", "--overwrite"
        )
        return Step(self.code, self.message, command=command)


class ClearNamespaceSelector(Edit):
    """An edit that empties the annotation by which a namespace adds a nodeSelector to new pods."""

    code: ClassVar[str] = "clear-namespace-selector"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    namespace: str
    annotation: str

    @property
    def message(self) -> str:
        return f"empty the annotation {self.annotation} of namespace {self.namespace}"

    @property
    def command(self) -> CommandLine:
        value = f"{self.annotation}="
        return kubectl("annotate", "namespace", self.namespace, value, "--overwrite")

    def can_be_made_in(self, cluster: ClusterView) -> bool:
        return self.namespace in cluster.snapshot.all(Namespace)

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        item = cluster.snapshot.all(Namespace)[self.namespace]
        return cluster.with_objects([with_annotation(item, self.annotation, "")])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return Step(self.code, self.message, command=self.command)


class SetResources(PodEdit):
    """An edit that sets the requests or the limits of containers for one resource."""

    code: ClassVar[str] = "set-resources"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CREATE_MISSING
    side: str
    """The field: "requests" or "limits"."""
    resource: str
    amounts: tuple[tuple[str, Quantity], ...]
    """The new amount for each container, as (container name, quantity)."""

    @property
    def message(self) -> str:
        amounts = join_few_names([f"{amount} in container {name}" for name, amount in self.amounts])
        return f"set {self.side}.{self.resource} to {amounts}"

    def describe(self, scope: FixScope) -> str:
        return self.message

    def describe_together(self, others: Any, scope: FixScope) -> str:
        amounts_by_field: dict[str, set[str]] = {}
        for edit in (self, *others):
            amounts = amounts_by_field.setdefault(f"{edit.side}.{edit.resource}", set())
            amounts.update(str(amount) for _, amount in edit.amounts)
        # An amount is named only if all containers get the same.
        fields = [
            f"{field} to {min(values)}" if len(values) == 1 else field
            for field, values in amounts_by_field.items()
        ]
        return f"set {join_names(fields)} in {scope.workload_text}"

    @property
    def proviso(self) -> str:
        return "if the app can do with that" if self.side == "limits" else ""

    def proviso_in_note(self, scope: FixScope) -> str:
        return "if the app can do with that limit" if self.proviso else ""

    def apply_to_pod(self, pod: Pod) -> Pod:
        return pod.with_containers(self._apply_to_container)

    def for_workload(self, item: Workload, stored: Workload | None) -> Edit | None:
        """Return the same edit for the containers of another workload; None if it changes nothing.

        It covers the containers that lack the field or that this edit names, and a sole container.
        """
        amount_by_container = dict(self.amounts)
        _, default_amount = self.amounts[0]
        containers = list(containers_of(item.template.spec))
        amounts = []
        for container in containers:
            resources = container.resources
            if self.resource not in getattr(resources, self.side):
                # A limit must not be below the request.
                request = resources.requests.get(self.resource, 0)
                amounts.append((container.name, max(default_amount, request, key=to_nano)))
            elif container.name in amount_by_container or len(containers) == 1:
                amount = amount_by_container.get(container.name, default_amount)
                amounts.append((container.name, amount))
        edit = replace(self, amounts=tuple(amounts))
        return PodEdit.for_workload(edit, item, stored)

    def _apply_to_container(self, container: Container) -> Container:
        if (amount := dict(self.amounts).get(container.name)) is None:
            return container
        wanted = {self.resource: amount}
        amounts = {self.side: getattr(container.resources, self.side) | wanted}
        return replace(container, resources=replace(container.resources, **amounts))


FILL_IN_VALUES: Final = waiting_step(
    "put your own text in place of each VALUE",
    "until you have put your own text in place of each VALUE",
)
"""The step before a command with the placeholder VALUE, which a script then comments out."""


class ProvideKeys(Edit):
    """An edit that adds keys to a ConfigMap or a Secret, or creates that object.

    Only the user knows the values, so the command has the placeholder VALUE for each.
    """

    code: ClassVar[str] = "provide-keys"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CREATE_MISSING
    cost: ClassVar[Cost] = Cost.REPAIRED

    kind: str
    """The kind of the object: ConfigMap or Secret."""
    namespace: str
    name: str
    keys: tuple[str, ...]
    """The missing keys; empty if it is not known which keys the pods need."""
    exists: bool
    is_in_change: bool = False
    """Whether the user's change writes the object, so that its manifest must get the keys."""

    @property
    def message(self) -> str:
        keys = noun_and_names("key", self.keys) if self.keys else "keys that the app needs"
        item = f"{self.kind} {self.namespace}/{self.name}"
        if self.is_in_change:
            return f"add the {keys} to the manifest of {item}"
        return f"add the {keys} to {item}" if self.exists else f"create {item} with the {keys}"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        snapshot = cluster.snapshot
        address = (self.kind, self.namespace, self.name)
        # A snapshot has no data of such objects. It only records what a simulated change wrote.
        contents = ConfigContents(
            presence_by_key=dict.fromkeys(self.keys, True), assumes_all_keys=not self.exists
        )
        rewritten = {**snapshot.written_configs, address: contents}
        return cluster.with_snapshot(replace(snapshot, written_configs=rewritten))

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return Step(self.code, self.message, command=self.command)

    @property
    def command(self) -> CommandLine:
        if self.is_in_change:
            return NO_COMMAND  # the object may not exist yet, and the change would undo a patch
        is_secret = self.kind == "Secret"
        name_arguments = (self.name, "-n", self.namespace)
        if self.exists:
            data = {"stringData" if is_secret else "data": dict.fromkeys(self.keys, "VALUE")}
            return patch_command(self.kind, self.namespace, self.name, data)
        values = (f"--from-literal={key}=VALUE" for key in self.keys or ("KEY",))
        kind_arguments = ("secret", "generic") if is_secret else ("configmap",)
        return kubectl("create", *kind_arguments, *name_arguments, *values)


class Resume(Edit):
    """An edit that resumes a suspended Job or CronJob, or a paused workload."""

    code: ClassVar[str] = "resume"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.REPAIR_COMPONENT
    cost: ClassVar[Cost] = Cost.REPAIRED
    proviso: ClassVar[str] = "if it was not stopped on purpose"
    target: ObjectIdentity
    field: str
    """The field of the spec that is true: "suspend" or "paused"."""

    @property
    def message(self) -> str:
        return f"resume {self.target.kind} {self.target.name}"

    def apply_to_workload[WorkloadT: Templated](self, workload: WorkloadT) -> WorkloadT:
        untyped: Any = workload
        return replace(workload, spec=replace(untyped.spec, **{self.field: False}))

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        target = self.target
        patch = {"spec": {self.field: False}}
        command = patch_command(target.kind, target.namespace, target.name, patch)
        return Step(self.code, self.message, command=command)
