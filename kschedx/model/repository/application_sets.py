"""Turns an ApplicationSet of Argo CD into its Applications.

Upstream: argoproj/argo-cd applicationset/generators (list.go, git.go, matrix.go) and
applicationset/utils/utils.go.
Differences: only these three generators, and only templates that do nothing but fill in parameters.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.path_patterns import matches
from kschedx.base.words import printable
from kschedx.model.ecosystem.custom_resources import text_at
from kschedx.model.repository.argo_cd import repository_at
from kschedx.model.repository.builds import Build, Item, mapping_or_empty, merge_values, parsed
from kschedx.model.repository.context import Context
from kschedx.model.repository.downloads import Downloads
from kschedx.model.repository.plain_values import format_scalar, scalar_addresses, value_in
from kschedx.model.repository.problems import OutOfReachError, RenderError
from kschedx.model.repository.tree import ROOT, File, Tree, parent_folder
from kschedx.model.snapshot.custom_resources import mappings_in_list, value_at
from kschedx.model.snapshot.snapshot import Source

Parameters = Mapping[str, Any]
ACTION: Final = lazy_compile(r"(?s)(?:\s*\{\{-\s|\{\{)\s*(.*?)\s*(?:\s-\}\}\s*|\}\})")
"""Pattern of an action of a template, such as {{ .path.basename }}."""
_PARAMETER: Final = lazy_compile(r"""\$?((?:\.\w+)+)|index \$?((?:\.\w+)+|\.) (\d+|"[^"]*")""")
_OF_MATRIX: Final = 2
_MAX_APPLICATIONS: Final = 5_000
_MAX_PLAIN_NUMBER: Final = 999_999
"""Go writes a larger one with an exponent."""


class ApplicationSet(Build, dict=True, kw_only=True):
    """The Applications of a set. Its files are those that gave parameters."""

    applications: Sequence[dict[str, Any]]

    @property
    def settings(self) -> Any:
        return self.applications

    @property
    def may_declare_builds(self) -> bool:
        return True

    def render(self, downloads: Downloads) -> list[Item]:
        return [Item(value, self.source) for value in self.applications]


def application_set(item: Item, source: Source, context: Context) -> list[Build]:
    """Return the build that gives the Applications of a set. Raises NotRenderedError."""
    expansion = Expansion(item.spec, context)
    applications = []
    for generator in mappings_in_list(item.spec.get("generators")):
        for parameters in expansion.parameters(generator):
            filled = mapping_or_empty(expansion.filled(item.spec.get("template"), parameters))
            metadata = mapping_or_empty(filled.get("metadata")) | {"namespace": item.name.namespace}
            about = {"apiVersion": item.value.get("apiVersion"), "kind": "Application"}
            applications.append(about | {"metadata": metadata, "spec": filled.get("spec")})
            if len(applications) > _MAX_APPLICATIONS:
                raise RenderError(f"it generates more than {_MAX_APPLICATIONS:,} Applications")
    files = expansion.files
    return [ApplicationSet(name=item.name, source=source, files=files, applications=applications)]


class Expansion:
    """The generators and the templates of one set. The methods raise NotRenderedError."""

    def __init__(self, spec: Mapping[str, Any], context: Context) -> None:
        self._is_go = bool(spec.get("goTemplate"))
        self._context = context
        self.files: dict[str, File] = {}

    def parameters(self, generator: Mapping[str, Any]) -> Iterator[Parameters]:
        """Yield the parameters for each Application of a generator."""
        if "list" in generator:
            yield from map(self._element, mappings_in_list(value_at(generator, "list.elements")))
        elif "git" in generator:
            yield from self._from_git(mapping_or_empty(generator["git"]))
        elif len(pair := mappings_in_list(value_at(generator, "matrix.generators"))) == _OF_MATRIX:
            for first in self.parameters(pair[0]):
                inner = self.filled(pair[1], first, keeps_unknown=True)
                yield from (self._combined(first, second) for second in self.parameters(inner))
        elif "matrix" in generator:
            raise RenderError("a matrix does not have two generators")
        else:
            raise OutOfReachError("a generator is empty, so that something else must fill it in")

    def _element(self, element: Parameters) -> Parameters:
        own = [value for key, value in element.items() if key != "values"]
        values = (*own, *mapping_or_empty(element.get("values")).values())
        if not self._is_go and not all(isinstance(value, str) for value in values):
            raise RenderError("without goTemplate, the elements of a list may have only strings")
        return self.named(element)

    def _combined(self, first: Parameters, second: Parameters) -> Parameters:
        clashes = [key for key in first if second.get(key, first[key]) != first[key]]
        if clashes and not self._is_go:
            raise RenderError(printable(f"the generators of a matrix differ in {clashes[0]}"))
        return merge_values((second, first))

    def named(self, values: Parameters) -> Parameters:
        """Return nested values by the names that the templates have for them."""
        if self._is_go:
            return values
        return {".".join(map(str, each)): value_in(values, each) for each in _leaves(values)}

    def _from_git(self, settings: Mapping[str, Any]) -> Iterator[Parameters]:
        key = "directories" if settings.get("directories") else "files"
        entries = mappings_in_list(settings.get(key))
        start = re.split(r"[*?[{]", text_at(entries[0], "path"))[0] if entries else ""
        url = text_at(settings, "repoURL")
        revision = text_at(settings, "revision")
        tree = repository_at(url, revision, parent_folder(start.lstrip("/")), self._context)
        search = _folders if key == "directories" else _files
        for path in _selected(entries, lambda pattern: search(tree, pattern)):
            file = tree.file(path)
            about = self._about(path, text_at(settings, "pathParamPrefix"), is_file=bool(file))
            for content in self._contents(path, file) if file else [{}]:
                own = {**self.named(content), **about}
                values = self.filled(mapping_or_empty(settings.get("values")), own)
                yield {**own, **self.named({"values": values})} if values else own

    def _contents(self, path: str, file: File) -> list[dict[str, Any]]:
        self.files[path] = file
        value = next((document.value for document in parsed(file.content, path)), None)
        return mappings_in_list(value) if isinstance(value, list) else [mapping_or_empty(value)]

    def _about(self, path: str, prefix: str, *, is_file: bool) -> Parameters:
        """Return the parameters that describe a path."""
        folder = parent_folder(path) if is_file else path
        names = {"basename": folder.rpartition("/")[2]}
        names |= {"filename": path.rpartition("/")[2]} if is_file else {}
        names |= {f"{key}Normalized": _normalized(name) for key, name in names.items()}
        if self._is_go:
            about = {"path": {"path": folder, "segments": folder.split("/"), **names}}
            return {prefix: about} if prefix else about
        start = f"{prefix}.path" if prefix else "path"
        steps = {f"{start}[{number}]": step for number, step in enumerate(folder.split("/"))}
        return {start: folder, **steps, **{f"{start}.{key}": name for key, name in names.items()}}

    def filled(self, value: Any, parameters: Parameters, *, keeps_unknown: bool = False) -> Any:
        """Return a template with the parameters in each of its strings and keys."""

        def text(action: re.Match[str]) -> str:
            known = self.value_of(action[1], parameters)
            if known is None and self._is_go and not keeps_unknown:
                shown = f"{{{{ {' '.join(action[1].split())[:60]} }}}}"
                raise OutOfReachError(printable(f"its template {shown} is not a known parameter"))
            return action[0] if known is None else known

        def fill(part: Any) -> Any:
            if isinstance(part, dict):
                return {fill(key): fill(inner) for key, inner in part.items()}
            if isinstance(part, list):
                return list(map(fill, part))
            return ACTION.sub(text, part) if isinstance(part, str) else part

        return fill(value)

    def value_of(self, action: str, parameters: Parameters) -> str | None:
        """Return the text for an action; None unless it names a parameter that is a scalar."""
        value = parameters.get(action)
        if self._is_go:
            if not (match := _PARAMETER.fullmatch(" ".join(action.split()))):
                return None
            steps = list[str | int](filter(None, (match[1] or match[2]).split(".")))
            if key := match[3]:
                steps.append(int(key) if key.isdecimal() else key[1:-1])
            value = value_in(parameters, tuple(steps))
        is_plain = isinstance(value, int | float) and abs(value) <= _MAX_PLAIN_NUMBER
        return format_scalar(value) if is_plain or isinstance(value, str) else None


def _leaves(values: Parameters) -> Iterator[tuple[str | int, ...]]:
    """Yield the address of each scalar, also of empty strings, unlike `scalar_addresses`."""

    def marked(value: Any) -> Any:
        if isinstance(value, dict):
            return {key: marked(part) for key, part in value.items()}
        return list(map(marked, value)) if isinstance(value, list) else True

    return scalar_addresses(marked(values))


def _selected(entries: Sequence[Parameters], search: Callable[[str], list[str]]) -> list[str]:
    """Return the paths that one of these entries finds, and none of them excludes."""
    taken = set[str]()
    excluded = set[str]()
    for entry in entries:
        (excluded if entry.get("exclude") else taken).update(search(text_at(entry, "path")))
    return sorted(taken - excluded)


def _folders(tree: Tree, pattern: str) -> list[str]:
    pattern = re.sub(r"[{},]", r"[\g<0>]", pattern)  # Go's path.Match has no alternatives
    paths = (path for path in tree.matching(pattern) if matches(path, pattern))
    return [path for path in paths if tree.is_folder(path) and "/." not in f"/{path}"]


def _files(tree: Tree, pattern: str) -> list[str]:
    """Return the files for a pattern as `git ls-files` does, for which * also matches a slash."""
    pattern = pattern.removeprefix("./")
    start = re.split(r"[*?[]", pattern)[0].rpartition("/")[0] or ROOT
    return [path for path in tree.below(start) if matches(path, pattern, any_depth=True)]


def _normalized(name: str) -> str:
    return re.sub(r"[^-a-z0-9.]", "-", name.lower())[:253].strip("-.")
