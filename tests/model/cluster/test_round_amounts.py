"""The amounts that fixes propose."""

import pytest

from kschedx.model.api.policy import ResourceQuota, ResourceQuotaSpec
from kschedx.model.api.quantity import format_exact, scheduler_amount
from kschedx.model.cluster.admission.quotas import quota_exceeded
from kschedx.model.cluster.wording.round_amounts import round_amounts, round_up


@pytest.mark.parametrize(
    ("resource", "value", "expected"),
    [
        ("cpu", "633m", "650m"),
        ("cpu", "1333m", "1400m"),
        ("cpu", "5500m", "5500m"),
        ("cpu", "13100m", "14"),
        ("cpu", "412", "420"),
        ("memory", "100Mi", "104Mi"),
        ("memory", "1100Mi", "1152Mi"),
        ("memory", "60500Mi", "60Gi"),
        ("hugepages-1Gi", "1100Mi", "2Gi"),
        ("pods", "17", "17"),
    ],
)
def test_amount_is_rounded_up_as_a_person_would(resource, value, expected):
    assert format_exact(resource, round_up(resource, scheduler_amount(resource, value))) == expected


@pytest.mark.parametrize("resource", ["cpu", "memory", "hugepages-2Mi", "nvidia.com/gpu"])
def test_steps_are_round_and_few_up_to_the_largest_amount(resource):
    amounts = list(round_amounts(resource, 0, 2**63))

    assert [round_up(resource, each) for each in amounts] == amounts == sorted(set(amounts))
    assert len(amounts) < 2000


def test_amounts_above_one_that_has_overflowed_begin_at_zero():
    assert list(round_amounts("cpu", -(2**63), 11)) == [0, 5, 10]


def test_a_quota_beyond_64_bits_does_not_overflow():
    quota = ResourceQuota(spec=ResourceQuotaSpec(hard={"limits.cpu": "7Ei"}))

    assert list(quota_exceeded(quota, "limits.cpu", 8000, 1000, "a pod")) == []
