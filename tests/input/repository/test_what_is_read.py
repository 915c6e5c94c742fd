"""`check` reads each manifest of a repository, or says which it leaves out and how to add it."""

import json

import pytest

from kschedx.input.repository.charts import _is_in_range
from tests.findings.sets import document
from tests.input.repository.trees import (
    FINE,
    TEMPLATE,
    URL,
    VALUES,
    application,
    chart,
    check,
    commit,
    deployment,
    faulty,
    findings,
    flux_kustomization,
    git,
    needs_git,
    needs_programs,
    report,
    resource,
    write,
)
from tests.screens import flat

WHOLE = ".", "--no-cluster"
CHANGE = *WHOLE, "--base-ref=HEAD"


def places(*arguments):
    return [(each["rule"], each["place"]["file"]) for each in report(*arguments)["findings"]]


@pytest.mark.parametrize("broken", ["dev", "prod", "test"])
def test_each_folder_that_defines_an_object_is_checked(broken):
    write({f"k8s/{name}/web.yaml": deployment() for name in ("dev", "prod", "test")})
    write({f"k8s/{broken}/web.yaml": faulty()})

    assert places(*WHOLE) == [("never-starts", f"k8s/{broken}/web.yaml")]


@needs_git
def test_change_of_several_environments_is_compared_with_the_base_of_each():
    commit({"prod/web.yaml": deployment(), "test/web.yaml": deployment(memory="32Mi")})
    write({"prod/web.yaml": faulty(), "test/web.yaml": deployment(memory="48Mi")})

    assert ("never-starts", "prod/web.yaml") in places(*CHANGE)
    assert {file for _, file in places(*CHANGE)} == {"prod/web.yaml"}


def test_environment_gets_the_common_folder_and_its_own_but_not_those_of_others():
    def settings(name):
        return document("v1", "ConfigMap", {"name": name, "namespace": "prod"})

    def using(*names):
        sources = [{"configMapRef": {"name": name}} for name in names]
        return deployment(containers=[{"name": "a", "image": "a:1", "envFrom": sources}])

    write({"common/all.yaml": settings("all"), "prod/more/own.yaml": settings("own")})
    write({"prod/web.yaml": using("all", "own"), "test/web.yaml": using("own", "all")})

    (finding,) = report(*WHOLE)["findings"]
    assert finding["place"]["file"] == "test/web.yaml"
    assert "ConfigMap own" in finding["message"]


@pytest.mark.parametrize(
    ("earlier", "later", "options"),
    [("a/web.yaml", "b/web.yaml", ()), ("a/1.yaml", "a/2.yaml", ("--no-cluster",))],
    ids=["one cluster", "one folder"],
)
def test_manifest_that_a_later_one_replaces_is_not_checked(earlier, later, options):
    write({earlier: faulty(), later: deployment()})

    why = f"{later} defines Deployment web too, and replaces it"
    assert findings(".", *options) == [
        ("not-checked", f"part of file {earlier} is not checked: {why}")
    ]


def test_equal_manifests_in_two_folders_are_one_workload():
    write({"a/web.yaml": deployment(), "b/web.yaml": deployment()})

    assert report(*WHOLE)["message"].startswith("OK: no problems in 1 workload")


@needs_programs
def test_workload_that_two_kustomizations_of_flux_define_is_checked_only_in_part():
    both = flux_kustomization("a", "a") + flux_kustomization("b", "b")
    write({"prod/sync.yaml": both, "a/web.yaml": faulty(), "b/web.yaml": deployment()})

    assert places(*WHOLE) == [("not-checked", "a/web.yaml")]


@pytest.mark.parametrize("others", [{}, {"config/app.yaml": "a: 1"}])
def test_hint_names_the_hidden_folder_that_has_the_only_workloads(others):
    write({".deploy/prod/web.yaml": faulty(), **others})

    answer = check(*WHOLE)

    assert answer.code == 3
    assert "hint: a hidden folder is read only if you name it: .deploy\n" in answer.err
    assert places(".deploy", "--no-cluster") == [("never-starts", ".deploy/prod/web.yaml")]


def test_answer_names_only_hidden_folders_with_workloads_that_are_left_out():
    script = "jobs:\n  a:\n    run: |\n      kind: Deployment\n"
    write(FINE | {".deploy/web.yaml": faulty(), ".github/workflows/a.yaml": script})

    assert "the files in .deploy are checked only if named or included" in report(*WHOLE)["notes"]
    for option in (".deploy", "--exclude=.deploy"):
        assert not any("only if named" in note for note in report(*WHOLE, option)["notes"])


@needs_git
def test_changed_manifest_in_a_hidden_folder_says_how_to_check_it():
    commit(FINE | {".deploy/web.yaml": deployment()})
    write({".deploy/web.yaml": faulty()})

    ((rule, message),) = findings(*CHANGE)

    assert rule == "not-checked"
    assert message.endswith("the hidden folder .deploy is read only if you name it")


def source(**spec):
    return resource("source.toolkit.fluxcd.io/v1", "GitRepository", "shop", spec=spec)


SSH = "ssh://git@git.example.com/team/deploy"
AMBIGUOUS = ["the repository defines the GitRepository in several ways"]


@needs_programs
@pytest.mark.parametrize(
    ("other", "reasons"),
    [
        (source(url=SSH), []),
        (source(secretRef={"name": "key"}), []),
        (source(url=SSH, interval="9m", ref={"branch": "main"}), []),
        (source(url="https://git.example.com/team/other"), AMBIGUOUS),
        (source(ref={"tag": "v1"}), AMBIGUOUS),
        (source(url=URL, interval="1m"), AMBIGUOUS),
    ],
    ids=["ssh", "credentials", "a copy", "another repository", "a tag", "the default branch"],
)
def test_source_in_another_folder_is_found_if_its_files_agree(other, reasons):
    sync = flux_kustomization("apps", "plain", sourceRef={"kind": "GitRepository", "name": "shop"})
    own = source(url=URL, interval="1m", ref={"branch": "main"})
    commit(FINE | {"home/sync.yaml": sync, "source/git.yaml": own, "writer/git.yaml": other})
    git("remote", "add", "origin", URL)

    assert [
        message.partition(": ")[2]
        for _, message in findings("home", "--no-cluster", "--allow-empty")
    ] == reasons


@needs_programs
def test_chart_that_fails_without_values_names_the_files_of_values():
    files = chart("shop", **{"values-prod.yaml": VALUES, "values/dev.yaml": VALUES})
    files["shop/templates/app.yaml"] = TEMPLATE.replace("app:1", "{{ .Values.image.name }}")
    del files["shop/values.yaml"]
    write(files)
    advice = "check shop with --values FILE, such as shop/values-prod.yaml or shop/values/dev.yaml"

    assert advice in check(*WHOLE).err
    assert advice in flat(check(*WHOLE, "--allow-empty").out)
    assert "hint" not in check("shop", "--no-cluster", "--values=shop/values-prod.yaml").err


@needs_programs
def test_chart_with_a_syntax_error_gets_no_hint_on_values():
    write(chart("shop", **{"templates/app.yaml": "{{ if }"}))

    answer = check(*WHOLE)

    assert answer.code == 3
    assert "--values" not in answer.err


@pytest.mark.parametrize(
    ("start", "program"), [(b"\0GITCRYPT\0", "git-crypt"), (b"age-encryption.org/v1\n", "age")]
)
def test_encrypted_file_of_values_is_called_encrypted(start, program):
    write(chart("shop") | {"secret.yaml": start + b"\xd8\x01\xff"})

    answer = check("shop", "--no-cluster", "--values=secret.yaml")

    assert f"secret.yaml: this file is encrypted with {program}\nhint: decrypt it" in answer.err


def test_sidecar_that_several_clusters_assume_has_one_note():
    meshed = document("v1", "Namespace", {"name": "prod", "labels": {"istio-injection": "enabled"}})
    for number, name in enumerate("abcde", 1):
        workloads = deployment(memory=f"{number}Gi") + "---\n" + deployment(name)
        write({f"{name}/all.yaml": workloads + meshed})

    answer = json.loads(check(*WHOLE, "-o", "json").out)

    assert answer["coverage"]["clusters"] == 5
    assert len([note for note in answer["notes"] if "istio-proxy" in note]) == 1


def test_each_job_of_a_build_with_the_same_generate_name_is_checked():
    def job(image):
        pod = {"restartPolicy": "Never", "containers": [{"name": "a", "image": image}]}
        metadata = {"generateName": "migrate-"}
        return document("batch/v1", "Job", metadata, spec={"template": {"spec": pod}})

    write({"argo/app.yaml": application("app", source={"repoURL": URL, "path": "app"})})
    write({"app/a.yaml": job("a:1"), "app/b.yaml": job("b:1")})

    assert len(report(*WHOLE)["checked"]) == 2


@pytest.mark.parametrize(
    ("version", "version_range", "fits"),
    [
        ("1.2.0", "^1.4.0", False),
        ("1.4.0", "~1.4.5", False),
        ("1.4.0", "^1.4.0", True),
        ("v1.10.0", "^1.4", True),
        ("1.4.6+build", "~1.4.5", True),
        ("1.4", "^1.4.0", True),
        ("2.0.0", "^1.4.0", False),
        ("2.3.1", "2.x.x", True),
    ],
)
def test_version_of_a_sibling_chart_must_be_in_the_range(version, version_range, fits):
    assert _is_in_range(version, version_range) == fits
