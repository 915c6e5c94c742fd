"""Validates a write of a custom resource against its definition, as the API server does.

The unknown fields and the wrong types are found before, by `SchemaCheck`. Here the object gets its
defaults, and then has to pass the JSON Schema, the keys of its lists, and the rules in CEL. An
update is "ratcheted": most rules do not judge a value again that is stored already.

Upstream: apiextensions-apiserver pkg/registry/customresource/strategy.go (v0.35.4).
"""

from collections.abc import Iterator

from kschedx.base.words import join_all
from kschedx.input.repository.helm import UNKNOWN_VALUE
from kschedx.model.api.schema import Value
from kschedx.model.api.validation import format_path
from kschedx.replay.apiserver.definitions.cel_rules import NEEDS_STORED, broken_cel_rules
from kschedx.replay.apiserver.definitions.json_schema import UNTESTED, schema_violations
from kschedx.replay.apiserver.definitions.lookup import Definition
from kschedx.replay.apiserver.definitions.structure import (
    NO_VALUE,
    Place,
    identity_in_list,
    places_in,
    with_defaults,
)
from kschedx.replay.apiserver.objects.version import Knowledge
from kschedx.replay.apiserver.proposal import Proposal
from kschedx.replay.apiserver.validation.refusals import as_invalid, is_placeholder
from kschedx.replay.apiserver.validation.rules import RuleViolation
from kschedx.replay.apiserver.write import Validation


def validate_by_definition(
    proposal: Proposal, definition: Definition, *, is_old_unknown: bool
) -> Validation:
    """Return what a definition finds in a new version. `is_old_unknown` says that it may exist."""
    new, old = proposal.after.document, proposal.before.document
    is_partial = proposal.known_fields is Knowledge.SNAPSHOT_ONLY
    if is_partial and proposal.manifest is not None:
        # A manifest has the fields that a snapshot file lacks.
        new, old = proposal.manifest, proposal.last_applied or {}
        is_partial, is_old_unknown = False, not old
    violations = _violations_of(definition, new, old, is_old_unknown=is_old_unknown)
    problems = []
    why_untested = ""
    for violation in violations:
        field = format_path(violation.segments) or "it"
        is_open = is_placeholder(violation.judged_value) or UNKNOWN_VALUE in str(
            violation.judged_value
        )
        if proposal.may_replace_variables and is_open:
            continue
        if violation.why == NEEDS_STORED:
            why_untested = f"{field} {NEEDS_STORED}"
        elif violation.why == UNTESTED:
            why_untested = f"{field} has a rule that kschedx cannot evaluate"
        elif is_partial and violation.is_missing_field:
            continue  # the stored object has the field, and an edit of a snapshot cannot remove it
        elif is_partial and isinstance(violation.judged_value, dict | list):
            why_untested = f"{field} has a rule on fields that the input lacks"
        else:
            problems.append(as_invalid(violation))
    return Validation(tuple(problems), has_definition=True, why_untested=why_untested)


def certain_violations(definition: Definition, document: Value) -> list[RuleViolation]:
    """Return why the server refuses a new object, without the rules that cannot be evaluated."""
    return [each for each in _violations_of(definition, document, {}) if each.why != UNTESTED]


def _violations_of(
    definition: Definition, new: Value, old: Value, *, is_old_unknown: bool = False
) -> list[RuleViolation]:
    """Return one violation for each field. `old` is the stored object, or else empty."""
    schema = definition.open_api
    root = Place(
        (), _as_validated(new, definition), schema, _as_validated(old, definition) or NO_VALUE
    )
    try:
        places = list(places_in(root))
        unchanged = {place.path for place in places if place.is_unchanged}
        violations = [
            violation
            for path, violation in schema_violations(root.value, schema)
            if path not in unchanged
        ]
        violations += (violation for place in places for violation in _repeated_items(place))
        # The server does not evaluate the rules for an object with wrong or missing values either.
        for place in () if any(each.why != UNTESTED for each in violations) else places:
            violations += broken_cel_rules(place, is_old_unknown=is_old_unknown)
    except TypeError, AttributeError, ArithmeticError, LookupError:
        return [RuleViolation((), UNTESTED)]  # the server would refuse such a definition
    by_field = {(each.segments, each.why in (UNTESTED, NEEDS_STORED)): each for each in violations}
    return list(by_field.values())


def _as_validated(document: Value, definition: Definition) -> Value:
    """Return an object with its defaults, and with the metadata that a definition may restrict."""
    if not document:
        return {}
    metadata = document.get("metadata") or {}
    names = {key: metadata[key] for key in ("name", "generateName") if key in metadata}
    filled: Value = with_defaults(document | {"metadata": names}, definition.open_api)
    if definition.kind.has_status_subresource:
        filled.pop("status", None)
    return filled


def _repeated_items(place: Place) -> Iterator[RuleViolation]:
    """Yield the items of a set or of a list with keys that an earlier item repeats."""
    first_indexes: dict[object, int] = {}
    items = place.value if isinstance(place.value, list) and not place.is_unchanged else ()
    for index, item in enumerate(items):
        identity = identity_in_list(item, place.node)
        first = first_indexes.setdefault(identity, index)
        if identity is not None and first != index:
            keys = join_all(place.node.get("x-kubernetes-list-map-keys") or ["value"])
            why = f"has the same {keys} as item {first}"
            yield RuleViolation((*place.path, index), why, is_superfluous=item == items[first])
