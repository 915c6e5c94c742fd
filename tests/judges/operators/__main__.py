"""Generated custom resources, given to the real operators and to kschedx.

    python -m tests.judges.operators record BINARIES COUNT SEED FOLDER [KIND...]
    python -m tests.judges.operators judge RECORDS.jsonl.gz...

BINARIES: a folder with etcd, kube-apiserver and kube-controller-manager. `record` builds the
operators with Go, and writes FOLDER/KIND.jsonl.gz. `judge` needs neither. Its exit code is 1 if
anything is wrong.
"""

import os
import subprocess
import sys
import tempfile
from collections import Counter
from itertools import islice
from pathlib import Path

from tests.judges.live.control_plane import ControlPlane
from tests.judges.operators.compare import EQUAL, WRONG, verdicts
from tests.judges.operators.generate import KINDS
from tests.judges.operators.real import operator_of, prepare
from tests.judges.operators.record import read, records, write

ORACLES = Path(os.environ.get("KSCHEDX_ORACLE_DIR", Path.home() / ".cache" / "kschedx-oracle"))


def record(binaries: Path, count: int, seed: str, folder: Path, kinds: list[str]) -> None:
    for name in dict.fromkeys(KINDS[kind][0] for kind in kinds):
        build = Path(__file__).parents[1] / "build.sh"
        subprocess.run(["bash", build, "operators", name, ORACLES / name], check=True)
    folder.mkdir(parents=True, exist_ok=True)
    with (
        tempfile.TemporaryDirectory() as scratch,
        ControlPlane(binaries, Path(scratch), scheduler=False, controllers=True) as plane,
    ):
        plane.stop_controllers()  # only the admission plugins that come with them are needed
        prepare(plane.api)
        for kind in kinds:
            with operator_of(kind, ORACLES / KINDS[kind][0], plane.api) as operator:
                write(folder / f"{kind}.jsonl.gz", islice(records(operator, kind, seed), count))


def judge(*files: str) -> int:
    counts: Counter[tuple[str, str, str]] = Counter()
    with tempfile.TemporaryDirectory() as folder:
        for each in (each for file in files for each in read(Path(file))):
            kind = each["new"]["stored"]["kind"]
            for about, outcome, details in verdicts(each, Path(folder)):
                counts[kind, about, outcome] += 1
                for detail in details if outcome != EQUAL else ():
                    sys.stderr.write(f"{kind} {each['seed']} {about} {outcome}: {detail}\n")
    sys.stdout.writelines(f"{n:4} {' '.join(what)}\n" for what, n in sorted(counts.items()))
    return any(outcome == WRONG for _, _, outcome in counts)


def main(command: str = "", *arguments: str) -> int | str | None:
    match command, arguments:
        case "record", (binaries, count, seed, folder, *kinds):
            return record(Path(binaries), int(count), seed, Path(folder), kinds or list(KINDS))
        case "judge", (_, *_):
            return judge(*arguments)
    return __doc__


if __name__ == "__main__":
    raise SystemExit(main(*sys.argv[1:]))
