"""`Needs` tells from a target which namespaces to read."""

import pytest

from kschedx.cli.sources.needs import Needs
from kschedx.cli.sources.required_input import RequiredInput


@pytest.mark.parametrize(
    ("target", "namespace", "expected"),
    [
        ("deploy/web", "shop", ("shop",)),
        ("jobs/x", None, ("default", "jobs")),
        ("shop/web-0", None, ("shop",)),
    ],
)
def test_a_kind_is_tried_as_a_namespace_only_if_none_is_named(target, namespace, expected):
    needs = Needs(RequiredInput.PODS, namespace, target)

    assert needs.fallback_namespaces(namespace or "default") == expected
