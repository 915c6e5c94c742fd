"""The fixes for a pod whose nodeSelector or node affinity matches no node."""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.commands.stopping import with_removal
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.corrections import CorrectNodeLabel, CorrectValue
from kschedx.advice.edits.edit import Edits, PodEdit
from kschedx.advice.edits.manual import ManualStep, RemoveOwnWorkload
from kschedx.advice.edits.nodes import LabelNode, LabelNodes
from kschedx.advice.edits.placement import AddToleration
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.diffs import Diff
from kschedx.advice.remedies.diagnosis_steps.common_steps import (
    recreate_step,
    with_node_label,
)
from kschedx.advice.remedies.diagnosis_steps.foreign_rules import (
    clear_annotation_step,
    webhook_step,
)
from kschedx.advice.remedies.diagnosis_steps.own_spec import (
    edit_diff,
    spec_diff,
)
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.diagnosis_steps.scheduler.usual_steps import save_step, usual_steps
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.similar import near_names
from kschedx.base.words import join_few_names
from kschedx.diagnosis.explain.diagnoses.nodes.changed_rules import (
    AddedNodeRule,
    OutdatedNodeRule,
    OutdatedRevision,
)
from kschedx.diagnosis.explain.diagnoses.nodes.labels import (
    InvalidComparison,
    LabelCorrection,
    NamedNodeMissing,
    NoMatchingNode,
    NoNodes,
    correction_of,
    required_expressions,
    unmet_requirements,
)
from kschedx.diagnosis.explain.diagnoses.nodes.near_labels import label_values
from kschedx.diagnosis.explain.diagnoses.scheduler.recorded_reasons import needed_resources
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.node import NO_SCHEDULE, Taint
from kschedx.model.api.pod_fields import RuleKind
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.cluster.names import topology_word
from kschedx.model.cluster.operated.pod_sets import REQUIRED
from kschedx.model.cluster.operators import operator_of_pod
from kschedx.model.cluster.ownership import is_one_per_node
from kschedx.model.cluster.placement import REGION, ZONE
from kschedx.model.cluster.printed_commands import delete_command, kubectl
from kschedx.model.ecosystem.node_groups import POOL_KEY
from kschedx.model.ecosystem.node_kinds import POOL_LABELS
from kschedx.model.ecosystem.taints import (
    CONTROL_PLANE,
)
from kschedx.replay.engine.causes.placement import FailedRequirement

# The fixes for required labels or nodes that the cluster lacks, and what was meant.


def invalid_comparison_steps(found: InvalidComparison, evidence: Evidence) -> Iterator[ManualStep]:
    yield ManualStep(
        f"Replace {found.value} with an integer in the node affinity",
        result="the rule can match a node",
        in_template=True,
        remedy=RemedyKind.CORRECT_VALUE,
        diff=edit_diff(evidence, CorrectValue("value", found.value, "INTEGER", r"values/\d+")),
    )


class NoMatchingNodeProposer(Proposer):
    diagnosis: NoMatchingNode

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        for unmet in unmet_requirements(evidence)[:1]:
            meant = typo = correction_of(unmet, evidence.cluster.nodes.values())
            if meant is None and (value := likely_value(unmet, evidence)):
                meant = LabelCorrection(unmet.key, value)
            if meant is None:
                return
            edit = CorrectNodeLabel(unmet.key, meant.key, meant.value, is_guess=typo is None)
            yield (edit,)
            if meant.renamed and meant.key in CONTROL_PLANE:  # the taint was renamed with the label
                yield edit, AddToleration(Taint(meant.key, "", NO_SCHEDULE))

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if evidence.gap:
            yield from usual_steps(evidence)
            yield save_step(evidence.snapshot, needed_resources(evidence.pod, evidence.snapshot))
        for unmet in unmet_requirements(evidence)[:1]:
            is_about_place = unmet.operator == "Exists" and unmet.key in (ZONE, REGION)
            if is_about_place and correction_of(unmet, evidence.cluster.nodes.values()) is None:
                place = unmet.key.rpartition("/")[2]
                action = f"Give each node the label {unmet.key}, with the name of its {place}"
                step = ManualStep(
                    action, result="the nodes meet the rule", remedy=RemedyKind.OPEN_NODE
                )
                check = checks.node_labels(f"another label that names the {place}")
                yield with_node_label(step.with_check(check), unmet.key)


def no_nodes_steps(found: NoNodes, evidence: Evidence) -> Iterator[ManualStep]:
    if not evidence.gets_new_node:
        yield ManualStep(
            "Add a node pool, or scale one up from zero",
            confirm=kubectl("get", "nodes"),
            look_for="a node with the status Ready",
            result="the cluster gets a node",
            remedy=RemedyKind.NEW_POOL,
        )
        yield ManualStep(
            "Read the kubelet's log on a machine, if any runs",
            confirm="journalctl -u kubelet",
            look_for="missing credentials, or no route to the API server",
            changes=False,
            remedy=RemedyKind.ADD_MACHINES,
        )


_NONE_PENDING: Final = "no pod is left Pending"


class NamedNodeMissingProposer(Proposer):
    diagnosis: NamedNodeMissing

    useless = (AddNode, LabelNode)

    def allows(self, edits: Edits) -> bool:
        return not self.diagnosis.left_over and super().allows(edits)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if self.diagnosis.left_over:
            action = "Delete the pod, unless its controller does so first"
            keys = (evidence.pod.key,)
            yield ManualStep(
                action,
                command=delete_command(keys),
                result=_NONE_PENDING,
                deleted_pods=keys,
                remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
            )
            return
        if any(self.edits(evidence)):
            return
        if not _has_node_joined_since(evidence):
            yield from self._removal(evidence)
        # The disk may have moved to the node that has taken its place.
        data = Row(Label.UNSURE, "whether another node has the data that the pod kept on that one")
        has_data = any(v.host_path or v.persistent_volume_claim for v in evidence.pod.spec.volumes)
        other = CorrectValue(
            "node", self.diagnosis.names[0], "OTHER_NODE", r".*hostname|values/\d+"
        )
        diff = edit_diff(evidence, other)
        missing_nodes = join_few_names(self.diagnosis.names, "or")
        yield ManualStep(
            f"Bring {missing_nodes} back, or name another node in the rule",
            (data,) if has_data else (),
            result="the rule matches a node",
            diff=diff if diff.lines else None,
            remedy=RemedyKind.OPEN_NODE,
        ).with_check(checks.node_labels("a node that has taken its place"))

    def _removal(self, evidence: Evidence) -> list[ManualStep]:
        """Return the step that removes a Deployment or an operator's pod that is tied to a node."""
        owner = evidence.template_owner
        operated = operator_of_pod(evidence.pod, evidence.snapshot)
        is_removable = isinstance(owner, Deployment) or (operated and owner is None)
        if len(self.diagnosis.names) > 1 or not is_removable:
            return []
        what = "the pod" if owner is None else f"Deployment {owner.name}"
        gone = f"if {self.diagnosis.names[0]} is gone for good"
        check = checks.node_history(self.diagnosis.names[0])
        if operated is None:
            action = f"Remove {what}, {gone} and it was only needed there"
            step = RemoveOwnWorkload(
                action, result=_NONE_PENDING, remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM
            ).with_check(check)
            return [with_removal(step, owner, evidence.snapshot)]
        procedure = Row(Label.NOTE, "follow the operator's procedure for a lost node")
        action = f"Remove {what} through its owner {operated}, {gone}"
        return [
            RemoveOwnWorkload(
                action,
                (procedure,),
                result=_NONE_PENDING,
                remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
            ).with_check(check)
        ]


def _has_node_joined_since(evidence: Evidence) -> bool:
    """Return whether a node is younger than the waiting pod, and so may replace its lost node."""
    if evidence.waited_seconds is None:
        return False
    for view in evidence.cluster.nodes.values():
        age = evidence.seconds_since(view.node.metadata.creation_timestamp)
        if age is not None and age < evidence.waited_seconds:
            return True
    return False


# What to try in place of a node's name or a label's value that the cluster does not have.


def likely_value(unmet: FailedRequirement, evidence: Evidence) -> str:
    """Return a value to select instead of one that no node has; empty if none stands out.

    That is its only variant, such as apps for apps-v1, or else the only pool that is left.
    """
    values = label_values(unmet.key, evidence)
    if unmet.operator != "In" or not values.isdisjoint(unmet.values) or _may_get_node(evidence):
        return ""
    if topology_word(unmet.key) in (
        "zone",
        "region",
    ):  # another place is a choice, not a correction
        return ""
    choices = [{near for wanted in unmet.values for near in near_names(wanted, values)}]
    is_pool = unmet.key in POOL_LABELS or POOL_KEY.search(unmet.key)
    if is_pool and evidence.scale_up is None:
        nodes = evidence.cluster.nodes
        target_pools = evidence.target_pools
        open_nodes = target_pools.access.tolerated if target_pools.prefers_pool_names else ()
        choices += values, values & {nodes[name].labels.get(unmet.key) for name in open_nodes}
    return next((min(each) for each in choices if len(each) == 1), "")


def _may_get_node(evidence: Evidence) -> bool:
    """Return whether the autoscaler has a pool for the pod, which may be scaled to zero."""
    if (scale_up := evidence.scale_up) is None:
        return False
    forecast = scale_up.forecast
    has_pool = forecast.suitable_groups or any(pool.is_selected for pool in forecast.own_pools)
    return bool(has_pool or scale_up.adds or scale_up.obstacle or forecast.node)


# The fixes for a pod whose rules are not those of its current template.


class AddedNodeRuleProposer(Proposer):
    diagnosis: AddedNodeRule

    useless = (PodEdit,)

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        found = self.diagnosis
        for name in found.selected_nodes(evidence)[:1]:
            if found.key not in evidence.cluster.nodes[name].labels:
                yield (LabelNode(name, found.key, evidence.pod.spec.node_selector[found.key]),)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        then = ", and recreate the pod" if evidence.exists else ""
        if found.annotation or found.cluster_default:
            yield clear_annotation_step(found.annotation, evidence)
        elif found.runtime_class:
            added = any(
                r.kind is RuleKind.RUNTIME_CLASS for r in evidence.template_differences.added
            )
            instead = Row(
                Label.NOTE, "if the pod can do without, remove its runtimeClassName instead"
            )
            yield ManualStep(
                f"Install that runtime on a node, and label it {found.requirement}",
                () if added else (instead,),
                result="that node meets the rule",
                remedy=RemedyKind.OPEN_NODE,
            ).with_check(
                checks.manifest(
                    "runtimeclass", found.runtime_class, "the handler that the node needs"
                )
            )
        else:
            yield webhook_step(f"Change the webhook or policy that adds the rule{then}")
        if is_one_per_node(evidence.pod):
            yield ManualStep(
                f"Give the template of {evidence.own_workload} the rule {found.requirement} too",
                result="it creates no pod for the nodes that fail the rule",
                in_template=True,
                remedy=RemedyKind.RELAX_RULE,
                diff=self._copy_diff(evidence),
            )

    def _copy_diff(self, evidence: Evidence) -> Diff:
        found = self.diagnosis
        spec = evidence.pod.spec
        if found.key in spec.node_selector:
            return spec_diff(
                evidence, {}, {found.key: spec.node_selector[found.key]}, "nodeSelector"
            )
        rules = [as_document(each) for each in required_expressions(spec) if each.key == found.key]
        terms = {"nodeSelectorTerms": [{"matchExpressions": rules[:1]}]}
        return spec_diff(evidence, {}, terms, f"affinity.nodeAffinity.{REQUIRED}")


class OutdatedNodeRuleProposer(Proposer):
    diagnosis: OutdatedNodeRule

    useless = (LabelNode, LabelNodes)  # no node needs a label that no new pod asks for

    def allows(self, edits: Edits) -> bool:
        is_current = self.diagnosis.by_template and any(isinstance(e, PodEdit) for e in edits)
        return super().allows(edits) and not is_current

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        owner = evidence.own_workload
        source = "a webhook adds it" if self.diagnosis.by_template else f"change it in {owner}"
        if not self.diagnosis.by_template and evidence.template_differences.not_in_resource:
            source = "a webhook or its operator adds it"
        yield recreate_step(evidence, Row(Label.NOTE, f"if the new pod has the rule too, {source}"))


class OutdatedRevisionProposer(Proposer):
    diagnosis: OutdatedRevision

    useless = (AddNode, LabelNode, LabelNodes)  # they would only start the old revision
