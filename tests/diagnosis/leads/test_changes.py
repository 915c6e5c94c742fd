"""Which changes of a template an error mentions."""

from kschedx.diagnosis.leads.changes import is_mentioned_in
from kschedx.model.api.saved_facts import HIDDEN_VALUE, TemplateFieldChange


def test_a_hidden_value_is_not_mentioned_by_an_error_that_is_cut_off() -> None:
    change = TemplateFieldChange("containers[web].env[TOKEN].value", "", HIDDEN_VALUE)

    assert not is_mentioned_in(change, f"the container has failed: {HIDDEN_VALUE}")


def test_a_value_that_is_the_word_hidden_is_mentioned() -> None:
    change = TemplateFieldChange("serviceAccountName", "web", "hidden")

    assert is_mentioned_in(change, 'serviceaccount "hidden" not found')
