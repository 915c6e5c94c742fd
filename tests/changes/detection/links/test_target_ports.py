"""The links from a Service's numeric targetPort to the port of a container."""

import pytest

from tests.changes.detection.links.app import (
    BY_NAME,
    LIVE,
    NO_AUTOSCALER,
    PORT,
    READY,
    TARGET,
    Case,
    added,
    assessment_of,
    in_spec,
    variable,
)

DEFAULT_TARGET = ("port: 80, targetPort: 8080", "port: 8080"), ("number: 80}", "number: 8080}")
HEADLESS = "  selector: {app: store}", "  clusterIP: None\n  selector: {app: store}"


def new_service(ports, spec=""):
    head = "apiVersion: v1\nkind: Service\nmetadata: {name: direct, namespace: shop}"
    return added(f"{head}\nspec: {{{spec}selector: {{app: store}}, ports: [{ports}]}}")


MISNAMED = "{name: a, port: 80, targetPort: web}"

CASES = {
    "a new Service names their port": Case(new_service("{port: 80, targetPort: http}")),
    "a misnamed port is there already": Case(
        ("store:1.0", "store:1.1"), before=[new_service(MISNAMED)]
    ),
    "the port moves without the Service": Case(
        PORT, READY, LIVE, verdict="unsafe", says="from 8080 to 9090, but the Service still sends"
    ),
    "the target leaves the old pods": Case(
        PORT, TARGET, READY, LIVE, verdict="caution", says="the old pods of Deployment shop/store"
    ),
    "a slip in the target": Case(
        ("targetPort: 8080", "targetPort: 8008"), verdict="caution", says="send to port 8008"
    ),
    "the port moves, and the target becomes its name": Case(PORT, BY_NAME, READY, LIVE),
    "the target becomes a name": Case(BY_NAME),
    "the port is no longer declared": Case(
        ("        ports: [{name: http, containerPort: 8080}]\n", "")
    ),
    "one more port": Case(
        ("containerPort: 8080}]", "containerPort: 8080}, {name: metrics, containerPort: 9102}]")
    ),
    "a slip in a target that was a name": Case(
        ("targetPort: http", "targetPort: 8008"), before=[BY_NAME], verdict="caution", says="8008"
    ),
    "the port moves, and its name too": Case(
        ("name: http, containerPort: 8080", "name: web, containerPort: 9090"),
        READY,
        LIVE,
        verdict="unsafe",
        says="from 8080 to 9090",
    ),
    "the port moves, and the Service's port is renamed": Case(
        PORT, READY, LIVE, ("name: web, port", "name: www, port"), verdict="unsafe", says="to 8080"
    ),
    "the port moves, and the target is the default": Case(
        PORT, READY, LIVE, before=DEFAULT_TARGET, verdict="unsafe", says="sends to 8080"
    ),
    "the port of a headless Service moves": Case(
        PORT, READY, LIVE, before=[HEADLESS], verdict="caution", says="still publishes 8080"
    ),
    "a variable keeps the old number": Case(PORT, READY, LIVE, variable("ADMIN", ":8080")),
    "a variable names the new target": Case(TARGET, before=[variable("PROXY_PORT", "9090")]),
    "a probe names the new target": Case(TARGET, before=[LIVE]),
    "both move, and the old pods stop first": Case(
        PORT,
        TARGET,
        READY,
        LIVE,
        before=[in_spec("strategy: {type: Recreate}"), NO_AUTOSCALER, in_spec("replicas: 1")],
        verdict="caution",  # for the outage of its single pod
    ),
    "both move to where the old pods listen": Case(PORT, TARGET, before=[READY, LIVE]),
    "the target was wrong already": Case(
        ("targetPort: 8008", "targetPort: 8009"), before=[("targetPort: 8080", "targetPort: 8008")]
    ),
    "a new port has an undeclared target": Case(
        ("targetPort: 8080}]", "targetPort: 8080}, {name: debug, port: 5005}]")
    ),
    "the app is switched off": Case(
        PORT, READY, LIVE, before=[in_spec("replicas: 0"), NO_AUTOSCALER]
    ),
    "a new image": Case(("store:1.0", "store:1.1")),
}


@pytest.mark.parametrize("name", CASES)
def test_every_command_gives_the_verdict(name, tmp_path):
    CASES[name].verify(tmp_path)


@pytest.mark.parametrize(
    "service",
    [
        new_service(MISNAMED + ", {name: b, port: 81, targetPort: http}"),
        new_service(MISNAMED, "clusterIP: None, "),
    ],
    ids=["a feature that is off", "the dummy port of a headless Service"],
)
def test_a_new_service_may_have_a_port_that_leads_nowhere(service, tmp_path):
    Case(service).verify(tmp_path, only=("try", "check"))


def test_a_new_service_that_names_no_port_of_its_pods_is_a_caution(tmp_path):
    case = Case(new_service(MISNAMED), verdict="caution", says="may get no endpoints")

    case.verify(tmp_path, only=("try", "check"))
    Case(new_service(MISNAMED), verdict="not-checked").verify(tmp_path, only=("no cluster",))


MOVE_PODS = (
    "kubectl -n shop patch deploy store --type json -p '["
    + ", ".join(
        f'{{"op": "replace", "path": "/spec/template/spec/containers/0/{path}", "value": 9090}}'
        for path in (
            "ports/0/containerPort",
            "readinessProbe/httpGet/port",
            "livenessProbe/httpGet/port",
        )
    )
    + "]'"
)
WAIT = "kubectl -n shop rollout status deploy/store"


def send_to(target):
    patch = f'{{"spec": {{"ports": [{{"port": 80, "targetPort": {target}}}]}}}}'
    return f"kubectl -n shop patch service store -p '{patch}'"


@pytest.mark.parametrize(
    ("steps", "phrase"),
    [
        ([MOVE_PODS], "may stop reaching its pods"),
        ([send_to(9090), MOVE_PODS], "may not reach the old pods"),
        ([MOVE_PODS, WAIT, send_to(9090)], "may not reach the new pods"),
        ([send_to('"http"'), MOVE_PODS], ""),
        ([send_to('"http"'), MOVE_PODS, WAIT, send_to(9090)], ""),
    ],
    ids=["only the pods", "the Service first", "the Service last", "a name", "a name meanwhile"],
)
def test_the_order_of_a_script_counts(steps, phrase, tmp_path):
    *command, _ = Case().commands(tmp_path)["try"]

    risks = assessment_of(*command, " && ".join(steps))["risks"]

    assert [phrase in risk["message"] for risk in risks] == [True] * bool(phrase)
