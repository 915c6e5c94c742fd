"""Random rollouts of everyday workloads: the same number always draws the same scenario.

Each number stands for one kind of trouble: shared disks, sets with disks, host ports, quotas on
objects, priorities, spreading, pods that are never removed, neighbours, broken images. Unlike in
random_scenarios.py, most clusters have enough cpu. The workload that is rolled out is called web.
"""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import Final

from tests.judges.live.gated_scenarios import UNDO
from tests.judges.live.rollout_objects import (
    HOST,
    ZONE,
    Raw,
    apart,
    beside,
    claim_templates,
    containers,
    daemon_rolling,
    daemon_set,
    deployment,
    disk,
    disk_claim,
    pod,
    quota,
    rolling,
    set_rolling,
    spread,
    stateful_set,
    with_claim,
)
from tests.judges.live.rollout_scenarios import BAD, GOOD, PARALLEL, Scenario, resized

_NEW: Final = containers("app:2")
_RECREATE: Final[Raw] = {"strategy": {"type": "Recreate"}}
_ROLLING: Final[tuple[tuple[int | str, int | str], ...]] = (
    (1, 0),
    ("25%", "25%"),
    (0, 1),
    (1, 1),
    (2, 0),
)
_PORT: Final = [{"containerPort": 80, "hostPort": 9100}]
_DEADLINE: Final = {"progressDeadlineSeconds": 5}


def mixed_scenario(seed: int) -> Scenario:
    """The scenario of this number."""
    draw = Random(f"mixed-{seed}")
    return _KINDS[seed % len(_KINDS)](draw)


def _nodes(
    draw: Random, count: int, cpu: tuple[int, ...] = (4, 6, 8), pods: int = 110
) -> dict[str, str]:
    return {
        f"n{number}": f"{draw.choice(cpu)}:{'abc'[(number - 1) % 3]}:{pods}"
        for number in range(1, count + 1)
    }


def _strategy(draw: Random) -> Raw:
    workload_spec = dict(draw.choice((*(rolling(*pair) for pair in _ROLLING), _RECREATE)))
    if draw.random() < 0.3:
        workload_spec["minReadySeconds"] = draw.choice((1, 2))
    return workload_spec | (_DEADLINE if draw.random() < 0.5 else {})


def _shared_disk(draw: Random) -> Scenario:
    """One or two pods share a disk; a new pod may get another node."""
    nodes = _nodes(draw, draw.choice((2, 2, 3)))
    replicas = draw.choice((1, 1, 1, 2))
    modes = draw.choice((["ReadWriteOnce"],) * 4 + (["ReadWriteMany"], ["ReadWriteOncePod"]))
    if modes == ["ReadWriteOncePod"]:
        replicas = 1
    driver = draw.choice(("disk.csi.example.com",) * 4 + ("files.csi.example.com",))
    more = with_claim("data")
    if replicas > 1 or draw.random() < 0.2:
        more |= draw.choice((beside("app", "web"), {"nodeSelector": {HOST: "n1"}}, {}))
    web = deployment(
        "web", replicas, draw.choice(("1", "3")), workload_spec=_strategy(draw), **more
    )
    late = [pod("late", "2")] if draw.random() < 0.3 else []
    patches = [_NEW] if draw.random() < 0.7 else [_NEW, containers("app:1")]
    return Scenario(
        nodes, [disk("data", modes, driver), disk_claim("data", modes), web], late, patches
    )


def _disks_of_a_set(draw: Random) -> Scenario:
    """Each pod has its own disk, which may bind it to a zone."""
    nodes = _nodes(draw, 3, (4,))
    replicas = draw.choice((2, 3))
    workload_spec: Raw = claim_templates("zonal")
    if draw.random() < 0.4:
        workload_spec |= PARALLEL
    if draw.random() < 0.3:
        workload_spec |= set_rolling(partition=1)
    if draw.random() < 0.3:
        workload_spec["minReadySeconds"] = 2
    more = draw.choice((apart("web"), spread("web", ZONE), {}))
    disks = [
        disk(f"d{zone}", ["ReadWriteOnce"], zone=zone, storage_class="zonal") for zone in "abc"
    ]
    late = [pod(f"late-{n}", draw.choice(("1", "2", "3"))) for n in range(draw.choice((0, 1, 2)))]
    patch = draw.choice((_NEW, containers("app:2", "2"), resized(replicas - 1, _NEW)))
    web = stateful_set(
        "web", replicas, "3", draw.choice((None, "high")), workload_spec=workload_spec, **more
    )
    return Scenario(nodes, [*disks, web], late, [patch])


def _host_ports(draw: Random) -> Scenario:
    """A port of the node, which two pods cannot share."""
    nodes = _nodes(draw, draw.choice((2, 3, 4)))
    if draw.random() < 0.5:
        strategy = draw.choice(
            (daemon_rolling(1, 0), daemon_rolling(0, 1), daemon_rolling(0, "67%"))
        )
        ready = {"minReadySeconds": 1} if draw.random() < 0.4 else {}
        web = daemon_set("web", "1", workload_spec={**strategy, **ready}, ports=_PORT)
    else:
        replicas = max(1, len(nodes) - draw.choice((0, 0, 1)))
        web = deployment("web", replicas, "1", workload_spec=_strategy(draw), ports=_PORT)
    late = [pod("late", "1", ports=_PORT)] if draw.random() < 0.4 else []
    return Scenario(nodes, [web], late, [_NEW])


def _object_quotas(draw: Random) -> Scenario:
    """Quotas that count objects, and a second workload in the same namespace."""
    replicas = draw.choice((2, 3, 4))
    other = draw.random() < 0.5
    pods = replicas + 2 * other
    hard = draw.choice(
        (
            {"count/replicasets.apps": str(1 + other)},
            {"count/replicasets.apps": str(2 + other)},
            {"count/pods": str(pods)},
            {"pods": str(pods + 1)},
            {"requests.cpu": str(pods + 1)},
        )
    )
    web = deployment("web", replicas, "1", workload_spec=_strategy(draw))
    api = [deployment("api", 2, "1")] if other else []
    patches = draw.choice(
        ([_NEW], [_NEW], [_NEW, containers("app:3")], [resized(replicas + 1, _NEW)])
    )
    return Scenario(_nodes(draw, 3, (8,)), [*api, web, quota(**hard)], [], patches, rolled="web")


def _priorities(draw: Random) -> Scenario:
    """A full cluster in which the rollout evicts others, or others take its room."""
    nodes = _nodes(draw, 3, (4,))
    web = draw.choice(
        (
            deployment("web", 2, "2", "high", workload_spec=_strategy(draw)),
            deployment("web", 3, "2", draw.choice((None, "high")), workload_spec=rolling(1, 1)),
            stateful_set("web", 2, "2", draw.choice((None, "high")), workload_spec=PARALLEL),
        )
    )
    other = deployment("batch", draw.choice((3, 4)), "2", "low", workload_spec=_strategy(draw))
    also = {"batch": containers("app:2")} if draw.random() < 0.4 else {}
    late = [pod("late", "2", draw.choice((None, "high", "low")))] if draw.random() < 0.5 else []
    return Scenario(nodes, [web, other], late, [_NEW], also=also, rolled="web")


def _spreading(draw: Random) -> Scenario:
    """Pods that keep apart, by node or by zone; old and new ones count alike, or do not."""
    nodes = _nodes(draw, draw.choice((3, 4, 5)))
    rules = spread("web", draw.choice((ZONE, HOST)))
    if draw.random() < 0.4:
        rules["topologySpreadConstraints"][0]["matchLabelKeys"] = ["pod-template-hash"]
    if draw.random() < 0.5:
        rules = apart("web", draw.choice((HOST, HOST, ZONE)))
    replicas = draw.choice((2, 3, 3))
    web = deployment("web", replicas, "1", workload_spec=_strategy(draw), **rules)
    patch = draw.choice((_NEW, _NEW, resized(replicas + 1, _NEW)))
    return Scenario(nodes, [web], [], [patch])


def _never_removed(draw: Random) -> Scenario:
    """Pods that have a finalizer are being deleted; nodes take only a few pods."""
    nodes = _nodes(draw, 2, (8,), pods=draw.choice((2, 3)))
    held = [pod(f"held-{n}", "1") for n in range(draw.choice((1, 2)))]
    for item in held:
        item["metadata"]["finalizers"] = ["example.com/keep"]
    web = draw.choice(
        (
            deployment("web", 2, "1", workload_spec=_strategy(draw)),
            stateful_set("web", 2, "1"),
            daemon_set("web", "1", workload_spec=daemon_rolling(1, 0)),
        )
    )
    late = [pod("late", "1")] if draw.random() < 0.5 else []
    deleted = [item["metadata"]["name"] for item in held]
    return Scenario(nodes, [*held, web], late, [_NEW], deleted=deleted)


def _neighbours(draw: Random) -> Scenario:
    """A workload that must run next to another one, which may change too."""
    nodes = _nodes(draw, 3, (4,))
    cache = stateful_set("cache", draw.choice((1, 2)), "1", workload_spec={"minReadySeconds": 1})
    web = draw.choice(
        (
            deployment("web", 2, "1", workload_spec=_strategy(draw), **beside("app", "cache")),
            stateful_set("web", 2, "2", **beside("app", "cache")),
        )
    )
    also = {"cache": _NEW} if draw.random() < 0.6 else {}
    late = [pod("late", "3")] if draw.random() < 0.5 else []
    return Scenario(nodes, [cache, web], late, [_NEW], also=also, rolled="web")


def _two_users_of_a_disk(draw: Random) -> Scenario:
    """Another workload uses the same disk, or the pods use two of them."""
    nodes = _nodes(draw, draw.choice((2, 3)), (4,))
    modes = ["ReadWriteOnce"]
    disks = [disk("data", modes), disk_claim("data", modes)]
    workload_spec = _strategy(draw)
    if draw.random() < 0.5:
        other = deployment("reader", 1, "1", workload_spec=rolling(1, 0), **with_claim("data"))
        web = deployment(
            "web", 1, draw.choice(("1", "2")), workload_spec=workload_spec, **with_claim("data")
        )
        also = {"reader": _NEW} if draw.random() < 0.5 else {}
        return Scenario(nodes, [*disks, other, web], [], [_NEW], also=also, rolled="web")
    disks += [disk("logs", modes), disk_claim("logs", modes)]
    volumes = with_claim("data")["volumes"] + [
        {"name": "logs", "persistentVolumeClaim": {"claimName": "logs"}}
    ]
    reader = deployment("reader", 1, "2", **with_claim("logs"))
    web = deployment(
        "web", 1, draw.choice(("2", "3")), workload_spec=workload_spec, volumes=volumes
    )
    return Scenario(nodes, [*disks, web, reader], [], [_NEW], rolled="web")


def _broken_images(draw: Random) -> Scenario:
    """The new pods never become Ready, and somebody corrects or undoes the change."""
    nodes = _nodes(draw, 3, (4,))
    replicas = draw.choice((2, 3))
    web = draw.choice(
        (
            deployment("web", replicas, "1", workload_spec=_strategy(draw)),
            stateful_set("web", replicas, "2", workload_spec=draw.choice(({}, PARALLEL))),
            daemon_set("web", "1", workload_spec=daemon_rolling(*draw.choice(((1, 0), (0, 2))))),
        )
    )
    patches = draw.choice(([BAD], [BAD, GOOD], [BAD, UNDO]))
    return Scenario(nodes, [web], [], patches, never_ready=True)


def _changed_settings(draw: Random) -> Scenario:
    """Strategy, size and requests change together with the image."""
    nodes = _nodes(draw, 3, (4,))
    replicas = draw.choice((2, 3, 4))
    change = containers("app:2", draw.choice(("1", "2", "3")))
    change["spec"] |= _strategy(draw)
    if draw.random() < 0.5:
        change = resized(replicas + draw.choice((-1, 1, 2)), change)
    web = deployment("web", replicas, "2", workload_spec=_strategy(draw))
    late = [pod("late", "2")] if draw.random() < 0.4 else []
    patches = [change] if draw.random() < 0.6 else [change, containers("app:3", "1")]
    return Scenario(nodes, [web], late, patches)


_KINDS: Final[tuple[Callable[[Random], Scenario], ...]] = (
    _shared_disk,
    _disks_of_a_set,
    _host_ports,
    _object_quotas,
    _priorities,
    _spreading,
    _never_removed,
    _neighbours,
    _two_users_of_a_disk,
    _broken_images,
    _changed_settings,
)
