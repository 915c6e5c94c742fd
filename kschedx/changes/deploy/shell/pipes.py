"""The four kinds of shell pipes that `kschedx try` can read.

- Into programs that only display text: `kubectl get pods | grep web`.
- Into xargs: `kubectl get deploy -o name | xargs kubectl rollout restart`.
- With a new manifest: `kubectl create ... --dry-run=client -o yaml | kubectl apply -f -`.
- With a copy of an object: `kubectl get ... | kubectl patch --local ... | kubectl replace -f -`.
"""

import re
from collections.abc import Collection, Iterator, Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.changes.deploy.errors import ShellError
from kschedx.changes.deploy.kubectl.copies import VIEW_LAST_APPLIED
from kschedx.changes.deploy.kubectl.flags import (
    KubectlCall,
    leading_arguments,
    parse_call,
    parse_flags,
)
from kschedx.changes.deploy.kubectl.generators import printed_manifest
from kschedx.changes.deploy.shell import Line, PipedManifest
from kschedx.changes.deploy.shell.limits import LimitedCounter
from kschedx.changes.deploy.shell.programs import (
    SUPPORTED_PROGRAMS,
    kubectl_arguments,
    program_of,
    unsupported_program_error,
)

SEARCH_PROGRAMS: Final = ("grep", "egrep", "fgrep")
"""The programs that fail if they find nothing."""
DISPLAY_PROGRAMS: Final = (
    *SEARCH_PROGRAMS,
    *("base64", "cat", "column", "cut", "head", "less", "more", "sort", "tail", "tr", "uniq", "wc"),
)
"""The programs that only filter or format text. Their output is not computed."""
_XARGS_FLAGS: Final = "no-run-if-empty,r verbose,t max-args,n= placeholder,I="
"""The supported flags, in the notation of `parse_flags`: "long,short", and "=" for a value."""
_MANIFEST_INSTEAD: Final = "save the manifest and name it with -f, or use -f - <<EOF"


class Xargs(Record):
    """A call of GNU xargs."""

    words: tuple[str, ...]
    """The command that xargs runs, with its fixed arguments."""
    placeholder: str
    """The value of -I, which is replaced with each line of input; empty without -I."""
    batch: int
    """The value of -n, the most input items for one command; 0 for no limit."""
    runs_if_empty: bool

    def commands(self, text: str, characters: LimitedCounter) -> Iterator[tuple[str, ...]]:
        """Yield the words of each command that xargs runs for the input `text`.

        `characters` limits the size of the script's expansion, and raises TooLargeError beyond it.
        Raises ShellError if `text` has a quote or a backslash.
        """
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
    """Parse the words after "xargs".

    Raises UnreadableError, or its subclass ShellError, if the call is not supported.
    """
    error = ShellError("kschedx cannot read this xargs", "write xargs [-r] [-n N | -I {}] kubectl")
    # The flags of xargs end where a program such as kubectl is named.
    start = next(
        (i for i, word in enumerate(words) if program_of([word]) in SUPPORTED_PROGRAMS), None
    )
    if start is None:
        raise error
    call = KubectlCall("xargs", (), parse_flags(words[:start], _XARGS_FLAGS, strict=True))
    placeholder = call.flag_text("placeholder")
    max_args = call.flag_number("max-args", 1)
    has_other_words = "" in call.flags  # the key of the words that are not flags
    if has_other_words or max_args < 1 or (placeholder and max_args > 1):
        raise error
    batch = call.flag_number("max-args", 0)
    return Xargs(tuple(words[start:]), placeholder, batch, not call.is_set("no-run-if-empty"))


def is_copying_pipe(lines: Sequence[Line]) -> bool:
    """Return whether a pipe has only calls of kubectl, and begins by printing an object."""
    calls = [kubectl_arguments(line.words) for line in lines]
    if None in calls or any(line.stdin is not None for line in lines):
        return False
    verb = leading_arguments(calls[0] or [])
    return verb[:1] == ["get"] or " ".join(verb) == VIEW_LAST_APPLIED


def require_other_files(words: Sequence[str], saved_files: Collection[str]) -> None:
    """Raise ShellError if a command may read a file that the script has written.

    Nothing is really written, so the file on the disk is missing or has other contents.
    """
    flags = parse_flags(kubectl_arguments(words) or [], "filename,f=", strict=False)
    paths = ",".join(flags.get("filename", ())).split(",")
    may_be_folder = any(
        path not in ("", "-") and not path.endswith((".json", ".yaml", ".yml")) for path in paths
    )
    if may_be_folder or any(file in word for word in words for file in saved_files):
        problem = "kschedx cannot read a file that the script writes, or a folder that may have it"
        raise ShellError(problem, "leave out the command that saves the file")


def piped_manifest(words: Sequence[str]) -> PipedManifest:
    """Return what `kubectl create KIND --dry-run=client -o yaml` or `printf %s TEXT` prints.

    Raises a UsageError, such as ShellError, for any other command or one that cannot be read.
    """
    match words:
        case ["printf", "%s", text]:
            return PipedManifest(text)
    arguments = kubectl_arguments(words)
    if arguments is None:
        raise unsupported_program_error(words, "before a pipe", _MANIFEST_INSTEAD)
    call = parse_call(arguments)
    is_dry_run = call.flag_text("dry-run") in ("client", "true")
    is_printed = is_dry_run and call.flag_text("output") in ("yaml", "json")
    copies_cluster_object = "from" in call.flags  # as in `create job --from=cronjob/NAME`
    if not (call.verb.startswith("create ") and is_printed) or copies_cluster_object:
        problem = "a pipe into kubectl is read only after get, or create --dry-run=client -o yaml"
        raise ShellError(problem, _MANIFEST_INSTEAD)
    return printed_manifest(call)
