"""Reads from a live cluster whether its GitOps applications undo patches."""

from kschedx.base.record import replace
from kschedx.model.api.other_object import GenericStatus, OtherObject
from kschedx.model.ecosystem.drift import DRIFT_RULES
from kschedx.model.snapshot.live.lister import Lister
from kschedx.model.snapshot.snapshot import Snapshot


def with_applications(snapshot: Snapshot, lister: Lister) -> Snapshot:
    """Add the applications, with one list for each installed kind.

    The right is optional: without it, a fix says that a patch may be undone.
    """
    names = (rule.kind for rule in DRIFT_RULES.values() if rule.kind)
    for kind in (kind for name in names for kind in lister.custom_kinds(name)[:1]):
        listed = lister.select(kind, snapshot.only_namespace or "", "").objects or {}
        snapshot = snapshot.with_objects(
            replace(item, status=GenericStatus())  # an error of Helm may quote a secret value
            for key, item in listed.items()
            if isinstance(item, OtherObject) and item.undoes_patches is not None
            if key not in snapshot.all(OtherObject)
        )
    return snapshot
