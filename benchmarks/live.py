"""A control plane that serves a large cluster.

The objects are put into etcd as they are: to create 55,000 of them one by one takes longer than all the rest.
"""

from __future__ import annotations

import base64
import http.client
import json
import time
from collections.abc import Iterable
from itertools import islice
from urllib.parse import urlsplit

from benchmarks.bench import CONTROL_PLANE, Bench, program_path
from benchmarks.clusters.objects import Raw
from tests.judges.live.control_plane import ControlPlane

AT_ONCE = 100
FOLDERS = {"Node": "minions", "Pod": "pods", "Namespace": "namespaces"}


def serve(bench: Bench, cluster: Iterable[Raw]) -> None:
    """Until its row is measured, `kubeconfig` in the bench's folder leads to it."""
    for program in ("etcd", "kube-apiserver"):
        program_path(program)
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


def put(item: Raw) -> Raw:
    metadata = item["metadata"]
    parts = [FOLDERS[item["kind"]], metadata.get("namespace", ""), metadata["name"]]
    key = "/registry/" + "/".join(part for part in parts if part)
    return {
        "key": base64.b64encode(key.encode()).decode(),
        "value": base64.b64encode(json.dumps(item).encode()).decode(),
    }
