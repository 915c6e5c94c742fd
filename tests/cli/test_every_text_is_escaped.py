"""Hostile text in every field that Kubernetes has reaches no output of any command as it is."""

from __future__ import annotations

import json
import random
import re
import shlex
from pathlib import Path
from typing import Any, Final
from xml.etree import ElementTree

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kschedx.cli.main import run
from kschedx.model.snapshot.yaml_values import documents
from tests.every_field import cluster, with_readable_namespaces
from tests.laws import costly_law

HOSTILE: Final = (
    "\x1b]0;owned\x07",
    "\r\n::error::forged",
    "\n# forged\n",
    "\u202egnp.exe",
    "\x7f\x9b31m\u2028",
    "$(touch owned)",
    "`id`; 'a \"b\\",
    "<script>alert(1)</script>",
    "| forged | cell |",
    "]]> & <b>",
    "{{7}} %0A::error::forged",
)
"""Steers a terminal, forges lines, reorders text, runs in a shell, and is markup in reports."""
COMMANDS: Final = (
    *(("why", output) for output in ("text", "json", "yaml", "html")),
    *(("why {pod}", output) for output in ("text", "html")),
    *((f"{command} --details", "text") for command in ("why", "simulate-upgrade --all")),
    *((f"{command} --details {{pod}}", "text") for command in ("why", "preempt")),
    *(("why --nodes {pod}", output) for output in ("text", "json", "yaml")),
    *(("why {pod} --node {node}", output) for output in ("text", "json")),
    *(("preempt {pod}", output) for output in ("text", "json", "yaml")),
    *(("score {pod}", output) for output in ("text", "json", "yaml")),
    *(("simulate-upgrade --all", output) for output in ("text", "json", "yaml", "html")),
    *(("simulate-drain -l !x --force", output) for output in ("text", "json", "yaml", "html")),
    *(("try kubectl delete nodes --all", output) for output in ("text", "json", "html")),
    *((f"simulate-failure {nodes}", "text") for nodes in ("-l !x", "--each node")),
    *(("verify", output) for output in ("text", "json", "yaml")),
    *(
        ("check {file}", output)
        for output in ("text", "json", "yaml", "github", "junit", "markdown", "sarif")
    ),
    ("snapshot -", "json"),
    ("snapshot - --redact", "json"),
)


def assert_harmless(printed: str, errors: str, output: str) -> None:
    """Nothing steers a terminal or a log, and the format means what its reader takes it for."""
    for text in (printed, errors):
        assert text.replace("\n", "").replace("\N{ZERO WIDTH SPACE}", "").isprintable()
        assert not re.search(r"(?m)^(::error::|# |\| )forged", text)
    if output in ("json", "sarif"):
        json.loads(printed or "{}")
    elif output == "yaml":
        list(documents(printed, "report"))
    elif output == "junit":
        ElementTree.fromstring(printed or "<a/>")
    elif output == "markdown":  # code blocks and code spans show text as it is
        prose = re.sub(r"(?ms)^ *(`{3,})\w*$.*?^ *\1`*$", "", printed)
        assert not re.search("<(script|b)>", re.sub("(`+)[^\n]*?\\1", "", prose))
    elif output == "html":
        assert printed.count("<script>") in (0, 1)  # its own; none after an error
    elif output == "text":
        for line in printed.splitlines():
            if line.strip().startswith("kubectl "):
                assert not {"$(touch", "`id`", "`id`;", "|"} & set(shlex.split(line))


@costly_law(examples=3, random_examples=60)
@given(seed=st.integers(0, 2**32))
def test_no_output_contains_unescaped_hostile_text(
    seed: int, tmp_path: Path, capfdbinary: pytest.CaptureFixture[bytes]
) -> None:
    draw = random.Random(seed)

    def text(field: str) -> str:
        return f"{draw.choice('abc')}{draw.choice(HOSTILE)}"

    items = with_readable_namespaces(cluster(draw, text))
    source, manifest = tmp_path / "all.json", tmp_path / "new.json"
    source.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    manifest.write_text(json.dumps(with_readable_namespaces(cluster(draw, text))[2]))
    names: dict[str, Any] = {
        "pod": f"-n {shlex.quote(items[2]['metadata'].get('namespace', 'default'))} "
        f"-- {shlex.quote(items[2]['metadata']['name'])}",
        "node": shlex.quote(items[0]["metadata"]["name"]),
        "file": manifest,
    }
    for command, output in COMMANDS:
        arguments = shlex.split(command.format(**names))
        status = run([arguments[0], "-f", str(source), "-o", output, *arguments[1:]])
        printed, errors = capfdbinary.readouterr()
        assert status in (0, 1, 2, 3), (command, output, errors.decode())
        assert_harmless(printed.decode(), errors.decode(), output)
