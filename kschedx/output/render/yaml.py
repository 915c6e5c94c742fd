"""Renders reports as YAML, with the same content as JSON."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

import yaml

from kschedx.advice.edits.edit import Step
from kschedx.advice.fix import Fix
from kschedx.base.errors import KschedxError
from kschedx.base.words import CI_COMMAND, has_hidden_characters, printable
from kschedx.diagnosis.rows.row import Label
from kschedx.model.api.json_patch import Operation
from kschedx.model.cluster.printed_commands import compact_json
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.output.render.json import document

_UNLIMITED_WIDTH: Final = 1_000_000
_FILLED_IN: Final = (
    "/spec/persistentVolumeClaimRetentionPolicy/",
    "/spec/rolloutStrategy/",
    "/spec/strategy/",
    "/spec/updateStrategy/",
)
"""The parts of a workload that get defaults, and that its manifest may therefore lack."""


def render_yaml(report: object) -> str:
    """Render a report as one YAML document, without wrapping long lines."""
    return _to_yaml(document(report))


def render_kustomization(fix: Fix) -> str:
    """Render a fix as kustomize patches.

    Raises KschedxError if the fix changes no workload, or an unknown field of a custom resource.
    """
    if owner := next((s.owner for s in fix.steps if s.owner and not s.resource_patch), ""):
        raise KschedxError(
            "no-patch",
            (
                f"this fix has to be made in {printable(owner)}, "
                "and kschedx has no exact patch for that"
            ),
            hint="leave out -o yaml to see what to do",
        )
    by_step = [_kustomize_patches(step) for step in fix.steps]
    patches = [patch for of_step in by_step for patch in of_step]
    if not patches:
        raise KschedxError(
            "no-patch",
            "this fix changes no workload, so there is no patch for it",
            hint="leave out -o yaml to see what to do",
        )
    partial = not fix.complete or fix.placed_count != fix.waiting_count or not all(by_step)
    does_harm = any(row.label is Label.HARM for row in fix.rows)
    comments = fix.sentences if partial or does_harm else ()
    return "".join(f"# {printable(line)}\n" for line in comments) + _to_yaml({"patches": patches})


def _kustomize_patches(step: Step) -> list[dict[str, Any]]:
    """Return the step as items of `patches`; none unless it changes a workload or resource."""
    change: tuple[Operation, ...] | Mapping[str, Any]
    if (patch := step.resource_patch) is not None:
        group = patch.group
        kind = patch.kind
        name = patch.name
        namespace = patch.namespace
        change = patch.change
    elif step.patch and step.target is not None and step.target.kind in WORKLOADS_BY_NAME:
        kind, _, group = step.target.kind.partition(".")
        name = step.target.name
        namespace = step.target.namespace
        change = step.patch
        # The strategy has other fields in other API versions, so the patch must fail on those.
        resource = WORKLOADS_BY_NAME[step.target.kind].strategy_resource
        if resource and any(each["path"].startswith("/spec/updateStrategy") for each in step.patch):
            _, version, api_group = resource.split(".", 2)
            test = {"op": "test", "path": "/apiVersion", "value": f"{api_group}/{version}"}
            change = (test, *step.patch)
    else:
        return []
    merged, operations = _for_manifest(change) if isinstance(change, tuple) else (change, [])
    # With a target, kustomize needs a kind and a name in a merge patch, but no API version.
    bodies: list[object] = [{"kind": kind, "metadata": {"name": name}, **merged}] if merged else []
    if operations:
        bodies.append(operations)
    target = {"group": group, "kind": kind, "name": name, "namespace": namespace}
    return [
        {"target": {k: v for k, v in target.items() if v}, "patch": compact_json(body)}
        for body in bodies
    ]


def _for_manifest(patch: Sequence[Operation]) -> tuple[Mapping[str, Any], list[Operation]]:
    """Turn the JSON patch of a live object into a merge patch and a JSON patch for its manifest.

    A JSON patch fails on a path that only the API server has filled in. So the merge patch creates
    the missing parents, and removes the fields that may be missing. It sets no value, because
    kustomize would keep the quotes of an old "25%", and make the number 0 a string.
    """
    merged: dict[str, Any] = {}
    operations = list[Operation]()
    for operation in patch:
        *parents, key = operation["path"].split("/")[1:]
        is_in_list = any(each == "-" or each.isdigit() for each in (*parents, key))
        if operation["path"].startswith(_FILLED_IN) and not is_in_list:
            parent = merged
            for each in parents:
                parent = parent.setdefault(each, {})
            if operation["op"] == "remove":
                parent[key] = None
                continue
        # Unlike "replace", "add" also sets a field that is missing. In a list, it would insert.
        sets_field = operation["op"] == "replace" and not key.isdigit()
        operations.append({**operation, "op": "add"} if sets_field else operation)
    return merged, operations


def _to_yaml(values: dict[str, Any]) -> str:
    text = _dump(values, allow_unicode=True)
    if CI_COMMAND.search(text):  # only quoted texts can have escapes
        text = _dump(values, allow_unicode=False, default_style='"')
        return CI_COMMAND.sub(lambda start: f"\\x{ord(start[0]):x}", text)
    return _dump(values, allow_unicode=False) if has_hidden_characters(text) else text


def _dump(values: dict[str, Any], *, allow_unicode: bool, default_style: str | None = None) -> str:
    text = yaml.dump(
        values,
        Dumper=getattr(yaml, "CSafeDumper", yaml.SafeDumper),
        sort_keys=False,
        allow_unicode=allow_unicode,
        default_style=default_style,
        width=_UNLIMITED_WIDTH,
    )
    return str(text)
