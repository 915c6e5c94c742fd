"""A file that was named but not read never gives an OK, and one that kubectl reads is read."""

import json
from pathlib import Path

import pytest

from kschedx.base.errors import KschedxError
from kschedx.input.files.load import read_files
from kschedx.input.files.sources import kubectl_documents
from kschedx.model.api.pod import Pod
from tests.input.repository.trees import (
    FINE,
    chart,
    check,
    checked,
    commit,
    deployment,
    needs_git,
    needs_programs,
    report,
    write,
)

WEB = deployment("web")
APP = {"app/kustomization.yaml": "resources: [api.yaml]", "app/api.yaml": deployment("api")}
CLAIM_TEMPLATE = "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata:\n  name: {{ .name }}\n"


def not_checked(*arguments):
    return [each["name"] for each in report(*arguments)["notChecked"]]


@needs_programs
@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("app/web.yaml", WEB),
        ("charts/app/web.yaml", WEB),
        ("values.yaml", "replicas: 1"),
        ("notes.txt", "a: ["),
        ("claim.yaml", CLAIM_TEMPLATE),
        ("web.yaml", WEB.replace("kind:", "Kind:")),
    ],
)
def test_named_file_that_is_skipped_beside_rendered_parts_is_not_checked(name, text):
    write(APP | chart("charts/app") | {name: text})

    assert not_checked("app", "charts/app", name) == [name]


@needs_programs
def test_named_files_that_a_build_reads_or_that_are_empty_leave_no_doubt():
    files = APP | chart("charts/app") | {"empty.yaml": "# nothing\n---\n", "web.yaml": WEB}
    write(files)

    assert not_checked(*files) == []


@needs_git
@needs_programs
def test_named_file_leaves_a_doubt_only_if_it_has_changed_since_the_base():
    commit(APP | {"claim.yaml": CLAIM_TEMPLATE})
    assert not_checked("app", "claim.yaml", "--base-ref=HEAD") == []

    write({"claim.yaml": CLAIM_TEMPLATE + "spec: {}\n"})
    assert not_checked("app", "claim.yaml", "--base-ref=HEAD") == ["claim.yaml"]


def test_skip_other_files_passes_over_values_but_not_over_an_unread_manifest():
    write({"web.yaml": WEB, "values.yaml": "replicas: 1", "claim.yaml": CLAIM_TEMPLATE})

    names = not_checked("web.yaml", "values.yaml", "claim.yaml", "--skip-other-files")

    assert names == ["claim.yaml"]


@pytest.mark.parametrize(
    "text",
    [
        "[{op: add}]",
        "[web]",
        "{apiVersion: v1, kind: List, items: [{metadata: {name: a}}]}",
        "{apiVersion: v1, kind: List, items: {kind: Pod}}",
        "{kind: List, items: [" * 6 + "{kind: Pod}" + "]}" * 6,
    ],
)
def test_named_list_whose_items_are_not_read_is_an_error(text):
    write({"web.yaml": WEB, "list.yaml": text})

    answer = check("web.yaml", "list.yaml")

    assert (answer.code, "list.yaml" in answer.err) == (3, True)


def test_named_file_is_read_even_if_it_is_called_vendor():
    write(FINE | {"vendor": WEB})

    assert checked("plain", "vendor") == ["prod/fine", "prod/web"]


@pytest.mark.parametrize(
    "block",
    [
        "```yaml\nstatus: {{}}\n{}```\n",
        '```yaml title="web.yaml"\n{}```\n',
        "~~~\n{}",
        "{}",
    ],
)
def test_every_object_in_markdown_is_read(block):
    write({"both.md": f"Two:\n```\n{deployment('api')}```\n{block.format(WEB)}"})

    assert checked("both.md") == ["prod/api", "prod/web"]


def test_object_in_markdown_that_cannot_be_parsed_is_an_error():
    quoted = "".join(f"> {line}\n" for line in WEB.splitlines())
    write({"both.md": f"Two:\n```\n{deployment('api')}```\n{quoted}"})

    assert check("both.md").code == 3


def test_yaml_file_with_a_fence_is_an_error():
    write({"web.yaml": f"```yaml\n{WEB}```\n"})

    answer = check("web.yaml")

    assert (answer.code, "code fence" in answer.err) == (3, True)


@needs_git
def test_suffix_in_capitals_is_no_way_past_the_base():
    commit(FINE | {"plain/old.YAML": deployment("old"), "gone/web.YML": WEB})
    Path("plain/old.YAML").unlink()
    Path("gone/web.YML").unlink()

    found = report(".", "--base-ref=HEAD", "--prune", "--no-cluster")

    assert [each["name"] for each in found["deleted"]] == ["old", "web"]
    assert found["notChecked"] == []


@needs_git
@pytest.mark.parametrize("encoding", ["cp1252", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("options", [(), ("--base-ref=HEAD",)])
def test_manifest_is_read_as_editors_save_it(encoding, options):
    commit(FINE)
    Path("web.yaml").write_text(f"# café\n{WEB}", encoding)

    assert "prod/web" in checked(".", *options)
    assert not_checked(".", *options) == []


def test_streamed_dump_with_an_invalid_byte_is_read():
    annotations = {"note": "café " + "x" * 5000}
    pods = [
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": f"p{n}", "labels": annotations}}
        for n in range(1000)
    ]
    dump = json.dumps({"apiVersion": "v1", "items": pods, "kind": "List"}, ensure_ascii=False)
    Path("dump.json").write_text(dump, "cp1252")

    snapshot = read_files(["dump.json"])

    assert len(snapshot.all(Pod)) == 1000
    assert snapshot.all(Pod)["default/p7"].labels["note"].startswith("caf\ufffd x")


@pytest.mark.parametrize(
    ("recursive", "expected"),
    [(False, ["a.yml", "c.json"]), (True, [".hidden/a.yaml", "a.yml", "b/a.yaml", "c.json"])],
)
def test_kubectl_reads_its_own_choice_of_a_folder(recursive, expected):
    skipped = ["config.YAML", "config.yaml.gz", "Kustomization"]
    write(dict.fromkeys([".hidden/a.yaml", "a.yml", "b/a.yaml", "c.json", *skipped], WEB))

    documents = kubectl_documents(".", 1 << 20, recursive=recursive)

    assert [document.name for document in documents] == expected


def test_kubectl_unpacks_nothing():
    Path("web.yaml.gz").write_bytes(b"\x1f\x8b\x08")

    with pytest.raises(KschedxError, match="kubectl reads no archive"):
        list(kubectl_documents("web.yaml.gz", 1 << 20, recursive=False))
