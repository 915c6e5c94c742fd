"""Pages: one file, strict about what it may load, with the words of the report."""

from __future__ import annotations

import base64
import hashlib
import json
import re
import shlex
from contextlib import redirect_stdout
from functools import cache
from io import StringIO
from pathlib import Path

import pytest

from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.cli.main import run
from kschedx.output.render.html.card import render_rows
from kschedx.output.render.html.lanes import (
    LanePeriod,
    PeriodCollector,
    _natural_sort_key,
    draw_lanes,
)
from kschedx.output.render.html.markup import Markup, concatenate, tag
from kschedx.output.render.html.report import render_html
from kschedx.rows.row import Label, Row
from tests.builders import node, pod, setup, snapshot
from tests.output.render.pages import COMMANDS, Parsed
from tests.replay.simulate import clusters


@cache
def printed(command: str, output: str) -> str:
    with redirect_stdout(StringIO()) as out:
        assert run([*shlex.split(command), "-q", "-o", output]) in (0, 1)
    return out.getvalue()


@pytest.mark.parametrize("command", COMMANDS.values(), ids=COMMANDS)
def test_a_page_is_one_file_that_runs_only_its_own_code(command: str) -> None:
    page = Parsed(printed(command, "html"))

    assert page.open == []
    assert page.elements.count("script") == page.elements.count("style") == 1
    assert not {"a", "base", "form", "iframe", "img", "link", "object"} & set(page.elements)
    assert not [name for name in page.attributes if name.startswith("on")]
    assert not {"href", "src", "style", "xlink:href"} & set(page.attributes)
    policy = next(value for value in page.attributes["content"] if "default-src" in value)
    for kind, text in page.inside.items():
        digest = base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()
        assert f"{kind}-src 'sha256-{digest}'" in policy


@pytest.mark.parametrize("command", COMMANDS.values(), ids=COMMANDS)
def test_page_contains_the_verdict_and_the_fixes_of_the_report(command: str) -> None:
    page = Parsed(printed(command, "html")).text
    report = json.loads(printed(command, "json"))
    fixes = [report, *report.get("explanations", [])]
    said = [report["message"], report["scheduler"]]
    for part in fixes:
        found = part.get("fixes") or []
        for fix in found if isinstance(found, list) else found["items"]:
            said += [fix["action"][1:], *(step["command"] for step in fix["steps"])]
            said += [text for row in fix["rows"] for text in (row["text"], *row["lines"])]

    assert [text for text in said if text not in page] == []


def test_page_has_details_that_the_text_output_lacks() -> None:
    pod = Parsed(printed(COMMANDS["one pod"], "html")).text
    rollout = Parsed(printed(COMMANDS["a rollout"], "html")).text

    assert "this workload: 2 cpu" in pod
    assert "old-1 old-2 old-3✕ node has disktype=hdd" in pod
    assert "db-2: stays Pending" in rollout


def test_footer_names_what_was_read() -> None:
    footer = printed(COMMANDS["a drain"], "html").partition("<footer")[2].partition("</footer>")[0]

    assert "example:pending" in footer


def test_rows_with_one_label_share_it_and_details_are_marked() -> None:
    rows = [Row(Label.FREE, "a"), Row(Label.FREE, "b").as_detail(), Row(Label.WHY, "c").as_detail()]

    assert render_rows(rows) == (
        '<dl class="rows"><div><dt>Free</dt><dd>a</dd><dd class="detail">b</dd></div>'
        '<div class="detail"><dt>Why</dt><dd class="detail">c</dd></div></dl>'
    )


def test_commands_can_be_copied_and_a_diff_is_coloured() -> None:
    commands = render_rows([Row(Label.RUN, "", ("a <x", "b"))])
    diff = render_rows([Row(Label.IN_GIT, "", ("spec:", "- a", "+ b"))])

    assert Parsed(commands.partition("</button>")[2].partition("</div>")[0]).text == "a <x\nb"
    assert {"added", "removed"} <= Parsed(diff).attributes["class"]
    assert "button" not in Parsed(diff).elements


def test_timeline_says_that_it_is_not_to_scale() -> None:
    assert "Time is not to scale." in Parsed(printed(COMMANDS["a drain"], "html")).text


@pytest.mark.parametrize(
    ("state", "label"),
    [
        ("pending", "web: stays Pending"),
        ("starting", "web: never becomes Ready"),
        ("stopping", "web: stays on the node"),
    ],
)
def test_label_of_a_stuck_pod_says_what_it_is_stuck_in(state: str, label: str) -> None:
    pods = PeriodCollector(0)
    pods.begin_period("shop/web", LanePeriod("n1", ("shop/web",), state, 0))

    assert label in Parsed(draw_lanes(pods.periods(["shop/web"]), str)).text


def test_adjacent_bars_of_a_pod_share_one_label() -> None:
    spells = [
        LanePeriod("n1", ("shop/report",), "other", 0, 1),
        LanePeriod("n1", ("shop/report",), "stopping", 1, 30),
        LanePeriod("n1", ("shop/web",), "starting", 30),
    ]

    drawn = draw_lanes(spells, str, legend=False)

    assert re.findall(r"<span>(.*?)</span>", drawn) == ["report", "web"]
    assert drawn.count("<rect") == 3


def test_page_speaks_of_an_old_template_only_if_the_template_changes() -> None:
    restart = printed(COMMANDS["a rollout"], "html")
    update = printed(f"{COMMANDS['a rollout']} --image db:2", "html")

    assert "undoing the restart does not help" in restart
    assert "old template" not in restart
    assert "restoring the old template does not help" in update


def test_text_is_escaped_and_markup_is_not() -> None:
    bad = "<b title='\"'>&"
    link = tag("p", bad, tag("b"), class_=bad, hidden=True, id="", tabindex=0)

    escaped = "&lt;b title=&#x27;&quot;&#x27;&gt;&amp;"
    assert link == (
        f'<p class="{escaped}" hidden tabindex="0">&lt;b title=\'"\'&gt;&amp;<b></b></p>'
    )
    assert concatenate((Markup("<i>"), "<i>")) == "<i>&lt;i&gt;"


def test_five_thousand_nodes_fit_into_one_megabyte() -> None:
    """All have another name, another size and other pods; half of them a taint as well."""
    nodes = [
        node(
            f"ip-10-{number // 256}-{number % 256}-101.eu-central-1.compute.internal",
            allocatable={"cpu": f"{4000 + number}m"},
            taints=[{"key": "dedicated", "value": "db", "effect": "NoSchedule"}] * (number % 2),
        )
        for number in range(5000)
    ]
    cluster = snapshot(*nodes, pod("p", requests={"cpu": "10", "memory": "1Gi"}))

    report = why(cluster, WhyQuestion("p", with_nodes=True), setup())
    page = render_html(report)

    assert len(page.encode()) <= 1_000_000
    names = re.findall(r"ip-10-\d+-\d+-101", page)
    assert len(set(names)) == 5000


def test_lanes_sort_by_number_however_long_it_is() -> None:
    names = ["worker-2", "worker-10", f"worker-{'9' * 5000}"]

    assert sorted(set(names), key=_natural_sort_key) == names


def test_page_of_a_rollout_that_completes_misses_no_fix() -> None:
    page = Parsed(printed("simulate-upgrade deploy/web -f example:upgrade", "html")).text

    assert "would complete" in page
    assert "no safe fix" not in page


def test_timeline_has_the_running_pod_that_holds_the_room(tmp_path: Path) -> None:
    others = [clusters.pod(name, cpu, on="n1") for name, cpu in (("large", "2"), ("small", "1m"))]
    items = [clusters.node("n1", "4"), *clusters.stateful_set("db", "1", "n1"), *others]
    (file := tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": items}))

    page = printed(f"simulate-upgrade sts/db --requests c:cpu=3 --no-fixes -f {file}", "html")

    timeline = page.partition("<figure")[2].partition("</figure>")[0]
    assert ("large" in timeline, "small" in timeline) == (True, False)
