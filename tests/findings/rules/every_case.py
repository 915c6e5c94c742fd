"""The cases of all rules of `check`, and their reports."""

import importlib
from pathlib import Path

from kschedx.answers.manifests.check import check
from kschedx.answers.question.setup import set_up
from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.findings.rules import RULE_BY_CODE
from kschedx.findings.settings import CheckSettings
from kschedx.input.files.manifests import read_manifests
from kschedx.replay.schedulers.choice import SchedulerChoice
from tests.findings.rules.objects import TWO
from tests.findings.sets import audit_report, manifests, report

CASES = {
    (code, name): case
    for code in RULE_BY_CODE
    for name, case in importlib.import_module(
        f"tests.findings.rules.cases.{code.replace('-', '_')}"
    ).CASES.items()
    if case[-1]
}


def report_of(code, name):
    first, second, _ = CASES[code, name]
    if code == "not-rendered":
        Path("app").mkdir()
        Path("app", first).write_text(second)
        return report(TWO, read_manifests(["app"]))
    if code == "cannot-scale-up":
        return audit_report(first)
    if code == "unknown-field":
        setup = set_up(SchedulerChoice("legacy"), first.version)
        return check(first, ManifestChange(manifests(*second)), setup)
    return report(first, manifests(*second), CheckSettings(node_loss=code == "cannot-lose-a-node"))
