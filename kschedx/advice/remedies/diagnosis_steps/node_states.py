"""The fixes for nodes that are unhealthy, cordoned, leaving, or still wait for an agent."""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.commands.stopping import with_looser_budget
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.nodes import Uncordon
from kschedx.advice.edits.placement import AddToleration
from kschedx.advice.kubectl import checks
from kschedx.advice.remedies.diagnosis_steps.common_steps import (
    check_step,
)
from kschedx.advice.remedies.diagnosis_steps.own_spec import (
    toleration_diff,
)
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.diagnosis.explain.diagnoses.nodes.unavailable import (
    DrainHeldUp,
    LeavingNodes,
    NoNetworkPlugin,
    StartupTaint,
    UnhealthyNodes,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.preemption_rows import name_pods
from kschedx.diagnosis.explain.leads.actors import ActorState
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.node import Taint
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.needs import NeedKind
from kschedx.model.cluster.node_kinds import is_control_plane, is_made_by_provider
from kschedx.model.cluster.printed_commands import kschedx, kubectl
from kschedx.model.ecosystem.actors import known_actor
from kschedx.model.ecosystem.scheduler_advice import INSTALL_NETWORK
from kschedx.model.ecosystem.taints import (
    NOT_READY,
    TROUBLES,
)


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
