"""Answers `kschedx why`: the reasons why one pod, a workload's pods or all pods are Pending.

Start at `why`. The *target* is the object that the user names. Without one, the answer is an
*overview* of all Pending pods. `AllReplays` computes what the scheduler decides about each pod,
`investigate` derives a diagnosis from that, and pods with the same reasons are reported as one
group. The results are collected as `WhyParts`, from which the report is built at the end. The
search for fixes is slow, so a *preview* of the answer is passed to `on_settled` first.
"""

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import partial

from kschedx.answers.pending.explaining import describe, summarize, verdict_of
from kschedx.answers.pending.explanation_parts import DescribedPod, PodFixes
from kschedx.answers.pending.grouping import OutlinedPod, group_by_reasons, group_pods
from kschedx.answers.pending.outline import Outline, outline_of
from kschedx.answers.pending.replay import AllReplays, Replay, map_pending, pods_in
from kschedx.answers.pending.subjects import (
    OTHER_SUBJECT_WORDS,
    effect_on_cron_job,
    find_other_subject,
    held_up_workloads,
    investigate_subject,
    subject_for,
)
from kschedx.answers.pending.why_additions import (
    all_notes,
    audited_object,
    count_siblings,
    nearby_reports,
    report_on_lone_autoscaler,
    sort_template_faults_first,
    with_waiting_fault,
)
from kschedx.answers.pending.why_parts import (
    AllPods,
    KueueAnswer,
    OneObject,
    PodGroups,
    WhyParts,
    why_report,
)
from kschedx.answers.question.limited import with_work_limit
from kschedx.answers.question.resource_pods import ResourcePods, find_resource
from kschedx.answers.question.setup import Setup
from kschedx.answers.question.targets import (
    complete_target_with_kind,
    find_node,
    find_target,
    means_all_pods,
    require_namespace,
    resolve_hpa_target,
)
from kschedx.base.errors import KschedxError
from kschedx.base.parallel import ParallelMap, map_sequentially
from kschedx.base.record import Record, field, replace
from kschedx.base.words import OnProgress, no_progress
from kschedx.diagnosis.investigation import Investigation, investigate
from kschedx.diagnosis.reported.placement import rejected_pods
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.optional import QUEUE_LABEL
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import EVERYTHING, Selector
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.nodes.dead_nodes import DeadNodes
from kschedx.model.cluster.workloads.pod_counts import jobs_of
from kschedx.model.cluster.workloads.workload_progress import outdated_pod_keys
from kschedx.model.snapshot.bare_names import BARE_KINDS
from kschedx.model.snapshot.events import pods_deleted_while_pending
from kschedx.model.snapshot.kinds import KUEUE
from kschedx.model.snapshot.other_objects import with_full_kind
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.explanation import Explanation
from kschedx.output.reports.overview import OverviewRow
from kschedx.output.reports.pod_verdict import PodVerdict
from kschedx.output.reports.settled import OnSettled, Settled, ignore_unfinished
from kschedx.output.reports.why import WhyReport, dead_node_rows
from kschedx.rows.row import Label, Row
lazy from kschedx.answers.overview.fixes import overview_report_with_fixes
lazy from kschedx.answers.overview.notes import (
    crash_rows,
    crashing_pods,
    held_node_rows,
    nodes_held_by,
    recovery_rows,
)
lazy from kschedx.answers.overview.order import overview_of
lazy from kschedx.answers.overview.remedies import with_fix_for_remaining_pods
lazy from kschedx.answers.pending.admission import Admissions
lazy from kschedx.answers.pending.deleted_pods import with_deleted_pods
lazy from kschedx.answers.pending.excerpt_subject import guess_target, rest_of_excerpt
lazy from kschedx.answers.pending.one_node import replay_on_node
lazy from kschedx.answers.question.live_use import with_metrics_near
lazy from kschedx.diagnosis.kueue.owners import QueuedJob


class WhyQuestion(Record):
    """The pods that `why` should explain, and the options of the explanation."""

    target: str | None = None
    """The pod or workload as "POD", "NAMESPACE/POD" or "KIND/NAME"; None for all Pending pods."""
    namespace: str | None = None
    """The namespace to look in; None for all namespaces."""
    selector: Selector = EVERYTHING
    node: str | None = None
    """The name of one node to check the pod against; None to check all nodes."""
    with_nodes: bool = False
    """Whether to list every node with its reasons for rejecting the pod."""
    with_fixes: bool = False
    """Whether to search for fixes. An overview has them only for its first rows."""
    all_fixes: bool = False
    """Whether to search for more than the first few fixes."""
    for_short_screen: bool = False
    """Whether the report is only for the default text output, which shows few fixes and details."""
    parallel_map: ParallelMap = map_sequentially
    """The function that computes the explanations of many pods, possibly in parallel."""
    on_settled: OnSettled[PodVerdict | WhyReport] = ignore_unfinished
    """A callback that gets previews of the report. It is called only if there is a target."""
    asks_for_evictions: bool = False
    """Whether `kschedx preempt` asks, whose user wants the fix that lets Kueue evict."""

    def without_previews(self) -> WhyQuestion:
        return replace(self, on_settled=ignore_unfinished)


@with_work_limit
def why(
    snapshot: Snapshot,
    question: WhyQuestion,
    setup: Setup,
    on_progress: OnProgress = no_progress,
) -> WhyReport:
    """Explain why the selected pods are Pending.

    Raises KschedxError if a named pod, workload or node is not in the snapshot.
    """
    # `kschedx why pods` means the same as `kschedx why`.
    if (
        question.target
        and not question.node
        and means_all_pods(snapshot, question.target, question.namespace)
    ):
        question = replace(question, target=None)
    audited = audited_object(snapshot, question.target, question.namespace)
    question = replace(question, target=_resolve_target(question, snapshot, setup))
    if setup.read_metrics is not None:  # A live cluster can also tell what the pods really use.
        pods = _find_pods_in_question(question, snapshot, setup)
        snapshot, setup = with_metrics_near(pods, snapshot, setup)
    replays = AllReplays(snapshot, setup, on_progress)
    # An overview is only shown when it is complete. So is an answer that may get a waiting fault.
    if question.target is None or audited:
        question = question.without_previews()
    if report := report_on_lone_autoscaler(audited, replays, with_fixes=question.with_fixes):
        return report
    parts = _explain_question(question, replays)
    parts = with_waiting_fault(parts, audited, replays, with_fixes=question.with_fixes)
    overview = _overview_of(parts, replays)
    is_overview = overview and isinstance(parts.target, AllPods)
    # `unknown_fields` has the fields that the input lacks, as in pasted `kubectl describe` text.
    if not (question.with_fixes and is_overview) or snapshot.coverage.has_excerpts:
        parts = _with_fix_for_remaining_pods(parts, overview, question, replays)
        return why_report(parts, overview, all_notes(parts, replays), setup.what_if_effects)
    return overview_report_with_fixes(
        parts, overview, replays, partial(_answer_for_row, question, replays)
    )


def _answer_for_row(
    question: WhyQuestion,
    replays: AllReplays,
    target: str,
    first_notes: Sequence[Row],
    extend: Callable[[WhyParts], WhyParts] | None,
) -> WhyReport:
    """Return the report on the target of one row of an overview. `first_notes` precede its own."""
    # Compute the full answer: a row for several workloads may show another fix than the first.
    question = replace(
        question,
        target=target,
        selector=EVERYTHING,
        for_short_screen=False,
        on_settled=ignore_unfinished,
    )
    parts = _explain_target(question, replays)
    overview = _overview_of(parts, replays)
    parts = _with_fix_for_remaining_pods(parts, overview, question, replays)
    parts = extend(parts) if extend else parts
    notes = dict.fromkeys((*first_notes, *all_notes(parts, replays)))
    return why_report(parts, overview, tuple(notes), replays.setup.what_if_effects)


def _resolve_target(question: WhyQuestion, snapshot: Snapshot, setup: Setup) -> str | None:
    """Return the target that is to be explained, which is usually the one in the question.

    An HPA is replaced with the workload that it scales. A pod that the user's --with or --without
    has stopped is replaced with its workload.
    """
    if question.target is None:
        return None
    namespace, _, name = question.target.removeprefix("pod/").rpartition("/")
    for key, workload in setup.workload_by_stopped_pod.items():
        asked_key = f"{namespace or question.namespace or workload.namespace}/{name}"
        if key == asked_key and key not in snapshot.all(Pod):
            return f"{workload.kind.lower()}/{workload.namespace}/{workload.name}"
    return resolve_hpa_target(snapshot, question.target, question.namespace)


def _find_pods_in_question(
    question: WhyQuestion, snapshot: Snapshot, setup: Setup
) -> Sequence[Pod]:
    """Return the pods that the question is about; none if its target is not found."""
    if question.target is None:
        _, pods = pods_in(snapshot, question.namespace)
        return [pod for pod in pods if pod.pending and question.selector.matches(pod.labels)]
    with suppress(KschedxError):  # The error is raised again when the answer is built.
        target_name = with_full_kind(question.target, snapshot)
        target = _find_target(snapshot, target_name, question.namespace, admissions=None)
        if isinstance(target, Pod):
            return [target]
        if isinstance(target, Namespace):
            _, namespace_pods = pods_in(snapshot, target.name)
            return namespace_pods
        if not isinstance(target, list):
            return subject_for(target, snapshot, setup.server_release).pods
    return []


def _overview_of(parts: WhyParts, replays: AllReplays) -> tuple[OverviewRow, ...]:
    if not parts.target.asked:  # A single pod needs no overview.
        return ()
    return overview_of(parts, replays)


def _with_fix_for_remaining_pods(
    parts: WhyParts, overview: Sequence[OverviewRow], question: WhyQuestion, replays: AllReplays
) -> WhyParts:
    """Return the parts with a fix, if a workload's pods fit one by one but not together."""
    if not (question.with_fixes and overview and overview[0].placed_count is not None):
        return parts
    return with_fix_for_remaining_pods(parts, overview[0], replays)


def _preview(groups: PodGroups, target: OneObject, replays: AllReplays) -> WhyReport:
    """Return the report on one object as far as it is known before the search for fixes."""
    parts = WhyParts(groups, target)
    overview = _overview_of(parts, replays)
    return why_report(parts, overview, all_notes(parts, replays), replays.setup.what_if_effects)


def _explain_question(question: WhyQuestion, replays: AllReplays) -> WhyParts:
    """Explain the target. For pasted output of kubectl, infer the target if there is none."""
    snapshot = replays.snapshot
    is_pasted_text = snapshot.coverage.has_excerpts
    is_open_question = question.target is None and question.selector.empty
    if not (is_pasted_text and is_open_question):
        return _with_deleted_pods(_explain_target(question, replays), question, snapshot)
    # Pasted text is often about one object, which the user then need not name.
    namespace, pods = pods_in(snapshot, question.namespace)
    target = guess_target(pods, snapshot, namespace)
    parts = _explain_target(replace(question, target=target), replays)
    parts = replace(parts, excerpt=rest_of_excerpt(parts, target, namespace, replays.any_cluster))
    return _with_deleted_pods(parts, question, snapshot)


def _with_deleted_pods(parts: WhyParts, question: WhyQuestion, snapshot: Snapshot) -> WhyParts:
    """Add the pods that were deleted while they were Pending, if no pod waits now."""
    if parts.explanations or not pods_deleted_while_pending(snapshot):
        return parts
    return with_deleted_pods(parts, snapshot, question.namespace)


def _explain_target(question: WhyQuestion, replays: AllReplays) -> WhyParts:
    """Look up the target and explain it, including its state in Kueue if it is queued there."""
    snapshot = replays.snapshot
    if question.target is None:
        return _explain_all_pending(question, replays)
    admissions = kueue_admissions_of(replays)
    target_name = with_full_kind(question.target, snapshot)
    target = _find_target(snapshot, target_name, question.namespace, admissions)
    # A namespace stands for its pods. One that is being deleted is explained as an object instead.
    if isinstance(target, Namespace) and not target.metadata.deletion_timestamp:
        question = replace(question, target=None, namespace=target.name)
        return _explain_all_pending(question, replays, is_named_as_target=True)
    if isinstance(target, list):
        return _explain_queued_jobs(target, admissions, question, replays)
    queued = admissions.jobs_of(_object_admitted_by_kueue(target, snapshot)) if admissions else []
    if queued:
        # Kueue's part may come first in the answer and renumber the fixes, so show no preview.
        question = replace(question.without_previews(), for_short_screen=False)
    groups, state = _explain_object(target, question, replays)
    if state.node is not None:  # The answer is only about the node given with --node.
        return WhyParts(groups, state)
    also_reported = nearby_reports(target, groups.explanations, state.workload, replays)
    pod = target if isinstance(target, Pod) else None
    return WhyParts(groups, state, _ask_kueue(admissions, queued, question, pod), also_reported)


def _explain_queued_jobs(
    jobs: Sequence[QueuedJob],
    admissions: Admissions | None,
    question: WhyQuestion,
    replays: AllReplays,
) -> WhyParts:
    """Explain a target that is known only from Kueue's Workload objects."""
    explainer = _Explainer(replays, replace(question, for_short_screen=False))
    outlined = explainer.outline_all(pod for job in jobs for pod in job.pods)
    groups = explainer.with_fixes(group_pods(replays, outlined))
    # The user asked about the job itself, so "it is admitted" may be all there is to say.
    kueue = _ask_kueue(admissions, jobs, question, tells_if_admitted=not groups.explanations)
    return WhyParts(groups, OneObject(str(jobs[0].owner), names_queued=True), kueue)


def _ask_kueue(
    admissions: Admissions | None,
    jobs: Sequence[QueuedJob],
    question: WhyQuestion,
    pod: Pod | None = None,
    *,
    tells_if_admitted: bool = False,
) -> KueueAnswer:
    """Return why the target's jobs wait for Kueue. `pod` is the target, if that is a pod."""
    if admissions is None or not jobs:
        return KueueAnswer()
    return admissions.explain_in_full(jobs, question, pod=pod, tells_if_admitted=tells_if_admitted)


def _object_admitted_by_kueue(
    target: Object | ResourcePods, snapshot: Snapshot
) -> Object | ResourcePods:
    """Return the object that Kueue admits for a target, which is usually the target itself.

    For a CronJob, it is the oldest unfinished Job, because that one has waited longest.
    """
    if isinstance(target, PodOwner) and target.runs_on_schedule:
        return next((job for job in jobs_of(target, snapshot) if not job.has_ended), target)
    return target


def kueue_admissions_of(replays: AllReplays) -> Admissions | None:
    """Return the explainer of Kueue's admission; None if the snapshot shows no sign of Kueue."""
    snapshot = replays.snapshot
    has_queue_label = (QUEUE_LABEL in job.metadata.labels for job in snapshot.all(Job).values())
    if not any(snapshot.all(kind.type_if_loaded) for kind in KUEUE) and not any(has_queue_label):
        return None
    return Admissions(replays)


def _find_target(
    snapshot: Snapshot, target: str, namespace: str | None, admissions: Admissions | None
) -> Object | ResourcePods | list[QueuedJob]:
    """Find the object that `target` names. Raises KschedxError unless exactly one matches.

    `ResourcePods` stands for a custom resource and its pods. A list is returned for a target that
    only Kueue knows: a Workload object, or its owner.
    """
    target = complete_target_with_kind(snapshot, target, namespace, BARE_KINDS)
    try:
        return (
            find_other_subject(snapshot, target, namespace)
            or find_resource(snapshot, target, namespace)
            or find_target(snapshot, target, namespace, OTHER_SUBJECT_WORDS)
        )
    except KschedxError:
        if admissions and (queued := admissions.find_named_jobs(target, namespace)):
            return queued
        # If the namespace does not exist, that is the more useful error.
        _, *names = target.split("/")
        require_namespace(snapshot, names[0] if len(names) > 1 else namespace)
        raise


def _explain_object(
    target: Object | ResourcePods, question: WhyQuestion, replays: AllReplays
) -> tuple[PodGroups, OneObject]:
    """Explain a pod or a workload. With --node, check one of the pods against that node."""
    snapshot = replays.snapshot
    if question.node is None:
        if isinstance(target, Pod):
            return _explain_pod(target, question, replays)
        return _explain_workload(target, question, replays)
    node = find_node(snapshot, question.node)
    if not isinstance(target, Pod):
        groups, state = _explain_workload(target, question.without_previews(), replays)
        if not groups.explanations:
            return groups, state
        target = snapshot.all(Pod)[groups.explanations[0].pod.key]
    replay = replays.for_pod(target)
    investigation = investigate(replay.evidence(target))
    groups = _group_of_one(target, investigation, question, replays)
    view = replay.cluster.nodes[node.name]
    return groups, OneObject(node=replay_on_node(target, view, replay.cluster, replay.scheduler))


def _explain_pod(
    pod: Pod, question: WhyQuestion, replays: AllReplays
) -> tuple[PodGroups, OneObject]:
    evidence = replays.for_pod(pod).evidence(pod, with_remedies=question.with_fixes)
    investigation = investigate(evidence)
    siblings = count_siblings(pod, evidence, replays)
    # Show the verdict early. The full explanation is slower, as it simulates what waiting brings.
    verdict = verdict_of(investigation, siblings.count if siblings.are_all_pending_pods else 0)
    question.on_settled(verdict, Settled.VERDICT)
    groups = _group_of_one(pod, investigation, question, replays)
    state = OneObject(siblings=siblings, on_cron_job=effect_on_cron_job(pod, replays))
    if not question.with_fixes:
        return groups, state
    question.on_settled(_preview(groups, state, replays), Settled.OUTLOOK)
    return _Explainer(replays, question, {pod.key: investigation}).with_fixes(groups), state


def _group_of_one(
    pod: Pod, investigation: Investigation, question: WhyQuestion, replays: AllReplays
) -> PodGroups:
    outline = outline_of(investigation)
    described = describe(investigation, outline, with_nodes=question.with_nodes)
    return group_pods(replays, [OutlinedPod(pod, outline, described)])


def _explain_all_pending(
    question: WhyQuestion, replays: AllReplays, *, is_named_as_target: bool = False
) -> WhyParts:
    """Explain all Pending pods that the question's namespace and selector match."""
    snapshot = replays.snapshot
    require_namespace(snapshot, question.namespace)
    namespace, pods = pods_in(snapshot, question.namespace)
    pods = [pod for pod in pods if question.selector.matches(pod.labels)]
    groups = group_pods(replays, _Explainer(replays, question).outline_all(pods))
    asked = "all namespaces" if namespace is None else f"namespace {namespace}"
    kueue = KueueAnswer()
    if admissions := kueue_admissions_of(replays):
        kueue = admissions.explain_briefly(admissions.waiting_jobs(namespace, question.selector))
    held_up = list(held_up_workloads(replays, namespace, question.selector))
    faulty = [workload for workload in held_up if workload.is_fault]
    is_empty = not (pods or kueue.admissions or held_up)
    notes: tuple[Row, ...] = ()
    if is_empty:  # Without a note, the empty answer could be mistaken for a healthy cluster.
        label_clause = "" if question.selector.empty else " with these labels"
        namespace_clause = "" if namespace is None else f" in {asked}"
        notes += (Row(Label.FOUND, f"no pods{label_clause} were found{namespace_clause}"),)
    if snapshot.coverage.is_unreadable(
        Node.__name__
    ):  # Keep the note on the missing rights to list nodes.
        notes += groups.notes
    namespace_object = snapshot.get(Namespace, namespace or "")
    if namespace_object is not None and namespace_object.metadata.deletion_timestamp:
        text = f"{asked} is being deleted: to see what holds it, ask about ns/{namespace}"
        notes += (Row(Label.FOUND, text),)

    # Also mention problems that involve no Pending pod. If the answer has other entries, the less
    # important of these notes are shown only with --details.
    has_others = bool(groups.explanations or kueue.admissions or faulty)
    if dead_nodes := DeadNodes.hosting(pods, snapshot):
        listed = {f"{workload.kind} {workload.namespace}/{workload.name}" for workload in faulty}
        is_already_listed = bool(dead_nodes.waiting) and listed.issuperset(dead_nodes.waiting)
        notes += tuple(dead_node_rows(dead_nodes, has_others=has_others, is_said=is_already_listed))
    crashes = dict(crashing_pods(pods, replays))
    notes += tuple(crash_rows(crashes, has_others=has_others))
    notes += tuple(recovery_rows(held_up, has_others=has_others))
    held_nodes = nodes_held_by(pods, snapshot)
    notes += tuple(held_node_rows(held_nodes, has_others=has_others))
    state = AllPods(
        asked=asked,
        is_named_as_target=is_named_as_target,
        dead_nodes=dead_nodes,
        crashing=tuple(crashes),
        held_nodes=held_nodes,
        all_namespaces=namespace is None,
        namespace=namespace or "",
        notes=notes,
        is_empty=is_empty,
        lacks_pods=snapshot.coverage.lacks_pods,
        workloads_lacking_pods=tuple(workload for workload in faulty if workload.missing),
        stuck_workloads=tuple(workload for workload in faulty if not workload.missing),
        rejected_pods=rejected_pods(pods, snapshot),
    )
    return WhyParts(groups, state, kueue)


def _explain_workload(
    item: Object | ResourcePods, question: WhyQuestion, replays: AllReplays
) -> tuple[PodGroups, OneObject]:
    """Explain the state of a workload, or of any other object with pods, and its Pending pods."""
    subject = subject_for(item, replays.snapshot, replays.setup.server_release)
    explainer = _Explainer(replays, question)
    # The current revision is the one to repair, so one of its pods must be explained in full.
    pending = [pod for pod in subject.pods if pod.pending]
    outdated = outdated_pod_keys(subject.item, pending, replays.snapshot)
    outlined = explainer.outline_all(pod for pod in pending if pod.key not in outdated)
    if outdated:
        outlined += explainer.outline_all(pod for pod in pending if pod.key in outdated)
    groups = group_pods(replays, outlined, outdated)
    explanations = sort_template_faults_first(groups.explanations, subject.pods, outdated)
    groups = replace(groups, explanations=explanations)
    investigated = investigate_subject(subject, replays)
    workload = investigated.explanation()
    name = f"{subject.state.namespace}/{subject.state.name}".lstrip("/")
    asked = f"{subject.state.kind} {name}"
    rejected = rejected_pods(subject.pods, replays.snapshot)
    if question.with_fixes:
        preview = _preview(groups, OneObject(asked, workload, rejected), replays)
        if settled := preview.settled_before_fixes:
            question.on_settled(preview, settled)
        workload = investigated.explanation(investigated.search_fixes(replays))
        groups = explainer.with_fixes(groups, has_workload_fixes=bool(workload.fixes.items))
    return groups, OneObject(asked, workload, rejected)


class _Explainer(Record):
    """Explains the pods of one question, and later searches for their fixes."""

    replays: AllReplays
    question: WhyQuestion
    saved_investigations: dict[str, Investigation] = field(default_factory=dict)
    """By pod key, those that the search for fixes will need. Keeping all takes too much memory."""

    def outline_all(self, pods: Iterable[Pod]) -> list[OutlinedPod]:
        """Return the outline of each of the given pods that is Pending.

        A report shows only the *leader* of each group, the pod with the lowest key. So only the
        pods that may be leaders are also put into words.
        """
        pending = {pod.key: pod for pod in pods if pod.pending}
        lowest_key = min(pending, default="")  # This pod certainly leads its group.
        leader_keys: dict[object, str] = {}  # The lowest pod key in each group so far.

        def describe_pod(replay: Replay, pod: Pod) -> tuple[Outline, DescribedPod | None]:
            investigation = self._investigate(replay, pod)
            if self._wants_fixes and pod.key == lowest_key:
                self.saved_investigations[lowest_key] = investigation
            outline = outline_of(investigation)
            group = outline.grouping_key
            if group in leader_keys and leader_keys[group] < pod.key:
                return outline, None
            leader_keys[group] = pod.key
            with_nodes = self.question.with_nodes
            if self.question.for_short_screen and not (self.question.target or with_nodes):
                return outline, summarize(investigation, outline)
            return outline, describe(investigation, outline, with_nodes=with_nodes)

        # The simulations for fixes share one work limit, which other processes could not draw on.
        map_function = map_sequentially if self._wants_fixes else self.question.parallel_map
        results = map_pending(self.replays, pending.values(), describe_pod, map_function)

        # `map_pending` works on only one of several equal pods. A leader may thus have received the
        # result of a pod with a higher key, which has no words. Describe such pods now.
        pods_to_redo = []
        for leader, *_ in group_by_reasons(OutlinedPod(pod, *result) for pod, result in results):
            if leader.described is None:
                pods_to_redo.append(pending[leader.outline.pod_key])
        leader_keys.clear()
        redone = {pod.key: describe_pod(self.replays.for_pod(pod), pod) for pod in pods_to_redo}
        return [
            OutlinedPod(pod, *redone.get(outline.pod_key, (outline, described)))
            for pod, (outline, described) in results
        ]

    @property
    def _wants_fixes(self) -> bool:
        return self.question.with_fixes and self.question.target is not None

    def _investigate(self, replay: Replay, pod: Pod) -> Investigation:
        return investigate(replay.evidence(pod, with_remedies=self._wants_fixes, with_drift=False))

    def with_fixes(self, groups: PodGroups, *, has_workload_fixes: bool = False) -> PodGroups:
        """Add the fixes for each group of pods, or only for the first if no other is shown."""
        if not self._wants_fixes:
            return groups
        # A workload's own fixes are numbered after those of all its pods, so all must be known.
        only_shown = self.question.for_short_screen and not has_workload_fixes

        def search(explanation: Explanation) -> PodFixes:
            pod = self.replays.snapshot.all(Pod)[explanation.pod.key]
            replay = self.replays.for_pod(pod)
            investigation = self.saved_investigations.get(pod.key) or self._investigate(replay, pod)
            return replay.search_fixes(
                explanation, investigation, all_fixes=self.question.all_fixes, only_shown=only_shown
            )

        searched = groups.explanations[:1] if only_shown else groups.explanations
        return groups.with_fixes({each.pod.key: search(each) for each in searched})
