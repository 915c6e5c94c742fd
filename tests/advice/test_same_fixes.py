"""Two commands that meet the same problem offer the same remedies, on the whole card."""

import copy
import json
import re

import pytest

from tests.advice.cards import Card, shared_card
from tests.advice.order_cases import CLASS, EKS, after_deadlock
from tests.grid.cells import CELLS, cell_named
from tests.grid.faults import NO_ROOM_ANYWAY
from tests.questions import QUESTIONS, answer_to, ask, ask_about
from tests.replay.simulate.clusters import budget, deployment, node

ROLLOUTS = [
    "cases/p01-host-port-and-a-dead-node",
    "cases/p02-host-port-on-a-single-node",
    "cases/v15-claim-for-one-pod-held-by-an-equal",
    "incidents/one-pod-at-a-time",
    "incidents/partition",
    "reports/autoscaler-declines-surge-pod",
    "reports/leftover-replica-set-repels-new-pod",
    "reports/no-room-for-surge-pod-in-volume-zone",
    "reports/node-pool-at-cpu-limit",
    "reports/old-pod-holds-host-network-port",
    "reports/old-pod-holds-only-gpu",
    "reports/old-pod-repels-new-revision",
    "reports/pending-pod-of-old-revision",
    "reports/surge-pod-anti-affinity-on-one-node",
]

WAYS_BACK = {"undo-rollout", "take-back", "put-parts-back"}
"""A rollback exists only after a change. Before it, the user can leave the change out."""


def is_way_back(fix):
    return not WAYS_BACK.isdisjoint(fix.codes.split("+"))


def lacking_in(card, other):
    """Return the kinds of remedy that the `other` card offers, and `card` does not."""
    offered = {fix.kind for fix in other.shown if not is_way_back(fix)}
    known = {fix.kind for fix in card.shown}
    if any(map(is_way_back, card.shown)):  # that takes a place from another remedy
        known |= {fix.kind for fix in card.fixes if fix.rule == "no-place"}
    return sorted(offered - known)


def differences(happened, foreseen):
    """Return the remedies that only one of the two cards has."""
    assert happened.shown
    only_after = [f"only after: {kind}" for kind in lacking_in(foreseen, happened)]
    return only_after + [f"only before: {kind}" for kind in lacking_in(happened, foreseen)]


def kinds(answer):
    found = [fix.kind for fix in Card.of(answer.out).shown]
    assert found
    return found


def answers_about_rollout(name):
    """Return the answers of `why` and of `simulate-upgrade` about a stuck rollout."""
    why, question = answer_to(name, "-o", "json"), QUESTIONS[name]
    owner = json.loads(why.out)["explanations"][0]["waitingOutcome"]["workload"]
    target = "{kind}/{namespace}/{name}".format(**owner).lower()
    return why, ask("simulate-upgrade", target, "-f", question[-1], "--complete", "-o", "json")


@pytest.mark.parametrize("name", ROLLOUTS)
def test_stuck_rollout_gets_the_same_first_fix_if_it_is_simulated(name):
    why, simulated = answers_about_rollout(name)

    assert kinds(simulated)[0] == kinds(why)[0]


@pytest.mark.parametrize("name", ROLLOUTS)
def test_stuck_rollout_gets_the_same_fixes_if_it_is_simulated(name):
    why, simulated = answers_about_rollout(name)

    assert differences(Card.of(why.out), Card.of(simulated.out)) == []


OWN_RELEASE = (
    "more-cpu", "wrong-unit", "selector-typo", "lost-toleration", "priority-typo", "account-typo",
    "missing-key", "missing-claim", "taken-port", "over-quota", "over-limit-range", "pod-security",
    "own-anti-affinity", "own-port", "idle-neighbour",
)  # fmt: skip
"""The faults of the grid in which the user releases the workload that then lacks pods."""
RELEASES = [name for name in CELLS if name.startswith(OWN_RELEASE) and name != NO_ROOM_ANYWAY]
MISSPELT_KEYS = [name for name in RELEASES if name.startswith("missing-key.")]
SHARED_CLAIM = "missing-claim.recreate"
ALIKE = [name for name in RELEASES if name not in (*MISSPELT_KEYS, SHARED_CLAIM)]


@pytest.mark.parametrize("name", ALIKE)
def test_release_gets_the_same_remedies_before_and_after(name):
    assert differences(shared_card("why", name), shared_card("try", name)) == []


@pytest.mark.parametrize("name", MISSPELT_KEYS)
def test_misspelt_key_is_corrected_only_where_the_right_one_is_known(name):
    """The release has the Secret's manifest, with the key db_password. A snapshot has no keys.

    The variable is new, so no earlier revision has the right key either.
    """
    cell = cell_named(name)
    assert "db_password" in cell.manifest
    assert "db_password" not in json.dumps(cell.after)

    assert differences(shared_card("why", name), shared_card("try", name)) == [
        "only before: correct-value"
    ]


def test_claim_that_cannot_serve_all_its_users_is_offered_only_once_they_are_down():
    """Three Deployments with volumes in different zones mount the claim, which has one zone.

    Afterwards, all three are down, and the claim may bring back the one that was asked about.
    Beforehand, all three run, and the release would take some of them down despite the claim.
    """
    happened, foreseen = shared_card("why", SHARED_CLAIM), shared_card("try", SHARED_CLAIM)

    assert differences(happened, foreseen) == ["only after: create-missing"]
    assert "depends on timing" in happened.fix("provide-claim").text
    assert foreseen.detail("provide-claim").rule == "last-resort"


NODES = [node(name, labels=EKS) for name in ("n1", "n2")]
DRAINS = {
    "budget": [*deployment("web", "1", "n1"), budget("web", "web", minAvailable=1)],
    "no room": deployment("web", "3", "n1", "n2"),
}


@pytest.mark.parametrize("items", DRAINS.values(), ids=DRAINS)
def test_drain_gets_the_same_fixes_as_a_command(tmp_path, items):
    simulated = ask_about(tmp_path, NODES + items, "simulate-drain", "n1", "-o", "json")
    options = "-f", str(tmp_path / "cluster.json"), "--complete", "-o", "json"

    assert kinds(ask("try", *options, "kubectl drain n1")) == kinds(simulated)


SETTINGS = {
    "apiVersion": "v1",
    "kind": "ConfigMap",
    "metadata": {"name": "settings", "namespace": "default"},
    "data": {"colour": "red"},
}
USER = {"name": "USER", "valueFrom": {"configMapKeyRef": {"name": "settings", "key": "user"}}}
CHANGES = {
    "too large": ({}, {"resources": {"requests": {"cpu": "5"}}}),
    "too many": ({"replicas": 9}, {}),
    "fewer": ({"replicas": 1}, {}),
    "fewer with a new image": ({"replicas": 1}, {"image": "web:2"}),
    "missing key": ({}, {"env": [USER]}),
}


@pytest.mark.parametrize(("spec", "container"), CHANGES.values(), ids=CHANGES)
def test_manifest_gets_the_same_fixes_from_check_and_try(tmp_path, spec, container):
    web = deployment("web", "1", "n1", "n1", "n2", "n2")
    changed = {key: copy.deepcopy(web[0][key]) for key in ("apiVersion", "kind", "spec")}
    changed["metadata"] = {"name": "web", "namespace": "default"}
    changed["spec"] |= spec
    changed["spec"]["template"]["spec"]["containers"][0] |= container
    (file := tmp_path / "web.json").write_text(json.dumps(changed))

    checked = ask_about(tmp_path, [*NODES, SETTINGS, *web], "check", str(file), "-o", "json")
    options = "-f", str(tmp_path / "cluster.json"), "--complete", "-o", "json"

    assert kinds(ask("try", *options, f"kubectl apply -f {file}")) == kinds(checked)


PEER = deployment("cache", "100m", "n2", priority=CLASS["value"], priorityClassName="high")


@pytest.mark.parametrize("peers", [PEER, []])
def test_why_and_preempt_propose_the_same_class(tmp_path, peers):
    items = [*after_deadlock(), *peers]

    for command in ("why", "preempt"):
        screen = ask_about(tmp_path, items, command, "sts/db").out
        assert re.findall(r'"priorityClassName":"(.+?)"', screen) == ["high"]
