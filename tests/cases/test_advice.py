"""Public reports for which the advice matters, each rebuilt as a cluster with add-ons.

A case is a cluster NAME.json.gz and a file NAME.toml. `args` is the command, and `exit` its status
if that is neither 0 nor 1. Truths and expectations are model-labelled. The other keys are patterns:

    first, not_first          must, or must not, match the first three lines
    first_fix, not_first_fix  likewise for fix 1
    fix                       must match the numbered fixes
    screen, never             must, or must not, match the whole answer
"""

import shlex

import pytest
import yaml

from kschedx.input.repository.plain_values import with_json_patch
from tests.case_files import ADVICE_CASES, FIXTURES
from tests.cases.patterns import first_lines, first_numbered_fix, matched, numbered_fixes, unmatched
from tests.changes.detection.manifests import saved
from tests.changes.detection.recordings import risks_of, tried
from tests.form import without_reports
from tests.questions import ask

FOLDER = FIXTURES / "advice"


@pytest.fixture(autouse=True)
def _in_folder(monkeypatch):
    monkeypatch.chdir(FOLDER)


def cluster_of(name):
    return "-f", str(FOLDER / f"{name}.json.gz"), "--complete"


@pytest.mark.parametrize("name", ADVICE_CASES)
def test_the_card_gives_the_advice_of_an_engineer(name):
    case = ADVICE_CASES[name]

    code, out, err = ask(case.args[0], *cluster_of(name), *case.args[1:])

    assert code in ([0, 1] if case.exit is None else [case.exit])
    assert unmatched(case.first, first_lines(out)) == []
    assert matched(case.not_first, first_lines(out)) == []
    assert unmatched(case.first_fix, first_numbered_fix(out)) == []
    assert matched(case.not_first_fix, first_numbered_fix(out)) == []
    assert unmatched(case.fix, numbered_fixes(out)) == []
    assert unmatched(case.screen, out + err) == []
    assert matched(case.never, without_reports(out) + err) == []


def followed(fix, script, folder):
    """Return the script of a user who follows a fix; None if a step needs a person's judgement."""
    file, commands = shlex.split(script)[-1], []
    items = list(yaml.safe_load_all((FOLDER / file).read_text())) if "-f" in script else []
    items = [each for item in filter(None, items) for each in item.get("items", [item])]
    for step in fix["steps"]:
        if step["command"].startswith("kubectl ") and "|" not in step["command"]:
            commands += filter(None, (step["prerequisite"], step["command"]))
        elif step["patch"] and items:
            target = step["target"]["kind"], step["target"]["name"]
            items = [
                with_json_patch(item, step["patch"])
                if (item["kind"], item["metadata"]["name"]) == target
                else item
                for item in items
            ]
        elif not step["wait"]:
            return None
    return "\n".join([*commands, script.replace(file, saved(folder, *items)) if items else script])


@pytest.mark.parametrize(
    "name",
    [
        "apply-resets-replicas",
        "labels-leave-the-service",
        "larger-claim-template",
        "new-key-of-a-secret",
    ],
)
def test_each_simulated_fix_is_true_as_printed(name, tmp_path):
    cluster, script = cluster_of(name), ADVICE_CASES[name].args[-1]
    report = tried(cluster, script)
    worst = report["assessment"]["risks"][0]["code"]
    simulated = (fix for fix in report["fixes"] if fix["replayed"] and not fix["isDetail"])
    checked = 0
    for fix in simulated:
        if both := followed(fix, script, tmp_path):
            left = risks_of(tried(cluster, both, "--no-fixes"))
            assert worst not in {risk.split()[0] for risk in left}, both
            checked += 1

    assert checked
