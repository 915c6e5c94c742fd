"""The table that gives each field of a written object its treatment.

A path gets the treatment of the innermost field that the table lists. A listed type has a
treatment for each of its fields, which a test checks against the API's schemas.
"""

from collections.abc import Mapping, Sequence
from enum import Enum, auto
from typing import Final

from kschedx.model.api.schema import ANY, Schema, schema_of


class Treatment(Enum):
    """What an assessment makes of a changed field."""

    SIMULATED = auto()
    INERT = auto()
    """It has no effect, apart from the rollout that it may start."""
    ASSUMED = auto()
    """Only the application knows whether it works. An assumption names it."""
    UNKNOWN = auto()
    """It may harm pods in a way that is not simulated. Setting it is a doubt."""


def _row(
    simulated: str = "", inert: str = "", assumed: str = "", unknown: str = ""
) -> Mapping[str, Treatment]:
    listed = zip(Treatment, (simulated, inert, assumed, unknown), strict=True)
    return {name: treatment for treatment, names in listed for name in names.split()}


_HEAD: Final = _row(simulated="metadata spec", inert="apiVersion kind status")
"""The fields that most kinds have."""
_DISKS: Final = (
    "awsElasticBlockStore azureDisk azureFile cephfs cinder csi fc flexVolume flocker "
    "gcePersistentDisk glusterfs hostPath iscsi nfs photonPersistentDisk portworxVolume quobyte "
    "rbd scaleIO storageos vsphereVolume"
)
_SECURITY: Final = (
    "appArmorProfile runAsGroup runAsNonRoot runAsUser seLinuxOptions seccompProfile windowsOptions"
)
_REPLICAS: Final = "minReadySeconds replicas selector template"

FIELDS: Final[Mapping[str, Mapping[str, Treatment]]] = {
    "meta.v1.ObjectMeta": _row(
        simulated="generateName labels name namespace",
        inert="annotations creationTimestamp deletionGracePeriodSeconds deletionTimestamp "
        "generation managedFields resourceVersion selfLink uid",
        unknown="finalizers ownerReferences",
    ),
    # Pods
    "PodSpec": _row(
        simulated="affinity containers hostNetwork initContainers nodeName nodeSelector os "
        "overhead podNetwork preemptionPolicy priority priorityClassName readinessGates "
        "resourceClaims resources restartPolicy runtimeClassName schedulerName schedulingGates "
        "schedulingGroup serviceAccount serviceAccountName terminationGracePeriodSeconds "
        "tolerations topologySpreadConstraints volumes",
        assumed="activeDeadlineSeconds automountServiceAccountToken dnsConfig dnsPolicy "
        "enableServiceLinks hostAliases hostIPC hostPID hostUsers hostname hostnameOverride "
        "imagePullSecrets securityContext setHostnameAsFQDN shareProcessNamespace subdomain",
        unknown="ephemeralContainers evictionResponders",
    ),
    "Container": _row(
        simulated="hostCgroupNamespace name resources restartPolicy restartPolicyRules",
        inert="resizePolicy stdin stdinOnce terminationMessagePath terminationMessagePolicy tty",
        assumed="args command env envFrom image imagePullPolicy lifecycle livenessProbe ports "
        "readinessProbe securityContext startupProbe volumeDevices volumeMounts workingDir",
    ),
    "ResourceRequirements": _row(simulated="claims requests", assumed="limits"),
    "PodSecurityContext": _row(
        simulated="sysctls",
        assumed=f"{_SECURITY} fsGroup fsGroupChangePolicy seLinuxChangePolicy supplementalGroups "
        "supplementalGroupsPolicy",
    ),
    "SeccompProfile": _row(assumed="type", unknown="localhostProfile oci"),
    "AppArmorProfile": _row(assumed="type", unknown="localhostProfile"),
    "Volume": _row(
        simulated="ephemeral name persistentVolumeClaim",
        assumed=f"{_DISKS} configMap downwardAPI emptyDir image projected secret",
        unknown="gitRepo",
    ),
    # Workloads
    "apps.v1.DeploymentSpec": _row(
        simulated=f"{_REPLICAS} paused progressDeadlineSeconds strategy",
        inert="revisionHistoryLimit",
        unknown="scheduling",
    ),
    "apps.v1.StatefulSetSpec": _row(
        simulated=f"{_REPLICAS} ordinals persistentVolumeClaimRetentionPolicy podManagementPolicy "
        "updateStrategy volumeClaimTemplates",
        inert="revisionHistoryLimit",
        assumed="serviceName",
    ),
    "apps.v1.DaemonSetSpec": _row(
        simulated="minReadySeconds selector template updateStrategy", inert="revisionHistoryLimit"
    ),
    "apps.v1.ReplicaSetSpec": _row(simulated=_REPLICAS),
    "ReplicationControllerSpec": _row(simulated=_REPLICAS),
    "batch.v1.JobSpec": _row(
        simulated="activeDeadlineSeconds backoffLimit backoffLimitPerIndex completions "
        "manualSelector maxFailedIndexes parallelism podFailurePolicy podReplacementPolicy "
        "selector suspend template",
        inert="ttlSecondsAfterFinished",
        assumed="completionMode successPolicy",
        unknown="managedBy scheduling",
    ),
    "batch.v1.CronJobSpec": _row(
        simulated="jobTemplate suspend",
        inert="failedJobsHistoryLimit successfulJobsHistoryLimit",
        assumed="concurrencyPolicy schedule startingDeadlineSeconds timeZone",
    ),
    "autoscaling.v1.HorizontalPodAutoscalerSpec": _row(
        simulated="maxReplicas minReplicas scaleTargetRef", assumed="targetCPUUtilizationPercentage"
    ),
    "autoscaling.v2.HorizontalPodAutoscalerSpec": _row(
        simulated="maxReplicas minReplicas scaleTargetRef", assumed="behavior metrics"
    ),
    "policy.v1.PodDisruptionBudgetSpec": _row(
        simulated="maxUnavailable minAvailable selector unhealthyPodEvictionPolicy"
    ),
    # What pods refer to
    "v1/ConfigMap": _row(inert="immutable", assumed="binaryData data"),
    "v1/Secret": _row(inert="immutable", assumed="data stringData type"),
    "v1/ServiceAccount": _row(
        inert="secrets", assumed="automountServiceAccountToken imagePullSecrets"
    ),
    "scheduling.k8s.io/v1/PriorityClass": _row(
        simulated="globalDefault preemptionPolicy value", inert="description"
    ),
    "node.k8s.io/v1/RuntimeClass": _row(simulated="overhead scheduling", assumed="handler"),
    "ServiceSpec": _row(
        simulated="selector",
        assumed="allocateLoadBalancerNodePorts clusterIP clusterIPs externalIPs externalName "
        "externalTrafficPolicy healthCheckNodePort internalTrafficPolicy ipFamilies ipFamilyPolicy "
        "loadBalancerClass loadBalancerIP loadBalancerSourceRanges ports publishNotReadyAddresses "
        "sessionAffinity sessionAffinityConfig trafficDistribution type",
    ),
    # Nodes and namespaces
    "NodeSpec": _row(
        simulated="taints unschedulable",
        inert="externalID",
        unknown="configSource podCIDR podCIDRs podPreemptionPolicy providerID",
    ),
    "NamespaceSpec": _row(inert="finalizers"),  # only a subresource changes them
    "LimitRangeSpec": _row(simulated="limits"),
    "ResourceQuotaSpec": _row(simulated="hard scopeSelector scopes"),
    # Storage
    "PersistentVolumeClaimSpec": _row(
        simulated="accessModes resources selector storageClassName volumeMode volumeName",
        assumed="dataSource dataSourceRef volumeAttributesClassName",
    ),
    "PersistentVolumeSpec": _row(
        simulated="accessModes capacity claimRef nodeAffinity persistentVolumeReclaimPolicy "
        "storageClassName volumeMode",
        assumed=f"{_DISKS} local mountOptions volumeAttributesClassName",
    ),
    "storage.k8s.io/v1/StorageClass": _row(
        simulated="allowVolumeExpansion allowedTopologies reclaimPolicy volumeBindingMode",
        assumed="mountOptions parameters provisioner",
    ),
    "storage.k8s.io/v1/CSIStorageCapacity": _row(
        simulated="capacity maximumVolumeSize nodeTopology storageClassName"
    ),
    "storage.v1.CSIDriverSpec": _row(
        simulated="attachRequired preventPodSchedulingIfMissing storageCapacity",
        assumed="fsGroupPolicy nodeAllocatableUpdatePeriodSeconds podInfoOnMount requiresRepublish "
        "seLinuxMount serviceAccountTokenInSecrets tokenRequests volumeLifecycleModes",
    ),
    "storage.v1.CSINodeSpec": _row(simulated="drivers", unknown="driverRegistrations"),
    "storage.v1.VolumeAttachmentSpec": _row(unknown="attacher nodeName source"),
}
"""The treatments by type, with the names of the types in `api_fields.tsv`."""

_TEMPLATE: Final = schema_of("apps/v1", "Deployment").of("spec").of("template")
_METADATA: Final = _TEMPLATE.of("metadata")


def treatment_at(schema: Schema, path: Sequence[str], of_kind: Treatment) -> Treatment:
    """Return the treatment of a field. `of_kind` is that of a kind which the table lacks."""
    found = of_kind
    for depth, key in enumerate(path):
        if key.startswith("["):
            schema = schema.item
            continue
        if schema.type in FIELDS:
            found = FIELDS[schema.type].get(key) or _HEAD.get(key, Treatment.UNKNOWN)
        if schema is ANY and (depth, key) == (0, "metadata"):
            schema = _METADATA
        elif schema is ANY and of_kind is Treatment.SIMULATED and key.lower().endswith("template"):
            schema = _TEMPLATE  # of a custom workload
        else:
            schema = schema.of(key)
    return found
