"""Wherever an answer blames a competitor, the rollout gets further in a cluster without it.

The answer tests that by holding pods back. This law takes them out of the snapshot instead.
"""

import pytest

from kschedx.answers.question.setup import set_up
from kschedx.answers.rollouts.upgrade import UpgradeOptions, simulate_upgrade
from kschedx.base.record import replace
from kschedx.changes.scenarios.rollout.change import default_change, rollables
from kschedx.input.files.load import apply_server_defaults
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.wording.names import top_workload
from kschedx.model.cluster.workloads.ownership import owner_of
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.model.snapshot.snapshot import key_of
from tests.case_files import FIXTURES, UPGRADE_CASES
from tests.conformance.rollouts import records_in, rollout_of
from tests.questions import QUESTIONS, read_once
from tests.replay.simulate.clusters import (
    choice,
    cluster,
    deployment,
    node,
    pod,
    stateful_set,
    workload,
)

RECORDS = records_in(*(f"rollouts-{name}1.35.jsonl.gz" for name in ("", "more-", "random-")))
CLUSTERS = {
    **{name: asked[-1] for name, asked in QUESTIONS.items() if asked[0] == "simulate-upgrade"},
    **{name: str(FIXTURES / "cases" / name / "cluster.yaml") for name in UPGRADE_CASES},
}
LEAN = {
    "event_order": "worst",
    "tests_arriving_pods": False,
    "simulates_rollback": False,
    "with_fixes": False,
    "policies": False,
}


def blamed(run):
    return {key for wait in run.waits for key in wait.competitors}


def competitors(snapshot, run, subject):
    """Return the names of the blamed pods' workloads. With more competitors, of all that wait."""
    pods = snapshot.all(Pod).values()
    owners = {each.owner for each in run.thieves if each.pod in blamed(run)}
    found = [p for p in pods if p.key in blamed(run) or str(owner_of(p.metadata)) in owners]
    found += (each for each in pods if run.has_more_competitors and not each.spec.node_name)
    # The ReplicaSet of a workload that changes together with the subject is new.
    new = {owner.rpartition("/")[2].rpartition("-")[0] for owner in owners if "ReplicaSet" in owner}
    return {*(top_workload(each, snapshot).name for each in found), *new} - {subject.name}


def without(snapshot, names, *, keeps_running):
    """Remove these workloads with their ReplicaSets and pods."""
    for item in [each for kind in (Pod, *WORKLOADS) for each in snapshot.all(kind).values()]:
        is_pod = isinstance(item, Pod)
        owner = top_workload(item, snapshot) if is_pod else owner_of(item.metadata)
        if (owner or item).name in names and not (keeps_running and is_pod and item.spec.node_name):
            snapshot = snapshot.without_object(type(item), key_of(item))
    return snapshot


def is_blame_earned(snapshot, steps, setup, also=(), **more):
    """Return None if the answer blames no competitor."""
    options = UpgradeOptions(**LEAN, **more, other_workloads=also)
    run = simulate_upgrade(snapshot, steps, setup, options).worst
    if not blamed(run):
        return None
    names = competitors(snapshot, run, steps[0])
    options = replace(
        options, other_workloads=tuple(each for each in also if each.name not in names)
    )
    # The room of their running pods may be needed, or may attract yet another competitor.
    clusters = (without(snapshot, names, keeps_running=keeps) for keeps in (True, False))
    runs = (simulate_upgrade(each, steps, setup, options).worst for each in clusters)
    return any(each.outcome == "completes" or each.updated > run.updated for each in runs)


@pytest.mark.law
@pytest.mark.parametrize("record", RECORDS, ids=lambda record: record["id"])
def test_blame_in_a_recorded_rollout_is_earned(record):
    rollout = rollout_of(record, "1.35", {})
    more = {"never_ready": rollout.never_ready, "also": rollout.other_workloads}

    assert is_blame_earned(rollout.snapshot, rollout.versions, choice(), **more) is not False


@pytest.mark.law
@pytest.mark.parametrize("name", CLUSTERS)
def test_blame_for_any_workload_of_a_case_is_earned(name):
    written = read_once([CLUSTERS[name]], complete=True)
    setup = set_up(stated=written.version)
    snapshot = apply_server_defaults(written, setup.server_release)
    changes = ([default_change(item, snapshot)] for item in rollables(snapshot))

    assert False not in [is_blame_earned(snapshot, steps, setup) for steps in changes]


@pytest.mark.parametrize(("cpu", "earned"), [("3", True), ("3500m", None)])
def test_competitor_is_blamed_only_if_the_room_is_there_without_it(cpu, earned):
    agent = deployment("agent", "1", "n1")
    snapshot = cluster(node("n1"), stateful_set("db", "3", "n1"), agent, pod("report", "2"))
    bigger = workload(cluster(stateful_set("db", cpu, "n1", image="new")), "db")

    assert is_blame_earned(snapshot, [default_change(bigger, snapshot)], choice()) is earned
