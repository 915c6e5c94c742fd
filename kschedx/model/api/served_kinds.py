"""The built-in kinds and API versions that each release of Kubernetes serves.

This tells whether an API server would know a manifest's `apiVersion` and `kind`, and which version
to suggest if it does not. A release is given by its minor number, such as 35 for 1.35. `python -m
tests.judges.updates record` writes the table.
"""

from collections.abc import Mapping
from functools import cache
from typing import Final

from kschedx.model.api.schema import read_generated_table

SERVED_KINDS_FILE: Final = "served_kinds.tsv"
"""The file name of the table, whose columns are apiVersion, kind, scope and minor versions."""


@cache
def served_kinds(minor: int | None = None) -> Mapping[tuple[str, str], bool]:
    """Return each (apiVersion, kind) that a release can serve, and whether it is namespaced.

    If `minor` is None, return the kinds that any supported release can serve.
    """
    return {
        (version, kind): scope == "Namespaced"
        for version, kind, scope, minors in read_generated_table(__name__, SERVED_KINDS_FILE)
        if minor is None or str(minor) in minors.split(",")
    }


@cache
def is_namespaced(kind: str) -> bool:
    """Return whether objects of a kind have a namespace. Unknown kinds count as namespaced."""
    return all(
        namespaced for (_, served_kind), namespaced in served_kinds().items() if served_kind == kind
    )


def is_stable(api_version: str) -> bool:
    """Return whether an API version is neither alpha nor beta. A stable one is never removed."""
    return "alpha" not in api_version and "beta" not in api_version


def best_version(kind: str, minor: int) -> str:
    """Return the newest API version of a kind in a release, and prefer a stable version.

    The result is empty if the release does not serve the kind.
    """
    versions = [version for version, served_kind in served_kinds(minor) if served_kind == kind]
    stable_versions = [version for version in versions if is_stable(version)]
    return max(stable_versions or versions, default="")


def kind_with_group(api_version: str, kind: str) -> str:
    """Return a kind's name with its API group but no version, such as "Job.batch" or "Secret"."""
    group = api_version.rpartition("/")[0]
    return f"{kind}.{group}".removesuffix(".")  # the core group has no name
