"""A reason must decide: what an answer names is put to the test in a changed cluster.

A pod that may be evicted must be the victim in some order of the tied pods. A reason must be one
without which the answer differs.
"""

import copy
import gzip
import json
import random
import re
from collections.abc import Callable, Iterator
from functools import partial
from unittest import mock

import pytest

from kschedx.replay.schedulers.kube import preemption
from tests.conformance.replay import replay_line
from tests.conformance.vectors import CASES
from tests.diagnosis.leads.every_case import Case, cases, report_of
from tests.diagnosis.leads.incidents import Raw
from tests.sample import PARTS, part_of


def is_ever_evicted(key: str, victims: Callable[[], set[str]], orders: int = 60) -> bool:
    """Return whether `victims` has the pod for some order of the pods that are tied."""
    by_importance = preemption.by_importance

    def shuffled(seed, pods, release):
        # A pod is most at risk if it is put back last.
        def rank(pod):
            lot = random.Random(f"{seed} {pod.key}").random()
            return preemption._importance(pod), pod.key == key, lot

        return sorted(by_importance(pods, release), key=rank)

    for seed in range(orders):
        with mock.patch.object(preemption, "by_importance", partial(shuffled, seed)):
            if key in victims():
                return True
    return False


def recorded_preemptions(part: int) -> Iterator[tuple[str, bytes]]:
    for family in ("preemption", "nominated"):
        for line in gzip.decompress((CASES / f"{family}.cases.jsonl.gz").read_bytes()).splitlines():
            if part_of(name := json.loads(line)["id"]) == part:
                yield name, line


def with_ties(line: bytes) -> bytes:
    """Give all pods one start time, since few of the recorded ones are tied."""
    return re.sub(rb'("startTime": ?")[^"]*', rb"\g<1>2026-01-01T00:00:00Z", line)


def has_rule_that_counts_pods(line: bytes) -> bool:
    """Return whether a spread rule or a budget may decide. All tied pods are then named."""
    return bool(re.search(rb'"DoNotSchedule"|"disruptionsAllowed": ?[1-9]', line))


def candidates_in(line: bytes) -> Raw:
    return replay_line(line, "1.35").get("candidates", {})


def victims_on(node: str, line: bytes) -> set[str]:
    return set(candidates_in(line)[node]["pods"])


def key_of(pod: Raw) -> str:
    return f"{pod['namespace']}/{pod['name']}"


def preemptions_in(report: Raw) -> Iterator[Raw]:
    return filter(None, (each["preemption"] for each in report.get("explanations", ())))


def victims_in(case: Case) -> set[str]:
    summaries = preemptions_in(case.report())
    return {key_of(victim["pod"]) for each in summaries for victim in each["victims"]}


@pytest.mark.law
@pytest.mark.parametrize("part", PARTS)
def test_a_pod_is_named_as_a_victim_only_if_some_order_evicts_it(part: int) -> None:
    lines = [
        (name, line if has_rule_that_counts_pods(line) else with_ties(line))
        for name, line in recorded_preemptions(part)
    ]
    named = [
        (name, key, partial(victims_on, node, line))
        for name, line in lines
        for node, candidate in candidates_in(line).items()
        for key in candidate["equals"]
    ]
    named += [
        (name, key_of(pod), partial(victims_in, case))
        for name, case in cases(part).items()
        for summary in preemptions_in(report_of(name))
        for pod in summary["equals"]
    ]

    assert [(name, key) for name, key, victims in named if not is_ever_evicted(key, victims)] == []
    assert named


@pytest.mark.law
@pytest.mark.parametrize("part", PARTS)
def test_no_order_evicts_a_tied_pod_that_is_left_out(part: int) -> None:
    left_out = []
    for name, recorded in recorded_preemptions(part):
        line = with_ties(recorded)
        with mock.patch.object(preemption, "_only_room_decides", return_value=False):
            unfiltered = candidates_in(line)
        for node, candidate in candidates_in(line).items():
            keys = set(unfiltered[node]["equals"]).difference(candidate["equals"])
            left_out += [(name, key, partial(victims_on, node, line)) for key in sorted(keys)]

    assert [
        (name, key) for name, key, victims in left_out if is_ever_evicted(key, victims, 8)
    ] == []
    assert left_out


def enlarge(node: Raw, facts: Raw) -> None:
    amount = facts["used"] + facts["requested"] + facts["allocatable"]
    node["status"]["allocatable"][facts["resource"]] = str(1000 * amount)


def add_slots(node: Raw, _: Raw) -> None:
    node["status"]["allocatable"]["pods"] = "9999"


def untaint(node: Raw, facts: Raw) -> None:
    node["spec"]["taints"] = [
        each for each in node["spec"]["taints"] if each["key"] != facts["key"]
    ]


def without_fields(*paths: str) -> Callable[[Raw, Raw], None]:
    def remove(item: Raw, facts: Raw) -> None:
        for path in paths:
            parent, _, key = path.rpartition(".")
            (item["spec"].get(parent, {}) if parent else item["spec"]).pop(key, None)

    return remove


NODE_CURES = {
    "insufficient-resource": enlarge,
    "too-many-pods": add_slots,
    "untolerated-taint": untaint,
}
"""What takes a cause away from a node, by the code of the cause."""
POD_CURES = {
    "node-affinity-mismatch": without_fields("nodeSelector", "affinity.nodeAffinity"),
    "no-pod-to-be-near": without_fields("affinity.podAffinity"),
    "spread-skew": without_fields("topologySpreadConstraints"),
    "missing-spread-label": without_fields("topologySpreadConstraints"),
}
"""What takes a cause away from the waiting pods."""


def without_cause(case: Case, blocker: Raw) -> Case:
    cause, items = blocker["cause"], copy.deepcopy(case.items)
    for item in items:
        if item["kind"] == "Node" and item["metadata"]["name"] == blocker["nearest"]:
            NODE_CURES.get(cause["code"], lambda *_: None)(item, cause["facts"])
        elif item["kind"] == "Pod" and not item["spec"].get("nodeName"):
            POD_CURES.get(cause["code"], lambda *_: None)(item, cause["facts"])
    return case._replace(items=items)


def obstacles_on(node: str, explanation: Raw) -> set[str]:
    return {each["subject"] for each in explanation["blockers"] if node in each["nodes"]}


@pytest.mark.law
@pytest.mark.parametrize("part", PARTS)
def test_the_only_reason_against_a_node_decides_whether_the_pod_fits_it(part: int) -> None:
    idle, count = [], 0

    for name, case in cases(part).items():
        explanations = report_of(name).get("explanations", ())
        # A question about a workload without pods has no pod in the input to edit.
        for blocker in explanations[0]["blockers"] if len(explanations) == 1 else ():
            node = blocker["nearest"]
            if node in blocker["alone"] and blocker["cause"]["code"] in NODE_CURES | POD_CURES:
                count += 1
                after = without_cause(case, blocker).report().get("explanations", ())
                if left := after and obstacles_on(node, after[0]):
                    idle.append((name, blocker["subject"], left))

    assert idle == []
    assert count >= 5


BLAMED_KINDS = ("ResourceQuota", "LimitRange", "PodDisruptionBudget")


@pytest.mark.law
@pytest.mark.parametrize("part", PARTS)
def test_a_headline_names_a_policy_only_if_it_differs_without_it(part: int) -> None:
    idle = []

    for name, case in cases(part).items():
        headline = report_of(name)["message"]
        for item in case.items:
            if (
                item["kind"] in BLAMED_KINDS
                and f"{item['kind']} {item['metadata']['name']}" in headline
            ):
                # Events and conditions would still quote the refusal.
                others = [
                    each for each in case.items if each is not item and each["kind"] != "Event"
                ]
                if case._replace(items=others).report()["message"] == headline:
                    idle.append((name, headline))

    assert idle == []
