"""docs/rbac.yaml grants exactly what is read; tests/live/test_rights.py shows that it is enough."""

from pathlib import Path

import yaml

from kschedx.model.ecosystem.drift import DRIFT_RULES
from kschedx.model.snapshot import kinds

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
    assert granted == optional | {
        (k.groups[0], k.plural) for k in kinds.SAVED if k.is_read_from_cluster
    }
    named = {name for rule in role["rules"] for name in rule.get("resourceNames", ())}
    assert named == {name for kind in kinds.ALL for name in kind.only_names}
    assert {verb for rule in role["rules"] for verb in rule["verbs"]} == {"list"}
