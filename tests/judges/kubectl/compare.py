"""Compares what `try` makes of a recorded command with what the API server stored."""

import json

from kschedx.answers.question.setup import control_plane_of, set_up
from kschedx.base.errors import KschedxError
from kschedx.changes.deploy.run_script import RunScript
from kschedx.changes.deploy.shell.reading import read_script
from kschedx.input.files.load import apply_server_defaults, read_files
from kschedx.input.files.sources import Document
from kschedx.model.api.json_patch import as_document, diff_documents
from kschedx.model.api.node import UNSCHEDULABLE
from kschedx.model.api.quantity import is_quantity, to_nano
from kschedx.model.snapshot.kinds import BY_NAME
from kschedx.replay.simulate.change import Change
from kschedx.replay.simulate.run import run
from tests.judges.kubectl.generate import KINDS

_AMOUNTS = ("requests", "limits", "hard")
_OF_JOBS = ("controller-uid", "job-name")


def differences(recording, case):
    """Return what differs, as texts. A command that kubectl refuses must be refused."""
    setup = set_up(stated=recording["version"])
    before, real = (_snapshot(recording, case[side], setup) for side in ("before", "after"))
    after, error = before, None
    try:
        script = read_script(case["script"])
    except KschedxError as unreadable:
        error = unreadable
    else:
        plane = control_plane_of(setup, before)
        result = run(plane, before, Change((RunScript(script, plane),)))  # nothing settles
        after, ends = result.snapshot, result.action_results[0].ends
        error = next((end.refusal for end in ends if end.refusal), None)
        doubts = (d.message for end in ends for d in end.request.doubts if d.is_about_outcome)
        if unknown := [why for why in doubts if not why.startswith("the next Job")]:  # no object
            return unknown
    if (error is None) != (case["error"] is None):
        return [f"kschedx: {error}; kubectl: {case['error']}"]
    found = [str(each) for each in diff_documents(_read_fields(real), _read_fields(after))]
    ours, theirs = _rolling(before, after), _really_rolling(before, real)
    return found + ([f"rolls out {ours}, and not {theirs}"] if ours != theirs else [])


def _snapshot(recording, numbers, setup):
    items = [recording["objects"][number] for number in numbers]
    text = json.dumps({"apiVersion": "v1", "kind": "List", "items": items}).encode()
    return apply_server_defaults(
        read_files([Document("cluster", text)], complete=True), setup.server_release
    )


def _read_fields(snapshot):
    found = {}
    for kind in KINDS:
        for key, item in snapshot.all(BY_NAME[kind].type).items():
            if item.metadata.controller is None or kind == "Job":
                fields = as_document(item) | {"metadata": {"labels": item.labels}, "status": None}
                found[f"{kind} {key}"] = _comparable(fields)
    return found


def _comparable(value, field=""):
    """Leave out annotations, and what a server or a controller generates. Parse amounts."""
    if isinstance(value, list):
        return [_comparable(each, field) for each in value if each != as_document(UNSCHEDULABLE)]
    if not isinstance(value, dict):
        return value
    if field in _AMOUNTS:
        return {name: to_nano(each) if is_quantity(each) else each for name, each in value.items()}
    kept = (name for name in value if name != "annotations" and not name.endswith(_OF_JOBS))
    parts = {name: _comparable(value[name], name) for name in kept}
    return {name: part for name, part in parts.items() if part not in ({}, [], None)}


def _pairs(before, after):
    for kind in KINDS[:3]:
        for key, old in before.all(BY_NAME[kind].type).items():
            if (new := after.get(type(old), key)) is not None:
                yield key, old, new


def _rolling(before, after):
    return [key for key, old, new in _pairs(before, after) if old.template != new.template]


def _really_rolling(before, real):
    return [
        key
        for key, old, new in _pairs(before, real)
        if before.original_document(old)["spec"]["template"]
        != real.original_document(new)["spec"]["template"]
    ]
