"""Finds the objects that one chart or kustomization defines more than once.

A chart may have a ServiceAccount both as a hook, for a migration Job, and as an ordinary manifest.
Only the last manifest is checked, but each of them decides when the object exists. An earlier one
that says something else, such as a second hook Job of the same name, is reported as not checked.

Upstream: Helm runs every hook, whatever its name (pkg/action/hooks.go). Argo CD keeps only the last
manifest of a name (DeduplicateTargetObjects in controller/state.go), and kustomize refuses two.
"""

from collections.abc import Iterable, Iterator

from kschedx.base.nested_values import mapping_or_empty, text_at
from kschedx.input.files.hooks import HookRules
from kschedx.input.files.manifest import Manifest
from kschedx.input.repository.builds import Item, Name
from kschedx.model.ecosystem.custom_resources import makes_pods
from kschedx.model.snapshot.snapshot import Source


def has_pods(item: Item) -> bool:
    """Return whether an object is a pod, or makes pods."""
    if item.name.kind == "Pod" or "template" in item.spec or "jobTemplate" in item.spec:
        return True
    return makes_pods(item.group, item.name.kind, item.spec)


def earlier_manifests(items: Iterable[Item], namespace: str) -> Iterator[Manifest]:
    """Yield the manifests that a later one of the same object follows, except those with pods."""
    for earlier, _ in _repetitions(items, namespace):
        if not has_pods(earlier):
            yield _manifest_of(earlier, namespace)


def unchecked_versions(items: Iterable[Item], namespace: str) -> Iterator[Item]:
    """Yield the deployed objects for which the last manifest of their name cannot stand in."""
    for earlier, last in _repetitions(items, namespace):
        is_deployed = HookRules().is_deployed(_manifest_of(earlier, namespace).metadata_object)
        if is_deployed and _checked_content(earlier) != _checked_content(last):
            yield earlier


def _repetitions(items: Iterable[Item], namespace: str) -> Iterator[tuple[Item, Item]]:
    """Yield each object that a later one of the same name follows, together with the last one."""
    versions: dict[tuple[str, Name], list[Item]] = {}
    for item in items:
        if text_at(item.value, "metadata.name"):  # `generateName` makes a new object each time
            name = item.name._replace(namespace=item.name.namespace or namespace)
            versions.setdefault((item.group, name), []).append(item)
    for *earlier_versions, last in versions.values():
        yield from ((earlier, last) for earlier in earlier_versions)


def _checked_content(item: Item) -> object:
    """Return the parts of a manifest on which the result of a check depends."""
    if has_pods(item):  # the annotations say when a hook's pods need room
        return item.spec, mapping_or_empty(item.value["metadata"].get("annotations"))
    # Pods need only the keys of a ConfigMap or Secret. Charts often generate random values.
    sections = (item.value.get(name) for name in ("data", "stringData", "binaryData"))
    return item.spec, {key for section in sections for key in mapping_or_empty(section)}


def _manifest_of(item: Item, namespace: str) -> Manifest:
    version = text_at(item.value, "apiVersion")
    return Manifest.of(version, item.name.kind, item.value, Source(""), namespace)
