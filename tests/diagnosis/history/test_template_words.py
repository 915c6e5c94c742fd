"""The words for a changed template say "among other changes" only for changes that are news."""

import pytest

from kschedx.diagnosis.history.template_words import describe_changes, is_request_change
from kschedx.model.api.pod import PodTemplate
from kschedx.model.cluster.workloads.revisions import template_changes
from tests.builders import pod


def with_memory(request, limit):
    resources = {"requests": {"memory": request}, "limits": {"memory": limit}}
    stored = pod("web", spec={"containers": [{"name": "c", "resources": resources}]})
    return PodTemplate(spec=stored.spec)


@pytest.mark.parametrize(("limit", "has_others"), [("20Gi", False), ("30Gi", True)])
def test_limit_that_follows_the_request_is_no_other_change(limit, has_others):
    old, new = with_memory("1Gi", "1Gi"), with_memory("20Gi", limit)
    changes = template_changes(old, new)

    words = describe_changes(next(filter(is_request_change, changes)), changes, old, new)

    assert "memory request" in words
    assert ("among other changes" in words) == has_others
