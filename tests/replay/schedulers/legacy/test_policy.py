"""A Policy file as kube-scheduler 1.11 reads it."""

from typing import Any

import pytest

from kschedx.base.errors import KschedxError
from kschedx.replay.schedulers.legacy.policy import DEFAULT_PRIORITIES, ResolvedPolicy, parse_policy
from kschedx.replay.schedulers.legacy.predicates.node_state import NodeLabelPresence
from kschedx.replay.schedulers.legacy.predicates.service_affinity import ServiceAffinity
from kschedx.replay.schedulers.legacy.priorities.inter_pod_affinity import InterPodAffinity
from kschedx.replay.schedulers.legacy.priorities.nodes import NodeLabel
from kschedx.replay.schedulers.legacy.priorities.resources import (
    RequestedToCapacityRatio,
)
from kschedx.replay.schedulers.legacy.priorities.spreading import ServiceAntiAffinity
from kschedx.replay.schedulers.shared.configuration import Extender
from kschedx.replay.schedulers.shared.utilization import UtilizationShape


def policy(**fields: Any) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "Policy", **fields}


def predicates(*entries: dict[str, Any]) -> list[str]:
    return [p.name for p in parse_policy(policy(predicates=list(entries))).predicates]


def test_omitted_policy_fields_have_defaults() -> None:
    assert parse_policy(policy()) == ResolvedPolicy()
    assert (
        parse_policy(policy(predicates=None, priorities=None, extenders=None)) == ResolvedPolicy()
    )


def test_predicates_keep_upstreams_order_and_the_mandatory_one_is_added() -> None:
    named = [{"name": "MatchInterPodAffinity"}, {"name": "PodFitsResources"}, {"name": "HostName"}]

    expected = ["CheckNodeCondition", "HostName", "PodFitsResources", "MatchInterPodAffinity"]
    assert predicates(*named) == expected
    assert predicates() == ["CheckNodeCondition"]


def test_predicates_with_arguments_are_parsed() -> None:
    shelves = {"serviceAffinity": {"labels": ["shelf"]}}
    retiring = {"labelsPresence": {"labels": ["retiring"]}}
    parsed = parse_policy(
        policy(
            predicates=[
                {"name": "CheckServiceAffinity", "argument": shelves},
                {"name": "CheckNodeLabelPresence", "argument": retiring},
            ]
        )
    )

    assert parsed.predicates[1:] == (
        NodeLabelPresence(("retiring",), presence=False),
        ServiceAffinity(("shelf",)),
    )


def test_a_predicate_whose_name_has_no_place_in_the_order_never_runs() -> None:
    shelves = {"serviceAffinity": {"labels": ["shelf"]}}

    named = {"name": "PodFitsPorts"}, {"name": "ShelfAffinity", "argument": shelves}
    assert predicates(*named) == ["CheckNodeCondition"]


def test_priorities_with_weights_and_arguments_are_parsed() -> None:
    shape = [{"utilization": 0, "score": 0}, {"utilization": 100, "score": 10}]
    ratio = {"requestedToCapacityRatioArguments": {"shape": shape}}
    parsed = parse_policy(
        policy(
            priorities=[
                {"name": "EqualPriority", "weight": 1},
                {"name": "Gpu", "weight": 2, "argument": {"labelPreference": {"label": "gpu"}}},
                {"name": "Rack", "weight": 3, "argument": {"serviceAntiAffinity": {"label": "r"}}},
                {"name": "Fill", "weight": 4, "argument": ratio},
                {"name": "EqualPriority", "weight": 5},
            ]
        )
    )

    assert [(entry.name, entry.weight) for entry in parsed.priorities] == [
        ("EqualPriority", 5),
        ("Gpu", 2),
        ("Rack", 3),
        ("Fill", 4),
    ]
    assert [entry.priority for entry in parsed.priorities[1:]] == [
        NodeLabel("gpu", presence=False),
        ServiceAntiAffinity("r"),
        RequestedToCapacityRatio(UtilizationShape(((0, 0), (100, 10)))),
    ]


def test_hard_pod_affinity_weight_is_read() -> None:
    parsed = parse_policy(policy(hardPodAffinitySymmetricWeight=7))

    assert [entry.name for entry in parsed.priorities] == [e.name for e in DEFAULT_PRIORITIES]
    assert InterPodAffinity(7) in [entry.priority for entry in parsed.priorities]


def test_extender_fields_are_case_insensitive() -> None:
    managed = [{"Name": "example.com/a", "ignoredByScheduler": True}, {"name": "example.com/b"}]
    hook = {
        "urlPrefix": "http://x",
        "FilterVerb": "f",
        "BindVerb": "b",
        "managedResources": managed,
    }
    parsed = parse_policy(policy(extenders=[hook], alwaysCheckAllPredicates=True))

    assert parsed.always_check_all_predicates
    assert parsed.extenders == (
        Extender("http://x", filters_nodes=True, ignored_resources=("example.com/a",)),
    )


def _priority(**fields: Any) -> dict[str, Any]:
    return policy(priorities=[{"name": "EqualPriority", "weight": 1, **fields}])


def _extender(**fields: Any) -> dict[str, Any]:
    return {"urlPrefix": "http://x", **fields}


REFUSED = {
    "a list": ([], "kube-scheduler 1.11 reads a Policy, and this is something else"),
    "the configuration of later versions": (
        {"kind": "KubeSchedulerConfiguration"},
        "kube-scheduler 1.11 reads a Policy, and this is a KubeSchedulerConfiguration",
    ),
    "another version": ({"kind": "Policy", "apiVersion": "v2"}, "apiVersion is not v1"),
    "a number as text": (
        _priority(weight="1"),
        "Expected `int`, got `str` - at `$.priorities[0].weight`",
    ),
    "an unknown predicate": (
        policy(predicates=[{"name": "PodFitsResource"}]),
        "kube-scheduler 1.11 has no predicate 'PodFitsResource'",
    ),
    "a predicate that needs its argument": (
        policy(predicates=[{"name": "CheckServiceAffinity"}]),
        "kube-scheduler 1.11 has no predicate 'CheckServiceAffinity'",
    ),
    "a predicate that only DaemonSets know": (
        policy(predicates=[{"name": "PodToleratesNodeNoExecuteTaints"}]),
        "kube-scheduler 1.11 has no predicate 'PodToleratesNodeNoExecuteTaints'",
    ),
    "an empty argument": (
        policy(predicates=[{"name": "Mine", "argument": {}}]),
        "predicate Mine: argument needs either serviceAffinity or labelsPresence",
    ),
    "an unknown priority": (
        _priority(name="NodeResourcesFit"),
        "kube-scheduler 1.11 has no priority 'NodeResourcesFit'",
    ),
    "no weight": (_priority(weight=None), "priority EqualPriority: the weight must be above 0"),
    "weights that overflow": (
        _priority(weight=2**62),
        "priorities: the weights are too large",
    ),
    "an invalid name": (
        _priority(name="my_rule", argument={"labelPreference": {"label": "gpu"}}),
        "priorities[0]: 'my_rule' is not a valid name",
    ),
    "no name": (_priority(name=""), "priorities[0]: a name is missing"),
    "two arguments": (
        _priority(argument={"labelPreference": {}, "serviceAntiAffinity": {}}),
        "priority EqualPriority: argument needs one of serviceAntiAffinity, labelPreference and "
        "requestedToCapacityRatioArguments",
    ),
    "a shape that falls back": (
        _priority(
            argument={
                "requestedToCapacityRatioArguments": {
                    "shape": [{"utilization": 9}, {"utilization": 9}]
                }
            }
        ),
        "priority EqualPriority: shape: utilization must rise from 0 to 100, and score lie within "
        "0 to 10",
    ),
    "too large a weight of required affinity": (
        policy(hardPodAffinitySymmetricWeight=101),
        "hardPodAffinitySymmetricWeight 101 is not within 1 to 100",
    ),
    "an extender without a weight": (
        policy(extenders=[_extender(prioritizeVerb="p")]),
        "extender http://x: the weight must be above 0",
    ),
    "two extenders that bind": (
        policy(extenders=[_extender(bindVerb="b"), _extender(bindVerb="b")]),
        "extenders: only one extender can bind pods",
    ),
    "an extender for cpu": (
        policy(extenders=[_extender(managedResources=[{"name": "cpu"}])]),
        "extenders: 'cpu' is not an extended resource",
    ),
    "a resource of two extenders": (
        policy(extenders=[_extender(managedResources=[{"name": "example.com/a"}])] * 2),
        "extenders: resource example.com/a is managed twice",
    ),
}


@pytest.mark.parametrize(("value", "message"), REFUSED.values(), ids=REFUSED)
def test_invalid_policy_is_an_error(value: object, message: str) -> None:
    with pytest.raises(KschedxError) as error:
        parse_policy(value, "policy.json")

    assert error.value.message == f"policy.json: {message}"
    assert error.value.hint


def test_error_suggests_similar_names() -> None:
    with pytest.raises(KschedxError) as error:
        parse_policy(policy(predicates=[{"name": "PodFitsResource"}]))

    assert error.value.hint == "near names: PodFitsResources"
