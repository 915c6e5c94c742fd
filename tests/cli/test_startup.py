"""`kschedx --help` and completion start fast: they do not import heavy libraries."""

import os
import re
import subprocess
import sys
from pathlib import Path
from zipfile import ZipFile

import pytest

from benchmarks.clusters import large
from benchmarks.clusters.objects import write_list
from kschedx import __version__
from tests.input.live.tls_server import empty_lists, tls_server, write_kubeconfig
from tests.input.repository.trees import deployment
from tests.questions import ask

HEAVY = ("kubernetes", "urllib3", "yaml", "msgspec", "mcp", "socketserver")
OPTIONAL = re.compile(r"volcano|(?<!explain\.)kueue|kueue\.(?!explanation)|\.devices|\.batch")
"""All but `explain.kueue.explanation`, which declares a field of the report of `why`."""

REPORT_LOADED = """
import sys
from kschedx.cli.main import run

status = run(sys.argv[1:])
print("loaded:", *sys.modules, file=sys.stderr)
sys.exit(status)
"""


@pytest.mark.parametrize(
    "arguments", [["--help"], ["--version"], [], ["--no-such-option"], ["why", "--help"]]
)
def test_help_and_completion_import_no_heavy_library(arguments: list[str]) -> None:
    loaded = loaded_by(arguments)

    assert "typer" in loaded
    assert [name for name in HEAVY if name in loaded] == []


def test_an_answer_loads_only_the_libraries_that_it_needs() -> None:
    arguments = ["why", "prod/api-7", "-f", "example:pending", "-o", "json", "--no-fixes"]
    loaded = loaded_by(arguments)

    assert "msgspec" in loaded
    assert [
        name
        for name in ("kubernetes", "mcp", "pydantic", "re2", "rich", "tarfile")
        if name in loaded
    ] == []


@pytest.mark.parametrize(("options", "most"), [([], 965), (["--no-fixes"], 770)])
def test_a_small_why_loads_a_limited_number_of_modules(options: list[str], most: int) -> None:
    question = ["why", "deploy/checkout", "-n", "shop", "-f", "example:idle", *options]

    assert sum(name.startswith("kschedx") for name in modules_loaded_by(question)) <= most


def test_a_command_in_plain_words_loads_no_parser_for_bash() -> None:
    loaded = loaded_by(["try", "-f", "example:upgrade", "kubectl", "get", "nodes"])

    assert "msgspec" in loaded
    assert "tree_sitter" not in loaded


def test_a_small_why_loads_no_slow_library_that_it_does_not_use(tmp_path: Path) -> None:
    cluster = tmp_path / "cluster.json"
    write_list(cluster, large.cluster(nodes=10, pods=100))

    question = ["why", "pending-1", "-f", str(cluster), "-o", "text", "--details"]

    loaded = loaded_by(question)
    before_fixes = loaded_by([*question, "--no-fixes"])

    assert "rich" in loaded
    assert {"pydantic", "ssl", "zipfile"}.isdisjoint(loaded)
    # The commands of a fix are read and run like those of `try`, which needs these.
    assert {"hashlib", "tempfile", "yaml"}.isdisjoint(before_fixes)


def test_modules_of_why_load_neither_the_fixes_of_rollouts_nor_the_code_for_manifests() -> None:
    render = "kschedx.output.render.text"
    modules = f"kschedx.answers.pending.why, {render}.why, {render}.pod_groups"
    command = [sys.executable, "-X", "importtime", "-c", f"import {modules}"]
    ended = subprocess.run(command, capture_output=True, text=True, check=True)

    assert "kschedx.changes.scenarios.rollout.fixes" not in ended.stderr
    assert "kschedx.input.files.manifests" not in ended.stderr


def test_an_answer_loads_no_code_for_products_that_the_cluster_lacks() -> None:
    question = ["why", "prod/api-7", "-f", "example:pending"]
    loaded = modules_loaded_by(question)
    before_fixes = modules_loaded_by([*question, "--no-fixes"])
    only_for_commands_of_fixes = (
        "kschedx.model.api.served_kinds",
        "kschedx.replay.apiserver.server",
        "kschedx.changes.verdicts.assessment",
        "kschedx.changes.detection",
    )
    unneeded = (
        "kschedx.answers.pending.admission",
        "kschedx.answers.pending.excerpt_subject",
        "kschedx.answers.pending.pod_groups",
        "kschedx.replay.autoscalers.karpenter.",
        "kschedx.changes.deploy.link_ends",
        "kschedx.changes.detection.links",
        "kschedx.model.api.pod_links",
        "kschedx.model.cel",
        "kschedx.model.cluster.scheduling.pod_groups",
        "kschedx.model.ecosystem.kueue",
        "kschedx.replay.engine.causes.queues",
        "kschedx.diagnosis.diagnoses.devices",
        "kschedx.diagnosis.diagnoses.kubelet.containers",
        "kschedx.diagnosis.diagnoses.kubelet.sandbox",
        "kschedx.diagnosis.diagnoses.workloads",
        "kschedx.diagnosis.gang",
        "kschedx.advice.edits.queues",
        "kschedx.advice.commands.resource_patch",
        "kschedx.replay.kueue",
        "kschedx.output.reports.queues",
        "kschedx.replay.schedulers.kube.devices",
        "kschedx.replay.schedulers.legacy",
        "kschedx.replay.schedulers.volcano",
        "kschedx.replay.simulate.controllers.argo_rollouts",
        "kschedx.replay.simulate.controllers.kruise",
        "kschedx.replay.simulate.controllers.leaderworkerset",
        "kschedx.replay.simulate.sessions",
    )

    assert "kschedx.diagnosis.diagnoses.table" in loaded
    assert [name for name in loaded if name.startswith(unneeded)] == []
    assert [name for name in before_fixes if name.startswith(only_for_commands_of_fixes)] == []


@pytest.mark.parametrize(
    "question",
    [
        "why shop/db-1 -f example:volumes",
        "why -f example:pools -o json",
        "preempt deploy/ranker -f example:pools",
        "simulate-upgrade sts/db -f example:upgrade",
        "simulate-drain -l kubernetes.io/hostname -f example:upgrade",
        f"check {Path(__file__).parents[2]}/kschedx/examples/shop.yaml -f example:pools",
    ],
    ids=lambda question: question.split()[0],
)
def test_no_command_loads_volcano_kueue_or_devices_for_a_cluster_without_them(question):
    loaded = modules_loaded_by(question.split())

    assert "kschedx.replay.schedulers.kube.cycle" in loaded
    assert list(filter(OPTIONAL.search, loaded)) == []


def test_empty_lists_of_a_live_cluster_load_none_of_them_either(tmp_path):
    with tls_server(empty_lists) as (address, _):
        trust = {"server": address, "insecure-skip-tls-verify": True}
        path = write_kubeconfig(tmp_path / "config", trust, {"token": "t"})
        loaded = modules_loaded_by(["why", "--kubeconfig", str(path)])

    assert "kschedx.output.render.text.why" in loaded  # so the cluster was read
    assert list(filter(OPTIONAL.search, loaded)) == []
    # Of the official client, only the connection pool is needed.
    assert "kubernetes.client.rest" in loaded
    assert sum(name.startswith("kubernetes") for name in loaded) <= 10


@pytest.mark.parametrize("example", ["devices", "gang", "kueue"])
def test_code_that_is_loaded_late_gives_the_same_answer(example):
    question = ["why", "-f", f"example:{example}", "-o", "json"]
    command = [sys.executable, "-m", "kschedx", *question]
    ask(*question)  # from then on, this process has it all

    assert (
        subprocess.run(command, capture_output=True, text=True, check=False).stdout
        == ask(*question).out
    )


def test_modules_of_a_simulation_load_neither_all_diagnoses_nor_yaml() -> None:
    modules = (
        "kschedx.answers.rollouts.upgrade, kschedx.output.render.text.upgrade, "
        "kschedx.replay.schedulers.volcano.scheduler"
    )
    command = [sys.executable, "-c", f"import sys, {modules}; print(*sys.modules)"]
    loaded = subprocess.run(command, capture_output=True, text=True, check=True).stdout.split()

    assert "kschedx.replay.simulate.world" in loaded
    assert "kschedx.diagnosis.diagnoses.table" not in loaded
    assert "yaml" not in loaded


def test_the_version_alone_does_not_load_typer() -> None:
    command = [sys.executable, "-X", "importtime", "-m", "kschedx", "--version"]
    ended = subprocess.run(command, capture_output=True, text=True, check=True)

    assert ended.stdout == f"kschedx {__version__}\n"
    assert "typer" not in ended.stderr


def test_closed_standard_input_is_empty() -> None:
    command = ["sh", "-c", '"$0" -m kschedx why -f - <&-', sys.executable]
    ended = subprocess.run(command, capture_output=True, text=True, check=False)

    assert ended.stderr.startswith("error[empty-file]")


def test_the_single_file_removes_its_temporary_folder(tmp_path: Path) -> None:
    archive, temporary = tmp_path / "kschedx.pyz", tmp_path / "temporary"
    with ZipFile(archive, "w") as content:
        content.write(Path(__file__).parents[2] / "release" / "start.py", "__main__.py")
    temporary.mkdir()
    without_cache = {**os.environ, "XDG_CACHE_HOME": str(archive), "TMPDIR": str(temporary)}

    command = [sys.executable, archive, "--help"]
    subprocess.run(command, capture_output=True, env=without_cache, check=True)

    assert list(temporary.iterdir()) == []


def loaded_by(arguments: list[str]) -> list[str]:
    """The packages that a command line loads."""
    return sorted({name.partition(".")[0] for name in modules_loaded_by(arguments)})


def modules_loaded_by(arguments: list[str]) -> list[str]:
    ended = subprocess.run(
        [sys.executable, "-c", REPORT_LOADED, *arguments],
        capture_output=True,
        text=True,
        check=False,
    )
    marker, *loaded = ended.stderr.splitlines()[-1].split()
    assert marker == "loaded:"
    return loaded


def test_a_check_that_passes_loads_no_diagnoses_and_no_reader_of_scripts(tmp_path: Path) -> None:
    (tmp_path / "web.yaml").write_text(deployment())

    loaded = modules_loaded_by(["check", str(tmp_path), "--no-cluster"])

    assert "kschedx.answers.manifests.check" in loaded
    assert [name for name in loaded if re.search(r"\.diagnoses\.|\.kubectl\.reader", name)] == []
