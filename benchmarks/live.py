"""A control plane that serves a large cluster.

The objects are put into etcd as they are: to create 100,000 of them one by one takes longer than
all the rest.
"""

from __future__ import annotations

import base64
import http.client
import json
import shutil
import time
from collections.abc import Iterable, Iterator
from http import HTTPStatus
from itertools import batched
from urllib.parse import urlsplit

from benchmarks.bench import CONTROL_PLANE, PATIENCE_SECONDS, Bench, NotMeasuredError, program_path
from benchmarks.clusters.objects import Raw
from benchmarks.slow_link import slow_link
from kschedx.model.api.kueue import ClusterQueue
from kschedx.model.api.volcano import Queue
from kschedx.model.snapshot import kinds
from tests.judges.live.control_plane import ADMIN, ControlPlane, write_kubeconfig

AT_ONCE = 100
DELAY_SECONDS = 0.1
DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
FOLDERS = {"Node": "minions", "Service": "services/specs"}
"""The kinds that etcd does not keep under their plural."""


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
    last_of_kind: dict[str, Raw] = {}
    for items in batched(cluster, AT_ONCE, strict=False):
        last_of_kind |= {item["kind"]: item for item in items}
        puts = [{"requestPut": put(item)} for item in items]
        connection.request("POST", "/v3/kv/txn", json.dumps({"success": puts}))
        answer = connection.getresponse()
        said = answer.read()
        assert answer.status == 200, said
    connection.close()
    for item in last_of_kind.values():
        wait_until_cached(served, item)
    return served


def wait_until_cached(served: ControlPlane, item: Raw) -> None:
    """Wait until the server's own watch has seen an object, and so all earlier ones of its kind."""
    metadata, version = item["metadata"], item["apiVersion"]
    namespace = f"namespaces/{metadata['namespace']}/" if "namespace" in metadata else ""
    path = f"/{'apis' if '/' in version else 'api'}/{version}/{namespace}{plural(item)}"
    deadline = time.monotonic() + PATIENCE_SECONDS
    while (
        served.api.call("GET", f"{path}/{metadata['name']}?resourceVersion=0")[0] != HTTPStatus.OK
    ):
        if time.monotonic() > deadline:
            raise NotMeasuredError(f"the API server does not serve the {plural(item)}")
        time.sleep(0.5)


def serve_far_away(bench: Bench, cluster: Iterable[Raw], name: str) -> None:
    """Serve the cluster through two kubeconfigs: NAME.far with a delay, and NAME.near without.

    If the name is "add-ons", every custom kind that kschedx reads is installed.
    """
    add_ons = name == "add-ons"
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
        path = bench.folder / f"{name}.{suffix}"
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


def plural(item: Raw) -> str:
    return f"{item['kind'].lower()}s"


def put(item: Raw) -> Raw:
    metadata = item["metadata"]
    folder = FOLDERS.get(item["kind"], plural(item))
    parts = [folder, metadata.get("namespace", ""), metadata["name"]]
    key = "/registry/" + "/".join(part for part in parts if part)
    return {
        "key": base64.b64encode(key.encode()).decode(),
        "value": base64.b64encode(json.dumps(item).encode()).decode(),
    }
