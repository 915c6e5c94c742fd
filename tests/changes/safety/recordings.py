"""The recorded scripts, and a way to ask `try` about any script."""

import gzip
import io
import json
from unittest import mock

from tests.case_files import FIXTURES
from tests.cases.findings import Findings
from tests.questions import ask, shared_reading

FOLDER = FIXTURES / "safety"
TIMING = "--start-seconds", "2", "--stop-seconds", "1"
"""About the times of the recordings."""
RECORDED = {
    name: case
    for path in sorted(FOLDER.glob("*/recorded.json.gz"))
    for name, case in json.loads(gzip.decompress(path.read_bytes())).items()
}


def cluster_of(name):
    return "-f", str(FOLDER / name.partition("-")[0] / "cluster.json.gz"), "--complete"


def report_of(*arguments, script=None):
    """Return the JSON report of a command; None if it ends with an error about its input."""
    stdin = io.TextIOWrapper(io.BytesIO((script or "").encode()))
    with shared_reading(), mock.patch("sys.stdin", stdin):
        code, out, err = ask(*arguments, "-o", "json", *(["-"] if script else []))
    assert code in (0, 1, 3), f"{script}\n{out}{err}"
    report = json.loads(out or "{}")
    return report if "assessment" in report else None


def tried(cluster, script, *options):
    return report_of("try", *cluster, *options, script=script)


def risks_of(report):
    """Return the code and the workload of each risk, such as "outage shop/web"."""
    return set(Findings.of(report).risks)
