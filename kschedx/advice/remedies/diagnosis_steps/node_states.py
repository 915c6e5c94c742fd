"""The fixes for a pod whose nodes are unhealthy, cordoned, leaving, or still wait for an agent.

Each `*_steps` function or `Proposer` class serves one type of diagnosis. It suggests edits, which a
simulation then tests, or manual steps, which cannot be simulated. It can also veto edits that only
seem to work. An "actor" is the component that a node waits for, such as the network plugin.
"""

from collections.abc import Iterator

from kschedx.advice.commands.stopping import with_looser_budget
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.nodes import RemoveStartupTaint, Uncordon
from kschedx.advice.edits.placement import AddToleration
from kschedx.advice.kubectl import checks
from kschedx.advice.remedies.diagnosis_steps.common_steps import (
    check_component_step,
)
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.diagnosis.diagnoses.nodes.unavailable import (
    DrainHeldUp,
    LeavingNodes,
    NoNetworkPlugin,
    StartupTaint,
    UnhealthyNodes,
)
from kschedx.diagnosis.diagnoses.waiting import RolloutStuck
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.preemption_rows import name_pods
from kschedx.diagnosis.leads.actors import Actor, ActorState
from kschedx.model.api.node import Taint
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.nodes.node_kinds import is_control_plane, is_made_by_provider
from kschedx.model.cluster.status.needs import NeedKind
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
)
from kschedx.model.cluster.wording.printed_commands import kschedx, kubectl
from kschedx.model.ecosystem.actors import known_actor
from kschedx.model.ecosystem.scheduler_advice import INSTALL_NETWORK
from kschedx.model.ecosystem.taints import (
    NOT_READY,
    TROUBLES,
)
from kschedx.rows.row import Label, Row


class DrainHeldUpProposer(Proposer):
    """The fixes for a pod that needs a cordoned node whose drain a PodDisruptionBudget blocks."""

    diagnosis: DrainHeldUp

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        """Propose adding a node. Unlike uncordoning the old node, this lets its drain continue."""
        node = evidence.cluster.nodes[self.diagnosis.nodes[0]]
        if not is_control_plane(node.node) and not is_made_by_provider(node.node):
            yield (AddNode.of(node),)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        diagnosis = self.diagnosis
        node_name = diagnosis.nodes[0]
        harm = f"evicts {name_pods(diagnosis.pods, evidence)}, which may cause downtime"
        nodes_text = diagnosis.node_names_text
        # The objects do not show whether anybody has started a drain, hence the "If".
        step = ManualStep(
            f"If {nodes_text} is being drained, loosen PodDisruptionBudget "
            f"{evidence.relative_name(diagnosis.budget)}",
            (Row(Label.HARM, harm),),
            expected_result=f"the drain ends, so that {nodes_text} can be uncordoned or replaced",
            confirm_command=NO_COMMAND
            if evidence.snapshot.coverage.has_excerpts
            else kschedx("simulate-drain", node_name),
            remedy=RemedyKind.LOOSEN_BUDGET,
        )
        pods_on_node = evidence.cluster.nodes[node_name].pods
        protected_pods = [view.pod for view in pods_on_node if view.pod.key in diagnosis.pods]
        budget = evidence.snapshot.all(PodDisruptionBudget)[diagnosis.budget]
        yield with_looser_budget(step, budget, protected_pods, evidence.snapshot)


def unhealthy_nodes_steps(diagnosis: UnhealthyNodes, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the usual repair for the nodes' problem, unless the nodes have only just joined."""
    if not diagnosis.have_just_joined(evidence):
        yield ManualStep(
            TROUBLES[diagnosis.key].remedy.format(nodes=diagnosis.node_names_text),
            expected_result="the taint goes once the node has recovered",
            confirm_command=kubectl("describe", "node", diagnosis.nodes[0]),
            look_for="its other conditions, and its events",
            remedy=RemedyKind.OPEN_NODE,
        )


def rollout_stuck_steps(_: RolloutStuck, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the repair of unhealthy nodes that would take the new pod beside the old ones."""
    unhealthy = UnhealthyNodes.recognize(evidence)
    if unhealthy and not set(unhealthy.nodes).isdisjoint(evidence.what_if.recoverable_nodes):
        for step in unhealthy_nodes_steps(unhealthy, evidence):
            # The node would take this pod, but that does not show that the rollout completes.
            yield replace(step, is_guess=True)


class LeavingNodesProposer(Proposer):
    """The veto against uncordoning a node that an autoscaler or the cloud is about to remove."""

    diagnosis: LeavingNodes

    def allows(self, edits: Edits) -> bool:
        return not any(
            isinstance(edit, Uncordon) and edit.node in self.diagnosis.nodes for edit in edits
        )


class NoNetworkPluginProposer(Proposer):
    """The fixes for nodes that are not ready because they have no working network plugin (CNI)."""

    diagnosis: NoNetworkPlugin

    def allows(self, edits: Edits) -> bool:
        """Veto adding a node, which would not be ready either, unless the plugin works anywhere."""
        adds_node = any(isinstance(edit, AddNode) for edit in edits)
        return self.diagnosis.works_elsewhere or not adds_node

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        diagnosis = self.diagnosis
        # A pod that uses the host's network, or that belongs to the plugin itself
        # (`includes_waiting_pod`), need not wait until the node is ready.
        if diagnosis.needs_no_plugin(evidence) or diagnosis.actor(evidence).includes_waiting_pod:
            installs = diagnosis.may_install_plugin(evidence)
            when = "installs the plugin" if installs else "must run before the plugin works"
            yield ManualStep(
                f"Let {evidence.own_workload} tolerate {NOT_READY} with every effect, if it {when}",
                expected_result="its pods may run on nodes that are not ready",
                edits=(AddToleration(Taint(NOT_READY)),),
                changes_template=True,
                remedy=RemedyKind.REPAIR_COMPONENT if installs else RemedyKind.ADD_TOLERATION,
            )

        node = diagnosis.nodes[0]
        if diagnosis.actor(evidence).program is None:  # no workload looks like a network plugin
            result = diagnosis.singular_or_plural(
                "the node becomes Ready", "the nodes become Ready"
            )
            yield ManualStep(INSTALL_NETWORK, expected_result=result).with_check(
                checks.on_node(node, "ls -l /etc/cni/net.d", "a file of a plugin")
            )
        elif diagnosis.agent_state == ActorState.READY:
            # The plugin's pod is Ready, and yet the kubelet reports that the network is not.
            yield ManualStep(
                f"Check the plugin's configuration in /etc/cni/net.d on {node}, "
                "and restart the container runtime if it is valid",
                expected_result=f"{node} becomes Ready",
            ).with_check(
                checks.on_node(node, "ls -l /etc/cni/net.d", "a missing, empty or leftover file")
            )


class StartupTaintProposer(Proposer):
    """The fixes for nodes with a taint that an agent, such as Cilium, should have removed."""

    diagnosis: StartupTaint

    def allows(self, edits: Edits) -> bool:
        """Veto adding a node if the new node would be stuck with the same startup taint."""
        # An agent that is missing, or is a central controller, fails for a new node as well.
        affects_new_nodes = (
            self.diagnosis.is_agent_absent
            or not known_actor(NeedKind.TAINT, self.diagnosis.key).per_node
        )
        return not (affects_new_nodes and any(isinstance(edit, AddNode) for edit in edits))

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        actor = evidence.find_actor(self.diagnosis.need)
        if self.diagnosis.is_agent_absent:
            yield from self._missing_agent_steps(actor, evidence)
        elif actor.includes_waiting_pod:
            # The Pending pod belongs to the agent that should remove the taint.
            key = self.diagnosis.key
            yield ManualStep(
                f"Let {evidence.own_workload} tolerate the taint {key}",
                (Row(Label.NOTE, f"it seems to be {actor.name}, which must not wait for itself"),),
                expected_result="its pods may run on these nodes",
                changes_template=True,
                edits=(AddToleration(Taint(key)),),
                remedy=RemedyKind.ADD_TOLERATION,
            )
        elif actor.state is ActorState.UNKNOWN:
            yield check_component_step(actor)

    def _missing_agent_steps(self, actor: Actor, evidence: Evidence) -> Iterator[ManualStep]:
        """Yield the two ways out if the agent is not installed: remove the taint, or install it."""
        diagnosis = self.diagnosis
        is_agent_unknown = diagnosis.is_left_behind(evidence)
        agent = "its agent" if is_agent_unknown else actor.name
        source = diagnosis.describe_taint_source(evidence)
        removal = RemoveStartupTaint(diagnosis.key, diagnosis.nodes)
        yield ManualStep(
            f"Remove the taint, if {agent} is no longer wanted",
            (Row(Label.NOTE, f"remove it from {source} too, or new nodes get it again"),),
            command=removal.command,
            edits=(removal,),
            expected_result=diagnosis.singular_or_plural(
                "the node accepts pods", "the nodes accept pods"
            ),
            remedy=RemedyKind.OPEN_NODE,
        )
        action = "Install its agent again" if is_agent_unknown else f"Install {agent}"
        install = ManualStep(
            action, expected_result="it removes the taint", is_guess=is_agent_unknown
        )
        yield install.with_check(
            checks.get("daemonsets", checks.ALL_NAMESPACES_FLAG, look_for="one that is left of it")
        )
