"""The commands that make a new object from a stored one: `autoscale`, `expose` and `--from`.

Upstream: kubectl pkg/cmd/{autoscale,create,expose} (v0.35.4).
"""

import re
from collections.abc import Callable
from typing import Any, Final

from kschedx.changes.deploy.errors import UndecidedError, UnreadableError
from kschedx.changes.deploy.kubectl.flags import KubectlCall
from kschedx.changes.deploy.request import Request
from kschedx.changes.deploy.script_server import ScriptServer
from kschedx.changes.deploy.write_manifests import WriteManifests
from kschedx.changes.verdicts.risk import DoubtCode
from kschedx.model.api.meta import Object
from kschedx.model.api.schema import Value
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.kinds import BY_TYPE, Kind
from kschedx.replay.apiserver.documents import pod_spec_in
from kschedx.replay.apiserver.errors import RefusedError
from kschedx.replay.apiserver.named import Named, kind_in

Derive = Callable[[Object, ScriptServer], Value]
"""A function that returns the new manifest. It raises RefusedError or UndecidedError."""
_SELECTORS: Final = {
    "Deployment": "spec.selector.matchLabels",
    "Pod": "metadata.labels",
    "ReplicaSet": "spec.selector.matchLabels",
    "ReplicationController": "spec.selector",
    "Service": "spec.selector",
}
"""The kinds that can be exposed, each with the labels of its pods."""
_FIELDS: Final = {"cluster-ip": "clusterIP", "session-affinity": "sessionAffinity"}


class CreateFrom(WriteManifests, kw_only=True):
    """Creates one object for each that is selected."""

    derive: Derive
    mode: str = "create"

    def _send_any(self, named: Named, server: ScriptServer, request: Request) -> None:
        if not (isinstance(named.kind, Kind) and named.type):
            raise UndecidedError(f"no {named.kind.name} was read", DoubtCode.NOT_READ)
        for item in self._find(named, named.kind, server):
            manifest = self.derive(item, server)
            kind = kind_in(manifest["apiVersion"], manifest["kind"])
            name = manifest["metadata"]["name"]
            super()._send_any(Named(kind, name, item.namespace, manifest), server, request)


def job_from_cron_job(call: KubectlCall) -> Derive:
    """Read `kubectl create job NAME --from`."""

    def derive(item: Object, server: ScriptServer) -> Value:
        template = server.document(item)["spec"].get("jobTemplate", {})
        labels = value_at(template, "metadata.labels")
        labels = labels or value_at(template, "spec.template.metadata.labels") or {}
        metadata = {"name": call.arguments[0], "labels": labels}
        return _manifest("batch/v1", "Job", metadata, template.get("spec"))

    return derive


def autoscaler(call: KubectlCall) -> Derive:
    """Read `kubectl autoscale`. Its metrics do not matter, as the load is not simulated."""
    lowest = call.number("min", -1)
    highest = call.number("max", -1)
    if highest < max(lowest, 1):
        raise UnreadableError("kubectl autoscale needs --max with at least 1 and at least --min")

    def derive(item: Object, server: ScriptServer) -> Value:
        if not isinstance(item, Scalable):
            raise RefusedError(f"{ObjectName.of(item)} cannot be scaled")
        kind = BY_TYPE[type(item)]
        target = {"apiVersion": kind.api_version, "kind": kind.kind, "name": item.name}
        spec = {"scaleTargetRef": target, "minReplicas": max(lowest, 1), "maxReplicas": highest}
        metadata = {"name": call.text("name", item.name)}
        return _manifest("autoscaling/v2", "HorizontalPodAutoscaler", metadata, spec)

    return derive


def service(call: KubectlCall) -> Derive:
    """Read `kubectl expose`."""

    def derive(item: Object, server: ScriptServer) -> Value:
        document = server.document(item)
        name = ObjectName.of(item)
        if name.kind not in _SELECTORS:
            raise RefusedError(f"{name} cannot be exposed")
        selector = _pairs(call.text("selector")) or value_at(document, _SELECTORS[name.kind])
        if not selector or value_at(document, "spec.selector.matchExpressions"):
            raise RefusedError(f"{name} has no selector that a Service can use", "add --selector")
        ports = _ports(call, document)
        if not (ports or call.text("cluster-ip") == "None"):
            if not server.is_whole(item):
                raise UndecidedError(f"the ports of {name} were not read", DoubtCode.NOT_READ)
            raise RefusedError(f"{name} has no port", "add --port")
        spec = {"selector": selector, "ports": ports, "type": call.text("type", "ClusterIP")}
        spec |= {field: call.text(flag) for flag, field in _FIELDS.items() if flag in call.flags}
        spec |= {"externalIPs": [call.text("external-ip")]} if "external-ip" in call.flags else {}
        labels = _pairs(call.text("labels")) or dict(item.labels)
        return _manifest(
            "v1", "Service", {"name": call.text("name", item.name), "labels": labels}, spec
        )

    return derive


def _ports(call: KubectlCall, document: Value) -> list[Value]:
    containers = (pod_spec_in(document) or {}).get("containers") or ()
    stated = [port for each in containers for port in each.get("ports") or ()]
    stated += value_at(document, "spec.ports") or ()
    numbers = [port.get("containerPort") or port.get("port") for port in stated]
    numbers = [call.number("port", 0)] if "port" in call.flags else list(dict.fromkeys(numbers))
    target: Any = call.text("target-port")
    target = int(target) if re.fullmatch("[0-9]{1,10}", target) else target
    return [
        {
            "name": f"port-{place}" if numbers[1:] else "",
            "port": number,
            "protocol": call.text("protocol", "TCP"),
            "targetPort": target or number,
        }
        for place, number in enumerate(numbers, 1)
    ]


def _pairs(text: str) -> dict[str, str]:
    return dict(part.partition("=")[::2] for part in text.split(",") if part)


def _manifest(version: str, kind: str, metadata: Value, spec: Any) -> Value:
    return {"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec}
