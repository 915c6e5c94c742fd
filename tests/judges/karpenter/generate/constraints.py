"""Where pods want to run: node affinity, spread, affinity to other pods."""

from typing import Final

from tests.judges.karpenter.generate.words import (
    APPS,
    ARCH,
    AWS,
    CAPACITY,
    POOL,
    TYPE,
    ZONES,
    requirement,
)
from tests.judges.kube_scheduler.generate.draw import HOSTNAME, ZONE, Draw, Object

REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution"
PREFERRED: Final = "preferredDuringSchedulingIgnoredDuringExecution"
CPUS: Final = f"{AWS}/instance-cpu"
KEYS: Final[list[tuple[str, list[str]]]] = [
    (ZONE, [*ZONES, "use1-z"]),
    (CAPACITY, ["spot", "on-demand"]),
    (TYPE, ["m5.large", "m5.xlarge", "c5.large", "x9.mega"]),
    (ARCH, ["amd64", "arm64"]),
    (f"{AWS}/instance-family", ["m5", "c5", "m6g"]),
    ("team", ["a", "b"]),
    ("team", ["a", "b"]),
    ("disk", ["ssd"]),
    ("zone", ZONES),
    (CPUS, ["2", "3", "8"]),
    (POOL, ["default", "batch"]),
]


def expression(draw: Draw) -> Object:
    """Draw a requirement on a node's labels."""
    key, values = draw.pick(KEYS)
    if key == CPUS:
        return requirement(key, draw.pick(["Gt", "Lt"]), draw.pick(values))
    operator = draw.pick(["In", "In", "In", "NotIn", "Exists", "DoesNotExist"])
    if key == POOL and operator == "DoesNotExist":  # Karpenter looks at no such pod
        operator = "In"
    if operator not in ("In", "NotIn"):
        return requirement(key, operator)
    return requirement(key, operator, *draw.sample(values, draw.whole(1, min(2, len(values)))))


def node_affinity(draw: Draw) -> Object:
    """Draw required terms, of which one must hold, and preferred ones."""
    drawn: Object = {}
    if draw.chance(0.6):
        terms = [
            {"matchExpressions": [expression(draw) for _ in range(draw.pick([1, 1, 2]))]}
            for _ in range(draw.pick([1, 1, 2, 3]))
        ]
        drawn[REQUIRED] = {"nodeSelectorTerms": terms}
    if draw.chance(0.5):
        drawn[PREFERRED] = [
            {"weight": weight, "preference": {"matchExpressions": [expression(draw)]}}
            for weight in draw.sample([1, 20, 50, 100], draw.pick([1, 2, 3]))
        ]
    if REQUIRED in drawn:
        first = drawn[REQUIRED]["nodeSelectorTerms"][0]
        if draw.chance(0.04):
            first["matchFields"] = [requirement("metadata.name", "In", "n0")]
        if draw.chance(0.04):
            first["matchExpressions"].append(requirement("karpenter.sh/custom", "Exists"))
    return drawn


def selector(draw: Draw, app: str) -> Object:
    """Draw whose pods count: mostly the pod's own application."""
    return {"matchLabels": {"app": app if draw.chance(0.85) else draw.pick(APPS)}}


def spread_constraints(draw: Draw, app: str) -> list[Object]:
    """Draw topology spread constraints."""
    drawn = {}
    for _ in range(draw.pick([1, 1, 1, 2])):
        constraint = {
            "maxSkew": draw.pick([1, 1, 2]),
            "topologyKey": draw.pick([ZONE, ZONE, HOSTNAME, CAPACITY, "rack"]),
            "whenUnsatisfiable": draw.pick(["DoNotSchedule", "DoNotSchedule", "ScheduleAnyway"]),
            "labelSelector": selector(draw, app),
        }
        key = constraint["topologyKey"], constraint["whenUnsatisfiable"]
        if key[1] == "DoNotSchedule" and draw.chance(0.2):
            constraint["minDomains"] = draw.pick([2, 3, 4])
        for policy in ("nodeTaintsPolicy", "nodeAffinityPolicy"):
            if draw.chance(0.2):
                constraint[policy] = draw.pick(["Honor", "Ignore"])
        drawn[key] = constraint
    return list(drawn.values())


def pod_affinity(draw: Draw, app: str) -> Object:
    """Draw affinity to other pods, or anti-affinity, or both."""
    drawn: Object = {}
    for kind in draw.sample(["podAffinity", "podAntiAffinity"], draw.pick([1, 1, 2])):
        if draw.chance(0.7):
            drawn[kind] = {REQUIRED: [pod_term(draw, app)]}
        else:
            drawn[kind] = {
                PREFERRED: [
                    {"weight": weight, "podAffinityTerm": pod_term(draw, app)}
                    for weight in draw.sample([1, 50, 100], draw.pick([1, 2]))
                ]
            }
    return drawn


def pod_term(draw: Draw, app: str) -> Object:
    """Draw which pods, and how near."""
    near = selector(draw, app)
    return {"labelSelector": near, "topologyKey": draw.pick([HOSTNAME, HOSTNAME, ZONE])}


def apart_from(app: str, topology: str = HOSTNAME) -> Object:
    """Make the affinity of a pod that shares no node, or no zone, with an application."""
    term = {"labelSelector": {"matchLabels": {"app": app}}, "topologyKey": topology}
    return {"podAntiAffinity": {REQUIRED: [term]}}
