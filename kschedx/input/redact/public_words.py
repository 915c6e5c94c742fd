"""Public words: the strings that redaction keeps, because they reveal nothing about a cluster.

`kschedx snapshot --redact` replaces every other string with a pseudonym. A string belongs here if
Kubernetes or a public product defines it, and an answer depends on its spelling. For example, a
taint "node.kubernetes.io/unschedulable" or an effect "NoSchedule" would lose its meaning under a
pseudonym. Many entries come from the tables about other products in `model/ecosystem`.
"""

import re
from collections.abc import Iterator
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.api.cluster_autoscaler import STATUS_CONFIG_MAP
from kschedx.model.api.feature_gates import GATE_HISTORIES
from kschedx.model.api.karpenter import READY_CONDITIONS, REGISTRATION_FAILED, REGISTRATION_HEALTHY
from kschedx.model.api.optional import KUEUE_CONFIG_MAP, KUEUE_GROUP, VOLCANO_CONFIG_MAP
from kschedx.model.api.quantity import is_quantity
from kschedx.model.api.vertical_autoscaler import VPA_WEBHOOK
from kschedx.model.api.workloads import kruise, leaderworkerset
from kschedx.model.ecosystem.actors import ACTOR_KEYS
from kschedx.model.ecosystem.deploy_tools import MARK_LABELS, MARK_WORDS
from kschedx.model.ecosystem.event_phrases import EVENT_WORDS
from kschedx.model.ecosystem.gates import GATES
from kschedx.model.ecosystem.injectors import INJECTOR_OF, SWITCH_KEYS, SWITCH_MARKS, SWITCH_VALUES
from kschedx.model.ecosystem.karpenter import (
    CAPACITY_TYPES,
    INITIALIZED,
    PROVIDERS,
    REGISTERED,
    well_known_labels,
)
from kschedx.model.ecosystem.node_groups import CREATOR_LABEL, NODE_GROUP_LABEL
from kschedx.model.ecosystem.node_kinds import (
    KIND_LABELS,
    MACHINE_LABELS,
    MADE_BY_PROVIDER,
    POOL_LABELS,
)
from kschedx.model.ecosystem.node_selectors import (
    OPENSHIFT_NODE_LABEL,
    PARTNER_REMEDIES,
    RENAMED_LABELS,
)
from kschedx.model.ecosystem.operator_budgets import BUDGET_LABELS, COMPONENT_NAMES
from kschedx.model.ecosystem.operator_pods import (
    COMPARED_PODS,
    DATA_ON_NODE_LABELS,
    OPERATOR_LABELS,
    POD_RULES,
)
from kschedx.model.ecosystem.operator_roles import ECK_ROLES, KNOWN_ROLES, NODE_ROLES, STRIMZI_ROLES
from kschedx.model.ecosystem.operators import OWNER_KINDS, PAUSE_MARKS
from kschedx.model.ecosystem.pod_replacement import GUARD_WORDS, RESTART_GROUPS, ROLE_LABELS
from kschedx.model.ecosystem.replica_scalers import SCALERS_BY_LABEL
from kschedx.model.ecosystem.schedulers import (
    GANG_KEYS,
    QUEUE_KEYS,
    SCHEDULERS,
    UNKNOWN_SCHEDULER,
    Independent,
)
from kschedx.model.ecosystem.service_pods import SERVICE_LABELS
from kschedx.model.ecosystem.taints import FARGATE_OPT_OUT, LEAVING, PURPOSE_TAINTS, UNHEALTHY
from kschedx.model.ecosystem.top_owners import PUBLIC_OWNERS, TOPS_BY_LABEL
from kschedx.model.snapshot import kinds

_PRODUCT_MARKS: Final = (
    *PURPOSE_TAINTS,
    *MADE_BY_PROVIDER,
    *ROLE_LABELS,
    FARGATE_OPT_OUT,
    *(rule.required_label for rule in TOPS_BY_LABEL if rule.required_label),
)
"""Labels and taints, as (key, value), by which kschedx recognizes a public product."""


def _operator_role_labels() -> Iterator[tuple[str, str]]:
    """Yield (key, value) of the labels by which operators mark roles with a fixed name.

    An example is the label of Spark's driver. A "part" is the place in a custom resource that
    defines one set of equal pods.
    """
    for kind, rules in POD_RULES.items():
        for part in OWNER_KINDS[kind].part_paths:
            part_rules = rules.rules_by_part.get(part, rules)
            key = part_rules.part_label
            # A part with "[" is an item of a list, whose name the user chooses.
            if key and "[" not in part and part != part_rules.shared_part:
                name = part_rules.part_names.get(part, part)
                yield key, part_rules.labels[key].format(part=name)


LABELS: Final = frozenset(
    {
        *(group.leader_label for group in RESTART_GROUPS if group.leader_label),
        *_operator_role_labels(),
        *(label.partition("=")[::2] for labels in COMPARED_PODS.values() for label in labels),
        *DATA_ON_NODE_LABELS,
        *PARTNER_REMEDIES,
        *SWITCH_MARKS,
    }
)
"""Labels and annotations, as (key, value), that show a pod's role or switch a product on.

The value is kept only under this key. A node or a namespace called "head" gets a pseudonym.
"""
INDEX_LABELS: Final = (leaderworkerset.GROUP_INDEX_LABEL, leaderworkerset.WORKER_INDEX_LABEL)
"""Keys of the labels whose values are ordinals. They are kept, like the ordinals in pods' names."""
_INDEX: Final = lazy_compile(r"\d{1,5}", re.ASCII)

NAMES: Final = frozenset(
    {
        "",
        "default",
        "default-scheduler",
        *SCHEDULERS,
        "kube-node-lease",
        "kube-public",
        "kube-system",
        "system-cluster-critical",
        "system-node-critical",
        "volcano",
        VOLCANO_CONFIG_MAP,
        STATUS_CONFIG_MAP,
        KUEUE_CONFIG_MAP,
        *INJECTOR_OF,
        VPA_WEBHOOK,
    }
)
"""Names that Kubernetes itself, Volcano, Kueue and the common injectors use."""

_KUEUE_KEYS: Final = """
    admission cluster-queue-name job-uid local-queue-name managed pod-group-name podset
    prebuilt-workload-name priority-class queue-name resource-in-use topology
"""
KEYS: Final = frozenset(
    {
        "app.kubernetes.io/component",
        "app.kubernetes.io/instance",
        "app.kubernetes.io/managed-by",
        "app.kubernetes.io/name",
        "app.kubernetes.io/part-of",
        "app.kubernetes.io/version",
        "apps.kubernetes.io/pod-index",
        "batch.kubernetes.io/controller-uid",
        "batch.kubernetes.io/job-completion-index",
        "batch.kubernetes.io/job-name",
        "batch.kubernetes.io/job-tracking",
        "beta.kubernetes.io/arch",
        "beta.kubernetes.io/instance-type",
        "beta.kubernetes.io/os",
        "chart",
        "controller-revision-hash",
        "controller-uid",
        "failure-domain.beta.kubernetes.io/region",
        "failure-domain.beta.kubernetes.io/zone",
        "foregroundDeletion",
        "helm.sh/chart",
        "job-name",
        "kubernetes.io/arch",
        "kubernetes.io/hostname",
        "kubernetes.io/metadata.name",
        "kubernetes.io/os",
        "kubernetes.io/pv-protection",
        "kubernetes.io/pvc-protection",
        "metadata.name",
        "node-role.kubernetes.io/control-plane",
        "node-role.kubernetes.io/master",
        "node-role.kubernetes.io/etcd",
        "node.cloudprovider.kubernetes.io/shutdown",
        "node.cloudprovider.kubernetes.io/uninitialized",
        "node.kubernetes.io/disk-pressure",
        "node.kubernetes.io/instance-type",
        "node.kubernetes.io/memory-pressure",
        "node.kubernetes.io/network-unavailable",
        "node.kubernetes.io/not-ready",
        "node.kubernetes.io/out-of-service",
        "node.kubernetes.io/pid-pressure",
        "node.kubernetes.io/unreachable",
        "node.kubernetes.io/unschedulable",
        "orphan",
        "pod-template-generation",
        "pod-template-hash",
        "rollouts-pod-template-hash",
        "statefulset.kubernetes.io/pod-name",
        "topology.cinder.csi.openstack.org/zone",
        "topology.disk.csi.azure.com/zone",
        "topology.ebs.csi.aws.com/zone",
        "topology.gke.io/zone",
        "topology.kubernetes.io/region",
        "topology.kubernetes.io/zone",
        "volcano.sh/preemptable",
        "volcano.sh/task-spec",
        *(f"{KUEUE_GROUP}/{name}" for name in _KUEUE_KEYS.split()),
        INITIALIZED,
        REGISTERED,
        CREATOR_LABEL,
        NODE_GROUP_LABEL,
        "apps.kruise.io/specified-delete",
        kruise.REPLACES_EARLY_LABEL,
        kruise.STATE_LABEL,
        *leaderworkerset.LABELS,
        *BUDGET_LABELS,
        *POOL_LABELS,
        *MACHINE_LABELS,
        *ACTOR_KEYS,
        *RENAMED_LABELS,
        *GANG_KEYS,
        *QUEUE_KEYS,
        *(s.queue_label for s in SCHEDULERS.values() if isinstance(s, Independent)),
        *(key for group in RESTART_GROUPS for key in group.shared_label_keys),
        *MARK_LABELS,
        *KIND_LABELS,
        *SERVICE_LABELS,
        OPENSHIFT_NODE_LABEL,
        *GATES,
        *SWITCH_KEYS,
        *OPERATOR_LABELS,
        *(key for key, _ in PAUSE_MARKS),
        *(key for roles in (ECK_ROLES, STRIMZI_ROLES) for key in roles.labels(())),
        *SCALERS_BY_LABEL,
        *(key for key, _ in (*_PRODUCT_MARKS, *LABELS)),
        *(rule.label for rule in TOPS_BY_LABEL),
        *LEAVING,
        *UNHEALTHY,
        *(label for group in PROVIDERS for label in well_known_labels(group)),
        *(
            label
            for provider in PROVIDERS.values()
            for label in (*provider.fixed_labels, *provider.zone_labels)
        ),
    }
)
"""Keys of labels, taints and finalizers that the scheduler or a controller looks for."""

KEY_DOMAINS: Final = frozenset(
    {
        "kubernetes.io",
        "node-restriction.kubernetes.io",
        "node-role.kubernetes.io",
        "node.cloudprovider.kubernetes.io",
        "node.kubernetes.io",
        "topology.kubernetes.io",
    }
)
"""Domains in label and taint keys that redaction does not replace.

For example, node.kubernetes.io must stay, because the scheduler recognises taints by that domain.
"""

DRIVERS: Final = frozenset(
    {
        "cinder.csi.openstack.org",
        "compute-domain.nvidia.com",
        "csi.vsphere.vmware.com",
        "disk.csi.azure.com",
        "ebs.csi.aws.com",
        "file.csi.azure.com",
        "gpu.amd.com",
        "gpu.intel.com",
        "gpu.nvidia.com",
        "kubernetes.io/aws-ebs",
        "kubernetes.io/azure-disk",
        "kubernetes.io/azure-file",
        "kubernetes.io/cinder",
        "kubernetes.io/gce-pd",
        "kubernetes.io/no-provisioner",
        "kubernetes.io/portworx-volume",
        "kubernetes.io/rbd",
        "kubernetes.io/vsphere-volume",
        "pd.csi.storage.gke.io",
        "pxd.portworx.com",
        "resource.kubernetes.io",
    }
)
"""The in-tree volume plugins, the CSI drivers that replaced them, and common drivers of devices."""

RESOURCES: Final = frozenset(
    {
        "amd.com/gpu",
        "attachable-volumes-aws-ebs",
        "attachable-volumes-azure-disk",
        "attachable-volumes-cinder",
        "attachable-volumes-gce-pd",
        "aws.amazon.com/neuron",
        "configmaps",
        "cpu",
        "ephemeral-storage",
        "google.com/tpu",
        "gpu.intel.com/i915",
        "habana.ai/gaudi",
        "memory",
        "nvidia.com/gpu",
        "persistentvolumeclaims",
        "pods",
        "replicationcontrollers",
        "resourcequotas",
        "secrets",
        "services",
        "services.loadbalancers",
        "services.nodeports",
        "storage",
        *UNKNOWN_SCHEDULER.ignored_resources,
        *(
            f"{kind.plural}.{group}" if group else kind.plural
            for kind in kinds.ALL
            for group in kind.groups
        ),
    }
)
"""Well-known resource names of nodes and quotas, without prefixes such as "requests."."""

KINDS: Final = frozenset(
    {"CronJob", "VolumeSnapshot", *(name for k in kinds.SAVED for name in (k.name, k.kind))}
)
GROUPS: Final = frozenset(
    {
        "snapshot.storage.k8s.io",
        *PROVIDERS,
        *(group for kind in kinds.SAVED for group in kind.groups),
    }
)

ADDRESSES: Final = frozenset({"0.0.0.0", "::", "127.0.0.1", "::1", "0.0.0.0/0", "::/0"})
"""The wildcard and loopback IP addresses, and the ranges of all addresses."""

_COMPARING_FUNCTIONS: Final = """
    add all asInteger compareTo exists exists_one filter has hasValue includes isGreaterThan
    isLessThan isQuantity isSemver major minor orValue patch quantity semver sign sub
"""
COMPARING_FUNCTIONS: Final = frozenset(_COMPARING_FUNCTIONS.split())
"""CEL functions that never look inside a string, in contrast to functions like `startsWith`.

A device selector that uses only these still works after its strings are redacted.
"""
_DEVICE_WORDS: Final = """
    allowMultipleAllocations architecture attributes brand capacity cel cores cudaComputeCapability
    cudaDriverVersion device driver driverVersion false healthy in index invalid memory model
    multiprocessors null numa numaNode parentUUID pciAddress pcieRoot productName profile rdma true
    type uuid
"""
DEVICE_WORDS: Final = COMPARING_FUNCTIONS | frozenset(_DEVICE_WORDS.split())
"""CEL keywords and functions of device selectors, and common attribute and capacity names."""

_WORDS: Final = """
    * AMINotFound AMIsReady Aborted Aborting All Always AlwaysAllow Available BestEffort Block Bound
    Closed Closing Complete Completed Completing Container ContainerCreating ContainersReady
    CrashLoopBackOff CreateContainerConfigError CreateContainerError CrossNamespacePodAffinity
    Dedicated Deferred Delete DeletionByPodGC DeletionByTaintManager DeploymentPaused
    Count FailIndex FailJob TerminatingOrFailed
    DeploymentResumed DiskPressure DisruptionTarget DoNotSchedule DoesNotExist Equal
    ErrImageNeverPull ErrImagePull Evicted EvictionByEvictionAPI ExactCount Exists Failed
    FailedCreate FailedDelete FailureTarget False Filesystem FoundNewReplicaSet Gt Gte Honor
    IfHealthyBudget Ignore ImageInspectError ImagePullBackOff Immediate In InProgress Infeasible
    Initialized Inqueue InstanceProfileNotFound InstanceProfileReady InstanceTerminating
    InvalidImageName KubeletHasDiskPressure KubeletHasInsufficientMemory KubeletHasInsufficientPID
    KubeletHasNoDiskPressure KubeletHasSufficientMemory KubeletHasSufficientPID KubeletNotReady
    KubeletReady LaunchFailed Launched Localhost Lost Lt Lte MLDSA44 MLDSA65 MLDSA87 Managed
    MemoryPressure MinimumReplicasAvailable MinimumReplicasUnavailable NetworkUnavailable Never
    NetworkPluginNotReady Isolated ReadOnly ReadWrite pids
    NewReplicaSetAvailable NewReplicaSetCreated NoExecute NoSchedule NodeAffinity NodeLost
    NodePrepareResources NodeStatusNeverUpdated NodeStatusUnknown NodeUnprepareResources None
    NotBestEffort NotIn NotTerminating OCI OnDelete OnFailure Open OrderedReady OutOfcpu OutOfmemory
    OutOfpods PIDPressure Parallel Pending PersistentVolumeClaim Pod PodCompleted PodInitializing
    PodReadyToStartContainers PodResizeInProgress PodResizePending PodScheduled PreemptLowerPriority
    PreemptionByScheduler PreferNoSchedule PriorityClass ProgressDeadlineExceeded Progressing
    Proposed ReadOnlyMany ReadWriteMany ReadWriteOnce ReadWriteOncePod Ready Recreate Recycle
    Registered Released ReplicaFailure ReplicaSetCreateError ReplicaSetUpdated Restart
    RestartAllContainers Restarting Retain RollingUpdate RunContainerError Running RuntimeDefault
    SCTP ScheduleAnyway Scheduled SchedulerError SchedulingGated SecurityGroupsNotFound
    SecurityGroupsReady Shared SubnetsNotFound SubnetsReady Succeeded SuccessCriteriaMet Suspended
    TCP Terminated Terminating TerminationByKubelet True UDP Unconfined UnhealthyDependents Unknown
    Default InPlaceIfPossible InPlaceOnly LeaderCreated LeaderReady ReCreate RecreateGroupAfterStart
    RecreateGroupOnPodRestart UpdateInProgress
    DisruptionAllowed InsufficientPods SufficientPods SyncFailed
    Unschedulable VolumeAttributesClass WaitForFirstConsumer false hard nodev noexec nosuid soft
    Fail Ignore CONNECT CREATE DELETE UPDATE * */* */eviction pods/* pods/eviction
    Audit Cluster Deny Namespaced Warn */scale deployments/* deployments/scale statefulsets/*
    statefulsets/scale
    Auto InPlace InPlaceOrRecreate Initial Off RequestsAndLimits RequestsOnly pods
    ConfigUnsupported FetchingHistory LowConfidence NoPodsMatched RecommendationProvided
    Percent Pods never onsuccess progressively
    preferred replica required restart supervised switchover unsupervised
    true
"""
_KUEUE_WORDS: Final = """
    Active AdmissionCheck AdmissionGated Admitted Any BackoffFinished BestEffortFIFO
    BorrowingOverPreemption ClusterQueueStopped Creation Deactivated Eviction Finished Hold
    HoldAndDrain IgnoreUndeclared InClusterQueue InCohortFairSharing InCohortReclaimWhileBorrowing
    InCohortReclamation Inadmissible LessThanInitialShare LessThanOrEqualToFinalShare
    LocalQueueStopped LowerOrNewerEqualPriority LowerPriority MayStopSearch OnHold PodsReady
    PodsReadyTimeout Preempted PreemptionOverBorrowing QuotaReserved Rejected Replace Requeued Retry
    StrictFIFO TryNextFlavor UsageBasedAdmissionFairSharing WaitingForReplacementPods batch/job
    jobset.x-k8s.io/jobset kueue.x-k8s.io/multikueue kueue.x-k8s.io/provisioning-request
    leaderworkerset.x-k8s.io/leaderworkerset ray.io/raycluster ray.io/rayjob deployment pod
    statefulset TopologyNotFound
"""
WORDS: Final = (
    GATE_HISTORIES.keys()
    | _WORDS.split()
    | set(_KUEUE_WORDS.split())
    | set(MARK_WORDS)
    | {value for _, value in _PRODUCT_MARKS}
    | COMPONENT_NAMES
    | GUARD_WORDS
    | kruise.HOOK_BY_STATE.keys()
    | {NODE_ROLES, *KNOWN_ROLES, *(value for _, value in PAUSE_MARKS)}
    | EVENT_WORDS
    | {kind.plural for kind in kinds.ALL if not kind.is_custom}  # in the rules of policies
    | set(SWITCH_VALUES)
    | {"amd64", "arm64", "linux", "windows"}
    | {"ClusterIP", "ExternalName", "LoadBalancer", "NodePort"}
    | {"Egress", "use-annotation"}  # of a NetworkPolicy, and the port that an Ingress only pretends
    | {"Cluster", "IPv4", "IPv6", "Local", "None"}
    | {*READY_CONDITIONS, REGISTRATION_HEALTHY, REGISTRATION_FAILED, *CAPACITY_TYPES}
    | {value for provider in PROVIDERS.values() for value in provider.fixed_labels.values()}
)
"""Values of enumerated fields, types and reasons of conditions, and names of feature gates."""

VOLUME_PATHS: Final = frozenset(
    {"UNSPECIFIED", "aws:", "disks", "projects", "regions", "subscriptions", "zones"}
)
"""Fixed path segments of cloud volume IDs."""

TEXTS: Final = NAMES | DRIVERS | KINDS | GROUPS | PUBLIC_OWNERS | ADDRESSES | WORDS | VOLUME_PATHS
"""Strings that redaction never replaces.

They are kept in every field, so that two fields with the same value still match.
"""

TIME: Final = lazy_compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,9})?(Z|[+-]\d\d:\d\d)", re.ASCII)
VERSION: Final = lazy_compile(r"v?\d{1,9}\.\d{1,9}(\.\d{1,9})?", re.ASCII)
API_VERSION: Final = lazy_compile(r"v\d{1,3}((alpha|beta)\d{1,3})?", re.ASCII)
DURATION: Final = lazy_compile(r"(\d+(\.\d+)?(ns|us|ms|s|m|h))+|\d{1,6}", re.ASCII)
"""Pattern for a duration as Go writes it, such as "1h30m", or for a number of seconds."""
NUMBER: Final = lazy_compile(r"[+-]?\d+%?", re.ASCII)
"""Pattern for a whole number or a percentage."""


def is_public_label(key: str, value: str) -> bool:
    """Return whether the value is safe to keep under this key."""
    return (key, value) in LABELS or (key in INDEX_LABELS and bool(_INDEX.fullmatch(value)))


def is_public(text: str) -> bool:
    """Return whether the string is safe to keep: a public word, number, time or version."""
    return (
        text in TEXTS
        or text in DEVICE_WORDS
        or text in KEYS
        or text in RESOURCES
        or text in KEY_DOMAINS
        or is_quantity(text)
        or any(
            pattern.fullmatch(text) for pattern in (TIME, VERSION, API_VERSION, DURATION, NUMBER)
        )
    )
