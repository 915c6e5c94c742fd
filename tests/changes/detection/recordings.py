"""The recorded scripts, and a way to ask `try` about any script."""

import gzip
import io
import json
import lzma
from functools import cache
from unittest import mock

from tests.case_files import FIXTURES
from tests.cases.findings import Findings
from tests.questions import QUESTIONS, ask, shared_reading

FOLDER = FIXTURES / "safety"
TIMING = "--start-seconds", "2", "--stop-seconds", "1"
"""About the times of the recordings."""
RECORDED = {
    name: case
    for path in sorted(FOLDER.glob("*/recorded.json.gz"))
    for name, case in json.loads(gzip.decompress(path.read_bytes())).items()
}
WALKS = sorted(path.name.removesuffix(".json.xz") for path in FIXTURES.glob("walks/*.json.xz"))
STEPS_PER_WALK = 25


@cache
def steps_of(walk):
    return json.loads(lzma.decompress((FIXTURES / "walks" / f"{walk}.json.xz").read_bytes()))


def cluster_of(name):
    return "-f", str(FOLDER / name.partition("-")[0] / "cluster.json.gz"), "--complete"


CLUSTERS = {
    **{
        name: question[-1]
        for name, question in QUESTIONS.items()
        if question[0].startswith("simulate")
    },
    **{f"example/{name}": f"example:{name}" for name in ("upgrade", "shop", "pools")},
    **{f"safety/{seed}": cluster_of(seed)[1] for seed in ("1", "4711")},
    **{
        f"simulated/{path.parent.name}": str(path.with_name("cluster.yaml"))
        for path in sorted(FIXTURES.glob("cases/*/question.json"))
    },
}
"""The files of the project's clusters in which something is simulated, and of generated ones."""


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


def certain_alarms(report):
    """Return the messages of the certain risks that are Unsafe or worse; none for an error."""
    risks = report["assessment"]["risks"] if report else []
    return [each["message"] for each in risks if each["isCertain"] and each["verdict"] != "caution"]


@cache
def stored():
    """Return the objects of the first recording, by names such as "Service portal/web"."""
    items = json.loads(gzip.decompress((FOLDER / "1" / "cluster.json.gz").read_bytes()))["items"]
    return {name_of(item): item for item in items}


def name_of(item):
    names = (item["metadata"].get(key) for key in ("namespace", "name"))
    return f"{item['kind']} {'/'.join(filter(None, names))}"


def manifest_of(source):
    """Return the manifest of a stored object, or the manifest that is given."""
    if not isinstance(source, str):
        return source
    item = {key: value for key, value in stored()[source].items() if key != "status"}
    kept = ("name", "namespace", "labels", "annotations")
    return item | {"metadata": {k: v for k, v in item["metadata"].items() if k in kept}}


def merged(old, path, value):
    """Return a copy with the value at the path. Mappings are merged, as by a merge patch."""
    if path and isinstance(old, list):
        return [merged(old[0], path[1:], value), *old[1:]]
    if path:
        return (old or {}) | {path[0]: merged((old or {}).get(path[0]), path[1:], value)}
    if isinstance(old, dict) and isinstance(value, dict):
        return old | {key: merged(old.get(key), (), part) for key, part in value.items()}
    return value
