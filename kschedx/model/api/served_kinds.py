"""The kinds that each release serves, as `python -m tests.judges.updates record` has found them."""

from collections.abc import Mapping
from functools import cache
from typing import Final

from kschedx.model.api.schema import read_generated_table

SERVED: Final = "served_kinds.tsv"
"""The table with the columns apiVersion, kind, scope and releases."""


@cache
def served_kinds(minor: int | None = None) -> Mapping[tuple[str, str], bool]:
    """Return each (apiVersion, kind) that a release can serve, and whether it is namespaced.

    Without a release, return those of all.
    """
    return {
        (version, kind): scope == "Namespaced"
        for version, kind, scope, minors in read_generated_table(__name__, SERVED)
        if minor is None or str(minor) in minors.split(",")
    }


@cache
def is_namespaced(kind: str) -> bool:
    """Return False for a built-in kind whose objects have no namespace."""
    return all(has_one for (_, served), has_one in served_kinds().items() if served == kind)


def is_stable(api_version: str) -> bool:
    """Return whether a version is neither alpha nor beta. Only those are ever removed."""
    return "alpha" not in api_version and "beta" not in api_version


def best_version(kind: str, minor: int) -> str:
    """Return the newest API version of a kind, a stable one if possible; empty if it has none."""
    versions = [version for version, served in served_kinds(minor) if served == kind]
    return max(list(filter(is_stable, versions)) or versions, default="")


def kind_with_group(api_version: str, kind: str) -> str:
    """Return the name of a kind in any version, such as "Job.batch" or "Secret"."""
    return f"{kind}.{api_version.rpartition('/')[0]}".removesuffix(".")
