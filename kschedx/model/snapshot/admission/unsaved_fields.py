"""A digest of the fields of a pod template that a snapshot file does not save, such as `env`.

Reverting a release only ends an incident if the template becomes exactly that of an earlier
revision. A snapshot file has the fields that affect scheduling, and must not have the others, which
may be secrets. So it keeps a digest of those for each revision. Two templates are equal if their
saved fields and their digests are.
"""

from collections.abc import Iterable
from typing import Any, Final
lazy import hashlib

import msgspec

from kschedx.base.nested_values import value_at
from kschedx.model.api.convert import WrongTypeError, convert
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.snapshot.admission.stored_template import normalize_template
from kschedx.model.snapshot.allow_list import apply_allow_list

_DIGEST_LENGTH: Final = 8
"""The number of hexadecimal digits in a digest.

Kubernetes' own hash of the whole template has 32 bits too, and is in the name of each revision. So
the digest lets nobody test a guess of a secret better than the file's names already do.
"""


def digest_of_unsaved_fields(
    workload: Workload, spec: Any, ignored_annotations: Iterable[str] = ()
) -> str | None:
    """Return the digest of the pod templates in `spec`; None if it has no readable template.

    `spec` is the spec of a workload of this kind, or of one of its revisions, as plain JSON values.
    `ignored_annotations` are the keys of those that a controller has added to a revision.
    """
    templates = [value_at(spec, ".".join(path)) or {} for path in workload.template_paths]
    if not any(value_at(template, "spec") for template in templates):
        return None
    try:
        unsaved = [_unsaved_fields(template, ignored_annotations) for template in templates]
        text = msgspec.json.encode(unsaved, order="sorted", enc_hook=str)
    except WrongTypeError, RecursionError, TypeError:
        return None
    return hashlib.sha256(text).hexdigest()[:_DIGEST_LENGTH]


def _unsaved_fields(template: Any, ignored_annotations: Iterable[str]) -> Any:
    saved = as_document(apply_allow_list(convert(template, PodTemplate)))
    whole = normalize_template(template)
    for key in ignored_annotations:
        whole["metadata"].get("annotations", {}).pop(key, None)
    return _subtract(whole, normalize_template(saved))


def _subtract(whole: Any, saved: Any) -> Any:
    """Return the parts of the plain value `whole` that `saved` lacks; None if there are none."""
    if whole == saved:
        return None
    if isinstance(whole, list) and isinstance(saved, list) and len(whole) == len(saved):
        # An item is known by its name if it has one, so that a saved item before it is irrelevant.
        names = [str(value_at(item, "name") or index) for index, item in enumerate(whole)]
        whole = dict(zip(names, whole, strict=True))
        saved = dict(zip(names, saved, strict=True))
    if not isinstance(whole, dict):
        return whole
    known = saved if isinstance(saved, dict) else {}
    rest = {name: _subtract(part, known.get(name)) for name, part in whole.items()}
    return {name: part for name, part in rest.items() if part is not None} or None
