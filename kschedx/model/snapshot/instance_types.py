"""Instance types from the EC2 table that ships with kschedx, or from a user's file.

To predict whether Karpenter can launch a node for a pod, kschedx needs the labels and allocatable
resources of each instance type, which no object in the cluster lists. This module derives them from
an instance's hardware, as Karpenter does.

Upstream: github.com/aws/karpenter-provider-aws pkg/providers/instancetype/types.go (v1.15.0), with
the defaults of an EC2NodeClass.
Differences: disks are 20 GiB; maxPods and reserves set in the EC2NodeClass do not count.
"""

import gzip
import re
from collections.abc import Iterator, Mapping
from functools import cache
from pathlib import Path
from typing import Any, Final
lazy from importlib import resources

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.record import Record
from kschedx.model.api.karpenter import InstanceType, Offering
from kschedx.model.api.quantity import Quantity
from kschedx.model.api.selectors import EXISTS, IN, NodeSelectorRequirement
from kschedx.model.ecosystem.ec2_families import hardware_labels
from kschedx.model.ecosystem.karpenter import AWS, ZONE_ID

_TABLE: Final = "ec2.tsv.gz"
_FILE_HINT: Final = "aws ec2 describe-instance-types > FILE writes one"
"""Tells the user how to get a valid file of instance types."""
_GPU_MAKERS: Final = ("NVIDIA", "AMD")
_VM_OVERHEAD_PER_MILLE: Final = 75
"""The share of an instance's memory that Karpenter assumes a node never sees: 7.5%."""
_ARM_OVERHEAD_MIB: Final = 64
"""The further memory that Karpenter subtracts for an ARM instance."""
_EVICTION_MIB: Final = 100
"""The kubelet's default eviction threshold for available memory."""
_CPU_SHARES: Final = ((0, 1000, 600), (1000, 2000, 100), (2000, 4000, 50), (4000, None, 25))
"""The share of a node's CPU that is reserved for the kubelet, by range of millicores.

Each entry is (start, end, share in 1/10,000). For example, 6% of the first core is reserved. The
last range has no end.
"""

UNKNOWN_RESOURCES: Final = ("aws.amazon.com/", "habana.ai/", "vpc.amazonaws.com/")
"""Name prefixes of node resources that are missing from kschedx's table of EC2 instance types."""


class _Ec2Spec(Record):
    """The hardware and the price of one EC2 instance type."""

    name: str
    cpu: int
    mib: int
    """The memory that the instance type advertises, in MiB."""
    arm: bool
    interfaces: int
    """The maximum number of network interfaces."""
    addresses: int
    """Number of IPv4 addresses per network interface."""
    gpus: int
    gpu_maker: str
    capacity_types: tuple[str, ...]
    price: float
    """Hourly on-demand price in us-east-1, in US dollars; infinite if unknown."""


@cache
def ec2_instance_types() -> tuple[InstanceType, ...]:
    """Return all EC2 instance types, offered in any zone."""
    content = gzip.decompress(
        (resources.files("kschedx.model.snapshot") / "machines" / _TABLE).read_bytes()
    )
    _header, *lines = content.decode().splitlines()
    rows = [line.split("\t") for line in lines]
    return tuple(_to_instance_type(_parse_row(row)) for row in rows)


def _parse_row(row: list[str]) -> _Ec2Spec:
    name, cpu, mib, arch, interfaces, addresses, gpus, maker, usage, price = row
    return _Ec2Spec(
        name,
        int(cpu),
        int(mib),
        arch == "arm64",
        int(interfaces),
        int(addresses),
        int(gpus),
        maker,
        tuple(usage.split(",")),
        float(price or "inf"),
    )


def _to_instance_type(spec: _Ec2Spec) -> InstanceType:
    """Return an instance type with the capacity and the reserves that Karpenter computes for it."""
    memory_mib = spec.mib - (_ARM_OVERHEAD_MIB if spec.arm else 0)
    memory_mib -= -(-memory_mib * _VM_OVERHEAD_PER_MILLE // 1000)  # the overhead is rounded up
    # With the VPC CNI, each pod needs an address, and each interface keeps one for itself. The 2
    # are for pods in the host network.
    pods = spec.interfaces * (spec.addresses - 1) + 2
    millicores = spec.cpu * 1000
    reserved_millicores = sum(
        max(0, min(millicores, end or millicores) - start) * share // 10000
        for start, end, share in _CPU_SHARES
    )
    # EKS reserves 11 MiB for each possible pod, plus 255 MiB.
    reserved_mib = 11 * pods + 255 + _EVICTION_MIB
    common: dict[str, Quantity] = {"pods": pods, "ephemeral-storage": "20Gi"}
    if spec.gpus:
        common[f"{spec.gpu_maker}.com/gpu"] = spec.gpus
    return InstanceType(
        name=spec.name,
        requirements=tuple(_label_requirements(spec)),
        capacity={**common, "cpu": spec.cpu, "memory": f"{memory_mib}Mi"},
        allocatable={
            **common,
            "cpu": f"{millicores - reserved_millicores}m",
            "memory": f"{memory_mib - reserved_mib}Mi",
            "ephemeral-storage": "17Gi",  # 1Gi is reserved, and 10% is the eviction threshold
        },
        offerings=tuple(
            Offering(zone="", capacity_type=capacity_type, price=spec.price)
            for capacity_type in spec.capacity_types
        ),
    )


def _label_requirements(spec: _Ec2Spec) -> Iterator[NodeSelectorRequirement]:
    """Yield the labels that a node of this instance type has, as requirements."""
    # "m7g.large" has the family "m7g", the category "m", the generation "7" and the size "large".
    family, _, size = spec.name.partition(".")
    category, generation = re.findall(r"(\D*)(\d*)", family)[0]
    hardware = hardware_labels(spec.name, is_arm=spec.arm)
    labels = {
        "topology.kubernetes.io/region": None,
        ZONE_ID: None,
        "kubernetes.io/arch": "arm64" if spec.arm else "amd64",
        "kubernetes.io/os": "linux",
        f"{AWS}/instance-family": family,
        f"{AWS}/instance-category": category,
        f"{AWS}/instance-generation": generation,
        f"{AWS}/instance-size": size,
        f"{AWS}/instance-cpu": str(spec.cpu),
        f"{AWS}/instance-memory": str(spec.mib),
        **{f"{AWS}/instance-{name}": value for name, value in hardware.items()},
    }
    if spec.gpus:
        labels[f"{AWS}/instance-gpu-count"] = str(spec.gpus)
        labels[f"{AWS}/instance-gpu-manufacturer"] = spec.gpu_maker
    for key, value in labels.items():
        if value is None:  # it may have any value: see `karpenter/unknown_labels.py`
            yield NodeSelectorRequirement(key, EXISTS)
        elif value:  # an empty value means that the node lacks the label
            yield NodeSelectorRequirement(key, IN, (value,))


def read_instance_types(path: str) -> tuple[InstanceType, ...]:
    """Read instance types in kschedx's format or from `aws ec2 describe-instance-types`.

    Raises KschedxError if the file cannot be read, has neither format, or lists no type.
    """
    try:
        content = Path(path).read_bytes()
    except OSError as error:
        raise KschedxError("cannot-read", f"cannot read {path}: {error.strerror}") from error
    try:
        value = msgspec.json.decode(content)
        if isinstance(value, Mapping) and isinstance(value.get("InstanceTypes"), list):
            instance_types = tuple(
                _to_instance_type(_parse_description(item)) for item in value["InstanceTypes"]
            )
        else:
            instance_types = msgspec.convert(value, tuple[InstanceType, ...], strict=False)
    except (msgspec.DecodeError, msgspec.ValidationError, LookupError, TypeError) as error:
        raise KschedxError(
            "not-instance-types", f"{path}: not a list of instance types", hint=_FILE_HINT
        ) from error
    if not instance_types:
        raise KschedxError("no-instance-types", f"{path}: no instance types", hint=_FILE_HINT)
    return instance_types


def _parse_description(item: Any) -> _Ec2Spec:
    """Convert one entry from the output of `aws ec2 describe-instance-types`."""
    network = item["NetworkInfo"]
    card = network["NetworkCards"][network["DefaultNetworkCardIndex"]]
    gpus = [
        gpu for gpu in item.get("GpuInfo", {}).get("Gpus", ()) if gpu["Manufacturer"] in _GPU_MAKERS
    ]
    capacity_types = tuple(
        kind for kind in item["SupportedUsageClasses"] if kind != "capacity-block"
    )
    return _Ec2Spec(
        item["InstanceType"],
        item["VCpuInfo"]["DefaultVCpus"],
        item["MemoryInfo"]["SizeInMiB"],
        "arm64" in item["ProcessorInfo"]["SupportedArchitectures"],
        card["MaximumNetworkInterfaces"],
        network["Ipv4AddressesPerInterface"],
        sum(gpu["Count"] for gpu in gpus),
        gpus[0]["Manufacturer"].lower() if gpus else "",
        capacity_types,
        0.0,  # the output has no prices
    )
