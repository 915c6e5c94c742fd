"""A fix names the place where it lasts, and has no command that something would revert."""

import json
from pathlib import Path

import pytest

from tests.advice.managed import (
    ARGO,
    HELM,
    fixes_of,
    lower_request,
    owned_by,
    why,
    write_cluster,
)
from tests.lines import fix_sentences
from tests.questions import QUESTIONS, ask
from tests.replay.simulate import clusters, drains
from tests.screens import Screen

FLUX = "kustomize.toolkit.fluxcd.io"


def under(fix: dict, label: str) -> str:
    return " ".join(row["text"] for row in fix["rows"] if row["label"] == label)


DELIVERED = {
    "nothing": ({"labels": {"app.kubernetes.io/managed-by": "Helm"}}, "", True),
    "Helm": ({"annotations": HELM}, "Helm release acme", True),
    "Argo CD 2": (
        {"labels": {"argocd.argoproj.io/instance": "acme"}},
        "Argo CD application acme",
        False,
    ),
    "Flux's Helm": (
        {"annotations": HELM, "labels": {"helm.toolkit.fluxcd.io/name": "acme"}},
        "Flux HelmRelease acme",
        False,
    ),
    "Flux": (
        {"labels": {f"{FLUX}/name": "acme", f"{FLUX}/namespace": "gitops"}},
        "Flux Kustomization gitops/acme",
        False,
    ),
    "Flux, turned off": (
        {"labels": {f"{FLUX}/name": "acme"}, "annotations": {f"{FLUX}/reconcile": "disabled"}},
        "",
        True,
    ),
    "Argo CD": (
        {"annotations": {ARGO: "acme:apps/StatefulSet:shop/db"}},
        "Argo CD application acme",
        False,
    ),
    "a copied tracking id": ({"annotations": {ARGO: "acme:apps/Deployment:shop/db"}}, "", True),
    "add-on manager": (
        {"labels": {"addonmanager.kubernetes.io/mode": "Reconcile"}},
        "the add-on manager",
        False,
    ),
}
BY_MANAGER = {
    manager: (
        {
            "labels": {"app.kubernetes.io/instance": "acme"},
            "managedFields": [{"manager": manager, "fieldsV1": {"f:spec": {"f:template": {}}}}],
        },
        name,
        manager == "eks",
    )
    for manager, name in (
        ("argocd-controller", "Argo CD application acme"),
        ("eks", "its EKS add-on"),
    )
}


@pytest.mark.parametrize("case", DELIVERED | BY_MANAGER)
def test_fix_names_the_deploy_tool_also_in_a_snapshot(case: str, tmp_path: Path) -> None:
    marks, name, has_command = (DELIVERED | BY_MANAGER)[case]
    path, saved = write_cluster(tmp_path, marks), str(tmp_path / "saved.json")
    assert ask("snapshot", saved, "-f", path).code == 0

    for fix in map(lower_request, (path, saved)):
        assert (fix["steps"][0]["deployedBy"], bool(fix["steps"][0]["command"])) == (
            name,
            has_command,
        )
        assert name in under(fix, "In git")
        assert fix["diffs"][0]["lines"] == ['- cpu: "5"', '+ cpu: "4"']


@pytest.mark.parametrize("case", DELIVERED)
def test_redaction_keeps_the_marks_and_replaces_their_names(case: str, tmp_path: Path) -> None:
    marks, name, has_command = DELIVERED[case]
    saved = tmp_path / "saved.json"
    assert ask("snapshot", str(saved), "-f", write_cluster(tmp_path, marks), "--redact").code == 0

    step = lower_request(str(saved))["steps"][0]
    assert [word for word in ("acme", "gitops", "shop") if word in saved.read_text()] == []
    assert (step["deployedBy"].split()[:-1], bool(step["command"])) == (
        name.split()[:-1],
        has_command,
    )


def test_each_fix_of_the_workload_names_the_deploy_tool_once(tmp_path: Path) -> None:
    fixes = Screen.of(why(write_cluster(tmp_path, {"annotations": HELM})).out).fixes

    places = [fix.rows["In git"] for fix in fixes if "In git" in fix.rows]
    assert [place.count("Helm release acme") for place in places] == [1, 1]


@pytest.mark.parametrize(
    ("workload", "pod", "names"),
    [
        (
            owned_by("monitoring.coreos.com/v1", "Prometheus", "main"),
            None,
            ("Prometheus main", "spec.resources"),
        ),
        (
            owned_by("example.com/v1", "Cluster", "main", controller=False),
            None,
            ("Cluster main", "may undo", "StatefulSet"),
        ),
        (
            {},
            {"labels": {"app": "db", "application": "spilo", "cluster-name": "main"}},
            ("postgresql main", "spec.resources", "may undo", "StatefulSet"),
        ),
        (
            None,
            {
                "labels": {"strimzi.io/pool-name": "brokers"},
                **owned_by("core.strimzi.io/v1", "StrimziPodSet", "bus-brokers"),
            },
            ("KafkaNodePool brokers", "spec.resources"),
        ),
    ],
)
def test_fix_names_the_top_owner_and_its_field(workload, pod, names, tmp_path: Path) -> None:
    path = write_cluster(tmp_path, workload, pod)
    fix = lower_request(path)

    assert [name for name in names if name not in under(fix, "In git")] == []
    assert ("source code" in under(fix, "Unsure")) == ("KafkaNodePool brokers" in names)
    assert (fix["steps"][0]["command"], fix["diffs"]) == ("", [])
    number = str(fixes_of(path).index(fix) + 1)
    refusal = why(path, "--fix", number, "-o", "yaml")
    assert "kschedx has no exact patch" in refusal.err


def test_corrected_value_names_the_deploy_tool(tmp_path: Path) -> None:
    path = Path(write_cluster(tmp_path, {"annotations": HELM}))
    misspelt = '"schedulerName": "default-sheduler", "nodeSelector"'
    path.write_text(path.read_text().replace('"nodeSelector"', misspelt))

    fix = fixes_of(str(path))[0]

    assert fix["steps"][0]["deployedBy"] == "Helm release acme"
    assert "Helm release acme" in under(fix, "In git")


def test_owner_with_an_ordinary_pod_spec_gets_a_diff(tmp_path: Path) -> None:
    path = write_cluster(tmp_path, None, owned_by("apps.kruise.io/v1beta1", "StatefulSet", "db"))
    (diff,) = lower_request(path)["diffs"]

    assert diff["path"] == "spec.template.spec.containers[app].resources.requests"


def scaled_down(folder: Path, minimum: int, target: str = "kv-server", **metadata: dict) -> dict:
    """Return the fix that scales a StatefulSet from 3 to 1, with an autoscaler in its namespace."""
    reference = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": target}
    scaler = {
        "apiVersion": "autoscaling/v2",
        "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": "kv", "namespace": "dev", **metadata},
        "spec": {"scaleTargetRef": reference, "minReplicas": minimum, "maxReplicas": 5},
    }
    path = folder / "scaler.json"
    path.write_text(json.dumps(scaler))
    report = json.loads(
        ask(*QUESTIONS["reports/anti-affinity-on-minikube"], "-f", str(path), "-o", "json").out
    )
    fixes = report["explanations"][0]["fixes"]["items"]
    return next(fix for fix in fixes if fix["remedyKind"] == "fewer-replicas")


@pytest.mark.parametrize(
    ("minimum", "labels", "fields"),
    [
        (1, {}, ("HorizontalPodAutoscaler kv", "maxReplicas")),
        (3, {}, ("HorizontalPodAutoscaler kv", "minReplicas", "maxReplicas")),
        (1, {"scaledobject.keda.sh/name": "queue"}, ("ScaledObject queue", "maxReplicaCount")),
    ],
)
def test_fewer_replicas_are_set_in_the_autoscaler(
    minimum: int, labels: dict, fields: tuple[str, ...], tmp_path: Path
) -> None:
    fix = scaled_down(tmp_path, minimum, labels=labels)

    place, *diff = next(row["lines"] for row in fix["rows"] if row["lines"])
    assert place.startswith(fields[0])
    assert [line for line in diff if line[0] == "+"] == [f"+ {field}: 1" for field in fields[1:]]
    (step,) = fix["steps"]
    assert step["code"] == "reduce-replicas"
    assert all(f'"{field}":1' in step["command"] for field in fields[1:])
    assert fix["diffs"] == []


def test_autoscaler_of_another_workload_leaves_the_command(tmp_path: Path) -> None:
    assert scaled_down(tmp_path, 1, "other")["steps"][0]["command"].startswith("kubectl scale")


def test_autoscaler_is_changed_in_its_release(tmp_path: Path) -> None:
    place = under(scaled_down(tmp_path, 1, annotations=HELM), "In git")

    assert "Helm release shop/acme" in place
    assert "HorizontalPodAutoscaler kv" in place


@pytest.mark.parametrize(("labels", "has_diff"), [({}, False), ({f"{FLUX}/name": "apps"}, True)])
def test_scaling_without_a_command_shows_its_diff(labels: dict, has_diff: bool) -> None:
    web = clusters.deployment("web", "1", "n1")
    web[0]["metadata"]["labels"] = labels
    guard = clusters.budget("web", "web", minAvailable=1)

    got = drains.answer([drains.pool("aa"), web, guard], "simulate-upgrade --nodes pool=a")

    assert ("kubectl scale" in got.text) != has_diff
    assert ("Deployment default/web, spec: - replicas: 1 + replicas: 2" in got.text) == has_diff


def write_local_volume(folder: Path, metadata: dict) -> str:
    """Write a cluster in which the only free volume for a StatefulSet's claim is on a full node."""

    def item(kind: str, name: str, version: str = "v1", **fields: object) -> dict:
        return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}

    local, size = (
        {"accessModes": ["ReadWriteOnce"], "storageClassName": "local"},
        {"storage": "1Gi"},
    )
    claim = local | {"resources": {"requests": size}}
    on_a = {
        "matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["a"]}]
    }
    volume = local | {"capacity": size, "nodeAffinity": {"required": {"nodeSelectorTerms": [on_a]}}}
    templates = {"volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}]}
    owner, waiting = clusters.stateful_set("db", "3", "", workload_spec=templates)
    owner["metadata"] |= metadata
    waiting["spec"]["volumes"] = [
        {"name": "data", "persistentVolumeClaim": {"claimName": "data-db-0"}}
    ]
    late = {"version": "storage.k8s.io/v1", "volumeBindingMode": "WaitForFirstConsumer"}
    items = [
        *(clusters.node("a"), clusters.node("b"), clusters.pod("holder", "3", on="a")),
        *(owner, waiting),
        item("PersistentVolumeClaim", "data-db-0", spec=claim, status={"phase": "Pending"}),
        item("PersistentVolume", "disk", spec=volume, status={"phase": "Available"}),
        item("StorageClass", "local", provisioner="kubernetes.io/no-provisioner", **late),
        item("StorageClass", "gp3", provisioner="ebs.csi.aws.com", **late),
    ]
    path = folder / "cluster.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return str(path)


@pytest.mark.parametrize(
    ("metadata", "place", "has_command"),
    [
        ({"annotations": HELM}, "Helm release shop/acme", True),
        ({"labels": {f"{FLUX}/name": "apps"}}, "Flux Kustomization apps", False),
    ],
)
def test_other_class_for_a_claim_template_says_what_it_recreates_and_where_it_lasts(
    metadata: dict, place: str, has_command: bool, tmp_path: Path
) -> None:
    path = write_local_volume(tmp_path, metadata)

    report = json.loads(
        ask("why", "sts/db", "-f", path, "--complete", "--all-fixes", "-o", "json").out
    )

    fixes = report["explanations"][0]["fixes"]["items"]
    fix = next(each for each in fixes if "StorageClass gp3" in fix_sentences(each)[0])
    assert place in under(fix, "In git")
    assert ("recreates the StatefulSet" in under(fix, "Note")) == has_command
    assert ("kubectl replace" in fix["steps"][0]["command"]) == has_command


def test_overview_says_that_the_node_with_the_free_volume_is_full(tmp_path: Path) -> None:
    report = json.loads(
        ask("why", "-f", write_local_volume(tmp_path, {}), "--complete", "-o", "json").out
    )

    assert (
        report["overview"][0]["message"]
        == "the nodes with a free volume of class local are too full"
    )
