"""Edits that get a pod a volume: they create, recreate or correct its PersistentVolumeClaims.

Most of a claim's spec is immutable, so changing it means deleting the claim, which can lose data.
Edits that would lose data have no command, but a `warning` against making them.

An edit is one change within a fix (see `edit.py`). Its `apply...` methods make it in a simulation,
`message` and `describe` put it in words, and `step` gives the user the command for it.
"""

from collections.abc import Iterator
from typing import ClassVar, Final, Self

from kschedx.advice.edits.deletions import DeletePods
from kschedx.advice.edits.edit import CLAIM_TEMPLATES, Cost, Edit, FixScope, KeyedEdit, Step
from kschedx.advice.kubectl.recreation import (
    copy_class_command,
    recreate_claim_command,
    renew_claim_command,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.nested_values import escape_key
from kschedx.base.record import Record, replace
from kschedx.base.similar import likely_intended_name
from kschedx.base.words import inflect, join_all, join_few_names, noun_and_names
from kschedx.diagnosis.forecasts.deletions import volumes_deleted_with, with_empty_claims
from kschedx.model.api.json_patch import Operation, apply_patch
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import Quantity
from kschedx.model.api.storage import (
    BETA_CLASS_ANNOTATION,
    NO_PROVISIONER,
    WAIT_FOR_FIRST_CONSUMER,
    ClaimResources,
    PersistentVolume,
    PersistentVolumeClaim,
    PersistentVolumeClaimSpec,
    PersistentVolumeClaimStatus,
    PersistentVolumeClaimTemplate,
    StorageClass,
)
from kschedx.model.api.workloads.workload import Templated, Workload
from kschedx.model.cluster.storage.claims import (
    bound_to_each_other,
    ephemeral_volume_for,
    is_claim_named_after,
    recreate_unbound,
    storage_class_name,
    volume_of,
    with_storage_class,
)
from kschedx.model.cluster.storage.sibling_claims import SiblingValues, sibling_values
from kschedx.model.cluster.storage.storage_classes import (
    classes_by_use,
    disabled_default_class,
    driver_of,
)
from kschedx.model.cluster.storage.unused_claims import is_volume_unused
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
    join_commands,
)
from kschedx.model.cluster.wording.names import relative_name
from kschedx.model.cluster.wording.printed_commands import (
    compact_json,
    create_command,
    kubectl,
    replace_command,
)
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.workloads.ownership import template_owner
from kschedx.model.snapshot.snapshot import key_of
from kschedx.rows.row import Label, Row, assumption_row

_DEFAULT_REQUEST: Final[dict[str, Quantity]] = {"storage": "1Gi"}
"""The storage request that is assumed for a claim that does not exist yet."""
_CLASS_NOT_SET: Final = ""
"""The `former_class` of a claim that has no storageClassName."""
_CLASS_SET_TO_EMPTY: Final = '""'
"""The `former_class` of a claim whose storageClassName is "", which turns the default class off."""


class MovePodsWithoutClaims(DeletePods):
    """An edit that moves StatefulSet pods to other nodes, where they get new, empty volumes."""

    code: ClassVar[str] = "move-pods-without-claims"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.LOSE_DATA
    claims: tuple[str, ...] = ()
    """The claims that are deleted with the pods, as "namespace/name"."""
    deleted_volumes: tuple[str, ...] = ()
    """The volumes that are deleted with their claims, because their reclaim policy is Delete."""

    @classmethod
    def of(
        cls, node: str, pods: tuple[str, ...], claims: tuple[str, ...], cluster: ClusterView
    ) -> Self:
        """Create the edit that moves these pods off the node and deletes their claims."""
        return cls(node, pods, claims=claims, deleted_volumes=volumes_deleted_with(claims, cluster))

    @property
    def message(self) -> str:
        claims = f"{inflect(len(self.claims), 'claim', 'claims')} {join_all(self.claims)}"
        return f"move {join_all(self.pods)} by deleting it with {claims}"

    def warning(self, scope: FixScope, veto: str) -> str:
        claims = (
            f"{inflect(len(self.claims), 'claim', 'claims')} {scope.join_short_names(self.claims)}"
        )
        loss = "the data would be lost" if self.deleted_volumes else "the new volume would be empty"
        return f"Do not delete {claims} to move {scope.join_short_names(self.pods)}: {loss}."

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        return DeletePods.apply_to_cluster(self, with_empty_claims(self.claims, cluster))


def late_binding_version(name: str, cluster: ClusterView) -> list[StorageClass]:
    """Return a list with a version of the StorageClass that has WaitForFirstConsumer.

    The list is empty if the class has that mode already, or does not exist. A simulation needs
    that mode, because the scheduler rejects a pod with an unbound claim that binds immediately.
    """
    storage_class = cluster.snapshot.get(StorageClass, name)
    if storage_class is None or storage_class.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER:
        return []
    return [replace(storage_class, volume_binding_mode=WAIT_FOR_FIRST_CONSUMER)]


def provisioning_rows(name: str, cluster: ClusterView) -> Iterator[Row]:
    """Yield the assumption that the StorageClass `name` creates a volume for a claim."""
    if storage_class := cluster.snapshot.get(StorageClass, name):
        # With Immediate binding, the provisioner does not know which nodes suit the pod.
        place = " where the pod can run" if late_binding_version(name, cluster) else ""
        driver = driver_of(storage_class, cluster.snapshot)
        yield assumption_row(f"{driver} makes the volume{place}")


def _class_patch(workload: Workload, index: int, name: str) -> tuple[Operation, ...]:
    """Return the patch that gives the workload's claim template at `index` this StorageClass."""
    path = f"{CLAIM_TEMPLATES}/{index}"
    patch: list[Operation] = [{"op": "add", "path": f"{path}/spec/storageClassName", "value": name}]
    # The old annotation takes precedence over the field.
    if BETA_CLASS_ANNOTATION in workload.claim_templates[index].metadata.annotations:
        key = escape_key(BETA_CLASS_ANNOTATION)
        patch.append({"op": "remove", "path": f"{path}/metadata/annotations/{key}"})
    return tuple(patch)


class _ClaimTemplate(Record):
    """One of the volumeClaimTemplates of a workload."""

    owner: Workload
    index: int

    @property
    def claim(self) -> PersistentVolumeClaimTemplate:
        return self.owner.claim_templates[self.index]

    def with_class(self, name: str, step: Step) -> Step:
        """Return the step with a first command that gives the template the StorageClass `name`."""
        if with_storage_class(self.claim, name) == self.claim:
            return step
        patch = _class_patch(self.owner, self.index, name)
        workload = self.owner.kind.lower(), self.owner.name, "-n", self.owner.namespace
        # The templates are immutable, so the workload is recreated. Its orphaned pods keep running.
        recreate = replace_command(workload, patch)
        command = join_commands([recreate, step.command])
        return replace(step, target=ObjectIdentity.of(self.owner), patch=patch, command=command)


def _template_of(claim: str, pod: Pod, cluster: ClusterView) -> _ClaimTemplate | None:
    """Return the template from which the pod's workload creates the claim, if there is one."""
    owner = template_owner(pod, cluster.snapshot)
    if owner is None:
        return None
    for index, template in enumerate(owner.claim_templates):
        if claim == f"{pod.namespace}/{template.metadata.name}-{pod.name}":
            return _ClaimTemplate(owner, index)
    return None


class RecreateClaim(Edit):
    """An edit that recreates a claim whose volume is where the pod cannot run, as in another zone.

    The new claim has WaitForFirstConsumer, so that its volume is created where the pod is
    scheduled.
    """

    code: ClassVar[str] = "recreate-claim"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM
    cost: ClassVar[Cost] = Cost.OTHER_POD
    claim: str
    """The claim, as "namespace/name"."""
    volume: str
    deletes_volume: bool
    """Whether the volume is deleted with the claim, because its reclaim policy is Delete."""
    storage_class: str
    """The class of the new claim. If it binds immediately, a late-binding copy of it is used."""
    is_volume_empty: bool = False
    """Whether the volume was created empty while the pod was waiting, and so has no data."""

    @property
    def remedy(self) -> RemedyKind:
        return super().remedy if self.is_volume_empty else RemedyKind.LOSE_DATA

    @classmethod
    def of(cls, claim: PersistentVolumeClaim, pod: Pod, cluster: ClusterView) -> Self | None:
        """Create the edit that recreates this claim, or return None if that cannot help."""
        classes = cluster.snapshot.all(StorageClass)
        old_class = classes.get(storage_class_name(claim))
        volume = volume_of(key_of(claim), cluster.snapshot)
        # A class without a provisioner would make no new volume.
        if old_class is None or volume is None or old_class.provisioner == NO_PROVISIONER:
            return None
        late_classes = sorted(
            item.name
            for item in classes.values()
            if item.provisioner == old_class.provisioner
            and item.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER
        )
        unused = is_volume_unused(claim, pod, cluster)
        binds_late = old_class.name in late_classes
        if binds_late and not unused:
            return None  # the volume was made for a scheduled pod, which has probably used it
        lost = volume.spec.persistent_volume_reclaim_policy == "Delete"
        new_class = old_class.name if binds_late or not late_classes else late_classes[0]
        return cls(key_of(claim), volume.name, lost, new_class, unused)

    @property
    def message(self) -> str:
        return f"recreate claim {self.claim}"

    def describe(self, scope: FixScope) -> str:
        class_phrase = f"StorageClass {self.storage_class}"
        if late_binding_version(self.storage_class, scope.cluster):
            class_phrase = f"a copy of {class_phrase} that has WaitForFirstConsumer"
        return f"recreate claim {scope.short_name(self.claim)} with {class_phrase}"

    def rows(self, scope: FixScope) -> Iterator[Row]:
        proof = "its volume is newer than the pod, which has never had a node"
        yield Row(Label.NOTE, proof, is_detail=True)
        if is_claim_named_after(self.claim, scope.pod):
            yield Row(
                Label.HARM, "gives up its volume, which is empty unless you copied data to it"
            )
        else:
            yield Row(Label.HARM, "gives up its volume: make sure that no other pod wrote to it")

    def warning(self, scope: FixScope, veto: str) -> str:
        loss = "its data would be lost" if self.deletes_volume else "its new volume would be empty"
        return f"Do not delete claim {scope.short_name(self.claim)}: {loss}."

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        claim = cluster.snapshot.all(PersistentVolumeClaim)[self.claim]
        new = recreate_unbound(claim, self.storage_class)
        cluster = cluster.without_objects(
            PersistentVolume, [self.volume] if self.deletes_volume else []
        )
        return cluster.with_objects([*late_binding_version(self.storage_class, cluster), new])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        # No printed command may delete data, and another pod may have written to a shared claim.
        if not (self.is_volume_empty and is_claim_named_after(self.claim, pod)):
            return Step(self.code, self.message)
        if ephemeral_volume_for(self.claim, pod):  # its controller would be quicker than kubectl
            return Step(self.code, self.message)
        class_name = self.storage_class
        create_class = NO_COMMAND
        if late_binding_version(class_name, cluster):
            class_name = f"{class_name}-late"
            late_binding = {"volumeBindingMode": WAIT_FOR_FIRST_CONSUMER}
            create_class = copy_class_command(self.storage_class, class_name, late_binding)
        step = Step(
            self.code, self.message, prerequisite=create_class, required_pending_pod=pod.key
        )
        if (template := _template_of(self.claim, pod, cluster)) is not None:
            command = renew_claim_command(self.claim, template.claim.metadata.name, pod)
            return template.with_class(class_name, replace(step, command=command))
        command = recreate_claim_command(self.claim, {"storageClassName": class_name}, pod)
        return replace(step, command=command)


class LabelVolume(Edit):
    """An edit that gives a free volume the labels that a claim selects, so that they are bound."""

    code: ClassVar[str] = "label-volume"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    cost: ClassVar[Cost] = Cost.REPAIRED
    drawback: ClassVar[str] = "the pod sees any data that is on the volume"
    claim: str
    """The claim, as "namespace/name"."""
    volume: str
    labels: tuple[str, ...]
    """The labels that the volume lacks or has misspelt, as "key=value"."""

    @property
    def message(self) -> str:
        return f"label volume {self.volume} with {join_few_names(self.labels)}"

    @property
    def proviso(self) -> str:
        return "if it is meant for this claim"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        claim = cluster.snapshot.all(PersistentVolumeClaim)[self.claim]
        volume = cluster.snapshot.all(PersistentVolume)[self.volume]
        return cluster.with_objects(bound_to_each_other(claim, volume))

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        old_labels = cluster.snapshot.all(PersistentVolume)[self.volume].labels
        is_changed = any(label.partition("=")[0] in old_labels for label in self.labels)
        overwrite = ["--overwrite"] if is_changed else []
        command = kubectl("label", "pv", self.volume, *self.labels, *overwrite)
        return Step(self.code, self.message, command=command)


class CorrectSelector(LabelVolume):
    """An edit that recreates an unbound claim, to correct a misspelt label in its selector."""

    code: ClassVar[str] = "correct-selector"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    wrong_key: str
    """The key of the label that is replaced with the volume's label, `labels[0]`."""

    @property
    def message(self) -> str:
        return f"recreate claim {self.claim}, selecting {self.labels[0]}"

    def describe(self, scope: FixScope) -> str:
        return f"recreate claim {scope.short_name(self.claim)} with the selector {self.labels[0]}"

    @property
    def proviso(self) -> str:
        return f"if volume {self.volume} is meant for it"

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        key, _, value = self.labels[0].partition("=")
        spec = {"selector": {"matchLabels": {self.wrong_key: None, key: value}}}
        return Step(self.code, self.message, command=recreate_claim_command(self.claim, spec))


def _without_ordinal(key: str) -> str:
    """Return "shop/data-web-" for the claim "shop/data-web-0"."""
    return key.rstrip("0123456789")


def _claims_of_other_replicas(
    key: str, claim: PersistentVolumeClaim, cluster: ClusterView
) -> tuple[str, ...]:
    """Return the keys of the claims with the same spec whose names differ only in their ordinal."""
    stem = _without_ordinal(key)
    if stem == key:
        return ()
    return tuple(
        other_key
        for other_key, other in sorted(cluster.snapshot.all(PersistentVolumeClaim).items())
        if other_key != key and _without_ordinal(other_key) == stem and other.spec == claim.spec
    )


class ProvideClaim(KeyedEdit):
    """An edit that creates a missing claim, or gives an unbound claim a usable StorageClass."""

    code: ClassVar[str] = "provide-claim"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CREATE_MISSING
    cost: ClassVar[Cost] = Cost.REPAIRED
    claim: str
    """The claim, as "namespace/name"."""
    storage_class: str
    former_class: str | None
    """The claim's current StorageClass, which is immutable.

    It may be `_CLASS_NOT_SET` or `_CLASS_SET_TO_EMPTY`, and is None if the claim does not exist.
    """

    other_claims: tuple[str, ...] = ()
    """The claims of the workload's other replicas, which get the same edit."""
    volume: str = ""
    """The existing volume for whose sake the class is chosen; empty if one is provisioned."""
    is_former_wrong: bool = False
    """Whether `former_class` is missing, or is an empty name that only turns the default off."""
    rank: int = 0
    """The number of classes that the cluster uses more than this one."""
    siblings: SiblingValues = SiblingValues()
    """The values for a claim that does not exist, as far as the pod's other claims show them."""

    @property
    def corrects_misspelling(self) -> bool:
        return self.is_former_wrong

    @property
    def remedy(self) -> RemedyKind:
        if self.is_former_wrong or likely_intended_name(
            self.former_class or "", [self.storage_class]
        ):
            return RemedyKind.CORRECT_VALUE
        # A claim that exists and sets a class must be recreated, as the class is immutable.
        return RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM if self.former_class else super().remedy

    @classmethod
    def of(cls, key: str, storage_class: str, cluster: ClusterView) -> Self:
        """Create the edit that gives the claim with this "namespace/name" the StorageClass."""
        claim = cluster.snapshot.get(PersistentVolumeClaim, key)
        class_names = [item.name for item in classes_by_use(cluster.snapshot)]
        rank = [*class_names, storage_class].index(storage_class)
        if claim is None:
            return cls(key, storage_class, None, rank=rank)
        others = _claims_of_other_replicas(key, claim, cluster)
        # The API lets an unset class be set, but not one that is set to "".
        stated_class = storage_class_name(claim) or _CLASS_SET_TO_EMPTY
        former = _CLASS_NOT_SET if claim.uses_default_class else stated_class
        is_missing = storage_class_name(claim) not in ("", *class_names)
        is_wrong = is_missing or bool(disabled_default_class(claim, cluster.snapshot))
        return cls(key, storage_class, former, others, is_former_wrong=is_wrong, rank=rank)

    def message_in(self, namespace: str) -> str:
        keys = (self.claim, *self.other_claims)
        claims = noun_and_names("claim", [relative_name(key, namespace) for key in keys])
        if self.former_class == _CLASS_NOT_SET:
            return f"set StorageClass {self.storage_class} on {claims}"
        verb = "create" if self.former_class is None else "recreate"
        return f"{verb} {claims} with StorageClass {self.storage_class}"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        existing = cluster.snapshot.all(PersistentVolumeClaim)
        claims = (
            existing.get(key) or self._assumed_claim() for key in (self.claim, *self.other_claims)
        )
        changed = (with_storage_class(claim, self.storage_class) for claim in claims)
        return cluster.with_objects([*late_binding_version(self.storage_class, cluster), *changed])

    def apply_to_workload[WorkloadT: Templated](self, workload: WorkloadT) -> WorkloadT:
        """Give the class to the claim template too, from which later replicas get their claims."""
        if self.former_class is None:
            return workload
        stem = _without_ordinal(self.claim)
        for index, template in enumerate(workload.claim_templates):
            if stem == f"{workload.namespace}/{template.metadata.name}-{workload.name}-":
                return apply_patch(workload, _class_patch(workload, index, self.storage_class))
        return workload

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield from super().rows(scope)
        if not self.volume:
            yield from provisioning_rows(self.storage_class, scope.cluster)
        if self.siblings.note:
            yield Row(Label.NOTE, self.siblings.note)
        if self.former_class is None and not self.siblings.size:
            yield Row(Label.NOTE, "replace SIZE with what the app needs, such as 10Gi")

    def can_be_made_in(self, cluster: ClusterView) -> bool:
        exists = self.claim in cluster.snapshot.all(PersistentVolumeClaim)
        return exists == (self.former_class is not None)

    def like_other_claims_of(self, pod: Pod, cluster: ClusterView) -> Self:
        """Return the edit with the values of the pod's other claims, if it creates a claim."""
        if self.former_class is not None:
            return self
        siblings = sibling_values(pod, cluster.snapshot, self.storage_class)
        # The class is the edit's own choice, and not a value that it copies.
        return replace(self, siblings=replace(siblings, storage_class=""))

    @property
    def _access_modes(self) -> tuple[str, ...]:
        return self.siblings.access_modes or ("ReadWriteOnce",)

    def _creation_command(self) -> CommandLine:
        namespace, _, name = self.claim.partition("/")
        spec = {
            "storageClassName": self.storage_class,
            "accessModes": list(self._access_modes),
            "resources": {"requests": {"storage": self.siblings.size or "SIZE"}},
        }
        metadata = {"name": name, "namespace": namespace}
        head = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata}
        return create_command({**head, "spec": spec})

    def _assumed_claim(self) -> PersistentVolumeClaim:
        namespace, _, name = self.claim.partition("/")
        size = self.siblings.size
        resources = ClaimResources({"storage": size} if size else _DEFAULT_REQUEST)
        return PersistentVolumeClaim(
            metadata=ObjectMeta(name=name, namespace=namespace),
            spec=PersistentVolumeClaimSpec(self._access_modes, resources),
            status=PersistentVolumeClaimStatus("Pending"),
        )

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        namespace, _, name = self.claim.partition("/")
        if self.former_class is None:
            return Step(self.code, self.message, command=self._creation_command())
        keys = (self.claim, *self.other_claims)
        spec = {"storageClassName": self.storage_class}
        template = _template_of(self.claim, pod, cluster)
        if not self.former_class:  # an unset class can be patched; any other needs a new claim
            body = compact_json({"spec": spec})
            names = (key.partition("/")[2] for key in keys)
            commands = (
                kubectl("patch", "pvc", claim_name, "-n", namespace, "-p", body)
                for claim_name in names
            )
        elif template is not None:
            commands = (renew_claim_command(key, template.claim.metadata.name) for key in keys)
        else:
            commands = (recreate_claim_command(key, spec) for key in keys)
        step = Step(self.code, self.message, command=join_commands(commands))
        if template is not None:
            return template.with_class(self.storage_class, step)
        patch = ({"op": "add", "path": "/spec/storageClassName", "value": self.storage_class},)
        return replace(
            step, target=ObjectIdentity("PersistentVolumeClaim", namespace, name), patch=patch
        )
