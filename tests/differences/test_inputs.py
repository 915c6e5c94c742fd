"""The questions that `make differences INPUTS=FOLDER` asks."""

import contextlib
import json
import shutil
from pathlib import Path

import pytest

from tests.differences.inputs import LISTS, git, questions_about, with_new_tag
from tests.input.repository.trees import chart, needs_programs, write
from tests.questions import ask


def test_dump_gets_the_lists_a_restart_and_a_new_tag(tmp_path):
    ask("snapshot", "-f", "example:upgrade", str(tmp_path / "dump.json"))

    questions = dict(questions_about(tmp_path, tmp_path / "unused"))

    assert questions.keys() >= {f"inputs/dump.json/{name}" for name in LISTS}
    for change in ("restart", "new-tag"):
        answer = ask(*questions[f"inputs/dump.json/{change}/StatefulSet/prod/db"].arguments)
        assert json.loads(answer.out)["assessment"]["verdict"] == "stuck"


@needs_programs
def test_upgrade_of_a_chart_is_checked_against_its_old_version(tmp_path):
    folder = tmp_path / "inputs" / "web"
    folder.mkdir(parents=True)
    with contextlib.chdir(folder):
        write(chart("old") | chart("new"))

        [(name, question)] = questions_about(folder.parent, tmp_path / "unused")

        assert (name, question.folder) == ("inputs/web/check", str(folder))
        assert json.loads(ask(*question.arguments).out)["kind"] == "CheckReport"


@pytest.mark.skipif(not shutil.which("git"), reason="needs git")
def test_repository_is_checked_at_each_commit_that_changes_a_manifest(tmp_path):
    repository = tmp_path / "inputs" / "shop"
    repository.mkdir(parents=True)
    git(repository, "init")
    git(repository, "remote", "add", "upstream", "https://example.test/shop.git")
    for file in ("first.yaml", "second.yaml", "README.md", ".lint.yaml"):
        (repository / file).write_text("{apiVersion: v1, kind: Namespace, metadata: {name: a}}")
        git(repository, "add", ".")
        git(repository, "-c", "user.name=a", "-c", "user.email=a@example.test", "commit", "-m.")

    [(_, question)] = questions_about(repository.parent, tmp_path / "scratch")

    folder = Path(question.folder)
    assert sorted(path.name for path in folder.iterdir()) == [".git", "first.yaml", "second.yaml"]
    assert git(folder, "remote", "-v") == git(repository, "remote", "-v")
    assert git(repository, "status", "--short") == b""
    with contextlib.chdir(folder):
        assert json.loads(ask(*question.arguments).out)["kind"] == "CheckReport"


@pytest.mark.parametrize(
    ("image", "expected"),
    [
        ("web", "web:next"),
        ("example.test:5000/shop/web:1", "example.test:5000/shop/web:next"),
        ("shop/web:1@sha256:ab", "shop/web:next"),
    ],
)
def test_new_tag_replaces_the_tag_and_the_digest(image, expected):
    assert with_new_tag(image) == expected


def test_upgrades_of_two_charts_do_not_share_a_cached_answer(tmp_path):
    for name in ("web", "db"):
        (tmp_path / "inputs" / name / "new").mkdir(parents=True)
        (tmp_path / "inputs" / name / "new" / "Chart.yaml").write_text(f"name: {name}")

    (_, first), (_, second) = questions_about(tmp_path / "inputs", tmp_path)

    assert first.arguments == second.arguments
    assert first.digest != second.digest
