"""Tables of advice for the errors that keep a pod from starting: images, volumes and sandboxes.

A pod that has a node can still be Pending, with an event such as "Failed to pull image". kschedx
finds known phrases in the event's message, and each phrase has a `Meaning`, such as `RATE_LIMITED`.
The tables give an `Advice` for each: an action, and a check, which is a command with which the user
can confirm the cause.

A phrase only chooses the advice. It does not prove the cause, as the same words can come from many
layers: "not found" may be about a tag, an image layer or a credential helper.
"""

from collections.abc import Mapping
from enum import Enum, auto
from typing import Final, NamedTuple

from kschedx.model.ecosystem.event_phrases import Meaning


class CheckKind(Enum):
    """The kinds of check that an `Advice` can offer, named after what the command prints."""

    KUBELET_LOG = auto()
    KUBELET_SETTINGS = auto()
    NODE_PODS = auto()
    IMAGE = auto()
    """The registry's answer for the image."""
    PULL_SECRETS = auto()
    CLAIM_USERS = auto()
    VOLUME = auto()
    NETWORKS = auto()


class SpecCorrection(NamedTuple):
    """A suggested edit of one field of the pod's spec, which is shown as a diff.

    `{container}` and `{image}` are placeholders for the failing container and its image.
    """

    field: str
    before: str | None
    """The present value; None if the edit adds the field."""
    after: str | None
    """The new value, in capitals if the user must choose it; None if the edit removes the field."""


class Advice(NamedTuple):
    """What to do about one kind of error."""

    action: str
    look_for: str = ""
    """What to look for in the output of the check; empty if the advice has no check."""
    shows: CheckKind = CheckKind.KUBELET_LOG
    """Which check to offer, unless `on_node` is set."""
    change: SpecCorrection | None = None
    """The edit of the pod's spec that carries out the action; None if there is none."""
    on_node: str = ""
    """A shell command to run on the node's machine as the check, in place of `shows`."""
    note: str = ""
    harm: str = ""
    """What the action may damage, as a warning for the user; usually empty."""
    is_no_fix: bool = False
    """Whether the error is unknown, so that the action only looks for its cause."""


AdviceTable = Mapping[Meaning | str | None, Advice]
"""Advice by the `Meaning` of a phrase, or by a reason of the kubelet such as "InvalidImageName".

The key None stands for any other error.
"""

POD_SPEC_ERRORS: Final = frozenset(
    (Meaning.NO_SUCH_CONTAINER, Meaning.ABSENT_OR_DENIED, Meaning.NOT_FOUND, "InvalidImageName")
)
"""The errors that often come from a wrong value in the pod's spec, and not from the cluster.

A rollback may cure such an error just as well as the advice does.
"""
PERMANENT_ERRORS: Final[frozenset[Meaning | str]] = frozenset(
    (
        "InvalidImageName",
        "ErrImageNeverPull",
        "SignatureValidationFailed",
        Meaning.ABSENT_OR_DENIED,
        Meaning.BAD_FILE_SYSTEM,
        Meaning.BAD_MOUNT_OPTION,
        Meaning.CGROUP_DRIVER,
        Meaning.FS_GROUP,
        Meaning.NO_MOUNT_HELPER,
        Meaning.NO_SUCH_CONTAINER,
        Meaning.OTHER_ZONE,
        Meaning.QUOTA,
        Meaning.RUNS_AS_ROOT,
        Meaning.SHARE_DENIED,
        Meaning.SHARE_MISSING,
        Meaning.UNSUPPORTED,
        Meaning.UNTRUSTED,
    )
)
"""The errors that come from a setting, so that each retry fails in the same way."""

_CHECK_SUB_PATH: Final = Advice(
    "Check that the subPath exists in the volume, or that the kubelet may create it there",
    "the lines with subPath, which have the cause that the event leaves out",
)
_DRIVER_POD: Final = "a pod of the driver that is missing or not Ready"
CONTAINER_ADVICE: Final[AdviceTable] = frozendict() | {
    Meaning.RUNS_AS_ROOT: Advice(
        "Set securityContext.runAsUser to a number other than 0 that the image supports",
        change=SpecCorrection("{container}.securityContext.runAsUser", None, "USER_ID"),
        note="the same holds for each other container with runAsNonRoot that would run as root",
    ),
    Meaning.BAD_SUB_PATH: _CHECK_SUB_PATH,
    None: Advice("Read the kubelet's log", "the lines before that error", is_no_fix=True),
}
"""Advice for the errors with which the kubelet fails to create a container."""
MOUNT_ADVICE: Final[AdviceTable] = frozendict() | {
    Meaning.ATTACHED_ELSEWHERE: Advice(
        "Find the node that has the volume, and stop the pod that uses it there",
        "another pod with that claim",
        CheckKind.CLAIM_USERS,
        note="in a Deployment, the strategy Recreate does that at each rollout",
        harm="interrupts the work of that pod",
    ),
    Meaning.DRIVER_NOT_REGISTERED: Advice(
        "Check that the driver's pod runs on this node",
        _DRIVER_POD,
        CheckKind.NODE_PODS,
        note="its DaemonSet must select the node and tolerate its taints",
    ),
    Meaning.BAD_HOST_PATH: Advice(
        "Create that path on the node, or correct the path or type of the volume",
        "whether HOST_PATH, the path in the error, exists and has that type",
        on_node="ls -ld HOST_PATH",
    ),
    Meaning.BAD_SUB_PATH: _CHECK_SUB_PATH,
    Meaning.NO_SUCH_CONTAINER: Advice(
        "Set containerName in the resourceFieldRef of each downward API volume to one of the "
        "pod's containers",
        change=SpecCorrection(
            "volumes[*].downwardAPI.items[*].resourceFieldRef.containerName", None, "CONTAINER"
        ),
    ),
    Meaning.NO_MOUNT_HELPER: Advice(
        "Install the client for this file system, such as nfs-common or cifs-utils, if the nodes "
        "lack it",
        "a helper for that file system, such as mount.nfs",
        on_node="ls /sbin/mount.*",
    ),
    Meaning.NO_ISCSI: Advice(
        "Install open-iscsi or iscsi-initiator-utils and start iscsid, if it does not run on the "
        "nodes",
        "the state active",
        on_node="systemctl status iscsid",
    ),
    Meaning.DEVICE_BUSY: Advice(
        "Blacklist the device in /etc/multipath.conf and restart multipathd, if multipath -ll on "
        "the node lists it",
        "that device",
        on_node="multipath -ll",
        note="if it is not listed, look for a leftover mount",
    ),
    Meaning.STALE_MOUNT: Advice(
        "Unmount that path on the node and recreate the pod, if an earlier mount of it is broken",
        "that path",
        on_node="findmnt",
    ),
    Meaning.NOT_STAGED: Advice(
        "Delete the pod, if the volume is no longer mounted on the node",
        "a mount of that volume",
        on_node="findmnt",
        note="if that does not help, restart the kubelet or the driver's pod on that node",
    ),
    Meaning.OTHER_ZONE: Advice(
        "Run the pod in the disk's zone, with a nodeSelector or a node affinity of the "
        "PersistentVolume",
        "the zone of the disk",
        CheckKind.VOLUME,
    ),
    Meaning.BAD_MOUNT_OPTION: Advice(
        "Check mountOptions, such as nfsvers, in the PersistentVolume and its StorageClass",
        "mountOptions",
        CheckKind.VOLUME,
    ),
    Meaning.SHARE_MISSING: Advice(
        "Create and export that path on the file server, or correct it in the volume",
        "the server and the path",
        CheckKind.VOLUME,
    ),
    Meaning.FS_GROUP: Advice(
        "Remove fsGroup from the pod, if the storage refuses a change of the files' group",
        change=SpecCorrection("securityContext.fsGroup", "GROUP_ID", None),
    ),
    Meaning.BAD_FILE_SYSTEM: Advice(
        "Take a snapshot of the volume, and check its fsType, mount options and file system",
        "fsType and mountOptions",
        CheckKind.VOLUME,
    ),
    Meaning.ATTACH_LIMIT: Advice(
        "Lower the CSI driver's volume limit and recreate the pod, if the machine attaches fewer "
        "volumes than the driver reports",
        "the number of attached disks",
        on_node="lsblk",
    ),
    Meaning.SHARE_DENIED: Advice(
        "Check that the share exists, and that it admits the node's address and credentials",
        "the server and the share",
        CheckKind.VOLUME,
    ),
    Meaning.DENIED: Advice(
        "Check the permissions of the storage driver, and those of the volume or share",
        "the driver, and the Secret that it uses",
        CheckKind.VOLUME,
    ),
    Meaning.UNREACHABLE: Advice(
        "Check the driver's pods, and the address, DNS and firewall of the storage",
        _DRIVER_POD,
        CheckKind.NODE_PODS,
    ),
    None: Advice(
        "Read the log of the kubelet or of the CSI driver on this node",
        _DRIVER_POD,
        CheckKind.NODE_PODS,
        is_no_fix=True,
    ),
}
"""Advice for the errors with which a volume fails to be attached or mounted."""
_PLUGIN_POD: Final = "a pod of the network plugin that is missing or not Ready"
_CHECK_NETWORK_PLUGIN: Final = Advice(
    "Check that the pod of {plugin} runs on this node, and read its log",
    _PLUGIN_POD,
    CheckKind.NODE_PODS,
)
_NOTE_IF_UNINSTALLED: Final = "if the plugin was uninstalled, remove its file from /etc/cni/net.d"
RUNTIME_ADVICE: Final[AdviceTable] = frozendict() | {
    Meaning.NO_RUNTIME: Advice(
        "Configure the runtime of the pod's RuntimeClass on the node, or give the RuntimeClass a "
        "nodeSelector",
        "the handler among the runtimes",
        on_node="crictl info",
    ),
    Meaning.SANDBOX_IMAGE: Advice(
        "Give the node access to the pause image, or set another sandbox image in its container "
        "runtime",
        "the pause image",
        on_node="crictl images",
    ),
    Meaning.CGROUP_DRIVER: Advice(
        "Give the kubelet and the container runtime the same cgroup driver, normally systemd, and "
        "restart them",
        "cgroupDriver",
        CheckKind.KUBELET_SETTINGS,
    ),
    Meaning.NO_SPACE: Advice(
        "Check the disks of the node, and its limits on mounts, cgroups and inotify watches",
        "a file system that is full",
        on_node="df -h",
    ),
    Meaning.RUNTIME_STORAGE: Advice(
        "Check in the container runtime's log that its storage driver or snapshotter works with "
        "the node's kernel and file system",
        "errors of the snapshotter or storage driver",
        on_node="journalctl -u containerd -u crio -n 200",
    ),
    Meaning.NO_ATTACHMENT: Advice(
        "Create the NetworkAttachmentDefinition, or correct its name and namespace in the pod's "
        "annotation k8s.v1.cni.cncf.io/networks",
        "a similar name",
        CheckKind.NETWORKS,
    ),
    "FailedPrepareDynamicResources": Advice(
        "Check that the device driver's pod runs on this node, and read its log",
        _DRIVER_POD,
        CheckKind.NODE_PODS,
    ),
}
"""Advice for the errors of a pod sandbox that are not caused by the network plugin's pod."""
SANDBOX_ADVICE: Final[AdviceTable] = frozendict() | {
    **RUNTIME_ADVICE,
    Meaning.NO_PLUGIN_BINARY: Advice(
        "Check that the node's CNI directory, normally /opt/cni/bin, has that program",
        "that program",
        on_node="ls /opt/cni/bin",
        note=_NOTE_IF_UNINSTALLED,
    ),
    Meaning.NO_FLANNEL_SUBNET: Advice(
        "Check that Flannel's pod runs on this node, and that the node has a podCIDR in Flannel's "
        "network",
        _PLUGIN_POD,
        CheckKind.NODE_PODS,
        note=_NOTE_IF_UNINSTALLED,
    ),
    Meaning.NO_PLUGIN_CONFIG: _CHECK_NETWORK_PLUGIN._replace(
        note="it has to write its configuration to /etc/cni/net.d"
    ),
    Meaning.NETWORK_NOT_READY: _CHECK_NETWORK_PLUGIN,
    "NetworkNotReady": _CHECK_NETWORK_PLUGIN,
    Meaning.DENIED: Advice(
        "Restart the pod of {plugin} on this node, if its token has expired",
        "the name and the age of that pod",
        CheckKind.NODE_PODS,
        note=_NOTE_IF_UNINSTALLED,
    ),
    Meaning.NETWORK_FAILED: _CHECK_NETWORK_PLUGIN,
    None: Advice(
        "Read the logs of the node's container runtime and network plugin",
        _PLUGIN_POD,
        CheckKind.NODE_PODS,
        is_no_fix=True,
    ),
}
"""Advice for all errors with which a pod sandbox fails to be created.

In an action, `{plugin}` stands for "the network plugin", with its name if the message has one.
"""
_IMAGE_MANIFEST: Final = "a manifest. If you get one, the image exists and the node lacks access"
_USE_EXISTING_IMAGE: Final = SpecCorrection("{container}.image", "{image}", "EXISTING_IMAGE")
_CHECK_ROUTE: Final = Advice(
    "Check the registry's name, and the node's DNS, proxy and route to it",
    "an answer. If you get one, the fault is the node's",
    CheckKind.IMAGE,
)
PULL_ADVICE: Final[AdviceTable] = frozendict() | {
    "InvalidImageName": Advice(
        "Correct the name of the image",
        change=SpecCorrection("{container}.image", "{image}", "VALID_IMAGE"),
        note="a name may have no capital letter, no space and no empty tag",
    ),
    "ErrImageNeverPull": Advice(
        "Load the image onto the node, or set imagePullPolicy to IfNotPresent",
        "that image under another tag",
        change=SpecCorrection("{container}.imagePullPolicy", "Never", "IfNotPresent"),
        on_node="crictl images",
    ),
    "SignatureValidationFailed": Advice(
        "Sign the image as the node's policy requires",
        "the rule for that registry",
        on_node="cat /etc/containers/policy.json",
    ),
    Meaning.RATE_LIMITED: Advice(
        "Use a mirror or an account with a higher limit, if the registry limits the pulls",
        "Image pull secrets. Without one, the pulls are anonymous",
        CheckKind.PULL_SECRETS,
    ),
    Meaning.NO_SPACE: Advice(
        "Free space on the node's disk if it is full, or use larger disks",
        "a file system that is full",
        on_node="df -h",
    ),
    Meaning.UNTRUSTED: Advice(
        "Check that the registry has a valid certificate, and that the nodes trust its authority",
        "the same error. Without it, the node lacks the authority",
        CheckKind.IMAGE,
    ),
    Meaning.ABSENT_OR_DENIED: Advice(
        "Correct the name of the image, or add a valid imagePullSecret if it is private",
        _IMAGE_MANIFEST,
        CheckKind.IMAGE,
        _USE_EXISTING_IMAGE,
    ),
    Meaning.DENIED: Advice(
        "Add a valid imagePullSecret or give the nodes access, if that error is the registry's",
        "a name under Image pull secrets",
        CheckKind.PULL_SECRETS,
    ),
    Meaning.UNREACHABLE: _CHECK_ROUTE,
    Meaning.TIMED_OUT: _CHECK_ROUTE,
    Meaning.NOT_FOUND: Advice(
        "Correct the image's name or tag, or push it, if the registry lacks the image",
        _IMAGE_MANIFEST,
        CheckKind.IMAGE,
        _USE_EXISTING_IMAGE,
    ),
    None: Advice(
        "Check the name and tag of the image, its imagePullSecret, and the registry",
        _IMAGE_MANIFEST,
        CheckKind.IMAGE,
    ),
}
"""Advice for the errors with which an image fails to be pulled."""
PROVISIONING_ADVICE: Final[Mapping[Meaning | None, str]] = frozendict() | {
    Meaning.MISSING_CLASS: "Create that StorageClass, or recreate the claim with one that exists",
    Meaning.NO_CLASS: "Mark a StorageClass as the default, or create a PersistentVolume for the "
    "claim",
    Meaning.MISSING_SECRET: "Create the Secret that the StorageClass names, if it does not exist",
    Meaning.NO_TOPOLOGY: "Check that the driver's pod runs on the nodes, and has registered their "
    "topology",
    Meaning.NO_NODE_IN_ZONE: "Recreate the StorageClass without that zone, or with one that has "
    "nodes",
    Meaning.DRIVER_NOT_REGISTERED: "Check that the driver's pod runs on the node",
    Meaning.UNSUPPORTED: "Recreate the claim or its StorageClass without the setting that the "
    "driver refuses, such as the access mode",
    Meaning.QUOTA: "Raise the storage quota if it is used up, or remove volumes that nobody needs",
    Meaning.NO_SPACE: "Add capacity if the storage system is full, or recreate the claim with a "
    "smaller size",
    Meaning.EXHAUSTED: "Check the capacity, the limits and the zones of the storage system",
    Meaning.OUT_OF_STOCK: "Try another zone or type of disk, if the cloud has no such disk now",
    Meaning.DENIED: "Check that the provisioner's controller has the credentials and permissions "
    "to create volumes",
    Meaning.UNTRUSTED: "Check that the provisioner's controller trusts the certificate of the "
    "storage system",
    Meaning.UNREACHABLE: "Check that the provisioner's controller can reach the storage system",
    None: "Read the provisioner's log",
}
"""The action for each error with which a claim fails to get a volume; None is any other error."""


class AddressPlugin(NamedTuple):
    """An IPAM plugin, such as host-local, that can leak the IP addresses of deleted pods."""

    name: str
    per_node: bool
    """Whether each node has its own range. If not, all pods of one network share a range."""
    release: str
    """Instructions for the user on how to release the IP addresses of deleted pods."""


ADDRESS_PLUGINS: Final = frozendict() | {
    "Could not allocate IP in range": AddressPlugin(
        "Whereabouts",
        per_node=False,
        release="Release any addresses of deleted pods: run the reconciler of Whereabouts, or "
        "remove them from its IPPool and OverlappingRangeIPReservations",
    ),
    "no IP addresses available": AddressPlugin(
        "host-local",
        per_node=True,
        release="Release any addresses of deleted pods: remove their files below "
        "/var/lib/cni/networks on the node",
    ),
}
"""The known IPAM plugins, keyed by the error text that each gives when it runs out of addresses."""
