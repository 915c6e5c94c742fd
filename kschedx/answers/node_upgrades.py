"""Strategies for node upgrades: a manual one, and those of GKE, EKS and AKS.

The providers document their strategies here:
GKE: https://cloud.google.com/kubernetes-engine/docs/reference/rest/v1/UpgradeSettings
EKS: https://docs.aws.amazon.com/eks/latest/userguide/managed-node-update-behavior.html
AKS: https://learn.microsoft.com/azure/aks/upgrade-aks-node-pools-rolling
"""

from collections.abc import Sequence

from kschedx.answers.drain import DrainPlan
from kschedx.base.errors import UsageError
from kschedx.base.record import Record, replace
from kschedx.changes.scenarios.drain.kubectl import DrainOptions
from kschedx.changes.scenarios.drain.maintenance import NodeReplacement, NodeReturn
from kschedx.model.api.node import Node
from kschedx.model.cluster.placement import ZONE
from kschedx.model.ecosystem.node_groups import SERVICES
from kschedx.model.snapshot.snapshot import Snapshot


class UpgradeSettings(Record):
    """The user's options for a node upgrade, which override the defaults."""

    like: str = ""
    """The managed Kubernetes service to imitate: "gke", "eks" or "aks".

    It is empty for a manual upgrade.
    """
    surge: int | str | None = None
    """How many extra nodes to add before draining: a number, or a percentage like "10%"."""
    max_unavailable: int | None = None
    allocatable: tuple[tuple[str, int], ...] = ()
    """How much the upgrade changes a node's allocatable resources.

    Each entry is a pair of a resource name and the difference.
    """


def upgrade_plan(
    snapshot: Snapshot, nodes: Sequence[str], settings: UpgradeSettings, plan: DrainPlan
) -> DrainPlan:
    """Return a copy of `plan` that is set up for a node upgrade.

    The copy has the upgrade's drain options and its strategy for replacing nodes. Raises UsageError
    if the settings allow no node to be drained.
    """
    surge = settings.surge
    max_unavailable = settings.max_unavailable
    service = SERVICES.get(settings.like)
    zones = {snapshot.all(Node)[name].labels.get(ZONE, "") for name in nodes}
    if service is None:
        new = _node_count(surge or 0, nodes)
        unavailable = max_unavailable if max_unavailable is not None else int(not new)
        comes_back = NodeReturn.NEW_NAME if new else NodeReturn.UNCORDONED
        # By hand somebody waits as long as it takes, and a pod without a controller is refused.
        options = DrainOptions(ignore_daemonsets=True, delete_emptydir_data=True)
    else:
        new = _node_count(surge if surge is not None else service.surge or len(zones), nodes)
        unavailable = max_unavailable if max_unavailable is not None else service.max_unavailable
        comes_back = NodeReturn.SAME_NAME if service.keeps_names else NodeReturn.NEW_NAME
        options = DrainOptions(  # a managed service refuses no pod
            ignore_daemonsets=True,
            delete_emptydir_data=True,
            force=True,
            timeout_seconds=service.timeout_seconds,
            until_empty=service.until_empty,
        )
    # EKS adds nodes for room only; elsewhere each new node lets one more old node go.
    at_once = unavailable if service is not None and service.cordon_first else new + unavailable
    if at_once <= 0:
        raise UsageError(
            "no-node-may-go",
            "with --surge 0 and --max-unavailable 0 no node can be upgraded",
            hint="raise one of them",
        )
    any_zone = service is not None and service.any_zone
    balanced = new >= len(zones)
    replacement = NodeReplacement(
        surge=min(new, len(nodes)),
        at_once=at_once,
        cordon_first=service is not None and service.cordon_first,
        comes_back=comes_back,
        by_force=service is not None and service.by_force,
        allocatable=settings.allocatable,
        by_zone=service is not None and (service.surge is None or (any_zone and balanced)),
        any_order=service is not None and service.any_order,
        any_zone=any_zone and not balanced,
    )
    return replace(plan, options=options, replacement=replacement)


def _node_count(amount: int | str, nodes: Sequence[str]) -> int:
    """Convert `amount`, such as "2" or "10%", into a number of nodes.

    A percentage is taken of `nodes` and rounded up.
    """
    return amount if isinstance(amount, int) else -(-int(amount[:-1]) * len(nodes) // 100)
