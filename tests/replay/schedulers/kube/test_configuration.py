from typing import Any

import pytest

from kschedx.base.errors import KschedxError
from kschedx.replay.schedulers.kube.configuration import (
    API_VERSION,
    KIND,
    KubeConfiguration,
    PluginSet,
    ProfileSpec,
    parse_configuration,
    unknown_fields,
)
from kschedx.replay.schedulers.shared.configuration import Extender


def configuration(**fields: Any) -> dict[str, Any]:
    return {"apiVersion": API_VERSION, "kind": KIND, **fields}


def test_empty_configuration_has_one_default_profile() -> None:
    assert parse_configuration(configuration()) == KubeConfiguration((ProfileSpec(),), ())


def test_a_profile_keeps_its_points_args_and_weights() -> None:
    parsed = parse_configuration(
        configuration(
            percentageOfNodesToScore=50,
            profiles=[
                {
                    "schedulerName": "batch",
                    "plugins": {
                        "score": {
                            "enabled": [{"name": "ImageLocality", "weight": 7}, {"name": "X"}],
                            "disabled": [{"name": "*"}],
                        }
                    },
                    "pluginConfig": [{"name": "X", "args": {"a": 1}}],
                },
                {"percentageOfNodesToScore": 100},
            ],
            extenders=[
                {
                    "urlPrefix": "http://127.0.0.1:1",
                    "filterVerb": "filter",
                    "managedResources": [
                        {"name": "example.com/a", "ignoredByScheduler": True},
                        {"name": "example.com/b"},
                    ],
                }
            ],
        )
    )

    assert parsed == KubeConfiguration(
        (
            ProfileSpec(
                "batch",
                {"score": PluginSet((("ImageLocality", 7), ("X", 0)), ("*",))},
                {"X": {"a": 1}},
                50,
            ),
            ProfileSpec("default-scheduler", percentage_of_nodes_to_score=100),
        ),
        (Extender("http://127.0.0.1:1", filters_nodes=True, ignored_resources=("example.com/a",)),),
    )


UNREADABLE = {
    "a list": ([], "top level: expected a mapping, found list"),
    "another kind": (
        {"apiVersion": "v1", "kind": "Pod"},
        "top level: found 'Pod' of 'v1'",
    ),
    "an older version": (
        {"apiVersion": "kubescheduler.config.k8s.io/v1beta3", "kind": KIND},
        f"top level: found '{KIND}' of 'kubescheduler.config.k8s.io/v1beta3'",
    ),
    "profiles that are no list": (
        configuration(profiles={}),
        "profiles: expected a list, found dict",
    ),
    "a plugin without a name": (
        configuration(profiles=[{"plugins": {"filter": {"enabled": [{}]}}}]),
        "profiles[0].plugins.filter.enabled[0]: a name is missing",
    ),
    "a weight that is text": (
        configuration(
            profiles=[{"plugins": {"score": {"enabled": [{"name": "A", "weight": "x"}]}}}]
        ),
        "profiles[0].plugins.score.enabled[0].weight: expected a whole number, found 'x'",
    ),
    "arguments twice": (
        configuration(profiles=[{"pluginConfig": [{"name": "A"}, {"name": "A"}]}]),
        "profiles[0].pluginConfig[1]: plugin A is configured twice",
    ),
    "one name for two profiles": (
        configuration(profiles=[{}, {}]),
        "profiles: schedulerName 'default-scheduler' is used twice",
    ),
}


@pytest.mark.parametrize(("value", "message"), UNREADABLE.values(), ids=UNREADABLE)
def test_invalid_value_is_an_error_with_its_path(value: object, message: str) -> None:
    with pytest.raises(KschedxError) as error:
        parse_configuration(value)

    assert error.value.message == f"scheduler configuration: {message}"


def test_errors_name_the_file() -> None:
    with pytest.raises(KschedxError) as error:
        parse_configuration([], "scheduler.yaml")

    assert error.value.message == "scheduler.yaml: top level: expected a mapping, found list"


def test_an_unknown_field_is_an_error_with_near_names() -> None:
    with pytest.raises(KschedxError) as error:
        parse_configuration(configuration(profile=[]), "scheduler.yaml")

    assert error.value.message == "scheduler.yaml: profile: unknown field"
    assert error.value.hint == "near names: profiles"
    assert error.value.exit_code == 3


def test_several_unknown_fields_are_one_sentence() -> None:
    with pytest.raises(KschedxError) as error:
        parse_configuration(configuration(x=1, leaderElection={"leaderElectt": True}))

    assert error.value.message == (
        "scheduler configuration: x, leaderElection.leaderElectt: unknown fields"
    )


# Fields that the strict decoding of kube-scheduler 1.35.4 --config FILE rejects.


def profile(**fields: Any) -> dict[str, Any]:
    return {"profiles": [fields]}


def args(plugin: str, **args: Any) -> dict[str, Any]:
    return profile(pluginConfig=[{"name": plugin, "args": args}])


ARGS = "profiles[0].pluginConfig[0].args"
REFUSED = {
    "at the top": ({"profile": []}, ["profile"]),
    "in another case": ({"Profiles": []}, ["Profiles"]),
    "gone since v1beta3": ({"healthzBindAddress": ""}, ["healthzBindAddress"]),
    "of leader election": (
        {"leaderElection": {"leaderElectt": True}},
        ["leaderElection.leaderElectt"],
    ),
    "of a profile": (profile(pluginz={}), ["profiles[0].pluginz"]),
    "an extension point": (profile(plugins={"skore": {}}), ["profiles[0].plugins.skore"]),
    "of a plugin set": (
        profile(plugins={"score": {"enable": []}}),
        ["profiles[0].plugins.score.enable"],
    ),
    "of a plugin": (
        profile(plugins={"score": {"enabled": [{"name": "A"}, {"name": "B", "wait": 3}]}}),
        ["profiles[0].plugins.score.enabled[1].wait"],
    ),
    "of an extender": (
        {
            "extenders": [
                {"filterverb": "a", "tlsConfig": {"inscure": True}, "managedResources": [{"x": 1}]}
            ]
        },
        [
            "extenders[0].filterverb",
            "extenders[0].tlsConfig.inscure",
            "extenders[0].managedResources[0].x",
        ],
    ),
    "of arguments": (
        args("NodeResourcesFit", foo=1, scoringStrategy={"typ": "LeastAllocated"}),
        [f"{ARGS}.foo", f"{ARGS}.scoringStrategy.typ"],
    ),
    "of an affinity": (
        args("NodeAffinity", addedAffinity={"required": {}}),
        [f"{ARGS}.addedAffinity.required"],
    ),
    "of a constraint": (
        args("PodTopologySpread", defaultConstraints=[{"labelSelector": {"matchLabel": {}}}]),
        [f"{ARGS}.defaultConstraints[0].labelSelector.matchLabel"],
    ),
}
ACCEPTED: dict[str, dict[str, Any]] = {
    "settings that alter no verdict": {
        "parallelism": 16,
        "enableProfiling": True,
        "podInitialBackoffSeconds": 1,
        "clientConnection": {"qps": 50},
        "leaderElection": {"leaderElect": False},
    },
    "null": {"clientConnection": None, "profiles": [None, {"plugins": None}]},
    "arguments of a plugin of one's own": args("Coscheduling", anything={"at": "all"}),
    "arguments of a plugin that takes none": args("NodeName", anything=1),
    "arguments with their kind": args("NodeResourcesFit", kind="NodeResourcesFitArgs"),
    "labels by any name": args(
        "PodTopologySpread", defaultConstraints=[{"labelSelector": {"matchLabels": {"a": "b"}}}]
    ),
}


@pytest.mark.parametrize(("configuration", "paths"), REFUSED.values(), ids=REFUSED)
def test_unknown_fields_are_listed_by_path(configuration: dict[str, Any], paths: list[str]) -> None:
    assert [path for path, _ in unknown_fields(configuration)] == paths


@pytest.mark.parametrize("configuration", ACCEPTED.values(), ids=ACCEPTED)
def test_valid_configuration_has_no_unknown_fields(configuration: dict[str, Any]) -> None:
    assert list(unknown_fields(configuration)) == []
