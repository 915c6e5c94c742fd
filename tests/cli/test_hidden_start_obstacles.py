"""A template that is stored, but has never had a running pod, may be unable to start."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.cli.revisions import (
    LISTED,
    config_map,
    deployment,
    item,
    surroundings,
    template,
    text_of,
)
from tests.questions import Answer, ask, ask_about

MISSING = "it needs ConfigMap tuning, which does not exist"
CORRECT_ACCOUNT = "kubectl set serviceaccount deployment/web runner -n prod"
CREATE_ACCOUNT = "kubectl create serviceaccount runer -n prod"
TUNING = {"envFrom": [{"configMapRef": {"name": "tuning"}}]}


STUCK = deployment(template(), template("runer", **TUNING))
STARTED_WITH_IT = deployment(template(**TUNING), template("runer", image="app:2", **TUNING))


def test_partial_repair_is_stuck_at_the_missing_config_map(tmp_path: Path) -> None:
    text = text_of(ask_about(tmp_path, [*STUCK, *LISTED], "try", CORRECT_ACCOUNT))
    assert text.startswith("Stuck:")
    assert MISSING in text


def test_repair_of_the_surroundings_leaves_the_workload_stuck(tmp_path: Path) -> None:
    text = text_of(ask_about(tmp_path, [*STUCK, *LISTED], "try", CREATE_ACCOUNT))
    assert "stays stuck" in text
    assert MISSING in text


def test_old_ready_pods_do_not_vouch_for_a_new_invalid_image(tmp_path: Path) -> None:
    objects = deployment(template(), template("runer", image="app:"))
    text = text_of(ask_about(tmp_path, objects, "try", CORRECT_ACCOUNT))
    assert text.startswith("Stuck:")
    assert "has no valid name" in text


@pytest.mark.parametrize("command", [CORRECT_ACCOUNT, CREATE_ACCOUNT])
@pytest.mark.parametrize(
    "objects",
    [
        pytest.param(STUCK, id="no ConfigMaps in the dump"),
        pytest.param([*STUCK, *LISTED, config_map("tuning")], id="it exists"),
        pytest.param(
            [*STARTED_WITH_IT, config_map("other")],
            id="an old pod has started with it, and the dump may have only some",
        ),
    ],
)
def test_repair_recovers_unless_the_object_is_shown_to_be_missing(
    tmp_path: Path, objects: list[Any], command: str
) -> None:
    text = text_of(ask_about(tmp_path, objects, "try", command))
    assert text.startswith("OK:")
    assert "recovers" in text


def test_old_ready_pods_do_not_vouch_for_what_a_whole_list_lacks(tmp_path: Path) -> None:
    text = text_of(ask_about(tmp_path, [*STARTED_WITH_IT, *LISTED], "try", CORRECT_ACCOUNT))
    assert text.startswith("Stuck:")
    assert MISSING in text


def test_snapshot_file_shows_what_its_dump_shows_to_be_missing(tmp_path: Path) -> None:
    saved = str(tmp_path / "saved.json")
    ask_about(tmp_path, [*STUCK, *LISTED], "snapshot", saved)
    assert not text_of(ask("try", "-f", saved, CORRECT_ACCOUNT)).startswith("OK:")


def test_rollback_does_not_need_what_only_the_stuck_revision_needs(tmp_path: Path) -> None:
    command = "kubectl rollout undo deployment/web -n prod"
    assert text_of(ask_about(tmp_path, [*STUCK, *LISTED], "try", command)).startswith("OK:")


def test_replacement_of_an_old_pod_needs_only_what_its_revision_needs(tmp_path: Path) -> None:
    command = "kubectl delete pod web-h1-a -n prod"
    assert MISSING not in text_of(ask_about(tmp_path, [*STUCK, *LISTED], "try", command))


def test_why_promises_completion_only_for_the_rollback(tmp_path: Path) -> None:
    question = ("why", "deployment/web", "-n", "prod", "--details")
    text = text_of(ask_about(tmp_path, [*STUCK, *LISTED], *question))
    assert "the rollback completes" in text
    assert "rollout completes" not in text


def refused_job() -> list[Any]:
    pod = template("runer", **TUNING)
    pod["spec"]["restartPolicy"] = "Never"
    return [*surroundings(), item("batch/v1", "Job", "report", spec={"template": pod}), *LISTED]


def results_of_account_fixes(answer: Answer) -> list[bool]:
    """Return whether each fix that only creates the ServiceAccount reaches the goal."""
    fixes = text_of(answer).split("reate ServiceAccount runer Result ")[1:]
    return [MISSING not in fix.partition("(simulated)")[0] for fix in fixes]


def test_fix_for_the_account_also_creates_what_the_pod_needs_to_start(tmp_path: Path) -> None:
    answer = ask_about(tmp_path, refused_job(), "why", "job/report", "-n", "prod", "--details")
    assert results_of_account_fixes(answer) == []
    assert "create ServiceAccount runer, and create ConfigMap prod/tuning" in text_of(answer)


def test_config_map_that_is_added_with_an_option_exists(tmp_path: Path) -> None:
    added = tmp_path / "added.json"
    items = [config_map("tuning"), item("v1", "ServiceAccount", "other")]
    added.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    question = ("why", "job/report", "-n", "prod", "--with", str(added))
    assert results_of_account_fixes(ask_about(tmp_path, refused_job(), *question)) == [True]


def test_job_whose_pod_cannot_start_does_not_recover(tmp_path: Path) -> None:
    text = text_of(ask_about(tmp_path, refused_job(), "try", CREATE_ACCOUNT))
    assert "stays stuck" in text
    assert MISSING in text
