"""Which containers a pod's request comes from."""

from typing import Any

import pytest

from kschedx.diagnosis.resources.requests import (
    PartKind,
    RequestPart,
    ResourceRequest,
    resource_request,
)
from kschedx.model.cluster.scheduling.accounting import Accounting
from tests.builders import pod_view

ALWAYS = {"restartPolicy": "Always"}


def asks(name: str, cpu: str, **fields: Any) -> dict[str, Any]:
    return {"name": name, "resources": {"requests": {"cpu": cpu}}, **fields}


INIT = asks("init", "200m")
PROXY = asks("proxy", "100m", **ALWAYS)

SUMS: dict[str, tuple[dict[str, Any], str, str]] = {
    "one container": ({"containers": [asks("main", "1")]}, "1 container main", ""),
    "several containers": (
        {"containers": [asks("main", "1"), asks("log", "100m"), {"name": "idle"}]},
        "1 container main + 100m container log",
        "",
    ),
    "an init container that needs the most": (
        {"containers": [asks("main", "100m")], "initContainers": [INIT]},
        "200m init container init",
        "init",
    ),
    "an init container beside a sidecar": (
        {"containers": [asks("main", "100m")], "initContainers": [PROXY, INIT]},
        "200m init container init + 100m sidecar proxy",
        "init",
    ),
    "a sidecar that starts after the init container": (
        {"containers": [asks("main", "150m")], "initContainers": [INIT, PROXY]},
        "150m container main + 100m sidecar proxy",
        "",
    ),
    "overhead": (
        {
            "containers": [asks("main", "1")],
            "overhead": {"cpu": "250m"},
            "runtimeClassName": "vm",
        },
        "1 container main + 250m overhead of RuntimeClass vm",
        "",
    ),
    "spec.resources instead of the containers": (
        {"containers": [asks("main", "1")], "resources": {"requests": {"cpu": "2"}}},
        "2 from spec.resources instead of the containers' 1",
        "",
    ),
}


@pytest.mark.parametrize(("spec", "text", "init_container"), SUMS.values(), ids=SUMS.keys())
def test_request_is_split_into_the_parts_that_sum_to_it(
    spec: dict[str, Any], text: str, init_container: str
) -> None:
    view = pod_view("p", spec=spec)
    request = resource_request(view, "cpu")

    assert (request.format_as_sum(), request.init_container) == (text, init_container)
    assert sum(part.amount for part in request.parts) == request.amount == view.spec_requests["cpu"]


def test_spec_resources_do_not_count_without_their_gate() -> None:
    spec = {"containers": [asks("main", "1")], "resources": {"requests": {"cpu": "2"}}}
    view = pod_view("p", spec=spec, accounting=Accounting(uses_pod_level_resources=False))

    assert resource_request(view, "cpu").is_single_container


def test_only_the_largest_parts_of_a_request_are_named() -> None:
    parts = tuple(RequestPart(PartKind.CONTAINER, f"c{n}", 10 * n) for n in range(1, 10))

    assert ResourceRequest("cpu", 450, parts, 450).format_as_sum() == (
        "90m container c9 + 80m container c8 + 70m container c7 + 60m container c6 + "
        "50m container c5 + 100m in 4 more"
    )
