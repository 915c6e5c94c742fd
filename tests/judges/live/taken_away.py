"""Compares what kschedx says that a change alters and takes away with a real control plane.

    python -m tests.judges.live.taken_away BINARIES CHARTS [RELEASE...]

Each folder in CHARTS is a release, with the charts `old` and `new`, and perhaps a values.yaml. All
are installed and upgraded, and the list of changes must have just the objects that really change.
Then each object of the named releases is deleted in turn, and each ConfigMap, Secret and role is
emptied. Whatever stays OK is printed with the fields in which a plain search finds its name.
"""

import contextlib
import io
import json
import os
import re
import subprocess
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path

import yaml

from kschedx.base.nested_values import leaves_in
from kschedx.cli.main import run
from tests.live.recording import RecordedCluster, recorded

PLANTED = "hunter2"
"""The start of each value that the values files give to a Secret or a variable."""
FOLLOWERS = {"ControllerRevision", "EndpointSlice", "Endpoints", "Event", "Lease", "ReplicaSet"}
EMPTIED = {"ConfigMap": "data", "Secret": "data", "Role": "rules", "ClusterRole": "rules"}
VOLATILE = ("deployment.kubernetes.io/revision", "deprecated.daemonset.template.generation")


def shell(*words):
    return subprocess.run(words, check=True, capture_output=True, text=True).stdout


def ask(*arguments):
    """Return the standard output of kschedx."""
    output = io.TextIOWrapper(io.BytesIO(), write_through=True)
    with contextlib.redirect_stdout(output), contextlib.redirect_stderr(io.StringIO()):
        run(["try", "--no-fixes", "--quiet", *arguments])
    output.seek(0)
    return output.read()


def name_of(item):
    return item["kind"], item["metadata"].get("namespace", ""), item["metadata"]["name"]


def all_objects():
    kinds = ",".join(shell("kubectl", "api-resources", "--verbs=list", "-o", "name").split())
    items = json.loads(shell("kubectl", "get", kinds, "-A", "-o", "json"))["items"]
    return {name_of(item): item for item in items if item["kind"] not in FOLLOWERS}


def content_of(item):
    metadata = item["metadata"]
    annotations = {k: v for k, v in metadata.get("annotations", {}).items() if k not in VOLATILE}
    fields = {key: value for key, value in item.items() if key not in ("metadata", "status")}
    return fields, metadata.get("labels"), annotations


def of_release(objects, release):
    def owner(item):
        return item["metadata"].get("annotations", {}).get("meta.helm.sh/release-name")

    return {name: item for name, item in objects.items() if owner(item) == release}


def helm(verb, folder, chart):
    values = ["-f", str(folder / "values.yaml")] if (folder / "values.yaml").exists() else []
    return ["helm", verb, folder.name, str(folder / chart), "-n", folder.name, *values]


def judge_upgrade(folder):
    """Upgrade a release, and return whether the list was exact and showed no planted value."""
    command = helm("upgrade", folder, "new")
    before = of_release(all_objects(), folder.name)
    answer = ask("-o", "json", *command)
    shell(*command)
    after = of_release(all_objects(), folder.name)
    real = {
        name: "created" if name not in before else "updated" if name in after else "deleted"
        for name in before | after
        if name not in before.keys() & after or content_of(before[name]) != content_of(after[name])
    }
    assessment = json.loads(answer)["assessment"]
    listed = {tuple(each["object"].values()): each["action"] for each in assessment["changes"]}
    print(f"{folder.name}: {assessment['verdict']}, {len(real)} of {len(after)} objects change")
    wrong = sorted(real.items() ^ listed.items())
    for name, action in wrong:
        print("  only", "real:" if real.get(name) == action else "listed:", action, *name)
    return not wrong and PLANTED not in answer


def fields_with(name, objects):
    """Yield the fields of other objects that have a name, alone or at the end of a text."""
    pattern = re.compile(rf"(^|[=/]){re.escape(name[2])}(:\d+)?$")
    for other, item in objects.items():
        is_near = name[1] in ("", other[1]) or not other[1]
        if other == name or not is_near or item["metadata"].get("ownerReferences"):
            continue
        for path, value in leaves_in(content_of(item)[0]):
            words = [step for step in path if not step.startswith("[")]
            is_label = {"labels", "matchLabels", "selector"} & set(words)
            if not is_label and isinstance(value, str) and pattern.search(value):
                yield f"{other[0]} {'.'.join(words[-2:])}"


def trials_for(name, item, scratch):
    kind, namespace, plain = name
    target = [f"{kind}.{item['apiVersion'].rpartition('/')[0]}".rstrip("."), plain]
    yield "delete", ["kubectl", "delete", *target, "-n", namespace or "default"]
    if item.get(EMPTIED.get(kind)):
        emptied = {key: value for key, value in item.items() if key != EMPTIED[kind]}
        scratch.write_text(yaml.safe_dump(emptied))
        yield "empty", ["kubectl", "replace", "-f", str(scratch)]


def judge_losses(releases, scratch):
    objects = all_objects()
    verdicts = Counter()
    for release in releases:
        for name, item in sorted(of_release(objects, release).items()):
            for action, command in trials_for(name, item, scratch):
                verdict = json.loads(ask("-o", "json", *command))["assessment"]["verdict"]
                verdicts[verdict] += 1
                if verdict == "ok":
                    print(
                        "OK:", action, *name, "|", ", ".join(sorted({*fields_with(name, objects)}))
                    )
    print(dict(verdicts))


def main(binaries, charts, *releases):
    folders = sorted(Path(charts).resolve().iterdir())
    with (
        tempfile.TemporaryDirectory() as folder,
        recorded(
            RecordedCluster, Path(binaries), Path(folder), f"{binaries}/kubectl", ()
        ) as cluster,
    ):
        os.environ |= {"KUBECONFIG": str(cluster.plane.kubeconfig), "HOME": folder}
        cluster.run("kubectl label node --all kubernetes.io/os=linux")
        for each in folders:
            shell(*helm("install", each, "old"), "--create-namespace")
        time.sleep(5)  # the stand-in kubelets start the pods
        exact = [judge_upgrade(each) for each in folders]
        print(f"{sum(exact)} of {len(exact)} lists are exact")
        judge_losses(releases, Path(folder) / "emptied.yaml")
    return 0 if all(exact) else 1


if __name__ == "__main__":
    raise SystemExit(main(*sys.argv[1:]))
