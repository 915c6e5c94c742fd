"""Parses, validates and matches label selectors and node selectors.

API types such as `LabelSelector` and `NodeSelector` hold a selector as a manifest writes it.
`parse_label_selector` and `parse_node_terms` turn them into a `Selector` and into `NodeTerm`s,
which are validated once and can then be matched quickly against many pods or nodes. Errors have
Kubernetes' own wording, for the release that a parameter `minor` selects, such as 34 for 1.34.

Upstream: apimachinery pkg/labels/selector.go, component-helpers
scheduling/corev1/nodeaffinity/nodeaffinity.go (v0.35.4).
Differences: error messages show an empty list of values as null. That is how an API server sends
such a list.
"""

import re
from collections.abc import Hashable, Iterator, Mapping
from functools import lru_cache
from typing import Final, Self

from kschedx.base.errors import UsageError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.model.api.label_syntax import (
    CURRENT_WORDING_MINOR,
    go_quote,
    invalid_value_error,
    join_errors,
    label_key_error,
    label_value_error,
)
from kschedx.model.api.meta import LabelSelector, LabelSelectorRequirement
from kschedx.model.api.numbers import Int32, parse_integer
from kschedx.model.api.struct import Struct

IN: Final = "In"
NOT_IN: Final = "NotIn"
EXISTS: Final = "Exists"
DOES_NOT_EXIST: Final = "DoesNotExist"
GREATER_THAN: Final = "Gt"
LESS_THAN: Final = "Lt"
_OPERATORS: Final = (IN, NOT_IN, EXISTS, DOES_NOT_EXIST, GREATER_THAN, LESS_THAN)


class NodeSelectorRequirement(LabelSelectorRequirement, frozen=True):
    """A requirement for a node's label or field. It also allows the operators Gt and Lt."""


class NodeSelectorTerm(Struct, frozen=True):
    match_expressions: tuple[NodeSelectorRequirement, ...] = ()
    match_fields: tuple[NodeSelectorRequirement, ...] = ()


class NodeSelector(Struct, frozen=True):
    node_selector_terms: tuple[NodeSelectorTerm, ...] = ()

    def with_accepted_value(self, key: str, value: str) -> Self:
        """Return a copy with `value` added to every "key in (...)" requirement for `key`."""

        def widen(requirement: NodeSelectorRequirement) -> NodeSelectorRequirement:
            lists_values_of_key = requirement.key == key and requirement.operator == IN
            if lists_values_of_key and value not in requirement.values:
                return replace(requirement, values=(*requirement.values, value))
            return requirement

        terms = tuple(
            replace(term, match_expressions=tuple(map(widen, term.match_expressions)))
            for term in self.node_selector_terms
        )
        return replace(self, node_selector_terms=terms)


class PreferredSchedulingTerm(Struct, frozen=True):
    weight: Int32 = 0
    preference: NodeSelectorTerm = NodeSelectorTerm()


class SelectorError(ValueError):
    """Error for an invalid selector, with the message that Kubernetes 1.35 gives."""

    def message(self, minor: int) -> str:
        """Return the message as Kubernetes 1.<minor> words it."""
        return str(self)


class _RequirementError(SelectorError):
    """Error for an invalid requirement. Its `args` are the key, the operator and the values."""

    def message(self, minor: int) -> str:
        key, operator, values = self.args
        return join_errors(_requirement_errors(key, operator, values, minor))

    def __str__(self) -> str:
        return self.message(CURRENT_WORDING_MINOR)


_NEEDS_VALUES: Final = "for 'in', 'notin' operators, values set can't be empty"
_TAKES_NO_VALUES: Final = "values set must be empty for exists and does not exist"
_NEEDS_ONE_VALUE: Final = "for 'Gt', 'Lt' operators, exactly one value is required"
_NEEDS_INTEGER: Final = "for 'Gt', 'Lt' operators, the value must be an integer"


@lru_cache(maxsize=4096)  # the same selectors are parsed again for every scheduling attempt
def _is_valid(key: str, operator: str, values: tuple[str, ...]) -> bool:
    return not _requirement_errors(key, operator, values)


def _requirement_errors(
    key: str, operator: str, values: tuple[str, ...], minor: int = CURRENT_WORDING_MINOR
) -> list[str]:
    """Return the errors that labels.NewRequirement reports, in the same order."""
    if operator not in _OPERATORS:
        return [_unsupported_operator_error(operator, _OPERATORS)]
    errors = []
    if detail := label_key_error(key, minor):
        errors.append(invalid_value_error("key", key, detail))
    errors += _operator_errors(operator, values, minor)
    for index, value in enumerate(values):
        if detail := label_value_error(value, minor):
            errors.append(invalid_value_error(f"values[{index}][{key}]", value, detail))
    return errors


def _operator_errors(operator: str, values: tuple[str, ...], minor: int) -> list[str]:
    """Return the errors for values that do not suit the operator."""
    if operator in (IN, NOT_IN):
        return [] if values else [invalid_value_error("values", None, _NEEDS_VALUES, minor)]
    if operator in (EXISTS, DOES_NOT_EXIST):
        return [invalid_value_error("values", values, _TAKES_NO_VALUES, minor)] if values else []
    # The operator is Gt or Lt.
    errors = []
    if len(values) != 1:
        errors.append(invalid_value_error("values", values or None, _NEEDS_ONE_VALUE, minor))
    for index, value in enumerate(values):
        if parse_integer(value) is None:
            errors.append(invalid_value_error(f"values[{index}]", value, _NEEDS_INTEGER))
    return errors


def _unsupported_operator_error(operator: str, supported: tuple[str, ...]) -> str:
    names = ", ".join(map(go_quote, supported))
    return f"operator: Unsupported value: {go_quote(operator)}: supported values: {names}"


class Requirement:
    """One validated condition on a label, such as "disk in (ssd)"."""

    __slots__ = ("bound", "key", "operator", "values")

    def __init__(self, key: str, operator: str, values: tuple[str, ...]) -> None:
        """Validate the requirement like labels.NewRequirement. Raises SelectorError."""
        if not _is_valid(key, operator, values):
            raise _RequirementError(key, operator, values)
        self.key = key
        self.operator = operator
        self.values = frozenset(values)
        self.bound = parse_integer(values[0]) if operator in (GREATER_THAN, LESS_THAN) else None
        """The number that Gt or Lt compares with; None for other operators."""

    def matches(self, labels: Mapping[str, str]) -> bool:
        value = labels.get(self.key)
        operator = self.operator
        if operator == IN:
            return value is not None and value in self.values
        if operator == NOT_IN:
            return value is None or value not in self.values
        if operator == EXISTS:
            return value is not None
        if operator == DOES_NOT_EXIST:
            return value is None
        number = parse_integer(value) if value is not None else None
        if number is None or self.bound is None:
            return False
        return number > self.bound if operator == GREATER_THAN else number < self.bound

    def __str__(self) -> str:
        return show_requirement(
            LabelSelectorRequirement(self.key, self.operator, tuple(sorted(self.values)))
        )


class Selector:
    """A parsed label selector.

    `exact` holds the (key, value) pairs of `matchLabels`, and `requirements` holds
    `matchExpressions`. `requirements` is None for the selector that matches nothing.
    """

    __slots__ = ("_text", "exact", "requirements")

    def __init__(
        self, exact: Mapping[str, str], requirements: tuple[Requirement, ...] | None
    ) -> None:
        self.exact = tuple(exact.items())
        self.requirements = requirements
        self._text: str | None = None

    def matches(self, labels: Mapping[str, str]) -> bool:
        if self.requirements is None:
            return False
        for key, value in self.exact:
            if labels.get(key) != value:
                return False
        # This is called for every pod, and all() with a generator is slower.
        for requirement in self.requirements:  # noqa: SIM110
            if not requirement.matches(labels):
                return False
        return True

    def combine(self, other: Selector) -> Selector:
        """Return a selector that requires both this one and `other`. Upstream: Selector.Add."""
        if self.requirements is None or other.requirements is None:
            return NOTHING
        combined = Selector({}, self.requirements + other.requirements)
        combined.exact = tuple(dict.fromkeys(self.exact + other.exact))
        return combined

    def __str__(self) -> str:
        """Format the selector as for kubectl -l, or as "nothing" or "everything"."""
        if self._text is None:
            self._text = self._format_text()
        return self._text

    def _format_text(self) -> str:
        if self.requirements is None:
            return "nothing"
        parts = [f"{key}={value}" for key, value in sorted(self.exact)]
        return ", ".join([*parts, *map(str, self.requirements)]) or "everything"

    @property
    def empty(self) -> bool:
        """Whether the selector has no requirements, and so matches every object."""
        return self.requirements == () and not self.exact


NOTHING: Final = Selector({}, None)
EVERYTHING: Final = Selector({}, ())


def intern_selector(selector: Selector) -> Selector:
    """Return the same object for all equal selectors, so that it can be the key of a cache.

    A `Selector` is compared by identity.
    """
    requirements = [(r.key, r.operator, r.values) for r in selector.requirements or ()]
    matches_nothing = selector.requirements is None
    slot = _cache_slot((selector.exact, matches_nothing, *requirements))
    if not slot:
        slot.append(selector)
    return slot[0]


@lru_cache(maxsize=4096)
def _cache_slot(content: Hashable) -> list[Selector]:
    """Return the same list for the same content, for `intern_selector`'s first selector."""
    return []


def parse_label_selector(selector: LabelSelector | None) -> Selector:
    """Parse a label selector. None matches nothing, and an empty selector matches everything.

    Raises SelectorError if the selector is invalid. Upstream: metav1.LabelSelectorAsSelector.
    """
    if selector is None:
        return NOTHING
    for key, value in selector.match_labels.items():
        if not _is_valid(key, IN, (value,)):
            raise _RequirementError(key, IN, (value,))
    return Selector(
        selector.match_labels, tuple(map(_parse_expression, selector.match_expressions))
    )


def _parse_expression(expression: LabelSelectorRequirement) -> Requirement:
    # Unlike a node selector, a label selector does not allow Gt and Lt.
    if expression.operator not in (IN, NOT_IN, EXISTS, DOES_NOT_EXIST):
        operator = go_quote(expression.operator)
        raise SelectorError(f"{operator} is not a valid label selector operator")
    return Requirement(expression.key, expression.operator, expression.values)


def from_labels(labels: Mapping[str, str]) -> Selector:
    """Return a selector for these labels, which are not validated. Upstream: SelectorFromSet."""
    return Selector(labels, ())


class NodeTerm:
    """One parsed node selector term. A term that cannot be parsed matches no node."""

    __slots__ = ("fields", "labels", "term", "valid")

    def __init__(self, term: NodeSelectorTerm) -> None:
        self.term = term
        self.labels: tuple[Requirement, ...] = ()
        """The term's `matchExpressions`."""
        self.valid = bool(term.match_expressions or term.match_fields)
        """Whether the term can match at all. In Kubernetes, an empty term matches no node."""
        self.fields: tuple[tuple[str, bool, str], ...] = ()
        """The term's `matchFields`, as (field, whether the operator is In, value)."""
        try:
            self.labels = tuple(
                Requirement(e.key, e.operator, e.values) for e in term.match_expressions
            )
            self.fields = tuple(_parse_field(e) for e in term.match_fields)
        except SelectorError:
            self.valid = False

    def matches(self, name: str, labels: Mapping[str, str]) -> bool:
        """Return whether the node with this name and these labels satisfies the term."""
        if not self.valid:
            return False
        for requirement in self.labels:
            if not requirement.matches(labels):
                return False
        for field, must_equal, value in self.fields:
            # The name is the only field of a node that the scheduler offers for matching.
            actual = name if field == "metadata.name" else ""
            if (actual == value) is not must_equal:
                return False
        return True


def _parse_field(
    requirement: NodeSelectorRequirement, minor: int = CURRENT_WORDING_MINOR
) -> tuple[str, bool, str]:
    """Parse an entry of `matchFields` into (field, whether the operator is In, value).

    Raises SelectorError if the entry is invalid.
    """
    if requirement.operator not in (IN, NOT_IN):
        raise SelectorError(_unsupported_operator_error(requirement.operator, (IN, NOT_IN)))
    if len(requirement.values) != 1:
        raise SelectorError(
            invalid_value_error(
                "values", requirement.values or None, "must have one element", minor
            )
        )
    return requirement.key, requirement.operator == IN, requirement.values[0]


def term_errors(term: NodeSelectorTerm, minor: int = CURRENT_WORDING_MINOR) -> Iterator[str]:
    """Yield all validation errors of a node selector term, each with its field path."""
    for index, expression in enumerate(term.match_expressions):
        errors = _requirement_errors(expression.key, expression.operator, expression.values, minor)
        for message in errors:
            yield f"matchExpressions[{index}].{message}"
    for index, requirement in enumerate(term.match_fields):
        try:
            _parse_field(requirement, minor)
        except SelectorError as error:
            yield f"matchFields[{index}].{error}"


@lru_cache(maxsize=4096)
def parse_node_terms(selector: NodeSelector) -> tuple[NodeTerm, ...]:
    """Parse the terms of a node selector. A node has to satisfy one of them."""
    return tuple(NodeTerm(term) for term in selector.node_selector_terms)


def matches_any_term(terms: tuple[NodeTerm, ...], name: str, labels: Mapping[str, str]) -> bool:
    """Return whether a node satisfies at least one of the node selector terms."""
    return any(term.matches(name, labels) for term in terms)


_REQUIREMENT_TEXT: Final = lazy_compile(
    r"""\s*(?:
        (?P<absent>!)\s*(?P<missing>[^\s=!,()]+)
      | (?P<set_key>[^\s=!,()]+)\s+(?P<set>in|notin)\s*\((?P<values>[^()]*)\)
      | (?P<key>[^\s=!,()]+)\s*(?P<operator>==|=|!=)\s*(?P<value>[^\s=!,()]*)
      | (?P<present>[^\s=!,()]+)
    )\s*(?:,|$)""",
    re.VERBOSE,
)
"""One requirement in a selector's text, with the comma after it.

The four alternatives are "!key", "key in (a, b)", "key=value" and "key".
"""


def parse_selector_text(text: str) -> Selector:
    """Parse a selector as for kubectl -l: "app=web,tier in (a, b),!legacy". Raises UsageError.

    Upstream: labels.Parse. Differences: Gt and Lt are not supported.
    """
    expressions: list[LabelSelectorRequirement] = []
    position = 0
    if text.rstrip().endswith(","):
        raise _selector_usage_error(text, "it ends in a comma")
    while position < len(text.rstrip()):
        part = _REQUIREMENT_TEXT.match(text, position)
        if part is None:
            raise _selector_usage_error(text, f"unexpected {text[position:].strip()!r}")
        expressions.append(_requirement_from_match(part))
        position = part.end()
    try:
        return parse_label_selector(LabelSelector(match_expressions=tuple(expressions)))
    except SelectorError as error:
        raise _selector_usage_error(text, str(error)) from error


def _requirement_from_match(part: re.Match[str]) -> LabelSelectorRequirement:
    """Convert a match of `_REQUIREMENT_TEXT` to a requirement. "=" and "!=" become In and NotIn."""
    if part["missing"]:
        return LabelSelectorRequirement(part["missing"], DOES_NOT_EXIST)
    if part["present"]:
        return LabelSelectorRequirement(part["present"], EXISTS)
    if part["set_key"]:
        values = tuple(value.strip() for value in part["values"].split(","))
        operator = IN if part["set"] == "in" else NOT_IN
        return LabelSelectorRequirement(part["set_key"], operator, values)
    operator = NOT_IN if part["operator"] == "!=" else IN
    return LabelSelectorRequirement(part["key"], operator, (part["value"],))


def _selector_usage_error(text: str, why: str) -> UsageError:
    return UsageError(
        "not-a-selector",
        f"{text!r} is not a label selector: {why}",
        hint="use a selector as for kubectl -l: app=web,tier in (a, b),!legacy",
    )


def show_requirement(requirement: LabelSelectorRequirement) -> str:
    """Format a requirement as text, such as "disk in (ssd)", "gen > 3" or "pool exists"."""
    key = requirement.key
    operator = requirement.operator
    values = ", ".join(value or '""' for value in requirement.values)
    text_by_operator = {
        IN: f"{key} in ({values})",
        NOT_IN: f"{key} not in ({values})",
        EXISTS: f"{key} exists",
        DOES_NOT_EXIST: f"{key} does not exist",
        GREATER_THAN: f"{key} > {values}",
        LESS_THAN: f"{key} < {values}",
    }
    return text_by_operator.get(operator, f"{key} {operator} ({values})")


def show_node_term(term: NodeSelectorTerm) -> str:
    """Format the requirements of a node selector term, joined by "and"."""
    return " and ".join(show_requirement(r) for r in (*term.match_expressions, *term.match_fields))


def may_match(selector: LabelSelector | None, labels: Mapping[str, str]) -> bool:
    """Return whether these labels may match: always True for a missing or invalid selector."""
    try:
        return selector is None or parse_label_selector(selector).matches(labels)
    except SelectorError:
        return True
