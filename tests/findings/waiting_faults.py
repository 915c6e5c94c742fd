"""A cluster in which all pods run: 30 sound workloads, and a dozen faults that wait."""

from tests.replay.simulate.clusters import Raw

SOUND_COUNT = 30
NODES = ("n1", "n2", "n3")

EXPECTED = {
    ("not-created", "Deployment class/web"),
    ("not-created", "StatefulSet class/db"),
    ("not-created", "Deployment account/web"),
    ("not-created", "Deployment lower-quota/web"),
    ("not-created", "Deployment limits/web"),
    ("unschedulable", "Deployment label/web"),
    ("unschedulable", "CronJob large-run/job"),
    ("rollout-at-risk", "Deployment surge-quota/web"),
    ("rollout-at-risk", "Deployment apart/web"),
    ("blocks-drain", "PodDisruptionBudget budget/web"),
    ("cannot-scale-up", "HorizontalPodAutoscaler max-quota/web"),
    ("cannot-scale-up", "HorizontalPodAutoscaler max-nodes/web"),
    ("broken-link", "Ingress route/web"),
}
"""The rule and the object of each finding. The first two have the same cause."""


def item(api_version: str, kind: str, namespace: str, name: str, **fields) -> Raw:
    metadata = {"name": name} | ({"namespace": namespace} if namespace else {})
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields}


def template(name: str, cpu: str, **spec) -> Raw:
    container = {"name": "c", "image": "app:1", "resources": {"requests": {"cpu": cpu}}}
    return {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container], **spec}}


def workload(namespace, name="web", replicas=2, cpu="100m", kind="Deployment", **pod_spec) -> Raw:
    spec = {
        "replicas": replicas,
        "selector": {"matchLabels": {"app": name}},
        "template": template(name, cpu, **pod_spec),
    }
    return item("apps/v1", kind, namespace, name, spec=spec)


def cron_job(namespace: str, cpu: str, name: str = "job", **spec) -> Raw:
    job = {"spec": {"template": template(name, cpu, restartPolicy="Never")}}
    spec = {"schedule": "0 0 29 2 *", "jobTemplate": job, **spec}
    return item("batch/v1", "CronJob", namespace, name, spec=spec)


def quota(namespace: str, cpu: str) -> Raw:
    return item("v1", "ResourceQuota", namespace, "compute", spec={"hard": {"requests.cpu": cpu}})


def autoscaler(namespace: str, maximum: int, name: str = "web") -> Raw:
    target = {"type": "Utilization", "averageUtilization": 70}
    spec = {
        "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": name},
        "minReplicas": 2,
        "maxReplicas": maximum,
        "metrics": [{"type": "Resource", "resource": {"name": "cpu", "target": target}}],
    }
    return item("autoscaling/v2", "HorizontalPodAutoscaler", namespace, name, spec=spec)


def budget(namespace: str, min_available: int, name: str = "web") -> Raw:
    spec = {"minAvailable": min_available, "selector": {"matchLabels": {"app": name}}}
    return item("policy/v1", "PodDisruptionBudget", namespace, name, spec=spec)


def routed(namespace: str, port: int, name: str = "web") -> list[Raw]:
    """Return a Service with port 80, and an Ingress that sends to `port`."""
    service = {"selector": {"app": name}, "ports": [{"port": 80}]}
    backend = {"service": {"name": name, "port": {"number": port}}}
    return [
        item("v1", "Service", namespace, name, spec=service),
        item("networking.k8s.io/v1", "Ingress", namespace, name, spec={"defaultBackend": backend}),
    ]


def apart(name: str) -> Raw:
    term = {
        "topologyKey": "kubernetes.io/hostname",
        "labelSelector": {"matchLabels": {"app": name}},
    }
    return {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}


def sound_objects() -> list[Raw]:
    """Return 30 workloads without a fault. Some are the harmless twins of the faulty ones."""
    return [
        *(workload("sound", f"app-{number}", replicas=1) for number in range(SOUND_COUNT - 7)),
        workload("sound"),
        workload("sound", "db", kind="StatefulSet"),
        workload("sound", "spread", affinity=apart("spread")),
        workload("sound", "linux", nodeSelector={"kubernetes.io/os": "linux"}),
        workload("sound", "off", replicas=0, priorityClassName="gone"),
        cron_job("sound", "1"),
        cron_job("sound", "100", "paused", suspend=True),
        cron_job("sound", "100m", "small"),
        quota("sound", "6"),
        autoscaler("sound", 5),
        budget("sound", 1),
        *routed("sound", 80),
    ]


def faulty_objects() -> list[Raw]:
    """Return what runs as long as the class `gone`, the account and the node label exist."""
    return [
        workload("class", priorityClassName="gone"),
        workload("class", "db", kind="StatefulSet", priorityClassName="gone"),
        workload("account", serviceAccountName="gone"),
        workload("lower-quota"),
        workload("limits"),
        workload("label", nodeSelector={"pool": "gone"}),
        cron_job("large-run", "100"),
        workload("surge-quota"),
        workload("apart", replicas=len(NODES), affinity=apart("web")),
        workload("budget"),
        budget("budget", 2),
        workload("max-quota"),
        autoscaler("max-quota", 10),
        workload("max-nodes", cpu="3"),
        autoscaler("max-nodes", 12),
        workload("route"),
        *routed("route", 8080),
    ]


def later_limits() -> list[Raw]:
    """Return the limits that come when the pods run already."""
    limits = [{"type": "Container", "min": {"cpu": "200m"}}]
    return [
        quota("lower-quota", "150m"),
        quota("surge-quota", "200m"),
        quota("max-quota", "500m"),
        item("v1", "LimitRange", "limits", "floor", spec={"limits": limits}),
    ]


def namespaces() -> list[str]:
    return sorted({each["metadata"]["namespace"] for each in (*sound_objects(), *faulty_objects())})
