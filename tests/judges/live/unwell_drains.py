"""Drains clusters that are already unwell with the real kubectl, and judges kschedx's verdicts.

    python -m tests.judges.live.unwell_drains BINARIES COUNT SEED [RECORDS]

Each case has its own namespace and nodes, so several share one control plane. With RECORDS, the
cases are also written to that file, one JSON object for each line.
"""

from __future__ import annotations

import json
import random
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Final

from kschedx.answers.nodes.drain import DrainPlan, simulate_drain
from kschedx.base.record import replace
from kschedx.model.api.release import parse_release
from kschedx.output.reports.drain import DrainReport
from tests.builders import setup
from tests.conformance.drains import maintenance_of
from tests.judges.live import failing_webhook
from tests.judges.live.control_plane import MERGE, Api, ControlPlane, Raw
from tests.judges.live.machines import CRASH, MISSING_IMAGE, STATUS, Machines, _running

AT_ONCE: Final = 15
QUIET_SECONDS: Final = 3
TOLERATED_SECONDS: Final = 20
"""How long pods stay on a node that is down. It is well below the timeout of the drain."""
FLAGS: Final = ("--ignore-daemonsets", "--timeout=47s")
NO_NETWORK: Final = "network not ready: NetworkPluginNotReady: cni plugin not initialized"
PATHS: Final = {
    "Node": "/api/v1/nodes",
    "Namespace": "/api/v1/namespaces",
    "PriorityClass": "/apis/scheduling.k8s.io/v1/priorityclasses",
    "RuntimeClass": "/apis/node.k8s.io/v1/runtimeclasses",
    failing_webhook.KIND: failing_webhook.PATH,
    "Pod": "/api/v1/namespaces/{}/pods",
    "Event": "/api/v1/namespaces/{}/events",
    "PodDisruptionBudget": "/apis/policy/v1/namespaces/{}/poddisruptionbudgets",
    **{
        kind: f"/apis/apps/v1/namespaces/{{}}/{kind.lower()}s"
        for kind in ("Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "ControllerRevision")
    },
}
HOST: Final = "kubernetes.io/hostname"


def _timestamp(ago: int = 0) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - ago))


def _is_ready(pod: Raw) -> bool:
    conditions = pod["status"].get("conditions", ())
    ready = any(
        (condition["type"], condition["status"]) == ("Ready", "True") for condition in conditions
    )
    return ready and "deletionTimestamp" not in pod["metadata"]


class UnwellMachines(Machines):
    """Kubelets of which some are dead or lack a network, with pods that fail by their names."""

    def __init__(self, api: Api) -> None:
        super().__init__(api)
        self.dead: set[str] = set()
        self.without_network: set[str] = set()
        self.failing: set[tuple[str, str]] = set()
        """The namespaces and names of pods that never become Ready, however often they restart."""

    def items(self, path: str) -> list[Raw]:
        def is_served(item: Raw) -> bool:
            node = item["spec"].get("nodeName")
            stops = "deletionTimestamp" in item["metadata"]
            return node not in self.dead and (stops or node not in self.without_network)

        return list(filter(is_served, super().items(path)))

    def _refused(self, pod: Raw) -> Raw | None:
        if (pod["metadata"]["namespace"], pod["metadata"]["name"]) in self.failing:
            return _running({**pod, "metadata": {"annotations": {CRASH: "true"}}})
        return super()._refused(pod)


class Case:
    """One random cluster, what ails it, and its drain."""

    def __init__(self, name: str, seed: str, plane: ControlPlane, machines: UnwellMachines) -> None:
        self.name, self.seed, self.random = name, seed, random.Random(seed)
        self.api, self.machines = Api(plane.server), machines
        self.nodes = [f"{name}-n{n + 1}" for n in range(self.random.choice((3, 3, 4)))]
        self.workloads: dict[str, str] = {}
        self.affected = ""
        """The node that an ailment concerns most, and so a a likely one to drain."""
        self.other = ""
        """A second namespace, if the ailment has one."""

    # The API server

    def path(self, kind: str, name: str = "", namespace: str = "") -> str:
        return f"{PATHS[kind].format(namespace or self.name)}/{name}".rstrip("/")

    def create(self, kind: str, name: str, labels: Mapping[str, str] = {}, **fields: Any) -> None:
        metadata = {"name": name, "labels": {"case": self.name, **labels}}
        self.api.create(self.path(kind), {"metadata": metadata, **fields})

    def patch(self, kind: str, name: str, change: Raw, how: str = STATUS) -> None:
        status, said = self.api.call("PATCH", self.path(kind, name), change, how)
        assert status < 300, said

    def items(self, kind: str, namespace: str = "") -> list[Raw]:
        query = "" if "{}" in PATHS[kind] else f"?labelSelector=case={self.name}"
        found = self.api.call("GET", self.path(kind, "", namespace) + query)[1]
        for item in found["items"]:
            item["metadata"].pop("managedFields", None)
        return [
            {"apiVersion": found["apiVersion"], "kind": kind, **listed_item}
            for listed_item in found["items"]
        ]

    def settle(self, seconds: float = QUIET_SECONDS) -> None:
        """Wait until no pod has changed for so many seconds, and none waits for its kubelet."""
        last, since = None, time.monotonic()
        until = since + 120
        while time.monotonic() - since < seconds:
            pods = self.items("Pod")
            state = [pod["metadata"]["resourceVersion"] for pod in pods]
            if state != last or any(map(self.waits_for_kubelet, pods)):
                last, since = state, time.monotonic()
            assert since < until, f"{self.name} does not come to rest"
            time.sleep(0.7)

    def waits_for_kubelet(self, pod: Raw) -> bool:
        """On a busy machine, the kubelets may be late.

        Such a pod must not be recorded as failing.
        """
        node, status = pod["spec"].get("nodeName"), pod["status"]
        if not node or node in self.machines.dead | self.machines.without_network:
            return False
        is_new = status["phase"] == "Pending" and "containerStatuses" not in status
        return is_new or "deletionTimestamp" in pod["metadata"]

    # The healthy cluster

    def build(self) -> None:
        draw = self.random
        self.create("Namespace", self.name)
        self.create("PriorityClass", self.name, value=0)
        self.create("RuntimeClass", self.name, handler="other")
        for name in self.nodes:
            room = {"cpu": draw.choice(("3", "4", "6")), "memory": "16Gi", "pods": "110"}
            ready = [{"type": "Ready", "status": "True"}]
            status = {"capacity": room, "allocatable": room, "conditions": ready}
            self.create("Node", name, {HOST: name}, status=status)
        self.settle(2)
        if draw.random() < 0.3:
            self.add_workload("DaemonSet", "agent")
        for name in draw.sample(("web", "api", "db", "cache"), 2):
            self.workloads[name] = "StatefulSet" if name in ("db", "cache") else "Deployment"
            self.add_workload(self.workloads[name], name)
        until = time.monotonic() + 120  # on a busy machine, the controllers may not have begun yet
        while not any(map(_is_ready, self.pods_of_first())) and time.monotonic() < until:
            time.sleep(1)
        self.settle()

    def add_workload(self, kind: str, name: str) -> None:
        draw, selector = self.random, {"matchLabels": {"app": name}}
        cpu = "100m" if kind == "DaemonSet" else draw.choice(("300m", "500m", "1"))
        spec: Raw = {
            "nodeSelector": {"case": self.name},
            "terminationGracePeriodSeconds": 1,
            "containers": [
                {"name": "c", "image": "app:1", "resources": {"requests": {"cpu": cpu}}}
            ],
        }
        template = {"metadata": {"labels": {"app": name}}, "spec": spec}
        workload_spec: Raw = {"selector": selector, "template": template}
        if kind != "DaemonSet":
            workload_spec["replicas"] = count = draw.choice((1, 2, 3, 3, 4, 5))
            down = {"key": "node.kubernetes.io/unreachable", "operator": "Exists"}
            spec["tolerations"] = [
                down | {"effect": "NoExecute", "tolerationSeconds": TOLERATED_SECONDS}
            ]
            if not self.workloads.keys() - {name}:
                spec |= {"priorityClassName": self.name, "runtimeClassName": self.name}
            if draw.random() < 0.2:
                term = {"labelSelector": selector, "topologyKey": HOST}
                apart = {"requiredDuringSchedulingIgnoredDuringExecution": [term]}
                spec["affinity"] = {"podAntiAffinity": apart}
                workload_spec["replicas"] = count = min(count, 3)
            if kind == "StatefulSet":
                workload_spec["podManagementPolicy"] = draw.choice(("OrderedReady", "Parallel"))
            if draw.random() < 0.75:
                limit = draw.choice(
                    (
                        {"maxUnavailable": 1},
                        {"maxUnavailable": 1},
                        {"maxUnavailable": 2},
                        {"minAvailable": max(1, count - 1)},
                        {"minAvailable": "50%"},
                    )
                )
                policy = draw.choice(("IfHealthyBudget", "AlwaysAllow"))
                rule = {"selector": selector, "unhealthyPodEvictionPolicy": policy, **limit}
                self.create("PodDisruptionBudget", name, spec=rule)
        self.create(kind, name, spec=workload_spec)

    # What ails it

    def pods_of_first(self) -> list[Raw]:
        """The pods of the workload that most ailments strike, if they have a node."""
        app = next(iter(self.workloads))
        pods = (pod for pod in self.items("Pod") if pod["metadata"]["labels"]["app"] == app)
        return [pod for pod in pods if pod["spec"].get("nodeName")]

    def mark_unready(self, pod: Raw) -> None:
        ready = [
            {"type": condition, "status": "False"} for condition in ("Ready", "ContainersReady")
        ]
        self.patch("Pod", f"{pod['metadata']['name']}/status", {"status": {"conditions": ready}})

    def one_pod_not_ready(self) -> None:
        """A restart cures it, or, for a pod with a lasting name, maybe not."""
        pod = self.random.choice(self.pods_of_first())
        if self.random.random() < 0.6:
            self.machines.failing.add((self.name, pod["metadata"]["name"]))
        self.affected = pod["spec"]["nodeName"]
        self.mark_unready(pod)

    def no_pod_ready(self) -> None:
        name, kind = next(iter(self.workloads.items()))
        stop = {"rollingUpdate": {"maxUnavailable": "100%"}} if kind == "Deployment" else None
        template = {"metadata": {"annotations": {CRASH: "true"}}}
        self.patch(
            kind, name, {"spec": {"template": template} | ({"strategy": stop} if stop else {})}
        )
        self.settle(2)
        if not stop:
            self.api.call("DELETE", f"{self.path('Pod')}?labelSelector=app={name}")

    def node_down(self, status: str = "Unknown", message: str = "") -> list[Raw]:
        node = self.affected = self.random.choice(self.pods_of_first())["spec"]["nodeName"]
        (self.machines.without_network if message else self.machines.dead).add(node)
        ready = {"type": "Ready", "status": status, "message": message}
        change = {"status": {"conditions": [ready | {"lastTransitionTime": _timestamp()}]}}
        self.patch("Node", f"{node}/status", change)
        pods = [pod for pod in self.items("Pod") if pod["spec"].get("nodeName") == node]
        for pod in pods:
            self.mark_unready(pod)
        return pods

    def node_just_died(self) -> None:
        self.node_down()

    def node_long_dead(self) -> None:
        self.node_down()
        time.sleep(TOLERATED_SECONDS + 5)

    def node_without_network(self) -> None:
        self.node_down("False", NO_NETWORK)

    def refusing_namespace(self) -> None:
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        self.patch("Namespace", self.name, {"metadata": {"labels": labels}}, MERGE)

    def webhook_down(self) -> None:
        """Only a Deployment of another namespace reports it. Some webhooks select only that one."""
        other = self.other = f"{self.name}-other"
        self.create("Namespace", other)
        hooks = failing_webhook.failing_webhooks(
            [other] if self.random.random() < 0.25 else [other, self.name]
        )
        self.create(failing_webhook.KIND, self.name, webhooks=hooks)
        time.sleep(3)  # until admission has seen it
        labels = {"app": "login"}
        pod = {"nodeSelector": {"case": other}, "containers": [{"name": "c", "image": "app:1"}]}
        template = {"metadata": {"labels": labels}, "spec": pod}
        spec = {"selector": {"matchLabels": labels}, "template": template}
        self.api.create(
            self.path("Deployment", "", other), {"metadata": {"name": "login"}, "spec": spec}
        )
        until = time.monotonic() + 60
        while not any(map(failing_webhook.reports_refusal, self.items("Deployment", other))):
            assert time.monotonic() < until, f"{other} reports no refusal"
            time.sleep(1)

    def deleted_class(self) -> None:
        kind = self.random.choice(("PriorityClass", "RuntimeClass"))
        self.api.call("DELETE", self.path(kind, self.name))

    def rollout_under_way(self) -> None:
        name, kind = next(iter(self.workloads.items()))
        huge = {"name": "c", "resources": {"requests": {"cpu": "50"}}}
        template = self.random.choice(
            (
                {"metadata": {"annotations": {CRASH: "true"}}},
                {"spec": {"containers": [{"name": "c", "image": MISSING_IMAGE}]}},
                {"spec": {"containers": [huge]}},
            )
        )
        self.patch(kind, name, {"spec": {"template": template}})

    def age_unready_pods(self) -> None:
        """Make it an hour since the pods that are not Ready got their nodes."""
        since = {"type": "PodScheduled", "status": "True", "lastTransitionTime": _timestamp(3600)}
        for pod in self.items("Pod"):
            if pod["spec"].get("nodeName") and not _is_ready(pod):
                path = self.path("Pod", f"{pod['metadata']['name']}/status")
                self.api.call("PATCH", path, {"status": {"conditions": [since]}}, STATUS)

    # The drain

    def play(self, ailment: Callable[[Case], None], kubectl: list[str]) -> Raw:
        """Build the cluster, let it fall ill, drain it, and return the record."""
        self.build()
        ailment(self)
        self.settle()
        self.age_unready_pods()
        hosts = [pod["spec"]["nodeName"] for pod in self.pods_of_first()] or self.nodes
        nodes = [self.random.choice([*hosts, *filter(None, [self.affected] * 2)])]
        if self.random.random() < 0.3:
            nodes.append(self.random.choice([node for node in self.nodes if node not in nodes]))
        before = [item for kind in PATHS for item in self.items(kind)]
        for kind in ("Deployment", "ReplicaSet", "Event") if self.other else ():
            before += self.items(kind, self.other)
        before = [item for item in before if item["kind"] != "Event" or item["type"] == "Warning"]
        taken_at, ready = _timestamp(), self.ready_pods()
        done = subprocess.run([*kubectl, "drain", *nodes, *FLAGS], capture_output=True, check=False)
        self.settle(2 * QUIET_SECONDS)
        after = self.ready_pods()
        fewer = {app: after[app] for app in self.workloads if after[app] < ready[app]}
        return {
            "id": self.seed,
            "about": ailment.__name__,
            "before": {"items": before},
            "taken_at": taken_at,
            "action": {"kind": "drain", "nodes": nodes, "flags": FLAGS},
            "outcome": {"completes": not done.returncode, "fewer_ready": fewer},
        }

    def ready_pods(self) -> Counter[str]:
        return Counter(
            pod["metadata"]["labels"]["app"] for pod in self.items("Pod") if _is_ready(pod)
        )

    def remove(self) -> None:
        for kind in ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "PodDisruptionBudget"):
            self.api.call("DELETE", self.path(kind))
        self.api.call("DELETE", f"{self.path('Pod')}?gracePeriodSeconds=0")
        self.api.call("DELETE", f"{self.path('Node')}?labelSelector=case={self.name}")
        self.api.call("DELETE", self.path(failing_webhook.KIND, self.name))
        if self.other:
            self.api.call("DELETE", self.path("Deployment", "", self.other))
        self.api.close()


AILMENTS: Final = (
    Case.one_pod_not_ready,
    Case.node_just_died,
    Case.refusing_namespace,
    Case.webhook_down,
    Case.rollout_under_way,
    Case.no_pod_ready,
    Case.node_long_dead,
    Case.deleted_class,
    Case.one_pod_not_ready,
    Case.node_without_network,
    Case.webhook_down,
    Case.rollout_under_way,
)


def answer(record: Mapping[str, Any], version: str = "1.34") -> DrainReport:
    """Return what `kschedx simulate-drain` says about the cluster before the recorded drain."""
    plan = maintenance_of(record, version)
    timing = replace(plan.timing, idle_limit_seconds=None)
    options = DrainPlan(plan.options, timing=timing, with_fixes=False)
    return simulate_drain(plan.snapshot, plan.nodes, setup(parse_release(version)), options)


def verdict(record: Mapping[str, Any]) -> str:
    """Return kschedx's outcome. It begins with "FALSE" if the real drain contradicts it.

    If the drain completes, the same workloads must lose Ready pods, and end with as many.
    """
    report, real = answer(record), record["outcome"]
    outcome = report.outcome.value
    if outcome in ("completes", "stuck") and real["completes"] != (outcome == "completes"):
        return f"FALSE {outcome}"
    fewer = {
        loss.workload.name: loss.own_effect.after.min for loss in report.worst.workloads_losing_pods
    }
    if outcome == "completes" and fewer != real["fewer_ready"]:
        return f"FALSE Ready pods: {fewer}, really {real['fewer_ready']}"
    return outcome


def main() -> int:
    binaries, count, seed, *out = sys.argv[1:]
    verdicts: Counter[str] = Counter()
    with (
        tempfile.TemporaryDirectory() as folder,
        ControlPlane(Path(binaries), Path(folder), controllers=True, node_lifecycle=True) as plane,
        ThreadPoolExecutor(AT_ONCE) as pool,
    ):
        machines, ended = UnwellMachines(Api(plane.server)), threading.Event()
        kubectl = [
            f"{binaries}/kubectl",
            f"--kubeconfig={plane.kubeconfig}",
            f"--cache-dir={folder}",
        ]

        def act() -> None:
            while not ended.wait(0.4):
                machines.act()

        def play(number: int) -> Raw:
            case = Case(f"case-{number}", f"{seed}/{number}", plane, machines)
            try:
                return case.play(AILMENTS[number % len(AILMENTS)], kubectl)
            finally:
                case.remove()

        threading.Thread(target=act, daemon=True).start()
        for record in pool.map(play, range(int(count))):
            for name in out:
                with Path(name).open("a") as lines:
                    lines.write(json.dumps(record, separators=(",", ":")) + "\n")
            found, real = verdict(record), record["outcome"]
            verdicts[found.partition(" ")[0]] += 1
            sys.stdout.write(f"{record['id']} {record['about']}: {real}; {found}\n")
            sys.stdout.flush()
        ended.set()
    sys.stdout.write(f"{dict(sorted(verdicts.items()))}\n")
    return int("FALSE" in verdicts)


if __name__ == "__main__":
    raise SystemExit(main())
