"""Finds the line in the manifests that a finding of `kschedx check` should point at.

A finding lists the fields that may be at fault (`suspect_fields`), such as the pod's nodeSelector.
This module looks them up in the text of the files, so that the report can quote the line. It also
gives the position at which each object begins.
"""

from collections.abc import Iterable, Iterator
from functools import cache

from kschedx.base.record import replace
from kschedx.changes.verdicts.origin import SuspectField
from kschedx.findings.findings import Finding
from kschedx.input.files.manifests import Manifests
from kschedx.input.files.sources import STDIN_NAME
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.field_path import ManifestField
from kschedx.model.snapshot.snapshot import Source
lazy from kschedx.input.files.field_positions import ManifestText


def places_of(manifests: Manifests) -> dict[ObjectName, Source | None]:
    """Return the position in the files of each object of the manifests.

    An object is also listed under an empty namespace, as the name of a cluster-scoped one has none.
    """
    places: dict[ObjectName, Source | None] = {}
    for (kind, namespace, name), document in manifests.documents.items():
        places[ObjectName(kind, namespace, name)] = document.source
        places[ObjectName(kind, "", name)] = document.source
    for item in manifests.items:
        places[ObjectName.of(item)] = manifests.source(item)
    return places


def with_fields(findings: Iterable[Finding], manifests: Manifests) -> Iterator[Finding]:
    """Yield each finding with `field` set to the manifest field that is at fault, or to None.

    That is the first of the finding's candidate fields (`suspect_fields`) that the manifests
    contain. A finding without such a field keeps the one that it has.
    """
    # With --stdin-filename, only `with_real_positions` has the real line numbers.
    as_read = manifests.with_real_positions or manifests
    sources = places_of(as_read)

    @cache
    def texts_of(file: str) -> list[ManifestText]:
        """Return what kschedx has rendered from the file, and the file's own text."""
        contents = (
            texts[file]
            for texts in (as_read.rendered_json_by_file, as_read.content_by_file)
            if file in texts
        )
        return [ManifestText(file, content) for content in contents]

    def find_field(suspect: SuspectField, name: ObjectName) -> ManifestField | None:
        """Return the suspect field of the object `name`; None unless it occurs exactly once."""
        source = sources.get(name)
        if source is None:
            return None
        kind = name.kind.partition(".")[0]  # without the API group
        identity = (kind, name.namespace, name.name)
        matches = []
        for path in suspect.paths_in(name.kind):
            for text in texts_of(source.file):
                match = text.find(*identity, source.line, path, hides_value=suspect.hides_value)
                if match:
                    matches.append(match)
        if len(matches) != 1:  # if two pod templates have the field, either may be meant
            return None
        field = replace(matches[0], object=identity)
        if manifests.stdin_as and source.file == STDIN_NAME:
            # The lines of standard input are not those of the file that it is reported as.
            field = replace(field, place=Source(manifests.stdin_as, 1, 1), line=0)
        return field

    for finding in findings:
        fields = (
            find_field(suspect, suspect.object or finding.object)
            for suspect in finding.suspect_fields
        )
        yield replace(finding, field=next(filter(None, fields), finding.field))
