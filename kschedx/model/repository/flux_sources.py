"""Finds the sources, ConfigMaps and Secrets that the objects of Flux refer to.

Upstream: fluxcd/pkg sourceignore; the specifications of source-controller (v1) and source-watcher
(v1beta1).
Differences: the files that Flux ignores by default are ignored beside a user's rules too.
"""

from __future__ import annotations

import base64
import re
from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Any, Final

from kschedx.base.path_patterns import matches
from kschedx.base.words import printable
from kschedx.model.ecosystem.custom_resources import text_at
from kschedx.model.repository.builds import Item, Name, mapping_or_empty, strings_in
from kschedx.model.repository.context import Context
from kschedx.model.repository.git import repository_name
from kschedx.model.repository.plain_values import format_scalar
from kschedx.model.repository.problems import OutOfReachError, RenderError
from kschedx.model.repository.source_fields import FIELDS, require_read
from kschedx.model.repository.tree import ROOT, CopiedTree, IgnoringTree, Tree, within
from kschedx.model.snapshot.custom_resources import mappings_in_list

OWN_NAME: Final = "flux-system"
"""The GitRepository that Flux's installation creates, so that the repository may lack it."""
_PINS: Final = ("commit", "name", "semver", "tag")
_IGNORED: Final = """.github/ .circleci/ .travis.yml .gitlab-ci.yml appveyor.yml .drone.yml
    cloudbuild.yaml codeship-services.yml codeship-steps.yml .goreleaser.yml .sops.yaml
    .flux.yaml"""


def content_of(item: Item) -> dict[str, str]:
    """Return the entries of a ConfigMap or a Secret."""
    entries = {
        key: format_scalar(value) for key, value in mapping_or_empty(item.value.get("data")).items()
    }
    if item.name.kind == "Secret" and "sops" not in item.value:
        try:
            entries = {k: base64.b64decode(v).decode(errors="replace") for k, v in entries.items()}
        except ValueError as error:
            raise RenderError(f"{item.name} is not valid base64") from error
    return entries | {
        k: format_scalar(v) for k, v in mapping_or_empty(item.value.get("stringData")).items()
    }


def is_taken_as_absent(reference: Mapping[str, Any], context: Context) -> bool:
    """Return whether to go on without an object that the repository lacks, and note that.

    A Secret is usually created in another way, so it may well exist.
    """
    is_absent = bool(reference.get("optional")) and reference.get("kind") == "ConfigMap"
    if is_absent:
        name = printable(text_at(reference, "name"))
        context.note(
            f"the optional ConfigMap {name} is not in the repository, so it counts as absent"
        )
    return is_absent


def referenced(item: Item, reference: Mapping[str, Any]) -> Name:
    """Return the name of the object that a reference in `item` stands for."""
    namespace = text_at(reference, "namespace") or item.name.namespace
    return Name(text_at(reference, "kind"), namespace, text_at(reference, "name"))


def find_source(name: Name, context: Context) -> Item:
    """Return a source whose fields are all known. Raises OutOfReachError or NotYetError."""
    if (found := context.find(name)) is None:
        raise OutOfReachError(f"the {name.kind or 'source'} is not in the repository")
    require_read(name.kind, found.spec, f"its {name.kind}")
    return found


def common_definition(items: Sequence[Item]) -> Item | None:
    """Return a source that several files may define; None if no file does.

    A patch agrees with the definition if it sets nothing else that decides what is read. Raises
    OutOfReachError if the files disagree, since it is not known which of them the cluster has.
    """
    if not items:
        return None
    # Flux requires an interval of most sources, so an object without one is likely a patch.
    whole = [item for item in items if "interval" in item.spec] or items
    fields = _deciding_fields(whole[0])
    for item in items:
        own = _deciding_fields(item)
        agrees = own == fields if item in whole else own.items() <= fields.items()
        if not agrees and item.name.name == OWN_NAME:
            return None  # it is taken for this repository, however the clusters define it
        if not agrees:
            raise OutOfReachError(f"the repository defines the {item.name.kind} in several ways")
    return whole[0]


def _deciding_fields(source: Item) -> dict[str, Any]:
    """Return the fields of a source's spec that decide which files it has."""
    kind = source.name.kind
    without_effect = FIELDS[kind].without_effect.split() if kind in FIELDS else []
    fields = {key: value for key, value in source.spec.items() if key not in without_effect}
    if kind == "GitRepository" and "url" in fields:
        fields["url"] = repository_name(text_at(fields, "url"))
    return fields


def source_tree(item: Item, reference: Mapping[str, Any], path: str, context: Context) -> Tree:
    """Return the files of the source that an object refers to."""
    name = referenced(item, reference)
    if name.kind == "ExternalArtifact":
        return _artifact(
            find_source(name._replace(kind="ArtifactGenerator"), context), name, context
        )
    if not name.kind:
        raise OutOfReachError("it names no source, so it may be a patch")
    if name.kind != "GitRepository":
        raise OutOfReachError("a source that is no GitRepository is not read")
    is_own = name.name == OWN_NAME
    spec = {} if is_own and not context.find(name) else find_source(name, context).spec
    tree = context.tree
    if spec and not (is_own and tree.is_folder(path)):
        pins = [text_at(spec, f"ref.{key}") for key in _PINS]
        revision = next(filter(None, pins), text_at(spec, "ref.branch"))
        tree = context.repository(text_at(spec, "url"), revision, path, is_pinned=any(pins))
    return _archived(tree, tuple(strings_in(spec.get("sparseCheckout"))), text_at(spec, "ignore"))


@lru_cache(maxsize=64)  # charts are cached by their tree
def _archived(tree: Tree, folders: tuple[str, ...], ignore: str) -> Tree:
    """Return the files of a repository that get into its artifact."""
    only = ["/*", *(f"!/{within(ROOT, folder)}/" for folder in folders)] if folders else []
    return IgnoringTree(tree, ".sourceignore", "\n".join((*only, *_IGNORED.split())), ignore)


def _artifact(generator: Item, name: Name, context: Context) -> Tree:
    """Return the files that an ArtifactGenerator copies into an artifact."""
    sources = {
        text_at(each, "alias"): each for each in mappings_in_list(generator.spec.get("sources"))
    }
    artifacts = (
        a for a in mappings_in_list(generator.spec.get("artifacts")) if a.get("name") == name.name
    )
    files: dict[str, tuple[Tree, str]] = {}
    for rule in mappings_in_list(next(artifacts, {}).get("copy")):
        alias, _, pattern = text_at(rule, "from").removeprefix("@").partition("/")
        if rule.get("strategy", "Overwrite") != "Overwrite" or alias not in sources:
            raise OutOfReachError("an artifact that merges or extracts files is not built")
        if sources[alias].get("kind") == name.kind:
            raise OutOfReachError("an artifact that is made of another one is not built")
        tree = source_tree(generator, sources[alias], ROOT, context)
        to = text_at(rule, "to")
        for path, copy in _copies(tree, pattern, to.removeprefix("@artifact/")):
            if not any(matches(path, each) for each in strings_in(rule.get("exclude"))):
                files[within(ROOT, copy)] = tree, path
    return CopiedTree(files)


def _copies(tree: Tree, pattern: str, to: str) -> Iterator[tuple[str, str]]:
    """Yield the paths that a rule copies, each with its new path."""
    if tree.file(pattern):
        yield pattern, to + pattern.rpartition("/")[2] if to[-1:] in "/" else to
    elif tree.is_folder(pattern):  # as with cp -r, the folder itself is copied
        folder = within(ROOT, pattern)
        start = len(folder.rpartition("/")[0])
        yield from ((path, f"./{to}/{path[start:]}") for path in tree.below(folder))
    else:
        folder = re.split(r"[*?{]", pattern)[0].rpartition("/")[0]
        paths = (path for path in tree.below(folder or ROOT) if matches(path, pattern))
        yield from ((path, f"./{to}/{path[len(folder) :]}") for path in paths)
