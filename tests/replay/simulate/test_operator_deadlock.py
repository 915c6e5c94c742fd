"""For each operator: kschedx foresees that a pod takes the freed room, and its fixes complete."""

import pytest

from kschedx.model.ecosystem import pod_replacement
from kschedx.model.ecosystem.operators import OWNER_KINDS
from kschedx.model.ecosystem.pod_replacement import REPLACEMENTS, PodReplacement, Role, StuckPod
from kschedx.output.render.text.page import PIPE_WIDTH, Style
from kschedx.output.render.text.upgrade import render_upgrade
from kschedx.replay.simulate.named_pods import derive_operator_workloads, replacement_for
from tests.form import form_faults
from tests.replay.simulate import operators
from tests.replay.simulate.clusters import cluster, deployment, node
from tests.replay.simulate.operator_cases import CASES, NODES, Case
from tests.replay.simulate.operators import deleted, upgrade
from tests.screens import Screen


def check(case):
    nodes = [node(name) for name in NODES]
    alone = upgrade(cluster(nodes, case.objects), case.target)
    assert (alone.outcome, deleted(alone.worst)) == ("completes", case.order)
    assert alone.worst.end_state.own_effect.lowest.min == 2
    assert alone.controller_basis == case.basis

    report = upgrade(cluster(nodes, case.objects, deployment("batch", "3", "")), case.target)
    assert (report.outcome, report.worst.stuck) == ("stuck", (f"default/{case.order[0]}",))
    assert [competitor.pod for competitor in report.worst.thieves] == ["default/batch-old-0"]
    assert [fix.codes for fix in report.fixes] == [
        ("raise-priority",),
        ("hold-pods",),
        ("add-node",),
        ("lower-request",),
    ]
    assert [(run.outcome, run.updated) for run in report.with_fixes] == [("completes", 3)] * 4
    screen = render_upgrade(report, Style(width=PIPE_WIDTH))
    rows = Screen.of(render_upgrade(report, Style(width=PIPE_WIDTH, details=True))).fixes[0].rows
    assert case.field in rows["In git"].replace(": + ", ".")  # the place, and a line of its diff
    assert ("replaces no pod" in rows.get("Note", "")) == (case.target == "cluster/x")
    assert form_faults(screen) == []


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.target)
def test_waiting_pod_blocks_the_operator_and_each_fix_completes(case):
    check(case)


def test_every_operator_has_a_case():
    tested = [
        replacement_for(item)
        for case in CASES
        for item in derive_operator_workloads(cluster(case.objects))
    ]
    assert [key for key, row in REPLACEMENTS.items() if row not in tested] == []


def test_new_operator_is_one_row_and_one_case(replace_in_kschedx):
    row = PodReplacement(
        operator="the Ledger operator",
        roles=(Role("follower"), Role("leader", (("example.com/role", "leader"),))),
        stuck=StuckPod.UNSCHEDULABLE,
    )
    rows = REPLACEMENTS | {("db.example.com", "Ledger"): row}
    replace_in_kschedx(pod_replacement, "REPLACEMENTS", rows)
    pods = operators.unlisted("x", "3", *NODES)
    pods[0]["metadata"]["labels"]["example.com/role"] = "leader"
    check(Case("ledger/x", pods, ["x-1", "x-2", "x-0"]))


def test_snapshots_keep_the_fields_that_rows_read():
    for key, row in REPLACEMENTS.items():
        paths = {row.max_unavailable_path, row.max_surge_path, row.hold.path if row.hold else ""}
        assert [path for path in paths if path and path not in OWNER_KINDS[key].extra_fields] == []
