"""Installs an operator's CRDs and webhooks, and runs its controller manager on 127.0.0.1."""

from __future__ import annotations

import base64
import json
import subprocess
import time
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final

import yaml

from tests.judges.live.control_plane import UP_SECONDS, ControlPlane, Raw, free_port

_KINDS: Final = {"clonesets", "daemonsets", "statefulsets", "leaderworkersets"}
_OF_LWS: Final = {
    "matchExpressions": [{"key": "leaderworkerset.sigs.k8s.io/name", "operator": "Exists"}]
}


def documents_in(path: Path) -> Iterator[Raw]:
    return filter(None, yaml.load_all(path.read_text(), yaml.CSafeLoader))


class ManagedPlane(ControlPlane):
    """A control plane with feature gates, and the manager that build.sh has built in `home`."""

    def __init__(self, binaries: Path, folder: Path, home: Path, gates: Mapping[str, bool]) -> None:
        super().__init__(binaries, folder, controllers=True)
        self._home, self._gates = home, [f"--feature-gates={key}={on}" for key, on in gates.items()]

    def _run(self, name: str, *arguments: str) -> None:
        super()._run(name, *arguments, *(() if name == "etcd" else self._gates))

    def _ready(self) -> bool:
        # The controller manager gives up if it has to wait 10 s for this.
        return super()._ready() and self.api.call("GET", "/healthz")[0] == 200

    def _start(self) -> None:
        super()._start()
        options, environment = _install(self._home.name, self._home, self, self._folder)
        with (self._folder / "manager.log").open("wb") as log:
            command = [self._home / "manager", *options]
            self._processes.append(
                subprocess.Popen(command, env=environment, stdout=log, stderr=log)
            )
        _await_webhook(self, self._folder)
        self.check_alive()

    def check_alive(self) -> None:
        """Fail if a program has ended, so that no record shows a cluster where nothing happens."""
        for process in self._processes:
            log = self._folder / f"{Path(process.args[0]).name}.log"
            assert process.poll() is None, f"{log.stem} has ended:\n{log.read_text()[-2000:]}"


def _install(name: str, home: Path, plane: ControlPlane, folder: Path) -> tuple[list[str], Raw]:
    """Create the CRDs and webhooks, and return the manager's options and environment."""
    port, certificates = free_port(), folder / "webhook"
    kinds = [next(documents_in(path)) for path in sorted(home.glob("config/crd/bases/*.yaml"))]
    for kind in kinds:
        plane.api.create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", kind)
    for spec in (kind["spec"] for kind in kinds):
        served = f"/apis/{spec['group']}/{spec['versions'][0]['name']}/{spec['names']['plural']}"
        until = time.monotonic() + UP_SECONDS
        while plane.api.call("GET", served)[0] == 404 and time.monotonic() < until:
            time.sleep(1)
    trust = (
        {"caBundle": make_certificate(certificates)} if name == "lws" else {}
    )  # Kruise makes its own
    for item in documents_in(home / "config/webhook/manifests.yaml"):
        item["metadata"]["name"] = f"{name}-{item['metadata']['name']}"
        item["webhooks"] = list(filter(_is_wanted, item["webhooks"]))
        for hook in item["webhooks"]:
            path = hook["clientConfig"]["service"]["path"]
            hook["clientConfig"] = {"url": f"https://127.0.0.1:{port}{path}", **trust}
            if name == "lws" and path.endswith("-pod"):  # as its kustomization does
                hook["objectSelector"] = _OF_LWS
        plane.api.create(f"/apis/{item['apiVersion']}/{item['kind'].lower()}s", item)
    health = f"127.0.0.1:{free_port()}"
    if name == "lws":
        settings = {
            "apiVersion": "config.lws.x-k8s.io/v1alpha1",
            "kind": "Configuration",
            "webhook": {"host": "127.0.0.1", "port": port, "certDir": str(certificates)},
            "internalCertManagement": {"enable": False},
        }
        (folder / "lws.json").write_text(json.dumps(settings))
        options = [f"--config={folder}/lws.json", "--leader-elect=false", "--zap-log-level=error"]
        options += ["--metrics-bind-address=0", f"--health-probe-bind-address={health}"]
    else:
        options = ["--enable-leader-election=false", "--enable-pprof=false", "--metrics-addr=0"]
        options += [
            f"--health-probe-addr={health}",
            "--rest-config-qps=300",
            "--rest-config-burst=500",
        ]
    environment = {
        "KUBECONFIG": plane.kubeconfig,
        "WEBHOOK_HOST": "127.0.0.1",
        "WEBHOOK_PORT": port,
        "WEBHOOK_CERT_DIR": certificates,
    }
    return options, {key: str(value) for key, value in environment.items()}


def _is_wanted(hook: Raw) -> bool:
    rule = hook["rules"][0]
    return rule["resources"] == ["pods"] or (
        rule["resources"][0] in _KINDS and "." in rule["apiGroups"][0]
    )


def make_certificate(folder: Path) -> str:
    folder.mkdir()
    request = "req -x509 -newkey rsa:2048 -nodes -keyout tls.key -out tls.crt -subj /CN=webhook"
    command = ["openssl", *request.split(), "-addext", "subjectAltName=IP:127.0.0.1"]
    subprocess.run(command, cwd=folder, check=True, capture_output=True)
    return base64.b64encode((folder / "tls.crt").read_bytes()).decode()


def _await_webhook(plane: ControlPlane, folder: Path) -> None:
    """Wait until a pod that both operators' webhooks see is no longer refused for a failed call."""
    metadata = {"name": "probe", "labels": {"leaderworkerset.sigs.k8s.io/name": "probe"}}
    pod = {"metadata": metadata, "spec": {"containers": [{"name": "c", "image": "c"}]}}
    for _ in range(UP_SECONDS):
        time.sleep(1)
        said = plane.api.call("POST", "/api/v1/namespaces/default/pods?dryRun=All", pod)[1]
        if "failed calling webhook" not in said.get("message", ""):
            return
    raise AssertionError(
        f"the manager did not come up:\n{(folder / 'manager.log').read_text()[-2000:]}"
    )
