"""The notes on the real server's dry runs, or on the policies that none has asked."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import islice
from typing import Final

from kschedx.base.words import inflect, join_few_names, kind_spellings
from kschedx.changes.deploy.accounting import short_name
from kschedx.model.api.webhooks import ValidatingAdmissionPolicy, ValidatingWebhookConfiguration
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.ownership import templates_of
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.webhooks import namespace_named
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.documents import metadata_of
from kschedx.replay.apiserver.named import Named
from kschedx.replay.apiserver.write import Write

_MAX_WARNINGS: Final = 3


def dry_run_notes(writes: Sequence[Write], cluster: Snapshot, *, deletes: bool) -> Iterator[str]:
    """Yield the server's warnings and refusals of pods, and a note on what it was not asked."""
    if cluster.dry_runs is None:
        return
    warned = (
        (write.name, text)
        for write in writes
        for text in write.dry_run.warnings
        if not _repeats_refusal(text, write)
    )
    for name, text in islice(warned, _MAX_WARNINGS):
        yield f'for {short_name(name)}, the API server warns "{text}"'
    confirmed = {write.name: write.dry_run.confirmation for write in writes}
    for parts, tried in cluster.next_pods.items():
        if tried.pod_codes:
            confirmed[ObjectName(*parts)] = tried.pod_refusal
    for name in islice(filter(confirmed.get, confirmed), _MAX_WARNINGS):
        yield f"for {short_name(name)}, {confirmed[name]}"
    unasked = (
        str(short_name(write.name))
        for write in writes
        if not (write.dry_run.is_accepted or write.dry_run.doubt or confirmed[write.name])
        if not (write.is_unchanged or write.refusals or write.is_deletion)
    )
    pods = (f"the pods of {short_name(w.name)}" for w in writes if w.dry_run.is_pod_untested)
    if names := [*dict.fromkeys((*unasked, *pods)), *(["deletions"] if deletes else [])]:
        yield f"no dry run has tested {join_few_names(names)}, so a policy may still refuse that"


def _repeats_refusal(warning: str, write: Write) -> bool:
    return all("PodSecurity" in each for each in (warning, write.dry_run.confirmation))


def unasked_policies(writes: Iterable[Write], cluster: Snapshot) -> Iterator[str]:
    """Yield one note on the policies and webhooks that would see a write, or its new pods."""
    judges: list[ValidatingAdmissionPolicy | ValidatingWebhookConfiguration] = [
        *cluster.all(ValidatingAdmissionPolicy).values(),
        *cluster.all(ValidatingWebhookConfiguration).values(),
    ]
    if cluster.dry_runs is not None or not judges:
        return
    requests = [each for write in writes for each in _requests(write)]
    names = sorted(
        judge.name
        for judge in judges
        if any(
            rule.sees(*request) and hook.selects(namespace_named(namespace, cluster), labels)
            for hook in judge.webhooks
            for rule in hook.rules
            for request, namespace, labels in requests
        )
    )
    if names:
        who = inflect(len(names), f"policy {names[0]}", f"{len(names)} policies or webhooks")
        yield f"{who} may refuse this: --dry-run=server on the live cluster would tell"


def _requests(
    write: Write,
) -> Iterator[tuple[tuple[str, str, Collection[str]], str, Mapping[str, str]]]:
    if write.is_unchanged or write.is_deletion:
        return
    named = write.named or Named.of(write.item)
    name = write.name
    labels = metadata_of(write.after or {}).metadata.labels
    resource = named.group, kind_spellings(name.kind.partition(".")[0])
    operations = (
        ["UPDATE"]
        if write.old or write.before
        else ["CREATE"]
        if write.new
        else ["CREATE", "UPDATE"]
    )
    yield from (((each, *resource), name.namespace, labels) for each in operations)
    old = write.old
    new = write.new
    if isinstance(new, PodOwner) and (old is None or templates_of(old) != templates_of(new)):
        yield ("CREATE", "", ["pods"]), name.namespace, new.template.metadata.labels
