"""The cases of the rule can-never-roll, each with its expected findings."""

from tests.findings.rules.objects import APART, OF_X, TWO, Case, quota
from tests.findings.sets import (
    Mentions,
    cluster,
    node,
    running,
    workload,
)

CASES: dict[str, Case] = {
    "all fits, but not one pod more": (
        TWO,
        [workload("Deployment", "x", 2, "3")],
        [
            (
                "can-never-roll",
                "Deployment prod/x",
                (
                    "no later rollout of Deployment prod/x could complete: "
                    "no node has enough free cpu for the extra pod of its rollout"
                ),
            ),
        ],
    ),
    "a change that rolls out once": (
        cluster(
            node("a"),
            node("b"),
            workload("Deployment", "x", 2, "1", metadata={"uid": "x"}),
            workload("ReplicaSet", "x-1", 2, "1", metadata=OF_X),
            running("x-1-1", "1", "a", ("ReplicaSet", "x-1"), labels={"app": "x"}),
            running("x-1-2", "1", "b", ("ReplicaSet", "x-1"), labels={"app": "x"}),
        ),
        [
            workload("Deployment", "x", 2, "1", affinity=APART).replace(
                '{"labels": {"app": "x"}}', '{"labels": {"app": "x", "rev": "2"}}'
            )
        ],
        [
            (
                "can-never-roll",
                "Deployment prod/x",
                "no later rollout of Deployment prod/x could complete: anti-affinity keeps it "
                "away from the old pods of its rollout",
            )
        ],
    ),
    "a quota that the manifests raise": (
        cluster(node("a"), quota(pods="1")),
        [quota(pods="2"), workload("Deployment", "x", 2, "1")],
        [
            (
                "can-never-roll",
                "Deployment prod/x",
                Mentions("no later rollout of Deployment prod/x", "ResourceQuota q"),
            ),
        ],
    ),
}
