"""A control plane with one whole operator, in a network namespace that has only loopback."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import time
from pathlib import Path
from typing import Final

from tests.judges.live.control_plane import UP_SECONDS, ControlPlane, Raw, free_port
from tests.judges.workloads.managers import documents_in, make_certificate

_CRDS: Final = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
_INSIDE: Final = "KSCHEDX_ONLY_LOOPBACK"
PATIENCE_SECONDS: Final = 90
"""How long Zalando's operator waits for a pod. As it is shipped, that is 10 minutes."""
SYNC_SECONDS: Final = 30
"""How often it looks at a resource again. As it is shipped, that is every 30 minutes."""
_ZALANDO: Final = {
    "pod_label_wait_timeout": f"{PATIENCE_SECONDS}s",
    "pod_deletion_wait_timeout": f"{PATIENCE_SECONDS}s",  # it can miss the event of a deletion
    "resource_check_timeout": f"{PATIENCE_SECONDS}s",  # for the pods of a new database
    "resync_period": f"{SYNC_SECONDS}s",
    "repair_period": f"{SYNC_SECONDS}s",
    "workers": "64",  # a resource that waits blocks its worker
    "enable_database_access": "false",
}


def is_cut_off() -> bool:
    return _INSIDE in os.environ


def leave_the_network() -> None:
    """Start this program anew in a network namespace of its own.

    The operators listen on all addresses, and call their pods on fixed ports.
    """
    if not is_cut_off():
        command = ["unshare", "--map-root-user", "--net", "--mount", sys.executable]
        command += sys.orig_argv[1:]
        os.execvpe(command[0], command, {**os.environ, _INSIDE: "1"})
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


def use_hosts(file: Path) -> None:
    """Let the programs in this namespace, and no others, look up names in the file."""
    assert is_cut_off()
    subprocess.run(["mount", "--bind", file, "/etc/hosts"], check=True)


class OperatedPlane(ControlPlane):
    """Runs the operator that build.sh has built in `home`, with its CRDs and webhooks."""

    def __init__(self, binaries: Path, folder: Path, home: Path) -> None:
        options = ("--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none")
        super().__init__(binaries, folder, controllers=True, server_options=options)
        self._home, self._module = home, home / "module"

    def _start(self) -> None:
        super()._start()
        for path in (
            *self._module.glob("config/crd/bases/*.yaml"),
            *self._module.glob("manifests/postgres*.crd.yaml"),
            *self._module.glob("config/crds/v1/all-crds.yaml"),
        ):
            for definition in documents_in(path):
                self._add_kind(definition)
        install = {
            "zalando": self._zalando,
            "cloudnative-pg": self._cloudnative_pg,
            "eck": self._eck,
        }
        options, more = install.get(self._home.name, lambda: (["--metrics-bind-address=0"], {}))()
        environment = {"KUBECONFIG": str(self.kubeconfig), "OPERATOR_NAMESPACE": "default", **more}
        with (self._folder / "manager.log").open("wb") as log:
            command = [self._home / "manager", *options]
            self._processes.append(
                subprocess.Popen(command, env=environment, cwd=self._folder, stdout=log, stderr=log)
            )

    def _add_kind(self, definition: Raw) -> None:
        """Create a CRD and wait for its discovery, without which an operator exits."""
        spec = self.api.create(_CRDS, definition)["spec"]
        path = f"/apis/{spec['group']}/{spec['versions'][0]['name']}"
        for _ in range(UP_SECONDS * 2):
            time.sleep(0.5)
            if f'"{spec["names"]["kind"]}"' in json.dumps(self.api.call("GET", path)):
                break

    def _zalando(self) -> tuple[list[str], Raw]:
        settings = next(documents_in(self._module / "manifests/configmap.yaml"))
        settings["data"] |= _ZALANDO
        self.api.create("/api/v1/namespaces/default/configmaps", settings)
        options = ["-outofcluster", f"-kubeconfig={self.kubeconfig}", "-noteamsapi"]
        name = f"default/{settings['metadata']['name']}"
        return [*options, "-kubeqps=200", "-kubeburst=400"], {"CONFIG_MAP_NAME": name}

    def _add_webhooks(self) -> tuple[int, Path]:
        """Register the operator's webhooks.

        Return their port, and the folder of the certificate.
        """
        port, folder = free_port(), self._folder / "webhook"
        trust = make_certificate(folder)
        for item in documents_in(self._module / "config/webhook/manifests.yaml"):
            for hook in item["webhooks"]:
                url = f"https://127.0.0.1:{port}{hook['clientConfig']['service']['path']}"
                hook |= {"clientConfig": {"url": url, "caBundle": trust}, "failurePolicy": "Fail"}
            self.api.create(f"/apis/{item['apiVersion']}/{item['kind'].lower()}s", item)
        return port, folder

    def _eck(self) -> tuple[list[str], Raw]:
        port, folder = self._add_webhooks()
        return [
            *("manager", "--enable-leader-election=false", "--disable-telemetry"),
            *("--enable-webhook", "--manage-webhook-certs=false"),
            *(f"--webhook-port={port}", f"--webhook-cert-dir={folder}"),
            *("--max-concurrent-reconciles=12", "--kube-client-qps=200"),
            "--elasticsearch-observation-interval=3s",
        ], {}

    def _cloudnative_pg(self) -> tuple[list[str], Raw]:
        port, folder = self._add_webhooks()
        for end in ("crt", "key"):
            (folder / f"tls.{end}").rename(folder / f"apiserver.{end}")
        (self._folder / "operator").mkdir()
        for architecture in ("amd64", "arm64"):  # it hashes the programs that it gives to the pods
            (self._folder / f"operator/manager_{architecture}").touch()
        options = ["controller", f"--webhook-port={port}", "--metrics-bind-address=0"]
        return options, {"WEBHOOK_CERT_DIR": str(folder)}

    def create(self, item: Raw) -> None:
        """Create an object. A webhook needs time to come up, and so does a CRD that has changed."""
        for _ in range(UP_SECONDS):
            status, said = self.api.call("POST", path_of(item), item)
            if status != 503 and "failed calling webhook" not in json.dumps(said):
                break
            time.sleep(1)
        assert status < 300, (item, said)
        if item["kind"] == "Node":
            self.change(item, {"spec": {"taints": item.get("spec", {}).get("taints")}})

    def change(self, item: Raw, patch: Raw) -> None:
        path = f"{path_of(item)}/{item['metadata']['name']}"
        status, said = self.api.call("PATCH", path, patch, "application/merge-patch+json")
        assert status < 300, (patch, said)


def path_of(item: Raw) -> str:
    """Return the path of the collection that has such objects."""
    version, kind = item["apiVersion"], item["kind"].lower()
    namespace = item["metadata"].get("namespace", "")
    base = f"/apis/{version}" if "/" in version else f"/api/{version}"
    plural = f"{kind}es" if kind.endswith(("s", "ch")) else f"{kind}s"
    return f"{base}{namespace and '/namespaces/'}{namespace}/{plural}"
