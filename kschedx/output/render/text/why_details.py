"""Renders the long tables of `kschedx why`, which --details, --nodes and --node add.

The short answer names one main reason why a pod is Pending. These tables show every cause on every
node, what the cluster's own scheduler reported, and what the autoscaler would do. A "blocker" is
one cause, such as a taint, together with all nodes that it rules out.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from rich.table import Table
from rich.text import Text

from kschedx.base.words import Paragraph, format_count, inflect, join_names
from kschedx.diagnosis.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.rejections.blockers import Blocker, Combination
from kschedx.diagnosis.reported.recorded import RecordedMessage
from kschedx.model.api.quantity import show_amount
from kschedx.output.render import why_tones
from kschedx.output.render.text.page import Page, new_table, write_omitted_count
from kschedx.output.reports.also_blocked import AlsoBlocked
from kschedx.output.reports.explanation import Explanation
from kschedx.output.reports.node_results import PodOnNode

_MAX_COMBINATIONS: Final = 5
_MAX_CAUSES: Final = 50
"""A pod can have thousands of causes, one for each host port. Only JSON lists them all."""
_MAX_SCALE_UP_LINES: Final = 12
"""Maximum length of the autoscaler section in lines. JSON lists all NodePools and node groups."""


def write_details(page: Page, explanation: Explanation) -> None:
    """Write everything about a pod that the short answer leaves out, except for its fixes."""
    page.paragraphs_after_gap(_opening_paragraphs(explanation))
    page.paragraphs_after_gap(explanation.placement_paragraphs())
    if explanation.recorded is not None:
        page.blank_line()
        _write_recorded_message(page, explanation.recorded)
    _write_causes(page, explanation)
    # For a pod that the scheduler skips, such as a gated one, show what a try would find.
    if_tried = explanation.otherwise
    if if_tried is not None:
        page.heading(f"If it were tried: {if_tried.diagnosis.reason}")
        _write_causes(page, if_tried)


def _opening_paragraphs(explanation: Explanation) -> Iterator[Paragraph]:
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
    """Write why nodes reject the pod, the further details, and the autoscaler's reaction."""
    if explanation.nodes:
        page.blank_line()
        write_nodes(page, explanation)
    elif explanation.blockers:
        page.blank_line()
        if explanation.feasible:
            other_count = explanation.node_count - len(explanation.feasible)
            other_nodes = inflect(other_count, "the other node", f"the {other_count} other nodes")
            page.write(Text(f"It fits {join_names(explanation.feasible)}, but not {other_nodes}:"))
        _write_blockers(page, explanation)
    page.paragraphs_after_gap(explanation.detail_paragraphs())
    # A pod can be rejected before any node is checked, such as for an unbound claim. This is the
    # expected result on the nodes once that cause is gone.
    after_fix = explanation.also_blocked
    if after_fix is not None and after_fix.nodes:
        page.blank_line()
        page.write(Text(f"Node by node, {after_fix.condition}:", style="heading"))
        write_nodes(page, after_fix)
    elif after_fix is not None and after_fix.blockers:
        page.blank_line()
        page.write(Text(f"Other causes, {after_fix.condition}:", style="heading"))
        _write_blockers(page, after_fix)
    if explanation.scale_up is not None:
        _write_scale_up(page, explanation.scale_up)


def _write_scale_up(page: Page, scale_up: ScaleUpReport) -> None:
    """Write the section on the autoscaler, with as many node groups as fit its limit of lines."""
    group_count = min(len(scale_up.answers), _MAX_SCALE_UP_LINES)
    # Rows wrap, so the only way to learn the height is to write the section to a scratch page.
    while group_count > 1:
        scratch_page = Page(page.style)
        _write_node_groups(scratch_page, scale_up, group_count)
        if scratch_page.text().strip().count("\n") < _MAX_SCALE_UP_LINES:
            break
        group_count -= 1
    _write_node_groups(page, scale_up, group_count)


def _write_node_groups(page: Page, scale_up: ScaleUpReport, count: int) -> None:
    """Write whether the autoscaler adds a node, and why it cannot use its first `count` groups."""
    page.paragraphs_after_gap([("Autoscaler", scale_up.message)])
    shown_groups = scale_up.answers[:count]
    if shown_groups:
        columns = [scale_up.group_noun, "why not"]  # the first header is "NodePool" or "node group"
        has_remedies = any(group.remedy for group in shown_groups)
        wide = new_table([*columns, "what would help"] if has_remedies else columns)
        narrow = new_table(columns)
        for group in shown_groups:
            remedy_cells = [group.remedy] if has_remedies else []
            wide.add_row(group.name, group.reason, *remedy_cells)
            remedy_line = f"would help: {group.remedy}" if group.remedy else ""
            narrow.add_row(group.name, "\n".join(filter(None, (group.reason, remedy_line))))
        page.write(wide if page.fits(wide, indent=2) else narrow, indent=2)
    omitted_count = len(scale_up.answers) - len(shown_groups)
    if omitted_count:
        page.write(Text(f"and {omitted_count} more", style="quiet"), indent=2)
    for note in scale_up.notes:
        page.write(Text(note, style="quiet"), indent=2)


def _write_recorded_message(page: Page, recorded: RecordedMessage) -> None:
    """Write the message of the cluster's own scheduler, with one row for each reason."""
    page.write(Text(recorded.title, style="heading"))
    wide = new_table(["nodes", "reason", "look at"], right=["nodes"])
    narrow = new_table(["nodes", "reason"], right=["nodes"])
    for reason in recorded.reasons:
        nodes = str(reason.nodes or "")
        wide.add_row(nodes, reason.message, reason.look_at)
        look_at = f"\nlook at {reason.look_at}" if reason.look_at else ""
        narrow.add_row(nodes, f"{reason.message}{look_at}")
    page.write(wide if page.fits(wide, indent=2) else narrow, indent=2)
    page.paragraphs(recorded.paragraphs())


# Causes over all nodes


def _write_blockers(page: Page, result: Explanation | AlsoBlocked) -> None:
    """Write the table of causes, and then which nodes have more than one cause.

    Of three layouts, the widest that fits the page is used.
    """
    # If some node has several causes, a second column counts the nodes that have only this cause.
    causes_overlap = bool(result.combinations)
    blockers = result.blockers[:_MAX_CAUSES]
    count_columns = ["nodes", "only this"] if causes_overlap else ["nodes"]
    wide = new_table([*count_columns, "blocked by", "detail"], right=count_columns)
    for blocker in blockers:
        counts = _count_cells(blocker, causes_overlap=causes_overlap)
        wide.add_row(*counts, blocker.subject, "\n".join(blocker.lines()))
    medium = _table_with_details_below(blockers, count_columns, causes_overlap=causes_overlap)
    if page.fits(wide, indent=2):
        page.write(wide, indent=2)
    elif not page.is_narrow and page.fits_if_wrapped(medium, indent=2):
        page.write(medium, indent=2)
    else:
        for blocker in blockers:
            _write_blocker_as_lines(page, blocker, causes_overlap=causes_overlap)
    write_omitted_count(page, len(result.blockers) - len(blockers), "cause")
    if causes_overlap:
        _write_combinations(page, result.combinations)


def _count_cells(blocker: Blocker, *, causes_overlap: bool) -> list[str]:
    """Return a blocker's cell for the column "nodes" and, if causes overlap, for "only this"."""
    counts = [str(len(blocker.nodes))]
    if causes_overlap:
        counts.append(str(len(blocker.alone)))
    return counts


def _table_with_details_below(
    blockers: Sequence[Blocker], count_columns: Sequence[str], *, causes_overlap: bool
) -> Table:
    """Return a table of causes with the details below each cause instead of beside it."""
    causes = new_table([*count_columns, "blocked by"], right=count_columns)
    for blocker in blockers:
        lines = [Text(blocker.subject, style="heading"), *map(Text, blocker.lines())]
        causes.add_row(
            *_count_cells(blocker, causes_overlap=causes_overlap), Text("\n").join(lines)
        )
    # Keep the header "only this" on one line.
    for header, column in zip(count_columns, causes.columns, strict=False):
        column.min_width = len(header)
    return causes


def _write_blocker_as_lines(page: Page, blocker: Blocker, *, causes_overlap: bool) -> None:
    """Write one cause as a heading with lines below it, for a page too narrow for a table."""
    counts = format_count(len(blocker.nodes), "node")
    if causes_overlap:
        counts += f", {len(blocker.alone) or 'none'} by this alone"
    page.write(Text(f"{blocker.subject} ({counts})", style="heading"), indent=2)
    for line in blocker.lines():
        page.write(Text(line), indent=4)


def _write_combinations(page: Page, combinations: Sequence[Combination]) -> None:
    """Write the table of the nodes that several causes block at once."""
    page.blank_line()
    combination_table = new_table(
        ["nodes", "blocked by several causes at once", "which"], right=["nodes"]
    )
    for combination in combinations[:_MAX_COMBINATIONS]:
        combination_table.add_row(
            str(len(combination.nodes)),
            " + ".join(combination.subjects),
            join_names(combination.nodes),
        )
    page.write(combination_table, indent=2)
    omitted = combinations[_MAX_COMBINATIONS:]
    if omitted:
        nodes = format_count(sum(len(combination.nodes) for combination in omitted), "node")
        note = f"and {format_count(len(omitted), 'other combination')} on {nodes}"
        page.write(Text(note, style="quiet"), indent=2)


# Single nodes


def write_nodes(page: Page, result: Explanation | AlsoBlocked) -> None:
    """Write a table with the result for each node."""
    has_scores = any(node.score is not None for node in result.nodes)
    rows = new_table(
        ["node", "score", "result"] if has_scores else ["node", "result"], right=["score"]
    )
    rows.columns[0].no_wrap = not page.is_narrow
    for node in result.nodes:
        cells = [node.node]
        if has_scores:
            cells.append("-" if node.score is None else str(node.score))
        verdict = Text("\n".join(cause.message for cause in node.causes))
        if node.fits:
            is_chosen = isinstance(result, Explanation) and node.node in result.winners
            verdict = Text("fits, would be chosen" if is_chosen else "fits", style="right")
        rows.add_row(*cells, verdict)
    page.write(rows, indent=2)


def write_node(page: Page, node: PodOnNode) -> None:
    """Write the pod's requests, the node's free resources, and the result of each plugin."""
    page.blank_line()
    if node.error:  # the scheduler itself fails, so that no rule is checked
        style = "waits"
    elif node.fits:
        style = "right"
    else:
        style = "wrong"
    page.write(Text(node.message, style=style))
    page.blank_line()
    amount_columns = ["needs", "free", "of", "short by"]
    resources = new_table(["resource", *amount_columns], right=amount_columns)
    for usage in node.room:
        name = usage.resource
        cells = [
            show_amount(name, amount) for amount in (usage.need, usage.free, usage.allocatable)
        ]
        resources.add_row(
            name, *cells, show_amount(name, usage.short_by) if usage.short_by else "-"
        )
    page.write(resources, indent=2)
    if node.rules:
        page.blank_line()
        rules = new_table(["rule", "result", "why"])
        for rule in node.rules:
            result = Text(
                rule.result.value.replace("-", " "), style=why_tones.BY_RULE_RESULT[rule.result]
            )
            why = "\n".join(cause.message for cause in rule.causes)
            rules.add_row(rule.plugin or "Scheduler", result, why)
        page.write(rules, indent=2)
    page.paragraphs_after_gap(node.paragraphs())
