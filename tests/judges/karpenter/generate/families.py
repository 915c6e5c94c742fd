"""The families: each draws a whole cluster around one kind of rule."""

from collections.abc import Callable, Iterator
from typing import Final

from tests.judges.karpenter.generate.cluster import Drawn, cluster
from tests.judges.karpenter.generate.constraints import (
    REQUIRED,
    apart_from,
    expression,
    node_affinity,
    pod_affinity,
    selector,
    spread_constraints,
)
from tests.judges.karpenter.generate.daemons import daemon_set, daemons
from tests.judges.karpenter.generate.instance_types import MACHINES, catalogue
from tests.judges.karpenter.generate.node_pools import node_pools, template_of
from tests.judges.karpenter.generate.nodes import unlaunched
from tests.judges.karpenter.generate.pods import (
    DEFAULT_TOLERATIONS,
    alike,
    app_of,
    container,
    pending,
)
from tests.judges.karpenter.generate.volumes import volumes
from tests.judges.karpenter.generate.words import (
    APPS,
    ARCH,
    AWS,
    CAPACITY,
    POOL,
    TYPE,
    ZONES,
    condition,
    requirement,
    taint,
)
from tests.judges.kube_scheduler.generate.draw import HOSTNAME, ZONE, Draw, Object

IGNORE_PREFERENCES: Final = ["--preference-policy=Ignore"]


def limits(draw: Draw) -> Drawn:
    """Sizes of pods, limits and weights of NodePools."""
    gpus = draw.chance(0.3)
    types, pools = catalogue(draw, gpus=gpus), node_pools(draw, 1, 4, weighted=0.6)
    for each in pools:
        if draw.chance(0.7):
            choices: list[Object] = [
                {"cpu": draw.pick(["2", "4", "6", "10", "20"])},
                {"memory": draw.pick(["8Gi", "20Gi"])},
                {"cpu": "8", "memory": "16Gi"},
                {"nodes": draw.pick(["0", "1", "2"])},
                {"nvidia.com/gpu": "1"},
            ]
            each["spec"]["limits"] = draw.pick(choices)
    pods = pending(draw, 8, big=True)
    for group in alike(pods):
        if gpus and draw.chance(0.4):
            give(group, {"containers": [container(draw, big=True, gpus=True)]})
        if draw.chance(0.15):
            first = container(draw, big=True) | {"name": "first"}
            if draw.chance(0.4):
                first["restartPolicy"] = "Always"
            give(group, {"initContainers": [first]})
            for each in group:
                if draw.chance(0.3):
                    each["spec"]["overhead"] = {"cpu": "250m", "memory": "120Mi"}
    return cluster(draw, types, pools, pods)


def give(group: list[Object], spec: Object) -> None:
    """Change the spec of all pods of a group."""
    for each in group:
        each["spec"] |= spec


def taints(draw: Draw) -> Drawn:
    """Taints and tolerations, on new nodes and on nodes that are still starting."""
    types, pools = catalogue(draw, 3, 6), node_pools(draw, 1, 4)
    for each in pools:
        for field, chance in (("taints", 0.7), ("startupTaints", 0.4)):
            if draw.chance(chance):
                drawn = [taint(draw) for _ in range(draw.pick([1, 1, 2]))]
                unique = {(one["key"], one["effect"]): one for one in drawn}
                template_of(each)[field] = list(unique.values())
    pods = pending(draw)
    for group in alike(pods):
        tolerations = [toleration(draw) for _ in range(draw.pick([0, 1, 1, 2, 3]))]
        give(group, {"tolerations": tolerations + DEFAULT_TOLERATIONS})
    return cluster(draw, types, pools, pods, most_nodes=3)


def toleration(draw: Draw) -> Object:
    """Draw a toleration."""
    tolerated = taint(draw)
    drawn = {"key": tolerated["key"], "operator": "Exists"}
    if "value" in tolerated:
        drawn |= {"operator": "Equal", "value": tolerated["value"]}
    if draw.chance(0.6):
        drawn["effect"] = tolerated["effect"]
    return drawn


def affinity(draw: Draw) -> Drawn:
    """Node selectors and node affinity: required terms in turn, preferred ones given up in turn."""
    types, pools = catalogue(draw), node_pools(draw)
    pods = pending(draw)
    for group in alike(pods):
        spec: Object = {}
        if draw.chance(0.4):
            wanted = expression(draw)
            if wanted["operator"] == "In":
                spec["nodeSelector"] = {wanted["key"]: wanted["values"][0]}
        if terms := node_affinity(draw):
            spec["affinity"] = {"nodeAffinity": terms}
        give(group, spec)
    for each in pools:
        if draw.chance(0.3):
            custom = [
                requirement("team", "In", "a", "b"),
                requirement("team", "Exists"),
                requirement("disk", "In", "ssd"),
                requirement("team", "NotIn", "a"),
            ]
            template_of(each)["requirements"].append(draw.pick(custom))
    args = IGNORE_PREFERENCES if draw.chance(0.1) else []
    return cluster(draw, types, pools, pods, most_nodes=3, args=args)


def min_values(draw: Draw) -> Drawn:
    """NodePools that want a choice of instance types, families or zones."""
    types, pools = catalogue(draw, 3, 10), node_pools(draw)
    for each in pools:
        if draw.chance(0.8):
            want_choice(draw, template_of(each)["requirements"])
    args = ["--min-values-policy=BestEffort"] if draw.chance(0.35) else []
    pods = pending(draw, big=True)
    for group in alike(pods):
        if draw.chance(0.3):
            for each in group:
                wanted = [{ZONE: draw.pick(ZONES)}, {CAPACITY: "spot"}, {ARCH: "arm64"}]
                each["spec"]["nodeSelector"] = draw.pick(wanted)
    return cluster(draw, types, pools, pods, most_nodes=2, args=args)


def want_choice(draw: Draw, requirements: list[Object]) -> None:
    """Ask for several values of a label, unless the NodePool names too few itself."""
    family, category = f"{AWS}/instance-family", f"{AWS}/instance-category"
    key = draw.pick([TYPE, TYPE, family, category, ZONE])
    least = draw.pick([2, 2, 3, 4])
    stated = next((one for one in requirements if one["key"] == key), None)
    if stated is None:
        requirements.append(requirement(key, "Exists") | {"minValues": least})
    elif len(stated["values"]) >= least:
        stated["minValues"] = least


def spread(draw: Draw) -> Drawn:
    """Topology spread over zones, hosts, capacity types."""
    types, pools = catalogue(draw, 3, 6), node_pools(draw, 1, 2)
    pods = pending(draw, 6)
    for group in alike(pods):
        give(group, {"topologySpreadConstraints": spread_constraints(draw, app_of(group[0]))})
        for each in group:
            if draw.chance(0.3) and len(group) == 1:
                each["spec"]["nodeSelector"] = {ZONE: draw.pick(ZONES)}
    args = IGNORE_PREFERENCES if draw.chance(0.1) else []
    return cluster(draw, types, pools, pods, args=args)


def interpod(draw: Draw) -> Drawn:
    """Pod affinity and anti-affinity, towards running pods and among the pending."""
    types, pools = catalogue(draw, 3, 6), node_pools(draw, 1, 2)
    pods = pending(draw)
    for group in alike(pods):
        give(group, {"affinity": pod_affinity(draw, app_of(group[0]))})
    drawn = cluster(draw, types, pools, pods)
    for each in drawn.of_kind("Pod"):
        if "nodeName" in each["spec"] and draw.chance(0.3):
            app = draw.pick(APPS)
            each["spec"]["affinity"] = apart_from(app, draw.pick([HOSTNAME, ZONE]))
    return drawn


def reserved(draw: Draw) -> Drawn:
    """Capacity reservations: free, full, held back by another new node of the same pass."""
    types, pools = catalogue(draw, 2, 5), node_pools(draw, weighted=0.5)
    for each in pools:
        requirements = template_of(each)["requirements"]
        requirements[:] = [one for one in requirements if one["key"] != CAPACITY]
        if draw.chance(0.8):
            both = ["reserved", "on-demand"]
            allowed = draw.pick([["reserved"], both, both, [*both, "spot"], ["on-demand"]])
            requirements.append(requirement(CAPACITY, "In", *allowed))
    for i, machine in enumerate(types):
        if draw.chance(0.7):
            machine["offerings"].append(
                {
                    "zone": draw.pick(ZONES),
                    "capacityType": "reserved",
                    "price": round(MACHINES[machine["name"]].price / 1e7, 12),
                    "reservationID": f"cr-{i}",
                    "reservationCapacity": draw.pick([0, 0, 1, 1, 2]),
                }
            )
    pods = pending(draw, 6, big=True)
    for group in alike(pods):
        if draw.chance(0.3):
            for each in group:
                each["spec"]["nodeSelector"] = {ZONE: draw.pick(ZONES)}
        if draw.chance(0.5):
            give(group, {"affinity": apart_from(app_of(group[0]))})
    return cluster(draw, types, pools, pods, most_nodes=2)


MIXED: Final = [limits, taints, affinity, daemons, volumes]


def mix(draw: Draw) -> Drawn:
    """Parts of several families in one cluster, and pods that Karpenter doesn't look at."""
    drawn = draw.pick(MIXED)(draw)
    pools = drawn.of_kind("NodePool")
    if draw.chance(0.4):
        most = {"cpu": draw.pick(["4", "8", "12"])}
        draw.pick(pools)["spec"]["limits"] = most
    if draw.chance(0.3):
        taints = [taint(draw)]
        template_of(draw.pick(pools))["taints"] = taints
    if draw.chance(0.4):
        drawn.objects.append(daemon_set(draw, "mixed"))
    for each in drawn.of_kind("Pod"):
        if "nodeName" not in each["spec"]:
            add_spread(draw, each)
            set_aside(draw, each)
    for each in drawn.of_kind("NodeClaim"):
        if draw.chance(0.1):
            each["metadata"] |= {
                "deletionTimestamp": "2026-03-04T23:59:00Z",
                "finalizers": ["karpenter.sh/termination"],
            }
    if draw.chance(0.05):
        drawn.objects.append(unlaunched(draw.pick(pools)))
    return drawn


def add_spread(draw: Draw, pod: Object) -> None:
    """Spread some pods over hosts."""
    if draw.chance(0.25):
        pod["spec"]["topologySpreadConstraints"] = [
            {
                "maxSkew": 1,
                "topologyKey": HOSTNAME,
                "whenUnsatisfiable": draw.pick(["DoNotSchedule", "ScheduleAnyway"]),
                "labelSelector": selector(draw, app_of(pod)),
            }
        ]


def set_aside(draw: Draw, pod: Object) -> None:
    """Give some pods a reason for which Karpenter passes them over."""
    spec, status = pod["spec"], pod["status"]
    match draw.branch(0.04, 0.07, 0.10, 0.13, 0.16):
        case 0:
            status["conditions"] = []
        case 1:
            status["nominatedNodeName"] = "n0"
        case 2:
            spec["schedulingGates"] = [{"name": "hold"}]
            status["conditions"] = [condition("PodScheduled", "False", "SchedulingGated")]
        case 3:
            # The pods of a group have one affinity: it changes for all.
            terms = [{"matchExpressions": [requirement(POOL, "DoesNotExist")]}]
            nodes = spec.setdefault("affinity", {}).setdefault("nodeAffinity", {})
            nodes[REQUIRED] = {"nodeSelectorTerms": terms}
        case 4:
            spec["resourceClaims"] = [{"name": "gpu", "resourceClaimName": "gpu"}]


FAMILIES: Final[dict[str, Callable[[Draw], Drawn]]] = {
    "limits": limits,
    "taints": taints,
    "affinity": affinity,
    "minvalues": min_values,
    "spread": spread,
    "interpod": interpod,
    "volumes": volumes,
    "daemons": daemons,
    "reserved": reserved,
    "mix": mix,
}


def case(family: str, seed: str, number: int) -> Object:
    """Draw one case."""
    name = f"{family}/{seed}/{number}"
    objects, instance_types, args = FAMILIES[family](Draw(name))
    drawn = {"id": name, "objects": objects, "instanceTypes": instance_types}
    return drawn | ({"args": args} if args else {})


def cases(seed: str, count: int) -> Iterator[Object]:
    """Draw the first cases of a seed, from all families in turn."""
    names = list(FAMILIES)
    return (case(names[i % len(names)], seed, i // len(names)) for i in range(count))
