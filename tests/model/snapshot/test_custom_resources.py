"""Operators' custom resources are read from files, with only the fields of the table."""

import json

from kschedx.input.files.load import read_files
from kschedx.input.files.save import encode_snapshot, trim_snapshot
from kschedx.model.api.volcano import Queue
from kschedx.model.snapshot.custom_resources import TYPES
from tests.builders import with_coverage

RESOURCES = """
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata: {name: pg, namespace: db}
spec:
  instances: 3
  enablePDB: false
  primaryUpdateMethod: switchover
  resources: {requests: {cpu: 2}}
  affinity: {tolerations: 7}
  bootstrap: {initdb: {postInitSQL: [hunter2]}}
---
apiVersion: cluster.x-k8s.io/v1beta1
kind: Cluster
metadata: {name: other, namespace: db}
---
apiVersion: elasticsearch.k8s.elastic.co/v1
kind: Elasticsearch
metadata: {name: logs, namespace: db}
spec:
  version: 9.1.0
  nodeSets:
  - name: hot
    count: 2
    config: {password: hunter2, node.roles: [data, hunter2]}
    podTemplate:
      spec:
        containers: [{name: elasticsearch, env: [{name: PASSWORD, value: hunter2}]}]
"""


def _read(tmp_path, text):
    (tmp_path / "cluster.yaml").write_text(text)
    return read_files([str(tmp_path / "cluster.yaml")])


def test_only_the_fields_of_the_table_are_kept(tmp_path):
    snapshot = _read(tmp_path, RESOURCES)
    cluster = snapshot.custom_resource("postgresql.cnpg.io", "Cluster", "db", "pg")
    assert cluster.value("resources.requests.cpu") == 2
    assert cluster.value("enablePDB", default=True) is False
    assert cluster.value("primaryUpdateStrategy", "unsupervised") == "unsupervised"
    assert cluster.unreadable_paths() == ["spec.affinity.tolerations"]
    assert "hunter2" not in repr(snapshot)


def test_kinds_are_told_apart_by_group(tmp_path):
    snapshot = _read(tmp_path, RESOURCES)
    assert snapshot.custom_resource("postgresql.cnpg.io", "Cluster", "db", "other") is None
    assert snapshot.custom_resource("cluster.x-k8s.io", "Cluster", "db", "other") is None


def test_a_saved_resource_keeps_its_form_and_is_read_again(tmp_path):
    snapshot = _read(tmp_path, RESOURCES)
    saved = b"".join(encode_snapshot(trim_snapshot(snapshot))).decode()
    specs = {item["kind"]: item["spec"] for item in json.loads(saved)["items"]}
    template = {"spec": {"containers": [{"name": "elasticsearch"}]}}
    assert specs["Elasticsearch"] == {
        "version": "9.1.0",
        "nodeSets": [
            {"name": "hot", "count": 2, "podTemplate": template, "config": {"node.roles": ["data"]}}
        ],
    }
    assert _read(tmp_path, saved).objects == snapshot.objects


def test_a_snapshot_saved_before_a_kind_was_known_has_not_read_it(tmp_path):
    clusters = TYPES["postgresql.cnpg.io", "Cluster"]
    node = "{apiVersion: v1, kind: Node, metadata: {name: n1}}"
    annotations = "{kschedx.io/complete: 'true', kschedx.io/unread: ''}"
    old = _read(
        tmp_path, f"{{kind: List, metadata: {{annotations: {annotations}}}, items: [{node}]}}"
    )

    def saved_again(snapshot):
        return _read(tmp_path, b"".join(encode_snapshot(trim_snapshot(snapshot))).decode())

    assert (old.was_read(clusters), old.was_read(Queue), old.coverage.unreadable_kinds) == (
        False,
        True,
        frozenset(),
    )
    assert not saved_again(old).was_read(clusters)
    assert saved_again(with_coverage(old, unrequested_kinds=frozenset())).was_read(clusters)
