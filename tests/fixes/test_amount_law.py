"""The law of amounts: with one step less than a fix prints, the simulation misses the goal.

An edit's steps are its `milder` versions. Each fix is simulated again by what has simulated it.
"""

import contextlib
from functools import partial
from unittest import mock

import pytest

from kschedx.api.pod import Pod
from kschedx.api.quantity import amount, exact
from kschedx.api.record import replace
from kschedx.api.round_amounts import round_amounts
from kschedx.fixes import advice
from kschedx.fixes.edits.added_nodes import AddNode
from kschedx.fixes.edits.autoscaler import RaiseNodePoolLimit
from kschedx.fixes.outcomes import Outcomes
from kschedx.scenarios.drain import damage, fixes, lost_pods
from kschedx.scenarios.drain.description import describe
from kschedx.scenarios.refused import RefusalProblem
from kschedx.scenarios.rollout.fixes import RolloutFixProblem
from tests.case_files import FIXTURES, UPGRADE_CASES
from tests.cases.clusters import cluster_file
from tests.questions import QUESTIONS, ask, shared_reading
from tests.simulate.clusters import budget, deployment, node
from tests.simulate.drains import answer

UPGRADES = {
    f"upgrades/{name}": ("simulate-upgrade", *case.arguments, "-f", "cluster.yaml", "--complete")
    for name, case in UPGRADE_CASES.items()
}
EXAMPLES = {
    "examples/pending": ("why", "prod/api-7", "-f", "example:pending"),
    "examples/pools": ("why", "deploy/ranker", "-f", "example:pools"),
    "examples/volumes": ("why", "shop/db-1", "-f", "example:volumes"),
    "examples/upgrade": ("simulate-upgrade", "sts/db", "-f", "example:upgrade"),
}
ALL = {name: each for name, each in QUESTIONS.items() if "kueue/" not in name} | UPGRADES | EXAMPLES


def quota(**hard):
    spec = {"hard": {name.replace("_", "."): value for name, value in hard.items()}}
    metadata = {"name": "-".join(hard).replace("_", "-"), "namespace": "default"}
    return {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": metadata, "spec": spec}


ROOMY = [node("n1", "32"), deployment("web", "1", *["n1"] * 12)]
FULL = [node("n1"), node("n2"), node("n3", "16"), deployment("api", "3", "n1", "n2", *["n3"] * 5)]
BUILT = {
    "quota of a growing rollout": (
        [*ROOMY, quota(requests_cpu="13")],
        "simulate-upgrade deploy/web --requests cpu=1300m",
        "raise-quota",
    ),
    "quota of a rollout under a budget": (
        [*ROOMY, quota(requests_cpu="13"), budget("web", "web", maxUnavailable=1)],
        "simulate-upgrade deploy/web --requests cpu=1300m",
        "raise-quota",
    ),
    "second quota behind the first": (
        [*ROOMY, quota(requests_cpu="13"), quota(pods="14")],
        "simulate-upgrade deploy/web --replicas 20",
        "raise-quota",
    ),
    "nodes for a rollout": (FULL, "simulate-upgrade deploy/api --replicas 12", "add-node"),
    "nodes for evicted pods": (FULL, "simulate-drain n1 n2", "add-node"),
    "nodes for a budget": (
        [*FULL, budget("api", "api", maxUnavailable=1)],
        "simulate-drain n1 n2",
        "add-node",
    ),
}


class Witness:
    """Records the fixes that are worded, and how to simulate each of them with other edits."""

    def __init__(self):
        self.shown, self.simulators = [], {}

    @contextlib.contextmanager
    def watching(self):
        def noting(owner, name, note):
            real = getattr(owner, name)

            def noted(*arguments, **options):
                note(*arguments)
                return real(*arguments, **options)

            return mock.patch.object(owner, name, noted)

        def of_pod(outcomes, edits, pod):
            self.simulators.setdefault(edits, partial(outcomes.simulate, pod=pod))

        def of_rollout(problem, edits):
            self.simulators[edits] = problem.outcome

        def of_refusal(problem, edits):
            self.simulators[edits] = problem._outcome

        def of_drain(simulated, end, live, before, edits=()):
            self.simulators[edits] = partial(drain_outcome, simulated, live, before, edits)

        with (
            noting(advice, "_advise", lambda fix, words: self.shown.append(fix)),
            noting(Outcomes, "of", of_pod),
            noting(RolloutFixProblem, "tested", of_rollout),
            noting(RefusalProblem, "_tested", of_refusal),
            noting(fixes, "outcome_of", of_drain),
            noting(lost_pods, "outcome_of", of_drain),
        ):
            yield self

    def steps_less(self):
        """Yield each fix that reaches the goal, a milder version of one edit, and its outcome."""
        for fix in (fix for fix in self.shown if fix.outcome and fix.outcome.reaches_goal):
            for edit in fix.edits:
                for milder in one_step_less(edit):
                    edits = tuple(milder if each is edit else each for each in fix.edits)
                    yield fix, milder, self.simulators[fix.edits](edits)

    def faults(self):
        """Return the amounts that are too large. None can be judged if mere waiting is enough."""
        return [
            f"{fix.message}: it is enough to {milder.message}"
            for fix, milder, outcome in self.steps_less()
            if is_as_good(outcome, fix) and not is_as_good(self.simulators[fix.edits](()), fix)
        ]


def one_step_less(edit):
    """Return the next milder edit, or one for each limit of a NodePool."""
    if not isinstance(edit, RaiseNodePoolLimit):
        return list(edit.milder())[-1:]
    lower = (
        {name: exact(name, below)}
        for name, limit in edit.limits
        for below in list(round_amounts(name, 0, amount(name, limit)))[-1:]
    )
    return [replace(edit, limits=tuple((dict(edit.limits) | each).items())) for each in lower]


def is_as_good(outcome, fix):
    return fix.outcome.is_matched_by(outcome) and left_pending(outcome) <= left_pending(fix.outcome)


def drain_outcome(simulated, live, before, printed, edits):
    """Simulate a drain again, without the new nodes that `edits` lack. It has no other amounts."""
    had, has = (
        {n for e in each if isinstance(e, AddNode) for n in e.names} for each in (printed, edits)
    )
    plan = simulated.maintenance
    snapshot = plan.snapshot
    for name in had - has:
        snapshot = snapshot.without_object(type(plan.cluster.nodes[name].node), name)
        for view in plan.cluster.nodes[name].pods:
            snapshot = snapshot.without_object(Pod, view.key)
    again = replace(plan, snapshot=snapshot).simulate(simulated.choices.repeat())
    return damage.outcome_of(again, damage.end_of(again, describe(again)), live, before, edits)


def left_pending(outcome):
    return sum(len(each.pending) for each in outcome.drain.workloads) if outcome.drain else 0


@pytest.mark.parametrize("name", ALL)
def test_one_step_less_misses_the_goal(name, monkeypatch):
    monkeypatch.chdir(cluster_file(name.partition("/")[2]).parent if name in UPGRADES else FIXTURES)
    with Witness().watching() as witness, shared_reading():
        assert ask(*ALL[name]).code in (0, 1)

    assert witness.faults() == []


@pytest.mark.parametrize("name", BUILT)
def test_amount_reaches_the_goal_and_has_a_step_that_does_not(name):
    parts, command, code = BUILT[name]
    with Witness().watching() as witness:
        answer(parts, command)

    assert code in {milder.code for _, milder, _ in witness.steps_less()}
    assert witness.faults() == []
