"""The short answer on a cluster with many node pools and long node names."""

import re

import pytest

from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.output.render.text.page import Style
from kschedx.output.render.text.why import render_why
from tests.builders import node, pod, setup, snapshot
from tests.screens import Screen, flat

POOLS = {"spot": 6, "data": 4, "ingress": 3, "ci": 2, "infra": 1, "": 5}


def screen(width: int, *, details: bool = False) -> str:
    objects = [pod("p", requests={"cpu": "2"})]
    for subnet, (taint, size) in enumerate(POOLS.items()):
        for host in range(size):
            name = f"ip-10-142-{subnet}-{host}.eu-central-1.compute.internal"
            objects.append(
                node(name, taints=[{"key": taint, "effect": "NoSchedule"}][: len(taint)])
            )
            objects.append(pod(f"on-{subnet}-{host}", requests={"cpu": "3"}, node=name))
    return render_why(
        why(snapshot(*objects), WhyQuestion("p"), setup()), Style(width, details=details)
    )


@pytest.mark.parametrize("width", [60, 80, 100])
def test_long_node_names_stay_within_the_width(width: int) -> None:
    assert max(map(len, screen(width).splitlines())) <= width


def test_pools_of_others_are_one_row_of_the_details() -> None:
    assert "Nodes" not in Screen.of(screen(100)).rows
    assert "16 5 other pools have taints" in flat(screen(100, details=True))


def test_new_node_pool_needs_the_label_that_the_pod_spreads_over() -> None:
    arch = "kubernetes.io/arch"
    rule = {
        "maxSkew": 1,
        "topologyKey": arch,
        "whenUnsatisfiable": "DoNotSchedule",
        "labelSelector": {"matchLabels": {"app": "web"}},
    }
    held = snapshot(
        node("a", labels={arch: "amd64"}),
        node("b", labels={arch: "arm64"}, taints=[{"key": "spot", "effect": "NoSchedule"}]),
        pod("first", labels={"app": "web"}, node="a"),
        pod("p", labels={"app": "web"}, spec={"topologySpreadConstraints": [rule]}),
    )
    question = WhyQuestion("p", with_fixes=True, all_fixes=True)
    text = render_why(why(held, question, setup()), Style())

    assert any(re.search("node pool .*arm64", fix.action) for fix in Screen.of(text).fixes)
    assert f"{arch}s" not in text
