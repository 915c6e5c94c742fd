"""The real Cluster Autoscaler's verdicts on a case: asked now, or recorded earlier."""

import json
import os
import subprocess
from pathlib import Path

from tests.judges.cluster_autoscaler.generate import NOW


class Oracle:
    """The program that build.sh makes. It reads a case on each line, and writes a verdict."""

    def __init__(self, path):
        self.process = subprocess.Popen(
            [Path(path).resolve()],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            env={**os.environ, "GOGC": "800", "GOMAXPROCS": "1"},  # much less processor time
        )

    def __call__(self, case):
        self.process.stdin.write(json.dumps(case) + "\n")
        self.process.stdin.flush()
        verdict = json.loads(self.process.stdout.readline())
        if verdict.get("error") or any(end.get("endless") for end in verdict["outcomes"]):
            why = verdict.get("error", "it does not stop adding nodes")
            raise RuntimeError(f"{case['id']}: the oracle failed: {why}")
        return verdict


class Verdicts:
    """The verdicts on one case, by the settings of its groups."""

    def __init__(self, case, known=(), oracle=None):
        self.case = case
        self.known = dict(known)
        self.used = {}
        self._oracle = oracle

    def of(self, groups, newest=()):
        """Return the verdict with these node groups. The pods in `newest` are created last."""
        key = " ".join(f"{g['pool']}/{g['zone']}{g.get('size', '')}={g['max']}" for g in groups)
        key += f" newest={newest[0]}" if newest else ""
        if key not in self.known:
            assert self._oracle, f"{self.case['id']}: no verdict on {key} is recorded"
            objects = [_created_last(item, newest) for item in self.case["objects"]]
            verdict = self._oracle({**self.case, "groups": groups, "objects": objects})
            self.known[key] = {"outcomes": list(map(_reduced, verdict["outcomes"]))}
            if groups == self.case["groups"]:
                self.known[key] |= {
                    "status": verdict["status"],
                    "fitsNow": verdict.get("fitsNow", {}),
                }
        self.used[key] = self.known[key]
        return self.known[key]


def _created_last(item, keys):
    metadata = item["metadata"]
    if item["kind"] != "Pod" or f"{metadata['namespace']}/{metadata['name']}" not in keys:
        return item
    return {**item, "metadata": {**metadata, "creationTimestamp": NOW}}


def _reduced(end):
    pods = end["pods"].items()
    return {
        key: {"triggered": pod["triggered"], "placed": pod.get("placed", "")} for key, pod in pods
    }
