"""A chart's values.schema.json is checked as Helm does, or the answer says that it was not."""

import json
import re

import pytest

from tests.input.repository.trees import (
    as_yaml,
    chart,
    check,
    findings,
    helm_release,
    needs_programs,
    resource,
    write,
)
from tests.questions import ask

pytestmark = needs_programs
LEVEL = {"level": {"enum": ["info", "debug"]}}


def write_chart(properties, values, **keywords):
    schema = json.dumps({"properties": properties, **keywords})
    write(chart("app", **{"values.schema.json": schema}) | {"given.yaml": as_yaml(values)})


def rules_of_check(*arguments):
    """The rules of the findings. An error that ends the check counts as one."""
    answer = check(*arguments or ("app", "--values", "given.yaml"))
    return re.findall(r"(?m)^\w+\[([\w-]+)\]", answer.out + answer.err)


def verdict_of_try(*flags):
    """The verdict, apart from the doubt that Helm always has with a file instead of a cluster."""
    options = "-f", "../cluster.yaml", "--accept", "helm-snapshot", "--fail-on", "risk"
    answer = ask("try", *options, "helm", "install", "web", "./app", "-f", "given.yaml", *flags)
    return answer.out.partition(":")[0] if answer.code else "OK"


def test_the_defaults_of_a_chart_are_checked():
    write_chart({"replicaCount": {"maximum": 0}}, {})

    assert rules_of_check("app") == ["not-rendered"]
    assert rules_of_check("app", "--set", "replicaCount=0") == []


@pytest.mark.parametrize(
    ("values", "rules", "verdict"),
    [
        ({"level": "info", "banner": "${USER}"}, [], "OK"),
        ({"level": "trace", "banner": "${USER}"}, ["not-rendered"], "Refused"),
        ({"level": "${LEVEL}"}, ["not-checked"], "Refused"),
    ],
)
def test_a_variable_excuses_only_its_own_value_and_only_in_check(values, rules, verdict):
    write_chart(LEVEL, values)

    assert (rules_of_check(), verdict_of_try()) == (rules, verdict)


def test_the_flag_of_helm_skips_the_schema():
    write_chart(LEVEL, {"level": "trace"})

    assert verdict_of_try("--skip-schema-validation") == "OK"


@pytest.mark.parametrize(
    ("values", "keywords", "rules", "verdict"),
    [
        ({"level": "info"}, {}, [], "OK"),
        ({"level": "trace", "other": 1}, {}, ["not-rendered"], "Refused"),
        ({"other": 1}, {}, ["not-checked"], "Not checked"),
        ({"level": "trace"}, {"not": {"required": ["a"]}}, ["not-checked"], "Not checked"),
    ],
)
def test_another_document_is_a_doubt_if_a_value_depends_on_it(
    server, values, keywords, rules, verdict
):
    write_chart({**LEVEL, "other": {"$ref": f"{server.url}/a.json"}}, values, **keywords)

    assert (rules_of_check(), verdict_of_try()) == (rules, verdict)
    assert server.requests == []


def test_the_doubt_reaches_a_kustomization_with_the_chart(server):
    write_chart({"replicaCount": {"$ref": f"{server.url}/a.json"}}, {})
    fields = {"helmGlobals": {"chartHome": "."}, "helmCharts": [{"name": "app"}]}
    write({"kustomization.yaml": as_yaml(fields)})

    assert "refers to another document" in dict(findings("."))["not-checked"]
    assert server.requests == []


@pytest.mark.parametrize(
    ("path", "level", "rules"),
    [("key", "info", []), ("key", "trace", ["not-rendered"]), ("level", "", ["not-checked"])],
)
def test_a_value_from_a_secret_excuses_only_itself(path, level, rules):
    write_chart(LEVEL, {})
    source = {"kind": "Secret", "name": "a", "valuesKey": "a", "targetPath": path}
    release = helm_release(
        "web", "app", values={"level": level} if level else {}, valuesFrom=[source]
    )
    write({"flux/web.yaml": release + resource("v1", "Namespace", "prod")})

    assert rules_of_check("flux", "--local-source", "flux-system") == rules


@pytest.mark.parametrize("rule", [{"pattern": "^a$"}, {"format": "email"}, {"format": "uri"}])
def test_the_error_does_not_quote_the_value(rule):
    draft = {"$schema": "http://json-schema.org/draft-07/schema#"}
    write_chart({"signing": rule}, {"signing": "qz1'%zq"}, **draft)

    answer = check("app", "--values", "given.yaml")

    assert "/signing" in answer.out + answer.err
    assert "qz1" not in answer.out + answer.err
