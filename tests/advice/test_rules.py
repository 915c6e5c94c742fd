"""The rules of order, the laws and the conditions for a priority, with cases that they spare."""

import json

import pytest

from kschedx.advice.delivery import Delivery
from kschedx.advice.edits.corrections import CorrectValue, RestoreValue
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.move_price import MovePrice
from kschedx.advice.edits.moves import MovePod
from kschedx.advice.edits.nodes import LabelNode
from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.edits.rollback import ScaleBack
from kschedx.advice.edits.workloads import RaiseQuota, SetStrategy
from kschedx.advice.fix import Fix, Relation
from kschedx.advice.order import sort_candidates
from kschedx.advice.problem import Problem, UserChange
from kschedx.advice.remedy_kinds import RemedyKind as Kind
from kschedx.advice.rules import FIX_RULES, REASON_BY_RULE
from kschedx.advice.trial import Proof, Trial
from kschedx.advice.trials.review import Review
from kschedx.base.record import replace
from kschedx.diagnosis.history.change import ChangeCode, RecentChange, Suspect
from kschedx.diagnosis.history.culprit import Culprit
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.wording.references import ObjectName
from tests.advice.order_cases import DOWN, EVICTS, after_deadlock, in_part, option
from tests.builders import replay
from tests.questions import ask_about
from tests.replay.simulate.clusters import (
    cluster,
    daemon_set,
    deployment,
    node,
    stateful_set,
    workload,
)

SNAPSHOT = cluster(after_deadlock(), stateful_set("web", "3", ""))
PODS = SNAPSHOT.all(Pod)
PLAIN = Problem(cluster=replay(SNAPSHOT).cluster, pod=PODS["default/web-0"])
TIED = replace(PLAIN, pod=PODS["default/db-0"])
TAKER = PODS["default/etl-a"]


def suspect(code, *pods, **fields):
    return Suspect(RecentChange(code, ObjectName("Job", "default", "etl"), "", ""), pods, **fields)


def blaming(code, *pods, **fields):
    return replace(PLAIN, culprit=Culprit((suspect(code, *pods, **fields),)))


def taken_by(pod):
    return replace(PLAIN, culprit=Culprit((), displacement=suspect(ChangeCode.PLACE_TAKEN, pod)))


OWN = blaming(ChangeCode.TEMPLATE_CHANGED, is_own_workload=True, earlier_revision=object())
GROWN = blaming(ChangeCode.SCALED_UP, TAKER, earlier_replicas=1)
SURGE = replace(PLAIN, waits_for_old_pods=True)

POOL = option(Kind.GROW_POOL)
PRIORITY = Fix((RaisePriority(50, "", least=11),))
RESTORE = Fix((RestoreValue("label", "new", "old"),), remedy_kind_override=Kind.ROLLBACK)
SCALE_BACK = Fix((ScaleBack("Job", "default/etl", 1, ()),))
STRATEGY = Fix((SetStrategy("default/web", 0, 1),))
PREFERRED = {
    "own correction": (OWN, RESTORE, POOL),
    "priority": (taken_by(TAKER), PRIORITY, POOL),
    "giving back": (GROWN, SCALE_BACK, POOL),
    "strategy": (SURGE, replace(STRATEGY, **DOWN), POOL),
    "keeping what it had": (GROWN, POOL, option(Kind.REQUEST_BIT_LOWER)),
}


@pytest.mark.parametrize(("problem", "first", "second"), PREFERRED.values(), ids=PREFERRED)
def test_rule_of_order_holds_only_for_its_problem(problem, first, second):
    assert sort_candidates([second, first], problem) == [first, second]
    assert sort_candidates([first, second], PLAIN) == [second, first]


@pytest.mark.parametrize("kind", [Kind.REPAIR_COMPONENT, Kind.CORRECT_VALUE, Kind.WAIT])
def test_preferred_fix_passes_no_repair(kind):
    repair = option(kind)

    assert sort_candidates([POOL, PRIORITY, repair], taken_by(TAKER)) == [repair, PRIORITY, POOL]


def test_quota_that_blocks_the_surge_comes_before_the_strategy():
    quota = Fix((RaiseQuota("default/team", "pods", 2, 3, 1),))

    assert sort_candidates([STRATEGY, quota], SURGE) == [quota, STRATEGY]


def test_new_class_that_outbids_the_culprit_is_not_first():
    taker = replace(TAKER, spec=replace(TAKER.spec, priority=10, priority_class_name="batch"))

    assert sort_candidates([PRIORITY, POOL], taken_by(taker)) == [POOL, PRIORITY]


def rule_against(candidate, problem=PLAIN, beside=()):
    review = Review(FIX_RULES, problem)
    is_simulated = review.is_worth_simulating(candidate, beside)
    kept = review.apply_rules([candidate, *beside]) if is_simulated else []
    return [*review.rejected.values(), *kept][0].rule


def with_recreate(*, read_only):
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "data", "readOnly": read_only}}
    strategy = {"strategy": {"type": "Recreate"}}
    items = deployment("web", "1", "n1", workload_spec=strategy, volumes=[volume])
    return Problem(workload=workload(cluster(items), "deploy/web"))


@pytest.mark.parametrize(
    ("fact", "rule"),
    [
        ({}, ""),
        ({"relation": Relation.FOR_LESSER_RISK}, "answers-the-verdict"),
        (in_part(1), "whole"),
        ({"delivery": Delivery(is_undone_by_helm=True)}, "undone-by-helm"),
        ({"trial": Trial(Proof.DEFEATS_CHANGE)}, "keeps-the-purpose"),
    ],
)
def test_law_on_the_outcome(fact, rule):
    assert rule_against(replace(STRATEGY, **fact), beside=[POOL]) == rule


def test_app_that_must_run_once_gets_no_surge():
    surge = Fix((SetStrategy("default/web", 1, 0),))

    assert rule_against(surge, with_recreate(read_only=False)) == "respects-a-choice"
    assert rule_against(surge, with_recreate(read_only=True)) == ""


def test_node_gets_no_label_for_a_misspelt_value():
    label = Fix((LabelNode("n1", "disk", "sdd"),))
    correction = Fix((CorrectValue("label", "sdd", "ssd"),))

    assert rule_against(label, beside=[correction]) == "copies-what-works"
    assert rule_against(label) == ""


def test_refusal_is_not_answered_with_another_command():
    look = Fix.of_manual_step(ManualStep("Look at the pods", makes_change=False))

    assert rule_against(look, Problem(change=UserChange(is_refused=True))) == "answers-a-refusal"
    assert rule_against(look) == ""


PRIORITIES = {
    "only full": (PLAIN, {}, "priority-not-called-for"),
    "asked for": (replace(PLAIN, asked_priority=PRIORITY.edits[0]), EVICTS, ""),
    "place taken": (taken_by(TAKER), {}, ""),
    "place taken, and a bystander loses": (taken_by(TAKER), EVICTS, "priority-moves-outage"),
    "tied by a volume": (TIED, {}, ""),
    "tied, and its old pod is in the way": (
        replace(TIED, waits_for_old_pods=True),
        {},
        "priority-not-called-for",
    ),
    "tied, and a bystander loses": (TIED, EVICTS, "priority-moves-outage"),
}


@pytest.mark.parametrize(("problem", "harm", "rule"), PRIORITIES.values(), ids=PRIORITIES)
def test_when_a_priority_is_called_for(problem, harm, rule):
    assert rule_against(replace(PRIORITY, **harm), problem) == rule


def cut(to, **facts):
    return Fix((LowerRequest("cpu", 4000, to, PLAIN.pod.spec.containers[0].name),), **facts)


def moves(*ways):
    return Fix(tuple(MovePod(f"default/on-{a}", a, b, MovePrice.HARMLESS) for a, b in ways))


OVER_QUOTA = replace(PLAIN, exceeds_quota=True)
RAISED = replace(
    OVER_QUOTA,
    change=UserChange(
        template_before=workload(cluster(deployment("web", "2")), "deploy/web").template
    ),
)
REMEDIES = {
    "slight cut": (cut(3000), OVER_QUOTA, ""),
    "deep cut": (cut(2000), OVER_QUOTA, "request-can-be-met"),
    "cut that completes a repair": (cut(2000, repairs_cause=True), OVER_QUOTA, ""),
    "cut to the earlier value": (cut(2000), RAISED, ""),
    "cut below it": (cut(1000), RAISED, "request-can-be-met"),
    "neighbour gives back": (SCALE_BACK, GROWN, ""),
    "neighbour has not grown": (SCALE_BACK, taken_by(TAKER), "stops-another-workload"),
    "separate moves": (moves("ac", "bc"), PLAIN, ""),
    "chain of moves": (moves("bc", "ab"), PLAIN, "chain-of-moves"),
}


@pytest.mark.parametrize(("candidate", "problem", "rule"), REMEDIES.values(), ids=REMEDIES)
def test_when_a_remedy_is_called_for(candidate, problem, rule):
    assert rule_against(candidate, problem) == rule


def test_other_node_gets_no_label_if_the_pool_can_grow():
    label = Fix((LabelNode("n1", "pool", "egress"),))
    repair = replace(option(Kind.RAISE_LIMIT), repairs_cause=True)

    assert rule_against(label, beside=[repair]) == "pool-can-grow"


def test_daemon_without_room_gets_a_priority_first(tmp_path):
    item, waiting = daemon_set("agent", "1", "n1")
    del waiting["spec"]["nodeName"]
    waiting["status"] = {"phase": "Pending"}
    items = [node("n1"), *deployment("web", "2", "n1", "n1"), item, waiting]

    report = json.loads(ask_about(tmp_path, items, "why", "ds/agent", "-o", "json").out)

    assert report["explanations"][0]["fixes"]["items"][0]["remedyKind"] == "priority"


def test_loser_names_its_rule_in_json_and_in_the_details(tmp_path):
    items = [node("n1"), *deployment("web", "3", "n1"), *deployment("big", "3", "")]
    short, details, report = (
        ask_about(tmp_path, items, "why", "deploy/big", *options).out
        for options in ([], ["--details"], ["-o", "json"])
    )

    fixes = json.loads(report)["explanations"][0]["fixes"]
    rules = {each["rule"] for each in (*fixes["items"], *fixes["rejected"])} - {""}
    assert "priority-not-called-for" in rules
    for rule in rules:
        assert f"{REASON_BY_RULE[rule]} [{rule}]" in " ".join(details.split())
        assert f"[{rule}]" not in short


def test_each_rule_has_its_own_name():
    assert len(REASON_BY_RULE) == len(FIX_RULES)
