"""For each operator, three of its pods and the order in which it replaces them."""

from typing import NamedTuple

from tests.replay.simulate import operators
from tests.replay.simulate.clusters import Raw

NODES = ("n1", "n2", "n3")


class Case(NamedTuple):
    target: str
    objects: list[Raw]
    """Three pods of 3 cpu, one on each of NODES."""
    order: list[str]
    field: str = "custom resource Ledger x"
    """Where the fix with a higher priority has to be made."""
    basis: str = "source"


CASES = [
    Case(
        "cluster/x",
        operators.cloudnative_pg("x", "3", *NODES, primary=2),
        ["x-3", "x-1", "x-2"],
        "spec.priorityClassName",
        "compared",
    ),
    Case(
        "kafka/x",
        operators.strimzi("x", "3", *NODES),
        ["x-brokers-0", "x-brokers-1", "x-brokers-2"],
        "spec.template.pod.priorityClassName",
    ),
    Case(
        "elasticsearch/x",
        operators.eck("x", "3", *NODES),
        ["x-es-data-2", "x-es-data-1", "x-es-data-0"],
        "spec.nodeSets[NAME].podTemplate.spec.priorityClassName",
        "compared",
    ),
    Case(
        "postgresql/x",
        operators.zalando("x", "3", *NODES),
        ["x-1", "x-2", "x-0"],
        "spec.podPriorityClassName",
        "compared",
    ),
    Case(
        "prometheus/x",
        operators.prometheus("x", "3", *NODES),
        ["prometheus-x-2", "prometheus-x-1", "prometheus-x-0"],
        "spec.priorityClassName",
        "compared",
    ),
    Case(
        "rabbitmqcluster/x",
        operators.rabbitmq("x", "3", *NODES),
        ["x-server-2", "x-server-1", "x-server-0"],
        "spec.override.statefulSet.spec.template.spec.priorityClassName",
        "compared",
    ),
    Case("ledger/x", operators.unlisted("x", "3", *NODES), ["x-2", "x-1", "x-0"], basis="assumed"),
]
