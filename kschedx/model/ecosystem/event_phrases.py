"""Known phrases in the messages of kubelets, network plugins, provisioners and autoscalers.

An event's message is free text, in which a phrase such as "no space left on device" shows the kind
of failure: its `Meaning`. Messages can contain credentials, so a saved snapshot keeps only the
known phrases in them. Diagnoses use only these phrases too, and so are the same for a live cluster
and its snapshot.
"""

import re
from collections.abc import Mapping
from enum import Enum, auto
from functools import cache, lru_cache
from typing import Final, NamedTuple

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.ecosystem.kubelet import IMAGE_ERRORS, REJECTIONS
from kschedx.model.ecosystem.quota_figures import quota_figures

_REASONS: Final = """
    BackOff ErrImageNeverPull ExternalProvisioning Failed FailedAttachVolume FailedBinding
    FailedCreate FailedCreatePodContainer FailedCreatePodSandBox FailedMapVolume FailedMount
    FailedPrepareDynamicResources FailedScaleUp FailedScheduling FailedToRetrieveImagePullSecret
    FailedToScaleUpGroup InspectFailed NetworkNotReady NodeNotReady Nominated NotTriggerScaleUp
    Provisioning ProvisioningFailed ProvisioningSucceeded Pulled Pulling SandboxChanged
    ScaleUpFailed ScaleUpTimedOut Scheduled SuccessfulAttachVolume TriggeredScaleUp VolumeMismatch
    WaitForFirstConsumer WaitForPodScheduled
"""
MACHINE_GONE: Final = "DeletingNode"
"""The event of a Node that is deleted because the cloud no longer has its machine."""
SCALED_DOWN: Final = "ScaleDown"
"""The reason with which Cluster Autoscaler reports that it removes a node."""
NODE_HISTORY: Final = (MACHINE_GONE, "NodeNotReady", "RemovingNode", SCALED_DOWN)
"""The reasons of the Normal events which tell that a node has gone, or was down."""
TAINT_IN_EVENT: Final = lazy_compile(
    r"taint \{([\w./-]+): ?([\w.-]*)\}|did not tolerate (?:taint \(taint=)?([\w./-]+)=?([\w.-]*):No"
)
"""Matches a taint's key and value, as Cluster Autoscaler or Karpenter writes them."""
NOMINATED: Final = "Nominated"
"""The reason with which Karpenter announces a node or a NodeClaim for a pod."""
NO_CAPACITY: Final = "InsufficientCapacityError"
"""The reason with which Karpenter reports a launch that the cloud has refused."""
NO_TYPES: Final = "NoCompatibleInstanceTypes"
"""The reason with which Karpenter reports a NodePool that has no available offering."""
NO_QUOTA_FOR_SCOPES: Final = "insufficient quota to match these scopes"
"""The API server's refusal of a pod that it admits only under a ResourceQuota with some scope."""
SKIPPED_AS_DELETED: Final = "skip schedule deleting pod:"
"""The start of the scheduler's message on a pod that is deleted before it has got a node."""
KARPENTER_COMPONENTS: Final = ("karpenter", "eks-auto-mode/compute")
"""The source components of Karpenter's events.

They tell Karpenter's FailedScheduling events from the scheduler's, which have the same reason.
"""
EVENT_WORDS: Final = frozenset(
    (
        *_REASONS.split(),
        *NODE_HISTORY,
        NO_CAPACITY,
        NO_TYPES,
        *IMAGE_ERRORS,
        *REJECTIONS,
        "Normal",
        "Warning",
        "cluster-autoscaler",
        *KARPENTER_COMPONENTS,
        "kubelet",
    )
)
"""Values of an event's reason, type and source component that redaction leaves readable."""


class Meaning(Enum):
    """The kind of failure that a phrase in an event's message indicates.

    It does not say which operation failed; the event's `reason` field does. `PHRASES` has the
    phrases of each member. The order of the members matters: the more specific ones come first.
    """

    REJECTED = auto()
    MISSING_KEY = auto()
    MISSING_SECRET = auto()
    MISSING_CONFIG_MAP = auto()
    MISSING_CLASS = auto()
    NO_CLASS = auto()
    RUNS_AS_ROOT = auto()
    WRONG_PLATFORM = auto()
    ATTACHED_ELSEWHERE = auto()
    DRIVER_NOT_REGISTERED = auto()
    BAD_HOST_PATH = auto()
    BAD_SUB_PATH = auto()
    NO_MOUNT_HELPER = auto()
    NO_ISCSI = auto()
    DEVICE_BUSY = auto()
    STALE_MOUNT = auto()
    NOT_STAGED = auto()
    OTHER_ZONE = auto()
    BAD_MOUNT_OPTION = auto()
    SHARE_MISSING = auto()
    FS_GROUP = auto()
    SHARE_DENIED = auto()
    BAD_FILE_SYSTEM = auto()
    ATTACH_LIMIT = auto()
    NO_IP_ADDRESS = auto()
    NO_ATTACHMENT = auto()
    """A NetworkAttachmentDefinition is missing."""
    NO_PLUGIN_BINARY = auto()
    NO_FLANNEL_SUBNET = auto()
    NO_PLUGIN_CONFIG = auto()
    NETWORK_NOT_READY = auto()
    CGROUP_DRIVER = auto()
    MEMORY_LIMIT = auto()
    NO_RUNTIME = auto()
    SANDBOX_IMAGE = auto()
    MAX_SIZE = auto()
    CLUSTER_LIMIT = auto()
    BACKOFF = auto()
    GROUP_NOT_READY = auto()
    PREEMPTED = auto()
    EVICTION_CANCELLED = auto()
    WOULD_NOT_FIT = auto()
    NO_NODE_POOL = auto()
    NO_TOPOLOGY = auto()
    NO_NODE_IN_ZONE = auto()
    WEBHOOK_FAILED = auto()
    WEBHOOK_DENIED = auto()
    NO_ENDPOINTS = auto()
    POLICY_DENIED = auto()
    POD_SECURITY = auto()
    SECURITY_POLICY = auto()
    SECURITY_CONSTRAINT = auto()
    NO_PRIORITY_CLASS = auto()
    NO_RUNTIME_CLASS = auto()
    LIMIT_RANGE = auto()
    NO_SERVICE_ACCOUNT = auto()
    FARGATE_UNBOUND = auto()
    FARGATE_VOLUME = auto()
    FARGATE_PRIVILEGES = auto()
    FARGATE_PROFILE = auto()
    FARGATE_SIZE = auto()
    UNSUPPORTED = auto()
    RATE_LIMITED = auto()
    QUOTA = auto()
    OUT_OF_STOCK = auto()
    NO_SPACE = auto()
    EXHAUSTED = auto()
    UNTRUSTED = auto()
    ABSENT_OR_DENIED = auto()
    DENIED = auto()
    FORBIDDEN = auto()
    """A refusal of any kind: by a quota, a policy or a proxy, or for lack of a permission."""
    UNREACHABLE = auto()
    NO_SUCH_CONTAINER = auto()
    NOT_FOUND = auto()
    TIMED_OUT = auto()
    NETWORK_FAILED = auto()
    VOLUME_MISMATCH = auto()
    SELECTOR_MISMATCH = auto()
    TAINT_MISMATCH = auto()
    SIZE_MISMATCH = auto()
    RUNTIME_STORAGE = auto()
    SERVICE = auto()
    """No failure: the phrase only keeps the name of the Service of a webhook that was called."""
    GATE = auto()
    """No failure: the phrase only keeps the name of a scheduling gate."""
    VOLUME_SECRET = auto()
    NO_SPOT = auto()
    NOMINATED = auto()
    REPLICAS_ON_ALL_NODES = auto()


PHRASES: Final[Mapping[Meaning, tuple[str, ...]]] = frozendict() | {
    # Kubernetes 1.35: pkg/kubelet, pkg/volume and pkg/controller/volume
    Meaning.REJECTED: ("Pod was rejected",),
    Meaning.MISSING_KEY: (
        "couldn't find key {} in Secret {}",
        "couldn't find key {} in ConfigMap {}",
        "references non-existent config key",
        "references non-existent secret key",
    ),
    Meaning.MISSING_SECRET: (
        'secret "{}" not found',
        'secrets "{}" not found',
        "image pull secrets ({})",
    ),
    Meaning.VOLUME_SECRET: ("failed to find the secret {} in the namespace {}",),
    Meaning.MISSING_CONFIG_MAP: ('configmap "{}" not found', 'configmaps "{}" not found'),
    Meaning.MISSING_CLASS: ('storageclass.storage.k8s.io "{}" not found',),
    Meaning.NO_CLASS: ("no storage class is set",),
    Meaning.RUNS_AS_ROOT: ("runAsNonRoot", "breaks non-root policy"),
    Meaning.ATTACHED_ELSEWHERE: (
        "Multi-Attach error",
        "Waiting for detach",
        "VolumeInUse",
        "rbd image {} is still being used",
        "RESOURCE_IN_USE_BY_ANOTHER_RESOURCE",
        "already attached to node",
    ),
    Meaning.DRIVER_NOT_REGISTERED: (
        "driver name {} not found in the list of registered CSI drivers",
        "does not contain driver {}",
    ),
    Meaning.BAD_HOST_PATH: ("hostPath type check failed",),
    Meaning.BAD_SUB_PATH: ("failed to prepare subPath", "failed to create subPath"),
    Meaning.NO_SUCH_CONTAINER: (
        "container not found",
        'volume "{}" : container {} not found',
    ),
    # "helper program" alone is also in mount's message on a wrong file system.
    Meaning.NO_MOUNT_HELPER: ("need a /sbin/mount", "unknown filesystem type"),
    Meaning.NO_ISCSI: (
        "connect to iSCSI daemon",
        "failed to execute iscsiadm",
        "iscsiadm: No such file",
        "iscsiadm: command not found",
    ),
    Meaning.DEVICE_BUSY: ("already mounted or mount point busy", "apparently in use by the system"),
    Meaning.STALE_MOUNT: (
        "stale file handle",
        "stale NFS file handle",
        "transport endpoint is not connected",
    ),
    Meaning.NOT_STAGED: ("does not appear staged", "is not staged"),
    Meaning.OTHER_ZONE: ("not in the same zone", "InvalidVolume.ZoneMismatch"),
    Meaning.BAD_MOUNT_OPTION: (
        "incorrect mount option",
        "NFS version or transport protocol is not supported",
        "mount.nfs: Protocol not supported",
    ),
    Meaning.SHARE_MISSING: ("reason given by server: No such file", "mount error(2)"),
    Meaning.FS_GROUP: ("applyFSGroup failed",),
    Meaning.SHARE_DENIED: ("access denied by server", "mount error(13)"),
    Meaning.BAD_FILE_SYSTEM: (
        "UNEXPECTED INCONSISTENCY",
        "wrong fs type",
        "bad superblock",
        "it already contains",
        "found errors on device",
    ),
    Meaning.ATTACH_LIMIT: ("AttachmentLimitExceeded", "maximum number of data disks"),
    # containerd, CRI-O and Docker
    Meaning.WRONG_PLATFORM: (
        "no match for platform",
        "no matching manifest for",
        "no image found in image index",
        "no image found in manifest list",
        "cannot be used on this platform",
    ),
    Meaning.MEMORY_LIMIT: (
        "memory limit too low",
        "memory limit could be too low",
        "Minimum memory limit allowed",
    ),
    Meaning.NO_RUNTIME: ("no runtime for", "failed to find runtime handler"),
    Meaning.SANDBOX_IMAGE: ("failed to get sandbox image",),
    Meaning.CGROUP_DRIVER: (
        "expected cgroupsPath to be of format",
        "systemd cgroup should be a valid slice",
        "did not receive slice as parent",
    ),
    Meaning.NETWORK_FAILED: (
        "failed to setup network",
        "failed to create pod network sandbox",
        "failed to set up pod",
        'plugin type="{}"',
    ),
    # Network plugins: AWS VPC CNI, host-local, Azure CNI, Cilium, Calico and Whereabouts
    Meaning.NO_IP_ADDRESS: (
        "failed to assign an IP address",
        "no IP addresses available",
        "No available addresses",
        "no IPs available",
        "not enough IPs available",
        "no more IPs available",
        "No more free affine blocks",
        "range is full",
        "Could not allocate IP in range",
        "InsufficientFreeAddressesInSubnet",
        "IP space exhausted",
    ),
    Meaning.NO_ATTACHMENT: (
        "cannot find a network-attachment-definition",
        'network-attachment-definitions.k8s.cni.cncf.io "{}" not found',
    ),
    Meaning.NO_PLUGIN_BINARY: ("failed to find plugin",),
    Meaning.NO_FLANNEL_SUBNET: ("flannel/subnet.env",),
    Meaning.NO_PLUGIN_CONFIG: (
        "cni plugin not initialized",
        "cni config uninitialized",
        "No CNI configuration file",
    ),
    Meaning.NETWORK_NOT_READY: (
        "NetworkPluginNotReady",
        "calico/nodename",
        "unable to connect to Cilium",
    ),
    # Cluster Autoscaler and Karpenter
    Meaning.MAX_SIZE: (
        "max node group size reached",
        "exceed limits for nodepool",
        "limits have been exhausted for nodepool",
    ),
    Meaning.CLUSTER_LIMIT: (
        "max cluster {} limit reached",
        "max cluster {}, {} limit reached",
        "max cluster {}, {}, {} limit reached",
        'exceeded quota: "{}"',  # since 1.35
        "max total nodes in cluster reached",
    ),
    Meaning.NO_SPOT: ("no Spot capacity", "MaxSpotInstanceCountExceeded"),
    Meaning.NOMINATED: (
        "should schedule on: nodeclaim/{}, node/{}",
        "should schedule on: nodeclaim/{}",
        "should schedule on: node/{}",
    ),
    Meaning.BACKOFF: ("in backoff after failed scale-up",),
    Meaning.GROUP_NOT_READY: ("not ready for scale-up",),
    Meaning.PREEMPTED: ("Preempted by pod {} on node {}", "Preempted by {} on node {}"),
    Meaning.EVICTION_CANCELLED: ("Cancelling deletion of Pod",),
    Meaning.VOLUME_MISMATCH: (
        "volume node affinity conflict",
        "didn't match PersistentVolume's node affinity",
        "no available volume zone",
    ),
    Meaning.SELECTOR_MISMATCH: (
        "didn't match Pod's node affinity",
        "didn't match node selector",
        "incompatible requirements",
    ),
    Meaning.TAINT_MISMATCH: ("untolerated taint", "didn't tolerate", "did not tolerate"),
    Meaning.SIZE_MISMATCH: ("Insufficient cpu", "Insufficient memory", "Insufficient nvidia.com"),
    Meaning.WOULD_NOT_FIT: ("wouldn't fit if a new node is added",),
    Meaning.NO_NODE_POOL: (
        "incompatible with nodepool",
        "no instance type",
        "no nodepools found",
        "no dynamic nodepools found",
    ),
    # The API server's admission
    Meaning.WEBHOOK_FAILED: ('failed calling webhook "{}"',),
    Meaning.WEBHOOK_DENIED: ('admission webhook "{}" denied',),
    Meaning.NO_ENDPOINTS: ('no endpoints available for service "{}"',),
    Meaning.POLICY_DENIED: ("ValidatingAdmissionPolicy '{}'",),
    Meaning.POD_SECURITY: ("violates PodSecurity",),
    Meaning.SECURITY_POLICY: (
        "no providers available to validate pod request",
        "unable to validate against any pod security policy",
        "PodSecurityPolicy: unable to admit pod",
    ),
    Meaning.SECURITY_CONSTRAINT: ("unable to validate against any security context constraint",),
    Meaning.NO_PRIORITY_CLASS: ("no PriorityClass with name {} was found",),
    Meaning.NO_RUNTIME_CLASS: ('RuntimeClass "{}" not found',),
    Meaning.LIMIT_RANGE: ("usage per Container", "usage per Pod", "limit to request ratio per"),
    Meaning.SERVICE: ("https://{}.svc",),
    Meaning.GATE: ("scheduling gate {}",),
    Meaning.NO_SERVICE_ACCOUNT: ('serviceaccount "{}" not found',),
    # EKS Fargate's scheduler
    Meaning.FARGATE_UNBOUND: ("not supported because: PVC {} not bound",),
    Meaning.FARGATE_VOLUME: ("volumes not supported",),
    Meaning.FARGATE_PRIVILEGES: ("invalid SecurityContext fields",),
    Meaning.FARGATE_PROFILE: ("Misconfigured Fargate Profile",),
    Meaning.FARGATE_SIZE: ("exceed the max Fargate configuration",),
    # Provisioners
    Meaning.NO_TOPOLOGY: ("no topology key found", "no available topology found"),
    Meaning.NO_NODE_IN_ZONE: ('does not have a node in zone "{}"',),
    Meaning.UNSUPPORTED: ("not supported", "only support", "unsupported", "InvalidArgument"),
    # Registries, clouds and networks
    Meaning.RATE_LIMITED: (
        "toomanyrequests",
        "Too Many Requests",
        "rate limit",
        "pull QPS exceeded",
        "RequestLimitExceeded",
        "RESOURCE_OPERATION_RATE_EXCEEDED",
    ),
    Meaning.QUOTA: (
        "exceeded quota: {},",
        "failed quota: {}:",
        NO_QUOTA_FOR_SCOPES,
        "quota",
        "VcpuLimitExceeded",
        "VolumeLimitExceeded",
    ),
    Meaning.OUT_OF_STOCK: (
        "out of resources",
        "RESOURCE_POOL_EXHAUSTED",
        "InsufficientInstanceCapacity",
        "insufficient capacity",
        "INSUFFICIENT_CAPACITY",
        "placeholder-cannot-be-fulfilled",
        "SkuNotAvailable",
        "AllocationFailed",
    ),
    Meaning.NO_SPACE: (
        "no space left on device",
        "not enough space",
        "not enough free space",
        "insufficient storage",
    ),
    Meaning.EXHAUSTED: ("ResourceExhausted",),
    Meaning.UNTRUSTED: ("x509:", "HTTP response to HTTPS client"),
    Meaning.ABSENT_OR_DENIED: ("repository does not exist", "pull access denied"),
    Meaning.DENIED: (
        "unauthorized",
        "not authorized",
        "denied",
        "authentication required",
        "no basic auth credentials",
        "AuthorizationFailed",
        "failed to refresh cached credentials",
        "NoCredentialProviders",
    ),
    Meaning.FORBIDDEN: ("forbidden",),
    Meaning.UNREACHABLE: (
        "no such host",
        "i/o timeout",
        "connection refused",
        "connection reset",
        "Connection timed out",
        "no route to host",
        "network is unreachable",
        "Failed to resolve server",
        'Failed to resolve "',
        "server misbehaving",
        "failure in name resolution",
        "TLS handshake timeout",
    ),
    Meaning.NOT_FOUND: ("not found", "manifest unknown", "does not exist", "No such file"),
    Meaning.TIMED_OUT: (
        "timed out",
        "timeout expired",
        "deadline exceeded",
        "DeadlineExceeded",
        "request did not complete within",
    ),
    # tidb-operator: pkg/scheduler/predicates/ha.go
    Meaning.REPLICAS_ON_ALL_NODES: ("because these pods had been scheduled to nodes",),
    # This comes late in `Meaning`, because a cause such as a full disk says more.
    Meaning.RUNTIME_STORAGE: (
        "error creating overlay mount",
        "error creating aufs mount",
        "failed to mount rootfs",
        "failed to mount overlay",
        "creating read-write layer",
    ),
}
"""The phrases in event messages that indicate each kind of failure. Case is ignored.

"{}" stands for the name of an object or a key.

If a message has several meanings, the one that comes first in `Meaning` is the most specific.
"""

_NAME: Final = r"([\w./-]{1,253})"
"""Matches what "{}" stands for in a phrase."""
_REDACTED_NAME: Final = "..."
"""The text in place of a name that redaction has removed."""
_QUOTED_WORD: Final = lazy_compile(r'"[^"\s]*"')
_NAMES_AND_URLS: Final = lazy_compile(
    r'https?://\S+|(?<![a-z0-9.])[a-z0-9.]+(?:[-/][a-z0-9.]+)+|exceeded quota: ""'
)
"""Matches text in which a one-word phrase such as "quota" does not count.

That is URLs, names with hyphens or slashes, and Cluster Autoscaler's wording for its own limits.
"""
_NEXT_PULL: Final = lazy_compile(
    r", (?=rpc error: |failed to pull and unpack |initializing source )"
)
"""Matches the separator between two errors of an image pull.

The kubelet tries each credential, and joins the errors.
"""
_MAX_CHARACTERS: Final = 8192
"""How much of the end of a message is searched."""
_UNSUITABLE: Final = lazy_compile(r"[:,;] (\d{1,4}) (?:node\(s\) |Insufficient |unsuitable groups)")
"""Matches a count of node groups in a message of Cluster Autoscaler: ", 2 Insufficient cpu"."""


class Phrase(NamedTuple):
    """A known phrase, such as "no space left on device", that was found in an event's message."""

    meaning: Meaning
    template: str
    """The phrase as `PHRASES` has it, with "{}" for each name."""
    object_names: tuple[str, ...]
    """The names that the phrase contains, such as that of a missing Secret.

    Redaction drops them.
    """

    @property
    def text(self) -> str:
        """The phrase with object names filled in, such as 'secret "db" not found'."""
        return self.template.format(
            *self.object_names or [_REDACTED_NAME] * self.template.count("{}")
        )


@cache
def _pattern(template: str) -> re.Pattern[str]:
    """Return the regular expression for a phrase, with a group for each "{}"."""
    return re.compile(_NAME.join(map(re.escape, template.split("{}"))), re.IGNORECASE | re.ASCII)


@lru_cache(maxsize=1024)
def phrases_in(message: str) -> tuple[Phrase, ...]:
    """Return the known error phrases in an event's message, the most specific first."""
    message = message[-_MAX_CHARACTERS:]
    if _NEXT_PULL.search(message):
        # The message has one error for each credential of an image pull. If one of them says
        # "not found", that credential has worked, and the errors of the others do not matter.
        for error in _NEXT_PULL.split(message):
            phrases = _search_phrases(error)
            if phrases and phrases[0].meaning is Meaning.NOT_FOUND:
                return phrases
    return _search_phrases(message)


def _search_phrases(message: str) -> tuple[Phrase, ...]:
    """Return every phrase that occurs in a message, in the order of `Meaning`."""
    # The name of an image such as "quota-service" says nothing about the failure. So quoted names
    # are always ignored, and for phrases of one word, unquoted names are too.
    without_quoted = _QUOTED_WORD.sub('""', message)
    text = without_quoted.lower()
    text_without_names = _NAMES_AND_URLS.sub(" ", without_quoted).lower()
    phrases = []
    for meaning in Meaning:
        for template in PHRASES[meaning]:
            if "{}" not in template:
                is_one_word = template.isalpha()
                if template.lower() in (text_without_names if is_one_word else text):
                    phrases.append(Phrase(meaning, template, ()))
            elif match := _pattern(template).search(message):
                names = () if _REDACTED_NAME in match.groups() else match.groups()
                phrases.append(Phrase(meaning, template, names))
    return tuple(phrases)


def only_phrases(message: str, *, with_names: bool = True) -> str:
    """Reduce an event's message to its known error phrases, joined by semicolons.

    The figures of an exceeded quota come first. Without `with_names`, object names in the phrases
    are replaced by "...".
    """
    phrases = phrases_in(message) if message else ()
    if not with_names:
        phrases = tuple(phrase._replace(object_names=()) for phrase in phrases)
    texts = [phrase.text for phrase in phrases]
    if figures := quota_figures(message, with_names=with_names):
        texts = [figures, *(text for text in texts if text.lower() not in figures.lower())]
    # Keep the number of node groups if Cluster Autoscaler has declined to scale up. The second
    # wording is this function's own, for a message that was reduced before.
    is_declined = "trigger scale-up" in message or "unsuitable groups" in message
    if texts and is_declined and (count := unsuitable_groups(message)) > 1:
        texts.append(f"{count} unsuitable groups")
    return "; ".join(texts)


def unsuitable_groups(message: str) -> int:
    """Return Cluster Autoscaler's count of the node groups whose new node rejects the pod."""
    return sum(map(int, _UNSUITABLE.findall(message[-_MAX_CHARACTERS:])))
