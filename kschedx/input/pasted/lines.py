"""Undoes what terminals, chats and editors do to the lines that kubectl printed.

Pasted output may have colour codes, the "> " of a quotation, the fences of a Markdown code block,
or line breaks at the terminal's last column. `clean_lines` removes these, so that the other readers
of pasted text see what kubectl wrote.
"""

import re
from collections.abc import Iterable
from itertools import chain, pairwise
from typing import Final

from kschedx.model.ecosystem.event_phrases import PHRASES

FENCE: Final = "```"
"""The line that replaces any start or end of a code block, such as "~~~" or "</pre>"."""
OMISSION_MARK: Final = re.compile(
    r"(?i)\s*+(?:#\s*+)?(?:[\[(<]? ?(?:\.{2,}|…+) ?[\])>]?"
    r"|(?:[-\[(<.… ]{1,9}|(?<= ))[a-z ]{0,20}(?:snip|cut|omitted|truncated|redacted"
    r"|removed)[a-z ]{0,30}[-\])>.… ]{1,9})$"
)
"""Pattern of a line that stands for lines that were left out, such as "..." or "<snip>"."""
_COLOURS: Final = re.compile(r"(?:\x1b|\^\[|␛)\[[0-9;?]{0,40}[A-Za-z]")
_QUOTATION_PREFIX: Final = re.compile(r"(?m)^ {0,3}(?:> ?)+")
_COMMENTS: Final = re.compile(r"(?m)(?:^ {0,12}#.*\n?)+")
_KUBECTL_OUTPUT: Final = re.compile(
    r"(?m)^(?:Name:  |Events:|NAME .* AGE|.{0,80}\b(?:Normal|Warning) +[A-Z][a-z]+[A-Z ])"
)
"""Pattern of a line that is evidently kubectl's output."""
_MARKDOWN_ROW: Final = re.compile(r"(?m)^ {0,3}\| ?(.*)\| ?$")
_FENCES: Final = re.compile(
    r"(?m)^[ \t]{0,12}(?:(?:`{3,9}|~~~)[\w-]{0,20} ?$|```|`(?=[A-Z]))|```"
    r"|</?(?:pre|code)>|\{(?:code|noformat)\}"
)
_PROSE_BEFORE: Final = re.compile(
    r"^[^`]*```(?=(?:Name|Events): |Events:$|NAME(?:SPACE)? |LAST SEEN)"
)
"""Pattern of prose and an opening fence, on the same line as kubectl's output. Chats allow that."""
_PROSE_AFTER: Final = re.compile(r"(?<=\S)``` [^`]*$")
"""Pattern of a closing fence and prose, on the same line as kubectl's output."""
_REPLACEMENTS: Final = frozendict() | {
    "\r\n": "\n",
    "\r": "\n",
    "\\r\n": "\n",  # kubectl escapes a carriage return inside a message
    "\xa0": " ",
    "\u200b": "",
    "\u2018": "'",
    "\u2019": "'",
    "\u201c": '"',
    "\u201d": '"',
    "&lt;": "<",
    "&gt;": ">",
    "&quot;": '"',
    "&#39;": "'",
}
_NEW_LINE_START: Final = re.compile(
    r" *(?:Normal|Warning) +[A-Z]| *[A-Z][\w -]{0,50}:(?:  |$)"
    r"|\S+ +(?:\S+ +)?(?:Normal|Warning) |[$#] |```"
    r"|Mounting \w+: |Output: |\[?[\w.-]+@[\w.-]+[: ]\S{0,80}[$#]"
)
"""Pattern of the start of a line that cannot be the rest of a wrapped line.

That is an event, a label, a prompt, a fence, or a further line of the kubelet's message on a mount.
"""
_SCHEDULER_WORDS: Final = """
    affinity affinity/selector all anti-affinity are available bind claim claims constraints count
    cpu created deallocate deleted devices didn't disk ephemeral existing filtered found free had
    have helpful hostname immediate incoming insufficient label many match memory missing new
    node(s) nodes persistent persistentvolume's persistentvolumeclaim persistentvolumeclaims
    plugin(s) pod's pods ports preemption prefilter pressure readwriteoncepod requested required
    resourceclaim rules satisfy schedule scheduling spread taint taint(s) taints the topology
    unavailable unbound unschedulable untolerated victims were
"""
_KNOWN_WORDS: Final = frozenset(
    " ".join((_SCHEDULER_WORDS, *chain(*PHRASES.values()))).lower().split()
)
"""The words of the messages that kschedx understands.

They show whether a line was wrapped between two words, or in the middle of one.
"""
_DOUBLE_SPACING_THRESHOLD: Final = 12
"""In a text with more lines than this, an empty line after every line is taken for an artifact."""
_MIN_TERMINAL_WIDTH: Final = 60
_MAX_TERMINAL_WIDTH: Final = 320


def clean_lines(text: str) -> dict[int, str]:
    """Return the lines by line number, without colours, quotation prefixes, tabs and wrapping."""
    # The tests with `in` spare a long text the searches that cannot match.
    for old, new in _REPLACEMENTS.items():
        if old[0] in text:
            text = text.replace(old, new)
    if "[" in text:
        text = _COLOURS.sub("", text)
    if "\n>" in text or "\n >" in text or text.startswith(">"):
        text = _QUOTATION_PREFIX.sub("", text)
    if any(mark in text for mark in ("`", "~~~", "<pre>", "<code>", "{code}", "{noformat}")):
        text = "\n".join(map(_without_fence, text.split("\n")))
    if "#" in text:
        text = _COMMENTS.sub(_uncomment_output, text)
    if "|" in text:
        text = _MARKDOWN_ROW.sub(lambda row: row[1].replace("|", "  "), text)
    clean = _expand_tabs if "\t" in text else str.rstrip
    lines = {number: clean(line) for number, line in _join_wrapped_lines(text.split("\n"))}
    has_adjacent_lines = any(line and next_line for line, next_line in pairwise(lines.values()))
    has_doubled_breaks = len(lines) > _DOUBLE_SPACING_THRESHOLD and not has_adjacent_lines
    if has_doubled_breaks:  # as some editors produce them
        return {number: line for number, line in lines.items() if line}
    return lines


def indentation(line: str) -> int:
    """Count the spaces at the start of a line."""
    return len(line) - len(line.lstrip())


def _uncomment_output(comments: re.Match[str]) -> str:
    """Remove the "#" before each line of a block of comments, if the block has kubectl's output."""
    without_marks = re.sub(r"(?m)^ {0,12}# ?", "", comments[0])
    return without_marks if _KUBECTL_OUTPUT.search(without_marks) else comments[0]


def _without_fence(line: str) -> str:
    """Remove the fences of code blocks from a line. A line with nothing else becomes FENCE."""
    line = _PROSE_AFTER.sub("", _PROSE_BEFORE.sub("", line))
    rest, fence_count = _FENCES.subn("", line)
    return rest if rest.strip() or not fence_count else FENCE


def _expand_tabs(line: str) -> str:
    """Expand the tabs of the indentation. Any other tab separates two columns."""
    depth = indentation(line)
    return (line[:depth].expandtabs() + line[depth:].replace("\t", "  ")).rstrip()


def _join_wrapped_lines(lines: list[str]) -> Iterable[tuple[int, str]]:
    """Join the lines that a terminal has wrapped at its last column, and number the lines."""
    width = _terminal_width(lines)
    if not width:
        return enumerate(lines, 1)
    joined: list[tuple[int, list[str]]] = []
    parts: list[str] = []
    for number, (previous, line) in enumerate(pairwise(("", *lines)), 1):
        # Copying from a terminal drops a space in the last column, so a full line may be shorter.
        is_previous_full = width - 1 <= len(previous) <= width
        if is_previous_full and line and not _NEW_LINE_START.match(line):
            needs_space = len(previous) < width or _are_two_words(previous, line)
            parts.append((" " if needs_space else "") + line)
        else:
            parts = [line]
            joined.append((number, parts))
    return ((number, "".join(line_parts)) for number, line_parts in joined)


def _terminal_width(lines: list[str]) -> int:
    """Return the width of the terminal that has wrapped these lines; 0 if none has.

    The only candidate is the length of the longest line of output. A terminal wraps at its last
    column, but an editor wraps before the word that does not fit. Most breaks must look like a
    terminal's.
    """
    # Output has columns, or is a scheduler's "0/3 nodes are available". Prose may be longer.
    width = max((len(line) for line in lines if "  " in line or "0/" in line), default=0)
    if not _MIN_TERMINAL_WIDTH <= width <= _MAX_TERMINAL_WIDTH:
        return 0
    breaks = 0
    terminal_breaks = 0
    for line, next_line in pairwise(lines):
        # One column short of the width, a terminal and an editor explain a break equally well.
        if not _may_be_wrapped(line, next_line, width) or len(line) == width - 1:
            continue
        breaks += 1
        is_between_words = line.endswith((".", ",", ":")) or _are_two_words(line, next_line)
        if len(line) == width and not is_between_words:
            terminal_breaks += 1
    return width if 2 * terminal_breaks > breaks else 0


def _may_be_wrapped(line: str, next_line: str, width: int) -> bool:
    """Return whether `next_line` may be the rest of `line`, which did not fit into `width`."""
    if not next_line[:1].strip():  # it is empty or indented
        return False
    first_word = next_line.split()[0]
    if not len(line) <= width <= len(line) + len(first_word):
        return False
    has_columns = "   " in next_line and " " in next_line.strip()
    return not has_columns and not _NEW_LINE_START.match(next_line)


def _are_two_words(line: str, next_line: str) -> bool:
    """Return whether a line ends in one known word and the next line starts with another."""
    end = line.rpartition(" ")[2].lower()
    start = next_line.partition(" ")[0].lower().rstrip(".,:")
    is_end_known = end in _KNOWN_WORDS or end.isdecimal()
    # The name of any resource may follow "Insufficient".
    is_start_known = start in _KNOWN_WORDS or (end == "insufficient" and start[:1].isalpha())
    return is_end_known and is_start_known and end + start not in _KNOWN_WORDS
