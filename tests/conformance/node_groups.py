"""Would a new node of a group take the pod? Compares the answers with the real kube-scheduler's.

`python -m tests.conformance.node_groups CASES VERDICTS [RECORD]`;
tests/judges/kube_scheduler/blank_node.py makes the cases. RECORD keeps them with what the scheduler
said of the new node.
"""

import gzip
import json
import sys
from pathlib import Path
from typing import Any

import msgspec

from kschedx.model.api.release import parse_release
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.autoscalers.cluster_autoscaler.answers import NodeGroupAnswers
from kschedx.replay.autoscalers.scale_up import ScaleUp
from kschedx.replay.schedulers.kube.configuration import KubeConfiguration, parse_configuration
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from tests.judges.kube_scheduler.blank_node import BLANK
from tests.loading import snapshot_from_objects

Object = dict[str, Any]
RELEASE = "1.35.4"


def answer(case: Object) -> ScaleUp:
    """What kschedx says, without a look at the new node."""
    release = parse_release(RELEASE)
    objects = [msgspec.json.encode(item) for item in case["objects"] if not _of_blank(item)]
    cluster = ClusterView.of(snapshot_from_objects(objects, release), Accounting.of(release))
    pod = cluster.find_pod(case["pod"])
    assert pod is not None
    config = case.get("config")
    configuration = KubeConfiguration() if config is None else parse_configuration(config)
    scheduler = KubeScheduler(release, configuration)
    return NodeGroupAnswers(cluster, scheduler).predict_scale_up(pod.pod)


def _of_blank(item: Object) -> bool:
    name: str = item["metadata"]["name"]
    return name.startswith(BLANK)


def fits(verdict: Object) -> bool:
    """Whether the scheduler would put the pod on the new node."""
    return any(
        result["code"] == "Success"
        for name, result in (verdict.get("nodes") or {}).items()
        if name.startswith(BLANK)
    )


def main() -> int:
    """Print the cases that differ, and how many do."""
    cases, verdicts = (Path(path).read_text().splitlines() for path in sys.argv[1:3])
    kept, failed = [], 0
    for case, verdict in zip(map(json.loads, cases), map(json.loads, verdicts), strict=True):
        if verdict.get("error") or verdict.get("preEnqueue"):
            continue
        found = answer(case)
        if found.pod_ignored_reason:
            continue
        kept.append({**case, "fits": fits(verdict)})
        if (found.expected_node is not None) != fits(verdict):
            failed += 1
            print(
                f"--- {case['id']}: wanted {fits(verdict)}",
                found.group_answers,
                verdict.get("nodes"),
            )
    if len(sys.argv) > 3:
        text = "".join(json.dumps(line, separators=(",", ":")) + "\n" for line in kept)
        Path(sys.argv[3]).write_bytes(gzip.compress(text.encode(), mtime=0))
    yes = sum(fitting["fits"] for fitting in kept)
    print(f"{len(kept) - failed} passed, {failed} failed ({yes} fit the new node)")
    return 1 if failed else 0


if __name__ == "__main__":
    raise SystemExit(main())
