"""Finds the policies and webhooks that may refuse a write, and that no dry run has asked.

kschedx runs neither. A ValidatingAdmissionPolicy shows which fields it reads, so it may refuse a
write that changes one of them. A webhook shows nothing, so it may refuse what such webhooks usually
check: a new workload, the source of an image, and security settings.

Upstream: apiserver pkg/admission/plugin/policy/matching and plugin/webhook/predicates.
Differences: the API versions of rules, and matchConditions, are taken to match.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from kschedx.changes.detection.admission_requests import SeenRequest, is_new_tag, requests_of
from kschedx.changes.detection.result import ChangeResult
from kschedx.model.api.core import Namespace
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import may_match
from kschedx.model.api.webhooks import (
    MatchResources,
    ValidatingAdmissionPolicy,
    ValidatingAdmissionPolicyBinding,
    ValidatingWebhookConfiguration,
    Webhook,
)
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.cel.policy_reads import fields_read_by
from kschedx.model.cluster.admission.webhooks import namespace_named
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.write import Deleted, Refused

_ADMISSION_GROUP: Final = "admissionregistration.k8s.io"
"""The API server asks no policy about policies, and no webhook about webhooks."""


class PossibleRefusal(NamedTuple):
    """A policy or a webhook that may refuse a request."""

    validator: str
    """Words for it, such as "policy trusted-registry"."""
    seen: SeenRequest
    reason: str
    """A clause on why it may refuse, such as "reads image, which changes"."""


def possible_refusals(change: ChangeResult) -> Iterator[list[PossibleRefusal]]:
    """Yield for each write the policies and webhooks that may refuse it, if there are any."""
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
    validators = _Validators(change.before, change.world.snapshot)
    for write in (*change.writes, *change.untracked_deletions):
        if isinstance(write, Refused) or write.is_unchanged:
            continue
        by_validator: dict[str, list[PossibleRefusal]] = {}
        requests = requests_of(
            write, change.before, is_scale=id(write) in scalings, is_creation=id(write) in creations
        )
        for seen in requests:
            for refusal in validators.possible_refusals(seen):
                by_validator.setdefault(refusal.validator, []).append(refusal)
        if unanswered := list(filter(None, map(_first_unanswered, by_validator.values()))):
            yield unanswered


def _first_unanswered(refusals: Sequence[PossibleRefusal]) -> PossibleRefusal | None:
    """Return the first of one validator's possible refusals that no dry run has settled."""
    # No ReplicaSet or Job is sent, but the answer for its workload or its pod stands for it.
    sent = [refusal for refusal in refusals if not refusal.seen.is_between_workload_and_pods]
    if not sent:
        return refusals[0]
    return next((refusal for refusal in sent if not _is_answered(refusal.seen)), None)


def _is_answered(seen: SeenRequest) -> bool:
    """Return whether a dry run has settled the request, or has led to a doubt of its own."""
    result = seen.write.dry_run
    if result.doubt or result.confirmed_pod_refusal:
        return True
    new = seen.write.after.typed_object
    has_several_pods = isinstance(new, Workload) and len(new.templates) > 1  # none of them is sent
    is_pod_open = seen.is_by_controller and (result.is_pod_untested or has_several_pods)
    return result.is_accepted and not is_pod_open


class _Validators:
    """The policies and webhooks of a cluster that can refuse a request."""

    def __init__(self, before: Snapshot, after: Snapshot) -> None:
        self._clusters = before, after
        self._webhooks = [
            webhook
            for _, configuration in sorted(before.all(ValidatingWebhookConfiguration).items())
            for webhook in configuration.webhooks
        ]
        self._policies = [item for _, item in sorted(before.all(ValidatingAdmissionPolicy).items())]
        self._denying: dict[str, list[MatchResources]] = {}
        """What the denying bindings of each policy select."""
        for binding in before.all(ValidatingAdmissionPolicyBinding).values():
            if binding.denies:
                selections = self._denying.setdefault(binding.spec.policy_name, [])
                selections.append(binding.spec.match_resources)
        if not before.was_read(ValidatingAdmissionPolicyBinding):
            self._denying = {policy.name: [MatchResources()] for policy in self._policies}

    def possible_refusals(self, seen: SeenRequest) -> Iterator[PossibleRefusal]:
        kind = seen.write.name.kind
        is_exempt = seen.request.group == _ADMISSION_GROUP and "AdmissionPolicy" in kind
        for policy in () if is_exempt else self._policies:
            label_sets = self._labels_selected_by_policy(policy, seen)
            if label_sets and (reason := _why_policy_may_refuse(policy, seen, label_sets)):
                yield PossibleRefusal(f"policy {policy.name}", seen, reason)
        for webhook in self._webhooks:
            if not any(rule.matches_request(seen.request) for rule in webhook.rules):
                continue
            label_sets = self._selected_labels(webhook, seen)
            if label_sets and (reason := _why_webhook_may_refuse(seen, label_sets)):
                yield PossibleRefusal(f"webhook {webhook.name}", seen, reason)

    def _labels_selected_by_policy(
        self, policy: ValidatingAdmissionPolicy, seen: SeenRequest
    ) -> list[Mapping[str, str]]:
        """Return the request's label sets that the policy and a denying binding select."""
        constraints = policy.spec.match_constraints
        if not (constraints.resource_rules and constraints.matches_request(seen.request)):
            return []
        bound = [
            labels
            for selection in self._denying.get(policy.name, ())
            if selection.matches_request(seen.request)
            for labels in self._selected_labels(selection, seen)
        ]
        selected = self._selected_labels(constraints, seen)
        # The two selectors may also match different versions of the object.
        return [labels for labels in selected if labels in bound] or (bound and selected)

    def _selected_labels(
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


def _is_newly_selected(seen: SeenRequest, selected: Sequence[Mapping[str, str]]) -> bool:
    return seen.label_sets[-1] not in selected


def _why_policy_may_refuse(
    policy: ValidatingAdmissionPolicy, seen: SeenRequest, selected: Sequence[Mapping[str, str]]
) -> str:
    """Return a clause on why a policy that sees the request may refuse it; empty if it will not."""
    if isinstance(seen.write, Deleted):
        return "checks its deletion" if seen.request.name else "checks each deletion"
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
    reads = fields_read_by(policy.spec)
    if not reads:
        # A policy that ignores the object decides by the user, the namespace or its parameters.
        # None of those differs from one pod of a controller to the next.
        is_changed = any(not is_new_tag(change) for change in seen.changes)
        if not is_changed or (reads is not None and seen.is_by_controller):
            return ""
        return "checks each change" if reads is not None else "may read a field that changes"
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
