"""action.yml: its inputs may come from a pull request, which must not switch off the check."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from kschedx.input.files.settings_file import read_value
from tests.cli.action import ACTION, act
from tests.findings.sets import COMPLETE, node, workload

OFF = "check: {failOn: never}\n"


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    """A pull request whose Deployment fits no node, and whose settings accept that."""
    checkout = tmp_path / "checkout"
    checkout.mkdir()
    (tmp_path / "cluster.yaml").write_text(COMPLETE + node("a"))
    (tmp_path / "base.yaml").write_text(OFF)
    (checkout / "web.yaml").write_text(workload("Deployment", "web", 1, "9"))
    (checkout / "fine.yaml").write_text(workload("Deployment", "fine", 1, "1"))
    (checkout / ".kschedx.yaml").write_text(OFF)
    (checkout / "evil.yaml").write_text(OFF)
    return checkout


def test_the_settings_of_the_checkout_are_ignored_without_a_base(checkout: Path) -> None:
    assert act(checkout, manifests="fine.yaml\nweb.yaml\n", page="report")[0] == 1

    page = (checkout.parent / "kschedx-check.html").read_text()
    assert "web.yaml:" in page


def test_glob_patterns_of_manifests_are_expanded(checkout: Path) -> None:
    (checkout / "with space.yaml").write_text(workload("Deployment", "other", 1, "9"))

    code, output = act(checkout, manifests="w*.yaml", base="we?.yaml")

    assert (code, re.findall(r"::error .*?file=([^,]+)", output)) == (1, ["with space.yaml"])


def test_a_check_that_cannot_run_leaves_no_empty_reports(checkout: Path) -> None:
    code, output = act(checkout, manifests="deploy/*.yaml", sarif="out.sarif", page="report")

    assert code == 3
    assert "deploy/*.yaml: no such file or folder" in output
    assert [*checkout.glob("*.sarif"), *checkout.parent.glob("*.html")] == []


def test_action_keeps_the_python_of_the_workflow_and_tolerates_failed_uploads() -> None:
    python, _, _, first, second = read_value(str(ACTION))["runs"]["steps"]

    assert python["with"]["update-environment"] is False
    assert first["continue-on-error"] is second["continue-on-error"] is True
    assert first["with"]["name"] != second["with"]["name"]


def test_settings_are_read_from_a_named_file(checkout: Path) -> None:
    assert act(checkout, manifests="web.yaml", config="../base.yaml")[0] == 0


def test_a_file_name_is_never_an_option(checkout: Path) -> None:
    code, output = act(checkout, manifests="web.yaml --config=evil.yaml")

    assert code == 3
    assert "--config=evil.yaml: no such file or folder" in output


@pytest.mark.parametrize(("inputs", "code"), [({"no-cluster": "true", "nodes": "2"}, 0), ({}, 2)])
def test_no_snapshot_is_needed_only_with_no_cluster(
    checkout: Path, inputs: dict, code: int
) -> None:
    assert act(checkout, manifests="web.yaml", snapshot="", **inputs)[0] == code
