"""Compares the answer from `kubectl describe` of a whole namespace with the one from JSON."""

from __future__ import annotations

import json
import re
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

from tests.judges.describe.compare import MORE_GENERAL, NOT_READ, SAME, Raw, answer, verdict

_INSIDE: Final = "deploy,rs,sts,ds,jobs,cronjobs,pods,pvc,pdb"
_OUTSIDE: Final = "nodes,pv,sc"
_ONLY_AS_JSON: Final = "ns,quota,limits,events,sa,pc,runtimeclass,controllerrevisions"
_TOLD: Final = {
    "claim-missing": r"PersistentVolumeClaim \S+ does not exist",
    "class-missing": r"needs StorageClass \S+, which was not found",
    "no-default-class": r"has no StorageClass",
    "no-matching-volume": r"no volume is available for its claim|is bound to no volume",
}
"""The diagnoses of pods that the text must tell in these words, if it cannot replay them."""


def record_namespace(kubectl: str | Path, kubeconfig: Path, namespace: str) -> Raw:
    """Return what kubectl describes of a namespace and around it, and the cluster as JSON."""

    def run(command: str) -> str:
        access = f"--kubeconfig={kubeconfig}", f"--cache-dir={kubeconfig.parent}/cache"
        words = [str(kubectl), *command.split(), "-n", namespace, *access]
        return subprocess.run(words, capture_output=True, text=True, check=True).stdout

    commands = {
        "namespace": f"describe namespace {namespace}",
        "inside": f"describe {_INSIDE}",
        "outside": f"describe {_OUTSIDE}",
        "cluster": f"get {_INSIDE},{_OUTSIDE},{_ONLY_AS_JSON} -A -o json",
    }
    with ThreadPoolExecutor() as pool:
        return dict(zip(commands, pool.map(run, commands.values()), strict=True), id=namespace)


def namespace_faults(record: Raw) -> Iterator[str]:
    """Yield each way in which the text gets another cause than the JSON, asked without a name."""

    text = f"{record['namespace']}\n\n{record['inside']}"
    for content in (text, f"{text}\n\n{record['outside']}"):
        args = ["why", "-n", record["id"]]
        said = answer(args, content)
        named = said.report.get("workload")
        if named:  # a text with one workload is answered as if that had been named
            args.insert(1, f"{named['kind'].lower()}/{named['name']}")
        whole = answer([*args, "--complete"], record["cluster"])
        if not said.report.get("asked"):  # or its only Pending pod
            whole = whole._replace(
                codes={k: code for k, code in whole.codes.items() if " " not in k}
            )
        result, codes = verdict(whole, said)
        is_refusal = any(" " in key for key in whole.codes) and not whole.report["explanations"]
        codes_of_pods = whole.codes.values() if content != text else ()  # it has the volumes
        needed = [_TOLD[code] for code in codes_of_pods if code in _TOLD]
        told = json.dumps(
            [explanation["diagnosis"] for explanation in said.report.get("explanations", ())]
        )
        is_vague = is_refusal or not all(re.search(pattern, told) for pattern in needed)
        if result not in (SAME, MORE_GENERAL) and (result != NOT_READ or is_vague):
            yield f"{result}: {codes}"
        elif whole.report["finding"] and not said.report["finding"]:
            yield f"no finding: {said.report['message']}"
