"""The immutable fields of workloads and pods.

Those of built-in kinds are recorded in the table of `update_rules`. Those of a custom kind are in
its file in api/workloads.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.words import join_names
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.api.schema import Value
from kschedx.model.api.served_kinds import kind_with_group
from kschedx.model.api.validation import RECREATE_IT, InvalidField, RefusalAdvice
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.snapshot.admission.stored_template import normalize_spec
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.replay.apiserver.differences import FieldChange
from kschedx.replay.apiserver.proposal import Proposal
from kschedx.replay.apiserver.update_rules import (
    UpdateRules,
    changes,
    update_rules,
)
from kschedx.replay.apiserver.workload_updates import Update

_PARTS: Final = frozenset({"metadata", "spec", "template", "containers", "initContainers"})
"""The keys on the way to a field of a pod, which do not say what has changed."""


def immutable_in_workload(
    before: Object, update: Update, server: Release
) -> Iterator[InvalidField]:
    """Yield the immutable fields of a workload that the update changes."""
    if not (isinstance(before, Workload) and isinstance(update.item, Workload)):
        return
    if BY_TYPE[type(before)].custom:
        for refused in update.item.validate_update(before, update.fields, update.template_fields):
            name = refused.top_field
            changed = _changes_of(name, update) if refused.needs_recreation else iter(())
            yield next(changed, refused)
        return
    found = list(_refused_changes(before, update, server))
    names = {_field_of_pod(change) for change in found if change.path[1] == "template"}
    # The base may differ in further fields, which the cluster has already.
    if names := names.intersection(update.template_fields) or names:
        why = f"of a {before.kind_name} cannot change its {join_names(sorted(names))}"
        remedy = RefusalAdvice(f"Give the {before.kind_name} another name, or delete it first")
        yield InvalidField("spec.template", why, remedy, needs_recreation=True)
    first = {change.path[1]: change for change in reversed(found) if change.path[1] != "template"}
    for _, first_change in sorted(first.items()):
        yield InvalidField.changed(
            first_change.path, first_change.old, first_change.new, RECREATE_IT
        )


def _refused_changes(before: Workload, update: Update, server: Release) -> Iterator[FieldChange]:
    # Most updates change only the template of a kind that rolls it out, and need no table.
    fields = update.fields - ({"template"} if isinstance(before, Rollable) else set())
    if not before.selector:  # the API server chooses it, or an older snapshot lacks it
        fields -= {"selector"}
    if isinstance(before, Job) and isinstance(update.item, Job):
        fields -= {"completions"}
        old = before.spec.completions
        new = update.item.spec.completions
        is_indexed = any(
            spec.get("completionMode") == "Indexed" for spec in (update.stated, *update.specs[0])
        )
        if old != new and not (is_indexed and new == update.item.spec.parallelism):
            yield FieldChange(("spec", "completions"), old, new)
    for specs in update.specs if fields else ():
        rules = _rules_of(before, server)
        was, now = (rules.as_stored({"spec": _with_template(spec)}) for spec in specs)
        yield from (
            change for change in rules.refused_changes(was, now) if change.path[1] in fields
        )


def _rules_of(item: Object, server: Release) -> UpdateRules:
    kind = BY_TYPE[type(item)]
    return update_rules(kind_with_group(kind.api_version, kind.kind), server.minor)


def _with_template(spec: Value) -> Value:
    """Return a workload's spec without what only a server adds to its templates."""
    return normalize_spec(spec, lambda amount: amount) | {"template": spec.get("template")}


def _field_of_pod(change: FieldChange) -> str:
    """Return the name of the field of a pod or container in which a change is, such as "env"."""
    names = (key for key in change.path if key not in _PARTS and not key.startswith("["))
    return next(names, change.path[-1])


def _changes_of(name: str, update: Update) -> Iterator[InvalidField]:
    for specs in update.specs:
        old, new = (_with_template(spec).get(name) for spec in specs)
        for change in changes(old, new, lambda path, action: True, ("spec", name)):
            yield InvalidField.changed(change.path, change.old, change.new, RECREATE_IT)


def immutable_in_pod(proposal: Proposal, release: Release) -> Iterator[InvalidField]:
    """Yield an error if a pod's new manifest changes immutable fields.

    It is compared with the previous manifest. The stored pod cannot be used for this, because
    admission has changed it.
    """
    specs = [value_at(each, "spec") for each in (proposal.last, proposal.manifest)]
    if None in specs or specs[0] == specs[1]:
        return
    rules = update_rules(Pod.kind_name, release.minor)
    old, new = (_with_requests(rules.as_stored({"spec": spec})) for spec in specs)
    found = (
        change for change in rules.refused_changes(old, new) if not _follows_image(change, specs)
    )
    if names := sorted(set(map(_field_of_pod, found))):
        why = f"of a pod cannot change its {join_names(names)}"
        yield InvalidField(
            "spec", why, RefusalAdvice("Delete the pod first"), needs_recreation=True
        )


def _follows_image(change: FieldChange, specs: list[Value]) -> bool:
    """Return whether only the default pull policy of an image differs. The pod keeps its own."""
    if change.path[-1] != "imagePullPolicy":
        return False
    _, group, name, field = change.path
    containers = (
        container for spec in specs for container in spec[group] if f"[{container['name']}]" == name
    )
    return not any(container.get(field) for container in containers)


def _with_requests(pod: Value) -> Value:
    """Give each container of a normalized pod its limits as requests, as the API server does."""
    for group in ("containers", "initContainers"):
        for container in value_at(pod, f"spec.{group}") or ():
            if limits := value_at(container, "resources.limits"):
                container["resources"]["requests"] = limits | container["resources"].get(
                    "requests", {}
                )
    return pod
