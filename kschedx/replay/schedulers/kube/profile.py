"""Scheduler profiles, which set the plugins that run for a pod, their order and their weights.

`build_profile` merges a profile from the scheduler's configuration with the default plugins of
the Kubernetes release. A plugin or extender that kschedx does not implement is "unmodelled". The
profile records at which extension points it runs, so that answers can say what was not checked.

Upstream: pkg/scheduler/apis/config/v1/default_plugins.go, framework/runtime/framework.go
(v1.35.4), expandMultiPointPlugins, getScoreWeights.
Differences: only the extension points up to PostFilter and Score are replayed. Custom plugins at
later ones, and at QueueSort, are reported as not replayed.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from kschedx.base.record import Record, field, replace
from kschedx.model.api.plugin_args import DefaultPreemptionArgs, invalid_args_error, read_args
from kschedx.model.api.release import Release
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.attempt import UNKNOWN_SCORING
from kschedx.replay.engine.plugin import FilterPlugin, PreEnqueuePlugin, Reads, ScorePlugin
from kschedx.replay.schedulers.kube.configuration import KubeBasedName, PluginSet, ProfileSpec
from kschedx.replay.schedulers.kube.plugins.dynamic_resources import DynamicResources
from kschedx.replay.schedulers.kube.plugins.image_locality import ImageLocality
from kschedx.replay.schedulers.kube.plugins.inter_pod_affinity import InterPodAffinity
from kschedx.replay.schedulers.kube.plugins.node_affinity import NodeAffinity
from kschedx.replay.schedulers.kube.plugins.node_declared_features import NodeDeclaredFeatures
from kschedx.replay.schedulers.kube.plugins.node_name import NodeName
from kschedx.replay.schedulers.kube.plugins.node_ports import NodePorts
from kschedx.replay.schedulers.kube.plugins.node_resources_balanced_allocation import (
    NodeResourcesBalancedAllocation,
)
from kschedx.replay.schedulers.kube.plugins.node_resources_fit import NodeResourcesFit
from kschedx.replay.schedulers.kube.plugins.node_unschedulable import NodeUnschedulable
from kschedx.replay.schedulers.kube.plugins.node_volume_limits import NodeVolumeLimits
from kschedx.replay.schedulers.kube.plugins.pod_topology_spread.plugin import PodTopologySpread
from kschedx.replay.schedulers.kube.plugins.scheduling_gates import SchedulingGates
from kschedx.replay.schedulers.kube.plugins.taint_toleration import TaintToleration
from kschedx.replay.schedulers.kube.plugins.volume_binding.plugin import VolumeBinding
from kschedx.replay.schedulers.kube.plugins.volume_restrictions import VolumeRestrictions
from kschedx.replay.schedulers.kube.plugins.volume_zone import VolumeZone
from kschedx.replay.schedulers.shared.configuration import Extender

PLUGINS: Final[tuple[Any, ...]] = (
    SchedulingGates,
    NodeUnschedulable,
    NodeName,
    TaintToleration,
    NodeAffinity,
    NodePorts,
    NodeResourcesFit,
    VolumeRestrictions,
    NodeVolumeLimits,
    VolumeBinding,
    VolumeZone,
    PodTopologySpread,
    InterPodAffinity,
    DynamicResources,
    NodeResourcesBalancedAllocation,
    ImageLocality,
    NodeDeclaredFeatures,
)
"""Every modelled plugin, in the order of upstream's default profile."""

_BY_NAME: Final[Mapping[str, Any]] = frozendict() | {plugin.name: plugin for plugin in PLUGINS}

PREEMPTION: Final = "DefaultPreemption"
DYNAMIC_RESOURCES: Final = "DynamicResources"
NODE_RESOURCES_FIT: Final = "NodeResourcesFit"
_OTHER_KNOWN_PLUGINS: Final = frozenset(
    {"PrioritySort", "DefaultBinder", "DeferredPodScheduling", PREEMPTION}
)
"""Upstream plugins that are not in `PLUGINS`, but do not count as unmodelled.

They neither reject nor score a node for a pod that has no node yet.
"""

_FILTER_POINTS: Final = ("preFilter", "filter")
_SCORE_POINTS: Final = ("preScore", "score")
_REFUSAL_POINTS: Final = ("preEnqueue", *_FILTER_POINTS, "reserve", "permit", "preBind")
"""Extension points at which a plugin can reject a pod, such as "filter" or "permit"."""
_PREEMPTION_POINTS: Final = ("preEnqueue", *_FILTER_POINTS, "postFilter", "preempt")
"""Extension points that affect which pods preemption evicts.

"preempt" is not a plugin extension point; it stands for an extender's preemption call.
"""
_QUEUE_SORT_POINT: Final = "queueSort"

_DEFAULT_WEIGHTS: Final[Mapping[str, int]] = frozendict() | {
    "TaintToleration": 3,
    "NodeAffinity": 2,
    "NodeResourcesFit": 1,
    "PodTopologySpread": 2,
    "InterPodAffinity": 2,
    "DynamicResources": 2,
    "NodeResourcesBalancedAllocation": 1,
    "ImageLocality": 1,
}
"""The score weights of upstream's default profile."""


def default_plugins(release: Release) -> tuple[tuple[str, int], ...]:
    """Return the default MultiPoint plugins in order, as (name, weight or 0 if not set)."""
    names = [plugin.name for plugin in PLUGINS]
    # These three are not in `PLUGINS`, and go to their places in upstream's list.
    names.insert(1, "PrioritySort")
    names.insert(names.index("NodeResourcesBalancedAllocation"), PREEMPTION)
    names.insert(names.index("NodeDeclaredFeatures"), "DefaultBinder")
    if not release.enabled("DynamicResourceAllocation"):
        names.remove(DYNAMIC_RESOURCES)
    if not release.enabled("NodeDeclaredFeatures"):
        names.remove("NodeDeclaredFeatures")
    if release.minor >= 37:
        # From 1.37 on, these two neighbours run in the opposite order.
        index = names.index("NodeUnschedulable")
        names[index : index + 2] = ["NodeName", "NodeUnschedulable"]
    return tuple((name, _DEFAULT_WEIGHTS.get(name, 0)) for name in names)


class Profile(Record):
    """The plugins that run for one schedulerName."""

    scheduler_name: str
    release: Release
    pre_enqueue: tuple[PreEnqueuePlugin, ...]
    pre_filter: tuple[FilterPlugin, ...]
    filter_plugins: tuple[FilterPlugin, ...]
    post_filter: tuple[str, ...]
    pre_score: tuple[ScorePlugin, ...]
    weighted_score_plugins: tuple[tuple[ScorePlugin, int], ...]
    """The score plugins, each with its weight."""
    unmodelled: Mapping[str, frozenset[str]] = field(default_factory=dict)
    """A map from each unmodelled plugin or extender to the extension points it affects."""
    percentage_of_nodes_to_score: int | None = None
    """The percentageOfNodesToScore setting; None for the adaptive default."""
    preemption_args: DefaultPreemptionArgs = field(default_factory=DefaultPreemptionArgs)

    def unmodelled_at(self, *points: str) -> tuple[str, ...]:
        """Return the unmodelled plugins and extenders that run at any of these extension points."""
        return tuple(
            name
            for name, plugin_points in self.unmodelled.items()
            if not plugin_points.isdisjoint(points)
        )

    def pod_parts_read(self, pod: PodView) -> Reads:
        """Return whether the profile's plugins read the whole pod, or just namespace and `spec`.

        In the second case, pods with equal specs can share cached results.
        """
        plugins = (*self.filter_plugins, *(plugin for plugin, _ in self.weighted_score_plugins))
        # The greater a `Reads` value, the more of the pod is read.
        return max((plugin.pod_parts_read(pod) for plugin in plugins), default=Reads.SPEC)

    @property
    def not_modelled(self) -> tuple[str, ...]:
        """Unmodelled plugins and extenders that affect how one pod is scheduled.

        They may reject the pod, score nodes or change which pods preemption evicts.
        """
        return self.unmodelled_at(*_REFUSAL_POINTS, *_PREEMPTION_POINTS, *_SCORE_POINTS)

    @property
    def not_modelled_in_simulation(self) -> tuple[str, ...]:
        """Unmodelled plugins and extenders that affect a simulation of several pods."""
        return self.unmodelled_at(
            *_REFUSAL_POINTS, *_PREEMPTION_POINTS, *_SCORE_POINTS, _QUEUE_SORT_POINT
        )

    @property
    def unmodelled_filters(self) -> tuple[str, ...]:
        """Unmodelled plugins and extenders that filter nodes.

        If there are any, kschedx cannot be sure that a pod fits any node.
        """
        return self.unmodelled_at(*_FILTER_POINTS)

    @property
    def unmodelled_refusers(self) -> tuple[str, ...]:
        """Unmodelled plugins and extenders that could reject a pod even if it fits a node."""
        return self.unmodelled_at(*_REFUSAL_POINTS)

    @property
    def unmodelled_preemption_plugins(self) -> tuple[str, ...]:
        return self.unmodelled_at(*_PREEMPTION_POINTS)

    @property
    def unmodelled_post_filters(self) -> tuple[str, ...]:
        """Unmodelled PostFilter plugins, which may evict pods if DefaultPreemption does not."""
        return self.unmodelled_at("postFilter")

    @property
    def is_scoring_modelled(self) -> bool:
        """Whether all scoring is modelled. If it is not, any feasible node may win."""
        return not self.unmodelled_at(*_SCORE_POINTS)


def _merge_plugin_sets(default: PluginSet, custom: PluginSet) -> PluginSet:
    """Merge the configured plugins into the default ones. Upstream: mergePluginSet."""
    disabled = {*custom.disabled, *default.disabled}
    custom_weights = dict(custom.enabled)
    enabled: list[tuple[str, int]] = []
    replaced: set[str] = set()
    # A default plugin that is also configured keeps its place, but takes the configured weight.
    if "*" not in disabled:
        for name, weight in default.enabled:
            if name in disabled:
                continue
            if name in custom_weights:
                replaced.add(name)
            enabled.append((name, custom_weights.get(name, weight)))
    enabled += [(name, weight) for name, weight in custom.enabled if name not in replaced]
    return PluginSet(tuple(enabled), tuple(sorted(disabled)))


def _expand_multi_point(
    point: PluginSet, multi_point: PluginSet, implementers: frozenset[str]
) -> tuple[str, ...]:
    """Return the plugins of one extension point, including those enabled through MultiPoint.

    The order is: plugins listed in both `point` and `multi_point`, plugins only in `multi_point`,
    plugins only in `point`. `implementers` names the plugins that implement the extension point.
    """
    enabled = [name for name, _ in point.enabled]
    if "*" in point.disabled:  # "*" disables all that the point would inherit from MultiPoint
        return tuple(enabled)
    inherited = [
        name
        for name, _ in multi_point.enabled
        if name in implementers and name not in point.disabled
    ]
    overrides = [name for name in enabled if name in inherited]
    additions = [name for name in enabled if name not in inherited]
    return (*overrides, *(name for name in inherited if name not in enabled), *additions)


def _plugins_by_point(plugins: Mapping[str, Any], release: Release) -> dict[str, frozenset[str]]:
    """Return for each replayed extension point the names of the `plugins` that implement it."""
    minor = release.minor
    filters = {name: plugin for name, plugin in plugins.items() if isinstance(plugin, FilterPlugin)}
    scorers = {name: plugin for name, plugin in plugins.items() if isinstance(plugin, ScorePlugin)}
    return {
        "preEnqueue": frozenset(
            name for name, plugin in plugins.items() if isinstance(plugin, PreEnqueuePlugin)
        ),
        "preFilter": frozenset(
            name
            for name, plugin in filters.items()
            if plugin.has_prefilter and minor >= plugin.prefilter_since
        ),
        "filter": frozenset(filters),
        "postFilter": frozenset({PREEMPTION, DYNAMIC_RESOURCES}),
        "preScore": frozenset(name for name, plugin in scorers.items() if plugin.has_prescore),
        "score": frozenset(name for name, plugin in scorers.items() if minor >= plugin.score_since),
    }


def _enabled_anywhere(points: Mapping[str, PluginSet], multi_point: PluginSet) -> list[str]:
    """Return the names of the plugins that are enabled at any extension point, each once."""
    plugin_sets = (multi_point, *points.values())
    return list(dict.fromkeys(name for plugin_set in plugin_sets for name, _ in plugin_set.enabled))


def _unmodelled_plugins(
    points: Mapping[str, PluginSet], multi_point: PluginSet
) -> dict[str, frozenset[str]]:
    """Return each enabled plugin that is not modelled, with the extension points it may run at."""
    enabled = _enabled_anywhere(points, multi_point)
    names = [name for name in enabled if name not in _BY_NAME and name not in _OTHER_KNOWN_PLUGINS]
    # An unknown plugin may implement every extension point. So if MultiPoint enables it, it is
    # taken to run at each point that does not disable it.
    plugins_at = {
        point: _expand_multi_point(plugin_set, multi_point, frozenset(names))
        for point, plugin_set in points.items()
    }
    return {
        name: frozenset(point for point in points if name in plugins_at[point]) for name in names
    }


def _with_extender_resources_ignored(
    spec: ProfileSpec, extenders: Sequence[Extender]
) -> ProfileSpec:
    """Make NodeResourcesFit ignore the resources that extenders manage.

    Upstream: buildExtenders.
    """
    ignored = [name for extender in extenders for name in extender.ignored_resources]
    if not ignored:
        return spec
    fit_args = spec.args.get(NODE_RESOURCES_FIT, {})
    args = {**fit_args, "ignoredResources": [*(fit_args.get("ignoredResources") or ()), *ignored]}
    return replace(spec, args={**spec.args, NODE_RESOURCES_FIT: args})


def assumed_profile(other: KubeBasedName, release: Release) -> Profile:
    """Build a profile for a kube-scheduler whose configuration is not known.

    It is the default profile, with the parts that may differ marked as unmodelled.
    """
    ignored = {NODE_RESOURCES_FIT: {"ignoredResources": list(other.known.ignored_resources)}}
    unknown = {UNKNOWN_SCORING: frozenset({"score"})}
    if not other.is_known_to_run:
        # Listing it at "reserve" means that the pod may be refused even where it fits.
        unknown["a scheduler that has tried none of its pods"] = frozenset({"reserve"})
    elif other.known.may_reject:
        # Listed as a filter, it would leave no node known to fit, and no fix could be tested.
        unknown["a plugin that its scheduler adds"] = frozenset({"reserve"})
    return replace(
        build_profile(ProfileSpec(other.name, args=ignored), release), unmodelled=unknown
    )


def build_profile(
    spec: ProfileSpec, release: Release, extenders: Sequence[Extender] = ()
) -> Profile:
    """Build the profile that the scheduler would run for this configuration.

    Raises KschedxError for invalid plugin arguments.
    """
    spec = _with_extender_resources_ignored(spec, extenders)
    multi_point = _merge_plugin_sets(PluginSet(default_plugins(release)), spec.point("multiPoint"))
    # Only the names of the extension points are needed here, so no plugins are passed.
    replayed_points = _plugins_by_point({}, release).keys()
    # The further points are read only to find the unmodelled plugins there.
    point_names = (*replayed_points, "reserve", "permit", "preBind", _QUEUE_SORT_POINT)
    points = {point: spec.point(point) for point in point_names}
    plugins = {
        name: _BY_NAME[name].from_args(spec.args.get(name, {}), release)
        for name in _enabled_anywhere(points, multi_point)
        if name in _BY_NAME
    }
    order = {
        point: _expand_multi_point(points[point], multi_point, implementers)
        for point, implementers in _plugins_by_point(plugins, release).items()
    }
    # A weight at the Score point overrides that under MultiPoint. An unset weight means 1.
    weights: dict[str, int] = {}
    for name, weight in (*points["score"].enabled, *multi_point.enabled):
        weights.setdefault(name, weight or 1)
    preemption_args = read_args(DefaultPreemptionArgs, PREEMPTION, spec.args.get(PREEMPTION, {}))
    if not (
        preemption_args.min_candidate_nodes_percentage
        or preemption_args.min_candidate_nodes_absolute
    ):
        raise invalid_args_error(PREEMPTION, "one of the minimums must be above 0")

    def plugins_at(point: str) -> tuple[Any, ...]:
        return tuple(plugins[name] for name in order[point] if name in plugins)

    extender_points = {extender.name: extender.extension_points for extender in extenders}
    return Profile(
        scheduler_name=spec.scheduler_name,
        release=release,
        pre_enqueue=plugins_at("preEnqueue"),
        pre_filter=plugins_at("preFilter"),
        filter_plugins=plugins_at("filter"),
        post_filter=order["postFilter"],
        pre_score=plugins_at("preScore"),
        weighted_score_plugins=tuple(
            (plugin, weights[plugin.name]) for plugin in plugins_at("score")
        ),
        unmodelled=_unmodelled_plugins(points, multi_point) | extender_points,
        percentage_of_nodes_to_score=spec.percentage_of_nodes_to_score,
        preemption_args=preemption_args,
    )
