"""Less input never makes a harmful change OK, whether a file leaves it out or a server refuses."""

from collections.abc import Iterator

import pytest

from tests.changes.detection.recordings import certain_alarms
from tests.input.live.listing_server import ListingServer, plural_of
from tests.questions import check_without_fixes
from tests.recorded.change import report_in, verdict_in
from tests.recorded.corpus import CORPUS, for_all_changes, in_folder
from tests.recorded.servers import ask_server


def kind_of(item):
    return item["apiVersion"].rpartition("/")[0], item["kind"]


def owners_in(items):
    """Return the objects that another one names as its controller."""
    named = {
        (owner["kind"], item["metadata"].get("namespace"), owner["name"])
        for item in items
        for owner in item["metadata"].get("ownerReferences", ())
        if owner.get("controller") and "deletionTimestamp" not in item["metadata"]
    }
    return [
        item
        for item in items
        if (item["kind"], item["metadata"].get("namespace"), item["metadata"]["name"]) in named
    ]


def verdict_without(change, left_out, *options):
    gone = set(map(id, left_out))
    rest = [item for item in change.items if id(item) not in gone]
    return verdict_in(change.ask("-o", "json", *change.without_fixes, *options, items=rest))


def verdicts_with_less_input(change) -> Iterator[tuple[str, str]]:
    """Yield what is left out, and the verdict without it."""
    by_kind = {}
    for item in change.items:
        by_kind.setdefault(kind_of(item), []).append(item)
    alone = {kind: verdict_without(change, items) for kind, items in by_kind.items()}
    yield from ((kind, verdict) for (_, kind), verdict in alone.items())

    # A doubt about the kind that shows the harm must not rest on any other kind.
    deciding = [kind for kind, verdict in alone.items() if verdict == "not-checked"]
    for pair in sorted({tuple(sorted({one, other})) for one in deciding for other in by_kind}):
        if len(pair) == 2:
            left_out = [item for kind in pair for item in by_kind[kind]]
            yield " and ".join(kind for _, kind in pair), verdict_without(change, left_out)

    # --complete is honest only here: the objects that remain show that the file is not.
    text = change.content.script + "".join(change.content.files.values())
    owners = owners_in(change.items)
    for kind in sorted({*map(kind_of, owners)}):
        yield f"{kind[1]} with --complete", verdict_without(change, by_kind[kind], "--complete")
    named = [owner for owner in owners if owner["metadata"]["name"] in text]
    for owner in named or owners[:3]:
        name = f"{owner['kind']} {owner['metadata']['name']}"
        yield name, verdict_without(change, [owner])
        yield f"{name} with --complete", verdict_without(change, [owner], "--complete")

    for (group, kind), (item, *_) in by_kind.items():
        server = ListingServer(change.items, failures={(group, plural_of(item)): 403})
        answer = ask_server(change, server, "-o", "json", *change.without_fixes)
        yield f"the right to list {kind}", verdict_in(answer)


@for_all_changes()
def test_no_harmful_change_is_ok_with_less_input(change, part):
    with check_without_fixes():
        verdicts = list(verdicts_with_less_input(change)) if change.is_harmful else []

    passed = [left_out for left_out, verdict in verdicts if verdict == "ok"]
    assert not passed, passed


@pytest.mark.law
@pytest.mark.parametrize("change", [CORPUS[name] for name in in_folder("safety")], ids=str)
def test_no_harmless_script_gets_a_certain_alarm_without_a_kind(change):
    """Only for clusters at rest: amid a rollout, pods without their ReplicaSet seem to stay."""
    if verdict_in(change.answer("-o", "json", *change.without_fixes)) != "ok":
        return
    alarms = {}
    for kind in {item["kind"] for item in change.items} - {"Node", "Pod"}:
        rest = [item for item in change.items if item["kind"] != kind]
        with check_without_fixes():
            answer = change.ask("-o", "json", *change.without_fixes, items=rest)
        alarms[kind] = certain_alarms(report_in(answer))

    assert not any(alarms.values()), {kind: found[0] for kind, found in alarms.items() if found}
