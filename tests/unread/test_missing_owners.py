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


@pytest.mark.parametrize(
    "command",
    ["rollout restart deploy", "delete deploy --all", "delete deploy -l a=b", "delete deploy/NAME"],
)
def test_a_command_may_select_a_workload_that_only_its_pods_show(command, tmp_path):
    objects = CHANGES["Deployment: raise the minimum"].objects
    left_out = next(item for item in objects if item["kind"] == "Deployment")
    name, namespace = (left_out["metadata"][key] for key in ("name", "namespace"))
    other = left_out | {"metadata": {"name": "other", "namespace": "elsewhere"}}
    rest = (item for item in objects if item is not left_out)
    cluster = saved(tmp_path, *rest, other, name="cluster.json")
    script = f"kubectl -n {namespace} {command.replace('NAME', name)}"

    report = report_of("try", "-f", cluster, script=script)

    messages = [doubt["message"] for doubt in report["assessment"]["doubts"]]
    assert any(f"the input lacks Deployment {namespace}/{name}" in each for each in messages)
