"""The real API server treats each case of pod-level resources as the other tests expect."""

import pytest

from tests.replay.apiserver.pod_level_cases import CASES, OK, REFUSED, STUCK, deployment_of, pod_of


@pytest.mark.parametrize("name", CASES)
def test_server_refuses_the_deployment_or_only_its_pod(name, control_plane):
    spec, expected = CASES[name]
    api = control_plane.api
    account = {"metadata": {"name": "default"}}
    api.call("POST", "/api/v1/namespaces/default/serviceaccounts", account)  # it may exist

    of_deployment, _ = api.call(
        "POST", "/apis/apps/v1/namespaces/default/deployments?dryRun=All", deployment_of(spec)
    )
    of_pod, _ = api.call("POST", "/api/v1/namespaces/default/pods?dryRun=All", pod_of(spec))

    statuses = {OK: (201, 201), STUCK: (201, 422), REFUSED: (422, 422)}
    assert (of_deployment, of_pod) == statuses[expected]
