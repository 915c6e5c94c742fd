"""A Job's template cannot change, but only what the API server has stored counts."""

import pytest

from tests.findings.sets import document
from tests.input.repository.trees import (
    CLUSTER,
    commit,
    deployment,
    findings,
    needs_git,
    report,
    write,
)

pytestmark = needs_git
CHANGE = ".", "--base-ref=HEAD"


def job(image="a:1", pod=(), **spec):
    template = {
        "restartPolicy": "Never",
        "containers": [{"name": "a", "image": image}],
        **dict(pod),
    }
    metadata = {"name": "setup", "namespace": "prod"}
    return document("batch/v1", "Job", metadata, spec={"template": {"spec": template}, **spec})


def rules(*options):
    return [rule for rule, _ in findings(*CHANGE, *options)]


@pytest.mark.parametrize(
    ("spec", "without_cluster", "if_cluster_lacks_it"),
    [
        ({"ttlSecondsAfterFinished": 0}, [], []),
        ({"ttlSecondsAfterFinished": 600}, [], []),
        ({"ttlSecondsAfterFinished": 86400}, ["not-checked"], []),
        ({"ttlSecondsAfterFinished": 0, "suspend": True}, ["immutable-field"], ["immutable-field"]),
        ({}, ["immutable-field"], ["immutable-field"]),
    ],
)
def test_job_that_deletes_itself_may_change(spec, without_cluster, if_cluster_lacks_it):
    commit({"job.yaml": job(**spec)})
    write({"job.yaml": job("a:2", **spec)})

    assert rules("--no-cluster") == without_cluster
    assert rules() == if_cluster_lacks_it


def test_job_that_only_the_change_lets_delete_itself_is_refused():
    commit({"job.yaml": job()})
    write({"job.yaml": job("a:2", ttlSecondsAfterFinished=0)})

    assert rules("--no-cluster") == ["immutable-field"]


def test_job_that_has_not_deleted_itself_yet_is_refused():
    commit({"job.yaml": job(ttlSecondsAfterFinished=0)})
    write({"../cluster.yaml": CLUSTER + job(ttlSecondsAfterFinished=0)})
    write({"job.yaml": job("a:2", ttlSecondsAfterFinished=0)})

    assert "immutable-field" in rules()


@pytest.mark.parametrize(
    ("new", "expected"),
    [(job(pod={"retries": 2}), []), (job(), []), (job("a:2"), ["immutable-field"])],
    ids=["untouched", "field removed", "another image"],
)
def test_unknown_field_of_the_base_is_no_change_of_a_job(new, expected):
    commit({"job.yaml": job(pod={"retries": 2}), "web.yaml": deployment()})
    write({"job.yaml": new, "web.yaml": deployment(memory="128Mi")})

    assert rules("--no-cluster") == expected


def test_unknown_field_of_the_base_starts_no_rollout():
    commit({"web.yaml": deployment(retries=2)})
    write({"web.yaml": deployment()})

    assert [each["change"] for each in report(*CHANGE, "--no-cluster")["checked"]] == ["same"]
