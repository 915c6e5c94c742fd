"""An audit says truly why it cannot tell whether a ServiceAccount is missing."""

import pytest

from tests.changes.detection.failing_clusters import ClusterFile
from tests.questions import ask
from tests.replay.simulate.clusters import deployment, node
from tests.screens import flat

NOT_READ = "ServiceAccount objects were not read"
NO_UID = "no ServiceAccount of the input has a uid"


def account(**more):
    metadata = {"name": "default", "namespace": "default", **more}
    return {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata}


@pytest.mark.parametrize(
    ("accounts", "expected"),
    [([], [NOT_READ]), ([account()], [NO_UID]), ([account(uid="1")], [])],
    ids=["none", "a manifest", "a stored one"],
)
def test_the_doubt_on_accounts(tmp_path, accounts, expected):
    cluster = ClusterFile(tmp_path, node("n0", "4"), *deployment("web", "1", "n0"), *accounts)

    screen = flat(ask(*cluster.arguments("check --all --details")).out)

    assert [words for words in (NOT_READ, NO_UID) if words in screen] == expected
