"""Finds the cordoned nodes on which a drain would hang because of PodDisruptionBudgets.

Such a node is called held: every pod that a drain would still have to evict from it is covered by a
budget that allows no disruption.
"""

from collections.abc import Iterator
from typing import Self

from kschedx.base.record import Record
from kschedx.base.words import inflect, join_few_names, noun_and_names
from kschedx.model.api.node import Node
from kschedx.model.api.pod import MIRROR_POD_ANNOTATION, Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.workloads.budgets import BudgetIndex
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.model.snapshot.snapshot import Snapshot


class HeldNode(Record):
    """A cordoned node on which budgets keep every pod that a drain would still have to evict."""

    name: str
    pods: tuple[str, ...]
    """The keys of those pods, as "namespace/name"."""
    budgets: tuple[str, ...]
    """The keys of the PodDisruptionBudgets that allow no eviction of them."""

    @classmethod
    def of(cls, name: str, pods: list[Pod], exhausted_budgets: BudgetIndex) -> Self | None:
        """Describe the node `name` if none of its remaining `pods` can be evicted; else None.

        `exhausted_budgets` holds only the budgets that allow no disruption.
        """
        budgets: set[str] = set()
        for pod in pods:
            # The API server may evict a pod that is not Ready, whatever its budget allows.
            if not (pod.ready and exhausted_budgets.covering(pod)):
                return None
            budgets.update(exhausted_budgets.covering(pod))
        return cls(name, tuple(sorted(pod.key for pod in pods)), tuple(sorted(budgets)))

    @property
    def clause(self) -> str:
        """Words such as "PodDisruptionBudget a/b allows no eviction of its last pod, a/b-0"."""
        budgets = noun_and_names(PodDisruptionBudget.kind_name, self.budgets)
        allows = inflect(len(self.budgets), "allows", "allow")
        pod_word = inflect(len(self.pods), "pod", "pods")
        return f"{budgets} {allows} no eviction of its last {pod_word}, {join_few_names(self.pods)}"


def held_nodes(snapshot: Snapshot) -> Iterator[HeldNode]:
    """Yield the cordoned nodes whose drain cannot continue now, sorted by name.

    A cordon does not prove that anybody is draining the node. Nothing is yielded if the snapshot
    has only some of the cluster's pods.
    """
    cordoned = {name for name, node in snapshot.all(Node).items() if node.spec.unschedulable}
    if not cordoned or snapshot.coverage.lacks_pods:
        return
    budgets = snapshot.all(PodDisruptionBudget)
    exhausted_budgets = BudgetIndex(
        {key: budget for key, budget in budgets.items() if _is_exhausted(budget)}
    )
    remaining_pods: dict[str, list[Pod]] = {}
    for pod in snapshot.all(Pod).values():
        if pod.spec.node_name in cordoned and _needs_eviction(pod):
            remaining_pods.setdefault(pod.spec.node_name, []).append(pod)
    for name in sorted(remaining_pods):
        if held_node := HeldNode.of(name, remaining_pods[name], exhausted_budgets):
            yield held_node


def _is_exhausted(budget: PodDisruptionBudget) -> bool:
    # A budget from a manifest has no status, which must not read as "allows 0".
    return budget.status.expected_pods > 0 and budget.status.disruptions_allowed == 0


def _needs_eviction(pod: Pod) -> bool:
    """Return whether a drain has yet to evict the pod. Drains skip daemon and static pods."""
    is_skipped = is_one_per_node(pod) or MIRROR_POD_ANNOTATION in pod.metadata.annotations
    return not (is_skipped or pod.terminating or pod.terminal)
