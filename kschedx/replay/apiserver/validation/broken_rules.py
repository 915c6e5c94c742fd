"""A walk over an object that checks each of its parts against the API server's validation rules.

The rules are listed by type, such as "Container". They find mistakes such as a missing image or a
container name in upper case, and come from two tables. `rule_table.py` is maintained as code.
`schema_rules.tsv` has the required fields, the allowed values and the formats of names that real
servers both state and enforce; `python -m tests.judges.slips rules` generates it.
"""

from collections.abc import Iterator, Mapping
from functools import cache
from typing import Any, Final

from kschedx.base.nested_values import Address, items_at, value_at, with_field
from kschedx.base.record import replace
from kschedx.model.api.schema import Schema, Value, read_generated_table
from kschedx.model.snapshot.other_objects import is_custom
from kschedx.replay.apiserver.validation import formats
from kschedx.replay.apiserver.validation.rule_table import METADATA_RULES, NOT_VALIDATED, RULES
from kschedx.replay.apiserver.validation.rules import (
    Choice,
    Required,
    RuleViolation,
    TextRule,
    ValidationRule,
)

GENERATED_TABLE: Final = "schema_rules.tsv"
"""The generated table, with the columns type, path, rule, argument, first and last release."""
_ANY_NAME_RULE: Final = TextRule("metadata.name", formats.PATH_SEGMENT)
_CUSTOM_RESOURCE_NAME_RULE: Final = TextRule("metadata.name", formats.DNS_SUBDOMAIN)


def broken_rules(
    document: Value, schema: Schema, minor: int
) -> Iterator[tuple[ValidationRule, RuleViolation]]:
    """Yield each violation in an object, together with the rule of Kubernetes 1.<minor> it breaks.

    The values in `document` must already have the types that `schema` requires.
    """
    yield from _violations_in(_as_validated(document), schema, (), minor)
    # The name of a custom resource must be a DNS subdomain. But OpenShift serves kinds from its own
    # API servers, which may accept other names.
    version = str(document.get("apiVersion"))
    is_custom_resource = is_custom(version) and ".openshift.io/" not in version
    name_rule = _CUSTOM_RESOURCE_NAME_RULE if is_custom_resource else _ANY_NAME_RULE
    for rule in (name_rule, *METADATA_RULES):
        for violation in rule.violations(document):
            yield rule, violation


def _as_validated(document: Value) -> Value:
    """Return an object without the parts that the server replaces or ignores."""
    # With OnDelete, a DaemonSet's rollingUpdate is ignored. A StatefulSet has a separate rule.
    if value_at(document, "spec.updateStrategy.type") == "OnDelete":
        document = with_field(document, ("spec", "updateStrategy", "rollingUpdate"), None)
    if value_at(document, "spec.dataSource") == {}:
        document = with_field(document, ("spec", "dataSource"), None)
    # A StatefulSet's claim template replaces the pod's volume of the same name.
    claim_templates = items_at(document, "spec.volumeClaimTemplates")
    claim_names = [value_at(template, "metadata.name") for template in claim_templates]
    for name in filter(None, claim_names):
        volume_path = ("spec", "template", "spec", "volumes", f"[{name}]")
        if value_at(document, volume_path):
            document = with_field(document, volume_path, {"name": name})
    return document


def _violations_in(
    value: Any, schema: Schema, segments: Address, minor: int
) -> Iterator[tuple[ValidationRule, RuleViolation]]:
    """Yield the violations in a value and all its parts. `segments` is the path to the value."""
    if schema.is_list:
        for index, item in enumerate(value):
            # The server decodes a null in a list as an empty item.
            decoded = {} if item is None else item
            yield from _violations_in(decoded, schema.item_schema, (*segments, index), minor)
    elif schema.fields:
        for rule in _rules_for_type(schema.type, minor):
            for violation in rule.violations(value):
                why = violation.why
                if not rule.holds_always:
                    why += f" in Kubernetes 1.{minor}"
                yield rule, replace(violation, segments=(*segments, *violation.segments), why=why)
        for key, child in value.items():
            if child is not None and (schema.type, key) not in NOT_VALIDATED:
                yield from _violations_in(child, schema.field_schema(key), (*segments, key), minor)


@cache
def _rules_for_type(type_name: str, minor: int) -> list[ValidationRule]:
    rules = *_generated_rules().get(type_name, ()), *RULES.get(type_name, ())
    return [rule for rule in rules if rule.since_minor <= minor <= rule.until_minor]


@cache
def _generated_rules() -> Mapping[str, list[ValidationRule]]:
    """Return the rules in the generated table, by the name of the type that they apply to."""
    rules: dict[str, list[ValidationRule]] = {}
    for type_name, path, rule_kind, argument, first_minor, last_minor in read_generated_table(
        __name__, GENERATED_TABLE
    ):
        rule: ValidationRule = Required(path)
        if rule_kind == "choice":
            rule = Choice(path, tuple(argument.split(",")))
        elif rule_kind == "name":
            rule = TextRule(path, formats.NAME_FORMATS[argument])
        rule = replace(
            rule,
            since_minor=int(first_minor or rule.since_minor),
            until_minor=int(last_minor or rule.until_minor),
        )
        rules.setdefault(type_name, []).append(rule)
    return rules
