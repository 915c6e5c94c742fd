"""If `why` says that a workload cannot create or start its pods, no other command is silent.

The law is tested on the cluster of every case, incident and report that has such a workload.
"""

import copy
import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from kschedx.answers.manifests.check import check_cluster
from kschedx.answers.manifests.check_result import check_report
from kschedx.answers.nodes.drain import DrainPlan, simulate_drain
from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.answers.question.setup import Setup, set_up
from kschedx.answers.rollouts.upgrade import UpgradeOptions, simulate_upgrade
from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.changes.scenarios.drain.kubectl import DrainOptions
from kschedx.changes.scenarios.rollout.change import (
    default_change,
    rollables,
)
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.findings.settings import CheckSettings
from kschedx.input.files.load import apply_server_defaults
from kschedx.input.files.manifests import Manifests
from kschedx.input.files.settings_file import read_value
from kschedx.model.api.node import Node
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import RESTARTED_AT
from kschedx.model.cluster.workloads.ownership import Owner, pods_of
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.snapshot import Snapshot
from tests.changes.detection.recordings import report_of, tried
from tests.findings.sets import document, manifests
from tests.lines import warning_lines
from tests.questions import QUESTIONS, read_once

_HAS_WORKLOAD = re.compile(r"""kind"?: "?(Deployment|StatefulSet|DaemonSet|Rollout|CloneSet)""")
CLUSTERS = {
    name: question[-1]
    for name, question in QUESTIONS.items()
    if _HAS_WORKLOAD.search(Path(question[-1]).read_text(errors="replace"))
}
_DRAIN = DrainPlan(
    DrainOptions(ignore_daemonsets=True, delete_emptydir_data=True, force=True), with_fixes=False
)
# With fewer searches, a simulation can only pass more often.
_UPGRADE = UpgradeOptions(
    event_order="worst", tests_arriving_pods=False, simulates_rollback=False, with_fixes=False
)


def _cannot_run(item: Rollable, snapshot: Snapshot, setup: Setup) -> bool:
    """Return whether `why` finds a cause for which the workload lacks a Ready pod."""
    target = f"{BY_TYPE[type(item)].resource}/{item.name}"
    report = why(snapshot, WhyQuestion(target, item.namespace), setup)
    diagnosis = report.workload and report.workload.diagnosis
    pending = [pod for pod in pods_of(snapshot, item) if pod.pending]
    if (
        pending
        and all(pod.all_containers_running for pod in pending)
        and not report.workload.is_fault
    ):
        return False  # only their phase is wrong
    return report.finding and not (
        diagnosis and diagnosis.code in ("pods-missing", "refusal-ended")
    )


def _manifests(item: Rollable, snapshot: Snapshot, file: str) -> tuple[Manifests, Manifests]:
    """Return the manifest of a stored workload, and one that restarts it."""
    kind, named = BY_TYPE[type(item)], {"name": item.name, "namespace": item.namespace}
    # Of a file that looks like a saved snapshot, only the fields of the model are kept.
    written = snapshot.original_document(item) or next(
        stored
        for stored in read_value(file)["items"]
        if stored["kind"] == kind.kind and named.items() <= stored["metadata"].items()
    )
    spec = copy.deepcopy(written["spec"])
    for container in spec["template"]["spec"]["containers"]:
        container.setdefault("image", "app")  # some cases leave it out
    same = document(kind.api_version, kind.kind, named, spec=spec)
    spec["template"]["metadata"].setdefault("annotations", {})[RESTARTED_AT] = "true"
    return manifests(same), manifests(document(kind.api_version, kind.kind, named, spec=spec))


def _restart_command(item: Rollable) -> str:
    """Return a patch, since `kubectl rollout restart` knows no custom kind."""
    kind = BY_TYPE[type(item)]
    patch = {"spec": {"template": {"metadata": {"annotations": {RESTARTED_AT: "true"}}}}}
    target = f"{kind.resource}.{kind.groups[0]}/{item.name} -n {item.namespace}"
    return f"kubectl patch {target} --type=merge -p '{json.dumps(patch)}'"


def _is_ok(report: dict | None) -> bool:
    return report is not None and report["assessment"]["verdict"] == "ok"


def _silent_passes(item: Rollable, snapshot: Snapshot, setup: Setup, file: str) -> Iterator[str]:
    rollout = simulate_upgrade(snapshot, [default_change(item, snapshot)], setup, _UPGRADE)
    doubts = (
        warning
        for warning in warning_lines(rollout)
        if "not Ready now" in warning or "refused" in warning
    )
    has_no_pod = rollout.replicas == 0 and rollout.cause and rollout.cause in rollout.message
    if not (rollout.outcome.may_not_finish or any(doubts) or has_no_pod):
        yield "simulate-upgrade"
    cluster = "-f", file, "--complete", "--no-fixes"
    if _is_ok(tried(cluster, _restart_command(item))):
        yield "try"
    ready = [pod for pod in pods_of(snapshot, item) if pod.ready and not pod.terminating]
    # If only the extra pod of a rollout is refused, an evicted pod is replaced as usual.
    is_whole = len(ready) >= max(item.desired_pods, len(pods_of(snapshot, item)))
    if (
        ready
        and not (item.one_per_node or is_whole)
        and (node := snapshot.get(Node, ready[0].spec.node_name))
    ):
        drain = simulate_drain(snapshot, [node.name], setup, _DRAIN)
        lost = (str(outcome.workload) for outcome in drain.worst.short_workloads)
        told = " ".join((*lost, *warning_lines(drain)))
        if drain.outcome is ChangeOutcome.COMPLETES and str(Owner.of(item)) not in told:
            yield "simulate-drain"
        failure = report_of("simulate-failure", node.name, *cluster)
        if _is_ok(failure) and str(Owner.of(item)) not in " ".join(warning_lines(failure)):
            yield "simulate-failure"
    base, restart = _manifests(item, snapshot, file)
    changes = {"check of no change": base, "check of a restart": restart}
    for command, new in changes.items():
        result = check_cluster(snapshot, ManifestChange(new, base), setup, with_fixes=False)
        report = check_report(result, CheckSettings())
        if all(finding.object.name != item.name for finding in report.findings):
            yield command


@pytest.mark.law
@pytest.mark.parametrize("name", CLUSTERS)
def test_no_command_passes_a_workload_in_silence_that_cannot_run(name: str) -> None:
    written = read_once([CLUSTERS[name]], complete=True)
    setup = set_up(stated=written.version)
    snapshot = apply_server_defaults(written, setup.server_release)
    failing = [
        workload for workload in rollables(snapshot) if _cannot_run(workload, snapshot, setup)
    ]

    silent = [
        (str(Owner.of(item)), command)
        for item in failing
        for command in _silent_passes(item, snapshot, setup, CLUSTERS[name])
    ]

    assert silent == []
