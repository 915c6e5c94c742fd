"""What a workload's whole template tells, from a dump and from its snapshot."""

import json
import re
from pathlib import Path
from typing import Any

import pytest

from kschedx.input.files.load import read_files
from kschedx.model.api.saved_facts import TemplateFacts
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.cluster.workloads.revisions import template_facts
from tests.cli.hostile_text import BAD, CI_COMMAND
from tests.input.live.troubled_cluster import Raw, item
from tests.model.snapshot.rollouts import owned_rollout, stuck_rollout, template
from tests.questions import ask
from tests.replay.simulate.clusters import node


def write(tmp_path: Path, items: list[Raw]) -> Path:
    file = tmp_path / "all.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return file


def save(file: Path, *options: str) -> Path:
    saved = file.with_name(f"saved{len(options)}-{file.name}")
    assert ask("snapshot", str(saved), "-f", str(file), *options).code == 0
    return saved


def facts_in(file: Path) -> TemplateFacts:
    held = read_files([str(file)])
    return template_facts(held.all(Deployment)["default/web"], held)


def leads(target: str, file: Path) -> list[tuple[str, str, str]]:
    report = json.loads(ask("why", target, "-o", "json", "-f", str(file)).out)
    found = (report["workload"] or report["explanations"][0])["diagnosis"]["leads"]
    return [(lead["code"], lead["subject"], lead["certainty"]) for lead in found]


MAIN = "containers[main]"
CHANGES: dict[str, tuple[Raw, str, str]] = {
    "an image": ({"image": "app:2"}, f"changed the tag of {MAIN}.image from 1 to 2", ""),
    "a Secret": (
        {"envFrom": [{"secretRef": {"name": "db"}}]},
        f"set {MAIN}.envFrom[0].secretRef.name to db",
        "",
    ),
    "a number": (
        {"securityContext": {"runAsUser": 1}},
        f"set {MAIN}.securityContext.runAsUser to 1",
        "",
    ),
    "a probe": ({"livenessProbe": {"periodSeconds": 1}}, f"set {MAIN}.livenessProbe", ""),
    "arguments": ({"args": ["--pin", 7]}, f"set {MAIN}.args", ""),
    "a command": ({"command": ["run"]}, f"set {MAIN}.command", ""),
    "a variable": (
        {"env": [{"name": "PIN", "value": 7}]},
        f"set {MAIN}.env[PIN].value",
        f"set {MAIN}.env.value",
    ),
}
"""The new fields of a container, how that change is told, and how a snapshot tells it."""


@pytest.mark.parametrize(("fields", "told", "from_snapshot"), CHANGES.values(), ids=CHANGES)
def test_change_gives_the_same_lead_after_saving(
    fields: Raw, told: str, from_snapshot: str, tmp_path: Path
) -> None:
    dump = write(tmp_path, stuck_rollout(template(), template(**fields)))
    files = (dump, save(dump, "--with-messages"), save(dump), save(save(dump)))

    messages = [change.message for file in files for change in facts_in(file).changes]

    assert messages == [told, told, from_snapshot or told, from_snapshot or told]
    for file in files:
        assert leads("deploy/web", file) == [
            ("revision-changed", "Deployment default/web", "probable")
        ]


def test_required_objects_of_a_template_are_saved_by_name(tmp_path: Path) -> None:
    sources = [{"secretRef": {"name": "db"}}, {"configMapRef": {"name": "a", "optional": True}}]
    dump = write(tmp_path, stuck_rollout(template(), template(envFrom=sources)))

    assert facts_in(dump).uses == facts_in(save(dump)).uses == ("Secret/db",)


def test_snapshot_without_the_facts_compares_the_fields_that_it_has(tmp_path: Path) -> None:
    saved = save(write(tmp_path, stuck_rollout(template(), template(image="app:2", args=["a"]))))
    content = json.loads(saved.read_text())
    (notes,) = (o["metadata"]["annotations"] for o in content["items"] if o["kind"] == "Deployment")
    del notes["kschedx.io/template"]
    saved.write_text(json.dumps(content))

    assert [change.path for change in facts_in(saved).changes] == [f"{MAIN}.image"]


def test_pod_is_outdated_in_a_field_that_no_snapshot_keeps(tmp_path: Path) -> None:
    old, new = (template(envFrom=[{"secretRef": {"name": name}}]) for name in ("a", "b"))
    status = {"currentRevision": "db-1", "updateRevision": "db-2"}
    db = item("apps/v1", "StatefulSet", "default/db", spec={"template": new}, status=status)
    revisions = [
        item("apps/v1", "ControllerRevision", f"default/db-{n}", db, revision=n, data=data)
        for n, data in enumerate(({"spec": {"template": version}} for version in (old, new)), 1)
    ]
    state = {"waiting": {"reason": "CreateContainerConfigError", "message": 'secret "a" not found'}}
    waits: dict[str, Any] = {"phase": "Pending", "containerStatuses": [{"state": state}]}
    pod = item("v1", "Pod", "default/db-0", db, spec=old["spec"] | {"nodeName": "n1"}, status=waits)
    pod["metadata"]["labels"] = {"controller-revision-hash": "db-1"}
    dump = write(tmp_path, [node("n1"), db, *revisions, pod])

    assert (
        leads("db-0", dump)
        == leads("db-0", save(dump))
        == [("pod-outdated", "pod default/db-0", "seen")]
    )


def test_whole_messages_are_saved_only_on_request_and_never_redacted(tmp_path: Path) -> None:
    dump = write(tmp_path, owned_rollout("Lost", "the moon is down"))
    question = ("why", "deploy/web", "--details", "-f")

    both = ask("snapshot", "-", "-f", str(dump), "--redact", "--with-messages")

    assert "moon" not in save(dump).read_text()
    assert save(dump, "--with-messages").read_text().count("the moon is down") == 3
    saved = save(dump, "--with-messages")
    assert ask(*question, str(saved), "-o", "json") == ask(*question, str(dump), "-o", "json")
    assert (both.code, both.out) == (2, "")
    assert "--with-messages cannot be used with --redact" in both.err


@pytest.mark.parametrize("output", ["text", "json", "yaml", "html"])
@pytest.mark.parametrize("target", ["deploy/web", "ledger/books", "untried"])
def test_hostile_text_near_a_pod_stays_text(target: str, output: str, tmp_path: Path) -> None:
    spec = {"holderIdentity": BAD, "renewTime": "2026-03-10T09:00:00Z"}
    lease = item("coordination.k8s.io/v1", "Lease", "kube-system/kube-scheduler", spec=spec)
    untried = item("v1", "Pod", "default/untried", **template())
    untried["metadata"]["creationTimestamp"] = "2026-03-10T08:00:00Z"
    changed = {"image": BAD, "env": [{"name": BAD, "value": "1"}]}
    dump = write(tmp_path, [*owned_rollout(BAD, BAD, **changed), lease, untried])

    for file in (dump, save(dump, "--with-messages")):
        answer = ask("why", target, "-o", output, "-f", str(file))

        assert "owned" in answer.out
        assert re.sub("[\n\N{ZERO WIDTH SPACE}]", "", answer.out + file.read_text()).isprintable()
        assert not CI_COMMAND.search(answer.out)
        assert output != "html" or "| <script>" not in answer.out


def test_a_new_image_is_named_before_other_changes(tmp_path: Path) -> None:
    changed = template(image="app:2", args=["--fast"])
    dump = write(tmp_path, stuck_rollout(template(), changed))

    screen = " ".join(ask("why", "deploy/web", "-f", str(dump)).out.split())

    assert f"changed the tag of {MAIN}.image from 1 to 2, and 1 more field" in screen
