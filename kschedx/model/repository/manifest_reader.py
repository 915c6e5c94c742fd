"""Turns the outputs of a cluster's builds into the manifests that `check` simulates."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.base.words import join_names, printable
from kschedx.model.ecosystem.custom_resources import makes_pods, text_at
from kschedx.model.ecosystem.deploy_tools import ARGO_CD, ARGO_CD_DELETION, FLUX, FLUX_RELEASE
from kschedx.model.ecosystem.tool_options import ARGO_CD_SERVER_SIDE
from kschedx.model.repository.builds import Build, Item, Name, PlainFiles, as_json, mapping_or_empty
from kschedx.model.repository.clusters import ClusterBuilds, Part, shown_name
from kschedx.model.repository.helm import HelmBuild
from kschedx.model.repository.problems import (
    UNKNOWN_VARIABLE,
    ExcludedError,
    OutOfReachError,
    ParseError,
    RenderError,
    SetupError,
)
from kschedx.model.repository.rendering import DECLARATIONS, Output, Rendering
from kschedx.model.repository.repository import Rendered, Repository
from kschedx.model.repository.roots import FILE, FOLDER
from kschedx.model.repository.tree import ROOT
from kschedx.model.repository.unknown_values import (
    errors_in_values,
    has_only_defaults,
    may_lack_values,
    values_files_near,
)
from kschedx.model.snapshot.files.manifest import Manifest, ManifestKey
from kschedx.model.snapshot.files.manifest_builder import Unread
from kschedx.model.snapshot.files.manifests import (
    Deployer,
    Manifests,
    error_in,
    has_pods,
    manifests_of,
)
from kschedx.model.snapshot.files.sources import ENCRYPTED, Document, in_utf_8
from kschedx.model.snapshot.files.unrendered import HELMFILE, VARIABLE, Unrendered
from kschedx.model.snapshot.snapshot import Source

Around = Sequence[tuple[Build, Item]]
"""The objects of unchanged builds that both versions of the manifests get."""


class ManifestReader:
    """Reads the manifests of a cluster, and says which of its builds and files give none."""

    def __init__(self, repository: Repository, namespace: str, *, skips_others: bool) -> None:
        self._repository = repository
        self._namespace = namespace
        self._skips = skips_others
        # Beside kustomizations and charts, a stray patch or file of values is no mistake.
        self._skips_strays = skips_others or any(root.tool != FOLDER for root in repository.roots)

    def read(
        self, cluster: ClusterBuilds, others: Sequence[Document] = (), around: Around = ()
    ) -> Manifests:
        """Return a cluster's manifests. Raises KschedxError for a named file that is not valid."""
        return self._manifests([(p.rendered.new, p.name) for p in cluster.parts], others, around)

    def read_change(
        self, cluster: ClusterBuilds, new: Manifests, around: Around = ()
    ) -> tuple[Manifests, Manifests]:
        """Return the new manifests without the errors that the base has too, and the base."""
        broken = {each.folder for each in new.unrendered if each.tool == FILE}
        base = self._read_base(cluster, broken, around)
        old = [each for each in new.unrendered if any(map(each.fails_like, base.unrendered))]
        unchanged = set(self._unchanged_plain_files(cluster))
        unread = (*new.unread, *map(_as_in_base, old))
        new = replace(
            new,
            unrendered=tuple(each for each in new.unrendered if each not in old),
            unread=tuple(each for each in unread if each.name not in unchanged),
        )
        return new, replace(base, unrendered=())

    def broken_values(self, roots: Sequence[Rendered]) -> Iterator[Unrendered]:
        """Yield the newly invalid files of values beside the charts that got only defaults."""
        for rendered in roots:
            known = dict(_broken_values(rendered.old)) if rendered.old else {}
            for path, error in _broken_values(rendered.new):
                if not (self._skips or path in known or self._repository.is_excluded(path)):
                    source = self.shown(error.source)
                    yield Unrendered(FILE, source.file, source, _located(str(error), path)[1])

    def _unchanged_plain_files(self, cluster: ClusterBuilds) -> Iterator[str]:
        for part in (part for part in cluster.parts if part.name.kind == FOLDER):
            versions = part.rendered.new, part.rendered.old
            new, old = (each.builds.get(part.name) if each else None for each in versions)
            if new and old:
                same = new.files.items() & old.files.items()
                yield from (self._repository.shown(path) for path, _ in same)

    def _read_base(
        self, cluster: ClusterBuilds, broken: Collection[str], around: Around
    ) -> Manifests:
        """Return the manifests before the change, as far as they can be rendered and read.

        What the change leaves unknown, such as its `broken` files, is left out: it is not deleted.
        """
        known = (part for part in cluster.parts if not part.rendered.is_unknown(part.name))
        builds = [(part.rendered.old, part.name) for part in known if part.rendered.old]
        outputs = (part.rendered.new.outputs.get(part.name, Output()) for part in cluster.parts)
        unknown = {item.name for output in outputs for item in output.items if not item.is_known}
        unknown.update(name for part in cluster.parts for name in _out_of_sight(part))
        manifests = self._manifests(builds, (), around, without={*unknown, *broken})
        names = [f"{each.tool} {each.folder}" for each in manifests.unrendered if each.tool != FILE]
        errors = ((name, old.outputs.get(name, Output()).error) for old, name in builds)
        gaps = (name for name, error in errors if isinstance(error, OutOfReachError))
        names += (str(shown_name(self._repository, name)) for name in gaps)
        is_tried = all(each.why for each in manifests.unrendered)
        verb = "cannot be" if is_tried else "was not"
        notes = (f"the base of {join_names(names)} {verb} rendered, so it counts as empty",)
        written = replace(manifests.written, warnings=notes if names else ())
        failed = (*manifests.unrendered, *self._failures_of_base(cluster))
        deployers = _with_deletions(manifests.deployers, cluster)
        # The objects of a removed Kustomization show what its deletion does.
        shown = set(_removed_kustomizations(cluster))
        documents = {key: each for key, each in manifests.documents.items() if key not in shown}
        return replace(
            manifests, written=written, unrendered=failed, deployers=deployers, documents=documents
        )

    def _failures_of_base(self, cluster: ClusterBuilds) -> Iterator[Unrendered]:
        for part in cluster.parts:
            old = part.rendered.old
            if old and part.name in old.outputs:
                problems = self._problems(old.builds[part.name], old.outputs[part.name])
                yield from (each for each in problems if isinstance(each, Unrendered))

    def _manifests(
        self,
        builds: Sequence[tuple[Rendering, Name]],
        others: Sequence[Document],
        around: Around,
        *,
        without: Collection[Name | str] = (),
    ) -> Manifests:
        plain = list(others)
        problems = list[Unread | Unrendered]()
        items: dict[Name, tuple[Build, Item]] = {}
        for rendering, name in (each for each in builds if each[1] in each[0].builds):
            build, output = rendering.builds[name], rendering.outputs.get(name, Output())
            if isinstance(build, PlainFiles) and build.is_as_written:
                documents = self._plain_documents(build, problems)
                plain += (each for each in documents if each.name not in without)
            else:
                problems += self._problems(build, output)
                known = (item for item in output.items if item.name not in without)
                own = {_key(item, len(items)): (build, item) for item in known}
                for key in (key for key in own if key in items):
                    problems += self._replaced(items[key], own[key])
                items |= own
        # What is wrong with an unchanged object is no problem of the change.
        rendered = [*self._documents(around, []), *self._documents(items.values(), problems)]
        manifests = manifests_of(plain, self._namespace, rendered, skip_others=self._skips_strays)
        followed = {d.item.name for rendering, _ in builds for d in rendering.declarations.values()}
        known_builds = (each.builds[name] for each, name in builds if name in each.builds)
        notes = (note for build in known_builds for note in build.notes)
        return replace(
            manifests,
            custom=tuple(
                item
                for item in manifests.custom
                if (item.group, item.kind) not in DECLARATIONS
                or followed.isdisjoint(Name(item.kind, n, item.name) for n in (item.namespace, ""))
            ),
            deployers={
                self._key_of(item): _deployer(build, item)
                for build, item in (*around, *items.values())
            },
            unread=(*manifests.unread, *(p for p in problems if isinstance(p, Unread))),
            unrendered=(*manifests.unrendered, *(p for p in problems if isinstance(p, Unrendered))),
            written=replace(
                manifests.written, warnings=(*manifests.written.warnings, *dict.fromkeys(notes))
            ),
        )

    def _replaced(self, earlier: tuple[Build, Item], later: tuple[Build, Item]) -> Iterator[Unread]:
        """Yield the build whose workload another one defines differently, from another file."""
        (build, item), (later_build, later_item) = earlier, later
        is_rival = item.source != later_item.source and item.spec != later_item.spec
        # Argo CD lets one source of an Application override another on purpose.
        is_override = _deployer_name(build.name) == _deployer_name(later_build.name)
        if is_rival and "template" in item.spec and not is_override:
            name, other = (shown_name(self._repository, each.name) for each in (build, later_build))
            why = printable(f"{other} defines {item.name} too, and only that version is checked")
            source = self.shown(item.source or build.source)
            yield Unread(f"part of {name.kind}", name.namespace, name.name, source, why)

    def _key_of(self, item: Item) -> Name:
        """Return the name under which `Manifests.deployer` looks an object up."""
        version = text_at(item.value, "apiVersion")
        manifest = Manifest.of(version, item.name.kind, item.value, Source(""), self._namespace)
        _, namespace, _ = manifest.key  # it is empty for a kind without namespaces
        return item.name._replace(namespace=namespace)

    def _plain_documents(
        self, build: PlainFiles, problems: list[Unread | Unrendered]
    ) -> Iterator[Document]:
        """Yield each file that can be read, and add the others to `problems`."""
        for path, file in build.files.items():
            name = self._repository.shown(path)
            is_named = path in self._repository.named
            try:
                document = Document(name, in_utf_8(file.content, name), discovered=not is_named)
                manifests_of([document], self._namespace, skip_others=self._skips_strays)
                _require_separate_objects(document)
            except KschedxError as error:
                if is_named and self._repository.base is None:
                    raise
                line, reason = _located(error.message, name)
                problems.append(Unrendered(FILE, name, Source(name, line, 1), reason))
            else:
                yield document

    def _problems(self, build: Build, output: Output) -> Iterator[Unread | Unrendered]:
        name = shown_name(self._repository, build.name)
        source = self.shown(build.source)
        if isinstance(output.error, ParseError):
            source = self.shown(output.error.source)
        if output.error is None:
            for gap in build.gaps:
                place = self.shown(Source(gap.file, 1, 1)) if gap.file else source
                yield Unread(f"part of {name.kind}", name.namespace, name.name, place, gap.why)
        elif isinstance(output.error, ExcludedError):
            return
        elif self._skips or isinstance(output.error, OutOfReachError):
            command = ("helmfile", "--quiet", "--file", name.name, "template")
            yield Unread(*name, source, str(output.error), command if name.kind == HELMFILE else ())
        else:
            key = f"{name.namespace}/{name.name}" if name.namespace else name.name
            lacks_program = isinstance(output.error, SetupError)
            hint = self._hint_on_values(build) if may_lack_values(build, output.error) else ""
            yield Unrendered(name.kind, key, source, str(output.error), lacks_program, hint)

    def _hint_on_values(self, chart: Build) -> str:
        """Return how to check a chart with values, and name the files that may have them."""
        repository = self._repository
        folder = chart.name.name
        hint = f"if the chart needs values, check {repository.shown(folder)} with --values FILE"
        files = [repository.shown(path) for path in values_files_near(folder, repository.tree)]
        return printable(f"{hint}, such as {join_names(files, 'or')}" if files else hint)

    def _documents(
        self, items: Iterable[tuple[Build, Item]], problems: list[Unread | Unrendered]
    ) -> Iterator[Document]:
        """Yield each object that can be read, and add the others to `problems`."""
        for build, item in items:
            source = self.shown(item.source or build.source)
            is_declaration = (item.group, item.name.kind) in DECLARATIONS
            if item.doubt and (item.is_known or not is_declaration):
                kind = f"part of {item.name.kind}" if item.is_known else item.name.kind
                problems.append(Unread(kind, *item.name[1:], source, item.doubt))
            if is_declaration or not item.is_known:
                continue
            text = as_json(item.value)
            if "sops" in item.value:
                if has_pods(text) or makes_pods(item.group, item.name.kind, item.spec):
                    problems.append(Unread(*item.name, source, ENCRYPTED))
                continue
            # With these line breaks, the object is read as if it stood at its source.
            document = Document(source.file, b"\n" * (source.line - 1) + text)
            if (error := error_in(document, skips_patches=False)) is None:
                yield document
            elif error.code == "template-not-rendered" or VARIABLE.search(text.decode()):
                why = UNKNOWN_VARIABLE
                problems.append(Unread(*item.name, source, why))
            elif error.code == "incomplete-manifest" and _is_partial_apply(item):
                why = "it is applied server-side, to an object that the repository does not show"
                problems.append(Unread(*item.name, source, why))
            else:
                problems += self._problems(
                    replace(build, source=item.source or build.source), _failed(error, source)
                )

    def shown(self, source: Source) -> Source:
        return replace(source, file=self._repository.shown(source.file or ROOT))


def _broken_values(rendering: Rendering) -> Iterator[tuple[str, ParseError]]:
    """Yield the invalid files of values that no build reads, and so reports."""
    builds = rendering.builds.values()
    for build in builds:
        if isinstance(build, HelmBuild) and has_only_defaults(build):
            for error in errors_in_values(build):
                if not any(error.source.file in each.used for each in builds):
                    yield error.source.file, error


def _require_separate_objects(document: Document) -> None:
    """Raise KschedxError if two objects lack the --- between them.

    kustomize refuses such a file, and other tools lose the first object.
    """
    if b"{{" in document.content and error_in(document):  # a template may choose one of them
        return
    seen = set[bytes]()
    repeated = dict[bytes, int]()
    for number, line in enumerate(document.content.splitlines(), 1):
        key = line.partition(b":")[0]
        if line.startswith(b"---"):
            seen = set()
            repeated = {}
        elif key in seen:
            repeated.setdefault(key, number)
        elif key in (b"apiVersion", b"kind", b"metadata"):
            seen.add(key)
        if b"kind" in repeated and b"metadata" in repeated:
            place = f"{document.name}, line {min(repeated.values())}"
            problem = "a second object begins without a line of --- before it"
            raise KschedxError("duplicate-key", f"{place}: {problem}")


def _deployer_name(build: Name) -> str:
    return re.sub(r", source \d+$", "", str(build))


def _removed_kustomizations(cluster: ClusterBuilds) -> Iterator[ManifestKey]:
    """Yield the Kustomizations of Flux that only the base has, if their objects are known."""
    for part in cluster.parts:
        old = part.rendered.old
        name = part.name
        is_removed = name.kind == "Kustomization" and name not in part.rendered.new.builds
        if is_removed and old and old.outputs.get(name, Output()).items:
            yield f"{name.kind}.{old.declarations[name].item.group}", name.namespace, name.name


def _with_deletions(
    deployers: Mapping[ManifestKey, Deployer], cluster: ClusterBuilds
) -> dict[ManifestKey, Deployer]:
    """Return the deployers of a base, with the rules by which they delete its objects.

    Argo CD prunes with the options that an Application has at the sync, and so after the change.
    An Application that the change removes has other rules.
    """
    new_options = {
        _deployer_name(name): build.sync_options
        for part in cluster.parts
        for name, build in part.rendered.new.builds.items()
    }

    def with_rules(deployer: Deployer) -> Deployer:
        if deployer.tool is not ARGO_CD:
            return deployer
        if deployer.name not in new_options:
            return replace(deployer, tool=ARGO_CD_DELETION)
        return replace(deployer, options_at_pruning=new_options[deployer.name])

    return {key: with_rules(deployer) for key, deployer in deployers.items()}


def _deployer(build: Build, item: Item) -> Deployer:
    flux = next((each for each in (FLUX_RELEASE, FLUX) if each.mark in build.labels), None)
    return Deployer(
        _deployer_name(build.name),
        tool=ARGO_CD if build.name.kind == "Application" else flux,
        has_waves=flux is None,
        is_server_side=FLUX.mark in build.labels,
        creates_namespace=build.creates_namespace,
        kept_fields=tuple(field.path for field in build.kept_fields if field.is_of(item)),
    )


def _is_partial_apply(item: Item) -> bool:
    """Return whether Argo CD may send only some fields of an object."""
    option = ARGO_CD_SERVER_SIDE
    text = mapping_or_empty(mapping_or_empty(item.value.get("metadata")).get("annotations")).get(
        option.key
    )
    return option.word in option.syntax.words(str(text))


def _located(message: str, file: str) -> tuple[int, str]:
    """Split the message of an error in a file into the line and the reason."""
    place = re.match(rf"{re.escape(file)}(?:, line (\d+)[^:]*)?: ", message)
    return (int(place[1] or 1), message[place.end() :]) if place else (1, message)


def _failed(error: KschedxError, source: Source) -> Output:
    _, reason = _located(error.message, source.file)
    return Output(error=RenderError(f"its output is not valid: {reason}"))


def _as_in_base(failed: Unrendered) -> Unread:
    why = f"as in the base, {failed.why or 'it must be rendered first'}"
    return Unread(failed.tool, "", failed.folder, failed.source, why)


def _out_of_sight(part: Part) -> set[Name]:
    """Return the objects of the base that may have moved into a source that is not read."""
    new = part.rendered.new
    old = part.rendered.old
    name = part.name
    if old is None or name not in new.outputs or name not in old.outputs:
        return set()
    if set(new.builds[name].gaps) <= set(old.builds[name].gaps):
        return set()
    before, after = ({item.name for item in each.outputs[name].items} for each in (old, new))
    return before - after


def _key(item: Item, number: int) -> Name:
    """Return the identity of an object. Of two with the same, the later one is deployed."""
    name = item.name._replace(kind=f"{item.name.kind}.{item.group}")
    is_generated = "name" not in item.value["metadata"]
    return name._replace(name=f"{name.name} {number}") if is_generated else name
