"""Filtering alike nodes together gives each node the result that it gets on its own."""

import gzip

import msgspec
import pytest

from kschedx.base.errors import KschedxError
from kschedx.model.api.release import parse_release
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from tests.conformance.replay import Case
from tests.conformance.vectors import CASES
from tests.loading import snapshot_from_objects

FAMILIES = sorted(path.name.partition(".")[0] for path in CASES.glob("*.cases.jsonl.gz"))
CASES_PER_FAMILY = 60


@pytest.mark.law
@pytest.mark.parametrize("family", FAMILIES)
def test_grouped_results_equal_those_of_single_nodes(family):
    release = parse_release("1.38.0" if family.startswith("devices-new-") else "1.35.4")
    scheduler = KubeScheduler(release)
    with gzip.open(CASES / f"{family}.cases.jsonl.gz", "rb") as file:
        lines = file.read().splitlines()[:CASES_PER_FAMILY]
    compared = 0
    for line in lines:
        case = msgspec.json.decode(line, type=Case)
        try:
            snapshot = snapshot_from_objects(case.objects, release)
            cluster = ClusterView.of(snapshot, Accounting.of(release))
            rules = scheduler.prepare_rules(cluster.find_pod(case.pod), cluster)
            nodes = (node for name, node in cluster.nodes.items() if rules.evaluates(name))
            single = [(node.name, rules.trace(node)) for node in nodes]
        except KschedxError, CycleError, KeyError:  # KeyError: a pod of another scheduler
            continue

        grouped = rules.traces(cluster, every=True)

        assert list(grouped.items()) == single, case.id
        assert list(grouped.causes_by_node.items()) == [
            (name, trace.causes) for name, trace in single
        ]
        for outcome in FilterResult:
            names = tuple(name for name, trace in single if trace.outcome is outcome)
            assert grouped.nodes_with_outcome(outcome) == names
        compared += 1
    assert compared > len(lines) / 2
