"""The copy of a pod or workload of which the input has only some fields, as a snapshot file does.

`kubectl get job a -o json | kubectl patch --local ... | kubectl replace --force -f -` sends all the
Job's fields back to the server. Those that kschedx lacks are not missing in the real copy, but
unchanged. So the server takes such a manifest as it takes an edit: it validates only the fields
that it sees, and keeps what the object's facts say about the others.
"""

from kschedx.model.api.facts import ManifestGap, ObjectFacts
from kschedx.model.api.meta import Object, with_facts
from kschedx.model.api.schema import Value
from kschedx.model.snapshot.admission.unread_fields import (
    UnreadFields,
    with_edited_unread_fields,
    with_unread_fields_of,
)
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.objects.named import RequestedObject


def facts_of_partial_copy(
    item: Object, before: Value, after: Value, cluster: Snapshot
) -> ObjectFacts:
    """Return the facts of `after`, a manifest that is a partial copy of the stored `item`.

    `before` is what is known of `item` as plain values, and `after` is the same with its patches.
    """
    # An input that was cut down may have lost the settings that Pod Security refuses.
    traits = item.metadata.facts.security_traits
    known = with_facts(with_unread_fields_of(item, item, cluster), security_traits=traits)
    unread = UnreadFields.of(with_edited_unread_fields(known, before, after), Snapshot())
    return ObjectFacts(gap=ManifestGap.UNREAD_FIELDS, **unread.known)


def is_partial_copy(named: RequestedObject) -> bool:
    """Return whether the manifest of a request is a partial copy."""
    return named.facts.gap is ManifestGap.UNREAD_FIELDS
