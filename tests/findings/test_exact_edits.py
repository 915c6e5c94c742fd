"""Each fix that `check` shows has its command, its exact edit, or a Check."""

import pytest

from kschedx.rows.row import Label
from tests.findings.rules.every_case import CASES, report_of
from tests.findings.rules.objects import TWO
from tests.findings.sets import budget, cluster, manifests, node, report, workload

RULES = ("api-not-served", "blocks-drain", "claim-deleted", "never-starts", "replicas-reset")


@pytest.mark.parametrize(("code", "name"), [key for key in CASES if key[0] in RULES])
def test_fix_can_be_carried_out_from_the_screen(code, name):
    for fix in (fix for finding in report_of(code, name).findings for fix in finding.fixes):
        labels = {row.label for row in fix.rows if row.lines and not row.is_detail}
        assert labels & {Label.RUN, Label.CHECK, Label.IN_GIT} or "Leave the object" in fix.action


def test_budget_that_never_allows_an_eviction_gets_its_diff():
    new = manifests(workload("Deployment", "x", 2, "1"), budget("x", "x", minAvailable=2))

    (diff,) = report(TWO, new).findings[0].fixes[0].delivery.diffs

    assert (diff.path, diff.lines) == ("spec", ("- minAvailable: 2", "+ maxUnavailable: 1"))


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "Job"])
@pytest.mark.parametrize(
    ("cpu", "codes"), [("1", ["correct-value", "drop-node-name"]), ("3", ["drop-node-name"])]
)
def test_misspelt_node_name_is_corrected_if_the_pod_fits_there(kind, cpu, codes):
    nodes = cluster(node("worker", "2"), node("large"))

    (finding,) = report(
        nodes, manifests(workload(kind, "x", None, cpu, nodeName="worcer"))
    ).findings

    assert [fix.codes for fix in finding.fixes] == [(code,) for code in codes]
    assert all(
        fix.solves_problem and fix.delivery.diffs and not fix.commands for fix in finding.fixes
    )
