"""The cases of the rule no-endpoints, each with its expected findings."""

from tests.findings.rules.objects import Case
from tests.findings.sets import cluster, document, existing_set, node


def service(app: str, port: int = 80) -> str:
    spec = {"selector": {"app": app}, "ports": [{"port": 80, "targetPort": port}]}
    return document("v1", "Service", {"name": "db", "namespace": "prod"}, spec=spec)


SERVED = cluster(node("a"), existing_set("db", "1", "a"), service("db"))

CASES: dict[str, Case] = {
    "another selector": (
        SERVED,
        [service("database")],
        [
            (
                "no-endpoints",
                "Service prod/db",
                "Service prod/db would lose all its endpoints: its selector no longer matches the "
                "pods of StatefulSet prod/db",
            )
        ],
    ),
    "a port that no container declares": (SERVED, [service("db", 8080)], []),
}
