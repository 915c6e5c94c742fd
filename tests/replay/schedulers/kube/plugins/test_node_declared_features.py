from typing import Any

import pytest

from kschedx.model.api.release import Release
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.placement import FeatureNotDeclared
from kschedx.replay.schedulers.kube.plugins.node_declared_features import NodeDeclaredFeatures
from tests.builders import cluster, node, pod, rejections

RESTARTS = "RestartAllContainersOnContainerExits"
USERS = "UserNamespacesHostNetworkSupport"
MOUNTS = "VolumeBindMountOptions"
NODES = cluster(
    node("none"),
    node("all", status={"declaredFeatures": [RESTARTS, USERS, MOUNTS, "Unheard"]}),
    node("restarts", status={"declaredFeatures": [RESTARTS]}),
)


def containers(**fields: Any) -> dict[str, Any]:
    return {"containers": [{"name": "main", **fields}]}


def inits(**fields: Any) -> dict[str, Any]:
    return {"initContainers": [{"name": "init", **fields}]}


ACTION = {"restartPolicyRules": [{"action": "Restart"}, {"action": "RestartAllContainers"}]}
MOUNT = {"volumeMounts": [{}, {"bindMountOptions": ["noexec"]}]}
HOST = {"hostNetwork": True, "hostUsers": False}


def missing(*features: str) -> tuple[Cause, ...]:
    return (FeatureNotDeclared(features),)


@pytest.mark.parametrize(
    ("minor", "spec", "expected"),
    [
        pytest.param(37, {}, {}, id="nothing is needed"),
        pytest.param(
            36,
            containers(**ACTION),
            {"none": missing(RESTARTS), "all": (), "restarts": ()},
            id="restart of all containers",
        ),
        pytest.param(
            37,
            inits(**ACTION),
            {"none": missing(RESTARTS), "all": (), "restarts": ()},
            id="asked for by an init container",
        ),
        pytest.param(
            36,
            HOST,
            {"none": missing(USERS), "all": (), "restarts": missing(USERS)},
            id="user namespace on the host's network",
        ),
        pytest.param(36, {"hostNetwork": True, "hostUsers": True}, {}, id="the host's users"),
        pytest.param(36, {"hostNetwork": True}, {}, id="users not said"),
        pytest.param(36, {"hostUsers": False}, {}, id="network of its own"),
        pytest.param(36, containers(**MOUNT), {}, id="1.36: mount options are not looked for"),
        pytest.param(
            37,
            containers(**MOUNT),
            {"none": missing(MOUNTS), "all": (), "restarts": missing(MOUNTS)},
            id="1.37: they are",
        ),
        pytest.param(
            37,
            {**containers(**MOUNT), **inits(**ACTION), **HOST},
            {
                "none": missing(RESTARTS, USERS, MOUNTS),
                "all": (),
                "restarts": missing(USERS, MOUNTS),
            },
            id="several",
        ),
        pytest.param(35, containers(**ACTION), {}, id="1.35: the gate is off"),
    ],
)
def test_filter_rejects_nodes_that_lack_a_required_feature(
    minor: int, spec: dict[str, Any], expected: dict[str, Any]
) -> None:
    rule = NodeDeclaredFeatures.from_args({}, Release(minor))

    assert rejections(rule, pod(spec=spec), NODES) == expected


@pytest.mark.parametrize(
    ("feature", "spec"),
    [
        ("CgroupNamespacesSupport", containers(hostCgroupNamespace=False)),
        ("CgroupOptions", inits(securityContext={"cgroupOptions": {"mountMode": "ReadWrite"}})),
        ("NetworkIsolatedPods", {"podNetwork": "Isolated"}),
        ("PerPodPIDLimit", {"resources": {"limits": {"pids": "1024"}}}),
    ],
)
def test_new_fields_of_1_38_need_their_feature(feature: str, spec: dict[str, Any]) -> None:
    rule = NodeDeclaredFeatures.from_args({}, Release(38))

    assert rejections(rule, pod(spec=spec), NODES)["none"] == missing(feature)


def test_gate_enables_only_the_features_of_1_35() -> None:
    rule = NodeDeclaredFeatures.from_args({}, Release(35, None, {"NodeDeclaredFeatures": True}))

    assert rejections(rule, pod(spec={**containers(**ACTION), **HOST}), NODES) == {
        "none": missing(RESTARTS),
        "all": (),
        "restarts": (),
    }
