"""Writes the notes of an answer on admission policies and webhooks, which may refuse a change.

With --dry-run=server, kschedx tries the writes on the real API server. The notes then repeat the
server's warnings, and say what the dry runs did not test. Without that option, one note says which
policies or webhooks would see the change.

A snapshot's `dry_run_answers` is None without that option.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import islice, product
from typing import Final, NamedTuple

from kschedx.base.words import inflect, join_few_names, kind_spellings
from kschedx.changes.deploy.accounting import without_api_group
from kschedx.model.api.webhooks import ValidatingAdmissionPolicy, ValidatingWebhookConfiguration
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.admission.webhooks import namespace_named
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import templates_of
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.objects.documents import metadata_of
from kschedx.replay.apiserver.objects.named import RequestedObject
from kschedx.replay.apiserver.write import Deleted, Stored, Write

_Validator = ValidatingAdmissionPolicy | ValidatingWebhookConfiguration

_MAX_WARNINGS: Final = 3
"""Maximum number of notes on warnings, and also of notes on refused pods."""


class _Request(NamedTuple):
    """A request to the API server, as far as policies and webhooks select by it."""

    operation: str
    group: str
    resources: Collection[str]
    """The possible spellings of the resource's name."""
    namespace: str
    labels: Mapping[str, str]


def dry_run_notes(writes: Sequence[Write], cluster: Snapshot, *, deletes: bool) -> Iterator[str]:
    """Yield the real server's warnings and refusals of pods, and a note on what was not tested.

    `deletes` says whether the change deletes anything, which no dry run tests.
    """
    if cluster.dry_run_answers is None:
        return
    warnings = (
        (write.name, text)
        for write in writes
        for text in write.dry_run.warnings
        if not _repeats_refusal(text, write)
    )
    for name, text in islice(warnings, _MAX_WARNINGS):
        yield f'for {without_api_group(name)}, the API server warns "{text}"'

    # For each object, a clause on why the server refuses its pods; empty if it does not.
    pod_refusals = {write.name: write.dry_run.confirmed_pod_refusal for write in writes}
    for name_parts, dry_run in cluster.next_pod_dry_runs.items():
        # `next_pod_dry_runs` are dry runs of one more pod of a workload. A refused one has
        # `pod_codes`.
        if dry_run.pod_codes:
            pod_refusals[ObjectName(*name_parts)] = dry_run.pod_refusal
    refused = (name for name, clause in pod_refusals.items() if clause)
    for name in islice(refused, _MAX_WARNINGS):
        yield f"for {without_api_group(name)}, {pod_refusals[name]}"

    if untested := _name_untested(writes, pod_refusals, deletes=deletes):
        yield f"no dry run has tested {join_few_names(untested)}, so a policy may still refuse that"


def _name_untested(
    writes: Sequence[Write], pod_refusals: Mapping[ObjectName, str], *, deletes: bool
) -> list[str]:
    """Return the objects, pods and deletions that no dry run has tested, in words for the user."""
    names = []
    for write in writes:
        # The server has answered this write: it accepts it, is unclear, or refuses its pods.
        if write.dry_run.is_accepted or write.dry_run.doubt or pod_refusals[write.name]:
            continue
        if isinstance(write, Stored) and not write.is_unchanged:
            names.append(str(without_api_group(write.name)))
    for write in writes:
        if write.dry_run.is_pod_untested:
            names.append(f"the pods of {without_api_group(write.name)}")
    untested = list(dict.fromkeys(names))
    if deletes:
        untested.append("deletions")
    return untested


def _repeats_refusal(warning: str, write: Write) -> bool:
    """Return whether a warning of Pod Security says the same as the refusal of the write's pod."""
    return "PodSecurity" in warning and "PodSecurity" in write.dry_run.confirmed_pod_refusal


def unasked_policy_notes(writes: Iterable[Write], cluster: Snapshot) -> Iterator[str]:
    """Yield a note on the validating policies and webhooks that would see a write or its new pods.

    Yield nothing if there are none, or if a dry run has asked them.
    """
    validators: list[_Validator] = [
        *cluster.all(ValidatingAdmissionPolicy).values(),
        *cluster.all(ValidatingWebhookConfiguration).values(),
    ]
    if cluster.dry_run_answers is not None or not validators:
        return
    requests = [request for write in writes for request in _requests_of(write)]
    names = sorted(item.name for item in validators if _sees_any(item, requests, cluster))
    if names:
        subject = inflect(len(names), f"policy {names[0]}", f"{len(names)} policies or webhooks")
        yield f"{subject} may refuse this: --dry-run=server on the live cluster would tell"


def _sees_any(validator: _Validator, requests: Sequence[_Request], cluster: Snapshot) -> bool:
    """Return whether the rules and selectors of a policy or webhook match one of the requests."""
    for hook in validator.webhooks:
        for rule, request in product(hook.rules, requests):
            if not rule.matches_request(request.operation, request.group, request.resources):
                continue
            if hook.selects(namespace_named(request.namespace, cluster), request.labels):
                return True
    return False


def _requests_of(write: Write) -> Iterator[_Request]:
    """Yield the request that a write sends, and the creation of the new pods that follow it."""
    if write.is_unchanged or isinstance(write, Deleted):
        return
    named = write.requested_object or RequestedObject.of(write.item)
    name = write.name
    labels = metadata_of(write.after.document).metadata.labels
    resources = kind_spellings(name.kind.partition(".")[0])
    if write.before.typed_object or write.before.document:
        operations = ["UPDATE"]
    elif write.after.typed_object:
        operations = ["CREATE"]
    else:  # snapshots do not hold this kind, so the object may or may not exist
        operations = ["CREATE", "UPDATE"]
    for operation in operations:
        yield _Request(operation, named.group, resources, name.namespace, labels)
    old = write.before.typed_object
    new = write.after.typed_object
    if isinstance(new, PodOwner) and (old is None or templates_of(old) != templates_of(new)):
        yield _Request("CREATE", "", ["pods"], name.namespace, new.template.metadata.labels)
