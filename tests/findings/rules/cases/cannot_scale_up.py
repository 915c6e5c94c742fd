"""The cases of the rule cannot-scale-up, each with its expected findings. None has manifests."""

from tests.findings.rules.objects import Case
from tests.findings.waiting_faults import autoscaler
from tests.replay.simulate.clusters import cluster, deployment, node


def scaled_up_to(maximum):
    web = deployment("web", "1", "n1", "n1")
    return cluster(node("n1", "4"), web, autoscaler("default", maximum))


CASES: dict[str, Case] = {
    "the node takes the maximum": (scaled_up_to(4), [], []),
    "the maximum is one pod more": (
        scaled_up_to(5),
        [],
        [
            (
                "cannot-scale-up",
                "HorizontalPodAutoscaler default/web",
                "HorizontalPodAutoscaler default/web could reach only 4 of 5 pods: by then, "
                "the only node has too little free cpu",
            )
        ],
    ),
}
