"""`check --base-ref` takes the base from git, and checks only what the change touches."""

import re
from pathlib import Path

import pytest

from kschedx.input.files.settings_file import read_value
from kschedx.input.repository.rendering import Renderer
from tests.cli.action import act
from tests.input.repository.trees import (
    FINE,
    URL,
    VALUES,
    application,
    application_set,
    as_yaml,
    chart,
    check,
    checked,
    commit,
    deployment,
    faulty,
    findings,
    flux_kustomization,
    git,
    helm_release,
    memory,
    needs_git,
    needs_programs,
    report,
    resource,
    write,
)

pytestmark = needs_git
SINCE = (".", "--base-ref", "HEAD")


def test_only_the_changed_folder_is_checked():
    commit({"a/a.yaml": deployment("a", "64Gi"), "b/b.yaml": deployment("b")})
    assert check(*SINCE).out.startswith("OK: the change touches no workload.")

    write({"b/b.yaml": deployment("b", "1Gi"), "c/c.yaml": deployment("c")})
    status = git("status", "--porcelain")

    assert (checked(*SINCE), findings(*SINCE)) == (["prod/b", "prod/c"], [])
    assert git("status", "--porcelain") == status


def test_the_base_has_the_files_that_an_export_leaves_out():
    commit({".gitattributes": "*.yaml export-ignore", "a.yaml": deployment()})
    write({"a.yaml": deployment().replace("app: web", "app: other")})

    assert [rule for rule, _ in findings(*SINCE, "--no-cluster")] == ["immutable-field"]


def test_no_filter_or_hook_of_git_runs():
    commit({".gitattributes": "*.yaml filter=a diff=a", "a.yaml": deployment()})
    for key in ("filter.a.smudge", "filter.a.clean", "diff.a.textconv", "core.fsmonitor"):
        git("config", key, "touch ../ran")
    write({"a.yaml": deployment(memory="1Gi")})

    assert (checked(*SINCE), Path("../ran").exists()) == (["prod/web"], False)


@pytest.mark.parametrize("revision", ["origin/main", "--output=../written", ""])
def test_a_revision_that_is_no_commit_is_one_error(revision):
    commit({"a.yaml": deployment()})

    code, out, error = check(".", f"--base-ref={revision}")

    assert (code, out, error.startswith("error[no-such-revision]")) == (3, "", True)
    assert not Path("../written").exists()


def test_a_base_that_git_cannot_give_is_an_error():
    commit({"a/a.yaml": deployment()})
    blob = git("rev-parse", "HEAD:a/a.yaml").decode().strip()
    Path(".git/objects", blob[:2], blob[2:]).unlink()  # as in a partial clone
    write({"a/a.yaml": deployment().replace("app: web", "app: other")})

    code, out, error = check(*SINCE)

    assert (code, out, error.startswith("error[incomplete-base]")) == (3, "", True)


REMOTE = "helmCharts: [{name: a, repo: 'https://charts.example.com', version: 1.0.0}]"
UNREAD = {"repoURL": URL, "path": "app", "helm": {"valueFiles": ["/a.yaml"], "fileParameters": [1]}}
BY_CLUSTER = {"path": "app", "helm": {"valueFiles": ["/values/{{name}}.yaml"]}}
OUT_OF_REACH = {
    "a remote chart": ({"a/kustomization.yaml": REMOTE}, "a/kustomization.yaml"),
    "a base behind a remote component": (
        {
            "a/kustomization.yaml": f"components: ['{URL}']\nresources: [../b]",
            "b/kustomization.yaml": "resources: [b.yaml]",
            "b/b.yaml": deployment(),
        },
        "b/b.yaml",
    ),
    "the values of an Application": (
        {"argo/a.yaml": application("a", source=UNREAD), "a.yaml": "a: 1", **chart("app")},
        "a.yaml",
    ),
    "the values of an ApplicationSet": (
        {
            "argo/kustomization.yaml": "resources: [a.yaml]",
            "argo/a.yaml": application_set([{"clusters": {}}], BY_CLUSTER),
            "values/east.yaml": "a: 1",
            **chart("app"),
        },
        "values/east.yaml",
    ),
    "the values of a helmfile": (
        {
            "helmfile.yaml.gotmpl": "releases:\n- values: [{{ .Name }}.yaml.gotmpl]",
            "a.yaml.gotmpl": "",
        },
        "a.yaml.gotmpl",
    ),
}


@needs_programs
@pytest.mark.parametrize("name", OUT_OF_REACH)
def test_a_change_of_what_is_out_of_reach_is_not_checked(name):
    files, changed = OUT_OF_REACH[name]
    commit(FINE | files)
    write({"plain/fine.yaml": deployment("fine", "1Gi")})
    assert findings(*SINCE) == []

    write(FINE | {changed: f"{files[changed]}\n# more\n"})

    assert ([rule for rule, _ in findings(*SINCE)], check(*SINCE).code) == (["not-checked"], 0)


def test_an_encrypted_file_counts_only_if_it_has_changed():
    commit({"a.yaml": deployment(), "secret.yaml": b"\0GITCRYPT\0a"})
    write({"a.yaml": deployment(memory="1Gi")})
    assert findings(*SINCE) == []

    write({"secret.yaml": b"\0GITCRYPT\0b"})
    assert [rule for rule, _ in findings(*SINCE)] == ["not-checked"]


def releases():
    files = chart("charts/app") | chart("charts/other")
    files["settings/a.yaml"] = resource(
        "v1", "ConfigMap", "sizes", "prod", data={"values.yaml": "{}"}
    )
    files["apps/a/a.yaml"] = helm_release("a")
    files["apps/b/b.yaml"] = helm_release("b", valuesFrom=[{"kind": "ConfigMap", "name": "sizes"}])
    files["apps/c/c.yaml"] = helm_release("c", "charts/other")
    folders = "apps/a", "apps/b", "apps/c", "settings"
    files["prod/all.yaml"] = "".join(flux_kustomization(f.replace("/", "-"), f) for f in folders)
    return files


SIZES = {"values.yaml": as_yaml(memory("1Gi"))}
CHANGES = {
    "a release": ({"apps/a/a.yaml": helm_release("a", values=memory("1Gi"))}, ["prod/a"]),
    "a chart": ({"charts/app/values.yaml": VALUES.replace("64", "65")}, ["prod/a", "prod/b"]),
    "a ConfigMap": (
        {"settings/a.yaml": resource("v1", "ConfigMap", "sizes", "prod", data=SIZES)},
        ["prod/b"],
    ),
    "a comment": ({"charts/other/values.yaml": f"{VALUES}# more\n"}, []),
}


@needs_programs
@pytest.mark.parametrize("name", CHANGES)
def test_a_change_reaches_the_releases_that_use_it(name):
    commit(releases())
    write(CHANGES[name][0])

    assert checked(*SINCE) == CHANGES[name][1]


@needs_programs
def test_what_the_change_leaves_is_not_rendered(monkeypatch):
    commit(releases())
    write(CHANGES["a release"][0])
    ran, output = [], Renderer._output
    monkeypatch.setattr(Renderer, "_output", lambda s, b: ran.append(b.name.name) or output(s, b))

    check("prod", "--base-ref", "HEAD")

    assert sorted(ran) == ["a", "a", "apps-a", "apps-a", "prod"]


@needs_programs
def test_a_change_may_repair_a_chart_that_failed():
    commit(chart("app", **{"templates/a.yaml": "{{ fail 1 }}"}))
    Path("app/templates/a.yaml").unlink()

    code, out, _ = check(*SINCE)

    assert (code, "cannot be rendered, so it counts as empty" in " ".join(out.split())) == (0, True)


@needs_programs
def test_a_base_that_is_out_of_reach_is_noted():
    commit({"a/kustomization.yaml": REMOTE})
    write({"a/kustomization.yaml": "resources: [a.yaml]", "a/a.yaml": deployment()})

    assert "base of kustomization a cannot be rendered" in " ".join(report(*SINCE)["notes"])


def test_the_pre_commit_hook_checks_the_change():
    *_, hook = read_value(str(Path(__file__).parents[3] / ".pre-commit-hooks.yaml"))
    arguments = (*hook["entry"].split()[2:], *hook["args"])
    commit({"a.yaml": deployment()})
    assert check(*arguments).code == 0

    write({"a.yaml": deployment().replace("app: web", "app: other")})
    assert check(*arguments).code == 1


def test_the_action_takes_its_base_from_git():
    commit({"a/a.yaml": deployment("a", "64Gi"), "b/b.yaml": deployment("b")})
    write({"b/b.yaml": deployment("b", "64Gi")})

    code, out = act(Path.cwd(), manifests=".", **{"base-ref": "HEAD"})

    assert (code, out.count("::error"), "file=b/b.yaml" in out) == (1, 1, True)


@needs_programs
@pytest.mark.parametrize(
    "typo",
    [
        {"apps/a/a.yaml": helm_release("a", "charts/ap")},
        {"prod/all.yaml": releases()["prod/all.yaml"].replace("path: apps/a", "path: apps/aa")},
        {"apps/a/a.yaml": helm_release("a") + "  broken: [\n"},
    ],
)
def test_a_mistyped_path_or_a_broken_file_is_an_error_and_deletes_nothing(typo):
    commit(releases())
    write(typo | {"apps/c/c.yaml": helm_release("c", "charts/other", values=memory("1Gi"))})

    found = report("prod", "--base-ref", "HEAD", "--no-cluster")

    (finding,) = found["findings"]
    assert (finding["rule"], found["deleted"]) == ("not-rendered", [])
    assert re.search(r"charts/ap |apps/aa |apps/a/a.yaml, line", finding["message"])


@needs_programs
def test_invalid_values_beside_a_chart_are_an_error_until_the_base_has_them():
    broken = {"app/values-prod.yaml": "a: [\n"}
    commit(chart("app"))
    write(broken)

    assert [rule for rule, _ in findings(".")] == ["not-rendered"]
    assert findings(*SINCE) == findings(".")
    assert findings(".", "--exclude", "app/values-prod.yaml") == []
    commit(broken)
    assert findings(*SINCE) == []


@needs_programs
def test_a_new_manifest_that_the_kustomization_omits_is_not_checked():
    commit({"kustomization.yaml": "resources: [a.yaml]\n", "a.yaml": deployment("a")})
    write({"b.yaml": deployment("b")})

    assert [(rule, "b.yaml" in text) for rule, text in findings(*SINCE)] == [("not-checked", True)]


def test_the_base_of_a_deleted_chart_file_is_not_called_broken():
    commit(chart("app", **{"templates/app.yaml": deployment()}))
    Path("app/Chart.yaml").unlink()

    assert "the base of Helm chart app was not rendered" in check(*SINCE).out


def test_a_broken_file_of_flux_is_reported_once():
    commit({"a/a.yaml": deployment("a")})
    write({"flux/b.yaml": helm_release("b") + "a: [\n"})

    assert [rule for rule, _ in findings(*SINCE)] == ["not-rendered"]


@needs_programs
@pytest.mark.parametrize("condition", [".Release.IsUpgrade", "gt .Release.Revision 2"])
def test_a_chart_of_the_base_is_rendered_as_an_upgrade(condition):
    template = f"{{{{ if and .Values.notes ({condition}) }}}}\n{faulty('later')}{{{{ end }}}}"
    commit(chart("app", **{"templates/later.yaml": template}))
    write({"app/values.yaml": VALUES.replace("notes: {}", "notes: {a: b}")})

    assert check(".", "--no-cluster", "--base-ref=HEAD").code == 1
    assert check(".", "--no-cluster").code == 0


@needs_programs
def test_a_removed_release_with_a_remote_chart_is_not_checked():
    release = """
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: board, namespace: ops}
spec: {interval: 5m, chart: {spec: {chart: board, sourceRef: {kind: HelmRepository, name: far}}}}
"""
    settings = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: ops}\n"
    commit(
        {
            "ops/kustomization.yaml": "resources: [all.yaml]\n",
            "ops/all.yaml": f"{settings}---{release}",
        }
    )
    Path("ops/all.yaml").write_text(settings)

    _, out, _ = check(*SINCE)

    assert "HelmRelease ops/board is not checked: it is removed" in " ".join(out.split())
