"""Finds the line of each object, and of the field that is at fault for a finding."""

from collections.abc import Iterable, Iterator
from functools import cache

from kschedx.base.record import replace
from kschedx.findings.findings import Finding
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.files.field_path import ManifestField
from kschedx.model.snapshot.files.manifests import Manifests
from kschedx.model.snapshot.files.sources import STDIN_NAME
from kschedx.model.snapshot.snapshot import Source


def places_of(manifests: Manifests) -> dict[ObjectName, Source | None]:
    """Return the position of each object. A built-in one is also there without its namespace."""
    others = {
        ObjectName(kind, its_namespace, name): manifest.source
        for (kind, namespace, name), manifest in manifests.documents.items()
        for its_namespace in (namespace, "")
    }
    return others | {ObjectName.of(item): manifests.source(item) for item in manifests.items}


def with_fields(findings: Iterable[Finding], manifests: Manifests) -> Iterator[Finding]:
    """Yield each finding with `field` set to the manifest field that is at fault.

    That is the first of the finding's candidate fields (`suspects`) that the manifests contain.
    """
    from kschedx.model.snapshot.files.field_positions import (
        ManifestText,  # JSON input needs no PyYAML
    )

    as_read = manifests.as_read or manifests
    sources = places_of(as_read)

    @cache
    def texts_of(file: str) -> list[ManifestText]:
        contents = (texts[file] for texts in (as_read.rendered, as_read.texts) if file in texts)
        return [ManifestText(file, content) for content in contents]

    def fields(finding: Finding) -> Iterator[ManifestField]:
        for suspect in finding.suspects:
            name = suspect.object or finding.object
            if (source := sources.get(name)) is None:
                continue
            place = name.kind.partition(".")[0], name.namespace, name.name, source.line
            paths = suspect.paths_in(name.kind)
            found = [
                f
                for p in paths
                for text in texts_of(source.file)
                if (f := text.find(*place, p, hides_value=suspect.hides_value))
            ]
            if len(found) != 1:  # of two templates, either may be meant
                continue
            field = replace(found[0], object=place[:3])
            if manifests.stdin_as and source.file == STDIN_NAME:
                field = replace(field, place=Source(manifests.stdin_as, 1, 1), line=0)
            yield field

    for finding in findings:
        yield replace(finding, field=next(fields(finding), None))
