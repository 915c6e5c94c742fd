"""The labels with which the operators of Elasticsearch (ECK) and Kafka (Strimzi) mark roles.

A custom resource gives its pods roles such as "master" or "broker", and the operator turns them
into labels such as `strimzi.io/broker-role: "true"`. Anti-affinity and spread rules may select
these labels, so the pods that kschedx derives from the resource need them too.
"""

from collections.abc import Mapping
from typing import Any, Final

from kschedx.base.record import Record

NODE_ROLES: Final = "node.roles"
"""The setting of Elasticsearch that lists the roles of its nodes."""

_DATA_TIERS: Final = ("data_cold", "data_content", "data_frozen", "data_hot", "data_warm")

_DEFAULT_ROLES: Final = (
    "data",
    *_DATA_TIERS,
    "ingest",
    "master",
    "ml",
    "remote_cluster_client",
    "transform",
)
"""The roles of an Elasticsearch node whose configuration states none."""


class RoleLabels(Record):
    """The labels, each "true" or "false", with which an operator marks the roles of a pod."""

    key: str
    """The pattern of a label's key, in which "{}" stands for the role."""
    roles: tuple[str, ...]
    default: tuple[str, ...] | None = None
    """The roles if the resource states none; None if they are then unknown."""

    def labels(self, stated: Any) -> dict[str, str]:
        """Return the role labels of a pod; empty if its roles are unknown.

        `stated` is a result of `only_roles`, or None if the resource states no roles.
        """
        roles = stated[NODE_ROLES] if isinstance(stated, dict) else stated
        if roles is None:
            roles = self.default
        if roles is None:
            return {}
        return {self.key.format(role): str(role in roles).lower() for role in self.roles}


ECK_ROLES: Final = RoleLabels(
    "elasticsearch.k8s.elastic.co/node-{}", (*_DEFAULT_ROLES, "voting_only"), _DEFAULT_ROLES
)

STRIMZI_ROLES: Final = RoleLabels("strimzi.io/{}-role", ("broker", "controller"))

KNOWN_ROLES: Final = (*ECK_ROLES.roles, *STRIMZI_ROLES.roles)


def only_roles(value: Any) -> Any:
    """Reduce a list of roles, or Elasticsearch's configuration, to the known roles.

    A snapshot keeps only this result, since the rest of a configuration may hold secrets. Raises
    ValueError for any other value.
    """
    if isinstance(value, dict):
        return {NODE_ROLES: only_roles(_elasticsearch_roles(value))}
    if not isinstance(value, list):
        raise ValueError("not a list of roles")
    return [role for role in KNOWN_ROLES if role in value]


def _elasticsearch_roles(config: Mapping[str, Any]) -> Any:
    """Return the roles that an Elasticsearch configuration gives its nodes."""
    # A setting may be written as "node.roles", or nested below "node".
    settings: dict[str, Any] = {}
    if isinstance(nested := config.get("node"), dict):
        settings = {f"node.{key}": value for key, value in nested.items()}
    settings |= config
    stated = settings.get(NODE_ROLES)
    if stated is not None:
        return stated.replace(",", " ").split() if isinstance(stated, str) else stated
    # Before Elasticsearch 7.9, each role had a flag. The data tiers follow the flag `node.data`.
    roles = []
    for role in ECK_ROLES.roles:
        flag = f"node.{'data' if role in _DATA_TIERS else role}"
        if str(settings.get(flag, role in _DEFAULT_ROLES)).lower() == "true":
            roles.append(role)
    return roles
