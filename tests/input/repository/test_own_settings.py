"""With --base-ref, a change cannot switch off its own check, and the answer shows what counts."""

import json
import shlex
from pathlib import Path

import pytest

from kschedx.input.files.settings_file import read_value
from tests.cli.action import ACTION, act
from tests.input.repository.trees import (
    FINE,
    check,
    commit,
    deployment,
    git,
    needs_git,
    needs_programs,
    report,
    resource,
    write,
)

pytestmark = needs_git
SINCE = (".", "--base-ref=HEAD")
FILE = ".kschedx.yaml"
WEB = {"deploy/web.yaml": deployment("web")}
TOO_LARGE = {"deploy/big.yaml": deployment("big", "64Gi")}
REFUSED = deployment("odd", restartPolicy="Never")
ACCEPT_BIG = "accept: [stuck=Deployment/prod/big]"
WAITS = "That does not count until it is in the base"
COUNTS = "That counts at once"


def settings(text, name=FILE):
    return {name: f"check: {{{text}}}"}


def outcome(*options):
    """Return whether the check fails, and its notes on the settings."""
    found = report(*SINCE, *options)
    return found["failed"], [note for note in found["notes"] if ". That " in note]


MILDER = {
    "disable: [unschedulable]": "disables the rule unschedulable",
    "severity: {unschedulable: note}": "lowers the errors of the rule unschedulable to notes",
    "failOn: never": "makes failOn milder",
}


@pytest.mark.parametrize(("text", "action"), MILDER.items())
def test_milder_setting_counts_once_it_is_in_the_base(text, action):
    commit(WEB)
    write(TOO_LARGE | settings(text))
    assert outcome() == (True, [f"the change {action} in {FILE}. {WAITS}"])

    git("add", FILE)
    git("commit", "--quiet", "--no-gpg-sign", "--message=settings")
    assert outcome() == (False, [])


@pytest.mark.parametrize("text", MILDER)
def test_stricter_setting_counts_at_once(text):
    commit(WEB | settings(text))
    write(TOO_LARGE | settings(""))

    assert outcome() == (True, [])


UNREAD = {"deploy/web.jsonnet": "{}"}


@pytest.mark.parametrize("text", ["failOn: risk", "severity: {not-checked: error}"])
def test_deleted_settings_still_count(text):
    commit(WEB | settings(text))
    write(UNREAD)
    Path(FILE).unlink()

    failed, (note,) = outcome()

    assert (failed, note.endswith(WAITS)) == (True, True)


def test_rule_that_is_enabled_again_has_the_new_severity():
    commit(WEB | settings("disable: [unschedulable]"))
    write(TOO_LARGE | settings("severity: {unschedulable: warning}"))

    assert [each["severity"] for each in report(*SINCE)["findings"]] == ["warning"]


def test_options_are_trusted():
    commit(WEB | settings("failOn: risk"))
    write(TOO_LARGE | settings("failOn: never"))

    assert outcome("--fail-on=never") == outcome("--exclude=deploy/big.yaml", "--fail-on=error")
    assert outcome("--fail-on=never") == (False, [])


def test_named_settings_are_trusted_only_if_no_commit_brings_them():
    commit(WEB)
    write(TOO_LARGE | settings("failOn: never", "ci/a.yaml") | settings("failOn: never", "../b"))
    assert outcome("--config=../b") == outcome("--config=ci/a.yaml") == (False, [])

    git("add", "ci")
    assert outcome("--config=ci/a.yaml")[0]


def test_link_to_other_settings_changes_nothing():
    commit(WEB | settings("", "ci/a.yaml") | settings("failOn: never", "mild/a.yaml"))
    write(TOO_LARGE)
    git("rm", "-r", "--quiet", "ci")
    for link, target in (("ci", "mild"), ("new", "mild"), (FILE, "mild/a.yaml")):
        Path(link).symlink_to(target)
    git("add", "--all")

    for options in ((), ("--config=ci/a.yaml",), ("--config=new/a.yaml",)):
        assert outcome(*options)[0]


def test_change_can_mend_invalid_settings():
    commit(WEB | {FILE: "failOn: warning"})
    write(settings("failOn: warning"))

    assert outcome() == (False, [])


def test_accept_counts_at_once_only_for_an_object():
    commit(WEB | settings("failOn: risk"))
    write(TOO_LARGE | settings(f"failOn: risk, {ACCEPT_BIG}"))
    note = f"the change accepts stuck=Deployment/prod/big in {FILE}. {COUNTS}"
    assert outcome() == (False, [note])

    write(UNREAD | settings("failOn: risk, accept: [not-read, stuck=Deployment/prod/big]"))
    waiting = f"the change accepts not-read in {FILE}. {WAITS}, because it names no object"
    assert outcome() == (True, [waiting, note])


def test_new_entry_of_the_baseline_counts_at_once():
    commit(WEB)
    write(TOO_LARGE)
    check(*SINCE, "--write-baseline=accepted.json")
    write(settings("baseline: accepted.json"))

    note = f"the change accepts unschedulable for Deployment prod/big in accepted.json. {COUNTS}"
    assert outcome() == (False, [note])


@pytest.mark.parametrize(
    ("text", "passed"), [(REFUSED, "a refusal"), (f"{REFUSED}a: [", "input that is not rendered")]
)
def test_baseline_passes_a_refusal_only_once_it_is_in_the_base(text, passed):
    commit(WEB)
    write({"deploy/odd.yaml": text})
    check(*SINCE, "--write-baseline=accepted.json")
    git("add", "accepted.json")

    failed, (note,) = outcome("--baseline=accepted.json")
    assert (failed, note.endswith(f"{WAITS}, because it would pass {passed}")) == (True, True)

    git("commit", "--quiet", "--no-gpg-sign", "--message=baseline")
    assert outcome("--baseline=accepted.json") == (False, [])


@pytest.mark.parametrize("text", [deployment("big", "64Gi"), "kind: Deployment\nspec: {{ .a }}"])
def test_exclusion_of_a_new_path_counts_at_once(text):
    commit(WEB)
    write({"examples/big.yaml": text} | settings("exclude: [examples]"))

    assert outcome() == (False, [f"the change excludes examples in {FILE}. {COUNTS}"])
    assert report(*SINCE)["excluded"] == ["examples"]


LARGE_WEB = deployment("web", "64Gi")


@pytest.mark.parametrize(
    ("files", "pattern", "reason"),
    [
        ({"deploy/web.yaml": LARGE_WEB}, "'**/web.yaml'", "deploy/web.yaml is not new"),
        ({"new/web.yaml": LARGE_WEB}, "new", "its Deployment web is not new"),
        ({"new/web.yaml": LARGE_WEB, "new/a.yaml": "["}, "new", "its Deployment web is not new"),
        ({"new/odd.yaml": REFUSED}, "new", "it would pass the refusal of Deployment prod/odd"),
    ],
)
def test_exclusion_hides_no_object_of_the_base_and_no_refusal(files, pattern, reason):
    commit(WEB)
    write(files | settings(f"exclude: [{pattern}]"))

    failed, (note,) = outcome()

    assert (failed, note.endswith(f"{WAITS}, because {reason}")) == (True, True)
    assert report(*SINCE)["excluded"] == []


def test_exclusion_hides_no_folder_that_has_moved():
    commit(WEB | FINE)
    git("mv", "deploy", "new")
    write({"new/web.yaml": LARGE_WEB} | settings("exclude: [new]"))

    assert outcome()[0]


@needs_programs
@pytest.mark.parametrize(("namespace", "effect"), [("prod", WAITS), ("test", COUNTS)])
def test_exclusion_of_a_new_overlay_depends_on_what_it_renders(namespace, effect):
    commit(WEB | {"deploy/kustomization.yaml": "resources: [web.yaml]"})
    overlay = f"{{resources: [../deploy], namespace: {namespace}}}"
    write({"new/kustomization.yaml": overlay} | settings("exclude: [new]"))

    _, (note,) = outcome()

    assert effect in note


@pytest.mark.parametrize(
    "output", ["text", "json", "yaml", "sarif", "junit", "github", "markdown", "html"]
)
def test_every_format_shows_what_counts(output):
    commit(WEB)
    write({"examples/web.jsonnet": "{}"} | settings("exclude: [examples], failOn: never"))

    text = " ".join(check(*SINCE, "-o", output).out.replace("\\", "").split())

    assert f"excludes examples in {FILE}. {COUNTS}" in text
    assert f"makes failOn milder in {FILE}. {WAITS}" in text


@pytest.mark.parametrize(("text", "code"), [("failOn: never", 1), (ACCEPT_BIG, 0)])
def test_action_reads_the_settings_with_a_base(text, code):
    commit(WEB)
    write(TOO_LARGE | settings(text))

    exit_code, output = act(Path.cwd(), manifests=".", **{"base-ref": "HEAD"})

    assert (exit_code, "::notice title=settings::the change " in output) == (code, True)


def test_action_fails_for_a_lost_claim_and_prints_what_accepts_it():
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    claim = resource("v1", "PersistentVolumeClaim", "uploads", "prod", spec=spec)
    commit(WEB | {"deploy/claim.yaml": claim})
    Path("deploy/claim.yaml").unlink()
    inputs = {"base-ref": "HEAD", "no-cluster": "true", "snapshot": "", "args": "--prune"}
    value = "data-loss=PersistentVolumeClaim/prod/uploads"

    code, output = act(Path.cwd(), manifests=".", **inputs)
    assert (code, f"--accept {value}" in output) == (1, True)

    write(settings(f"accept: [{value}]"))
    assert check(*SINCE, "--no-cluster", "--prune").code == 0


def test_hook_of_the_repository_waits_for_milder_settings():
    *_, hook = read_value(str(ACTION.with_name(".pre-commit-hooks.yaml")))
    commit(WEB)
    write({"deploy/odd.yaml": REFUSED} | settings("failOn: never"))

    assert check(*shlex.split(hook["entry"])[2:], *hook["args"]).code == 1


@pytest.mark.parametrize(
    ("name", "text"),
    [
        (FILE, "check: {failOn: warning}\ncheck: {nodeLoss: true}"),
        (FILE, "check: {nodeLoss: true}\n---\ncheck: {failOn: warning}"),
        (".kschedx.yml", "check: {failOn: warning}"),
    ],
)
def test_settings_that_would_have_no_effect_are_refused(name, text):
    write(WEB | {name: text})

    answer = check("deploy")

    assert (answer.code, name in answer.err) == (3, True)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "cp1252"])
def test_settings_are_read_as_editors_save_them(encoding):
    text = f"# café\r\n---\r\ncheck: {json.dumps({'failOn': 'never'})}\r\n---\r\n"
    Path(FILE).write_bytes(text.encode(encoding))
    commit(WEB)
    write(TOO_LARGE)

    assert outcome() == (False, [])
