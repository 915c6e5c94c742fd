"""A table that says, for each field of a written object, how far kschedx can judge its change.

For example, a change of `nodeSelector` is simulated, a new `image` is assumed to work, and the
effect of new `finalizers` is unknown. That is the field's "treatment". A path gets the treatment of
the innermost field that the table lists. A listed type has a treatment for each of its fields,
which a test checks against the API's schemas.
"""

from collections.abc import Mapping, Sequence
from enum import Enum, auto
from typing import Final

from kschedx.model.api.schema import ANY, Schema, schema_of


class Treatment(Enum):
    """How kschedx deals with a changed field when it judges a change."""

    SIMULATED = auto()
    INERT = auto()
    """The field has no effect on pods, apart from the rollout that its change may start."""
    ASSUMED = auto()
    """Only the application knows whether the value works. The answer lists it as an assumption."""
    UNKNOWN = auto()
    """The field may harm pods in a way that is not simulated. Setting it is reported as a doubt."""


def _treatments(
    simulated: str = "", inert: str = "", assumed: str = "", unknown: str = ""
) -> Mapping[str, Treatment]:
    """Return the treatment of each field. Each argument has field names, separated by spaces."""
    # The parameters are in the order of the members of `Treatment`.
    fields_by_treatment = zip(Treatment, (simulated, inert, assumed, unknown), strict=True)
    return {name: treatment for treatment, names in fields_by_treatment for name in names.split()}


_TOP_LEVEL_FIELDS: Final = _treatments(simulated="metadata spec", inert="apiVersion kind status")
"""The top-level fields that most kinds have."""
_VOLUME_SOURCES: Final = (
    "awsElasticBlockStore azureDisk azureFile cephfs cinder csi fc flexVolume flocker "
    "gcePersistentDisk glusterfs hostPath iscsi nfs photonPersistentDisk portworxVolume quobyte "
    "rbd scaleIO storageos vsphereVolume"
)
_SECURITY_FIELDS: Final = (
    "appArmorProfile runAsGroup runAsNonRoot runAsUser seLinuxOptions seccompProfile windowsOptions"
)
_REPLICA_FIELDS: Final = "minReadySeconds replicas selector template"

FIELDS: Final[Mapping[str, Mapping[str, Treatment]]] = frozendict() | {
    "meta.v1.ObjectMeta": _treatments(
        simulated="generateName labels name namespace",
        inert="annotations creationTimestamp deletionGracePeriodSeconds deletionTimestamp "
        "generation managedFields resourceVersion selfLink uid",
        unknown="finalizers ownerReferences",
    ),
    # Pods
    "PodSpec": _treatments(
        simulated="affinity containers hostNetwork initContainers nodeName nodeSelector os "
        "overhead podNetwork preemptionPolicy priority priorityClassName readinessGates "
        "resourceClaims resources restartPolicy runtimeClassName schedulerName schedulingGates "
        "schedulingGroup serviceAccount serviceAccountName terminationGracePeriodSeconds "
        "tolerations topologySpreadConstraints volumes workloadRef",
        assumed="activeDeadlineSeconds automountServiceAccountToken dnsConfig dnsPolicy "
        "enableServiceLinks hostAliases hostIPC hostPID hostUsers hostname hostnameOverride "
        "imagePullSecrets securityContext setHostnameAsFQDN shareProcessNamespace subdomain",
        unknown="ephemeralContainers evictionResponders",
    ),
    "Container": _treatments(
        simulated="hostCgroupNamespace name resources restartPolicy restartPolicyRules",
        inert="resizePolicy stdin stdinOnce terminationMessagePath terminationMessagePolicy tty",
        assumed="args command env envFrom image imagePullPolicy lifecycle livenessProbe ports "
        "readinessProbe securityContext startupProbe volumeDevices volumeMounts workingDir",
    ),
    "ResourceRequirements": _treatments(simulated="claims requests", assumed="limits"),
    "PodSecurityContext": _treatments(
        simulated="sysctls",
        assumed=f"{_SECURITY_FIELDS} fsGroup fsGroupChangePolicy seLinuxChangePolicy "
        "supplementalGroups supplementalGroupsPolicy",
    ),
    "SeccompProfile": _treatments(assumed="type", unknown="localhostProfile oci"),
    "AppArmorProfile": _treatments(assumed="type", unknown="localhostProfile"),
    "Volume": _treatments(
        simulated="ephemeral name persistentVolumeClaim",
        assumed=f"{_VOLUME_SOURCES} configMap downwardAPI emptyDir image projected secret",
        unknown="gitRepo",
    ),
    # Workloads
    "apps.v1.DeploymentSpec": _treatments(
        simulated=f"{_REPLICA_FIELDS} paused progressDeadlineSeconds strategy",
        inert="revisionHistoryLimit",
        unknown="scheduling",
    ),
    "apps.v1.StatefulSetSpec": _treatments(
        simulated=f"{_REPLICA_FIELDS} ordinals persistentVolumeClaimRetentionPolicy "
        "podManagementPolicy updateStrategy volumeClaimTemplates",
        inert="revisionHistoryLimit",
        assumed="serviceName",
    ),
    "apps.v1.DaemonSetSpec": _treatments(
        simulated="minReadySeconds selector template updateStrategy", inert="revisionHistoryLimit"
    ),
    "apps.v1.ReplicaSetSpec": _treatments(simulated=_REPLICA_FIELDS),
    "ReplicationControllerSpec": _treatments(simulated=_REPLICA_FIELDS),
    "batch.v1.JobSpec": _treatments(
        simulated="activeDeadlineSeconds backoffLimit backoffLimitPerIndex completions "
        "manualSelector maxFailedIndexes parallelism podFailurePolicy podReplacementPolicy "
        "selector suspend template",
        inert="ttlSecondsAfterFinished",
        assumed="completionMode successPolicy",
        unknown="managedBy scheduling",
    ),
    "batch.v1.CronJobSpec": _treatments(
        simulated="jobTemplate suspend",
        inert="failedJobsHistoryLimit successfulJobsHistoryLimit",
        assumed="concurrencyPolicy schedule startingDeadlineSeconds timeZone",
    ),
    "autoscaling.v1.HorizontalPodAutoscalerSpec": _treatments(
        simulated="maxReplicas minReplicas scaleTargetRef", assumed="targetCPUUtilizationPercentage"
    ),
    "autoscaling.v2.HorizontalPodAutoscalerSpec": _treatments(
        simulated="maxReplicas minReplicas scaleTargetRef", assumed="behavior metrics"
    ),
    "policy.v1.PodDisruptionBudgetSpec": _treatments(
        simulated="maxUnavailable minAvailable selector unhealthyPodEvictionPolicy"
    ),
    # What pods refer to
    "v1/ConfigMap": _treatments(inert="immutable", assumed="binaryData data"),
    "v1/Secret": _treatments(inert="immutable", assumed="data stringData type"),
    "v1/ServiceAccount": _treatments(
        inert="secrets", assumed="automountServiceAccountToken imagePullSecrets"
    ),
    "scheduling.k8s.io/v1/PriorityClass": _treatments(
        simulated="globalDefault preemptionPolicy value", inert="description"
    ),
    "node.k8s.io/v1/RuntimeClass": _treatments(simulated="overhead scheduling", assumed="handler"),
    "ServiceSpec": _treatments(
        simulated="selector",
        assumed="allocateLoadBalancerNodePorts clusterIP clusterIPs externalIPs externalName "
        "externalTrafficPolicy healthCheckNodePort internalTrafficPolicy ipFamilies ipFamilyPolicy "
        "loadBalancerClass loadBalancerIP loadBalancerSourceRanges ports publishNotReadyAddresses "
        "sessionAffinity sessionAffinityConfig trafficDistribution type",
    ),
    # Nodes and namespaces
    "NodeSpec": _treatments(
        simulated="taints unschedulable",
        inert="externalID",
        unknown="configSource podCIDR podCIDRs podPreemptionPolicy providerID",
    ),
    "NamespaceSpec": _treatments(inert="finalizers"),  # only a subresource changes them
    "LimitRangeSpec": _treatments(simulated="limits"),
    "ResourceQuotaSpec": _treatments(simulated="hard scopeSelector scopes"),
    # Devices
    **{
        f"resource.{version}.DeviceClaim": _treatments(
            simulated="constraints requests", assumed="config"
        )
        for version in ("v1", "v1beta1", "v1beta2")
    },
    # Storage
    "PersistentVolumeClaimSpec": _treatments(
        simulated="accessModes resources selector storageClassName volumeMode volumeName",
        assumed="dataSource dataSourceRef volumeAttributesClassName",
    ),
    "PersistentVolumeSpec": _treatments(
        simulated="accessModes capacity claimRef nodeAffinity persistentVolumeReclaimPolicy "
        "storageClassName volumeMode",
        assumed=f"{_VOLUME_SOURCES} local mountOptions volumeAttributesClassName",
    ),
    "storage.k8s.io/v1/StorageClass": _treatments(
        simulated="allowVolumeExpansion allowedTopologies reclaimPolicy volumeBindingMode",
        assumed="mountOptions parameters provisioner",
    ),
    "storage.k8s.io/v1/CSIStorageCapacity": _treatments(
        simulated="capacity maximumVolumeSize nodeTopology storageClassName"
    ),
    "storage.v1.CSIDriverSpec": _treatments(
        simulated="attachRequired preventPodSchedulingIfMissing storageCapacity",
        assumed="fsGroupPolicy nodeAllocatableUpdatePeriodSeconds podInfoOnMount requiresRepublish "
        "seLinuxMount serviceAccountTokenInSecrets tokenRequests volumeLifecycleModes",
    ),
    "storage.v1.CSINodeSpec": _treatments(simulated="drivers", unknown="driverRegistrations"),
    "storage.v1.VolumeAttachmentSpec": _treatments(unknown="attacher nodeName source"),
}
"""The treatment of each field, by API type. The types are named as in `api_fields.tsv`."""

_POD_TEMPLATE_SCHEMA: Final = (
    schema_of("apps/v1", "Deployment").field_schema("spec").field_schema("template")
)
_METADATA_SCHEMA: Final = _POD_TEMPLATE_SCHEMA.field_schema("metadata")


def treatment_at(schema: Schema, path: Sequence[str], of_kind: Treatment) -> Treatment:
    """Return the treatment of the field at `path` in an object with this schema.

    `of_kind` is the default for the object's kind. It applies if `FIELDS` has no type on the path.
    """
    treatment = of_kind
    for depth, key in enumerate(path):
        if key.startswith("["):  # an item of a list
            schema = schema.item_schema
            continue
        if schema.type in FIELDS:
            treatment = FIELDS[schema.type].get(key) or _TOP_LEVEL_FIELDS.get(
                key, Treatment.UNKNOWN
            )
        # A custom resource has no known schema, but its metadata is that of any object, and a
        # custom workload has ordinary pod templates.
        if schema is ANY and depth == 0 and key == "metadata":
            schema = _METADATA_SCHEMA
        elif schema is ANY and of_kind is Treatment.SIMULATED and key.lower().endswith("template"):
            schema = _POD_TEMPLATE_SCHEMA
        else:
            schema = schema.field_schema(key)
    return treatment
