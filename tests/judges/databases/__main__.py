"""python -m tests.judges.databases record BINARIES zalando|cloudnative-pg|rabbitmq|eck \\
    COUNT SEED FILE
python -m tests.judges.databases judge FILE...

`record` builds the operator if need be, and needs `unshare`, `mount` and `ip`. BINARIES has the
control plane; kubectl is there or on PATH. `judge` needs none of these. Its exit code is 1 if
anything differs.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.judges.databases.compare import differences
from tests.judges.databases.generate import KINDS, case
from tests.judges.databases.plane import OperatedPlane, is_cut_off, leave_the_network
from tests.judges.databases.record import Recorder
from tests.judges.databases.stand_ins import STAND_INS
from tests.judges.operators.record import read, write


def record(binaries: Path, operator: str, count: int, seed: str, file: Path) -> None:
    built = Path(os.environ.get("KSCHEDX_ORACLE_DIR", Path.home() / ".cache/kschedx-oracle"))
    if not is_cut_off():
        subprocess.run(["bash", Path(__file__).with_name("build.sh"), operator, built], check=True)
    leave_the_network()
    cases = {
        drawn["id"]: drawn for drawn in (case(operator, seed, number) for number in range(count))
    }
    with (
        tempfile.TemporaryDirectory() as folder,
        OperatedPlane(binaries, Path(folder), built / operator) as plane,
    ):
        databases = STAND_INS[operator](plane.server, cases, Path(folder))
        write(file, Recorder(plane, databases, binaries).record(cases))


def judge(*files: str) -> int:
    records = [recorded for file in files for recorded in read(Path(file))]
    with tempfile.TemporaryDirectory() as folder:
        found = {recorded["id"]: list(differences(recorded, Path(folder))) for recorded in records}
    sys.stdout.writelines(f"{name}: {difference}\n" for name in found for difference in found[name])
    failed, stuck = sum(map(bool, found.values())), sum("stuck" in recorded for recorded in records)
    sys.stdout.write(f"{failed} of {len(records)} cases differ; {stuck} got stuck\n")
    return int(failed > 0 or not stuck)


match sys.argv[1:]:
    case ["record", binaries, operator, count, seed, file] if operator in KINDS:
        record(Path(binaries), operator, int(count), seed, Path(file))
    case ["judge", *files]:
        raise SystemExit(judge(*files))
    case _:
        raise SystemExit(__doc__)
