"""Requests of a pod as a whole, as values, patches and commands."""

from typing import Any

import msgspec
import pytest

from kschedx.advice.edits.edit import FixScope
from kschedx.advice.edits.resources import (
    InitStepsFirst,
    LowerOverhead,
    LowerPodRequest,
    LowerRequest,
)
from kschedx.model.api.json_patch import json_patch
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.output.published.fixes import StepJson
from tests.builders import cluster, pod

MI = 2**20


def asking(**spec: Any) -> Any:
    return pod("p", requests={"memory": "256Mi"}, spec=spec)


def test_lower_pod_request() -> None:
    before = asking(resources={"requests": {"memory": "2Gi"}}, overhead={"memory": "24Mi"})
    edit = LowerPodRequest.of(before, "memory", 1024 * MI, cluster())

    assert edit is not None
    assert cluster().view(edit.apply_to_pod(before)).spec_requests["memory"] == (960 + 24) * MI
    path = "/resources/requests/memory"
    assert json_patch(before.spec, edit.apply_to_pod(before).spec) == (
        {"op": "replace", "path": path, "value": "960Mi"},
    )
    assert edit.message == "lower the memory request in spec.resources from 2Gi to 960Mi"


@pytest.mark.parametrize(("limit", "after"), [("1024Mi", "512Mi"), ("2Gi", "2Gi")])
def test_a_limit_that_equals_the_request_is_lowered_too(limit: str, after: str) -> None:
    resources = {"requests": {"memory": "1Gi"}, "limits": {"memory": limit}}
    containers = [{"name": "app", "resources": resources}]
    before = asking(containers=containers)
    edit, follows = LowerRequest("memory", 1024 * MI, 512 * MI, "app"), limit != after

    assert edit.apply_to_pod(before).spec.containers[0].resources.limits == {"memory": after}
    assert ("request and limit" in edit.describe(FixScope(cluster(), "", before))) is follows
    assert ("--limits=memory=512Mi" in edit.command(before, ["deployment/p"])) is follows

    whole = LowerPodRequest("memory", 1024 * MI, 512 * MI).apply_to_pod(asking(resources=resources))
    assert whole.spec.resources is not None
    assert whole.spec.resources.limits == {"memory": after}


def test_not_below_the_sum_of_the_containers() -> None:
    before = asking(resources={"requests": {"memory": "2Gi"}})

    assert LowerPodRequest.of(before, "memory", 256 * MI - 1, cluster()) is None
    assert LowerPodRequest.of(before, "memory", 256 * MI, cluster()) is not None
    assert LowerPodRequest.of(asking(), "memory", 100 * MI, cluster()) is None


def test_lower_overhead() -> None:
    before = asking(overhead={"memory": "200Mi"}, runtimeClassName="vm")
    edit = LowerOverhead.of(before, "memory", 150 * MI)

    assert edit is not None
    assert edit.apply(before, cluster())[0].spec.overhead == {"memory": "50Mi"}
    assert edit.message == (
        "lower the memory overhead of RuntimeClass vm from 200Mi to 50Mi, then recreate the pod"
    )
    assert LowerOverhead.of(before, "memory", 200 * MI) is None


def test_init_steps_first() -> None:
    containers = [
        {"name": "proxy", "restartPolicy": "Always"},
        {"name": "one"},
        {"name": "log", "restartPolicy": "Always"},
        {"name": "two"},
    ]
    edit = InitStepsFirst(("one", "two"), ("proxy", "log"))
    before = pod("p", spec={"initContainers": containers})
    after = edit.apply_to_pod(before)

    assert [c.name for c in after.spec.init_containers] == ["one", "two", "proxy", "log"]
    assert json_patch(before.spec, after.spec) == (
        {"op": "move", "from": "/initContainers/1", "path": "/initContainers/0"},
        {"op": "move", "from": "/initContainers/3", "path": "/initContainers/1"},
    )
    assert edit.message.index("one and two") < edit.message.index("proxy and log")


def test_a_container_that_is_not_in_the_template_has_no_patch() -> None:
    """A webhook adds it to the pods: a patch would hit another container."""
    raw = {
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"template": {"spec": {"containers": [{"name": "main"}]}}},
    }
    owner = {"kind": "StatefulSet", "name": "web", "controller": True}
    web = pod("web-0", metadata={"ownerReferences": [owner]})
    edit = LowerRequest("cpu", 2000, 1000, "injected")
    step = edit.step(web, cluster(msgspec.convert(raw, StatefulSet), web))

    assert (step.patch, step.command) == ((), "")
    assert StepJson.convert(step).by_hand == (
        "not in the template of StatefulSet web: something else adds it to the pods"
    )


@pytest.mark.parametrize(
    ("kind", "by_hand"),
    [
        ("Job", "change the manifest of Job web, then recreate it"),
        ("CronJob", "change the manifest of CronJob web, then recreate its Job"),
        ("Runner", "change the manifest of Runner web, then recreate its pods"),
        ("Rollout", "change the manifest of Rollout web"),
        ("Deployment", "change the manifest of Deployment web"),
    ],
)
def test_the_manifest_to_change_if_the_template_was_not_read(kind: str, by_hand: str) -> None:
    owner = {"kind": kind, "name": "web", "controller": True}
    waiting = pod("p", requests={"cpu": "2"}, metadata={"ownerReferences": [owner]})
    step = LowerRequest("cpu", 2000, 1000, "main").step(waiting, cluster(waiting))

    assert (StepJson.convert(step).by_hand, step.command) == (by_hand, "")


def test_a_workload_below_another_controller_is_not_patched() -> None:
    """An operator would undo it."""
    owner = {"kind": "Prometheus", "name": "k8s", "controller": True}
    metadata = {"name": "web", "namespace": "default", "ownerReferences": [owner]}
    containers = [{"name": "main", "resources": {"requests": {"cpu": "2"}}}]
    raw = {"metadata": metadata, "spec": {"template": {"spec": {"containers": containers}}}}
    controller = {"kind": "StatefulSet", "name": "web", "controller": True}
    waiting = pod("web-0", requests={"cpu": "2"}, metadata={"ownerReferences": [controller]})
    view = cluster(msgspec.convert(raw, StatefulSet), waiting)
    step = LowerRequest("cpu", 2000, 1000, "main").step(waiting, view)

    by_hand = StepJson.convert(step).by_hand
    assert by_hand == "change the manifest of Prometheus k8s, then recreate its pods"
    assert step.command == ""
