"""The copy of a pod or workload of which the input has only some fields, as a snapshot file does.

`kubectl get job a -o json | kubectl patch --local ... | kubectl replace --force -f -` sends all the
Job's fields back to the server. Those that kschedx lacks are not missing in the real copy, but
unchanged. So the server takes such a manifest as it takes an edit: it validates only the fields
that it sees, and keeps what kschedx's annotations say about the others.
"""

from kschedx.model.api.facts import ManifestGap, ObjectFacts
from kschedx.model.api.meta import Object
from kschedx.model.api.schema import Value
from kschedx.model.snapshot.admission.pod_security import TRAITS_ANNOTATION
from kschedx.model.snapshot.admission.unread_fields import (
    UNREAD_FIELD_ANNOTATIONS,
    with_edited_unread_fields,
    with_unread_fields_of,
)
from kschedx.model.snapshot.snapshot import Snapshot, without_annotations
from kschedx.replay.apiserver.objects.documents import metadata_of
from kschedx.replay.apiserver.objects.named import RequestedObject


def as_partial_copy(
    item: Object, before: Value, after: Value, cluster: Snapshot
) -> tuple[Value, ObjectFacts]:
    """Return the manifest `after` with its facts as a partial copy of the stored object `item`.

    `before` is what is known of `item` as plain values, and `after` is the same with its patches.
    """
    annotated = with_unread_fields_of(item, item, cluster)
    if TRAITS_ANNOTATION not in item.metadata.annotations:
        # An input that was cut down may have lost the settings that Pod Security refuses.
        annotated = without_annotations(annotated, [TRAITS_ANNOTATION])
    annotated = with_edited_unread_fields(annotated, before, after)
    unread_fields = {
        key: text
        for key, text in annotated.metadata.annotations.items()
        if key in UNREAD_FIELD_ANNOTATIONS
    }
    annotations = {
        **metadata_of(after).metadata.annotations,
        **unread_fields,
    }
    return after | {
        "metadata": (after.get("metadata") or {}) | {"annotations": annotations}
    }, ObjectFacts(gap=ManifestGap.UNREAD_FIELDS)


def is_partial_copy(named: RequestedObject) -> bool:
    """Return whether `as_partial_copy` has made the manifest of a request."""
    return named.facts.gap is ManifestGap.UNREAD_FIELDS
