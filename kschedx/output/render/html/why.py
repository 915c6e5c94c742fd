"""Renders a WhyReport as HTML."""

from collections.abc import Iterator
from typing import Final

from kschedx.base.words import format_count, join_few_names
from kschedx.diagnosis.explain.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.explain.rejections.node_report import PodOnNode
from kschedx.diagnosis.explain.reported.recorded import RecordedMessage
from kschedx.model.api.quantity import show
from kschedx.output.render import why_tones
from kschedx.output.render.html.card import render_card, render_what_to_do
from kschedx.output.render.html.markup import Markup, concatenate, tag
from kschedx.output.render.html.matrix import matrix
from kschedx.output.render.html.page import (
    bullets,
    names,
    page,
    paragraphs,
    render_remainder,
    section,
    table,
)
from kschedx.output.render.html.usage import usage_section
from kschedx.output.reports.admission import AdmissionExplanation
from kschedx.output.reports.cards.card import Card
from kschedx.output.reports.cards.why import (
    MAX_REPORTS,
    Explained,
    other_cards,
    why_card,
    workload_fixes,
)
from kschedx.output.reports.explanation import ExplainedWorkload, Explanation
from kschedx.output.reports.why import WhyReport, workload_details

_MAX_NAMES: Final = 6_000
"""Maximum number of node names on one page, which its groups of pods share."""
_ROWS: Final = 8
"""Estimated number of table rows for one group of pods, which share its node names."""
_MAX_CARDS: Final = 60
"""Maximum number of causes that get a card of their own below the main one."""
_MAX_POD_NAMES: Final = 50


def render_why(report: WhyReport, source: str) -> str:
    """Render the card and its nodes, and then a card for each cause that it only lists."""
    report = report.for_people
    others = list(other_cards(report))
    groups = min(len(report.shown), _MAX_CARDS)
    max_names = _MAX_NAMES // (_ROWS * groups) if groups > 1 else _MAX_NAMES
    main = (report.admission, report.featured_explanation, report.shown_workload)
    if report.node is not None:
        details = [
            _place(report.featured_explanation, level=2) if report.featured_explanation else "",
            _node(report.node),
        ]
    else:
        details = [_details(about, max_names, level=2) for about in main if about is not None]
    to_do = workload_fixes(report)
    also = report.also_reported
    reports = (each.text for each in (*also.items[MAX_REPORTS:], *also.earlier))
    cards = (_other_card(card, about, max_names) for card, about in others[:_MAX_CARDS])
    return page(
        why_card(report),
        tag("section", render_what_to_do(to_do, level=2)) if to_do else "",
        *details,
        section("Other reports", bullets(reports)),
        section("In detail", *cards, render_remainder(len(others[_MAX_CARDS:]), "cause")),
        source=source,
    )


def _other_card(card: Card, about: Explained, max_names: int) -> Markup:
    """Render the card of one cause in a list, with the pods that share it and collapsed details."""
    pods = [pod.key for pod in about.pods] if isinstance(about, Explanation) else []
    listed = names(pods, f"{len(pods)} pods", _MAX_POD_NAMES)
    shared = tag("div", "This holds for ", listed, class_="pods") if pods[1:] else ""
    details = _details(about, max_names, level=4)
    collapsed = tag("details", tag("summary", "Nodes and messages"), details) if details else ""
    return tag("div", render_card(card, level=3), shared, collapsed, class_="cause")


def _details(about: Explained, max_names: int, *, level: int) -> Markup:
    """Render what a card leaves out about its pod, its workload or its queue."""
    if isinstance(about, AdmissionExplanation):
        return section("Kueue", paragraphs(about.details), level=level)
    if isinstance(about, ExplainedWorkload):
        heading = f"{about.kind} {about.name}"
        return section(heading, paragraphs(workload_details(about)), level=level)
    parts: list[str] = [_place(about, level=level), _funnel(about, level=level)]
    if about.recorded is not None:
        parts.append(_recorded(about.recorded, level))
    parts += _causes(about, max_names, level=level)
    if (otherwise := about.otherwise) is not None:
        heading = f"If it were tried: {otherwise.diagnosis.reason}"
        parts.append(section(heading, *_causes(otherwise, max_names, level=level + 1), level=level))
    return concatenate(parts)


def _place(explanation: Explanation, *, level: int) -> Markup:
    return section("Its node", paragraphs(explanation.place()), level=level)


def _funnel(explanation: Explanation, *, level: int) -> Markup:
    """Render a table of the nodes by reason for rejecting the pod, if there are several reasons."""
    funnel = explanation.funnel if explanation.funnel[1:] else ()
    rows = [
        (f"{len(row.nodes)} {row.message}", row.where or join_few_names(row.nodes))
        for row in funnel
    ]
    heading = format_count(explanation.node_count, "node")
    return section(heading, table(heading, ["nodes", "names"], rows), level=level)


def _causes(explanation: Explanation, max_names: int, *, level: int) -> Iterator[str]:
    """Yield the sections on each node's causes, on usage, on the autoscaler and on details."""
    yield section("Node by node", matrix(explanation, max_names=max_names), level=level)
    yield usage_section(explanation, level=level)
    next_up = explanation.also_blocked
    if next_up is not None and next_up.blockers:
        heading = f"Node by node, {next_up.condition}"
        yield section(heading, matrix(next_up, max_names=max_names), level=level)
        yield usage_section(next_up, level=level)
    if explanation.scale_up is not None:
        yield _scale_up(explanation.scale_up, level)
    yield section("Explanation", paragraphs(explanation.details()), level=level)


def _recorded(recorded: RecordedMessage, level: int) -> Markup:
    """Render the message of the cluster's own scheduler, with one row for each reason."""
    rows = [(each.message, str(each.nodes or ""), each.look_at) for each in recorded.reasons]
    columns = ["reason", "nodes", "look at"]
    return section(
        recorded.title,
        table(recorded.title, columns, rows, numbers=["nodes"]),
        paragraphs(recorded.paragraphs()),
        level=level,
    )


def _scale_up(scale_up: ScaleUpReport, level: int) -> Markup:
    """Render whether the autoscaler would add a node, or why it cannot use each group."""
    rows = [(each.name, each.reason, each.remedy) for each in scale_up.answers]
    columns = [scale_up.groups, "why not", "what would help"]
    return section(
        "Autoscaler",
        tag("p", scale_up.message),
        table("Autoscaler", columns, rows),
        *(tag("p", note, class_="quiet") for note in scale_up.notes),
        level=level,
    )


def _node(node: PodOnNode) -> Markup:
    """Render the pod's requests, the node's free resources, and the result of each plugin."""
    amounts = ["needs", "free", "of", "short by"]
    room = [
        (
            each.resource,
            *(show(each.resource, n) for n in (each.need, each.free, each.allocatable)),
            show(each.resource, each.short_by) if each.short_by else "-",
        )
        for each in node.room
    ]
    rules = [
        (
            rule.plugin or "Scheduler",
            tag("span", rule.result.value.replace("-", " "), class_=why_tones.RULES[rule.result]),
            "; ".join(cause.message for cause in rule.causes),
        )
        for rule in node.rules
    ]
    return section(
        node.message,
        table("Room", ["resource", *amounts], room, numbers=amounts),
        table("Rules", ["rule", "result", "why"], rules),
        paragraphs(node.paragraphs()),
    )
