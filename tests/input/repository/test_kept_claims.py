"""Which annotation keeps a claim depends on the tool that deploys it."""

from pathlib import Path

import pytest

from tests.input.repository.trees import (
    URL,
    application,
    chart,
    check,
    claim,
    commit,
    deployment,
    flux_kustomization,
    helm_release,
    needs_programs,
    report,
    write,
)

pytestmark = needs_programs
OPTIONS = "argocd.argoproj.io/sync-options"
OF_HELM, OF_ARGO_CD = "helm.sh/resource-policy=keep", f"{OPTIONS}=Prune=false"


def argo_cd(*options, prune=True):
    policy = {"automated": {"prune": prune}, "syncOptions": list(options)}
    return application("web", source={"repoURL": URL, "path": "charts/app"}, syncPolicy=policy)


@pytest.mark.parametrize(
    ("declaration", "annotation", "advice"),
    [
        (argo_cd(), "", OF_ARGO_CD),
        (argo_cd(), OF_HELM, OF_ARGO_CD),
        (argo_cd(), f"{OPTIONS}=PruneLast=true", OF_ARGO_CD),
        (argo_cd("PruneLast=true"), "", OF_ARGO_CD),
        (argo_cd(), OF_ARGO_CD, None),
        (argo_cd("Prune=false"), f"{OPTIONS}=Prune=true", OF_ARGO_CD),
        (helm_release("web"), OF_ARGO_CD, OF_HELM),
        (helm_release("web"), OF_HELM, None),
    ],
)
def test_only_the_annotation_of_its_tool_keeps_a_claim(declaration, annotation, advice):
    files = chart("charts/app", **{"templates/claim.yaml": claim(annotation)})
    commit(files | {"apps/web.yaml": declaration})
    Path("charts/app/templates/claim.yaml").unlink()

    text = " ".join(check(".", "--no-cluster", "--base-ref=HEAD").out.split())

    assert f"annotate it with {advice}" in text if advice else text.count("would be deleted") == 0


@pytest.mark.parametrize(
    ("old", "new", "annotation", "verdict"),
    [
        (argo_cd("Prune=false"), argo_cd(), "", "unsafe"),
        (argo_cd("Prune=confirm"), argo_cd(), "", "unsafe"),
        (argo_cd(prune=False), argo_cd(), "", "unsafe"),
        (argo_cd("Prune=false"), argo_cd("Prune=false"), "", "not-checked"),
        (argo_cd(), argo_cd("Prune=confirm"), "", "not-checked"),
        (argo_cd("Prune=false"), argo_cd("Prune=false"), OF_ARGO_CD, "ok"),
        (argo_cd("Prune=false"), argo_cd(), OF_ARGO_CD, "ok"),
        (argo_cd("Prune=false", prune=False), argo_cd(prune=False), "", "ok"),
    ],
)
def test_argo_cd_prunes_with_the_options_of_the_new_application(old, new, annotation, verdict):
    files = chart("charts/app", **{"templates/claim.yaml": claim(annotation)})
    commit(files | {"apps/web.yaml": old})
    Path("charts/app/templates/claim.yaml").unlink()
    write({"apps/web.yaml": new})

    found = report(".", "--no-cluster", "--base-ref=HEAD")

    assert found["assessment"]["verdict"] == verdict
    assert ("on an Application only since 3.4" in str(found)) == (verdict == "not-checked")


OF_FLUX = "kustomize.toolkit.fluxcd.io/"


@pytest.mark.parametrize(
    ("prune", "annotation", "is_deleted"),
    [
        (True, "", True),
        (True, OF_HELM, True),
        (True, OF_ARGO_CD, True),
        (True, f"{OF_FLUX}ssa=IfNotPresent", True),
        (True, f"{OF_FLUX}prune=disabled", False),
        (True, f"{OF_FLUX}prune=Disabled", False),
        (True, f"{OF_FLUX}reconcile=disabled", False),
        (True, f"{OF_FLUX}ssa=Ignore", False),
        (False, "", False),
    ],
)
def test_what_a_kustomization_of_flux_deletes(prune, annotation, is_deleted):
    declaration = flux_kustomization("web", "web", prune=prune)
    commit(
        {"prod/a.yaml": declaration, "web/a.yaml": deployment(), "web/b.yaml": claim(annotation)}
    )
    Path("web/b.yaml").unlink()

    text = " ".join(check("prod", "--no-cluster", "--base-ref=HEAD").out.split())

    assert (f"annotate it with {OF_FLUX}prune=disabled" in text) == is_deleted
    assert ("would be deleted" in text) == is_deleted


def of_flux(**spec):
    return flux_kustomization("web", "web", **spec)


OF_FOLDER = application("web", source={"repoURL": URL, "path": "web"})


@pytest.mark.parametrize(
    ("declaration", "annotation", "new_class", "rules"),
    [
        (of_flux(force=True), "", "fast", ["claim-recreated"]),
        (of_flux(), f"{OF_FLUX}force=enabled", "fast", ["claim-recreated"]),
        (of_flux(force=True), "", "slow", []),
        (of_flux(), "", "fast", ["immutable-field"]),
        (of_flux(), f"{OPTIONS}=Force=true", "fast", ["immutable-field"]),
        (OF_FOLDER, f"{OPTIONS}=Force=true,Replace=true", "slow", ["claim-recreated"]),
    ],
)
def test_a_forced_change_of_a_claim_loses_its_data(declaration, annotation, new_class, rules):
    commit({"prod/a.yaml": declaration, "web/a.yaml": claim(storageClassName="slow")})
    write({"web/a.yaml": claim(annotation, storageClassName=new_class)})

    found = report("prod", "--no-cluster", "--base-ref=HEAD")["findings"]

    assert [(each["rule"], each["severity"]) for each in found] == [(r, "error") for r in rules]


@pytest.mark.parametrize(
    ("annotation", "is_deleted"),
    [("", True), (OF_ARGO_CD, True), (f"{OPTIONS}=Delete=false", False), (OF_HELM, False)],
)
def test_other_annotations_keep_the_claim_of_a_deleted_application(annotation, is_deleted):
    other = {"prod/b.yaml": flux_kustomization("b", "b"), "b/a.yaml": deployment()}
    commit(other | {"prod/a.yaml": OF_FOLDER, "web/a.yaml": claim(annotation)})
    Path("prod/a.yaml").unlink()

    text = " ".join(check("prod", "--no-cluster", "--base-ref=HEAD", "--prune").out.split())

    assert (f"annotate it with {OPTIONS}=Delete=false" in text) == is_deleted
    assert ("would be deleted" in text) == is_deleted


def test_without_a_known_tool_each_annotation_is_listed():
    write({"new.yaml": deployment(), "old.yaml": f"{deployment()}---\n{claim()}"})

    text = check("new.yaml", "--base=old.yaml", "--no-cluster", "--prune").out

    assert f"for Helm: {OF_HELM}" in text
    assert f"for Argo CD: {OF_ARGO_CD}" in text
    assert "for Flux: kustomize.toolkit.fluxcd.io/prune=disabled" in text


def test_the_force_of_a_kustomization_does_not_stay_on_its_claim():
    commit({"prod/a.yaml": of_flux(force=True), "web/a.yaml": claim(storageClassName="slow")})
    write({"prod/a.yaml": of_flux(), "web/a.yaml": claim(storageClassName="fast")})

    found = report("prod", "--no-cluster", "--base-ref=HEAD")["findings"]

    assert [each["rule"] for each in found] == ["immutable-field"]
