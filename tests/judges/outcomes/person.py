"""A person who follows a fix on the screen, row by row."""

import os
import re
import shutil
import signal
import subprocess
from itertools import groupby
from pathlib import Path

from tests.judges.live.control_plane import Raw
from tests.judges.outcomes.cluster import Cluster
from tests.judges.outcomes.deliveries import CannotMakeError
from tests.judges.outcomes.incidents import SUBJECT
from tests.screens import ShownFix, flat

PATIENCE_SECONDS = 150
_PROGRAMS = ("kubectl", "helm", "grep", "sleep")
"""All that the shell finds, so that no pasted command can reach a cloud."""
_ADDED_NODES = re.compile(r"add (one|\d+) nodes? like (\S+) \([^)]*\)(.*)")
_RELEASE = re.compile(r"(?m)^(\d+)\s.*?\s(deployed|superseded|failed)\s")


def paste(lines: list[str], folder: Path) -> str:
    """Runs the lines in a shell without options, and returns what they print."""
    if not (programs := folder / "bin").exists():
        programs.mkdir()
        for found in filter(None, map(shutil.which, _PROGRAMS)):
            (programs / Path(found).name).symlink_to(found)
    homes = {f"HELM_{name}_HOME": str(folder) for name in ("CACHE", "CONFIG", "DATA")}
    with subprocess.Popen(
        [shutil.which("bash"), "-c", "\n".join(lines)],
        cwd=folder,
        env={**os.environ, **homes, "PATH": str(programs)},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
    ) as shell:
        try:
            printed, errors = shell.communicate(timeout=PATIENCE_SECONDS)
        except subprocess.TimeoutExpired:
            os.killpg(shell.pid, signal.SIGKILL)
            raise CannotMakeError(f"its commands hang: {lines}") from None
    if shell.returncode or re.search("(?im)^error|command not found", errors):
        raise CannotMakeError(f"its commands fail: {errors}")
    return printed


def working_revision(history: str, releases_before: int) -> str:
    """The last revision in the output of `helm history` before the change that has not failed."""
    rows = [(int(number), status) for number, status in _RELEASE.findall(history)]
    return str(max(n for n, status in rows if n <= releases_before and status != "failed"))


class Person:
    """Every command comes from the screen.

    What has no command is prose there, so its values come from the `steps` of the JSON answer.
    """

    def __init__(self, cluster: Cluster, steps: list[Raw]) -> None:
        self.cluster, self.delivery = cluster, cluster.delivery
        groups = groupby(steps, lambda step: bool(step["command"]))
        self._by_hand = [list(group) for has_command, group in groups if not has_command]
        self._waits = {step["wait"] for step in steps if step["command"]}
        self._must_apply = cluster.incident.is_planned
        self._revision = ""

    def follow(self, fix: ShownFix | None) -> None:
        self.cluster.kubelets.are_paused = False
        for label, lines in fix.in_order if fix else ():
            if label == "Run":
                self._run(lines)
            elif label == "Wait":
                self._wait(flat(" ".join(lines)))
            elif label == "Check" and "REVISION:" in flat(" ".join(lines)):
                history = paste(lines[:1], self.delivery.folder)
                self._revision = working_revision(history, self.delivery.releases)
        # The screen has no row for the last step, if that is to apply what was about to be applied.
        messages = [step["message"] for steps in self._by_hand for step in steps]
        if self._must_apply and messages == ["apply the manifests"]:
            self._by_hand = []
        if self._by_hand and fix and fix.commands:
            raise CannotMakeError(f"no row says to {self._by_hand[0][0]['message']}")
        for steps in self._by_hand:  # the action says it all
            self._do(steps)
        if self._must_apply:
            self.delivery.apply()

    def _run(self, lines: list[str]) -> None:
        if self._revision:
            lines = [line.replace("REVISION", self._revision) for line in lines]
        paste(lines, self.delivery.folder)

    def _wait(self, text: str) -> None:
        if self._by_hand and text not in self._waits:
            self._do(self._by_hand.pop(0))
        elif re.search(r"\bappl(y|ied)\b", text):
            self._apply()
        self.cluster.settle()

    def _apply(self) -> None:
        self.delivery.apply()
        self._must_apply = False

    def _do(self, steps: list[Raw]) -> None:
        patch = []
        for step in steps:
            if step["patch"] and step["target"]["name"] == SUBJECT:
                patch += step["patch"]
            elif step["patch"]:
                self.cluster.edit(step["target"], step["patch"])
            elif asked := _ADDED_NODES.fullmatch(step["message"]):
                self.cluster.add_nodes_like(asked[2], int(asked[1].replace("one", "1")), asked[3])
            elif step["message"].startswith("apply the manifest"):
                self._apply()
            else:
                raise CannotMakeError(f"it has no command: {step['message']}")
        if patch:
            self.delivery.edit(patch)
            if self.cluster.incident.kind == "Job":  # its template is immutable
                self.delivery.recreate()
            else:
                self._apply()
