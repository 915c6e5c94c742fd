"""Writes the Role with which kschedx can read one namespace, for `kschedx rbac -n NAME`.

The rules follow from the table of kinds, so the Role allows what is read and no more.
"""

import json
from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Final

from kschedx.model.ecosystem.drift import DRIFT_RULES
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.listed_objects import GATEWAY_KINDS

_MANIFESTS: Final = """\
# The rights that kschedx needs in one namespace. They allow no Secrets, and no change.
# You can bind the Role to other subjects, too. The built-in role view also works.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kschedx
  namespace: {namespace}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kschedx
  namespace: {namespace}
rules:
  # In a Role, this allows only the namespace's own object, whose labels configure Pod Security.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get]
  # Optional. It shows whether the ConfigMaps that new pods require exist.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, list, watch]
{built_in}
  # The rest is optional. You can grant only rights that you have, so an administrator of the
  # namespace may have to remove these rules. What depends on them is then "not checked".
{add_ons}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kschedx
  namespace: {namespace}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: kschedx
subjects:
  - kind: ServiceAccount
    name: kschedx
    namespace: {namespace}
"""
_GROUPS_OF_ADMIN: Final = (
    "",
    "apps",
    "autoscaling",
    "batch",
    "coordination.k8s.io",
    "networking.k8s.io",
    "policy",
    "rbac.authorization.k8s.io",
)
"""The API groups whose namespaced kinds the built-in role `admin` may list in any release."""


def namespace_role(namespace: str) -> str:
    """Return the YAML of a ServiceAccount, a Role and their binding in this namespace."""
    resources = sorted(set(_listed_resources()))
    return _MANIFESTS.format(
        namespace=json.dumps(namespace),  # YAML would read a name such as "no" as a boolean
        built_in=_rules(each for each in resources if each[0] in _GROUPS_OF_ADMIN),
        add_ons=_rules(each for each in resources if each[0] not in _GROUPS_OF_ADMIN),
    )


def _listed_resources() -> Iterator[tuple[str, str]]:
    """Yield the API group and the plural of each kind that is listed in a namespace."""
    for kind in kinds.SAVED:
        if kind.namespaced and kind.is_read_from_cluster and not kind.only_names:
            yield kind.groups[0], kind.plural
    yield from ((kind.group, kind.plural) for kind in GATEWAY_KINDS)
    for rule in DRIFT_RULES.values():
        if rule.kind:
            name, _, group = rule.kind.lower().partition(".")
            yield group, f"{name}s"


def _rules(resources: Iterable[tuple[str, str]]) -> str:
    """Return the YAML of one rule for each API group."""
    plurals_by_group = defaultdict[str, list[str]](list)
    for group, plural in resources:
        plurals_by_group[group].append(plural)
    lines = []
    for group, plurals in plurals_by_group.items():
        lines.append(f"  - apiGroups: [{group or json.dumps(group)}]")
        lines.append(f"    resources: [{', '.join(plurals)}]")
        lines.append("    verbs: [list, watch]")
    return "\n".join(lines)
