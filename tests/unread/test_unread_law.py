"""A failed list never lets a harmful change exit with 0, and a needless kind is no doubt."""

from functools import cache
from itertools import cycle, islice

import pytest

from kschedx.model.snapshot import kinds
from tests.input.live.listing_server import NO_LIST, TIMEOUT
from tests.questions import check_without_fixes
from tests.recorded.written_changes import CHANGES, HARMLESS
from tests.unread.asking import (
    answer_of_server,
    commands_for,
    kind_of,
    verdict_of_file,
    verdict_of_server,
)

LISTED = {kind.name: kind for kind in kinds.ALL if kind.is_read_from_cluster}
NO_HARM = ("ok", "not-checked", "error")
FAILURES = (429, 503, TIMEOUT, NO_LIST)


@pytest.fixture(scope="module")
def harmful(tmp_path_factory):
    """Return a function that yields the harmful changes whose cluster has objects of a kind."""
    folder = tmp_path_factory.mktemp("whole")

    @cache
    def is_harmful(name, command):
        return verdict_of_server(command, CHANGES[name], folder) not in NO_HARM

    def with_kind(kind):
        for name, change in CHANGES.items():
            if kind in map(kind_of, change.objects):
                yield from ((name, each) for each in commands_for(change) if is_harmful(name, each))

    with check_without_fixes():
        yield with_kind


def test_every_listed_kind_is_in_the_cluster_of_a_harmful_change(harmful):
    """For a new kind, add a case to written_changes.py whose risk rests on such an object."""
    assert [name for name, kind in LISTED.items() if not any(harmful(kind))] == []


@pytest.mark.law
@pytest.mark.parametrize("kind_name", LISTED)
def test_no_harmful_change_exits_with_0_after_a_failed_list(kind_name, harmful, tmp_path):
    """The reader records all failures alike, so they take turns. Each kind gets each of them."""
    kind = LISTED[kind_name]
    cases = list(harmful(kind))
    turns = zip(cycle(cases), cycle(FAILURES))

    for (name, command), failure in islice(turns, max(len(cases), len(FAILURES))):
        code, out, err = answer_of_server(command, CHANGES[name], tmp_path, kind, failure)

        assert code in (1, 3), (name, command, out)
        assert "right to list" not in out + err


@pytest.mark.parametrize(
    "name",
    ["scale away claims", "apply fewer replicas with claims", "delete a set with its claims"],
)
def test_claims_that_a_policy_deletes_are_lost_even_if_they_were_not_read(name, tmp_path):
    claims = LISTED["PersistentVolumeClaim"]

    for command in commands_for(CHANGES[name]):
        assert verdict_of_server(command, CHANGES[name], tmp_path, claims) == "unsafe"
        assert verdict_of_file(command, CHANGES[name], tmp_path, claims) == "unsafe"


@pytest.mark.parametrize("name", HARMLESS)
def test_a_harmless_change_is_ok_without_the_kinds_that_cannot_matter(name, tmp_path):
    change, needless = HARMLESS[name]

    for command in commands_for(change):
        for kind in (None, *map(LISTED.__getitem__, needless.split())):
            for status in (403, 503):
                verdict = verdict_of_server(command, change, tmp_path, kind, status)
                assert verdict == "ok", (command, kind, status)
