"""The facts and objects of the remarks on placement, by case and pod."""

HOST = "kubernetes.io/hostname"


FACTS = {
    ("n03-greater-than-a-label-that-is-no-number", "app"): {
        "label-not-an-integer": (
            {"key": "cores", "value": "sixteen", "operator": "Gt"},
            ["Node/n2"],
        ),
    },
    ("n03-greater-than-a-fraction", "app"): {
        "value-not-an-integer": ({"key": "cores", "value": "8.5", "operator": "Gt"}, []),
    },
    ("a04-the-terminating-twin-anchors-the-affinity", "solo-new"): {
        "not-the-first-of-its-kind": (
            {"pod_count": 1, "terminating_count": 1},
            ["Pod/default/solo-old"],
        ),
    },
    ("a06-repelled-from-another-namespace", "web"): {
        "repels-across-namespaces": (
            {"namespaces": [], "namespace_selector": "everything"},
            ["Pod/tenant-a/lonely"],
        ),
    },
    ("n11-nodes-not-initialized", "kube-system/coredns"): {
        "taint-of-condition": (
            {
                "key": "node.cloudprovider.kubernetes.io/uninitialized",
                "value": "true",
                "effect": "NoSchedule",
                "node_count": 3,
            },
            ["Node/n1", "Node/n2", "Node/n3"],
        ),
        "priority-is-no-toleration": (
            {"priority": 2000000000, "key": "node.cloudprovider.kubernetes.io/uninitialized"},
            [],
        ),
    },
    ("n01-label-and-taint-renamed", "operator"): {
        "label-key-unknown": (
            {
                "key": "node-role.kubernetes.io/master",
                "nearest_key": "node-role.kubernetes.io/control-plane",
                "node_count": 1,
            },
            ["Node/cp1"],
        ),
    },
    ("n10-node-not-ready", "web"): {
        "tolerated-with-other-effect": (
            {
                "key": "node.kubernetes.io/not-ready",
                "effect": "NoSchedule",
                "tolerated_effects": ["NoExecute"],
                "node_count": 1,
            },
            ["Node/n1"],
        ),
        "taint-of-condition": (
            {
                "key": "node.kubernetes.io/not-ready",
                "value": "",
                "effect": "NoSchedule",
                "node_count": 1,
            },
            ["Node/n1"],
        ),
    },
    ("t04-both-revisions-counted", "x-new-1"): {
        "minimum-held-by-closed-node": (
            {
                "topology_key": HOST,
                "domain": "cp1",
                "minimum": 0,
                "most_per_domain": 1,
                "node_count": 1,
                "closed_by": ["untolerated-taint"],
                "node_taints_policies": ["Ignore"],
            },
            ["Node/cp1"],
        ),
        "spread-counts": (
            {
                "topology_key": HOST,
                "pods_by_domain": {"cp1": 0, "cp2": 0, "cp3": 0, "w1": 1, "w2": 1, "w3": 1},
                "pods_by_revision": {"w1": {"old": 1}, "w2": {"old": 1}, "w3": {"old": 1}},
            },
            [],
        ),
    },
    ("t08-fewer-domains-than-the-minimum", "x-2"): {
        "too-few-domains": (
            {
                "topology_key": "topology.kubernetes.io/zone",
                "domain_count": 1,
                "min_domains": 2,
            },
            [],
        ),
        "spread-counts": (
            {
                "topology_key": "topology.kubernetes.io/zone",
                "pods_by_domain": {"z1": 1},
                "pods_by_revision": {},
            },
            [],
        ),
    },
    ("partner-waits-too", "shop-6c9f8d7b5c-x7k2p"): {
        "partner-waits": ({"partners": ["default/cache-0"]}, ["Pod/default/cache-0"]),
    },
}
