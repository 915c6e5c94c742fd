"""The notes on what a deletion leaves: claims, and objects that refer to what goes."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from kschedx.base.words import inflect, join_few_names, join_names, noun_and_names
from kschedx.changes.deploy.accounting import short_name
from kschedx.changes.detection.result import ChangeResult
from kschedx.model.api.core import Namespace, ServiceAccount
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.claims import named_claims
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS, requirements_of
from kschedx.model.snapshot.admission.unread_fields import account_of
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.kinds import APPLIED
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.apiserver.write import Write
from kschedx.replay.simulate.controllers.statefulset_claims import (
    claims_by_ordinal,
    deletes_claims_with_set,
)

_POD_SOURCES: Final[tuple[type[Object], ...]] = (Pod, CronJob, *APPLIED)
_INGRESS: Final = "Ingress"
_OF_INGRESS: Final = {"service": "Service", "serviceName": "Service", "secretName": "Secret"}
"""The fields with which an Ingress names another object, and the kind of that object."""


def leftover_notes(result: ChangeResult) -> Iterator[str]:
    """Yield what stays. That nothing refers to an object is said only of kinds that were read."""
    last: dict[ObjectName, Write] = {}
    for end in (each.end for each in result.commands):
        last |= {name: Write(None, None) for name in end.request.deleted_unread}
        last |= {write.name: write for write in end.writes if not write.refusals}
    deleted = (write.old for write in last.values() if write.is_deletion and not write.orphans)
    yield from _claim_notes([each for each in deleted if isinstance(each, Workload)], result)
    gone = [name for name, write in last.items() if write.is_deletion]
    is_vague = any(not name.name or name.kind == Namespace.kind_name for name in gone)
    if not (is_vague or any(each.end.request.is_undecided for each in result.commands)):
        yield from _reference_notes(gone, last, result)


def _reference_notes(
    gone: Sequence[ObjectName], last: Mapping[ObjectName, Write], result: ChangeResult
) -> Iterator[str]:
    unused = []
    configs = [name for name in gone if name.kind in CONFIG_KINDS]
    if configs and all(_is_needless(name, result) for name in configs):
        unused.append(f"no remaining workload needs {_named(configs)}")
    routed = [name for name in gone if name.kind in _OF_INGRESS.values()]
    references = dict(_ingress_references(result.before, last)) if routed else {}
    users = {user: names for user, names in references.items() if not names.isdisjoint(routed)}
    if users:
        used = [name for name in routed if any(name in names for names in users.values())]
        subject = join_few_names(list(map(str, users)))
        yield f"{subject} still {inflect(len(users), 'refers', 'refer')} to {_named(used)}"
    elif routed and all(result.before.has_listed(_INGRESS, name.namespace) for name in routed):
        unused.append(f"no remaining Ingress refers to {_named(routed)}")
    if unused:
        yield f"{', and '.join(unused)}. Other clients are not checked"


def _named(names: Sequence[ObjectName]) -> str:
    """Return the name of one object, or words such as "the deleted Secret and Services"."""
    if len(names) == 1:
        return str(short_name(names[0]))
    kinds = Counter(name.kind for name in names)
    return f"the deleted {join_names([inflect(n, kind, f'{kind}s') for kind, n in kinds.items()])}"


def _claim_notes(deleted: Sequence[Workload], result: ChangeResult) -> Iterator[str]:
    before = result.before
    now = result.world.snapshot
    keys: list[str] = []
    unread: list[str] = []
    for item in deleted:
        keys += map(key_of, claims_by_ordinal(item, before))
        keys += (f"{item.namespace}/{c}" for t in item.templates for c in named_claims(t.spec))
        keeps_claims = item.claim_templates and not deletes_claims_with_set(item)
        if keeps_claims and not before.read(PersistentVolumeClaim, item.namespace):
            unread.append(str(ObjectName.of(item)))
    claims = filter(None, (now.get(PersistentVolumeClaim, key) for key in dict.fromkeys(keys)))
    if kept := [key_of(claim) for claim in claims if not claim.metadata.deletion_timestamp]:
        verb = inflect(len(kept), "stays, with its", "stay, with their")
        yield f"the {noun_and_names('claim', kept)} {verb} data"
    if unread:
        yield f"any claims from the templates of {join_few_names(unread)} stay, with their data"


def _is_needless(name: ObjectName, result: ChangeResult) -> bool:
    """Return whether all that makes pods in a namespace is known, and requires other objects."""
    now = result.world.snapshot
    namespace = name.namespace
    if not all(result.before.read(kind, namespace) for kind in _POD_SOURCES):
        return False
    for item in _pod_sources(namespace, result):
        required = requirements_of(item, now)
        account = now.get(ServiceAccount, f"{namespace}/{account_of(item, now)}")
        of_account = (account and requirements_of(account, now)) or ()
        if required is None:
            return False
        if any(
            (each.kind, each.name) == (name.kind, name.name) for each in (*required, *of_account)
        ):
            return False
    return True


def _pod_sources(namespace: str, result: ChangeResult) -> Iterator[Object]:
    store = result.world.store
    for owner, item in store.workloads.items():
        if owner.namespace == namespace and store.top_owner(owner) == owner:
            yield item
    yield from result.world.snapshot.in_namespace(CronJob, namespace).values()
    yield from (store.source_of(live) for live in store.pods.in_namespace(namespace) if live.active)


def _ingress_references(
    before: Snapshot, written: Mapping[ObjectName, Write]
) -> Iterator[tuple[ObjectName, set[ObjectName]]]:
    """Yield each Ingress that exists after the change, with the objects that it names."""
    read = (ObjectName(*address) for address in before.unread_objects if address[0] == _INGRESS)
    for name in dict.fromkeys((*read, *(each for each in written if each.kind == _INGRESS))):
        write = written.get(name)
        if write is None or not write.is_deletion:
            document = (write and write.after) or before.unread_object(*name.parts)
            yield name, set(_names_in(value_at(document, "spec"), name.namespace))


def _names_in(value: Any, namespace: str) -> Iterator[ObjectName]:
    if isinstance(value, list):
        for each in value:
            yield from _names_in(each, namespace)
    elif isinstance(value, dict):
        for field, part in value.items():
            if field in _OF_INGRESS:
                yield ObjectName(_OF_INGRESS[field], namespace, str(value_at(part, "name") or part))
            else:
                yield from _names_in(part, namespace)
