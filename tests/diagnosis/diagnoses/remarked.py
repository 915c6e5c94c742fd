"""The remarks that the diagnoses make on a case or on a small cluster."""

from pathlib import Path
from typing import Any

from kschedx.diagnosis.remark import Remark
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.snapshot.snapshot import Snapshot
from tests.builders import pod, snapshot
from tests.builders import replay as replay_of
from tests.cases.clusters import cluster_file
from tests.loading import load
from tests.questions import FIXTURES, REPORTS


def wanted(**fields: Any) -> Object:
    return pod("wanted", requests={"cpu": "1"}, **fields)


def remarks_of(held: Snapshot, key: str = "default/wanted") -> tuple[Remark, ...]:
    asked = held.get(Pod, key)
    assert asked is not None
    return replay_of(held, Release(35)).explain(asked).remarks


def texts(*objects: Object) -> list[tuple[str, str]]:
    """Return the code and message of each remark on the pod named wanted."""
    return [(remark.code, remark.message) for remark in remarks_of(snapshot(*objects))]


def facts_of(case: str, name: str) -> dict[str, tuple[dict[str, Any], list[str]]]:
    """Return the facts and objects of each remark on a pod of an incident, report or case."""
    files = (FIXTURES / "incidents" / f"{case}.json", REPORTS / f"{case}.yaml")
    file = next(filter(Path.exists, files), None) or cluster_file(case)
    held = load([str(file)], complete=True, release=Release(35))
    remarks = remarks_of(held, name if "/" in name else f"default/{name}")
    assert all(item.uid for remark in remarks for item in remark.objects)
    return {remark.code: (remark.facts, names(remark)) for remark in remarks}


def names(remark: Remark) -> list[str]:
    return ["/".join(filter(None, (o.kind, o.namespace, o.name))) for o in remark.objects]
