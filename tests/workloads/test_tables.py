"""The tables of workload kinds agree with each other."""

import pytest

from kschedx.model.api.meta import ObjectMeta, OwnerReference
from kschedx.model.api.workloads.named_pods import NamedPods
from kschedx.model.snapshot.kinds import BY_TYPE, WORKLOADS, find_kind
from kschedx.replay.simulate.controllers.controller import Controller
from kschedx.replay.simulate.controllers.kinds import CONTROLLERS


def test_every_workload_kind_has_a_controller():
    assert set(CONTROLLERS) == {*WORKLOADS, NamedPods}
    assert all(issubclass(each(), Controller) for each in CONTROLLERS.values())


def controller_kind(api_version, kind):
    owner = OwnerReference(kind, "x", api_version=api_version, controller=True)
    return ObjectMeta(owner_references=(owner,)).controller.kind


@pytest.mark.parametrize("kind", [BY_TYPE[kind] for kind in WORKLOADS], ids=lambda kind: kind.name)
def test_owner_reference_resolves_by_group_and_kind(kind):
    assert controller_kind(kind.api_version, kind.kind) == kind.name
    assert controller_kind("example.com/v1", kind.kind) == f"{kind.kind}.example.com"
    assert controller_kind("", kind.kind) == kind.kind
    assert find_kind(kind.name) is find_kind(kind.resource) is kind
