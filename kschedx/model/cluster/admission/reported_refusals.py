"""Interprets a controller's report that its pods were refused, and checks if that is still so.

When the API server refuses a pod, the controller records the error in a FailedCreate event or a
ReplicaFailure condition, such as "exceeded quota: team". `refusal_in` classifies that message. A
controller waits up to 17 minutes before it tries again, so the report can outlast its cause:
`refusal_still_applies` compares the report with the cluster's present objects.
"""

import re
from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.policy import LimitRange, LimitRangeItem, ResourceQuota
from kschedx.model.api.quantity import QuantityError, to_milli
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.named_objects import KINDS_BY_REFUSAL_CODE, named_object_exists
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.admission.webhooks import has_endpoint, webhooks_named
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.nodes.node_kinds import is_openshift
from kschedx.model.cluster.status.events import ReportedMessage
from kschedx.model.ecosystem.event_phrases import NO_QUOTA_FOR_SCOPES, Meaning
from kschedx.model.snapshot.admission.pod_security import (
    ENFORCE_LABEL,
    SecurityLevel,
    traits_of,
    violations_in,
)
from kschedx.model.snapshot.snapshot import Snapshot

CREATION_REFUSED: Final = "creation-refused"
"""The code for a failed creation of pods that a condition or event reports, for any reason."""
WEBHOOK_FAILS: Final = "webhook-fails"


class RefusalKind(NamedTuple):
    """One kind of refusal: how to recognize it in a message, and how to word it in an answer."""

    meaning: Meaning | None
    """The meaning of the phrase that identifies this kind in a message; None for the fallback."""
    object_kind: str = ""
    """The kind of object that is at fault, such as "ResourceQuota"; empty if there is none."""
    cause: str = "{it} forbids {them}"
    """The template of the reason.

    {it} stands for the object at fault, and {them} for what is refused, such as "new pods".
    """
    article: str = "a"

    def describe_object(self, name: str) -> str:
        """Name the object at fault: "LimitRange small", or "a LimitRange" if `name` is empty."""
        return f"{self.object_kind} {name}" if name else f"{self.article} {self.object_kind}"


NEEDS_SCOPED_QUOTA: Final = (
    "the API server admits {them} only under a ResourceQuota for their scope"
)
"""The template of the reason if `lacks_scoped_quota` holds, in place of `RefusalKind.cause`."""
_MISSING = "{it} does not exist"
_DENIES = "{it} denies {them}"
REFUSAL_KINDS: Final = frozendict() | {
    WEBHOOK_FAILS: RefusalKind(
        Meaning.WEBHOOK_FAILED, "admission webhook", "the call to {it} fails", "an"
    ),
    "webhook-denies": RefusalKind(Meaning.WEBHOOK_DENIED, "admission webhook", _DENIES, "an"),
    "admission-policy-denies": RefusalKind(
        Meaning.POLICY_DENIED, "ValidatingAdmissionPolicy", _DENIES
    ),
    "priority-class-missing": RefusalKind(Meaning.NO_PRIORITY_CLASS, "PriorityClass", _MISSING),
    "runtime-class-missing": RefusalKind(Meaning.NO_RUNTIME_CLASS, "RuntimeClass", _MISSING),
    "service-account-missing": RefusalKind(Meaning.NO_SERVICE_ACCOUNT, "ServiceAccount", _MISSING),
    "pod-security-violated": RefusalKind(Meaning.POD_SECURITY, "", "Pod Security forbids {them}"),
    "no-security-policy": RefusalKind(
        Meaning.SECURITY_POLICY, "PodSecurityPolicy", "no PodSecurityPolicy allows {them}"
    ),
    "no-security-constraint": RefusalKind(
        Meaning.SECURITY_CONSTRAINT,
        "SecurityContextConstraints",
        "no SecurityContextConstraints allow {them}",
    ),
    "limit-range-violated": RefusalKind(Meaning.LIMIT_RANGE, "LimitRange"),
    "quota-exceeded": RefusalKind(Meaning.QUOTA, "ResourceQuota"),
    CREATION_REFUSED: RefusalKind(None, "", "its controller has failed to create {them}"),
}
"""The refusals that a message can describe, by their codes. The first that applies is taken."""


def refusal_in(report: ReportedMessage) -> CreationRefusal:
    """Return the refusal that a controller's condition or event describes."""
    code, name = _classify(report)
    kind = REFUSAL_KINDS[code]
    cause = NEEDS_SCOPED_QUOTA if lacks_scoped_quota(report) else kind.cause
    message = cause.format(it=kind.describe_object(name), them="new pods")
    return CreationRefusal(code, message, object_name=name, reported_message=report)


def _classify(report: ReportedMessage) -> tuple[str, str]:
    """Return the code of the reported refusal, and the name of the object at fault or ""."""
    for code, kind in REFUSAL_KINDS.items():
        if kind.meaning and (phrase := report.find_phrase(kind.meaning)):
            return code, phrase.object_names[0] if phrase.object_names else ""
    return CREATION_REFUSED, ""


def quota_demands_amounts(report: ReportedMessage) -> bool:
    """Return whether a quota has refused a pod because it lacks requests or limits."""
    phrase = report.find_phrase(Meaning.QUOTA)
    return phrase is not None and phrase.template.startswith("failed quota")


def lacks_scoped_quota(report: ReportedMessage) -> bool:
    """Return whether a pod was refused because its namespace had no quota with a required scope.

    No quota is full then. The API server's `limitedResources` demand that one exists, as GKE's do
    for the system PriorityClasses.
    """
    phrase = report.find_phrase(Meaning.QUOTA)
    return phrase is not None and phrase.template == NO_QUOTA_FOR_SCOPES


def refusal_still_applies(
    report: ReportedMessage, namespace: str, snapshot: Snapshot
) -> bool | None:
    """Return whether the same pod would be refused again; None if the snapshot leaves it open.

    A refusal that cannot be checked at all, such as a webhook's denial, is assumed to last.
    """
    refusal = refusal_in(report)
    if refusal.code in KINDS_BY_REFUSAL_CODE:
        # A PriorityClass, RuntimeClass or ServiceAccount was missing. That lasts unless the object
        # is known to exist now.
        return not named_object_exists(
            KINDS_BY_REFUSAL_CODE[refusal.code], refusal.object_name, namespace, snapshot
        )
    if refusal.code not in _PERMANENT_CHECKS:
        return True
    try:
        return _PERMANENT_CHECKS[refusal.code](report, namespace, snapshot)
    except QuantityError:  # the message has something else in the place of an amount
        return None


def _absence_is_certain(kind: type[Object], namespace: str, snapshot: Snapshot) -> bool:
    """Return whether an object of this kind that the snapshot lacks really does not exist.

    If a dump has no object of the kind at all, the controller's report is trusted more than the
    user's `--complete`.
    """
    # A plain dump has no `taken_at`, unlike a snapshot that kschedx has taken from a cluster.
    return snapshot.was_read(kind, namespace) and bool(snapshot.taken_at or snapshot.all(kind))


def _webhook_still_fails(report: ReportedMessage, namespace: str, snapshot: Snapshot) -> bool:
    """Return whether a failed call to a webhook would still refuse a pod.

    It would not if the webhook now ignores failures, or if the call found no endpoint and the
    webhook's Service now selects a Ready pod.
    """
    webhooks = webhooks_named(refusal_in(report).object_name, snapshot)
    if webhooks and not any(webhook.fails_closed for _, webhook in webhooks):
        return False
    if not report.find_phrase(Meaning.NO_ENDPOINTS):
        return True
    # The message has the URL that was called: https://SERVICE.NAMESPACE.svc.
    url_phrase = report.find_phrase(Meaning.SERVICE)
    host = url_phrase.object_names[0] if url_phrase and url_phrase.object_names else ""
    service, _, service_namespace = host.partition(".")
    return not has_endpoint(f"{service_namespace}/{service}", snapshot)


def _pod_security_still_refuses(
    report: ReportedMessage, namespace: str, snapshot: Snapshot
) -> bool | None:
    """Return whether Pod Security would still refuse the pod; None if that is not known."""
    namespace_object = snapshot.get(Namespace, namespace)
    labels = namespace_object.metadata.labels if namespace_object is not None else {}
    level = labels.get(ENFORCE_LABEL)
    if level == "privileged":
        return False
    if level not in ("baseline", "restricted"):
        # The reported level may be the API server's default, or the label may have been removed.
        return None
    match = re.search(r'PodSecurity "(\w+):([\w.]+)"', report.text)
    if not match:
        return None
    reported_level, reported_version = match.groups()
    if level == level_that_accepts(report):
        return False
    version = labels.get(f"{ENFORCE_LABEL}-version", "latest")
    is_unchanged = reported_level == level and reported_version == version
    return True if is_unchanged else None


_ALSO_BASELINE: Final = (
    r"(?i)forbidden (AppArmor|sysctls)|must not include|host ?(namespaces|Port|Path|Process)"
    r"|lifecycle host|privileged \(|procMount|seLinuxOptions|Unconfined"
)
"""A pattern for the violations of the level restricted that baseline may forbid too."""


def level_that_accepts(report: ReportedMessage) -> str:
    """Return the strictest level of Pod Security that accepts the pod which a report is about."""
    is_only_restricted = 'PodSecurity "restricted:' in report.text and not re.search(
        _ALSO_BASELINE, report.text
    )
    return "baseline" if is_only_restricted else "privileged"


def default_security_level(
    report: ReportedMessage, workload: Workload, snapshot: Snapshot, server: Release
) -> SecurityLevel | None:
    """Return the level that the API server enforces in a namespace without the label for it.

    That default is in no object, but a refusal of the workload's pods names it. Return None unless
    the workload's own template has exactly the reported violations, since a webhook may add others.
    """
    namespace = snapshot.get(Namespace, workload.namespace)
    if namespace is not None and ENFORCE_LABEL in namespace.labels:
        return None
    level = SecurityLevel.reported_in(report.text, server)
    traits = traits_of(workload, snapshot)
    if level is None or traits is None:
        return None
    reasons = dict.fromkeys(rule.reason for rule in level.rules_violated_by(traits))
    # The details in parentheses name the containers, as in 'containers "a", "b" must set ...'.
    lists = re.findall(r'containers? ((?:"[^"]+"(?:, )?)+)', report.text)
    named = set(re.findall(r'"([^"]+)"', " ".join(lists)))
    own = {container.name for container in containers_of(workload.template.spec)}
    return level if ", ".join(reasons) == violations_in(report.text) and named <= own else None


def _limit_range_still_refuses(
    report: ReportedMessage, namespace: str, snapshot: Snapshot
) -> bool | None:
    """Return whether a LimitRange would still refuse the pod; None if that is not known.

    It would if a bound that the message quotes is unchanged.
    """
    items: list[LimitRangeItem] = []
    for limit_range in snapshot.all(LimitRange).values():
        if limit_range.namespace == namespace:
            items += limit_range.spec.limits
    if not items:
        return False if _absence_is_certain(LimitRange, namespace, snapshot) else None
    # The message says, for example, "maximum memory usage per Container is 2Gi".
    quoted_bounds = re.findall(r"(min|max)imum (\S+) usage per (\w+) is ([\w.]*\w)", report.text)
    for min_or_max, resource, item_type, quoted_amount in quoted_bounds:
        for item in items:
            if item.type != item_type:
                continue
            present_amount = getattr(item, min_or_max).get(resource, 0)
            if to_milli(present_amount) == to_milli(quoted_amount):
                return True
    return None


def _quota_still_refuses(
    report: ReportedMessage, namespace: str, snapshot: Snapshot
) -> bool | None:
    """Return whether the quota would still refuse the pod; None if that is not known."""
    name = refusal_in(report).object_name
    quota = snapshot.get(ResourceQuota, f"{namespace}/{name}")
    if quota is None:
        # OpenShift's ClusterResourceQuota refuses with the same words.
        may_be_cluster_quota = is_openshift(snapshot)
        is_deleted = name and _absence_is_certain(ResourceQuota, namespace, snapshot)
        return False if is_deleted and not may_be_cluster_quota else None
    # The message has what the pod requested, including any containers that a webhook added:
    # "requested: limits.cpu=2,limits.memory=1Gi, used: ...".
    requested = re.search(r"requested: (\S+), used", report.text)
    if requested is None or not quota.status.hard:
        return None
    hard = quota.spec.hard
    used = quota.status.used
    for resource, amount in re.findall(r"([^=,]+)=([^,]+)", requested[1]):
        if resource not in hard:
            continue
        if to_milli(used.get(resource, 0)) + to_milli(amount) > to_milli(hard[resource]):
            return True
    return False


_PERMANENT_CHECKS: Final[Mapping[str, Callable[[ReportedMessage, str, Snapshot], bool | None]]] = (
    frozendict()
    | {
        WEBHOOK_FAILS: _webhook_still_fails,
        "pod-security-violated": _pod_security_still_refuses,
        "limit-range-violated": _limit_range_still_refuses,
        "quota-exceeded": _quota_still_refuses,
    }
)
"""For each code of a refusal, the function that tells whether its cause still exists."""
