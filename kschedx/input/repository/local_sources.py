"""The sources of Flux and Argo CD that the user declares to be the checkout (--local-source).

kschedx usually recognizes the checkout by comparing a source's URL with the git remotes. That fails
if a platform team defines the source in another repository, if a pipeline publishes the checkout as
an OCI artifact, and in a fork or a mirror.
"""

import shlex
from collections.abc import Callable, Sequence

from kschedx.base.record import Record
from kschedx.base.words import printable
from kschedx.input.repository.builds import Name
from kschedx.input.repository.git import repository_name


class LocalSources(Record):
    """What is known about the sources that stand for the checkout."""

    given: Sequence[str]
    """The user's values: NAME or NAMESPACE/NAME for a source of Flux, or a repository's URL."""
    seems_flux_system: Callable[[], bool]
    """Returns whether the files suggest that Flux's own source, flux-system, is the checkout."""

    @property
    def repositories(self) -> set[str]:
        """The given URLs, as `repository_name` normalizes them."""
        return {repository_name(value) for value in self.given if _is_url(value)}

    @property
    def names_flux_sources(self) -> bool:
        return not all(map(_is_url, self.given))

    def has(self, source: Name) -> bool:
        """Return whether the user has named this source of Flux."""
        return source.name in self.given or f"{source.namespace}/{source.name}" in self.given


def _is_url(value: str) -> bool:
    """Return whether a value has a host. A namespace, which may stand there too, has no dot."""
    host, slash, _ = value.partition("/")
    return ":" in value or bool(slash and "." in host)


def remedy_if_local(source: str) -> str:
    """Return the advice to declare a source, given by its name or URL, as the checkout."""
    return printable(f"add --local-source {shlex.quote(source)} if that source is this checkout")
