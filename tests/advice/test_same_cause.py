"""Workloads with the same cause get one fix, also those whose pods come only later."""

import re

import pytest

from tests.advice.cards import applied, manifest_of, output_of, tried
from tests.advice.objects import cron_job, with_container
from tests.replay.simulate.clusters import daemon_set, deployment, node, stateful_set

NODES = [node("n1", labels={"pool": "apps"}), node("n2", labels={"pool": "apps"})]
NAMES = "api", "shop", "web"
ON_DELETE = {"updateStrategy": {"type": "OnDelete"}}
in_try_and_check = pytest.mark.parametrize("command", ["try", "check"])


def with_new_selector(item):
    changed = manifest_of(item)
    changed["spec"]["selector"]["matchLabels"]["tier"] = "backend"
    changed["spec"]["template"]["metadata"]["labels"]["tier"] = "backend"
    return changed


def test_three_deployments_get_one_fix():
    running = [each for name in NAMES for each in deployment(name, "500m", "n1")]
    changed = [with_container(deployment(name, "9", ""), image="app:2")[0] for name in NAMES]

    first = applied([*NODES, *running], *changed).shown[0]

    assert re.search(r"Deployment \S*api .*, and likewise in shop and web", first.action)
    assert first.text.count("+ cpu: 500m") == 3
    assert first.is_complete


@in_try_and_check
def test_three_cron_jobs_get_one_fix_under_their_own_names(command):
    stored = [*NODES, *(cron_job(name, "500m") for name in NAMES)]
    changed = [manifest_of(cron_job(name, "9")) for name in NAMES]
    question = "kubectl apply -f change.json" if command == "try" else "change.json"

    screen = output_of(stored, command, "--details", question, manifests=changed)

    first = applied(stored, *changed, command=command).shown[0]
    assert re.search(r"CronJob \S*api .*, and likewise in shop and web", first.action)
    assert first.text.count("+ cpu: 500m") == 3
    assert "-next-run" not in screen


def test_workload_with_another_cause_is_not_part_of_the_fix():
    too_large = deployment("api", "9", "")[0]
    misspelt = deployment("web", "1", "", nodeSelector={"pool": "appz"})[0]

    card = applied(NODES, too_large, misspelt)

    assert card.shown
    assert not any("likewise" in fix.action for fix in card.fixes)


def test_three_refused_selectors_are_one_fix_and_no_alternatives():
    workloads = [deployment(name, "100m", "n1") for name in NAMES]
    stored = [*NODES, *(each for workload in workloads for each in workload)]

    card = applied(stored, *(with_new_selector(workload[0]) for workload in workloads))

    (fix,) = (fix for fix in card.fixes if "--cascade=orphan" in fix.text)
    assert re.findall(r"kubectl delete deployment/(\w+)", fix.text) == list(NAMES)


@in_try_and_check
def test_pod_that_comes_only_after_a_deletion_gets_a_fix(command):
    running = stateful_set("web", "500m", "n1", workload_spec=ON_DELETE)
    (changed,) = with_container(running[:1], image="app:2", resources={"requests": {"cpu": "9"}})

    fix = applied([*NODES, *running], changed, command=command).fix("lower-request")

    assert (fix.is_complete, "+ cpu: 500m" in fix.text) == (True, True)


def test_next_run_of_a_cron_job_gets_a_fix_against_a_new_taint():
    card = tried([node("n1"), cron_job("report", "1")], "kubectl taint nodes n1 team=db:NoSchedule")

    fix = card.fix("add-toleration")
    assert "CronJob default/report" in fix.action
    assert "-next-run" not in fix.text


def test_request_of_a_new_init_container_is_lowered_in_all_workloads():
    running = [each for name in NAMES for each in deployment(name, "100m", "n1")]
    changed = []
    for name in NAMES:
        migrate = {"name": "migrate", "image": name, "resources": {"requests": {"cpu": "4100m"}}}
        changed.append(deployment(name, "100m", "", initContainers=[migrate])[0])

    card = applied([*NODES, node("n3"), node("n4"), *running], *changed)

    assert "likewise in shop and web" in card.fix("lower-request").action


def test_daemon_set_that_leaves_its_nodes_is_told_why():
    items = daemon_set("agent", "100m", "n1", "n2")
    match = {"key": "kubernetes.io/arch", "operator": "In", "values": ["arm64"]}
    required = {"nodeSelectorTerms": [{"matchExpressions": [match]}]}
    changed = manifest_of(items[0])
    changed["spec"]["template"]["spec"]["affinity"] = {
        "nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": required}
    }

    screen = output_of([*NODES, *items], "try", "kubectl apply -f change.json", manifests=[changed])

    assert "excludes n1 (kubernetes.io/arch in (arm64))" in " ".join(screen.split())
