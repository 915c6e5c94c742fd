"""Renders the report of `kschedx why` as an HTML page.

The page begins with the main "card", which is the short answer that a terminal shows. The evidence
follows, such as a table of the causes on each node. If pods wait for several causes, the main card
only lists some of them, and each of those gets a card of its own at the end. The parameter `level`
is the HTML level of a section's heading, such as 2 for <h2>.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.words import format_count, join_few_names
from kschedx.diagnosis.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.reported.recorded import RecordedMessage
from kschedx.model.api.quantity import show_amount
from kschedx.output.render import why_tones
from kschedx.output.render.html.card import render_card, render_what_to_do
from kschedx.output.render.html.markup import Markup, concatenate, tag
from kschedx.output.render.html.matrix import render_node_matrix
from kschedx.output.render.html.page import (
    bullets,
    name_list,
    page,
    paragraphs,
    render_omitted_count,
    section,
    table,
)
from kschedx.output.render.html.usage import usage_section
from kschedx.output.reports.admission import AdmissionExplanation
from kschedx.output.reports.cards.card import Card
from kschedx.output.reports.cards.why import (
    MAX_ALSO_REPORTED,
    AnyExplanation,
    other_cards,
    why_card,
    workload_fixes,
)
from kschedx.output.reports.explanation import ExplainedWorkload, Explanation
from kschedx.output.reports.node_results import PodOnNode
from kschedx.output.reports.why import WhyReport, workload_details

_MAX_NODE_NAMES: Final = 6_000
"""Maximum number of node names on one page. It is divided among the explanations on the page."""
_ROWS_PER_EXPLANATION: Final = 8
"""Estimated number of rows in one explanation's table of nodes, among which its names divide."""
_MAX_CARDS: Final = 60
"""Maximum number of causes that get a card of their own below the main one."""
_MAX_POD_NAMES: Final = 50


def render_why(report: WhyReport, source: str) -> str:
    """Render the main card with its evidence, and then a card for each other cause.

    `source` names the input for the footer, such as "context prod".
    """
    # An overview with a single cause is replaced by the full answer for that cause.
    report = report.report_to_show
    others = list(other_cards(report))
    explanation_count = min(len(report.shown_explanations), _MAX_CARDS)
    max_names = (
        _MAX_NODE_NAMES // (_ROWS_PER_EXPLANATION * explanation_count)
        if explanation_count > 1
        else _MAX_NODE_NAMES
    )
    if report.node is not None:  # the user has asked about one node, with --node
        explanation = report.featured_explanation
        details = [
            _placement_section(explanation, level=2) if explanation else "",
            _one_node_section(report.node),
        ]
    else:
        # The main card may be about Kueue's admission, about a pod, and about its workload.
        subjects = (report.admission, report.featured_explanation, report.shown_workload)
        details = [
            _details(subject, max_names, level=2) for subject in subjects if subject is not None
        ]
    to_do = workload_fixes(report)
    # These are messages of nearby objects. The main card has the first `MAX_ALSO_REPORTED` of them.
    also_reported = report.also_reported
    other_reports = (*also_reported.items[MAX_ALSO_REPORTED:], *also_reported.earlier)
    cards = (_other_card(card, subject, max_names) for card, subject in others[:_MAX_CARDS])
    return page(
        why_card(report),
        tag("section", render_what_to_do(to_do, level=2)) if to_do else "",
        *details,
        section("Other reports", bullets(item.text for item in other_reports)),
        section("In detail", *cards, render_omitted_count(len(others[_MAX_CARDS:]), "cause")),
        source=source,
    )


def _other_card(card: Card, subject: AnyExplanation, max_names: int) -> Markup:
    """Render the card of a further cause, with the pods that share it and collapsed evidence."""
    pods = [pod.key for pod in subject.pods] if isinstance(subject, Explanation) else []
    pod_list = Markup()
    if len(pods) > 1:
        pod_names = name_list(pods, f"{len(pods)} pods", _MAX_POD_NAMES)
        pod_list = tag("div", "This holds for ", pod_names, class_="pods")
    details = _details(subject, max_names, level=4)
    collapsed = tag("details", tag("summary", "Nodes and messages"), details) if details else ""
    return tag("div", render_card(card, level=3), pod_list, collapsed, class_="cause")


def _details(subject: AnyExplanation, max_names: int, *, level: int) -> Markup:
    """Render the evidence that a card leaves out about a pod, a workload or Kueue's admission.

    `max_names` limits the node names in each row of a table.
    """
    if isinstance(subject, AdmissionExplanation):
        return section("Kueue", paragraphs(subject.detail_paragraphs), level=level)
    if isinstance(subject, ExplainedWorkload):
        heading = f"{subject.kind} {subject.name}"
        return section(heading, paragraphs(workload_details(subject)), level=level)
    parts: list[str] = [
        _placement_section(subject, level=level),
        _nodes_by_reason_section(subject, level=level),
    ]
    if subject.recorded is not None:
        parts.append(_recorded_message_section(subject.recorded, level))
    parts += _cause_sections(subject, max_names, level=level)
    # For a pod that the scheduler skips, such as a gated one, this is the result if it were tried.
    if (if_tried := subject.otherwise) is not None:
        heading = f"If it were tried: {if_tried.diagnosis.reason}"
        parts.append(
            section(heading, *_cause_sections(if_tried, max_names, level=level + 1), level=level)
        )
    return concatenate(parts)


def _placement_section(explanation: Explanation, *, level: int) -> Markup:
    """Render the section on the pod's assigned or nominated node; nothing if it has neither."""
    return section("Its node", paragraphs(explanation.placement_paragraphs()), level=level)


def _nodes_by_reason_section(explanation: Explanation, *, level: int) -> Markup:
    """Render a table of the nodes by reason for rejecting the pod, if there are several reasons."""
    if len(explanation.funnel) <= 1:
        return Markup()
    rows = [
        (f"{len(row.nodes)} {row.message}", row.nodes_text or join_few_names(row.nodes))
        for row in explanation.funnel
    ]
    heading = format_count(explanation.node_count, "node")
    return section(heading, table(heading, ["nodes", "names"], rows), level=level)


def _cause_sections(explanation: Explanation, max_names: int, *, level: int) -> Iterator[str]:
    """Yield the sections on each node's causes, on usage, on the autoscaler and on details."""
    yield section("Node by node", render_node_matrix(explanation, max_names=max_names), level=level)
    yield usage_section(explanation, level=level)
    # A problem such as an unbound claim rejects the pod before any node is checked. This is what
    # would block the pod once that problem is fixed.
    also_blocked = explanation.also_blocked
    if also_blocked is not None and also_blocked.blockers:
        heading = f"Node by node, {also_blocked.condition}"
        yield section(heading, render_node_matrix(also_blocked, max_names=max_names), level=level)
        yield usage_section(also_blocked, level=level)
    if explanation.scale_up is not None:
        yield _autoscaler_section(explanation.scale_up, level)
    yield section("Explanation", paragraphs(explanation.detail_paragraphs()), level=level)


def _recorded_message_section(recorded: RecordedMessage, level: int) -> Markup:
    """Render the message of the cluster's own scheduler, with one row for each reason."""
    rows = [
        (reason.message, str(reason.nodes or ""), reason.look_at) for reason in recorded.reasons
    ]
    columns = ["reason", "nodes", "look at"]
    return section(
        recorded.title,
        table(recorded.title, columns, rows, numbers=["nodes"]),
        paragraphs(recorded.paragraphs()),
        level=level,
    )


def _autoscaler_section(scale_up: ScaleUpReport, level: int) -> Markup:
    """Render whether the autoscaler would add a node, or why it cannot use each node group."""
    rows = [(group.name, group.reason, group.remedy) for group in scale_up.answers]
    columns = [scale_up.group_noun, "why not", "what would help"]
    return section(
        "Autoscaler",
        tag("p", scale_up.message),
        table("Autoscaler", columns, rows),
        *(tag("p", note, class_="quiet") for note in scale_up.notes),
        level=level,
    )


def _one_node_section(node: PodOnNode) -> Markup:
    """Render the pod's requests, the node's free resources, and the result of each plugin."""
    amount_columns = ["needs", "free", "of", "short by"]
    room_rows = []
    for room in node.room:
        amounts = [show_amount(room.resource, n) for n in (room.need, room.free, room.allocatable)]
        short_by = show_amount(room.resource, room.short_by) if room.short_by else "-"
        room_rows.append((room.resource, *amounts, short_by))
    rule_rows = [
        (
            rule.plugin or "Scheduler",
            tag(
                "span",
                rule.result.value.replace("-", " "),
                class_=why_tones.BY_RULE_RESULT[rule.result],
            ),
            "; ".join(cause.message for cause in rule.causes),
        )
        for rule in node.rules
    ]
    return section(
        node.message,
        table("Room", ["resource", *amount_columns], room_rows, numbers=amount_columns),
        table("Rules", ["rule", "result", "why"], rule_rows),
        paragraphs(node.paragraphs()),
    )
