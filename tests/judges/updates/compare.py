"""Random changes of all kinds, applied by kubectl to a real API server, and judged by `check`."""

from __future__ import annotations

import contextlib
import io
import json
import random
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

from kschedx.base.nested_values import value_at
from kschedx.cli.main import run
from kschedx.replay.apiserver.validation.update_rules import ANY
from tests.findings.sets import node
from tests.judges.live.control_plane import ControlPlane, Raw
from tests.judges.updates.fields import Field
from tests.judges.updates.server import ServedKind, minor_of, served

MODES: Final = ("--client-side", "--server-side")
_NEEDED: Final = {
    "containers": ("name", "image"),
    "imagePullSecrets": ("name",),
    "initContainers": ("name", "image"),
    "secrets": ("name",),
    "template": ("spec.containers",),
}
_FAST: Final = ("--validate=false", "--openapi-patch=false")
VIEWS: Final = ("base", "base and snapshot")
_FAVOURED: Final = (
    "Job",
    "PersistentVolume",
    "PersistentVolumeClaim",
    "Pod",
    "Service",
    "StatefulSet",
)
"""The kinds with many rules. They are drawn four times as often as the others."""


def _changed(kind: ServedKind, body: Raw, chance: random.Random) -> Raw:
    """Return the body with one field set, changed or removed, at any depth."""
    field = Field.root(kind)
    while field.children and (len(field.path) < 2 or chance.random() < 0.75):
        children = list(field.children.values())
        present = [child for child in children if child.get(body) is not None]
        field = chance.choice(present if present and chance.random() < 0.5 else children)
    variants = list(field.variants(field.get(body)))
    if not variants or (field.path[-1] == ANY and None in variants):
        return body
    return field.put(body, chance.choice(variants))


def _is_valid(body: Raw, kind: ServedKind) -> bool:
    return _is_whole(body) and kind.is_valid(body)


def _is_whole(value: Any, field: str = "") -> bool:
    """Return whether kubectl can merge a value, and `check` does not take it for a patch.

    The API server is more lenient, such as with the template of a StatefulSet in 1.30.
    """
    if isinstance(value, list):
        return all(_is_whole(item, field) for item in value)
    if not isinstance(value, dict):
        return True
    has_keys = all(value_at(value, key) for key in _NEEDED.get(field, ()))
    return has_keys and all(_is_whole(part, name) for name, part in value.items())


def _pairs(kinds: list[ServedKind], chance: random.Random) -> Iterator[tuple[ServedKind, Raw, Raw]]:
    """Yield an old and a new body that differ in up to three fields. Each is valid on its own."""
    weights = [4 if candidate.head["kind"] in _FAVOURED else 1 for candidate in kinds]
    while True:
        kind = chance.choices(kinds, weights)[0]
        bodies = [chance.choice(kind.seeds)]
        for steps in (chance.randrange(5), chance.choice([1, 1, 2, 3])):
            body = bodies[-1]
            for _ in range(steps):
                tries = (_changed(kind, body, chance) for _ in range(8))
                body = next(
                    (attempt for attempt in tries if attempt != body and _is_valid(attempt, kind)),
                    body,
                )
            bodies.append(body)
        if bodies[1] != bodies[2] and _is_valid(bodies[1], kind):
            yield kind, bodies[1], bodies[2]


def as_list(items: list[Raw]) -> str:
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": items})


def record(plane: ControlPlane, count: int, seed: str) -> Iterator[Raw]:
    """Yield, for each kind of apply, the manifests, a snapshot and the names that were accepted."""
    pairs = _pairs(list(served(plane.api)), random.Random(seed))
    options = [f"--kubeconfig={plane.kubeconfig}", f"--cache-dir={plane.kubeconfig.parent}/cache"]

    def apply(mode: str, items: list[Raw], *more: str) -> set[str]:
        side = f"--server-side={mode == '--server-side'}"
        command = ["kubectl", *options, "apply", side, "-f-", "-oname", *_FAST, *more]
        said = subprocess.run(
            command, input=as_list(items), capture_output=True, text=True, check=False
        )
        return {line.partition("/")[2] for line in said.stdout.split()}

    for start, mode in enumerate(MODES):
        base, new = [], []
        while missing := count // 2 - len(base):  # such as for a second default class
            cases = [(next(pairs), ServedKind.next_number()) for _ in range(missing)]
            created = apply(mode, [kind.manifest(old, n) for (kind, old, _), n in cases])
            for (kind, old, changed), number in cases:
                manifest = kind.manifest(old, number)
                if manifest["metadata"]["name"] in created:
                    kind.settle(manifest["metadata"]["name"], old)
                    base.append(manifest)
                    new.append(kind.manifest(changed, number))
        with tempfile.TemporaryDirectory() as folder:
            file = Path(folder, f"{start}.json")
            output_of("snapshot", str(file), options[0])
            snapshot = file.read_text()
        accepted = sorted(apply(mode, new, "--dry-run=server"))
        version = f"1.{minor_of(plane.api)}"
        facts = {"mode": mode, "version": version, "snapshot": snapshot}
        yield facts | {"base": base, "new": new, "accepted": accepted}


def output_of(*arguments: str) -> str:
    with contextlib.redirect_stdout(io.StringIO()) as out:
        assert run([*arguments, "-q"]) in (0, 1)
    return out.getvalue()


def verdicts(recorded: Raw, view: str, folder: Path) -> dict[str, str]:
    """Return for each object: accepted, refused, not checked, missed or false error."""
    new, base, cluster, nodes = (folder / f"{stem}.json" for stem in ("new", "base", "all", "node"))
    new.write_text(as_list(recorded["new"]))
    base.write_text(as_list(recorded["base"]))
    cluster.write_text(recorded["snapshot"])
    nodes.with_suffix(".yaml").write_text(node("a"))
    source = ["-f", str(cluster), "-f", str(nodes.with_suffix(".yaml"))]
    source = source if "snapshot" in view else ["--no-cluster"]
    options = ["--base", str(base), recorded["mode"], f"--k8s-version={recorded['version']}"]
    report = json.loads(output_of("check", str(new), *source, *options, "--allow-empty", "-ojson"))
    findings = report["findings"]
    errors = {
        finding["object"]["name"] for finding in findings if finding["rule"] == "immutable-field"
    }
    doubts = {
        finding["object"]["name"]
        for finding in findings
        if "server may refuse" in finding["message"]
    }
    told = {}
    for name in (item["metadata"]["name"] for item in recorded["new"]):
        if name in recorded["accepted"]:
            told[name] = "false error" if name in errors else "accepted"
        else:
            told[name] = (
                "refused" if name in errors else "not checked" if name in doubts else "missed"
            )
    return told
