"""A reason must decide: what the report on a change names is put to the test in other runs."""

from collections.abc import Iterator
from contextlib import contextmanager
from unittest import mock

import pytest

from kschedx.replay.simulate import run
from kschedx.replay.simulate.effect_reader import workload_of_event
from kschedx.replay.simulate.events import Disruption
from tests.recorded.change import report_in
from tests.recorded.corpus import CORPUS, for_all_changes
from tests.recorded.cures import Blocker, report_without


def obstacles_of(workload, report):
    risks = [risk for risk in report["assessment"]["risks"] if risk["workload"] == workload]
    return [
        Blocker(each["code"], each["cause"], workload["namespace"])
        for risk in risks
        for each in risk["obstacles"]
    ]


def problem_of(workload, report):
    """Return what happens to the workload, without the words on why."""
    risks = [
        (risk["message"].partition(": ")[0], [each["stage"] for each in risk["obstacles"][:1]])
        for risk in report["assessment"]["risks"]
        if risk["workload"] == workload
    ]
    return risks, [each["after"] for each in report["effects"] if each["workload"] == workload]


def obstacles_tested(change, report) -> Iterator[tuple[Blocker, bool]]:
    """Yield each obstacle that can be taken away, and whether it decides.

    With the earlier ones gone, it must still stop the pods. Without it too, the pods must get
    further, or meet the next obstacle that the report names.
    """
    risks = [risk for risk in report["assessment"]["risks"] if risk["obstacles"]]
    for workload in {str(risk["workload"]): risk["workload"] for risk in risks}.values():
        named, before = obstacles_of(workload, report), report
        for count, blocker in enumerate(named, 1):
            if not blocker.is_curable(report):
                break
            after = report_without(named[:count], change)
            was_there = blocker.is_among(obstacles_of(workload, before))
            first_left = obstacles_of(workload, after)[:1]
            meets_next = any(each.is_among(first_left) for each in named[count:])
            differs = problem_of(workload, after) != problem_of(workload, before)
            yield blocker, was_there and (meets_next or differs)
            before = after


def blocked_pods(report):
    return ((report.get("drain") or report).get("worst") or {}).get("blocked", [])


def budgets_tested(change, report) -> Iterator[tuple[Blocker, bool]]:
    """Yield each budget that is said to block a drain, and whether its pod goes without it."""
    for blocked in {str(each["budgets"]): each for each in blocked_pods(report)}.values():
        keys = (key.split("/") for key in blocked["budgets"])
        budgets = [Blocker("budget", f"PodDisruptionBudget {name}", space) for space, name in keys]
        if budgets and budgets[0].is_curable(report):
            after = blocked_pods(report_without(budgets, change))
            # A short --timeout may still end the drain while the evicted pod stops.
            held = [each["pod"] for each in after if each["why"] != "terminating"]
            yield budgets[0], blocked["pod"] not in held


def reasons_tested(change):
    report = change.report()
    return [*obstacles_tested(change, report), *budgets_tested(change, report)] if report else []


@for_all_changes(sample_size=3)
def test_a_change_has_another_problem_without_each_blocker_that_is_named(change, part):
    assert [blocker for blocker, decides in reasons_tested(change) if not decides] == []


@pytest.mark.parametrize(
    ("name", "codes"),
    [
        ("written/drain against a budget", ["budget"]),
        ("grid/own-anti-affinity.deployment", ["more-replicas-than-domains"]),
        ("walks/a-4/4", ["quota-exceeded", "nodes-full"]),
    ],
)
def test_the_law_takes_away_each_blocker(name, codes):
    tested = [(blocker.code, decides) for blocker, decides in reasons_tested(CORPUS[name])]

    assert tested == [(code, True) for code in codes]


def victims_named(value) -> Iterator[tuple[str, str]]:
    """Yield the workloads that a part of a report names as preempted, or possibly so."""
    if isinstance(value, dict):
        workloads = [each["workload"] for each in value.get("losses", ())]
        workloads += value.get("evictedInstead", ())
        if "preempted" in value.get("disruptions", ()) or value.get("isMove") is False:
            workloads.append(value["workload"])
        yield from ((each["namespace"], each["name"]) for each in workloads)
        value = list(value.values())
    for part in value if isinstance(value, list) else ():
        yield from victims_named(part)


@contextmanager
def simulated_worlds(tie_losers=frozenset()):
    """Collect the state of each simulation, in which these pods lose every tie."""
    worlds, create = [], run.World

    def collect(*arguments, choices, **options):
        choices.tie_losers |= tie_losers
        worlds.append(create(*arguments, choices=choices, **options))
        return worlds[-1]

    with mock.patch.object(run, "World", collect):
        yield worlds


def named_and_evicted(change, options, tie_losers=frozenset()):
    with simulated_worlds(tie_losers) as worlds:
        report = report_in(change.ask("--complete", "-o", "json", *options))
    events = (event for world in worlds for event in world.events)
    owners = (workload_of_event(each) for each in events if each.disruption is Disruption.PREEMPTED)
    return set(victims_named(report)), {(owner.namespace, owner.name) for owner in owners}


def victims_of_no_run(change, options):
    named, evicted = named_and_evicted(change, options)
    pods = [item["metadata"] for item in change.items if item["kind"] == "Pod"]
    keys = [f"{pod['namespace']}/{pod['name']}" for pod in pods]
    for namespace, name in sorted(named - evicted):
        losers = frozenset(key for key in keys if key.startswith(f"{namespace}/{name}"))
        evicted |= named_and_evicted(change, options, losers)[1]
    return named - evicted


@for_all_changes(sample_size=3)
def test_a_workload_is_named_as_a_victim_only_if_some_run_evicts_it(change, part):
    if any(victims_named(change.report())):
        assert victims_of_no_run(change, change.without_fixes) == set()
        assert victims_of_no_run(change, ()) == set()


def test_the_law_sees_the_victims_of_a_change():
    named, evicted = named_and_evicted(CORPUS["grid/urgent-job.recreate"], ["--no-fixes"])

    assert named == evicted == {("retail956", "search"), ("retail956-tools", "reports")}
