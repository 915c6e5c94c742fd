"""Rewrites a kustomization so that a patch for an absent object is not an error.

kschedx may have to render a kustomization without some of its resources, such as remote ones that
it must not download. A patch for such an object then makes kustomize fail. But a patch with a
`target` may match nothing, so each patch is given a target that selects the object which it names.
"""

import json
import re
from collections.abc import Mapping
from typing import Any

from kschedx.base.nested_values import mappings_in_list, text_at
from kschedx.input.repository.builds import as_json, items_in, strings_in
from kschedx.input.repository.tree import join_in_tree, parent_folder


def with_optional_patches(path: str, files: Mapping[str, bytes]) -> bytes:
    """Return the kustomization at `path`, with a target for each patch. Raises NotRenderedError.

    `files` has the kustomization, which must be in JSON, and the files of its patches.
    """
    kustomization = json.loads(files[path])
    # An entry of the older field cannot have a target. It is a path, or else an inline patch.
    old_style = strings_in(kustomization.pop("patchesStrategicMerge", None))
    patches = [{"patch" if "\n" in entry else "path": entry} for entry in old_style]
    patches += mappings_in_list(kustomization.get("patches"))
    kustomization["patches"] = [
        targeted for patch in patches for targeted in _with_targets(patch, path, files)
    ]
    return as_json(kustomization)


def _with_targets(
    patch: dict[str, Any], kustomization_path: str, files: Mapping[str, bytes]
) -> list[dict[str, Any]]:
    """Split an entry of `patches` into one inline patch with a target for each object in it.

    An entry that already has a target, or that names no object, is returned unchanged.
    """
    if patch.get("target"):
        return [patch]
    path = join_in_tree(parent_folder(kustomization_path), text_at(patch, "path"))
    content = files.get(path) or text_at(patch, "patch").encode(errors="replace")
    targeted = []
    for item in items_in(content, path, as_kustomize=True):
        # The kind, namespace and name of a target are regular expressions.
        target = {key: re.escape(value) for key, value in item.name._asdict().items() if value}
        targeted.append({"patch": as_json(item.value).decode(), "target": target})
    return targeted or [patch]
