"""A check blames a change for what it certainly breaks, and for nothing that was there before."""

import shutil

import pytest

from kschedx.model.snapshot.yaml_values import documents
from tests.input.repository.trees import (
    FINE,
    TEMPLATE,
    URL,
    application,
    as_yaml,
    chart,
    commit,
    deployment,
    findings,
    flux_kustomization,
    git,
    lines_at_fault,
    needs_programs,
    report,
    resource,
    write,
)

pytestmark = needs_programs

WHOLE = ".", "--no-cluster"
CHANGE = *WHOLE, "--base-ref=HEAD"
STORAGE = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
CLAIM = resource("v1", "PersistentVolumeClaim", "data", "prod", spec=STORAGE)


def rules(*arguments):
    return [rule for rule, _ in findings(*arguments)]


def pod_spec(tag, *sources):
    volumes = [{"name": f"v{number}", **each} for number, each in enumerate(sources)]
    mounts = [{"name": each["name"], "mountPath": f"/{each['name']}"} for each in volumes]
    container = {"name": "main", "image": f"app:{tag}", "volumeMounts": mounts}
    return {"containers": [container], "volumes": volumes}


def cron_job(tag, *names):
    pod = pod_spec(tag, *({"configMap": {"name": name}} for name in names))
    job = {"spec": {"template": {"spec": pod | {"restartPolicy": "Never"}}}}
    spec = {"schedule": "@daily", "jobTemplate": job}
    text = resource("batch/v1", "CronJob", "report", "prod", spec=spec)
    return {"a.yaml": text + resource("v1", "ConfigMap", "options", "prod")}


def test_an_old_need_of_a_cron_job_is_no_finding():
    commit(cron_job(1, "options", "mail-options"))
    write(cron_job(2, "options", "mail-options"))
    assert report(*CHANGE)["message"].startswith("OK: no new problems in 1 workload,")


@pytest.mark.parametrize(("used", "is_offered"), [(["options"], False), ([], True)])
def test_a_similar_config_map_is_offered_only_if_the_pod_does_not_use_it(used, is_offered):
    commit(cron_job(1, *used))
    write(cron_job(1, *used, "mail-options"))
    (finding,) = report(*CHANGE)["findings"]
    assert bool(finding["fixes"]) is is_offered


@pytest.mark.parametrize(("was_valid", "rule"), [(True, "not-rendered"), (False, "not-checked")])
def test_an_invalid_object_in_the_output_is_an_error_until_the_base_has_it(was_valid, rule):
    invalid = resource("apps/v1", "Deployment", "old", "prod", spec={"template": {"spec": {}}})
    listed = {"app/kustomization.yaml": "resources: [old.yaml, web.yaml]\n"}
    old = deployment("old") if was_valid else invalid
    commit(listed | {"app/old.yaml": old, "app/web.yaml": deployment()})
    write({"app/old.yaml": invalid, "app/web.yaml": deployment(memory="65Mi")})
    assert rules(*CHANGE) == [rule]


def test_two_objects_in_one_document_are_an_error():
    first, second = (flux_kustomization(name, "plain") for name in "ab")
    write(FINE | {"prod/all.yaml": first + second.removeprefix("---\n")})
    (finding,) = report(*WHOLE)["findings"]
    assert (finding["rule"], finding["severity"]) == ("not-rendered", "error")
    assert finding["place"]["line"] == first.count("\n") + 1


@pytest.mark.parametrize("others", [[], ["app/tags/test", "app/README.md", "app/release.sh"]])
def test_a_changed_file_that_the_chart_reads_only_with_other_values_is_not_checked(others):
    template = TEMPLATE.replace("app:1", 'app:{{ .Files.Get (printf "tags/%s" "test") }}')
    commit(chart("app", **{"templates/app.yaml": template, "tags/test": "1", "tags/live": "1"}))
    write(dict.fromkeys(["app/tags/live", *others], "2"))
    assert [each["name"] for each in report(*CHANGE)["notChecked"]] == ["app/tags/live"]


def test_each_of_many_changed_files_of_a_chart_is_tested_or_not_checked(monkeypatch):
    monkeypatch.setattr("kschedx.input.repository.changed_files._MAX_TRIALS", 2)
    template = TEMPLATE.replace("app:1", 'app:{{ .Files.Get (printf "tags/%s" "a") }}')
    tags = ["tags/a", "tags/b", "tags/c"]
    commit(chart("app", **{"templates/app.yaml": template}, **dict.fromkeys(tags, "1")))
    write({f"app/{tag}": "2" for tag in tags})
    unchecked = [each["name"] for each in report(*CHANGE)["notChecked"]]
    assert unchecked == ["app/tags/b", "app/tags/c"]


def outer_chart(**helm):
    text = application("app", source={"repoURL": URL, "path": "app", "helm": helm})
    return chart("outer", **{"templates/app.yaml": text, "values.yaml": "site:"})


UNKNOWN_VALUES = outer_chart(valueFiles=["{{ .Values.site }}.yaml"])
REMOTE = {"name": "db", "version": "1.0.0", "repository": "https://example.invalid"}
ABOUT = {"apiVersion": "v2", "name": "app", "version": "1.0.0", "dependencies": [REMOTE]}


@pytest.mark.parametrize("around", [{}, UNKNOWN_VALUES, {"app/Chart.yaml": as_yaml(ABOUT)}])
def test_a_syntax_error_in_a_template_fails_at_its_line(around):
    commit(chart("app") | around)
    write({"app/templates/app.yaml": TEMPLATE + "{{ end }}\n"})
    found = report(*CHANGE)
    assert (found["failed"], found["findings"][0]["command"]) == (True, "")
    assert lines_at_fault(*CHANGE)[0] == ("app/templates/app.yaml", "{{ end }}")


@pytest.mark.parametrize(
    ("change", "fails"),
    [
        ({"app/values-live.yaml": "a: ["}, True),
        ({"app/values-live.yaml": "a: {{ filled in }}"}, False),
        ({"app/templates/b.yaml": "{{ .Values.only.live }}"}, False),
        ({"app/templates/b.yaml": "{{ ofAnotherHelm 1 }}"}, False),
    ],
)
def test_a_chart_with_unknown_values_fails_only_for_its_syntax(change, fails):
    commit(chart("app") | UNKNOWN_VALUES)
    write(change)
    assert report(*CHANGE)["failed"] is fails


@pytest.mark.parametrize(("key", "rule"), [("place", "not-checked"), ("other", "not-rendered")])
def test_a_failure_is_a_doubt_only_if_an_empty_outer_default_causes_it(key, rule):
    needs = '{{ $_ := required "set it" .Values.KEY }}'.replace("KEY", key)
    outer = outer_chart(values="place: {{ .Values.site }}")
    write(FINE | outer | chart("app", **{"templates/b.yaml": needs}))
    assert rules(*WHOLE) == [rule]


@pytest.mark.parametrize(
    ("spec", "is_deleted"),
    [
        ({"prune": True}, True),
        ({"prune": False, "deletionPolicy": "Delete"}, True),
        ({"prune": False}, False),
        ({"prune": True, "deletionPolicy": "Orphan"}, False),
        ({"prune": True, "suspend": True}, False),
    ],
)
def test_a_removed_kustomization_deletes_its_claim_as_its_policy_says(spec, is_deleted):
    root = {"prod/sync.yaml": flux_kustomization("flux-system", "prod", prune=True)}
    commit(root | {"prod/a.yaml": flux_kustomization("old", "old", **spec), "old/a.yaml": CLAIM})
    shutil.rmtree("old")
    write(FINE | {"prod/a.yaml": flux_kustomization("new", "plain", prune=True)})
    assert rules(*CHANGE) == ["claim-deleted" if is_deleted else "not-checked"]


def with_claim(tag, strategy=None):
    value = next(documents(deployment(), "")).value
    value["spec"]["strategy"] = strategy or {"type": "RollingUpdate"}
    value["spec"]["template"]["spec"] = pod_spec(
        tag, {"persistentVolumeClaim": {"claimName": "data"}}
    )
    return as_yaml(value) + CLAIM


@pytest.mark.parametrize("age", ["existing", "new"])
def test_the_summary_says_that_a_risk_is_uncertain_and_whether_it_is_new(age):
    commit({"a.yaml": with_claim(1, {"type": "Recreate"}) if age == "new" else with_claim(1)})
    write({"a.yaml": with_claim(2)})
    message = report(*CHANGE)["message"]
    assert message.startswith(f"Caution: 1 {age} warning in")
    assert "The change is at risk." in message


def test_a_file_outside_a_sparse_checkout_counts_only_if_it_has_changed():
    commit(FINE | {"far/same.yaml": "a: 1", "far/other.yaml": "a: 1"})
    commit({"far/other.yaml": "a: 2"})
    git("sparse-checkout", "set", "plain")
    found = report(*WHOLE, "--base-ref=HEAD^")["notChecked"]
    assert [each["name"] for each in found] == ["far/other.yaml"]
