"""The fixes for a pod that permanent taints keep off the nodes.

Examples are a cluster that has only control-plane nodes, and a pod that selects GPU nodes but does
not tolerate their taint. Each `Proposer` class serves one type of diagnosis. It suggests edits,
which a simulation then tests, or manual steps, which cannot be simulated. It can also veto edits
that only seem to work.
"""

from collections.abc import Iterator

from kschedx.advice.edits.corrections import CorrectTaint, CorrectValue
from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.nodes import RemoveTaint
from kschedx.advice.edits.placement import AddToleration
from kschedx.advice.kubectl import checks
from kschedx.advice.remedies.diagnosis_steps.common_steps import (
    recreate_step,
)
from kschedx.advice.remedies.diagnosis_steps.own_spec import (
    metadata_diff,
)
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.new_nodes.manual import with_fargate_profile, with_first_node_group
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.diagnosis.diagnoses.nodes.taints import (
    AllTainted,
    ControlPlaneOnly,
    FargateOnly,
    SelectedNodesTainted,
    blocking_taint_groups,
    find_toleration_mismatch,
    opts_out_of_fargate,
)
from kschedx.diagnosis.diagnoses.scheduler.other_schedulers import unsupported_by_fargate
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.meant_values import MeantTaint, MeantValue
from kschedx.model.cluster.wording.printed_commands import compact_json, kubectl
from kschedx.model.cluster.workloads.ownership import is_custom_workload, rollable_owner
from kschedx.model.ecosystem.node_selectors import OPENSHIFT_MACHINES, OPENSHIFT_SCHEDULER
from kschedx.model.ecosystem.taints import (
    CONTROL_PLANE,
    FARGATE_OPT_OUT,
    purpose_of,
)
from kschedx.rows.row import Label, Row


def _typo_corrections(evidence: Evidence) -> Iterator[Edits]:
    """Yield the edit that corrects a typo, if a toleration of the pod almost matches a taint.

    The typo may be in the nodes' taint (`MeantTaint`) or in the pod's toleration (`MeantValue`).
    """
    match find_toleration_mismatch(evidence):
        case MeantTaint(wrong, right, nodes), _:
            yield (CorrectTaint(wrong, right, nodes),)
        case MeantValue() as meant, _:
            yield (CorrectValue.of(meant),)


class FargateOnlyProposer(Proposer):
    """The fixes for a pod that no Fargate profile matched, in a cluster of only Fargate nodes."""

    diagnosis: FargateOnly

    useless = (Edit,)  # no change lets a second pod onto a Fargate node

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if not any(unsupported_by_fargate(evidence)):
            yield with_fargate_profile(
                _profile_step(evidence), evidence.pod.namespace, evidence.cluster
            )
        step = ManualStep(
            "Add a node group of EC2 instances",
            expected_result="the pod can run there",
            remedy=RemedyKind.NEW_POOL,
        ).with_check(
            checks.get("nodes", look_for="a new node whose name does not begin with fargate")
        )
        yield with_first_node_group(step, evidence.cluster)


def _profile_step(evidence: Evidence) -> ManualStep:
    """Return the advice to create a Fargate profile, and then to get the pod onto Fargate."""
    pod = evidence.pod
    owner = rollable_owner(evidence.pod, evidence.snapshot)
    create = f"Create a Fargate profile for namespace {pod.namespace} if none matches"
    result = "new pods run on Fargate"
    if opts_out_of_fargate(pod):
        annotation, _ = FARGATE_OPT_OUT
        action = f"{create}, then remove the annotation {annotation} from its template"
        diff = metadata_diff(evidence, "annotations", annotation, None)
        return ManualStep(
            action, diff=diff, expected_result=result, remedy=RemedyKind.CORRECT_VALUE
        )
    if not evidence.pod_exists:
        return ManualStep(create, expected_result=result, remedy=RemedyKind.CREATE_MISSING)

    # EKS matches a pod to a profile only when the pod is created, so this one must be replaced.
    # `kubectl rollout restart` works only for the built-in kinds of workloads.
    if owner is not None and owner.replaces_waiting_pods and not is_custom_workload(owner.kind):
        name = f"{owner.kind} {owner.name}"
        reference = f"{owner.kind.lower()}/{owner.name}"
        return ManualStep(
            f"{create}, then restart {name}",
            (Row(Label.HARM, f"restarts all pods of {name}"),),
            kubectl("rollout", "restart", reference, "-n", pod.namespace),
            expected_result=result,
            remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
        )
    return recreate_step(evidence, verb=f"{create}, then delete", result=result)


class ControlPlaneOnlyProposer(Proposer):
    """The fixes for a cluster that has only control-plane nodes.

    OpenShift puts a removed control-plane taint back (`is_restored`), so it needs other advice.
    """

    diagnosis: ControlPlaneOnly

    def allows(self, edits: Edits) -> bool:
        removes_taint = any(isinstance(edit, RemoveTaint) for edit in edits)
        return not (self.diagnosis.is_restored and removes_taint)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if not self.diagnosis.is_restored:
            return
        machines = checks.get(*OPENSHIFT_MACHINES, look_for="a worker that is not Running")
        action = "Find out why no worker has joined, or add one"
        yield ManualStep(
            action, expected_result="the pod can run on a worker", remedy=RemedyKind.ADD_MACHINES
        ).with_check(machines)
        patch = compact_json({"spec": {"mastersSchedulable": True}})
        yield ManualStep(
            "Let OpenShift schedule pods on the control plane",
            (Row(Label.HARM, "any pod may then use these nodes"),),
            kubectl("patch", *OPENSHIFT_SCHEDULER, "--type=merge", "-p", patch),
            expected_result="OpenShift removes the taint",
            remedy=RemedyKind.OPEN_NODE,
        )

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        """Propose removing the control-plane taints, if the cluster has a single node."""
        if len(self.diagnosis.nodes) == 1:
            node = evidence.cluster.nodes[self.diagnosis.nodes[0]]
            taints = [taint for taint in node.node.spec.taints if taint.key in CONTROL_PLANE]
            yield tuple(RemoveTaint(node.name, taint) for taint in taints)


_MAX_TAINTS = 2
"""The number of taints for which a toleration is proposed, each as a fix of its own."""


class SelectedNodesTaintedProposer(Proposer):
    """The fixes for a pod that selects certain nodes, but does not tolerate their taints."""

    diagnosis: SelectedNodesTainted

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        yield from _typo_corrections(evidence)
        for taint, _ in blocking_taint_groups(evidence)[:_MAX_TAINTS]:
            yield (AddToleration(taint),)


class AllTaintedProposer(Proposer):
    """The fixes for a pod that does not tolerate a taint on each of the nodes that it may use."""

    diagnosis: AllTainted

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        return _typo_corrections(evidence)

    def allows(self, edits: Edits) -> bool:
        """Veto fixes that remove a well-known taint, because the provider would restore it."""
        return not any(
            isinstance(edit, RemoveTaint) and purpose_of(edit.taint.key, edit.taint.value)
            for edit in edits
        )
