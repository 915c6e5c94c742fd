"""The cases of the rule replicas-reset, each with its expected findings."""

from tests.findings.rules.objects import Case
from tests.findings.sets import Mentions, cluster, existing_set, node, workload
from tests.findings.upgrades.objects import hpa, keda_hpa, scaled_object

FOUR = node("a"), existing_set("db", "1", *"aaaa")
DB = "StatefulSet prod/db"
NO_MAJORITY = [("risk", DB, Mentions("only 2 of its 4 pods"))]


def db(replicas):
    return workload("StatefulSet", "db", replicas, "1")


def drop(to, then):
    return [("replicas-reset", DB, f"{DB} would drop from 4 to {to}: {then}")]


CASES: dict[str, Case] = {
    "fewer replicas than an HPA holds": (
        cluster(*FOUR, hpa()),
        [db(2)],
        drop("2 replicas", "HorizontalPodAutoscaler db then has to scale it up again"),
    ),
    "fewer replicas than KEDA holds": (
        cluster(*FOUR, keda_hpa()),
        [db(1)],
        drop("1 replica", "ScaledObject db then has to scale it up again"),
    ),
    "zero turns an HPA off": (
        cluster(*FOUR, hpa(minimum=6)),
        [db(0)],
        drop("0 replicas", "it stays there, because 0 turns HorizontalPodAutoscaler db off"),
    ),
    "zero does not turn KEDA off": (
        cluster(*FOUR, keda_hpa()),
        [db(0)],
        drop("0 replicas", "ScaledObject db then has to scale it up again"),
    ),
    "the manifests pause KEDA": (
        cluster(*FOUR, keda_hpa()),
        [db(2), scaled_object(6, paused="true")],
        drop("2 replicas", "it stays there, because ScaledObject db is paused") + NO_MAJORITY,
    ),
    "the manifests pin the lower number": (
        cluster(*FOUR, keda_hpa()),
        [db(2), scaled_object(6, **{"paused-replicas": "2"})],
        NO_MAJORITY,
    ),
    "the manifests lower the maximum as well": (
        cluster(*FOUR, hpa()),
        [db(2), hpa(1, 2)],
        NO_MAJORITY,
    ),
    "the manifests give the HPA another workload": (
        cluster(*FOUR, hpa()),
        [db(2), hpa(target="other")],
        [
            ("broken-link", "HorizontalPodAutoscaler prod/db", Mentions("StatefulSet other")),
            *NO_MAJORITY,
        ],
    ),
    "no replicas in the manifest": (cluster(*FOUR, hpa()), [db(None)], []),
    "the number that the HPA holds": (cluster(*FOUR, hpa()), [db(4)], []),
    "no autoscaler": (cluster(*FOUR), [db(2)], NO_MAJORITY),
}
