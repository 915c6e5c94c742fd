"""A real control plane behind a proxy that records every request and reply."""

import gzip
import http.client
import os
import subprocess
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

from tests.judges.live.control_plane import Api, ControlPlane, trusting, write_kubeconfig
from tests.judges.live.faulty_proxy import Quiet
from tests.judges.live.machines import Machines

PASSED_HEADERS = ("Accept", "Accept-Encoding", "Content-Type", "Impersonate-User")


class Exchange(NamedTuple):
    path: str
    accept: str
    status: int
    body: bytes
    method: str = "GET"

    @property
    def is_for_secrets(self):
        return "secrets" in urlsplit(self.path).path.split("/")


class Recorder(BaseHTTPRequestHandler):
    """Passes requests on, with the token of its server, and records all but those of Helm."""

    protocol_version = "HTTP/1.1"

    def do_GET(self):
        proxy = self.server
        headers = {name: self.headers[name] for name in PASSED_HEADERS}
        headers = {name: value for name, value in headers.items() if value}
        headers["Authorization"] = f"Bearer {proxy.token}"
        connection = http.client.HTTPSConnection(proxy.upstream, context=trusting(), timeout=60)
        try:
            sent = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            connection.request(self.command, self.path, sent, headers)
            reply = connection.getresponse()
            body = reply.read()
        finally:
            connection.close()
        if reply.getheader("Content-Encoding") == "gzip":
            body = gzip.decompress(body)
        if not self.headers["User-Agent"].startswith("Helm"):
            proxy.exchanges.append(
                Exchange(self.path, self.headers["Accept"], reply.status, body, self.command)
            )
        self.send_response(reply.status)
        self.send_header("Content-Type", reply.getheader("Content-Type"))
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_PUT = do_PATCH = do_DELETE = do_GET  # noqa: N815

    def log_message(self, *_):
        pass


class RecordedCluster:
    """The cluster. The kubeconfig `proxied` in its folder leads through the proxy."""

    def __init__(self, plane, folder, kubectl, proxy):
        self.plane, self.folder, self.proxy = plane, folder, proxy
        path = f"{Path(kubectl).parent}{os.pathsep}{os.environ['PATH']}"
        self._env = {"PATH": path, "HOME": folder, "KUBECONFIG": plane.kubeconfig}

    def run(self, script, *, check=True):
        return subprocess.run(
            ["bash", "-ec", script],
            env=self._env,
            cwd=self.folder,
            capture_output=True,
            check=check,
        )

    def add_nodes(self):
        room = {"cpu": "4", "memory": "8Gi", "pods": "30"}
        status = {"capacity": room, "conditions": [{"type": "Ready", "status": "True"}]}
        for name in "ab":
            metadata = {"name": name, "labels": {"kubernetes.io/hostname": name}}
            self.plane.api.create("/api/v1/nodes", {"metadata": metadata, "status": status})
        self.run("kubectl taint node --all node.kubernetes.io/not-ready-\nkubectl create ns shop")


@contextmanager
def recorded(cluster_type, binaries, folder, kubectl, users):
    """Yield a cluster with two nodes and the namespace shop. A user's token is its name."""
    tokens = {user: user for user in users}
    with ControlPlane(binaries, folder, controllers=True, users=tokens) as plane:
        proxy = Quiet(("127.0.0.1", 0), Recorder)
        proxy.upstream = urlsplit(plane.server).netloc
        write_kubeconfig(folder / "proxied", f"http://127.0.0.1:{proxy.server_port}", {}, {})
        done, machines = threading.Event(), Machines(Api(plane.server))

        def act():
            while not done.wait(0.1):
                machines.act()

        threads = threading.Thread(target=act), threading.Thread(target=proxy.serve_forever)
        for thread in threads:
            thread.start()
        try:
            cluster = cluster_type(plane, folder, kubectl, proxy)
            cluster.add_nodes()
            yield cluster
        finally:
            done.set()
            proxy.shutdown()
            proxy.server_close()
            for thread in threads:
                thread.join()
            machines.api.close()
