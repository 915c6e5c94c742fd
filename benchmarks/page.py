"""Writes the text of docs/benchmarks.md around the tables of results."""

from __future__ import annotations

import os
import platform
import re
import subprocess
from datetime import date
from pathlib import Path

from benchmarks.bench import VERSION
from benchmarks.tables import Results, tables

IDLE_LOAD = 0.3
"""The load of a machine that does nothing else."""
PAGE = """\
# Benchmarks

This page says how long kschedx takes from start to exit, and how much memory it needs.
[Method](#method) has the machine, and explains the columns.

## Everyday questions

{everyday}

The cluster is like a company's platform: nearly full nodes, Karpenter, a service mesh, autoscalers
of pods, PodDisruptionBudgets and Argo CD. The larger one has ten times the nodes and pods, but the
workload in question keeps its size. The peak memory and the runs are those of the larger cluster.
[Which command?](reference/commands.md#which-command) has the commands for such questions.

{live}
## Method

Each command runs as a user would run it, with its text output. It also searches for fixes, unless
its row says "without fixes", which stands for `--no-fixes`. The clusters are generated, and are
read from a file, except under [Live clusters](#live-clusters).

All figures for files come from one run of `make bench` {origin}

A time is the median of a command's runs, and the column *runs* says how many there were. Shared
virtual machines differ by a factor of two or more, also from one minute to the next. So expect
other seconds on your machine, but similar ratios. A *target* is the most that the project wants a
figure to be, and no target is in seconds.

## Other work

*Time* is how long you wait. *Processor time* is the work of all cores together, so it is higher
where kschedx uses several. The peak memory is that of the largest process. The clusters were made
for their rows, so two of the same size can differ in what their pods ask for.

{other}

## Comparisons

Two commands run in turns on the same input. The ratio is the time of the first divided by the time
of the second, so 0.5 means that the first needs half as long. Where a row says so, the peak memory
is compared instead.

{comparisons}

"The code of kube-scheduler" is a small program that runs kube-scheduler {version} for the same pod.
"Only reading the cluster" is a `why` that has nothing to explain.

## Growth with the size of the cluster

This is `why` for one pod. If every further node cost the same, the times would lie on the straight
line through those for 500 and 1,000 nodes. A ratio above 1 means that the time grows faster.

{growth}

[Decision 9](decisions/0009-nothing-is-compiled.md) says where the time goes, and
[Testing](development/testing.md#speed) says how to measure it yourself.
"""
LIVE = """\
## Live clusters

These rows read from a real API server. Its objects are as real ones are stored: they have
`managedFields`, nodes list their images, and Deployments keep up to nine old ReplicaSets.

A first question reads the cluster. In `kschedx shell`, the cluster is already in memory, because
the shell has read it at its start. This cluster has 500 nodes and 10,000 pods, and is 100 ms away.
The peak memory is that of the first question.

{shell}

The other rows are first questions. Their ratios vary more than those for files, because the API
server runs on the same cores.

{other}

{comparisons}

{failures}

These figures come from one run {origin}
"""


def page(results: Results, load: float) -> str:
    """Return the page. `load` is how many other programs were running before the first row."""
    by_name = tables({row: result for row, result in results.items() if not row.is_live})
    live = _live_section(results, load)
    text = PAGE.format(live=live, origin=_origin(load), version=VERSION, **by_name)
    failures = by_name["failures"]
    return f"{text}\n## What could not be measured\n\n{failures}\n" if failures else text


def with_live_section(text: str, results: Results, load: float) -> str:
    """Return an earlier page with new figures for the live rows."""
    before, _, rest = text.partition(LIVE.splitlines()[0])
    return before + _live_section(results, load) + rest[rest.index("\n## ") :]


def _live_section(results: Results, load: float) -> str:
    by_name = tables({row: result for row, result in results.items() if row.is_live})
    return re.sub(r"\n{3,}", "\n\n", LIVE.format(origin=_origin(load), **by_name))


def _origin(load: float) -> str:
    busy = f" Other programs kept the machine busy (load {load:.1f}), so the times are too high."
    return (
        f"for the commit {_current_commit()}, on {date.today()}.\n"
        f"The machine had {_describe_machine()}.{busy if load > IDLE_LOAD else ''}"
    )


def _current_commit() -> str:
    command = ["git", "rev-parse", "--short=9", "HEAD"]
    done = subprocess.run(command, cwd=Path(__file__).parent, capture_output=True, check=False)
    return done.stdout.decode().strip() or "of an archive"


def _describe_machine() -> str:
    model = platform.processor() or platform.machine()
    described = Path("/proc/cpuinfo")
    if described.exists():
        named = [line for line in described.read_text().splitlines() if "model name" in line]
        model = named[0].partition(": ")[2] if named else model
    memory = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 1e9
    return (
        f"{os.cpu_count()} cores of {model}, {memory:.0f} GB of memory and "
        f"Python {platform.python_version()}"
    )
