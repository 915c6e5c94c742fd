"""Asks the commands that do not end by themselves for one answer, and then ends them."""

from __future__ import annotations

import json
import os
import signal
from collections.abc import Callable, Mapping
from subprocess import Popen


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


SERVERS: Mapping[str, Callable[[Popen[bytes]], None]] = {"watch": watch_once, "mcp": call_pending}
"""What to do with each such command, by its name."""
