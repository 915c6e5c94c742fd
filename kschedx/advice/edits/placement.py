"""Edits of the rules on where a pod may run: tolerations, selectors, affinities and spread.

An edit is one change that a fix proposes, such as "tolerate the taint gpu:NoSchedule". Each class
here changes a pod's spec in `apply_to_pod`, and its base class `PodEdit` derives the patch of the
workload from that. `Edit` in `edit.py` documents the other members, such as `message` (the text for
programs), `describe` (the text for people) and `proviso` (a condition that only the user can
judge).
"""

from collections.abc import Iterator, Sequence
from typing import ClassVar, Final, Self

from kschedx.advice.edits.edit import NODE_OWNER, Cost, FixScope, PodEdit
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.base.words import inflect, join_names, noun_and_names
from kschedx.model.api.meta import LabelSelector
from kschedx.model.api.node import Taint
from kschedx.model.api.pod import (
    Affinity,
    Pod,
    PodAffinity,
    PodAffinityTerm,
    PodSpec,
    Toleration,
    TopologySpreadConstraint,
)
from kschedx.model.api.selectors import may_match
from kschedx.model.api.workloads.workload import TEMPLATE_HASH_LABEL, Workload
from kschedx.model.cluster.scheduling.placement import (
    HOSTNAME,
    RequiredNodeAffinity,
    is_hard_spread,
    tolerates,
)
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.wording.names import topology_word
from kschedx.model.cluster.workloads.ownership import is_one_per_node, pods_of, template_owner
from kschedx.model.ecosystem.taints import GPU, SPOT, TaintPurpose, purpose_of
from kschedx.rows.row import Label, Row

NODE_AFFINITY: Final = "nodeAffinity"
POD_AFFINITY: Final = "podAffinity"
POD_ANTI_AFFINITY: Final = "podAntiAffinity"
_SPOT_WORDS: Final = lazy_compile(r"(?ai)(?<![a-z])(spot|preemptible)(?![a-z])")
"""Pattern of the words by which a taint marks nodes that the cloud may take back."""


# Edits of the rules about nodes


def needs_devices(pod: PodView) -> bool:
    """Return whether the pod has a device claim, or requests an extended resource."""
    return bool(pod.pod.spec.resource_claims) or any("/" in name for name in pod.spec_requests)


def accepts_node_without_taint(key: str, pod: Pod, cluster: ClusterView) -> bool:
    """Return whether the pod's selector and node affinity accept a node without the taint `key`."""
    wanted = RequiredNodeAffinity.of(pod)
    return any(
        wanted.matches(node) and all(taint.key != key for taint in node.node.spec.taints)
        for node in cluster.nodes.values()
    )


class AddToleration(PodEdit):
    """An edit that adds a toleration for one taint to the pod."""

    code: ClassVar[str] = "add-toleration"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.ADD_TOLERATION
    approver: ClassVar[str] = NODE_OWNER
    question: ClassVar[str] = "whether the pod may use them"
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    taint: Taint

    @property
    def message(self) -> str:
        return f"tolerate {self.taint}"

    def describe_together(self, others: Sequence[Self], scope: FixScope) -> str:
        if not others and (purpose := self._purpose):
            return f"let {scope.workload_text} run on {purpose.kind} nodes, with a toleration"
        taints = noun_and_names("taint", [str(edit.taint) for edit in (self, *others)])
        return f"let {scope.workload_text} tolerate the {taints}"

    @property
    def proviso(self) -> str:
        return self._purpose.safe_if_clause if self._purpose else ""

    def open_proviso(self, scope: FixScope) -> str:
        """Return the proviso, unless the pod evidently belongs on the GPU nodes with this taint.

        It does if it needs devices, or if it selects only nodes with the taint.
        """
        if self._purpose is not GPU:
            return self.proviso
        pod = scope.pod
        cluster = scope.cluster
        has_choice = accepts_node_without_taint(self.taint.key, pod, cluster)
        return self.proviso if has_choice and not needs_devices(cluster.view(pod)) else ""

    def rows(self, scope: FixScope) -> Iterator[Row]:
        # Pods that already run there are only worth naming if the taint's purpose is unknown.
        count = 0 if self._purpose else self._count_pods_on_tainted_nodes(scope)
        for row in super().rows(scope):
            # Asking the nodes' owner matters less if the taint's purpose is known, or if other
            # pods of the workload tolerate it already. Only --details then shows the row.
            yield row.as_detail() if self._purpose or count else row
        if count:
            runs = inflect(count, "runs", "run")
            yield Row(Label.NOTE, f"{count} of its pods already {runs} there with that toleration")

    def _count_pods_on_tainted_nodes(self, scope: FixScope) -> int:
        """Count the workload's Ready pods that tolerate the taint and run on a node with it.

        A pod without the toleration does not count: it only got its node before the taint was set.
        """
        snapshot = scope.cluster.snapshot
        nodes = scope.cluster.nodes
        workload = template_owner(scope.pod, snapshot)
        if not isinstance(workload, Workload):
            return 0
        count = 0
        for pod in pods_of(snapshot, workload):
            if not pod.ready or pod.spec.node_name not in nodes:
                continue
            if self.taint not in nodes[pod.spec.node_name].node.spec.taints:
                continue
            if any(tolerates(toleration, self.taint) for toleration in pod.spec.tolerations):
                count += 1
        return count

    @property
    def _purpose(self) -> TaintPurpose | None:
        """The kind of node that the taint marks, such as spot or GPU.

        It is None unless the pod's owner can judge alone whether the pod may run on such nodes.
        """
        key = self.taint.key
        value = self.taint.value
        if self.is_spot:
            return SPOT
        if (purpose := purpose_of(key, value)) is not None and purpose.safe_if_clause:
            return purpose
        if key.endswith("/arch"):
            return TaintPurpose(value, "if its images are built for them")
        return None

    @property
    def is_spot(self) -> bool:
        """Whether the taint marks nodes that the cloud may take back."""
        return bool(_SPOT_WORDS.search(str(self.taint)))

    def apply_to_pod(self, pod: Pod) -> Pod:
        key = self.taint.key
        value = self.taint.value
        effect = self.taint.effect
        toleration = Toleration(key, "Equal" if value else "Exists", value, effect)
        return pod.with_spec(tolerations=(*pod.spec.tolerations, toleration))


class DropNodeSelector(PodEdit):
    """An edit that removes one label from the pod's nodeSelector."""

    code: ClassVar[str] = "drop-node-selector"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RELAX_RULE
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    proviso: ClassVar[str] = "if it may run on other nodes"
    key: str
    value: str

    @property
    def message(self) -> str:
        return f"remove {self.key}={self.value} from the nodeSelector"

    def describe_together(self, others: Sequence[Self], scope: FixScope) -> str:
        labels = join_names([f"{edit.key}={edit.value}" for edit in (self, *others)])
        return f"remove {labels} from the nodeSelector of {scope.workload_text}"

    def lost_data(self, pod: Pod) -> Iterator[str]:
        return _describe_lost_host_data(pod)

    def apply_to_pod(self, pod: Pod) -> Pod:
        selector = {key: value for key, value in pod.spec.node_selector.items() if key != self.key}
        return pod.with_spec(node_selector=selector)


class AddNodeSelector(PodEdit):
    """An edit that adds one label to the pod's nodeSelector, in place of any nodeName."""

    code: ClassVar[str] = "add-node-selector"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CREATE_MISSING
    key: str
    value: str

    @property
    def message(self) -> str:
        return f"add {self.key}={self.value} to the nodeSelector"

    def apply_to_pod(self, pod: Pod) -> Pod:
        selector = {**pod.spec.node_selector, self.key: self.value}
        return pod.with_spec(node_selector=selector, node_name="")


class DropNodeName(PodEdit):
    """An edit that removes spec.nodeName, so that the scheduler chooses the node."""

    code: ClassVar[str] = "drop-node-name"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    needs_diff: ClassVar[bool] = True
    node: str

    @property
    def message(self) -> str:
        return f"remove nodeName {self.node}"

    def describe(self, scope: FixScope) -> str:
        return f"remove nodeName from {scope.workload_text}, so that the scheduler chooses a node"

    def apply_to_pod(self, pod: Pod) -> Pod:
        return pod.with_spec(node_name="")


class AffinityEdit(PodEdit):
    """Base class of the edits that loosen a required affinity."""

    cost: ClassVar[Cost] = Cost.RULE_LOOSENED

    def loosen(self, affinity: Affinity) -> Affinity:
        raise NotImplementedError

    def apply_to_pod(self, pod: Pod) -> Pod:
        affinity = pod.spec.affinity
        return pod if affinity is None else pod.with_spec(affinity=self.loosen(affinity))


class DropNodeAffinity(AffinityEdit):
    """An edit that removes the pod's required node affinity and keeps the preferred one."""

    code: ClassVar[str] = "drop-node-affinity"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RELAX_RULE
    removes_placement_rule: ClassVar[bool] = True
    rule: ClassVar[tuple[str, ...]] = (NODE_AFFINITY,)
    proviso: ClassVar[str] = "if it may run on other nodes"
    required: str
    """The requirement in words, such as "zone in (a, b)"."""
    keys: tuple[str, ...] = ()
    """The label keys that the requirement tests."""

    @property
    def message(self) -> str:
        return " ".join(filter(None, ("remove the required node affinity", self.required)))

    def describe(self, scope: FixScope) -> str:
        return f"remove the required node affinity of {scope.workload_text}"

    def lost_data(self, pod: Pod) -> Iterator[str]:
        return _describe_lost_host_data(pod)

    def loosen(self, affinity: Affinity) -> Affinity:
        return affinity.without_required_node_affinity()


def _describe_lost_host_data(pod: Pod) -> Iterator[str]:
    """Yield a warning if the pod has hostPath volumes, whose files another node would lack.

    A DaemonSet's pod gets no warning, because it is meant to use the files of each node.
    """
    names = [volume.name for volume in pod.spec.volumes if volume.host_path is not None]
    if names and not is_one_per_node(pod):
        volumes = noun_and_names("volume", names)
        yield f"the data of its hostPath {volumes} stays behind"


class WidenNodeAffinity(AffinityEdit):
    """An edit that lets the pod's required node affinity accept one more value of a label."""

    code: ClassVar[str] = "widen-node-affinity"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RELAX_RULE
    rule: ClassVar[tuple[str, ...]] = (NODE_AFFINITY,)
    key: str
    value: str

    @property
    def message(self) -> str:
        return f"also accept {self.key}={self.value} in the required node affinity"

    def lost_data(self, pod: Pod) -> Iterator[str]:
        return _describe_lost_host_data(pod)

    def describe(self, scope: FixScope) -> str:
        return f"let the node affinity of {scope.workload_text} accept {self.key}={self.value} too"

    def loosen(self, affinity: Affinity) -> Affinity:
        return affinity.with_accepted_value(self.key, self.value)


# Edits of the rules about other pods


class DropPodAffinity(AffinityEdit):
    """An edit that removes the pod's required pod affinity or anti-affinity for a topology key."""

    code: ClassVar[str] = "drop-pod-affinity"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RELAX_RULE
    removes_placement_rule: ClassVar[bool] = True
    topology_key: str
    selector: str
    """The rule's label selector, as text for the user."""
    is_anti_affinity: bool
    """Whether the edit removes the anti-affinity, and not the affinity."""

    @property
    def rule(self) -> tuple[str, ...]:
        return (POD_ANTI_AFFINITY if self.is_anti_affinity else POD_AFFINITY, self.topology_key)

    @property
    def message(self) -> str:
        kind = "anti-affinity" if self.is_anti_affinity else "affinity"
        where = "next to them" if self.is_anti_affinity else "without them"
        return (
            f"remove the required {kind} to pods matching {self.selector} by {self.topology_key}, "
            f"so that it may run {where}"
        )

    def describe(self, scope: FixScope) -> str:
        kind = "anti-affinity" if self.is_anti_affinity else "affinity"
        return f"remove the required {kind} to pods with {self.selector} from {scope.workload_text}"

    @property
    def drawback(self) -> str:
        domain = topology_word(self.topology_key)
        if self.is_anti_affinity:
            return f"it may share a {domain} with those pods"
        return f"it may no longer share a {domain} with those pods"

    def drawbacks(self, pod: Pod) -> Iterator[str]:
        affinity = pod.spec.affinity and pod.spec.affinity.pod_anti_affinity
        terms = affinity.required if affinity and self.is_anti_affinity else ()
        keeps_replicas_apart = any(
            term.topology_key == self.topology_key and may_match(term.label_selector, pod.labels)
            for term in terms
        )
        if keeps_replicas_apart:
            yield f"the pods may share one {topology_word(self.topology_key)}, and fail together"
        else:
            yield self.drawback

    def loosen(self, affinity: Affinity) -> Affinity:
        return affinity.without_required_pod_terms(self.topology_key, anti=self.is_anti_affinity)


class WidenPodAffinity(AffinityEdit):
    """An edit that widens a required pod affinity to a larger domain, such as from node to zone."""

    code: ClassVar[str] = "widen-pod-affinity"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RELAX_RULE
    needs_diff: ClassVar[bool] = True
    topology_key: str
    wider_key: str
    """The topology key that replaces `topology_key`."""
    selector: str
    """The rule's label selector, as text for the user."""

    @property
    def rule(self) -> tuple[str, ...]:
        return (POD_AFFINITY, self.topology_key)

    @property
    def message(self) -> str:
        return (
            f"widen the required affinity to pods matching {self.selector} from "
            f"{self.topology_key} to {self.wider_key}"
        )

    def describe(self, scope: FixScope) -> str:
        wider = topology_word(self.wider_key)
        before = topology_word(self.topology_key)
        return (
            f"require only the same {wider} as the pods with {self.selector}, not the same {before}"
        )

    def loosen(self, affinity: Affinity) -> Affinity:
        return affinity.with_wider_topology(self.topology_key, self.wider_key)


class KeepOnOneNode(PodEdit):
    """An edit that adds a pod affinity, so that all pods of the workload run on the same node."""

    code: ClassVar[str] = "keep-on-one-node"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STRATEGY
    needs_diff: ClassVar[bool] = True
    drawback: ClassVar[str] = "its pods fail together with that node, and share the volume"
    labels: tuple[tuple[str, str], ...]
    """The labels of the pods with which to share a node, as (key, value)."""

    @property
    def message(self) -> str:
        labels = ",".join(f"{key}={value}" for key, value in self.labels)
        return f"keep all its pods on one node (required pod affinity to {labels})"

    def describe(self, scope: FixScope) -> str:
        return f"keep all pods of {scope.workload_text} on one node, with a pod affinity"

    def apply_to_pod(self, pod: Pod) -> Pod:
        term = PodAffinityTerm(HOSTNAME, LabelSelector(dict(self.labels)))
        affinity = pod.spec.affinity or Affinity()
        pod_affinity = affinity.pod_affinity or PodAffinity()
        pod_affinity = replace(pod_affinity, required=(*pod_affinity.required, term))
        return pod.with_spec(affinity=replace(affinity, pod_affinity=pod_affinity))


class RunBeside(KeepOnOneNode):
    """An edit that adds a pod affinity, so that the pod shares a node with another workload."""

    code: ClassVar[str] = "run-beside"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CREATE_MISSING
    drawback: ClassVar[str] = "both workloads fail together with that node"
    other: str
    """The other workload, such as "StatefulSet db"."""

    @property
    def message(self) -> str:
        return f"run on the same node as {self.other}, with a pod affinity"

    def describe(self, scope: FixScope) -> str:
        return f"let {scope.workload_text} {self.message}"


# Edits of topology spread constraints


class SpreadEdit(PodEdit):
    """Base class of the edits of a pod's DoNotSchedule spread constraints for one topology key."""

    cost: ClassVar[Cost] = Cost.RULE_LOOSENED

    topology_key: str

    def apply_to_constraint(self, constraint: TopologySpreadConstraint) -> TopologySpreadConstraint:
        raise NotImplementedError

    def _concerns(self, constraint: TopologySpreadConstraint) -> bool:
        return constraint.topology_key == self.topology_key and is_hard_spread(constraint)

    def apply_to_pod(self, pod: Pod) -> Pod:
        constraints = tuple(
            self.apply_to_constraint(constraint) if self._concerns(constraint) else constraint
            for constraint in pod.spec.topology_spread_constraints
        )
        return pod.with_spec(topology_spread_constraints=constraints)


class HonorTaints(SpreadEdit):
    """An edit that makes a spread constraint ignore nodes with taints that are not tolerated."""

    code: ClassVar[str] = "honor-taints-in-spread"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RELAX_RULE
    since_minor: ClassVar[int] = 26
    cost: ClassVar[Cost] = Cost.REPAIRED
    needs_diff: ClassVar[bool] = True

    @classmethod
    def for_each_topology_key(cls, spec: PodSpec) -> tuple[Self, ...]:
        """Return an edit for each topology key whose required spread still counts tainted nodes."""
        rules = filter(is_hard_spread, spec.topology_spread_constraints)
        keys = (rule.topology_key for rule in rules if rule.node_taints_policy != "Honor")
        return tuple(map(cls, dict.fromkeys(keys)))

    @property
    def message(self) -> str:
        return f"set nodeTaintsPolicy: Honor in the spread over {self.topology_key}"

    def describe(self, scope: FixScope) -> str:
        return "let the spread rule ignore tainted nodes (nodeTaintsPolicy: Honor)"

    def apply_to_constraint(self, constraint: TopologySpreadConstraint) -> TopologySpreadConstraint:
        return replace(constraint, node_taints_policy="Honor")


class LowerMinDomains(SpreadEdit):
    """An edit that lowers the minDomains of a spread constraint."""

    code: ClassVar[str] = "lower-min-domains"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RELAX_RULE
    before: int
    after: int

    @property
    def message(self) -> str:
        return f"lower minDomains over {self.topology_key} from {self.before} to {self.after}"

    def describe(self, scope: FixScope) -> str:
        return f"lower minDomains from {self.before} to {self.after}"

    def apply_to_constraint(self, constraint: TopologySpreadConstraint) -> TopologySpreadConstraint:
        return replace(constraint, min_domains=self.after)


class CountOwnRevision(SpreadEdit):
    """An edit that makes topology spread or anti-affinity count only pods of the same revision."""

    code: ClassVar[str] = "count-own-revision"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STRATEGY
    since_minor: ClassVar[int] = 27
    cost: ClassVar[Cost] = Cost.REPAIRED
    needs_diff: ClassVar[bool] = True
    label: str = TEMPLATE_HASH_LABEL
    """The pod label that identifies a revision, such as "pod-template-hash"."""
    in_anti_affinity: bool = False
    """Whether the edit changes the required anti-affinity, and not the spread constraints."""

    @property
    def message(self) -> str:
        where = "required anti-affinity by" if self.in_anti_affinity else "spread over"
        return f"set matchLabelKeys: [{self.label}] in the {where} {self.topology_key}"

    def describe(self, scope: FixScope) -> str:
        rule = "anti-affinity" if self.in_anti_affinity else "spread rule"
        return f"let the {rule} count only the pods of the same revision (matchLabelKeys)"

    def apply_to_constraint(self, constraint: TopologySpreadConstraint) -> TopologySpreadConstraint:
        return replace(constraint, match_label_keys=self._keys_with_revision(constraint))

    def _keys_with_revision(
        self, constraint: TopologySpreadConstraint | PodAffinityTerm
    ) -> tuple[str, ...]:
        """Return the matchLabelKeys of a constraint or term, with the revision's label added."""
        return tuple(dict.fromkeys([*constraint.match_label_keys, self.label]))

    def apply_to_pod(self, pod: Pod) -> Pod:
        if not self.in_anti_affinity:
            return SpreadEdit.apply_to_pod(self, pod)
        affinity = pod.spec.affinity
        anti_affinity = affinity.pod_anti_affinity if affinity is not None else None
        if affinity is None or anti_affinity is None:
            return pod
        terms = tuple(
            replace(term, match_label_keys=self._keys_with_revision(term))
            if term.topology_key == self.topology_key
            else term
            for term in anti_affinity.required
        )
        anti_affinity = replace(anti_affinity, required=terms)
        return pod.with_spec(affinity=replace(affinity, pod_anti_affinity=anti_affinity))
