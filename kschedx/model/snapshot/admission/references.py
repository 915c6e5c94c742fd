"""Where a pod template names the ConfigMaps, Secrets and keys that it requires.

A snapshot file lacks fields such as `envFrom`. To print the patch that corrects a misspelt name all
the same, it keeps the place of each such name. It has no name that the requirements do not have.
"""

from collections.abc import Collection, Iterator
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import escape_key, split_pointer, value_at, with_value_at
from kschedx.base.record import replace
from kschedx.model.api.meta import Object, with_facts
from kschedx.model.api.saved_facts import Reference, RequiredObject
from kschedx.model.snapshot.admission.pod_security import template_in
from kschedx.model.snapshot.admission.requirements import CONFIG_POINTERS, requirements_of
from kschedx.model.snapshot.snapshot import Snapshot, key_of

_REFERENCE: Final = lazy_compile(f"/({'|'.join(CONFIG_POINTERS.values())})$")


def references_to_save(item: Object, source: Snapshot) -> tuple[Reference, ...] | None:
    """Return the references in an object's pod template; None if it has none that are known."""
    required = requirements_of(item, source)
    if not required:
        return None
    whole = source.original_document(item)
    if whole is None:
        return saved_references(item, source) or None
    names = {text for entry in required for text in (entry.name, entry.key)}
    spec = value_at(template_in(item, whole), "spec")
    return tuple(_references_in(spec, "", names)) or None


def _references_in(value: Any, pointer: str, names: Collection[str]) -> Iterator[Reference]:
    if isinstance(value, dict | list):
        for key, child in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _references_in(child, f"{pointer}/{escape_key(str(key))}", names)
    elif isinstance(value, str) and value in names and _REFERENCE.search(pointer):
        yield Reference(pointer, value)


def saved_references(item: Object, snapshot: Snapshot) -> tuple[Reference, ...]:
    """Return an object's references from a snapshot file; none if a change may have moved them."""
    as_read = snapshot.before_changes or snapshot
    is_unchanged = as_read.get(type(item), key_of(item)) == item
    return (item.metadata.facts.references or ()) if is_unchanged else ()


def as_sparse_document(references: Collection[Reference], spec_pointer: str) -> dict[str, Any]:
    """Return a document with only these fields, in which a list is a mapping by its indexes."""
    document: dict[str, Any] = {}
    for reference in references:
        keys = split_pointer(f"{spec_pointer}{reference.pointer}")
        document = with_value_at(document, keys, reference.value)
    return document


def with_new_references[T: Object](item: T, pointers: Collection[str], value: str) -> T:
    """Return a saved workload that has `value` at these pointers, and requires what follows."""
    facts = item.metadata.facts
    references = facts.references or ()
    changed = [reference for reference in references if reference.pointer in pointers]
    if not changed or facts.requirements is None:
        return item
    kept = [reference for reference in references if reference not in changed]
    required: list[RequiredObject] = []
    for entry in facts.requirements:
        for reference in changed:
            if _is_named_by(entry, reference):
                required.append(replace(entry, **{"key" if reference.is_key else "name": value}))
        is_changed = any(_is_named_by(entry, reference) for reference in changed)
        still_named = (
            _is_named_by(entry, other) and other.is_key == changed[0].is_key for other in kept
        )
        if not is_changed or any(still_named):
            required.append(entry)
    return with_facts(item, requirements=tuple(dict.fromkeys(required)), references=None)


def _is_named_by(entry: RequiredObject, reference: Reference) -> bool:
    text = entry.key if reference.is_key else entry.name
    return entry.kind == reference.kind and text == reference.value
