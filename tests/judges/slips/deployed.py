"""Slips in manifests that are deployed, which kubectl applies as dry runs.

A slip is `refused` if the dry run fails, and `pod-refused` if the server takes a Deployment but not
its pod. An accepted slip can still do harm, so any verdict but a refusal is right for it.
"""

import gzip
import json
import random
import shlex
import tempfile
from collections import Counter
from pathlib import Path

import yaml

from tests.judges.safety.cluster import Cluster
from tests.judges.safety.plane import Plane, url
from tests.judges.safety.record import CLUSTER, KINDS, RECORDED, bash, read, settle
from tests.judges.slips.cases import slips_of
from tests.questions import ask, shared_reading

APP = Path(__file__).with_name("app.yaml")
NAMESPACE = "app"
_ERRORS = {2: "refused", 3: "refused"}
"""The verdict for an exit code without a report, as for a manifest without a name."""


def _drawn(manifests, count, seed):
    objects = filter(None, yaml.load_all(manifests.read_text(), yaml.SafeLoader))
    slips = [
        (f"{item['kind']} {item['metadata']['name']} {text}", slip)
        for item in objects
        if item["kind"] != "Namespace"
        for text, slip in slips_of(item, {})
        if not text.startswith("metadata.namespace")
    ]
    return dict(random.Random(seed).sample(slips, count))


def _truth(plane, item):
    (plane.folder / "slip.json").write_text(json.dumps(item))
    done, _ = bash(plane, f"kubectl apply -n {NAMESPACE} --dry-run=server -o json -f slip.json")
    if done.returncode:
        return "refused", done.stderr
    if item["kind"] == "Deployment":
        template = json.loads(done.stdout)["spec"]["template"]
        pod = {"metadata": {**template["metadata"], "name": "dry-run"}, "spec": template["spec"]}
        status, answer = plane.call("POST", f"{url('Pod', NAMESPACE)}?dryRun=All", pod)
        if status >= 400:
            return "pod-refused", json.loads(answer)["message"]
    return "accepted", ""


def record(binaries, count, seed, out, manifests=APP):
    """Write the cluster with the deployed manifests, and the verdict of each slip, to a folder."""
    out.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as folder, Plane(binaries, Path(folder)) as plane:
        Cluster("1").build(plane)
        plane.restore(plane.save())  # starts the scheduler
        apply = f"kubectl apply -n {NAMESPACE} -f {shlex.quote(str(manifests.resolve()))}"
        bash(plane, f"kubectl create namespace {NAMESPACE}; {apply}")[0].check_returncode()
        settle(plane, 3)
        dump, _ = bash(plane, f"kubectl get {KINDS},cronjobs,hpa,ingresses -A -o json")
        (out / CLUSTER).write_bytes(gzip.compress(dump.stdout.encode()))
        recorded = {}
        for name, item in _drawn(manifests, count, seed).items():
            truth, message = _truth(plane, item)
            recorded[name] = {"object": item, "truth": truth, "message": message.strip()[-200:]}
        (out / RECORDED).write_bytes(gzip.compress(json.dumps(recorded).encode()))


def _verdict(*words):
    with shared_reading():
        code, out, _ = ask(words[0], "-o", "json", "--complete", *words[1:])
    report = json.loads(out or "{}")
    return report["assessment"]["verdict"] if "assessment" in report else _ERRORS[code]


def verdicts(folder):
    """Yield the name and the truth of each slip, and the verdicts of `try` and of `check`."""
    options = "-f", str(folder / CLUSTER), "-n", NAMESPACE
    with tempfile.TemporaryDirectory() as work:
        file = Path(work, "slip.json")
        for name, case in read(folder).items():
            file.write_text(json.dumps(case["object"]))
            tried = _verdict("try", *options, "--no-fixes", "kubectl", "apply", "-f", str(file))
            checked = _verdict("check", *options, "--allow-empty", str(file))
            yield name, case["truth"], tried, checked


def faults(folder):
    """Return the names of the slips by their fault, and the number of refused slips."""
    found, truths = {"false OK": [], "false refusal": [], "check differs": []}, Counter()
    for name, truth, tried, checked in verdicts(folder):
        truths[truth] += 1
        if truth != "accepted" and tried == "ok":
            found["false OK"].append(name)
        if truth == "accepted" and "refused" in (tried, checked):
            found["false refusal"].append(name)
        if (tried == "refused") != (checked == "refused"):
            found["check differs"].append(name)
    return found, truths.total() - truths["accepted"]
