"""Writes the notes on what stays behind when a script deletes objects.

After `kubectl delete statefulset db`, a note says that its claims stay, with their data. After the
deletion of a Service, Secret or ConfigMap, a note says that no workload or Ingress needs it, if
those kinds were read. An Ingress that loses its Secret gets a note too, as it then serves another
certificate. One that loses its Service is a broken link, which `links/routes.py` reports.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.words import inflect, join_few_names, join_names, noun_and_names
from kschedx.changes.deploy.accounting import without_api_group
from kschedx.changes.detection.result import ChangeResult
from kschedx.model.api.core import Namespace, Service, ServiceAccount
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.routes import Ingress
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.storage.claims import named_claims
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS, requirements_of
from kschedx.model.snapshot.admission.unread_fields import service_account_of
from kschedx.model.snapshot.kinds import APPLIED_WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.apiserver.objects.version import NO_VERSION
from kschedx.replay.apiserver.write import Deleted, Refused, Write
from kschedx.replay.simulate.controllers.statefulset_claims import (
    claims_by_ordinal,
    deletes_claims_with_set,
)

_POD_SOURCES: Final[tuple[type[Object], ...]] = (Pod, CronJob, *APPLIED_WORKLOADS)
"""The kinds that must have been read to know all that the pods of a namespace require."""
_NAMED_BY_INGRESS: Final = ("Service", "Secret")


def leftover_notes(result: ChangeResult) -> Iterator[str]:
    """Yield notes on the claims that stay, and on references to the deleted objects."""
    last_writes: dict[ObjectName, Write] = {}
    for command in result.commands:
        end = command.end
        last_writes |= {name: Deleted(NO_VERSION) for name in end.request.deleted_untracked_names}
        last_writes |= {write.name: write for write in end.writes if not isinstance(write, Refused)}
    deletions = {name: write for name, write in last_writes.items() if isinstance(write, Deleted)}
    deleted_with_pods = (
        write.before.typed_object for write in deletions.values() if not write.orphans_dependents
    )
    workloads = [item for item in deleted_with_pods if isinstance(item, Workload)]
    yield from _claim_notes(workloads, result)
    # A deletion without a name, or that of a whole namespace, removes objects that are not known.
    is_vague = any(not name.name or name.kind == Namespace.kind_name for name in deletions)
    # A command `is_undecided` if a doubt leaves it open whether the command completes.
    if not (is_vague or any(command.end.request.is_undecided for command in result.commands)):
        yield from _reference_notes(list(deletions), result)


def _reference_notes(deleted: Sequence[ObjectName], result: ChangeResult) -> Iterator[str]:
    """Yield notes on whether workloads or Ingresses still refer to the deleted objects."""
    unused_clauses = []
    configs = [name for name in deleted if name.kind in CONFIG_KINDS]
    if configs and all(_is_needless(name, result) for name in configs):
        unused_clauses.append(f"no remaining workload needs {_describe_deleted(configs)}")
    # The deleted Services and Secrets, which an Ingress may name.
    routed = [name for name in deleted if name.kind in _NAMED_BY_INGRESS]
    references = dict(_ingress_references(result.world.snapshot)) if routed else {}
    referenced = {name for names in references.values() for name in names}
    used = [name for name in routed if name in referenced]
    if secrets := [name for name in used if name.kind != Service.kind_name]:
        ingresses = [str(each) for each in references if not references[each].isdisjoint(secrets)]
        verb = inflect(len(ingresses), "refers", "refer")
        yield f"{join_few_names(ingresses)} still {verb} to {_describe_deleted(secrets)}"
    were_read = all(result.before.was_read(Ingress, name.namespace) for name in routed)
    if routed and were_read and not used:
        unused_clauses.append(f"no remaining Ingress refers to {_describe_deleted(routed)}")
    if unused_clauses:
        # The table of links has the other clients of a Service that objects show.
        has_service = not used and any(name.kind == Service.kind_name for name in routed)
        clients = "Clients that no object shows" if has_service else "Other clients"
        yield f"{', and '.join(unused_clauses)}. {clients} are not checked"


def _describe_deleted(names: Sequence[ObjectName]) -> str:
    """Return the name of one object, or words such as "the deleted Secret and Services"."""
    if len(names) == 1:
        return str(without_api_group(names[0]))
    kinds = Counter(name.kind for name in names)
    return f"the deleted {join_names([inflect(n, kind, f'{kind}s') for kind, n in kinds.items()])}"


def _claim_notes(deleted: Sequence[Workload], result: ChangeResult) -> Iterator[str]:
    """Yield notes on the volume claims that outlive the deleted workloads."""
    before = result.before
    after = result.world.snapshot
    claim_keys: list[str] = []
    with_unread_claims: list[str] = []
    for workload in deleted:
        claim_keys += map(key_of, claims_by_ordinal(workload, before))
        for template in workload.templates:
            claim_keys += (f"{workload.namespace}/{name}" for name in named_claims(template.spec))
        keeps_claims = workload.claim_templates and not deletes_claims_with_set(workload)
        if keeps_claims and not before.was_read(PersistentVolumeClaim, workload.namespace):
            with_unread_claims.append(str(ObjectName.of(workload)))
    claims = (after.get(PersistentVolumeClaim, key) for key in dict.fromkeys(claim_keys))
    kept = [key_of(claim) for claim in claims if claim and not claim.metadata.deletion_timestamp]
    if kept:
        verb = inflect(len(kept), "stays, with its", "stay, with their")
        yield f"the {noun_and_names('claim', kept)} {verb} data"
    if with_unread_claims:
        names = join_few_names(with_unread_claims)
        yield f"any claims from the templates of {names} stay, with their data"


def _is_needless(name: ObjectName, result: ChangeResult) -> bool:
    """Return whether it is certain that no remaining workload requires a ConfigMap or Secret."""
    after = result.world.snapshot
    namespace = name.namespace
    if not all(result.before.was_read(kind, namespace) for kind in _POD_SOURCES):
        return False
    for item in _pod_sources(namespace, result):
        required = requirements_of(item, after)
        account = after.get(ServiceAccount, f"{namespace}/{service_account_of(item, after)}")
        required_by_account = (account and requirements_of(account, after)) or ()
        if required is None:  # the input lacks this workload's references
            return False
        for requirement in (*required, *required_by_account):
            if (requirement.kind, requirement.name) == (name.kind, name.name):
                return False
    return True


def _pod_sources(namespace: str, result: ChangeResult) -> Iterator[Object]:
    """Yield the objects from which a namespace's pods are made after the change."""
    store = result.world.store
    for owner, item in store.workloads.items():
        if owner.namespace == namespace and store.top_owner(owner) == owner:
            yield item
    yield from result.world.snapshot.in_namespace(CronJob, namespace).values()
    yield from (
        store.workload_or_pod_of(live) for live in store.pods.in_namespace(namespace) if live.active
    )


def _ingress_references(cluster: Snapshot) -> Iterator[tuple[ObjectName, set[ObjectName]]]:
    """Yield each Ingress, with the Services and Secrets that it names."""
    for ingress in cluster.all(Ingress).values():
        namespace = ingress.namespace
        services = (backend.service for _, backend in ingress.backends())
        names = {ObjectName("Service", namespace, each.name) for each in services if each}
        names.update(ObjectName("Secret", namespace, tls.secret_name) for tls in ingress.spec.tls)
        yield ObjectName.of(ingress), names
