"""Trims the ConfigMap with the settings of Volcano's scheduler for a snapshot file.

To replay Volcano's decisions, kschedx needs to know its actions and plugins. The same file may hold
addresses and credentials, which a snapshot that people share must not contain.
"""

import json
from collections.abc import Iterator, Mapping
from typing import Any, Final

from kschedx.base.errors import KschedxError
from kschedx.base.similar import likely_intended_name
from kschedx.model.api.meta import StringMap
from kschedx.model.api.volcano import ACTIONS, PLUGINS
from kschedx.model.snapshot.config_maps import yaml_values

VOLCANO_FILE: Final = "volcano-scheduler.conf"
"""The usual key of the scheduler's configuration in the ConfigMap's data."""
_CUSTOM_PLUGIN_NAME: Final = "custom-plugin"
"""Placeholder for the name of a plugin that is not built into Volcano."""
_SWITCH_PREFIX: Final = "enable"
"""Prefix of the keys that turn a Volcano plugin's features on or off."""


def configured_text(data: Mapping[str, Any]) -> str:
    """Return the scheduler's configuration file from its ConfigMap's data, or "" if absent."""
    files = {name: text for name, text in sorted(data.items()) if name.endswith(".conf")}
    # Without the usual key, take the first other .conf file.
    text = files.get(VOLCANO_FILE, next(iter(files.values()), ""))
    return text if isinstance(text, str) else ""


def trim_to_volcano_settings(data: StringMap) -> StringMap:
    """Reduce the ConfigMap's data to Volcano's actions, plugins, on/off flags and arguments.

    Arguments are dropped for plugins that kschedx does not model, because they may contain
    addresses and credentials.
    """
    try:
        values = list(yaml_values(configured_text(data), VOLCANO_FILE))
    except KschedxError:
        return {}  # Volcano cannot read it either
    config = next((value for value in values if isinstance(value, dict)), None)
    if config is None:
        return {}
    settings: dict[str, Any] = {"actions": ", ".join(_known_actions(config.get("actions")))}
    settings["tiers"] = [
        {"plugins": [_trim_plugin(plugin) for plugin in _mappings_in(tier.get("plugins"))]}
        for tier in _mappings_in(config.get("tiers"))
    ]
    action_arguments = [
        {"name": action["name"], "arguments": _scalar_arguments(action.get("arguments"))}
        for action in _mappings_in(config.get("configurations"))
        if action.get("name") in ACTIONS
    ]
    if action_arguments:
        settings["configurations"] = action_arguments
    return {VOLCANO_FILE: json.dumps(settings)}


def _mappings_in(value: Any) -> Iterator[Mapping[str, Any]]:
    """Yield the items of `value` that are mappings; none if it is not a list."""
    if isinstance(value, list):
        yield from (item for item in value if isinstance(item, dict))


def _known_actions(value: Any) -> Iterator[str]:
    """Yield the known actions in a comma-separated list, such as "enqueue, allocate".

    A misspelt one is kept, because it makes Volcano reject the whole configuration.
    """
    names = value.split(",") if isinstance(value, str) else ()
    for name in map(str.strip, names):
        if name in ACTIONS or likely_intended_name(name, ACTIONS):
            yield name


def _trim_plugin(plugin: Mapping[str, Any]) -> dict[str, Any]:
    """Return a plugin's name and on/off flags, and its arguments if kschedx models the plugin."""
    name = plugin.get("name")
    switches = {
        key: value
        for key, value in plugin.items()
        if str(key).startswith(_SWITCH_PREFIX) and isinstance(value, bool)
    }
    if name not in PLUGINS:
        return {"name": name if name in _OTHER_PLUGINS else _CUSTOM_PLUGIN_NAME, **switches}
    trimmed: dict[str, Any] = {"name": name, **switches}
    if arguments := _scalar_arguments(plugin.get("arguments")):
        trimmed["arguments"] = arguments
    return trimmed


def _scalar_arguments(value: Any) -> dict[str, Any]:
    """Return the arguments whose values are scalars; none if `value` is not a mapping."""
    items = value.items() if isinstance(value, dict) else ()
    return {str(key): item for key, item in items if isinstance(item, str | int | float)}


_OTHER_PLUGINS: Final = (
    "cdp",
    "deviceshare",
    "extender",
    "network-topology-aware",
    "nodegroup",
    "numaaware",
    "pdb",
    "rescheduling",
    "resource-strategy-fit",
    "resourcequota",
    "task-topology",
    "tdm",
    "usage",
)
"""Built-in Volcano plugins that kschedx does not model."""
