"""NodePools: which instance types they allow, their labels, their weight."""

from tests.judges.karpenter.generate.words import (
    ARCH,
    AWS,
    CAPACITY,
    ZONES,
    condition,
    requirement,
    several,
)
from tests.judges.kube_scheduler.generate.draw import ZONE, Draw, Object


def node_pools(draw: Draw, low: int = 1, high: int = 3, *, weighted: float = 0.3) -> list[Object]:
    """Draw NodePools; this share of them has a weight."""
    names = draw.sample(["default", "batch", "gpu", "spot", "system"], draw.whole(low, high))
    return [node_pool(draw, name, weighted) for name in names]


def node_pool(draw: Draw, name: str, weighted: float) -> Object:
    """Draw a NodePool."""
    template: Object = {
        "spec": {
            "nodeClassRef": {"group": AWS, "kind": "EC2NodeClass", "name": "default"},
            "expireAfter": "720h",
            "requirements": requirements(draw),
        }
    }
    if draw.chance(0.3):
        template["metadata"] = {"labels": {"team": draw.pick(["a", "b"])}}
    spec: Object = {
        "template": template,
        "disruption": {
            "consolidateAfter": "0s",
            "consolidationPolicy": "WhenEmptyOrUnderutilized",
            "budgets": [{"nodes": "10%"}],
        },
    }
    if draw.chance(weighted):
        spec["weight"] = draw.pick([1, 10, 10, 50, 100])
    ready = "False" if draw.chance(0.04) else "True"
    return {
        "apiVersion": "karpenter.sh/v1",
        "kind": "NodePool",
        "metadata": {"name": name, "uid": f"pool-{name}"},
        "spec": spec,
        "status": {
            "conditions": [
                condition("ValidationSucceeded"),
                condition("NodeClassReady", ready),
                condition("Ready", ready),
            ]
        },
    }


def requirements(draw: Draw) -> list[Object]:
    """Draw which instance types a NodePool allows."""
    drawn = []
    if draw.chance(0.75):
        both = ["on-demand", "spot"]
        drawn.append(requirement(CAPACITY, "In", *draw.pick([["on-demand"], ["spot"], both, both])))
    if draw.chance(0.6):
        one, other = ["amd64"], ["arm64"]
        drawn.append(requirement(ARCH, "In", *draw.pick([one, one, other, one + other])))
    if draw.chance(0.3):
        categories = several(draw, ["c", "m", "r", "t"], 2)
        drawn.append(requirement(f"{AWS}/instance-category", "In", *categories))
    if draw.chance(0.15):
        drawn.append(requirement(f"{AWS}/instance-generation", "Gt", "4"))
    if draw.chance(0.2):
        drawn.append(requirement(ZONE, "In", *several(draw, ZONES)))
    return drawn


def template_of(pool: Object) -> Object:
    """Find what a NodePool says of its nodes."""
    template: Object = pool["spec"]["template"]["spec"]
    return template
