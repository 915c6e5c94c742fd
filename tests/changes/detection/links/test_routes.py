"""The links from an Ingress or an HTTPRoute to a Service, and to its port."""

import pytest

from kschedx.changes.detection.links.cluster import LinkedCluster
from kschedx.changes.detection.links.resolver import links_broken_in
from kschedx.input.files.load import read_files
from tests.changes.detection.links.app import (
    LIVE,
    NO_AUTOSCALER,
    PORT,
    READY,
    Case,
    added,
    assessment_of,
    in_spec,
    removed,
)

SERVICE_PORT = "port: 80, targetPort", "port: 8000, targetPort"
RENAMED_PORT = "name: web, port", "name: www, port"
SLIP = "service: {name: store,", "service: {name: stores,"
NO_INGRESS = removed("Ingress", "store")
CHART = added("""apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: stores, namespace: shop}
spec: {interval: 1h, chart: {spec: {chart: stores, sourceRef: {kind: HelmRepository, name: a}}}}""")


def ingress_port(port):
    return "port: {number: 80}", f"port: {{{port}}}"


def route(backend, namespace="shop"):
    return added(f"""apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: web, namespace: {namespace}}}
spec: {{rules: [{{backendRefs: [{{name: store, {backend}}}]}}]}}""")


CASES = {
    "the Service's port moves": Case(
        SERVICE_PORT,
        verdict="unsafe",
        says="Ingress shop/store would stop reaching Service shop/store: the change moves the "
        "Service's port to 8000, but the Ingress still asks for 80",
    ),
    "the Service's port is renamed": Case(
        RENAMED_PORT, before=[ingress_port("name: web")], verdict="unsafe", says="port to www"
    ),
    "a slip in the port": Case(
        ingress_port("number: 81"), verdict="unsafe", says="has only port 80 (web)"
    ),
    "a route from another namespace": Case(
        SERVICE_PORT,
        before=[route("namespace: shop, port: 80", "edge"), NO_INGRESS],
        verdict="unsafe",
        says="HTTPRoute edge/web would stop reaching",
    ),
    "a new route to the targetPort": Case(route("port: 8080"), verdict="unsafe", says="port 8080"),
    "a slip in the name": Case(SLIP, verdict="caution", says="Service shop/stores, which does not"),
    "a route loses the Service's namespace": Case(
        ("namespace: shop, port: 80", "port: 80"),
        before=[route("namespace: shop, port: 80", "edge")],
        verdict="caution",
        says="edge/store, which does not exist: the Service of that name is in namespace shop",
    ),
    "both ports move": Case(SERVICE_PORT, ingress_port("number: 8000")),
    "a port that the Ingress knows by number is renamed": Case(RENAMED_PORT),
    "an annotation has the backend": Case(SLIP, ingress_port("name: use-annotation")),
    "a backend without weight": Case(route("port: 81, weight: 0")),
    "a backend of another kind": Case(route("port: 81, kind: Backend, group: example.com")),
    "the port was wrong already": Case(
        ("store:1.0", "store:1.1"), RENAMED_PORT, before=[ingress_port("number: 81")]
    ),
    "an ExternalName": Case(
        ingress_port("number: 443"),
        before=[("  selector: {app: store}", "  type: ExternalName\n  externalName: example.com")],
    ),
    "a chart may make the Service": Case(SLIP, CHART, verdict="not-checked"),
}


@pytest.mark.parametrize("name", CASES)
@pytest.mark.usefixtures("any_definition")
def test_every_command_gives_the_verdict(name, tmp_path):
    CASES[name].verify(tmp_path)


def links_in(assessment):
    return [risk["message"] for risk in assessment["risks"] if risk["code"] == "broken-link"]


def test_a_deleted_service_breaks_its_route(tmp_path):
    *command, _ = Case().commands(tmp_path)["try"]

    (message,) = links_in(assessment_of(*command, "kubectl -n shop delete service store"))

    assert message.endswith("the change deletes the Service, but the Ingress still names it")
    assert not links_in(assessment_of(*command, "kubectl -n shop delete service,ingress store"))


def test_only_a_cluster_shows_that_no_other_manifest_has_the_service(tmp_path):
    case = Case(("service: {name: store,", "service: {name: login,"))
    commands = case.commands(tmp_path)

    assert links_in(assessment_of(*commands["check"]))
    assert not links_in(assessment_of(*commands["no cluster"]))


@pytest.mark.parametrize(
    ("replacements", "count"), [([SERVICE_PORT], 1), ([SLIP], 0), ([PORT, READY, LIVE], 0)]
)
def test_without_an_earlier_state_only_what_is_certain_counts(replacements, count, tmp_path):
    Case(before=replacements).write(tmp_path)

    alone = assessment_of("check", "--no-config", "--no-cluster", str(tmp_path / "new.yaml"))
    cluster = read_files([str(tmp_path / "cluster.json")], complete=True, keeps_unread=True)

    assert len(links_in(alone)) == count
    broken = links_broken_in(LinkedCluster.of(cluster))
    assert sum(kind.is_certain for kind, _ in broken) == count


def test_an_app_that_is_switched_off_is_left_alone(tmp_path):
    case = Case(SERVICE_PORT, before=[in_spec("replicas: 0"), NO_AUTOSCALER])

    case.verify(tmp_path, only=("try", "check"))


def test_a_service_that_joins_the_manifests_must_have_the_port_of_its_route(tmp_path):
    service, _ = removed("Service", "store")
    moved = service.replace(*SERVICE_PORT)
    case = Case(added(moved), before=[(service, "")], verdict="unsafe", says="only port 8000")

    case.verify(tmp_path, only=("no cluster",))
