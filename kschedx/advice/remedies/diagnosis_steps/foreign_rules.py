"""The advice for a pod whose placement rules differ from those of its template.

A "foreign rule" is such a difference that keeps the pod off a node, for example a nodeSelector that
a mutating webhook has added. Editing the template would not help. So these steps address the source
of the rule: a webhook, an operator, an annotation of the namespace, or an older version of the
template.

In `template_differences`, `not_in_resource` has the rules that an operator's pod has, but its
custom resource lacks. `..._may_be_newer` says that the object may have changed since the pod was
made.
"""

from kschedx.advice.edits.creation import ClearNamespaceSelector
from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.remedies.diagnosis_steps.common_steps import recreate_step
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.diagnosis.diagnoses.foreign_rules import (
    ForeignRule,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.cluster.nodes.node_kinds import is_openshift
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    join_commands,
)
from kschedx.model.cluster.wording.printed_commands import delete_command, kubectl
from kschedx.model.cluster.workloads.operators import operator_of_pod
from kschedx.model.cluster.workloads.ownership import controller_chain, rollable_owner
from kschedx.model.ecosystem.node_selectors import (
    OPENSHIFT_DEFAULT,
    OPENSHIFT_SCHEDULER,
    OPENSHIFT_SELECTOR,
)
from kschedx.rows.row import Label, Row


def foreign_rule_step(foreign: ForeignRule, evidence: Evidence) -> ManualStep | None:
    """Return the step that changes a foreign rule at its source.

    Return None if the workload's own controller generates the rule. Such a rule is wanted, and the
    search for fixes tries the workload's own settings.
    """
    differences = evidence.template_differences
    if foreign.rule in differences.controller_rule_reasons:
        return None
    if foreign.rule in differences.not_in_resource:
        return _operator_step(foreign, evidence)
    if differences.template_may_be_newer:
        # The pod may merely come from an older template. If so, a new pod does not differ.
        source = "a webhook changes it"
        direct_owner = controller_chain(evidence.pod, evidence.snapshot)[0]
        if direct_owner.partition:
            source = f"the partition keeps it at the old revision, or {source}"
        note = f"if the new pod differs from the template too, {source}"
        return recreate_step(evidence, Row(Label.NOTE, note))
    verb = "adds" if foreign.added else "removes"
    rule_text = foreign.rule.description
    return change_webhook_step(
        f"Change any webhook or policy that {verb} the {rule_text}, and recreate the pod"
    )


def _operator_step(foreign: ForeignRule, evidence: Evidence) -> ManualStep:
    """Return the step for a rule that an operator's pod has, but its custom resource does not."""
    differences = evidence.template_differences
    if differences.operator_writes_template:
        log_hint = Row(
            Label.NOTE, "if there is none, its log may show why it has not applied a change"
        )
        return ManualStep(
            f"Change the setting that makes the operator add the {foreign.rule.description}",
            (log_hint,) if differences.resource_may_be_newer else (),
            expected_result="the operator takes the rule out of the template",
            remedy=RemedyKind.CORRECT_VALUE,
        ).with_check(_owner_check(evidence))

    # Deleting a pod that runs to completion may fail its job.
    is_long_running = evidence.pod.spec.restart_policy in ("", "Always")
    if differences.resource_may_be_newer and is_long_running:
        note = (
            "if the new pod has the rule too, "
            "change the webhook, policy or setting of the operator that adds it"
        )
        return recreate_step(evidence, Row(Label.NOTE, note))
    return change_webhook_step(
        "Change the webhook, policy or setting of the operator that adds "
        f"the {foreign.rule.description}, and recreate the pod"
    )


def _owner_check(evidence: Evidence) -> Check:
    """Return the command that shows the custom resource from which an operator makes the pod.

    If that resource is unknown, the command lists the Deployments, one of which may be the
    operator.
    """
    if (owner := operator_of_pod(evidence.pod, evidence.snapshot)) is None:
        return checks.get("deployments", checks.ALL_NAMESPACES_FLAG, look_for="the operator")
    kind = f"{owner.kind.partition('.')[0].lower()}.{owner.group}"
    return checks.manifest(kind, f"{evidence.pod.namespace}/{owner.name}", "that rule")


def change_webhook_step(action: str) -> ManualStep:
    """Return a step with this instruction, and a command that lists the mutating webhooks."""
    return ManualStep(
        action,
        confirm_command=kubectl("get", "mutatingwebhookconfigurations"),
        look_for="a webhook that changes pods",
        expected_result="new pods are created as their template has them",
        remedy=RemedyKind.CORRECT_VALUE,
    )


def clear_annotation_step(annotation: str, evidence: Evidence) -> ManualStep:
    """Return the step that stops the pod's namespace from adding a nodeSelector to new pods.

    `annotation` is the key of the namespace's annotation that adds the selector. If it is "", the
    selector is probably OpenShift's cluster-wide default, which an empty annotation overrides.
    """
    pod = evidence.pod
    key = annotation or OPENSHIFT_SELECTOR
    clearing = ClearNamespaceSelector(pod.namespace, key)
    commands = [clearing.command]
    # Nothing would recreate a pod without a controller, so no command deletes such a pod.
    deletes_pod = pod.metadata.controller and evidence.pod_exists
    if deletes_pod:
        commands.append(delete_command([pod.key]))

    action = f"Empty the namespace's annotation {key}"
    if evidence.pod_exists:
        action += ", and recreate the pod"
    if not annotation:
        action += f", if the rule comes from {OPENSHIFT_DEFAULT}"
    shows_default = not annotation and is_openshift(evidence.snapshot)
    # The simulation knows only OpenShift's annotation, and needs a controller for the new pod.
    edits: Edits = ()
    if annotation == OPENSHIFT_SELECTOR and deletes_pod and rollable_owner(pod, evidence.snapshot):
        edits = clearing, RecreatePods((pod.key,))
    return ManualStep(
        action,
        (Row(Label.HARM, f"all new pods of namespace {pod.namespace} may use any node"),),
        join_commands(commands),
        expected_result="new pods do not get the rule",
        edits=edits,
        deleted_pods=(pod.key,) if deletes_pod else (),
        confirm_command=kubectl("get", *OPENSHIFT_SCHEDULER, "-o", "yaml")
        if shows_default
        else NO_COMMAND,
        look_for="defaultNodeSelector",
        remedy=RemedyKind.CORRECT_VALUE,
    )
