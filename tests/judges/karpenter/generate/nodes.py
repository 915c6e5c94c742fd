"""Nodes with their NodeClaims, from the order of a machine to its loss."""

from typing import Final, NamedTuple

from tests.judges.karpenter.generate.words import AWS, CAPACITY, POOL, TYPE, condition, requirement
from tests.judges.kube_scheduler.generate.draw import HOSTNAME, ZONE, Draw, Object, name_of

STAGES: Final = ["ready"] * 8 + ["starting", "starting", "launched", "lost", "cordoned"]
READY: Final = {"starting": "False", "lost": "Unknown"}
TAINTS: Final[dict[str, list[Object]]] = {
    "starting": [{"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}],
    "lost": [
        {"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"},
        {"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"},
    ],
    "cordoned": [{"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}],
}


class Machine(NamedTuple):
    """A machine that was bought, with what its NodePool says of its nodes."""

    name: str
    type: Object
    zone: str
    labels: dict[str, str]
    template: Object

    @property
    def status(self) -> Object:
        """Make what NodeClaim and node both know of it."""
        return {"capacity": self.type["capacity"], "allocatable": self.type["allocatable"]}

    @property
    def provider_id(self) -> str:
        """Name it as the cloud does."""
        return f"aws:///{self.zone}/i-{self.name}"


def fleet(draw: Draw, pools: list[Object], types: list[Object], high: int) -> list[Object]:
    """Draw n0, n1, n2 ...; some belong to a node group that isn't Karpenter's."""
    drawn = []
    for i in range(draw.whole(0, high)):
        if draw.chance(0.85):
            pool, stage = draw.pick(pools), draw.pick(STAGES)
            drawn += claimed(machine(draw, f"n{i}", types, pool), stage)
        else:
            drawn.append(node(machine(draw, f"n{i}", types)))
    return drawn


def machine(draw: Draw, name: str, types: list[Object], pool: Object | None = None) -> Machine:
    """Draw what was bought."""
    bought = draw.pick(types)
    offering = draw.pick([one for one in bought["offerings"] if "reservationID" not in one])
    labels = {one["key"]: one["values"][0] for one in bought["requirements"]}
    labels |= {TYPE: bought["name"], ZONE: offering["zone"]}
    if pool is None:
        return Machine(name, bought, offering["zone"], labels, {})
    template = pool["spec"]["template"]
    labels |= template.get("metadata", {}).get("labels", {})
    labels |= {
        CAPACITY: offering["capacityType"],
        POOL: name_of(pool),
        f"{AWS}/ec2nodeclass": "default",
    }
    return Machine(name, bought, offering["zone"], labels, template["spec"])


def claimed(bought: Machine, stage: str) -> list[Object]:
    """Make a NodeClaim and its node, which comes some time after the launch."""
    claim = node_claim(bought, stage)
    if stage == "launched":
        return [claim]
    claim["status"]["nodeName"] = bought.name
    made = node(bought, stage)
    made["metadata"]["labels"]["karpenter.sh/registered"] = "true"
    if stage != "starting":
        made["metadata"]["labels"]["karpenter.sh/initialized"] = "true"
    return [claim, made]


def node_claim(bought: Machine, stage: str) -> Object:
    """Make a NodeClaim whose machine was launched."""
    done = {"launched": 1, "starting": 2}.get(stage, 4)
    steps = ["Launched", "Registered", "Initialized", "Ready"]
    template = bought.template
    taints = {key: template[key] for key in ("taints", "startupTaints") if key in template}
    return {
        "apiVersion": "karpenter.sh/v1",
        "kind": "NodeClaim",
        "metadata": {
            "name": f"claim-{bought.name}",
            "labels": bought.labels,
            "creationTimestamp": "2026-03-01T00:00:00Z",
        },
        "spec": {
            "nodeClassRef": template["nodeClassRef"],
            "requirements": [requirement(key, "In", value) for key, value in bought.labels.items()],
            "expireAfter": "720h",
            **taints,
        },
        "status": {
            **bought.status,
            "providerID": bought.provider_id,
            "conditions": [
                condition(step, "True" if i < done else "Unknown") for i, step in enumerate(steps)
            ],
        },
    }


def node(bought: Machine, stage: str = "ready") -> Object:
    """Make a node. It has its start-up taints until it is ready."""
    taints = list(bought.template.get("taints", []))
    if stage == "starting":
        taints += bought.template.get("startupTaints", [])
    taints += TAINTS.get(stage, [])
    spec: Object = {"providerID": bought.provider_id}
    if taints:
        spec["taints"] = taints
    if stage == "cordoned":
        spec["unschedulable"] = True
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {
            "name": bought.name,
            "labels": bought.labels | {HOSTNAME: bought.name},
            "creationTimestamp": "2026-03-01T00:01:00Z",
        },
        "spec": spec,
        "status": {
            **bought.status,
            "conditions": [condition("Ready", READY.get(stage, "True"))],
        },
    }


def unlaunched(pool: Object) -> Object:
    """Make a NodeClaim that the cloud has not answered yet."""
    return {
        "apiVersion": "karpenter.sh/v1",
        "kind": "NodeClaim",
        "metadata": {
            "name": "fresh",
            "labels": {POOL: name_of(pool)},
            "creationTimestamp": "2026-03-04T23:59:58Z",
        },
        "spec": {
            "nodeClassRef": pool["spec"]["template"]["spec"]["nodeClassRef"],
            "requirements": [requirement(POOL, "In", name_of(pool))],
        },
        "status": {"conditions": [condition("Launched", "Unknown")]},
    }
