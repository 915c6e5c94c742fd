"""A NetworkPolicy that newly denies a connection which an address or a route shows."""

import pytest

from tests.changes.detection.links.app import (
    BUDGET,
    PEER,
    TIER,
    Case,
    added,
    assessment_of,
    removed,
)
from tests.changes.detection.links.clients import (
    CACHE_URL,
    WITH_IP,
    caution,
    client,
    links_in,
)

TO_CACHE = "from Deployment shop/store to Service shop/cache"
ROUTE = "from Ingress shop/store to Service shop/store"
DNS = "the DNS lookups of Deployment shop/store"
PORTS = "ports: [{port: 6379}]"
FROM_STORE = "from: [{podSelector: {matchLabels: {app: store, tier: front}}}]"
ALLOW_DNS = "{to: [{namespaceSelector: {}}], ports: [{port: 53, protocol: UDP}]}"
ALLOW_CACHE = "{to: [{podSelector: {matchLabels: {app: cache}}}], ports: [{port: redis}]}"
INTERNET = "{cidr: 0.0.0.0/0, except: [10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16]}"
OFFICE = "{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: office}}}"
TEAM = "{namespaceSelector: {matchLabels: {team: sales}}}"
REPORT = client("cache.shop.svc:6379", "office")
NAMESPACE = (
    "apiVersion: v1\nkind: Namespace\nmetadata: {name: office, labels: {team: sales}}\n---\n"
)
FIRST = "apiVersion: v1\nkind: ServiceAccount"


def policy(spec, selector="{}"):
    return added(
        "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\n"
        f"metadata: {{name: more, namespace: shop}}\nspec: {{podSelector: {selector}, {spec}}}"
    )


def egress(*rules):
    return policy(f"policyTypes: [Egress], egress: [{', '.join(rules)}]")


def ingress_of_store(rule):
    return policy(f"ingress: [{rule}]", "{matchLabels: {app: store}}")


def also_from(peer):
    return (
        "{podSelector: {matchLabels: {app: store, tier",
        f"{peer}, {{podSelector: {{matchLabels: {{app: store, tier",
    )


CASES = {
    "client-loses-its-label": caution(
        TIER, BUDGET, says="allows pods with tier=front, but those of Deployment shop/store have"
    ),
    "label-moves-everywhere": Case(TIER, BUDGET, PEER),
    "port-slip": caution(
        (PORTS, "ports: [{port: 6397}]"), says="allows port 6397, but the requests go to port 6379"
    ),
    "port-by-name": Case((PORTS, "ports: [{port: redis}]")),
    "unknown-port-name": caution((PORTS, "ports: [{port: cache}]"), says=TO_CACHE),
    "range-with-the-port": Case((PORTS, "ports: [{port: 6000, endPort: 6379}]")),
    "range-without-the-port": caution(
        (PORTS, "ports: [{port: 6000, endPort: 6378}]"), says=TO_CACHE
    ),
    "other-protocol": caution((PORTS, "ports: [{port: 6379, protocol: UDP}]"), says=TO_CACHE),
    "all-tcp-ports": Case((PORTS, "ports: [{protocol: TCP}]")),
    "port-of-pods-counts": Case(
        ("port: 6379, targetPort", "port: 80, targetPort"), ("svc:6379", "svc:80"), before=[WITH_IP]
    ),
    "port-of-pods-moves": caution(
        ("containerPort: 6379", "containerPort: 6380"), says="go to port 6380", before=[WITH_IP]
    ),
    "policies-add-up": Case(
        (PORTS, "ports: [{port: 6397}]"),
        before=[policy("ingress: [{ports: [{port: redis}, {port: http}]}]")],
    ),
    "address-block-may-allow": Case((FROM_STORE, "from: [{ipBlock: {cidr: 10.0.0.0/8}}]")),
    "denied-already": Case(
        (PORTS, "ports: [{port: 1}]"), before=[(FROM_STORE, "from: [" + OFFICE + "]")]
    ),
    "denied-already-and-one-more-port": Case(
        ("targetPort: redis}]", "targetPort: redis}, {name: stats, port: 9121}]"),
        before=[(PORTS, "ports: [{port: 1}]")],
    ),
    "no-address-shows-it": Case((PORTS, "ports: [{port: 1}]"), before=[(CACHE_URL, "cache")]),
    "allowing-policy-loses-its-pods": caution(
        ("podSelector: {matchLabels: {app: cache}}", "podSelector: {matchLabels: {app: caches}}"),
        says="NetworkPolicy shop/cache, which allowed them, is for pods with app=caches",
        before=[removed("Ingress", "store"), policy("policyTypes: [Ingress]")],
    ),
    "deny-all-ingress": caution(policy("policyTypes: [Ingress]"), says=ROUTE),
    "egress-rules-limit-ingress-too": caution(policy("egress: [{}]"), says=ROUTE),
    "only-own-namespace": caution(ingress_of_store("{from: [{podSelector: {}}]}"), says=ROUTE),
    "route-from-anywhere": Case(ingress_of_store("{ports: [{port: 8080}]}")),
    "route-from-any-namespace": Case(ingress_of_store("{from: [{namespaceSelector: {}}]}")),
    "route-has-port-of-service": caution(ingress_of_store("{ports: [{port: 80}]}"), says=ROUTE),
    "no-route": Case(policy("policyTypes: [Ingress]"), before=[removed("Ingress", "store")]),
    "deny-all-egress": caution(egress(), says=(DNS, TO_CACHE)),
    "egress-forgets-dns": caution(egress(ALLOW_CACHE), says=DNS),
    "egress-with-dns": Case(egress(ALLOW_DNS, ALLOW_CACHE)),
    "egress-only-to-internet": caution(
        egress(ALLOW_DNS, f"{{to: [{{ipBlock: {INTERNET}}}]}}"), says=TO_CACHE
    ),
    "no-dns-without-address": Case(egress(), before=[(CACHE_URL, "10.0.0.1:6379")]),
    "new-client-is-not-allowed": caution(client("cache:6379"), says="from Deployment shop/report"),
    "namespace-by-name": Case(
        (TEAM, OFFICE), before=[REPORT, also_from(TEAM), (FIRST, NAMESPACE + FIRST)]
    ),
    "namespace-is-dropped": caution(
        (OFFICE + ", ", ""),
        says="from Deployment office/report",
        before=[REPORT, also_from(OFFICE)],
    ),
    "namespace-loses-its-label": caution(
        ("labels: {team: sales}", "labels: {team: trade}"),
        says="allows namespaces with team=sales, but namespace office has team=trade",
        before=[REPORT, also_from(TEAM), (FIRST, NAMESPACE + FIRST)],
    ),
    "host-network": Case(egress(), before=[("serviceAccountName: store", "hostNetwork: true")]),
}


@pytest.mark.parametrize("name", CASES)
def test_a_policy_is_a_risk_only_if_it_newly_denies_a_shown_connection(name, tmp_path):
    CASES[name].verify(tmp_path)


def cilium(selector):
    return added(
        "apiVersion: cilium.io/v2\nkind: CiliumNetworkPolicy\n"
        f"metadata: {{name: outside, namespace: shop}}\nspec: {{endpointSelector: {selector}}}"
    )


def calico(selector):
    return added(
        "apiVersion: crd.projectcalico.org/v1\nkind: GlobalNetworkPolicy\n"
        f'metadata: {{name: outside}}\nspec: {{selector: "{selector}"}}'
    )


PLUGIN_CASES = {
    "calico-selects-all": Case(calico("all()"), verdict="not-checked"),
    "calico-selects-no-pod": Case(calico("app == 'other'")),
    "selects-running-pods": Case(
        cilium('{matchLabels: {"k8s:app": store}}'), verdict="not-checked"
    ),
    "selects-no-pod": Case(cilium("{matchLabels: {app: other}}")),
}


@pytest.mark.parametrize("name", PLUGIN_CASES)
@pytest.mark.usefixtures("any_definition")
def test_a_policy_of_a_plugin_is_a_doubt_if_it_selects_running_pods(name, tmp_path):
    PLUGIN_CASES[name].verify(tmp_path)


def test_an_unchanged_policy_of_cilium_may_allow_what_others_deny(tmp_path):
    case = Case(policy("policyTypes: [Ingress]"), before=[cilium("{}")])
    case.verify(tmp_path, only=("no cluster",))


def test_a_pruned_policy_leaves_its_pods_to_the_one_that_denies(tmp_path):
    base = removed("Ingress", "store"), policy("policyTypes: [Ingress]")
    command = Case(removed("NetworkPolicy", "cache"), before=base).commands(tmp_path)["no cluster"]
    (message,) = links_in(assessment_of(*command, "--prune"))
    assert "the change deletes NetworkPolicy shop/cache" in message
