"""The rules for the form of an answer (docs/design/wording.md) that a program can check."""

import re
from collections.abc import Iterator

from tests.screens import Screen, ShownFix

MAX_LINES = 40
"""Later fixes are shortened above 36 lines, but each keeps its action, Result and Harm."""
MAX_MEDIAN_LINES = 22
MAX_VERDICT_WORDS = 45
MAX_ACTION_WORDS = 25
MAX_LABELS = 6
_UNWRAPPED = re.compile(
    r"""\s*(Run\ +|Check\ +)?                 # a command
        (kubectl|helm|kschedx|az|aws|gcloud|eksctl|printf|sleep|while)[ ]
    |[^.]*:\ kschedx\ [a-z]
    |.*[A-Z]:\ see\ (kubectl|az|aws|gcloud)[ ] # where to find a placeholder
    |\ {10,}[-+]\ |\ *(In\ git)?\ {2,}\S.*:$  # a diff, and the place that it changes
    |\s*(\d+\ )?\|\ \ |\s*-->                 # an excerpt of a manifest, and its file
    |\s*(\w[a-z ]+\ \ +)?\S+$                 # one name
    """,
    re.VERBOSE,
)
_VERBATIM = ("Run", "Check", "In git")
_EMPTY = re.compile(r"(?i)correct (what|the cause)|solve the problem|repair that$")
_NEEDS_NO_COMMAND = re.compile(
    r"(?i)(or, for a lasting fix, |or )?"
    r"(wait|add (a|\d+) (worker )?nodes?\b|keep the old value)"
)
_PRINTS_KNOWN_FIELD = re.compile(
    r"jsonpath=\{\.spec\.(\w+\.)*(nodeSelector|tolerations|pod\w*Affinity|hostNetwork"
    r"|containers\[\*\]\.(image|resources|ports))\}"
)
"""kschedx has read these fields, so that it can show their edit."""
_FORBIDDEN = {
    "a semicolon": r";",
    "an arrow or plus": r" -> | \+ ",
    "brackets in brackets": r"\([^()]*\(",
    "an amount in bytes": r"(?<![\w.=/-])\d{9,}(?![\w.-])",
    "a remark on kschedx's own work": r"message agrees|order of events was tried|work limit",
}


def without_reports(screen: str) -> str:
    """Return the screen without the block "Also reported", which claims no cause."""
    return re.sub(r"(?m)^Also reported.*\n(?: +.*\n)*", "", screen)


def too_wide(screen: str, width: int) -> list[str]:
    """Return the lines that exceed the width, except for commands, diffs and single long names."""
    lines = (line for line in screen.splitlines() if len(line) > width)
    return [line for line in lines if not _UNWRAPPED.match(line)]


def form_faults(screen: str, *, has_headline: bool = True) -> list[str]:
    """Return the rules that a short answer breaks. The findings of `check` have no headline."""
    return list(dict.fromkeys(_faults(screen, has_headline)))


def unready_fixes(text: str) -> list[str]:
    """Return the fixes that leave the reader with nothing to run, to edit or to wait for."""
    screen = Screen.of(text)
    if re.search(r"(?m)^kschedx (knows|found) no .*\n(?! +Check  )", text):
        return ["no fix, and no Check"]
    return [fix.action for fix in screen.fixes if not _is_ready(fix) or _EMPTY.search(fix.action)]


def _is_ready(fix: ShownFix) -> bool:
    check = fix.rows.get("Check", "")
    explains = "look for" in check or check.startswith("kschedx ") or "> more.json" in check
    explains = explains and not _PRINTS_KNOWN_FIELD.search(check)
    is_exact = fix.commands or fix.has_diff or fix.is_shortened
    return bool(is_exact or explains or _NEEDS_NO_COMMAND.match(fix.action))


def _faults(text: str, has_headline: bool) -> Iterator[str]:
    lines, screen = text.rstrip().splitlines(), Screen.of(text)
    if not lines:
        yield "no answer"
        return
    if len(lines) > MAX_LINES:
        yield f"{len(lines)} lines"
    is_short = len(screen.verdict.split()) <= MAX_VERDICT_WORDS and screen.verdict.endswith(".")
    if has_headline and not is_short:
        yield "the verdict is not one or two short sentences"
    if re.search(r"(fits none of \d+ nodes|does not fit the only node)\.?$", screen.verdict):
        yield "the verdict names no cause"
    if has_headline and len(screen.rows) > MAX_LABELS:
        yield f"{len(screen.rows)} labels"
    for fix in screen.fixes:
        if len(fix.action.split()) > MAX_ACTION_WORDS:
            yield f"a paragraph as the action of a fix: {fix.action}"
        if not ({"Result", "Check"} & fix.rows.keys() or re.match("(Or w|W)ait", fix.action)):
            yield f"a fix without Result or Check: {fix.action}"
    rows = (each.rows for each in (screen, *screen.fixes))
    texts = [text for each in rows for label, text in each.items() if label not in _VERBATIM]
    for prose in (screen.verdict, screen.outlook, *(fix.action for fix in screen.fixes), *texts):
        unquoted = re.sub(r'"[^"]*"', '"..."', prose)
        yield from (name for name, pattern in _FORBIDDEN.items() if re.search(pattern, unquoted))
