"""Draws upgrades of an Elasticsearch, and compares their order with that of `simulate-upgrade`."""

from itertools import groupby
from random import Random
from typing import Final

from kschedx.model.cluster.clock import Timing
from tests.judges.live.control_plane import Raw
from tests.replay.simulate import operators
from tests.replay.simulate.clusters import cluster, node

_ROLES: Final = {
    "data": ["data"],
    "content": ["data_content", "ingest"],
    "hot": ["data_hot", "data_content"],
    "warm": ["data_warm"],
    "cold": ["data_cold"],
    "frozen": ["data_frozen"],
    "ingest": ["ingest", "transform"],
    "ml": ["ml", "remote_cluster_client"],
}
_MASTERS: Final = (["master"], ["master", "data", "ingest"], ["master", "data_hot"])
_TIMING: Final = {"GoneSeconds": 31, "StartSeconds": int(Timing().start_seconds)}
"""The assumed times from a deletion to the new pod, and from then until it is Ready."""


def draw_upgrade(seed: str) -> Raw:
    """Return a cluster with masters and up to three more node sets, and a restart or upgrade."""
    draw = Random(seed)
    sets = {name: _ROLES[name] for name in draw.sample(sorted(_ROLES), draw.randint(0, 3))}
    sets[draw.choice(("all", "main"))] = draw.choice(_MASTERS)
    pods = [
        {"Name": f"x-es-{name}-{n}", "Set": f"x-es-{name}", "Roles": roles}
        for name, roles in sorted(sets.items())
        for n in range(draw.randint(1, 4))
    ]
    limit, version = draw.choice((1, 1, 2, 3, -1)), draw.choice(("9.1.0", "9.2.0"))
    return {"From": "9.1.0", "To": version, "MaxUnavailable": limit, "Pods": pods} | _TIMING


def real_rounds(record: Raw) -> list[list[str]]:
    return [sorted(names) for names in record["Rounds"]]


def simulated_rounds(record: Raw) -> list[list[str]]:
    """Return the names of the pods that are deleted together, from the first to the last."""
    budget = {"changeBudget": {"maxUnavailable": record["MaxUnavailable"]}}
    spec = {"version": record["From"], "updateStrategy": budget}
    items = [
        node("a", "64"),
        operators.resource(f"{operators.ECK}/v1", "Elasticsearch", "x", **spec),
    ]
    for name, group in groupby(record["Pods"], lambda pod: pod["Set"].removeprefix("x-es-")):
        real = list(group)
        owner, *pods = operators.eck("x", "1", *"a" * len(real), node_set=name, roles="")
        for part in (owner["spec"]["template"], *pods):
            part["metadata"]["labels"] |= real[0]["Labels"] | {f"{operators.ECK}/cluster-name": "x"}
            part["spec"]["containers"][0]["image"] = f"elasticsearch:{record['From']}"
        items += (owner, *pods)
    change = (
        {"images": [("", f"elasticsearch:{record['To']}")]}
        if record["To"] != record["From"]
        else {}
    )
    timeline = operators.upgrade(cluster(*items), "elasticsearch/x", **change).worst.timeline
    deleted = groupby(
        (entry for entry in timeline if entry.event == "deleted"), lambda entry: entry.at_seconds
    )
    return [sorted(event.pod.partition("/")[2] for event in events) for _, events in deleted]
