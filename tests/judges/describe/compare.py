"""Compares the answer from a text with the answer from the same cluster as JSON."""

from __future__ import annotations

import json
import re
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Final, NamedTuple
from unittest.mock import patch

from kschedx.diagnosis import replay
from kschedx.diagnosis.diagnoses import table as pod_table
from kschedx.diagnosis.diagnoses.storage.in_use import VolumeElsewhere
from kschedx.diagnosis.diagnoses.workloads import table as workload_table
from tests.judges.fixes.follow import CannotFollowError, follow
from tests.judges.fixes.random_clusters import scheduler
from tests.questions import ask

Raw = dict[str, Any]
SAME: Final = "same"
NOT_READ: Final = "names what was not read"
MORE_GENERAL: Final = "a less specific cause that holds"
ANOTHER: Final = "another cause that the scheduler confirms"
WRONG: Final = "wrong"
WORK: Final = "work"
_ORDER: Final = (SAME, NOT_READ, MORE_GENERAL, ANOTHER, WRONG)
_SAYS_NOT_READ: Final = ("fields-not-read", "kinds-not-read", "nodes-not-read", "refusal-not-read")
"""Diagnoses that only quote what was recorded, and name what would tell more."""
_LACKS_OBJECT: Final = re.compile(r"error\[(no-such-\w+|empty-snapshot)\]")


class Result(NamedTuple):
    """The answer to one question."""

    codes: dict[str, str]
    """The diagnosis of each pod and workload."""
    report: Raw
    error: str = ""
    question: tuple[Sequence[str], str] = ((), "")
    """The arguments and the input."""

    @property
    def names_damage(self) -> bool:
        return any("did not read" in note for note in self.report.get("notes", ()))


def answer(args: Sequence[str], content: str, *, fixes: bool = False) -> Result:
    with tempfile.NamedTemporaryFile("w", newline="") as file:
        file.write(content)
        file.flush()
        said = ask(*args, "-f", file.name, "-o", "json", *([] if fixes else ["--no-fixes"]))
    if not said.out:
        return Result({}, {}, said.err, (args, content))
    report = json.loads(said.out)
    codes = {
        f"{pod['namespace']}/{pod['name']}": explanation["diagnosis"]["code"]
        for explanation in report.get("explanations", ())
        for pod in explanation["pods"]
    }
    named = [report["workload"]] if report.get("workload") else []
    for entry in (*named, *report.get("lacking", ()), *report.get("stuck", ())):
        codes[f"{entry['kind']} {entry['name']}"] = entry["diagnosis"]["code"]
    return Result(codes, report, said.err, (args, content))


def excerpt(text: str, pods: Sequence[str]) -> str:
    """Keep what `describe pod` prints for these pods, and `describe nodes`."""
    blocks = re.split(r"(?m)^(?=Name: )", text)
    starts = [
        rf"Name: +{re.escape(n)}\nNamespace: +{s}\n(?:.*\n)*?Node:"
        for s, n in (p.split("/") for p in pods)
    ]
    return "".join(b for b in blocks if re.match("|".join((r"Name: .*\nRoles:", *starts)), b))


def verdict(whole: Result, text: Result) -> tuple[str, str]:
    """Return the worst verdict on any pod or workload, and the two diagnoses that it is about."""
    if not text.report:
        error = _LACKS_OBJECT.search(text.error)
        result = SAME if not whole.report else NOT_READ if error else WRONG
        return result, error[0] if error else text.error[-200:]
    found = [(SAME, "")]
    for key in whole.codes.keys() | text.codes.keys():
        right, said = whole.codes.get(key), text.codes.get(key)
        if right == said:
            continue
        result = ANOTHER if _is_confirmed(key, text) else WRONG
        if said in _SAYS_NOT_READ or (said is None and text.names_damage):
            result = NOT_READ
        elif said is not None and _also_holds(said, key, whole):
            result = MORE_GENERAL
        found.append((result, f"{right} -> {said}"))
    return max(found, key=lambda entry: (_ORDER.index(entry[0]), entry[1]))


def _is_confirmed(key: str, text: Result) -> bool:
    """Whether the replay of the text gives exactly the scheduler's recorded message."""
    return any(
        f"{pod['namespace']}/{pod['name']}" == key
        and (explanation["agreement"] or {}).get("status") == "agrees"
        for explanation in text.report.get("explanations", ())
        for pod in explanation["pods"]
    )


def _also_holds(code: str, key: str, whole: Result) -> bool:
    """Whether the whole input gets this diagnosis once the more specific ones are out of its table.

    A table is ordered from specific to general, and the first diagnosis that applies wins.
    """
    with ExitStack() as stack:
        for module, name, kinds in (
            (pod_table, "DIAGNOSES", tuple(pod_table.pod_diagnoses())),
            (workload_table, "WORKLOAD_DIAGNOSES", workload_table.WORKLOAD_DIAGNOSES),
        ):
            start = next((at for at, kind in enumerate(kinds) if kind.code == code), 0)
            stack.enter_context(patch.object(module, name, kinds[start:]))
        if VolumeElsewhere not in pod_table.DIAGNOSES:  # later diagnoses give way to its finding
            stack.enter_context(patch.object(replay, "attached_elsewhere", return_value=()))
        return answer(*whole.question).codes.get(key) == code


def followed_fixes(record: Raw, text: Result) -> Iterator[tuple[str, str, str]]:
    """Yield the kind of each fix in the answer, what it does on the whole cluster, and its words.

    A fix with an edit must work, whatever the answer calls it. Nothing can follow a manual step, so
    the answer from the JSON must have its command too.
    """
    for pod, fix in _fixes(text.report):
        if any(step["code"] != "manual-step" for step in fix["steps"]):
            try:
                typed = fix | {"replayed": True, "steps": list(map(_typed, fix["steps"]))}
                works, said = follow(scheduler, record["cluster"]["items"], pod, typed)
            except CannotFollowError as error:
                works, said = False, str(error)
            result = {True: WORK, False: WRONG, None: "cannot be typed"}[works]
            yield "fixes", result, f"{fix['message']}: {said}"
        elif command := fix["steps"][0]["command"]:
            whole = answer(text.question[0], json.dumps(record["cluster"]), fixes=True)
            commands = {
                step["command"] for _, offered in _fixes(whole.report) for step in offered["steps"]
            }
            yield "manual commands", SAME if command in commands else WRONG, command


def _typed(step: Raw) -> Raw:
    """Give a command to a step that the user makes by hand, in a manifest or on a node."""
    target, operations = step["target"], step["patch"]
    if step["command"] or not operations or target["kind"] == "Pod":
        return step
    name = f"{target['kind'].lower()}/{target['name']} -n {target['namespace']}"
    if step["code"] == "raise-max-pods":
        name, count = f"nodes/{target['name']}", str(operations[0]["value"])
        operations = [{"op": "add", "path": "/status/allocatable/pods", "value": count}]
    return step | {"command": f"kubectl patch {name} --type=json -p '{json.dumps(operations)}'"}


def _fixes(value: Any, pod: str = "") -> Iterator[tuple[str, Raw]]:
    """Yield each fix that a report proposes, with the pod that it is for; empty for a workload."""
    if isinstance(value, dict):
        if "agreement" in value:
            pod = "{namespace}/{name}".format(**value["pods"][0])
        yield from [(pod, value)] if "replayed" in value and "steps" in value else ()
        value = [part for key, part in value.items() if key != "avoid"]
    for member in value if isinstance(value, list) else ():
        yield from _fixes(member, pod)


def records(folder: Path) -> Iterator[Raw]:
    return (json.loads(path.read_text()) for path in sorted(folder.glob("*.json")))
