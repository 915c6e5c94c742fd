"""The objects of Argo CD and Flux are validated as those tools validate them."""

import pytest

from kschedx.model.api.schema import gitops_schema_of
from kschedx.replay.apiserver.validation.gitops_rules import RULES
from tests.input.repository.trees import (
    FINE,
    URL,
    application,
    application_set,
    chart,
    check,
    commit,
    deployment,
    flux_kustomization,
    helm_release,
    report,
    resource,
    write,
)

APP = FINE | {"app/web.yaml": deployment()}
SOURCE = {"repoURL": URL, "path": "app"}
LIST = {"list": {"elements": [{"name": "a"}]}}


def faults(*arguments):
    """The severity, the message and the line of each finding about a field."""
    found = report(*(arguments or (".",)), "--no-cluster", "--allow-empty")["findings"]
    return [
        (each["severity"], each["message"], line_at((each["field"] or each)["place"]))
        for each in found
        if each["rule"] in ("invalid-manifest", "unknown-field")
    ]


def line_at(place):
    with open(place["file"]) as file:  # noqa: PTH123
        return file.readlines()[place["line"] - 1].strip()


def with_source(**fields):
    return application("a", source=SOURCE | fields)


def deployed_by_flux(text, **spec):
    """A repository in which Flux deploys the folder with this object."""
    return APP | {"sync/all.yaml": flux_kustomization("all", "all", **spec), "all/a.yaml": text}


@pytest.mark.parametrize(
    ("text", "why", "line"),
    [
        (with_source(path="/app"), "spec.source.path must not begin with /", "path: /app"),
        (with_source(path="a/../../b"), "must not lead out", "path: a/../../b"),
        (with_source(targetRevision=1.2), "needs quotes", "targetRevision: 1.2"),
        (with_source(path=None), "spec.source needs path or chart", "source:"),
        (with_source(chart="a"), "targetRevision is required if chart is set", "source:"),
        (with_source(helm={"values": {"a": 1}}), "helm.values must be a string", "values:"),
        (
            with_source(helm={"releaseName": "a"}, directory={"recurse": True}),
            "directory is not allowed beside helm",
            "directory:",
        ),
        (
            application("a", source=SOURCE, destination={"server": "https://a", "name": "b"}),
            "destination.name is not allowed beside server",
            "name: b",
        ),
        (application("a", source=SOURCE, project=None), "project is required", "project: null"),
        (application("A_b", source=SOURCE), "metadata.name must be lower-case", "name: A_b"),
        (
            application("a", sources=[SOURCE | {"helm": {"valueFiles": ["$values/a.yaml"]}}]),
            "no source has that ref",
            "valueFiles:",
        ),
        (
            application_set([LIST], {"path": "/{{name}}"}),
            "the Applications of ApplicationSet argocd/all: spec.template.spec.source.path",
            "path: /{{name}}",
        ),
        (
            application_set([LIST, LIST], {"path": "app"}),
            "gives several Applications the same name",
            "name: '{{name}}'",
        ),
        (
            application_set([{"list": {"elements": [{"name": "a_b"}]}}], {"path": "app"}),
            "Application a_b of ApplicationSet argocd/all",
            "name: '{{name}}'",
        ),
        (
            application_set([{"merge": {"generators": [LIST], "mergeKeys": ["name"]}}], SOURCE),
            "must have at least two items",
            "generators:",
        ),
        (flux_kustomization("a", "app", interval="1d"), "must be a duration", "interval: 1d"),
        (
            flux_kustomization("a", "app").replace("  prune: false\n", ""),
            "spec.prune is required",
            "spec:",
        ),
        (flux_kustomization("a", "app", wait="true"), "without quotes", "wait: 'true'"),
        (flux_kustomization("a", "app", kubeConfig={}), "needs secretRef or", "kubeConfig: {}"),
        (helm_release("a", install={"crds": "Replace"}), "must be Skip,", "crds: Replace"),
        (helm_release("a", releaseName="a" * 54), "at most 53", f"releaseName: {'a' * 54}"),
        (
            helm_release("a", chartRef={"kind": "OCIRepository", "name": "a"}),
            "chartRef is not allowed beside chart",
            "chartRef:",
        ),
    ],
    ids=lambda value: "" if "\n" in value else value[:30],
)
def test_a_refused_object_is_an_error_at_the_line_of_its_field(text, why, line):
    write(deployed_by_flux(text) | chart("charts/app"))

    ((severity, message, text_of_line),) = faults()

    assert (severity, text_of_line) == ("error", line)
    assert why in message


@pytest.mark.parametrize(
    "text",
    [
        with_source(helm={"values": ""}, kustomize={}, directory={"recurse": False}),
        with_source(chart="a", targetRevision="1.0.0", path="/ignored"),
        application("a", source={"repoURL": URL, "path": "/ignored"}, sources=[SOURCE], project=""),
        application("a", source=SOURCE, destination={"server": "https://a", "name": ""}),
        application(
            "a",
            sources=[
                SOURCE | {"helm": {"valueFiles": ["$values/a.yaml", "$ARGOCD_APP_NAME.yaml"]}},
                {"repoURL": URL, "ref": "values"},
            ],
        ),
        application_set([{"clusters": {}}], {"path": "{{path}}"}),
        application_set([{"clusters": {}}], {}, templatePatch="spec: {source: {path: app}}"),
        flux_kustomization("a", "/app", interval="${INTERVAL}", prune="${PRUNE}", timeout="1h30m"),
        flux_kustomization("a", "app", validation="client").replace("io/v1", "io/v1beta1"),
        helm_release("a", chart="${CHART}", values={"anything": 1}),
    ],
    ids=lambda _: "",
)
def test_what_the_tools_accept_or_fill_in_is_left_alone(text):
    write(deployed_by_flux(text))

    assert faults() == []


def test_an_application_that_is_applied_by_hand_is_refused_even_without_a_workload():
    write({"a.yaml": with_source(path="/app")})

    answer = check("a.yaml", "--no-cluster")

    assert (answer.code, "Argo CD would refuse Application argocd/a" in answer.out) == (1, True)


def test_a_misplaced_field_is_a_warning_that_says_where_it_belongs():
    text = flux_kustomization("a", "app", images=[{"name": "web"}], newTag="3")
    write(APP | {"sync/a.yaml": text})

    ((severity, message, line),) = faults()

    assert (severity, line) == ("warning", "newTag: '3'")
    assert message.endswith("probably belongs in spec.images[0]")
    assert check(".", "--no-cluster").code == 0


@pytest.mark.parametrize("name_prefix", ["", "other-"])
def test_the_value_of_an_unknown_field_is_not_shown(name_prefix):
    write(deployed_by_flux(helm_release("a", password="hunter2"), namePrefix=name_prefix or None))

    answer = check(".", "--no-cluster")

    assert "spec.password is an unknown field" in answer.out
    assert "hunter2" not in answer.out


def with_interval_patch(interval):
    patch = f"- {{op: add, path: /spec/interval, value: {interval}}}"
    return {"patches": [{"patch": patch, "target": {"kind": "HelmRelease"}}]}


@pytest.mark.parametrize(("interval", "levels"), [(None, []), ("5 min", ["warning"])])
def test_a_field_that_a_patch_of_flux_sets_is_no_error(interval, levels):
    files = deployed_by_flux(helm_release("a", interval=interval), **with_interval_patch("5m"))
    write(files | {"all/kustomization.yaml": "resources: [a.yaml]"})

    assert faults() == []
    assert [severity for severity, *_ in faults("all")] == levels


def test_a_value_from_a_patch_is_reported_in_that_patch():
    write(deployed_by_flux(helm_release("a"), **with_interval_patch("1d")))

    ((severity, _, line),) = faults()

    assert (severity, "value: 1d" in line) == ("error", True)


def test_a_patch_is_not_taken_for_a_whole_object():
    patch = resource("argoproj.io/v1alpha1", "Application", "a", spec={"source": {"path": "b"}})
    write({"patch.yaml": patch})

    assert faults("patch.yaml") == []


def test_a_chart_with_only_its_defaults_gives_no_error():
    write(chart("apps", **{"templates/a.yaml": with_source(path="/app")}))

    assert [severity for severity, *_ in faults()] == ["warning"]
    assert report(".", "--no-cluster")["outcome"] != "fails"


def test_a_fault_of_the_base_is_not_new_although_its_item_moves():
    broken = SOURCE | {"path": "/app"}
    commit(APP | {"argo/a.yaml": application("a", sources=[broken])})

    write({"argo/a.yaml": application("a", sources=[SOURCE, broken])})
    assert faults(".", "--base-ref", "HEAD") == []

    write({"argo/a.yaml": application("a", sources=[broken, broken])})
    assert len(faults(".", "--base-ref", "HEAD")) == 1


@pytest.mark.parametrize(
    "api_version_and_kind",
    [
        "argoproj.io/v1alpha1 Application",
        "argoproj.io/v1alpha1 ApplicationSet",
        "helm.toolkit.fluxcd.io/v2 HelmRelease",
        "kustomize.toolkit.fluxcd.io/v1 Kustomization",
    ],
)
def test_each_rule_is_about_a_field_of_the_crd(api_version_and_kind):
    api_version, kind = api_version_and_kind.split()
    paths = []
    for row in RULES[kind]:
        for rule in row.rules:
            names = getattr(rule, "names", "")
            for name in (names.split() if isinstance(names, str) else names) or [""]:
                below = getattr(rule, "path", "").replace("sources", "sources.*", name == "ref")
                paths.append(f"{row.paths[0]}.{below}.{name}")

    schema = gitops_schema_of(api_version, kind)
    assert [path for path in paths if not has_field(schema, [*filter(None, path.split("."))])] == []


def has_field(schema, steps):
    if not steps:
        return True
    step, *rest = steps
    if step == "*":
        children = [schema.item_schema] if schema.is_list else schema.fields.values()
        return any(has_field(child, rest) for child in children)
    return step in schema.fields and has_field(schema.field_schema(step), rest)
