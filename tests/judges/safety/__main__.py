"""Scripts that real bash and kubectl have run, compared with what `kschedx try` says beforehand.

    python -m tests.judges.safety record BINARIES COUNT SEED FOLDER
    python -m tests.judges.safety judge FOLDER...
    python -m tests.judges.safety ordinary BINARIES APP...

BINARIES: a folder with etcd, kubectl and the three servers of Kubernetes 1.34. `judge` needs none.
Its exit code is 1 for a false OK or a script without an answer. So it is unless nine in ten
harmless scripts are OK, and nine in ten of the others have their risks named.

`ordinary` deploys each APP, a folder of manifests, and compares a gate with all rights with one
that has a single namespace.
"""

import sys
from collections import Counter
from pathlib import Path

from tests.judges.safety.ordinary import judge_ordinary
from tests.judges.safety.record import CLUSTER, read, record
from tests.judges.safety.verdicts import RIGHT, grade, predicted, real_risks


def judge(*folders: Path) -> int:
    counts: Counter[str] = Counter()
    for folder in folders:
        for name, case in read(folder).items():
            try:
                said = predicted(("-f", str(folder / CLUSTER), "--complete"), case)
                mark = grade(case, *said)
            except AssertionError as error:
                said, mark = error, "no answer"
            counts[mark] += 1
            if mark not in RIGHT:
                print(f"{mark}: {name} {case['family']}: says {said}, really {real_risks(case)}")
    for mark, count in sorted(counts.items()):
        print(f"{count:4} {mark}")
    is_precise = (
        counts["named"] >= 9 * counts["not named"]
        and counts["rightly ok"] >= 9 * counts["needless alarm"]
    )
    return int(not counts or "false ok" in counts or "no answer" in counts or not is_precise)


def main(command: str = "", *arguments: str) -> int | str | None:
    match command, arguments:
        case "record", (binaries, count, seed, folder):
            return record(Path(binaries).resolve(), int(count), seed, Path(folder))
        case "judge", (_, *_):
            return judge(*map(Path, arguments))
        case "ordinary", (_, _, *_):
            return judge_ordinary(*(Path(name).resolve() for name in arguments))
    return __doc__


if __name__ == "__main__":
    raise SystemExit(main(*sys.argv[1:]))
