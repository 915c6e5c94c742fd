"""The cases of the rule unschedulable, each with its expected findings."""

from tests.findings.rules.objects import SET, TWO, Case, bare
from tests.findings.sets import (
    Mentions,
    cluster,
    node,
    workload,
)

CASES: dict[str, Case] = {
    "no node is large enough": (
        TWO,
        [workload("Deployment", "x", 2, "5")],
        [
            (
                "unschedulable",
                "Deployment prod/x",
                Mentions("none of the 2 pods of Deployment prod/x", "4 cpu"),
            )
        ],
    ),
    "two workloads share the room": (
        TWO,
        [workload("Deployment", "x", 2, "3"), workload("Deployment", "y", 1, "3")],
        [
            (
                "can-never-roll",
                "Deployment prod/x",
                (
                    "no later rollout of Deployment prod/x could complete: "
                    "no node has enough free cpu for the extra pod of its rollout"
                ),
            ),
            (
                "unschedulable",
                "Deployment prod/y",
                (
                    "the only pod of Deployment prod/y would not get a node: "
                    "both nodes have too little free cpu"
                ),
            ),
        ],
    ),
    "ordered replicas wait behind the first that waits": (
        TWO,
        [workload("StatefulSet", "x", 4, "3")],
        [
            (
                "unschedulable",
                "StatefulSet prod/x",
                "2 of the 4 pods of StatefulSet prod/x would not get a node: both nodes have "
                "too little free cpu",
            )
        ],
    ),
    "a daemon pod without room on its node": (
        cluster(node("a"), node("b", "1")),
        [workload("DaemonSet", "x", None, "2")],
        [
            (
                "unschedulable",
                "DaemonSet prod/x",
                Mentions("DaemonSet prod/x", "1 of 2 nodes: b", "1 cpu"),
            )
        ],
    ),
    "a job takes as many places as it runs at once": (
        TWO,
        [workload("Job", "x", None, "3", workload_spec={"parallelism": 3, "completions": 9})],
        [
            (
                "unschedulable",
                "Job prod/x",
                (
                    "1 of the 3 pods of Job prod/x would not get a node: "
                    "both nodes have too little free cpu"
                ),
            )
        ],
    ),
    "a bare pod": (
        TWO,
        [bare("x", "9")],
        [
            (
                "unschedulable",
                "Pod prod/x",
                Mentions("Pod prod/x", "4 cpu"),
            )
        ],
    ),
    "a larger size of what is there": (
        SET,
        [workload("StatefulSet", "db", 3, "3")],
        [
            (
                "unschedulable",
                "StatefulSet prod/db",
                "1 of the 3 pods of StatefulSet prod/db would not get a node: both nodes have "
                "too little free cpu",
            )
        ],
    ),
}
