"""A manifest that was saved with `kubectl get` has the uid and the version of its object.

kubectl and Kubernetes 1.34.3 have given these verdicts.
"""

import pytest

from kschedx.model.snapshot.admission.field_owners import LAST_APPLIED
from tests.changes.detection.manifests import both_reports, deployment, manifest, running, saved
from tests.changes.detection.recordings import merged, tried

STORED = {"resourceVersion": "20", "uid": "new"}


def with_metadata(item, **fields):
    return merged(item, ["metadata"], fields)


@pytest.fixture
def cluster(tmp_path):
    return running(tmp_path, with_metadata(deployment(replicas=2), **STORED))


@pytest.mark.parametrize(
    ("stated", "verdict"),
    [
        ({}, "ok"),
        (STORED, "ok"),
        ({"resourceVersion": "21"}, "not-checked"),
        ({"resourceVersion": ""}, "ok"),
        ({"resourceVersion": "9"}, "refused"),
        ({"uid": "other"}, "refused"),
        ({"uid": "other", "resourceVersion": "21"}, "refused"),
    ],
)
def test_a_copy_of_an_earlier_or_another_object_is_refused(stated, verdict, cluster, tmp_path):
    reports = both_reports(
        tmp_path, with_metadata(deployment(replicas=3), **stated), cluster=cluster
    )

    assert [report["assessment"]["verdict"] for report in reports] == [verdict, verdict]


@pytest.mark.parametrize(
    "stated", [{"resourceVersion": "9"}, {"uid": "b", "resourceVersion": "21"}]
)
@pytest.mark.parametrize("verb", ["apply", "apply --server-side --force-conflicts", "replace"])
def test_fix_1_removes_the_fields(verb, stated, cluster, tmp_path):
    file = saved(tmp_path, with_metadata(deployment(replicas=3), **stated))

    fix = tried(cluster, f"kubectl {verb} -f {file}")["fixes"][0]

    assert fix["action"].startswith("Leave")
    assert all(field in fix["action"] for field in stated)
    assert fix["replayed"]


def test_a_new_object_may_have_them(cluster, tmp_path):
    other = with_metadata(manifest("v1", "ServiceAccount"), resourceVersion="9", uid="other")

    assert (
        tried(cluster, f"kubectl apply -f {saved(tmp_path, other)}")["assessment"]["verdict"]
        == "ok"
    )


def test_a_server_side_apply_creates_no_object_with_a_uid(cluster, tmp_path):
    file = saved(tmp_path, with_metadata(deployment(), name="other", uid="other"))

    report = tried(cluster, f"kubectl apply --server-side -f {file}")

    assert report["assessment"]["verdict"] == "refused"


BUDGET = manifest("policy/v1", "PodDisruptionBudget", spec={"maxUnavailable": 1, "selector": {}})
SERVICE = manifest("v1", "Service", spec={"ports": [{"port": 80}]})


@pytest.mark.parametrize(("item", "is_refused"), [(BUDGET, True), (SERVICE, False)])
def test_some_kinds_need_the_version_that_the_last_manifest_has(item, is_refused, tmp_path):
    cluster = running(tmp_path, deployment(), with_metadata(item, resourceVersion="20"))
    apply = f"kubectl apply -f {saved(tmp_path, item)}"

    report = tried(cluster, apply)

    assert (report["assessment"]["verdict"] == "refused") == is_refused
    assert tried(cluster, f"{apply} --server-side")["assessment"]["verdict"] != "refused"
    if is_refused:
        (command, *_) = (step["command"] for step in report["fixes"][0]["steps"])
        assert command.endswith(f"{LAST_APPLIED}-")
        assert tried(cluster, f"{command}\n{apply}")["assessment"]["verdict"] != "refused"


@pytest.mark.parametrize(("item", "is_refused"), [(BUDGET, True), (SERVICE, False)])
@pytest.mark.parametrize("verb", ["apply", "apply --server-side --force-conflicts", "replace"])
def test_some_kinds_refuse_version_0(verb, item, is_refused, tmp_path):
    cluster = running(tmp_path, deployment(), item)
    file = saved(tmp_path, with_metadata(item, resourceVersion="0"))

    report = tried(cluster, f"kubectl {verb} -f {file}")

    assert (report["assessment"]["verdict"] == "refused") == is_refused
