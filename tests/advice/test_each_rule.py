"""Each named rule keeps a fix off a card, and that fix comes back if the rule is removed."""

import gzip
import json
from collections.abc import Callable
from typing import NamedTuple
from unittest import mock

import pytest
import yaml

from kschedx.advice import pipeline
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.move_price import MovePrice
from kschedx.advice.edits.moves import MovePod
from kschedx.advice.edits.nodes import LabelNode, Uncordon
from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.edits.workloads import SetStrategy
from kschedx.advice.fix import Fix, FixContext
from kschedx.advice.fixes import Fixes
from kschedx.advice.pipeline import KnownFixes, advise
from kschedx.advice.problem import Problem, UserChange
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.rules import FIX_RULES
from kschedx.advice.trial import Proof
from kschedx.base.record import replace
from tests import builders
from tests.advice.cards import asked, of_cell, of_release, why
from tests.advice.objects import namespaced, operated, quota, tainted_node
from tests.advice.on_call import recorded_answer
from tests.advice.order_cases import after_deadlock, option
from tests.cases.clusters import cluster_file
from tests.changes.detection.changes import CHANGES
from tests.questions import FIXTURES, QUESTIONS, ask, shared_reading
from tests.replay.simulate.clusters import budget, deployment, node, pod

CARD, DETAILS, WARNINGS = "on the card", "in the details", "in the warnings"
SEARCH = "kschedx.advice.trials.search"
NODE_SEARCH = "kschedx.advice.remedies.node_search.search"
IDLE_SEARCH = "kschedx.advice.remedies.lower_idle_request.search"


class Case(NamedTuple):
    question: Callable[[], object]
    loser: str
    """The codes of the edits of the fix that loses by the rule."""
    place_without_rule: str = CARD


def recorded(name, *options):
    return lambda: ask(*QUESTIONS[name], "-o", "json", *options)


def cell(command, name):
    return lambda: of_cell(command, name)


def change(name):
    return lambda: CHANGES[name].answer("-o", "json")


def pasted(name):
    return lambda: ask("why", "-f", str(FIXTURES / "pasted" / name), "-o", "json")


def drain_of_operators_pod():
    web, *owned = deployment("web", "1", "n1")
    items = [node("n1"), node("n2"), operated(web), *owned, budget("web", "web", minAvailable=1)]
    return asked(items, "simulate-drain", "n1")


def beside_new_node(*candidates, **facts):
    """Return a problem that has these candidates, and a harmless one that reaches the goal."""
    known = [*candidates, option(RemedyKind.GROW_POOL)]
    return lambda: advise(KnownFixes(known, Problem(**facts)))


def rollout_without_room_for_all():
    """Stopping old pods places the first new one, but the node of the second takes no new pod."""
    web, old_set, *old_pods = deployment("web", "3", "n1", "n2")
    _, new_set, waiting = deployment("web", "3", "")
    new_set, waiting = json.loads(json.dumps([new_set, waiting]).replace("web-old", "web-new"))
    web["spec"]["template"] = new_set["spec"]["template"]
    for spec in (web["spec"]["template"]["spec"], waiting["spec"]):
        spec["containers"][0]["image"] = "app:2"
    nodes = node("n1"), tainted_node("n2", "reserved")
    why([*nodes, web, old_set, *old_pods, new_set, waiting], "deploy/web")


def taint_that_keeps_out_the_provisioner_too():
    disk = {"provisioner": "rancher.io/local-path", "volumeBindingMode": "WaitForFirstConsumer"}
    disk |= {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "d"}}
    claim = namespaced("PersistentVolumeClaim", "data", "v1", spec={"storageClassName": "d"})
    user = pod("p", "1", volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}])
    provisioner = deployment("local-path-provisioner", "1", "")
    why([tainted_node("n1", "team"), *provisioner, disk, claim, user], "p")


def bare_pod_older_than_its_quota():
    why([node("n1", "2"), quota({"limits.memory": "40Gi"}), pod("p", "2200m")], "p")


def new_selector_of_a_small_node():
    others = [node("n1"), node("n2", "500m", labels={"disk": "ssd"})]
    new = deployment("web", "1", "", nodeSelector={"disk": "ssd"})
    of_release("why", others, deployment("web", "1", "n1"), new)


def rollout_that_moves_a_neighbour():
    """Only keycloak is known to be idle, and its rollout takes a pod to another node."""
    items = json.loads(gzip.decompress((FIXTURES / "advice/idle-but-full.json.gz").read_bytes()))
    measured = [
        item
        for item in items["items"]
        if item["kind"] != "PodMetrics" or item["metadata"]["name"].startswith("keycloak")
    ]
    why(measured, "deploy/shop/search-api")


def nominated_pod_without_a_rival():
    """Pod p3 is left out: it would take the room while the nominated pod is recreated."""
    text = cluster_file("e04-nomination-that-no-longer-fits").read_text(encoding="utf-8")
    why([item for item in yaml.safe_load_all(text) if item["metadata"]["name"] != "p3"], "p1")


def cut_after_failed_metrics():
    items = [node("n1"), *deployment("web", "2200m", "n1", "")]
    with mock.patch("kschedx.advice.remedies.lower_request.have_metrics_failed", return_value=True):
        why(items)


def autoscaler_above_its_target():
    target = {"kind": "Deployment", "name": "web"}
    spec = {"scaleTargetRef": target, "maxReplicas": 9, "targetCPUUtilizationPercentage": 70}
    status = {"currentCPUUtilizationPercentage": 95}
    scaler = namespaced(
        "HorizontalPodAutoscaler", "web", "autoscaling/v1", spec=spec, status=status
    )
    why([node("n1"), scaler, *deployment("web", "3", "n1", "")])


def full_cluster_of_51_nodes():
    names = [f"n{number}" for number in range(51)]
    why([*map(node, names), *deployment("db", "3", *names), *deployment("web", "1100m", "")])


def place_taken_by_a_job_with_a_class():
    batch = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "value": 10}
    items = [*after_deadlock(), batch | {"metadata": {"name": "batch"}}]
    for item in items:
        if item["kind"] == "Pod" and item["metadata"]["name"] == "etl-a":
            item["spec"] |= {"priority": 10, "priorityClassName": "batch"}
    why(items, "sts/db")


class Racy(FixContext):
    """The context of a fix that fails in another order of events."""

    def assess(self, fix):
        return fix.with_trial(proof=Proof.DEPENDS_ON_ORDER)


STRATEGY = Fix((SetStrategy("default/web", 0, 1),))
HIGHER_LIMIT = replace(option(RemedyKind.RAISE_LIMIT), repairs_cause=True)
CHAIN = (
    MovePod("default/on-b", "b", "c", MovePrice.HARMLESS),
    MovePod("default/on-a", "a", "b", MovePrice.HARMLESS),
)
LOOK = Fix.of_manual_step(ManualStep("Look at the pods", makes_change=False))

CASES = {
    "suits-the-cause": Case(recorded("reports/named-node-missing"), "label-node", WARNINGS),
    "up-to-autoscaler": Case(recorded("autoscaler/resource-that-no-type-has"), "add-node"),
    "repair-first": Case(recorded("reports/disk-pressure-on-microk8s"), "add-node"),
    "not-in-template": Case(recorded("incidents/load-balancer-holds-port"), "change-host-port"),
    "safeguard": Case(cell("why", "new-taint.statefulset"), "remove-taint", DETAILS),
    "innocent-revision": Case(cell("why", "renamed-pool.deployment"), "undo-rollout"),
    "any-revision": Case(recorded("cases/v15-claim-for-one-pod-held-by-an-equal"), "undo-rollout"),
    "request-is-in-use": Case(
        cell("try", "idle-neighbour.surging-daemonset"), "lower-request", DETAILS
    ),
    "use-is-unknown": Case(cut_after_failed_metrics, "lower-request", DETAILS),
    "above-target": Case(autoscaler_above_its_target, "reduce-replicas"),
    "stops-what-it-serves": Case(
        lambda: recorded_answer("join-beside-its-primary", "preempt", "job/pg/pg-2-join"),
        "raise-priority",
    ),
    "set-by-kueue": Case(
        recorded("kueue/12-admitted-without-nodes"), "drop-node-selector", DETAILS
    ),
    "assumed-cluster": Case(
        beside_new_node(Fix((Uncordon("n1"),)), change=UserChange(assumes_cluster=True)), "uncordon"
    ),
    "priority-not-called-for": Case(
        beside_new_node(
            Fix((RaisePriority(1, ""),)), pod=builders.pod(), cluster=builders.cluster()
        ),
        "raise-priority",
    ),
    "priority-moves-outage": Case(recorded("cases/a03-each-node-another-cause"), "raise-priority"),
    "priority-outbids": Case(place_taken_by_a_job_with_a_class, "raise-priority"),
    "reserved-nodes": Case(recorded("reports/node-cordoned-for-scale-down"), "label-node"),
    "request-can-be-met": Case(recorded("cases/r16-request-of-the-whole-pod"), "lower-pod-request"),
    "rule-can-be-met": Case(
        recorded("reports/pinned-to-tainted-control-plane"), "drop-node-selector"
    ),
    "stops-another-workload": Case(recorded("reports/preempted-in-a-full-zone"), "scale-down"),
    "correction-works": Case(recorded("incidents/replicaset-alone"), "add-node"),
    "pool-can-grow": Case(
        beside_new_node(Fix((LabelNode("n1", "pool", "egress"),)), HIGHER_LIMIT), "label-node"
    ),
    "label-of-other-nodes": Case(new_selector_of_a_small_node, "add-node"),
    "chain-of-moves": Case(beside_new_node(Fix(CHAIN)), MovePod.code),
    "blocks-itself": Case(recorded("cases/p02-host-port-on-a-single-node"), "add-node"),
    "limit-came-first": Case(cell("why", "over-limit-range.cronjob"), "raise-limit-range"),
    "members-have-data": Case(recorded("reports/anti-affinity-on-minikube"), "reduce-replicas"),
    "gives-up-the-workload": Case(
        recorded("reports/host-port-held-by-platform-exporter"), "leave-host-network"
    ),
    "change-can-work": Case(cell("try", "new-selector.surging-daemonset"), "correct-value"),
    "waiting-is-enough": Case(
        recorded("cases/a04-the-terminating-twin-anchors-the-affinity", "--all-fixes"), "uncordon"
    ),
    "deep-cut": Case(nominated_pod_without_a_rival, "lower-request"),
    "destroys": Case(
        recorded("cases/e06-nominated-node-tainted"), "remove-taint+end-deletion", WARNINGS
    ),
    "left-to-moves": Case(recorded("cases/r14-daemon-pod-of-equal-priority"), "delete-pods"),
    "only-moves-a-pod": Case(rollout_that_moves_a_neighbour, "lower-other-request"),
    "too-costly": Case(full_cluster_of_51_nodes, "raise-priority", DETAILS),
    "does-not-help": Case(recorded("cases/a07-topology-key-that-no-node-has"), "add-node"),
    "answers-the-verdict": Case(change("database-before-tools"), "restart-elsewhere"),
    "another-pod-waits": Case(rollout_without_room_for_all, "set-strategy", DETAILS),
    "whole": Case(taint_that_keeps_out_the_provisioner_too, "add-toleration"),
    "not-provable": Case(pasted("cordoned-1.34.txt"), "label-node", WARNINGS),
    "refused-anew": Case(bare_pod_older_than_its_quota, "lower-request"),
    "fails-as-printed": Case(
        lambda: advise(KnownFixes([STRATEGY.after_command_refused()])), "set-strategy"
    ),
    "unknown-field": Case(pasted("cordoned-1.34.txt"), "uncordon"),
    "undone-by-helm": Case(
        beside_new_node(STRATEGY.with_delivery(is_undone_by_helm=True)), "set-strategy"
    ),
    "other-order": Case(
        lambda: advise(KnownFixes([replace(STRATEGY, context=Racy())])), "set-strategy"
    ),
    "respects-a-choice": Case(cell("try", "harmless.recreate"), "start-new-pods-first"),
    "replicas-of-operator": Case(drain_of_operators_pod, "scale-up"),
    "keeps-the-purpose": Case(change("key-that-a-new-secret-lacks"), "provide-keys"),
    "copies-what-works": Case(
        recorded("cases/n01-label-and-taint-renamed"), "label-node", WARNINGS
    ),
    "same-result": Case(cell("why", "lost-toleration.recreate"), "put-fields-back"),
    "corrected-in-change": Case(cell("try", "selector-typo.cronjob"), "correct-node-label"),
    "answers-a-refusal": Case(
        lambda: advise(KnownFixes([LOOK], Problem(change=UserChange(is_refused=True)))),
        "manual-step",
    ),
    "needless-edit": Case(
        recorded("reports/surge-pod-anti-affinity-on-one-node"), "prefer-anti-affinity+set-strategy"
    ),
    "last-resort": Case(recorded("reports/cordoned-node-then-preemption"), "uncordon"),
    "no-better": Case(recorded("cases/r02-affinity-to-a-node-without-slots"), "drop-pod-affinity"),
    "no-place": Case(recorded("cases/d09-extended-resource-without-a-class"), "add-node"),
    "longer-search": Case(
        recorded("cases/r01-pod-slots-used-up-and-two-cordoned", "--all-fixes"), "add-node"
    ),
}


def _accept_every_trial(solver, trial, *_):
    return Fix(trial.edits)


REMOVALS = {
    "deep-cut": {f"{NODE_SEARCH}.DEEP_CUT": None},
    "destroys": {f"{NODE_SEARCH}.DESTROYS": None},
    "left-to-moves": {f"{NODE_SEARCH}.LEFT_TO_MOVES": None},
    "only-moves-a-pod": {f"{IDLE_SEARCH}.UnusedRoom._only_moves_a_pod": lambda *_: False},
    "too-costly": {f"{NODE_SEARCH}.MAX_NODES_FOR_SAMPLING": 1000},
    "does-not-help": {f"{SEARCH}._test_proposal": _accept_every_trial},
    "no-better": {
        f"{SEARCH}._is_pointless": lambda *_: False,
        f"{SEARCH}._is_redundant": lambda *_: False,
    },
    "no-place": {"kschedx.advice.cut.MAX_SHOWN": 9, "kschedx.advice.cut.MAX_PER_SIDE": 9},
    "longer-search": {"kschedx.advice.pipeline.LONGER_SEARCH": ""},
}
"""How to remove the rules that a search or the cut applies. FIX_RULES only has their names."""


def fixes_behind(question):
    """Return the result of each `advise` that runs for a question."""
    results = []

    def record(**fields):
        results.append(Fixes(**fields))
        return results[-1]

    with mock.patch.object(pipeline, "Fixes", record), shared_reading():
        question()
    return results


def places_of(codes, results):
    """Return where the fixes with these codes of edits are."""
    places = set()
    for fixes in results:
        for fix in (*fixes.items, *fixes.avoid):
            if "+".join(dict.fromkeys(fix.codes)) == codes:
                places.add(WARNINGS if fix.reason_to_avoid else DETAILS if fix.rule else CARD)
    return places


@pytest.mark.parametrize("rule", CASES)
def test_fix_loses_by_the_rule_and_returns_without_it(rule, monkeypatch):
    case = CASES[rule]

    with_rule = fixes_behind(case.question)
    other_rules = tuple(each for each in FIX_RULES if each.name != rule)
    monkeypatch.setattr(pipeline, "FIX_RULES", other_rules)
    for target, value in REMOVALS.get(rule, {}).items():
        monkeypatch.setattr(target, value)
    without_rule = fixes_behind(case.question)

    assert rule in {loser.rule for fixes in with_rule for loser in (*fixes.items, *fixes.rejected)}
    assert case.place_without_rule not in places_of(case.loser, with_rule)
    assert case.place_without_rule in places_of(case.loser, without_rule)


def test_each_rule_has_a_case():
    assert list(CASES) == [rule.name for rule in FIX_RULES]
