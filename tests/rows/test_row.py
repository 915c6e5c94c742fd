"""The rows of a card keep their order and say what they rest on."""

from kschedx.rows.row import Label, Row, in_label_order, not_simulated_row, result_row


def test_rows_follow_the_order_of_their_labels_and_are_not_repeated():
    needs, free, note = Row(Label.NEEDS, "2 cpu"), Row(Label.FREE, "1 cpu"), Row(Label.NOTE, "x")

    assert in_label_order([note, free, needs, free]) == (needs, free, note)


def test_cause_of_a_later_obstacle_stays_below_that_obstacle():
    then = Row(Label.THEN, "no node has room")
    its_cause = Row(Label.CAUSE, "a larger request", sort_label=Label.THEN)
    first_cause = Row(Label.CAUSE, "a mistyped account")

    assert in_label_order([then, its_cause, first_cause]) == (first_cause, then, its_cause)


def test_result_says_whether_it_was_simulated():
    simulated, untested = result_row("the pod runs"), not_simulated_row("the pod runs")

    assert simulated.text == "the pod runs (simulated)"
    assert untested.text == "the pod runs (not simulated)"
    assert simulated.kind != untested.kind
