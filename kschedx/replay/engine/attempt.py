"""The result of one scheduling cycle for one pod: filter verdicts, scores and preemption.

The real scheduler reports only a summary, such as "0/3 nodes are available: 3 Insufficient cpu".
kschedx replays the cycle and keeps the details in an `Attempt`, from which it explains why a pod is
Pending or where it would run. A *verdict* is one plugin's reasons for not accepting the pod, and a
*trace* holds all verdicts on one node.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import cached_property
from typing import Final

from kschedx.base.record import Record, field
from kschedx.base.words import join_names
from kschedx.model.api.label_syntax import join_errors
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import FITS, Cause, FilterFailed, FilterResult
from kschedx.replay.engine.traces import NodeTrace, PluginResult, Traces
lazy from kschedx.replay.engine.batch import Batch

UNKNOWN_SCORING: Final = "the scoring of this pod's scheduler"
"""The text in `Attempt.not_modelled` if kschedx does not know how the scheduler scores nodes.

Scoring only chooses among nodes that fit, so this does not matter for a pod that fits none.
"""


class NodeScore(Record):
    """The scores of one feasible node."""

    node: str
    weighted: Mapping[str, int]
    """The normalised score times the plugin's weight, by plugin name.

    The score of Volcano's binpack is rounded. The scheduler compares the exact one.
    """
    raw: Mapping[str, int]
    """The score before normalisation, by plugin name."""

    @property
    def total(self) -> int:
        return sum(self.weighted.values())


class PreemptionCandidate(Record):
    """A node where the pod fits after evicting other pods. Upstream: preemption Candidate."""

    node: str
    victims: tuple[PodView, ...]
    """The pods to evict, most important first."""
    budget_violation_count: int
    """The number of victims whose eviction violates a PodDisruptionBudget."""
    spared: tuple[PodView, ...] = ()
    """Lower-priority pods on the node that do not have to be evicted.

    They are listed in the order in which the scheduler decided to keep them.
    """
    violated_budgets_by_victim: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """The PodDisruptionBudgets that evicting each victim would violate."""
    rank: tuple[float, ...] = ()
    """The candidate's value for each of the scheduler's ranking criteria; higher is better."""
    unchecked_rules: tuple[str, ...] = ()
    """Scheduling rules that kschedx could not check."""
    alternative_victims: tuple[PodView, ...] = ()
    """Pods that the real scheduler may evict instead of one of the `victims`.

    Each of them is exactly as important as a victim, so their order is arbitrary. A pod is left
    out if its requests show that it stays in every order.
    """


class Preemption(Record):
    """The result of trying to fit a pod by evicting lower-priority pods. Upstream: PostFilter."""

    eligible: bool
    ineligible_reason: str = ""
    """The scheduler's message on why the pod may not preempt; empty if it may."""
    ineligible_cause: str = ""
    """The fact that makes the pod ineligible, such as "preemptionPolicy=Never"."""
    tried_nodes: tuple[str, ...] = ()
    candidates: Mapping[str, PreemptionCandidate] = field(default_factory=dict)
    """The nodes on which evicting pods would make room, by node name."""
    still_rejecting_nodes: Mapping[str, NodeTrace] = field(default_factory=dict)
    """Nodes that would still reject the pod after all lower-priority pods were evicted."""
    nodes_without_victims: tuple[str, ...] = ()
    """Names of the nodes that were tried but have no lower-priority pod to evict."""
    unresolvable_nodes: tuple[str, ...] = ()
    """Names of the nodes where evicting pods cannot help."""
    best_nodes: tuple[str, ...] = ()
    """Names of the best candidate nodes; more than one if they tie."""
    deciding_criterion: str = ""
    """The name of the ranking criterion that selected the best candidates."""
    message: str = ""
    """The text about preemption that the scheduler appends to its FailedScheduling message."""
    enabled: bool = True
    """Whether the scheduler profile enables preemption.

    If not, no pod is evicted, whatever the dry run finds.
    """
    max_candidates: int | None = None
    """The real scheduler stops searching once it has found this many candidate nodes.

    None means that it ranks all candidates.
    """
    claims_to_deallocate: tuple[str, ...] = ()
    """The pod's ResourceClaims ("namespace/name") whose allocated devices rule out a node.

    The scheduler deallocates one of these claims, so that it can get other devices.
    """
    unchecked_rules: tuple[str, ...] = ()
    """Plugins and rules that kschedx does not model or could not check.

    They could change which nodes are the best candidates for preemption.
    """

    stays_nominated: bool = False
    """Whether the pod keeps its `nominatedNodeName` even though preemption found no node."""
    failures: tuple[FilterFailed, ...] = ()
    """Errors that filter plugins returned during the preemption dry runs.

    Empty if any node is a candidate, because the scheduler then ignores the errors.
    """

    @property
    def error(self) -> str:
        """The scheduler's error message if a plugin returns an error during preemption."""
        return join_errors([failure.error for failure in self.failures]) if self.failures else ""

    @property
    def nominatable_nodes(self) -> tuple[str, ...]:
        """Names of the nodes that the scheduler may nominate for the pod; empty if unknown."""
        return () if self.unchecked_rules else self.best_nodes

    @property
    def unknown_reason(self) -> str:
        """Why kschedx cannot tell whether preemption evicts pods; empty if it can tell."""
        if not (self.unchecked_rules and self.best_nodes and self.enabled):
            return ""
        rule_names = join_names(self.unchecked_rules)
        return f"whether pods are evicted depends on {rule_names}, not checked here"


class Attempt(Record, dict=True):
    """The result of one scheduling cycle for a pod, with the reasons for it."""

    pod: PodView
    scheduler: str
    """The scheduler's name and version, such as "kube-scheduler 1.35"."""
    retry: str = ""
    """When the scheduler retries a pending pod, such as "every second"; empty if unknown."""
    pre_enqueue_rejection: PluginResult | None = None
    """The verdict that keeps the pod out of the scheduling queue (PreEnqueue), if any."""
    prefilter_rejection: PluginResult | None = None
    """The verdict that rejects the pod before any node is evaluated (PreFilter), if any."""
    prefilter_node_names: frozenset[str] | None = None
    """Names of the nodes to which PreFilter limited the search; None if it set no limit."""
    narrowing_plugins: tuple[str, ...] = ()
    """Sorted names of the plugins that limited the search to certain nodes."""
    node_count: int = 0
    traces: Mapping[str, NodeTrace] = field(default_factory=dict)
    """The filter results of each evaluated node, by name, in the cluster's node order."""
    scores: Mapping[str, NodeScore] = field(default_factory=dict)
    score_weights: tuple[tuple[str, int], ...] = ()
    """The name and weight of each score plugin, in the scheduler's order."""
    best_nodes: tuple[str, ...] = ()
    """Sorted names of the highest-scoring nodes; the scheduler may choose any of them."""
    nodes_to_find: int | None = None
    """The real scheduler stops searching once it has found this many feasible nodes.

    None means that there is no limit.
    """
    nodes_to_find_setting: str = ""
    """Name of the setting that determines `nodes_to_find`, such as "percentageOfNodesToScore"."""
    preemption: Preemption | None = None
    message: str = ""
    """The scheduler's FailedScheduling message; empty if the pod gets a node."""
    not_modelled: tuple[str, ...] = ()
    """Plugins and features that affect the pod but that kschedx does not model."""
    unknown_fields: tuple[str, ...] = ()
    """Fields that the pod sets but the scheduler does not know, such as "spec.overhead"."""
    can_write_reason: Callable[[str], bool] | None = None
    """A function that tells whether the simulated scheduler could ever report a given reason.

    A reason is a text such as "Insufficient cpu". If the pod's status has a reason that fails this
    test, another scheduler version wrote it. None accepts every reason.
    """
    uses_nominated_node: bool = False
    """Whether the scheduler chooses the pod's nominated node, regardless of scores."""
    round_robin: bool = False
    """Whether the scheduler takes turns among the nodes that have the highest score.

    It then goes through them in reverse name order. If False, it picks one at random.
    """
    unmodelled_filters: tuple[str, ...] = ()
    """Plugins that kschedx does not model and that may reject the pod."""
    error: str = ""
    """The scheduler's message if scheduling or preemption ends in an error; otherwise empty."""
    batch: Batch | None = None
    """The result of the whole session, if the scheduler is a batch scheduler such as Volcano."""
    placed_before: tuple[str, ...] = ()
    """The keys of the Pending pods that had got a node in this session when `scores` were given."""
    not_bound: PluginResult | None = None
    """Why the pod is not bound to one of its `best_nodes`, such as a gang that cannot start."""
    error_cause: Cause | None = None
    """The cause of the scheduler's error, if known."""

    @cached_property
    def grouped_traces(self) -> Traces:
        """The `traces`, grouped into nodes that give the same causes apart from amounts."""
        return Traces.of(self.traces)

    @cached_property
    def feasible_nodes(self) -> tuple[str, ...]:
        """Names of the nodes that the pod fits, in the cluster's node order."""
        return self.grouped_traces.nodes_with_outcome(FITS)

    @cached_property
    def outcome(self) -> FilterResult:
        """The best result of filtering the nodes for this pod.

        It is FITS if the pod fits at least one node. It is NOT_CHECKED if no node is known to fit,
        but one might. If the pod is rejected before any node is evaluated, the outcome of that
        rejection is used.
        """
        if self.pre_enqueue_rejection is not None:
            return self.pre_enqueue_rejection.outcome
        if self.prefilter_rejection is not None:
            return self.prefilter_rejection.outcome
        # Outcomes are ordered from best to worst.
        outcomes = (group.first_trace.outcome for group in self.grouped_traces.alike)
        return min(outcomes, default=FilterResult.UNRESOLVABLE)


class Scores(Mapping[str, NodeScore]):
    """Scores by node name. Details are built on demand, as most cycles need only the totals."""

    def __init__(
        self,
        nodes: Iterable[str],
        weighted: Mapping[str, Mapping[str, int]],
        raw: Mapping[str, Mapping[str, int]],
    ) -> None:
        """Store the scores. `weighted` and `raw` map a plugin name to its score for each node."""
        self._nodes = dict.fromkeys(nodes)
        self._weighted = weighted
        self._raw = raw

    def __getitem__(self, node: str) -> NodeScore:
        if node not in self._nodes:
            raise KeyError(node)
        weighted = {plugin: scores[node] for plugin, scores in self._weighted.items()}
        raw = {plugin: scores[node] for plugin, scores in self._raw.items()}
        return NodeScore(node, weighted, raw)

    def __iter__(self) -> Iterator[str]:
        return iter(self._nodes)

    def __len__(self) -> int:
        return len(self._nodes)

    @property
    def totals(self) -> list[int]:
        """The sum of the weighted scores of each node, in the order of the nodes."""
        if not self._weighted:
            return [0] * len(self)
        # One column for each plugin, with a score for each node.
        columns = (map(scores.__getitem__, self._nodes) for scores in self._weighted.values())
        return list(map(sum, zip(*columns, strict=True)))


def top_scorers(scores: Scores) -> tuple[str, ...]:
    """Return the sorted names of the nodes with the highest total score."""
    totals = scores.totals
    best = max(totals, default=0)
    return tuple(sorted(name for name, total in zip(scores, totals, strict=True) if total == best))
