"""kschedx mcp with a live cluster: the SDK's client gets what the snapshot says."""

from __future__ import annotations

import asyncio
import re
import sys
from pathlib import Path

from mcp import Client, StdioServerParameters
from mcp.types import TextContent

from tests.judges.live.control_plane import ControlPlane
from tests.judges.live.generated import Loaded, cases
from tests.live.namespaces import Asked


def answers(pod: str, *options: str) -> list[str]:
    async def ask() -> list[str]:
        arguments = ["-m", "kschedx", "mcp", *options]
        async with Client(StdioServerParameters(command=sys.executable, args=arguments)) as client:
            texts = []
            for name, given in (
                ("pending", {}),
                ("why", {"target": pod}),
                ("preempt", {"target": pod}),
            ):
                (content,) = (await client.call_tool(name, given)).content
                assert isinstance(content, TextContent)
                texts.append(content.text)
            return texts

    return asyncio.run(ask())


def test_live_answers_equal_the_answers_from_a_snapshot(
    control_plane: ControlPlane, ask: Asked, tmp_path: Path
) -> None:
    file = str(tmp_path / "snapshot.json")
    with Loaded(control_plane.api, next(cases("mix", "mcp", 100))) as loaded:
        loaded.try_pod()
        ask("snapshot", file, "--kubeconfig", str(control_plane.kubeconfig))
        live = answers(loaded.pod, "--kubeconfig", str(control_plane.kubeconfig))

    saved = answers(loaded.pod, "-f", file)
    source = re.compile(r"snapshot\.json, saved on .+? UTC")
    assert [source.sub("context test", text) for text in saved] == live
    assert loaded.pod in live[1]
