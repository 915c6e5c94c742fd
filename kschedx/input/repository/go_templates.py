"""Evaluates the Go templates of an ApplicationSet, such as `{{ default .name .namespace }}`.

A text that only looks up parameters is filled in here, and needs no program. Any other text is
rewritten for Helm, which has the same template language, and is evaluated in a generated chart.
RenderError means that Argo CD fails too, and OutOfReachError that the result is not known.

Upstream: argoproj/argo-cd applicationset/utils/utils.go.
"""

from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import ABSENT, Address, value_at
from kschedx.input.files.unrendered import CHART, CHART_FILE
from kschedx.input.repository.builds import Name, as_json
from kschedx.input.repository.charts import Chart
from kschedx.input.repository.downloads import Downloads
from kschedx.input.repository.go_rewriting import (
    HELPERS,
    MissingKey,
    for_evaluation,
    for_parsing,
    require_known_functions,
)
from kschedx.input.repository.go_syntax import (
    Action,
    Template,
    Token,
    TokenKind,
    excerpt,
    invalid_template_error,
    tokenize,
)
from kschedx.input.repository.helm import HelmBuild
from kschedx.input.repository.plain_values import format_scalar
from kschedx.input.repository.problems import (
    EXPAND_IT_YOURSELF,
    NotRenderedError,
    OutOfReachError,
    RenderError,
    SetupError,
)
from kschedx.input.repository.tree import File
from kschedx.model.api.release import Release
from kschedx.model.snapshot.snapshot import Source

Parameters = Mapping[str, Any]
_SYNTAX_ERROR: Final = lazy_compile(r"parse error at \(\w+/templates/written/_\d+:\d+\): ([^\n]+)")
"""Matches helm's message for a text that it cannot parse. The group is the reason."""
_FAILURE_OF_HELPER: Final = lazy_compile(r"\b(absent|no-value):((?:[0-9a-f]{2})+);")
"""Matches the message with which one of `HELPERS` fails. The second group is the subject."""
_MAX_PLAIN_NUMBER: Final = 999_999
"""The largest number that is filled in without Helm. Go may print a larger one with an exponent."""
_CHART: Final = frozendict() | {
    CHART_FILE: b"{apiVersion: v2, name: set, version: 1.0.0}",
    "templates/_helpers": HELPERS,
    # Unlike `tpl`, `include` leaves the result as it is.
    "templates/results.yaml": b"""
{{- $input := .Files.Get "input.json" | fromJson }}
kind: Results
results:
{{- range $parameters := $input.parameters }}
-
{{- range $number := until (int $input.count) }}
  - {{ include (printf "set/templates/_%d" $number) $parameters | toJson }}
{{- end }}
{{- end }}
""",
}


class _AbsentParameterError(NotRenderedError):
    """A template reads a parameter that is not set, and has the option missingkey=error."""

    def __init__(self, field: str) -> None:
        why = f"its template reads {excerpt(field)}, which a generator does not set"
        super().__init__(f"{why} (missingkey=error)")


def evaluate(
    texts: Sequence[str], parameter_sets: Sequence[Parameters], missing_key: MissingKey
) -> list[dict[str, str]]:
    """Return for each set of parameters the result of each text. Raises NotRenderedError."""
    try:
        return _evaluate(texts, parameter_sets, missing_key)
    except _AbsentParameterError as error:
        raise RenderError(str(error)) from None


def evaluate_if_complete(text: str, parameter_sets: Sequence[Parameters]) -> list[str]:
    """Return for each set the result of a text, or the text itself if the set lacks a parameter."""
    try:
        return [result[text] for result in _evaluate([text], parameter_sets, MissingKey.ERROR)]
    except _AbsentParameterError:
        if len(parameter_sets) == 1:
            return [text]
    return [evaluate_if_complete(text, [parameters])[0] for parameters in parameter_sets]


def _evaluate(
    texts: Sequence[str], parameter_sets: Sequence[Parameters], missing_key: MissingKey
) -> list[dict[str, str]]:
    results: list[dict[str, str]] = [{} for _ in parameter_sets]
    if not parameter_sets:
        return results
    for text in texts:
        require_known_functions(tokenize(text))
    for_helm: dict[str, None] = {}
    for text in texts:
        for result, parameters in zip(results, parameter_sets, strict=True):
            filled = _fill_in_lookups(tokenize(text), parameters, missing_key)
            if filled is None:
                for_helm[text] = None
                break
            result[text] = filled
    if for_helm:
        rows = _evaluate_with_helm(tuple(for_helm), as_json(parameter_sets), missing_key)
        for result, row in zip(results, rows, strict=True):
            result.update(zip(for_helm, row, strict=True))
    return results


def looked_up_value(action: Action, parameters: Parameters) -> str | None:
    """Return what an action prints, if it only looks up a parameter with a plain value."""
    address = _address_of(action)
    value = value_at(parameters, address, ABSENT) if address else None
    is_plain_number = isinstance(value, int) and abs(value) <= _MAX_PLAIN_NUMBER
    return format_scalar(value) if is_plain_number or isinstance(value, str) else None


def _fill_in_lookups(
    template: Template, parameters: Parameters, missing_key: MissingKey
) -> str | None:
    """Return the result of a template that only looks up plain values; None if it needs Helm."""
    if not all(isinstance(part, str) or _address_of(part) for part in template):
        return None
    pieces = []
    for part in template:
        piece = part if isinstance(part, str) else looked_up_value(part, parameters)
        if piece is not None:
            pieces.append(piece)
            continue
        fields = _fields_in(part.tokens) if isinstance(part, Action) else None
        if not fields or not _lacks_key(parameters, fields):
            return None
        if missing_key is MissingKey.ERROR:
            raise _AbsentParameterError(str(part))
        raise _no_value_error(str(part))
    return "".join(pieces)


def _lacks_key(value: Any, keys: Address) -> bool:
    """Return whether a lookup comes to a mapping that does not have the next key."""
    for key in keys:
        if not isinstance(value, dict):
            return False
        if key not in value:
            return True
        value = value[key]
    return False


@lru_cache(maxsize=4096)
def _address_of(action: Action) -> Address | None:
    """Return what an action such as `.a.b` or `index .a "b"` looks up; None for other actions."""
    match action.tokens:
        case (
            Token(TokenKind.WORD, "index"),
            Token(TokenKind.SPACE),
            *receiver,
            Token(TokenKind.SPACE),
            Token(kind, index),
        ):
            fields = _fields_in(receiver)
            if fields is not None and kind is TokenKind.STRING and "\\" not in index:
                return (*fields, index[1:-1])
            # Go reads a number with a leading zero as octal.
            is_digit = kind is TokenKind.CONSTANT and len(index) == 1
            return (*fields, int(index)) if fields is not None and is_digit else None
        case tokens:
            return _fields_in(tokens)


def _fields_in(tokens: Sequence[Token]) -> Address | None:
    """Return the keys in `.a.b`, `$.a.b` or `.`; None if the tokens are anything else."""
    if [token.text for token in tokens] == ["."]:
        return ()
    fields = tokens[1:] if tokens and tokens[0].text == "$" else tokens
    if tokens and all(token.kind is TokenKind.FIELD for token in fields):
        return tuple(token.text[1:] for token in fields)
    return None


def _no_value_error(action: str) -> OutOfReachError:
    """Return the error for an action, given without its braces, that prints "<no value>"."""
    why = f"its template {{{{ {excerpt(action)} }}}} has no value, so Argo CD writes <no value>"
    return OutOfReachError(why, "correct it if it is mistyped, or give it a default")


def _evaluate_with_helm(
    texts: tuple[str, ...], parameters_json: bytes, missing_key: MissingKey
) -> list[list[str]]:
    """Return for each set of parameters the results of the texts. Raises NotRenderedError."""
    outcome = _run_helm(texts, parameters_json, missing_key)
    if isinstance(outcome, NotRenderedError):
        raise outcome
    return outcome


@lru_cache(maxsize=256)  # a set is expanded again for the base, and for each line that is traced
def _run_helm(
    texts: tuple[str, ...], parameters_json: bytes, missing_key: MissingKey
) -> list[list[str]] | NotRenderedError:
    """Return the results that the generated chart gives, or else the error, which is cached too."""
    files = {
        **_CHART,
        "input.json": b'{"count": %d, "parameters": %b}' % (len(texts), parameters_json),
    }
    for number, template in enumerate(map(tokenize, texts)):
        # Helm parses deeper folders first, so a mistake is reported for the text as it is written.
        files[f"templates/written/_{number}"] = for_parsing(template).encode(errors="replace")
        rewritten = for_evaluation(template, missing_key, prefix=f"{number} ")
        files[f"templates/_{number}"] = rewritten.encode(errors="replace")
    build = HelmBuild(
        name=Name(CHART, "", "set"),
        source=Source(""),
        chart=Chart({path: File(content) for path, content in files.items()}),
        release_name="set",
        kube_version=Release(),
    )
    try:
        [item] = build.with_files().render(Downloads(allowed=False))
    except RenderError as error:
        return _translate_error(error)
    results: list[list[str]] = item.value["results"]
    return results


def _translate_error(error: RenderError) -> NotRenderedError:
    """Return a RenderError if Argo CD is known to fail as helm did, and else OutOfReachError."""
    message = str(error.__cause__)
    if syntax := _SYNTAX_ERROR.search(message):
        return invalid_template_error(syntax[1])
    if failure := _FAILURE_OF_HELPER.search(message):
        subject = bytes.fromhex(failure[2]).decode(errors="replace")
        is_absent = failure[1] == "absent"
        return _AbsentParameterError(subject) if is_absent else _no_value_error(subject)
    why = str(error) if isinstance(error, SetupError) else "helm cannot evaluate its template"
    return OutOfReachError(why, EXPAND_IT_YOURSELF)
