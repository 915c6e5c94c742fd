"""The part of the report of `kschedx preempt` that follows from one scheduling attempt for a pod.

If the pod fits no node, the scheduler makes a "dry run" of preemption: on each node, it leaves out
the pods of lower priority and checks whether the pod then fits.
"""

from typing import Final

from kschedx.base.words import (
    format_count,
    join_best_node_names,
)
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.output.markers import Hidden, NodeNames
from kschedx.output.reports.candidates import RankedCandidate, Shortlist
from kschedx.output.reports.rejected_nodes import (
    RejectedNodes,
)
from kschedx.output.reports.report import PodReport
from kschedx.output.reports.victims import EvictedPod

COMPARISON_HEADING: Final = "Compared from left to right; the first difference decides"
"""The heading of the table that compares the candidate nodes."""
CRITERIA_HEADERS: Final = (
    "PDB violations",
    "top priority",
    "pods",
    "sum of priorities",
    "latest start",
)
"""The column headers for the criteria by which the scheduler picks a node, in their order.

The scheduler compares the sums first, but adds so much to each priority that fewer pods win.
"""


class PreemptionDryRun(PodReport, kw_only=True):
    """The nodes and victims that the scheduler would choose for one pod."""

    not_checked: bool = False
    """True if it is unknown whether evictions are needed.

    That happens when kschedx could not check one of the scheduling rules.
    """
    enabled: bool = True
    """Whether the scheduler's profile has preemption enabled."""
    eligible: bool = True
    """Whether the pod is allowed to preempt other pods."""
    ineligible_reason: str = ""
    """The scheduler's reason why the pod may not preempt other pods."""
    never_preempts: Hidden[bool] = False
    """Whether the pod has the preemptionPolicy Never."""
    ineligible_cause: Hidden[str] = ""
    """Why the pod may not preempt, as the words that follow "because of" in the verdict."""
    tried: NodeNames = ()
    """Nodes on which evictions were tried."""
    not_helpful: tuple[RejectedNodes, ...] = ()
    """The nodes where no eviction can help, grouped by cause. The largest group comes first."""
    nothing_to_evict: NodeNames = ()
    """Nodes without any pod of lower priority."""
    still_rejected: tuple[RejectedNodes, ...] = ()
    """Nodes that would reject the pod even after all pods of lower priority were evicted."""
    candidates: tuple[RankedCandidate, ...] = ()
    """The nodes where the pod would fit after evictions, the best first."""
    nominated: NodeNames = ()
    """The node that the scheduler would nominate for the pod.

    Several nodes are listed if they are equally good candidates.
    """
    decided_by: str = ""
    """The criterion that selected the best candidate; empty if there was no choice."""
    evicted: tuple[EvictedPod, ...] = ()
    """The pods that would be evicted for this one pod, and what happens to each afterwards.

    If `nominated` lists several nodes, these are the pods on the first of them.
    """
    shortlist: Shortlist | None = None
    """The limit on how many candidate nodes the real scheduler compares; null without a limit."""
    budgets_read: bool = True
    """Whether disruption budgets were read. If not, the real ranking may differ."""
    undecided_by: tuple[str, ...] = ()
    """The plugins that kschedx does not replay and that could change the answer.

    They are also listed in `notModelled`.
    """
    may_lack_blocking_pods: Hidden[bool] = False
    """Whether the pod fits only the pods in the input, which lacks some that may be in its way."""
    workload: Hidden[ObjectName | None] = None
    """The pod's workload; None if the verdict names the pod itself."""
    too_small_resources: Hidden[tuple[str, ...]] = ()
    """The resources of which all nodes with possible victims have too little, even when empty."""
    usable_nodes_text: Hidden[str] = ""
    """Where the nodes in `usable_nodes` are, such as "pool general"; empty in a small cluster."""
    error: Hidden[str] = ""
    """The error with which the scheduler gives up on the pod; empty if there is none."""
    usable_nodes: Hidden[tuple[str, ...]] = ()
    """The nodes that permanent rules, such as a node selector, allow; or else the closest ones."""

    @property
    def gets_node(self) -> bool:
        """Whether the dry run surely finds a node for the pod, with or without evictions."""
        is_in_doubt = self.undecided_by or self.may_lack_blocking_pods
        return bool(self.winners or (self.nominated and self.enabled)) and not is_in_doubt

    @property
    def dry_run_result(self) -> str:
        """What the dry run finds for the one pod, such as "would evict 2 pods on n1"."""
        if self.winners:
            fits = "would fit" if self.on_node else "fits"
            return f"{fits} {join_best_node_names(self.winners)} without preemption"
        if not self.nominated:
            return "would fit no node, even with preemption"
        pods = format_count(len(self.candidates[0].victims), "pod")
        return f"would evict {pods} on {join_best_node_names(self.nominated)}"

    @property
    def budgets_violated(self) -> tuple[str, ...]:
        """The disruption budgets that the evictions on the best node break."""
        victims = self.candidates[0].victims if self.candidates else ()
        return tuple(sorted({key for victim in victims for key in victim.budgets_violated}))

    def criteria_values(self, candidate: RankedCandidate) -> tuple[str, ...]:
        """Return a candidate's value for each of the `CRITERIA_HEADERS`."""
        violations = str(candidate.violations) if self.budgets_read else "not known"
        priority_sum = sum(victim.pod.priority for victim in candidate.victims)
        numbers = candidate.highest_priority, len(candidate.victims), priority_sum
        return violations, *map(str, numbers), candidate.started or "not known"
