"""The remark on a missing StorageClass, which depends on which cause the scheduler reports."""

import msgspec
import pytest

from kschedx.diagnosis.diagnoses.storage.classes import ClassMissing
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from kschedx.replay.schedulers.legacy.cycle import LegacyScheduler
from tests.builders import RELEASE, cluster, node, pod

CLAIMS = [
    msgspec.convert(
        {"metadata": {"name": name, "namespace": "default"}, "spec": spec}, PersistentVolumeClaim
    )
    for name, spec in (("unbound", {"storageClassName": "gone"}), ("lost", {"volumeName": "gone"}))
]


@pytest.mark.parametrize(
    ("scheduler", "cpu", "claims", "explained"),
    [
        pytest.param(KubeScheduler(RELEASE), "9", ["lost", "unbound"], True, id="PreFilter"),
        pytest.param(LegacyScheduler(), "1", ["unbound", "lost"], True, id="first error"),
        pytest.param(LegacyScheduler(), "1", ["lost", "unbound"], False, id="second error"),
        pytest.param(LegacyScheduler(), "9", ["unbound"], False, id="after a rejection"),
    ],
)
def test_the_word_immediate_is_explained_only_if_the_scheduler_uses_it(
    scheduler: Scheduler, cpu: str, claims: list[str], *, explained: bool
) -> None:
    volumes = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in claims]
    view = cluster(node(), *CLAIMS, accounting=scheduler.accounting)
    pending = view.view(pod(requests={"cpu": cpu}, spec={"volumes": volumes}))
    attempt = scheduler.attempt(pending, view)

    [message] = [item.message for item in ClassMissing.remarks(Evidence(attempt, view))]
    assert ("immediate" in attempt.message, "immediate" in message) == (explained, explained)
