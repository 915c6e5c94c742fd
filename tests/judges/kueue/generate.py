"""Random Kueue cases for the oracle.

python -m tests.judges.kueue.generate FAMILY SEED COUNT > cases.jsonl

A case is a set of flavors, queues and cohorts, Workloads that hold quota and Workloads that wait
for it. Objects are as kubectl prints them, with the API server's defaults, less what Kueue's
scheduler does not read.
"""

import collections
import copy
import datetime
import json
import random
import sys

API = "kueue.x-k8s.io/v1beta2"
NOW = datetime.datetime(2026, 3, 5)
GPU, ZONE, CAPACITY, MODEL = (
    "nvidia.com/gpu",
    "topology.kubernetes.io/zone",
    "example.com/capacity",
    "example.com/gpu-model",
)
GI = 2**30
TEAMS = ["vision", "speech", "search", "ads", "robots", "infra"]
PRIORITIES = {"idle": -10, "low": 100, "normal": 500, "high": 1000, "urgent": 10000}
FLAVORS = {
    "on-demand": {CAPACITY: "on-demand"},
    "spot": {CAPACITY: "spot"},
    "reserved": {CAPACITY: "reserved", ZONE: "a"},
    "zone-b": {ZONE: "b"},
    "a100": {MODEL: "a100"},
    "h100": {MODEL: "h100", ZONE: "a"},
    "t4": {MODEL: "t4", CAPACITY: "spot"},
    "default-flavor": {},
}
LABELS = {
    CAPACITY: ["on-demand", "spot", "reserved"],
    ZONE: ["a", "b"],
    MODEL: ["a100", "h100", "t4"],
    "kubernetes.io/arch": ["amd64"],
}

# How likely each feature is, where a family says nothing else. Pairs are ranges.
USUAL = {
    "queues": (1, 2),
    "flavors": (1, 1),
    "waiting": (2, 6),
    "full": (0.1, 0.9),
    "cohort": 0,
    "tree": 0,
    "limits": 0,
    "gpus": 0.4,
    "strict": 0.1,
    "priorities": 0.3,
    "preempt": 0,
    "fungible": 0,
    "choosy": 0,
    "fair": 0,
    "partial": 0,
    "sets": 0.2,
    "twins": 0.05,
    "uncovered": 0.01,
    "history": 0,
    "broken": 0,
    "checks": 0,
    "shapes": 0,
    "large": 0.06,
    "running": 18,
    "pool": 0.15,
}
FAMILIES = {
    "quota": {"uncovered": 0.1, "sets": 0.35, "large": 0.15, "gpus": 0.5},
    "requests": {"shapes": 1, "full": (0, 0.6), "queues": (1, 1), "waiting": (3, 6)},
    "flavors": {
        "queues": (1, 3),
        "flavors": (2, 4),
        "choosy": 0.6,
        "fungible": 0.4,
        "cohort": 0.4,
        "limits": 0.15,
        "full": (0.3, 0.9),
    },
    "fungibility": {
        "queues": (2, 3),
        "flavors": (2, 3),
        "fungible": 0.9,
        "cohort": 1,
        "tree": 0.3,
        "limits": 0.1,
        "preempt": 0.85,
        "priorities": 1,
        "fair": 0.15,
        "full": (0.8, 1),
        "waiting": (1, 4),
        "gpus": 0.25,
        "large": 0.02,
        "running": 26,
    },
    "cohorts": {
        "queues": (2, 5),
        "flavors": (1, 2),
        "cohort": 1,
        "tree": 0.55,
        "limits": 0.4,
        "waiting": (3, 8),
        "full": (0.4, 1),
        "large": 0.15,
    },
    "ordering": {
        "queues": (1, 3),
        "strict": 0.5,
        "priorities": 0.8,
        "waiting": (5, 10),
        "twins": 0.3,
        "history": 0.2,
        "cohort": 0.5,
        "full": (0.1, 0.7),
    },
    "preemption": {
        "queues": (2, 4),
        "flavors": (1, 2),
        "cohort": 0.9,
        "tree": 0.35,
        "limits": 0.15,
        "preempt": 1,
        "priorities": 1,
        "full": (0.9, 1),
        "waiting": (2, 4),
        "gpus": 0.3,
        "large": 0.02,
        "pool": 0.3,
    },
    "fair": {
        "queues": (3, 5),
        "flavors": (1, 2),
        "cohort": 1,
        "tree": 0.4,
        "limits": 0.1,
        "preempt": 0.85,
        "priorities": 0.5,
        "fair": 1,
        "full": (0.9, 1),
        "waiting": (2, 6),
        "gpus": 0.3,
        "large": 0.02,
        "pool": 0.65,
    },
    "inactive": {
        "queues": (2, 4),
        "cohort": 0.5,
        "broken": 0.4,
        "checks": 0.3,
        "waiting": (4, 8),
        "full": (0.1, 0.6),
    },
    "partial": {
        "flavors": (1, 2),
        "partial": 0.8,
        "cohort": 0.4,
        "limits": 0.2,
        "preempt": 0.35,
        "priorities": 0.7,
        "full": (0.2, 0.9),
        "waiting": (1, 4),
        "sets": 0.3,
    },
    "mix": {
        "queues": (2, 6),
        "flavors": (1, 3),
        "cohort": 0.85,
        "tree": 0.4,
        "limits": 0.2,
        "preempt": 0.6,
        "priorities": 0.8,
        "fair": 0.3,
        "fungible": 0.4,
        "choosy": 0.25,
        "partial": 0.15,
        "strict": 0.2,
        "twins": 0.1,
        "history": 0.08,
        "broken": 0.08,
        "checks": 0.1,
        "shapes": 0.2,
        "waiting": (4, 10),
        "full": (0.6, 1),
    },
}


def ago(seconds):
    return (NOW - datetime.timedelta(seconds=seconds)).strftime("%Y-%m-%dT%H:%M:%SZ")


def text(resource, amount):
    """Amounts are millicores, bytes or pieces."""
    units = {
        "cpu": [(1000, ""), (1, "m")],
        "memory": [(GI, "Gi"), (2**20, "Mi"), (10**9, "G"), (10**6, "M"), (1, "")],
    }
    size, unit = next(
        u
        for u in units.get("memory" if resource == "ephemeral-storage" else resource, [(1, "")])
        if amount % u[0] == 0
    )
    return f"{amount // size}{unit}" if amount else "0"


def texts(amounts):
    return {resource: text(resource, amount) for resource, amount in amounts.items()}


def condition(kind, status, reason, message, seconds):
    return {
        "type": kind,
        "status": status,
        "reason": reason,
        "message": message,
        "lastTransitionTime": ago(seconds),
    }


def kueue(kind, name, namespace=None, **fields):
    return {
        "apiVersion": API,
        "kind": kind,
        "metadata": {"name": name} | ({"namespace": namespace} if namespace else {}),
        **fields,
    }


class Node:
    """A ClusterQueue or a cohort, which can be filled with running Workloads.

    Keys are (flavor, resource).
    """

    def __init__(self, name, parent=None):
        self.name, self.parent, self.children, self.groups, self.spec = name, parent, [], [], {}
        self.nominal, self.borrow, self.lend, self.usage = (
            collections.Counter(),
            {},
            {},
            collections.Counter(),
        )
        if parent:
            parent.children.append(self)

    def total(self, key):
        return self.nominal[key] + sum(c.total(key) - c.kept(key) for c in self.children)

    def kept(self, key):
        return max(0, self.total(key) - self.lend[key]) if key in self.lend else 0

    def used(self, key):
        return self.usage[key] + sum(max(0, c.used(key) - c.kept(key)) for c in self.children)

    def within(self, key, share):
        if not self.parent:
            return self.used(key) <= share * self.total(key)
        if key in self.borrow and self.used(key) > self.total(key) + self.borrow[key]:
            return False
        return self.used(key) <= self.kept(key) or self.parent.within(key, share)

    def resource_groups(self):
        def quota(flavor, resource):
            fields = {
                "nominalQuota": self.nominal,
                "borrowingLimit": self.borrow,
                "lendingLimit": self.lend,
            }
            return {"name": resource} | {
                field: text(resource, d[flavor, resource])
                for field, d in fields.items()
                if (flavor, resource) in d
            }

        return [
            {
                "coveredResources": resources,
                "flavors": [
                    {"name": f, "resources": [quota(f, r) for r in resources]} for f in flavors
                ],
            }
            for resources, flavors in self.groups
        ]


class Gen:
    def __init__(self, seed, odds):
        self.r, self.odds = random.Random(seed), USUAL | odds
        self.objects, self.config, self.queues, self.cohorts, self.count = [], {}, [], [], 0
        self.ages = self.r.sample(range(600, 20000), 400)
        self.with_priorities, self.with_shapes = self.has("priorities"), self.has("shapes")
        self.with_pool = self.has(
            "pool"
        )  # most of the quota is the top cohort's own, so nearly everyone borrows

    def chance(self, p):
        return self.r.random() < p

    def has(self, feature):
        return self.chance(self.odds[feature])

    def pick(self, values):
        return self.r.choice(values)

    def number(self, feature):
        return self.r.randint(*self.odds[feature])

    def some(self, values, most):
        return self.r.sample(values, self.r.randint(1, min(most, len(values))))

    # Flavors, cohorts and queues

    def make_flavors(self):
        n = self.number("flavors")
        plain = self.pick(
            [
                ["cpu"],
                ["cpu", "memory"],
                ["cpu", "memory"],
                ["cpu", "memory"],
                ["cpu", "memory", "pods"],
            ]
        )
        cpus = (
            ["default-flavor"]
            if n == 1 and self.chance(0.6)
            else self.r.sample(["on-demand", "spot", "reserved", "zone-b"], n)
        )
        gpus = self.r.sample(["a100", "h100", "t4"], min(n, 3))
        self.groups = [(plain, cpus)]
        if self.has("gpus"):
            self.groups = self.pick([[([*plain, GPU], gpus)], [(plain, cpus[:2]), ([GPU], gpus)]])
        self.taints = []
        for name in [f for _, flavors in self.groups for f in flavors]:
            spec = {"nodeLabels": FLAVORS[name]} if FLAVORS[name] else {}
            if self.chance(self.odds["choosy"] * 0.6):
                taint = {
                    "key": self.pick(["dedicated", f"example.com/{name}"]),
                    "effect": self.pick(["NoSchedule"] * 4 + ["NoExecute", "PreferNoSchedule"]),
                }
                taint |= {"value": self.pick(["true", name])} if self.chance(0.7) else {}
                spec["nodeTaints"] = [taint]
                self.taints.append(taint)
                if self.chance(0.15):
                    spec["tolerations"] = [self.toleration(taint)]
            self.objects.append(kueue("ResourceFlavor", name, spec=spec))

    def toleration(self, taint):
        exact = {"operator": "Equal"} | taint
        by_key = {"key": taint["key"], "operator": "Exists"}
        return self.pick(
            [
                exact,
                exact,
                by_key,
                by_key | {"effect": "NoSchedule"},
                {"operator": "Exists"},
                exact | {"value": "other"},
            ]
        )

    def give_quota(self, node, sizes):
        for resources, flavors in self.groups:
            if len(flavors) > 1 and self.chance(0.3):
                flavors = self.some(flavors, len(flavors))
            node.groups.append((resources, flavors))
            for flavor in flavors:
                size = self.pick(sizes)
                amounts = {
                    "cpu": size * 1000,
                    "memory": size * self.pick([2, 3, 4, 4]) * GI,
                    GPU: size // 2,
                    "pods": size + self.pick([0, 2, 10]),
                }
                borrow, lend = (node.parent and self.has("limits") for _ in range(2))
                for resource in resources:
                    key, step = (flavor, resource), {"cpu": 1000, "memory": 2 * GI}.get(resource, 1)
                    node.nominal[key] = amounts[resource]
                    if borrow and self.chance(0.8):
                        node.borrow[key] = self.pick([0, 1, 2, 4, 8]) * step
                    if lend and self.chance(0.8):
                        node.lend[key] = min(amounts[resource], self.pick([0, 1, 2, 4]) * step)

    def make_cohorts(self):
        if not self.has("cohort"):
            return
        self.cohorts = [Node("company")]
        if self.has("tree"):
            for name in ["research", "product", "lab"][: self.r.randint(1, 3)]:
                self.cohorts.append(
                    Node(name, self.cohorts[0] if name != "lab" else self.pick(self.cohorts))
                )
        elif self.odds["queues"][1] > 3 and self.chance(0.15):
            self.cohorts.append(Node("annex"))
        for cohort in self.cohorts:
            if self.with_pool and not cohort.parent:
                self.give_quota(cohort, [8, 12, 16])
            elif self.chance(0.45 if cohort.parent or cohort.children else 0.2):
                self.give_quota(cohort, [0, 0, 2, 4, 8])
            spec = {"parentName": cohort.parent.name} if cohort.parent else {}
            spec |= {"resourceGroups": cohort.resource_groups()} if cohort.groups else {}
            spec |= self.weight() if cohort.parent else {}
            if spec or self.chance(0.3):
                self.objects.append(kueue("Cohort", cohort.name, spec=spec))

    def weight(self):
        return (
            {"fairSharing": {"weight": self.pick(["0", "500m", "1", "2", "2", "3"])}}
            if "fairSharing" in self.config and self.chance(0.45)
            else {}
        )

    def preemption(self):
        policy = {
            "withinClusterQueue": "Never",
            "reclaimWithinCohort": "Never",
            "borrowWithinCohort": {"policy": "Never"},
        }
        if self.preempting and self.chance(0.9):
            policy["withinClusterQueue"] = self.pick(
                ["Never", "LowerPriority", "LowerPriority", "LowerOrNewerEqualPriority"]
            )
            policy["reclaimWithinCohort"] = self.pick(
                ["Never", "LowerPriority", "LowerPriority", "Any", "Any", "Any"]
            )
            if (
                policy["reclaimWithinCohort"] != "Never"
                and "fairSharing" not in self.config
                and self.chance(0.5)
            ):
                policy["borrowWithinCohort"] = {"policy": "LowerPriority"} | (
                    {"maxPriorityThreshold": self.pick([0, 100, 500])} if self.chance(0.5) else {}
                )
        return policy

    def fungibility(self):
        if not self.has("fungible"):
            return {"whenCanBorrow": "MayStopSearch", "whenCanPreempt": "TryNextFlavor"}
        policy = {
            when: self.pick(["MayStopSearch", "TryNextFlavor", "TryNextFlavor"])
            for when in ("whenCanBorrow", "whenCanPreempt")
        }
        if "MayStopSearch" not in policy.values() and self.chance(0.6):
            policy["preference"] = self.pick(
                ["BorrowingOverPreemption", "PreemptionOverBorrowing", "PreemptionOverBorrowing"]
            )
        return policy

    def make_queues(self):
        self.preempting = self.has("preempt")
        for name in TEAMS[: self.number("queues")]:
            parent = (
                self.pick(self.cohorts + self.cohorts[1:])
                if self.cohorts and self.chance(0.95)
                else None
            )
            queue = Node(f"{name}-cq", parent)
            self.give_quota(
                queue,
                [6, 8, 10, 12, 16, 24]
                if not parent
                else [0, 0, 0, 2]
                if self.with_pool
                else [0, 2, 4, 4, 6, 8, 12],
            )
            queue.spec = (
                ({"cohortName": parent.name} if parent else {})
                | self.weight()
                | {
                    "namespaceSelector": {},
                    "queueingStrategy": "StrictFIFO" if self.has("strict") else "BestEffortFIFO",
                    "stopPolicy": "None",
                    "preemption": self.preemption(),
                    "flavorFungibility": self.fungibility(),
                    "resourceGroups": queue.resource_groups(),
                }
            )
            queue.namespace, queue.local = (
                name,
                kueue(
                    "LocalQueue",
                    "main",
                    name,
                    spec={"clusterQueue": queue.name, "stopPolicy": "None"},
                ),
            )
            labels = {"kubernetes.io/metadata.name": name, "team": name}
            self.objects += [
                {
                    "apiVersion": "v1",
                    "kind": "Namespace",
                    "metadata": {"name": name, "labels": labels},
                },
                kueue("ClusterQueue", queue.name, spec=queue.spec),
                queue.local,
            ]
            self.queues.append(queue)

    # Workloads

    def pod_set(self, name, running):
        """A pod set, and what one of its pods requests."""
        covered = [r for resources, _ in self.groups for r in resources]
        needs = {"cpu": self.pick([500, 1000, 1000, 1000, 2000, 2000, 3000])}
        if "memory" in covered and self.chance(0.9):
            needs["memory"] = self.pick(
                [GI // 2, GI, GI, 2 * GI, 2 * GI, 4 * GI, 4 * GI, 8 * GI, 1500 * 10**6]
            )
        if GPU in covered and self.chance(0.65) and name != "launcher":
            needs[GPU] = self.pick([1, 1, 1, 2])
        count = 1 if name == "launcher" else self.pick([1, 1, 1, 2, 2, 3])
        if not running and self.has("large"):
            count = self.pick([6, 8, 16])
        if not running and self.has("uncovered"):
            needs |= self.pick(
                [
                    {"ephemeral-storage": 10 * GI},
                    {"rdma/hca": 1},
                    {GPU: 1},
                    {"memory": GI},
                    {"rdma/hca": 0},
                ]
            )
        resources = {"requests": texts(needs)} | (
            {"limits": texts({r: n for r, n in needs.items() if "/" in r})}
            if any("/" in r for r in needs)
            else {}
        )
        spec = {
            "containers": [{"name": "main", "image": "app", "resources": resources}],
            "restartPolicy": "Never",
        }
        if not running:
            self.constrain(spec)
            if self.with_shapes:
                self.reshape(spec)
        return {"name": name, "count": count, "template": {"spec": spec}}, needs

    def constrain(self, spec):
        if tolerations := [self.toleration(t) for t in self.taints if self.chance(0.45)]:
            spec["tolerations"] = tolerations
        if self.chance(self.odds["choosy"] * 0.6):
            spec["nodeSelector"] = {
                key: self.pick(LABELS[key]) for key in self.some(list(LABELS), 2)
            }
        if self.chance(self.odds["choosy"] * 0.5):
            terms = [
                {"matchExpressions": [self.expression(key) for key in self.some(list(LABELS), 2)]}
                for _ in range(self.pick([1, 1, 2]))
            ]
            required = {
                "requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}
            }
            preferred = {
                "preferredDuringSchedulingIgnoredDuringExecution": [
                    {"weight": 50, "preference": terms[0]}
                ]
            }
            spec["affinity"] = {"nodeAffinity": required if self.chance(0.85) else preferred}

    def expression(self, key):
        operator = self.pick(["In", "In", "In", "NotIn", "NotIn", "Exists", "DoesNotExist"])
        return {"key": key, "operator": operator} | (
            {"values": self.some(LABELS[key], 2)} if "In" in operator else {}
        )

    def reshape(self, spec):  # noqa: C901 - one branch for each way
        """The many ways in which a pod asks for resources."""

        def extra(name, **fields):
            return {
                "name": name,
                "image": "app",
                "resources": {"requests": {"cpu": self.pick(["100m", "250m", "1", "4"])}},
                **fields,
            }

        resources, roll = spec["containers"][0]["resources"], self.r.random()
        if roll < 0.2:
            resources["limits"] = resources.pop("requests")
        elif roll < 0.3:
            resources.clear()
        elif roll < 0.35:
            resources.setdefault("limits", {})["cpu"] = "250m"
        elif roll < 0.45:
            resources.setdefault("limits", {})["cpu"] = "4"
        elif roll < 0.52:
            spec["resources"] = {"requests": {"cpu": self.pick(["3", "4"])}}
        if self.chance(self.foreign):
            for kind in ("requests", "limits"):
                resources.setdefault(kind, {})["example.com/slice"] = "2"
        if "resources" not in spec:
            if self.chance(0.2):
                spec["containers"].append(extra("logs"))
            if self.chance(0.35):
                spec["initContainers"] = self.some(
                    [extra("fetch"), extra("proxy", restartPolicy="Always"), extra("warm")], 3
                )
        if self.chance(0.15):
            spec["runtimeClassName"] = self.pick(["kata", "kata", "kata", "gone"])

    def make_shapes(self):
        """What changes the requests from outside the Workload."""
        self.objects.append(
            {
                "apiVersion": "node.k8s.io/v1",
                "kind": "RuntimeClass",
                "metadata": {"name": "kata"},
                "handler": "kata",
                "overhead": {"podFixed": {"cpu": "250m"}},
            }
        )
        for queue in self.queues:
            if self.chance(0.4):
                limit = self.pick(
                    [
                        {
                            "type": "Container",
                            "defaultRequest": {"cpu": "500m"},
                            "default": {"cpu": "4"},
                        },
                        {"type": "Container", "defaultRequest": {"cpu": "1", "memory": "1Gi"}},
                        {"type": "Container", "defaultRequest": {"ephemeral-storage": "1Gi"}},
                        {
                            "type": "Container",
                            "max": {"cpu": "2"},
                            "default": {"cpu": "2"},
                            "defaultRequest": {"cpu": "2"},
                        },
                        {"type": "Container", "min": {"cpu": "1"}, "defaultRequest": {"cpu": "1"}},
                        {"type": "Pod", "max": {"cpu": "2500m"}},
                        {"type": "Pod", "min": {"cpu": "1"}},
                    ]
                )
                self.objects.append(
                    {
                        "apiVersion": "v1",
                        "kind": "LimitRange",
                        "metadata": {"name": "limits", "namespace": queue.namespace},
                        "spec": {"limits": [limit]},
                    }
                )
        self.foreign = 0.05
        if self.chance(0.5):
            self.foreign = 0.4
            self.config["resources"] = self.pick(
                [
                    {"excludeResourcePrefixes": ["example.com"]},
                    {"excludeResourcePrefixes": ["example.com/", "ephemeral-storage"]},
                    {"quotaCheckStrategy": "IgnoreUndeclared"},
                    {
                        "transformations": [
                            {
                                "input": "example.com/slice",
                                "strategy": self.pick(["Replace"] * 3 + ["Retain"]),
                                "outputs": {"cpu": self.pick(["500m", "1"])},
                            }
                        ]
                    },
                    {"transformations": [{"input": "example.com/slice", "strategy": "Replace"}]},
                ]
            )

    def workload(self, queue, running):
        """A Workload, and what one pod of each of its pod sets requests."""
        self.count += 1
        sets, needs = zip(
            *(
                self.pod_set(name, running)
                for name in (["launcher", "workers"] if self.has("sets") else ["main"])
            ),
            strict=False,
        )
        w = kueue(
            "Workload",
            f"{'run' if running else 'job'}-{self.count}",
            queue.namespace,
            spec={"queueName": "main", "active": True, "priority": 0, "podSets": list(sets)},
        )
        w["metadata"] |= {
            "uid": f"{self.r.getrandbits(32):08x}",
            "creationTimestamp": ago(self.ages.pop()),
        }
        if self.with_priorities and self.chance(0.85):
            name = self.pick(
                ["idle", "low", "low", "normal", "normal", "high"]
                if running
                else ["low", "normal", "normal", "high", "high", "urgent"]
            )
            w["spec"] |= {
                "priority": PRIORITIES[name],
                "priorityClassRef": {
                    "group": "kueue.x-k8s.io",
                    "kind": "WorkloadPriorityClass",
                    "name": name,
                },
            }
        return w, needs

    def run(self, queue, share):
        """Adds a Workload that holds quota, if there is room for the one that is drawn."""
        w, needs = self.workload(queue, running=True)
        assignments, usage = [], collections.Counter()
        for pod_set, one in zip(w["spec"]["podSets"], needs, strict=False):
            flavors = {}
            for resources, names in queue.groups:
                flavors |= dict.fromkeys(
                    [r for r in resources if r in one or r == "pods"], self.pick(names)
                )
            amounts = {r: one.get(r, 1) * pod_set["count"] for r in flavors}
            usage.update({(flavors[r], r): amount for r, amount in amounts.items()})
            assignments.append(
                {
                    "name": pod_set["name"],
                    "count": pod_set["count"],
                    "flavors": flavors,
                    "resourceUsage": texts(amounts),
                }
            )
        queue.usage.update(usage)
        if not all(queue.within(key, share) for key in usage):
            queue.usage.subtract(usage)
            self.count -= 1
            return
        since = self.pick([60, 120, 300, self.r.randint(10, 590), self.r.randint(10, 590)])
        conditions = [
            condition(
                "QuotaReserved",
                "True",
                "QuotaReserved",
                f"Quota reserved in ClusterQueue {queue.name}",
                since,
            ),
            condition("Admitted", "True", "Admitted", "The workload is admitted", since),
            condition(
                "PodsReady",
                "True",
                "Started",
                "All pods reached readiness and the workload is running",
                since - 3,
            ),
        ]
        w["status"] = {
            "admission": {"clusterQueue": queue.name, "podSetAssignments": assignments},
            "conditions": conditions,
        }
        last, roll = w["spec"]["podSets"][-1], self.r.random()
        if roll < 0.04:
            conditions.append(
                condition("Finished", "True", "Succeeded", "Job finished successfully", 5)
            )
            queue.usage.subtract(usage)
        elif roll < 0.07 and self.preempting:
            message = (
                "Preempted to accommodate a workload (UID: gone, JobUID: "
                "gone) due to prioritization in the ClusterQueue"
            )
            conditions += [
                condition("Evicted", "True", "Preempted", message, 5),
                condition("Preempted", "True", "InClusterQueue", message, 5),
            ]
        elif last["count"] > 1 and roll > (0.6 if self.with_shapes else 0.95):
            w["status"]["reclaimablePods"] = [{"name": last["name"], "count": 1}]
        self.objects.append(w)

    def make_running(self):
        """Some queues take much more than others, so that they borrow.

        Now and then quota was cut after admission.
        """
        share = 1.3 if self.chance(0.04) else min(1, self.r.uniform(*self.odds["full"]) + 0.05)
        greed = [self.pick([1, 1, 3, 12]) for _ in self.queues]
        for _ in range(90):
            if self.count < self.odds["running"]:
                self.run(self.r.choices(self.queues, greed)[0], share)
        self.hunger = [13 - g for g in greed]

    def make_waiting(self):
        waiting = []
        for _ in range(self.number("waiting")):
            queue = self.r.choices(self.queues, self.hunger)[0]
            w, _ = self.workload(queue, running=False)
            if self.has("partial"):
                last = w["spec"]["podSets"][-1]
                last["count"] = self.pick([3, 4, 6, 8, 12, 20])
                last["minCount"] = self.r.randint(1, max(1, last["count"] // 2))
            if waiting and self.has("twins"):
                twin = self.pick(waiting)
                w["spec"], w["metadata"]["namespace"] = (
                    copy.deepcopy(twin["spec"]),
                    twin["metadata"]["namespace"],
                )
                if self.chance(0.3):
                    w["metadata"]["creationTimestamp"] = twin["metadata"]["creationTimestamp"]
            if self.has("history"):
                self.was_evicted(w)
            if self.chance(self.odds["broken"] * 0.4):
                self.hold_back(w)
            waiting.append(w)
        self.objects += waiting

    def was_evicted(self, w):
        since, name = (
            self.r.randint(20, 590),
            f"{w['metadata']['namespace']}/{w['metadata']['name']}",
        )
        kind = self.pick(["preempted", "timeout", "timeout", "backoff"])
        reason, message = (
            ("Preempted", "Preempted to accommodate a workload (UID: gone, JobUID: gone)")
            if kind == "preempted"
            else ("PodsReadyTimeout", f"Exceeded the PodsReady timeout {name}")
        )
        requeued = {
            "preempted": ("True", reason, message),
            "timeout": ("True", "BackoffFinished", "The workload backoff was finished"),
            "backoff": ("False", reason, message),
        }[kind]
        w["status"] = {
            "conditions": [
                condition("QuotaReserved", "False", "Pending", message, since),
                condition("Evicted", "True", reason, message, since),
                condition(
                    "Admitted", "False", "NoReservation", "The workload has no reservation", since
                ),
                condition("Requeued", *requeued, since),
            ]
        }
        if kind != "preempted":
            w["status"]["requeueState"] = {"count": 3} | (
                {"requeueAt": ago(-240)} if kind == "backoff" else {}
            )

    # What keeps a Workload from being tried at all

    def hold_back(self, w):
        roll = self.r.random()
        if roll < 0.45:
            w["spec"]["queueName"] = self.pick(
                ["mian", "user-queue", f"{w['metadata']['namespace']}-cq"]
            )
        elif roll < 0.8:
            w["spec"]["active"] = False
        elif w["spec"]["queueName"] == "main":
            w["metadata"]["annotations"] = {
                "kueue.x-k8s.io/admission-gated-by": "example.com/approval"
            }

    def break_queue(self, queue):
        how = self.pick(
            [
                "flavor",
                "flavor",
                "stop",
                "stop",
                "selector",
                "selector",
                "no selector",
                "stop local",
                "no queue",
            ]
        )
        if how == "flavor":
            flavors = self.pick(queue.spec["resourceGroups"])["flavors"]
            flavors += [
                flavors[0] | {"name": name}
                for name in self.some(["retired", "default"], 2)
                if not any(
                    f["name"] == name for g in queue.spec["resourceGroups"] for f in g["flavors"]
                )
            ]
        elif how == "stop":
            queue.spec["stopPolicy"] = self.pick(["Hold", "Hold", "HoldAndDrain"])
        elif how == "selector":
            expression = {
                "key": "kubernetes.io/metadata.name",
                "operator": self.pick(["In", "NotIn"]),
                "values": self.some(TEAMS, 3),
            }
            queue.spec["namespaceSelector"] = self.pick(
                [
                    {"matchLabels": {"team": self.pick(TEAMS[:3])}},
                    {"matchExpressions": [expression]},
                ]
            )
        elif how == "no selector":
            queue.spec.pop("namespaceSelector", None)
        elif how == "stop local":
            queue.local["spec"]["stopPolicy"] = self.pick(["Hold", "Hold", "HoldAndDrain"])
        else:
            self.objects.append(
                kueue(
                    "LocalQueue",
                    f"old-{len(self.objects)}",
                    queue.namespace,
                    spec={"clusterQueue": "cluster-queue", "stopPolicy": "None"},
                )
            )
            for w in self.objects[:-1]:
                if (
                    w["kind"] == "Workload"
                    and w["metadata"]["namespace"] == queue.namespace
                    and "status" not in w
                    and self.chance(0.7)
                ):
                    w["spec"]["queueName"] = self.objects[-1]["metadata"]["name"]

    def add_check(self, queue):
        name, state = f"{queue.namespace}-capacity", self.pick(["True"] * 4 + ["False", None])
        flavors = {"onFlavors": self.some(queue.groups[0][1], 1)} if self.chance(0.3) else {}
        queue.spec["admissionChecksStrategy"] = {"admissionChecks": [{"name": name} | flavors]}
        if state:
            active = condition(
                "Active", state, "Active" if state == "True" else "BadParametersRef", "", 30000
            )
            self.objects.append(
                kueue(
                    "AdmissionCheck",
                    name,
                    spec={"controllerName": "example.com/capacity"},
                    status={"conditions": [active]},
                )
            )

    def case(self):
        if self.has("fair"):
            both = ["LessThanOrEqualToFinalShare", "LessThanInitialShare"]
            self.config["fairSharing"] = {
                "preemptionStrategies": self.pick([both, both, both[:1], both[1:]])
            }
        self.make_flavors()
        self.make_cohorts()
        self.make_queues()
        if self.with_shapes:
            self.make_shapes()
        self.make_running()
        self.make_waiting()
        # A gated Workload in a queue that is out of order never comes to rest: Kueue writes the two
        # messages in turn.
        gated = {o["metadata"]["namespace"] for o in self.objects if "annotations" in o["metadata"]}
        for queue in [q for q in self.queues if q.namespace not in gated]:
            for _ in range(self.has("broken") * self.pick([1, 1, 1, 2])):
                self.break_queue(queue)
            if self.has("checks"):
                self.add_check(queue)
        used = {
            o["spec"]["priorityClassRef"]["name"]
            for o in self.objects
            if o["kind"] == "Workload" and "priorityClassRef" in o["spec"]
        }
        classes = [
            kueue("WorkloadPriorityClass", name, value=value)
            for name, value in PRIORITIES.items()
            if name in used
        ]
        return {"now": ago(0), "objects": classes + self.objects} | (
            {"config": self.config} if self.config else {}
        )


def case(family, seed, i):
    name = f"{family}/{seed}/{i}"
    return {"id": name, **Gen(name, FAMILIES[family]).case()}


def main(argv):
    if len(argv) != 3 or argv[0] not in FAMILIES:
        raise SystemExit(f"{__doc__}\nFAMILY is one of {' '.join(FAMILIES)}")
    for i in range(int(argv[2])):
        print(json.dumps(case(argv[0], argv[1], i), separators=(",", ":")))


if __name__ == "__main__":
    main(sys.argv[1:])
