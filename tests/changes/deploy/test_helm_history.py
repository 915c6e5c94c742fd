"""Which revisions of a release Helm keeps with --history-max."""

import pytest

from kschedx.changes.deploy.helm.revisions import ReleaseHistory, ReleaseName, ReleaseRevision

REVISION = ReleaseRevision(ReleaseName("shop", "web"))


@pytest.mark.parametrize(
    ("statuses", "limit", "kept"),
    [
        (["superseded", "deployed"], 2, [2, 3]),
        (["superseded", "deployed"], 3, [1, 2, 3]),
        (["superseded", "deployed"], 0, [1, 2, 3]),
        (["superseded", "deployed"], 1, [2, 3]),
        (["deployed", "failed", "failed"], 2, [1, 4]),
        (["failed", "failed"], 1, [3]),
    ],
)
def test_the_oldest_revisions_go_but_never_the_deployed_one(statuses, limit, kept):
    history = ReleaseHistory({n: (REVISION, status) for n, status in enumerate(statuses, 1)})

    history.add(REVISION, "deployed", limit=limit)

    assert sorted(history.revisions) == kept
