"""Builds the file that `kschedx snapshot` writes, so that a cluster can be examined offline.

With --redact, private names are replaced by pseudonyms, so that the file can be shared. That must
not change any answer. The scheduler is therefore run for every Pending pod before and after the
redaction, and nothing is written if the two results differ in more than their names.
"""

from collections import deque
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import partial
from typing import Any, Final

from kschedx.answers.question.failed_reads import require_reads_for_any_question
from kschedx.answers.question.needed_configs import with_required_configs
from kschedx.answers.question.setup import Setup
from kschedx.base.errors import EXIT_INTERNAL_ERROR, KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.base.words import OnProgress, no_progress
from kschedx.diagnosis.reported.agreement import (
    AgreementStatus,
    ReplayedResult,
    compare_with_recorded,
)
from kschedx.diagnosis.reported.recorded import without_names
from kschedx.input.files.save import (
    LARGE_PODS,
    encode_snapshot,
    trim_snapshot,
    with_short_digests,
)
from kschedx.input.redact.redact import Redaction
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.volcano import PodGroup
from kschedx.model.cluster.history.saving import with_history
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.workloads.revisions import with_template_facts
from kschedx.model.cluster.workloads.rollbacks import with_revisions_saved
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.admission.field_owners import with_field_owners
from kschedx.model.snapshot.admission.saved_links import with_links_saved
from kschedx.model.snapshot.admission.unread_fields import with_unread_fields_saved
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.model.snapshot.wanted_kind import WantedKind
from kschedx.output.reports.snapshot import SnapshotReport
from kschedx.replay.engine.attempt import Attempt, Preemption
from kschedx.replay.engine.scheduler import Ability
from kschedx.replay.engine.traces import PluginResult
lazy from kschedx.answers.question.live_use import with_metrics_to_save

GATED_MESSAGE: Final = "Scheduling is blocked due to non-empty scheduling gates"
"""The message that an API server records for a pod with scheduling gates."""
_CUSTOM_KIND: Final = lazy_compile(r"[A-Z][A-Za-z0-9]*\.[a-z0-9.-]+")
"""Matches a custom kind with its API group, such as "Cluster.postgresql.cnpg.io"."""


class TakenSnapshot(Record):
    """A snapshot that is ready to be written to a file."""

    content: Iterator[bytes]
    """The bytes of the file, in chunks.

    If a redacted file still contains private text, iterating raises KschedxError before that text
    is yielded.
    """
    build_report: partial[SnapshotReport]
    """The constructor of the report. It still needs `size_bytes`, once the file is written."""


def take_snapshot(  # noqa: PLR0913 - the options of the command
    snapshot: Snapshot,
    file: str,
    setup: Setup,
    *,
    redact: bool = False,
    plain: bool = False,
    with_messages: bool = False,
    on_progress: OnProgress = no_progress,
) -> TakenSnapshot:
    """Prepare the snapshot for writing, and redact it if `redact` is set.

    To check the redaction, the Pending pods are replayed with the schedulers in `setup`. A large
    snapshot is stored as compact tables, unless `plain` is set. Raises KschedxError if redaction
    would change a scheduling result.
    """
    if setup.read_metrics is not None:
        snapshot = with_metrics_to_save(snapshot, setup)
    if setup.read_link_ends is not None:
        snapshot = setup.read_link_ends(snapshot, list(_link_ends_to_save(snapshot)))
        require_reads_for_any_question(snapshot)
    snapshot = with_required_configs(snapshot, setup)
    replayed_count = 0
    dropped_count = 0
    with_tables = not plain and len(snapshot.all(Pod)) > LARGE_PODS
    if redact:
        redaction = Redaction(snapshot, setup.configured_texts)
        messages, replayed_count, dropped_count = _check_redaction(
            snapshot, redaction, setup, on_progress
        )
        saved = redaction.with_messages(messages)
        content = redaction.check_for_leaks(
            encode_snapshot(saved, redacted=True), messages.values()
        )
        if with_tables:
            # Tables hold the same texts as plain objects, but are harder to search. So run the
            # leak check to its end on the plain form, and discard those bytes.
            deque(content, maxlen=0)
            content = encode_snapshot(saved, redacted=True, with_tables=True)
    else:
        # Trim the snapshot, and then add back from the original what later commands need.
        saved = with_field_owners(trim_snapshot(snapshot, with_messages=with_messages), snapshot)
        saved = with_template_facts(saved, snapshot, with_messages=with_messages)
        saved = with_revisions_saved(with_unread_fields_saved(saved, snapshot), snapshot)
        saved = with_history(with_links_saved(saved, snapshot), snapshot)
        saved = saved.with_unreadable(*filter(_CUSTOM_KIND.fullmatch, snapshot.coverage.unreadable))
        saved = with_short_digests(saved) if with_tables else saved
        content = encode_snapshot(saved, with_tables=with_tables)
    build_report = partial(
        SnapshotReport,
        file=file,
        kubernetes_version=saved.version,
        taken_at=saved.taken_at,
        counts={
            kind.name: len(saved.objects[kind.type])
            for kind in kinds.SAVED
            if saved.objects.get(kind.type)
        },
        complete=saved.coverage.is_of_whole_cluster,
        unread=tuple(saved.coverage.unreadable),
        redacted=redact,
        tables=with_tables,
        replayed=replayed_count,
        dropped_messages=dropped_count,
        notes=snapshot.notes,
        namespaces=saved.coverage.covered_namespaces,
    )
    return TakenSnapshot(content, build_report)


def _link_ends_to_save(snapshot: Snapshot) -> Iterator[WantedKind]:
    """Yield the kinds at the ends of links, except the custom ones that are not installed."""
    namespaces = snapshot.coverage.covered_namespaces
    for kind in kinds.LISTED_LINK_ENDS:
        if snapshot.coverage.is_unasked(kind.name):
            yield WantedKind(kind, namespaces, is_needed_everywhere=not namespaces)


def _check_redaction(
    snapshot: Snapshot, redaction: Redaction, setup: Setup, on_progress: OnProgress
) -> tuple[dict[str, str], int, int]:
    """Replay the Pending pods before and after redaction, and compare the results.

    Return three values: the scheduler's message for each redacted pod, the number of replayed pods,
    and the number of dropped messages. Raises KschedxError if redaction changes a result.
    """
    before = setup.view_of(snapshot, setup.scheduler)
    after = setup.view_of(redaction.snapshot, setup.scheduler)
    redacted_setup = setup.with_pseudonyms(redaction.name)
    old_session = _run_session(before, setup)
    new_session = _run_session(after, redacted_setup)
    if old_session.groups != new_session.groups:
        raise _verdict_changed_error("a PodGroup")
    messages: dict[str, str] = {}
    dropped = 0
    for done, (key, pod) in enumerate(before.waiting.items(), 1):
        redacted_pod = after.waiting[redaction.key(key)]
        # A batch scheduler has decided about its pods already, in the session.
        old = old_session.attempts.get(key) or setup.scheduler_for(pod.pod).attempt(pod, before)
        new = new_session.attempts.get(redacted_pod.key)
        if not new:
            new = redacted_setup.scheduler_for(redacted_pod.pod).attempt(redacted_pod, after)
        difference = next(_differences(old, new, redaction, before), None)
        if difference is not None:
            raise _verdict_changed_error(f"pod {key} ({difference})")

        # The message that the real scheduler has recorded on the pod may hold private names. If the
        # replay reproduces it, the replay's message for the redacted pod takes its place. Without
        # nodes there is no replay, so the names are stripped if possible. Otherwise it is dropped.
        agreement = compare_with_recorded(pod.pod, ReplayedResult.of(old))
        if agreement.status is AgreementStatus.AGREES and agreement.recorded:
            messages[redacted_pod.key] = (
                GATED_MESSAGE if agreement.recorded == GATED_MESSAGE else new.message
            )
        elif not snapshot.was_read(Node) and (nameless := without_names(agreement.recorded)):
            messages[redacted_pod.key] = nameless
        elif agreement.recorded:
            dropped += 1
        on_progress("Pending pods", done, len(before.waiting))
    replayed = len(before.waiting) if snapshot.was_read(Node) else 0
    return messages, replayed, dropped


def _verdict_changed_error(subject: str) -> KschedxError:
    return KschedxError(
        "redaction-changes-verdict",
        f"redaction would change the verdict on {subject}; nothing was written",
        hint="this is a bug in kschedx, please report it",
        exit_code=EXIT_INTERNAL_ERROR,
    )


class _Session(Record):
    """The decisions of one session (scheduling round) of a batch scheduler, such as Volcano."""

    attempts: Mapping[str, Attempt]
    """The scheduling attempt of each pod, keyed by "namespace/name"."""
    groups: Sequence[object]
    """The outcome of each PodGroup, in the snapshot's order.

    It contains no names, so it can be compared before and after redaction.
    """


def _run_session(cluster: ClusterView, setup: Setup) -> _Session:
    """Run one session (scheduling round) of the batch scheduler, such as Volcano.

    The result is empty if there are no PodGroups, or if there is no batch scheduler.
    """
    scheduler = setup.scheduler_with(Ability.BATCH)
    keys = cluster.snapshot.all(PodGroup)
    if Ability.BATCH not in scheduler.abilities or not keys:
        return _Session({}, ())
    served_pods = [
        pod for pod in cluster.waiting.values() if setup.scheduler_for(pod.pod) is scheduler
    ]
    attempts = scheduler.session(served_pods, cluster)
    try:
        batch = scheduler.run_batch_session(cluster)
    except KschedxError:  # the scheduler itself fails, which the attempts show
        return _Session(attempts, ())
    groups = [batch.groups[key] for key in keys]
    outcomes = []
    for group in groups:
        cause_codes = [cause.code for cause in group.not_admitted_causes]
        outcomes.append((group.phase, group.placed_count, cause_codes))
    return _Session(attempts, outcomes)


def _differences(
    old: Attempt, new: Attempt, redaction: Redaction, before: ClusterView
) -> Iterator[str]:
    """Yield the differences between a pod's scheduling results before and after redaction.

    A name that was only replaced by its pseudonym is not a difference.
    """
    if bool(old.error) != bool(new.error):
        yield "error"
    if _comparable_verdict(old.pre_enqueue_rejection) != _comparable_verdict(
        new.pre_enqueue_rejection
    ):
        yield "scheduling gates"
    if _comparable_verdict(old.prefilter_rejection) != _comparable_verdict(new.prefilter_rejection):
        yield "the rejection before nodes are checked"
    yield from _differences_by_node(old, new, redaction)
    if set(map(redaction.name, old.best_nodes)) != set(new.best_nodes):
        yield "the chosen node"
    candidate_nodes = old.preemption.candidates if old.preemption is not None else ()
    tied = {
        redaction.name(name)
        for name in candidate_nodes
        if _reorders_equal_pods(before.nodes[name], redaction)
    }
    old_preemption = _comparable_preemption(old.preemption, tied, redaction.name, redaction.key)
    # The new result has the pseudonyms already, so `str` leaves its names as they are.
    new_preemption = _comparable_preemption(new.preemption, tied, str, str)
    if old_preemption != new_preemption:
        yield "preemption"


def _reorders_equal_pods(node: NodeView, redaction: Redaction) -> bool:
    """Return whether redaction would change the order in which this node's pods are preempted.

    If pods have equal priority and start time, kschedx evicts them in name order. The real
    scheduler uses any order. Redaction replaces names with pseudonyms, which may sort differently:
    there are several kinds of names, and public ones such as "default" stay unchanged.
    """
    redacted_keys_by_rank: dict[object, list[str]] = {}
    for pod in sorted(node.pods, key=lambda pod: pod.key):
        rank = pod.priority, pod.pod.status.start_time
        redacted_keys_by_rank.setdefault(rank, []).append(redaction.key(pod.key))
    return any(keys != sorted(keys) for keys in redacted_keys_by_rank.values())


def _differences_by_node(old: Attempt, new: Attempt, redaction: Redaction) -> Iterator[str]:
    """Yield the differences in which nodes were checked, their filter results and their scores."""
    traces = {redaction.name(node): trace for node, trace in old.traces.items()}
    if list(traces) != list(new.traces):
        yield "the checked nodes"
    for node, trace in traces.items():
        new_trace = new.traces.get(node)
        verdicts = list(map(_comparable_verdict, trace.verdicts))
        if new_trace is None or verdicts != list(map(_comparable_verdict, new_trace.verdicts)):
            yield f"node {node}"
    totals = {redaction.name(node): dict(score.weighted) for node, score in old.scores.items()}
    if totals != {node: dict(score.weighted) for node, score in new.scores.items()}:
        yield "scores"


def _comparable_verdict(verdict: PluginResult | None) -> object:
    """Return the parts of a scheduler plugin's verdict that redaction must not change.

    One part is the plugin's name. The others come from each cause of the verdict: its code, its
    outcome and the numbers in its details.
    """
    if verdict is None:
        return None
    return verdict.plugin, sorted(
        (cause.code, cause.outcome, list(_numbers(cause.facts()))) for cause in verdict.causes
    )


def _numbers(value: Any) -> Iterator[int | float]:
    """Yield all numbers in a value of nested dicts, lists and tuples."""
    if isinstance(value, int | float):
        yield value
    elif isinstance(value, dict):
        for part in value.values():
            yield from _numbers(part)
    elif isinstance(value, tuple | list):
        for part in value:
            yield from _numbers(part)


def _comparable_preemption(
    preemption: Preemption | None,
    tied: Collection[str],
    map_node_name: Callable[[str], str],
    map_pod_key: Callable[[str], str],
) -> object:
    """Return the parts of a preemption result that redaction must not change.

    The two functions translate node names and pod keys for the comparison.

    On the nodes in `tied`, several pods are equally good victims, so their victims are left out.
    If there is any such node, the chosen node is left out too.
    """
    if preemption is None:
        return None
    victims_by_node: dict[str, object] = {}
    for name, candidate in preemption.candidates.items():
        node = map_node_name(name)
        if node in tied:
            victims_by_node[node] = None
        else:
            victims = [map_pod_key(victim.key) for victim in candidate.victims]
            victims_by_node[node] = victims, candidate.budget_violation_count
    choice = (
        None
        if tied
        else (set(map(map_node_name, preemption.best_nodes)), preemption.deciding_criterion)
    )
    return preemption.eligible, victims_by_node, choice
