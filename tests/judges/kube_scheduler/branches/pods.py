"""Pods as the API server stores them: defaulted, admitted and with a status."""

from typing import Final

from tests.judges.kube_scheduler.branches.nodes import DIGEST, TAINTS
from tests.judges.kube_scheduler.branches.terms import (
    NAMESPACE_LABELS,
    NAMESPACES,
    NODE_LABELS,
    POD_LABELS,
    TOPOLOGIES,
    Vocabulary,
    labels,
    node_term,
    selector,
)
from tests.judges.kube_scheduler.generate.draw import Draw, Object

USED_IMAGES: Final = (
    "registry.example:5000/shop/web",
    "registry.example:5000/shop/web:v2",
    f"registry.example/shop/db@{DIGEST}",
    f"postgres:17@{DIGEST}",
    "postgres:17",
    "nginx",
)
PRIORITIES: Final = {
    "batch": -10,
    "": 0,
    "standard": 1000,
    "urgent": 100_000,
    "system-cluster-critical": 2_000_000_000,
    "system-node-critical": 2_000_001_000,
}
CPU: Final = ("100m", "0.25", "500m", "50m", "1e0", "1500m", "0", "1m")
# As the API server writes them: given "0.3Gi", a scheduler of 1.35 counts a pod's overhead anew
# each time.
MEMORY: Final = ("64Mi", "200M", "1Gi", "322122547200m", "2e8", "128974848", "0", "1500m")
ADMITTED: Final = tuple(
    {
        "key": f"node.kubernetes.io/{condition}",
        "operator": "Exists",
        "effect": "NoExecute",
        "tolerationSeconds": 300,
    }
    for condition in ("not-ready", "unreachable")
)


def pod(draw: Draw, namespace: str, name: str, *, priorities: tuple[str, ...] = ("",)) -> Object:
    """A pod that asks for little and wants nothing special."""
    class_name = draw.pick(priorities)
    spec: Object = {
        "containers": [container(draw, f"c{i}") for i in range(draw.pick((1, 1, 1, 2, 3)))],
        "dnsPolicy": "ClusterFirst",
        "enableServiceLinks": True,
        "preemptionPolicy": "PreemptLowerPriority",
        "priority": PRIORITIES[class_name],
        "restartPolicy": "Always",
        "schedulerName": "default-scheduler",
        "securityContext": {},
        "serviceAccountName": "default",
        "terminationGracePeriodSeconds": 30,
        "tolerations": [*ADMITTED],
        "volumes": [_token(), *draw.some(_HARMLESS, 0.2)],
    }
    if class_name:
        spec["priorityClassName"] = class_name
    elif draw.chance(0.1):  # admitted before there were priorities
        del spec["priority"]
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "name": name,
            "namespace": namespace,
            "uid": f"{namespace}-{name}",
            "creationTimestamp": "2026-03-01T08:00:00Z",
            "labels": labels(draw, POD_LABELS),
        },
        "spec": spec,
        "status": {"phase": "Pending", "qosClass": "Burstable"},
    }


def _token() -> Object:
    sources = [
        {"serviceAccountToken": {"expirationSeconds": 3607, "path": "token"}},
        {"configMap": {"name": "kube-root-ca.crt", "items": [{"key": "ca.crt", "path": "ca.crt"}]}},
    ]
    return {"name": "kube-api-access-x7k2p", "projected": {"defaultMode": 420, "sources": sources}}


_HARMLESS: Final[tuple[Object, ...]] = (
    {"name": "tmp", "emptyDir": {"medium": "Memory", "sizeLimit": "1Gi"}},
    {"name": "config", "configMap": {"name": "settings", "defaultMode": 420}},
    {"name": "host", "hostPath": {"path": "/var/log", "type": ""}},
    {"name": "key", "csi": {"driver": "secrets-store.csi.k8s.io", "readOnly": True}},
    {"name": "model", "image": {"reference": "postgres:17", "pullPolicy": "IfNotPresent"}},
)


def container(draw: Draw, name: str) -> Object:
    """A container with small requests, limits alone, or none."""
    made: Object = {
        "name": name,
        "image": draw.pick(USED_IMAGES),
        "imagePullPolicy": "IfNotPresent",
        "resources": {},
        "terminationMessagePath": "/dev/termination-log",
        "volumeMounts": [
            {
                "name": "kube-api-access-x7k2p",
                "mountPath": "/var/run/secrets/kubernetes.io/serviceaccount",
                "readOnly": True,
            }
        ],
    }
    amounts = {}
    if draw.chance(0.8):
        amounts["cpu"] = draw.pick(CPU)
    if draw.chance(0.7):
        amounts["memory"] = draw.pick(MEMORY)
    if draw.chance(0.1):
        amounts["ephemeral-storage"] = draw.pick(("1Gi", "10M", "30Gi"))
    if amounts:
        made["resources"] = {draw.pick(("requests", "requests", "requests", "limits")): amounts}
    return made


def place(draw: Draw, each: Object, node: str, minute: int) -> None:
    """Let it run on a node, with a start time that no other pod has."""
    each["spec"]["nodeName"] = node
    started = f"2026-02-{1 + minute // 1440:02}T{minute // 60 % 24:02}:{minute % 60:02}:00Z"
    each["status"] = {
        "phase": draw.pick(("Running", "Running", "Running", "Pending", "Succeeded", "Failed")),
        "startTime": started,
        "hostIP": "10.0.0.7",
        "podIP": "10.244.1.9",
        "conditions": [{"type": "PodScheduled", "status": "True"}],
        "containerStatuses": [_container_status(one) for one in each["spec"]["containers"]],
        "initContainerStatuses": [
            _container_status(one) for one in each["spec"].get("initContainers", [])
        ],
    }
    if draw.chance(0.08):
        stop(each, draw.pick(("PreemptionByScheduler", "EvictionByEvictionAPI", "")))


def stop(each: Object, reason: str) -> None:
    """Let it terminate, with the reason for its disruption if there is one."""
    each["metadata"] |= {
        "deletionTimestamp": "2026-03-01T09:00:00Z",
        "deletionGracePeriodSeconds": 30,
    }
    if reason:
        condition = {"type": "DisruptionTarget", "status": "True", "reason": reason}
        each["status"]["conditions"].append(condition)


def _container_status(one: Object) -> Object:
    resources = one["resources"]
    status = {
        "name": one["name"],
        "image": one["image"],
        "ready": True,
        "restartCount": 0,
        "resources": resources,
    }
    if resources:  # an empty list is never stored
        status["allocatedResources"] = resources.get("requests") or resources["limits"]
    return status


def ask_oddly(draw: Draw, each: Object) -> None:
    """Requests by every rule that PodRequests has."""
    spec = each["spec"]
    if draw.chance(0.4):
        before = [container(draw, f"i{i}") for i in range(draw.whole(1, 3))]
        for one in before:
            if draw.chance(0.5):
                one["restartPolicy"] = "Always"
        spec["initContainers"] = before
    if draw.chance(0.25):
        spec["overhead"] = draw.pick(({"cpu": "250m", "memory": "120Mi"}, {"memory": "2Gi"}))
        spec["runtimeClassName"] = "kata"
    if draw.chance(0.3):
        name, amount = draw.pick(
            (
                ("nvidia.com/gpu", "1"),
                ("nvidia.com/gpu", "0"),
                ("example.com/licence", "2"),
                ("example.com/unknown", "1"),
                ("hugepages-2Mi", "64Mi"),
                ("hugepages-1Gi", "1Gi"),
            )
        )
        resources = spec["containers"][0]["resources"]
        for kind in ("requests", "limits"):
            resources[kind] = resources.get(kind, {}) | {name: amount}
        resources["requests"].setdefault("cpu", "10m")
    if draw.chance(0.25):
        for_pod = {"cpu": draw.pick(("6", "12", "9500m"))}
        if draw.chance(0.5):
            for_pod["memory"] = draw.pick(("14Gi", "30e9"))
        spec["resources"] = {draw.pick(("requests", "requests", "limits")): for_pod}
    if draw.chance(0.1):
        spec["ephemeralContainers"] = [{"name": "debug", "image": "busybox", "resources": {}}]


def resize(draw: Draw, each: Object) -> None:
    """A running pod whose requests, allocated and actual resources differ."""
    status = each["status"]
    for one in [*status["containerStatuses"], *status["initContainerStatuses"]]:
        if draw.chance(0.7):
            one["allocatedResources"] = {"cpu": draw.pick(CPU), "memory": draw.pick(MEMORY)}
        if draw.chance(0.7):
            one["resources"] = {"requests": {"cpu": draw.pick(CPU), "memory": draw.pick(MEMORY)}}
        if draw.chance(0.2):
            one.pop("allocatedResources", None)
        if draw.chance(0.2):
            del one["resources"]
    if draw.chance(0.2):
        status["containerStatuses"].pop()
    if draw.chance(0.6):
        condition = {
            "type": draw.pick(("PodResizePending", "PodResizePending", "PodResizeInProgress")),
            "status": "True",
            "reason": draw.pick(("Infeasible", "Infeasible", "Deferred")),
        }
        status["conditions"].append(condition)
    if "resources" in each["spec"] and draw.chance(0.7):
        status["allocatedResources"] = {"cpu": draw.pick(CPU), "memory": draw.pick(MEMORY)}
        status["resources"] = {"requests": {"cpu": draw.pick(CPU), "memory": draw.pick(MEMORY)}}


def choose_nodes(draw: Draw, each: Object, nodes: list[str]) -> None:
    """Node selector, node affinity, tolerations and features that a node has to declare."""
    spec = each["spec"]
    if draw.chance(0.25):
        spec["nodeSelector"] = labels(draw, NODE_LABELS, 0.3)
    affinity: Object = {}
    if draw.chance(0.4):
        terms = [node_term(draw, nodes) for _ in range(draw.whole(1, 3))]
        affinity["requiredDuringSchedulingIgnoredDuringExecution"] = {"nodeSelectorTerms": terms}
    if draw.chance(0.4):
        affinity["preferredDuringSchedulingIgnoredDuringExecution"] = [
            {"weight": draw.pick((1, 10, 37, 100)), "preference": node_term(draw, nodes)}
            for _ in range(draw.whole(1, 3))
        ]
    if affinity or draw.chance(0.05):
        spec.setdefault("affinity", {})["nodeAffinity"] = affinity
    for _ in range(draw.pick((0, 0, 1, 2, 3))):
        spec["tolerations"].append(toleration(draw))
    if draw.chance(0.25):
        need_feature(draw, spec)


def need_feature(draw: Draw, spec: Object) -> None:
    """Something that only nodes with a declared feature can run."""
    one = draw.pick([*spec["containers"], *spec.get("initContainers", [])])
    kind = draw.whole(0, 4)
    if kind == 0:
        spec |= {"hostNetwork": True, "hostUsers": False}
    elif kind == 1:
        exits = {"operator": "In", "values": [42]}
        rules = [{"action": "RestartAllContainers", "exitCodes": exits}]
        one |= {"restartPolicy": one.get("restartPolicy", "Never"), "restartPolicyRules": rules}
    elif kind == 2:
        one["volumeMounts"][0]["bindMountOptions"] = ["noexec"]
    elif kind == 3:
        key = {"signerName": "example.com/pods", "keyType": draw.pick(("MLDSA65", "ED25519"))}
        sources = [{"podCertificate": {**key, "credentialBundlePath": "bundle.pem"}}]
        spec["volumes"].append({"name": "certificate", "projected": {"sources": sources}})
    else:
        profile = {"type": draw.pick(("OCI", "RuntimeDefault"))}
        draw.pick((one, spec))["securityContext"] = {"seccompProfile": profile}


def toleration(draw: Draw) -> Object:
    """A valid toleration: an empty key tolerates everything."""
    key, value = draw.pick(TAINTS)
    made: Object = {"key": key, "operator": "Equal", "value": value}
    if draw.chance(0.4):
        made = {"key": key, "operator": "Exists"}
    elif draw.chance(0.1):
        made = {"operator": "Exists"}
    elif draw.chance(0.2):
        del made["operator"]
    if draw.chance(0.5):
        made["effect"] = draw.pick(("NoSchedule", "PreferNoSchedule", "NoExecute"))
        if made["effect"] == "NoExecute" and draw.chance(0.5):
            made["tolerationSeconds"] = draw.pick((0, 60, -1))
    return made


def open_ports(draw: Draw, each: Object) -> None:
    """Host ports, also of sidecars and by the host's network."""
    spec = each["spec"]
    spec["hostNetwork"] = spec.get("hostNetwork", False) or draw.chance(0.3)
    for one in [*spec["containers"], *spec.get("initContainers", [])]:
        if draw.chance(0.4):
            continue
        port: Object = {"containerPort": draw.pick((80, 8080, 9100)), "protocol": "TCP"}
        if draw.chance(0.3):
            port["protocol"] = draw.pick(("UDP", "SCTP"))
        if spec["hostNetwork"]:
            port["hostPort"] = port["containerPort"]
        elif draw.chance(0.8):
            port["hostPort"] = draw.pick((80, 8080, 9100))
        if draw.chance(0.4):
            port["hostIP"] = draw.pick(("127.0.0.1", "10.0.0.7", "0.0.0.0", "::", ""))
        one["ports"] = [port]


def spread(draw: Draw, each: Object) -> None:
    """Topology spread constraints, each key and effect once."""
    made: dict[tuple[str, str], Object] = {}
    for _ in range(draw.whole(1, 3)):
        constraint: Object = {
            "maxSkew": draw.pick((1, 1, 1, 2, 5)),
            "topologyKey": draw.pick(TOPOLOGIES),
            "whenUnsatisfiable": draw.pick(("DoNotSchedule", "ScheduleAnyway")),
        }
        if draw.chance(0.93):
            constraint["labelSelector"] = selector(draw, POD_LABELS, each["metadata"]["labels"])
        if "labelSelector" in constraint and draw.chance(0.2):
            keys = draw.sample([*POD_LABELS, "absent"], draw.whole(1, 2))
            used = constraint["labelSelector"].get("matchLabels", {})
            constraint["matchLabelKeys"] = [key for key in keys if key not in used]
        if constraint["whenUnsatisfiable"] == "DoNotSchedule" and draw.chance(0.25):
            constraint["minDomains"] = draw.pick((1, 2, 3, 5))
        for policy in ("nodeAffinityPolicy", "nodeTaintsPolicy"):
            if draw.chance(0.3):
                constraint[policy] = draw.pick(("Honor", "Ignore"))
        made[constraint["topologyKey"], constraint["whenUnsatisfiable"]] = constraint
    each["spec"]["topologySpreadConstraints"] = list(made.values())


def _pod_term(draw: Draw, its: dict[str, str]) -> Object:
    term: Object = {"topologyKey": draw.pick(TOPOLOGIES)}
    if draw.chance(0.95):
        term["labelSelector"] = selector(draw, POD_LABELS, its)
    if draw.chance(0.25):
        term["namespaces"] = draw.sample([*NAMESPACES, "gone"], draw.whole(1, 2))
    if draw.chance(0.3):
        words: Vocabulary = NAMESPACE_LABELS
        term["namespaceSelector"] = {} if draw.chance(0.2) else selector(draw, words)
    return term


def choose_neighbours(draw: Draw, each: Object) -> None:
    """Affinity and anti-affinity to pods, required and preferred."""
    affinity = each["spec"].setdefault("affinity", {})
    its = each["metadata"]["labels"]
    for kind in draw.some(("podAffinity", "podAntiAffinity"), 0.6):
        rules: Object = {}
        if draw.chance(0.6):
            rules["requiredDuringSchedulingIgnoredDuringExecution"] = [
                _pod_term(draw, its) for _ in range(draw.pick((1, 1, 2)))
            ]
        if draw.chance(0.5):
            rules["preferredDuringSchedulingIgnoredDuringExecution"] = [
                {"weight": draw.pick((1, 50, 100)), "podAffinityTerm": _pod_term(draw, its)}
                for _ in range(draw.pick((1, 1, 2)))
            ]
        affinity[kind] = rules


def give_owner(draw: Draw, each: Object) -> list[Object]:
    """What owns the pod, for the default constraints: its controller and Services."""
    namespace, its = each["metadata"]["namespace"], each["metadata"]["labels"]
    made: list[Object] = []
    kind, version = draw.pick(
        (
            ("ReplicaSet", "apps/v1"),
            ("ReplicaSet", "apps/v1"),
            ("StatefulSet", "apps/v1"),
            ("ReplicationController", "v1"),
            ("Job", "batch/v1"),
            ("ReplicaSet", "example.com/v1"),
        )
    )
    each["metadata"]["ownerReferences"] = [
        {
            "apiVersion": version,
            "kind": kind,
            "name": "owner",
            "uid": "owner",
            "controller": draw.chance(0.95),
            "blockOwnerDeletion": True,
        }
    ]
    chosen = dict(draw.some(list(its.items()), 0.7))
    if version == "apps/v1" and draw.chance(0.9) and chosen:
        made.append(_owner(version, kind, namespace, {"matchLabels": chosen}, chosen))
    if kind == "ReplicationController" and chosen:
        made.append(_owner(version, kind, namespace, chosen, chosen))
    for name, wanted in (("web", {"app": "web"}), ("front", {"tier": "front"}), ("bare", None)):
        if draw.chance(0.5):
            spec: Object = {"ports": [{"port": 80, "protocol": "TCP"}], "type": "ClusterIP"}
            if wanted:
                spec["selector"] = wanted
            meta = {"name": name, "namespace": namespace}
            made.append({"apiVersion": "v1", "kind": "Service", "metadata": meta, "spec": spec})
    return made


def _owner(version: str, kind: str, namespace: str, wanted: Object, its: dict[str, str]) -> Object:
    template = {
        "metadata": {"labels": its},
        "spec": {"containers": [{"name": "c0", "image": "nginx"}]},
    }
    return {
        "apiVersion": version,
        "kind": kind,
        "metadata": {"name": "owner", "namespace": namespace, "uid": "owner"},
        "spec": {"replicas": 3, "selector": wanted, "template": template},
    }
