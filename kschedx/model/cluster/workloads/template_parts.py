"""Splits the change of a pod template into parts that can be taken back one by one.

A release may change the image, the ServiceAccount and the memory request. To find out which of them
keeps the pods from running, kschedx tests the template without each part. A part is one field of
the pod or of a container, one resource with its request and limit, or one volume with its mounts.

The templates are compared with all their fields if the input has them. A snapshot file lacks many
fields, and has facts in their place (see `unread_fields.py`). Each of those is then one part.
"""

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import Any, Final, Self

from kschedx.base.nested_values import Address, items_at, value_at, with_field
from kschedx.base.record import Record, field
from kschedx.model.api.change import as_revision
from kschedx.model.api.convert import convert
from kschedx.model.api.facts import ObjectFacts
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object, with_facts
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.pod_fields import Trait, fields_without
from kschedx.model.api.saved_facts import TemplateFieldChange
from kschedx.model.api.schema import Value
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.workloads.revisions import compare_templates, without_hash
from kschedx.model.snapshot.admission.unread_fields import UnreadFields, with_unread_fields
from kschedx.model.snapshot.snapshot import Snapshot

_UNREAD: Final = "unread"
"""The key under which the values of a template have the facts that stand for other fields."""
_CONTAINER_LISTS: Final = ("initContainers", "containers")
_MOUNT_LISTS: Final = ("volumeMounts", "volumeDevices")
_ACCOUNT_FIELDS: Final = ("serviceAccountName", "serviceAccount")
"""The field for the ServiceAccount, and its deprecated alias, which the API server fills in."""
_SPLIT_FIELDS: Final = ("nodeSelector", "affinity")
"""The fields of a pod spec of which each key is a rule of its own."""
_SCHEDULING_FIELDS: Final = frozenset(each.name for each in fields_without(Trait.HAS_OTHER_PARTS))


class TemplatePart(Record):
    """Changed fields of a pod template that belong together."""

    paths: tuple[Address[str], ...]
    """The fields, from the top of the template. The first is the main one."""
    volume: str = ""
    """The name of the volume that the part is about. Its mounts then belong to the part too."""

    @property
    def is_read_by_scheduler(self) -> bool:
        """Whether a snapshot file has all of the part, unlike a volume, whose mounts it lacks."""
        path = self.paths[0]
        return "resources" in path or path[1] in _SCHEDULING_FIELDS

    @property
    def unread_fact(self) -> str:
        """The name of the fact that stands for the part's fields; empty if the input has them."""
        return self.paths[0][1] if self.paths[0][0] == _UNREAD else ""


class TemplateChange(Record, dict=True):
    """The pod template of a workload before and after a change, as plain values."""

    workload: Workload
    """The workload after the change."""
    before: Value = field(default_factory=dict)
    after: Value = field(default_factory=dict)

    def __repr__(self) -> str:
        """Show no value, which may be secret."""
        return f"TemplateChange({self.workload.name})"

    @classmethod
    def of_values(cls, item: Workload, before: Any, after: Any) -> Self | None:
        """Compare two templates with all their fields; None if either of them is not known."""
        are_known = all(value_at(values, ("spec", "containers")) for values in (before, after))
        return cls(item, before, after) if are_known and _has_one_template(item) else None

    @classmethod
    def of_objects(
        cls, item: Workload, template: PodTemplate, earlier: Object, snapshot: Snapshot
    ) -> Self:
        """Compare the workload with the `template` of `earlier`, in the fields that kschedx reads.

        The change has no parts if that template is not known.
        """
        if not (template.spec.containers and _has_one_template(item)):
            return cls(item)
        old = UnreadFields.of(earlier, snapshot).known
        new = UnreadFields.of(item, snapshot).known
        # What is not known of the earlier version cannot be said to have changed.
        old = {key: old.get(key, value) for key, value in new.items()}
        return cls(item, _as_values(template, old), _as_values(item.template, new))

    @property
    def has_all_fields(self) -> bool:
        return bool(self.after) and _UNREAD not in self.after

    @cached_property
    def parts(self) -> tuple[TemplatePart, ...]:
        """The parts that differ, apart from images, which no simulation can test."""
        return tuple(
            part
            for part in self._possible_parts()
            if part.paths[0][-1] != "image" and self._differs_in(part)
        )

    def _differs_in(self, part: TemplatePart) -> bool:
        if self.values_without([part]) == self.after:
            return False
        return bool(part.unread_fact or self.changes_in(part))

    def _possible_parts(self) -> Iterator[TemplatePart]:
        yield TemplatePart(tuple(("spec", name) for name in _ACCOUNT_FIELDS))
        for name in self._keys_at(("spec",)):
            path = ("spec", name)
            if name in _CONTAINER_LISTS:
                for container in self._names_at(path):
                    yield from self._container_parts((*path, f"[{container}]"))
            elif name == "volumes":
                for volume in self._names_at(path):
                    yield TemplatePart(((*path, f"[{volume}]"),), volume)
            elif name in _SPLIT_FIELDS:
                yield from (TemplatePart(((*path, key),)) for key in self._keys_at(path))
            elif name not in _ACCOUNT_FIELDS:
                yield TemplatePart((path,))
        yield from (TemplatePart((("metadata", name),)) for name in ("labels", "annotations"))
        yield from (TemplatePart(((_UNREAD, key),)) for key in self._keys_at((_UNREAD,)))

    def _container_parts(self, path: Address[str]) -> Iterator[TemplatePart]:
        if value_at(self.before, path) is None or value_at(self.after, path) is None:
            yield TemplatePart((path,))
            return
        requests, limits = ((*path, "resources", side) for side in ("requests", "limits"))
        for resource in dict.fromkeys((*self._keys_at(requests), *self._keys_at(limits))):
            yield TemplatePart(((*requests, resource), (*limits, resource)))
        for name in self._keys_at(path):
            if name not in ("resources", *_MOUNT_LISTS):
                yield TemplatePart(((*path, name),))

    def _keys_at(self, path: Address[str]) -> list[str]:
        """Return the keys that a mapping has before or after the change."""
        mappings = (value_at(values, path) for values in (self.before, self.after))
        return sorted({key for each in mappings if isinstance(each, Mapping) for key in each})

    def _names_at(self, path: Address[str]) -> list[str]:
        """Return the names of the items that a list has before or after the change."""
        items = (*items_at(self.before, path), *items_at(self.after, path))
        return list(dict.fromkeys(str(item.get("name")) for item in items))

    def is_added(self, part: TemplatePart) -> bool:
        return all(value_at(self.before, path) is None for path in part.paths)

    def changes_in(self, part: TemplatePart) -> tuple[TemplateFieldChange, ...]:
        """Return the single values that a part changes. Those that may be secret are hidden."""
        return compare_templates(self.values_without([part]), self.after)

    def values_without(self, parts: Sequence[TemplatePart]) -> Value:
        """Return the template as it would be without these parts of the change."""
        values = self.after
        for part in parts:
            for path in part.paths:
                if (old := value_at(self.before, path)) != value_at(values, path):
                    values = with_field(values, path, old)
            if part.volume:
                values = self._with_earlier_mounts(values, part.volume)
        return values

    def _with_earlier_mounts(self, values: Value, volume: str) -> Value:
        for group in _CONTAINER_LISTS:
            for container in items_at(values, ("spec", group)):
                for name in _MOUNT_LISTS:
                    path = ("spec", group, f"[{container.get('name')}]", name)
                    mounts = items_at(values, path)
                    now = [mount for mount in mounts if mount.get("name") == volume]
                    old = [m for m in items_at(self.before, path) if m.get("name") == volume]
                    if old != now:
                        others = [mount for mount in mounts if mount not in now]
                        values = with_field(values, path, [*others, *old] or None)
        return values

    def workload_without(self, parts: Sequence[TemplatePart]) -> Workload:
        """Return the workload as it would be without these parts of the change."""
        if not parts:
            return self.workload
        values = self.values_without(parts)
        template = without_hash(convert(values, PodTemplate))
        facts = self.workload.template.metadata.facts.of_revision
        # Without all fields, only the facts show that the rest of the template has changed too.
        facts = ObjectFacts(restart=facts.restart) if self.has_all_fields else facts
        item = self.workload.with_template(with_facts(template, facts))
        if self.has_all_fields:
            return with_unread_fields(item, {"spec": {"template": values}})
        account = value_at(values, ("spec", _ACCOUNT_FIELDS[0]))
        return UnreadFields(service_account=account, **values.get(_UNREAD, {})).set_on(item)


def _has_one_template(item: Workload) -> bool:
    """Return whether all pods come from one template, unlike those of many an operator."""
    return len(item.templates) == 1 and not (item.direct_pod_owners or item.named_pods)


def _as_values(template: PodTemplate, unread: Mapping[str, Any]) -> Value:
    """Return a typed template as plain values, with the facts for its unread fields."""
    values = as_document(as_revision(without_hash(template)))
    values = with_field(values, ("spec", _ACCOUNT_FIELDS[0]), unread.get("service_account"))
    others = {key: value for key, value in unread.items() if key != "service_account"}
    return {**values, _UNREAD: others}
