"""The grid: ordinary faults for each kind of workload, recorded on a real control plane.

A cell is one fault with one kind, in one workload or in three. It has the cluster before the
change, which `try` is asked about, and the cluster after it, which `why` is asked about.
"""

import gzip
import io
import json
import os
import re
from contextlib import chdir
from functools import cache
from typing import NamedTuple
from unittest import mock

from tests.case_files import FIXTURES
from tests.questions import ask

FOLDER = FIXTURES / "grid"
_OR_BACK = r"|(?i:roll.{0,40}back)"


class Fault(NamedTuple):
    cause: str
    """A pattern for what the answer says before its fixes."""
    cure: str
    """A pattern for one of its fixes. NEIGHBOUR stands for the other workload on the nodes."""
    is_shared: bool = False
    """Whether one edit cures all workloads."""
    is_foreseen: bool = True
    """Whether `try` is asked too."""


FAULTS = {
    "more-cpu": Fault("cpu", r"300m" + _OR_BACK),
    "wrong-unit": Fault("memory", r"512Mi" + _OR_BACK),
    "selector-typo": Fault("pool|select", r"(to|pool=|pool: ) ?apps\b" + _OR_BACK),
    "lost-toleration": Fault("taint|tolerat", r"tolerat" + _OR_BACK),
    "priority-typo": Fault("standart", r"\bstandard\b" + _OR_BACK),
    "account-typo": Fault("runer", r"\brunner\b" + _OR_BACK),
    "missing-key": Fault("db-password", r"db-password|db_password", is_shared=True),
    "missing-claim": Fault(
        "uploads",
        r"(?i:(create|add).{0,60}(claim|uploads)|(remove|leave).{0,60}(volume|uploads))" + _OR_BACK,
        is_shared=True,
    ),
    "taken-port": Fault("9100", r"(?i:host ?port)" + _OR_BACK),
    "over-quota": Fault("(?i)quota", r"(?i)raise.{0,60}quota", is_shared=True),
    "over-limit-range": Fault("LimitRange", r"LimitRange|1Gi|512Mi" + _OR_BACK, is_shared=True),
    "pod-security": Fault(
        "(?i)baseline|Pod Security", r"(?i:hostPath|volume)" + _OR_BACK, is_shared=True
    ),
    "new-selector": Fault("selector", r"(?i)orphan|selector"),
    "own-anti-affinity": Fault("(?i)affinity", r"maxSurge\W{1,3}0|Recreate"),
    "own-port": Fault(r"(?i)\bport", r"maxSurge\W{1,3}0|Recreate"),
    "idle-neighbour": Fault("cpu", r"(?i)lower the cpu request of.{0,30}NEIGHBOUR", is_shared=True),
    "lower-quota": Fault("(?i)quota", r"(?i)(raise|put|keep|set).{0,60}quota", is_shared=True),
    "new-limit-range": Fault(
        "LimitRange", r"(?i)(raise|set|change|delete|remove|leave).{0,60}LimitRange", is_shared=True
    ),
    "new-taint": Fault("taint", r"(?i)tolerat|remove.{0,20}taint|maintenance\S*-", is_shared=True),
    "renamed-pool": Fault("pool|select|label", r"(?i)label|\bservices\b", is_shared=True),
    "cordon": Fault("cordon", r"(?i)uncordon", is_shared=True, is_foreseen=False),
    "neighbour-grows": Fault("cpu", r"NEIGHBOUR", is_shared=True, is_foreseen=False),
    "urgent-job": Fault(
        "backfill",
        r"(?i)(suspend|delete|stop|lower|parallelism|priorityClassName).{0,60}backfill"
        r"|backfill.{0,80}(parallelism|priority)",
        is_shared=True,
    ),
    "harmless": Fault("", ""),
}
CELLS = sorted(path.name.removesuffix(".json.gz") for path in FOLDER.glob("*.json.gz"))
NO_ROOM_ANYWAY = "idle-neighbour.cronjob"
"""The cell whose CronJob has no room without the change, either."""


class Cell(NamedTuple):
    name: str
    names: list[str]
    """The workloads with the fault."""
    neighbour: str
    space: str
    subject: str
    script: str
    manifest: str
    before: dict
    after: dict | None

    @property
    def fault(self):
        return FAULTS[self.name.partition(".")[0]]

    def tried(self, folder, *options, manifest=None):
        """Return what `try` says about the change."""
        # Secrets were not recorded. One of them makes the dump show which others are absent.
        metadata = {"name": "registry", "namespace": self.space}
        items = [
            *self.before["items"],
            {"apiVersion": "v1", "kind": "Secret", "metadata": metadata},
        ]
        (folder / "before.json").write_text(json.dumps(self.before | {"items": items}))
        (folder / "change.yaml").write_text(manifest or self.manifest)
        stdin = io.TextIOWrapper(io.BytesIO(self.script.encode()))
        with mock.patch("sys.stdin", stdin):
            return _ask_in(folder, "try", "-f", "before.json", "--complete", *options, "-")

    def asked_why(self, folder, *options):
        """Return what `why` says after the change."""
        (folder / "after.json").write_text(json.dumps(self.after))
        question = self.subject, "-n", self.space
        return _ask_in(folder, "why", "-f", "after.json", "--complete", *question, *options)


def _ask_in(folder, *arguments):
    with chdir(folder), mock.patch.dict(os.environ, COLUMNS="100"):
        return ask(*arguments).out


@cache
def cell_named(name):
    return Cell(name, **json.loads(gzip.decompress((FOLDER / f"{name}.json.gz").read_bytes())))


def head_and_fixes(screen):
    """Return the text above the fixes, and that of each fix, each on one line."""
    head, _, rest = screen.partition("\nWhat to do")
    fixes = re.split(r"(?m)^  \d\. ", rest.partition("\nRead from")[0])[1:]
    return " ".join(head.split()), [" ".join(fix.split()) for fix in fixes]
