"""Releases: versions and feature gates."""

import pytest

from kschedx.base.errors import KschedxError
from kschedx.model.api.feature_gate_table import COLUMNS
from kschedx.model.api.feature_gates import (
    GATE_HISTORIES,
    REFUSED_GATE_VALUES,
    RELEVANT_GATES,
    is_on_by_default,
)
from kschedx.model.api.release import NEWEST_MINOR, OLDEST_MINOR, parse_release


@pytest.mark.parametrize(
    ("text", "version"),
    [("1.35", "1.35"), ("v1.35.4", "1.35.4"), ("v1.36.8-gke.1200", "1.36.8"), ("1.30.0", "1.30.0")],
)
def test_a_release_has_its_patch_number(text: str, version: str) -> None:
    assert parse_release(text).version == version


def test_unknown_feature_gate_is_a_usage_error() -> None:
    with pytest.raises(KschedxError, match="unknown feature gate 'Nope'") as raised:
        parse_release("1.35", {"Nope": True})

    assert raised.value.exit_code == 2


def test_misspelt_feature_gate_gets_suggestions() -> None:
    with pytest.raises(KschedxError) as raised:
        parse_release("1.35", {"SchedulerQueueingHint": True})

    assert raised.value.hint == "did you mean SchedulerQueueingHints or SchedulerPreQueueingHints?"


@pytest.mark.parametrize(
    ("text", "version", "instead_of"),
    [
        ("v1.18.20", "1.30", "1.18.20"),
        ("v1.7.1", "1.30", "1.7.1"),
        ("1.29", "1.30", "1.29"),
        ("v1.39.1-eks-1", "1.38", "1.39.1"),
        ("1.38.2", "1.38.2", ""),
        (f"1.{'9' * 5000}", "1.38", "1.999999999"),
    ],
)
def test_an_unknown_version_is_replayed_as_the_nearest(
    text: str, version: str, instead_of: str
) -> None:
    release = parse_release(text)

    assert (release.version, release.unsupported_version) == (version, instead_of)


@pytest.mark.parametrize("text", ["1.17.3", "2.0", "latest", ""])
def test_invalid_or_too_old_version_is_an_error(text: str) -> None:
    with pytest.raises(KschedxError, match=r"is not 1\.18 or newer"):
        parse_release(text, oldest=18)


def test_gates_without_effect_are_ignored() -> None:
    given = {"WatchList": True, "MemoryQoS": True, "PodLevelResources": False}

    assert parse_release("1.35", given) == parse_release("1.35", {"PodLevelResources": False})


@pytest.mark.parametrize(
    ("version", "gate", "on", "problem"),
    [
        ("1.32", "SidecarContainers", False, None),
        ("1.33", "SidecarContainers", True, None),
        ("1.33", "SidecarContainers", False, "feature is locked to true"),
        ("1.37", "SidecarContainers", True, "unrecognized feature gate"),
        ("1.36", "GitRepoVolumeDriver", True, "feature is locked to false"),
        ("1.32", "StorageCapacityScoring", True, "unrecognized feature gate"),
        ("1.37", "DRAPreemption", True, "unrecognized feature gate"),
        ("1.38", "DRAPreemption", True, None),
        ("1.38", "DRAListTypeAttributes", True, None),
        ("1.38", "PodLevelResources", False, "feature is locked to true"),
    ],
)
def test_gates_are_refused_as_the_scheduler_refuses_them(
    version: str, gate: str, on: bool, problem: str | None
) -> None:
    if problem is None:
        assert parse_release(version, {gate: on}).enabled(gate) is on
        return
    with pytest.raises(KschedxError) as raised:
        parse_release(version, {gate: on})

    setting = f"{gate}={str(on).lower()}"
    assert raised.value.exit_code == 2
    assert raised.value.message == (
        f"kube-scheduler {version} does not start with {setting}: {problem}"
    )


@pytest.mark.parametrize(
    ("version", "gate", "on"),
    [
        ("1.35", "AllAlpha", True),
        ("1.35", "AllBeta", True),
        ("1.30", "LogarithmicScaleDown", False),
        ("1.35", "PodDeletionCost", False),
        ("1.31", "StatefulSetAutoDeletePVC", False),
        ("1.32", "VolumeCapacityPriority", True),
    ],
)
def test_gate_setting_that_is_not_modelled_is_a_usage_error(
    version: str, gate: str, on: bool
) -> None:
    with pytest.raises(KschedxError, match="is not replayed") as raised:
        parse_release(version, {gate: on})

    assert raised.value.exit_code == 2
    assert parse_release(version, {gate: not on}) == parse_release(version)


@pytest.mark.parametrize(
    ("gate", "on", "off"),
    [
        ("MaxUnavailableStatefulSet", "1.35.0 1.35.3 1.37.0 1.38", "1.34 1.35.4 1.35 1.36.0"),
        ("StatefulSetRecreateStrategy", "1.38.0 1.38 1.39", "1.30 1.37"),
        ("DRAFractionalCapacityRange", "1.38", "1.36 1.37"),
        # It is on only where the minimum compatibility version is raised.
        ("DRANodeAllocatableResources", "", "1.37 1.38"),
        # Removed gates keep their last value.
        ("SidecarContainers", "1.30 1.37 1.38", ""),
        ("GangScheduling", "", "1.35 1.38"),
    ],
)
def test_default_of_a_gate_is_that_of_the_patch_release(gate: str, on: str, off: str) -> None:
    versions = f"{on} {off}".split()

    assert [version for version in versions if parse_release(version).enabled(gate)] == on.split()


def test_every_gate_has_a_state_for_every_version() -> None:
    assert [minor for minor, patch in COLUMNS if not patch] == list(
        range(OLDEST_MINOR, NEWEST_MINOR + 1)
    )
    assert {len(states) for states in GATE_HISTORIES.values()} == {len(COLUMNS)}
    assert not RELEVANT_GATES & REFUSED_GATE_VALUES.keys()
    assert RELEVANT_GATES | REFUSED_GATE_VALUES.keys() <= GATE_HISTORIES.keys()


@pytest.mark.parametrize(("minor", "patch"), COLUMNS)
def test_no_release_has_a_default_that_is_refused_or_unreplayed(minor: int, patch: int) -> None:
    refused = [
        gate
        for gate, on in REFUSED_GATE_VALUES.items()
        if is_on_by_default(gate, minor, patch) is on
    ]

    assert refused == []
    assert parse_release(f"1.{minor}.{patch}").unreplayed_device_gates == []
