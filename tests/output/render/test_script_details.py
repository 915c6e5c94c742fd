"""The details of a script have all that those of its rollout or drain have, and nothing twice."""

import pytest

from tests.questions import ask

SET_IMAGE = "set image sts/db c=postgres:17.2 -n prod"


def details(command, output):
    arguments = "try", "--details", "-o", output, "-f", "example:upgrade", "kubectl"
    return ask(*arguments, *command.split()).out


@pytest.mark.parametrize("output", ["text", "html"])
def test_a_script_shows_the_rollout_with_each_fix(output):
    screen = details(SET_IMAGE, output)

    for fixes in "1", "2 or 3", "4":
        assert f"What happens with fix {fixes}" in screen


@pytest.mark.parametrize("output", ["text", "html"])
@pytest.mark.parametrize("command", [SET_IMAGE, "drain worker-1"])
def test_a_script_states_its_method_once(command, output):
    screen = details(command, output)

    assert screen.count("deleted pods stop after") == 1
    assert screen.count("commands follow each other at once") == 1
    assert screen.count("Assumed") == 1
