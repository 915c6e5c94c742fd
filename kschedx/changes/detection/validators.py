"""Finds the policies and webhooks that may refuse a write, and that no dry run has asked.

A ValidatingAdmissionPolicy is evaluated where that is possible. Otherwise it may refuse a write
that changes a field which it reads, or one of an object that is older than the policy. A webhook
shows nothing, so it may refuse what such webhooks usually check: a new workload, the source of an
image, and security settings.

Upstream: apiserver pkg/admission/plugin/policy/matching and plugin/webhook/predicates.
Differences: the API versions of rules, and a webhook's matchConditions, are taken to match.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from kschedx.base.nested_values import mappings_in_list, text_at, value_at
from kschedx.base.record import replace
from kschedx.changes.detection.admission_requests import (
    SeenRequest,
    creations_for,
    requests_of,
)
from kschedx.changes.detection.policy_evaluation import judge
from kschedx.changes.detection.result import ChangeResult
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import LabelSelector
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import may_match
from kschedx.model.api.webhooks import (
    AdmissionRequest,
    MatchResources,
    MutatingAdmissionPolicy,
    MutatingWebhookConfiguration,
    ValidatingAdmissionPolicy,
    ValidatingAdmissionPolicyBinding,
    ValidatingWebhookConfiguration,
    Webhook,
)
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.cel.policy_reads import fields_read_by, reads_user
from kschedx.model.cluster.admission.webhooks import namespace_named
from kschedx.model.cluster.mutations.example import stored_workload
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import pods_of
from kschedx.replay.apiserver.objects.documents import metadata_of
from kschedx.replay.apiserver.objects.known import KnownObjects
from kschedx.replay.apiserver.write import Deleted, DryRunResult, Refused, Stored

_ADMISSION_GROUP: Final = "admissionregistration.k8s.io"
"""The API server asks no policy about policies, and no webhook about webhooks."""


class PossibleRefusal(NamedTuple):
    """A policy or a webhook that may refuse a request."""

    validator: str
    """Words for it, such as "policy trusted-registry"."""
    seen: SeenRequest
    reason: str
    """A clause on why it may refuse, such as "reads image, which changes"."""
    is_certain: bool = False


def possible_refusals(change: ChangeResult) -> Iterator[list[PossibleRefusal]]:
    """Yield for each write the policies and webhooks that may refuse it, if there are any."""
    validators = _Validators(change)
    for requests in requests_in(change):
        by_validator: dict[str, list[PossibleRefusal]] = {}
        for seen in requests:
            for refusal in validators.possible_refusals(seen):
                by_validator.setdefault(refusal.validator, []).append(refusal)
        if unanswered := list(filter(None, map(_first_unanswered, by_validator.values()))):
            yield sorted(unanswered, key=lambda refusal: not refusal.is_certain)


def requests_in(change: ChangeResult) -> Iterator[list[SeenRequest]]:
    """Yield the requests that follow from each write, and from each workload with new pods."""
    scalings = {
        id(write)
        for command in change.commands
        if command.end.command.verb == "scale"
        for write in command.end.writes
    }
    creations = {
        id(write)
        for command in change.commands
        if command.end.command.verb.startswith("create")
        for write in command.end.writes
    }
    with_creations = set[ObjectName]()
    for write in (*change.writes, *change.untracked_deletions):
        if not (isinstance(write, Refused) or write.is_unchanged):
            is_scale, is_creation = id(write) in scalings, id(write) in creations
            requests = list(
                requests_of(write, change.before, is_scale=is_scale, is_creation=is_creation)
            )
            with_creations.update(write.name for seen in requests if seen.is_by_controller)
            yield requests
    yield from _requests_without_write(change, with_creations)


def _requests_without_write(
    change: ChangeResult, covered: Collection[ObjectName]
) -> Iterator[list[SeenRequest]]:
    """Yield the evictions and the new pods of the workloads that the change does not write."""
    cluster = change.before
    events = change.world.events
    evicted = {event.workload for event in events if event.facts.get("why") == "evicted"}
    creators = (event.workload for event in events if event.code in ("created", "not-created"))
    audited = (target.owner for target in change.targets if change.options.audit)
    owners = dict.fromkeys((*creators, *audited))
    known = KnownObjects(cluster, change.control_plane.server)
    for owner in dict.fromkeys((*owners, *sorted(filter(None, evicted)))):
        if (workload := stored_workload(owner, cluster)) is None:
            continue
        name = ObjectName.of(workload)
        version = known.version_of(workload)
        dry_run = cluster.next_pod_dry_runs.get(name.as_tuple, DryRunResult())
        write = Stored(version, version, is_fully_compared=True, dry_run=dry_run)
        eviction = AdmissionRequest("CREATE", "", ["pods"], name.namespace, subresource="eviction")
        own = SeenRequest(write, eviction, [{}])
        requests = []
        if owner in evicted:
            requests.append(replace(own, write=replace(write, dry_run=DryRunResult())))
        if name not in covered and owner in owners:
            requests += creations_for(own, replaces_pods=True)
        yield requests


def _first_unanswered(refusals: Sequence[PossibleRefusal]) -> PossibleRefusal | None:
    """Return the first of one validator's possible refusals that no dry run has settled."""
    # No ReplicaSet or Job is sent, but the answer for its workload or its pod stands for it.
    sent = [refusal for refusal in refusals if not refusal.seen.is_between_workload_and_pods]
    if not sent:
        return refusals[0]
    unanswered = (refusal for refusal in sent if not refusal.seen.is_answered)
    return min(unanswered, key=lambda refusal: not refusal.is_certain, default=None)


class Selectors:
    """Tests which requests of a change the rules and the selectors of a validator match."""

    def __init__(self, change: ChangeResult) -> None:
        self._clusters = change.before, change.world.snapshot

    def webhook_sees(self, webhook: Webhook, seen: SeenRequest) -> list[Mapping[str, str]]:
        """Return the request's label sets that a webhook selects; none if it is not called."""
        is_exempt = seen.request.group == _ADMISSION_GROUP and "Webhook" in seen.write.name.kind
        if is_exempt or not any(rule.matches_request(seen.request) for rule in webhook.rules):
            return []
        return self.selected_labels(webhook, seen)

    def is_certain(self, selection: MatchResources | Webhook, seen: SeenRequest) -> bool:
        """Return whether selectors that may match a request are known to match it."""
        is_everywhere = selection.namespace_selector in (None, LabelSelector())
        namespaces = self._namespace_labels(seen)
        in_namespace = is_everywhere or (
            bool(namespaces) and all(may_match(selection.namespace_selector, n) for n in namespaces)
        )
        is_for_all = selection.object_selector in (None, LabelSelector())
        is_operation_known = seen.is_by_controller or not seen.write.before.unknown
        is_sent = not seen.is_by_controller or seen.write.is_fully_compared or seen.is_new
        return (
            in_namespace and (is_for_all or not seen.is_unread) and is_operation_known and is_sent
        )

    def selected_labels(
        self, selection: MatchResources | Webhook, seen: SeenRequest
    ) -> list[Mapping[str, str]]:
        """Return those label sets of the request with which the two selectors may match."""
        namespaces = self._namespace_labels(seen)
        if namespaces and not any(may_match(selection.namespace_selector, n) for n in namespaces):
            return []
        if seen.is_unread:  # its labels are not known
            return list(seen.label_sets)
        selected = [each for each in seen.label_sets if may_match(selection.object_selector, each)]
        # A creation has no old object. The old pods' labels only show whether this is the first.
        is_unselected = seen.is_by_controller and seen.label_sets[0] not in selected
        return [] if is_unselected else selected

    def _namespace_labels(self, seen: SeenRequest) -> Sequence[Mapping[str, str]]:
        """Return the labels that a namespaceSelector may see; none if any selector may match."""
        if seen.write.name.kind == Namespace.kind_name and not seen.is_unread:
            name_label = {"kubernetes.io/metadata.name": seen.request.name}
            return [{**labels, **name_label} for labels in seen.label_sets]
        if not seen.request.namespace:
            return ()
        # The change may label the namespace before or after this write.
        versions = [namespace_named(seen.request.namespace, each) for each in self._clusters]
        return [version.labels for version in versions if version] if all(versions) else ()


class _Validators(Selectors):
    """The policies and webhooks of a cluster that can refuse a request."""

    def __init__(self, change: ChangeResult) -> None:
        super().__init__(change)
        before = self._cluster = change.before
        self._webhooks = [
            webhook
            for _, configuration in sorted(before.all(ValidatingWebhookConfiguration).items())
            for webhook in configuration.webhooks
        ]
        self._policies = [item for _, item in sorted(before.all(ValidatingAdmissionPolicy).items())]
        self._denying: dict[str, list[ValidatingAdmissionPolicyBinding]] = {}
        """The denying bindings of each policy."""
        for binding in before.all(ValidatingAdmissionPolicyBinding).values():
            if binding.denies:
                self._denying.setdefault(binding.spec.policy_name, []).append(binding)
        writes = *change.writes, *change.untracked_deletions
        self._knows_bindings = before.was_read(ValidatingAdmissionPolicyBinding) and not any(
            "AdmissionPolicy" in write.name.kind and not write.is_unchanged for write in writes
        )
        if not before.was_read(ValidatingAdmissionPolicyBinding):
            unread = [ValidatingAdmissionPolicyBinding()]
            self._denying = {policy.name: unread for policy in self._policies}

    def possible_refusals(self, seen: SeenRequest) -> Iterator[PossibleRefusal]:
        kind = seen.write.name.kind
        is_exempt = seen.request.group == _ADMISSION_GROUP and "AdmissionPolicy" in kind
        for policy in () if is_exempt else self._policies:
            yield from self._refusal_by(policy, seen)
        # The summary of a drain has the webhooks for evictions.
        for webhook in () if seen.is_eviction else self._webhooks:
            label_sets = self.webhook_sees(webhook, seen)
            if label_sets and (reason := _why_webhook_may_refuse(seen, label_sets)):
                yield PossibleRefusal(f"webhook {webhook.name}", seen, reason)

    def _refusal_by(
        self, policy: ValidatingAdmissionPolicy, seen: SeenRequest
    ) -> Iterator[PossibleRefusal]:
        constraints = policy.spec.match_constraints
        if not (constraints.resource_rules and constraints.matches_request(seen.request)):
            return
        bindings = [
            binding
            for binding in self._denying.get(policy.name, ())
            if binding.spec.match_resources.matches_request(seen.request)
            and self.selected_labels(binding.spec.match_resources, seen)
        ]
        selected = self.selected_labels(constraints, seen)
        if not (bindings and selected):
            return
        words = f"policy {policy.name}"
        judgement = judge(policy.spec, seen, self._cluster)
        may_be_changed = judgement is not None and self._may_be_mutated(seen)
        if judgement and judgement.denies:
            is_certain = (
                self._knows_bindings and not may_be_changed and self.is_certain(constraints, seen)
            )
            is_certain &= any(self.is_certain(each.spec.match_resources, seen) for each in bindings)
            reason = f'says "{judgement.message}"' if judgement.message else "denies that"
            if is_certain or not self._has_passed(policy, bindings, seen) or seen.changes:
                yield PossibleRefusal(words, seen, reason, is_certain)
        elif judgement is None or (may_be_changed and seen.is_new):
            bound = [
                labels
                for binding in bindings
                for labels in self.selected_labels(binding.spec.match_resources, seen)
            ]
            # The two selectors may also match different versions of the object.
            label_sets = [labels for labels in selected if labels in bound] or selected
            reason = _why_policy_may_refuse(policy, seen, label_sets)
            if not (reason or self._has_passed(policy, bindings, seen)):
                since = "the running pods" if seen.is_by_controller else "its last change"
                reason = f"is newer than {since}"
            yield from [PossibleRefusal(words, seen, reason)] if reason else ()

    def _may_be_mutated(self, seen: SeenRequest) -> bool:
        """Return whether a webhook or a policy may change the object before it is validated."""
        cluster = self._cluster
        mutators: tuple[MutatingWebhookConfiguration | MutatingAdmissionPolicy, ...] = (
            *cluster.all(MutatingWebhookConfiguration).values(),
            *cluster.all(MutatingAdmissionPolicy).values(),
        )
        return not cluster.was_read(MutatingWebhookConfiguration) or any(
            self.webhook_sees(webhook, seen) for each in mutators for webhook in each.webhooks
        )

    def _has_passed(
        self,
        policy: ValidatingAdmissionPolicy,
        bindings: Sequence[ValidatingAdmissionPolicyBinding],
        seen: SeenRequest,
    ) -> bool:
        """Return whether the policy has accepted the stored object, or one of its running pods."""
        bound_at = min(binding.metadata.creation_timestamp or "" for binding in bindings)
        since = max(policy.metadata.creation_timestamp or "", bound_at)
        before = seen.write.before
        stored = before.typed_object or metadata_of(before.document)
        pods = pods_of(self._cluster, stored) if isinstance(stored, Workload) else ()
        times = [each.metadata.creation_timestamp or "" for each in (stored, *pods)]
        if not seen.is_by_controller:
            managers = mappings_in_list(value_at(before.document, "metadata.managedFields"))
            times += (text_at(each, "time") for each in managers if not each.get("subresource"))
        # Without the times, nothing speaks against it.
        return not any(times) or max(times) >= since


def _is_newly_selected(seen: SeenRequest, selected: Sequence[Mapping[str, str]]) -> bool:
    return seen.label_sets[-1] not in selected


def _why_policy_may_refuse(
    policy: ValidatingAdmissionPolicy, seen: SeenRequest, selected: Sequence[Mapping[str, str]]
) -> str:
    """Return a clause on why a policy that sees the request may refuse it; empty if it will not."""
    if isinstance(seen.write, Deleted):
        return "checks its deletion" if seen.request.name else "checks each deletion"
    if seen.is_eviction:
        return "checks each eviction"
    if seen.is_new:
        if seen.write.after.typed_object is not None:
            return "checks each new one"
        # The object may exist, so the reason names the operation that the policy matches.
        kind = seen.write.name.kind.partition(".")[0]
        if seen.request.operation == "CREATE":
            return f"checks each new {kind}"
        return f"checks updates, and the stored {kind} was not read"
    if _is_newly_selected(seen, selected):
        return "selects the new labels"
    return _why_result_may_differ(policy, seen)


def _why_result_may_differ(policy: ValidatingAdmissionPolicy, seen: SeenRequest) -> str:
    """Return a clause on why a policy may refuse what it has accepted before; else empty."""
    if reads_user(policy.spec) and not seen.is_by_controller:
        return "decides by the user"
    reads = fields_read_by(policy.spec)
    if reads is None:
        return "may read a field that changes" if seen.changes else ""
    if not reads:
        # A policy that ignores the object decides by the namespace or its parameters. Neither
        # differs from one pod of a controller to the next.
        return "" if seen.is_by_controller else "checks each change"
    if field := seen.change_read_by(reads):
        return f"reads {field}, which changes"
    if field := seen.uncompared_field(reads):
        return f"reads {field}, whose old value the input lacks"
    return ""


def _why_webhook_may_refuse(seen: SeenRequest, selected: Sequence[Mapping[str, str]]) -> str:
    """Return a clause on why a webhook that sees the request may refuse it; else empty."""
    if not isinstance(seen.write.after.typed_object, PodOwner | Pod):
        return ""
    if seen.is_new:
        return "checks each new one"
    if _is_newly_selected(seen, selected):
        return "selects the new labels"
    if image := seen.unusual_image():
        return f"sees {image}"
    return "sees new security settings" if seen.changes_security else ""
