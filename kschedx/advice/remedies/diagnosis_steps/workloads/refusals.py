"""The fixes for a workload whose pods the API server refuses to create.

For example, a ResourceQuota is used up, Pod Security forbids the template, or its ServiceAccount
does not exist. Each `*_steps` function or `Proposer` class serves one type of diagnosis, and yields
manual steps: advice that kschedx does not test in a simulation. A refusal is "replayed" if kschedx
has computed it, and "recorded" if the workload's controller reports it. Words in capitals in
commands and diffs are placeholders for the user to fill in.
"""

import re
from collections.abc import Iterable, Iterator
from functools import partial
from typing import ClassVar, Final

from kschedx.advice.edits.creation import LowerSecurityLevel
from kschedx.advice.edits.manual import ManualStep, no_fix_step
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import diff_of, new_object_diff
from kschedx.advice.remedies.create_limit_range import limit_range_step
from kschedx.advice.remedies.diagnosis_steps.own_spec import spec_field_check
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.diagnosis_steps.scheduler.usual_steps import save_objects_step
from kschedx.advice.remedies.raise_quota import raise_quota
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.base.words import capitalized, join_few_names, noun_and_names
from kschedx.diagnosis.diagnoses.workloads.denials import (
    Denied,
    PolicyDenies,
    WebhookDenies,
)
from kschedx.diagnosis.diagnoses.workloads.permissions import (
    NO_FINALIZERS,
    lacks_permission,
)
from kschedx.diagnosis.diagnoses.workloads.refusals import (
    CreationRefused,
    NamespaceTerminating,
    NoSecurityConstraint,
    NoSecurityPolicy,
    ObjectMissing,
    PodSecurityViolated,
    PriorityClassMissing,
    QuotaExceeded,
    RefusalEnded,
    RefusalNotRead,
    Refused,
    ResourcesRefused,
    RuntimeClassMissing,
    ServiceAccountMissing,
    quota_requires_amounts,
    recorded_refusal,
)
from kschedx.diagnosis.diagnoses.workloads.states import not_created_cause, subject_of
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, format_exact, unbounded_amount
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.named_objects import NO_SERVICE_ACCOUNT, names_by_refusal_code
from kschedx.model.cluster.admission.pod_creation import (
    CreationRefusal,
    NotCreated,
    ResourceRefusal,
    SecurityRefusal,
)
from kschedx.model.cluster.admission.quotas import REPLICA_SETS, QuotaRefusal, counted_resource
from kschedx.model.cluster.admission.reported_refusals import level_that_accepts
from kschedx.model.cluster.admission.retries import names_to_retry, retry_command
from kschedx.model.cluster.wording.command_line import join_commands
from kschedx.model.cluster.wording.printed_commands import kubectl, replace_command
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.workloads.ownership import pods_of
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.injectors import INJECTOR_OF, REQUESTS, amount_annotation
from kschedx.model.ecosystem.quota_figures import ExceededLimit, exceeded_limits
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.rows.row import Label, Row

unblocking_step: Final = partial(ManualStep, expected_result="the controller can create the pods")
"""Makes a `ManualStep` whose result is that the pods are no longer refused."""


class RefusedProposer(Proposer):
    """The base class for refusals that call for one step. Subclasses override the step's parts."""

    diagnosis: Refused

    remedy_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        check = self.check(evidence)
        refusal = not_created_cause(evidence, self.diagnosis.code)
        if step := injected_container_step(refusal, evidence):
            yield step.with_check(check)
        else:
            step = unblocking_step(self.advice(evidence), remedy=self.remedy_kind)
            yield self.completed(step.with_check(check), evidence)

    def advice(self, evidence: Evidence) -> str:
        """Return the step's instruction. By default, it comes from a template in the diagnosis."""
        return self.diagnosis.fill_template(self.diagnosis.remedy, evidence)

    def completed(self, step: ManualStep, evidence: Evidence) -> ManualStep:
        """Return the step with the command or the diff that carries it out, if one is known."""
        return step

    def check(self, evidence: Evidence) -> Check:
        """Return the read-only command that shows the rules which refuse the pods."""
        kind_name = self.diagnosis.kind.object_kind or "LimitRange"
        command = kubectl("describe", kind_name.lower(), "-n", evidence.pod.namespace)
        return Check(command, self.diagnosis.look_for)


def namespace_terminating_steps(
    diagnosis: NamespaceTerminating, evidence: Evidence
) -> Iterator[ManualStep]:
    yield ManualStep(
        "Let the deletion finish, as it cannot be undone, and create the namespace again",
        confirm_command=kubectl("describe", "namespace", diagnosis.name),
        look_for="the objects and finalizers that remain",
        expected_result="the new namespace is empty, and accepts workloads",
    ).with_command_after(
        "until the namespace is gone", kubectl("create", "namespace", diagnosis.name)
    )


def refusal_ended_steps(diagnosis: RefusalEnded, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield how to make the controller try again now, as the cause of its refusal is gone."""
    workload = subject_of(evidence).item
    if names := names_to_retry(workload, evidence.snapshot):
        yield ManualStep(
            f"Annotate {join_few_names(names)}, so that the controller tries again now",
            command=retry_command(workload, evidence.cluster),
            expected_result="the controller creates the missing pods, without a new rollout",
        )


class ObjectMissingProposer(RefusedProposer):
    """The base class for a pod template that names an object which does not exist."""

    diagnosis: ObjectMissing

    remedy_kind = RemedyKind.CREATE_MISSING

    def check(self, evidence: Evidence) -> Check:
        kind_name = self.diagnosis.kind.object_kind
        # PriorityClasses and RuntimeClasses have no namespace.
        in_namespace = ("-n", evidence.pod.namespace) if kind_name == "ServiceAccount" else ()
        return checks.get(kind_name.lower(), *in_namespace, look_for="the name that is meant")


class PriorityClassMissingProposer(ObjectMissingProposer):
    diagnosis: PriorityClassMissing

    def completed(self, step: ManualStep, evidence: Evidence) -> ManualStep:
        name = self.diagnosis.name or "NAME"
        return replace(step, command=kubectl("create", "priorityclass", name, "--value=PRIORITY"))


class RuntimeClassMissingProposer(ObjectMissingProposer):
    diagnosis: RuntimeClassMissing

    def completed(self, step: ManualStep, evidence: Evidence) -> ManualStep:
        fields = {"handler": "HANDLER_IN_THE_NODES_RUNTIME"}
        return replace(step, diff=new_object_diff("RuntimeClass", self.diagnosis.name, fields, ""))


class ServiceAccountMissingProposer(ObjectMissingProposer):
    diagnosis: ServiceAccountMissing

    def completed(self, step: ManualStep, evidence: Evidence) -> ManualStep:
        account = self.diagnosis.name or "NAME", "-n", evidence.pod.namespace
        return replace(step, command=kubectl("create", "serviceaccount", *account))


class ResourcesRefusedProposer(RefusedProposer):
    """The advice for requests or limits that are invalid, or that a LimitRange forbids."""

    diagnosis: ResourcesRefused

    def advice(self, evidence: Evidence) -> str:
        if self.diagnosis.refusal(evidence).claim:
            return f"Change LimitRange {self.diagnosis.name}, or the size in the claim's template"
        return super().advice(evidence)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        # A tested fix changes the amounts too. This less preferred kind lets such a fix come first.
        steps = super().manual_steps(evidence)
        return (replace(step, remedy=RemedyKind.RELAX_RULE) for step in steps)


def _pod_security_action(diagnosis: PodSecurityViolated, evidence: Evidence) -> str:
    """Return the instruction, which names the setting if Pod Security forbids only one."""
    refusal = diagnosis.refusal(evidence)
    rules = refusal.violated_rules if isinstance(refusal, SecurityRefusal) else ()
    if len(rules) == 1 and not rules[0].is_required:
        return f'Remove "{rules[0].reason}" from the pod template'
    return "Change the pod template so that Pod Security allows it"


def pod_security_violated_steps(
    diagnosis: PodSecurityViolated, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the advice to meet the namespace's Pod Security level, and then to lower that level."""
    namespace = evidence.pod.namespace
    step = injected_container_step(not_created_cause(evidence, diagnosis.code), evidence)
    is_added = diagnosis.is_added_at_admission(evidence)
    if is_added:
        step = unblocking_step(
            "Configure what adds that setting to leave it out, or to skip these pods",
            remedy=RemedyKind.CORRECT_VALUE,
        )
    elif step is None:
        subject = subject_of(evidence)
        is_daemon = isinstance(subject.item, Workload) and subject.item.one_per_node
        step = unblocking_step(
            _pod_security_action(diagnosis, evidence),
            remedy=RemedyKind.CORRECT_VALUE,
            # An agent that has never run here, such as a CSI driver, needs its access to the node.
            is_guess=is_daemon and not subject.pods,
        )
    recorded = recorded_refusal(evidence)
    if is_added:
        look_for = "the webhooks that select these pods, and the Service behind each"
        check = checks.get("mutatingwebhookconfigurations", "-o", "yaml", look_for=look_for)
    elif recorded:
        selector = "--field-selector=reason=FailedCreate"
        look_for = "the value that each field must have"
        check = checks.get("events", "-n", namespace, selector, look_for=look_for)
    else:
        check = spec_field_check(evidence, "containers[*].securityContext", "those fields")
    yield step.with_check(check)

    refusal = diagnosis.refusal(evidence)
    if isinstance(refusal, SecurityRefusal):
        lowering = LowerSecurityLevel(namespace, refusal.accepting_level)
    elif recorded:
        lowering = LowerSecurityLevel(namespace, level_that_accepts(recorded))
    else:
        return
    yield unblocking_step(
        capitalized(f"{lowering.message}, {lowering.proviso}"),
        (Row(Label.HARM, lowering.drawback),),
        command=lowering.step(evidence.pod, evidence.cluster).command,
        remedy=lowering.remedy,
    )


class NoSecurityPolicyProposer(RefusedProposer):
    """The advice for pods that no PodSecurityPolicy allows."""

    diagnosis: NoSecurityPolicy

    remedy_kind = RemedyKind.CREATE_MISSING

    def check(self, evidence: Evidence) -> Check:
        return checks.get(
            self.diagnosis.kind.object_kind.lower(), look_for="one that allows what the pods need"
        )


class NoSecurityConstraintProposer(NoSecurityPolicyProposer):
    """The advice for pods that OpenShift's SecurityContextConstraints (SCC) do not allow."""

    diagnosis: NoSecurityConstraint

    def completed(self, step: ManualStep, evidence: Evidence) -> ManualStep:
        namespace = evidence.pod.namespace
        workload = subject_of(evidence).item
        account = names_by_refusal_code(evidence.pod.spec, workload, evidence.snapshot)[
            NO_SERVICE_ACCOUNT
        ]
        if account is None:  # the input does not show it
            account = "SERVICE_ACCOUNT"
        elif not account:
            account = "default"
        grant = "--clusterrole=system:openshift:scc:SCC", f"--serviceaccount={namespace}:{account}"
        command = kubectl("create", "rolebinding", f"{account}-scc", "-n", namespace, *grant)
        harm = Row(
            Label.HARM, f"the command gives every pod of ServiceAccount {account} more rights"
        )
        step = replace(
            step,
            notes=(harm,),
            look_for="SCC: the strictest that allows the pods",
            looked_up_placeholder="SCC",
        )
        return step.with_command_after(
            "until an administrator agrees that the pods need those fields", command
        )


class QuotaExceededProposer(RefusedProposer):
    """The advice for a ResourceQuota that is full, or requires amounts that the pods omit."""

    diagnosis: QuotaExceeded

    remedy_kind = RemedyKind.RAISE_LIMIT

    def completed(self, step: ManualStep, evidence: Evidence) -> ManualStep:
        if not self.diagnosis.name:  # a diff has to say which object it changes
            return step
        refusal = self.diagnosis.refusal(evidence)
        if isinstance(refusal, QuotaRefusal):
            # `requested_amount` is 0 if the pod omits a required amount, which no higher limit
            # would cure.
            if not refusal.requested_amount or refusal.injected_container:
                return step
            hard = format_exact(counted_resource(refusal.resource), refusal.hard)
            before = {refusal.resource: hard}
            after = {refusal.resource: _needed_limit(refusal, evidence)}
        elif quota_requires_amounts(evidence):  # the recorded message is about such an omission
            return step
        else:
            recorded = recorded_refusal(evidence)
            limits = exceeded_limits(recorded.text) if recorded else []
            before = {limit.resource: limit.limited for limit in limits}
            after = {limit.resource: _limit_from_message(limit, evidence) for limit in limits}
            after = after or {"FULL_RESOURCE": "HIGHER_LIMIT"}
        diff = diff_of(f"ResourceQuota {self.diagnosis.name}", before, after, "spec.hard")
        return replace(step, diff=diff)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if self.diagnosis.is_quota_missing(evidence):
            yield _create_scoped_quota_step(evidence)
            return
        quota = self.diagnosis.name
        (usual_step,) = super().manual_steps(evidence)
        refusal = not_created_cause(evidence, self.diagnosis.code)
        if isinstance(refusal, QuotaRefusal) and refusal.is_miscounted:
            yield _recount_quota_step(quota, evidence.pod.namespace)
            return
        omits_amounts = (
            not refusal.requested_amount
            if isinstance(refusal, QuotaRefusal)
            else quota_requires_amounts(evidence)
        )
        if not omits_amounts:
            yield usual_step
            return

        # A LimitRange can supply the amounts of a container that is not in the template.
        workload = subject_of(evidence).item
        defaults_step = None
        if isinstance(workload, Workload):
            defaults_step = limit_range_step(workload, quota, evidence.snapshot)
        if injected_container_step(refusal, evidence):
            # The usual step is then about that container.
            yield usual_step
            if defaults_step:
                yield defaults_step
        else:
            action = "Set these requests or limits in every container, or add a LimitRange"
            yield defaults_step or replace(usual_step, action=action)


def _create_scoped_quota_step(evidence: Evidence) -> ManualStep:
    """Return the advice for pods that the API server admits only under a quota with their scope."""
    namespace = evidence.pod.namespace
    priority_class = evidence.pod.spec.priority_class_name
    recorded = recorded_refusal(evidence)
    create = partial(unblocking_step, remedy=RemedyKind.CREATE_MISSING)
    # The message lists the scopes, as in "[{PriorityClass In [high]}]". Saved snapshots drop them.
    scopes = set(re.findall(r"\{(\w+) ", recorded.text)) if recorded else set()
    if scopes != {"PriorityClass"} or not priority_class:
        selector = "--field-selector=reason=FailedCreate"
        check = checks.get("events", "-n", namespace, selector, look_for="the scopes")
        action = f"Create a ResourceQuota in namespace {namespace} with the scopes of the refusal"
        return create(action).with_check(check)

    scope = {"scopeName": "PriorityClass", "operator": "In", "values": [priority_class]}
    # The quota only has to exist, so its limit is one that few namespaces reach.
    spec = {"hard": {"pods": "1000"}, "scopeSelector": {"matchExpressions": [scope]}}
    return create(
        f"Create a ResourceQuota for PriorityClass {priority_class} in namespace {namespace}",
        (Row(Label.ASK, "an administrator, whether this namespace may use that priority"),),
        diff=new_object_diff("ResourceQuota", f"{namespace}/{priority_class}", spec),
    )


def _needed_limit(refusal: QuotaRefusal, evidence: Evidence) -> str:
    """Return the limit with which the quota has room for the missing pods, as in spec.hard."""
    workload = subject_of(evidence).item
    if isinstance(workload, Workload):
        edit = raise_quota(refusal, workload, Admission(evidence.snapshot, Release()))
        return edit.with_room_for_rollout().hard
    return refusal.limit_for_one_more


def _limit_from_message(limit: ExceededLimit, evidence: Evidence) -> str:
    """Return the limit that the missing pods need, by the figures of a recorded refusal."""
    resource = counted_resource(limit.resource)
    count = 1 if limit.resource == REPLICA_SETS else max(subject_of(evidence).state.missing, 1)
    used = unbounded_amount(resource, limit.used)
    return format_exact(resource, used + count * unbounded_amount(resource, limit.requested))


def _recount_quota_step(quota: str, namespace: str) -> ManualStep:
    """Return the advice for a quota whose status overstates what the namespace uses."""
    return ManualStep(
        f"Save and recreate ResourceQuota {quota}, if the count stays wrong",
        (Row(Label.HARM, "the quota limits nothing meanwhile"),),
        replace_command(("resourcequota", quota, "-n", namespace)),
        expected_result="its usage is counted anew",
    )


def refusal_not_read_steps(diagnosis: RefusalNotRead, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield how to save the objects that have the refusal's message, which the input lacks."""
    yield save_objects_step(evidence.snapshot, "deploy,rs,events")


def creation_refused_steps(diagnosis: CreationRefused, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice for any other error that the controller has recorded."""
    recorded = recorded_refusal(evidence)
    workload = subject_of(evidence).item
    if recorded is not None and lacks_permission(recorded.text):
        # Make the kind plural. A custom kind has the form "kind.group".
        kind, dot, group = ObjectIdentity.of(workload).kind.lower().partition(".")
        step = permission_step(recorded.text, workload.namespace, f"{kind}s{dot}{group}")
    elif recorded is not None and recorded.meaning is Meaning.TIMED_OUT:
        step = unblocking_step("Check whether the API server reaches its admission webhooks")
        step = step.with_check(checks.webhooks("a Service whose pods are not Ready"))
    else:
        key = f"{workload.namespace}/{workload.name}"
        check = checks.manifest(workload.kind_name.lower(), key, "the field that the error quotes")
        step = no_fix_step("Compare the error with the pod template", check)
    is_quoted_in_full = recorded is not None and recorded.is_fully_quoted
    if not is_quoted_in_full:
        step = step.with_check(checks.describe_object(workload, "the whole message"))
    yield step


# The fixes for a workload whose pods a webhook or an admission policy denies.


class DeniedProposer(RefusedProposer):
    diagnosis: Denied

    def advice(self, evidence: Evidence) -> str:
        # If the denial is about an image, name all images. A container's index in the message
        # counts injected containers too, so it does not show which image is meant.
        spec = evidence.pod.spec
        template = "the pod template"
        images = sorted({c.image for c in (*spec.init_containers, *spec.containers) if c.image})
        if images and re.search(r"(?i)\bimages?\b", self.diagnosis.message(evidence)):
            template += f", with {noun_and_names('image', images)},"
        return f"Make {template} meet {self.diagnosis.rule}, or have the workload exempted"


class WebhookDeniesProposer(DeniedProposer):
    diagnosis: WebhookDenies

    def check(self, evidence: Evidence) -> Check:
        return checks.webhooks("the program behind it, which has the rule")


class PolicyDeniesProposer(DeniedProposer):
    diagnosis: PolicyDenies

    def check(self, evidence: Evidence) -> Check:
        # Without a name, the command lists all policies.
        name = [self.diagnosis.name] if self.diagnosis.name else []
        look_for = "the expressions under validations"
        return checks.get("validatingadmissionpolicy", *name, "-o", "yaml", look_for=look_for)


# The advice if the API server refuses pods because of a container that a webhook injects.


def injected_container_step(refusal: NotCreated | None, evidence: Evidence) -> ManualStep | None:
    """Return the advice if an injected container, such as Istio's proxy, is at fault; else None.

    That container is not in the pod template, so the usual advice to edit it would not work.
    """
    if not (isinstance(refusal, CreationRefusal) and refusal.injected_container):
        return None
    container = refusal.injected_container
    if isinstance(refusal, SecurityRefusal):
        # A mesh's CNI plugin sets up the network in place of its privileged init container.
        product = INJECTOR_OF[container].product
        return unblocking_step(
            f"Install the CNI plugin of {product}, so that pods need no {container}"
        )

    side = REQUESTS  # or "limits"
    resource = CPU
    amount = "AMOUNT"
    if isinstance(refusal, ResourceRefusal):
        side = refusal.side
        resource = refusal.resource
        amount = str(refusal.accepted_amounts.get(side, amount))
    elif isinstance(refusal, QuotaRefusal):
        side, _, resource = refusal.resource.rpartition(".")  # such as "requests.cpu", or "cpu"
        amount = "LOWER_AMOUNT" if refusal.requested_amount else amount
    annotation = amount_annotation(container, resource, side or REQUESTS)
    if not annotation:
        return unblocking_step(
            f"Set the resources of {container} in the webhook that injects it",
            remedy=RemedyKind.CORRECT_VALUE,
        )

    step = unblocking_step(
        f"Set the resources of {container} with pod annotations such as {annotation}",
        remedy=RemedyKind.CORRECT_VALUE,
    )
    workload = subject_of(evidence).item
    if not isinstance(workload, Workload):
        return step
    old = dict(workload.template.metadata.annotations)
    preserved = _annotations_for_current_amounts(container, pods_of(evidence.snapshot, workload))
    new = preserved | old | {annotation: amount}
    heading = f"The pod template of {workload.kind_name} {workload.name}"
    return replace(step, diff=diff_of(heading, old, new, "metadata.annotations"))


def _annotations_for_current_amounts(container_name: str, pods: Iterable[Pod]) -> dict[str, str]:
    """Return the pod annotations that keep an injected container's requests and limits as they are.

    Some injectors drop all their default amounts once an annotation overrides one of them. For
    the other injectors, the result is empty.
    """
    injector = INJECTOR_OF[container_name]
    annotations: dict[str, str] = {}
    if not injector.override_drops_defaults:
        return annotations
    containers = (c for pod in pods for c in (*pod.spec.containers, *pod.spec.init_containers))
    resources = next((c.resources for c in containers if c.name == container_name), None)
    for (side, resource), key in injector.override_annotations.items():
        if resources is None:  # no pod shows the current amounts
            annotations[key] = "AMOUNT"
            continue
        amounts = resources.requests if side == REQUESTS else resources.limits
        if resource in amounts:
            annotations[key] = str(amounts[resource])
    return annotations


# The advice for a controller that the API server forbids to create what it should.

_RBAC_ERROR: Final = lazy_compile(
    r'User "(?P<user>[\w:.@-]+)" cannot (?P<verb>[a-z]+) resource "(?P<resource>[a-z]+)'
    r'(?P<part>/[a-z]+)?" in API group "(?P<group>[a-z0-9.-]*)"'
)
"""Pattern of an RBAC error. The group `part` is a subresource, such as "/finalizers"."""


def permission_step(message: str, namespace: str, owners: str) -> ManualStep:
    """Return the advice to grant the one permission that the message names, in this namespace.

    `owners` is the resource of the workload, such as "statefulsets". Anyone who may write events
    can forge the message, so the commands wait for an administrator.
    """
    user = "CONTROLLER_USER"
    verb = "VERB"
    resource = "RESOURCE"
    if match := _RBAC_ERROR.search(message):
        user = match["user"]
        verb = match["verb"]
        resource = f"{match['resource']}.{match['group']}".rstrip(".") + (match["part"] or "")
    elif NO_FINALIZERS in message:
        # Whoever creates an object must be allowed to update the finalizers of its owner. For a
        # Deployment, that owner is its ReplicaSet, unless the ReplicaSet is what was refused.
        is_owner_replica_set = owners == "deployments" and "replicasets" not in message
        verb = "update"
        resource = f"{'replicasets' if is_owner_replica_set else owners}/finalizers"

    role = f"{verb}-{resource.replace('/', '-')}".lower()
    name_and_namespace = role, "-n", namespace
    commands = (
        kubectl("create", "role", *name_and_namespace, f"--verb={verb}", f"--resource={resource}"),
        kubectl("create", "rolebinding", *name_and_namespace, f"--role={role}", f"--user={user}"),
    )
    step = ManualStep(
        "Give its controller the permission that it lacks",
        (Row(Label.NOTE, f"this holds only in namespace {namespace}, and it may lack others too"),),
        expected_result="the controller can create the pods",
    ).with_command_after(
        "until an administrator has agreed to that permission", join_commands(commands)
    )
    look_for = "the role of the quoted user"
    if not match:
        look_for = f"{user}: its account, as system:serviceaccount:NAMESPACE:NAME"
    check = checks.get("clusterrolebindings", "-o", "wide", look_for=look_for)
    return step.with_check(check, looks_up="" if match else user)
