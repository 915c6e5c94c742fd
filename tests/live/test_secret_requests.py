"""What passes between kschedx and a real API server when it asks about Secrets.

A proxy records every request and reply. Those of Helm, which reads its releases, are left out.
"""

import base64
import http.client
import json
import shutil
from urllib.parse import parse_qs, urlsplit

import pytest
import yaml

from tests.input.repository.trees import write
from tests.judges.live.admission import apply, deployment, named
from tests.judges.live.control_plane import ADMIN
from tests.live.recording import RecordedCluster, recorded
from tests.questions import ask
from tests.recorded.change import VERDICTS
from tests.screens import flat

PASSWORD = "correct-horse-battery"
CONTENT = PASSWORD.encode(), base64.b64encode(PASSWORD.encode()), b"last-applied-configuration"
TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io"
RESTART = "kubectl rollout restart deploy/web -n shop"
MANY = [f"part-{number}" for number in range(7)]


def secret(name):
    return named("Secret", name, stringData={"password": PASSWORD})


def needing(name, *secrets, image="app:1"):
    sources = [{"secretRef": {"name": each}} for each in secrets]
    return deployment(name, image=image, container={"envFrom": sources})


class Shop(RecordedCluster):
    """A cluster whose Deployment web needs the Secret db."""

    def ask(self, command, *words, token=ADMIN):
        """Return the exit code, the screen and the requests for Secrets, which leak nothing."""
        self.proxy.token = token
        self.proxy.exchanges = exchanges = []
        said = ask(command, *words)
        for_secrets = [each for each in exchanges if each.is_for_secrets]
        for each in for_secrets:
            assert each.accept == TABLE
            assert parse_qs(urlsplit(each.path).query) == {"includeObject": ["None"]}
            assert json.loads(each.body)["kind"] == ("Table" if each.status == 200 else "Status")
            assert not any(form in each.body for form in CONTENT)
        assert not any(form in each.body for each in exchanges for form in CONTENT[:2])
        return said.code, flat(said.out + said.err), for_secrets


@pytest.fixture(scope="module")
def cluster(binaries, kubectl, tmp_path_factory):
    folder = tmp_path_factory.mktemp("secrets")
    with recorded(Shop, binaries, folder, kubectl, ["gate"]) as shop:
        yield populated(shop)


def populated(shop):
    # A client-side apply copies the values into an annotation of each Secret.
    shop.run(apply(*map(secret, ("db", *MANY)), needing("web", "db"), needing("parts", *MANY)))
    shop.run("kubectl rollout status deploy -n shop --timeout=90s")
    (shop.folder / "rbac.yaml").write_text(ask("rbac").out)
    shop.run("kubectl apply -f rbac.yaml")
    shop.run("kubectl create clusterrolebinding gate --clusterrole=kschedx --user=gate")
    files = {"db.yaml": secret("db"), "web.yaml": needing("web", "db", image="app:2")}
    write({shop.folder / name: yaml.safe_dump(item) for name, item in files.items()})
    return shop


@pytest.fixture
def shop(cluster, monkeypatch):
    monkeypatch.chdir(cluster.folder)
    monkeypatch.setenv("KUBECONFIG", "proxied")
    return cluster


NEW_PODS = {
    "a restart": ("try", RESTART),
    "a scale-up": ("try", "kubectl scale deploy/web -n shop --replicas=3"),
    "a drain in a script": ("try", "kubectl drain a"),
    "check": ("check", "web.yaml"),
    "a rollout": ("simulate-upgrade", "deploy/web", "-n", "shop"),
    "all rollouts": ("simulate-upgrade", "--all"),
    "a drain": ("simulate-drain", "a"),
    "each drain": ("simulate-drain", "--each"),
    "a failure": ("simulate-failure", "a"),
}
ABOUT_A_SECRET = {
    "apply": ("try", "kubectl apply -f db.yaml"),
    "a server-side apply": ("try", "kubectl apply --server-side -f db.yaml"),
    "create": ("try", "kubectl create secret generic db -n shop --from-literal=a=b"),
    "replace": ("try", "kubectl replace -f db.yaml"),
    "patch": ("try", """kubectl patch secret db -n shop -p '{"data":{"password":null}}'"""),
    "label": ("try", "kubectl label secret db -n shop a=b"),
    "delete": ("try", "kubectl delete secret db -n shop"),
    "delete all": ("try", "kubectl delete secret --all -n shop"),
    "delete its namespace": ("try", "kubectl delete namespace shop"),
    "check": ("check", "db.yaml", "web.yaml"),
    "check a pruning": ("check", "web.yaml", "--base", "db.yaml", "--prune"),
    "why": ("why", "secret/db", "-n", "shop"),
}


def test_the_proxy_would_see_content_in_the_metadata(shop):
    shop.proxy.token, shop.proxy.exchanges = ADMIN, []
    connection = http.client.HTTPConnection("127.0.0.1", shop.proxy.server_port)
    headers = {"Accept": TABLE, "User-Agent": "test"}
    connection.request("GET", "/api/v1/namespaces/shop/secrets/db", headers=headers)
    connection.getresponse().read()
    connection.close()

    assert PASSWORD.encode() in shop.proxy.exchanges[0].body


@pytest.mark.parametrize("words", NEW_PODS.values(), ids=NEW_PODS)
def test_a_command_with_new_pods_asks_only_for_tables(shop, words):
    _, screen, requests = shop.ask(*words)

    assert "Secret" not in screen
    assert 1 <= len(requests) <= 2
    assert {each.status for each in requests} == {200}


@pytest.mark.parametrize("words", ABOUT_A_SECRET.values(), ids=ABOUT_A_SECRET)
def test_a_command_about_a_secret_gets_no_content(shop, words):
    _, screen, requests = shop.ask(*words)

    assert "internal" not in screen
    assert len(requests) <= 1


def test_the_role_of_kschedx_gets_one_refusal(shop):
    code, screen, requests = shop.ask("try", "kubectl rollout restart deploy -n shop", token="gate")

    assert (code, [each.status for each in requests]) == (0, [403])
    assert "and 5 more, which you may not read, still exist" in screen


def test_a_restart_is_stuck_without_the_secret_as_it_then_is(shop):
    assert shop.ask("try", RESTART)[1].startswith("OK")
    shop.run("kubectl delete secret db -n shop")
    try:
        for words in NEW_PODS.values():
            assert "Secret db, which does not exist" in shop.ask(*words)[1], words
        assert shop.ask("try", RESTART)[0] == shop.ask("check", "web.yaml")[0] == 1
        assert shop.ask("try", f"kubectl create -f db.yaml\n{RESTART}")[1].startswith("OK")

        shop.run(RESTART)
        waited = shop.run("kubectl rollout status deploy/web -n shop --timeout=5s", check=False)
        assert waited.returncode
    finally:
        shop.run("kubectl apply -f db.yaml")
        shop.run("kubectl rollout status deploy/web -n shop --timeout=90s")


@pytest.mark.skipif(not shutil.which("helm"), reason="helm is not installed")
def test_helm_brings_back_only_the_secret_of_its_release(shop):
    workload = needing("app", "own", "foreign", image="app:TAG")
    manifests = yaml.safe_dump_all([secret("own"), workload]).replace("TAG", "{{ .Values.tag }}")
    chart = {
        "app/Chart.yaml": "{apiVersion: v2, name: app, version: 1.0.0}",
        "app/values.yaml": "tag: 1",
        "app/templates/all.yaml": manifests,
    }
    write(chart)
    shop.run(apply(secret("foreign")))
    shop.run("helm install app ./app -n shop\nkubectl rollout status deploy/app -n shop")
    upgrade = "try", "helm upgrade app ./app -n shop --set tag=2"

    shop.run("kubectl delete secret own -n shop")
    assert shop.ask(*upgrade)[1].startswith("OK")
    shop.run("kubectl delete secret foreign -n shop")
    code, screen, _ = shop.ask(*upgrade)
    assert (code, "it needs Secret foreign, which does not exist" in screen) == (1, True)


CHANGES_OF_LEDGER = (
    "try kubectl rollout restart deploy/ledger -n shop",
    "try kubectl scale deploy/ledger -n shop --replicas=3",
    "try kubectl set image deploy/ledger -n shop *=app:2",
    "try kubectl set resources deploy/ledger -n shop --requests=cpu=9",
    "try kubectl delete pods -n shop -l app=ledger",
    "try kubectl delete secret books -n shop",
    "try kubectl drain a b --force",
    "try kubectl taint node a b x=y:NoExecute",
    "simulate-upgrade --all",
    "simulate-failure a",
    "check web.yaml",
    "check --all",
)


@pytest.mark.parametrize("token", [ADMIN, "gate"])
@pytest.mark.parametrize("is_gone", [False, True])
def test_a_fresh_snapshot_is_never_milder_than_the_cluster(shop, is_gone, token):
    shop.run(apply(secret("books"), needing("ledger", "books")))
    shop.run("kubectl rollout status deploy/ledger -n shop --timeout=90s")
    if is_gone:
        shop.run("kubectl delete secret books -n shop")
    assert shop.ask("snapshot", "saved.json", token=token)[0] == 0

    def severity(words, *source):
        command, *arguments = words.split()
        answer = ask(command, "-o", "json", *source, *arguments)
        return VERDICTS.index(json.loads(answer.out)["assessment"]["verdict"])

    try:
        milder = [
            each
            for each in CHANGES_OF_LEDGER
            if severity(each, "-f", "saved.json") < severity(each)
        ]
        restart = VERDICTS[severity(CHANGES_OF_LEDGER[0], "-f", "saved.json")]
    finally:
        shop.run("kubectl delete deploy ledger -n shop --cascade=foreground --timeout=90s")

    assert milder == []
    assert restart == ("stuck" if is_gone and token == ADMIN else "ok")
