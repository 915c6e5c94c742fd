"""A pull request is untrusted input: no network, no plugin, no outside file, and no secret."""

import contextlib
import json
import os
import signal
import subprocess
import sys
import tarfile
import time
from base64 import b64encode
from pathlib import Path

import pytest

from kschedx.input.repository import charts, programs
from kschedx.input.repository.masking import mask_secrets, safe_message
from tests.input.repository.trees import (
    FINE,
    TEMPLATE,
    application,
    as_yaml,
    chart,
    check,
    checked,
    commit,
    deployment,
    findings,
    flux_kustomization,
    git,
    helm_release,
    memory,
    needs_git,
    needs_programs,
    resource,
    write,
)

SECRET = "hunter2-hunter2"
BUILT_IN = {"apiVersion": "builtin", "kind": "PatchTransformer", "metadata": {"name": "a"}}


def naming(place):
    """Kustomizations that name this file or folder, in each field that takes one."""
    lists = "resources bases components crds configurations patchesStrategicMerge generators"
    for key in (*lists.split(), "transformers", "validators", "Resources", "re\u017fources"):
        yield {key: [place]}
    for key in ("patches", "patchesJson6902", "replacements"):
        yield {key: [{"path": place}]}
    for key in ("files", "envs"):
        yield {"configMapGenerator": [{"name": "a", key: [place]}]}
    yield {"secretGenerator": [{"name": "a", "files": [f"key={place}"]}]}
    yield {"openapi": {"path": place}}
    yield {"transformers": [as_yaml(BUILT_IN | {"path": place})]}
    yield {"transformers": [as_yaml(BUILT_IN | {"Path": place})]}
    yield {"helmCharts": [{"name": "app", "valuesFile": place}]}


def write_each(kustomizations):
    for number, value in enumerate(kustomizations):
        write({f"k{number}/kustomization.yaml": json.dumps(value)} | chart(f"k{number}/charts/app"))
    write(FINE)


@needs_programs
@pytest.mark.parametrize("path", ["/a.yaml", "/base.git//a"])
def test_no_field_of_a_kustomization_reaches_a_server(server, path):
    write_each(naming(server.url + path))

    rules = {rule for rule, _ in findings(".", "--no-cluster")}

    assert (server.requests, rules) == ([], {"not-checked"})


@needs_programs
@pytest.mark.parametrize(
    "place", ["{}/outside.yaml", "../../outside.yaml", "../link.yaml", "../link"]
)
def test_no_field_of_a_kustomization_reads_a_file_outside(tmp_path, place):
    write(
        {
            "../outside.yaml": deployment("outside"),
            "../other/kustomization.yaml": "resources: [../outside.yaml]",
        }
    )
    commit(FINE)
    Path("link.yaml").symlink_to("../outside.yaml")
    Path("link").symlink_to(tmp_path / "other")
    write_each(naming(place.format(tmp_path)))

    found = findings(".", "--no-cluster")

    assert {rule for rule, _ in found} == {"not-checked"}
    assert len(found) > len(list(naming("")))
    assert "prod/outside" not in checked(".", "--no-cluster")


@needs_programs
def test_the_files_of_git_are_not_read():
    commit(
        FINE | {"a/kustomization.yaml": "configMapGenerator: [{name: a, files: [../.git/config]}]"}
    )

    assert "does not exist" in findings(".")[0][1]


@needs_programs
def test_a_link_in_a_chart_does_not_leave_the_repository():
    commit(chart("app") | FINE | {"../outside.yaml": deployment("outside")})
    Path("app/templates/link.yaml").symlink_to("../../../outside.yaml")

    assert checked(".") == ["prod/fine"]


@needs_programs
def test_a_link_within_the_repository_is_followed():
    commit(chart("app") | {"shared/a.yaml": deployment("shared")})
    Path("app/templates/more").symlink_to("../../shared")

    assert checked("app") == ["default/app", "prod/shared"]


@needs_git
def test_a_plain_link_out_of_the_repository_is_not_followed():
    commit(FINE | {"../outside.yaml": deployment("outside")})
    Path("link.yaml").symlink_to("../outside.yaml")

    assert (checked("."), findings(".")[0][0]) == (["prod/fine"], "not-checked")


def test_an_encrypted_file_is_not_checked_and_the_rest_goes_on():
    write(FINE | {"plain/secrets.yaml": b"\0GITCRYPT\0\xd8\x01\xff"})

    assert findings(".") == [
        ("not-checked", "file plain/secrets.yaml is not checked: an encrypted file is not read")
    ]


@needs_programs
@pytest.mark.parametrize("key", ["$ref", "$schema", "$dynamicRef"])
def test_a_schema_and_values_at_a_url_are_not_fetched(server, key):
    schema = json.dumps({key: f"{server.url}/schema.json"})
    helm = {"valueFiles": [f"{server.url}/values.yaml"]}
    write(chart("app", **{"values.schema.json": schema}))
    write({"a.yaml": application("a", source={"repoURL": "a", "path": "app", "helm": helm})})

    assert checked("app", "--download", "--set=a=b") == ["default/app"]
    assert (
        check("a.yaml", "--download").code
        == check("app", "--values", helm["valueFiles"][0]).code
        == 3
    )
    assert server.requests == []


@needs_programs
@pytest.mark.parametrize(
    ("key", "expected"),
    [("generators", ["prod/fine", "prod/web"]), ("transformers", ["prod/fine"])],
)
def test_a_plugin_is_not_run(tmp_path, key, expected):
    marks = {"config.kubernetes.io/function": "exec: {path: ./run.sh}"}
    plugin = {
        "apiVersion": "a.example/v1",
        "kind": "A",
        "metadata": {"name": "a", "annotations": marks},
    }
    write(FINE | {"a/plugin.yaml": as_yaml(plugin), "a/run.sh": f"#!/bin/sh\ntouch {tmp_path}/ran"})
    write(
        {
            "a/kustomization.yaml": f"resources: [web.yaml]\n{key}: [plugin.yaml]",
            "a/web.yaml": deployment(),
        }
    )
    Path("a/run.sh").chmod(0o755)

    assert (checked("."), findings(".")[0][0]) == (expected, "not-checked")
    assert not (tmp_path / "ran").exists()


@needs_programs
def test_a_release_name_is_no_option():
    write(
        FINE
        | chart("charts/app")
        | {"a/a.yaml": helm_release("a", releaseName="--post-renderer=sh")}
    )

    assert findings("a", "plain")[0][1].endswith("its release name is not valid")


def fake_helm(tmp_path, monkeypatch, script):
    write(chart("app") | {"../bin/helm": f"#!{sys.executable}\nimport os, sys, time\n{script}\n"})
    (tmp_path / "bin/helm").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        ("time.sleep(600)", "helm took longer than 1s"),
        ("while True: print('a' * 9999)", "helm printed more than 1Mi"),
    ],
)
def test_limits_of_time_and_size(tmp_path, monkeypatch, script, reason):
    fake_helm(tmp_path, monkeypatch, script)
    monkeypatch.setattr(programs, "MAX_SECONDS", 1 if "sleep" in script else 600)
    monkeypatch.setattr(programs, "MAX_OUTPUT_BYTES", 1 << 20)

    assert reason in check("app").err


@pytest.mark.parametrize(("name", "code"), [("SIGTERM", -15), ("SIGINT", 130)])
def test_a_stopped_run_leaves_no_process_and_no_copy(tmp_path, monkeypatch, name, code):
    started, copies = tmp_path / "started", tmp_path / "copies"
    script = f"os.symlink(str(os.getpid()), {str(started)!r})\ntime.sleep(100)"
    fake_helm(tmp_path, monkeypatch, script)
    copies.mkdir()
    monkeypatch.setenv("TMPDIR", str(copies))
    # A shell ignores SIGINT in what it starts in the background.
    start = "import runpy, signal as s; s.signal(2, s.default_int_handler); "
    start += "runpy.run_module('kschedx', run_name='__main__')"

    with subprocess.Popen([sys.executable, "-c", start, "check", "app", "--no-cluster"]) as run:
        while not started.is_symlink() and run.poll() is None:
            time.sleep(0.02)
        assert list(copies.iterdir())
        run.send_signal(getattr(signal, name))

    assert (run.returncode, list(copies.iterdir())) == (code, [])
    with pytest.raises(ProcessLookupError):
        os.kill(int(started.readlink().name), 0)


def test_a_program_gets_an_empty_home_and_no_settings(tmp_path, monkeypatch):
    script = 'sys.exit(f\'Error: {os.path.exists(os.environ["HOME"])} {"TOKEN" in os.environ}\')'
    fake_helm(tmp_path, monkeypatch, script)
    monkeypatch.setenv("TOKEN", SECRET)

    assert "helm failed: False False" in check("app").err


def test_a_program_in_the_repository_is_not_run(monkeypatch):
    write(chart("app") | {"helm": "#!/bin/sh\n: > ../ran"})
    Path("helm").chmod(0o755)
    monkeypatch.setenv("PATH", ".:")

    assert "helm is not installed" in check("app").err


def pack(folder, archive):
    with tarfile.open(archive, "w:gz") as packed:
        packed.add(folder, Path(folder).name)


def test_an_archive_has_a_limit(monkeypatch):
    write(chart("app") | {"../big/a.txt": "a" * 2000, "app/charts/a.txt": ""})
    pack("../big", "app/charts/big-1.tgz")
    monkeypatch.setattr(charts, "MAX_INPUT_BYTES", 1000)

    assert "the archive of a chart is too large" in check("app").err


FAILS = chart("charts/app", **{"templates/a.yaml": "{{ fail (print .Values.a .Values.password) }}"})
STORED = resource("v1", "Secret", "a", "prod", stringData={"values.yaml": f"a: {SECRET}"})
FROM_SECRET = {"substituteFrom": [{"kind": "Secret", "name": "a"}]}
LEAKS = {
    "--set": (FAILS, ["charts/app", "--set", f"a={SECRET}"]),
    "values": (FAILS | {"a.yaml": f"password: {SECRET}"}, ["charts/app", "--values", "a.yaml"]),
    "valuesFrom": (
        FAILS
        | {"a.yaml": STORED + helm_release("a", valuesFrom=[{"kind": "Secret", "name": "a"}])},
        ["a.yaml"],
    ),
    "literals": (
        {"a/kustomization.yaml": f"secretGenerator: [{{name: a, literals: [{SECRET}]}}]"},
        ["a"],
    ),
    "a variable": (
        {
            "a.yaml": resource("v1", "Secret", "a", stringData={"POOL": SECRET})
            + flux_kustomization("a", "apps", postBuild=FROM_SECRET),
            "apps/web.yaml": deployment(nodeSelector={"pool": "${POOL}"}),
        },
        ["a.yaml"],
    ),
    "a patch": (
        chart("app") | {"a.yaml": f"resources:\n  requests:\n    memory: 512Gi\ntoken: {SECRET}\n"},
        ["app", "--values", "a.yaml", "--diff"],
    ),
}


@needs_programs
@pytest.mark.parametrize("name", LEAKS)
@pytest.mark.parametrize("output", ["text", "json"])
def test_no_output_has_a_secret(name, output):
    files, arguments = LEAKS[name]
    write(FINE | files)

    _, out, error = check("plain", *arguments, "--details", "-o", output)

    assert any(rule in out + error for rule in ("not-rendered", "not-checked", "unschedulable"))
    assert SECRET not in out + error


@pytest.mark.parametrize("before", ["", "a", "ab", "user:"])
@pytest.mark.parametrize("start", ["", "key_"])
def test_a_secret_is_masked_in_base64(before, start):
    encoded = b64encode(f"{before}{SECRET}!".encode()).decode()

    assert mask_secrets(f"cannot use {start}{encoded} here", [SECRET]) == "cannot use *** here"


def test_masking_keeps_the_field_and_the_object_of_an_error():
    error = "considering field 'spec/volumes[]/name' of object Pod/a: found [one two]"

    assert safe_message("kustomize", error, ()).endswith(error.replace("[one two]", "..."))


def test_the_settings_file_cannot_allow_downloads():
    write(FINE | {".kschedx.yaml": "check: {download: true}"})

    assert check(".").err.startswith("error[wrong-settings]")


@needs_programs
def test_a_chart_is_downloaded_only_on_request_and_then_cached(server):
    write(chart("../app"))
    pack("../app", server.folder / "app-1.0.0.tgz")
    entry = {"apiVersion": "v2", "name": "app", "version": "1.0.0", "urls": ["app-1.0.0.tgz"]}
    (server.folder / "index.yaml").write_text(
        as_yaml({"apiVersion": "v1", "entries": {"app": [entry]}})
    )
    source = resource(
        "source.toolkit.fluxcd.io/v1", "HelmRepository", "a", "prod", spec={"url": server.url}
    )
    release = helm_release(
        "a", "app", {"kind": "HelmRepository", "name": "a"}, values=memory("64Gi")
    )
    write({"sources/a.yaml": source, "apps/a.yaml": release})

    assert "a remote chart is read only with --download" in check("apps").err
    assert server.requests == []
    for _ in range(2):
        assert findings("apps", "--download")[0][0] == "unschedulable"
        assert server.requests == ["/index.yaml", "/app-1.0.0.tgz"]


@needs_programs
def test_remote_bases_are_downloaded_and_inspected_too(server, tmp_path):
    (server.folder / "base").mkdir()
    (server.folder / "file.yaml").write_text(deployment("file"))
    write({"../outside.yaml": deployment("outside")})
    with contextlib.chdir(server.folder / "base"):
        listed = {"resources": ["web.yaml", str(tmp_path / "outside.yaml"), f"file://{tmp_path}"]}
        commit({"a/kustomization.yaml": as_yaml(listed), "a/web.yaml": deployment()})
        git("tag", "v1.0.0")
    entries = [f"{server.url}/base.git//a?ref=v1.0.0", f"{server.url}/file.yaml"]
    write({"kustomization.yaml": as_yaml({"resources": entries})})

    assert checked(".", "--download") == ["prod/file", "prod/web"]
    server.requests.clear()
    assert checked(".", "--download") == ["prod/file", "prod/web"]
    assert server.requests == ["/file.yaml"]


@needs_programs
def test_a_template_cannot_look_up_a_host():
    template = TEMPLATE.replace(
        "name: {{ .Release.Name }}", 'name: a{{ getHostByName "localhost" }}'
    )
    write(chart("app", **{"templates/app.yaml": template}))

    assert checked("app") == ["default/a"]
