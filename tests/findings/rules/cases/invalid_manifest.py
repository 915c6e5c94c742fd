"""The cases of the rule invalid-manifest, each with its expected findings."""

from kschedx.base.record import replace
from tests.findings.rules.objects import TWO, Case
from tests.findings.sets import Mentions, document, workload


def web(**container: object) -> str:
    containers = [{"name": "main", "image": "app:1", **container}]
    return workload("Deployment", "x", 1, "", containers=containers)


def refused(*parts: str, name: str = "Deployment prod/x") -> list[tuple[str, str, object]]:
    return [("invalid-manifest", name, Mentions(f"the API server would refuse {name}", *parts))]


def other(version: str, kind: str, name: str = "x", **fields: object) -> str:
    return document(version, kind, {"name": name, "namespace": "prod"}, **fields)


LOWER_CASE = web(ports=[{"containerPort": 80, "protocol": "tcp"}])
WITHOUT_GROUP = other(
    "autoscaling/v2",
    "HorizontalPodAutoscaler",
    spec={"maxReplicas": 2, "scaleTargetRef": {"kind": "Widget", "name": "y"}},
)
CASES: dict[str, Case] = {
    "a word that is none of the choices": (
        TWO,
        [LOWER_CASE],
        refused("containers[0].ports[0].protocol must be SCTP, TCP or UDP"),
    ),
    "a number as the value of a variable": (
        TWO,
        [web(env=[{"name": "A", "value": 1}])],
        refused("env[0].value", "string"),
    ),
    "a probe without a handler": (
        TWO,
        [web(readinessProbe={"periodSeconds": 5})],
        refused("readinessProbe needs exec, grpc, httpGet or tcpSocket"),
    ),
    "a mount without a volume": (
        TWO,
        [web(volumeMounts=[{"name": "data", "mountPath": "/data"}])],
        refused("volumeMounts[0].name must name a volume"),
    ),
    "a kind that snapshots do not hold": (
        TWO,
        [other("v1", "ConfigMap", data={"a b": ""})],
        refused("has an invalid key", name="ConfigMap prod/x"),
    ),
    "the name of a custom resource": (
        TWO,
        [other("example.com/v1", "Ledger", "Books")],
        refused("metadata.name must be", name="Ledger.example.com prod/Books"),
    ),
    "the other objects are still checked": (
        TWO,
        [LOWER_CASE, workload("Deployment", "y", 1, "64")],
        [*refused("protocol"), ("unschedulable", "Deployment prod/y", Mentions("cpu"))],
    ),
    "a variable that the pipeline may fill in": (
        TWO,
        [web(name="${NAME}", ports=[{"containerPort": 80, "protocol": "${PROTOCOL}"}])],
        [],
    ),
    "an encrypted Secret": (
        TWO,
        [other("v1", "Secret", data={"a": "ENC[AES256_GCM,data:x,type:str]"}, sops={"mac": "x"})],
        [],
    ),
    "a rule that the release has": (
        TWO,
        [WITHOUT_GROUP],
        refused("apiVersion is required", "Kubernetes 1.35", name="HorizontalPodAutoscaler prod/x"),
    ),
    "a rule that the release does not have yet": (
        replace(TWO, version="v1.33.0"),
        [WITHOUT_GROUP],
        [],
    ),
    "a rule of some releases, if the release is not known": (
        replace(TWO, version=None),
        [WITHOUT_GROUP],
        [],
    ),
}
