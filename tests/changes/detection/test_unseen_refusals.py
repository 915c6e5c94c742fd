"""A manifest that the real API server or Helm is likely to refuse is never OK."""

import pytest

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
    versions = [
        {"name": name, "served": name == "v1", "storage": name == "v1"}
        for name in ("v1", "v1beta1")
    ]
    names = {"kind": "Note", "plural": "notes"}
    definition = {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": "notes.example.com"},
        "spec": {"group": "example.com", "names": names, "scope": "Namespaced"},
    }
    definition["spec"]["versions"] = versions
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
