"""Decides whether an error of the new manifests is the same as one of the base.

To take a new error for an inherited one would let a broken change pass. The words of two findings
cannot decide that, because they may omit the amount that has changed. So this compares their
`Grounds`, and the values that the two versions of the manifests have in the fields concerned.
"""

from collections.abc import Iterable, Iterator
from typing import Any, Final

from kschedx.base.record import Record
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.verdicts.origin import ABOUT_USED, SuspectField
from kschedx.changes.verdicts.risk import RiskTopic
from kschedx.findings.findings import Finding
from kschedx.input.files.manifests import Manifests
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.field_path import FieldPath, Where

_CONTENT: Final = frozenset({"image", "command", "args", "env", "envFrom", "labels", "annotations"})
"""The fields that ordinary changes touch. They count only for an error that names them."""
_SIZE: Final = frozenset({"replicas", "resources"})
"""Further such fields, unless the error is that pods are not created or scheduled."""
_CLUSTER_POLICY_KINDS: Final = frozenset(
    {"ClusterQueue", "PriorityClass", "Queue", "ResourceFlavor", "RuntimeClass", "StorageClass"}
)
"""The kinds whose objects set the rules for others in all namespaces."""
_NAMESPACE_POLICY_KINDS: Final = frozenset({"LimitRange", "LocalQueue", "ResourceQuota"})
"""The kinds whose objects set the rules for others in their own namespace."""


class ErrorComparison(Record):
    """Compares the errors of two versions of the manifests, which were checked in one cluster."""

    base: ApplyPlan
    plan: ApplyPlan

    def is_same_error(self, old: Finding, new: Finding) -> bool:
        """Return whether `new` has the rule, the amount and the cause of the base's `old`."""
        return (old.key, old.amount) == (new.key, new.amount) and self.has_same_cause(old, new)

    def has_same_cause(self, old: Finding, new: Finding) -> bool:
        """Return whether both are about one object, and have the same cause, under any rule."""
        if (old.object, old.grounds) != (new.object, new.grounds):
            return False
        if not (old.object.as_tuple in self.base.manifests.documents or old.grounds.is_complete):
            return False  # nothing shows that it is unchanged
        return list(_inputs_of(old, self.base)) == list(_inputs_of(old, self.plan))

    def changes_value_at_fault(self, old: Finding) -> bool:
        """Return whether the change gives another value to a field that the base's error names."""
        fields = old.grounds.fields
        return _field_values(fields, old, self.base) != _field_values(fields, old, self.plan)


def _field_values(fields: Iterable[SuspectField], error: Finding, plan: ApplyPlan) -> list[object]:
    """Return what an apply has in these fields, as far as it can matter for the error."""
    ignored = _ignored_keys(error)
    return [
        # null is the same as unset.
        [
            _without(ignored, value)
            for value in _values_of(field, error, plan.manifests)
            if value is not None
        ]
        for field in fields
    ]


def _ignored_keys(error: Finding) -> frozenset[str]:
    return _CONTENT if error.topic.prevents_scheduling else _CONTENT | _SIZE


def _inputs_of(error: Finding, plan: ApplyPlan) -> Iterator[object]:
    """Yield the parts of an apply that the error depends on, or may depend on."""
    manifests = plan.manifests
    grounds = error.grounds
    fields = grounds.fields or (() if grounds.is_complete else error.suspect_fields)
    yield _field_values(fields, error, plan)
    if grounds.is_complete:
        return

    # With --dry-run=server, only the server's message says what it objects to.
    write = plan.sync.writes.get(error.object)
    yield write.dry_run.server_message if write else ""

    ignored = _ignored_keys(error)
    # A change of the pod template does not make the refusal of another field another one.
    is_in_template = any("template" in field.path for field in grounds.fields)
    if error.topic is RiskTopic.IMMUTABLE_FIELD and not is_in_template:
        ignored |= {"template"}
    yield {
        (kind, namespace, name): _without(ignored, manifest.value)
        for (kind, namespace, name), manifest in manifests.documents.items()
        if (kind, namespace, name) == error.object.as_tuple
        or _sets_rules_for(error.object, manifest.kind, namespace)
    }


def _sets_rules_for(subject: ObjectName, kind: str, namespace: str) -> bool:
    """Return whether an object of this kind in this namespace can be a policy for `subject`."""
    if kind in _NAMESPACE_POLICY_KINDS:
        # An error of an object without a namespace may concern the pods of any namespace.
        return subject.namespace in (namespace, "")
    return kind in _CLUSTER_POLICY_KINDS


def _values_of(field: SuspectField, error: Finding, manifests: Manifests) -> Iterator[Any]:
    """Yield each value that the manifests have in a field of the error."""
    name = field.object or error.object
    if manifest := manifests.documents.get(name.as_tuple):
        for path in field.paths_in(name.kind):
            yield from _values_at(manifest.value, path)


def _values_at(value: Any, path: FieldPath) -> Iterator[Any]:
    """Yield the values at a path. There can be several, as a list needs no index."""
    if not path:
        yield value
        return
    step, rest = path[0], path[1:]
    if isinstance(value, list):
        for index, item in enumerate(value):
            if not isinstance(step, int):
                yield from _values_at(item, path)
            elif step == index:
                yield from _values_at(item, rest)
    elif isinstance(step, Where):
        if step.value in map(str, _values_at(value, step.path)):
            yield from _values_at(value, rest)
    elif isinstance(value, dict) and step in value:
        yield from _values_at(value[step], rest)


def _without(keys: frozenset[str], value: Any) -> Any:
    """Return a copy of a value that lacks these keys at any depth."""
    if isinstance(value, dict):
        kept = {key: _without(keys, item) for key, item in value.items() if key not in keys}
        if kept.get("metadata") == {}:  # it was only there to hold labels or annotations
            del kept["metadata"]
        return kept
    return [_without(keys, item) for item in value] if isinstance(value, list) else value


def loses_data_again(finding: Finding, base: Manifests, manifests: Manifests) -> bool:
    """Return whether the base's finding is a loss that this change repeats, and so hides nothing.

    That is so for content that the cluster has got since, and that each apply empties, and for a
    recreated claim that has changed once more.
    """
    if finding.about.startswith(ABOUT_USED):
        return True
    if finding.topic is not RiskTopic.RECREATED_CLAIM:
        return False
    old = base.documents.get(finding.object.as_tuple)
    new = manifests.documents.get(finding.object.as_tuple)
    return old is not None and new is not None and old.value != new.value
