"""The commands and exact edits of fixes that no simulation has made."""

import json
import shlex
from pathlib import Path

import pytest

from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.fix import Fix
from kschedx.advice.fixes import Fixes
from kschedx.advice.kubectl import checks
from tests.form import unready_fixes
from tests.questions import QUESTIONS, answer_to, ask
from tests.screens import Screen


def fixes_of(name, *options):
    return Screen.of(answer_to(name, *options).out).fixes


@pytest.mark.parametrize(
    ("name", "lines"),
    [
        (
            "incidents/injected-sidecar-too-large",
            "+ sidecar.istio.io/proxyCPU: 1400m",
        ),  # 1500m free, 100m for the app
        ("incidents/rollout-paused", '- cpu: "6" + cpu: "4"'),
        ("kueue/gated-pods-of-a-deployment", "+ kueue.x-k8s.io/queue-name: spare"),
        ("kueue/07-no-suitable-flavor", '+ - {key: spot, value: "true", effect: NoSchedule}'),
        ("cases/n03-greater-than-a-fraction", '- values: ["8.5"] + values: [INTEGER]'),
        ("cases/a06-repelled-from-another-namespace", "{key: app, operator: NotIn, values: [web]}"),
        ("reports/anti-affinity-matches-pooler", "operator: NotIn, values: [pooler]"),
        ("reports/class-topology", "{key: topology.kubernetes.io/zone, values: [a]}"),
        ("reports/more-gpus-than-any-node", "+ nvidia.com/gpu: LOWER_AMOUNT"),
        ("reports/one-claim-under-two-volume-names", "- - name: uploads + - name: site"),
        ("reports/request-raised-by-vpa", "[indexer].maxAllowed: + memory: 7Gi"),
        ("reports/restart-refused-by-dead-webhook", "operator: NotIn, values: [hook]"),
        ("autoscaler/limit-of-zero", '- cpu: "0" + cpu: HIGHER_LIMIT'),
        ("autoscaler/cloud-has-no-machine", "+ values: [m5, ANOTHER]"),
        ("autoscaler/zones-do-not-meet", "subnetSelectorTerms: + - {id: SUBNET_IN_ZONE}"),
        ("reports/nodes-not-read", '- cpu: "1" + cpu: LOWER_AMOUNT'),
    ],
)
def test_fix_without_a_command_shows_its_edit(name, lines):
    (fix,) = (fix for fix in fixes_of(name) if lines in fix.rows.get("In git", ""))

    assert fix.commands == []


@pytest.mark.parametrize(
    ("name", "number", "starts"),
    [
        (
            "created-before-fargate-profile",
            1,
            ["aws eks create-fargate-profile", "aws eks wait", "kubectl rollout restart"],
        ),
        ("ebs-volume-on-fargate", 2, ["aws eks create-nodegroup"]),
        ("ebs-driver-not-installed", 1, ["aws eks create-addon"]),
        ("anti-affinity-on-minikube", 2, ["minikube node add"] * 2),
        (
            "argo-rollout-deadlock",
            2,
            [*["kubectl wait pod"] * 2, "kubectl get pod", "kubectl delete pod"],
        ),
    ],
)
def test_each_command_runs_only_after_the_one_before_it(name, number, starts):
    commands = fixes_of(f"reports/{name}", "--details")[number - 1].commands

    assert [" ".join(line.split()[:3]) for line in commands] == starts
    assert all(line.endswith(" &&") for line in commands[:-1])


def test_misspelt_node_of_a_volume_is_corrected_in_a_simulation(tmp_path):
    *question, file = QUESTIONS["reports/volume-names-wrong-node"]
    (cluster := tmp_path / "cluster.yaml").write_text(
        Path(file).read_text().replace("worker-a01", "minikub")
    )

    fix = Screen.of(ask(*question, str(cluster)).out).fixes[0]

    assert fix.rows["Result"].endswith("on minikube (simulated)")
    assert fix.rows["In git"].endswith("- values: [minikub] + values: [minikube]")


def test_missing_claim_is_created_with_a_placeholder_for_its_size():
    printf, create = fixes_of("reports/claim-missing-in-job-namespace")[0].commands
    claim = json.loads(shlex.split(printf)[2])

    assert create == "kubectl create -f -"
    assert claim["metadata"] == {"name": "eval-datasets", "namespace": "team-a"}
    assert claim["spec"]["resources"] == {"requests": {"storage": "SIZE"}}


def test_higher_quota_has_room_for_the_next_rollout():
    fix = fixes_of("incidents/quota-refuses-third-pod")[0]

    assert fix.action.endswith("from 4 to 8")
    assert fix.rows["Note"] == "the fix includes room for the next rollout"


def test_only_a_card_without_fixes_gets_a_check_of_its_own():
    check, fix = checks.node_state("n1"), Fix.of_manual_step(ManualStep("Repair n1"))

    assert Fixes().with_check_if_empty(check).check[0].lines == ("kubectl describe node n1",)
    assert Fixes((fix,)).with_check_if_empty(check).check == ()


def test_name_that_looks_like_an_option_gets_no_check():
    assert checks.manifest("pod", "shop/--all", "its owner").rows == ()


@pytest.mark.parametrize(
    "screen",
    [
        "It waits.\n\nkschedx knows no fix for this.\n\nMore: --details\n",
        "It waits.\n\nWhat to do\n  1. Repair n1\n     Result  not simulated\n",
        "It waits.\n\nWhat to do\n  1. Repair n1\n     Check  kubectl get nodes\n",
        "It waits.\n\nWhat to do\n  1. Add a toleration\n"
        "     Check  kubectl get pod a -o 'jsonpath={.spec.tolerations}'\n"
        "            look for those that it has\n",
    ],
)
def test_law_finds_a_card_that_leaves_nothing_to_do(screen):
    assert unready_fixes(screen)
