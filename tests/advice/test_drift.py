"""A fix has a patch only if the GitOps application that deploys the object would keep it."""

import json
from pathlib import Path

import pytest

from kschedx.input.live.read import read_cluster
from kschedx.model.api.other_object import OtherObject
from tests.advice.managed import ARGO, HELM, lower_request, write_cluster
from tests.input.live.listing_server import ListingServer
from tests.questions import ask
from tests.replay.simulate.clusters import stateful_set

MARKS = {
    "Application": {"annotations": {ARGO: "acme:apps/StatefulSet:shop/db"}},
    "HelmRelease": {"annotations": HELM, "labels": {"helm.toolkit.fluxcd.io/name": "acme"}},
}
VERSIONS = {"Application": "argoproj.io/v1alpha1", "HelmRelease": "helm.toolkit.fluxcd.io/v2"}
HEALS = {"syncPolicy": {"automated": {"selfHeal": True}}}
CORRECTS = {"driftDetection": {"mode": "enabled"}}


def application(kind, spec):
    metadata = {"name": "acme", "namespace": "shop"}
    spec = {**spec, "values": {"password": "hunter2"}}
    return {"apiVersion": VERSIONS[kind], "kind": kind, "metadata": metadata, "spec": spec}


def cluster_with(folder, kind, *more):
    path = Path(write_cluster(folder, MARKS[kind]))
    document = json.loads(path.read_text())
    path.write_text(json.dumps(document | {"items": [*document["items"], *more]}))
    return str(path)


@pytest.mark.parametrize(
    ("kind", "spec", "has_patch"),
    [
        ("Application", HEALS, False),
        ("Application", {"syncPolicy": {"automated": {}}}, True),
        ("Application", {"syncPolicy": {"automated": {"selfHeal": True, "enabled": False}}}, True),
        ("Application", {}, True),
        ("Application", {**HEALS, "ignoreDifferences": [{"kind": "StatefulSet"}]}, False),
        ("Application", {"syncPolicy": "malformed"}, False),
        ("HelmRelease", CORRECTS, False),
        ("HelmRelease", {**CORRECTS, "suspend": True}, True),
        ("HelmRelease", {"driftDetection": {"mode": "warn"}}, True),
        ("HelmRelease", {}, True),
    ],
)
def test_application_decides_on_the_patch_also_in_a_snapshot(kind, spec, has_patch, tmp_path):
    path, saved = cluster_with(tmp_path, kind, application(kind, spec)), tmp_path / "saved.json"
    assert ask("snapshot", str(saved), "-f", path).code == 0

    commands = [lower_request(each)["steps"][0]["command"] for each in (path, str(saved))]

    assert [*map(bool, commands)] == [has_patch, has_patch]
    assert "hunter2" not in saved.read_text()


@pytest.mark.parametrize(("node", "has_patch"), [("hdd", False), ("", True)])
def test_patch_is_offered_while_the_controller_is_down(node, has_patch, tmp_path):
    controller = stateful_set("argocd-application-controller", "1", node)
    path = cluster_with(tmp_path, "Application", application("Application", HEALS), *controller)

    report = json.loads(ask("why", "shop/db-0", "-f", path, "--complete", "-o", "json").out)

    steps = (step for fix in report["explanations"][0]["fixes"]["items"] for step in fix["steps"])
    assert any("statefulset/db" in step["command"] for step in steps) == has_patch


@pytest.mark.parametrize(("forbidden", "read"), [((), [True]), (("applications",), [])])
def test_right_to_list_applications_is_optional(forbidden, read):
    server = ListingServer([application("Application", HEALS)], forbidden)

    snapshot = read_cluster(server, with_operators=False)

    assert [other.undoes_patches for other in snapshot.all(OtherObject).values()] == read
