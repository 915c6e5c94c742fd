"""Renders a kustomization with kustomize, and traces each object back to its file.

kustomize fetches URLs and reads any folder, which is not safe for an untrusted repository. So it
runs on a temporary copy with only the files that `kustomize_collector.py` has inspected. A
`KustomizeBuild` holds those files. If a piece could not be collected, such as a remote resource,
the build has a *gap* and is rendered without that piece.

Upstream: kustomize api/types/kustomization.go and api/internal/builtins (v5.8.1).
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import mapping_or_empty, mappings_in_list, text_at
from kschedx.base.record import field, replace
from kschedx.base.words import inflect, join_names, printable
from kschedx.input.files.unrendered import KUSTOMIZATION_FILES, tool_for
from kschedx.input.repository.builds import (
    Build,
    Item,
    Name,
    as_json,
    first_mapping,
    is_namespaced,
    items_in,
    parse_documents,
)
from kschedx.input.repository.downloads import Downloads
from kschedx.input.repository.helm import HelmBuild
from kschedx.input.repository.optional_patches import with_optional_patches
from kschedx.input.repository.problems import (
    UNKNOWN_VARIABLE,
    NotRenderedError,
    OutOfReachError,
    RenderError,
)
from kschedx.input.repository.programs import (
    ProgramError,
    empty_environment,
    find_program,
    run,
    temporary_copy,
)
from kschedx.input.repository.tree import ROOT, File, Tree, join_in_tree
from kschedx.input.repository.variables import Variables
from kschedx.model.snapshot.snapshot import Source

_ORIGIN_ANNOTATION: Final = "config.kubernetes.io/origin"
"""The annotation in which kustomize records the file that an object comes from."""
_DOCUMENT_START: Final = lazy_compile(rb"(?m)^---.*\n")
_METADATA_NAME: Final = lazy_compile(
    r"(?m)^metadata:(?:\s*\{[^}]*?(?<![\w/-])|.*\n(?=( +))(?:.*\n)*?\1)"
    r"""name: *["']?(?P<name>[^\s"',}]+)"""
)
"""Matches an object's metadata.name in YAML text, but not a label with the key "name"."""


class KustomizeBuild(Build, dict=True, kw_only=True):
    """One run of kustomize: a kustomization with all the files that it needs."""

    folder: str
    """The folder of the outermost kustomization."""
    rewritten: Mapping[str, bytes] = field(default_factory=dict)
    """The files that kschedx has written for the temporary copy, such as each kustomization.

    They replace the entries of `files` with the same paths.
    """
    resource_paths: frozenset[str] = frozenset()
    """The paths in the repository of the files that hold whole objects, and not patches."""
    charts: Mapping[str, HelmBuild] = field(default_factory=dict)
    """The builds for `helmCharts`, by the file in the copy that gets their output."""
    variables: Variables | None = None
    """The variables that Flux substitutes in the output; None if nothing is substituted."""
    collection_error: NotRenderedError | None = None
    """The error that was found while the files were collected; None if the build can run."""
    unknown_keys: tuple[str, ...] = ()
    """The keys of its kustomizations that kschedx does not know, and that may be mistakes."""
    included: frozenset[str] = frozenset()
    """The kustomization files that the build covers, and the files of charts left out as gaps."""
    needs_namespaces: bool = False
    """Whether a namespaced object without a namespace is an error, as it is with Flux."""

    @cached_property
    def deployed_paths(self) -> frozenset[str]:
        # A kustomization or chart that is only read as data still needs a check of its own. So the
        # files that mark one count only through `included` and through the charts' own
        # `deployed_paths`. `tool_for` is true for such a file, which is a kustomization.yaml or
        # Chart.yaml, say.
        chart_files = {path for chart in self.charts.values() for path in chart.input_paths}
        others = (
            path for path in self.input_paths if not tool_for(path) and path not in chart_files
        )
        return self.included.union(
            others, *(chart.deployed_paths for chart in self.charts.values())
        )

    @property
    def settings(self) -> Any:
        charts = [chart.settings for chart in self.charts.values()]
        return self.folder, self.rewritten, charts, self.variables, str(self.collection_error)

    @property
    def kustomization_path(self) -> str:
        """The outermost kustomization file in the repository; empty if it is generated."""
        paths = (join_in_tree(self.folder, name) for name in KUSTOMIZATION_FILES)
        return next((self.files[path].repository_path for path in paths if path in self.files), "")

    def render(self, downloads: Downloads) -> list[Item]:
        if self.collection_error is not None:
            self._refuse_mistaken_keys()
            raise self.collection_error
        files = {
            path: file.content for path, file in self.files.items() if path not in self.rewritten
        }
        gap = None
        for path, chart in self.charts.items():
            rendered = chart.render(downloads)
            files[path] = as_yaml_documents([item.value for item in rendered])
            gap = next((item.gap for item in rendered if item.gap), gap)
        try:
            output = self._run_kustomize({**files, **self.rewritten})
        except ProgramError as error:
            if (
                self.omitted_parts
            ):  # the cause may be a gap, as with a replacement from an absent object
                raise self.omitted_parts[0].error from error
            self._require_valid_yaml()
            raise self.make_render_error("kustomize", error) from error
        items: list[Item] = []
        for document in _DOCUMENT_START.split(output):
            items += self._parse_document(document)
        if self.omitted_parts and not items:
            raise self.omitted_parts[0].error
        if self.needs_namespaces:
            _require_namespaces(items)
        return [replace(item, gap=gap) for item in items] if gap else items

    def _require_valid_yaml(self) -> None:
        """Raise RenderError for a file that is not YAML. kustomize does not name a broken patch."""
        for path, file in self.files.items():
            # A file with "{{" may be a template, which need not be valid YAML.
            if path.endswith((".yaml", ".yml")) and b"{{" not in file.content:
                parse_documents(file.content, path)

    def _run_kustomize(self, files: Mapping[str, bytes]) -> bytes:
        """Return kustomize's output. If a build with gaps fails, try again more leniently."""
        try:
            return kustomize(files, self.folder)
        except ProgramError:
            if not self.omitted_parts:
                raise
        # A patch may be for an object that was left out.
        kustomization_paths = (path for path in self.rewritten if tool_for(path))
        lenient = {path: with_optional_patches(path, files) for path in kustomization_paths}
        return kustomize({**files, **lenient}, self.folder)

    def _refuse_mistaken_keys(self) -> None:
        """Raise RenderError if kustomize does not know the `unknown_keys` either.

        That tells a typo from a field of a newer kustomize. kustomize gets the keys without their
        values, because those were not inspected.
        """
        if not self.unknown_keys:
            return
        try:
            kustomize({KUSTOMIZATION_FILES[0]: as_json(dict.fromkeys(self.unknown_keys))}, ROOT)
        except ProgramError as error:
            if "unknown field" in str(error):
                raise self.make_render_error("kustomize", error) from error

    def _parse_document(self, text: bytes) -> Iterator[Item]:
        """Return the objects in one document of the output, with Flux's variables substituted."""
        doubt = ""
        if self.variables is not None:
            if names := self.variables.undefined_in(text):
                doubt = (
                    f"{join_names(names)} {inflect(len(names), 'is', 'are')} not defined, "
                    "which Flux refuses since kustomize-controller 1.9"
                )
            text = self.variables.substitute_in_object(text)
        try:
            items = list(items_in(text, str(self.name)))
        except RenderError as error:
            # A variable that is left may stand for a part of the syntax, such as a quote.
            if self.variables is not None and not self.variables.is_complete and b"${" in text:
                raise OutOfReachError(UNKNOWN_VARIABLE) from error
            raise
        return (replace(self._with_source(item), doubt=doubt) for item in items)

    def _with_source(self, item: Item) -> Item:
        """Remove kustomize's origin annotation from an object, and set its `source` from that."""
        metadata = dict(mapping_or_empty(item.value.get("metadata")))
        annotations = dict(mapping_or_empty(metadata.pop("annotations", None)))
        origin_yaml = str(annotations.pop(_ORIGIN_ANNOTATION, ""))
        origin = first_mapping(File(origin_yaml.encode()), _ORIGIN_ANNOTATION)
        if annotations:
            metadata["annotations"] = annotations
        # A generated object has no `path`. `configuredIn` is the file that has its generator.
        path = text_at(origin, "path") or text_at(origin, "configuredIn")
        file = self.files.get(join_in_tree(self.folder, path))
        source = _find_object_in(file, item.name) if file and file.repository_path else None
        return Item(item.value | {"metadata": metadata}, source)


def _require_namespaces(items: Sequence[Item]) -> None:
    for item in items:
        if not item.name.namespace and is_namespaced(item):
            raise RenderError(printable(f"{item.name} has no namespace, and Flux has no default"))


def _find_object_in(file: File, name: Name) -> Source:
    """Return the line at which a rendered object begins in its file; line 1 if it is not found.

    kustomize may have added a prefix or a suffix to the name. So among the documents of the right
    kind, this prefers one whose name is a part of the rendered name, then the longest name, and
    then the first document.
    """
    candidates: list[tuple[bool, int, int]] = []
    document_line = 1
    for document in _DOCUMENT_START.split(file.content):
        text = document.decode(errors="replace")
        name_match = _METADATA_NAME.search(text)
        if re.search(rf"""(?m)^kind: *["']?{re.escape(name.kind)}\b""", text) and name_match:
            first_key = re.search(r"(?m)^\w", text)  # skips leading comments
            line = document_line + text.count("\n", 0, first_key.start() if first_key else 0)
            written_name = name_match["name"]
            candidates.append((written_name not in name.name, -len(written_name), line))
        document_line += document.count(b"\n") + 1
    if not candidates:
        return Source(file.repository_path, 1, 1)
    _, _, best_line = min(candidates)
    return Source(file.repository_path, best_line, 1)


def kustomize(files: Mapping[str, bytes], folder: str) -> bytes:
    """Build `folder` in a temporary copy of `files`, and return the output. Raises RenderError.

    kustomize runs without load restrictions, so the caller must have inspected the files.
    """
    program = find_program("kustomize", "kubectl")
    verb = "kustomize" if Path(program).stem == "kubectl" else "build"
    with temporary_copy(files) as copy:
        command = program, verb, "--load-restrictor=LoadRestrictionsNone", str(copy / folder)
        return run(command, copy, empty_environment(copy))


def as_yaml_documents(values: Sequence[Any]) -> bytes:
    """Return values as a YAML file with one document for each."""
    # The leading comment keeps kustomize from reading the whole file as one JSON value.
    return b"# kschedx\n" + b"\n---\n".join(map(as_json, values)) + b"\n"


def kustomization_in(tree: Tree, folder: str) -> tuple[str, dict[str, Any]] | None:
    """Return the path and the content of a folder's kustomization; None if it has none.

    Raises NotRenderedError.
    """
    for name in KUSTOMIZATION_FILES:
        path = join_in_tree(folder, name)
        if file := tree.file(path):
            return path, first_mapping(file, path)
    return None


def merge_by_name(entries: Any, changes: Sequence[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
    """Merge `changes` into a list such as `images`, whose entries are identified by `name`."""
    by_name = {text_at(entry, "name"): entry for entry in mappings_in_list(entries)}
    for change in changes:
        name = text_at(change, "name")
        by_name[name] = {**by_name.get(name, {}), **change}
    return list(by_name.values())
