"""Finds the changes to immutable fields of workloads and pods, which the API server refuses.

Examples are a new selector in a Deployment, or a new image in a Job's template. For built-in kinds,
the refused changes come from the table in `update_rules.py`. For a custom kind, they come from the
method `validate_update` of its type in model/api/workloads.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.nested_values import value_at
from kschedx.base.words import join_names
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.api.schema import Value
from kschedx.model.api.served_kinds import kind_with_group
from kschedx.model.api.validation import RECREATE_ADVICE, InvalidField, RefusalAdvice
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.snapshot.admission.stored_template import normalize_spec
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.replay.apiserver.merging.differences import FieldChange
from kschedx.replay.apiserver.merging.workload_updates import WorkloadUpdate
from kschedx.replay.apiserver.proposal import Proposal
from kschedx.replay.apiserver.validation.update_rules import (
    UpdateRules,
    find_refused_changes,
    update_rules,
)

_STRUCTURAL_KEYS: Final = frozenset(
    {"metadata", "spec", "template", "containers", "initContainers"}
)
"""The keys that only lead to a field of a pod or container, and do not say what has changed."""


def immutable_in_workload(
    before: Object, update: WorkloadUpdate, server: Release
) -> Iterator[InvalidField]:
    """Yield a refusal for each immutable field that `update` changes in the workload `before`."""
    if not (isinstance(before, Workload) and isinstance(update.item, Workload)):
        return
    if BY_TYPE[type(before)].is_custom:
        for refusal in update.item.validate_update(before, update.fields, update.template_fields):
            if refusal.needs_recreation:
                # Prefer a refusal that shows the exact path, with its old and new value.
                yield next(_changes_in_field(refusal.top_field, update), refusal)
            else:
                yield refusal
        return

    # Each path begins with "spec", so `path[1]` is a field of the spec.
    refused = list(_refused_changes(before, update, server))
    pod_fields = {_field_of_pod(change) for change in refused if change.path[1] == "template"}
    # The last manifest may also differ in fields whose new value the cluster has already.
    pod_fields = pod_fields.intersection(update.template_fields) or pod_fields
    if pod_fields:
        why = f"of a {before.kind_name} cannot change its {join_names(sorted(pod_fields))}"
        remedy = RefusalAdvice(f"Give the {before.kind_name} another name, or delete it first")
        yield InvalidField(
            "spec.template", why, remedy, needs_recreation=True, changed_parts=frozenset(pod_fields)
        )

    first_by_field: dict[str, FieldChange] = {}
    for change in refused:
        if change.path[1] != "template":
            first_by_field.setdefault(change.path[1], change)
    for _, change in sorted(first_by_field.items()):
        yield InvalidField.of_immutable_change(change.path, change.old, change.new, RECREATE_ADVICE)


def _refused_changes(
    before: Workload, update: WorkloadUpdate, server: Release
) -> Iterator[FieldChange]:
    """Yield the changes in the spec of a built-in workload that the server refuses."""
    # Most updates change only the template of a kind that rolls it out, and need no table.
    fields = update.fields - ({"template"} if isinstance(before, Rollable) else set())
    if not before.selector:  # the API server chooses it, or an older snapshot lacks it
        fields -= {"selector"}
    if isinstance(before, Job) and isinstance(update.item, Job):
        # Only an Indexed Job may change its completions, and only to equal its parallelism.
        fields -= {"completions"}
        old_completions = before.spec.completions
        new_completions = update.item.spec.completions
        # `compared_specs[0]` is the pair of the stored and the merged spec.
        is_indexed = any(
            spec.get("completionMode") == "Indexed"
            for spec in (update.manifest_spec, *update.compared_specs[0])
        )
        may_change = is_indexed and new_completions == update.item.spec.parallelism
        if old_completions != new_completions and not may_change:
            yield FieldChange(("spec", "completions"), old_completions, new_completions)
    if not fields:
        return
    for old_spec, new_spec in update.compared_specs:
        rules = _rules_of(before, server)
        old = rules.as_stored({"spec": _normalized_spec(old_spec)})
        new = rules.as_stored({"spec": _normalized_spec(new_spec)})
        for change in rules.refused_changes(old, new):
            if change.path[1] in fields:
                yield change


def _rules_of(item: Object, server: Release) -> UpdateRules:
    kind = BY_TYPE[type(item)]
    return update_rules(kind_with_group(kind.api_version, kind.kind), server.minor)


def _normalized_spec(spec: Value) -> Value:
    """Return a workload's spec normalized for comparison, with its pod template as it is."""
    return normalize_spec(spec, lambda amount: amount) | {"template": spec.get("template")}


def _field_of_pod(change: FieldChange) -> str:
    """Return the name of the field of a pod or container in which a change is, such as "env"."""
    names = (key for key in change.path if key not in _STRUCTURAL_KEYS and not key.startswith("["))
    return next(names, change.path[-1])


def _changes_in_field(name: str, update: WorkloadUpdate) -> Iterator[InvalidField]:
    """Yield a refusal for every value that changes inside the immutable field `spec.<name>`."""
    for old_spec, new_spec in update.compared_specs:
        old = _normalized_spec(old_spec).get(name)
        new = _normalized_spec(new_spec).get(name)
        for change in find_refused_changes(old, new, lambda path, action: True, ("spec", name)):
            yield InvalidField.of_immutable_change(
                change.path, change.old, change.new, RECREATE_ADVICE
            )


def immutable_in_pod(proposal: Proposal, release: Release) -> Iterator[InvalidField]:
    """Yield a refusal if a pod's new manifest changes immutable fields.

    The manifest is compared with the previous one. The stored pod cannot be used for this, because
    admission has changed it.
    """
    old_spec = value_at(proposal.last_applied, "spec")
    new_spec = value_at(proposal.manifest, "spec")
    if old_spec is None or new_spec is None or old_spec == new_spec:
        return
    rules = update_rules(Pod.kind_name, release.minor)
    old = _with_default_requests(rules.as_stored({"spec": old_spec}))
    new = _with_default_requests(rules.as_stored({"spec": new_spec}))
    pod_fields = {
        _field_of_pod(change)
        for change in rules.refused_changes(old, new)
        if not _is_default_pull_policy(change, [old_spec, new_spec])
    }
    if pod_fields:
        why = f"of a pod cannot change its {join_names(sorted(pod_fields))}"
        remedy = RefusalAdvice("Delete the pod first")
        yield InvalidField(
            "spec", why, remedy, needs_recreation=True, changed_parts=frozenset(pod_fields)
        )


def _is_default_pull_policy(change: FieldChange, specs: list[Value]) -> bool:
    """Return whether the change is in an imagePullPolicy that none of the pod `specs` states.

    The default policy depends on the image's tag. But a pod keeps its policy if its image changes.
    """
    if change.path[-1] != "imagePullPolicy":
        return False
    _, list_name, item_segment, field = (
        change.path
    )  # such as spec, containers, [app], imagePullPolicy
    for spec in specs:
        for container in spec[list_name]:
            if f"[{container['name']}]" == item_segment and container.get(field):
                return False
    return True


def _with_default_requests(pod: Value) -> Value:
    """Set each missing request of a pod to its limit, in place, as the API server does."""
    for list_name in ("containers", "initContainers"):
        for container in value_at(pod, f"spec.{list_name}") or ():
            if limits := value_at(container, "resources.limits"):
                resources = container["resources"]
                resources["requests"] = limits | resources.get("requests", {})
    return pod
