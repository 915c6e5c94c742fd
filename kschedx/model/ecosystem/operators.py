"""A table of the custom resources that own pods, with the fields that configure those pods.

A pod that an operator creates must be changed in its custom resource. For example, a Pending pod of
CloudNativePG gets a toleration through `spec.affinity.tolerations` of its Cluster. `OWNER_KINDS`
has one `OwnerKind` with such paths for each kind. Fixes use it to name the right field, and a
snapshot uses it to decide which fields of the resource to keep.

In an entry, `setting_paths` has the paths that advice names, and `exact_paths` has those to read
where the two differ. An empty path there means that the setting is not read. In `other_paths`, the
key "" is the spec itself. A kind with `is_read_from_cluster=False` is not listed from a live
cluster.

The fields were read from the CRDs of these versions: Argo Rollouts 1.10, OpenKruise 1.9, Strimzi
1.2, CloudNativePG 1.30, Zalando's operator 2.0, ECK 3.5, the Prometheus operator 0.93, RabbitMQ's
operator 2.22, Rook 1.20, KubeRay 1.7, the Spark operator 2.5, JobSet 0.12, Trainer 2.3,
LeaderWorkerSet 0.10, Knative 1.23, KServe 0.20, KubeVirt 1.9, Argo Workflows 4.1, Tekton 1.15 and
Actions Runner Controller 0.14.
"""

from collections.abc import Mapping
from typing import Final

from kschedx.model.ecosystem.change_effects import TakesEffect
from kschedx.model.ecosystem.owner_kind import (
    ANTI_AFFINITY,
    CONTAINERS,
    INIT_CONTAINERS,
    LABELS,
    NODE_AFFINITY,
    PLACEMENT,
    POD_AFFINITY,
    POD_SPEC,
    PRIORITY_CLASS,
    REPLICAS,
    RESOURCES,
    SCHEDULER,
    SELECTOR,
    SPREAD,
    STANDALONE_POD_FIELDS,
    TOLERATIONS,
    OwnerKind,
    Pause,
    Scalar,
)

NO_SCALE_DOWN: Final = "its operator refuses to scale down, and then applies no other change"
"""The clause for the user if a change lowers the replicas of a kind without `can_scale_down`."""


def _placement_paths(prefix: str, *, without: tuple[str, ...] = ()) -> dict[str, str]:
    """Map each placement setting, such as "tolerations", to `prefix` plus its usual field name."""
    return {name: f"{prefix}{name}" for name in PLACEMENT if name not in without}


_KSERVE_COMPONENT: Final = frozendict() | {
    **_placement_paths(""),
    CONTAINERS: CONTAINERS,
    REPLICAS: "minReplicas",
    LABELS: LABELS,
}
"""The paths of the settings below one component of a KServe InferenceService."""
_TEMPLATE_SPEC: Final = "template.spec"
_REPLICAS_FIELD: Final = frozendict() | {REPLICAS: REPLICAS}
_LIKE_A_DEPLOYMENT: Final = OwnerKind(
    _TEMPLATE_SPEC, _REPLICAS_FIELD, takes_effect=TakesEffect.BY_ITSELF
)
_RAY_GROUP: Final = "(headGroupSpec or workerGroupSpecs[NAME])"
_SPARK_ROLE: Final = "(driver or executor)"
_SUSPEND_FIELD: Final = frozendict() | {"suspend": Scalar.FLAG}
_IMAGE_AND_VERSION: Final = frozendict() | {"image": Scalar.IMAGE, "version": Scalar.VERSION}
_TEKTON_RESOURCES: Final = frozendict() | {RESOURCES: "computeResources"}

# Paths in a CephCluster of Rook.
DEVICE_SETS: Final = "storage.storageClassDeviceSets"
STORAGE_NODES: Final = "storage.nodes"
DEVICE_CLASS_RESOURCES: Final = "resources.osd-*"

# Paths in a VirtualMachine of KubeVirt.
VM_DOMAIN: Final = "template.spec.domain"
VM_CPU_COUNTS: Final = tuple(f"{VM_DOMAIN}.cpu.{name}" for name in ("threads", "sockets", "cores"))

MIN_SCALE: Final = tuple(
    rf"template.metadata.annotations.autoscaling\.knative\.dev/{key}"
    for key in ("min-scale", "minScale")
)
"""The paths of both spellings of the annotation with a Knative Service's minimum of replicas."""
TRAINER_PATCHES: Final = frozendict() | {
    "runtimePatches[].trainingRuntimeSpec.template.spec.replicatedJobs[name]": (
        "template.spec.template.spec."
    ),
    "podTemplateOverrides[]": "spec.",  # Trainer 2.1
    "podSpecOverrides[]": "",  # Trainer 2.0
}
"""The lists in which a TrainJob patches its runtime, each with the path to an item's pod spec."""
WORKFLOW_TEMPLATE_TYPES: Final = (
    *("container", "containerSet", "steps", "dag", "script"),
    *("resource", "data", "suspend", "http", "plugin"),
)
"""The fields that give a template of an Argo Workflow its type. The first that is set decides."""
WORKFLOW_CALLS: Final = ("steps[][]", "dag.tasks[]")
"""The lists in which a template of an Argo Workflow calls other templates."""
WORKFLOW_CONTAINERS: Final = ("sidecars[name]", "initContainers[name]")
"""The lists in which a template of a Workflow has containers besides its main one."""
WORKFLOW_UNMODELLED: Final = ("podSpecPatch", "schedulerName", "podResources", "resourceClaims")
"""The fields of a Workflow or of its templates that affect scheduling, and are not modelled."""
WORKFLOW_DEFAULTS: Final = tuple(
    f"templateDefaults.{name}"
    for name in (
        *(*WORKFLOW_UNMODELLED, SELECTOR, TOLERATIONS, "affinity", PRIORITY_CLASS),
        *("container.resources", "script.resources", "sidecars", "initContainers", "daemon"),
    )
)
"""The fields of a Workflow's `templateDefaults` that affect scheduling, and are not modelled."""


def _ray_kind(resource: str, root: str = "", **settings: Scalar) -> OwnerKind:
    """Return the entry for a kind that has the spec of a RayCluster at the path `root`."""
    group = f"{root}{_RAY_GROUP}"
    counts = ("minReplicas", "maxReplicas", "numOfHosts")
    return OwnerKind(
        f"{group}.template.spec",
        plural_and_version=resource,
        is_read_from_cluster=False,
        placeholder=group,
        part_paths=(f"{root}headGroupSpec", f"{root}workerGroupSpecs[groupName]"),
        exact_paths={REPLICAS: f"{group}.replicas", LABELS: f"{group}.template.metadata.labels"},
        extra_fields={
            **_SUSPEND_FIELD,
            f"{group}.suspend": Scalar.FLAG,
            **{f"{group}.{name}": Scalar.NUMBER for name in counts},
            **settings,
        },
    )


def _prometheus_kind(resource: str, short: str, **settings: Scalar) -> OwnerKind:
    """Return the entry for a kind of the Prometheus operator."""
    return OwnerKind(
        setting_paths={**_placement_paths(""), RESOURCES: RESOURCES, **_REPLICAS_FIELD},
        plural_and_version=resource,
        short_names=(short,),
        exact_paths={
            LABELS: "podMetadata.labels",
            **{name: name for name in STANDALONE_POD_FIELDS},
        },
        extra_fields={**_IMAGE_AND_VERSION, "paused": Scalar.FLAG, **settings},
        pauses=(Pause("paused"),),
    )


def _ceph_placement(prefix: str) -> dict[str, str]:
    """Return the paths of Rook's placement settings, which have no `affinity` level."""
    names = (TOLERATIONS, NODE_AFFINITY, POD_AFFINITY, ANTI_AFFINITY, SPREAD)
    return {name: f"{prefix}{name.removeprefix('affinity.')}" for name in names}


def _ceph_daemon_kind(
    resource: str, root: str, count_field: str, extra_fields: Mapping[str, Scalar]
) -> OwnerKind:
    """Return the entry for a kind of Rook that has one type of daemon, described at `root`.

    `count_field` holds the number of daemons. It and `extra_fields` are relative to `root`.
    """
    common = {RESOURCES: RESOURCES, PRIORITY_CLASS: PRIORITY_CLASS, REPLICAS: count_field}
    paths = {**_ceph_placement("placement."), **common}
    return OwnerKind(
        setting_paths={setting: f"{root}.{path}" for setting, path in paths.items()},
        takes_effect=TakesEffect.BY_ITSELF,
        plural_and_version=resource,
        is_read_from_cluster=False,
        exact_paths={LABELS: f"{root}.labels"},
        extra_fields={f"{root}.{path}": scalar for path, scalar in extra_fields.items()},
    )


def _workflow_kind(resource: str, short: str, root: str = "") -> OwnerKind:
    """Return the entry for a kind that has the spec of an Argo Workflow at the path `root`."""
    template = f"{root}templates[NAME]"
    placement = {**_placement_paths("", without=(SPREAD,)), PRIORITY_CLASS: "podPriorityClassName"}
    call_fields = dict.fromkeys(("template", "onExit"), Scalar.NAME) | dict.fromkeys(
        ("templateRef", "inline", "when", "hooks"), Scalar.PRESENCE
    )
    unmodelled_in_workflow = (
        *WORKFLOW_UNMODELLED,
        *WORKFLOW_DEFAULTS,
        "workflowTemplateRef",
        "hooks",
    )
    types_without_content = ("containerSet", "data", "suspend", "http", "plugin")
    unmodelled_in_template = (*WORKFLOW_UNMODELLED, *types_without_content, "dag.target")
    return OwnerKind(
        setting_paths={
            **{setting: f"{root}{path}" for setting, path in placement.items()},
            RESOURCES: f"{template}.container.resources or .script.resources",
        },
        takes_effect=TakesEffect.IN_NEW_RUN,
        plural_and_version=resource,
        short_names=(short,),
        is_read_from_cluster=False,
        placeholder=template,
        part_paths=(f"{root}templates[name]",),
        exact_paths={
            **_placement_paths(f"{template}.", without=(SPREAD,)),
            RESOURCES: f"{template}.container.resources",
        },
        other_paths={
            root.removesuffix("."): placement,
            f"{root}templates[].script": {RESOURCES: RESOURCES},
            **{
                f"{root}templates[].{container}": {RESOURCES: RESOURCES}
                for container in WORKFLOW_CONTAINERS
            },
        },
        extra_fields={
            **_SUSPEND_FIELD,
            **{f"{root}{name}": Scalar.NAME for name in ("entrypoint", "onExit")},
            **{f"{root}{name}": Scalar.PRESENCE for name in unmodelled_in_workflow},
            **{f"{template}.{name}": Scalar.PRESENCE for name in unmodelled_in_template},
            f"{template}.daemon": Scalar.FLAG,
            f"{template}.resource.action": Scalar.WORD,
            f"{template}.initContainers[].restartPolicy": Scalar.WORD,
            **{
                f"{template}.{call_list}.{name}": call_fields[name]
                for call_list in WORKFLOW_CALLS
                for name in call_fields
            },
        },
    )


OWNER_KINDS: Final[Mapping[tuple[str, str], OwnerKind]] = frozendict() | {
    ("helm.cattle.io", "HelmChart"): OwnerKind(
        fallback_advice="make the change in a copy of its Job"
    ),
    ("argoproj.io", "Rollout"): _LIKE_A_DEPLOYMENT,
    ("apps.kruise.io", "CloneSet"): _LIKE_A_DEPLOYMENT,
    ("apps.kruise.io", "StatefulSet"): OwnerKind(_TEMPLATE_SPEC, _REPLICAS_FIELD),
    ("apps.kruise.io", "DaemonSet"): OwnerKind(
        _TEMPLATE_SPEC,
        plural_and_version="daemonsets/v1alpha1",
        is_read_from_cluster=False,
        exact_paths={LABELS: "template.metadata.labels"},
    ),
    ("elasticsearch.k8s.elastic.co", "Elasticsearch"): OwnerKind(
        "nodeSets[NAME].podTemplate.spec",
        {REPLICAS: "nodeSets[NAME].count"},
        takes_effect=TakesEffect.BY_ITSELF,
        plural_and_version="elasticsearches/v1",
        placeholder="nodeSets[NAME]",
        part_paths=("nodeSets[name]",),
        short_names=("es",),
        exact_paths={
            RESOURCES: "nodeSets[NAME].resources",
            LABELS: "nodeSets[NAME].podTemplate.metadata.labels",
        },
        extra_fields={
            **_IMAGE_AND_VERSION,
            "updateStrategy.changeBudget.maxSurge": Scalar.NUMBER,
            "updateStrategy.changeBudget.maxUnavailable": Scalar.NUMBER,
            "nodeSets[NAME].config": Scalar.ROLES,
            "nodeSets[NAME].zoneAwareness.topologyKey": Scalar.KEY,
            "nodeSets[NAME].zoneAwareness.zones[]": Scalar.VALUE,
        },
        pauses=(
            Pause("unmanaged", ("eck.k8s.elastic.co/managed", "false")),
            Pause("paused", ("eck.k8s.elastic.co/pause-orchestration", "true")),
            Pause("paused", ("common.k8s.elastic.co/pause", "true")),
        ),
    ),
    ("ray.io", "RayCluster"): _ray_kind("rayclusters/v1"),
    ("ray.io", "RayJob"): _ray_kind(
        "rayjobs/v1", "rayClusterSpec.", clusterSelector=Scalar.PRESENCE
    ),
    ("ray.io", "RayService"): _ray_kind("rayservices/v1", "rayClusterConfig."),
    ("jobset.x-k8s.io", "JobSet"): OwnerKind(
        "replicatedJobs[NAME].template.spec.template.spec",
        takes_effect=TakesEffect.IN_NEW_RUN,
        plural_and_version="jobsets/v1alpha2",
        is_read_from_cluster=False,
        placeholder="replicatedJobs[NAME]",
        part_paths=("replicatedJobs[name]",),
        exact_paths={
            REPLICAS: "replicatedJobs[NAME].replicas",
            LABELS: "replicatedJobs[NAME].template.spec.template.metadata.labels",
        },
        extra_fields={
            **_SUSPEND_FIELD,
            "replicatedJobs[NAME].dependsOn": Scalar.PRESENCE,
            "replicatedJobs[NAME].template.spec.completions": Scalar.NUMBER,
            "replicatedJobs[NAME].template.spec.parallelism": Scalar.NUMBER,
        },
    ),
    ("leaderworkerset.x-k8s.io", "LeaderWorkerSet"): OwnerKind(
        "leaderWorkerTemplate.(workerTemplate or leaderTemplate).spec", _REPLICAS_FIELD
    ),
    ("serving.knative.dev", "Service"): OwnerKind(
        _TEMPLATE_SPEC,
        takes_effect=TakesEffect.BY_ITSELF,
        notes=dict.fromkeys(
            PLACEMENT, "Knative accepts a placement rule only with its flag in config-features"
        ),
        plural_and_version="services/v1",
        short_names=("ksvc",),
        is_read_from_cluster=False,
        extra_fields=dict.fromkeys(MIN_SCALE, Scalar.WORD),
    ),
    ("serving.kserve.io", "InferenceService"): OwnerKind(
        setting_paths={
            **{setting: f"COMPONENT.{path}" for setting, path in _KSERVE_COMPONENT.items()},
            RESOURCES: "COMPONENT.model.resources",
        },
        placeholder_legend="where COMPONENT stands for predictor, transformer or explainer",
        takes_effect=TakesEffect.BY_ITSELF,
        plural_and_version="inferenceservices/v1beta1",
        short_names=("isvc",),
        is_read_from_cluster=False,
        placeholder="COMPONENT",
        part_paths=("predictor", "transformer", "explainer"),
        other_paths=dict.fromkeys(("transformer", "explainer"), _KSERVE_COMPONENT),
        stop_annotation="serving.kserve.io/stop",
    ),
    ("actions.github.com", "AutoscalingRunnerSet"): OwnerKind(
        _TEMPLATE_SPEC,
        {REPLICAS: "maxRunners"},
        plural_and_version="autoscalingrunnersets/v1alpha1",
        is_read_from_cluster=False,
        exact_paths={REPLICAS: "minRunners"},
    ),
    ("kafka.strimzi.io", "KafkaNodePool"): OwnerKind(
        setting_paths={
            **_placement_paths("template.pod.", without=(SELECTOR,)),
            RESOURCES: RESOURCES,
            **_REPLICAS_FIELD,
        },
        takes_effect=TakesEffect.BY_ITSELF,
        notes=dict.fromkeys(
            PLACEMENT, "a pool with its own template.pod inherits none of the Kafka's"
        ),
        plural_and_version="kafkanodepools/v1",
        short_names=("knp",),
        exact_paths={
            LABELS: "template.pod.metadata.labels",
            SCHEDULER: f"template.pod.{SCHEDULER}",
        },
        extra_fields={"roles": Scalar.ROLES},
    ),
    ("kafka.strimzi.io", "Kafka"): OwnerKind(
        setting_paths=_placement_paths("kafka.template.pod.", without=(SELECTOR,)),
        takes_effect=TakesEffect.BY_ITSELF,
        plural_and_version="kafkas/v1",
        short_names=("k",),
        exact_paths={
            RESOURCES: "kafka.resources",
            REPLICAS: "kafka.replicas",
            LABELS: "kafka.template.pod.metadata.labels",
            SCHEDULER: f"kafka.template.pod.{SCHEDULER}",
        },
        extra_fields={
            "kafka.image": Scalar.IMAGE,
            "kafka.rack.topologyKey": Scalar.KEY,
            "kafka.version": Scalar.VERSION,
            "kafka.template.podDisruptionBudget.maxUnavailable": Scalar.NUMBER,
        },
        pauses=(Pause("paused", ("strimzi.io/pause-reconciliation", "true")),),
    ),
    ("postgresql.cnpg.io", "Cluster"): OwnerKind(
        setting_paths={
            **_placement_paths(""),
            RESOURCES: RESOURCES,
            SELECTOR: "affinity.nodeSelector",
            TOLERATIONS: "affinity.tolerations",
            POD_AFFINITY: "affinity.additionalPodAffinity",
            ANTI_AFFINITY: "affinity.podAntiAffinityType or .additionalPodAntiAffinity",
            REPLICAS: "instances",
        },
        takes_effect=TakesEffect.BY_ITSELF,
        job_notes={
            "join": "delete its claims too, unless they have data",
            **dict.fromkeys(
                ("initdb", "import", "pgbasebackup", "full-recovery"),
                "if no new Job appears, recreate the Cluster, unless it has data",
            ),
        },
        plural_and_version="clusters/v1",
        exact_paths={
            ANTI_AFFINITY: "affinity.additionalPodAntiAffinity",
            LABELS: "inheritedMetadata.labels",
            SCHEDULER: SCHEDULER,
        },
        extra_fields={
            "affinity.enablePodAntiAffinity": Scalar.FLAG,
            "affinity.podAntiAffinityType": Scalar.WORD,
            "affinity.topologyKey": Scalar.KEY,
            "enablePDB": Scalar.FLAG,
            "imageCatalogRef.major": Scalar.VERSION,
            "imageName": Scalar.IMAGE,
            "nodeMaintenanceWindow.inProgress": Scalar.FLAG,
            "nodeMaintenanceWindow.reusePVC": Scalar.FLAG,
            "postgresql.parameters.shared_buffers": Scalar.WORD,
            "primaryUpdateMethod": Scalar.WORD,
            "primaryUpdateStrategy": Scalar.WORD,
        },
        pauses=(
            Pause("hibernated", ("cnpg.io/hibernation", "on")),
            Pause("paused", ("cnpg.io/reconciliationLoop", "disabled")),
        ),
    ),
    ("acid.zalan.do", "postgresql"): OwnerKind(
        setting_paths={
            RESOURCES: RESOURCES,
            TOLERATIONS: TOLERATIONS,
            NODE_AFFINITY: "nodeAffinity",
            SPREAD: SPREAD,
            PRIORITY_CLASS: "podPriorityClassName",
            REPLICAS: "numberOfInstances",
        },
        notes={TOLERATIONS: "that list replaces the operator's default toleration, if it has one"},
        plural_and_version="postgresqls/v1",
        short_names=("pg",),
        exact_paths={
            CONTAINERS: "sidecars",
            INIT_CONTAINERS: INIT_CONTAINERS,
            SCHEDULER: SCHEDULER,
        },
        extra_fields={"dockerImage": Scalar.IMAGE},
    ),
    ("monitoring.coreos.com", "Prometheus"): _prometheus_kind(
        "prometheuses/v1", "prom", shards=Scalar.NUMBER
    ),
    ("monitoring.coreos.com", "Alertmanager"): _prometheus_kind("alertmanagers/v1", "am"),
    ("rabbitmq.com", "RabbitmqCluster"): OwnerKind(
        setting_paths={
            **_placement_paths(""),
            **{
                name: f"override.statefulSet.spec.template.spec.{name}"
                for name in (SELECTOR, SPREAD, PRIORITY_CLASS)
            },
            RESOURCES: RESOURCES,
            **_REPLICAS_FIELD,
        },
        plural_and_version="rabbitmqclusters/v1beta1",
        short_names=("rmq",),
        can_scale_down=False,
        exact_paths={
            POD_SPEC: "override.statefulSet.spec.template.spec",
            LABELS: "override.statefulSet.spec.template.metadata.labels",
            **dict.fromkeys((SELECTOR, SPREAD, PRIORITY_CLASS), ""),
        },
        extra_fields={"image": Scalar.IMAGE},
        pauses=(Pause("paused", ("rabbitmq.com/pauseReconciliation", "true"), is_label=True),),
    ),
    ("ceph.rook.io", "CephCluster"): OwnerKind(
        setting_paths={
            **_ceph_placement("placement.DAEMON."),
            RESOURCES: "resources.DAEMON",
            PRIORITY_CLASS: "priorityClassNames.DAEMON",
        },
        placeholder_legend="where DAEMON stands for the type of the pod, such as mon or osd",
        takes_effect=TakesEffect.BY_ITSELF,
        plural_and_version="cephclusters/v1",
        is_read_from_cluster=False,
        placeholder="DAEMON",
        part_paths=("mon", "mgr", "osd", "all", f"{DEVICE_SETS}[name]", f"{STORAGE_NODES}[name]"),
        exact_paths={REPLICAS: "DAEMON.count"},
        other_paths={
            f"{DEVICE_SETS}[name]": {
                **_ceph_placement("placement."),
                RESOURCES: RESOURCES,
                REPLICAS: "count",
            },
            f"{STORAGE_NODES}[name]": {RESOURCES: RESOURCES},
            "": {PRIORITY_CLASS: "priorityClassNames.osd", RESOURCES: "resources.osd"},
        },
        extra_fields={
            "external.enable": Scalar.FLAG,
            **{f"{daemon}.allowMultiplePerNode": Scalar.FLAG for daemon in ("mon", "mgr")},
            "storage.onlyApplyOSDPlacement": Scalar.FLAG,
            "storage.useAllNodes": Scalar.FLAG,
            DEVICE_CLASS_RESOURCES: Scalar.PRESENCE,
        },
    ),
    ("ceph.rook.io", "CephFilesystem"): _ceph_daemon_kind(
        "cephfilesystems/v1", "metadataServer", "activeCount", {"activeStandby": Scalar.FLAG}
    ),
    ("ceph.rook.io", "CephObjectStore"): _ceph_daemon_kind(
        "cephobjectstores/v1", "gateway", "instances", {"externalRgwEndpoints": Scalar.PRESENCE}
    ),
    ("sparkoperator.k8s.io", "SparkApplication"): OwnerKind(
        setting_paths={
            **_placement_paths("(driver or executor).", without=(SPREAD,)),
            RESOURCES: "(driver or executor).coreRequest, .memory or .gpu",
        },
        takes_effect=TakesEffect.BY_RESTARTING,
        plural_and_version="sparkapplications/v1beta2",
        short_names=("sparkapp",),
        is_read_from_cluster=False,
        placeholder=_SPARK_ROLE,
        part_paths=("driver", "executor"),
        exact_paths={
            RESOURCES: "",
            REPLICAS: f"{_SPARK_ROLE}.instances",
            LABELS: f"{_SPARK_ROLE}.labels",
        },
        other_paths={"": {SELECTOR: SELECTOR}},
        extra_fields={
            **_SUSPEND_FIELD,
            "batchScheduler": Scalar.PRESENCE,
            f"{_SPARK_ROLE}.coreRequest": Scalar.WORD,
            f"{_SPARK_ROLE}.cores": Scalar.NUMBER,
            f"{_SPARK_ROLE}.gpu.name": Scalar.KEY,
            f"{_SPARK_ROLE}.gpu.quantity": Scalar.NUMBER,
            f"{_SPARK_ROLE}.memory": Scalar.WORD,
            f"{_SPARK_ROLE}.memoryOverhead": Scalar.WORD,
            f"{_SPARK_ROLE}.template": Scalar.PRESENCE,
        },
    ),
    # Upstream: volcano pkg/webhooks/admission/jobs/validate/admit_job.go validateJobUpdate.
    ("batch.volcano.sh", "Job"): OwnerKind(takes_effect=TakesEffect.AFTER_RECREATION),
    ("trainer.kubeflow.org", "TrainJob"): OwnerKind(
        setting_paths={RESOURCES: "trainer.resourcesPerNode", REPLICAS: "trainer.numNodes"},
        takes_effect=TakesEffect.IN_NEW_RUN,
        plural_and_version="trainjobs/v1alpha1",
        is_read_from_cluster=False,
        other_paths={
            patches: _placement_paths(pod_spec, without=(SPREAD, PRIORITY_CLASS))
            for patches, pod_spec in TRAINER_PATCHES.items()
        },
        extra_fields={
            **_SUSPEND_FIELD,
            "podTemplateOverrides[].targetJobs[].name": Scalar.NAME,
            "podSpecOverrides[].targetJobs[].name": Scalar.NAME,
        },
    ),
    ("kubevirt.io", "VirtualMachine"): OwnerKind(
        setting_paths={**_placement_paths("template.spec."), RESOURCES: VM_DOMAIN},
        takes_effect=TakesEffect.AFTER_RESTART,
        plural_and_version="virtualmachines/v1",
        short_names=("vm",),
        is_read_from_cluster=False,
        exact_paths={RESOURCES: f"{VM_DOMAIN}.resources", LABELS: "template.metadata.labels"},
        extra_fields={
            **dict.fromkeys(VM_CPU_COUNTS, Scalar.NUMBER),
            f"{VM_DOMAIN}.cpu.dedicatedCpuPlacement": Scalar.FLAG,
            f"{VM_DOMAIN}.memory.guest": Scalar.WORD,
            f"{VM_DOMAIN}.memory.hugepages.pageSize": Scalar.WORD,
            "instancetype": Scalar.PRESENCE,
            "runStrategy": Scalar.WORD,
            "running": Scalar.FLAG,
        },
    ),
    ("argoproj.io", "Workflow"): _workflow_kind("workflows/v1alpha1", "wf"),
    ("argoproj.io", "CronWorkflow"): _workflow_kind(
        "cronworkflows/v1alpha1", "cwf", "workflowSpec."
    ),
    ("tekton.dev", "TaskRun"): OwnerKind(
        setting_paths={
            **_placement_paths("podTemplate."),
            RESOURCES: "computeResources, or that of a step",
        },
        exact_paths=_TEKTON_RESOURCES,
        takes_effect=TakesEffect.IN_NEW_RUN,
        plural_and_version="taskruns/v1",
        is_read_from_cluster=False,
        other_paths={
            "taskSpec.steps[name]": _TEKTON_RESOURCES,
            "stepSpecs[name]": _TEKTON_RESOURCES,
        },
    ),
}
"""For each known custom resource, by (API group, kind), the fields that configure its pods."""
PAUSE_MARKS: Final = tuple(
    pause.mark for kind in OWNER_KINDS.values() for pause in kind.pauses if pause.mark
)
"""All annotations and labels that pause a known custom resource, as (key, value)."""
