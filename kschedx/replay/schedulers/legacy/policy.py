"""The predicates and priorities of kube-scheduler 1.11, and the Policy file that selects them.

In 1.11, "predicates" filter the nodes and "priorities" score them. `parse_policy` turns the file of
`--scheduler-config` into the ones to run, and refuses what the real scheduler would refuse. Without
such a file, the defaults apply, which upstream calls the DefaultProvider.

Upstream: pkg/scheduler/factory/{factory,plugins}.go, api/validation/validation.go,
algorithm/predicates/predicates.go, algorithmprovider/defaults/defaults.go (v1.11.10),
CreateFromConfig, ValidatePolicy, predicatesOrdering, defaultPredicates.
Differences: YAML is read as well as JSON. kind and apiVersion must be stated. The feature gate
TaintNodesByCondition with its predicate CheckNodeUnschedulable is not modelled, nor is the gated
ResourceLimitsPriority.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.base.similar import closest_names
from kschedx.model.api.numbers import MAX_INT64
from kschedx.model.api.scheduler_policy import (
    ExtenderConfig,
    PredicatePolicy,
    PriorityPolicy,
    RequestedToCapacityRatioArguments,
    invalid_policy_error,
    read_policy,
)
from kschedx.model.cluster.scheduling.accounting import is_extended_resource
from kschedx.replay.engine.plugin import FilterPlugin
from kschedx.replay.schedulers.legacy.predicates.claims import CheckVolumeBinding
from kschedx.replay.schedulers.legacy.predicates.disks import (
    MAX_VOLUME_COUNTS,
    NoDiskConflict,
    NoVolumeZoneConflict,
)
from kschedx.replay.schedulers.legacy.predicates.general import (
    GeneralPredicates,
    HostName,
    MatchNodeSelector,
    PodFitsHostPorts,
    PodFitsResources,
)
from kschedx.replay.schedulers.legacy.predicates.match_inter_pod_affinity import (
    MatchInterPodAffinity,
)
from kschedx.replay.schedulers.legacy.predicates.node_state import (
    DISK_PRESSURE,
    MEMORY_PRESSURE,
    PID_PRESSURE,
    CheckNodeCondition,
    CheckNodePressure,
    NodeLabelPresence,
    PodToleratesNodeTaints,
)
from kschedx.replay.schedulers.legacy.predicates.service_affinity import ServiceAffinity
from kschedx.replay.schedulers.legacy.priorities.inter_pod_affinity import InterPodAffinity
from kschedx.replay.schedulers.legacy.priorities.nodes import (
    Equal,
    ImageLocality,
    NodeAffinity,
    NodeLabel,
    NodePreferAvoidPods,
    TaintToleration,
)
from kschedx.replay.schedulers.legacy.priorities.priority import MAX_PRIORITY, PriorityFunction
from kschedx.replay.schedulers.legacy.priorities.resources import (
    BalancedResourceAllocation,
    LeastRequested,
    MostRequested,
    RequestedToCapacityRatio,
)
from kschedx.replay.schedulers.legacy.priorities.spreading import (
    SelectorSpread,
    ServiceAntiAffinity,
    ServiceSpreading,
)
from kschedx.replay.schedulers.shared.configuration import ConfigurationError, Extender
from kschedx.replay.schedulers.shared.utilization import MAX_UTILIZATION, UtilizationShape

PREDICATES: Final[tuple[FilterPlugin, ...]] = (
    CheckNodeCondition(),
    GeneralPredicates(),
    HostName(),
    PodFitsHostPorts(),
    MatchNodeSelector(),
    PodFitsResources(),
    NoDiskConflict(),
    PodToleratesNodeTaints(),
    NodeLabelPresence(),
    ServiceAffinity(),
    *MAX_VOLUME_COUNTS,
    CheckVolumeBinding(),
    NoVolumeZoneConflict(),
    CheckNodePressure(MEMORY_PRESSURE),
    CheckNodePressure(PID_PRESSURE),
    CheckNodePressure(DISK_PRESSURE),
    MatchInterPodAffinity(),
)
"""All predicates in the order in which they run. A policy can select but not reorder them."""

_ONLY_IN_POLICIES: Final = (
    HostName,
    PodFitsHostPorts,
    MatchNodeSelector,
    PodFitsResources,
    NodeLabelPresence,
    ServiceAffinity,
)
"""The predicates that are off by default. The first four also run as parts of GeneralPredicates."""

_DEFAULT_PREDICATES: Final = tuple(p for p in PREDICATES if not isinstance(p, _ONLY_IN_POLICIES))
"""The predicates that the DefaultProvider enables."""


class WeightedPriority(NamedTuple):
    """A priority with the name and weight that a policy gives it. Upstream: PriorityConfig."""

    name: str
    """The priority's name. A Policy can give any name to a priority that has an `argument`."""
    priority: PriorityFunction
    weight: int = 1


Priorities = tuple[WeightedPriority, ...]


def _with_default_weight(*priorities: PriorityFunction) -> Priorities:
    return tuple(WeightedPriority(priority.name, priority) for priority in priorities)


_PREFER_AVOID_PODS: Final = NodePreferAvoidPods()

DEFAULT_PRIORITIES: Final[Priorities] = (
    *_with_default_weight(
        SelectorSpread(), InterPodAffinity(), LeastRequested(), BalancedResourceAllocation()
    ),
    WeightedPriority(_PREFER_AVOID_PODS.name, _PREFER_AVOID_PODS, 10000),
    *_with_default_weight(NodeAffinity(), TaintToleration()),
)
"""The priorities that the DefaultProvider enables."""

OPTIONAL_PRIORITIES: Final[Priorities] = _with_default_weight(
    ServiceSpreading(), Equal(), ImageLocality(), MostRequested(), RequestedToCapacityRatio()
)
"""The priorities that a policy can enable, but that are off by default."""


API_VERSION: Final = "v1"
KIND: Final = "Policy"
MANDATORY_PREDICATES: Final = frozenset({"CheckNodeCondition"})
"""Predicates that run even if a policy leaves them out."""

_NEED_AN_ARGUMENT: Final = frozenset({NodeLabelPresence.name, ServiceAffinity.name})
"""Predicates that a Policy can enable only through an entry with an `argument` field."""
_IGNORED_PREDICATE: Final = "PodFitsPorts"
"""An old predicate name that the scheduler accepts in a policy but never runs."""
_VALID_NAME: Final = lazy_compile("[a-zA-Z0-9][-a-zA-Z0-9]*[a-zA-Z0-9]", re.ASCII)
"""The syntax of the name of a predicate or priority."""
_MAX_HARD_WEIGHT: Final = 100
"""The maximum of a Policy's hardPodAffinitySymmetricWeight."""


class ResolvedPolicy(Record):
    """The predicates, priorities and extenders that a 1.11 scheduler runs.

    The defaults are those of upstream's DefaultProvider, which applies when there is no Policy.
    """

    predicates: tuple[FilterPlugin, ...] = _DEFAULT_PREDICATES
    priorities: Priorities = DEFAULT_PRIORITIES
    extenders: tuple[Extender, ...] = ()
    always_check_all_predicates: bool = False
    """Whether the scheduler reports every predicate that rejects a node, not only the first."""


def parse_policy(value: object, source: str = "scheduler policy") -> ResolvedPolicy:
    """Build a Policy from parsed YAML or JSON. `source` names the file in errors.

    Raises KschedxError for any policy with which the real scheduler would not start.
    """
    if not isinstance(value, Mapping) or value.get("kind") != KIND:
        kind = value.get("kind") if isinstance(value, Mapping) else None
        actual_kind = f"a {kind}" if isinstance(kind, str) and kind else "something else"
        raise invalid_policy_error(
            source,
            f"kube-scheduler 1.11 reads a {KIND}, and this is {actual_kind}",
            hint=f"give a file with kind: {KIND} and apiVersion: {API_VERSION}, or leave out "
            "--scheduler legacy",
        )
    if value.get("apiVersion") != API_VERSION:
        raise invalid_policy_error(source, f"apiVersion is not {API_VERSION}")
    policy = read_policy(value, source)
    try:
        predicates = _resolve_predicates(policy.predicates)
        priorities = _resolve_priorities(
            policy.priorities, policy.hard_pod_affinity_symmetric_weight
        )
        extenders = tuple(_resolve_extenders(policy.extenders))
    except ConfigurationError as error:
        raise invalid_policy_error(source, str(error), error.hint) from None
    ignored = [name for extender in extenders for name in extender.ignored_resources]
    if ignored:
        # Both predicates that check requests must skip the resources with ignoredByScheduler.
        resources = PodFitsResources(ignored)
        replacements = {
            PodFitsResources: resources,
            GeneralPredicates: GeneralPredicates(resources),
        }
        predicates = tuple(replacements.get(type(predicate), predicate) for predicate in predicates)
    return ResolvedPolicy(predicates, priorities, extenders, policy.always_check_all_predicates)


def _resolve_predicates(entries: Sequence[PredicatePolicy] | None) -> tuple[FilterPlugin, ...]:
    """Return the predicates that a Policy lists plus the mandatory ones, in upstream's order.

    `entries` is None if the Policy has no such list, which selects the defaults. If a name is
    repeated, the last entry wins. An entry with an `argument` is accepted under any name. It runs
    only if it has a built-in name, such as "CheckNodeLabelPresence".
    """
    if entries is None:
        return _DEFAULT_PREDICATES
    registered = {p.name: p for p in PREDICATES if p.name not in _NEED_AN_ARGUMENT}
    chosen = {name: registered[name] for name in MANDATORY_PREDICATES}
    for index, entry in enumerate(entries):
        if entry.argument is not None:
            _check_name(entry.name, f"predicates[{index}]")
            chosen[entry.name] = _predicate_from_argument(entry)
        elif entry.name in registered:
            chosen[entry.name] = registered[entry.name]
        elif entry.name != _IGNORED_PREDICATE:
            raise _unknown_name_error("predicate", entry.name, registered)
    return tuple(chosen[p.name] for p in PREDICATES if p.name in chosen)


def _predicate_from_argument(entry: PredicatePolicy) -> FilterPlugin:
    """Create the predicate that the entry's `argument` describes."""
    argument = entry.argument
    affinity = argument.service_affinity if argument is not None else None
    presence = argument.labels_presence if argument is not None else None
    if affinity is not None and presence is None:
        return ServiceAffinity(affinity.labels)
    if presence is not None and affinity is None:
        return NodeLabelPresence(presence.labels, presence.presence)
    raise ConfigurationError(
        f"predicate {entry.name}: argument needs either serviceAffinity or labelsPresence"
    )


def _resolve_priorities(entries: Sequence[PriorityPolicy] | None, hard_weight: int) -> Priorities:
    """Return the priorities that a Policy lists, or the defaults if `entries` is None.

    `hard_weight` is the Policy's hardPodAffinitySymmetricWeight, or 0 if that is not set.
    """
    if not 0 <= hard_weight <= _MAX_HARD_WEIGHT:
        raise ConfigurationError(
            f"hardPodAffinitySymmetricWeight {hard_weight} is not within 1 to {_MAX_HARD_WEIGHT}"
        )
    if entries is None:
        chosen = {entry.name: entry for entry in DEFAULT_PRIORITIES}
    else:
        chosen = _listed_priorities(entries)
    # A node's total score must fit into an int64.
    if sum(entry.weight for entry in chosen.values()) > MAX_INT64 // MAX_PRIORITY:
        raise ConfigurationError("priorities: the weights are too large")
    affinity = chosen.get(InterPodAffinity.name)
    # A priority with an `argument` can have any name, so its class is checked as well.
    if hard_weight and affinity is not None and isinstance(affinity.priority, InterPodAffinity):
        chosen[affinity.name] = affinity._replace(priority=InterPodAffinity(hard_weight))
    return tuple(chosen.values())


def _listed_priorities(entries: Sequence[PriorityPolicy]) -> dict[str, WeightedPriority]:
    """Check a Policy's priorities and return them by name. Of repeated names, the last wins."""
    registered = {
        built_in.name: built_in.priority for built_in in (*DEFAULT_PRIORITIES, *OPTIONAL_PRIORITIES)
    }
    chosen: dict[str, WeightedPriority] = {}
    for index, entry in enumerate(entries):
        if entry.weight <= 0:
            raise ConfigurationError(f"priority {entry.name}: the weight must be above 0")
        _check_name(entry.name, f"priorities[{index}]")
        if entry.argument is None and entry.name not in registered:
            raise _unknown_name_error("priority", entry.name, registered)
        priority = _priority_from_argument(entry) if entry.argument else registered[entry.name]
        chosen[entry.name] = WeightedPriority(entry.name, priority, entry.weight)
    return chosen


def _priority_from_argument(entry: PriorityPolicy) -> PriorityFunction:
    """Create the priority that the entry's `argument` describes."""
    argument = entry.argument
    priorities: list[PriorityFunction] = []
    if argument is not None:
        if argument.service_anti_affinity is not None:
            priorities.append(ServiceAntiAffinity(argument.service_anti_affinity.label))
        if (preference := argument.label_preference) is not None:
            priorities.append(NodeLabel(preference.label, preference.presence))
        if (ratio := argument.requested_to_capacity_ratio_arguments) is not None:
            priorities.append(RequestedToCapacityRatio(_resolve_shape(entry.name, ratio)))
    if len(priorities) != 1:
        raise ConfigurationError(
            f"priority {entry.name}: argument needs one of serviceAntiAffinity, labelPreference "
            "and requestedToCapacityRatioArguments"
        )
    return priorities[0]


def _resolve_shape(name: str, ratio: RequestedToCapacityRatioArguments) -> UtilizationShape:
    """Return the function from utilization to score that the priority `name` configures."""
    points = tuple((point.utilization, point.score) for point in ratio.shape)
    shape = UtilizationShape(points)
    if not shape.is_valid(MAX_PRIORITY):
        raise ConfigurationError(
            f"priority {name}: shape: utilization must rise from 0 to {MAX_UTILIZATION}, and score "
            f"lie within 0 to {MAX_PRIORITY}"
        )
    return shape


def _resolve_extenders(entries: Sequence[ExtenderConfig]) -> Iterator[Extender]:
    """Check a Policy's extenders and yield them. Raises ConfigurationError for an invalid one."""
    managed = [resource.name for entry in entries for resource in entry.managed_resources]
    for name in managed:
        if not is_extended_resource(name):
            raise ConfigurationError(f"extenders: {name!r} is not an extended resource")
        if managed.count(name) > 1:
            raise ConfigurationError(f"extenders: resource {name} is managed twice")
    if sum(bool(entry.bind_verb) for entry in entries) > 1:
        raise ConfigurationError("extenders: only one extender can bind pods")
    for entry in entries:
        if entry.prioritize_verb and entry.weight <= 0:
            raise ConfigurationError(f"extender {entry.url_prefix}: the weight must be above 0")
        yield Extender(
            entry.url_prefix,
            filters_nodes=bool(entry.filter_verb),
            scores_nodes=bool(entry.prioritize_verb),
            preempts=bool(entry.preempt_verb),
            ignored_resources=tuple(
                r.name for r in entry.managed_resources if r.ignored_by_scheduler
            ),
        )


def _check_name(name: str, field_path: str) -> None:
    if not _VALID_NAME.fullmatch(name):
        problem = "a name is missing" if not name else f"{name!r} is not a valid name"
        raise ConfigurationError(f"{field_path}: {problem}")


def _unknown_name_error(kind: str, name: str, known: Iterable[str]) -> ConfigurationError:
    """Return the error for a name that 1.11 does not know. `kind` is "predicate" or "priority"."""
    similar = closest_names(name, list(known))
    hint = f"near names: {', '.join(similar)}" if similar else ""
    return ConfigurationError(f"kube-scheduler 1.11 has no {kind} {name!r}", hint)
