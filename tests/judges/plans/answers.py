"""What kschedx plans for a generated cluster. Each move is checked with plain arithmetic."""

import json
import re
import tempfile
from pathlib import Path

from tests.judges.plans.generate import Cluster, full_cluster, objects
from tests.questions import ask

KINDS_FOR_NODES = 4


def _first_fix(cluster: Cluster, code: str) -> dict | None:
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "cluster.json")
        file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects(cluster)}))
        question = "why", f"deploy/{cluster.workloads[-1].name}", "-f", str(file), "--complete"
        answer = ask(*question, "-o", "json")
    assert not answer.code, answer.err
    fixes = json.loads(answer.out)["explanations"][0]["fixes"]["items"]
    return next((fix for fix in fixes if {step["code"] for step in fix["steps"]} == {code}), None)


def planned_moves(seed: str) -> int | None:
    """Return the number of moves with which kschedx places all waiting pods; None without any."""
    cluster = full_cluster(seed)
    fix = _first_fix(cluster, "move-pods")
    if fix is None or fix["placedCount"] != fix["waitingCount"]:
        return None
    workloads = {each.name: each for each in cluster.workloads}
    for step in fix["steps"]:
        name, source, target = re.match(
            r"move \w+/(\w+)-\S+ from (\S+) to (\S+)", step["message"]
        ).groups()
        assert target in [host.name for host in cluster.hosts(workloads[name])], step["message"]
        workloads[name].nodes.remove(source)
        workloads[name].nodes.append(target)
    waiting = cluster.workloads[-1]
    for place in range(len(waiting.nodes)):
        waiting.nodes[place] = cluster.hosts(waiting)[0].name
    return len(fix["steps"])


def planned_nodes(seed: str) -> int | None:
    """Return the number of nodes that kschedx adds for the waiting pods of several workloads.

    Return None if the workload in question needs fewer, so that other pods keep waiting, or if no
    fix only adds nodes.
    """
    cluster = full_cluster(seed, KINDS_FOR_NODES)
    fix = _first_fix(cluster, "add-node")
    if fix is None:
        return None
    waiting = sum(each.nodes.count("") for each in cluster.workloads)
    assert fix["placedCount"] == fix["waitingCount"]
    is_for_all = fix["placedCount"] + fix["otherPlacedCount"] == waiting
    return sum(each["count"] for each in fix["addedNodes"]) if is_for_all else None
