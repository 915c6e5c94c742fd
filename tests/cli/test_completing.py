"""Shell completion: names from the snapshot that the command line names."""

import json
import shutil
import sys
import time
from pathlib import Path

import pytest

import kschedx
from kschedx.cli.arguments import completion
from kschedx.cli.arguments.completion import complete_file
from kschedx.cli.kubectl_plugin import kubectl_complete
from kschedx.cli.main import COMPLETE_VARIABLE, run
from kschedx.input.files.sources import example_names
from tests.replay.simulate.operators import resource

EXAMPLE = "-f example:pending"
OFFERED = {
    "pods that wait": (f"why {EXAMPLE} prod/a", ["prod/api-7"]),
    "pods, where none that waits is called so": (
        f"why {EXAMPLE} prod/web-6c9d7f5b8d-4",
        ["prod/web-6c9d7f5b8d-4xk2p"],
    ),
    "names within a namespace": (f"why {EXAMPLE} -n prod ", ["api-7"]),
    "names alone": (f"why {EXAMPLE} api-", ["api-7"]),
    "workloads": (f"why {EXAMPLE} deploy/", ["deploy/prod/web"]),
    "kinds": ("why d", ["deploy/", "ds/"]),
    "CronJobs": ("why cr", ["cronjob/"]),
    "no CronJobs for a rollout": (f"simulate-upgrade {EXAMPLE} cr", []),
    "kinds of workloads": (f"simulate-upgrade {EXAMPLE} s", ["sts/"]),
    "nodes": (f"why {EXAMPLE} --node gpu-", ["gpu-1", "gpu-2", "gpu-3", "gpu-4"]),
    "nodes to drain": (
        f"simulate-drain {EXAMPLE} gpu-1 gpu-",
        ["gpu-1", "gpu-2", "gpu-3", "gpu-4"],
    ),
    "nodes that fail": (f"simulate-failure {EXAMPLE} gpu-4", ["gpu-4"]),
    "the program to try": (f"try {EXAMPLE} k", ["kubectl"]),
    "a verb to try": (f"try {EXAMPLE} kubectl rollout re", ["restart", "resume"]),
    "a node in a command": (f"try {EXAMPLE} kubectl cordon gpu-4", ["gpu-4"]),
    "priority classes": (
        f"simulate-upgrade {EXAMPLE} --priority-class system-n",
        ["system-node-critical"],
    ),
    "namespaces": (f"why {EXAMPLE} -n k", ["kube-system"]),
    "examples": ("why -f example:pe", ["example:pending"]),
    "after global options": (f"-n prod {EXAMPLE} why ", ["api-7"]),
    "after a global switch": (f"-v --namespace=prod why {EXAMPLE} ", ["api-7"]),
    "after kubectl's spelling of an option": (f"why -n=prod -v=6 {EXAMPLE} ", ["api-7"]),
    "a namespace before the subcommand": (f"{EXAMPLE} -n k", ["kube-system"]),
    "a file that is not there": ("why -f /no/such/file.json prod/", []),
}


def offered(
    words: str, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> list[str]:
    monkeypatch.setenv(COMPLETE_VARIABLE, "complete_fish")
    monkeypatch.setenv("_TYPER_COMPLETE_FISH_ACTION", "get-args")
    monkeypatch.setenv("_TYPER_COMPLETE_ARGS", f"kschedx {words}")
    with pytest.raises(SystemExit):
        run([])
    return capsys.readouterr().out.split()


@pytest.fixture(autouse=True)
def patient(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Hides the user's cluster, and allows more time on a busy machine."""
    monkeypatch.setattr(completion, "TIMEOUT_SECONDS", 20.0)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)


@pytest.mark.parametrize(("words", "expected"), OFFERED.values(), ids=OFFERED.keys())
def test_completion_offers_the_expected_names(
    words: str,
    expected: list[str],
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    assert offered(words, capsys, monkeypatch) == expected


def test_completion_offers_kubeconfig_contexts(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "kubeconfig"
    contexts = [{"name": name, "context": {"cluster": "c"}} for name in ("prod-2", "prod-1", "dev")]
    path.write_text(json.dumps({"contexts": contexts, "clusters": [], "users": []}))

    words = f"why --kubeconfig {path} --context prod"
    assert offered(words, capsys, monkeypatch) == ["prod-1", "prod-2"]


def test_completion_offers_files_and_examples(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "snapshots").mkdir()
    (tmp_path / "snapshot.json").touch()
    (tmp_path / ".hidden").touch()
    monkeypatch.chdir(tmp_path)

    assert complete_file("sn") == ["snapshot.json", "snapshots/"]
    examples = [f"example:{name}" for name in example_names()]
    assert complete_file("") == [*examples, "snapshot.json", "snapshots/"]
    assert complete_file(f"{tmp_path}/snapshots") == [f"{tmp_path}/snapshots/"]
    assert complete_file("/no/such/") == []


def test_completion_has_a_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(completion, "TIMEOUT_SECONDS", 0.1)
    began = time.monotonic()

    def late() -> list[str]:
        time.sleep(5)
        return ["late"]

    assert completion.with_timeout(late) == ()
    assert time.monotonic() - began < 4


def test_completion_for_bash_ignores_the_words_of_another_shell(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(COMPLETE_VARIABLE, "complete_bash")
    monkeypatch.setenv("COMP_WORDS", "kschedx\nwhy\n--no-f")
    monkeypatch.setenv("COMP_CWORD", "2")
    monkeypatch.setenv("_TYPER_COMPLETE_ARGS", "kschedx check ")

    with pytest.raises(SystemExit):
        run([])
    assert capsys.readouterr().out == "--no-fixes\n"


def test_completion_offers_subcommands_after_global_options(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    assert offered("-n shop pre", capsys, monkeypatch)[0] == "preempt"


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        (["why", "-f", "example:pending", "prod/a"], "prod/api-7\n:4\n"),
        (["why", "-f", "my cluster's.yaml", "prod/a"], "prod/api-7\n:4\n"),
        (["-n", "prod", "why", "-f", "my cluster's.yaml", ""], "api-7\n:4\n"),
        (["why", "-f", "my cl"], ":0\n"),
    ],
)
def test_kubectl_plugin_completion_prints_names_and_a_directive(
    words: list[str],
    expected: str,
    tmp_path: Path,
    capfd: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    example = Path(kschedx.__file__).parent / "examples" / "pending.yaml"
    shutil.copy(example, tmp_path / "my cluster's.yaml")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "argv", ["kubectl_complete-schedx", *words])
    for name in (COMPLETE_VARIABLE, "_TYPER_COMPLETE_FISH_ACTION", "_TYPER_COMPLETE_ARGS"):
        monkeypatch.setenv(name, "")  # put back afterwards

    kubectl_complete()
    assert capfd.readouterr().out == expected


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        ("why clu", ["cluster/"]),
        ("why cluster/", ["cluster/default/shop"]),
        ("why pg/", ["pg/default/books"]),
        ("simulate-upgrade ka", ["kafka/", "kafkanodepool/"]),
        ("simulate-upgrade -n default cluster/s", ["cluster/shop"]),
    ],
)
def test_completion_offers_the_resources_of_operators(
    words: str,
    expected: list[str],
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    path, (command, rest) = tmp_path / "cluster.json", words.split(" ", 1)
    items = [
        resource("postgresql.cnpg.io/v1", "Cluster", "shop"),
        resource("acid.zalan.do/v1", "postgresql", "books"),
    ]
    path.write_text(json.dumps({"kind": "List", "items": items}))

    assert offered(f"{command} -f {path} {rest}", capsys, monkeypatch) == expected
