"""Reads the limits of an input from the annotations that `kschedx snapshot` puts on its List."""

from collections.abc import Mapping

from kschedx.input.files.saved_annotations import (
    ASKED,
    COMPLETE,
    CONFIGS_ASKED,
    HISTORY,
    LACKING_CONFIGS_IN,
    LACKS_PODS,
    LACKS_WARNINGS,
    NAMESPACES,
    SWITCHES,
    TAKEN_AT,
    UNREAD,
    UNREAD_CONFIGS,
    parse_address,
)
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.coverage import InputCoverage, Omission


def coverage_of(
    annotations: Mapping[str, str],
    namespaces_read: Mapping[str, frozenset[str]],
    *,
    complete: bool,
    with_link_ends: bool,
) -> InputCoverage:
    """Return the coverage of files with these annotations, which a dump does not have.

    `complete` is the user's word that the cluster has no other objects. Without `with_link_ends`,
    the reader has skipped the kinds of `kinds.LINK_ENDS`.
    """
    is_complete = complete or annotations.get(COMPLETE) == "true"
    is_saved = UNREAD in annotations or TAKEN_AT in annotations
    is_omitted = {
        Omission.UNSAVED_FIELDS: is_saved,
        Omission.HISTORY: is_saved and HISTORY not in annotations,
        Omission.INJECTOR_ANNOTATIONS: is_saved and SWITCHES not in annotations,
        Omission.SOME_PODS: LACKS_PODS in annotations and not complete,
        Omission.SOME_WARNINGS: LACKS_WARNINGS in annotations,
    }
    link_ends = frozenset(kind.name for kind in kinds.LISTED_LINK_ENDS)
    unrequested = frozenset() if with_link_ends else link_ends
    claims_all = annotations.get(COMPLETE) == "true" or NAMESPACES in annotations
    if is_saved and claims_all and not complete:
        # An older kschedx knew fewer kinds, so even a complete snapshot says nothing about these.
        optional = link_ends.union(kind.name for kind in kinds.ADD_ONS)
        unrequested |= optional.difference(annotated_names(annotations, ASKED))
    unread_configs = annotated_names(annotations, UNREAD_CONFIGS)
    return InputCoverage(
        complete=is_complete,
        unreadable_kinds=frozenset(annotated_names(annotations, UNREAD)),
        unrequested_kinds=unrequested,
        namespaces_read=namespaces_read,
        only_namespaces=() if is_complete else annotated_names(annotations, NAMESPACES),
        omissions=frozenset(omission for omission in Omission if is_omitted[omission]),
        unreadable_objects=frozenset(map(parse_address, unread_configs)),
        configs_asked=CONFIGS_ASKED in annotations,
        namespaces_lacking_configs=frozenset(annotated_names(annotations, LACKING_CONFIGS_IN)),
    )


def annotated_names(annotations: Mapping[str, str], key: str) -> tuple[str, ...]:
    """Return the names that an annotation has, separated by commas, in sorted order."""
    names = (name.strip() for name in annotations.get(key, "").split(","))
    return tuple(sorted(filter(None, names)))
