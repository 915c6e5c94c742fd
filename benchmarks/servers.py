"""Runs the commands that do not end by themselves, and ends them when they have answered."""

from __future__ import annotations

import json
import os
import signal
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from subprocess import PIPE, Popen


def watch_once(process: Popen[bytes]) -> None:
    """Wait until `kschedx watch` prints what it has found."""
    assert process.stdout is not None
    process.stdout.readline()
    os.kill(process.pid, signal.SIGTERM)  # Popen.terminate could collect its usage before we do
    process.stdout.read()


def call_pending(process: Popen[bytes]) -> None:
    """Call the tool `pending` of `kschedx mcp`, as an agent does."""
    assert process.stdin is not None
    assert process.stdout is not None
    client = {"name": "benchmarks", "version": "1"}
    hello = {"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": client}
    answer = b""
    for message in (
        {"id": 1, "method": "initialize", "params": hello},
        {"method": "notifications/initialized"},
        {"id": 2, "method": "tools/call", "params": {"name": "pending", "arguments": {}}},
    ):
        process.stdin.write(json.dumps({"jsonrpc": "2.0", **message}).encode() + b"\n")
        process.stdin.flush()
        if "id" in message:
            answer = process.stdout.readline()
    if b"are Pending" not in answer:  # the time of an error is no result
        os.kill(process.pid, signal.SIGKILL)
    process.stdin.close()


@contextmanager
def open_shell(arguments: Sequence[str], folder: Path) -> Iterator[Mapping[str, str] | None]:
    """Keep `kschedx shell` open, and yield the environment in it; None if it does not start."""
    wait = "import json, os; print(json.dumps(dict(os.environ)), flush=True); os.read(0, 1)"
    command = [*arguments, "--quiet", "--", sys.executable, "-c", wait]
    with Popen(command, cwd=folder, stdin=PIPE, stdout=PIPE) as process:
        assert process.stdout is not None
        yield json.loads(process.stdout.readline() or "null")


SERVERS: Mapping[str, Callable[[Popen[bytes]], None]] = {"watch": watch_once, "mcp": call_pending}
"""What to do with each such command, by its name."""
