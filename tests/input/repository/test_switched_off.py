"""A change that the values switch off is not checked, and a file that deploys nothing is no gap."""

import pytest

from kschedx.input.repository import switched_off
from tests.input.repository.trees import (
    TEMPLATE,
    VALUES,
    chart,
    check,
    commit,
    findings,
    needs_programs,
    report,
    write,
)

pytestmark = needs_programs

SINCE = (".", "--no-cluster", "--base-ref", "HEAD")
SETTINGS = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: before}\n"
SWITCHES = "backup: {enabled: false, remote: false}\nexternal: true\nhosts: []\n"


def only_if(condition, text=SETTINGS):
    return f"{{{{- {condition} }}}}\n{text}{{{{- end }}}}\n"


def change(path, text, **more):
    """Commit a chart with this file, and then replace a word in it."""
    commit(chart("app", **{"values.yaml": VALUES + SWITCHES, path: text, **more}))
    write({f"app/{path}": text.replace("before", "after")})


@pytest.mark.parametrize(
    ("text", "ending"),
    [
        (only_if("if .Values.backup.enabled"), "unless backup.enabled is true"),
        (only_if("if not .Values.external"), "unless external is false"),
        (only_if("if and .Values.external $.Values.backup.remote"), "unless backup.remote is true"),
        (
            only_if("if .Values.backup.enabled", only_if("if .Values.backup.remote")),
            "unless backup.enabled is true and backup.remote is true",
        ),
        (only_if("range .Values.hosts"), "unless hosts is set"),
        (only_if('if and .Values.backup.enabled (eq "a" "b")'), "with these values"),
    ],
)
def test_template_without_output_names_the_value_that_switches_it_on(text, ending):
    change("templates/extra.yaml", text)

    [(rule, message)] = findings(*SINCE)

    assert rule == "not-checked"
    assert message.endswith(
        f"extra.yaml is not checked: it has changed, but renders nothing {ending}"
    )


def test_remedy_gets_the_template_checked():
    change("templates/extra.yaml", only_if("if .Values.backup.enabled"))

    assert "with --set backup.enabled=true" in check(*SINCE).out
    assert findings(*SINCE, "--set", "backup.enabled=true") == []


def test_value_of_a_subchart_has_its_prefix():
    subchart = {"charts/db/Chart.yaml": "apiVersion: v2\nname: db\nversion: 1.0.0\n"}
    change("charts/db/templates/extra.yaml", only_if("if .Values.enabled"), **subchart)

    [(_, message)] = findings(*SINCE)

    assert message.endswith("unless db.enabled is true")


def test_changed_lines_that_are_switched_off_in_a_rendered_template():
    sidecar = "        - {name: before, image: backup:1}\n"
    change("templates/app.yaml", TEMPLATE + only_if("if .Values.backup.enabled", sidecar))

    [finding] = report(*SINCE)["findings"]

    assert finding["message"].endswith(
        "a changed line is not rendered unless backup.enabled is true"
    )
    assert finding["place"]["line"] == TEMPLATE.count("\n") + 2


@pytest.mark.parametrize(
    ("path", "text"),
    [
        ("templates/extra.yaml", only_if("if .Values.external")),
        ("templates/extra.yaml", only_if("if .Values.external", f"# before\n{SETTINGS[:-8]}x}}\n")),
        ("templates/extra.yaml", "{{/* before */}}\n"),
        ("templates/_helpers.tpl", only_if('define "unused"', "before")),
        ("templates/NOTES.txt", only_if("if .Values.backup.enabled", "before")),
        ("templates/tests/probe.yaml", only_if("if .Values.backup.enabled")),
        ("tests/app_test.yaml", "suite: before\ntests: []\n"),
        ("tests/values/small.yaml", "name: before\n"),
        ("ci/default-values.yaml", "name: before\n"),
        ("README.md.gotmpl", "before\n"),
        ("skaffold.yaml", "apiVersion: skaffold/v4beta1\nkind: Config\nmetadata: {name: before}\n"),
    ],
)
def test_change_that_is_rendered_or_deploys_nothing_is_ok(path, text):
    change(path, text)

    assert check(*SINCE).out.startswith("OK: ")


@pytest.mark.parametrize(
    ("condition", "ending"),
    [
        ("if .Values.backup.enabled", "backup.enabled is true"),
        ("with .Values.hosts", "hosts is set"),
    ],
)
def test_new_block_that_is_switched_off_is_not_hidden_by_one_that_runs(condition, ending):
    commit(chart("app", **{"values.yaml": VALUES + SWITCHES}))
    running = only_if("if .Values.external", "      hostname: web\n")
    write(
        {"app/templates/app.yaml": TEMPLATE + running + only_if(condition, "      subdomain: A\n")}
    )

    [(_, message)] = findings(*SINCE)

    assert message.endswith(f"a changed line is not rendered unless {ending}")


def settings_with(name, *conditions):
    """Return a ConfigMap with one key in a block for each condition, and one outside of them."""
    keys = (only_if(test, f"  key{number}: before\n") for number, test in enumerate(conditions))
    return SETTINGS.replace("before", name) + "data:\n  always: before\n" + "".join(keys)


def change_all(texts):
    templates = {f"templates/{name}.yaml": text for name, text in texts.items()}
    commit(chart("app", **{"values.yaml": VALUES + SWITCHES}, **templates))
    write({f"app/{path}": text.replace("before", "after") for path, text in templates.items()})


RUNS, IS_OFF = "if .Values.external", "if .Values.backup.enabled"


def test_template_beyond_the_limit_is_not_checked():
    running = {f"a{number}": settings_with(f"a{number}", RUNS) for number in range(20)}
    change_all(running | {"last": settings_with("last", IS_OFF), "plain": settings_with("plain")})

    [(rule, message)] = findings(*SINCE)

    assert rule == "not-checked"
    assert message.endswith(
        "last.yaml is not checked: these values may switch off a changed line, "
        "and only 20 templates are tested"
    )


def test_line_beyond_the_limit_of_renderings_is_not_checked():
    text = settings_with("many", *[RUNS] * 30, IS_OFF)
    change_all({"many": text})

    [finding] = report(*SINCE)["findings"]

    assert finding["rule"] == "not-checked"
    assert finding["message"].endswith("a template is tested with only 30 renderings")
    assert finding["place"]["line"] == text.splitlines().index("  key30: before") + 1


def test_change_that_needs_exactly_the_limits_is_ok(monkeypatch):
    monkeypatch.setattr(switched_off, "_MAX_TEMPLATES", 1)
    monkeypatch.setattr(switched_off, "_MAX_PROBES", 2)
    change_all({"a": settings_with("a"), "b": settings_with("b", RUNS, RUNS)})

    assert check(*SINCE).out.startswith("OK: ")


def test_excluded_template_does_not_use_up_the_limit(monkeypatch):
    monkeypatch.setattr(switched_off, "_MAX_TEMPLATES", 1)
    change_all({name: settings_with(name, IS_OFF) for name in "ab"})

    [(_, message)] = findings(*SINCE, "--exclude", "app/templates/a.yaml")

    assert message.endswith(
        "b.yaml is not checked: a changed line is not rendered unless backup.enabled is true"
    )


def test_template_that_is_checked_out_with_other_line_ends_has_not_changed():
    text = only_if(IS_OFF)
    commit(chart("app", **{"values.yaml": VALUES + SWITCHES, "templates/extra.yaml": text}))
    write({"app/templates/extra.yaml": text.replace("\n", "\r\n")})

    assert findings(*SINCE) == []


def test_new_test_of_the_values_is_ok():
    commit(chart("app"))
    write({"app/templates/app.yaml": TEMPLATE + only_if("if .Values.old", '{{ fail "gone" }}\n')})

    assert check(*SINCE).out.startswith("OK: ")


def test_object_that_becomes_invalid_is_not_called_deleted():
    commit(chart("app"))
    write({"app/templates/app.yaml": TEMPLATE.replace("image: app:1", "image: [app]")})

    assert [rule for rule, _ in findings(*SINCE)] == ["not-rendered"]


def test_service_without_pods_is_no_news_if_only_its_labels_change():
    service = "apiVersion: v1\nkind: Service\nmetadata: {name: dns, labels: {chart: before}}\n"
    change(
        "templates/service.yaml", service + "spec: {selector: {app: dns}, ports: [{port: 53}]}\n"
    )

    assert check(*SINCE).out.startswith("OK: ")


def test_values_of_an_environment_called_test_are_still_reported():
    change("test/values.yaml", "name: before\n")

    assert [rule for rule, _ in findings(*SINCE)] == ["not-checked"]
