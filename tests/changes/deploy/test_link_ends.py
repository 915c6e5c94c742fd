"""A change knows what it does to Ingresses and the other kinds at the ends of links."""

import json
from unittest import mock

import pytest

from kschedx.base.record import replace
from kschedx.changes.detection.links.change import LinkedChange
from kschedx.input.files.link_ends import as_link_end
from kschedx.model.snapshot.kinds import LINK_END_BY_NAME, LINK_ENDS
from tests.changes.detection.workloads import running, workload
from tests.questions import ask

WEB = running(workload("StatefulSet", "web", 2))


def named(kind, version, name="web", **fields):
    metadata = {"name": name, "namespace": "app", "labels": {"app": name}}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}


def ingress(port, name="web"):
    backend = {"service": {"name": "web", "port": {"number": port}}}
    path = {"path": "/private", "pathType": "Prefix", "backend": backend}
    rule = {"host": "private.example.com", "http": {"paths": [path]}}
    return named("Ingress", "networking.k8s.io/v1", name, spec={"rules": [rule]})


def route(port):
    rule = {"backendRefs": [{"name": "web", "port": port}]}
    return named("HTTPRoute", "gateway.networking.k8s.io/v1", spec={"rules": [rule]})


def applying(*manifests):
    return f"kubectl apply -f - <<'EOF'\n{as_list(manifests)}\nEOF\n"


def as_list(items):
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": list(items)})


def port_of(item):
    if item is None:
        return None
    ((_, backend),) = item.backends()
    return backend.service.port.number if item.kind_name == "Ingress" else backend.port


def changed_ports(*arguments):
    """Return the port before and after a command's change, for each route that changes."""
    seen = {}

    linked_change_of = LinkedChange.of

    def record(result):
        change = linked_change_of(result)
        for name, changed in change.changed.items():
            if name.kind in LINK_END_BY_NAME:
                seen[name.name] = port_of(changed.old), port_of(changed.new)
        return replace(change, changed={})

    with mock.patch.object(LinkedChange, "of", record):
        said = ask(*arguments)
    assert said.code == 0, said
    return seen


NUMBER = "/spec/rules/0/http/paths/0/backend/service/port/number"
REPLACE_PORT = json.dumps([{"op": "replace", "path": NUMBER, "value": 81}])
SCRIPTS = {
    "apply": (applying(ingress(81)), {"web": (80, 81)}),
    "create": (applying(ingress(81, "new")), {"new": (None, 81)}),
    "generate": ("kubectl create ing new --rule='a.com/*=web:81,tls'", {"new": (None, 81)}),
    "patch": (f"kubectl patch ing web --type=json -p '{REPLACE_PORT}'", {"web": (80, 81)}),
    "patch of a new one": (
        f"{applying(ingress(79, 'new'))}kubectl patch ing new --type=json -p '{REPLACE_PORT}'",
        {"new": (None, 81)},
    ),
    "delete": ("kubectl delete ingress web", {"web": (80, None)}),
    "delete all": ("kubectl delete ingress --all", {"web": (80, None)}),
    "custom kind": (applying(route(81)), {"web": (None, 81)}),
    "custom kind without its group": (f"{applying(route(81))}kubectl delete httproute web", {}),
    "dry run": (applying(ingress(81)).replace("apply", "apply --dry-run=server"), {}),
}


@pytest.mark.parametrize("is_saved", [False, True], ids=["dump", "snapshot"])
@pytest.mark.parametrize(("script", "ports"), SCRIPTS.values(), ids=SCRIPTS)
def test_a_script_changes_the_routes_that_it_names(tmp_path, script, ports, is_saved):
    (file := tmp_path / "dump.json").write_text(as_list([*WEB, ingress(80)]))
    if is_saved:
        dump, file = file, tmp_path / "saved.json"
        assert ask("snapshot", str(file), "-f", str(dump), "--complete").code == 0
        assert "private" not in file.read_text()

    assert changed_ports("try", "-f", str(file), "--complete", "-n", "app", script) == ports


def test_check_compares_a_route_with_that_of_the_base(tmp_path):
    (old := tmp_path / "old.json").write_text(as_list([ingress(80), ingress(80, "gone")]))
    (new := tmp_path / "new.json").write_text(as_list([ingress(81)]))

    ports = changed_ports("check", "--no-cluster", "--prune", "--base", str(old), str(new))

    assert ports == {"web": (80, 81), "gone": (80, None)}


@pytest.mark.parametrize("kind", LINK_ENDS, ids=lambda kind: kind.name)
def test_a_type_has_the_name_of_its_kind(kind):
    assert kind.type.kind_name == kind.name


def test_an_ingress_of_v1beta1_has_the_backends_of_v1():
    path = {"backend": {"serviceName": "web", "servicePort": 80}}
    old = named("Ingress", "extensions/v1beta1", spec={"rules": [{"http": {"paths": [path]}}]})
    kind = LINK_END_BY_NAME["Ingress"]

    assert as_link_end(kind, old, "") == as_link_end(kind, ingress(80), "")


def test_a_binding_keeps_no_name_of_a_person():
    subjects = [
        {"kind": "User", "name": "ada@example.com"},
        {"kind": "ServiceAccount", "name": "a"},
    ]
    document = named("RoleBinding", "rbac.authorization.k8s.io/v1", subjects=subjects)

    binding = as_link_end(LINK_END_BY_NAME["RoleBinding"], document, "")

    assert [subject.name for subject in binding.subjects] == ["", "a"]
