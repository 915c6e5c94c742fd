"""Builds the details of `kschedx why`, which --details, --nodes and --node add to its card.

The card names one main reason why a pod is Pending. The details show every cause on every node,
what the cluster's own scheduler reported, and what the autoscaler would do. A "blocker" is one
cause, such as a taint, together with all nodes that it rules out. The parameter `proof` is the JSON
Pointer to the explanation that a function describes, such as "/explanations/0".
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_names
from kschedx.diagnosis.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.reported.recorded import RecordedMessage
from kschedx.diagnosis.topic import Topic
from kschedx.model.api.quantity import show_amount
from kschedx.model.cluster.wording.statements import Origin
from kschedx.output.reports.admission import AdmissionExplanation
from kschedx.output.reports.cards.card import (
    Drawing,
    Line,
    OtherCause,
    OtherCauses,
    Paragraphs,
    Picture,
    Section,
    Table,
    Tone,
    bullets,
    labelled,
    section,
)
from kschedx.output.reports.cards.why import (
    MAX_ALSO_REPORTED,
    AnyExplanation,
    other_cards,
    workload_fixes,
)
from kschedx.output.reports.explanation import ExplainedWorkload, Explanation
from kschedx.output.reports.node_results import PodOnNode, RuleResult
from kschedx.output.reports.why import WhyReport, workload_details

_MAX_BLOCKER_SENTENCES: Final = 6
_MAX_SCALE_UP_LINES: Final = 12
_RULE_TONES: Final = frozendict() | {
    RuleResult.PASSES: Tone.RIGHT,
    RuleResult.REJECTS: Tone.WRONG,
    RuleResult.NOT_CHECKED: Tone.WAITS,
    RuleResult.NOT_NEEDED: Tone.QUIET,
}
_TOPICS_OF_ROWS: Final = (Topic.DETAILS, Topic.PREEMPTION, Topic.LEAD)
"""The topics that an AI agent gets with the card's rows, where they have more exact proofs."""


def why_details(report: WhyReport) -> Iterator[Section]:
    """Yield the details of the main cause, and a card for each other cause."""
    if to_do := workload_fixes(report):
        yield section(to_do)
    also_reported = report.also_reported
    other_reports = (*also_reported.items[MAX_ALSO_REPORTED:], *also_reported.earlier)
    yield section(bullets(item.text for item in other_reports), heading="Other reports")
    proofs = {id(item): f"/explanations/{index}" for index, item in enumerate(report.explanations)}
    named = report.workload_in_verdict
    if report.node is not None:
        yield from asked_node_details(report)
    else:
        for subject in (report.admission, report.featured_explanation, report.shown_workload):
            if subject is not None:
                yield from explanation_details(subject, proofs.get(id(subject), ""), named)
    causes = []
    for card, subject in other_cards(report):
        details = explanation_details(subject, proofs.get(id(subject), ""), named)
        pods = [pod.key for pod in subject.pods] if isinstance(subject, Explanation) else []
        causes.append(OtherCause(card.with_details(details), pods))
    yield section(OtherCauses(causes), name="In detail")


def asked_node_details(report: WhyReport) -> Iterator[Section]:
    """Yield the results on one node for --node, or on every node for --nodes."""
    featured = report.featured_explanation
    if report.node is not None:
        if featured is not None:
            yield _placement_section(featured, "/explanations/0")
        yield from one_node_details(report.node)
    elif featured is not None and featured.nodes:
        yield section(Drawing(Picture.MATRIX, featured), name="Node by node")
    elif featured is not None:
        yield from _causes_after_fix(featured)


def explanation_details(subject: AnyExplanation, proof: str, named: str = "") -> Iterator[Section]:
    """Yield what a card leaves out about a job that waits for Kueue, a workload, or a pod.

    `named` is the workload that the answer's verdict names, which is not repeated.
    """
    if isinstance(subject, AdmissionExplanation):
        yield section(labelled(subject.detail_paragraphs), name="Kueue")
    elif isinstance(subject, ExplainedWorkload):
        yield section(labelled(workload_details(subject)), name=f"{subject.kind} {subject.name}")
    else:
        yield from _pod_details(subject, proof, named)


def _pod_details(pod: Explanation, proof: str, named: str) -> Iterator[Section]:
    if pod.funnel:
        yield Section(
            name=format_count(pod.node_count, "node"),
            blocks=[Drawing(Picture.FUNNEL, pod)],
            is_page_only=not _funnel_adds_names(pod),
        )
    if pod.closest is not None:
        yield section(Drawing(Picture.CLOSEST_NODE, pod), name="Closest node")
    name = inflect(len(pod.pods), "The pod", "The pods")
    yield section(Paragraphs(list(_opening_lines(pod, proof, named))), name=name)
    yield _placement_section(pod, proof)
    if pod.recorded is not None:
        yield _recorded_section(pod.recorded, _status_of(pod), f"{proof}/recorded")
    yield from _cause_sections(pod, proof, _paragraph_lines(pod, proof))
    # For a pod that the scheduler skips, such as a gated one, show what a try would find.
    if (if_tried := pod.otherwise) is not None:
        proof = f"{proof}/otherwise"
        reason = if_tried.diagnosis.reason
        yield Section(
            heading=f"If it were tried: {reason}",
            sentences=[Line(reason, "if-it-were-tried", proof), *_rejection_lines(if_tried, proof)],
            blocks=list(_cause_sections(if_tried, proof, labelled(if_tried.detail_paragraphs()))),
        )


def _funnel_adds_names(pod: Explanation) -> bool:
    """Return whether the funnel would show node names that a terminal's table of causes omits.

    This happens when a row of that table sums up several nodes, and names only the node that comes
    closest to fitting the pod.
    """
    # A cause without `details` has no line for each node. With `winners`, the pod fits a node.
    has_summary_row = any(not cause.details and len(cause.nodes) > 1 for cause in pod.blockers)
    return has_summary_row and not pod.winners


def _opening_lines(pod: Explanation, proof: str, named: str) -> Iterator[Line]:
    if len(pod.pods) > 1:
        yield Line(join_names([other.key for other in pod.pods]), label="Pods")
    if pod.pod.owner and pod.workloads != (named,):
        yield Line(join_names(pod.workloads), label="Workload")
    yield from _rejection_lines(pod, proof)
    if pod.winners:
        yield Line(join_names(pod.winners, "or"), label="Best node")


def _rejection_lines(pod: Explanation, proof: str) -> Iterator[Line]:
    """Yield the causes that reject the pod before any node is checked."""
    for index, cause in enumerate(pod.rejection):
        yield Line(cause.message, cause.code, f"{proof}/rejection/{index}", "Rejected")


def _status_of(pod: Explanation) -> Origin:
    """Return the place from which the kubelet's and the scheduler's own words are quoted."""
    return Origin("Pod", pod.pod.namespace, pod.pod.name, "status")


def _placement_section(pod: Explanation, proof: str) -> Section:
    """Return the section on the pod's assigned or nominated node."""
    lines = []
    for topic, text in pod.placement_paragraphs():
        source = _status_of(pod) if topic is Topic.KUBELET else None
        lines.append(Line(text, topic.code, proof, topic, source=source))
    return section(Paragraphs(lines), name="Its node")


def _recorded_section(recorded: RecordedMessage, source: Origin, proof: str) -> Section:
    """Return the message of the cluster's own scheduler, with one row for each reason."""
    rows, sentences = [], []
    for index, reason in enumerate(recorded.reasons):
        rows.append((str(reason.nodes or ""), reason.message, reason.look_at))
        subject = format_count(reason.nodes, "node") if reason.nodes else "the pod"
        text = f"{subject}: {reason.message}"
        sentences.append(Line(text, "recorded-message", f"{proof}/reasons/{index}", source=source))
    columns = ["nodes", "reason", "look at"]
    table = Table(rows, columns=columns, numbers=["nodes"], fold_prefix="look at ")
    blocks = (table, labelled(recorded.paragraphs()))
    return Section(heading=recorded.title, blocks=blocks, sentences=sentences)


def _paragraph_lines(pod: Explanation, proof: str) -> Paragraphs:
    lines = []
    for topic, text in pod.detail_paragraphs():
        line = Line(text, topic.code, proof, topic, is_fallback=topic is Topic.NOT_REPLAYED)
        lines.append(replace(line, code=None) if topic in _TOPICS_OF_ROWS else line)
    return Paragraphs(lines)


def _cause_sections(pod: Explanation, proof: str, paragraphs: Paragraphs) -> Iterator[Section]:
    """Yield why nodes reject the pod, the further `paragraphs`, and the autoscaler's reaction."""
    if pod.nodes or pod.blockers:
        sentences = list(_blocker_sentences(pod, proof))
        matrix = Drawing(Picture.MATRIX, pod)
        yield Section(name="Node by node", blocks=[matrix], sentences=sentences)
    yield section(paragraphs, name="Explanation")
    yield from _causes_after_fix(pod)
    if pod.scale_up is not None:
        yield _autoscaler_section(pod.scale_up)


def _blocker_sentences(pod: Explanation, proof: str) -> Iterator[Line]:
    for index, blocker in enumerate(pod.blockers[:_MAX_BLOCKER_SENTENCES]):
        nodes = f"{len(blocker.nodes)} of {format_count(pod.node_count, 'node')}"
        # `checked` is false if kschedx could not check the rule behind the cause on any node.
        verb = "rules out" if blocker.checked else "may rule out"
        text = f"This {verb} {nodes} (closest: {blocker.nearest}): {blocker.subject}"
        yield Line(text, blocker.cause.code, f"{proof}/blockers/{index}")
    if omitted := pod.blockers[_MAX_BLOCKER_SENTENCES:]:
        yield Line(format_count(len(omitted), "more cause"), "more-causes", f"{proof}/blockers")


def _causes_after_fix(pod: Explanation) -> Iterator[Section]:
    """Yield the expected result on the nodes once a cause such as an unbound claim is gone.

    Such a cause rejects the pod before any node is checked.
    """
    after_fix = pod.also_blocked
    if after_fix is not None and (after_fix.nodes or after_fix.blockers):
        subject = "Node by node" if after_fix.nodes else "Other causes"
        yield section(
            Drawing(Picture.MATRIX, after_fix),
            heading=f"{subject}, {after_fix.condition}:",
            name=f"Node by node, {after_fix.condition}",
        )


def _autoscaler_section(scale_up: ScaleUpReport) -> Section:
    """Return whether the autoscaler adds a node, and why it cannot use each node group."""
    rows = [(group.name, group.reason, group.remedy) for group in scale_up.answers]
    columns = [scale_up.group_noun, "why not", "what would help"]
    blocks = (
        labelled([("Autoscaler", scale_up.message)]),
        Table(rows, columns=columns, fold_prefix="would help: ", is_last_optional=True),
        Paragraphs([Line(note, tone=Tone.QUIET) for note in scale_up.notes]),
    )
    return Section(name="Autoscaler", blocks=blocks, max_lines=_MAX_SCALE_UP_LINES)


def one_node_details(node: PodOnNode) -> Iterator[Section]:
    """Yield the pod's requests, the node's free resources, and the result of each plugin."""
    room_rows = []
    for room in node.room:
        amounts = [show_amount(room.resource, n) for n in (room.need, room.free, room.allocatable)]
        short_by = show_amount(room.resource, room.short_by) if room.short_by else "-"
        room_rows.append((room.resource, *amounts, short_by))
    rule_rows = []
    sentences = [Line(node.message, "one-node", "/node")]
    for index, rule in enumerate(node.rules):
        result = Line(rule.result.value.replace("-", " "), tone=_RULE_TONES[rule.result])
        causes = bullets(cause.message for cause in rule.causes)
        rule_rows.append((rule.plugin or "Scheduler", result, causes))
        for cause in rule.causes:
            text = f"The rule {rule.plugin} finds this on the node: {cause.message}"
            sentences.append(Line(text, cause.code, f"/node/rules/{index}"))
    columns = ["resource", "needs", "free", "of", "short by"]
    lines = [Line(text, topic.code, "/node", topic) for topic, text in node.paragraphs()]
    blocks = [
        section(Table(room_rows, columns=columns, numbers=columns[1:])),
        section(Table(rule_rows, columns=["rule", "result", "why"])),
        section(Paragraphs(lines)),
    ]
    tone = Tone.RIGHT if node.fits else Tone.WRONG
    if node.error:  # the scheduler itself fails, so that no rule is checked
        tone = Tone.WAITS
    yield Section(heading=node.message, tone=tone, blocks=blocks, sentences=sentences)
