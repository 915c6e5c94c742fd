"""The advice for an extended resource suits whoever advertises it."""

import pytest

from tests.input.pasted.texts import events, why


@pytest.mark.parametrize(
    ("resource", "has_plugin"),
    [
        ("vpc.amazonaws.com/pod-eni", False),
        ("vpc.amazonaws.com/PrivateIPv4Address", False),
        ("vpc.amazonaws.com/efa", True),
        ("nvidia.com/gpu", True),
    ],
)
def test_only_a_resource_of_a_device_plugin_leads_to_one(tmp_path, resource, has_plugin):
    text = why(tmp_path, events(("web-0", f"0/3 nodes are available: 3 Insufficient {resource}.")))

    assert ("its device plugin runs" in text) == has_plugin
    assert (f"use an instance type with more {resource}" in text) != has_plugin
