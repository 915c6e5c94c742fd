"""Works out which keys a ConfigMap or a Secret has after a manifest or a patch is applied.

A new pod does not start if a key that it refers to is gone. kschedx usually has not read the old
object, so the result is partial: a `ConfigContents` lists the keys that the change has written
(True) or removed (False), and its `keeps_other_keys` says whether the remaining keys stay: True,
False, or None if that is unknown. No value is kept.
"""

from collections.abc import Iterator
from typing import Any

from kschedx.base.nested_values import value_at
from kschedx.base.record import replace
from kschedx.model.api.core import Namespace
from kschedx.model.snapshot.admission.filled_keys import may_get_more_keys
from kschedx.model.snapshot.admission.requirements import (
    DATA_FIELDS,
    binary_keys_in,
    data_keys_in,
    has_content,
)
from kschedx.model.snapshot.snapshot import ConfigContents, Snapshot
from kschedx.replay.apiserver.write import Write


def contents_before(address: tuple[str, str, str], cluster: Snapshot) -> ConfigContents | None:
    """Return what is known of a ConfigMap or Secret before a write; None if nothing is.

    `address` is its kind, namespace and name. If the input shows that the object does not exist,
    the write creates it, and it has exactly the keys of its manifest.
    """
    if (rewritten := cluster.written_config(*address)) is not None:
        return rewritten
    return (
        ConfigContents(exists=False, is_new=True)
        if _is_known_to_be_absent(address, cluster)
        else None
    )


def _is_known_to_be_absent(address: tuple[str, str, str], cluster: Snapshot) -> bool:
    """Return whether the input proves that the cluster has no such ConfigMap or Secret."""
    kind, namespace, _ = address
    if address in cluster.config_data_keys:
        return cluster.config_data_keys[address] is None  # it was looked up, and not found
    if cluster.has_listed_untyped(kind, namespace):
        return cluster.untyped_object(*address) is None
    # An object cannot exist if the real cluster lacks its namespace.
    as_read = cluster.before_changes or cluster
    return as_read.coverage.has_all(Namespace.kind_name) and as_read.lacks_namespace(namespace)


def contents_after(
    write: Write, before: ConfigContents | None, *, replaces: bool
) -> ConfigContents:
    """Return what is known of the keys of a ConfigMap or Secret after a manifest is written.

    `before` is the result of `contents_before`. `replaces` is True for `kubectl create` and
    `kubectl replace`, and False for an apply.
    """
    contents = _with_written_keys(write, before, replaces=replaces)
    old_binary_keys = binary_keys_in(write.before.document)
    new_binary_keys = binary_keys_in(write.after.document)
    is_new = before is not None and before.is_new
    new_document = write.after.document
    is_wiped = replaces and not is_new and bool(new_document) and not has_content(new_document)
    contents = replace(contents, binary_keys=new_binary_keys, is_new=is_new, is_wiped=is_wiped)
    # A volume can use a key in binaryData, but an environment variable cannot. So a key that may
    # have moved there from `data` counts as unknown.
    moved_keys = new_binary_keys - old_binary_keys if write.before.document or replaces else ()
    if not moved_keys:
        return contents
    keys = {
        key: exists for key, exists in contents.presence_by_key.items() if key not in moved_keys
    }
    return replace(contents, presence_by_key=keys, keeps_other_keys=None)


def _with_written_keys(
    write: Write, before: ConfigContents | None, *, replaces: bool
) -> ConfigContents:
    """Return the contents after a write, without regard to which keys are binary."""
    # The last manifest may be known although somebody has deleted the object since.
    is_absent = before is not None and not before.exists
    if write.is_fully_compared and not (replaces or is_absent):
        # The old version is known. Each of its keys is gone, unless the new version has it too.
        before = before or ConfigContents()
        old_keys = dict.fromkeys(data_keys_in(write.before.document), False)
        new_keys = dict.fromkeys(data_keys_in(write.after.document), True)
        return replace(before, presence_by_key=before.presence_by_key | old_keys | new_keys)
    manifest = write.requested_object and write.requested_object.manifest
    keys = dict.fromkeys(data_keys_in(manifest), True)
    # An apply to an existing object removes the keys of the last apply, which are not known.
    starts_empty = replaces or is_absent
    # The empty key stands for unknown keys, such as those of `--from-file=FOLDER`.
    has_no_other_keys = starts_empty and "" not in keys and not may_get_more_keys(manifest)
    return ConfigContents(
        presence_by_key=keys, keeps_other_keys=False if has_no_other_keys else None
    )


def contents_after_patch(patch: Any, before: ConfigContents) -> ConfigContents:
    """Return the contents after a strategic merge patch, a merge patch or a JSON patch."""
    keys = dict(before.presence_by_key)
    others = before.keeps_other_keys
    emptied = set(before.emptied_keys)
    is_wiped = before.is_wiped
    for key, value in _written_keys(patch):
        if key:
            keys[key] = value is not None
            emptied = emptied | {key} if value == "" else emptied - {key}
            is_wiped = is_wiped and not value
        else:  # the patch replaces or removes a whole map, such as `data`
            keys = dict.fromkeys(value if isinstance(value, dict) else (), True)
            others = False
            is_wiped = not has_content({"data": value})
    return ConfigContents(
        presence_by_key=keys,
        keeps_other_keys=others,
        is_new=before.is_new,
        is_wiped=is_wiped,
        emptied_keys=frozenset(emptied),
    )


def _written_keys(patch: Any) -> Iterator[tuple[str, Any]]:
    """Yield each data key that a patch touches, with its new value, or None if it is removed.

    An empty key stands for a whole map, such as `data`.
    """
    if not isinstance(patch, dict):
        yield from _keys_of_json_patch(patch)
        return
    for field in DATA_FIELDS:
        if field not in patch:
            continue
        if isinstance(patch[field], dict):
            yield from patch[field].items()
        else:
            yield "", None


def _keys_of_json_patch(operations: Any) -> Iterator[tuple[str, Any]]:
    for operation in operations or ():
        verb = value_at(operation, "op")
        value = None if verb == "remove" else (value_at(operation, "value") or "")
        # Each operation writes at its "path". A move also removes what is at its "from".
        removals = [("from", None)] if verb == "move" else []
        for pointer_name, new_value in (*removals, ("path", value)):
            pointer = str(value_at(operation, pointer_name))
            field, _, key = pointer.lstrip("/").partition("/")
            if field in DATA_FIELDS and verb != "test":
                yield key, new_value
