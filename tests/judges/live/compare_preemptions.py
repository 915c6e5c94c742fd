"""Plays random preemptions on a real control plane, and compares them with the table of `preempt`.

    python -m tests.judges.live.compare_preemptions BINARIES SEED COUNT [FOLDER]

Each case fills some nodes with workloads of several priorities, and adds one whose pods stay
Pending. kschedx is asked about a class, about a number, or for the lowest priority that helps. The
workload then gets that priority. The table must have the real victims, or say that chance picks
them, and what it says of each real victim must come true. FOLDER gets the snapshot and the answer
of each case.
"""

from __future__ import annotations

import json
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from random import Random

from tests.judges.live import rollout_objects as objects
from tests.judges.live.control_plane import MERGE, Api, ControlPlane, Raw
from tests.judges.live.machines import LOOK_SECONDS, STATUS, Machines

CLASSES = {"low": 100, "middle": 1000, "high": 10000}
QUIET_SECONDS = 3
"""Longer than the scheduler's first backoffs, after which a victim's replacement is tried again."""
JOB_BACKOFF_SECONDS = 12
"""The Job controller waits 10 seconds before it replaces a failed pod."""
PATHS = {
    "Deployment": "/apis/apps/v1/namespaces/{}/deployments",
    "StatefulSet": "/apis/apps/v1/namespaces/{}/statefulsets",
    "Job": "/apis/batch/v1/namespaces/{}/jobs",
    "PodDisruptionBudget": "/apis/policy/v1/namespaces/{}/poddisruptionbudgets",
    "Pod": "/api/v1/namespaces/{}/pods",
}
CLASS_PATH = "/apis/scheduling.k8s.io/v1/priorityclasses"
NODE_PATH = "/api/v1/nodes"


def app_of(pod: Raw) -> str:
    return pod["metadata"]["labels"]["app"]


def node_of(pod: Raw) -> str:
    return pod["spec"].get("nodeName", "")


class KillingMachines(Machines):
    """Kubelets under which a deleted pod fails. A Job would not replace one that succeeds."""

    def _stop(self, pod: Raw) -> bool:
        if "deletionTimestamp" in pod["metadata"] and pod["status"].get("phase") == "Running":
            metadata = pod["metadata"]
            path = f"{PATHS['Pod'].format(metadata['namespace'])}/{metadata['name']}/status"
            self.api.call("PATCH", path, {"status": {"phase": "Failed"}}, STATUS)
            pod["status"]["phase"] = "Failed"
        return super()._stop(pod)


class Case:
    """One cluster, in a namespace and on nodes of its own."""

    def __init__(self, name: str, plane: ControlPlane, machines: Machines) -> None:
        self.name = name
        self.draw = Random(name)
        self.plane = plane
        self.machines = machines
        self.api = machines.api

    def path(self, kind: str) -> str:
        return PATHS[kind].format(self.name)

    def pods(self) -> list[Raw]:
        return self.machines.items(self.path("Pod"))

    def settle(self, seconds: float) -> None:
        """Play the kubelets until no pod has changed for that long."""
        state, since = None, time.monotonic()
        while time.monotonic() - since < seconds:
            self.machines.act()
            now = [(pod["metadata"]["uid"], node_of(pod), pod["status"]) for pod in self.pods()]
            if now != state:
                state, since = now, time.monotonic()
            time.sleep(LOOK_SECONDS)

    def build(self) -> None:
        """Create nodes, and workloads that leave no node room for the workload "asked"."""
        draw = self.draw
        self.api.create("/api/v1/namespaces", {"metadata": {"name": self.name}})
        sizes = [draw.choice((2, 4, 4, 6)) for _ in range(draw.randint(2, 5))]
        for number, cpu in enumerate(sizes):
            name = f"node-{number}"
            room = {"cpu": str(cpu), "memory": "16Gi", "pods": "110"}
            ready = {"type": "Ready", "status": "True"}
            node = {
                "metadata": {"name": name, "labels": {objects.HOST: name}},
                "status": {"capacity": room, "allocatable": room, "conditions": [ready]},
            }
            self.api.create(NODE_PATH, node)
            self.api.call("PATCH", f"{NODE_PATH}/{name}", {"spec": {"taints": None}}, MERGE)
        wanted = draw.choice((1200, 1500, 1800))
        for number in range(40):
            free = {f"node-{index}": 1000 * cpu for index, cpu in enumerate(sizes)}
            for pod in filter(node_of, self.pods()):
                free[node_of(pod)] -= _millicores(pod)
            if max(free.values()) < wanted:
                break
            self.add_neighbour(f"app{number}", list(free.values()))
            self.settle(0.5)
        # Pods of a real cluster rarely start in the same second, which would leave ties.
        for pod in filter(node_of, self.pods()):
            started = time.gmtime(time.time() - draw.randint(60, 86400))
            status = {"status": {"startTime": time.strftime("%Y-%m-%dT%H:%M:%SZ", started)}}
            path = f"{self.path('Pod')}/{pod['metadata']['name']}/status"
            self.api.call("PATCH", path, status, STATUS)
        make = draw.choice((objects.deployment, objects.deployment, objects.stateful_set))
        self.asked = make("asked", draw.choice((1, 1, 2, 3)), f"{wanted}m")
        self.api.create(self.path(self.asked["kind"]), self.asked)
        self.settle(1)

    def add_neighbour(self, name: str, free: list[int]) -> None:
        """Create a workload whose pods fit the `free` millicores of the nodes."""
        draw = self.draw
        millicores = draw.randrange(300, 1201, 50)
        replicas = min(draw.randint(1, 3), sum(room // millicores for room in free))
        cpu = f"{millicores}m"
        priority = draw.choice((None, None, "low", "middle"))
        kind = draw.choice(("Deployment",) * 5 + ("StatefulSet", "StatefulSet", "Job", "Pod"))
        make = objects.stateful_set if kind == "StatefulSet" else objects.deployment
        item = make(name, replicas, cpu, priority)
        if kind == "Pod":
            item = objects.pod(name, cpu, priority)
        elif kind == "Job":
            template = item["spec"]["template"]
            template["spec"]["restartPolicy"] = "Never"
            spec = {"parallelism": replicas, "completions": replicas, "template": template}
            item = {"metadata": item["metadata"], "spec": spec}
        elif draw.random() < 0.2:
            budget = objects.budget(name, name, replicas)
            self.api.create(self.path("PodDisruptionBudget"), budget)
        self.api.create(self.path(kind), item)

    def kschedx(self, *arguments: str) -> str:
        command = [sys.executable, "-m", "kschedx", *arguments]
        command += ["--kubeconfig", str(self.plane.kubeconfig)]
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout

    def ask(self) -> Raw:
        options = self.draw.choice(((), ("--priority-class", "high"), ("--priority", "500")))
        target = f"{self.asked['kind'].lower()}/asked"
        arguments = (target, "-n", self.name, *options, "--no-fixes", "-o", "json")
        return json.loads(self.kschedx("preempt", *arguments))

    def raise_priority(self, answer: Raw) -> None:
        """Give the workload the priority whose victims the answer lists."""
        value = (answer.get("higherPriority") or answer["pod"])["priority"]
        self.api.create(CLASS_PATH, {"metadata": {"name": self.name}, "value": value})
        patch = {"spec": {"template": {"spec": {"priorityClassName": self.name}}}}
        waiting = [pod for pod in self.pods() if app_of(pod) == "asked"]
        self.api.call("PATCH", f"{self.path(self.asked['kind'])}/asked", patch, MERGE)
        if self.asked["kind"] == "StatefulSet":  # It does not replace a Pending pod by itself.
            self.settle(0.5)
            for pod in waiting:
                self.api.call("DELETE", f"{self.path('Pod')}/{pod['metadata']['name']}")
        has_job = any(pod["workload"]["kind"] == "Job" for pod in answer["victimTable"]["pods"])
        self.settle(JOB_BACKOFF_SECONDS if has_job else QUIET_SECONDS)

    def remove(self) -> None:
        for kind in PATHS:
            self.api.call("DELETE", f"{self.path(kind)}?propagationPolicy=Background")
        while self.pods():
            self.api.call("DELETE", f"{self.path('Pod')}?gracePeriodSeconds=0")
            time.sleep(LOOK_SECONDS)
        self.api.call("DELETE", NODE_PATH)
        self.api.call("DELETE", f"{CLASS_PATH}/{self.name}")


def _millicores(pod: Raw) -> int:
    cpu = pod["spec"]["containers"][0]["resources"]["requests"]["cpu"]
    return int(cpu[:-1]) if cpu.endswith("m") else 1000 * int(cpu)


def real_victims(before: list[Raw], after: list[Raw]) -> dict[str, Raw]:
    """Return the pods that had a node and are gone, by name."""
    left = {pod["metadata"]["uid"] for pod in after}
    gone = [pod for pod in before if node_of(pod) and pod["metadata"]["uid"] not in left]
    return {pod["metadata"]["name"]: pod for pod in gone if app_of(pod) != "asked"}


def differences(table: Raw, before: list[Raw], after: list[Raw]) -> Iterator[str]:
    """Yield where the table of victims is not what has happened."""
    victims = real_victims(before, after)
    lines = {line["pod"].partition("/")[2]: line for line in table["pods"]}
    if not table["chance"] and lines.keys() != victims.keys():
        yield f"the victims are {sorted(victims)}, not {sorted(lines)}"
    known = {pod["metadata"]["uid"] for pod in before}
    for app in sorted({app_of(victims[name]) for name in lines.keys() & victims.keys()}):
        said = [line for name, line in lines.items() if name in victims]
        said = [line for line in said if line["workload"]["name"] == app]
        new = [pod for pod in after if app_of(pod) == app and pod["metadata"]["uid"] not in known]
        nodes = Counter(node_of(pod) for pod in new if node_of(pod))
        lost_count = sum(app_of(pod) == app for pod in victims.values())
        aftermaths = Counter(line["aftermath"] for line in said)
        lacking = aftermaths["stays-pending"] + aftermaths["gone"] + aftermaths["fails-job"]
        named_nodes = Counter(line["newNode"] for line in said if line["newNode"])
        is_true = (
            (not aftermaths["stays-pending"] or len(new) > nodes.total())
            and aftermaths["moves"] <= nodes.total()
            and lacking <= lost_count - nodes.total()
            and named_nodes <= nodes
        )
        if not is_true:
            words = [line["then"] for line in said]
            yield f"{app} lost {lost_count} and has new pods on {dict(nodes)}, not {words}"


def _tell(line: str) -> None:
    sys.stdout.write(f"{line}\n")
    sys.stdout.flush()


def play(case: Case, folder: Path | None) -> Counter[str]:
    """Play one case, print how it has ended, and return what to count."""
    case.build()
    answer = case.ask()
    table = answer["victimTable"]
    if not table["pods"]:
        _tell(f"{case.name}: no preemption: {answer['message']}")
        return Counter({"no preemption": 1})
    if folder:
        case.kschedx("snapshot", str(folder / f"{case.name}.json"))
        (folder / f"{case.name}.answer.json").write_text(json.dumps(answer))
    before = case.pods()
    case.raise_priority(answer)
    after = case.pods()
    found = list(differences(table, before, after))
    names = {line["pod"].partition("/")[2] for line in table["pods"]}
    victims = real_victims(before, after).keys()
    kind = "chance" if table["chance"] else "certain"
    _tell(f"{case.name}: {kind}, {len(victims)} victims: {'; '.join(found) or 'true'}")
    counts = {"played": 1, kind: 1, "differ": bool(found), "same victims": names == victims}
    return Counter({**counts, "THEN compared": len(names & victims)})


def play_all(binaries: Path, seed: str, count: int, folder: Path | None = None) -> Counter[str]:
    """Play cases until `count` of them have had a preemption."""
    totals: Counter[str] = Counter()
    with (
        tempfile.TemporaryDirectory() as scratch,
        ControlPlane(binaries, Path(scratch), controllers=True) as plane,
    ):
        machines = KillingMachines(Api(plane.server))
        for name, value in CLASSES.items():
            machines.api.create(CLASS_PATH, {"metadata": {"name": name}, "value": value})
        while totals["played"] < count:
            case = Case(f"{seed}-{totals['played'] + totals['no preemption']}", plane, machines)
            totals.update(play(case, folder))
            case.remove()
        machines.api.close()
    return totals


def main(binaries: str, seed: str, count: str, folder: str = "") -> int:
    totals = play_all(Path(binaries), seed, int(count), Path(folder) if folder else None)
    _tell(", ".join(f"{name}: {int(number)}" for name, number in totals.items()))
    return int(bool(totals["differ"]))


if __name__ == "__main__":
    raise SystemExit(main(*sys.argv[1:]))
