"""What is published of a record, whatever report it is in."""

from __future__ import annotations

import enum
import json
import sys
from collections.abc import Mapping
from fractions import Fraction
from typing import Any, NamedTuple

import pytest

from kschedx.answers.pending.verify import verify
from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.base.record import Record
from kschedx.model.api.release import Release
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.output.markers import Facts, Hidden, NodeNames, published
from kschedx.output.render.json import render_json, report_to_dict
from kschedx.replay.simulate.effect import Stop, StopCode
from kschedx.replay.simulate.victim import Preemptions
from tests.builders import node, pod, setup, snapshot
from tests.output.render.json_schema import json_schema
from tests.output.render.schemas import checked

WEB = ObjectName("Deployment", "shop", "web")


class Colour(enum.StrEnum):
    DARK_RED = "dark-red"


class Size(enum.IntEnum):
    VERY_SMALL = 0


class Range(NamedTuple):
    first_port: int


class Part(Record):
    """A part."""

    value: Any


class Report(Record):
    """A report."""

    node_names: NodeNames = ()
    """Some nodes."""
    facts: Facts | None = None
    own: Hidden[str] = "own"
    part: Part | None = None

    @published
    def message(self) -> str:
        """The answer."""
        return "yes"

    @property
    def internal(self) -> str:
        return "no"


# The encoder takes these two for types of the package `output`.
Part.__module__ = Report.__module__ = "kschedx.output.example"
sys.modules[Report.__module__] = sys.modules[__name__]

VALUES: dict[str, tuple[Any, Any]] = {
    "an enum is its value": (Colour.DARK_RED, "dark-red"),
    "an enum of numbers is its name": (Size.VERY_SMALL, "very-small"),
    "a tuple is a list": ((1, (2,)), [1, [2]]),
    "a set is a sorted list": (frozenset({"b", "a"}), ["a", "b"]),
    "a named tuple is an object": (Range(80), {"firstPort": 80}),
    "names in a map stay as they are": ({"my_label": Colour.DARK_RED}, {"my_label": "dark-red"}),
    "seconds are rounded": (Fraction(1, 3), 0.333),
}


@pytest.mark.parametrize(("value", "expected"), VALUES.values(), ids=VALUES.keys())
def test_values_are_converted_to_json(value: Any, expected: Any) -> None:
    assert report_to_dict(Report(part=Part(value)))["part"] == {"value": expected}


def test_a_report_names_its_kind_and_hides_what_is_internal() -> None:
    assert report_to_dict(Report()) == {
        "apiVersion": "kschedx.io/v1",
        "kind": "Report",
        "nodeNameCount": 0,
        "nodeNames": [],
        "facts": None,
        "part": None,
        "message": "yes",
    }


def test_an_internal_record_without_a_published_form_is_refused() -> None:
    with pytest.raises(TypeError, match="Preemptions has no published form"):
        report_to_dict(Report(part=Part(Preemptions(evicted_instead=(WEB,)))))


def test_an_internal_record_is_written_in_its_published_form() -> None:
    stop = Stop(StopCode.HELD, blocked_object_noun="ReplicaSet")

    written = report_to_dict(Report(part=Part(stop)))["part"]["value"]

    assert written == {"code": "held", "pod": "", "reason": ""}


def test_long_lists_of_nodes_are_cut_and_counted() -> None:
    published_report = report_to_dict(Report(tuple(f"n{number}" for number in range(5000))))

    assert published_report["nodeNameCount"] == 5000
    assert len(published_report["nodeNames"]) == 20


def test_schema_describes_the_same_fields_as_the_json() -> None:
    schema = json_schema("example", Report)["$defs"]["Report"]

    assert schema["required"] == list(report_to_dict(Report()))
    assert schema["properties"]["nodeNameCount"]["description"] == "Some nodes"
    assert schema["properties"]["message"]["description"] == "The answer"


def test_verify_writes_a_cause_like_why() -> None:
    """`verify` once wrote topology_key where `why` wrote topologyKey."""
    spread = {
        "topologySpreadConstraints": [
            {"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule"}
        ]
    }
    cluster = snapshot(node(), pod("p", node="n1", spec=spread))
    of_verify = checked(render_json(verify(cluster, setup(Release()))))
    of_why = checked(render_json(why(cluster, WhyQuestion("p"), setup(Release()))))
    causes = of_verify["drifted"][0]["causes"]

    assert causes == of_why["explanations"][0]["placement"]["drift"]
    assert causes[0]["facts"]["topologyKey"] == "zone"


def facts_by_name(item: Any) -> Mapping[str, Any]:
    """Every name in a document, with its value."""
    if isinstance(item, dict):
        return {**item, **{k: v for each in item.values() for k, v in facts_by_name(each).items()}}
    if isinstance(item, list):
        return {k: v for each in item for k, v in facts_by_name(each).items()}
    return {}


def test_no_field_is_in_snake_case() -> None:
    report = why(snapshot(node(), pod("p", requests={"cpu": "9"})), WhyQuestion("p"), setup())

    assert [name for name in facts_by_name(json.loads(render_json(report))) if "_" in name] == []
