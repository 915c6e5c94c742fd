"""Compare kschedx's Pod Security with a real API server's, on generated pods.

    python -m tests.judges.live.compare_pod_security BINARIES 2000 my-seed [RECORDS.jsonl.gz]

Each pod is created as a dry run in a namespace with a random level and version. The verdict and the
list of violations must be the same. A pod that only lacks fields must be accepted once it has the
patch of kschedx's fix. With a file as the last argument, the cases are recorded there.
"""

from __future__ import annotations

import argparse
import gzip
import json
import random
import re
import sys
import tempfile
from collections import Counter
from pathlib import Path
from typing import Any

from kschedx.model.api.json_patch import patched_document
from tests.conformance.pod_security import fix_patch, verdict
from tests.judges.live.control_plane import Api, ControlPlane

Raw = dict[str, Any]
ENFORCE = "pod-security.kubernetes.io/enforce"
MINORS = (0, 7, 8, 18, 19, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30, 31, 32, 33, 34, 35, 36, 37, 99)
VERSIONS = ("", "latest") * 6 + tuple(f"v1.{minor}" for minor in MINORS)
PROFILES = (
    {"type": "RuntimeDefault"},
    {"type": "Unconfined"},
    {"type": "Localhost", "localhostProfile": "own"},
)
CAPABILITIES = ("NET_BIND_SERVICE", "CHOWN", "SETUID", "NET_RAW", "NET_ADMIN", "ALL", "all", "KILL")
SYSCTLS = """kernel.shm_rmid_forced net.ipv4.ip_local_port_range net.ipv4.tcp_syncookies
    kernel.msgmax
    net.ipv4.ping_group_range net.ipv4.ip_unprivileged_port_start net.ipv4.ip_local_reserved_ports
    net.ipv4.tcp_keepalive_time net.ipv4.tcp_fin_timeout net.ipv4.tcp_keepalive_intvl
    net.ipv4.tcp_rmem
    net.ipv4.tcp_keepalive_probes net.ipv4.tcp_wmem net.ipv4.tcp_slow_start_after_idle
    net.ipv4.tcp_notsent_lowat net.core.somaxconn net/ipv4/tcp_syncookies"""
SELINUX = (
    *({"type": f"container{kind}_t"} for kind in ("", "_init", "_kvm", "_engine")),
    *(
        {"type": "spc_t"},
        {"user": "system_u"},
        {"role": "system_r"},
        {"level": "s0:c1"},
        {"type": ""},
    ),
)
VOLUMES = (
    *({}, {"emptyDir": {}}, {"configMap": {"name": "c"}}, {"secret": {"secretName": "s"}}),
    *({"hostPath": {"path": "/var"}}, {"nfs": {"server": "nfs", "path": "/"}}),
    *({"persistentVolumeClaim": {"claimName": "c"}}, {"csi": {"driver": "csi.example.com"}}),
    *({"projected": {"sources": []}}, {"downwardAPI": {}}, {"cephfs": {"monitors": ["m"]}}),
    *({"gcePersistentDisk": {"pdName": "d"}}, {"hostPath": None, "emptyDir": {}}),
    {"flexVolume": {"driver": "example.com/flex"}},
)


class Draw(random.Random):
    """Draws a pod.

    Most begin as one that every level allows, so that single violations are common.
    """

    def some(self, share: float, **options: tuple[Any, ...]) -> Raw:
        return {
            key: self.choice(values) for key, values in options.items() if self.random() < share
        }

    def shared_context(self, rate: float) -> Raw:
        return self.some(
            rate,
            runAsNonRoot=(True, False, None),
            runAsUser=(0, 10, 1000),
            seccompProfile=PROFILES,
            appArmorProfile=PROFILES,
            seLinuxOptions=SELINUX,
        )

    def container(self, name: str, rate: float, context: Raw) -> Raw:
        handlers = tuple(
            {kind: {"port": 80, "host": host}}
            for kind in ("httpGet", "tcpSocket")
            for host in ("", "db.example.com")
        )
        lists = tuple(self.sample(CAPABILITIES, self.randint(0, 2)) for _ in range(2))
        container_context = self.some(
            rate,
            privileged=(True, False),
            allowPrivilegeEscalation=(True, False, None),
            procMount=("Default", "Unmasked"),
            capabilities=(
                {},
                {"add": lists[0]},
                {"drop": lists[1]},
                {"drop": ["ALL"], "add": lists[0]},
            ),
        )
        context = context | self.shared_context(rate) | container_context
        port = self.randint(1000, 60000)
        fields = self.some(
            rate, ports=([{"containerPort": port}], [{"containerPort": port, "hostPort": port}])
        )
        if name != "init":
            hooks = tuple(
                {when: handler} for when in ("postStart", "preStop") for handler in handlers
            )
            probes = dict.fromkeys(("livenessProbe", "readinessProbe", "startupProbe"), handlers)
            fields |= self.some(rate / 2, lifecycle=hooks, **probes)
        return {
            "name": name,
            "image": "app",
            **fields,
            **({"securityContext": context} if context else {}),
        }

    def pod(self) -> Raw:
        rate, kept = self.choice((0, 0.03, 0.06, 0.12, 0.3)), self.choice((0, 0.7, 1, 1))
        windows = self.random() < 0.08
        inherited = {"runAsNonRoot": (True,), "seccompProfile": PROFILES[:1]}
        of_container = {"allowPrivilegeEscalation": (False,), "capabilities": ({"drop": ["ALL"]},)}
        if windows:
            inherited, of_container, rate = {"runAsNonRoot": (True,)}, {}, rate / 4
        if self.random() < 0.3:
            inherited, of_container = {}, of_container | inherited
        names = ["web", *self.sample(("side", "init"), self.randint(0, 2))]
        containers = {
            name: self.container(name, rate, self.some(kept, **of_container)) for name in names
        }
        sysctls = [{"name": name, "value": "1"} for name in self.sample(SYSCTLS.split(), 1)]
        volumes = [{"name": f"v{n}", **source} for n, source in enumerate(self.sample(VOLUMES, 2))]
        context = self.some(kept, **inherited) | self.shared_context(rate)
        flags = dict.fromkeys(("hostNetwork", "hostPID", "hostIPC"), (True, False))
        spec = {
            "securityContext": context | self.some(rate * 2, sysctls=(sysctls,)),
            "initContainers": [containers.pop("init")] if "init" in containers else [],
            "containers": list(containers.values()),
            **self.some(rate, **flags),
            **self.some(rate * 2, volumes=(volumes,), hostUsers=(False, False, True)),
            **({"os": {"name": "windows"}} if windows else {}),
        }
        if windows and self.random() < 0.3:
            spec["securityContext"]["windowsOptions"] = {"hostProcess": True}
            spec["hostNetwork"] = True
        profiles = ("unconfined", "runtime/default", "localhost/own")
        keys = (
            "container.apparmor.security.beta.kubernetes.io/web",
            "container.seccomp.security.alpha.kubernetes.io/web",
            "container.seccomp.security.alpha.kubernetes.io/absent",
            "seccomp.security.alpha.kubernetes.io/pod",
        )
        annotations = self.some(rate, **dict.fromkeys(keys, profiles))
        metadata = {"name": "pod", "annotations": annotations}
        return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}

    def labels(self) -> Raw:
        level = self.choice(("baseline",) * 4 + ("restricted",) * 6 + ("privileged",))
        version = self.choice(VERSIONS)
        return {ENFORCE: level} | ({f"{ENFORCE}-version": version} if version else {})


def real_verdict(api: Api, labels: Raw, pod: Raw) -> list[str] | None:
    """Return the violations that the API server lists; None if the pod is invalid."""
    name = "-".join(labels.values()).replace(".", "-")
    if api.call("GET", f"/api/v1/namespaces/{name}")[0] == 404:
        api.create("/api/v1/namespaces", {"metadata": {"name": name, "labels": labels}})
    status, said = api.call("POST", f"/api/v1/namespaces/{name}/pods?dryRun=All", pod)
    if status != 403:
        return [] if status == 201 else None
    listed = re.sub(r'.*?violates PodSecurity "[^"]*": ', "", said["message"])
    # The server's word is in the plural for several profiles.
    return re.sub(r" \(.*?\)(?=, |$)", "", listed).replace("profiles", "profile").split(", ")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binaries", type=Path)
    parser.add_argument("count", type=int)
    parser.add_argument("seed")
    parser.add_argument("records", type=Path, nargs="?")
    given = parser.parse_args()
    draw, cases, seen = Draw(given.seed), list[Raw](), Counter[str]()
    options = ["--allow-privileged=true"]
    with (
        tempfile.TemporaryDirectory() as folder,
        ControlPlane(
            given.binaries, Path(folder), scheduler=False, server_options=options
        ) as plane,
    ):
        version = plane.api.call("GET", "/version")[1]["gitVersion"]
        while len(cases) < given.count:
            case: Raw = {"version": version, "labels": draw.labels(), "pod": draw.pod()}
            real = real_verdict(plane.api, case["labels"], case["pod"])
            if real is None:
                continue
            cases.append(case | {"violations": real})
            seen.update(real or ["allowed"])
            if (ours := verdict(case)) != real:
                seen["DIFFERENT"] += 1
                sys.stdout.write(json.dumps(cases[-1] | {"kschedx": ours}) + "\n")
            elif patch := fix_patch(case):
                after = real_verdict(
                    plane.api, case["labels"], patched_document(case["pod"], patch)
                )
                seen["fixed" if after == [] else "NOT FIXED"] += 1
                if after != []:
                    sys.stdout.write(json.dumps(cases[-1] | {"after the fix": after}) + "\n")
    if given.records:
        lines = (json.dumps(case, separators=(",", ":")) + "\n" for case in cases)
        given.records.write_bytes(gzip.compress("".join(lines).encode(), mtime=0))
    sys.stdout.write(f"{len(cases)} pods on {version}: {dict(seen.most_common())}\n")
    return int(bool(seen["DIFFERENT"] or seen["NOT FIXED"]))


if __name__ == "__main__":
    raise SystemExit(main())
