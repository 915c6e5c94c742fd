"""Runs the steps of action.yml as GitHub does."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

from kschedx.input.files.settings_file import read_value

ACTION = Path(__file__).parents[2] / "action.yml"


def act(checkout: Path, **inputs: str) -> tuple[int, str]:
    """The exit code and the annotations of the step that checks."""
    command = checkout.parent / "bin" / "kschedx"
    command.parent.mkdir()
    command.write_text(f'#!/bin/sh\nexec "{sys.executable}" -m kschedx "$@"\n')
    command.chmod(0o755)
    step = [step for step in read_value(str(ACTION))["runs"]["steps"] if "run" in step][-1]
    given = {"snapshot": "../cluster.yaml", **inputs}
    values = {
        name: given.get(value.removeprefix("${{ inputs.").removesuffix(" }}"), "")
        for name, value in step["env"].items()
    }
    environment = {
        **os.environ,
        **values,
        "PATH": f"{command.parent}:{os.environ['PATH']}",
        "PYTHONPATH": str(ACTION.parent),
        "GITHUB_STEP_SUMMARY": str(checkout.parent / "summary.md"),
        "GITHUB_OUTPUT": str(checkout.parent / "outputs"),
        "RUNNER_TEMP": str(checkout.parent),
    }
    done = subprocess.run(
        ["bash", "--noprofile", "--norc", "-eo", "pipefail", "-c", step["run"]],
        cwd=checkout,
        env=environment,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
        timeout=120,
    )
    return done.returncode, done.stdout + done.stderr
