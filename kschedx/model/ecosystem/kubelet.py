"""The `reason` values in a kubelet's pod statuses and events.

A pod that has a node may still be Pending, or be rejected by that node's kubelet. These groups of
reasons tell whether its image, a volume, the sandbox or the node is at fault.

Upstream: pkg/kubelet (v1.35.4).
"""

import re
from typing import Final, NamedTuple

IN_PROGRESS: Final = ("", "ContainerCreating", "PodInitializing")
"""Values of a container's `state.waiting.reason` that are normal during startup."""
IMAGE_ERRORS: Final = (
    "ErrImagePull",
    "ImagePullBackOff",
    "InvalidImageName",
    "ErrImageNeverPull",
    "ImageInspectError",
    "RegistryUnavailable",
    "SignatureValidationFailed",
)
"""Values of a container's `state.waiting.reason` that mean that its image is unavailable."""
VOLUME_EVENTS: Final = ("FailedMount", "FailedAttachVolume", "FailedMapVolume")
"""Reasons of the events that say that a pod's volume cannot be attached or mounted."""
SANDBOX_EVENTS: Final = (
    "FailedCreatePodSandBox",
    "FailedCreatePodContainer",
    "FailedPrepareDynamicResources",
    "NetworkNotReady",
)
"""Reasons of the events that say that a pod's sandbox, network or devices cannot be set up."""
RUNTIME_FAILURES: Final = (
    "FailedCreatePodSandBox",
    "FailedCreatePodContainer",
    "CreateContainerError",
    "RunContainerError",
)
"""Reasons that mean that the cgroup or the first process of a sandbox or container has failed."""
TINY_MEMORY_LIMIT: Final = 16 << 20
"""Bytes below which a memory limit may not suffice for the runtime to start a container."""

OUT_OF: Final = "OutOf"
"""The prefix of reasons such as "OutOfcpu", with which the kubelet of a full node rejects a pod."""
REJECTIONS: Final = frozendict() | {
    "NodeAffinity": "the node's labels did not match its selector or affinity",
    "NodePorts": "its host port was taken",
    "TaintToleration": "it does not tolerate a NoExecute taint",
    "PodOSNotSupported": "it is for another operating system",
    "PodOSSelectorNodeLabelDoesNotMatch": "it is for another operating system",
    "UnexpectedAdmissionError": "its devices or cores could not be allocated",
    "TopologyAffinityError": "no NUMA node had all the resources that it requests",
    "SMTAlignmentError": "its cpu request is not a number of whole cores",
    "SysctlForbidden": "it sets a sysctl that the node does not allow",
    "AppArmor": "its AppArmor profile cannot be enforced",
    "NodeShutdown": "the node was shutting down",
    "VolumeAttachmentLimitExceeded": "the node could not attach another volume",
}
"""The reasons with which a kubelet rejects a pod, except "OutOf...", each with an explanation."""


class MeantMemory(NamedTuple):
    """The memory that was probably meant by an amount with the wrong unit."""

    amount: str
    explanation: str
    """A clause on what the written unit really means."""


def likely_intended_memory(written: str) -> MeantMemory | None:
    """Return "512Mi" for a memory limit such as "512m" or "512"; None if it is no such typo."""
    typo = re.fullmatch(r"([1-9]\d{1,3})(m?)", written)
    if typo is None:
        return None
    number, unit = typo.groups()
    explanation = "m means thousandths of a byte" if unit else "a plain number means bytes"
    return MeantMemory(f"{number}Mi", explanation)
