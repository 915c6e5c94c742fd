"""The simulated controller of Argo Rollouts scales ReplicaSets exactly as the real one has done."""

from pathlib import Path

import msgspec
import pytest

from kschedx.changes.scenarios.rollout.description import describe
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.api.pod import PodTemplate
from tests.conformance.argo_rollouts import verdict
from tests.judges.kube_scheduler.compare import lines
from tests.replay.simulate.argo_clusters import rollout
from tests.replay.simulate.clusters import cluster, node, rolled, workload

RECORDED = Path(__file__).parents[1] / "fixtures" / "conformance" / "argo-rollouts-1.10"
FAMILIES = {"counts": 100, "canary": 60, "routed": 60, "bluegreen": 30, "second": 50, "found": 5}


def recorded(family):
    cases, verdicts = (
        lines(str(RECORDED / f"{family}.{p}.jsonl.gz")) for p in ("cases", "verdicts")
    )
    return list(zip(cases, verdicts, strict=True))


@pytest.mark.parametrize("family", FAMILIES)
def test_verdicts_equal_those_of_the_real_controller(family):
    pairs = recorded(family)

    assert len(pairs) == FAMILIES[family]
    assert [verdict(case) for case, _ in pairs] == [wanted for _, wanted in pairs]


def simulated_from_snapshot(case):
    """Simulate a case's first change as simulate-upgrade does, with scheduler and kubelet."""
    spec = dict(case["rollout"]["spec"])
    cpu = spec.pop("template")["spec"]["containers"][0]["resources"]["requests"]["cpu"]
    objects = rollout(spec.pop("strategy"), cpu, *["a"] * spec["replicas"], **spec)
    snapshot = cluster(node("a", str(case["room"])), objects)
    template = msgspec.convert(case["changes"][0]["template"], PodTemplate)
    return describe(rolled(snapshot, workload(snapshot, "web").with_template(template)))


@pytest.mark.parametrize("family", ["canary", "routed", "bluegreen"])
def test_update_from_a_snapshot_is_stuck_where_the_real_one_is(family):
    # The judge does not enforce anti-affinity.
    pairs = [(c, v["after"][0]) for c, v in recorded(family) if c["promote"]]
    pairs = [(case, rest) for case, rest in pairs if "avoids" not in rest]

    runs = [simulated_from_snapshot(case) for case, _ in pairs]

    assert len(pairs) >= 15
    assert [run.outcome is ChangeOutcome.STUCK for run in runs] == [
        rest["available"].get("v2", 0) < case["rollout"]["spec"]["replicas"] for case, rest in pairs
    ]
