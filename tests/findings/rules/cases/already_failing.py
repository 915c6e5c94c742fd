"""The cases of the rule already-failing, each with its expected findings."""

from tests.findings.rules.objects import Case
from tests.findings.sets import (
    cluster,
    existing_set,
    node,
    workload,
)

PENDING = cluster(node("n1"), existing_set("db", "3", "n1", ""))


def db(replicas: int) -> list[str]:
    return [workload("StatefulSet", "db", replicas, "3")]


CASES: dict[str, Case] = {
    "a pod stays Pending": (
        PENDING,
        db(2),
        [
            (
                "already-failing",
                "StatefulSet prod/db",
                "StatefulSet prod/db is already failing: pod db-1 is Pending, because "
                "the only node has too little free cpu",
            )
        ],
    ),
    "all pods run": (cluster(node("n1"), existing_set("db", "3", "n1")), db(1), []),
    "the change removes the Pending pod": (PENDING, db(1), []),
}
