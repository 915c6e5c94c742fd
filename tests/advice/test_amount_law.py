"""The law of amounts: with one step less than a fix prints, the simulation misses the goal.

Each fix is simulated again by what has simulated it. Each kind of amount has a case in which that
really happens, so that no kind obeys the law for lack of a step.
"""

import json
import re
from annotationlib import Format, get_annotations
from unittest import mock

import pytest

from kschedx.advice.remedies.queues.kueue import AdmissionSolver
from kschedx.base.work import charge_work
from tests.advice.amount_cases import BUILT, JOB, KUEUE, Case, job, kinds_of_edit
from tests.advice.amount_witness import Witness
from tests.case_files import FIXTURES, UPGRADE_CASES
from tests.cases.clusters import cluster_file
from tests.cases.expected_volcano import CASES, EXPECTED
from tests.questions import QUESTIONS, ask, shared_reading
from tests.replay.kueue import objects as kueue
from tests.screens import flat

UPGRADES = {
    f"upgrades/{name}": ("simulate-upgrade", *case.arguments, "-f", "cluster.yaml", "--complete")
    for name, case in UPGRADE_CASES.items()
}
EXAMPLES = {
    "examples/pending": ("why", "prod/api-7", "-f", "example:pending"),
    "examples/pools": ("why", "deploy/ranker", "-f", "example:pools"),
    "examples/volumes": ("why", "shop/db-1", "-f", "example:volumes"),
    "examples/upgrade": ("simulate-upgrade", "sts/db", "-f", "example:upgrade"),
    "examples/kueue": ("why", "job/train", "-f", "example:kueue"),
}
GANGS = {
    f"volcano/{name}": ("why", case.target, "--complete", "-f", str(CASES / name / "cluster.yaml"))
    for name, case in EXPECTED.items()
}
ALL = QUESTIONS | UPGRADES | EXAMPLES | GANGS

IN_CASES = {
    "cap-request": "incidents/raised-by-vpa",
    "lower-min-domains": "cases/t08-fewer-domains-than-the-minimum",
    "lower-partition": "incidents/partition",
    "lower-pod-request": "cases/r16-request-of-the-whole-pod",
    "raise-node-pool-limit": "autoscaler/limit-is-reached",
    "raise-priority": "examples/upgrade",
    "reduce-replicas": "reports/redis-ha-on-one-node",
    "set-min-available": "reports/drain-budget-selects-job-pod",
    "set-strategy": "incidents/quota-refuses-third-pod",
}
"""The case that has a step of each kind of edit for which no cluster is built."""
WITHOUT_STEPS = {
    "provide-claim": "its number only orders the classes",
    "add-instance": "it always adds one",
    "add-replica": "it always adds one",
    "change-host-port": "a port is no amount",
    "check-attribute": "the number is an index",
    "check-attribute-in-class": "the number is an index",
    "create-priority-class": "it restores the value that pods have",
    "drop-host-port": "a port is no amount",
    "keep-replicas": "it keeps today's number",
    "lower-overhead": "it does harm, and so is never a fix",
    "never-preempt": "it keeps the priority that the pods have",
    "raise-backoff-limit": "it is the number of lost pods",
    "raise-deserved": "it can help only at the cost of other gangs, and so is never a fix",
    "scale-up": "it always adds one",
    "set-operator-field": "it sets the value that the operator documents",
    "set-partition": "it always updates one pod",
    "set-scaler-limits": "it takes the number that the user has asked for",
    "start-new-pods-first": "it always allows one more pod",
}
"""The kinds of edit with a number to which the law does not apply, and why."""


def faults(steps):
    return [
        f"{step.fix.message}: it is enough to {step.message}" for step in steps if step.is_enough
    ]


@pytest.mark.law
@pytest.mark.parametrize("name", ALL)
def test_one_step_less_misses_the_goal(name, monkeypatch):
    monkeypatch.chdir(cluster_file(name.partition("/")[2]).parent if name in UPGRADES else FIXTURES)
    with Witness().watching() as witness, shared_reading():
        assert ask(*ALL[name]).code in (0, 1)

    steps = list(witness.steps_less())
    assert faults(steps) == []
    assert {code for code, case in IN_CASES.items() if case == name} <= {s.code for s in steps}


def answer_to(case, folder, *options):
    items = [item for part in case.parts for item in (part if isinstance(part, list) else [part])]
    (folder / "cluster.json").write_text(json.dumps(items))
    return ask(*case.command.split(), "-f", str(folder / "cluster.json"), "--complete", *options)


@pytest.mark.parametrize("name", BUILT)
def test_amount_is_round_and_has_a_step_that_misses_the_goal(name, tmp_path):
    case = BUILT[name]
    with Witness().watching() as witness:
        answer = answer_to(case, tmp_path)

    steps = list(witness.steps_less())
    fixes = [step.fix for step in steps if step.code == case.code and case.says in step.fix.message]
    assert {fix.solves_problem for fix in fixes} == {case.reaches_goal}, answer
    assert faults(steps) == []


def test_kueue_keeps_an_amount_that_is_enough_if_the_work_runs_out(tmp_path):
    case, real = BUILT["fewer pods"], AdmissionSolver._try

    def only_once(search, change):
        if search.replays:
            charge_work(10**12)
        return real(search, change)

    with mock.patch.object(AdmissionSolver, "_try", only_once):
        report = json.loads(answer_to(case, tmp_path, "-o", "json").out)

    fixes = report["admissions"][0]["fixes"]
    assert "1 pod at once" in fixes["items"][0]["action"]
    assert fixes["limitHit"]


def has_number(kind):
    types = (
        each
        for base in kind.__mro__
        for each in get_annotations(base, format=Format.STRING).values()
    )
    fields = (each for each in types if "ClassVar" not in each)
    return any(re.search(r"\bint\b|Quantity", each) for each in fields)


def test_every_kind_of_edit_with_a_number_has_a_case_or_a_reason():
    numeric = {kind.code for kind in kinds_of_edit() if has_number(kind)}
    covered = {*IN_CASES, *(case.code for case in BUILT.values())}

    assert numeric - covered == WITHOUT_STEPS.keys()
    assert set(IN_CASES.values()) <= ALL.keys()


def test_new_quota_of_kueue_is_not_the_least_since_the_whole_queue_shares_it(tmp_path):
    parts = [*KUEUE, kueue.queue("q", 8), job("train", 1, 3, memory="1Gi")]

    text = flat(answer_to(Case(parts, JOB, "cover-resource", ""), tmp_path).out)

    assert int(re.search(r"a quota of (\d+)Gi memory", text)[1]) > 3
