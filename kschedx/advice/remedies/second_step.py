"""Finds the second step of a fix for refused pods: what gets them a node once they are accepted.

For example, a higher quota lets a Deployment create its pods, but they also need another node.
`refusal_search.py` combines both steps into one fix.
"""

from collections.abc import Container

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.claims import ProvideClaim
from kschedx.advice.edits.creation import SetResources
from kschedx.advice.edits.edit import Edit, Edits, PodEdit
from kschedx.advice.edits.nodes import NodeEdit
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.edits.workloads import RaiseQuota
from kschedx.advice.fix import Fix
from kschedx.advice.remedies.autoscaler.pools import adds_autoscaled_node, karpenter_pool_fixes
from kschedx.advice.remedies.diagnosis_steps.proposals import Proposals
from kschedx.advice.remedies.new_nodes.models import node_copy_edits
from kschedx.advice.remedies.node_search.search import Hints, solve_pod
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.review import Review
from kschedx.base.record import replace
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.priority_claim import deserves_priority
from kschedx.diagnosis.investigation import investigate
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.nodes.target_pools import TargetPools
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.replay.simulate.control_plane import ControlPlane


def second_step_fixes(
    evidence: Evidence, first_step: Edits, plane: ControlPlane, before: ClusterView
) -> list[Fix]:
    """Return the harmless fixes for a pod that is Pending in the simulation of `first_step`.

    `evidence` is about that pod. `before` is the real cluster, which the fixes must be possible in.
    """
    investigation = investigate(replace(evidence, is_from_unapplied_manifest=True))
    proposals = Proposals(investigation)
    scaling = plane.autoscaling
    autoscaler = scaling and scaling.model_for(before)

    def allows(edits: Edits) -> bool:
        fields = set(map(edited_field, edits))
        changes_other_fields = fields.isdisjoint(map(edited_field, first_step))
        can_be_made = all(_edits_real_object(edit, before.nodes) for edit in edits)
        if autoscaler:
            can_be_made &= not any(adds_autoscaled_node(autoscaler, edit, before) for edit in edits)
        return changes_other_fields and can_be_made and proposals.proposer.allows(edits)

    hints = Hints(
        proposals.edits, allows, investigation.later_rejections, evidence.oversized_resources
    )
    scheduler = plane.scheduler_for(evidence.pod)
    results = solve_pod(evidence.attempt, evidence.cluster, scheduler, hints, Review())
    fixes = [fix for fix in results if not fix.reason_to_avoid]
    pod, snapshot = evidence.pod, evidence.snapshot
    if not (
        is_one_per_node(pod) or deserves_priority(pod, snapshot, None, waits_for_old_pods=False)
    ):
        # The card would not show a higher priority, so that must not displace the other steps.
        fixes.sort(key=lambda fix: fix.remedy_kind is RemedyKind.PRIORITY)
    if scaling:
        cluster = evidence.cluster
        pool_changes = karpenter_pool_fixes(evidence.pod, cluster, scaling.model_for(cluster)).items
        if pool_changes:
            fixes.insert(0, pool_changes[0])
    return fixes


def node_against_preemption(pod: Pod, plane: ControlPlane, cluster: ClusterView) -> AddNode | None:
    """Return a copy of a node that the pod may use; None if an autoscaler manages its nodes."""
    node = next(node_copy_edits(cluster.view(pod), TargetPools(pod, cluster)), None)
    if node is None or node.difference_count:
        return None
    autoscaler = plane.autoscaling and plane.autoscaling.model_for(cluster)
    return None if autoscaler and adds_autoscaled_node(autoscaler, node, cluster) else node


def _edits_real_object(edit: Edit, nodes: Container[str]) -> bool:
    """Return whether an edit is for the pod's spec, its claim, or one of the real `nodes`.

    A simulation has nodes and pods of its own, which the user cannot edit.
    """
    if isinstance(edit, AddNode):
        return edit.copied_node in nodes
    return isinstance(edit, PodEdit | ProvideClaim) or (
        isinstance(edit, NodeEdit) and edit.node in nodes
    )


def edited_field(edit: Edit) -> object:
    """Return a key that is equal for edits of the same field."""
    match edit:
        case RaiseQuota():
            return edit.quota, edit.resource
        case SetResources():
            first_container, _ = edit.amounts[0]
            return edit.side, edit.resource, first_container
        case LowerRequest():
            return "requests", edit.resource, edit.container
    return edit
