"""The flags that kubectl adds to a command, from the `defaults` in the user's kuberc.

For example, kuberc can make every `kubectl apply` server-side, and so make it fail on a conflict.

Upstream: kubectl pkg/kuberc/kuberc.go, applyOverrides.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import join_names
from kschedx.changes.deploy.errors import UnreadableError
from kschedx.changes.deploy.kubectl.flags import (
    READING_VERBS,
    flag_names,
    parse_call,
    safe_to_show,
    verb_of,
)
from kschedx.changes.deploy.shell.programs import kubectl_arguments, program_of
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import Doubt, DoubtCode

ReadDefaults = Callable[[], Mapping[str, Mapping[str, str]]]
"""A function that returns kuberc's defaults: by command, such as "apply", each flag's value."""

_FLAGS_WITHOUT_EFFECT: Final = (
    "allow-missing-template-keys",
    "cache-dir",
    "interactive",  # the user is assumed to confirm
    "show-managed-fields",
    "template",
    "v",
)
"""The flags that do not change what a command does to the cluster."""


class DefaultFlags(Record):
    """The flags that kuberc adds to one command."""

    arguments: tuple[str, ...] = ()
    """The flags that kschedx reads, as they would be written on the command line."""
    notes: tuple[str, ...] = ()
    """The note that tells the user about those flags, if there are any."""
    doubts: tuple[Doubt, ...] = ()
    """The doubt about the flags that kschedx cannot read, if there are any."""


def default_flags(words: Sequence[str], read_defaults: ReadDefaults) -> DefaultFlags:
    """Return the flags that kuberc adds to the words of a line. Raises KschedxError."""
    arguments = kubectl_arguments(words)
    # oc is another program, which is not known to read the file.
    if arguments is None or program_of(words) == "oc":
        return DefaultFlags()
    call = parse_call(arguments)
    values: dict[str, str] = {}
    for command, flags in read_defaults().items():
        if _is_spelling_of(command, call.verb):
            values.update(flags)
    # A flag on the command line overrides its default.
    names = [
        name for name in values if name not in call.flags and name not in _FLAGS_WITHOUT_EFFECT
    ]
    readable = flag_names(call.verb)
    added = tuple(f"--{name}={values[name]}" for name in names if name in readable)
    if call.verb in READING_VERBS:
        return DefaultFlags(added)

    # The values are left out of the messages, because they may be secrets.
    flags_to_note = [f"--{name}" for name in names if name in readable and name != "output"]
    unreadable = [safe_to_show(f"--{name}") for name in names if name not in readable]
    note = f"{call.name} takes {join_names(flags_to_note)} from your kuberc"
    doubt = f"{call.name} takes {join_names(unreadable)} from your kuberc, which is not simulated"
    return DefaultFlags(
        arguments=added,
        notes=(note,) if flags_to_note else (),
        doubts=(
            Doubt(
                doubt,
                code=DoubtCode.NOT_SIMULATED,
                subject=Uncertainty.DEFAULT_FLAGS.of(call.name, *unreadable),
            ),
        )
        if unreadable
        else (),
    )


def _is_spelling_of(command: str, verb: str) -> bool:
    """Return whether a command in kuberc, such as "create ns", is a spelling of this verb."""
    try:
        return verb_of(command.split()) == verb
    except UnreadableError:  # kuberc may also have commands that kschedx does not read
        return False
