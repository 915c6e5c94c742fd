"""A misspelt key of a manifest is corrected, and the field around it is not given up."""

import pytest

from tests.advice.cards import applied
from tests.advice.objects import with_container
from tests.replay.simulate.clusters import deployment, node


@pytest.mark.parametrize("command", ["try", "check"])
@pytest.mark.parametrize("earlier", [{}, {"env": [{"name": "B", "value": "b"}]}])
def test_misspelt_key_of_a_required_field_is_corrected(command, earlier):
    stored = with_container(deployment("web", "100m", "n1"), **earlier)
    changed, *_ = with_container(stored, env=[{"nmae": "A", "value": "b"}])

    card = applied([node("n1"), *stored], changed, command=command)

    assert card.fixes[0].action.startswith("Write name instead of nmae in containers[0].env[0]")
