"""Reads Kueue's settings from its ConfigMap, and trims them for a snapshot file.

Whether Kueue admits a job also depends on its configuration, such as fair sharing,
`waitForPodsReady` and feature gates. Only the settings that kschedx reads are saved.
"""

from functools import lru_cache
from typing import Final

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.model.api.convert import WrongTypeError, convert
from kschedx.model.api.core import ConfigMap
from kschedx.model.api.kueue import ADMISSION_GATES, KueueSettings
from kschedx.model.api.meta import StringMap
from kschedx.model.api.optional import KUEUE_CONFIG_MAP
from kschedx.model.snapshot.config_maps import yaml_values
from kschedx.model.snapshot.snapshot import Snapshot

KUEUE_FILE: Final = "controller_manager_config.yaml"
"""The key in the ConfigMap's data that holds the configuration."""


def kueue_settings(snapshot: Snapshot) -> KueueSettings | None:
    """Return Kueue's settings, or None if its ConfigMap is missing or cannot be parsed."""
    for config_map in snapshot.all(ConfigMap).values():
        if config_map.name == KUEUE_CONFIG_MAP:
            return parse_settings(config_map.data.get(KUEUE_FILE, ""))
    return None


@lru_cache(maxsize=8)
def parse_settings(text: str) -> KueueSettings | None:
    """Parse Kueue's Configuration of v1beta2 or v1beta1. Return None if it is invalid.

    Of the feature gates, the result has only those that kschedx knows and that are not at their
    default.
    """
    if not text:
        return None
    try:
        document = next(yaml_values(text, KUEUE_FILE), None)
        if not isinstance(document, dict):
            return None
        settings = convert(document, KueueSettings)
    except KschedxError, WrongTypeError:
        return None
    pods_ready = settings.wait_for_pods_ready
    if str(document.get("apiVersion")).endswith("/v1beta1"):
        # In v1beta1, fairSharing and waitForPodsReady are off unless they have `enable: true`.
        if not (document.get("fairSharing") or {}).get("enable"):
            settings = replace(settings, fair_sharing=None)
        written = document.get("waitForPodsReady") or {}
        is_enabled = written.get("enable") is not None and pods_ready.enable
        # There, blockAdmission is on by default once the feature is enabled.
        blocks = is_enabled and (
            written.get("blockAdmission") is None or pods_ready.block_admission
        )
        pods_ready = replace(pods_ready, enable=is_enabled, block_admission=blocks)
    gates = settings.feature_gates
    if gates.get("DisableWaitForPodsReady"):
        pods_ready = replace(pods_ready, enable=False)
    non_default_gates = {
        name: is_on for name, is_on in gates.items() if ADMISSION_GATES.get(name, is_on) != is_on
    }
    return replace(settings, wait_for_pods_ready=pods_ready, feature_gates=non_default_gates)


def encode_settings(settings: KueueSettings) -> StringMap:
    """Return the data of a ConfigMap that holds these settings."""
    return {KUEUE_FILE: msgspec.json.encode(settings).decode()}


def trim_to_kueue_settings(data: StringMap) -> StringMap:
    """Reduce a ConfigMap's data to the keys of Kueue's settings that kschedx reads."""
    settings = parse_settings(data.get(KUEUE_FILE, ""))
    return {} if settings is None else encode_settings(settings)
