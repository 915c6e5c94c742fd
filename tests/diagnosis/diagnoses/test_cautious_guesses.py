"""The limits of the rules that guess at a name, an owner or a step from little evidence."""

from pathlib import Path

import pytest

from kschedx.model.cluster.scheduling.scheduler_names import _similar_name
from kschedx.model.ecosystem.schedulers import WELL_KNOWN
from tests.diagnosis.cards import parts_of
from tests.questions import QUESTIONS, ask


@pytest.mark.parametrize(
    ("name", "meant"),
    [
        ("vocalno", "volcano"),
        ("unikorn", "yunikorn"),
        ("yunicorn", "yunikorn"),
        ("volcano", ""),
        ("volcano2", ""),
        ("volcano-batch", ""),
        ("ai-scheduler", ""),
        ("my-scheduler", ""),
    ],
)
def test_only_a_near_miss_of_a_well_known_scheduler_is_a_typo(name: str, meant: str) -> None:
    assert _similar_name(name, WELL_KNOWN) == meant


@pytest.mark.parametrize(
    ("report", "said", "unsaid"),
    [
        ("envoy-host-ports-taken", "other host ports, such as 8080 and 8443", "Also "),
        ("deprecated-nfs-provisioner", "Read the log of pod default/nfs-client-", "not running"),
        ("shared-device-slot-taken", "offers none of its 1", "Repair"),
        ("shared-device-slot-taken", "--field-selector=spec.nodeName=edge1", "is unhealthy"),
        (
            "rook-monitor-pinned-to-full-master",
            "Rook adds it to keep the daemon on its node",
            "Remove",
        ),
        ("pool-at-maximum-of-two", "maximum size of node group front", "node group crunch"),
        ("pool-at-maximum-of-two", "to pool front", "pool crunch"),
        (
            "rook-osds-pinned-to-removed-nodes",
            "rook-ceph-osd-7 through its owner CephCluster rook-ceph, if edge-e81f is gone",
            "from the nodeSelector",
        ),
    ],
)
def test_a_report_gets_a_usable_step(report: str, said: str, unsaid: str) -> None:
    screen = " ".join(ask(*QUESTIONS[f"reports/{report}"]).out.split())
    assert said in screen
    assert unsaid not in screen


@pytest.mark.parametrize("operated", [True, False])
def test_a_manual_change_names_the_operator_if_there_is_one(operated: bool, tmp_path: Path) -> None:
    *question, source = QUESTIONS["reports/operator-pod-on-windows-node"]
    text, label = Path(source).read_text(), "app.kubernetes.io/name: team-orders"
    marks = ", application: spilo, cluster-name: team-orders" if operated else ""
    (tmp_path / "cluster.yaml").write_text(text.replace(label, label + marks))
    card = parts_of(ask(*question, str(tmp_path / "cluster.yaml")).out)
    assert ("postgresql team-orders" in card["1 In git"]) is operated
