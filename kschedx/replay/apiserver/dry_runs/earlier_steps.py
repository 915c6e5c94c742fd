"""Decides whether a dry run's refusal would still hold after the earlier steps of a change.

A change may first raise a quota and then create a pod. A dry run stores nothing, so the real API
server judges the pod against the old quota. Its refusal counts only if no earlier step has written
an object that the server may have read for it.

There are two sorts of regular expressions here. Some match the server's message. The others match
steps, written as "Service shop/web" for a write or a deletion, and also as "deleted Service
shop/web" for a deletion. In those, {kind}, {namespace} and {name} stand for the refused object.
"""

import re
from collections.abc import Collection, Iterable
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import kind_spellings
from kschedx.model.api.reply import Reply
from kschedx.model.cluster.wording.references import ObjectName

# Patterns for the server's message.
_REFUSED_BY_RBAC: Final = r"cannot \w+ resource|attempting to grant RBAC"
_REFUSED_BY_POLICY: Final = r"denied (the )?request|failed calling webhook"
REFUSED_BY_QUOTA: Final = r"exceeded quota|failed quota"

# Patterns for steps.
_ROLE_STEPS: Final = r"(Cluster)?Role(Binding)? .*"
_POLICY_STEPS: Final = (
    r"\S*(AdmissionPolicy(Binding)?|WebhookConfiguration|\.\S*) .*|Namespace \S*/{namespace}"
)
"""Writes of objects that a policy may read: policies, webhooks and the object's namespace.

Any custom resource, whose kind has a dot here, may also be a policy or a policy's parameter.
"""
_MUTATOR_STEPS: Final = r"Mutating.*"
"""Writes of mutating webhooks and policies, which change an object before it is validated."""
_POD_AND_CLAIM_ADMISSION_STEPS: Final = r"LimitRange {namespace}/.*|Namespace \S*/{namespace}"
"""Writes of objects that admission reads for a pod or a claim, but does not name in a refusal."""
_STEPS_THAT_END_REFUSAL: Final = frozendict() | {
    r"already exists": r"deleted {kind} {namespace}/({name})?",
    r"provided \w+ is already allocated": r"{kind} .*",
    REFUSED_BY_QUOTA: r"(deleted {kind}|ResourceQuota) {namespace}/.*",
    r"is invalid|unknown field|not declared in schema|has no kind": r"{definition} .*",
    r"[Rr]ole.* not found": r"(Cluster)?Role .*",
}
"""For the message of a refusal, the steps after which it is void and the simulation decides.

{definition} matches "CustomResourceDefinition" if the refused object has a custom kind.
"""


class EarlierSteps(Record):
    """What a user's change has written and deleted before one request."""

    written: Collection[ObjectName]
    """The objects that the steps have written or deleted."""
    deleted: Collection[ObjectName] = ()
    has_changed_object: bool = False
    """Whether a step has changed the very object that the request updates."""
    resolves_refusal: bool = False
    """Whether kschedx's own model refuses the request without the steps, but not after them."""

    def resolve_refusal(self, reply: Reply, name: ObjectName) -> bool:
        """Return whether the steps take away the reason for which the server refuses an object."""
        if reply.message_matches(_REFUSED_BY_RBAC) or reply.message_matches(_REFUSED_BY_POLICY):
            return False  # These are not simulated, so it cannot be known that they would pass.
        patterns = (
            step
            for refusal, step in _STEPS_THAT_END_REFUSAL.items()
            if reply.message_matches(refusal)
        )
        return self.resolves_refusal or self._any_step_matches(patterns, name)

    def may_resolve_refusal(self, reply: Reply, name: ObjectName) -> bool:
        """Return whether the steps have written anything that the refusal may depend on."""
        if reply.message_matches(_REFUSED_BY_RBAC):
            return self._any_step_matches([_ROLE_STEPS], name)
        patterns = [_POLICY_STEPS if reply.message_matches(_REFUSED_BY_POLICY) else _MUTATOR_STEPS]
        if name.kind in ("Pod", "PersistentVolumeClaim"):
            patterns.append(_POD_AND_CLAIM_ADMISSION_STEPS)
        if reply.message_matches(REFUSED_BY_QUOTA):  # Other objects of the kind use the same quota.
            patterns.append("{kind} {namespace}/.*")
        return (
            self.has_changed_object
            or self._mentions_written_kind(reply, name)
            or self._any_step_matches(patterns, name)
        )

    def _mentions_written_kind(self, reply: Reply, name: ObjectName) -> bool:
        """Return whether the message names a written kind, other than the refused object's."""
        other_kinds = {written.kind for written in self.written} - {name.kind}
        for kind in other_kinds:
            for spelling in kind_spellings(kind.partition(".")[0]):
                if reply.message_matches(rf"(?i)\b{re.escape(spelling)}\b"):
                    return True
        return False

    def _any_step_matches(self, patterns: Iterable[str], name: ObjectName) -> bool:
        """Return whether any pattern matches any step. `name` is the refused object."""
        parts = dict(zip(("kind", "namespace", "name"), map(re.escape, name.as_tuple), strict=True))
        # Only the name of a custom kind has a dot. The pattern "$." matches nothing.
        definition = "CustomResourceDefinition" if "." in name.kind else "$."
        regexes = [re.compile(each.format(**parts, definition=definition)) for each in patterns]
        for prefix, objects in (("", self.written), ("deleted ", self.deleted)):
            for target in objects:
                step = f"{prefix}{target.kind} {target.namespace}/{target.name}"
                if any(regex.fullmatch(step) for regex in regexes):
                    return True
        return False
