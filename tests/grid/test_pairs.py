"""Two faults in one release: the card names both, blames both, and one fix cures both."""

import copy
import json
import re

import pytest
import yaml

from tests.grid.cells import FAULTS, Cell, Fault, head_and_fixes
from tests.grid.recordings import names_in, recording
from tests.questions import ask

PAIRS = names_in("pairs")
WITH_CONFIG = FAULTS | {"missing-config": Fault("tuning", "tuning")}
FIELDS = {
    "priority-typo": "priorityClassName",
    "account-typo": "serviceAccountName",
    "selector-typo": "nodeSelector",
    "lost-toleration": "toleration",
    "more-cpu": "cpu",
    "wrong-unit": "memory",
    "over-limit-range": "memory",
    "taken-port": "port",
    "pod-security": "logs",
    "missing-claim": "uploads",
    "missing-config": "tuning",
}
"""A word that is in the name of the field which each fault changes."""


def cell_named(name):
    recorded = recording("pairs", name)
    return Cell(name, **{field: recorded[field] for field in Cell._fields[1:]})


def faults_of(name):
    return name.partition(".")[0].split("+")


def answer(name, command, folder, *options):
    cell = cell_named(name)
    return cell.tried(folder, *options) if command == "try" else cell.asked_why(folder, *options)


def obstacles_in(text):
    """Return the first list of obstacles in a JSON answer that is not empty."""
    pending = [json.loads(text)]
    while pending:
        value = pending.pop(0)
        if isinstance(value, dict) and value.get("obstacles"):
            return value["obstacles"]
        if isinstance(value, dict | list):
            pending += value.values() if isinstance(value, dict) else value
    return []


def blamed_fields(obstacle):
    return [change["field"] for change in obstacle["culprit"]]


@pytest.mark.parametrize("command", ["try", "why"])
@pytest.mark.parametrize("name", PAIRS)
def test_card_names_both_faults_and_its_first_fix_cures_both(name, command, tmp_path):
    screen = answer(name, command, tmp_path)

    head, fixes = head_and_fixes(screen)
    opening = " ".join(screen.partition("\n\n")[0].split())
    for fault in faults_of(name):
        cure = WITH_CONFIG[fault].cure.partition("|(?i:roll")[0]
        assert re.search(WITH_CONFIG[fault].cause, opening)
        assert re.search(f"{cure}|ports", fixes[0])
    assert "(simulated)" in fixes[0]
    assert command == "try" or re.search("Run (kubectl|printf)", fixes[0])
    assert not re.search(r"more parts? of the change|512Gi memory allocatable", head + str(fixes))


@pytest.mark.parametrize("command", ["try", "why"])
@pytest.mark.parametrize("name", PAIRS)
def test_each_obstacle_has_one_field_as_its_culprit(name, command, tmp_path):
    obstacles = obstacles_in(answer(name, command, tmp_path, "--no-fixes", "-o", "json"))

    [first], [second] = map(blamed_fields, obstacles)
    one, other = (FIELDS[fault].lower() for fault in faults_of(name))
    first, second = first.lower(), second.lower()
    assert (one in first and other in second) or (other in first and one in second)


def pod_spec_of(workload):
    spec = workload["spec"]
    return spec.get("jobTemplate", workload)["spec"]["template"]["spec"]


def without_field(cell, field):
    """Return the cell's manifests with the earlier value of a field of the pod or its container."""
    stored = {(item["kind"], item["metadata"]["name"]): item for item in cell.before["items"]}
    documents = copy.deepcopy(list(yaml.safe_load_all(cell.manifest)))
    key = re.split(r"[.\[]", re.sub(r"^containers\[.*?\]\.", "", field))[0]
    for document in documents:
        if document["metadata"]["name"] not in cell.names:
            continue
        old = pod_spec_of(stored[document["kind"], document["metadata"]["name"]])
        new = pod_spec_of(document)
        places = [(old["containers"][0], new["containers"][0], key)]
        if not field.startswith("containers["):
            mounts = [(*places[0][:2], "volumeMounts")] if key == "volumes" else []
            places = [(old, new, key), *mounts]
        for source, target, name in places:
            target.pop(name, None)
            target.update({name: source[name]} if name in source else {})
    return yaml.safe_dump_all(documents)


@pytest.mark.parametrize("name", PAIRS)
def test_second_fault_changes_neither_the_first_nor_its_culprit(name, tmp_path):
    cell = cell_named(name)
    options = "--no-fixes", "-o", "json"
    both = cell.tried(tmp_path, *options)
    first, second = obstacles_in(both)

    [field] = blamed_fields(second)
    alone = cell.tried(tmp_path, *options, manifest=without_field(cell, field))

    [only] = obstacles_in(alone)
    assert (only["stage"], only["culprit"]) == (first["stage"], first["culprit"])
    [risk, *_], [with_second, *_] = (
        json.loads(text)["assessment"]["risks"] for text in (alone, both)
    )
    assert with_second["message"].startswith(risk["message"])
    # What is assumed of a field goes with that field, and the amounts may be of the second fault.
    labels = [{row["label"] for row in json.loads(text)["rows"]} for text in (alone, both)]
    assert labels[0] <= labels[1]


@pytest.mark.parametrize("name", [name for name in PAIRS if name.endswith(".deployment")])
def test_check_points_at_the_line_of_each_fault(name, tmp_path):
    cell = cell_named(name)
    (tmp_path / "before.json").write_text(json.dumps(cell.before))
    (tmp_path / "change.yaml").write_text(cell.manifest)
    files = str(tmp_path / "change.yaml"), "-f", str(tmp_path / "before.json")

    annotations = ask("check", *files, "--complete", "-o", "github").out

    subject = cell.subject.partition("/")[2]
    numbers = re.findall(rf"line=(\d+),title=[^:]*/{subject}::", annotations)
    lines = [cell.manifest.splitlines()[int(number) - 1] for number in numbers]
    assert len(set(numbers)) == 2
    # A removed toleration has no line, and the volume of a hostPath is the only one.
    words = FIELDS | {
        "lost-toleration": "",
        "pod-security": "volumes",
        "selector-typo": "pool",
    }
    for fault in faults_of(name):
        assert any(re.search(words[fault], line, re.IGNORECASE) for line in lines)


def test_three_faults_around_the_workload_have_their_own_lines(tmp_path):
    cell = cell_named("priority-typo+more-cpu.deployment")
    namespace = f"-n {cell.space}"
    script = (
        f"kubectl create quota tight --hard=pods=1 {namespace}\n"
        "kubectl taint nodes -l pool=apps maintenance=yes:NoSchedule\n"
        f"kubectl set resources {cell.subject} --requests=cpu=3 {namespace}\n"
    )

    screen = cell._replace(script=script).tried(tmp_path, "--no-fixes")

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

    _, fixes = head_and_fixes(cell._replace(script=script).tried(tmp_path, "--details"))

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
        assert re.search(FIELDS[fault], first, re.IGNORECASE)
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

    screen = new.tried(tmp_path, manifest=subject_manifest(cell, replicas=1))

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

    screen = cell.tried(tmp_path, manifest=yaml.safe_dump(pod))

    assert screen.startswith("Refused")
    assert "creates" not in screen
