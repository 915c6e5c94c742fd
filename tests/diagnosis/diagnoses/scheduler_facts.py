"""The facts and objects of the remarks on schedulers, by case and pod."""

FACTS = {
    ("g01-gate-that-nobody-lifts", "train"): {
        "gates-by-owner": (
            {
                "gates": ["q.example/admission", "team.example/approval"],
                "owners": ["q.example", "team.example"],
            },
            [],
        ),
    },
    ("g02-scheduler-that-nobody-serves", "web"): {
        "nobody-has-tried": ({"scheduler_name": "my-sched"}, ["Pod/default/web"]),
    },
    ("g03-scheduler-name-with-a-typo", "web"): {
        "similar-scheduler-name": ({"scheduler_name": "vocalno", "similar": "volcano"}, []),
        "nobody-has-tried": ({"scheduler_name": "vocalno"}, ["Pod/default/web"]),
    },
    ("n05-message-that-misses-a-node", "agent-w8"): {
        "view-may-differ": ({"recorded_node_count": 8, "nodes_accounted_for": 7}, []),
    },
}
