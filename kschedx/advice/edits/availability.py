"""Edits that keep a workload from losing replicas through a change that the user plans.

For example, applying a manifest with `replicas: 2` scales down a Deployment that its autoscaler has
grown to 10.

An edit is one change within a fix (see `edit.py`). Its `apply...` methods make it in a simulation,
`message` and `describe` put it in words, and `step` gives the user the command for it.
"""

from collections.abc import Iterator
from typing import ClassVar, cast

from kschedx.advice.edits.edit import Cost, Edit, FixScope, Step
from kschedx.advice.kubectl.diffs import Diff
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import join_all
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.json_patch import Operation
from kschedx.model.api.pod import Pod
from kschedx.model.api.saved_facts import FieldOwners
from kschedx.model.api.workloads.workload import Scalable, Templated, Workload
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.printed_commands import forget_replicas_command
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.workloads.operators import find_object
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.ecosystem.replica_scalers import scaler_behind
from kschedx.model.snapshot.admission.field_owners import applying_tool, field_owners
from kschedx.rows.row import Label, Row


class SetScalerLimits(Edit):
    """An edit that makes an autoscaler keep a number of replicas."""

    code: ClassVar[str] = "set-scaler-limits"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RAISE_LIMIT
    cost: ClassVar[Cost] = Cost.POD_CHANGED

    scaler: str
    """The HorizontalPodAutoscaler, as "namespace/name"."""
    minimum: int
    maximum: int

    @property
    def message(self) -> str:
        return (
            f"set the limits of HorizontalPodAutoscaler {self.scaler} "
            f"to {self.minimum} and {self.maximum} replicas"
        )

    def describe(self, scope: FixScope) -> str:
        target, fields = self._target_and_fields(scope.cluster)
        settings = [f"{path.rpartition('.')[2]} {value}" for path, value in fields.items()]
        return f"set {join_all(settings)} in {target.kind} {target.name}"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        item = cluster.snapshot.all(HorizontalPodAutoscaler)[self.scaler]
        spec = replace(item.spec, min_replicas=self.minimum, max_replicas=self.maximum)
        return cluster.with_objects([replace(item, spec=spec)])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        target, fields = self._target_and_fields(cluster)
        patch: list[Operation] = [
            {"op": "add", "path": f"/{path.replace('.', '/')}", "value": value}
            for path, value in fields.items()
        ]
        return self.patch_step(target, tuple(patch))

    def _target_and_fields(self, cluster: ClusterView) -> tuple[ObjectIdentity, dict[str, int]]:
        """Return the object that has the limits, and the new value of each field that changes.

        That object is the HPA, or what generates it, such as KEDA's ScaledObject. The fields are
        given as dotted paths.
        """
        hpa = cluster.snapshot.all(HorizontalPodAutoscaler)[self.scaler]
        scaler_kind, name = scaler_behind(hpa)
        limits = (
            (scaler_kind.min_replicas_path, hpa.minimum, self.minimum),
            (scaler_kind.max_replicas_path, hpa.maximum, self.maximum),
        )
        fields = {path: new for path, old, new in limits if old != new}
        return ObjectIdentity(scaler_kind.kind, hpa.namespace, name), fields


class KeepReplicas(Edit):
    """An edit of a manifest, so that applying it leaves the number of replicas as it is.

    Just removing `replicas` is not enough: if the last apply has set that field, the next one
    resets it to 1. So the field is first taken out of the record of the last apply.
    """

    code: ClassVar[str] = "keep-replicas"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    cost: ClassVar[Cost] = Cost.REPAIRED

    owner: Owner
    """The workload whose manifest is edited."""
    manifest_replicas: int | None
    """The replicas in the new manifest; None if it no longer has that field."""
    replicas: int
    """The number of replicas that the workload has now, and is to keep."""
    is_autoscaled: bool = True
    """Whether the field is removed from the manifest. Otherwise, it is set to `replicas`."""

    @property
    def message(self) -> str:
        if not self.is_autoscaled:
            return f"set replicas to {self.replicas} in the manifest of {self.owner}"
        if self.manifest_replicas is None:
            return f"first remove replicas from the last applied manifest of {self.owner}"
        return f"remove replicas from the manifest of {self.owner}"

    @property
    def rewrites_change(self) -> bool:
        return self.manifest_replicas is not None or not self.is_autoscaled

    def rows(self, scope: FixScope) -> Iterator[Row]:
        added = () if self.is_autoscaled else (f"+ replicas: {self.replicas}",)
        removed = (
            () if self.manifest_replicas is None else (f"- replicas: {self.manifest_replicas}",)
        )
        if removed or added:
            yield Diff(str(self.owner), "spec", (*removed, *added)).row
        if (owners := self._field_owners_if_reset(scope.cluster)) is None:
            return
        hand_over = "first let another field manager own replicas, or the apply resets them to 1"
        if self._has_last_applied(owners, scope.cluster):
            note = "without the command, the apply resets the replicas to 1"
        elif owners.server_side:
            note = hand_over
        elif applying_tool(owners).remembers_releases:
            note = "the first upgrade without the field resets the replicas to 1"
        else:
            note = f"if it was applied server-side, {hand_over}"
        yield Row(Label.NOTE, note)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        """Take the field out of the last applied manifest, so that no apply removes it."""
        step = super().step(pod, cluster)
        owners = self._field_owners_if_reset(cluster)
        if not self.is_autoscaled:
            change: Operation = {"op": "add", "path": "/spec/replicas", "value": self.replicas}
            return replace(step, target=ObjectIdentity(*self.owner), patch=(change,))
        if owners is None or not self._has_last_applied(owners, cluster):
            return step
        return replace(step, command=forget_replicas_command(*self.owner))

    def _has_last_applied(self, owners: FieldOwners, cluster: ClusterView) -> bool:
        """Return whether the workload may have a last applied manifest that the next apply uses."""
        if owners.server_side or applying_tool(owners).remembers_releases:
            return False
        stored = find_object(ObjectIdentity(*self.owner), cluster.snapshot)
        # With all its fields in the input, such a manifest would have shown the owners.
        is_whole = stored is not None and cluster.snapshot.original_document(stored) is not None
        return owners.own is not None or not is_whole

    def _field_owners_if_reset(self, cluster: ClusterView) -> FieldOwners | None:
        """Return the workload's field owners, if an apply without `replicas` may reset that field.

        Return None if the field stays in the manifest, or if the last apply did not set it.
        """
        if not self.is_autoscaled:
            return None
        stored = find_object(ObjectIdentity(*self.owner), cluster.snapshot)
        owners = field_owners(stored, cluster.snapshot) if stored else FieldOwners()
        # `own` has the fields that the last apply set, and is None if they are not known.
        return owners if owners.own is None or "f:replicas" in owners.own else None

    def for_workload(self, item: Workload, stored: Workload | None) -> Edit | None:
        if not (isinstance(item, Scalable) and isinstance(stored, Scalable)):
            return None
        stated = None if self.manifest_replicas is None else item.replicas
        return replace(
            self, owner=Owner.of(item), manifest_replicas=stated, replicas=stored.replicas
        )

    def apply_to_workload[WorkloadT: Templated](self, workload: WorkloadT) -> WorkloadT:
        return cast("WorkloadT", cast("Scalable", workload).with_replicas(self.replicas))
