"""docs/reference/schedulers.md: one rollout under several schedulers, side by side.

To write it anew: `python -m tests.output.render.test_schedulers_page`.
"""

from pathlib import Path
from typing import Final

from kschedx.answers.question.setup import set_up
from kschedx.changes.scenarios.rollout.description import describe
from kschedx.changes.scenarios.rollout.policies import Hold, Reserve
from kschedx.changes.scenarios.rollout.report import RolloutRun
from kschedx.model.api.release import NEWEST_MINOR
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.cluster.clock import format_time
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.output.reports.outcome_words import RolloutOutcome
from kschedx.replay.engine.queue import Seconds
from kschedx.replay.schedulers.choice import SchedulerChoice
from kschedx.replay.schedulers.factory import ENGINES, release_of
from kschedx.replay.schedulers.legacy.policy import (
    DEFAULT_PRIORITIES,
    OPTIONAL_PRIORITIES,
    PREDICATES,
)
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.orders import explore
from kschedx.replay.simulate.rollout import Rollout
from kschedx.replay.simulate.world import DEFAULT_POLICY, SchedulingPolicy
from tests.loading import load

PAGE: Final = Path(__file__).parents[3] / "docs" / "reference" / "schedulers.md"
START: Final = "<!-- `make generated` writes this table -->\n"
END: Final = "<!-- end of the table -->\n"
COLUMNS: Final[tuple[tuple[SchedulerChoice, SchedulingPolicy], ...]] = (
    (SchedulerChoice("legacy"), DEFAULT_POLICY),
    (SchedulerChoice("kube", version=f"1.{NEWEST_MINOR}"), DEFAULT_POLICY),
    (SchedulerChoice("legacy"), Hold()),
    (SchedulerChoice("legacy"), Reserve()),
)
"""Each scheduler, and how its queue treats the pods of a rollout."""


def column(request: SchedulerChoice, policy: SchedulingPolicy) -> tuple[str, RolloutRun]:
    """Its heading, and the worst rollout."""
    snapshot = load(["example:upgrade"], release=lambda stated: release_of(request, stated))
    setup = set_up(request, snapshot.version)
    control_plane = ControlPlane(setup.scheduler, setup.server_release)
    steps = [with_restart(snapshot.all(StatefulSet)["prod/db"])]
    rollout = Rollout(control_plane, snapshot, steps, policy=policy)
    simulated = explore(rollout.simulate).worst
    heading = setup.scheduler.name
    return heading if policy is DEFAULT_POLICY else f"{heading} with `{policy.name}`", describe(
        simulated
    )


def until_first_ready(run: RolloutRun) -> dict[Seconds, list[str]]:
    """Time -> what happens then. After the first new pod it only repeats."""
    happened: dict[Seconds, list[str]] = {}
    for entry in run.timeline:
        happened.setdefault(entry.at_seconds, []).append(entry.message)
        if entry.event == "ready":
            break
    return happened


def side_by_side() -> str:
    """The table, with a row for each moment."""
    columns = [column(request, policy) for request, policy in COLUMNS]
    happened = [until_first_ready(run) for _, run in columns]
    times = sorted({time for each in happened for time in each})
    rows = [
        ["", *(heading for heading, _ in columns)],
        ["---"] * (len(columns) + 1),
        *(
            [f"t+{format_time(time)}", *("<br>".join(each.get(time, ())) for each in happened)]
            for time in times
        ),
        ["outcome", *(f"**{RolloutOutcome.of(run.outcome)}**" for _, run in columns)],
    ]
    return "".join(f"| {' | '.join(row)} |\n" for row in rows)


def current(page: str) -> str:
    """The page with the table as it is now."""
    before, rest = page.split(START)
    return before + START + side_by_side() + END + rest.split(END)[1]


def test_the_table_is_current() -> None:
    page = PAGE.read_text(encoding="utf-8")

    assert page == current(page)


def test_every_scheduler_and_every_rule_of_1_11_is_named() -> None:
    page = PAGE.read_text(encoding="utf-8")
    rules = [predicate.name for predicate in PREDICATES]
    rules += [priority.name for priority in (*DEFAULT_PRIORITIES, *OPTIONAL_PRIORITIES)]

    assert [name for name in rules if name not in page] == []
    assert [name for name in ENGINES if f"--scheduler {name}`" not in page] == []


if __name__ == "__main__":
    PAGE.write_text(current(PAGE.read_text(encoding="utf-8")), encoding="utf-8")
