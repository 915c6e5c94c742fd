"""Laws on what an answer may claim, over every case in the tests that asks `why`."""

import json
import random
import re
from collections.abc import Iterator
from typing import Any

import pytest

from kschedx.base.credentials import without_credentials
from tests.diagnosis.leads.every_case import TIMESTAMP, asked_objects, cases, report_of
from tests.diagnosis.leads.incidents import Raw, all_leads, diagnoses, event, made
from tests.sample import PARTS
from tests.screens import flat

GUESS = re.compile(r"(?i)\b(probably|likely|perhaps|maybe|presumably|possibly|seems?|usually)\b")
QUOTE = re.compile(r'"([^"]*)"')


def claims(report: Raw) -> Iterator[Raw]:
    """Yield the statements of the headlines and stories."""
    return (each for diagnosis in diagnoses(report) for each in diagnosis.get("statements", ()))


def reported(report: Raw) -> Iterator[tuple[str, Raw]]:
    """Yield each text that has a source, with that source."""
    also = report.get("alsoReported", {})
    for each in (*claims(report), *also.get("items", ()), *also.get("earlier", ())):
        if each["source"]:
            yield each["text"], each["source"]
    for diagnosis in diagnoses(report):
        leads = all_leads(diagnosis)
        yield from ((lead["message"], lead["source"]) for lead in leads if lead["source"])


def resolve(source: Raw, items: list[Raw]) -> Any:
    """Return the value of the field in the input; None if there is none."""
    value: Any = next((item for item in reversed(items) if is_source(item, source)), None)
    for key, chosen in re.findall(r"(\w+)(?:\[(.*?)\])?", source["field"]):
        value = (value or {}).get(key)
        if chosen:
            named = (each for each in value or () if chosen in (each.get("name"), each.get("type")))
            value = next(named, None)
    return value


def is_source(item: Raw, source: Raw) -> bool:
    metadata = item["metadata"]
    in_namespace = source["namespace"] in ("", metadata.get("namespace", "default"))
    return in_namespace and (item["kind"], metadata.get("name")) == (source["kind"], source["name"])


def texts_in(value: Any) -> Iterator[str]:
    if isinstance(value, dict | list):
        for each in value.values() if isinstance(value, dict) else value:
            yield from texts_in(each)
    else:
        yield str(value)


def says(value: Any, quote: str) -> bool:
    """Return whether the value has the words of the quote in their order."""
    words = iter(re.findall(r"\w+", without_credentials(" ".join(texts_in(value))).lower()))
    return all(word in words for word in re.findall(r"\w+", quote.lower()))


@pytest.mark.law
@pytest.mark.parametrize("part", PARTS)
def test_each_reported_statement_has_a_field_that_says_it(part: int) -> None:
    unfounded, count = [], 0

    for name, case in cases(part).items():
        for text, source in reported(report_of(name)):
            count += 1
            value = resolve(source, case.items)
            if value is None or not all(says(value, quote) for quote in QUOTE.findall(text)):
                unfounded.append((name, text, source))

    assert unfounded == []
    assert count >= 15


@pytest.mark.law
@pytest.mark.parametrize("part", PARTS)
def test_no_headline_or_story_guesses(part: int) -> None:
    guesses = [
        (name, each["text"])
        for name in cases(part)
        for each in claims(report_of(name))
        if GUESS.search(QUOTE.sub("", each["text"]))
    ]

    assert guesses == []


def replayed(report: Raw) -> set[str]:
    return {each["text"] for each in claims(report) if each["kind"] == "replayed"}


def has_replay(pod: Raw) -> bool:
    drift = pod["placement"] and pod["placement"]["drift"]
    return bool(pod["blockers"] or pod["rejection"] or pod["feasibleCount"] or drift)


@pytest.mark.law
@pytest.mark.parametrize("part", PARTS)
def test_a_replayed_statement_has_a_replay_and_needs_no_event(part: int) -> None:
    unfounded, count = [], 0

    for name, case in cases(part).items():
        report = report_of(name)
        if not (texts := replayed(report)):
            continue
        count += len(texts)
        pods = [each for each in report["explanations"] if has_replay(each)]
        pods += filter(None, (each["otherwise"] for each in report["explanations"]))
        admissions = [
            each
            for each in report["admissions"]
            if each["replayedWith"] or each["fitsNodes"] is not None
        ]
        # The next pod of a workload is replayed to find the obstacles behind a refusal.
        workload = report["workload"]
        workload = workload if workload and workload["diagnosis"]["obstacles"][1:] else None
        founded = replayed({"explanations": pods, "admissions": admissions, "workload": workload})
        if case.of_kind("Event"):
            objects = [item for item in case.items if item["kind"] != "Event"]
            silent = case._replace(items=objects).report()
            founded &= {each["text"] for each in claims(silent)}
        unfounded += [(name, text) for text in texts if text not in founded or QUOTE.search(text)]

    assert unfounded == []
    assert count >= 10


FAMILIAR = ("Failed", "FailedMount", "Unhealthy", "BackOff", "FailedCreate", "ProvisioningFailed")


@pytest.mark.law
@pytest.mark.parametrize("part", PARTS)
def test_a_familiar_warning_is_on_the_short_screen_or_repeated(part: int) -> None:
    lost, count = [], 0

    for name, case in cases(part).items():
        asked = [each for each in asked_objects(case) if "." not in each["apiVersion"]]
        if not asked:
            continue
        count += 1
        now = max(TIMESTAMP.findall(json.dumps(case.items)), default=None)
        reason = random.Random(name).choice(FAMILIAR)
        warning = event(asked[-1], reason, "the tide turns", lastTimestamp=now and f"{now}Z")
        warning["metadata"] |= {"name": "tide", "creationTimestamp": None}
        warned = case.plus(warning)
        screen = flat(warned.answer("--no-fixes"))
        if "the tide turns" not in screen:
            report = json.loads(warned.answer("--no-fixes", "-o", "json"))
            screen = json.dumps(report["alsoReported"]["earlier"])
        if "the tide turns" not in screen:
            lost.append((name, reason))

    assert lost == []
    assert count >= 20


NOISE = (
    ("FailedMount", 'MountVolume.SetUp failed for volume "tls" : secret "tls" not found'),
    ("FailedCreatePodSandBox", "failed to assign an IP address to container"),
    ("Failed", 'Failed to pull image "app:0": manifest unknown'),
    ("FailedCreate", 'pods "x" is forbidden: exceeded quota: q, requested: pods=1'),
    ("ProvisioningFailed", 'storageclass.storage.k8s.io "slow" not found'),
    ("FailedScheduling", "0/9 nodes are available: 9 Insufficient memory."),
    ("NotTriggerScaleUp", "pod didn't trigger scale-up: 1 max node group size reached"),
)
LONG_AGO = "2001-01-01T00:00:00Z"


@pytest.mark.law
@pytest.mark.parametrize("part", PARTS)
def test_old_and_unrelated_events_change_no_headline(part: int) -> None:
    changed, count = {}, 0

    for name, case in cases(part).items():
        asked = list(asked_objects(case))
        dated = [each for each in asked if each["metadata"].get("creationTimestamp")]
        if not dated:
            continue  # without a time, nothing shows that an event is old
        count += 1
        choose = random.Random(name).choice
        namespace = dated[0]["metadata"].get("namespace", "default")
        strangers = [made(kind, f"{namespace}/ixworth") for kind in ("Pod", "ReplicaSet")]
        noise = [event(each, *choose(NOISE), lastTimestamp=LONG_AGO) for each in dated]
        noise += [event(each, *choose(NOISE), lastTimestamp=None) for each in strangers]
        for number, each in enumerate(noise):
            each["metadata"] |= {"name": f"noise-{number}", "creationTimestamp": None}
        before, after = report_of(name)["message"], case.plus(*noise).report()["message"]
        if after != before:
            changed[name] = before, after

    assert changed == {}
    assert count >= 10
