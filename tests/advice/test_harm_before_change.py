"""The Harm of a fix for a planned change is that of its commands, and then of the change."""

import json

from tests.advice.cards import output_of
from tests.replay.simulate.clusters import deployment, node

APART = {
    "podAntiAffinity": {
        "requiredDuringSchedulingIgnoredDuringExecution": [
            {
                "topologyKey": "kubernetes.io/hostname",
                "labelSelector": {"matchLabels": {"app": "web"}},
            }
        ]
    }
}
TIGHT = [
    *map(node, ("n1", "n2", "n3")),
    {
        "apiVersion": "scheduling.k8s.io/v1",
        "kind": "PriorityClass",
        "metadata": {"name": "high"},
        "value": 1000,
    },
    *deployment("web", "1", "n1", "n2", "n3", affinity=APART),
    *deployment("api", "2", "n1", "n2", priorityClassName="high", priority=1000),
    *deployment("cron", "1500m", "n3"),
]


def fixes():
    return json.loads(output_of(TIGHT, "simulate-upgrade", "deploy/api", "-o", "json"))["fixes"]


def harm_of(fix):
    return [row["text"] for row in fix["rows"] if row["label"] == "Harm"]


def test_fix_names_the_outage_that_it_makes_certain():
    fix = next(fix for fix in fixes() if fix["remedyKind"] == "priority")

    assert any("default/cron would have no Ready pod" in line for line in harm_of(fix))
    assert any("would lose 3 pods, at most 1 at a time" in line for line in harm_of(fix))
    assert fix["outcome"]["lowestReady"] == 2


def test_harm_has_one_line_for_a_workload():
    assert max(sum("default/web" in line for line in harm_of(fix)) for fix in fixes()) == 1


def test_workload_is_not_named_as_its_own_preemptor():
    patch = '{"spec":{"template":{"spec":{"priorityClassName":"high","priority":null}}}}'
    script = f"kubectl patch deploy/web -p '{patch}'"
    answer = " ".join(output_of(TIGHT, "try", "--no-fixes", script).split())

    assert "Its new pods preempt its old ones." in answer
