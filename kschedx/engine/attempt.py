"""Attempt: one scheduling cycle for one pod, with all that was found on the way."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import cached_property

from kschedx.api.label_syntax import joined
from kschedx.api.published import published
from kschedx.api.record import Record, field
from kschedx.api.words import listed
from kschedx.cluster.views import PodView
from kschedx.engine.batch import Batch
from kschedx.engine.causes.cause import FITS, Cause, FilterFailed, Outcome
from kschedx.engine.verdict import NodeTrace, Verdict


class NodeScore(Record):
    """How one feasible node was scored."""

    node: str
    weighted: Mapping[str, int]
    """By plugin: the normalised score times the weight."""
    raw: Mapping[str, int]
    """By plugin: the score before normalisation."""

    @published
    def total(self) -> int:
        """The sum of the weighted scores."""
        return sum(self.weighted.values())


class Candidate(Record):
    """A node on which evicting pods makes room. Upstream: preemption Candidate."""

    node: str
    victims: tuple[PodView, ...]
    """Most important first."""
    violations: int
    """How many victims break a disruption budget."""
    spared: tuple[PodView, ...] = ()
    """Pods of lower priority that could stay, in the order in which they were put back."""
    violated: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """Victim key -> the budgets ("namespace/name") that its eviction breaks."""
    rank: tuple[float, ...] = ()
    """By the scheduler's criteria, in their order; more is better."""
    not_checked: tuple[str, ...] = ()
    """Rules that could not be checked: the node may reject the pod even after the evictions."""
    equals: tuple[PodView, ...] = ()
    """Spared pods that are as important as a victim: the scheduler may evict them instead."""


class Preemption(Record):
    """Whether evicting pods of lower priority would help. Upstream: PostFilter."""

    eligible: bool
    ineligible_reason: str = ""
    """Upstream's words; empty where eligible."""
    potential: tuple[str, ...] = ()
    """Nodes on which a dry run was made."""
    candidates: Mapping[str, Candidate] = field(default_factory=dict)
    still_rejected: Mapping[str, NodeTrace] = field(default_factory=dict)
    """By node: what rejects the pod after all pods of lower priority are gone."""
    no_victims: tuple[str, ...] = ()
    """Potential nodes without any pod of lower priority."""
    not_helpful: tuple[str, ...] = ()
    """Nodes where no eviction can help."""
    best: tuple[str, ...] = ()
    """The best candidates: one, or all that tie."""
    decided_by: str = ""
    """The criterion that left only these."""
    message: str = ""
    """The tail that upstream adds to its message."""
    enabled: bool = True
    """The profile has preemption; without it nobody is evicted whatever the dry run finds."""
    sample: int | None = None
    """The real scheduler stops after this many candidates; None where it ranks them all."""
    given_back: tuple[str, ...] = ()
    """Device claims ("namespace/name") that keep the pod off some node: the scheduler frees one."""
    undecided_by: tuple[str, ...] = ()
    """Plugins and rules that are not replayed or not checked, and that could change `best`."""

    stays_nominated: bool = False
    """The pod keeps the node that is held for it although no eviction helps now."""
    failures: tuple[FilterFailed, ...] = ()
    """Errors in dry runs. Empty if there is a candidate: the scheduler ignores them then."""

    @property
    def error(self) -> str:
        """The scheduler's own text if preemption fails with an error."""
        return joined([each.error for each in self.failures]) if self.failures else ""

    @property
    def nominated(self) -> tuple[str, ...]:
        """The node that the scheduler frees: one of these. Empty if that is not known."""
        return () if self.undecided_by else self.best

    @property
    def doubt(self) -> str:
        """Why it is not known whether pods are evicted; empty if it is."""
        if not (self.undecided_by and self.best and self.enabled):
            return ""
        return f"whether pods are evicted depends on {listed(self.undecided_by)}, not checked here"


class Attempt(Record, dict=True):
    """What the scheduler does with a pod now, and why."""

    pod: PodView
    scheduler: str
    """Such as "kube-scheduler 1.35"."""
    retry: str = ""
    """When the scheduler tries a waiting pod again by itself; empty if that is not known."""
    held: Verdict | None = None
    """PreEnqueue: the pod is not even tried."""
    prefilter: Verdict | None = None
    """Rejected before any node was looked at."""
    narrowed_to: frozenset[str] | None = None
    """The only nodes that were looked at; None for all."""
    narrowed_by: tuple[str, ...] = ()
    """The plugins that narrowed, sorted."""
    node_count: int = 0
    traces: Mapping[str, NodeTrace] = field(default_factory=dict)
    """Every node looked at, in the cluster's order."""
    scores: Mapping[str, NodeScore] = field(default_factory=dict)
    weights: tuple[tuple[str, int], ...] = ()
    """The plugins that can score, in order, with their weights."""
    winners: tuple[str, ...] = ()
    """The top scorers, any of which may be taken; sorted."""
    sought: int | None = None
    """The real scheduler stops after finding this many nodes that fit; None: it checks all."""
    sought_by: str = ""
    """The scheduler's setting that limits this."""
    preemption: Preemption | None = None
    message: str = ""
    """The scheduler's own sentence; empty where the pod gets a node."""
    not_modelled: tuple[str, ...] = ()
    """Plugins and features in play that are not replayed."""
    unknown_fields: tuple[str, ...] = ()
    """Fields that the pod sets and that the scheduler does not know, such as "spec.overhead"."""
    writes: Callable[[str], bool] | None = None
    """Whether a reason in a recorded message can be this scheduler's; None: any may be."""
    by_nomination: bool = False
    """The pod fits its nominated node, which wins whatever the scores are."""
    takes_turns: bool = False
    """Equal winners are taken in turn, the last by name first; otherwise at random."""
    may_refuse: tuple[str, ...] = ()
    """Those of them that may refuse the pod although it has winners."""
    error: str = ""
    """The scheduler's own error, where it gives no verdict or its preemption fails."""
    batch: Batch | None = None
    """The whole session, where the scheduler decides about queues and groups of pods."""
    error_cause: Cause | None = None
    """What causes the error, if that is known."""

    @cached_property
    def outcomes(self) -> Mapping[str, Outcome]:
        """Of each node that was looked at."""
        return {name: trace.outcome for name, trace in self.traces.items()}

    @cached_property
    def feasible(self) -> tuple[str, ...]:
        """The nodes that can take the pod, in the cluster's order."""
        return tuple([name for name, outcome in self.outcomes.items() if outcome is FITS])

    @cached_property
    def outcome(self) -> Outcome:
        """FITS if some node takes it; NOT_CHECKED if none is known to but some might."""
        if self.held is not None:
            return self.held.outcome
        if self.prefilter is not None:
            return self.prefilter.outcome
        return min(self.outcomes.values(), default=Outcome.UNRESOLVABLE)
