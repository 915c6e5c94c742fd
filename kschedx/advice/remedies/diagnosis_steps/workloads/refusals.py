"""The fixes for a workload whose pods the API server refuses to create."""

import re
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import ClassVar, Final, NamedTuple

from kschedx.advice.edits.manual import ManualStep, no_fix_step
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import diff_of, field_diff, new_object
from kschedx.advice.remedies.create_limit_range import limit_range_step
from kschedx.advice.remedies.diagnosis_steps.own_spec import spec_check
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.diagnosis_steps.scheduler.usual_steps import save_step
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.base.words import join_few_names, join_names, noun_and_names
from kschedx.diagnosis.explain.diagnoses.workloads.denials import (
    Denied,
    PolicyDenies,
    WebhookDenies,
)
from kschedx.diagnosis.explain.diagnoses.workloads.permissions import (
    NO_FINALIZERS,
    lacks_permission,
)
from kschedx.diagnosis.explain.diagnoses.workloads.refusals import (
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
    WebhookFails,
    demands,
    enforced_level,
    recorded_refusal,
)
from kschedx.diagnosis.explain.diagnoses.workloads.states import cause_of, subject_of
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.core import Service
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, format_exact
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.events import Reported
from kschedx.model.cluster.named_objects import NO_SERVICE_ACCOUNT, names_in
from kschedx.model.cluster.needs import Need
from kschedx.model.cluster.ownership import pods_of, replica_sets_of
from kschedx.model.cluster.pod_creation import (
    CreationRefusal,
    NotCreated,
    ResourceRefusal,
    SecurityRefusal,
)
from kschedx.model.cluster.printed_commands import compact_json, join_commands, kubectl
from kschedx.model.cluster.quotas import QuotaRefusal, counted_resource
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.cluster.webhooks import (
    ConfiguredWebhook,
    service_pods,
    webhooks_named,
    webhooks_of_service,
)
from kschedx.model.cluster.workload_progress import active_pods
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.injectors import INJECTOR_OF, REQUESTS, amount_annotation
from kschedx.model.snapshot.admission.pod_security import ENFORCE
from kschedx.model.snapshot.kinds import APPLIED

_SAVED: Final = "saved-quota.yaml"


_step: Final = partial(ManualStep, result="the controller can create the pods")


class RefusedProposer(Proposer):
    diagnosis: Refused

    remedy_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        check = self.check(evidence)
        if step := injected_step(cause_of(evidence, self.diagnosis.code), evidence):
            yield step.with_check(check)
        else:
            step = _step(self.advice(evidence), remedy=self.remedy_kind)
            yield self.completed(step.with_check(check), evidence)

    def advice(self, evidence: Evidence) -> str:
        """Return the action of the only step."""
        return self.diagnosis.fill(self.diagnosis.remedy, evidence)

    def completed(self, step: ManualStep, evidence: Evidence) -> ManualStep:
        """Return the advice with its command or its diff, if one is known."""
        return step

    def check(self, evidence: Evidence) -> Check:
        """Return the check that shows the rules which refuse the pods."""
        noun = self.diagnosis.kind.noun or "LimitRange"
        return Check(
            kubectl("describe", noun.lower(), "-n", evidence.pod.namespace), self.diagnosis.look_for
        )


def namespace_terminating_steps(
    found: NamespaceTerminating, evidence: Evidence
) -> Iterator[ManualStep]:
    yield ManualStep(
        "Let the deletion finish, as it cannot be undone, and create the namespace again",
        confirm=kubectl("describe", "namespace", found.name),
        look_for="the objects and finalizers that remain",
        result="the new namespace is empty, and accepts workloads",
    ).after("until the namespace is gone", kubectl("create", "namespace", found.name))


def refusal_ended_steps(found: RefusalEnded, evidence: Evidence) -> Iterator[ManualStep]:
    item = subject_of(evidence).item
    snapshot = evidence.snapshot
    if not isinstance(item, APPLIED):
        return
    # Any update of the object that creates the pods ends its controller's backoff.
    makers = replica_sets_of(snapshot, item) if item.uses_replica_sets else (item,)
    short = (
        each for each in makers if len(active_pods(pods_of(snapshot, each))) < each.desired_pods
    )
    if names := [f"{each.kind_name.lower()}/{each.name}" for each in short]:
        mark = f"retried-at={evidence.cluster.calendar.start:%Y%m%dT%H%M%S}"
        yield ManualStep(
            f"Annotate {join_few_names(names)}, so that the controller tries again now",
            command=kubectl("annotate", *names, "-n", item.namespace, "--overwrite", mark),
            result="the controller creates the missing pods, without a new rollout",
        )


class ObjectMissingProposer(RefusedProposer):
    diagnosis: ObjectMissing

    remedy_kind = RemedyKind.CREATE_MISSING

    def check(self, evidence: Evidence) -> Check:
        place = (
            ("-n", evidence.pod.namespace) if self.diagnosis.kind.noun == "ServiceAccount" else ()
        )
        return checks.get(
            self.diagnosis.kind.noun.lower(), *place, look_for="the name that is meant"
        )


class PriorityClassMissingProposer(ObjectMissingProposer):
    diagnosis: PriorityClassMissing

    def completed(self, step: ManualStep, evidence: Evidence) -> ManualStep:
        name = self.diagnosis.name or "NAME"
        return replace(step, command=kubectl("create", "priorityclass", name, "--value=PRIORITY"))


class RuntimeClassMissingProposer(ObjectMissingProposer):
    diagnosis: RuntimeClassMissing

    def completed(self, step: ManualStep, evidence: Evidence) -> ManualStep:
        fields = {"handler": "HANDLER_IN_THE_NODES_RUNTIME"}
        return replace(step, diff=new_object("RuntimeClass", self.diagnosis.name, fields, ""))


class ServiceAccountMissingProposer(ObjectMissingProposer):
    diagnosis: ServiceAccountMissing

    def completed(self, step: ManualStep, evidence: Evidence) -> ManualStep:
        account = self.diagnosis.name or "NAME", "-n", evidence.pod.namespace
        return replace(step, command=kubectl("create", "serviceaccount", *account))


class ResourcesRefusedProposer(RefusedProposer):
    diagnosis: ResourcesRefused

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        # Any tested fix does just that, and so takes the place of this step.
        return (
            replace(each, remedy=RemedyKind.RELAX_RULE) for each in super().manual_steps(evidence)
        )


def webhook_fails_steps(found: WebhookFails, evidence: Evidence) -> Iterator[ManualStep]:
    need = next(found.needs(evidence), None)
    return webhook_steps(found.name, need, recorded_refusal(evidence), evidence)


def _against_violations(found: PodSecurityViolated, evidence: Evidence) -> str:
    """Return the action, which names the forbidden setting if Pod Security objects to only one."""
    refusal = found.refusal(evidence)
    rules = refusal.rules if isinstance(refusal, SecurityRefusal) else ()
    if len(rules) == 1 and not rules[0].is_required:
        return f'Remove what it objects to from the pod template: "{rules[0].reason}"'
    return "Change what it objects to in the pod template"


def pod_security_violated_steps(
    found: PodSecurityViolated, evidence: Evidence
) -> Iterator[ManualStep]:
    namespace = evidence.pod.namespace
    selector = "--field-selector=reason=FailedCreate"
    step = injected_step(cause_of(evidence, found.code), evidence)
    step = step or _step(_against_violations(found, evidence), remedy=RemedyKind.CORRECT_VALUE)
    check = checks.get(
        "events", "-n", namespace, selector, look_for="the value that each field must have"
    )
    if not recorded_refusal(evidence):
        check = spec_check(evidence, "containers[*].securityContext", "those fields")
    yield step.with_check(check)
    lower = _step(
        f"Lower the level in the label {ENFORCE} of namespace {namespace}, "
        "if the pods need their privileges",
        (Row(Label.HARM, "allows these privileges to all pods of the namespace"),),
        remedy=RemedyKind.RELAX_RULE,
    )
    level = enforced_level(evidence)
    labels = ({ENFORCE: level} if level else {}, {ENFORCE: "LOWER_LEVEL"})
    yield replace(lower, diff=diff_of(f"Namespace {namespace}", *labels, "metadata.labels"))


class NoSecurityPolicyProposer(RefusedProposer):
    diagnosis: NoSecurityPolicy

    remedy_kind = RemedyKind.CREATE_MISSING

    def check(self, evidence: Evidence) -> Check:
        return checks.get(
            self.diagnosis.kind.noun.lower(), look_for="one that allows what the pods need"
        )


class NoSecurityConstraintProposer(NoSecurityPolicyProposer):
    diagnosis: NoSecurityConstraint

    def completed(self, step: ManualStep, evidence: Evidence) -> ManualStep:
        namespace = evidence.pod.namespace
        item = subject_of(evidence).item
        named = names_in(evidence.pod.spec, item, evidence.snapshot)[NO_SERVICE_ACCOUNT]
        account = "SERVICE_ACCOUNT" if named is None else named or "default"
        role = "--clusterrole=system:openshift:scc:SCC", f"--serviceaccount={namespace}:{account}"
        command = kubectl("create", "rolebinding", f"{account}-scc", "-n", namespace, *role)
        harm = Row(
            Label.HARM, f"the command gives every pod of ServiceAccount {account} more rights"
        )
        step = replace(step, notes=(harm,), look_for="SCC: the strictest that allows the pods")
        return step.after("until an administrator agrees that the pods need those fields", command)


class QuotaExceededProposer(RefusedProposer):
    diagnosis: QuotaExceeded

    remedy_kind = RemedyKind.RAISE_LIMIT

    def completed(self, step: ManualStep, evidence: Evidence) -> ManualStep:
        refusal = self.diagnosis.refusal(evidence)
        before = {}
        after = {"FULL_RESOURCE": "HIGHER_LIMIT"}
        if isinstance(refusal, QuotaRefusal) and refusal.need and not refusal.injected:
            hard = format_exact(counted_resource(refusal.resource), refusal.hard)
            before = {refusal.resource: hard}
            after = {refusal.resource: "HIGHER_LIMIT"}
        elif isinstance(refusal, QuotaRefusal) or demands(evidence):
            return step
        return replace(
            step, diff=diff_of(f"ResourceQuota {self.diagnosis.name}", before, after, "spec.hard")
        )

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        (step,), replayed = super().manual_steps(evidence), cause_of(evidence, found.code)
        if isinstance(replayed, QuotaRefusal) and replayed.is_miscounted:
            save = kubectl(
                "get", "resourcequota", found.name, "-n", evidence.pod.namespace, "-o", "yaml"
            )
            yield ManualStep(
                f"Save and recreate ResourceQuota {found.name}, if the count stays wrong",
                (Row(Label.HARM, "the quota limits nothing meanwhile"),),
                save and f"{save} > {_SAVED} && {kubectl('replace', '--force', '-f', _SAVED)}",
                result="its usage is counted anew",
            )
            return
        action = "Set these requests or limits in every container, or add a LimitRange"
        is_omission = not replayed.need if isinstance(replayed, QuotaRefusal) else demands(evidence)
        item = subject_of(evidence).item
        defaults = None
        if is_omission and isinstance(item, Workload):
            defaults = limit_range_step(item, found.name, evidence.snapshot)
        if injected_step(replayed, evidence) or not is_omission:
            yield from filter(None, (step, defaults))
        else:
            yield defaults or replace(step, action=action)


def refusal_not_read_steps(found: RefusalNotRead, evidence: Evidence) -> Iterator[ManualStep]:
    yield save_step(evidence.snapshot, "deploy,rs,events")


def creation_refused_steps(found: CreationRefused, evidence: Evidence) -> Iterator[ManualStep]:
    recorded = recorded_refusal(evidence)
    item = subject_of(evidence).item
    if recorded is not None and lacks_permission(recorded.text):
        kind, dot, group = ObjectIdentity.of(item).kind.lower().partition(".")
        step = permission_step(recorded.text, item.namespace, f"{kind}s{dot}{group}")
    elif recorded is not None and recorded.meaning is Meaning.TIMED_OUT:
        step = _step("Check whether the API server reaches its admission webhooks")
        step = step.with_check(checks.webhooks("a Service whose pods are not Ready"))
    else:
        key = f"{item.namespace}/{item.name}"
        check = checks.manifest(item.kind_name.lower(), key, "the field that the error quotes")
        step = no_fix_step("Compare the error with the pod template", check)
    is_whole = recorded is not None and recorded.is_whole
    yield step if is_whole else step.with_check(checks.described(item, "the whole message"))


# The fixes for a workload whose pods a webhook or an admission policy denies.


class DeniedProposer(RefusedProposer):
    diagnosis: Denied

    def advice(self, evidence: Evidence) -> str:
        # An index in the message counts injected containers too, so it does not show which one.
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
        policy = "validatingadmissionpolicy", *filter(None, [self.diagnosis.name]), "-o", "yaml"
        return checks.get(*policy, look_for="the expressions under validations")


# The advice if the API server refuses pods because of a container that a webhook injects.


def injected_step(refusal: NotCreated | None, evidence: Evidence) -> ManualStep | None:
    """Return the advice if an injected container is at fault."""
    if not (isinstance(refusal, CreationRefusal) and (name := refusal.injected)):
        return None
    if isinstance(refusal, SecurityRefusal):
        product = INJECTOR_OF[name].product
        return _step(f"Install the CNI plugin of {product}, so that pods need no {name}")
    side = REQUESTS
    resource = CPU
    value = "AMOUNT"
    if isinstance(refusal, ResourceRefusal):
        side = refusal.side
        resource = refusal.resource
        value = str(refusal.accepted.get(side, value))
    elif isinstance(refusal, QuotaRefusal):
        side, _, resource = refusal.resource.rpartition(".")
        value = "LOWER_AMOUNT" if refusal.need else value
    if not (annotation := amount_annotation(name, resource, side or REQUESTS)):
        return _step(
            f"Set the resources of {name} in the webhook that injects it",
            remedy=RemedyKind.CORRECT_VALUE,
        )
    step = _step(
        f"Set the resources of {name} with pod annotations such as {annotation}",
        remedy=RemedyKind.CORRECT_VALUE,
    )
    if not isinstance(item := subject_of(evidence).item, Workload):
        return step
    old = dict(item.template.metadata.annotations)
    new = _kept_amounts(name, pods_of(evidence.snapshot, item)) | old | {annotation: value}
    owner = f"The pod template of {item.kind_name} {item.name}"
    return replace(step, diff=diff_of(owner, old, new, "metadata.annotations"))


def _kept_amounts(name: str, pods: Iterable[Pod]) -> dict[str, str]:
    """Return the annotations that keep the amounts which the injector drops at any override."""
    injector = INJECTOR_OF[name]
    kept = dict[str, str]()
    if not injector.override_drops_defaults:
        return kept
    containers = (c for pod in pods for c in (*pod.spec.containers, *pod.spec.init_containers))
    own = next((each.resources for each in containers if each.name == name), None)
    for (side, resource), key in injector.overrides.items():
        if own is None:
            kept[key] = "AMOUNT"
        elif resource in (amounts := own.requests if side == REQUESTS else own.limits):
            kept[key] = str(amounts[resource])
    return kept


# The advice for a controller that the API server forbids to create what it should.

_FORBIDDEN: Final = lazy_compile(
    r'User "(?P<user>[\w:.@-]+)" cannot (?P<verb>[a-z]+) resource "(?P<resource>[a-z]+)'
    r'(?P<part>/[a-z]+)?" in API group "(?P<group>[a-z0-9.-]*)"'
)


def permission_step(message: str, namespace: str, owners: str) -> ManualStep:
    """Return the advice to grant the one permission that the message names, in this namespace.

    `owners` is the resource of the workload, such as "statefulsets". Anyone who may write events
    can forge the message, so the commands wait for an administrator.
    """
    user = "CONTROLLER_USER"
    verb = "VERB"
    resource = "RESOURCE"
    if found := _FORBIDDEN.search(message):
        user = found["user"]
        verb = found["verb"]
        resource = f"{found['resource']}.{found['group']}".rstrip(".") + (found["part"] or "")
    elif NO_FINALIZERS in message:
        is_of_replica_set = owners == "deployments" and "replicasets" not in message
        verb = "update"
        resource = f"{'replicasets' if is_of_replica_set else owners}/finalizers"
    name = f"{verb}-{resource.replace('/', '-')}".lower()
    place = name, "-n", namespace
    commands = (
        kubectl("create", "role", *place, f"--verb={verb}", f"--resource={resource}"),
        kubectl("create", "rolebinding", *place, f"--role={name}", f"--user={user}"),
    )
    step = ManualStep(
        "Give its controller the permission that it lacks",
        (Row(Label.NOTE, f"this holds only in namespace {namespace}, and it may lack others too"),),
        result="the controller can create the pods",
    ).after("until an administrator has agreed to that permission", join_commands(commands))
    look_for = "the role of the quoted user"
    if not found:
        look_for = f"{user}: its account, as system:serviceaccount:NAMESPACE:NAME"
    return step.with_check(checks.get("clusterrolebindings", "-o", "wide", look_for=look_for))


# The advice for pods that are refused because an admission webhook does not answer.


_BYPASS: Final = (Row(Label.HARM, "pods that are created meanwhile bypass the webhook"),)


def webhook_steps(
    name: str, need: Need | None, recorded: Reported | None, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the ways past a failing webhook, and past all others that call the same Service."""
    service = need.name if need else ""
    named = webhooks_named(name, evidence.snapshot)
    blocking = webhooks_of_service(service, evidence.pod, evidence.snapshot)
    if not blocking[1:]:
        blocking = [] if named[1:] else named
    items = _by_configuration(blocking)
    command = join_commands(_ignoring(items))
    check = checks.webhooks("its Service")
    if need:
        namespace, _, short = service.partition("/")
        check = Check(kubectl("describe", "service", short, "-n", namespace), "its Endpoints")
    elif items:
        check = checks.manifest(*next(iter(items)), "the address in its clientConfig")
    error = call_error(recorded)
    if error.field and len(items) == 1:
        check = checks.manifest(*next(iter(items)), error.field)
    elif error.field:
        check = checks.webhooks("the configuration that has it")
    names = join_names([configuration for _, configuration in items])
    where = f" in {names}" if len(items) > 1 else ""
    if need and evidence.actor(need).is_asker:
        action = f"Set the webhook's failurePolicy to Ignore{where} until its pod is Ready"
        yield _step(action, _BYPASS, command).with_check(check)
    elif need and items and _is_left_over(need, evidence):
        action = f"Delete {names} if the webhook's program was uninstalled, or else reinstall it"
        note = Row(Label.NOTE, f"Service {service} selects no pod")
        harm = Row(Label.HARM, "new pods are no longer checked or changed by it")
        yield _step(action, (harm, note), join_commands(kubectl("delete", *each) for each in items))
    elif items:
        yield _step(error.remedy).with_check(check)
        action = f"Set its failurePolicy to Ignore{where} until it answers again"
        yield _step(action, _BYPASS, command, remedy=RemedyKind.RELAX_RULE)
    else:
        meanwhile = f"let it skip namespace {evidence.pod.namespace} or set its failurePolicy"
        action = f"{error.remedy}, or meanwhile {meanwhile} to Ignore"
        path = f"webhooks[{name or '*'}].failurePolicy"
        diff = field_diff("Its configuration", path, "Fail", "Ignore")
        yield _step(action, _BYPASS, diff=diff).with_check(check)


def _by_configuration(webhooks: Sequence[ConfiguredWebhook]) -> dict[tuple[str, str], list[str]]:
    """Return the names of the webhooks, by the kind and the name of their configuration."""
    items: dict[tuple[str, str], list[str]] = {}
    for item, webhook in webhooks:
        items.setdefault((item.kind_name.lower(), item.name), []).append(webhook.name)
    return items


def _ignoring(items: dict[tuple[str, str], list[str]]) -> Iterator[str]:
    for item, names in items.items():
        webhooks = [{"name": name, "failurePolicy": "Ignore"} for name in names]
        yield kubectl("patch", *item, "-p", compact_json({"webhooks": webhooks}))


def _is_left_over(need: Need, evidence: Evidence) -> bool:
    """Return whether the webhook's Service has neither a pod nor a workload behind it."""
    snapshot = evidence.snapshot
    service = snapshot.get(Service, need.name)
    if service is None or not service.spec.selector or not snapshot.read(Pod, service.namespace):
        return False
    return not service_pods(need.name, snapshot) and evidence.actor(need).program is None


# What helps against each error with which the API server's call to a webhook fails.


class CallError(NamedTuple):
    """One way in which the call fails."""

    phrases: tuple[str, ...]
    """The entries of `PHRASES` that show it. A saved snapshot keeps these too."""
    remedy: str
    field: str = ""
    """What to look for in the webhook's configuration; empty if its Service says more."""


_ERRORS: Final = (
    CallError(
        ("x509:",),
        "Renew the webhook's certificate and its caBundle, and restart its pods",
        "its caBundle, and the tool that manages it",
    ),
    CallError(
        ('no endpoints available for service "{}"',),
        "Repair that webhook, so that its Service has a Ready pod",
    ),
    CallError(
        ("not found",),
        "Restore the webhook's Service, or remove the webhook",
        "the Service in its clientConfig, and the tool that manages it",
    ),
    CallError(
        ("deadline exceeded", "i/o timeout", "timed out", "TLS handshake timeout"),
        "Repair that webhook, or the firewall that blocks the API server",
    ),
)


_OTHER: Final = CallError((), "Repair that webhook")


def call_error(report: Reported | None) -> CallError:
    """Return the error that a controller's report of a failed call shows."""
    found = {phrase.template for phrase in report.phrases} if report else set()
    return next((error for error in _ERRORS if found.intersection(error.phrases)), _OTHER)
