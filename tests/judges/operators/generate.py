"""Random custom resources that use every field of their CRDs which affects scheduling."""

from __future__ import annotations

import json
import random
from collections.abc import Callable, Mapping
from typing import Any, Final

Raw = dict[str, Any]
NAME: Final = "x"
NAMESPACE: Final = "app"
HOST: Final = "kubernetes.io/hostname"
ZONE: Final = "topology.kubernetes.io/zone"
REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution"
PREFERRED: Final = "preferredDuringSchedulingIgnoredDuringExecution"
PRIORITIES: Final = {"normal": 100, "high": 1000}
RUNTIME: Final = "sandbox"
ECK: Final = "elasticsearch.k8s.elastic.co"
RARELY: Final = 0.04
_WHOLE: Final = ("resources", "nodeAffinity", "podAffinity", "podAntiAffinity", "config")


def stated(**fields: Any) -> Raw:
    """The fields that have a value."""
    return {
        key: value for key, value in fields.items() if value is not None and value not in ({}, [])
    }


class Draw(random.Random):
    """Draws the parts of a pod spec. Each method may return nothing."""

    pod_labels: Raw
    """Labels of the resource's own pods."""

    def maybe(self, chance: float, *values: Any) -> Any:
        return self.choice(values) if self.random() < chance else None

    def some(self, chance: float, *values: Any) -> list[Any]:
        return [value for value in values if self.random() < chance]

    def resources(
        self, chance: float = 0.8, *, small: bool = False, more: tuple[str, ...] = ()
    ) -> Raw:
        amounts = {
            "cpu": ("50m", "200m", "300m") if small else ("500m", "1", "1500m", "2", "4"),
            "memory": ("32Mi", "128Mi", "300Mi") if small else ("512Mi", "1Gi", "3Gi", "8Gi"),
            "ephemeral-storage": ("1Gi", "10Gi"),
            "hugepages-2Mi": ("256Mi", "1Gi"),
            "nvidia.com/gpu": ("1", "2"),
        }
        sides: Raw = {"requests": {}, "limits": {}}
        names = [*self.some(0.85, "cpu", "memory"), *self.some(0.12, *more)]
        for name in names if self.random() < chance else ():
            low = self.randrange(len(amounts[name]))
            can_differ = name in ("cpu", "memory", "ephemeral-storage")
            high = self.randrange(low, len(amounts[name])) if can_differ else low
            which = self.choice(("both", "both", "requests", "limits"))
            if which != "limits":
                sides["requests"][name] = amounts[name][low]
            if which != "requests" or not can_differ:
                sides["limits"][name] = amounts[name][high]
        return stated(**sides)

    def main_resources(self, chance: float = 0.8) -> Raw:
        more = ("ephemeral-storage", "hugepages-2Mi", "nvidia.com/gpu")
        return self.resources(chance, more=more)

    def container(self, name: str, *, small: bool = True) -> Raw:
        return stated(
            name=name, image=f"example.com/{name}:1", resources=self.resources(small=small)
        )

    def helpers(self, chance: float = 0.2) -> list[Raw]:
        return self.some(chance, self.container("exporter"), self.container("backup"))

    def inits(self, chance: float = 0.15) -> list[Raw]:
        sidecar = {**self.container("proxy"), "restartPolicy": "Always"}
        return self.some(chance, self.container("restore", small=False), sidecar)

    def selector(self, chance: float = 0.4) -> Raw:
        return dict(self.some(chance, ("disk", "ssd"), ("pool", "db")))

    def tolerations(self, chance: float = 0.3) -> list[Raw]:
        return self.some(
            chance,
            {"key": "db", "operator": "Exists", "effect": "NoSchedule"},
            {"key": "team", "operator": "Equal", "value": "data"},
        )

    def node_affinity(self, chance: float = 0.4) -> Raw:
        def term() -> Raw:
            tests = (
                {"key": ZONE, "operator": "In", "values": self.choice((["a"], ["a", "b"]))},
                {"key": "disk", "operator": "In", "values": ["ssd"]},
                {"key": "pool", "operator": "Exists"},
            )
            return {"matchExpressions": self.sample(tests, self.choice((1, 1, 2)))}

        terms = {"nodeSelectorTerms": [term() for _ in range(self.choice((1, 1, 2)))]}
        wish = [{"weight": 10, "preference": term()}]
        return stated(**{REQUIRED: self.maybe(chance, terms), PREFERRED: self.maybe(0.15, wish)})

    def pod_terms(self, chance: float, *labels: Raw) -> Raw:
        def term() -> Raw:
            selector = {"matchLabels": self.choice(labels)}
            return {"topologyKey": self.choice((HOST, HOST, ZONE)), "labelSelector": selector}

        wish = [{"weight": 10, "podAffinityTerm": term()}]
        return stated(**{REQUIRED: self.maybe(chance, [term()]), PREFERRED: self.maybe(0.1, wish)})

    def attraction(self, chance: float = 0.2) -> Raw:
        return self.pod_terms(chance, {"app": "cache"})

    def repulsion(self, chance: float = 0.3) -> Raw:
        others = dict.fromkeys(self.pod_labels, "batch")
        return self.pod_terms(
            chance, *[self.pod_labels, self.pod_labels, others] * 3, {"tier": "data"}
        )

    def affinity(self, share: float = 1) -> Raw:
        affinity = stated(
            nodeAffinity=self.node_affinity(),
            podAffinity=self.attraction(),
            podAntiAffinity=self.repulsion(),
        )
        return affinity if self.random() < share else {}

    def spread(self, chance: float = 0.2) -> list[Raw]:
        return [
            stated(
                maxSkew=1,
                topologyKey=key,
                whenUnsatisfiable=how,
                labelSelector={"matchLabels": self.pod_labels},
                minDomains=self.maybe(0.15 if how == "DoNotSchedule" else 0, 4),
                nodeTaintsPolicy=self.maybe(0.1, "Honor"),
            )
            for key in self.some(chance, ZONE, HOST)
            for how in [self.choice(("DoNotSchedule", "DoNotSchedule", "ScheduleAnyway"))]
        ]

    def priority(self) -> Any:
        return self.maybe(0.2, "normal")

    def scheduler(self) -> Any:
        return self.maybe(RARELY, "default-scheduler", "other-scheduler")

    def labels(self) -> Raw:
        return stated(labels=self.maybe(0.3, {"tier": "data"}))

    def placement(self, share: float = 1) -> Raw:
        return stated(
            nodeSelector=self.selector(),
            tolerations=self.tolerations(0.3 * share),
            affinity=self.affinity(share),
            topologySpreadConstraints=self.spread(),
            priorityClassName=self.priority(),
            schedulerName=self.scheduler(),
        )

    def pod_spec(self, containers: list[Raw], share: float = 1) -> Raw:
        return self.placement(share) | stated(
            containers=containers,
            initContainers=self.inits(),
            runtimeClassName=self.maybe(RARELY, RUNTIME),
            hostNetwork=self.maybe(RARELY, True),
            resources=self.maybe(RARELY, {"requests": {"cpu": "12", "memory": "24Gi"}}),
        )


def cloudnative_pg(draw: Draw) -> Raw:
    draw.pod_labels = {"cnpg.io/cluster": NAME}
    affinity = stated(
        enablePodAntiAffinity=draw.maybe(0.3, True, False),
        podAntiAffinityType=draw.maybe(0.6, "required", "required", "preferred"),
        topologyKey=draw.maybe(0.4, ZONE, HOST),
        nodeSelector=draw.selector(),
        tolerations=draw.tolerations(),
        nodeAffinity=draw.node_affinity(),
        additionalPodAffinity=draw.attraction(),
        additionalPodAntiAffinity=draw.repulsion(0.2),
    )
    patch = [{"op": "add", "path": "/spec/nodeSelector", "value": {"pool": "db"}}]
    plugin = {"name": "barman-cloud.cloudnative-pg.io"}
    return stated(
        annotations=draw.maybe(RARELY, {"cnpg.io/podPatch": json.dumps(patch)}),
        instances=draw.randint(1, 4),
        storage={"size": "1Gi"},
        resources=draw.main_resources(),
        affinity=affinity,
        topologySpreadConstraints=draw.spread(),
        priorityClassName=draw.priority(),
        schedulerName=draw.scheduler(),
        inheritedMetadata=draw.labels(),
        plugins=draw.maybe(RARELY, [plugin]),
        postgresql=draw.maybe(
            0.3, *({"parameters": {"shared_buffers": size}} for size in ("256MB", "900MB", "7GB"))
        ),
    )


def zalando(draw: Draw) -> Raw:
    draw.pod_labels = {"cluster-name": NAME}
    return stated(
        teamId="data",
        postgresql={"version": "17"},
        volume={"size": "1Gi"},
        numberOfInstances=draw.randint(1, 4),
        resources=draw.resources(more=("hugepages-2Mi",)),
        tolerations=draw.tolerations(),
        nodeAffinity=draw.node_affinity(),
        podPriorityClassName=draw.priority(),
        pod_priority_class_name=draw.maybe(RARELY, "high"),
        schedulerName=draw.scheduler(),
        sidecars=draw.helpers(),
        initContainers=draw.inits(),
        init_containers=draw.inits(RARELY / 2),
    )


def rabbitmq(draw: Draw) -> Raw:
    draw.pod_labels = {"app.kubernetes.io/name": NAME}
    main = stated(name="rabbitmq", resources=draw.main_resources())
    spec = draw.pod_spec([*draw.some(0.4, main), *draw.helpers()], share=0.5)
    setup = stated(name="setup-container", resources=draw.resources(small=True))
    spec |= stated(initContainers=[*draw.some(0.1, setup), *spec.get("initContainers", ())])
    template = stated(metadata=draw.labels(), spec=draw.maybe(0.6, {"containers": [], **spec}))
    override = stated(template=template, replicas=draw.maybe(RARELY, 2))
    no_spread = {"rabbitmq.com/disable-default-topology-spread-constraints": "true"}
    return stated(
        annotations=draw.maybe(RARELY, no_spread),
        image="rabbitmq:4.1",
        replicas=draw.maybe(0.9, 1, 3, 5),
        resources=draw.main_resources(0.7),
        tolerations=draw.tolerations(),
        affinity=draw.affinity(),
        override=stated(statefulSet=stated(spec=override)),
    ) | (draw.maybe(RARELY, {"resources": {}}) or {})


def _monitoring(draw: Draw, program: str) -> Raw:
    draw.pod_labels = {"app.kubernetes.io/name": program}
    main = stated(name=program, resources=draw.main_resources())
    reloader = stated(name="config-reloader", resources=draw.resources(small=True))
    return draw.placement() | stated(
        replicas=draw.maybe(0.9, 1, 2, 3),
        resources=draw.main_resources(),
        containers=[*draw.some(0.25, main, reloader), *draw.helpers()],
        initContainers=draw.inits(),
        podMetadata=draw.labels(),
        hostNetwork=draw.maybe(RARELY, True),
    )


def prometheus(draw: Draw) -> Raw:
    spec = _monitoring(draw, "prometheus")
    for rule in spec.get("topologySpreadConstraints", ()):
        rule |= stated(additionalLabelSelectors=draw.maybe(0.15, "OnResource", "OnShard"))
    by_zone = {
        "shards": 2,
        "shardingStrategy": {"mode": "Topology", "topology": {"values": ["a", "b"]}},
    }
    thanos = stated(version="v0.39.0", resources=draw.resources(small=True))
    spec |= stated(shards=draw.maybe(0.25, 1, 2, 3), thanos=draw.maybe(0.2, thanos))
    return spec | (draw.maybe(RARELY, by_zone) or {})


def eck(draw: Draw) -> Raw:
    def node_set(name: str, roles: Any) -> Raw:
        draw.pod_labels = draw.choice(
            (
                {f"{ECK}/cluster-name": NAME},
                {f"{ECK}/statefulset-name": f"{NAME}-es-{name}"},
                {f"{ECK}/node-master": "true"},
            )
        )
        main = stated(name="elasticsearch", resources=draw.main_resources())
        spec = draw.pod_spec([*draw.some(0.7, main), *draw.helpers()])
        aware = {"zoneAwareness": stated(zones=draw.maybe(0.5, ["a", "b"]), topologyKey=key)}
        return stated(
            name=name,
            count=draw.randint(1, 3),
            config=roles and {"node.roles": roles},
            resources=draw.resources(0.25),
            podTemplate=draw.maybe(0.9, stated(metadata=draw.labels(), spec=spec)),
        ) | (draw.maybe(0.12, aware) or {})

    key = draw.maybe(0.2, "pool")
    sets = [node_set("main", draw.maybe(0.5, ["master"], ["master", "data"]))]
    return {"version": "9.1.0", "nodeSets": sets + draw.some(0.5, node_set("hot", ["data_hot"]))}


def kuberay(draw: Draw) -> Raw:
    def group(name: str) -> Raw:
        draw.pod_labels = draw.choice(
            ({"ray.io/cluster": NAME}, {"ray.io/group": name}, {"ray.io/node-type": "worker"})
        )
        main = stated(name="ray", image="rayproject/ray:2.50.0", resources=draw.main_resources())
        template = stated(metadata=draw.labels(), spec=draw.pod_spec([main, *draw.helpers()]))
        settings = stated(
            labels=draw.maybe(0.1, {"tier": "data"}), resources=draw.maybe(0.1, {"cpu": "2"})
        )
        return {"rayStartParams": {}, "template": template, **settings}

    def workers(name: str) -> Raw:
        return group(name) | stated(
            groupName=name,
            replicas=draw.maybe(0.9, 0, 1, 2, 5),
            minReplicas=draw.maybe(0.5, 0, 1, 2),
            maxReplicas=draw.maybe(0.5, 2, 4),
            numOfHosts=draw.maybe(0.2, 1, 2),
            suspend=draw.maybe(RARELY, True),
        )

    collector = {"collectorOptions": {"image": "example.com/collector:1"}}
    return stated(
        rayVersion="2.50.0",
        headGroupSpec=group("headgroup"),
        workerGroupSpecs=[workers(name) for name in draw.some(0.7, "cpu", "gpu")],
        enableInTreeAutoscaling=draw.maybe(0.3, True, True, False),
        autoscalerOptions=draw.maybe(0.2, stated(resources=draw.resources(small=True))),
        historyServerOptions=draw.maybe(RARELY, collector),
    )


KINDS: Final[Mapping[str, tuple[str, str, Callable[[Draw], Raw]]]] = {
    "Cluster": ("cloudnative-pg", "postgresql.cnpg.io/v1", cloudnative_pg),
    "postgresql": ("zalando", "acid.zalan.do/v1", zalando),
    "RabbitmqCluster": ("rabbitmq", "rabbitmq.com/v1beta1", rabbitmq),
    "Prometheus": ("prometheus", "monitoring.coreos.com/v1", prometheus),
    "Alertmanager": (
        "prometheus",
        "monitoring.coreos.com/v1",
        lambda draw: _monitoring(draw, "alertmanager"),
    ),
    "Elasticsearch": ("eck", f"{ECK}/v1", eck),
    "RayCluster": ("kuberay", "ray.io/v1", kuberay),
}
"""For each kind, its operator, its API version, and what draws its spec and annotations."""


def manifests(kind: str, seed: str) -> tuple[Raw, Raw]:
    """A resource, and the same one with some fields drawn again."""
    draw = Draw(f"{kind}/{seed}")
    _, api_version, generate = KINDS[kind]
    first = generate(draw)

    def manifest(fields: Raw) -> Raw:
        metadata = stated(name=NAME, namespace=NAMESPACE, annotations=fields.get("annotations"))
        spec = {key: value for key, value in fields.items() if key != "annotations"}
        return {"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec}

    return manifest(first), manifest(_mixed(draw, first, generate(draw)))


def _mixed(draw: Draw, old: Raw, new: Raw) -> Raw:
    mixed = {}
    for key in sorted({*old, *new}):
        was, now = old.get(key), new.get(key)
        if key in ("nodeSets", "workerGroupSpecs") and was and now:
            names = ("name", "groupName")
            mixed[key] = [
                _mixed(draw, first, other | {name: first[name] for name in names if name in first})
                for first, other in zip(was, now * 2, strict=False)
            ]
        elif isinstance(was, dict) and isinstance(now, dict) and key not in _WHOLE:
            mixed[key] = _mixed(draw, was, now)
        else:
            mixed[key] = now if draw.random() < 0.25 else was
    return {key: value for key, value in mixed.items() if value is not None}


ZALANDO_SETTINGS: Final = (
    {"toleration": "key:postgres,operator:Exists,effect:NoSchedule"},
    {"node_readiness_label": "disk:ssd", "node_readiness_label_merge": "AND"},
    {"enable_pod_antiaffinity": "true", "pod_priority_class_name": "normal"},
)


def configuration(kind: str) -> dict[str, str]:
    """The operator's own settings, which kschedx cannot see."""
    if kind == "postgresql":  # as in its chart and its manifests
        defaults = {
            "cpu_request": "100m",
            "memory_request": "100Mi",
            "cpu_limit": "1",
            "memory_limit": "500Mi",
        }
        shipped = {f"default_{key}": value for key, value in defaults.items()}
        return shipped | {"min_cpu_limit": "250m", "min_memory_limit": "250Mi"}
    if KINDS[kind][0] == "prometheus":  # as in the chart kube-prometheus-stack
        return {"config-reloader-cpu": "0", "config-reloader-memory": "0"}
    return {}
