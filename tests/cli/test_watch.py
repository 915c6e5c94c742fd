"""kschedx watch: lines and metrics while a file changes, and the alert rules."""

import gc
import re
import shutil
import signal
import socket
import subprocess
import sys
from collections.abc import Mapping
from datetime import UTC, datetime
from pathlib import Path
from typing import Final
from urllib.request import urlopen

import pytest

from kschedx.answers.pending.watch import watch
from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.cli.main import run
from kschedx.input.files.settings_file import read_value
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.output.render.prometheus import render_metrics
from kschedx.output.reports.watch import PendingWorkload, WatchReport
from tests.builders import RELEASE, node, pod, setup, snapshot
from tests.loading import load
from tests.questions import REPORTS

ALERTS: Final = Path(__file__).parents[2] / "docs" / "alerts.yaml"
NOW: Final = datetime(2026, 1, 1, 0, 10, tzinfo=UTC)
CLUSTER: Final = """
apiVersion: v1
kind: Node
metadata: {name: n1}
status: {allocatable: {cpu: CPUS, memory: 8Gi, pods: 110}}
---
apiVersion: v1
kind: Pod
metadata: {name: large, namespace: prod}
spec: {containers: [{name: main, image: web, resources: {requests: {cpu: 4}}}]}
status: {phase: Pending}
"""


def waiting(**changes: object) -> PendingWorkload:
    plain: Mapping[str, object] = {
        "namespace": "prod",
        "workload": "Deployment/web",
        "cause": "insufficient-resource",
        "pods": 2,
        "preemption_helps": 0,
        "new_node_helps": 2,
        "seconds": 600,
        "reason": "insufficient cpu",
    }
    return PendingWorkload(**(dict(plain) | changes))  # type: ignore[arg-type]


def test_watch_follows_a_file_until_it_is_stopped(tmp_path: Path) -> None:
    file = tmp_path / "cluster.yaml"
    file.write_text(CLUSTER.replace("CPUS", "2"))
    command = [sys.executable, "-m", "kschedx", "watch", "-f", str(file), "--port=0"]
    with subprocess.Popen(
        [*command, "--interval=0.2s"], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as running:
        assert running.stdout is not None
        assert running.stderr is not None
        url = running.stderr.readline().removeprefix("metrics: ").strip()
        before = urlopen(url).read().decode()
        first = running.stdout.readline()
        file.write_text("a: [b")
        problem = running.stderr.readline()
        file.write_text(CLUSTER.replace("CPUS", "8"))
        second = running.stdout.readline()
        running.send_signal(signal.SIGTERM)
        rest = running.communicate(timeout=60)

    labels = '{namespace="prod",workload="",cause="insufficient-resource"}'
    assert f"kschedx_pending_pods{labels} 1" in before
    assert re.fullmatch(
        r"\S+Z prod pods without a controller: 1 pod is Pending: "
        r".*\b4 cpu\b.*\b2\.\n",
        first,
    )
    assert problem.startswith("error[not-yaml]: ")
    assert second.endswith("fits now.\n")
    assert running.returncode == 0
    assert "Traceback" not in rest[1]


def test_failure_to_listen_is_an_error(capsys: pytest.CaptureFixture[str]) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        assert run(["watch", "-f", "example:pending", f"--port={taken.getsockname()[1]}"]) == 3
    assert capsys.readouterr().err.startswith("error[cannot-listen]: cannot listen on 127.0.0.1")


@pytest.mark.parametrize(
    ("request_cpu", "host_cpu", "helps"), [("3", "4", 1), ("5", "4", 0)], ids=["full", "too small"]
)
def test_watch_reports_whether_a_new_node_helps(
    request_cpu: str, host_cpu: str, helps: int
) -> None:
    owner = {"kind": "ReplicaSet", "name": "web-5d9f", "controller": True}
    created = "2026-01-01T00:00:00Z"
    cluster = snapshot(
        node(allocatable={"cpu": host_cpu}),
        pod("old", node="n1", requests={"cpu": "2"}),
        pod(
            "new",
            requests={"cpu": request_cpu},
            metadata={"ownerReferences": [owner], "creationTimestamp": created},
        ),
    )

    (found,) = watch(cluster, setup(), None, NOW).workloads

    assert (found.workload, found.pods, found.new_node_helps) == ("ReplicaSet/web-5d9f", 1, helps)
    assert (found.cause, found.preemption_helps) == ("insufficient-resource", 0)
    assert found.seconds == 600


def test_new_node_helps_beside_cordoned_nodes_unless_its_labels_would_not_match() -> None:
    cluster = snapshot(
        node(unschedulable=True, labels={"disk": "hdd"}),
        pod("any"),
        pod("ssd", spec={"nodeSelector": {"disk": "ssd"}}, namespace="other"),
    )

    found = watch(cluster, setup(), None, NOW).workloads

    assert [(each.namespace, each.new_node_helps) for each in found] == [
        ("default", 1),
        ("other", 0),
    ]


def test_workload_has_the_reason_of_a_pod_that_preemption_does_not_help() -> None:
    cluster = snapshot(
        node(),
        pod("old", node="n1", requests={"cpu": "4"}),
        pod("urgent", requests={"cpu": "2"}, priority=9),
        pod("same", requests={"cpu": "1"}),
    )

    (found,) = watch(cluster, setup(), None, NOW).workloads

    assert (found.pods, found.preemption_helps) == (2, 1)
    assert found.reason == "the nodes have too little free cpu"


def watched(case: str) -> WatchReport:
    return watch(
        load([str(REPORTS / f"{case}.yaml")], complete=True, release=RELEASE), setup(), None, NOW
    )


@pytest.mark.parametrize(
    ("case", "cause"),
    [
        ("selected-nodes-tainted", "untolerated-taint"),
        ("ebs-driver-not-installed", "provisioner-absent"),
        ("karpenter-standby-on-full-nodes", "insufficient-resource"),
        ("volume-zone-scaled-to-zero", "volume-out-of-reach"),
        ("volumes-on-tainted-control-plane", "no-volume-to-bind"),
    ],
)
def test_cause_agrees_with_the_diagnosis(case: str, cause: str) -> None:
    assert {each.cause for each in watched(case).workloads} == {cause}


@pytest.mark.parametrize(
    ("case", "metric", "cause", "value", "line"),
    [
        ("webhook-denies", "missing_pods", "webhook-denies", 2, "2 pods are not created: "),
        (
            "replica-set-creation-forbidden",
            "workload_stuck",
            "creation-refused",
            1,
            "It is stuck: ",
        ),
    ],
)
def test_faulty_workload_has_a_metric_and_a_line(
    case: str, metric: str, cause: str, value: int, line: str
) -> None:
    report = watched(case)

    samples = re.findall(r"(?m)^kschedx_\w+\{.*", render_metrics(report, read_at=0, errors=0))
    (begins,), (ends,) = report.changes_since(WatchReport()), WatchReport().changes_since(report)

    labels = f'namespace="shop",workload="Deployment/web",cause="{cause}"'
    assert samples == [f"kschedx_{metric}{{{labels}}} {value}"]
    assert begins.startswith(f"shop Deployment/web: {line}")
    assert ends.startswith("shop Deployment/web: No pod is Pending, and no other fault")


def test_unknown_value_has_no_metric() -> None:
    text = render_metrics(WatchReport((waiting(new_node_helps=None),)), read_at=1, errors=0)

    assert "kschedx_pending_pods{" in text
    assert "kschedx_pending_pods_new_node_helps{" not in text


def test_watch_prints_one_line_for_each_change() -> None:
    before = WatchReport((waiting(), waiting(namespace="dev")))
    after = WatchReport((waiting(seconds=660), waiting(namespace="team", new_node_helps=1)))

    assert list(after.changes_since(before)) == [
        "dev Deployment/web: No pod is Pending.",
        "team Deployment/web: 2 pods are Pending: insufficient cpu. "
        "One more node would help for 1 of them.",
    ]


def test_lines_give_the_reason_of_the_overview_and_what_would_help() -> None:
    cluster = snapshot(
        node(),
        pod("old", node="n1", requests={"cpu": "4"}),
        pod("same", requests={"cpu": "1"}, namespace="a"),
        pod("urgent", requests={"cpu": "2"}, priority=9, namespace="b"),
        pod("huge", requests={"cpu": "9"}, namespace="c"),
    )

    report = watch(cluster, setup(), None, NOW)

    reasons = [why(cluster, WhyQuestion(None, name), setup()).overview[0].reason for name in "abc"]
    helps = [(each.preemption_helps, each.new_node_helps) for each in report.workloads]
    assert helps == [(0, 1), (1, 1), (0, 0)]
    lines = report.changes_since(WatchReport())
    assert [line.replace(" pods without a controller: 1 pod is Pending", "") for line in lines] == [
        f"a: {reasons[0]}. One more node would help.",
        f"b: {reasons[1]}. Preemption makes room.",
        f"c: {reasons[2]}.",
    ]


def test_labels_cannot_forge_metrics() -> None:
    text = render_metrics(WatchReport((waiting(workload='a"} 1\nb\\'),)), read_at=1, errors=0)

    assert r'workload="a\"} 1\\nb\\",cause=' in text


def test_alerts_use_metrics_that_exist() -> None:
    metrics = set(
        re.findall(r"(?m)^# TYPE (\S+)", render_metrics(WatchReport(), read_at=0, errors=0))
    )
    used = set(re.findall(r"\bkschedx_\w+", ALERTS.read_text()))

    assert used
    assert used <= metrics


def test_the_pod_monitor_keeps_the_namespace_of_the_pending_pods() -> None:
    (endpoint,) = read_value(str(ALERTS.with_name("pod-monitor.yaml")))["spec"][
        "podMetricsEndpoints"
    ]

    assert endpoint["honorLabels"] is True


def test_one_alert_fires_if_metrics_are_absent() -> None:
    rules = read_value(str(ALERTS))["groups"][0]["rules"]

    assert "absent(kschedx_last_read_timestamp_seconds)" in [rule["expr"] for rule in rules]


def test_prometheus_accepts_the_alerts() -> None:
    promtool = shutil.which("promtool")
    if promtool is None:
        pytest.skip("needs promtool")
    command = [promtool, "check", "rules", str(ALERTS)]
    done = subprocess.run(command, check=False, capture_output=True, text=True)

    assert done.returncode == 0, done.stdout + done.stderr


def test_no_pod_of_an_earlier_reading_stays_in_memory() -> None:
    def views_after_a_reading() -> int:
        run(["why", "-f", "example:spread"])
        gc.unfreeze()
        gc.collect()
        return sum(type(each) is PodView for each in gc.get_objects())

    assert views_after_a_reading() == views_after_a_reading()


def test_manual_shows_the_real_output():
    page = (Path(__file__).parents[2] / "docs/metrics.md").read_text(encoding="utf-8")
    typed, change, _, _, metric = page.split("```")[1].splitlines()[1:]
    command = [sys.executable, "-m", *typed.split()[1:], "--port=0"]

    with subprocess.Popen(
        command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as running:
        try:
            metrics = urlopen(running.stderr.readline().split()[-1]).read().decode()
            printed = running.stdout.readline()
        finally:
            running.terminate()

    assert printed.split()[1:] == change.split()[1:]  # without the time
    assert metric in metrics.splitlines()
