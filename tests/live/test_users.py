"""The search for users on a real API server, with kinds that kschedx has never seen."""

import json

import pytest

from tests.judges.live.admission import apply, deployment, named
from tests.judges.live.control_plane import ADMIN
from tests.live.recording import RecordedCluster, recorded
from tests.questions import ask
from tests.screens import flat

GROUP = "apiary.example.org"
KINDS = {"Hive": "Namespaced", "Swarm": "Namespaced", "Meadow": "Cluster"}


def definition(kind, scope):
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec = {
        "group": GROUP,
        "scope": scope,
        "names": {"kind": kind, "plural": f"{kind.lower()}s"},
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
    }
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{kind.lower()}s.{GROUP}"},
        "spec": spec,
    }


def custom(kind, name, **spec):
    return named(kind, name, spec=spec) | {"apiVersion": f"{GROUP}/v1"}


SETTINGS = {"URL": "http://keeper:hunter2@nectar.shop.svc:80", "LEVEL": "info"}
LEVEL = {"name": "LEVEL", "valueFrom": {"configMapKeyRef": {"name": "settings", "key": "LEVEL"}}}
OBJECTS = [
    *(custom("Meadow", name) for name in ("clover", "heath")),
    custom(
        "Hive", "north", meadowRef={"name": "clover"}, keyRef={"kind": "Secret", "name": "lock"}
    ),
    custom("Hive", "south", password="hunter2"),
    custom("Swarm", "busy", hiveRefs=[{"name": "north"}], serviceRef={"name": "gate"}),
    *(named("Secret", name, stringData={"a": "b"}) for name in ("lock", "spare")),
    *(
        named("Service", name, spec={"ports": [{"port": 80}]})
        for name in ("gate", "nectar", "idle")
    ),
    named("ConfigMap", "settings", data=SETTINGS),
    deployment(
        "web", container={"envFrom": [{"configMapRef": {"name": "settings"}}], "env": [LEVEL]}
    ),
]


@pytest.fixture(scope="module")
def cluster(binaries, kubectl, tmp_path_factory):
    with recorded(RecordedCluster, binaries, tmp_path_factory.mktemp("users"), kubectl, ()) as shop:
        shop.run(apply(*(definition(*each) for each in KINDS.items())))
        shop.run("kubectl wait --for=condition=Established crd --all")
        shop.run(apply(*OBJECTS))
        shop.run("kubectl rollout status deploy -n shop --timeout=90s")
        saved = ask(
            "snapshot", str(shop.folder / "saved.json"), "--kubeconfig", str(shop.plane.kubeconfig)
        )
        assert saved.code == 0, saved.err
        yield shop


@pytest.fixture
def shop(cluster, monkeypatch):
    monkeypatch.chdir(cluster.folder)
    monkeypatch.setenv("KUBECONFIG", "proxied")
    cluster.proxy.token, cluster.proxy.exchanges = ADMIN, []
    return cluster


def tried(command, *options):
    return flat(ask("try", "--no-fixes", "-n", "shop", *options, f"kubectl {command}").out)


@pytest.mark.parametrize(
    ("used", "user", "unused"),
    [
        ("meadow/clover", "Hive shop/north", "meadow/heath"),
        ("hive/north", "Swarm shop/busy", "hive/south"),
        ("secret/lock", "Hive shop/north", "secret/spare"),
        ("service/gate", "Swarm shop/busy", "service/idle"),
    ],
)
def test_only_an_unused_object_can_go(shop, used, user, unused):
    for source in ((), ("-f", "saved.json")):
        assert tried(f"delete {used}", *source).startswith(f"Caution: {user} would lose")
    assert tried(f"delete {unused}").startswith("OK")


def test_a_definition_takes_its_objects_along(shop):
    for source in ((), ("-f", "saved.json")):
        out = tried(f"delete crd hives.{GROUP}", *source)
        assert out.startswith("Unsafe: 2 hives in namespace shop would be deleted")


def test_a_missing_object_cannot_be_deleted(shop):
    assert tried("delete hive/east").startswith("Refused")
    assert tried("delete hive/east --ignore-not-found").startswith("OK")


def test_a_config_map_shows_its_content_and_its_addresses(shop):
    emptied = tried("""patch configmap settings -p '{"data":{"LEVEL":""}}'""")
    assert "Deployment shop/web would lose the value of the key LEVEL" in emptied

    move = json.dumps([{"op": "replace", "path": "/spec/ports/0/port", "value": 81}])
    for source in ((), ("-f", "saved.json")):
        out = tried(f"patch service nectar --type=json -p '{move}'", *source)
        assert out.startswith(
            "Caution: Deployment shop/web would no longer reach Service shop/nectar"
        )
        assert "hunter2" not in out
    assert "hunter2" not in (shop.folder / "saved.json").read_text()


@pytest.mark.parametrize("command", ["set image deploy/web *=app:2", "label hive/south a=b"])
def test_a_change_that_takes_nothing_away_lists_no_custom_kind(shop, command):
    assert tried(command.replace("*", "'*'")).startswith("OK")

    assert [
        each.path for each in shop.proxy.exchanges if "limit=" in each.path and GROUP in each.path
    ] == []
