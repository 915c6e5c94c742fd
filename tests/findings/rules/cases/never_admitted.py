"""The cases of the rule never-admitted, each with its expected findings."""

from tests.findings.rules.objects import Case
from tests.findings.sets import (
    Mentions,
    cluster,
    document,
    node,
    pod_spec,
)

API = "kueue.x-k8s.io/v1beta2"
TAINT = {"key": "batch", "effect": "NoSchedule"}


def queues(cpu: str, **flavor: object) -> list[str]:
    flavors = [{"name": "f", "resources": [{"name": "cpu", "nominalQuota": cpu}]}]
    groups = [{"coveredResources": ["cpu"], "flavors": flavors}]
    spec = {"namespaceSelector": {}, "resourceGroups": groups}
    return [
        document(API, "ResourceFlavor", {"name": "f"}, spec=flavor),
        document(API, "ClusterQueue", {"name": "cq"}, spec=spec),
        document(
            API, "LocalQueue", {"name": "q", "namespace": "prod"}, spec={"clusterQueue": "cq"}
        ),
    ]


def queued(queue: str = "q") -> dict[str, object]:
    return {"name": "x", "namespace": "prod", "labels": {"kueue.x-k8s.io/queue-name": queue}}


def job_spec(pods: int, cpu: str, *, suspend: bool = True) -> dict[str, object]:
    template = {"spec": pod_spec(cpu, restartPolicy="Never")}
    return {"parallelism": pods, "suspend": suspend, "template": template}


def job(pods: int, cpu: str, queue: str = "q", *, suspend: bool = True) -> str:
    return document("batch/v1", "Job", queued(queue), spec=job_spec(pods, cpu, suspend=suspend))


def never(why: str, name: str = "Job prod/x") -> list[tuple[str, str, str]]:
    return [("never-admitted", name, Mentions("Kueue", name, why))]


TOO_LARGE = "more cpu than ClusterQueue cq"
NO_NODE = (
    "unschedulable",
    "Job prod/x",
    Mentions("the only pod of Job prod/x", "4 cpu"),
)
JOB_SET = {"replicatedJobs": [{"name": "w", "replicas": 2, "template": {"spec": job_spec(2, "1")}}]}
RAY = {
    "headGroupSpec": {"template": {"spec": pod_spec("1")}},
    "workerGroupSpecs": [{"groupName": "w", "replicas": 3, "template": {"spec": pod_spec("1")}}],
}
GROUPS = {"leaderWorkerTemplate": {"size": 2, "workerTemplate": {"spec": pod_spec("1")}}}
CASES: dict[str, Case] = {
    "a Job that fits": (cluster(node("a"), *queues("4")), [job(2, "2")], []),
    "more than the quota": (cluster(node("a"), *queues("2")), [job(2, "2")], never(TOO_LARGE)),
    "queues of the manifests": (cluster(node("a")), [*queues("2"), job(2, "2")], never(TOO_LARGE)),
    "manifests that raise the quota": (
        cluster(node("a"), *queues("2")),
        [*queues("4"), job(2, "2")],
        [],
    ),
    "no such queue": (
        cluster(node("a")),
        [*queues("4"), job(1, "1", "qq")],
        never("namespace prod has no LocalQueue qq"),
    ),
    "a JobSet": (
        cluster(node("a"), *queues("2")),
        [document("jobset.x-k8s.io/v1alpha2", "JobSet", queued(), spec=JOB_SET)],
        never(TOO_LARGE, "JobSet prod/x"),
    ),
    "a RayJob": (
        cluster(node("a"), *queues("2")),
        [document("ray.io/v1", "RayJob", queued(), spec={"rayClusterSpec": RAY})],
        never(TOO_LARGE, "RayJob prod/x"),
    ),
    "a LeaderWorkerSet without a queue": (
        cluster(node("a"), *queues("2")),
        [document("leaderworkerset.x-k8s.io/v1", "LeaderWorkerSet", queued("qq"), spec=GROUPS)],
        never("namespace prod has no LocalQueue qq", "LeaderWorkerSet prod/x"),
    ),
    "quota, but no node": (cluster(node("a"), *queues("8")), [job(1, "6")], [NO_NODE]),
    "a taint that the flavor tolerates": (
        cluster(node("a", taints=[TAINT]), *queues("4", tolerations=[TAINT])),
        [job(1, "1", suspend=False)],
        [],
    ),
}
