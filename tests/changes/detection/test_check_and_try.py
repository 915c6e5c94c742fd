"""`check` and `try kubectl apply` give a manifest one verdict, with the same risks."""

import pytest

from tests.changes.detection.manifests import both_reports, cron_job, deployment, manifest, template
from tests.changes.detection.recordings import cluster_of, manifest_of, merged, risks_of

HUGE = {"resources": {"requests": {"cpu": "500"}}}
APART = {
    "podAntiAffinity": {
        "requiredDuringSchedulingIgnoredDuringExecution": [
            {
                "labelSelector": {"matchLabels": {"app": "new"}},
                "topologyKey": "kubernetes.io/hostname",
            }
        ]
    }
}


def ray_cluster(container):
    head = {"rayStartParams": {}, "template": template(container)}
    return manifest("ray.io/v1", "RayCluster", spec={"headGroupSpec": head})


def budget(**limit):
    spec = {"selector": {"matchLabels": {"app": "new"}}, **limit}
    return manifest("policy/v1", "PodDisruptionBudget", spec=spec)


CASES = {
    "a new Deployment": ("ok", deployment()),
    "a mount without a volume": (
        "refused",
        deployment({"volumeMounts": [{"name": "data", "mountPath": "/data"}]}),
    ),
    "a number in env": ("refused", deployment({"env": [{"name": "PORT", "value": 80}]})),
    "a misspelt probe": ("refused", deployment({"readinesProbe": {}})),
    "a budget of 150%": ("refused", budget(minAvailable="150%")),
    "a request of a few bytes": (
        "caution",
        deployment({"resources": {"requests": {"memory": "512m"}}}),
    ),
    "a limit of a few bytes": ("stuck", deployment({"resources": {"limits": {"memory": "512m"}}})),
    "a probe that is delayed by an hour": (
        "caution",
        deployment({"readinessProbe": {"tcpSocket": {"port": 80}, "initialDelaySeconds": 3600}}),
    ),
    "a CronJob that fits": ("ok", cron_job()),
    "a CronJob that fits no node": ("stuck", cron_job(HUGE)),
    "an operator's pod that fits": ("ok", ray_cluster({})),
    "an operator's pod that fits no node": ("stuck", ray_cluster(HUGE)),
    "a workload that can never roll": ("caution", deployment(replicas=3, affinity=APART)),
    "a budget that allows no eviction": ("caution", deployment(), budget(minAvailable=1)),
}


@pytest.mark.parametrize("case", CASES)
@pytest.mark.usefixtures("any_definition")
def test_both_give_the_same_verdict_and_risks(case, tmp_path):
    verdict, *items = CASES[case]

    checked, script = both_reports(tmp_path, *items)

    assert checked["assessment"]["verdict"] == verdict
    assert script["assessment"]["verdict"] == verdict
    if verdict != "refused":  # kubectl fails as a whole, and so its risk has no workload
        assert risks_of(script) == risks_of(checked)


@pytest.mark.parametrize(("seconds", "risk"), [(1, "stuck"), (4000, "deadline")])
def test_both_see_the_new_deadline_of_a_running_job(seconds, risk, tmp_path):
    job = merged(manifest_of("Job ops/backfill"), ["spec", "activeDeadlineSeconds"], seconds)

    for report in both_reports(tmp_path, job, cluster=cluster_of("1")):
        assert f"{risk} ops/backfill" in risks_of(report)


def test_both_see_a_volume_that_a_relabelled_node_can_no_longer_reach(tmp_path):
    zone = {"topology.kubernetes.io/zone": "north-d"}
    node = merged(manifest_of("Node mem-c1"), ["metadata", "labels"], zone)

    for report in both_reports(tmp_path, node, cluster=cluster_of("1")):
        assert risks_of(report) == {"no-restart storage/mysql"}


def test_anti_affinity_within_one_revision_leaves_room_for_the_next_rollout(tmp_path):
    (term,) = APART["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    terms = [term | {"matchLabelKeys": ["pod-template-hash"]}]
    affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}

    for report in both_reports(tmp_path, deployment(replicas=3, affinity=affinity)):
        assert report["assessment"]["verdict"] == "ok"
