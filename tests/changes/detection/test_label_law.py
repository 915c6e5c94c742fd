"""One more label or annotation on every object of a change alters neither verdict nor cause."""

import json

import pytest
import yaml

from kschedx.model.snapshot.coverage import Omission
from tests.case_files import FIXTURES
from tests.changes.detection.recordings import merged, report_of
from tests.grid.cells import CELLS, cell_named
from tests.questions import check_without_fixes, read_once
from tests.replay.apiserver.deployed import FILES, deployed_in
from tests.sample import PARTS, part_of


def marked(items, field):
    return [merged(item, ["metadata", field], {"example.com/release": "2"}) for item in items]


def verdict_and_causes(report):
    assessment = report["assessment"]
    issues = *assessment["risks"], *assessment["doubts"]
    return assessment["verdict"], [issue["message"] for issue in issues]


@pytest.mark.law
@pytest.mark.parametrize("field", ["labels", "annotations"])
@pytest.mark.parametrize("name", CELLS)
def test_a_mark_on_a_release_changes_nothing(name, field):
    cell = cell_named(name)
    manifest = yaml.safe_dump_all(marked(yaml.safe_load_all(cell.manifest), field))

    plain = json.loads(cell.tried("--no-fixes", "-o", "json"))
    with_mark = json.loads(cell.tried("--no-fixes", "-o", "json", manifest=manifest))

    assert verdict_and_causes(with_mark) == verdict_and_causes(plain)


@pytest.mark.law
@pytest.mark.parametrize("command", ["try", "check"])
@pytest.mark.parametrize("part", PARTS)
def test_marks_on_all_that_is_deployed_harm_no_pod(part, command, tmp_path):
    """Without the marks, this is no change at all. So only with them can anything be undone."""

    def risks(cluster, items):
        manifests = tmp_path / "all.json"
        manifests.write_text(json.dumps({"kind": "List", "items": items}, default=str))
        change = ("--no-fixes", f"kubectl apply -f {manifests}")
        if command == "check":
            change = ("--no-config", "--allow-empty", str(manifests))
        with check_without_fixes():
            report = report_of(command, "-f", cluster, "--complete", *change)
        found = report["assessment"]["risks"] if report else ()
        return [risk["message"] for risk in found if risk["code"] != "undone"]

    clusters = [file for file in FILES if part_of(file.rpartition("fixtures/")[2]) == part]
    different = []
    for cluster in clusters:
        items = deployed_in(cluster)
        if not items or read_once([cluster], complete=True).coverage.lacks(Omission.UNSAVED_FIELDS):
            continue
        with_marks = marked(marked(items, "labels"), "annotations")
        if risks(cluster, with_marks) != risks(cluster, items):
            different.append(cluster)

    assert clusters
    assert different == []


def test_a_label_on_a_volume_casts_no_doubt_on_claims_without_a_selector(tmp_path):
    cluster = str(FIXTURES / "cases" / "v04-volume-of-another-mode" / "cluster.yaml")
    manifests = tmp_path / "all.json"
    items = marked(deployed_in(cluster), "labels")
    manifests.write_text(json.dumps({"kind": "List", "items": items}, default=str))

    report = report_of("try", "-f", cluster, "--complete", f"kubectl apply -f {manifests}")

    assert verdict_and_causes(report) == ("ok", [])
