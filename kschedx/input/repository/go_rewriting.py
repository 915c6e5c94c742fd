"""Rewrites a Go template of an ApplicationSet, so that Helm evaluates it as Argo CD does.

Both programs have Go's text/template and the functions of Sprig. But each adds functions of its
own, and Helm passes over a parameter that is absent. So each lookup, such as `.path.basename`, and
each printed value first goes through one of the templates in `HELPERS`. These fail where Argo CD
fails or prints "<no value>", and only if the evaluation really gets there.

Upstream: argoproj/argo-cd applicationset/utils/utils.go; golang/go src/text/template/exec.go.
Differences: `slugify`, and the functions whose result is random or depends on the time, are not
evaluated.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from enum import StrEnum, auto
from itertools import pairwise
from typing import Final, NamedTuple

from kschedx.input.repository.go_syntax import (
    Action,
    Template,
    Token,
    TokenKind,
    invalid_template_error,
)
from kschedx.input.repository.problems import EXPAND_IT_YOURSELF, OutOfReachError

_KEYWORDS: Final = "block break continue define else end if range template with"
_TAKES_NAME: Final = ("block", "define", "template")
_WORDS_OF_GO: Final = """true false nil and call eq ge gt html index js le len lt ne not or print
    printf println slice urlquery"""
_FUNCTIONS_OF_ARGO_CD: Final = "fromYaml fromYamlArray normalize toYaml"
_FUNCTIONS_OF_SPRIG: Final = """
    abbrev abbrevboth add add1 add1f addf adler32sum all any append atoi b32dec b32enc b64dec
    b64enc base biggest buildCustomCert camelcase cat ceil chunk clean coalesce compact concat
    contains date dateInZone dateModify date_in_zone date_modify decryptAES deepCopy deepEqual
    default derivePassword dict dig dir div divf duration durationRound empty ext fail first
    float64 floor fromJson get has hasKey hasPrefix hasSuffix hello htmlDate htmlDateInZone
    indent initial initials int int64 isAbs join kebabcase keys kindIs kindOf last list lower
    max maxf merge mergeOverwrite min minf mod mul mulf mustAppend mustChunk mustCompact
    mustDateModify mustDeepCopy mustFirst mustFromJson mustHas mustInitial mustLast mustMerge
    mustMergeOverwrite mustPrepend mustPush mustRegexFind mustRegexFindAll mustRegexMatch
    mustRegexReplaceAll mustRegexReplaceAllLiteral mustRegexSplit mustRest mustReverse mustSlice
    mustToDate mustToJson mustToPrettyJson mustToRawJson mustUniq mustWithout must_date_modify
    nindent nospace omit osBase osClean osDir osExt osIsAbs pick pluck plural prepend push quote
    regexFind regexFindAll regexMatch regexQuoteMeta regexReplaceAll regexReplaceAllLiteral
    regexSplit repeat replace rest reverse round semver semverCompare seq set sha1sum sha256sum
    sha512sum slice snakecase sortAlpha split splitList splitn squote sub subf substr swapcase
    ternary title toDate toDecimal toJson toPrettyJson toRawJson toString toStrings trim trimAll
    trimPrefix trimSuffix trimall trunc tuple typeIs typeIsLike typeOf uniq unixEpoch unset
    until untilStep untitle upper urlJoin urlParse values without wrap wrapWith"""
"""The functions of Sprig 3.3.0 that Argo CD keeps, except those in `_NOT_EVALUATED`."""
_NOT_EVALUATED: Final = """slugify
    ago bcrypt encryptAES genCA genCAWithKey genPrivateKey genSelfSignedCert
    genSelfSignedCertWithKey genSignedCert genSignedCertWithKey htpasswd now randAlpha
    randAlphaNum randAscii randBytes randInt randNumeric shuffle uuidv4"""
_EVALUATED: Final = frozenset(
    f"{_KEYWORDS} {_WORDS_OF_GO} {_FUNCTIONS_OF_ARGO_CD} {_FUNCTIONS_OF_SPRIG}".split()
)
_NAME_IN_HELM: Final = frozendict() | {
    "normalize": 'include "normalize"',
    "fromJson": "mustFromJson",  # Helm replaces Sprig's fromJson by one that reads only mappings
}
_RETURNS_ITS_ERROR: Final = ("fromYaml", "fromYamlArray")
"""The functions that fail in Argo CD, where Helm returns the message as their result."""
_TAKES_MAPPING: Final = "get hasKey keys merge mergeOverwrite omit pick unset values"
"""The functions that accept an absent parameter as an argument, but no null."""
_MAX_NESTING: Final = 50

HELPERS: Final = b"""
{{- define "normalize" }}
{{- regexReplaceAll "[^-a-z0-9.]" (lower .) "-" | trunc 253 | trimAll "-." }}
{{- end }}

{{- define "decoded" }}
{{- if regexMatch `^(."Error":|.)"error (converting YAML|unmarshaling JSON)` . }}
{{- fail "not YAML" }}
{{- end }}
{{- . }}
{{- end }}

{{- define "printed" }}
{{- if kindIs "invalid" (last .) }}{{ fail (printf "no-value:%x;" (first .)) }}{{ end }}
{{- last . }}
{{- end }}

{{- define "absent" }}
{{- $value := .receiver }}
{{- $isAbsent := kindIs "invalid" $value }}
{{- range $key := .keys }}
  {{- if $isAbsent }}
  {{- else if kindIs "map" $value }}
    {{- $isAbsent = true }}
    {{- range $name, $member := $value }}
      {{- if eq $name $key }}{{ $isAbsent = false }}{{ $value = $member }}{{ end }}
    {{- end }}
  {{- else if kindIs "invalid" $value }}
    {{- fail "a null has no fields" }}
  {{- else if and $.isStrict (has (kindOf $value) (list "bool" "float64" "slice" "string")) }}
    {{- $isAbsent = true }}
  {{- end }}
{{- end }}
{{- if and $isAbsent .isStrict }}{{ fail (printf "absent:%x;" .written) }}{{ end }}
{{- if and .refusesNull (not $isAbsent) (kindIs "invalid" $value) }}{{ fail "a null" }}{{ end }}
{{- if $isAbsent }}true{{ end }}
{{- end }}
"""
"""The templates that a rewritten text includes. A failure names its cause in hexadecimal."""


class MissingKey(StrEnum):
    """What the lookup of an absent parameter gives, as in the option `missingkey=error`."""

    INVALID = auto()
    """No value, and so does a further lookup in it. This is the default."""
    ZERO = auto()
    """A null, in which a further lookup fails. Helm always has this option."""
    ERROR = auto()


class _Operand(NamedTuple):
    """A word, a value or a pipeline in parentheses, with the fields that are looked up in it."""

    term: Token | tuple[_Operand, ...]
    fields: tuple[str, ...] = ()

    @property
    def text(self) -> str:
        """The text of a single token; empty for anything else."""
        return self.term.text if isinstance(self.term, Token) and not self.fields else ""


def require_known_functions(template: Template) -> None:
    """Raise RenderError for a function that Argo CD lacks, even in a branch that is not taken."""
    for word in _words_in(template):
        if word not in _EVALUATED and word not in _NOT_EVALUATED.split():
            raise invalid_template_error(f'function "{word}" not defined')


def require_plain_use_of_values(template: Template) -> None:
    """Raise OutOfReachError if an action may give a git generator's `values` to Sprig as a mapping.

    Argo CD has them in a map[string]string, which those functions refuse. Helm cannot make one.
    """
    for action in (part for part in template if isinstance(part, Action)):
        texts = [token.text for token in action.tokens]
        function = next((text for text in texts if text in ("dig", *_TAKES_MAPPING.split())), "")
        names_all_values = any(
            text == ".values" and not following.startswith(".")
            for text, following in pairwise((*texts, ""))
        )
        if function and (names_all_values or (function == "dig" and '"values"' in texts)):
            why = f"Argo CD may refuse the function {function} for the values of a git generator"
            raise OutOfReachError(why, 'use index .values "NAME" instead')


def for_parsing(template: Template) -> str:
    """Return a text that Helm can parse exactly if Argo CD can parse `template`."""

    def known_to_helm(token: Token) -> str:
        return "print" if token.text in ("normalize", "slugify") else token.text

    return "".join(
        _plain(part) if isinstance(part, str) else _braced("".join(map(known_to_helm, part.tokens)))
        for part in template
    )


def for_evaluation(template: Template, missing_key: MissingKey, prefix: str) -> str:
    """Return a text that gives the result of `template` in Helm. Raises OutOfReachError.

    `prefix` is put before the names of the templates that it defines, which Helm would share.
    """
    for word in _words_in(template):
        if word not in _EVALUATED:
            why = f"the function {word} in its template is not evaluated"
            raise OutOfReachError(why, EXPAND_IT_YOURSELF)
    return "".join(
        _plain(part) if isinstance(part, str) else _braced(_action(part, missing_key, prefix))
        for part in template
    )


def _words_in(template: Template) -> Iterator[str]:
    for part in template:
        if isinstance(part, Action):
            yield from (token.text for token in part.tokens if token.kind is TokenKind.WORD)


def _braced(action: str) -> str:
    return "{{ " + action + " }}"


def _plain(text: str) -> str:
    """Return plain text in a form in which a final brace cannot join those that follow."""
    return text + " {{- /**/}}" if text.endswith("{") else text


def _quoted(text: str) -> str:
    return json.dumps(text, ensure_ascii=False)


def _action(action: Action, missing_key: MissingKey, prefix: str) -> str:
    """Return the content of an action for Helm."""
    operands = list(_read_operands(iter(action.tokens), depth=0))
    keywords: list[str] = []
    while operands and operands[0].text in _KEYWORDS.split():
        keywords.append(operands.pop(0).text)
    if keywords and keywords[-1] in _TAKES_NAME and operands:
        name = operands.pop(0).text
        keywords.append(name[:1] + prefix + name[1:])
    pipeline = _pipeline(operands, missing_key)
    if keywords or _declaration_length(operands):
        return " ".join((*keywords, pipeline))
    return f'{pipeline} | list {_quoted(str(action))} | include "printed"'


def _read_operands(tokens: Iterator[Token], depth: int) -> tuple[_Operand, ...]:
    """Consume tokens up to the closing parenthesis or the end, and return them as operands."""
    if depth > _MAX_NESTING:
        why = f"its template has more than {_MAX_NESTING} levels of parentheses"
        raise OutOfReachError(why, EXPAND_IT_YOURSELF)
    operands: list[_Operand] = []
    takes_fields = False
    for token in tokens:
        if token.text == ")":
            break
        if token.text == "(":
            operands.append(_Operand(_read_operands(tokens, depth + 1)))
        elif token.kind is TokenKind.FIELD:
            receiver = operands.pop() if takes_fields else _Operand(Token(TokenKind.VARIABLE, "."))
            operands.append(receiver._replace(fields=(*receiver.fields, token.text)))
        elif token.kind is not TokenKind.SPACE:
            operands.append(_Operand(token))
        takes_fields = token.text == "(" or token.kind not in (TokenKind.SPACE, TokenKind.SIGN)
    return tuple(operands)


def _declaration_length(operands: Sequence[_Operand]) -> int:
    """Return how many operands at the start of a pipeline set variables, as in `$i, $name :=`."""
    signs = (index for index, operand in enumerate(operands) if operand.text in (":=", "="))
    return next(signs, -1) + 1


def _pipeline(operands: Sequence[_Operand], missing_key: MissingKey) -> str:
    start = _declaration_length(operands)
    commands: list[list[_Operand]] = [[]]
    for operand in operands[start:]:
        if operand.text == "|":
            commands.append([])
        else:
            commands[-1].append(operand)
    rewritten = (
        _command(command, missing_key, is_piped=index > 0)
        for index, command in enumerate(commands)
        if command  # Go accepts a | at the end
    )
    return " ".join((*(operand.text for operand in operands[:start]), " | ".join(rewritten)))


def _command(operands: Sequence[_Operand], missing_key: MissingKey, *, is_piped: bool) -> str:
    first, *arguments = operands
    # A field with arguments is a method, such as Compare of a version, and must stay in its place.
    is_call = bool(arguments) or is_piped
    words = [_operand(first, missing_key, is_call=is_call)]
    refuses_null = first.text in _TAKES_MAPPING.split()
    words += (_operand(each, missing_key, refuses_null=refuses_null) for each in arguments)
    if first.text in _RETURNS_ITS_ERROR:
        words.append('| toJson | include "decoded" | mustFromJson')
    return " ".join(words)


def _operand(
    operand: _Operand, missing_key: MissingKey, *, is_call: bool = False, refuses_null: bool = False
) -> str:
    term = operand.term
    if isinstance(term, Token):
        receiver = _NAME_IN_HELM.get(term.text, term.text)
        written_receiver = term.text.removesuffix(".") if operand.fields else term.text
    else:
        receiver = f"({_pipeline(term, missing_key)})"
        written_receiver = "(...)"
    if not operand.fields:
        return receiver
    fields = "".join(operand.fields)
    if is_call or missing_key is MissingKey.ZERO:
        return receiver.removesuffix(".") + fields
    keys = " ".join(_quoted(field[1:]) for field in operand.fields)
    question = (
        f'dict "receiver" ($_receiver := {receiver}) "keys" (list {keys})'
        f' "isStrict" {json.dumps(missing_key is MissingKey.ERROR)}'
        f' "refusesNull" {json.dumps(refuses_null)} "written" {_quoted(written_receiver + fields)}'
    )
    # With parentheses around each step, a lookup in an absent value does not fail.
    value = "(" * len(operand.fields) + "$_receiver" + ")".join(operand.fields) + ")"
    return f'({question} | include "absent" | empty | ternary {value} nil)'
