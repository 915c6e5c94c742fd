"""The investigation finds who is at fault in a real cluster, and the same from its snapshot."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta
from functools import cache
from pathlib import Path
from typing import Final, NamedTuple

import pytest
import yaml

from kschedx.input.live.lister import Lister
from tests.judges.describe.namespaces import namespace_faults, record_namespace
from tests.judges.live.control_plane import ControlPlane, Raw
from tests.judges.live.troubles import REFUSED, SECRET, SERVER_OPTIONS, path, populate, wait_for
from tests.live.rights import RBAC
from tests.questions import ask
from tests.screens import flat

RIGHTS: Final = "rbac.authorization.k8s.io"
LEASES: Final = path("kube-system", "leases", "coordination.k8s.io")
LATER: Final = timedelta(minutes=10)
"""How far the server's clock seems to be ahead, which is past every deadline."""
FORMER: Final = "--as=former"
"""A user with the documented role as it was before CronJobs and Leases were read."""


class Found(NamedTuple):
    codes: list[str]
    """The diagnoses of the workload and of its Pending pods."""
    leads: list[str]
    """The code and the subject of each lead, and of those behind it."""


def leads_of(parent: Raw, key: str = "leads") -> Iterator[str]:
    for lead in parent[key]:
        yield f"{lead['code']} {lead['subject']}"
        yield from leads_of(lead, "because")


def found_in(text: str) -> Found:
    report = json.loads(text)
    parts = [*filter(None, [report["workload"]]), *report["explanations"], *report["lacking"]]
    diagnoses = [part["diagnosis"] for part in parts]
    return Found(
        [diagnosis["code"] for diagnosis in diagnoses],
        [x for diagnosis in diagnoses for x in leads_of(diagnosis)],
    )


def grant(plane: ControlPlane, user: str, rules: list[Raw], namespace: str = "") -> None:
    scope, named = "" if namespace else "Cluster", {"metadata": {"name": user}}
    plane.api.create(path(namespace, f"{scope.lower()}roles", RIGHTS), {**named, "rules": rules})
    binding = {
        "roleRef": {"apiGroup": RIGHTS, "kind": f"{scope}Role", "name": user},
        "subjects": [{"apiGroup": RIGHTS, "kind": "User", "name": user}],
    }
    plane.api.create(path(namespace, f"{scope.lower()}rolebindings", RIGHTS), named | binding)


@pytest.fixture(scope="module")
def plane(binaries: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ControlPlane]:
    folder = tmp_path_factory.mktemp("troubles")
    with ControlPlane(binaries, folder, controllers=True, server_options=SERVER_OPTIONS) as running:
        (rules,) = (
            document["rules"]
            for document in yaml.safe_load_all(RBAC.read_text())
            if "rules" in document
        )
        former = [
            {
                **rule,
                "resources": [resource for resource in rule["resources"] if resource != "cronjobs"],
            }
            for rule in rules
            if rule["resources"] != ["leases"]
        ]
        grant(running, "former", former)
        populate(running)
        for namespace in ("books", "policy"):
            everything = {"apiGroups": ["*"], "resources": ["*"], "verbs": ["list"]}
            grant(running, f"in-{namespace}", [everything], namespace)
        yield running


@pytest.fixture(scope="module")
def now(plane: ControlPlane) -> datetime:
    return datetime.now(UTC) + LATER  # noqa: TID251 - the server has the real time


@pytest.fixture(autouse=True)
def later(plane: ControlPlane, now: datetime, monkeypatch: pytest.MonkeyPatch) -> None:
    version = Lister.version
    monkeypatch.setattr(Lister, "version", lambda stored: (version(stored)[0], f"{now:%FT%TZ}"))
    monkeypatch.setenv("KUBECONFIG", str(plane.kubeconfig))


@pytest.fixture(scope="module")
def saved(tmp_path_factory: pytest.TempPathFactory) -> Callable[..., str]:
    """`saved(state, *options)` is the snapshot of the cluster in a state that has this name."""

    @cache
    def take(state: str, *options: str) -> str:
        file = tmp_path_factory.mktemp("saved") / "snapshot.json"
        answer = ask("snapshot", str(file), *options)
        assert (answer.code, answer.err.count("note:")) == (0, 0)
        assert ("other namespaces were not read" in answer.out) == ("-n" in options)
        assert SECRET not in file.read_text()
        return str(file)

    return take


def same_answer(question: str, file: str, *options: str) -> tuple[Found, str]:
    """Return what is found live and its screen, after comparing it with the snapshot's."""
    words = ("why", *question.split(), "--no-fixes")
    live, screen = ask(*words, "-o", "json", *options), ask(*words, *options).out
    assert (live.code, live.err.count("note:")) == (0, 0)
    assert ("only namespace" in flat(screen)) == any("=in-" in option for option in options)
    assert SECRET not in live.out + screen
    assert found_in(ask(*words, "-o", "json", "-f", file).out) == found_in(live.out)
    return found_in(live.out), flat(screen)


MANAGER: Final = "actor-unknown kube-controller-manager"
QUESTIONS: Final[dict[str, tuple[str, ...]]] = {
    "deploy/late/new": ("controller-silent", "has not seen it", MANAGER),
    "deploy/late/scaled": ("controller-silent", "has not seen its latest change", MANAGER),
    "deploy/web -n behind-stopped": (
        "webhook-fails",
        "scaled to 0 replicas",
        "actor-broken Deployment hooks/stopped",
        "wants-no-pods Deployment hooks/stopped",
    ),
    "deploy/web -n behind-crashing": (
        "webhook-fails",
        "keeps crashing",
        "actor-broken Deployment hooks/crashing",
    ),
    "deploy/web -n policy": ("admission-policy-denies", "ValidatingAdmissionPolicy needs-team"),
    f"sts/{REFUSED[-1]}/db": ("priority-class-missing", "PriorityClass gone does not exist"),
    "cronjob/report": ("jobs-unfinished", "Jobs pile up"),
    "ledger/main": ("wants-no-pods", "LicenseExpired", "condition Ledger books/main"),
    "deploy/writer": ("wants-no-pods", "LicenseExpired", "condition Ledger books/main"),
    "ledgers/lonely": ("wants-no-pods", "BucketMissing", "condition Ledger books/lonely"),
    "lg/branch": ("pod-too-large", "Sealed", "condition Vault central"),
    "cacti/dry": ("wants-no-pods", "NoWater", "warning Cactus books/dry"),
    "cacti.v1.example.com/dry": ("wants-no-pods", "NoWater", "warning Cactus books/dry"),
    "ledgers.example/lonely": ("wants-no-pods", "BucketMissing", "condition Ledger books/lonely"),
    "cactus.example.com/books/dry": ("wants-no-pods", "NoWater", "warning Cactus books/dry"),
    "vault/central": ("pod-too-large", "Sealed", "condition Vault central"),
    "vt/spare": ("wants-no-pods", "KeyLost", "warning Vault spare"),
    "deployment web -n shop": ("no-pending-pod", "Deployment shop/web"),
    "pvc/data": ("class-missing", "StorageClass gone", "warning PersistentVolumeClaim shop/data"),
    "node/worker": ("no-pending-pod", "4 pods"),
    "pdb/front": ("no-pending-pod", "allows no eviction"),
    "ns/cron": ("pod-too-large", "3 pods cron/report"),
}
"""For each question a diagnosis, some words of the screen, and all leads."""


@pytest.mark.parametrize("question", QUESTIONS)
def test_question_names_the_cause(question: str, saved: Callable[..., str]) -> None:
    code, words, *leads = QUESTIONS[question]

    found, screen = same_answer(question, saved("as built"))

    assert code in found.codes
    assert {*found.leads} == {*leads}
    assert words in screen


@pytest.mark.parametrize(
    "namespace", ["behind-stopped", "behind-crashing", "policy", "cron", "shop", "late", REFUSED[0]]
)
def test_described_namespace_gets_the_cause_of_its_json(
    namespace: str, plane: ControlPlane, kubectl: str
) -> None:
    assert list(namespace_faults(record_namespace(kubectl, plane.kubeconfig, namespace))) == []


def test_snapshot_keeps_the_refusals_of_all_namespaces(saved: Callable[..., str]) -> None:
    found, screen = same_answer("-A", saved("as built"))
    policy = ask("why", "deploy/policy/web", "-f", saved("as built")).out
    items = json.loads(Path(saved("as built")).read_text())["items"]

    assert {item["metadata"]["namespace"] for item in items if item.get("reason")} >= {*REFUSED}
    assert found.codes.count("priority-class-missing") == len(REFUSED)
    assert f"{len(REFUSED)} pods {REFUSED[0]}/db" in screen
    assert "ValidatingAdmissionPolicy needs-team" in flat(policy)


@pytest.mark.parametrize("question", ["-n nosuchns", "ns/nosuchns"])
def test_missing_namespace_is_an_error(question: str, saved: Callable[..., str]) -> None:
    error = (3, "", "error[no-such-namespace]: namespace nosuchns does not exist\n")

    assert ask("why", *question.split()) == error
    assert ask("why", *question.split(), "-f", saved("as built")) == error


@pytest.mark.parametrize(
    ("lease", "question", "age", "code", "words"),
    [
        ("kube-scheduler", "late/untried", 1, "actor-idle", "master-2 holds Lease kube-scheduler"),
        ("kube-scheduler", "late/untried", 540, "actor-absent", "was last renewed"),
        ("kube-controller-manager", "deploy/new", 540, "actor-absent", "does not renew its Lease"),
    ],
)
def test_lease_tells_an_idle_actor_from_a_stopped_one(
    *,
    plane: ControlPlane,
    now: datetime,
    saved: Callable[..., str],
    lease: str,
    question: str,
    age: int,
    code: str,
    words: str,
) -> None:
    renewed = f"{now - timedelta(seconds=age):%FT%T.%fZ}"
    spec = {"holderIdentity": "master-2_5f0c", "leaseDurationSeconds": 15, "renewTime": renewed}
    plane.api.create(LEASES, {"metadata": {"name": lease}, "spec": spec})
    try:
        wait_for(plane.api, f"{LEASES}?resourceVersion=0", renewed)
        found, screen = same_answer(question, saved(f"{lease} {age}"))
    finally:
        plane.api.call("DELETE", f"{LEASES}/{lease}")

    assert found.leads == [f"{code} {lease}"]
    assert words in screen
    assert ("does not renew its Lease" in screen) == (code == "actor-absent")


@pytest.mark.parametrize("question", ["-A", "shop/db", "late/untried", "deploy/teller"])
def test_former_role_gives_the_same_diagnoses_without_a_note(
    question: str, saved: Callable[..., str]
) -> None:
    found, _ = same_answer(question, saved("as built", FORMER), FORMER)

    assert found.codes == found_in(ask("why", question, "-o", "json").out).codes


def test_missing_right_is_named_where_it_would_have_helped(saved: Callable[..., str]) -> None:
    cron_job, ledger = (
        ask("why", target, FORMER) for target in ("cronjob/report", "ledger/branch")
    )
    stated = json.loads(Path(saved("as built", FORMER)).read_text())["metadata"]["annotations"]

    assert "CronJob cron/report has 3 Pending pods" in cron_job.out
    assert cron_job.err.startswith("note: CronJobs could not be listed")
    assert "Ledger books/branch has 1 Pending pod" in ledger.out
    assert ledger.err == "note: forbidden: Ledger.example.com\n"
    assert {*stated["kschedx.io/unread"].split(",")} >= {"CronJob", "Lease", "Ledger.example.com"}


@pytest.mark.parametrize(
    ("namespace", "target"),
    [
        ("books", "lg/lonely"),
        ("books", "cacti/dry"),
        ("books", "deploy/writer"),
        ("policy", "deploy/web"),
    ],
)
def test_rights_in_one_namespace_suffice_and_claim_no_replay(
    namespace: str, target: str, saved: Callable[..., str]
) -> None:
    question, user = f"{target} -n {namespace}", f"--as=in-{namespace}"

    found, _ = same_answer(question, saved("as built", user, "-n", namespace), user)

    assert found == found_in(ask("why", *question.split(), "-o", "json").out)
    assert "Replayed with" not in flat(ask("why", *question.split(), "--details", user).out)
