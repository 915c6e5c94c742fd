"""Undoes what terminals, chats and editors do to the lines that kubectl printed."""

import re
from collections.abc import Iterable
from itertools import chain, pairwise
from typing import Final

from kschedx.model.ecosystem.event_phrases import PHRASES

FENCE: Final = "```"
"""The line that stands for any border of a block of code."""
CUT: Final = re.compile(
    r"(?i)\s*+(?:#\s*+)?(?:[\[(<]? ?(?:\.{2,}|…+) ?[\])>]?"
    r"|(?:[-\[(<.… ]{1,9}|(?<= ))[a-z ]{0,20}(?:snip|cut|omitted|truncated|redacted"
    r"|removed)[a-z ]{0,30}[-\])>.… ]{1,9})$"
)
"""Pattern of a line that stands for lines that were left out, such as "..." or "<snip>"."""
_COLOURS: Final = re.compile(r"(?:\x1b|\^\[|␛)\[[0-9;?]{0,40}[A-Za-z]")
_QUOTED: Final = re.compile(r"(?m)^ {0,3}(?:> ?)+")
_COMMENTS: Final = re.compile(r"(?m)(?:^ {0,12}#.*\n?)+")
_OUTPUT: Final = re.compile(
    r"(?m)^(?:Name:  |Events:|NAME .* AGE|.{0,80}\b(?:Normal|Warning) +[A-Z][a-z]+[A-Z ])"
)
_MARKDOWN_ROW: Final = re.compile(r"(?m)^ {0,3}\| ?(.*)\| ?$")
_FENCES: Final = re.compile(
    r"(?m)^[ \t]{0,12}(?:(?:`{3,9}|~~~)[\w-]{0,20} ?$|```|`(?=[A-Z]))|```"
    r"|</?(?:pre|code)>|\{(?:code|noformat)\}"
)
_PROSE_BEFORE: Final = re.compile(
    r"^[^`]*```(?=(?:Name|Events): |Events:$|NAME(?:SPACE)? |LAST SEEN)"
)
_PROSE_AFTER: Final = re.compile(r"(?<=\S)``` [^`]*$")
"""Patterns of prose on the line of a fence, as chats allow it."""
_REPLACED: Final = {
    "\r\n": "\n",
    "\r": "\n",
    "\\r\n": "\n",  # kubectl shows the returns in a message in this way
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
_OWN_LINE: Final = re.compile(
    r" *(?:Normal|Warning) +[A-Z]| *[A-Z][\w -]{0,50}:(?:  |$)"
    r"|\S+ +(?:\S+ +)?(?:Normal|Warning) |[$#] |```"
    r"|Mounting \w+: |Output: |\[?[\w.-]+@[\w.-]+[: ]\S{0,80}[$#]"
)
"""Pattern of the start of a line that is not the rest of the line before."""
_SCHEDULER_WORDS: Final = """
    affinity affinity/selector all anti-affinity are available bind claim claims constraints count
    cpu created deallocate deleted devices didn't disk ephemeral existing filtered found free had
    have helpful hostname immediate incoming insufficient label many match memory missing new
    node(s) nodes persistent persistentvolume's persistentvolumeclaim persistentvolumeclaims
    plugin(s) pod's pods ports preemption prefilter pressure readwriteoncepod requested required
    resourceclaim rules satisfy schedule scheduling spread taint taint(s) taints the topology
    unavailable unbound unschedulable untolerated victims were
"""
_WORDS: Final = frozenset(" ".join((_SCHEDULER_WORDS, *chain(*PHRASES.values()))).lower().split())
"""The words of the messages that kschedx understands."""
_MIN_SPACED: Final = 12
"""The number of lines from which a gap after every line is the work of an editor."""
_NARROWEST: Final = 60
_WIDEST: Final = 320


def clean_lines(text: str) -> dict[int, str]:
    """Return the lines by number, without colours, quotation marks, tabs and soft breaks."""
    for old, new in _REPLACED.items():
        if old[0] in text:
            text = text.replace(old, new)
    if "[" in text:
        text = _COLOURS.sub("", text)
    if "\n>" in text or "\n >" in text or text.startswith(">"):
        text = _QUOTED.sub("", text)
    if any(mark in text for mark in ("`", "~~~", "<pre>", "<code>", "{code}", "{noformat}")):
        text = "\n".join(map(_without_fence, text.split("\n")))
    if "#" in text:
        text = _COMMENTS.sub(_uncommented, text)
    if "|" in text:
        text = _MARKDOWN_ROW.sub(lambda row: row[1].replace("|", "  "), text)
    clean = _without_tabs if "\t" in text else str.rstrip
    lines = {number: clean(line) for number, line in _unwrapped(text.split("\n"))}
    is_spaced = len(lines) > _MIN_SPACED and not any(map(all, pairwise(lines.values())))
    return {number: line for number, line in lines.items() if line} if is_spaced else lines


def indentation(line: str) -> int:
    """Count the spaces at the start of a line."""
    return len(line) - len(line.lstrip())


def _uncommented(comments: re.Match[str]) -> str:
    """Remove the marks before lines of comments, if kubectl has printed any of them."""
    bare = re.sub(r"(?m)^ {0,12}# ?", "", comments[0])
    return bare if _OUTPUT.search(bare) else comments[0]


def _without_fence(line: str) -> str:
    line = _PROSE_AFTER.sub("", _PROSE_BEFORE.sub("", line))
    rest, count = _FENCES.subn("", line)
    return rest if rest.strip() or not count else FENCE


def _without_tabs(line: str) -> str:
    """Expand the tabs of the indentation. Any other tab separates two columns."""
    depth = indentation(line)
    return (line[:depth].expandtabs() + line[depth:].replace("\t", "  ")).rstrip()


def _unwrapped(lines: list[str]) -> Iterable[tuple[int, str]]:
    """Join the lines that a terminal has broken at its last column, and number the lines."""
    width = _terminal_width(lines)
    if not width:
        return enumerate(lines, 1)
    joined: list[tuple[int, list[str]]] = []
    for number, (before, line) in enumerate(pairwise(("", *lines)), 1):
        # Copying drops the spaces at the end of a row.
        if width - 1 <= len(before) <= width and line and not _OWN_LINE.match(line):
            has_space = len(before) < width or _are_two_words(before, line)
            joined[-1][1].append((" " if has_space else "") + line)
        else:
            joined.append((number, [line]))
    return ((number, "".join(parts)) for number, parts in joined)


def _terminal_width(lines: list[str]) -> int:
    """Return the length that many lines have and that only prose exceeds; 0 if there is none."""
    longest = max((len(line) for line in lines if "  " in line or "0/" in line), default=0)
    if not _NARROWEST <= longest <= _WIDEST:
        return 0
    # A terminal breaks at its last column, and an editor before the word that does not fit.
    is_cut = [
        len(line) == longest and not (line.endswith((".", ",", ":")) or _are_two_words(line, after))
        for line, after in pairwise(lines)
        if after[:1].strip() and len(line) + len(after.split()[0]) >= longest >= len(line)
        if not _OWN_LINE.match(after) and not ("   " in after and " " in after.strip())
        if len(line) != longest - 1  # both explain such a line
    ]
    return longest if 2 * sum(is_cut) > len(is_cut) else 0


def _are_two_words(line: str, after: str) -> bool:
    """Return whether the end of a line and the start of the next are no parts of one word."""
    end = line.rpartition(" ")[2].lower()
    start = after.partition(" ")[0].lower().rstrip(".,:")
    is_known = start in _WORDS or (end == "insufficient" and start[:1].isalpha())  # any resource
    return (end in _WORDS or end.isdecimal()) and is_known and end + start not in _WORDS
