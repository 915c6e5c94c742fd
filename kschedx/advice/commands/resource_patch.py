"""Finds and patches the fields of a custom resource that configure one of its pods."""

from __future__ import annotations

import copy
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from kschedx.advice.edits.edit import Edit, PodEdit
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.kubectl.diffs import changed_keys
from kschedx.base.record import Record, replace
from kschedx.model.api.json_patch import Operation, as_document, operations
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.operated.additions import overriding_fields
from kschedx.model.cluster.operated.places import ResourcePart, places_of
from kschedx.model.cluster.operated.pod_sets import (
    REQUIRED,
    PodSet,
    pod_set,
    with_node_test,
    with_value,
    zone_requirement,
)
from kschedx.model.cluster.operated.run_pods import STAGES, RunStage
from kschedx.model.cluster.operators import Operated, followers_of, part_of, whole_resource
from kschedx.model.cluster.printed_commands import ResourcePatch
from kschedx.model.ecosystem.operator_pods import POD_RULES
from kschedx.model.ecosystem.owner_kind import (
    ANTI_AFFINITY,
    CONTAINERS,
    INIT_CONTAINERS,
    PLACEMENT,
    POD_SPEC,
    REPLICAS,
    RESOURCES,
    TOLERATIONS,
)
from kschedx.model.ecosystem.pod_replacement import REPLACEMENTS, UNLISTED
from kschedx.model.ecosystem.pod_rules import PodRules
from kschedx.model.snapshot.custom_resources import TYPES, CustomResource, key_of_items, value_at
from kschedx.model.snapshot.files.field_path import FieldPath, Where
from kschedx.model.snapshot.snapshot import Snapshot

# Names the field of a custom resource in which to make a change of one of its pods.

Spec = Mapping[str, Any]


class ResourceFields(Record):
    """The fields of a custom resource that configure one pod."""

    operated: Operated
    pod: Pod
    pods: PodSet | None
    """The set that the pod belongs to; None if that is not known."""
    is_read: bool
    """Whether the resource was read. If not, `pods` has only the name of the set."""

    @classmethod
    def of(cls, operated: Operated, pod: Pod, snapshot: Snapshot) -> ResourceFields:
        read = snapshot.custom_resource(operated.group, operated.kind, pod.namespace, operated.name)
        whole = whole_resource(operated, pod).name
        if read and (pods := _set_of(pod, read, whole)):
            return cls(operated, pod, pods, is_read=True)
        # The stored resource may lack a set that a manifest adds.
        outline = _outline(operated, pod)
        pods = None if outline is None else _set_of(pod, outline, whole)
        return cls(operated, pod, pods, is_read=False)

    @property
    def pod_spec(self) -> str:
        path = self.operated.known.pod_spec
        return str(next(self.pods.place.fields(path))) if self.pods else f"spec.{path}"

    def without_copies(self, spec: Spec, snapshot: Snapshot) -> dict[str, Any]:
        """Return a pod spec without the init containers whose resources the operator fills in."""
        pod = self.pod
        stated = self.pods.spec.get(INIT_CONTAINERS, ()) if self.pods else ()
        copies = {name for c in pod.spec.containers for name in followers_of(pod, c.name, snapshot)}
        copies -= {container.get("name") for container in stated if container.get(RESOURCES)}
        kept = [
            container
            for container in spec.get(INIT_CONTAINERS, ())
            if container.get("name") not in copies
        ]
        return {**spec, INIT_CONTAINERS: kept} if copies else dict(spec)

    def describe(self, settings: Sequence[str], before: Spec, after: Spec) -> tuple[str, list[str]]:
        """Return the fields for the settings in which two pod specs differ, and notes on them.

        Both are empty unless all those fields are known.
        """
        known = self.operated.known
        exact = list[str]()
        notes = list[str]()
        legend = ""
        for setting in dict.fromkeys(settings):
            changes = list(_changes(setting, before, after))
            names = [self._field(*change) for change in changes]
            if not (names and all(names)):
                setting_path = f"containers[].{setting}" if setting == RESOURCES else setting
                embedded = known.pod_spec and setting != REPLICAS
                names = [f"{self.pod_spec}.{setting_path}" if embedded else known.path_of(setting)]
                legend = f", {known.legend}" if known.legend else ""
            exact += names
            amounts = [str(detail[-1]) for _, details in changes for detail in details]
            notes += self._formulas(amounts, names) if setting == RESOURCES else ()
        if not (exact and all(exact)):
            return "", []
        return f"{' and '.join(dict.fromkeys(exact))}{legend}", notes

    def _field(self, path: FieldPath, details: Sequence[FieldPath]) -> str:
        """Return the field that holds one of the details, or else the field that would hold it."""
        pods = self.pods
        known = self.operated.known
        if pods is None:
            return ""
        if path == (REPLICAS,):  # of a single set, the table names the field that scales it
            return str(next(pods.fields(REPLICAS), "")) if known.parts else ""
        fields: dict[str, None] = {}
        for detail in (*details, ()):
            for field in pods.translate((*path, *detail)):
                whole = (
                    field.path[: -len(detail)]
                    if field.path[-len(detail) :] == detail
                    else field.path
                )
                name = str(replace(field, path=whole))
                if field.is_stated:
                    return name
                fields[name] = None
        if known.pod_spec:
            return ""
        return next(iter(fields), "") if self.is_read else " or ".join(fields)

    def _formulas(self, amounts: Sequence[str], fields: Sequence[str]) -> Iterator[str]:
        """Yield a note for each changed request that is not simply the value of its field."""
        for formula in POD_RULES.get(
            (self.operated.group, self.operated.kind), PodRules()
        ).formulas:
            changes = any(amount.startswith(formula.amount) for amount in amounts)
            if changes and any(field.endswith(formula.fields) for field in fields):
                yield formula.note


def _changes(
    setting: str, before: Spec, after: Spec
) -> Iterator[tuple[FieldPath, list[FieldPath]]]:
    """Yield the path of a setting in a pod spec, with the paths below it that differ."""
    if setting != RESOURCES:
        old, new = (value_at(spec, setting) or {} for spec in (before, after))
        keys = changed_keys(old, new) if isinstance(old, dict) and isinstance(new, dict) else ()
        yield tuple(setting.split(".")), [(key,) for key in keys]
        return
    for group in (CONTAINERS, INIT_CONTAINERS):
        for pair in zip(before.get(group, ()), after.get(group, ()), strict=False):
            details: list[FieldPath] = [
                (side, name)
                for side in ("requests", "limits")
                for name in changed_keys(*(value_at(c, f"{RESOURCES}.{side}") or {} for c in pair))
            ]
            if details:
                yield (group, Where(("name",), pair[0].get("name", "")), RESOURCES), details


def _set_of(pod: Pod, resource: CustomResource, whole_name: str) -> PodSet | None:
    """Return the set that a pod belongs to; None if there is none, or there may be several."""
    if stages := STAGES.get((resource.group, resource.kind)):
        sets = [stage.pods for stage in stages(resource) if isinstance(stage, RunStage)]
    else:
        sets = [pod_set(place, whole_name, None) for place in places_of(resource)]

    def likeness(candidate: PodSet) -> tuple[bool, ...]:
        spec = candidate.template.spec
        return (
            candidate.prefix == pod.name.rpartition("-")[0],
            candidate.place.name in pod.spec.node_selector.values(),  # an OSD on its node
            candidate.replicas > 0,
            (spec.node_selector, spec.affinity) == (pod.spec.node_selector, pod.spec.affinity),
        )

    sets = sorted(
        (candidate for candidate in sets if candidate.has(pod.name, pod.labels)), key=likeness
    )
    best = [candidate for candidate in sets if likeness(candidate) == likeness(sets[-1])]
    return best[0] if len({candidate.place.name for candidate in best}) == 1 else None


def _outline(operated: Operated, pod: Pod) -> CustomResource | None:
    """Return a resource with only the sets that the pod may belong to; None if it has just one."""
    key = (operated.group, operated.kind)
    parts = operated.known.parts
    if key not in TYPES or not parts:
        return None
    spec: dict[str, Any] = {}
    for part in parts:
        field = part.partition("[")[0]
        item = key_of_items(part)
        name = part_of(operated, pod, field)
        if name or not item:
            spec = with_value(spec, field, [{item: name}] if item else {field: None})
    return TYPES[key](metadata=ObjectMeta(name=operated.name, namespace=pod.namespace), spec=spec)


# Builds the patch that makes edits of a pod in its operator's custom resource.


class _InexactError(Exception):
    """No field of the resource is known to give the pod exactly this change."""


def resource_patch(
    resource: CustomResource, part: str, pod: Pod, edits: Sequence[Edit], first: int = -1
) -> ResourcePatch | None:
    """Return the patch for the edits from `first` on; None if a field is not certain.

    `part` is the name of the pod's set in the resource, such as a node set.
    """
    whole = ResourcePart(resource)
    if not (resource.known.listed and whole.is_compared):
        return None
    if resource.unreadable_paths() or any(overriding_fields(whole)):
        return None
    try:
        editor = _Editor(resource, part, pod)
        for edit in edits[:first]:
            editor.apply(edit)
        before = copy.deepcopy(editor.document)
        for edit in edits[first:]:
            editor.apply(edit)
    except _InexactError:
        return None
    patch = list(operations(before, editor.document))
    place = resource.group, resource.kind, resource.namespace, resource.name
    steps = [each["path"].split("/")[1:] for each in patch]
    if any(isinstance(value, list) for path in steps for _, value in _parents(before, path)):
        tests = {test["path"]: test for path in steps for test in _tests(before, path)}
        return ResourcePatch(*place, (*tests.values(), *patch))
    return ResourcePatch(*place, _merge_patch(before, editor.document)) if patch else None


def changed_settings(before: Mapping[str, Any], after: Mapping[str, Any]) -> Iterator[str]:
    """Yield the fields that differ between two pod specs, such as "affinity.nodeAffinity".

    The names have the same form as the keys of `OwnerKind.fields`.
    """
    for key in changed_keys(before, after):
        if key == "affinity":
            kinds = changed_keys(before.get(key, {}), after.get(key, {}))
            yield from (f"{key}.{kind}" for kind in kinds)
        elif key in ("containers", "initContainers"):
            pairs = zip(before.get(key, ()), after.get(key, ()), strict=False)
            yield from (field for pair in pairs for field in changed_keys(*pair))
        else:
            yield key


class _Editor:
    """Carries edits of a pod over to a copy of its custom resource."""

    def __init__(self, resource: CustomResource, part: str, pod: Pod) -> None:
        known = resource.known
        self._rules = POD_RULES[resource.group, resource.kind]
        row = REPLACEMENTS.get((resource.group, resource.kind), UNLISTED)
        self._copies = row.init_containers_follow
        self._zones = [test for _, test in zone_requirement(ResourcePart(resource), self._rules)]
        self._raises_limits = ResourcePart(resource).additions.raises_limits
        self.document = {"spec": copy.deepcopy(resource.spec)}
        self._pod = pod.with_spec(priority=None)  # computed from the class, in no manifest
        mains = self._rules.container, *ResourcePart(resource).additions.jobs
        self._main = next(
            (container.name for container in pod.spec.containers if container.name in mains), ""
        )
        if not self._main:
            raise _InexactError  # a helper, such as a connection pooler
        paths = known.read_paths
        if known.parts:
            field = known.placeholder.partition("[")[0]
            names = [entry.get("name") for entry in resource.value(field, ())]
            if part not in names:
                raise _InexactError
            item = f"{field}.{names.index(part)}"
            paths = {name: path.replace(known.placeholder, item) for name, path in paths.items()}
        self._paths = {name: f"spec.{path}" for name, path in paths.items()}

    def apply(self, edit: Edit) -> None:
        if edit.scales_to is not None:
            self._set(self._paths[REPLICAS], edit.scales_to)
            return
        if isinstance(edit, ManualStep) and edit.prefers_anti_affinity:
            self._prefer_anti_affinity()
            return
        if not isinstance(edit, PodEdit):
            raise _InexactError
        before = as_document(self._pod.spec)
        self._pod = edit.apply_to_pod(self._pod)
        after = as_document(self._pod.spec)
        if any(with_node_test(after, zone) != after for zone in self._zones):
            raise _InexactError  # the operator would add its own requirement
        for setting in dict.fromkeys(changed_settings(before, after)):
            if setting == RESOURCES:
                self._set_resources(before, after)
            else:
                path = self._placement_path(setting)
                sides = value_at(before, setting), value_at(after, setting)
                stated = self._get(path) or self._rules.default_of(setting, sides[0])
                self._set(path, _carried(stated, *sides))

    def _prefer_anti_affinity(self) -> None:
        """Switch the operator's own term to preferred, if that is the pod's only required one."""
        generated = self._rules.anti_affinity
        terms = value_at(as_document(self._pod.spec), f"{ANTI_AFFINITY}.{REQUIRED}") or ()
        if (
            generated is None
            or len(terms) != 1
            or self._get(f"spec.{generated.type}") != "required"
            or self._get(f"{self._paths[ANTI_AFFINITY]}.{REQUIRED}")
        ):
            raise _InexactError
        self._set(f"spec.{generated.type}", "preferred")

    def _get(self, path: str) -> Any:
        return value_at(self.document, path)

    def _set(self, path: str, value: Any) -> None:
        *steps, last = path.split(".")
        place: Any = self.document
        for step in steps:
            place = place[int(step)] if isinstance(place, list) else place.setdefault(step, {})
        if value is None:
            place.pop(last, None)
        else:
            place[last] = value

    def _pod_spec(self) -> str:
        if POD_SPEC not in self._paths:
            raise _InexactError
        path = self._paths[POD_SPEC]
        if self._get(path) is None:
            self._set(path, {"containers": []})  # a required field
        return path

    def _placement_path(self, setting: str) -> str:
        if setting not in PLACEMENT:
            raise _InexactError
        path = self._paths.get(setting, "")
        embedded = f"{self._paths.get(POD_SPEC)}.{setting}"
        if path and self._get(embedded):  # it overrides the field
            if self._get(path) and setting != TOLERATIONS:
                raise _InexactError  # the pod has a mix of both
            return embedded
        return path or f"{self._pod_spec()}.{setting}"

    def _set_resources(self, before: Any, after: Any) -> None:
        main = self._main
        was, now = ({c["name"]: c.get(RESOURCES) for c in s["containers"]} for s in (before, after))
        if changed_keys(was, now) != [main]:
            raise _InexactError
        self._check_init_containers(before, after, was[main], now[main])
        listed = self._paths.get(CONTAINERS, f"{self._paths.get(POD_SPEC)}.containers")
        named = (
            n
            for n, container in enumerate(self._get(listed) or ())
            if container.get("name") == main
        )
        paths = [*(f"{listed}.{n}.{RESOURCES}" for n in named), self._paths[RESOURCES]]
        paths = [path for path in paths if self._get(path)]
        if not paths:  # stating one amount would drop the other defaults
            embeds = POD_SPEC in self._paths and self._rules.resources_in_pod_spec
            self._set(self._main_container() if embeds else self._paths[RESOURCES], now[main])
            return
        if paths[1:] and not self._rules.pod_spec_overrides:
            raise _InexactError
        for side in ("requests", "limits"):
            old, new = ((containers[main] or {}).get(side, {}) for containers in (was, now))
            names = [*changed_keys(old, new)]
            if side == "limits" and self._raises_limits:  # it would sink with its request
                requests = [containers[main].get("requests", {}) for containers in (was, now)]
                names += (
                    n for n in changed_keys(*requests) if n in new and new[n] == requests[0].get(n)
                )
            for name in names:
                stating = [path for path in paths if name in (self._get(f"{path}.{side}") or ())]
                # A removal must not uncover the value that was overridden.
                for path in stating if name not in new else (stating or paths)[:1]:
                    amounts = (self._get(f"{path}.{side}") or {}) | {name: new.get(name)}
                    self._set(f"{path}.{side}", {k: v for k, v in amounts.items() if v is not None})

    def _check_init_containers(self, before: Any, after: Any, was: Any, now: Any) -> None:
        """Require that exactly those change which copy the main container's resources, `was`."""
        stated = self._get(f"{self._paths.get(POD_SPEC)}.{INIT_CONTAINERS}") or ()
        sized = {container.get("name") for container in stated if container.get(RESOURCES)}
        for old, new in zip(
            *(spec.get(INIT_CONTAINERS, ()) for spec in (before, after)), strict=True
        ):
            follows = self._copies and old.get(RESOURCES) == was and old["name"] not in sized
            if new.get(RESOURCES) != (now if follows else old.get(RESOURCES)):
                raise _InexactError

    def _main_container(self) -> str:
        """Return the path of the main container's resources in the embedded pod spec."""
        listed = f"{self._pod_spec()}.containers"
        main = self._rules.container
        containers = self._get(listed) or []
        names = [container.get("name") for container in containers]
        if main not in names:
            self._set(listed, [*containers, {"name": main}])
        return f"{listed}.{[*names, main].index(main)}.{RESOURCES}"


def _carried(stated: Any, before: Any, after: Any) -> Any:
    """Apply the change of a pod's field to the resource's field, which lacks what others added."""
    if (stated or None) == (before or None):
        return after
    if isinstance(before, dict):
        stated, after = stated or {}, after or {}
        keys = changed_keys(before, after)
        new = stated | {k: _carried(stated.get(k), before.get(k), after.get(k)) for k in keys}
        return {key: value for key, value in new.items() if value is not None} or None
    if isinstance(before, list):
        stated, after = stated or [], after or []
        removed = [item for item in before if item not in after]
        if all(item in stated for item in removed):
            added = [item for item in after if item not in before and item not in stated]
            return [*(item for item in stated if item not in removed), *added] or None
    raise _InexactError


def _parents(value: Any, steps: Sequence[str]) -> Iterator[tuple[int, Any]]:
    """Yield each object or list on the way to a field, with its depth."""
    for depth, step in enumerate(steps):
        yield depth, value
        value = value_at(value, step)


def _tests(document: Any, steps: Sequence[str]) -> Iterator[Operation]:
    """Yield a test of each list item on a path, so that the patch fails if the item has moved."""
    for depth, parent in _parents(document, steps):
        item = value_at(parent, steps[depth]) if isinstance(parent, list) else None
        path = "/".join(("", *steps[: depth + 1]))
        keys = (key for key in ("name", "key", "topologyKey") if value_at(item, key))
        if key := next(keys, ""):
            yield {"op": "test", "path": f"{path}/{key}", "value": value_at(item, key)}


def _merge_patch(before: Any, after: Any) -> Any:
    if not (isinstance(before, dict) and isinstance(after, dict)):
        return after
    return {k: _merge_patch(before.get(k), after.get(k)) for k in changed_keys(before, after)}
