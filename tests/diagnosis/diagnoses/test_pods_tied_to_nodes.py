"""A static pod or a DaemonSet pod is never sent to another node."""

from kschedx.model.api.pod import MIRROR_POD_ANNOTATION
from tests.builders import node, pod
from tests.diagnosis.cards import parts_of
from tests.diagnosis.diagnoses.answers import answer

TAINTED = node(taints=[{"key": "reserved", "effect": "NoSchedule"}])


def test_the_schedulers_rules_do_not_apply_to_a_static_pod() -> None:
    found = answer(TAINTED, pod(node="n1", metadata={"annotations": {MIRROR_POD_ANNOTATION: "x"}}))

    assert found.placement is not None
    assert (found.diagnosis.code, found.placement.drift) == ("has-a-node", ())


def test_the_replacement_of_a_daemon_pod_has_no_other_node() -> None:
    owner = {"kind": "DaemonSet", "name": "agent", "uid": "d", "controller": True}
    found = answer(TAINTED, pod(node="n1", metadata={"ownerReferences": [owner]}))

    assert found.diagnosis.code == "no-longer-fits"
    assert "tied to that node" in parts_of(found)["Then"]
