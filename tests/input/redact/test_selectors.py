"""A redacted selector gives the same answers, and shows nothing of the cluster."""

from __future__ import annotations

from typing import Final

import msgspec
import pytest

from kschedx.input.redact.redact import Redaction
from kschedx.model.api.devices import DeviceClass, ResourceSlice
from kschedx.model.cel.errors import CelError
from kschedx.model.cel.selector import compile_selector, to_selector_device
from kschedx.model.snapshot.snapshot import Snapshot
from tests.builders import snapshot

DOMAIN: Final = "gpu.acme.com"
DEVICES: Final = [
    {
        "name": "gpu-0",
        "attributes": {
            "secretName": {"string": "Acme One"},
            "index": {"int": 0},
            "links": {"strings": ["Acme Link", "Acme Bus"]},
            "driverVersion": {"version": "1.10.3"},
            "acme.com/rack": {"string": "r1"},
        },
        "capacity": {"memory": {"value": "81559Mi"}},
    },
    {
        "name": "gpu-1",
        "attributes": {"secretName": {"string": "Acme Two"}, "index": {"int": 1}},
        "capacity": {"memory": {"value": "40Gi"}},
    },
]
EXPRESSIONS: Final = {
    "a driver": "device.driver == 'gpu.acme.com'",
    "another driver": "device.driver == 'other.acme.com'",
    "an attribute": "device.attributes['gpu.acme.com'].secretName == 'Acme One'",
    "one of several": "device.attributes['gpu.acme.com'].secretName in ['Acme One', 'x']",
    "another domain": "device.attributes['acme.com'].rack == 'r1'",
    "a quantity": "device.capacity['gpu.acme.com'].memory.compareTo(quantity('80Gi')) >= 0",
    "a version": (
        "device.attributes['gpu.acme.com'].?driverVersion.orValue(semver('0.0.0'))"
        ".isGreaterThan(semver('1.9.0'))"
    ),
    "a list": "device.attributes['gpu.acme.com'].links.includes('Acme Link')",
    "a number": "device.attributes['gpu.acme.com'].index > 0",
    "the start of a text": "device.attributes['gpu.acme.com'].secretName.startsWith('Acme O')",
    "a pattern": "device.attributes['gpu.acme.com'].secretName.matches('^Acme T.*$')",
    "put together": "device.attributes['gpu.acme.com'].secretName == 'Acme' + ' One'",
    "a raw text": "device.attributes['gpu.acme.com'].secretName == r'Acme One'",
    "a comment": "device.driver == 'gpu.acme.com' // Acme only",
    "not valid": "device.acme ==",
}


def answers(taken: Snapshot) -> list[object]:
    (item,) = taken.all(DeviceClass).values()
    (devices,) = taken.all(ResourceSlice).values()
    cel = item.spec.selectors[0].cel
    assert cel is not None
    return [answer(cel.expression, devices, number) for number in range(len(DEVICES))]


def answer(expression: str, item: ResourceSlice, number: int) -> object:
    try:
        device = to_selector_device(item.spec.driver, item.spec.devices[number])
        return compile_selector(expression, 38).matches(device)
    except CelError as error:
        return type(error)


@pytest.mark.parametrize("expression", EXPRESSIONS.values(), ids=EXPRESSIONS.keys())
def test_redacted_selector_gives_the_same_answers_and_has_no_names(expression: str) -> None:
    selectors = [{"cel": {"expression": expression}}]
    spec = {"driver": DOMAIN, "pool": {"name": "n1"}, "devices": DEVICES}
    before = snapshot(
        msgspec.convert({"metadata": {"name": "c"}, "spec": {"selectors": selectors}}, DeviceClass),
        msgspec.convert({"metadata": {"name": "s"}, "spec": spec}, ResourceSlice),
    )

    after = Redaction(before).snapshot

    assert answers(after) == answers(before)
    text = msgspec.json.encode(
        [*after.all(DeviceClass).values(), *after.all(ResourceSlice).values()]
    )
    assert not {word for word in ("acme", "Acme", "secret", "rack") if word.encode() in text}
