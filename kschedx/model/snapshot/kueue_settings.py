"""The ConfigMap with the settings of Kueue, and its trimming for a snapshot file."""

from functools import lru_cache
from typing import Final

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.model.api.core import ConfigMap
from kschedx.model.api.kueue import ADMISSION_GATES, KueueSettings
from kschedx.model.api.meta import StringMap
from kschedx.model.api.optional import KUEUE_MAP
from kschedx.model.snapshot.config_maps import yaml_values
from kschedx.model.snapshot.files.convert import WrongTypeError, convert
from kschedx.model.snapshot.snapshot import Snapshot

KUEUE_FILE: Final = "controller_manager_config.yaml"


def kueue_settings(snapshot: Snapshot) -> KueueSettings | None:
    """Return Kueue's settings, or None if its ConfigMap is missing or cannot be parsed."""
    maps = (
        config_map
        for config_map in snapshot.all(ConfigMap).values()
        if config_map.name == KUEUE_MAP
    )
    return next((parse_settings(config_map.data.get(KUEUE_FILE, "")) for config_map in maps), None)


@lru_cache(maxsize=8)
def parse_settings(text: str) -> KueueSettings | None:
    """Parse Kueue's Configuration of v1beta2 or v1beta1. Return None if it is invalid."""
    if not text:
        return None
    try:
        value = next(yaml_values(text, KUEUE_FILE), None)
        if not isinstance(value, dict):
            return None
        settings = convert(value, KueueSettings)
    except (KschedxError, WrongTypeError):
        return None
    ready = settings.wait_for_pods_ready
    if str(value.get("apiVersion")).endswith("/v1beta1"):  # there, each has a switch that is off
        if not (value.get("fairSharing") or {}).get("enable"):
            settings = replace(settings, fair_sharing=None)
        stated = value.get("waitForPodsReady") or {}
        enable = stated.get("enable") is not None and ready.enable
        blocks = enable and (stated.get("blockAdmission") is None or ready.block_admission)
        ready = replace(ready, enable=enable, block_admission=blocks)
    gates = settings.feature_gates
    if gates.get("DisableWaitForPodsReady"):
        ready = replace(ready, enable=False)
    changed = {name: on for name, on in gates.items() if ADMISSION_GATES.get(name, on) != on}
    return replace(settings, wait_for_pods_ready=ready, feature_gates=changed)


def encode_settings(settings: KueueSettings) -> StringMap:
    """Return the data of a ConfigMap that holds these settings."""
    return {KUEUE_FILE: msgspec.json.encode(settings).decode()}


def trim_to_kueue_settings(data: StringMap) -> StringMap:
    """Reduce a ConfigMap's data to the keys of Kueue's settings that kschedx reads."""
    settings = parse_settings(data.get(KUEUE_FILE, ""))
    return {} if settings is None else encode_settings(settings)
