"""Turns the options of a node upgrade into a plan: by hand, or as GKE, EKS or AKS would do it.

An upgrade drains and replaces the nodes a few at a time. The plan says how many extra ("surge")
nodes are added first, how many nodes are drained at once, and what happens if a drain times out.

The providers document their strategies here:
GKE: https://cloud.google.com/kubernetes-engine/docs/reference/rest/v1/UpgradeSettings
EKS: https://docs.aws.amazon.com/eks/latest/userguide/managed-node-update-behavior.html
AKS: https://learn.microsoft.com/azure/aks/upgrade-aks-node-pools-rolling
"""

from collections.abc import Sequence

from kschedx.answers.nodes.drain import DrainPlan
from kschedx.base.errors import UsageError
from kschedx.base.record import Record, replace
from kschedx.changes.scenarios.drain.kubectl import DrainOptions
from kschedx.changes.scenarios.drain.node_replacement import NodeReplacement, NodeReturn
from kschedx.model.api.node import Node
from kschedx.model.cluster.scheduling.placement import ZONE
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
        surge_count = _node_count(surge or 0, nodes)
        # By default, one node at a time is drained: for a surge node, or else without one.
        default_unavailable = 0 if surge_count else 1
        unavailable = max_unavailable if max_unavailable is not None else default_unavailable
        comes_back = NodeReturn.NEW_NAME if surge_count else NodeReturn.UNCORDONED
        # A manual drain has no timeout and no --force, so it refuses a pod without a controller.
        options = DrainOptions(ignore_daemonsets=True, delete_emptydir_data=True)
    else:
        # A service without a surge setting, which is EKS, adds one node per zone.
        default_surge = service.surge or len(zones)
        surge_count = _node_count(surge if surge is not None else default_surge, nodes)
        unavailable = max_unavailable if max_unavailable is not None else service.max_unavailable
        comes_back = NodeReturn.SAME_NAME if service.keeps_names else NodeReturn.NEW_NAME
        options = DrainOptions(  # a managed service refuses no pod
            ignore_daemonsets=True,
            delete_emptydir_data=True,
            force=True,
            timeout_seconds=service.timeout_seconds,
            fails_on_new_pod=service.until_empty,
        )
    # Usually, each surge node allows one more node to be drained at once. EKS, which cordons all
    # old nodes first, adds its surge nodes only to make room.
    cordon_first = service is not None and service.cordon_first
    at_once = unavailable if cordon_first else surge_count + unavailable
    if at_once <= 0:
        raise UsageError(
            "no-node-may-go",
            "with --surge 0 and --max-unavailable 0 no node can be upgraded",
            hint="raise one of them",
        )
    # AKS may put a surge node in any zone, unless there are enough of them for all zones.
    any_zone = service is not None and service.surges_in_any_zone
    covers_all_zones = surge_count >= len(zones)
    replacement = NodeReplacement(
        surge=min(surge_count, len(nodes)),
        parallel_drain_count=at_once,
        cordon_first=cordon_first,
        node_return=comes_back,
        replaces_by_force=service is not None and service.replaces_by_force,
        allocatable_changes=settings.allocatable,
        surges_evenly_by_zone=service is not None
        and (service.surge is None or (any_zone and covers_all_zones)),
        has_random_order=service is not None and service.has_random_order,
        surges_in_any_zone=any_zone and not covers_all_zones,
    )
    return replace(plan, options=options, replacement=replacement)


def _node_count(amount: int | str, nodes: Sequence[str]) -> int:
    """Convert `amount`, an integer such as 2 or a percentage such as "10%", into a node count.

    A string is always a percentage. It is taken of `nodes` and rounded up.
    """
    if isinstance(amount, int):
        return amount
    percent = int(amount[:-1])
    return -(-percent * len(nodes) // 100)  # a division of integers that rounds up
