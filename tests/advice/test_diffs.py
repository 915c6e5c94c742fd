"""Diffs show a change as the YAML that a person would write."""

from pathlib import Path

import pytest

from kschedx.advice.kubectl.diffs import diff_of
from kschedx.input.files.settings_file import read_value
from kschedx.model.api.json_patch import patched_document

A, B = {"name": "a", "resources": {"requests": {"cpu": "2"}}}, {"name": "b"}
LOWER = {"name": "a", "resources": {"requests": {"cpu": "500m"}}}


@pytest.mark.parametrize(
    ("before", "after", "path", "lines"),
    [
        (
            {"containers": [A, B]},
            {"containers": [LOWER, B]},
            "spec.containers[a].resources.requests",
            ['- cpu: "2"', "+ cpu: 500m"],
        ),
        (
            {},
            {"tolerations": [{"key": "a", "operator": "Equal", "value": "true"}]},
            "spec",
            ["+ tolerations:", '+ - {key: a, value: "true"}'],
        ),
        (
            {"initContainers": [A, B]},
            {"initContainers": [B, A]},
            "spec",
            ["  initContainers:", "+ - name: b", "  - name: a", "- - name: b"],
        ),
        (
            {"tolerations": [{"operator": "Exists"}]},
            {"tolerations": [{"key": "a", "operator": "Exists"}]},
            "spec",
            ["  tolerations:", "- - {operator: Exists}", "+ - {key: a, operator: Exists}"],
        ),
        ({"affinity": {"a": ["x" * 100]}}, {}, "spec", ["- affinity: ..."]),
    ],
)
def test_diff_has_only_the_changed_fields(before, after, path, lines) -> None:
    diff = diff_of("Pod p", before, after, "spec")

    assert (diff.path, list(diff.lines)) == (path, lines)


@pytest.mark.parametrize(
    "text", ["", "no", "Off", "null", "4", "1e3", "0x1", "1Gi", "25%", "a: b", "a #b", "a,b", "-a"]
)
def test_yaml_reads_an_added_text_as_that_text(tmp_path: Path, text: str) -> None:
    (line,) = diff_of("Pod p", {}, {"value": text}).lines
    path = tmp_path / "diff.yaml"
    path.write_text(line[1:])

    assert read_value(str(path)) == {"value": text}


def test_patch_of_a_missing_field_gives_no_document() -> None:
    assert patched_document({"a": [1]}, [{"op": "add", "path": "/a/-", "value": 2}]) == {
        "a": [1, 2]
    }
    assert patched_document({"a": [1]}, [{"op": "remove", "path": "/b/0"}]) is None
