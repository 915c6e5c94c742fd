"""The server refuses the slips that real ones have refused, and no others."""

import json

import pytest
import yaml

from kschedx.model.api.release import NEWEST_MINOR, OLDEST_MINOR
from kschedx.replay.apiserver.validation.broken_rules import broken_rules
from kschedx.replay.apiserver.validation.fields import SchemaCheck
from kschedx.replay.apiserver.validation.rule_table import METADATA_RULES, RULES
from kschedx.replay.apiserver.write import schema_in
from tests.case_files import FIXTURES
from tests.judges.slips import compare, deployed
from tests.judges.slips.cases import cases
from tests.questions import ask
from tests.replay.apiserver.combinations import ACCEPTED, REFUSED

MOST_MISSED = 0.02


@pytest.fixture(scope="module")
def recorded():
    return compare.load()


def test_every_slip_is_recorded_for_every_release(recorded):
    assert recorded["releases"] == list(range(OLDEST_MINOR, NEWEST_MINOR + 1))
    assert recorded["refused"].keys() == cases().keys()


@pytest.mark.parametrize("minor", [OLDEST_MINOR, 32, 33, 34, 35, NEWEST_MINOR])
def test_no_slip_is_falsely_refused_and_few_are_missed(recorded, minor):
    false, missed, refused = compare.compare(recorded, minor)

    assert false == {}
    assert len(missed) <= MOST_MISSED * len(refused)


@pytest.mark.parametrize("name", [*ACCEPTED, *REFUSED])
def test_a_combination_is_refused_only_if_a_real_server_refuses_it(name):
    assert bool(compare.problems((ACCEPTED | REFUSED)[name], 34)) == (name in REFUSED)


def test_a_real_server_has_confirmed_each_row_of_the_table(recorded):
    """A row is confirmed by a refused slip or combination that breaks it."""
    confirmed = {
        id(rule) for item in REFUSED.values() for rule, _ in broken_rules(item, schema_in(item), 34)
    }
    for name, minors in recorded["refused"].items():
        item = cases()[name]
        for minor in minors[:1] + minors[1:][-1:]:
            if not SchemaCheck(item, schema_in(item)).wrong_types:
                confirmed |= {id(rule) for rule, _ in broken_rules(item, schema_in(item), minor)}

    rows = [("", rule) for rule in METADATA_RULES]
    rows += [(name, rule) for name, rules in RULES.items() for rule in rules]
    assert [row for row in rows if id(row[1]) not in confirmed] == []


@pytest.mark.parametrize(
    "name",
    [
        'CronJob report: spec.timeZone = ""',
        'Ingress web: spec.ingressClassName = ""',
        'Ingress web: spec.rules[0].http.paths[0].backend.service.name = "1a"',
    ],
)
def test_slip_is_refused_in_the_releases_that_refuse_it(recorded, name):
    releases = recorded["releases"]

    refusing = [minor for minor in releases if compare.problems(cases()[name], minor)]

    assert refusing == recorded["refused"][name]


@pytest.mark.parametrize("field", ["requests", "limits"])
def test_amount_that_is_no_quantity_is_refused_with_its_fixes(field, tmp_path):
    objects = yaml.load_all(deployed.APP.read_text(), yaml.SafeLoader)
    app = next(item for item in objects if item["kind"] == "Deployment")
    resources = app["spec"]["template"]["spec"]["containers"][0]["resources"]
    resources["requests"]["memory"] = "100Gi"
    resources[field]["memory"] = "150%"
    (tmp_path / "app.json").write_text(json.dumps(app))
    cluster = str(FIXTURES / "slips" / "app" / "cluster.json.gz")

    said = ask("check", "-f", cluster, "-n", "app", str(tmp_path / "app.json"))

    assert (said.code, said.err) == (1, "")
    assert f"resources.{field}.memory" in said.out


def test_try_and_check_refuse_the_slips_in_a_deployed_app():
    found, refused = deployed.faults(FIXTURES / "slips" / "app")

    assert refused == 126
    assert found == {"false OK": [], "false refusal": [], "check differs": []}
