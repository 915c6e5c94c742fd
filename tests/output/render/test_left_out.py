"""The short screen leaves out lines that tell nothing, and --details or --verbose keeps them."""

import json

import pytest

from kschedx.answers.question.targets import find_object_by_name
from kschedx.base.errors import KschedxError
from kschedx.model.api.saved_facts import TemplateFieldChange
from kschedx.model.cluster.wording.units import Unit
from kschedx.model.snapshot.kinds import find_kind
from tests.builders import snapshot
from tests.questions import answer_to, ask
from tests.screens import Screen

GI = 1 << 30
POD = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"name": "p", "namespace": "default", "uid": "p"},
    "spec": {"containers": [{"name": "c", "image": "app"}]},
    "status": {"phase": "Pending"},
}


def why(tmp_path, items, *options):
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [POD, *items]}))
    return ask("why", "p", "--complete", "-f", str(file), *options)


def event(number, reason, message, kind="Warning"):
    return {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": f"e{number}", "namespace": "default"},
        "involvedObject": {"kind": "Pod", "name": "p", "namespace": "default", "uid": "p"},
        "type": kind,
        "reason": reason,
        "message": message,
    }


@pytest.mark.parametrize(
    ("version", "kind", "may_matter"),
    [
        ("networking.k8s.io/v1", "IngressClass", False),
        ("azmonitoring.coreos.com/v1", "PodMonitor", False),
        ("karpenter.k8s.aws/v1alpha1", "AWSNodeTemplate", True),
        ("apps/v1", "Deploymnet", True),
    ],
)
def test_skipped_object_gets_a_note_only_if_it_may_matter(version, kind, may_matter, tmp_path):
    items = [{"apiVersion": version, "kind": kind, "metadata": {"name": "x"}}]

    assert (f"1 {kind}" in why(tmp_path, items).err) is may_matter
    assert f"1 {kind}" in why(tmp_path, items, "--verbose").err


def test_successful_event_is_not_reported(tmp_path):
    events = [
        event(1, "SuccessfulCheck", "all is well", "Normal"),
        event(2, "Quarantined", "held for review", "Normal"),
    ]

    screen = why(tmp_path, events).out

    assert "held for review" in screen
    assert "all is well" not in screen


def test_repetitions_of_a_warning_are_reported_once(tmp_path):
    events = [event(number, "Rejected", f"try {number} has failed") for number in range(9)]

    assert why(tmp_path, events, "--details").out.count("The pod has the Warning Rejected") == 1
    assert "Also reported\n" in why(tmp_path, events).out


@pytest.mark.parametrize("name", ["reports/image-not-pulled", "reports/volume-lost"])
def test_scheduler_that_checks_no_node_is_named_only_in_the_details(name):
    assert "kube-scheduler" not in answer_to(name).out
    assert "Replayed with kube-scheduler" in answer_to(name, "--details").out


def test_users_of_the_closest_of_many_nodes_are_a_detail():
    question = "why", "deploy/ranker", "-f", "example:pools"

    assert "Used by" not in Screen.of(ask(*question).out).rows
    assert "Closest" in ask(*question, "--details").out


@pytest.mark.parametrize(
    ("path", "name"),
    [
        (
            "affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution[0]"
            ".podAffinityTerm.labelSelector.matchLabels.app.kubernetes.io/name",
            "label app.kubernetes.io/name of the preferred anti-affinity",
        ),
        (
            "affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey",
            "topologyKey of the pod affinity",
        ),
        ("runtimeClassName", "runtimeClassName"),
    ],
)
def test_change_deep_in_an_affinity_is_named_without_its_path(path, name):
    assert TemplateFieldChange(path, "a", "b").message == f"changed {name} from a to b"


def test_large_amount_that_was_written_in_gi_stays_in_gi():
    near = Unit.of("memory", 48 * GI, [48 * GI - 1])
    small = Unit.of("memory", GI // 8, [48 * GI])

    assert (near.format_number(48 * GI, needed=True), near.format_number(48 * GI - 1)) == (
        "48Gi",
        "47.9Gi",
    )
    assert (small.format_number(48 * GI), small.format_number(GI // 8)) == ("48Gi", "128Mi")


def test_kind_that_was_not_listed_is_not_blamed_on_rights_alone():
    held = snapshot().with_unreadable("StatefulSet")

    with pytest.raises(KschedxError, match="listing statefulsets has failed or is forbidden"):
        find_object_by_name(held, find_kind("StatefulSet"), "db", "shop")


def test_full_pool_does_not_get_the_lines_that_hold_for_every_full_pool():
    screen = ask("why", "deploy/ranker", "-f", "example:pools").out

    assert "together" not in Screen.of(screen).rows["Free"]
    assert "It waits until" not in screen
    assert "It stays down until" not in screen
