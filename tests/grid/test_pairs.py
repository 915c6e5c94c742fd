"""Two faults in one release: the answer names both, blames both, and one fix cures both."""

import copy
import json
import re

import pytest
import yaml

from tests.grid.cells import PAIRS, card_in, cell_named, cures, first_value, report_for
from tests.grid.faults import CHANGED_FIELDS, FAULTS, fault, faults_of
from tests.questions import ask

WITH_CONFIG = FAULTS | {
    "missing-config": fault("cannot-start missing-configuration", "provide-keys")
}
_OF_BOTH = "correct-value", "take-back", "put-parts-back"
"""The edits that can put several fields back at once."""


def blamed_fields(obstacle):
    return [change["field"] for change in obstacle["culprit"]]


@pytest.mark.parametrize("command", ["try", "why"])
@pytest.mark.parametrize("name", PAIRS)
def test_both_faults_are_named_and_the_first_fix_cures_both(name, command):
    report = report_for(command, name)

    codes = {obstacle["code"] for obstacle in first_value(report, "obstacles")}
    first, *_ = card_in(report)
    for fault_name in faults_of(name):
        known = WITH_CONFIG[fault_name]
        assert codes & known.causes
        assert cures(first, known._replace(cures=known.cures.union(_OF_BOTH) - {"undo-rollout"}))
    assert (first["replayed"], first["complete"]) == (True, True)
    assert command == "try" or all(step["command"] for step in first["steps"])


@pytest.mark.parametrize("command", ["try", "why"])
@pytest.mark.parametrize("name", PAIRS)
def test_each_obstacle_has_one_field_as_its_culprit(name, command):
    obstacles = first_value(report_for(command, name), "obstacles")

    [first], [second] = map(blamed_fields, obstacles)
    one, other = (CHANGED_FIELDS[each].lower() for each in faults_of(name))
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
def test_second_fault_changes_neither_the_first_nor_its_culprit(name):
    cell = cell_named(name)
    both = report_for("try", name)
    first, second = first_value(both, "obstacles")

    [field] = blamed_fields(second)
    alone = json.loads(cell.tried("--no-fixes", "-o", "json", manifest=without_field(cell, field)))

    [only] = first_value(alone, "obstacles")
    assert (only["stage"], only["culprit"]) == (first["stage"], first["culprit"])
    [risk, *_], [with_second, *_] = (report["assessment"]["risks"] for report in (alone, both))
    assert with_second["message"].startswith(risk["message"])
    # What is assumed of a field goes with that field, and the amounts may be of the second fault.
    labels = [{row["label"] for row in report["rows"]} for report in (alone, both)]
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
    words = CHANGED_FIELDS | {
        "lost-toleration": "",
        "pod-security": "volumes",
        "selector-typo": "pool",
    }
    for fault_name in faults_of(name):
        assert any(re.search(words[fault_name], line, re.IGNORECASE) for line in lines)
