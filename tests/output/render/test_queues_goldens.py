"""What `kschedx queues` and `kschedx why` show of example:gang, at several widths."""

from collections.abc import Callable
from functools import lru_cache
from typing import Any

import pytest

from kschedx.answers.pending.pod_groups import why_group_or_queue
from kschedx.answers.pending.queues import queues
from kschedx.answers.pending.why import WhyQuestion
from kschedx.answers.question.setup import set_up
from kschedx.model.api.core import ConfigMap
from kschedx.output.render.json import render_json
from kschedx.output.render.text.page import Style
from kschedx.output.render.text.pod_groups import render_group, render_queue
from kschedx.output.render.text.queues import render_queues
from kschedx.replay.schedulers.choice import SchedulerChoice
from kschedx.replay.schedulers.factory import release_of
from tests.form import too_wide
from tests.loading import load
from tests.output.render.schemas import checked
from tests.screens import flat

WIDTHS = (60, 80, 100)
SHOWN: dict[str, tuple[str | None, Callable[[Any, Style], str]]] = {
    "queues": (None, render_queues),
    "train": ("vcjob/train", render_group),
    "research": ("queue/research", render_queue),
}


@lru_cache
def report(target: str | None) -> Any:
    snapshot = load(["example:gang"], release=lambda stated: release_of(SchedulerChoice(), stated))
    setup = set_up(SchedulerChoice(volcano_settings=next(iter(snapshot.all(ConfigMap).values()))))
    if target is None:
        return queues(snapshot, setup)
    return why_group_or_queue(snapshot, WhyQuestion(target, with_fixes=True), setup)


@pytest.mark.parametrize("width", WIDTHS)
@pytest.mark.parametrize("name", SHOWN)
def test_text_begins_with_the_verdict_and_fits_the_width(name: str, width: int) -> None:
    target, render = SHOWN[name]
    text = render(report(target), Style(width))

    assert too_wide(text, width) == []
    assert flat(text).startswith(report(target).message)


@pytest.mark.parametrize("name", SHOWN)
def test_json_equals_the_golden_file(golden: Callable[[str, str], None], name: str) -> None:
    text = render_json(report(SHOWN[name][0]))

    checked(text)
    golden(f"queues/{name}.json", text)
