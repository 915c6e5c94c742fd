"""Proposes the edits with which a DaemonSet runs on a node that its template excludes.

A DaemonSet with a misspelt nodeSelector, or without a toleration, has no Pending pod: its
controller just creates none. So these edits follow from the template and the node, and not from a
rejection by the scheduler. They serve `why` afterwards, and the change that would do it beforehand.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.corrections import CorrectNodeLabel
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.nodes import LabelNode
from kschedx.advice.edits.placement import AddToleration
from kschedx.advice.remedies.remedy import Remedy
from kschedx.base.similar import likely_intended_name
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.nodes.daemon_pods import all_tolerations, nearest_node
from kschedx.model.cluster.scheduling.placement import untolerated_taints
from kschedx.model.cluster.views.node_view import NodeView
lazy from kschedx.advice.trials.goal import GoalSearch


def _unmet_labels(daemon_set: Workload, node: NodeView) -> dict[str, str]:
    """Return the labels that the DaemonSet requires, and that the node does not have.

    Of a node affinity, only the rules with In count, and only if it has a single term.
    """
    spec = daemon_set.template.spec
    accepted: dict[str, tuple[str, ...]] = {
        key: (value,) for key, value in spec.node_selector.items()
    }
    terms = spec.required_node_affinity.node_selector_terms if spec.required_node_affinity else ()
    for rule in terms[0].match_expressions if len(terms) == 1 else ():
        if rule.operator == "In" and rule.values:
            accepted.setdefault(rule.key, rule.values)
    return {
        key: values[0] for key, values in accepted.items() if node.labels.get(key) not in values
    }


def selector_corrections(daemon_set: Workload, node: NodeView) -> tuple[CorrectNodeLabel, ...]:
    """Return the edits that select the node's own values; empty if the node lacks a label."""
    unmet = _unmet_labels(daemon_set, node)
    if not unmet.keys() <= node.labels.keys():
        return ()
    edits = []
    for key, selected in unmet.items():
        is_typo = bool(likely_intended_name(selected, [node.labels[key]]))
        edits.append(CorrectNodeLabel(key, key, node.labels[key], is_guess=not is_typo))
    return tuple(edits)


def missing_labels(daemon_set: Workload, node: NodeView) -> tuple[LabelNode, ...]:
    """Return the edits that give the node the labels which the DaemonSet selects."""
    unmet = _unmet_labels(daemon_set, node)
    return tuple(LabelNode(node.name, key, value) for key, value in unmet.items())


def missing_tolerations(daemon_set: Workload, node: NodeView) -> tuple[AddToleration, ...]:
    """Return the edits that let the DaemonSet tolerate all taints of the node."""
    taints = untolerated_taints(node.node.spec.taints, all_tolerations(daemon_set))
    return tuple(map(AddToleration, taints))


def _correct_misspelt_selector(goal: GoalSearch) -> Iterator[Edits]:
    """Yield the correction of a typo with which the user's new template selects no node."""
    after = goal.workload_after()
    before = goal.workload_before()
    if not (after and before and after.one_per_node) or after.template == before.template:
        return
    cluster = goal.run.world.cluster
    if nearest := nearest_node(after, cluster):
        node_name, _ = nearest
        edits = selector_corrections(after, cluster.nodes[node_name])
        if all(edit.corrects_misspelling for edit in edits):
            yield edits


REMEDY: Final[Remedy] = Remedy(propose_by_risk={RiskCode.REMOVED: _correct_misspelt_selector})
