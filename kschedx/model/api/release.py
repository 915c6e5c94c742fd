"""A version of Kubernetes together with its feature gates.

The scheduler and the API server behave differently from one release to the next. kschedx "replays"
their decisions, that is, it computes what they would decide, so it has to know which release to
imitate. Versions are handled as minor numbers: 35 stands for Kubernetes 1.35.
"""

import math
from collections.abc import Mapping
from typing import Final

from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, field
from kschedx.base.similar import closest_names
from kschedx.model.api.feature_gates import (
    DEVICE_GATES,
    GATE_HISTORIES,
    REFUSED_GATE_VALUES,
    RELEVANT_GATES,
    is_on_by_default,
    states_until,
)

# The range of minor versions that kschedx supports, and the one that it assumes by default.
OLDEST_MINOR: Final = 30
NEWEST_MINOR: Final = 38
DEFAULT_MINOR: Final = 35
OLDEST_REQUESTABLE_MINOR: Final = 18
"""The oldest minor version that a user may ask for on the command line.

Anything older is probably a mistake, such as "1.3" for 1.30.
"""
_VERSION: Final = lazy_compile(r"v?1\.([0-9]{1,9})(?:\.([0-9]{1,9}))?")


class Release(Record):
    """A Kubernetes version, with the feature gates that differ from their defaults."""

    minor: int = DEFAULT_MINOR
    patch: int | None = None
    """Patch version. None means the newest patch release."""
    overrides: Mapping[str, bool] = field(default_factory=dict)
    """The feature gates that have been set explicitly, with their values."""
    unsupported_version: str = ""
    """The unsupported version that was requested and that this release stands in for, or empty."""
    is_assumed: bool = False
    """Whether the version is a guess, because neither the user nor the input has stated one."""

    def enabled(self, gate: str) -> bool:
        """Return whether a gate is on. Raises KeyError if no release has it."""
        return self.overrides.get(gate, is_on_by_default(gate, self.minor, self.patch))

    @property
    def unreplayed_device_gates(self) -> list[str]:
        """The gates for devices that are on, but that kschedx does not replay in this release."""
        return [
            gate
            for gate, replayed_minors in DEVICE_GATES.items()
            if self.minor not in replayed_minors and self.enabled(gate)
        ]

    def is_at_least(self, minor: int, patch: int = 0) -> bool:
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
    """Parse a Kubernetes version such as "1.35" or "v1.35.4-gke.1", and apply feature gates.

    For a version that kschedx does not support, return the nearest supported release. Gates that do
    not affect scheduling are checked and then dropped. Raises KschedxError for a minor version
    before `oldest`, or if the release does not accept one of the `gates`.
    """
    match = _VERSION.match(version.strip())
    requested_minor = int(match.group(1)) if match else -1
    if match is None or requested_minor < oldest:
        raise KschedxError(
            "unknown-version",
            f"Kubernetes version {version!r} is not 1.{oldest} or newer",
            hint=f"--k8s-version 1.{DEFAULT_MINOR} replays another version",
        )
    minor = min(max(requested_minor, OLDEST_MINOR), NEWEST_MINOR)
    patch = int(match.group(2)) if match.group(2) and minor == requested_minor else None
    given_gates = gates or {}
    for gate, on in given_gates.items():
        _validate_gate(gate, minor, patch, on=on)
    overrides = {gate: on for gate, on in given_gates.items() if gate in RELEVANT_GATES}
    instead_of = "" if minor == requested_minor else match.group().removeprefix("v")
    return Release(minor, patch, overrides, instead_of)


def is_older(version: str | None, minor: int) -> bool:
    """Return whether a version such as "v1.23.5" is known to be older than 1.<minor>."""
    match = _VERSION.match(version or "")
    return match is not None and int(match.group(1)) < minor


def _validate_gate(gate: str, minor: int, patch: int | None, *, on: bool) -> None:
    """Raise UsageError if the release or kschedx does not accept the gate's value."""
    setting = f"{gate}={str(on).lower()}"
    if gate not in GATE_HISTORIES:
        similar_gates = closest_names(gate, sorted(GATE_HISTORIES))
        if similar_gates:
            hint = f"did you mean {' or '.join(similar_gates)}?"
        else:
            hint = f"gates that affect scheduling: {', '.join(sorted(RELEVANT_GATES))}"
        raise UsageError("unknown-feature-gate", f"unknown feature gate {gate!r}", hint=hint)

    # "0" or "1": the gate can be set. "t" or "f": it is locked to true or false. "-": it is absent.
    state = states_until(gate, minor, patch)[-1]
    accepting_states = ("0", "1", "t" if on else "f")
    if state not in accepting_states:
        if state == "-":
            problem = "unrecognized feature gate"
        else:
            problem = f"feature is locked to {str(not on).lower()}"
        version = Release(minor, patch).version
        raise UsageError(
            "feature-gate-refused",
            f"kube-scheduler {version} does not start with {setting}: {problem}",
        )

    if REFUSED_GATE_VALUES.get(gate) is on:
        raise UsageError(
            "feature-gate-not-replayed",
            f"{setting} is not replayed",
            hint="leave it out to replay a scheduler without this setting",
        )
