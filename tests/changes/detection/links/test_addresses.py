"""An address in a variable or an argument, whose Service is gone or lacks the port."""

import json

import pytest

from tests.changes.detection.links.app import Case, added, assessment_of, removed, variable
from tests.changes.detection.links.clients import CACHE_URL, WITH_IP, caution, client, links_in
from tests.questions import ask

NO_INGRESS = removed("Ingress", "store")
CACHE_PORT = "port: 6379, targetPort", "port: 6380, targetPort"
STORE_PORT = "port: 80, targetPort", "port: 8000, targetPort"
NEW_SERVICE = """apiVersion: v1
kind: Service
metadata: {name: api, namespace: shop}
spec: {ports: [{port: 81}]}"""


CASES = {
    "port-of-pod": caution(
        variable("STATUS_URL", "http://store.shop.svc:8080/status"),
        says="its variable STATUS_URL names port 8080, but that is the port of the pods",
    ),
    "port-of-service": Case(variable("STATUS_URL", "http://store.shop.svc:80/status")),
    "word-like-a-service": Case(variable("DATABASE", "stores")),
    "image-like-a-service": Case(variable("IMAGE", "store:7")),
    "no-such-service": caution(("//cache.shop", "//caches.shop"), says="Service shop/caches"),
    "full-domain": Case(("cache.shop.svc:", "cache.shop.svc.cluster.local:")),
    "outside": Case(("cache.shop.svc:", "cache.example.com:")),
    "unknown-short-name": Case(("cache.shop.svc:", "caches:")),
    "any-port-of-headless-service": Case(CACHE_PORT),
    "service-port-moves": caution(
        CACHE_PORT, says="the change moves the Service's port to 6380", before=[WITH_IP]
    ),
    "address-moves-along": Case(CACHE_PORT, ("svc:6379", "svc:6380"), before=[WITH_IP]),
    "short-name-stays-behind": caution(
        CACHE_PORT, says="names port 6379", before=[WITH_IP, (CACHE_URL, "cache:6379")]
    ),
    "slip-in-short-name": caution(
        ("cache:6379", "cache:6397"),
        says="names port 6397",
        before=[WITH_IP, (CACHE_URL, "cache:6379")],
    ),
    "implied-port-from-other-namespace": caution(
        STORE_PORT,
        says="an argument of its container main implies port 80",
        before=[NO_INGRESS, client("http://store.shop/orders", "office")],
    ),
    "implied-port-that-never-held": Case(
        client("http://store/orders"), before=[NO_INGRESS, STORE_PORT]
    ),
    "new-service-lacks-the-port": caution(
        added(NEW_SERVICE), variable("API", "http://api:8080"), says="the Service has only port 81"
    ),
    "service-comes-later-without-the-port": caution(
        added(NEW_SERVICE),
        says="the Service has only port 81",
        before=[variable("API", "http://api.shop.svc:8080")],
    ),
    "switched-off-client": Case(
        STORE_PORT, before=[NO_INGRESS, client("http://store:80", replicas=0)]
    ),
    "broken-already": Case(
        ("store:1.0", "store:1.1"),
        ("name: A,", "name: B,"),
        before=[variable("A", "store.shop.svc:81")],
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_an_address_is_a_risk_only_if_the_change_breaks_it(name, tmp_path):
    CASES[name].verify(tmp_path)


def test_a_service_that_the_manifests_lack_is_a_doubt_if_it_replaces_one_of_theirs(tmp_path):
    replaced = Case(("//cache.shop", "//redis.shop"), verdict="not-checked")
    replaced.verify(tmp_path, only=["no cluster"])
    Case(variable("MAIL", "smtp.mail.svc:25")).verify(tmp_path, only=["no cluster"])


def saved(case, folder, *options):
    """Return the path of a snapshot of the cluster in which the base of a case runs."""
    case.write(folder)
    path = str(folder / "saved.json")
    ask("snapshot", path, *options, "-f", str(folder / "cluster.json"), "--complete")
    return path


def test_a_deleted_service_breaks_the_addresses_in_a_snapshot(tmp_path):
    path = saved(Case(before=[client("store.shop.svc", "office")]), tmp_path)
    assessment = assessment_of("try", "-f", path, "kubectl delete service store -n shop")
    assert any("Deployment office/report would no longer" in each for each in links_in(assessment))


def test_a_rollback_in_a_snapshot_restores_the_old_address(tmp_path):
    case = Case()
    case.write(tmp_path)
    cluster = json.loads((tmp_path / "cluster.json").read_text())
    current = next(item for item in cluster["items"] if item["kind"] == "ReplicaSet")
    old = json.loads(json.dumps(current).replace("5d8f7b6c9", "old").replace("//cache.", "//gone."))
    old["spec"]["replicas"] = 0
    for number, revision in enumerate((old, current), 1):
        revision["metadata"]["annotations"] = {"deployment.kubernetes.io/revision": str(number)}
    cluster["items"].append(old)
    (tmp_path / "cluster.json").write_text(json.dumps(cluster))
    path = str(tmp_path / "saved.json")
    ask("snapshot", path, "-f", str(tmp_path / "cluster.json"), "--complete")
    assessment = assessment_of("try", "-f", path, "kubectl rollout undo deploy/store -n shop")
    assert ["Service shop/gone" in message for message in links_in(assessment)] == [True]


def test_an_edit_of_a_snapshot_may_replace_an_address(tmp_path):
    path = saved(Case(), tmp_path)
    script = "kubectl set env deploy/store CACHE_URL=x -n shop; kubectl delete svc cache -n shop"
    assessment = assessment_of("try", "-f", path, script)
    assert not links_in(assessment)
    assert any("replaces that address" in doubt["message"] for doubt in assessment["doubts"])


def test_a_redacted_snapshot_keeps_the_links_under_pseudonyms(tmp_path):
    path = saved(Case(), tmp_path, "--redact")
    text = (tmp_path / "saved.json").read_text()
    assert "cache" not in text
    services = [item for item in json.loads(text)["items"] if item["kind"] == "Service"]
    cache = next(each["metadata"] for each in services if each["spec"].get("clusterIP") == "None")
    command = f"kubectl delete service {cache['name']} -n {cache['namespace']}"
    assert len(links_in(assessment_of("try", "-f", path, command))) == 1


def test_a_snapshot_has_no_value_name_or_number_of_a_variable(tmp_path):
    secrets = (
        variable("DOOR_PIN", "4711"),
        variable("LOGIN", "cache:4712"),
        variable("DSN", "redis://admin:4713@cache.shop.svc:6379/orders"),
    )
    saved(Case(before=secrets), tmp_path)
    text = (tmp_path / "saved.json").read_text()
    assert "kschedx.io/links" in text
    assert not [word for word in ("471", "DOOR_PIN", "DSN", "admin", "orders") if word in text]


def test_a_snapshot_without_links_is_a_doubt_only_if_an_address_may_break(tmp_path):
    path = saved(Case(before=[NO_INGRESS]), tmp_path)
    snapshot = json.loads((tmp_path / "saved.json").read_text())
    for item in snapshot["items"]:
        item["metadata"].get("annotations", {}).pop("kschedx.io/links", None)
    (tmp_path / "saved.json").write_text(json.dumps(snapshot))
    patch = '[{"op": "replace", "path": "/spec/ports/0/port", "value": 81}]'
    moved = assessment_of(
        "try", "-f", path, f"kubectl patch svc store -n shop --type=json -p '{patch}'"
    )
    assert ["saved no addresses" in doubt["message"] for doubt in moved["doubts"]] == [True]
    image = assessment_of("try", "-f", path, "kubectl set image deploy/store main=store:2 -n shop")
    assert image["verdict"] == "ok"


@pytest.mark.parametrize("command", ["try", "check", "no cluster"])
def test_no_answer_has_the_value_of_a_variable(command, tmp_path):
    case = Case(variable("DSN", "http://admin:hunter2@store.shop.svc:8080/private"))
    name, *arguments = case.commands(tmp_path)[command]
    answer = ask(name, *(["--diff"] if name == "check" else []), *arguments)
    shown = answer.out + answer.err
    assert "8080" in shown
    assert not [word for word in ("admin", "hunter2", "private") if word in shown]
