"""The validation rules of the API server that its schemas do not state, listed by type.

`RULES` maps a type, such as "Container" or "apps/v1/Deployment", to the rules for its fields. For
example, `Between("containerPort", 1, _MAX_PORT)` refuses the port 0. In a path, "*" is every item
of a list or value of a map. `when="type=A|B"` limits a rule to those values of another field, and
`since_minor` and `until_minor` limit it to minor versions of Kubernetes. In `when`, a leading "!"
negates the condition, a path alone means that the field is set, and an empty value, as in
"operator=|Equal", matches an unset field. `rules.py` defines the kinds of rules.

A real server has confirmed each row: see tests/replay/apiserver/test_slips.py. A rule that depends
on a feature gate or on the server's options is left out, because a false refusal is worse than a
missed one. The rules for a workload's strategy are with its type, in model/api/workloads.

Upstream: pkg/apis/{apps,autoscaling,batch,core,networking,policy,rbac}/validation (v1.35.4).
"""

from collections.abc import Mapping
from typing import Any, Final

from kschedx.model.api.numbers import MAX_INT32
from kschedx.model.api.schema import schema_of
from kschedx.replay.apiserver.validation import formats, relations
from kschedx.replay.apiserver.validation.formats import (
    DNS_LABEL,
    DNS_SUBDOMAIN,
    LABEL_KEY,
    LABEL_VALUE,
)
from kschedx.replay.apiserver.validation.rules import (
    Amount,
    Between,
    Choice,
    Forbidden,
    Keys,
    Length,
    OneOf,
    RelationRule,
    Required,
    TextRule,
    Unique,
    ValidationRule,
)

Rules = tuple[ValidationRule, ...]
_MAX_PORT: Final = 65535
_MAX_MODE: Final = 0o777
_VOLUME: Final = schema_of("v1", "Pod").field_schema("spec").field_schema("volumes").item_schema
_POD_SECURITY_LABEL: Final = r"metadata.labels.pod-security\.kubernetes\.io"
"""The start of the path to a namespace's labels for Pod Security. A backslash escapes a dot."""


def _labels(path: str, **options: Any) -> Rules:
    """Return the rules for the keys and values of a map of labels."""
    return Keys(path, LABEL_KEY, **options), TextRule(f"{path}.*", LABEL_VALUE, **options)


def _port(path: str, lowest: int = 1) -> Rules:
    """Return the rules for a port that is given by number or by name."""
    return Between(path, lowest, _MAX_PORT), TextRule(path, formats.NAMED_PORT)


def _not_negative(names: str) -> Rules:
    """Return the rule "at least 0" for each of the space-separated fields."""
    return tuple(map(Between, names.split()))


def _counts(name: str, percentage: formats.StringFormat = formats.PERCENTAGE) -> Rules:
    """Return the rules for a field that is a number of pods or a percentage, like maxSurge."""
    return Between(name), TextRule(name, percentage)


def _ids(names: str) -> Rules:
    """Return the rules for the space-separated fields that hold user or group IDs."""
    return tuple(Between(name, 0, MAX_INT32) for name in names.split())


_LABELS_AND_ANNOTATIONS: Final[Rules] = (
    *_labels("metadata.labels"),
    Keys("metadata.annotations", formats.ANNOTATION_KEY),
)
METADATA_RULES: Final[Rules] = (
    *_LABELS_AND_ANNOTATIONS,
    RelationRule(relations.check_annotations_size),
    TextRule("metadata.finalizers.*", LABEL_KEY),
)
"""The rules for the metadata of all objects, including custom resources."""
NOT_VALIDATED: Final = frozenset({("autoscaling.v2.MetricIdentifier", "selector")})
"""The (type, field) pairs inside which the server checks only the types of the values."""

_VALUES_OF_OPERATOR: Final[Rules] = (
    Required("values", when="operator=In|NotIn"),
    Forbidden("values", when="operator=Exists|DoesNotExist"),
)
_DATA_KEY_REFERENCE: Final[Rules] = (
    Required("name"),
    TextRule("name", DNS_SUBDOMAIN),
    TextRule("key", formats.DATA_KEY),
)
"""The rules for a reference to one key of a ConfigMap or a Secret."""
_ENV_FROM_REFERENCE: Final[Rules] = Required("name"), TextRule("name", formats.NAME_PREFIX)
_NO_LOCALHOST_PROFILE: Final = Forbidden("localhostProfile", when="type=RuntimeDefault|Unconfined")
_HAS_SPEC: Final = Required("spec")
_POD_ANNOTATIONS: Final = (
    RelationRule(relations.check_apparmor_annotations),
    RelationRule(relations.check_mirror_annotation),
    RelationRule(relations.check_deletion_cost),
)

_CONTAINERS: Final[Mapping[str, Rules]] = frozendict() | {
    "Container": (
        TextRule("name", DNS_LABEL),
        Required("image"),
        Choice("restartPolicy", ("Always", "Never", "OnFailure")),
        Unique("ports"),
        Unique("volumeMounts", "mountPath"),
        RelationRule(relations.check_mount_propagation),
        Between("livenessProbe.successThreshold", 0, 1),
        Between("startupProbe.successThreshold", 0, 1),
        Forbidden("readinessProbe.terminationGracePeriodSeconds"),
    ),
    "ContainerPort": (
        TextRule("name", formats.PORT_NAME),
        Between("containerPort", 1, _MAX_PORT),
        Between("hostPort", 0, _MAX_PORT),
    ),
    "ResourceRequirements": (
        Keys("limits", formats.RESOURCE_NAME),
        Keys("requests", formats.RESOURCE_NAME),
        Amount("limits.*"),
        Amount("requests.*"),
        RelationRule(relations.check_extended_resources),
    ),
    "EnvVar": (
        TextRule("name", formats.VARIABLE_NAME),
        TextRule("name", formats.OLD_VARIABLE_NAME, until_minor=31),
        OneOf("value valueFrom", is_optional=True),
    ),
    "EnvVarSource": (
        OneOf("configMapKeyRef fieldRef fileKeyRef resourceFieldRef secretKeyRef"),
        TextRule("fieldRef.fieldPath", formats.ENV_FIELD_PATH),
    ),
    "ObjectFieldSelector": (Choice("apiVersion", ("", "v1")),),
    "ResourceFieldSelector": (Required("resource"), TextRule("resource", formats.RESOURCE_FIELD)),
    "ConfigMapKeySelector": _DATA_KEY_REFERENCE,
    "SecretKeySelector": _DATA_KEY_REFERENCE,
    "EnvFromSource": (OneOf("configMapRef secretRef"),),
    "ConfigMapEnvSource": _ENV_FROM_REFERENCE,
    "SecretEnvSource": _ENV_FROM_REFERENCE,
    "Probe": (
        OneOf("exec grpc httpGet tcpSocket"),
        *_not_negative("failureThreshold initialDelaySeconds periodSeconds"),
        *_not_negative("successThreshold timeoutSeconds"),
        Between("terminationGracePeriodSeconds", 1),
    ),
    "LifecycleHandler": (OneOf("exec httpGet sleep tcpSocket"),),
    "ExecAction": (Required("command"),),
    "GRPCAction": (Between("port", 1, _MAX_PORT),),
    "HTTPGetAction": _port("port"),
    "HTTPHeader": (TextRule("name", formats.HEADER_NAME),),
    "SleepAction": (Between("seconds"),),
    "TCPSocketAction": _port("port"),
    "SecurityContext": (
        *_ids("runAsGroup runAsUser"),
        Forbidden("privileged", when="allowPrivilegeEscalation=false"),
    ),
    "AppArmorProfile": (_NO_LOCALHOST_PROFILE, Required("localhostProfile", when="type=Localhost")),
    "SeccompProfile": (_NO_LOCALHOST_PROFILE, TextRule("localhostProfile", formats.RELATIVE_PATH)),
    "VolumeMount": (
        TextRule("subPath", formats.RELATIVE_PATH),
        TextRule("subPathExpr", formats.RELATIVE_PATH),
        OneOf("subPath subPathExpr", is_optional=True),
    ),
}
_VOLUMES: Final[Mapping[str, Rules]] = frozendict() | {
    "Volume": (
        TextRule("name", DNS_LABEL),
        OneOf(" ".join(sorted(_VOLUME.fields.keys() - {"name"})), is_optional=True),
    ),
    "ConfigMapVolumeSource": (Required("name"), Between("defaultMode", 0, _MAX_MODE)),
    "SecretVolumeSource": (Required("secretName"), Between("defaultMode", 0, _MAX_MODE)),
    "ProjectedVolumeSource": (Between("defaultMode", 0, _MAX_MODE),),
    "VolumeProjection": (
        OneOf("configMap downwardAPI secret serviceAccountToken", is_optional=True),
        Required("configMap.name"),
        Required("secret.name"),
    ),
    "KeyToPath": (TextRule("path", formats.RELATIVE_PATH), Between("mode", 0, _MAX_MODE)),
    "DownwardAPIVolumeFile": (
        TextRule("path", formats.RELATIVE_PATH),
        OneOf("fieldRef resourceFieldRef"),
        TextRule("fieldRef.fieldPath", formats.VOLUME_FIELD_PATH),
        Required("resourceFieldRef.containerName"),
    ),
    "ServiceAccountTokenProjection": (
        Between("expirationSeconds", 600),
        TextRule("path", formats.RELATIVE_PATH),
    ),
    "EmptyDirVolumeSource": (Amount("sizeLimit"),),
    "EphemeralVolumeSource": (Required("volumeClaimTemplate"),),
    "HostPathVolumeSource": (
        TextRule("path", formats.PATH_WITHOUT_PARENT),
        Choice(
            "type",
            (
                "",
                "BlockDevice",
                "CharDevice",
                "Directory",
                "DirectoryOrCreate",
                "File",
                "FileOrCreate",
                "Socket",
            ),
        ),
    ),
    "NFSVolumeSource": (TextRule("path", formats.ABSOLUTE_PATH),),
    "v1/PersistentVolumeClaim": (_HAS_SPEC,),
    "PersistentVolumeClaimSpec": (
        Required("accessModes"),
        Required("resources"),
        Required("resources.requests"),
        Required("resources.requests.storage"),
        Amount("resources.requests.storage", allows_zero=False),
        TextRule("storageClassName", DNS_SUBDOMAIN),
    ),
}
_PODS: Final[Mapping[str, Rules]] = frozendict() | {
    "v1/Pod": (
        _HAS_SPEC,
        RelationRule(relations.check_pod_mounts),
        *_POD_ANNOTATIONS,
        TextRule("spec.containers.*.image", formats.TRIMMED),
        TextRule("spec.initContainers.*.image", formats.TRIMMED),
    ),
    "PodTemplateSpec": (
        *_LABELS_AND_ANNOTATIONS,
        _HAS_SPEC,
        *_POD_ANNOTATIONS,
        Forbidden("spec.ephemeralContainers"),
    ),
    "PodSpec": (
        RelationRule(relations.check_container_names),
        RelationRule(relations.check_host_ports),
        RelationRule(relations.check_hook_sleeps),
        RelationRule(relations.check_init_containers),
        Forbidden("containers.*.restartPolicy", until_minor=33),
        Unique("volumes"),
        Unique("topologySpreadConstraints", "topologyKey whenUnsatisfiable"),
        Between("activeDeadlineSeconds", 1),
        *_labels("nodeSelector"),
        TextRule("hostname", DNS_LABEL),
        TextRule("subdomain", DNS_LABEL),
        TextRule("nodeName", DNS_SUBDOMAIN),
        TextRule("priorityClassName", DNS_SUBDOMAIN),
        TextRule("runtimeClassName", DNS_SUBDOMAIN, may_be_empty=False),
        TextRule("serviceAccountName", DNS_SUBDOMAIN),
        TextRule("serviceAccount", DNS_SUBDOMAIN, when="!serviceAccountName"),
        TextRule("readinessGates.*.conditionType", LABEL_KEY),
        Required("dnsConfig", when="dnsPolicy=None"),
        Required("dnsConfig.nameservers", when="dnsPolicy=None"),
        Forbidden("hostPID", when="shareProcessNamespace=true"),
    ),
    "PodDNSConfig": (
        Length("nameservers", 3),
        TextRule("nameservers.*", formats.IP_ADDRESS),
        Required("options.*.name"),
    ),
    "HostAlias": (TextRule("ip", formats.IP_ADDRESS), TextRule("hostnames.*", DNS_SUBDOMAIN)),
    "PodSecurityContext": (
        *_ids("fsGroup runAsGroup runAsUser supplementalGroups.*"),
        TextRule("sysctls.*.name", formats.SYSCTL),
        Unique("sysctls"),
    ),
    "Toleration": (
        TextRule("key", LABEL_KEY),
        Required("key", when="operator=|Equal"),
        TextRule("value", LABEL_VALUE, when="operator=|Equal"),
        Forbidden("value", when="operator=Exists"),
        Forbidden("tolerationSeconds", when="!effect=NoExecute"),
    ),
    "NodeSelectorTerm": (
        TextRule("matchExpressions.*.key", LABEL_KEY),
        Choice("matchFields.*.key", ("metadata.name",)),
        Choice("matchFields.*.operator", ("In", "NotIn")),
        Length("matchFields.*.values", 1),
        TextRule("matchFields.*.values.*", DNS_SUBDOMAIN),
    ),
    "NodeSelectorRequirement": (
        Choice("operator", ("In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt")),
        *_VALUES_OF_OPERATOR,
        Required("values", when="operator=Gt|Lt"),
        Length("values", 1, when="operator=Gt|Lt"),
    ),
    "NodeAffinity": (
        TextRule(
            "requiredDuringSchedulingIgnoredDuringExecution"
            ".nodeSelectorTerms.*.matchExpressions.*.values.*",
            LABEL_VALUE,
            since_minor=33,
        ),
    ),
    "PreferredSchedulingTerm": (Between("weight", 1, 100),),
    "WeightedPodAffinityTerm": (Between("weight", 1, 100),),
    "PodAffinityTerm": (TextRule("topologyKey", LABEL_KEY), TextRule("namespaces.*", DNS_LABEL)),
    "TopologySpreadConstraint": (
        Between("maxSkew", 1),
        Between("minDomains", 1),
        Forbidden("minDomains", when="whenUnsatisfiable=ScheduleAnyway"),
    ),
    "meta.v1.LabelSelector": _labels("matchLabels"),
    "meta.v1.LabelSelectorRequirement": (
        Required("key"),
        Required("operator"),
        TextRule("key", LABEL_KEY),
        Choice("operator", ("In", "NotIn", "Exists", "DoesNotExist")),
        TextRule("values.*", LABEL_VALUE),
        *_VALUES_OF_OPERATOR,
    ),
}
_LONG_RUNNING_WORKLOAD: Final[Rules] = (
    RelationRule(relations.check_selector_not_empty),
    RelationRule(relations.check_template_mounts),
    Between("minReadySeconds"),
    Forbidden("template.spec.activeDeadlineSeconds"),
)
"""The rules that the specs of Deployments, DaemonSets and StatefulSets share."""
_WORKLOADS: Final[Mapping[str, Rules]] = frozendict() | {
    "apps/v1/DaemonSet": (_HAS_SPEC,),
    "apps/v1/Deployment": (_HAS_SPEC,),
    "apps/v1/StatefulSet": (_HAS_SPEC,),
    "apps.v1.DeploymentSpec": (*_LONG_RUNNING_WORKLOAD, Between("revisionHistoryLimit")),
    "apps.v1.RollingUpdateDeployment": (*_counts("maxSurge"), *_counts("maxUnavailable")),
    "apps.v1.DaemonSetSpec": (*_LONG_RUNNING_WORKLOAD, Between("revisionHistoryLimit")),
    "apps.v1.RollingUpdateDaemonSet": (*_counts("maxSurge"), *_counts("maxUnavailable")),
    "apps.v1.StatefulSetSpec": (
        *_LONG_RUNNING_WORKLOAD,
        TextRule("serviceName", DNS_LABEL, since_minor=33),
        *_not_negative("ordinals.start updateStrategy.rollingUpdate.partition"),
        Choice("persistentVolumeClaimRetentionPolicy.whenDeleted", ("", "Delete", "Retain")),
        Choice("persistentVolumeClaimRetentionPolicy.whenScaled", ("", "Delete", "Retain")),
    ),
    # A Job's name becomes the value of a label, which has at most 63 characters.
    "batch/v1/Job": (_HAS_SPEC, Length("metadata.name", 63, when="!spec.manualSelector=true")),
    "batch.v1.JobSpec": (
        RelationRule(relations.check_template_mounts),
        Required("template.spec.restartPolicy"),
        Choice("template.spec.restartPolicy", ("OnFailure", "Never")),
        Choice("template.spec.restartPolicy", ("Never",), when="podFailurePolicy"),
        *_not_negative("activeDeadlineSeconds backoffLimit backoffLimitPerIndex completions"),
        *_not_negative("parallelism ttlSecondsAfterFinished"),
        Forbidden("backoffLimitPerIndex", when="!completionMode=Indexed"),
    ),
    # The controller appends 11 characters to a CronJob's name to name its Jobs.
    "batch/v1/CronJob": (_HAS_SPEC, Required("spec.jobTemplate.spec"), Length("metadata.name", 52)),
    "batch.v1.CronJobSpec": (
        TextRule("schedule", formats.SCHEDULE),
        TextRule("timeZone", formats.TIME_ZONE, may_be_empty=False),
        *_not_negative("failedJobsHistoryLimit startingDeadlineSeconds successfulJobsHistoryLimit"),
    ),
    "policy.v1.PodDisruptionBudgetSpec": (
        *_counts("maxUnavailable", formats.PERCENTAGE_UP_TO_100),
        *_counts("minAvailable", formats.PERCENTAGE_UP_TO_100),
    ),
}
_SOURCES_OF_METRICS: Final = ("ContainerResource", "External", "Object", "Pods", "Resource")
_TARGET_HAS_API_GROUP: Final = "!scaleTargetRef.kind=ReplicationController"
"""A `when` condition. A ReplicationController is in the core group, which has no name."""
_HPA_SPEC: Final[Rules] = (
    Between("minReplicas", 1, until_minor=36),  # the gate HPAScaleToZero
    Between("minReplicas"),
    Between("maxReplicas", 1),
    RelationRule(relations.check_replica_limits),
    TextRule("scaleTargetRef.kind", formats.PATH_SEGMENT),
    TextRule("scaleTargetRef.name", formats.PATH_SEGMENT),
    Required("scaleTargetRef.apiVersion", when=_TARGET_HAS_API_GROUP, since_minor=34),
    TextRule(
        "scaleTargetRef.apiVersion",
        formats.GROUP_AND_VERSION,
        when=_TARGET_HAS_API_GROUP,
        since_minor=34,
    ),
)
_RESOURCE_METRIC_TARGET: Final[Rules] = (
    Required("target.averageValue", when="!target.averageUtilization"),
    Forbidden("target.averageValue", when="target.averageUtilization"),
)
_AUTOSCALERS: Final[Mapping[str, Rules]] = frozendict() | {
    "autoscaling.v1.HorizontalPodAutoscalerSpec": (
        *_HPA_SPEC,
        Between("targetCPUUtilizationPercentage", 1),
    ),
    "autoscaling.v2.HorizontalPodAutoscalerSpec": _HPA_SPEC,
    "autoscaling.v2.MetricSpec": (
        Choice("type", _SOURCES_OF_METRICS),
        OneOf("containerResource external object pods resource", is_optional=True),
        # Each type requires the field of the same name: "Pods" requires `pods`.
        *(
            Required(f"{source[0].lower()}{source[1:]}", when=f"type={source}")
            for source in _SOURCES_OF_METRICS
        ),
        Required("pods.target.averageValue"),
    ),
    "autoscaling.v2.ResourceMetricSource": _RESOURCE_METRIC_TARGET,
    "autoscaling.v2.ContainerResourceMetricSource": (
        *_RESOURCE_METRIC_TARGET,
        TextRule("container", DNS_LABEL),
        TextRule("name", formats.RESOURCE_NAME),
    ),
    "autoscaling.v2.ExternalMetricSource": (
        Required("target.value", when="!target.averageValue"),
        Forbidden("target.value", when="target.averageValue"),
    ),
    "autoscaling.v2.ObjectMetricSource": (Required("target.value", when="!target.averageValue"),),
    "autoscaling.v2.MetricIdentifier": (TextRule("name", formats.PATH_SEGMENT),),
    "autoscaling.v2.MetricTarget": (
        Choice("type", ("AverageValue", "Utilization", "Value")),
        Between("averageUtilization", 1),
        Amount("averageValue", allows_zero=False),
        Amount("value", allows_zero=False),
    ),
    "autoscaling.v2.HPAScalingRules": (
        Between("stabilizationWindowSeconds", 0, 3600),
        Choice("selectPolicy", ("Disabled", "Max", "Min")),
    ),
    "autoscaling.v2.HPAScalingPolicy": (
        Choice("type", ("Percent", "Pods")),
        Between("value", 1),
        Between("periodSeconds", 1, 1800),
    ),
}
_NETWORKS: Final[Mapping[str, Rules]] = frozendict() | {
    "ServiceSpec": (
        *_labels("selector"),
        TextRule("clusterIP", formats.CLUSTER_IP),
        Choice("externalTrafficPolicy", ("", "Cluster", "Local")),
        TextRule("externalIPs.*", formats.IP_ADDRESS),
        TextRule("loadBalancerSourceRanges.*", formats.NETWORK),
        Required("externalName", when="type=ExternalName"),
        TextRule("externalName", formats.EXTERNAL_NAME, when="type=ExternalName"),
    ),
    "ServicePort": (
        TextRule("name", DNS_LABEL),
        Between("port", 1, _MAX_PORT),
        *_port("targetPort", 0),
        Between("nodePort", -MAX_INT32 - 1, _MAX_PORT),
        TextRule("appProtocol", LABEL_KEY),
    ),
    "networking.k8s.io/v1/Ingress": (_HAS_SPEC,),
    "networking.v1.IngressSpec": (
        Required("rules", when="!defaultBackend"),
        TextRule("ingressClassName", DNS_SUBDOMAIN, may_be_empty=False),
        TextRule("rules.*.host", formats.HOST),
    ),
    "networking.v1.IngressTLS": (
        TextRule("hosts.*", formats.TLS_HOST),
        TextRule("secretName", DNS_SUBDOMAIN),
    ),
    "networking.v1.HTTPIngressPath": (
        Required("backend"),
        Required("path", when="pathType=Exact|Prefix"),
        TextRule("path", formats.ABSOLUTE_PATH),
    ),
    "networking.v1.IngressBackend": (OneOf("resource service"),),
    "networking.v1.IngressServiceBackend": (
        Required("name"),
        TextRule("name", formats.SERVICE_NAME, until_minor=35),
        TextRule("name", DNS_LABEL, since_minor=36),
        Required("port"),
    ),
    "networking.v1.ServiceBackendPort": (
        OneOf("name number"),
        TextRule("name", formats.PORT_NAME),
        Between("number", 0, _MAX_PORT),
    ),
    "networking.v1.NetworkPolicyPort": _port("port"),
    "networking.v1.NetworkPolicyPeer": (OneOf("ipBlock podSelector", when="!namespaceSelector"),),
    "networking.v1.IPBlock": (
        TextRule("cidr", formats.NETWORK),
        TextRule("except.*", formats.NETWORK),
        # The gate StrictIPCIDRValidation.
        TextRule("cidr", formats.STRICT_NETWORK, since_minor=36),
        TextRule("except.*", formats.STRICT_NETWORK, since_minor=36),
    ),
}
_RBAC: Final = "rbac.authorization.k8s.io"
_OTHERS: Final[Mapping[str, Rules]] = frozendict() | {
    "v1/ConfigMap": (
        Keys("data", formats.DATA_KEY),
        Keys("binaryData", formats.DATA_KEY),
        RelationRule(relations.check_data_size),
    ),
    "v1/Secret": (
        Keys("data", formats.DATA_KEY),
        Keys("stringData", formats.DATA_KEY),
        RelationRule(relations.check_secret_keys),
    ),
    "v1/Namespace": (
        *(
            Choice(f"{_POD_SECURITY_LABEL}/{mode}", ("baseline", "privileged", "restricted"))
            for mode in ("audit", "enforce", "warn")
        ),
        *(
            TextRule(f"{_POD_SECURITY_LABEL}/{mode}-version", formats.SECURITY_VERSION)
            for mode in ("audit", "enforce", "warn")
        ),
    ),
    "NodeSpec": (Unique("taints", "key effect"),),
    "Taint": (TextRule("key", LABEL_KEY), TextRule("value", LABEL_VALUE)),
    "TypedLocalObjectReference": (Required("kind"), Required("name")),
    "ResourceQuotaSpec": (Amount("hard.*"),),
    "scheduling.k8s.io/v1/PriorityClass": (
        Between(
            "value",
            -MAX_INT32 - 1,
            1_000_000_000,
            when="!metadata.name=system-cluster-critical|system-node-critical",
        ),
    ),
    f"{_RBAC}/v1/ClusterRoleBinding": (
        Choice("roleRef.kind", ("ClusterRole",)),
        RelationRule(relations.check_account_namespaces),
    ),
    f"{_RBAC}/v1/Role": (Forbidden("rules.*.nonResourceURLs"),),
    "rbac.v1.PolicyRule": (
        Required("apiGroups", when="!nonResourceURLs"),
        Required("resources", when="!nonResourceURLs"),
        Forbidden("resources", when="nonResourceURLs"),
        Forbidden("apiGroups", when="nonResourceURLs"),
    ),
    "rbac.v1.RoleRef": (
        Choice("apiGroup", ("", _RBAC)),
        Choice("kind", ("ClusterRole", "Role")),
        TextRule("name", formats.PATH_SEGMENT),
    ),
    "rbac.v1.Subject": (
        Choice("kind", ("Group", "ServiceAccount", "User")),
        TextRule("name", DNS_SUBDOMAIN, when="kind=ServiceAccount"),
        Forbidden("apiGroup", when="kind=ServiceAccount"),
        Choice("apiGroup", ("", _RBAC), when="kind=Group|User"),
    ),
}
RULES: Final[Mapping[str, Rules]] = frozendict() | {
    **_CONTAINERS,
    **_VOLUMES,
    **_PODS,
    **_WORKLOADS,
    **_AUTOSCALERS,
    **_NETWORKS,
    **_OTHERS,
}
"""The rules for each type, by the type's name in the schema table model/api/api_fields.tsv."""
