"""Applies the change of a custom resource to a running pod, keeping its operator's additions.

If a manifest raises the memory of an Elasticsearch node set, the new pods are the running ones with
more memory: they still have the sidecars and tolerations that the operator or a webhook has added.
So only the settings that differ between the old and the new `PodSet` are replaced. A `PodSet` is
the equal pods that one part of a resource asks for, and a "setting" is a path in their pod spec,
such as "affinity.nodeAffinity".
"""

import re
from collections.abc import Iterator
from typing import Any, Final

from kschedx.base.addresses import hide_in_addresses
from kschedx.base.nested_values import value_at, with_field
from kschedx.base.record import replace
from kschedx.model.api.convert import convert
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.pod import Pod, PodSpec, PodTemplate
from kschedx.model.api.pod_fields import Trait, fields_with, fields_without
from kschedx.model.api.quantity import to_nano
from kschedx.model.cluster.operated.places import ResourceField
from kschedx.model.cluster.operated.pod_sets import (
    REQUIRED,
    PodSet,
    main_container_index,
    with_placement_of,
)
from kschedx.model.ecosystem.owner_kind import (
    ANTI_AFFINITY,
    PLACEMENT,
    RESOURCES,
    SELECTOR,
    TOLERATIONS,
    Scalar,
)

JsonObject = dict[str, Any]
"""A pod spec or a container as plain JSON values."""

_WITH_PLACEMENT: Final = {setting.partition(".")[0] for setting in PLACEMENT}
"""The top-level fields of a pod spec that hold the `PLACEMENT` settings."""
_OTHER_SETTINGS: Final = tuple(
    field.name for field in fields_with(Trait.OPERATORS_COPY) if field.name not in _WITH_PLACEMENT
)
"""The further fields of a pod spec that operators copy from their resource to their pods."""
_NOT_APPLIED: Final = tuple(
    field.name for field in fields_without(Trait.OPERATORS_COPY, Trait.HAS_OTHER_PARTS)
)
"""The fields of a pod spec whose changes `changed_template` does not apply."""


def changed_template(template: PodTemplate, old: PodSet | None, new: PodSet) -> PodTemplate:
    """Return a running pod's template after its set changes from `old` to `new`.

    `old` is None if the earlier resource is unknown. A setting then counts as changed if `new`
    states it and the pod lacks it.
    """
    spec = as_document(template.spec)
    # Add the operator's known defaults only if there are two sets to compare. Otherwise a pod that
    # has got other defaults from its operator would seem to change.
    if old is not None:
        old = old.with_operator_additions
        new = new.with_operator_additions
    for setting in (*PLACEMENT, *_OTHER_SETTINGS):
        in_pod = value_at(spec, setting)
        new_value = value_at(new.spec, setting)
        if old is None:
            old_value = None
            is_changed = _pod_lacks_setting(setting, in_pod, new)
        else:
            old_value = value_at(old.spec, setting)
            is_changed = old_value != new_value
        if is_changed:
            # The operator drops its own default as soon as the resource states the setting.
            if not old_value and (
                default := new.resource_part.pod_rules.default_of(setting, in_pod)
            ):
                old_value = default
            spec = with_field(
                spec, setting, _merge_setting(setting, in_pod, old_value, new_value) or None
            )
    for group in ("containers", "initContainers"):
        spec = with_field(
            spec, group, _update_containers(spec.get(group, []), group, old, new) or None
        )
    labels = template.metadata.labels
    if old is not None and old.all_labels != new.all_labels:
        added_by_others = {key: value for key, value in labels.items() if key not in old.all_labels}
        labels = added_by_others | new.all_labels
    changed = convert(spec, PodSpec)
    return replace(template, metadata=replace(template.metadata, labels=labels), spec=changed)


def fields_left_out(pod: Pod, old: PodSet | None, new: PodSet) -> list[str]:
    """Return the scheduling fields that `new` asks for, but `changed_template` does not give `pod`.

    A new "hostPort" is an example. The simulation would miss the effect of such a field.
    """
    changed = changed_template(PodTemplate(spec=replace(pod.spec, node_name="")), old, new)
    missing = set(_unapplied_fields(new.template.spec)) - set(_unapplied_fields(changed.spec))
    return sorted(name for name, _ in missing)


def _unapplied_fields(spec: PodSpec) -> Iterator[tuple[str, object]]:
    """Yield (name, value) for the scheduling fields that `changed_template` may not apply."""
    plain = as_document(spec)
    yield from ((name, repr(plain[name])) for name in _NOT_APPLIED if plain.get(name))
    for container in (*spec.init_containers, *spec.containers):
        yield from (("hostPort", port.host_port) for port in container.ports if port.host_port)
        if container.restartable:
            yield "restartPolicy", container.name
    for volume in spec.volumes:
        claim = volume.persistent_volume_claim
        if claim or volume.ephemeral:
            yield "volumes", claim.claim_name if claim else volume.name


def changed_fields(
    before: PodTemplate, after: PodTemplate, pod_set: PodSet
) -> Iterator[ResourceField]:
    """Yield the resource's fields that may have made two templates differ, and so start a rollout.

    The fields for the image and the version are always included.
    """
    old = as_document(before.spec)
    new = as_document(after.spec)
    for setting in PLACEMENT:
        if value_at(old, setting) != value_at(new, setting):
            yield from pod_set.fields_for_pod_path(tuple(setting.split(".")))
    old_resources = [container.resources for container in before.spec.containers]
    new_resources = [container.resources for container in after.spec.containers]
    if old_resources != new_resources:
        yield from pod_set.fields_for_pod_path(("containers", RESOURCES))
    for scalar in (Scalar.IMAGE, Scalar.VERSION):
        yield from pod_set.top.fields_at(pod_set.top.path_of_scalar(scalar))


def _pod_lacks_setting(setting: str, in_pod: Any, new: PodSet) -> bool:
    """Return whether a pod's value of a setting, `in_pod`, lacks something that `new` asks for."""
    wanted = value_at(new.spec, setting)
    generated = (
        new.resource_part.pod_rules.anti_affinity
    )  # the term that the operator adds by itself
    # `tied_to` is set if the operator, and not the scheduler, decides the nodes of the pods.
    if setting == "affinity.nodeAffinity" and new.resource_part.pod_rules.tied_to:
        # The set's affinity selects the nodes, whereas a pod's affinity may only name its node.
        return False
    if generated is not None and not generated.in_every_pod:
        # A running pod may lack the generated term, so compare only what the resource states.
        wanted = value_at(with_placement_of((*new.inherited_parts, new.resource_part), {}), setting)
        generated = None
    if setting != ANTI_AFFINITY or generated is None:
        return bool(wanted) and not _contains(in_pod, wanted)
    # The selector of the generated term differs between versions of the operator, so only the
    # topology keys are compared.
    present_keys = _required_topology_keys(in_pod)
    wanted_keys = _required_topology_keys(wanted)
    if new.resource_part.value(
        generated.type_path
    ):  # the resource says whether that term is required
        return present_keys != wanted_keys
    return not present_keys >= wanted_keys


def _required_topology_keys(anti_affinity: Any) -> set[Any]:
    return {term.get("topologyKey") for term in value_at(anti_affinity, REQUIRED) or ()}


def _contains(actual: Any, stated: Any) -> bool:
    """Return whether the JSON value `actual` has everything in `stated`. It may have more."""
    if isinstance(stated, dict):
        return isinstance(actual, dict) and all(
            _contains(actual.get(key), value) for key, value in stated.items()
        )
    if isinstance(stated, list) and all(isinstance(item, dict) for item in stated):
        return all(any(_contains(entry, item) for entry in actual or ()) for item in stated)
    return bool(actual == stated)


def _merge_setting(setting: str, in_pod: Any, old_value: Any, new_value: Any) -> Any:
    """Return a pod's value of a setting after the resource changes it to `new_value`.

    The pod keeps the tolerations and node selectors that did not come from the resource.
    """
    if setting == TOLERATIONS:
        stated = [*(old_value or ()), *(new_value or ())]
        added_tolerations = [entry for entry in in_pod or () if entry not in stated]
        return [*(new_value or ()), *added_tolerations]
    if setting == SELECTOR and old_value is not None:
        added_selectors = {
            key: value for key, value in (in_pod or {}).items() if key not in old_value
        }
        return added_selectors | (new_value or {})
    return new_value


def _update_containers(
    in_pod: list[JsonObject], group: str, old: PodSet | None, new: PodSet
) -> list[JsonObject]:
    """Return a pod's containers after its set changes from `old` to `new`.

    `group` is "containers" or "initContainers". A container that neither set states was added by
    the operator or a webhook, and stays as it is.
    """
    old_by_name = {} if old is None else _stated_containers(old, group, in_pod)
    unmatched = _stated_containers(new, group, in_pod)  # loses those that the pod has
    new_order = list(unmatched)
    result = []
    for index, container in enumerate(in_pod):
        name = container.get("name", "")
        if name in unmatched:
            before = None if old is None else old_by_name.get(name, {})
            stated = unmatched.pop(name)
            if (
                old is None
                and stated.get(RESOURCES) == new.resource_part.pod_rules.default_resources
            ):
                stated = with_field(stated, RESOURCES, None)  # the manifest states no resources
            changed = _update_container(container, before, stated)
            is_main = group == "containers" and index == main_container_index(
                in_pod, new.resource_part.pod_rules
            )
            result.append(_with_selected_image(changed, old, new) if is_main else changed)
        # A container that only the old set states is dropped. One that neither states stays.
        elif name not in old_by_name:
            result.append(container)
    result += (container for name, container in unmatched.items() if name not in old_by_name)
    if group == "containers" or old is None or new_order == list(old_by_name):
        return result
    # The order of init containers decides which sidecars run beside each of them. So the stated
    # ones take their new order, while the others keep their positions.
    reordered = (item for name in new_order for item in result if item.get("name") == name)
    return [next(reordered) if item.get("name") in new_order else item for item in result]


def _stated_containers(
    pod_set: PodSet, group: str, in_pod: list[JsonObject]
) -> dict[str, JsonObject]:
    """Return the containers that a set states, by the names that they have in a running pod."""
    stated = pod_set.spec.get(group, [])
    names = [container.get("name", "") for container in stated]
    if group == "containers" and in_pod:
        stated_main = main_container_index(stated, pod_set.resource_part.pod_rules)
        running_main = main_container_index(in_pod, pod_set.resource_part.pod_rules)
        if all(names[stated_main] != container.get("name") for container in in_pod):
            # The operator has chosen the name of the main container.
            names[stated_main] = in_pod[running_main].get("name", "")
    return dict(zip(names, stated, strict=True))


def _update_container(container: JsonObject, old: JsonObject | None, new: JsonObject) -> JsonObject:
    """Return a pod's container with the resources and the image of `new`, where these change.

    `old` and `new` are what the custom resource states for the container; `old` is None if unknown.
    """
    new_amounts = _resource_amounts(new)
    if old is None:
        resources_change = not new_amounts.items() <= _resource_amounts(container).items()
    else:
        resources_change = new_amounts != _resource_amounts(old)
    if resources_change:
        container = with_field(container, RESOURCES, new.get(RESOURCES) or None)
    image = new.get("image")
    if image and image != (old or {}).get("image"):
        return {**container, "image": image}
    return container


def _resource_amounts(container: JsonObject) -> dict[tuple[str, str], int]:
    """Return a container's requests and limits as numbers, by keys such as ("limits", "cpu").

    As in Kubernetes, a missing request defaults to the limit.
    """
    limits = value_at(container, "resources.limits") or {}
    requests = limits | (value_at(container, "resources.requests") or {})
    sides = {"requests": requests, "limits": limits}
    return {
        (side, name): to_nano(amounts[name]) for side, amounts in sides.items() for name in amounts
    }


def _with_selected_image(container: JsonObject, old: PodSet | None, new: PodSet) -> JsonObject:
    """Return the main container with the image that the resource's image or version selects."""
    image = container.get("image", "")
    without_digest = hide_in_addresses(image).partition("@")[0]
    path, slash, name_and_tag = without_digest.rpartition("/")
    name, _, tag = name_and_tag.partition(":")
    if new.image and (old is None or old.image != new.image):
        image = new.image
    elif new.version:
        if old and old.version:
            version_changes = old.version != new.version
        else:
            # The earlier version is unknown, so look for the new one in the running image's tag.
            version = re.escape(new.version.lstrip("v"))
            version_changes = bool(tag) and not re.search(rf"(?<![0-9.]){version}(?![0-9])", tag)
        if version_changes:
            image = f"{path}{slash}{name}:{new.version}"
    return dict(with_field(container, "image", image or None))


def with_image_like(template: PodTemplate, running: PodTemplate, pod_set: PodSet) -> PodTemplate:
    """Return the template of a new set with the main image of `running`, a pod of another set.

    An image or a version that the resource states takes precedence.
    """
    spec = as_document(template.spec)
    rules = pod_set.resource_part.pod_rules
    containers = spec["containers"]
    running_containers = as_document(running.spec)["containers"]
    index = main_container_index(containers, rules)
    image = running_containers[main_container_index(running_containers, rules)].get("image", "")
    containers[index] = _with_selected_image({"image": image} | containers[index], None, pod_set)
    return replace(template, spec=convert(spec, PodSpec))
