"""What the API server refuses, and what deploy tools do about it: sync options and hooks."""

import pytest

from tests.findings.sets import budget, document, workload
from tests.findings.upgrades.objects import (
    FLUX,
    HELM,
    OPTIONS,
    REFUSED,
    argo_cd,
    claims,
    db,
    job,
    managed,
    rolling,
    stored,
)


@pytest.mark.parametrize("saved", [False, True])
@pytest.mark.parametrize(
    ("new", "rules"),
    [
        (claims("1073741824", volumeMode="Filesystem"), []),
        (claims("2Gi"), REFUSED),
        (claims(storageClassName="fast"), REFUSED),
        (claims(metadata={"labels": {"chart": "2"}}), REFUSED),
        (claims(metadata={"annotations": {"backup": "daily"}}), REFUSED),
    ],
)
def test_any_change_of_a_claim_template_is_rejected(shop, saved, new, rules):
    shop.has(claims(), saved=saved)

    assert shop.rules(new, base=claims()) == rules


@pytest.mark.parametrize(
    "new",
    [
        workload(
            "Deployment",
            "x",
            1,
            "1",
            workload_spec={"strategy": rolling(maxSurge=0, maxUnavailable="0%")},
        ),
        workload(
            "Deployment", "x", 1, "1", workload_spec={"strategy": rolling(maxUnavailable="101%")}
        ),
        workload("Deployment", "x", 1, "1", workload_spec={"strategy": {"type": "OnDelete"}}),
        workload("Deployment", "x", 1, "1", workload_spec={"minReadySeconds": 600}),
        workload("Deployment", "x", 1, "1", restartPolicy="Never"),
        workload(
            "DaemonSet", "x", None, "1", workload_spec={"updateStrategy": rolling(maxSurge=1)}
        ),
        budget("x", "x", minAvailable=1, maxUnavailable=1),
        document("scheduling.k8s.io/v1", "PriorityClass", {"name": "high"}, value=2) + db("1"),
    ],
)
def test_change_of_another_immutable_field_is_rejected(shop, new):
    shop.has(document("scheduling.k8s.io/v1", "PriorityClass", {"name": "high"}, value=1))

    assert shop.rules(new) == REFUSED


@pytest.mark.parametrize(
    ("operation", "rules"), [("Apply", REFUSED), ("Update", []), (None, ["not-checked"])]
)
@pytest.mark.parametrize("null", [{}, {"rollingUpdate": None}])
def test_recreate_strategy_can_conflict_with_a_defaulted_rolling_update(
    shop, operation, rules, null
):
    old = workload("Deployment", "web", 0, "1")
    owners = managed(old, "helm", operation) if operation else {}
    strategy = {"strategy": rolling(maxSurge="25%", maxUnavailable="25%")}
    shop.has(workload("Deployment", "web", 0, "1", workload_spec=strategy, metadata=HELM | owners))

    new = workload(
        "Deployment", "web", 0, "1", workload_spec={"strategy": {"type": "Recreate", **null}}
    )
    assert shop.rules(new) == rules


@pytest.mark.parametrize("saved", [False, True])
@pytest.mark.parametrize(
    ("manager", "rules"), [("helm", ["field-conflict"]), ("argocd-controller", [])]
)
def test_field_owned_by_another_manager_can_conflict(shop, saved, manager, rules):
    scaled = workload("StatefulSet", "db", 2, "1")
    shop.has(stored(db("1"), managed(db("1"), manager, "Apply", {"replicas": 1})), saved=saved)

    assert shop.rules(scaled, base=scaled) == rules
    assert shop.outcome(scaled) == ("not-checked" if rules else "completes")
    assert shop.rules(db("2").replace('"replicas": 1', '"replicas": null')) == (rules or ["risk"])
    assert shop.rules(db("2")) == ["risk"]


def test_a_disabled_rule_or_a_note_hides_no_error(shop):
    shop.has(stored(db()))
    spread = {"maxSkew": 1, "topologyKey": "pool", "whenUnsatisfiable": "ScheduleAnyway"}
    noted = workload("Deployment", "web", 1, "1", topologySpreadConstraints=[spread])
    legacy = ("--scheduler", "legacy")

    refused = db("5", workload_spec={"serviceName": "other"})
    assert shop.rules(refused, "--disable", "immutable-field") == ["rollout-deadlock"]
    shop.has()
    noted = noted.replace('"cpu": "1"', '"cpu": "3"')
    assert shop.rules(noted, *legacy) == ["can-never-roll", "unknown-field"]
    assert shop.rules(noted, *legacy, "--disable", "unknown-field") == ["can-never-roll"]


ARGO_JOB = argo_cd("Job", "setup")
SYNC = {"argocd.argoproj.io/hook": "Sync"}
FLUX_FORCE = {"kustomize.toolkit.fluxcd.io/force": "enabled"}


@pytest.mark.parametrize(
    ("marks", "new", "rules"),
    [
        (ARGO_JOB, job(image="app:2"), REFUSED),
        (ARGO_JOB, job(annotations=SYNC, image="app:2"), []),
        (ARGO_JOB, job("99", SYNC), ["unschedulable"]),
        (ARGO_JOB, job(annotations={OPTIONS: "Replace=true"}, image="app:2"), REFUSED),
        (ARGO_JOB, job("99", {OPTIONS: "Force=true,Replace=true"}), ["unschedulable"]),
        (ARGO_JOB, job("99", {OPTIONS: "Force=true"}), ["unschedulable"]),
        (FLUX, job("99", FLUX_FORCE), ["unschedulable"]),
        (FLUX, job(annotations=SYNC, image="app:2"), REFUSED),
        (HELM, job(annotations={OPTIONS: "Force=true,Replace=true"}, image="app:2"), REFUSED),
        (HELM, job(workload_spec={"completions": 3}), REFUSED),
        (HELM, job(workload_spec={"completionMode": "Indexed", "completions": 1}), REFUSED),
        (HELM, job(workload_spec={"backoffLimit": 1}), []),
        (HELM, job(serviceAccountName="other"), REFUSED),
    ],
)
def test_existing_job_is_checked_for_immutable_changes(shop, marks, new, rules):
    shop.has(stored(job(), marks))

    assert shop.rules(new) == rules


def test_force_and_replace_recreate_a_workload(shop):
    shop.has(stored(db(), argo_cd()))
    both = {OPTIONS: "Force=true, Replace=true"}
    selector = {"selector": {"matchExpressions": [{"key": "app", "operator": "Exists"}]}}

    assert shop.rules(db(workload_spec=selector)) == REFUSED
    assert shop.rules(db(workload_spec=selector, annotations=both)) == []
    assert shop.rules(db("5", annotations=both)) == ["unschedulable"]


@pytest.mark.parametrize(
    ("marks", "event", "rules"),
    [
        (HELM, "post-install", []),
        (HELM, "post-install,post-upgrade", ["not-created"]),
        (argo_cd(), "post-install", ["not-created"]),
    ],
)
def test_hook_kept_by_its_delete_policy_is_checked_as_existing(shop, marks, event, rules):
    hook = {"helm.sh/hook": event, "helm.sh/hook-delete-policy": "hook-failed"}
    shop.has(stored(db(), marks), stored(job(annotations=hook)))

    assert shop.rules(db() + job(annotations=hook, image="app:2")) == rules


def test_unschedulable_hook_is_reported_even_if_the_base_has_it(shop):
    shop.has(stored(db(), HELM))
    both = db() + job("2", {"helm.sh/hook": "pre-upgrade"})

    assert shop.rules(both, base=both) == ["unschedulable"]


def test_post_upgrade_hook_can_use_the_capacity_that_rollouts_free(shop):
    shop.has(stored(db(), HELM))

    assert shop.rules(db("1") + job("2", {"helm.sh/hook": "post-upgrade"})) == ["risk"]
    assert shop.rules(db("1") + job("2", {"helm.sh/hook": "pre-upgrade"})) == [
        "unschedulable",
        "risk",
    ]
