"""Every situation that a pod can be in, as `why` finds and says it."""

import re
from typing import Any

import msgspec
import pytest

from kschedx.answers.pending.replay import Replay
from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.base.record import replace
from kschedx.diagnosis.reported.agreement import AgreementStatus
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.meta import Object
from kschedx.model.api.release import Release
from kschedx.model.api.selectors import from_labels, parse_selector_text
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.explanation import Explanation
from kschedx.output.reports.why import WhyReport
from tests.builders import budget, node, pod, snapshot
from tests.builders import setup as setup_of
from tests.lines import row_text
from tests.storage_builders import claim, volume

CHOICE = setup_of(Release())
ROOMY = node("n1")
FULL = pod("full", requests={"cpu": "4"}, node="n1")
LOW = pod("low", requests={"cpu": "4"}, node="n1", priority=-1)


def ask(
    *objects: Object, target: str | None = "p", complete: bool = True, **question: Any
) -> WhyReport:
    held = snapshot(*objects, complete=complete)
    return why(held, WhyQuestion(target, **question), CHOICE)


def explained(*objects: Object, **question: Any) -> Explanation:
    return ask(*objects, **question).explanations[0]


def claiming(name: str = "p", claim: str = "data", **fields: Any) -> Object:
    volume = {"name": "v", "persistentVolumeClaim": {"claimName": claim}}
    return pod(name, spec={"volumes": [volume]}, **fields)


DELETED = {"deletionTimestamp": "2026-03-10T09:00:00Z"}
WAITING = {
    "containerStatuses": [
        {
            "name": "main",
            "state": {"waiting": {"reason": "ImagePullBackOff", "message": "no such tag"}},
        }
    ]
}

SITUATIONS: dict[str, tuple[tuple[Object, ...], Situation, tuple[str, ...]]] = {
    "a node has room": (
        (ROOMY, pod("p", requests={"cpu": "1"})),
        Situation.FITS_NOW,
        ("fits", "n1"),
    ),
    "equally good nodes": (
        (ROOMY, node("n2"), pod("p")),
        Situation.FITS_NOW,
        ("fits", "n1 or n2"),
    ),
    "never sent to an API server": (
        (ROOMY, pod("p", metadata={"uid": ""})),
        Situation.FITS_NOW,
        ("default/p fits", "n1"),
    ),
    "never sent, and too large": (
        (ROOMY, pod("p", requests={"cpu": "5"}, metadata={"uid": ""})),
        Situation.TOO_SMALL,
        ("would be Pending", "4 cpu"),
    ),
    "the only node is full": (
        (ROOMY, FULL, pod("p", requests={"cpu": "1"})),
        Situation.FULL_NOW,
        ("free cpu",),
    ),
    "the only node is cordoned": (
        (node("n1", unschedulable=True), pod("p")),
        Situation.PLACEMENT_EXCLUDES_ALL,
        ("n1", "cordoned"),
    ),
    "a less important pod can go": (
        (ROOMY, FULL, pod("p", requests={"cpu": "1"}, priority=1)),
        Situation.PREEMPTION_WILL_HELP,
        ("free cpu",),
    ),
    "all nodes are full": (
        (ROOMY, node("n2", unschedulable=True), FULL, pod("p", requests={"cpu": "1"})),
        Situation.FULL_NOW,
        ("n2", "cordoned", "room"),
    ),
    "a scheduling gate": (
        (ROOMY, pod("p", spec={"schedulingGates": [{"name": "example.com/quota"}]})),
        Situation.HELD_BY_GATES,
        ("example.com/quota",),
    ),
    "another scheduler": (
        (ROOMY, pod("p", spec={"schedulerName": "mine"})),
        Situation.SCHEDULER_NOT_SERVED,
        ("scheduler mine",),
    ),
    "being deleted": (
        (ROOMY, pod("p", metadata=DELETED)),
        Situation.BEING_DELETED,
        ("deleted",),
    ),
    "a claim that does not exist": (
        (ROOMY, claiming()),
        Situation.REJECTED_BEFORE_NODES,
        ("claim data",),
    ),
    "no nodes": (
        (pod("p"),),
        Situation.NO_NODES,
        ("no nodes",),
    ),
    "victims on their way out": (
        (
            ROOMY,
            pod("low", requests={"cpu": "4"}, node="n1", priority=-1, metadata=DELETED),
            pod("p", requests={"cpu": "1"}, status={"nominatedNodeName": "n1"}),
        ),
        Situation.WAITING_FOR_TERMINATING,
        ("n1", "pod low"),
    ),
    "on a node": (
        (ROOMY, pod("p", node="n1")),
        Situation.ALREADY_PLACED,
        ("Running", "n1"),
    ),
    "another node has its volume": (
        (
            ROOMY,
            node("n2"),
            volume("v", driver="csi.example.com"),
            claim("data", bound="v"),
            claiming("old", node="n2"),
            claiming("p", node="n1", status={"phase": "Pending"}),
        ),
        Situation.VOLUME_ELSEWHERE,
        ("cannot start on n1", "n2"),
    ),
    "finished": (
        (ROOMY, pod("p", node="n1", status={"phase": "Succeeded"})),
        Situation.FINISHED,
        ("succeeded",),
    ),
    "a selector that cannot be parsed": (
        (
            ROOMY,
            pod(
                "p",
                spec={
                    "topologySpreadConstraints": [
                        {
                            "maxSkew": 1,
                            "topologyKey": "zone",
                            "whenUnsatisfiable": "DoNotSchedule",
                            "labelSelector": {"matchLabels": {"a": "-"}},
                        }
                    ]
                },
            ),
        ),
        Situation.SCHEDULER_ERROR,
        ("error",),
    ),
}


@pytest.mark.parametrize(
    ("objects", "situation", "facts"), SITUATIONS.values(), ids=SITUATIONS.keys()
)
def test_pod_gets_the_expected_situation_and_headline(
    objects: tuple[Object, ...], situation: Situation, facts: tuple[str, ...]
) -> None:
    explanation = explained(*objects)

    assert explanation.situation is situation
    assert explanation.message.startswith("Pod default/p ")
    assert [fact for fact in facts if fact not in explanation.message] == []


@pytest.mark.parametrize(
    ("case", "fact"),
    [
        ("another scheduler", "Found: mine has placed no pod"),
        ("victims on their way out", "nominated n1"),
        ("a selector that cannot be parsed", 'running PreFilter plugin "PodTopologySpread"'),
    ],
)
def test_rows_say_what_the_headline_leaves_out(case: str, fact: str) -> None:
    assert fact in row_text(explained(*SITUATIONS[case][0]).diagnosis)


def test_every_situation_has_a_test_case() -> None:
    shown = {situation for _, situation, _ in SITUATIONS.values()}

    elsewhere = {
        Situation.NOT_CHECKED,
        Situation.PREEMPTION_BY_HAND,  # in test_summary.py
        Situation.ROLLOUT_DEADLOCK,  # in test_stopped_rollout.py
    }

    assert shown | elsewhere == set(Situation)


def test_several_pods_do_not_fit_the_only_node() -> None:
    waiting = [pod(name, requests={"cpu": "4"}) for name in "pq"]
    report = ask(ROOMY, FULL, *waiting, target=None)

    assert report.message == "2 pods are Pending, for 1 reason."
    assert [each.diagnosis.reason for each in report.explanations] == [
        "the only node has too little free cpu"
    ]


def test_pod_is_not_checked_if_needed_objects_were_not_read() -> None:
    explanation = explained(ROOMY, claiming(), complete=False)

    assert explanation.situation is Situation.NOT_CHECKED
    assert all(kind in explanation.message for kind in ("CSINode", "PersistentVolumeClaim"))


def test_node_is_listed_once_if_several_rules_lack_the_same_objects() -> None:
    blockers = explained(ROOMY, claiming(), complete=False).blockers

    assert [detail.nodes for blocker in blockers for detail in blocker.details] == [("n1",)] * 2


def test_pod_that_is_never_tried_also_gets_a_hypothetical_explanation() -> None:
    gated = pod("p", requests={"cpu": "5"}, spec={"schedulingGates": [{"name": "g"}]})
    elsewhere = pod("p", spec={"schedulerName": "mine"})

    too_large, fits = (explained(ROOMY, each).otherwise for each in (gated, elsewhere))

    assert too_large.diagnosis.code == "pod-too-large"
    assert (too_large.diagnosis.facts["requested"], too_large.diagnosis.facts["largest"]) == (
        5000,
        4000,
    )
    assert (fits.situation, "n1" in fits.diagnosis.reason) == (Situation.FITS_NOW, True)


def test_node_is_listed_under_every_cause_that_blocks_it() -> None:
    explanation = explained(
        node("n1", taints=[{"key": "gpu", "effect": "NoSchedule"}]),
        node("n2", taints=[{"key": "gpu", "effect": "NoSchedule"}]),
        node("n3"),
        pod("a", requests={"cpu": "3"}, node="n1"),
        pod("b", requests={"cpu": "2500m"}, node="n3"),
        pod("p", requests={"cpu": "2"}),
    )

    told = [
        (b.subject, b.nodes, b.alone, b.nearest, b.short_by, b.evictable)
        for b in explanation.blockers
    ]
    assert told == [
        ("insufficient cpu", ("n1", "n3"), ("n3",), "n3", 500, ("n3",)),
        ("untolerated taint gpu:NoSchedule", ("n1", "n2"), ("n2",), "n2", None, ()),
    ]
    assert [(c.subjects, c.nodes) for c in explanation.combinations] == [
        (("untolerated taint gpu:NoSchedule", "insufficient cpu"), ("n1",))
    ]


def test_a_cause_on_every_node_comes_first() -> None:
    explanation = explained(
        node("n1", taints=[{"key": "a", "effect": "NoSchedule"}]),
        node("n2", unschedulable=True),
        pod("p", requests={"cpu": "9"}),
    )

    assert [blocker.subject for blocker in explanation.blockers] == [
        "insufficient cpu",
        "cordoned",
        "untolerated taint a:NoSchedule",
    ]


def test_a_cordon_and_its_taint_are_one_cause() -> None:
    taint = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}
    explanation = explained(node("n1", unschedulable=True, taints=[taint]), pod("p"))

    assert [blocker.subject for blocker in explanation.blockers] == ["cordoned"]
    assert explanation.combinations == ()


def test_fragmentation_is_reported_if_only_the_sum_of_nodes_has_enough() -> None:
    explanation = explained(
        node("n1"),
        node("n2"),
        node("n3", taints=[{"key": "a", "effect": "NoSchedule"}]),
        pod("a", requests={"cpu": "2"}, node="n1"),
        pod("b", requests={"cpu": "1500m"}, node="n2"),
        pod("p", requests={"cpu": "3"}),
    )

    assert [item.message for item in explanation.fragmentation] == [
        "needs 3 cpu; the 2 nodes that only lack room have 4500m free in total, but at most 2500m "
        "on one node (n2)"
    ]


def test_preemption_names_its_victims() -> None:
    explanation = explained(
        ROOMY, pod("low", labels={"app": "low"}, requests={"cpu": "4"}, node="n1", priority=-1),
        budget("careful", labels={"app": "low"}),
        pod("p", requests={"cpu": "1"}),
    )  # fmt: skip

    summary = explanation.preemption
    assert summary is not None
    assert summary.nodes == ("n1",)
    assert [(v.pod.key, v.pod.priority, v.budgets_violated) for v in summary.victims] == [
        ("default/low", -1, ("default/careful",))
    ]


def test_nominated_pod_may_not_fit_after_its_victims_leave() -> None:
    low = pod("low", requests={"cpu": "1"}, node="n1", priority=-1, metadata=DELETED)
    high = pod("high", requests={"cpu": "3"}, node="n1", priority=5)
    explanation = explained(
        ROOMY, low, high, pod("p", requests={"cpu": "2"}, status={"nominatedNodeName": "n1"})
    )

    assert explanation.nomination is not None
    assert explanation.nomination.fits_after is False
    assert [cause.message for cause in explanation.nomination.then] == ["needs 2 cpu, 1 of 4 free"]


def test_nomination_for_a_deleted_node_is_ignored() -> None:
    explanation = explained(
        ROOMY, FULL, pod("p", requests={"cpu": "1"}, status={"nominatedNodeName": "x"})
    )

    assert explanation.situation is Situation.FULL_NOW
    assert explanation.nomination is not None
    assert not explanation.nomination.node_known


def test_drift_is_reported_if_a_placed_pod_no_longer_fits_its_node() -> None:
    cordoned = node("n1", taints=[{"key": "new", "effect": "NoSchedule"}])
    explanation = explained(cordoned, pod("p", requests={"cpu": "3"}, node="n1"))

    assert explanation.placement is not None
    assert [cause.message for cause in explanation.placement.drift] == [
        "does not tolerate taint new:NoSchedule"
    ]
    assert ask(cordoned, pod("p", node="n1")).finding


def test_placed_pod_does_not_count_against_itself_for_drift() -> None:
    explanation = explained(ROOMY, pod("p", requests={"cpu": "3"}, node="n1"))

    assert explanation.placement is not None
    assert explanation.placement.drift == ()


def test_capacity_reserved_for_a_nominated_pod_causes_no_drift() -> None:
    nominated = pod("q", priority=9, requests={"cpu": "3"}, status={"nominatedNodeName": "n1"})
    explanation = explained(ROOMY, pod("p", requests={"cpu": "3"}, node="n1"), nominated)

    assert explanation.placement is not None
    assert explanation.placement.drift == ()


def test_node_of_a_placed_pod_may_be_missing_from_the_snapshot() -> None:
    explanation = explained(ROOMY, pod("p", node="gone"))

    assert explanation.placement is not None
    assert not explanation.placement.node_known


def test_waiting_containers_of_a_placed_pod_are_reported() -> None:
    explanation = explained(ROOMY, pod("p", node="n1", status={"phase": "Pending", **WAITING}))

    assert explanation.placement is not None
    assert explanation.placement.waits == (
        "container main is waiting: ImagePullBackOff: no such tag",
    )


def test_explanation_of_a_pinned_pod_omits_the_other_nodes() -> None:
    pinned = {
        "affinity": {
            "nodeAffinity": {
                "requiredDuringSchedulingIgnoredDuringExecution": {
                    "nodeSelectorTerms": [
                        {
                            "matchFields": [
                                {"key": "metadata.name", "operator": "In", "values": ["n1"]}
                            ]
                        }
                    ]
                }
            }
        }
    }
    explanation = explained(
        ROOMY, node("n2"), node("n3"), FULL, pod("p", requests={"cpu": "1"}, spec=pinned)
    )

    assert re.findall(r"\bn\d", explanation.diagnosis.reason) == ["n1"]
    assert [row.nodes for row in explanation.funnel] == [("n2", "n3"), ("n1",)]
    assert [(b.subject, b.nodes) for b in explanation.blockers] == [
        ("insufficient cpu", ("n1",)),
        ("excluded by NodeAffinity", ("n2", "n3")),
    ]


def test_unchecked_rule_does_not_hide_a_certain_cause() -> None:
    explanation = explained(ROOMY, FULL, claiming(requests={"cpu": "1"}), complete=False)

    assert [(b.subject, b.alone, b.checked) for b in explanation.blockers] == [
        ("insufficient cpu", ("n1",), True),
        ("not checked: no CSINode objects were read", (), False),
        (
            "not checked: no PersistentVolumeClaim objects of namespace default were read",
            (),
            False,
        ),
    ]
    assert explanation.combinations == ()


def test_all_pending_pods_grouped_worst_first() -> None:
    report = ask(
        ROOMY,
        FULL,
        pod("a-2", requests={"cpu": "1"}),
        pod("a-1", requests={"cpu": "2"}),
        pod("gated", spec={"schedulingGates": [{"name": "g"}]}),
        claiming("b"),
        pod("done", status={"phase": "Failed"}),
        target=None,
    )

    groups = [
        (explanation.situation, [pod.name for pod in explanation.pods])
        for explanation in report.explanations
    ]
    assert groups == [
        (Situation.REJECTED_BEFORE_NODES, ["b"]),
        (Situation.FULL_NOW, ["a-1", "a-2"]),
        (Situation.HELD_BY_GATES, ["gated"]),
    ]
    assert report.explanations[1].pod.name == "a-1"


def test_pods_do_not_share_an_explanation_whose_reason_is_false_for_one_of_them() -> None:
    report = ask(
        ROOMY, pod("a", requests={"cpu": "5"}), pod("b", requests={"cpu": "9"}), target=None
    )

    reasons = [each.diagnosis.shared_reason for each in report.explanations]
    assert [re.findall(r"\d+", reason) for reason in reasons] == [["5", "4"], ["9", "4"]]


def test_equivalent_pods_are_tried_once(monkeypatch: pytest.MonkeyPatch) -> None:
    tried = []
    original = Replay.evidence

    def counting(self: Any, waiting: Any, **options: Any) -> Any:
        tried.append(waiting.name)
        return original(self, waiting, **options)

    monkeypatch.setattr(Replay, "evidence", counting)
    condition = {
        "type": "PodScheduled",
        "status": "False",
        "reason": "Unschedulable",
        "message": "0/1 nodes are available: 1 Insufficient cpu. no new claims to deallocate, "
        "preemption: 0/1 nodes are available: 1 No preemption victims found for incoming pod.",
    }
    report = ask(
        ROOMY,
        FULL,
        pod("a", requests={"cpu": "1"}),
        pod("b", requests={"cpu": "1"}, status={"conditions": [condition]}),
        pod("c", requests={"cpu": "2"}),
        target=None,
    )

    assert tried == ["a", "c"]
    assert report.explanations[0].agreements == {
        AgreementStatus.AGREES: 1,
        AgreementStatus.NONE_RECORDED: 2,
    }


@pytest.mark.parametrize(
    ("question", "names"),
    [
        ({}, ["default/a", "other/b"]),
        ({"namespace": "other"}, ["other/b"]),
        ({"selector": from_labels({"app": "a"})}, ["default/a"]),
    ],
)
def test_question_can_narrow_the_list_of_pending_pods(
    question: dict[str, Any], names: list[str]
) -> None:
    report = ask(
        pod("a", labels={"app": "a"}), pod("b", namespace="other"), target=None, **question
    )

    assert [pod.key for explanation in report.explanations for pod in explanation.pods] == names


def test_report_is_empty_if_no_pod_is_pending() -> None:
    report = ask(ROOMY, pod("p", node="n1"), target=None)

    assert report.explanations == ()
    assert not report.finding
    assert report.notes == ()


def test_a_snapshot_without_pods_is_not_taken_for_a_healthy_cluster() -> None:
    labels = parse_selector_text("app=web")
    none = parse_selector_text("")

    assert ask(ROOMY, target=None, selector=none).notes == ("no pods were found",)
    assert ask(ROOMY, target=None).message == "No pod was found in any namespace."
    assert ask(ROOMY, pod("p"), target=None, namespace="prod", selector=labels).notes == (
        "no pods with these labels were found in namespace prod",
    )


def test_report_can_list_the_result_for_each_node() -> None:
    explanation = explained(
        ROOMY, node("n2"), FULL, pod("p", requests={"cpu": "1"}), with_nodes=True
    )

    rows = [
        (row.node, row.fits, [cause.message for cause in row.causes]) for row in explanation.nodes
    ]
    assert rows == [
        ("n2", True, []),
        ("n1", False, ["needs 1 cpu, 0 of 4 free"]),
    ]


def test_facts_are_plain_values() -> None:
    explanation = explained(ROOMY, FULL, pod("p", requests={"cpu": "1"}))

    assert msgspec.to_builtins(explanation.blockers[0].cause.facts) == {
        "resource": "cpu",
        "requested": 1000,
        "used": 4000,
        "allocatable": 4000,
        "preemptible": True,
    }


def test_version_is_marked_as_assumed_if_the_snapshot_has_none() -> None:
    report = why(
        Snapshot().with_objects([ROOMY, pod("p")]),
        WhyQuestion("p"),
        replace(setup_of(), version_assumed=True),
    )

    assert report.version_assumed


@pytest.mark.parametrize("names", ["abc", "cba", "bca"])
def test_the_first_pod_of_a_group_has_its_rows_in_any_order_of_the_input(names):
    # "a" shares the replay of "c", which comes after "b" of the same group.
    sizes = {"a": "2", "b": "3", "c": "2"}
    pods = [pod(name, requests={"cpu": sizes[name]}) for name in names]

    (group,) = ask(ROOMY, FULL, *pods, target=None).explanations

    assert [each.name for each in group.pods] == ["a", "b", "c"]
    assert any("2 cpu" in row.text for row in group.diagnosis.rows)
