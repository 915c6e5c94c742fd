"""Renders YAML: a whole report, or one fix as kustomize patches.

`-o yaml` prints a report with the same content as `-o json`. `--fix N -o yaml` prints a `patches:`
list to paste into a kustomization.yaml. A fix consists of steps, and each step has a patch for a
live object, which has to be adapted so that it also applies to the object's manifest.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final

import yaml

from kschedx.advice.edits.edit import Step
from kschedx.advice.edits.rollback import CorrectChange
from kschedx.advice.fix import Fix
from kschedx.base.addresses import hide_in_addresses
from kschedx.base.errors import KschedxError
from kschedx.base.nested_values import split_pointer
from kschedx.base.record import Record
from kschedx.base.words import CI_COMMAND, has_hidden_characters, printable
from kschedx.model.api.json_patch import Operation
from kschedx.model.cluster.wording.printed_commands import compact_json
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.output.render.json import report_to_dict
from kschedx.output.reports.printable import replace_parts
from kschedx.rows.row import Label

_UNLIMITED_WIDTH: Final = 1_000_000
_DEFAULTED_PATHS: Final = (
    "/spec/persistentVolumeClaimRetentionPolicy/",
    "/spec/rolloutStrategy/",
    "/spec/strategy/",
    "/spec/updateStrategy/",
)
"""The paths in a workload that get defaults on the server, so that a manifest may lack them."""


def render_yaml(report: object, what_if: Record | None = None) -> str:
    """Render a report as one YAML document, without wrapping long lines."""
    return _to_yaml(report_to_dict(report, what_if))


def render_kustomization(fix: Fix) -> str:
    """Render a fix as kustomize patches.

    Raises KschedxError if the fix changes no workload, or an unknown field of a custom resource.
    """
    for step in fix.steps:
        # `owner` is the custom resource of an operator, which may undo a patch of the workload.
        if step.owner and not step.resource_patch:
            raise KschedxError(
                "no-patch",
                f"this fix has to be made in {printable(step.owner)}, "
                "and kschedx has no exact patch for that",
                hint="leave out -o yaml to see what to do",
            )
    patches_by_step = [_kustomize_patches(step) for step in fix.steps]
    patches = [patch for step_patches in patches_by_step for patch in step_patches]
    if not patches:
        raise KschedxError(
            "no-patch",
            "this fix changes no workload, so there is no patch for it",
            hint="leave out -o yaml to see what to do",
        )
    # Comments describe the fix if it does harm, or if the patches do not solve the whole problem:
    # the fix is incomplete, leaves some pods waiting, or has a step without a patch.
    is_partial = (
        not fix.solves_problem
        or fix.trial.placed_count != fix.trial.waiting_count
        or not all(patches_by_step)
    )
    does_harm = any(row.label is Label.HARM for row in fix.rows)
    comments = fix.sentences if is_partial or does_harm else ()
    return "".join(f"# {printable(line)}\n" for line in comments) + _to_yaml({"patches": patches})


def _kustomize_patches(step: Step) -> list[dict[str, Any]]:
    """Return the step as items of a kustomization's `patches`.

    The list is empty unless the step patches a workload or an operator's custom resource, or
    corrects the user's change.
    """
    change: tuple[Operation, ...] | Mapping[str, Any]
    is_for_workload = step.target is not None and step.target.kind in WORKLOADS_BY_NAME
    is_correction = isinstance(step.edit, CorrectChange)
    if (patch := step.resource_patch) is not None:
        group = patch.group
        kind = patch.kind
        name = patch.name
        namespace = patch.namespace
        change = patch.change
    elif step.patch and step.target is not None and (is_for_workload or is_correction):
        kind, _, group = step.target.kind.partition(".")
        name = step.target.name
        namespace = step.target.namespace
        change = step.patch
        # For some kinds, the fields of updateStrategy depend on the API version. `resource` is then
        # like "clonesets.v1alpha1.apps.kruise.io", and the patch must fail on any other version.
        resource = WORKLOADS_BY_NAME[step.target.kind].strategy_resource if is_for_workload else ""
        paths = (operation["path"] for operation in step.patch)
        if resource and any(path.startswith("/spec/updateStrategy") for path in paths):
            _, version, api_group = resource.split(".", 2)
            test = {"op": "test", "path": "/apiVersion", "value": f"{api_group}/{version}"}
            change = (test, *step.patch)
    else:
        return []
    # `change` is either a JSON patch, as a tuple of operations, or already a merge patch.
    merge_patch, operations = (
        _adapt_to_manifest(change) if isinstance(change, tuple) else (change, [])
    )
    # With a target, kustomize needs a kind and a name in a merge patch, but no API version.
    bodies: list[object] = (
        [{"kind": kind, "metadata": {"name": name}, **merge_patch}] if merge_patch else []
    )
    if operations:
        bodies.append(operations)
    target = {"group": group, "kind": kind, "name": name, "namespace": namespace}
    target = {key: value for key, value in target.items() if value}
    # Each item gets its own copy of the target. For a shared one, YAML would write an alias.
    return [{"target": dict(target), "patch": compact_json(body)} for body in bodies]


def _adapt_to_manifest(patch: Sequence[Operation]) -> tuple[Mapping[str, Any], list[Operation]]:
    """Turn the JSON patch of a live object into a merge patch and a JSON patch for its manifest.

    A JSON patch fails on a path that only the API server has filled in. So the merge patch creates
    the missing parents, and removes the fields that may be missing. It sets no value, because
    kustomize would keep the quotes of an old "25%", and make the number 0 a string.
    """
    merge_patch: dict[str, Any] = {}
    operations = list[Operation]()
    for operation in patch:
        *parents, key = split_pointer(operation["path"])
        # In a JSON Pointer, a number is a list index, and "-" is the end of a list.
        is_in_list = any(segment == "-" or segment.isdigit() for segment in (*parents, key))
        if operation["path"].startswith(_DEFAULTED_PATHS) and not is_in_list:
            parent = merge_patch
            for parent_key in parents:
                parent = parent.setdefault(parent_key, {})
            if operation["op"] == "remove":
                parent[key] = None  # in a merge patch, null removes a field
                continue
        # Unlike "replace", "add" also sets a field that is missing. In a list, it would insert.
        sets_field = operation["op"] == "replace" and not key.isdigit()
        operations.append({**operation, "op": "add"} if sets_field else operation)
    return merge_patch, operations


def _to_yaml(values: dict[str, Any]) -> str:
    """Serialize the values as YAML that is safe to print in a terminal or in the log of a CI job.

    Untrusted text may contain non-printable characters, or a command for the CI server, such as
    "::error". Both are escaped, which does not change the value that a YAML parser reads. The
    credentials in an address are hidden.
    """
    values = replace_parts(values, str, hide_in_addresses)
    text = _dump(values, allow_unicode=True)
    if CI_COMMAND.search(text):
        # YAML allows escapes only in double-quoted strings, so quote all of them.
        text = _dump(values, allow_unicode=False, default_style='"')
        return CI_COMMAND.sub(lambda match: f"\\x{ord(match[0]):x}", text)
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
