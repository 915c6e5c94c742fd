"""What the screen says about a change with several faults, and about the one fix for all."""

import json
import re

import pytest
import yaml

from tests.grid.cells import PAIRS, cell_named
from tests.grid.faults import CHANGED_FIELDS, faults_of
from tests.questions import ask
from tests.screens import head_and_fixes


def test_three_faults_around_the_workload_have_their_own_lines(tmp_path):
    cell = cell_named("priority-typo+more-cpu.deployment")
    namespace = f"-n {cell.space}"
    script = (
        f"kubectl create quota tight --hard=pods=1 {namespace}\n"
        "kubectl taint nodes -l pool=apps maintenance=yes:NoSchedule\n"
        f"kubectl set resources {cell.subject} --requests=cpu=3 {namespace}\n"
    )

    screen = cell._replace(script=script).tried("--no-fixes")

    rows = re.findall(r"(?m)^  (Cause|Then) +(.*)", screen)
    assert [label for label, _ in rows] == ["Cause", "Then", "Cause", "Then", "Cause"]
    assert [text for label, text in rows if label == "Cause"] == [
        f"line 1 creates ResourceQuota {cell.space}/tight",
        "line 2 changes the taints of 3 nodes",
        "line 3 changes the cpu request of container main from 300m to 3000m",
    ]


def test_a_fix_for_the_first_obstacle_alone_does_not_promise_a_restart(tmp_path):
    cell = cell_named("priority-typo+more-cpu.deployment")
    script = (
        f"kubectl create quota tight --hard=pods=1 -n {cell.space}\n"
        "kubectl taint nodes -l pool=apps maintenance=yes:NoSchedule\n"
    )

    _, fixes = head_and_fixes(cell._replace(script=script).tried("--details"))

    [raises_quota] = (fix for fix in fixes if re.match(r"(Or r|R)aise pods", fix))
    assert "this alone is not enough: a new pod would stay Pending" in raises_quota
    assert "could replace its pods" not in raises_quota


ON_DEPLOYMENTS = [name for name in PAIRS if name.endswith(".deployment")]


def subject_manifest(cell, **spec):
    """Return the changed manifest of the workload that the cell asks about."""
    name = cell.subject.partition("/")[2]
    [found] = (
        item for item in yaml.safe_load_all(cell.manifest) if item["metadata"]["name"] == name
    )
    return yaml.safe_dump(found | {"spec": found["spec"] | spec})


def without_workloads(cluster, cell):
    def is_own(item):
        metadata = item["metadata"]
        is_near = metadata.get("namespace") == cell.space
        return is_near and any(metadata["name"].startswith(name) for name in cell.names)

    return cluster | {"items": [item for item in cluster["items"] if not is_own(item)]}


@pytest.mark.parametrize("name", ON_DEPLOYMENTS)
def test_simulate_upgrade_has_one_fix_for_both_faults_in_the_manifest(name, tmp_path):
    cell = cell_named(name)
    (tmp_path / "before.json").write_text(json.dumps(cell.before))
    (tmp_path / "to.yaml").write_text(subject_manifest(cell))
    files = "-f", str(tmp_path / "before.json"), "--to", str(tmp_path / "to.yaml")

    screen = ask("simulate-upgrade", cell.subject, "-n", cell.space, "--complete", *files).out

    _, [first, *_] = head_and_fixes(screen)
    for fault in faults_of(name):
        assert re.search(CHANGED_FIELDS[fault], first, re.IGNORECASE)
    assert "the rollout completes (simulated)" in first
    assert not re.search(r"kschedx\.io|kubectl patch", first)


@pytest.mark.parametrize(
    ("pair", "first_remedy", "second_remedy"),
    [
        ("more-cpu+missing-config", "Lower the cpu request", "create ConfigMap"),
        ("account-typo+missing-config", "runer to runner", "create ConfigMap"),
        ("missing-claim+more-cpu", "Create claim uploads", "lower the cpu request"),
        ("over-limit-range+missing-claim", "limits.memory to 1Gi", "create claim uploads"),
        ("selector-typo+taken-port", "pool=apps instead", "change the host port"),
    ],
)
def test_new_workload_gets_the_remedy_of_each_fault_as_one_fix(
    pair, first_remedy, second_remedy, tmp_path
):
    cell = cell_named(f"{pair}.deployment")
    new = cell._replace(before=without_workloads(cell.before, cell))

    screen = new.tried(manifest=subject_manifest(cell, replicas=1))

    _, [first, *_] = head_and_fixes(screen)
    title = first.partition(" Result ")[0]
    assert first_remedy in title
    assert second_remedy in title
    assert re.search(r"scheduled[^(]*\(simulated\)", first)


def test_refused_pod_is_not_said_to_be_created(tmp_path):
    cell = cell_named("priority-typo+more-cpu.deployment")
    spec = next(yaml.safe_load_all(subject_manifest(cell)))["spec"]["template"]["spec"]
    metadata = {"name": "one", "namespace": cell.space}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}

    screen = cell.tried(manifest=yaml.safe_dump(pod))

    assert screen.startswith("Refused")
    assert "creates" not in screen
