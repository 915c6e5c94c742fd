"""Agents that are installed, but whose pods are not created or do not run."""

from typing import Any

import msgspec
import pytest

from kschedx.model.api.event import Event
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.deployment import Deployment
from tests.builders import node, pod, replay, snapshot

CILIUM_TAINT = {"key": "node.cilium.io/agent-not-ready", "effect": "NoSchedule"}
WAITS_FOR_CILIUM = (node(taints=[CILIUM_TAINT]), pod())
WANTS_A_GPU = (node(), pod(requests={"nvidia.com/gpu": "1"}))


def workload(kind: type[Object], name: str, **more: Any) -> Object:
    return msgspec.convert({"metadata": {"name": name, "namespace": "default"}, **more}, kind)


def daemon_set(name: str, refusal: str = "") -> list[Object]:
    about = {"kind": "DaemonSet", "namespace": "default", "name": name}
    event = workload(Event, name, involvedObject=about, reason="FailedCreate", message=refusal)
    template = {"spec": {"tolerations": [{"operator": "Exists"}]}}
    agent_set = workload(
        DaemonSet, name, spec={"template": template}, status={"desiredNumberScheduled": 1}
    )
    return [agent_set, event] if refusal else [agent_set]


@pytest.mark.parametrize(
    ("objects", "because"),
    [
        (
            [*WAITS_FOR_CILIUM, *daemon_set("cilium", 'violates PodSecurity "baseline:latest"')],
            ["pod-security-violated"],
        ),
        ([*WAITS_FOR_CILIUM, *daemon_set("cilium")], []),
        (
            [*WANTS_A_GPU, *daemon_set("nvidia-device-plugin", "forbidden: insufficient quota")],
            ["quota-exceeded"],
        ),
        (
            [
                node(),
                pod(spec={"schedulerName": "batch"}),
                workload(Deployment, "batch-scheduler", spec={"replicas": 0}),
            ],
            ["wants-no-pods"],
        ),
    ],
)
def test_the_answer_says_why_the_agent_has_no_pod(
    objects: list[Object], because: list[str]
) -> None:
    cluster = snapshot(*objects)

    found = replay(cluster).explain(cluster.all(Pod)["default/p"], with_fixes=True)

    lead = found.diagnosis.leads[0]
    assert (lead.code, [cause.code for cause in lead.because]) == ("actor-broken", because)
    assert found.fixes is not None
    steps = [step.message for fix in found.fixes.items for step in fix.steps]
    assert steps
    assert not any("install" in step.lower() for step in steps)
