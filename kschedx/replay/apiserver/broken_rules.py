"""Applies the rules to each part of an object.

`python -m tests.judges.slips rules` generates the table beside this file. It has the required
fields, the choices and the formats of names that real servers both state and enforce.
"""

from collections.abc import Iterator, Mapping
from functools import cache
from typing import Any, Final

from kschedx.base.record import replace
from kschedx.model.api.field_paths import field_at, with_field
from kschedx.model.api.schema import Schema, Value, read_generated_table
from kschedx.model.snapshot.admission.requirements import items_at
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.other_objects import is_custom
from kschedx.replay.apiserver import formats
from kschedx.replay.apiserver.rule_table import NOT_VALIDATED, OF_EVERY_OBJECT, RULES
from kschedx.replay.apiserver.rules import (
    Choice,
    Required,
    RuleViolation,
    Steps,
    TextRule,
    ValidationRule,
)

GENERATED: Final = "schema_rules.tsv"
"""The table with the columns type, path, rule, argument, first release and last release."""
_OF_ANY_NAME: Final = TextRule("metadata.name", formats.PATH_SEGMENT)
_OF_CUSTOM_NAME: Final = TextRule("metadata.name", formats.DNS_SUBDOMAIN)


def broken_rules(
    document: Value, schema: Schema, minor: int
) -> Iterator[tuple[ValidationRule, RuleViolation]]:
    """Yield the problems of an object whose values have the right types, each with its rule."""
    yield from _below(_as_validated(document), schema, (), minor)
    # Other servers than Kubernetes' own may have any names, as those of OpenShift do.
    version = str(document.get("apiVersion"))
    is_defined = is_custom(version) and ".openshift.io/" not in version
    for rule in (_OF_CUSTOM_NAME if is_defined else _OF_ANY_NAME, *OF_EVERY_OBJECT):
        yield from ((rule, problem) for problem in rule.problems(document))


def _as_validated(document: Value) -> Value:
    """Return an object without the parts that the server replaces or ignores."""
    if (
        value_at(document, "spec.updateStrategy.type") == "OnDelete"
    ):  # a StatefulSet has its own rule
        document = with_field(document, ("spec", "updateStrategy", "rollingUpdate"), None)
    if value_at(document, "spec.dataSource") == {}:
        document = with_field(document, ("spec", "dataSource"), None)
    claims = [value_at(e, "metadata.name") for e in items_at(document, "spec.volumeClaimTemplates")]
    for name in filter(None, claims):
        if field_at(document, path := ("spec", "template", "spec", "volumes", f"[{name}]")):
            document = with_field(document, path, {"name": name})
    return document


def _below(
    value: Any, schema: Schema, steps: Steps, minor: int
) -> Iterator[tuple[ValidationRule, RuleViolation]]:
    if schema.is_list:
        for number, item in enumerate(value):
            yield from _below({} if item is None else item, schema.item, (*steps, number), minor)
    elif schema.fields:
        for rule in _rules_of(schema.type, minor):
            for each in rule.problems(value):
                why = each.why if rule.holds_always else f"{each.why} in Kubernetes 1.{minor}"
                yield rule, replace(each, steps=(*steps, *each.steps), why=why)
        for key, part in value.items():
            if part is not None and (schema.type, key) not in NOT_VALIDATED:
                yield from _below(part, schema.of(key), (*steps, key), minor)


@cache
def _rules_of(name: str, minor: int) -> list[ValidationRule]:
    rules = *_generated().get(name, ()), *RULES.get(name, ())
    return [rule for rule in rules if rule.since <= minor <= rule.until]


@cache
def _generated() -> Mapping[str, list[ValidationRule]]:
    rules: dict[str, list[ValidationRule]] = {}
    for name, path, kind, argument, first, last in read_generated_table(__name__, GENERATED):
        rule: ValidationRule = Required(path)
        if kind == "choice":
            rule = Choice(path, tuple(argument.split(",")))
        elif kind == "name":
            rule = TextRule(path, formats.NAMES[argument])
        rule = replace(rule, since=int(first or rule.since), until=int(last or rule.until))
        rules.setdefault(name, []).append(rule)
    return rules
