"""A hook that is over before the release's pods are created is no rival of theirs."""

import pytest

from kschedx.base import work
from kschedx.replay.simulate import sampling
from tests.changes.detection.failing_clusters import ClusterFile
from tests.input.repository.trees import chart, needs_programs, write
from tests.replay.simulate.clusters import node

pytestmark = needs_programs
CONTAINERS = "containers: [{name: main, image: 'web:1', resources: {requests: {cpu: 1}}}]"
TEMPLATE = f"""\
apiVersion: apps/v1
kind: Deployment
metadata: {{name: web}}
spec:
  replicas: 3
  selector: {{matchLabels: {{app: web}} }}
  template: {{metadata: {{labels: {{app: web}} }}, spec: {{ {CONTAINERS} }} }}
---
apiVersion: batch/v1
kind: Job
metadata: {{name: migrate, annotations: {{helm.sh/hook: EVENT}} }}
spec:
  template: {{spec: {{restartPolicy: Never, {CONTAINERS} }} }}
"""


@pytest.mark.parametrize(("event", "is_rival"), [("pre-install", False), ("post-install", True)])
def test_untried_orders_are_a_doubt_only_if_the_hook_runs_beside_other_pods(
    tmp_path, monkeypatch, event, is_rival
):
    monkeypatch.setattr(work, "MAX_EXTRA_WORK", 0)
    monkeypatch.setattr(sampling, "MAX_EXTRA_WORK", 0)
    monkeypatch.chdir(tmp_path)
    write(chart("app", **{"templates/app.yaml": TEMPLATE.replace("EVENT", event)}))
    cluster = ClusterFile(tmp_path, node("n1", "2"), node("n2", "2"))

    report = cluster.report(
        "try --no-fixes 'helm install web app && kubectl rollout restart deploy/web'"
    )

    assert ("pods compete for room" in str(report["assessment"])) == is_rival
