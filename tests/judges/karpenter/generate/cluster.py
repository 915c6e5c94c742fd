"""A whole cluster: what the families share."""

from typing import NamedTuple

from tests.judges.karpenter.generate.nodes import fleet
from tests.judges.karpenter.generate.pods import running
from tests.judges.kube_scheduler.generate.draw import Draw, Object, names_of


class Drawn(NamedTuple):
    """A cluster, what the cloud sells, and Karpenter's flags."""

    objects: list[Object]
    instance_types: list[Object]
    args: list[str]

    def of_kind(self, kind: str) -> list[Object]:
        """List the objects of a kind."""
        return of_kind(kind, self.objects)


def of_kind(kind: str, objects: list[Object]) -> list[Object]:
    """List the objects of a kind."""
    return [one for one in objects if one["kind"] == kind]


def cluster(
    draw: Draw,
    types: list[Object],
    pools: list[Object],
    pods: list[Object],
    *,
    most_nodes: int = 4,
    args: list[str] | None = None,
) -> Drawn:
    """Draw the nodes, and what runs on them, around NodePools and pending pods."""
    nodes = fleet(draw, pools, types, most_nodes)
    others = running(draw, names_of(of_kind("Node", nodes)))
    return Drawn([*pools, *nodes, *others, *pods], types, args or [])
