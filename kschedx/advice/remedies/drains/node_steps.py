"""The commands that drain nodes, also one after the other."""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.edits.drains import AddDrainOptions, OneNodeAtATime, OrderNodes
from kschedx.advice.edits.edit import Step
from kschedx.advice.fix import Fix
from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.changes.scenarios.drain.kubectl import DrainOptions
from kschedx.changes.scenarios.drain.maintenance import NodeReplacement, SimulatedMaintenance
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.printed_commands import kubectl

_MAX_SPELLED_OUT: Final = 3
"""With more nodes, the commands are those for the first node."""


def drain_command(nodes: Sequence[str], options: DrainOptions) -> str:
    """Return the command that drains the nodes with these options."""
    return kubectl("drain", *nodes, *sorted(options.flags))


def option_harm(options: DrainOptions) -> Iterator[Row]:
    """Yield what a drain destroys with options that an upgrade implies, and no user has typed."""
    lost = {
        "pods without a controller": options.force,
        "emptyDir data": options.delete_emptydir_data,
    }
    if names := [name for name, is_lost in lost.items() if is_lost]:
        yield Row(Label.HARM, f"deletes {' and '.join(names)}, as the upgrade does")


def with_node_steps(fix: Fix, stuck: SimulatedMaintenance) -> Fix:
    """Give a fix that takes the nodes one by one its commands, unless a service takes them."""
    plan = stuck.maintenance
    edit = next((e for e in fix.edits if isinstance(e, OneNodeAtATime | OrderNodes)), None)
    if edit is None and (fix.edits[1:] or plan.replacement):
        return _without_drain(fix)
    if (
        edit is None
        or replace(plan.replacement or NodeReplacement(), allocatable=()) != NodeReplacement()
    ):
        return fix
    nodes = edit.nodes if isinstance(edit, OrderNodes) else plan.nodes
    added = (e for e in fix.edits if isinstance(e, AddDrainOptions))
    flags = next(({*e.every, *e.added} for e in added), plan.options.flags)
    shown = nodes[:1] if nodes[_MAX_SPELLED_OUT:] else nodes
    steps = [step for step in fix.steps if step.code not in (edit.code, AddDrainOptions.code)]
    for name in shown:
        drain = kubectl("drain", name, *sorted(flags))
        done = f"until your work on {name} is done"
        steps.append(Step(edit.code, f"drain {name}", command=drain, wait=done))
        steps.append(Step(edit.code, f"uncordon {name}", command=kubectl("uncordon", name)))
    if rest := nodes[len(shown) :]:
        fix = fix.with_rows(Row(Label.NOTE, f"repeat the commands for {join_few_names(rest)}"))
    return replace(fix, steps=tuple(steps))


def _without_drain(fix: Fix) -> Fix:
    """Leave the drain to the user, so that a fix only prepares it. The action names its options."""
    return replace(fix, steps=tuple(s for s in fix.steps if s.code != AddDrainOptions.code))
