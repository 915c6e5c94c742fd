"""Objects whose fields are valid or invalid only together, which no single slip gives.

A dry run on Kubernetes 1.34.3 has confirmed each verdict.
"""

from tests.changes.detection.manifests import cron_job, deployment, manifest, template
from tests.changes.detection.recordings import merged

_CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
_VOLUMES = [{"name": "a", "emptyDir": {}}]
_MOUNTS = {"volumeMounts": [{"name": "a", "mountPath": "/a", "mountPropagation": "Bidirectional"}]}


def _workload(kind, pod, **fields):
    spec = {"selector": {"matchLabels": {"app": "new"}}, "template": pod, **fields}
    return manifest("apps/v1", kind, spec=spec)


def _annotated(key, value, **spec):
    path = ["spec", "template", "metadata", "annotations"]
    return merged(deployment(**spec), path, {key: value})


def _with_profile(container):
    key = f"container.apparmor.security.beta.kubernetes.io/{container}"
    return _annotated(key, "runtime/default")


def _with_deletion_costs(*costs):
    key = "controller.kubernetes.io/pod-deletion-cost"
    return {f"a deletion cost of {cost!r}": _annotated(key, cost) for cost in costs}


def _stateful_set(volume):
    pod = template(volumes=[{"name": volume, "persistentVolumeClaim": {"claimName": ""}}])
    claims = [{"metadata": {"name": "data"}, "spec": _CLAIM}]
    return _workload("StatefulSet", pod, volumeClaimTemplates=claims)


def _daemon_set(strategy):
    updates = {"type": strategy, "rollingUpdate": {"maxUnavailable": "1"}}
    return _workload("DaemonSet", template(), updateStrategy=updates)


ACCEPTED = {
    "a volume that a claim template replaces": _stateful_set("data"),
    "rollingUpdate beside OnDelete": _daemon_set("OnDelete"),
    "an empty dataSource": manifest(
        "v1", "PersistentVolumeClaim", spec=_CLAIM | {"dataSource": {}}
    ),
    "an address for TLS": manifest(
        "networking.k8s.io/v1", "Ingress", spec={"tls": [{"hosts": ["10.0.0.1"]}], "rules": [{}]}
    ),
    "a unit alone": deployment({"resources": {"requests": {"memory": "Mi"}}}),
    "a zone below posix": merged(cron_job(), ["spec", "timeZone"], "posix/Europe/Berlin"),
    "a profile for a container": _with_profile("app"),
    "a mirror pod with a node": _annotated("kubernetes.io/config.mirror", "a", nodeName="a"),
    **_with_deletion_costs("0", "100", "-07", "-2147483648"),
    "Bidirectional with privileges": deployment(
        _MOUNTS | {"securityContext": {"privileged": True}}, volumes=_VOLUMES
    ),
}
REFUSED = {
    "a volume beside a claim template": _stateful_set("other"),
    "rollingUpdate in use": _daemon_set("RollingUpdate"),
    "an empty runtimeClassName": deployment(runtimeClassName=""),
    "a profile for no container": _with_profile("old"),
    "a mirror pod without a node": _annotated("kubernetes.io/config.mirror", "a"),
    **_with_deletion_costs("+100", "08", "", "1.5", "2147483648"),
    "Bidirectional without privileges": deployment(_MOUNTS, volumes=_VOLUMES),
    "yes in quotes for a boolean": deployment(hostNetwork="yes"),
}
