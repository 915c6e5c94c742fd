import gzip
import io
import json
import sys
from pathlib import Path
from typing import Any

import pytest

from kschedx.base.errors import KschedxError
from kschedx.input.files.load import read_files
from kschedx.input.files.sources import example_names
from kschedx.model.api.devices import ResourceClaim, ResourceSlice
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release, parse_release
from kschedx.model.api.scheduling import PriorityClass
from kschedx.model.snapshot.snapshot import Source
from kschedx.replay.apiserver.with_without import apply_with_without
from tests.loading import load

RELEASE = Release(35)


def pod(name: str, **spec: Any) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


def node(name: str, version: str = "v1.34.2") -> dict[str, Any]:
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": name},
        "status": {"nodeInfo": {"kubeletVersion": version}},
    }


def priority_class(value: int) -> dict[str, Any]:
    return {
        "apiVersion": "scheduling.k8s.io/v1",
        "kind": "PriorityClass",
        "metadata": {"name": "high"},
        "value": value,
    }


def written(path: Path, *objects: dict[str, Any]) -> str:
    path.write_text(json.dumps(list(objects)))
    return str(path)


def test_several_sources_become_one_snapshot(tmp_path: Path) -> None:
    first = written(tmp_path / "a.json", pod("a"), pod("b"), node("n"))
    second = written(tmp_path / "b.json", pod("b", nodeName="n"), pod("c"))
    snapshot = load([first, second], release=RELEASE)

    assert list(snapshot.all(Pod)) == ["default/a", "default/b", "default/c"]
    assert snapshot.all(Pod)["default/b"].spec.node_name == "n"
    assert snapshot.notes == (
        "1 object read twice with different content, using the last one: "
        f"Pod default/b ({first}, line 1; {second}, line 1)",
    )
    assert snapshot.sources[Pod, "default/b"] == Source(second, 1, 2)


def test_folder_is_loaded_as_one_snapshot(tmp_path: Path) -> None:
    (tmp_path / "nested").mkdir()
    written(tmp_path / "a.json", pod("a"))
    (tmp_path / "nested" / "b.yaml.gz").write_bytes(gzip.compress(json.dumps(pod("b")).encode()))
    (tmp_path / "values.yaml").write_text("replicas: 3\n")
    snapshot = load([str(tmp_path)], release=RELEASE)

    assert list(snapshot.all(Pod)) == ["default/a", "default/b"]
    assert snapshot.notes == ("skipped 1 document without a kind",)


@pytest.mark.parametrize("name", example_names())
def test_examples_load_without_a_note(name: str) -> None:
    snapshot = load([f"example:{name}"], release=RELEASE)

    assert snapshot.all(Pod)
    assert snapshot.all(Node) or snapshot.coverage.only_namespaces
    assert snapshot.notes == ()


def test_added_objects_replace_existing_ones_without_a_note(tmp_path: Path) -> None:
    base = written(tmp_path / "a.json", pod("a"), pod("b"), node("n"))
    more = written(tmp_path / "b.json", pod("a", nodeName="n"), node("n2"))
    snapshot = load([base], with_sources=[more], release=RELEASE)

    assert list(snapshot.all(Pod)) == ["default/a", "default/b"]
    assert snapshot.all(Pod)["default/a"].spec.node_name == "n"
    assert list(snapshot.all(Node)) == ["n", "n2"]
    assert snapshot.notes == ()


def test_added_objects_pass_admission(tmp_path: Path) -> None:
    base = written(tmp_path / "a.json", priority_class(7), node("n"))
    more = written(tmp_path / "b.json", pod("a", priorityClassName="high"))
    (added,) = load([base], with_sources=[more], release=RELEASE).all(Pod).values()

    assert added.spec.priority == 7


def test_objects_are_removed_before_admission(tmp_path: Path) -> None:
    base = written(tmp_path / "a.json", priority_class(7), pod("a", priorityClassName="high"))
    snapshot = load([base], without=[(PriorityClass, "high")], release=RELEASE)

    assert snapshot.all(Pod)["default/a"].spec.priority is None
    assert not snapshot.all(PriorityClass)


def test_removing_an_unknown_object_is_an_error_with_a_hint(tmp_path: Path) -> None:
    snapshot = read_files([written(tmp_path / "a.json", pod("api-7"))])

    with pytest.raises(KschedxError) as refused:
        apply_with_without(snapshot, without=[(Pod, "default/api-6")])

    assert refused.value.code == "no-such-object"
    assert refused.value.message == "cannot remove Pod default/api-6: not found"
    assert refused.value.hint == "did you mean pod/default/api-7?"


def test_the_release_can_depend_on_the_files(tmp_path: Path) -> None:
    source = written(tmp_path / "a.json", pod("a", resources={"limits": {"cpu": "1"}}), node("n"))
    asked: list[str | None] = []

    def release(version: str | None) -> Release:
        asked.append(version)
        return parse_release("1.30")

    snapshot = load([source], release=release)
    resources = snapshot.all(Pod)["default/a"].spec.resources

    assert asked == ["v1.34.2"]
    assert resources is not None
    assert resources.requests == {}


@pytest.mark.parametrize("complete", [False, True])
def test_kind_without_objects_counts_as_read_only_if_complete(
    tmp_path: Path, complete: bool
) -> None:
    snapshot = load([written(tmp_path / "a.json", pod("a"))], complete=complete, release=RELEASE)

    assert snapshot.was_read(Pod)
    assert snapshot.was_read(Node) is complete


@pytest.mark.parametrize(("node_name", "read"), [("", True), ("n", False)])
def test_device_kinds_count_as_unread_if_claims_of_a_running_pod_are_missing(
    tmp_path: Path, node_name: str, read: bool
) -> None:
    """So files without any do not hold everything, whatever --complete says."""
    claims = [{"name": "gpu", "resourceClaimName": "gpu"}]
    source = written(tmp_path / "a.json", pod("a", nodeName=node_name, resourceClaims=claims))
    snapshot = load([source], release=RELEASE, complete=True)

    assert snapshot.was_read(ResourceClaim) == snapshot.was_read(ResourceSlice) == read
    assert snapshot.was_read(Node)


def test_a_complete_list_with_another_file_is_complete(tmp_path: Path) -> None:
    whole = tmp_path / "whole.json"
    whole.write_text(
        json.dumps(
            {
                "apiVersion": "v1",
                "kind": "List",
                "metadata": {"annotations": {"kschedx.io/complete": "true"}},
                "items": [pod("a")],
            }
        )
    )
    snapshot = load([str(whole), written(tmp_path / "a.json", pod("b"))], release=RELEASE)

    assert snapshot.was_read(Node)


def test_input_without_a_relevant_object_is_an_error(tmp_path: Path) -> None:
    source = written(
        tmp_path / "a.json",
        {"apiVersion": "v1", "kind": "ConfigMap"},
        {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress"},
    )

    with pytest.raises(KschedxError) as refused:
        load([source], release=RELEASE)

    assert refused.value.code == "empty-snapshot"
    assert refused.value.message == (
        f"{source}: no object that affects scheduling "
        "(skipped 1 object that kschedx does not read: 1 Ingress)"
    )


def test_empty_list_of_sources_is_an_error() -> None:
    with pytest.raises(KschedxError, match="no file: no object that affects scheduling"):
        load([], release=RELEASE)


def test_snapshot_is_loaded_from_standard_input(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(json.dumps(pod("a")).encode())))

    assert list(load(["-"], release=RELEASE).all(Pod)) == ["default/a"]


def test_only_the_first_notes_are_shown(tmp_path: Path) -> None:
    pods = [pod(f"p{index}", priorityClassName="x") for index in range(25)]
    notes = load([written(tmp_path / "a.json", *pods)], release=RELEASE).notes

    assert len(notes) == 11
    assert notes[-1] == "and 15 more notes"
