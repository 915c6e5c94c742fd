"""The tables of workload kinds agree with each other."""

from kschedx.api.meta import ObjectMeta, OwnerReference
from kschedx.simulate.controllers.kinds import CONTROLLERS
from kschedx.snapshot.kinds import BY_TYPE, WORKLOADS


def test_every_workload_kind_has_a_controller():
    assert set(CONTROLLERS) == set(WORKLOADS)


def test_owner_of_another_group_is_not_taken_for_a_built_in_kind():
    names = [kind.__name__ for kind in WORKLOADS if not BY_TYPE[kind].custom]
    owners = [
        OwnerReference(name, "x", api_version="example.com/v1", controller=True) for name in names
    ]

    assert [ObjectMeta(owner_references=(owner,)).controller.kind for owner in owners] == [
        f"{name}.example.com" for name in names
    ]
