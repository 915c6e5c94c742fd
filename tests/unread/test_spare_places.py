"""Without the nodes, a rollout of pods that keep apart needs a place that no pod may show."""

import copy
import json

import pytest

from tests.grid.cells import cell_named
from tests.replay.simulate.clusters import pod
from tests.screens import flat, head_and_fixes
from tests.unread.tenant_cluster import (
    HOSTNAME,
    RESTART,
    WEB,
    ZONE,
    affinity,
    assessment,
    web,
)
from tests.unread.tenant_server import TenantServer

GATE = "--fail-on", "risk", "--accept", "room"
APART = affinity("podAntiAffinity", HOSTNAME)
WITH_PORT = [{"name": "app", "image": "web:1", "ports": [{"containerPort": 80, "hostPort": 80}]}]
NO_SURGE = {"strategy": {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}}
ELSEWHERE = pod("other", "1", on="rack-c")
SELF_BLOCKED = [
    f"{fault}.{kind}"
    for fault in ("own-anti-affinity", "own-port")
    for kind in ("deployment", "surging-daemonset")
]


def spread(key, **fields):
    rule = {"maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule", "topologyKey": key, **WEB}
    return {"topologySpreadConstraints": [rule | fields]}


def of_one_revision():
    items = web(
        **affinity("podAntiAffinity", HOSTNAME, **WEB, matchLabelKeys=["pod-template-hash"])
    )
    for item in items[2:]:
        item["metadata"]["labels"]["pod-template-hash"] = "old"
    return items


NEEDS_PLACE = {
    "anti-affinity": web(**APART),
    "anti-affinity by zone": [*web(**affinity("podAntiAffinity", ZONE)), ELSEWHERE],
    "host port": web(containers=WITH_PORT),
    "spread": web(**spread(HOSTNAME)),
    "more zones": web(**spread(ZONE, minDomains=5)),
    "neighbour on a taken node": [*web(**APART), pod("other", "1", on="rack-a")],
    "neighbour of any pool": [*web(**APART, nodeSelector={"pool": "apps"}), ELSEWHERE],
    "tolerant neighbour": [
        *web(**APART),
        pod("other", "1", on="rack-c", tolerations=[{"operator": "Exists"}]),
    ],
    "neighbour with the port": [
        *web(containers=WITH_PORT),
        pod("other", "1", on="rack-c", containers=WITH_PORT),
    ],
}
NEEDS_ONLY_ROOM = {
    "free node for anti-affinity": [*web(**APART), ELSEWHERE],
    "free node for a host port": [*web(containers=WITH_PORT), ELSEWHERE],
    "free node for a spread": [*web(**spread(HOSTNAME)), ELSEWHERE],
    "no surge": web(**APART, workload_spec=NO_SURGE),
    "apart from another app": web(
        **affinity("podAntiAffinity", HOSTNAME, labelSelector={"matchLabels": {"app": "db"}})
    ),
    "apart within a revision": of_one_revision(),
    "spread over zones": web(**spread(ZONE)),
    "spread that honours taints": web(**spread(HOSTNAME, nodeTaintsPolicy="Honor")),
    "spread with a wide skew": web(**spread(HOSTNAME, maxSkew=2)),
    "spread without an empty node": web("rack-a", "rack-a", "rack-b", **spread(HOSTNAME)),
}


@pytest.mark.parametrize("name", NEEDS_PLACE)
def test_surge_pod_that_keeps_apart_is_the_doubt_placement(name, tmp_path):
    found = assessment(tmp_path, NEEDS_PLACE[name], RESTART)

    assert found == ("not-checked", {"placement", "room"})


@pytest.mark.parametrize("name", NEEDS_ONLY_ROOM)
def test_surge_pod_with_a_known_place_needs_only_room(name, tmp_path):
    _, doubts = assessment(tmp_path, NEEDS_ONLY_ROOM[name], RESTART)

    assert doubts == {"room"}


@pytest.mark.parametrize(("replicas", "doubts"), [(3, {"room"}), (4, {"placement", "room"})])
def test_each_further_replica_needs_a_node_that_a_pod_shows(replicas, doubts, tmp_path):
    command = f"kubectl scale deploy/web --replicas={replicas}"

    assert assessment(tmp_path, [*web(**APART), ELSEWHERE], command)[1] == doubts


def asked(folder, name, *arguments, script="", everywhere=(), more=(), moment="after"):
    """Ask as the owner of the namespace of a recorded cluster. {} stands for its workload."""
    cell = cell_named(name)
    items = copy.deepcopy([*getattr(cell, moment)["items"], *more])
    server = TenantServer(items, [cell.space], everywhere)
    words = (word.replace("{}", cell.subject) for word in arguments)
    script = script.replace("{}", cell.subject)
    return server.ask(folder, *words, script=script, namespace=cell.space)


@pytest.mark.parametrize("name", [*SELF_BLOCKED, "more-cpu.deployment"])
def test_new_image_on_a_stuck_rollout_names_the_pending_pod(name, tmp_path):
    answer = asked(tmp_path, name, "try", *GATE, "-", script="kubectl set image {} '*=app:9'")

    assert answer.code == 1
    assert "is Pending already" in flat(answer.out)
    assert "stands in the way" not in flat(answer.out)


@pytest.mark.parametrize("name", SELF_BLOCKED)
def test_why_blames_the_old_pods_and_its_first_fix_passes_the_gate(name, tmp_path):
    screen = asked(tmp_path, name, "why", "{}").out
    head, fixes = head_and_fixes(screen)
    run = next(line for line in screen.splitlines() if line.split()[:1] == ["Run"])
    command = " ".join(word for word in run.split()[1:] if "--kubeconfig" not in word)

    assert "its own old pod" in head
    assert "needs the rights" not in head
    assert "(maxSurge 0, maxUnavailable 1)" in fixes[0]
    assert all("Ask an administrator" in fix for fix in fixes if "add a node" in fix)
    answer = asked(tmp_path, name, "try", *GATE, "-", script=command)
    assert answer.code == 0, answer.out


@pytest.mark.parametrize("name", ["selector-typo.deployment", "own-anti-affinity.deployment"])
@pytest.mark.parametrize("script", ["kubectl rollout undo {}", "kubectl apply -f good.json"])
def test_return_to_the_running_pods_is_ok(name, script, tmp_path, monkeypatch):
    cell = cell_named(name)
    key = "Deployment", cell.subject.partition("/")[2]
    good = next(it for it in cell.before["items"] if (it["kind"], it["metadata"]["name"]) == key)
    manifest = {**good, "metadata": {"name": key[1]}, "status": {}}
    (tmp_path / "good.json").write_text(json.dumps(manifest))
    monkeypatch.chdir(tmp_path)

    answer = asked(tmp_path, name, "try", "-", script=script)

    assert answer.out.startswith("OK"), answer.out
    assert "Assumes that no webhook or admission policy refuses the change" in flat(answer.out)


def test_room_covers_the_policies_of_other_namespaces_for_a_service(tmp_path):
    cell = cell_named("harmless.deployment")
    spec = {"selector": {"app": cell.subject.partition("/")[2]}, "ports": [{"port": 80}]}
    metadata = {"name": "front", "namespace": cell.space}
    service = {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}
    script = """kubectl patch svc front -p '{"spec":{"ports":[{"port":80,"targetPort":90}]}}'"""

    answer = asked(
        tmp_path,
        "harmless.deployment",
        "try",
        *GATE,
        "-",
        script=script,
        more=[service],
        moment="before",
    )

    assert answer.code == 0
    assert "may break a link in another namespace" in flat(answer.out)
    assert "--complete" not in answer.out


def test_read_keys_is_not_recommended_after_it_has_failed(tmp_path):
    cell = cell_named("missing-key.deployment")
    (file := tmp_path / "change.yaml").write_text(cell.manifest)
    server = TenantServer(cell.before["items"], [cell.space], forbidden=("secrets",))

    answer = server.ask(
        tmp_path, "try", "--read-keys", "kubectl", "apply", "-f", str(file), namespace=cell.space
    )

    assert "--read-keys could not read it" in flat(answer.out)


def test_first_fix_for_pod_security_has_a_command(tmp_path):
    _, fixes = head_and_fixes(asked(tmp_path, "pod-security.deployment", "why", "{}").out)

    assert "Remove the volume logs" in fixes[0]
    assert all(" Run kubectl " in fix for fix in fixes)


@pytest.mark.parametrize("name", ["renamed-pool.deployment", "new-taint.deployment"])
def test_readable_nodes_allow_a_fix_that_changes_them(name, tmp_path):
    answer = asked(tmp_path, name, "why", "{}", everywhere=("nodes",))
    _, fixes = head_and_fixes(answer.out)

    assert answer.code == 0, answer.err
    assert any(" Ask " in fix for fix in fixes)
    assert "does not show why" not in flat(answer.out)
