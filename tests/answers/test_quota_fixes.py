"""What answers say of quotas: the fix for a full one, and the assumption that there is none."""

import json

import pytest

from tests.model.cluster.mutations.meshes import NODES, answer, new_workload, quota, web, words
from tests.replay.simulate.clusters import deployment, node


def test_overview_gives_uncreated_pods_their_own_fix(tmp_path):
    web, limit = deployment("web", "3", "n1", ""), quota("6")
    limit["metadata"]["namespace"] = "default"
    web[0]["spec"]["replicas"] = web[1]["spec"]["replicas"] = 3

    report = json.loads(answer(tmp_path, "why", [node("n1"), *web, limit], "-o", "json").out)

    (row,) = (row for row in report["overview"] if row["message"].startswith("not created"))
    assert "ResourceQuota team" in row["fix"]["action"]


def test_fix_for_a_new_workload_replaces_no_pod(tmp_path):
    new = new_workload("1")
    new["spec"]["replicas"] = 4

    said = words(answer(tmp_path, "check", [*NODES, quota("3600m")], new=[new]))

    assert "from 1000m to 900m" in said
    assert "drops from" not in said


@pytest.mark.parametrize(
    ("complete", "quotas", "says"), [("", [], True), ("true", [], False), ("", [quota("9")], False)]
)
def test_pass_says_that_it_has_seen_no_quota(complete, quotas, says, tmp_path):
    said = answer(tmp_path, "check", [*NODES, *web(), *quotas], complete=complete)

    assert (said.code, "a ResourceQuota" in words(said)) == (0, says)
