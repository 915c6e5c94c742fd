"""The ends of links are listed only for a change that can break one, and doubted if unread."""

import json
from unittest import mock

import pytest

from kschedx.input.live.access import ClusterAccess
from kschedx.model.snapshot import kinds
from tests.changes.detection.links.app import (
    APP,
    LIVE,
    PORT,
    READY,
    added,
    deployed,
    removed,
    replaced,
)
from tests.changes.detection.manifests import saved
from tests.cli.judging_server import JudgingServer
from tests.input.live.listing_server import NO_LIST, TIMEOUT, ListingServer
from tests.questions import ask, check_without_fixes
from tests.screens import flat
from tests.unread.asking import live_cluster
from tests.unread.tenant_server import TenantServer

LISTED = {kind.kind: kind for kind in kinds.LISTED_LINK_ENDS}
GATEWAY = "gateway.networking.k8s.io/v1"
MONITORING = "monitoring.coreos.com/v1"


def other(kind, version, fields, namespace="shop"):
    metadata = f"{{name: other, namespace: {namespace}}}" if namespace else "{name: other}"
    return added(f"apiVersion: {version}\nkind: {kind}\nmetadata: {metadata}\n{fields}")


ROUTE = "spec: {rules: [{backendRefs: [{name: store, namespace: shop, port: 80}]}]}"
CLUSTER_BINDING = """roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
subjects: [{name: store, namespace: shop, kind: ServiceAccount}]"""
NO_INGRESS = removed("Ingress", "store")
NO_POLICY = removed("NetworkPolicy", "cache")
SERVICE_PORT = "port: 80, targetPort", "port: 81, targetPort"
IMAGE = "store:1.0", "store:1.1"
BREAKS = {
    # the kind: how its cluster differs from the app, and the change that breaks its link
    "Ingress": ([], [SERVICE_PORT]),
    "HTTPRoute": ([other("HTTPRoute", GATEWAY, ROUTE, "edge"), NO_INGRESS], [SERVICE_PORT]),
    "GRPCRoute": ([other("GRPCRoute", GATEWAY, ROUTE), NO_INGRESS], [SERVICE_PORT]),
    "NetworkPolicy": ([], [("tier: front}}}]", "tier: back}}}]")]),
    "RoleBinding": ([], [("store, namespace: shop}]", "store, namespace: default}]")]),
    "ClusterRoleBinding": (
        [other("ClusterRoleBinding", "rbac.authorization.k8s.io/v1", CLUSTER_BINDING, "")],
        [("namespace: shop, kind", "namespace: default, kind")],
    ),
    "ServiceMonitor": (
        [other("ServiceMonitor", MONITORING, "spec: {selector: {}, endpoints: [{port: web}]}")],
        [("name: web, port", "name: www, port")],
    ),
    "PodMonitor": (
        [
            other(
                "PodMonitor",
                MONITORING,
                "spec: {selector: {}, podMetricsEndpoints: [{port: http}]}",
            )
        ],
        [("name: http, containerPort", "name: www, containerPort")],
    ),
}


def breaking(kind, folder):
    """Return the objects of the cluster, and a file with just the manifests that change."""
    before, change = BREAKS[kind]
    old = replaced(APP, before)
    changed = [part for part in replaced(old, change).split("---\n") if part not in old]
    (file := folder / "new.yaml").write_text("---\n".join(changed))
    return deployed(old), str(file)


def answer(command, file, *source):
    """Return the exit code, the verdict, and the codes of the risks and doubts."""
    change = [f"kubectl replace -f {file}"] if command == "try" else ["--no-config", file]
    with check_without_fixes():
        said = ask(command, "-o", "json", *source, *change)
    if not said.out:
        return said.code, said.err, set()
    assessment = json.loads(said.out)["assessment"]
    issues = *assessment["risks"], *assessment["doubts"]
    return said.code, assessment["verdict"], {issue["code"] for issue in issues}


def test_each_listed_kind_has_a_change_that_breaks_its_link():
    assert BREAKS.keys() == LISTED.keys()


@pytest.mark.parametrize("command", ["try", "check"])
@pytest.mark.parametrize("kind", BREAKS)
def test_a_live_cluster_shows_the_broken_link_or_a_doubt(kind, command, tmp_path):
    objects, file = breaking(kind, tmp_path)

    with live_cluster(objects, tmp_path) as source:
        assert answer(command, file, *source)[2] & {"broken-link", "not-read"} == {"broken-link"}
    with live_cluster(objects, tmp_path, LISTED[kind], 403) as source:
        assert "not-read" in answer(command, file, *source)[2]


@pytest.mark.parametrize(
    ("kind", "command", "failure"),
    [
        ("Ingress", "try", 429),
        ("Ingress", "check", 503),
        ("HTTPRoute", "check", TIMEOUT),
        ("NetworkPolicy", "try", NO_LIST),
    ],
)
def test_a_failed_list_is_no_answer(kind, command, failure, tmp_path):
    objects, file = breaking(kind, tmp_path)

    with live_cluster(objects, tmp_path, LISTED[kind], failure) as source:
        code, error, _ = answer(command, file, *source)
        saving = ask("snapshot", str(tmp_path / "saved.json"), *source)

    assert (code, saving.code) == (3, 3)
    assert "read-failed" in error


@pytest.mark.parametrize("kind", BREAKS)
def test_a_snapshot_shows_the_broken_link(kind, tmp_path):
    objects, file = breaking(kind, tmp_path)
    snapshot = str(tmp_path / "saved.json")
    with live_cluster(objects, tmp_path) as source:
        assert ask("snapshot", snapshot, *source).code == 0

    assert "broken-link" in answer("try", file, "-f", snapshot)[2]


def older_snapshot(objects, folder):
    """Save a complete snapshot that has not looked for the ends of links."""
    file = folder / "saved.json"
    with mock.patch.object(kinds, "LISTED_LINK_ENDS", ()), live_cluster(objects, folder) as source:
        assert ask("snapshot", str(file), *source).code == 0
    return str(file)


def dump_without_them(objects, folder):
    return saved(
        folder, *(item for item in objects if item["kind"] not in LISTED), name="dump.json"
    )


@pytest.mark.parametrize("save", [older_snapshot, dump_without_them])
def test_a_file_without_the_kinds_doubts_only_a_change_of_a_link(save, tmp_path):
    objects, file = breaking("Ingress", tmp_path)
    source = "-f", save(objects, tmp_path)

    screen = flat(ask("try", *source, f"kubectl replace -f {file}").out)
    restart = ask("try", *source, "kubectl rollout restart deploy/store -n shop").out

    assert screen.startswith("Not checked")
    assert "the change of Service shop/store may break a link" in screen
    assert "save it anew with kschedx snapshot" in screen
    assert "link" not in restart


def test_the_base_does_not_hide_the_doubt_about_a_changed_policy(tmp_path):
    (base := tmp_path / "base.yaml").write_text(APP)
    (new := tmp_path / "new.yaml").write_text(
        replaced(APP, [("port: 6379}]}]", "endPort: 6380, port: 6379}]}]")])
    )
    source = "-f", older_snapshot(deployed(APP), tmp_path), "--base", str(base)

    assert "not-read" in answer("check", str(new), *source)[2]
    assert "not-read" not in answer("check", str(base), *source)[2]


def lists_of_link_ends(folder, *arguments, text=APP):
    """Return the requests for ends of links that a command sends, in a cluster with all of them."""
    others = [other("HTTPRoute", GATEWAY, ROUTE), other("PodMonitor", MONITORING, "spec: {}")]
    objects = deployed(APP + "".join(new.removeprefix(old) for old, new in others))
    (folder / "base.yaml").write_text(APP)
    (folder / "new.yaml").write_text(text)
    words = [word.replace("FOLDER", str(folder)) for word in arguments]
    with (
        live_cluster(objects, folder) as source,
        mock.patch.object(
            ListingServer, "get", autospec=True, side_effect=ListingServer.get
        ) as get,
    ):
        said = ask(words[0], *source, *words[1:])
    assert said.out, said.err
    paths = (call.args[1].partition("?")[0] for call in get.call_args_list)
    plurals = tuple(f"/{kind.plural}" for kind in kinds.LINK_ENDS)
    return [path.partition("/v1")[2] for path in paths if path.endswith(plurals)]


APPLY = "try", "kubectl apply -f FOLDER/new.yaml"
NEW_IMAGE = replaced(APP, [IMAGE])
NO_LINK = {
    "why": (("why",), APP),
    "image": (("try", "kubectl set image deploy/store -n shop main=store:2"), APP),
    "restart": (("try", "kubectl rollout restart deploy -n shop"), APP),
    "scale": (("try", "kubectl scale deploy/store -n shop --replicas=4"), APP),
    "drain": (("try", "kubectl drain n1 --ignore-daemonsets"), APP),
    "annotation": (("try", "kubectl annotate ingress/store -n shop a=b"), APP),
    "upgrade": (("simulate-upgrade", "deploy/shop/store"), APP),
    "unchanged apply": (APPLY, replaced(APP, [NO_POLICY, NO_INGRESS])),
    "applied image": (APPLY, replaced(NEW_IMAGE, [NO_POLICY, NO_INGRESS])),
    "check": (("check", "FOLDER/new.yaml", "--base", "FOLDER/base.yaml"), NEW_IMAGE),
}


@pytest.mark.parametrize(("arguments", "text"), NO_LINK.values(), ids=NO_LINK)
def test_a_change_that_touches_no_link_lists_none_of_them(arguments, text, tmp_path):
    assert lists_of_link_ends(tmp_path, *arguments, text=text) == []


def test_unchanged_policies_and_routes_take_one_list_together(tmp_path):
    lists = lists_of_link_ends(tmp_path, *APPLY, text=NEW_IMAGE)

    assert lists == ["/namespaces/shop/networkpolicies"]


def test_a_route_is_listed_everywhere_only_if_it_can_point_across_namespaces(tmp_path):
    lists = lists_of_link_ends(tmp_path, "try", "kubectl delete svc/store -n shop")

    assert {"/namespaces/shop/ingresses", "/httproutes"} <= set(lists)
    assert "/grpcroutes" not in lists  # the cluster does not serve it
    assert len(lists) == len(set(lists))


def test_a_patch_of_a_route_reads_that_route(tmp_path):
    path = "/spec/rules/0/http/paths/0/backend/service/port/number"
    patch = json.dumps([{"op": "replace", "path": path, "value": 81}])
    script = f"kubectl patch ingress store -n shop --type=json -p '{patch}'"

    with live_cluster(deployed(APP), tmp_path) as source:
        assert ask("try", *source, script).out.startswith("Unsafe")
    with live_cluster(deployed(APP), tmp_path, LISTED["Ingress"]) as source:
        screen = flat(ask("try", *source, script).out)

    assert screen.startswith("Not checked")
    assert "ask for the right to list Ingress objects" in screen


def test_simulate_upgrade_reads_what_its_manifests_touch(tmp_path):
    (file := tmp_path / "new.yaml").write_text(replaced(NEW_IMAGE, [NO_INGRESS, SERVICE_PORT]))

    with live_cluster(deployed(APP), tmp_path) as source:
        said = ask("simulate-upgrade", "deploy/shop/store", "--to", str(file), *source)

    assert "Ingress shop/store" in flat(said.out)
    assert said.code == 1


def test_the_test_of_a_fix_sees_the_ends_that_the_fix_touches(tmp_path):
    (file := tmp_path / "new.yaml").write_text(replaced(APP, [NO_POLICY, PORT, READY, LIVE]))

    with live_cluster(deployed(APP), tmp_path) as source:
        screen = flat(ask("try", *source, f"kubectl apply -f {file}").out)

    assert "the change is then OK (simulated)" in screen


def test_the_test_of_a_fix_sees_the_namespace_of_the_other_end(tmp_path):
    objects, file = breaking("HTTPRoute", tmp_path)

    with live_cluster(objects, tmp_path) as source:
        screen = flat(ask("try", *source, f"kubectl apply -f {file}").out)

    assert "in HTTPRoute edge/other" in screen
    assert "were read" not in screen


def test_a_new_route_that_a_policy_denies_is_found(tmp_path):
    ingress = NO_INGRESS[0].replace("store", "cache").replace("number: 80", "number: 6379")
    (file := tmp_path / "new.yaml").write_text(ingress)

    with live_cluster(deployed(APP), tmp_path) as source:
        said = ask("try", *source, f"kubectl apply -f {file}")

    assert "NetworkPolicy shop/cache" in flat(said.out)


def test_a_policy_that_is_listed_later_keeps_the_answer_of_its_dry_run(tmp_path):
    objects, file = breaking("NetworkPolicy", tmp_path)
    server = JudgingServer(objects, {"networkpolicies": (400, "admission webhook denied it")})

    with (
        live_cluster(objects, tmp_path) as source,
        mock.patch.object(ClusterAccess, "connect", return_value=server),
    ):
        said = ask("try", "--dry-run=server", *source, f"kubectl apply -f {file}")

    assert said.out.startswith("Refused"), said


def test_a_policy_without_its_default_types_is_no_change_of_a_link(tmp_path):
    with_types = replaced(
        APP, [("  ingress: [{from", "  policyTypes: [Ingress]\n  ingress: [{from")]
    )
    server = TenantServer(deployed(with_types))
    snapshot = str(tmp_path / "saved.json")
    assert server.ask(tmp_path, "snapshot", snapshot).code == 0
    (file := tmp_path / "new.yaml").write_text(APP)

    screen = flat(ask("try", "-f", snapshot, f"kubectl apply -f {file}").out)

    assert screen.startswith("Not checked")
    assert "NetworkPolicy" not in screen.replace("? NetworkPolicy shop/cache not compared", "")
