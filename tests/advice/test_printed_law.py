"""A fix on a card is simulated, `try` reads its commands, and both say the same of them.

The law reads the typed values of both reports. tests/changes/deploy/test_promise_law.py compares
the numbers of Ready pods for the recorded cases, also for the fixes of drains.
"""

import json
from unittest import mock

import pytest

from kschedx.advice.edits.workloads import SetStrategy
from kschedx.base.record import replace
from kschedx.model.cluster.wording.printed_commands import patch_command
from tests.advice.cards import answer_of, of_cell, output_of
from tests.advice.promises import (
    KNOWN_FAULTS,
    broken_promises,
    cluster_options,
    script_of,
    script_to_try,
)
from tests.grid.cells import CELLS, cell_named, output_for
from tests.harms import fixes_of
from tests.questions import QUESTIONS, answer_to, ask, shared_reading

MODELLED_KINDS = {
    "CronJob", "DaemonSet", "Deployment", "Job", "LimitRange", "Namespace", "PersistentVolumeClaim",
    "PodDisruptionBudget", "ResourceQuota", "StatefulSet",
}  # fmt: skip
ASKED = [name for name, words in QUESTIONS.items() if words[0] in ("why", "preempt")]
HAPPENED = [name for name in CELLS if cell_named(name).after]


def card_of(output):
    return [fix for fix in fixes_of(json.loads(output)) if not fix["rule"]] if output else []


def is_untested_edit(fix):
    kinds = {step["target"]["kind"] for step in fix["steps"] if step["target"] and step["patch"]}
    return bool(kinds & MODELLED_KINDS) and not fix["replayed"]


def shortcomings(fix, try_script):
    """Yield how a fix differs from what `try` says. `try_script` returns the answer of `try`."""
    if is_untested_edit(fix):
        yield "it edits the cluster, and is not simulated"
    if not (script := script_to_try(fix)):
        return
    answer = try_script(script)
    if answer.code == 2:
        yield f"try cannot run it: {answer.err}"
        return
    report = json.loads(answer.out)
    if report["outcome"] == "refused":
        yield report["message"]
    if report["outcome"] == "not-checked":
        return
    yield from broken_promises(fix, report)
    preempted = {
        effect["workload"]["name"]
        for effect in report["effects"]
        if "preempted" in effect["disruptions"]
    }
    outcome = fix["outcome"]
    losses = outcome["harmRange"]["losses"] if outcome["harmRange"] else outcome["evictions"]
    named = {loss["workload"]["name"] for loss in losses if not loss.get("isMove")}
    possible = {workload["name"] for workload in outcome["evictedInstead"]}
    if unsaid := preempted - named - possible:
        yield f"it does not name the victims {sorted(unsaid)}"
    if overstated := named - preempted:
        yield f"try preempts no pod of {sorted(overstated)}"


def all_shortcomings(card, try_script):
    found = {fix["action"]: list(shortcomings(fix, try_script)) for fix in card}
    return {action: texts for action, texts in found.items() if texts}


@pytest.mark.law
@pytest.mark.parametrize("name", [pytest.param(n, marks=KNOWN_FAULTS.get(n, ())) for n in ASKED])
def test_fixes_of_a_case_are_true_as_printed(name):
    options = *cluster_options(QUESTIONS[name]), "--no-fixes", "-o", "json"
    card = card_of(answer_to(name, "-o", "json").out)

    with shared_reading():
        assert all_shortcomings(card, lambda script: ask("try", *options, script)) == {}


@pytest.mark.law
@pytest.mark.parametrize("name", HAPPENED)
def test_fixes_in_the_grid_are_true_as_printed(name):
    cell = cell_named(name)

    def try_script(script):
        return answer_of(cell.after["items"], "try", "--no-fixes", "-o", "json", script)

    assert all_shortcomings(card_of(output_for("why", name)), try_script) == {}


def with_other_command(patch):
    """Let the edit of a strategy print this patch, which is not the one that was simulated."""
    original = SetStrategy.step

    def step(self, pod, cluster):
        made = original(self, pod, cluster)
        target = made.target
        command = patch_command(target.kind, target.namespace, target.name, patch)
        return replace(made, command=command)

    return mock.patch.object(SetStrategy, "step", step)


def limits(surge, unavailable):
    rolling = {"maxSurge": surge, "maxUnavailable": unavailable}
    return {"spec": {"strategy": {"rollingUpdate": rolling}}}


@pytest.mark.parametrize("command", ["why", "try"])
@pytest.mark.parametrize("patch", [limits(0, 0), limits(1, 0)], ids=["refused", "useless"])
def test_fix_leaves_the_card_if_its_command_does_not_do_what_its_edit_does(command, patch):
    assert "set-strategy" in of_cell(command, "own-port.deployment").offered

    with with_other_command(patch):
        assert "set-strategy" not in of_cell(command, "own-port.deployment").offered


def test_harm_is_that_of_the_command():
    with with_other_command(limits(0, 3)):
        fix = of_cell("why", "own-port.deployment").fix("set-strategy")

    assert "is down while its 3 pods restart" in fix.text


@pytest.mark.parametrize(
    ("name", "codes"),
    [
        ("account-typo.cronjob", "create-service-account"),
        ("lower-quota.surging-daemonset", "raise-quota"),
    ],
)
def test_try_lets_a_controller_retry_its_refused_pods(name, codes):
    cell = cell_named(name)
    card = card_of(output_for("why", name))
    (fix,) = (fix for fix in card if fix["steps"][0]["code"] == codes)

    report = json.loads(output_of(cell.after["items"], "try", "-o", "json", script_of(fix)))

    assert cell.subject.split("/")[1] in {each["workload"]["name"] for each in report["effects"]}


def test_quota_for_a_rollout_with_on_delete_is_enough_for_the_old_pods_too():
    fix = of_cell("why", "over-quota.on-delete").fix("raise-quota")

    assert "to 1400m" in fix.action  # 3 pods of 450m


def test_the_effects_of_try_have_the_victims_of_an_operators_pods():
    options = cluster_options(QUESTIONS["reports/preempted-in-a-full-zone"])
    script = (
        "kubectl create priorityclass high-600 --value=600 && "
        "kubectl patch prometheus.monitoring.coreos.com/main -n observe --type=merge "
        """-p '{"spec":{"priorityClassName":"high-600"}}'"""
    )

    (effect,) = json.loads(ask("try", *options, "--no-fixes", "-o", "json", script).out)["effects"]

    assert (effect["workload"]["name"], effect["disruptions"]) == ("query-api", ["preempted"])
