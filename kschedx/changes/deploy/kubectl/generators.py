"""The manifests that `kubectl create KIND NAME` makes from its flags.

Upstream: kubectl pkg/cmd/create (v0.35.4).
"""

from collections.abc import Callable, Mapping
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.changes.deploy.errors import UnreadableError
from kschedx.changes.deploy.kubectl.edits import amounts_in
from kschedx.changes.deploy.kubectl.flags import VERBS, KubectlCall
from kschedx.changes.deploy.selection import kind_named
from kschedx.changes.deploy.write_manifests import IS_PARTIAL
from kschedx.model.api.schema import Value
from kschedx.model.api.selectors import IN, parse_selector_text
from kschedx.model.snapshot.kinds import parse_kind
from kschedx.replay.apiserver.named import Named, OtherKind

_NUMBER: Final = lazy_compile(r"-?[0-9]{1,10}")


_SERVICE_TYPES: Final = {
    name.lower(): name for name in ("ClusterIP", "ExternalName", "LoadBalancer", "NodePort")
}
_KEYS_OF_SECRETS: Final = {"tls": ("tls.crt", "tls.key"), "docker-registry": (".dockerconfigjson",)}


def generated(call: KubectlCall) -> Named:
    """Return the object of a command such as `create priorityclass`. Raises UsageError."""
    if call.verb not in VERBS:
        return _unread_object(call)
    if call.verb == "create service":
        return _service(call)
    if (
        not call.arguments
        or not call.arguments[0]
        or (call.arguments[1:] and "image" not in call.flags)
    ):
        raise UnreadableError(f"{call.name} needs exactly one name")
    word = call.verb.removeprefix("create ")
    name = call.arguments[0]
    kind = parse_kind(word)
    fields = _FIELDS[word](call, name) if word in _FIELDS else {}
    metadata = {"name": name, **fields.pop("metadata", {})}
    manifest = {"apiVersion": kind.api_version, "kind": kind.kind, "metadata": metadata, **fields}
    return Named(kind, name, manifest=manifest)


def printed_manifest(call: KubectlCall) -> Value:
    """Return the object that such a command prints with --dry-run. Raises UsageError."""
    named = generated(call)
    kind = named.kind
    version = f"{kind.group}/v1".lstrip("/") if isinstance(kind, OtherKind) else kind.api_version
    fields = {key: value for key, value in (named.manifest or {}).items() if value != {}}
    metadata = {**fields.get("metadata", {}), "name": named.name}
    if namespace := call.text("namespace"):
        metadata["namespace"] = namespace
    return {"apiVersion": version, "kind": kind.name, **fields, "metadata": metadata}


def _unread_object(call: KubectlCall) -> Named:
    """Return an object of which only the name and the keys matter, such as a Secret."""
    kind = kind_named(call.verb.removeprefix("create "))
    words = list(call.arguments)
    keys = list(_KEYS_OF_SECRETS.get(words.pop(0), ())) if kind.name == "Secret" and words else []
    if not words or not words[0]:
        raise UnreadableError(f"{call.name} needs a name")
    if kind.name.endswith("RoleBinding"):
        return Named(kind, words[0], manifest=_binding(call, kind.name, words[0]))
    keys += (text.partition("=")[0] for text in call.flags.get("from-literal", ()))
    for text in call.flags.get("from-file", ()):
        key, equals, _ = text.partition("=")
        # The empty key stands for unknown ones, as the path may be a folder.
        keys += [key] if equals else [key.rpartition("/")[2], ""]
    keys += ("" for _ in call.flags.get("from-env-file", ()))
    metadata = {"name": words[0], "annotations": {IS_PARTIAL: "true"}}
    return Named(kind, words[0], manifest={"metadata": metadata, "data": dict.fromkeys(keys, "")})


def _service(call: KubectlCall) -> Named:
    """Return a Service, which selects the label app with its own name."""
    word, name = call.arguments if len(call.arguments) == 2 else ("", "")
    if word not in _SERVICE_TYPES or not name:
        raise UnreadableError(f"{call.name} needs a type, such as clusterip, and one name")
    ports = []
    for text in filter(None, ",".join(call.flags.get("tcp", ())).split(",")):
        port, _, target = text.partition(":")
        numbers = [int(w) if _NUMBER.fullmatch(w) else w for w in (port, target or port)]
        fields = {"port": numbers[0], "targetPort": numbers[1], "protocol": "TCP"}
        node_port = {"nodePort": call.number("node-port", 0)} if "node-port" in call.flags else {}
        ports.append({"name": text.replace(":", "-"), **fields, **node_port})
    more = {"clusterIP": call.text("clusterip"), "externalName": call.text("external-name")}
    spec = {"type": _SERVICE_TYPES[word], "selector": {"app": name}, "ports": ports, **more}
    manifest = {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": name, "labels": {"app": name}},
        "spec": {key: value for key, value in spec.items() if value},
    }
    return Named(parse_kind("service"), name, manifest=manifest)


def _binding(call: KubectlCall, kind: str, name: str) -> Value:
    """Return a binding with its role, which cannot be changed later."""
    group = "rbac.authorization.k8s.io"
    of = "Role" if call.text("role") else "ClusterRole"
    role = {"apiGroup": group, "kind": of, "name": _required(call, of.lower())}
    return {"apiVersion": f"{group}/v1", "kind": kind, "metadata": {"name": name}, "roleRef": role}


def _required(call: KubectlCall, flag: str) -> str:
    if not call.text(flag):
        raise UnreadableError(f"{call.name} needs --{flag}")
    return call.text(flag)


def _deployment(call: KubectlCall, name: str) -> Value:
    _required(call, "image")
    images = ",".join(call.flags["image"]).split(",")
    labels = {"app": name}
    containers = [{"name": _container_name(image), "image": image} for image in images]
    if (port := call.number("port", -1)) >= 0:
        containers[0] |= {"ports": [{"containerPort": port}]}  # type: ignore[dict-item]
    spec = {
        "replicas": call.number("replicas", 1),
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": {"containers": containers}},
    }
    return {"metadata": {"labels": labels}, "spec": spec}


def _container_name(image: str) -> str:
    name = image.rpartition("/")[2].partition("@")[0].partition(":")[0]
    return name.replace("_", "-").replace(".", "-")


def _job(call: KubectlCall, name: str) -> Value:
    if "from" in call.flags:
        return {}  # the CronJob has its spec
    containers = [{"name": name, "image": _required(call, "image")}]
    return {"spec": {"template": {"spec": {"containers": containers, "restartPolicy": "Never"}}}}


def _cron_job(call: KubectlCall, name: str) -> Value:
    job = _job(call, name)
    job["spec"]["template"]["spec"]["restartPolicy"] = call.text("restart", "OnFailure")
    return {"spec": {"schedule": _required(call, "schedule"), "jobTemplate": job}}


def _budget(call: KubectlCall, name: str) -> Value:
    every = parse_selector_text(_required(call, "selector")).requirements or ()
    exact = {r.key: min(r.values) for r in every if r.operator == IN and len(r.values) == 1}
    rules = [
        {"key": rule.key, "operator": rule.operator, "values": sorted(rule.values)}
        for rule in every
        if rule.values != {exact.get(rule.key)}
    ]
    flags = {
        "minAvailable": call.text("min-available"),
        "maxUnavailable": call.text("max-unavailable"),
    }
    counts = {
        k: int(text) if _NUMBER.fullmatch(text) else text for k, text in flags.items() if text
    }
    if len(counts) != 1:
        raise UnreadableError("a budget needs either --min-available or --max-unavailable")
    labels = {"matchLabels": exact, "matchExpressions": rules}
    return {"spec": {"selector": labels, **counts}}


def _priority_class(call: KubectlCall, name: str) -> Value:
    policy = call.text("preemption-policy", "PreemptLowerPriority")
    if policy not in ("PreemptLowerPriority", "Never"):
        raise UnreadableError("--preemption-policy must be PreemptLowerPriority or Never")
    is_default = call.is_set("global-default")
    return {
        "value": call.number("value", 0),
        "globalDefault": is_default,
        "preemptionPolicy": policy,
    }


def _quota(call: KubectlCall, name: str) -> Value:
    scopes = list(filter(None, call.text("scopes").split(",")))
    return {"spec": {"hard": amounts_in(call, "hard"), "scopes": scopes}}


_FIELDS: Final[Mapping[str, Callable[[KubectlCall, str], Value]]] = {
    "cronjob": _cron_job,
    "deployment": _deployment,
    "job": _job,
    "poddisruptionbudget": _budget,
    "priorityclass": _priority_class,
    "quota": _quota,
}
