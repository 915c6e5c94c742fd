"""The table of the Kubernetes kinds that kschedx reads, with their API groups and kubectl names.

`ALL` has one `Kind` for each, which links the Python type to the kind's names in manifests, in URLs
and on the command line. The constants below it are subsets and indexes of that table. The functions
look a kind up, for example by "deploy" in `kschedx why deploy/web`.

Upstream: `kubectl api-resources` (1.35).
"""

from collections.abc import Mapping
from functools import cached_property, partial
from typing import Any, Final
from urllib.parse import quote

from kschedx.base.caching import LazyDict
from kschedx.base.deferred import DeferredClass
from kschedx.base.errors import UsageError
from kschedx.base.record import Record
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.model.api import optional
from kschedx.model.api.cluster_autoscaler import STATUS_CONFIG_MAP
from kschedx.model.api.core import ConfigMap, Namespace, Service, ServiceAccount
from kschedx.model.api.event import Event
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.karpenter import EC2NodeClass, NodeClaim, NodePool
from kschedx.model.api.lease import Lease
from kschedx.model.api.meta import Object
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.node import Node
from kschedx.model.api.optional import KUEUE_CONFIG_MAP, KUEUE_GROUP, VOLCANO_CONFIG_MAP
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import LimitRange, PodDisruptionBudget, ResourceQuota
from kschedx.model.api.scheduling import KubePodGroup, KubeWorkload, PriorityClass, RuntimeClass
from kschedx.model.api.storage import (
    CSIDriver,
    CSINode,
    CSIStorageCapacity,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
    VolumeAttachment,
)
from kschedx.model.api.vertical_autoscaler import VerticalPodAutoscaler
from kschedx.model.api.webhooks import (
    MutatingAdmissionPolicy,
    MutatingWebhookConfiguration,
    ValidatingAdmissionPolicy,
    ValidatingAdmissionPolicyBinding,
    ValidatingWebhookConfiguration,
)
from kschedx.model.api.workloads.advanced_statefulset import AdvancedStatefulSet
from kschedx.model.api.workloads.argo_rollout import ArgoRollout
from kschedx.model.api.workloads.cloneset import CloneSet
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.job import CronJob, Job
from kschedx.model.api.workloads.leaderworkerset import LeaderWorkerSet
from kschedx.model.api.workloads.replicaset import ReplicaSet, ReplicationController
from kschedx.model.api.workloads.revision import ControllerRevision
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.ecosystem.operators import OWNER_KINDS
from kschedx.model.snapshot.custom_resources import TYPES

_Type = type[Object]
_NUMEROUS_KINDS: Final = frozenset(
    {"CSINode", "CSIStorageCapacity", "Node", "NodeClaim", "ResourceSlice"}
    | {"Event", "KueueWorkload", "Lease", "OtherObject", "PersistentVolume", "Pod"}
    | {"PodMetrics", "VolumeAttachment"}
)
"""The kinds that a cluster has many objects of, and that people rarely write manifests for."""


class Kind(Record, dict=True):
    """A Kubernetes kind, with its Python type, API groups and resource names."""

    type_or_deferred: _Type | DeferredClass[Any]
    """The Python type, or a placeholder that imports the type when it is first needed."""
    groups: tuple[str, ...]
    """API groups that serve or once served the kind, in any version. "" is the core group."""
    plural: str
    short_names: tuple[str, ...] = ()
    """Short names that kubectl accepts for the kind, such as "po"."""
    namespaced: bool = True
    version: str = "v1"
    is_custom: bool = False
    """Whether the kind exists only with a CustomResourceDefinition or a feature gate."""
    is_read_from_cluster: bool = True
    """Whether the kind is read from a live cluster, and not only from files."""
    manifest_kind: str = ""
    """The `kind` in manifests if it differs from the type's name, such as "Job" for VolcanoJob."""
    only_names: tuple[str, ...] = ()
    """If not empty, only objects with these names are read, such as specific ConfigMaps."""
    is_link_end: bool = False
    """Whether the kind is read only for its links to other objects. See `LINK_ENDS`."""

    @cached_property
    def type(self) -> _Type:
        """The Python type of the kind's objects. Its module is imported if necessary."""
        return (
            self.type_or_deferred.value
            if isinstance(self.type_or_deferred, DeferredClass)
            else self.type_or_deferred
        )

    @property
    def type_if_loaded(self) -> _Type:
        """The Python type, or a stand-in without instances if the type is not imported yet.

        Use it for comparisons and lookups, to keep the start of the program fast.
        """
        return (
            self.type_or_deferred.if_loaded
            if isinstance(self.type_or_deferred, DeferredClass)
            else self.type_or_deferred
        )

    @cached_property
    def name(self) -> str:
        """The name of the kind in kschedx. It is unique: Volcano's Job is "VolcanoJob"."""
        if not isinstance(self.type_or_deferred, DeferredClass):
            return self.type_or_deferred.kind_name
        if self.is_link_end and self.is_custom:  # as for any other custom kind in a manifest
            return f"{self.manifest_kind or self.type_or_deferred.name}.{self.groups[0]}"
        return self.type_or_deferred.name

    @cached_property
    def is_kept_whole(self) -> bool:
        """Whether a snapshot also keeps the full JSON of these objects, to compare manifests."""
        return self.name not in _NUMEROUS_KINDS

    @property
    def kind(self) -> str:
        """The value of the `kind` field in manifests."""
        return self.manifest_kind or self.name.partition(".")[0]

    @property
    def api_version(self) -> str:
        """The kind's apiVersion, such as "v1" or "apps/v1"."""
        return f"{self.groups[0]}/{self.version}" if self.groups[0] else self.version

    @property
    def resource(self) -> str:
        """The resource name for kubectl. For custom resources it includes the API group."""
        return f"{self.plural}.{self.groups[0]}" if self.is_custom else self.plural

    def list_url_path(self, version: str = "", namespace: str = "") -> str:
        """Return the URL path that lists all objects of this kind, or those in a namespace."""
        group = self.groups[0]
        version = version or self.version
        prefix = f"/apis/{group}/{version}" if group else f"/api/{version}"
        scope = f"/namespaces/{quote(namespace, safe='')}" if namespace and self.namespaced else ""
        return f"{prefix}{scope}/{self.plural}"

    def key(self, name: str, namespace: str) -> str:
        """Return the Snapshot key of an object of this kind."""
        return f"{namespace}/{name}" if self.namespaced else name


# The API groups that several kinds share.
_CORE: Final = ("",)
_ADMISSION: Final = ("admissionregistration.k8s.io",)
_APPS: Final = ("apps", "extensions")
_STORAGE: Final = ("storage.k8s.io",)
_DEVICES: Final = ("resource.k8s.io",)
_KARPENTER: Final = ("karpenter.sh",)
_KRUISE: Final = ("apps.kruise.io",)
_GANGS: Final = ("scheduling.k8s.io",)
_VOLCANO: Final = ("scheduling.volcano.sh",)


def _kind_of_custom_resource(group: str, kind: str) -> Kind:
    """Return the Kind of an operator's custom resource, from its entry in `OWNER_KINDS`."""
    owner_kind = OWNER_KINDS[group, kind]
    plural, _, version = owner_kind.plural_and_version.partition("/")
    return Kind(
        TYPES[group, kind],
        (group,),
        plural,
        owner_kind.short_names,
        version=version,
        is_custom=True,
        is_read_from_cluster=owner_kind.is_read_from_cluster,
    )


OPERATOR_KINDS: Final = tuple(_kind_of_custom_resource(*key) for key in TYPES)
"""The kinds of operators' custom resources, which are read through a table of their fields."""
_kueue_kind: Final = partial(Kind, groups=(KUEUE_GROUP,), version="v1beta2", is_custom=True)
KUEUE: Final = (
    _kueue_kind(
        optional.KUEUE_WORKLOAD,
        plural="workloads",
        short_names=("kwl", "wl", "workload"),
        manifest_kind="Workload",
    ),
    _kueue_kind(optional.LOCAL_QUEUE, plural="localqueues", short_names=("lq",)),
    _kueue_kind(
        optional.CLUSTER_QUEUE, plural="clusterqueues", short_names=("cq",), namespaced=False
    ),
    _kueue_kind(optional.COHORT, plural="cohorts", namespaced=False),
    _kueue_kind(
        optional.RESOURCE_FLAVOR, plural="resourceflavors", short_names=("rf",), namespaced=False
    ),
    _kueue_kind(
        optional.WORKLOAD_PRIORITY_CLASS, plural="workloadpriorityclasses", namespaced=False
    ),
    _kueue_kind(optional.ADMISSION_CHECK, plural="admissionchecks", namespaced=False),
)
ALL: Final[tuple[Kind, ...]] = (
    Kind(Pod, _CORE, "pods", ("po",)),
    Kind(Node, _CORE, "nodes", ("no",), namespaced=False),
    Kind(Namespace, _CORE, "namespaces", ("ns",), namespaced=False),
    Kind(PersistentVolume, _CORE, "persistentvolumes", ("pv",), namespaced=False),
    Kind(PersistentVolumeClaim, _CORE, "persistentvolumeclaims", ("pvc",)),
    Kind(Service, _CORE, "services", ("svc",)),
    Kind(ReplicationController, _CORE, "replicationcontrollers", ("rc",)),
    Kind(LimitRange, _CORE, "limitranges", ("limits",)),
    Kind(ResourceQuota, _CORE, "resourcequotas", ("quota",)),
    Kind(ReplicaSet, _APPS, "replicasets", ("rs",)),
    Kind(StatefulSet, ("apps",), "statefulsets", ("sts",)),
    Kind(Deployment, _APPS, "deployments", ("deploy",)),
    Kind(DaemonSet, _APPS, "daemonsets", ("ds",)),
    Kind(ControllerRevision, ("apps",), "controllerrevisions"),
    Kind(Job, ("batch",), "jobs"),
    Kind(PodDisruptionBudget, ("policy",), "poddisruptionbudgets", ("pdb",)),
    Kind(PriorityClass, ("scheduling.k8s.io",), "priorityclasses", ("pc",), namespaced=False),
    Kind(RuntimeClass, ("node.k8s.io",), "runtimeclasses", namespaced=False),
    Kind(StorageClass, _STORAGE, "storageclasses", ("sc",), namespaced=False),
    Kind(CSINode, _STORAGE, "csinodes", namespaced=False),
    Kind(CSIDriver, _STORAGE, "csidrivers", namespaced=False),
    Kind(CSIStorageCapacity, _STORAGE, "csistoragecapacities"),
    Kind(VolumeAttachment, _STORAGE, "volumeattachments", namespaced=False),
    Kind(optional.RESOURCE_CLAIM, _DEVICES, "resourceclaims"),
    Kind(optional.RESOURCE_CLAIM_TEMPLATE, _DEVICES, "resourceclaimtemplates"),
    Kind(optional.RESOURCE_SLICE, _DEVICES, "resourceslices", namespaced=False),
    Kind(optional.DEVICE_CLASS, _DEVICES, "deviceclasses", namespaced=False),
    Kind(NodePool, _KARPENTER, "nodepools", namespaced=False, is_custom=True),
    Kind(NodeClaim, _KARPENTER, "nodeclaims", namespaced=False, is_custom=True),
    Kind(
        EC2NodeClass,
        ("karpenter.k8s.aws",),
        "ec2nodeclasses",
        ("ec2nc", "ec2ncs"),
        namespaced=False,
        is_custom=True,
    ),
    Kind(optional.POD_GROUP, _VOLCANO, "podgroups", ("pg",), version="v1beta1", is_custom=True),
    Kind(
        optional.QUEUE,
        _VOLCANO,
        "queues",
        ("q",),
        namespaced=False,
        version="v1beta1",
        is_custom=True,
    ),
    Kind(
        optional.VOLCANO_JOB,
        ("batch.volcano.sh",),
        "jobs",
        ("vcjob", "vj"),
        version="v1alpha1",
        is_custom=True,
        manifest_kind="Job",
    ),
    Kind(
        ConfigMap,
        _CORE,
        "configmaps",
        ("cm",),
        only_names=(VOLCANO_CONFIG_MAP, STATUS_CONFIG_MAP, KUEUE_CONFIG_MAP),
    ),
    Kind(ArgoRollout, ("argoproj.io",), "rollouts", ("ro",), version="v1alpha1", is_custom=True),
    Kind(optional.DEVICE_TAINT_RULE, _DEVICES, "devicetaintrules", namespaced=False),
    Kind(
        KubePodGroup,
        _GANGS,
        "podgroups",
        version="v1beta1",
        is_custom=True,
        manifest_kind="PodGroup",
    ),
    Kind(
        KubeWorkload,
        _GANGS,
        "workloads",
        version="v1alpha1",
        is_custom=True,
        manifest_kind="Workload",
    ),
    Kind(CloneSet, _KRUISE, "clonesets", ("clone",), version="v1alpha1", is_custom=True),
    Kind(
        AdvancedStatefulSet, _KRUISE, "statefulsets", ("asts",), version="v1beta1", is_custom=True
    ),
    Kind(
        LeaderWorkerSet, ("leaderworkerset.x-k8s.io",), "leaderworkersets", ("lws",), is_custom=True
    ),
    Kind(Event, (*_CORE, "events.k8s.io"), "events", ("ev",)),
    Kind(
        HorizontalPodAutoscaler,
        ("autoscaling",),
        "horizontalpodautoscalers",
        ("hpa",),
        version="v2",
    ),
    Kind(CronJob, ("batch",), "cronjobs", ("cj",)),
    Kind(Lease, ("coordination.k8s.io",), "leases"),
    Kind(ServiceAccount, _CORE, "serviceaccounts", ("sa",)),
    Kind(
        ValidatingWebhookConfiguration,
        _ADMISSION,
        "validatingwebhookconfigurations",
        namespaced=False,
    ),
    Kind(
        MutatingWebhookConfiguration, _ADMISSION, "mutatingwebhookconfigurations", namespaced=False
    ),
    Kind(
        MutatingAdmissionPolicy,
        _ADMISSION,
        "mutatingadmissionpolicies",
        namespaced=False,
        is_custom=True,
    ),
    Kind(ValidatingAdmissionPolicy, _ADMISSION, "validatingadmissionpolicies", namespaced=False),
    Kind(
        ValidatingAdmissionPolicyBinding,
        _ADMISSION,
        "validatingadmissionpolicybindings",
        namespaced=False,
    ),
    Kind(
        VerticalPodAutoscaler,
        ("autoscaling.k8s.io",),
        "verticalpodautoscalers",
        ("vpa",),
        is_custom=True,
    ),
    Kind(PodMetrics, ("metrics.k8s.io",), "pods", version="v1beta1", is_custom=True),
    Kind(OtherObject, ("kschedx.io",), "otherobjects", is_custom=True, is_read_from_cluster=False),
    *KUEUE,
    *OPERATOR_KINDS,
)


def _link_end(path: str, plural: str, *groups: str, **fields: Any) -> Kind:
    """Return the Kind of the API class at `path`, such as "routes.Ingress"."""
    deferred = DeferredClass[Any](f"kschedx.model.api.{path}", Object)
    return Kind(deferred, groups, plural, is_link_end=True, **fields)


_custom_end: Final = partial(_link_end, is_custom=True)
# Only a policy that a change writes matters, so these are never listed.
_policy_end: Final = partial(_custom_end, is_read_from_cluster=False)
_CALICO: Final = ("projectcalico.org", "crd.projectcalico.org")
_RBAC: Final = "rbac.authorization.k8s.io"
LINK_ENDS: Final = (
    _link_end("routes.Ingress", "ingresses", "networking.k8s.io", "extensions"),
    _link_end("network_policies.NetworkPolicy", "networkpolicies", "networking.k8s.io"),
    _link_end("bindings.RoleBinding", "rolebindings", _RBAC),
    _link_end("bindings.ClusterRoleBinding", "clusterrolebindings", _RBAC, namespaced=False),
    _custom_end("routes.HTTPRoute", "httproutes", "gateway.networking.k8s.io"),
    _custom_end("routes.GRPCRoute", "grpcroutes", "gateway.networking.k8s.io"),
    _custom_end("monitors.ServiceMonitor", "servicemonitors", "monitoring.coreos.com"),
    _custom_end("monitors.PodMonitor", "podmonitors", "monitoring.coreos.com"),
    _policy_end("network_policies.CiliumNetworkPolicy", "ciliumnetworkpolicies", "cilium.io"),
    _policy_end(
        "network_policies.CiliumClusterwideNetworkPolicy",
        "ciliumclusterwidenetworkpolicies",
        "cilium.io",
        namespaced=False,
    ),
    _policy_end(
        "network_policies.CalicoNetworkPolicy",
        "networkpolicies",
        *_CALICO,
        manifest_kind="NetworkPolicy",
    ),
    _policy_end(
        "network_policies.CalicoGlobalNetworkPolicy",
        "globalnetworkpolicies",
        *_CALICO,
        manifest_kind="GlobalNetworkPolicy",
        namespaced=False,
    ),
)
"""The kinds that are read only for their links to other objects, such as to a Service's port.

They do not affect scheduling, so they are not in `ALL`, and a request treats them like kinds
without a type. A snapshot has their typed objects only if the command can change a link.
"""
LINK_END_BY_NAME: Final = frozendict() | {
    f"{kind.kind}.{group}" if kind.is_custom else kind.name: kind
    for kind in LINK_ENDS
    for group in kind.groups
}
"""The kinds of `LINK_ENDS` by the kind in an `ObjectName`."""
LISTED_LINK_ENDS: Final = tuple(kind for kind in LINK_ENDS if kind.is_read_from_cluster)
SAVED: Final = (*ALL, *LISTED_LINK_ENDS)
"""The kinds that a snapshot file can have."""

_ALWAYS_READ_GROUPS: Final = (
    *_KARPENTER,
    "karpenter.k8s.aws",
    *_VOLCANO,
    "batch.volcano.sh",
    *_GANGS,
)
"""The API groups of the custom kinds that even the oldest snapshot files cover."""


def _is_add_on(kind: Kind) -> bool:
    """Return whether a kind may be missing from an older snapshot file or RBAC role."""
    if kind.type_or_deferred is PodMetrics:  # they are optional, so no input counts as lacking them
        return False
    return (
        (kind.is_custom and kind.groups[0] not in _ALWAYS_READ_GROUPS)
        or kind.type_or_deferred in (HorizontalPodAutoscaler, CronJob, Lease, ServiceAccount)
        or kind.groups == _ADMISSION
    )


ADD_ONS: Final = tuple(filter(_is_add_on, ALL))
"""The kinds that an older snapshot file or an older RBAC role for kschedx may not cover."""
DEVICE_KINDS: Final = tuple(kind for kind in ALL if kind.groups == _DEVICES)
_IMPORTED_TYPES: Final = tuple(
    kind.type_or_deferred for kind in ALL if isinstance(kind.type_or_deferred, type)
)
"""The Python types of the kinds, except those that are imported on demand."""
WORKLOADS: Final = tuple(
    sorted(
        (kind for kind in _IMPORTED_TYPES if issubclass(kind, Workload)),
        # The kinds with rollouts come first, and among them a DaemonSet comes last.
        key=lambda kind: (not issubclass(kind, Rollable), kind.one_per_node, kind.kind_name),
    )
)
"""The kinds that create pods, in the order in which messages name them."""
POD_OWNERS: Final[tuple[type[PodOwner], ...]] = (*WORKLOADS, CronJob)
WORKLOADS_BY_NAME: Final = frozendict() | {kind.kind_name: kind for kind in WORKLOADS}
ROLLED_OUT: Final = tuple(kind for kind in _IMPORTED_TYPES if issubclass(kind, Rollable))
"""The kinds that roll out a changed pod template."""
APPLIED_WORKLOADS: Final[tuple[type[Workload], ...]] = (
    *ROLLED_OUT,
    *(kind for kind in WORKLOADS if kind.runs_to_completion),
)
"""The workload kinds that people deploy: those that roll out, and those that run to completion.

Their stored objects are compared with manifests in all fields.
"""
KINDS_WITH_FULL_TEMPLATE: Final[tuple[type[Object], ...]] = (
    *APPLIED_WORKLOADS,
    CronJob,
    ReplicaSet,
    ControllerRevision,
)
"""The kinds whose pod templates are also read in full, beyond the fields of scheduling.

ReplicaSets and ControllerRevisions are among them, as their templates show what a rollout changes.
"""
OTHER_APPLIED_KINDS: Final[tuple[type[Object], ...]] = (PersistentVolumeClaim, Service)
"""The kinds besides workloads for which kschedx works out who has applied which field."""
BY_NAME: Final = frozendict() | {kind.name: kind for kind in ALL}
BY_TYPE: Final = LazyDict[_Type, Kind](
    lambda kind: BY_NAME.get(kind.kind_name) or LINK_END_BY_NAME[kind.kind_name]
)
"""The Kind of each Python type. Entries are made on first use, so `in` does not work here.

To ask whether a type has a Kind, use `BY_NAME`.
"""
ROLLABLE_KINDS: Final = "Deployment, StatefulSet, DaemonSet or operator's workload"
"""The kinds with rollouts, for messages. Naming each custom kind would make these too long."""
WORKLOAD_WORDS: Final = tuple(
    (*BY_TYPE[kind].short_names, kind.kind_name.lower())[0] for kind in WORKLOADS
)
"""The shortest name that kubectl accepts for each workload kind, such as "deploy"."""
_BY_GROUP: Final[frozendict[tuple[str, str], Kind]] = frozendict() | {
    (group, kind.kind): kind for kind in ALL for group in kind.groups
}
"""The kinds by API group and by the `kind` in manifests."""


def _index_by_kubectl_name() -> dict[str, Kind]:
    # If several kinds share a name, such as "jobs", kubectl means the built-in kind, or else the
    # first one. Later entries overwrite earlier ones, so those kinds must come last.
    custom = [kind for kind in reversed(ALL) if kind.is_custom]
    built_in = [kind for kind in reversed(ALL) if not kind.is_custom]
    index: dict[str, Kind] = {}
    for kind in (*custom, *built_in):
        for word in (kind.name.lower(), kind.plural, *kind.short_names):
            index[word] = kind
    return index


_BY_WORD: Final = _index_by_kubectl_name()
"""The kinds by each name that kubectl accepts, such as "pod", "pods" and "po"."""


def kind_of(api_version: str, kind: str) -> Kind | None:
    """Return the Kind for an apiVersion and kind name, or None if scheduling does not read it.

    The group matters: a Service of serving.knative.dev is not a core Service. Without an
    apiVersion, the name of the kind alone decides.
    """
    if not api_version:
        by_name = _BY_WORD.get(kind.lower())
        return by_name if by_name is not None and by_name.name == kind else None
    group, slash, _ = api_version.partition("/")
    return _BY_GROUP.get((group if slash else "", kind))


def find_kind(word: str) -> Kind | None:
    """Return the Kind for a kubectl name such as "po", "Pod" or "deployments.apps", or None."""
    name, dot, qualifier = word.lower().partition(".")
    kind = _BY_WORD.get(name)
    if kind is None or not dot:
        return kind
    # The group may select another kind of the same name, as in "jobs.batch.volcano.sh".
    names = {name, kind.plural}
    for candidate in ALL:
        if candidate is kind or names & {candidate.kind.lower(), candidate.plural}:
            for group in candidate.groups:
                # A version may come before the group, as in "deployments.v1.apps".
                if group and (qualifier == group or qualifier.endswith(f".{group}")):
                    return candidate
    return None


def is_group_meant(qualifier: str, group: str) -> bool:
    """Return whether kubectl resolves `qualifier`, the text after a kind's dot, to an API group.

    Both "example" and "v1.example.com" mean the group "example.com".
    """
    version, _, rest = qualifier.partition(".")
    return group.startswith(qualifier) or (rest == group and version.startswith("v"))


def parse_kind(word: str) -> Kind:
    """Return the Kind for a kubectl name such as "po". Raises UsageError if it is unknown."""
    kind = find_kind(word)
    if kind is None:
        similar = closest_names(word.lower(), _BY_WORD, 1)
        raise UsageError(
            "unknown-kind",
            f"{word!r} is not a kind that affects scheduling",
            hint=did_you_mean(similar) or "write the kind first, such as pod/prod/api-7",
        )
    return kind


def parse_object_name(text: str, namespace: str = "default") -> tuple[type[Object], str]:
    """Parse "KIND/NAME" or "KIND/NAMESPACE/NAME" into a type and a Snapshot key.

    `namespace` applies if the text has none. Raises UsageError.
    """
    word, _, rest = text.partition("/")
    kind = parse_kind(word)
    parts = rest.split("/")
    if not all(parts) or len(parts) > (2 if kind.namespaced else 1):
        form = "KIND/[NAMESPACE/]NAME" if kind.namespaced else f"{word}/NAME"
        example = f"{kind.plural}/prod/db-0" if kind.namespaced else f"{kind.plural}/worker-1"
        raise UsageError(
            "not-an-object-name",
            f"{text!r} is not the name of an object",
            hint=f"use {form}, for example {example}",
        )
    return kind.type, kind.key(parts[-1], parts[0] if len(parts) > 1 else namespace)


POD_SPEC_PATHS: Final[Mapping[str, str]] = frozendict() | {
    "Pod": "/spec",
    "CronJob": "/spec/jobTemplate/spec/template/spec",
    **{
        name: "/spec/template/spec"
        for name, kind in WORKLOADS_BY_NAME.items()
        if kind.template_paths == (("template",),)
    },
}
"""JSON pointer to the pod spec in a manifest of each kind. For custom resources it is unknown."""


def is_waiting_bare_pod(item: Object) -> bool:
    """Return whether `item` is a stored pod that has neither a node nor a controller.

    Unlike other pods, it is kept with all its fields. A fix may recreate it, and no template shows
    whether its security settings and its ServiceAccount would be admitted again.
    """
    if not isinstance(item, Pod) or item.spec.node_name:
        return False
    return bool(item.metadata.uid) and item.metadata.controller is None
