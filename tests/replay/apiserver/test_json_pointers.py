"""The API server follows the pointers of a JSON patch strictly."""

import pytest

from kschedx.replay.apiserver.merging.patches import PatchError, json_patched

LIVE = {"items": [{"name": "log"}, {"name": "web"}]}


def test_a_negative_index_counts_from_the_end():
    patch = [{"op": "replace", "path": "/items/-1/name", "value": "api"}]

    assert json_patched(LIVE, patch) == {"items": [{"name": "log"}, {"name": "api"}]}


@pytest.mark.parametrize("step", ["[web]", "[1]", "web", "2", "-3", "-"])
def test_only_the_index_of_an_item_leads_into_a_list(step):
    with pytest.raises(PatchError, match="it has no /items/"):
        json_patched(LIVE, [{"op": "test", "path": f"/items/{step}/name", "value": "web"}])
