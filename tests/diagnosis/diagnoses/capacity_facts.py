"""The facts and objects of the remarks on capacity, by case and pod."""

FACTS = {
    ("r07-sidecar-before-an-init-step", "app"): {
        "init-step-decides": (
            {"resource": "cpu", "init_container": "init", "request_milli": 300},
            [],
        ),
        "init-order": (
            {
                "resource": "cpu",
                "init_steps": ["init"],
                "sidecars": ["sidecar"],
                "request_milli": 300,
                "request_then_milli": 200,
            },
            [],
        ),
    },
    ("r01-pod-slots-used-up-and-two-cordoned", "web-x"): {
        "slots-not-usage": (
            {"pods": 2, "allocatable_pods": 2, "free_cpu_milli": 7800},
            ["Node/n3"],
        ),
    },
    ("r09-resource-that-nodes-do-not-report", "app"): {
        "resource-not-reported": (
            {"resource": "ephemeral-storage", "node_count": 2},
            ["Node/n1", "Node/n2"],
        ),
    },
    ("r14-daemon-pod-of-equal-priority", "agent-w1"): {
        "slots-not-usage": (
            {"pods": 3, "allocatable_pods": 3, "free_cpu_milli": 3700},
            ["Node/w1"],
        ),
        "victims-of-equal-priority": ({"priority": 0, "node_count": 1}, ["Node/w1"]),
    },
    ("e02-budget-violated-all-the-same", "important"): {
        "budgets-by-status": (
            {
                "node": "n1",
                "violations": 1,
                "disruptions_allowed": {"default/a": 1},
                "status_outdated": [],
            },
            ["PodDisruptionBudget/default/a"],
        ),
    },
    ("victims-that-started-together", "important"): {
        "victims-are-open": ({"node": "n1"}, ["Pod/default/web-1"]),
    },
    ("e11-may-not-preempt", "p"): {
        "never-preempts": (
            {"priority_class": "batch-high", "priority": 100000},
            ["PriorityClass/batch-high"],
        ),
    },
    ("e04-nomination-that-no-longer-fits", "p1"): {
        "room-held-by-nomination": (
            {"held": {"cpu": "3"}, "waiting_pod_count": 1},
            ["Node/n1", "Pod/default/p3"],
        ),
    },
    ("raised-by-vpa", "ml-6c9f8d7b5c-x7k2p"): {
        "set-by-autoscaler": ({"autoscaler": "ml", "resource": "cpu"}, []),
    },
    ("rollout-paused", "feed-6c9f8d7b5c-x7k2p"): {
        "deployment-paused": ({"deployment": "default/feed"}, ["Deployment/default/feed"]),
    },
}
