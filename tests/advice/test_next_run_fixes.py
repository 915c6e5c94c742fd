"""A fix for the next run of a CronJob changes the CronJob, since no pod or Job exists yet."""

import pytest

from tests.advice.cards import output_of, tried
from tests.replay.simulate.clusters import node, spec

TEMPLATE = {"spec": spec("1", restartPolicy="Never")}
CLUSTER = [
    node("n1"),
    {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "default"}},
    {
        "apiVersion": "batch/v1",
        "kind": "CronJob",
        "metadata": {"name": "nightly", "namespace": "default", "uid": "nightly"},
        "spec": {"schedule": "0 1 * * *", "jobTemplate": {"spec": {"template": TEMPLATE}}},
    },
]
LIMITS = {
    "apiVersion": "v1",
    "kind": "LimitRange",
    "metadata": {"name": "limits", "namespace": "default"},
    "spec": {"limits": [{"type": "Container", "max": {"cpu": "800m"}}]},
}


@pytest.mark.parametrize(
    ("script", "code"),
    [
        (
            "kubectl label ns default pod-security.kubernetes.io/enforce=restricted",
            "complete-security-context",
        ),
        ("kubectl apply -f change.json", "lower-request"),
    ],
)
def test_fix_patches_the_cron_job(script, code):
    fix = tried(CLUSTER, script, [LIMITS]).fix(code)

    assert "CronJob default/nightly" in fix.action
    assert "waiting Jobs" not in fix.text
    patch = fix.text[fix.text.index("kubectl patch cronjob/nightly") :]
    screen = output_of(CLUSTER, "try", "-", script=f"{patch}\n{script}", manifests=[LIMITS])
    assert "could not start" not in screen


def test_cron_job_that_the_change_writes_is_not_patched_beforehand():
    larger = {"spec": {"template": {"spec": spec("5", restartPolicy="Never")}}}
    cron_job = CLUSTER[-1] | {"spec": CLUSTER[-1]["spec"] | {"jobTemplate": larger}}

    fix = tried(CLUSTER, "kubectl apply -f change.json", [cron_job]).fix("lower-request")

    assert "kubectl patch" not in fix.text
