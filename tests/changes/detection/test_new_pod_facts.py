"""Manifests and a script give the detectors the same facts about new pods."""

import pytest

from kschedx.changes.detection.detectors import table
from kschedx.changes.detection.new_pods.facts import Course
from tests.changes.detection.manifests import both_reports, deployment, running

TOO_LARGE = {"resources": {"requests": {"cpu": "64"}}}
TWO_PER_NODE = {"resources": {"requests": {"cpu": "3"}}}


@pytest.fixture
def facts(monkeypatch):
    """The first `NewPods` with each course that the detectors get."""
    by_course = {}

    def record(change):
        for pods in change.new_pods:
            by_course.setdefault(pods.course, pods)
        return ()

    monkeypatch.setattr(table, "DETECTORS", (*table.DETECTORS, record))
    return by_course


@pytest.mark.parametrize(
    ("item", "with_node", "without_node"),
    [
        (deployment(replicas=2), 2, 0),
        (deployment(TOO_LARGE), 0, 1),
        (deployment(TWO_PER_NODE, replicas=3), 2, 1),
        (deployment(nodeSelector={"pool": "none"}), 0, 1),
    ],
)
def test_both_ways_show_the_same_pods_and_cause(tmp_path, facts, item, with_node, without_node):
    both_reports(tmp_path, item, cluster=running(tmp_path))

    assert facts.keys() == {Course.PLACED, Course.IN_RUNS}
    for pods in facts.values():
        assert (len(pods.created), len(pods.without_node)) == (
            with_node + without_node,
            without_node,
        )
        assert bool(pods.rejected_pod) == bool(without_node)
    causes = {pods.pending_pod and pods.pending_pod.diagnosis.code for pods in facts.values()}
    assert len(causes) == 1


@pytest.mark.parametrize(
    ("container", "course"),
    [({"image": "app:2"}, Course.PROVED), (TOO_LARGE, Course.SIMULATED_ALONE)],
)
def test_course_says_how_a_rollout_is_covered(tmp_path, facts, container, course):
    both_reports(tmp_path, deployment(container), cluster=running(tmp_path, deployment()))

    assert facts.keys() == {course, Course.IN_RUNS}
    assert facts[Course.IN_RUNS].rollout is not None
    assert (facts[course].rollout is None) == (course is Course.PROVED)
