"""A Secret that the change is known to create has only the keys of its manifest."""

import pytest

from tests.changes.detection.manifests import both_reports, deployment, manifest, running

OTHER = manifest("v1", "Secret", "other")
REFERENCE = {"secretKeyRef": {"name": "db", "key": "password"}}
APP = deployment({"env": [{"name": "PASSWORD", "valueFrom": REFERENCE}]})


def secret(key, **annotations):
    return manifest(
        "v1", "Secret", "db", stringData={key: "x"}, metadata={"annotations": annotations}
    )


@pytest.mark.parametrize(
    ("stored", "written", "verdict"),
    [
        ([OTHER], secret("pasword"), "stuck"),
        ([OTHER], secret("pasword", team="shop"), "stuck"),
        ([OTHER], secret("password"), "ok"),
        ([], secret("pasword"), "not-checked"),
        (
            [OTHER],
            secret("user", **{"secret-generator.v1.mittwald.de/autogenerate": "password"}),
            "not-checked",
        ),
    ],
    ids=["lacks it", "annotated", "has it", "may exist", "filled in"],
)
def test_a_missing_key_is_certain_only_in_a_new_secret(stored, written, verdict, tmp_path):
    cluster = running(tmp_path, deployment(), *stored)

    for report in both_reports(tmp_path, written, APP, cluster=cluster):
        assert report["assessment"]["verdict"] == verdict
