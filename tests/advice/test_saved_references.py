"""A snapshot has the place of each required name, so a misspelt one gets the same patch."""

import gzip
import json

import pytest

from tests.advice.cards import Card
from tests.case_files import FIXTURES
from tests.questions import ask

PASSWORD = {"name": "PASSWORD", "value": "hunter2"}


def in_env_from(container, spec, name):
    container["envFrom"] = [{"secretRef": {"name": "unused", "optional": True}}]
    container["envFrom"].append({"configMapRef": {"name": name}})


def in_variables(container, spec, name):
    container["env"] = [PASSWORD]
    for key in ("A", "B"):
        source = {"configMapKeyRef": {"name": name, "key": key}}
        container["env"].append({"name": key, "valueFrom": source})


def in_volume(container, spec, name):
    container["volumeMounts"] = [{"name": "config", "mountPath": "/config"}]
    spec["volumes"] = [{"name": "config", "configMap": {"name": name}}]


def dump_and_snapshot(folder, place):
    """Write the recorded cluster with its references in another field, and a snapshot of it."""
    file = FIXTURES / "on-call" / "misspelt-config-map.json.gz"
    dump = json.loads(gzip.decompress(file.read_bytes()))
    for item in dump["items"]:
        spec = item.get("spec", {})
        spec = spec.get("template", item).get("spec", {})
        for container in spec.get("containers", ()):
            for source in container.pop("envFrom", ()):
                place(container, spec, source["configMapRef"]["name"])
    files = folder / "dump.json", folder / "snapshot.json"
    files[0].write_text(json.dumps(dump))
    assert ask("snapshot", str(files[1]), "-f", str(files[0]), "--complete").code == 0
    return files


def first_fix(file):
    answer = ask("why", "deploy/tools/wiki", "-f", str(file), "--complete", "-o", "json")
    return Card.of(answer.out).shown[0]


@pytest.mark.parametrize("place", [in_env_from, in_variables, in_volume])
def test_snapshot_gives_the_patch_that_the_dump_gives(place, tmp_path):
    dump, snapshot = dump_and_snapshot(tmp_path, place)

    from_dump, from_snapshot = first_fix(dump), first_fix(snapshot)

    assert "kubectl patch" in from_dump.text
    assert from_snapshot.text.endswith(from_dump.text[from_dump.text.index("kubectl patch") :])
    assert from_snapshot.is_complete == from_dump.is_complete
    assert "hunter2" not in snapshot.read_text()


def test_snapshot_without_the_places_says_why_it_has_no_patch(tmp_path):
    _, snapshot = dump_and_snapshot(tmp_path, in_env_from)
    saved = json.loads(snapshot.read_text())
    for item in saved["items"]:
        item["metadata"].get("annotations", {}).pop("kschedx.io/references", None)
    snapshot.write_text(json.dumps(saved))

    text = first_fix(snapshot).text

    assert "the input lacks that field of Deployment wiki" in text
    assert "something else adds it" not in text


def test_only_required_names_are_saved_and_a_redacted_snapshot_has_none(tmp_path):
    dump, snapshot = dump_and_snapshot(tmp_path, in_env_from)
    redacted = tmp_path / "redacted.json"
    ask("snapshot", str(redacted), "-f", str(dump), "--redact")

    annotations = (
        i["metadata"].get("annotations", {}) for i in json.loads(snapshot.read_text())["items"]
    )
    saved = {
        each["kschedx.io/references"] for each in annotations if "kschedx.io/references" in each
    }

    assert saved == {'[{"pointer":"/containers/0/envFrom/1/configMapRef/name","value":"setings"}]'}
    assert "kschedx.io/references" not in redacted.read_text()
