"""A refused command gets its report, whether or not another command follows."""

import json

import pytest

from tests.questions import ask

SHOP = "try", "-o", "json", "-f", "example:shop"


@pytest.mark.parametrize(
    "command",
    [
        "kubectl create ns pay",
        "kubectl create deploy new --image=app:1 -n nowhere",
        "kubectl create deploy new --image=app:1 --dry-run=server -n nowhere",
        "kubectl delete ns kube-system",
        "kubectl delete priorityclass system-node-critical",
        "kubectl scale deploy nothing --replicas=1 -n shop",
        "kubectl label ns pay kubernetes.io/metadata.name=other",
    ],
)
def test_a_single_refused_command_has_the_report_of_a_longer_script(command):
    alone = ask(*SHOP, command)
    followed = ask(*SHOP, f"{command}; kubectl create ns other")

    report = json.loads(alone.out)
    assert (alone.code, report["outcome"], report["assessment"]["verdict"]) == (
        3,
        "refused",
        "refused",
    )
    assert report["assessment"]["risks"] == json.loads(followed.out)["assessment"]["risks"]
    assert alone.err.startswith("error[")
