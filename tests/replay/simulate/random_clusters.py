"""Hypothesis strategies for a small cluster with a workload to roll out."""

from __future__ import annotations

from collections import Counter
from typing import Any

from hypothesis import strategies as st

from kschedx.model.snapshot.snapshot import Snapshot
from tests.replay.simulate.clusters import (
    cluster,
    daemon_set,
    deployment,
    node,
    pod,
    stateful_set,
)

CPUS = st.sampled_from(["1", "1500m", "2", "3", "4"])


@st.composite
def clusters(draw: Any) -> Snapshot:
    """A few nodes, a workload that fits them, pods beside it and pods that wait."""
    names = [f"n{i}" for i in range(1, draw(st.integers(1, 4)) + 1)]
    size = draw(st.integers(1, 4))
    cpu = draw(CPUS)
    homes = [draw(st.sampled_from(names)) for _ in range(size)]
    kind = draw(st.sampled_from(["sts", "parallel", "dep", "ds"]))
    priority = draw(st.sampled_from([0, 0, 10]))
    if kind == "dep":
        web = deployment("web", cpu, *homes, priority=priority)
    elif kind == "ds":
        homes = names
        web = daemon_set("web", cpu, *names)
    else:
        workload_spec = {"podManagementPolicy": "Parallel"} if kind == "parallel" else {}
        web = stateful_set("web", cpu, *homes, workload_spec=workload_spec, priority=priority)
    beside = [
        pod(f"beside-{i}", draw(CPUS), on=draw(st.sampled_from(names)))
        for i in range(draw(st.integers(0, 3)))
    ]
    waiting = [
        pod(f"waiting-{i}", draw(CPUS), priority=draw(st.sampled_from([0, 5, 20])))
        for i in range(draw(st.integers(0, 4)))
    ]
    used: Counter[str] = Counter()
    for home in homes:
        used[home] += _milli(cpu)
    for item in beside:
        used[item["spec"]["nodeName"]] += _milli(_cpu_of(item))
    spare = draw(st.sampled_from([0, 0, 1000, 2000]))
    nodes = [node(name, f"{max(used[name], 1000) + spare}m") for name in names]
    return cluster(*nodes, web, *beside, *waiting)


def _milli(cpu: str) -> int:
    return int(cpu[:-1]) if cpu.endswith("m") else int(cpu) * 1000


def _cpu_of(item: Any) -> str:
    return str(item["spec"]["containers"][0]["resources"]["requests"]["cpu"])
