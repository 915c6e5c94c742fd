"""The rules for `spec.resources`. tests/live compares the same cases with the real API server."""

import json

import pytest

from tests.questions import ask
from tests.replay.apiserver.pod_level_cases import CASES, HUGE, OK, REFUSED, deployment_of, pod_of
from tests.replay.simulate.clusters import node


@pytest.fixture
def answer(tmp_path):
    def answer(command, manifest, version="1.34"):
        big = node("n1", "8")
        big["status"]["allocatable"] |= {HUGE: "1Gi"}
        cluster, file = tmp_path / "cluster.json", tmp_path / "web.json"
        cluster.write_text(json.dumps(big))
        file.write_text(json.dumps(manifest))
        options = "-f", str(cluster), "--complete", f"--k8s-version={version}", "-o", "json"
        words = ("kubectl", "apply", "-f", str(file)) if command == "try" else (str(file),)
        return json.loads(ask(command, *options, *words).out)

    return answer


@pytest.mark.parametrize("command", ["check", "try"])
@pytest.mark.parametrize("name", CASES)
def test_deployment_gets_the_verdict_of_the_real_server(name, command, answer):
    spec, verdict = CASES[name]

    assert answer(command, deployment_of(spec))["assessment"]["verdict"] == verdict


@pytest.mark.parametrize("name", CASES)
def test_pod_is_refused_at_once(name, answer):
    spec, verdict = CASES[name]

    found = answer("try", pod_of(spec))["assessment"]["verdict"]

    assert found == (OK if verdict == OK else REFUSED)


@pytest.mark.parametrize("name", ["request above the limit", "storage", "windows"])
def test_server_without_the_gate_drops_the_field(name, answer):
    spec, _ = CASES[name]

    assert answer("try", deployment_of(spec), "1.33")["assessment"]["verdict"] == OK


def test_check_points_at_the_field_of_the_pod(answer):
    spec, _ = CASES["request below the containers"]

    [finding] = answer("check", deployment_of(spec))["findings"]

    assert finding["field"]["path"] == "spec.template.spec.resources.requests.cpu"
