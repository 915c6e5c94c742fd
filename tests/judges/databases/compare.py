"""What differs between kschedx and the record of one real upgrade. No cluster is needed."""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.changes.deploy.manifests.planning import plan_apply
from kschedx.changes.scenarios.rollout.description import describe
from kschedx.changes.scenarios.rollout.report import RolloutRun
from kschedx.input.files.manifests import parse_manifests
from kschedx.model.api.json_patch import patched_document
from kschedx.model.api.release import parse_release
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from kschedx.replay.simulate.rollout import Rollout
from tests.builders import control_plane
from tests.conformance.rollouts import every_order
from tests.judges.databases.generate import NAME, PRIORITY
from tests.judges.databases.stand_ins import is_instance, is_ready
from tests.judges.live.control_plane import Raw
from tests.judges.workloads.compare import MAX_ORDERS
from tests.loading import snapshot_from_objects
from tests.questions import ask
from tests.screens import flat


def summary(pod: Raw) -> Raw:
    main = pod["spec"]["containers"][0]
    return {
        **{key: pod["metadata"][key] for key in ("name", "uid")},
        "node": pod["spec"].get("nodeName", ""),
        "ready": is_ready(pod),
        "image": main["image"],
        "cpu": main["resources"]["requests"]["cpu"],
    }


def _first_pods(record: Raw) -> list[Raw]:
    items = record["stuck" if record["paste"] == "start" else "before"]["items"]
    return [item for item in items if item["kind"] == "Pod" and is_instance(item)]


def is_done(record: Raw, pods: Sequence[Raw]) -> bool:
    """Whether all pods are new and Ready, and those of each set are alike."""
    old = {pod["metadata"]["uid"] for pod in _first_pods(record)}
    new = [pod for pod in pods if pod["ready"] and pod["uid"] not in old]
    sizes = {(pod["name"].rpartition("-")[0], pod["cpu"]) for pod in new}
    are_alike = len({pod["image"] for pod in new}) == 1 and len(sizes) == len(dict(sizes))
    return len(new) == len(record["lags"]) and are_alike


def answer(record: Raw, folder: Path, *words: str) -> str:
    """Run a command. The words "before", "stuck", "old" and "new" stand for files of the record."""
    files = {key: folder / f"{key}.json" for key in words if isinstance(record.get(key), dict)}
    for key, path in files.items():
        path.write_text(json.dumps(_with_peer(record[key], record)))
    options = ("-n", record["id"], "--complete", "--k8s-version", record["version"].lstrip("v"))
    said = ask(*(str(files.get(word, word)) for word in words), *options)
    assert said.out, said.err
    return said.out


def _with_peer(document: Raw, record: Raw) -> Raw:
    """Add an ended pod with the scenario's PriorityClass, so that the recorded fix is proposed.

    kschedx proposes the highest class if a peer of the workload uses it, and a new one if only
    others do.
    """
    commands = " ".join(record.get("commands", ()))
    is_peer = PRIORITY in commands
    if "items" not in document or not (is_peer or "create priorityclass" in commands):
        return document
    peer = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "peer", "namespace": record["id"] if is_peer else "others"},
        "spec": {"priorityClassName": PRIORITY, "containers": [{"name": "main", "image": "peer"}]},
        "status": {"phase": "Failed"},
    }
    return document | {"items": [*document["items"], peer]}


def _upgrade(record: Raw) -> tuple[str, ...]:
    target = f"{record['new']['kind'].lower()}/{NAME}"
    return "simulate-upgrade", target, "--to", "new", "--base", "old", "-f", "before"


def _why(record: Raw) -> tuple[str, ...]:
    return "why", next(pod["name"] for pod in record["after"] if not pod["node"]), "-f", "stuck"


def commands_for(record: Raw, folder: Path) -> list[str]:
    return _commands_in(_script(record, folder))


def _is_recorded(commands: list[str], record: Raw) -> bool:
    """It does not matter where the lines end."""
    return " && ".join(commands) == " && ".join(record["commands"])


def _commands_in(script: str) -> list[str]:
    """Return the script's commands. They run under `bash -e`, which does the work of `&&`."""
    lines = script.splitlines()
    return [line.removesuffix(" &&") for line in lines if line and not line.startswith("#")]


def manifest_to_apply(record: Raw, folder: Path) -> Raw:
    """Return the new resource, with the patch of a fix if the fix says to add it there."""
    words = flat(_script(record, folder).replace("\n#", "")) if record["paste"] == "before" else ""
    if "replaces the whole list" not in words:
        return record["new"]
    return patched_document(record["new"], json.loads(shlex.split(record["commands"][-1])[-1]))


def _script(record: Raw, folder: Path) -> str:
    """Return the output of `--fix N`, for the recorded fix, or the first with only commands."""
    is_before = record["paste"] == "before"
    words = _upgrade(record) if is_before else _why(record)
    report = json.loads(answer(record, folder, *words, "-o", "json"))
    fixes = report["fixes"] if is_before else report["explanations"][0]["fixes"]["items"]
    for number, fix in enumerate(fixes, 1):
        # No operator has a part in a fix that only removes other pods.
        moves = fix["steps"][0]["code"] in ("move-pods", "hold-pods")
        if fix["replayed"] and not moves and all(step["command"] for step in fix["steps"]):
            script = answer(record, folder, *words, "--fix", str(number))
            if "commands" not in record or _is_recorded(_commands_in(script), record):
                return script
    return ""


def _by_role(record: Raw, names: Sequence[str]) -> list[str]:
    """Hide which replica is which, if their lag decides the order. No snapshot shows it."""
    labels = {pod["metadata"]["name"]: pod["metadata"]["labels"] for pod in _first_pods(record)}
    if not any(record["lags"]):
        return list(names)
    return [labels[name].get("cnpg.io/instanceRole", name) for name in names]


def _runs(record: Raw) -> Iterator[RolloutRun]:
    """Yield the simulation of the change in each order of events."""
    release = parse_release(record["version"])
    items = (json.dumps(item).encode() for item in record["before"]["items"])
    snapshot = snapshot_from_objects(items, release)
    new, old = (parse_manifests(json.dumps(record[key]), key) for key in ("new", "old"))
    steps = [
        target.rollable
        for target in plan_apply(ManifestChange(new, old), snapshot, release).targets
    ]
    rollout = Rollout(control_plane(KubeScheduler(release)), snapshot, steps, deletes_old_pods=True)
    return (describe(rollout.simulate(choices)) for choices in every_order(MAX_ORDERS))


def _run_differences(record: Raw, run: RolloutRun) -> Iterator[str]:
    def names(keys: Iterable[str]) -> list[str]:
        return _by_role(record, [key.partition("/")[2] for key in keys if f"/{NAME}-" in key])

    pending = [pod["name"] for pod in record["after"] if not pod["node"]]
    deleted = names(entry.pod for entry in run.timeline if entry.event == "deleted")
    pairs = {
        "order": (_by_role(record, record["deleted"]), deleted),
        "stuck": (
            _by_role(record, pending),
            names(run.stuck if run.outcome.may_not_finish else ()),
        ),
        "fewest Ready pods": (record["lowest"], run.end_state.own_effect.lowest.min),
    }
    for name, (real, said) in pairs.items():
        if real != said:
            yield f"{name}: real {real}, kschedx {said}"


def _verdicts(record: Raw) -> tuple[str, ...]:
    """Return the outcomes that describe the real upgrade."""
    if record["paste"] == "before" or "stuck" in record:
        return ("deadlock",)
    if not record["deleted"]:  # nothing was to be replaced, or nothing may be
        return "completes", "held"
    return ("completes" if is_done(record, record["after"]) else "held",)


def differences(record: Raw, folder: Path) -> Iterator[str]:
    """Yield what is wrong in the prediction, in `why`, and in the effect of the pasted commands."""
    if record["paste"] == "start":
        yield from _fix_differences(record, folder)
        return
    words = (*_upgrade(record), "--no-fixes", "--no-new-pods", "-o", "json")
    report = json.loads(answer(record, folder, *words))
    if report["outcome"] == "not-checked" and "OnDelete" in json.dumps(record["new"]):
        yield from (f"the operator has replaced {name}" for name in record["deleted"])
        return
    if report["outcome"] not in _verdicts(record):
        yield f"outcome: real {_verdicts(record)[0]}, kschedx {report['outcome']}"
    if record["paste"] != "before":
        yield from min((list(_run_differences(record, run)) for run in _runs(record)), key=len)
    if not record["trouble"] and not any(record["lags"]):  # then the order on the screen is right
        shown = [
            entry["pod"] for entry in report["worst"]["timeline"] if entry["event"] == "deleted"
        ]
        if shown != [f"{record['id']}/{name}" for name in record["deleted"]]:
            yield f"shown order: real {record['deleted']}, kschedx {shown}"
    if "stuck" in record:
        yield from _why_differences(record, folder)
    if "rolled_back" in record:
        words = (*_upgrade(record)[:2], "--to", "old", "--base", "new", "-f", "stuck", "-o", "json")
        said = json.loads(answer(record, folder, *words, "--no-fixes", "--no-new-pods"))["outcome"]
        real = "completes" if all(pod["ready"] for pod in record["rolled_back"]) else "deadlock"
        yield from [f"rollback: real {real}, kschedx {said}"] if said != real else ()
    if "commands" in record:
        yield from _fix_differences(record, folder)


def _why_differences(record: Raw, folder: Path) -> Iterator[str]:
    found = json.loads(answer(record, folder, *_why(record), "-o", "json"))["explanations"][0]
    diagnosis = found["diagnosis"]
    has_rival = "rival" in record["trouble"]
    if diagnosis["code"] not in ("volume-on-node", "nodes-full" if has_rival else "pod-too-large"):
        yield f"why says {diagnosis['code']}"
    if has_rival and " batch" not in json.dumps(diagnosis):
        yield "why does not name the rival"
    has_old = len(record["deleted"]) < len(record["after"])
    if has_old != any(lead["code"] == "rollout-waits" for lead in diagnosis["leads"]):
        yield f"why {'does not say' if has_old else 'says'} that old pods wait for this one"


def _fix_differences(record: Raw, folder: Path) -> Iterator[str]:
    pods = record.get("fixed", record["after"])
    if not _is_recorded(commands_for(record, folder), record):
        yield "these commands are no longer printed"
    elif not record["commands"]:
        yield "no fix has commands"
    elif "refused" in record or not is_done(record, pods):
        yield f"the commands do not end it: {record.get('refused') or pods}"
