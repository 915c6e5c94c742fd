"""Give a node the label that the pod selects, or that its topology rules need."""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.edits.nodes import LabelNode, LabelNodes
from kschedx.advice.harm import forbidden_reason
from kschedx.advice.remedies.relax_node_rules import has_data_on_node
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.advice.trials.incident import Incident, Proposal
from kschedx.diagnosis.explain.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.api.label_syntax import is_label
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.placement import BETA_REGION, BETA_ZONE, HOSTNAME, REGION, ZONE
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.causes.neighbours import AffinityLabelMissing, SpreadLabelMissing
from kschedx.replay.engine.causes.placement import NodeAffinityMismatch
from kschedx.replay.engine.scheduler import Scheduler

_MAX_LABEL_VALUES: Final = 8
"""An edit that labels nodes with more distinct values would be hard to read."""


_SAME_LABELS: Final = {
    ZONE: (
        BETA_ZONE,
        "topology.ebs.csi.aws.com/zone",
        "topology.gke.io/zone",
        "topology.disk.csi.azure.com/zone",
        "topology.cinder.csi.openstack.org/zone",
    ),
    REGION: (BETA_REGION,),
    BETA_ZONE: (ZONE,),
    BETA_REGION: (REGION,),
}
"""For each topology key, other node labels that have the same value.

An example is "topology.gke.io/zone" for the zone key. The most common label comes first.
"""


_MAX_VALUES: Final = 3


_MAX_NODES_TRIED: Final = 10


def _for_mismatch(cause: NodeAffinityMismatch, on: PodAndRejectingNode) -> Iterator[Edit]:
    if has_data_on_node(on.pod.pod):
        return
    for failed in cause.failed:
        if failed.operator == "Exists":
            value = "true"
        elif failed.operator == "In" and failed.values:
            value = failed.values[0]
        else:
            continue
        if failed.key != "metadata.name" and is_label(failed.key, value):
            yield LabelNode(on.node.name, failed.key, value)


def _for_topology_key(
    cause: SpreadLabelMissing | AffinityLabelMissing, on: PodAndRejectingNode
) -> Iterator[Edit]:
    return missing_labels(cause.topology_key, on.cluster)


def missing_labels(key: str, cluster: ClusterView) -> Iterator[LabelNodes]:
    """Yield an edit that adds the label `key` to the nodes that lack it.

    The value is copied from each node's name or from an equivalent label. Nothing is yielded if
    there is nothing to copy.
    """
    nodes = [node for node in cluster.nodes.values() if key not in node.labels]
    source = ""
    values = tuple[tuple[str, str], ...]()
    if key == HOSTNAME:
        values = tuple((node.name, node.name) for node in nodes)
    for label in _SAME_LABELS.get(key, ()):
        copied = tuple((n.name, n.labels[label]) for n in nodes if n.labels.get(label))
        if copied:
            source = label
            values = copied
            break
    if 0 < len({value for _, value in values}) <= _MAX_LABEL_VALUES:
        yield LabelNodes(key, values, source)


def _for_other_values(incident: Incident) -> Iterator[Proposal]:
    """Replace the fix that labels one node, if other pods wait for other values of its key."""
    evidence = incident.evidence
    if evidence is None or incident.outcomes is None or incident.waiting_is_enough:
        return
    for fix in list(incident.fixes):
        edit = fix.edits[0]
        is_single_label = isinstance(edit, LabelNode) and len(fix.edits) == 1
        if not (is_single_label and fix.complete) or fix.advice or fix.harm:
            continue
        assert isinstance(edit, LabelNode)
        edits = labels_for_all(edit, evidence.pod, evidence.cluster, incident.scheduler)
        if not edits or not all(map(incident.can_make, edits)):
            continue
        whole = incident.tested(Candidate(edits))
        if whole.complete and whole.losses() <= fix.losses():
            incident.withdraw(fix)
            yield whole


def labels_for_all(edit: LabelNode, pod: Pod, cluster: ClusterView, scheduler: Scheduler) -> Edits:
    """Return a node for each value that pods wait for, if no node has the key; else nothing.

    All these pods get the same answer, so that no fix overwrites the label of another.
    """
    key = edit.key
    waiting = (view.pod for view in cluster.waiting.values())
    pods = {e.spec.node_selector[key]: e for e in waiting if key in e.spec.node_selector}
    pods[edit.value] = pod
    if not 1 < len(pods) <= _MAX_VALUES or any(key in n.labels for n in cluster.nodes.values()):
        return ()
    free = sorted(cluster.nodes)[:_MAX_NODES_TRIED]
    edits = []
    for value, selecting in sorted(pods.items()):
        labels = (LabelNode(name, key, value) for name in free)
        if label := next((e for e in labels if _opens(e, selecting, cluster, scheduler)), None):
            free.remove(label.node)
            edits.append(label)
    return tuple(edits) if edits[1:] else ()


def _opens(edit: LabelNode, pod: Pod, cluster: ClusterView, scheduler: Scheduler) -> bool:
    after = edit.apply_to_cluster(cluster)
    fits = edit.node in scheduler.place(after.view(pod), after).feasible
    return fits and not forbidden_reason((edit,), pod, cluster)


def spreads_label(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it copies the label of other nodes, for a new selector that is to blame."""
    if not (problem.cluster and problem.culprit and problem.earlier) or candidate.repairs_cause:
        return False
    labels = {(edit.key, edit.value) for edit in candidate.edits if isinstance(edit, LabelNode)}
    labels.update(*(edit.labels for edit in candidate.edits if isinstance(edit, AddNode)))
    labels -= problem.earlier.spec.node_selector.items()
    nodes = problem.cluster.nodes.values()
    return any(node.labels.get(key) == value for key, value in labels for node in nodes)


REMEDY: Final = Remedy(
    revise=_for_other_values,
    against_rejection={
        NodeAffinityMismatch: _for_mismatch,
        SpreadLabelMissing: _for_topology_key,
        AffinityLabelMissing: _for_topology_key,
    },
)
