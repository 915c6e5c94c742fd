"""Each part of a repository is checked, included, excluded, or not checked with a reason."""

import contextlib
import json

import pytest

from tests.input.repository.trees import (
    FINE,
    URL,
    application,
    application_set,
    chart,
    check,
    checked,
    commit,
    deployment,
    faulty,
    findings,
    flux_kustomization,
    helm_release,
    needs_git,
    needs_programs,
    parts,
    report,
    write,
)

ALONE = (".", "--no-cluster")
FAILING = chart("app", **{"templates/a.yaml": '{{ required "set a" .Values.a }}'})


def kustomization(folder, text="", resources="[web.yaml]"):
    own = {f"{folder}/kustomization.yaml": f"resources: {resources}\n{text}"}
    return own | ({f"{folder}/web.yaml": deployment()} if "web.yaml" in resources else {})


@needs_programs
def test_every_part_is_listed_and_the_counts_add_up():
    write(kustomization("base") | kustomization("prod", resources="[../base]"))
    write(
        kustomization("remote", f"components: ['{URL}']", "[../behind]") | kustomization("behind")
    )
    write(kustomization("a", resources="[../b]") | kustomization("b", resources="[../a]"))
    write(
        kustomization("unused", "kind: Component") | kustomization(".old") | kustomization("test")
    )
    write(chart("charts/app") | kustomization("charts/app/example"))
    write({"flux/a.yaml": helm_release("a"), "prod/unlisted.yaml": helm_release("b")})
    write({".argo/a.yaml": application("a"), "helmfile.yaml": "releases: []"})
    arguments = (*ALONE, "--exclude", "test")
    left = "remote", "behind", "a", "b", "unused", ".old", "charts/app/example"

    assert parts(*arguments) == {
        "kustomization prod": "checked",
        "HelmRelease prod/a": "checked",
        "kustomization base": "included",
        "Helm chart charts/app": "included",
        **{f"kustomization {folder}": "not-checked" for folder in left},
        "HelmRelease prod/unlisted.yaml": "not-checked",
        "Application .argo/a.yaml": "not-checked",
        "helmfile helmfile.yaml": "not-checked",
        "kustomization test": "excluded",
    }
    assert [rule for rule, _ in findings(*arguments)] == [
        "not-checked"
    ] * 9  # "remote" has "behind"
    text = " ".join(check(*arguments, "--details").out.split())
    assert (
        "15 parts of the repository: 2 checked, 2 included, 10 not checked and 1 excluded" in text
    )
    assert "kustomization behind: it is part of kustomization remote, which is not checked" in text


@needs_programs
@pytest.mark.parametrize("text", ['namePrefix: ""', "namespace: web", "commonAnnotations: {a: .}"])
def test_only_paths_include_a_kustomization(text):
    write({"kustomization.yaml": f"resources: [a.yaml]\n{text}", "a.yaml": deployment("a")})
    write(kustomization("web"))

    assert parts(*ALONE) == {"kustomization .": "checked", "kustomization web": "checked"}


@needs_programs
def test_summary_counts_no_workloads_if_nothing_renders():
    write({"kustomization.yaml": "resources: [gone.yaml]"})

    text = " ".join(check(*ALONE, "--allow-empty").out.split())

    assert "1 error, checked against" in text


@needs_programs
def test_a_key_that_kustomize_refuses_is_an_error():
    write(FINE | kustomization("a", "resource: [b.yaml]"))

    ((rule, message),) = findings(*ALONE)

    assert (rule, 'unknown field "resource"' in message) == ("not-rendered", True)


@needs_programs
def test_two_applications_of_one_name_are_both_accounted_for():
    first, second = (application("a", source={"repoURL": URL, "path": p}) for p in "xy")
    write({"argo/a.yaml": first + second, "x/a.yaml": deployment(), "y/a.yaml": faulty()})

    assert parts("argo") == {
        "Application argocd/a": "checked",
        "Application argocd/a (2)": "not-checked",
    }


@pytest.mark.parametrize("text", ["kind: Cluster\nname: lab\n", "kind: [\n", "a: {{ b }\n"])
def test_a_file_of_another_tool_is_skipped_unless_it_is_named(text):
    write(FINE | {"machines/a.yaml": text})

    found = report(*ALONE)

    assert (found["findings"], any("skipped" in note for note in found["notes"])) == ([], True)
    assert check("plain", "machines/a.yaml", "--no-cluster").code == 3


def test_a_broken_manifest_still_stops_the_run():
    write(FINE | {"a.yaml": deployment() + "  broken: [\n"})

    assert check(*ALONE).code == 3


@pytest.mark.parametrize("pattern", ["hack", "./hack/", "hack/*/a.yaml", "**/new", "h*"])
def test_excluded_paths_are_not_read_and_the_summary_names_them(pattern):
    write(FINE | {"hack/new/a.yaml": deployment() + "  broken: [\n"})

    found = report(*ALONE, "--exclude", pattern)

    assert (found["findings"], found["excluded"]) == ([], [pattern])
    assert found["message"].endswith(f"Excluded: {pattern}.")


def test_what_is_excluded_is_not_deleted_from_the_base():
    write({f"{side}/{name}.yaml": deployment(name) for side in ("new", "old") for name in "ab"})

    found = report("new", "--base=old", "--no-cluster", "--prune", "--exclude=new/b.yaml")

    assert (len(found["checked"]), found["deleted"]) == (1, [])


def test_the_paths_of_the_settings_begin_at_their_file():
    write(FINE | {"plain/a.yaml": faulty(), "plain/b.yaml": faulty("b")})
    write({".kschedx.yaml": "check: {exclude: [plain/a.yaml]}"})

    with contextlib.chdir("plain"):
        assert checked(*ALONE, "--config=../.kschedx.yaml", "--exclude=b.yaml") == ["prod/fine"]
    write({".kschedx.yaml": "check: {exclude: plain}"})
    assert "check.exclude is not a list of paths" in check(*ALONE).err


@needs_programs
def test_what_deploys_an_excluded_folder_is_excluded_but_a_base_is_still_read():
    write(kustomization("base") | kustomization("prod", resources="[../base]"))
    write({"flux/a.yaml": flux_kustomization("a", "old"), "old/a.yaml": faulty()})
    arguments = (*ALONE, "--exclude=old", "--exclude=base")

    assert findings(*arguments) == []
    assert parts(*arguments) == {
        "kustomization prod": "checked",
        "kustomization base": "included",
        "Kustomization flux-system/a": "excluded",
    }


RELEASES = "releases:\n- name: a\n  chart: {}\n"
BY_NAME = {"clusters": {"values": {"chart": "app"}}}
DEPLOYERS = {
    "helmfile.yaml": RELEASES.format("./app"),
    "helmfile.yaml.gotmpl": RELEASES.format("./a{{ .Release.Name }}"),
    "clusters/prod.yaml": RELEASES.format("../app"),
    "argo/a.yaml": application("a", source={"repoURL": URL, "path": "app", "plugin": {}}),
    "argo/set.yaml": application_set([BY_NAME], {"path": "{{values.chart}}"}),
    "flux/a.yaml": helm_release("a", "./app", upgrade={"preserveValues": True}),
}


@needs_programs
@pytest.mark.parametrize("path", DEPLOYERS)
def test_a_chart_is_not_judged_by_values_that_nobody_deploys(path):
    write(FINE | FAILING | chart("other/chart") | {path: DEPLOYERS[path]})

    found = findings(*ALONE)

    assert [rule for rule, _ in found] == ["not-checked", "not-checked"]
    why = (
        "helmfiles can run programs" if "releases" in DEPLOYERS[path] else "it gets its values from"
    )
    assert any(f"Helm chart app is not checked: {why}" in message for _, message in found)


@needs_programs
def test_a_chart_of_applications_may_deploy_itself_or_keep_another_from_its_defaults():
    own, other = (application(p, source={"repoURL": URL, "path": p}) for p in ("root", "app"))
    templates = {
        "templates/a.yaml": own,
        "templates/b.yaml": f"{{{{ if .Values.b }}}}\n{other}{{{{ end }}}}",
    }
    write(FAILING | chart("root", **templates))

    assert parts(*ALONE) == {
        "Helm chart root": "checked",
        "Application argocd/root": "checked",
        "Application root/templates/b.yaml": "included",
        "Helm chart app": "not-checked",
    }


def test_the_note_on_a_helmfile_says_how_to_pipe_its_output():
    write(FINE | {"helmfile.yaml": RELEASES.format("remote/app")})

    (finding,) = report(*ALONE)["findings"]

    assert finding["command"].startswith(
        "helmfile --quiet --file helmfile.yaml template | kschedx check - --no-cluster"
    )


@needs_git
def test_the_formats_for_github_have_paths_from_the_root_of_the_repository():
    commit({"base/web.yaml": faulty(), "prod/a.yaml": deployment("a")})

    with contextlib.chdir("prod"):
        github, sarif = (check("../base", "--no-cluster", "-o", f).out for f in ("github", "sarif"))

    (result,) = json.loads(sarif)["runs"][0]["results"]
    assert result["locations"][0]["physicalLocation"]["artifactLocation"]["uri"] == "base/web.yaml"
    assert ",file=base/web.yaml," in github
