"""Small clusters in which an amount is several steps away from the present one."""

import copy
import importlib
import pkgutil
from typing import NamedTuple

from kschedx import advice
from kschedx.advice.edits.edit import Edit
from tests.advice.objects import with_container
from tests.replay.autoscalers.node_group_cases import CASES, CLUSTERS
from tests.replay.kueue import objects as kueue
from tests.replay.schedulers.volcano import objects as volcano
from tests.replay.simulate.clusters import (
    budget,
    deployment,
    node,
    pod,
    spread_over_nodes,
    stateful_set,
)
from tests.replay.simulate.drains import Parts


class Case(NamedTuple):
    parts: Parts
    command: str
    code: str
    says: str
    """Words in the message of a fix with that code, with its amount."""
    reaches_goal: bool = True


def namespaced(kind, name, spec):
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": "v1", "kind": kind, "metadata": metadata, "spec": spec}


def quota(**hard):
    spec = {"hard": {name.replace("_", "."): value for name, value in hard.items()}}
    return namespaced("ResourceQuota", "-".join(hard).replace("_", "-"), spec)


def priority_class(name, value):
    head = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass"}
    return head | {"metadata": {"name": name}, "value": value}


def with_slots(item, pods):
    item["status"]["allocatable"]["pods"] = str(pods)
    return item


def under_limit_range(rules, **resources):
    """Return a Deployment that has no pods yet, in a namespace with a LimitRange."""
    item, replica_set = deployment("web", "1")
    item["spec"]["replicas"] = replica_set["spec"]["replicas"] = 2
    item["spec"]["template"]["spec"]["containers"][0]["resources"] = resources
    limit_range = namespaced("LimitRange", "sizes", {"limits": [{"type": "Container", **rules}]})
    return [node("n1"), item, replica_set, limit_range]


def with_sidecar(cpu, rules):
    """Return a Deployment that lacks a pod. Its other pod is older than the LimitRange."""
    item, replica_set, running = deployment("web", "100m", "n1")
    item["spec"]["replicas"] = replica_set["spec"]["replicas"] = 2
    running["spec"]["containers"] += [{"name": "proxy", "resources": {"requests": {"cpu": cpu}}}]
    limit_range = namespaced("LimitRange", "sizes", {"limits": [{"type": "Container", **rules}]})
    limit_range["metadata"]["creationTimestamp"] = "2026-03-01T09:00:00Z"
    running["metadata"]["creationTimestamp"] = "2026-03-01T08:00:00Z"
    return [node("n1"), item, replica_set, running, limit_range]


def with_running_pod(cpu, rules):
    """Return a Deployment that lacks a pod. Its other pod was admitted before the LimitRange."""
    amounts = {"requests": {"cpu": cpu}, "limits": {"cpu": cpu}}
    *stored, _refused = with_container(deployment("web", cpu, "n1", ""), resources=amounts)
    limit_range = namespaced("LimitRange", "sizes", {"limits": [{"type": "Container", **rules}]})
    return [node("n1", "8"), *stored, limit_range]


def with_claims(size, replicas):
    (item,) = stateful_set("db", "1")
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}}
    claims = [{"metadata": {"name": "data"}, "spec": spec}]
    item["spec"] |= {"replicas": replicas, "volumeClaimTemplates": claims}
    head = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "disk.csi"}
    default = {"storageclass.kubernetes.io/is-default-class": "true"}
    metadata = {"name": "disk", "annotations": default}
    return [item, head | {"metadata": metadata, "volumeBindingMode": "WaitForFirstConsumer"}]


def with_devices(wanted, **counts):
    """Return a pod that claims devices, and the devices of each node."""

    def stored(kind, name, spec):
        return namespaced(kind, name, spec) | {"apiVersion": "resource.k8s.io/v1"}

    def of_node(name, count):
        pool = {"name": name, "generation": 1, "resourceSliceCount": 1}
        devices = [{"name": f"gpu-{number}"} for number in range(count)]
        spec = {"driver": "gpu.example.com", "nodeName": name, "pool": pool, "devices": devices}
        return stored("ResourceSlice", name, spec) | {"metadata": {"name": name}}

    request = {"name": "gpu", "exactly": {"deviceClassName": "gpu", "count": wanted}}
    return [
        stored("DeviceClass", "gpu", {}) | {"metadata": {"name": "gpu"}},
        *(of_node(name, count) for name, count in counts.items()),
        stored("ResourceClaim", "mine", {"devices": {"requests": [request]}}),
        pod("train", "1", resourceClaims=[{"name": "gpu", "resourceClaimName": "mine"}]),
    ]


ROOMY = [node("n1", "32"), deployment("web", "1", *["n1"] * 12)]
FULL = [node("n1"), node("n2"), node("n3", "16"), deployment("api", "3", "n1", "n2", *["n3"] * 5)]
GROWS = "simulate-upgrade deploy/web --requests cpu=1300m"
WHY = "why deploy/web --all-fixes"
WORKLOADS = {
    "quota of a growing rollout": Case(
        [*ROOMY, quota(requests_cpu="13")], GROWS, "raise-quota", "cpu to 16"
    ),
    "quota of a rollout under a budget": Case(
        [*ROOMY, quota(requests_cpu="13"), budget("web", "web", maxUnavailable=1)],
        GROWS,
        "raise-quota",
        "cpu to 16",
    ),
    "second quota behind the first": Case(
        [*ROOMY, quota(requests_cpu="13"), quota(pods="14")],
        "simulate-upgrade deploy/web --replicas 20",
        "raise-quota",
        "pods to 20",
    ),
    "nodes for a rollout": Case(
        FULL, "simulate-upgrade deploy/api --replicas 12", "add-node", "5 nodes"
    ),
    "nodes for evicted pods": Case(FULL, "simulate-drain n1 n2", "add-node", "2 nodes"),
    "nodes for a budget": Case(
        [*FULL, budget("api", "api", maxUnavailable=1)],
        "simulate-drain n1 n2",
        "add-node",
        "2 nodes",
    ),
    "pod slots for three pods": Case(
        [with_slots(node("n1"), 9), deployment("web", "100m", *["n1"] * 9, "", "", "")],
        WHY,
        "raise-max-pods",
        "from 9 to 20",
    ),
    "skew for three pods": Case(
        [
            node("n1", "16"),
            node("n2", "1"),
            deployment("web", "1", "n1", "n1", "n2", "", "", "", **spread_over_nodes("web")),
        ],
        WHY,
        "raise-max-skew",
        "from 1 to 4",
    ),
    "room of two other pods": Case(
        [node("n1", "7"), stateful_set("db", "2", "n1"), deployment("web", "1", *["n1"] * 5)],
        "simulate-upgrade sts/db --requests cpu=4 --details",
        "scale-down",
        "down to 3",
    ),
    "priority of a pod that may not preempt": Case(
        [
            node("n1", labels={"disk": "ssd"}),
            node("n2"),
            [priority_class("low", 10), priority_class("middle", 20), priority_class("high", 30)],
            deployment("batch", "4", "n1", priority=20, priorityClassName="middle"),
            deployment("cache", "1", "n2", priority=30, priorityClassName="high"),
            deployment("web", "1", "", preemptionPolicy="Never", nodeSelector={"disk": "ssd"}),
        ],
        "preempt deploy/web",
        "allow-preemption",
        "PriorityClass high",
    ),
    "fewer devices": Case(
        [node("n1"), node("n2"), with_devices(8, n1=5, n2=6)],
        "why train --all-fixes",
        "request-fewer-devices",
        "from 8 to 6",
    ),
    "minimum of a LimitRange": Case(
        under_limit_range({"min": {"cpu": "250m"}}, requests={"cpu": "50m"}),
        WHY,
        "set-resources",
        "requests.cpu to 250m",
    ),
    "maximum of a LimitRange": Case(
        under_limit_range({"max": {"cpu": "1"}}, requests={"cpu": "500m"}, limits={"cpu": "4"}),
        WHY,
        "set-resources",
        "limits.cpu to 1 ",
    ),
    "ratio of a LimitRange": Case(
        under_limit_range(
            {"maxLimitRequestRatio": {"memory": "1.3"}},
            requests={"memory": "1Gi"},
            limits={"memory": "4Gi"},
        ),
        WHY,
        "set-resources",
        "limits.memory to 1280Mi",
    ),
    "request above the default limit of a LimitRange": Case(
        under_limit_range({"default": {"cpu": "600m"}}, requests={"cpu": "1"}),
        WHY,
        "lower-request",
        "from 1 to 600m",
    ),
    "default limit below the request of a sidecar": Case(
        with_sidecar("500m", {"default": {"cpu": "250m"}}),
        WHY,
        "raise-default-limit",
        "sizes to 500m",
    ),
    "maximum below the limit of a running pod": Case(
        with_running_pod("1500m", {"max": {"cpu": "1"}}),
        WHY,
        "raise-limit-range",
        "from 1 to 1500m",
    ),
    "claims under a quota": Case(
        [node("n1"), with_claims("500Gi", 3), quota(requests_storage="413Gi")],
        "why sts/db --all-fixes",
        "shrink-claim-template",
        "only 130Gi",
    ),
}


def volcano_with(actions, plugin):
    text = f"""
    actions: "enqueue, allocate, {actions}"
    tiers:
    - plugins: [{{name: priority}}, {{name: gang, enablePreemptable: false}}]
    - plugins: [{{name: predicates}}, {{name: {plugin}}}, {{name: nodeorder}}]
    """
    metadata = {"name": "volcano-scheduler-configmap", "namespace": "volcano-system"}
    data = {"volcano-scheduler.conf": text}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}


def gang_of(name, count, queue="q", on="", least=None, **requests):
    group, *pods = volcano.gang(name, *["1"] * count, queue=queue, on=on, least=least)
    for member in pods:
        member["spec"]["containers"][0]["resources"]["requests"] |= requests
    return [group, *pods]


def in_class(gang, name):
    gang[0]["spec"]["priorityClassName"] = name
    return gang


def with_min_resources(gang, **resources):
    gang[0]["spec"]["minResources"] = resources
    return gang


SHARES = volcano_with("backfill", "proportion")
LARGE = [SHARES, volcano.node("n1", 32)]
TRAIN = "why pg/train -n ml --all-fixes"
GANGS = {
    "capability of a queue": Case(
        [*LARGE, volcano.queue("q", capability={"cpu": "4"}), gang_of("train", 7, cpu="1300m")],
        TRAIN,
        "raise-capability",
        "cpu from 4 to 10",
    ),
    "capability that only a later pod lacks": Case(
        [
            *LARGE,
            volcano.queue("q", capability={"cpu": "2", "memory": "8Gi", "pods": "50"}),
            gang_of("train", 6, memory="2Gi"),
        ],
        TRAIN,
        "raise-capability",
        "memory from 8Gi to 12Gi",
    ),
    "capability for more than the minimum of a gang": Case(
        [
            *LARGE,
            volcano.queue("q", capability={"cpu": "2"}),
            with_min_resources(gang_of("train", 9, least=3), cpu="3"),
        ],
        TRAIN,
        "raise-capability",
        "cpu from 2 to 9",
    ),
    "priority of a gang": Case(
        [
            SHARES,
            volcano.node("n1"),
            volcano.queue("q"),
            [priority_class(name, value) for value, name in enumerate("abcde", 1)],
            in_class(with_min_resources(gang_of("huge", 1, cpu="5"), cpu="4"), "c"),
            with_min_resources(gang_of("train", 2), cpu="2"),
        ],
        TRAIN,
        "raise-group-priority",
        "PriorityClass d",
    ),
    "weight of a queue": Case(
        [
            SHARES,
            volcano.node("n1", 12),
            volcano.queue("q"),
            volcano.queue("other"),
            gang_of("huge", 1, "other", cpu="20"),
            gang_of("train", 9),
        ],
        TRAIN,
        "raise-weight",
        "from 1 to 3",
    ),
    "a node for each pod of a large gang": Case(
        [SHARES, volcano.node("n1"), volcano.queue("q"), gang_of("train", 12, cpu="3")],
        TRAIN,
        "add-node",
        "11 nodes",
    ),
    "requests of a gang": Case(
        [
            SHARES,
            [*map(volcano.node, ("n1", "n2"))],
            volcano.queue("q"),
            gang_of("train", 1, cpu="5"),
        ],
        TRAIN,
        "lower-request",
        "from 5 to 4",
    ),
    "smaller gang": Case(
        [SHARES, volcano.node("n1", 5), volcano.queue("q"), gang_of("train", 8)],
        TRAIN,
        "lower-min-member",
        "5 pods instead of 8",
        reaches_goal=False,
    ),
}


def job(name, cpu, count=1, **requests):
    item = kueue.waiting(name, "q", cpu)
    (pod_set,) = item["spec"]["podSets"]
    pod_set["count"] = count
    pod_set["template"]["spec"]["containers"][0]["resources"]["requests"] |= requests
    return item


KUEUE = [node("n1", "64"), kueue.flavor(), kueue.settings()]
JOB = "why workload/train --all-fixes"
LENDER = kueue.queue("lender", 30, cohortName="all")
QUEUES = {
    "round quota": Case(
        [*KUEUE, kueue.queue("q", 4), job("train", "1300m", 7)],
        JOB,
        "raise-nominal-quota",
        "from 4 to 10",
    ),
    "quota that is too small and in use": Case(
        [*KUEUE, kueue.queue("q", 8), kueue.running("old", "q", 6), job("train", 12)],
        JOB,
        "raise-nominal-quota",
        "from 8 to 18",
    ),
    "quota behind larger workloads": Case(
        [
            *KUEUE,
            kueue.queue("q", 20),
            kueue.running("old", "q", 20),
            [job(f"ahead-{number}", 9) for number in range(7)],
            job("small", 3),
            job("train", 3),
        ],
        JOB,
        "raise-nominal-quota",
        "from 20 to 26",
    ),
    "borrowing limit": Case(
        [
            *KUEUE,
            LENDER,
            kueue.queue("q", 4, {"borrowingLimit": 1}, cohortName="all"),
            job("train", "1300m", 10),
        ],
        JOB,
        "raise-borrowing-limit",
        "from 1 to 9",
    ),
    "lending limit": Case(
        [
            *KUEUE,
            kueue.queue("lender", 30, {"lendingLimit": 2}, cohortName="all"),
            kueue.queue("q", 4, cohortName="all"),
            job("train", "1300m", 11),
        ],
        JOB,
        "raise-lending-limit",
        "from 2 to 11",
    ),
    "fewer pods": Case(
        [*KUEUE, kueue.queue("q", 10), kueue.running("old", "q", 3), job("train", 2, 9)],
        JOB,
        "run-fewer-pods",
        "3 pods at once",
    ),
}


def of_node_group(name, code, says, replicas=None):
    items = copy.deepcopy(CLUSTERS[name])
    for item in items:
        if replicas and item["kind"] in ("Deployment", "ReplicaSet"):
            item["spec"]["replicas"] = replicas
    return Case(items, CASES[name][0], code, says)


NODE_GROUPS = {
    "maximum": of_node_group("count", "raise-node-group-maximum", "to 7 nodes"),
    "maximum per zone": of_node_group("maximum-of-one-zone", "raise-node-group-maximum", "to 4"),
    "minimum": of_node_group("maximum-for-expendable", "add-node", "2 nodes"),
    "group in another zone": of_node_group("pool-lacks-zone", "add-node-group", "3 nodes", 3),
}

BUILT = WORKLOADS | GANGS | QUEUES | NODE_GROUPS


def kinds_of_edit():
    """Return every class of edit that has a code, in whichever module of advice it is."""
    for module in pkgutil.walk_packages(advice.__path__, f"{advice.__name__}."):
        importlib.import_module(module.name)
    own = (kind for kind in _subclasses(Edit) if kind.__module__.startswith("kschedx."))
    return [kind for kind in own if isinstance(getattr(kind, "code", None), str)]


def _subclasses(base):
    for kind in base.__subclasses__():
        yield kind
        yield from _subclasses(kind)
