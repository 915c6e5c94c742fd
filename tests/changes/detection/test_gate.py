"""--fail-on unsafe and --accept, in the simulations and in check."""

import json
import shlex

import pytest

from kschedx.base.record import replace
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.findings.accept import accept_values_for
from kschedx.model.cluster.wording.references import ObjectName
from tests.changes.detection.changes import CHANGES, Change
from tests.questions import ask

RESTART = Change(input="kubectl delete pod db-0 -n app")
ALL_AT_ONCE = Change(input="kubectl delete pods -l app=web -n app")
IN_DOUBT = CHANGES["single-replica-that-may-not-start"]
UPGRADE = Change(command="simulate-upgrade sts/app/db")
STUCK = CHANGES["empty-tag"]
SCALED_DOWN = json.dumps(
    {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "web", "namespace": "app"},
        "spec": {
            "replicas": 0,
            "selector": {"matchLabels": {"app": "web"}},
            "template": {
                "metadata": {"labels": {"app": "web"}},
                "spec": {"containers": [{"name": "c", "image": "web:1"}]},
            },
        },
    }
)
CHECK = Change(command="check --no-config", input=SCALED_DOWN)


@pytest.mark.parametrize(
    ("change", "options", "code"),
    [
        (RESTART, "--fail-on unsafe", 0),
        (RESTART, "--fail-on risk", 1),
        (RESTART, "--fail-on risk --accept outage", 0),
        (RESTART, "--fail-on risk --accept removed", 1),
        (RESTART, "--fail-on risk --accept outage=sts/app/db", 0),
        (RESTART, "--fail-on risk --accept outage=Deployment/app/db", 1),
        (RESTART, "", 0),
        (ALL_AT_ONCE, "", 1),
        (ALL_AT_ONCE, "--fail-on harm", 1),
        (ALL_AT_ONCE, "--fail-on not-checked", 1),
        (ALL_AT_ONCE, "--fail-on error", 0),
        (ALL_AT_ONCE, "--fail-on never", 0),
        (ALL_AT_ONCE, "--fail-on unsafe", 1),
        (ALL_AT_ONCE, "--fail-on unsafe --accept outage", 1),
        (ALL_AT_ONCE, "--fail-on unsafe --accept outage=Deployment/app/web", 0),
        (ALL_AT_ONCE, "--fail-on unsafe --accept outage=Deployment/other/web", 1),
        (IN_DOUBT, "--fail-on unsafe", 0),
        (IN_DOUBT, "--fail-on risk --accept outage --accept outage=sts/app/db", 1),
        (IN_DOUBT, "--fail-on risk --accept outage --accept reference", 0),
        (IN_DOUBT, "--fail-on not-checked --accept reference", 0),
        (STUCK, "--accept outage", 1),
        (STUCK, "--accept stuck=deploy/app/web", 0),
        (CHECK, "--fail-on unsafe", 0),
        (CHECK, "--fail-on risk", 1),
        (CHECK, "--fail-on risk --accept removed", 0),
        (Change(command="simulate-drain n2 --ignore-daemonsets"), "--fail-on unsafe", 1),
        (Change(command="simulate-drain n2 --ignore-daemonsets"), "", 1),
        (Change(command="simulate-failure n2"), "", 0),
        (Change(command="simulate-failure n2"), "--fail-on unsafe", 1),
        (UPGRADE, "--fail-on risk --accept outage --accept held", 0),
    ],
)
def test_the_exit_code_follows_the_options_and_the_report_does_not(change, options, code):
    said = change.answer(*options.split())

    assert said.code == code
    assert said.out.splitlines()[0] == change.answer().out.splitlines()[0]


@pytest.mark.parametrize("change", [RESTART, CHECK])
def test_a_gate_that_fails_for_something_mild_prints_the_options_that_pass(change):
    hint = change.answer("--fail-on", "risk").err

    again = change.answer("--fail-on", "risk", *shlex.split(hint.partition(", add ")[2]))

    assert again.code == 0
    assert again.err.startswith("note: accepted by --accept: ")


@pytest.mark.parametrize(
    "name",
    [
        name
        for name, change in CHANGES.items()
        if change.verdict == "unsafe" and "simulate-failure" not in change.command
    ],
)
def test_an_unsafe_change_fails_and_prints_the_options_that_pass(name):
    first = CHANGES[name].answer()

    again = CHANGES[name].answer(*shlex.split(first.err.partition(", add ")[2]))

    assert (first.code, again.code) == (1, 0)


def test_no_option_is_printed_for_a_stuck_change():
    assert STUCK.answer("--fail-on", "risk").err == ""


@pytest.mark.parametrize(
    ("options", "code"), [("", 0), ("--fail-on error", 1), ("--fail-on never", 0)]
)
def test_only_an_explicit_fail_on_decides_the_exit_code_of_a_printed_fix(options, code):
    words = "try", "-f", "example:upgrade", "--fix", "1", *options.split()

    said = ask(*words, "kubectl rollout restart sts/db -n prod")

    assert (said.code, "kubectl " in said.out) == (code, True)


@pytest.mark.parametrize(
    ("value", "text"),
    [
        ("outgae", "did you mean outage"),
        ("refused", "a refusal cannot be accepted"),
        ("loss", "loss needs an object"),
        ("outage=web", "is no object"),
    ],
)
def test_a_wrong_value_is_a_usage_error(value, text):
    said = RESTART.answer("--accept", value)

    assert (said.code, said.out) == (2, "")
    assert text in said.err


def test_only_check_reads_the_settings(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / ".kschedx.yaml").write_text("check: {failOn: risk, accept: [removed]}")
    (tmp_path / "web.json").write_text(SCALED_DOWN)
    cluster = "-f", CHECK.file, "--complete"

    assert ask("check", "web.json", *cluster).code == 0
    assert ask("check", "web.json", *cluster, "--fail-on", "risk").code == 0
    assert ask("try", *cluster, "--fail-on", "risk", "kubectl apply -f web.json").code == 1


def test_a_mistake_that_fix_1_corrects_gets_no_hint():
    said = IN_DOUBT.answer("--fail-on", "risk")

    assert (said.code, said.err) == (1, "")


def test_the_hint_names_no_object_of_a_code_that_it_accepts_as_a_whole():
    whole = Doubt("any", Uncertainty.UNREAD_KIND.of("Secret"), code=DoubtCode.REFERENCE)
    named = replace(whole, objects=(ObjectName("Deployment", "app", "web"),))

    assert accept_values_for([named]) == ["reference=Deployment/app/web"]
    assert accept_values_for([named, whole]) == ["reference"]


@pytest.mark.parametrize(("key", "has_hint"), [("bank-pni", False), ("other", True)])
def test_check_has_no_hint_for_a_misspelt_key(key, has_hint):
    item = json.loads(SCALED_DOWN)
    source = {"secretKeyRef": {"name": "bank-login", "key": key}}
    item["spec"]["replicas"] = 3
    item["spec"]["template"]["spec"]["containers"][0]["env"] = [{"name": "X", "valueFrom": source}]

    said = Change(command="check --no-config", input=json.dumps(item)).answer("--fail-on", "risk")

    assert (said.code, "--accept" in said.err) == (1, has_hint)
