"""Asks a real API server which updates it refuses.

    python -m tests.judges.updates record BINARIES [EMULATED_VERSION]
    python -m tests.judges.updates draw BINARIES COUNT SEED FILE
    python -m tests.judges.updates judge FILE [VIEW]
    python -m tests.judges.updates follow BINARIES [--no-cluster]

`record` replaces the rows of the server's release in the tables of the package. `draw` applies
random changes with the kubectl on PATH, and `judge` compares `check` with the server's verdicts.
`follow` runs the commands that `check` prints for refused changes.
"""

import gzip
import json
import sys
import tempfile
from collections import Counter
from pathlib import Path

from kschedx.model.api.served_kinds import SERVED_KINDS_FILE
from kschedx.replay.apiserver.validation.update_rules import UPDATES_TABLE
from tests.judges.updates import compare, record, ways_out
from tests.judges.updates.server import api_server, minor_of, served

_ALL_APIS = (
    "--runtime-config=api/all=true",
    "--feature-gates=AllAlpha=true,AllBeta=true",
    # These two delay the start.
    "--feature-gates=StorageVersionAPI=false,UnknownVersionInteroperabilityProxy=false",
)
_PACKAGE = Path(__file__).parents[3] / "kschedx"
MAX_MISSED = 0.01


def record_release(binaries: str, emulated: str = "") -> int:
    options = [f"--emulated-version={emulated}"] if emulated else []
    with api_server(Path(binaries), [*options, *_ALL_APIS]) as plane:
        minor = minor_of(plane.api)
        record.write(
            _PACKAGE / "model" / "api" / SERVED_KINDS_FILE, minor, list(record.discovery(plane.api))
        )
    with api_server(Path(binaries), options) as plane:
        walks = [record.Walk(kind) for kind in served(plane.api)]
    record.write(
        _PACKAGE / "replay" / "apiserver" / "validation" / UPDATES_TABLE,
        minor,
        [row for walk in walks for row in record.rows_of(walk)],
    )
    fields = sum(sum(walk.tried.values()) for walk in walks)
    updates = sum(len(walk.probes) for walk in walks)
    print(f"1.{minor}: {len(walks)} kinds, {fields} fields, {updates} updates")
    return 0


def draw(binaries: str, count: str, seed: str, file: str) -> int:
    with api_server(Path(binaries)) as plane:
        records = list(compare.record(plane, int(count), seed))
    Path(file).write_bytes(gzip.compress(json.dumps(records).encode(), mtime=0))
    return 0


def judge(file: str, *views: str) -> int:
    records, failed = json.loads(gzip.decompress(Path(file).read_bytes())), False
    for view in views or compare.VIEWS:
        counts: Counter[str] = Counter()
        for recorded in records:
            with tempfile.TemporaryDirectory() as folder:
                told = compare.verdicts(recorded, view, Path(folder))
            counts.update(told.values())
            for old, new in zip(recorded["base"], recorded["new"], strict=True):
                if (verdict := told[old["metadata"]["name"]]) in ("missed", "false error"):
                    patch = json.dumps(record.merge_patch(old, new))
                    print(verdict, recorded["mode"], old["kind"], old["metadata"]["name"], patch)
        print(f"{records[0]['version']} with {view}: {dict(sorted(counts.items()))}")
        failed |= counts["false error"] > 0 or counts["missed"] > MAX_MISSED * counts.total()
    return int(failed)


def follow(binaries: str, *options: str) -> int:
    faults = []
    for case, fault in ways_out.follow_all(Path(binaries), *options):
        print(f"{case.name}: {fault or 'works'}", *case.commands, sep="\n    ", flush=True)
        faults += [fault] if fault else []
    print(f"{len(ways_out.CASES) - len(faults)} of {len(ways_out.CASES)} ways out work")
    return int(bool(faults))


if __name__ == "__main__":
    commands = {"record": record_release, "draw": draw, "judge": judge, "follow": follow}
    raise SystemExit(commands[sys.argv[1]](*sys.argv[2:]))
