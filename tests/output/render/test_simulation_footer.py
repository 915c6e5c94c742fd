"""The last line of a simulation names the scheduler, and only the limits that apply."""

from functools import cache

import pytest

from kschedx.answers.rollouts.upgrade import simulate_upgrade
from kschedx.base.record import replace
from kschedx.changes.scenarios.rollout.report import Search
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.output.reports.upgrade import RolloutList, RolloutReport, RolloutSummary
from kschedx.replay.simulate.controllers.facts import Basis
from tests.replay.simulate.clusters import (
    choice,
    cluster,
    daemon_set,
    node,
    options,
    workload,
)


@cache
def rollout() -> RolloutReport:
    snapshot = cluster(node("n1"), daemon_set("web", "2", "n1"))
    steps = [with_restart(workload(snapshot, "web"))]
    return simulate_upgrade(snapshot, steps, choice(), options(with_fixes=False))


@pytest.mark.parametrize(
    ("changes", "limit"),
    [
        ({}, ""),
        ({"search": Search(2, complete=True, bound=8)}, ""),
        ({"search": Search(8, complete=False, bound=8)}, "Not every order of events was tried."),
        (
            {"controller_basis": Basis.SOURCE},
            "The simulation of DaemonSet was not tested against the real controller.",
        ),
        (
            {"controller_basis": Basis.ASSUMED},
            "The controller of DaemonSet is unknown, so its behaviour is assumed.",
        ),
        (
            {"written_from_source": ("workloadRef", "restartAt")},
            "The simulation of workloadRef and restartAt was not tested against the real "
            "controller.",
        ),
    ],
)
def test_footer_of_a_rollout_names_its_limit(changes: dict[str, object], limit: str) -> None:
    report = replace(rollout(), **changes)

    assert report.footer == f"Simulated with {report.scheduler_name}. {limit}".strip()


def test_footer_of_a_list_names_only_the_untested_kinds() -> None:
    bases = {"Deployment": Basis.COMPARED, "Kafka": Basis.SOURCE, "Ledger": Basis.ASSUMED}
    rollouts = tuple(
        RolloutSummary(
            replace(rollout().workload, kind=kind),
            ChangeOutcome.COMPLETES,
            proved=False,
            controller_basis=basis,
        )
        for kind, basis in bases.items()
    )

    assert RolloutList(scheduler="kube-scheduler", rollouts=rollouts).footer == (
        "Simulated with kube-scheduler. The simulation of Kafka was not tested against the real "
        "controller. The controller of Ledger is unknown, so its behaviour is assumed."
    )
