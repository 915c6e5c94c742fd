"""`check` and `try kubectl apply` give a manifest one verdict, with the same risks."""

import pytest

from tests.changes.safety.manifests import both_reports, cron_job, deployment, manifest, template
from tests.changes.safety.recordings import risks_of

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
    "a CronJob that fits": ("ok", cron_job()),
    "a CronJob that fits no node": ("stuck", cron_job(HUGE)),
    "an operator's pod that fits": ("ok", ray_cluster({})),
    "an operator's pod that fits no node": ("stuck", ray_cluster(HUGE)),
    "a workload that can never roll": ("caution", deployment(replicas=3, affinity=APART)),
    "a budget that allows no eviction": ("caution", deployment(), budget(minAvailable=1)),
}


@pytest.mark.parametrize("case", CASES)
def test_both_give_the_same_verdict_and_risks(case, tmp_path):
    verdict, *items = CASES[case]

    checked, script = both_reports(tmp_path, *items)

    assert checked["assessment"]["verdict"] == verdict
    if verdict == "refused":
        assert script is None
    else:
        assert (script["assessment"]["verdict"], risks_of(script)) == (verdict, risks_of(checked))
