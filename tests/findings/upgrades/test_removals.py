"""What a change removes: fields and objects, by deploy tool, live and in a saved snapshot."""

import json
from pathlib import Path

import pytest

from tests.findings.sets import budget, document, workload
from tests.findings.upgrades.objects import (
    FLUX,
    HELM,
    OPTIONS,
    argo_cd,
    db,
    managed,
    stored,
    value,
)

PINNED = db(nodeSelector={"pool": "gone"})
"""Its pod still runs, but a new one has a node only without the selector."""
FREE = db(image="app:2")
COMPLETES = ["risk"]
"""The only finding is the note that the single pod of db restarts, or goes."""
LAST = "kubectl.kubernetes.io/last-applied-configuration"
either_way = pytest.mark.parametrize("saved", [False, True], ids=["dump", "snapshot"])


@either_way
@pytest.mark.parametrize(
    ("marks", "rules"),
    [
        (HELM, []),
        (managed(PINNED, "helm", "Update"), []),
        (managed(PINNED, "kustomize-controller", "Apply"), []),
        ({"annotations": {LAST: json.dumps(value(PINNED))}}, []),
        ({"annotations": {LAST: json.dumps(value(db()))}}, ["rollout-deadlock"]),
        (managed(db(), "helm", "Update"), ["rollout-deadlock"]),
        ({}, ["not-checked"]),
        ({"labels": {"app.kubernetes.io/managed-by": "Helm"}}, ["not-checked"]),
    ],
)
def test_omitted_field_is_removed_if_it_was_applied_before(shop, saved, marks, rules):
    shop.has(stored(PINNED, marks), saved=saved)
    outcomes = {"rollout-deadlock": "deadlock", "not-checked": "not-checked"}

    assert shop.rules(FREE) == (rules or COMPLETES)
    assert shop.outcome(FREE) == (outcomes[rules[0]] if rules else "completes")


@either_way
def test_base_shows_which_fields_were_applied_before(shop, saved):
    shop.has(stored(PINNED), saved=saved)

    assert shop.rules(FREE, base=PINNED) == COMPLETES
    assert shop.outcome(FREE, base=PINNED) == "completes"
    assert shop.rules(FREE, base=db()) == ["rollout-deadlock"]


def test_a_snapshot_may_be_older_than_the_base(shop):
    shop.has(stored(PINNED, managed(PINNED, "helm", "Update")), saved=True)

    assert shop.rules(db(image="app:3"), base=FREE) == []


def test_unknown_removals_that_do_not_matter_are_not_mentioned(shop):
    shop.has(stored(db(nodeSelector={"pool": "old"})))

    assert shop.rules(FREE) == COMPLETES
    assert shop.rules(db("5")) == ["rollout-deadlock"]


def test_false_resets_a_field_of_a_saved_snapshot(shop):
    shop.has(stored(db(hostNetwork=True)), saved=True)
    arguments = ("simulate-upgrade", "--to", "new.yaml")

    assert "template changed" in shop.ask(*arguments, "--details", new=db(hostNetwork=False))[1]


def test_a_snapshot_has_paths_of_its_own_fields_and_no_values(shop):
    container = {"name": "main", "image": "app:1", "resources": {"requests": {"cpu": "3"}}}
    secret = {"env": [{"name": "NAME_OF_SECRET", "value": "hunter2"}], "args": ["hunter2"]}
    manifest = db(containers=[container | secret], nodeSelector={"pool": "old"})
    shop.has(stored(manifest, managed(manifest, "helm", "Apply", {"replicas": 1})), saved=True)

    text = Path("cluster").read_text()
    (item,) = (each for each in json.loads(text)["items"] if each["kind"] == "StatefulSet")
    owners = json.loads(item["metadata"]["annotations"]["kschedx.io/field-owners"])
    main = {".": {}, "f:name": {}, "f:image": {}, "f:resources": {"f:requests": {"f:cpu": {}}}}

    assert "hunter2" not in text
    assert "NAME_OF_SECRET" not in text
    assert owners.pop("own")["f:template"]["f:spec"] == {
        "f:containers": {'k:{"name":"main"}': main},
        "f:nodeSelector": {"f:pool": {}},
    }
    assert owners == {"by": "helm", "serverSide": True, "others": {"f:replicas": {}}, "options": []}


RENAMED = db(name="store")


@either_way
@pytest.mark.parametrize(
    ("marks", "options", "rules"),
    [
        ([HELM], [], []),
        ([HELM], ["--no-prune"], ["unschedulable"]),
        ([HELM, {"annotations": {"helm.sh/resource-policy": "keep"}}], [], ["unschedulable"]),
        ([HELM, {"labels": {"helm.toolkit.fluxcd.io/name": "shop"}}], [], []),
        ([argo_cd()], [], ["not-checked"]),
        ([argo_cd()], ["--prune"], []),
        ([argo_cd(), {"annotations": {OPTIONS: "Prune=false"}}], ["--prune"], ["unschedulable"]),
        ([argo_cd(), {"annotations": {OPTIONS: "PruneLast=true"}}], ["--prune"], ["unschedulable"]),
        ([FLUX], [], ["not-checked"]),
        (
            [FLUX, {"labels": {"kustomize.toolkit.fluxcd.io/prune": "disabled"}}],
            [],
            ["unschedulable"],
        ),
        ([], [], ["not-checked"]),
    ],
)
def test_deletion_of_a_workload_that_only_the_base_has_depends_on_the_deploy_tool(
    shop, saved, marks, options, rules
):
    shop.has(stored(db(), *marks), saved=saved)
    outcome = {"unschedulable": "deadlock", "not-checked": "not-checked"}

    assert shop.rules(RENAMED, *options, base=db()) == (rules or COMPLETES)
    assert shop.outcome(RENAMED, *options, base=db()) == (
        outcome[rules[0]] if rules else "completes"
    )


@pytest.mark.parametrize(
    ("marks", "keep"),
    [
        (HELM, {"helm.sh/resource-policy": "keep"}),
        (FLUX, {"kustomize.toolkit.fluxcd.io/prune": "disabled"}),
    ],
)
def test_an_annotation_that_has_not_reached_the_cluster_keeps_nothing(shop, marks, keep):
    shop.has(stored(db(), marks))

    assert shop.rules(RENAMED, "--prune", base=db(annotations=keep)) == COMPLETES


@either_way
def test_without_a_base_the_manifests_may_be_a_part_of_the_release(shop, saved):
    shop.has(stored(db(), HELM), saved=saved)
    labels = {"labels": {"app.kubernetes.io/instance": "shop"}}
    same_release = workload("StatefulSet", "store", 1, "3", metadata=labels)

    assert shop.rules(same_release) == ["not-checked"]
    assert shop.rules(same_release, "--prune") == COMPLETES
    assert shop.rules(RENAMED, "--prune") == ["unschedulable"]


def test_a_passing_check_names_what_it_deletes(shop):
    shop.has(stored(db(), HELM), budget("db", "db", minAvailable=1))

    code, out = shop.ask("check", "new.yaml", new=RENAMED, base=db() + budget("db", "db"))

    assert (code, "\nCaution: 1 new note in" in out) == (0, True)
    assert "deletes PodDisruptionBudget prod/db and StatefulSet prod/db" in " ".join(out.split())


@pytest.mark.parametrize("smaller", [db("1"), workload("StatefulSet", "db", 0, "3")])
def test_new_workload_can_use_the_capacity_that_another_one_frees(shop, smaller):
    shop.has(stored(db(), HELM))

    assert shop.rules(smaller + RENAMED) == COMPLETES
    assert shop.rules(db() + RENAMED) == ["unschedulable"]


@either_way
@pytest.mark.parametrize("selector", [{}, {"kubernetes.io/hostname": "a"}])
def test_helm_owns_a_selector_as_a_whole(shop, saved, selector):
    owners = managed(PINNED, "helm", "Update")
    owners["managedFields"][0]["fieldsV1"]["f:spec"]["f:template"]["f:spec"]["f:nodeSelector"] = {}
    shop.has(stored(PINNED, owners), saved=saved)

    assert shop.rules(db(nodeSelector=selector)) == COMPLETES


def test_workload_newer_than_the_snapshot_is_checked_on_top_of_the_base(shop):
    shop.has(saved=True)
    old, new = (workload("Deployment", "web", 1, "3", image=f"app:{n}") for n in (1, 2))

    assert shop.rules(old, base=old) == []
    assert shop.rules(new, base=old) == ["rollout-deadlock"]
    assert shop.rules(db(workload_spec={"serviceName": "new"}), base=db()) == ["immutable-field"]


def test_quota_in_the_same_release_is_considered(shop):
    metadata = {"name": "cpu", "namespace": "prod", **HELM}
    quota = document("v1", "ResourceQuota", metadata, spec={"hard": {"requests.cpu": "1"}})
    shop.has(stored(db("1"), HELM), quota)

    assert shop.rules(db("2")) == ["not-checked"]
    assert shop.rules(db("2"), base=db("1") + quota) == COMPLETES
