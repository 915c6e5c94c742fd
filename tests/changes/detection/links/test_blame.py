"""One slip is one finding, at the field that has it. What is not known is said."""

import pytest

from tests.changes.detection.links.app import (
    LIVE,
    PORT,
    READY,
    TARGET,
    Case,
    assessment_of,
    variable,
)
from tests.changes.detection.links.clients import caution, client, links_in
from tests.questions import ask

POLICY = (
    "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\n"
    "metadata: {name: store, namespace: shop}\n"
    "spec: {podSelector: {matchLabels: {app: store}}, ingress: [{ports: [{port: 8080}]}]}"
)
GUARDED = (
    client("http://store.shop.svc:80"),
    ("---\napiVersion: policy", f"---\n{POLICY}\n---\napiVersion: policy"),
)
UDP = "targetPort: 8080}", "targetPort: 8080, protocol: UDP}"
BOTH = "requests from Deployment shop/report and Ingress shop/store to Service shop/store"

CASES = {
    "the target is dropped": caution(
        (", targetPort: 8080", ""), says="makes it send to port 80,", before=GUARDED
    ),
    "the protocol changes": caution(UDP, says="makes its port 80 UDP", before=GUARDED),
    "the protocol changes at both ends": Case(
        UDP, ("containerPort: 8080}", "containerPort: 8080}, {containerPort: 8080, protocol: UDP}")
    ),
    "the pods listen on the new target": caution(
        TARGET, says=BOTH, before=[*GUARDED, variable("ADMIN_PORT", "9090")]
    ),
    "a policy cuts off two clients": caution(
        ("[{port: 8080}]", "[{port: 80}]"), says=BOTH, before=GUARDED
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_the_slip_is_reported_once(name, tmp_path):
    CASES[name].verify(tmp_path)


@pytest.mark.parametrize(
    "mistake",
    [
        ("apps/v1\nkind: Deployment", "extensions/v1beta1\nkind: Deployment"),
        ("cpu: 200m, memory: 256Mi}", "cpu: 200m, memory: 256Mi}, limits: {cpu: 100m}"),
    ],
)
def test_a_link_to_a_refused_object_is_not_blamed(mistake, tmp_path):
    for command in Case(PORT, TARGET, READY, LIVE, mistake).commands(tmp_path).values():
        assessment = assessment_of(*command)

        assert assessment["verdict"] == "refused"
        assert not links_in(assessment)


ASKS_FOR_TARGET = "number: 80}", "number: 8080}"
HAS_TARGET = "port: 80, targetPort", "port: 8080, targetPort"


@pytest.mark.parametrize(
    ("case", "is_doubted"),
    [
        (Case(HAS_TARGET[::-1], before=[HAS_TARGET, ASKS_FOR_TARGET]), True),
        (Case(ASKS_FOR_TARGET), True),
        (Case(HAS_TARGET, ASKS_FOR_TARGET), False),
        (Case(("store.example.com", "example.com"), before=[ASKS_FOR_TARGET]), False),
    ],
)
def test_an_ingress_that_newly_names_a_target_port_is_a_doubt(case, is_doubted, tmp_path):
    for command in case.commands(tmp_path).values():
        text = " ".join(ask(*command).out.split())

        assert ("Not checked: " if is_doubted else "OK: ") in text
        assert ("it asks for 8080, which is only the targetPort" in text) == is_doubted
