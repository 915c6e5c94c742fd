"""The fixes for a pod whose nodeSelector or node affinity matches no node.

For example, the pod selects a misspelt label, names a node that is gone, or has a rule that a
webhook has added. Each `*_steps` function or `Proposer` class serves one type of diagnosis. It
suggests edits, which a simulation then tests, or manual steps, which cannot be simulated. `useless`
and `allows` veto edits that only seem to work.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.commands.stopping import with_delete_command
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.corrections import CorrectNodeLabel, CorrectValue
from kschedx.advice.edits.edit import Edits, PodEdit
from kschedx.advice.edits.manual import ManualStep, RemoveOwnWorkload
from kschedx.advice.edits.nodes import LabelNode, LabelNodes
from kschedx.advice.edits.placement import AddNodeSelector, AddToleration
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.diffs import Diff
from kschedx.advice.remedies.diagnosis_steps.common_steps import (
    recreate_step,
    with_node_label,
)
from kschedx.advice.remedies.diagnosis_steps.foreign_rules import (
    change_webhook_step,
    clear_annotation_step,
)
from kschedx.advice.remedies.diagnosis_steps.own_spec import (
    diff_of_edits,
    spec_diff,
)
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.diagnosis_steps.scheduler.usual_steps import (
    save_objects_step,
    usual_steps,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.similar import typos_and_variants
from kschedx.base.words import join_few_names
from kschedx.diagnosis.diagnoses.nodes.changed_rules import (
    AddedNodeRule,
    OutdatedNodeRule,
    OutdatedRevision,
)
from kschedx.diagnosis.diagnoses.nodes.labels import (
    InvalidComparison,
    LabelCorrection,
    NamedNodeMissing,
    NoMatchingNode,
    NoNodes,
    find_label_correction,
    required_expressions,
    unmet_requirements,
)
from kschedx.diagnosis.diagnoses.nodes.near_labels import label_values
from kschedx.diagnosis.diagnoses.scheduler.recorded_reasons import needed_resources
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.node import NO_SCHEDULE, Taint
from kschedx.model.api.pod_fields import RuleKind
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.cluster.operated.pod_sets import REQUIRED
from kschedx.model.cluster.scheduling.placement import REGION, ZONE
from kschedx.model.cluster.wording.names import topology_word
from kschedx.model.cluster.wording.printed_commands import delete_command, kubectl
from kschedx.model.cluster.workloads.operators import operator_of_pod
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.model.ecosystem.node_groups import POOL_KEY
from kschedx.model.ecosystem.node_kinds import POOL_LABELS
from kschedx.model.ecosystem.taints import (
    CONTROL_PLANE,
)
from kschedx.replay.engine.causes.placement import FailedRequirement
from kschedx.rows.row import Label, Row

# The fixes for a pod that requires labels or nodes which the cluster lacks.


def invalid_comparison_steps(
    diagnosis: InvalidComparison, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the advice for a node affinity that uses Gt or Lt with a value that is no integer."""
    yield ManualStep(
        f"Replace {diagnosis.value} with an integer in the node affinity",
        expected_result="the rule can match a node",
        changes_template=True,
        remedy=RemedyKind.CORRECT_VALUE,
        diff=diff_of_edits(
            evidence, CorrectValue("value", diagnosis.value, "INTEGER", r"values/\d+")
        ),
    )


class NoMatchingNodeProposer(Proposer):
    """The fixes for a pod that requires a label which no node has."""

    diagnosis: NoMatchingNode

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        """Propose the label that the first unmet requirement probably meant."""
        requirements = unmet_requirements(evidence)
        if not requirements:
            return
        unmet = requirements[0]
        correction = find_label_correction(unmet, evidence.cluster.nodes.values())
        is_guess = correction is None  # the label is neither misspelt nor renamed
        if correction is None:
            value = guess_label_value(unmet, evidence)
            if not value:
                return
            correction = LabelCorrection(unmet.key, value)
        edit = CorrectNodeLabel(unmet.key, correction.key, correction.value, is_guess=is_guess)
        yield (edit,)
        if correction.renamed and correction.key in CONTROL_PLANE:
            # Kubernetes renamed the taint "master" to "control-plane" along with the label.
            yield edit, AddToleration(Taint(correction.key, "", NO_SCHEDULE))

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if evidence.input_gap:  # the input omits fields, so nothing can be simulated
            yield from usual_steps(evidence)
            yield save_objects_step(
                evidence.snapshot, needed_resources(evidence.pod, evidence.snapshot)
            )
        requirements = unmet_requirements(evidence)
        if not requirements:
            return
        # A cloud provider sets the zone and region labels. Elsewhere the nodes may lack them.
        unmet = requirements[0]
        needs_place_label = unmet.operator == "Exists" and unmet.key in (ZONE, REGION)
        if (
            needs_place_label
            and find_label_correction(unmet, evidence.cluster.nodes.values()) is None
        ):
            place = unmet.key.rpartition("/")[2]  # "zone" or "region"
            action = f"Give each node the label {unmet.key}, with the name of its {place}"
            step = ManualStep(
                action, expected_result="the nodes meet the rule", remedy=RemedyKind.OPEN_NODE
            )
            check = checks.node_labels(f"another label that names the {place}")
            yield with_node_label(step.with_check(check), unmet.key)


def no_nodes_steps(diagnosis: NoNodes, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice for a cluster without nodes, unless an autoscaler is about to add one."""
    if not evidence.gets_new_node:
        yield ManualStep(
            "Add a node pool, or scale one up from zero",
            confirm_command=kubectl("get", "nodes"),
            look_for="a node with the status Ready",
            expected_result="the cluster gets a node",
            remedy=RemedyKind.NEW_POOL,
        )
        yield ManualStep(
            "Read the kubelet's log on a machine, if any runs",
            confirm_command=checks.KUBELET_LOG_COMMAND,
            look_for="missing credentials, or no route to the API server",
            makes_change=False,
            remedy=RemedyKind.ADD_MACHINES,
        )


_NONE_PENDING: Final = "no pod is left Pending"


class NamedNodeMissingProposer(Proposer):
    """The fixes for a pod whose selector or node affinity names a node that does not exist.

    The pod is `left_over` if its controller made it for that node alone, as a DaemonSet does. Such
    a pod should not run anywhere else, so the only fix is to delete it.
    """

    diagnosis: NamedNodeMissing

    useless = (AddNode, LabelNode)

    def allows(self, edits: Edits) -> bool:
        return not self.diagnosis.left_over and super().allows(edits)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if self.diagnosis.left_over:
            pod_keys = (evidence.pod.key,)
            yield ManualStep(
                "Delete the pod, unless its controller does so first",
                command=delete_command(pod_keys),
                expected_result=_NONE_PENDING,
                deleted_pods=pod_keys,
                remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
            )
            return
        if any(self.edits(evidence)):  # an edit corrects the node's name
            return
        if not _has_node_joined_since(evidence) and (removal := self._removal_step(evidence)):
            yield removal

        # The disk may have moved to the node that has replaced the missing one.
        data_doubt = Row(
            Label.UNSURE, "whether another node has the data that the pod kept on that one"
        )
        has_data = any(v.host_path or v.persistent_volume_claim for v in evidence.pod.spec.volumes)
        name_other_node = CorrectValue(
            "node", self.diagnosis.names[0], "OTHER_NODE", r".*hostname|values/\d+"
        )
        diff = diff_of_edits(evidence, name_other_node)
        missing_nodes = join_few_names(self.diagnosis.names, "or")
        yield ManualStep(
            f"Bring {missing_nodes} back, or name another node in the rule",
            (data_doubt,) if has_data else (),
            expected_result="the rule matches a node",
            diff=diff if diff.lines else None,
            remedy=RemedyKind.OPEN_NODE,
        ).with_check(checks.node_labels("a node that has taken its place"))

    def _removal_step(self, evidence: Evidence) -> ManualStep | None:
        """Return the advice to remove a workload that may only have been needed on the lost node.

        Return None unless the pod names one node, and comes from a Deployment or from an operator.
        """
        owner = evidence.template_owner
        custom_resource = operator_of_pod(evidence.pod, evidence.snapshot)
        is_removable = isinstance(owner, Deployment) or (custom_resource and owner is None)
        if len(self.diagnosis.names) > 1 or not is_removable:
            return None
        target = "the pod" if owner is None else f"Deployment {owner.name}"
        node = self.diagnosis.names[0]
        check = checks.node_history(node)
        if custom_resource is None:
            step = RemoveOwnWorkload(
                f"Remove {target}, if {node} is gone for good and it was only needed there",
                expected_result=_NONE_PENDING,
                remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
            ).with_check(check)
            return with_delete_command(step, owner, evidence.snapshot)
        return RemoveOwnWorkload(
            f"Remove {target} through its owner {custom_resource}, if {node} is gone for good",
            (Row(Label.NOTE, "follow the operator's procedure for a lost node"),),
            expected_result=_NONE_PENDING,
            remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
        ).with_check(check)


def _has_node_joined_since(evidence: Evidence) -> bool:
    """Return whether a node is younger than the waiting pod, and so may replace its lost node."""
    if evidence.waited_seconds is None:
        return False
    for view in evidence.cluster.nodes.values():
        age = evidence.seconds_since(view.node.metadata.creation_timestamp)
        if age is not None and age < evidence.waited_seconds:
            return True
    return False


# What to try in place of a label's value that no node has.


def guess_label_value(unmet: FailedRequirement, evidence: Evidence) -> str:
    """Return a label value to select instead of one that no node has; "" if none stands out.

    That is the only similar value, such as "apps" for "apps-v1". For a label that names a node
    pool, it can also be the only pool that exists, or the only one whose taints the pod tolerates.
    """
    values = label_values(unmet.key, evidence)
    if unmet.operator != "In" or not values.isdisjoint(unmet.values) or _may_get_node(evidence):
        return ""
    if topology_word(unmet.key) in ("zone", "region"):
        return ""  # another zone or region is the user's choice, and not a correction

    similar_values = {
        near for wanted in unmet.values for near in typos_and_variants(wanted, values)
    }
    candidate_sets = [similar_values]
    is_pool_label = unmet.key in POOL_LABELS or POOL_KEY.search(unmet.key)
    if is_pool_label and evidence.scale_up is None:  # no autoscaler may have further, empty pools
        nodes = evidence.cluster.nodes
        target_pools = evidence.target_pools
        is_large_cluster = target_pools.prefers_pool_names
        tolerated_nodes = target_pools.node_access.tolerated if is_large_cluster else ()
        tolerated_pools = values & {nodes[name].labels.get(unmet.key) for name in tolerated_nodes}
        candidate_sets += [values, tolerated_pools]
    for candidates in candidate_sets:
        if len(candidates) == 1:
            return next(iter(candidates))
    return ""


def _may_get_node(evidence: Evidence) -> bool:
    """Return whether the autoscaler has a pool for the pod, which may be scaled to zero."""
    if (scale_up := evidence.scale_up) is None:
        return False
    forecast = scale_up.forecast
    has_pool = forecast.suitable_groups or any(pool.is_selected for pool in forecast.target_pools)
    return bool(has_pool or scale_up.adds or scale_up.obstacle or forecast.expected_node)


# The fixes for a pod whose rules are not those of its current template.


class AddedNodeRuleProposer(Proposer):
    """The fixes for a nodeSelector or node affinity that was added when the pod was admitted."""

    diagnosis: AddedNodeRule

    useless = (PodEdit,)  # the rule is not in the template, and a new pod would get it again

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        """Propose giving the added label to the first node that the pod's own rules select."""
        key = self.diagnosis.key
        nodes = self.diagnosis.selected_nodes(evidence)
        if nodes and key not in evidence.cluster.nodes[nodes[0]].labels:
            yield (LabelNode(nodes[0], key, evidence.pod.spec.node_selector[key]),)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        diagnosis = self.diagnosis
        # The rule comes from an annotation of the namespace, or from OpenShift's default selector.
        if diagnosis.annotation or diagnosis.cluster_default:
            yield clear_annotation_step(diagnosis.annotation, evidence)
        elif diagnosis.runtime_class:
            yield self._install_runtime_step(evidence)
        else:
            and_recreate = ", and recreate the pod" if evidence.pod_exists else ""
            yield change_webhook_step(
                f"Change the webhook or policy that adds the rule{and_recreate}"
            )
        if is_one_per_node(evidence.pod):
            # A DaemonSet chooses its nodes by its template, and does not see the added rule.
            rule = diagnosis.requirement
            value = evidence.pod.spec.node_selector.get(diagnosis.key)
            yield ManualStep(
                f"Give the template of {evidence.own_workload} the rule {rule} too",
                expected_result="it creates no pod for the nodes that fail the rule",
                changes_template=True,
                remedy=RemedyKind.RELAX_RULE,
                diff=self._copy_rule_diff(evidence),
                edits=() if value is None else (AddNodeSelector(diagnosis.key, value),),
            )

    def _install_runtime_step(self, evidence: Evidence) -> ManualStep:
        """Return the advice for a nodeSelector that comes from the pod's RuntimeClass."""
        # If the template does not name the RuntimeClass, the user cannot remove it there.
        added_rules = evidence.template_differences.added_rules
        is_class_added = any(rule.kind is RuleKind.RUNTIME_CLASS for rule in added_rules)
        note = Row(Label.NOTE, "if the pod can do without, remove its runtimeClassName instead")
        runtime_class = self.diagnosis.runtime_class
        check = checks.manifest("runtimeclass", runtime_class, "the handler that the node needs")
        return ManualStep(
            f"Install that runtime on a node, and label it {self.diagnosis.requirement}",
            () if is_class_added else (note,),
            expected_result="that node meets the rule",
            remedy=RemedyKind.OPEN_NODE,
        ).with_check(check)

    def _copy_rule_diff(self, evidence: Evidence) -> Diff:
        """Return the change that copies the added rule from the pod into its template."""
        key = self.diagnosis.key
        spec = evidence.pod.spec
        if key in spec.node_selector:
            return spec_diff(evidence, {}, {key: spec.node_selector[key]}, "nodeSelector")
        rules = [as_document(rule) for rule in required_expressions(spec) if rule.key == key]
        terms = {"nodeSelectorTerms": [{"matchExpressions": rules[:1]}]}
        return spec_diff(evidence, {}, terms, f"affinity.nodeAffinity.{REQUIRED}")


class OutdatedNodeRuleProposer(Proposer):
    """The fixes for a pod with a node rule that a new pod would probably not have.

    If `diagnosis.by_template`, the owner's template lacks the rule. Otherwise its other pods do.
    """

    diagnosis: OutdatedNodeRule

    useless = (LabelNode, LabelNodes)  # no node needs a label that no new pod asks for

    def allows(self, edits: Edits) -> bool:
        """Also veto edits of the template, if the template no longer has the rule anyway."""
        edits_template = any(isinstance(edit, PodEdit) for edit in edits)
        return super().allows(edits) and not (self.diagnosis.by_template and edits_template)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if self.diagnosis.by_template:
            source = "a webhook adds it"
        elif evidence.template_differences.not_in_resource:  # nor does the custom resource have it
            source = "a webhook or its operator adds it"
        else:
            source = f"change it in {evidence.own_workload}"
        yield recreate_step(evidence, Row(Label.NOTE, f"if the new pod has the rule too, {source}"))


class OutdatedRevisionProposer(Proposer):
    """The vetoes for a pod of a StatefulSet's old revision, when the current revision would fit."""

    diagnosis: OutdatedRevision

    useless = (AddNode, LabelNode, LabelNodes)  # they would only start the old revision
