"""Finds ReadWriteOnce claims that two pods would use at once, for `check --no-cluster`.

Only one node can attach such a volume, so a second pod starts only if it happens to get the same
node. With a real cluster, the simulation shows where the pods go. Without one, this module reads
the manifests for three cases: several replicas, the extra pod of a rolling update, and two
workloads that name the same claim. A `Target` is one workload of the manifests.
"""

from typing import Final, NamedTuple

from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.target import Target
from kschedx.changes.detection.facts import ClaimSharers
from kschedx.model.api.pod import PodAffinityTerm, PodSpec
from kschedx.model.api.selectors import IN, NodeSelectorTerm, may_match
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.scheduling.placement import HOSTNAME
from kschedx.model.cluster.storage.attachments import is_for_one_node
from kschedx.model.cluster.storage.claims import named_claims
from kschedx.model.cluster.workloads.ownership import template_of
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import Label, Row
lazy from kschedx.diagnosis.diagnoses.storage.matching import volume_differences


class ClaimConflict(NamedTuple):
    """One way in which two pods come to use a claim at once, with the words for it."""

    headline: str
    """The headline, with "{}" for the name of the workload."""
    row: Row
    sharers: ClaimSharers
    is_for_later: bool = False
    """Whether only the next rollout has the conflict, and not the change."""


_SURGE_CONFLICT: Final = ClaimConflict(
    "a rollout of {} may get stuck",
    Row(Label.STRATEGY, "the new pod starts first, and on another node it waits for the volume"),
    "surge",
)
_LATER_SURGE_CONFLICT: Final = _SURGE_CONFLICT._replace(
    headline="the next rollout of {} may get stuck", is_for_later=True
)
_REPLICA_CONFLICT: Final = ClaimConflict(
    "some pods of {} may not start",
    Row(Label.WHY, "its pods share the claim, so those on other nodes than the first one wait"),
    "replicas",
)


def claims_by_conflict(applied: SimulatedApply, target: Target) -> dict[ClaimConflict, list[str]]:
    """Return the names of a workload's ReadWriteOnce claims that two nodes may need at once."""
    item = target.rollable
    if item is None or not applied.before.is_invented:
        return {}
    written = applied.plan.manifests.applied_objects
    names_by_conflict: dict[ClaimConflict, list[str]] = {}
    for name in dict.fromkeys(named_claims(item.template.spec)):
        claim = written.get(PersistentVolumeClaim, f"{target.shown_name.namespace}/{name}")
        if claim is None or set(claim.spec.access_modes) != {"ReadWriteOnce"}:
            continue
        if _is_never_attached(claim, written):
            continue
        if conflict := _find_conflict(applied, target, item, name):
            names_by_conflict.setdefault(conflict, []).append(name)
    return names_by_conflict


def _find_conflict(
    applied: SimulatedApply, target: Target, item: Rollable, claim_name: str
) -> ClaimConflict | None:
    """Return how a pod on another node may come to use the workload's claim; None if none can."""
    has_several_pods = len(applied.pods(target)) > 1
    may_spread = not _stays_on_one_node(target, applied)
    surges = item.needs_spare_capacity and may_spread
    if has_several_pods and may_spread:
        return _REPLICA_CONFLICT
    # An old pod that does not use the claim cannot block this rollout.
    if surges and claim_name in named_claims(template_of(target.stored or target.item).spec):
        return _SURGE_CONFLICT
    if other := _other_user(applied, target, claim_name):
        why = f"{other.shown_name} uses it too, and on another node one of them waits"
        return ClaimConflict("the pod of {} may not start", Row(Label.WHY, why), "workloads")
    return _LATER_SURGE_CONFLICT if surges else None


def _stays_on_one_node(target: Target, applied: SimulatedApply) -> bool:
    """Return whether all pods of a workload must have the same node, also during a rollout."""
    spec = target.template.spec
    if _names_one_node(spec):
        return True
    return any(_keeps_together(term, target, applied) for term in _same_node_terms(spec))


def _names_one_node(spec: PodSpec) -> bool:
    """Return whether a pod's node name, node selector or node affinity leaves only one node."""
    if spec.node_name or HOSTNAME in spec.node_selector:
        return True
    affinity = spec.affinity and spec.affinity.node_affinity
    terms = affinity.required.node_selector_terms if affinity and affinity.required else ()
    # A node needs to match only one term, so every term must name the same single node.
    names_of_terms = [_named_nodes(term) for term in terms]
    return all(names_of_terms) and len(set[str]().union(*names_of_terms)) == 1


def _named_nodes(term: NodeSelectorTerm) -> set[str]:
    """Return the nodes that a term of a node affinity lists; none if it does not list any."""
    by_label = (rule for rule in term.match_expressions if rule.key == HOSTNAME)
    rules = (rule for rule in (*by_label, *term.match_fields) if rule.operator == IN)
    return {name for rule in rules for name in rule.values}


def _same_node_terms(spec: PodSpec) -> list[PodAffinityTerm]:
    """Return the required pod affinity terms that ask for the same node as other pods."""
    affinity = spec.affinity and spec.affinity.pod_affinity
    terms = affinity.required if affinity else ()
    return [term for term in terms if term.topology_key == HOSTNAME]


def _keeps_together(term: PodAffinityTerm, target: Target, applied: SimulatedApply) -> bool:
    """Return whether a pod affinity term keeps all pods of its own workload on one node.

    For that, it must select the workload's old and new pods, and no pod that is free to go
    elsewhere.
    """
    if term.match_label_keys or term.mismatch_label_keys:  # they may tell the revisions apart
        return False
    namespace = target.shown_name.namespace
    if term.namespace_selector is not None or set(term.namespaces) - {namespace}:
        return False
    templates = target.template, template_of(target.stored or target.item)
    if not all(may_match(term.label_selector, template.metadata.labels) for template in templates):
        return False
    # A pod may also follow the selected pods of another workload, wherever those are. So every
    # selected workload must have the same term.
    neighbors = (other for other in applied.targets if other.shown_name.namespace == namespace)
    return all(
        term in _same_node_terms(other.template.spec)
        for other in neighbors
        if may_match(term.label_selector, other.template.metadata.labels)
    )


def _other_user(applied: SimulatedApply, target: Target, claim_name: str) -> Target | None:
    """Return the first workload of the manifests that uses the claim, if `target` is a later one.

    Return None otherwise, so that the first user is not reported too. Also return None if any
    user asks for a certain node, because the pods may then be meant to run together.
    """
    users: list[Target] = []
    for other in applied.targets:
        if not other.rollable or other.shown_name.namespace != target.shown_name.namespace:
            continue
        if claim_name in named_claims(other.template.spec) and applied.pods(other):
            users.append(other)
    if target not in users[1:] or any(_restricts_node(user.template.spec) for user in users):
        return None
    return users[0]


def _restricts_node(spec: PodSpec) -> bool:
    """Return whether a pod asks for a certain node, or has a required pod affinity."""
    affinity = spec.affinity and spec.affinity.pod_affinity
    return bool(affinity and affinity.required) or _names_one_node(spec)


def _is_never_attached(claim: PersistentVolumeClaim, written: Snapshot) -> bool:
    """Return whether the manifests have volumes for the claim, and none is limited to one node.

    Kubernetes enforces ReadWriteOnce when it attaches a volume. A volume such as an NFS share is
    only mounted, so several nodes can use it anyway.
    """
    volumes = written.all(PersistentVolume).values()
    if claim.spec.volume_name:
        matching = [volume for volume in volumes if volume.name == claim.spec.volume_name]
    else:
        matching = [volume for volume in volumes if not any(volume_differences(claim, volume))]
    return bool(matching) and not any(is_for_one_node(volume, written) for volume in matching)
