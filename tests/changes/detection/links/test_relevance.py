"""A change that can break no link does not need the table of links."""

from unittest import mock

import pytest

from kschedx.changes.detection.links.change import LinkedChange
from tests.changes.detection.links.app import PORT, Case, variable

CHANGES = {
    "a new image": (("store:1.0", "store:1.1"), False),
    "more memory": (("memory: 256Mi", "memory: 300Mi"), False),
    "a variable without an address": (variable("LEVEL", "debug"), False),
    "a variable with an address": (variable("SELF", "http://store.shop.svc:80"), True),
    "one more port": ((PORT[0], f"{PORT[0]}}}, {{containerPort: 9102"), True),
}


@pytest.mark.parametrize("name", CHANGES)
def test_links_are_resolved_only_if_one_can_break(name, tmp_path):
    replacement, is_resolved = CHANGES[name]

    with mock.patch.object(LinkedChange, "of", wraps=LinkedChange.of) as resolve:
        Case(replacement).verify(tmp_path, only=("try", "check"))

    assert resolve.called == is_resolved
