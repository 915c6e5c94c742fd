"""Documents -> objects, and the error for each common mistake."""

import json
from typing import Any

import pytest

from kschedx.base.errors import KschedxError
from kschedx.input.files.builder import SnapshotBuilder
from kschedx.input.files.decode import read_document
from kschedx.input.files.sources import Document
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.snapshot.snapshot import Snapshot, Source


def read(content: str | bytes, name: str = "f.json", *, discovered: bool = False) -> Snapshot:
    builder = SnapshotBuilder()
    raw = content.encode() if isinstance(content, str) else content
    read_document(Document(name, raw, discovered), builder)
    return builder.snapshot()


def names(snapshot: Snapshot) -> dict[str, list[str]]:
    return {kind.__name__: list(items) for kind, items in snapshot.objects.items() if items}


def pod(name: str, **metadata: Any) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, **metadata}}


def bare(name: str) -> dict[str, Any]:
    return {"metadata": {"name": name, "namespace": "prod"}}


DOCUMENTS: dict[str, tuple[str, Any, dict[str, list[str]]]] = {
    "one object": ("f.json", pod("a"), {"Pod": ["default/a"]}),
    "kubectl's list": (
        "f.json",
        {
            "apiVersion": "v1",
            "kind": "List",
            "items": [pod("a"), {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n"}}],
        },
        {"Pod": ["default/a"], "Node": ["n"]},
    ),
    "a list of one kind, whose items leave the kind out": (
        "f.json",
        {"kind": "PodList", "apiVersion": "v1", "items": [bare("a"), bare("b")]},
        {"Pod": ["prod/a", "prod/b"]},
    ),
    "a list of a kind in a group": (
        "f.json",
        {"kind": "StatefulSetList", "apiVersion": "apps/v1", "items": [bare("db")]},
        {"StatefulSet": ["prod/db"]},
    ),
    "a list without a kind": ("f.json", {"items": [pod("a")]}, {"Pod": ["default/a"]}),
    "an array": ("f.json", [pod("a"), pod("b")], {"Pod": ["default/a", "default/b"]}),
    "a list in a list": (
        "f.json",
        {"kind": "List", "apiVersion": "v1", "items": [{"kind": "List", "items": [pod("a")]}]},
        {"Pod": ["default/a"]},
    ),
    "an empty list": ("f.json", {"kind": "PodList", "apiVersion": "v1", "items": None}, {}),
    "the kind after the metadata": (
        "f.json",
        [{"metadata": {"name": "a"}, "kind": "Pod", "apiVersion": "v1"}],
        {"Pod": ["default/a"]},
    ),
    "a name that an API server makes": (
        "f.json",
        [
            {"apiVersion": "v1", "kind": "Pod", "metadata": {"generateName": "a-"}},
            {"apiVersion": "v1", "kind": "Pod", "metadata": {"generateName": "a-"}},
        ],
        {"Pod": ["default/a-1", "default/a-2"]},
    ),
    "kinds of other groups and kinds that say nothing": (
        "f.json",
        [
            {"apiVersion": "example.com/v1", "kind": "Service", "metadata": {"name": "a"}},
            {"apiVersion": "v1", "kind": "Secret", "data": {"a": "b"}},
            {"apiVersion": "v1", "kind": "ConfigMap", "items": 3},
            pod("a"),
        ],
        {"Pod": ["default/a"]},
    ),
}


@pytest.mark.parametrize(("name", "value", "expected"), DOCUMENTS.values(), ids=DOCUMENTS.keys())
@pytest.mark.parametrize("form", ["compact JSON", "indented JSON", "YAML"])
def test_documents_are_decoded_to_objects(
    name: str, value: Any, expected: dict[str, list[str]], form: str
) -> None:
    text = json.dumps(value, indent=2 if form == "indented JSON" else None)
    if form == "YAML":
        name, text = "f.yaml", f"# JSON is YAML\n---\n{text}\n"

    assert names(read(text, name)) == expected


def test_json_and_yaml_give_equal_objects() -> None:
    text = json.dumps({**pod("a", labels={"x": "y"}), "spec": {"containers": [{"name": "c"}]}})

    assert read(text).objects == read(f"---\n{text}", "f.yaml").objects


def test_yaml_in_braces_needs_a_yaml_file_name() -> None:
    text = "{kind: Pod, metadata: {name: a}}"

    assert names(read(text, "f.yaml")) == {"Pod": ["default/a"]}
    with pytest.raises(KschedxError, match="line 1, column 2: not JSON"):
        read(text, "f.json")


def test_null_is_unset_or_zero_as_in_go() -> None:
    text = """{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a", "labels": {"x": null},
      "ownerReferences": null, "uid": null}, "spec": {"containers": [{"name": "c", "ports": null,
      "resources": {"requests": {"cpu": null}, "limits": null}}], "affinity": null,
      "priority": null, "hostNetwork": null, "nodeSelector": null}, "status": null}"""

    for snapshot in (read(text), read(f"---\n{text}", "f.yaml")):
        (item,) = snapshot.all(Pod).values()

        assert item.metadata.labels == {"x": ""}
        assert item.spec.containers[0].resources.requests == {"cpu": 0}
        assert item.spec.containers[0].ports == ()
        assert item.spec.priority is None


def test_in_a_cluster_yes_and_on_are_booleans_only_in_boolean_fields() -> None:
    text = (
        "kind: Pod\nmetadata: {name: a, labels: {debug: on}}\n"
        "spec: {hostNetwork: yes, nodeSelector: {ssd: yes}}\n"
    )
    builder = SnapshotBuilder()
    builder.reads_dumps = True

    read_document(Document("f.yaml", text.encode()), builder)

    (item,) = builder.snapshot().all(Pod).values()
    assert item.spec.host_network is True
    assert item.spec.node_selector == {"ssd": "yes"}
    assert item.labels == {"debug": "on"}


def test_unknown_fields_are_ignored() -> None:
    text = json.dumps({**pod("a"), "spec": {"invented": [1, {"x": None}]}, "more": 1})

    assert names(read(text)) == {"Pod": ["default/a"]}


def test_objects_know_their_lines() -> None:
    json_text = '{"items": [\n' + json.dumps(pod("a")) + ",\n\n" + json.dumps(pod("b")) + "]}"
    yaml_text = "kind: Pod\nmetadata: {name: a}\n---\nkind: Pod\nmetadata: {name: b}\n"

    assert read(json_text).sources == {
        (Pod, "default/a"): Source("f.json", 2, 1),
        (Pod, "default/b"): Source("f.json", 4, 1),
    }
    assert read(yaml_text, "f.yaml").sources == {
        (Pod, "default/a"): Source("f.yaml", 1, 1),
        (Pod, "default/b"): Source("f.yaml", 4, 1),
    }


def test_equal_items_have_their_own_lines() -> None:
    text = f'{{"items": [\n{json.dumps(pod("a"))},\n{json.dumps(pod("a"))}]}}'

    assert read(text).sources == {(Pod, "default/a"): Source("f.json", 3, 1)}


def test_the_last_duplicate_wins_and_is_reported() -> None:
    snapshot = read(json.dumps([pod("a"), pod("b"), pod("a", labels={"x": "y"}), pod("b")]))

    assert snapshot.all(Pod)["default/a"].labels == {"x": "y"}
    assert snapshot.notes == (
        "1 object read twice with different content, using the last one: "
        "Pod default/a (f.json, line 1; f.json, line 1)",
    )


def test_skipped_objects_are_counted() -> None:
    endpoints = {"apiVersion": "v1", "kind": "Endpoints", "metadata": {"name": "i"}}
    role = {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role"}
    secret = {"apiVersion": "v1", "kind": "Secret"}

    builder = SnapshotBuilder()
    builder.reads_dumps = True
    dump = json.dumps([endpoints, pod("a"), role, endpoints, secret, {"x": 1}])
    read_document(Document("f.json", dump.encode()), builder)

    assert builder.snapshot().notes == (
        "skipped 1 document without a kind",
        "skipped 3 objects that kschedx does not read: 2 Endpoints, 1 Role",
    )


MISTAKES: dict[str, tuple[str, str | bytes, str, str]] = {
    "an empty file": ("f.json", " \n", "empty-file", "f.json: empty"),
    "JSON that ends too early": (
        "f.json",
        '{"kind": "Pod",\n  "metadata": {',
        "not-json",
        "f.json, line 2, column 16: not JSON: the text ends too early",
    ),
    "JSON with a typing error": (
        "f.json",
        '{\n  "kind": "Pod",\n  "x": tru\n}',
        "not-json",
        "f.json, line 3, column 9: not JSON: invalid character",
    ),
    "text after a JSON document": (
        "f.json",
        "{}\n}",
        "not-json",
        "f.json, line 2, column 2: not JSON: trailing characters",
    ),
    "a number beyond all bounds": (
        "f.json",
        json.dumps(pod("a"))[:-1] + ', "spec": {"priority": 1e999}}',
        "wrong-type",
        "f.json, line 1: Pod a: spec.priority: expected an integer, found a number with too many "
        "digits",
    ),
    "nesting without end": (
        "f.json",
        '{"a":' * 100_000,
        "nested-too-deep",
        "f.json: nested too deep",
    ),
    "text": (
        "notes.txt",
        "remember the milk",
        "not-an-object",
        "notes.txt, line 1: this is text, not a Kubernetes object",
    ),
    "an object without a kind": (
        "values.yaml",
        "# values\nreplicas: 3\n",
        "no-kind",
        "values.yaml, line 2: not a Kubernetes object: it has no kind",
    ),
    "JSON without a kind": (
        "package.json",
        '{"name": "x"}',
        "no-kind",
        "package.json, line 1: not a Kubernetes object: it has no kind",
    ),
    "an object without a name": (
        "f.yaml",
        "---\nkind: Pod\nspec: {}\n",
        "no-name",
        "f.yaml, line 2: a Pod without metadata.name",
    ),
    "a dump in the internal format": (
        "nodes.json",
        '{"selfLink": "/api/v1/nodes", "Items": []}',
        "no-kind",
        "nodes.json, line 1: this dump is in the internal format of an old kubectl",
    ),
    "a namespace with a slash": (
        "f.yaml",
        "kind: Pod\nmetadata: {name: a, namespace: b/c}\n",
        "invalid-name",
        'f.yaml, line 1: a Pod in "b/c", which is no valid namespace',
    ),
    "a template": (
        "f.yaml",
        "{{- if .Values.on }}\nkind: Pod\n{{- end }}\n",
        "template-not-rendered",
        "f.yaml, line 1: this is a template, not YAML",
    ),
    "kubectl's table": (
        "f",
        "NAMESPACE   NAME   READY   STATUS    RESTARTS      AGE\nx   y   1/1   Running   0   1d\n",
        "kubectl-table",
        "f: this is a table, which lacks most fields",
    ),
    "kubectl's table of nodes": (
        "f",
        "NAME   STATUS   ROLES           AGE   VERSION\nn   Ready   <none>   1d   v1.35.4\n",
        "kubectl-table",
        "f: this is a table, which lacks most fields",
    ),
    "kubectl describe": (
        "f",
        "Name:         web-0\nNamespace:    prod\n",
        "kubectl-describe",
        "f: this is the output of kubectl describe",
    ),
    "kubectl's nothing": (
        "f",
        "No resources found in default namespace.\n",
        "no-resources",
        "f: kubectl found no resources",
    ),
    "kubectl's error": (
        "f",
        'Error from server (NotFound): pods "x" not found\n',
        "kubectl-failed",
        "f: this is an error message of kubectl",
    ),
    "a refusal of the API server": (
        "f.json",
        '{"kind": "Status", "apiVersion": "v1", "status": "Failure",\n'
        ' "message": "pods \\"x\\" not found", "reason": "NotFound", "code": 404}',
        "refused-by-server",
        'f.json, line 1: this is an error of the API server: pods "x" not found',
    ),
    "a refusal in YAML": (
        "f.yaml",
        "apiVersion: v1\nkind: Status\nreason: Forbidden\n",
        "refused-by-server",
        "f.yaml, line 1: this is an error of the API server: Forbidden",
    ),
    "a quantity that is none": (
        "f.json",
        json.dumps(
            {**pod("a"), "spec": {"containers": [{"resources": {"requests": {"cpu": "1x"}}}]}}
        ),
        "not-a-quantity",
        "f.json, line 1: Pod a: spec.containers[0].resources.requests.cpu: '1x' is not a quantity",
    ),
    "a quantity of a resource with dots": (
        "f.yaml",
        "kind: Node\nmetadata: {name: 'n'}\nstatus: {capacity: {nvidia.com/gpu: 1 each}}\n",
        "not-a-quantity",
        "f.yaml, line 1: Node n: status.capacity[nvidia.com/gpu]: '1 each' is not a quantity",
    ),
    "an unquoted number": (
        "f.yaml",
        "---\nkind: Pod\nmetadata: {name: a, namespace: prod, labels: {ok: 'x', gen: 3}}\n",
        "wrong-type",
        "f.yaml, line 2: Pod prod/a: metadata.labels.gen: expected a string, found a number",
    ),
    "an unquoted boolean": (
        "f.yaml",
        "kind: Pod\nmetadata: {name: a, annotations: {x.y/z: true}}\n",
        "wrong-type",
        "f.yaml, line 1: Pod a: metadata.annotations[x.y/z]: expected a string, found a boolean",
    ),
    "an object for a list": (
        "f.json",
        json.dumps({**pod("a"), "spec": {"containers": {"name": "c"}}}),
        "wrong-type",
        "f.json, line 1: Pod a: spec.containers: expected a list, found an object",
    ),
    "a text for a number": (
        "f.json",
        json.dumps({**pod("a"), "spec": {"priority": "high", "affinity": None}}),
        "wrong-type",
        "f.json, line 1: Pod a: spec.priority: expected an integer, found a string",
    ),
    "a list for an object": (
        "f.json",
        json.dumps([{"apiVersion": "v1", "kind": "Pod", "metadata": []}]),
        "wrong-type",
        "f.json, line 1: Pod: metadata: expected an object, found a list",
    ),
}


@pytest.mark.parametrize(
    ("name", "content", "code", "message"), MISTAKES.values(), ids=MISTAKES.keys()
)
def test_common_mistake_gets_its_error_code_and_message(
    name: str, content: str | bytes, code: str, message: str
) -> None:
    with pytest.raises(KschedxError) as refused:
        read(content, name)

    assert (refused.value.code, refused.value.message) == (code, message)
    assert refused.value.exit_code == 3


def test_incomplete_json_has_a_hint() -> None:
    with pytest.raises(KschedxError) as refused:
        read('{"kind": "Pod",', "f.json")

    assert refused.value.hint == "was the command that wrote it interrupted?"


@pytest.mark.parametrize("content", ["", "# nothing\n", "replicas: 3\n", "text", '{"name": "x"}'])
def test_other_files_in_a_folder_are_skipped(content: str) -> None:
    assert names(read(content, "values.yaml", discovered=True)) == {}


def test_negative_and_huge_quantities_are_valid() -> None:
    text = json.dumps({**pod("a"), "spec": {"overhead": {"cpu": "-1", "memory": "123456789E"}}})

    assert names(read(text)) == {"Pod": ["default/a"]}


VERSIONS: dict[str, tuple[list[str], str | None]] = {
    "no nodes": ([], None),
    "nodes that do not say": (["", "unknown"], None),
    "the newest kubelet": (["v1.9.11", "v1.35.4-gke.1", "v1.34.7", "v1.35.10"], "v1.35.10"),
}


@pytest.mark.parametrize(("kubelets", "version"), VERSIONS.values(), ids=VERSIONS.keys())
def test_version_is_that_of_the_newest_kubelet(kubelets: list[str], version: str | None) -> None:
    nodes = [
        {
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {"name": f"n{index}"},
            "status": {"nodeInfo": {"kubeletVersion": kubelet}},
        }
        for index, kubelet in enumerate(kubelets)
    ]

    assert read(json.dumps([pod("a"), *nodes])).version == version


@pytest.mark.parametrize("form", ["JSON", "YAML"])
def test_annotations_of_a_list_describe_the_snapshot(form: str) -> None:
    text = json.dumps(
        {
            "apiVersion": "v1",
            "kind": "List",
            "metadata": {
                "annotations": {
                    "kschedx.io/kubernetes-version": "v1.36.1",
                    "kschedx.io/taken-at": "2026-03-09T11:02:10Z",
                    "kschedx.io/complete": "true",
                    "kschedx.io/unread": "CSINode, StorageClass",
                    "kschedx.io/other": 3,
                }
            },
            "items": [pod("a")],
        }
    )
    snapshot = read(text) if form == "JSON" else read(f"---\n{text}", "f.yaml")

    assert snapshot.version == "v1.36.1"
    assert snapshot.taken_at == "2026-03-09T11:02:10Z"
    assert snapshot.coverage.complete
    assert snapshot.coverage.unreadable_kinds == {"CSINode", "StorageClass"}
    assert not snapshot.was_read(Node) or snapshot.coverage.complete
