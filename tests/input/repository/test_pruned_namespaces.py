"""A namespace that Flux, Argo CD or Helm deletes is unsafe, and one that they leave is not."""

import pytest

from tests.input.repository.trees import (
    URL,
    application,
    as_yaml,
    commit,
    deployment,
    flux_kustomization,
    needs_programs,
    write,
)
from tests.questions import ask
from tests.screens import flat

pytestmark = needs_programs
JOBS = "---\n" + as_yaml({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "jobs"}})
MANAGED = {
    "syncOptions": ["CreateNamespace=true"],
    "managedNamespaceMetadata": {"labels": {"a": "b"}},
}


def flux(manifest="", *, prune=True):
    root = flux_kustomization("a", "apps", prune=prune)
    return {"prod/a.yaml": root, "apps/a.yaml": deployment() + manifest}


def argo(manifest="", **policy):
    source, policy = {"repoURL": URL, "path": "apps"}, policy | {"automated": {"prune": True}}
    root = application("a", source=source, syncPolicy=policy)
    return {"prod/a.yaml": root, "apps/a.yaml": deployment() + manifest}


CASES = {
    "Flux prunes it": (flux(JOBS), flux(), True),
    "Flux does not prune": (flux(JOBS, prune=False), flux(prune=False), False),
    "it moves to another part": (flux(JOBS), flux() | {"prod/b.yaml": JOBS}, False),
    "Argo CD prunes it": (argo(JOBS), argo(), True),
    "Argo CD has only created it": (argo(**MANAGED), argo(), False),
}


@pytest.mark.parametrize(("before", "after", "goes"), CASES.values(), ids=CASES)
def test_only_a_namespace_that_is_pruned_is_unsafe(before, after, goes):
    commit(before)
    write(after)

    said = ask("check", ".", "--base-ref=HEAD", "--no-cluster", "--fail-on=unsafe")

    assert (said[0], "would be deleted" in flat(said.out)) == (int(goes), goes), said


@pytest.mark.parametrize(
    ("command", "fix"),
    [
        ("upgrade a ./app --set drop=true", "Keep Namespace jobs in the manifests"),
        ("uninstall a", "annotates Namespace jobs with helm.sh/resource-policy=keep"),
    ],
)
def test_a_namespace_that_helm_deletes_is_unsafe(command, fix):
    marks = {"meta.helm.sh/release-name": "a", "meta.helm.sh/release-namespace": "default"}
    labels = {"app.kubernetes.io/managed-by": "Helm"}
    metadata = {"name": "jobs", "labels": labels, "annotations": marks}
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n1"}}
    stored = {"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}
    account = {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "a"}}
    files = {
        "app/Chart.yaml": "{apiVersion: v2, name: app, version: 1.0.0}",
        "app/templates/a.yaml": "{{ if not .Values.drop }}\n" + JOBS + "{{ end }}",
        "app/templates/b.yaml": as_yaml(account),
        "cluster.yaml": as_yaml(node, stored) + JOBS.replace("jobs", "default"),
    }
    write(files)

    out = flat(ask("try", "-f", "cluster.yaml", "--complete", f"helm {command}").out)

    assert out.startswith("Unsafe: Namespace jobs would be deleted")
    assert fix in out
