"""A table of how each operator names, labels and counts the pods of its custom resources.

With it, `check` derives the pods of a manifest before any exists. A CloudNativePG Cluster "pg" with
3 instances, for example, gets the pods pg-1 to pg-3, which prefer different nodes. In texts, {name}
is the resource's name, {part} that of one set of its pods, and {whole} that of a parent resource.
`pod_rules.py` explains the fields of an entry. `operators.py` has the paths of the pods' settings
in each kind, and names the versions of the operators. In `inherits_from_parts` and
`default_replicas`, the part "" is the resource's spec itself. In `no_pods_when` and
`required_type_values`, the value None stands for an absent field.

Some kinds are modelled in a particular way:
- A TaskRun without `computeResources` counts the sum of `taskSpec.steps` and `stepSpecs`.
- Each component of an InferenceService counts its `model` and `containers`, and has at least one
  pod.
- A CephCluster has at most one mon and one mgr on a node, unless `allowMultiplePerNode` is set. Its
  OSDs are those of `storageClassDeviceSets` and those on nodes.
- In a TrainJob, an MPI launcher that also trains is taken for a pod of the job `node`.
"""

from collections.abc import Mapping
from typing import Final

from kschedx.base.record import replace
from kschedx.model.ecosystem.compared_operators import COMPARED_OPERATORS
from kschedx.model.ecosystem.operator_roles import ECK_ROLES, STRIMZI_ROLES
from kschedx.model.ecosystem.operators import (
    DEVICE_SETS,
    MIN_SCALE,
    OWNER_KINDS,
    STORAGE_NODES,
    VM_CPU_COUNTS,
    VM_DOMAIN,
)
from kschedx.model.ecosystem.pod_rules import Formula, GeneratedAntiAffinity, PodRules, ZoneRule

_NAME: Final = "app.kubernetes.io/name"
_INSTANCE: Final = "app.kubernetes.io/instance"
_MANAGED_BY: Final = "app.kubernetes.io/managed-by"
_ECK: Final = "elasticsearch.k8s.elastic.co"
_RACK: Final = ZoneRule(
    enabling_path="kafka.rack.topologyKey", label_key_path="kafka.rack.topologyKey"
)
_ZONES: Final = "nodeSets[NAME].zoneAwareness"
_SUSPENDED: Final = (("suspend", True),)
_KAFKA_LABELS: Final = frozendict() | {
    _NAME: "kafka",
    _INSTANCE: "{whole}",
    _MANAGED_BY: "strimzi-cluster-operator",
    "app.kubernetes.io/part-of": "strimzi-{whole}",
    "strimzi.io/cluster": "{whole}",
    "strimzi.io/component-type": "kafka",
    "strimzi.io/kind": "Kafka",
    "strimzi.io/name": "{whole}-kafka",
}


def _monitoring_rules(program: str, times: str = "") -> PodRules:
    """Return the rules for a kind of the Prometheus operator, whose container is `program`."""
    labels = {
        _NAME: program,
        _INSTANCE: "{name}",
        _MANAGED_BY: "prometheus-operator",
        program: "{name}",
    }
    if program == "prometheus":
        labels["operator.prometheus.io/name"] = "{name}"
    return PodRules(
        main_container_name=program,
        name_prefix=f"{program}-{{name}}",
        labels=labels,
        multiplier_path=times,
        may_keep_shards=True,
        pod_spec_overrides=True,
    )


def _ray_rules(kind: str, not_modelled: tuple[str, ...] = ()) -> PodRules:
    """Return the rules for a kind of KubeRay."""
    group = OWNER_KINDS["ray.io", kind].placeholder
    # The path of the embedded RayCluster, such as "rayClusterSpec."; empty in a RayCluster itself.
    root = group.partition("(")[0]
    return PodRules(
        name_prefix="{name}-{part}",
        labels={"ray.io/cluster": "{name}", "ray.io/group": "{part}"},
        part_label="ray.io/group",
        part_names={f"{root}headGroupSpec": "headgroup"},
        default_replicas={f"{root}workerGroupSpecs": 0},
        min_replicas_sources=(f"{group}.minReplicas",),
        max_replicas_path=f"{group}.maxReplicas",
        multiplier_path=f"{group}.numOfHosts",
        child_resource=("ray.io", "RayCluster", "(-raycluster)?-[a-z0-9]{5}") if root else None,
        suspended_when=(*_SUSPENDED, (f"{group}.suspend", True)),
        unmodelled_paths=not_modelled,
        omission_text="workers that Ray's autoscaler adds"
        + (", and its submitter" if kind == "RayJob" else ""),
    )


def _ceph_daemon_rules(daemon: str, label: str) -> PodRules:
    """Return the rules for a kind of Rook with one type of daemon. `label` names the resource."""
    labels = {"app": f"rook-ceph-{daemon}", label: "{name}"}
    return PodRules(
        main_container_name=daemon,
        name_prefix=f"rook-ceph-{daemon}-{{name}}",
        labels=labels,
        min_replicas_sources=(1,),
    )


_CEPH: Final = PodRules(
    name_prefix="rook-ceph-{part}",
    labels={"app": "rook-ceph-{part}"},
    part_label="app",
    default_replicas={"mon": 3},
    shared_part="all",
    no_pods_when=(("external.enable", True),),
    omission_text=(
        "daemons other than mon, mgr and OSDs, the number of disks, and resources by device class"
    ),
)
_OSDS: Final = replace(
    _CEPH,
    main_container_name="osd",
    name_prefix="rook-ceph-osd-{part}",
    labels={"app": "rook-ceph-osd", "ceph.rook.io/DeviceSet": "{part}"},
    part_label="ceph.rook.io/DeviceSet",
    skip_shared_part_path="storage.onlyApplyOSDPlacement",
    inherits_from_parts=("",),
)
"""The OSDs of one of a CephCluster's `storageClassDeviceSets`."""
_ALL_NODES: Final = "storage.useAllNodes"
_OSDS_ON_ANY_NODE: Final = replace(
    _OSDS,
    name_prefix="rook-ceph-osd",
    labels={"app": "rook-ceph-osd"},
    part_label="app",
    other_part_label=_OSDS.part_label,
    tied_to="disks",
    inherits_from_parts=(),
    no_pods_when=(*_CEPH.no_pods_when, (_ALL_NODES, False), (_ALL_NODES, None)),
)
"""The OSDs on local disks, if `storage.useAllNodes` is true."""
_OSDS_ON_ONE_NODE: Final = replace(
    _OSDS_ON_ANY_NODE,
    name_prefix="rook-ceph-osd-on-{part}",
    inherits_from_parts=("osd",),
    no_pods_when=(*_CEPH.no_pods_when, (_ALL_NODES, True)),
)
"""The OSDs on the local disks of one entry of `storage.nodes`."""
_WORKFLOW: Final = PodRules(
    main_container_name="main",
    name_prefix="{name}-{part}",
    labels={"workflows.argoproj.io/workflow": "{name}"},
    suspended_when=_SUSPENDED,
    omission_text="steps that run at the same time, hooks and the controller's defaults",
)

POD_RULES: Final[Mapping[tuple[str, str], PodRules]] = frozendict() | {
    (_ECK, "Elasticsearch"): PodRules(
        main_container_name="elasticsearch",
        name_prefix="{name}-es-{part}",
        labels={
            "common.k8s.elastic.co/type": "elasticsearch",
            f"{_ECK}/cluster-name": "{name}",
            f"{_ECK}/statefulset-name": "{name}-es-{part}",
        },
        part_label=f"{_ECK}/statefulset-name",
        roles=ECK_ROLES,
        resources_in_pod_spec=True,
        zones=ZoneRule(
            enabling_path=_ZONES,
            label_key_path=f"{_ZONES}.topologyKey",
            zones_path=f"{_ZONES}.zones",
            spread_label_keys=(f"{_ECK}/cluster-name", f"{_ECK}/statefulset-name"),
        ),
        default_replicas={"nodeSets": 0},
        default_resources={"requests": {"memory": "2Gi"}, "limits": {"memory": "2Gi"}},
    ),
    ("kafka.strimzi.io", "Kafka"): PodRules(
        main_container_name="kafka",
        name_prefix="{name}-kafka",
        labels=_KAFKA_LABELS,
        part_label="strimzi.io/name",
        default_replicas={"": 0},
        zones=_RACK,
        omission_text="its entity operator, exporter and Cruise Control",
    ),
    ("kafka.strimzi.io", "KafkaNodePool"): PodRules(
        main_container_name="kafka",
        name_prefix="{whole}-{name}",
        labels={**_KAFKA_LABELS, "strimzi.io/pool-name": "{name}"},
        part_label="strimzi.io/pool-name",
        roles=STRIMZI_ROLES,
        own_template_path="template.pod",
        zones=_RACK,
    ),
    ("postgresql.cnpg.io", "Cluster"): PodRules(
        main_container_name="postgres",
        first_ordinal=1,
        memory_floor_path="postgresql.parameters.shared_buffers",
        checks_limits=True,
        allowed_values={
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
            enabled_path="affinity.enablePodAntiAffinity",
            type_path="affinity.podAntiAffinityType",
            topology_key_path="affinity.topologyKey",
            selector_label_keys=("cnpg.io/cluster", "cnpg.io/podRole"),
        ),
    ),
    ("acid.zalan.do", "postgresql"): PodRules(
        main_container_name="postgres",
        labels={"application": "spilo", "cluster-name": "{name}"},
        has_default_toleration=True,
        adds_container=True,
        omission_text="its connection pooler and its backups",
    ),
    ("monitoring.coreos.com", "Prometheus"): _monitoring_rules("prometheus", times="shards"),
    ("monitoring.coreos.com", "Alertmanager"): _monitoring_rules("alertmanager"),
    ("rabbitmq.com", "RabbitmqCluster"): PodRules(
        main_container_name="rabbitmq",
        name_prefix="{name}-server",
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
    ("apps.kruise.io", "DaemonSet"): PodRules(tied_to="nodes"),
    ("ray.io", "RayCluster"): _ray_rules("RayCluster"),
    ("ray.io", "RayJob"): _ray_rules("RayJob", not_modelled=("clusterSelector",)),
    ("ray.io", "RayService"): _ray_rules("RayService"),
    ("jobset.x-k8s.io", "JobSet"): PodRules(
        name_prefix="{name}-{part}",
        labels={
            "jobset.sigs.k8s.io/jobset-name": "{name}",
            "jobset.sigs.k8s.io/replicatedjob-name": "{part}",
        },
        part_label="jobset.sigs.k8s.io/replicatedjob-name",
        multiplier_path="replicatedJobs[NAME].template.spec.parallelism",
        max_multiplier_path="replicatedJobs[NAME].template.spec.completions",
        suspended_when=_SUSPENDED,
        unmodelled_paths=("replicatedJobs[NAME].dependsOn",),
    ),
    ("serving.knative.dev", "Service"): PodRules(
        main_container_name="user-container",
        labels={"serving.knative.dev/service": "{name}"},
        min_replicas_sources=MIN_SCALE,
        omission_text="replicas beyond its minimum, and whether Knative's flags allow its fields",
    ),
    ("serving.kserve.io", "InferenceService"): PodRules(
        main_container_name="kserve-container",
        name_prefix="{name}-{part}",
        labels={"serving.kserve.io/inferenceservice": "{name}", "component": "{part}"},
        part_label="component",
        min_replicas_sources=(1,),
        optional_parts=("transformer", "explainer"),
        omission_text="its runtime, its workers, and resources outside of model and containers",
    ),
    ("actions.github.com", "AutoscalingRunnerSet"): PodRules(
        main_container_name="runner",
        labels={"actions.github.com/scale-set-name": "{name}"},
        min_replicas_sources=(1,),
        omission_text="runners beyond its minimum",
    ),
    ("ceph.rook.io", "CephCluster"): replace(
        _CEPH,
        anti_affinity=GeneratedAntiAffinity(
            enabled_path="",
            type_path="DAEMON.allowMultiplePerNode",
            topology_key_path="",
            selector_label_keys=("app",),
            required_type_values=(None, False),
            in_every_pod=False,
        ),
        rules_by_part={
            DEVICE_SETS: _OSDS,
            "osd": _OSDS_ON_ANY_NODE,
            STORAGE_NODES: _OSDS_ON_ONE_NODE,
        },
    ),
    ("ceph.rook.io", "CephFilesystem"): replace(
        _ceph_daemon_rules("mds", "rook_file_system"),
        standby_flag_path="metadataServer.activeStandby",
    ),
    ("ceph.rook.io", "CephObjectStore"): replace(
        _ceph_daemon_rules("rgw", "rook_object_store"),
        no_pods_when=(("gateway.externalRgwEndpoints", True),),
    ),
    ("sparkoperator.k8s.io", "SparkApplication"): PodRules(
        name_prefix="{name}-{part}",
        labels={"sparkoperator.k8s.io/app-name": "{name}", "spark-role": "{part}"},
        part_label="spark-role",
        request_paths={
            "(driver or executor).cores": "cpu",
            "(driver or executor).coreRequest": "cpu",
            "(driver or executor).memory": "memory",
        },
        formula_notes=(
            Formula("cpu", "for a fraction of a cpu, set coreRequest instead", (".cores",)),
            Formula(
                "memory",
                "set a lower value there: the request is memory plus memoryOverhead, "
                "which is by default 10% or more. Spark writes 1Gi as 1g, and 1Mi as 1m",
            ),
        ),
        memory_overhead_path="(driver or executor).memoryOverhead",
        device_path="(driver or executor).gpu",
        inherits_from_parts=("",),
        suspended_when=_SUSPENDED,
        unmodelled_paths=("(driver or executor).template", "batchScheduler"),
        omission_text="the default memory overhead, and sparkConf",
    ),
    ("kubevirt.io", "VirtualMachine"): PodRules(
        main_container_name="compute",
        name_prefix="virt-launcher-{name}",
        labels={"kubevirt.io": "virt-launcher", "vm.kubevirt.io/name": "{name}"},
        suspended_when=(("running", False), ("runStrategy", "Halted")),
        request_paths={
            **dict.fromkeys(VM_CPU_COUNTS, "cpu"),
            f"{VM_DOMAIN}.memory.guest": "memory",
            f"{VM_DOMAIN}.memory.hugepages.pageSize": "hugepages-",
        },
        formula_notes=(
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
        unmodelled_paths=("instancetype",),
        omission_text="its overhead and devices, and KubeVirt's settings for overcommit",
    ),
    ("tekton.dev", "TaskRun"): PodRules(
        labels={"tekton.dev/taskRun": "{name}"},
        step_list_paths=("taskSpec.steps[name]", "stepSpecs[name]"),
        omission_text="the Task that it refers to, its step template and its sidecars",
    ),
    ("argoproj.io", "Workflow"): _WORKFLOW,
    ("argoproj.io", "CronWorkflow"): _WORKFLOW,
    ("trainer.kubeflow.org", "TrainJob"): PodRules(
        main_container_name="node",
        name_prefix="{name}-node-0",
        labels={
            "jobset.sigs.k8s.io/jobset-name": "{name}",
            "jobset.sigs.k8s.io/replicatedjob-name": "node",
        },
        child_resource=("jobset.x-k8s.io", "JobSet", ""),
        suspended_when=_SUSPENDED,
        omission_text="the placement rules and other pods of its runtime",
    ),
}
"""The rules for each kind whose pods `check` derives, by (API group, kind)."""

DATA_ON_NODE_LABELS: Final = frozenset({("app", "rook-ceph-mon"), ("app", "rook-ceph-osd")})
"""The labels, as (key, value), of pods that an operator may tie to the node with their data."""

OPERATOR_LABELS: Final = frozenset(
    key for rules in (*POD_RULES.values(), _OSDS) for key in rules.labels if "/" in key
)
"""The operators' label keys that have a domain. A redacted snapshot keeps them readable."""

COMPARED_PODS: Final[Mapping[tuple[str, str], tuple[str, ...]]] = frozendict() | {
    **dict.fromkeys(COMPARED_OPERATORS, ()),
    ("acid.zalan.do", "postgresql"): ("application=spilo",),
    ("ceph.rook.io", "CephCluster"): ("app=rook-ceph-mon", "app=rook-ceph-mgr"),
    ("ceph.rook.io", "CephFilesystem"): ("app=rook-ceph-mds",),
    ("ceph.rook.io", "CephObjectStore"): ("app=rook-ceph-rgw",),
    ("jobset.x-k8s.io", "JobSet"): (),
    ("kafka.strimzi.io", "Kafka"): ("strimzi.io/component-type=kafka",),
    ("kafka.strimzi.io", "KafkaNodePool"): (),
}
"""The kinds for which kschedx reads every field that holds a node selector or node affinity.

So if a pod has a rule that those fields lack, the resource really does not state the rule. An empty
value means that this holds for all pods of the kind. Otherwise it holds only for the pods that have
one of the listed labels.
"""

OWN_SELECTORS: Final[Mapping[tuple[str, str], Mapping[str, str]]] = frozendict() | {
    ("ceph.rook.io", "CephCluster"): {
        "kubernetes.io/hostname": "Rook adds it to keep the daemon on its node."
    },
}
"""The keys that an operator adds to a nodeSelector by itself, each with a sentence on why."""
