"""Parse Volcano's scheduler configuration, from its ConfigMap or from `--scheduler-config`.

The configuration lists the "actions" that each scheduling cycle runs, such as "enqueue, allocate,
backfill", and the plugins that these consult. The plugins are grouped in "tiers", and an earlier
tier takes precedence. Each plugin has "switches", such as `enableJobOrder`, which turn its
callbacks on or off, and free-form "arguments".

Upstream: pkg/scheduler/util.go, conf/scheduler_conf.go, framework/arguments.go (v1.15).
Differences: a switch with a value of the wrong type is an error. An argument with a value of the
wrong type gets its default, as it does upstream.
"""

import enum
from collections.abc import Iterator, Mapping
from typing import Any, Final

from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, field, replace
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.model.api.convert import BOOLEAN_WORDS
from kschedx.model.api.core import ConfigMap
from kschedx.model.api.optional import VOLCANO_CONFIG_MAP
from kschedx.model.api.release import parse_release
from kschedx.model.api.volcano import ACTIONS, PLUGINS
from kschedx.model.snapshot.volcano_settings import configured_text
from kschedx.replay.schedulers.shared.configuration import (
    ConfigurationError,
    as_mapping,
    as_name,
    mappings_in,
)
lazy from kschedx.model.snapshot.yaml_values import documents

KUBERNETES_RELEASE: Final = parse_release("1.36", {})
"""The Kubernetes release whose filter and score plugins this version of Volcano contains."""


class Switch(enum.Enum):
    """An on/off setting of a Volcano plugin, such as `enableJobOrder`."""

    JOB_ORDER = "enableJobOrder"
    JOB_READY = "enableJobReady"
    JOB_PIPELINED = "enableJobPipelined"
    TASK_ORDER = "enableTaskOrder"
    PREEMPTABLE = "enablePreemptable"
    RECLAIMABLE = "enableReclaimable"
    PREEMPTIVE = "enablePreemptive"
    QUEUE_ORDER = "enableQueueOrder"
    PREDICATE = "enablePredicate"
    BEST_NODE = "enableBestNode"
    NODE_ORDER = "enableNodeOrder"
    TARGET_JOB = "enableTargetJob"
    RESERVED_NODES = "enableReservedNodes"
    JOB_ENQUEUED = "enableJobEnqueued"
    """The setting that turns on two plugin callbacks, JobEnqueued and JobEnqueueable."""
    VICTIM = "enabledVictim"
    JOB_STARVING = "enableJobStarving"
    OVERUSED = "enabledOverused"
    ALLOCATABLE = "enabledAllocatable"
    HYPER_NODE_ORDER = "enabledHyperNodeOrder"
    HYPER_NODE_GRADIENT = "enabledHyperNodeGradient"
    SUB_JOB_READY = "enabledSubJobReady"
    SUB_JOB_PIPELINED = "enabledSubJobPipelined"
    SUB_JOB_ORDER = "enabledSubJobOrder"
    CLUSTER_ORDER = "enabledClusterOrder"
    HIERARCHY = "enableHierarchy"


_DEFAULT_HINT: Final = f"expected what ConfigMap {VOLCANO_CONFIG_MAP} holds: actions and tiers"
"""The hint for a configuration error that has no hint of its own."""
GANG_ACTION_PREFIX: Final = "gang"
"""The name prefix of the actions gangpreempt and gangreclaim.

These actions evict pods to make room for a whole PodGroup.
"""
_OFF_BY_DEFAULT: Final = frozenset((Switch.CLUSTER_ORDER, Switch.HIERARCHY))
"""Plugin settings that are off unless the configuration turns them on."""


_NON_BLOCKING_PLUGINS: Final = frozenset(
    (
        "cdp",
        "network-topology-aware",
        "pdb",
        "rescheduling",
        "resource-strategy-fit",
        "task-topology",
    )
)
"""Unmodelled plugins that are assumed not to keep a pod pending.

They only rank nodes, protect running pods, or apply to jobs with a topology.
"""


class Arguments(dict[str, Any]):
    """The arguments of a plugin or action, by name. A value of the wrong type counts as unset."""

    def integer(self, key: str, default: int) -> int:
        value = self.get(key)
        return value if isinstance(value, int) and not isinstance(value, bool) else default

    def number(self, key: str, default: float) -> float:
        value = self.get(key)
        if isinstance(value, int | float) and not isinstance(value, bool):
            return float(value)
        return default

    def boolean(self, key: str, *, default: bool) -> bool:
        value = _parse_boolean(self.get(key))
        return default if value is None else value

    def text(self, key: str, default: str = "") -> str:
        value = self.get(key)
        return value if isinstance(value, str) else default


def _parse_boolean(value: object) -> bool | None:
    """Return the value as a boolean, or None if YAML 1.1 would not read it as one."""
    if isinstance(value, str):
        return BOOLEAN_WORDS.get(value)
    return value if isinstance(value, bool) else None


class PluginOption(Record):
    """The configuration of one plugin in a tier."""

    name: str
    switches: Mapping[Switch, bool] = field(default_factory=dict)
    """The plugin's on/off settings, such as `enableJobOrder`, that are set explicitly."""
    arguments: Arguments = field(default_factory=Arguments)

    def enabled(self, switch: Switch) -> bool:
        return self.switches.get(switch, switch not in _OFF_BY_DEFAULT)


Tier = tuple[PluginOption, ...]


def _default_tier(names: str) -> Tier:
    """Return a tier of plugins with default settings, from names that are separated by spaces."""
    return tuple(PluginOption(name) for name in names.split())


class VolcanoConfiguration(Record):
    """The configuration of the Volcano scheduler. The defaults are Volcano's built-in ones."""

    actions: tuple[str, ...] = ("enqueue", "allocate", "backfill")
    tiers: tuple[Tier, ...] = (
        _default_tier("priority gang conformance"),
        _default_tier("overcommit drf predicates proportion nodeorder"),
    )
    arguments: Mapping[str, Arguments] = field(default_factory=dict)
    """The arguments of each action, by action name."""
    default_config_reason: str = ""
    """The reason why the default configuration was assumed; empty if the real one is known."""

    def plugin(self, name: str) -> PluginOption | None:
        """Return the settings of the plugin with this name, or None if no tier lists it."""
        for tier in self.tiers:
            for plugin in tier:
                if plugin.name == name:
                    return plugin
        return None

    def with_switch_off(self, name: str, switch: Switch) -> VolcanoConfiguration:
        """Return the configuration in which the plugin with this name has `switch` off."""

        def changed(plugin: PluginOption) -> PluginOption:
            if plugin.name != name:
                return plugin
            return replace(plugin, switches={**plugin.switches, switch: False})

        return replace(self, tiers=tuple(tuple(map(changed, tier)) for tier in self.tiers))

    def arguments_of(self, action: str) -> Arguments:
        return self.arguments.get(action, Arguments())

    @property
    def texts(self) -> frozenset[str]:
        """All strings in the arguments of plugins and actions, split at commas.

        These include resource names, which must stay as they are when a snapshot is redacted.
        """
        plugin_arguments = (plugin.arguments for tier in self.tiers for plugin in tier)
        texts: set[str] = set()
        for arguments in (*plugin_arguments, *self.arguments.values()):
            for text in (*arguments.keys(), *arguments.values()):
                if isinstance(text, str):
                    # The key "binpack.resources.nvidia.com/gpu" ends in a resource name.
                    for part in text.split(","):
                        texts.add(part.strip().removeprefix("binpack.resources."))
        return frozenset(texts)

    @property
    def unmodelled_blockers(self) -> tuple[str, ...]:
        """Unmodelled actions and plugins that could keep a pod pending.

        If there are any, the real scheduler may not place a pod that kschedx places.
        """
        harmless = (*_NON_BLOCKING_PLUGINS, *self._unmodelled_settings())
        return tuple(name for name in self.not_modelled if name not in harmless)

    @property
    def not_modelled(self) -> tuple[str, ...]:
        """The names of the configured actions, plugins and settings that are not modelled."""
        plugins = (p.name for tier in self.tiers for p in tier if p.name not in PLUGINS)
        names = (*self.gang_eviction_actions, *plugins, *self._unmodelled_settings())
        return tuple(dict.fromkeys(names))

    def _unmodelled_settings(self) -> Iterator[str]:
        """Yield the settings of modelled plugins that change the victims, and are not modelled."""
        if self.has_hierarchy("drf"):
            yield "enableHierarchy of drf"
        capacity = self.plugin("capacity")
        if capacity and capacity.arguments.integer("ancestorReclaimLevel", 0):
            yield "ancestorReclaimLevel of capacity"

    def has_hierarchy(self, name: str) -> bool:
        """Return whether the plugin with this name treats the queues as a tree."""
        plugin = self.plugin(name)
        return plugin is not None and plugin.enabled(Switch.HIERARCHY)

    @property
    def gang_eviction_actions(self) -> tuple[str, ...]:
        """The configured gangpreempt and gangreclaim actions, which are not modelled."""
        return tuple(action for action in self.actions if action.startswith(GANG_ACTION_PREFIX))


def parse_configuration(
    value: object, source: str = "scheduler configuration"
) -> VolcanoConfiguration:
    """Build a VolcanoConfiguration from parsed YAML.

    `value` is either the configuration itself or the ConfigMap that contains it. `source` names the
    file in errors. Raises KschedxError for a configuration that the real scheduler would reject.
    """
    try:
        if isinstance(value, Mapping) and value.get("kind") == "ConfigMap":
            data = as_mapping(value.get("data"), "data")
            return parse_text(configured_text(data), source)
        return _parse_document(value)
    except ConfigurationError as error:
        raise error.in_file(source, _DEFAULT_HINT) from error


def parse_text(text: str, source: str = "scheduler configuration") -> VolcanoConfiguration:
    """Parse a configuration from YAML text. Empty text gives the default. Raises KschedxError."""
    values = [document.value for document in documents(text, source) if document.value is not None]
    if not values:
        return VolcanoConfiguration()
    return parse_configuration(values[0], source)


def is_configuration(value: object) -> bool:
    """Return whether a parsed file is a configuration for Volcano, not for kube-scheduler."""
    return isinstance(value, Mapping) and (
        value.get("kind") == "ConfigMap" or bool({"actions", "tiers"} & value.keys())
    )


def configuration_from_config_map(config_map: ConfigMap | None) -> VolcanoConfiguration:
    """Return the configuration in Volcano's ConfigMap.

    If that is missing or invalid, return the default, with the reason in `default_config_reason`.
    """
    source = f"ConfigMap {VOLCANO_CONFIG_MAP}"
    if config_map is None:
        return VolcanoConfiguration(default_config_reason=f"{source} was not read")
    try:
        if text := configured_text(config_map.data):
            return parse_text(text, source)
        # A snapshot keeps nothing of a file that is not valid YAML.
        reason = f"{source} has no valid configuration"
    except KschedxError as error:
        hint = f" ({error.hint})" if error.hint not in (None, "", _DEFAULT_HINT) else ""
        reason = f"Volcano rejects {error.message}{hint}"
    return VolcanoConfiguration(default_config_reason=reason)


def _parse_document(value: object) -> VolcanoConfiguration:
    """Parse the configuration itself, without a ConfigMap around it. Raises ConfigurationError."""
    document = as_mapping(value, "top level")
    if "apiVersion" in document or "kind" in document:
        raise ConfigurationError(
            f"this is a {document.get('kind')}, not a configuration of Volcano"
        )

    tiers = []
    for tier_entry, tier_path in mappings_in(document.get("tiers"), "tiers"):
        plugins = mappings_in(tier_entry.get("plugins"), f"{tier_path}.plugins")
        tier = tuple(_parse_plugin(plugin, plugin_path) for plugin, plugin_path in plugins)
        _reject_conflict(tier, tier_path)
        tiers.append(tier)

    # The list "configurations" holds the arguments of the actions.
    arguments: dict[str, Arguments] = {}
    for action, path in mappings_in(document.get("configurations"), "configurations"):
        action_arguments = Arguments(as_mapping(action.get("arguments"), f"{path}.arguments"))
        arguments.setdefault(as_name(action.get("name"), path), action_arguments)
    actions = _parse_actions(document.get("actions"))
    return VolcanoConfiguration(actions, tuple(tiers), arguments)


def _parse_actions(value: object) -> tuple[str, ...]:
    """Parse a list of actions such as "enqueue, allocate". Raises ConfigurationError."""
    if not value:
        return ()
    if not isinstance(value, str):
        raise ConfigurationError('actions: expected a text such as "enqueue, allocate, backfill"')
    names = tuple(name.strip() for name in value.split(","))
    for name in names:
        if name not in ACTIONS:
            similar = closest_names(name, ACTIONS, 1)
            raise ConfigurationError(
                f"actions: Volcano has no action {name!r}",
                did_you_mean(similar) or f"the actions are {', '.join(ACTIONS)}",
            )
    return names


def _parse_plugin(entry: Mapping[str, Any], path: str) -> PluginOption:
    """Parse one plugin entry of Volcano's configuration.

    `path` is the entry's path, such as "tiers[0].plugins[1]". Like Volcano, ignore unknown keys.
    """
    switch_by_key = {switch.value: switch for switch in Switch}
    switches = {}
    for key, setting in entry.items():
        if key in switch_by_key and setting is not None:
            enabled = _parse_boolean(setting)
            if enabled is None:
                raise ConfigurationError(
                    f"{path}.{key}: expected true or false, found {setting!r}",
                    "write true or false",
                )
            switches[switch_by_key[key]] = enabled
    arguments = as_mapping(entry.get("arguments"), f"{path}.arguments")
    return PluginOption(as_name(entry.get("name"), path), switches, Arguments(arguments))


def _reject_conflict(tier: Tier, path: str) -> None:
    """Raise ConfigurationError if the tier combines plugins that Volcano refuses to combine."""
    names = {plugin.name for plugin in tier}
    if "proportion" in names and any(
        plugin.name == "drf" and plugin.enabled(Switch.HIERARCHY) for plugin in tier
    ):
        raise ConfigurationError(
            f"{path}: drf with enableHierarchy cannot share a tier with proportion",
            "Volcano refuses this and keeps its previous configuration",
        )
