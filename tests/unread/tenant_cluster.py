"""A small cluster with the Deployment web, and `try` as the owner of its namespace."""

import copy
import json

from tests.replay.simulate.clusters import deployment, node
from tests.unread.tenant_server import TenantServer

NODES = ("rack-a", "rack-b")
HOSTNAME, ZONE = "kubernetes.io/hostname", "topology.kubernetes.io/zone"
WEB = {"labelSelector": {"matchLabels": {"app": "web"}}}
RESTART = "kubectl rollout restart deploy/web"


def stored(kind, name, **fields):
    metadata = {"name": name, "namespace": "default", "uid": name}
    return {"apiVersion": "v1", "kind": kind, "metadata": metadata, **fields}


def affinity(kind, key, **term):
    terms = [{"topologyKey": key, **(term or WEB)}]
    return {"affinity": {kind: {"requiredDuringSchedulingIgnoredDuringExecution": terms}}}


def web(*nodes, **spec):
    return deployment("web", "1", *(nodes or NODES), **spec)


def tenant(items, server=TenantServer, **rights):
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "default"}}
    account = stored("ServiceAccount", "default")
    nodes = [node(name, labels={"pool": "apps"}) for name in NODES]
    return server([namespace, account, *nodes, *copy.deepcopy(items)], ("default",), **rights)


def tried(folder, items, command, *options, **rights):
    server = tenant(items, **rights)
    return server.ask(folder, "try", *options, *command.split(), namespace="default")


def assessment(folder, items, command, **rights):
    answer = tried(folder, items, command, "-o", "json", "--no-fixes", **rights)
    found = json.loads(answer.out)["assessment"]
    return found["verdict"], {doubt["code"] for doubt in found["doubts"]}
