"""Tells whether the AppProject of an Application forbids what that Application deploys.

Argo CD deploys nothing of an Application whose destination, source or objects its project does not
allow. A repository may define a project several times, as for several clusters, and may patch it.
So something counts as forbidden only if each definition that may apply certainly forbids it.

Upstream: argoproj/argo-cd pkg/apis/application/v1alpha1/app_project_types.go, and
GetAppProjectByName and ValidatePermissions in util/argo/argo.go.
Differences: `sourceNamespaces`, `permitOnlyProjectScopedClusters`, sync windows, signatures, hooks
and custom resources are not looked at.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import product
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import (
    Address,
    mapping_or_empty,
    mappings_in_list,
    text_at,
    value_at,
)
from kschedx.base.path_patterns import MAX_WILDCARDS, matches
from kschedx.base.record import Record
from kschedx.input.files.gitops_objects import Conflict
from kschedx.input.repository.argo_cd import OWN_CLUSTER
from kschedx.input.repository.builds import Item, is_namespaced, strings_in
from kschedx.input.repository.helm import UNKNOWN_VALUE
from kschedx.input.repository.rendering import Rendering
from kschedx.input.repository.roots import manifest_paths, objects_in_file
from kschedx.input.repository.tree import Tree, content_of
from kschedx.input.repository.unknown_values import has_only_defaults

_EITHER: Final = frozenset({True, False})
"""The results of a comparison with something unknown."""
_PLACEHOLDER_SIGNS: Final = ("$", "{{", "<", "ENC[", UNKNOWN_VALUE)
_HOOK_ANNOTATIONS: Final = frozenset({"argocd.argoproj.io/hook", "helm.sh/hook"})
_SSH_URL: Final = lazy_compile(r"[^/:]*@[^@]+")
_RULES_FOR_OBJECTS: Final = (
    "destinations",
    "clusterResourceBlacklist",
    "clusterResourceWhitelist",
    "namespaceResourceBlacklist",
    "namespaceResourceWhitelist",
)
_RULE_FIELD: Final = f"(?:sourceRepos|{'|'.join(_RULES_FOR_OBJECTS)})".encode()
_RULE: Final = lazy_compile(_RULE_FIELD)
_PATH_OF_RULE: Final = lazy_compile(rb"spec[/.]" + _RULE_FIELD)
_KEYWORD: Final = lazy_compile(
    rb"AppProject|globalProjects|secret-type|clusterCredentials|spec[/.]" + _RULE_FIELD
)
_SECRET_TYPE: Final = lazy_compile(rb"argoproj\.io/secret-type\W+(cluster|repository)")
_PROJECT_KEY: Final = lazy_compile(rb"\bproject\"?[:=]")
_DEFINITION: Final = lazy_compile(rb"""(?m)^kind: *["']?AppProject\b""")
_DOCUMENT_START: Final = lazy_compile(rb"(?m)^---.*\n")
_MAY_HAVE_CLUSTER: Final = "a cluster that is registered for that project outside git is allowed"
_MAY_HAVE_REPOSITORY: Final = (
    "a repository that is registered for that project outside git is allowed"
)


class _ProjectFiles(Record):
    """What the files of a repository, as they are written, say about its projects."""

    definitions: Sequence[Item]
    patching_files: frozenset[str]
    """The files with a patch or a template that may set the rules of a project."""
    has_global_projects: bool
    """Whether Argo CD's settings add the rules of one project to others."""
    registered: frozenset[str]
    """"cluster" and "repository", if a Secret adds one of these to some project."""


def is_project(item: Item) -> bool:
    """Return whether an object is an AppProject of Argo CD."""
    return item.name.kind == "AppProject" and item.group == "argoproj.io"


def narrowed_projects(before: Sequence[Rendering], now: Sequence[Rendering]) -> set[str]:
    """Return the names of the rendered projects that may forbid more objects than before."""
    old_projects = list(_projects_in(before))
    narrowed = set[str]()
    for new in _projects_in(now):
        old_specs = [old.spec for old in old_projects if old.name == new.name]
        if (
            old_specs
            and new.spec not in old_specs
            and any(_is_narrower(new.spec, old) for old in old_specs)
        ):
            narrowed.add(new.name.name)
    return narrowed


def _projects_in(renderings: Sequence[Rendering]) -> Iterator[Item]:
    for rendering in renderings:
        for output in rendering.outputs.values():
            yield from filter(is_project, output.items)


def _is_narrower(new: Mapping[str, Any], old: Mapping[str, Any]) -> bool:
    for field in _RULES_FOR_OBJECTS:
        old_entries = mappings_in_list(old.get(field))
        new_entries = mappings_in_list(new.get(field))
        added = [entry for entry in new_entries if entry not in old_entries]
        # Without this list, all namespaced kinds are allowed.
        begins_whitelist = field == "namespaceResourceWhitelist" and not old_entries
        if added and (field.endswith("Blacklist") or begins_whitelist):
            return True
        adds_negation = any(str(value).startswith("!") for each in added for value in each.values())
        if adds_negation or any(entry not in new_entries for entry in old_entries):
            return True
    return False


class Projects:
    """The AppProjects of some renderings of one version of a repository."""

    def __init__(self, renderings: Sequence[Rendering], is_excluded: Callable[[str], bool]) -> None:
        self._renderings = renderings
        self._is_excluded = is_excluded
        self._rendered: dict[str, list[Item]] = {}
        self._uncertain = set[str]()
        """The projects that may be deployed differently than they were rendered."""
        for rendering in renderings:
            for name, output in rendering.outputs.items():
                for project in filter(is_project, output.items):
                    self._rendered.setdefault(project.name.name, []).append(project)
                    chain = [rendering.builds[each] for each in rendering.dependency_chain(name)]
                    lacks_input = any(
                        has_only_defaults(build) or build.omitted_parts for build in chain
                    )
                    if lacks_input or not project.is_checkable:
                        self._uncertain.add(project.name.name)

    def has_rendered(self, name: str) -> bool:
        return name in self._rendered

    def conflicts(self, application: Item, objects: Sequence[Item]) -> list[Conflict]:
        """Return what the project forbids of an Application, which deploys `objects`."""
        name = text_at(application.spec, "project") or "default"
        rendered = self._rendered.get(name, [])
        # Most Applications are allowed, or have the project that Argo CD creates by itself. These
        # need no search of all files.
        is_allowed = rendered and not _forbidden_by_all(rendered, application, objects)
        if is_allowed or name in self._uncertain or (name == "default" and not rendered):
            return []
        files = _project_files(self._renderings[0].tree)
        rendered_paths = self._rendered_paths()
        if files.has_global_projects or not files.patching_files <= rendered_paths:
            return []
        written = [
            project
            for project in files.definitions
            if project.name.name == name and _file_of(project) not in rendered_paths
        ]
        definitions = [*rendered, *written]
        if all(self._is_excluded(_file_of(project)) for project in definitions):
            return []
        conflicts = _forbidden_by_all(definitions, application, objects)
        return [
            conflict for registrable, conflict in conflicts if registrable not in files.registered
        ]

    def _rendered_paths(self) -> set[str]:
        """Return the files whose effect on projects is in the outputs."""
        paths = set[str]()
        for rendering in self._renderings:
            for name, output in rendering.outputs.items():
                if output.error is None:
                    paths.update(rendering.builds[name].input_paths)
        # The patches of a Kustomization of Flux take effect in its own build, which may not run.
        for rendering in self._renderings:
            for build in rendering.pending:
                if build.name.kind == "Kustomization":
                    paths.discard(build.source.file)
        return paths


def _file_of(project: Item) -> str:
    return project.source.file if project.source else ""


@lru_cache(maxsize=2)  # the work tree and the base
def _project_files(tree: Tree) -> _ProjectFiles:
    definitions: list[Item] = []
    patching_files = set[str]()
    has_global_projects = False
    registered = set[str]()
    for path in manifest_paths(tree):
        content = content_of(tree, path)
        if not _KEYWORD.search(content):
            continue
        projects = list(filter(is_project, objects_in_file(tree, path)))
        definitions += projects
        for text in _DOCUMENT_START.split(content):
            if b"openAPIV3Schema" in text:
                continue
            has_global_projects |= b"globalProjects" in text
            if _PROJECT_KEY.search(text):
                registered.update(kind.decode() for kind in _SECRET_TYPE.findall(text))
                if b"clusterCredentials" in text:  # in the values of Argo CD's chart
                    registered.add("cluster")
            is_plain = projects and _DEFINITION.search(text) and b"{{" not in text
            sets_rules = b"AppProject" in text and _RULE.search(text)
            if (sets_rules and not is_plain) or _PATH_OF_RULE.search(text):
                patching_files.add(path)
    return _ProjectFiles(
        definitions, frozenset(patching_files), has_global_projects, frozenset(registered)
    )


def _forbidden_by_all(
    definitions: Sequence[Item], application: Item, objects: Sequence[Item]
) -> list[tuple[str, Conflict]]:
    """Return the result of `_forbidden_by` that all definitions of a project agree on."""
    first, *others = (list(_forbidden_by(each, application, objects)) for each in definitions)
    subjects = [{conflict.subject for _, conflict in other} for other in others]
    return [pair for pair in first if all(pair[1].subject in other for other in subjects)]


def _forbidden_by(
    project: Item, application: Item, objects: Sequence[Item]
) -> Iterator[tuple[str, Conflict]]:
    """Yield what a project forbids, each after the kind of Secret that could allow it, if any."""
    project_name = f"AppProject {project.name.name}"
    destination = mapping_or_empty(application.spec.get("destination"))
    entries = mappings_in_list(project.spec.get("destinations"))
    namespace = text_at(destination, "namespace")
    cluster = _cluster_of(destination)
    # Argo CD adds the clusters of a project to its destinations. That is not to be expected for
    # its own cluster, or for one that the project lists with some namespaces.
    is_listed = any(
        _results(text_at(entry, key), value) == {True}
        for entry in entries
        for key, value in cluster.items()
    )
    doubt = "" if is_listed or cluster["server"] in OWN_CLUSTER else _MAY_HAVE_CLUSTER

    if _forbids_destination(entries, cluster, namespace):
        path: Address = ("spec", "destination")
        why = f"is not among the destinations of {project_name}"
        if is_listed and namespace:
            path += ("namespace",)
            why = f"is {namespace}, which {project_name} does not allow"
        yield "cluster", Conflict(path, why, f"destination {namespace}", doubt)

    patterns = strings_in(project.spec.get("sourceRepos"))
    for path, url in _repositories_of(application.spec):
        if _forbids_repository(patterns, url):
            why = f"is not among the sourceRepos of {project_name}"
            yield "repository", Conflict(path, why, str(path), _MAY_HAVE_REPOSITORY)

    reported = {namespace}
    for item in objects:
        annotations = mapping_or_empty(value_at(item.value, "metadata.annotations"))
        is_in_namespace = is_namespaced(item)
        if is_in_namespace is None or not _HOOK_ANNOTATIONS.isdisjoint(annotations):
            continue
        path = "spec", "project"
        kind = item.name.kind
        if kind not in reported and _forbids_kind(project.spec, item):
            reported.add(kind)
            why = f"is {project.name.name}, which does not allow the kind of {item.name}"
            yield "", Conflict(path, why, kind)
        other = item.name.namespace
        if is_in_namespace and other and other not in reported:
            reported.add(other)
            if _forbids_destination(entries, cluster, other):
                why = f"is {project.name.name}, which does not allow the namespace of {item.name}"
                yield "cluster", Conflict(path, why, f"namespace {other}", doubt)


def _results(pattern: str, value: str | None, *, any_depth: bool = True) -> frozenset[bool]:
    """Return the results that a pattern, perhaps negated by `!`, may have. None is any value."""
    if pattern == "*":
        return frozenset({True})
    if value is None:
        return _EITHER if pattern else frozenset({False})
    has_placeholder = any(sign in pattern or sign in value for sign in _PLACEHOLDER_SIGNS)
    if has_placeholder or pattern.count("*") > MAX_WILDCARDS:
        return _EITHER
    is_match = matches(value, pattern.removeprefix("!"), any_depth=any_depth)
    return frozenset({is_match != pattern.startswith("!")})


def _cluster_of(destination: Mapping[str, Any]) -> dict[str, str | None]:
    """Return the `server` and the `name` of a cluster. Only Argo CD knows the one not given."""
    own_name, own_server = OWN_CLUSTER
    name = text_at(destination, "name")
    server = own_server if name == own_name else text_at(destination, "server").rstrip("/")
    return {"server": server or None, "name": name or None}


def _forbids_destination(
    entries: Sequence[Mapping[str, Any]], cluster: Mapping[str, str | None], namespace: str
) -> bool:
    """Return whether an entry certainly denies a destination, or none can allow it."""
    values = {**cluster, "namespace": namespace}
    may_be_allowed = False
    for entry in entries:
        patterns = {key: text_at(entry, key) for key in ("server", "name", "namespace")}
        negated = {key for key, pattern in patterns.items() if pattern.startswith("!")}
        is_denied = True
        for results in product(*(_results(patterns[key], values[key]) for key in patterns)):
            failed = {key for key, result in zip(patterns, results, strict=True) if not result}
            is_match = "namespace" not in failed and not {"server", "name"} <= failed
            may_be_allowed |= is_match
            excluded = failed & negated
            is_denied &= not is_match and (
                "name" in excluded
                or ("server" in excluded and "namespace" not in failed)
                or ("namespace" in excluded and "server" not in failed)
            )
        if is_denied:
            return True
    return not may_be_allowed


def _repositories_of(spec: Mapping[str, Any]) -> Iterator[tuple[Address, str]]:
    """Yield the path and the value of each `repoURL` that an Application uses."""
    sources: dict[Address, Any] = {("source",): spec.get("source")}
    if spec.get("sourceHydrator"):
        sources = {("sourceHydrator", "drySource"): value_at(spec, "sourceHydrator.drySource")}
    elif listed := mappings_in_list(spec.get("sources")):
        sources = {("sources", index): source for index, source in enumerate(listed)}
    for path, source in sources.items():
        if url := text_at(mapping_or_empty(source), "repoURL"):
            yield ("spec", *path, "repoURL"), url


def _forbids_repository(patterns: Sequence[str], url: str) -> bool:
    may_be_allowed = False
    for pattern in patterns:
        negation = "!" if pattern.startswith("!") else ""
        normalized = negation + _normalize_url(pattern.removeprefix("!"))
        results = _results(normalized, _normalize_url(url), any_depth=False)
        if negation and True not in results:
            return True
        may_be_allowed |= True in results
    return not may_be_allowed


def _normalize_url(url: str) -> str:
    """Upstream: NormalizeGitURL. The HTTPS and the SSH address of a repository stay different."""
    url = url.strip().lower()
    if _SSH_URL.fullmatch(url):
        url = url.replace(":", "/", 1)
    return re.sub(r"^ssh://|\.git$", "", url)


def _forbids_kind(spec: Mapping[str, Any], item: Item) -> bool:
    scope = "namespace" if is_namespaced(item) else "cluster"

    def results_in(field: str) -> Iterator[frozenset[bool]]:
        for entry in mappings_in_list(spec.get(field)):
            of_group = _results(text_at(entry, "group"), item.group)
            of_kind = _results(text_at(entry, "kind"), item.name.kind)
            of_name = _results(text_at(entry, "name") or "*", item.name.name)
            yield frozenset(map(all, product(of_group, of_kind, of_name)))

    allowed = f"{scope}ResourceWhitelist"
    allows_all = scope == "namespace" and spec.get(allowed) is None  # an empty list allows none
    may_be_allowed = allows_all or any(True in results for results in results_in(allowed))
    is_denied = any(False not in results for results in results_in(f"{scope}ResourceBlacklist"))
    return is_denied or not may_be_allowed
