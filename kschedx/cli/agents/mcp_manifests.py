"""Reads the manifests that an agent passes to a tool as text."""

from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.input.files.manifests import parse_manifests
from kschedx.model.snapshot.snapshot import Snapshot


def namespaces_in(manifests: str, base: str, default: str) -> list[str]:
    """Return the namespaces that the manifests and their base name."""
    return parse_change(manifests, base, default, Snapshot()).namespaces if manifests else []


def parse_change(
    manifests: str, base: str, namespace: str | None, snapshot: Snapshot
) -> ManifestChange:
    """Parse the manifests to apply, and the `base` manifests that were applied last, if any."""
    namespace = namespace or snapshot.context_namespace
    last_applied = parse_manifests(base, namespace) if base else None
    return ManifestChange(parse_manifests(manifests, namespace), last_applied)
