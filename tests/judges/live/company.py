"""A cluster as a company runs it: an intermediate CA, and users with different rights."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from tests.judges.live.control_plane import ADMIN, ControlPlane, Raw

DEVELOPER: Final = "token-of-the-developer"
"""May do everything in the namespaces team and jobs."""
VISITOR: Final = "token-of-the-visitor"
"""May only impersonate others."""
NODE_READER: Final = "token-of-the-node-reader"
"""As the developer in team, and may list nodes."""
USERS: Final = {DEVELOPER: "developer", VISITOR: "visitor", NODE_READER: "node-reader"}
_RBAC: Final = "/apis/rbac.authorization.k8s.io/v1"
_NAMES: Final = "subjectAltName=IP:127.0.0.1,IP:0.0.0.0,DNS:api.corp.test"
_CA: Final = "basicConstraints=critical,CA:true"


def make_certificates(folder: Path) -> list[str]:
    """NAME.crt and NAME.key for a chain of authorities; returns the API server's options."""
    for name, subject, signer, extension in (
        ("root", "/CN=root", "", _CA),
        ("intermediate", "/CN=intermediate", "root", _CA),
        ("server", "/CN=server", "intermediate", _NAMES),
        ("client", "/CN=admin/O=system:masters", "intermediate", "extendedKeyUsage=clientAuth"),
    ):
        signed = ["-CA", f"{signer}.crt", "-CAkey", f"{signer}.key"] if signer else []
        command = [
            *("openssl", "req", "-x509", "-config", os.devnull, "-nodes", "-days", "2"),
            *("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-subj", subject),
            *("-keyout", f"{name}.key", "-out", f"{name}.crt", "-addext", extension, *signed),
        ]
        subprocess.run(command, cwd=folder, check=True, capture_output=True)
    return [
        f"--tls-cert-file={folder}/server.crt",
        f"--tls-private-key-file={folder}/server.key",
        f"--client-ca-file={folder}/intermediate.crt",
    ]


def populate(plane: ControlPlane) -> None:
    """One node of 4 cpu; in each of three namespaces a Pending pod "big" that needs 9."""
    api = plane.api
    room = {"cpu": "4", "memory": "8Gi", "pods": "10"}
    ready = [{"type": "Ready", "status": "True"}]
    status = {"capacity": room, "allocatable": room, "conditions": ready}
    api.create("/api/v1/nodes", {"metadata": {"name": "worker"}, "status": status})
    for namespace in ("team", "jobs", "other"):
        api.create("/api/v1/namespaces", {"metadata": {"name": namespace}})
        pod = {"metadata": {"name": "big"}, "spec": pod_spec("9")}
        api.create(f"/api/v1/namespaces/{namespace}/pods", pod)
    for name, verb, resources in (
        ("impersonate", "impersonate", ["users", "groups"]),
        ("list-nodes", "list", ["nodes"]),
    ):
        rules = [{"apiGroups": [""], "resources": resources, "verbs": [verb]}]
        api.create(f"{_RBAC}/clusterroles", {"metadata": {"name": name}, "rules": rules})
    for place, role, user in (
        ("namespaces/team/rolebindings", "cluster-admin", "developer"),
        ("namespaces/jobs/rolebindings", "cluster-admin", "developer"),
        ("namespaces/team/rolebindings", "cluster-admin", "node-reader"),
        ("clusterrolebindings", "list-nodes", "node-reader"),
        ("clusterrolebindings", "impersonate", "visitor"),
    ):
        binding = {
            "metadata": {"name": f"{user}-{role}"},
            "roleRef": {"kind": "ClusterRole", "name": role},
            "subjects": [{"kind": "User", "name": user}],
        }
        api.create(f"{_RBAC}/{place}", binding)
    for _ in range(300):
        pods = api.call("GET", "/api/v1/pods")[1]["items"]
        if all(pod["status"].get("conditions") for pod in pods):
            return
        time.sleep(0.1)
    raise AssertionError("the scheduler has not tried the pods")


def pod_spec(cpu: str) -> Raw:
    return {"containers": [{"name": "main", "image": "a", "resources": {"requests": {"cpu": cpu}}}]}


class Desk:
    """A folder with the certificates, in which kubectl and kschedx run in one environment."""

    def __init__(self, plane: ControlPlane, folder: Path, kubectl: str) -> None:
        self.plane, self.folder, self._kubectl = plane, folder, kubectl
        self.port = int(plane.server.rpartition(":")[2])
        self.environment = {"PATH": os.defpath, "HOME": str(folder), "KUBECONFIG": "config"}

    def configure(
        self,
        cluster: Mapping[str, Any] | None = None,
        user: Mapping[str, Any] | None = None,
        namespace: str = "team",
    ) -> Path:
        """The context "test" has these; the cluster "real" and the user "admin" always work."""
        real = {"server": self.plane.server, "certificate-authority": "intermediate.crt"}
        config = {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [
                {"name": "test", "cluster": real | dict(cluster or {})},
                {"name": "real", "cluster": real},
            ],
            "users": [
                {"name": "test", "user": {"token": ADMIN} if user is None else dict(user)},
                {"name": "admin", "user": {"token": ADMIN}},
            ],
            "contexts": [
                {
                    "name": "test",
                    "context": {"cluster": "test", "user": "test", "namespace": namespace},
                }
            ],
            "current-context": "test",
        }
        (self.folder / "config").write_text(json.dumps(config))
        return self.folder / "config"

    def script(self, name: str, text: str) -> None:
        (self.folder / name).write_text(f"#!/bin/sh\n{text}\n")
        (self.folder / name).chmod(0o755)

    def command(self, program: str) -> list[str]:
        return [self._kubectl] if program == "kubectl" else [sys.executable, "-m", "kschedx"]

    def run(
        self, program: str, arguments: Sequence[str], stdin: str = ""
    ) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [*self.command(program), *arguments],
            cwd=self.folder,
            env=self.environment,
            input=stdin,
            capture_output=True,
            text=True,
            timeout=120,
            check=False,
            start_new_session=True,
        )
