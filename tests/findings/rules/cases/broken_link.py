"""The cases of the rule broken-link, each with its expected findings."""

from tests.findings.rules.objects import Case
from tests.findings.sets import cluster, document, existing_set, node

NAME = {"name": "db", "namespace": "prod"}


def ingress(port: int) -> str:
    backend = {"service": {"name": "db", "port": {"number": port}}}
    return document("networking.k8s.io/v1", "Ingress", NAME, spec={"defaultBackend": backend})


SERVICE = document("v1", "Service", NAME, spec={"selector": {"app": "db"}, "ports": [{"port": 80}]})
SERVED = cluster(node("a"), existing_set("db", "1", "a"), SERVICE)

CASES: dict[str, Case] = {
    "a port that the Service lacks": (
        SERVED,
        [ingress(8080)],
        [
            (
                "broken-link",
                "Ingress prod/db",
                "Ingress prod/db would not reach Service prod/db: it asks for port 8080, but the "
                "Service has only port 80",
            )
        ],
    ),
    "the port of the Service": (SERVED, [ingress(80)], []),
}
