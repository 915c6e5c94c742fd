"""An error of a filter plugin is an answer in every view, never an internal error."""

import itertools
from collections.abc import Callable, Iterable
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from kschedx.answers.pending.watch import watch
from kschedx.cli.arguments.options import Display, Sources
from kschedx.cli.main import run
from kschedx.cli.sources.needs import Needs
from kschedx.cli.sources.reading import read_cluster_and_setup
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.schedulers.kube.plugins.dynamic_resources import DynamicResources
from kschedx.replay.schedulers.kube.plugins.node_resources_fit import NodeResourcesFit
from tests.questions import shared_reading

HOSTILE = Path(__file__).parents[1] / "fixtures" / "hostile"
VIEWS = [
    "why",
    "why POD",
    "why POD --nodes --all-fixes",
    "why POD --node NODE",
    "why POD -o html",
    "preempt POD",
    "score POD",
    "verify",
    "snapshot - --redact",
    "simulate-upgrade --all",
    "simulate-drain NODE --ignore-daemonsets --force",
]


@shared_reading()
def failures(file: str, pod: str, node: str, views: Iterable[str] = VIEWS) -> list[str]:
    lines = (view.replace("POD", pod).replace("NODE", node) for view in views)
    failed = [line for line in lines if run([*line.split(), "-q", "-f", file]) == 4]
    watch(
        *read_cluster_and_setup(Sources([file]), Display(quiet=True), Needs()),
        None,
        datetime(2026, 1, 1, tzinfo=UTC),
    )
    return failed


def test_selector_error_during_preemption_is_no_internal_error() -> None:
    file = str(HOSTILE / "nodes-table-selector-error.yaml")

    assert failures(file, "default/second", "n1") == []


EXAMPLES = [
    (NodeResourcesFit, "example:pending", "prod/api-7", "worker-2"),
    (NodeResourcesFit, "example:upgrade", "batch/report-x", "worker-1"),
    (DynamicResources, "example:devices", "ml/training", "gpu-1"),
]
WHERE: dict[str, Callable[[NodeView, str], bool]] = {
    "on one node": lambda node, name: node.name == name,
    "on the other nodes, and new ones": lambda node, name: node.name != name,
    "once a pod has left": lambda node, name: len(node.pods) < 2,
}


@pytest.mark.parametrize(("example", "where"), list(itertools.product(EXAMPLES, WHERE)))
def test_filter_error_is_no_internal_error(
    example: Any, where: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    plugin, file, pod, name = example
    works = plugin.filter

    def fails(self: Any, state: Any, node: NodeView) -> Any:
        if WHERE[where](node, name):
            raise CycleError("the filter fails")
        return works(self, state, node)

    monkeypatch.setattr(plugin, "filter", fails)

    # Pseudonyms would move an error that depends on the node's name.
    assert failures(file, pod, name, (view for view in VIEWS if "--redact" not in view)) == []
