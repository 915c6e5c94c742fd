"""Random rollouts and resources of OpenKruise and LeaderWorkerSet. A seed always draws the same."""

from __future__ import annotations

import copy
from dataclasses import replace
from random import Random
from typing import Any, Final

from tests.judges.live.random_scenarios import Drawing
from tests.judges.live.rollout_objects import HOST, ZONE, Raw, apart, deployment, spread
from tests.judges.live.rollout_scenarios import Scenario

VERSIONS: Final = {
    "CloneSet": "apps.kruise.io/v1alpha1",
    "StatefulSet": "apps.kruise.io/v1beta1",
    "DaemonSet": "apps.kruise.io/v1alpha1",
    "LeaderWorkerSet": "leaderworkerset.x-k8s.io/v1",
}
KINDS: Final = {"kruise": ("CloneSet", "StatefulSet"), "lws": ("LeaderWorkerSet",)}
EXCLUSIVE: Final = "leaderworkerset.sigs.k8s.io/exclusive-topology"
_LIMITS: Final = (
    (1, 0),
    (0, 1),
    (0, 1),
    (1, 1),
    (2, 0),
    (0, 2),
    (2, 1),
    ("50%", "50%"),
    ("25%", "25%"),
)
_POLICIES: Final = ("ReCreate", "ReCreate", "InPlaceIfPossible")
_REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution"


def _some(draw: Random, chance: float, **fields: Any) -> Raw:
    return {name: value for name, value in fields.items() if draw.random() < chance}


def _clone_set(draw: Random, spec: Raw) -> Raw:
    strategy = dict(zip(("maxSurge", "maxUnavailable"), draw.choice(_LIMITS), strict=True))
    strategy = (strategy if draw.random() < 0.85 else {}) | {"type": draw.choice(_POLICIES)}
    scale = {"maxUnavailable": draw.choice((1, "50%"))}
    return {
        **spec,
        "updateStrategy": strategy,
        **_some(draw, 0.15, minReadySeconds=2, scaleStrategy=scale),
    }


def _stateful_set(draw: Random, spec: Raw) -> Raw:
    rolling = {"podUpdatePolicy": draw.choice(_POLICIES), **_some(draw, 0.15, minReadySeconds=2)}
    if parallel := draw.random() < 0.6:
        rolling |= _some(draw, 0.6, maxUnavailable=draw.choice((2, 3, "50%")))
        rolling |= _some(draw, 0.2, unorderedUpdate={})
    if rolling["podUpdatePolicy"] != "ReCreate":
        spec["template"]["spec"]["readinessGates"] = [{"conditionType": "InPlaceUpdateReady"}]
    strategy = {"type": "RollingUpdate", "rollingUpdate": rolling}
    policy = "Parallel" if parallel else "OrderedReady"
    return {**spec, "serviceName": "web", "podManagementPolicy": policy, "updateStrategy": strategy}


def _leader_worker_set(draw: Random, spec: Raw) -> Raw:
    size = draw.choice((1, 2, 2, 3))
    group = {"size": size, "workerTemplate": spec["template"]}
    group |= _some(draw, 0.4, leaderTemplate=copy.deepcopy(spec["template"]))
    group |= _some(draw, 0.4, restartPolicy=draw.choice(("None", "RecreateGroupAfterStart")))
    pairs = [limit for limit in _LIMITS if limit != ("25%", "25%") or spec["replicas"] > 1]
    rolling = dict(zip(("maxSurge", "maxUnavailable"), draw.choice(pairs), strict=True))
    return {
        "replicas": spec["replicas"],
        "leaderWorkerTemplate": group,
        "rolloutStrategy": {"type": "RollingUpdate", "rollingUpdateConfiguration": rolling},
        **_some(draw, 0.3, startupPolicy="LeaderReady"),
    }


_SPECS: Final = {
    "CloneSet": _clone_set,
    "StatefulSet": _stateful_set,
    "DaemonSet": lambda draw, spec: {key: spec[key] for key in ("selector", "template")},
    "LeaderWorkerSet": _leader_worker_set,
}


def _custom(draw: Random, kind: str, item: Raw, topology: str) -> Raw:
    """Turn a Deployment into a workload of this kind with a random strategy."""
    spec = _SPECS[kind](
        draw, {key: item["spec"][key] for key in ("replicas", "selector", "template")}
    )
    exclusive = kind == "LeaderWorkerSet" and draw.random() < 0.2
    metadata = {"name": "web", "annotations": {EXCLUSIVE: topology} if exclusive else {}}
    return {"apiVersion": VERSIONS[kind], "kind": kind, "metadata": metadata, "spec": spec}


def templates_of(spec: Raw) -> list[Raw]:
    group = spec.get("leaderWorkerTemplate", spec)
    return [
        template
        for key, template in group.items()
        if key in ("template", "workerTemplate", "leaderTemplate")
    ]


class _Rollout(Drawing):
    """Draws the tight clusters of the built-in kinds, with another kind for the workload web."""

    def __init__(self, draw: Random, kind: str) -> None:
        super().__init__(draw)
        self.kind, self.spec = kind, Raw()

    def workload(self, name: str, kind: str) -> Raw:
        item = super().workload(name, "deployment" if name == "web" else kind)
        item["spec"].pop("minReadySeconds", None)  # a long one would end at any point of a batch
        if name != "web":
            return item
        draw, item = self.draw, _custom(self.draw, self.kind, item, ZONE if self.zoned else HOST)
        self.spec = spec = item["spec"]
        if group := spec.get("leaderWorkerTemplate"):  # the pods of a group share the room
            self.sizes[name] = max(self.sizes[name] // group["size"] // 50 * 50, 50)
            for template in templates_of(spec):
                template["spec"]["containers"][0]["resources"]["requests"]["cpu"] = (
                    f"{self.sizes[name]}m"
                )
        strategy = spec.get("updateStrategy") or spec["rolloutStrategy"]
        rolling = next((part for part in strategy.values() if isinstance(part, dict)), strategy)
        rolling |= _some(draw, 0.15, partition=draw.randint(1, spec["replicas"]))
        rolling |= _some(draw, 0 if group else 0.03, paused=True)
        return item

    def scenario(self) -> Scenario:
        """Leave out races between two controllers, which the load of a batch would decide."""
        scenario, is_alone = super().scenario(), len(self.kinds) == 1
        first = [item for item in scenario.first if is_alone or item["kind"] != "ResourceQuota"]
        patches = list(map(self._for_groups, scenario.patches))
        return replace(scenario, first=first, patches=patches, also={})

    def _for_groups(self, patch: Raw) -> Raw:
        spec, group = dict(patch["spec"]), self.spec.get("leaderWorkerTemplate")
        if group and (template := spec.pop("template", None)):
            spec["leaderWorkerTemplate"] = {
                key: template for key in group if key.endswith("Template")
            }
        return {"spec": spec}


def rollout(operator: str, seed: str) -> Scenario:
    draw = Random(seed)
    return _Rollout(draw, draw.choice(KINDS[operator])).scenario()


def _node_term(key: str, *values: str) -> Raw:
    return {"matchExpressions": [{"key": key, "operator": "In", "values": list(values)}]}


def _pod_spec(draw: Random) -> Raw:
    """Return a pod spec with a random part of all fields that affect scheduling."""

    def container(name: str) -> Raw:
        amounts = {"cpu": f"{draw.randint(1, 9)}00m", "memory": f"{draw.randint(1, 9)}00Mi"}
        return {
            "name": name,
            "image": "app:1",
            "resources": _some(draw, 0.6, requests=amounts, limits=amounts),
        }

    term = {"topologyKey": ZONE, "labelSelector": {"matchLabels": {"app": "web"}}}
    soft = {
        "preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 5, "podAffinityTerm": term}]
    }
    nodes = {_REQUIRED: {"nodeSelectorTerms": [_node_term(ZONE, "a", "b")]}}
    return (
        {"containers": [container(name) for name in ("c", "side")[: draw.randint(1, 2)]]}
        | _some(
            draw,
            0.4,
            initContainers=[container("init") | _some(draw, 0.5, restartPolicy="Always")],
            nodeSelector={"disk": "ssd"},
            affinity=_some(draw, 0.6, nodeAffinity=nodes, podAffinity=soft, podAntiAffinity=soft),
            tolerations=[
                {"key": "other", "operator": "Exists", **_some(draw, 0.5, effect="NoSchedule")}
            ],
            priorityClassName=draw.choice(("low", "high")),
            **spread("web", draw.choice((HOST, ZONE)), 9),
        )
        | _some(draw, 0.1, hostNetwork=True)
    )


def resource(operator: str, seed: str) -> Scenario:
    """Return a new workload in a roomy cluster. Most have a fault that keeps some pods Pending."""
    draw = Random(seed)
    kind = draw.choice((*KINDS[operator] * 2, *(["DaemonSet"] if operator == "kruise" else [])))
    item = deployment("web", draw.randint(1, 3), "1")
    item["spec"]["template"]["spec"] = _pod_spec(draw)
    item = _custom(draw, kind, item, HOST)
    templates = templates_of(item["spec"])
    for template in templates[1:]:
        template["spec"] = _pod_spec(draw)
    spec, fault = draw.choice(templates)["spec"], draw.randrange(7)
    wrong = {"nodeAffinity": {_REQUIRED: {"nodeSelectorTerms": [_node_term(ZONE, "c")]}}}
    if fault < 2:
        spec["containers"][0]["resources"] = {
            side: {"cpu": "17"} for side in ("requests", "limits")[: fault + 1]
        }
    spec |= {
        2: {"nodeSelector": {"disk": "sdd"}},
        3: {"affinity": wrong},
        4: apart("web", ZONE),
    }.get(fault, {})
    shape = "16:{}::tainted" if fault == 5 else "16:{}"
    return Scenario({f"n{n}": shape.format("ab"[n % 2]) for n in range(1, 7)}, [item], [], [])
