"""Plays incidents: breaks a cluster, asks kschedx, makes fix 1, and records the end."""

import contextlib
import itertools
import json
import multiprocessing
import os
import traceback
from collections.abc import Iterator
from pathlib import Path

from tests.judges.admission.tenant import PATHS, Platform, running_platform
from tests.judges.helm.verdicts import kschedx
from tests.judges.live.control_plane import Raw
from tests.judges.outcomes.answers import actions, ask, first_promise, numbered_fixes
from tests.judges.outcomes.cluster import CannotMakeError, Cluster
from tests.judges.outcomes.compare import figures
from tests.judges.outcomes.ends import timeline
from tests.judges.outcomes.incidents import CLASSES, SUBJECT, Incident
from tests.judges.outcomes.kubelets import Kubelets

_SERVER_OPTIONS = ("--watch-cache=false",)
"""With etcd 3.4, the cache does not learn that it is up to date, and watches fail."""
_THRIFTY_GO = {"GOMAXPROCS": "1", "GOGC": "300"}


def play(platform: Platform, kubelets: Kubelets, seed: str, number: int) -> Raw:
    """An incident that leaves the workload well is drawn again, before kschedx is asked."""
    for attempt in itertools.count():
        incident = Incident(f"{seed}/{number}/{attempt}")
        with Cluster(platform, kubelets, incident, f"{number}-{attempt}") as cluster:
            cluster.break_down()
            progress = cluster.progress()
            needs_pending = incident.is_moving or "preempt" in incident.question
            if cluster.pending_count() if needs_pending else progress["ready"] < progress["wanted"]:
                return {"seed": f"{seed}-{number}", "about": incident.about, **_repair(cluster)}
    raise AssertionError


def _repair(cluster: Cluster) -> Raw:
    platform, incident = cluster.platform, cluster.incident
    question = [*incident.question, f"{incident.kind.lower()}/{SUBJECT}", "-n", cluster.own.name]
    saved = platform.folder / "snapshot.json"
    kschedx("snapshot", str(saved))
    report, from_file = ask(*question), ask(*question, "-f", str(saved))
    fix = first_promise(report)
    try:
        with cluster.observed() as end:
            cluster.make(fix["steps"])
    except CannotMakeError as error:
        end = {"failure": str(error)}
    return {
        "question": question,
        "snapshot": json.loads(saved.read_text()),
        "actions": actions(fix),
        "end": end,
        "answer": report,
        "isSameFromSnapshot": _numbers(report) == _numbers(from_file),
        "timeline": timeline(cluster.kubelets.history),
    }


def _numbers(report: Raw) -> list[object]:
    fixes = numbered_fixes(report)
    return [(actions(fix), fix["outcome"] and figures(fix["outcome"])) for fix in fixes]


def _work(binaries: Path, seed: str, numbers, records, starting) -> None:
    os.environ |= {**_THRIFTY_GO, "PATH": os.pathsep.join((str(binaries), os.environ["PATH"]))}
    with contextlib.ExitStack() as stack:
        stack.callback(records.put, None)
        with starting:  # an API server gives up if a busy machine makes its start too slow
            platform = stack.enter_context(running_platform(binaries, _SERVER_OPTIONS))
        os.environ["KUBECONFIG"] = str(platform.plane.kubeconfig)
        os.environ["KUBECACHEDIR"] = str(platform.folder / "cache")
        kubelets = stack.enter_context(Kubelets(platform.plane.server))
        for name, value in CLASSES.items():
            item = {"metadata": {"name": name}, "value": value}
            platform.plane.api.create(PATHS["PriorityClass"], item)
        for number in iter(numbers.get, None):
            try:
                records.put(play(platform, kubelets, seed, number))
            except Exception:
                records.put({"seed": f"{seed}-{number}", "error": traceback.format_exc()})


def play_all(binaries: Path, seed: str, numbers: list[int], planes: int) -> Iterator[Raw]:
    """Each control plane has a process, and plays one incident at a time."""
    context = multiprocessing.get_context("spawn")
    waiting, records = context.Queue(), context.Queue()
    for number in (*numbers, *[None] * planes):
        waiting.put(number)
    arguments = binaries, seed, waiting, records, context.Lock()
    workers = [context.Process(target=_work, args=arguments) for _ in range(planes)]
    for worker in workers:
        worker.start()
    for _ in workers:
        yield from iter(records.get, None)
    for worker in workers:
        worker.join()
