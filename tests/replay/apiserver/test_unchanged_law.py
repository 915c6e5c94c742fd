"""Applying what is deployed, as it is, is OK."""

import json

from kschedx.model.snapshot.coverage import Omission
from tests.changes.detection.recordings import report_of
from tests.questions import read_once
from tests.replay.apiserver.deployed import FILES, deployed_in


def assessments(folder):
    """Yield each dump that has manifests, with the assessment of applying them."""
    for file in FILES:
        deployed = deployed_in(file)
        if deployed and not read_once([file], complete=True).coverage.lacks(
            Omission.UNSAVED_FIELDS
        ):
            applied = folder / "all.json"
            applied.write_text(json.dumps({"kind": "List", "items": deployed}, default=str))
            report = report_of("try", "-f", file, "--complete", f"kubectl apply -f {applied}")
            yield file, report and report["assessment"]


def test_applying_what_is_deployed_is_ok(tmp_path):
    found = dict(assessments(tmp_path))

    assert len(found) > 200
    assert {file: said for file, said in found.items() if not said or said["verdict"] != "ok"} == {}
