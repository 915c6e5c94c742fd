"""The steps that let a DaemonSet run on a node which its selector or its tolerations exclude.

The DaemonSet is either the workload that the user asks about, or an agent that a Pending pod waits
for, such as a device plugin. A step has the edits that make it, so that it can be simulated.
"""

from collections.abc import Iterator

from kschedx.advice.edits.edit import NODE_OWNER, Edits, apply_all, apply_to_workload
from kschedx.advice.edits.manual import ManualStep, reading_step
from kschedx.advice.edits.nodes import LabelNode
from kschedx.advice.kubectl import checks
from kschedx.advice.remedies.diagnosis_steps.own_spec import diff_of_edits
from kschedx.advice.remedies.reach_daemon_nodes import (
    missing_labels,
    missing_tolerations,
    selector_corrections,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import join_names, noun_and_names
from kschedx.diagnosis.diagnoses.workloads.daemons import SelectsNoNode
from kschedx.diagnosis.diagnoses.workloads.states import subject_of
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.workloads.workload import Templated, Workload
from kschedx.model.cluster.nodes.daemon_pods import DaemonNodeFilter
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.wording.command_line import join_commands
from kschedx.model.cluster.wording.names import object_name
from kschedx.rows.row import Label, Row


def selects_no_node_steps(diagnosis: SelectsNoNode, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield how a DaemonSet that excludes every node can get a pod on the closest one."""
    if not diagnosis.node:
        action = "Compare its selector and its tolerations with the nodes' labels and taints"
        check = checks.get("nodes", "-o", "yaml", look_for="the labels and the taints")
        yield reading_step(action).with_check(check)
        return
    is_misspelt = diagnosis.is_finding(evidence)
    # A DaemonSet for another platform, such as Windows, should not run on these nodes.
    if diagnosis.label.endswith(("kubernetes.io/os", "kubernetes.io/arch")) and not is_misspelt:
        return
    daemon_set = subject_of(evidence).item
    assert isinstance(daemon_set, Templated)
    node = evidence.cluster.nodes[diagnosis.node]

    def reaches_node(edits: Edits) -> bool:
        _, cluster = apply_all(edits, evidence.pod, evidence.cluster)
        wanted = DaemonNodeFilter.of(apply_to_workload(edits, daemon_set))
        return wanted.includes(cluster.nodes[node.name])

    steps = [step for step in _edit_steps(daemon_set, node, evidence) if reaches_node(step.edits)]
    _, general_advice = diagnosis.exclusion_and_remedy(evidence)
    proviso = "" if is_misspelt else ", if it should run there"
    for step in steps or [_general_step(general_advice, daemon_set)]:
        yield replace(
            step, action=step.action + proviso, expected_result=f"it gets a pod on {node.name}"
        )


def _edit_steps(daemon_set: Workload, node: NodeView, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the steps that correct the selector or label the node, each with any tolerations."""
    name = object_name(daemon_set)
    tolerations = missing_tolerations(daemon_set, node)
    taints = noun_and_names("taint", [str(edit.taint) for edit in tolerations] or [""])
    and_tolerate = f", and let it tolerate the {taints}" if tolerations else ""
    corrections = selector_corrections(daemon_set, node)
    is_typo = bool(corrections) and all(edit.corrects_misspelling for edit in corrections)
    # An operator means the selector that it writes, and often sets the label itself.
    if is_typo or (corrections and daemon_set.metadata.controller is None):
        is_in_selector = corrections[0].key in daemon_set.template.spec.node_selector
        rule = "nodeSelector" if is_in_selector else "node affinity"
        yield ManualStep(
            f"Correct the {rule} of {name}{and_tolerate}",
            diff=diff_of_edits(evidence, *corrections, *tolerations),
            edits=(*corrections, *tolerations),
            remedy=RemedyKind.CORRECT_VALUE,
        )
    if is_typo:
        return  # no node should get a misspelt label
    if labels := missing_labels(daemon_set, node):
        step = _label_step(labels, node)
        yield replace(
            step,
            action=step.action + and_tolerate,
            diff=diff_of_edits(evidence, *tolerations) if tolerations else None,
            edits=(*labels, *tolerations),
        )
    elif tolerations:
        yield ManualStep(
            f"Let {name} tolerate the {taints}",
            diff=diff_of_edits(evidence, *tolerations),
            edits=tolerations,
            remedy=RemedyKind.ADD_TOLERATION,
        )


def step_to_run_agent_on_node(advice: str, daemon_set: Workload, node: NodeView) -> ManualStep:
    """Return the step that labels a node for an agent, or else one with the general `advice`."""
    labels = missing_labels(daemon_set, node)
    return _label_step(labels, node) if labels else _general_step(advice, daemon_set)


def _label_step(labels: tuple[LabelNode, ...], node: NodeView) -> ManualStep:
    """Return the step that gives a node the labels which a DaemonSet selects."""
    notes = [Row(Label.ASK, f"{NODE_OWNER}, whether such pods may run there")]
    replaced = [f"{edit.key}={node.labels[edit.key]}" for edit in labels if edit.key in node.labels]
    if replaced:
        notes.append(Row(Label.HARM, f"new pods that select {join_names(replaced)} cannot use it"))
    return ManualStep(
        f"Label {node.name} with {join_names([f'{edit.key}={edit.value}' for edit in labels])}",
        tuple(notes),
        command=join_commands(edit.command() for edit in labels),
        edits=labels,
        remedy=RemedyKind.OPEN_NODE,
    )


def _general_step(advice: str, daemon_set: Workload) -> ManualStep:
    """Return a step for which no exact edit is known, with the command that shows the template."""
    key = f"{daemon_set.namespace}/{daemon_set.name}"
    check = checks.manifest(daemon_set.kind_name.lower(), key, "its affinity and its tolerations")
    return ManualStep(advice, remedy=RemedyKind.CORRECT_VALUE).with_check(check)
