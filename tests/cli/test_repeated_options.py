"""An option that is given twice either adds up, or gets a warning."""

import pytest

from tests.changes.detection.failing_clusters import ClusterFile, in_zones
from tests.questions import ask
from tests.replay.autoscalers.cloud_clusters import ZONE


@pytest.mark.parametrize(
    ("options", "nodes"),
    [
        (f"--nodes {ZONE}=c --nodes {ZONE}=a", ["c0", "a0", "a1"]),
        (f"--nodes a1 --nodes {ZONE}=a", ["a1", "a0"]),
        ("--nodes all", ["a0", "a1", "b0", "c0"]),
    ],
)
def test_upgrade_takes_each_selected_node_once_in_the_given_order(tmp_path, options, nodes):
    made = ClusterFile(tmp_path, *in_zones(a=2, b=1, c=1))

    assert made.report(f"simulate-upgrade {options}")["nodes"] == nodes


@pytest.mark.parametrize(("second", "code"), [("", 2), ("pool=none", 3)])
def test_wrong_selector_is_an_error_beside_a_right_one(second, code):
    answer = ask("simulate-upgrade", "--nodes=all", "--nodes", second, "-f", "example:shop")

    assert (answer.code, answer.out) == (code, "")


@pytest.mark.parametrize(
    ("command", "first", "last", "name"),
    [
        ("simulate-drain", "-l a=b", "--selector kubernetes.io/hostname=node-2", "--selector"),
        ("simulate-upgrade deploy/ledger", "--replicas 9", "--replicas 2", "--replicas"),
        ("why", "-n shop", "-n pay", "--namespace"),
    ],
)
def test_overridden_value_gets_a_warning(command, first, last, name):
    once = ask(*f"{command} {last} -f example:shop".split())
    twice = ask(*f"{command} {first} {last} -f example:shop".split())

    assert (twice.code, twice.out) == (once.code, once.out)
    assert twice.err == f"warning: {name} is given 2 times, and only the last one counts\n"


def test_flags_and_repeatable_options_get_no_warning():
    options = "--nodes=node-2", "--nodes=node-3", "--no-fixes", "--no-fixes"

    assert ask("simulate-upgrade", *options, "-f", "example:shop").err == ""
