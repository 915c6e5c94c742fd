"""A card says each fact once, and leaves to --details what is not about the problem."""

import pytest

from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.fix import Fix
from kschedx.advice.fixes import Fixes
from kschedx.output.reports.cards.card import WhatToDo
from kschedx.rows.row import Label, Row
from tests.advice.cards import manifest_of, output_of
from tests.advice.objects import cron_job, with_container
from tests.questions import ask_about
from tests.replay.simulate.clusters import daemon_set, deployment, node, stateful_set
from tests.replay.simulate.drains import ZONE, with_volumes
from tests.screens import Screen, flat

NODES = [node("n1"), node("n2")]
NAMES = "api", "shop", "web"
ORDER = "alphabetical order"


def applying(stored, changed, *options):
    return output_of(stored, "try", *options, "kubectl apply -f change.json", manifests=changed)


def running(*names):
    return [*NODES, *(each for name in names for each in deployment(name, "500m", "n1"))]


def test_workloads_with_the_same_risk_share_one_line_and_one_diff():
    changed = [deployment(name, "9", "")[0] for name in NAMES]

    screen = Screen.of(applying(running(*NAMES), changed))

    assert screen.verdict.endswith("Deployments shop and web have the same risk.")
    assert "Harm" not in screen.rows
    diff = screen.fixes[0].rows["In git"]
    assert diff.count("+ cpu: 500m") == 1
    assert diff.endswith("the same in Deployment shop and Deployment web")


def test_details_have_the_risk_of_each_workload():
    changed = [deployment(name, "9", "")[0] for name in NAMES]

    text = flat(applying(running(*NAMES), changed, "--details"))

    for name in NAMES:
        assert f"the rollout of Deployment default/{name} would deadlock" in text


def test_cron_jobs_share_one_diff_too():
    stored = [*NODES, *(cron_job(name, "500m") for name in NAMES)]
    changed = [manifest_of(cron_job(name, "9")) for name in NAMES]

    diff = Screen.of(applying(stored, changed)).fixes[0].rows["In git"]

    assert diff.count("+ cpu: 500m") == 1
    assert diff.endswith("the same in CronJob shop and CronJob web")


def test_workload_with_another_cause_keeps_its_own_line():
    too_large = deployment("api", "9", "")[0]
    misspelt = deployment("web", "500m", "", nodeSelector={"pool": "appz"})[0]

    harm = Screen.of(applying(running("api", "web"), [too_large, misspelt])).rows["Harm"]

    assert "Deployment default/web would deadlock" in harm
    assert "pool=appz" in harm


def test_strategy_on_delete_is_explained_once():
    on_delete = {"updateStrategy": {"type": "OnDelete"}}
    sets = [stateful_set(name, "100m", "n1", workload_spec=on_delete) for name in NAMES]
    changed = [manifest_of(with_container(each, image="app:2")[0]) for each in sets]

    text = flat(applying([*NODES, *(item for each in sets for item in each)], changed))

    assert text.count("OnDelete") == 1
    assert "StatefulSets shop and web have the same risk" in text


@pytest.mark.parametrize(("full_nodes", "is_assumed"), [(["n1", "n2"], False), (["n1"], True)])
def test_order_of_a_daemon_sets_nodes_is_assumed_only_if_it_matters(full_nodes, is_assumed):
    stored = [*NODES, *daemon_set("agent", "100m", "n1", "n2")]
    stored += deployment("large", "3", *full_nodes)
    changed = [manifest_of(daemon_set("agent", "2")[0])]

    screen = Screen.of(applying(stored, changed))

    assert screen.verdict.endswith("at its first pod. Node n1 has too little free cpu.")
    assert (ORDER in screen.rows.get("Unsure", "")) == is_assumed
    assert screen.rows.get("Nodes", "").startswith("n2 also lacks room") != is_assumed


@pytest.mark.parametrize("probes", [{}, {"startupProbe": {"tcpSocket": {"port": 80}}}])
def test_time_of_a_rollout_with_a_probe_reads_as_an_assumption(probes):
    changed = with_container(deployment("web", "500m", "n1"), image="app:2", **probes)[0]

    verdict = Screen.of(applying(running("web"), [manifest_of(changed)])).verdict

    assert verdict.startswith("OK")
    assert ("(assuming that a pod starts in 10s)" in verdict) == bool(probes)


def test_row_that_fixes_share_stands_under_the_first_and_names_the_others():
    wait = Row(Label.RESULT, "at the next try", is_said_once=True)
    fix = Fix((ManualStep("Wait"),))
    to_do = WhatToDo(Fixes((fix, *[fix.with_rows(wait)] * 2)))

    def texts(*, details):
        shown = (each.notes for _, each in to_do.shown_fixes(details=details))
        return [[row.text for row in rows if not row.is_detail] for rows in shown]

    assert texts(details=False) == [[], ["at the next try (also for fix 3)"], []]
    assert texts(details=True) == [[], ["at the next try"], ["at the next try"]]


def test_volume_in_a_zone_without_a_node_of_the_pool_names_the_pool(tmp_path):
    label = "eks.amazonaws.com/nodegroup"
    zones = {"general": "a", "data": "b"}
    nodes = [
        node(f"{pool}-{number}", labels={label: pool, ZONE: zone})
        for pool, zone in zones.items()
        for number in range(5)
    ]
    database = with_volumes(stateful_set("db", "1", "", nodeSelector={label: "data"}), ZONE, "a")

    verdict = Screen.of(ask_about(tmp_path, [*nodes, *database], "why", "sts/db").out).verdict

    assert verdict.endswith("its volume is in zone a, where pool data has no node.")


def test_cluster_without_metrics_is_not_said_to_have_failed():
    full = [node("n1"), *deployment("other", "3", "n1")]
    web = manifest_of(deployment("web", "2", "")[0])

    screen = flat(output_of(full, "check", "change.json", manifests=[web]))

    assert "too little free cpu" in screen
    assert "metrics API" not in screen
