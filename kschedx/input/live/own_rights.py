"""Asks a live cluster who the user is and what they may do, as `kubectl auth can-i` does.

Every user may send these reviews, and the API server stores nothing.
"""

from collections.abc import Callable
from contextlib import closing
from typing import Final

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.input.live.client import ClusterConnection, NoAnswerError
from kschedx.input.live.retries import read_whole_body
from kschedx.model.snapshot.server_review import NeededRight
from kschedx.model.snapshot.snapshot import Rights

_VERSION: Final = "authorization.k8s.io/v1"
_REVIEW_GROUPS: Final = frozenset(("authorization.k8s.io", "authentication.k8s.io"))
"""The groups of the reviews, which everybody may create although that changes nothing."""


class _Rule(msgspec.Struct, frozen=True, rename="camel"):
    verbs: tuple[str, ...]
    api_groups: tuple[str, ...] = ()
    resources: tuple[str, ...] = ()


class _Status(msgspec.Struct, frozen=True, rename="camel"):
    resource_rules: tuple[_Rule, ...]
    incomplete: bool
    evaluation_error: str = ""


class _Review(msgspec.Struct, frozen=True):
    status: _Status


class _AccessStatus(msgspec.Struct, frozen=True):
    allowed: bool


class _AccessReview(msgspec.Struct, frozen=True):
    status: _AccessStatus


class UserInfo(msgspec.Struct, frozen=True):
    """What RBAC knows of a user."""

    username: str
    groups: frozenset[str] = frozenset()


class _UserStatus(msgspec.Struct, frozen=True, rename="camel"):
    user_info: UserInfo


class _UserReview(msgspec.Struct, frozen=True):
    status: _UserStatus


def read_rights(connect: Callable[[], ClusterConnection], namespace: str) -> Rights | None:
    """Return the user's rights in a namespace; None unless the server lists all of them.

    An authorizer other than RBAC, such as a cloud's webhook, may grant rights that it cannot list.
    A right for only some names or in another API group counts too, so that none is denied in error.
    """
    try:
        with closing(connect()) as cluster:
            content = _send_review(cluster, "SelfSubjectRulesReview", {"namespace": namespace})
        status = msgspec.json.decode(content, type=_Review).status
    except KschedxError, NoAnswerError, msgspec.DecodeError, RecursionError:
        return None  # the answer is worth having without this
    if status.incomplete or status.evaluation_error:
        return None
    return frozenset(
        (verb, resource)
        for rule in status.resource_rules
        if not _REVIEW_GROUPS.issuperset(rule.api_groups)
        for verb in rule.verbs
        for resource in rule.resources
    )


def is_allowed(cluster: ClusterConnection, verb: str, right: NeededRight) -> bool | None:
    """Return whether the user has a right with this verb; None if the server does not say."""
    resource, _, subresource = right.resource.partition("/")
    attributes = {
        "verb": verb,
        "group": right.group,
        "resource": resource,
        "subresource": subresource,
        "namespace": right.namespace,
        "name": right.name,
    }
    try:
        content = _send_review(
            cluster, "SelfSubjectAccessReview", {"resourceAttributes": attributes}
        )
        return msgspec.json.decode(content, type=_AccessReview).status.allowed
    except KschedxError, NoAnswerError, msgspec.DecodeError, RecursionError:
        return None


def who_am_i(cluster: ClusterConnection) -> UserInfo | None:
    """Return the user that the server sees, as `kubectl auth whoami` does; None if unknown."""
    try:
        content = _send_review(cluster, "SelfSubjectReview", None, "authentication.k8s.io/v1")
        return msgspec.json.decode(content, type=_UserReview).status.user_info
    except KschedxError, NoAnswerError, msgspec.DecodeError, RecursionError:
        return None


def _send_review(
    cluster: ClusterConnection, kind: str, spec: object, version: str = _VERSION
) -> bytes:
    review = {"apiVersion": version, "kind": kind} | ({"spec": spec} if spec else {})
    body = ("application/json", msgspec.json.encode(review))
    answer = cluster.dry_run("POST", f"/apis/{version}/{kind.lower()}s", body, {})
    return read_whole_body(answer, cluster.display_name)
