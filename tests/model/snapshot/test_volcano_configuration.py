"""What a snapshot keeps of the ConfigMap of the Volcano scheduler."""

import json

import pytest

from kschedx.model.api.meta import StringMap
from kschedx.model.snapshot.volcano_settings import trim_to_volcano_settings

CONFIGURED = """
actions: "enqueue, mine, allocate"
metrics: {type: prometheus, address: http://user:hunter2@metrics}
tiers:
- plugins:
  - {name: gang, enablePreemptable: false, owner: hunter2}
  - {name: binpack, arguments: {binpack.weight: 10, binpack.resources: example.com/fpga}}
  - {name: extender, arguments: {extender.urlPrefix: http://user:hunter2@host}}
  - {name: hunter2}
configurations:
- {name: preempt, arguments: {enableTopologyAwarePreemption: true}}
- {name: hunter2, arguments: {a: hunter2}}
"""
KEPT = {
    "actions": "enqueue, allocate",
    "tiers": [
        {
            "plugins": [
                {"name": "gang", "enablePreemptable": False},
                {
                    "name": "binpack",
                    "arguments": {"binpack.weight": 10, "binpack.resources": "example.com/fpga"},
                },
                {"name": "extender"},
                {"name": "custom-plugin"},
            ]
        }
    ],
    "configurations": [{"name": "preempt", "arguments": {"enableTopologyAwarePreemption": True}}],
}
CASES: dict[str, tuple[StringMap, object]] = {
    "settings": ({"volcano-scheduler.conf": CONFIGURED, "password": "hunter2"}, KEPT),
    "a file with another name": ({"volcano-scheduler-ci.conf": CONFIGURED}, KEPT),
    "a misspelt action": (
        {"volcano-scheduler.conf": "actions: allocate, gangPreempt, hunter2"},
        {"actions": "allocate, gangPreempt", "tiers": []},
    ),
    "no configuration": ({"password": "hunter2"}, None),
    "text": ({"volcano-scheduler.conf": "hunter2"}, None),
    "broken": ({"volcano-scheduler.conf": "actions: [hunter2"}, None),
}


@pytest.mark.parametrize(("data", "expected"), CASES.values(), ids=CASES.keys())
def test_only_settings_are_kept(data: StringMap, expected: object) -> None:
    kept = trim_to_volcano_settings(data)

    assert {name: json.loads(text) for name, text in kept.items()} == (
        {} if expected is None else {"volcano-scheduler.conf": expected}
    )
