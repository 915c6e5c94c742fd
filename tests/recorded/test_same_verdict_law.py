"""The verdict depends on the change, and not on the command or on where the cluster is read."""

from tests.changes.detection.recordings import risks_of
from tests.grid.faults import NO_ROOM_ANYWAY
from tests.questions import ask, check_without_fixes
from tests.recorded.change import HARMS, VERDICTS, report_in, verdict_in
from tests.recorded.corpus import for_all_changes
from tests.recorded.servers import ConfigServer, connected

EDITS_OF_UNSAVED_FIELDS = ("verdicts/secret-of-a-certificate",)
"""After a patch of variables, a snapshot only doubts that a missing object is still needed."""


@for_all_changes(sample_size=3)
def test_the_whole_cluster_gives_the_recorded_verdict(change, part):
    verdict = verdict_in(change.answer("-o", "json", *change.without_fixes))

    assert verdict in (change.content.verdicts or (*VERDICTS, "error"))


@for_all_changes(sample_size=3)
def test_check_finds_harm_in_the_manifests_of_a_harmful_apply(change, part):
    if change.as_check is None:
        return
    tried = change.report()
    with check_without_fixes():
        checked = report_in(change.ask("--complete", "-o", "json", words=change.as_check))

    verdict, expected = (
        each["assessment"]["verdict"] if each else "refused" for each in (checked, tried)
    )
    # `check` also deletes the pods of OnDelete, and reports what is wrong without the change.
    assert (verdict in HARMS) == (expected in HARMS) or change.name == f"grid/{NO_ROOM_ANYWAY}"
    if change.name.startswith("safety/"):
        assert verdict == expected
        # A refusal in a script is about its command, and in `check` about the object.
        assert verdict == "refused" or risks_of(checked) == risks_of(tried)


@for_all_changes(sample_size=2)
def test_a_fresh_snapshot_is_never_milder_than_its_cluster(change, part):
    options = "-o", "json", *change.without_fixes
    with change.folder() as folder, check_without_fixes():
        with connected(ConfigServer(change.items), folder) as source:
            live = verdict_in(change.ask_here(*source, *options))
            assert ask("snapshot", "saved.json", *source).code == 0
        saved = verdict_in(change.ask_here("-f", "saved.json", *options))

    if change.name in EDITS_OF_UNSAVED_FIELDS:
        assert saved != "ok"
    elif "error" not in (live, saved):
        assert VERDICTS.index(saved) >= VERDICTS.index(live), (live, saved)
