"""Kubelets whose pods answer as their database would.

Each pod has a loopback address of its own.
"""

from __future__ import annotations

import base64
import json
import ssl
import threading
import time
from collections import defaultdict, deque
from collections.abc import Callable, Mapping
from functools import partial
from http.server import BaseHTTPRequestHandler, HTTPServer
from ipaddress import IPv4Address
from pathlib import Path
from typing import ClassVar, Final

from tests.judges.databases.generate import NAME
from tests.judges.databases.plane import use_hosts
from tests.judges.live.control_plane import MERGE, Api, Raw
from tests.judges.live.machines import STATUS
from tests.judges.workloads.kubelets import Kubelets

_FIRST_ADDRESS: Final = IPv4Address("127.1.0.1")
_ECHO_SECONDS: Final = 4
Answer = Callable[[str, Raw], Raw]


def is_ready(pod: Raw) -> bool:
    met = {
        condition["type"]: condition["status"] for condition in pod["status"].get("conditions", ())
    }
    return met.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]


def is_instance(pod: Raw) -> bool:
    name = pod["metadata"]["name"]
    return name.startswith(f"{NAME}-") and "job-name" not in pod["metadata"]["labels"]


def _pod_path(case: str, name: str) -> str:
    return f"/api/v1/namespaces/{case}/pods/{name}"


class Databases(Kubelets):
    """Databases that their operator does not ask. Notes what happens to their pods."""

    first_number: ClassVar[int] = 0
    port: ClassVar[int] = 0

    def __init__(self, server: str, cases: Mapping[str, Raw], folder: Path) -> None:
        super().__init__(server)
        self._server, self._cases, self._folder = server, cases, folder
        self._addresses: dict[tuple[str, str], str] = {}
        self.ready: dict[str, dict[str, Raw]] = defaultdict(dict)
        """The Ready instances of each case, by name."""
        self.deleted: dict[str, dict[str, str]] = defaultdict(dict)
        """The names of the deleted instances of each case, by uid and in order."""
        self.lowest: dict[str, int] = defaultdict(int)
        self.events = 0

    def _sync(self, pod: Raw) -> None:
        self.events += 1
        metadata = pod["metadata"]
        case, name, is_deleted = (
            metadata["namespace"],
            metadata["name"],
            "deletionTimestamp" in metadata,
        )
        if is_instance(pod):
            self._note(case, name, pod)
        status: Raw = {}
        if pod["spec"].get("nodeName") and not is_deleted:
            if "job-name" in metadata["labels"]:
                status = {"phase": "Succeeded"}
            elif self.port and is_instance(pod) and "podIP" not in pod["status"]:
                status = {"podIP": self._address(case, name)}
            elif is_instance(pod) and is_ready(pod):
                self._started(case, pod)
        if status:
            self._api.call("PATCH", f"{_pod_path(case, name)}/status", {"status": status}, STATUS)
        else:
            super()._sync(pod)

    def _note(self, case: str, name: str, pod: Raw) -> None:
        if "deletionTimestamp" in pod["metadata"]:
            self.deleted[case][pod["metadata"]["uid"]] = name
        self.ready[case].pop(name, None)
        self.ready[case] |= {name: pod} if is_ready(pod) else {}
        self.lowest[case] = min(self.lowest[case], len(self.ready[case]))

    def _address(self, case: str, name: str) -> str:
        if (case, name) not in self._addresses:
            address = self._addresses[case, name] = str(_FIRST_ADDRESS + len(self._addresses))
            server = _server(address, self.port, partial(self._answer, case, name))
            if context := self._encryption(case):
                server.socket = context.wrap_socket(server.socket, server_side=True)
            threading.Thread(target=server.serve_forever, args=[60], daemon=True).start()
        return self._addresses[case, name]

    def _lag(self, case: str, name: str) -> int:
        lags = self._cases[case]["lags"]
        return lags[(int(name.rpartition("-")[2]) - self.first_number) % len(lags)]

    def _encryption(self, case: str) -> ssl.SSLContext | None:
        return None

    def _answer(self, case: str, name: str, path: str, body: Raw) -> Raw:
        raise NotImplementedError

    def _started(self, case: str, pod: Raw) -> None:
        """Do what the database does to its own pod."""

    def follow(self) -> None:
        """Do what the databases do about their resources."""

    def promote(self, case: str, number: int) -> None:
        """Make another instance the primary, as an administrator would."""


class Patronis(Databases):
    """Patroni labels its pod with its role, and switches over on request."""

    port = 8008

    def __init__(self, server: str, cases: Mapping[str, Raw], folder: Path) -> None:
        super().__init__(server, cases, folder)
        self._leaders: dict[str, str] = defaultdict(lambda: f"{NAME}-0")
        self._echoes: deque[tuple[float, str]] = deque()

    def _label(self, api: Api, case: str, name: str) -> None:
        labels = {"spilo-role": "master" if name == self._leaders[case] else "replica"}
        api.call("PATCH", _pod_path(case, name), {"metadata": {"labels": labels}}, MERGE)
        self._echoes.append((time.monotonic() + _ECHO_SECONDS, _pod_path(case, name)))

    def follow(self) -> None:
        """Patroni keeps its state in an annotation. The operator needs that, as it drops events."""
        while self._echoes and self._echoes[0][0] < time.monotonic():
            at, path = self._echoes.popleft()
            self._api.call("PATCH", path, {"metadata": {"annotations": {"status": str(at)}}}, MERGE)

    def _started(self, case: str, pod: Raw) -> None:
        if "spilo-role" not in pod["metadata"]["labels"]:
            self._label(self._api, case, pod["metadata"]["name"])

    def promote(self, case: str, number: int) -> None:
        api, old = Api(self._server), self._leaders[case]  # any thread may call this
        self._leaders[case] = f"{NAME}-{number}"
        for name in (old, self._leaders[case]):
            self._label(api, case, name)
        api.close()

    def _answer(self, case: str, name: str, path: str, body: Raw) -> Raw:
        if path == "/failover":
            self.promote(case, int(body["member"].rpartition("-")[2]))
        members = [
            {"name": member, "role": "leader", "state": "running"}
            if member == self._leaders[case]
            else {
                "name": member,
                "role": "replica",
                "state": "streaming",
                "lag": self._lag(case, member),
            }
            for member in sorted(self.ready[case])
        ]
        settings = {
            "ttl": 30,
            "loop_wait": 1,
            "postgresql": {"parameters": {"wal_level": "replica"}},
        }
        state = {"state": "running", "server_version": 170001}
        return {"/cluster": {"members": members}, "/config": settings, "/patroni": state}.get(
            path, {}
        )


class InstanceManagers(Databases):
    """CloudNativePG's instance manager reports its status, and obeys `status.targetPrimary`."""

    first_number, port = 1, 8000
    _CLUSTERS: Final = "/apis/postgresql.cnpg.io/v1"

    def __init__(self, server: str, cases: Mapping[str, Raw], folder: Path) -> None:
        super().__init__(server, cases, folder)
        self._primaries: dict[str, str] = defaultdict(lambda: f"{NAME}-1")

    def _encryption(self, case: str) -> ssl.SSLContext:
        """Use the certificate that the operator has made for the pods."""
        data = self._api.call("GET", f"/api/v1/namespaces/{case}/secrets/{NAME}-server")[1]["data"]
        file = self._folder / f"{case}.pem"
        file.write_bytes(b"".join(base64.b64decode(data[key]) for key in ("tls.crt", "tls.key")))
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(file)
        return context

    def _set(self, case: str, **status: str) -> None:
        path = f"{self._CLUSTERS}/namespaces/{case}/clusters/{NAME}/status"
        self._api.call("PATCH", path, {"status": status}, MERGE)

    def follow(self) -> None:
        for cluster in self._api.call("GET", f"{self._CLUSTERS}/clusters")[1]["items"]:
            case, status = cluster["metadata"]["namespace"], cluster.get("status", {})
            target = status.get("targetPrimary")
            if target == "pending":  # a failover: the replicas have lost their primary
                self._primaries[case] = ""
            elif target != status.get("currentPrimary") and target in self.ready[case]:
                self._primaries[case] = target
                self._set(case, currentPrimary=target)

    def promote(self, case: str, number: int) -> None:
        self._set(case, targetPrimary=f"{NAME}-{number + 1}")

    def _answer(self, case: str, name: str, path: str, body: Raw) -> Raw:
        primary, position = self._primaries[case], f"0/{0x7000100 - self._lag(case, name):X}"
        return {
            "isPrimary": name == primary,
            "isWalReceiverActive": name != primary and primary in self.ready[case],
            **dict.fromkeys(("currentLsn", "receivedLsn", "replayLsn"), position),
            **dict.fromkeys(("systemID", "executableHash", "loadedConfigurationHash"), "1"),
            "timeLineID": 1,
        }


class Elasticsearches(Databases):
    """A cluster without shards.

    It is yellow while a node is missing, and never loses its master.
    """

    port = 9200
    start_seconds = 12
    """ECK deletes some pods as soon as others exist.

    Busy with all cases, it needs seconds for that.
    """

    def __init__(self, server: str, cases: Mapping[str, Raw], folder: Path) -> None:
        super().__init__(server, cases, folder)
        lines = ["127.0.0.1 localhost"]
        for case, members in cases.items():  # ECK calls the pods by their names
            for node_set in members["old"]["spec"]["nodeSets"]:
                service = f"{NAME}-es-{node_set['name']}"
                pods = (f"{service}-{number}" for number in range(node_set["count"]))
                lines += (f"{self._address(case, pod)} {pod}.{service}.{case}" for pod in pods)
        (folder / "hosts").write_text("\n".join(lines))
        use_hosts(folder / "hosts")
        self._starting: dict[str, tuple[float, Raw]] = {}

    def _sync(self, pod: Raw) -> None:
        uid, now = pod["metadata"]["uid"], time.monotonic()
        due = self._starting.pop(uid, (now + self.start_seconds,))[0]
        is_starting = "podIP" in pod["status"] and pod["status"]["phase"] == "Pending"
        if is_starting and now < due and "deletionTimestamp" not in pod["metadata"]:
            self._starting[uid] = due, pod
            self.events += 1
        else:
            super()._sync(pod)

    def follow(self) -> None:
        for _, pod in list(self._starting.values()):
            self._sync(pod)

    def _answer(self, case: str, name: str, path: str, body: Raw) -> Raw | list[Raw]:
        nodes = {member: {"name": member, "version": "9.1.0"} for member in list(self.ready[case])}
        match path.partition("?")[0].split("/")[1:]:
            case ["_nodes", node, "shutdown"]:
                return {"nodes": [{"node_id": node, "type": "RESTART", "status": "COMPLETE"}]}
            case ["_nodes", "_all" | "_master", *_]:
                return {"nodes": nodes}
            case ["_cluster", "health"]:
                return {
                    "status": "green" if len(nodes) == len(self._cases[case]["lags"]) else "yellow"
                }
            case ["_cat", "shards"]:
                return []
        return {"cluster_uuid": case, "license": {"type": "basic", "status": "active"}}


STAND_INS: Final = {
    "zalando": Patronis,
    "cloudnative-pg": InstanceManagers,
    "rabbitmq": Databases,
    "eck": Elasticsearches,
}


def _server(address: str, port: int, answer: Answer) -> HTTPServer:
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            text = json.dumps(answer(self.path, json.loads(body or "{}"))).encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(text)))
            self.end_headers()
            self.wfile.write(text)

        do_POST = do_PUT = do_PATCH = do_DELETE = do_GET  # noqa: N815 - the names that the base class calls

        def log_message(self, *_: object) -> None:
            pass

    class Server(HTTPServer):
        def server_bind(self) -> None:  # the base class would look up the address's name
            self.socket.bind(self.server_address)

    return Server((address, port), Handler)
