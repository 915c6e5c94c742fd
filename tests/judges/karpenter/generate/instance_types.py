"""What the cloud sells: some of EC2's instance types, with the room that their nodes have."""

from typing import Final, NamedTuple

from tests.judges.karpenter.generate.words import ARCH, AWS, ZONES, requirement, several
from tests.judges.kube_scheduler.generate.draw import Draw, Object

SPOT_PRICE: Final = 0.35  # of the price on demand


class Machine(NamedTuple):
    """An instance type as EC2 lists it."""

    cpu: int
    memory_mib: int
    pods: int
    price: float  # dollars an hour
    gpus: int = 0


MACHINES: Final = {
    "t3.medium": Machine(2, 4096, 17, 0.0416),
    "c5.large": Machine(2, 4096, 29, 0.085),
    "m5.large": Machine(2, 8192, 29, 0.096),
    "m6g.large": Machine(2, 8192, 29, 0.077),
    "r5.large": Machine(2, 16384, 29, 0.126),
    "c5.xlarge": Machine(4, 8192, 58, 0.17),
    "m5.xlarge": Machine(4, 16384, 58, 0.192),
    "m6g.xlarge": Machine(4, 16384, 58, 0.154),
    "m5.2xlarge": Machine(8, 32768, 58, 0.384),
    "c6g.2xlarge": Machine(8, 16384, 58, 0.272),
    "g4dn.xlarge": Machine(4, 16384, 29, 0.526, 1),
    "m5.4xlarge": Machine(16, 65536, 234, 0.768),
    "g4dn.12xlarge": Machine(48, 196608, 234, 3.912, 4),
}


def instance_type(name: str, zones: list[str], capacity_types: list[str]) -> Object:
    """Make an instance type as Karpenter's AWS provider describes it."""
    machine = MACHINES[name]
    family, size = name.split(".")
    arm = "g" in family[2:]
    labels = {
        ARCH: "arm64" if arm else "amd64",
        "kubernetes.io/os": "linux",
        "topology.kubernetes.io/region": "use1",
        f"{AWS}/instance-family": family,
        f"{AWS}/instance-category": family[0],
        f"{AWS}/instance-generation": family[1],
        f"{AWS}/instance-size": size,
        f"{AWS}/instance-cpu": str(machine.cpu),
        f"{AWS}/instance-memory": str(machine.memory_mib),
        f"{AWS}/instance-hypervisor": "nitro",
    }
    if machine.gpus:
        labels |= {
            f"{AWS}/instance-gpu-name": "t4",
            f"{AWS}/instance-gpu-manufacturer": "nvidia",
            f"{AWS}/instance-gpu-count": str(machine.gpus),
        }
    return {
        "name": name,
        "requirements": [requirement(key, "In", value) for key, value in labels.items()],
        **room(machine, arm=arm),
        "offerings": [
            {
                "zone": zone,
                "capacityType": capacity_type,
                "price": round(machine.price * (SPOT_PRICE if capacity_type == "spot" else 1), 5),
            }
            for zone in zones
            for capacity_type in capacity_types
        ],
    }


def room(machine: Machine, *, arm: bool) -> Object:
    """Reckon what a node has, and what the kubelet leaves of it to pods."""
    visible = machine.memory_mib - (64 if arm else 0)
    memory = visible - -(-visible * 75 // 1000)  # the provider expects 7.5% less than EC2 lists
    # 6% of the first CPU, 1% of the second, 0.5% of the next two, 0.25% of the others
    kept_cpu = 70 + 5 * (min(machine.cpu, 4) - 2) + 5 * max(machine.cpu - 4, 0) // 2
    kept_memory = 11 * machine.pods + 255 + 100
    same = {"pods": str(machine.pods)}
    if machine.gpus:
        same["nvidia.com/gpu"] = str(machine.gpus)
    return {
        "capacity": {
            "cpu": str(machine.cpu),
            "memory": f"{memory}Mi",
            "ephemeral-storage": "20Gi",
            **same,
        },
        "allocatable": {
            "cpu": f"{machine.cpu * 1000 - kept_cpu}m",
            "memory": f"{memory - kept_memory}Mi",
            "ephemeral-storage": "17Gi",
            **same,
        },
    }


def catalogue(draw: Draw, low: int = 3, high: int = 8, *, gpus: bool = False) -> list[Object]:
    """Draw what is for sale, now and then sold out in a zone."""
    names = [name for name, machine in MACHINES.items() if gpus or not machine.gpus]
    drawn = []
    for name in draw.sample(names, min(draw.whole(low, high), len(names))):
        zones = ZONES if draw.chance(0.7) else several(draw, ZONES)
        both = ["spot", "on-demand"]
        drawn.append(instance_type(name, zones, draw.pick([both, both, ["on-demand"]])))
        for offering in drawn[-1]["offerings"]:
            if draw.chance(0.07):
                offering["unavailable"] = True
    return drawn
