"""Objects found by name, and the errors if there is none or several."""

import pytest

from kschedx.answers.pending.pod_groups import why_group_or_queue
from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.answers.question.targets import find_node, find_pod_named, find_target
from kschedx.base.errors import KschedxError
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.snapshot.snapshot import Snapshot
from tests.builders import node, pod, setup, snapshot

HELD = snapshot(
    node("worker-1"),
    node("worker-2"),
    pod("api-0", namespace="prod"),
    pod("api-1", namespace="prod"),
    pod("web", namespace="prod"),
    pod("web", namespace="test"),
    pod("deploy", namespace="odd"),
    Deployment(metadata=ObjectMeta(name="web", namespace="prod")),
    Deployment(metadata=ObjectMeta(name="web", namespace="test")),
    StatefulSet(metadata=ObjectMeta(name="api", namespace="prod")),
)

FOUND = {
    "a name": ("api-0", None, "prod/api-0"),
    "a name in a namespace": ("web", "test", "test/web"),
    "namespace and name": ("prod/web", None, "prod/web"),
    "pod and name": ("pod/api-1", None, "prod/api-1"),
    "pod, namespace and name": ("po/prod/web", None, "prod/web"),
    "a workload without its kind": ("api", None, "prod/api"),
    "a workload": ("sts/api", None, "prod/api"),
    "a workload by its whole kind": ("statefulset/api", "prod", "prod/api"),
    "a workload in a namespace": ("deploy/test/web", None, "test/web"),
    "a workload with its group": ("deployments.apps/web", "prod", "prod/web"),
}


@pytest.mark.parametrize(("target", "namespace", "key"), FOUND.values(), ids=FOUND.keys())
def test_target_is_found_by_name(target: str, namespace: str | None, key: str) -> None:
    item = find_target(HELD, target, namespace)

    assert f"{item.namespace}/{item.name}" == key


NOT_FOUND = {
    "a name that is near": (
        "api-2",
        None,
        ("no-such-pod", "no pod api-2", "did you mean sts/prod/api, prod/api-1 or prod/api-0?"),
    ),
    "a name in another namespace": (
        "api-0",
        "test",
        ("no-such-pod", "no pod api-0 in namespace test", "did you mean pod/prod/api-0?"),
    ),
    "a name near nothing": (
        "xyz",
        None,
        ("no-such-pod", "no pod xyz", "kschedx why without a name lists the Pending pods"),
    ),
    "several pods": (
        "web",
        None,
        ("ambiguous-pod", "2 pods are named web: prod/web and test/web", "choose one: -n prod"),
    ),
    "several workloads": (
        "deploy/web",
        None,
        (
            "ambiguous-workload",
            "2 Deployments are named web: prod/web and test/web",
            "choose one: -n prod",
        ),
    ),
    "a workload that is near": (
        "sts/apo",
        None,
        ("no-such-workload", "no StatefulSet apo", "did you mean sts/prod/api?"),
    ),
    "a workload near nothing": (
        "ds/agent",
        None,
        ("no-such-workload", "no DaemonSet agent", "found no DaemonSets"),
    ),
    "a namespace that is near": (
        "prd/web",
        None,
        (
            "no-such-pod",
            "no pod prd/web: prd is neither a kind that was read nor a namespace with pods",
            "did you mean prod/web, test/web or deploy/prod/web?",
        ),
    ),
    "a kind without pods": (
        "svc/web",
        None,
        (
            "not-a-workload",
            "Service is not a kind that has pods",
            "these have: deploy, sts, ds, job, rs and rc, such as deploy/web",
        ),
    ),
    "no kind at all": (
        "deployy/prod/web",
        None,
        ("unknown-kind", "'deployy' is not a kind that affects scheduling", "did you mean deploy?"),
    ),
}


@pytest.mark.parametrize(("target", "namespace", "error"), NOT_FOUND.values(), ids=NOT_FOUND.keys())
def test_missing_or_ambiguous_target_is_an_error_with_a_hint(
    target: str, namespace: str | None, error: tuple[str, str, str]
) -> None:
    with pytest.raises(KschedxError) as raised:
        find_target(HELD, target, namespace)

    assert (raised.value.code, raised.value.message, raised.value.hint) == error


def test_name_means_a_pod_before_a_workload() -> None:
    assert find_target(HELD, "web", "prod").kind_name == "Pod"


def test_name_of_several_workloads_is_an_error() -> None:
    held = HELD.with_objects([Deployment(metadata=ObjectMeta(name="api", namespace="prod"))])
    with pytest.raises(KschedxError) as raised:
        find_target(held, "api", None)

    assert raised.value.hint == "choose one: deploy/prod/api"


def test_hint_for_an_empty_snapshot_says_how_to_save_pods() -> None:
    with pytest.raises(KschedxError) as raised:
        find_target(Snapshot(), "p", None)

    assert raised.value.hint == (
        "found no pods; to save them to a file: kubectl get pods,nodes -A -o json > FILE"
    )


def test_hint_for_a_missing_kind_says_how_to_add_it() -> None:
    with pytest.raises(KschedxError) as raised:
        find_target(Snapshot(), "deploy/web", None)

    assert raised.value.hint == (
        "found no Deployments; to add them, run kubectl get deployments -A -o json "
        "> FILE, and read it with another -f FILE"
    )


def test_node_is_found_by_name_or_similar_names_are_suggested() -> None:
    assert find_node(HELD, "worker-1").name == "worker-1"
    with pytest.raises(KschedxError) as raised:
        find_node(HELD, "worker1")
    assert (raised.value.message, raised.value.hint) == (
        "no node worker1",
        "did you mean worker-1 or worker-2?",
    )


def test_a_pod_that_has_ended_is_not_scheduled_again() -> None:
    ended = snapshot(pod("batch-1", node="worker-1", status={"phase": "Succeeded"}))

    with pytest.raises(KschedxError) as raised:
        find_pod_named(ended, "batch-1", None)
    assert (raised.value.code, raised.value.message, raised.value.hint) == (
        "pod-has-ended",
        "pod default/batch-1 has succeeded: there is nothing left to schedule",
        "kschedx why default/batch-1 shows what happened to it",
    )


@pytest.mark.parametrize("word", ["jobs", "pg", "queue", "deploy", "services", "pods"])
def test_a_namespace_can_have_the_name_of_a_kind(word: str) -> None:
    held = snapshot(node("worker-1"), pod("db-0", namespace=word))
    question = WhyQuestion(f"{word}/db-0")

    assert why_group_or_queue(held, question, setup()) is None
    assert why(held, question, setup()).explanations[0].pod.key == f"{word}/db-0"
    assert find_pod_named(held, f"{word}/db-0", None).key == f"{word}/db-0"


def test_kind_wins_over_a_namespace_of_the_same_name_unless_a_pod_is_required() -> None:
    held = HELD.with_objects([pod("api", namespace="sts")])

    assert isinstance(find_target(held, "sts/api", None), StatefulSet)
    assert find_target(held, "pod/sts/api", None).namespace == "sts"
    assert find_pod_named(held, "sts/api", None).namespace == "sts"


def test_host_name_without_its_domain_finds_the_node() -> None:
    name = "ip-10-0-0-9.eu-central-1.compute.internal"

    assert (
        find_node(snapshot(node(name), node(name.replace("9", "91"))), "ip-10-0-0-9").name == name
    )


OWNED = pod(
    "db-0",
    requests={"cpu": "9"},
    metadata={"ownerReferences": [{"kind": "StatefulSet", "name": "db", "controller": True}]},
)
OWNER = StatefulSet(metadata=ObjectMeta(name="db", namespace="default"))


def test_workload_that_was_not_read_suggests_its_pending_pod() -> None:
    with pytest.raises(KschedxError, match="no StatefulSet db") as raised:
        find_target(snapshot(OWNED), "sts/db", None)

    assert raised.value.hint.startswith("ask about its Pending pod default/db-0; ")


def test_workload_in_place_of_a_pod_means_its_pending_pod() -> None:
    assert find_pod_named(snapshot(OWNED, OWNER), "sts/db", None).key == "default/db-0"


def test_workload_whose_pods_all_run_suggests_one_of_them() -> None:
    with pytest.raises(KschedxError) as raised:
        find_pod_named(snapshot(OWNED.with_spec(node_name="n1"), OWNER), "sts/db", None)

    assert raised.value.hint == "name one of its pods, such as default/db-0"


def test_node_is_checked_against_the_pending_pod_of_a_workload() -> None:
    report = why(snapshot(node(), OWNED, OWNER), WhyQuestion("sts/db", node="n1"), setup())

    assert report.node is not None
    assert report.explanations[0].pod.key == "default/db-0"


@pytest.mark.parametrize(
    ("target", "namespace", "is_suggested"),
    [
        ("works", None, False),
        ("prod/works", None, False),
        ("wroker-1", "prod", False),
        ("wroker-1", None, True),
        ("worker-9", None, True),
    ],
)
def test_node_is_suggested_only_for_a_name_of_a_node(target, namespace, is_suggested) -> None:
    with pytest.raises(KschedxError) as raised:
        why(HELD, WhyQuestion(target, namespace), setup())

    assert ("node/worker-1" in raised.value.hint) is is_suggested
