"""Finds the objects that one chart or kustomization defines more than once.

A chart may have a ServiceAccount both as a hook, for a migration Job, and as an ordinary manifest.
Only the last manifest is checked, but each of them decides when the object exists. An earlier one
that says something else is reported as not checked, unless it is a hook Job or pod that runs alone.

Upstream: Helm runs every hook, whatever its name (pkg/action/hooks.go). Argo CD keeps only the last
manifest of a name (DeduplicateTargetObjects in controller/state.go), and kustomize refuses two.
"""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from kschedx.base.nested_values import mapping_or_empty, text_at
from kschedx.input.files.hooks import HookRules, never_meet
from kschedx.input.files.manifest import Manifest, ManifestKey
from kschedx.input.repository.builds import Build, Item, Name
from kschedx.input.repository.helm import HelmBuild
from kschedx.input.repository.rendering import BuildOutput
from kschedx.model.ecosystem.custom_resources import makes_pods
from kschedx.model.snapshot.snapshot import Source


def has_pods(item: Item) -> bool:
    """Return whether an object is a pod, or makes pods."""
    if item.name.kind == "Pod" or "template" in item.spec or "jobTemplate" in item.spec:
        return True
    return makes_pods(item.group, item.name.kind, item.spec)


class EarlierVersion(NamedTuple):
    """A deployed object for which the last manifest of its name cannot stand in."""

    item: Item
    key: ManifestKey
    later_namesakes: int
    runs_alone: bool
    """Whether it is a hook Job or pod that never meets the others of its name."""


def earlier_manifests(items: Iterable[Item], namespace: str) -> Iterator[Manifest]:
    """Yield the manifests that a later one of the same object follows, except those with pods."""
    for *earlier, _ in _repetitions(items, namespace):
        yield from (_manifest_of(item, namespace) for item in earlier if not has_pods(item))


def earlier_versions(build: Build, output: BuildOutput, namespace: str) -> Iterator[EarlierVersion]:
    """Yield the deployed objects of a build that differ from the last manifest of their name."""
    if build.name.kind == "Application":  # Argo CD deploys only the last manifest of a name
        return
    for items in _repetitions(output.items, namespace):
        key = _manifest_of(items[-1], namespace).key
        objects = [_manifest_of(item, namespace).metadata_object for item in items]
        runs_alone = isinstance(build, HelmBuild) and never_meet(objects, key)
        for index, item in enumerate(items[:-1]):
            is_deployed = HookRules().is_deployed(objects[index])
            if is_deployed and _checked_content(item) != _checked_content(items[-1]):
                yield EarlierVersion(item, key, len(items) - 1 - index, runs_alone)


def _repetitions(items: Iterable[Item], namespace: str) -> Iterator[list[Item]]:
    """Yield all manifests of each object that has several, in order."""
    versions: dict[tuple[str, Name], list[Item]] = {}
    for item in items:
        if text_at(item.value, "metadata.name"):  # `generateName` makes a new object each time
            name = item.name._replace(namespace=item.name.namespace or namespace)
            versions.setdefault((item.group, name), []).append(item)
    return (namesakes for namesakes in versions.values() if len(namesakes) > 1)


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
