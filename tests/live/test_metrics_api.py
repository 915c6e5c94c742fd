"""Through an aggregated metrics API, kschedx reads the figures that `kubectl top` prints."""

import json
import subprocess

from benchmarks.clusters.objects import node, node_name, pod, pod_spec
from kschedx.input.files.load import read_files
from kschedx.input.files.sources import Document
from kschedx.input.live import metrics
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.quantity import scheduler_amount
from tests.input.live.metrics_server import PODS, VERSION, listed, sample
from tests.input.live.tls_server import tls_server
from tests.judges.live.control_plane import ControlPlane
from tests.live.namespaces import wait_until
from tests.questions import ask

USE = [("20481337n", "51300Ki"), ("1500u", "1Gi"), ("0", "4096000"), ("1", "77Mi")]
RESOURCE = {"name": "pods", "namespaced": True, "kind": "PodMetrics", "verbs": ["get", "list"]}
DISCOVERY = {
    "kind": "APIResourceList",
    "apiVersion": "v1",
    "groupVersion": VERSION,
    "resources": [RESOURCE],
}


def register(api, port):
    service = {"type": "ExternalName", "externalName": "localhost"}
    api.create(
        "/api/v1/namespaces/prod/services", {"metadata": {"name": "metrics"}, "spec": service}
    )
    spec = {
        "group": "metrics.k8s.io",
        "version": "v1beta1",
        "service": {"namespace": "prod", "name": "metrics", "port": port},
        "insecureSkipTLSVerify": True,
        "groupPriorityMinimum": 100,
        "versionPriority": 100,
    }
    item = {"metadata": {"name": "v1beta1.metrics.k8s.io"}, "spec": spec}
    api.create("/apis/apiregistration.k8s.io/v1/apiservices", item)


def rows(items):
    """kubectl rounds cpu up, and memory down."""
    return sorted(
        [
            item.name,
            each.name,
            f"{scheduler_amount('cpu', each.usage['cpu'])}m",
            f"{scheduler_amount('memory', each.usage['memory']) >> 20}Mi",
        ]
        for item in items
        for each in item.containers
    )


def test_figures_equal_those_of_kubectl_top(
    binaries, kubectl, tmp_path, monkeypatch, replace_in_kschedx
):
    spec = pod_spec(900)
    spec["containers"].append({"name": "proxy", "image": "proxy:1"})
    pods = [
        pod(f"p{n}", spec, node_name(0), labels={"app": f"a{n}"} if n else {}) for n in range(4)
    ]
    served = [sample(each, *use) for each, use in zip(pods, USE, strict=True)]
    read_metrics, read_by_why = metrics.read_metrics, []

    def recording(*arguments):
        read_by_why.extend(read_metrics(*arguments))
        return read_by_why

    def reply(request):
        if PODS.fullmatch(request.path):
            request.answer(200, listed(served, request.path), Content_Type="application/json")
        elif request.path.partition("?")[0] == f"/apis/{VERSION}":
            request.answer(200, json.dumps(DISCOVERY).encode(), Content_Type="application/json")
        else:
            request.answer(404, b"")

    def top(*options):
        command = [kubectl, "top", "pods", "--containers", f"--cache-dir={tmp_path}", *options]
        return subprocess.run(command, capture_output=True, timeout=30, check=False).stdout

    with tls_server(reply) as (url, _), ControlPlane(binaries, tmp_path, scheduler=False) as plane:
        monkeypatch.setenv("KUBECONFIG", str(plane.kubeconfig))
        plane.api.create("/api/v1/namespaces", {"metadata": {"name": "prod"}})
        plane.api.create("/api/v1/nodes", node(0, "4"))
        for each in (*pods, pod("waits", spec)):
            plane.api.create("/api/v1/namespaces/prod/pods", each)
        register(plane.api, int(url.rpartition(":")[2]))
        wait_until(lambda: bool(top("-A")), "the metrics API is not served")
        printed, text = top("-n", "prod", "--no-headers"), top("-A")
        saved = read_files([Document("saved", ask("snapshot", "-").out.encode())])
        replace_in_kschedx(metrics, "read_metrics", recording)
        assert ask("why", "prod/waits").code == 0

    pasted = read_files([Document("top", text)], added_to="default")
    expected = sorted(line.split() for line in printed.decode().splitlines())
    assert len(expected) == 8
    assert rows(read_by_why) == expected
    assert rows(saved.all(PodMetrics).values()) == expected
    assert rows(pasted.all(PodMetrics).values()) == expected
