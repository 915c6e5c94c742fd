"""kube-scheduler's exact texts: of every cause, and of the whole message."""

import pytest

from kschedx.model.api.release import Release, parse_release
from kschedx.replay.engine.causes import legacy, room
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.traces import PluginResult
from kschedx.replay.schedulers.kube.wording import fit_error, scheduler_message, scheduler_messages
from tests.replay.engine.every_cause import EVERY_CAUSE
from tests.replay.engine.group_causes import GROUP_CAUSES
from tests.replay.schedulers.kube.texts import TEXTS


@pytest.mark.parametrize(
    ("cause", "version", "text"),
    TEXTS,
    ids=[f"{cause.code} in {version}" for cause, version, _ in TEXTS],
)
def test_cause_has_the_upstream_text_of_the_version(cause: Cause, version: str, text: str) -> None:
    assert scheduler_message(cause, parse_release(version)) == text


def test_every_cause_has_its_text() -> None:
    """A new cause needs the scheduler's own words for it in wording.py, and a line above."""
    of_1_11 = {cause for cause in EVERY_CAUSE if cause.__module__ == legacy.__name__}

    assert {type(cause) for cause, _, _ in TEXTS} == EVERY_CAUSE - GROUP_CAUSES - of_1_11


def test_a_plugin_reports_a_text_once_for_each_node() -> None:
    ports = [room.HostPortTaken(port, "TCP", "0.0.0.0", "prod/a") for port in (80, 443)]

    assert scheduler_messages(PluginResult("NodePorts", tuple(ports)), Release()) == [
        scheduler_message(ports[0], Release())
    ]


def test_counted_reasons_are_sorted_as_text() -> None:
    per_node = [["Insufficient cpu"]] * 10 + [["Too many pods"]] * 2

    assert (
        fit_error(12, per_node=per_node)
        == "0/12 nodes are available: 10 Insufficient cpu, 2 Too many pods."
    )


def test_a_node_may_count_for_several_reasons() -> None:
    assert (
        fit_error(1, per_node=[["Insufficient memory", "Insufficient cpu"]])
        == "0/1 nodes are available: 1 Insufficient cpu, 1 Insufficient memory."
    )


def test_nodes_without_a_status_share_the_absent_reasons() -> None:
    text = fit_error(
        5, per_node=[["Too many pods"]], absent=["node(s) didn't satisfy plugin(s) [A]"]
    )

    assert text == (
        "0/5 nodes are available: 1 Too many pods, 4 node(s) didn't satisfy plugin(s) [A]."
    )


def test_no_reasons_leave_only_the_count() -> None:
    assert fit_error(3) == "0/3 nodes are available:"


def test_a_prefilter_text_stands_alone() -> None:
    text = fit_error(3, prefilter="x is being deleted", per_node=[["y"]], tail="preemption: no")

    assert text == "0/3 nodes are available: x is being deleted. preemption: no"
