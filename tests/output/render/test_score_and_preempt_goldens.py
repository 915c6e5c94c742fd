"""`score` and `preempt` on small clusters, as text and JSON."""

import re
from collections.abc import Callable
from functools import lru_cache
from typing import Any

import pytest

from kschedx.answers.pending.score import score
from kschedx.answers.preemption.preempt import preempt
from kschedx.answers.preemption.question import PreemptQuestion
from kschedx.answers.question.setup import Setup, set_up
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.render.json import render_json
from kschedx.output.render.text.page import Style
from kschedx.output.render.text.preempt import render_preempt
from kschedx.output.render.text.score import render_score
from kschedx.replay.schedulers.choice import SchedulerChoice
from tests.builders import node, pod, snapshot
from tests.form import form_faults, too_wide
from tests.output.render.small_clusters import CLUSTERS, full
from tests.screens import Screen, flat

Golden = Callable[[str, str], None]


@lru_cache
def cluster(name: str) -> Snapshot:
    return snapshot(*CLUSTERS[name])


@pytest.mark.parametrize("name", CLUSTERS)
def test_score_has_its_facts(golden: Golden, name: str) -> None:
    report = score(cluster(name), "wanted", None, set_up(SchedulerChoice(version="1.35")))

    assert report.message in flat(render_score(report.with_best_nodes(2), Style()))
    golden(f"score/{name}.json", render_json(report.with_best_nodes(2)))


@pytest.mark.parametrize("name", CLUSTERS)
def test_preempt_has_its_facts_and_follows_the_form(golden: Golden, name: str) -> None:
    report = preempt(
        cluster(name), PreemptQuestion("wanted"), set_up(SchedulerChoice(version="1.35"))
    )

    assert form_faults(render_preempt(report, Style())) == []
    assert flat(render_preempt(report, Style(details=True))).startswith(report.message)
    golden(f"preempt/{name}.json", render_json(report))


@pytest.mark.parametrize("width", [60, 80, 200])
def test_no_line_is_too_long(width: int) -> None:
    for name in CLUSTERS:
        choice = set_up(SchedulerChoice(version="1.35"))
        scores = render_score(score(cluster(name), "wanted", None, choice), Style(width))
        report = preempt(cluster(name), PreemptQuestion("wanted"), choice)
        victims = "".join(render_preempt(report, Style(width, details=on)) for on in (False, True))

        assert too_wide(scores + victims, width) == []


def enabled_at(point: str) -> dict[str, Any]:
    return {"profiles": [{"plugins": {point: {"enabled": [{"name": "Own"}]}}}]}


def answer_and_footnotes(text: str) -> list[str]:
    """Return the answer, the result without the plugin, and the notes on what is not replayed."""
    return [
        text.partition(":")[0],
        *re.findall(r"(?<=by the other rules, it ).*|Not replayed  .*", text),
    ]


OWN_FILTER = {"extenders": [{"urlPrefix": "http://x", "filterVerb": "filter"}]}
UNCHECKED = "default/wanted: undecided: some rules could not be checked"
UNDECIDED, FITS, HELPLESS = "Not known", "Not needed", "No"
EVICTS = "Yes"
DEPENDS = "Not replayed  Own"
WOULD_FIT = (UNDECIDED, "fits a without preemption")
WOULD_EVICT = (UNDECIDED, "would evict 1 pod on a")
IN_NO_CASE = "Not replayed  Own: does not affect this answer"
AFTERWARDS = "Not replayed  Own: may affect what happens after the evictions, not who is evicted"
DRY_RUNS: dict[str, tuple[str, str, list[str]]] = {
    "fits, queueSort": ("fits-one", "queueSort", [FITS, IN_NO_CASE]),
    "fits, preEnqueue": ("fits-one", "preEnqueue", [*WOULD_FIT, DEPENDS]),
    "fits, filter": ("fits-one", "filter", [UNDECIDED, DEPENDS]),
    "fits, postFilter": ("fits-one", "postFilter", [FITS, IN_NO_CASE]),
    "fits, score": ("fits-one", "score", [FITS, IN_NO_CASE]),
    "fits several, score": (
        "equals",
        "score",
        [FITS, "Not replayed  Own: may affect which of these nodes is chosen"],
    ),
    "fits, reserve": ("fits-one", "reserve", [*WOULD_FIT, DEPENDS]),
    "fits, permit": ("fits-one", "permit", [*WOULD_FIT, DEPENDS]),
    "fits, bind": ("fits-one", "bind", [FITS]),
    "evicts, queueSort": ("evicts", "queueSort", [EVICTS, AFTERWARDS]),
    "evicts, preEnqueue": ("evicts", "preEnqueue", [*WOULD_EVICT, DEPENDS]),
    "evicts, filter": ("evicts", "filter", [*WOULD_EVICT, DEPENDS]),
    "evicts, postFilter": ("evicts", "postFilter", [*WOULD_EVICT, DEPENDS]),
    "evicts, score": ("evicts", "score", [EVICTS, AFTERWARDS]),
    "evicts, permit": ("evicts", "permit", [EVICTS, AFTERWARDS]),
    "evicts, everywhere": ("evicts", "multiPoint", [*WOULD_EVICT, DEPENDS]),
    "no help, filter": ("helpless", "filter", [HELPLESS, IN_NO_CASE]),
    "no help, postFilter": (
        "helpless",
        "postFilter",
        [UNDECIDED, "would fit no node, even with preemption", DEPENDS],
    ),
    "no help, score": ("helpless", "score", [HELPLESS, IN_NO_CASE]),
}


def configured(name: str, setting: dict[str, Any]) -> Setup:
    kind = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
    }
    return set_up(SchedulerChoice(version="1.35", configuration=kind | setting))


@pytest.mark.parametrize(("name", "point", "expected"), DRY_RUNS.values(), ids=DRY_RUNS)
def test_a_dry_run_says_what_depends_on_a_plugin_that_is_not_replayed(
    name: str, point: str, expected: list[str]
) -> None:
    report = preempt(cluster(name), PreemptQuestion("wanted"), configured(name, enabled_at(point)))

    assert answer_and_footnotes(render_preempt(report, Style(200, details=True))) == expected


@pytest.mark.parametrize(
    ("name", "setting", "scored", "dry_run"),
    [
        ("fits-one", OWN_FILTER, UNCHECKED, UNDECIDED),
        (
            "fits-one",
            enabled_at("score"),
            "default/wanted: undecided: a would win, but Own is not replayed",
            FITS,
        ),
        (
            "evicts",
            OWN_FILTER,
            "default/wanted fits no node, so there is nothing to score",
            f"{UNDECIDED}: extender http://x",
        ),
        (
            "evicts",
            {"extenders": [{"urlPrefix": "http://x", "prioritizeVerb": "score"}]},
            "default/wanted fits no node, so there is nothing to score",
            EVICTS,
        ),
    ],
    ids=["own-filter", "own-score", "own-filter-and-no-room", "own-extender-and-no-room"],
)
def test_headline_is_undecided_if_it_depends_on_an_unmodelled_plugin(
    name: str, setting: dict[str, Any], scored: str, dry_run: str
) -> None:
    choice = configured(name, setting)
    scores = render_score(score(cluster(name), "wanted", None, choice), Style(200))
    victims = render_preempt(preempt(cluster(name), PreemptQuestion("wanted"), choice), Style(200))

    assert scores.splitlines()[0] == scored
    assert re.match(rf"{dry_run}[: ]", victims)


@pytest.mark.parametrize(
    ("alike", "said"),
    [
        (130, ", but always finds one of these"),
        (10, ", so it may choose n-010, n-011, n-012 or 27 more instead"),
    ],
    ids=["all tie", "some tie"],
)
def test_preempt_explains_the_effect_of_the_candidate_limit(alike: int, said: str) -> None:
    """The real scheduler tries 100 nodes of 130; `alike` of them have victims as unimportant."""
    names = [f"n-{number:03}" for number in range(130)]
    victims = [
        full(f"{name}.1", priority=number // alike, started="2026-03-01T00:00:00Z", cpu="3")
        for number, name in enumerate(names)
    ]
    wanted = pod("wanted", requests={"cpu": "2"}, priority=50)
    held = snapshot(*map(node, names), *victims, wanted)
    report = preempt(held, PreemptQuestion("wanted"), set_up(SchedulerChoice(version="1.35")))
    text = render_preempt(report, Style(200, details=True))

    assert "1 pod is evicted" in Screen.of(text).verdict
    assert "Chance picks the victim" in text
    assert ("n-010" in Screen.of(text).rows.get("Unsure", "")) == (alike < len(names))
    assert f"the scheduler compares only 100 candidates, from a random start{said}\n" in text
