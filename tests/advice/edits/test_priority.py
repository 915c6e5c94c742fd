"""A pod's priority: as a value, a patch and a command."""

from typing import Any

import msgspec
import pytest

from kschedx.advice.edits.edit import Edit, Step
from kschedx.advice.edits.priority import AllowPreemption, RaisePriority
from kschedx.model.api.meta import Object
from kschedx.model.api.scheduling import PriorityClass
from tests.builders import cluster, pod

CREATE = "kubectl create priorityclass web-priority --value=7"
CLASS = '{"op":"add","path":"%s/priorityClassName","value":"web-priority"}'
COMPUTED = (
    '{"spec":{"nodeName":null,"priority":null,"preemptionPolicy":null,"ephemeralContainers":null}}'
)
IN_TEMPLATE = CLASS % "/spec/template/spec"


def owned(kind: str, name: str) -> dict[str, Any]:
    return {"ownerReferences": [{"kind": kind, "name": name, "uid": name, "controller": True}]}


def workload(kind: type[Object], name: str, **fields: Any) -> Object:
    metadata = {"name": name, "namespace": "default", "uid": name, **fields.pop("metadata", {})}
    spec = {"template": {"spec": {"containers": [{"name": "main"}]}}, **fields.pop("spec", {})}
    return msgspec.convert({"metadata": metadata, "spec": spec, **fields}, kind)


def step(edit: Edit, *objects: Object, **waiting: Any) -> Step:
    return edit.step(pod("wanted", **waiting), cluster(*objects))


def test_a_missing_class_is_created() -> None:
    known, unknown = RaisePriority(7, "high"), RaisePriority(7, "", "web-priority")
    raised, after = unknown.apply(pod(), cluster())

    assert (raised.spec.priority, raised.spec.priority_class_name) == (7, "web-priority")
    assert after.snapshot.all(PriorityClass)["web-priority"].value == 7
    assert (step(known).prerequisite, step(unknown).prerequisite) == ("", CREATE)


@pytest.mark.parametrize("policy", ["Never", "PreemptLowerPriority"])
def test_a_recreated_pod_keeps_nothing_that_the_api_server_computed(policy: str) -> None:
    wanted = pod("wanted", priority=7, spec={"preemptionPolicy": policy})

    made = AllowPreemption(7, "", "web-priority").step(wanted, cluster(wanted))

    assert CLASS % "/spec" in made.command
    assert made.command.endswith(
        f"{COMPUTED}' -o json | kubectl replace --force --cascade=orphan -f -"
    )


@pytest.mark.parametrize(
    ("metadata", "paths"),
    [
        (owned("StatefulSet", "web"), ["/spec/template/spec/priorityClassName"]),
        (owned("Clone", "web"), []),
        ({"uid": ""}, ["/spec/priorityClassName"]),
    ],
    ids=[
        "its StatefulSet was not read",
        "its owner has an unknown kind",
        "it is not in the cluster yet",
    ],
)
def test_the_manifest_is_changed_once_the_class_exists(
    metadata: dict[str, Any], paths: list[str]
) -> None:
    made = step(RaisePriority(7, "", "web-priority"), metadata=metadata)

    assert (made.command, made.prerequisite) == ("", CREATE)
    assert [operation["path"] for operation in made.patch] == paths
