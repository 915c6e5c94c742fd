"""Turns an error that the kubelet reports for a pod into a step of advice for the user.

The advice for known errors, such as "ErrImagePull: 401 Unauthorized", is in the tables of
`model/ecosystem/start_failures.py`. These functions look up the pod's error there, and fill in its
node, container and image. A step may come with a "check", which is a read-only command that
confirms the cause, and with a diff of the pod's spec.
"""

from typing import Any

from kschedx.advice.edits.manual import NO_FIX, ManualStep
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import Diff
from kschedx.advice.remedies.diagnosis_steps.own_spec import (
    container_path,
    spec_diff,
    spec_field_check,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.diagnosis.diagnoses.kubelet.placed import symptom_of
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.cluster.storage.claims import bound_volumes
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
)
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.ecosystem.start_failures import (
    POD_SPEC_ERRORS,
    Advice,
    AdviceTable,
    CheckKind,
    SpecCorrection,
)
from kschedx.rows.row import Label, Row


def step_for_error(
    evidence: Evidence, action: str, check: Check, *notes: Row, **fields: Any
) -> ManualStep:
    """Return a step for the pod's error. `fields` are further fields of the `ManualStep`.

    If kschedx does not recognize the error and quotes only a part of it, the step gets a command
    that shows the whole message, in place of `check`.
    """
    symptom = symptom_of(evidence)
    is_cut_and_unknown = not symptom.is_fully_quoted and not symptom.meaning
    # A pod with unknown fields comes from pasted text, such as the output of `kubectl describe`.
    if is_cut_and_unknown and not evidence.snapshot.unknown_fields_of(evidence.pod):
        check = checks.describe_object(evidence.pod, "the whole error message")
    return ManualStep(action, notes, **fields).with_check(check)


def step_from_advice_table(
    table: AdviceTable, evidence: Evidence, result: str, plugin: str = ""
) -> ManualStep:
    """Return the step that `table` has for the pod's error.

    `result` is what the step should achieve. `plugin` replaces "{plugin}" in the table's text.
    """
    symptom = symptom_of(evidence)
    # Try the kubelet's reason, then the known phrases in its message, then the default entry.
    keys = symptom.reason, *(phrase.meaning for phrase in symptom.known_phrases), None
    key = next(key for key in keys if key in table)
    advice = table[key]

    remedy = RemedyKind.CORRECT_VALUE if key in POD_SPEC_ERRORS else RemedyKind.REPAIR_COMPONENT
    action = advice.action.format(plugin=plugin)
    rows = Row(Label.HARM, advice.harm), Row(Label.NOTE, advice.note)
    notes = [row for row in rows if row.text]
    check = check_for_advice(advice, evidence)
    if advice.is_no_fix:
        notes.append(NO_FIX)
        result = ""
    step = step_for_error(
        evidence, action, check, *notes, expected_result=result, makes_change=False, remedy=remedy
    )
    if advice.change:  # a correction of the pod's spec
        return replace(
            step, diff=spec_correction_diff(advice.change, evidence), changes_template=True
        )
    if advice.shows is CheckKind.NODE_PODS:
        # Keep the list of the node's pods as the check, even if `step_for_error` has replaced it.
        return replace(step, expected_result="").with_check(check)
    return step


def check_for_advice(advice: Advice, evidence: Evidence) -> Check:
    """Return the read-only command that the advice asks for; an empty check if it has none."""
    pod = evidence.pod
    node = evidence.pod.spec.node_name
    look_for = advice.look_for
    if advice.on_node:  # a command to run on the node's machine
        return checks.on_node(node, advice.on_node, look_for)
    if not look_for:
        return Check(NO_COMMAND, "")
    describe_accounts = kubectl("describe", "serviceaccounts", "-n", pod.namespace)
    return {
        CheckKind.KUBELET_LOG: checks.kubelet_log(node, look_for),
        CheckKind.KUBELET_SETTINGS: checks.kubelet_settings(node, look_for),
        CheckKind.NODE_PODS: checks.node_pods(node, look_for),
        CheckKind.IMAGE: image_check(evidence, look_for),
        CheckKind.PULL_SECRETS: Check(describe_accounts, look_for),
        CheckKind.CLAIM_USERS: checks.claim_users(pod.namespace, look_for),
        CheckKind.VOLUME: _volume_check(evidence, look_for),
        CheckKind.NETWORKS: checks.get(
            "network-attachment-definitions", checks.ALL_NAMESPACES_FLAG, look_for=look_for
        ),
    }[advice.shows]


def spec_correction_diff(change: SpecCorrection, evidence: Evidence) -> Diff:
    """Return a suggested change as a diff, with the failing container and its image filled in."""
    container = evidence.start_progress.container if evidence.start_progress else None
    container_name = container.name if container else "CONTAINER"
    image = container.image if container and container.image else "IMAGE"
    parent_path, _, key = change.field.rpartition(".")
    before = {} if change.before is None else {key: change.before.format(image=image)}
    after = {} if change.after is None else {key: change.after.format(image=image)}
    parent_path = parent_path.format(container=container_path(evidence.pod, container_name))
    return spec_diff(evidence, before, after, parent_path)


def image_check(evidence: Evidence, look_for: str) -> Check:
    """Return the check that asks the registry for the image of the container that fails."""
    container = evidence.start_progress.container if evidence.start_progress else None
    image = container.image if container is not None and container.image else "IMAGE"
    return Check(kubectl("manifest", "inspect", image, program="docker"), look_for)


def _volume_check(evidence: Evidence, look_for: str) -> Check:
    """Return the command that shows the pod's PersistentVolumes, or else its `spec.volumes`."""
    names = [volume.name for _, volume in bound_volumes(evidence.pod, evidence.snapshot)]
    if not names:
        return spec_field_check(evidence, "volumes", look_for)
    return checks.get("pv", *names, "-o", "yaml", look_for=look_for)
