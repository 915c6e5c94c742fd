"""What `check` renders, with the real helm and kustomize."""

import shutil
from pathlib import Path

import pytest

from kschedx.input.files.gitops_objects import GITOPS_KINDS
from kschedx.input.repository.rendering import BUILDS_BY_DECLARATION_KIND
from tests.input.repository.trees import (
    TEMPLATE,
    URL,
    application,
    as_yaml,
    chart,
    check,
    checked,
    commit,
    deployment,
    findings,
    flux_kustomization,
    git,
    helm_release,
    lines_at_fault,
    memory,
    needs_programs,
    report,
    resource,
    write,
)

pytestmark = needs_programs
OVERLAYS = {
    "base/kustomization.yaml": "resources: [web.yaml]",
    "base/web.yaml": deployment(),
    "dev/kustomization.yaml": "namespace: dev\nresources: [../base]",
    "prod/kustomization.yaml": "namePrefix: p-\nresources: [../base]",
}


def test_overlays_of_one_base_are_separate_clusters():
    write(OVERLAYS)

    assert checked(".", "--no-cluster") == ["dev/web", "prod/p-web"]
    coverage = report(".", "--no-cluster")["coverage"]
    assert coverage | {"parts": len(coverage["parts"])} == {
        "rendered": 2,
        "included": 1,
        "notRendered": 0,
        "unchanged": 0,
        "excluded": 0,
        "clusters": 2,
        "parts": 3,
    }


def test_with_a_cluster_the_user_chooses_the_overlays():
    write(OVERLAYS)
    code, _, error = check(".")

    assert (code, "dev and prod are for different clusters" in error) == (2, True)
    assert checked("prod") == ["prod/p-web"]
    assert checked("dev", "prod") == ["dev/web", "prod/p-web"]


def test_kubectl_stands_in_for_kustomize(tmp_path, monkeypatch):
    if not (kubectl := shutil.which("kubectl")):
        pytest.skip("kubectl is not installed")
    (tmp_path / "kubectl").symlink_to(kubectl)
    monkeypatch.setenv("PATH", str(tmp_path))
    write(OVERLAYS)

    assert checked("prod") == ["prod/p-web"]


def test_a_finding_of_several_overlays_is_reported_once():
    stuck = deployment(memory="512m")
    write(OVERLAYS | {"base/web.yaml": stuck, "dev/kustomization.yaml": "resources: [../base]"})
    write({"prod/kustomization.yaml": "resources: [../base]"})
    write({"base/web.yaml": stuck.replace("requests", "limits")})

    (finding,) = report(".", "--no-cluster")["findings"]

    assert (finding["rule"], finding["clusters"]) == ("never-starts", ["dev", "prod"])
    assert "this concerns the clusters of dev and prod" in check(".", "--no-cluster").out


def test_a_chart_takes_values_settings_and_a_release():
    write(chart("app") | {"prod.yaml": as_yaml(memory("64Gi"))})

    assert checked("app", "--release", "shop", "-n", "a") == ["a/shop"]
    assert lines_at_fault("app", "--values", "prod.yaml") == [("prod.yaml", "memory: 64Gi")]
    assert findings("app", "--values=prod.yaml", "--set=resources.requests.memory=1Gi") == []


def test_values_need_exactly_one_chart():
    write(chart("a") | chart("b"))

    assert check(".", "--set", "a=b").code == 2


def test_a_failed_rendering_is_an_error_and_the_rest_goes_on():
    write(chart("app", **{"templates/a.yaml": '{{ required "set a" .Values.a }}'}) | OVERLAYS)

    ((rule, message),) = findings("app", "prod")

    assert rule == "not-rendered"
    assert message.endswith("set a")
    assert checked("app", "prod") == ["prod/p-web"]
    assert check("app").code == 3


def test_disabling_the_rule_skips_the_folders():
    write(OVERLAYS | {"plain/a.yaml": deployment("a")})

    assert checked(".", "--disable", "not-rendered") == ["prod/a"]


@pytest.mark.parametrize(
    ("dependency", "expected"),
    [
        ({"repository": "file://../lib/db"}, ["default/app", "default/db"]),
        (
            {"repository": "https://charts.example.com", "name": "cache"},
            ["default/app", "default/cache"],
        ),
        ({"repository": "https://charts.example.com", "condition": "db.on"}, ["default/app"]),
        ({"repository": "https://charts.example.com"}, []),
    ],
)
def test_dependencies_come_from_the_repository_or_are_disabled(dependency, expected):
    own = {"templates/app.yaml": TEMPLATE.replace(".Release.Name", ".Chart.Name")}
    about = {"apiVersion": "v2", "name": "app", "version": "1.0.0"}
    about["dependencies"] = [{"name": "db", "version": "1.x.x", **dependency}]
    write(
        chart("app", **{"Chart.yaml": as_yaml(about)})
        | chart("lib/db", **own)
        | chart("cache", **own)
    )

    assert checked("app", "--set", "db.on=false", "--allow-empty") == expected


def test_a_chart_sees_the_apis_of_the_cluster():
    old = resource("policy/v1beta1", "PodSecurityPolicy", "a", spec={})
    template = f"""
        {{{{ $has := .Capabilities.APIVersions }}}}
        {{{{ if .Capabilities.APIVersions.Has "policy/v1beta1" }}}}\n{old}{{{{ end }}}}
        {{{{ if not ($has.Has "apps/v1/Deployment") }}}}{{{{ fail "no kinds" }}}}{{{{ end }}}}
        {{{{ if not ($has.Has "apiregistration.k8s.io/v1") }}}}{{{{ fail "no" }}}}{{{{ end }}}}
        {{{{ if not (.Capabilities.APIVersions.Has "a.example/v1") }}}}
        {{{{ fail "install a.example first" }}}}{{{{ end }}}}
    """
    write(chart("app", **{"templates/more.yaml": template}))

    assert findings("app") == []


def test_random_values_give_the_same_answer_each_time():
    template = TEMPLATE.replace("name: {{ .Release.Name }}", "name: a-{{ randAlpha 9 | lower }}")
    write(chart("app", **{"templates/app.yaml": template}))

    assert checked("app") == ["default/a-random"]


def test_flux_is_followed_with_its_patches_variables_and_values():
    patch = {
        "patch": helm_release("shop", values=memory("${SIZE}")),
        "target": {"kind": "HelmRelease"},
    }
    settings = {"substituteFrom": [{"kind": "ConfigMap", "name": "settings"}]}
    write(chart("charts/app"))
    write(
        {
            "clusters/prod/all.yaml": flux_kustomization(
                "apps", "./apps", patches=[patch], postBuild=settings
            )
            + flux_kustomization("settings", "settings"),
            "settings/a.yaml": resource("v1", "ConfigMap", "settings", data={"SIZE": "64Gi"}),
            "apps/shop.yaml": helm_release("shop", targetNamespace="east"),
        }
    )

    assert checked(".") == checked("clusters/prod") == ["east/east-shop"]
    assert lines_at_fault(".") == [("settings/a.yaml", "SIZE: 64Gi")]


def test_a_kustomization_that_deploys_itself_gets_its_own_variables():
    own = flux_kustomization("flux-system", "./${NAME}", postBuild={"substitute": {"NAME": "prod"}})
    write(
        {
            "prod/kustomization.yaml": "resources: [all.yaml]",
            "prod/all.yaml": own + flux_kustomization("apps", "./apps/${NAME}"),
            "apps/prod/web.yaml": deployment(),
        }
    )

    assert (checked("prod"), findings("prod")) == (["prod/web"], [])


def test_the_order_of_a_releases_values():
    generator = {"name": "values", "namespace": "prod", "files": ["values.yaml"]}
    options = {"generatorOptions": {"disableNameSuffixHash": True}}
    references = [{"kind": "ConfigMap", "name": "values"}]
    values = memory("1Gi") | {"nodeSelector": {"pool": "a"}}
    write(chart("charts/app"))
    write(
        {
            "apps/kustomization.yaml": as_yaml(
                {"resources": ["a.yaml"], "configMapGenerator": [generator], **options}
            ),
            "apps/values.yaml": as_yaml(memory("64Gi") | {"nodeSelector": {"pool": "b"}}),
            "apps/a.yaml": helm_release("a", valuesFrom=references, values=values),
        }
    )
    assert lines_at_fault("apps") == [("apps/a.yaml", "pool: a")]

    write(
        {
            "apps/a.yaml": helm_release(
                "a", valuesFrom=references, values={"nodeSelector": {"pool": "general"}}
            )
        }
    )
    assert lines_at_fault("apps") == [("apps/values.yaml", "memory: 64Gi")]


def test_a_post_renderer_changes_the_objects():
    patch = "- {op: add, path: /spec/template/spec/priorityClassName, value: gone}"
    renderer = {"kustomize": {"patches": [{"target": {"kind": "Deployment"}, "patch": patch}]}}
    write(chart("charts/app") | {"a.yaml": helm_release("a", postRenderers=[renderer])})

    assert lines_at_fault("a.yaml")[0][0] == "a.yaml"


@pytest.mark.usefixtures("any_definition")
def test_an_artifact_moves_the_paths():
    copies = [{"from": "@own/apps/**", "to": "@artifact/x/"}]
    spec = {
        "sources": [{"alias": "own", "kind": "GitRepository", "name": "flux-system"}],
        "artifacts": [{"name": "apps", "copy": copies}],
    }
    generator = resource("source.extensions.fluxcd.io/v1beta1", "ArtifactGenerator", "a", spec=spec)
    source = {"kind": "ExternalArtifact", "name": "apps"}
    write({"prod/a.yaml": generator + flux_kustomization("a", "x", sourceRef=source)})
    write({"apps/web.yaml": deployment(memory="64Gi")})

    assert lines_at_fault("prod") == [("apps/web.yaml", "memory: 64Gi")]


def test_sourceignore_leaves_files_out():
    write(
        {
            ".sourceignore": "/apps/*\n!/apps/web.yaml\n",
            "prod/a.yaml": flux_kustomization("a", "apps"),
        }
    )
    write({"apps/web.yaml": deployment(), "apps/old/a.yaml": deployment("old")})

    assert checked("prod") == ["prod/web"]


@pytest.mark.parametrize(
    ("declaration", "reason"),
    [
        (
            helm_release("a", valuesFrom=[{"kind": "Secret", "name": "a"}]),
            "a Secret that is not in",
        ),
        (
            helm_release("a", source={"kind": "HelmRepository", "name": "a"}),
            "HelmRepository is not in",
        ),
        (flux_kustomization("a", "./${NAME}"), "a variable is not known"),
        (
            application("a", source={"repoURL": URL, "path": "charts", "plugin": {}}),
            "plugin of Argo CD",
        ),
        (
            application("a", source={"repoURL": URL, "path": "charts", "targetRevision": "v1.2.0"}),
            "revision",
        ),
        (application("a", source={"repoURL": f"{URL}2", "path": "charts"}), "another repository"),
    ],
)
def test_what_is_out_of_reach_is_not_checked(declaration, reason):
    commit(chart("charts/app") | {"prod/a.yaml": declaration, "prod/web.yaml": deployment()})
    git("remote", "add", "origin", "git@git.example.com:team/deploy")

    ((rule, message),) = findings("prod")

    assert (rule, reason in message, checked("prod")) == ("not-checked", True, ["prod/web"])


def test_applications_of_all_three_types():
    helm = {
        "valueFiles": ["$own/prod.yaml"],
        "parameters": [{"name": "replicaCount", "value": "2"}],
    }
    sources = [{"repoURL": URL, "path": "charts/app", "helm": helm}, {"repoURL": URL, "ref": "own"}]
    renamed = {"repoURL": URL, "path": "base", "kustomize": {"nameSuffix": "-b"}}
    folder = {
        "repoURL": URL,
        "path": "plain",
        "directory": {"recurse": True, "exclude": "{old/*,x}"},
    }
    write(chart("charts/app") | OVERLAYS | {"prod.yaml": as_yaml(memory("64Gi"))})
    write({"plain/new/a.yaml": deployment("new"), "plain/old/a.yaml": deployment("old")})
    write(
        {
            "argo/all.yaml": application("shop", sources=sources)
            + application("b", source=renamed)
            + application("c", source=folder)
        }
    )

    assert checked("argo") == ["prod/new", "prod/shop", "prod/web-b"]
    assert lines_at_fault("argo") == [("prod.yaml", "memory: 64Gi")]


def test_destinations_are_separate_clusters():
    source = {"repoURL": URL, "path": "charts/app"}
    write(chart("charts/app"))
    write(
        {"argo/a.yaml": application("a", source=source) + application("b", "east", source=source)}
    )

    assert "--destination takes east or in-cluster" in check("argo").err
    assert checked("argo", "--destination", "east") == ["prod/b"]
    assert report("argo", "--no-cluster")["coverage"]["clusters"] == 2


def test_the_charts_of_a_kustomization_are_rendered_without_its_plugin():
    entry = {"name": "app", "releaseName": "shop", "valuesInline": memory("64Gi")}
    write(chart("prod/charts/app") | {"prod/kustomization.yaml": as_yaml({"helmCharts": [entry]})})

    assert lines_at_fault(".") == [("prod/kustomization.yaml", "memory: 64Gi")]


def test_a_field_that_no_file_sets_names_the_template():
    template = TEMPLATE.replace("{{ toJson .Values.nodeSelector }}", '{pool: {{ upper "a" }} }')
    write(chart("app", **{"templates/app.yaml": template}))

    assert [file for file, _ in lines_at_fault("app")] == ["app/templates/app.yaml"]


def test_the_formats_for_ci_point_at_the_values():
    write(chart("app") | {"prod.yaml": as_yaml(memory("512Gi"))})

    out = check("app", "--values", "prod.yaml", "-o", "github").out

    assert out.startswith("::error col=5,file=prod.yaml,line=3,")
    assert "In git: change prod.yaml:3" in out
    assert Path("prod.yaml").read_text() == as_yaml(memory("512Gi"))


def test_each_kind_of_declaration_has_its_own_function_for_builds():
    assert sorted(kind for _, kind in GITOPS_KINDS) == sorted(BUILDS_BY_DECLARATION_KIND)
