"""Every field of the built-in kinds has a treatment."""

import pytest

from kschedx.changes.deploy.kind_roles import KindRole, role_of
from kschedx.changes.deploy.treatments import FIELDS, Treatment, treatment_at
from kschedx.model.api.schema import Schema, read_generated_table, schema_of
from kschedx.model.api.served_kinds import is_stable, served_kinds
from kschedx.replay.apiserver.objects.named import kind_of_manifest

TYPES = {row[0] for row in read_generated_table("kschedx.model.api.schema", "api_fields.tsv")}
OF_ALL_KINDS = {"apiVersion", "kind", "metadata", "spec", "status"}
SIMULATED = sorted(
    (version, kind)
    for version, kind in served_kinds()
    if is_stable(version)
    and role_of(kind_of_manifest(version, kind), "") in (KindRole.SIMULATED, KindRole.REFERRED_TO)
)


@pytest.mark.parametrize("name", FIELDS)
def test_a_listed_type_has_a_treatment_for_each_of_its_fields_and_for_no_other(name):
    fields = set(Schema(name).fields)

    assert name in TYPES
    assert set(FIELDS[name]) == (fields - OF_ALL_KINDS if "/" in name else fields)


@pytest.mark.parametrize(("version", "kind"), SIMULATED)
def test_a_simulated_kind_is_listed_itself_or_by_its_spec(version, kind):
    schema = schema_of(version, kind)

    assert schema.type in FIELDS or schema.field_schema("spec").type in FIELDS


@pytest.mark.parametrize(
    ("path", "treatment"),
    [
        ("spec.revisionHistoryLimit", Treatment.INERT),
        ("spec.template.spec.containers.[main].resources.requests.cpu", Treatment.SIMULATED),
        ("spec.template.spec.containers.[main].env.[MODE].value", Treatment.ASSUMED),
        ("spec.template.spec.volumes.[code].gitRepo.repository", Treatment.UNKNOWN),
        ("metadata.ownerReferences.[1].name", Treatment.UNKNOWN),
        ("spec.template.spec.fieldOfALaterRelease", Treatment.UNKNOWN),
    ],
)
def test_a_path_has_the_treatment_of_its_innermost_listed_field(path, treatment):
    schema = schema_of("apps/v1", "Deployment")

    assert treatment_at(schema, path.split("."), Treatment.SIMULATED) is treatment
