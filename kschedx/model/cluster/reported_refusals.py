"""What a controller's report of a refusal means, and whether its cause still exists.

A controller tries again after up to 17 minutes, so its report can outlast the cause.
"""

import re
from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.quantity import QuantityError, to_milli
from kschedx.model.cluster.events import Reported
from kschedx.model.cluster.named_objects import NAMED, exists
from kschedx.model.cluster.node_kinds import is_openshift
from kschedx.model.cluster.pod_creation import CreationRefusal
from kschedx.model.cluster.webhooks import has_endpoint, webhooks_named
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.snapshot.admission.pod_security import ENFORCE
from kschedx.model.snapshot.snapshot import Snapshot

RECORDED: Final = "creation-refused"
"""The code for pods whose creation failed, as a condition or event reports."""
WEBHOOK_FAILS: Final = "webhook-fails"
_LEVELS: Final = ("privileged", "baseline", "restricted")


class RefusalKind(NamedTuple):
    """How a message shows one kind of refusal, and how an answer says it."""

    meaning: Meaning | None
    """What a phrase in the controller's message must mean."""
    noun: str = ""
    cause: str = "{it} forbids {them}"
    """The reason, in which {it} is the object that `noun` names, and {them} is what is refused."""
    article: str = "a"

    def it(self, name: str) -> str:
        return f"{self.noun} {name}" if name else f"{self.article} {self.noun}"


_K: Final = RefusalKind
_MISSING = "{it} does not exist"
_DENIES = "{it} denies {them}"
KINDS: Final = {
    WEBHOOK_FAILS: _K(Meaning.WEBHOOK_FAILED, "admission webhook", "the call to {it} fails", "an"),
    "webhook-denies": _K(Meaning.WEBHOOK_DENIED, "admission webhook", _DENIES, "an"),
    "admission-policy-denies": _K(Meaning.POLICY_DENIED, "ValidatingAdmissionPolicy", _DENIES),
    "priority-class-missing": _K(Meaning.NO_PRIORITY_CLASS, "PriorityClass", _MISSING),
    "runtime-class-missing": _K(Meaning.NO_RUNTIME_CLASS, "RuntimeClass", _MISSING),
    "service-account-missing": _K(Meaning.NO_SERVICE_ACCOUNT, "ServiceAccount", _MISSING),
    "pod-security-violated": _K(Meaning.POD_SECURITY, "", "Pod Security forbids {them}"),
    "no-security-policy": _K(
        Meaning.SECURITY_POLICY, "PodSecurityPolicy", "no PodSecurityPolicy allows {them}"
    ),
    "no-security-constraint": _K(
        Meaning.SECURITY_CONSTRAINT,
        "SecurityContextConstraints",
        "no SecurityContextConstraints allow {them}",
    ),
    "limit-range-violated": _K(Meaning.LIMIT_RANGE, "LimitRange"),
    "quota-exceeded": _K(Meaning.QUOTA, "ResourceQuota"),
    RECORDED: _K(None, "", "its controller has failed to create {them}"),
}
"""The refusals that a message can describe, by their codes. The first that applies is taken."""


def refusal_in(report: Reported) -> CreationRefusal:
    """Return the refusal that a controller's condition or event describes."""
    found = ((code, report.phrase(kind.meaning)) for code, kind in KINDS.items() if kind.meaning)
    code, phrase = next((pair for pair in found if pair[1]), (RECORDED, None))
    name = "".join(phrase.names[:1]) if phrase else ""
    message = KINDS[code].cause.format(it=KINDS[code].it(name), them="new pods")
    return CreationRefusal(code, message, name=name, report=report)


def demands_amounts(report: Reported) -> bool:
    """Return whether a quota has refused a pod because it lacks requests or limits."""
    phrase = report.phrase(Meaning.QUOTA)
    return phrase is not None and phrase.template.startswith("failed quota")


def lasts(report: Reported, namespace: str, snapshot: Snapshot) -> bool | None:
    """Return whether the same pod would be refused again; None if the snapshot leaves it open."""
    refusal = refusal_in(report)
    if refusal.code in NAMED:
        return not exists(NAMED[refusal.code], refusal.name, namespace, snapshot)
    try:
        return refusal.code not in _LASTS or _LASTS[refusal.code](report, namespace, snapshot)
    except QuantityError:  # the message has something else in the place of an amount
        return None


def _is_listed(kind: type[Object], namespace: str, snapshot: Snapshot) -> bool:
    """A report outweighs --complete for a dump that has no object of the kind at all."""
    return snapshot.read(kind, namespace) and bool(snapshot.taken_at or snapshot.all(kind))


def _webhook_lasts(report: Reported, namespace: str, snapshot: Snapshot) -> bool:
    """A call that found no endpoint fails until its Service selects a Ready pod."""
    named = webhooks_named(refusal_in(report).name, snapshot)
    if named and not any(webhook.fails_closed for _, webhook in named):
        return False
    called = report.phrase(Meaning.SERVICE)
    name, _, place = "".join(called.names[:1] if called else ()).partition(".")
    return not (report.phrase(Meaning.NO_ENDPOINTS) and has_endpoint(f"{place}/{name}", snapshot))


def _security_lasts(report: Reported, namespace: str, snapshot: Snapshot) -> bool | None:
    """Without a label, the level may be the API server's default, or the label may be gone."""
    item = snapshot.get(Namespace, namespace)
    labels = item.metadata.labels if item is not None else {}
    if (level := labels.get(ENFORCE)) not in _LEVELS[1:]:
        return False if level == _LEVELS[0] else None
    if stated := re.search(r'PodSecurity "(\w+):([\w.]+)"', report.text):
        if stated[1] == "restricted" != level and not re.search(_ALSO_BASELINE, report.text):
            return False
        return stated.groups() == (level, labels.get(f"{ENFORCE}-version", "latest")) or None
    return None


_ALSO_BASELINE: Final = (
    r"(?i)forbidden (AppArmor|sysctls)|must not include|host ?(namespaces|Port|Path|Process)"
    r"|lifecycle host|privileged \(|procMount|seLinuxOptions|Unconfined"
)
"""A pattern for the violations of the level restricted that baseline may forbid too."""


def _limit_range_lasts(report: Reported, namespace: str, snapshot: Snapshot) -> bool | None:
    ranges = (
        limit_range
        for limit_range in snapshot.all(LimitRange).values()
        if limit_range.namespace == namespace
    )
    items = [item for limit_range in ranges for item in limit_range.spec.limits]
    if not items:
        return False if _is_listed(LimitRange, namespace, snapshot) else None
    stated = re.findall(r"(min|max)imum (\S+) usage per (\w+) is ([\w.]*\w)", report.text)
    bounds = (
        (getattr(item, bound), name, value)
        for bound, name, per, value in stated
        for item in items
        if item.type == per
    )
    return (
        any(to_milli(amounts.get(name, 0)) == to_milli(value) for amounts, name, value in bounds)
        or None
    )


def _quota_lasts(report: Reported, namespace: str, snapshot: Snapshot) -> bool | None:
    """The message has what the pod requested, with any containers that a webhook added."""
    name = refusal_in(report).name
    quota = snapshot.get(ResourceQuota, f"{namespace}/{name}")
    if quota is None:  # OpenShift's ClusterResourceQuota refuses with the same words
        has_others = is_openshift(snapshot)
        return (
            False
            if name and _is_listed(ResourceQuota, namespace, snapshot) and not has_others
            else None
        )
    stated = re.search(r"requested: (\S+), used", report.text)
    if stated is None or not quota.status.hard:
        return None
    hard = quota.spec.hard
    used = quota.status.used
    return any(
        key in hard and to_milli(used.get(key, 0)) + to_milli(value) > to_milli(hard[key])
        for key, value in re.findall(r"([^=,]+)=([^,]+)", stated[1])
    )


_LASTS: Final[Mapping[str, Callable[[Reported, str, Snapshot], bool | None]]] = {
    WEBHOOK_FAILS: _webhook_lasts,
    "pod-security-violated": _security_lasts,
    "limit-range-violated": _limit_range_lasts,
    "quota-exceeded": _quota_lasts,
}
