"""A pod is Pending and no node comes: each of the common causes, named on the short screen."""

from dataclasses import dataclass
from pathlib import Path
from typing import Final

import pytest

from kschedx.answers.setup import set_up
from kschedx.answers.why import WhyQuestion, why
from kschedx.api.pod import Pod
from kschedx.api.release import Release
from kschedx.render.text.page import Style
from kschedx.render.text.why import render_why
from kschedx.schedulers.choice import SchedulerChoice
from kschedx.snapshot.redact.redact import Redaction
from tests.loading import load

CASES: Final = Path(__file__).parents[1] / "fixtures" / "autoscaler"
_MOST_LINES: Final = 12


@dataclass(frozen=True)
class Expected:
    """One case."""

    diagnosis: str
    says: str
    """The sentence on the autoscaler."""
    fixes: tuple[str, ...] = ()
    """Codes of the edits that were replayed, in order."""
    in_details: bool = False
    """Whether only --details has the sentence, because the cause lies elsewhere."""


EXPECTED: Final[dict[str, Expected]] = {
    "karpenter-expects-the-pod-to-fit": Expected(
        "volume-limit",
        "Karpenter adds no node: it expects the pod to fit ip-10-0-1-7, where the scheduler "
        "rejects it",
        fixes=("add-node",),
    ),
    "cloud-has-no-machine": Expected(
        "autoscaler-held-back",
        "Karpenter would add a node, but the last launches of NodePool default failed: creating "
        "instance, insufficient capacity",
    ),
    "daemonsets-leave-too-little-room": Expected(
        "pod-too-large",
        "Karpenter adds no node to NodePool default: the pod needs 3500m cpu and DaemonSets 500m,"
        " but the largest type has 3920m for pods",
        fixes=("widen-node-pool-requirement", "lower-request"),
    ),
    "label-that-no-nodepool-defines": Expected(
        "no-matching-node",
        "Karpenter adds no node to NodePool default: the pod requires label team, which the "
        "NodePool does not define",
        fixes=("label-node", "drop-node-selector"),
    ),
    "limit-is-reached": Expected(
        "autoscaler-held-back",
        "Karpenter adds no node to NodePool default: limits.cpu is 4 with 4 in use, and the "
        "smallest type has 2",
        fixes=("raise-node-pool-limit",),
    ),
    "limit-of-zero": Expected(
        "autoscaler-held-back",
        "Karpenter adds no node to NodePool default: limits.cpu is 0, so it makes no nodes",
    ),
    "limits-leave-only-small-types": Expected(
        "autoscaler-held-back",
        "Karpenter adds no node to NodePool default: limits.cpu is 6 with 4 in use, and the "
        "smallest type for the pod has 4",
        fixes=("raise-node-pool-limit",),
    ),
    "machine-never-joins": Expected(
        "autoscaler-held-back",
        "Karpenter is adding a node, but the last machines of NodePool default never joined the "
        "cluster",
    ),
    "node-group-at-zero": Expected(
        "no-matching-node",
        "Cluster Autoscaler may or may not add a node to node group eks-gpu-51d2f0: it has no "
        "nodes, so the labels, taints and size of a new one are not known",
        fixes=("add-node",),
    ),
    "node-group-is-full": Expected(
        "autoscaler-held-back",
        "Cluster Autoscaler adds no node to node group workers: it is at its maximum of 3 nodes, "
        "although one more would take the pod",
        fixes=("raise-node-group-maximum",),
    ),
    "node-group-is-in-backoff": Expected(
        "autoscaler-held-back",
        "Cluster Autoscaler adds no node to node group workers: it is in backoff, since a quota"
        " of the cloud is exceeded (QuotaExceeded), although one more would take the pod",
    ),
    "node-group-over-several-zones": Expected(
        "nodes-full",
        "Cluster Autoscaler may or may not add a node to node group workers: its next node may "
        "come in any of 2 zones, and the pod needs eu-west-1b",
        fixes=("add-node",),
    ),
    "nodepool-is-not-ready": Expected(
        "autoscaler-held-back",
        "Karpenter adds no node to NodePool default: it is not ready (SubnetSelector did not "
        "match any Subnets), and would take the pod once it is ready",
    ),
    "nodes-come-in-vain": Expected(
        "volume-node-gone",
        "Karpenter would add a node, but the scheduler would not put the pod on it: volume of "
        "claim shop/data is only accessible from kubernetes.io/hostname in (ip-lost), the node "
        "has kubernetes.io/hostname=new-1",
        in_details=True,
    ),
    "prefers-nodes-without-nodepool": Expected(
        "nodes-full",
        "Karpenter adds no node: it ignores pods that require or prefer nodes without "
        "karpenter.sh/nodepool",
        fixes=("add-node",),
    ),
    "resource-that-no-type-has": Expected(
        "resource-missing",
        "Karpenter adds no node to NodePool default: none of its instance types is known to have "
        "example.com/fpga",
    ),
    "spread-counts-a-zone-of-another-nodepool": Expected(
        "nodes-full",
        "Karpenter adds no node to NodePool default: topology spread allows no zone "
        "that its nodes can have: eu-west-1a has 1, eu-west-1b has 1 and eu-west-1c has 0",
    ),
    "zones-do-not-meet": Expected(
        "volume-unreachable",
        "Karpenter adds no node to NodePool default: there is no capacity for sale in eu-west-1c,"
        " only in eu-west-1a and eu-west-1b",
    ),
}


def test_every_case_folder_has_an_expected_result() -> None:
    assert {path.parent.name for path in CASES.glob("*/cluster.yaml")} == EXPECTED.keys()


@pytest.mark.slow
@pytest.mark.parametrize("case", EXPECTED)
def test_a_redacted_snapshot_never_gives_another_answer(case: str) -> None:
    """But it may give none: instance types have other names."""
    held = load([str(CASES / case / "cluster.yaml")], complete=True, release=Release(35))
    redacted = Redaction(held).snapshot
    place = list(held.all(Pod)).index("shop/api-1")
    adds = []
    for snapshot in (held, redacted):
        report = why(
            snapshot, WhyQuestion(list(snapshot.all(Pod))[place]), set_up(SchedulerChoice())
        )
        scale_up = report.explanations[0].scale_up
        assert scale_up is not None
        adds.append(scale_up.adds)

    assert adds[1] in (adds[0], None)


@pytest.mark.parametrize("case", EXPECTED)
def test_why_names_the_reason_that_no_node_is_added(case: str) -> None:
    held = load([str(CASES / case / "cluster.yaml")], complete=True, release=Release(35))
    report = why(held, WhyQuestion("shop/api-1", with_fixes=True), set_up(SchedulerChoice()))
    screen = " ".join(render_why(report, Style(80, details=EXPECTED[case].in_details)).split())
    lines = render_why(report, Style(80, details=True)).splitlines()
    start = next(number for number, line in enumerate(lines) if line.startswith("Autoscaler"))
    section = lines[start : lines.index("", start)]
    (explanation,) = report.explanations
    (without_fixes,) = why(held, WhyQuestion("shop/api-1"), set_up(SchedulerChoice())).explanations
    fixes = explanation.fixes.items if explanation.fixes else ()

    assert EXPECTED[case].says in screen
    assert explanation.diagnosis.code == EXPECTED[case].diagnosis
    assert explanation.diagnosis == without_fixes.diagnosis
    assert tuple(fix.edits[0].code for fix in fixes if fix.replayed) == EXPECTED[case].fixes
    assert len(section) <= _MOST_LINES
