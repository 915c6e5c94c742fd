"""Scheduler configurations: plugins, weights and arguments."""

from typing import Final

from tests.judges.kube_scheduler.branches.terms import (
    BOUNDS,
    HOSTNAME,
    RACK,
    ZONE,
    node_requirement,
)
from tests.judges.kube_scheduler.generate.draw import Draw, Object

API: Final = "kubescheduler.config.k8s.io/v1"
FILTERS: Final = (
    "NodeName",
    "NodeUnschedulable",
    "NodePorts",
    "TaintToleration",
    "NodeAffinity",
    "NodeResourcesFit",
    "VolumeZone",
    "VolumeRestrictions",
    "NodeVolumeLimits",
    "PodTopologySpread",
    "InterPodAffinity",
)
SCORERS: Final = (
    "ImageLocality",
    "InterPodAffinity",
    "NodeAffinity",
    "NodeResourcesBalancedAllocation",
    "NodeResourcesFit",
    "PodTopologySpread",
    "TaintToleration",
)


def configuration(draw: Draw, nodes: list[str]) -> Object:
    """A configuration that the scheduler accepts."""
    profile: Object = {"schedulerName": "default-scheduler"}
    if draw.chance(0.5):
        profile["plugins"] = _plugins(draw)
    arguments = {
        "NodeResourcesFit": _fit,
        "NodeResourcesBalancedAllocation": _balanced,
        "InterPodAffinity": _neighbours,
        "PodTopologySpread": _spread,
    }
    chosen = {name: arguments[name](draw) for name in draw.some(list(arguments), 0.5)}
    if draw.chance(0.3):
        chosen["NodeAffinity"] = _added(draw, nodes)
    if chosen:
        profile["pluginConfig"] = [
            {"name": name, "args": {"apiVersion": API, "kind": f"{name}Args", **args}}
            for name, args in chosen.items()
        ]
    profiles = [profile]
    if draw.chance(0.15):
        profiles.insert(draw.whole(0, 1), {"schedulerName": "volcano"})
    return {"apiVersion": API, "kind": "KubeSchedulerConfiguration", "profiles": profiles}


def _plugins(draw: Draw) -> Object:
    made: Object = {}
    if draw.chance(0.4):
        names = draw.sample(FILTERS, draw.whole(1, 3))
        made["filter"] = {"disabled": [{"name": name} for name in names]}
    if draw.chance(0.4):
        names = draw.sample(SCORERS, draw.whole(1, 3))
        made["score"] = {"disabled": [{"name": name} for name in names]}
        if draw.chance(0.6):  # the same again, with another weight
            made["score"]["enabled"] = [
                {"name": name, "weight": draw.whole(1, 9)} for name in names
            ]
        elif draw.chance(0.3):
            made["score"] = {
                "disabled": [{"name": "*"}],
                "enabled": [{"name": name, "weight": draw.whole(1, 9)} for name in names],
            }
    if draw.chance(0.1):  # a plugin then does without what it would have prepared
        made["preScore"] = {"disabled": [{"name": draw.pick(SCORERS)}]}
    if draw.chance(0.1):
        made["preFilter"] = {"disabled": [{"name": draw.pick(FILTERS)}]}
    if draw.chance(0.3):
        name = draw.pick(SCORERS)
        made["multiPoint"] = {
            "disabled": [{"name": name}],
            "enabled": [{"name": name, "weight": draw.whole(1, 9)}],
        }
        if draw.chance(0.4):
            del made["multiPoint"]["enabled"]
    return made


def _resources(draw: Draw) -> list[Object]:
    names = ("cpu", "memory", "ephemeral-storage", "nvidia.com/gpu", "hugepages-2Mi")
    chosen = draw.some(names) or ["cpu"]
    return [{"name": name, "weight": draw.pick((1, 1, 3, 100))} for name in chosen]


def _fit(draw: Draw) -> Object:
    kind = draw.pick(("LeastAllocated", "MostAllocated", "RequestedToCapacityRatio"))
    strategy: Object = {"type": kind, "resources": _resources(draw)}
    if kind == "RequestedToCapacityRatio":
        points = sorted(draw.sample((0, 20, 50, 77, 100), draw.whole(1, 4)))
        shape = [{"utilization": point, "score": draw.whole(0, 10)} for point in points]
        strategy["requestedToCapacityRatio"] = {"shape": shape}
    made: Object = {"scoringStrategy": strategy}
    if draw.chance(0.2):
        made["ignoredResources"] = ["example.com/licence", "example.com/unknown"]
    if draw.chance(0.2):
        made["ignoredResourceGroups"] = ["example.com"]
    return made


def _balanced(draw: Draw) -> Object:
    return {"resources": [each | {"weight": 1} for each in _resources(draw)]}


def _neighbours(draw: Draw) -> Object:
    return {
        "hardPodAffinityWeight": draw.pick((0, 1, 50, 100)),
        "ignorePreferredTermsOfExistingPods": draw.chance(0.4),
    }


def _spread(draw: Draw) -> Object:
    if draw.chance(0.2):
        return {"defaultingType": "System"}
    made = [
        {
            "maxSkew": draw.whole(1, 3),
            "topologyKey": key,
            "whenUnsatisfiable": draw.pick(("DoNotSchedule", "ScheduleAnyway")),
        }
        for key in draw.some((ZONE, HOSTNAME, RACK))
    ]
    return {"defaultingType": "List", "defaultConstraints": made}


def _added(draw: Draw, nodes: list[str]) -> Object:
    added: Object = {}
    if draw.chance(0.6):
        term = {"matchExpressions": [node_requirement(draw, BOUNDS)]}
        added["requiredDuringSchedulingIgnoredDuringExecution"] = {"nodeSelectorTerms": [term]}
    if draw.chance(0.6):
        added["preferredDuringSchedulingIgnoredDuringExecution"] = [
            {
                "weight": draw.whole(1, 100),
                "preference": {
                    "matchExpressions": [node_requirement(draw, BOUNDS)],
                    "matchFields": [
                        {"key": "metadata.name", "operator": "NotIn", "values": [draw.pick(nodes)]}
                    ],
                },
            }
        ]
    return {"addedAffinity": added} if added else {}
