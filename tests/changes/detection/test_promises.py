"""The commands of an option remove its risk, whichever command has offered it."""

import copy
import json

import pytest

from kschedx.model.api.workloads.deployment import Deployment
from kschedx.replay.apiserver.merging.patches import json_patched
from tests.changes.detection.promises import promised_risk, with_option
from tests.changes.detection.recordings import (
    RECORDED,
    TIMING,
    cluster_of,
    report_of,
    risks_of,
    tried,
)
from tests.questions import read_once

WITH_COMMANDS = "005 007 012 014 015 019 044 045 047 050 055".split()  # noqa: SIM905


def assert_promises_hold(report, fixes, script, cluster):
    scripts = [(fix, with_option(script, fix)) for fix in fixes if fix["complete"]]
    assert any(both for _, both in scripts)
    for fix, both in (pair for pair in scripts if pair[1]):
        left = risks_of(tried(cluster, both, "--no-fixes", *TIMING))
        assert left.isdisjoint({"refused", " ".join(promised_risk(report, fix))}), both


@pytest.mark.parametrize("number", WITH_COMMANDS)
def test_the_options_for_a_script_remove_their_risk(number):
    cluster, script = cluster_of("1"), RECORDED[f"1-{number}"]["script"]
    report = tried(cluster, script, *TIMING)

    assert_promises_hold(report, report["fixes"], script, cluster)


@pytest.mark.parametrize(
    ("command", "script"),
    [
        ("simulate-upgrade deploy/ledger", "kubectl rollout restart deploy/ledger -n billing"),
        (
            "simulate-upgrade deploy/mailer --replicas 20",
            "kubectl scale deploy/mailer -n billing --replicas 20",
        ),
        ("simulate-drain main-b1 --ignore-daemonsets", "kubectl drain main-b1 --ignore-daemonsets"),
        ("simulate-failure main-b1", "kubectl delete node main-b1"),
    ],
)
def test_the_options_of_other_commands_do_so_too(command, script):
    report = report_of(*command.split(), *cluster_of("1"))

    assert_promises_hold(report, report["fixes"], script, cluster_of("1"))


def test_the_patches_of_check_do_so_too(tmp_path):
    cluster, file = cluster_of("1"), tmp_path / "ledger.json"
    snapshot = read_once([cluster[1]], complete=True)
    manifest = copy.deepcopy(snapshot.original_document(snapshot.get(Deployment, "billing/ledger")))
    manifest["spec"]["template"]["spec"]["containers"][0]["image"] = "ledger:2"
    file.write_text(json.dumps(manifest))
    report = report_of("check", str(file), *cluster)
    assert risks_of(report) == {"outage billing/ledger"}

    (step,) = report["findings"][0]["fixes"][0]["steps"]
    file.write_text(json.dumps(json_patched(manifest, step["patch"])))

    assert risks_of(report_of("check", str(file), *cluster)) == set()
