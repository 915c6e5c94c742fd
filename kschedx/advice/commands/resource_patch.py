"""Translates a change of a pod into a change of the custom resource that the pod comes from.

If a fix lowers the cpu request of an Elasticsearch pod, the user has to edit the Elasticsearch
resource, because its operator would revert anything else. `ResourceFields` names the field to edit,
and `resource_patch` builds the patch if that field is certain. A "setting" is a part of a pod spec,
such as "resources" or "tolerations". A "set" (or "part") is a group of equal pods within one
resource, such as a node set. Of an `owner_kind`, `part_paths` is empty if the kind has only one
set, and `pod_spec_path` is the path of its embedded pod spec, or empty. A field is "stated" if the
resource sets it.
"""

import copy
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from kschedx.advice.edits.edit import Edit, PodEdit
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.kubectl.diffs import changed_keys
from kschedx.base.nested_values import (
    ABSENT,
    pointer_to,
    split_pointer,
    value_at,
    with_field,
    with_value_at,
)
from kschedx.base.record import Record, replace
from kschedx.model.api.json_patch import Operation, as_document, diff_documents, merge_patch_between
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.operated.additions import overriding_fields
from kschedx.model.cluster.operated.places import ResourcePart, places_of
from kschedx.model.cluster.operated.pod_sets import (
    REQUIRED,
    PodSet,
    pod_set,
    with_node_requirement,
    zone_requirement,
)
from kschedx.model.cluster.operated.run_pods import STAGES_BY_KIND, RunStage
from kschedx.model.cluster.wording.printed_commands import ResourcePatch
from kschedx.model.cluster.workloads.operators import (
    OperatorResource,
    init_containers_following,
    part_name_of,
    whole_resource,
)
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
from kschedx.model.ecosystem.pod_replacement import REPLACEMENTS, UNKNOWN_OPERATOR
from kschedx.model.ecosystem.pod_rules import PodRules
from kschedx.model.snapshot.custom_resources import TYPES, CustomResource, key_of_items
from kschedx.model.snapshot.field_path import FieldPath, Where
from kschedx.model.snapshot.snapshot import Snapshot

Spec = Mapping[str, Any]
"""A pod spec as plain values, as in a manifest."""


# Naming the field of the custom resource.


class ResourceFields(Record):
    """The fields of a custom resource that configure one pod."""

    operated: OperatorResource
    pod: Pod
    pod_set: PodSet | None
    """The set that the pod belongs to; None if that is not known."""
    is_read: bool
    """Whether the resource was read. If not, `pod_set` has only the name of the set."""

    @classmethod
    def of(cls, operated: OperatorResource, pod: Pod, snapshot: Snapshot) -> ResourceFields:
        resource = snapshot.custom_resource(
            operated.group, operated.kind, pod.namespace, operated.name
        )
        whole_name = whole_resource(operated, pod).name
        if resource and (pods := _find_set_of_pod(pod, resource, whole_name)):
            return cls(operated, pod, pods, is_read=True)
        # The stored resource may lack a set that a manifest adds.
        outline = _outline_of_resource(operated, pod)
        pods = None if outline is None else _find_set_of_pod(pod, outline, whole_name)
        return cls(operated, pod, pods, is_read=False)

    @property
    def pod_spec_path(self) -> str:
        """The path of the pod spec that the resource embeds, such as "spec.template.spec"."""
        path = self.operated.owner_kind.pod_spec_path
        return (
            str(next(self.pod_set.resource_part.fields_at(path)))
            if self.pod_set
            else f"spec.{path}"
        )

    def without_copied_resources(self, spec: Spec, snapshot: Snapshot) -> dict[str, Any]:
        """Return a pod spec without the init containers whose resources the operator fills in.

        Some operators copy the main container's resources to init containers that state none. A
        diff of the custom resource must not show those.
        """
        copying_names: set[str] = set()
        for container in self.pod.spec.containers:
            copying_names.update(init_containers_following(self.pod, container.name, snapshot))
        stated = self.pod_set.spec.get(INIT_CONTAINERS, ()) if self.pod_set else ()
        copying_names -= {init.get("name") for init in stated if init.get(RESOURCES)}
        if not copying_names:
            return dict(spec)
        kept = [
            init for init in spec.get(INIT_CONTAINERS, ()) if init.get("name") not in copying_names
        ]
        return {**spec, INIT_CONTAINERS: kept}

    def describe(self, settings: Sequence[str], before: Spec, after: Spec) -> tuple[str, list[str]]:
        """Return the resource's fields to edit, as one phrase, and notes on those fields.

        `settings` are those in which the pod specs `before` and `after` differ. The phrase and the
        notes are empty unless the fields of all settings are known.
        """
        owner_kind = self.operated.owner_kind
        all_names: list[str] = []
        notes: list[str] = []
        legend = ""
        for setting in dict.fromkeys(settings):
            changes = list(_changed_paths(setting, before, after))
            names = [self._field_name(path, details) for path, details in changes]
            if not (names and all(names)):
                names = [self._general_field_name(setting)]
                legend = (
                    f", {owner_kind.placeholder_legend}" if owner_kind.placeholder_legend else ""
                )
            all_names += names
            if setting == RESOURCES:
                # A detail is a path such as ("requests", "cpu").
                resources = [str(detail[-1]) for _, details in changes for detail in details]
                notes += self._formula_notes(resources, names)
        if not (all_names and all(all_names)):
            return "", []
        return f"{' and '.join(dict.fromkeys(all_names))}{legend}", notes

    def _general_field_name(self, setting: str) -> str:
        """Return the usual field of a setting, which may have placeholders; empty if unknown."""
        owner_kind = self.operated.owner_kind
        if not owner_kind.pod_spec_path or setting == REPLICAS:
            return owner_kind.path_of(setting)
        setting_path = f"containers[].{setting}" if setting == RESOURCES else setting
        return f"{self.pod_spec_path}.{setting_path}"

    def _field_name(self, path: FieldPath, details: Sequence[FieldPath]) -> str:
        """Return the name of the resource's field for the setting at `path` of the pod spec.

        `details` are the changed paths below `path`. Several fields may feed one setting, so prefer
        a field that states one of the details now. Return "" if the field is not known.
        """
        pods = self.pod_set
        owner_kind = self.operated.owner_kind
        if pods is None:
            return ""
        if path == (REPLICAS,):
            # With only one set, `_general_field_name` gives the field that scales it.
            return str(next(pods.fields_for(REPLICAS), "")) if owner_kind.part_paths else ""
        unstated_names: dict[str, None] = {}
        for detail in (*details, ()):
            for field in pods.fields_for_pod_path((*path, *detail)):
                # Name the setting's field as a whole, and not the detail below it.
                field_path = field.path
                if field_path[-len(detail) :] == detail:
                    field_path = field_path[: -len(detail)]
                name = str(replace(field, path=field_path))
                if field.is_stated:
                    return name
                unstated_names[name] = None
        if owner_kind.pod_spec_path:
            return ""  # `_general_field_name` then gives the field of the embedded pod spec
        # If the resource was not read, any of the fields may be the one in use.
        return next(iter(unstated_names), "") if self.is_read else " or ".join(unstated_names)

    def _formula_notes(self, resources: Sequence[str], fields: Sequence[str]) -> Iterator[str]:
        """Yield a note for each changed request that is not simply the value of its field."""
        rules = POD_RULES.get((self.operated.group, self.operated.kind), PodRules())
        for formula in rules.formula_notes:
            is_changed = any(resource.startswith(formula.amount) for resource in resources)
            if is_changed and any(field.endswith(formula.fields) for field in fields):
                yield formula.note


def _changed_paths(
    setting: str, before: Spec, after: Spec
) -> Iterator[tuple[FieldPath, list[FieldPath]]]:
    """Yield the path of a setting in a pod spec, with the paths below it that differ.

    For "resources", yield one such pair for each container whose resources differ.
    """
    if setting != RESOURCES:
        old = value_at(before, setting) or {}
        new = value_at(after, setting) or {}
        keys = changed_keys(old, new) if isinstance(old, dict) and isinstance(new, dict) else ()
        yield tuple(setting.split(".")), [(key,) for key in keys]
        return
    for group in (CONTAINERS, INIT_CONTAINERS):
        pairs = zip(before.get(group, ()), after.get(group, ()), strict=False)
        for old_container, new_container in pairs:
            details: list[FieldPath] = []
            for section in ("requests", "limits"):
                old_amounts = value_at(old_container, f"{RESOURCES}.{section}") or {}
                new_amounts = value_at(new_container, f"{RESOURCES}.{section}") or {}
                details += ((section, name) for name in changed_keys(old_amounts, new_amounts))
            if details:
                by_name = Where(("name",), old_container.get("name", ""))
                yield (group, by_name, RESOURCES), details


def _find_set_of_pod(pod: Pod, resource: CustomResource, whole_name: str) -> PodSet | None:
    """Return the set that a pod belongs to; None if there is none, or there may be several.

    `whole_name` names the larger resource that `resource` is a part of, such as the Kafka of a
    KafkaNodePool, or else `resource` itself.
    """
    if stages := STAGES_BY_KIND.get((resource.group, resource.kind)):
        sets = [stage.pods for stage in stages(resource) if isinstance(stage, RunStage)]
    else:
        sets = [pod_set(place, whole_name, None) for place in places_of(resource)]

    def likeness(candidate: PodSet) -> tuple[bool, ...]:
        """Return the signs that the pod is of this set, the strongest sign first."""
        spec = candidate.template.spec
        return (
            candidate.name_prefix == pod.name.rpartition("-")[0],
            candidate.resource_part.name in pod.spec.node_selector.values(),  # an OSD on its node
            candidate.replicas > 0,
            (spec.node_selector, spec.affinity) == (pod.spec.node_selector, pod.spec.affinity),
        )

    sets = sorted(
        (candidate for candidate in sets if candidate.contains_pod(pod.name, pod.labels)),
        key=likeness,
    )
    best = [candidate for candidate in sets if likeness(candidate) == likeness(sets[-1])]
    return best[0] if len({candidate.resource_part.name for candidate in best}) == 1 else None


def _outline_of_resource(operated: OperatorResource, pod: Pod) -> CustomResource | None:
    """Return a stand-in for a resource that was not read, with only the names of the pod's sets.

    Return None if resources of this kind have just one set, or are not known.
    """
    kind_key = (operated.group, operated.kind)
    parts = operated.owner_kind.part_paths
    if kind_key not in TYPES or not parts:
        return None
    spec: dict[str, Any] = {}
    for part in parts:
        field = part.partition("[")[0]
        name_key = key_of_items(part)
        name = part_name_of(operated, pod, field)
        if name or not name_key:  # without a `name_key`, the set is a field, and not a list item
            spec = with_field(spec, field, [{name_key: name}] if name_key else {field: None})
    return TYPES[kind_key](
        metadata=ObjectMeta(name=operated.name, namespace=pod.namespace), spec=spec
    )


# Building the patch of the custom resource.


class _InexactError(Exception):
    """No field of the resource is known to give the pod exactly this change."""


def resource_patch(
    resource: CustomResource, part: str, pod: Pod, edits: Sequence[Edit], first: int = -1
) -> ResourcePatch | None:
    """Return the patch of `resource` that makes the pod's edits from the index `first` on.

    By default, that is only the last edit. The earlier edits are taken as made. `part` is the name
    of the pod's set in the resource. Return None if a field is not certain, or nothing changes.
    """
    whole = ResourcePart(resource)
    # Patches are printed only for operators whose real behaviour the tests compare with.
    if not (resource.owner_kind.is_read_from_cluster and whole.is_model_verified):
        return None
    if resource.unreadable_paths() or any(overriding_fields(whole)):
        return None  # a field that kschedx cannot interpret may override the patched one
    try:
        editor = _Editor(resource, part, pod)
        for edit in edits[:first]:
            editor.apply(edit)
        before = copy.deepcopy(editor.document)
        for edit in edits[first:]:
            editor.apply(edit)
    except _InexactError:
        return None

    patch = list(diff_documents(before, editor.document))
    if not patch:
        return None
    identity = resource.group, resource.kind, resource.namespace, resource.name
    paths = [split_pointer(operation["path"]) for operation in patch]
    # A merge patch is easier to read, but can only replace a list as a whole.
    if not any(_leads_through_list(before, path) for path in paths):
        return ResourcePatch(*identity, merge_patch_between(before, editor.document))
    tests = {test["path"]: test for path in paths for test in _item_tests(before, path)}
    return ResourcePatch(*identity, (*tests.values(), *patch))


def _leads_through_list(document: Any, path: Sequence[str]) -> bool:
    return any(isinstance(parent, list) for _, parent in _parents(document, path))


def changed_settings(before: Mapping[str, Any], after: Mapping[str, Any]) -> Iterator[str]:
    """Yield the fields that differ between two pod specs, such as "affinity.nodeAffinity".

    The names have the same form as the keys of `OwnerKind.setting_paths`.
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
    """Carries edits of a pod over to `document`, which has a copy of its custom resource's spec.

    The constructor and the methods raise `_InexactError` if no field is sure to have that effect.
    """

    def __init__(self, resource: CustomResource, part: str, pod: Pod) -> None:
        owner_kind = resource.owner_kind
        whole = ResourcePart(resource)
        self._rules = POD_RULES[resource.group, resource.kind]
        replacement = REPLACEMENTS.get((resource.group, resource.kind), UNKNOWN_OPERATOR)
        self._init_containers_follow = replacement.init_containers_follow
        self._zone_requirements = [
            requirement for _, requirement in zone_requirement(whole, self._rules)
        ]
        self._raises_limits = whole.operator_additions.raises_limits
        self.document = {"spec": copy.deepcopy(resource.spec)}
        # The API server computes the priority from the class, so no manifest has that field.
        self._pod = pod.with_spec(priority=None)

        main_names = self._rules.main_container_name, *whole.operator_additions.jobs
        container_names = (container.name for container in pod.spec.containers)
        self._main_name = next((name for name in container_names if name in main_names), "")
        if not self._main_name:
            raise _InexactError  # the pod is a helper, such as a connection pooler

        paths = owner_kind.read_paths
        if owner_kind.part_paths:
            # Put in the index of the pod's set: "nodeSets[NAME].count" becomes "nodeSets.0.count".
            list_field = owner_kind.placeholder.partition("[")[0]
            set_names = [entry.get("name") for entry in resource.value(list_field, ())]
            if part not in set_names:
                raise _InexactError
            set_path = f"{list_field}.{set_names.index(part)}"
            paths = {
                setting: path.replace(owner_kind.placeholder, set_path)
                for setting, path in paths.items()
            }
        self._paths = {setting: f"spec.{path}" for setting, path in paths.items()}

    def apply(self, edit: Edit) -> None:
        if edit.new_replica_count is not None:
            self._set(self._paths[REPLICAS], edit.new_replica_count)
            return
        if isinstance(edit, ManualStep) and edit.prefers_anti_affinity:
            self._prefer_anti_affinity()
            return
        if not isinstance(edit, PodEdit):
            raise _InexactError
        before = as_document(self._pod.spec)
        self._pod = edit.apply_to_pod(self._pod)
        after = as_document(self._pod.spec)
        if any(with_node_requirement(after, zone) != after for zone in self._zone_requirements):
            raise _InexactError  # the operator would add its own requirement
        for setting in dict.fromkeys(changed_settings(before, after)):
            if setting == RESOURCES:
                self._set_resources(before, after)
            else:
                path = self._placement_path(setting)
                old = value_at(before, setting)
                new = value_at(after, setting)
                stated = self._get(path) or self._rules.default_of(setting, old)
                self._set(path, _carry_change_over(stated, old, new))

    def _prefer_anti_affinity(self) -> None:
        """Switch the operator's own term to preferred, if that is the pod's only required one."""
        generated = self._rules.anti_affinity
        terms = value_at(as_document(self._pod.spec), f"{ANTI_AFFINITY}.{REQUIRED}") or ()
        if (
            generated is None
            or len(terms) != 1
            or self._get(f"spec.{generated.type_path}") != "required"
            or self._get(f"{self._paths[ANTI_AFFINITY]}.{REQUIRED}")
        ):
            raise _InexactError
        self._set(f"spec.{generated.type_path}", "preferred")

    def _get(self, path: str) -> Any:
        return value_at(self.document, path)

    def _set(self, path: str, value: Any) -> None:
        """Set the field at a dotted path, and create its parents. None removes the field."""
        self.document = with_value_at(self.document, path, ABSENT if value is None else value)

    def _ensure_pod_spec_path(self) -> str:
        """Return the path of the embedded pod spec, which is created if the resource has none."""
        if POD_SPEC not in self._paths:
            raise _InexactError
        path = self._paths[POD_SPEC]
        if self._get(path) is None:
            self._set(path, {"containers": []})  # a required field
        return path

    def _placement_path(self, setting: str) -> str:
        """Return the path at which to change a placement setting, such as "tolerations".

        A resource may have a field of its own for the setting, as well as an embedded pod spec.
        """
        if setting not in PLACEMENT:
            raise _InexactError
        path = self._paths.get(setting, "")
        embedded = f"{self._paths.get(POD_SPEC)}.{setting}"
        if path and self._get(embedded):  # the embedded pod spec overrides the resource's field
            if self._get(path) and setting != TOLERATIONS:
                raise _InexactError  # the pod has a mix of both
            return embedded
        return path or f"{self._ensure_pod_spec_path()}.{setting}"

    def _set_resources(self, before: Any, after: Any) -> None:
        """Carry over a change of the main container's resources between two pod specs."""
        main = self._main_name
        old_by_container = _resources_by_container(before)
        new_by_container = _resources_by_container(after)
        if changed_keys(old_by_container, new_by_container) != [main]:
            raise _InexactError
        old = old_by_container[main]
        new = new_by_container[main]
        self._check_init_containers(before, after, old, new)

        paths = self._stated_resources_paths()
        if not paths:
            # The pod has the operator's defaults. Stating one amount would drop the others.
            is_embedded = POD_SPEC in self._paths and self._rules.resources_in_pod_spec
            self._set(
                self._ensure_main_resources_path() if is_embedded else self._paths[RESOURCES], new
            )
            return
        if len(paths) > 1 and not self._rules.pod_spec_overrides:
            raise _InexactError
        for section in ("requests", "limits"):
            old_amounts = (old or {}).get(section, {})
            new_amounts = (new or {}).get(section, {})
            names = [*changed_keys(old_amounts, new_amounts)]
            if section == "limits" and self._raises_limits:
                # This operator raises a limit to the request. So a limit that equals the old
                # request could sink with it, and has to be stated.
                old_requests = old.get("requests", {})
                for name in changed_keys(old_requests, new.get("requests", {})):
                    if name in new_amounts and new_amounts[name] == old_requests.get(name):
                        names.append(name)
            for name in names:
                self._set_amount([f"{path}.{section}" for path in paths], name, new_amounts)

    def _stated_resources_paths(self) -> list[str]:
        """Return the paths that state the main container's resources, the overriding one first."""
        list_path = self._paths.get(CONTAINERS, f"{self._paths.get(POD_SPEC)}.containers")
        paths = [
            f"{list_path}.{index}.{RESOURCES}"
            for index, container in enumerate(self._get(list_path) or ())
            if container.get("name") == self._main_name
        ]
        paths.append(self._paths[RESOURCES])
        return [path for path in paths if self._get(path)]

    def _set_amount(self, paths: Sequence[str], name: str, new_amounts: Mapping[str, Any]) -> None:
        """Give the resource `name` its value in `new_amounts`, or remove it if it has none there.

        `paths` lead to the requests, or to the limits, with the overriding ones first.
        """
        stating_paths = [path for path in paths if name in (self._get(path) or ())]
        if name in new_amounts:
            changed_paths = [stating_paths[0] if stating_paths else paths[0]]
        else:
            # Remove it everywhere, or else a value that was overridden would take effect.
            changed_paths = stating_paths
        for path in changed_paths:
            amounts = (self._get(path) or {}) | {name: new_amounts.get(name)}
            self._set(path, {key: value for key, value in amounts.items() if value is not None})

    def _check_init_containers(self, before: Any, after: Any, old_main: Any, new_main: Any) -> None:
        """Require that the edit changes the init containers just as the operator would.

        `old_main` and `new_main` are the main container's resources in the two pod specs. The
        operator may copy them to the init containers that state none.
        """
        stated = self._get(f"{self._paths.get(POD_SPEC)}.{INIT_CONTAINERS}") or ()
        with_own_resources = {init.get("name") for init in stated if init.get(RESOURCES)}
        pairs = zip(before.get(INIT_CONTAINERS, ()), after.get(INIT_CONTAINERS, ()), strict=True)
        for old, new in pairs:
            copies_main = (
                self._init_containers_follow
                and old.get(RESOURCES) == old_main
                and old["name"] not in with_own_resources
            )
            expected = new_main if copies_main else old.get(RESOURCES)
            if new.get(RESOURCES) != expected:
                raise _InexactError

    def _ensure_main_resources_path(self) -> str:
        """Return the path of the main container's resources in the embedded pod spec.

        The container is added to that pod spec if it is not there.
        """
        list_path = f"{self._ensure_pod_spec_path()}.containers"
        main = self._rules.main_container_name
        containers = self._get(list_path) or []
        names = [container.get("name") for container in containers]
        if main not in names:
            self._set(list_path, [*containers, {"name": main}])
            names.append(main)
        return f"{list_path}.{names.index(main)}.{RESOURCES}"


def _resources_by_container(spec: Any) -> dict[str, Any]:
    return {container["name"]: container.get(RESOURCES) for container in spec["containers"]}


def _carry_change_over(stated: Any, before: Any, after: Any) -> Any:
    """Return the new value of the resource's field, after the pod's field has changed.

    `stated` is the value in the resource, and `before` and `after` are the pod's. The pod may have
    more than is stated, such as the default tolerations. Those additions are not copied, and an
    edit that removes one raises `_InexactError`. None means that the field is to be removed.
    """
    if (stated or None) == (before or None):
        return after
    if isinstance(before, dict):
        stated = stated or {}
        after = after or {}
        changed = {
            key: _carry_change_over(stated.get(key), before.get(key), after.get(key))
            for key in changed_keys(before, after)
        }
        merged = stated | changed
        return {key: value for key, value in merged.items() if value is not None} or None
    if isinstance(before, list):
        stated = stated or []
        after = after or []
        removed = [item for item in before if item not in after]
        if all(item in stated for item in removed):
            added = [item for item in after if item not in before and item not in stated]
            return [*(item for item in stated if item not in removed), *added] or None
    raise _InexactError


def _parents(value: Any, steps: Sequence[str]) -> Iterator[tuple[int, Any]]:
    """Yield each object or list on the way to a field, with its depth."""
    for depth, step in enumerate(steps):
        yield depth, value
        value = value_at(value, (step,))


def _item_tests(document: Any, steps: Sequence[str]) -> Iterator[Operation]:
    """Yield a test of each list item on a path, so that the patch fails if the item has moved."""
    for depth, parent in _parents(document, steps):
        item = value_at(parent, steps[depth]) if isinstance(parent, list) else None
        path = pointer_to(steps[: depth + 1])
        # These fields identify a container or a set, a toleration, and a topology rule.
        keys = (key for key in ("name", "key", "topologyKey") if value_at(item, key))
        if key := next(keys, ""):
            yield {"op": "test", "path": f"{path}/{key}", "value": value_at(item, key)}
