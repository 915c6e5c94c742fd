"""Finds the workloads whose new pods need a place that was not read, and words their doubts.

A new pod is compared with the running pods of its workload, and not with the earlier template,
which may be stuck itself. So a rollback needs only room, and a new image on top of a mistyped
selector keeps the doubt about that selector.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import join_all
from kschedx.changes.deploy.target import Target
from kschedx.changes.detection.more_places import needs_of_more_pods
from kschedx.changes.detection.new_needs import (
    ComparedPod,
    NewNeed,
    needs_beyond_other_pods,
    needs_beyond_own_pods,
)
from kschedx.changes.detection.new_pods.makers import (
    as_run,
    needs_new_pod,
    targets_with_new_pods,
)
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import ABOUT_LACKING_PLACE, ABOUT_LATER_ROOM, RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.changes.verdicts.room import placement_clause, room_clause
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.pod_fields import RuleKind
from kschedx.model.api.policy import LimitRange
from kschedx.model.api.scheduling import PriorityClass, RuntimeClass
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.scheduling.accounting import Amounts
from kschedx.model.cluster.storage.claims import named_claims
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import (
    controller_chain,
    is_one_per_node,
    pods_in_namespace,
    pods_of,
    templates_of,
    wants_pods,
)
from kschedx.model.cluster.workloads.template_differences import (
    PlacementRule,
    TemplateDifferences,
    placement_rules,
)
from kschedx.model.snapshot.snapshot import Snapshot

_CONDITION_TAINTS: Final = "node.kubernetes.io/"
"""The prefix of the taints for a node's state, which admission and DaemonSets tolerate unasked."""
_KIND_BEHIND_RULE: Final[frozendict[RuleKind, type[Object]]] = frozendict() | {
    RuleKind.PRIORITY_CLASS: PriorityClass,
    RuleKind.RUNTIME_CLASS: RuntimeClass,
    RuleKind.CLAIM: PersistentVolume,
}
"""The kinds besides Node that decide about a rule."""
_MAX_NEEDS: Final = 3
"""A doubt names up to this many needs, and counts the others."""


def doubts_about_places(change: ChangeResult) -> Iterator[Doubt]:
    """Yield `placement` and `room` for each workload that has these doubts."""
    comparison = _Comparison(change)
    with_new_pods = targets_with_new_pods(change)
    for target in (*with_new_pods, *_targets_under_new_limits(change)):
        if doubt := comparison.placement_doubt(target):
            yield doubt
    why = _why_room_is_unknown(change.before)
    for target in with_new_pods:
        name = target.shown_name
        origin = RiskOrigin(name, room_clause([name]), why, about="room", cause=(why, "room"))
        yield Doubt.of(origin, DoubtCode.ROOM)


def later_room_doubt(name: ObjectName, clause: str, cluster: Snapshot) -> Doubt:
    """Return the doubt `room` for pods that only a later rollout or drain creates."""
    why = _why_room_is_unknown(cluster)
    origin = RiskOrigin(name, clause, why, about=ABOUT_LATER_ROOM, cause=(why, clause))
    return Doubt.of(origin, DoubtCode.ROOM, is_about_outcome=False)


def _why_room_is_unknown(cluster: Snapshot) -> str:
    return _describe_unread(Node if cluster.has_unread_nodes else Pod, cluster)


def _targets_under_new_limits(change: ChangeResult) -> Iterator[Target]:
    """Yield the workloads whose next pods may get other requests from a written LimitRange."""
    names = (write.name for write in change.writes if not write.is_unchanged)
    namespaces = {name.namespace for name in names if name.kind == LimitRange.kind_name}
    store = change.world.store
    for owner, item in store.workloads.items() if namespaces else ():
        if owner.namespace in namespaces and store.top_owner(owner) == owner and wants_pods(item):
            yield Target.of(item, item)


def _describe_unread(kind: type[Object], cluster: Snapshot) -> str:
    """Return a clause such as "you may not read nodes"."""
    nouns = {Node: "nodes", Pod: "the pods of other namespaces"}
    noun = nouns.get(kind, f"{kind.kind_name} objects")
    is_forbidden = cluster.coverage.is_unreadable((Node if kind is Pod else kind).kind_name)
    if is_forbidden or (kind is Pod and cluster.is_from_api_server):
        return f"you may not read {noun}"
    return f"the input lacks {noun}"


class _Comparison:
    """Compares the next pods of workloads with the pods that have run before a change."""

    def __init__(self, change: ChangeResult) -> None:
        self._change = change
        self._cluster = change.before.before_changes or change.before
        self._by_namespace: dict[str, list[ComparedPod]] = {}

    def placement_doubt(self, target: Target) -> Doubt | None:
        """Return the doubt about what the target's pods newly need; None if they need only room."""
        needs, subject = self._needs_of(target)
        unread = {need: kind for need in needs if (kind := self._unread_kind(need, target))}
        if not unread:
            return None
        name = target.shown_name
        needs = list(unread)
        whats = [need.what for need in needs[:_MAX_NEEDS]]
        if needs[_MAX_NEEDS:]:
            whats.append(f"{len(needs) - _MAX_NEEDS} more")
        why = _describe_unread(unread[needs[0]], self._cluster)
        clauses = (need.earlier for need in needs[:_MAX_NEEDS])
        earlier = join_all(list(dict.fromkeys(filter(None, clauses))))
        label = f"{subject} {earlier}" if subject else f"no pod runs in namespace {name.namespace}"
        pending = next((need.pending_pod for need in needs if need.pending_pod), "")
        if pending:
            waits = f"pod {pending} is Pending already, and asks for no more"
            label = f"{label}; {waits}" if earlier else waits
        needed = f"{join_all(whats)}, and {why}"
        origin = RiskOrigin(
            name,
            placement_clause([name], needed),
            label,
            suspect_fields=tuple(field for need in needs for field in need.fields),
            about=ABOUT_LACKING_PLACE if pending else "placement",
            cause=(needed, label),  # `check` reports the workloads with the same cause together
        )
        return Doubt.of(origin, DoubtCode.PLACEMENT, details=tuple(need.what for need in needs))

    def _needs_of(self, target: Target) -> tuple[list[NewNeed], str]:
        """Return the new needs, and words for the pods that lack them; "" if there are none."""
        next_pods = self._next_pods(target.item)
        stored = target.stored_cron_job or target.stored or target.replaced_object
        own_pods = self._pods_of(stored)
        earlier = self._compared(filter(_has_run, own_pods))
        subject = "the running pods"
        if stored is not None and not own_pods:  # it is scaled to 0, or waits for its next run
            earlier = self._next_pods(as_run(stored))
            subject = "the earlier pods"
        more = list(self._needs_of_more_pods(target, next_pods, own_pods))
        if earlier:
            needs = [need for pod in next_pods for need in needs_beyond_own_pods(pod, earlier)]
            return _joined_needs(needs, more), subject
        others = self._running_in(target.item.namespace)
        needs = [need for pod in next_pods for need in needs_beyond_other_pods(pod, others)]
        return _joined_needs(needs, more), "the running pods of its namespace" if others else ""

    def _needs_of_more_pods(
        self, target: Target, next_pods: Sequence[ComparedPod], own_pods: Sequence[Pod]
    ) -> Iterator[NewNeed]:
        if target.stored is None or not needs_new_pod(target, self._cluster):
            return
        running = self._compared(filter(_has_run, own_pods))
        rejected = (pod for pod in own_pods if pod.was_found_unschedulable and not pod.terminating)
        waiting = self._compared(rejected)
        neighbours = self._running_in(target.item.namespace)
        for pod in next_pods:
            yield from needs_of_more_pods(target, pod, running, waiting, neighbours)

    def _running_in(self, namespace: str) -> list[ComparedPod]:
        if namespace not in self._by_namespace:
            pods = pods_in_namespace(self._cluster, namespace)
            self._by_namespace[namespace] = self._compared(filter(_has_run, pods))
        return self._by_namespace[namespace]

    def _pods_of(self, item: Object | None) -> Sequence[Pod]:
        """Return the pods that a stored workload has, whether or not they have a node."""
        if isinstance(item, Pod):
            return [item]
        if not isinstance(item, Workload):
            return []
        return [pod for pod in pods_of(self._cluster, item) if not pod.terminal]

    def _next_pods(self, item: Object) -> list[ComparedPod]:
        """Return a new pod for each template of a workload."""
        compared = []
        for template in templates_of(item):
            pod = next_pod_of(item, self._change.world.admission.rules, template)
            rules = _written_rules(placement_rules(pod), named_claims(template.spec))
            compared.append(ComparedPod(pod, self._requests_of(pod), rules))
        return compared

    def _compared(self, pods: Iterable[Pod]) -> list[ComparedPod]:
        compared = []
        added_by_revision: dict[object, tuple[PlacementRule, ...]] = {}
        for pod in pods:
            revision = pod.metadata.owner_references, pod.spec.tolerations
            if revision not in added_by_revision:
                added_by_revision[revision] = self._added_tolerations(pod)
            added = added_by_revision[revision]
            own = (rule for rule in placement_rules(pod) if rule not in added)
            rules = _written_rules(own, named_claims(pod.spec))
            compared.append(ComparedPod(self._unpinned(pod), self._requests_of(pod), rules))
        return compared

    def _added_tolerations(self, pod: Pod) -> tuple[PlacementRule, ...]:
        """Return the tolerations that admission has given a pod, and will give the next one too."""
        differences = TemplateDifferences.of(pod, self._cluster)
        owners = controller_chain(pod, self._cluster)
        if owners and owners[0].may_have_changed_since(pod):
            return ()
        return tuple(rule for rule in differences.added_rules if rule.kind is RuleKind.TOLERATION)

    @staticmethod
    def _unpinned(pod: Pod) -> Pod:
        """Return a DaemonSet's pod without the node name that its controller has added."""
        affinity = pod.spec.affinity
        if affinity is None or not is_one_per_node(pod):
            return pod
        node_affinity = affinity.node_affinity
        if node_affinity is None or node_affinity.required is None:
            return pod
        required = node_affinity.required
        terms = tuple(replace(term, match_fields=()) for term in required.node_selector_terms)
        required = replace(required, node_selector_terms=terms)
        return pod.with_spec(
            affinity=replace(affinity, node_affinity=replace(node_affinity, required=required))
        )

    def _requests_of(self, pod: Pod) -> Amounts:
        return PodView.of(pod, self._change.control_plane.scheduler.accounting).spec_requests

    def _unread_kind(self, need: NewNeed, target: Target) -> type[Object] | None:
        """Return the unread kind that would settle a need; None if the simulation has done so."""
        cluster = self._cluster
        rule = need.rule
        if rule is not None and rule.kind is RuleKind.CLAIM:
            # A claim that has no volume yet is tied to no node.
            claim = cluster.get(PersistentVolumeClaim, f"{target.item.namespace}/{rule.key}")
            if claim is None or not claim.spec.volume_name:
                return None
        if rule is not None and not cluster.was_read(_KIND_BEHIND_RULE[rule.kind]):
            return _KIND_BEHIND_RULE[rule.kind]
        is_about_nodes = rule is None or rule.kind is not RuleKind.PRIORITY_CLASS
        if cluster.has_unread_nodes and is_about_nodes:
            return Node
        return Pod if need.pending_pod else None


def _joined_needs(needs: Sequence[NewNeed], more: Sequence[NewNeed]) -> list[NewNeed]:
    """Return both lists. A pod that is Pending for no known rule backs up the first of `needs`."""
    if needs and more and not more[0].fields:
        return [needs[0]._replace(pending_pod=more[0].pending_pod), *needs[1:]]
    return [*needs, *more]


def _has_run(pod: Pod) -> bool:
    """Return whether a node has taken the pod."""
    return bool(pod.spec.node_name) and pod.status.phase != "Failed"


def _written_rules(rules: Iterable[PlacementRule], claims: Sequence[str]) -> list[PlacementRule]:
    """Return the rules without the usual tolerations, and without claims other than `claims`."""
    written = []
    for rule in rules:
        is_usual = rule.kind is RuleKind.TOLERATION and rule.key.startswith(_CONDITION_TAINTS)
        is_own_claim = rule.kind is RuleKind.CLAIM and rule.key not in claims
        if not (is_usual or is_own_claim):
            written.append(rule)
    return written
