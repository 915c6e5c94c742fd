"""Families of clusters: each covers the branches of a few plugins, and has a little of the rest."""

from typing import Final

from tests.judges.kube_scheduler.branches import pods, storage
from tests.judges.kube_scheduler.branches.nodes import node
from tests.judges.kube_scheduler.branches.profiles import configuration
from tests.judges.kube_scheduler.branches.terms import (
    CROWDED,
    NAMESPACE_LABELS,
    NAMESPACES,
    POD_LABELS,
    labels,
    selector,
)
from tests.judges.kube_scheduler.generate.cases import Drawn, Family
from tests.judges.kube_scheduler.generate.draw import Draw, Object

OFTEN: Final = 0.85
RARELY: Final = 0.08
TOPICS: Final = {
    "amounts": ("odd", "resized"),
    "selection": ("chosen", "ports"),
    "spreading": ("spread", "owned"),
    "neighbours": ("neighbours",),
    "claims": ("claims",),
    "disks": ("disks", "claims"),
    "victims": ("victims", "nominated"),
    "crowds": ("victims", "spread", "neighbours"),
    "contested": ("victims", "nominated", "ports", "claims", "disks"),
    "profiles": ("profile", "odd"),
    "everything": (),
}
"""Family, without "branches-" -> the ingredients that nearly all of its cases have."""


class Cluster:
    """A cluster in the making, with the pod to schedule."""

    def __init__(self, draw: Draw, topics: tuple[str, ...]) -> None:
        self.draw = draw
        rest = 0.2 if not topics else RARELY
        every = {each for its in TOPICS.values() for each in its}
        self.topics = {
            each for each in sorted(every) if draw.chance(OFTEN if each in topics else rest)
        }
        self.nodes = [f"node-{i}" for i in range(draw.pick((1, 2, 3, 4, 5, 6, 8)))]
        self.claims: dict[str, list[str]] = {}
        self.objects: list[Object] = []

    def add_namespaces(self) -> None:
        for name in NAMESPACES:
            its = {"kubernetes.io/metadata.name": name} | labels(self.draw, NAMESPACE_LABELS)
            made = {"metadata": {"name": name, "labels": its}, "status": {"phase": "Active"}}
            self.objects.append({"apiVersion": "v1", "kind": "Namespace", **made})

    def add_storage(self) -> None:
        draw = self.draw
        self.objects += storage.backing(draw, self.nodes)
        for namespace in NAMESPACES[:2]:
            self.claims[namespace] = [f"data-{i}" for i in range(draw.whole(2, 4))]
            for name in self.claims[namespace]:
                self.objects += storage.claim(draw, namespace, name, self.nodes)
        volumes = [each for each in self.objects if each["kind"] == "PersistentVolume"]
        for i, each in enumerate(draw.some(volumes, 0.25)):
            node_name = draw.pick(self.nodes)
            name = each["metadata"]["name"]
            self.objects.append(storage.attachment(draw, f"csi-{i}", name, node_name))

    def flavour(self, each: Object, share: float) -> None:
        """Give a pod what the cluster's topics have."""
        draw, namespace = self.draw, each["metadata"]["namespace"]
        wants = [topic for topic in sorted(self.topics) if draw.chance(share)]
        if "odd" in wants:
            pods.ask_oddly(draw, each)
        if "chosen" in wants:
            pods.choose_nodes(draw, each, self.nodes)
        if "ports" in wants:
            pods.open_ports(draw, each)
        if "spread" in wants:
            pods.spread(draw, each)
        if "neighbours" in wants:
            pods.choose_neighbours(draw, each)
        if "disks" in wants:
            for i in range(draw.whole(1, 2)):
                each["spec"]["volumes"].append({"name": f"disk-{i}", **storage.disk(draw)})
        if "claims" in wants:
            names = self.claims.get(namespace, [])
            chosen = draw.sample(names, min(len(names), draw.pick((1, 1, 2, 3))))
            storage.mount(each, [*chosen, *draw.some(["no-such-claim", *chosen], 0.03)])
            if draw.chance(0.15):
                self.objects += storage.ephemeral(draw, each, self.nodes)

    def add_running(self) -> None:
        draw = self.draw
        priorities = ("", "batch", "standard") if "victims" in self.topics else ("",)
        most = 7 if "victims" in self.topics else 4
        minute = 0
        for node_name in self.nodes:
            for i in range(draw.whole(0, most)):
                minute += draw.whole(1, 600)
                name = f"{node_name}-{i}"
                each = pods.pod(draw, draw.pick(CROWDED), name, priorities=priorities)
                self.flavour(each, 0.45)
                if "victims" in self.topics:
                    each["spec"]["containers"][0]["resources"] = {
                        "requests": {"cpu": draw.pick(("200m", "500m", "900m"))}
                    }
                pods.place(draw, each, node_name if draw.chance(0.99) else "gone", minute)
                if "resized" in self.topics and draw.chance(0.5):
                    pods.resize(draw, each)
                self.objects.append(each)

    def add_waiting(self) -> None:
        """Pods that wait for room, some with a node that the scheduler holds for them."""
        draw = self.draw
        for i in range(draw.whole(1, 3)):
            priorities = ("batch", "standard", "urgent", "system-cluster-critical")
            each = pods.pod(draw, draw.pick(CROWDED), f"waiting-{i}", priorities=priorities)
            self.flavour(each, 0.3)
            if draw.chance(0.85):
                each["status"]["nominatedNodeName"] = draw.pick([*self.nodes, "gone"])
            if draw.chance(0.1):
                each["spec"]["schedulerName"] = "volcano"
            if draw.chance(0.1):
                each["spec"]["schedulingGates"] = [{"name": "example.com/quota"}]
            self.objects.append(each)

    def add_budgets(self) -> None:
        draw = self.draw
        for i in range(draw.whole(0, 3)):
            spec: Object = {draw.pick(("minAvailable", "maxUnavailable")): draw.pick((1, "50%"))}
            if draw.chance(0.95):
                spec["selector"] = {} if draw.chance(0.1) else selector(draw, POD_LABELS)
            status: Object = {
                "disruptionsAllowed": draw.pick((0, 0, 1, 2)),
                "currentHealthy": 3,
                "desiredHealthy": 2,
                "expectedPods": 3,
            }
            if draw.chance(0.2):
                name = f"{draw.pick(self.nodes)}-{draw.whole(0, 2)}"
                status["disruptedPods"] = {name: "2026-03-01T09:00:00Z"}
            meta = {"name": f"budget-{i}", "namespace": draw.pick(NAMESPACES)}
            self.objects.append(
                {
                    "apiVersion": "policy/v1",
                    "kind": "PodDisruptionBudget",
                    "metadata": meta,
                    "spec": spec,
                    "status": status,
                }
            )

    def let_victims_stop(self, node_name: str) -> None:
        """Pods that the scheduler has evicted for the target may still be there."""
        for each in self.objects:
            its = each["kind"] == "Pod" and each["spec"].get("nodeName") == node_name
            if its and self.draw.chance(0.2):
                pods.stop(each, "PreemptionByScheduler")

    def add_target(self) -> None:
        draw = self.draw
        priorities = ("urgent", "standard", "system-node-critical")
        each = pods.pod(
            draw,
            draw.pick(CROWDED),
            "target",
            priorities=priorities if "victims" in self.topics else ("", "standard"),
        )
        self.flavour(each, 0.9)
        if "owned" in self.topics:
            self.objects += pods.give_owner(draw, each)
            if draw.chance(0.7):
                each["spec"].pop("topologySpreadConstraints", None)
        if "victims" in self.topics:
            each["spec"]["containers"][0]["resources"] = {
                "requests": {"cpu": draw.pick(("1", "1900m", "3")), "memory": "100Mi"}
            }
            if draw.chance(0.1):
                each["spec"]["preemptionPolicy"] = "Never"
        if "nominated" in self.topics and draw.chance(0.4):
            each["status"]["nominatedNodeName"] = draw.pick([*self.nodes, "gone"])
            self.let_victims_stop(each["status"]["nominatedNodeName"])
        if draw.chance(0.02):
            each["spec"]["schedulingGates"] = [{"name": "a"}, {"name": "b"}]
        self.objects.append(each)


def _family(topics: tuple[str, ...]) -> Family:
    def make(draw: Draw) -> Drawn:
        cluster = Cluster(draw, topics)
        cluster.add_namespaces()
        if cluster.topics & {"claims", "disks"}:
            cluster.add_storage()
        small = "victims" in cluster.topics or draw.chance(0.5)
        closed = 0.5 if "chosen" in cluster.topics else 0.1
        cluster.objects += [node(draw, name, small=small, closed=closed) for name in cluster.nodes]
        cluster.add_running()
        if "nominated" in cluster.topics:
            cluster.add_waiting()
        if "victims" in cluster.topics:
            cluster.add_budgets()
        cluster.add_target()
        chosen = configuration(draw, cluster.nodes) if "profile" in cluster.topics else None
        return Drawn(cluster.objects, chosen)

    return make


BRANCH_FAMILIES: Final[dict[str, Family]] = {
    f"branches-{name}": _family(topics) for name, topics in TOPICS.items()
}
