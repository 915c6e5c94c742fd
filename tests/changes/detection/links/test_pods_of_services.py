"""A Service gets pods that lack its port, or is left without pods while it is in use."""

import json

import pytest

from tests.changes.detection.links.app import (
    BY_NAME,
    NO_AUTOSCALER,
    Case,
    added,
    assessment_of,
    audit_of,
    deployment,
    in_spec,
    removed,
    variable,
)
from tests.changes.detection.links.fix_law import links_in
from tests.questions import ask

ALL = "try", "check", "no cluster"
METRICS = "{name: metrics, containerPort: 9102}"
NO_INGRESS = removed("Ingress", "store")


def selector(labels):
    return "  selector: {app: store}", f"  selector: {{{labels}}}"


FURTHER_PODS = {
    "only another port": (Case(deployment("mailer", "app: store", METRICS)), True),
    "a wider selector": (
        Case(
            ("  selector: {app: store, tier: front}", selector("app: store")[1]),
            before=[
                selector("app: store, tier: front"),
                deployment("mailer", "app: store", METRICS),
            ],
        ),
        True,
    ),
    "a selector for those pods alone": (
        Case(selector("app: mail"), before=[deployment("mailer", "app: mail", METRICS)]),
        True,
    ),
    "a canary": (Case(deployment("mailer", "app: store", "{containerPort: 8080}")), False),
    "no declared port": (Case(deployment("mailer", "app: store")), False),
    "a variable has the port": (
        Case(deployment("mailer", "app: store", METRICS, env="{name: PORT, value: '8080'}")),
        False,
    ),
    "a named target": (Case(deployment("mailer", "app: store", METRICS), before=[BY_NAME]), False),
    "a headless Service": (
        Case(
            deployment("mailer", "app: cache", METRICS),
            before=[("targetPort: redis", "targetPort: 6379")],
        ),
        False,
    ),
    "no replicas": (Case(deployment("mailer", "app: store", METRICS, replicas=0)), False),
    "it was selected before": (
        Case(deployment("other", "app: b"), before=[deployment("mailer", "app: store", METRICS)]),
        False,
    ),
}


@pytest.mark.parametrize("command", ALL)
@pytest.mark.parametrize("name", FURTHER_PODS)
def test_further_pods_count_if_they_declare_only_other_ports(name, command, tmp_path):
    case, is_risk = FURTHER_PODS[name]

    assessment = assessment_of(*case.commands(tmp_path)[command])

    assert assessment["verdict"] == ("caution" if is_risk else "ok")
    says = "the pods of Deployment shop/mailer, with only port 9102"
    assert [says in link["message"] for link in links_in(assessment)] == [True] * is_risk


SLIP = selector("app: stroe")
CLIENT = deployment("mailer", "app: mail", env="{name: API, value: 'http://store.shop.svc'}")
AUDITS = {
    "a route": ([SLIP], "Ingress shop/store"),
    "an address": ([SLIP, NO_INGRESS, CLIENT], "Deployment shop/mailer"),
    "a label that no pod has": ([selector("app: store, track: blue")], "Ingress shop/store"),
    "no use": ([SLIP, NO_INGRESS], ""),
    "it has pods": ([], ""),
    "a label of one pod": ([selector("pod-template-hash: 5d8f7b6c9")], ""),
    "no replicas": ([in_spec("replicas: 0"), NO_AUTOSCALER], ""),
    "no replicas, and a role": (
        [in_spec("replicas: 0"), NO_AUTOSCALER, selector("app: store, leader: 'yes'")],
        "",
    ),
}


@pytest.mark.parametrize("name", AUDITS)
def test_an_audit_reports_a_service_in_use_without_pods(name, tmp_path):
    before, user = AUDITS[name]

    links = links_in(audit_of(Case(before=before), tmp_path))

    expected = [f"Service shop/store has no endpoints, but {user} sends to it"] if user else []
    assert [link["message"].partition(": ")[0] for link in links] == expected


@pytest.mark.parametrize("unread", ["Pod", "Deployment"])
def test_an_audit_needs_the_pods_and_the_workloads(unread, tmp_path):
    Case(before=[SLIP]).write(tmp_path)
    file = tmp_path / "cluster.json"
    dump = json.loads(file.read_text())
    dump["items"] = [item for item in dump["items"] if item["kind"] != unread]
    file.write_text(json.dumps(dump))

    assert not links_in(assessment_of("check", "--no-config", "--all", "-f", str(file)))


@pytest.mark.parametrize("command", ALL)
@pytest.mark.parametrize(("labels", "count"), [("app: stroe", 1), ("tier: front", 0)])
def test_a_route_moves_to_a_service_without_pods(labels, count, command, tmp_path):
    service = added(f"""apiVersion: v1
kind: Service
metadata: {{name: front, namespace: shop}}
spec: {{selector: {{{labels}}}, ports: [{{port: 80, targetPort: 8080}}]}}""")
    case = Case(service, ("service: {name: store", "service: {name: front"))

    links = links_in(assessment_of(*case.commands(tmp_path)[command]))

    says = "moves from Service store to Service front, whose selector app=stroe matches no pod"
    assert [says in link["message"] for link in links] == [True] * count


TRACK = [
    ("labels: {app: store, tier: front}", "labels: {app: store, tier: front, track: blue}"),
    selector("app: store, track: blue"),
]
NEW_LABEL = "front, track: blue}", "front, track: green}"
NEW_SELECTOR = "store, track: blue}", "store, track: green}"
NEW_NAME = (
    ("name: http, containerPort", "name: www, containerPort"),
    ("Port: http", "Port: www"),
)
GAPS = {
    "a label": (TRACK, (NEW_LABEL, NEW_SELECTOR)),
    "the name of a port": ([BY_NAME], NEW_NAME),
}


def messages(assessment, field, code):
    return [each["message"] for each in assessment[field] if each["code"] == code]


@pytest.mark.parametrize("command", ALL)
@pytest.mark.parametrize("name", GAPS)
def test_a_gap_is_a_risk_only_if_the_service_is_in_use(name, command, tmp_path):
    before, change = GAPS[name]

    used = assessment_of(*Case(*change, before=before).commands(tmp_path)[command])
    unused = assessment_of(*Case(*change, before=[*before, NO_INGRESS]).commands(tmp_path)[command])

    (message,) = messages(used, "risks", "no-endpoints")
    assert "until the first new pod is Ready" in message
    assert "Ingress shop/store sends to the Service" in message
    assert (used["verdict"], unused["verdict"]) == ("unsafe", "not-checked")
    assert messages(unused, "doubts", "traffic")
    assert not messages(used, "doubts", "traffic")


@pytest.mark.parametrize(
    ("name", "action"), [("a label", "Remove selector.track"), ("the name of a port", "to 8080")]
)
def test_fix_1_closes_the_gap(name, action, tmp_path):
    before, change = GAPS[name]
    *command, script = Case(*change, before=before).commands(tmp_path)["try"]

    fix = json.loads(ask(*command, "-o", "json", script).out)["fixes"][0]

    assert action in fix["action"]
    assert fix["replayed"]


@pytest.mark.parametrize("is_used", [True, False])
def test_a_loss_after_a_stuck_rollout_is_a_risk_if_the_service_is_in_use(is_used, tmp_path):
    too_large = "memory: 256Mi", "memory: 999Gi"
    case = Case(NEW_LABEL, too_large, before=TRACK if is_used else [*TRACK, NO_INGRESS])

    assessment = assessment_of(*case.commands(tmp_path)["try"])

    risks = messages(assessment, "risks", "no-endpoints")
    doubts = messages(assessment, "doubts", "traffic")
    assert (len(risks), len(doubts)) == ((1, 0) if is_used else (0, 1))
    assert "once the rollout completes" in (*risks, *doubts)[0]


def test_a_fix_that_lets_the_rollout_complete_admits_the_loss(tmp_path):
    case = Case(NEW_LABEL, ("memory: 256Mi", "memory: 999Gi"), before=TRACK)
    *command, script = case.commands(tmp_path)["try"]

    fixes = json.loads(ask(*command, "-o", "json", script).out)["fixes"]

    fix = next(each for each in fixes if each["action"].startswith("Lower the memory"))
    assert any("would lose all its endpoints" in row["text"] for row in fix["rows"])


@pytest.mark.parametrize(("before", "verdict"), [([], "unsafe"), ([NO_INGRESS], "not-checked")])
def test_without_a_cluster_a_rollout_leaves_the_selected_hash(before, verdict, tmp_path):
    by_hash = selector("app: store, pod-template-hash: 5d8f7b6c9")
    case = Case(variable("LEVEL", "debug"), before=[by_hash, *before])

    assert assessment_of(*case.commands(tmp_path)["no cluster"])["verdict"] == verdict
