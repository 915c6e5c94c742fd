"""Compares the objects that kschedx renders with those of flux and of helm."""

from __future__ import annotations

import json
import random
import re
import shutil
import subprocess
import tempfile
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from kschedx.input.files.manifests import manifest_documents
from kschedx.input.repository.builds import Name
from kschedx.input.repository.rendering import Rendering
from kschedx.input.repository.repository import Repository, RepositoryOptions
from kschedx.model.api.release import Release
from tests.judges.repositories.programs import (
    KUBERNETES,
    helm_template,
    in_copy_of,
    mappings_in,
    root_of,
    run,
)

Fields = dict[tuple[Any, ...], Any]
"""Each scalar by the type, namespace and name or position of its object, and its path."""
_RELEASE_MARK = ("metadata", "annotations", "meta.helm.sh/release-name")
_VARIABLE = re.compile(r"\$\{\w+(?::?[=-]((?:\$\{\w+\}|[^}])*)|[^}]*)\}")
"""A variable, and its default, which may name other variables."""


def compare(folders: Sequence[Path], sample: int, seed: str) -> bool:
    """Print the differences for charts and for folders of Flux. Return whether there is none."""
    counts = Counter[str]()
    for folder in folders:
        root = root_of(folder)
        with in_copy_of(root):
            path = folder.resolve().relative_to(root)
            for rendering in _renderings(path):
                if (path / "Chart.yaml").exists():
                    _compare_chart(rendering, path, counts)
                else:
                    _compare_flux(rendering, sample, random.Random(seed), counts)
    print(", ".join(f"{count} {what}" for what, count in sorted(counts.items())))
    return counts["equal"] > 0 and not counts["different"]


def _renderings(path: Path) -> list[Rendering]:
    found = list(manifest_documents([str(path)], 1 << 30, lambda *_: None))
    repository = Repository([str(path)], found, RepositoryOptions())
    _, minor, patch = map(int, KUBERNETES.split("."))
    renderer = repository.renderer(Release(minor=minor, patch=patch), "default")
    return [
        repository.start_rendering(renderer, root, repository.tree) for root in repository.roots
    ]


def _fields(objects: Iterable[dict[str, Any]], *, by_position: bool = False) -> Fields:
    """A chart's objects go by their position, since a name may be random."""

    def scalars(value: Any, path: tuple[Any, ...]) -> Iterator[tuple[tuple[Any, ...], Any]]:
        if isinstance(value, dict | list):
            for step, part in value.items() if isinstance(value, dict) else enumerate(value):
                yield from scalars(part, (*path, str(step)))
        elif value is not None and path[3:] != ("metadata", "namespace"):
            yield path, value

    fields: Fields = {}
    for position, each in enumerate(objects):
        about = each["metadata"]
        namespace = about.get("namespace") or ("default" if by_position else "")
        # Two API groups can have a kind of the same name.
        kind = f"{each['apiVersion']} {each['kind']}"
        name = kind, namespace, position if by_position else about["name"]
        fields.update(scalars(each, name))
    return fields


def _report(title: object, ours: Fields, theirs: Fields, counts: Counter[str]) -> None:
    paths = [path for path in {**ours, **theirs} if ours.get(path) != theirs.get(path)]
    objects = len({path[:3] for path in theirs})
    counts.update({"different" if paths else "equal": 1, "objects": objects})
    print(f"{title}: {objects} objects, {len(paths)} fields differ", flush=True)
    for path in paths[:5]:
        print(f"  {path}: kschedx {ours.get(path)!r:.200}, judge {theirs.get(path)!r:.200}")


def _compare_chart(rendering: Rendering, chart: Path, counts: Counter[str]) -> None:
    rendering.run_all()
    (output,) = rendering.outputs.values()
    try:
        theirs, again = (_fields(helm_template(chart), by_position=True) for _ in range(2))
    except subprocess.CalledProcessError as error:
        print(f"{chart}: helm says {error.stderr.decode():.200}; kschedx says {output.error}")
        counts["refused by helm"] += 1
        return
    ours = _fields((item.value for item in output.items), by_position=True)
    by_chance = {path for path in {**theirs, **again} if theirs.get(path) != again.get(path)}
    ours, theirs = (
        {path: v for path, v in each.items() if path not in by_chance and path[3:] != _RELEASE_MARK}
        for each in (ours, theirs)
    )
    _report(chart, ours, theirs, counts)


def _compare_flux(
    rendering: Rendering, sample: int, chance: random.Random, counts: Counter[str]
) -> None:
    names = sorted(name for name in rendering.declarations if name.kind == "Kustomization")
    for name in chance.sample(names, min(sample, len(names))):
        build = rendering.builds[name]
        rendering.run([] if name in rendering.outputs else [build])
        output = rendering.outputs[name]
        if output.error or build.omitted_parts:  # flux would fetch what is remote
            print(f"{name}: not compared, because {output.error or build.omitted_parts[0].why}")
            counts["not compared"] += 1
            continue
        ours = [item.value for item in output.items]
        # flux masks the values of an encrypted Secret.
        hidden = {(each["kind"], each["metadata"]["name"]) for each in ours if "sops" in each}
        mine, theirs = (
            _fields(each for each in side if (each["kind"], each["metadata"]["name"]) not in hidden)
            for side in (ours, _flux_build(rendering, name))
        )
        known = rendering.declarations[name].item.value["spec"].get("postBuild") or {}
        emptied = _as_in_dry_run(mine, theirs, known.get("substitute") or {})
        pairs = zip(mine.values(), emptied.values(), strict=True)
        counts["fields with unknown variables"] += sum(old != new for old, new in pairs)
        _report(name, emptied, theirs, counts)


def _as_in_dry_run(ours: Fields, theirs: Fields, known: Mapping[str, str]) -> Fields:
    """Return the fields as the dry run gives them, which takes each unknown variable as unset."""

    def default_of(variable: re.Match[str]) -> str:
        return re.sub(r"\$\{(\w+)\}", lambda inner: known.get(inner[1], ""), variable[1] or "")

    fields: Fields = {}
    for (kind, namespace, name, *steps), value in ours.items():
        path = kind, namespace, _VARIABLE.sub(default_of, name), *steps
        fields[path] = value
        if isinstance(value, str) and value != theirs.get(path):
            text = _VARIABLE.sub(default_of, value)
            # Flux substitutes before it parses, so a whole value can become a number or null.
            is_parsed = text != theirs.get(path) and _VARIABLE.fullmatch(value)
            fields[path] = mappings_in(f"value: {text}")[0]["value"] if is_parsed else text
    return fields


def _flux_build(rendering: Rendering, name: Name) -> list[dict[str, Any]]:
    declaration = json.loads(json.dumps(rendering.declarations[name].item.value))
    spec = declaration["spec"]
    objects = [item.value for output in rendering.outputs.values() for item in output.items]
    if sources := (spec.get("postBuild") or {}).get("substituteFrom"):
        # The dry run reads no ConfigMap, and replaces nothing unless a variable is set.
        variables = {"UNUSED": "1"}
        for source in (each["name"] for each in sources if each["kind"] == "ConfigMap"):
            for each in objects:
                if (each["kind"], each["metadata"]["name"]) == ("ConfigMap", source):
                    variables |= each["data"]
        spec["postBuild"]["substitute"] = variables | spec["postBuild"].get("substitute", {})
    with tempfile.TemporaryDirectory() as folder:
        root, file = Path.cwd(), Path(folder, "kustomization.json")
        if spec["sourceRef"]["kind"] == "ExternalArtifact":
            _copy_artifact(objects, spec["sourceRef"]["name"], root := Path(folder, "artifact"))
        file.write_text(json.dumps(declaration))
        path = root / spec.get("path", "").lstrip("/")
        options = f"--path={path}", f"--kustomization-file={file}", f"--namespace={name.namespace}"
        return mappings_in(run("flux", "build", "kustomization", name.name, *options, "--dry-run"))


def _copy_artifact(objects: Sequence[dict[str, Any]], name: str, target: Path) -> None:
    """Follow the rules of an ArtifactGenerator that copy whole folders."""
    generators = (each["spec"] for each in objects if each["kind"] == "ArtifactGenerator")
    artifact = next(a for spec in generators for a in spec["artifacts"] if a["name"] == name)
    for rule in artifact["copy"]:
        source, to = (rule[key].partition("/")[2] for key in ("from", "to"))
        shutil.copytree(source.removesuffix("**"), target / to, dirs_exist_ok=True)
