"""Expands an ApplicationSet of Argo CD into its Applications, so that they can be checked.

Each generator of the set gives sets of parameters, such as one for each folder that matches
`apps/*`. Each set of parameters is filled into the template, and gives one Application. With
`goTemplate: true`, parameters are nested and written as `{{ .path.basename }}`. Without it, they
have flat names and are written as `{{ path.basename }}`. OutOfReachError means that kschedx cannot
know the Applications, and RenderError that Argo CD would fail too.

Upstream: argoproj/argo-cd applicationset/generators (list.go, git.go, matrix.go) and
applicationset/utils/utils.go.
Differences: only these three generators.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import chain, islice
from typing import Any, Final

from kschedx.base.nested_values import (
    ABSENT,
    Address,
    mapping_or_empty,
    mappings_in_list,
    text_at,
    value_at,
    with_value_at,
)
from kschedx.base.path_patterns import MAX_WILDCARDS, matches
from kschedx.base.words import printable
from kschedx.input.repository.argo_cd import repository_at
from kschedx.input.repository.builds import (
    Build,
    Item,
    first_mapping,
    merge_values,
    parse_documents,
    strings_in,
)
from kschedx.input.repository.context import Context
from kschedx.input.repository.downloads import Downloads
from kschedx.input.repository.go_rewriting import MissingKey, require_plain_use_of_values
from kschedx.input.repository.go_syntax import Action, invalid_template_error, split_tags, tokenize
from kschedx.input.repository.go_templates import (
    Parameters,
    evaluate,
    evaluate_if_complete,
    looked_up_value,
)
from kschedx.input.repository.plain_values import format_scalar, scalar_addresses
from kschedx.input.repository.problems import EXPAND_IT_YOURSELF, OutOfReachError, RenderError
from kschedx.input.repository.tree import ROOT, File, Tree, parent_folder
from kschedx.model.snapshot.snapshot import Source

_GENERATORS_IN_MATRIX: Final = 2
_MAX_APPLICATIONS: Final = 5_000
_MAX_PLAIN_NUMBER: Final = 999_999
"""The largest number that is filled in. Go may print a larger one with an exponent."""
_MISSING_KEY_BY_OPTION: Final = frozendict() | {
    "missingkey=default": MissingKey.INVALID,
    **{f"missingkey={mode}": mode for mode in MissingKey},
}


class ApplicationSet(Build, dict=True, kw_only=True):
    """The build of an ApplicationSet: its output is the Applications, and it runs no program.

    Its `files` are the files from which a git generator has read parameters.
    """

    applications: Sequence[dict[str, Any]]

    @property
    def settings(self) -> Any:
        return self.applications

    @property
    def may_declare_builds(self) -> bool:
        return True

    def render(self, downloads: Downloads) -> list[Item]:
        return [Item(value, self.source) for value in self.applications]


def builds_of_application_set(item: Item, source: Source, context: Context) -> list[Build]:
    """Return one build with the Applications of the set `item`. Raises NotRenderedError."""
    expansion = Expansion(item.spec, context)
    generators = mappings_in_list(item.spec.get("generators"))
    generated = chain.from_iterable(map(expansion.parameters, generators))
    parameter_sets = list(islice(generated, _MAX_APPLICATIONS + 1))
    if len(parameter_sets) > _MAX_APPLICATIONS:
        raise RenderError(f"it generates more than {_MAX_APPLICATIONS:,} Applications")
    templates = [mapping_or_empty(item.spec.get("template")), text_at(item.spec, "templatePatch")]
    applications = [
        _application(item, template, patch)
        for template, patch in expansion.fill_template(templates, parameter_sets)
    ]
    files = expansion.files
    return [ApplicationSet(name=item.name, source=source, files=files, applications=applications)]


def _application(owner: Item, template: dict[str, Any], patch: str) -> dict[str, Any]:
    """Return the Application of the set `owner`, from its evaluated template and templatePatch."""
    changes = first_mapping(File(patch.encode(errors="replace")), "its templatePatch")
    if changes:
        # Argo CD does not let the patch choose another project.
        project = {"spec": {"project": value_at(template, "spec.project")}}
        template = merge_values((template, changes, project))
    return {
        "apiVersion": owner.value.get("apiVersion"),
        "kind": "Application",
        # Argo CD always creates an Application in the namespace of its set.
        "metadata": mapping_or_empty(template.get("metadata"))
        | {"namespace": owner.name.namespace},
        "spec": template.get("spec"),
    }


class Expansion:
    """Runs the generators of one ApplicationSet, and fills their parameters into templates.

    The methods raise NotRenderedError.
    """

    def __init__(self, spec: Mapping[str, Any], context: Context) -> None:
        self._uses_go_template = bool(spec.get("goTemplate"))
        self._missing_key = MissingKey.INVALID
        for option in strings_in(spec.get("goTemplateOptions")):
            self._missing_key = _MISSING_KEY_BY_OPTION.get(option, self._missing_key)
        self._context = context
        self._has_git_values = False
        self.files: dict[str, File] = {}
        """The files from which git generators have read parameters so far, by path."""

    def parameters(self, generator: Mapping[str, Any]) -> Iterator[Parameters]:
        """Yield the parameters for each Application of a generator."""
        if "list" in generator:
            for element in mappings_in_list(value_at(generator, "list.elements")):
                yield self._element_parameters(element)
        elif "git" in generator:
            yield from self._git_parameters(mapping_or_empty(generator["git"]))
        elif "matrix" in generator:
            yield from self._matrix_parameters(generator)
        else:
            # A set with another kind of generator is rejected earlier, by its unknown field.
            raise OutOfReachError("a generator is empty, so that something else must fill it in")

    def _element_parameters(self, element: Parameters) -> Parameters:
        """Return the parameters for one element of a list generator."""
        top_level = [value for key, value in element.items() if key != "values"]
        values = (*top_level, *mapping_or_empty(element.get("values")).values())
        if not self._uses_go_template and not all(isinstance(value, str) for value in values):
            raise RenderError("without goTemplate, the elements of a list may have only strings")
        return self.as_parameters(element)

    def _matrix_parameters(self, generator: Mapping[str, Any]) -> Iterator[Parameters]:
        """Yield each combination of the parameters of a matrix's two generators."""
        children = mappings_in_list(value_at(generator, "matrix.generators"))
        if len(children) != _GENERATORS_IN_MATRIX:
            raise RenderError("a matrix does not have two generators")
        first_generator, second_generator = children
        first_sets = list(islice(self.parameters(first_generator), _MAX_APPLICATIONS + 1))
        if len(first_sets) > _MAX_APPLICATIONS:
            why = f"a generator of a matrix gives more than {_MAX_APPLICATIONS:,} results"
            raise OutOfReachError(why, EXPAND_IT_YOURSELF)
        generators = self._fill_generator(second_generator, first_sets)
        for first, filled_generator in zip(first_sets, generators, strict=True):
            for second in self.parameters(filled_generator):
                yield self._merge_parameters(first, second)

    def _fill_generator(
        self, generator: Mapping[str, Any], parameter_sets: Sequence[Parameters]
    ) -> list[Any]:
        """Return a matrix's second generator for each set of parameters of the first one.

        Upstream: RenderGeneratorParams.
        """
        values = mapping_or_empty(value_at(generator, "git.values"))
        if not self._uses_go_template or not values:
            return self.fill_template(generator, parameter_sets)
        without_values = with_value_at(generator, ("git", "values"), ABSENT)
        generators = self.fill_template(without_values, parameter_sets)
        for key, text in values.items():
            # An entry that reads another parameter later gets those of its own generator.
            results = evaluate_if_complete(format_scalar(text), parameter_sets)
            for filled, result in zip(generators, results, strict=True):
                filled["git"].setdefault("values", {})[key] = result
        return generators

    def _merge_parameters(self, first: Parameters, second: Parameters) -> Parameters:
        """Merge the parameters of a matrix's generators. With goTemplate, `first` wins a clash."""
        clashes = [key for key in first if second.get(key, first[key]) != first[key]]
        if clashes and not self._uses_go_template:
            raise RenderError(printable(f"the generators of a matrix differ in {clashes[0]}"))
        return merge_values((second, first))

    def as_parameters(self, values: Parameters) -> Parameters:
        """Return nested values as parameters. Without goTemplate, {a: {b: 1}} becomes {a.b: 1}."""
        if self._uses_go_template:
            return values
        return {
            ".".join(map(str, address)): value_at(values, address, ABSENT)
            for address in _leaf_addresses(values)
        }

    def _git_parameters(self, settings: Mapping[str, Any]) -> Iterator[Parameters]:
        """Yield the parameters of a git generator, for each folder or file that it selects."""
        key = "directories" if settings.get("directories") else "files"
        entries = mappings_in_list(settings.get(key))
        # The part of the first pattern before any wildcard helps to recognize the repository.
        fixed_prefix = re.split(r"[*?[{]", text_at(entries[0], "path"))[0] if entries else ""
        url = text_at(settings, "repoURL")
        revision = text_at(settings, "revision")
        tree = repository_at(url, revision, parent_folder(fixed_prefix.lstrip("/")), self._context)
        search = _matching_folders if key == "directories" else _matching_files
        for path in _select_paths(entries, lambda pattern: search(tree, pattern)):
            file = tree.file(path)  # None for a folder
            prefix = text_at(settings, "pathParamPrefix")
            path_parameters = self._path_parameters(path, prefix, is_file=bool(file))
            # A folder gives one Application, which has only the parameters of its path.
            contents = self._read_parameter_file(path, file) if file else [{}]
            for content in contents:
                parameters = {**self.as_parameters(content), **path_parameters}
                [values] = self.fill_template(
                    mapping_or_empty(settings.get("values")), [parameters]
                )
                if values:
                    self._has_git_values = True
                    parameters.update(self.as_parameters({"values": values}))
                yield parameters

    def _read_parameter_file(self, path: str, file: File) -> list[dict[str, Any]]:
        """Return the one mapping or the list of mappings in a file, and add the file to `files`."""
        self.files[path] = file
        value = next((document.value for document in parse_documents(file.content, path)), None)
        return mappings_in_list(value) if isinstance(value, list) else [mapping_or_empty(value)]

    def _path_parameters(self, path: str, prefix: str, *, is_file: bool) -> Parameters:
        """Return the parameters that describe a path, such as `path.basename`.

        `prefix` is the generator's `pathParamPrefix`, and may be empty.
        """
        folder = parent_folder(path) if is_file else path
        names = {"basename": folder.rpartition("/")[2]}
        if is_file:
            names["filename"] = path.rpartition("/")[2]
        names |= {f"{key}Normalized": _normalize_name(name) for key, name in names.items()}
        segments = folder.split("/")
        if self._uses_go_template:
            nested = {"path": {"path": folder, "segments": segments, **names}}
            return {prefix: nested} if prefix else nested
        path_key = f"{prefix}.path" if prefix else "path"
        return {
            path_key: folder,
            **{f"{path_key}[{index}]": segment for index, segment in enumerate(segments)},
            **{f"{path_key}.{key}": name for key, name in names.items()},
        }

    def fill_template(self, template: Any, parameter_sets: Sequence[Parameters]) -> list[Any]:
        """Return a copy of a template for each set of parameters, with its strings evaluated."""
        texts = [text for text in dict.fromkeys(_texts_in(template)) if "{{" in text]
        if self._uses_go_template:
            if self._has_git_values:
                for text in texts:
                    require_plain_use_of_values(tokenize(text))
            results = evaluate(texts, parameter_sets, self._missing_key)
        else:
            results = [{text: _fill_tags(text, each) for text in texts} for each in parameter_sets]
        return [_with_texts(template, evaluated) for evaluated in results]

    def value_of(self, action: Action, parameters: Parameters) -> str | None:
        """Return the text that replaces an action; None unless it just names a plain parameter."""
        if self._uses_go_template:
            return looked_up_value(action, parameters)
        return _value_of_tag(str(action), parameters)


def _fill_tags(text: str, parameters: Parameters) -> str:
    """Fill parameters into a text without goTemplate. An unknown one stays as it is written."""
    pieces = split_tags(text)
    if len(pieces) > 1 and "{{" in pieces[-1]:
        raise invalid_template_error("a {{ has no }}")
    for index in range(1, len(pieces), 2):
        value = _value_of_tag(pieces[index], parameters)
        pieces[index] = "{{" + pieces[index] + "}}" if value is None else value
    return "".join(pieces)


def _value_of_tag(tag: str, parameters: Parameters) -> str | None:
    """Return the text for what stands between braces without goTemplate; None if it is unknown."""
    name = tag.strip()
    if name not in parameters:
        return None
    value = parameters[name]
    if value is None:
        return "<nil>"  # the git generator formats the values of its files with Go's %v
    if isinstance(value, int | float) and abs(value) > _MAX_PLAIN_NUMBER:
        why = printable(f"the number in its parameter {name} may be written with an exponent")
        raise OutOfReachError(why, "put that number in quotes")
    is_whole_number = isinstance(value, float) and value.is_integer()
    return format_scalar(int(value) if is_whole_number else value)


def _with_texts(template: Any, evaluated: Mapping[str, str]) -> Any:
    """Return a copy of nested values in which the strings and keys in `evaluated` are replaced."""
    if isinstance(template, dict):
        return {
            _with_texts(key, evaluated): _with_texts(part, evaluated)
            for key, part in template.items()
        }
    if isinstance(template, list):
        return [_with_texts(part, evaluated) for part in template]
    return evaluated.get(template, template) if isinstance(template, str) else template


def _texts_in(template: Any) -> Iterator[str]:
    """Yield the strings and keys of nested values."""
    if isinstance(template, str):
        yield template
    elif isinstance(template, dict | list):
        for part in [*template, *template.values()] if isinstance(template, dict) else template:
            yield from _texts_in(part)


def _leaf_addresses(values: Parameters) -> Iterator[Address]:
    """Yield the path to each scalar in nested values, as a tuple of keys and indexes."""

    def with_true_leaves(value: Any) -> Any:
        if isinstance(value, dict):
            return {key: with_true_leaves(part) for key, part in value.items()}
        return list(map(with_true_leaves, value)) if isinstance(value, list) else True

    # `scalar_addresses` skips empty strings and None, but they are parameters too.
    return scalar_addresses(with_true_leaves(values))


def _select_paths(entries: Sequence[Parameters], search: Callable[[str], list[str]]) -> list[str]:
    """Return the paths that an entry of a git generator matches, and that no entry excludes.

    `search` returns the paths that match a pattern.
    """
    included = set[str]()
    excluded = set[str]()
    for entry in entries:
        pattern = text_at(entry, "path")
        if pattern.replace("**", "*").count("*") > MAX_WILDCARDS:  # it would match nothing
            why = f"a path of its git generator has more than {MAX_WILDCARDS} wildcards"
            raise OutOfReachError(why, EXPAND_IT_YOURSELF)
        paths = search(pattern)
        if entry.get("exclude"):
            excluded.update(paths)
        else:
            included.update(paths)
    return sorted(included - excluded)


def _matching_folders(tree: Tree, pattern: str) -> list[str]:
    """Return the folders that match a pattern, except hidden ones and those below them."""
    # Argo CD uses Go's path.Match, in which {a,b} is literal text and not a choice.
    pattern = re.sub(r"[{},]", r"[\g<0>]", pattern)
    paths = (path for path in tree.matching(pattern) if matches(path, pattern))
    return [path for path in paths if tree.is_folder(path) and "/." not in f"/{path}"]


def _matching_files(tree: Tree, pattern: str) -> list[str]:
    """Return the files that match a pattern. As in `git ls-files`, * also matches a slash."""
    pattern = pattern.removeprefix("./")
    fixed_prefix = re.split(r"[*?[]", pattern)[0]
    folder = fixed_prefix.rpartition("/")[0] or ROOT
    return [path for path in tree.files_below(folder) if matches(path, pattern, any_depth=True)]


def _normalize_name(name: str) -> str:
    """Turn a name into a DNS subdomain name, as for the parameter `path.basenameNormalized`."""
    return re.sub(r"[^-a-z0-9.]", "-", name.lower())[:253].strip("-.")
