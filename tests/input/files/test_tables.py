"""Large snapshots: tables give the same objects and answers, and damaged ones are refused."""

import json
import random
from pathlib import Path
from typing import Any

import pytest
import yaml

from kschedx.base.errors import KschedxError
from kschedx.cli.main import run
from kschedx.input.files.load import read_files
from kschedx.input.files.save import (
    encode_snapshot,
    with_short_digests,
    write_snapshot_file,
)
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.snapshot.snapshot import Snapshot
from tests import every_field
from tests.builders import node, pod, snapshot

Captured = pytest.CaptureFixture[str]
IMAGE = "app@sha256:" + "0123456789abcdef" * 4


@pytest.fixture(autouse=True)
def every_cluster_is_large(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr("kschedx.answers.take_snapshot.LARGE_PODS", 0)
    monkeypatch.chdir(tmp_path)


def read(text: str, max_bytes: int = 1 << 30) -> Snapshot:
    Path("s.json").write_text(text)
    return read_files(["s.json"], max_bytes=max_bytes)


def with_tables(cluster: Snapshot) -> str:
    return b"".join(encode_snapshot(cluster, with_tables=True)).decode()


def output(command: str, capsys: Captured) -> str:
    assert run(command.split()) in (0, 1)
    return capsys.readouterr().out


@pytest.mark.parametrize("seed", range(10))
def test_every_field_comes_back_in_the_same_order(seed: int) -> None:
    draw = random.Random(seed)
    objects = every_field.Objects(lambda _: draw.choice("aä\x1b"), lambda _: draw.random() < 0.7)
    kinds = [objects.one(kind) for kind in ("core.v1.Pod", "core.v1.Node") * 6]
    items = [
        {**item, "metadata": {**item["metadata"], "name": f"o{draw.random()}"}}
        for item in draw.choices(kinds, k=10 + 10 * seed)
    ]
    before = read(json.dumps(items))

    after = read(with_tables(before))

    for kind in (Pod, Node):
        assert list(after.objects[kind].items()) == list(before.objects[kind].items())


@pytest.mark.parametrize(
    "dump", [yaml.safe_dump, json.JSONEncoder(sort_keys=True, indent=1).encode]
)
def test_reformatted_file_gives_the_same_objects(dump: Any) -> None:
    before = read_files(["example:pending"])

    assert read(dump(json.loads(with_tables(before)))).objects == before.objects


def test_a_kind_without_objects_needs_no_table() -> None:
    assert read(with_tables(snapshot(pod()))).objects == snapshot(pod()).objects


@pytest.mark.parametrize("option", ["", "--redact"])
@pytest.mark.parametrize("command", ["why", "verify", "simulate-upgrade --all"])
def test_snapshot_with_tables_gives_the_same_answers_as_a_plain_one(
    command: str, option: str, capsys: Captured
) -> None:
    assert "use --plain" in output(f"snapshot t.json -f example:pending {option}", capsys)
    output(f"snapshot p.json -f example:pending --plain {option}", capsys)

    assert "PodTable" in Path("t.json").read_text()
    assert "PodTable" not in Path("p.json").read_text()
    compact = output(f"{command} -f t.json", capsys)
    Path("p.json").replace("t.json")  # an answer repeats the file's name in its hints
    assert compact == output(f"{command} -f t.json", capsys)


def table(spec: Any, names: Any = ("a", "b")) -> str:
    fields = {"metadata": {"fields": {"name": {"values": names}}}, "spec": {"fields": spec}}
    item = {"apiVersion": "kschedx.io/v1", "kind": "PodTable", "objects": {"fields": fields}}
    return json.dumps([item])


DAMAGED: dict[str, Any] = {
    "too few values": {"nodeName": {"values": ["n1"]}},
    "no values": {"nodeName": {}},
    "a number as a name": {"nodeName": {"values": [1, 2]}},
    "a pick without a value": {"nodeName": {"values": ["n1"], "picks": [0, 1]}},
    "a huge pick": {"nodeName": {"values": ["n1", "n2"], "picks": [0, 10**9]}},
    "a negative pick": {"nodeName": {"values": ["n1", "n2"], "picks": [0, -1]}},
    "fields of a text": {"nodeName": {"fields": {"a": {"values": [1, 2]}}}},
    "too many items": {"volumes": {"lengths": [0, 1], "items": {"values": [{}, {}]}}},
    "a huge list": {"volumes": {"lengths": [10**9], "items": {}, "picks": [0, 0]}},
    "an unknown encoding": {"nodeName": {"values": ["a", "b"], "prefix": "n"}},
    "an invalid quantity": {"resources": {"values": [{"requests": {"cpu": "x"}}, None]}},
}


@pytest.mark.parametrize("spec", DAMAGED.values(), ids=DAMAGED)
def test_a_damaged_table_is_refused(spec: Any) -> None:
    with pytest.raises(KschedxError, match=r"s\.json: the table of pods is invalid: "):
        read(table(spec))


@pytest.mark.parametrize("change", [{"apiVersion": "kschedx.io/v2"}, {"objects": {}}])
def test_pods_are_never_skipped_silently(change: dict[str, Any]) -> None:
    (item,) = json.loads(table({"nodeName": {"values": ["n1", "n2"]}}))

    with pytest.raises(KschedxError, match="the table of pods is invalid"):
        read(json.dumps([item | change]))


@pytest.mark.parametrize(
    ("fields", "count"),
    [({"name": {"values": ["x" * 100]}}, 100), ({"ports": {"lengths": [0], "items": {}}}, 1000)],
)
def test_each_use_of_a_value_counts_towards_the_limit(fields: Any, count: int) -> None:
    items = {"fields": fields, "picks": [0] * count}
    containers = {"lengths": [count], "items": items, "picks": [0] * 200}
    text = table({"containers": containers}, [f"p{n}" for n in range(200)])

    assert len(read(text).all(Pod)) == 200
    with pytest.raises(KschedxError, match="too much text"):
        read(text, max_bytes=1 << 20)


def holder(*images: str) -> Node:
    return node(status={"images": [{"names": images, "sizeBytes": 10**9}]})


def user(image: str) -> Pod:
    return pod("new", spec={"containers": [{"name": "c", "image": image}]})


def test_only_digests_that_are_unused_and_unambiguous_are_shortened() -> None:
    kept = f"used-{IMAGE}", f"twin-{IMAGE}", f"twin-{IMAGE[:-1]}0", "app:1"

    short = with_short_digests(snapshot(holder(IMAGE, *kept), user(kept[0])))

    assert short.all(Node)["n1"] == holder("app@sha256:0123456789ab", *kept)


@pytest.mark.parametrize("option", ["", "--scheduler legacy --scheduler-config policy.json"])
def test_a_new_pod_finds_an_image_with_a_short_digest(option: str, capsys: Captured) -> None:
    priorities = [{"name": "ImageLocalityPriority", "weight": 1}]
    policy = {"apiVersion": "v1", "kind": "Policy", "priorities": priorities}
    Path("policy.json").write_text(json.dumps(policy))
    cluster = snapshot(holder(IMAGE), node("n2"))
    write_snapshot_file(encode_snapshot(snapshot(user(IMAGE))), Path("new.json"))

    def scores(saved: Snapshot) -> str:
        write_snapshot_file(encode_snapshot(saved), Path("s.json"))
        return output(f"score new -f s.json --with new.json -o json {option}", capsys)

    assert scores(with_short_digests(cluster)) == scores(cluster)
    assert scores(cluster) != scores(snapshot(holder("other:1"), node("n2")))


def test_redaction_keeps_a_short_digest_and_the_full_one_together() -> None:
    cluster = with_short_digests(snapshot(holder(IMAGE), node("n2")))
    write_snapshot_file(encode_snapshot(cluster.with_objects([user(IMAGE)])), Path("s.json"))

    assert run(["snapshot", "public.json", "--redact", "-f", "s.json"]) == 0
