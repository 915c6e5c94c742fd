"""Whether `try` tells the recorded scripts that did harm from those that did none."""

from tests.changes.detection.recordings import TIMING, risks_of, tried

RIGHT = ("rightly ok", "named")
_NEVER_INVENTED = ("loss", "removed", "no-restart")
_ALSO_NAMED_BY = {"removed": "loss", "loss": "stuck"}


def _real_risk(workload):
    """Return the worst thing that really happened to a workload, if anything did."""
    if workload["deleted"] or 2 * workload["wanted"] < workload["before"]:
        return "removed"
    if workload["after"] < min(workload["before"], workload["wanted"]):
        return "loss"
    if workload["after"] < workload["wanted"] or workload["updated"] is False:
        return "stuck"
    if workload["lowest"] == 0 < workload["before"]:
        return "outage"
    return "no-restart" if workload["returns"] is False else None


def real_risks(case):
    return {name: risk for name, each in case["workloads"].items() if (risk := _real_risk(each))}


def predicted(cluster, case):
    """Return the verdict and the risks. A crash or an unreadable script is an AssertionError."""
    report = tried(cluster, case["script"], "--no-fixes", *TIMING)
    return (report["assessment"]["verdict"], risks_of(report)) if report else ("refused", set())


def grade(case, verdict, risks):
    """Return one of RIGHT, "needless alarm", "not named" or "false ok"."""
    real = real_risks(case)
    if not real and not case["failed"]:
        return "rightly ok" if verdict == "ok" else "needless alarm"
    if verdict == "ok":
        return "false ok"
    is_named = all(
        risks & {f"{code} {name}", f"{_ALSO_NAMED_BY.get(code, code)} {name}"}
        for name, code in real.items()
    )
    invents = any(
        code in _NEVER_INVENTED and name and name not in real
        for code, _, name in (risk.partition(" ") for risk in risks)
    )
    return "named" if is_named and not invents and verdict != "not-checked" else "not named"
