"""The fix for a webhook follows from the error of its call, or from the policy that it names."""

import pytest

from tests.replay.simulate.clusters import Raw, deployment, node
from tests.replay.simulate.drains import answer

CALL = 'failed calling webhook "hook.example.com": Post "https://hook.mesh.svc:443/pods": '
DENIED = 'admission webhook "hook.example.com" denied the request: '
KYVERNO = (
    "\n\nresource Pod/default/web-1 was blocked due to the following policies \n\n{}:\n  a: {}"
)


def refused(name: str, message: str) -> list[Raw]:
    owner, replica_set = deployment(name, "1", "")[:2]
    failure = {"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate"}
    owner["status"] = {"conditions": [failure | {"message": message}]}
    for each in (owner, replica_set):
        each["spec"]["template"]["spec"]["containers"][0]["image"] = "docker.io/web:1"
    return [owner, replica_set]


@pytest.mark.parametrize(
    ("error", "words"),
    [
        ("x509: certificate has expired or is not yet valid", "Renew the webhook's certificate"),
        ('no endpoints available for service "hook"', "its Service has a Ready pod"),
        ('service "hook" not found', "Restore the webhook's Service"),
        ("context deadline exceeded", "firewall"),
        ("EOF", "Repair that webhook, or meanwhile"),
    ],
)
def test_fix_suits_the_error_of_the_call(error: str, words: str) -> None:
    found = answer([node("n1"), refused("web", CALL + error)], "why deploy/web")

    assert any(words in fix.action for fix in found.screen.fixes)


@pytest.mark.parametrize(
    ("message", "action"),
    [
        (
            KYVERNO.format("registries", "Images must come from example.com"),
            "Make the pod template, with image docker.io/web:1, meet policy registries,",
        ),
        ("[needs-team] you must provide labels", "Make the pod template meet policy needs-team,"),
        ("no", "Make the pod template meet the rule of admission webhook hook.example.com,"),
    ],
)
def test_fix_names_the_policy_and_the_image_at_issue(message: str, action: str) -> None:
    found = answer([node("n1"), refused("web", DENIED + message)], "why deploy/web")

    assert found.screen.fixes[0].action.startswith(action)


def test_two_policies_of_one_webhook_are_two_causes() -> None:
    items = [refused(name, DENIED + KYVERNO.format(f"for-{name}", "no")) for name in "ab"]

    rows = answer([node("n1"), *items], "why").report["overview"]

    assert [row["message"].split()[-1] for row in rows] == ["for-a", "for-b"]
