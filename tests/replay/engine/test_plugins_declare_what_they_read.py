"""A filter that reads a pod's labels and declares nothing: `why` and a rollout agree."""

from collections.abc import Iterator, Mapping
from typing import Any, ClassVar

import pytest

from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.answers.question.setup import Setup, set_up
from kschedx.answers.rollouts.upgrade import simulate_upgrade
from kschedx.model.api.release import Release
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.placement import FailedRequirement, NodeAffinityMismatch
from kschedx.replay.engine.plugin import FilterPlugin, Prepared
from kschedx.replay.schedulers.choice import SchedulerChoice
from kschedx.replay.schedulers.kube import profile
from tests.replay.simulate.clusters import cluster, node, options, pod, stateful_set, workload


class Rows(FilterPlugin):
    """A pod takes a node of its own row."""

    name: ClassVar[str] = "Rows"

    @classmethod
    def from_args(cls, args: Mapping[str, Any], release: Release) -> Rows:
        return cls()

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        return Prepared(pod.labels.get("row", ""))

    def filter(self, state: str, node: NodeView) -> Iterator[Cause]:
        if state and node.labels.get("row") != state:
            yield NodeAffinityMismatch((FailedRequirement("row", "In", (state,), None),))


@pytest.fixture
def setup(monkeypatch: pytest.MonkeyPatch) -> Setup:
    monkeypatch.setattr(profile, "_BY_NAME", {**profile._BY_NAME, Rows.name: Rows})
    plugins = {"multiPoint": {"enabled": [{"name": Rows.name}]}}
    configuration = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [{"schedulerName": "default-scheduler", "plugins": plugins}],
    }
    return set_up(SchedulerChoice(configuration=configuration))


@pytest.mark.parametrize("row", ["a", "b"])
def test_why_and_simulation_distinguish_pods_that_differ_only_in_a_label(
    setup: Setup, row: str
) -> None:
    """Only the pod of row a can take the room that db-0 leaves, whichever is tried first."""
    rows = {"early": "b" if row == "a" else "a", "late": row}
    snapshot = cluster(
        node("a1", "2", labels={"row": "a"}),
        stateful_set("db", "2", "a1"),
        *(pod(name, "2", labels={"row": row}) for name, row in rows.items()),
    )
    in_row_a = next(name for name, row in rows.items() if row == "a")

    report = simulate_upgrade(snapshot, [with_restart(workload(snapshot, "db"))], setup, options())
    causes = {
        name: [
            blocker.cause.plugin
            for blocker in why(snapshot, WhyQuestion(name), setup).explanations[0].blockers
        ]
        for name in rows
    }

    assert [each.pod for each in report.worst.thieves] == [f"default/{in_row_a}"]
    assert {name: "Rows" in plugins for name, plugins in causes.items()} == {
        name: row == "b" for name, row in rows.items()
    }
