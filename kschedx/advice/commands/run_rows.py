"""The Run, Wait and Check rows of a fix's steps, and the same commands as a script."""

from collections.abc import Iterator, Sequence
from itertools import groupby, takewhile
from typing import Final

from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.edit import Step
from kschedx.advice.edits.manual import APPLY
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.shell import in_sequence, pasted_lines
from kschedx.base.words import join_all
from kschedx.diagnosis.rows.row import Label, Row

_HELD: Final = "Do the steps that have no command first. Only then run this:"
_Block = tuple[Label, list[str]]
"""Commands that can be pasted together, or the texts of the Wait rows between them."""


def command_rows(steps: Sequence[Step]) -> Iterator[Row]:
    """Yield the rows in the order in which to follow them. A step for a person ends a Run row."""
    yield from check_rows([step for step in steps if step.confirms_first])
    blocks = _blocks(steps)
    if any(label is Label.RUN for label, _ in blocks):  # or else the action says it all
        for place, (label, texts) in enumerate(blocks, 1):
            if label is Label.RUN:
                yield Row(label, "", pasted_lines(in_sequence(texts)))
            else:
                # The user is about to apply anyway, and no command waits for that.
                is_obvious = place == len(blocks) and texts == [APPLY.wait]
                yield from (Row(label, text, is_detail=is_obvious) for text in texts)
    yield from check_rows([step for step in steps if not step.confirms_first])


def is_one_line(rows: Sequence[Row]) -> bool:
    """Return whether the commands take no more room than saying where to find them."""
    return sum(len(row.lines) for row in rows if row.label is Label.RUN) == 1


def check_rows(steps: Sequence[Step]) -> Iterator[Row]:
    """Yield each read-only command, and what to look for in its output."""
    for command, look_for in dict.fromkeys((step.confirm, step.look_for) for step in steps):
        yield from Check(command, look_for).rows


def script(steps: Sequence[Step]) -> Iterator[str]:
    """Yield a command line for each Run row. Those that must wait for a person are comments."""
    for place, (label, texts) in enumerate(_blocks(steps)):
        if label is Label.RUN and not place:
            yield in_sequence(texts)
        elif label is Label.RUN:
            yield from (f"# {line}" for line in (_HELD, *in_sequence(texts).splitlines()))
        elif not place and steps[0].wait and commands(steps):  # no line of the action says so
            yield f"# Wait {steps[0].wait}."


def commands(steps: Sequence[Step]) -> tuple[str, ...]:
    """Return the commands of all Run rows."""
    return tuple(text for label, text in _parts(steps) if label is Label.RUN)


def _blocks(steps: Sequence[Step]) -> list[_Block]:
    groups = groupby(_parts(steps), key=lambda part: part[0])
    return [(label, list(dict.fromkeys(text for _, text in parts))) for label, parts in groups]


def _parts(steps: Sequence[Step]) -> Iterator[tuple[Label, str]]:
    done = {""}
    pairs = [_commands_of(step, steps[n:]) for n, step in enumerate(steps, 1)]
    for place, step in enumerate(steps):
        for command in pairs[place]:
            if command not in done:
                done.add(command)
                yield Label.RUN, command
        more_follows = any({*pair} - done for pair in pairs[place + 1 :])
        is_by_hand = not step.command and step.code != RecreatePods.code  # a Note has that
        if is_by_hand or step.scaled_by or (more_follows and (step.wait or not step.command)):
            yield Label.WAIT, _wait_for(step, steps, place)


def _commands_of(step: Step, later: Sequence[Step]) -> tuple[str, str]:
    """Return a step's prerequisite and command. A joint command comes with its last step."""
    if not (step.command and step.joint_command):
        return step.prerequisite, step.command
    is_last = all(each.joint_command != step.joint_command for each in later)
    return step.prerequisite, step.joint_command if is_last else ""


def _wait_for(step: Step, steps: Sequence[Step], place: int) -> str:
    if step.scaled_by:
        return f"until {step.scaled_by} has changed the number of replicas"
    if step.deployed_by and not step.command:
        return f"until the change is deployed by {step.deployed_by}"
    if step.wait:
        return step.wait
    if step.target is not None:
        return f"until you have changed {_changed_together(steps, place)}"
    return f"until you have done this: {step.message}"


def _changed_together(steps: Sequence[Step], place: int) -> str:
    """Name the object of the step at `place`, and those of its neighbours that a person edits."""

    def is_edit(step: Step) -> bool:
        has_other_wait = step.scaled_by or step.deployed_by or step.wait
        is_by_hand = not step.command and step.code != RecreatePods.code
        return is_by_hand and step.target is not None and not has_other_wait

    together = [steps[place]]
    if is_edit(steps[place]):
        before = list(takewhile(is_edit, reversed(steps[:place])))
        together = [*reversed(before), *takewhile(is_edit, steps[place:])]
    names = (e.owner or f"{e.target.kind} {e.target.name}" for e in together if e.target)
    return join_all(list(dict.fromkeys(map(str, names))))
