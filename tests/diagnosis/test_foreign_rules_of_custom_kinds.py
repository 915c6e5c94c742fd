"""The pods of custom workload kinds are compared with their templates, like built-in ones."""

from typing import Any

import pytest

from kschedx.model.api.workloads.leaderworkerset import EXCLUSIVE_TOPOLOGY, GROUP_KEY_LABEL
from kschedx.model.api.workloads.workload import REVISION_LABEL, ROLLOUT_HASH_LABEL
from kschedx.output.reports.explanation import Explanation
from tests.diagnosis.cards import parts_of
from tests.diagnosis.custom_kinds import explained, group, said
from tests.diagnosis.placement_rules import (
    HOSTNAME,
    REQUIRED,
    affinity,
    spread,
    template_changes,
)
from tests.lines import row_lines
from tests.replay.simulate.argo_clusters import canary, rollout, updating
from tests.replay.simulate.clusters import Raw
from tests.replay.simulate.custom_workloads import advanced_set, clone_set, with_claims

WEBHOOK = "webhook or policy that adds"


def term(key: str, label: str, *values: str) -> Raw:
    test = {"key": label, "operator": "In", "values": list(values)}
    return {REQUIRED: [{"topologyKey": key, "labelSelector": {"matchExpressions": [test]}}]}


KINDS = {
    "Rollout": lambda: rollout(canary(), "1", ""),
    "CloneSet": lambda: clone_set("1", "", type="InPlaceIfPossible"),
    "StatefulSet.apps.kruise.io": lambda: advanced_set("1", ""),
    "LeaderWorkerSet": lambda: group("Progressing"),
}


@pytest.mark.parametrize("kind", KINDS)
def test_added_rule_is_traced_to_a_webhook(kind: str) -> None:
    answer = explained(KINDS[kind](), **spread("rack"))

    assert f"spread constraint is not in the template of {kind} web" in parts_of(answer)["Why"]
    assert WEBHOOK in said(answer)
    assert template_changes(answer) == []


@pytest.mark.parametrize(
    "objects", [group("UpdateInProgress"), group(), group("Available", partition=1)]
)
def test_group_may_be_outdated_unless_the_status_shows_a_finished_update(
    objects: list[Raw],
) -> None:
    assert WEBHOOK not in said(explained(objects, **spread("rack")))


def test_pod_of_an_older_revision_may_come_back_with_it_because_of_a_partition() -> None:
    objects = clone_set("1", "", partition=1)
    objects[1]["metadata"]["labels"][REVISION_LABEL] = "older"

    answer = explained(objects, **spread("rack"))

    assert WEBHOOK not in said(answer)
    assert "the partition keeps it at the old revision, or a webhook" in said(answer)


def test_worker_is_not_compared_with_the_template_of_the_leader() -> None:
    objects = group("Progressing", leader_cpu="2")
    objects[0]["spec"]["leaderWorkerTemplate"]["workerTemplate"]["spec"] |= spread("rack")

    assert "webhook" not in said(explained(objects, **spread("rack")))


def test_claim_of_a_claim_template_is_not_blamed_on_a_webhook() -> None:
    objects = with_claims(clone_set("1", ""))[:-1]

    assert "webhook" not in said(explained(objects))


def apart_from_stable(**written: Any) -> Explanation:
    objects = updating(rollout(canary(antiAffinity={REQUIRED: {}}), "1", "n1"), "1", "")
    stable = objects[2]["metadata"]["labels"][ROLLOUT_HASH_LABEL]
    rules = term(HOSTNAME, ROLLOUT_HASH_LABEL, stable)
    rules[REQUIRED] += written.get("affinity", {}).get("podAntiAffinity", {}).get(REQUIRED, [])
    objects[0]["spec"]["template"]["spec"] |= written
    objects[-2]["spec"]["template"]["spec"]["affinity"] = {"podAntiAffinity": rules}
    return explained(objects, affinity={"podAntiAffinity": rules})


def test_term_of_argo_rollouts_is_traced_to_its_setting() -> None:
    answer = apart_from_stable()

    assert row_lines(answer.diagnosis)[-1].endswith(
        "The controller adds it for the setting antiAffinity."
    )
    assert answer.fixes.items[0].text.startswith("Make the antiAffinity preferred")
    assert template_changes(answer) == ["use a new PriorityClass of value 1000"]
    assert answer.fixes.items[-1].is_detail  # with that priority, its rollout never ends


def test_term_of_argo_rollouts_is_not_blamed_beside_one_of_the_template() -> None:
    assert WEBHOOK not in said(apart_from_stable(**affinity("podAntiAffinity", "web")))


def test_term_of_an_exclusive_topology_is_traced_to_its_annotation() -> None:
    answer = explained(
        group("Progressing"), affinity={"podAffinity": term("rack", GROUP_KEY_LABEL, "key0")}
    )

    assert f"The controller adds it for the annotation {EXCLUSIVE_TOPOLOGY}." in said(answer)
    assert "webhook" not in said(answer)


@pytest.mark.parametrize("annotated", [0, -1], ids=["LeaderWorkerSet", "pod"])
def test_selector_of_a_worker_is_traced_to_the_node_of_its_leader(annotated: int) -> None:
    objects = group("Progressing")
    objects[annotated]["metadata"]["annotations"] = {EXCLUSIVE_TOPOLOGY: "rack"}

    answer = explained(objects, nodeSelector={"rack": "a"})

    assert f"from the leader's node, for the annotation {EXCLUSIVE_TOPOLOGY}." in said(answer)
    assert "webhook" not in said(answer)
    assert template_changes(answer) == []
