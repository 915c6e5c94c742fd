"""What a session of Volcano tells about itself."""

from __future__ import annotations

from kschedx.cli.main import run
from kschedx.replay.schedulers.volcano.configuration import VolcanoConfiguration
from kschedx.replay.schedulers.volcano.scheduler import VolcanoScheduler
from tests.conformance.volcano import cluster_of
from tests.replay.schedulers.volcano.objects import gang, node, queue

TWO_GANGS = [queue("q"), *gang("one", "1"), *gang("two", "1")]


def test_session_reports_its_progress() -> None:
    told: list[tuple[str, int, int]] = []
    VolcanoScheduler(VolcanoConfiguration()).run_batch_session(
        cluster_of([node("n1"), *TWO_GANGS]), lambda *progress: told.append(progress)
    )

    each_action = [("PodGroups", 0, 2), ("PodGroups", 1, 2)]
    assert told == each_action * 2


def test_choice_among_equal_nodes_is_marked_as_random() -> None:
    scheduler = VolcanoScheduler(VolcanoConfiguration())

    assert scheduler.run_batch_session(
        cluster_of([node("n1"), node("n2"), *TWO_GANGS])
    ).depends_on_chance
    assert not scheduler.run_batch_session(cluster_of([node("n1"), *TWO_GANGS])).depends_on_chance


def test_removing_a_job_frees_the_room_of_its_pods():
    arguments = ["why", "vcjob/train", "-f", "example:gang", "--exit-code"]
    assert run(arguments) == 1
    assert run([*arguments, "--without", "vcjob/ml/embed"]) == 0
