"""Puts what affects the scheduling of a pod into one form, so that equal pods compare as equal."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterator
from typing import Any, Final

from kschedx.model.api.quantity import to_nano
from tests.judges.operators.generate import Raw

_RULES: Final = (
    *("nodeSelector", "tolerations", "affinity", "topologySpreadConstraints"),
    *("priorityClassName", "runtimeClassName", "hostNetwork", "schedulerName"),
)
_DEFAULTS: Final = (("operator", "Equal"), ("schedulerName", "default-scheduler"))


def _milli(amounts: Raw) -> Counter[str]:
    return Counter({name: to_nano(quantity) // 10**6 for name, quantity in amounts.items()})


def _requests(holder: Raw) -> Counter[str]:
    resources = holder.get("resources", {})
    return _milli(resources.get("limits", {}) | resources.get("requests", {}))


def total_requests(spec: Raw) -> dict[str, int]:
    """Return what the scheduler reserves for a pod, in thousandths."""
    running, peak = Counter[str](), Counter[str]()
    for container in spec.get("initContainers", ()):
        peak |= running + _requests(container)
        if container.get("restartPolicy") == "Always":
            running += _requests(container)
    total = sum(map(_requests, spec["containers"]), running) | peak
    return dict(sorted({**total, **_requests(spec)}.items()))


def scheduling(spec: Raw) -> Raw:
    """Return the total requests and the placement rules, without the API server's tolerations."""
    tolerations = [
        toleration
        for toleration in spec.get("tolerations", ())
        if toleration.get("tolerationSeconds") != 300
    ]
    rules = _normal({key: spec.get(key) for key in _RULES} | {"tolerations": tolerations})
    affinities = {f"affinity.{key}": rule for key, rule in rules.pop("affinity", {}).items()}
    return rules | affinities | {"requests": total_requests(spec)}


def amounts(spec: Raw) -> Raw:
    """Return the requests and limits of each container."""
    return {
        container["name"]: (
            dict(_requests(container)),
            dict(_milli(container.get("resources", {}).get("limits", {}))),
        )
        for container in (*spec["containers"], *spec.get("initContainers", ()))
    }


def selected_labels(spec: Raw, labels: Raw) -> Raw:
    """Return those of a pod's labels that the rules of `spec` select."""
    text = json.dumps(_normal([spec.get("affinity"), spec.get("topologySpreadConstraints")]))
    return {f"label {key}": value for key, value in labels.items() if f'"key": "{key}"' in text}


def differences(real: Raw, said: Raw) -> Iterator[str]:
    for key in sorted({*real, *said}):
        if real.get(key) != said.get(key):
            yield f"{key}: real {json.dumps(real.get(key))}, kschedx {json.dumps(said.get(key))}"


def _normal(value: Any) -> Any:
    """Sort lists, write selectors as expressions, and drop what is empty or the default."""
    if isinstance(value, list):
        texts = {json.dumps(_normal(member), sort_keys=True) for member in value}
        return [json.loads(text) for text in sorted(texts)]
    if not isinstance(value, dict):
        return value
    if labels := value.get("matchLabels"):
        tests = [{"key": key, "operator": "In", "values": [label]} for key, label in labels.items()]
        value = {"matchExpressions": [*value.get("matchExpressions", ()), *tests]}
    normal = {key: _normal(part) for key, part in value.items() if (key, part) not in _DEFAULTS}
    return {key: part for key, part in normal.items() if part}
