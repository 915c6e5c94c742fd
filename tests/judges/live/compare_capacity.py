"""Compares `kschedx capacity` with a real scheduler, and with `kubectl describe node`.

    python -m tests.judges.live.compare_capacity BINARIES SEED COUNT

Each case is a random cluster with init containers, sidecars, overhead, taints, nodes that take no
pods, and full pod slots. For each pool in each zone, the largest pod must be scheduled, and with 1m
more cpu it must stay Pending. The same holds with preemption. Where kschedx finds no room, a tiny
pod must stay Pending. All cases use one control plane.
"""

import json
import re
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from random import Random

from kschedx.model.api.quantity import scheduler_amount
from tests.judges.live.control_plane import ControlPlane, Raw

NODES = "/api/v1/nodes"
PODS = "/api/v1/namespaces/default/pods"
ZONE = "topology.kubernetes.io/zone"
PRIORITIES = (-10, 0, 100, 1000)
TINY_POD = {"cpuMilli": 1, "memoryBytes": 1 << 20}
WAIT_SECONDS = 60
SETTLE_SECONDS = 0.3
"""The time for the scheduler's caches to see new nodes and pods."""


def random_node(name: str, draw: Random) -> Raw:
    pool = draw.choice(("general", "general", "data"))
    taints = []
    if pool == "data" or draw.random() < 0.15:
        taints.append({"key": "dedicated", "value": pool, "effect": "NoSchedule"})
    is_ready = draw.random() > 0.1
    if not is_ready:  # no controller runs that would set this taint
        taints.append({"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"})
    amounts = {
        "cpu": f"{draw.randint(2000, 8000)}m",
        "memory": f"{draw.randint(4 << 20, 16 << 20)}Ki",
        "pods": str(draw.choice((2, 4, 110))),
    }
    return {
        "metadata": {"name": name, "labels": {"pool": pool, ZONE: draw.choice("ab")}},
        "spec": {"taints": taints, "unschedulable": draw.random() < 0.1},
        "status": {
            "capacity": amounts,
            "allocatable": amounts,
            "conditions": [{"type": "Ready", "status": str(is_ready)}],
        },
    }


def container(name: str, cpu_milli: int, memory_bytes: int) -> Raw:
    requests = {"cpu": f"{cpu_milli}m", "memory": str(memory_bytes)}
    return {"name": name, "image": "app", "resources": {"requests": requests}}


def random_pod(name: str, node: str, draw: Random) -> Raw:
    def random_container(name: str, max_cpu_milli: int) -> Raw:
        return container(name, draw.randint(0, max_cpu_milli), draw.randint(0, 900) << 20)

    init_containers = [
        random_container(f"init-{number}", 1200)
        if draw.random() < 0.5
        else random_container(f"sidecar-{number}", 200) | {"restartPolicy": "Always"}
        for number in range(draw.randint(0, 3))
    ]
    spec = {
        "nodeName": node,
        "priority": draw.choice(PRIORITIES),
        "terminationGracePeriodSeconds": 0,  # no kubelet runs that would stop a victim
        "initContainers": init_containers,
        "containers": [random_container(f"c{number}", 500) for number in range(draw.randint(1, 2))],
    }
    if draw.random() < 0.3:
        spec["overhead"] = {"cpu": f"{draw.randint(1, 250)}m", "memory": "120Mi"}
    return {"metadata": {"name": name}, "spec": spec}


class Case:
    """One random cluster on the control plane."""

    def __init__(self, name: str, plane: ControlPlane, binaries: Path) -> None:
        self.name = name
        self.plane = plane
        self.binaries = binaries
        self.pods: list[Raw] = []
        self.probe_count = 0

    def create(self) -> None:
        draw = Random(self.name)
        for number in range(draw.randint(3, 7)):
            node = random_node(f"{self.name}-{number}", draw)
            self.plane.api.create(NODES, node)
            node_name = node["metadata"]["name"]
            for index in range(min(draw.randint(1, 6), int(node["status"]["allocatable"]["pods"]))):
                self.pods.append(random_pod(f"{node_name}-{index}", node_name, draw))
        self.restore_pods()

    def restore_pods(self) -> None:
        """Create the pods that do not exist, such as the victims of a probe."""
        _, listed = self.plane.api.call("GET", PODS)
        existing = {pod["metadata"]["name"] for pod in listed["items"]}
        for pod in self.pods:
            if pod["metadata"]["name"] not in existing:
                self.plane.api.create(PODS, pod)
        time.sleep(SETTLE_SECONDS)

    def remove(self) -> None:
        self.plane.api.call("DELETE", PODS)
        self.plane.api.call("DELETE", NODES)

    def output_of(self, *command: str) -> str:
        arguments = [*command, "--kubeconfig", str(self.plane.kubeconfig)]
        return subprocess.run(arguments, check=True, capture_output=True, text=True).stdout

    def described_sums(self) -> Iterator[tuple[str, str, dict[str, int]]]:
        """Yield the pool, the zone and the requests of each node, as kubectl describes it."""
        cache = str(self.plane.kubeconfig.with_name("kubectl-cache"))
        kubectl = str(self.binaries / "kubectl")
        text = self.output_of(kubectl, "describe", "nodes", "--cache-dir", cache)
        for node in re.split(r"^Name:", text, flags=re.M)[1:]:
            allocated = node.partition("Allocated resources:")[2]
            sums = {
                name: scheduler_amount(name, amount)
                for name, amount in re.findall(r"^  (cpu|memory) +(\S+)", allocated, re.M)
            }
            sums["pods"] = int(re.findall(r"\((\d+) in total\)", node)[0])
            yield re.findall(r"pool=(\w+)", node)[0], re.findall(r"zone=(\w+)", node)[0], sums

    def is_scheduled(self, size: Raw, labels: Raw, taints: list[str], priority: int | None) -> bool:
        """Create a pod, and return whether it gets a node. It preempts only with a `priority`."""
        self.probe_count += 1
        name = f"{self.name}-probe-{self.probe_count}"
        spec = {
            "containers": [container("probe", size["cpuMilli"], size["memoryBytes"])],
            "nodeSelector": labels,
            "tolerations": [_toleration_of(taint) for taint in taints],
            "terminationGracePeriodSeconds": 0,
            "priority": priority or 0,
            "preemptionPolicy": "Never" if priority is None else "PreemptLowerPriority",
        }
        self.plane.api.create(PODS, {"metadata": {"name": name}, "spec": spec})
        has_node = self._wait_for_verdict(name)
        self.plane.api.call("DELETE", f"{PODS}/{name}")
        self.restore_pods()
        return has_node

    def _wait_for_verdict(self, name: str) -> bool:
        deadline = time.monotonic() + WAIT_SECONDS
        while time.monotonic() < deadline:
            _, pod = self.plane.api.call("GET", f"{PODS}/{name}")
            if pod["spec"].get("nodeName"):
                return True
            # The scheduler sets the condition and the nominated node in one request.
            if pod["status"].get("conditions") and not pod["status"].get("nominatedNodeName"):
                return False
            time.sleep(0.05)
        raise TimeoutError(f"the scheduler has not decided about {name}")


def _toleration_of(taint: str) -> Raw:
    key, value, effect = re.split("[=:]", taint)
    return {"key": key, "value": value, "effect": effect}


def comparisons(case: Case) -> Iterator[tuple[str, bool, str]]:
    """Yield what was compared, whether kschedx was right, and where."""
    report = json.loads(case.output_of(sys.executable, "-m", "kschedx", "capacity", "-o", "json"))
    described = list(case.described_sums())
    for pool in report["groups"]:
        for zone in pool["zones"]:
            place = f"{pool['name']} in {zone['name']}"
            sums: Counter[str] = Counter()
            for *names, node_sums in described:
                if names == [pool["name"], zone["name"]]:
                    sums.update(node_sums)
            ours = {name: total["requested"] for name, total in zone["resources"].items()}
            yield "sums", ours == dict(sums), place

            labels = {"pool": pool["name"], ZONE: zone["name"]}
            priorities = {"largestPod": None}
            if report.get("preemptor"):
                priorities["withPreemption"] = report["preemptor"]["priority"]
            for field, priority in priorities.items():
                rules = labels, zone.get("tolerations", []), priority
                if (size := zone.get(field)) is None:
                    yield f"{field}: none fits", not case.is_scheduled(TINY_POD, *rules), place
                    continue
                larger = size | {"cpuMilli": size["cpuMilli"] + 1}
                yield f"{field}: 1m more is Pending", not case.is_scheduled(larger, *rules), place
                yield f"{field}: is scheduled", case.is_scheduled(size, *rules), place


def main(binaries: str, seed: str, count: str) -> int:
    totals: Counter[str] = Counter()
    with (
        tempfile.TemporaryDirectory() as scratch,
        ControlPlane(Path(binaries), Path(scratch)) as plane,
    ):
        for number in range(int(count)):
            case = Case(f"{seed}-{number}", plane, Path(binaries))
            case.create()
            for subject, is_right, place in comparisons(case):
                totals[subject] += 1
                if not is_right:
                    totals["differ"] += 1
                    sys.stdout.write(f"{case.name}, {place}: differs: {subject}\n")
            case.remove()
            totals["clusters"] += 1
    sys.stdout.write("".join(f"{name}: {number}\n" for name, number in sorted(totals.items())))
    return int(bool(totals["differ"]))


if __name__ == "__main__":
    raise SystemExit(main(*sys.argv[1:]))
