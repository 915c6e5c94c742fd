"""Edits of the rules that a pod has for its nodes and neighbours, and of the host's network."""

from __future__ import annotations

from typing import ClassVar, Final

from kschedx.api.change import replaced
from kschedx.api.meta import LabelSelector
from kschedx.api.node import Taint
from kschedx.api.pod import (
    Affinity,
    Pod,
    PodAffinity,
    PodAffinityTerm,
    Toleration,
    TopologySpreadConstraint,
)
from kschedx.cluster.ownership import TEMPLATE_HASH_LABEL
from kschedx.cluster.placement import HOSTNAME
from kschedx.fixes.edits.edit import NODE_OWNER, Cost, PodEdit

NODE_AFFINITY: Final = "nodeAffinity"
POD_AFFINITY: Final = "podAffinity"
POD_ANTI_AFFINITY: Final = "podAntiAffinity"
_ANYWAY: Final = "ScheduleAnyway"


# Nodes


class AddToleration(PodEdit):
    """The pod tolerates one taint."""

    code: ClassVar[str] = "add-toleration"
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    key: str
    value: str
    effect: str

    @property
    def ask(self) -> str:
        return f"{NODE_OWNER} whether the pod may use them"

    @property
    def message(self) -> str:
        return f"tolerate {Taint(self.key, self.value, self.effect)}"

    def changed(self, pod: Pod) -> Pod:
        operator = "Equal" if self.value else "Exists"
        toleration = Toleration(self.key, operator, self.value, self.effect)
        return pod.with_spec(tolerations=(*pod.spec.tolerations, toleration))


class DropNodeSelector(PodEdit):
    """The nodeSelector loses one label."""

    code: ClassVar[str] = "drop-node-selector"
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    key: str
    value: str

    @property
    def message(self) -> str:
        return f"remove {self.key}={self.value} from the nodeSelector"

    def changed(self, pod: Pod) -> Pod:
        left = {key: value for key, value in pod.spec.node_selector.items() if key != self.key}
        return pod.with_spec(node_selector=left)


class DropNodeAffinity(PodEdit):
    """The required node affinity goes; the preferred one stays."""

    code: ClassVar[str] = "drop-node-affinity"
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    gives_up: ClassVar[bool] = True
    required: str
    """The requirement in words, such as "zone in (a, b)"."""
    keys: tuple[str, ...] = ()
    """Keys of the labels that the affinity tests."""

    @property
    def rule(self) -> tuple[str, ...]:
        return (NODE_AFFINITY,)

    @property
    def message(self) -> str:
        return f"remove the required node affinity {self.required}".rstrip()

    def changed(self, pod: Pod) -> Pod:
        own = pod.spec.affinity
        return pod if own is None else pod.with_spec(affinity=own.without_required_nodes())


class WidenNodeAffinity(PodEdit):
    """The required node affinity accepts one more value of a label."""

    code: ClassVar[str] = "widen-node-affinity"
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    key: str
    value: str

    @property
    def rule(self) -> tuple[str, ...]:
        return (NODE_AFFINITY,)

    @property
    def message(self) -> str:
        return f"also accept {self.key}={self.value} in the required node affinity"

    def changed(self, pod: Pod) -> Pod:
        own = pod.spec.affinity
        return pod if own is None else pod.with_spec(affinity=own.accepting(self.key, self.value))


# Neighbours


class DropPodAffinity(PodEdit):
    """The pod no longer has to be near certain pods, or away from them."""

    code: ClassVar[str] = "drop-pod-affinity"
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    gives_up: ClassVar[bool] = True
    topology_key: str
    selector: str
    anti: bool

    @property
    def rule(self) -> tuple[str, ...]:
        return (POD_ANTI_AFFINITY if self.anti else POD_AFFINITY, self.topology_key)

    @property
    def message(self) -> str:
        side, then = (
            ("anti-affinity", "next to them") if self.anti else ("affinity", "without them")
        )
        rule = f"the required {side} to pods matching {self.selector} by {self.topology_key}"
        return f"remove {rule}, so that it may run {then}"

    def changed(self, pod: Pod) -> Pod:
        own = pod.spec.affinity
        if own is None:
            return pod
        return pod.with_spec(affinity=own.without_required_pods(self.topology_key, anti=self.anti))


class WidenPodAffinity(PodEdit):
    """Pods to be near may be farther away: in the same zone instead of on the same node."""

    code: ClassVar[str] = "widen-pod-affinity"
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    topology_key: str
    wider: str
    """The new topology key."""
    selector: str

    @property
    def rule(self) -> tuple[str, ...]:
        return (POD_AFFINITY, self.topology_key)

    @property
    def message(self) -> str:
        return (
            f"widen the required affinity to pods matching {self.selector} from "
            f"{self.topology_key} to {self.wider}"
        )

    def changed(self, pod: Pod) -> Pod:
        own = pod.spec.affinity
        if own is None:
            return pod
        return pod.with_spec(affinity=own.near_within(self.topology_key, self.wider))


class KeepOnOneNode(PodEdit):
    """All pods of the workload run on the same node."""

    code: ClassVar[str] = "keep-on-one-node"
    labels: tuple[tuple[str, str], ...]
    """The labels by which the workload finds its pods."""

    @property
    def message(self) -> str:
        labels = ",".join(f"{key}={value}" for key, value in self.labels)
        return f"keep all its pods on one node (required pod affinity to {labels})"

    def changed(self, pod: Pod) -> Pod:
        term = PodAffinityTerm(HOSTNAME, LabelSelector(dict(self.labels)))
        own = pod.spec.affinity or Affinity()
        near = own.pod_affinity or PodAffinity()
        near = replaced(near, required=(*near.required, term))
        return pod.with_spec(affinity=replaced(own, pod_affinity=near))


# Topology spread


def is_hard(constraint: TopologySpreadConstraint) -> bool:
    """Whether the constraint rules out nodes."""
    return constraint.when_unsatisfiable == "DoNotSchedule"


class SpreadEdit(PodEdit):
    """Base of all edits of the constraints that rule out nodes by one topology key."""

    topology_key: str

    def constraint(self, own: TopologySpreadConstraint) -> TopologySpreadConstraint:
        """One of these constraints after the edit."""
        raise NotImplementedError

    def _concerns(self, own: TopologySpreadConstraint) -> bool:
        return own.topology_key == self.topology_key and is_hard(own)

    def changed(self, pod: Pod) -> Pod:
        constraints = tuple(
            self.constraint(own) if self._concerns(own) else own
            for own in pod.spec.topology_spread_constraints
        )
        return pod.with_spec(topology_spread_constraints=constraints)


class RaiseMaxSkew(SpreadEdit):
    """Pods may be spread less evenly."""

    code: ClassVar[str] = "raise-max-skew"
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    before: int
    after: int

    @property
    def message(self) -> str:
        return f"raise maxSkew over {self.topology_key} from {self.before} to {self.after}"

    def constraint(self, own: TopologySpreadConstraint) -> TopologySpreadConstraint:
        return replaced(own, max_skew=max(own.max_skew, self.after))


class HonorTaints(SpreadEdit):
    """Nodes whose taints the pod does not tolerate no longer count as domains."""

    code: ClassVar[str] = "honor-taints-in-spread"
    cost: ClassVar[Cost] = Cost.REPAIRED

    @property
    def message(self) -> str:
        return f"set nodeTaintsPolicy: Honor in the spread over {self.topology_key}"

    def constraint(self, own: TopologySpreadConstraint) -> TopologySpreadConstraint:
        return replaced(own, node_taints_policy="Honor")


class SpreadIfPossible(SpreadEdit):
    """The pod is still spread if possible, and goes anywhere if not."""

    code: ClassVar[str] = "spread-if-possible"
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    gives_up: ClassVar[bool] = True

    @property
    def message(self) -> str:
        return f"set whenUnsatisfiable: {_ANYWAY} in the spread over {self.topology_key}"

    def constraint(self, own: TopologySpreadConstraint) -> TopologySpreadConstraint:
        return replaced(own, when_unsatisfiable=_ANYWAY, min_domains=None)

    def changed(self, pod: Pod) -> Pod:
        constraints = pod.spec.topology_spread_constraints
        # The API server rejects two constraints with the same key and action.
        if any((c.topology_key, is_hard(c)) == (self.topology_key, False) for c in constraints):
            kept = tuple(own for own in constraints if not self._concerns(own))
            return pod.with_spec(topology_spread_constraints=kept)
        return SpreadEdit.changed(self, pod)


class CountOwnRevision(SpreadEdit):
    """Pods of other revisions no longer count when the pod is spread, or kept apart."""

    code: ClassVar[str] = "count-own-revision"
    cost: ClassVar[Cost] = Cost.REPAIRED
    label: str = TEMPLATE_HASH_LABEL
    """The label that tells revisions apart."""
    apart: bool = False
    """In the required anti-affinity instead of the spread."""

    @property
    def message(self) -> str:
        where = "required anti-affinity by" if self.apart else "spread over"
        return f"set matchLabelKeys: [{self.label}] in the {where} {self.topology_key}"

    def constraint(self, own: TopologySpreadConstraint) -> TopologySpreadConstraint:
        return replaced(own, match_label_keys=self._keys(own))

    def _keys(self, own: TopologySpreadConstraint | PodAffinityTerm) -> tuple[str, ...]:
        return tuple(dict.fromkeys([*own.match_label_keys, self.label]))

    def changed(self, pod: Pod) -> Pod:
        if not self.apart:
            return SpreadEdit.changed(self, pod)
        affinity = pod.spec.affinity
        anti = affinity.pod_anti_affinity if affinity is not None else None
        if affinity is None or anti is None:
            return pod
        terms = tuple(
            replaced(term, match_label_keys=self._keys(term))
            if term.topology_key == self.topology_key
            else term
            for term in anti.required
        )
        anti = replaced(anti, required=terms)
        return pod.with_spec(affinity=replaced(affinity, pod_anti_affinity=anti))


# The host's network


class DropHostPort(PodEdit):
    """The pod gives up a port on the host."""

    code: ClassVar[str] = "drop-host-port"
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    port: int
    protocol: str

    @property
    def message(self) -> str:
        return f"remove host port {self.port}/{self.protocol}"

    def changed(self, pod: Pod) -> Pod:
        return pod.with_containers(lambda own: own.without_host_port(self.port, self.protocol))


class LeaveHostNetwork(PodEdit):
    """The pod gets its own network; on the host's network, each of its ports is a host port."""

    code: ClassVar[str] = "leave-host-network"
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    gives_up: ClassVar[bool] = True

    @property
    def message(self) -> str:
        return "set hostNetwork: false and remove every host port"

    def changed(self, pod: Pod) -> Pod:
        without = pod.with_spec(host_network=False)
        for container in (*pod.spec.containers, *pod.spec.init_containers):
            for port in container.ports:
                without = DropHostPort(port.host_port, port.protocol or "TCP").changed(without)
        return without
