"""What a live cluster has said about the user's rights for the requests of a change."""

from collections.abc import Mapping
from typing import NamedTuple

from kschedx.base.record import Record, field


class NeededRight(NamedTuple):
    """The right that one request of a command needs."""

    verbs: tuple[str, ...]
    """The verb, or several if it is not known which one the request has."""
    group: str
    resource: str
    """Such as "deployments" or "deployments/scale"."""
    namespace: str
    name: str = ""

    @property
    def is_for_reading(self) -> bool:
        return self.verbs == ("get",)

    def __str__(self) -> str:
        """Return words such as "patch deployments.apps in namespace shop"."""
        resource, slash, subresource = self.resource.partition("/")
        with_group = f"{resource}.{self.group}".removesuffix(".")
        place = f" in namespace {self.namespace}" if self.namespace else ""
        return f"{' or '.join(self.verbs)} {with_group}{slash}{subresource}{place}"


class ServerReview(Record):
    """The result of asking for the rights, which comes before any dry run of `try`."""

    is_default: bool
    """Whether nobody has asked for --dry-run=server, so that pods and Secrets are not sent."""
    denied: frozenset[NeededRight] = frozenset()
    """The missing rights for which the change is refused. A reader has none here."""
    why_unsent: str = ""
    """A sentence on why no dry run was sent at all; else empty."""
    secret_types: Mapping[tuple[str, str, str], str] = field(default_factory=dict)
    """The stored types of the written Secrets that running pods need. No dry run tests these."""
