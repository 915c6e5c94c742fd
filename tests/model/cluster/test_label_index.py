from hypothesis import assume, given
from hypothesis import strategies as st

from kschedx.model.api.meta import LabelSelector, LabelSelectorRequirement
from kschedx.model.api.selectors import parse_label_selector
from kschedx.model.cluster.views.label_index import LabelIndex, narrowest, required_label_of

KEYS = st.sampled_from(["zone", "host", "disk"])
VALUES = st.sampled_from(["a", "b", "c"])
PINS = st.none() | st.tuples(KEYS, st.frozensets(VALUES, max_size=3))
LABELS = st.dictionaries(KEYS, VALUES)


@given(pins=st.lists(PINS, max_size=12), labels=LABELS)
def test_index_finds_the_same_items_as_a_linear_search(
    pins: list[tuple[str, frozenset[str]] | None], labels: dict[str, str]
) -> None:
    index = LabelIndex(enumerate(pins))
    expected = [i for i, pin in enumerate(pins) if pin is None or labels.get(pin[0]) in pin[1]]

    assert list(index.candidates(labels)) == expected
    assert len(index) == len(pins)


def test_the_narrowest_pin_has_the_fewest_values() -> None:
    wide, narrow = ("zone", frozenset("ab")), ("zone", frozenset("a"))

    assert narrowest([wide, narrow, ("host", frozenset("abc"))]) == narrow
    assert narrowest([]) is None


@given(exact=LABELS, key=KEYS, operator=st.sampled_from(["In", "NotIn"]), labels=LABELS)
def test_index_finds_every_selector_that_matches(
    exact: dict[str, str], key: str, operator: str, labels: dict[str, str]
) -> None:
    selector = parse_label_selector(
        LabelSelector(exact, (LabelSelectorRequirement(key, operator, ("a", "b")),))
    )
    labels |= exact
    assume(selector.matches(labels))

    assert list(LabelIndex([(selector, required_label_of(selector))]).candidates(labels))
