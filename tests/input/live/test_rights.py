"""docs/rbac.yaml grants exactly what is read; tests/live/test_rights.py shows that it is enough."""

from pathlib import Path

import yaml

from kschedx.model.ecosystem.drift import DRIFT_RULES
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.listed_objects import GATEWAY_KINDS, INGRESS_CLASS
from tests.questions import ask

RBAC = Path(__file__).parents[3] / "docs" / "rbac.yaml"


def test_the_role_grants_exactly_the_necessary_rights() -> None:
    documents = list(yaml.load_all(RBAC.read_text(), yaml.SafeLoader))
    (role,) = (item for item in documents if item["kind"] == "ClusterRole")
    granted = {
        (group, resource)
        for rule in role["rules"]
        for group in rule["apiGroups"]
        for resource in rule["resources"]
    }

    applications = (rule.kind.lower().partition(".") for rule in DRIFT_RULES.values() if rule.kind)
    optional = {(group, f"{kind}s") for kind, _, group in applications}
    optional |= {(kind.group, kind.plural) for kind in (INGRESS_CLASS, *GATEWAY_KINDS)}
    assert granted == optional | {
        (k.groups[0], k.plural) for k in kinds.SAVED if k.is_read_from_cluster
    }
    named = {name for rule in role["rules"] for name in rule.get("resourceNames", ())}
    assert named == {name for kind in kinds.ALL for name in kind.only_names}
    assert {tuple(rule["verbs"]) for rule in role["rules"]} == {("list", "watch")}


def test_the_role_of_a_namespace_has_the_namespaced_rights_of_the_cluster_role() -> None:
    def granted(text: str, kind: str) -> set[tuple[str, str, str]]:
        (role,) = (item for item in yaml.safe_load_all(text) if item["kind"] == kind)
        return {
            (group, resource, verb)
            for rule in role["rules"]
            for group in rule["apiGroups"]
            for resource in rule["resources"]
            for verb in rule["verbs"]
        }

    printed = ask("rbac", "-n", "no").out
    resources = [(k.groups[0], k.plural) for k in kinds.SAVED if not k.namespaced]
    resources.append((INGRESS_CLASS.group, INGRESS_CLASS.plural))
    cluster_scoped = {(*resource, verb) for resource in resources for verb in ("list", "watch")}
    by_name = {("", "namespaces", "get"), ("", "configmaps", "get")}

    expected = granted(RBAC.read_text(), "ClusterRole") - cluster_scoped | by_name
    assert granted(printed, "Role") == expected
    assert {item["metadata"]["namespace"] for item in yaml.safe_load_all(printed)} == {"no"}
    assert ask("rbac", "-n", "Not a name").code == 2
