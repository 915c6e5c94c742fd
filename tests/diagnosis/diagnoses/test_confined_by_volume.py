"""If a volume leaves only nodes that fail for one reason, the first lines give that reason."""

import json

import pytest

from tests.diagnosis.diagnoses.storage_cases import ZONE, bound, node, pod, volume
from tests.questions import ask

LABELS = {"labels": {"app": "db"}}
TERM = {"labelSelector": {"matchLabels": {"app": "db"}}, "topologyKey": ZONE}
APART = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [TERM]}}


@pytest.mark.parametrize(
    ("count", "subject"), [(1, "a0 is"), (2, "a0 and a1 are"), (3, "3 nodes are")]
)
def test_the_first_row_on_nodes_names_the_avoided_pod(tmp_path, count, subject):
    items = [
        *(node(f"a{number}", {ZONE: "a"}) for number in range(count)),
        node("b0", {ZONE: "b"}),
        pod(metadata=LABELS, affinity=APART),
        pod("db-1", metadata=LABELS, volumes=[], nodeName="a0", phase="Running"),
        bound(),
        volume(ZONE, "a"),
    ]
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    out = ask("why", "default/db-0", "-f", str(path), "--complete", "-o", "json").out
    [found] = json.loads(out)["explanations"]

    assert found["diagnosis"]["code"] == "volume-in-zone"
    assert "anti-affinity" in found["diagnosis"]["reason"]
    nodes = next(row for row in found["diagnosis"]["rows"] if row["label"] == "Nodes")
    assert nodes["text"].startswith(subject)
    assert "pod db-1" in nodes["text"]
    assert not nodes["isDetail"]


def test_reason_names_the_cordoned_node_in_the_zone_of_the_volume(tmp_path):
    nodes = node("a0", {ZONE: "a"}, unschedulable=True), node("b0", {ZONE: "b"})
    items = [*nodes, pod(), bound(), volume(ZONE, "a")]
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))

    out = ask("why", "default/db-0", "-f", str(path), "--complete", "-o", "json").out

    [found] = json.loads(out)["explanations"]
    assert found["diagnosis"]["reason"].endswith("the only node there, a0, is cordoned")
