"""The cases of the rule api-not-served, each with its expected findings."""

from kschedx.base.record import replace
from tests.findings.rules.objects import TWO, Case
from tests.findings.sets import budget, document


def other(version: str, kind: str) -> str:
    return document(version, kind, {"name": "x", "namespace": "prod"})


def refused(name: str, why: str) -> list[tuple[str, str, str]]:
    return [("api-not-served", name, f"the API server would refuse {name}: Kubernetes {why}")]


FLOW = other("flowcontrol.apiserver.k8s.io/v1beta3", "FlowSchema")


def not_validated(name, why):
    return [("not-checked", name, f"the API server may refuse {name}: {why}")]


CASES: dict[str, Case] = {
    "a kind that is read": (
        TWO,
        [budget("x", "x", maxUnavailable=1).replace("policy/v1", "policy/v1beta1")],
        refused(
            "PodDisruptionBudget prod/x",
            "1.30 or newer does not serve PodDisruptionBudget in policy/v1beta1",
        ),
    ),
    "a group that is gone": (
        TWO,
        [other("extensions/v1beta1", "Ingress")],
        refused("Ingress prod/x", "1.30 or newer does not serve Ingress in extensions/v1beta1"),
    ),
    "a release that has removed it": (
        replace(TWO, version="v1.32.0"),
        [FLOW],
        refused(
            "FlowSchema x",
            "1.32 or newer does not serve FlowSchema in flowcontrol.apiserver.k8s.io/v1beta3",
        ),
    ),
    "a release that still serves it": (replace(TWO, version="v1.31.0"), [FLOW], []),
    "a release before the recorded ones": (
        replace(TWO, version="v1.24.0"),
        [other("policy/v1beta1", "PodSecurityPolicy")],
        not_validated(
            "PodSecurityPolicy prod/x", "kschedx does not know its fields in policy/v1beta1"
        ),
    ),
    "a custom group under k8s.io": (
        TWO,
        [other("snapshot.storage.k8s.io/v1beta1", "VolumeSnapshot")],
        not_validated("VolumeSnapshot prod/x", "the CustomResourceDefinition was not read"),
    ),
}
