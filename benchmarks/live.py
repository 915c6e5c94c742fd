"""A control plane that serves a large cluster.

The objects are put into etcd as they are: to create 55,000 of them one by one takes longer than all
the rest.
"""

from __future__ import annotations

import base64
import http.client
import json
import shutil
import time
from collections.abc import Iterable, Iterator
from itertools import islice
from urllib.parse import urlsplit

from benchmarks.bench import CONTROL_PLANE, Bench, program_path
from benchmarks.clusters.objects import Raw
from benchmarks.slow_link import slow_link
from kschedx.model.api.kueue import ClusterQueue
from kschedx.model.api.volcano import Queue
from kschedx.model.snapshot import kinds
from tests.judges.live.control_plane import ADMIN, ControlPlane, write_kubeconfig

AT_ONCE = 100
DELAY_SECONDS = 0.1
DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
FOLDERS = {"Node": "minions", "Pod": "pods", "Namespace": "namespaces"}


def serve(bench: Bench, cluster: Iterable[Raw]) -> ControlPlane:
    """Until its row is measured, `kubeconfig` in the bench's folder leads to it."""
    for program in ("etcd", "kube-apiserver"):
        program_path(program)
    bench.servers.callback(shutil.rmtree, bench.folder / "etcd", ignore_errors=True)
    served = ControlPlane(CONTROL_PLANE, bench.folder, scheduler=False)
    bench.servers.callback((bench.folder / "kubeconfig").unlink)
    bench.servers.enter_context(served)
    where = urlsplit(served.etcd)
    connection = http.client.HTTPConnection(where.hostname or "", where.port, timeout=60)
    rest = iter(cluster)
    while puts := [{"requestPut": put(item)} for item in islice(rest, AT_ONCE)]:
        connection.request("POST", "/v3/kv/txn", json.dumps({"success": puts}))
        answer = connection.getresponse()
        said = answer.read()
        assert answer.status == 200, said
    connection.close()
    time.sleep(15)  # the server's own watches have seen them
    return served


def serve_far_away(bench: Bench, cluster: Iterable[Raw], *, add_ons: bool) -> None:
    """Serve the cluster through two kubeconfigs: NAME.far with a delay, and NAME.near without.

    NAME is "add-ons" if every custom kind that kschedx reads is installed, otherwise "plain".
    """
    served = serve(bench, cluster)
    for kind in kinds.ALL if add_ons else ():
        if kind.is_custom and kind.groups[0] not in ("scheduling.k8s.io", "metrics.k8s.io"):
            served.api.create(DEFINITIONS, definition(kind))
    if add_ons:  # with a queue, the settings of Volcano and Kueue are read too
        time.sleep(10)
        for kind in (kinds.BY_TYPE[Queue], kinds.BY_TYPE[ClusterQueue]):
            queue = {"apiVersion": kind.api_version, "kind": kind.kind, "metadata": {"name": "q"}}
            served.api.create(kind.list_url_path(), queue)
    for suffix, seconds in (("near", 0), ("far", DELAY_SECONDS)):
        port = bench.servers.enter_context(slow_link(urlsplit(served.server).port or 0, seconds))
        path = bench.folder / f"{'add-ons' if add_ons else 'plain'}.{suffix}"
        write_kubeconfig(path, f"https://127.0.0.1:{port}", {"token": ADMIN})
        bench.servers.callback(path.unlink)  # the next row needs a server of its own


def small_apps() -> Iterator[Raw]:
    """Yield 25 Deployments, each of which takes a dry run of its pod too, and their Services."""
    for number in range(25):
        labels = {"app": f"small-{number}"}
        metadata = {"name": labels["app"], "namespace": "default"}
        container = {"name": "app", "image": "app:1", "resources": {"requests": {"cpu": "10m"}}}
        template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
        spec = {"selector": {"matchLabels": labels}, "template": template}
        yield {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}
        routed = {"selector": labels, "ports": [{"port": 80}]}
        yield {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": routed}


def definition(kind: kinds.Kind) -> Raw:
    """Return a CustomResourceDefinition that accepts any object of the kind."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    approval = {"api-approved.kubernetes.io": "unapproved, only for a benchmark"}
    return {
        "metadata": {"name": kind.resource, "annotations": approval},
        "spec": {
            "group": kind.groups[0],
            "names": {"kind": kind.kind, "plural": kind.plural},
            "scope": "Namespaced" if kind.namespaced else "Cluster",
            "versions": [{"name": kind.version, "served": True, "storage": True, "schema": schema}],
        },
    }


def put(item: Raw) -> Raw:
    metadata = item["metadata"]
    parts = [FOLDERS[item["kind"]], metadata.get("namespace", ""), metadata["name"]]
    key = "/registry/" + "/".join(part for part in parts if part)
    return {
        "key": base64.b64encode(key.encode()).decode(),
        "value": base64.b64encode(json.dumps(item).encode()).decode(),
    }
