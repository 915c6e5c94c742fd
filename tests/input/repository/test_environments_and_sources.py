"""Each environment is checked, and a source that is defined elsewhere can be the checkout."""

import pytest

from tests.input.repository.trees import (
    FINE,
    TOO_LITTLE,
    URL,
    application,
    application_set,
    as_yaml,
    chart,
    check,
    commit,
    deployment,
    faulty,
    findings,
    flux_kustomization,
    git,
    helm_release,
    lines_at_fault,
    needs_programs,
    parts,
    report,
    resource,
    write,
)

pytestmark = needs_programs

ALL = (".", "--no-cluster")
SINCE = (*ALL, "--base-ref", "HEAD")
TEAM = {"kind": "GitRepository", "name": "team", "namespace": "flux-system"}


def rules(*arguments):
    return [rule for rule, _ in findings(*arguments)]


def environment(name, generators=({"list": {"elements": [{"name": "app"}]}},)):
    source = {"path": "charts/app", "helm": {"valueFiles": [f"values-{name}.yaml"]}}
    return application_set(list(generators), source)


ENVIRONMENTS = {
    "dev.yaml": environment("dev"),
    "live.yaml": environment("live"),
    **chart("charts/app", **{"values-dev.yaml": "{}", "values-live.yaml": "{}"}),
}


@pytest.mark.parametrize("name", ["dev", "live"])
def test_sets_of_one_name_in_one_folder_are_two_clusters(name):
    commit(ENVIRONMENTS)
    assert findings(*ALL) == []
    write({f"charts/app/values-{name}.yaml": as_yaml(TOO_LITTLE)})

    [finding] = report(*ALL)["findings"]

    assert (finding["rule"], finding["clusters"]) == ("never-starts", [f"{name}.yaml"])
    assert rules(*SINCE) == ["never-starts"]


def test_second_environment_does_not_fail_a_check_against_one_cluster():
    commit(ENVIRONMENTS)

    answer = check(".")

    assert answer.code == 0
    assert "name only the files and folders of its own cluster" in answer.out


def test_changed_chart_is_not_ok_if_a_set_that_is_not_expanded_may_deploy_it():
    source = {"repoURL": URL, "path": "charts/app"}
    unexpanded = environment("live", [{"clusters": {}}])
    commit(ENVIRONMENTS | {"dev.yaml": application("dev", source=source), "live.yaml": unexpanded})
    write({"charts/app/values.yaml": chart("x")["x/values.yaml"].replace("64Mi", "96Mi")})

    [(rule, message)] = findings(*SINCE)

    assert (rule, message.partition(" is ")[0]) == ("not-checked", "ApplicationSet argocd/all")


def team_repository(source=TEAM, **more):
    sync = flux_kustomization(
        "web",
        "./app",
        sourceRef=source,
        targetNamespace="prod",
        postBuild={"substitute": {"PODS": "2"}},
    )
    with_variable = faulty().replace("replicas: 1", "replicas: ${PODS}")
    return {"sync.yaml": sync, "app/web.yaml": with_variable, **FINE, **more}


@pytest.mark.parametrize("kind", ["GitRepository", "OCIRepository", "Bucket"])
@pytest.mark.parametrize("name", ["team", "flux-system/team"])
def test_source_that_the_platform_defines_is_the_checkout_if_the_user_says_so(kind, name):
    commit(team_repository(TEAM | {"kind": kind}))

    without = check(*ALL, "--skip-other-files")

    assert without.code == 0
    assert "add --local-source team if that source is this checkout" in without.out
    assert rules(*ALL, "--local-source", name) == ["never-starts"]


def test_source_of_another_namespace_is_not_the_checkout():
    commit(team_repository())

    assert "never-starts" not in rules(*ALL, "--local-source", "other/team", "--skip-other-files")


@pytest.mark.parametrize("source", [TEAM, {"kind": "GitRepository", "name": "team"}])
@pytest.mark.parametrize(
    ("form", "state"),
    [("team", "not-checked"), ("{namespace}/team", "not-checked"), ("other/team", "checked")],
)
def test_chart_at_the_root_is_not_judged_by_defaults_if_a_release_deploys_it(source, form, state):
    unknown_values = [{"kind": "Secret", "name": "elsewhere"}]
    release = helm_release("web", ".", source, valuesFrom=unknown_values)
    files = {path.removeprefix("app/"): text for path, text in chart("app").items()}
    commit(files | {"deploy/release.yaml": release})
    write({"../web.yaml": deployment()})
    name = form.format(namespace=source.get("namespace", "prod"))

    states = parts(*ALL, "../web.yaml", "--local-source", name)

    assert states["Helm chart ."] == state


def test_setting_names_the_source():
    commit(team_repository(**{".kschedx.yaml": "check: {localSources: [team]}"}))

    assert rules(*ALL) == ["never-starts"]


def test_finding_on_a_container_points_at_its_first_line():
    files = team_repository()
    commit(files | {"app/web.yaml": deployment().replace("name: main", "name: Main")})

    assert lines_at_fault(*ALL, "--local-source", "team") == [("app/web.yaml", "- name: Main")]


def test_a_field_that_repeats_the_name_of_its_object_is_found_under_a_prefix():
    named = "apiVersion: v1\nkind: {}\nmetadata:\n  name: web\n"
    service = named.format("Service") + "spec: {ports: [{port: 80}]}\n"
    others = [named.format(kind) for kind in ("ServiceAccount", "ConfigMap")]
    route = named.format("HTTPRoute").replace("v1", "gateway.networking.k8s.io/v1")
    route += "spec:\n  rules:\n  - backendRefs:\n    - name: web\n      port: 80\n"
    files = {"app/all.yaml": "---\n".join((*others, service, route))}
    commit(files | {"app/kustomization.yaml": "resources: [all.yaml]\n"})
    write({"app/kustomization.yaml": "resources: [all.yaml]\nnamePrefix: prod-\n"})

    found = report(*SINCE, "--prune")["findings"]
    (link,) = (each for each in found if each["rule"] == "broken-link")

    assert link["field"]["place"]["line"] == files["app/all.yaml"].count("\n") - 1


def test_setting_must_be_a_list():
    write(FINE | {".kschedx.yaml": "check: {localSources: team}"})

    assert "check.localSources is not a list of names or URLs" in check(*ALL).err


def test_url_of_the_original_makes_a_fork_checkable():
    source = {
        "repoURL": URL,
        "path": "app",
        "kustomize": {"nameSuffix": "-Prod"},
    }
    files = {"app/kustomization.yaml": "resources: [web.yaml]", "app/web.yaml": deployment()}
    commit(files | {"argo/web.yaml": application("web", source=source)})
    git("remote", "add", "origin", "https://git.example.com/me/fork.git")

    assert "--local-source git.example.com/team/deploy if" in " ".join(check(*ALL).out.split())
    assert check(*ALL).code == 0
    assert check(*ALL, "--local-source", "git.example.com/team/deploy").code == 1


SHARED = flux_kustomization("database", "./shared/database")
OWN_FOLDER = {"own.yaml": flux_kustomization("own", "./plain", targetNamespace="prod")}
INSTANCE = {"flux.yaml": resource("fluxcd.controlplane.io/v1", "FluxInstance", "flux", spec={})}


@pytest.mark.parametrize(
    ("more", "options", "rule"),
    [
        ({}, (), "not-checked"),
        ({}, ("--local-source", "flux-system"), "not-rendered"),
        (OWN_FOLDER, (), "not-rendered"),
        (INSTANCE, (), "not-rendered"),
        (INSTANCE, ("--local-source", "team"), "not-checked"),
    ],
)
@pytest.mark.usefixtures("any_definition")
def test_missing_path_of_flux_system_is_an_error_only_if_that_is_the_checkout(more, options, rule):
    commit({"sync.yaml": SHARED, **FINE, **more})

    assert rules(*ALL, *options) == [rule]


def test_mistyped_path_of_the_only_kustomization_fails_the_change():
    commit(FINE | OWN_FOLDER)
    write({"own.yaml": OWN_FOLDER["own.yaml"].replace("./plain", "./plian")})

    assert "not-rendered" in rules(*SINCE)


def test_removal_of_a_required_field_is_a_warning_if_flux_patches_nothing():
    commit(FINE | OWN_FOLDER)
    lines = OWN_FOLDER["own.yaml"].splitlines(keepends=True)
    write({"own.yaml": "".join(line for line in lines if "prune" not in line)})

    [finding] = report(*SINCE)["findings"]

    assert (finding["rule"], finding["severity"]) == ("invalid-manifest", "warning")


BROKEN = "resources: [absent.yaml]"


def test_named_folder_is_deployed_whole_unless_the_repository_chooses_among_its_parts():
    sync = flux_kustomization("web", "./apps/web", targetNamespace="prod")
    commit(
        {
            "live/web/kustomization.yaml": "resources: [sync.yaml]",
            "live/web/sync.yaml": sync,
            "apps/web/web.yaml": deployment(),
        }
    )
    since = ("--no-cluster", "--base-ref", "HEAD")

    write({"apps/old/kustomization.yaml": BROKEN})
    assert check("live", "apps", *since).code == 0
    write({"live/boards/kustomization.yaml": BROKEN})
    assert check("live", *since).code == 1
