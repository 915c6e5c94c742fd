"""The kinds of `RiskFacts`: what the detectors know about the cause of a risk."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Literal

from kschedx.changes.verdicts.origin import RiskFacts
from kschedx.changes.verdicts.risk import Risk
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.validation import InvalidField
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.start_obstacles import KeyMismatch
from kschedx.model.ecosystem.deploy_tools import DeployTool
from kschedx.model.snapshot.files.manifest import Manifest
from kschedx.replay.simulate.live_pod import LivePod

if TYPE_CHECKING:
    from kschedx.changes.deploy.manifests.simulated import SimulatedApply
    from kschedx.changes.deploy.target import Target
    from kschedx.diagnosis.explain.kueue.diagnosis import AdmissionDiagnosis
    from kschedx.diagnosis.explain.kueue.evidence import AdmissionEvidence

Sharers = Literal["surge", "replicas", "workloads"]
NamespaceDeletion = Literal["dropped", "uninstalled", "pruned"]


class HarmByApply(RiskFacts):
    """The risks that the new pods and objects of an apply cause, the worst first."""

    applied: SimulatedApply
    risks: Sequence[Risk]
    changed: Sequence[Owner]


class WrongNodeName(RiskFacts):
    """A new pod that cannot start on the node that it names."""

    applied: SimulatedApply
    target: Target
    live: LivePod


class PodsNotCreated(RiskFacts):
    """A workload whose pods the API server refuses."""

    applied: SimulatedApply
    target: Target


class JobNotAdmitted(RiskFacts):
    """A workload that Kueue never admits."""

    evidence: AdmissionEvidence
    diagnosis: AdmissionDiagnosis


class RefusedChange(RiskFacts):
    """A field whose new value the API server refuses for the stored object."""

    refused: InvalidField


class UnservedKind(RiskFacts):
    """A manifest whose kind or version the API server does not serve."""

    refused: InvalidField
    manifest: Manifest


class UnknownRelease(RiskFacts):
    """Only some releases serve a manifest, and that of the cluster is not known."""


class ApplyConflict(RiskFacts):
    """A workload with fields that another field manager owns."""

    target: Target


class HookBeforeClaim(RiskFacts):
    """A hook that starts before its claim is created."""

    event: str


class ClaimBeforePods(RiskFacts):
    """A claim that waits for a pod of a later sync wave."""

    wave_of_pods: int


class NeedsLaterWave(RiskFacts):
    """Pods that need an object of a later sync wave."""

    needed: ObjectName
    wave_of_pods: int


class ClaimUsedTwice(RiskFacts):
    """A ReadWriteOnce claim that two pods use at once."""

    by: Sharers


class BudgetNeverAllows(RiskFacts):
    """A disruption budget that allows no eviction with so many pods."""

    budget: PodDisruptionBudget
    pods: int


class BudgetOverJobs(RiskFacts):
    """A disruption budget that selects the pods of Jobs."""

    budget: PodDisruptionBudget


class UndrainableNode(RiskFacts):
    """A node whose drain with these flags gets stuck."""

    node: str
    flags: Sequence[str]


class PrunedClaim(RiskFacts):
    """A claim that the manifests no longer have."""

    tool: DeployTool


class ForcedClaim(RiskFacts):
    """A claim that a force option recreates."""

    live_options: Sequence[str]
    """Those that the claim in the cluster has."""


class ClaimsNotRetained(RiskFacts):
    """The claims that a StatefulSet's retention policy deletes."""

    policy: str
    """The field of the policy that would keep some of the claims; empty if it would keep none."""
    without_pod: Sequence[ObjectName] = ()
    """The claims that a new policy does not reach, because their pods are gone."""


class LostNamespaces(RiskFacts):
    """The namespaces that go although no command names them."""

    names: Sequence[ObjectName]
    how: NamespaceDeletion


class SelectsOldRevision(RiskFacts):
    """A Service that only the label of a revision keeps from the new pods."""

    service: ObjectName
    key: str


class KnownCorrection(RiskFacts):
    """A field of a written object, and the value with which the change would work as meant."""

    object: ObjectName
    path: tuple[str, ...]
    value: str


class ServiceLeftBehind(KnownCorrection):
    """A field of a Service, and the value that its pods now have in that place."""

    pointer: str


class MissingKey(RiskFacts):
    """The new pods of a workload need a ConfigMap, a Secret or a key that does not exist."""

    workload: ObjectName
    keys: KeyMismatch | None = None


class MistypedValue(RiskFacts):
    """A field that keeps pods from starting, and the value that was probably meant."""

    key: str
    meant: str
