"""Evaluates the Go templates of an ApplicationSet that do more than fill in a parameter.

An example is `{{ default .name .namespace }}`. Argo CD evaluates it with Go's text/template and the
functions of Sprig. Helm has both, so the texts are given to `tpl` in a generated chart.

Upstream: argoproj/argo-cd applicationset/utils/utils.go.
Differences: of Argo CD's own functions, only `normalize` and those that Helm has too are known.
"""

import re
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.words import printable
from kschedx.input.files.unrendered import CHART, CHART_FILE
from kschedx.input.repository.builds import Name, as_json
from kschedx.input.repository.charts import Chart
from kschedx.input.repository.downloads import Downloads
from kschedx.input.repository.helm import HelmBuild
from kschedx.input.repository.plain_values import ABSENT, value_in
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
ACTION: Final = lazy_compile(r"(?s)(?:\s*\{\{-\s|\{\{)\s*(.*?)\s*(?:\s-\}\}\s*|\}\})")
"""Matches an action of a template, such as {{ .path.basename }}. The group is its content."""
_QUOTED: Final = r'"(?:[^"\\]|\\.)*"|`[^`]*`'
_FIELD: Final = lazy_compile(rf"{_QUOTED}|(?<![\w)])((?:\.[A-Za-z_]\w*)+)")
"""Matches a string, or else a parameter such as `.path.basename`, which is then the group."""
_NORMALIZE: Final = lazy_compile(rf"{_QUOTED}|(?<![\w.$])(normalize)\b")
_GUARD: Final = lazy_compile(r"\b(hasKey|range|with)\b")
"""Matches what may keep a template from reading a parameter, or gives the dot another value."""
_SHORT_CIRCUIT: Final = lazy_compile(r"\b(and|or)\b")
_SYNTAX_ERROR: Final = lazy_compile(r"(?s)cannot parse template .*template: [^\s:]+:\d+: ([^\n]+)")
"""Matches helm's message for a text that `tpl` cannot parse. The group is the reason."""
_MAX_EXCERPT: Final = 60
_CHART: Final = {
    CHART_FILE: b"{apiVersion: v2, name: templates, version: 1.0.0}",
    "templates/results.yaml": b"""
{{- define "normalize" }}
{{- regexReplaceAll "[^-a-z0-9.]" (lower .) "-" | trunc 253 | trimAll "-." }}
{{- end }}
{{- $input := .Files.Get "input.json" | fromJson }}
kind: Results
results:
{{- range $parameters := $input.parameters }}
-
{{- range $text := $input.texts }}
  - {{ tpl $text $parameters | toJson }}
{{- end }}
{{- end }}
""",
}


def evaluate(
    texts: Sequence[str], parameter_sets: Sequence[Parameters], *, is_strict: bool
) -> list[dict[str, str]]:
    """Return for each set of parameters the result of each text. Raises NotRenderedError.

    `is_strict` is the option missingkey=error, with which Argo CD fails for an absent parameter.
    """
    if not texts or not parameter_sets:
        return [{} for _ in parameter_sets]
    for text in texts:
        for parameters in parameter_sets:
            require_parameters(text, parameters, is_strict=is_strict)
    for_helm = [ACTION.sub(_with_included_functions, text) for text in texts]
    try:
        results = _run_helm(as_json({"texts": for_helm, "parameters": parameter_sets}))
    except RenderError as error:
        raise _translate_error(error) from None
    return [dict(zip(texts, row, strict=True)) for row in results]


def _translate_error(error: RenderError) -> NotRenderedError:
    """Return a RenderError if Argo CD cannot parse a template either, and else OutOfReachError."""
    syntax = _SYNTAX_ERROR.search(str(error.__cause__))
    if syntax and "slugify" not in syntax[1]:
        return RenderError(printable(f"its template is not valid: {syntax[1][:_MAX_EXCERPT]}"))
    why = str(error) if isinstance(error, SetupError) else "helm cannot evaluate its template"
    return OutOfReachError(why, EXPAND_IT_YOURSELF)


def unknown_parameter_error(action: str) -> OutOfReachError:
    """Return the error for an action, given without its braces, whose value is not known."""
    excerpt = " ".join(action.split())[:_MAX_EXCERPT]
    why = printable(f"its template {{{{ {excerpt} }}}} is not a known parameter")
    return OutOfReachError(why, f"correct it if it is mistyped, or {EXPAND_IT_YOURSELF}")


def require_parameters(text: str, parameters: Parameters, *, is_strict: bool) -> None:
    """Raise NotRenderedError if Argo CD would fail or print "<no value>", unlike Helm."""
    actions = ACTION.findall(text)
    if any(map(_GUARD.search, actions)):
        return
    is_reached = True  # whether the action is certain to be evaluated
    for action in actions:
        is_reached &= not _SHORT_CIRCUIT.search(action)
        for field in filter(None, _FIELD.findall(action)):
            if value_in(parameters, tuple(field.split(".")[1:])) is not ABSENT:
                continue
            if is_strict and is_reached:
                why = f"its template reads {field}, which a generator does not set"
                raise RenderError(printable(f"{why} (missingkey=error)"))
            if is_strict or (is_reached and field == action):
                raise unknown_parameter_error(field)
        is_reached &= not action.startswith("if")


def _with_included_functions(action: re.Match[str]) -> str:
    """Return an action in which the generated chart's template stands for Argo CD's function."""
    return _NORMALIZE.sub(lambda word: 'include "normalize"' if word[1] else word[0], action[0])


@lru_cache(maxsize=256)  # a set is expanded again for the base, and for each line that is traced
def _run_helm(input_json: bytes) -> list[list[str]]:
    """Return the results that the generated chart gives. Raises RenderError."""
    files = {path: File(content) for path, content in {**_CHART, "input.json": input_json}.items()}
    build = HelmBuild(
        name=Name(CHART, "", "templates"),
        source=Source(""),
        chart=Chart(files),
        release_name="templates",
        kube_version=Release(),
    )
    [item] = build.with_files().render(Downloads(allowed=False))
    results: list[list[str]] = item.value["results"]
    return results
