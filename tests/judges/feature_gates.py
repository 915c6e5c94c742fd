"""Writes the table of feature gates from the lists in the sources of Kubernetes.

    python -m tests.judges.feature_gates 1.30.14 1.31.14 ... 1.38.0-rc.0

Name the newest release of each supported minor version. Where its gates differ from those of the
first release, bisection finds the patch releases that changed them. The go command downloads the
sources. The exit status is 1 if the newest scheduler reads a gate that kschedx has not classified.
"""

import json
import re
import subprocess
import sys
import tempfile
import textwrap
import zipfile
from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Final

from kschedx.model.api.feature_gates import REFUSED_GATE_VALUES, RELEVANT_GATES

TABLE: Final = Path(__file__).parents[2] / "kschedx" / "model" / "api" / "feature_gate_table.py"
_LISTS: Final = {
    "kubernetes": "pkg/features",
    "apiserver": "pkg/features",
    "apiextensions-apiserver": "pkg/features",
    "controller-manager": "pkg/features",
    "client-go": "features",
    "component-base": "(logs/api/v1|metrics/features|zpages/features)",
}
"""For each Go module, the folders that define gates of the control plane."""
_READERS: Final = "pkg/(scheduler|controller/(daemon|deployment|replicaset|statefulset))(/.*)?"
_HEAD: Final = '''\
"""The state of every feature gate in every supported release.

Written by `python -m tests.judges.feature_gates` from the sources of Kubernetes, up to
{versions}.
"""

from typing import Final

COLUMNS: Final = (
{columns}
)
"""The minor and patch version from which on each column of `TABLE` applies."""

TABLE: Final = """
{rows}
"""
"""Rows of states, each followed by the gates that have them.

"0" and "1" are the default of a gate that can be set. "f" and "t" mean that it is locked to false
or to true, and "-" that it does not exist.
"""
'''
_WITHOUT_EFFECT: Final = {
    "only speed or storage": """
        InterPodAffinityHostnameFastPath ManagedFieldsOptOutClient NominatedNodeNameForExpectation
        OpportunisticBatching SchedulerAsyncAPICalls SchedulerAsyncPreemption
        SchedulerPreQueueingHints StaleControllerConsistencyDaemonSet
        StaleControllerConsistencyReplicaSet StaleControllerConsistencyStatefulSet
        StatefulSetSemanticRevisionComparison""",
    "only a field of the status": "DeploymentReplicaSetTerminatingReplicas",
    "the API server drops the field while it is off": "VolumeAttributesClass",
    "needs DRANodeAllocatableResources": "PodLevelResourcesFixInitContainerLimits",
    "needs GenericWorkload, whose pods are not checked": """
        CompositePodGroup TopologyAwareWorkloadScheduling WorkloadWithDeployment""",
}
"""The gates that the scheduler or a controller reads and that change no answer, by the reason."""


class NotServedError(Exception):
    """The Go module proxy does not have a release."""


def _sources(module: str, version: str, folders: str) -> Iterator[str]:
    """Yield the Go files in these folders of a module, without tests and comments."""
    tag = f"v{version}" if module == "kubernetes" else f"v0{version[1:]}"
    command = ["go", "mod", "download", "-json", f"k8s.io/{module}@{tag}"]
    # It fails for a module that needs a newer Go, but only after the download.
    done = subprocess.run(command, capture_output=True, check=False, cwd=tempfile.gettempdir())
    said = json.loads(done.stdout)
    if "Zip" not in said:
        raise NotServedError(said["Error"])
    with zipfile.ZipFile(said["Zip"]) as archive:
        for name in sorted(archive.namelist()):
            if re.fullmatch(rf".*@[^/]+/{folders}/\w+(?<!_test)\.go", name):
                yield re.sub(r"//.*", "", archive.read(name).decode())


@cache
def states_in(version: str) -> Mapping[str, str]:
    """Return the state of each gate of a release."""
    minor = int(version.split(".")[1])
    text = "".join(text for item in _LISTS.items() for text in _sources(item[0], version, item[1]))
    names = dict(re.findall(r'(\w+)(?: +(?:featuregate\.)?Feature)? += (?:\S+\()?"(\w+)"', text))
    states = {"AllAlpha": "0", "AllBeta": "0"}
    spec = r"\{[^{}]*\bDefault:[^{}]*\}"
    for constant, specs in re.findall(rf"(\w+):\s*({spec}|\{{(?:\s*{spec},?)+\s*\}})", text):
        if state := _state(re.findall(spec, specs), minor):
            states[names[constant]] = state
    return states


def _state(specs: list[str], minor: int) -> str:
    """Return the state by the last spec that applies, or "" if none does.

    By default, a release stays compatible with the minor version before it.
    """
    state = ""
    for spec in specs:
        since = dict(re.findall(r'(\w+): +version\.MustParse\("1\.(\d+)', spec))
        if int(since.get("Version", 0)) > minor:
            continue
        if int(since.get("MinCompatibilityVersion", 0)) < minor:
            on = re.search(r"\bDefault: +true", spec) is not None
            state = ("ft" if re.search(r"LockToDefault: +true", spec) else "01")[on]
    return state


def _changes(minor: str, low: int, high: int) -> Iterator[str]:
    """Yield the patch releases above `low` and up to `high` whose gates differ from before."""
    if states_in(f"{minor}.{low}") == states_in(f"{minor}.{high}"):
        return
    for middle in sorted(range(low + 1, high), key=lambda patch: abs(2 * patch - low - high)):
        with suppress(NotServedError):
            states_in(f"{minor}.{middle}")
            break
    else:
        if high > low + 1:
            sys.stderr.write(f"no release between {minor}.{low} and {minor}.{high} is served\n")
        yield f"{minor}.{high}"
        return
    yield from _changes(minor, low, middle)
    yield from _changes(minor, middle, high)


def _columns(newest: str) -> list[str]:
    if "-" in newest:  # a candidate stands for its release
        return [newest]
    minor, _, patch = newest.rpartition(".")
    return [f"{minor}.0", *_changes(minor, 0, int(patch))]


def table_of(versions: list[str]) -> str:
    """Return the source of the table's module."""
    columns = [column for version in versions for column in _columns(version)]
    rows = defaultdict(list)
    for gate in sorted({gate for column in columns for gate in states_in(column)}):
        rows["".join(states_in(column).get(gate, "-") for column in columns)].append(gate)
    indent = " " * (len(columns) + 1)
    return _HEAD.format(
        versions=textwrap.fill(", ".join(versions), 99),
        columns="\n".join(
            "    ({}, {}),".format(*re.split(r"[.-]", column)[1:3]) for column in columns
        ),
        rows="\n".join(
            textwrap.fill(" ".join([states, *gates]), 100, subsequent_indent=indent)
            for states, gates in sorted(rows.items())
        ),
    )


def unclassified(version: str) -> list[str]:
    """Return the gates that a release's scheduler or controllers read, and that no list has."""
    text = "".join(_sources("kubernetes", version, _READERS))
    read = set(re.findall(r"features\.(\w+)", text)) & states_in(version).keys()
    return sorted(
        read
        - RELEVANT_GATES
        - REFUSED_GATE_VALUES.keys()
        - set(" ".join(_WITHOUT_EFFECT.values()).split())
    )


def main() -> None:
    versions = sys.argv[1:]
    if not versions:
        raise SystemExit(__doc__)
    TABLE.write_text(table_of(versions))
    if gates := unclassified(versions[-1]):
        raise SystemExit(f"classify in kschedx/model/api/feature_gates.py: {', '.join(gates)}")


if __name__ == "__main__":
    main()
