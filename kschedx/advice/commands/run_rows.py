"""Arranges the steps of a fix for printing: as labelled rows, or as a shell script.

A Run row has commands that can be pasted together. A Wait row says what must happen before the next
commands, such as "until the new nodes are Ready", or what the user must do by hand. A Check row has
a read-only command that confirms the cause.

A step's `scaled_by` names the autoscaler, and `deployed_by` the tool, through which its change has
to go; both are usually empty. A `combined_command` makes several steps on one object at once.
"""

from collections.abc import Iterator, Sequence
from itertools import groupby, takewhile
from typing import Final, NamedTuple

from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.edit import Step
from kschedx.advice.edits.manual import APPLY_MANIFESTS_STEP
from kschedx.advice.kubectl.checks import Check
from kschedx.base.words import join_all
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
    chain_commands,
)
from kschedx.rows.row import Label, Row

_RUN_LATER_COMMENT: Final = "Do the steps that have no command first. Only then run this:"
"""The comment in a script above the commands that are commented out."""


class _Block(NamedTuple):
    """Either commands that can be pasted together, or the texts of the Wait rows between them."""

    command: CommandLine = NO_COMMAND
    waits: tuple[str, ...] = ()


def command_rows(steps: Sequence[Step]) -> Iterator[Row]:
    """Yield the Check, Run and Wait rows of the steps, in the order in which to follow them."""
    yield from check_rows([step for step in steps if step.confirms_first])
    blocks = _blocks(steps)
    # Without any command, Wait rows would only repeat the fix's line of action.
    if any(block.command for block in blocks):
        for number, block in enumerate(blocks, 1):
            if block.command:
                yield Row(Label.RUN, "", block.command.pasted_lines())
            else:
                # The user is about to apply the manifests anyway, and no command waits for that.
                is_obvious = number == len(blocks) and block.waits == (APPLY_MANIFESTS_STEP.wait,)
                yield from (Row(Label.WAIT, text, is_detail=is_obvious) for text in block.waits)
    yield from check_rows([step for step in steps if not step.confirms_first])


def is_one_line(rows: Sequence[Row]) -> bool:
    """Return whether the Run rows have just one line, which is too little to be worth hiding."""
    return sum(len(row.lines) for row in rows if row.label is Label.RUN) == 1


def check_rows(steps: Sequence[Step]) -> Iterator[Row]:
    """Yield each read-only command, and what to look for in its output."""
    for command, look_for in dict.fromkeys((step.confirm_command, step.look_for) for step in steps):
        yield from Check(command, look_for).rows


def script(steps: Sequence[Step]) -> Iterator[str]:
    """Yield the lines of a script for the steps. Commands after a Wait row are commented out."""
    for index, block in enumerate(_blocks(steps)):
        is_first = index == 0
        if block.command and is_first:
            yield block.command
        elif block.command:
            yield from (f"# {line}" for line in (_RUN_LATER_COMMENT, *block.command.splitlines()))
        elif is_first and steps[0].wait and commands(steps):
            # The fix's line of action does not say what the first commands wait for.
            yield f"# Wait {steps[0].wait}."


def commands(steps: Sequence[Step]) -> tuple[CommandLine, ...]:
    """Return the commands of all Run rows."""
    return tuple(entry for entry in _commands_and_waits(steps) if isinstance(entry, CommandLine))


def command_blocks(steps: Sequence[Step]) -> list[CommandLine]:
    """Return the command line of each Run row. The user waits between them."""
    return [block.command for block in _blocks(steps) if block.command]


def _blocks(steps: Sequence[Step]) -> list[_Block]:
    """Group consecutive commands, and consecutive waits, without repeating a text in a group."""
    blocks: list[_Block] = []
    for _, group in groupby(_commands_and_waits(steps), lambda e: isinstance(e, CommandLine)):
        entries = tuple(dict.fromkeys(group))
        lines = [entry for entry in entries if isinstance(entry, CommandLine)]
        blocks.append(_Block(chain_commands(lines)) if lines else _Block(waits=entries))
    return blocks


def _commands_and_waits(steps: Sequence[Step]) -> Iterator[CommandLine | str]:
    """Yield each distinct command, and the text of each pause, in order."""
    seen = {NO_COMMAND}  # an empty command is never yielded
    commands_by_step = [_commands_of(step, steps[index + 1 :]) for index, step in enumerate(steps)]
    for index, step in enumerate(steps):
        if index and _is_manual_edit(step) and _is_manual_edit(steps[index - 1]):
            has_new_command = not seen.issuperset(commands_by_step[index])
            if not has_new_command:
                continue  # the text of the previous pause names this step's object too
        for command in commands_by_step[index]:
            if command not in seen:
                seen.add(command)
                yield command
        more_commands_follow = any({*later} - seen for later in commands_by_step[index + 1 :])
        delays_commands = more_commands_follow and (step.wait or not step.command)
        if _is_done_by_hand(step) or step.scaled_by or delays_commands:
            yield _wait_text(step, steps, index)


def _is_done_by_hand(step: Step) -> bool:
    """Return whether a step has no command. Recreating pods does not count: a Note row has that."""
    return not step.command and step.code != RecreatePods.code


def _is_manual_edit(step: Step) -> bool:
    """Return whether the user changes an object by hand, and waits for nothing else."""
    has_other_wait = step.scaled_by or step.deployed_by or step.wait
    return _is_done_by_hand(step) and step.target is not None and not has_other_wait


def _commands_of(step: Step, later: Sequence[Step]) -> tuple[CommandLine, CommandLine]:
    """Return a step's prerequisite and command. A joint command comes with its last step."""
    if not (step.command and step.combined_command):
        return step.prerequisite, step.command
    is_last = all(other.combined_command != step.combined_command for other in later)
    return step.prerequisite, step.combined_command if is_last else NO_COMMAND


def _wait_text(step: Step, steps: Sequence[Step], index: int) -> str:
    """Return the text of the Wait row after `step`, which is `steps[index]`."""
    if step.scaled_by:
        return f"until {step.scaled_by} has changed the number of replicas"
    if step.deployed_by and not step.command:
        return f"until the change is deployed by {step.deployed_by}"
    if step.wait:
        return step.wait
    if step.target is not None:
        return f"until you have changed {_name_objects_changed_together(steps, index)}"
    return f"until you have done this: {step.message}"


def _name_objects_changed_together(steps: Sequence[Step], index: int) -> str:
    """Name the object of `steps[index]`, with those of the adjacent steps that are made by hand.

    All these steps then get the same text, and so share one Wait row.
    """
    adjacent = [steps[index]]
    if _is_manual_edit(steps[index]):
        earlier = list(takewhile(_is_manual_edit, reversed(steps[:index])))
        adjacent = [*reversed(earlier), *takewhile(_is_manual_edit, steps[index:])]
    names = (
        step.owner or f"{step.target.kind} {step.target.name}" for step in adjacent if step.target
    )
    return join_all(list(dict.fromkeys(map(str, names))))
