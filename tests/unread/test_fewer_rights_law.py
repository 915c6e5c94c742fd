"""Fewer rights never give a better verdict, and never an alarm that all rights would not give.

Each recorded script is tried on a fake API server with all rights, and then by a user who may read
only the namespaces that it names, with and without the nodes.
"""

import gzip
import json
import re
from functools import cache
from importlib.resources import files

import pytest
import yaml

from tests.changes.detection.recordings import FOLDER, RECORDED, STEPS_PER_WALK, WALKS, steps_of
from tests.grid.cells import CELLS, cell_named
from tests.unread.tenant_server import TenantServer

CASES = [
    *(f"safety/{name}" for name in RECORDED),
    *(f"grid/{name}" for name in CELLS),
    *(f"walks/{walk}/{step}" for walk in WALKS for step in range(STEPS_PER_WALK)),
]
SAMPLED = [pytest.param(case, int(index % 30 > 0), id=case) for index, case in enumerate(CASES)]
"""Each case takes up to six answers, so CI's part 0 has only every 30th."""


class Everything:
    """The plurals that somebody with all rights may list."""

    def __contains__(self, plural):
        return True


@cache
def recording(path):
    return json.loads(gzip.decompress(path.read_bytes()))


def objects_script_and_manifest(case):
    family, name, *step = case.split("/")
    if family == "grid":
        cell = cell_named(name)
        return cell.before["items"], cell.script, cell.manifest
    if family == "walks":
        played = steps_of(name)[int(step[0])]
        return played["before"], played["script"], ""
    cluster = recording(FOLDER / name.partition("-")[0] / "cluster.json.gz")
    return cluster["items"], RECORDED[name]["script"], ""


def assessment_of(server, folder, question, script):
    """Return the assessment; None if the command ends with an error, as a drain does."""
    answer = server.ask(folder, *question, "-o", "json", script=script, namespace=server.own[0])
    assert "error[internal]" not in answer.err, answer.err
    return json.loads(answer.out or "{}").get("assessment")


@pytest.mark.law
@pytest.mark.parametrize(("case", "part"), SAMPLED)
def test_fewer_rights_give_no_better_verdict_and_no_false_alarm(case, part, tmp_path, monkeypatch):
    items, script, manifest = objects_script_and_manifest(case)
    monkeypatch.chdir(tmp_path)
    (tmp_path / "change.yaml").write_text(manifest)
    namespaces = [item["metadata"]["name"] for item in items if item["kind"] == "Namespace"]
    words = set(re.findall(r"[\w-]+", script + manifest))
    own = [name for name in namespaces if name in words] or ["default"]
    questions = [("try", "--no-fixes", "-")]
    if "change.yaml" in script:
        questions.append(("check", "--no-config", "change.yaml"))

    for question in questions:
        server = TenantServer(items, own, Everything(), forbidden=())
        with_all_rights = assessment_of(server, tmp_path, question, script)
        is_ok = with_all_rights is not None and with_all_rights["verdict"] == "ok"
        for everywhere in ((), ("nodes",)):
            found = assessment_of(TenantServer(items, own, everywhere), tmp_path, question, script)
            verdict = found and found["verdict"]
            forbidden = ("stuck", "refused", "unsafe") if is_ok else ("ok",)
            assert verdict not in forbidden, (
                question[0],
                everywhere,
                script,
                with_all_rights,
                found,
            )


def test_the_deadlock_of_the_example_is_not_checked_for_the_owner_of_its_namespace(tmp_path):
    text = (files("kschedx") / "examples" / "upgrade.yaml").read_text()
    documents = filter(None, yaml.safe_load_all(text))
    items = [item for document in documents for item in document.get("items", [document])]
    items = json.loads(json.dumps(items, default=lambda time: f"{time:%Y-%m-%dT%H:%M:%SZ}"))
    question = "simulate-upgrade", "sts/db", "--image", "c=postgres:17.2", "--no-fixes"
    with_all_rights = TenantServer(items, ["prod"], Everything(), forbidden=())

    assert assessment_of(with_all_rights, tmp_path, question, "")["verdict"] == "stuck"
    found = assessment_of(TenantServer(items, ["prod"]), tmp_path, question, "")
    assert found["verdict"] == "not-checked"
    assert [doubt["code"] for doubt in found["doubts"]] == ["room"]
