"""The `why` command's answer: the reasons why pods are Pending.

It covers one pod, the pods of one workload, or all Pending pods.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from kschedx.answers.grouping import grouped_report, grouping_key, groups_of
from kschedx.answers.limited import with_work_limit
from kschedx.answers.overview_notes import crash_rows, crashing_pods, held_node_rows, nodes_held_by
from kschedx.answers.replay import AllReplays, Explained, Replay, map_pending, pods_in
from kschedx.answers.resource_pods import ResourcePods, find_resource
from kschedx.answers.setup import Setup
from kschedx.answers.subjects import (
    OTHER_WORDS,
    effect_on_cron_job,
    faulty_workloads,
    find_other_subject,
    investigate_subject,
    require_namespace,
    subject_for,
    with_tested_fixes,
)
from kschedx.answers.targets import find_node, find_target, means_all_pods, scaled_target, with_kind
from kschedx.base.errors import KschedxError
from kschedx.base.parallel import ParallelMap, map_sequentially
from kschedx.base.record import Record, field, replace
from kschedx.base.words import (
    OnProgress,
    inflect,
    no_progress,
    noun_and_names,
)
from kschedx.diagnosis.explain.investigation import Investigation, investigate
from kschedx.diagnosis.explain.replay import replay_on_node
from kschedx.diagnosis.explain.reported.agreement import AgreementStatus
from kschedx.diagnosis.explain.reported.placement import rejected_pods
from kschedx.diagnosis.explain.situation import FITS_NO_NODE
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.optional import QUEUE_LABEL
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import EVERYTHING, Selector
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.workload import REVISION_LABEL, PodOwner
from kschedx.model.cluster.claims import claim_name
from kschedx.model.cluster.dead_nodes import DeadNodes
from kschedx.model.cluster.pod_workload import BARE_POD, top_workload
from kschedx.model.cluster.surroundings import Surroundings
from kschedx.model.cluster.workload import jobs_of
from kschedx.model.snapshot.bare_names import BARE_KINDS
from kschedx.model.snapshot.kinds import KUEUE
from kschedx.model.snapshot.other_objects import with_full_kind
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.explanation import (
    Explanation,
    complete_outline,
    explain,
    explain_briefly,
    outline_of,
    with_summary,
)
from kschedx.output.reports.settled import OnSettled, Settled, ignore_unfinished
from kschedx.output.reports.why import WhyReport, dead_node_rows

if TYPE_CHECKING:
    from kschedx.answers.admission import Admissions
    from kschedx.diagnosis.explain.kueue.owners import Queued

_UNKNOWN_RULES_NOTE: Final = (
    "a field that the input lacks, such as an affinity or a sidecar, may change the replay"
)

_ON_ANY_NODE: Final = ("image-not-pulled", "missing-configuration", "memory-limit-too-low")
"""The diagnoses that other pods of the same template get too, once they have a node."""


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
    """Whether the report is only for the short screen, which leaves out fixes and details."""
    spread: ParallelMap = map_sequentially
    """The function that computes the explanations of many pods, possibly in parallel."""
    on_settled: OnSettled[WhyReport] = ignore_unfinished
    """The function that gets the report on a named object before the search for fixes."""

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
    if (
        question.target
        and not question.node
        and means_all_pods(snapshot, question.target, question.namespace)
    ):
        question = replace(question, target=None)
    question = replace(question, target=_successor(question, snapshot, setup))
    if setup.read_metrics is not None:
        from kschedx.answers.live_use import with_use_near

        snapshot, setup = with_use_near(_asked_pods(question, snapshot, setup), snapshot, setup)
    replays = AllReplays(snapshot, setup, on_progress)
    if question.target is None:  # an overview is only shown when it is complete
        question = question.without_previews()
    report = _answer(question, replays)
    if not (question.with_fixes and report.is_overview) or snapshot.unknown:
        return report
    from kschedx.answers.overview_fixes import with_fixes

    def answer_for(target: str) -> WhyReport:
        # A row that stands for several workloads may show a later fix.
        part = replace(
            question.without_previews(), target=target, selector=EVERYTHING, for_short_screen=False
        )
        return _answer(part, replays)

    return with_fixes(report, replays, answer_for)


def _successor(question: WhyQuestion, snapshot: Snapshot, setup: Setup) -> str | None:
    """Return the target, or the workload of a named HPA or of a pod that the user has stopped."""
    if question.target is None:
        return None
    namespace, _, name = question.target.removeprefix("pod/").rpartition("/")
    for key, workload in setup.replaced.items():
        named = f"{namespace or question.namespace or workload.namespace}/{name}"
        if key == named and key not in snapshot.all(Pod):
            return f"{workload.kind.lower()}/{workload.namespace}/{workload.name}"
    return scaled_target(snapshot, question.target, question.namespace)


def _asked_pods(question: WhyQuestion, snapshot: Snapshot, setup: Setup) -> Sequence[Pod]:
    """Return the pods that may be explained. The answer itself reports an unknown target."""
    if question.target is None:
        pods = pods_in(snapshot, question.namespace)[1]
        return [pod for pod in pods if pod.pending and question.selector.matches(pod.labels)]
    with suppress(KschedxError):
        named = with_full_kind(question.target, snapshot)
        target = _find_target(snapshot, named, question.namespace, None)
        if isinstance(target, Pod):
            return [target]
        if isinstance(target, Namespace):
            return pods_in(snapshot, target.name)[1]
        if not isinstance(target, list):
            return subject_for(target, snapshot, setup.server).pods
    return []


def _answer(question: WhyQuestion, replays: AllReplays) -> WhyReport:
    return _completed(_why(question, replays), replays)


def _completed(report: WhyReport, replays: AllReplays) -> WhyReport:
    """Add the list of causes, and the doubts about the input."""
    snapshot = replays.snapshot
    if report.asked:
        from kschedx.answers.overview import with_overview

        report = with_overview(report, replays)
    notes = [*report.note_rows]
    notes += _unknown_rules(report, snapshot)
    notes += _unread_claims(report, snapshot)
    notes += (Row(Label.UNSURE, warning) for warning in snapshot.warnings)
    if any(each.was_replayed for each in report.explanations):
        notes += replays.setup.version_rows
    return replace(report, note_rows=tuple(notes), effects=replays.setup.effects)


def _unknown_rules(report: WhyReport, snapshot: Snapshot) -> Iterator[Row]:
    """Yield a note if pods were replayed without all their fields."""
    replayed = [e for e in report.explanations if e.was_replayed and e.placement is None]
    if replayed and snapshot.unknown_fields_in(Pod):
        is_confirmed = all(set(each.agreements) == {AgreementStatus.AGREES} for each in replayed)
        yield Row(Label.UNSURE, _UNKNOWN_RULES_NOTE, is_detail=is_confirmed)


def _unread_claims(report: WhyReport, snapshot: Snapshot) -> Iterator[Row]:
    """Yield a note if the answer is about all nodes, although a volume may allow only some."""
    featured = report.featured_explanation
    if (
        featured is None
        or featured.situation not in FITS_NO_NODE
        or featured.diagnosis.code == "kinds-not-read"
    ):
        return
    pod = snapshot.all(Pod)[featured.pod.key]
    names = filter(None, (claim_name(pod, volume) for volume in pod.spec.volumes))
    lost = [n for n in names if not snapshot.get(PersistentVolumeClaim, f"{pod.namespace}/{n}")]
    if lost and not snapshot.read(PersistentVolumeClaim, pod.namespace):
        claims = f"{noun_and_names('claim', lost)} {inflect(len(lost), 'was', 'were')}"
        yield Row(Label.UNSURE, f"its {claims} not read, and a volume may allow only some nodes")


def _why(question: WhyQuestion, replays: AllReplays) -> WhyReport:
    snapshot = replays.snapshot
    # Pasted text is often about one object, which the user then need not name.
    is_open_question = question.target is None and question.selector.empty
    if not (snapshot.unknown and is_open_question):
        return _why_target(question, replays)
    from kschedx.answers.excerpt_subject import only_subject, with_rest_of_excerpt

    namespace, pods = pods_in(snapshot, question.namespace)
    target = only_subject(pods, snapshot, namespace)
    report = _why_target(replace(question, target=target), replays)
    return with_rest_of_excerpt(report, target, namespace, replays.any_cluster)


def _why_target(question: WhyQuestion, replays: AllReplays) -> WhyReport:
    snapshot = replays.snapshot
    if question.target is None:
        return _why_pending(question, replays)
    admissions = admissions_of(replays)
    named = with_full_kind(question.target, snapshot)
    target = _find_target(snapshot, named, question.namespace, admissions)
    if isinstance(target, Namespace) and not target.metadata.deletion_timestamp:
        report = _why_pending(replace(question, target=None, namespace=target.name), replays)
        return replace(report, names_namespace=True)
    if isinstance(target, list):  # only Kueue knows it
        pods = [pod for each in target for pod in each.pods]
        explainer = _Explainer(replays, replace(question, for_short_screen=False))
        report = explainer.with_fixes(grouped_report(replays, explainer.explain_all(pods)))
        report = replace(report, asked=str(target[0].owner), names_queued=True)
        queued = target
    else:
        queued = admissions.of(_admitted(target, snapshot)) if admissions else []
        if queued:  # Kueue's part may lead the card, and renumbers the fixes
            question = replace(question.without_previews(), for_short_screen=False)
        report = _why_named(target, question, replays)
        if report.node is not None:  # the answer is about that node alone
            return report
        report = _with_surroundings(report, target, replays)
    if admissions is None or not queued:
        return report
    return admissions.add_answer(
        report,
        queued,
        with_fixes=question.with_fixes,
        all_fixes=question.all_fixes,
        pod=target if isinstance(target, Pod) else None,
    )


def _admitted(target: Object | ResourcePods, snapshot: Snapshot) -> Object | ResourcePods:
    """Return what Kueue admits for a target. Of a CronJob, the oldest Job has waited longest."""
    if isinstance(target, PodOwner) and target.runs_on_schedule:
        return next((job for job in jobs_of(target, snapshot) if not job.has_ended), target)
    return target


def _with_surroundings(
    report: WhyReport, target: Object | ResourcePods, replays: AllReplays
) -> WhyReport:
    """Add what the objects near the pod or workload report, and the answer has not quoted."""
    snapshot = replays.snapshot
    featured = report.featured_explanation
    items = [target.item(snapshot) if isinstance(target, ResourcePods) else target]
    nodes: set[str] = set()
    if featured:
        first = snapshot.all(Pod)[featured.pod.key]
        items.insert(0, first)
        nodes = {first.spec.node_name} if first.spec.node_name else set(featured.usable)

    # What the answer has said is not repeated.
    diagnoses = [each.diagnosis for each in (featured, report.workload) if each is not None]
    codes = {each.code for each in diagnoses}
    quoted = {statement.source for each in diagnoses for statement in each.statements}
    if featured and featured.scale_up:
        quoted.update(featured.scale_up.events_read)
    shown_leads = [lead for each in diagnoses for lead in each.leads if lead.rows]
    named = {link.key for lead in shown_leads for link in lead.chain}

    pods = [snapshot.all(Pod)[pod.key] for each in report.explanations for pod in each.pods]
    near = Surroundings(replays.any_cluster, items, nodes, quoted, codes, named, pods)
    # Other objects only distract from an answer that needs no further search.
    only_own = _is_solved(report) or not report.finding
    return replace(report, also_reported=near.reports(only_own=only_own))


def _is_solved(report: WhyReport) -> bool:
    """Return whether a simulation has shown that the first fix helps all pods."""
    fixes = (
        report.featured_explanation.fixes if report.featured_explanation else report.creation_fixes
    )
    if not fixes or not fixes.items:
        return False
    return fixes.items[0].replayed and fixes.items[0].complete


def admissions_of(replays: AllReplays) -> Admissions | None:
    """Return the explainer of Kueue's admission; None if the snapshot shows no sign of Kueue."""
    snapshot = replays.snapshot
    queued = (QUEUE_LABEL in job.metadata.labels for job in snapshot.all(Job).values())
    if not any(snapshot.all(kind.type_if_loaded) for kind in KUEUE) and not any(queued):
        return None
    from kschedx.answers.admission import Admissions

    return Admissions(replays)


def _find_target(
    snapshot: Snapshot, target: str, namespace: str | None, admissions: Admissions | None
) -> Object | ResourcePods | list[Queued]:
    """Find a pod or any object with pods, or what only Kueue knows: a Workload, or its owner."""
    target = with_kind(snapshot, target, namespace, BARE_KINDS)
    try:
        return (
            find_other_subject(snapshot, target, namespace)
            or find_resource(snapshot, target, namespace)
            or find_target(snapshot, target, namespace, OTHER_WORDS)
        )
    except KschedxError:
        if admissions and (queued := admissions.named(target, namespace)):
            return queued
        _, *names = target.split("/")
        require_namespace(snapshot, names[0] if len(names) > 1 else namespace)
        raise


def _why_named(
    target: Object | ResourcePods, question: WhyQuestion, replays: AllReplays
) -> WhyReport:
    snapshot = replays.snapshot
    if question.node is None:
        if isinstance(target, Pod):
            return _why_pod(target, question, replays)
        return _why_workload(target, question, replays)
    node = find_node(snapshot, question.node)
    if not isinstance(target, Pod):
        report = _why_workload(target, question.without_previews(), replays)
        if report.featured_explanation is None:
            return report
        target = snapshot.all(Pod)[report.featured_explanation.pod.key]
    replay = replays.of(target)
    report = grouped_report(
        replays, [(target, replay.explain(target, with_nodes=question.with_nodes))]
    )
    view = replay.cluster.nodes[node.name]
    return replace(report, node=replay_on_node(target, view, replay.cluster, replay.scheduler))


def _why_pod(pod: Pod, question: WhyQuestion, replays: AllReplays) -> WhyReport:
    replay = replays.of(pod)
    with_nodes = question.with_nodes
    evidence = replay.evidence(pod, with_nodes=with_nodes, with_remedies=question.with_fixes)
    found = investigate(evidence)

    def report_with(explanation: Explanation) -> WhyReport:
        return grouped_report(replays, [(pod, Explained(evidence.as_replayed, explanation))])

    brief = _with_siblings(report_with(explain_briefly(found)), pod, replays)
    question.on_settled(brief, Settled.VERDICT)  # the rows have to simulate waiting
    report = replace(
        report_with(explain(found, with_nodes=with_nodes)),
        on_cron_job=effect_on_cron_job(pod, replays),
        alike_count=brief.alike_count,
        stands_for_workload=brief.stands_for_workload,
    )
    if not question.with_fixes:
        return report
    question.on_settled(_completed(report, replays), Settled.OUTLOOK)
    return _Explainer(replays, question, {pod.key: found}).with_fixes(report)


def _with_siblings(report: WhyReport, pod: Pod, replays: AllReplays) -> WhyReport:
    """Add how many Pending pods of the pod's workload the scheduler treats like it."""
    snapshot = replays.snapshot
    replay = replays.of(pod)
    waiting = replay.cluster.waiting
    owner = top_workload(pod, snapshot)
    (explanation,) = report.explanations
    if owner.kind == BARE_POD or pod.key not in waiting or explanation.winners:
        return report
    pending = (p for p in snapshot.all(Pod).values() if p.namespace == pod.namespace and p.pending)
    keys = [other.key for other in pending if top_workload(other, snapshot) == owner]
    shape_of = replay.scheduler.equivalence_key
    shape = shape_of(waiting[pod.key])
    alike = sum(key in waiting and shape_of(waiting[key]) == shape for key in keys)
    # The executors of Spark belong to a pod, and a manifest's pod is not Pending yet.
    has_workload = owner.kind != Pod.kind_name and bool(pod.metadata.uid)
    stands_for_all = has_workload and alike == len(keys) and not snapshot.lacks_pods
    return replace(report, alike_count=alike, stands_for_workload=stands_for_all)


def _why_pending(question: WhyQuestion, replays: AllReplays) -> WhyReport:
    """Explain all Pending pods that the question's namespace and selector match."""
    snapshot = replays.snapshot
    require_namespace(snapshot, question.namespace)
    namespace, pods = pods_in(snapshot, question.namespace)
    pods = [pod for pod in pods if question.selector.matches(pod.labels)]
    report = grouped_report(replays, _Explainer(replays, question).explain_all(pods))
    asked = "all namespaces" if namespace is None else f"namespace {namespace}"
    if admissions := admissions_of(replays):
        report = admissions.add_overview(report, admissions.waiting(namespace, question.selector))
    faulty = list(faulty_workloads(replays, namespace, question.selector))
    is_empty = not (pods or report.admissions or faulty)
    notes: tuple[Row, ...] = ()
    if is_empty:  # the empty answer could be mistaken for a healthy cluster
        which = "" if question.selector.empty else " with these labels"
        where = "" if namespace is None else f" in {asked}"
        notes += (Row(Label.FOUND, f"no pods{which} were found{where}"),)
    if Node.__name__ in snapshot.unread:
        notes += report.note_rows
    stored = snapshot.get(Namespace, namespace or "")
    if stored is not None and stored.metadata.deletion_timestamp:
        text = f"{asked} is being deleted: to see what holds it, ask about ns/{namespace}"
        notes += (Row(Label.FOUND, text),)
    has_others = bool(report.explanations or report.admissions or faulty)
    if dead := DeadNodes.among(pods, snapshot):
        listed = {f"{each.kind} {each.namespace}/{each.name}" for each in faulty}
        is_said = bool(dead.waiting) and listed.issuperset(dead.waiting)
        notes += tuple(dead_node_rows(dead, has_others=has_others, is_said=is_said))
    crashes = dict(crashing_pods(pods, replays))
    notes += tuple(crash_rows(crashes, has_others=has_others))
    held = nodes_held_by(pods, snapshot)
    notes += tuple(held_node_rows(held, has_others=has_others))
    return replace(
        report,
        asked=asked,
        dead_nodes=dead,
        crashing=tuple(crashes),
        held_nodes=held,
        all_namespaces=namespace is None,
        note_rows=notes,
        is_empty=is_empty,
        lacks_pods=snapshot.lacks_pods,
        lacking=tuple(each for each in faulty if each.missing),
        stuck=tuple(each for each in faulty if not each.missing),
        rejected=rejected_pods(pods, snapshot),
    )


def _why_workload(
    item: Object | ResourcePods, question: WhyQuestion, replays: AllReplays
) -> WhyReport:
    subject = subject_for(item, replays.snapshot, replays.setup.server)
    explainer = _Explainer(replays, question)
    report = grouped_report(replays, explainer.explain_all(subject.pods))
    workload, found = investigate_subject(subject, replays)
    state = subject.state
    name = f"{state.namespace}/{state.name}".lstrip("/")
    report = replace(
        report,
        explanations=_template_faults_first(report.explanations, subject.pods),
        rejected=rejected_pods(subject.pods, replays.snapshot),
        asked=f"{state.kind} {name}",
        workload=workload,
    )
    if not question.with_fixes:
        return report
    unfinished = _completed(report, replays)
    if settled := unfinished.settled_before_fixes:
        question.on_settled(unfinished, settled)
    if found is not None:
        report = replace(report, workload=with_tested_fixes(workload, found, replays))
    return explainer.with_fixes(report)


class _Explainer(Record):
    """Explains the pods of one question, and later searches for their fixes."""

    replays: AllReplays
    question: WhyQuestion
    kept: dict[str, Investigation] = field(default_factory=dict)
    """The investigations that a search for fixes will need. They are too large to keep all."""

    def explain_all(self, pods: Iterable[Pod]) -> list[tuple[Pod, Explained]]:
        """Return (pod, explanation) for each of the given pods that is Pending.

        A report shows only the first pod of each group, so an outline does for the others.
        """
        pending = {pod.key: pod for pod in pods if pod.pending}
        first = min(pending, default="")  # it leads its group
        leaders: dict[object, str] = {}  # the first pod of each group so far

        def work(replay: Replay, pod: Pod) -> Explained:
            found = self._investigate(replay, pod)
            if self._wants_fixes and pod.key == first:
                self.kept[first] = found
            outline = outline_of(found)
            replayed = found.evidence.as_replayed
            group = grouping_key(outline)
            if group in leaders and leaders[group] < pod.key:
                # An earlier pod of its group is shown in its place.
                return Explained(replayed, outline, is_outline=True)
            leaders[group] = pod.key
            with_nodes = self.question.with_nodes
            if self.question.for_short_screen and not (self.question.target or with_nodes):
                return Explained(replayed, with_summary(outline, found, with_rows=False))
            return Explained(replayed, complete_outline(outline, found, with_nodes=with_nodes))

        # Simulations share the work limit, which other processes could not draw on.
        spread = map_sequentially if self._wants_fixes else self.question.spread
        explained = map_pending(self.replays, pending.values(), work, spread)
        # A pod that shares the result of a later one may still come first in its group.
        leading = (members[0][1] for members in groups_of(explained))
        again = [pending[each.explanation.pod.key] for each in leading if each.is_outline]
        leaders.clear()
        whole = {pod.key: work(self.replays.of(pod), pod) for pod in again}
        return [(pod, whole.get(each.explanation.pod.key, each)) for pod, each in explained]

    @property
    def _wants_fixes(self) -> bool:
        return self.question.with_fixes and self.question.target is not None

    def _investigate(self, replay: Replay, pod: Pod) -> Investigation:
        options = {"with_nodes": self.question.with_nodes, "with_remedies": self._wants_fixes}
        return investigate(replay.evidence(pod, **options, with_drift=False))

    def with_fixes(self, report: WhyReport) -> WhyReport:
        """Add the fixes for each group of pods. The short screen has only those of the first."""
        if not self._wants_fixes:
            return report
        # The numbers of a workload's own fixes follow those of all its pods.
        has_more = report.workload is not None and bool(report.workload.fixes.items)
        only_shown = self.question.for_short_screen and not has_more

        def search(explanation: Explanation) -> Explanation:
            if only_shown and explanation is not report.featured_explanation:
                return explanation
            pod = self.replays.snapshot.all(Pod)[explanation.pod.key]
            replay = self.replays.of(pod)
            found = self.kept.get(pod.key) or self._investigate(replay, pod)
            return replay.with_fixes(
                explanation, found, all_fixes=self.question.all_fixes, only_shown=only_shown
            )

        return replace(report, explanations=tuple(map(search, report.explanations)))


def _template_faults_first(
    explanations: Sequence[Explanation], pods: Sequence[Pod]
) -> tuple[Explanation, ...]:
    """Put first why a pod cannot start, unless a pod of its revision is Ready.

    A node cannot help a pod that would not start.
    """
    working = {_revision(pod) for pod in pods if pod.ready}
    broken = {pod.key for pod in pods if _revision(pod) not in working}

    def is_in_template(each: Explanation) -> bool:
        return each.diagnosis.code in _ON_ANY_NODE and each.pod.key in broken

    return tuple(sorted(explanations, key=is_in_template, reverse=True))


def _revision(pod: Pod) -> tuple[str, str]:
    owner = pod.metadata.controller
    return owner.name if owner else "", pod.labels.get(REVISION_LABEL, "")
