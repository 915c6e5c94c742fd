"""Compares kschedx with the record of one resource: the pods of `check`, the patches of `why`."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from kschedx.advice.edits.drains import SetOperatorField
from kschedx.advice.edits.edit import PodEdit
from kschedx.advice.fix import Fix
from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.changes.deploy.manifests.planning import plan_apply
from kschedx.input.files.manifests import Manifests, read_manifests
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.ecosystem.operator_budgets import BUDGET_RULES
from kschedx.model.ecosystem.operators import OWNER_KINDS
from kschedx.model.ecosystem.owner_kind import REPLICAS
from kschedx.model.snapshot.snapshot import Snapshot
from tests.builders import RELEASE, setup
from tests.builders import cluster as empty_cluster
from tests.judges.operators.clusters import cluster, pod_name
from tests.judges.operators.generate import NAME, NAMESPACE, PREFERRED, REQUIRED, Raw
from tests.judges.operators.pods import amounts, differences, scheduling, selected_labels
from tests.loading import snapshot_from_objects

EQUAL: Final = "equal"
NOT_CHECKED: Final = "not checked"
WRONG: Final = "wrong"
SHARD_LABEL: Final = "operator.prometheus.io/shard"


class Verdict(NamedTuple):
    about: str
    """One of "new", "changed" and "patch"."""
    outcome: str
    details: tuple[str, ...] = ()


def verdicts(record: Raw, folder: Path) -> Iterator[Verdict]:
    """Judge a record. `folder` is for the files of manifests."""
    first, second = (
        _read(record[key]["manifest"], folder / f"{key}.json") for key in ("new", "changed")
    )
    yield _pods("new", record, ManifestChange(first))
    yield _pods("changed", record, ManifestChange(second, first))
    made = record.get("configured", record["new"])
    for trial in record["trials"]:
        for pod, fix, commands in patching_fixes(made, trial):
            if recorded := trial["fixes"].get(fix.message):
                found = _after_patch(made, trial["set"], pod, fix, recorded)
                if recorded["commands"] != commands:
                    found = iter(["it is not the recorded patch"])
                yield _verdict(
                    "patch",
                    [f"{difference}\n    {fix.message}: {commands}" for difference in found],
                )
    for command, count in drain_patches(made):
        after = record["drains"].get(command, {"refusal": "it is not the recorded patch"})
        said = [
            _everything(pod_set | {"count": count or pod_set["count"]}) for pod_set in made["sets"]
        ]
        pairs = zip(map(_everything, after.get("sets", ())), said, strict=False)
        found = [
            *filter(None, [after.get("refusal")]),
            *(d for pair in pairs for d in differences(*pair)),
        ]
        yield _verdict("patch", found)


def drain_patches(made: Raw) -> Iterator[tuple[str, int]]:
    """Yield the commands that fixes of a drain may print, each with the new number of pods or 0."""
    kind = made["stored"]["kind"]
    key = made["stored"]["apiVersion"].partition("/")[0], kind
    if (rules := BUDGET_RULES.get(key)) and rules.switchover:
        changes = [(OWNER_KINDS[key].setting_paths[REPLICAS], 2, 2)]
        changes += ((*next(iter(switch.fields.items())), 0) for switch in rules.off_switches[:1])
        for path, value, count in changes:
            edit = SetOperatorField(ObjectIdentity(kind, NAMESPACE, NAME), key[0], path, value)
            yield edit.step(Pod(), empty_cluster()).command, count


def _verdict(about: str, found: Sequence[str]) -> Verdict:
    return Verdict(about, WRONG if found else EQUAL, tuple(found))


def _read(manifest: Raw, path: Path) -> Manifests:
    path.write_text(json.dumps(manifest))
    return read_manifests([str(path)])


def _snapshot(items: Sequence[Raw]) -> Snapshot:
    return snapshot_from_objects((json.dumps(item).encode() for item in items), RELEASE)


def _pods(about: str, record: Raw, change: ManifestChange) -> Verdict:
    """Compare the pods that `check` goes on to simulate with the real ones."""
    before = record["new"]["sets"] if about == "changed" else []
    items = cluster(record["new"] | {"sets": before})
    (plan,) = plan_apply(
        change, _snapshot(items if before else items[:-1]), RELEASE
    ).resource_changes
    if plan.why_unchecked and not plan.unchecked_headline.startswith("the rollout"):
        return Verdict(about, NOT_CHECKED, (plan.why_unchecked,))
    derived = plan.target.item.pods if plan.target else ()
    sharded = (pod_set for pod_set in record[about]["sets"] if SHARD_LABEL in pod_set["labels"])
    shards = {pod_set["labels"][SHARD_LABEL]: pod_set for pod_set in sharded}
    found: list[str] = []
    for real in _without_shards(record[about]["sets"]):
        of_set = [pod for pod in derived if pod.name.startswith(f"{real['name']}-")]
        pods = [(as_document(pod.template.spec), pod.template.metadata.labels) for pod in of_set]
        for old in (old for old in _without_shards(before) if old["name"] == real["name"]):
            # A plan may lack the running pods that stay as they are, and need not remove any.
            is_replaced = any(gone.name.startswith(real["name"]) for gone in plan.deleted)
            if not of_set or (plan.target.before is None and not is_replaced):
                pods += [(old["spec"], old["labels"])] * old["count"]
            pods = pods[: real["count"]] if len(pods) == old["count"] else pods
        if len(pods) != real["count"]:
            found.append(f"count of {real['name']}: real {real['count']}, kschedx {len(pods)}")
        for spec, labels in pods:
            shard = shards.get(labels.get(SHARD_LABEL), real)
            wanted = scheduling(shard["spec"]) | selected_labels(shard["spec"], shard["labels"])
            said = scheduling(spec) | selected_labels(shard["spec"], dict(labels))
            found += differences(wanted, said)
    return _verdict(about, list(dict.fromkeys(found)))


def _without_shards(sets: Sequence[Raw]) -> Sequence[Raw]:
    """Take the shards of a Prometheus for one set, as kschedx does."""
    if any("-shard-" in pod_set["name"] for pod_set in sets):
        return [sets[0] | {"count": sum(pod_set["count"] for pod_set in sets)}]
    return sets


def patching_fixes(made: Raw, trial: Raw) -> Iterator[tuple[Pod, Fix, list[str]]]:
    """Yield the fixes for a trial's Pending pod that patch the resource, with these commands."""
    waiting = made["sets"][trial["set"]]
    snapshot = _snapshot(cluster(made, waiting, trial["troubles"]))
    key = f"{NAMESPACE}/{pod_name(made, waiting, 0)}"
    report = why(snapshot, WhyQuestion(key, with_fixes=True, all_fixes=True), setup())
    for explanation in report.explanations:
        for fix in explanation.fixes.items if explanation.fixes else ():
            if commands := [
                step.command for step in fix.steps if step.resource_patch and step.command
            ]:
                yield snapshot.all(Pod)[key], fix, commands


def _after_patch(made: Raw, index: int, pod: Pod, fix: Fix, after: Raw) -> Iterator[str]:
    """Yield how the real pods differ from what the fix says. Other sets must stay as they are."""
    if "refusal" in after:
        yield f"refused: {after['refusal']}"
        return
    count = made["sets"][index]["count"]
    for edit in fix.edits:
        pod = edit.apply_to_pod(pod) if isinstance(edit, PodEdit) else pod
        count = count if edit.new_replica_count is None else edit.new_replica_count
    spec = as_document(pod.spec)
    if any(getattr(edit, "prefers_anti_affinity", False) for edit in fix.edits):
        terms = spec["affinity"]["podAntiAffinity"]
        wishes = [{"weight": 100, "podAffinityTerm": term} for term in terms.pop(REQUIRED)]
        terms[PREFERRED] = [*terms.get(PREFERRED, ()), *wishes]
    for number, (old, new) in enumerate(zip(made["sets"], after["sets"], strict=True)):
        if number == index or made["stored"]["kind"] != "Prometheus":  # shards share all fields
            said = old | ({"spec": spec, "count": count} if number == index else {})
            yield from differences(*map(_everything, (new, said)))


def _everything(pods: Raw) -> Raw:
    others = {"count": pods["count"], "labels": pods["labels"]}
    return scheduling(pods["spec"]) | amounts(pods["spec"]) | others
