"""Custom resources that own pods, and the fields in which they keep a pod's settings.

The fields were read from the CRDs of these versions: Argo Rollouts 1.10, OpenKruise 1.9, Strimzi
1.2, CloudNativePG 1.30, Zalando's operator 2.0, ECK 3.5, the Prometheus operator 0.93, RabbitMQ's
operator 2.22, Rook 1.20, KubeRay 1.7, the Spark operator 2.5, JobSet 0.12, Trainer 2.3,
LeaderWorkerSet 0.10, Knative 1.23, KServe 0.20, KubeVirt 1.9, Argo Workflows 4.1, Tekton 1.15 and
Actions Runner Controller 0.14.
"""

from collections.abc import Mapping
from enum import Enum
from typing import Final

from kschedx.base.record import Record, field
from kschedx.model.ecosystem.change_effects import TakesEffect

RESOURCES: Final = "resources"
REPLICAS: Final = "replicas"
LABELS: Final = "labels"
POD_SPEC: Final = "podSpec"
"""The setting that stands for a whole pod spec."""
CONTAINERS: Final = "containers"
INIT_CONTAINERS: Final = "initContainers"
SCHEDULER: Final = "schedulerName"
HOST_NETWORK: Final = "hostNetwork"
COPIED: Final = (CONTAINERS, INIT_CONTAINERS, SCHEDULER, HOST_NETWORK)
"""The fields of a pod spec that some resources have outside of one."""
SELECTOR: Final = "nodeSelector"
TOLERATIONS: Final = "tolerations"
NODE_AFFINITY: Final = "affinity.nodeAffinity"
_AFFINITY: Final = "affinity.podAffinity"
ANTI_AFFINITY: Final = "affinity.podAntiAffinity"
SPREAD: Final = "topologySpreadConstraints"
_PRIORITY: Final = "priorityClassName"
PLACEMENT: Final = (
    SELECTOR,
    TOLERATIONS,
    NODE_AFFINITY,
    _AFFINITY,
    ANTI_AFFINITY,
    SPREAD,
    _PRIORITY,
)

NO_SCALE_DOWN: Final = "its operator refuses to scale down, and then applies no other change"


class Scalar(Enum):
    """The type of a single value in a custom resource. It decides how the value is redacted."""

    FLAG = "flag"
    IMAGE = "image"
    KEY = "key"
    """The key of a label."""
    NAME = "name"
    NUMBER = "number"
    PRESENCE = "presence"
    """A field that matters only by being there. Its content is dropped."""
    ROLES = "roles"
    """A list of roles, or settings that state them. All but the known roles is dropped."""
    VALUE = "value"
    """The value of a label."""
    VERSION = "version"
    WORD = "word"
    """One of the values that the operator defines for the field."""


class Pause(Record):
    """A mark on a custom resource whose operator then neither adds pods nor rolls out changes."""

    state: str
    mark: tuple[str, str] | None = None
    """The annotation or label as (key, value); None if it is the flag `spec.paused`."""
    is_label: bool = False


class OwnerKind(Record):
    """The fields in which one kind of custom resource holds the settings of its pods.

    All paths are relative to its `spec`. A word in capitals is a placeholder. For example, NAME in
    "nodeSets[NAME].count" stands for the pod's node set. A backslash escapes a dot in a key, and
    a key that ends in * stands for all keys with that start.
    """

    pod_spec: str = ""
    """The path of the embedded pod spec, such as "template.spec"; empty if there is none."""
    fields: Mapping[str, str] = field(default_factory=dict)
    """The path for each setting of a pod, such as "tolerations". It overrides `pod_spec`."""
    then: TakesEffect = TakesEffect.AFTER_DELETION
    job_notes: Mapping[str, str] = field(default_factory=dict)
    """What a Job of the operator needs besides its deletion, by the name of its container."""
    notes: Mapping[str, str] = field(default_factory=dict)
    """A note for the user on a change of each setting."""
    instead: str = ""
    """What the user can do if the kind has no field for any setting of its pods."""
    legend: str = ""
    """A clause that explains a placeholder in the paths of `fields`."""
    resource: str = ""
    """The plural and API version, as in "clusters/v1", if the kind is read through this table."""
    short: tuple[str, ...] = ()
    """Short names that kubectl accepts for the kind."""
    listed: bool = True
    """Whether the kind is read from a live cluster.

    If not, manifests are compared with its pods.
    """
    placeholder: str = ""
    """The text in the paths that stands for a set of equal pods, if the kind has several sets."""
    parts: tuple[str, ...] = ()
    """The values of `placeholder`.

    "nodeSets[name]" means each item of that list, named by `name`.
    """
    exact: Mapping[str, str] = field(default_factory=dict)
    """The path to read for a setting whose entry in `fields` is only advice; "" reads nothing."""
    other_paths: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """Further places, written like `parts`, each with the path of each setting below it.

    One that is among `parts` is a set of pods whose fields differ from those of the other sets.
    """
    settings: Mapping[str, Scalar] = field(default_factory=dict)
    """Further fields to keep, such as the update strategy. All other fields are dropped."""
    pauses: tuple[Pause, ...] = ()
    stop_annotation: str = ""
    """The annotation that, if it is "true", leaves the resource without pods."""
    scales_down: bool = True

    @property
    def read_paths(self) -> dict[str, str]:
        paths = {POD_SPEC: self.pod_spec, **self.fields, **self.exact}
        return {name: path for name, path in paths.items() if path}

    def path_of(self, setting: str) -> str:
        """Return the custom resource's field for a setting; empty if unknown."""
        path = self.fields.get(setting, "")
        return path and f"spec.{path}"


def _below(prefix: str, *, without: tuple[str, ...] = ()) -> dict[str, str]:
    """Map each placement setting, such as "tolerations", to `prefix` plus its usual field name."""
    return {name: f"{prefix}{name}" for name in PLACEMENT if name not in without}


_COMPONENT: Final = {**_below(""), CONTAINERS: CONTAINERS, REPLICAS: "minReplicas", LABELS: LABELS}
_TEMPLATE: Final = "template.spec"
_SCALED: Final = {REPLICAS: REPLICAS}
_LIKE_A_DEPLOYMENT: Final = OwnerKind(_TEMPLATE, _SCALED, then=TakesEffect.BY_ITSELF)
_RAY_GROUP: Final = "(headGroupSpec or workerGroupSpecs[NAME])"
_SPARK_ROLE: Final = "(driver or executor)"
_SUSPEND: Final = {"suspend": Scalar.FLAG}
_RELEASE: Final = {"image": Scalar.IMAGE, "version": Scalar.VERSION}
_STEP: Final = {RESOURCES: "computeResources"}
DEVICE_SETS: Final = "storage.storageClassDeviceSets"
STORAGE_NODES: Final = "storage.nodes"
DEVICE_CLASS_RESOURCES: Final = "resources.osd-*"
VM_DOMAIN: Final = "template.spec.domain"
VM_CPU_COUNTS: Final = tuple(f"{VM_DOMAIN}.cpu.{name}" for name in ("threads", "sockets", "cores"))
MIN_SCALE: Final = tuple(
    rf"template.metadata.annotations.autoscaling\.knative\.dev/{key}"
    for key in ("min-scale", "minScale")
)
TRAINER_PATCHES: Final = {
    "runtimePatches[].trainingRuntimeSpec.template.spec.replicatedJobs[name]": (
        "template.spec.template.spec."
    ),
    "podTemplateOverrides[]": "spec.",  # Trainer 2.1
    "podSpecOverrides[]": "",  # Trainer 2.0
}
"""The lists with which a TrainJob changes its runtime, each with the way to an item's pod spec."""
WORKFLOW_CALLS: Final = ("steps[][]", "dag.tasks[]")
"""The lists in which a template of a Workflow calls others."""
WORKFLOW_CONTAINERS: Final = ("sidecars[name]", "initContainers[name]")
WORKFLOW_UNREAD: Final = ("podSpecPatch", "schedulerName", "podResources", "resourceClaims")
"""The fields of a Workflow or of its templates that affect scheduling, and are not modelled."""
WORKFLOW_DEFAULTS: Final = tuple(
    f"templateDefaults.{name}"
    for name in (
        *(*WORKFLOW_UNREAD, SELECTOR, TOLERATIONS, "affinity", _PRIORITY),
        *("container.resources", "script.resources", "sidecars", "initContainers"),
    )
)


def _ray(resource: str, root: str = "", **settings: Scalar) -> OwnerKind:
    """Return the row of a kind that has the spec of a RayCluster at `root`."""
    group = f"{root}{_RAY_GROUP}"
    counts = ("minReplicas", "maxReplicas", "numOfHosts")
    return OwnerKind(
        f"{group}.template.spec",
        resource=resource,
        listed=False,
        placeholder=group,
        parts=(f"{root}headGroupSpec", f"{root}workerGroupSpecs[groupName]"),
        exact={REPLICAS: f"{group}.replicas", LABELS: f"{group}.template.metadata.labels"},
        settings={
            **_SUSPEND,
            f"{group}.suspend": Scalar.FLAG,
            **{f"{group}.{name}": Scalar.NUMBER for name in counts},
            **settings,
        },
    )


def _monitoring(resource: str, short: str, **settings: Scalar) -> OwnerKind:
    return OwnerKind(
        fields={**_below(""), RESOURCES: RESOURCES, **_SCALED},
        resource=resource,
        short=(short,),
        exact={LABELS: "podMetadata.labels", **{name: name for name in COPIED}},
        settings={**_RELEASE, "paused": Scalar.FLAG, **settings},
        pauses=(Pause("paused"),),
    )


def _ceph_placement(prefix: str) -> dict[str, str]:
    names = (TOLERATIONS, NODE_AFFINITY, _AFFINITY, ANTI_AFFINITY, SPREAD)
    return {name: f"{prefix}{name.removeprefix('affinity.')}" for name in names}


def _ceph_daemon(resource: str, root: str, count: str, more: Mapping[str, Scalar]) -> OwnerKind:
    """Return the row of a kind of Rook that has one type of daemon, described at `root`."""
    common = {RESOURCES: RESOURCES, _PRIORITY: _PRIORITY, REPLICAS: count}
    paths = {**_ceph_placement("placement."), **common}
    return OwnerKind(
        fields={setting: f"{root}.{path}" for setting, path in paths.items()},
        then=TakesEffect.BY_ITSELF,
        resource=resource,
        listed=False,
        exact={LABELS: f"{root}.labels"},
        settings={f"{root}.{path}": scalar for path, scalar in more.items()},
    )


def _workflow(resource: str, short: str, root: str = "") -> OwnerKind:
    """Return the row of a kind that has the spec of an Argo Workflow at `root`."""
    template = f"{root}templates[NAME]"
    placement = {**_below("", without=(SPREAD,)), _PRIORITY: "podPriorityClassName"}
    call = {"template": Scalar.NAME} | dict.fromkeys(
        ("templateRef", "inline", "when"), Scalar.PRESENCE
    )
    unread = (*WORKFLOW_UNREAD, *WORKFLOW_DEFAULTS, "workflowTemplateRef")
    marks = (*WORKFLOW_UNREAD, "containerSet", "dag.target")
    return OwnerKind(
        fields={
            **{setting: f"{root}{path}" for setting, path in placement.items()},
            RESOURCES: f"{template}.container.resources or .script.resources",
        },
        then=TakesEffect.IN_NEW_RUN,
        resource=resource,
        short=(short,),
        listed=False,
        placeholder=template,
        parts=(f"{root}templates[name]",),
        exact={
            **_below(f"{template}.", without=(SPREAD,)),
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
        settings={
            **_SUSPEND,
            **{f"{root}{name}": Scalar.NAME for name in ("entrypoint", "onExit")},
            **{f"{root}{name}": Scalar.PRESENCE for name in unread},
            **{f"{template}.{name}": Scalar.PRESENCE for name in marks},
            f"{template}.initContainers[].restartPolicy": Scalar.WORD,
            **{f"{template}.{at}.{name}": call[name] for at in WORKFLOW_CALLS for name in call},
        },
    )


OWNER_KINDS: Final[Mapping[tuple[str, str], OwnerKind]] = {
    ("helm.cattle.io", "HelmChart"): OwnerKind(instead="make the change in a copy of its Job"),
    ("argoproj.io", "Rollout"): _LIKE_A_DEPLOYMENT,
    ("apps.kruise.io", "CloneSet"): _LIKE_A_DEPLOYMENT,
    ("apps.kruise.io", "StatefulSet"): OwnerKind(_TEMPLATE, _SCALED),
    ("apps.kruise.io", "DaemonSet"): OwnerKind(
        _TEMPLATE,
        resource="daemonsets/v1alpha1",
        listed=False,
        exact={LABELS: "template.metadata.labels"},
    ),
    ("elasticsearch.k8s.elastic.co", "Elasticsearch"): OwnerKind(
        "nodeSets[NAME].podTemplate.spec",
        {REPLICAS: "nodeSets[NAME].count"},
        then=TakesEffect.BY_ITSELF,
        resource="elasticsearches/v1",
        placeholder="nodeSets[NAME]",
        parts=("nodeSets[name]",),
        short=("es",),
        exact={
            RESOURCES: "nodeSets[NAME].resources",
            LABELS: "nodeSets[NAME].podTemplate.metadata.labels",
        },
        settings={
            **_RELEASE,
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
    ("ray.io", "RayCluster"): _ray("rayclusters/v1"),
    ("ray.io", "RayJob"): _ray("rayjobs/v1", "rayClusterSpec.", clusterSelector=Scalar.PRESENCE),
    ("ray.io", "RayService"): _ray("rayservices/v1", "rayClusterConfig."),
    ("jobset.x-k8s.io", "JobSet"): OwnerKind(
        "replicatedJobs[NAME].template.spec.template.spec",
        then=TakesEffect.IN_NEW_RUN,
        resource="jobsets/v1alpha2",
        listed=False,
        placeholder="replicatedJobs[NAME]",
        parts=("replicatedJobs[name]",),
        exact={
            REPLICAS: "replicatedJobs[NAME].replicas",
            LABELS: "replicatedJobs[NAME].template.spec.template.metadata.labels",
        },
        settings={
            **_SUSPEND,
            "replicatedJobs[NAME].dependsOn": Scalar.PRESENCE,
            "replicatedJobs[NAME].template.spec.completions": Scalar.NUMBER,
            "replicatedJobs[NAME].template.spec.parallelism": Scalar.NUMBER,
        },
    ),
    ("leaderworkerset.x-k8s.io", "LeaderWorkerSet"): OwnerKind(
        "leaderWorkerTemplate.(workerTemplate or leaderTemplate).spec", _SCALED
    ),
    ("serving.knative.dev", "Service"): OwnerKind(
        _TEMPLATE,
        then=TakesEffect.BY_ITSELF,
        notes=dict.fromkeys(
            PLACEMENT, "Knative accepts a placement rule only with its flag in config-features"
        ),
        resource="services/v1",
        short=("ksvc",),
        listed=False,
        settings=dict.fromkeys(MIN_SCALE, Scalar.WORD),
    ),
    ("serving.kserve.io", "InferenceService"): OwnerKind(
        fields={
            **{setting: f"COMPONENT.{path}" for setting, path in _COMPONENT.items()},
            RESOURCES: "COMPONENT.model.resources",
        },
        legend="where COMPONENT stands for predictor, transformer or explainer",
        then=TakesEffect.BY_ITSELF,
        resource="inferenceservices/v1beta1",
        short=("isvc",),
        listed=False,
        placeholder="COMPONENT",
        parts=("predictor", "transformer", "explainer"),
        other_paths=dict.fromkeys(("transformer", "explainer"), _COMPONENT),
        stop_annotation="serving.kserve.io/stop",
    ),
    ("actions.github.com", "AutoscalingRunnerSet"): OwnerKind(
        _TEMPLATE,
        {REPLICAS: "maxRunners"},
        resource="autoscalingrunnersets/v1alpha1",
        listed=False,
        exact={REPLICAS: "minRunners"},
    ),
    ("kafka.strimzi.io", "KafkaNodePool"): OwnerKind(
        fields={**_below("template.pod.", without=(SELECTOR,)), RESOURCES: RESOURCES, **_SCALED},
        then=TakesEffect.BY_ITSELF,
        notes=dict.fromkeys(
            PLACEMENT, "a pool with its own template.pod inherits none of the Kafka's"
        ),
        resource="kafkanodepools/v1",
        short=("knp",),
        exact={LABELS: "template.pod.metadata.labels", SCHEDULER: f"template.pod.{SCHEDULER}"},
        settings={"roles": Scalar.ROLES},
    ),
    ("kafka.strimzi.io", "Kafka"): OwnerKind(
        fields=_below("kafka.template.pod.", without=(SELECTOR,)),
        then=TakesEffect.BY_ITSELF,
        resource="kafkas/v1",
        short=("k",),
        exact={
            RESOURCES: "kafka.resources",
            REPLICAS: "kafka.replicas",
            LABELS: "kafka.template.pod.metadata.labels",
            SCHEDULER: f"kafka.template.pod.{SCHEDULER}",
        },
        settings={
            "kafka.image": Scalar.IMAGE,
            "kafka.rack.topologyKey": Scalar.KEY,
            "kafka.version": Scalar.VERSION,
            "kafka.template.podDisruptionBudget.maxUnavailable": Scalar.NUMBER,
        },
        pauses=(Pause("paused", ("strimzi.io/pause-reconciliation", "true")),),
    ),
    ("postgresql.cnpg.io", "Cluster"): OwnerKind(
        fields={
            **_below(""),
            RESOURCES: RESOURCES,
            SELECTOR: "affinity.nodeSelector",
            TOLERATIONS: "affinity.tolerations",
            _AFFINITY: "affinity.additionalPodAffinity",
            ANTI_AFFINITY: "affinity.podAntiAffinityType or .additionalPodAntiAffinity",
            REPLICAS: "instances",
        },
        then=TakesEffect.BY_ITSELF,
        job_notes={
            "join": "delete its claims too, unless they have data",
            **dict.fromkeys(
                ("initdb", "import", "pgbasebackup", "full-recovery"),
                "if no new Job appears, recreate the Cluster, unless it has data",
            ),
        },
        resource="clusters/v1",
        exact={
            ANTI_AFFINITY: "affinity.additionalPodAntiAffinity",
            LABELS: "inheritedMetadata.labels",
            SCHEDULER: SCHEDULER,
        },
        settings={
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
        fields={
            RESOURCES: RESOURCES,
            TOLERATIONS: TOLERATIONS,
            NODE_AFFINITY: "nodeAffinity",
            SPREAD: SPREAD,
            _PRIORITY: "podPriorityClassName",
            REPLICAS: "numberOfInstances",
        },
        notes={TOLERATIONS: "that list replaces the operator's default toleration, if it has one"},
        resource="postgresqls/v1",
        short=("pg",),
        exact={CONTAINERS: "sidecars", INIT_CONTAINERS: INIT_CONTAINERS, SCHEDULER: SCHEDULER},
        settings={"dockerImage": Scalar.IMAGE},
    ),
    ("monitoring.coreos.com", "Prometheus"): _monitoring(
        "prometheuses/v1", "prom", shards=Scalar.NUMBER
    ),
    ("monitoring.coreos.com", "Alertmanager"): _monitoring("alertmanagers/v1", "am"),
    ("rabbitmq.com", "RabbitmqCluster"): OwnerKind(
        fields={
            **_below(""),
            **{
                name: f"override.statefulSet.spec.template.spec.{name}"
                for name in (SELECTOR, SPREAD, _PRIORITY)
            },
            RESOURCES: RESOURCES,
            **_SCALED,
        },
        resource="rabbitmqclusters/v1beta1",
        short=("rmq",),
        scales_down=False,
        exact={
            POD_SPEC: "override.statefulSet.spec.template.spec",
            LABELS: "override.statefulSet.spec.template.metadata.labels",
            **dict.fromkeys((SELECTOR, SPREAD, _PRIORITY), ""),
        },
        settings={"image": Scalar.IMAGE},
        pauses=(Pause("paused", ("rabbitmq.com/pauseReconciliation", "true"), is_label=True),),
    ),
    ("ceph.rook.io", "CephCluster"): OwnerKind(
        fields={
            **_ceph_placement("placement.DAEMON."),
            RESOURCES: "resources.DAEMON",
            _PRIORITY: "priorityClassNames.DAEMON",
        },
        legend="where DAEMON stands for the type of the pod, such as mon or osd",
        then=TakesEffect.BY_ITSELF,
        resource="cephclusters/v1",
        listed=False,
        placeholder="DAEMON",
        parts=("mon", "mgr", "osd", "all", f"{DEVICE_SETS}[name]", f"{STORAGE_NODES}[name]"),
        exact={REPLICAS: "DAEMON.count"},
        other_paths={
            f"{DEVICE_SETS}[name]": {
                **_ceph_placement("placement."),
                RESOURCES: RESOURCES,
                REPLICAS: "count",
            },
            f"{STORAGE_NODES}[name]": {RESOURCES: RESOURCES},
            "": {_PRIORITY: "priorityClassNames.osd", RESOURCES: "resources.osd"},
        },
        settings={
            "external.enable": Scalar.FLAG,
            **{f"{daemon}.allowMultiplePerNode": Scalar.FLAG for daemon in ("mon", "mgr")},
            "storage.onlyApplyOSDPlacement": Scalar.FLAG,
            "storage.useAllNodes": Scalar.FLAG,
            DEVICE_CLASS_RESOURCES: Scalar.PRESENCE,
        },
    ),
    ("ceph.rook.io", "CephFilesystem"): _ceph_daemon(
        "cephfilesystems/v1", "metadataServer", "activeCount", {"activeStandby": Scalar.FLAG}
    ),
    ("ceph.rook.io", "CephObjectStore"): _ceph_daemon(
        "cephobjectstores/v1", "gateway", "instances", {"externalRgwEndpoints": Scalar.PRESENCE}
    ),
    ("sparkoperator.k8s.io", "SparkApplication"): OwnerKind(
        fields={
            **_below("(driver or executor).", without=(SPREAD,)),
            RESOURCES: "(driver or executor).coreRequest, .memory or .gpu",
        },
        then=TakesEffect.BY_RESTARTING,
        resource="sparkapplications/v1beta2",
        short=("sparkapp",),
        listed=False,
        placeholder=_SPARK_ROLE,
        parts=("driver", "executor"),
        exact={
            RESOURCES: "",
            REPLICAS: f"{_SPARK_ROLE}.instances",
            LABELS: f"{_SPARK_ROLE}.labels",
        },
        other_paths={"": {SELECTOR: SELECTOR}},
        settings={
            **_SUSPEND,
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
    ("trainer.kubeflow.org", "TrainJob"): OwnerKind(
        fields={RESOURCES: "trainer.resourcesPerNode", REPLICAS: "trainer.numNodes"},
        then=TakesEffect.IN_NEW_RUN,
        resource="trainjobs/v1alpha1",
        listed=False,
        other_paths={
            patches: _below(pod_spec, without=(SPREAD, _PRIORITY))
            for patches, pod_spec in TRAINER_PATCHES.items()
        },
        settings={
            **_SUSPEND,
            "podTemplateOverrides[].targetJobs[].name": Scalar.NAME,
            "podSpecOverrides[].targetJobs[].name": Scalar.NAME,
        },
    ),
    ("kubevirt.io", "VirtualMachine"): OwnerKind(
        fields={**_below("template.spec."), RESOURCES: VM_DOMAIN},
        then=TakesEffect.AFTER_RESTART,
        resource="virtualmachines/v1",
        short=("vm",),
        listed=False,
        exact={RESOURCES: f"{VM_DOMAIN}.resources", LABELS: "template.metadata.labels"},
        settings={
            **dict.fromkeys(VM_CPU_COUNTS, Scalar.NUMBER),
            f"{VM_DOMAIN}.cpu.dedicatedCpuPlacement": Scalar.FLAG,
            f"{VM_DOMAIN}.memory.guest": Scalar.WORD,
            f"{VM_DOMAIN}.memory.hugepages.pageSize": Scalar.WORD,
            "instancetype": Scalar.PRESENCE,
            "runStrategy": Scalar.WORD,
            "running": Scalar.FLAG,
        },
    ),
    ("argoproj.io", "Workflow"): _workflow("workflows/v1alpha1", "wf"),
    ("argoproj.io", "CronWorkflow"): _workflow("cronworkflows/v1alpha1", "cwf", "workflowSpec."),
    ("tekton.dev", "TaskRun"): OwnerKind(
        fields={**_below("podTemplate."), RESOURCES: "computeResources, or that of a step"},
        exact=_STEP,
        then=TakesEffect.IN_NEW_RUN,
        resource="taskruns/v1",
        listed=False,
        other_paths={"taskSpec.steps[name]": _STEP, "stepSpecs[name]": _STEP},
    ),
}
"""For each known custom resource, by (API group, kind), the fields that configure its pods."""
PAUSE_MARKS: Final = tuple(
    pause.mark for kind in OWNER_KINDS.values() for pause in kind.pauses if pause.mark
)
