"""What `kschedx check` says about a recorded upgrade, compared with what really happened."""

import contextlib
import copy
import io
import json
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

from kschedx.cli.main import run
from tests.judges.helm.release import NAMESPACE

Raw = dict[str, Any]
NEXT_ROLLOUT = "can-never-roll"
UNDECIDED = ("at-risk", "not-checked")
NO_CLUSTER = "no cluster"
LATER = timedelta(minutes=9)
"""For how long a trouble has lasted. After ten minutes, Deployments would change their status."""


def kschedx(*arguments: str) -> tuple[int, str]:
    out, err = io.StringIO(), io.StringIO()
    with contextlib.redirect_stdout(out), contextlib.redirect_stderr(err):
        code = run(arguments)
    assert code in (0, 1), err.getvalue()
    return code, out.getvalue()


def aged(record: Raw) -> Raw:
    """The dump some minutes later, in which only the heartbeats of living nodes are newer."""
    dump = copy.deepcopy(record["dump"])
    if record.get("trouble") and record["trouble"][1] != "slow":
        beat = (datetime.fromisoformat(record["time"]) + LATER).strftime("%Y-%m-%dT%H:%M:%SZ")
        for node in (item for item in dump["items"] if item["kind"] == "Node"):
            for condition in node["status"]["conditions"]:
                if condition["status"] == "True":
                    condition["lastHeartbeatTime"] = beat
    return dump


def write_files(record: Raw, folder: Path) -> tuple[tuple[str, ...], str, str]:
    """Return the options that read the dump, and the paths of the old and the new manifests."""
    dump, base, new = (folder / name for name in ("dump.json", "base.yaml", "new.yaml"))
    dump.write_text(json.dumps(aged(record)))
    base.write_text(record["base"])
    new.write_text(record["new"])
    return ("-f", str(dump), "--complete", "--k8s-version", record["version"]), str(base), str(new)


def check_of(manifests: str) -> tuple[str, ...]:
    return "check", manifests, "-n", NAMESPACE, "--no-config"


def commands(record: Raw, folder: Path) -> dict[str, tuple[str, ...]]:
    """Writes the files, and returns the arguments for each way to ask."""
    cluster, base, new = write_files(record, folder)
    snapshot = folder / "snapshot.json"
    kschedx("snapshot", str(snapshot), *cluster)
    nodes = sum(item["kind"] == "Node" for item in record["dump"]["items"])
    check = check_of(new)
    return {
        "snapshot and base": (*check, "--base", base, "-f", str(snapshot)),
        "dump alone": (*check, *cluster),
        NO_CLUSTER: (*check, "--base", base, "--no-cluster", "--nodes", str(nodes)),
    }


OTHER_RULES = {
    "risk",
    "preempts",
    "no-endpoints",
    "claim-deleted",
    "rollout-at-risk",
    "steals-slot",
}
"""Their errors do not say that the upgrade fails: they are about harm, or the outcome at-risk."""


def verdicts(record: Raw, folder: Path) -> dict[str, str]:
    said = {
        how: verdict(record, *kschedx(*arguments, "-o", "json"))
        for how, arguments in commands(record, folder).items()
    }
    if record["outcome"] != "completes":  # without a cluster, only some failures can be known
        said[NO_CLUSTER] = "caught" if said[NO_CLUSTER] == "right" else "missed"
    return said


def verdict(record: Raw, code: int, output: str) -> str:
    """right, false pass, false error, or the report's own outcome if that is undecided.

    A failure is caught only with exit code 1. An undecided outcome is never
    right, and it is a false pass unless it names a workload that got stuck. An error about the next
    rollout is right only if that one really got stuck, and it excuses nothing else.
    """
    report, completes = json.loads(output), record["outcome"] == "completes"
    outcome, findings = report["outcome"], report["findings"]
    if outcome == "fails":
        return "false error" if completes else "right" if code else "false pass"
    errors = {each["rule"] for each in findings if each["severity"] == "error"} - OTHER_RULES
    if completes and errors:
        is_right = errors == {NEXT_ROLLOUT} and record["restart"] == "stuck"
        return "right" if is_right else "false error"
    named = {
        "{kind}/{name}".format(**f["object"])
        for f in findings
        if f["about"] != "next rollout" and f["rule"] != "risk"
    }
    stuck = set(record.get("incomplete", ()))  # the oldest records lack it
    if outcome in UNDECIDED and (not stuck or named & stuck):
        return outcome
    return "right" if completes else "false pass"
