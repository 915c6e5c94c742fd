"""The words for the changes between two revisions."""

import pytest

from kschedx.model.api.saved_facts import TemplateFieldChange


@pytest.mark.parametrize(
    ("before", "after", "ending"),
    [
        ("reg:5000/app:3.8.0", "reg:5000/app:v3.8.1", "from 3.8.0 to v3.8.1"),
        ("reg:5000/app", "reg:5001/app", "from reg:5000/app to reg:5001/app"),
        ("app:1", "other:2", "from app:1 to other:2"),
    ],
)
def test_image_that_differs_only_in_its_tag_is_shown_by_the_tags(before, after, ending):
    assert TemplateFieldChange("containers[app].image", before, after).message.endswith(ending)
