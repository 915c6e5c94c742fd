"""A fix on its card: the action, its result, its harm, and who has to agree."""

import json
import re
from typing import ClassVar

import pytest

from kschedx.advice.edits.deletions import DeletePods
from kschedx.advice.edits.edit import Cost, KeyedEdit, Step
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.nodes import LabelNode, RemoveTaint, Uncordon
from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.fix import Fix
from kschedx.advice.fixes import Fixes
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.in_cluster import InCluster
from kschedx.advice.wording.fixes import describe_fix, scope_for
from kschedx.base.record import replace
from kschedx.model.api.node import Taint
from kschedx.model.cluster.wording.names import relative_name
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.output.render.text.card import write_what_to_do
from kschedx.output.render.text.fixes import render_fix
from kschedx.output.render.text.page import Page, Style
from kschedx.output.reports.cards.card import WhatToDo
from kschedx.replay.simulate.effect import Effect, Range, Stop, StopCode
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.victim import Aftermath, PreemptedPod, Preemptions
from kschedx.rows.row import Label
from tests.advice.found import texts
from tests.builders import cluster, node, pod
from tests.command_lines import command_line
from tests.lines import fix_result
from tests.questions import QUESTIONS, ask
from tests.screens import Screen

POD = pod("p")
CLUSTER = cluster(node("n1"), POD, pod("low", node="n1"))
LONG = Step("x", "x", command=command_line("kubectl " + "x" * 100))


THREE_PODS = Effect.of(ObjectName("Deployment", "default", "web"), wanted=3)
RESTARTS = replace(THREE_PODS, before=3, lowest=Range.of(2))
FITS = Outcome(replace(THREE_PODS, wanted=1), 1, 1, 1, nodes=("n1",))
LOW_NAME = "Pod", "default", "low"
LOW = PreemptedPod(
    "default/low", ObjectName(*LOW_NAME), Owner(*LOW_NAME), 1, 0, "n1", Aftermath.GONE, False
)


class Unworded(KeyedEdit):
    code: ClassVar[str] = "unworded"
    cost: ClassVar[Cost] = Cost.REPAIRED
    remedy: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE

    @property
    def approver(self) -> str:
        return "the owner of a"

    def message_in(self, namespace: str) -> str:
        first, second = (relative_name(key, namespace) for key in ("default/a", "other-default/b"))
        return f"swap {first} and {second}"


def in_words(fixes: Fixes) -> Fixes:
    scope = scope_for(POD, CLUSTER)
    items = tuple(describe_fix(InCluster(scope).deliver(each), scope) for each in fixes.items)
    return replace(
        fixes, items=items, avoid=tuple(describe_fix(each, scope) for each in fixes.avoid)
    )


def screen(fixes: Fixes, *, details: bool = False, is_needed: bool = True) -> str:
    page = Page(Style(details=details, arguments=("why", "p")))
    write_what_to_do(page, WhatToDo(in_words(fixes), is_fix_needed=is_needed))
    return page.text().strip("\n")


@pytest.mark.parametrize(
    ("fix", "action", "rows"),
    [
        (
            Fix((Unworded(),)).with_trial(best_nodes=("n1",)),
            "Swap a and other-default/b",
            {Label.ASK: "the owner of a"},
        ),
        (
            Fix((Uncordon("n1"), RemoveTaint("n1", Taint("a", "b", "NoSchedule")))).with_outcome(
                FITS
            ),
            "Uncordon n1.* a=b:NoSchedule",
            {Label.RESULT: "is scheduled", Label.HARM: "that node", Label.ASK: "whoever runs"},
        ),
        (
            Fix((RaisePriority(9, "high"),)).with_outcome(
                replace(FITS, preemptions=Preemptions((LOW,)))
            ),
            "pod p .*PriorityClass high",
            {Label.RESULT: "n1", Label.HARM: "pod low.* not come back.* any pod of lower priority"},
        ),
        (
            Fix((LabelNode("n1", "a", "b"),)).with_outcome(
                replace(FITS, own_effect=THREE_PODS, waiting=3, stop=Stop(StopCode.NO_NODE))
            ),
            "Label n1 with a=b",
            {Label.RESULT: "only 1 of the 3"},
        ),
        (
            Fix((LabelNode("n1", "a", "b"),)).with_outcome(
                replace(FITS, own_effect=RESTARTS, ready=3, replaces_pods=True)
            ),
            "Label n1 with a=b",
            {Label.RESULT: "rollout completes", Label.HARM: "web .*3 to 2"},
        ),
        (
            Fix((LabelNode("n1", "a", "b"),)).with_trial(best_nodes=("n1",)).with_outcome(None),
            "Label n1 with a=b",
            {Label.RESULT: "one pod", Label.UNSURE: "all pods"},
        ),
    ],
)
def test_fix_has_an_action_and_rows(fix: Fix, action: str, rows: dict[Label, str]) -> None:
    (advised,) = in_words(Fixes((fix,))).items

    assert re.search(action, advised.action)
    for label, pattern in rows.items():
        assert re.search(pattern, texts(advised, label))


def test_manual_step_introduces_the_command_that_confirms_the_cause() -> None:
    step = ManualStep("Install the driver", confirm_command=command_line("kubectl describe pvc a"))
    fix = Fix((step,)).with_steps([step.step(POD, CLUSTER)])

    (shown,) = Screen.of(screen(Fixes((fix,)))).fixes

    assert (shown.action, shown.rows["Check"]) == ("Install the driver", "kubectl describe pvc a")
    assert render_fix(fix).endswith("# To confirm:\nkubectl describe pvc a\n")


def test_manual_way_round_a_fault_says_that_it_is_untested() -> None:
    step = ManualStep("Run one replica", remedy=RemedyKind.FEWER_REPLICAS)

    assert fix_result(Fix.of_manual_step(step)) == "not simulated"


def test_long_command_is_shown_on_one_line() -> None:
    fixes = Fixes((Fix((Unworded(),)).with_steps([LONG]),))

    assert Screen.of(screen(fixes)).fixes[0].commands == [LONG.command]


def test_only_a_tempting_and_destructive_change_is_shown_without_details() -> None:
    label = Fix((LabelNode("n1", "a", "b"),), reason_to_avoid="the label would be false")
    delete = Fix(
        (DeletePods("n1", ("default/low",)),), reason_to_avoid="nothing recreates default/low"
    )
    fixes = Fixes(avoid=(label, delete, delete))

    assert screen(fixes).count("Do not") == 1
    assert re.search(r"delete .*\blow\b", Screen.of(screen(fixes)).do_not)
    assert "the label would be false" not in screen(fixes)
    assert "the label would be false" in screen(fixes, details=True)


def test_no_fix_is_not_mentioned_if_the_problem_solves_itself() -> None:
    assert screen(Fixes()) == Fixes().no_fix_sentence != ""
    assert screen(Fixes(), is_needed=False) == ""


def test_command_that_only_reads_is_not_given_as_a_change() -> None:
    report = json.loads(ask(*QUESTIONS["reports/scheduler-without-leader-lock"], "-o", "json").out)

    (step,) = report["explanations"][0]["fixes"]["items"][0]["steps"]

    assert step["command"] == ""
    assert step["confirm"].startswith("kubectl logs ")


def test_pods_that_a_quota_forbids_get_a_next_step() -> None:
    fix = Screen.of(ask(*QUESTIONS["incidents/quota-refuses-third-pod"]).out).fixes[0]

    assert re.search("requests.cpu .*ResourceQuota team from 4 to 8$", fix.action)
    assert fix.commands[0].startswith("kubectl patch resourcequota/team -n team")
