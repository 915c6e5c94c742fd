"""The ReadWriteOnce claims that two pods use at once, in a cluster that is only assumed."""

from collections.abc import Iterator
from typing import Final

from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.target import CHANGED, Target
from kschedx.changes.detection import suspects
from kschedx.changes.detection.facts import ClaimUsedTwice, Sharers
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Obstacle, RiskTopic
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import PodAffinityTerm, PodSpec
from kschedx.model.api.selectors import IN, NodeSelectorTerm, may_match
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim
from kschedx.model.cluster.attachments import is_for_one_node
from kschedx.model.cluster.claims import named_claims
from kschedx.model.cluster.ownership import template_of
from kschedx.model.cluster.placement import HOSTNAME
from kschedx.model.snapshot.snapshot import Snapshot

_SURGE: Final[tuple[str, Row, Sharers]] = (
    "a rollout of {} may get stuck",
    Row(Label.STRATEGY, "the new pod starts first, and on another node it waits for the volume"),
    "surge",
)
_SHARED: Final[tuple[str, Row, Sharers]] = (
    "some pods of {} may not start",
    Row(Label.WHY, "its pods share the claim, so those on other nodes than the first one wait"),
    "replicas",
)


def shared_volumes(applied: SimulatedApply) -> Iterator[Obstacle]:
    """Yield the workloads whose pods start only if they get the same node."""
    claims = applied.plan.manifests.objects.all(PersistentVolumeClaim)
    for target in applied.targets if applied.before.assumed_nodes else ():
        item = target.rollable
        name = target.shown
        several = len(applied.pods(target)) > 1
        if item is None:
            continue
        for used in named_claims(item.template.spec):
            key = f"{name.namespace}/{used}"
            if key not in claims or {*claims[key].spec.access_modes} != {"ReadWriteOnce"}:
                continue
            if _is_never_attached(claims[key], applied.plan.manifests.objects):
                continue
            if (several or item.needs_spare_capacity) and not _stays_on_one_node(target, applied):
                headline, row, by = _SHARED if several else _SURGE
            elif other := _other_user(applied, target, used):
                why = f"{other.shown} uses it too, and on another node one of them waits"
                headline = "the pod of {} may not start"
                row = Row(Label.WHY, why)
                by = "workloads"
            else:
                continue
            origin = RiskOrigin(
                name,
                headline.format(name),
                f"claim {used} is ReadWriteOnce, so only one node can use it",
                (row,),
                facts=ClaimUsedTwice(by),
                suspects=tuple(suspects.claim_name(key)),
                # A finding of the base must not hide that of a change which starts a rollout.
                about=f"rollout with volume of {key}"
                if target.change == CHANGED
                else f"volume of {key}",
            )
            yield RiskTopic.MAY_STOP, origin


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
    names_of_terms = [_named_nodes(term) for term in terms]
    return all(names_of_terms) and len(set[str]().union(*names_of_terms)) == 1


def _named_nodes(term: NodeSelectorTerm) -> set[str]:
    """Return the nodes that a term of a node affinity lists; none if it does not list any."""
    by_label = (rule for rule in term.match_expressions if rule.key == HOSTNAME)
    rules = (rule for rule in (*by_label, *term.match_fields) if rule.operator == IN)
    return {name for rule in rules for name in rule.values}


def _same_node_terms(spec: PodSpec) -> list[PodAffinityTerm]:
    """Return the required pod affinities that ask for the very node of other pods."""
    affinity = spec.affinity and spec.affinity.pod_affinity
    terms = affinity.required if affinity else ()
    return [term for term in terms if term.topology_key == HOSTNAME]


def _keeps_together(term: PodAffinityTerm, target: Target, applied: SimulatedApply) -> bool:
    """Return whether a pod affinity selects all pods of its own workload, and no free ones."""
    if term.match_label_keys or term.mismatch_label_keys:  # they may tell the revisions apart
        return False
    namespace = target.shown.namespace
    if term.namespace_selector is not None or set(term.namespaces) - {namespace}:
        return False
    templates = target.template, template_of(target.before or target.item)
    if not all(may_match(term.label_selector, each.metadata.labels) for each in templates):
        return False
    # A pod may also follow the selected pods of another workload, wherever those are.
    return all(
        term in _same_node_terms(other.template.spec)
        for other in applied.targets
        if other.shown.namespace == namespace
        if may_match(term.label_selector, other.template.metadata.labels)
    )


def _other_user(applied: SimulatedApply, target: Target, claim: str) -> Target | None:
    """Return an earlier workload with pods that use the claim, and that may get another node."""
    near = (
        t for t in applied.targets if t.rollable and t.shown.namespace == target.shown.namespace
    )
    users = [t for t in near if claim in named_claims(t.template.spec) and applied.pods(t)]
    if target not in users[1:] or any(_is_tied(each.template.spec) for each in users):
        return None
    return users[0]


def _is_tied(spec: PodSpec) -> bool:
    """Return whether a pod asks for a certain node, or for that of other pods."""
    together = spec.affinity and spec.affinity.pod_affinity and spec.affinity.pod_affinity.required
    return bool(together) or _names_one_node(spec)


def _is_never_attached(claim: PersistentVolumeClaim, written: Snapshot) -> bool:
    """Return whether the manifests have volumes for the claim, and all are mounted as NFS is."""
    from kschedx.diagnosis.explain.diagnoses.storage.matching import differences

    named = claim.spec.volume_name
    volumes = [
        volume
        for volume in written.all(PersistentVolume).values()
        if (volume.name == named if named else not any(differences(claim, volume)))
    ]
    return bool(volumes) and not any(is_for_one_node(volume, written) for volume in volumes)
