"""Finds the sources, ConfigMaps and Secrets that the objects of Flux refer to.

To render a Kustomization or HelmRelease without a cluster, kschedx looks these objects up in the
repository. For example, `sourceRef: {kind: GitRepository, name: flux-system}` leads to the files of
the repository being checked, less those that `.sourceignore` keeps out of Flux's artifact. A `Tree`
is such a set of files. OutOfReachError means that kschedx cannot know the answer.

Upstream: fluxcd/pkg sourceignore; the specifications of source-controller (v1) and source-watcher
(v1beta1).
Differences: the files that Flux ignores by default are ignored beside a user's rules too.
"""

import base64
import re
from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Any, Final

from kschedx.base.nested_values import mapping_or_empty, mappings_in_list, text_at
from kschedx.base.path_patterns import matches
from kschedx.base.words import printable
from kschedx.input.repository.builds import Item, Name, strings_in
from kschedx.input.repository.context import Context
from kschedx.input.repository.git import repository_name
from kschedx.input.repository.local_sources import remedy_if_local
from kschedx.input.repository.plain_values import format_scalar
from kschedx.input.repository.problems import OutOfReachError, RenderError
from kschedx.input.repository.source_fields import FIELDS, require_known_fields
from kschedx.input.repository.tree import ROOT, CopiedTree, IgnoringTree, Tree, join_in_tree

FLUX_SYSTEM_SOURCE: Final = "flux-system"
"""The name of the GitRepository that Flux's installation creates.

It may mean the repository being checked even if no file there defines it.
"""
_PINNING_FIELDS: Final = ("commit", "name", "semver", "tag")
"""The fields of a GitRepository's `ref` that take precedence over `branch`, strongest first."""
_DEFAULT_IGNORES: Final = """.github/ .circleci/ .travis.yml .gitlab-ci.yml appveyor.yml .drone.yml
    cloudbuild.yaml codeship-services.yml codeship-steps.yml .goreleaser.yml .sops.yaml
    .flux.yaml"""
"""Patterns of the files that Flux leaves out of an artifact by default."""


def data_entries_of(item: Item) -> dict[str, str]:
    """Return the entries of a ConfigMap or Secret, with a Secret's `data` decoded from base64."""
    data = mapping_or_empty(item.value.get("data"))
    entries = {key: format_scalar(value) for key, value in data.items()}
    # The values of a Secret that SOPS has encrypted are not base64.
    if item.name.kind == "Secret" and "sops" not in item.value:
        try:
            entries = {
                key: base64.b64decode(text).decode(errors="replace")
                for key, text in entries.items()
            }
        except ValueError as error:
            raise RenderError(f"{item.name} is not valid base64") from error
    string_data = mapping_or_empty(item.value.get("stringData"))
    return entries | {key: format_scalar(value) for key, value in string_data.items()}


def is_taken_as_absent(reference: Mapping[str, Any], context: Context) -> bool:
    """Return whether an object that the repository lacks is assumed not to exist at all.

    That is so only for an optional ConfigMap, and the user then gets a note. A Secret is usually
    created outside git, so it may well exist.
    """
    is_absent = bool(reference.get("optional")) and reference.get("kind") == "ConfigMap"
    if is_absent:
        name = printable(text_at(reference, "name"))
        context.add_note(
            f"the optional ConfigMap {name} is not in the repository, so it counts as absent"
        )
    return is_absent


def referenced_name(item: Item, reference: Mapping[str, Any]) -> Name:
    """Return the object that a reference in `item` names, by default in `item`'s namespace."""
    namespace = text_at(reference, "namespace") or item.name.namespace
    return Name(text_at(reference, "kind"), namespace, text_at(reference, "name"))


def find_source(name: Name, context: Context) -> Item:
    """Return a source of Flux, such as a GitRepository. May raise NotYetError.

    Raises OutOfReachError if the repository lacks it, or it has a field that kschedx does not know.
    """
    source = context.find_rendered_object(name)
    if source is None:
        why = f"the {name.kind or 'source'} is not in the repository"
        raise OutOfReachError(why, "add a file that defines it, in any folder")
    require_known_fields(name.kind, source.spec, f"its {name.kind}")
    return source


def common_definition(items: Sequence[Item]) -> Item | None:
    """Return one definition of a source, given all objects with its name in the repository.

    Raises OutOfReachError if they disagree on which files the source has, since it is not known
    which of them the cluster has. Returns None if there is no definition, or if those that disagree
    are named flux-system, which always means the repository being checked.
    """
    if not items:
        return None
    # Flux requires an interval of most sources, so an object without one is likely a patch.
    definitions = [item for item in items if "interval" in item.spec] or items
    expected = _deciding_fields(definitions[0])
    for item in items:
        fields = _deciding_fields(item)
        # A patch may leave fields out, but must not change any.
        agrees = fields == expected if item in definitions else fields.items() <= expected.items()
        if agrees:
            continue
        if item.name.name == FLUX_SYSTEM_SOURCE:
            return None
        raise OutOfReachError(
            f"the repository defines the {item.name.kind} in several ways",
            "name only the folders of one cluster, including the one that defines it",
        )
    return definitions[0]


def _deciding_fields(source: Item) -> dict[str, Any]:
    """Return the fields of a source's spec that decide which files it has."""
    kind = source.name.kind
    without_effect = FIELDS[kind].without_effect.split() if kind in FIELDS else []
    fields = {key: value for key, value in source.spec.items() if key not in without_effect}
    if kind == "GitRepository" and "url" in fields:
        fields["url"] = repository_name(text_at(fields, "url"))
    return fields


def source_tree(item: Item, reference: Mapping[str, Any], path: str, context: Context) -> Tree:
    """Return the files of the source that `reference`, a `sourceRef` in `item`, names.

    `path` is a folder that the source should have. It helps to recognize this repository.
    """
    name = referenced_name(item, reference)
    if name.kind == "ExternalArtifact":
        generator = find_source(name._replace(kind="ArtifactGenerator"), context)
        return _generated_artifact(generator, name, context)
    if not name.kind:
        raise OutOfReachError("it names no source, so it may be a patch")
    is_local = context.tools.local_sources.has(name)
    if name.kind != "GitRepository":
        if is_local:
            return context.tree
        why = "a source that is no GitRepository is not read"
        raise OutOfReachError(why, remedy_if_local(name.name))
    definition = _definition_of(name, context, is_needed=not is_local)
    if definition is None and not (is_local or _is_own_flux_system(name, path, context)):
        why = printable(f"the GitRepository {name.name} is not in the repository")
        raise OutOfReachError(why, remedy_if_local(name.name))
    spec = definition.spec if definition else {}
    # Whatever its URL, flux-system is taken for this repository if the path exists here.
    if is_local or not spec or (name.name == FLUX_SYSTEM_SOURCE and context.tree.is_folder(path)):
        tree = context.tree
    else:
        pins = [text_at(spec, f"ref.{key}") for key in _PINNING_FIELDS]
        revision = next(filter(None, pins), text_at(spec, "ref.branch"))
        tree = context.repository_tree(text_at(spec, "url"), revision, path, is_pinned=any(pins))
    sparse_folders = tuple(strings_in(spec.get("sparseCheckout")))
    return _git_artifact(tree, sparse_folders, text_at(spec, "ignore"))


def _definition_of(name: Name, context: Context, *, is_needed: bool) -> Item | None:
    """Return a GitRepository; None if the repository lacks it. May raise NotYetError.

    If it cannot be read, raises OutOfReachError if it `is_needed`, and else returns None.
    """
    try:
        return find_source(name, context) if context.find_rendered_object(name) else None
    except OutOfReachError:
        if is_needed:
            raise
        return None


def _is_own_flux_system(name: Name, path: str, context: Context) -> bool:
    """Return whether a GitRepository that no file defines is flux-system, and is this repository.

    A team's repository may take shared folders from the flux-system of its platform.
    """
    local_sources = context.tools.local_sources
    if name.name != FLUX_SYSTEM_SOURCE or local_sources.names_flux_sources:
        return False
    return context.tree.is_folder(path) or local_sources.seems_flux_system()


@lru_cache(maxsize=64)  # charts are cached by their tree, so equal sources must give the same one
def _git_artifact(tree: Tree, sparse_folders: tuple[str, ...], ignore: str) -> Tree:
    """Return the files of a repository that get into the artifact of its GitRepository.

    `sparse_folders` and `ignore` are the GitRepository's `sparseCheckout` and `ignore`.
    """
    rules: list[str] = []
    if sparse_folders:  # ignore everything, and then allow these folders again
        rules = ["/*", *(f"!/{join_in_tree(ROOT, folder)}/" for folder in sparse_folders)]
    rules += _DEFAULT_IGNORES.split()
    return IgnoringTree(tree, ".sourceignore", "\n".join(rules), ignore)


def _generated_artifact(generator: Item, name: Name, context: Context) -> Tree:
    """Return the files that an ArtifactGenerator copies into the ExternalArtifact `name`."""
    sources = {
        text_at(source, "alias"): source
        for source in mappings_in_list(generator.spec.get("sources"))
    }
    artifacts = mappings_in_list(generator.spec.get("artifacts"))
    matching = (artifact for artifact in artifacts if artifact.get("name") == name.name)
    files: dict[str, tuple[Tree, str]] = {}
    for rule in mappings_in_list(next(matching, {}).get("copy")):
        # A rule looks like {from: "@alias/apps/**", to: "@artifact/apps/"}.
        alias, _, pattern = text_at(rule, "from").removeprefix("@").partition("/")
        if rule.get("strategy", "Overwrite") != "Overwrite" or alias not in sources:
            raise OutOfReachError("an artifact that merges or extracts files is not built")
        if sources[alias].get("kind") == name.kind:  # the source is an ExternalArtifact too
            raise OutOfReachError("an artifact that is made of another one is not built")
        tree = source_tree(generator, sources[alias], ROOT, context)
        destination = text_at(rule, "to").removeprefix("@artifact/")
        exclusions = strings_in(rule.get("exclude"))
        for path, new_path in _copied_paths(tree, pattern, destination):
            if not any(matches(path, exclusion) for exclusion in exclusions):
                files[join_in_tree(ROOT, new_path)] = tree, path
    return CopiedTree(files)


def _copied_paths(tree: Tree, pattern: str, destination: str) -> Iterator[tuple[str, str]]:
    """Yield the old and the new path of each file that a rule copies.

    `pattern` is a file, a folder or a glob.
    """
    if tree.file(pattern):
        is_into_folder = not destination or destination.endswith("/")
        file_name = pattern.rpartition("/")[2]
        yield pattern, (destination + file_name if is_into_folder else destination)
    elif tree.is_folder(pattern):  # as with cp -r, the folder itself is copied
        folder = join_in_tree(ROOT, pattern)
        parent = folder.rpartition("/")[0]
        for path in tree.files_below(folder):
            yield path, f"./{destination}/{path[len(parent) :]}"
    else:  # the folders before the first wildcard are not copied
        fixed_prefix = re.split(r"[*?{]", pattern)[0]
        folder = fixed_prefix.rpartition("/")[0]
        for path in tree.files_below(folder or ROOT):
            if matches(path, pattern):
                yield path, f"./{destination}/{path[len(folder) :]}"
