"""Reads the version in an image tag, and checks whether an operator would upgrade to it.

Operators treat a new version of their application differently from other changes. For example,
CloudNativePG makes no rolling update from `postgresql:16.4` to `postgresql:17.0`, but stops all
instances at once. A version is a tuple of up to three numbers, and is empty if it is not known. A
`PodReplacement` holds the rules of one operator.
"""

from typing import Final

from kschedx.base.addresses import hide_in_addresses
from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.api.pod import PodSpec
from kschedx.model.ecosystem.pod_replacement import PodReplacement

_VERSION_TAG: Final = lazy_compile(r":v?([0-9]{1,9}(?:\.[0-9]{1,9}){0,2})[^/]*$")
"""Matches a version of up to three numbers in an image's tag, as in ":v16.4-bookworm"."""


def main_image_of(spec: PodSpec, main_container: str) -> str:
    """Return the image of the container `main_container`, or else of the first one, or ""."""
    containers = sorted(spec.containers, key=lambda container: container.name != main_container)
    return next((container.image for container in containers), "")


def image_version(image: str, default: str = "") -> tuple[int, ...]:
    """Return the version in an image's tag, such as (16, 4) for "postgres:16.4".

    If the tag has none, as in a redacted snapshot, the version is read from `default`. The result
    is empty if neither has a version.
    """
    without_digest = hide_in_addresses(image).partition("@")[0]
    match = _VERSION_TAG.search(without_digest) or _VERSION_TAG.search(f":{default}")
    return tuple(map(int, match[1].split("."))) if match else ()


def is_version_upgrade(old_image: str, new_image: str, stated_version: str) -> bool:
    """Return whether the new image has a higher version than the old one.

    `stated_version`, from the custom resource, applies if the old image's tag has no version.
    """
    old_version = image_version(old_image, stated_version)
    return bool(old_version) and old_version < image_version(new_image)


def has_same_version(old_image: str, new_image: str) -> bool:
    """Return whether two images have the same version. Without versions, they must be equal."""
    return (image_version(old_image) or old_image) == (image_version(new_image) or new_image)


def why_no_rolling_upgrade(
    rules: PodReplacement, old: tuple[int, ...], new: tuple[int, ...]
) -> str:
    """Return why an operator makes no rolling update from version `old` to `new`; else "".

    The text continues a sentence that begins with the operator's name.
    """
    if not old:
        return ""
    if not new:
        return "needs the version in the image's tag" if rules.stops_for_major_version else ""
    if rules.stops_for_major_version:
        if new[0] > old[0]:
            return "stops all instances at once for a new major version"
        if new[0] < old[0]:
            return "refuses a lower major version"
    # Only as many numbers are compared as the new tag has: "8.1" is not lower than "8.1.2".
    if rules.refuses_downgrade and new < old[: len(new)]:
        return "refuses a lower version"
    for major, minor in rules.upgrades_from:
        if old < (major, minor) and new[0] > major:
            return f"refuses this version before an upgrade to {major}.{minor} or later"
    return ""
