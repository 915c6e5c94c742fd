"""A fix mends the line that is wrong, says so once, and does not hide the mistake."""

import json

import pytest

from tests.input.repository.trees import (
    as_yaml,
    check,
    commit,
    flux_kustomization,
    needs_git,
    needs_programs,
    patched,
    report,
    write,
)
from tests.lines import fix_result
from tests.replay.simulate import clusters

pytestmark = [needs_git, needs_programs]
CHANGE = ".", "--no-cluster", "--base-ref", "HEAD"
KUSTOMIZATION = {"app/kustomization.yaml": "resources: [all.yaml]\n"}
FLUX = KUSTOMIZATION | {"sync.yaml": flux_kustomization("app", "app")}


def workload(name="web", container=None, pod=None, **spec):
    labels = {"app": name}
    containers = [{"name": "main", "image": "app:1", **(container or {})}]
    template = {"metadata": {"labels": labels}, "spec": {"containers": containers, **(pod or {})}}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name, "namespace": "prod"},
        "spec": {"replicas": 3, **spec, "selector": {"matchLabels": labels}, "template": template},
    }


def with_volume(**source):
    return {"app/all.yaml": as_yaml(workload(pod={"volumes": [{"name": "login", **source}]}))}


def texts_of(fix, label):
    return [row["text"] for row in fix["rows"] if row["label"] == label and row["text"]]


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ({"secretRef": {"name": "login"}}, ["+ secret:", "+ secretName: login"]),
        ({"secret": {"name": "login"}}, ["+ secretName: login"]),
        ({"configMapRef": {"name": "login"}}, ["+ configMap:"]),
    ],
)
def test_a_reference_in_the_words_of_another_field_is_translated(source, expected):
    commit(FLUX | with_volume(configMap={"name": "earlier"}))
    write(with_volume(**source))

    assert [line for line in patched(*CHANGE) if line.startswith("+")] == expected


def test_leaving_out_the_only_source_of_a_volume_is_harm_and_no_patch():
    commit(FLUX | with_volume(configMap={"name": "login"}))
    write(with_volume(vault={"name": "login"}))

    code, patch, errors = check(*CHANGE, "--diff")

    assert (code, patch) == (1, "")
    assert "Harm    volume login then has no source, so it is an empty folder" in errors
    assert "fix 1 does harm" in errors


@pytest.mark.parametrize(
    ("request_now", "order"),
    [("5120Mi", ["requests", "limits"]), ("768Mi", ["limits", "requests"])],
)
def test_a_higher_limit_is_offered_once_and_after_the_undoing_of_a_slip(request_now, order):
    def with_request(amount):
        resources = {"requests": {"memory": amount}, "limits": {"memory": "512Mi"}}
        return {"app/all.yaml": as_yaml(workload(container={"resources": resources}))}

    commit(KUSTOMIZATION | with_request("256Mi"))
    write(with_request(request_now))

    (problem,) = report(*CHANGE)["problems"]

    diffs = [fix["diffs"][0] for fix in problem["fixes"]]
    assert [diff["path"].rpartition(".")[2] for diff in diffs[:2]] == order
    assert all(diffs.count(diff) == 1 for diff in diffs)


def test_one_invalid_value_of_a_chart_is_one_problem_whose_fix_changes_that_value():
    labels = {"owner": "OWNER"}
    web = workload()
    web["metadata"]["labels"] = labels
    web["spec"]["template"]["metadata"] = {"labels": {"app": "web", **labels}}
    metadata = {"name": "web", "namespace": "prod", "labels": dict(labels)}
    settings = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}
    commit(
        {
            "app/Chart.yaml": "apiVersion: v2\nname: app\nversion: 1.0.0\n",
            "app/templates/all.yaml": as_yaml(settings, web).replace(
                "OWNER", "{{ .Values.owner }}"
            ),
            "app/values.yaml": "owner: growers\n",
        }
    )
    write({"app/values.yaml": "owner: The Growers\n"})

    (problem,) = report(*CHANGE)["problems"]

    (fix,) = problem["fixes"]
    assert len(problem["objects"]) == 3
    assert fix_result(fix) == "the change is then OK (simulated)"
    assert texts_of(fix, "In git") == ["change app/values.yaml:1"]
    assert patched(*CHANGE) == ["app/values.yaml", "-owner: The Growers", "+owner: growers"]


def test_a_fix_for_two_objects_names_the_line_of_each_and_its_own_first():
    def both(replicas, image):
        spec = {"replicas": replicas, "strategy": {"rollingUpdate": {"maxUnavailable": 1}}}
        texts = (as_yaml(workload(name, {"image": image}, **spec)) for name in ("web", "api"))
        return "---\n".join(texts)

    text = both(1, "app:2")
    commit(KUSTOMIZATION | {"app/all.yaml": both(3, "app:1")})
    write({"app/all.yaml": text})
    web, api = (
        f"app/all.yaml:{number}"
        for number, line in enumerate(text.splitlines(), 1)
        if "maxUnavailable" in line
    )

    findings = [finding for finding in report(*CHANGE)["findings"] if finding["fixes"]]

    places = {each["object"]["name"]: texts_of(each["fixes"][0], "In git")[0] for each in findings}
    assert places == {"web": f"change {web} and {api}", "api": f"change {api} and {web}"}


def test_the_same_mistake_in_two_containers_gets_the_line_of_each():
    web = workload(container={"imagePullPolicy": "always"})
    containers = web["spec"]["template"]["spec"]["containers"]
    containers.append({**containers[0], "name": "side"})
    text = as_yaml(web)
    write(KUSTOMIZATION | {"app/all.yaml": text})
    first, second = (n for n, line in enumerate(text.splitlines(), 1) if "always" in line)

    findings = report(".", "--no-cluster")["findings"]

    assert [each["field"]["place"]["line"] for each in findings] == [first, second]
    assert texts_of(findings[0]["fixes"][0], "In git") == [
        f"change app/all.yaml:{first} and app/all.yaml:{second}"
    ]


@pytest.mark.parametrize(
    ("has_quota", "cause"),
    [(True, "raises the cpu request of container c from 500m to 5"), (False, "up from 0.5")],
    ids=["quota", "no-node"],
)
def test_a_typo_in_a_values_file_is_named_with_its_old_value_at_its_line(has_quota, cause):
    web = workload(container={"name": "c", "resources": {"requests": {"cpu": "CPU"}}}, replicas=2)
    chart = {
        "app/Chart.yaml": "apiVersion: v2\nname: app\nversion: 1.0.0\n",
        "app/templates/all.yaml": as_yaml(web).replace("CPU", "{{ .Values.cpu }}"),
    }
    running = clusters.deployment("web", "500m", "n1", "n1")
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "spec": {"hard": {"requests.cpu": "4"}}}
    quota["metadata"] = {"name": "compute"}
    objects = [*running, *([quota] if has_quota else [])]
    for item in objects:
        item["metadata"]["namespace"] = "prod"
    commit(chart | {"app/values.yaml": "owner: growers\ncpu: 500m\n"})
    write({"app/values.yaml": "owner: growers\ncpu: 5\n"})
    write({"../cluster.yaml": as_yaml(clusters.node("n1"), *objects)})
    arguments = "app", "--complete", "--base-ref", "HEAD"

    _, screen, _ = check(*arguments)
    _, annotations, _ = check(*arguments, "-o", "github")
    _, sarif, _ = check(*arguments, "-o", "sarif")

    assert "--> app/values.yaml:2:1" in screen
    assert cause in screen
    assert "file=app/values.yaml,line=2" in annotations
    assert cause in annotations
    (result,) = json.loads(sarif)["runs"][0]["results"]
    place = result["locations"][0]["physicalLocation"]
    assert (place["artifactLocation"]["uri"], place["region"]["startLine"]) == (
        "app/values.yaml",
        2,
    )
    assert cause in result["message"]["text"]
