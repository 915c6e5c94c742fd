"""The fields that the expressions of a policy read."""

import pytest

from kschedx.model.api.webhooks import PolicyExpression, ValidatingPolicySpec
from kschedx.model.cel.policy_reads import fields_read_by, with_only_reads

READS = {
    "object.a.b > oldObject.a.c": "a.b a.c",
    "has(object.a.b)": "a.b:PRESENCE",
    "object.?a.b.orValue(1) == 1": "a.b",
    "object.a.all(x, x.b.exists(y, y.c == params.d))": "a:SIZE a.b:SIZE a.b.c",
    "object.a.filter(x, x.b).map(x, x.c).all(y, y.d)": "a:SIZE a.b a.c:SIZE a.c.d",
    "(object.kind == 'Pod' ? object.a : object.b.a).c": "kind a.c b.a.c",
    "cel.bind(x, object.a, x.b)": "a.b",
    "object.labels['a/b'] == 'c'": "labels.a/b",
    "object.labels[params.key] == 'c'": "labels",
    "'a' in object.labels": "labels.a:PRESENCE",
    "'--token=1' in object.args": "args",
    "object.a.all(k, v, v.b)": "a",
    "object.a[0].b": "a:SIZE a.b",
    "object.a.unknownFunction().b": "a",
    "{'x': object.a}.x.b": "a",
    "[1].all(object, object.a)": "",
    "request.userInfo.username != 'a'": "",
}


def spec_of(expression):
    return ValidatingPolicySpec(validations=(PolicyExpression(expression),))


@pytest.mark.parametrize("expression", READS)
def test_an_expression_and_its_saved_form_read_these_fields(expression):
    spec = spec_of(expression)

    reads = fields_read_by(spec)

    names = {f"{'.'.join(steps)}:{depth.name}".removesuffix(":VALUE") for steps, depth in reads}
    assert names == set(READS[expression].split())
    assert fields_read_by(with_only_reads(spec)) == reads


@pytest.mark.parametrize("expression", ["", "object.a ==", "Type{a: 1}", "(" * 5000 + "object"])
def test_the_reads_of_an_expression_that_cannot_be_parsed_are_unknown(expression):
    assert fields_read_by(spec_of(expression)) is None
    assert fields_read_by(with_only_reads(spec_of(expression))) is None
