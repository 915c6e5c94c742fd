from typing import Any

import msgspec
import pytest

from kschedx.model.api.meta import Object
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.replicaset import ReplicaSet, ReplicationController
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.snapshot.admission.defaults import apply_defaults

TEMPLATE = {
    "spec": {
        "schedulerName": "default-scheduler",
        "restartPolicy": "Always",
        "securityContext": {},
        "terminationGracePeriodSeconds": 30,
    }
}
STATEFUL = {
    "replicas": 1,
    "podManagementPolicy": "OrderedReady",
    "revisionHistoryLimit": 10,
    "persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Retain", "whenScaled": "Retain"},
    "template": TEMPLATE,
}

CASES: dict[str, tuple[type[Object], Any, Any]] = {
    "a Deployment": (
        Deployment,
        {},
        {
            "replicas": 1,
            "strategy": {
                "type": "RollingUpdate",
                "rollingUpdate": {"maxUnavailable": "25%", "maxSurge": "25%"},
            },
            "revisionHistoryLimit": 10,
            "progressDeadlineSeconds": 600,
            "template": TEMPLATE,
        },
    ),
    "a Deployment that is recreated, of no pods": (
        Deployment,
        {"replicas": 0, "strategy": {"type": "Recreate"}, "progressDeadlineSeconds": 5},
        {
            "replicas": 0,
            "strategy": {"type": "Recreate"},
            "revisionHistoryLimit": 10,
            "progressDeadlineSeconds": 5,
            "template": TEMPLATE,
        },
    ),
    "a StatefulSet": (
        StatefulSet,
        {},
        {
            **STATEFUL,
            "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": 0}},
        },
    ),
    "a StatefulSet whose strategy is named stays without partition": (
        StatefulSet,
        {"updateStrategy": {"type": "RollingUpdate"}},
        {**STATEFUL, "updateStrategy": {"type": "RollingUpdate"}},
    ),
    "a StatefulSet that waits for deletion": (
        StatefulSet,
        {"updateStrategy": {"type": "OnDelete"}, "replicas": 3},
        {**STATEFUL, "updateStrategy": {"type": "OnDelete"}, "replicas": 3},
    ),
    "a StatefulSet's claims": (
        StatefulSet,
        {
            "updateStrategy": {"type": "OnDelete"},
            "volumeClaimTemplates": [{"metadata": {"name": "data"}}],
            "persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete"},
        },
        {
            **STATEFUL,
            "updateStrategy": {"type": "OnDelete"},
            "volumeClaimTemplates": [
                {"metadata": {"name": "data"}, "spec": {"volumeMode": "Filesystem"}}
            ],
            "persistentVolumeClaimRetentionPolicy": {
                "whenDeleted": "Retain",
                "whenScaled": "Delete",
            },
        },
    ),
    "a DaemonSet": (
        DaemonSet,
        {},
        {
            "updateStrategy": {
                "type": "RollingUpdate",
                "rollingUpdate": {"maxUnavailable": 1, "maxSurge": 0},
            },
            "template": TEMPLATE,
        },
    ),
    "a ReplicaSet": (ReplicaSet, {}, {"replicas": 1, "template": TEMPLATE}),
    "a Job of one pod": (
        Job,
        {},
        {
            "podReplacementPolicy": "TerminatingOrFailed",
            "completions": 1,
            "parallelism": 1,
            "template": TEMPLATE,
        },
    ),
    "a Job of several completions": (
        Job,
        {"completions": 3},
        {
            "podReplacementPolicy": "TerminatingOrFailed",
            "completions": 3,
            "parallelism": 1,
            "template": TEMPLATE,
        },
    ),
    "a Job that works off a queue": (
        Job,
        {"parallelism": 3},
        {"podReplacementPolicy": "TerminatingOrFailed", "parallelism": 3, "template": TEMPLATE},
    ),
    "a template's requests wait for the pod": (
        ReplicaSet,
        {
            "replicas": 1,
            "template": {
                "spec": {
                    "hostNetwork": True,
                    "containers": [
                        {"resources": {"limits": {"cpu": 1}}, "ports": [{"containerPort": 1}]}
                    ],
                }
            },
        },
        {
            "replicas": 1,
            "template": {
                "spec": {
                    **TEMPLATE["spec"],
                    "hostNetwork": True,
                    "containers": [
                        {
                            "resources": {"limits": {"cpu": 1}},
                            "ports": [{"containerPort": 1, "protocol": "TCP"}],
                        }
                    ],
                }
            },
        },
    ),
}


@pytest.mark.parametrize(("kind", "raw", "expected"), CASES.values(), ids=CASES.keys())
def test_workload_gets_the_server_defaults(kind: type[Object], raw: Any, expected: Any) -> None:
    full = apply_defaults(msgspec.convert({"spec": raw}, kind), Release(35))

    assert full == msgspec.convert({"spec": expected}, kind)
    assert apply_defaults(full, Release(35)) == full


def test_replication_controller_selects_its_template() -> None:
    raw = {"spec": {"template": {"metadata": {"labels": {"app": "a"}}}}}
    full = apply_defaults(msgspec.convert(raw, ReplicationController), Release(35))

    assert full.spec.selector == {"app": "a"}
    assert full.metadata.labels == {"app": "a"}
    assert full.spec.replicas == 1


def test_stateful_set_gets_a_default_max_unavailable_if_its_gate_is_on() -> None:
    full = apply_defaults(StatefulSet(), Release(37))

    assert full.spec.update_strategy.rolling_update is not None
    assert full.spec.update_strategy.rolling_update.max_unavailable == 1
