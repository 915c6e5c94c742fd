"""Finds the objects that one chart or kustomization defines more than once.

A chart may have a ServiceAccount both as a hook, for a migration Job, and as an ordinary manifest.
Only the last manifest is checked, but each of them decides when the object exists.
"""

from collections.abc import Iterable, Iterator

from kschedx.base.nested_values import text_at
from kschedx.input.files.manifest import Manifest
from kschedx.input.repository.builds import Item, Name
from kschedx.model.snapshot.snapshot import Source


def earlier_manifests(items: Iterable[Item], namespace: str) -> Iterator[Manifest]:
    """Yield the manifests that a later one of the same object follows, except those with pods."""
    last: dict[tuple[str, Name], Item] = {}
    for item in items:
        if "template" in item.spec or item.name.kind == "Pod":
            continue
        identity = item.group, item.name
        if earlier := last.get(identity):
            version = text_at(earlier.value, "apiVersion")
            yield Manifest.of(version, earlier.name.kind, earlier.value, Source(""), namespace)
        last[identity] = item
