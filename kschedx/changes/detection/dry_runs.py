"""Writes the notes of an answer on its dry runs, which policies and webhooks have seen.

The notes repeat the server's warnings, and say which dry runs were not sent or got no answer. With
--dry-run=server, they also say what was not tested.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import islice
from typing import Final

from kschedx.base.words import join_few_names
from kschedx.changes.deploy.accounting import without_api_group
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.write import Stored, Write

_MAX_WARNINGS: Final = 3
"""Maximum number of notes on warnings, and also of notes on refused pods."""


def dry_run_notes(writes: Sequence[Write], cluster: Snapshot, *, deletes: bool) -> Iterator[str]:
    """Yield the real server's warnings and refusals of pods, and a note on what was not tested.

    `deletes` says whether the change deletes anything, which no dry run tests.
    """
    review = cluster.server_review
    if review and review.why_unsent:
        yield review.why_unsent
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

    if review and review.is_default:
        yield from _notes_on_default_dry_run(writes, cluster)
        return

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


def _notes_on_default_dry_run(writes: Sequence[Write], cluster: Snapshot) -> Iterator[str]:
    """Yield a note on a write without an answer, and one on the objects that are never sent."""
    unanswered = (write for write in writes if write.dry_run.why_unanswered)
    for write in islice(unanswered, 1):
        name = without_api_group(write.name)
        yield f"no dry run has tested {name}: {write.dry_run.why_unanswered}"
    unsent = (
        write.name
        for write in writes
        if isinstance(write, Stored) and not (write.is_unchanged or write.dry_run.is_accepted)
        if write.name.kind == "Secret"
        or cluster.lacks_namespace(write.name.namespace)
        or (write.requested_object and write.requested_object.facts.gap)
    )
    if names := [str(without_api_group(name)) for name in dict.fromkeys(unsent)]:
        yield f"no dry run has tested {join_few_names(names)}, which the server may refuse"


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
