"""An Overlay behaves like the dict that the same changes give."""

import pickle
from random import Random

import pytest

from kschedx.base.overlay import (
    MAX_SIZE_TO_COPY,
    Grouping,
    KeyOrder,
    Overlay,
    changed_keys,
    changed_keys_in_any_order,
    updated_mapping,
)

KEYS = [f"{'ab'[n % 2]}/{n}" for n in range(MAX_SIZE_TO_COPY + 20)]


@pytest.fixture(params=range(10))
def versions(request):
    """Pairs of a mapping and an equal dict. Each is made from a random earlier one."""
    random, base = Random(request.param), {key: [0] for key in KEYS[:-10]}
    found = [(base, base)]
    for _ in range(40):
        items, plain = random.choice(found[-5:])
        removed = random.sample(KEYS[-20:], random.randrange(3))
        values = ([random.randrange(3)], base[KEYS[-11]])
        changed = {key: random.choice(values) for key in random.sample(KEYS[-20:], 2)}
        kept = {key: value for key, value in plain.items() if key not in removed}
        found.append((updated_mapping(items, changed, removed), kept | changed))
    return found


def test_entries_and_their_order(versions):
    order = KeyOrder()
    part = {key: value for key, value in versions[0][0].items() if key.startswith("a/")}
    for items, plain in versions[1:]:
        assert isinstance(items, Overlay)
        assert (len(items), list(items.items())) == (len(plain), list(plain.items()))
        assert [(k in items, items.get(k)) for k in KEYS] == [
            (k in plain, plain.get(k)) for k in KEYS
        ]
        assert order.sort(set(plain), items) == list(plain)
        assert list(items.applied_to(part, "a/")) == [key for key in plain if key[0] == "a"]


def test_any_two_versions_are_compared(versions):
    for before, old in versions:
        for after, new in versions:
            expected = sorted(key for key in KEYS[-20:] if old.get(key) is not new.get(key))
            assert sorted(changed_keys(before, after)) == sorted(changed_keys(old, new)) == expected
            assert sorted(changed_keys_in_any_order(before, after)) == expected
            assert (before == after) is (old == new)


def test_groups_follow_the_versions_and_stay_valid(versions):
    grouping = Grouping(tuple)
    found = [grouping.keys_by_group(items) for items, _ in versions]

    for groups, (_, plain) in zip(found, versions, strict=True):
        numbers = {value[0] for value in plain.values()}
        assert groups == {n: {key for key in plain if plain[key] == [n]} for n in numbers}


def test_overlay_with_a_long_history_can_be_pickled():
    items = dict.fromkeys(KEYS, 0)
    for number in range(100_000):
        items = updated_mapping(items, {KEYS[0]: number})

    assert pickle.loads(pickle.dumps(items)) == items
