"""The explanations of pods whose owners are custom resources."""

from typing import Any

from kschedx.model.api.pod import Pod
from kschedx.output.reports.explanation import Explanation
from tests.builders import replay
from tests.lines import row_lines
from tests.replay.simulate.clusters import Raw, cluster, node
from tests.replay.simulate.custom_workloads import leader_worker_set


def group(*conditions: str, **more: Any) -> list[Raw]:
    """LeaderWorkerSet web, changed since its creation, whose only worker waits."""
    objects = leader_worker_set("1", ("n1", ""), **more)
    objects[0]["metadata"]["generation"] = 2
    objects[0]["status"] = {"conditions": [{"type": c, "status": "True"} for c in conditions]}
    return objects


def explained(objects: list[Raw], *nodes: Raw, **spec: Any) -> Explanation:
    """Explain the waiting pod, after `spec` is added to it alone."""
    waiting = next(o for o in objects if o["kind"] == "Pod" and not o["spec"].get("nodeName"))
    waiting["spec"] = {**waiting["spec"], **spec}
    held = cluster(objects, *(nodes or [node("n1")]))
    pod = held.all(Pod)[f"default/{waiting['metadata']['name']}"]
    return replay(held).explain(pod, with_fixes=True)


def said(answer: Explanation) -> str:
    return " ".join((*row_lines(answer.diagnosis), *(fix.text for fix in answer.fixes.items)))
