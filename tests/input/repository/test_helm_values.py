"""The options of `try helm` are arguments of the command, and they work as printed."""

import json
import shlex

import pytest

from kschedx.changes.deploy.helm.set_arguments import ways_to_set
from tests.case_files import FIXTURES
from tests.input.repository.trees import CLUSTER, TEMPLATE, chart, needs_programs, write
from tests.questions import ask

ACCOUNT = """\
{{ if .Values.account }}
{apiVersion: v1, kind: ServiceAccount, metadata: {name: web}}
{{ end }}
"""
WITH_ACCOUNT = TEMPLATE.replace(
    "      containers:", "      serviceAccountName: web\n      containers:"
)
INSTALL = "helm install web own --set account=true --wait"
FIXED = TEMPLATE.replace("{{ toJson .Values.nodeSelector }}", "{pool: generall}")
DEFAULT_ACCOUNT = (
    "{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: prod, uid: u}}"
)


@pytest.fixture(autouse=True)
def _charts(_in_repository):
    write(chart("app") | chart("fixed", **{"templates/app.yaml": FIXED}))
    write(chart("own", **{"templates/app.yaml": WITH_ACCOUNT, "templates/account.yaml": ACCOUNT}))
    write({"../cluster.yaml": f"{CLUSTER}\n---\n{DEFAULT_ACCOUNT}"})
    write({"typo.yaml": "nodeSelector: {pool: genral}"})


def tried(script, *options):
    return ask("try", "-f", "../cluster.yaml", "-n", "prod", *options, script).out


@needs_programs
@pytest.mark.parametrize(
    ("script", "arguments"),
    [
        ("helm install web app -f typo.yaml", "--set nodeSelector.pool=general"),
        (
            "helm install web app --set-string nodeSelector.pool=generl",
            "--set-string nodeSelector.pool=general",
        ),
        (
            f"{INSTALL}\nhelm upgrade web own --set account=false,notes.a=b",
            "--set account=true",
        ),
        (f"{INSTALL}\nhelm upgrade web own --set notes.a=b", "--set account=true"),
    ],
)
def test_fix_1_works_as_printed(script, arguments):
    fix = json.loads(tried(script, "-o", "json"))["fixes"][0]
    after = json.loads(tried(f"{script} {arguments}", "-o", "json"))

    assert sorted(fix["helmArguments"]) == sorted(shlex.split(arguments))
    assert after["assessment"]["risks"] == []


@needs_programs
def test_the_script_of_a_fix_shows_its_argument():
    script = tried("helm install web app -f typo.yaml", "--fix", "1")

    assert "--set nodeSelector.pool=general" in script


@needs_programs
def test_a_lower_request_is_given_as_a_value():
    screen = tried("helm install web app --set resources.requests.memory=9Ti", "--details")

    assert "Values  add this to the helm command" in screen
    assert "--set resources.requests.memory=" in screen
    assert "In git" not in screen


@needs_programs
def test_a_field_that_no_value_sets_is_named_as_such():
    correction = json.loads(tried("helm install web fixed", "-o", "json"))["fixes"][0]

    assert (correction["remedyKind"], correction["helmArguments"]) == ("correct-value", [])
    assert any("edit the values, or the chart" in row["text"] for row in correction["rows"])


@pytest.mark.parametrize(
    ("key", "value", "first"),
    [
        (("a", "example.com/b"), "x,y", ("--set", r"a.example\.com/b=x\,y")),
        (("a",), "1", ("--set-string", "a=1")),
        (("a",), {"b": True}, ("--set", "a.b=true", "--set", "a.old=null")),
        (("list", 0, "key"), "k", ("--set-json", 'list=[{"key":"k","value":"v"}]')),
    ],
)
def test_a_value_is_written_as_helm_parses_it(key, value, first):
    values = {"a": {"old": 1}, "list": [{"key": "x", "value": "v"}]}
    assert next(ways_to_set(key, value, values, lambda *_: True)) == first


@needs_programs
def test_an_earlier_value_that_may_be_a_secret_is_not_printed():
    secret = (
        "{apiVersion: v1, kind: Secret, metadata: {name: s}, stringData: {a: {{ .Values.word }} }}"
    )
    guard = '{{ if eq .Values.word "wrong" }}{{ fail "no" }}{{ end }}'
    write(chart("guarded", **{"templates/secret.yaml": secret + guard}))
    script = (
        "helm install web guarded --set word=hunter2\nhelm upgrade web guarded --set word=wrong"
    )

    report = tried(script, "-o", "json")

    assert json.loads(report)["assessment"]["verdict"] == "refused"
    assert "hunter2" not in report


STORE = """\
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec: {containers: [{name: db, image: "db:1"}]}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: {{ .Values.size }} }}}
"""


@needs_programs
def test_a_larger_volume_gets_the_steps_that_keep_its_data():
    write(chart("store", **{"templates/app.yaml": STORE}))
    cluster = "-f", str(FIXTURES / "advice" / "larger-claim-template.json.gz"), "--complete"
    script = "helm install db store --set size=1Gi --wait\nhelm upgrade db store --set size=2Gi"

    first, second = json.loads(ask("try", *cluster, "-o", "json", script).out)["fixes"][:2]

    expand, orphan = (step["command"] for step in first["steps"] if step["command"])
    assert expand.startswith("kubectl patch pvc data-db-0 ")
    assert orphan.endswith("--cascade=orphan")
    assert second["helmArguments"] == ["--set", "size=1Gi"]


@needs_programs
def test_a_value_that_lacks_quotes_is_not_taken_back():
    settings = (
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {size: {{ .Values.size }} }}"
    )
    write(chart("settings", **{"templates/app.yaml": settings}))

    screen = tried("helm install a settings --set size=a\nhelm upgrade a settings --set size=20")

    assert "1. Write data.size in quotes" in screen
    assert "earlier value" not in screen
