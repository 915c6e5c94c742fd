"""Rewrites a kustomization so that a patch for an absent object is no error.

kustomize fails if a patch names its object and finds none, but not if its `target` selects none.
"""

import json
import re
from collections.abc import Mapping
from typing import Any

from kschedx.model.ecosystem.custom_resources import text_at
from kschedx.model.repository.builds import as_json, items_in, strings_in
from kschedx.model.repository.tree import parent_folder, within
from kschedx.model.snapshot.custom_resources import mappings_in_list


def with_optional_patches(path: str, files: Mapping[str, bytes]) -> bytes:
    """Return a kustomization in JSON, with a target for each patch. Raises NotRenderedError."""
    value = json.loads(files[path])
    old_style = strings_in(value.pop("patchesStrategicMerge", None))
    patches = [{"patch" if "\n" in entry else "path": entry} for entry in old_style]
    patches += mappings_in_list(value.get("patches"))
    value["patches"] = [each for patch in patches for each in _targeted(patch, path, files)]
    return as_json(value)


def _targeted(
    patch: dict[str, Any], owner: str, files: Mapping[str, bytes]
) -> list[dict[str, Any]]:
    if patch.get("target"):
        return [patch]
    path = within(parent_folder(owner), text_at(patch, "path"))
    content = files.get(path) or text_at(patch, "patch").encode(errors="replace")
    targeted = []
    for item in items_in(content, path, as_kustomize=True):
        target = {key: re.escape(word) for key, word in item.name._asdict().items() if word}
        targeted.append({"patch": as_json(item.value).decode(), "target": target})
    return targeted or [patch]
