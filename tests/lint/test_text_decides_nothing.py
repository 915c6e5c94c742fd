"""Code decides from typed values, and never from the sentences and rows that kschedx writes.

Otherwise a change of wording would change a verdict or a fix. This finds the functions that
compare or search such a text, or ask whether a row with some label exists. Only those listed
below may. The cluster's own messages, such as an event's, may be read freely.

The search goes by names, not by types: `risk.message` is such a text, but `event.message` is not.
It also finds each search for a phrase, such as "does not exist", in a text of unknown origin.
"""

import ast
import re
from functools import cache
from pathlib import Path

import pytest

from tests.lint.functions import functions_in

PACKAGE = Path(__file__).parents[2] / "kschedx"
DECIDING_LAYERS = ("advice", "answers", "changes", "diagnosis", "findings")

OWN_WORDS = {"clause", "headline", "shared_reason", "namespace_deletion_clause", "prediction"}
"""The attributes and variables that hold kschedx's words, whichever object has them."""
TEXT_FIELDS = {
    "message",
    "cause",
    "label",
    "text",
    "note",
    "effect_note",
    "reason",
    "outlook",
    "action",
}
"""The attributes that hold kschedx's words if their object is named like one of `WRITERS`."""
WRITERS = re.compile(
    r"(^|_)(risk|doubt|issue|origin|finding|f|row|summary|lead|statement|obstacle|fix|worst"
    r"|refusal|hindrance|found|change|step)s?$"
)
SEARCHING_METHODS = {"startswith", "endswith", "find", "index", "count", "partition", "split"}
PATTERN_METHODS = {"search", "match", "fullmatch", "findall"}
PHRASE = re.compile(r"[A-Za-z)] [A-Za-z(]|^ [a-z]|[a-z]:? $")
FOREIGN_TEXTS = re.compile(
    r"\b(verb|recorded(_message|_tail)?|scheduler_message|quoted_reason"
    r"|(event|condition|attempt|reason)\.(text|message))\b"
)
"""The names of the texts that kubectl, the scheduler or the cluster words, also in a replay."""
FOREIGN_FILES = ("diagnosis/reported/recorded.py",)
"""The files that do nothing but parse the cluster's messages."""

FOR_DISPLAY = {
    "advice/commands/run_rows.py: is_one_line",
    "advice/kubectl/diffs.py: with_each_diff_once",
    "advice/remedies/corrections/wording.py: _describe_replacements",
    "advice/remedies/diagnosis_steps/scheduler/usual_steps.py: usual_steps",
    "advice/rights.py: _shows_row",
    "advice/wording/fixes.py: _describe_edits",
    "advice/wording/fixes.py: _edit_rows",
    "answers/manifests/check_repository.py: _merge_findings",
    "answers/manifests/finding_places.py: FindingPlaces._locate_fix",
    "answers/nodes/fragile.py: doubt_rows",
    "answers/overview/incidents.py: _common_reason",
    "answers/pending/watch.py: watch",
    "answers/preemption/preempt_rows.py: _diagnosis_rows",
    "changes/deploy/helm/rendering.py: ChartRenderer._run_helm_template",
    "changes/deploy/manifests/simulated.py: ManifestApply.of",
    "changes/deploy/manifests/simulated.py: SimulatedApply.refused_pods",
    "changes/detection/detectors/no_rollout.py: _build_origin",
    "changes/detection/new_pods/additions.py: notes_on_additions",
    "changes/scenarios/rollout/deadlock.py: DeadlockCause.summary",
    "changes/verdicts/assessment.py: Assessment._causes_of_other_losses",
    "changes/verdicts/assessment.py: Assessment._risks_named_with_worst",
    "changes/verdicts/assessment.py: Assessment._risks_not_shown_elsewhere",
    "changes/verdicts/assessment.py: Assessment.of",
    "changes/verdicts/same_risk.py: is_same_risk",
    "findings/check.py: _mark_if_not_new",
    "findings/rules.py: group_by_origin",
}
"""The functions that only lay an answer out, mostly so that it does not say a thing twice."""


def last_name(node: ast.AST) -> str:
    """Return "risks" for `result.risks[0]`."""
    while isinstance(node, ast.Subscript):
        node = node.value
    return getattr(node, "attr", None) or getattr(node, "id", "")


def is_row_label(node: ast.AST) -> bool:
    return (
        isinstance(node, ast.Attribute)
        and node.attr == "label"
        and last_name(node.value).endswith("row")
    )


def is_text_of_self(node: ast.AST) -> bool:
    return (
        isinstance(node, ast.Attribute)
        and node.attr in TEXT_FIELDS
        and last_name(node.value) == "self"
    )


def has_own_words(node: ast.AST) -> bool:
    """Return whether the value is a text of kschedx, or a tuple with one."""
    match node:
        case ast.Tuple(elts=parts) | ast.BoolOp(values=parts):
            return any(map(has_own_words, parts))
        case ast.Call(func=ast.Attribute(value=text, attr="lower" | "casefold" | "strip")):
            return has_own_words(text)
        case ast.Attribute(value=holder, attr=field) if field in TEXT_FIELDS:
            return bool(WRITERS.search(last_name(holder))) and not is_row_label(node)
    return last_name(node) in OWN_WORDS


def is_phrase(node: ast.AST) -> bool:
    """Return whether the value is a literal text of several words, or a collection with one."""
    match node:
        case ast.Constant(value=str(text)):
            return bool(PHRASE.search(text))
        case ast.JoinedStr(values=parts) | ast.Tuple(elts=parts) | ast.Set(elts=parts):
            return any(map(is_phrase, parts))
    return False


def searches_for_phrase(node: ast.AST) -> bool:
    """Return whether the code looks for a phrase in a text that kschedx may have written."""
    match node:
        case ast.Compare(left=left, comparators=others):
            operands = [left, *others]
        case ast.Call(func=ast.Attribute(value=text, attr=method), args=[wanted, *others]) if (
            method in SEARCHING_METHODS | PATTERN_METHODS
        ):
            operands = [text, wanted, *others]
        case _:
            return False
    texts = (ast.unparse(operand) for operand in operands if not is_phrase(operand))
    return any(map(is_phrase, operands)) and not any(map(FOREIGN_TEXTS.search, texts))


def makes_subject(node: ast.AST) -> bool:
    return ast.unparse(node).partition(".")[0] in ("RiskSubject", "Uncertainty", "Objection")


def uses_text_as_key(node: ast.AST) -> bool:
    match node:
        case ast.SetComp(elt=key) | ast.DictComp(key=key):
            return has_own_words(key)
        case ast.Call(func=ast.Attribute(attr="setdefault" | "add"), args=[key, *_]):
            return has_own_words(key)
        case ast.Call(func=ast.Attribute(value=maker), args=details) if makes_subject(maker):
            return any(last_name(detail) in TEXT_FIELDS | OWN_WORDS for detail in details)
    return False


def reads_text(node: ast.AST) -> bool:
    if searches_for_phrase(node) or uses_text_as_key(node):
        return True
    match node:
        case ast.Compare(left=left, ops=[operator, *_], comparators=others):
            is_by_identity = isinstance(operator, ast.Is | ast.IsNot)
            return not is_by_identity and any(map(has_own_words, (left, *others)))
        case ast.Call(func=ast.Attribute(value=text, attr=method)) if method in SEARCHING_METHODS:
            return has_own_words(text)
        case ast.Call(func=ast.Attribute(attr=method), args=texts) if method in PATTERN_METHODS:
            return any(map(has_own_words, texts))
        case ast.Call(func=ast.Name(id="any" | "all" | "sum"), args=[values]):
            # To sort or filter rows by their labels is layout. To ask whether one exists is not.
            return any(map(is_row_label, ast.walk(values)))
        case ast.Assign(targets=[target], value=value) if last_name(target).endswith("key"):
            return has_own_words(value)
        case ast.FunctionDef(name=name) if name.endswith("key"):
            returned = (part.value for part in ast.walk(node) if isinstance(part, ast.Return))
            fields = (field for value in filter(None, returned) for field in ast.walk(value))
            return any(has_own_words(field) or is_text_of_self(field) for field in fields)
    return False


def readers_in(tree: ast.Module) -> list[str]:
    """Return the names of the functions that read a text of kschedx."""
    return [name for name, body in functions_in(tree) if any(map(reads_text, ast.walk(body)))]


@cache
def all_readers() -> set[str]:
    return {
        f"{path.relative_to(PACKAGE).as_posix()}: {name}"
        for layer in DECIDING_LAYERS
        for path in (PACKAGE / layer).rglob("*.py")
        if not path.as_posix().endswith(FOREIGN_FILES)
        for name in readers_in(ast.parse(path.read_text()))
    }


def test_no_function_decides_from_a_sentence_or_a_row() -> None:
    assert sorted(all_readers() - FOR_DISPLAY) == []


def test_no_exception_outlives_its_need() -> None:
    assert sorted(FOR_DISPLAY - all_readers()) == []


@pytest.mark.parametrize(
    "body",
    [
        "return self.code, self.message",
        "is_new = known_risks[0].clause != risks[0].clause",
        "if self.clause != self.origin.headline: pass",
        "found = any(row.label is Label.PREEMPTION for row in self.rows)",
        "found = 'deadlock' in risk.message.lower()",
        "found = summary.cause.startswith('if ')",
        "found = re.search('quota', row.text)",
        "found = (finding.object, finding.label) in known",
        "key = issue.topic, origin.headline",
        "found = item.why.endswith('does not exist')",
        "found = f'{name} is refused' in error.message",
        "found = state in ('is Pending', 'has failed')",
        "found = re.match('it needs (.*)', words)",
        "known = {refusal.message for refusal in refusals}",
        "by_message.setdefault(doubt.message, doubt)",
        "subject = RiskSubject.of(Aspect.COMMAND, error.message)",
        "subject = Uncertainty.QUOTA.of(name, refusal.clause)",
        "subject = Objection.ADMISSION.of(refusal.message)",
    ],
)
def test_reading_of_a_text_is_found(body: str) -> None:
    source = f"class Risk:\n def key(self):\n  {body}"

    assert readers_in(ast.parse(source)) == ["Risk.key"]


@pytest.mark.parametrize(
    "body",
    [
        "found = 'Insufficient' in event.message",
        "found = 'had untolerated taint' in condition.message",
        "found = call.verb == 'rollout status'",
        "found = risk.code is RiskCode.STUCK",
        "rows = [row for row in rows if row.label is not Label.NOTE]",
        "text = f'{risk.clause}: {risk.cause}' if risk.cause else risk.clause",
    ],
)
def test_writing_and_typed_decisions_pass(body: str) -> None:
    assert readers_in(ast.parse(f"def describe():\n {body}")) == []


def needs_subject(call: ast.Call) -> bool:
    code, workload = map(ast.unparse, call.args[:2])
    return workload == "None" or code in ("RiskCode.SIDE_EFFECT", "RiskCode.UNDONE")


def test_risk_has_a_subject_if_its_code_and_workload_do_not_identify_it() -> None:
    """Without one, two different risks would have the same key, and one would be dropped."""
    has_subject = {
        f"{path.name}:{node.lineno}": any(keyword.arg == "subject" for keyword in node.keywords)
        for path in (PACKAGE / "changes" / "detection" / "detectors").glob("*.py")
        for node in ast.walk(ast.parse(path.read_text()))
        if isinstance(node, ast.Call) and ast.unparse(node.func) == "Risk" and needs_subject(node)
    }

    assert has_subject
    assert [place for place, has_one in has_subject.items() if not has_one] == []


def identifies_doubt(call: ast.Call) -> bool:
    """Return whether a doubt has a subject, with values if its message has any."""
    given = {keyword.arg: keyword.value for keyword in call.keywords}
    positional = call.args[1:2] if last_name(call.func) == "Doubt" else []
    match given.get("subject", *positional):
        case None:
            return False
        case ast.Call(args=[]):
            return "objects" in given or not isinstance(call.args[0], ast.JoinedStr)
    return True


def test_doubt_has_a_subject_with_the_values_of_its_message() -> None:
    """Without them, a doubt that a fix adds could pass for one that the change had already."""
    is_identified = {
        f"{path.name}:{node.lineno}": identifies_doubt(node)
        for path in PACKAGE.rglob("*.py")
        if re.search("Doubt|Undecided|add_doubt", source := path.read_text())
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.Call)
        and last_name(node.func) in ("Doubt", "UndecidedError", "add_doubt")
    }

    assert is_identified
    assert [place for place, has_one in is_identified.items() if not has_one] == []


@pytest.mark.parametrize(
    "source",
    [
        "Doubt('a wait is not simulated')",
        "request.add_doubt(f'a wait for {name} is not simulated', subject=Uncertainty.WAIT.of())",
    ],
)
def test_doubt_without_values_is_found(source: str) -> None:
    call = ast.parse(source, mode="eval").body

    assert isinstance(call, ast.Call)
    assert not identifies_doubt(call)
