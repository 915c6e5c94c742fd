"""Flux and Argo CD refuse some objects that are valid in themselves, because of other objects."""

import pytest

from tests.input.repository.trees import (
    CLUSTER,
    URL,
    application,
    application_set,
    as_yaml,
    chart,
    check,
    commit,
    deployment,
    findings,
    flux_kustomization,
    needs_programs,
    report,
    resource,
    write,
)

pytestmark = needs_programs
SOPS = {"mac": "ENC[AES256_GCM,data:AAAA]", "version": "3.9.0"}
DECRYPTION = {"provider": "sops"}
SECRET = resource("v1", "Secret", "login", "prod", stringData={"a": "ENC[AAAA]"}, sops=SOPS)
ADD_DECRYPTION = {
    "target": {"kind": "Kustomization"},
    "patch": as_yaml([{"op": "add", "path": "/spec/decryption", "value": DECRYPTION}]),
}
SERVER = "https://kubernetes.default.svc"


def problems(*arguments):
    found = report(*arguments, "--no-cluster")["findings"]
    return [(each["severity"], each["message"]) for each in found if each["severity"] != "note"]


def only_error(*arguments):
    [(severity, message)] = problems(*arguments)
    assert severity == "error"
    return message


def flux(root=None, **spec):
    return {
        "cluster/sync.yaml": flux_kustomization("flux-system", "./cluster", **(root or {})),
        "cluster/app.yaml": flux_kustomization("app", "./app", **spec),
        "app/web.yaml": deployment(),
    }


@pytest.mark.parametrize("secret", [SECRET, SECRET.replace("Secret", "ConfigMap")])
def test_new_encrypted_object_without_decryption_is_an_error(secret):
    commit(flux(root={"decryption": DECRYPTION}))
    write({"app/login.yaml": secret})

    assert "spec.decryption is required" in only_error(".", "--base-ref=HEAD")
    assert "prod/login" in only_error(".")


@pytest.mark.parametrize(
    "before", [flux(decryption=DECRYPTION), flux(root={"patches": [ADD_DECRYPTION]})]
)
def test_removing_decryption_is_an_error(before):
    commit(before | {"app/login.yaml": SECRET})
    assert problems(".") == []
    assert problems("cluster/app.yaml") == []
    write(flux())

    assert "spec.decryption is required" in only_error(".", "--base-ref=HEAD")


def test_decryption_from_a_patch_of_kustomize_counts():
    listed = {"resources": ["sync.yaml", "app.yaml"], "patches": [ADD_DECRYPTION]}
    write(flux() | {"app/login.yaml": SECRET, "cluster/kustomization.yaml": as_yaml(listed)})

    assert problems(".") == []


@pytest.mark.parametrize(
    "secret",
    [
        resource("isindir.github.com/v1alpha3", "SopsSecret", "login", "prod", sops=SOPS),
        SECRET.replace(
            "metadata:", "metadata:\n  annotations: {kustomize.toolkit.fluxcd.io/decrypt: Disabled}"
        ),
    ],
)
def test_object_that_is_meant_to_stay_encrypted_needs_no_decryption(secret):
    write(flux() | {"app/login.yaml": secret})

    assert problems(".") == []


def test_conflict_that_the_base_has_is_not_blamed_on_the_change():
    commit(flux() | {"app/login.yaml": SECRET})
    write({"app/web.yaml": deployment(memory="65Mi")})

    assert problems(".", "--base-ref=HEAD") == []


@pytest.mark.parametrize("name", ["tree-kind", "tree.kind", "1st", "größe"])
def test_invalid_name_of_a_variable_is_an_error_even_if_unused(name):
    write(flux(postBuild={"substitute": {name: "pear", "_fine_1": "a"}}))

    assert "is no valid variable" in only_error(".")


@pytest.mark.parametrize(("kind", "field"), [("ConfigMap", "data"), ("Secret", "stringData")])
def test_new_key_that_is_no_variable_is_an_error(kind, field):
    def settings(**entries):
        return {"settings/all.yaml": resource("v1", kind, "settings", **{field: entries})}

    files = flux(postBuild={"substituteFrom": [{"kind": kind, "name": "settings"}]})
    files["cluster/settings.yaml"] = flux_kustomization("settings", "./settings")
    commit(files | settings(SIZE="a"))
    assert problems(".") == []
    write(settings(SIZE="a", **{"ca.crt": "b"}))

    message = only_error(".", "--base-ref=HEAD")

    assert f"takes the variable ca.crt from {kind} flux-system/settings" in message


def project(*destinations, **spec):
    spec = {"sourceRepos": ["*"], "destinations": list(destinations), **spec}
    return resource("argoproj.io/v1alpha1", "AppProject", "team", "argocd", spec=spec)


def to(namespace, server=SERVER):
    return {"server": server, "namespace": namespace}


def argo(**spec):
    source = {"repoURL": URL, "path": "app"}
    return {
        "argo/web.yaml": application("web", project="team", source=source, **spec),
        "app/web.yaml": deployment(),
    }


IN_CLUSTER = {"destination": {"name": "in-cluster", "namespace": "prod"}}
BY_NAME = {"destination": {"name": "east", "namespace": "prod"}}


@pytest.mark.parametrize(
    ("destinations", "spec", "severities"),
    [
        ([to("prod")], {}, []),
        ([to("pr*", "*")], {}, []),
        ([to("{dev,prod}", "https://*")], {}, []),
        ([to("!kube-system")], {}, []),
        ([to("${NAMESPACE}")], {}, []),
        ([to("prod")], IN_CLUSTER, []),
        ([{"name": "renamed", "namespace": "prod"}], {}, []),
        ([to("prod", "https://east.example.com")], BY_NAME, []),
        ([to("*", "*"), to("*", "!https://east.example.com")], {}, []),
        ([], {}, ["error"]),
        ([to("dev")], {}, ["error"]),
        ([to("dev")], IN_CLUSTER, ["error"]),
        ([to("prod", "https://east.example.com")], {}, ["error"]),
        ([to("*", "*"), to("!prod", "*")], {}, ["error"]),
        ([to("*", "*"), to("*", f"!{SERVER}")], {}, ["error"]),
        ([{"name": "east", "namespace": "dev"}], BY_NAME, ["error"]),
        ([{"name": "west", "namespace": "prod"}], BY_NAME, ["warning"]),
    ],
)
def test_destination_must_be_allowed_by_the_project(destinations, spec, severities):
    write(argo(**spec) | {"argo/project.yaml": project(*destinations)})

    assert [severity for severity, _ in problems(".")] == severities


@pytest.mark.parametrize(
    ("patterns", "severities"),
    [
        (["https://GIT.example.com/team/deploy"], []),
        (["https://git.example.com/team/*"], []),
        (["https://git.example.com/**"], []),
        (["https://git.example.com/*"], ["warning"]),
        (["git@git.example.com:team/deploy.git"], ["warning"]),
        (["*", "!https://git.example.com/team/*"], ["warning"]),
    ],
)
def test_source_that_the_project_does_not_list_is_a_warning(patterns, severities):
    write(argo() | {"argo/project.yaml": project(to("prod"), sourceRepos=patterns)})

    assert [severity for severity, _ in problems(".")] == severities


NAMESPACE = as_yaml({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "prod"}})
ANY_KIND = [{"group": "*", "kind": "*"}]


@pytest.mark.parametrize(
    ("manifest", "spec", "reason"),
    [
        (NAMESPACE, {}, "the kind of Namespace prod"),
        (NAMESPACE, {"clusterResourceWhitelist": ANY_KIND}, None),
        (NAMESPACE, {"clusterResourceWhitelist": [{"group": "", "kind": "Namespace"}]}, None),
        (resource("v1", "ConfigMap", "a", "other"), {}, "the namespace of ConfigMap other/a"),
        (resource("example.com/v1", "Thing", "a", "other"), {}, None),
        ("", {"namespaceResourceBlacklist": [{"group": "apps", "kind": "*"}]}, "Deployment prod"),
        ("", {"namespaceResourceBlacklist": [{"group": "", "kind": "*"}]}, None),
    ],
)
def test_objects_must_be_allowed_by_the_project(manifest, spec, reason):
    options = {"syncOptions": ["CreateNamespace=true"]} if not manifest else {}
    files = {"argo/project.yaml": project(to("prod"), **spec), "app/more.yaml": manifest}
    write(argo(syncPolicy=options) | files)

    if reason:
        assert reason in only_error(".")
    else:
        assert problems(".") == []


WIDEN = {
    "target": {"kind": "AppProject"},
    "patch": as_yaml([{"op": "add", "path": "/spec/destinations/-", "value": to("prod")}]),
}
NARROW = {"projects/team.yaml": project(to("dev"))}
LISTED = {"projects/kustomization.yaml": "resources: [team.yaml]\n"}
CLUSTER_SECRET = resource("v1", "Secret", "own", "argocd", stringData={"project": "team"}).replace(
    "metadata:", "metadata:\n  labels: {argocd.argoproj.io/secret-type: cluster}"
)


@pytest.mark.parametrize(
    "more",
    [
        {"projects/kustomization.yaml": as_yaml({"resources": ["team.yaml"], "patches": [WIDEN]})},
        {"other/team.yaml": project(to("prod"))},
        {"other/secret.yaml": CLUSTER_SECRET},
        {"other/cm.yaml": resource("v1", "ConfigMap", "argocd-cm", data={"globalProjects": "[]"})},
        chart("projects", **{"templates/team.yaml": project(to("{{ .Release.Namespace }}"))})
        | {"projects/team.yaml": ""},
    ],
    ids=["patch", "second definition", "cluster of the project", "global project", "chart"],
)
def test_project_that_may_allow_more_gives_no_finding(more):
    commit(NARROW | more)
    write(argo())

    assert problems(".", "--base-ref=HEAD") == []
    assert problems(".") == []


@pytest.mark.parametrize("listed", [{}, LISTED])
def test_project_in_an_unchanged_folder_counts(listed):
    commit(NARROW | listed)
    write(argo())

    assert "is prod, which AppProject team does not allow" in only_error(".", "--base-ref=HEAD")
    assert "AppProject team" in only_error("argo")


@pytest.mark.parametrize("listed", [{}, LISTED])
def test_narrowing_a_project_is_an_error_for_an_unchanged_application(listed):
    commit(argo() | listed | {"projects/team.yaml": project(to("prod"))})
    write(NARROW)

    assert "Application argocd/web" in only_error(".", "--base-ref=HEAD")
    assert "Application argocd/web" in only_error(".")
    assert check(".", "--base-ref=HEAD").code == 1


@pytest.mark.parametrize(
    "narrowed",
    [
        project(to("prod")),
        project(to("prod"), to("other"), to("!other")),
        project(
            to("prod"), to("other"), namespaceResourceWhitelist=[{"group": "apps", "kind": "*"}]
        ),
    ],
    ids=["removed namespace", "negation", "first whitelist"],
)
def test_narrowing_a_project_is_an_error_for_the_objects_of_an_unchanged_application(narrowed):
    settings = {"app/settings.yaml": resource("v1", "ConfigMap", "a", "other")}
    commit(argo() | settings | {"projects/team.yaml": project(to("prod"), to("other"))})
    write({"projects/team.yaml": narrowed})

    assert "of ConfigMap other/a" in only_error(".", "--base-ref=HEAD")


def test_project_of_a_generated_application_counts():
    text = application_set([{"list": {"elements": [{"name": "web"}]}}], {"path": "app"})
    set_file = {"argo/web.yaml": text.replace("project: default", "project: team")}
    write(argo() | NARROW | set_file)

    assert "Application web of ApplicationSet argocd/all" in only_error(".")


def test_unknown_variable_that_stands_for_a_quote_is_no_error():
    from_cluster = [{"kind": "Secret", "name": "outside-git"}]
    files = flux(postBuild={"substitute": {"LIST": "[{a: b}]"}, "substituteFrom": from_cluster})
    settings = resource("v1", "ConfigMap", "a", "prod", data={"list": "${q:='}${LIST}${q:='}"})
    write(files | {"app/settings.yaml": settings})

    assert problems(".", "--allow-empty") == []


@pytest.mark.parametrize(("allowed", "severities"), [([], ["error"]), (None, []), (ANY_KIND, [])])
def test_an_empty_list_of_allowed_kinds_allows_none(allowed, severities):
    write(argo() | {"argo/project.yaml": project(to("prod"), namespaceResourceWhitelist=allowed)})

    assert [severity for severity, _ in problems(".")] == severities


@pytest.mark.parametrize(
    ("existing", "allowed", "is_refused"),
    [("other", [], True), ("prod", [], False), ("other", ANY_KIND, False)],
)
def test_the_project_must_allow_the_namespace_that_argo_creates(existing, allowed, is_refused):
    files = argo(syncPolicy={"syncOptions": ["CreateNamespace=true"]})
    files["argo/project.yaml"] = project(to("prod"), clusterResourceWhitelist=allowed)
    namespaces = "".join(f"---\n{NAMESPACE.replace('prod', name)}" for name in (existing, "argocd"))
    write(files | {"../cluster.yaml": CLUSTER + namespaces})

    assert any("Namespace prod" in message for _, message in findings(".")) is is_refused


def test_an_unused_overlay_does_not_hide_the_application_that_deploys_its_own_folder():
    files = argo() | {"argo/project.yaml": project(to("dev"))}
    files["east/root.yaml"] = application("root", source={"repoURL": URL, "path": "east"})
    files["argo/kustomization.yaml"] = "resources: [web.yaml, project.yaml]"
    files["east/kustomization.yaml"] = "resources: [../argo]"
    removal = {
        "target": {"kind": "Application"},
        "patch": "{$patch: delete, kind: A, metadata: {name: a}}",
    }
    files["spare/kustomization.yaml"] = as_yaml({"resources": ["../east"], "patches": [removal]})
    write(files)

    assert "prod" in only_error(".")


@pytest.mark.parametrize(
    ("version", "spec", "problem"),
    [
        ("v1beta2", {}, None),
        ("v1beta2", {"prune": "yes please"}, "spec.prune"),
        ("v1beta9", {}, "has never had"),
    ],
)
def test_other_versions_of_flux_are_tested_for_types(version, spec, problem):
    files = flux(**spec)
    files["cluster/app.yaml"] = files["cluster/app.yaml"].replace("io/v1\n", f"io/{version}\n")
    write(files)

    assert problem in only_error(".") if problem else not problems(".")
