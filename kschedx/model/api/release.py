"""Release: a version of Kubernetes with its feature gates."""

import math
from collections.abc import Mapping
from typing import Final

from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, field
from kschedx.base.similar import closest_names
from kschedx.model.api.feature_gates import (
    DEVICE_GATES,
    HISTORIES,
    REFUSED,
    RELEVANT,
    is_on_by_default,
    states_until,
)

OLDEST: Final = 30
NEWEST: Final = 38
DEFAULT: Final = 35
OLDEST_TYPED: Final = 18
"""The oldest minor version that a user may ask for. "1.3" is more likely a mistake for 1.30."""
_VERSION: Final = lazy_compile(r"v?1\.([0-9]{1,9})(?:\.([0-9]{1,9}))?")


class Release(Record):
    """A Kubernetes version, with the feature gates that differ from their defaults."""

    minor: int = DEFAULT
    patch: int | None = None
    """Patch version. None means the newest patch release."""
    overrides: Mapping[str, bool] = field(default_factory=dict)
    instead_of: str = ""
    """The requested version, if kschedx does not support it and uses this one; else empty."""
    is_assumed: bool = False
    """Whether neither the user nor the input has stated a version."""

    def enabled(self, gate: str) -> bool:
        """Return whether a gate is on. Raises KeyError if no release has it."""
        return self.overrides.get(gate, is_on_by_default(gate, self.minor, self.patch))

    @property
    def unreplayed_device_gates(self) -> list[str]:
        """The gates for devices that are on and that kschedx does not replay in this release."""
        others = (gate for gate, minors in DEVICE_GATES.items() if self.minor not in minors)
        return list(filter(self.enabled, others))

    def since(self, minor: int, patch: int = 0) -> bool:
        """Return whether this release is 1.<minor>.<patch> or newer."""
        known_patch = math.inf if self.patch is None else self.patch
        return (self.minor, known_patch) >= (minor, patch)

    @property
    def version(self) -> str:
        """The version as text: "1.35.4", or "1.35" if no patch version is set."""
        return f"1.{self.minor}" if self.patch is None else f"1.{self.minor}.{self.patch}"


def parse_release(
    version: str, gates: Mapping[str, bool] | None = None, oldest: int = 1
) -> Release:
    """Parse a Kubernetes version such as "1.35" or "v1.35.4-gke.1".

    Return the nearest supported release if that one is not supported. Raises KschedxError for a
    minor version before `oldest`, or if the release does not accept one of the `gates`.
    """
    match = _VERSION.match(version.strip())
    wanted = int(match.group(1)) if match else -1
    if match is None or wanted < oldest:
        raise KschedxError(
            "unknown-version",
            f"Kubernetes version {version!r} is not 1.{oldest} or newer",
            hint=f"--k8s-version 1.{DEFAULT} replays another version",
        )
    minor = min(max(wanted, OLDEST), NEWEST)
    patch = int(match.group(2)) if match.group(2) and minor == wanted else None
    given = gates or {}
    for gate, on in given.items():
        _validate_gate(gate, minor, patch, on=on)
    overrides = {gate: on for gate, on in given.items() if gate in RELEVANT}
    instead_of = "" if minor == wanted else match.group().removeprefix("v")
    return Release(minor, patch, overrides, instead_of)


def is_older(version: str | None, minor: int) -> bool:
    """Return whether a version such as "v1.23.5" is known to be older than 1.<minor>."""
    match = _VERSION.match(version or "")
    return match is not None and int(match.group(1)) < minor


def _validate_gate(gate: str, minor: int, patch: int | None, *, on: bool) -> None:
    """Raise UsageError if the release or kschedx does not accept the gate's value."""
    setting = f"{gate}={str(on).lower()}"
    if gate not in HISTORIES:
        near = closest_names(gate, sorted(HISTORIES))
        known = f"gates that affect scheduling: {', '.join(sorted(RELEVANT))}"
        hint = f"did you mean {' or '.join(near)}?" if near else known
        raise UsageError("unknown-feature-gate", f"unknown feature gate {gate!r}", hint=hint)
    state = states_until(gate, minor, patch)[-1]
    if state not in ("0", "1", "t" if on else "f"):
        locked = f"feature is locked to {str(not on).lower()}"
        problem = "unrecognized feature gate" if state == "-" else locked
        version = Release(minor, patch).version
        raise UsageError(
            "feature-gate-refused",
            f"kube-scheduler {version} does not start with {setting}: {problem}",
        )
    if REFUSED.get(gate) is on:
        raise UsageError(
            "feature-gate-not-replayed",
            f"{setting} is not replayed",
            hint="leave it out to replay a scheduler without this setting",
        )
