"""Pods that are deleted or moved."""

from kschedx.advice.edits.deletions import DeletePods, EndDeletion
from kschedx.advice.edits.move_price import MovePrice
from kschedx.advice.edits.moves import MovePod
from tests.builders import cluster, node, pod


def test_end_deletion() -> None:
    """A terminating pod loses its finalizers, or its grace period."""
    edit = EndDeletion("n1", ("a/held", "a/slow"), (("x.io/f",), ()))

    assert edit.message == (
        "remove finalizer x.io/f from a/held and force-delete a/slow on n1, which are terminating "
        "already"
    )


def test_three_deleted_pods_are_a_list() -> None:
    assert DeletePods("n1", ("a/x", "a/y", "a/z")).message == "delete a/x, a/y and a/z on n1"


def test_moved_pods_are_recreated_on_their_new_nodes() -> None:
    before = cluster(node("a"), node("b"), pod("x", node="a"), pod("y", node="a"))
    edit = MovePod("default/x", "a", "b", MovePrice.HARMLESS)
    _, after = edit.apply(pod(), before)

    assert {name: [p.key for p in view.pods] for name, view in after.nodes.items()} == {
        "a": ["default/y"],
        "b": ["default/x"],
    }
    assert after.snapshot.all(type(pod()))["default/x"].spec.node_name == "b"
