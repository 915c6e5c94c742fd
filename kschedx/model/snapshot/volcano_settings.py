"""The ConfigMap with the settings of Volcano, and its trimming for a snapshot file."""

import json
from collections.abc import Iterator, Mapping
from typing import Any, Final

from kschedx.base.errors import KschedxError
from kschedx.model.api.meta import StringMap
from kschedx.model.api.volcano import ACTIONS, PLUGINS
from kschedx.model.snapshot.config_maps import yaml_values

VOLCANO_FILE: Final = "volcano-scheduler.conf"
_CUSTOM: Final = "custom-plugin"
"""Placeholder for the name of a plugin that is not built into Volcano."""
_SWITCH: Final = "enable"
"""Prefix of the keys that turn a Volcano plugin's features on or off."""


def configured_text(data: Mapping[str, Any]) -> str:
    """Return the scheduler's configuration file from its ConfigMap's data, or "" if absent."""
    files = {name: text for name, text in sorted(data.items()) if name.endswith(".conf")}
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
    value = next((value for value in values if isinstance(value, dict)), None)
    if value is None:
        return {}
    settings: dict[str, Any] = {"actions": ", ".join(_actions(value.get("actions")))}
    settings["tiers"] = [
        {"plugins": [_plugin(plugin) for plugin in _items(tier.get("plugins"))]}
        for tier in _items(value.get("tiers"))
    ]
    configured = [
        {"name": item["name"], "arguments": _arguments(item.get("arguments"))}
        for item in _items(value.get("configurations"))
        if item.get("name") in ACTIONS
    ]
    if configured:
        settings["configurations"] = configured
    return {VOLCANO_FILE: json.dumps(settings)}


def _items(value: Any) -> Iterator[Mapping[str, Any]]:
    return (
        (item for item in value if isinstance(item, dict)) if isinstance(value, list) else iter(())
    )


def _actions(value: Any) -> Iterator[str]:
    names = value.split(",") if isinstance(value, str) else ()
    return (name.strip() for name in names if name.strip() in ACTIONS)


def _plugin(plugin: Mapping[str, Any]) -> dict[str, Any]:
    name = plugin.get("name")
    switches = {
        key: value
        for key, value in plugin.items()
        if str(key).startswith(_SWITCH) and isinstance(value, bool)
    }
    if name not in PLUGINS:
        return {"name": name if name in _OTHER_PLUGINS else _CUSTOM, **switches}
    arguments = _arguments(plugin.get("arguments"))
    return {"name": name, **switches, **({"arguments": arguments} if arguments else {})}


def _arguments(value: Any) -> dict[str, Any]:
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
