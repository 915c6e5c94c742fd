"""A change to a misspelt "default-scheduler" is Stuck. Other unknown schedulers are not checked."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.cli.revisions import deployment, item, template, text_of
from tests.questions import ask_about

TYPO = "default-schedular"
HEALTHY = deployment(template())


def manifest(folder: Path, scheduler: str, name: str = "web") -> str:
    pod = template()
    pod["metadata"]["labels"] = {"app": name}
    pod["spec"]["schedulerName"] = scheduler
    spec = {"replicas": 1, "selector": {"matchLabels": {"app": name}}, "template": pod}
    metadata = {"name": name, "namespace": "prod"}
    document = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}
    path = folder / "web.json"
    path.write_text(json.dumps(document))
    return str(path)


@pytest.mark.parametrize(
    ("command", "name"),
    [
        ("try", "web"),
        ("try", "new"),
        ("check", "web"),
        ("check", "new"),
        ("simulate-upgrade", "web"),
    ],
)
def test_typo_is_stuck_and_is_corrected(tmp_path: Path, command: str, name: str) -> None:
    file = manifest(tmp_path, TYPO, name)
    arguments = {
        "try": [f"kubectl apply -f {file}"],
        "check": [file],
        "simulate-upgrade": ["--to", file],
    }
    answer = ask_about(tmp_path, HEALTHY, command, *arguments[command])
    problem, _, fixes = text_of(answer).partition("What to do")
    assert answer.code == 1
    assert f"schedulerName is {TYPO}, not default-scheduler" in problem
    assert "to default-scheduler in Deployment" in fixes


def placed_pod(scheduler: str) -> Any:
    spec = {**template()["spec"], "schedulerName": scheduler, "nodeName": "n2"}
    return item("v1", "Pod", "other", spec=spec, status={"phase": "Running"})


@pytest.mark.parametrize(
    ("scheduler", "evidence"),
    [
        ("my-scheduler", []),
        ("default-scheduler-2", []),
        ("volcanno", []),
        (TYPO, [placed_pod(TYPO)]),
        (TYPO, [item("coordination.k8s.io/v1", "Lease", TYPO, spec={"holderIdentity": "a"})]),
    ],
)
def test_scheduler_that_may_be_real_is_not_checked(
    tmp_path: Path, scheduler: str, evidence: list[Any]
) -> None:
    command = f"kubectl apply -f {manifest(tmp_path, scheduler)}"
    answer = ask_about(tmp_path, [*HEALTHY, *evidence], "try", command)
    assert answer.out.startswith("Not checked:")


def test_lease_of_the_default_scheduler_does_not_excuse_the_name_of_its_program(
    tmp_path: Path,
) -> None:
    lease = item("coordination.k8s.io/v1", "Lease", "kube-scheduler", spec={"holderIdentity": "a"})
    command = f"kubectl apply -f {manifest(tmp_path, 'kube-scheduler')}"
    assert ask_about(tmp_path, [*HEALTHY, lease], "try", command).out.startswith("Stuck:")
