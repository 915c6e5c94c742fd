"""Why the API server refuses a pod: expected values follow from upstream's admission plugins."""

from typing import Any

import msgspec
import pytest

from kschedx.model.api.meta import Object
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.scheduling import PriorityClass
from kschedx.model.cluster.admission.pod_creation import creation_refusals
from kschedx.model.cluster.admission.quotas import quota_refusals
from kschedx.model.snapshot.admission.admit import Admission
from tests.builders import RELEASE, pod, pod_view, snapshot

Raw = dict[str, Any]


def container(requests: Raw | None = None, limits: Raw | None = None, **more: Any) -> Raw:
    return {
        "name": "main",
        "resources": {"requests": requests or {}, "limits": limits or {}},
        **more,
    }


def one(requests: Raw | None = None, limits: Raw | None = None) -> Raw:
    return {"containers": [container(requests, limits)]}


def limit_range(type_: str, namespace: str = "default", **bounds: Raw) -> LimitRange:
    raw = {
        "metadata": {"name": "small", "namespace": namespace},
        "spec": {"limits": [{"type": type_, **bounds}]},
    }
    return msgspec.convert(raw, LimitRange)


SIDECAR: Raw = {"restartPolicy": "Always"}
HALF = {"cpu": "500m"}
REFUSALS: dict[str, tuple[Raw, tuple[Object, ...], list[str]]] = {
    "a request equal to its limit": (one({"cpu": "1"}, {"cpu": "1"}), (), []),
    "a request below its limit": (one({"cpu": "1"}, {"cpu": "2"}), (), []),
    "a request above its limit": (
        one({"cpu": "1001m"}, {"cpu": "1"}),
        (),
        ["container main requests 1001m cpu, above its limit of 1"],
    ),
    "an init container's request above its limit": (
        {"initContainers": [container({"cpu": "2"}, {"cpu": "1"})], "containers": []},
        (),
        ["container main requests 2 cpu, above its limit of 1"],
    ),
    "an extended resource without a limit": (
        one({"example.com/gpu": "1"}),
        (),
        ["container main requests example.com/gpu without a limit"],
    ),
    "an extended resource with a larger limit": (
        one({"example.com/gpu": "1"}, {"example.com/gpu": "2"}),
        (),
        ["container main requests 1 example.com/gpu, not its limit of 2"],
    ),
    "huge pages with a larger limit": (
        one({"hugepages-2Mi": "2Mi"}, {"hugepages-2Mi": "4Mi"}),
        (),
        ["container main requests 2Mi hugepages-2Mi, not its limit of 4Mi"],
    ),
    "a priority class that does not exist": (
        {**one(), "priorityClassName": "gold"},
        (),
        ["PriorityClass gold does not exist"],
    ),
    "a priority class that exists": (
        {**one(), "priorityClassName": "gold"},
        (msgspec.convert({"metadata": {"name": "gold"}}, PriorityClass),),
        [],
    ),
    "a priority class of every cluster": (
        {**one(), "priorityClassName": "system-node-critical"},
        (),
        [],
    ),
    "a runtime class that does not exist": (
        {**one(), "runtimeClassName": "vm"},
        (),
        ["RuntimeClass vm does not exist"],
    ),
    "the minimum": (one({"cpu": "1"}), (limit_range("Container", min={"cpu": "1"}),), []),
    "below the minimum": (
        one({"cpu": "999m"}),
        (limit_range("Container", min={"cpu": "1"}),),
        ["LimitRange small: container main requests 999m cpu, the minimum is 1"],
    ),
    "memory below the minimum": (
        one({"memory": "512Mi"}),
        (limit_range("Container", min={"memory": "1Gi"}),),
        ["LimitRange small: container main requests 512Mi memory, the minimum is 1Gi"],
    ),
    "a minimum and no request": (
        one(),
        (limit_range("Container", min={"memory": "1Gi"}),),
        ["LimitRange small: container main requests no memory, the minimum is 1Gi"],
    ),
    "the maximum": (
        one(limits={"cpu": "1"}),
        (limit_range("Container", max={"cpu": "1"}),),
        [],
    ),
    "above the maximum": (
        one(limits={"cpu": "1001m"}),
        (limit_range("Container", max={"cpu": "1"}),),
        ["LimitRange small: container main has a cpu limit of 1001m, the maximum is 1"],
    ),
    "a maximum and no limit": (
        one({"cpu": "1"}),
        (limit_range("Container", max={"cpu": "1"}),),
        ["LimitRange small: container main has no cpu limit, the maximum is 1"],
    ),
    "the maximum ratio": (
        one({"cpu": "1"}, {"cpu": "2"}),
        (limit_range("Container", maxLimitRequestRatio={"cpu": "2"}),),
        [],
    ),
    "above the maximum ratio": (
        one({"cpu": "1"}, {"cpu": "2001m"}),
        (limit_range("Container", maxLimitRequestRatio={"cpu": "2"}),),
        [
            "LimitRange small: container main requests 1 cpu and has a cpu limit of 2001m, "
            "the maximum ratio is 2"
        ],
    ),
    "a maximum ratio and no request": (
        one(limits={"cpu": "1"}),
        (limit_range("Container", maxLimitRequestRatio={"cpu": "2"}),),
        [
            "LimitRange small: container main requests no cpu and has a cpu limit of 1, "
            "the maximum ratio is 2"
        ],
    ),
    "all containers of a pod together": (
        {"containers": [container(limits=HALF), container(limits=HALF)]},
        (limit_range("Pod", max={"cpu": "999m"}),),
        ["LimitRange small: the pod has a cpu limit of 1, the maximum is 999m"],
    ),
    "a sidecar counts beside the containers": (
        {"initContainers": [container(HALF, **SIDECAR)], "containers": [container(HALF)]},
        (limit_range("Pod", min={"cpu": "1"}),),
        [],
    ),
    "an init container does not": (
        {"initContainers": [container(HALF)], "containers": [container(HALF)]},
        (limit_range("Pod", min={"cpu": "1"}),),
        ["LimitRange small: the pod requests 500m cpu, the minimum is 1"],
    ),
    "overhead does not either": (
        {**one(HALF), "overhead": HALF},
        (limit_range("Pod", min={"cpu": "1"}),),
        ["LimitRange small: the pod requests 500m cpu, the minimum is 1"],
    ),
    "the resources of a whole pod replace the containers'": (
        {**one(HALF), "resources": {"requests": {"cpu": "1"}}},
        (limit_range("Pod", min={"cpu": "1"}),),
        [],
    ),
    "a LimitRange for claims": (
        one(),
        (limit_range("PersistentVolumeClaim", min={"storage": "1Gi"}),),
        [],
    ),
    "a LimitRange of another namespace": (
        one(),
        (limit_range("Container", "other", min={"cpu": "1"}),),
        [],
    ),
}


@pytest.mark.parametrize("case", REFUSALS)
def test_admission_rejects_a_pod_with_the_expected_reason(case: str) -> None:
    spec, objects, expected = REFUSALS[case]
    admission = Admission(snapshot(*objects), RELEASE)
    new = pod(spec=spec)

    assert [refusal.message for refusal in creation_refusals(new, admission, new)] == expected


def test_unread_class_is_not_taken_for_missing() -> None:
    admission = Admission(snapshot(complete=False), RELEASE)
    spec = {**one(), "priorityClassName": "gold", "runtimeClassName": "vm"}

    assert list(creation_refusals(pod(spec=spec), admission, pod(spec=spec))) == []


def quota(hard: Raw, used: Raw | None = None, **spec: Any) -> ResourceQuota:
    raw: Raw = {
        "metadata": {"name": "team", "namespace": "default"},
        "spec": {"hard": hard, **spec},
        "status": {} if used is None else {"hard": hard, "used": used},
    }
    return msgspec.convert(raw, ResourceQuota)


def selected(scope: str, operator: str, *values: str) -> Raw:
    match = {"scopeName": scope, "operator": operator, "values": values}
    return {"scopeSelector": {"matchExpressions": [match]}}


BOTH = one({"cpu": "2", "memory": "1Gi"}, {"cpu": "3", "memory": "1Gi"})
"""Of the existing pod and of the new one."""
NEAR = {"topologyKey": "zone", "labelSelector": {}}
ABROAD = {**NEAR, "namespaces": ["other"]}
QUOTAS: dict[str, tuple[Raw, ResourceQuota, list[str]]] = {
    "requests within": (BOTH, quota({"requests.cpu": "4"}), []),
    "requests exceeded": (
        BOTH,
        quota({"requests.cpu": "3999m"}),
        ["2000m of 3999m requests.cpu used, the next pod needs 2000m"],
    ),
    "requests by their short name": (
        BOTH,
        quota({"memory": "1Gi"}),
        ["1Gi of 1Gi memory used, the next pod needs 1Gi"],
    ),
    "limits within": (BOTH, quota({"limits.cpu": "6"}), []),
    "limits exceeded": (
        BOTH,
        quota({"limits.cpu": "5"}),
        ["3 of 5 limits.cpu used, the next pod needs 3"],
    ),
    "pods": (BOTH, quota({"pods": "1"}), ["1 of 1 pods used, the next pod needs 1"]),
    "pods as objects": (
        BOTH,
        quota({"count/pods": "1"}),
        ["1 of 1 count/pods used, the next pod needs 1"],
    ),
    "other objects": (BOTH, quota({"services": "0", "requests.storage": "0"}), []),
    "an extended resource": (
        one({"example.com/gpu": "1"}, {"example.com/gpu": "1"}),
        quota({"requests.example.com/gpu": "1"}),
        ["1 of 1 requests.example.com/gpu used, the next pod needs 1"],
    ),
    "a resource that the pod does not use": (one(), quota({"requests.example.com/gpu": "0"}), []),
    "a limit that a container lacks": (
        {"containers": [container(limits=HALF), container()]},
        quota({"limits.cpu": "9"}),
        [" requires every container to set limits.cpu"],
    ),
    "a request that a container lacks": (
        one(),
        quota({"cpu": "9", "limits.cpu": "0"}),
        [" requires every container to set requests.cpu and limits.cpu"],
    ),
    "storage need not be set": (one(), quota({"requests.ephemeral-storage": "1Gi"}), []),
    "a request of the whole pod suffices": (
        {**one(), "resources": {"requests": {"cpu": "1"}}},
        quota({"requests.cpu": "9"}),
        [],
    ),
    "overhead counts as a limit where there is one": (
        {**one(limits={"cpu": "1"}), "overhead": {"cpu": "1", "memory": "1Gi"}},
        quota({"limits.cpu": "3"}),
        ["2 of 3 limits.cpu used, the next pod needs 2"],
    ),
    "the use that the quota reports": (
        BOTH,
        quota({"requests.cpu": "10"}, {"requests.cpu": "9"}),
        ["9 of 10 requests.cpu used, the next pod needs 2"],
    ),
    "the quota reports no use": (BOTH, quota({"requests.cpu": "2"}, {}), []),
    "best effort: the pod is not": (BOTH, quota({"pods": "1"}, scopes=["BestEffort"]), []),
    "best effort: it is": (
        one({"example.com/gpu": "1"}),
        quota({"pods": "1"}, scopes=["BestEffort"]),
        ["1 of 1 pods used, the next pod needs 1"],
    ),
    "best effort by a selector": (
        BOTH,
        quota({"pods": "1"}, **selected("BestEffort", "Exists")),
        [],
    ),
    "not best effort: it is": (one(), quota({"pods": "1"}, scopes=["NotBestEffort"]), []),
    "terminating: no deadline": (BOTH, quota({"pods": "1"}, scopes=["Terminating"]), []),
    "not terminating": (
        BOTH,
        quota({"pods": "1"}, scopes=["NotTerminating"]),
        ["1 of 1 pods used, the next pod needs 1"],
    ),
    "both scopes are necessary": (
        BOTH,
        quota({"pods": "1"}, scopes=["NotTerminating", "BestEffort"]),
        [],
    ),
    "a class in the selector": (
        {**BOTH, "priorityClassName": "gold"},
        quota({"pods": "1"}, **selected("PriorityClass", "In", "gold")),
        ["1 of 1 pods used, the next pod needs 1"],
    ),
    "another class": (
        {**BOTH, "priorityClassName": "tin"},
        quota({"pods": "1"}, **selected("PriorityClass", "In", "gold")),
        [],
    ),
    "a class that the selector excludes": (
        {**BOTH, "priorityClassName": "gold"},
        quota({"pods": "1"}, **selected("PriorityClass", "NotIn", "gold")),
        [],
    ),
    "no class": (BOTH, quota({"pods": "1"}, **selected("PriorityClass", "Exists")), []),
    "no class is wanted": (
        BOTH,
        quota({"pods": "1"}, **selected("PriorityClass", "DoesNotExist")),
        ["1 of 1 pods used, the next pod needs 1"],
    ),
    "affinity to pods of other namespaces": (
        {
            **BOTH,
            "affinity": {
                "podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [ABROAD]}
            },
        },
        quota({"pods": "1"}, scopes=["CrossNamespacePodAffinity"]),
        ["1 of 1 pods used, the next pod needs 1"],
    ),
    "affinity to pods of its own namespace": (
        {
            **BOTH,
            "affinity": {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [NEAR]}},
        },
        quota({"pods": "1"}, scopes=["CrossNamespacePodAffinity"]),
        [],
    ),
}


@pytest.mark.parametrize("case", QUOTAS)
def test_resource_quota_rejects_a_pod_that_exceeds_it(case: str) -> None:
    spec, team, expected = QUOTAS[case]
    new, existing = pod_view("new", spec=spec), pod_view("old", spec=spec)

    refused = quota_refusals(new, [team], [existing], by_status=True)

    assert [refusal.message for refusal in refused] == [
        f"ResourceQuota team{'' if e.startswith(' ') else ': '}{e}" for e in expected
    ]


def test_quota_usage_in_a_simulation_counts_the_simulated_pods() -> None:
    team = quota({"pods": "2"}, {"pods": "2"})
    new, other = pod_view("new"), pod_view("old")

    assert not list(quota_refusals(new, [team], [other]))
    assert list(quota_refusals(new, [team], [other, other]))


def test_quota_of_another_namespace_is_ignored() -> None:
    new = pod_view("new", namespace="other")

    assert not list(quota_refusals(new, [quota({"pods": "0"})], []))
