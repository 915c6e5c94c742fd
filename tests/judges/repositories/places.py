"""The files in which a person would set a field of a workload, in a chart or a tree."""

from __future__ import annotations

import random
import textwrap
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from tests.input.repository.trees import application, as_yaml, flux_kustomization, helm_release
from tests.judges.repositories.programs import (
    dependencies,
    first_in,
    git,
    helm_template,
    mappings_in,
    run,
)

Keys = tuple[str | int, ...]
Settings = Mapping[Keys, Any]
"""Values by their keys, of which the first is a name in `_IN_MANIFEST`."""
_POD = ("spec", "template", "spec")
_IN_MANIFEST: dict[str | int, Keys] = {
    "nodeSelector": (*_POD, "nodeSelector"),
    "resources": (*_POD, "containers", 0, "resources"),
    "strategy": ("spec", "strategy"),
    "tolerations": (*_POD, "tolerations"),
}
_STRATEGIES = ("strategy", "deploymentStrategy", "updateStrategy")


@dataclass(frozen=True)
class Place:
    """A file for the settings, and how to check and to render the repository."""

    arguments: tuple[str, ...]
    file: Path
    text: Callable[[Settings], str]
    render: Callable[[Settings], list[dict[str, Any]]]
    """Gives the objects once the file is written, without kschedx."""
    others: Mapping[Path, str] = field(default_factory=dict)


def _nested(settings: Settings, start: Any = None) -> Any:
    whole = start or {}
    for keys, value in settings.items():
        here = whole
        for key in keys[:-1]:
            here = here[key] if isinstance(key, int) else here.setdefault(key, {})
        here[keys[-1]] = value
    return whole


def _put(text: str, number: int, keys: Keys, value: Any) -> str:
    """Set a value in a document of a text, by replacing or adding whole lines."""
    node, lines = list(yaml.compose_all(text, yaml.CSafeLoader))[number], text.splitlines(True)
    for depth, key in enumerate(keys):
        if isinstance(key, int):
            node = node.value[key]
            continue
        entry = next((pair for pair in node.value if pair[0].value == key), None)
        if entry and keys[depth + 1 :] and entry[1].id != "scalar" and not entry[1].flow_style:
            node = entry[1]
            continue
        name, last = entry or node.value[-1]
        while last.id != "scalar" and not last.flow_style:
            last = last.value[-1][1] if last.id == "mapping" else last.value[-1]
        end = last.end_mark.line + bool(last.end_mark.column)
        block = textwrap.indent(
            as_yaml(_nested({keys[depth:]: value})), " " * name.start_mark.column
        )
        first = name.start_mark.line if entry else end
        if entry:  # the dash of a list stays
            block = lines[first][: name.start_mark.column] + block.lstrip()
        above = "".join(lines[:first])
        return above + ("" if above[-1:] in "\n" else "\n") + block + "".join(lines[end:])
    raise ValueError(keys)


def _edited(text: str, number: int, settings: Settings) -> str:
    for keys, value in settings.items():
        text = _put(text, number, keys, value)
    return text


def _in_manifest(settings: Settings) -> Settings:
    return {(*_IN_MANIFEST[keys[0]], *keys[1:]): value for keys, value in settings.items()}


def _deployments(file: Path) -> list[int]:
    text = file.read_text(errors="replace")
    documents = yaml.safe_load_all(text) if "\nkind: Deployment" in f"\n{text}" else ()
    return [n for n, each in enumerate(documents) if each and each.get("kind") == "Deployment"]


def _resources(folder: Path) -> Iterator[Path]:
    own = first_in(folder / "kustomization.yaml")
    for path in (folder / each for each in (*own.get("resources", ()), *own.get("bases", ()))):
        yield from _resources(path) if path.is_dir() else [path.resolve().relative_to(Path.cwd())]


def _built(folder: Path) -> list[dict[str, Any]]:
    return mappings_in(run("kustomize", "build", folder))


def _manifest(
    folder: Path, files: list[Path], chance: random.Random
) -> tuple[tuple[str], Path, Callable[[Settings], str]]:
    file, number = chance.choice([(each, n) for each in files for n in _deployments(each)])
    text = file.read_text()
    return (str(folder),), file, lambda settings: _edited(text, number, _in_manifest(settings))


def plain_manifest(folder: Path, chance: random.Random) -> Place:
    arguments, file, text = _manifest(folder, sorted(folder.rglob("*.yaml")), chance)
    return Place(arguments, file, text, lambda _: mappings_in(file.read_text()))


def base(folder: Path, chance: random.Random) -> Place:
    return Place(*_manifest(folder, list(_resources(folder)), chance), lambda _: _built(folder))


def overlay(folder: Path, chance: random.Random) -> Place:
    """A merge patch, in a file of its own or within the kustomization."""
    objects = (each for file in _resources(folder) for each in mappings_in(file.read_text()))
    target = chance.choice([each for each in objects if each["kind"] == "Deployment"])
    own = folder / "kustomization.yaml"
    text, patches = own.read_text(), first_in(own).get("patches", [])
    names = {key: value for key, value in target["metadata"].items() if key.startswith("name")}

    def patch(settings: Settings) -> str:
        start = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": names}
        if any(keys[0] == "resources" for keys in settings):
            container = target["spec"]["template"]["spec"]["containers"][0]["name"]
            start |= _nested({(*_POD, "containers"): [{"name": container}]})
        return as_yaml(_nested(_in_manifest(settings), start))

    def with_patch(entry: dict[str, str]) -> str:
        return _put(text, 0, ("patches",), [*patches, entry])

    def inline(settings: Settings) -> str:
        return _as_block(with_patch({"patch": "BLOCK"}), patch(settings))

    if chance.random() < 0.5:
        return Place((str(folder),), own, inline, lambda _: _built(folder))
    others = {own: with_patch({"path": "tuning.yaml"})}
    return Place((str(folder),), folder / "tuning.yaml", patch, lambda _: _built(folder), others)


def _as_block(text: str, content: str) -> str:
    """Replace the value BLOCK by a literal block."""
    line = next(line for line in text.splitlines() if line.endswith(": BLOCK"))
    indent = " " * (len(line) - len(line.lstrip(" -")) + 2)
    return text.replace("BLOCK\n", "|\n" + textwrap.indent(content, indent))


def _components(values: Any, keys: Keys = ()) -> Iterator[tuple[Keys, dict[str, Any]]]:
    if isinstance(values, dict):
        if "nodeSelector" in values:
            yield keys, values
        for key, value in values.items():
            yield from _components(value, (*keys, key))


def _in_chart(chart: Path, chance: random.Random) -> Callable[[Settings], Settings]:
    """Choose a component of a chart or a dependency. Return what turns settings into its values."""
    values = {name: first_in(each / "values.yaml") for name, each in dependencies(chart).items()}
    found = [*_components(first_in(chart / "values.yaml")), *_components(values)]
    start, own = chance.choice(found)
    names = {"strategy": next((key for key in _STRATEGIES if key in own), "strategy")}
    return lambda settings: {
        (*start, names.get(str(keys[0]), keys[0]), *keys[1:]): v for keys, v in settings.items()
    }


def chart_values(chart: Path, chance: random.Random) -> Place:
    file, values = chart / "values.yaml", _in_chart(chart, chance)
    text = file.read_text()
    return Place(
        (str(chart),), file, lambda s: _edited(text, 0, values(s)), lambda _: helm_template(chart)
    )


def _release(
    chart: Path,
    chance: random.Random,
    arguments: tuple[str, ...],
    text: Callable[[dict[str, Any]], str],
    **others: str,
) -> Place:
    """Return the place gitops/app.yaml, whose `text` holds values. `others` go beside it."""
    values = _in_chart(chart, chance)
    return Place(
        arguments,
        Path("gitops/app.yaml"),
        lambda settings: text(_nested(values(settings))),
        lambda settings: helm_template(chart, as_yaml(_nested(values(settings)))),
        {Path(f"gitops/{name}.yaml"): content for name, content in others.items()},
    )


def values_file(chart: Path, chance: random.Random) -> Place:
    return _release(chart, chance, (str(chart), "--values", "gitops/app.yaml"), as_yaml)


def flux_release(chart: Path, chance: random.Random) -> Place:
    """The values of a HelmRelease, or of a patch for it."""
    is_patch, release = chance.random() < 0.5, helm_release(chart.name, str(chart))
    own = {"resources": ["release.yaml"], "patches": [{"path": "app.yaml"}]}
    return _release(
        chart,
        chance,
        ("gitops/cluster",),
        lambda values: helm_release(chart.name, str(chart), values=values),
        kustomization=as_yaml(own if is_patch else {"resources": ["app.yaml"]}),
        **{"cluster/apps": flux_kustomization("apps", "gitops")},
        **({"release": release} if is_patch else {}),
    )


def argo_application(chart: Path, chance: random.Random) -> Place:
    """The values of an Application: an object, a literal block or a file."""
    source = {"repoURL": git("remote", "get-url", "origin").strip(), "path": str(chart)}

    def text(**helm: Any) -> str:
        return application(chart.name, source={**source, "helm": helm})

    way, arguments = chance.choice(("object", "block", "file")), ("gitops/app.yaml",)
    if way == "object":
        return _release(chart, chance, arguments, lambda values: text(valuesObject=values))
    if way == "block":
        block = text(values="BLOCK")
        return _release(chart, chance, arguments, lambda values: _as_block(block, as_yaml(values)))
    with_file = text(valueFiles=["/gitops/app.yaml"])
    return _release(chart, chance, ("gitops/argo.yaml",), as_yaml, argo=with_file)


def places_in(folder: Path) -> tuple[Callable[[Path, random.Random], Place], ...]:
    if (folder / "Chart.yaml").exists():
        return chart_values, values_file, flux_release, argo_application
    return (base, overlay) if (folder / "kustomization.yaml").exists() else (plain_manifest,)
