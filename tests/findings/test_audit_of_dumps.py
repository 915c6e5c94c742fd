"""An audit of a dump says once what it cannot see for many workloads."""

import yaml

from tests.changes.detection.workloads import running, workload
from tests.questions import ask
from tests.screens import flat

NAMES = ("db", "mail", "queue", "search")


def with_claim(name):
    item = workload("StatefulSet", name, 1)
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": f"data-of-{name}"}}
    item["spec"]["template"]["spec"]["volumes"] = [volume]
    return running(item)[1:]


def test_workloads_with_unread_claims_share_one_note(tmp_path):
    objects = [each for name in NAMES for each in with_claim(name)]
    (dump := tmp_path / "dump.yaml").write_text(yaml.safe_dump_all(objects))

    short, whole = (
        flat(ask("check", "--all", "-f", str(dump), *more).out) for more in ((), ("--details",))
    )

    assert short.count("the next rollout of") == 1
    assert "3 more notes like it: StatefulSet app/mail" in short
    assert all(f"the next rollout of StatefulSet app/{name}" in whole for name in NAMES)
