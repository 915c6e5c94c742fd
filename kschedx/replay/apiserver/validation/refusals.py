"""Collects all reasons why the API server would refuse a write.

`problems_of` runs the checks one after the other: changes to immutable fields, the rules that
kschedx's own types implement, conflicts with other objects and quotas, and the tables of rules for
single fields. An invalid value that the stored object has too is not reported.

A problem with the fault `OF_PODS` does not stop the write: the server accepts the workload, and
then refuses its pods.

Differences: webhooks and admission policies are not asked here. `definitions/` has the rules of
custom kinds.
"""

from collections.abc import Collection, Iterator
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import Address, value_at
from kschedx.base.record import replace
from kschedx.model.api.core import Service
from kschedx.model.api.meta import Object
from kschedx.model.api.optional import LOCAL_QUEUE, QUEUE_LABEL
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget, ResourceQuota
from kschedx.model.api.quantity import to_milli
from kschedx.model.api.release import NEWEST_MINOR, OLDEST_MINOR, Release
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass
from kschedx.model.api.schema import Value
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.validation import InvalidField, ValidationFault, format_path
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import PodOwner, Scalable, Workload
from kschedx.model.cluster.admission.pod_creation import invalid_resources
from kschedx.model.cluster.admission.pod_level_resources import pod_level_problems
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.admission.defaults import pod_defaults
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.objects.documents import pod_spec_in, typed_with_defaults
from kschedx.replay.apiserver.objects.version import Knowledge
from kschedx.replay.apiserver.proposal import Proposal
from kschedx.replay.apiserver.validation.claims import refused_in_claim
from kschedx.replay.apiserver.validation.immutable_fields import refused_changes
from kschedx.replay.apiserver.validation.immutable_workloads import (
    immutable_in_pod,
    immutable_in_workload,
)
from kschedx.replay.apiserver.validation.label_keys import invalid_label_keys
from kschedx.replay.apiserver.validation.rules import RuleViolation
from kschedx.replay.apiserver.validation.services import (
    needs_dual_stack,
    over_service_quota,
    refused_in_service,
    taken_node_ports,
    unusable_address,
)
from kschedx.replay.apiserver.write import schema_in
lazy from kschedx.model.cluster.admission.kueue_webhook import refused_by_kueue
lazy from kschedx.replay.apiserver.validation.broken_rules import broken_rules

_VALIDATES_STATEFUL_SET_TEMPLATES: Final = 34
"""The first minor version of Kubernetes that validates the templates of a StatefulSet."""
_REFUSES_WINDOWS_RESOURCES: Final = 34
"""The first minor version that refuses `spec.resources` in a pod for Windows."""
_MAX_STATEFUL_SET_NAME: Final = 52
"""The longest name that fits, with a hash, into the pod label controller-revision-hash.

A label's value has at most 63 characters.
"""
_PLACEHOLDER: Final = lazy_compile(
    r"\$[{(A-Z]|[{#]\{|__[A-Z0-9_]{1,99}__|<(path:[^>]{1,999}|[\w. -]{1,99})>|ENC\[|ref\+\w{1,20}://"
)
"""A pattern for the variables and encrypted values that a pipeline replaces before it applies.

It covers envsubst, Flux, templates, sed, Argo CD's Vault plugin, SOPS and vals.
"""


def as_invalid(
    problem: RuleViolation, fault: ValidationFault = ValidationFault.VALUE
) -> InvalidField:
    """Convert the violation of a rule to a refusal."""
    return InvalidField(
        format_path(problem.segments),
        problem.why,
        path=problem.segments,
        fault=fault,
        meant=problem.intended_segments,
        is_superfluous=problem.is_superfluous,
    )


def is_placeholder(value: Any) -> bool:
    """Return whether a value holds a variable such as ${TAG}, or is encrypted."""
    return bool(_PLACEHOLDER.search(str(value)))


def placeholders_in(value: Any) -> set[str]:
    """Return the variables in a value. For some, such as ${TAG}, this is only their start: "${"."""
    return {match[0] for match in _PLACEHOLDER.finditer(str(value))}


def other_type_of_secret(proposal: Proposal, cluster: Snapshot) -> Iterator[InvalidField]:
    """Yield a refusal if a Secret states another type than the live cluster has shown."""
    types = cluster.server_review.secret_types if cluster.server_review else {}
    old = types.get(proposal.requested_object.object_name.as_tuple)
    new = proposal.after.document.get("type")
    if old and new and new != old and not proposal.before.document:
        yield InvalidField("type", f"cannot be changed from {old}", needs_recreation=True)


def problems_of(
    proposal: Proposal, cluster: Snapshot, release: Release, leaving: Collection[ObjectName]
) -> list[InvalidField]:
    """Return why the server refuses a new version of an object, or may do so.

    `leaving` are the objects that the tool may delete before it writes this one.
    """
    new = proposal.after.typed_object
    problems = list(_update_problems(proposal, cluster, release))
    if new is not None:
        problems += _typed_field_problems(proposal, new, release, is_refused=bool(problems))
    if isinstance(new, Service):
        # A manifest may leave out the namespace, which the request then gives it.
        metadata = replace(new.metadata, namespace=proposal.requested_object.object_name.namespace)
        service = replace(new, metadata=metadata)
        problems += taken_node_ports(service, cluster, leaving)
        problems += unusable_address(service, cluster, leaving)
        problems += over_service_quota(service, proposal.after.document, cluster, leaving)
        problems += needs_dual_stack(proposal, cluster)
    if new is not None and not proposal.before.document:
        problems += _admission_problems(new, cluster)
        problems += _name_too_long_for_pods(new)
    problems += invalid_label_keys(proposal, release)

    # Add the violations from the tables, unless the field or one around it is reported already.
    reported_fields = {problem.field for problem in problems}
    for violation in _rule_violations(proposal, release):
        segments = violation.segments
        enclosing_fields = (
            format_path(segments[:length]) for length in range(2, len(segments) + 1)
        )
        if reported_fields.isdisjoint(enclosing_fields):
            problems.append(as_invalid(violation))

    is_stateful_set = proposal.after.document.get("kind") == StatefulSet.kind_name
    if is_stateful_set and not release.is_at_least(_VALIDATES_STATEFUL_SET_TEMPLATES):
        # An older server accepts invalid templates, and refuses only the pods and claims.
        return [
            replace(problem, fault=ValidationFault.OF_PODS)
            if _is_in_pod_or_claim_template(problem)
            else problem
            for problem in problems
        ]
    return problems


def _name_too_long_for_pods(item: Object) -> Iterator[InvalidField]:
    """Yield a problem if a StatefulSet, or a similar workload, cannot label its pods."""
    if not (isinstance(item, Workload) and item.has_ordinals):
        return
    if len(item.name) > _MAX_STATEFUL_SET_NAME and not is_placeholder(item.name):
        yield InvalidField(
            "metadata.name",
            f"has more than {_MAX_STATEFUL_SET_NAME} characters, "
            "too many for the labels of its pods",
            path=("metadata", "name"),
            fault=ValidationFault.OF_PODS,
        )


def _is_in_pod_or_claim_template(invalid: InvalidField) -> bool:
    """Return whether a StatefulSet's problem is one that an older server finds only in its pods."""
    if invalid.fault is not ValidationFault.VALUE:
        return invalid.fault is ValidationFault.RESOURCES  # a request disagrees with its limit
    is_in_pod = invalid.field.startswith(("spec.template.spec", "spec.volumeClaimTemplates"))
    # Every release refuses activeDeadlineSeconds in the StatefulSet itself.
    return is_in_pod and invalid.field != "spec.template.spec.activeDeadlineSeconds"


def _update_problems(
    proposal: Proposal, cluster: Snapshot, release: Release
) -> Iterator[InvalidField]:
    """Yield the refused changes to an existing object, and the problems of a claim or a Service."""
    old = proposal.before.typed_object
    new = proposal.after.typed_object
    if old is not None and proposal.update is not None:
        yield from immutable_in_workload(old, proposal.update, release)
        if old.labels.get(QUEUE_LABEL) and cluster.all(LOCAL_QUEUE.if_loaded):
            yield from refused_by_kueue(old, proposal.update.item, cluster)
        return
    if isinstance(new, Pod) and proposal.last_applied is not None:
        yield from immutable_in_pod(proposal, release)
        return
    yield from refused_changes(proposal, release)
    if isinstance(new, PersistentVolumeClaim):
        yield from refused_in_claim(proposal, cluster, release)
    elif isinstance(new, Service):
        yield from refused_in_service(proposal)


def _typed_field_problems(
    proposal: Proposal, new: Object, release: Release, *, is_refused: bool
) -> Iterator[InvalidField]:
    """Yield the problems in the typed object `new`, except those that the stored object has too.

    `is_refused` says whether the update has been found to be refused already.
    """
    old = None if proposal.known_fields is Knowledge.MANIFEST_ONLY else proposal.before.typed_object
    if isinstance(new, Workload):
        yield from new.validate_gates(release, old)
    if is_refused and isinstance(new, Workload) and proposal.manifest is not None:
        # The workload has to be recreated, and then has only the fields of its manifest.
        new = typed_with_defaults(proposal.manifest, type(new), release)
    old_problems = set(invalid_settings(old, release)) if old else set()
    problems = invalid_settings(new, release)
    yield from (problem for problem in problems if problem not in old_problems)
    yield from _resources_of_windows_pod(proposal, new, release)


def _resources_of_windows_pod(
    proposal: Proposal, item: Object, release: Release
) -> Iterator[InvalidField]:
    """Yield a problem if a pod for Windows has `spec.resources`. The typed pod lacks its `os`."""
    spec = pod_spec_in(proposal.after.document) or {}
    if spec.get("resources") is None or value_at(spec, "os.name") != "windows":
        return
    is_checked = (
        release.is_at_least(_REFUSES_WINDOWS_RESOURCES) and not BY_TYPE[type(item)].is_custom
    )
    if is_checked and release.enabled("PodLevelResources"):
        why = "a pod for Windows may not have spec.resources"
        yield InvalidField("", why, fault=ValidationFault.VALUE)


def invalid_settings(item: Object, release: Release) -> Iterator[InvalidField]:
    """Yield the invalid values among the fields that kschedx has a type for."""
    budget_spec = item.spec if isinstance(item, PodDisruptionBudget) else None
    if budget_spec and None not in (budget_spec.min_available, budget_spec.max_unavailable):
        yield InvalidField("spec.maxUnavailable", "cannot be set beside minAvailable")
    if isinstance(item, Scalable) and item.replicas < 0:
        yield InvalidField("spec.replicas", "must not be negative")
    if isinstance(item, Workload):
        yield from item.validate()
    if isinstance(item, Pod | PodOwner) and not BY_TYPE[type(item)].is_custom:
        pod = item if isinstance(item, Pod) else Pod(spec=item.template.spec)
        for refusal in invalid_resources(pod):
            yield InvalidField("", refusal.message, fault=ValidationFault.RESOURCES)
        if isinstance(item, Pod):  # Unlike a template, a pod is validated with its defaults.
            pod = pod_defaults(pod, release)
        for problem in pod_level_problems(pod, release):
            yield InvalidField("", problem.message, fault=ValidationFault.RESOURCES)


def _rule_violations(proposal: Proposal, release: Release) -> Iterator[RuleViolation]:
    """Yield the first violation of the rule tables in each field, unless the old version has it."""
    # Validate the merged object only if it is complete. The remains of a partly known object would
    # add problems of their own, so otherwise validate only the manifest.
    checks_merged = (
        proposal.manifest is None
        or not proposal.before.document
        or proposal.known_fields is Knowledge.WHOLE
    )
    document = proposal.after.document if checks_merged else proposal.manifest or {}
    violations = _violations_in(document, release)
    old_violations: set[tuple[Address, str]] = set()
    if violations and checks_merged and proposal.before.document:
        old_violations = {
            (old.segments, old.why) for old in _violations_in(proposal.before.document, release)
        }

    reported_paths = set()
    for violation in violations:
        is_shown_by_edit = proposal.manifest is None and (
            violation.misses_saved_field or _is_in_replaced_list(violation.segments, document)
        )
        if violation.is_missing_field and not (proposal.has_all_fields or is_shown_by_edit):
            continue
        if proposal.may_replace_variables and is_placeholder(violation.judged_value):
            continue
        is_new = (violation.segments, violation.why) not in old_violations
        if is_new and violation.segments not in reported_paths:
            reported_paths.add(violation.segments)
            yield violation


def _is_in_replaced_list(segments: Address, document: Value) -> bool:
    """Return whether a field is in an item of a list that a patch replaces, such as the taints.

    Such an item is not merged with a stored one, so a field that it lacks is really missing.
    """
    schema = schema_in(document)
    for segment in segments[:-1]:
        if schema.is_list and not schema.keys:
            return True
        schema = schema.item_schema if schema.is_list else schema.field_schema(str(segment))
    return False


def _violations_in(document: Value, release: Release) -> list[RuleViolation]:
    """Return the violations of the rule tables in a document.

    If the release is only assumed, return those whose fields the oldest and the newest supported
    release refuse too.
    """

    def violations_in_release(minor: int) -> list[RuleViolation]:
        return [violation for _, violation in broken_rules(document, schema_in(document), minor)]

    violations = violations_in_release(release.minor)
    if release.is_assumed and violations:
        for minor in (OLDEST_MINOR, NEWEST_MINOR):
            refused_paths = {violation.segments for violation in violations_in_release(minor)}
            violations = [
                violation for violation in violations if violation.segments in refused_paths
            ]
    return violations


def _admission_problems(item: Object, cluster: Snapshot) -> Iterator[InvalidField]:
    """Yield why a new object is refused as a PriorityClass, or by a quota on object counts."""
    if isinstance(item, PriorityClass):
        yield from _priority_class_problems(item, cluster)
    kind = BY_TYPE[type(item)]
    if not kind.namespaced or isinstance(item, Pod):
        return
    # A quota can count objects as "count/deployments.apps", or for some kinds as just "services".
    resources = f"count/{kind.plural}.{kind.groups[0]}".rstrip("."), kind.plural
    for quota in cluster.in_namespace(ResourceQuota, item.namespace).values():
        count = len(cluster.in_namespace(kind.type, item.namespace))
        for resource in resources:
            if resource not in quota.spec.hard:
                continue
            limit = quota.spec.hard[resource]
            if to_milli(count) >= to_milli(limit):
                why = f"ResourceQuota {quota.name} allows only {limit} {kind.plural}"
                yield InvalidField("", why, fault=ValidationFault.VALUE)


def _priority_class_problems(item: PriorityClass, cluster: Snapshot) -> Iterator[InvalidField]:
    if item.name.startswith("system-") and item.name not in SYSTEM_PRIORITIES:
        why = "must not begin with system-, which is reserved"
        yield InvalidField("metadata.name", why, fault=ValidationFault.VALUE)
    if not item.global_default:
        return
    for other in cluster.all(PriorityClass).values():
        if other.global_default:
            why = f"cannot be true: PriorityClass {other.name} is the default already"
            yield InvalidField("globalDefault", why, fault=ValidationFault.VALUE)
