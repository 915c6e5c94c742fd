"""Printed commands: what comes from a file is an argument, never an option or a second command."""

import ast
import json
import re
import shlex
from pathlib import Path

import pytest

from kschedx.cli.main import run
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    Syntax,
    join_commands,
)
from kschedx.model.cluster.wording.printed_commands import (
    await_revision_command,
    delete_command,
    kschedx,
    kubectl,
    replace_command,
)
from tests.replay.simulate.clusters import node, pod

OPTIONS = ("--all", "-A", "--kubeconfig=evil", "-l=app", "--", "-")


@pytest.mark.parametrize("name", OPTIONS)
def test_a_name_is_never_an_option(name: str) -> None:
    assert kubectl("delete", "pod", "-n", "default", name) == ""
    assert kubectl("label", "nodes", "n1", f"{name}=x", "--overwrite") == ""
    assert delete_command(["default/web", f"default/{name}"]) == ""
    assert replace_command(("pod", name, "-n", "default"), []) == ""
    assert join_commands([kubectl("get", "nodes"), NO_COMMAND]) == ""


def test_an_option_takes_any_value() -> None:
    command = kubectl("delete", "pod", "-n", "--all", "web", "--force")

    assert shlex.split(command) == ["kubectl", "delete", "pod", "-n", "--all", "web", "--force"]
    assert kschedx("why", "--all/web") == "kschedx why -- --all/web"


def test_a_pod_called_all_is_not_deleted_by_name(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """`kubectl delete pod --all` would delete the others."""
    selector = pod("asks", "1")
    selector["spec"]["nodeSelector"] = {"--all": "x"}
    first, waits = pod("--all", "3", on="n1"), pod("waits", "3")
    first["spec"]["priority"] = waits["spec"]["priority"] = 1_000_000_000  # so no fix evicts it
    items = [node("n1", "4"), first, waits, selector]
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))

    for name in ("waits", "asks"):
        assert run(["why", name, "-f", str(path), "--all-fixes", "--details"]) == 0
    out = capsys.readouterr().out
    assert "delete default/--all on n1" in out
    assert "label n1 --all=x" not in out  # no node can have it
    assert not [line for line in out.splitlines() if "kubectl" in line and "--all" in line]


def test_the_wait_for_a_revision_gets_options_and_quotes_its_values() -> None:
    line = await_revision_command("default", "db", "-x; y")

    assert line.with_cluster_options([("--context", "a")]).startswith(
        "while kubectl --context=a get "
    )
    assert " | grep -qxFe '-x; y'; do " in line
    assert await_revision_command("default", "db", "") == ""


def test_options_go_to_every_kubectl_and_into_no_argument() -> None:
    patch = kubectl("patch", "-p", '{"a": "it\'s | kubectl "}')
    line = join_commands([join_commands([kubectl("get", "x"), patch], Syntax.PIPE), kubectl("y")])

    assert line.with_cluster_options([("--context", "a b")]) == (
        line.replace("kubectl get", "kubectl '--context=a b' get")
        .replace("kubectl patch", "kubectl '--context=a b' patch")
        .replace("kubectl y", "kubectl '--context=a b' y")
    )


BUILDERS = ("kubectl", "helm", "delete_command", "replace_command", "copy_command", "checks.get")
NOT_FOR_BUILDERS = {
    "checks.py": {"-u"},
    "flags.py": {"--applyset", "--as", "--cluster", "--kuberc", "--server", "--token", "--user"}
    | {"--add-nodes", "--all-fixes", "--complete", "--details", "--fail-on", "--fix"}
    | {"--no-fixes", "--with", "--without"},
    "helm_values.py": {"--reset-then-reuse-values"},
    "new_pools.py": {"--enable-autoscaling", "--enable-cluster-autoscaler"},
    "printed_commands.py": {"-A"},
    "queues.py": {"-a", "-N"},
}
"""The options that these modules use only for other programs, or add after a builder's check."""


def options_in(tree: ast.AST) -> set[str]:
    """Return the strings that are one option, with 1 for each variable part."""
    if isinstance(tree, ast.Constant | ast.JoinedStr):
        parts = tree.values if isinstance(tree, ast.JoinedStr) else [tree]
        text = "".join(str(each.value) if isinstance(each, ast.Constant) else "1" for each in parts)
        return {text} if re.fullmatch(r"-[A-Za-z]|--[a-z][a-z-]+(=\S+)?", text) else set()
    if isinstance(tree, ast.Call) and ast.unparse(tree.func) == "kschedx":
        return set()
    return {option for child in ast.iter_child_nodes(tree) for option in options_in(child)}


def test_no_option_in_a_module_that_builds_commands_empties_them() -> None:
    call = re.compile(rf"(?<![\w.])({'|'.join(BUILDERS)})\(")
    found = {
        (file.name, option)
        for file in (Path(__file__).parents[3] / "kschedx").rglob("*.py")
        if call.search(source := file.read_text(encoding="utf-8"))
        for option in options_in(ast.parse(source)) - NOT_FOR_BUILDERS.get(file.name, set())
    }

    assert ("creation.py", "--from-literal=1=VALUE") in found
    assert sorted(each for each in found if not kubectl(each[1])) == []
