"""The grid: ordinary faults for each kind of workload, recorded on a real control plane.

A cell is one fault with one kind, in one workload or in three. It has the cluster before the
change, which `try` is asked about, and the cluster after it, which `why` is asked about. A cell of
`pairs/` has two faults.
"""

import json
from functools import cache
from typing import NamedTuple

from tests.grid.faults import FAULTS, WAYS_BACK
from tests.harms import fixes_of
from tests.recorded.change import Content, RecordedChange
from tests.recorded.corpus import CORPUS, content_of_cell, names_in, recording

CELLS = names_in("grid")
PAIRS = names_in("pairs")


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

    def tried(self, *options, manifest=None):
        """Return what `try` says about the change, asked anew."""
        fields = self._asdict() | {"manifest": manifest or self.manifest}
        change = RecordedChange(self.name, lambda: content_of_cell(self.name, fields))
        return change.ask("--complete", *options).out

    def asked_why(self, *options):
        """Return what `why` says after the change, asked anew."""
        return _question_afterwards(self.name).ask("--complete", *options).out


def _folder_of(name):
    return "pairs" if "+" in name else "grid"


@cache
def cell_named(name):
    recorded = recording(_folder_of(name), name)
    return Cell(name, **{field: recorded[field] for field in Cell._fields[1:]})


@cache
def _question_afterwards(name):
    cell = cell_named(name)
    words = "why", cell.subject, "-n", cell.space
    return RecordedChange(f"after/{name}", lambda: Content(cell.after["items"], words=words))


def output_for(command, name):
    """Return the JSON of `try` or `why` with its fixes. All tests that patch nothing share it."""
    change = (
        _question_afterwards(name) if command == "why" else CORPUS[f"{_folder_of(name)}/{name}"]
    )
    return change.answer("-o", "json").out


def report_for(command, name):
    return json.loads(output_for(command, name))


def first_value(report, key):
    """Return the first value of a key in a report that is not empty, the outermost first."""
    pending = [report]
    while pending:
        value = pending.pop(0)
        if isinstance(value, dict) and value.get(key):
            return value[key]
        if isinstance(value, dict | list):
            pending += value.values() if isinstance(value, dict) else value
    return []


def card_in(report):
    """Return the fixes that the card shows."""
    return [fix for fix in fixes_of(report) if not fix["rule"]]


def cures(fix, fault):
    """Return whether a fix has one of the usual edits for a fault, at its field."""
    return any(
        step["code"] in WAYS_BACK.split() or fault.field in json.dumps([step, fix.get("diffs")])
        for step in fix["steps"]
        if step["code"] in fault.cures
    )
