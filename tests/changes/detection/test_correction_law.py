"""With one mistake in a healthy change, the answer blames that field, and fix 1 makes it OK.

KSCHEDX_MISTAKES_SEED draws other cases.
"""

import json
import os
import random
import re
import shlex

import pytest

from kschedx.base.nested_values import resolve_path_keys, value_at, with_field
from kschedx.model.api.json_patch import patched_document
from kschedx.model.api.validation import format_path
from tests.changes.detection.mistakes import (
    MISTAKES,
    POD,
    cluster,
    cluster_after,
    healthy_change,
    wrong_value,
)
from tests.questions import ask, ask_about

SEED = os.environ.get("KSCHEDX_MISTAKES_SEED", "")


@pytest.fixture(params=[(name, n) for name in MISTAKES for n in range(2)], ids=str)
def case(request, tmp_path):
    return Case(MISTAKES[request.param[0]], random.Random(f"{SEED}{request.param}"), tmp_path)


class Case:
    def __init__(self, mistake, draw, folder):
        self.mistake, self.folder, self.path = mistake, folder, (*POD, *mistake.path)
        self.healthy, self.value = healthy_change(draw), wrong_value(mistake, draw)
        self.wrong = with_field(self.healthy, self.path, self.value)

    def report(self, verb, manifest):
        file, objects = self.folder / "web.json", self.folder / "cluster.json"
        file.write_text(json.dumps(manifest, indent=1))
        objects.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": cluster()}))
        change = ("kubectl", "apply", "-f", str(file)) if verb == "try" else (str(file),)
        return json.loads(ask(verb, "-f", str(objects), "--complete", "-o", "json", *change).out)

    def assert_restores(self, fix, verb):
        (step,) = fix["steps"]
        corrected = patched_document(self.wrong, step["patch"])
        assert corrected == self.healthy
        assert self.report(verb, corrected)["assessment"]["verdict"] == "ok"


def test_try_blames_the_field_and_restores_the_change(case):
    report = case.report("try", case.wrong)

    assert [part["field"] for part in report["blamed"]] == [format_path(case.path)]
    case.assert_restores(report["fixes"][0], "try")


def test_check_blames_the_field_and_restores_the_change(case):
    finding = case.report("check", case.wrong)["findings"][0]

    assert finding["field"]["path"] == format_path(resolve_path_keys(case.wrong, case.path))
    case.assert_restores(finding["fixes"][0], "check")


def test_why_blames_the_field_and_restores_the_change(case):
    objects = cluster_after(case.wrong, case.mistake, case.value)
    screen = ask_about(case.folder, objects, "why", "deploy/web", "-n", "shop").out

    facts, _, fixes = screen.partition("  1. ")
    right = value_at(case.healthy, case.path)
    assert {str(right), str(case.value)} <= set(re.findall(r"[\w./-]*\w", facts))
    command = next(line for line in fixes.partition("  2. ")[0].splitlines() if " Run " in line)
    *_, kind, _, patch = shlex.split(command)
    assert after_patch(case.wrong, kind, json.loads(patch)) == case.healthy


def after_patch(document, kind, patch):
    if kind == "--type=json":
        return patched_document(document, patch)
    if not isinstance(patch, dict):
        return patch
    return document | {key: after_patch(document.get(key), kind, patch[key]) for key in patch}
