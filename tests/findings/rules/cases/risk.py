"""The cases of the rule risk, each with its expected findings."""

from tests.findings.rules.objects import Case
from tests.findings.sets import Mentions, cluster, document, existing_set, node, workload

DB = "StatefulSet prod/db"
ONE = cluster(node("a"), existing_set("db", "1", "a"))
THREE = cluster(node("a"), existing_set("db", "1", *"aaa"))


def db(replicas, cpu="1", **more):
    return workload("StatefulSet", "db", replicas, cpu, **more)


def minimum(cpu):
    limits = [{"type": "Container", "min": {"cpu": cpu}}]
    return document(
        "v1", "LimitRange", {"name": "cpu", "namespace": "prod"}, spec={"limits": limits}
    )


def risk(*words):
    return [("risk", DB, Mentions(*words))]


CASES: dict[str, Case] = {
    "the only replica restarts": (ONE, [db(1, "2")], risk("no Ready pod for", "only one replica")),
    "three replicas restart in turn": (THREE, [db(3, "500m")], []),
    "the restart is refused": (
        ONE,
        [db(1, "2", workload_spec={"serviceName": "other"})],
        [("immutable-field", DB, Mentions("serviceName"))],
    ),
    "most replicas go": (THREE, [db(1)], risk("from 3 to 1 pod")),
    "one of three replicas goes": (THREE, [db(2)], []),
    "a LimitRange refuses the next pod": (
        THREE,
        [minimum("2")],
        risk("could not replace a pod", "LimitRange cpu"),
    ),
    "a LimitRange admits the next pod": (THREE, [minimum("1")], []),
}
