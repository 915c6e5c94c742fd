"""Questions about other people's clusters, repositories and charts, which lie in one folder."""

import subprocess
from collections.abc import Iterator
from itertools import chain, zip_longest
from pathlib import Path

from kschedx.input.files.load import read_files
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.workloads.ownership import template_owner, top_controller_of
from kschedx.model.snapshot.snapshot import Snapshot
from tests.differences.questions import Question

MAX_WORKLOADS = 6
MAX_PENDING_PODS = 5
MAX_COMMITS = 5
MANIFESTS = ("*.yaml", "*.yml", "*.tpl", ":!.*")
"""The paths whose commits are checked, as git takes them. Hidden ones belong to CI and linters."""
LISTS = {
    "why": ("why",),
    "rollouts": ("simulate-upgrade", "--all"),
    "drains": ("simulate-drain", "--each", "--ignore-daemonsets", "--delete-emptydir-data"),
    "failures": ("simulate-failure",),
}
KINDS_OF_KUBECTL = ("Deployment", "StatefulSet", "DaemonSet")
"""The kinds that `kubectl rollout restart` takes."""
KINDS_WITHOUT_ROLLOUT = ("Job", "CronJob", "Node", "ReplicaSet")


def questions_about(inputs: Path, scratch: Path) -> Iterator[tuple[str, Question]]:
    """Yield the named questions about each entry of a folder. Commits are put into `scratch`.

    Raises KschedxError for an entry that is no git repository, upgrade of a chart or dump.
    """
    for entry in sorted(inputs.resolve().glob("[!.]*")):
        if (entry / ".git").exists():
            asked = _about_repository(entry, scratch)
        elif (entry / "new" / "Chart.yaml").exists():
            asked = _about_chart_upgrade(entry)
        else:
            asked = _about_dump(entry)
        for name, question in asked:
            yield f"inputs/{entry.name}/{name}", question


def git(folder: Path, *arguments: str) -> bytes:
    return subprocess.run(["git", *arguments], cwd=folder, capture_output=True, check=True).stdout


def _about_dump(dump: Path) -> Iterator[tuple[str, Question]]:
    def question(command: str, *arguments: str) -> Question:
        return Question.of(command, "-f", str(dump), *arguments)

    snapshot = read_files([str(dump)])
    for name, arguments in LISTS.items():
        yield name, question(*arguments)
    pending = sorted(key for key, pod in snapshot.all(Pod).items() if pod.pending)
    for key in pending[:MAX_PENDING_PODS]:
        yield f"why/{key}", question("why", key)
    for kind, name, pod in _some_workloads(snapshot):
        target = f"{kind.lower()}/{name}", "-n", pod.metadata.namespace
        container = pod.spec.containers[0]
        image = f"{container.name}={with_new_tag(container.image)}"
        if kind in KINDS_OF_KUBECTL:
            restart = question("try", "kubectl", "rollout", "restart", *target)
            new_tag = question("try", "kubectl", "set", "image", *target, image)
        else:
            restart = question("simulate-upgrade", *target)
            new_tag = question("simulate-upgrade", *target, "--image", image)
        yield f"restart/{kind}/{pod.metadata.namespace}/{name}", restart
        yield f"new-tag/{kind}/{pod.metadata.namespace}/{name}", new_tag


def _about_chart_upgrade(folder: Path) -> Iterator[tuple[str, Question]]:
    """Ask about the upgrade from the chart `old` to `new`, also in a cluster that runs `old`."""
    values = ("--values", "values.yaml") if (folder / "values.yaml").exists() else ()
    check = Question.of("check", "new", "--base", "old", "--no-cluster", "-n", "app", *values)
    yield "check", check._replace(folder=str(folder))
    if (folder / "before.json").exists():
        upgrade = "helm", "upgrade", "demo", "./new", "-n", "app", "--reset-values", *values
        if (folder / "new.yaml").exists():
            upgrade = "kubectl", "apply", "-n", "app", "-f", "new.yaml"
        yield "try", Question.of("try", "-f", "before.json", *upgrade)._replace(folder=str(folder))


def _some_workloads(snapshot: Snapshot) -> list[tuple[str, str, Pod]]:
    """Return the kind, the name and a pod of some workloads. The kinds take turns."""
    by_kind: dict[str, dict[tuple[str, str], tuple[str, str, Pod]]] = {}
    for _, pod in sorted(snapshot.all(Pod).items()):
        owner = template_owner(pod, snapshot) or top_controller_of(pod, snapshot)
        if owner and owner.kind not in KINDS_WITHOUT_ROLLOUT and pod.spec.containers:
            workloads = by_kind.setdefault(owner.kind, {})
            workloads[pod.metadata.namespace, owner.name] = owner.kind, owner.name, pod
    in_turns = chain.from_iterable(zip_longest(*(each.values() for each in by_kind.values())))
    return list(filter(None, in_turns))[:MAX_WORKLOADS]


def with_new_tag(image: str) -> str:
    registry, slash, name = image.partition("@")[0].rpartition("/")
    return f"{registry}{slash}{name.partition(':')[0] or 'app'}:next"


def _about_repository(repository: Path, scratch: Path) -> Iterator[tuple[str, Question]]:
    options = "--first-parent", "--min-parents=1", f"--max-count={MAX_COMMITS}"
    for commit in git(repository, "rev-list", *options, "HEAD", "--", *MANIFESTS).decode().split():
        folder = scratch / repository.name / commit
        _check_out(repository, commit, folder)
        question = Question.of("check", ".", "--no-cluster", "--base-ref", f"{commit}^")
        yield commit[:9], question._replace(folder=str(folder))


def _check_out(repository: Path, commit: str, folder: Path) -> None:
    """Clone a commit with the same remotes, by which `check` knows a source as this repository."""
    git(repository, "clone", "--shared", "--no-checkout", ".", str(folder))
    git(folder, "checkout", "--detach", commit)
    git(folder, "remote", "remove", "origin")
    for remote in git(repository, "remote").decode().split():
        address = git(repository, "remote", "get-url", remote).decode().strip()
        git(folder, "remote", "add", remote, address)
