"""Parsing of Volcano's configuration: actions, plugin tiers, switches and arguments.

Upstream: pkg/scheduler/util.go, conf/scheduler_conf.go, framework/arguments.go (v1.15).
Differences: a switch with a value of the wrong type is an error. An argument with a value of the
wrong type gets its default, as it does upstream.
"""

import enum
from collections.abc import Mapping
from typing import Any, Final

from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, field
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.model.api.core import ConfigMap
from kschedx.model.api.optional import VOLCANO_MAP
from kschedx.model.api.release import parse_release
from kschedx.model.api.volcano import ACTIONS, PLUGINS
from kschedx.model.snapshot.files.convert import BOOLEAN_WORDS
from kschedx.model.snapshot.volcano_settings import configured_text
from kschedx.replay.schedulers.shared.configuration import (
    ConfigurationError,
    as_mapping,
    as_name,
    mappings_in,
)

KUBERNETES: Final = parse_release("1.36", {})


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


_EXPECTED: Final = f"expected what ConfigMap {VOLCANO_MAP} holds: actions and tiers"
GANG: Final = "gang"
"""The name prefix of the actions gangpreempt and gangreclaim.

These actions evict pods to make room for a whole PodGroup.
"""
_OFF: Final = frozenset((Switch.CLUSTER_ORDER, Switch.HIERARCHY))
"""Plugin settings that are off unless the configuration turns them on."""


_HARMLESS: Final = frozenset(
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
        is_number = isinstance(value, int | float) and not isinstance(value, bool)
        return float(value) if is_number and value is not None else default

    def boolean(self, key: str, *, default: bool) -> bool:
        value = _boolean(self.get(key))
        return default if value is None else value

    def text(self, key: str, default: str = "") -> str:
        value = self.get(key)
        return value if isinstance(value, str) else default


def _boolean(value: object) -> bool | None:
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
        return self.switches.get(switch, switch not in _OFF)


Tier = tuple[PluginOption, ...]


def _tier(names: str) -> Tier:
    return tuple(PluginOption(name) for name in names.split())


class VolcanoConfiguration(Record):
    """The configuration of the Volcano scheduler. The defaults are Volcano's built-in ones."""

    actions: tuple[str, ...] = ("enqueue", "allocate", "backfill")
    tiers: tuple[Tier, ...] = (
        _tier("priority gang conformance"),
        _tier("overcommit drf predicates proportion nodeorder"),
    )
    arguments: Mapping[str, Arguments] = field(default_factory=dict)
    """The arguments of each action, by action name."""
    assumed: str = ""
    """The reason why the default configuration was assumed; empty if the real one is known."""
    ignored: tuple[str, ...] = ()
    """Keys that the real scheduler ignores, such as "tiers[0].plugins[1].enableJobOder"."""

    def plugin(self, name: str) -> PluginOption | None:
        return next((p for tier in self.tiers for p in tier if p.name == name), None)

    def arguments_of(self, action: str) -> Arguments:
        return self.arguments.get(action, Arguments())

    @property
    def texts(self) -> frozenset[str]:
        """All strings in the arguments of plugins and actions, split at commas."""
        plugins = (plugin.arguments for tier in self.tiers for plugin in tier)
        texts = [t for a in (*plugins, *self.arguments.values()) for i in a.items() for t in i]
        parts = (
            part.strip() for text in texts if isinstance(text, str) for part in text.split(",")
        )
        return frozenset(part.removeprefix("binpack.resources.") for part in parts)

    @property
    def may_refuse(self) -> tuple[str, ...]:
        """Unmodelled actions and plugins that could keep a pod pending.

        If there are any, the real scheduler may not place a pod that kschedx places.
        """
        return tuple(name for name in self.not_modelled if name not in _HARMLESS)

    @property
    def not_modelled(self) -> tuple[str, ...]:
        plugins = (p.name for tier in self.tiers for p in tier if p.name not in PLUGINS)
        return tuple(dict.fromkeys((*self.gang_evictions, *plugins)))

    @property
    def gang_evictions(self) -> tuple[str, ...]:
        """The configured gangpreempt and gangreclaim actions, which are not modelled."""
        return tuple(action for action in self.actions if action.startswith(GANG))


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
        return _configuration(value)
    except ConfigurationError as error:
        raise error.in_file(source, _EXPECTED) from error


def parse_text(text: str, source: str = "scheduler configuration") -> VolcanoConfiguration:
    """Parse a configuration from YAML text. Empty text gives the default. Raises KschedxError."""
    # Not at the top: every simulation imports this module, and PyYAML loads slowly.
    from kschedx.model.snapshot.files.yaml_values import documents

    values = [document.value for document in documents(text, source) if document.value is not None]
    return parse_configuration(values[0], source) if values else VolcanoConfiguration()


def is_configuration(value: object) -> bool:
    """Return whether a parsed file is a configuration for Volcano, not for kube-scheduler."""
    return isinstance(value, Mapping) and (
        value.get("kind") == "ConfigMap" or bool({"actions", "tiers"} & value.keys())
    )


def settings_of(config_map: ConfigMap | None) -> VolcanoConfiguration:
    """Return the configuration in Volcano's ConfigMap.

    If that is missing or invalid, return the default, with the reason in `assumed`.
    """
    if config_map is None:
        return VolcanoConfiguration(assumed=f"ConfigMap {VOLCANO_MAP} was not read")
    try:
        return parse_text(configured_text(config_map.data), VOLCANO_MAP)
    except KschedxError as error:
        return VolcanoConfiguration(assumed=error.message)


def _configuration(value: object) -> VolcanoConfiguration:
    item = as_mapping(value, "top level")
    if "apiVersion" in item or "kind" in item:
        raise ConfigurationError(f"this is a {item.get('kind')}, not a configuration of Volcano")
    known = ("actions", "tiers", "configurations", "metrics")
    ignored = [str(key) for key in item if key not in known]
    tiers = []
    for tier, place in mappings_in(item.get("tiers"), "tiers"):
        ignored += [f"{place}.{key}" for key in tier if key != "plugins"]
        plugins = mappings_in(tier.get("plugins"), f"{place}.plugins")
        tiers.append(tuple(_plugin(plugin, where, ignored) for plugin, where in plugins))
        _reject_conflict(tiers[-1], place)
    arguments: dict[str, Arguments] = {}
    for action, place in mappings_in(item.get("configurations"), "configurations"):
        given = Arguments(as_mapping(action.get("arguments"), f"{place}.arguments"))
        arguments.setdefault(as_name(action.get("name"), place), given)
    actions = _actions(item.get("actions"))
    return VolcanoConfiguration(actions, tuple(tiers), arguments, ignored=tuple(ignored))


def _actions(value: object) -> tuple[str, ...]:
    if not value:
        return ()
    if not isinstance(value, str):
        raise ConfigurationError('actions: expected a text such as "enqueue, allocate, backfill"')
    names = tuple(name.strip() for name in value.split(","))
    for name in names:
        if name not in ACTIONS:
            near = closest_names(name, ACTIONS, 1)
            raise ConfigurationError(
                f"actions: Volcano has no action {name!r}",
                did_you_mean(near) or f"the actions are {', '.join(ACTIONS)}",
            )
    return names


def _plugin(item: Mapping[str, Any], place: str, ignored: list[str]) -> PluginOption:
    """Parse one plugin entry of Volcano's configuration.

    `place` is the entry's path, such as "tiers[0].plugins[1]". The paths of unknown keys are
    appended to `ignored`.
    """
    by_key = {switch.value: switch for switch in Switch}
    switches = {}
    for key, setting in item.items():
        if key in by_key and setting is not None:
            on = _boolean(setting)
            if on is None:
                raise ConfigurationError(
                    f"{place}.{key}: expected true or false, found {setting!r}",
                    "write true or false",
                )
            switches[by_key[key]] = on
        elif key not in by_key and key not in ("name", "arguments"):
            ignored.append(f"{place}.{key}")
    arguments = as_mapping(item.get("arguments"), f"{place}.arguments")
    return PluginOption(as_name(item.get("name"), place), switches, Arguments(arguments))


def _reject_conflict(tier: Tier, place: str) -> None:
    names = {plugin.name for plugin in tier}
    if "proportion" in names and any(
        plugin.name == "drf" and plugin.enabled(Switch.HIERARCHY) for plugin in tier
    ):
        raise ConfigurationError(
            f"{place}: drf with enableHierarchy cannot share a tier with proportion",
            "Volcano refuses this and keeps its previous configuration",
        )
