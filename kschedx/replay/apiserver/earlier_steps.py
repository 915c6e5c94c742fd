"""Whether a dry run's refusal would still hold after the earlier steps of a change.

The real server has not seen these steps. A refusal counts only if none of them has written what
the server may have read for it.
"""

import re
from collections.abc import Collection, Iterable
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import kind_spellings
from kschedx.model.api.reply import Reply
from kschedx.model.cluster.references import ObjectName

_BY_RIGHTS: Final = r"cannot \w+ resource|attempting to grant RBAC"
_BY_POLICY: Final = r"denied (the )?request|failed calling webhook"
OF_QUOTA: Final = r"exceeded quota|failed quota"
_ROLES: Final = r"(Cluster)?Role(Binding)? .*"
_POLICIES: Final = (
    r"\S*(AdmissionPolicy(Binding)?|WebhookConfiguration|\.\S*) .*|Namespace \S*/{namespace}"
)
"""The kinds that a policy may read. Any custom resource may be a policy or its parameter."""
_MUTATORS: Final = r"Mutating.*"
_FOR_PODS_AND_CLAIMS: Final = r"LimitRange {namespace}/.*|Namespace \S*/{namespace}"
"""What admission reads for a pod or a claim without naming it in a refusal."""
_REMOVED_BY: Final = {
    r"already exists": r"deleted {kind} {namespace}/({name})?",
    r"provided \w+ is already allocated": r"{kind} .*",
    OF_QUOTA: r"(deleted {kind}|ResourceQuota) {namespace}/.*",
    r"is invalid|unknown field|not declared in schema|has no kind": r"{definition} .*",
    r"[Rr]ole.* not found": r"(Cluster)?Role .*",
}
"""Refusals, and the earlier writes after which the simulated verdict holds instead."""


class EarlierSteps(Record):
    """What a change has done before one request."""

    written: Collection[ObjectName]
    """The objects that it has written or deleted."""
    deleted: Collection[ObjectName] = ()
    has_changed_object: bool = False
    """Whether it has changed the stored object that the request updates."""
    ends_refusal: bool = False
    """Whether the replay refuses the request without these steps, but not after them."""

    def remove(self, reply: Reply, name: ObjectName) -> bool:
        """Return whether the steps take away the reason for which the server refuses an object."""
        if reply.says(_BY_RIGHTS) or reply.says(_BY_POLICY):
            return False
        writes = (each for refusal, each in _REMOVED_BY.items() if reply.says(refusal))
        return self.ends_refusal or self._have_any(writes, name)

    def may_remove(self, reply: Reply, name: ObjectName) -> bool:
        """Return whether the steps have written anything that the refusal may depend on."""
        if reply.says(_BY_RIGHTS):
            return self._have_any([_ROLES], name)
        read = [_POLICIES if reply.says(_BY_POLICY) else _MUTATORS]
        if name.kind in ("Pod", "PersistentVolumeClaim"):
            read.append(_FOR_PODS_AND_CLAIMS)
        if reply.says(OF_QUOTA):
            read.append("{kind} {namespace}/.*")
        others = {each.kind for each in self.written} - {name.kind}
        words = (
            re.escape(word) for kind in others for word in kind_spellings(kind.partition(".")[0])
        )
        is_named = any(reply.says(rf"(?i)\b{word}\b") for word in words)
        return self.has_changed_object or is_named or self._have_any(read, name)

    def _have_any(self, patterns: Iterable[str], name: ObjectName) -> bool:
        """Return whether a pattern matches a step, such as "deleted Service shop/web"."""
        parts = dict(zip(("kind", "namespace", "name"), map(re.escape, name.parts), strict=True))
        definition = "CustomResourceDefinition" if "." in name.kind else "$."
        filled = [re.compile(each.format(**parts, definition=definition)) for each in patterns]
        steps = (
            f"{verb}{each.kind} {each.namespace}/{each.name}"
            for verb, names in (("", self.written), ("deleted ", self.deleted))
            for each in names
        )
        return any(pattern.fullmatch(step) for step in steps for pattern in filled)
