"""`--complete` does not hold for a kind that the file itself shows to be missing."""

import pytest

from tests.changes.detection.manifests import saved
from tests.changes.detection.recordings import report_of
from tests.recorded.written_changes import CHANGES


@pytest.mark.parametrize("kind", ["CloneSet", "Deployment", "StatefulSet"])
def test_a_higher_minimum_is_not_ok_without_the_workload_of_the_pods(kind, tmp_path):
    change = CHANGES[f"{kind}: raise the minimum"]
    rest = (item for item in change.objects if item["kind"] != kind)
    cluster = saved(tmp_path, *rest, name="cluster.json")
    script = f"kubectl apply -f {saved(tmp_path, *change.manifests)}"

    report = report_of("try", "-f", cluster, "--complete", script=script)

    assert report["assessment"]["verdict"] == "not-checked"
    assert f"no {kind} objects were read" in report["assessment"]["doubts"][0]["message"]
