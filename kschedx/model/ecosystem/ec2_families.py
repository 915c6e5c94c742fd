"""The hardware of EC2's instance families, as Karpenter's labels name it.

To tell whether Karpenter can launch a node for a pod that selects
`karpenter.k8s.aws/instance-gpu-name: t4`, kschedx must know the labels of instance types that no
node has yet. They are derived here from a type's name, such as "g4dn.xlarge".

Sources: "Instance Types" in the reference of aws/karpenter-provider-aws, which lists the labels of
each type as the EC2 API reports them.
"""

from collections.abc import Mapping
from typing import Final

_GPUS: Final = frozendict() | {
    "g4ad": ("radeon-pro-v520", "8192", "amd"),
    "g4dn": ("t4", "16384", "intel"),
    "g5": ("a10g", "22888", "amd"),
    "g5g": ("t4g", "16384", "aws"),
    "g6": ("l4", "22888", "amd"),
    "g6e": ("l40s", "45776", "amd"),
    "g6f": ("l4", None, "amd"),
    "g7": ("rtx-pro-4500", "32768", "intel"),
    "g7e": ("rtx-pro-server-6000", "98304", "intel"),
    "gr6": ("l4", "22888", "amd"),
    "gr6f": ("l4", "11444", "amd"),
    "p3dn": ("v100", "32768", "intel"),
    "p4d": ("a100", "40960", "intel"),
    "p4de": ("a100", "81920", "intel"),
    "p5": ("h100", "81920", "amd"),
    "p5e": ("h200", "144384", "amd"),
    "p5en": ("h200", "144384", "intel"),
    "p6-b200": ("b200", "183359", "intel"),
    "p6-b300": ("b300", "275040", "intel"),
}
"""By family: the GPU's name, its memory in MiB (None if it varies), and the CPU's maker."""
_ACCELERATORS: Final = frozendict() | {
    "dl2q": ("qualcomm-ai100", "qualcomm", "intel"),
    "inf1": ("inferentia", "aws", "intel"),
    "inf2": ("inferentia2", "aws", "amd"),
    "trn1": ("trainium", "aws", "intel"),
    "trn1n": ("trainium", "aws", "intel"),
    "trn2": ("trainium2", "aws", "intel"),
}
"""By family: the accelerator's name, its maker, and the CPU's maker."""
_DEVICE_FAMILY_PREFIXES: Final = ("dl", "g", "inf", "p", "trn")
"""Prefixes of the names of families with a GPU or another accelerator."""
_XEN: Final = frozenset("c1 c3 c4 d2 h1 i2 i3 m1 m2 m3 m4 r3 r4 t1 t2 x1 x1e".split())  # noqa: SIM905
"""The families that run on the Xen hypervisor, and not on Nitro."""

_GPU_LABELS: Final = ("gpu-name", "gpu-memory")
_ACCELERATOR_LABELS: Final = ("accelerator-name", "accelerator-manufacturer", "accelerator-count")
_CPU_MAKER: Final = "cpu-manufacturer"
_UNKNOWN_LABELS: Final = (
    "capability-flex",
    "cpu-sustained-clock-speed-mhz",
    "ebs-bandwidth",
    "encryption-in-transit-supported",
    "local-nvme",
    "network-bandwidth",
)
"""The labels whose values this module does not know for any instance type."""


def hardware_labels(instance_type: str, *, is_arm: bool) -> Mapping[str, str | None]:
    """Return the hardware labels of an instance type, with keys such as "gpu-name".

    The keys lack Karpenter's domain and the prefix "instance-". The value "" means that the type
    does not have the label, and None that the value is unknown.
    """
    family, _, size = instance_type.partition(".")
    labels: dict[str, str | None] = dict.fromkeys(_UNKNOWN_LABELS)
    labels |= dict.fromkeys((*_GPU_LABELS, *_ACCELERATOR_LABELS), "")
    if "metal" in size:
        labels["hypervisor"] = ""
    else:
        labels["hypervisor"] = "xen" if family in _XEN else "nitro"
    if family in _GPUS:
        return labels | dict(zip((*_GPU_LABELS, _CPU_MAKER), _GPUS[family], strict=True))
    if family in _ACCELERATORS:
        name, maker, cpu_maker = _ACCELERATORS[family]
        values = name, maker, None, cpu_maker  # the number of accelerators is not known
        return labels | dict(zip((*_ACCELERATOR_LABELS, _CPU_MAKER), values, strict=True))
    if family.startswith(_DEVICE_FAMILY_PREFIXES):  # it has devices, but is in neither table
        return labels | dict.fromkeys(
            (*_GPU_LABELS, *_ACCELERATOR_LABELS, _CPU_MAKER, "hypervisor")
        )
    if is_arm:
        return labels | {_CPU_MAKER: "aws"}
    # In EC2's names, an "a" after the generation stands for AMD, as in "m6a".
    options = family.lstrip("abcdefghijklmnopqrstuvwxyz").lstrip("0123456789")
    is_amd = options.startswith("a") or family == "f2"
    return labels | {_CPU_MAKER: "amd" if is_amd else "intel"}
