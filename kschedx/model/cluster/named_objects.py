"""The objects that a pod names, and without which the API server refuses it."""

from collections.abc import Mapping
from typing import Final

from kschedx.model.api.core import ServiceAccount
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import PodSpec
from kschedx.model.api.scheduling import PriorityClass, RuntimeClass
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.cluster.ownership import owner_of
from kschedx.model.cluster.revisions import TEMPLATE_FACTS, TemplateFacts, previous_revision
from kschedx.model.snapshot.admission.unread_fields import account_of
from kschedx.model.snapshot.kinds import BY_TYPE, WORKLOADS_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot, decode_annotation

NO_SERVICE_ACCOUNT: Final = "service-account-missing"
NAMED: Final[Mapping[str, type[Object]]] = {
    "priority-class-missing": PriorityClass,
    "runtime-class-missing": RuntimeClass,
    NO_SERVICE_ACCOUNT: ServiceAccount,
}
"""The kinds of objects that a pod names and that must exist, by the code of the refusal."""


def names_in(spec: PodSpec, source: Object, snapshot: Snapshot) -> Mapping[str, str | None]:
    """Return the name that a pod has for each code of `NAMED`; None if it is not known."""
    account = account_of(source, snapshot) or _saved_account(source, snapshot)
    names = spec.priority_class_name, spec.runtime_class_name or "", account
    return dict(zip(NAMED, names, strict=True))


def exists(kind: type[Object], name: str, namespace: str, snapshot: Snapshot) -> bool | None:
    """Return whether an object that a pod names exists; None if that is not known."""
    if snapshot.get(kind, BY_TYPE[kind].key(name, namespace)) is not None:
        return True
    if contents := snapshot.contents_of(kind.kind_name, namespace, name):
        return contents.exists or name == "default"
    # Each namespace has the account "default", so a dump without it has none of its accounts.
    default = snapshot.get(ServiceAccount, f"{namespace}/default")
    is_listed = kind is not ServiceAccount or bool(default and default.metadata.uid)
    return False if is_listed and snapshot.read(kind) else None


def _saved_account(item: Object, snapshot: Snapshot) -> str | None:
    """A snapshot file has the account of a workload, and how its previous revision differs."""
    holder = item
    if isinstance(item, Revision) and (owner := owner_of(item.metadata)):
        kind = WORKLOADS_BY_NAME.get(owner.kind)
        workload = snapshot.get(kind, f"{owner.namespace}/{owner.name}") if kind else None
        if workload is not None and item is previous_revision(workload, snapshot):
            holder = workload
    facts = decode_annotation(holder, TEMPLATE_FACTS, TemplateFacts) or TemplateFacts()
    if holder is not item and (
        not facts.changes or any(change.path == "serviceAccountName" for change in facts.changes)
    ):
        return None
    uses = (used.partition("/")[2] for used in facts.uses if used.startswith("ServiceAccount/"))
    return next(uses, None)
