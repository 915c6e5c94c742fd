"""Labels, and selectors over them."""

from typing import Final

from tests.judges.kube_scheduler.generate.draw import Draw, Object

NAMESPACES: Final = ("default", "shop", "kube-system")
CROWDED: Final = ("default", "default", "default", *NAMESPACES)
"""Where pods are: most share a namespace."""
BOUNDS: Final = ("3", "6", "0", "07")
POD_LABELS: Final = {
    "app": ("web", "web", "web", "db"),
    "tier": ("front", "front", "back", ""),
    "pod-template-hash": ("5d4f8c7b9", "7c96dd5c4b"),
    "app.kubernetes.io/version": ("1", "2"),
}
NAMESPACE_LABELS: Final = {"team": ("red", "blue"), "env": ("prod", "test", "")}
NODE_LABELS: Final = {
    "disk": ("ssd", "hdd", ""),
    "generation": ("3", "7", "12", "07", "next"),
    "node.kubernetes.io/instance-type": ("m5.large", "m5.xlarge"),
    "kubernetes.io/arch": ("amd64", "arm64"),
}
HOSTNAME: Final = "kubernetes.io/hostname"
ZONE: Final = "topology.kubernetes.io/zone"
REGION: Final = "topology.kubernetes.io/region"
OLD_ZONE: Final = "failure-domain.beta.kubernetes.io/zone"
OLD_REGION: Final = "failure-domain.beta.kubernetes.io/region"
RACK: Final = "example.com/rack"
ZONES: Final = ("eu-west-1a", "eu-west-1b", "eu-west-1c")
TOPOLOGIES: Final = (ZONE, ZONE, HOSTNAME, HOSTNAME, RACK, REGION, "disk", "example.com/missing")

Vocabulary = dict[str, tuple[str, ...]]


def labels(draw: Draw, words: Vocabulary, probability: float = 0.7) -> dict[str, str]:
    return {key: draw.pick(values) for key, values in words.items() if draw.chance(probability)}


def requirement(draw: Draw, words: Vocabulary) -> Object:
    """One matchExpressions entry of a label selector."""
    key = draw.pick([*words, "absent"])
    operator = draw.pick(("In", "In", "NotIn", "NotIn", "Exists", "DoesNotExist"))
    if operator in ("In", "NotIn"):
        values = draw.sample([*words.get(key, ("x",)), "other"], draw.whole(1, 2))
        return {"key": key, "operator": operator, "values": values}
    return {"key": key, "operator": operator}


def selector(draw: Draw, words: Vocabulary, its: dict[str, str] | None = None) -> Object:
    """A label selector, mostly of the labels that its pod has; an empty one now and then."""
    made: Object = {}
    if its and draw.chance(0.6):
        key = draw.pick(sorted(its))
        made["matchLabels"] = {key: its[key]}
    elif draw.chance(0.7):
        key = draw.pick(list(words))
        made["matchLabels"] = {key: draw.pick(words[key])}
    if draw.chance(0.3):
        made["matchExpressions"] = [requirement(draw, words) for _ in range(draw.whole(1, 2))]
    return made


def node_requirement(draw: Draw, bounds: tuple[str, ...] = (*BOUNDS, "next")) -> Object:
    """One matchExpressions entry of a node selector term; a pod may compare with no number."""
    words: Vocabulary = {**NODE_LABELS, ZONE: ZONES}
    operator = draw.pick(("In", "In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt"))
    if operator in ("Gt", "Lt"):
        key = draw.pick(("generation", "generation", "disk"))
        return {"key": key, "operator": operator, "values": [draw.pick(bounds)]}
    key = draw.pick([*words, "absent"])
    if operator in ("In", "NotIn"):
        values = draw.sample(words.get(key, ("x", "y")), draw.whole(1, 2))
        return {"key": key, "operator": operator, "values": values}
    return {"key": key, "operator": operator}


def node_term(draw: Draw, nodes: list[str]) -> Object:
    """A node selector term; one without requirements matches nothing."""
    term: Object = {}
    if draw.chance(0.8):
        term["matchExpressions"] = [node_requirement(draw) for _ in range(draw.whole(1, 2))]
    if draw.chance(0.25):
        term["matchFields"] = [
            {
                "key": "metadata.name",
                "operator": draw.pick(("In", "In", "In", "NotIn")),
                "values": [draw.pick([*nodes, "gone"])],
            }
            for _ in range(draw.pick((1, 1, 2)))
        ]
    return term
