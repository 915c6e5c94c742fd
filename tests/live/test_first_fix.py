"""After the commands of fix 1 are pasted into a shell, the workload becomes Ready."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Iterator

import pytest

from tests.judges.describe.namespaces import namespace_faults, record_namespace
from tests.judges.live.control_plane import ControlPlane
from tests.judges.live.machines import STATUS
from tests.judges.live.mistakes import ALTERNATIVES, MISTAKES, Mistake
from tests.live.namespaces import WORKLOADS, Namespace, wait_until
from tests.questions import ask


@pytest.fixture
def namespace(plane: ControlPlane, name: str) -> Iterator[Namespace]:
    made = Namespace(plane.api, name.replace(" ", "-"))
    yield made
    made.clear()


@pytest.mark.usefixtures("shell")
@pytest.mark.parametrize("name", MISTAKES)
def test_first_fix_makes_the_workload_ready(
    name: str, namespace: Namespace, plane: ControlPlane, kubectl: str
) -> None:
    assert repair(MISTAKES[name], namespace, plane, kubectl) == 1


@pytest.mark.usefixtures("shell")
@pytest.mark.parametrize("name", ALTERNATIVES)
def test_costlier_fix_comes_later_and_works_too(
    name: str, namespace: Namespace, plane: ControlPlane, kubectl: str
) -> None:
    assert repair(ALTERNATIVES[name], namespace, plane, kubectl) > 1


def repair(mistake: Mistake, namespace: Namespace, plane: ControlPlane, kubectl: str) -> int:
    """Make the mistake, paste its fix, and wait for the workload. Return the number of the fix."""
    code, objects, change = mistake
    workload = objects[-1]
    for item in objects:
        namespace.create(item)
        if item["kind"] in WORKLOADS and (change or item is not workload):
            wait_until(lambda awaited=item: namespace.is_ready(awaited), "the setup is not Ready")  # type: ignore[misc]
    if change:
        namespace.api.call("PATCH", namespace.path_of(workload), change, STATUS)
    wait_until(namespace.shows_trouble, "the mistake does not show")
    assert not namespace.is_ready(workload)
    described = record_namespace(kubectl, plane.kubeconfig, namespace.name)
    question = "why", f"{workload['kind'].lower()}/web", "-n", namespace.name

    report = json.loads(ask(*question, "-o", "json").out)
    fixes = (
        report["explanations"][0]["fixes"] if report["explanations"] else report["creationFixes"]
    )
    number = [fix["steps"][0]["code"] for fix in fixes["items"]].index(code) + 1
    screen, commands = ask(*question).out, ask(*question, "--fix", str(number)).out
    pasted = subprocess.run(
        ["bash", "-eo", "pipefail", "-c", commands],
        cwd=plane.kubeconfig.parent,  # a fix may save a copy of an object
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )

    told = f"{screen}\n{commands}\n{pasted.stdout}{pasted.stderr}"
    assert (pasted.returncode, bool(pasted.stdout)) == (0, True), told
    wait_until(lambda: namespace.is_ready(workload), told)
    assert list(namespace_faults(described)) == []
    return number
