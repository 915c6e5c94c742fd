"""Secrets in every field that Kubernetes has, and in which of them they get into a snapshot."""

from __future__ import annotations

import json
import random
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kschedx.base.credentials import without_credentials
from kschedx.model.ecosystem.owner_kind import POD_SPEC, Scalar
from kschedx.model.snapshot.allow_list import ANNOTATIONS
from kschedx.model.snapshot.custom_resources import shape_of
from kschedx.model.snapshot.kinds import OPERATOR_KINDS, Kind
from tests.case_files import GOLDENS
from tests.cli.secrets import SHAPES, TEXTS, Secrets, _is_number, saved
from tests.every_field import Objects, all_kinds, cluster
from tests.laws import costly_law
from tests.model.snapshot.rollouts import owned_rollout, stuck_rollout
from tests.questions import ask

LAST_APPLIED: Final = "kubectl.kubernetes.io/last-applied-configuration"
KEPT_FACTS: Final = [
    f"kschedx.io/{name}" for name in ("kind-names", "read-as", "written-at", "written-by")
]
"""The annotations of kschedx that go unchanged from one snapshot file into the next."""


def dump(items: list[dict[str, Any]], text: Callable[[str], str]) -> dict[str, Any]:
    """What kubectl writes about these objects, with the annotations that kschedx reads."""
    for item in items:
        notes = item["metadata"].setdefault("annotations", {})
        notes |= {key: text(f"annotation {key}") for key in (*ANNOTATIONS, *KEPT_FACTS)}
        notes["kschedx.io/written-by"] += f"={text('annotation kschedx.io/written-by')}"
        notes[LAST_APPLIED] = json.dumps(Objects(text).one("core.v1.Service"))
    stated = {
        "kschedx.io/kubernetes-version": f"v1.35.4-{text('stated version')}",
        "kschedx.io/taken-at": text("stated time"),
        "kschedx.io/unread": f"CSINode,{text('stated kind')}",
    }
    return {"apiVersion": "v1", "kind": "List", "metadata": {"annotations": stated}, "items": items}


def one_of_each_kind(text: Callable[[str], str]) -> dict[str, Any]:
    items = [Objects(text).one(kind) for kind in all_kinds()]
    (event,) = (item for item in items if item["kind"] == "Event")
    waiting = {"name": "waiting", "namespace": "default"}  # other events are dropped
    event["involvedObject"] |= {"kind": "Pod", **waiting}
    return dump([*items, {"apiVersion": "v1", "kind": "Pod", "metadata": waiting}], text)


def test_fields_with_text_in_a_snapshot_equal_the_golden_list(
    tmp_path: Path, golden: Callable[[str, str], None]
) -> None:
    """Review each line that is new here: may it be in a file that is sent to others?"""
    secrets = Secrets()
    written = saved(one_of_each_kind(secrets.text), tmp_path)

    golden(TEXTS, "".join(f"{field}\n" for field in sorted(secrets.fields_in(written))))


@pytest.mark.parametrize("digits", [False, True])
def test_a_redacted_snapshot_contains_no_text_of_any_field(digits: bool, tmp_path: Path) -> None:
    secrets = Secrets(digits=digits)
    written = saved(one_of_each_kind(secrets.text), tmp_path, "--redact")

    assert secrets.fields_in(written) == set()


@costly_law(examples=20, random_examples=500)
@given(before=SHAPES, after=SHAPES, digits=st.booleans(), seed=st.integers(0, 2**32))
def test_snapshot_of_a_connected_cluster_has_only_allowed_texts(
    before: str, after: str, digits: bool, seed: int, tmp_path: Path
) -> None:
    """In clusters whose objects refer to each other, and whose pods the scheduler looks at."""
    draw = random.Random(seed)
    secrets = Secrets(before, after, digits=digits)
    names = [secrets.text("a name") for _ in range(3)]

    def text(field: str) -> str:
        shared = draw.random() < 0.3 and not _is_number(field)
        return draw.choice(names) if shared else secrets.text(field)

    content = dump(cluster(draw, text), text)
    allowed = {*(GOLDENS / TEXTS).read_text().splitlines(), "a name"}
    assert secrets.fields_in(saved(content, tmp_path)) <= allowed
    assert secrets.fields_in(saved(content, tmp_path, "--redact")) == set()


MESSAGES: Final = (
    'Get "https://bucket.example/v2/blob?X-Amz-Signature={}&X-Amz-Expires=60": EOF',
    "GET https://blob.example/a?se=2026&sig={}",
    "cannot reach https://robot:{}@registry.example/v2/",
    "mount failed\nMounting arguments: -t cifs -o user=a,x={} //host/share /mnt\nOutput: busy",
    "mount -o name=admin,secret={},fs=a failed",
    "rbd map --id admin --key={} failed",
    "rbd map --key {} failed",
    "login --password '{} b' failed",
    'bad request {{"accessKey":"{}"}}',
    'bad request {{\\"password\\": \\"{}\\"}}',
    "secrets map[userKey:{}]",
    "password: {}",
    "AccountKey={};EndpointSuffix=example",
    "header Authorization: Bearer {}",
    "rejected eyJhbGciOiJSUzI1NiJ9.{}.c2ln",
    "rejected AQBv7k1YAAAAABAAm3Xz{}==",
    "apiKey: {}",
    "X-Api-Key: {}",
    "secret: {}",
    "token: {} has expired",
    "rejected xoxb-12-{}",
    "rejected glpat-{}",
    "cannot connect with password {}",
    "mysql -u root -p{} failed",
    "redis-cli -h db -a {} ping",
    "sshpass -p {} ssh",
    "docker login -u ci -p {}",
    "dial root:{}@tcp(db:3306)/shop",
)
"""The ways in which runtimes, mount helpers and drivers quote a credential."""
OUTPUTS: Final = (("-o", "json"), ("-o", "html"), ("--details",))
SAVED_AS: Final = ((), ("--redact",), ("--with-messages",))


@pytest.mark.parametrize("form", MESSAGES)
def test_each_form_of_credential_is_hidden(form: str) -> None:
    assert "qz1zq" not in without_credentials(f"it failed: {form.format('qz1zq')}")


@pytest.mark.parametrize(
    "message",
    [
        "failed to fetch anonymous token: unexpected status: 403 Forbidden",
        'failed to get secret: secrets "db" not found',
        'failed to fetch token: serviceaccounts "web" not found',
    ],
)
def test_error_after_the_word_token_or_secret_stays_readable(message: str) -> None:
    assert without_credentials(message) == message


@costly_law(examples=16, random_examples=300)
@given(
    messages=st.lists(st.sampled_from(MESSAGES), min_size=1, max_size=4),
    phrase=st.sampled_from(["", ": not found", ": access denied"]),
    waiting=st.sampled_from(["ContainerCreating", "ErrImagePull", "CreateContainerError"]),
    reason=st.sampled_from(["FailedMount", "FailedCreatePodSandBox", "Failed"]),
)
def test_credentials_in_events_and_statuses_reach_no_output(
    messages: list[str], phrase: str, waiting: str, reason: str, tmp_path: Path
) -> None:
    secrets = Secrets()
    message = " \n".join(template.format(secrets.text(template)) for template in messages) + phrase
    state = {"waiting": {"reason": waiting, "message": message}}
    status = {"phase": "Pending", "message": message, "containerStatuses": [{"state": state}]}
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    events = {"a": ("Pod", reason), "data": ("PersistentVolumeClaim", "ProvisioningFailed")}
    items = [
        {"kind": "Node", "metadata": {"name": "n1"}},
        {"kind": "Pod", "metadata": {"name": "a"}, "spec": {"nodeName": "n1"}, "status": status},
        {"kind": "Pod", "metadata": {"name": "b"}, "spec": {"volumes": volumes}},
        {"kind": "PersistentVolumeClaim", "metadata": {"name": "data"}},
        *(
            {
                "kind": "Event",
                "metadata": {"name": name},
                "involvedObject": {"kind": kind, "name": name},
                "reason": event,
                "message": message,
            }
            for name, (kind, event) in events.items()
        ),
    ]
    content = {"kind": "List", "items": items}
    written = "".join(saved(content, tmp_path, *options) for options in SAVED_AS)
    source = str(tmp_path / "all.json")
    answers = [ask("why", name, *output, "-f", source) for name in "ab" for output in OUTPUTS]

    assert "[hidden]" in answers[0].out
    assert (
        secrets.fields_in(written + "".join(answer.out + answer.err for answer in answers)) == set()
    )


def printed(target: str, tmp_path: Path) -> str:
    """Return all forms of the answer about the objects that were saved last."""
    answers = [ask("why", target, *output, "-f", str(tmp_path / "all.json")) for output in OUTPUTS]
    assert {answer.code for answer in answers} == {0}
    return "".join(answer.out + answer.err for answer in answers)


def test_texts_in_a_change_of_any_template_field_equal_the_golden_list(
    tmp_path: Path, golden: Callable[[str, str], None]
) -> None:
    """Review each line that is new here: a snapshot may quote it, besides those in `TEXTS`."""
    secrets = Secrets()
    templates = (Objects(secrets.text).one("core.v1.Pod") for _ in range(2))
    content = {"kind": "List", "items": stuck_rollout(*templates)}

    written = saved(content, tmp_path)

    assert "kschedx.io/template" in written
    more = secrets.fields_in(written) - {*(GOLDENS / TEXTS).read_text().splitlines()}
    golden("snapshot/template-texts.txt", "".join(f"{field}\n" for field in sorted(more)))
    assert secrets.fields_in(saved(content, tmp_path, "--redact")) == set()


@pytest.mark.parametrize("key", ["a", "a.image", "resources.a", "a/secretName", "type", "a].type"])
def test_free_text_in_a_changed_template_reaches_no_output(key: str, tmp_path: Path) -> None:
    secrets = Secrets()

    def template() -> dict[str, Any]:
        named = [{"name": key, "value": secrets.text("value")}]
        container = {
            "name": "main",
            "image": "app:1",
            "env": [*named, {"name": secrets.text("key"), "value": "1"}],
            "args": [secrets.text("value")],
            "command": [secrets.text("value")],
            "readinessProbe": {"httpGet": {"httpHeaders": named}},
        }
        csi = {"volumeAttributes": {key: secrets.text("value")}}
        volume = {"name": "a", "csi": csi, "flexVolume": {"options": {key: secrets.text("value")}}}
        notes = {key: secrets.text("value"), secrets.text("key"): "on", "db-password": "hunter2"}
        spec = {"containers": [container], "volumes": [volume]}
        return {"metadata": {"annotations": notes}, "spec": spec}

    old, new = template(), template()
    del old["metadata"]["annotations"]["db-password"]
    content = {"kind": "List", "items": stuck_rollout(old, new)}

    plain, redacted, with_messages = (saved(content, tmp_path, *options) for options in SAVED_AS)
    shown = printed("deploy/web", tmp_path)

    assert "revision-changed" in shown
    assert secrets.fields_in(plain + redacted) == set()
    assert secrets.fields_in(with_messages + shown) == {"key"}
    assert "hunter2" not in plain + with_messages + shown


def test_only_the_status_of_an_unknown_kind_reaches_an_output(tmp_path: Path) -> None:
    secrets = Secrets()
    items = owned_rollout(
        secrets.text("reason"), f"{secrets.text('message')} token={secrets.text('')}"
    )
    notes = {secrets.text(""): secrets.text(""), "kschedx.io/kind-names": secrets.text("")}
    items[0]["metadata"] |= {"labels": notes, "annotations": notes}
    items[0]["status"]["endpoint"] = items[0]["spec"] = {"url": secrets.text("")}
    content = {"kind": "List", "items": items}

    found = [secrets.fields_in(saved(content, tmp_path, *options)) for options in SAVED_AS]

    assert found == [{"reason"}, set(), {"reason", "message"}]
    assert secrets.fields_in(printed("ledger/books", tmp_path)) == {"reason", "message"}


def custom_resource(kind: Kind, text: Callable[[str], str]) -> dict[str, Any]:
    """An operator's resource with a text in every field that is kept, and in one beside each."""
    pod_spec = Objects(text).one("core.v1.Pod")["spec"]

    def filled(shape: Any) -> Any:
        if isinstance(shape, dict):
            return {
                "password": text("beside"),
                **{key: filled(part) for key, part in shape.items()},
            }
        if isinstance(shape, list):
            holds_texts = shape[0] is Scalar.VALUE  # a further text is then a setting too
            return [filled(shape[0]), text("a setting" if holds_texts else "beside")]
        if isinstance(shape, Scalar):
            return text(
                "beside" if shape in (Scalar.FLAG, Scalar.NUMBER, Scalar.PRESENCE) else "a setting"
            )
        value = pod_spec["containers"][0] if shape == "resources" else pod_spec
        for step in () if shape == POD_SPEC else shape.replace("labels", "nodeSelector").split("."):
            value = value[step]
        return value

    return {
        "apiVersion": kind.api_version,
        "kind": kind.kind,
        "metadata": {"name": text("a name")},
        "spec": filled(shape_of(kind.groups[0], kind.kind)),
        "status": {"message": text("beside")},
    }


@costly_law(examples=4, random_examples=100)
@given(before=SHAPES, after=SHAPES, digits=st.booleans())
def test_custom_resources_are_saved_with_only_allowed_texts(
    before: str, after: str, digits: bool, tmp_path: Path
) -> None:
    secrets = Secrets(before, after, digits=digits)
    content = {
        "kind": "List",
        "items": [custom_resource(kind, secrets.text) for kind in OPERATOR_KINDS],
    }
    allowed = {*(GOLDENS / TEXTS).read_text().splitlines(), "a name", "a setting"}
    written = saved(content, tmp_path)

    assert len(json.loads(written)["items"]) == len(OPERATOR_KINDS)
    assert secrets.fields_in(written) <= allowed
    assert secrets.fields_in(saved(content, tmp_path, "--redact")) == set()
