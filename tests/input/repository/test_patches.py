"""`check --diff` prints patches that apply and pass, and findings name the line to edit."""

import json
from pathlib import Path

import pytest
import yaml

from kschedx.input.repository.plain_values import with_json_patch
from kschedx.model.snapshot.yaml_values import documents
from tests.findings.sets import node
from tests.input.repository.trees import (
    CLUSTER,
    TEMPLATE,
    VALUES,
    as_yaml,
    chart,
    check,
    checked,
    commit,
    deployment,
    flux_kustomization,
    git,
    helm_release,
    lines_at_fault,
    needs_git,
    needs_programs,
    patched,
    resource,
    write,
)

pytestmark = needs_git
TYPO = {"nodeSelector": {"pool": "genral"}}
PLAIN = deployment(**TYPO)


def value_of(text):
    return next(documents(text, "text")).value


TEXTS = {
    "comments": "# größe 😀\n" + PLAIN.replace("genral", "genral  # the pool"),
    "CRLF": PLAIN.replace("\n", "\r\n"),
    "no final newline": PLAIN.partition("genral")[0] + "genral",
    "flow style": "# flow\n" + yaml.safe_dump(value_of(PLAIN), default_flow_style=True),
    "JSON": json.dumps(value_of(PLAIN), indent=2),
}


@pytest.mark.parametrize("name", TEXTS)
def test_a_patch_keeps_all_other_bytes(name):
    file = "my app.json" if name == "JSON" else "my app.yaml"
    commit({file: TEXTS[name]})

    code, patch, _ = check(".", "--diff")
    git("apply", text=patch)

    assert (code, Path(file).read_bytes().decode()) == (1, TEXTS[name].replace("genral", "general"))


def test_a_budget_gets_max_unavailable_in_place_of_min_available():
    limit = {"minAvailable": 2, "selector": {"matchLabels": {"app": "web"}}}
    budget = resource("policy/v1", "PodDisruptionBudget", "web", "prod", spec=limit)
    commit({"a.yaml": deployment().replace("replicas: 1", "replicas: 2") + budget})

    assert patched(".", "--fail-on=warning") == [
        "a.yaml",
        "- minAvailable: 2",
        "+ maxUnavailable: 1",
    ]


def test_plain_manifests_need_no_program(monkeypatch):
    write({"a.yaml": PLAIN})
    monkeypatch.setenv("PATH", "")

    assert "\n+        pool: general\n" in check("a.yaml", "--diff").out
    assert Path("a.yaml").read_text() == PLAIN


def test_a_wrong_key_is_replaced():
    commit({"a.yaml": deployment(nodeSelector={"pol": "general"})})

    assert patched(".") == ["a.yaml", "- pol: general", "+ pool: general"]


def test_a_fix_that_does_harm_is_only_described():
    own = {
        "topologyKey": "kubernetes.io/hostname",
        "labelSelector": {"matchLabels": {"app": "web"}},
    }
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [own]}}
    write({"a.yaml": deployment(affinity=apart)})

    code, out, errors = check(".", "--no-cluster", "--nodes", "1", "--diff")

    assert (code, out) == (1, "")
    assert "+ strategy: {rollingUpdate: {maxUnavailable: 1, maxSurge: 0}}" in errors
    assert errors.endswith("prod/web: fix 1 does harm, so a person has to decide\n")


def overlays(base):
    own = "resources: [../base]\n"
    return {
        "base/web.yaml": base,
        "base/kustomization.yaml": "resources: [web.yaml]\n",
        **{f"{name}/kustomization.yaml": f"namePrefix: {name}-\n{own}" for name in ("dev", "prod")},
    }


@needs_programs
def test_a_base_that_other_overlays_share_stays_as_it_is():
    commit(overlays(PLAIN))

    lines = patched("prod")

    assert (lines[0], lines[-1]) == ("prod/kustomization.yaml", "+ value: general")


@needs_programs
@pytest.mark.parametrize("selector", [{"pool": "genral"}, {"pol": "general"}])
def test_a_fault_that_the_change_puts_into_a_base_is_mended_there(selector):
    commit(overlays(deployment()))
    write({"base/web.yaml": deployment(nodeSelector=selector)})
    since = "prod", "--base-ref", "HEAD"

    assert "the patch changes base/web.yaml, which dev and prod use" in check(*since, "--diff").err
    assert patched(*since)[::2] == ["base/web.yaml", "+ pool: general"]


@needs_programs
def test_a_named_kustomization_goes_before_the_overlays_below_it():
    write({f"app/{path}": text for path, text in overlays(deployment()).items()})
    write({"app/kustomization.yaml": "resources: [base]\n"})

    assert checked("app") == ["prod/web"]
    assert "other overlays of the same workloads: app/dev and app/prod" in check("app").out


@needs_programs
def test_one_key_may_serve_two_workloads_that_both_need_it():
    second = TEMPLATE.replace(".Release.Name", '"second"')
    commit(chart("app", **{"templates/b.yaml": second}) | {"prod.yaml": as_yaml(TYPO)})

    assert patched("app", "--values", "prod.yaml") == [
        "prod.yaml",
        "- pool: genral",
        "+ pool: general",
    ]


@needs_programs
def test_the_value_of_a_subchart_is_set_in_the_outermost_file():
    inner = chart(
        "app/charts/cache",
        **{"values.yaml": VALUES.replace("Selector: {}", "Selector: {pool: genral}")},
    )
    outer = {"app/Chart.yaml": chart("app")["app/Chart.yaml"], "prod.yaml": "# Production.\n"}
    commit(inner | outer)

    patched("app", "--values", "prod.yaml")

    expected = "# Production.\ncache:\n  nodeSelector:\n    pool: general\n"
    assert Path("prod.yaml").read_text() == expected


@needs_programs
def test_a_request_that_replaces_a_preset_keeps_its_other_values():
    preset = '(.Values.resources | default (include "preset" . | fromYaml))'
    typo = "requests: {cpu: 100, memory: 64Mi}"
    files = {
        "templates/app.yaml": TEMPLATE.replace(".Values.resources", preset),
        "templates/_preset.tpl": '{{ define "preset" }}' + typo + "{{ end }}",
        "values.yaml": VALUES.partition("resources:")[0] + "resources: {}\n",
    }
    commit(chart("app", **files) | {"prod.yaml": "replicaCount: 1\n"})

    patched("app", "--values", "prod.yaml")

    requests = value_of(Path("prod.yaml").read_text())["resources"]["requests"]
    assert requests == {"cpu": "100m", "memory": "64Mi"}


@needs_programs
def test_a_variable_that_another_release_uses_is_not_changed():
    values = {"nodeSelector": {"pool": "${POOL}"}}
    other = helm_release("b", values={"notes": {"pool": "${POOL}"}})
    cluster = flux_kustomization("apps", "apps", postBuild={"substitute": {"POOL": "genral"}})
    files = {"apps/a.yaml": helm_release("a", values=values), "apps/b.yaml": other}
    commit(chart("charts/app") | files | {"prod/all.yaml": cluster})

    code, out, errors = check("prod", "--diff")

    assert (code, out) == (1, "")
    assert "no key or line was found that makes only this change" in errors


def test_an_anchor_that_another_field_uses_is_not_changed():
    text = PLAIN.replace("genral", "&pool genral") + "  note: *pool\n"
    write({"a.yaml": text})

    assert check("a.yaml", "--diff")[:2] == (1, "")


def test_a_finding_names_the_value_of_a_group_that_has_changed():
    def strategy(surge):
        limits = {"maxSurge": surge, "maxUnavailable": 0}
        return deployment(workload_spec={"strategy": {"rollingUpdate": limits}})

    commit({"a.yaml": strategy(1)})
    write({"a.yaml": strategy(0)})

    assert lines_at_fault(".", "--base-ref", "HEAD") == [("a.yaml", "maxSurge: 0")]


def test_a_finding_names_the_toleration_that_almost_matches():
    taint = {"key": "dedicated", "value": "batch", "effect": "NoSchedule"}
    tainted = json.loads(node("d", labels={"pool": "batch"}).removeprefix("---"))
    write(
        {"../cluster.yaml": f"{CLUSTER}---\n{json.dumps(tainted | {'spec': {'taints': [taint]}})}"}
    )
    near = [taint | {"effect": "NoExecute"}]
    write({"a.yaml": deployment(nodeSelector={"pool": "batch"}, tolerations=near)})

    assert lines_at_fault("a.yaml") == [("a.yaml", "effect: NoExecute")]


@pytest.mark.parametrize(
    ("operation", "expected"),
    [
        ({"op": "add", "path": "/a/0", "value": 0}, {"a": [0, 1]}),
        ({"op": "add", "path": "/b/-", "value": 0}, {"a": [1], "b": [0]}),
        ({"op": "replace", "path": "/b/c~1d", "value": 0}, {"a": [1], "b": {"c/d": 0}}),
        ({"op": "move", "from": "/a", "path": "/b"}, {"b": [1]}),
        ({"op": "remove", "path": "/b/c"}, {"a": [1]}),
    ],
)
def test_a_patch_of_a_stored_object_fits_a_manifest_without_defaults(operation, expected):
    assert with_json_patch({"a": [1]}, [operation]) == expected


LIMITS = {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 0}}


@pytest.mark.parametrize(
    ("manifest", "last_line"),
    [
        (deployment(memory="512m").replace("requests", "limits"), "+ memory: 512Mi"),
        (deployment(workload_spec={"strategy": LIMITS}), "+ maxSurge: 1"),
        (
            deployment(workload_spec={"strategy": {"type": "Recreate", **LIMITS}}),
            "- maxUnavailable: 0",
        ),
    ],
)
def test_a_manual_correction_of_one_field_is_a_patch(manifest, last_line):
    commit({"web.yaml": manifest})

    assert patched(".")[-1] == last_line


@needs_programs
def test_a_new_line_that_begins_like_the_old_one_is_corrected_in_the_base():
    overlays = {f"{name}/kustomization.yaml": "resources: [../base]" for name in ("dev", "prod")}
    web = deployment().replace("memory: 64Mi", "cpu: 500m")
    commit(overlays | {"base/kustomization.yaml": "resources: [web.yaml]", "base/web.yaml": web})
    write({"base/web.yaml": web.replace("500m", "500")})

    assert patched("prod", "--base-ref", "HEAD") == ["base/web.yaml", "- cpu: 500", "+ cpu: 500m"]
