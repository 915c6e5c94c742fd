"""Diagnoses for a pod that waits for nodes that are cordoned, unhealthy, leaving or starting.

An example is the headline "n1 is cordoned, and no other node has room". The base class
`NodeStateDiagnosis` builds the answer from three methods: `node_state` gives the words after "n1
is", `state_rows` the facts that show the state, and `recovery` the event that ends it. Each
`recognize` returns None unless its diagnosis applies.

A `Need` is something that the pod waits for, such as the removal of a taint. Its `Actor` is the
component that should provide it, such as a network plugin, with the state of that component's pod.
A need `is_overdue` if its actor should have met it by now. An actor's `program` is the workload
that was found for it, and `known_product` its entry in the table of well-known products (empty if
none).
"""

from collections.abc import Iterator, Sequence
from typing import Self

from kschedx.diagnosis.diagnoses.nodes.state import (
    NodeStateDiagnosis,
    State,
    condition_of,
    describe_node_problem,
    newest_node_age,
    nodes_in_state,
    untolerated_taint_keys,
)
from kschedx.diagnosis.diagnoses.nodes.taints import tainted_nodes
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.preemption_rows import name_pods
from kschedx.diagnosis.leads.actors import Actor, ActorState
from kschedx.diagnosis.rejections.node_rows import name_or_count_nodes
from kschedx.diagnosis.remark import Remark, make_remark
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.node import Taint
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.clock import format_duration
from kschedx.model.cluster.nodes.node_kinds import (
    is_dedicated_control_plane,
)
from kschedx.model.cluster.status.needs import AGENT_SECONDS, Need, NeedKind
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.workloads.budgets import BudgetIndex
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.model.ecosystem.karpenter import NODE_POOL
from kschedx.model.ecosystem.taints import (
    LEAVING,
    NOT_READY,
    TROUBLES,
    UNINITIALIZED,
    is_startup_taint,
)
from kschedx.replay.autoscalers.scale_up import Obstacle
from kschedx.rows.row import Label, Row


class DrainHeldUp(NodeStateDiagnosis):
    """The pod needs a cordoned node, and a PodDisruptionBudget would block that node's drain.

    All pods that a drain would have to evict have a budget that allows no eviction. The objects do
    not show whether anybody has started a drain.
    """

    code = "drain-held-up"
    helps = (
        "Add a node for the pod, or loosen the budget so that a drain can end. Uncordoning the "
        "node also helps, if it need not be drained."
    )
    fixed_shared_reason = "it needs a cordoned node, where budget {budget} would hold up a drain"

    budget: str
    pods: tuple[str, ...]
    """The pods on the node that the budget protects."""
    waits_for_pod: bool
    """Whether the budget also covers the Pending pod, so a drain and the pod block each other."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        budgets = evidence.snapshot.all(PodDisruptionBudget)
        cordoned = nodes_in_state(State.CORDONED, evidence) if budgets else ()
        if not cordoned:
            return None
        exhausted_budgets = BudgetIndex(
            {
                key: budget
                for key, budget in budgets.items()
                if not budget.status.disruptions_allowed
            }
        )
        candidates: list[Self] = []
        for node in cordoned:
            if candidate := cls._of_node(node, exhausted_budgets, evidence):
                candidates.append(candidate)
        # Another workload's budget is beside the point if a node without one would do as well.
        are_all_held_up = len(candidates) == len(cordoned)
        for candidate in candidates:
            if candidate.waits_for_pod or are_all_held_up:
                return candidate
        return None

    @classmethod
    def _of_node(cls, node: str, exhausted_budgets: BudgetIndex, evidence: Evidence) -> Self | None:
        """Return the diagnosis if a budget protects each pod that the node's drain must evict."""
        # A drain does not evict the pods that belong to the node, such as those of DaemonSets.
        pods = [
            view.pod
            for view in evidence.cluster.nodes[node].pods
            if not is_one_per_node(view.pod) and not view.terminating
        ]
        if not pods or not all(exhausted_budgets.covering(pod) for pod in pods):
            return None
        # Prefer a budget that also covers the Pending pod, because that is a deadlock.
        budgets_of_pending_pod = exhausted_budgets.covering(evidence.pod)
        blocking_budgets = [key for pod in pods for key in exhausted_budgets.covering(pod)]
        budget = min(blocking_budgets, key=lambda key: key not in budgets_of_pending_pod)
        protected_pods = tuple(pod.key for pod in pods if budget in exhausted_budgets.covering(pod))
        return cls((node,), budget, protected_pods, budget in budgets_of_pending_pod)

    def node_state(self, evidence: Evidence) -> str:
        return f"cordoned, and budget {evidence.relative_name(self.budget)} would hold up a drain"

    def state_rows(self, evidence: Evidence) -> Iterator[Row]:
        budget = evidence.relative_name(self.budget)
        pods = name_pods(self.pods, evidence)
        text = (
            f"{pods} on {self.node_names_text}, which PodDisruptionBudget {budget} does not let go"
        )
        yield Row(Label.FOUND, text)
        if self.waits_for_pod:
            text = "the budget counts the Pending pod, so a drain and the pod wait for each other"
            yield Row(Label.WHY, text)


class UnhealthyNodes(NodeStateDiagnosis):
    """Nodes that the pod needs are unreachable, not ready, or low on disk space or memory.

    Kubernetes marks such a node with a taint, and removes the taint when the node recovers.
    """

    code = "unhealthy-nodes"
    helps = (
        "Repair or replace the node. A toleration would put the pod on a node that does not work."
    )

    key: str
    """The key of the taint that marks the problem."""
    condition: str
    """The node condition behind the taint, such as "Ready=Unknown"; empty if there is none."""
    seconds: int | None
    """Seconds since the first of the nodes got the unhealthy condition."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        unhealthy = nodes_in_state(State.UNHEALTHY, evidence)
        if not unhealthy:
            return None
        keys_by_node = {node: untolerated_taint_keys(node, evidence) for node in unhealthy}
        for key, trouble in TROUBLES.items():  # the most severe problem comes first
            nodes = tuple(node for node, keys in keys_by_node.items() if key in keys)
            if not nodes:
                continue
            condition = condition_of(evidence.cluster.nodes[nodes[0]].node, trouble.condition)
            if condition is None:
                return cls(nodes, key, "", None)
            seconds = evidence.seconds_since(condition.last_transition_time)
            return cls(nodes, key, f"{condition.type}={condition.status}", seconds)
        return None

    def have_just_joined(self, evidence: Evidence) -> bool:
        """Return whether the nodes are not ready only because they have just joined."""
        age = newest_node_age(self.nodes, evidence)
        return self.key == NOT_READY and age is not None and 0 < age <= AGENT_SECONDS

    def node_state(self, evidence: Evidence) -> str:
        return TROUBLES[self.key].description

    def shared_reason(self, evidence: Evidence) -> str:
        return f"it needs nodes that are {TROUBLES[self.key].description}"

    def state_rows(self, evidence: Evidence) -> Iterator[Row]:
        # If the time of the snapshot is not known, `seconds` is only a lower bound.
        bound = "" if evidence.snapshot.taken_at else "at least "
        since = f" for {bound}{format_duration(self.seconds)}" if self.seconds else ""
        example = self.singular_or_plural("", f", for example on {self.nodes[0]}")
        if self.condition:
            yield Row(Label.FOUND, f"condition {self.condition}{since}{example}")
        yield Row(Label.FOUND, f"taint {self.key}")

    def recovery(self, evidence: Evidence) -> str:
        return (
            f"{self.any_node} {'is Ready' if self.have_just_joined(evidence) else 'has recovered'}"
        )

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        for taint, nodes in tainted_nodes(evidence).items():
            if removal := _describe_who_removes(taint, nodes):
                yield make_remark(
                    "taint-of-condition",
                    f"{removal}; a toleration would put the pod on a node that does not work",
                    *(node.node for node in nodes),
                    key=taint.key,
                    value=taint.value,
                    effect=taint.effect,
                    node_count=len(nodes),
                )


def _describe_who_removes(taint: Taint, nodes: Sequence[NodeView]) -> str:
    """Say who will remove a temporary taint, such as not-ready; return "" for other taints."""
    if taint.key == UNINITIALIZED:
        return f"the cloud controller manager removes taint {taint} when it initializes the node"
    if taint.key in TROUBLES and (condition_type := TROUBLES[taint.key].condition):
        condition = condition_of(nodes[0].node, condition_type)
        reason = ""
        if condition and condition.reason:
            reason = f" ({nodes[0].name} reports {condition.reason})"
        return f"Kubernetes removes taint {taint}{reason} once the node has recovered"
    if not is_startup_taint(taint.key):
        return ""
    return f"an agent removes taint {taint} once it works on the node"


class CordonedNodes(NodeStateDiagnosis):
    """The nodes that could take the pod are cordoned, usually for a drain or an upgrade."""

    code = "cordoned-nodes"
    helps = "Find out why the nodes were cordoned, and uncordon them when you can."
    fixed_shared_reason = "it needs nodes that are cordoned"

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        nodes = nodes_in_state(State.CORDONED, evidence)
        return cls(nodes) if nodes else None

    def node_state(self, evidence: Evidence) -> str:
        return "cordoned"

    def state_rows(self, evidence: Evidence) -> Iterator[Row]:
        if all(is_dedicated_control_plane(node, evidence.cluster) for node in self.nodes):
            role = self.singular_or_plural("is a control-plane node", "are control-plane nodes")
            yield Row(Label.NODES, f"{self.node_names_text} {role}")

    def recovery(self, evidence: Evidence) -> str:
        return f"{self.any_node} is uncordoned"


class LeavingNodes(NodeStateDiagnosis):
    """The nodes that could take the pod are about to be removed by an autoscaler or the cloud."""

    code = "leaving-nodes"
    helps = (
        "Wait for the autoscaler's replacement, or add a node. Do not tolerate or remove the taint."
    )
    fixed_shared_reason = "it needs nodes that are about to be removed"

    keys: tuple[str, ...]
    """Keys of the taints that announce the removal."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        nodes = nodes_in_state(State.LEAVING, evidence)
        keys = (
            key
            for node in nodes
            for key in untolerated_taint_keys(node, evidence)
            if key in LEAVING
        )
        return cls(nodes, tuple(dict.fromkeys(keys))) if nodes else None

    def node_state(self, evidence: Evidence) -> str:
        return "about to be removed"

    def state_rows(self, evidence: Evidence) -> Iterator[Row]:
        for key in self.keys:
            nodes = [node for node in self.nodes if key in untolerated_taint_keys(node, evidence)]
            where = f" on {name_or_count_nodes(nodes, evidence)}" if len(self.keys) > 1 else ""
            yield Row(Label.FOUND, f"taint {key}{where}: {LEAVING[key]}")

    def recovery(self, evidence: Evidence) -> str:
        return f"a new node replaces {self.any_node}"


class NoNetworkPlugin(NodeStateDiagnosis):
    """Nodes are not ready, because their kubelets find no working network plugin (CNI).

    This is the normal state of a new kubeadm cluster.
    """

    code = "no-network-plugin"
    helps = "Install a network plugin, or repair its pod on these nodes."
    fixed_shared_reason = "it needs nodes on which no network plugin works"

    agent_state: str
    """The state of the network plugin's pod on the node, as in `Actor.facts`."""
    agent_pod: str
    works_elsewhere: bool = False
    """Whether the plugin is known, and another node is Ready."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        nodes = nodes_in_state(State.NO_NETWORK, evidence)
        if not nodes:
            return None
        actor = evidence.find_actor(Need(NeedKind.NETWORK, "", nodes))
        agent_state, agent_pod = actor.facts
        is_any_ready = any(
            node.node.readiness == "True" for node in evidence.cluster.nodes.values()
        )
        return cls(nodes, agent_state, agent_pod, bool(actor.pod) and is_any_ready)

    def actor(self, evidence: Evidence) -> Actor:
        """Return the network plugin of these nodes, and the state of its pod."""
        return evidence.find_actor(Need(NeedKind.NETWORK, "", self.nodes))

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        yield self.actor(evidence).need

    def needs_no_plugin(self, evidence: Evidence) -> bool:
        """Return whether the pod uses the node's network, and the not-ready taint keeps it out."""
        return evidence.pod.spec.host_network and NOT_READY in untolerated_taint_keys(
            self.nodes[0], evidence
        )

    def may_install_plugin(self, evidence: Evidence) -> bool:
        """Return whether the Pending pod may itself be what installs the network plugin.

        That is so if it belongs to the plugin, or if no plugin was found and the pod uses
        hostNetwork.
        """
        actor = self.actor(evidence)
        return actor.includes_waiting_pod or (
            actor.program is None and self.needs_no_plugin(evidence)
        )

    def node_state(self, evidence: Evidence) -> str:
        return "not ready for lack of a network plugin"

    def state_rows(self, evidence: Evidence) -> Iterator[Row]:
        if self.needs_no_plugin(evidence):
            text = f"a toleration of {NOT_READY}, but no plugin: it uses hostNetwork"
            yield Row(Label.NEEDS, text)
        if self.agent_state == ActorState.READY:
            pod = evidence.relative_name(self.agent_pod)
            yield Row(Label.FOUND, f"the plugin's pod {pod} on {self.nodes[0]}, which is Ready")
        elif self.agent_state == ActorState.ABSENT:
            yield Row(Label.FOUND, "no pod of a well-known network plugin")

    def recovery(self, evidence: Evidence) -> str:
        if self.agent_state == ActorState.ABSENT or self.may_install_plugin(evidence):
            return ""  # waiting does not help if there is no plugin, or if it needs this very pod
        return f"the network plugin works on {self.any_node}"


class StartupTaint(NodeStateDiagnosis):
    """Nodes have a startup taint, which is removed once an agent such as Cilium works there.

    On a new node that is normal. On an older one, the agent is broken or no longer installed.
    """

    code = "startup-taint"
    helps = (
        "Wait if the node is new, and otherwise repair the agent. Remove the taint by hand only if "
        "the agent was uninstalled. Never tolerate it."
    )
    fixed_shared_reason = "it needs nodes that still have the startup taint {key}"

    key: str
    agent_state: str
    """The state of the pod of the agent that the taint waits for, as in `Actor.facts`."""
    agent_pod: str
    node_age_seconds: int | None

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        starting = nodes_in_state(State.STARTING, evidence)
        if not starting:
            return None
        keys = [
            key for key in untolerated_taint_keys(starting[0], evidence) if is_startup_taint(key)
        ]
        # The cloud provider's taint goes first, because other agents wait for its removal too.
        key = UNINITIALIZED if UNINITIALIZED in keys else keys[0]
        nodes = tuple(node for node in starting if key in untolerated_taint_keys(node, evidence))
        age = newest_node_age(nodes, evidence)
        agent_state, agent_pod = evidence.find_actor(Need(NeedKind.TAINT, key, nodes, age)).facts
        return cls(nodes, key, agent_state, agent_pod, age)

    @property
    def need(self) -> Need:
        return Need(NeedKind.TAINT, self.key, self.nodes, self.node_age_seconds)

    @property
    def is_agent_absent(self) -> bool:
        """Whether the cluster has no agent that would remove the taint."""
        return self.agent_state == ActorState.ABSENT

    def is_left_behind(self, evidence: Evidence) -> bool:
        """Return whether the taint seems to be left over from an agent that was uninstalled.

        That is so if the taint is overdue, its key is not well known, and no workload is linked to
        it by its name or by a toleration.
        """
        return self.is_agent_absent and not evidence.find_actor(self.need).known_product.name

    def describe_taint_source(self, evidence: Evidence) -> str:
        """Name the setting that gives new nodes the taint, such as a field of a NodePool."""
        pool_name = evidence.cluster.nodes[self.nodes[0]].labels.get(NODE_POOL)
        if pool_name is None:
            return "the node pool"
        pool = evidence.snapshot.get(NodePool, pool_name)
        permanent_taints = pool.spec.template.spec.taints if pool is not None else ()
        is_permanent = any(taint.key == self.key for taint in permanent_taints)
        field = "taints" if is_permanent else "startupTaints"
        return f"spec.template.spec.{field} of NodePool {pool_name}"

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        yield self.need

    def autoscaler_clause(self, evidence: Evidence) -> str:
        # Karpenter keeps waiting for the tainted node, which is no fault of its own.
        is_waiting = evidence.scale_up is not None and evidence.scale_up.obstacle is Obstacle.FAULT
        is_of_karpenter = NODE_POOL in evidence.cluster.nodes[self.nodes[0]].labels
        return "" if is_waiting and is_of_karpenter else super().autoscaler_clause(evidence)

    def reason(self, evidence: Evidence) -> str:
        if not self.is_left_behind(evidence):
            return super().reason(evidence)
        verb = self.singular_or_plural("has", "have")
        problem = f"still {verb} the startup taint {self.key}, whose agent was not found"
        return describe_node_problem(self.nodes, problem, evidence)

    def node_state(self, evidence: Evidence) -> str:
        agent = evidence.find_actor(self.need).name
        suffix = ", which has no pod" if self.need.is_overdue and self.is_agent_absent else ""
        return f"still waiting for {agent}{suffix}"

    def state_rows(self, evidence: Evidence) -> Iterator[Row]:
        if self.is_left_behind(evidence):
            age = format_duration(self.node_age_seconds or 0)
            newest_node = self.singular_or_plural("the node", "the newest of these nodes")
            yield Row(Label.FOUND, f"{newest_node} joined {age} ago")
            yield Row(
                Label.FOUND, "no agent with a similar name, or with a toleration that names it"
            )
            return
        actor = evidence.find_actor(self.need)
        milestone = "works there" if actor.known_product.per_node else "has initialized the node"
        yield Row(Label.FOUND, f"taint {self.key}, which stays until {actor.name} {milestone}")
        if self.node_age_seconds and not self.need.is_overdue:
            newest_node = self.singular_or_plural(self.node_names_text, "the newest of these nodes")
            yield Row(
                Label.NODES, f"{newest_node} joined {format_duration(self.node_age_seconds)} ago"
            )

    def recovery(self, evidence: Evidence) -> str:
        return "" if self.need.is_overdue else f"the taint is removed from {self.any_node}"
