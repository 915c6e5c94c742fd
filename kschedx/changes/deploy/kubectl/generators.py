"""Builds the manifest that `kubectl create KIND NAME` makes from its flags.

For example, `kubectl create deployment web --image=nginx` in a script has to be simulated like an
apply of the Deployment that kubectl generates. Of a Secret or a ConfigMap, only the name and the
keys are built, and never the values.

Upstream: kubectl pkg/cmd/create (v0.35.4).
"""

import json
from collections.abc import Callable, Mapping
from typing import Final

from kschedx.base.addresses import HIDDEN, hide_in_addresses
from kschedx.base.lazy_regex import lazy_compile
from kschedx.changes.deploy.errors import UnreadableError
from kschedx.changes.deploy.kubectl.edits import amounts_in
from kschedx.changes.deploy.kubectl.flags import STRICTLY_PARSED_VERBS, KubectlCall
from kschedx.changes.deploy.selection import kind_named
from kschedx.changes.deploy.shell import PipedManifest
from kschedx.model.api.facts import ManifestGap, ObjectFacts
from kschedx.model.api.schema import Value
from kschedx.model.api.selectors import IN, parse_selector_text
from kschedx.model.snapshot.kinds import parse_kind
from kschedx.replay.apiserver.objects.named import OtherKind, RequestedObject

_NUMBER: Final = lazy_compile(r"-?[0-9]{1,10}")


_SERVICE_TYPES: Final = frozendict() | {
    name.lower(): name for name in ("ClusterIP", "ExternalName", "LoadBalancer", "NodePort")
}
"""Each type of Service, by the word for it in `kubectl create service`."""
_KEYS_OF_SECRETS: Final = frozendict() | {
    "tls": ("tls.crt", "tls.key"),
    "docker-registry": (".dockerconfigjson",),
}
"""The keys that kubectl gives a Secret, by the type in `kubectl create secret TYPE`."""


def generate_object(call: KubectlCall) -> RequestedObject:
    """Return the object that a command such as `create priorityclass` creates, with its manifest.

    Raises UsageError.
    """
    # Of a verb that is not parsed strictly, such as `create secret`, only some flags are read.
    if call.verb not in STRICTLY_PARSED_VERBS:
        return _partial_object(call)
    if call.verb == "create service":
        return _service(call)
    name = call.arguments[0] if call.arguments else ""
    # With --image, further arguments are the container's command.
    has_extra_arguments = len(call.arguments) > 1 and "image" not in call.flags
    if not name or has_extra_arguments:
        raise UnreadableError(f"{call.name} needs exactly one name")
    subcommand = call.verb.removeprefix("create ")
    kind = parse_kind(subcommand)
    fields = _FIELD_BUILDERS[subcommand](call, name) if subcommand in _FIELD_BUILDERS else {}
    metadata = {"name": name, **fields.pop("metadata", {})}
    manifest = {"apiVersion": kind.api_version, "kind": kind.kind, "metadata": metadata, **fields}
    return RequestedObject(kind, name, manifest=manifest)


def printed_manifest(call: KubectlCall) -> PipedManifest:
    """Return what `kubectl create KIND NAME --dry-run=client -o yaml` prints. Raises UsageError."""
    named = generate_object(call)
    kind = named.kind
    version = f"{kind.group}/v1".lstrip("/") if isinstance(kind, OtherKind) else kind.api_version
    fields = {key: value for key, value in (named.manifest or {}).items() if value != {}}
    metadata = {**fields.get("metadata", {}), "name": named.name}
    if namespace := call.flag_text("namespace"):
        metadata["namespace"] = namespace
    manifest = {"apiVersion": version, "kind": kind.name, **fields, "metadata": metadata}
    return PipedManifest(json.dumps(manifest), named.facts)


def _partial_object(call: KubectlCall) -> RequestedObject:
    """Return an object of which only the name and the keys matter, such as a Secret."""
    kind = kind_named(call.verb.removeprefix("create "))
    arguments = list(call.arguments)
    keys: list[str] = []
    if kind.name == "Secret" and arguments:
        secret_type = arguments.pop(0)  # as in `kubectl create secret tls NAME`
        keys.extend(_KEYS_OF_SECRETS.get(secret_type, ()))
    if not arguments or not arguments[0]:
        raise UnreadableError(f"{call.name} needs a name")
    name = arguments[0]
    if kind.name.endswith("RoleBinding"):
        return RequestedObject(kind, name, manifest=_binding(call, kind.name, name))
    if kind.name == "Ingress":
        return RequestedObject(kind, name, manifest=_ingress(call, name))

    if kind.name == "ConfigMap" and not {"from-file", "from-env-file"} & call.flags.keys():
        literals = (literal.partition("=") for literal in call.flags.get("from-literal", ()))
        whole = {"apiVersion": "v1", "kind": kind.name, "metadata": {"name": name}}
        data = {key: value for key, _, value in literals}
        return RequestedObject(kind, name, manifest=whole | ({"data": data} if data else {}))

    keys.extend(_keys_in_flags(call))
    manifest = {"metadata": {"name": name}, "data": dict.fromkeys(keys, "")}
    facts = ObjectFacts(gap=ManifestGap.VALUES_OF_DATA)
    return RequestedObject(kind, name, manifest=manifest, facts=facts)


def _keys_in_flags(call: KubectlCall) -> list[str]:
    """Return the data keys that the flags give an object. An empty key stands for unknown ones."""
    keys = [literal.partition("=")[0] for literal in call.flags.get("from-literal", ())]
    for source in call.flags.get("from-file", ()):
        key, equals, _ = source.partition("=")
        if equals:  # KEY=PATH
            keys.append(key)
        else:  # the key is the file's name, but the path may also be a folder with unknown files
            keys += [source.rpartition("/")[2], ""]
    if call.flags.get("from-env-file"):
        keys.append("")
    return keys


def _service(call: KubectlCall) -> RequestedObject:
    """Return the Service of `kubectl create service TYPE NAME`, which selects app=NAME."""
    type_word, name = call.arguments if len(call.arguments) == 2 else ("", "")
    if type_word not in _SERVICE_TYPES or not name:
        raise UnreadableError(f"{call.name} needs a type, such as clusterip, and one name")
    port_pairs = ",".join(call.flags.get("tcp", ())).split(",")
    spec = {
        "type": _SERVICE_TYPES[type_word],
        "selector": {"app": name},
        "ports": [_service_port(call, pair) for pair in port_pairs if pair],
        "clusterIP": call.flag_text("clusterip"),
        "externalName": call.flag_text("external-name"),
    }
    manifest = {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": name, "labels": {"app": name}},
        "spec": {key: value for key, value in spec.items() if value},
    }
    return RequestedObject(parse_kind("service"), name, manifest=manifest)


def _service_port(call: KubectlCall, pair: str) -> dict[str, object]:
    """Return the port of a Service for a value of --tcp, such as "80:8080" or "80"."""
    port, _, target_port = pair.partition(":")
    fields: dict[str, object] = {
        "name": pair.replace(":", "-"),
        "port": _int_or_string(port),
        "targetPort": _int_or_string(target_port or port),
        "protocol": "TCP",
    }
    if "node-port" in call.flags:
        fields["nodePort"] = call.flag_number("node-port", 0)
    return fields


def _int_or_string(text: str) -> int | str:
    return int(text) if _NUMBER.fullmatch(text) else text


def _binding(call: KubectlCall, kind: str, name: str) -> Value:
    """Return the manifest of a RoleBinding or ClusterRoleBinding, without users and groups.

    The role matters, because the API server refuses a later change of `roleRef`.
    """
    group = "rbac.authorization.k8s.io"
    role_kind = "Role" if call.flag_text("role") else "ClusterRole"
    role = {"apiGroup": group, "kind": role_kind, "name": _required_flag(call, role_kind.lower())}
    manifest: Value = {"apiVersion": f"{group}/v1", "kind": kind, "metadata": {"name": name}}
    subjects = []
    for account in call.flags.get("serviceaccount", ()):
        namespace, _, account_name = account.partition(":")
        if not (namespace and account_name):
            raise UnreadableError("--serviceaccount must be like NAMESPACE:NAME")
        subjects.append({"kind": "ServiceAccount", "name": account_name, "namespace": namespace})
    return manifest | {"roleRef": role} | ({"subjects": subjects} if subjects else {})


def _ingress(call: KubectlCall, name: str) -> Value:
    """Return the manifest of an Ingress, without its class, its annotations and TLS."""
    spec: Value = {}
    if default_backend := call.flag_text("default-backend"):
        spec["defaultBackend"] = _ingress_backend(default_backend)
    paths_by_host: dict[str, list[Value]] = {}
    for rule in call.flags.get("rule", ()):  # such as "example.com/api*=web:80,tls"
        address, _, target = rule.partition("=")
        host, _, path = address.partition("/")
        paths_by_host.setdefault(host, []).append(
            {
                "path": f"/{path.removesuffix('*')}",
                "pathType": "Prefix" if path.endswith("*") else "Exact",
                "backend": _ingress_backend(target.partition(",")[0]),
            }
        )
    for host, paths in paths_by_host.items():
        spec.setdefault("rules", []).append(
            ({"host": host} if host else {}) | {"http": {"paths": paths}}
        )
    if not spec:
        raise UnreadableError(f"{call.name} needs --rule or --default-backend")
    version = "networking.k8s.io/v1"
    return {"apiVersion": version, "kind": "Ingress", "metadata": {"name": name}, "spec": spec}


def _ingress_backend(text: str) -> Value:
    service, _, port = text.partition(":")
    if not (service and port):
        raise UnreadableError("the backend of an Ingress must be like SERVICE:PORT")
    field = "number" if _NUMBER.fullmatch(port) else "name"
    return {"service": {"name": service, "port": {field: _int_or_string(port)}}}


def _required_flag(call: KubectlCall, flag: str) -> str:
    if not call.flag_text(flag):
        raise UnreadableError(f"{call.name} needs --{flag}")
    return call.flag_text(flag)


def _deployment(call: KubectlCall, name: str) -> Value:
    _required_flag(call, "image")
    images = ",".join(call.flags["image"]).split(",")
    labels = {"app": name}
    containers = [{"name": _container_name(image), "image": image} for image in images]
    if (port := call.flag_number("port", -1)) >= 0:
        containers[0] |= {"ports": [{"containerPort": port}]}  # type: ignore[dict-item]
    spec = {
        "replicas": call.flag_number("replicas", 1),
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": {"containers": containers}},
    }
    return {"metadata": {"labels": labels}, "spec": spec}


def _container_name(image: str) -> str:
    """Return the name that kubectl gives a container: its image without registry, path and tag."""
    without_credentials = hide_in_addresses(image).removeprefix(f"{HIDDEN}@")
    name = without_credentials.rpartition("/")[2].partition("@")[0].partition(":")[0]
    return name.replace("_", "-").replace(".", "-")


def _job(call: KubectlCall, name: str) -> Value:
    if "from" in call.flags:
        return {}  # the spec comes from the CronJob that --from names
    containers = [{"name": name, "image": _required_flag(call, "image")}]
    return {"spec": {"template": {"spec": {"containers": containers, "restartPolicy": "Never"}}}}


def _cron_job(call: KubectlCall, name: str) -> Value:
    job = _job(call, name)
    job["spec"]["template"]["spec"]["restartPolicy"] = call.flag_text("restart", "OnFailure")
    return {"spec": {"schedule": _required_flag(call, "schedule"), "jobTemplate": job}}


def _budget(call: KubectlCall, name: str) -> Value:
    requirements = parse_selector_text(_required_flag(call, "selector")).requirements or ()
    # A requirement for exactly one value goes into matchLabels, and the rest into matchExpressions.
    match_labels = {
        rule.key: min(rule.values)
        for rule in requirements
        if rule.operator == IN and len(rule.values) == 1
    }
    match_expressions = [
        {"key": rule.key, "operator": rule.operator, "values": sorted(rule.values)}
        for rule in requirements
        if rule.values != {match_labels.get(rule.key)}
    ]
    flag_by_field = {"minAvailable": "min-available", "maxUnavailable": "max-unavailable"}
    counts = {}
    for field, flag in flag_by_field.items():
        if text := call.flag_text(flag):
            counts[field] = _int_or_string(text)
    if len(counts) != 1:
        raise UnreadableError("a budget needs either --min-available or --max-unavailable")
    selector = {"matchLabels": match_labels, "matchExpressions": match_expressions}
    return {"spec": {"selector": selector, **counts}}


def _priority_class(call: KubectlCall, name: str) -> Value:
    policy = call.flag_text("preemption-policy", "PreemptLowerPriority")
    if policy not in ("PreemptLowerPriority", "Never"):
        raise UnreadableError("--preemption-policy must be PreemptLowerPriority or Never")
    is_default = call.is_set("global-default")
    return {
        "value": call.flag_number("value", 0),
        "globalDefault": is_default,
        "preemptionPolicy": policy,
    }


def _quota(call: KubectlCall, name: str) -> Value:
    scopes = list(filter(None, call.flag_text("scopes").split(",")))
    return {"spec": {"hard": amounts_in(call, "hard"), "scopes": scopes}}


_FIELD_BUILDERS: Final[Mapping[str, Callable[[KubectlCall, str], Value]]] = frozendict() | {
    "cronjob": _cron_job,
    "deployment": _deployment,
    "job": _job,
    "poddisruptionbudget": _budget,
    "priorityclass": _priority_class,
    "quota": _quota,
}
"""By subcommand of `kubectl create`, the function that builds the fields of the manifest.

A kind without an entry, such as Namespace, has nothing but its name.
"""
