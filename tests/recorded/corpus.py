"""All recorded changes, with one loader for each folder. Every law takes its cases from here."""

import gzip
import json
from collections.abc import Iterator
from functools import lru_cache, partial
from zlib import crc32

import pytest

from tests.case_files import FIXTURES
from tests.changes.detection import changes as verdicts
from tests.changes.detection.recordings import FOLDER, RECORDED, STEPS_PER_WALK, WALKS, steps_of
from tests.grid.faults import FAULTS, NO_ROOM_ANYWAY
from tests.recorded import written_changes
from tests.recorded.change import APPLY, HARMS, Content, RecordedChange

HARMLESS = frozenset({"ok", "caution"})


def names_in(folder):
    return sorted(path.name.removesuffix(".json.gz") for path in (FIXTURES / folder).glob("*.gz"))


@lru_cache(maxsize=4)
def recording(folder, name):
    return json.loads(gzip.decompress((FIXTURES / folder / f"{name}.json.gz").read_bytes()))


def _cell(folder, name):
    return content_of_cell(name, recording(folder, name))


def content_of_cell(name, cell):
    # Secrets were not recorded. One of them makes the dump show which others are absent.
    metadata = {"name": "registry", "namespace": cell["space"]}
    items = [*cell["before"]["items"], {"apiVersion": "v1", "kind": "Secret", "metadata": metadata}]
    is_harmless = name.startswith("harmless.") or name == NO_ROOM_ANYWAY
    files = {"change.yaml": cell["manifest"]}
    return Content(items, cell["script"], files, verdicts=HARMLESS if is_harmless else HARMS)


def _cells(folder) -> Iterator[RecordedChange]:
    for name in names_in(folder):
        fault, workload, *_ = name.split(".")
        if fault not in FAULTS or FAULTS[fault].is_foreseen:
            cures = FAULTS[fault].cures if fault in FAULTS else frozenset()
            yield RecordedChange(f"{folder}/{name}", partial(_cell, folder, name), workload, cures)


def _repair(name):
    played = recording("repairs", name)
    files = {"earlier.yaml": played["earlier"]}
    right = frozenset(played["verdicts"])
    return Content(played["cluster"]["items"], played["script"], files, verdicts=right)


def _moment(story, number, position):
    played = recording("moments", story)
    question = played["questions"][position]
    words = tuple(word for word in question["words"] if word != "--no-fixes")
    items = played["moments"][number]["items"]
    return Content(items, question["script"], played["files"], words, {*question["verdicts"]})


def _moments() -> Iterator[RecordedChange]:
    for story in names_in("moments"):
        for position, question in enumerate(recording("moments", story)["questions"]):
            for number in question["at"] if question["words"][0] != "why" else ():
                load = partial(_moment, story, number, position)
                name = f"moments/{story}/{number}/{position}"
                yield RecordedChange(name, load, story.partition(".")[2])


def _step(walk, number):
    step = steps_of(walk)[number]
    return Content(step["before"], step["script"], words=("try", *_TIMES_OF_WALKS))


_TIMES_OF_WALKS = "--start-seconds=1", "--stop-seconds=1"


def _script(name):
    folder = (FOLDER / name.partition("-")[0]).relative_to(FIXTURES)
    items, script = recording(folder, "cluster")["items"], RECORDED[name]["script"]
    if script.count("kubectl") == script.count("kubectl apply -f - <<") == 1:
        return Content(items, APPLY, {"change.yaml": "\n".join(script.splitlines()[1:-1])})
    return Content(items, script)


def _verdict(name):
    change = verdicts.CHANGES[name]
    cluster = recording("verdicts", change.cluster)
    items, saved_as = cluster["items"], cluster.get("metadata", {}).get("annotations", {})
    right = frozenset([change.verdict] if change.verdict else ())
    words = tuple(change.command.split())
    return Content(items, change.input, {}, words, right, frozenset(change.risks), saved_as)


def _written(name):
    change = written_changes.CHANGES[name]
    manifests = {"apiVersion": "v1", "kind": "List", "items": change.manifests}
    files = {"change.yaml": json.dumps(manifests)} if change.manifests else {}
    return Content(change.objects, change.script or APPLY, files, ("try", "-n", "shop"))


def _all_changes() -> Iterator[RecordedChange]:
    yield from _cells("grid")
    yield from _cells("pairs")
    yield from _moments()
    for name in names_in("repairs"):
        yield RecordedChange(f"repairs/{name}", partial(_repair, name), name.split(".")[1])
    for walk in WALKS:
        for number in range(STEPS_PER_WALK):
            yield RecordedChange(f"walks/{walk}/{number}", partial(_step, walk, number))
    for name in RECORDED:
        yield RecordedChange(f"safety/{name}", partial(_script, name))
    for name in verdicts.CHANGES:
        yield RecordedChange(f"verdicts/{name}", partial(_verdict, name))
    for name in written_changes.CHANGES:
        yield RecordedChange(f"written/{name}", partial(_written, name))


CORPUS = {change.name: change for change in _all_changes()}


def in_folder(folder):
    return [name for name in CORPUS if name.startswith(f"{folder}/")]


def for_all_changes(sample_size=1):
    """Return a decorator that makes a test a law of `change`, for each recorded one.

    CI takes so many cases of each folder, and so many of each kind of workload in the grid.
    """
    groups = {}
    for name in sorted(CORPUS, key=lambda name: crc32(name.encode())):
        folder = name.partition("/")[0]
        groups.setdefault((folder, folder == "grid" and CORPUS[name].workload), []).append(name)
    sample = {name for names in groups.values() for name in names[:sample_size]}
    cases = [
        pytest.param(each, 0 if name in sample else 9, id=name) for name, each in CORPUS.items()
    ]

    def decorate(test):
        return pytest.mark.law(pytest.mark.parametrize(("change", "part"), cases)(test))

    return decorate
