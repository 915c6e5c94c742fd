"""What Argo CD and Flux delete if an Application or a Kustomization is removed or renamed."""

from pathlib import Path

import pytest

from tests.input.repository.trees import (
    FINE,
    URL,
    application,
    application_set,
    check,
    claim,
    commit,
    flux_kustomization,
    needs_programs,
    report,
    resource,
    write,
)

pytestmark = needs_programs
CHANGE = (".", "--no-cluster", "--base-ref=HEAD")
CLAIM = {"db/claim.yaml": claim()}
SETTINGS = resource("v1", "ConfigMap", "settings", "prod")
PRESERVES = {"preserveResourcesOnDeletion": True}


def verdict(*options):
    return report(*CHANGE, *options)["assessment"]["verdict"]


def text(*options):
    return " ".join(check(*CHANGE, *options).out.split())


def set_of(*names, **policy):
    generator = {"list": {"elements": [{"name": name} for name in names]}}
    return {"argo/set.yaml": application_set([generator], {"path": "db"}, syncPolicy=policy)}


@pytest.mark.parametrize(
    ("policy", "manifest", "if_renamed", "if_dropped"),
    [
        ({}, claim(), "unsafe", "unsafe"),
        ({"applicationsSync": "create-delete"}, claim(), "unsafe", "unsafe"),
        ({}, claim("argocd.argoproj.io/sync-options=Prune=false"), "unsafe", "unsafe"),
        ({}, claim("argocd.argoproj.io/sync-options=Delete=false"), "ok", "ok"),
        ({}, SETTINGS, "ok", "ok"),
        (PRESERVES, claim(), "ok", "ok"),
        ({"applicationsSync": "create-update"}, claim(), "ok", "ok"),
    ],
)
def test_a_set_deletes_the_application_that_it_drops(policy, manifest, if_renamed, if_dropped):
    commit(set_of("shop", **policy) | {"db/all.yaml": manifest})

    write(set_of("store", **policy))
    assert verdict() == if_renamed
    write(set_of(**policy))
    assert [verdict(), verdict("--prune")] == [if_dropped, if_dropped]


def test_the_loss_is_a_race_if_the_new_application_syncs_by_itself():
    def automated(name):
        written = set_of(name)["argo/set.yaml"]
        policy = "      syncPolicy: {automated: {}}\n      project:"
        return {"argo/set.yaml": written.replace("      project:", policy)}

    commit(automated("shop") | CLAIM)

    write(automated("store"))
    assert verdict() == "not-checked"
    write(set_of("store"))
    assert "would be deleted and created anew: Argo CD deletes it with its old" in text()


def test_preserving_resources_in_the_same_change_is_too_late():
    commit(set_of("shop") | CLAIM)
    write(set_of("store", **PRESERVES))

    assert "may delete PersistentVolumeClaim prod/data before Application argocd/store" in text()


@pytest.mark.parametrize(("policy", "is_lost"), [({}, True), (PRESERVES, False)])
def test_a_deleted_set_takes_its_claim_along(policy, is_lost):
    commit(set_of("shop", **policy) | CLAIM)
    Path("argo/set.yaml").unlink()

    assert verdict("--prune") == ("unsafe" if is_lost else "ok")
    assert ("prod/data would be deleted" in text()) == is_lost


def test_a_deleted_set_that_cannot_be_expanded_is_a_doubt():
    commit({"argo/set.yaml": application_set([{"clusters": {}}], {"path": "db"})} | CLAIM)
    Path("argo/set.yaml").unlink()

    assert "Argo CD may delete its objects, which are not known" in text("--prune")


def child(name, finalizer):
    written = application(name, source={"repoURL": URL, "path": "db"}, syncPolicy={"automated": {}})
    finalizers = f"  finalizers: [{finalizer}]\n  namespace: argocd\n"
    return {"apps/db.yaml": written.replace("  namespace: argocd\n", finalizers)}


@pytest.mark.parametrize(
    ("finalizer", "prune", "if_renamed", "if_removed"),
    [
        ("resources-finalizer.argocd.argoproj.io", True, "not-checked", "unsafe"),
        ("resources-finalizer.argocd.argoproj.io/background", True, "not-checked", "unsafe"),
        ("resources-finalizer.argocd.argoproj.io", False, "ok", "ok"),
        ("", True, "ok", "ok"),
    ],
)
def test_a_pruned_application_needs_the_finalizer(finalizer, prune, if_renamed, if_removed):
    source = {"repoURL": URL, "path": "apps"}
    parent = application("root", source=source, syncPolicy={"automated": {"prune": prune}})
    files = {"argo/root.yaml": parent, "apps/settings.yaml": SETTINGS}
    commit(files | child("shop", finalizer) | CLAIM)

    write(child("store", finalizer))
    assert verdict() == if_renamed
    Path("apps/db.yaml").unlink()
    assert verdict() == if_removed


@pytest.mark.parametrize(
    ("spec", "manifest", "expected"),
    [
        ({"prune": True}, claim(), "not-checked"),
        ({"prune": True}, claim("kustomize.toolkit.fluxcd.io/prune=disabled"), "ok"),
        ({"prune": True}, SETTINGS, "ok"),
        ({"prune": True, "deletionPolicy": "Orphan"}, claim(), "ok"),
        ({"prune": False}, claim(), "ok"),
    ],
)
def test_a_renamed_kustomization_may_prune_before_the_new_one_adopts(spec, manifest, expected):
    parent = {"flux/root.yaml": flux_kustomization("root", "apps", prune=True)}
    commit(parent | {"apps/a.yaml": flux_kustomization("a", "db", **spec), "db/a.yaml": manifest})
    write({"apps/a.yaml": flux_kustomization("b", "db", **spec)})

    assert verdict() == expected


@pytest.mark.parametrize(("waits", "expected"), [([], "not-checked"), ([{"name": "b"}], "ok")])
def test_a_claim_that_moves_is_safe_if_its_old_kustomization_waits(waits, expected):
    both = flux_kustomization("a", "db", prune=True, dependsOn=waits)
    both += flux_kustomization("b", "plain")
    commit({"flux/all.yaml": both, "db/settings.yaml": SETTINGS} | CLAIM | FINE)
    Path("db/claim.yaml").rename("plain/claim.yaml")

    assert verdict() == expected


def test_a_deleted_file_is_not_to_be_listed():
    commit({"old/main.jsonnet": "{}"} | FINE)
    Path("old/main.jsonnet").unlink()

    assert "it was deleted" in text()
    assert "list it" not in text()
