"""Proposes to give a node the label that a pod selects, or that its topology rules need.

For example, a pod has the nodeSelector `disk=ssd`, and no node has that label. The edit is then
`kubectl label node n1 disk=ssd`. The functions here only propose edits. A later step simulates
them, and offers those that work as fixes.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.edits.nodes import LabelNode, LabelNodes
from kschedx.advice.fix import Fix
from kschedx.advice.harm import forbidden_reason
from kschedx.advice.problem import Problem
from kschedx.advice.remedies.relax_node_rules import has_data_on_node
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.diagnosis.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.api.label_syntax import is_valid_label
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.scheduling.placement import (
    BETA_REGION,
    BETA_ZONE,
    HOSTNAME,
    REGION,
    ZONE,
)
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.engine.causes.neighbours import AffinityLabelMissing, SpreadLabelMissing
from kschedx.replay.engine.causes.placement import NodeAffinityMismatch
from kschedx.replay.engine.scheduler import Scheduler

_MAX_LABEL_VALUES: Final = 8
"""An edit that labels nodes with more distinct values would be hard to read."""


_EQUIVALENT_LABELS: Final = frozendict() | {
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


_MAX_SELECTED_VALUES: Final = 3
"""`labels_for_all_waiting_pods` gives up if the pods select more values of a key than this."""


_MAX_NODES_TRIED: Final = 10
"""`labels_for_all_waiting_pods` looks only at this many nodes, in the order of their names."""


def _label_for_selector(
    cause: NodeAffinityMismatch, rejected: PodAndRejectingNode
) -> Iterator[Edit]:
    """Yield a label for each requirement of the pod's selector or affinity that the node fails."""
    if has_data_on_node(rejected.pod.pod):
        return  # the label would send the pod to a node that lacks its data
    for failed in cause.failed:
        if failed.operator == "Exists":
            value = "true"
        elif failed.operator == "In" and failed.values:
            value = failed.values[0]
        else:
            continue
        # "metadata.name" comes from matchFields. It is the node's name, and not a label.
        if failed.key != "metadata.name" and is_valid_label(failed.key, value):
            yield LabelNode(rejected.node.name, failed.key, value)


def _label_for_topology_key(
    cause: SpreadLabelMissing | AffinityLabelMissing, rejected: PodAndRejectingNode
) -> Iterator[Edit]:
    return missing_label_edits(cause.topology_key, rejected.cluster)


def missing_label_edits(key: str, cluster: ClusterView) -> Iterator[LabelNodes]:
    """Yield an edit that adds the label `key` to the nodes that lack it.

    The value is copied from each node's name or from an equivalent label. Nothing is yielded if
    there is nothing to copy.
    """
    nodes = [node for node in cluster.nodes.values() if key not in node.labels]
    source = ""  # the label whose values are copied; empty for the nodes' names
    values = tuple[tuple[str, str], ...]()
    if key == HOSTNAME:
        values = tuple((node.name, node.name) for node in nodes)
    for label in _EQUIVALENT_LABELS.get(key, ()):
        copied = tuple((node.name, node.labels[label]) for node in nodes if node.labels.get(label))
        if copied:
            source = label
            values = copied
            break
    if 0 < len({value for _, value in values}) <= _MAX_LABEL_VALUES:
        yield LabelNodes(key, values, source)


def _label_for_all_waiting_pods(search: RemedySearch) -> Iterator[Proposal]:
    """Replace a fix that labels one node, if other pods wait for other values of the same key.

    The new fix labels one node for each value. It is yielded only if it works and does no more
    harm than the fix that it replaces.
    """
    evidence = search.problem.evidence
    if evidence is None or search.outcome_simulator is None or search.problem.ends_by_waiting:
        return
    for fix in list(search.fixes):
        edit = fix.edits[0]
        if not isinstance(edit, LabelNode) or len(fix.edits) != 1:
            continue
        # A fix with a `source_step` carries out a step of the diagnosis, and is left as it is.
        if not fix.solves_problem or fix.source_step or fix.reason_to_avoid:
            continue
        edits = labels_for_all_waiting_pods(edit, evidence.pod, evidence.cluster, search.scheduler)
        if not edits or not all(map(search.can_make, edits)):
            continue
        fix_for_all = search.simulate_fix(Fix(edits))
        if fix_for_all.solves_problem and fix_for_all.count_losses() <= fix.count_losses():
            search.withdraw(fix)
            yield fix_for_all


def labels_for_all_waiting_pods(
    edit: LabelNode, pod: Pod, cluster: ClusterView, scheduler: Scheduler
) -> Edits:
    """Return edits that label one node for each value of `edit.key` that waiting pods select.

    `edit` is the label that `pod` needs. If one pod selects `team=a` and another `team=b`, both get
    the same answer, so that the fix for one does not overwrite the label for the other. The result
    is empty if a node has the key already, or if fewer than two values get a node.
    """
    key = edit.key
    pod_by_value = {}
    for waiting in cluster.waiting.values():
        node_selector = waiting.pod.spec.node_selector
        if key in node_selector:
            pod_by_value[node_selector[key]] = waiting.pod
    pod_by_value[edit.value] = pod
    if not 1 < len(pod_by_value) <= _MAX_SELECTED_VALUES:
        return ()
    if any(key in node.labels for node in cluster.nodes.values()):
        return ()

    unlabelled_nodes = sorted(cluster.nodes)[:_MAX_NODES_TRIED]
    edits = []
    for value, selecting_pod in sorted(pod_by_value.items()):
        for node_name in unlabelled_nodes:
            label = LabelNode(node_name, key, value)
            if _lets_pod_onto_node(label, selecting_pod, cluster, scheduler):
                unlabelled_nodes.remove(node_name)
                edits.append(label)
                break
    return tuple(edits) if len(edits) > 1 else ()


def _lets_pod_onto_node(
    edit: LabelNode, pod: Pod, cluster: ClusterView, scheduler: Scheduler
) -> bool:
    """Return whether the pod fits the node once it has the label, and the label does no harm."""
    after = edit.apply_to_cluster(cluster)
    fits = edit.node in scheduler.place(after.view(pod), after).feasible_nodes
    return fits and not forbidden_reason((edit,), pod, cluster)


def copies_label_for_new_selector(candidate: Fix, problem: Problem) -> bool:
    """Return whether a fix copies a label of other nodes, only to satisfy a new selector.

    Such a label sets those nodes apart. If a recent change has added the selector, the selector is
    the likelier mistake. The rule "label-of-other-nodes" then moves the fix to --details.
    """
    # `culprit` is the change that is to blame, and `earlier_template` is the pod template before
    # it.
    if (
        not (problem.cluster and problem.culprit and problem.earlier_template)
        or candidate.repairs_cause
    ):
        return False
    added_labels: set[tuple[str, str]] = set()
    for edit in candidate.edits:
        if isinstance(edit, LabelNode):
            added_labels.add((edit.key, edit.value))
        elif isinstance(edit, AddNode):
            added_labels.update(edit.changed_labels)
    new_labels = added_labels - problem.earlier_template.spec.node_selector.items()
    nodes = problem.cluster.nodes.values()
    return any(node.labels.get(key) == value for key, value in new_labels for node in nodes)


REMEDY: Final[Remedy] = Remedy(
    revise=_label_for_all_waiting_pods,
    propose_by_rejection={
        NodeAffinityMismatch: _label_for_selector,
        SpreadLabelMissing: _label_for_topology_key,
        AffinityLabelMissing: _label_for_topology_key,
    },
)
