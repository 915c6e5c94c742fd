"""The table of fields agrees with the schemas of Flux, Argo CD and kustomize."""

import pytest

from kschedx.input.repository.source_fields import FIELDS, unlisted_fields
from tests.input.repository.schemas import SCHEMAS, with_field

GENERATORS = """clusterDecisionResource clusters git.template list.elementsYaml list.template merge
    plugin pullRequest scmProvider selector"""
SOURCE = "directory.disableExtensionFilter helm.fileParameters tagPrefix"
NOT_CHECKED = {
    "Application": [
        *(f"{start}.{name}" for start in ("source", "sources") for name in SOURCE.split()),
        "sourceHydrator",
    ],
    "ApplicationSet": [
        *(f"generators.{name}" for name in (*GENERATORS.split(), "matrix.template")),
        *(f"generators.matrix.generators.{name}" for name in (*GENERATORS.split(), "matrix")),
    ],
    "ArtifactGenerator": ["pathPattern"],
    "GitRepository": ["include", "recurseSubmodules"],
    "HelmRelease": ["upgrade.preserveValues"],
    "OCIRepository": ["ignore", "ref.digest", "ref.semverFilter"],
    "kustomization": ["helmChartInflationGenerator", "helmCharts.devel", "helmCharts.nameTemplate"],
}


@pytest.mark.parametrize("kind", {**FIELDS, **SCHEMAS})
def test_each_field_of_a_schema_is_in_the_table_or_is_named(kind):
    named = [
        path for name in SCHEMAS[kind] for path in unlisted_fields(kind, with_field({}, name, 1))
    ]

    assert sorted(named) == sorted(NOT_CHECKED.get(kind, []))


@pytest.mark.parametrize("kind", FIELDS)
def test_each_field_of_the_table_is_in_the_schema_and_listed_once(kind):
    listed = " ".join(FIELDS[kind]).split()

    assert (set(listed) - set(SCHEMAS[kind]), len(listed)) == (set(), len(set(listed)))


def test_a_field_of_a_later_release_is_named_unless_it_is_empty():
    spec = {"later": 1, "off": False, "valuesFrom": [{"name": "a"}, {"merge": "deep"}]}

    assert list(unlisted_fields("HelmRelease", spec)) == ["later", "valuesFrom.merge"]
