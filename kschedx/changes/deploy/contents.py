"""The keys that a manifest or a patch leaves in a ConfigMap or a Secret. No value is kept."""

from collections.abc import Iterator
from typing import Any, Final

from kschedx.base.record import replace
from kschedx.model.api.core import Namespace
from kschedx.model.snapshot.admission.requirements import DATA_FIELDS, binary_keys_in, keys_in
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.snapshot import Contents, Snapshot
from kschedx.replay.apiserver.documents import metadata_of
from kschedx.replay.apiserver.write import Write

_WORDS_OF_FILLING_CONTROLLERS: Final = (
    "generat",  # secret-generator.v1.mittwald.de/autogenerate
    "inject",  # service.beta.openshift.io/inject-cabundle
    "reflect",  # reflector.v1.k8s.emberstack.com/reflects
    "replicat",  # replicator.v1.mittwald.de/replicate-from
    "secret",  # sealedsecrets.bitnami.com/patch
    "service-account",  # kubernetes.io/service-account.name
)
"""The words in the key of an annotation or a label that asks a controller to add keys."""


def contents_before(address: tuple[str, str, str], cluster: Snapshot) -> Contents | None:
    """Return what is known of a ConfigMap or Secret before a write; None if nothing is.

    `address` is its kind, namespace and name. If the input shows that the object does not exist,
    the write creates it, and it has exactly the keys of its manifest.
    """
    if (rewritten := cluster.contents_of(*address)) is not None:
        return rewritten
    return Contents(exists=False, is_new=True) if _is_known_to_be_absent(address, cluster) else None


def _is_known_to_be_absent(address: tuple[str, str, str], cluster: Snapshot) -> bool:
    kind, namespace, _ = address
    if address in cluster.read_keys:
        return cluster.read_keys[address] is None
    if cluster.has_listed(kind, namespace):
        return cluster.unread_object(*address) is None
    as_read = cluster.as_read or cluster
    namespaces = as_read.all(Namespace)
    return as_read.complete and bool(namespaces) and namespace not in namespaces


def contents_after(write: Write, before: Contents | None, *, replaces: bool) -> Contents:
    """Return the contents after `apply`, or after `create` or `replace` with `replaces`."""
    found = _with_written_keys(write, before, replaces=replaces)
    # A volume can use a binary key, and a variable cannot.
    was, now = (binary_keys_in(each) for each in (write.before, write.after))
    found = replace(found, binary_keys=now, is_new=before is not None and before.is_new)
    moved = now - was if write.before or replaces else ()
    keys = {key: exists for key, exists in found.keys.items() if key not in moved}
    return replace(found, keys=keys, others=None) if moved else found


def _with_written_keys(write: Write, before: Contents | None, *, replaces: bool) -> Contents:
    if write.is_compared and not replaces:
        before = before or Contents()
        gone = dict.fromkeys(keys_in(write.before), False)
        return replace(before, keys=before.keys | gone | dict.fromkeys(keys_in(write.after), True))
    manifest = write.named and write.named.manifest
    keys = dict.fromkeys(keys_in(manifest), True)
    is_whole = replaces or (before is not None and not before.exists)
    # An apply removes the keys of the last apply, which are not known. Nor are those of a folder.
    is_closed = is_whole and "" not in keys and not _may_be_filled_in(manifest)
    return Contents(keys=keys, others=False if is_closed else None)


def _may_be_filled_in(manifest: Any) -> bool:
    """Return whether a manifest leaves its keys to a controller: it has none, or asks for more."""
    if not keys_in(manifest):
        return True
    metadata = metadata_of(manifest).metadata
    marks = (*metadata.annotations, *metadata.labels)
    return any(word in key for key in marks for word in _WORDS_OF_FILLING_CONTROLLERS)


def contents_after_patch(patch: Any, before: Contents) -> Contents:
    """Return the contents after a patch of any type."""
    keys = dict(before.keys)
    others = before.others
    for key, value in _written_keys(patch):
        if key:
            keys[key] = value is not None
        else:
            keys = dict.fromkeys(value if isinstance(value, dict) else (), True)
            others = False
    return Contents(keys=keys, others=others, is_new=before.is_new)


def _written_keys(patch: Any) -> Iterator[tuple[str, Any]]:
    """Yield each key with its value, or None if it is removed. An empty key is the whole map."""
    if isinstance(patch, dict):
        for name in (name for name in DATA_FIELDS if name in patch):
            yield from patch[name].items() if isinstance(patch[name], dict) else [("", None)]
        return
    for operation in patch or ():
        verb = value_at(operation, "op")
        places = [("from", None)] if verb == "move" else []
        value = None if verb == "remove" else value_at(operation, "value") or ""
        for place, written in (*places, ("path", value)):
            name, _, key = str(value_at(operation, place)).lstrip("/").partition("/")
            if name in DATA_FIELDS and verb != "test":
                yield key, written
