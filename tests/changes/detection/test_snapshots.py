"""A snapshot has what the assessment needs, or gives a doubt. No output has a Secret's value."""

import base64
import json
from pathlib import Path

import pytest

from tests.changes.detection.changes import CHANGES, Change
from tests.changes.detection.recordings import risks_of
from tests.questions import ask

VALUE = "hunter2hunter2"
ENCODED = base64.b64encode(VALUE.encode()).decode()
NUMBER = "8675309"


def _snapshot(folders, *options):
    file = str(folders.mktemp("snapshot") / "saved.json")
    assert ask("snapshot", file, "-f", Change().file, "--complete", *options).code == 0
    return file


@pytest.fixture(scope="module")
def saved(tmp_path_factory):
    return _snapshot(tmp_path_factory)


@pytest.fixture(scope="module")
def redacted(tmp_path_factory):
    return _snapshot(tmp_path_factory, "--redact")


@pytest.mark.parametrize(
    "case", [name for name, each in CHANGES.items() if each.cluster == "app" and not each.error]
)
def test_a_snapshot_gives_the_risks_of_its_source(case, saved):
    change = CHANGES[case]

    report = json.loads(change.answer("--no-fixes", "-o", "json", file=saved).out)

    assert (report["assessment"]["verdict"], risks_of(report)) == (change.verdict, {*change.risks})


@pytest.mark.parametrize("word", ["tariffs", "vat-rate", "bank-login", "bank-pin", '"web"'])
def test_redaction_hides_what_pods_require(word, saved, redacted):
    assert word in Path(saved).read_text()
    assert word not in Path(redacted).read_text()


@pytest.mark.parametrize("kind", ["configmap", "secret", "serviceaccount"])
def test_a_deletion_in_a_redacted_snapshot_has_a_doubt(kind, redacted):
    items = json.loads(Path(redacted).read_text())["items"]
    (namespace,) = {item["metadata"]["namespace"] for item in items if item["kind"] == "Pod"}

    change = Change(input=f"kubectl delete {kind} web -n {namespace}")
    assessment = json.loads(change.answer("-o", "json", file=redacted).out)["assessment"]

    assert assessment["verdict"] == "not-checked"
    assert "the input lacks the name" in assessment["doubts"][0]["message"]


def _written(verb, fields):
    secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: bank-login, namespace: app}"
    return f"kubectl {verb} -f - <<'EOF'\n{secret}\n{fields}\nEOF"


_PATCH = "kubectl patch secret bank-login -n app"
WITH_SECRETS = {
    "literal": f"kubectl create secret generic new -n app --from-literal=pin={VALUE}",
    "existing": f"kubectl create secret generic bank-login -n app --from-literal pin={VALUE}",
    "literal without a key": f"kubectl create secret generic new --from-literal={VALUE}",
    "misspelt flag": f"kubectl create secret generic new --from-literl=pin={VALUE}",
    "forgotten flag": f"kubectl create secret generic new pin={VALUE}",
    "dollar": f"kubectl create secret generic new --from-literal=pin={VALUE}${VALUE}",
    "open quote": f"kubectl create secret generic new --from-literal='pin={VALUE}",
    "registry": f"kubectl create secret docker-registry new --docker-password={VALUE}",
    "applied": _written("apply", f"data: {{pin: {ENCODED}}}"),
    "replaced": _written("replace", f"stringData: {{pin: {VALUE}}}"),
    "wrong type": _written("apply", f"stringData: {{pin: {NUMBER}}}"),
    "no mapping": _written("apply", f"stringData: {VALUE}"),
    "unknown field": _written("apply", f"stringdata: {{pin: {VALUE}}}"),
    "broken YAML": _written("apply", f"stringData: {{pin: {VALUE}: ["),
    "patch": f"""{_PATCH} -p '{{"data": {{"bank-pin": null, "pin": "{ENCODED}"}}}}'""",
    "broken patch": f"""{_PATCH} -p '{{"stringData": {{"pin": "{VALUE}"'""",
}


@pytest.mark.parametrize("case", WITH_SECRETS)
def test_no_output_has_the_value_of_a_secret(case):
    change = Change(input=f"{WITH_SECRETS[case]}\nkubectl rollout restart deploy/ledger -n app")

    for option in ("--details", "-ojson", "-oyaml", "-ohtml"):
        code, out, err = change.answer(option)
        assert code != 4
        assert "ledger" in out or "line " in out + err
        assert [each for each in (VALUE, ENCODED, NUMBER) if each in out + err] == []
