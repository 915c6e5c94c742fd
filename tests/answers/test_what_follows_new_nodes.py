"""With `--add-nodes`, an answer says what becomes of all pods of a workload, and who pays."""

from tests.advice.cards import output_of
from tests.advice.objects import job
from tests.replay.simulate.clusters import deployment, node, stateful_set

ONE_MORE = "--add-nodes", "n1=1"


def words(items, *arguments):
    return " ".join(output_of(items, *arguments).split())


def ordered_set_beside_worker(worker_priority):
    """db-0 may not preempt, and so needs a new node. db-1 is created after it."""
    db = stateful_set("db", "3", "", priority=0)
    db[0]["spec"]["replicas"] = 2
    db[1]["spec"]["preemptionPolicy"] = "Never"
    return [node("n1"), *db, *deployment("worker", "2", "n1", priority=worker_priority)]


def test_why_names_the_victims_of_later_pods():
    answer = words(ordered_set_beside_worker(-10), "why", "sts/db", *ONE_MORE)

    assert "Preemption evicts the only pod of Deployment worker" in answer


def test_why_says_that_a_later_pod_finds_no_room():
    answer = words(ordered_set_beside_worker(10), "why", "sts/db", *ONE_MORE)

    assert "Then db-1 fits no node" in answer


def test_try_counts_what_the_new_nodes_set_off():
    script = "kubectl rollout status sts/db"
    answer = words(ordered_set_beside_worker(-10), "try", *ONE_MORE, "--no-fixes", script)

    assert answer.startswith("Unsafe: Deployment default/worker")


def two_waiting_pods():
    return [node("n1"), *deployment("pay", "3", "", ""), *job("etl", "2", "n1", backoffLimit=0)]


def test_pods_that_fit_only_one_by_one_get_a_fix():
    answer = words(two_waiting_pods(), "why", "deploy/pay", *ONE_MORE)

    assert "Result both waiting pods are scheduled (simulated)" in answer


def test_priority_harms_the_job_for_good_and_not_the_workload_itself():
    answer = words(two_waiting_pods(), "preempt", "deploy/pay", *ONE_MORE)

    assert "and the Job fails for good: the lost pod exceeds its backoffLimit of 0" in answer
    assert "has started" not in answer
