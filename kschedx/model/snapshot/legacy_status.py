"""The plain text in which Cluster Autoscaler wrote its status before 1.30.

Upstream: cluster-autoscaler/clusterstate/api/utils.go, GetReadableString (1.29).
"""

import re
from typing import Any, Final

_START: Final = "Cluster-autoscaler status at "
_NUMBERS: Final = ("cloudProviderTarget", "minSize", "maxSize")


def parse_legacy_status(text: str) -> dict[str, Any] | None:
    """Return the status in the form that later releases write; None for any other text."""
    head, *groups = re.split(r"(?m)^ +Name: +", text)
    if not head.startswith(_START) or not (groups or "\nInitializing" in head):
        return None
    return {
        "time": head.removeprefix(_START).partition("\n")[0],
        "autoscalerStatus": "Initializing" if "\nInitializing" in head else "Running",
        "clusterWide": {"health": {"status": _word("Health", head)}},
        "nodeGroups": list(map(_group, groups)),
    }


def _group(text: str) -> dict[str, Any]:
    numbers = {name: _number(name, text) for name in _NUMBERS}
    long_unregistered = _number("longUnregistered", text)
    # The text has no count of the instances that are still expected to register.
    unregistered = numbers["cloudProviderTarget"] - _number("registered", text) - long_unregistered
    counts = {"unregistered": max(unregistered, 0), "longUnregistered": long_unregistered}
    return {
        "name": text.partition("\n")[0].strip(),
        "health": {"status": _word("Health", text), **numbers, "nodeCounts": counts},
        "scaleUp": {"status": _word("ScaleUp", text)},
    }


def _word(name: str, text: str) -> str:
    found = re.search(rf"(?m)^ +{name}: +([A-Za-z]{{1,20}})\b", text)
    return found[1] if found else ""


def _number(name: str, text: str) -> int:
    found = re.search(rf"\b{name}=(\d{{1,9}})\b", text)
    return int(found[1]) if found else 0
