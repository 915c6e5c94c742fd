"""What check makes of namespaces, and of kinds that the API server does not have."""

import pytest

from tests.findings.sets import cluster, document, found, manifests, node, report, workload

ENFORCE = "pod-security.kubernetes.io/enforce"
ON_HOST = workload("Deployment", "x", 1, "1", hostNetwork=True)


def namespace(level: str, name: str = "prod") -> str:
    return document("v1", "Namespace", {"name": name, "labels": {ENFORCE: level}})


@pytest.mark.parametrize(
    ("before", "after", "rules"),
    [("privileged", "baseline", ["not-created"]), ("baseline", "privileged", [])],
)
def test_level_in_the_manifests_counts(before: str, after: str, rules: list[str]) -> None:
    held = cluster(node("a"), node("b"), namespace(before))

    assert [rule for rule, _, _ in found(held, namespace(after), ON_HOST)] == rules


@pytest.mark.parametrize("is_created", [False, True])
def test_missing_namespace_gets_a_note(*, is_created: bool) -> None:
    held = cluster(node("a"), node("b"), namespace("privileged", "default"))

    told = report(held, manifests(ON_HOST, *([namespace("privileged")] if is_created else [])))

    assert (told.findings, len(told.limits)) == ((), int(not is_created))


@pytest.mark.parametrize(
    ("api_version", "kind", "rules"),
    [
        ("apps/v1", "deployment", ["api-not-served"]),
        ("v1", "Deployment", ["api-not-served"]),
        ("v1", "PodTemplate", []),
        ("rbac.authorization.k8s.io/v1", "Role", []),
    ],
)
def test_misspelt_kind_is_not_skipped_in_silence(
    api_version: str, kind: str, rules: list[str]
) -> None:
    other = document(api_version, kind, {"name": "y"})

    assert [finding[0] for finding in found(cluster(node("a"), node("b")), ON_HOST, other)] == rules
