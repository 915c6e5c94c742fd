"""What differs between kschedx and a record of the real controllers. No cluster is needed."""

from __future__ import annotations

import json
import shlex
from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import chain
from operator import itemgetter
from random import Random
from typing import Any, Final

from kschedx.advice.edits.edit import PodEdit
from kschedx.advice.fix import Fix
from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.changes.deploy.manifests.planning import plan_apply
from kschedx.changes.deploy.manifests.simulated import ManifestApply
from kschedx.input.files.manifests import parse_manifests
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import to_nano
from kschedx.model.api.release import Release, parse_release
from kschedx.model.api.workloads.leaderworkerset import GROUP_KEY_LABEL, WORKER_INDEX_LABEL
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from kschedx.replay.simulate.orders import Choices, explore
from kschedx.replay.simulate.outcome import Outcome
from tests.advice.kubectl import operations_of
from tests.builders import control_plane, setup
from tests.conformance.rollouts import STAND_IN, end_of, every_order, rollout_of
from tests.judges.live.compare_rollouts import differences, distance
from tests.judges.live.control_plane import Raw
from tests.judges.workloads.generate import EXCLUSIVE, templates_of
from tests.loading import snapshot_from_objects

MAX_ORDERS: Final = 100
_TIMINGS: Final = (STAND_IN, replace(STAND_IN, start_seconds=1))
"""In a busy batch, a new pod may become Ready before or after a deleted one is gone."""
_RULES: Final = ("nodeSelector", "affinity", "topologySpreadConstraints", "priorityClassName")


def _release(record: Raw) -> Release:
    return parse_release(record["version"], record.get("gates", {}))


def _snapshot(record: Raw, items: Iterable[Raw]) -> Snapshot:
    return snapshot_from_objects((json.dumps(item).encode() for item in items), _release(record))


def _pods(record: Raw, items: Iterable[Raw]) -> list[Pod]:
    return list(
        _snapshot(record, (item for item in items if item["kind"] == "Pod")).all(Pod).values()
    )


def wrong_outcome(record: Raw, *, completed: bool) -> str:
    """Compare the real end with the few orders that decide the outcome of `simulate-upgrade`."""
    rollout = rollout_of(record, record["version"], record["gates"])
    for order in ("worst", "both"):  # the first order is always one of the two that are reported
        explored = explore(rollout.simulate, order)
        if completed in (explored.worst.complete, explored.best.complete):
            return ""
    return f"the answer is not at-risk, and wrong: completed is {completed}"


def rollout_differences(record: Raw) -> list[str]:
    """Compare the end with that of each simulated order, until one is the same.

    Besides what `differences` compares, the same pods must have survived, as after an update in
    place.
    """
    first = {item["metadata"]["uid"] for item in record["before"]["items"]}

    def state(name: str, uid: str, node: str, image: str, *, ready: bool) -> Raw:
        return {
            "pod": name,
            "node": node,
            "image": image + (" kept" if uid in first else ""),
            "ready": ready,
        }

    web, pods = record["after"][0], _pods(record, record["after"])
    counts = {web["status"].get(key, 0) for key in ("replicas", "updatedReplicas", "readyReplicas")}
    real = record | {
        "all_updated_and_ready": counts == {web["spec"]["replicas"]},
        "placed_after": [
            state(
                p.name, p.metadata.uid, p.spec.node_name, p.spec.containers[0].image, ready=p.ready
            )
            for p in pods
        ],
    }
    if wrong := wrong_outcome(record, completed=real["all_updated_and_ready"]):
        return [wrong]
    tried: list[tuple[int, Choices, list[str]]] = []
    for timing in _TIMINGS:
        rollout, start = rollout_of(record, record["version"], record["gates"], timing), len(tried)
        for choices in chain(every_order(MAX_ORDERS), _near_the_closest(tried, start)):
            end = end_of(record, rollout.simulate(choices))
            end["pods"] = [
                state(p["pod"], p["uid"], p["node"], p["image"], ready=p["ready"])
                for p in end["pods"]
            ]
            if not (found := differences(real, end)):
                return []
            tried.append((distance(real, end), choices, found))
    return min(tried, key=itemgetter(0))[2]


def _near_the_closest(tried: list[tuple[int, Choices, list[str]]], start: int) -> Iterator[Choices]:
    """Yield orders that differ from the closest one so far in one choice, from it on, or in all.

    A rollout can have more ends than the first orders reach.
    """
    random = Random(0)
    for _ in range(3 * MAX_ORDERS):
        closest = min(reversed(tried[start:]), key=itemgetter(0))[1]
        if not closest.made:
            return
        made, number = list(closest.made), random.randrange(len(closest.made))
        made[number] = (made[number] + random.randint(1, 3)) % closest.option_counts[number]
        kept = made[: random.choice((None, number + 1, 0))]
        yield Choices(tuple(kept), random_state=random.randrange(1, 2**31 - 1))


def _fields(pod: Pod, record: Raw) -> str:
    """Return all that decides where a pod may run, except what depends on its group or leader."""
    spec = as_document(pod.spec)
    fields: dict[str, Any] = {key: spec[key] for key in _RULES if spec.get(key)}
    fields["tolerations"] = sorted(
        json.dumps(toleration, sort_keys=True) for toleration in spec.get("tolerations", ())
    )
    for container in (*pod.spec.init_containers, *pod.spec.containers):
        sides = (
            container.resources.limits | container.resources.requests,
            container.resources.limits,
        )
        fields[container.name] = (
            container.restartable,
            [{name: to_nano(side[name]) for name in side} for side in sides],
        )
    if (
        key := record["manifest"]["metadata"]["annotations"].get(EXCLUSIVE)
    ) in pod.spec.node_selector:
        fields["nodeSelector"] = {**fields["nodeSelector"], key: "that of the leader"}
    text = json.dumps(fields, sort_keys=True)
    return text.replace(json.dumps(pod.labels.get(GROUP_KEY_LABEL, "group")), '"group"')


def derived_differences(record: Raw) -> list[str]:
    """Compare the pods that `check` derives from the manifest with those of the real controller."""
    items, release = record["before"]["items"], _release(record)
    empty = _snapshot(record, (item for item in items if "namespace" not in item["metadata"]))
    change = ManifestChange(parse_manifests(json.dumps(record["manifest"]), record["id"]))
    plane = control_plane(KubeScheduler(release))
    applied = ManifestApply.of(plan_apply(change, empty, release), plane).simulate()
    derived = Counter(_fields(live.pod, record) for live in applied.world.store.pods.values())
    real = Counter(_fields(pod, record) for pod in _pods(record, items))
    return [
        *(f"only real: {fact}" for fact in real - derived),
        *(f"only derived: {fact}" for fact in derived - real),
    ]


def _effect(command: str) -> object:
    """Return what is equal for a JSON patch and the merge patch that sets the same fields."""
    words = shlex.split(command)
    if words[:2] != ["kubectl", "patch"] or words[-2] != "-p":
        return command
    changes = operations_of(words)
    return words[:-3], [(e["path"], e["op"] == "remove", e.get("value")) for e in changes]


def fix_of(record: Raw) -> tuple[Pod, Fix] | None:
    """Return a Pending pod, and one of its fixes whose commands change the workload."""
    pod = next(
        (member for member in _pods(record, record["before"]["items"]) if member.pending), None
    )
    if pod is None:
        return None
    question = WhyQuestion(pod.key, with_fixes=True, all_fixes=True)
    report = why(_snapshot(record, record["before"]["items"]), question, setup(_release(record)))
    found = report.explanations[0].fixes
    fixes = [
        fix
        for fix in (found.items if found else ())
        if all(step.command for step in fix.steps)
        and any(step.target and step.target.name == "web" for step in fix.steps)
    ]
    if "commands" in record:
        recorded = [*map(_effect, record["commands"])]
        fixes = [fix for fix in fixes if [_effect(s.command) for s in fix.steps] == recorded]
    return (pod, Random(record["id"]).choice(fixes)) if fixes else None


def patch_differences(record: Raw) -> Iterator[str]:
    """Compare the real pods after the commands of a fix with what the fix has promised."""
    if (found := fix_of(record)) is None:
        yield from ["these commands are no longer printed"] if record["commands"] else ()
        return
    waiting, fix = found
    has_two = len(templates_of(record["manifest"]["spec"])) > 1

    def role(pod: Pod) -> bool:
        return pod.labels.get(WORKER_INDEX_LABEL) == "0"

    expected = {}
    for pod in _pods(record, record["before"]["items"]):
        edits = [
            pod_edit
            for pod_edit in fix.edits
            if isinstance(pod_edit, PodEdit) and (role(pod) == role(waiting) or not has_two)
        ]
        changed = pod
        for edit in edits:
            changed = edit.apply_to_pod(changed)
        expected[role(pod)] = _fields(changed, record)
    pods = [member for member in _pods(record, record["after"]) if role(member) in expected]
    # If the fix says that its rollout stops, some pods stay as they were.
    stopped = fix.outcome if fix.outcome and fix.outcome.stop else None
    old = {_fields(pod, record) for pod in _pods(record, record["before"]["items"]) if stopped}
    for pod in pods:
        if _fields(pod, record) not in {expected[role(pod)], *old}:
            yield f"{pod.name} has {_fields(pod, record)}, and not {expected[role(pod)]}"
    if stopped:
        changed = [pod for pod in pods if _fields(pod, record) == expected[role(pod)]]
        yield from _stop_differences(stopped, _pods(record, record["after"]), changed)
        return
    is_for_all = fix.solves_problem and fix.trial.placed_count == fix.trial.waiting_count
    for pod in pods:
        if not pod.spec.node_name and (
            pod.name == waiting.name or (is_for_all and role(pod) == role(waiting))
        ):
            yield f"{pod.name} is Pending"


def _stop_differences(promised: Outcome, pods: list[Pod], changed: list[Pod]) -> Iterator[str]:
    """Compare the end of a rollout that stops. `changed` are the `pods` that have the fix."""
    if not changed:
        yield "no pod has the fix"
    ready = sum(pod.ready for pod in pods)
    if not promised.own_effect.after.min <= ready <= promised.best_case.own_effect.after.min:
        yield f"{ready} pods are Ready, and not {promised.own_effect.after.min}"


def all_differences(record: Raw) -> list[str]:
    faults = [f"{key}: {record[key]}" for key in ("refused", "restless") if key in record]
    if "patch" in record:
        return faults or rollout_differences(record)
    return [*faults, *derived_differences(record), *patch_differences(record)]
