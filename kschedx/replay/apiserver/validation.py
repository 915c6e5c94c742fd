"""The one validation of a write: its fields, its kind's own rules, the stored object, admission.

Differences: webhooks and admission policies are not asked, and of a custom kind without a type in
kschedx only the metadata is looked at.
"""

from collections.abc import Collection, Iterator
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.model.api.core import Service
from kschedx.model.api.meta import Object
from kschedx.model.api.optional import LOCAL_QUEUE, QUEUE_LABEL
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget, ResourceQuota
from kschedx.model.api.quantity import to_milli
from kschedx.model.api.release import NEWEST, OLDEST, Release
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass
from kschedx.model.api.schema import Value
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.validation import InvalidField, ValidationFault, format_path
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import PodOwner, Scalable, Workload
from kschedx.model.cluster.pod_creation import invalid_resources
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.claims import refused_in_claim
from kschedx.replay.apiserver.documents import as_typed
from kschedx.replay.apiserver.immutable_fields import refused_changes
from kschedx.replay.apiserver.immutable_workloads import immutable_in_pod, immutable_in_workload
from kschedx.replay.apiserver.label_keys import invalid_label_keys
from kschedx.replay.apiserver.proposal import Proposal
from kschedx.replay.apiserver.rules import RuleViolation
from kschedx.replay.apiserver.services import (
    needs_dual_stack,
    over_service_quota,
    refused_in_service,
    taken_node_ports,
)
from kschedx.replay.apiserver.write import schema_in

_VALIDATES_SETS: Final = 34
"""The first release that validates the templates of a StatefulSet."""
_LONGEST_SET_NAME: Final = 52
"""The label controller-revision-hash has the name and a hash, in at most 63 characters."""
_PLACEHOLDER: Final = lazy_compile(
    r"\$[{(A-Z]|[{#]\{|__[A-Z0-9_]{1,99}__|<(path:[^>]{1,999}|[\w. -]{1,99})>|ENC\[|ref\+\w{1,20}://"
)
"""What envsubst, Flux, templates, sed, Argo CD's Vault plugin, SOPS and vals replace."""


def as_invalid(
    problem: RuleViolation, fault: ValidationFault = ValidationFault.VALUE
) -> InvalidField:
    """Return a problem of one field as a refusal."""
    return InvalidField(
        format_path(problem.steps),
        problem.why,
        path=problem.steps,
        fault=fault,
        meant=problem.meant,
        is_superfluous=problem.is_superfluous,
    )


def is_placeholder(value: Any) -> bool:
    """Return whether a value holds a variable, or is encrypted."""
    return bool(_PLACEHOLDER.search(str(value)))


def placeholders_in(value: Any) -> set[str]:
    """Return the variables in a value, or the characters with which they begin."""
    return {found[0] for found in _PLACEHOLDER.finditer(str(value))}


def problems_of(
    proposal: Proposal, cluster: Snapshot, release: Release, leaving: Collection[ObjectName]
) -> list[InvalidField]:
    """Return why the server refuses a new version of an object, or may do so.

    `leaving` are the objects that the tool may delete before it writes this one.
    """
    found = list(_of_update(proposal, cluster, release))
    if (new := proposal.new) is not None:
        found += _of_kind(proposal, new, release, is_refused=bool(found))
    if isinstance(new, Service):
        found += taken_node_ports(new, cluster, leaving)
        found += over_service_quota(new, proposal.after, cluster, leaving)
        found += needs_dual_stack(proposal, cluster)
    if new is not None and proposal.before is None:
        found += _of_admission(new, cluster)
    is_new_set = isinstance(new, Workload) and new.has_ordinals and proposal.before is None
    if new and is_new_set and len(new.name) > _LONGEST_SET_NAME and not is_placeholder(new.name):
        why = f"has more than {_LONGEST_SET_NAME} characters, too many for the labels of its pods"
        found.append(
            InvalidField(
                "metadata.name", why, path=("metadata", "name"), fault=ValidationFault.OF_PODS
            )
        )
    found += invalid_label_keys(proposal, release)
    said = {each.field for each in found}
    for problem in _of_fields(proposal, release):
        if said.isdisjoint(
            format_path(problem.steps[:n]) for n in range(2, len(problem.steps) + 1)
        ):
            found.append(as_invalid(problem))
    if proposal.after.get("kind") == StatefulSet.kind_name and not release.since(_VALIDATES_SETS):
        return [
            replace(each, fault=ValidationFault.OF_PODS) if _is_of_pods(each) else each
            for each in found
        ]
    return found


def _is_of_pods(invalid: InvalidField) -> bool:
    if invalid.fault is not ValidationFault.VALUE:
        return invalid.fault is ValidationFault.RESOURCES
    is_in_pod = invalid.field.startswith(("spec.template.spec", "spec.volumeClaimTemplates"))
    return is_in_pod and invalid.field != "spec.template.spec.activeDeadlineSeconds"


def _of_update(proposal: Proposal, cluster: Snapshot, release: Release) -> Iterator[InvalidField]:
    old = proposal.old
    new = proposal.new
    if old is not None and proposal.update is not None:
        yield from immutable_in_workload(old, proposal.update, release)
        if old.labels.get(QUEUE_LABEL) and cluster.all(LOCAL_QUEUE.if_loaded):
            from kschedx.model.cluster.kueue_webhook import refused_by_kueue

            yield from refused_by_kueue(old, proposal.update.item, cluster)
        return
    if isinstance(new, Pod) and proposal.last is not None:
        yield from immutable_in_pod(proposal, release)
        return
    yield from refused_changes(proposal, release)
    if isinstance(new, PersistentVolumeClaim):
        yield from refused_in_claim(proposal, cluster, release)
    elif isinstance(new, Service):
        yield from refused_in_service(proposal)


def _of_kind(
    proposal: Proposal, new: Object, release: Release, *, is_refused: bool
) -> Iterator[InvalidField]:
    """Yield what the rules in a kind's own type refuse, unless the stored object breaks them."""
    old = proposal.old if proposal.is_stored else None
    if isinstance(new, Workload):
        yield from new.validate_gates(release, old)
    if is_refused and isinstance(new, Workload) and proposal.manifest is not None:
        new = as_typed(proposal.manifest, type(new), release)  # recreated, it has no other field
    known = set(invalid_settings(old)) if old else set()
    yield from (each for each in invalid_settings(new) if each not in known)


def invalid_settings(item: Object) -> Iterator[InvalidField]:
    """Yield the invalid values among the fields that kschedx has a type for."""
    spec = item.spec if isinstance(item, PodDisruptionBudget) else None
    if spec and None not in (spec.min_available, spec.max_unavailable):
        yield InvalidField("spec.maxUnavailable", "cannot be set beside minAvailable")
    if isinstance(item, Scalable) and item.replicas < 0:
        yield InvalidField("spec.replicas", "must not be negative")
    if isinstance(item, Workload):
        yield from item.validate()
    if isinstance(item, Pod | PodOwner) and not BY_TYPE[type(item)].custom:
        pod = item if isinstance(item, Pod) else Pod(spec=item.template.spec)
        for refusal in invalid_resources(pod):
            yield InvalidField("", refusal.message, fault=ValidationFault.RESOURCES)


def _of_fields(proposal: Proposal, release: Release) -> Iterator[RuleViolation]:
    """Yield the first problem of each field, unless the stored object has it too."""
    from kschedx.replay.apiserver.broken_rules import broken_rules  # `why --with` needs no table

    def broken_in(document: Value, minor: int) -> list[RuleViolation]:
        return [each for _, each in broken_rules(document, schema_in(document), minor)]

    def problems(document: Value) -> list[RuleViolation]:
        """If the release is not known, return only what the oldest and the newest refuse too."""
        found = broken_in(document, release.minor)
        for minor in (OLDEST, NEWEST) if release.is_assumed and found else ():
            fields = {each.steps for each in broken_in(document, minor)}
            found = [each for each in found if each.steps in fields]
        return found

    # What is left of a partly known object would add problems of its own to those of a manifest.
    is_merged = proposal.manifest is None or (proposal.is_whole and proposal.is_stored)
    is_merged |= proposal.before is None
    found = problems(proposal.after if is_merged else proposal.manifest or {})
    known = problems(proposal.before) if found and is_merged and proposal.before else []
    seen = {(each.steps, each.why) for each in known}
    fields = set()
    for problem in found:
        if problem.is_absence and not proposal.has_all_fields:
            continue
        if proposal.may_fill_in and is_placeholder(problem.subject):
            continue
        if (problem.steps, problem.why) not in seen and problem.steps not in fields:
            fields.add(problem.steps)
            yield problem


def _of_admission(item: Object, cluster: Snapshot) -> Iterator[InvalidField]:
    """Yield why a new object is refused beside those of the cluster."""
    invalid = InvalidField("metadata.name", "", fault=ValidationFault.VALUE)
    if isinstance(item, PriorityClass):
        if item.name.startswith("system-") and item.name not in SYSTEM_PRIORITIES:
            yield replace(invalid, why="must not begin with system-, which is reserved")
        for other in cluster.all(PriorityClass).values() if item.global_default else ():
            if other.global_default:
                why = f"cannot be true: PriorityClass {other.name} is the default already"
                yield replace(invalid, field="globalDefault", why=why)
    kind = BY_TYPE[type(item)]
    names = f"count/{kind.plural}.{kind.groups[0]}".rstrip("."), kind.plural
    quotas = cluster.in_namespace(ResourceQuota, item.namespace).values()
    for quota in quotas if kind.namespaced and not isinstance(item, Pod) else ():
        count = len(cluster.in_namespace(kind.type, item.namespace))
        for name in filter(quota.spec.hard.__contains__, names):
            if to_milli(count) >= to_milli(limit := quota.spec.hard[name]):
                why = f"ResourceQuota {quota.name} allows only {limit} {kind.plural}"
                yield replace(invalid, field="", why=why)
