"""Parse a KubeSchedulerConfiguration with its profiles, plugins and extenders.

Users pass this file if their scheduler does not run with the defaults. The entry point is
`parse_configuration`. A parameter named `place` is the path of a value in the file, such as
"profiles[0].plugins", for error messages.

Upstream: kube-scheduler config/v1/types.go, types_pluginargs.go; component-base
config/v1alpha1/types.go; api core/v1/types.go (v0.34.4 to v0.37.2).
Differences: a field that exists in any of these versions is accepted in all of them. Settings that
do not affect scheduling, such as leader election, are ignored, but a misspelled field name in them
is still an error.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from kschedx.base.record import Record, field
from kschedx.base.similar import closest_names
from kschedx.base.words import inflect
from kschedx.model.ecosystem.schedulers import KubeBased
from kschedx.replay.schedulers.shared.configuration import (
    ConfigurationError,
    Extender,
    as_mapping,
    as_name,
    mappings_in,
)

API_VERSION: Final = "kubescheduler.config.k8s.io/v1"
KIND: Final = "KubeSchedulerConfiguration"
_EXPECTED_HINT: Final = f"expected a {KIND} of {API_VERSION}"
DEFAULT_SCHEDULER: Final = "default-scheduler"


class PluginSet(Record):
    """The plugins that are enabled and disabled at one extension point."""

    enabled: tuple[tuple[str, int], ...] = ()
    """Pairs of a plugin's name and its weight. A weight of 0 means that none is set."""
    disabled: tuple[str, ...] = ()


class ProfileSpec(Record):
    """One profile as the configuration defines it."""

    scheduler_name: str = DEFAULT_SCHEDULER
    points: Mapping[str, PluginSet] = field(default_factory=dict)
    """The plugins by extension point, such as "filter" or "multiPoint"."""
    args: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    """The arguments from `pluginConfig`, by plugin name."""
    percentage_of_nodes_to_score: int | None = None

    def point(self, name: str) -> PluginSet:
        return self.points.get(name, PluginSet())


class KubeBasedName(Record):
    """The `schedulerName` of a kube-scheduler with an unknown configuration."""

    name: str
    known: KubeBased
    """What kschedx knows about the scheduler of this name."""
    is_known_to_run: bool
    """Whether the snapshot contains evidence that this scheduler is running in the cluster."""


class KubeConfiguration(Record):
    """The profiles and extenders of one scheduler."""

    profiles: tuple[ProfileSpec, ...] = (ProfileSpec(),)
    extenders: tuple[Extender, ...] = ()

    @property
    def strings_to_keep(self) -> frozenset[str]:
        """The strings in the configuration that redacting a snapshot must leave unchanged.

        These are the scheduler names of the profiles and all strings in plugin arguments. The
        arguments may refer to node labels.
        """
        texts = {profile.scheduler_name for profile in self.profiles}
        for profile in self.profiles:
            texts.update(_strings_in(profile.args))
        return frozenset(texts)


def _strings_in(value: Any) -> Iterator[str]:
    """Yield all strings in a parsed value, at any depth, including the keys of mappings."""
    if isinstance(value, str):
        yield value
    elif isinstance(value, Mapping):
        for key, part in value.items():
            yield from _strings_in(key)
            yield from _strings_in(part)
    elif isinstance(value, Sequence):
        for part in value:
            yield from _strings_in(part)


type FieldSchema = Mapping[str, FieldSchema] | tuple[FieldSchema] | None
"""The schema of a value in the scheduler configuration.

A mapping describes an object and lists its allowed fields. A tuple describes a list and holds the
schema of its items. None allows any value.
"""


def _plain_fields(names: str) -> dict[str, FieldSchema]:
    """Return the schema of an object whose fields, separated by spaces, may have any value."""
    return dict.fromkeys(names.split())


_PLUGIN_LIST: Final = (_plain_fields("name weight"),)
_PLUGIN_SET: Final[FieldSchema] = {"enabled": _PLUGIN_LIST, "disabled": _PLUGIN_LIST}
_EXTENSION_POINTS: Final = (
    "preEnqueue queueSort preFilter filter postFilter preScore score reserve permit preBind bind "
    "postBind multiPoint placementGenerate placementScore podGroupPostFilter"
)
_PLUGIN_CONFIG: Final = _plain_fields("name args")
_EXTENDER: Final[FieldSchema] = {
    **_plain_fields(
        "urlPrefix filterVerb preemptVerb prioritizeVerb weight bindVerb enableHTTPS httpTimeout "
        "nodeCacheCapable ignorable"
    ),
    "tlsConfig": _plain_fields(
        "insecure serverName certFile keyFile caFile certData keyData caData",
    ),
    "managedResources": (_plain_fields("name ignoredByScheduler"),),
}
_CONFIGURATION: Final[FieldSchema] = {
    **_plain_fields(
        "apiVersion kind parallelism enableProfiling enableContentionProfiling "
        "percentageOfNodesToScore podInitialBackoffSeconds podMaxBackoffSeconds "
        "delayCacheUntilActive"
    ),
    "leaderElection": _plain_fields(
        "leaderElect leaseDuration renewDeadline retryPeriod resourceLock resourceName "
        "resourceNamespace"
    ),
    "clientConnection": _plain_fields("kubeconfig acceptContentTypes contentType qps burst"),
    "profiles": (
        {
            "schedulerName": None,
            "percentageOfNodesToScore": None,
            "plugins": dict.fromkeys(_EXTENSION_POINTS.split(), _PLUGIN_SET),
            "pluginConfig": (_PLUGIN_CONFIG,),
        },
    ),
    "extenders": (_EXTENDER,),
}

_EXPRESSIONS: Final = (_plain_fields("key operator values"),)
_TERM: Final[FieldSchema] = {"matchExpressions": _EXPRESSIONS, "matchFields": _EXPRESSIONS}
_NODE_AFFINITY: Final[FieldSchema] = {
    "requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": (_TERM,)},
    "preferredDuringSchedulingIgnoredDuringExecution": ({"weight": None, "preference": _TERM},),
}
_SPREAD_CONSTRAINT: Final = _plain_fields(
    "maxSkew topologyKey whenUnsatisfiable minDomains nodeAffinityPolicy nodeTaintsPolicy "
    "matchLabelKeys"
) | {"labelSelector": {"matchLabels": None, "matchExpressions": _EXPRESSIONS}}
_RESOURCES: Final = (_plain_fields("name weight"),)
_UTILIZATION: Final = (_plain_fields("utilization score"),)
_TYPE_META: Final = _plain_fields("apiVersion kind")
_PLUGIN_ARGS: Final[Mapping[str, FieldSchema]] = {
    "DefaultPreemption": _TYPE_META
    | _plain_fields("minCandidateNodesPercentage minCandidateNodesAbsolute"),
    "DynamicResources": _TYPE_META | _plain_fields("filterTimeout bindingTimeout"),
    "InterPodAffinity": _TYPE_META
    | _plain_fields("hardPodAffinityWeight ignorePreferredTermsOfExistingPods"),
    "NodeAffinity": _TYPE_META | {"addedAffinity": _NODE_AFFINITY},
    "NodeResourcesBalancedAllocation": _TYPE_META | {"resources": _RESOURCES},
    "NodeResourcesFit": _TYPE_META
    | _plain_fields("ignoredResources ignoredResourceGroups")
    | {
        "scoringStrategy": {
            "type": None,
            "resources": _RESOURCES,
            "requestedToCapacityRatio": {"shape": _UTILIZATION},
        }
    },
    "PodTopologySpread": _TYPE_META
    | {"defaultConstraints": (_SPREAD_CONSTRAINT,), "defaultingType": None},
    "VolumeBinding": _TYPE_META | {"bindTimeoutSeconds": None, "shape": _UTILIZATION},
}
"""The schema of the arguments of each known plugin.

For a plugin that is not listed here, upstream accepts any arguments.
"""


def unknown_fields(configuration: Mapping[str, Any]) -> Iterator[tuple[str, Sequence[str]]]:
    """Yield the path of each unknown field in order, with the similar valid names."""
    return _find_unknown_fields(configuration, _CONFIGURATION, "")


def _find_unknown_fields(
    value: object, schema: FieldSchema, place: str
) -> Iterator[tuple[str, Sequence[str]]]:
    """Yield the unknown fields in and below `value`, each with the similar valid names."""
    if isinstance(schema, tuple) and isinstance(value, list):
        for index, entry in enumerate(value):
            yield from _find_unknown_fields(entry, schema[0], f"{place}[{index}]")
    elif isinstance(schema, Mapping) and isinstance(value, Mapping):
        if schema is _PLUGIN_CONFIG:
            # The fields that `args` may have depend on the plugin.
            schema = schema | {"args": _PLUGIN_ARGS.get(value.get("name", ""))}
        for name, field_value in value.items():
            path = f"{place}.{name}" if place else name
            if name in schema:
                yield from _find_unknown_fields(field_value, schema[name], path)
            else:
                yield path, closest_names(name, schema)


def _as_integer(value: object, place: str) -> int | None:
    if value is None:
        return None
    if isinstance(value, bool) or not isinstance(value, int):
        raise ConfigurationError(f"{place}: expected a whole number, found {value!r}")
    return value


def _parse_plugin_set(value: object, place: str) -> PluginSet:
    item = as_mapping(value, place)
    enabled = []
    for plugin, where in mappings_in(item.get("enabled"), f"{place}.enabled"):
        weight = _as_integer(plugin.get("weight"), f"{where}.weight") or 0
        enabled.append((as_name(plugin.get("name"), where), weight))
    where = f"{place}.disabled"
    disabled = (
        as_name(entry.get("name"), where) for entry, _ in mappings_in(item.get("disabled"), where)
    )
    return PluginSet(tuple(enabled), tuple(disabled))


def _parse_profile(
    item: Mapping[str, Any], place: str, default_percentage: int | None
) -> ProfileSpec:
    """Parse one profile. `default_percentage` is the top-level `percentageOfNodesToScore`."""
    points = {
        point: _parse_plugin_set(plugins, f"{place}.plugins.{point}")
        for point, plugins in as_mapping(item.get("plugins"), f"{place}.plugins").items()
    }
    args: dict[str, Mapping[str, Any]] = {}
    for plugin, where in mappings_in(item.get("pluginConfig"), f"{place}.pluginConfig"):
        name = as_name(plugin.get("name"), where)
        if name in args:
            raise ConfigurationError(f"{where}: plugin {name} is configured twice")
        args[name] = as_mapping(plugin.get("args"), f"{where}.args")
    percentage = _as_integer(
        item.get("percentageOfNodesToScore"), f"{place}.percentageOfNodesToScore"
    )
    return ProfileSpec(
        scheduler_name=item.get("schedulerName") or DEFAULT_SCHEDULER,
        points=points,
        args=args,
        percentage_of_nodes_to_score=default_percentage if percentage is None else percentage,
    )


def _parse_extender(item: Mapping[str, Any], place: str) -> Extender:
    ignored = tuple(
        as_name(resource.get("name"), where)
        for resource, where in mappings_in(
            item.get("managedResources"), f"{place}.managedResources"
        )
        if resource.get("ignoredByScheduler") is True
    )
    return Extender(
        as_name(item.get("urlPrefix"), place),
        filters_nodes=bool(item.get("filterVerb")),
        scores_nodes=bool(item.get("prioritizeVerb")),
        preempts=bool(item.get("preemptVerb")),
        ignored_resources=ignored,
    )


def parse_configuration(
    value: object, source: str = "scheduler configuration"
) -> KubeConfiguration:
    """Build a KubeConfiguration from parsed YAML or JSON. `source` names the file in errors.

    Raises KschedxError for an invalid value or an unknown field. The error says where it is.
    """
    try:
        return _parse_top_level(value)
    except ConfigurationError as error:
        raise error.in_file(source, _EXPECTED_HINT) from error


def _parse_top_level(value: object) -> KubeConfiguration:
    item = as_mapping(value, "top level")
    if item.get("kind") == "Policy":
        raise ConfigurationError(
            "top level: a Policy, which kube-scheduler reads until 1.22 only",
            hint="--scheduler legacy replays kube-scheduler 1.11 with it",
        )
    if item.get("apiVersion") != API_VERSION or item.get("kind") != KIND:
        raise ConfigurationError(
            f"top level: found {item.get('kind')!r} of {item.get('apiVersion')!r}"
        )
    _reject_unknown_fields(item)
    percentage = _as_integer(item.get("percentageOfNodesToScore"), "percentageOfNodesToScore")
    entries = mappings_in(item.get("profiles"), "profiles")
    profiles = tuple(_parse_profile(entry, place, percentage) for entry, place in entries)
    names = [profile.scheduler_name for profile in profiles]
    for name in names:
        if names.count(name) > 1:
            raise ConfigurationError(f"profiles: schedulerName {name!r} is used twice")
    entries = mappings_in(item.get("extenders"), "extenders")
    extenders = tuple(_parse_extender(entry, place) for entry, place in entries)
    default = (ProfileSpec(percentage_of_nodes_to_score=percentage),)
    return KubeConfiguration(profiles or default, extenders)


def _reject_unknown_fields(item: Mapping[str, Any]) -> None:
    """Raise an error for unknown fields, so that a misspelled field is not silently ignored."""
    unknown = list(unknown_fields(item))
    if unknown:
        paths = ", ".join(path for path, _ in unknown)
        problem = inflect(len(unknown), "unknown field", "unknown fields")
        similar_names = ", ".join(name for _, names in unknown for name in names)
        raise ConfigurationError(
            f"{paths}: {problem}", f"near names: {similar_names}" if similar_names else ""
        )
