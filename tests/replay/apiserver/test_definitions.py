"""Custom resources are validated as the API server does. Its verdicts are those of 1.34."""

import json

import pytest
import yaml

from tests.changes.detection.manifests import (
    CLUSTER,
    both_reports,
    manifest,
    messages,
    running,
    saved,
)
from tests.changes.detection.recordings import report_of, tried
from tests.definitions import definition
from tests.questions import ask
from tests.screens import flat


def fields(**properties):
    return {"type": "object", "properties": properties}


def topic(spec, version="v1"):
    return manifest(f"queue.example/{version}", "Topic", spec=spec)


def ruled(schema, rule, **more):
    return schema | {"x-kubernetes-validations": [{"rule": rule, **more}]}


NUMBER, TEXT = {"type": "integer"}, {"type": "string"}
NAMED = fields(name=TEXT, port=NUMBER | {"default": 80})
BY_NAME = {"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name", "port"]}
PORTS = {"type": "array", "items": NAMED} | BY_NAME
RANGE = ruled(fields(low=NUMBER, high=NUMBER | {"default": 5}), "self.low <= self.high")
EITHER = fields(a=TEXT, b=TEXT) | {"oneOf": [{"required": ["a"]}, {"required": ["b"]}]}
AMOUNT = {"x-kubernetes-int-or-string": True, "anyOf": [NUMBER, TEXT]}
VALUES = {
    "a whole number": (NUMBER, 3, "3", "must be a whole number without quotes"),
    "a bound": (NUMBER | {"minimum": 1}, 1, 0, "must be at least 1"),
    "an open bound": (NUMBER | {"maximum": 9, "exclusiveMaximum": True}, 8, 9, "must be below 9"),
    "a choice": (TEXT | {"enum": ["a", "b"]}, "b", "B", "must be a or b"),
    "a length in characters": (TEXT | {"maxLength": 2}, "äö", "abc", "at most 2 characters"),
    "Go's pattern": (TEXT | {"pattern": r"^\pL+\z"}, "ä", "a\n", "must match the pattern"),
    "a format": (TEXT | {"format": "ipv4"}, "10.0.0.1", "10.0.1", "must be an IPv4 address"),
    "an unknown format": (TEXT | {"format": "colour", "minLength": 1}, "x", "", "1 character"),
    "a large amount": (AMOUNT, 2**33, True, "must be a whole number or a string"),
    "a default is no lack": (
        NAMED | {"required": ["name", "port"]},
        {"name": "a"},
        {"name": None},
        "name is required",
    ),
    "one of two": (EITHER, {"a": "x"}, {"a": "x", "b": "y"}, "exactly one of a and b"),
    "keys with defaults": (
        PORTS,
        [{"name": "a"}, {"name": "a", "port": 81}],
        [{"name": "a"}, {"name": "a", "port": 80}],
        "has the same name and port as item 0",
    ),
    "a null item": ({"type": "array", "items": TEXT}, ["a"], [None], "must not be null"),
    "a rule sees defaults": (RANGE, {"low": 5}, {"low": 6}, '"self.low <= self.high"'),
    "a rule reads a missing field": (RANGE, {"low": 1}, {}, "breaks a rule"),
    "an escaped name": (
        ruled(fields(**{"max-age": NUMBER}), "self.max__dash__age > 0", message="too young"),
        {"max-age": 1},
        {"max-age": 0},
        '"too young"',
    ),
    "a duration": (
        ruled(TEXT | {"format": "duration"}, "self >= duration('1m')"),
        "90s",
        "30s",
        "breaks a rule",
    ),
}
"""A schema, a value that it accepts, one that it refuses, and a phrase of the refusal."""


@pytest.mark.parametrize("name", VALUES)
def test_a_value_is_refused_only_if_its_schema_does(name, tmp_path):
    schema, valid, invalid, phrase = VALUES[name]
    cluster = running(tmp_path, definition(fields(it=schema)))

    for report in both_reports(tmp_path, topic({"it": valid}), cluster=cluster):
        assert report["assessment"]["verdict"] == "ok"
        assert [each["evidence"] for each in report["assessment"]["writes"]] == ["definition"]
    for report in both_reports(tmp_path, topic({"it": invalid}), cluster=cluster):
        assert "spec.it" in messages(report, "refused")
        assert phrase in messages(report, "refused")


FIXED = ruled(TEXT, "self == oldSelf", message="is fixed")
FIXED_SET = ruled(
    {"type": "array", "items": TEXT, "x-kubernetes-list-type": "set"}, "self == oldSelf"
)
UPDATES = {
    "a stored wrong value stays": (NUMBER | {"minimum": 1}, 0, 0, False),
    "it becomes another wrong one": (NUMBER | {"minimum": 1}, 0, -1, True),
    "a stored value breaks a rule": (RANGE, {"low": 6}, {"low": 6}, False),
    "a fixed field stays": (FIXED, "a", "a", False),
    "a fixed field changes": (FIXED, "a", "b", True),
    "a fixed field is set": (FIXED, None, "b", False),
    "a set is reordered": (FIXED_SET, ["a", "b"], ["b", "a"], False),
}


@pytest.mark.parametrize("name", UPDATES)
def test_an_update_is_ratcheted(name, tmp_path):
    schema, old, new, is_refused = UPDATES[name]
    stored = topic({"other": 1} | ({} if old is None else {"it": old}))
    cluster = running(tmp_path, definition(fields(it=schema, other=NUMBER)), stored)
    patch = json.dumps({"spec": {"it": new, "other": 2}})

    reports = both_reports(tmp_path, topic({"it": new, "other": 2}), cluster=cluster)
    patched = tried(cluster, f"kubectl patch to new -n prod --type=merge -p '{patch}'")

    for report in (*reports, patched):
        assert report["assessment"]["verdict"] == ("refused" if is_refused else "ok")


@pytest.mark.parametrize(
    ("schema", "value", "why"),
    [
        (FIXED, "a", "compares it with the stored object"),
        (ruled(TEXT, "ip(self).isGlobalUnicast()"), "10.0.0.1", "kschedx cannot evaluate"),
        (TEXT | {"format": "isbn"}, "0", "kschedx cannot evaluate"),
    ],
)
def test_a_rule_that_cannot_be_evaluated_is_a_doubt(schema, value, why, tmp_path):
    file = saved(tmp_path, definition(fields(it=schema)), name="definition.json")

    reports = both_reports(
        tmp_path, topic({"it": value}), cluster=(*CLUSTER, "--definitions", file)
    )

    assert all(why in messages(report, "not-validated") for report in reports)


@pytest.mark.parametrize(
    ("new", "evidence"),
    [
        ({"size": 2, "ports": [{"port": 1}, {"port": 2}]}, "stored-object"),
        ({"size": "2", "ports": [{"port": 1}]}, "none"),
        ({"size": 1, "ports": [{"port": 1, "name": "a"}]}, "none"),
        ({"ports": [{"port": 1}]}, "none"),
    ],
)
def test_without_a_definition_only_values_may_change(new, evidence, tmp_path):
    cluster = running(tmp_path, topic({"size": 1, "ports": [{"port": 1}]}))

    for report in both_reports(tmp_path, topic(new), cluster=cluster):
        assessment = report["assessment"]
        assert [each["evidence"] for each in assessment["writes"]] == [evidence]
        assert bool(messages(report, "not-validated")) is (evidence == "none")
        assert ("were not validated" in str(assessment["assumptions"])) is (evidence != "none")


def test_check_points_at_the_line_and_names_the_nearest_field(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "crds").mkdir()
    others = [definition(kind=f"Other{number}") for number in range(3)]
    shards = NUMBER | {"minimum": 1, "description": "a\n\nb: c"}
    own = definition(fields(shards=shards, retention=NUMBER))
    (tmp_path / "crds/all.yaml").write_text(yaml.safe_dump_all([*others, own]))
    (tmp_path / ".kschedx.yaml").write_text("check: {definitions: [crds]}")
    (tmp_path / "topic.yaml").write_text(yaml.safe_dump(topic({"shards": 0, "retension": 1})))

    screen = flat(ask("check", "--no-cluster", "--allow-empty", "topic.yaml").out)

    assert "topic.yaml:8:3" in screen
    assert "spec.shards must be at least 1" in screen
    assert "spec.retension is an unknown field, and retention was probably meant" in screen


def test_objects_without_a_definition_share_one_note(tmp_path):
    items = (topic({}) | {"metadata": {"name": name}} for name in "abc")

    answer = ask("check", "--no-cluster", "--no-config", "--allow-empty", saved(tmp_path, *items))

    assert answer.out.count("note[not-checked]") == 1
    assert "--definitions" in answer.out


def test_an_object_needs_a_name(tmp_path):
    file = saved(tmp_path, definition(), topic({}) | {"metadata": {"labels": {"a": "b"}}})

    report = report_of("check", "--no-cluster", "--no-config", "--allow-empty", file)

    assert "metadata.name is required" in messages(report, "refused")


@pytest.mark.parametrize(
    ("content", "problem"),
    [
        ("kind: Topic", "has no CustomResourceDefinition"),
        ("kind: CustomResourceDefinition\n[queue.example\nkind: Topic", "is not valid YAML"),
    ],
)
def test_a_wrong_file_of_definitions_is_named(content, problem, tmp_path):
    (file := tmp_path / "crds.yaml").write_text(content)
    script = f"kubectl apply -f {saved(tmp_path, topic({}))}"

    answer = ask("try", *CLUSTER, "--definitions", str(file), script)

    assert (answer.code, problem in answer.err) == (3, True)


@pytest.mark.parametrize("path", ["../crds.yaml", "link.yaml", "-"])
def test_the_settings_name_no_definition_outside_the_repository(path, tmp_path, monkeypatch):
    (tmp_path / "crds.yaml").write_text(yaml.safe_dump(definition()))
    (folder := tmp_path / "repository").mkdir()
    (folder / "link.yaml").symlink_to("../crds.yaml")
    (folder / ".kschedx.yaml").write_text(json.dumps({"check": {"definitions": [path]}}))
    monkeypatch.chdir(folder)

    answer = ask("check", "--no-cluster", saved(folder, topic({})))

    assert (answer.code, "outside the repository" in answer.err) == (3, True)
