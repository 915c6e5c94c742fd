"""Instance types from the EC2 table that ships with kschedx, or from a user's file.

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

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.record import Record
from kschedx.model.api.karpenter import InstanceType, Offering
from kschedx.model.api.quantity import Quantity
from kschedx.model.api.selectors import EXISTS, IN, NodeSelectorRequirement
from kschedx.model.ecosystem.ec2_families import hardware_labels
from kschedx.model.ecosystem.karpenter import AWS, ZONE_ID

_TABLE: Final = "ec2.tsv.gz"
_HINT: Final = "aws ec2 describe-instance-types > FILE writes one"
_GPU_MAKERS: Final = ("NVIDIA", "AMD")
_VM_OVERHEAD_PER_MILLE: Final = 75
_ARM_OVERHEAD_MIB: Final = 64
_EVICTION_MIB: Final = 100
_CPU_SHARES: Final = ((0, 1000, 600), (1000, 2000, 100), (2000, 4000, 50), (4000, None, 25))
"""The share of a node's CPU that is reserved for the kubelet, by range of millicores.

Each entry is (start, end, share in 1/10,000). For example, 6% of the first core is reserved.
"""

UNKNOWN_RESOURCES: Final = ("aws.amazon.com/", "habana.ai/", "vpc.amazonaws.com/")
"""Name prefixes of node resources that are missing from kschedx's table of EC2 instance types."""


class _Ec2Spec(Record):
    name: str
    cpu: int
    mib: int
    arm: bool
    interfaces: int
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
    from importlib import resources

    content = gzip.decompress(
        (resources.files("kschedx.model.snapshot") / "machines" / _TABLE).read_bytes()
    )
    rows = [line.split("\t") for line in content.decode().splitlines()[1:]]
    return tuple(_instance_type(_row(row)) for row in rows)


def _row(row: list[str]) -> _Ec2Spec:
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


def _instance_type(size: _Ec2Spec) -> InstanceType:
    mib = size.mib - (_ARM_OVERHEAD_MIB if size.arm else 0)
    mib -= -(-mib * _VM_OVERHEAD_PER_MILLE // 1000)
    pods = size.interfaces * (size.addresses - 1) + 2
    milli = size.cpu * 1000
    reserved_milli = sum(
        max(0, min(milli, end or milli) - start) * share // 10000
        for start, end, share in _CPU_SHARES
    )
    reserved_mib = 11 * pods + 255 + _EVICTION_MIB
    common: dict[str, Quantity] = {"pods": pods, "ephemeral-storage": "20Gi"}
    if size.gpus:
        common[f"{size.gpu_maker}.com/gpu"] = size.gpus
    return InstanceType(
        name=size.name,
        requirements=tuple(_labels(size)),
        capacity={**common, "cpu": size.cpu, "memory": f"{mib}Mi"},
        allocatable={
            **common,
            "cpu": f"{milli - reserved_milli}m",
            "memory": f"{mib - reserved_mib}Mi",
            "ephemeral-storage": "17Gi",
        },
        offerings=tuple(
            Offering(zone="", capacity_type=kind, price=size.price) for kind in size.capacity_types
        ),
    )


def _labels(size: _Ec2Spec) -> Iterator[NodeSelectorRequirement]:
    family, _, step = size.name.partition(".")
    letters, generation = re.findall(r"(\D*)(\d*)", family)[0]
    hardware = hardware_labels(size.name, is_arm=size.arm)
    labels = {
        "topology.kubernetes.io/region": None,
        ZONE_ID: None,
        "kubernetes.io/arch": "arm64" if size.arm else "amd64",
        "kubernetes.io/os": "linux",
        f"{AWS}/instance-family": family,
        f"{AWS}/instance-category": letters,
        f"{AWS}/instance-generation": generation,
        f"{AWS}/instance-size": step,
        f"{AWS}/instance-cpu": str(size.cpu),
        f"{AWS}/instance-memory": str(size.mib),
        **{f"{AWS}/instance-{name}": value for name, value in hardware.items()},
    }
    if size.gpus:
        labels[f"{AWS}/instance-gpu-count"] = str(size.gpus)
        labels[f"{AWS}/instance-gpu-manufacturer"] = size.gpu_maker
    for key, value in labels.items():
        if value is None:  # it may have any value: see `karpenter/unknown_labels.py`
            yield NodeSelectorRequirement(key, EXISTS)
        elif value:
            yield NodeSelectorRequirement(key, IN, (value,))


def read_instance_types(path: str) -> tuple[InstanceType, ...]:
    """Read instance types in kschedx's format or from `aws ec2 describe-instance-types`.

    Raises KschedxError if it is neither.
    """
    try:
        content = Path(path).read_bytes()
    except OSError as error:
        raise KschedxError("cannot-read", f"cannot read {path}: {error.strerror}") from error
    try:
        value = msgspec.json.decode(content)
        if isinstance(value, Mapping) and isinstance(value.get("InstanceTypes"), list):
            found = tuple(
                _instance_type(_parse_description(item)) for item in value["InstanceTypes"]
            )
        else:
            found = msgspec.convert(value, tuple[InstanceType, ...], strict=False)
    except (msgspec.DecodeError, msgspec.ValidationError, LookupError, TypeError) as error:
        raise KschedxError(
            "not-instance-types", f"{path}: not a list of instance types", hint=_HINT
        ) from error
    if not found:
        raise KschedxError("no-instance-types", f"{path}: no instance types", hint=_HINT)
    return found


def _parse_description(item: Any) -> _Ec2Spec:
    """Convert one entry from the output of `aws ec2 describe-instance-types`."""
    network = item["NetworkInfo"]
    card = network["NetworkCards"][network["DefaultNetworkCardIndex"]]
    gpus = [
        gpu for gpu in item.get("GpuInfo", {}).get("Gpus", ()) if gpu["Manufacturer"] in _GPU_MAKERS
    ]
    usage = tuple(kind for kind in item["SupportedUsageClasses"] if kind != "capacity-block")
    return _Ec2Spec(
        item["InstanceType"],
        item["VCpuInfo"]["DefaultVCpus"],
        item["MemoryInfo"]["SizeInMiB"],
        "arm64" in item["ProcessorInfo"]["SupportedArchitectures"],
        card["MaximumNetworkInterfaces"],
        network["Ipv4AddressesPerInterface"],
        sum(gpu["Count"] for gpu in gpus),
        gpus[0]["Manufacturer"].lower() if gpus else "",
        usage,
        0.0,
    )
