"""`why` finds the changed field and a way back, although it sees only the workload's namespace."""

import copy
import json
import re

import pytest

from kschedx.advice.rights import needs_more_rights
from kschedx.model.cluster.wording.command_line import Call
from tests.grid.cells import CELLS, cell_named
from tests.questions import ask
from tests.screens import head_and_fixes

CHANGED = {
    "more-cpu": "cpu request of container main from 300m to 3000m",
    "wrong-unit": "memory request of container main from 512Mi to 512Gi",
    "selector-typo": "pool=apps to pool=app",
    "lost-toleration": "removed its toleration for dedicated=apps",
    "priority-typo": "from standard to standart",
    "taken-port": "added a host port 9100",
    "missing-claim": "added the volume uploads",
    "pod-security": "added the volume logs",
}
NOT_THE_REVISION = ("cordon", "new-taint", "renamed-pool", "neighbour-grows")
SELECTOR = "node(s) didn't match Pod's node affinity/selector"
TAINT = "node(s) had untolerated taint(s)"


def cells_of(faults):
    return [name for name in CELLS if name.partition(".")[0] in faults]


def namespace_of(cell):
    items = cell.after["items"]
    return copy.deepcopy([i for i in items if i["metadata"].get("namespace") == cell.space])


def why(cell, items, folder):
    path = folder / "namespace.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return head_and_fixes(ask("why", cell.subject, "-n", cell.space, "-f", str(path)).out)


def report(items, reasons):
    """Give the Pending pods another message of the scheduler."""
    for item in items:
        for condition in item.get("status", {}).get("conditions", ()):
            if condition["type"] == "PodScheduled" and condition["status"] == "False":
                condition["message"] = f"0/4 nodes are available: {reasons}."


def earlier_specs(items):
    """Return the pod specs of the first revisions of the Deployments."""
    return [
        item["spec"]["template"]["spec"]
        for item in items
        if item["kind"] == "ReplicaSet"
        and item["metadata"]["annotations"]["deployment.kubernetes.io/revision"] == "1"
    ]


@pytest.mark.parametrize("name", cells_of(CHANGED))
def test_the_changed_field_is_named_and_taken_back_with_real_values(name, tmp_path):
    cell = cell_named(name)

    head, fixes = why(cell, namespace_of(cell), tmp_path)

    assert CHANGED[name.partition(".")[0]] in head
    assert "Without that" not in head
    ways_back = [fix for fix in fixes if re.search("back|(?i:remove the)", fix)]
    assert ways_back, fixes
    for fix in ways_back:
        # Admission needs no nodes, so that much can be simulated.
        assert "(not simulated)" in fix or "the API server accepts its pods (simulated)" in fix
        assert " Run kubectl " in fix
    assert not re.search(r"[A-Z]+_(AMOUNT|LIMIT|VALUE)", " ".join(fixes))


@pytest.mark.parametrize("fault", NOT_THE_REVISION)
def test_a_change_outside_the_namespace_is_not_blamed_on_the_revision(fault, tmp_path):
    cell = cell_named(f"{fault}.deployment")

    head, fixes = why(cell, namespace_of(cell), tmp_path)

    assert "Changed" not in head
    assert not re.search("rollout undo|LOWER_AMOUNT", " ".join(fixes))


@pytest.mark.parametrize(
    ("fault", "reasons"),
    [
        ("more-cpu", f"3 Insufficient memory, 1 {TAINT}"),
        ("more-cpu", "4 node(s) were unschedulable"),
        ("selector-typo", f"3 Insufficient cpu, 1 {SELECTOR}"),
        ("selector-typo", f"3 {TAINT}, 1 {SELECTOR}"),
        ("lost-toleration", f"3 Insufficient cpu, 1 {TAINT}"),
        ("lost-toleration", "4 node(s) had untolerated taint {maintenance: true}"),
        ("taken-port", f"3 Insufficient cpu, 1 {TAINT}"),
    ],
)
def test_a_field_is_not_blamed_if_the_message_is_about_something_else(fault, reasons, tmp_path):
    cell = cell_named(f"{fault}.deployment")
    items = namespace_of(cell)
    report(items, reasons)

    head, fixes = why(cell, items, tmp_path)

    assert "Changed" not in head
    assert "rollout undo" not in " ".join(fixes)


def test_a_lower_request_is_not_blamed_for_a_full_cluster(tmp_path):
    cell = cell_named("more-cpu.deployment")
    items = namespace_of(cell)
    for spec in earlier_specs(items):
        spec["containers"][0]["resources"]["requests"]["cpu"] = "3500m"

    assert "Changed" not in why(cell, items, tmp_path)[0]


@pytest.mark.parametrize("has_new_image", [True, False])
def test_a_way_back_replaces_running_pods_only_if_some_change_stays(has_new_image, tmp_path):
    cell = cell_named("selector-typo.deployment")
    items = namespace_of(cell)
    if not has_new_image:
        for container in (spec["containers"][0] for spec in earlier_specs(items)):
            container["image"] = container["image"].replace(":1.0", ":1.1")

    _, fixes = why(cell, items, tmp_path)

    assert "back to apps" in fixes[0]
    assert ("replaces its running pods" in fixes[0]) == has_new_image


def test_nothing_is_blamed_without_an_earlier_revision(tmp_path):
    cell = cell_named("more-cpu.statefulset")
    items = [item for item in namespace_of(cell) if item["kind"] != "ControllerRevision"]

    head, fixes = why(cell, items, tmp_path)

    assert "Changed" not in head
    assert "rollout undo" not in " ".join(fixes)


def test_two_fields_that_the_message_agrees_with_are_put_back_together(tmp_path):
    cell = cell_named("more-cpu.deployment")
    items = namespace_of(cell)
    report(items, f"3 Insufficient cpu, 3 Insufficient memory, 1 {TAINT}")
    for spec in earlier_specs(items):
        spec["containers"][0]["resources"]["requests"]["memory"] = "128Mi"

    head, fixes = why(cell, items, tmp_path)

    assert "from 300m to 3000m" in head
    assert "from 128Mi to 512Mi" in head
    assert "back to 300m" in fixes[0]
    assert "back to 128Mi" in fixes[0]


def test_the_rollback_comes_first_if_another_change_may_hide_behind_the_message(tmp_path):
    cell = cell_named("lost-toleration.deployment")
    items = namespace_of(cell)
    for spec in earlier_specs(items):
        spec["nodeSelector"] = {"pool": "web"}

    head, fixes = why(cell, items, tmp_path)

    assert "it also changed its nodeSelector from pool=web to pool=apps" in head
    assert "rollout undo" in fixes[0]
    assert "whether its other changes are in the way too" in fixes[1]


@pytest.mark.parametrize(
    "name", ["over-quota.deployment", "lower-quota.daemonset", "over-limit-range.statefulset"]
)
def test_a_refusal_gets_the_first_fix_that_it_gets_with_all_rights(name, tmp_path):
    cell = cell_named(name)
    _, with_all_rights = head_and_fixes(cell.asked_why())

    _, fixes = why(cell, namespace_of(cell), tmp_path)

    assert fixes[0].partition(" Run ")[2] == with_all_rights[0].partition(" Run ")[2]
    assert "assumes that the nodes have room" in fixes[0]


def test_a_snapshot_blames_the_security_settings_of_a_cron_job(tmp_path):
    cell = cell_named("pod-security.cronjob")
    dump, saved = tmp_path / "dump.json", tmp_path / "saved.json"
    dump.write_text(json.dumps(cell.after))
    ask("snapshot", str(saved), "-f", str(dump), "--complete")

    head, _ = head_and_fixes(ask("why", cell.subject, "-n", cell.space, "-f", str(saved)).out)

    assert "changed its security settings" in head


@pytest.mark.parametrize(
    ("command", "is_beyond"),
    [
        ("kubectl rollout undo deployment/web -n shop", False),
        ("kubectl describe resourcequota -n shop", False),
        ("kubectl logs nodes -n shop", False),
        ("kubectl create serviceaccount runner -n shop", False),
        ("helm rollback web 3 -n shop", False),
        ("kubectl patch resourcequota/compute -n shop", True),
        ("kubectl patch limitrange/sizes -n shop", True),
        ("kubectl label namespace shop a=b", True),
        ("kubectl get pods,nodes", True),
        ("kubectl get sc", True),
        ("kubectl create priorityclass high", True),
        ("kubectl uncordon n1", True),
        ("kubectl get pvc --all-namespaces", True),
        ("kubectl get pods -n kube-system", True),
        ('printf %s {"kind":"LimitRange"}', True),
        ('printf %s {"kind":"PersistentVolumeClaim"}', False),
    ],
)
def test_commands_beyond_the_roles_of_a_namespace_are_recognized(command, is_beyond):
    program, *arguments = command.split()

    assert needs_more_rights(Call(program, tuple(arguments)), {"shop"}) == is_beyond
