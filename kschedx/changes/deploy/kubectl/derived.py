"""The kubectl commands that build a new object from an existing one.

`kubectl expose deploy/web` builds a Service, `kubectl autoscale` a HorizontalPodAutoscaler, and
`kubectl create job --from` a Job. The existing object is only known when a simulation gets to the
command. So each function here parses the flags, and returns a `Derive` function that builds the
manifest later.

Upstream: kubectl pkg/cmd/{autoscale,create,expose} (v0.35.4).
"""

import re
from collections.abc import Callable, Iterator
from typing import Any, Final

from kschedx.base.nested_values import value_at
from kschedx.changes.deploy.errors import UndecidedError, UnreadableError
from kschedx.changes.deploy.kubectl.flags import KubectlCall
from kschedx.changes.deploy.request import Request
from kschedx.changes.deploy.script_server import ScriptServer
from kschedx.changes.deploy.write_manifests import WriteManifests
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import DoubtCode
from kschedx.model.api.meta import Object
from kschedx.model.api.schema import Value
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.kinds import BY_TYPE, Kind
from kschedx.replay.apiserver.errors import Objection, RefusedError
from kschedx.replay.apiserver.method import Verb
from kschedx.replay.apiserver.objects.documents import pod_spec_in
from kschedx.replay.apiserver.objects.named import RequestedObject, kind_of_manifest
from kschedx.replay.apiserver.objects.version import Knowledge

Derive = Callable[[Object, ScriptServer], Value]
"""A function that returns the new manifest for an existing object.

It raises RefusedError if kubectl would fail, and UndecidedError if the input lacks what it needs.
"""
_SELECTOR_PATH_BY_KIND: Final = frozendict() | {
    "Deployment": "spec.selector.matchLabels",
    "Pod": "metadata.labels",
    "ReplicaSet": "spec.selector.matchLabels",
    "ReplicationController": "spec.selector",
    "Service": "spec.selector",
}
"""The kinds that can be exposed, each with the path of the labels that select its pods."""
_SERVICE_FIELD_BY_FLAG: Final = frozendict() | {
    "cluster-ip": "clusterIP",
    "session-affinity": "sessionAffinity",
}
"""The flags of `kubectl expose` that are copied into a field of the Service's spec."""


class CreateFrom(WriteManifests, kw_only=True):
    """A command that creates one new object for each existing object that it selects."""

    derive: Derive
    kubectl_verb: Verb = Verb.CREATE

    def _send_object(self, named: RequestedObject, server: ScriptServer, request: Request) -> None:
        # `named.type` is None for a kind that snapshots do not hold.
        if not (isinstance(named.kind, Kind) and named.type):
            raise UndecidedError(
                f"no {named.kind.name} was read",
                DoubtCode.NOT_READ,
                subject=Uncertainty.UNREAD_KIND.of(named.kind.name),
            )
        for item in self._find(named, named.kind, server):
            manifest = self.derive(item, server)
            kind = kind_of_manifest(manifest["apiVersion"], manifest["kind"])
            name = manifest["metadata"]["name"]
            super()._send_object(
                RequestedObject(kind, name, item.namespace, manifest), server, request
            )


def job_from_cron_job(call: KubectlCall) -> Derive:
    """Return the function that builds the Job of `kubectl create job NAME --from=cronjob/...`."""

    def derive(item: Object, server: ScriptServer) -> Value:
        template = server.document(item)["spec"].get("jobTemplate", {})
        labels = value_at(template, "metadata.labels")
        labels = labels or value_at(template, "spec.template.metadata.labels") or {}
        metadata = {"name": call.arguments[0], "labels": labels}
        return _manifest("batch/v1", "Job", metadata, template.get("spec"))

    return derive


def parse_autoscale(call: KubectlCall) -> Derive:
    """Return the function that builds the HorizontalPodAutoscaler of `kubectl autoscale`."""
    min_replicas = call.flag_number("min", -1)
    max_replicas = call.flag_number("max", -1)
    if max_replicas < max(min_replicas, 1):
        raise UnreadableError("kubectl autoscale needs --max with at least 1 and at least --min")
    metrics = list(_metrics_of(call))

    def derive(item: Object, server: ScriptServer) -> Value:
        if not isinstance(item, Scalable):
            raise RefusedError(
                f"{ObjectName.of(item)} cannot be scaled",
                subject=Objection.WRONG_KIND.of(ObjectName.of(item)),
            )
        kind = BY_TYPE[type(item)]
        target = {"apiVersion": kind.api_version, "kind": kind.kind, "name": item.name}
        spec = {
            "scaleTargetRef": target,
            "minReplicas": max(min_replicas, 1),
            "maxReplicas": max_replicas,
            **({"metrics": metrics} if metrics else {}),
        }
        metadata = {"name": call.flag_text("name", item.name)}
        return _manifest("autoscaling/v2", "HorizontalPodAutoscaler", metadata, spec)

    return derive


def _metrics_of(call: KubectlCall) -> Iterator[Value]:
    """Yield the metrics that the flags of `kubectl autoscale` ask for, as in `--cpu=70%`."""
    percent = call.flag_number("cpu-percent", -1)
    cpu = call.flag_text("cpu", f"{percent}%" if percent > 0 else "")
    for name, text, default_unit in (("cpu", cpu, "m"), ("memory", call.flag_text("memory"), "Mi")):
        if not text:
            continue
        number = text.removesuffix("%")
        target: Value
        if number == text:
            amount = text + default_unit if text.isdecimal() else text
            target = {"type": "AverageValue", "averageValue": amount}
        elif number.isdecimal():
            target = {"type": "Utilization", "averageUtilization": int(number)}
        else:
            raise UnreadableError(f"--{name} must be a whole percentage or a quantity")
        yield {"type": "Resource", "resource": {"name": name, "target": target}}


def parse_expose(call: KubectlCall) -> Derive:
    """Return the function that builds the Service of `kubectl expose`."""

    def derive(item: Object, server: ScriptServer) -> Value:
        document = server.document(item)
        name = ObjectName.of(item)
        if name.kind not in _SELECTOR_PATH_BY_KIND:
            raise RefusedError(f"{name} cannot be exposed", subject=Objection.WRONG_KIND.of(name))
        selector = _parse_labels(call.flag_text("selector")) or value_at(
            document, _SELECTOR_PATH_BY_KIND[name.kind]
        )
        if not selector or value_at(document, "spec.selector.matchExpressions"):
            raise RefusedError(
                f"{name} has no selector that a Service can use",
                "add --selector",
                subject=Objection.NO_SELECTOR.of(name),
            )
        ports = _service_ports(call, document)
        is_headless = call.flag_text("cluster-ip") == "None"
        if not ports and not is_headless:
            # A snapshot file omits fields that may have ports.
            if server.known_fields_of(item) is not Knowledge.WHOLE:
                raise UndecidedError(
                    f"the ports of {name} were not read",
                    DoubtCode.NOT_READ,
                    subject=Uncertainty.UNREAD_FIELD.of(name, "ports"),
                )
            raise RefusedError(
                f"{name} has no port", "add --port", subject=Objection.NO_PORT.of(name)
            )
        spec = {"selector": selector, "ports": ports, "type": call.flag_text("type", "ClusterIP")}
        spec |= {
            field: call.flag_text(flag)
            for flag, field in _SERVICE_FIELD_BY_FLAG.items()
            if flag in call.flags
        }
        if "external-ip" in call.flags:
            spec["externalIPs"] = [call.flag_text("external-ip")]
        labels = _parse_labels(call.flag_text("labels")) or dict(item.labels)
        metadata = {"name": call.flag_text("name", item.name), "labels": labels}
        return _manifest("v1", "Service", metadata, spec)

    return derive


def _service_ports(call: KubectlCall, document: Value) -> list[Value]:
    """Return the ports of the new Service: that of --port, or else all of the exposed object."""
    containers = (pod_spec_in(document) or {}).get("containers") or ()
    declared = [port for container in containers for port in container.get("ports") or ()]
    declared += value_at(document, "spec.ports") or ()  # if the exposed object is a Service
    numbers = [port.get("containerPort") or port.get("port") for port in declared]
    numbers = (
        [call.flag_number("port", 0)] if "port" in call.flags else list(dict.fromkeys(numbers))
    )
    target_port: Any = call.flag_text("target-port")  # a number, or the name of a container's port
    if re.fullmatch("[0-9]{1,10}", target_port):
        target_port = int(target_port)
    return [
        {
            # Ports need names only if there are several.
            "name": f"port-{position}" if len(numbers) > 1 else "",
            "port": number,
            "protocol": call.flag_text("protocol", "TCP"),
            "targetPort": target_port or number,
        }
        for position, number in enumerate(numbers, 1)
    ]


def _parse_labels(text: str) -> dict[str, str]:
    """Parse labels such as "app=web,tier=front"."""
    labels = {}
    for part in filter(None, text.split(",")):
        key, _, value = part.partition("=")
        labels[key] = value
    return labels


def _manifest(version: str, kind: str, metadata: Value, spec: Any) -> Value:
    return {"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec}
