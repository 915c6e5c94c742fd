"""python -m tests.judges.workloads record BINARIES kruise|lws rollouts|resources COUNT SEED FILE
python -m tests.judges.workloads judge FILE...

`record` builds the operator if need be, and appends to FILE. BINARIES has the control plane;
kubectl is there or on PATH. Every second case has the gate MaxUnavailableStatefulSet, without which
LeaderWorkerSet updates one group at a time.
"""

from __future__ import annotations

import gzip
import json
import os
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

from tests.judges.workloads import generate
from tests.judges.workloads.compare import all_differences
from tests.judges.workloads.managers import ManagedPlane
from tests.judges.workloads.record import Recorder

_BATCH: Final = {"rollouts": 10, "resources": 50}
"""Number of cases that exist at the same time. More would delay the controllers by seconds."""


def record(binaries: Path, operator: str, what: str, count: int, *, seed: str, file: str) -> None:
    built = Path(os.environ.get("KSCHEDX_ORACLE_DIR", Path.home() / ".cache/kschedx-oracle"))
    subprocess.run(["bash", Path(__file__).with_name("build.sh"), operator, built], check=True)
    draw, size = generate.rollout if what == "rollouts" else generate.resource, _BATCH[what]

    def record_half(half: int) -> None:
        names = [f"{operator}-{seed}-{n}" for n in range(half, count, 2)]
        gates = {"MaxUnavailableStatefulSet": half == 1}
        with (
            tempfile.TemporaryDirectory() as folder,
            ManagedPlane(binaries, Path(folder), built / operator, gates) as plane,
        ):
            recorder = Recorder(plane, binaries, gates)
            run = recorder.rollouts if what == "rollouts" else recorder.resources
            for first in range(0, len(names), size):
                records = run({name: draw(operator, name) for name in names[first : first + size]})
                plane.check_alive()
                lines = (json.dumps(line, separators=(",", ":")) for line in records)
                with Path(file).open("ab", buffering=0) as out:
                    out.write(gzip.compress("".join(f"{line}\n" for line in lines).encode()))

    with ThreadPoolExecutor(2) as pool:
        list(pool.map(record_half, range(2)))


def judge(*files: str) -> int:
    count = patched = failed = 0
    for file in files:
        with gzip.open(file, "rt") as lines:
            for case in map(json.loads, lines):
                found = all_differences(case)
                count, patched, failed = (
                    count + 1,
                    patched + bool(case.get("commands")),
                    failed + bool(found),
                )
                sys.stdout.writelines(
                    f"{case['id']} {case['workload'].partition('/')[0]}: {difference}\n"
                    for difference in found
                )
    sys.stdout.write(f"{failed} of {count} cases differ; {patched} had the commands of a fix run\n")
    return int(failed > 0 or not count)


match sys.argv[1:]:
    case [
        "record",
        binaries,
        "kruise" | "lws" as operator,
        "rollouts" | "resources" as what,
        count,
        seed,
        file,
    ]:
        record(Path(binaries), operator, what, int(count), seed=seed, file=file)
    case ["judge", *files]:
        raise SystemExit(judge(*files))
    case _:
        raise SystemExit(__doc__)
