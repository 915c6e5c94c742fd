"""Turns the rendered objects of one cluster into the `Manifests` that `kschedx check` simulates.

The input is the cluster's *builds*: runs of kustomize or Helm, and folders of plain files. With
--base-ref, each has a `new` version and an `old` one from that commit, the *base*. Whatever gives
no manifest is reported, either as `SkippedInput` (not checked, such as an encrypted file) or as
`Unrendered` (an error, such as a chart that fails). An error that the base has too is not blamed on
the change.

`Manifests` keeps the first kind in `skipped_inputs`, and the second in `unrendered`. An
`Unrendered` whose `tool` is FILE is one invalid file, and its `folder` is then the path of that
file. Its `failure_reason` is empty if rendering was not tried.
"""

import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import count
from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.base.nested_values import mapping_or_empty, text_at
from kschedx.base.record import replace
from kschedx.base.words import join_names, printable
from kschedx.input.files.deployer import Deployer
from kschedx.input.files.duplicates import RENAME_DUPLICATE
from kschedx.input.files.gitops_objects import GITOPS_KINDS
from kschedx.input.files.hooks import EarlierHook
from kschedx.input.files.manifest import Manifest, ManifestKey
from kschedx.input.files.manifest_builder import (
    DECRYPT_IT_YOURSELF,
    RENDER_IT_YOURSELF,
    SkippedInput,
)
from kschedx.input.files.manifests import (
    Manifests,
    find_read_error,
    manifests_of,
    mentions_kind_with_pods,
)
from kschedx.input.files.sources import ENCRYPTED, Document, to_utf_8
from kschedx.input.files.unrendered import HELMFILE, VARIABLE, Unrendered
from kschedx.input.repository.builds import Build, Item, Name, PlainFiles, as_json
from kschedx.input.repository.clusters import ClusterBuilds, shown_name
from kschedx.input.repository.gitops_objects import gitops_objects_of
from kschedx.input.repository.helm import HelmBuild
from kschedx.input.repository.problems import (
    UNKNOWN_VARIABLE,
    ExcludedError,
    OutOfReachError,
    ParseError,
    RenderError,
    SetupError,
)
from kschedx.input.repository.pruning import ARGO_CD_KINDS, is_removed
from kschedx.input.repository.rendering import BuildOutput, Rendering
from kschedx.input.repository.repeated_objects import earlier_manifests, earlier_versions, has_pods
from kschedx.input.repository.repository import RenderedRoot, Repository
from kschedx.input.repository.roots import FILE, FOLDER
from kschedx.input.repository.separators import require_separate_objects
from kschedx.input.repository.unknown_values import (
    errors_in_values,
    has_only_defaults,
    may_lack_values,
    values_files_near,
)
from kschedx.model.ecosystem.custom_resources import makes_pods
from kschedx.model.ecosystem.deploy_tools import ARGO_CD, ARGO_CD_DELETION, FLUX, FLUX_RELEASE
from kschedx.model.ecosystem.tool_options import ARGO_CD_SERVER_SIDE
from kschedx.model.snapshot.snapshot import Source

SurroundingObjects = Sequence[tuple[Build, Item]]
"""Objects of unchanged builds, which are added as context to the new manifests and to the base."""
_DEFINE_VARIABLE: Final = "set the variable in postBuild.substitute, or in a ConfigMap in git"
_CORRECT_ERROR: Final = "correct that error"


class ManifestReader:
    """Reads the manifests of a cluster, and reports the builds and files that give none."""

    def __init__(self, repository: Repository, namespace: str, *, skips_others: bool) -> None:
        """Prepare to read objects, which go into `namespace` if they state none.

        With `skips_others`, a file that is no complete manifest and a build that fails are skipped
        or reported as not checked, and are not errors.
        """
        self._repository = repository
        self._namespace = namespace
        self._skips_others = skips_others
        # Beside kustomizations and charts, a stray patch or file of values is no mistake.
        self._skips_strays = skips_others or any(root.tool != FOLDER for root in repository.roots)

    def read(
        self,
        cluster: ClusterBuilds,
        others: Sequence[Document] = (),
        around: SurroundingObjects = (),
    ) -> Manifests:
        """Return a cluster's manifests. `others` are further documents, such as standard input.

        Without a base, raises KschedxError if a file that the user has named is not valid.
        """
        builds = [(part.rendered_root.new, part.build_name) for part in cluster.parts]
        return self._read_builds(builds, others, around)

    def read_change(
        self, cluster: ClusterBuilds, new: Manifests, around: SurroundingObjects = ()
    ) -> tuple[Manifests, Manifests]:
        """Return the manifests after and before the change. `new` is the result of `read`.

        An error of `new` that the base has too is turned into a report of something not checked.
        """
        base = self._read_base(cluster, new.unrendered, around)
        old_failures = [
            failure for failure in new.unrendered if any(map(failure.fails_like, base.unrendered))
        ]
        unchanged_files = set(self._unchanged_plain_files(cluster))
        unread = (*new.skipped_inputs, *map(_unread_for_old_failure, old_failures))
        new = replace(
            new,
            unrendered=tuple(failure for failure in new.unrendered if failure not in old_failures),
            skipped_inputs=tuple(
                skipped for skipped in unread if skipped.name not in unchanged_files
            ),
        )
        return new, replace(base, unrendered=())

    def broken_values(self, roots: Sequence[RenderedRoot]) -> Iterator[Unrendered]:
        """Yield an error for each invalid file of values that no build reads.

        An example is a values-prod.yaml beside a chart that was rendered with only its defaults. A
        file that was already invalid in the base is not reported.
        """
        for rendered in roots:
            broken_in_base = dict(_broken_values(rendered.old)) if rendered.old else {}
            for path, error in _broken_values(rendered.new):
                is_tolerated = self._skips_others or path in broken_in_base
                if is_tolerated or self._repository.is_excluded(path):
                    continue
                source = self._repository.with_shown_path(error.source)
                _, reason = _split_message(str(error), path)
                yield Unrendered(FILE, source.file, source, reason)

    def _unchanged_plain_files(self, cluster: ClusterBuilds) -> Iterator[str]:
        """Yield the displayed paths of the files in plain folders that are the same in the base."""
        for part in cluster.parts:
            if part.build_name.kind != FOLDER or not part.rendered_root.old:
                continue
            new = part.rendered_root.new.builds.get(part.build_name)
            old = part.rendered_root.old.builds.get(part.build_name)
            if new and old:
                same = new.files.items() & old.files.items()
                yield from (self._repository.display_path(path) for path, _ in same)

    def _read_base(
        self, cluster: ClusterBuilds, failures_now: Sequence[Unrendered], around: SurroundingObjects
    ) -> Manifests:
        """Return the manifests before the change, as far as they can be rendered and read.

        An object that is only in the base looks as if the change deleted it. So whatever cannot be
        read after the change, as in `failures_now`, is left out of the base too.
        """
        builds = [
            (part.rendered_root.old, part.build_name)
            for part in cluster.parts
            if not part.rendered_root.has_unknown_objects(part.build_name)
            and part.rendered_root.old
        ]
        left_out: set[Name | str] = {each.folder for each in failures_now if each.tool == FILE}
        invalid_places = {failure.source for failure in failures_now}
        invalid = set[Name]()
        for part in cluster.parts:
            output = part.rendered_root.new.outputs.get(part.build_name, BuildOutput())
            for item in output.items:
                if item.source and self._repository.with_shown_path(item.source) in invalid_places:
                    invalid.add(item.name)
                elif not item.is_checkable:
                    left_out.add(item.name)
            left_out.update(part.objects_lost_in_new_gaps())
        left_out.update(cluster.released_objects())
        manifests = self._read_builds(builds, (), around, without=left_out | invalid)
        # Only a reading with the objects that are invalid now shows whether they were before.
        whole = self._read_builds(builds, (), (), without=left_out) if invalid else manifests
        written = replace(manifests.all_objects, warnings=self._warnings_on_base(manifests, builds))
        failures = (*whole.unrendered, *self._failures_of_base(cluster))
        deployers = _with_deletion_rules(manifests.deployers, cluster)
        # A removed declaration is dropped, as its objects already show what its deletion does.
        removed = set(_removed_declarations(cluster))
        documents = {
            key: manifest for key, manifest in manifests.documents.items() if key not in removed
        }
        return replace(
            manifests,
            all_objects=written,
            unrendered=failures,
            deployers=deployers,
            documents=documents,
        )

    def _warnings_on_base(
        self, base: Manifests, builds: Sequence[tuple[Rendering, Name]]
    ) -> tuple[str, ...]:
        """Return one warning that names the builds of the base without output; none if all ran."""
        names = [
            f"{failure.tool} {failure.folder}"
            for failure in base.unrendered
            if failure.tool != FILE
        ]
        for rendering, name in builds:
            if isinstance(rendering.outputs.get(name, BuildOutput()).error, OutOfReachError):
                names.append(str(shown_name(self._repository, name)))
        if not names:
            return ()
        all_were_tried = all(failure.failure_reason for failure in base.unrendered)
        verb = "cannot be" if all_were_tried else "was not"
        return (f"the base of {join_names(names)} {verb} rendered, so it counts as empty",)

    def _failures_of_base(self, cluster: ClusterBuilds) -> Iterator[Unrendered]:
        for part in cluster.parts:
            old = part.rendered_root.old
            if old and part.build_name in old.outputs:
                problems = self._problems(old.builds[part.build_name], old.outputs[part.build_name])
                yield from (problem for problem in problems if isinstance(problem, Unrendered))

    def _read_builds(
        self,
        builds: Sequence[tuple[Rendering, Name]],
        others: Sequence[Document],
        around: SurroundingObjects,
        *,
        without: Collection[Name | str] = (),
    ) -> Manifests:
        """Return the manifests of some builds, each given as its rendering and its name there.

        `without` has the names of objects, and the paths of plain files, that are left out.
        """
        plain_files = list(others)
        problems = list[SkippedInput | Unrendered]()
        items: dict[Name, tuple[Build, Item]] = {}
        notes: list[str] = []
        numbers = count()
        counts = Counter[Name]()
        earlier: list[Manifest] = []
        earlier_hooks: list[EarlierHook] = []
        for rendering, name in builds:
            if name not in rendering.builds:  # it exists only in the other version
                continue
            build = rendering.builds[name]
            notes += build.notes
            # No deploy tool changes such files, so they are read directly, with their own lines.
            if isinstance(build, PlainFiles) and build.is_as_written:
                documents = self._plain_documents(build, problems)
                plain_files += (document for document in documents if document.name not in without)
                continue
            output = rendering.outputs.get(name, BuildOutput())
            problems += self._problems(build, output)
            counts.update({item.name for item in output.items})
            earlier += earlier_manifests(output.items, self._namespace)
            earlier_hooks += self._read_repeated(build, output, problems)
            build_items = {
                _identity_of(item, next(numbers)): (build, item)
                for item in output.items
                if item.name not in without
            }
            for identity in build_items:
                if identity in items:
                    problems += self._report_overwritten(items[identity], build_items[identity])
            items |= build_items

        # What is wrong with an unchanged object is no problem of the change, so that is discarded.
        rendered = [
            *self._rendered_documents(around, problems=[]),
            *self._rendered_documents(items.values(), problems),
        ]
        manifests = manifests_of(
            plain_files, self._namespace, rendered, skip_others=self._skips_strays
        )
        followed = _followed_declarations(builds)
        custom = tuple(
            resource
            for resource in manifests.custom_resources
            if not _is_followed(
                resource.group, Name(resource.kind, resource.namespace, resource.name), followed
            )
        )
        deployers = {
            self._key_of(item): _deployer(build, item) for build, item in (*around, *items.values())
        }
        unread = [problem for problem in problems if isinstance(problem, SkippedInput)]
        unrendered = [problem for problem in problems if isinstance(problem, Unrendered)]
        warnings = (*manifests.all_objects.warnings, *dict.fromkeys(notes))
        return replace(
            manifests,
            custom_resources=custom,
            rendered_gitops_objects=gitops_objects_of(builds, self._repository, self._namespace),
            deployers=deployers,
            earlier_manifests=earlier,
            earlier_hooks=earlier_hooks,
            defined_twice={
                *manifests.defined_twice,
                *(self._key_of(item) for _, item in items.values() if counts[item.name] > 1),
            },
            skipped_inputs=(*manifests.skipped_inputs, *unread),
            unrendered=(*manifests.unrendered, *unrendered),
            all_objects=replace(manifests.all_objects, warnings=warnings),
        )

    def _read_repeated(
        self, build: Build, output: BuildOutput, problems: list[SkippedInput | Unrendered]
    ) -> Iterator[EarlierHook]:
        """Yield the hooks that a later manifest hides. Add other hidden objects to `problems`."""
        for item, key, later, runs_alone in earlier_versions(build, output, self._namespace):
            if runs_alone:
                documents = self._rendered_documents([(build, item)], problems)
                yield from (EarlierHook(key, later, document) for document in documents)
                continue
            source = self._repository.with_shown_path(item.source or build.source)
            why = "a later manifest has the same name, and only that one is checked"
            name = item.name._replace(kind=f"one version of {item.name.kind}")
            problems.append(SkippedInput(*name, source, why, RENAME_DUPLICATE))

    def _report_overwritten(
        self, earlier: tuple[Build, Item], later: tuple[Build, Item]
    ) -> Iterator[SkippedInput]:
        """Report the earlier of two versions of a workload as not checked, if they conflict."""
        build, item = earlier
        later_build, later_item = later
        conflicts = item.source != later_item.source and item.spec != later_item.spec
        # Argo CD lets one source of an Application override another on purpose.
        is_override = _deployer_name(build.name) == _deployer_name(later_build.name)
        if conflicts and has_pods(item) and not is_override:
            name = shown_name(self._repository, build.name)
            later_name = shown_name(self._repository, later_build.name)
            why = printable(
                f"{later_name} defines {item.name} too, and only that version is checked"
            )
            source = self._repository.with_shown_path(item.source or build.source)
            remedy = "check the two separately, or leave one out with --exclude"
            kind = f"part of {name.kind}"
            yield SkippedInput(kind, name.namespace, name.name, source, why, remedy)

    def _key_of(self, item: Item) -> Name:
        """Return the name under which `Manifests.deployer` looks an object up."""
        version = text_at(item.value, "apiVersion")
        manifest = Manifest.of(version, item.name.kind, item.value, Source(""), self._namespace)
        _, namespace, _ = manifest.key  # it is empty for a kind without namespaces
        return item.name._replace(namespace=namespace)

    def _plain_documents(
        self, build: PlainFiles, problems: list[SkippedInput | Unrendered]
    ) -> Iterator[Document]:
        """Yield each valid file of a plain folder, and add the invalid ones to `problems`."""
        for path, file in build.files.items():
            name = self._repository.display_path(path)
            is_named = path in self._repository.named_paths
            try:
                document = Document(
                    name, to_utf_8(file.content, name), is_from_folder_or_archive=not is_named
                )
                # Reading the file alone finds its error, which would otherwise end the whole check.
                manifests_of([document], self._namespace, skip_others=self._skips_strays)
                require_separate_objects(document)
            except KschedxError as error:
                if is_named and self._repository.base is None:
                    raise
                line, reason = _split_message(error.message, name)
                problems.append(Unrendered(FILE, name, Source(name, line, 1), reason))
            else:
                yield document

    def _problems(self, build: Build, output: BuildOutput) -> Iterator[SkippedInput | Unrendered]:
        """Yield a report for a build's error, or else for each piece that it had to leave out."""
        name = shown_name(self._repository, build.name)
        source = self._repository.with_shown_path(build.source)
        if isinstance(output.error, ParseError):
            source = self._repository.with_shown_path(output.error.source)
        if output.error is None:
            for gap in (*build.omitted_parts, *output.gaps):
                place = (
                    self._repository.with_shown_path(Source(gap.file, 1, 1)) if gap.file else source
                )
                yield SkippedInput(
                    f"part of {name.kind}", name.namespace, name.name, place, gap.why, gap.remedy
                )
        elif isinstance(output.error, ExcludedError):  # the user has excluded it from the check
            return
        elif self._skips_others or isinstance(output.error, OutOfReachError):
            # OutOfReachError is no mistake in the files: kschedx just cannot know the output.
            command: tuple[str, ...] = ()
            if name.kind == HELMFILE:  # kschedx never runs helmfile, but tells the user how to
                command = ("helmfile", "--quiet", "--file", name.name, "template")
            error = output.error
            remedy = error.remedy if isinstance(error, OutOfReachError) else _CORRECT_ERROR
            yield SkippedInput(*name, source, str(error), remedy, command)
        else:
            qualified_name = f"{name.namespace}/{name.name}" if name.namespace else name.name
            lacks_program = isinstance(output.error, SetupError)
            hint = self._hint_on_values(build) if may_lack_values(build, output.error) else ""
            lacks_path = isinstance(output.error, RenderError) and output.error.lacks_path
            why = str(output.error)
            yield Unrendered(
                name.kind, qualified_name, source, why, lacks_program, hint, lacks_path
            )

    def _hint_on_values(self, chart: Build) -> str:
        """Return a hint on how to check a chart with values, naming files that may have them."""
        repository = self._repository
        folder = chart.name.name
        hint = (
            f"if the chart needs values, check {repository.display_path(folder)} with --values FILE"
        )
        files = [
            repository.display_path(path) for path in values_files_near(folder, repository.tree)
        ]
        return printable(f"{hint}, such as {join_names(files, 'or')}" if files else hint)

    def _rendered_documents(
        self, items: Iterable[tuple[Build, Item]], problems: list[SkippedInput | Unrendered]
    ) -> Iterator[Document]:
        """Yield each rendered object that can be checked, and add the others to `problems`."""
        for build, item in items:
            source = self._repository.with_shown_path(item.source or build.source)
            # `doubt` says why the object may be deployed differently. If it `is_checkable`, it is
            # checked in spite of that, and only a part of it is reported as not checked.
            if item.doubt and (item.is_checkable or not item.is_declaration):
                kind = f"part of {item.name.kind}" if item.is_checkable else item.name.kind
                # Only a variable of Flux leaves a doubt about an object that is known.
                remedy = _DEFINE_VARIABLE if item.is_checkable else RENDER_IT_YOURSELF
                name = item.name._replace(kind=kind)
                problems.append(SkippedInput(*name, source, item.doubt, remedy))
            # An object such as a HelmRelease has a build of its own, which is checked in its place.
            if item.is_declaration or not item.is_checkable:
                continue
            text = as_json(item.value)
            if "sops" in item.value:  # encrypted, which is worth a report only if it makes pods
                if mentions_kind_with_pods(text) or makes_pods(
                    item.group, item.name.kind, item.spec
                ):
                    problems.append(
                        SkippedInput(*item.name, source, ENCRYPTED, DECRYPT_IT_YOURSELF)
                    )
                continue
            # With these line breaks, messages about the object name the line of its source.
            content = b"\n" * (source.line - 1) + text
            document = Document(source.file, content, inherited_options=item.inherited_options)
            error = find_read_error(document, skips_patches=False)
            if error is None:
                yield document
            elif error.code == "template-not-rendered" or VARIABLE.search(text.decode()):
                problems.append(
                    SkippedInput(*item.name, source, UNKNOWN_VARIABLE, _DEFINE_VARIABLE)
                )
            elif error.code == "incomplete-manifest" and _is_partial_apply(item):
                why = "it is applied server-side, to an object that the repository does not show"
                remedy = "check the manifest of the whole object"
                problems.append(SkippedInput(*item.name, source, why, remedy))
            else:
                # Report it as a failure of the build, at the position of the object.
                at_object = replace(build, source=item.source or build.source)
                problems += self._problems(at_object, _invalid_output(error, source))


def _broken_values(rendering: Rendering) -> Iterator[tuple[str, ParseError]]:
    """Yield the path and the error of each invalid file of values that no build reads.

    Only the charts that were rendered with their defaults alone are searched.
    """
    builds = rendering.builds.values()
    for build in builds:
        if isinstance(build, HelmBuild) and has_only_defaults(build):
            for error in errors_in_values(build):
                # A build that reads the file reports the error itself.
                if not any(error.source.file in other.deployed_paths for other in builds):
                    yield error.source.file, error


def _followed_declarations(builds: Sequence[tuple[Rendering, Name]]) -> set[Name]:
    """Return the names of the objects of Flux and Argo CD that were turned into builds."""
    return {
        declaration.item.name
        for rendering, _ in builds
        for declaration in rendering.declarations.values()
    }


def _is_followed(group: str, name: Name, followed: Collection[Name]) -> bool:
    """Return whether a custom resource was turned into builds, which are checked in its place."""
    if (group, name.kind) not in GITOPS_KINDS:
        return False
    # As it is written, the object may state no namespace.
    return name in followed or name._replace(namespace="") in followed


def _deployer_name(build: Name) -> str:
    """Return a build's name without ", source N", so that an Application's sources share it."""
    return re.sub(r", source \d+$", "", str(build))


def _removed_declarations(cluster: ClusterBuilds) -> Iterator[ManifestKey]:
    """Yield the keys of the removed Kustomizations, Applications and sets that had objects."""
    for part in cluster.parts:
        old = part.rendered_root.old
        name = part.build_name
        if old is None or name.kind not in ("Kustomization", *ARGO_CD_KINDS):
            continue
        had_objects = old.outputs.get(name, BuildOutput()).items
        if had_objects and is_removed(old, part.rendered_root.new, name):
            yield f"{name.kind}.{old.declarations[name].item.group}", name.namespace, name.name


def _with_deletion_rules(
    deployers: Mapping[ManifestKey, Deployer], cluster: ClusterBuilds
) -> dict[ManifestKey, Deployer]:
    """Return the deployers of the base, with the rules by which Argo CD deletes their objects.

    Argo CD prunes with the options that an Application has at the sync, which is after the change.
    If the change removes the Application itself, the rules for deleting an Application apply.
    """
    new_options = {
        _deployer_name(name): build.sync_options
        for part in cluster.parts
        for name, build in part.rendered_root.new.builds.items()
    }

    def with_rules(deployer: Deployer) -> Deployer:
        if deployer.tool is not ARGO_CD:
            return deployer
        if deployer.name not in new_options:
            return replace(deployer, tool=ARGO_CD_DELETION)
        return replace(deployer, options_at_pruning=new_options[deployer.name])

    return {key: with_rules(deployer) for key, deployer in deployers.items()}


def _deployer(build: Build, item: Item) -> Deployer:
    """Describe the tool that deploys an object of a build, as far as the build shows it."""
    # A build of Flux is recognized by the label that Flux adds to its objects.
    flux_tool = next(
        (tool for tool in (FLUX_RELEASE, FLUX) if tool.tracking_key in build.labels), None
    )
    return Deployer(
        _deployer_name(build.name),
        tool=ARGO_CD if build.name.kind == "Application" else flux_tool,
        has_waves=flux_tool is None,
        may_be_helm=isinstance(build, HelmBuild),
        is_server_side=FLUX.tracking_key in build.labels,
        creates_namespace=build.creates_namespace,
        kept_fields=tuple(field.path for field in build.kept_fields if field.applies_to(item)),
    )


def _is_partial_apply(item: Item) -> bool:
    """Return whether Argo CD applies an object server-side, so that it may be incomplete."""
    option = ARGO_CD_SERVER_SIDE
    metadata = mapping_or_empty(item.value.get("metadata"))
    sync_options = mapping_or_empty(metadata.get("annotations")).get(option.key)
    return option.enabling_value in option.syntax.split_values(str(sync_options))


def _split_message(message: str, file: str) -> tuple[int, str]:
    """Split a message such as "FILE, line 3: REASON" into the line (or else 1) and the reason."""
    prefix = re.match(rf"{re.escape(file)}(?:, line (\d+)[^:]*)?: ", message)
    if not prefix:
        return 1, message
    return int(prefix[1] or 1), message[prefix.end() :]


def _invalid_output(error: KschedxError, source: Source) -> BuildOutput:
    """Return the failed output of a build that has rendered an invalid object."""
    _, reason = _split_message(error.message, source.file)
    return BuildOutput(error=RenderError(f"its output is not valid: {reason}"))


def _unread_for_old_failure(failure: Unrendered) -> SkippedInput:
    why = f"as in the base, {failure.failure_reason or 'it must be rendered first'}"
    remedy = failure.hint or (_CORRECT_ERROR if failure.failure_reason else RENDER_IT_YOURSELF)
    return SkippedInput(failure.tool, "", failure.folder, failure.source, why, remedy)


def _identity_of(item: Item, number: int) -> Name:
    """Return what identifies an object. Of two objects with one identity, the later one counts.

    An object with only a `generateName` gets `number` appended to its name.
    """
    name = item.name._replace(kind=f"{item.name.kind}.{item.group}")
    is_generated = "name" not in item.value["metadata"]
    return name._replace(name=f"{name.name} {number}") if is_generated else name
