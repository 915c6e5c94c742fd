"""The links of a second app, which writes them in the other ways that the API allows.

It has ports by name, a default backend, omitted targets, a sidecar, selectors with expressions and
two namespaces. The cases were written without sight of the code, and are model-labelled.
"""

from pathlib import Path

import pytest

from tests.changes.detection.links.app import Case, assessment_of, replaced

APP = Path(__file__).with_name("second_app.yaml").read_text()

FIRST = "apiVersion: v1\nkind: ServiceAccount"
ORDERS_PORT, ORDERS_PROBE = (
    ("containerPort: 7070", "containerPort: 7171"),
    ("grpc: {port: 7070}", "grpc: {port: 7171}"),
)
WEB_PORT = "containerPort: 3000", "containerPort: 3001"
PROXY_PORT = "containerPort: 15000", "containerPort: 15001"
SITE = "{name: site, port: 3000}"
ARGS = 'args: [--orders, "http://orders:7000/v1"]'
STATS = "{name: stats, port: 9100", "{name: prom, port: 9100"
PUBLIC = "{name: public, port: 8443", "{name: public, port: 443"
BLOG = "{name: blog, port: {number: 443}}"
WAL = "        - {name: wal, mountPath: /var/lib/wal}\n"
WEB_REQUESTS = "{requests: {cpu: 100m, memory: 128Mi}}"
DNS = "  - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]\n"


def added(text):
    """Return the replacement that adds an object."""
    return FIRST, text + "\n---\n" + FIRST


def policy(spec):
    """Return the replacement that adds a NetworkPolicy."""
    kind = "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy"
    return added(f"{kind}\nmetadata: {{name: extra, namespace: shop}}\nspec: {spec}")


class Change(Case):
    """A change of the second app, with its verdict and a word that each broken link names."""

    def __init__(self, *replacements, verdict="ok", names=""):
        super().__init__(verdict=verdict)
        self.base = APP
        self.new = replaced(APP, replacements)
        self.names = names


CASES = {
    # Routes
    "ingress port name is renamed": Change(
        (SITE, "{name: www, port: 3000}"), verdict="unsafe", names="Ingress"
    ),
    "ingress by name and number moves": Change((SITE, "{name: site, port: 80, targetPort: 3000}")),
    "default backend loses its port": Change(
        ("{name: errors, port: 8081", "{name: errors, port: 8082"),
        verdict="unsafe",
        names="Ingress",
    ),
    "default backend names no service": Change(
        ("{service: {name: fallback,", "{service: {name: fall-back,"),
        verdict="caution",
        names="Ingress",
    ),
    "ingress to external name": Change((BLOG, "{name: blog, port: {number: 8443}}")),
    "ingress use annotation": Change((BLOG, "{name: redirect, port: {name: use-annotation}}")),
    "ingress names the target port": Change(
        (SITE, "{name: site, port: 80, targetPort: 3000}"),
        ("port: {name: site}", "port: {number: 3000}"),
        verdict="not-checked",  # it has no class
    ),
    "route across namespaces loses its port": Change(PUBLIC, verdict="unsafe", names="HTTPRoute"),
    "route moves with its port": Change(
        PUBLIC, ("namespace: shop, port: 8443}", "namespace: shop, port: 443}")
    ),
    "route loses its namespace": Change(
        ("{name: orders-public, namespace: shop, port", "{name: orders-public, port"),
        verdict="caution",
        names="HTTPRoute",
    ),
    "route names the port of the pod": Change(
        ("namespace: shop, port: 8443}", "namespace: shop, port: 7070}"),
        verdict="unsafe",
        names="HTTPRoute",
    ),
    # Target ports
    "omitted target stays behind": Change(WEB_PORT, verdict="unsafe", names="Service"),
    "omitted target moves with the port": Change(
        (SITE, "{name: site, port: 80}"), verdict="caution", names="Service"
    ),
    "old port is still in an argument": Change(
        WEB_PORT, (ARGS, ARGS[:-1] + ', "--also-listen=:3000"]')
    ),
    "statefulset port moves without service": Change(
        ("containerPort: 5432", "containerPort: 5433"), verdict="unsafe", names="Service"
    ),
    "dummy port of headless service": Change(
        ("{name: dummy, port: 1234}", "{name: dummy, port: 4321}")
    ),
    # Probes
    "grpc probe stays behind": Change(ORDERS_PORT, verdict="stuck", names="probe"),
    "grpc probe moves too": Change(ORDERS_PORT, ORDERS_PROBE),
    "tcp probe of daemonset stays behind": Change(
        ("containerPort: 9400", "containerPort: 9401"), verdict="unsafe", names="probe"
    ),
    "startup probe of sidecar stays behind": Change(PROXY_PORT, verdict="stuck", names="probe"),
    "startup probe of sidecar by name": Change(
        PROXY_PORT, ("/started, port: 15000", "/started, port: admin")
    ),
    # Addresses
    "short address in args has wrong port": Change(
        ("http://orders:7000", "http://orders:7070"), verdict="caution", names="7070"
    ),
    "address in command has wrong port": Change(
        ("orders.shop:7000", "orders.shop:7001"), verdict="caution", names="7001"
    ),
    "service port leaves its clients": Change(
        ("{name: api, port: 7000", "{name: api, port: 7100"), verdict="caution", names="7000"
    ),
    "service of an address is renamed in the url": Change(
        ("@db.shop", "@database.shop"), verdict="caution", names="database"
    ),
    "address of a pod of a headless service": Change(("@db.shop", "@db-0.db-peers.shop")),
    # Policies
    "namespace loses the label of a policy": Change(
        ("name: edge, labels: {zone: public}", "name: edge, labels: {zone: outer}"),
        verdict="caution",
        names="NetworkPolicy",
    ),
    "policy names namespace by its name": Change(
        ("{matchLabels: {zone: public}}", "{matchLabels: {kubernetes.io/metadata.name: edge}}")
    ),
    "policy peers are joined": Change(
        ("    - namespaceSelector:", "      namespaceSelector:"),
        verdict="caution",
        names="NetworkPolicy",
    ),
    "policy range ends too early": Change(
        ("endPort: 5499", "endPort: 5431"), verdict="caution", names="NetworkPolicy"
    ),
    "policy range shrinks": Change(("endPort: 5499", "endPort: 5432")),
    "policy names another port": Change(
        ("ports: [{port: api}]", "ports: [{port: grpc}]"), verdict="caution", names="NetworkPolicy"
    ),
    "policy has the port of the service": Change(
        ("ports: [{port: api}]", "ports: [{port: 7000}]"), verdict="caution", names="NetworkPolicy"
    ),
    "policy has the port of the pod": Change(("ports: [{port: api}]", "ports: [{port: 7070}]")),
    "policy has another protocol": Change(
        ("ports: [{port: api}]", "ports: [{port: api, protocol: UDP}]"),
        verdict="caution",
        names="NetworkPolicy",
    ),
    "policy forgets dns": Change((DNS, ""), verdict="caution", names="NetworkPolicy"),
    "policy denies egress of a pod without addresses": Change(
        policy("{podSelector: {matchLabels: {app: db}}, policyTypes: [Egress]}")
    ),
    "policy cuts off an ingress": Change(
        policy("{podSelector: {matchLabels: {app: web}}}"), verdict="caution", names="NetworkPolicy"
    ),
    # Budgets and monitors
    "budget expression loses its pods": Change(
        ("track: stable}", "track: main}"), verdict="caution", names="PodDisruptionBudget"
    ),
    "budget expression keeps its pods": Change(("track: stable}", "track: canary}")),
    "service monitor loses its label": Change(
        ("namespace: shop, labels: {scrape: web}", "namespace: shop, labels: {scrape: site}"),
        verdict="caution",
        names="ServiceMonitor",
    ),
    "service monitor loses its port": Change(STATS, verdict="caution", names="ServiceMonitor"),
    "service monitor moves with its port": Change(STATS, ("[{port: stats}]", "[{port: prom}]")),
    "pod monitor loses its port": Change(
        ("{name: status, containerPort", "{name: health, containerPort"),
        verdict="caution",
        names="PodMonitor",
    ),
    # Autoscalers, bindings and claims
    "autoscaler container loses its request": Change(
        (WEB_REQUESTS, "{requests: {cpu: 100m}}"),
        verdict="caution",
        names="HorizontalPodAutoscaler",
    ),
    "autoscaler container is renamed": Change(
        ("      - name: web\n", "      - name: site\n"),
        verdict="caution",
        names="HorizontalPodAutoscaler",
    ),
    "autoscaler request comes from the limit": Change(
        (WEB_REQUESTS, "{requests: {cpu: 100m}, limits: {memory: 128Mi}}")
    ),
    "autoscaler names another kind": Change(
        ("kind: Deployment, name: web}", "kind: StatefulSet, name: web}"),
        verdict="caution",
        names="HorizontalPodAutoscaler",
    ),
    "cluster binding moves to other namespace": Change(
        (
            "ServiceAccount, name: agent, namespace: edge}",
            "ServiceAccount, name: agent, namespace: shop}",
        ),
        verdict="caution",
        names="ClusterRoleBinding",
    ),
    "unused subject moves": Change(
        ("name: retired, namespace: edge}", "name: retired, namespace: shop}")
    ),
    "one of two claim templates is not mounted": Change(
        (WAL, ""), verdict="caution", names="claims"
    ),
    "empty dir is not mounted": Change(("        - {name: scratch, mountPath: /scratch}\n", "")),
}

NOT_IN_THE_MANIFESTS = "service of an address is renamed in the url", "no cluster"
"""Without a cluster, other manifests may have that Service, so this answer is a doubt."""


@pytest.mark.parametrize("command", ["try", "no cluster"])
@pytest.mark.parametrize("name", CASES)
def test_a_broken_link_is_named_and_a_harmless_change_is_ok(name, command, tmp_path):
    change = CASES[name]

    assessment = assessment_of(*change.commands(tmp_path)[command])

    if (name, command) == NOT_IN_THE_MANIFESTS:
        assert assessment["verdict"] == "not-checked"
        assert change.names in assessment["doubts"][0]["message"]
        return
    links = [risk["message"] for risk in assessment["risks"] if risk["code"] == "broken-link"]
    assert assessment["verdict"] == change.verdict
    assert bool(links) == bool(change.names)
    assert [message for message in links if change.names not in message] == []
