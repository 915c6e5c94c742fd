"""Typed facts about the cause of a risk, from which a fix can be worked out.

A risk is harm that a change would do, and its message is only text. So the code that finds the risk
attaches one of these `RiskFacts`. For example, `BudgetNeverAllows` holds the PodDisruptionBudget
that blocks every drain. The code in `advice/` chooses a fix by the class of the facts.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal, cast

from kschedx.changes.verdicts.origin import RiskFacts
from kschedx.changes.verdicts.risk import Risk
from kschedx.input.files.manifest import Manifest
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.saved_facts import RequiredObject
from kschedx.model.api.validation import InvalidField
from kschedx.model.cluster.startup.start_obstacles import KeyMismatch
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.ecosystem.deploy_tools import DeployTool
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.rollout import Rollout
from kschedx.replay.simulate.scenario import Simulated
lazy from kschedx.changes.deploy.manifests.simulated import SimulatedApply
lazy from kschedx.changes.deploy.target import Target
lazy from kschedx.changes.detection.new_pods.diagnosed_pod import DiagnosedPod
lazy from kschedx.diagnosis.kueue.diagnosis import AdmissionDiagnosis
lazy from kschedx.diagnosis.kueue.evidence import AdmissionEvidence

ClaimSharers = Literal["surge", "replicas", "workloads"]
"""Who shares a claim: the old and the new pod of a rollout, replicas, or two workloads."""
NamespaceDeletion = Literal["dropped", "uninstalled", "pruned"]
"""Why a namespace is deleted although no command names it.

"dropped": the manifests or the Helm release no longer have it. "uninstalled": Helm removes it with
its release. "pruned": `kubectl apply --prune` selects it.
"""


class FactsOfApply(RiskFacts):
    """The facts of a risk that shows when new pods are placed all at once."""

    run: Simulated

    @property
    def applied(self) -> SimulatedApply:
        """The `run`, which the search for fixes changes and repeats."""
        return cast("SimulatedApply", self.run)


class HarmByApply(FactsOfApply):
    """Applying the manifests harms workloads, for example by preempting their pods."""

    risks: Sequence[Risk]
    """The risks of the harmed workloads, the worst first."""
    changed: Sequence[Owner]
    """The workloads whose change causes the harm."""


class WrongNodeName(FactsOfApply):
    """A new pod cannot start on the node that its `nodeName` names."""

    target: Target
    live: LivePod


class PodsNotCreated(FactsOfApply):
    """A workload whose pods the API server refuses."""

    target: Target


class PodsWithoutNode(FactsOfApply):
    """New pods that the scheduler rejects."""

    target: Target
    first_pod: DiagnosedPod
    uncreated_pod_count: int
    """The number of the workload's pods that do not exist yet, and will need a node too."""
    with_same_diagnosis: Sequence[Target] = ()
    """The other written workloads whose pods the scheduler rejects with the same diagnosis."""


class QuotaStopsRollout(RiskFacts):
    """The next rollout of a workload, which a changed quota stops."""

    rollout: Rollout


class JobNotAdmitted(RiskFacts):
    """A workload that Kueue never admits."""

    evidence: AdmissionEvidence
    diagnosis: AdmissionDiagnosis


class RefusedChange(RiskFacts):
    """A field whose new value the API server refuses for the stored object."""

    refused_field: InvalidField


class UnservedKind(RiskFacts):
    """A manifest whose kind or version the API server does not serve."""

    refused: InvalidField
    manifest: Manifest


class UnknownKubernetesVersion(RiskFacts):
    """Only some Kubernetes versions serve a manifest's API, and the cluster's is unknown."""


class ApplyConflict(RiskFacts):
    """A workload with fields that another field manager owns."""

    target: Target


class HookBeforeManifest(RiskFacts):
    """A hook of Helm or Argo CD starts before an ordinary manifest that it needs is applied."""

    event: str
    """When the hook runs, such as "pre-install"."""
    needed: ObjectName


class NeedsAbsentHook(RiskFacts):
    """Pods need an object that is a hook, and that is deleted or not yet created at that time."""

    needed: ObjectName
    event: str = ""
    """The event of the hook that has the pods; empty for an ordinary workload."""
    order: int = 0
    """The weight or the sync wave of that hook."""
    deleting_policy: str = ""
    """The delete policy that removes the object before ordinary pods start; else empty."""


class LeftHook(RiskFacts):
    """A hook meets its object from an earlier run, which its delete policy has kept."""

    is_run_by_helm: bool


class ClaimBeforePods(RiskFacts):
    """A claim stays Pending until its first pod exists, which Argo CD creates in a later wave."""

    wave_of_pods: int


class NeedsLaterWave(RiskFacts):
    """Pods need an object that Argo CD creates only in a later sync wave."""

    needed: ObjectName
    wave_of_pods: int


class ClaimUsedTwice(RiskFacts):
    """A ReadWriteOnce claim that two pods use at once."""

    by: ClaimSharers


class BudgetNeverAllows(RiskFacts):
    """A disruption budget allows no eviction, even if all its pods are Ready."""

    budget: PodDisruptionBudget
    pod_count: int
    """The number of pods that the budget covers."""


class BudgetOverJobs(RiskFacts):
    """A disruption budget that selects the pods of Jobs."""

    budget: PodDisruptionBudget


class BudgetCannotCount(RiskFacts):
    """A disruption budget needs a replica count that the controllers of its pods do not have."""

    budget: PodDisruptionBudget
    ready_count: int
    """The number of Ready pods that the budget covers."""


class JobHoldsCronJob(RiskFacts):
    """A Job that does not start makes its CronJob skip every run."""

    job: str
    has_begun: bool
    """Whether earlier pods of the Job have run."""
    owns_data: bool
    """Whether a bound claim is deleted together with the Job."""
    may_recur: bool
    """Whether nothing shows that the pods of the next Job would fare better on their node."""
    follows_change: bool
    """Whether the CronJob is yet to be written. A run before that would get the old template."""


class UndrainableNode(RiskFacts):
    """`kubectl drain` with these flags gets stuck on a node."""

    node: str
    flags: Sequence[str]


class ClaimBeingDeleted(RiskFacts):
    """A deleted claim that stays only as long as its pod runs."""

    name: str


class PrunedClaim(RiskFacts):
    """A claim that `tool` deletes, because the manifests no longer have it."""

    tool: DeployTool


class ForcedClaim(RiskFacts):
    """A claim that the deploy tool deletes and creates again, because of a force option."""

    live_options: Sequence[str]
    """The force options that are set on the claim in the cluster."""


class ClaimsNotRetained(RiskFacts):
    """The claims that a StatefulSet's retention policy deletes."""

    policy: str
    """The field of the policy that would keep some of the claims; empty if it would keep none."""
    unreached: Sequence[ObjectName] = ()
    """The claims that a new policy does not reach."""
    why_unreached: str = ""
    """A clause on which claims a new policy does not reach; empty if it reaches all."""


class LostNamespaces(RiskFacts):
    """Namespaces that are deleted although no command names them."""

    names: Sequence[ObjectName]
    how: NamespaceDeletion


class SelectsOldRevision(RiskFacts):
    """A Service would select the new pods, but for the hash of an old revision in its selector."""

    service: ObjectName
    key: str
    """The label with the hash, such as "pod-template-hash"."""


class MissingKey(RiskFacts):
    """The new pods of a workload need a ConfigMap, a Secret or a key that does not exist."""

    workload: ObjectName
    keys: KeyMismatch | None = None
    """If a key is missing from an object whose keys were read, the comparison of the keys."""
    left_out: RequiredObject | None = None
    """The missing key, if the change writes its object without it."""
    absent: RequiredObject | None = None
    """The ConfigMap or Secret, if the whole of it does not exist."""
    needed_keys: tuple[str, ...] = ()
    """The keys of `absent` that the pods name."""


class MistypedValue(RiskFacts):
    """A field that keeps pods from starting, and the value that was probably meant."""

    key: str
    meant: str
