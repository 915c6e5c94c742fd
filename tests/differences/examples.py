"""The command lines for the cases that their tests ask in Python, without a command line."""

import json
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import msgspec

from tests.cases.clusters import cluster_file
from tests.cases.expected import EXPECTED
from tests.output.render.small_clusters import CLUSTERS, SPREAD_OVER_THREE_NODES, THREE_NODES

EXAMPLES = {
    "devices": ("why", "why ml/training"),
    "gang": ("queues", "why vcjob/train", "why queue/research"),
    "pending": (
        "why",
        "why prod/api-7",
        "why prod/api-7 --nodes",
        "why prod/api-7 --node worker-2",
        "why prod/api-2",
        "why nightly-x7c2v",
        "why sts/api",
        "why job/pretrain",
    ),
    "spread": ("why", "why deploy/front", "why analytics-0"),
    "volumes": ("why", "why shop/db-1", "why import-5x2kd"),
}
"""The questions about each bundled example."""
VARIANTS = {
    "r04-larger-than-any-node": "why --k8s-version 1.33",
    "e01-budget-before-priority": "preempt",
}
"""The second questions about cases of tests/fixtures/cases."""
_API_VERSIONS = {"Node": "v1", "Pod": "v1", "PodDisruptionBudget": "policy/v1"}


def example_questions(folder: Path) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yield the name and the arguments of each question, and write its cluster to `folder`."""
    for example, commands in EXAMPLES.items():
        for command in commands:
            yield f"examples/{example}/{command}", (*command.split(), "-f", f"example:{example}")
    for case, command in VARIANTS.items():
        cluster = "-f", str(cluster_file(case)), "--complete"
        yield f"variants/{case}", (*command.split(), EXPECTED[case].pod, *cluster)
    for name, objects in CLUSTERS.items():
        cluster = _saved(folder / f"{name}.json", list(map(_manifest_of, objects)))
        yield f"score/{name}", ("score", "wanted", *cluster)
        yield f"preempt/{name}", ("preempt", "wanted", *cluster)
    cluster = _saved(folder / "three-nodes.json", SPREAD_OVER_THREE_NODES)
    yield "drain/drain", ("simulate-drain", THREE_NODES[0], *cluster)
    nodes = ",".join(THREE_NODES)
    yield "drain/upgrade", ("simulate-upgrade", "--nodes", nodes, "--like", "gke", *cluster)


def _manifest_of(item: Any) -> dict[str, Any]:
    kind = type(item).__name__
    return msgspec.to_builtins(item) | {"apiVersion": _API_VERSIONS[kind], "kind": kind}


def _saved(file: Path, manifests: Sequence[Any]) -> tuple[str, ...]:
    """Write a cluster as a plain list, which any commit reads. Return the options that read it."""
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests}))
    return "-f", str(file), "--complete"
