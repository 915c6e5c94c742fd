"""Every format that programs read says if the answer is about a changed copy of the cluster."""

import json
from xml.etree import ElementTree

import jsonschema
import pytest

from kschedx.model.snapshot.yaml_values import documents
from tests.advice.cards import output_of
from tests.output.render.schemas import COMMANDS, SCHEMAS
from tests.replay.simulate.clusters import deployment, node, pod

CLUSTER = [node("n1"), node("n2"), *deployment("web", "1", "n1"), pod("p", "100")]
MESSAGE = "This answer is not about the real cluster, but about a copy with 1 assumed node."
ADD_NODE = "--add-nodes=n1=1"


@pytest.mark.parametrize(
    "question",
    [
        "why p",
        "why",
        "score p",
        "preempt p",
        "verify",
        "snapshot saved.json",
        "simulate-upgrade deploy/web",
        "simulate-drain n1",
        "simulate-failure n1",
        "try -",
        "check change.json",
    ],
)
def test_json_has_what_if_only_for_a_changed_cluster(question):
    def report_of(*options):
        inputs = {"script": "kubectl cordon n1", "manifests": deployment("new", "1", "")[:1]}
        return json.loads(output_of(CLUSTER, *question.split(), "-o", "json", *options, **inputs))

    report = report_of(ADD_NODE)

    assert report["whatIf"]["message"] == MESSAGE
    assert report["whatIf"]["addedNodeCount"] == 1
    assert "whatIf" not in report_of()
    jsonschema.validate(
        report, json.loads((SCHEMAS / f"{COMMANDS[report['kind']]}.json").read_text())
    )


def test_yaml_names_the_added_and_the_removed_objects():
    options = "--with", "change.json", "--without", "node/n1", "-o", "yaml"

    (report,) = documents(
        output_of(CLUSTER, "why", "p", *options, manifests=[node("n9")]), "report"
    )
    what_if = report.value["whatIf"]

    assert [item["name"] for item in what_if["addedObjects"]] == ["n9"]
    assert [item["name"] for item in what_if["removedObjects"]] == ["n1"]
    assert what_if["message"].endswith("a copy with your Node n9 and without Node n1.")


def checked(output, cpu, *options):
    manifests = deployment("new", cpu, "")[:1]
    return output_of(CLUSTER, "check", "change.json", "-o", output, *options, manifests=manifests)


@pytest.mark.parametrize("output", ["sarif", "junit", "github"])
def test_check_that_passes_is_marked_only_for_a_changed_cluster(output):
    assert MESSAGE in checked(output, "1", ADD_NODE)
    assert "real cluster" not in checked(output, "1")


def test_each_finding_is_marked():
    (run,) = json.loads(checked("sarif", "100", ADD_NODE))["runs"]
    suite = ElementTree.fromstring(checked("junit", "100", ADD_NODE)).find("testsuite")
    notice, error, *_ = checked("github", "100", ADD_NODE).splitlines()

    assert run["properties"] == {"whatIf": MESSAGE}
    assert run["results"][0]["message"]["text"].endswith(MESSAGE)
    assert suite.find("properties/property").attrib == {"name": "whatIf", "value": MESSAGE}
    assert suite.find("testcase/system-out").text == MESSAGE
    assert notice == f"::notice title=what-if::{MESSAGE}"
    assert error.startswith("::error ")
    assert error.endswith(MESSAGE)
