"""The diagnoses for a workload whose pods the API server refuses to create.

Such a workload has no Pending pod to look at: for example, a ResourceQuota is full. kschedx learns
of a refusal in two ways. It *replays* the API server's admission checks on the pod template, and it
reads the error that the controller has *recorded* in a condition or an event. Most classes here
need little more than a `code`, by which their base class `Refused` picks the matching refusal.

The *subject* is the workload in question. Its `state.not_created` has the reasons why pods are not
created. Such a reason has a `reported_message` only if it is recorded, and not replayed.
"""

from collections.abc import Iterable, Iterator
from typing import ClassVar, Self

from kschedx.base.words import format_count, inflect, join_all, join_few_names
from kschedx.diagnosis.diagnoses.workloads.permissions import lacks_permission
from kschedx.diagnosis.diagnoses.workloads.states import (
    WorkloadDiagnosis,
    count_unseen_pods,
    not_created_cause,
    subject_of,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.leads.waits import finalizer_needs
from kschedx.model.api.core import Namespace
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import LimitRange
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.added_violations import are_violations_added
from kschedx.model.cluster.admission.pod_creation import (
    CreationRefusal,
    SecurityRefusal,
)
from kschedx.model.cluster.admission.quotas import QuotaRefusal, counted_resource
from kschedx.model.cluster.admission.reported_refusals import (
    CREATION_REFUSED,
    NEEDS_SCOPED_QUOTA,
    REFUSAL_KINDS,
    RefusalKind,
    lacks_scoped_quota,
    quota_demands_amounts,
    refusal_in,
)
from kschedx.model.cluster.admission.webhooks import (
    mutators_of,
    selected_namespaces,
    webhooks_named,
)
from kschedx.model.cluster.clock import age_of
from kschedx.model.cluster.status.events import ReportedMessage
from kschedx.model.cluster.status.needs import RETRY_SECONDS, Need, NeedKind
from kschedx.model.cluster.wording.names import object_name
from kschedx.model.cluster.wording.statements import Origin
from kschedx.model.cluster.workloads.ownership import pods_in_namespace, workload_kind
from kschedx.model.cluster.workloads.pod_counts import (
    NO_REPLICA_SET,
    REFUSAL_ENDED,
    finalizer_holders,
)
from kschedx.model.cluster.workloads.revisions import revisions_of
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.snapshot.admission.pod_security import ENFORCE_LABEL, violations_in
from kschedx.rows.refusals import class_rows, refusal_reason, refusal_rows
from kschedx.rows.row import Label, Row


def recorded_refusal(evidence: Evidence) -> ReportedMessage | None:
    """Return the API server's refusal as the controller has recorded it; None without a record."""
    for cause in subject_of(evidence).state.not_created:
        if cause.reported_message:
            return cause.reported_message
    return None


def quota_requires_amounts(evidence: Evidence) -> bool:
    """Return whether the recorded refusal says that a quota requires requests or limits."""
    recorded = recorded_refusal(evidence)
    return recorded is not None and quota_demands_amounts(recorded)


class Refused(WorkloadDiagnosis):
    """Base class of the diagnoses for a refusal, whether it is replayed or only recorded."""

    is_fault = True
    remedy: ClassVar[str]
    """A template of the advice for the user. `fill_template` replaces its placeholders."""
    look_for: ClassVar[str] = "its limits and defaults"
    """What the user should look for when running `kubectl describe` on the refusing object."""

    name: str
    """The object that refuses the pods or is missing; empty if it is not known."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        refusal = not_created_cause(evidence, cls.code)
        recorded = recorded_refusal(evidence)
        if refusal is None and recorded is not None:
            refusal = refusal_in(recorded)
        if refusal is None or refusal.code != cls.code:
            return None
        return cls(refusal.object_name)

    @property
    def kind(self) -> RefusalKind:
        """The wording for this kind of refusal, or else the wording for any recorded error."""
        return REFUSAL_KINDS.get(self.code, REFUSAL_KINDS[CREATION_REFUSED])

    def fill_template(self, text: str, evidence: Evidence) -> str:
        """Replace the placeholders in a template such as "{it} forbids {them}".

        {it} is the object that refuses, such as "ResourceQuota team", and {them} is what is
        refused.
        """
        if not_created_cause(evidence, NO_REPLICA_SET):
            refused = "its new ReplicaSet"
        elif subject_of(evidence).state.missing > 1 and not self.blocks_only_rollout(evidence):
            refused = "them"  # the headline has just mentioned the missing pods
        else:
            refused = "new pods"
        return text.format(it=self.kind.describe_object(self.name), them=refused)

    def refusal(self, evidence: Evidence) -> CreationRefusal:
        """Return the replayed refusal, or else the one that the controller reports."""
        replayed = not_created_cause(evidence, self.code)
        recorded = recorded_refusal(evidence)
        if isinstance(replayed, CreationRefusal):
            return replayed
        assert recorded is not None
        return refusal_in(recorded)

    def lacks(self, missing: int, wanted: int) -> str:
        if missing >= wanted:
            return f"cannot create {inflect(wanted, 'its only pod', f'its {wanted} pods')}"
        missing_text = inflect(missing, "one", str(missing))
        return (
            f"has {wanted - missing} of {wanted} pods, and cannot create the other {missing_text}"
        )

    def reason(self, evidence: Evidence) -> str:
        refusal = self.refusal(evidence)
        return (
            self.fill_template(self.kind.cause, evidence)
            if refusal.reported_message
            else refusal_reason(refusal)
        )

    def origin(self, evidence: Evidence) -> Origin | None:
        report = self.refusal(evidence).reported_message
        return report.source if report else None

    def refusal_rows(self, evidence: Evidence) -> Iterable[Row]:
        """Yield the rows on the refusal itself."""
        return refusal_rows(self.refusal(evidence), calendar=evidence.cluster.calendar)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield from self.refusal_rows(evidence)
        if self.blocks_only_rollout(evidence):
            old_pods = format_count(subject_of(evidence).state.existing, "pod")
            text = f"needs a new pod first, and keeps its {old_pods} until then"
            # Only against a quota would it help to stop an old pod first.
            is_quota = isinstance(self.refusal(evidence), QuotaRefusal)
            yield Row(Label.STRATEGY, text, is_detail=not is_quota)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return STAYS


class NamespaceTerminating(Refused):
    """The namespace is being deleted, so nothing can be created in it."""

    code = "namespace-terminating"
    helps = "Remove what holds the namespace, and then create it and the workload again."

    def state(self, evidence: Evidence) -> str:
        is_about_namespace = isinstance(subject_of(evidence).item, Namespace)
        return "is Terminating" if is_about_namespace else super().state(evidence)

    def is_finding(self, evidence: Evidence) -> bool:
        item = subject_of(evidence).item
        age = age_of(item.metadata.deletion_timestamp, evidence.cluster.calendar)
        # A namespace that was deleted only minutes ago may simply not be gone yet.
        return not isinstance(item, Namespace) or age is None or age > RETRY_SECONDS

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if item := finalizer_holders(evidence.snapshot).get(self.name):
            name = object_name(item, self.name)
            finalizers = join_few_names(item.metadata.finalizers)
            yield Row(Label.FOUND, f"{name} holds the namespace with the finalizer {finalizers}")

    def needs(self, evidence: Evidence) -> Iterable[Need]:
        item = finalizer_holders(evidence.snapshot).get(self.name)
        return () if item is None else finalizer_needs(item, evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        if isinstance(subject_of(evidence).item, Namespace):
            return waiting_outlook("all its objects are deleted")
        return STAYS


class ObjectMissing(Refused):
    """Base class of the refusals of a template that names an object which does not exist."""

    remedy = "Create {it}, or correct its name in the pod template"

    def refusal_rows(self, evidence: Evidence) -> Iterable[Row]:
        # The controller's message would only repeat the headline, so it is not quoted.
        return class_rows(self.refusal(evidence), evidence.snapshot)

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        yield Need.of_object(self.kind.object_kind, self.name)


class PriorityClassMissing(ObjectMissing):
    """The pod template names a PriorityClass that does not exist."""

    code = "priority-class-missing"
    helps = "Correct `priorityClassName`, or create the class."


class RuntimeClassMissing(ObjectMissing):
    """The pod template names a RuntimeClass that does not exist."""

    code = "runtime-class-missing"
    helps = "Correct `runtimeClassName`, or create the class."


class ServiceAccountMissing(ObjectMissing):
    """The pod template names a ServiceAccount that its namespace does not have."""

    code = "service-account-missing"
    helps = "Correct `serviceAccountName`, or create the ServiceAccount."


class ResourcesRefused(Refused):
    """Base class of the refusals of a request or a limit."""


class ResourcesInvalid(ResourcesRefused):
    """A request does not suit its limit, which may be the default of a LimitRange."""

    code = "resources-invalid"
    helps = "Set a limit that is at least the request. For GPUs and huge pages it must be equal."
    remedy = "Set a limit in the pod template that suits the request, or lower the request"


class LimitRangeViolated(ResourcesRefused):
    """The pods' requests or limits are outside the bounds of a LimitRange."""

    code = "limit-range-violated"
    helps = "Change the pods' resources, or the LimitRange."
    remedy = "Change the pods' resources so that the LimitRange allows them"


class WebhookFails(Refused):
    """The API server cannot call an admission webhook, usually because its pods are down."""

    code = "webhook-fails"
    helps = "Repair the pods behind the webhook's Service, or what else the error names."

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        recorded = recorded_refusal(evidence)
        # The error may name the webhook's Service, in the form "name.namespace".
        for meaning in (Meaning.SERVICE, Meaning.NO_ENDPOINTS):
            if recorded and (phrase := recorded.find_phrase(meaning)) and phrase.object_names:
                name, _, namespace = phrase.object_names[0].partition(".")
                yield Need(NeedKind.WEBHOOK, f"{namespace}/{name}")
                return

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return waiting_outlook("the webhook answers")

    def refusal_rows(self, evidence: Evidence) -> Iterator[Row]:
        yield from super().refusal_rows(evidence)
        snapshot = evidence.snapshot
        webhooks = webhooks_named(self.name, snapshot)
        if not webhooks:
            return
        # Show how far the failure reaches beyond this workload's namespace.
        configuration, webhook = webhooks[0]
        other_namespaces = set(selected_namespaces(webhook, snapshot)) - {evidence.pod.namespace}
        if other_namespaces:
            noun = inflect(len(other_namespaces), "namespace", "namespaces")
            yield Row(
                Label.FOUND,
                f"{configuration.kind_name} {configuration.name} "
                f"also selects {noun} {join_few_names(sorted(other_namespaces))}",
            )


def enforced_level(evidence: Evidence) -> str:
    """Return the Pod Security level that the pod's namespace enforces, or "" if none is known."""
    namespace = evidence.snapshot.get(Namespace, evidence.pod.namespace)
    return namespace.metadata.labels.get(ENFORCE_LABEL, "") if namespace is not None else ""


class PodSecurityViolated(Refused):
    """The pods violate the level of Pod Security that their namespace enforces."""

    code = "pod-security-violated"
    helps = "Change what the controller's message lists, usually fields of `securityContext`."

    def reason(self, evidence: Evidence) -> str:
        level = enforced_level(evidence)
        return self.fill_template(self.kind.cause, evidence) + (
            f" at the level {level}" if level else ""
        )

    def is_added_at_admission(self, evidence: Evidence) -> bool:
        """Return whether the template passes, so that admission adds what is reported."""
        recorded = recorded_refusal(evidence)
        item = subject_of(evidence).item
        if recorded is None or isinstance(self.refusal(evidence), SecurityRefusal):
            return False
        return isinstance(item, Workload) and are_violations_added(
            recorded.text, item, evidence.snapshot
        )

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield from super().rows(evidence)
        if not self.is_added_at_admission(evidence):
            return
        yield Row(Label.FOUND, "the template passes, so something adds a setting at admission")
        names_by_kind: dict[str, list[str]] = {}
        for mutator in mutators_of(evidence.pod, evidence.snapshot):
            names_by_kind.setdefault(mutator.kind_name, []).append(mutator.name)
        for kind, names in names_by_kind.items():
            yield Row(Label.FOUND, f"{kind} {join_all(sorted(names))} may change these pods")
        item = subject_of(evidence).item
        has_revisions = isinstance(item, Workload) and revisions_of(item, evidence.snapshot)
        if not has_revisions and item.metadata.generation != 1:
            yield Row(
                Label.UNSURE, "the report may be about an earlier template, which is not known"
            )

    def refusal_rows(self, evidence: Evidence) -> Iterable[Row]:
        refusal = self.refusal(evidence)
        recorded = recorded_refusal(evidence)
        if (
            recorded
            and not refusal.injected_container
            and (violations := violations_in(recorded.text))
        ):
            return [Row(Label.REPORTED, f'it objects to "{violations}"', source=recorded.source)]
        return refusal_rows(refusal)


class NoSecurityPolicy(Refused):
    """No PodSecurityPolicy allows the pods. Kubernetes 1.25 removed this requirement."""

    code = "no-security-policy"
    helps = (
        "Let the pods' ServiceAccount use a policy that allows them, or ask for fewer privileges."
    )
    remedy = "Create {it} that allows the pods, and let their ServiceAccount use it"


class NoSecurityConstraint(NoSecurityPolicy):
    """OpenShift's SecurityContextConstraints for the pods' ServiceAccount do not allow them."""

    code = "no-security-constraint"
    remedy = (
        "Remove the fields that the message names (often runAsUser or hostPath), "
        "or let the pods' ServiceAccount use constraints that allow them"
    )


class QuotaExceeded(Refused):
    """A ResourceQuota has no room for another pod, or requires requests or limits that it lacks."""

    code = "quota-exceeded"
    helps = "Raise the quota or free some of it, or set what it requires."
    remedy = "Make {it} allow {them}, or lower what the namespace uses"
    look_for = "Used and Hard of each resource"

    def is_quota_missing(self, evidence: Evidence) -> bool:
        """Return whether the pods are refused for lack of a quota with their scope."""
        report = self.refusal(evidence).reported_message
        return report is not None and lacks_scoped_quota(report)

    def reason(self, evidence: Evidence) -> str:
        if self.is_quota_missing(evidence):
            return self.fill_template(NEEDS_SCOPED_QUOTA, evidence)
        if quota_requires_amounts(evidence) and not isinstance(
            not_created_cause(evidence, self.code), QuotaRefusal
        ):
            return self.fill_template(
                "{it} requires requests or limits that its pods lack", evidence
            )
        return super().reason(evidence)

    def refusal_rows(self, evidence: Evidence) -> Iterator[Row]:
        first_refusal = self.refusal(evidence)
        state = subject_of(evidence).state
        if not isinstance(first_refusal, QuotaRefusal):  # only recorded, and not replayed
            yield from super().refusal_rows(evidence)
            return
        # A stuck rollout needs room for just one more pod to go on.
        pods_needed = (
            1 if self.blocks_only_rollout(evidence) else state.missing - count_unseen_pods(evidence)
        )
        for refusal in state.not_created:
            if isinstance(refusal, QuotaRefusal) and refusal.quota == first_refusal.quota:
                yield from refusal_rows(refusal, pods_needed)
                yield from _default_request_rows(refusal, evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        refusal = self.refusal(evidence)
        if not isinstance(refusal, QuotaRefusal) or refusal.is_miscounted:
            return None
        pods = pods_in_namespace(evidence.snapshot, evidence.pod.namespace)
        # `requested_amount` is 0 if the pod omits a request or limit that the quota requires.
        fits_empty_quota = 0 < refusal.requested_amount <= refusal.hard
        if fits_empty_quota and any(map(_ends_by_itself, pods)):
            return waiting_outlook("other pods of the namespace end")
        return STAYS


def _ends_by_itself(pod: Pod) -> bool:
    """Return whether the pod will release its quota: it is terminating, or a started job."""
    is_job = workload_kind(pod.metadata.controller).runs_to_completion
    return not pod.terminal and (pod.terminating or (is_job and not pod.pending))


def _default_request_rows(refusal: QuotaRefusal, evidence: Evidence) -> Iterator[Row]:
    """Yield a row if the refused request is the default of a LimitRange."""
    resource = counted_resource(refusal.resource)
    limit_ranges = evidence.snapshot.all(LimitRange).values()
    is_request = refusal.requested_amount and refusal.resource in (resource, f"requests.{resource}")
    if not is_request:
        return
    # A container with a limit and no request gets that limit as its request, and no default.
    settings = (container.resources for container in evidence.pod.spec.containers)
    if all(resource in {*setting.requests, *setting.limits} for setting in settings):
        return
    for limit_range in limit_ranges:
        if limit_range.namespace != evidence.pod.namespace:
            continue
        limits = limit_range.spec.limits
        if any(resource in {*limit.default_request, *limit.default} for limit in limits):
            yield Row(
                Label.NEEDS,
                f"a container sets no {resource} request, so LimitRange {limit_range.name} sets it",
            )


class RefusalNotRead(WorkloadDiagnosis):
    """A condition shows that the API server refused something, but the input lacks its message.

    `kubectl describe` prints only the reasons of conditions.
    """

    code = "refusal-not-read"
    helps = "Save the workload and its events with `kubectl get -o json`, and read them too."
    fixed_reason = "its controller has reported a refusal of the API server"
    is_fault = True

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        recorded = recorded_refusal(evidence)
        item = subject_of(evidence).item
        lacks_message = recorded and not recorded.text and evidence.snapshot.unknown_fields_of(item)
        return cls() if lacks_message else None

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if recorded := recorded_refusal(evidence):
            yield Row(Label.REPORTED, recorded.reason, source=recorded.source)
        yield Row(
            Label.UNSURE, "the input lacks the message, so the cause is unknown and may be gone"
        )


class CreationRefused(Refused):
    """The controller reports another error when it creates pods, a ReplicaSet or a Job."""

    code = "creation-refused"
    helps = "Compare the controller's message with the pod template."

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        return None if recorded_refusal(evidence) is None else cls(name="")

    def _lacks_permission(self, evidence: Evidence) -> bool:
        recorded = recorded_refusal(evidence)
        return recorded is not None and lacks_permission(recorded.text)

    def reason(self, evidence: Evidence) -> str:
        if self._lacks_permission(evidence):
            return self.fill_template("its controller is forbidden to create {them}", evidence)
        return super().reason(evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return None


class RefusalEnded(WorkloadDiagnosis):
    """The cause of a reported refusal is gone, and the controller has not tried again yet."""

    code = REFUSAL_ENDED
    helps = "Wait up to 17 minutes for the next try, or annotate the object that creates the pods."
    fixed_reason = "its controller has not tried again since a refusal ended"

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        return None if not_created_cause(evidence, cls.code) is None else cls()

    def is_finding(self, evidence: Evidence) -> bool:
        return True  # it passes by itself, but pods are missing for minutes until then

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if replayed := not_created_cause(evidence, self.code):
            yield Row(Label.FOUND, replayed.message)
        # After failures, a controller pauses for up to 1000 seconds, which is about 17 minutes.
        text = "if the refusal ended more than 17m ago, check kube-controller-manager"
        yield Row(Label.UNSURE, text)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return waiting_outlook(
            "its controller tries again, within 17m or when the workload changes"
        )
