"""The rules for `matchLabelKeys`. Kubernetes 1.34.3 has given the verdicts for that release."""

import pytest

from tests.changes.detection.manifests import deployment, running, saved
from tests.changes.detection.recordings import tried

OWN = {"matchLabels": {"app": "new"}}
OTHER = {"matchLabels": {"tier": "a"}}
HOST = {"topologyKey": "kubernetes.io/hostname"}


def spread(**fields):
    rule = HOST | {"maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway"} | fields
    return deployment(topologySpreadConstraints=[rule])


def apart(**fields):
    terms = [{"weight": 1, "podAffinityTerm": HOST | fields}]
    side = {"preferredDuringSchedulingIgnoredDuringExecution": terms}
    return deployment(affinity={"podAntiAffinity": side})


CASES = [
    (spread(labelSelector=OWN, matchLabelKeys=["pod-template-hash"]), "1.34", "ok"),
    (spread(labelSelector={}, matchLabelKeys=["app"]), "1.34", "ok"),
    (spread(labelSelector=OTHER, matchLabelKeys=["tier"]), "1.34", "ok"),
    (spread(labelSelector=OWN, matchLabelKeys=["app"]), "1.34", "stuck"),
    (spread(labelSelector=OWN, matchLabelKeys=["app"]), "1.33", "refused"),
    (spread(labelSelector=OWN, matchLabelKeys=["app"]), "1.26", "ok"),
    (spread(matchLabelKeys=["app"]), "1.34", "refused"),
    (apart(labelSelector=OWN, mismatchLabelKeys=["app"]), "1.34", "ok"),
    (apart(labelSelector=OWN, matchLabelKeys=["app"]), "1.34", "stuck"),
    (apart(labelSelector=OWN, matchLabelKeys=["a"], mismatchLabelKeys=["a"]), "1.34", "refused"),
    (apart(mismatchLabelKeys=["app"]), "1.34", "refused"),
    (apart(mismatchLabelKeys=["app"]), "1.30", "ok"),
]


@pytest.mark.parametrize(("item", "version", "verdict"), CASES)
def test_label_keys_get_the_verdict_of_the_release(item, version, verdict, tmp_path):
    cluster = running(tmp_path, deployment())

    report = tried(cluster, f"kubectl apply -f {saved(tmp_path, item)}", "--k8s-version", version)

    assert report["assessment"]["verdict"] == verdict


@pytest.mark.parametrize(
    ("then", "is_stuck"),
    [
        ("apply -f {}", False),
        ("scale deploy/new --replicas=2", True),
        ("set image deploy/new app=b", True),
    ],
)
def test_pods_are_refused_until_the_keys_are_corrected(then, is_stuck, tmp_path):
    cluster = running(tmp_path, deployment())
    (tmp_path / "right").mkdir()
    right = saved(tmp_path / "right", spread(labelSelector=OWN))
    wrong = saved(tmp_path, spread(labelSelector=OWN, matchLabelKeys=["app"]))
    namespace = deployment()["metadata"]["namespace"]

    report = tried(
        cluster, f"kubectl apply -f {wrong}\nkubectl -n {namespace} {then.format(right)}"
    )

    assert report["assessment"]["verdict"] == ("stuck" if is_stuck else "ok")
