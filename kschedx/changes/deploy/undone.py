"""Finds the deploy tool or operator that would undo what a command writes."""

from collections.abc import Iterator

from kschedx.changes.risks.risk import Risk, RiskCode, would
from kschedx.model.api.json_patch import as_document, operations
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import RESTART_ANNOTATION, Workload
from kschedx.model.cluster.managed_by import managed_by
from kschedx.model.cluster.operators import operator_of
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.drift import DRIFT_RULES
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.write import Write


def undoing(write: Write, snapshot: Snapshot) -> Iterator[Risk]:
    """Yield a risk for each party that would or may undo a change."""
    old, new = write.old, write.new
    if old is None or isinstance(old, Pod) or (new and _only_restarts(old, new)):
        return
    what = f"the {'change' if new else 'deletion'} of {ObjectName.of(old)}"
    workload = ObjectName.of(old) if isinstance(old, Workload) else None
    paths = operations(_spec(old), _spec(new)) if new else ()
    only_adds = new is not None and all(each["op"] == "add" for each in paths)
    if (manager := managed_by(old, snapshot, only="add" if only_adds else "")) and manager.reverts:
        is_unsure = any(manager.on_patch == rule.unknown for rule in DRIFT_RULES.values())
        clause = f"{manager.name} {would(is_certain=not is_unsure)} undo {what}"
        yield Risk(RiskCode.UNDONE, workload, clause, is_certain=not is_unsure)
    if (operated := operator_of(old)) and (new is None or _spec(old) != _spec(new)):
        yield Risk(
            RiskCode.UNDONE,
            workload,
            f"the operator of {operated} may undo {what}",
            is_certain=False,
        )


def _spec(item: Object) -> object:
    return as_document(item).get("spec")


def _only_restarts(old: Object, new: Object) -> bool:
    paths = [str(each) for each in operations(_spec(old), _spec(new))]
    mark = RESTART_ANNOTATION.rpartition("/")[2]
    return bool(paths) and all(mark in path for path in paths)
