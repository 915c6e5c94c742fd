"""What `try` sends to a real API server without any option, and what each role is told."""

import shutil
from urllib.parse import parse_qs, urlsplit

import pytest
import yaml

from kschedx.cli.agents.mcp_tools import Tools
from kschedx.cli.arguments.options import AutoscalerOptions, Display, Sources
from kschedx.cli.sources.rereading import Rereader
from tests.definitions import definition
from tests.input.repository.trees import write
from tests.judges.live.admission import apply, deployment, named
from tests.judges.live.control_plane import ADMIN
from tests.live.recording import RecordedCluster, recorded
from tests.questions import ask
from tests.screens import flat

needs_helm = pytest.mark.skipif(not shutil.which("helm"), reason="helm is not installed")
PARTITIONS = {"type": "object", "properties": {"partitions": {"type": "integer", "minimum": 1}}}
LISTS = (
    *(
        f"/api/v1/{kind}"
        for kind in ("configmaps", "namespaces", "persistentvolumeclaims", "secrets")
    ),
    *(f"/apis/apps/v1/{kind}" for kind in ("deployments", "statefulsets")),
    "/apis/queue.example/v1/topics",
)
HOOK = {"helm.sh/hook": "pre-install,pre-upgrade"}
SET_IMAGE = "kubectl set image deploy/web -n shop *=app:2"


def topic(partitions, name="orders"):
    return named("Topic", name, "queue.example/v1", spec={"partitions": partitions})


def chart(name, *items):
    manifests = yaml.safe_dump_all(items).replace("TAG", "{{ .Values.tag }}")
    return {
        f"{name}/Chart.yaml": f"{{apiVersion: v2, name: {name}, version: 1.0.0}}",
        f"{name}/values.yaml": "tag: 1",
        f"{name}/templates/all.yaml": manifests.replace("  namespace: shop\n", ""),
    }


def hook():
    pod = {"restartPolicy": "Never", "containers": [{"name": "c", "image": "app:TAG"}]}
    job = named("Job", "migrate", "batch/v1", spec={"template": {"spec": pod}})
    settings = named("ConfigMap", "of-hook", data={"tag": "vTAG"})
    return [
        each | {"metadata": each["metadata"] | {"annotations": HOOK}} for each in (settings, job)
    ]


class Shop(RecordedCluster):
    def ask(self, *words, token=ADMIN):
        """Return the exit code, the screen, and the writes. Assert what holds for all requests."""
        self.proxy.token = token
        self.proxy.exchanges = exchanges = []
        before = self.revisions()
        said = ask(*words)
        writes = []
        for each in exchanges:
            url = urlsplit(each.path)
            if each.method != "GET" and "/selfsubject" not in url.path:
                assert each.method in ("POST", "PUT", "PATCH")
                assert parse_qs(url.query)["dryRun"] == ["All"]
                assert not url.path.endswith(("/eviction", "/scale"))
                writes.append(url.path.split("/namespaces/shop/")[-1].partition("/")[0])
        assert self.revisions() == before
        assert "internal" not in said.err
        return said.code, flat(said.out + said.err), set(writes)

    def revisions(self):
        items = (item for path in LISTS for item in self.plane.api.call("GET", path)[1]["items"])
        return {item["metadata"]["uid"]: item["metadata"]["resourceVersion"] for item in items}


@pytest.fixture(scope="module")
def cluster(binaries, kubectl, tmp_path_factory):
    folder = tmp_path_factory.mktemp("dry-runs")
    with recorded(Shop, binaries, folder, kubectl, ["gate", "viewer", "editor", "writer"]) as shop:
        (folder / "rbac.yaml").write_text(ask("rbac").out)
        shop.run(apply(definition(PARTITIONS), deployment("web", image="app:1")))
        shop.run(
            "kubectl apply -f rbac.yaml\n"
            "kubectl create clusterrolebinding gate --clusterrole=kschedx --user=gate\n"
            "kubectl create rolebinding viewer -n shop --clusterrole=view --user=viewer\n"
            "kubectl create rolebinding editor -n shop --clusterrole=edit --user=editor\n"
            "kubectl wait crd --all --for=condition=established\n"
            "kubectl create configmap settings -n shop --from-literal=a=b\n"
            "kubectl rollout status deploy -n shop --timeout=90s"
        )
        shop.run(apply(topic(3)))
        database = deployment("db", image="app:1") | {"kind": "StatefulSet"}
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        database["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": claim}]
        files = {
            "web.yaml": [deployment("web", image="app:2")],
            "all.yaml": [named("Secret", "db", stringData={"a": "b"}), database, topic(4)],
            "no-partition.yaml": [topic(0)],
            "defined.yaml": [definition(kind="Queue"), named("Queue", "a", "queue.example/v1")],
        }
        write({folder / name: yaml.safe_dump_all(items) for name, items in files.items()})
        yield shop


@pytest.fixture
def shop(cluster, monkeypatch):
    monkeypatch.chdir(cluster.folder)
    monkeypatch.setenv("KUBECONFIG", "proxied")
    return cluster


@pytest.mark.parametrize(
    ("script", "sent"),
    [
        (SET_IMAGE, {"deployments"}),
        ("kubectl apply -f all.yaml", {"statefulsets", "topics"}),
        ("""kubectl patch cm settings -n shop -p '{"data":{"a":"c"}}'""", {"configmaps"}),
        ("kubectl label to orders -n shop a=b", {"topics"}),
        ("kubectl label secret db -n shop a=b", set()),
        ("kubectl scale deploy/web -n shop --replicas=3", set()),
        ("kubectl delete deploy/web topic/orders -n shop", set()),
        ("kubectl drain a --force", set()),
    ],
)
def test_try_sends_only_the_requests_of_its_command(shop, script, sent):
    assert shop.ask("try", "--no-fixes", script)[2] == sent
    assert not shop.ask("try", "--no-fixes", "--dry-run=none", script)[2]
    assert not shop.ask("try", "--no-fixes", script, token="gate")[2]


def test_the_option_adds_secrets_claims_and_pods(shop):
    _, _, sent = shop.ask("try", "--no-fixes", "--dry-run=server", "kubectl apply -f all.yaml")

    assert sent == {"statefulsets", "topics", "secrets", "persistentvolumeclaims", "pods"}


@pytest.mark.parametrize(
    "words",
    [
        ("check", "web.yaml", "all.yaml"),
        ("simulate-upgrade", "deploy/web", "-n", "shop", "--image", "*=app:2"),
        ("try", "--without", "node/b", SET_IMAGE),
    ],
)
def test_other_questions_send_nothing(shop, words):
    assert not shop.ask(*words)[2]


def test_the_tools_for_agents_send_nothing(shop):
    shop.proxy.token, shop.proxy.exchanges = ADMIN, []

    tools = Tools(Rereader(Sources(), Display(quiet=True), AutoscalerOptions()), None)

    assert "Deployment shop/web" in tools.try_(SET_IMAGE)
    assert {each.method for each in shop.proxy.exchanges} == {"GET"}


@pytest.mark.parametrize("token", [ADMIN, "gate", "viewer", "editor"])
def test_the_gate_passes_a_harmless_deploy_with_each_role(shop, token):
    gate = "--fail-on", "risk", "--accept", "room", "-n", "shop"

    code, screen, sent = shop.ask("try", *gate, "kubectl apply -f web.yaml", token=token)

    assert code == 0
    assert bool(sent) is (token in (ADMIN, "editor"))
    assert ("you may not patch deployments.apps in namespace shop" in screen) is not bool(sent)
    assert shop.ask("check", *gate, "web.yaml", token=token)[0] == 0


def test_the_strictest_gate_passes_a_harmless_deploy(shop):
    gate = "--fail-on", "risk", "--dry-run=server", "--read-keys", "-n", "shop"
    deploy = "kubectl apply -f web.yaml"

    assert shop.ask("try", *gate, deploy)[0] == 0
    assert shop.ask("try", *gate, "--accept", "room", deploy, token="editor")[0] == 0


@pytest.mark.parametrize("token", [ADMIN, "gate"])
@pytest.mark.parametrize("file", ["no-partition.yaml", "defined.yaml"])
def test_what_kubectl_cannot_apply_is_refused(shop, file, token):
    assert shop.run(f"kubectl apply --dry-run=server -f {file}", check=False).returncode
    assert shop.ask("try", f"kubectl apply -f {file}", token=token)[1].startswith("Refused")


def test_a_snapshot_has_the_definitions(shop):
    shop.ask("snapshot", "saved.json", token="gate")

    _, screen, _ = shop.ask("try", "-f", "saved.json", "kubectl apply -f no-partition.yaml")

    assert "spec.partitions must be at least 1" in screen


def test_a_part_of_the_rights_or_a_named_user_is_refused(shop):
    script = f"{SET_IMAGE} && kubectl delete topic orders -n shop"

    assert "let you delete topics.queue.example" in shop.ask("try", script, token="editor")[1]
    assert shop.ask("try", "--as", "viewer", SET_IMAGE)[1].startswith("Refused")


def test_a_script_may_delete_and_create_again(shop):
    script = "kubectl delete -f web.yaml\nkubectl create -f web.yaml"

    assert "refuse" not in shop.ask("try", "--no-fixes", script)[1].lower()


@needs_helm
def test_helm_may_install_into_a_new_namespace_and_create_its_hooks_anew(shop):
    settings, job = hook()
    write(chart("app", settings, job, deployment("app", image="app:TAG")))
    assert shop.ask("try", "helm install app ./app -n new --create-namespace")[1].startswith("OK")

    shop.run("helm install app ./app -n shop --no-hooks --wait\nhelm get hooks app -n shop >h.yaml")
    shop.run("kubectl create -n shop -f h.yaml")
    for token in (ADMIN, "editor"):
        upgrade = "helm upgrade app ./app -n shop --set tag=2"
        _, screen, sent = shop.ask("try", "-n", "shop", upgrade, token=token)
        assert "refuse" not in screen.lower().replace("policy may refuse", "")
        assert sent == {"configmaps", "jobs", "deployments"}


@needs_helm
def test_helm_needs_to_get_an_unchanged_object(shop):
    write(chart("feed", topic(1, "feed"), deployment("feed", image="app:TAG")))
    shop.run("helm install feed ./feed -n shop --server-side=false --wait")

    code, screen, _ = shop.ask(
        "try", "helm upgrade feed ./feed -n shop --set tag=2", token="editor"
    )

    assert (code, "get topics.queue.example" in screen) == (3, True)


def test_a_generated_config_map_is_sent_and_a_secret_is_named(shop):
    create = "kubectl create {} settings -n shop --from-literal=a=c"

    assert "already exists" in shop.ask("try", create.format("configmap"))[1]
    assert "no dry run has tested Secret" in shop.ask("try", create.format("secret generic"))[1]


@needs_helm
def test_helm_needs_to_write_its_record(shop):
    write(chart("note", named("ConfigMap", "note")))
    shop.run(
        "kubectl create role notes -n shop --verb=get,create,patch --resource=configmaps\n"
        "kubectl create role secrets -n shop --verb=get,list --resource=secrets\n"
        "kubectl create rolebinding notes -n shop --role=notes --user=writer\n"
        "kubectl create rolebinding secrets -n shop --role=secrets --user=writer\n"
        "kubectl create rolebinding writer -n shop --clusterrole=view --user=writer"
    )

    _, screen, _ = shop.ask("try", "helm install note ./note -n shop", token="writer")

    assert "does not let you create secrets" in screen


def test_a_secret_of_running_pods_keeps_its_type(shop):
    login = named("Secret", "login", type="Opaque")
    needing = deployment("user", container={"envFrom": [{"secretRef": {"name": "login"}}]})
    shop.run(f"{apply(login, needing)}\nkubectl rollout status deploy/user -n shop --timeout=90s")
    other = apply(login | {"type": "example.com/login"})

    assert "cannot be changed from Opaque" in shop.ask("try", other)[1]
    for script in (apply(login), f"kubectl delete secret login -n shop\n{other}"):
        assert "Refused" not in shop.ask("try", script)[1]
