"""How to scale a workload that has a HorizontalPodAutoscaler, and what that costs.

The autoscaler would undo `kubectl scale`, so a fix changes its minimum or maximum instead. If the
HPA is generated from another object, such as a KEDA ScaledObject, that object is changed.
"""

from collections.abc import Iterator
from typing import NamedTuple

from kschedx.advice.kubectl.diffs import diff_of, source_row
from kschedx.base.record import replace
from kschedx.base.words import format_count
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import patch_command
from kschedx.model.cluster.workloads.managed_by import managed_by
from kschedx.model.cluster.workloads.ownership import pods_of
from kschedx.model.ecosystem.replica_scalers import HPA, scaler_behind
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import Label, Row
lazy from kschedx.model.cluster.workloads.scaler_measures import deciding_measure


class ScalerEdit(NamedTuple):
    """A change of the limits of a workload's autoscaler."""

    name: str
    """The object to change, such as "ScaledObject web"."""
    rows: tuple[Row, ...]
    """The lines of the answer that show the change as a diff of the manifest."""
    command: CommandLine
    """The patch command; empty if a deploy tool would undo the patch."""


def scaler_edit(
    scaler: HorizontalPodAutoscaler, replicas: int, snapshot: Snapshot, *, grows: bool = False
) -> ScalerEdit:
    """Return the change of the autoscaler's limits that brings its workload to `replicas`.

    It sets the minimum if the workload `grows`, and otherwise the maximum. The other limit follows
    if the minimum would be above the maximum.
    """
    scaler_type, scaler_name = scaler_behind(scaler)
    name = f"{scaler_type.kind} {scaler_name}"
    old_limits = {}
    if grows or scaler.minimum > replicas:
        old_limits[scaler_type.min_replicas_path.removeprefix("spec.")] = scaler.minimum
    if not grows or scaler.maximum < replicas:
        old_limits[scaler_type.max_replicas_path.removeprefix("spec.")] = scaler.maximum
    new_limits = dict.fromkeys(old_limits, replicas)
    diff = diff_of(name, old_limits, new_limits, "spec")
    diff_row = replace(diff.row, text=f"change {name}, as it undoes any other scaling")
    # KEDA copies the labels and annotations of its object to the HPA, so the HPA shows which
    # tool deploys either of them.
    source = managed_by(scaler, snapshot)
    rows = (source_row(source), diff_row) if source and scaler_type is HPA else (diff_row,)
    command = patch_command(scaler_type.kind, scaler.namespace, scaler_name, {"spec": new_limits})
    return ScalerEdit(name, rows, NO_COMMAND if source and source.may_revert_patches else command)


def lower_maximum_rows(
    scaler: HorizontalPodAutoscaler,
    replicas: int,
    name: str,
    item: Object | None,
    snapshot: Snapshot,
) -> Iterator[Row]:
    """Yield the Harm rows for lowering an autoscaler's maximum to `replicas`.

    `item` is the object that it scales, if known, and `name` is that object's name for the user.
    """
    limit = format_count(replicas, "replica")
    yield Row(Label.HARM, f"{name} cannot grow beyond {limit} in any later peak")
    if not isinstance(item, Workload):
        return
    measure = deciding_measure(scaler, item, snapshot)
    if measure is None or measure.ratio_to_target is None:
        return
    # The load is the metric's value divided by its target. The pods that stay get the load of
    # those that stop.
    ready = sum(pod.ready for pod in pods_of(snapshot, item))
    load = round(measure.ratio_to_target * ready / replicas, 1)
    if load > 1:
        text = f"with the present load, its {measure.name} would be about {load:g} times the target"
        yield Row(Label.HARM, text)
