"""The `kubectl drain` commands that are printed with the fixes for a stuck drain.

For example, the fix "drain the nodes one at a time" gets a drain and an uncordon command for each
node. A `Step` is one instruction of a fix, with its command.
"""

from collections.abc import Iterator, Sequence
from itertools import takewhile
from typing import Final

from kschedx.advice.edits.drains import AddDrainOptions, OneNodeAtATime, OrderNodes
from kschedx.advice.edits.edit import Step
from kschedx.advice.fix import Fix
from kschedx.advice.trials.goal import SimulatedEdits
from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.changes.detection.runs import drain_in
from kschedx.changes.scenarios.drain.kubectl import DrainOptions
from kschedx.changes.scenarios.drain.node_replacement import NodeReplacement
from kschedx.model.cluster.wording.command_line import (
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.rows.row import Label, Row

_MAX_SPELLED_OUT: Final = 3
"""With more nodes than this, commands are printed only for the first node."""


def drain_command(nodes: Sequence[str], options: DrainOptions) -> CommandLine:
    """Return the command that drains the nodes with these options."""
    return kubectl("drain", *nodes, *sorted(options.flags))


def option_harm_rows(options: DrainOptions) -> Iterator[Row]:
    """Yield a warning on what a drain with an upgrade's options deletes, if anything.

    An upgrade implies options such as --force, which the user has never typed.
    """
    losses = []
    if options.force:
        losses.append("pods without a controller")
    if options.delete_emptydir_data:
        losses.append("emptyDir data")
    if losses:
        yield Row(Label.HARM, f"deletes {' and '.join(losses)}, as the upgrade does")


def line_to_follow(tried: SimulatedEdits) -> int:
    """Return the line of the script after which the edits must be made; 0 if there is none.

    That is the last line before the stuck drain to change a workload that the edits change too.
    """
    script = tried.goal.script
    if script is None or tried.drain is None:
        return 0
    edited = set(map(Owner.of, tried.drain.maintenance.applied_first))
    earlier_ends = takewhile(lambda end: not end.is_stuck_drain, script.command_ends)
    lines = (end.command.line for end in earlier_ends if edited & set(end.changed_workloads))
    return max(lines, default=0)


def with_drain_commands(fix: Fix, tried: SimulatedEdits) -> Fix:
    """Return the fix with the drain commands that the user should get.

    A fix that takes the nodes one by one gets commands for each node. Another fix has a drain
    command only if adding options to that command is all that it does. `tried` is the drain or
    upgrade with the fix.
    """
    assert tried.goal.blockers is not None
    plan = tried.goal.blockers.stuck_run.maintenance
    if line := line_to_follow(tried):
        place = f"do this right before the drain, since line {line} changes the workload too"
        fix = fix.with_rows(Row(Label.NOTE, place))
    order_edit = next((e for e in fix.edits if isinstance(e, OneNodeAtATime | OrderNodes)), None)
    if order_edit is None:
        return _without_drain(fix) if len(fix.edits) > 1 or plan.replacement else fix
    # The default strategy drains and uncordons each node in turn, as a user can do by hand. Any
    # other is that of a service, which runs the drains itself.
    strategy = replace(plan.replacement or NodeReplacement(), allocatable_changes=())
    if strategy != NodeReplacement():
        return fix

    nodes = order_edit.nodes if isinstance(order_edit, OrderNodes) else plan.nodes
    if tried.goal.script and (whole_drain := drain_in(tried.run)):
        # The plan ends with the drain that is stuck, but the script may have later ones.
        nodes = tuple(dict.fromkeys((*nodes, *whole_drain.maintenance.nodes)))
    options_edit = next((e for e in fix.edits if isinstance(e, AddDrainOptions)), None)
    if options_edit is None:
        flags = sorted(plan.options.flags)
    else:
        flags = sorted({*options_edit.all_options, *options_edit.added_options})

    code = order_edit.code
    steps = [step for step in fix.steps if step.code not in (code, AddDrainOptions.code)]
    shown_nodes = nodes[:1] if len(nodes) > _MAX_SPELLED_OUT else nodes
    for name in shown_nodes:
        drain = kubectl("drain", name, *flags)
        until_done = f"until your work on {name} is done"
        steps.append(Step(code, f"drain {name}", command=drain, wait=until_done))
        steps.append(Step(code, f"uncordon {name}", command=kubectl("uncordon", name)))
    if other_nodes := nodes[len(shown_nodes) :]:
        note = f"repeat the commands for {join_few_names(other_nodes)}"
        fix = fix.with_rows(Row(Label.NOTE, note))
    return fix.with_steps(steps)


def _without_drain(fix: Fix) -> Fix:
    """Return the fix without its drain command, so that its commands only prepare the drain.

    The text of the fix still names the options that the drain needs.
    """
    return fix.with_steps(step for step in fix.steps if step.code != AddDrainOptions.code)
