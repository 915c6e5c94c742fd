"""Upgrades by the real Helm, compared with what `kschedx check` says about the cluster before them.

    python -m tests.judges.helm record BINARIES COUNT SEED RECORDS.jsonl.gz
    python -m tests.judges.helm judge RECORDS.jsonl.gz...

BINARIES: a folder with etcd, kube-apiserver, kube-scheduler and kube-controller-manager. Helm 4
must be on PATH. `judge` needs neither. Its exit code is 1 if there is a false pass or a false
error.
"""

import sys
import tempfile
from collections import Counter
from pathlib import Path

from tests.judges.helm.record import read, record
from tests.judges.helm.verdicts import verdicts


def judge(*files: str) -> int:
    counts: Counter[str] = Counter()
    with tempfile.TemporaryDirectory() as folder:
        for each in (each for file in files for each in read(Path(file))):
            said = verdicts(each, Path(folder))
            counts.update([each["outcome"], *(f"{how}: {v}" for how, v in said.items())])
            if wrong := {
                how: v for how, v in said.items() if v not in ("right", "caught", "missed")
            }:
                sys.stderr.write(
                    f"{each['seed']} {each.get('trouble')} {each['outcome']}: {wrong}\n"
                )
    sys.stdout.writelines(f"{n:4} {what}\n" for what, n in sorted(counts.items()))
    return any("false" in what for what in counts)


def main(command: str = "", *arguments: str) -> int | str | None:
    match command, arguments:
        case "record", (binaries, count, seed, file):
            return record(Path(binaries), int(count), seed, Path(file))
        case "judge", (_, *_):
            return judge(*arguments)
    return __doc__


if __name__ == "__main__":
    raise SystemExit(main(*sys.argv[1:]))
