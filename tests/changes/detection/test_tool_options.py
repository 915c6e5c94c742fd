"""Each tool's options are read as that tool reads them, from a dump and from a saved snapshot."""

import pytest

from kschedx.cli.main import run
from kschedx.input.files.load import read_files
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.cluster.workloads.managed_by import managed_by
from kschedx.replay.apiserver.objects.documents import metadata_of
from kschedx.replay.apiserver.objects.version import Version
from kschedx.replay.apiserver.write import Stored
from tests.changes.detection.manifests import deployment, manifest, messages, running, saved
from tests.changes.detection.recordings import merged, report_of, risks_of, tried

POLICY, SYNC = "helm.sh/resource-policy", "argocd.argoproj.io/sync-options"
OF_FLUX = "kustomize.toolkit.fluxcd.io"
HELM = {"meta.helm.sh/release-name": "db", "meta.helm.sh/release-namespace": "prod"}
ARGO_CD = {"argocd.argoproj.io/tracking-id": "db:/PersistentVolumeClaim:prod/data"}
FLUX = {f"{OF_FLUX}/name": "db"}
AUTO, NAMES = "reloader.stakater.com/auto", "configmap.reloader.stakater.com/reload"
EXCLUDED = "configmaps.exclude.reloader.stakater.com/reload"


@pytest.fixture(params=["dump", "snapshot"])
def cluster_of(request, tmp_path):
    def options(*items):
        dump, file = running(tmp_path, *items), str(tmp_path / "snapshot.json")
        if request.param == "dump":
            return dump
        assert run(["snapshot", file, *dump]) == 0
        return "-f", file

    return options


def claim(annotations, labels=(), mode="ReadWriteOnce"):
    spec = {"accessModes": [mode], "volumeName": "v", "resources": {"requests": {"storage": "1Gi"}}}
    metadata = {"annotations": annotations, "labels": dict(labels)}
    return manifest("v1", "PersistentVolumeClaim", "data", metadata=metadata, spec=spec)


def rules(*arguments):
    return [
        each["rule"]
        for each in report_of("check", "--no-config", "--allow-empty", *arguments)["findings"]
    ]


@pytest.mark.parametrize(
    ("live", "is_kept"),
    [
        (claim(HELM | {POLICY: "keep"}), True),
        (claim(HELM | {POLICY: "Keep"}), False),
        (claim(HELM | {POLICY: "keep,other"}), False),
        (claim(HELM, {POLICY: "keep"}), False),
        (claim(ARGO_CD | {SYNC: "Validate=false, Prune=false"}), True),
        (claim(ARGO_CD | {SYNC: "Prune=False"}), False),
        (claim(ARGO_CD), False),
        (claim(FLUX, {f"{OF_FLUX}/prune": "Disabled"}), True),
        (claim(FLUX | {f"{OF_FLUX}/prune": " disabled"}), False),
    ],
)
def test_only_the_live_claim_says_whether_it_is_pruned(live, is_kept, cluster_of, tmp_path):
    last = claim({POLICY: "keep", SYNC: "Prune=false"})
    base, new = saved(tmp_path, deployment(), last, name="old.json"), saved(tmp_path, deployment())

    found = rules(new, "--base", base, "--prune", *cluster_of(deployment(), live))

    assert found == ([] if is_kept else ["claim-deleted"])


@pytest.mark.parametrize(
    ("live", "mode", "expected"),
    [
        (ARGO_CD | {SYNC: "Force=true,Replace=true"}, "ReadWriteOnce", ["claim-recreated"]),
        (ARGO_CD | {SYNC: "force=true,replace=true"}, "ReadWriteOnce", []),
        (FLUX | {f"{OF_FLUX}/force": "enabled"}, "ReadWriteMany", ["claim-recreated"]),
        (FLUX | {f"{OF_FLUX}/force": "enabled"}, "ReadWriteOnce", []),
    ],
)
def test_the_removal_of_a_force_option_is_forced(live, mode, expected, cluster_of, tmp_path):
    arguments = saved(tmp_path, claim({}, mode=mode)), *cluster_of(claim(live))
    base = saved(tmp_path, claim(live), name="old.json")

    assert rules(*arguments) == rules(*arguments, "--base", base) == expected


def test_a_change_of_an_option_reaches_the_later_commands():
    old, new = (metadata_of(claim(each)) for each in ({POLICY: "keep"}, {}))

    assert Stored(Version(old), Version(new)).has_relevant_change


@pytest.mark.parametrize("only", ["", "add"])
def test_a_patch_may_break_the_next_helm_upgrade(only, cluster_of):
    fields = {"f:spec": {"f:selector": {}, "f:template": {}}}
    entry = {"manager": "helm", "operation": "Apply", "fieldsV1": fields}
    item = merged(deployment(), ["metadata"], {"annotations": HELM, "managedFields": [entry]})
    cluster = read_files([cluster_of(item)[1]])

    source = managed_by(cluster.all(Deployment)["prod/new"], cluster, only=only)

    assert source is not None
    assert source.on_patch.endswith("may fail unless it has --force-conflicts")


@pytest.mark.parametrize(
    ("own", "of_template", "restarts"),
    [
        ({}, {AUTO: "true"}, True),
        ({}, {NAMES: "conf", EXCLUDED: "conf"}, True),
        ({AUTO: "false"}, {AUTO: "true"}, False),
        ({AUTO: "True", EXCLUDED: "c.*"}, {}, True),
        ({AUTO: "true", EXCLUDED: "a, conf"}, {}, False),
        ({NAMES: "(flags|co.+)"}, {}, True),
        ({NAMES: "con, ("}, {}, False),
    ],
)
def test_which_annotations_make_reloader_restart(own, of_template, restarts, cluster_of):
    item = deployment({"image": "reloader", "envFrom": [{"configMapRef": {"name": "conf"}}]})
    item = merged(item, ["spec", "strategy"], {"type": "Recreate"})
    item = merged(item, ["spec", "template", "metadata", "annotations"], of_template)
    cluster = cluster_of(merged(item, ["metadata", "annotations"], own))

    report = tried(cluster, """kubectl patch cm conf -n prod -p '{"data": {"a": "2"}}'""")

    assert ("outage prod/new" in risks_of(report)) == restarts


@pytest.mark.parametrize(
    ("command", "is_undone"),
    [
        ("rollout restart deploy/new", False),
        ("label deploy/new team=a", False),
        ("set resources deploy/new --requests=memory=1Mi", False),
        ("""patch deploy/new -p '{"spec": {"minReadySeconds": 1}}'""", False),
        (
            """patch deploy/new -p '{"spec": {"strategy": {"rollingUpdate": {"maxSurge": 2}}}}'""",
            False,
        ),
        ("set resources deploy/new --requests=cpu=20m", True),
        ("set env deploy/new A=2", True),
        ("scale deploy/new --replicas=2", True),
        ("delete deploy/new", True),
    ],
)
def test_the_add_on_manager_restores_only_what_it_applies(command, is_undone, cluster_of):
    item = deployment({"env": [{"name": "A", "value": "1"}]})
    item = merged(item, ["metadata", "labels"], {"addonmanager.kubernetes.io/mode": "Reconcile"})

    report = tried(cluster_of(item), f"kubectl -n prod {command}", "--no-fixes")

    assert bool(messages(report, "undone")) == is_undone
