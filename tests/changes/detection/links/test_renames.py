"""A rename breaks the links that keep the old name, some of them only if the tool prunes."""

import json

import pytest

from tests.changes.detection.links.app import (
    NO_AUTOSCALER,
    STORE,
    Case,
    added,
    assessment_of,
    removed,
)
from tests.changes.detection.links.clients import CACHE_URL, caution, links_in
from tests.questions import ask, check_without_fixes


def renamed(kind, old, new):
    return f"kind: {kind}\nmetadata: {{name: {old},", f"kind: {kind}\nmetadata: {{name: {new},"


def binding(kind, name, account, role="view"):
    namespace = ", namespace: shop" if kind == "RoleBinding" else ""
    return (
        f"apiVersion: rbac.authorization.k8s.io/v1\nkind: {kind}\n"
        f"metadata: {{name: {name}{namespace}}}\n"
        f"roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {role}}}\n"
        f"subjects: [{{namespace: shop, kind: ServiceAccount, name: {account}}}]"
    )


WORKLOAD = STORE, f"{STORE}-v2"
SCALED = "kind: Deployment, name: store}", "kind: Deployment, name: store-v2}"
SERVICE = renamed("Service", "store", "front")
CACHE = renamed("Service", "cache", "redis")
BUDGET = renamed("PodDisruptionBudget", "store", "front")
ACCOUNT = renamed("ServiceAccount", "store", "app"), ("AccountName: store", "AccountName: app")
SUBJECT = "kind: ServiceAccount, name: store,", "kind: ServiceAccount, name: app,"


def findings_of(case, folder, *options):
    """Return the rule and the message of each finding of `check --no-cluster`."""
    with check_without_fixes():
        answer = ask(*case.commands(folder)["no cluster"], "-o", "json", *options)
    return [(each["rule"], each["message"]) for each in json.loads(answer.out)["findings"]]


IF_PRUNED = {
    "the autoscaler stays": (Case(WORKLOAD), "prunes, HorizontalPodAutoscaler shop/store would"),
    "the autoscaler follows": (Case(WORKLOAD, SCALED), None),
    "the autoscaler goes": (Case(WORKLOAD, NO_AUTOSCALER), None),
    "the Ingress stays": (Case(SERVICE), "prunes, Ingress shop/store would stop reaching"),
    "the Ingress is renamed too": (
        Case(
            SERVICE, renamed("Ingress", "store", "b"), ("{name: store, port", "{name: front, port")
        ),
        None,
    ),
    "the address stays": (Case(CACHE), "prunes, Deployment shop/store would no longer reach"),
    "two budgets": (Case(BUDGET), "does not prune, PodDisruptionBudget shop/front would block"),
}


@pytest.mark.parametrize("name", IF_PRUNED)
def test_what_depends_on_pruning_is_one_note_with_its_condition(name, tmp_path):
    case, words = IF_PRUNED[name]

    findings = findings_of(case, tmp_path)

    assert {rule for rule, _ in findings} <= {"not-checked"}
    conditional = [message for _, message in findings if message.startswith("if your tool")]
    assert [words in message for message in conditional] == ([True] if words else []), findings


def test_an_option_settles_whether_two_budgets_block_a_drain(tmp_path):
    assert "blocks-drain" in dict(findings_of(Case(BUDGET), tmp_path, "--no-prune"))
    assert not findings_of(Case(BUDGET), tmp_path, "--prune")


def test_a_removed_ingress_is_no_note_unless_it_is_pruned(tmp_path):
    assert not findings_of(Case(removed("Ingress", "store")), tmp_path)


def test_a_deleted_service_gets_one_note_on_its_traffic(tmp_path):
    findings = findings_of(Case(CACHE), tmp_path, "--prune")

    assert sum("traffic is not simulated" in message for _, message in findings) == 1


@pytest.mark.parametrize(
    ("address", "count"),
    [(CACHE_URL, 1), ("cache:6379", 1), ("redis://redis.shop.svc:6379", 0), ("cache:7000", 0)],
)
def test_a_renamed_client_must_not_name_a_deleted_service(address, count, tmp_path):
    case = Case(WORKLOAD, SCALED, CACHE, (CACHE_URL, address))

    links = links_in(assessment_of(*case.commands(tmp_path)["no cluster"], "--prune"))

    assert len(links) == count
    assert all("shop/store-v2 would not reach Service shop/cache" in link for link in links)


ACCOUNT_CASES = {
    "the subject stays": caution(*ACCOUNT, says="but its subject is still store"),
    "the subject follows": Case(*ACCOUNT, SUBJECT),
    "one of two follows": caution(
        *ACCOUNT,
        SUBJECT,
        says="ClusterRoleBinding all would no longer give ClusterRole view",
        before=[added(binding("ClusterRoleBinding", "all", "store"))],
    ),
    "it gets other rights": Case(*ACCOUNT, added(binding("RoleBinding", "less", "app"))),
    "the pods fall back to the default account": caution(
        ("AccountName: store", "AccountName: default"), says="run as the account default"
    ),
}


@pytest.mark.parametrize("name", ACCOUNT_CASES)
def test_a_binding_must_follow_a_renamed_account(name, tmp_path):
    ACCOUNT_CASES[name].verify(tmp_path)
