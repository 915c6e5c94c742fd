"""A StatefulSet asks for smaller volumes, if a quota of storage refuses its claims."""

from tests.advice.cards import in_why_and_try, of_new_workload
from tests.advice.objects import quota, storage_class
from tests.replay.simulate.clusters import node, stateful_set


def of_refused(command, *claim_names):
    size = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "500Gi"}}}
    spec = size | {"storageClassName": "disk"}
    claims = [{"metadata": {"name": name}, "spec": spec} for name in claim_names]
    database = stateful_set("db", "1", "", "", workload_spec={"volumeClaimTemplates": claims})
    others = [node("n1"), storage_class("disk"), quota({"requests.storage": "400Gi"})]
    return of_new_workload(command, others, database, is_refused=True)


@in_why_and_try
def test_each_replica_gets_its_share_of_the_quota(command):
    assert "only 200Gi" in of_refused(command, "data").fix("shrink-claim-template").action


def test_none_of_several_claim_templates_is_chosen():
    card = of_refused("why", "data", "logs")

    assert "raise-quota" in card.offered
    assert "shrink-claim-template" not in card.mentioned
