"""Parses the plain text in which Cluster Autoscaler wrote its status before 1.30.

Later releases write YAML to their status ConfigMap. This module converts the old text to the same
structure, so that the rest of kschedx knows only one form. A node group looks like this, shortened:

      Name:        workers
      Health:      Healthy (ready=3 registered=3 cloudProviderTarget=3 (minSize=1, maxSize=5))
      ScaleUp:     NoActivity (ready=3 cloudProviderTarget=3)

Upstream: cluster-autoscaler/clusterstate/api/utils.go, GetReadableString (1.29).
"""

import re
from typing import Any, Final

_FIRST_WORDS: Final = "Cluster-autoscaler status at "
_SIZE_FIELDS: Final = ("cloudProviderTarget", "minSize", "maxSize")


def parse_legacy_status(text: str) -> dict[str, Any] | None:
    """Return the status in the form that later releases write; None for any other text."""
    head, *groups = re.split(r"(?m)^ +Name: +", text)
    is_initializing = "\nInitializing" in head
    if not head.startswith(_FIRST_WORDS) or not (groups or is_initializing):
        return None
    return {
        "time": head.removeprefix(_FIRST_WORDS).partition("\n")[0],
        "autoscalerStatus": "Initializing" if is_initializing else "Running",
        "clusterWide": {"health": {"status": _find_status("Health", head)}},
        "nodeGroups": list(map(_parse_group, groups)),
    }


def _parse_group(text: str) -> dict[str, Any]:
    """Parse the text of one node group, which begins with the group's name."""
    sizes = {name: _find_number(name, text) for name in _SIZE_FIELDS}
    long_unregistered = _find_number("longUnregistered", text)
    # The text has no count of the instances that are still expected to register.
    unregistered = (
        sizes["cloudProviderTarget"] - _find_number("registered", text) - long_unregistered
    )
    counts = {"unregistered": max(unregistered, 0), "longUnregistered": long_unregistered}
    return {
        "name": text.partition("\n")[0].strip(),
        "health": {"status": _find_status("Health", text), **sizes, "nodeCounts": counts},
        "scaleUp": {"status": _find_status("ScaleUp", text)},
    }


def _find_status(name: str, text: str) -> str:
    """Return the first word in the line "NAME: ...", such as "Healthy"; empty if there is none."""
    match = re.search(rf"(?m)^ +{name}: +([A-Za-z]{{1,20}})\b", text)
    return match[1] if match else ""


def _find_number(name: str, text: str) -> int:
    """Return the number in the first "NAME=NUMBER"; 0 if there is none."""
    match = re.search(rf"\b{name}=(\d{{1,9}})\b", text)
    return int(match[1]) if match else 0
