"""Upgrades by the real Helm, compared with what `kschedx check` said before each of them.

    python -m tests.judges.helm BINARIES COUNT SEED [RECORDS.jsonl.gz]

BINARIES: a folder with etcd, kube-apiserver, kube-scheduler and kube-controller-manager. Helm 4 must
be on PATH. The exit code is 1 if there is a false pass or a false error.
"""

import gzip
import itertools
import json
import shutil
import sys
import tempfile
from collections import Counter
from pathlib import Path

from tests.judges.helm.generate import generate
from tests.judges.helm.release import Cluster
from tests.judges.helm.verdicts import NEXT_ROLLOUT, Raw, errors, reports, verdict
from tests.judges.live.control_plane import ControlPlane


def upgrade(cluster: Cluster, seed: str) -> tuple[Raw, dict[str, Raw]] | None:
    """The record and the reports; None if the release does not even install."""
    case = generate(seed)
    cluster.begin(case.nodes)
    base = cluster.write_chart(case.old)
    if cluster.deliver("install", f"--server-side={case.server_side}".lower())[0] != "completes":
        return None
    if case.by_hand is not None:
        cluster.patch(*case.by_hand)
        if not cluster.completes():
            return None
    new = cluster.write_chart(case.new)
    said = reports(cluster.folder, base, new, "--kubeconfig", str(cluster.plane.kubeconfig))
    record = {
        "seed": seed,
        "changes": case.changes,
        "serverSide": case.server_side,
        "version": cluster.api.call("GET", "/version")[1]["gitVersion"],
        "dump": cluster.dump(),
        "base": base,
        "new": new,
        "restart": None,
    }
    record["outcome"], record["helm"] = cluster.deliver("upgrade")
    if record["outcome"] == "completes" and any(NEXT_ROLLOUT in errors(r) for r in said.values()):
        record["restart"] = "completes" if cluster.restart() else "stuck"
    return record, said


def main(binaries: str, count: str, seed: str, out: str = "") -> int:
    helm = shutil.which("helm")
    assert helm, "helm is not on PATH"
    counts: Counter[str] = Counter()
    lines = []
    with (
        tempfile.TemporaryDirectory() as folder,
        ControlPlane(Path(binaries), Path(folder), controllers=True) as plane,
        Cluster(plane, helm, Path(folder)) as cluster,
    ):
        tried = (upgrade(cluster, f"{seed}-{number}") for number in itertools.count())
        for record, said in itertools.islice(filter(None, tried), int(count)):
            verdicts = {how: verdict(record, report) for how, report in said.items()}
            counts.update([record["outcome"], *(f"{how}: {v}" for how, v in verdicts.items())])
            sys.stderr.write(f"{record['seed']} {record['outcome']}: {verdicts}\n")
            lines.append(json.dumps(record) + "\n")
            if out:
                Path(out).write_bytes(gzip.compress("".join(lines).encode(), mtime=0))
    sys.stdout.write(", ".join(f"{n} {what}" for what, n in sorted(counts.items())) + "\n")
    return any("false" in what for what in counts)


if __name__ == "__main__":
    raise SystemExit(main(*sys.argv[1:]))
