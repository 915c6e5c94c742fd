"""Applies the change of a custom resource to a running pod, keeping its operator's additions."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, Final

from kschedx.base.record import replace
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.pod import Pod, PodSpec, PodTemplate
from kschedx.model.api.pod_fields import Trait, fields_with, fields_without
from kschedx.model.api.quantity import to_nano
from kschedx.model.cluster.operated.places import ResourceField
from kschedx.model.cluster.operated.pod_sets import (
    REQUIRED,
    PodSet,
    main_index,
    placement_in,
    with_value,
)
from kschedx.model.ecosystem.owner_kind import (
    ANTI_AFFINITY,
    PLACEMENT,
    RESOURCES,
    SELECTOR,
    TOLERATIONS,
    Scalar,
)
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.files.convert import convert

Plain = dict[str, Any]

_WITH_PLACEMENT: Final = {setting.partition(".")[0] for setting in PLACEMENT}
_OTHER_SETTINGS: Final = tuple(
    field.name for field in fields_with(Trait.OPERATORS_COPY) if field.name not in _WITH_PLACEMENT
)
_NOT_APPLIED: Final = tuple(
    field.name for field in fields_without(Trait.OPERATORS_COPY, Trait.HAS_OTHER_PARTS)
)


def changed_template(template: PodTemplate, old: PodSet | None, new: PodSet) -> PodTemplate:
    """Return a pod's template after its set changes from `old` to `new`.

    Without `old`, a setting counts as changed if `new` states it and the pod lacks it.
    """
    spec = as_document(template.spec)
    if old is not None:  # else a default could not be told from another one of the operator
        old = old.completed
        new = new.completed
    for setting in (*PLACEMENT, *_OTHER_SETTINGS):
        has = value_at(spec, setting)
        now = value_at(new.spec, setting)
        was = None if old is None else value_at(old.spec, setting)
        if was != now if old is not None else _lacks(setting, has, new):
            was = was or new.place.rules.default_of(setting, has) or was
            spec = with_value(spec, setting, _replaced(setting, has, was, now))
    for group in ("containers", "initContainers"):
        spec = with_value(spec, group, _containers(spec.get(group, []), group, old, new))
    labels = template.metadata.labels
    if old is not None and old.all_labels != new.all_labels:
        labels = {k: v for k, v in labels.items() if k not in old.all_labels} | new.all_labels
    changed = convert(spec, PodSpec)
    return replace(template, metadata=replace(template.metadata, labels=labels), spec=changed)


def fields_left_out(pod: Pod, old: PodSet | None, new: PodSet) -> list[str]:
    """Return fields that affect scheduling and that `changed_template` does not give the pod."""
    changed = changed_template(PodTemplate(spec=replace(pod.spec, node_name="")), old, new)
    return sorted(name for name, _ in {*_demands(new.template.spec)} - {*_demands(changed.spec)})


def _demands(spec: PodSpec) -> Iterator[tuple[str, object]]:
    plain = as_document(spec)
    yield from ((name, repr(plain[name])) for name in _NOT_APPLIED if plain.get(name))
    for container in (*spec.init_containers, *spec.containers):
        yield from (("hostPort", port.host_port) for port in container.ports if port.host_port)
        yield from [("restartPolicy", container.name)] if container.restartable else ()
    for volume in spec.volumes:
        claim = volume.persistent_volume_claim
        if claim or volume.ephemeral:
            yield "volumes", claim.claim_name if claim else volume.name


def changed_fields(
    before: PodTemplate, after: PodTemplate, pods: PodSet
) -> Iterator[ResourceField]:
    """Yield the resource's fields that make two templates differ, and so start a rollout."""
    old = as_document(before.spec)
    new = as_document(after.spec)
    for setting in PLACEMENT:
        if value_at(old, setting) != value_at(new, setting):
            yield from pods.translate(tuple(setting.split(".")))
    if [c.resources for c in before.spec.containers] != [
        c.resources for c in after.spec.containers
    ]:
        yield from pods.translate(("containers", RESOURCES))
    for scalar in (Scalar.IMAGE, Scalar.VERSION):
        yield from pods.top.fields(pods.top.scalar(scalar))


def _lacks(setting: str, has: Any, new: PodSet) -> bool:
    now, generated = value_at(new.spec, setting), new.place.rules.anti_affinity
    if setting == "affinity.nodeAffinity" and new.place.rules.tied_to:
        return False  # it selects the nodes, and the pod's own may just name its node
    if generated is not None and not generated.in_every_pod:
        now, generated = value_at(placement_in((*new.inherited, new.place), {}), setting), None
    if setting != ANTI_AFFINITY or generated is None:
        return bool(now) and not _contains(has, now)
    # The selector of the generated term differs between versions of the operator.
    present, stated = (
        {term.get("topologyKey") for term in value_at(side, REQUIRED) or ()} for side in (has, now)
    )
    return present != stated if new.place.value(generated.type) else not present >= stated


def _contains(has: Any, stated: Any) -> bool:
    if isinstance(stated, dict):
        return isinstance(has, dict) and all(_contains(has.get(k), v) for k, v in stated.items())
    if isinstance(stated, list) and all(isinstance(item, dict) for item in stated):
        return all(any(_contains(entry, item) for entry in has or ()) for item in stated)
    return bool(has == stated)


def _replaced(setting: str, has: Any, was: Any, now: Any) -> Any:
    """Return a setting's new value, with the tolerations and selectors that others have added."""
    if setting == TOLERATIONS:
        stated = [*(was or ()), *(now or ())]
        return [*(now or ()), *(entry for entry in has or () if entry not in stated)]
    if setting == SELECTOR and was is not None:
        return {key: value for key, value in (has or {}).items() if key not in was} | (now or {})
    return now


def _containers(current: list[Plain], group: str, old: PodSet | None, new: PodSet) -> list[Plain]:
    def by_name(pods: PodSet) -> dict[str, Plain]:
        stated = pods.spec.get(group, [])
        names = [container.get("name", "") for container in stated]
        if group == "containers" and current:
            index, main = (main_index(each, pods.place.rules) for each in (stated, current))
            if all(names[index] != container.get("name") for container in current):
                names[index] = current[main].get("name", "")  # the operator has named it
        return dict(zip(names, stated, strict=True))

    was = {} if old is None else by_name(old)
    now = by_name(new)
    result, order = [], list(now)
    for index, container in enumerate(current):
        name = container.get("name", "")
        if name in now:
            before = None if old is None else was.get(name, {})
            stated = now.pop(name)
            if old is None and stated.get(RESOURCES) == new.place.rules.default_resources:
                stated = with_value(stated, RESOURCES, None)  # the manifest states none
            changed = _container(container, before, stated)
            is_main = group == "containers" and index == main_index(current, new.place.rules)
            result.append(_with_release(changed, old, new) if is_main else changed)
        elif name not in was:
            result.append(container)
    result += (container for name, container in now.items() if name not in was)
    if group == "containers" or old is None or order == list(was):
        return result
    # The order decides which sidecars run beside an init container.
    moved = (each for name in order for each in result if each.get("name") == name)
    return [next(moved) if each.get("name") in order else each for each in result]


def _container(container: Plain, was: Plain | None, now: Plain) -> Plain:
    stated = _amounts(now)
    if (
        stated != _amounts(was)
        if was is not None
        else not stated.items() <= _amounts(container).items()
    ):
        container = with_value(container, RESOURCES, now.get(RESOURCES))
    image = now.get("image")
    return (
        {**container, "image": image} if image and image != (was or {}).get("image") else container
    )


def _amounts(container: Plain) -> dict[tuple[str, str], int]:
    """Return the requests and limits by value. A limit is the default of its request."""
    limits = value_at(container, "resources.limits") or {}
    requests = limits | (value_at(container, "resources.requests") or {})
    sides = {"requests": requests, "limits": limits}
    return {
        (side, name): to_nano(amounts[name]) for side, amounts in sides.items() for name in amounts
    }


def _with_release(container: Plain, old: PodSet | None, new: PodSet) -> Plain:
    """Return the main container with the image that the resource's image or version selects."""
    image = container.get("image", "")
    path, slash, last = image.partition("@")[0].rpartition("/")
    name, _, tag = last.partition(":")
    if new.image and (old is None or old.image != new.image):
        image = new.image
    elif new.version:
        version = re.escape(new.version.lstrip("v"))
        lacks_version = tag and not re.search(rf"(?<![0-9.]){version}(?![0-9])", tag)
        if old.version != new.version if old and old.version else lacks_version:
            image = f"{path}{slash}{name}:{new.version}"
    return with_value(container, "image", image)


def with_image_like(template: PodTemplate, running: PodTemplate, pods: PodSet) -> PodTemplate:
    """Give the template of a new set the main image of a running pod, in the resource's version."""
    spec = as_document(template.spec)
    rules = pods.place.rules
    containers = spec["containers"]
    others = as_document(running.spec)["containers"]
    index = main_index(containers, rules)
    image = others[main_index(others, rules)].get("image", "")
    containers[index] = _with_release({"image": image} | containers[index], None, pods)
    return replace(template, spec=convert(spec, PodSpec))
