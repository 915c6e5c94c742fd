"""Fields that 1.11 does not know count for nothing, and every answer names them."""

from typing import Any

import pytest

from kschedx.answers.manifests.check import check
from kschedx.answers.pending.score import score
from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.answers.preemption.preempt import preempt
from kschedx.answers.preemption.question import PreemptQuestion
from kschedx.answers.question.setup import Setup
from kschedx.answers.rollouts.upgrade import simulate_upgrade
from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.model.api.release import Release
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.output.render.text.page import Style
from kschedx.output.render.text.why import render_why
from kschedx.replay.schedulers.legacy.cycle import LegacyScheduler
from kschedx.replay.schedulers.legacy.unknown_fields import unknown_fields
from tests.builders import node, pod, snapshot
from tests.findings.sets import manifests, workload
from tests.replay.simulate.clusters import cluster, stateful_set
from tests.replay.simulate.clusters import node as simulated_node
from tests.replay.simulate.clusters import workload as workload_in

SETUP = Setup(Release(), LegacyScheduler())
SPREAD = [
    {"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule", "labelSelector": {}}
]
TERM = {"topologyKey": "zone", "labelSelector": {}}


def affinity(side: str, **term: Any) -> dict[str, Any]:
    terms = [{"weight": 1, "podAffinityTerm": TERM | term}]
    return {"affinity": {side: {"preferredDuringSchedulingIgnoredDuringExecution": terms}}}


CASES: dict[str, tuple[dict[str, Any], list[str]]] = {
    "nothing new": (affinity("podAffinity"), []),
    "spread constraints": (
        {"topologySpreadConstraints": SPREAD},
        ["spec.topologySpreadConstraints"],
    ),
    "gates": ({"schedulingGates": [{"name": "g"}]}, ["spec.schedulingGates"]),
    "what every pod may do is no choice": ({"preemptionPolicy": "PreemptLowerPriority"}, []),
    "never preempts": ({"preemptionPolicy": "Never"}, ["spec.preemptionPolicy"]),
    "overhead": ({"overhead": {"cpu": "1"}}, ["spec.overhead"]),
    "requests of the whole pod": ({"resources": {"requests": {"cpu": "1"}}}, ["spec.resources"]),
    "devices": ({"resourceClaims": [{"name": "gpu"}]}, ["spec.resourceClaims"]),
    "a sidecar, and an ordinary step": (
        {"initContainers": [{"name": "a"}, {"name": "b", "restartPolicy": "Always"}]},
        ["spec.initContainers[].restartPolicy"],
    ),
    "an ordinary step": ({"initContainers": [{"name": "a"}]}, []),
    "an ephemeral volume": (
        {"volumes": [{"name": "v", "ephemeral": {}}]},
        ["spec.volumes[].ephemeral"],
    ),
    "a number compared with a taint": (
        {"tolerations": [{"key": "gen", "operator": "Gt", "value": "1"}]},
        ["spec.tolerations[].operator"],
    ),
    "namespaces by their labels": (
        affinity("podAffinity", namespaceSelector={}),
        ["spec.affinity.podAffinity[].namespaceSelector"],
    ),
    "the same revision": (
        affinity("podAntiAffinity", matchLabelKeys=["hash"], mismatchLabelKeys=["team"]),
        [
            "spec.affinity.podAntiAffinity[].matchLabelKeys",
            "spec.affinity.podAntiAffinity[].mismatchLabelKeys",
        ],
    ),
}


@pytest.mark.parametrize(("spec", "fields"), CASES.values(), ids=CASES.keys())
def test_only_fields_that_are_set_are_named(spec: dict[str, Any], fields: list[str]) -> None:
    assert list(unknown_fields(pod(spec=spec))) == fields


def test_every_answer_names_the_ignored_fields() -> None:
    spec = {"topologySpreadConstraints": SPREAD, "schedulingGates": [{"name": "g"}]}
    held = snapshot(node("a"), node("b"), pod(spec=spec))
    ignored = "kube-scheduler 1.11 ignores spec.schedulingGates, spec.topologySpreadConstraints"

    explained = why(held, WhyQuestion("p"), SETUP)
    (remark,) = (r for r in explained.explanations[0].remarks if r.code == "unknown-fields")
    assert remark.message == ignored
    assert remark.facts == {"fields": ["spec.schedulingGates", "spec.topologySpreadConstraints"]}
    assert ("Ignored", ignored) in preempt(
        held, PreemptQuestion("p"), SETUP
    ).consequence_paragraphs()
    assert ("Ignored", ignored) in score(held, "p", None, SETUP).paragraphs()
    every = render_why(why(held, WhyQuestion(), SETUP), Style())
    assert ignored in every


def test_rollout_names_the_ignored_fields() -> None:
    spread_set = stateful_set("web", "1", "n1", topologySpreadConstraints=SPREAD)
    held = cluster(simulated_node("n1"), *spread_set)
    report = simulate_upgrade(held, [with_restart(workload_in(held, "web"))], SETUP)

    assert "kube-scheduler 1.11 ignores spec.topologySpreadConstraints" in report.assumptions


def test_check_names_the_ignored_fields() -> None:
    new = manifests(workload("Deployment", "x", 1, "1", topologySpreadConstraints=SPREAD))
    (finding,) = check(snapshot(node("a"), node("b")), ManifestChange(new), SETUP).findings

    assert (finding.rule, str(finding.severity), finding.message) == (
        "unknown-field",
        "note",
        "Deployment prod/x has a field without effect: "
        "kube-scheduler 1.11 ignores spec.topologySpreadConstraints",
    )
