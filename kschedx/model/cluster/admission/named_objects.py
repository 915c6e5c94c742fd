"""The objects that a pod names, and without which the API server refuses to create it.

These are its PriorityClass, its RuntimeClass and its ServiceAccount. If one is missing, a workload
has no pods at all, not even Pending ones. Each of the three refusals has a code, such as
"priority-class-missing".
"""

from collections.abc import Mapping
from typing import Final

from kschedx.model.api.core import ServiceAccount
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import PodSpec
from kschedx.model.api.saved_facts import TemplateFacts
from kschedx.model.api.scheduling import PriorityClass, RuntimeClass
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.cluster.workloads.ownership import owner_of
from kschedx.model.cluster.workloads.revisions import previous_revision
from kschedx.model.snapshot.admission.unread_fields import service_account_of
from kschedx.model.snapshot.kinds import BY_TYPE, WORKLOADS_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot

NO_SERVICE_ACCOUNT: Final = "service-account-missing"
KINDS_BY_REFUSAL_CODE: Final[Mapping[str, type[Object]]] = frozendict() | {
    "priority-class-missing": PriorityClass,
    "runtime-class-missing": RuntimeClass,
    NO_SERVICE_ACCOUNT: ServiceAccount,
}
"""The kinds of objects that a pod names and that must exist, by the code of the refusal."""


def names_by_refusal_code(
    spec: PodSpec, source: Object, snapshot: Snapshot
) -> Mapping[str, str | None]:
    """Return the names of a pod's three objects, by the refusal codes of `KINDS_BY_REFUSAL_CODE`.

    `source` is the pod's workload, or the pod itself. The name of a class is "" if the pod names
    none. The name of the ServiceAccount is None if the input does not show it.
    """
    account = service_account_of(source, snapshot) or _saved_account(source, snapshot)
    names = spec.priority_class_name, spec.runtime_class_name or "", account
    return dict(zip(KINDS_BY_REFUSAL_CODE, names, strict=True))


def named_object_exists(
    kind: type[Object], name: str, namespace: str, snapshot: Snapshot
) -> bool | None:
    """Return whether an object that a pod names exists; None if that is not known."""
    if snapshot.get(kind, BY_TYPE[kind].key(name, namespace)) is not None:
        return True
    # A simulated change may have written or deleted the object. Kubernetes recreates the
    # ServiceAccount "default".
    if contents := snapshot.written_config(kind.kind_name, namespace, name):
        return contents.exists or name == "default"
    # Every namespace has the account "default". If the input has no stored one, then the accounts
    # of this namespace were not listed, and an absent account may still exist.
    default_account = snapshot.get(ServiceAccount, f"{namespace}/default")
    is_listed = kind is not ServiceAccount or bool(default_account and default_account.metadata.uid)
    return False if is_listed and snapshot.was_read(kind) else None


def _saved_account(item: Object, snapshot: Snapshot) -> str | None:
    """Return the ServiceAccount that a snapshot file records for an object; None if unknown.

    The file's facts about a workload list the objects that its pods use, and the
    differences from the previous revision. So the previous revision, such as an old ReplicaSet, has
    the workload's account if those differences are recorded and do not include the account.
    """
    described = item
    if isinstance(item, Revision) and (owner := owner_of(item.metadata)):
        kind = WORKLOADS_BY_NAME.get(owner.kind)
        workload = snapshot.get(kind, f"{owner.namespace}/{owner.name}") if kind else None
        if workload is not None and item is previous_revision(workload, snapshot):
            described = workload
    facts = described.metadata.facts.template or TemplateFacts()

    is_previous_revision = described is not item
    if is_previous_revision:
        account_changed = any(change.path == "serviceAccountName" for change in facts.changes)
        if account_changed or not facts.changes:
            return None
    for used in facts.uses:
        if used.startswith("ServiceAccount/"):
            return used.removeprefix("ServiceAccount/")
    return None
