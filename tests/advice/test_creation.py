"""Pods that a real API server refused get the same fixes from why, check and simulate-upgrade."""

import gzip
import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from tests.form import form_faults
from tests.judges.live.refusals import GROUPS, REFUSALS, manifest
from tests.questions import FIXTURES, Answer, ask
from tests.replay.simulate.clusters import deployment, node
from tests.screens import flat

CLUSTER = FIXTURES / "admission" / "refusals.json.gz"
REFUSED = [name for name, case in REFUSALS.items() if case.fixes != ("resume",)]
NO_EDITS = ("manual-step", "undo-rollout")


Asked = Callable[..., Answer]


@pytest.fixture(scope="module")
def answer(tmp_path_factory: pytest.TempPathFactory) -> Asked:
    """`answer(command, case, *more)` asks about a case, in a cluster with only its namespace."""
    items, folder = (
        json.loads(gzip.decompress(CLUSTER.read_bytes()))["items"],
        tmp_path_factory.mktemp("refused"),
    )
    for name in REFUSALS:
        in_namespace = [item for item in items if item["metadata"].get("namespace", name) == name]
        (folder / f"{name}.json").write_text(json.dumps(in_namespace))

    def asked(command: str, name: str, *more: str) -> Answer:
        target = () if command == "check" else (f"{REFUSALS[name].plural}/web",)
        return ask(command, *target, *more, "-n", name, "-f", f"{folder}/{name}.json", "--complete")

    return asked


def codes(fixes: list[Any]) -> list[str]:
    return ["+".join(step["code"] for step in fix["steps"]) for fix in fixes]


def edits(found: Any) -> list[str]:
    # Only `why` has a waiting Job to start again.
    return [name.removesuffix("+start-job") for name in found if name not in NO_EDITS]


@pytest.mark.parametrize("name", REFUSALS)
def test_why_offers_tested_fixes(name: str, answer: Asked) -> None:
    fixes = json.loads(answer("why", name, "-o", "json").out)["creationFixes"]["items"]

    assert codes(fixes) == list(REFUSALS[name].fixes)
    assert form_faults(answer("why", name).out) == []


@pytest.mark.parametrize(
    "name", [name for name in REFUSED if GROUPS[REFUSALS[name].plural] == "apps"]
)
def test_rollout_deadlocks_and_has_the_same_fixes(name: str, answer: Asked) -> None:
    report = json.loads(answer("simulate-upgrade", name, "-o", "json").out)

    assert report["outcome"] == "deadlock"
    assert edits(codes(report["fixes"])) == edits(REFUSALS[name].fixes)


@pytest.mark.parametrize("name", [name for name in REFUSED if not REFUSALS[name].then])
def test_check_fails_and_has_the_same_fixes(name: str, tmp_path: Path, answer: Asked) -> None:
    file = tmp_path / "web.json"
    file.write_text(json.dumps(manifest(REFUSALS[name])))

    checked = answer("check", name, str(file), "-o", "json")

    first, *_ = json.loads(checked.out)["findings"]
    assert (checked.code, first["rule"]) == (1, "not-created")
    assert edits(codes(first["fixes"])) == edits(REFUSALS[name].fixes)


def test_pod_security_is_not_weakened_for_pods_that_only_lack_fields(answer: Asked) -> None:
    screen = flat(answer("why", "restricted", "--all-fixes").out)

    assert "runAsNonRoot: true" in screen
    assert "enforce" not in screen


@pytest.mark.parametrize(
    ("account", "others", "code"),
    [("shop", (), 1), ("shop", ("shop",), 0), ("shop", ("other",), 1), ("reporter", (), 0)],
)
def test_manifests_can_end_the_lack_of_a_service_account(
    account: str, others: tuple[str, ...], code: int, tmp_path: Path, answer: Asked
) -> None:
    web = manifest(REFUSALS["account"]._replace(pod={"serviceAccountName": account}))
    kind = {"apiVersion": "v1", "kind": "ServiceAccount"}
    file = tmp_path / "web.json"
    file.write_text(json.dumps([web, *(kind | {"metadata": {"name": other}} for other in others)]))

    checked = answer("check", "account", str(file))

    assert (checked.code, "ServiceAccount shop" in flat(checked.out)) == (code, bool(code))


@pytest.mark.parametrize("with_nodes", [True, False])
@pytest.mark.parametrize("replicas", [3, 9])
def test_full_quota_gets_a_lower_request_that_says_if_it_is_less_than_half(
    tmp_path: Path, replicas: int, *, with_nodes: bool
) -> None:
    web = deployment("web", "800m", "n1", "n1")
    web[0]["spec"]["replicas"] = web[1]["spec"]["replicas"] = replicas
    hard = {"hard": {"requests.cpu": "2"}}
    quota = {
        "apiVersion": "v1",
        "kind": "ResourceQuota",
        "metadata": {"name": "q", "namespace": "default"},
        "spec": hard,
        "status": {**hard, "used": {"requests.cpu": "1600m"}},
    }
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps([*([node("n1", "9")] if with_nodes else []), *web, quota]))

    report = json.loads(ask("why", "deploy/web", "-f", str(file), "--complete", "-o", "json").out)

    fixes = report["creationFixes"]["items"]
    is_deep = replicas == 9
    lower = "lower-request" if is_deep and not with_nodes else "lower-request+set-strategy"
    assert codes(fixes) == ["raise-quota", lower]
    assert any("less than half" in row["text"] for row in fixes[1]["rows"]) is is_deep
    assert fixes[0]["ask"] == "an administrator of the cluster"
