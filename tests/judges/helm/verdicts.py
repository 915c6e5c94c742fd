"""What `kschedx check` says about an upgrade, compared with what really happened."""

import contextlib
import io
import json
from pathlib import Path
from typing import Any

from kschedx.cli.main import run
from tests.judges.helm.release import NAMESPACE

Raw = dict[str, Any]
NEXT_ROLLOUT = "can-never-roll"


def kschedx(*arguments: str) -> str:
    out, err = io.StringIO(), io.StringIO()
    with contextlib.redirect_stdout(out), contextlib.redirect_stderr(err):
        code = run(arguments)
    assert code in (0, 1), err.getvalue()
    return out.getvalue()


def reports(folder: Path, base: str, new: str, *cluster: str) -> dict[str, Raw]:
    """Of `check --base` on a snapshot, and of `check` on the cluster itself."""
    (folder / "base.yaml").write_text(base)
    (folder / "new.yaml").write_text(new)
    snapshot = str(folder / "snapshot.json")
    kschedx("snapshot", snapshot, *cluster)
    check = ("check", str(folder / "new.yaml"), "-n", NAMESPACE, "--no-config", "-o", "json")
    with_base = (*check, "--base", str(folder / "base.yaml"))
    return {
        "snapshot": json.loads(kschedx(*with_base, "-f", snapshot)),
        "live": json.loads(kschedx(*check, *cluster)),
    }


def replayed(record: Raw, folder: Path) -> dict[str, Raw]:
    """The same for a record: its dump stands for the cluster."""
    (folder / "dump.json").write_text(json.dumps(record["dump"]))
    cluster = (
        "-f",
        str(folder / "dump.json"),
        "--complete",
        "--k8s-version",
        record["version"],
    )
    return reports(folder, record["base"], record["new"], *cluster)


def errors(report: Raw) -> set[str]:
    return {each["rule"] for each in report["findings"] if each["severity"] == "error"}


def verdict(record: Raw, report: Raw) -> str:
    """right, false pass, false error or not checked.

    A warning that this rollout may get stuck counts as not checked: the gate lets it pass. An error
    about the next rollout is right only if that one really got stuck, and it excuses nothing else.
    """
    completes = record["outcome"] == "completes"
    if errors(report) - {NEXT_ROLLOUT}:
        return "false error" if completes else "right"
    if completes and errors(report):
        return "right" if record["restart"] == "stuck" else "false error"
    if any(
        each["rule"] in ("not-checked", "rollout-at-risk") and each["about"] != "next rollout"
        for each in report["findings"]
    ):
        return "not checked"
    return "right" if completes else "false pass"
