"""The links from a Service's numeric targetPort to the port of a container."""

import pytest

from tests.changes.detection.links.app import BY_NAME, LIVE, PORT, READY, TARGET, Case

CASES = {
    "the port moves without the Service": Case(
        PORT, READY, LIVE, verdict="unsafe", says="from 8080 to 9090, but the Service still sends"
    ),
    "the target leaves the old pods": Case(
        PORT, TARGET, READY, LIVE, verdict="caution", says="the old pods of Deployment shop/store"
    ),
    "a slip in the target": Case(
        ("targetPort: 8080", "targetPort: 8008"), verdict="caution", says="from 8080 to 8008"
    ),
    "the port moves, and the target becomes its name": Case(PORT, BY_NAME, READY, LIVE),
    "the target becomes a name": Case(BY_NAME),
    "the port is no longer declared": Case(
        ("        ports: [{name: http, containerPort: 8080}]\n", "")
    ),
    "one more port": Case(
        ("containerPort: 8080}]", "containerPort: 8080}, {name: metrics, containerPort: 9102}]")
    ),
    "a new image": Case(("store:1.0", "store:1.1")),
}


@pytest.mark.parametrize("name", CASES)
def test_every_command_gives_the_verdict(name, tmp_path):
    CASES[name].verify(tmp_path)
