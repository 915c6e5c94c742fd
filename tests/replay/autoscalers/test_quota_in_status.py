"""The quota that Cluster Autoscaler's status names, in a dump and in its snapshots."""

import json

import pytest

from kschedx.cli.main import run
from tests.replay.autoscalers.cloud_clusters import gke, pod, status


@pytest.mark.parametrize("option", [None, "--complete", "--redact"])
def test_quota_in_the_status_is_named_unless_redacted(tmp_path, capsys, option):
    nodes, groups = gke((1, 0, 0), (5, 5, 5))
    config = status(groups[:1])
    stated = json.loads(config["data"]["status"])
    message = "Instance 'x' of acme failed: Quota 'N2_CPUS' exceeded.  Limit: 24.0 globally."
    error = {"errorCode": "QUOTA_EXCEEDED", "errorMessage": message}
    stated["nodeGroups"][0]["scaleUp"] = {"status": "Backoff", "backoffInfo": error}
    config["data"]["status"] = json.dumps(stated)
    items = [*nodes, config, pod("busy", nodeName=nodes[0]["metadata"]["name"]), pod("web-0")]
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    if option:
        source, file = file, tmp_path / "saved.json"
        run(["snapshot", str(file), "-f", str(source), option])
    run(["why", "-f", str(file), "--complete"])
    text = " ".join(capsys.readouterr().out.split())

    assert ("Quota 'N2_CPUS' exceeded. Limit: 24.0" in text) == (option != "--redact")
    assert ("N2_CPUS" in file.read_text()) == (option != "--redact")
    assert "acme" not in text
