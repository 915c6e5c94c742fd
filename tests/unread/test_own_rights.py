"""A fix that the user may not run names whom to ask, if the cluster says so."""

import pytest

from kschedx.advice.rights import denied_action
from kschedx.model.cluster.wording.command_line import Call
from tests.grid.cells import cell_named
from tests.screens import head_and_fixes
from tests.unread.tenant_server import EDIT, VIEW, TenantServer


def why(status, folder, *options):
    cell = cell_named("over-quota.deployment")
    server = TenantServer(cell.after["items"], own=(cell.space,))
    server.review_status = status
    answer = server.ask(folder, "why", cell.subject, *options, namespace=cell.space)
    assert answer.err == ""
    return answer.out, server


def test_a_viewer_is_told_whom_to_ask_after_one_review(tmp_path):
    text, server = why({"resourceRules": VIEW, "incomplete": False}, tmp_path)

    quota, rollback, _ = head_and_fixes(text)[1]
    (namespace,) = server.reviewed
    assert "Ask an administrator of the cluster" in quota
    assert f"of namespace {namespace}: you may not patch deployments" in rollback


@pytest.mark.parametrize(
    "status",
    [
        {"resourceRules": EDIT, "incomplete": False},
        {"resourceRules": VIEW, "incomplete": True},
        {"resourceRules": VIEW, "incomplete": False, "evaluationError": "no such role"},
        "Failure",
    ],
)
def test_no_right_is_denied_unless_the_cluster_lists_all(status, tmp_path):
    assert "administrator of namespace" not in why(status, tmp_path)[0]


def test_nothing_is_reviewed_without_fixes(tmp_path):
    assert why("Failure", tmp_path, "--no-fixes")[1].reviewed == []


@pytest.mark.parametrize(
    ("command", "right", "denied"),
    [
        ("kubectl set resources deployment/web", "patch deployments", ""),
        ("kubectl rollout undo statefulset/db", "patch deployments", "patch statefulsets"),
        ("kubectl delete pod web-1", "get pods", "delete pods"),
        ("kubectl delete pod web-1", "* pods", ""),
        ("kubectl scale deployment/web", "patch deployments", "scale deployments"),
        ("kubectl scale deployment/web", "patch deployments/scale", ""),
        ("kubectl patch pod web-1 --subresource=resize", "patch */resize", ""),
        ("kubectl apply -f -", "list *", "change anything there"),
        ("helm rollback web 3", "list *", "change anything there"),
        ("helm rollback web 3", "create secrets", ""),
    ],
)
def test_a_command_is_compared_with_the_rights(command, right, denied):
    program, *arguments = command.split()
    rights = frozenset([tuple(right.split())])

    assert denied_action(Call(program, tuple(arguments)), rights) == denied
