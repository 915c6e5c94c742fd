"""A VerticalPodAutoscaler's present recommendation sets the requests of a new pod."""

import pytest

from kschedx.model.cluster.mutations.addition import describe_additions
from tests.model.cluster.mutations.objects import (
    container,
    cpu_of,
    deployment,
    limit_range,
    next_pod,
    running,
    template,
    vpa,
    webhook,
)

UPDATED = {
    "containers": [container("app", "3")],
    "annotations": {"vpaUpdates": "Pod resources updated by web: container 0: cpu request"},
}
CASES = {
    # the template has a request of 1 and a limit of 2
    "the limit keeps its proportion": ([vpa("300m")], "300m", "600m"),
    "Initial": ([vpa("300m", "Initial")], "300m", "600m"),
    "Off": ([vpa("300m", "Off")], "1", "2"),
    "off for the container": ([vpa("300m", controlledResources=["memory"])], "1", "2"),
    "minAllowed": ([vpa("300m", minAllowed={"cpu": "500m"})], "500m", "1"),
    "maxAllowed": ([vpa("8", maxAllowed={"cpu": "3"})], "3", "6"),
    "requests only": ([vpa("8", controlledValues="RequestsOnly")], "2", "2"),
    "the maximum of a LimitRange": ([vpa("8"), limit_range(max={"cpu": "5"})], "2500m", "5"),
    "the maximum for a pod": ([vpa("8"), limit_range(type="Pod", max={"cpu": "5"})], "2500m", "5"),
    "the minimum for a pod": (
        [vpa("100m"), limit_range(type="Pod", min={"cpu": "500m"})],
        "500m",
        "1",
    ),
    "no recommendation": ([vpa(maxAllowed={"cpu": "100m"})], "1", "2"),
    "only a minimum": ([vpa(minAllowed={"cpu": "4"})], "4", "8"),
    "a boost after the cap": (
        [vpa("8", maxAllowed={"cpu": "2"}, startupBoost={"cpu": {"factor": 3}})],
        "6",
        "12",
    ),
}


@pytest.mark.parametrize("case", CASES)
def test_policy_bounds_the_recommendation(case):
    objects, request, limit = CASES[case]

    made = next_pod(deployment(template(limit="2")), objects)

    assert (cpu_of(made), cpu_of(made, "limits")) == ({"app": request}, {"app": limit})


@pytest.mark.parametrize(
    ("autoscalers", "expected"),
    [([], "3"), ([vpa("2")], "2"), ([vpa("2", "Off")], "64")],
    ids=["not read", "read", "turned off"],
)
def test_present_recommendation_beats_that_of_the_pod(autoscalers, expected):
    objects = [*running(template(), UPDATED), *autoscalers]

    assert cpu_of(next_pod(deployment(template(cpu="64")), objects)) == {"app": expected}


def test_autoscaler_of_an_operator_is_found_by_its_name_on_the_pod():
    of_resource = vpa("2")
    of_resource["spec"]["targetRef"] = {"kind": "Prometheus", "name": "main"}
    objects = [*running(template(), UPDATED), of_resource]

    assert cpu_of(next_pod(objects[0], objects)) == {"app": "2"}


def test_containers_share_the_maximum_for_a_pod():
    written = template(containers=[container("app", "1", "1"), container("log", "1", "1")])

    made = next_pod(deployment(written), [vpa("3"), limit_range(type="Pod", max={"cpu": "2"})])

    assert cpu_of(made, "limits") == {"app": "1500m", "log": "500m"}


@pytest.mark.parametrize(
    ("others", "cpu", "is_assumed"),
    [
        ([webhook("vpa.k8s.io"), *running(template(), {})], "6", False),
        ([*running(template("api"), UPDATED), *running(template(), {})], "6", False),
        (running(template(), {"at": 1}), "1", True),
        (running(template(), {"at": 0}), "6", True),
        ([], "6", True),
    ],
    ids=["a webhook", "another pod", "a newer pod without it", "no newer pod", "no pod"],
)
def test_autoscaler_acts_only_through_its_webhook(others, cpu, is_assumed):
    made = next_pod(deployment(template()), [vpa("6"), *others])

    assert cpu_of(made) == {"app": cpu}
    assert any(describe_additions([made], assumed=True)) == is_assumed
