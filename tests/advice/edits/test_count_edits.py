"""The milder versions of an edit that changes a count."""

from kschedx.advice.remedies.relax_spread import RaiseMaxSkew


def test_every_count_in_between_is_offered():
    assert [edit.after for edit in RaiseMaxSkew("zone", 1, 5).milder_versions()] == [2, 3, 4]


def test_billions_of_counts_are_spread_out():
    counts = [edit.after for edit in RaiseMaxSkew("zone", -(2**31), 1).milder_versions()]

    assert 1000 < len(counts) <= 5000
    assert -(2**31) < counts[0] < counts[-1] < 1
