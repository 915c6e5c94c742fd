"""Turns the Kustomizations and HelmReleases of Flux into builds.

Upstream: fluxcd/pkg kustomize/kustomize_generator.go and chartutil/values.go; the specifications
of kustomize-controller (v1), helm-controller (v2) and source-watcher (v1beta1).
Differences: nothing is decrypted, and a variable from a Secret is never filled in.
"""

from __future__ import annotations

import base64
import hashlib
import re
from collections.abc import Iterator, Mapping, Sequence
from posixpath import relpath
from typing import Any, Final

from kschedx.base.record import replace
from kschedx.ecosystem.custom_resources import text_at
from kschedx.ecosystem.deploy_tools import FLUX, FLUX_RELEASE, RELEASE_NAME
from kschedx.snapshot.custom_resources import value_at
from kschedx.snapshot.files.sources import is_encrypted
from kschedx.snapshot.files.unrendered import KUSTOMIZATION_FILES
from kschedx.snapshot.repository.builds import (
    Build,
    Item,
    Name,
    as_json,
    items_in,
    listed,
    mapping,
    mappings,
    texts,
)
from kschedx.snapshot.repository.charts import Chart, local_chart, remote_chart
from kschedx.snapshot.repository.context import Context, source_path
from kschedx.snapshot.repository.downloads import Downloads, RemoteChart
from kschedx.snapshot.repository.helm import HelmBuild
from kschedx.snapshot.repository.kustomize import (
    Collector,
    as_documents,
    kustomization_in,
    kustomize,
    with_named,
)
from kschedx.snapshot.repository.patterns import is_ignored, matches
from kschedx.snapshot.repository.plain_values import written
from kschedx.snapshot.repository.problems import OutOfReachError, RenderError
from kschedx.snapshot.repository.programs import ProgramError
from kschedx.snapshot.repository.tree import ROOT, CopiedTree, File, Tree, within
from kschedx.snapshot.repository.variables import Variables
from kschedx.snapshot.snapshot import Source

_BOOTSTRAPPED: Final = Name("GitRepository", "flux-system", "flux-system")
"""The source that Flux's installation creates for the repository itself."""
_MAX_RELEASE_NAME: Final = 53
_PINS: Final = ("commit", "name", "semver", "tag")


def kustomization(item: Item, source: Source, context: Context) -> list[Build]:
    """Return the build of a Kustomization. Raises NotRenderedError or NotYetError."""
    spec, variables = item.spec, _variables(item, context)
    # The Kustomization that deploys itself may get its path from its own variables.
    path = source_path((variables or Variables({})).in_text(text_at(spec, "path")))
    tree = _source(item, mapping(spec.get("sourceRef")), path, context)
    if not tree.is_folder(path):
        raise RenderError(f"its path {path} does not exist")
    found = kustomization_in(tree, path)
    value: dict[str, Any] = dict(found[1]) if found else {"resources": [*_resources(tree, path)]}
    fields = {
        "targetNamespace": "namespace",
        "namePrefix": "namePrefix",
        "nameSuffix": "nameSuffix",
    }
    value |= {own: spec[field] for field, own in fields.items() if spec.get(field)}
    components = texts(spec.get("components"))
    if spec.get("ignoreMissingComponents"):
        components = [each for each in components if tree.is_folder(within(path, each))]
    value["components"] = [*listed(value.get("components")), *components]
    value["patches"] = [*listed(value.get("patches")), *_patches(spec)]
    value["images"] = with_named(value.get("images"), mappings(spec.get("images")))
    collector = Collector(context.tools.downloads, context.tools.server)
    build = collector.build(tree, path, value, item.name, source)
    return [
        replace(
            build,
            variables=variables,
            destination=_destination(spec),
            prunes=bool(spec.get("prune")),
            labels=_marks(item, FLUX.mark),
            annotations=mapping(value_at(spec, "commonMetadata.annotations")),
        )
    ]


def _patches(spec: Mapping[str, Any]) -> list[dict[str, Any]]:
    patches = mappings(spec.get("patches"))
    return [{key: each[key] for key in ("patch", "target") if key in each} for each in patches]


def _marks(item: Item, mark: str) -> dict[str, str]:
    own = {mark: item.name.name, f"{mark}space": item.name.namespace}
    return mapping(value_at(item.spec, "commonMetadata.labels")) | own


def _destination(spec: Mapping[str, Any]) -> str:
    paths = "kubeConfig.secretRef.name", "kubeConfig.configMapRef.name"
    return "".join(text_at(spec, path) for path in paths)


def _resources(tree: Tree, top: str) -> Iterator[str]:
    """Yield the resources of a folder without a kustomization."""
    ignore = tree.file(".sourceignore")
    rules = ignore.content.decode(errors="replace").splitlines() if ignore else []
    taken: tuple[str, ...] = ()
    paths = [path for path in tree.below(top) if not is_ignored(path, rules)]
    for inner, _, name in sorted(path.rpartition("/") for path in paths):
        if f"{inner}/".startswith(taken) or name.startswith("."):
            continue
        if inner and inner != top and kustomization_in(tree, inner):
            taken += (f"{inner}/",)
            yield f"./{relpath(inner, top)}"
        elif name.endswith((".yaml", ".yml")):
            content = (tree.file(within(inner, name)) or File(b"")).content
            if b"kind" in content or is_encrypted(content):
                yield f"./{relpath(within(inner, name), top)}"


def _variables(item: Item, context: Context) -> Variables | None:
    """Return the variables of a Kustomization; None if it has none, as nothing is then replaced."""
    settings, is_complete = mapping(item.spec.get("postBuild")), True
    values: dict[str, str | None] = {}
    for reference in mappings(settings.get("substituteFrom")):
        found = context.find(_referenced(item, reference))
        if found is None:
            is_complete = False
        elif found.name.kind == "Secret" or "sops" in found.value:
            values |= dict.fromkeys(_content(found))
        else:
            values |= {key: text.replace("\n", "") for key, text in _content(found).items()}
    values |= {key: written(value) for key, value in mapping(settings.get("substitute")).items()}
    is_used = values or not is_complete or settings.get("substituteStrategy") == "Always"
    return Variables(values, is_complete) if is_used else None


def _content(item: Item) -> dict[str, str]:
    """Return the entries of a ConfigMap or a Secret."""
    entries = {key: written(value) for key, value in mapping(item.value.get("data")).items()}
    if item.name.kind == "Secret" and "sops" not in item.value:
        try:
            entries = {k: base64.b64decode(v).decode(errors="replace") for k, v in entries.items()}
        except ValueError as error:
            raise RenderError(f"{item.name} is not valid base64") from error
    return entries | {k: written(v) for k, v in mapping(item.value.get("stringData")).items()}


def _referenced(item: Item, reference: Mapping[str, Any]) -> Name:
    namespace = text_at(reference, "namespace") or item.name.namespace
    return Name(text_at(reference, "kind"), namespace, text_at(reference, "name"))


def _find_source(name: Name, context: Context) -> Item:
    if (found := context.find(name)) is None:
        raise OutOfReachError(f"the {name.kind or 'source'} is not in the repository")
    return found


def _source(item: Item, reference: Mapping[str, Any], path: str, context: Context) -> Tree:
    """Return the files of the source that an object refers to."""
    name = _referenced(item, reference)
    if name.kind == "ExternalArtifact":
        return _artifact(
            _find_source(name._replace(kind="ArtifactGenerator"), context), name, context
        )
    if name.kind != _BOOTSTRAPPED.kind:
        raise OutOfReachError("a source that is no GitRepository is not read")
    if name.name == _BOOTSTRAPPED.name and (context.tree.is_folder(path) or not context.find(name)):
        return context.tree
    spec = _find_source(name, context).spec
    pins = [text_at(spec, f"ref.{key}") for key in _PINS]
    revision = next(filter(None, pins), text_at(spec, "ref.branch"))
    return context.repository(text_at(spec, "url"), revision, path, is_pinned=any(pins))


def _artifact(generator: Item, name: Name, context: Context) -> Tree:
    """Return the files that an ArtifactGenerator copies into an artifact."""
    sources = {text_at(each, "alias"): each for each in mappings(generator.spec.get("sources"))}
    artifacts = (a for a in mappings(generator.spec.get("artifacts")) if a.get("name") == name.name)
    files: dict[str, tuple[Tree, str]] = {}
    for rule in mappings(next(artifacts, {}).get("copy")):
        alias, _, pattern = text_at(rule, "from").removeprefix("@").partition("/")
        if rule.get("strategy", "Overwrite") != "Overwrite" or alias not in sources:
            raise OutOfReachError("an artifact that merges or extracts files is not built")
        if sources[alias].get("kind") == name.kind:
            raise OutOfReachError("an artifact that is made of another one is not built")
        tree, to = _source(generator, sources[alias], ROOT, context), text_at(rule, "to")
        for path, copy in _copies(tree, pattern, to.removeprefix("@artifact/")):
            if not any(matches(path, each) for each in texts(rule.get("exclude"))):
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


class FluxRelease(HelmBuild, dict=True, kw_only=True):
    """The build of a HelmRelease."""

    post_renderers: Sequence[Mapping[str, Any]] = ()
    """Kustomizations without resources, which change the objects in turn."""

    @property
    def settings(self) -> Any:
        return super().settings, self.post_renderers

    def render(self, downloads: Downloads) -> list[Item]:
        items = super().render(downloads)
        by_name = {item.name: item for item in items}
        for changes in self.post_renderers if items else ():
            files = {
                "all.yaml": as_documents([item.value for item in items]),
                KUSTOMIZATION_FILES[0]: as_json({"resources": ["all.yaml"], **changes}),
            }
            try:
                changed = items_in(kustomize(files, ROOT), str(self.name))
            except ProgramError as error:
                raise self.failure("a post-renderer", error) from error
            items = [replace(by_name.get(each.name, each), value=each.value) for each in changed]
        return items


def helm_release(item: Item, source: Source, context: Context) -> list[Build]:
    """Return the build of a HelmRelease. Raises NotRenderedError or NotYetError."""
    spec, target = item.spec, text_at(item.spec, "targetNamespace")
    chart, files = _chart(item, context)
    values, options, secrets = _values_from(item, context)
    renderers = (mapping(each.get("kustomize")) for each in mappings(spec.get("postRenderers")))
    release = text_at(spec, "releaseName") or _short(f"{target}-{item.name.name}".removeprefix("-"))
    build = FluxRelease(
        name=item.name,
        source=source,
        chart=chart,
        release=release,
        namespace=target or item.name.namespace or context.tools.namespace,
        server=context.tools.server,
        values=(*files, *values, File(as_json(mapping(spec.get("values"))))),
        options=options,
        has_defaults=not files,
        values_field=("spec", "values"),
        post_renderers=[{"patches": _patches(r), "images": r.get("images")} for r in renderers],
        secrets=secrets,
        destination=_destination(spec),
        prunes=True,
        labels=_marks(item, FLUX_RELEASE.mark),
        annotations={RELEASE_NAME: release},
    )
    return [build.with_files()]


def _short(release: str) -> str:
    if len(release) <= _MAX_RELEASE_NAME:
        return release
    return f"{release[:40]}-{hashlib.sha256(release.encode(errors='replace')).hexdigest()[:12]}"


def _chart(item: Item, context: Context) -> tuple[Chart, list[File]]:
    """Return a release's chart, and the files that replace its default values."""
    spec = mapping(value_at(item.spec, "chart.spec"))
    if reference := mapping(item.spec.get("chartRef")):
        name = _referenced(item, reference)
        if name.kind == "ExternalArtifact":
            return local_chart(_source(item, reference, ROOT, context), ROOT), []
        item = _find_source(name, context)
        spec = item.spec
        if name.kind == "OCIRepository":
            repository, _, chart = text_at(spec, "url").rpartition("/")
            version = text_at(spec, "ref.semver") or text_at(spec, "ref.tag").replace("_", "+")
            return remote_chart(RemoteChart(repository, chart, version)), []
    reference, chart = mapping(spec.get("sourceRef")), text_at(spec, "chart")
    paths = texts(spec.get("valuesFiles"))
    if reference.get("kind") == "HelmRepository":
        url = text_at(_find_source(_referenced(item, reference), context).spec, "url")
        if paths not in ([], ["values.yaml"]):
            raise OutOfReachError("files of values within a remote chart are not read")
        return remote_chart(RemoteChart(url, chart, text_at(spec, "version"))), []
    tree = _source(item, reference, source_path(chart), context)
    files = [tree.file(source_path(path)) for path in paths]
    if None in files and not spec.get("ignoreMissingValuesFiles"):
        raise RenderError(f"its file of values {paths[files.index(None)]} does not exist")
    return local_chart(tree, source_path(chart)), list(filter(None, files))


def _values_from(item: Item, context: Context) -> tuple[list[File], list[str], frozenset[str]]:
    """Return the files and the options for `valuesFrom`, and the secrets in them."""
    files, options, secrets = list[File](), list[str](), set[str]()
    for reference in mappings(item.spec.get("valuesFrom")):
        name, path = _referenced(item, reference), text_at(reference, "targetPath")
        if path and name.kind == "Secret":  # a single value, such as a password
            options.append(f"--set-string={path}=unknown")
            continue
        found = context.find(name)
        if found is None or "sops" in found.value:
            state = "not in the repository" if found is None else "encrypted"
            raise OutOfReachError(f"some values are in a {name.kind} that is {state}")
        text = _content(found).get(text_at(reference, "valuesKey") or "values.yaml", "")
        if name.kind == "Secret":
            secrets.update(re.findall(r"""(?m)(?:: +|- +)["']?(.*?)["']?$""", text))
        if path:
            options.append(f"--set={path}={text}")
        else:
            files.append(File(text.encode(errors="replace")))
    return files, options, frozenset(secrets)
