"""Edits of StorageClasses and CSI drivers, with which a waiting claim gets a volume.

The claim itself stays as it is. No simulation runs a provisioner, so each edit says that it assumes
the volume to be made. `Edit` in `edit.py` documents the members that the classes override.
"""

from collections.abc import Iterator
from typing import ClassVar, Final

from kschedx.advice.edits.claims import late_binding_version, provisioning_rows
from kschedx.advice.edits.edit import Cost, Edit, FixScope, Step
from kschedx.advice.kubectl.recreation import copy_class_command
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import CSIDriver, PersistentVolumeClaim, StorageClass
from kschedx.model.cluster.storage.claims import with_storage_class
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import compact_json, kubectl
from kschedx.model.snapshot.snapshot import with_annotation
from kschedx.replay.simulate.controllers.persistent_volumes import RETROACTIVE_DEFAULT_MINOR
from kschedx.rows.row import Label, Row, assumption_row

_DEFAULT_CLASS_ANNOTATION: Final = "storageclass.kubernetes.io/is-default-class"


class CopyStorageClass(Edit):
    """An edit that creates a missing StorageClass as a copy of one that works."""

    code: ClassVar[str] = "copy-storage-class"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CREATE_MISSING
    cost: ClassVar[Cost] = Cost.REPAIRED
    original: str
    name: str

    @property
    def message(self) -> str:
        return f"create StorageClass {self.name} as a copy of {self.original}"

    @property
    def command(self) -> CommandLine:
        return copy_class_command(self.original, self.name)

    def rows(self, scope: FixScope) -> Iterator[Row]:
        return provisioning_rows(self.original, scope.cluster)

    def can_be_made_in(self, cluster: ClusterView) -> bool:
        return self.original in cluster.snapshot.all(StorageClass)

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        original = cluster.snapshot.all(StorageClass)[self.original]
        cluster = cluster.with_objects([replace(original, metadata=ObjectMeta(name=self.name))])
        return cluster.with_objects(late_binding_version(self.name, cluster))

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return Step(self.code, self.message, command=self.command)


class MarkDefaultClass(Edit):
    """An edit that makes a StorageClass the default, which unbound claims without a class get."""

    code: ClassVar[str] = "mark-default-class"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CREATE_MISSING
    cost: ClassVar[Cost] = Cost.REPAIRED
    since_minor: ClassVar[int] = RETROACTIVE_DEFAULT_MINOR
    name: str

    @property
    def message(self) -> str:
        return f"mark StorageClass {self.name} as the default"

    @property
    def command(self) -> CommandLine:
        annotation = f"{_DEFAULT_CLASS_ANNOTATION}=true"
        return kubectl("annotate", "sc", self.name, annotation, "--overwrite")

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield from provisioning_rows(self.name, scope.cluster)
        yield Row(Label.NOTE, "all other claims that name no class get it too")

    def can_be_made_in(self, cluster: ClusterView) -> bool:
        return self.name in cluster.snapshot.all(StorageClass)

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        snapshot = cluster.snapshot
        item = snapshot.all(StorageClass)[self.name]
        claims = (
            with_storage_class(claim, self.name)
            for claim in snapshot.all(PersistentVolumeClaim).values()
            if claim.uses_default_class and not claim.spec.volume_name
        )
        default = with_annotation(item, _DEFAULT_CLASS_ANNOTATION, "true")
        cluster = cluster.with_objects([default, *claims])
        return cluster.with_objects(late_binding_version(self.name, cluster))

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return Step(self.code, self.message, command=self.command)


class IgnoreStorageCapacity(Edit):
    """An edit that keeps the scheduler from checking the free storage of a CSI driver."""

    code: ClassVar[str] = "ignore-storage-capacity"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RELAX_RULE
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    driver: str

    @property
    def message(self) -> str:
        return f"set storageCapacity to false in CSIDriver {self.driver}"

    @property
    def command(self) -> CommandLine:
        patch = compact_json({"spec": {"storageCapacity": False}})
        return kubectl("patch", "csidriver", self.driver, "-p", patch)

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield assumption_row(f"{self.driver} makes the volume")

    def can_be_made_in(self, cluster: ClusterView) -> bool:
        return self.driver in cluster.snapshot.all(CSIDriver)

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        item = cluster.snapshot.all(CSIDriver)[self.driver]
        spec = replace(item.spec, storage_capacity=False)
        return cluster.with_objects([replace(item, spec=spec)])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return Step(self.code, self.message, command=self.command)
