"""The steps that change a rule which only a pod has, and not its template."""

from __future__ import annotations

from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.remedies.diagnosis_steps.common_steps import recreate_step
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.diagnosis.explain.diagnoses.foreign_rules import (
    ForeignRule,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.node_kinds import is_openshift
from kschedx.model.cluster.operators import operator_of_pod
from kschedx.model.cluster.ownership import controller_chain
from kschedx.model.cluster.printed_commands import delete_command, join_commands, kubectl
from kschedx.model.ecosystem.node_selectors import (
    OPENSHIFT_DEFAULT,
    OPENSHIFT_SCHEDULER,
    OPENSHIFT_SELECTOR,
)


def foreign_rule_step(found: ForeignRule, evidence: Evidence) -> ManualStep | None:
    """Return the step that changes the rule at its source; None if that is the controller."""
    pod = evidence.pod
    if found.rule in evidence.template_differences.generated:
        return None  # it is wanted, and the search for fixes tries the workload's own settings
    if found.rule in evidence.template_differences.not_in_resource:
        return _operator_step(found, evidence)
    if evidence.template_differences.template_may_be_newer:
        source = "a webhook changes it"
        if controller_chain(pod, evidence.snapshot)[0].partition:
            source = f"the partition keeps it at the old revision, or {source}"
        note = f"if the new pod differs from the template too, {source}"
        return recreate_step(evidence, Row(Label.NOTE, note))
    change = f"{'adds' if found.added else 'removes'} the {found.rule.words}"
    return webhook_step(f"Change any webhook or policy that {change}, and recreate the pod")


def _operator_step(found: ForeignRule, evidence: Evidence) -> ManualStep:
    differences = evidence.template_differences
    if differences.operator_writes_template:
        late = Row(Label.NOTE, "if there is none, its log may show why it has not applied a change")
        return ManualStep(
            f"Change the setting that makes the operator add the {found.rule.words}",
            (late,) if differences.resource_may_be_newer else (),
            result="the operator takes the rule out of the template",
            remedy=RemedyKind.CORRECT_VALUE,
        ).with_check(_owner_check(evidence))
    source = "the webhook, policy or setting of the operator that adds"
    # To delete a pod that runs to completion may fail its job.
    if differences.resource_may_be_newer and evidence.pod.spec.restart_policy in ("", "Always"):
        note = f"if the new pod has the rule too, change {source} it"
        return recreate_step(evidence, Row(Label.NOTE, note))
    return webhook_step(f"Change {source} the {found.rule.words}, and recreate the pod")


def _owner_check(evidence: Evidence) -> Check:
    """Return the check that shows the resource from which an operator makes the pod."""
    if (owner := operator_of_pod(evidence.pod, evidence.snapshot)) is None:
        return checks.get("deployments", checks.EVERYWHERE, look_for="the operator")
    kind = f"{owner.kind.partition('.')[0].lower()}.{owner.group}"
    return checks.manifest(kind, f"{evidence.pod.namespace}/{owner.name}", "that rule")


def webhook_step(action: str) -> ManualStep:
    """Return advice with the command that lists the webhooks which may change pods."""
    return ManualStep(
        action,
        confirm=kubectl("get", "mutatingwebhookconfigurations"),
        look_for="a webhook that changes pods",
        result="new pods are created as their template has them",
        remedy=RemedyKind.CORRECT_VALUE,
    )


def clear_annotation_step(annotation: str, evidence: Evidence) -> ManualStep:
    """Return the step that stops a namespace from adding a nodeSelector.

    If `annotation` is empty, the selector is OpenShift's default, which an empty annotation
    overrides.
    """
    pod = evidence.pod
    key = annotation or OPENSHIFT_SELECTOR
    then = ", and recreate the pod" if evidence.exists else ""
    clear = kubectl("annotate", "namespace", pod.namespace, f"{key}=", "--overwrite")
    delete = [delete_command([pod.key])] if pod.metadata.controller and evidence.exists else []
    shows_default = not annotation and is_openshift(evidence.snapshot)
    proviso = "" if annotation else f", if the rule comes from {OPENSHIFT_DEFAULT}"
    return ManualStep(
        f"Empty the namespace's annotation {key}{then}{proviso}",
        (Row(Label.HARM, f"all new pods of namespace {pod.namespace} may use any node"),),
        join_commands([clear, *delete]),
        result="new pods do not get the rule",
        deleted_pods=(pod.key,) if delete else (),
        confirm=kubectl("get", *OPENSHIFT_SCHEDULER, "-o", "yaml") if shows_default else "",
        look_for="defaultNodeSelector",
        remedy=RemedyKind.CORRECT_VALUE,
    )
