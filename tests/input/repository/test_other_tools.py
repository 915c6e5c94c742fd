"""What other tools keep in a repository, or fill in before a deployment, is no error."""

from pathlib import Path

import pytest

from tests.input.repository.trees import (
    FINE,
    VALUES,
    application,
    chart,
    check,
    checked,
    commit,
    deployment,
    faulty,
    findings,
    flux_kustomization,
    needs_programs,
    report,
    resource,
    write,
)

pytestmark = needs_programs

ALL = ".", "--no-cluster"
BASE = "--base-ref=HEAD"
NOTE, ERROR = "note not-checked", "error not-rendered"


def levels(*arguments):
    return [f"{e['severity']} {e['rule']}" for e in report(*ALL, *arguments)["findings"]]


def overlay(more):
    return {"web/kustomization.yaml": f"resources: [web.yaml{more}", "web/web.yaml": deployment()}


@pytest.mark.parametrize("target", ["gone.yaml", "old.yaml"])
def test_a_link_to_no_file_is_a_note_and_only_if_it_is_new(target):
    Path("old.yaml").symlink_to(target)
    commit(FINE)
    write({"plain/new.yaml": deployment("new")})

    assert levels() == [NOTE]
    assert levels(BASE) == []


def test_the_settings_of_another_tool_are_no_object():
    entry = "apiVersion: backstage.io/v1alpha1\nkind: Component\nmetadata: {name: Web, tags: [a]}\n"
    write(FINE | {"catalog-info.yaml": entry})

    assert findings(*ALL) == []


def test_an_image_that_ko_builds_is_valid():
    text = deployment().replace("image: ", "image: ko://example.com/")
    write({"web.yaml": text})

    assert "ko://" in text
    assert findings(*ALL) == findings(".") == []


GENERATOR = "]\nconfigMapGenerator: [{name: trust, files: [ca.crt]}]"
SCRIPT = {"deploy.sh": "cp ../$STAGE.yaml \\\n  web/stage.yaml\n"}
WITH_FILE = overlay(GENERATOR) | {"web/ca.crt": "a"}


def test_an_absent_file_of_a_generator_counts_as_empty():
    write(overlay(GENERATOR))

    assert levels() == [NOTE]
    assert checked(*ALL) == ["prod/web"]


def test_a_change_that_loses_the_file_of_a_generator_fails():
    commit(WITH_FILE)
    write(overlay(GENERATOR.replace("ca.crt", "ac.crt")))
    misspelt = levels(BASE)
    write(WITH_FILE)
    Path("web/ca.crt").unlink()

    assert misspelt == levels(BASE) == [ERROR]


@pytest.mark.parametrize(
    ("beside", "expected"),
    [
        (SCRIPT, NOTE),
        ({".github/workflows/a.yml": "run: envsubst < a > web/stage.yaml"}, NOTE),
        ({".gitignore": "stage.yaml"}, NOTE),
        ({"deploy.sh": "kubectl apply -f stage.yaml\ncp a backstage.yaml"}, ERROR),
        (SCRIPT | {"cluster/web.yaml": flux_kustomization("web", "web")}, ERROR),
    ],
)
def test_a_file_that_the_pipeline_writes_is_not_missing(beside, expected):
    write(FINE | overlay(", stage.yaml]") | beside)

    assert levels() == [expected]


def test_the_message_of_kustomize_keeps_the_name_of_the_object():
    write(FINE | overlay("]\nconfigMapGenerator: [{name: web-settings, behavior: merge}]"))

    ((_, message),) = findings(*ALL)

    assert "merging from generator: ConfigMap web-settings does not exist" in message


@pytest.mark.parametrize(
    ("rest", "lacks_path"),
    [(", gone.yaml]", True), ("]\nconfigMapGenerator: [{name: settings, behavior: merge}]", False)],
)
def test_only_a_missing_path_gets_the_fix_to_restore_it(rest, lacks_path):
    write(FINE | overlay(rest))

    (finding,) = report(*ALL)["findings"]

    assert (
        any(fix["action"].startswith("Restore that path") for fix in finding["fixes"]) is lacks_path
    )


def test_the_copies_of_other_projects_are_checked_only_if_named_or_included():
    copies = {"vendor/a/kustomization.yaml": "resources: [a.yaml]", "vendor/a/a.yaml": faulty("a")}
    write(FINE | copies)

    assert levels() == []
    assert "files in vendor are checked only if named" in check(*ALL).out
    assert checked("vendor", "--no-cluster") == ["prod/a"]
    write(overlay(", ../vendor/a]"))
    assert levels() == ["error never-starts"]


NEEDS_VALUES = chart("charts/a", **{"values.yaml": VALUES.replace("64Mi", "override_me")})
UMBRELLA = (
    "apiVersion: v2\nname: all\nversion: 1.0.0\n"
    "dependencies: [{name: a, version: 1.0.0, repository: 'file://../a'}]\n"
)


def helmfile(name):
    return f"releases:\n- name: a\n  chart: {name}\n"


@pytest.mark.parametrize(
    "files",
    [
        {"helmfile.yaml": helmfile("./charts/a")},
        {"helmfile.yaml": helmfile("our-registry/a")},
        {"deploy/helmfile.yaml": helmfile("'{{ .Values.folder }}/{{ .Release.Name }}'")},
        {"helmfile.yaml": helmfile("charts/all"), "charts/all/Chart.yaml": UMBRELLA},
        {"helmfile.yaml": "helmfiles:\n- path: r/*\n", "r/a.gotmpl": helmfile("../charts/a")},
    ],
)
def test_helmfiles_and_their_charts_are_one_note(files):
    write(FINE | NEEDS_VALUES | files)

    (problem,) = report(*ALL)["problems"]

    assert problem["severity"] == "note"
    assert "charts/a" in [each["object"]["name"] for each in problem["objects"]]


def test_the_defaults_of_a_chart_that_is_deployed_from_a_registry_fail_no_check():
    source = {"repoURL": "https://charts.example.com", "chart": "a", "targetRevision": "1.0.0"}
    write(FINE | NEEDS_VALUES | {"apps/a.yaml": application("a", source=source)})

    assert levels() == ["warning not-rendered", NOTE]


def policy(name, resources):
    version = "admissionregistration.k8s.io/v1"
    rule = {"apiGroups": ["*"], "apiVersions": ["v1"], "operations": ["*"], "resources": resources}
    spec = {"matchConstraints": {"resourceRules": [rule]}, "validations": [{"expression": "true"}]}
    binding = {"policyName": name, "validationActions": ["Deny"]}
    return resource(version, "ValidatingAdmissionPolicy", name, None, spec=spec) + resource(
        version, "ValidatingAdmissionPolicyBinding", name, None, spec=binding
    )


@pytest.mark.parametrize(("resources", "count"), [(["ingresses"], 0), (["pods"], 2), (["*"], 2)])
def test_only_a_policy_that_may_see_pods_gets_a_note(resources, count):
    write(FINE | {"plain/policy.yaml": policy("a", resources)})

    assert levels() == [NOTE] * count


def test_notes_of_one_kind_are_one_line_with_a_count():
    write(FINE | {f"plain/{name}.yaml": policy(name, ["pods"]) for name in "abc"})

    short, long = (" ".join(check(*ALL, *more).out.split()) for more in ((), ["--details"]))

    assert short.count("note[") == 1
    assert "5 more notes like it" in short
    assert long.count("note[") == len(findings(*ALL)) == 6
