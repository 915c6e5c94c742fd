"""General advice from the scheduler's recorded message, for when no fix can be simulated.

If the input lacks the nodes or some fields, kschedx only has a message such as "0/3 nodes are
available: 3 Insufficient cpu". `usual_steps` gives what usually helps for each reason in it, from
the table `USUAL_ADVICE`. `save_objects_step` tells the user how to save the missing objects, to get
a tested answer.
"""

import re
from collections.abc import Iterator
from itertools import islice
from typing import Final

from kschedx.advice.edits.manual import ManualStep, reading_step, saving_step
from kschedx.advice.kubectl import checks
from kschedx.advice.remedies.diagnosis_steps.own_spec import toleration_diff, with_lower_requests
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.wording.fixes import scope_for
from kschedx.base.record import replace
from kschedx.base.words import capitalized
from kschedx.diagnosis.diagnoses.scheduler.hidden_causes import (
    deployment_in_name,
    find_self_block,
    old_pods_with_port,
)
from kschedx.diagnosis.diagnoses.scheduler.recorded_reasons import (
    resources_exceeding_every_node,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.reported.recorded import RecordedMessage
from kschedx.model.api.node import UNSCHEDULABLE, Node
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.cluster.workloads.ownership import job_of_pod
from kschedx.model.ecosystem.scheduler_advice import (
    CORDON_REASON,
    EXCLUDED,
    MEANT_FOR_POD,
    NOT_MEANT_FOR_POD,
    PORT_CONFLICT_REASON,
    SELECTOR_REASON,
    TOO_LARGE,
    TOO_LARGE_IF_PINNED,
    USUAL_ADVICE,
)
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.kinds import ALL, find_kind
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.placement import NodeCordoned, UntoleratedTaint
from kschedx.rows.row import Label, Row
lazy from kschedx.advice.remedies.stop_old_pod_first import leaner_strategies

_MAX_STEPS: Final = 2
_GAP_ON_EACH_NODE: Final = Row(Label.HARM, "each node lacks a Ready pod while that is replaced")


def usual_steps(evidence: Evidence) -> Iterator[ManualStep]:
    """Yield what usually helps on the nodes that the pod is meant for, the likeliest first."""
    recorded = evidence.recorded_message
    if recorded is None:
        return
    spec = evidence.pod.spec
    selector_matches_a_node = spec.node_selector and evidence.target_pools.node_access.selected
    # The rank MEANT_FOR_POD marks a reason, such as too little cpu, on the pod's own nodes.
    has_own_pool = (spec.node_selector or spec.required_node_affinity) and any(
        recorded.rank(reason) == MEANT_FOR_POD for reason in recorded.reasons
    )

    step_by_action: dict[str, ManualStep] = {}
    for reason in recorded.ranked_reasons:
        rank = recorded.rank(reason)
        is_about_selector = re.search(SELECTOR_REASON, reason.text)
        is_about_taint = rank == EXCLUDED and not is_about_selector
        # The scheduler checks taints before the selector, so it reports the nodes of other pools as
        # tainted, although the pod does not want them.
        is_about_unwanted_nodes = (
            rank == NOT_MEANT_FOR_POD
            or (is_about_taint and has_own_pool)
            or (is_about_selector and selector_matches_a_node)
        )
        if is_about_unwanted_nodes and step_by_action:
            continue  # a likelier reason has already given a step
        if re.search(CORDON_REASON, reason.text) and _fits_no_cordoned_node(evidence):
            continue
        may_need_old_port = reason.text == PORT_CONFLICT_REASON and old_pods_with_port(evidence)
        if may_need_old_port and not find_self_block(evidence):
            rollout_step = _stop_old_pod_step(evidence)
            step_by_action[rollout_step.action] = rollout_step
        if step := _step_for_reason(reason.text, recorded, evidence):
            step_by_action.setdefault(step.action, step)
    yield from list(step_by_action.values())[:_MAX_STEPS]


def steps_for_self_block(evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the strategy that stops an old pod first, if the rollout's old pods are in the way."""
    block = find_self_block(evidence)
    if block is None:
        return
    for edit in islice(leaner_strategies(block.workload), 1):
        yield ManualStep(
            capitalized(edit.describe(scope_for(evidence.pod, evidence.cluster))),
            (_GAP_ON_EACH_NODE,) if block.workload.one_per_node else (),
            expected_result="the pod may then get the old pod's place",
            remedy=RemedyKind.STRATEGY,
            repairs_cause=True,
            edits=(edit,),
            changes_template=True,
        )


def with_who_adds_nodes(step: ManualStep, snapshot: Snapshot) -> ManualStep:
    """Return a step that names new nodes as one way, with whom the user must ask for them."""
    if not (snapshot.lacks_rest_of_cluster or snapshot.coverage.is_unreadable(Node.kind_name)):
        return step
    ask = Row(Label.ASK, "an administrator of the cluster, to add a node")
    return replace(step, notes=(*step.notes, ask))


def _stop_old_pod_step(evidence: Evidence) -> ManualStep:
    """Return the advice for a rollout whose new pod needs the host port of an old one."""
    pod = evidence.pod
    name = deployment_in_name(pod)
    step = reading_step(
        f"Let the rollout of {name} stop an old pod first (maxSurge 0, maxUnavailable 1)",
        kubectl("describe", "deployment", name, "-n", pod.namespace),
        Row(Label.HARM, "nothing serves that node's port until the new pod is Ready"),
        look_for="a RollingUpdateStrategy that lets no pod be unavailable",
    )
    return replace(step, expected_result="the pod may then get the old pod's node")


def _may_be_daemon_pod(reason: str, recorded: RecordedMessage, evidence: Evidence) -> bool:
    """Return whether the message looks like that of a DaemonSet's pod, whose node has `reason`.

    That is asked only of a pod whose owner the input does not show. All other nodes would fail the
    pod's node affinity. Old releases report its host port instead, which its siblings hold there.
    """
    pod = evidence.pod
    is_owner_unknown = unknown.OWNERS in evidence.snapshot.unknown_fields_of(pod)
    has_generated_name = re.search(r"-\w{5}$", pod.name) and not deployment_in_name(pod)
    name_fits = has_generated_name or pod.name == unknown.UNNAMED
    if recorded.is_pinned or not (is_owner_unknown and name_fits):
        return False
    return any(
        other.nodes == recorded.node_count - 1 > 0 and other.text != reason
        for other in recorded.reasons
        if other.text == PORT_CONFLICT_REASON or re.search(SELECTOR_REASON, other.text)
    )


def _fits_no_cordoned_node(evidence: Evidence) -> bool:
    """Return whether the input has cordoned nodes, and each rejects the pod for another cause too.

    The scheduler's message has only the first cause for each node, so it hides the others.
    """
    cordoned = [node for node, _ in evidence.causes.on_nodes(NodeCordoned)]
    for node in cordoned:
        if all(map(_is_cordon, evidence.causes.by_node[node])):
            return False
    return bool(cordoned)


def _is_cordon(cause: Cause) -> bool:
    if isinstance(cause, UntoleratedTaint):
        return cause.key == UNSCHEDULABLE.key
    return isinstance(cause, NodeCordoned)


def _step_for_reason(
    reason: str, recorded: RecordedMessage, evidence: Evidence
) -> ManualStep | None:
    """Return the usual advice for one reason in the message; None if the reason is unknown."""
    for usual in USUAL_ADVICE:
        if match := re.search(usual.pattern, reason):
            break
    else:
        return None
    # A pod is "pinned" if it may use only one node, so that adding a node would not help.
    action = match.expand((recorded.is_pinned and usual.if_pinned) or usual.action)
    resource = reason.removeprefix("Insufficient ")
    is_extended_resource = "/" in resource  # such as nvidia.com/gpu, which has advice of its own
    if not is_extended_resource and resource in resources_exceeding_every_node(recorded, evidence):
        action = (TOO_LARGE_IF_PINNED if recorded.is_pinned else TOO_LARGE).format(resource)

    command = _check_command(usual.shows.split(), evidence)
    notes = [Row(Label.NOTE, usual.note)] if usual.note else []
    step = reading_step(action, command, *notes, look_for=usual.look_for)
    if usual.if_pinned and _may_be_daemon_pod(reason, recorded, evidence):
        pinned_action = match.expand(usual.if_pinned)
        note = f"if this is a DaemonSet's pod, only its own node counts. {pinned_action}"
        step = replace(step, notes=(*step.notes, Row(Label.NOTE, note)))
    if usual.adds_node and not (recorded.is_pinned and usual.if_pinned):
        step = with_who_adds_nodes(step, evidence.snapshot)
    if not command:
        step = step.with_check(checks.warnings("", "those of the nodes and of an autoscaler"))
    if taint_key := match.groupdict().get("taint"):
        step = replace(step, diff=toleration_diff(evidence, taint_key))
    elif not (
        usual.only_reads or _shows_only_namespace(evidence)
    ) and evidence.attempt.pod.spec_requests.get(resource):
        step = with_lower_requests(step, {resource: None}, evidence)  # how much fits is unknown
    return (
        step if usual.only_reads else replace(step, expected_result="the pod may then get a node")
    )


def _shows_only_namespace(evidence: Evidence) -> bool:
    """Return whether the input is a namespace with its workloads, which gets no placeholder."""
    snapshot = evidence.snapshot
    has_workload = evidence.template_owner or job_of_pod(evidence.pod, snapshot)
    is_dump = evidence.cluster.lacks_nodes and has_workload and not snapshot.coverage.has_excerpts
    return snapshot.lacks_rest_of_cluster or bool(is_dump)


def _check_command(arguments: list[str], evidence: Evidence) -> CommandLine:
    """Return the kubectl command with these arguments, such as ["get", "pvc"], for the pod.

    Return "" if kschedx does not know that kind, or if the command shows nodes that the input has.
    """
    snapshot = evidence.snapshot
    pod = evidence.pod
    kind = find_kind(arguments[1] if len(arguments) > 1 else "")
    has_nodes = snapshot.all(Node) and unknown.TAINTS not in snapshot.coverage.unknown_fields_in(
        Node
    )
    if kind is None or (kind.type is Node and has_nodes):
        return NO_COMMAND
    # If the input does not name the pod, its namespace "default" is only a guess.
    is_namespace_guessed = pod.key == f"default/{unknown.UNNAMED}"
    if kind.namespaced and not is_namespace_guessed and checks.ALL_NAMESPACES_FLAG not in arguments:
        return kubectl(*arguments, "-n", pod.namespace)
    return kubectl(*arguments)


def save_objects_step(snapshot: Snapshot, resources: str = "nodes,pods") -> ManualStep:
    """Return the advice to save these resources with `kubectl get`, and to add them to the input.

    The command also lists each built-in kind of which the input has an incomplete object.
    """
    requested = resources.split(",")
    incomplete_types = {object_type for object_type, _ in snapshot.coverage.excerpts}
    to_save = list(requested)
    for kind in ALL:
        if kind.type_if_loaded in incomplete_types and not kind.is_custom:
            names = (*kind.short_names, kind.plural)
            if set(names).isdisjoint(requested):
                to_save.append(names[0])
    action = (
        "Save the missing objects, and read them with another -f more.json, for a tested answer"
    )
    return saving_step(action, ",".join(to_save))
