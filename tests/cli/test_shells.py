"""A TAB in the real shells: hostile names run nothing, and the command gets what was accepted."""

from __future__ import annotations

import json
import os
import pty
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from kschedx.cli.arguments.completion import completion_script
from tests.replay.simulate.clusters import Raw, node, pod

ROOT = Path(__file__).parents[2]
HOSTILE = (
    "$(touch OWNED)",
    "\\$(touch OWNED)",
    "`touch OWNED`",
    "\\`touch OWNED`",
    "'$(touch OWNED)'",
    '"; touch OWNED; "',
    "'; touch OWNED; '",
    ";touch OWNED;",
    "\ntouch OWNED\n",
    ")) $(touch OWNED)",
    ":$(touch OWNED)",
    "\t$(touch OWNED)",
    "{,$(touch OWNED)}",
    "[$(touch OWNED)]",
    "*",
    "\x1b]0;OWNED\x07",
)
"""Each one follows the start of a valid name, so that both match what is typed."""
OPTIONS = ("--kubeconfig=OWNED", "-f", "~", "=ls")
START = {
    "bash": ("--norc", "--noprofile", "-i"),
    "zsh": ("-f", "-i"),
    "fish": ("--no-config", "-i"),
}
PREPARE = {
    "bash": "source ./script",
    "zsh": "autoload -Uz compinit; compinit -u -D; source ./script",
    "fish": "set -g fish_autosuggestion_enabled 0; source ./script",
}
TYPED = {
    "a pod": ("why -f web.json we", ["why", "-f", "web.json", "web/web"]),
    "a workload": (
        "simulate-upgrade -f web.json deploy/w",
        ["simulate-upgrade", "-f", "web.json", "deploy/web/web"],
    ),
    "a node": ("why -f web.json --node w", ["why", "-f", "web.json", "--node", "web"]),
    "a namespace": ("why -f web.json -n ", ["why", "-f", "web.json", "-n", "web"]),
    "a context": (
        "why --kubeconfig config --context ",
        ["why", "--kubeconfig", "config", "--context", "web"],
    ),
    "after global options": (
        "-n web -f 'my web.json' why w",
        ["-n", "web", "-f", "my web.json", "why", "web"],
    ),
    "a context before the subcommand": (
        "--kubeconfig config --context ",
        ["--kubeconfig", "config", "--context", "web"],
    ),
    "a file": ("why -f we", ["why", "-f", "web.json"]),
    "a hostile file, alone": ("why -f lone", ["why", "-f", "lone$(touch OWNED) 'x'"]),
    "an example": ("why -f example:pe", ["why", "-f", "example:pending"]),
}


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """Where the shell runs: a snapshot, a kubeconfig and files with hostile names."""
    names = ["web", *(f"web{text}" for text in HOSTILE), *OPTIONS]
    items: list[Raw] = []
    for name in names:
        deployment: Raw = {
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {"name": name},
        }
        space = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}
        items += [node(name, "2"), space]
        for kind in (pod(name, "1"), deployment):
            kind["metadata"]["namespace"] = "web"
            items.append(kind)
    snapshot = {"apiVersion": "v1", "kind": "List", "items": items}
    for file in ("web.json", "my web.json"):
        (tmp_path / file).write_text(json.dumps(snapshot))
    contexts = [{"name": name, "context": {"cluster": "c"}} for name in names]
    (tmp_path / "config").write_text(json.dumps({"contexts": contexts}))
    for text in HOSTILE:
        (tmp_path / f"web{text}.json").touch()
    (tmp_path / "lone$(touch OWNED) 'x'").touch()
    program = tmp_path / "bin" / "kschedx"
    program.parent.mkdir()
    program.write_text(
        f"""#!/bin/sh
        [ -n "$_KSCHEDX_COMPLETE" ] && exec "{sys.executable}" -m kschedx "$@"
        printf '%s\\0' "$@" > accepted.new && mv accepted.new accepted
        """
    )
    program.chmod(0o755)
    return tmp_path


@contextmanager
def terminal(shell: str, folder: Path) -> Iterator[int]:
    """An interactive shell; yields its terminal, whose output is dropped."""
    near, far = pty.openpty()
    opened = 'exec "$@" <>"$0" >&0 2>&0'  # makes it the controlling terminal
    process = subprocess.Popen(
        ["sh", "-c", opened, os.ttyname(far), shell, *START[shell]],
        cwd=folder,
        env={
            "PATH": f"{folder}/bin:{os.environ['PATH']}",
            "PYTHONPATH": str(ROOT),
            "HOME": str(folder),
            "TERM": "dumb",
        },
        start_new_session=True,
    )

    def drop_output() -> None:
        with suppress(OSError):  # it ends with the shell
            while os.read(near, 4096):
                pass

    threading.Thread(target=drop_output, daemon=True).start()
    try:
        yield near
    finally:
        process.kill()
        process.wait()
        os.close(far)


def accepted(near: int, line: str, folder: Path) -> list[str]:
    """The arguments of the command after a TAB at the end of this line."""
    result = folder / "accepted"
    result.unlink(missing_ok=True)
    os.write(near, f"kschedx {line}\t\n".encode())
    end = time.monotonic() + 60
    while not result.exists() and time.monotonic() < end:
        time.sleep(0.02)
    return result.read_text().split("\0")[:-1]


@pytest.mark.parametrize("shell", START)
def test_tab_completion_does_not_execute_hostile_names(shell: str, folder: Path) -> None:
    """One shell for all lines, since each TAB takes as long as it does for a user."""
    if shutil.which(shell) is None:
        pytest.skip(f"{shell} is not installed")
    (folder / "script").write_text(completion_script(shell))
    with terminal(shell, folder) as near:
        os.write(near, f"{PREPARE[shell]}\n".encode())
        found = {name: accepted(near, line, folder) for name, (line, _) in TYPED.items()}

    assert found == {name: arguments for name, (_, arguments) in TYPED.items()}
    assert list(folder.rglob("OWNED*")) == []
