"""The three kinds of pipes that are read: for display, into xargs, and with a new manifest."""

import json
import re
from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.changes.deploy.errors import ShellError
from kschedx.changes.deploy.kubectl.flags import KubectlCall, flags_in, parse_call
from kschedx.changes.deploy.kubectl.generators import printed_manifest
from kschedx.changes.deploy.shell.limits import Counted
from kschedx.changes.deploy.shell.programs import (
    READ_PROGRAMS,
    kubectl_arguments,
    program_of,
    unread_program,
)

SEARCHES: Final = ("grep", "egrep", "fgrep")
"""The programs that fail if they find nothing."""
DISPLAYS: Final = (
    *SEARCHES,
    *("base64", "cat", "column", "cut", "head", "less", "more", "sort", "tail", "tr", "uniq", "wc"),
)
_XARGS_FLAGS: Final = "no-run-if-empty,r verbose,t max-args,n= placeholder,I="
_MANIFEST_INSTEAD: Final = "save the manifest and name it with -f, or use -f - <<EOF"


class Xargs(Record):
    """A call of GNU xargs."""

    words: tuple[str, ...]
    placeholder: str
    batch: int
    """The most arguments for one command; 0 for all."""
    runs_if_empty: bool

    def commands(self, text: str, characters: Counted) -> Iterator[tuple[str, ...]]:
        """Yield the words of each command for this input. Raises UnreadableError."""
        if re.search(r"""['"\\]""", text):
            raise ShellError("kschedx cannot read quotes in the input of xargs", "use -o name")
        if self.placeholder:
            uses = sum(word.count(self.placeholder) for word in self.words)
            characters.add(uses * len(text))
            program, *arguments = self.words
            for line in re.findall(r"\S.*", text):
                yield program, *(word.replace(self.placeholder, line) for word in arguments)
        elif items := text.split():
            size = self.batch or len(items)
            for start in range(0, len(items), size):
                yield *self.words, *items[start : start + size]
        elif self.runs_if_empty:
            yield self.words


def parse_xargs(words: Sequence[str]) -> Xargs:
    """Parse the words after "xargs". Raises UnreadableError."""
    error = ShellError("kschedx cannot read this xargs", "write xargs [-r] [-n N | -I {}] kubectl")
    start = next((n for n, word in enumerate(words) if program_of([word]) in READ_PROGRAMS), None)
    if start is None:
        raise error
    call = KubectlCall("xargs", (), flags_in(words[:start], _XARGS_FLAGS, strict=True))
    placeholder = call.text("placeholder")
    most = call.number("max-args", 1)
    if "" in call.flags or most < 1 or (placeholder and most > 1):
        raise error
    batch = call.number("max-args", 0)
    return Xargs(tuple(words[start:]), placeholder, batch, not call.is_set("no-run-if-empty"))


def piped_manifest(words: Sequence[str]) -> str:
    """Return what `kubectl create KIND --dry-run=client -o yaml` prints. Raises UsageError."""
    arguments = kubectl_arguments(words)
    if arguments is None:
        raise unread_program(words, "before a pipe", _MANIFEST_INSTEAD)
    call = parse_call(arguments)
    is_printed = call.text("dry-run") in ("client", "true") and call.text("output") in (
        "yaml",
        "json",
    )
    if not (call.verb.startswith("create ") and is_printed) or "from" in call.flags:
        problem = "a pipe into kubectl is read only after create KIND --dry-run=client -o yaml"
        raise ShellError(problem, _MANIFEST_INSTEAD)
    return json.dumps(printed_manifest(call))
