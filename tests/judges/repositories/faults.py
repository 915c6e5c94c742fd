"""Puts faults into real trees and charts, and judges the lines and the patches of `check`."""

from __future__ import annotations

import difflib
import json
import random
import subprocess
import tempfile
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, chdir, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.findings.sets import COMPLETE, document, node
from tests.judges.repositories.places import Place, Settings, places_in
from tests.judges.repositories.programs import git, in_copy_of, root_of
from tests.questions import ask

_LEAST_SHARE = 0.9
_MAX_DRAWS = 200
_TOLERATION = {"key": "dedicated", "operator": "Equal", "value": "batch", "effect": "NoSchedule"}


@dataclass(frozen=True)
class Fault:
    """The settings in the base, and those that the change sets."""

    title: str
    healthy: Settings
    change: Settings


def _requests(chance: random.Random) -> Fault:
    resource, good, unit = chance.choice((("memory", "96Mi", "Gi"), ("cpu", "50m", "")))
    bad = f"{chance.choice((17, 18, 96))}{unit}"  # a node has 16
    keys = "resources", "requests", resource
    return Fault(f"{resource} {bad}", chance.choice(({keys: good}, {})), {keys: bad})


def _selector(chance: random.Random) -> Fault:
    keys, bad = ("nodeSelector",), chance.choice(({"pool": "genral"}, {"pol": "general"}))
    return Fault(f"selector {bad}", chance.choice(({keys: {"pool": "general"}}, {})), {keys: bad})


def _toleration(chance: random.Random) -> Fault:
    bad = chance.choice(({"key": "dedicatd"}, {"value": "bacth"}, {"effect": "NoExecute"}))
    healthy = {("nodeSelector",): {"pool": "batch"}, ("tolerations",): [_TOLERATION]}
    return Fault(f"toleration {bad}", healthy, {("tolerations",): [_TOLERATION | bad]})


def _strategy(chance: random.Random) -> Fault:
    one, other = chance.sample(("maxSurge", "maxUnavailable"), 2)
    good = {"type": "RollingUpdate", "rollingUpdate": {one: 1, other: 0}}
    bad = chance.choice(({"rollingUpdate": {one: 0, other: 0}}, {"type": "Recreate"}))
    title = "strategy Recreate" if "type" in bad else f"strategy {one} 0"
    return Fault(title, {("strategy",): good}, {("strategy",): good | bad})


FAULTS = (_requests, _selector, _toleration, _strategy)


def _cluster() -> Iterator[str]:
    yield COMPLETE
    for name in ("general-1", "general-2", "general-3", "batch-1", "batch-2", "batch-3"):
        labels = {"pool": name[:-2], "kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"}
        value = json.loads(node(name, "16", labels=labels).removeprefix("---"))
        value["status"]["allocatable"]["ephemeral-storage"] = "100Gi"
        taints = [{k: v for k, v in _TOLERATION.items() if k != "operator"}] * ("batch" in name)
        yield f"---\n{json.dumps(value | {'spec': {'taints': taints}})}\n"
    default = {"storageclass.kubernetes.io/is-default-class": "true"}
    yield document(
        "storage.k8s.io/v1",
        "StorageClass",
        {"name": "standard", "annotations": default},
        provisioner="example.com/disks",
        volumeBindingMode="WaitForFirstConsumer",
    )


def judge(folders: Sequence[Path], count: int, seed: str, only: Sequence[int] = ()) -> bool:
    """Print a line for each fault, and the totals. Return whether the answers are good enough."""
    counts = Counter[str]()
    with ExitStack() as stack:
        cluster = Path(stack.enter_context(tempfile.TemporaryDirectory()), "cluster.yaml")
        cluster.write_text("".join(_cluster()))
        inputs = [(root_of(folder), folder.resolve()) for folder in folders]
        copies = {}
        for root in dict.fromkeys(root for root, _ in inputs):
            stack.enter_context(in_copy_of(root))
            copies[root] = Path.cwd(), git("rev-parse", "HEAD").strip()
        kinds = list(dict.fromkeys(kind for _, each in inputs for kind in places_in(each)))
        for number in only or range(count):
            chance = random.Random(f"{seed} {number}")
            fault, kind = FAULTS[number % len(FAULTS)](chance), chance.choice(kinds)
            for _ in range(_MAX_DRAWS):
                root, folder = chance.choice(
                    [each for each in inputs if kind in places_in(each[1])]
                )
                with chdir(copies[root][0]):
                    git("reset", "--quiet", "--hard", copies[root][1])
                    git("clean", "--quiet", "--force", "-d")
                    place = kind(folder.relative_to(root), chance)
                    if lines := _put(fault, place):
                        print(f"{number} {folder.name}, {kind.__name__}, {fault.title}: ", end="")
                        counts.update(verdicts := _verdicts(place, lines, cluster))
                        print("; ".join(verdicts), flush=True)
                        break
    total = len(only) or count
    print(f"{total} faults", *(f"{n:4} {what}" for what, n in sorted(counts.items())), sep="\n")
    is_wrong = any(what.startswith("WRONG") for what in counts)
    return counts["names the line"] >= _LEAST_SHARE * total and not is_wrong


def _put(fault: Fault, place: Place) -> set[int]:
    """Commit the healthy state and write the fault. Return its lines; none if it has no effect."""
    faulty = {**fault.healthy, **fault.change}
    old, new = place.text(fault.healthy), place.text(faulty)
    for path, text in {**place.others, place.file: new}.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    with suppress(subprocess.CalledProcessError):
        if any(_has(each, faulty) for each in place.render(faulty)):
            place.file.write_text(old)
            git("add", "--all")
            git("commit", "--quiet", "--no-gpg-sign", "--allow-empty", "--message=healthy")
            place.file.write_text(new)
            blocks = difflib.SequenceMatcher(None, old.split("\n"), new.split("\n")).get_opcodes()
            return {n + 1 for tag, _, _, a, b in blocks if tag != "equal" for n in range(a, b)}
    return set()


def _has(workload: dict[str, Any], settings: Settings) -> bool:
    """Return whether the settings have arrived in a rendered Deployment or StatefulSet."""
    if workload["kind"] not in ("Deployment", "StatefulSet"):
        return False
    spec = workload["spec"]
    holders = spec, spec["template"]["spec"], *spec["template"]["spec"]["containers"]
    return spec.get("replicas") != 0 and all(
        any(_includes(holder, keys, value) for holder in holders)
        for keys, value in settings.items()
    )


def _includes(found: Any, keys: Sequence[str | int], value: Any) -> bool:
    if keys:
        return isinstance(found, dict) and _includes(found.get(keys[0]), keys[1:], value)
    if isinstance(value, dict):
        return all(_includes(found, [key], part) for key, part in value.items())
    return str(found) == str(value) or found == value


def _verdicts(place: Place, lines: set[int], cluster: Path) -> list[str]:
    command = "check", *place.arguments, "--base-ref", "HEAD", "-f", str(cluster)
    before = git("diff")
    _, patch, errors = ask(*command, "--diff", "-o", "json")
    if git("diff") != before:
        return ["WRONG: a file was written"]
    if not errors.startswith("{"):
        return [f"WRONG: {errors}"]
    report, end = json.JSONDecoder().raw_decode(errors)
    findings = [each for each in report["findings"] if each["severity"] == "error"]
    places = [(each["field"] or each)["place"] or {} for each in findings]
    named = [each for each in places if each.get("file") == str(place.file)]
    verdict = "names the line"
    if not findings or any(each not in named or each["line"] not in lines for each in places):
        print(f"[{place.file}:{sorted(lines)}, but {_shown(findings, places)}] ", end="")
        verdict = "names another line" if findings else "no finding"
    return [verdict, _patch_verdict(patch, errors[end:], lambda: ask(*command).code)]


def _shown(findings: Sequence[dict[str, Any]], places: Sequence[dict[str, Any]]) -> list[str]:
    pairs = zip(findings, places, strict=True)
    return [f"{each['rule']} at {at.get('file')}:{at.get('line')}" for each, at in pairs]


def _patch_verdict(patch: str, notes: str, check: Callable[[], int]) -> str:
    if not patch:
        reasons = (n.split(": ", 2)[2] for n in notes.split("\n") if n.startswith("note: no patch"))
        return f"no patch: {next(reasons, 'no reason')}"
    try:
        git("apply", text=patch)
    except subprocess.CalledProcessError:
        return "WRONG: the patch does not apply"
    return "WRONG: check fails after the patch" if check() else "a patch that applies and passes"
