"""Follows the fixes for random pods: `python -m tests.judges.fixes.random_clusters COUNT SEED`.

The clusters are those of the scheduler's judge, with what advice has to respect: workloads that own
the pods, disruption budgets, and DaemonSets whose pods a new node gets first.
"""

import itertools
import json
import random
import sys
from collections.abc import Iterator, Sequence

import msgspec

from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.model.api.release import Release
from kschedx.output.render.json import render_json
from tests.builders import setup
from tests.conformance.replay import replay_line
from tests.judges.fixes.follow import CannotFollowError, Object, follow
from tests.judges.kube_scheduler.generate.cases import case
from tests.judges.kube_scheduler.generate.families import FAMILIES
from tests.loading import snapshot_from_objects

RELEASE = Release(35)
KINDS = ("resources", "nodeaffinity", "taints", "ports", "interpod", "topology", "volumes", "mix")
OWNERS = ("Deployment", "StatefulSet", "Parallel", "ReplicaSet", "")


def scheduler(pod: str, objects: Sequence[Object]) -> Object:
    line = json.dumps({"id": pod, "pod": pod, "objects": objects})
    return replay_line(line.encode(), "1.35")


def enriched(objects: list[Object], draw: random.Random) -> list[Object]:
    """The objects, with workloads, budgets and a DaemonSet."""
    more: list[Object] = []
    for item in objects:
        if item["kind"] == "Pod" and not item["metadata"].get("ownerReferences"):
            more += _owned(item, draw.choice(OWNERS))
    pods = [item for item in objects if item["kind"] == "Pod"]
    for number, pod in enumerate(draw.sample(pods, min(2, len(pods)))):
        labels = pod["metadata"].get("labels")
        if labels:
            more.append(_budget(f"budget-{number}", pod, labels, draw.randrange(2)))
    if draw.random() < 0.5:
        more.append(_agent(draw.choice(("100m", "500m"))))
    return [*objects, *more]


def _owned(pod: Object, kind: str) -> Iterator[Object]:
    """The workloads above a pod, whose template is the pod's spec."""
    if not kind:
        return
    metadata, name = pod["metadata"], pod["metadata"]["name"]
    metadata.setdefault("labels", {})
    template = {"metadata": {"labels": metadata["labels"]}, "spec": _template(pod["spec"])}
    management = "Parallel" if kind == "Parallel" else "OrderedReady"
    kinds = {"Deployment": ["Deployment", "ReplicaSet"], "Parallel": ["StatefulSet"]}
    above = None
    for each in kinds.get(kind, [kind]):
        owner_metadata: Object = {
            "name": f"{name}-owner",
            "namespace": metadata["namespace"],
            "uid": name,
        }
        if above is not None:
            owner_metadata["ownerReferences"] = [above]
        spec = {"replicas": 1, "template": template, "selector": {}}
        if each == "StatefulSet":
            spec["podManagementPolicy"] = management
        yield {"apiVersion": "apps/v1", "kind": each, "metadata": owner_metadata, "spec": spec}
        above = {"kind": each, "name": owner_metadata["name"], "uid": name, "controller": True}
    metadata["ownerReferences"] = [above]


def _template(spec: Object) -> Object:
    """Without what the API server adds to a pod."""
    added = ("nodeName", "priority", "preemptionPolicy")
    copied: Object = json.loads(json.dumps({k: v for k, v in spec.items() if k not in added}))
    return copied


def _budget(name: str, pod: Object, labels: Object, allowed: int) -> Object:
    return {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {"name": name, "namespace": pod["metadata"]["namespace"], "uid": name},
        "spec": {"selector": {"matchLabels": labels}, "maxUnavailable": 1},
        "status": {"disruptionsAllowed": allowed},
    }


def _agent(cpu: str) -> Object:
    containers = [{"name": "agent", "resources": {"requests": {"cpu": cpu}}}]
    template = {"metadata": {"labels": {"app": "agent"}}, "spec": {"containers": containers}}
    return {
        "apiVersion": "apps/v1",
        "kind": "DaemonSet",
        "metadata": {"name": "agent", "namespace": "kube-system", "uid": "agent"},
        "spec": {"template": template, "selector": {}},
    }


def useless(seed: str) -> Iterator[list[str]]:
    """For each Pending pod, the fixes that do not work or silently leave a pod without a node."""
    for number in itertools.count():
        for family in KINDS:
            made = case(family, FAMILIES[family], seed, number)
            draw = random.Random(f"{seed}-{family}-{number}")
            objects = enriched(made["objects"], draw)
            raw = [msgspec.Raw(json.dumps(item).encode()) for item in objects]
            snapshot = snapshot_from_objects(raw, RELEASE)
            question = WhyQuestion(made["pod"], with_fixes=True)
            report = json.loads(render_json(why(snapshot, question, setup(RELEASE))))
            fixes = report["explanations"][0]["fixes"]
            if fixes is None:
                continue
            yield [
                f"{made['id']}: {fix['message']} -> {problem}"
                for fix in fixes["items"]
                if (problem := _problem(objects, made["pod"], fix))
            ]


def _problem(objects: Sequence[Object], pod: str, fix: Object) -> str:
    try:
        followed = follow(scheduler, objects, pod, fix)
    except CannotFollowError as error:
        return str(error)
    return followed.result if followed.works is False else ""


def main(arguments: Sequence[str]) -> int:
    """Exit status 1 if a fix does not work."""
    count, seed = int(arguments[0]), arguments[1]
    problems = [line for lines in itertools.islice(useless(seed), count) for line in lines]
    sys.stdout.writelines(f"{line}\n" for line in problems)
    sys.stdout.write(f"{count} Pending pods, {len(problems)} fixes that do not work\n")
    return 1 if problems else 0


if __name__ == "__main__":
    raise SystemExit(main(sys.argv[1:]))
