"""Messages in the wording of current releases are recognized, also after they were reduced."""

import pytest

from kschedx.model.ecosystem.event_phrases import Meaning, only_phrases, phrases_in

_MOUNT = 'MountVolume.SetUp failed for volume "facts" : '


@pytest.mark.parametrize(
    ("message", "meaning"),
    [
        (f"{_MOUNT}container app not found", Meaning.NO_SUCH_CONTAINER),
        (f"{_MOUNT}rpc error: desc = container backups not found", Meaning.NOT_FOUND),
        ("Failed to schedule pod, no dynamic nodepools found", Meaning.NO_NODE_POOL),
        ("Failed to schedule pod, node limits have been exhausted for nodepool", Meaning.MAX_SIZE),
        ("1 max cluster nvidia-l4 limit reached", Meaning.CLUSTER_LIMIT),
        ("1 max cluster cpu, memory limit reached", Meaning.CLUSTER_LIMIT),
        ('1 exceeded quota: "cluster-wide", resources: cpu', Meaning.CLUSTER_LIMIT),
        ("ValidatingAdmissionPolicy 'x' with binding 'y' denied request", Meaning.POLICY_DENIED),
        ("code = ResourceExhausted desc = clone in another zone", Meaning.EXHAUSTED),
        ("code = ResourceExhausted desc = not enough free space", Meaning.NO_SPACE),
        ("Error 400: RESOURCE_IN_USE_BY_ANOTHER_RESOURCE", Meaning.ATTACHED_ELSEWHERE),
        ("disk(d) already attached to node(n), could not be attached", Meaning.ATTACHED_ELSEWHERE),
        ("manifest for quota-service:v2 not found", Meaning.NOT_FOUND),
        ("HEAD https://r.example/v2/quota/manifests/1: 401 Unauthorized", Meaning.DENIED),
        ("[rpc error: 403 Forbidden, failed to pull and unpack x: not found]", Meaning.NOT_FOUND),
        ("[rpc error: 403 Forbidden, failed to pull and unpack x: Unauthorized]", Meaning.DENIED),
    ],
)
def test_message_keeps_its_meaning(message: str, meaning: Meaning) -> None:
    for text in (message, only_phrases(message), only_phrases(message, with_names=False)):
        assert phrases_in(text)[0].meaning is meaning
