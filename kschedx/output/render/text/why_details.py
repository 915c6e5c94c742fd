"""The parts of `why` that --details, --nodes and --node add: all causes on all nodes."""

from collections.abc import Iterator, Sequence
from typing import Final

from rich.table import Table
from rich.text import Text

from kschedx.base.words import Paragraph, format_count, inflect, join_names
from kschedx.diagnosis.explain.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.explain.rejections.also_blocked import AlsoBlocked
from kschedx.diagnosis.explain.rejections.blockers import Blocker, Combination
from kschedx.diagnosis.explain.rejections.node_report import PodOnNode
from kschedx.diagnosis.explain.reported.recorded import RecordedMessage
from kschedx.model.api.quantity import show
from kschedx.output.render import why_tones
from kschedx.output.render.text.page import Page, table, write_remainder
from kschedx.output.reports.explanation import Explanation

_MAX_COMBINATIONS: Final = 5
_MAX_CAUSES: Final = 50
"""A pod can have thousands of causes, one for each host port. Only JSON lists them all."""
_MAX_SCALE_UP_LINES: Final = 12
"""Maximum length of the autoscaler section in lines. JSON lists all NodePools and node groups."""


def write_details(page: Page, explanation: Explanation) -> None:
    """Write everything about a pod that the short answer leaves out, except for its fixes."""
    page.block(_subject(explanation))
    page.block(explanation.place())
    if explanation.recorded is not None:
        page.gap()
        _write_recorded(page, explanation.recorded)
    _write_causes(page, explanation)
    otherwise = explanation.otherwise
    if otherwise is not None:
        page.heading(f"If it were tried: {otherwise.diagnosis.reason}")
        _write_causes(page, otherwise)


def _subject(explanation: Explanation) -> Iterator[Paragraph]:
    """Yield the labelled lines that begin the --details output of `kschedx why`."""
    if len(explanation.pods) > 1:
        yield "Pods", join_names([pod.key for pod in explanation.pods])
    if explanation.pod.owner:
        yield "Workload", join_names(explanation.workloads)
    for cause in explanation.rejection:
        yield "Rejected", cause.message
    if explanation.winners:
        yield "Best node", join_names(explanation.winners, "or")


def _write_causes(page: Page, explanation: Explanation) -> None:
    if explanation.nodes:
        page.gap()
        write_nodes(page, explanation)
    elif explanation.blockers:
        page.gap()
        if explanation.feasible:
            others = explanation.node_count - len(explanation.feasible)
            rest = inflect(others, "the other node", f"the {others} other nodes")
            page.write(Text(f"It fits {join_names(explanation.feasible)}, but not {rest}:"))
        _write_blockers(page, explanation)
    page.block(explanation.details())
    next_up = explanation.also_blocked
    if next_up is not None and next_up.nodes:
        page.gap()
        page.write(Text(f"Node by node, {next_up.condition}:", style="heading"))
        write_nodes(page, next_up)
    elif next_up is not None and next_up.blockers:
        page.gap()
        page.write(Text(f"Other causes, {next_up.condition}:", style="heading"))
        _write_blockers(page, next_up)
    if explanation.scale_up is not None:
        _write_scale_up(page, explanation.scale_up)


def _write_scale_up(page: Page, scale_up: ScaleUpReport) -> None:
    """Write the section on the autoscaler, with as many node groups as its lines allow."""
    count = min(len(scale_up.answers), _MAX_SCALE_UP_LINES)
    while count > 1:
        trial = Page(page.style)
        _write_groups(trial, scale_up, count)
        if trial.text().strip().count("\n") < _MAX_SCALE_UP_LINES:
            break
        count -= 1
    _write_groups(page, scale_up, count)


def _write_groups(page: Page, scale_up: ScaleUpReport, count: int) -> None:
    """Write whether the autoscaler adds a node, and why it cannot use `count` of its groups."""
    page.block([("Autoscaler", scale_up.message)])
    shown = scale_up.answers[:count]
    if shown:
        columns = [scale_up.groups, "why not"]
        helps = any(answer.remedy for answer in shown)
        wide = table([*columns, "what would help"] if helps else columns)
        narrow = table(columns)
        for group in shown:
            wide.add_row(group.name, group.reason, *([group.remedy] if helps else []))
            remedy = f"would help: {group.remedy}" if group.remedy else ""
            narrow.add_row(group.name, "\n".join(filter(None, (group.reason, remedy))))
        page.write(wide if page.fits(wide, indent=2) else narrow, indent=2)
    more = len(scale_up.answers) - len(shown)
    if more:
        page.write(Text(f"and {more} more", style="quiet"), indent=2)
    for note in scale_up.notes:
        page.write(Text(note, style="quiet"), indent=2)


def _write_recorded(page: Page, recorded: RecordedMessage) -> None:
    """Write the message of the cluster's own scheduler, with one row for each reason."""
    page.write(Text(recorded.title, style="heading"))
    wide = table(["nodes", "reason", "look at"], right=["nodes"])
    narrow = table(["nodes", "reason"], right=["nodes"])
    for reason in recorded.reasons:
        nodes = str(reason.nodes or "")
        wide.add_row(nodes, reason.message, reason.look_at)
        look_at = f"\nlook at {reason.look_at}" if reason.look_at else ""
        narrow.add_row(nodes, f"{reason.message}{look_at}")
    page.write(wide if page.fits(wide, indent=2) else narrow, indent=2)
    page.paragraphs(recorded.paragraphs())


# Causes over all nodes


def _write_blockers(page: Page, result: Explanation | AlsoBlocked) -> None:
    """Write the table of causes, and then which nodes have more than one."""
    several = bool(result.combinations)
    blockers = result.blockers[:_MAX_CAUSES]
    numbers = ["nodes", "only this"] if several else ["nodes"]
    wide = table([*numbers, "blocked by", "detail"], right=numbers)
    for blocker in blockers:
        counts = _counts(blocker, several=several)
        wide.add_row(*counts, blocker.subject, "\n".join(blocker.lines()))
    medium = _details_below(blockers, numbers, several=several)
    if page.fits(wide, indent=2):
        page.write(wide, indent=2)
    elif not page.narrow and page.fits_words(medium, indent=2):
        page.write(medium, indent=2)
    else:
        for blocker in blockers:
            _write_narrow(page, blocker, several=several)
    write_remainder(page, len(result.blockers) - len(blockers), "cause")
    if several:
        _write_combinations(page, result.combinations)


def _counts(blocker: Blocker, *, several: bool) -> list[str]:
    return [str(len(nodes)) for nodes in (blocker.nodes, blocker.alone)[: 1 + several]]


def _details_below(blockers: Sequence[Blocker], numbers: Sequence[str], *, several: bool) -> Table:
    """Return a table of causes with the details below each cause instead of beside it."""
    causes = table([*numbers, "blocked by"], right=numbers)
    for blocker in blockers:
        cause = Text("\n").join(
            [Text(blocker.subject, style="heading"), *map(Text, blocker.lines())]
        )
        causes.add_row(*_counts(blocker, several=several), cause)
    for name, column in zip(numbers, causes.columns, strict=False):
        column.min_width = len(name)
    return causes


def _write_narrow(page: Page, blocker: Blocker, *, several: bool) -> None:
    alone = f", {len(blocker.alone) or 'none'} by this alone" if several else ""
    nodes = format_count(len(blocker.nodes), "node")
    page.write(Text(f"{blocker.subject} ({nodes}{alone})", style="heading"), indent=2)
    for line in blocker.lines():
        page.write(Text(line), indent=4)


def _write_combinations(page: Page, combinations: Sequence[Combination]) -> None:
    page.gap()
    shown = table(["nodes", "blocked by several causes at once", "which"], right=["nodes"])
    for item in combinations[:_MAX_COMBINATIONS]:
        shown.add_row(str(len(item.nodes)), " + ".join(item.subjects), join_names(item.nodes))
    page.write(shown, indent=2)
    more = combinations[_MAX_COMBINATIONS:]
    if more:
        nodes = format_count(sum(len(item.nodes) for item in more), "node")
        rest = f"and {format_count(len(more), 'other combination')} on {nodes}"
        page.write(Text(rest, style="quiet"), indent=2)


# Single nodes


def write_nodes(page: Page, result: Explanation | AlsoBlocked) -> None:
    """Write a table with the result for each node."""
    scored = any(node.score is not None for node in result.nodes)
    rows = table(["node", "score", "result"] if scored else ["node", "result"], right=["score"])
    rows.columns[0].no_wrap = not page.narrow
    for node in result.nodes:
        score = ["-" if node.score is None else str(node.score)] if scored else []
        verdict = Text("\n".join(cause.message for cause in node.causes))
        if node.fits:
            chosen = isinstance(result, Explanation) and node.node in result.winners
            verdict = Text("fits, would be chosen" if chosen else "fits", style="right")
        rows.add_row(node.node, *score, verdict)
    page.write(rows, indent=2)


def write_node(page: Page, node: PodOnNode) -> None:
    """Write the pod's requests, the node's free resources, and the result of each plugin."""
    page.gap()
    style = "waits" if node.error else "right" if node.fits else "wrong"
    page.write(Text(node.message, style=style))
    page.gap()
    amounts = ["needs", "free", "of", "short by"]
    room = table(["resource", *amounts], right=amounts)
    for each in node.room:
        name = each.resource
        cells = [show(name, amount) for amount in (each.need, each.free, each.allocatable)]
        room.add_row(name, *cells, show(name, each.short_by) if each.short_by else "-")
    page.write(room, indent=2)
    if node.rules:
        page.gap()
        rules = table(["rule", "result", "why"])
        for rule in node.rules:
            result = Text(rule.result.value.replace("-", " "), style=why_tones.RULES[rule.result])
            why = "\n".join(cause.message for cause in rule.causes)
            rules.add_row(rule.plugin or "Scheduler", result, why)
        page.write(rules, indent=2)
    page.block(node.paragraphs())
