"""What each case of tests/fixtures/autoscaler must show."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final


@dataclass(frozen=True)
class Expected:
    """One case."""

    diagnosis: str
    verdict: tuple[str, ...]
    """Stands in the verdict, if the autoscaler decides."""
    rows: Mapping[str, tuple[str, ...]]
    """Stands in the rows with this label."""
    fixes: tuple[str, ...] = ()
    """Codes of the edits that were replayed, in order."""


EXPECTED: Final[dict[str, Expected]] = {
    "karpenter-expects-the-pod-to-fit": Expected(
        "volume-limit", (), {"Autoscaler": ("no node", "fit ip-10-0-1-7")}, fixes=("add-node",)
    ),
    "cloud-has-no-machine": Expected(
        "autoscaler-held-back",
        ("no capacity",),
        {"Autoscaler": ("NodePool default", "insufficient capacity")},
        fixes=("lower-request", "raise-priority"),
    ),
    "daemonsets-leave-too-little-room": Expected(
        "pod-too-large",
        ("NodePool default",),
        {"Autoscaler": ("3500m", "DaemonSets 500m", "3920m")},
        fixes=("widen-node-pool-requirement", "lower-request", "raise-priority"),
    ),
    "label-that-no-nodepool-defines": Expected(
        "no-matching-node",
        (),
        {"Autoscaler": ("no node", "NodePool default", "label team")},
        fixes=("label-node", "drop-node-selector"),
    ),
    "limit-is-reached": Expected(
        "autoscaler-held-back",
        ("Karpenter", "cpu limit"),
        {"Autoscaler": ("NodePool default", "uses 4", "limit of 4", "at least 2")},
        fixes=("raise-node-pool-limit", "lower-request", "raise-priority"),
    ),
    "limit-of-zero": Expected(
        "autoscaler-held-back",
        ("Karpenter", "limit"),
        {"Autoscaler": ("NodePool default", "limits.cpu is 0")},
        fixes=("lower-request", "raise-priority"),
    ),
    "limits-leave-only-small-types": Expected(
        "autoscaler-held-back",
        ("Karpenter", "cpu limit"),
        {"Autoscaler": ("NodePool default", "uses 4", "limit of 6", "at least 4")},
        fixes=("raise-node-pool-limit", "raise-priority"),
    ),
    "machine-never-joins": Expected(
        "autoscaler-held-back",
        ("Karpenter",),
        {"Autoscaler": ("NodePool default", "never joined")},
        fixes=("lower-request", "raise-priority"),
    ),
    "node-group-at-zero": Expected(
        "no-matching-node",
        (),
        {"Unsure": ("Cluster Autoscaler", "eks-gpu-51d2f0", "no nodes")},
        fixes=("add-node", "drop-node-selector"),
    ),
    "node-group-is-full": Expected(
        "autoscaler-held-back",
        ("pool workers is at its maximum size",),
        {"Autoscaler": ("workers", "maximum of 3")},
        fixes=("raise-node-group-maximum", "lower-request", "raise-priority"),
    ),
    "node-group-is-in-backoff": Expected(
        "autoscaler-held-back",
        ("quota",),
        {"Autoscaler": ("workers", "backoff", "QuotaExceeded")},
        fixes=("lower-request", "raise-priority"),
    ),
    "node-group-over-several-zones": Expected(
        "nodes-full",
        (),
        {"Unsure": ("Cluster Autoscaler", "workers", "2 zones", "eu-west-1b")},
        fixes=("add-node", "lower-request", "raise-priority"),
    ),
    "nodepool-is-not-ready": Expected(
        "autoscaler-held-back",
        ("NodePool default", "not ready"),
        {"Autoscaler": ("SubnetSelector did not match any Subnets",)},
        fixes=("lower-request", "raise-priority"),
    ),
    "nodes-come-in-vain": Expected(
        "volume-node-gone", ("volume", "ip-lost"), {"Autoscaler": ("Karpenter", "in vain")}
    ),
    "prefers-nodes-without-nodepool": Expected(
        "nodes-full",
        (),
        {"Autoscaler": ("no node", "karpenter.sh/nodepool")},
        fixes=("add-node", "lower-request", "raise-priority"),
    ),
    "resource-that-no-type-has": Expected(
        "resource-missing",
        ("NodePool default",),
        {"Autoscaler": ("instance types", "example.com/fpga")},
    ),
    "spread-counts-a-zone-of-another-nodepool": Expected(
        "nodes-full",
        ("NodePool default",),
        {"Autoscaler": ("spread", "eu-west-1a has 1", "eu-west-1b has 1", "eu-west-1c has 0")},
        fixes=("lower-request", "raise-priority"),
    ),
    "zones-do-not-meet": Expected(
        "volume-unreachable",
        ("NodePool default", "eu-west-1c"),
        {"Autoscaler": ("eu-west-1a and eu-west-1b",)},
    ),
}
