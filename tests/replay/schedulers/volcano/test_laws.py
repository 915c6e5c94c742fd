"""Laws that hold for every session of Volcano, whatever the cluster."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Mapping
from typing import Any, Final

import pytest
from hypothesis import HealthCheck, assume, given, settings
from hypothesis import strategies as st

from kschedx.model.api.quantity import PODS
from kschedx.replay.schedulers.volcano.configuration import parse_text
from kschedx.replay.schedulers.volcano.jobs import ALLOCATED_STATUSES
from kschedx.replay.schedulers.volcano.nodes import NodeInfo
from kschedx.replay.schedulers.volcano.resources import TOLERANCE, Resources
from kschedx.replay.schedulers.volcano.scheduler import run_actions
from kschedx.replay.schedulers.volcano.session import Session
from kschedx.replay.schedulers.volcano.world import SessionCache
from tests.conformance.volcano import Object, cluster_of
from tests.laws import conditional_law, share_of
from tests.replay.schedulers.volcano.objects import gang, node, queue

LAWS: Final = settings(max_examples=share_of(40), suppress_health_check=[HealthCheck.too_slow])
MOST_PODS: Final = 6
"""Of one node."""
CONFIGURATION: Final = """
actions: "enqueue, allocate, preempt, reclaim, backfill"
tiers:
- plugins: [{name: priority}, {name: gang}, {name: conformance}]
- plugins: [{name: drf}, {name: predicates}, {name: SHARES}, {name: nodeorder}, {name: binpack}]
"""
SHARES: Final = st.sampled_from(["proportion", "capacity"])


@st.composite
def clusters(draw: Any) -> list[Object]:
    """A few nodes and queues, and gangs that run or wait. No node is too full at first."""
    free = {
        f"n{number}": [draw(st.integers(2, 8)), MOST_PODS]
        for number in range(draw(st.integers(1, 4)))
    }
    objects = [node(name, cpu, MOST_PODS) for name, (cpu, _) in free.items()]
    queues = [f"q{number}" for number in range(draw(st.integers(1, 3)))]
    for name in queues:
        limit = draw(st.sampled_from([None, 2, 5, 12]))
        capability = {"capability": {"cpu": str(limit)}} if limit is not None else {}
        objects.append(queue(name, weight=draw(st.integers(1, 3)), **capability))
    for number in range(draw(st.integers(1, 6))):
        objects += draw(gangs(f"job{number}", queues, free))
    return objects


@st.composite
def gangs(draw: Any, name: str, queues: list[str], free: dict[str, list[int]]) -> list[Object]:
    """`free`: how much cpu and how many pods each node can still take."""
    size, cpu = draw(st.integers(1, 4)), draw(st.integers(0, 3))
    roomy = [node for node, left in free.items() if left[0] >= size * cpu and left[1] >= size]
    home = draw(st.sampled_from(["", *roomy]))
    if home:
        free[home] = [free[home][0] - size * cpu, free[home][1] - size]
    more: Object = {"priority": draw(st.sampled_from([0, 0, 10]))}
    if not home and draw(st.sampled_from([False, False, True])):
        more["affinity"] = apart(name)
    its_queue, least = draw(st.sampled_from(queues)), draw(st.integers(1, size))
    requests = [cpu if home else draw(st.sampled_from([cpu, cpu, 1])) for _ in range(size)]
    return gang(name, *map(str, requests), on=home, queue=its_queue, least=least, **more)


def apart(job: str) -> Object:
    """Each pod of the job on a node of its own."""
    term = {
        "topologyKey": "kubernetes.io/hostname",
        "labelSelector": {"matchLabels": {"job": job}},
    }
    return {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}


def played(objects: list[Object], shares: str) -> Session:
    """The session at its end."""
    configuration = parse_text(CONFIGURATION.replace("SHARES", shares))
    session = Session(cluster_of(objects), configuration)
    run_actions(session)
    return session


@LAWS
@given(clusters(), SHARES)
def test_no_node_is_overcommitted(objects: list[Object], shares: str) -> None:
    session = played(objects, shares)

    for host in session.nodes.values():
        for name, used in host.used.items():
            assert name == PODS or used < host.allocatable.get(name) + TOLERANCE
        # Neither pods that leave count, nor those whose eviction was undone: so it was measured.
        assert len(session.kube_view.nodes[host.name].pods) <= host.max_tasks


@conditional_law(examples=40)
@given(clusters(), SHARES)
def test_no_gang_starts_below_its_minimum(objects: list[Object], shares: str) -> None:
    session = played(objects, shares)
    started = [
        job
        for job in session.jobs.values()
        if any(task.key in session.binds for task in job.tasks.values())
    ]
    assume(started)

    for job in started:
        # Volcano counts pods that request nothing before they have a node.
        assert job.count(ALLOCATED_STATUSES) + job.pending_best_effort >= job.min_available


@conditional_law(examples=40)
@given(clusters(), SHARES)
def test_no_queue_exceeds_its_capability(objects: list[Object], shares: str) -> None:
    session = played(objects, shares)
    grown = {
        task.job.queue
        for task in session.tasks.values()
        if task.key in session.binds and task.job is not None and task.request.cpu
    }
    limits = {name: limit for name in grown if (limit := session.queues[name].spec.capability)}
    assume(limits)

    for name, limit in limits.items():
        held = sum(job.allocated.cpu for job in session.jobs.values() if job.queue == name)
        assert held <= Resources.of(limit).cpu


class Forgetful(SessionCache):
    """Asks about every node each time."""

    def results_by_node(
        self, question: Hashable, ask: Callable[[NodeInfo], Any]
    ) -> Mapping[str, Any]:
        answers = {name: ask(node) for name, node in self._nodes.items()}
        return {name: answer for name, answer in answers.items() if answer is not None}

    def by_score(self, question: Hashable, ask: Callable[[NodeInfo], Any]) -> Mapping[float, Any]:
        """Without a ranking, allocate filters and scores all nodes."""
        return {}


@LAWS
@given(clusters(), SHARES)
def test_cache_does_not_change_the_decisions(objects: list[Object], shares: str) -> None:
    session = played(objects, shares)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("kschedx.replay.schedulers.volcano.world.SessionCache", Forgetful)
        asked_anew = played(objects, shares)

    assert _decided(session) == _decided(asked_anew)


def _decided(session: Session) -> object:
    places = {key: (task.status, task.node) for key, task in session.tasks.items()}
    errors = {
        uid: (error.text(), list(error.traces.items()))
        for errors in session.fit_errors.values()
        for uid, error in errors.items()
    }
    evicted = [task.key for task, _, _ in session.evictions]
    return places, session.binds, evicted, session.ties, errors
