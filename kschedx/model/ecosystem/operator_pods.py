"""What operators add to the fields of their custom resources when they make pods.

That includes the labels of roles, and the node rules that do not come from the resource.
The versions are those named in `operators.py`, which has the fields themselves.

Overrides in a resource are merged as its operator does.

A TaskRun without `computeResources` counts the sum of `taskSpec.steps` and `stepSpecs`. Each
component of an InferenceService counts its `model` and `containers`, and has at least one pod. A
CephCluster has at most one mon and one mgr on a node, unless `allowMultiplePerNode` is set, and its
OSDs are those of `storageClassDeviceSets` and those on nodes. An MPI launcher that also trains is
taken for a pod of a TrainJob's job `node`.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, Literal

from kschedx.base.record import Record, field, replace
from kschedx.model.ecosystem.compared_operators import COMPARED
from kschedx.model.ecosystem.operators import (
    DEVICE_SETS,
    MIN_SCALE,
    OWNER_KINDS,
    STORAGE_NODES,
    TOLERATIONS,
    VM_CPU_COUNTS,
    VM_DOMAIN,
)

NODE_ROLES: Final = "node.roles"
_TIERS: Final = ("data_cold", "data_content", "data_frozen", "data_hot", "data_warm")
_DEFAULT: Final = ("data", *_TIERS, "ingest", "master", "ml", "remote_cluster_client", "transform")


class RoleLabels(Record):
    """The labels, each "true" or "false", with which an operator marks the roles of a pod."""

    key: str
    """The pattern of a label's key."""
    roles: tuple[str, ...]
    default: tuple[str, ...] | None = None
    """The roles if the resource states none; None if they are then unknown."""

    def labels(self, stated: Any) -> dict[str, str]:
        """Return the labels for a value that `only_roles` returned."""
        roles = stated[NODE_ROLES] if isinstance(stated, dict) else stated
        roles = self.default if roles is None else roles
        if roles is None:
            return {}
        return {self.key.format(role): str(role in roles).lower() for role in self.roles}


ECK_ROLES: Final = RoleLabels(
    "elasticsearch.k8s.elastic.co/node-{}", (*_DEFAULT, "voting_only"), _DEFAULT
)
STRIMZI_ROLES: Final = RoleLabels("strimzi.io/{}-role", ("broker", "controller"))
ROLES: Final = (*ECK_ROLES.roles, *STRIMZI_ROLES.roles)


def only_roles(value: Any) -> Any:
    """Reduce a list of roles, or Elasticsearch's settings, to the known roles.

    Raises ValueError for any other value.
    """
    if isinstance(value, dict):
        return {NODE_ROLES: only_roles(_node_roles(value))}
    if not isinstance(value, list):
        raise ValueError("not a list of roles")
    return [role for role in ROLES if role in value]


def _node_roles(config: Mapping[str, Any]) -> Any:
    nested = config.get("node")
    flat = (
        {f"node.{key}": value for key, value in nested.items()} if isinstance(nested, dict) else {}
    )
    flat |= config
    stated = flat.get(NODE_ROLES)
    if stated is not None:
        return stated.replace(",", " ").split() if isinstance(stated, str) else stated
    # Before Elasticsearch 7.9, each role had a flag.
    flags = {role: f"node.{'data' if role in _TIERS else role}" for role in ECK_ROLES.roles}
    return [r for r, key in flags.items() if str(flat.get(key, r in _DEFAULT)).lower() == "true"]


Amounts = Mapping[str, Mapping[str, str]]


class GeneratedAntiAffinity(Record):
    """The fields from which an operator generates an anti-affinity term among its pods."""

    enabled: str
    type: str
    """The field that decides whether the term is required or preferred."""
    topology_key: str
    selects: tuple[str, ...]
    """The keys of the labels in the term's selector."""
    required: tuple[str | bool | None, ...] = ("required",)
    """The values of `type` with which the term is required."""
    in_every_pod: bool = True
    """Whether a running pod shows the term. Rook drops it once it has chosen a mon's node."""


class ZoneRule(Record):
    """The field for which an operator requires a label of the nodes, such as that of their zone."""

    field: str
    key: str
    """The field with the label's key. The default is the usual label of zones."""
    values: str = ""
    spreads_by: tuple[str, ...] = ()
    """The keys of the labels that a generated spread constraint selects."""


class Formula(Record):
    """A note on how a request is computed from a field, so that nobody copies its number there."""

    amount: str
    """The start of the requested resource's name."""
    note: str
    fields: tuple[str, ...] = ("",)
    """The ends of the fields that the note is about. By default it is about all."""


class PodRules(Record):
    """How the pods of one kind of custom resource are named, labelled and counted.

    In texts, {name} is the resource's name, {part} that of a set of pods such as a node set, and
    {whole} that of the resource which this one is a part of. Paths are relative to `spec`.
    """

    container: str = ""
    """The container that gets the resource's `resources`."""
    prefix: str = "{name}"
    """The pods' names without their number."""
    first_number: int = 0
    labels: Mapping[str, str] = field(default_factory=dict)
    """The labels that the operator sets, and that affinity or spread rules commonly select."""
    roles: RoleLabels | None = None
    part_label: str = ""
    """The key in `labels` that tells the sets of pods apart."""
    other_label: str = ""
    """The key of a label that shows that a pod belongs to another set."""
    tied_to: Literal["", "selected nodes", "disks"] = ""
    """What decides the nodes of the pods, if the scheduler does not."""
    part_names: Mapping[str, str] = field(default_factory=dict)
    """The name of each set whose field has another name."""
    replicas: Mapping[str, int] = field(default_factory=dict)
    """The number of pods if the resource states none, by the field of the set.

    Otherwise it is 1.
    """
    at_least: tuple[str | int, ...] = ()
    """The fields or numbers that raise the number of pods, such as an autoscaler's minimum."""
    at_most: str = ""
    doubled_by: str = ""
    """The flag that gives each pod a standby."""
    times: str = ""
    """The field that multiplies the number of pods, such as Prometheus's shards."""
    times_at_most: str = ""
    may_keep_shards: bool = False
    default_resources: Amounts = field(default_factory=dict)
    adds_container: bool = False
    """Whether the operator adds `container`, so that all stated containers are sidecars."""
    resources_in_pod_spec: bool = False
    """Whether a fix puts resources into the embedded pod spec, which older operators need."""
    pod_spec_overrides: bool = False
    """Whether its embedded pod spec or containers are a strategic merge patch of other fields."""
    has_default_toleration: bool = False
    """Whether a resource without tolerations gets one from the operator's configuration."""
    memory_floor: str = ""
    """The field with a size of PostgreSQL, below which the webhook refuses a memory request."""
    checks_limits: bool = False
    """Whether the webhook refuses a request above its limit."""
    choices: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """The only values that the API server or the webhook accepts, by field."""
    needs_a_replica: bool = False
    zones: ZoneRule | None = None
    empty_resources_count: bool = False
    """Whether `resources: {}` means no requests, and not `default_resources`."""
    amounts: Mapping[str, str] = field(default_factory=dict)
    """The fields from which requests are computed, each with the start of its resource's name."""
    formulas: tuple[Formula, ...] = ()
    memory_overhead: str = ""
    """The field whose size is added to the memory of `amounts`."""
    device: str = ""
    """The field with the `name` and the `quantity` of an extended resource."""
    steps: tuple[str, ...] = ()
    """The `other_paths` whose items are containers, unless the pod has resources as a whole."""
    anti_affinity: GeneratedAntiAffinity | None = None
    shared_part: str = ""
    """The set that has no pods, and whose settings apply to all other sets."""
    unshared_by: str = ""
    """The flag with which `shared_part` does not apply."""
    inherits: tuple[str, ...] = ()
    """The parts or `other_paths` whose settings apply to the set, unless it has its own."""
    optional: tuple[str, ...] = ()
    """The sets that have no pods if their field is absent."""
    of_part: Mapping[str, PodRules] = field(default_factory=dict)
    """The rules of each set that has its own, by its field."""
    child: tuple[str, str, str] | None = None
    """The resource that owns the pods on behalf of this one: its group, its kind, and a pattern for
    the rest of its name.
    """
    own_template: str = ""
    """The field without which a part inherits the placement of its whole."""
    idle: tuple[tuple[str, str | bool | None], ...] = ()
    """The fields and values with which the resource has no pods."""
    suspended: tuple[tuple[str, str | bool], ...] = ()
    """The fields and values with which it has no pods until someone resumes it."""
    not_modelled: tuple[str, ...] = ()
    """The fields with which the pods cannot be derived from the resource."""
    left_out: str = ""
    """The pods that are not derived, for the user."""

    def default_of(self, setting: str, in_pod: Any) -> Any:
        """Return the part of a pod's setting that is lost as soon as the resource states it."""
        first = (in_pod or [])[:1] if self.has_default_toleration and setting == TOLERATIONS else []
        return [
            toleration
            for toleration in first
            if not toleration.get("key", "").startswith(_BUILT_IN)
        ] or None


_NAME: Final = "app.kubernetes.io/name"
_INSTANCE: Final = "app.kubernetes.io/instance"
_MANAGED_BY: Final = "app.kubernetes.io/managed-by"
_ECK: Final = "elasticsearch.k8s.elastic.co"
_BUILT_IN: Final = "node.kubernetes.io/"
_RACK: Final = ZoneRule("kafka.rack.topologyKey", "kafka.rack.topologyKey")
_ZONES: Final = "nodeSets[NAME].zoneAwareness"
_SUSPENDED: Final = (("suspend", True),)
_KAFKA: Final = {
    _NAME: "kafka",
    _INSTANCE: "{whole}",
    _MANAGED_BY: "strimzi-cluster-operator",
    "app.kubernetes.io/part-of": "strimzi-{whole}",
    "strimzi.io/cluster": "{whole}",
    "strimzi.io/component-type": "kafka",
    "strimzi.io/kind": "Kafka",
    "strimzi.io/name": "{whole}-kafka",
}


def _monitoring(program: str, times: str = "") -> PodRules:
    labels = {
        _NAME: program,
        _INSTANCE: "{name}",
        _MANAGED_BY: "prometheus-operator",
        program: "{name}",
    }
    labels |= {"operator.prometheus.io/name": "{name}"} if program == "prometheus" else {}
    return PodRules(
        program,
        f"{program}-{{name}}",
        labels=labels,
        times=times,
        may_keep_shards=True,
        pod_spec_overrides=True,
    )


def _ray(kind: str, not_modelled: tuple[str, ...] = ()) -> PodRules:
    group = OWNER_KINDS["ray.io", kind].placeholder
    root = group.partition("(")[0]
    return PodRules(
        prefix="{name}-{part}",
        labels={"ray.io/cluster": "{name}", "ray.io/group": "{part}"},
        part_label="ray.io/group",
        part_names={f"{root}headGroupSpec": "headgroup"},
        replicas={f"{root}workerGroupSpecs": 0},
        at_least=(f"{group}.minReplicas",),
        at_most=f"{group}.maxReplicas",
        times=f"{group}.numOfHosts",
        child=("ray.io", "RayCluster", "(-raycluster)?-[a-z0-9]{5}") if root else None,
        suspended=(*_SUSPENDED, (f"{group}.suspend", True)),
        not_modelled=not_modelled,
        left_out="workers that Ray's autoscaler adds"
        + (", and its submitter" if kind == "RayJob" else ""),
    )


def _ceph_daemon(daemon: str, label: str) -> PodRules:
    labels = {"app": f"rook-ceph-{daemon}", label: "{name}"}
    return PodRules(daemon, f"rook-ceph-{daemon}-{{name}}", labels=labels, at_least=(1,))


_CEPH: Final = PodRules(
    prefix="rook-ceph-{part}",
    labels={"app": "rook-ceph-{part}"},
    part_label="app",
    replicas={"mon": 3},
    shared_part="all",
    idle=(("external.enable", True),),
    left_out=(
        "daemons other than mon, mgr and OSDs, the number of disks, and resources by device class"
    ),
)
_OSDS: Final = replace(
    _CEPH,
    container="osd",
    prefix="rook-ceph-osd-{part}",
    labels={"app": "rook-ceph-osd", "ceph.rook.io/DeviceSet": "{part}"},
    part_label="ceph.rook.io/DeviceSet",
    unshared_by="storage.onlyApplyOSDPlacement",
    inherits=("",),
)
_ALL_NODES: Final = "storage.useAllNodes"
_OSDS_ON_ANY_NODE: Final = replace(
    _OSDS,
    prefix="rook-ceph-osd",
    labels={"app": "rook-ceph-osd"},
    part_label="app",
    other_label=_OSDS.part_label,
    tied_to="disks",
    inherits=(),
    idle=(*_CEPH.idle, (_ALL_NODES, False), (_ALL_NODES, None)),
)
_OSDS_ON_ONE_NODE: Final = replace(
    _OSDS_ON_ANY_NODE,
    prefix="rook-ceph-osd-on-{part}",
    inherits=("osd",),
    idle=(*_CEPH.idle, (_ALL_NODES, True)),
)
_WORKFLOW: Final = PodRules(
    "main",
    "{name}-{part}",
    labels={"workflows.argoproj.io/workflow": "{name}"},
    suspended=_SUSPENDED,
    left_out="steps that run at the same time, hooks and the controller's defaults",
)

POD_RULES: Final[Mapping[tuple[str, str], PodRules]] = {
    (_ECK, "Elasticsearch"): PodRules(
        "elasticsearch",
        "{name}-es-{part}",
        labels={
            "common.k8s.elastic.co/type": "elasticsearch",
            f"{_ECK}/cluster-name": "{name}",
            f"{_ECK}/statefulset-name": "{name}-es-{part}",
        },
        part_label=f"{_ECK}/statefulset-name",
        roles=ECK_ROLES,
        resources_in_pod_spec=True,
        zones=ZoneRule(
            _ZONES,
            f"{_ZONES}.topologyKey",
            f"{_ZONES}.zones",
            (f"{_ECK}/cluster-name", f"{_ECK}/statefulset-name"),
        ),
        replicas={"nodeSets": 0},
        default_resources={"requests": {"memory": "2Gi"}, "limits": {"memory": "2Gi"}},
    ),
    ("kafka.strimzi.io", "Kafka"): PodRules(
        "kafka",
        "{name}-kafka",
        labels=_KAFKA,
        part_label="strimzi.io/name",
        replicas={"": 0},
        zones=_RACK,
        left_out="its entity operator, exporter and Cruise Control",
    ),
    ("kafka.strimzi.io", "KafkaNodePool"): PodRules(
        "kafka",
        "{whole}-{name}",
        labels={**_KAFKA, "strimzi.io/pool-name": "{name}"},
        part_label="strimzi.io/pool-name",
        roles=STRIMZI_ROLES,
        own_template="template.pod",
        zones=_RACK,
    ),
    ("postgresql.cnpg.io", "Cluster"): PodRules(
        "postgres",
        first_number=1,
        memory_floor="postgresql.parameters.shared_buffers",
        checks_limits=True,
        choices={
            "affinity.podAntiAffinityType": ("preferred", "required", ""),
            "primaryUpdateMethod": ("restart", "switchover"),
            "primaryUpdateStrategy": ("unsupervised", "supervised"),
        },
        needs_a_replica=True,
        labels={
            _NAME: "postgresql",
            _INSTANCE: "{name}",
            _MANAGED_BY: "cloudnative-pg",
            "app.kubernetes.io/component": "database",
            "cnpg.io/cluster": "{name}",
            "cnpg.io/podRole": "instance",
        },
        anti_affinity=GeneratedAntiAffinity(
            "affinity.enablePodAntiAffinity",
            "affinity.podAntiAffinityType",
            "affinity.topologyKey",
            ("cnpg.io/cluster", "cnpg.io/podRole"),
        ),
    ),
    ("acid.zalan.do", "postgresql"): PodRules(
        "postgres",
        labels={"application": "spilo", "cluster-name": "{name}"},
        has_default_toleration=True,
        adds_container=True,
        left_out="its connection pooler and its backups",
    ),
    ("monitoring.coreos.com", "Prometheus"): _monitoring("prometheus", times="shards"),
    ("monitoring.coreos.com", "Alertmanager"): _monitoring("alertmanager"),
    ("rabbitmq.com", "RabbitmqCluster"): PodRules(
        "rabbitmq",
        "{name}-server",
        labels={
            _NAME: "{name}",
            "app.kubernetes.io/component": "rabbitmq",
            "app.kubernetes.io/part-of": "rabbitmq",
        },
        default_resources={
            "requests": {"cpu": "1", "memory": "2Gi"},
            "limits": {"cpu": "2", "memory": "2Gi"},
        },
        empty_resources_count=True,
        pod_spec_overrides=True,
    ),
    ("apps.kruise.io", "DaemonSet"): PodRules(tied_to="selected nodes"),
    ("ray.io", "RayCluster"): _ray("RayCluster"),
    ("ray.io", "RayJob"): _ray("RayJob", not_modelled=("clusterSelector",)),
    ("ray.io", "RayService"): _ray("RayService"),
    ("jobset.x-k8s.io", "JobSet"): PodRules(
        prefix="{name}-{part}",
        labels={
            "jobset.sigs.k8s.io/jobset-name": "{name}",
            "jobset.sigs.k8s.io/replicatedjob-name": "{part}",
        },
        part_label="jobset.sigs.k8s.io/replicatedjob-name",
        times="replicatedJobs[NAME].template.spec.parallelism",
        times_at_most="replicatedJobs[NAME].template.spec.completions",
        suspended=_SUSPENDED,
        not_modelled=("replicatedJobs[NAME].dependsOn",),
    ),
    ("serving.knative.dev", "Service"): PodRules(
        "user-container",
        labels={"serving.knative.dev/service": "{name}"},
        at_least=MIN_SCALE,
        left_out="replicas beyond its minimum, and whether Knative's flags allow its fields",
    ),
    ("serving.kserve.io", "InferenceService"): PodRules(
        "kserve-container",
        "{name}-{part}",
        labels={"serving.kserve.io/inferenceservice": "{name}", "component": "{part}"},
        part_label="component",
        at_least=(1,),
        optional=("transformer", "explainer"),
        left_out="its runtime, its workers, and resources outside of model and containers",
    ),
    ("actions.github.com", "AutoscalingRunnerSet"): PodRules(
        "runner",
        labels={"actions.github.com/scale-set-name": "{name}"},
        at_least=(1,),
        left_out="runners beyond its minimum",
    ),
    ("ceph.rook.io", "CephCluster"): replace(
        _CEPH,
        anti_affinity=GeneratedAntiAffinity(
            "", "DAEMON.allowMultiplePerNode", "", ("app",), (None, False), in_every_pod=False
        ),
        of_part={DEVICE_SETS: _OSDS, "osd": _OSDS_ON_ANY_NODE, STORAGE_NODES: _OSDS_ON_ONE_NODE},
    ),
    ("ceph.rook.io", "CephFilesystem"): replace(
        _ceph_daemon("mds", "rook_file_system"), doubled_by="metadataServer.activeStandby"
    ),
    ("ceph.rook.io", "CephObjectStore"): replace(
        _ceph_daemon("rgw", "rook_object_store"), idle=(("gateway.externalRgwEndpoints", True),)
    ),
    ("sparkoperator.k8s.io", "SparkApplication"): PodRules(
        prefix="{name}-{part}",
        labels={"sparkoperator.k8s.io/app-name": "{name}", "spark-role": "{part}"},
        part_label="spark-role",
        amounts={
            "(driver or executor).cores": "cpu",
            "(driver or executor).coreRequest": "cpu",
            "(driver or executor).memory": "memory",
        },
        formulas=(
            Formula("cpu", "for a fraction of a cpu, set coreRequest instead", (".cores",)),
            Formula(
                "memory",
                "set a lower value there: the request is memory plus memoryOverhead, "
                "which is by default 10% or more. Spark writes 1Gi as 1g, and 1Mi as 1m",
            ),
        ),
        memory_overhead="(driver or executor).memoryOverhead",
        device="(driver or executor).gpu",
        inherits=("",),
        suspended=_SUSPENDED,
        not_modelled=("(driver or executor).template", "batchScheduler"),
        left_out="the default memory overhead, and sparkConf",
    ),
    ("kubevirt.io", "VirtualMachine"): PodRules(
        "compute",
        "virt-launcher-{name}",
        labels={"kubevirt.io": "virt-launcher", "vm.kubevirt.io/name": "{name}"},
        suspended=(("running", False), ("runStrategy", "Halted")),
        amounts={
            **dict.fromkeys(VM_CPU_COUNTS, "cpu"),
            f"{VM_DOMAIN}.memory.guest": "memory",
            f"{VM_DOMAIN}.memory.hugepages.pageSize": "hugepages-",
        },
        formulas=(
            Formula(
                "cpu",
                "do not copy that number: the request is cores x sockets x threads with dedicated "
                "CPUs, and otherwise by default a tenth of that",
                (*VM_CPU_COUNTS, VM_DOMAIN),
            ),
            Formula(
                "memory",
                "set a lower value there: the request includes KubeVirt's overhead",
            ),
            Formula(
                "hugepages-", "the request is the size of the machine's memory, not that of a page"
            ),
        ),
        not_modelled=("instancetype",),
        left_out="its overhead and devices, and KubeVirt's settings for overcommit",
    ),
    ("tekton.dev", "TaskRun"): PodRules(
        labels={"tekton.dev/taskRun": "{name}"},
        steps=("taskSpec.steps[name]", "stepSpecs[name]"),
        left_out="the Task that it refers to, its step template and its sidecars",
    ),
    ("argoproj.io", "Workflow"): _WORKFLOW,
    ("argoproj.io", "CronWorkflow"): _WORKFLOW,
    ("trainer.kubeflow.org", "TrainJob"): PodRules(
        "node",
        "{name}-node-0",
        labels={
            "jobset.sigs.k8s.io/jobset-name": "{name}",
            "jobset.sigs.k8s.io/replicatedjob-name": "node",
        },
        child=("jobset.x-k8s.io", "JobSet", ""),
        suspended=_SUSPENDED,
        left_out="the placement rules and other pods of its runtime",
    ),
}
"""The rules for each kind whose pods `check` derives, by (API group, kind)."""

DATA_ON_NODE: Final = frozenset({("app", "rook-ceph-mon"), ("app", "rook-ceph-osd")})
"""The labels of pods that their operator may tie to the node with their data."""

OPERATOR_LABELS: Final = frozenset(
    key for rules in (*POD_RULES.values(), _OSDS) for key in rules.labels if "/" in key
)
"""The label keys in the operators' own domains. Redaction keeps them."""

COMPARED_PODS: Final[Mapping[tuple[str, str], tuple[str, ...]]] = {
    **dict.fromkeys(COMPARED, ()),
    ("acid.zalan.do", "postgresql"): ("application=spilo",),
    ("ceph.rook.io", "CephCluster"): ("app=rook-ceph-mon", "app=rook-ceph-mgr"),
    ("ceph.rook.io", "CephFilesystem"): ("app=rook-ceph-mds",),
    ("ceph.rook.io", "CephObjectStore"): ("app=rook-ceph-rgw",),
    ("jobset.x-k8s.io", "JobSet"): (),
    ("kafka.strimzi.io", "Kafka"): ("strimzi.io/component-type=kafka",),
    ("kafka.strimzi.io", "KafkaNodePool"): (),
}
"""The kinds of which all fields for node rules are read, so that a missing rule is really missing.

If that holds only for some of a kind's pods, the value has their labels, of which one must match.
"""

OWN_SELECTORS: Final[Mapping[tuple[str, str], Mapping[str, str]]] = {
    ("ceph.rook.io", "CephCluster"): {
        "kubernetes.io/hostname": "Rook adds it to keep the daemon on its node."
    },
}
"""The keys that an operator adds to a nodeSelector by itself, each with a sentence on why."""
