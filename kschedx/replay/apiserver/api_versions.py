"""The API versions and kinds that a release does not serve."""

from kschedx.base.similar import likely_intended_name
from kschedx.model.api.release import NEWEST, OLDEST, Release
from kschedx.model.api.served_kinds import best_version, is_stable, served_kinds
from kschedx.model.api.validation import InvalidField, RefusalAdvice, ValidationFault
from kschedx.model.snapshot.kinds import kind_of
from kschedx.model.snapshot.other_objects import is_custom


def not_served(version: str, kind: str, release: Release) -> InvalidField | None:
    """Return why the server does not know a built-in kind in this version; None if it may.

    The remedy has the version or the kind that was probably meant.
    """
    minor = min(max(release.minor, OLDEST), NEWEST)
    served = served_kinds(minor)
    known = kind_of(version, kind)
    if (version, kind) in served or is_custom(version) or (known and known.custom):
        return None
    group = version.rpartition("/")[0]
    if group not in {"extensions", *(each.rpartition("/")[0] for each, _ in served)}:
        # A group such as snapshot.storage.k8s.io has custom kinds.
        return None if "." in group else _misspelt(version, kind, minor, is_group_known=False)
    minors = [n for n in range(OLDEST, NEWEST + 1) if (version, kind) in served_kinds(n)]
    if is_stable(version) and not minors:
        return _misspelt(version, kind, minor, is_group_known=True)
    if release.instead_of:  # nothing was recorded of that release
        return None
    why = f"Kubernetes 1.{minor} does not serve {kind} in {version}"
    if max(minors, default=0) < minor:
        since = minors[-1] + 1 if minors else OLDEST
        why = f"Kubernetes 1.{since} or newer does not serve {kind} in {version}"
    successor = best_version(kind, minor)
    action = f"Use {successor}" if successor else "Leave the object out"
    return _refusal(why, RefusalAdvice(action, values=(("apiVersion", successor or None),)))


def _misspelt(version: str, kind: str, minor: int, *, is_group_known: bool) -> InvalidField:
    served = served_kinds(minor)
    kinds = {each for _, each in served}
    why = f"{version} has no kind {kind}" if version else "it has no apiVersion"
    meant = kind if kind in kinds else is_group_known and likely_intended_name(kind, kinds)
    if not meant:
        return _refusal(why, None)
    best = version if (version, meant) in served else best_version(meant, minor)
    value = ("apiVersion", best) if meant == kind else ("kind", meant)
    return _refusal(why, RefusalAdvice(f"Use {meant} of {best}", values=(value,)))


def _refusal(why: str, remedy: RefusalAdvice | None) -> InvalidField:
    return InvalidField("", why, remedy, fault=ValidationFault.NOT_SERVED)
