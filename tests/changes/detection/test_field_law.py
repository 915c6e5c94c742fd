"""A change of any simulated field gets the same risks from `check` and from `try kubectl apply`."""

import pytest

from kschedx.changes.deploy.treatments import FIELDS, Treatment
from kschedx.input.files.settings_file import read_value
from tests.changes.detection.manifests import both_reports, saved
from tests.changes.detection.recordings import FOLDER, cluster_of, manifest_of, merged, risks_of

CHANGES = read_value(str(FOLDER / "field_changes.yaml"))


def cases():
    for groups in CHANGES.values():
        for group in groups:
            above, key = group["at"].split(".") if "at" in group else [], group.get("key")
            for source in group["of"]:
                name = (
                    source
                    if isinstance(source, str)
                    else f"new {source['apiVersion']} {source['kind']}"
                )
                for field, values in group["fields"].items():
                    for number, value in enumerate(values):
                        case = source, [*above, key or field], [value] if key else value, group
                        yield pytest.param(
                            *case, id=f"{name} {'.'.join([*above[-2:], field])} {number}"
                        )


def reports_on(item, group, folder):
    """Return the reports of `check` and `try` on a manifest, with the objects of its group."""
    cluster = cluster_of("1")
    if "among" in group:
        cluster += "-f", saved(folder, *group["among"], name="more.json")
    return both_reports(folder, item, *group.get("with", ()), cluster=cluster)


def test_every_simulated_field_is_changed():
    simulated = {
        (name, field)
        for name, fields in FIELDS.items()
        for field, treatment in fields.items()
        if treatment is Treatment.SIMULATED
    }
    changed = {(n, field) for n, groups in CHANGES.items() for g in groups for field in g["fields"]}

    assert simulated - changed == {("PodSpec", "volumes")}  # the type Volume changes it
    assert changed <= simulated


@pytest.mark.law
@pytest.mark.parametrize(("source", "path", "value", "group"), list(cases()))
def test_check_and_try_find_the_same_risks(source, path, value, group, tmp_path):
    item = merged(manifest_of(source), path, value)

    checked, script = reports_on(item, group, tmp_path)

    verdicts = [each["assessment"]["verdict"] if each else "refused" for each in (checked, script)]
    assert verdicts[0] == verdicts[1]
    if verdicts[0] != "refused":  # kubectl then changes nothing
        assert risks_of(checked) == risks_of(script)


@pytest.mark.parametrize("version", ["v1", "v1beta1", "v1beta2"])
@pytest.mark.parametrize("field", ["constraints", "requests"])
def test_fields_of_a_device_claim_decide_whether_its_user_runs(version, field, tmp_path):
    (group,) = CHANGES[f"resource.{version}.DeviceClaim"]
    path = [*group["at"].split("."), field]

    items = (merged(group["of"][0], path, value) for value in group["fields"][field])
    risks = [list(map(risks_of, reports_on(item, group, tmp_path))) for item in items]

    assert risks == [[set(), set()], [{"stuck portal/train"}, {"stuck portal/train"}]]
