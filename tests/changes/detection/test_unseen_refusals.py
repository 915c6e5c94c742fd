"""A manifest that the real API server or Helm is likely to refuse is never OK."""

import json

import pytest

from tests import definitions
from tests.advice.cards import manifest_of, output_of
from tests.replay.simulate.clusters import deployment, node

commands = pytest.mark.parametrize(
    "command", [("try", "kubectl apply -f change.json"), ("check", "change.json", "--allow-empty")]
)


def screen(command, manifests, *stored):
    text = output_of([node("n1"), *stored], *command, manifests=manifests)
    return " ".join(text.split())


def named(api_version, kind, name, **metadata):
    metadata = {"name": name, "namespace": "default", **metadata}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata}


@commands
@pytest.mark.parametrize(
    ("stated", "stored", "is_ok"),
    [("7", None, False), ("7", "5", False), ("7", "7", True), ("", None, True)],
)
def test_a_resource_version_must_be_known_to_be_current(command, stated, stored, is_ok):
    manifest = named("v1", "ConfigMap", "a", resourceVersion=stated) | {"data": {"a": "b"}}
    existing = [named("v1", "ConfigMap", "a", resourceVersion=stored)] if stored else []

    text = screen(command, [manifest], *existing)

    assert text.startswith("OK") is is_ok
    assert ("has a resourceVersion" in text) is not is_ok


@commands
@pytest.mark.parametrize("is_stored", [False, True])
@pytest.mark.parametrize(("version", "is_ok"), [("v1", True), ("v1beta1", False), ("v2", False)])
def test_a_custom_resource_needs_a_served_version(command, is_stored, version, is_ok):
    definition = definitions.definition(kind="Note", group="example.com", v1=True, v1beta1=False)
    note = named(f"example.com/{version}", "Note", "a")

    text = screen(command, [note], definition) if is_stored else screen(command, [definition, note])

    assert text.startswith("OK") is is_ok
    assert (f"serves v1, and not {version}" in text) is not is_ok


@commands
@pytest.mark.parametrize(
    ("changed", "is_ok"), [({}, True), ({"image": "a:2"}, True), ({"command": ["b"]}, False)]
)
def test_a_pod_without_a_last_manifest_keeps_its_fixed_fields(command, changed, is_ok):
    container = {"name": "main", "image": "a:1"}
    stored = named("v1", "Pod", "a") | {
        "spec": {"nodeName": "n1", "containers": [container]},
        "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
    }
    manifest = named("v1", "Pod", "a") | {"spec": {"containers": [container | changed]}}

    text = screen(command, [manifest], stored)

    assert text.startswith("OK") is is_ok
    assert ("a pod cannot change its command" in text) is not is_ok


@pytest.mark.parametrize(
    ("releases", "is_ok"),
    [(("shop", "shop"), True), (("", ""), True), (("shop", ""), False), (("shop", "blog"), False)],
)
def test_helm_does_not_adopt_an_object_of_another_owner(releases, is_ok):
    labels = {"app.kubernetes.io/managed-by": "Helm", "app.kubernetes.io/instance": "shop"}
    stored = []
    manifests = []
    for name, release in zip(("web", "api"), releases, strict=True):
        running = deployment(name, "1", "n1")
        manifests.append(manifest_of(running[0]))
        manifests[-1]["metadata"] = {"name": name, "namespace": "default", "labels": labels}
        if release:
            running[0]["metadata"]["annotations"] = {"meta.helm.sh/release-name": release}
        stored += running

    text = screen(("check", "change.json"), manifests, *stored)

    assert ("Helm may refuse Deployment default/api" in text) is not is_ok


@commands
@pytest.mark.parametrize(
    ("used", "exists", "is_ok"), [("1", False, False), ("0", False, True), ("1", True, True)]
)
def test_a_new_config_map_needs_room_in_a_quota(command, used, exists, is_ok):
    hard = {"hard": {"configmaps": "1"}}
    status = hard | {"used": {"configmaps": used}}
    quota = named("v1", "ResourceQuota", "all") | {"spec": hard, "status": status}
    manifest = named("v1", "ConfigMap", "a") | {"data": {"a": "b"}}

    text = screen(command, [manifest], quota, *([named("v1", "ConfigMap", "a")] * exists))

    assert text.startswith("OK") is is_ok
    assert ("ResourceQuota all may refuse" in text) is not is_ok


@commands
@pytest.mark.parametrize(("port", "is_ok"), [(8080, False), (30080, True)])
def test_a_new_node_port_must_be_in_the_usual_range(command, port, is_ok):
    spec = {"type": "NodePort", "ports": [{"port": 80, "nodePort": port}]}

    text = screen(command, [named("v1", "Service", "a") | {"spec": spec}])

    assert text.startswith("OK") is is_ok


@pytest.mark.parametrize("is_stored", [True, False])
@pytest.mark.parametrize(
    ("cpu", "types", "is_ok"),
    [("8", ["a"], True), ("16", ["a", "b"], True), ("4", ["a"], False), ("8", ["b"], False)],
)
def test_check_passes_a_node_pool_only_if_it_allows_as_much(tmp_path, is_stored, cpu, types, is_ok):
    def pool(cpu, types):
        requirement = {"key": "node.kubernetes.io/instance-type", "operator": "In", "values": types}
        spec = {"limits": {"cpu": cpu}, "template": {"spec": {"requirements": [requirement]}}}
        head = {"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": {"name": "a"}}
        return head | {"spec": spec}

    old = pool("8", ["a"])
    (tmp_path / "base.json").write_text(json.dumps(old))
    base = () if is_stored else ("--base", str(tmp_path / "base.json"))

    command = "check", "change.json", "--allow-empty", *base
    text = screen(command, [pool(cpu, types)], *([old] * is_stored))

    assert text.startswith("OK") is is_ok
