"""The labels, zones and small parts that all objects of a case share."""

from collections.abc import Sequence
from typing import Final

from tests.judges.kube_scheduler.generate.draw import Draw, Object

AWS: Final = "karpenter.k8s.aws"
CAPACITY: Final = "karpenter.sh/capacity-type"
POOL: Final = "karpenter.sh/nodepool"
TYPE: Final = "node.kubernetes.io/instance-type"
ARCH: Final = "kubernetes.io/arch"
ZONES: Final = ["use1-a", "use1-b", "use1-c"]
APPS: Final = ["web", "db", "cache"]


def requirement(key: str, operator: str, *values: str) -> Object:
    """Make one term of a selector."""
    return {"key": key, "operator": operator} | ({"values": list(values)} if values else {})


def condition(kind: str, status: str = "True", reason: str = "") -> Object:
    """Make a condition of an object's status."""
    return {
        "type": kind,
        "status": status,
        "reason": reason or kind,
        "message": "",
        "lastTransitionTime": "2026-03-01T00:00:00Z",
    }


def several[T](draw: Draw, choices: Sequence[T], least: int = 1) -> list[T]:
    """Draw at least so many different ones, in any order."""
    return draw.sample(choices, draw.whole(least, len(choices)))


def taint(
    draw: Draw,
    effects: Sequence[str] = ("NoSchedule", "NoSchedule", "PreferNoSchedule", "NoExecute"),
) -> Object:
    """Draw a taint."""
    drawn = {
        "key": draw.pick(["dedicated", "gpu", "example.com/agent"]),
        "effect": draw.pick(effects),
    }
    if draw.chance(0.5):
        drawn["value"] = draw.pick(["a", "b"])
    return drawn
