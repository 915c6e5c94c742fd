"""Refusal of manifests whose API version or kind a release of Kubernetes does not serve.

This finds removed versions, such as a PodDisruptionBudget in `policy/v1beta1`, and typos, such as
`kind: Deploymnet`. The refusal suggests the version or the kind to use instead.
"""

from kschedx.base.similar import likely_intended_name
from kschedx.model.api.release import NEWEST_MINOR, OLDEST_MINOR, Release
from kschedx.model.api.served_kinds import best_version, is_stable, served_kinds
from kschedx.model.api.validation import InvalidField, RefusalAdvice, ValidationFault
from kschedx.model.snapshot.kinds import kind_of
from kschedx.model.snapshot.other_objects import is_custom


def refusal_if_not_served(version: str, kind: str, release: Release) -> InvalidField | None:
    """Return the refusal of a manifest with this `apiVersion` and `kind`.

    Return None if the release serves the kind in this version, or may do so, as for a custom kind.
    The refusal's remedy has the version or the kind that was probably meant.
    """
    minor = min(max(release.minor, OLDEST_MINOR), NEWEST_MINOR)
    served = served_kinds(minor)
    known_kind = kind_of(version, kind)
    if (version, kind) in served or is_custom(version) or (known_kind and known_kind.is_custom):
        return None

    group = version.rpartition("/")[0]
    served_groups = {served_version.rpartition("/")[0] for served_version, _ in served}
    # The group "extensions" is no typo: Kubernetes served it before the oldest supported release.
    if group != "extensions" and group not in served_groups:
        if "." in group:  # A group such as snapshot.storage.k8s.io has custom kinds.
            return None
        return _refuse_misspelling(version, kind, minor, is_group_known=False)

    serving_minors = [
        n for n in range(OLDEST_MINOR, NEWEST_MINOR + 1) if (version, kind) in served_kinds(n)
    ]
    # A stable version is never removed, so if no release has the kind there, it is a mistake.
    if is_stable(version) and not serving_minors:
        return _refuse_misspelling(version, kind, minor, is_group_known=True)
    if (
        release.unsupported_version
    ):  # The cluster runs an unsupported release, whose kinds are not known.
        return None

    why = f"Kubernetes 1.{minor} does not serve {kind} in {version}"
    if max(serving_minors, default=0) < minor:
        since = serving_minors[-1] + 1 if serving_minors else OLDEST_MINOR
        why = f"Kubernetes 1.{since} or newer does not serve {kind} in {version}"
    successor = best_version(kind, minor)
    action = f"Use {successor}" if successor else "Leave the object out"
    return _refusal(why, RefusalAdvice(action, values=(("apiVersion", successor or None),)))


def _refuse_misspelling(
    version: str, kind: str, minor: int, *, is_group_known: bool
) -> InvalidField:
    """Return the refusal of a version and kind that never existed, with a correction if possible.

    If the kind exists, the mistake is in the version. A similar kind is suggested only if
    `is_group_known`, that is, if the API group in `version` is one of Kubernetes' own.
    """
    served = served_kinds(minor)
    kinds = {served_kind for _, served_kind in served}
    why = f"{version} has no kind {kind}" if version else "it has no apiVersion"
    intended_kind = ""
    if kind in kinds:
        intended_kind = kind
    elif is_group_known:
        intended_kind = likely_intended_name(kind, kinds)
    if not intended_kind:
        return _refusal(why, None)

    intended_version = version
    if (version, intended_kind) not in served:
        intended_version = best_version(intended_kind, minor)
    if intended_kind == kind:
        correction = ("apiVersion", intended_version)
    else:
        correction = ("kind", intended_kind)
    action = f"Use {intended_kind} of {intended_version}"
    return _refusal(why, RefusalAdvice(action, values=(correction,)))


def _refusal(why: str, remedy: RefusalAdvice | None) -> InvalidField:
    return InvalidField("", why, remedy, fault=ValidationFault.NOT_SERVED)
