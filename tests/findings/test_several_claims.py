"""The ReadWriteOnce claims that one rollout waits for are one finding."""

import pytest

from tests.findings.small_changes import findings, workload


def manifests(image, **mode_by_claim):
    volumes = [{"name": n, "persistentVolumeClaim": {"claimName": n}} for n in mode_by_claim]
    yield workload("Deployment", {"app": "web"}, image, volumes=volumes)
    for name, mode in mode_by_claim.items():
        yield {
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": {"name": name, "namespace": "prod"},
            "spec": {"accessModes": [mode], "resources": {"requests": {"storage": "1Gi"}}},
        }


@pytest.mark.parametrize(
    ("mode", "words"),
    [
        ("ReadWriteOnce", "claims clay and glaze are ReadWriteOnce"),
        ("ReadWriteMany", "claim clay is ReadWriteOnce"),
    ],
)
def test_one_warning_names_the_claims_that_hold_the_rollout(tmp_path, mode, words):
    claims = {"clay": "ReadWriteOnce", "glaze": mode}

    (finding,) = findings(tmp_path, manifests("web:1", **claims), manifests("web:2", **claims))

    assert finding["rule"] == "rollout-at-risk"
    assert words in finding["message"]
