"""The fixes for a pod that the labels, taints or states of the nodes keep out."""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.commands.stopping import with_looser_budget, with_removal
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.corrections import CorrectNodeLabel, CorrectTaint, CorrectValue
from kschedx.advice.edits.edit import Edit, Edits, PodEdit
from kschedx.advice.edits.manual import ManualStep, RemoveOwnWorkload
from kschedx.advice.edits.nodes import LabelNode, LabelNodes, RemoveTaint, Uncordon
from kschedx.advice.edits.placement import AddToleration
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.diffs import Diff
from kschedx.advice.remedies.diagnosis_steps.common_steps import (
    check_step,
    recreate_step,
    with_node_label,
)
from kschedx.advice.remedies.diagnosis_steps.foreign_rules import (
    clear_annotation_step,
    webhook_step,
)
from kschedx.advice.remedies.diagnosis_steps.own_spec import (
    edit_diff,
    metadata_diff,
    spec_diff,
    toleration_diff,
)
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.diagnosis_steps.scheduler.usual_steps import save_step, usual_steps
from kschedx.advice.remedies.new_nodes.manual import with_first_node_group, with_profile
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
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
from kschedx.diagnosis.explain.diagnoses.nodes.taints import (
    AllTainted,
    ControlPlaneOnly,
    FargateOnly,
    SelectedNodesTainted,
    left_by_taint,
    near_miss,
    opts_out,
)
from kschedx.diagnosis.explain.diagnoses.nodes.unavailable import (
    DrainHeldUp,
    LeavingNodes,
    NoNetworkPlugin,
    StartupTaint,
    UnhealthyNodes,
)
from kschedx.diagnosis.explain.diagnoses.scheduler.other_schedulers import unsupported_by_fargate
from kschedx.diagnosis.explain.diagnoses.scheduler.recorded_reasons import needed_resources
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.preemption_rows import name_pods
from kschedx.diagnosis.explain.leads.actors import ActorState
from kschedx.diagnosis.explain.meant_values import MeantTaint, MeantValue
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.node import NO_SCHEDULE, Taint
from kschedx.model.api.pod_fields import RuleKind
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.cluster.names import topology_word
from kschedx.model.cluster.needs import NeedKind
from kschedx.model.cluster.node_kinds import is_control_plane, is_made_by_provider
from kschedx.model.cluster.operated.pod_sets import REQUIRED
from kschedx.model.cluster.operators import operator_of_pod
from kschedx.model.cluster.ownership import is_custom_workload, is_one_per_node, rollable_owner
from kschedx.model.cluster.placement import REGION, ZONE
from kschedx.model.cluster.printed_commands import compact_json, delete_command, kschedx, kubectl
from kschedx.model.ecosystem.actors import known_actor
from kschedx.model.ecosystem.node_groups import POOL_KEY
from kschedx.model.ecosystem.node_kinds import POOL_LABELS
from kschedx.model.ecosystem.node_selectors import OPENSHIFT_MACHINES, OPENSHIFT_SCHEDULER
from kschedx.model.ecosystem.scheduler_advice import INSTALL_NETWORK
from kschedx.model.ecosystem.taints import (
    CONTROL_PLANE,
    FARGATE_OPT_OUT,
    NOT_READY,
    TROUBLES,
    purpose_of,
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
        yield ManualStep(
            f"Bring {join_few_names(self.diagnosis.names, 'or')} "
            "back, or name another node in the rule",
            (data,) if has_data else (),
            result="the rule matches a node",
            diff=diff if diff.lines else None,
            remedy=RemedyKind.OPEN_NODE,
        ).with_check(checks.node_labels("a node that has taken its place"))

    def _removal(self, evidence: Evidence) -> list[ManualStep]:
        """Return the step that removes a Deployment or an operator's pod that is tied to a node."""
        owner, operated = evidence.template_owner, operator_of_pod(evidence.pod, evidence.snapshot)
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
        nodes, target_pools = evidence.cluster.nodes, evidence.target_pools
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


# The fixes for permanent taints that keep a pod off the nodes.


def _corrected_toleration(evidence: Evidence) -> Iterator[Edits]:
    match near_miss(evidence):
        case MeantTaint(wrong, right, nodes), _:
            yield (CorrectTaint(wrong, right, nodes),)
        case MeantValue() as meant, _:
            yield (CorrectValue.of(meant),)


class FargateOnlyProposer(Proposer):
    diagnosis: FargateOnly

    useless = (Edit,)  # no change lets a second pod onto a Fargate node

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if not any(unsupported_by_fargate(evidence)):
            yield with_profile(_profile_step(evidence), evidence.pod.namespace, evidence.cluster)
        step = ManualStep(
            "Add a node group of EC2 instances",
            result="the pod can run there",
            remedy=RemedyKind.NEW_POOL,
        ).with_check(
            checks.get("nodes", look_for="a new node whose name does not begin with fargate")
        )
        yield with_first_node_group(step, evidence.cluster)


def _profile_step(evidence: Evidence) -> ManualStep:
    """Return the advice to create a profile, with what gets the pod onto Fargate afterwards."""
    pod, owner = evidence.pod, rollable_owner(evidence.pod, evidence.snapshot)
    profile = f"Create a Fargate profile for namespace {pod.namespace} if none matches"
    result = "new pods run on Fargate"
    if opts_out(pod):
        action = f"{profile}, then remove the annotation {FARGATE_OPT_OUT[0]} from its template"
        diff = metadata_diff(evidence, "annotations", FARGATE_OPT_OUT[0], None)
        return ManualStep(action, diff=diff, result=result, remedy=RemedyKind.CORRECT_VALUE)
    if not evidence.exists:
        return ManualStep(profile, result=result, remedy=RemedyKind.CREATE_MISSING)
    if owner is not None and owner.replaces_waiting_pods and not is_custom_workload(owner.kind):
        name, item = f"{owner.kind} {owner.name}", f"{owner.kind.lower()}/{owner.name}"
        return ManualStep(
            f"{profile}, then restart {name}",
            (Row(Label.HARM, f"restarts all pods of {name}"),),
            kubectl("rollout", "restart", item, "-n", pod.namespace),
            result=result,
            remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
        )
    return recreate_step(evidence, verb=f"{profile}, then delete", result=result)


class ControlPlaneOnlyProposer(Proposer):
    diagnosis: ControlPlaneOnly

    def allows(self, edits: Edits) -> bool:
        return not (
            self.diagnosis.is_restored and any(isinstance(edit, RemoveTaint) for edit in edits)
        )

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if not self.diagnosis.is_restored:
            return
        machines = checks.get(*OPENSHIFT_MACHINES, look_for="a worker that is not Running")
        action = "Find out why no worker has joined, or add one"
        yield ManualStep(
            action, result="the pod can run on a worker", remedy=RemedyKind.ADD_MACHINES
        ).with_check(machines)
        patch = compact_json({"spec": {"mastersSchedulable": True}})
        yield ManualStep(
            "Let OpenShift schedule pods on the control plane",
            (Row(Label.HARM, "any pod may then use these nodes"),),
            kubectl("patch", *OPENSHIFT_SCHEDULER, "--type=merge", "-p", patch),
            result="OpenShift removes the taint",
            remedy=RemedyKind.OPEN_NODE,
        )

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        if len(self.diagnosis.nodes) == 1:
            node = evidence.cluster.nodes[self.diagnosis.nodes[0]]
            taints = [taint for taint in node.node.spec.taints if taint.key in CONTROL_PLANE]
            yield tuple(RemoveTaint(node.name, t) for t in taints)


_MAX_TAINTS = 2


class SelectedNodesTaintedProposer(Proposer):
    diagnosis: SelectedNodesTainted

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        yield from _corrected_toleration(evidence)
        for taint, _ in left_by_taint(evidence)[:_MAX_TAINTS]:
            yield (AddToleration(taint),)


class AllTaintedProposer(Proposer):
    diagnosis: AllTainted

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        return _corrected_toleration(evidence)

    def allows(self, edits: Edits) -> bool:
        """Veto fixes that remove a well-known taint, because the provider would restore it."""
        return not any(
            isinstance(edit, RemoveTaint) and purpose_of(edit.taint.key, edit.taint.value)
            for edit in edits
        )


# The fixes for nodes that are unhealthy, cordoned, leaving, or still wait for an agent.


class DrainHeldUpProposer(Proposer):
    diagnosis: DrainHeldUp

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        """Propose adding a node. Unlike uncordoning the old node, this lets its drain continue."""
        node = evidence.cluster.nodes[self.diagnosis.nodes[0]]
        if not is_control_plane(node.node) and not is_made_by_provider(node.node):
            yield (AddNode.of(node),)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        step = ManualStep(
            f"If {found.names} is being drained, loosen PodDisruptionBudget "
            f"{evidence.name(found.budget)}",
            (
                Row(
                    Label.HARM,
                    f"evicts {name_pods(found.pods, evidence)}, which may cause downtime",
                ),
            ),
            result=f"the drain ends, so that {found.names} can be uncordoned or replaced",
            confirm="" if evidence.snapshot.unknown else kschedx("simulate-drain", found.nodes[0]),
            remedy=RemedyKind.LOOSEN_BUDGET,
        )
        views = evidence.cluster.nodes[found.nodes[0]].pods
        pods = [view.pod for view in views if view.pod.key in found.pods]
        budget = evidence.snapshot.all(PodDisruptionBudget)[found.budget]
        yield with_looser_budget(step, budget, pods, evidence.snapshot)


def unhealthy_nodes_steps(found: UnhealthyNodes, evidence: Evidence) -> Iterator[ManualStep]:
    if not found.is_new(evidence):
        yield ManualStep(
            TROUBLES[found.key].remedy.format(nodes=found.names),
            result="the taint goes once the node has recovered",
            confirm=kubectl("describe", "node", found.nodes[0]),
            look_for="its other conditions, and its events",
            remedy=RemedyKind.OPEN_NODE,
        )


class LeavingNodesProposer(Proposer):
    diagnosis: LeavingNodes

    def allows(self, edits: Edits) -> bool:
        return not any(
            isinstance(edit, Uncordon) and edit.node in self.diagnosis.nodes for edit in edits
        )


class NoNetworkPluginProposer(Proposer):
    diagnosis: NoNetworkPlugin

    def allows(self, edits: Edits) -> bool:
        """Veto a new node, unless the plugin works on some node."""
        return self.diagnosis.works_elsewhere or not any(
            isinstance(edit, AddNode) for edit in edits
        )

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        if found.needs_no_plugin(evidence) or found.actor(evidence).is_asker:
            installs = found.may_install(evidence)
            when = "installs the plugin" if installs else "must run before the plugin works"
            yield ManualStep(
                f"Let {evidence.own_workload} tolerate {NOT_READY} with every effect, if it {when}",
                result="its pods may run on nodes that are not ready",
                edits=(AddToleration(Taint(NOT_READY)),),
                in_template=True,
                remedy=RemedyKind.REPAIR_COMPONENT if installs else RemedyKind.ADD_TOLERATION,
            )
        ready = found.agree("the node becomes Ready", "the nodes become Ready")
        if found.actor(evidence).program is None:
            yield ManualStep(INSTALL_NETWORK, result=ready).with_check(
                checks.on_node(found.nodes[0], "ls -l /etc/cni/net.d", "a file of a plugin")
            )
        elif found.agent_state == ActorState.READY:
            yield ManualStep(
                f"Check the plugin's configuration in /etc/cni/net.d on {found.nodes[0]}, "
                "and restart the container runtime if it is valid",
                result=f"{found.nodes[0]} becomes Ready",
            ).with_check(
                checks.on_node(
                    found.nodes[0], "ls -l /etc/cni/net.d", "a missing, empty or leftover file"
                )
            )


_MAX_NODES_IN_COMMAND: Final = 5


class StartupTaintProposer(Proposer):
    diagnosis: StartupTaint

    def allows(self, edits: Edits) -> bool:
        """Veto adding a node if the new node would be stuck with the same startup taint."""
        everywhere = (
            self.diagnosis.is_absent or not known_actor(NeedKind.TAINT, self.diagnosis.key).per_node
        )
        return not (everywhere and any(isinstance(edit, AddNode) for edit in edits))

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        actor = evidence.actor(found.need)
        if found.is_absent:
            few = len(found.nodes) <= _MAX_NODES_IN_COMMAND
            is_unknown = found.is_left_behind(evidence)
            agent = "its agent" if is_unknown else actor.name
            source = found.source(evidence)
            yield ManualStep(
                f"Remove the taint, if {agent} is no longer wanted",
                (Row(Label.NOTE, f"remove it from {source} too, or new nodes get it again"),),
                command=kubectl("taint", "nodes", *found.nodes, f"{found.key}-") if few else "",
                confirm="" if few else checks.node_taints("").command,
                look_for="the nodes that have it",
                result=found.agree("the node accepts pods", "the nodes accept pods"),
                remedy=RemedyKind.OPEN_NODE,
            )
            action = "Install its agent again" if is_unknown else f"Install {agent}"
            install = ManualStep(action, result="it removes the taint")
            yield replace(install, is_guess=is_unknown).with_check(
                checks.get("daemonsets", checks.EVERYWHERE, look_for="one that is left of it")
            )
        elif actor.is_asker:
            action = f"Let {evidence.own_workload} tolerate that taint, if it has to remove it"
            yield ManualStep(
                action,
                result="its pods may run on these nodes",
                in_template=True,
                diff=toleration_diff(evidence, found.key),
                remedy=RemedyKind.ADD_TOLERATION,
            )
        elif actor.state is ActorState.UNKNOWN:
            yield check_step(actor)
