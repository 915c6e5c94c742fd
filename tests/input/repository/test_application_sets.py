"""ApplicationSets with list, git and matrix generators are expanded. Others are not checked."""

import pytest

from tests.input.repository.trees import (
    FINE,
    TOO_LITTLE,
    URL,
    application,
    application_set,
    as_yaml,
    chart,
    checked,
    commit,
    deployment,
    findings,
    lines_at_fault,
    needs_programs,
    parts,
    write,
)

APPS = {f"apps/{name}/a.yaml": deployment(name.lower()[-1]) for name in ("a", "My_B", "c", ".d")}
SETTINGS = {
    "env/eu/settings.json": '{"app": {"name": "a"}}',
    "env/us/x/settings.json": "app: {name: c}",
}
LIST = {"list": {"elements": [{"name": "a"}, {"name": "c"}]}}


def git(**settings):
    return {"git": {"repoURL": URL, "revision": "HEAD", **settings}}


FOLDERS = git(directories=[{"path": "apps/*"}, {"path": "apps/c", "exclude": True}])
FILES = git(files=[{"path": "env/*/settings.json"}])
MATRIX = {"matrix": {"generators": [LIST, git(directories=[{"path": "apps/{{.name}}"}])]}}
EXPANDED = {
    "a list": (LIST, "apps/{{name}}", "{{ name }}", ["a", "c"]),
    "folders": (
        FOLDERS,
        "{{path}}",
        "{{path[0]}}-{{path.basenameNormalized}}",
        ["apps-a", "apps-my-b"],
    ),
    "files": (FILES, "apps/{{app.name}}", "{{path.basename}}", ["eu", "x"]),
    "Go: folders": (FOLDERS, "{{ .path.path }}", "{{ index .path.segments 1 }}", ["My_B", "a"]),
    "Go: files": (FILES, "apps/ {{- .app.name }}", "{{ .path.basename }}", ["eu", "x"]),
    "Go: a matrix": (MATRIX, "{{.path.path}}", "{{.name}}-{{.path.basename}}", ["a-a", "c-c"]),
    "a prefix and values": (
        git(directories=[{"path": "apps/a"}], pathParamPrefix="p", values={"v": "{{p.path[1]}}"}),
        "{{p.path}}",
        "{{values.v}}",
        ["a"],
    ),
}


@pytest.mark.parametrize("name", EXPANDED)
def test_the_applications_of_a_set(name):
    generator, path, template, expected = EXPANDED[name]
    text = application_set([generator], {"path": path}, template, goTemplate=name.startswith("Go"))
    write(APPS | SETTINGS | {"argo/set.yaml": text})

    assert parts("argo") == {
        "ApplicationSet argocd/all": "checked",
        **{f"Application argocd/{each}": "checked" for each in expected},
    }


@pytest.mark.parametrize(
    ("generator", "more", "reason"),
    [
        ({"clusters": {}}, {}, "its field generators.clusters is not read"),
        (LIST | {"selector": {"matchLabels": {"a": "b"}}}, {}, "generators.selector"),
        ({"matrix": {"generators": [LIST, {"clusters": {}}]}}, {}, "generators.clusters"),
        ({}, {}, "a generator is empty"),
        (
            git(directories=[{"path": "apps/a"}], values={"v": "a"}),
            {"name": '{{ get .values "v" }}'},
            "may refuse the function get for the values of a git generator",
        ),
        (git(directories=[{"path": "*a*p*p*s*/*a*"}]), {}, "more than 6 wildcards"),
        (LIST, {"name": "{{ .name | slugify }}"}, "the function slugify in its template is not"),
        (LIST, {"name": "{{ randAlpha 5 | lower }}"}, "the function randAlpha in its template"),
        (LIST, {"name": "{{ .absent }}"}, "{{ .absent }} has no value, so Argo CD writes"),
        pytest.param(
            LIST,
            {"name": "a{{ if .name }}{{ .absent }}{{ end }}"},
            "{{ .absent }} has no value",
            marks=needs_programs,
        ),
        pytest.param(
            LIST, {"name": "{{ lower .absent }}"}, "helm cannot evaluate", marks=needs_programs
        ),
    ],
)
def test_what_is_not_expanded_is_named(generator, more, reason):
    more = {"name": "{{ .name }}", "goTemplate": True} | more
    write(FINE | APPS | {"argo/set.yaml": application_set([generator], {"path": "apps/a"}, **more)})

    ((rule, message),) = findings("argo", "plain")

    assert (rule, reason in message) == ("not-checked", True)


@needs_programs
@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ('{{ default "web" .absent }}', "web"),
        ('{{ dig "team" "none" . }}-{{ .name | lower }}', "none-my_app"),
        ("{{ .name | normalize }}", "my-app"),
        (
            '{{ if .absent }}{{ .absent }}{{ else }}{{ printf "normalize-%d" 1 }}{{ end }}',
            "normalize-1",
        ),
    ],
)
def test_functions_of_a_go_template_are_evaluated(name, expected):
    generator = {"list": {"elements": [{"name": "My_App"}]}}
    text = application_set([generator], {"path": "apps/a"}, name, goTemplate=True)
    write(APPS | {"argo/set.yaml": text})

    assert parts("argo")[f"Application argocd/{expected}"] == "checked"


@needs_programs
def test_template_patch_changes_only_the_applications_that_it_selects():
    generator = {"list": {"elements": [{"name": "one"}, {"name": "two", "namespace": "other"}]}}
    change = "spec: {destination: {namespace: {{ .namespace }} }}"
    patch = '{{ if hasKey . "namespace" }}' + change + "{{ end }}"
    text = application_set(
        [generator], {"path": "web"}, "{{ .name }}", goTemplate=True, templatePatch=patch
    )
    write({"argo/set.yaml": text, "web/web.yaml": deployment().replace("  namespace: prod\n", "")})

    assert checked("argo", "--no-cluster") == ["other/web", "prod/web"]


@needs_programs
@pytest.mark.parametrize(
    ("more", "rule", "reason"),
    [
        (
            {"name": "{{ .absent }}"},
            "not-rendered",
            "reads .absent, which a generator does not set",
        ),
        ({"name": '{{ default "a" .absent }}'}, "not-rendered", "(missingkey=error)"),
        (
            {"templatePatch": "{{ range list 1 }}{{ end }}{{ if .autosync }}{}{{ end }}"},
            "not-rendered",
            "reads .autosync, which",
        ),
        ({"name": '{{ required "a" .name }}'}, "not-rendered", 'function "required" not defined'),
        ({"name": "{{ if .name }}a"}, "not-rendered", "its template is not valid: unexpected EOF"),
        ({"name": "{{ .name | normalise }}"}, "not-rendered", 'function "normalise" not defined'),
        ({"name": "{{ .name }"}, "not-rendered", "its template is not valid"),
        (
            {"templatePatch": 'spec: {syncPolicy: {automated: {prune: "yes"} } }'},
            "invalid-manifest",
            "syncPolicy.automated.prune",
        ),
    ],
)
def test_template_that_argo_cd_cannot_evaluate_is_an_error(more, rule, reason):
    more = {
        "name": "{{ .name }}",
        "goTemplate": True,
        "goTemplateOptions": ["missingkey=error"],
    } | more
    generator = {"list": {"elements": [{"name": "a"}]}}
    write(FINE | APPS | {"argo/set.yaml": application_set([generator], {"path": "apps/a"}, **more)})

    [(found_rule, message)] = findings("argo", "plain")

    assert (found_rule, reason in message) == (rule, True)


def test_what_is_not_checked_counts_for_its_destination():
    source, unexpanded = {"repoURL": URL, "path": "apps/a"}, application_set([{"clusters": {}}], {})
    others = (application(to, to, source=source | {"plugin": {}}) for to in ("east", "west"))
    write(
        APPS
        | {"argo/a.yaml": application("a", "east", source=source) + unexpanded + "".join(others)}
    )

    assert parts("argo", "--destination=east") == {
        "Application argocd/a": "checked",
        "Application argocd/east": "not-checked",
        "ApplicationSet argocd/all": "not-checked",
        "Application argocd/west": "excluded",
    }


@needs_programs
def test_a_chart_gets_the_values_of_each_element():
    source = {"path": "app", "helm": {"valueFiles": ["{{name}}.yaml"]}}
    files = chart("app", **{"a.yaml": "{}", "c.yaml": "{}"})
    commit(files | {"set.yaml": application_set([LIST], source)})
    write({"app/c.yaml": as_yaml(TOO_LITTLE)})

    assert lines_at_fault(".", "--no-cluster") == [("app/c.yaml", "memory: 512m")]
    assert checked(".", "--base-ref", "HEAD") == ["prod/c"]


@needs_programs
def test_a_new_folder_is_a_new_application():
    commit(
        APPS | {"argo/set.yaml": application_set([FOLDERS], {"path": "{{path}}"}, "{{path[1]}}")}
    )
    write({"apps/e/a.yaml": deployment("e")})

    assert checked("argo", "--base-ref", "HEAD") == ["prod/e"]


@needs_programs
@pytest.mark.parametrize(
    "second",
    [
        git(directories=[{"path": "apps/{{ .folder | lower }}"}], values={"v": "a"}),
        git(directories=[{"path": "apps/a"}], values={"v": "{{ .folder | lower }}"}),
        git(directories=[{"path": "apps/a"}], values={"v": "{{ .path.basename | lower }}"}),
        git(directories=[{"path": "apps/a"}], values={"v": "{{ .path.basename }}"}),
        {"list": {"elements": [{"values": {"v": "{{ lower .folder }}"}}]}},
    ],
)
def test_second_generator_of_a_matrix_is_a_template(second):
    matrix = {"matrix": {"generators": [{"list": {"elements": [{"folder": "A"}]}}, second]}}
    source = {"path": "apps/{{ .values.v }}"}
    write(APPS | {"argo/set.yaml": application_set([matrix], source, "web", goTemplate=True)})

    assert checked("argo", "--no-cluster") == ["prod/a"]


def set_with(old, new):
    generator = {"list": {"elements": [{"name": "a", "branch": "feature/cart"}]}}
    text = application_set([generator], {"path": "apps/a"}, "web")
    assert old in text
    return APPS | {"argo/set.yaml": text.replace(old, new)}


@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        ("name: web", "name: '{{ .name }}'", "because the set lacks goTemplate: true"),
        ("name: web", "name: '{{ nmae }}'", "because no generator sets that parameter"),
        ("name: web", "name: '{{- name }}'", "metadata.name keeps the {{ }}"),
        ("project: default", "project: '{{ team }}'", "spec.project keeps"),
        ("name: in-cluster", "name: '{{ cluster }}'", "destination.name keeps"),
        ("name: web", "name: web\n      labels: {a: '{{ team }}'}", "metadata.labels.a keeps"),
        ("name: web", "name: web\n      labels: {a: '{{ branch }}'}", "metadata.labels.a"),
        ("name: web", "name: web\n      annotations: {'a b': c}", "metadata.annotations"),
    ],
)
def test_generated_application_with_an_invalid_field_is_refused(old, new, reason):
    write(set_with(old, new))

    [(rule, message)] = findings("argo", "--no-cluster")

    assert (rule, reason in message) == ("invalid-manifest", True)


@pytest.mark.parametrize(
    "new",
    [
        "name: web\n      annotations: {a: '{{ .app.metadata.name }} {{ branch }}'}",
        "name: web\n      labels: {a: '{{ name }}', b: '${VERSION}'}",
    ],
)
def test_generated_application_may_keep_a_template_for_another_program(new):
    write(set_with("name: web", new))

    assert findings("argo", "--no-cluster") == []
