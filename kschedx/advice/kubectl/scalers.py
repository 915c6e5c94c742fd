"""The change of an autoscaler's limits that holds a workload at a number of replicas."""

from collections.abc import Iterator
from typing import NamedTuple

from kschedx.advice.kubectl.diffs import diff_of, source_row
from kschedx.base.record import replace
from kschedx.base.words import format_count
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.managed_by import managed_by
from kschedx.model.cluster.ownership import pods_of
from kschedx.model.cluster.printed_commands import patch_command
from kschedx.model.ecosystem.replica_scalers import HPA, scaler_behind
from kschedx.model.snapshot.snapshot import Snapshot


class ScalerEdit(NamedTuple):
    """A change of the limits of a workload's autoscaler."""

    name: str
    rows: tuple[Row, ...]
    command: str
    """Empty if a deploy tool would undo it."""


def scaler_edit(
    scaler: HorizontalPodAutoscaler, replicas: int, snapshot: Snapshot, *, grows: bool = False
) -> ScalerEdit:
    """Return the change of limits that holds a workload at `replicas`."""
    known, own_name = scaler_behind(scaler)
    name = f"{known.kind} {own_name}"
    limits = {}
    if grows or scaler.minimum > replicas:
        limits[known.minimum.removeprefix("spec.")] = scaler.minimum
    if not grows or scaler.maximum < replicas:
        limits[known.maximum.removeprefix("spec.")] = scaler.maximum
    new_limits = dict.fromkeys(limits, replicas)
    diff = diff_of(name, limits, new_limits, "spec")
    edit = replace(diff.row, text=f"change {name}, as it undoes any other scaling")
    source = managed_by(scaler, snapshot)  # KEDA copies the marks of its object to the HPA
    rows = (source_row(source), edit) if source and known is HPA else (edit,)
    command = patch_command(known.kind, scaler.namespace, own_name, {"spec": new_limits})
    return ScalerEdit(name, rows, "" if source and source.reverts else command)


def lower_maximum_rows(
    scaler: HorizontalPodAutoscaler,
    replicas: int,
    name: str,
    item: Object | None,
    snapshot: Snapshot,
) -> Iterator[Row]:
    """Yield what it costs to lower an autoscaler's maximum. It scales `item`, which is `name`."""
    limit = format_count(replicas, "replica")
    yield Row(Label.HARM, f"{name} cannot grow beyond {limit} in any later peak")
    if not isinstance(item, Workload):
        return
    from kschedx.model.cluster.scaler_measures import deciding_measure

    measure = deciding_measure(scaler, item, snapshot)
    if measure is None or measure.load is None:
        return
    # The pods that stay get the load of those that stop.
    ready = sum(pod.ready for pod in pods_of(snapshot, item))
    load = round(measure.load * ready / replicas, 1)
    if load > 1:
        text = f"with the present load, its {measure.name} would be about {load:g} times the target"
        yield Row(Label.HARM, text)
