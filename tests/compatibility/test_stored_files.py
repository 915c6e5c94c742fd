"""What earlier releases wrote opens, whole. Never write these fixtures again."""

import gzip
import json
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any

import msgspec
import pytest

from kschedx.cli.main import run
from kschedx.input.files.load import read_files
from kschedx.input.files.saved_annotations import facts_to_annotations
from kschedx.model.api.pod import _IMPLIED_BY_READY
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.ecosystem.tool_options import ARGO_CD_FORCE
from kschedx.model.snapshot.admission.object_options import ObjectOptions
from kschedx.model.snapshot.listed_objects import lists_to_save
from kschedx.model.snapshot.served_api import SAVED_KIND, encode_api
from tests.changes.detection.recordings import risks_of, tried

FOLDER = Path(__file__).parents[1] / "fixtures" / "compatibility"
SNAPSHOTS = {
    # the file: one with the same objects that needs no kschedx to be read, and its Pending pods
    "8fd73d1b/snapshot.json": ("8fd73d1b/snapshot.json", 4),
    "8fd73d1b/redacted.json.gz": ("8fd73d1b/redacted.json.gz", 5),
    "a57a7b30/plain.json": ("a57a7b30/plain.json", 5),
    "a57a7b30/tables.json": ("a57a7b30/plain.json", 5),
    "1954b455/field-owners.json": ("1954b455/field-owners.json", 0),
    "6cf3a475/events.json": ("6cf3a475/events.json", 1),
    "03b24bbf/operators.json": ("03b24bbf/operators.json", 1),
    "950e7bfb/nearby.json": ("950e7bfb/nearby.json", 1),
    "b16cf34a/services.json": ("b16cf34a/services.json", 1),
    "ad156051/preempted.json": ("ad156051/preempted.json", 1),
    "12502a2a/reports.json": ("12502a2a/reports.json", 1),
    "bfe5784a/kubelet-features.json": ("bfe5784a/kubelet-features.json", 1),
    "bd3462d4/admission.json": ("bd3462d4/admission.json", 0),
    "c5301bc5/autoscalers.json": ("c5301bc5/autoscalers.json", 1),
    "65fb9b38/applications.json": ("65fb9b38/applications.json", 1),
    "ccd56f27/webhooks.json": ("ccd56f27/webhooks.json", 1),
    "722e4963/requirements.json": ("722e4963/requirements.json", 0),
    "5989201b/starts.json": ("5989201b/starts.json", 0),
    "9be2eaeb/history.json": ("9be2eaeb/history.json", 0),
    "2425711b/services.json": ("2425711b/services.json", 0),
    "86e8c64c/scaling.json": ("86e8c64c/scaling.json", 1),
    "f8bf77e5/options.json": ("f8bf77e5/options.json", 0),
    "1f361cf8/use.json": ("1f361cf8/use.json", 1),
    "12b08a36/conditions.json": ("12b08a36/conditions.json", 1),
    "e9ed7ccc/scaler.json": ("e9ed7ccc/scaler.json", 1),
    "c8b82829/revisions.json": ("c8b82829/revisions.json", 1),
    "2d5d63e13/policies.json": ("2d5d63e13/policies.json", 0),
    "a376556bf/links.json": ("a376556bf/links.json", 0),
    "770f232b8/namespaces.json": ("770f232b8/namespaces.json", 0),
    "52a94e99f/references.json": ("52a94e99f/references.json", 1),
    "ae6eef0e6/configs.json": ("ae6eef0e6/configs.json", 0),
    "9799e8fd2/definitions.json": ("9799e8fd2/definitions.json", 0),
    "b55eb427b/references.json": ("b55eb427b/references.json", 0),
}


def values(value: Any, path: str) -> Iterator[tuple[str, Any]]:
    if isinstance(value, dict):
        for key, part in value.items():
            yield from values(part, f"{path}.{key}")
    elif isinstance(value, list):
        for index, part in enumerate(value):
            yield from values(part, f"{path}[{index}]")
    else:
        yield path, value


def content(items: Iterable[tuple[str, Any]]) -> set[tuple[str, Any]]:
    """Every value of these objects that is not empty, with its path."""
    return {
        (path, value)
        for kind, item in items
        for path, value in values(item, f"{kind} {item['metadata']['name']} ")
        if value and not path.endswith((" .apiVersion", " .kind"))
    }


def as_rules_read_it(item: Any) -> Any:
    """8fd73d1b also saved a driver's name for the node, and the steps of a pod that is Ready."""
    if item["kind"] == "CSINode":
        for driver in item["spec"]["drivers"]:
            del driver["nodeID"]
    conditions = item["status"].get("conditions", []) if item["kind"] == "Pod" else []
    if any((each["type"], each["status"]) == ("Ready", "True") for each in conditions):
        conditions[:] = [each for each in conditions if each["type"] not in _IMPLIED_BY_READY]
    return item


@pytest.mark.parametrize("name", SNAPSHOTS)
def test_old_snapshot_is_read_without_loss(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    plain, pending = SNAPSHOTS[name]
    text = (FOLDER / plain).read_bytes()
    items = json.loads(gzip.decompress(text) if plain.endswith(".gz") else text)["items"]
    snapshot = read_files([str(FOLDER / name)])
    opened = snapshot.objects
    served = [item for item in items if item["kind"] == SAVED_KIND]

    assert list(map(json.loads, encode_api(snapshot.api, lists_to_save(snapshot)))) == served
    written = content((i["kind"], as_rules_read_it(i)) for i in items if i not in served)
    read = content(
        (kind.__name__, json.loads(msgspec.json.encode(facts_to_annotations(item))))
        for kind, by_key in opened.items()
        for item in by_key.values()
    )
    assert sorted(written - read, key=str) == []
    assert run(["why", "-f", str(FOLDER / name), "-o", "json"]) == 0
    assert json.loads(capsys.readouterr().out)["podCount"] == pending


def test_field_owners_of_an_old_snapshot_are_read(monkeypatch: pytest.MonkeyPatch) -> None:
    """Only they show that the Deployment was applied server-side, which refuses its change."""
    monkeypatch.chdir(FOLDER / "1954b455")

    assert run(["check", "manifests.yaml", "-n", "shop", "-f", "field-owners.json"]) == 1


@pytest.mark.parametrize(
    ("options", "code", "accepted"),
    [
        (["--no-config"], 1, 0),
        (["--no-config", "--baseline", "baseline.json"], 0, 1),
        (["--config", "settings.yaml"], 0, 1),
    ],
)
def test_old_baseline_and_settings_are_read(
    options: list[str],
    code: int,
    accepted: int,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.chdir(FOLDER / "8fd73d1b")

    assert (
        run(["check", "../manifests.yaml", "-f", "snapshot.json", "-o", "json", *options]) == code
    )
    assert json.loads(capsys.readouterr().out)["accepted"] == accepted


@pytest.mark.parametrize(
    ("command", "risk"),
    [
        ("delete secret bank-login -n app", "no-restart app/ledger"),
        ("delete serviceaccount ledger -n app", "no-restart app/ledger"),
        ("label ns app pod-security.kubernetes.io/enforce=restricted", "no-restart app/ledger"),
        ("drain n4", "outage app/once"),  # without its podFailurePolicy, the Job would fail
    ],
)
def test_requirements_of_an_old_snapshot_are_read(command: str, risk: str) -> None:
    cluster = "-f", str(FOLDER / "722e4963" / "requirements.json"), "--no-fixes"

    assert risks_of(tried(cluster, f"kubectl {command}")) == {risk}


AS_ROOT = '{"spec":{"template":{"spec":{"securityContext":{"runAsUser":0}}}}}'


@pytest.mark.parametrize(
    ("command", "risk"),
    [
        (f"patch deploy web -n app -p '{AS_ROOT}'", "stuck app/web"),  # it has runAsNonRoot
        ("drain n4", "loss app/once"),  # its backoffLimitPerIndex is 0
    ],
)
def test_start_settings_of_an_old_snapshot_are_read(command: str, risk: str) -> None:
    cluster = "-f", str(FOLDER / "5989201b" / "starts.json"), "--no-fixes"

    assert risks_of(tried(cluster, f"kubectl {command}")) == {risk}


@pytest.mark.parametrize("is_older", [False, True])
def test_unchanged_failure_policy_of_a_job_is_not_refused(is_older: bool, tmp_path: Path) -> None:
    saved = json.loads((FOLDER / "722e4963" / "requirements.json").read_text())
    (job,) = (item for item in saved["items"] if item["kind"] == "Job")
    manifest, cluster = tmp_path / "job.json", tmp_path / "cluster.json"
    manifest.write_text(json.dumps(job | {"metadata": {"name": "once", "namespace": "app"}}))
    if is_older:
        del job["spec"]["podFailurePolicy"], job["spec"]["podReplacementPolicy"]
    cluster.write_text(json.dumps(saved))

    assert run(["check", str(manifest), "-f", str(cluster)]) == 0
    assert run(["try", "-f", str(cluster), f"kubectl apply -f {manifest}"]) == 0
    if is_older:  # only a base shows that the policy is new
        (base := tmp_path / "base.json").write_text(json.dumps(job))
        assert run(["check", str(manifest), "-f", str(cluster), "--base", str(base)]) == 1


def test_history_of_an_old_snapshot_is_read(capsys: pytest.CaptureFixture[str]) -> None:
    file = str(FOLDER / "9be2eaeb" / "history.json")

    assert run(["why", "deploy/shop/checkout", "-f", file, "--no-fixes", "-o", "json"]) == 0
    (change,) = json.loads(capsys.readouterr().out)["workload"]["changes"]
    assert (change["code"], change["manager"]) == ("limit-changed", "kubectl-patch")
    assert "set to 13, below the 80" in change["message"]


def test_stored_steps_of_scaling_count_only_since_the_workload_has_run(capsys) -> None:
    file = str(FOLDER / "86e8c64c" / "scaling.json")

    assert run(["why", "deploy/web", "-f", file, "--no-fixes"]) == 0
    assert "grew from 5 to 6 replicas" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("command", "found"),
    [
        (
            """patch svc new -p '{"spec": {"ports": [{"port": 80, "targetPort": "web"}]}}'""",
            "no-endpoints",
        ),
        ("""patch cm settings -p '{"data": {"a": "2"}}'""", "Reloader restarts"),
        ("set env deploy/new MODE=fast", "policy team may refuse"),
    ],
)
def test_ports_restarts_and_policies_of_an_old_snapshot_are_read(
    command: str, found: str, capsys: pytest.CaptureFixture[str]
) -> None:
    file = str(FOLDER / "2425711b" / "services.json")

    code = run(["try", "-f", file, "--no-fixes", "-o", "json", f"kubectl -n prod {command}"])

    assert code == (1 if found == "no-endpoints" else 0)
    assert found in capsys.readouterr().out


def test_options_of_an_old_snapshot_are_read() -> None:
    cluster = read_files([str(FOLDER / "f8bf77e5" / "options.json")])
    (claim,) = cluster.all(PersistentVolumeClaim).values()

    assert ObjectOptions(cluster, claim).has(ARGO_CD_FORCE)


def test_digests_of_an_old_snapshot_still_show_a_rollback(capsys) -> None:
    folder = FOLDER / "c8b82829"
    command = f"kubectl apply -f {folder / 'reverted.yaml'}"

    assert run(["try", "-f", str(folder / "revisions.json"), "-o", "json", command]) == 0
    assert json.loads(capsys.readouterr().out)["assessment"]["verdict"] == "ok"


@pytest.mark.parametrize(
    ("command", "verdict"),
    [
        ("set image deploy/web app=other.example/app:1", "not-checked"),
        ("set env deploy/web A=b", "ok"),
    ],
)
def test_an_old_snapshot_shows_which_fields_a_policy_reads(
    command: str, verdict: str, capsys: pytest.CaptureFixture[str]
) -> None:
    file = str(FOLDER / "2d5d63e13" / "policies.json")

    assert run(["try", "-f", file, "-o", "json", f"kubectl -n prod {command}"]) == 0
    assert json.loads(capsys.readouterr().out)["assessment"]["verdict"] == verdict


OTHER_PORT = '{"spec": {"ports": [{"name": "www", "port": 81, "targetPort": 8080}]}}'


@pytest.mark.parametrize(
    ("command", "objects"),
    [
        (
            f"patch svc store --type=merge -p '{OTHER_PORT}'",
            ("Ingress shop/store", "HTTPRoute edge/store", "GRPCRoute shop", "ServiceMonitor shop"),
        ),
        ("delete svc cache", ("Deployment shop/store",)),  # a variable has its address
    ],
)
def test_links_of_an_old_snapshot_are_read(
    command: str, objects: Sequence[str], capsys: pytest.CaptureFixture[str]
) -> None:
    file = str(FOLDER / "a376556bf" / "links.json")

    run(["try", "-f", file, "--no-fixes", "-o", "json", f"kubectl -n shop {command}"])

    risks = json.loads(capsys.readouterr().out)["assessment"]["risks"]
    messages = " ".join(risk["message"] for risk in risks if risk["code"] == "broken-link")
    assert [name for name in objects if name not in messages] == []


@pytest.mark.parametrize(("namespace", "verdict"), [("blog", "stuck"), ("bank", "not-checked")])
def test_an_old_snapshot_says_which_namespaces_it_has(
    namespace: str, verdict: str, capsys: pytest.CaptureFixture[str]
) -> None:
    file = str(FOLDER / "770f232b8" / "namespaces.json")
    command = f"kubectl -n {namespace} scale deploy/store --replicas=9"

    run(["try", "-f", file, "--no-fixes", "-o", "json", command])

    assert json.loads(capsys.readouterr().out)["assessment"]["verdict"] == verdict


def test_references_of_an_old_snapshot_are_read(capsys: pytest.CaptureFixture[str]) -> None:
    run(["why", "deploy/tools/wiki", "-f", str(FOLDER / "52a94e99f" / "references.json")])

    assert "/containers/0/envFrom/0/configMapRef/name" in capsys.readouterr().out


def test_an_old_snapshot_says_which_secret_is_gone() -> None:
    cluster = "-f", str(FOLDER / "ae6eef0e6" / "configs.json")

    assert risks_of(tried(cluster, "kubectl rollout restart deploy/web")) == {"stuck default/web"}


NO_PARTITION = (
    "apiVersion: queue.example/v1\nkind: Topic\nmetadata: {name: a}\nspec: {partitions: 0}"
)


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        ("kubectl rollout restart deploy/web -n shop", "has no port 8443"),
        (f"kubectl apply -n shop -f - <<E\n{NO_PARTITION}\nE", "at least 1"),
    ],
)
def test_an_old_snapshot_has_definitions_and_the_ports_of_webhooks(script, reason) -> None:
    cluster = "-f", str(FOLDER / "9799e8fd2" / "definitions.json")

    assert reason in str(tried(cluster, script)["assessment"]["risks"])


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        ("kubectl delete secret lock -n shop", "Hive shop/north would lose Secret shop/lock"),
        ("kubectl delete service nectar -n shop", "from ConfigMap settings names that Service"),
        ("kubectl delete ingressclass edge", "Ingress shop/front would lose IngressClass edge"),
    ],
)
def test_an_old_snapshot_has_the_references_of_custom_resources(script, reason) -> None:
    cluster = "-f", str(FOLDER / "b55eb427b" / "references.json")

    assert reason in str(tried(cluster, script)["assessment"]["risks"])
