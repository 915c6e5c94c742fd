"""kschedx mcp, asked by the SDK's own client."""

import asyncio
import json
import re
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path
from typing import Any, Final

import pytest
from mcp import Client, MCPError, StdioServerParameters
from mcp.types import TextContent

from kschedx.cli.agents.mcp_tools import create_server
from kschedx.cli.arguments.options import AutoscalerOptions, Display, Sources
from kschedx.cli.commands import mcp
from kschedx.cli.main import run
from kschedx.cli.sources.rereading import Rereader
from tests.questions import REPORTS, ask
from tests.replay.simulate.clusters import deployment, node, stateful_set

MOST_CHARACTERS: Final = 2_000 * 4
"""2,000 tokens."""
Call = tuple[str, dict[str, Any]]
MANIFEST: Final = """
apiVersion: v1
kind: Pod
metadata: {name: large, namespace: prod}
spec:
  containers:
    - {name: main, image: web, env: [{name: TOKEN, value: s3cret}],
       resources: {requests: {cpu: 99}}}
"""
EVERY_TOOL: Final[dict[str, dict[str, Any]]] = {
    "pending": {},
    "why": {"target": "prod/api-7"},
    "preempt": {"target": "prod/api-7"},
    "simulate_upgrade": {"target": "sts/api"},
    "drain": {"nodes": ["worker-1"]},
    "check": {"manifests": MANIFEST},
    "check_all": {},
    "try": {"commands": "kubectl cordon worker-2 && kubectl delete node worker-1"},
    "failure": {"nodes": ["worker-1"]},
    "max": {"target": "sts/api", "of": "cpu"},
    "capacity": {},
}


@pytest.fixture(autouse=True)
def keep_old_snapshots(monkeypatch: pytest.MonkeyPatch) -> None:
    """Skip the full garbage collection before each read, which would scan all that pytest holds."""
    monkeypatch.setattr("kschedx.cli.garbage_collection.free_old_snapshots", lambda: None)


def answers(file: str, calls: Iterable[Call]) -> list[tuple[bool, str]]:
    """For each call whether it failed, and its text."""

    async def ask() -> list[tuple[bool, str]]:
        async with Client(served(file)) as client:
            return [text_of(await client.call_tool(name, given)) for name, given in calls]

    return asyncio.run(ask())


def served(file: str) -> Any:
    return create_server(Rereader(Sources([file]), Display(quiet=True), AutoscalerOptions()))


def text_of(result: Any) -> tuple[bool, str]:
    (content,) = result.content
    assert isinstance(content, TextContent)
    return bool(result.is_error), content.text


def proved(file: str, name: str, given: dict[str, Any]) -> dict[str, Any]:
    """The answer, once it and the proof of each of its statements are short enough."""

    async def ask() -> dict[str, Any]:
        async with Client(served(file)) as client:
            failed, text = text_of(await client.call_tool(name, given))
            assert not failed, text
            answer: dict[str, Any] = json.loads(text)
            assert len(text) < MOST_CHARACTERS
            for proof in {"/", *(statement["proof"] for statement in answer["statements"])}:
                failed, text = text_of(await client.call_tool(name, given | {"proof": proof}))
                assert not failed, text
                assert len(text) < MOST_CHARACTERS
            return answer

    return asyncio.run(ask())


@pytest.mark.parametrize("tool", EVERY_TOOL)
def test_every_statement_has_a_code_and_a_proof(tool: str) -> None:
    answer = proved("example:pending", tool, EVERY_TOOL[tool])

    assert answer["statements"]
    assert all(each["code"] and each["text"] for each in answer["statements"])


@pytest.mark.parametrize(
    ("case", "tool", "target", "codes"),
    [
        ("job-suspended", "why", "job/export", {"pods-missing", "suspended", "fix"}),
        ("rollout-pod-not-ready", "why", "deploy/web", {"pods-not-ready", "lead", "fix"}),
        (
            "namespace-terminating",
            "why",
            "ns/term",
            {"pods-missing", "namespace-terminating", "waiting", "fix"},
        ),
        (
            "controller-manager-stopped",
            "pending",
            "",
            {"pods-missing", "controller-silent", "would-help"},
        ),
    ],
)
def test_workload_has_its_diagnosis_leads_and_steps(
    case: str, tool: str, target: str, codes: set[str]
) -> None:
    answer = proved(str(REPORTS / f"{case}.yaml"), tool, {"target": target} if target else {})

    assert {statement["code"] for statement in answer["statements"]} == codes
    assert all(each["commands"] for each in answer["statements"] if each["code"] == "fix")


def test_row_of_a_lead_has_its_code_and_its_proof() -> None:
    answer = proved(
        str(REPORTS / "volume-zone-full-and-karpenter-down.yaml"),
        "why",
        {"target": "books/db-2-join-77nf4"},
    )

    (lead,) = (each for each in answer["statements"] if each["code"] == "lead")
    assert lead["proof"] == "/explanations/0/diagnosis/leads/0"
    assert (lead["label"], lead["kind"]) == ("Found", "reported")


def test_a_large_cluster_gets_short_answers(tmp_path: Path) -> None:
    file = tmp_path / "large.json"
    file.write_text(json.dumps({"kind": "List", "apiVersion": "v1", "items": [*large_cluster()]}))

    answer = proved(str(file), "pending", {})

    assert answer["answer"] == "40 pods are Pending, for 40 reasons."
    assert answer["leftOut"].endswith("statements: ask about less at a time")
    proved(str(file), "why", {"target": "pod-7"})


def large_cluster() -> Iterable[dict[str, Any]]:
    """Names are as long as they may be, and no two pods wait for the same."""
    for number in range(50):
        name = f"node-{number}-".ljust(250, "n")
        labels = {"kubernetes.io/hostname": f"{number}", "disk": f"{number}"}
        room = {"cpu": "4", "memory": "8Gi", "pods": "110"}
        yield {
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {"name": name, "labels": labels},
            "status": {"allocatable": room, "capacity": room},
        }
    for number in range(40):
        requests = {f"example.com/{'r' * 50}-{number}": "1", "cpu": "3"}
        yield {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": f"pod-{number}", "namespace": "n" * 60},
            "spec": {
                "nodeSelector": {"disk": f"{number}"},
                "containers": [{"name": "c", "image": "i", "resources": {"requests": requests}}],
            },
            "status": {"phase": "Pending"},
        }


def test_errors_are_one_sentence_with_a_code() -> None:
    calls: list[Call] = [
        ("why", {"target": "prod/api-8"}),
        ("check", {"manifests": "a: [b"}),
        ("why", {"target": "prod/api-7", "proof": "/explanations/7"}),
    ]

    assert answers("example:pending", calls) == [
        (
            True,
            "Error executing tool why: error[no-such-pod]: no pod api-8 in namespace prod "
            "(hint: did you mean prod/api-7, prod/api-6 or prod/api-5?)",
        ),
        (
            True,
            "Error executing tool check: error[not-yaml]: manifests, line 2: "
            "not YAML: did not find expected ',' or ']'",
        ),
        (
            True,
            "Error executing tool why: error[no-such-proof]: this answer has no proof "
            "'/explanations/7' (hint: use the proof of a statement of the same answer)",
        ),
    ]


def test_misspelt_argument_is_an_error() -> None:
    ((is_error, text),) = answers("example:pending", [("pending", {"withObjects": "x"})])

    assert is_error
    assert "error[usage]: pending has no argument withObjects" in text


def test_unknown_tool_is_an_error_of_the_protocol() -> None:
    async def call() -> int:
        async with Client(served("example:pending")) as client:
            with pytest.raises(MCPError, match="Unknown tool: absent") as raised:
                await client.call_tool("absent", {})
            return raised.value.code

    assert asyncio.run(call()) == -32602


def test_line_that_is_not_json_gets_a_parse_error() -> None:
    command = [sys.executable, "-m", "kschedx", "mcp", "-f", "example:pending"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        out, _ = server.communicate(b"{broken\n")

    assert json.loads(out) == {
        "jsonrpc": "2.0",
        "id": None,
        "error": {"code": -32700, "message": "Parse error"},
    }


def test_one_call_gives_all_effects_with_the_worst_first(tmp_path: Path) -> None:
    spared = (item for n in range(15) for item in deployment(f"app-{n}", "10m", "n1", "n2"))
    items = [node("n1"), node("n2"), *spared, *stateful_set("db", "1", "n1")]
    (file := tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": items}))

    ((_, text),) = answers(str(file), [("failure", {"nodes": ["n1"]})])

    effects = [s["text"] for s in json.loads(text)["statements"] if s["code"] == "fewer-ready-pods"]
    assert len(effects) == 16
    assert "default/db" in effects[0]


def test_try_reads_no_file() -> None:
    ((failed, text),) = answers("example:pending", [("try", {"commands": "kubectl apply -f a"})])

    assert failed
    assert "line 1: no file is read" in text


def test_no_secret_and_no_control_character_in_an_answer(tmp_path: Path) -> None:
    file = tmp_path / "cluster.yaml"
    manifest = MANIFEST.replace("name: large", r'name: "large\e[2J\u202e"')
    file.write_text(f"{manifest}---\n{NODE}---\n{SECRET}")
    calls: list[Call] = [
        ("pending", {}),
        ("pending", {"proof": "/explanations"}),
        ("check", {"manifests": MANIFEST}),
    ]

    for failed, text in answers(
        str(file), [*calls, ("check", {"manifests": MANIFEST, "proof": "/findings"})]
    ):
        assert not failed, text
        assert "large" in text
        assert "s3cret" not in text
        assert text.isprintable()


NODE: Final = """
apiVersion: v1
kind: Node
metadata: {name: n1, annotations: {token: s3cret}}
status: {allocatable: {cpu: 4, memory: 8Gi, pods: 110}}
"""
SECRET: Final = """
apiVersion: v1
kind: Secret
metadata: {name: s, namespace: prod}
stringData: {token: s3cret}
"""


def test_client_starts_the_server_and_all_tools_are_read_only() -> None:
    async def ask() -> tuple[list[Any], tuple[bool, str]]:
        arguments = ["-m", "kschedx", "mcp", "-f", "example:pending"]
        async with Client(StdioServerParameters(command=sys.executable, args=arguments)) as client:
            tools = (await client.list_tools()).tools
            return tools, text_of(await client.call_tool("pending", {}))

    tools, (failed, text) = asyncio.run(ask())

    assert [tool.name for tool in tools] == list(EVERY_TOOL)
    assert all(tool.annotations.read_only_hint for tool in tools)
    assert all("untrusted data" in tool.description for tool in tools)
    assert not failed
    assert json.loads(text)["answer"] == "5 pods are Pending, for 3 reasons."


def test_missing_sdk_is_an_error_with_an_install_hint(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(mcp, "find_spec", lambda name: None)

    assert run(["mcp", "-f", "example:pending"]) == 3
    assert capsys.readouterr().err == (
        "error[mcp-not-installed]: kschedx mcp needs the MCP SDK, which is not installed\n"
        "hint: install kschedx from its repository with the extra mcp: "
        "pipx install --force '.[mcp]'\n"
    )


def test_snapshot_cannot_be_read_from_standard_input(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["mcp", "-f", "-"]) == 2
    assert "standard input cannot be read again" in capsys.readouterr().err


def test_drain_takes_the_options_that_change_the_result() -> None:
    slow = {"nodes": ["worker-1"], "force": True, "disable_eviction": True, "timeout": 25}
    calls = [slow, slow | {"stop_seconds": 1}, slow | {"pod_selector": "a=b"}]
    got = answers("example:pending", [("drain", each) for each in calls])

    codes = [{each["code"] for each in json.loads(text)["statements"]} for _, text in got]
    assert ["at-risk" in each for each in codes] == [True, False, False]
    assert got[1] != got[2]


LARGE_NODE: Final = """
apiVersion: v1
kind: Node
metadata: {name: large, labels: {disktype: ssd, kubernetes.io/hostname: large}}
status: {allocatable: {cpu: 200, memory: 900Gi, pods: 110}}
"""


@pytest.mark.parametrize("tool", EVERY_TOOL)
def test_every_tool_answers_about_a_changed_copy(tool: str) -> None:
    given = EVERY_TOOL[tool]
    idea = given | {"with_objects": LARGE_NODE, "without_objects": ["pod/prod/low"]}

    real, changed, again = answers("example:pending", [(tool, given), (tool, idea), (tool, given)])

    assert "whatIf" not in real[1]
    assert "a copy of the cluster" in json.loads(changed[1])["whatIf"]
    assert json.loads(changed[1])["statements"] != json.loads(real[1])["statements"]
    assert again == real


@pytest.mark.parametrize("tool", EVERY_TOOL)
def test_every_tool_says_which_new_nodes_it_assumes(tool: str) -> None:
    given = EVERY_TOOL[tool]

    changed, real = answers(
        "example:pending", [(tool, given | {"add_nodes": ["12cpu=2"]}), (tool, given)]
    )

    assert "assuming 2 new nodes in pool 12cpu" in json.loads(changed[1])["whatIf"]
    assert "whatIf" not in real[1]


def test_what_if_has_the_answer_of_the_command_line(tmp_path: Path) -> None:
    (file := tmp_path / "node.yaml").write_text(LARGE_NODE)
    options = "--with", str(file), "--without", "node/worker-2", "-o", "json"
    report = json.loads(ask("why", "prod/api-7", "-f", "example:pending", *options).out)
    given = {"target": "prod/api-7", "with_objects": LARGE_NODE}

    answer = proved("example:pending", "why", given | {"without_objects": ["node/worker-2"]})

    assert answer["answer"] == report["message"]


def test_proof_of_a_what_if_is_not_that_of_the_real_cluster() -> None:
    given = {"target": "prod/api-7"}
    proof = {"proof": "/explanations/0/nodeCount"}
    idea = given | {"with_objects": LARGE_NODE}
    calls = [given, idea, given | proof, idea | proof]

    *_, real, changed = answers("example:pending", [("why", each) for each in calls])

    assert [json.loads(text)["value"] for _, text in (real, changed)] == [12, 13]


def test_what_if_reads_no_file_and_explains_bad_text(tmp_path: Path) -> None:
    (file := tmp_path / "node.yaml").write_text(LARGE_NODE)
    ideas: list[tuple[dict[str, Any], str]] = [
        ({"with_objects": str(file)}, "not-objects"),
        ({"with_objects": file.as_uri()}, "not-objects"),
        ({"with_objects": "example:gang"}, "not-objects"),
        ({"with_objects": "-"}, "not-objects"),
        ({"with_objects": "kind: [Node"}, "not-yaml"),
        ({"with_objects": SECRET}, "empty-snapshot"),
        ({"without_objects": [str(file)]}, "unknown-kind"),
        ({"without_objects": ["node/worker-9"]}, "no-such-object"),
        ({"add_nodes": ["large=1"]}, "no-such-pool"),
        ({"add_nodes": ["12cpu"]}, "bad-node-request"),
    ]

    got = answers("example:pending", [("pending", idea) for idea, _ in ideas])

    for (failed, text), (_, code) in zip(got, ideas, strict=True):
        assert failed
        assert f"error[{code}]" in text
        assert "\n" not in text


def test_rollout_takes_limits_a_priority_class_and_a_partition() -> None:
    calls: list[Call] = [
        ("simulate_upgrade", {"target": "deploy/web", "limits": "cpu=100m"}),
        ("simulate_upgrade", {"target": "deploy/web", "priority_class": "absent"}),
        ("simulate_upgrade", {"target": "sts/db", "partition": 3}),
    ]

    limited, with_class, held = answers("example:upgrade", calls)

    assert "above its limit of 100m" in limited[1]
    assert "PriorityClass absent does not exist" in with_class[1]
    assert "held after 0 of 3 pods" in held[1]


def test_rollout_takes_an_image() -> None:
    given = {"target": "sts/db", "image": "example.org/db:2", "proof": "/change"}
    calls: list[Call] = [("simulate_upgrade", given), ("simulate_upgrade", {"image": "a:1"})]

    changed, alone = answers("example:upgrade", calls)

    assert "example.org/db:2" in changed[1]
    assert "a change needs a workload" in alone[1]


@pytest.mark.parametrize(
    ("target", "meant"), [("webb", "deploy/prod/web"), ("pod/web", "deploy/prod/web")]
)
def test_name_of_a_workload_is_suggested_with_its_kind(target: str, meant: str) -> None:
    wrong, right = answers("example:pending", [("why", {"target": t}) for t in (target, meant)])

    assert f"did you mean {meant}?" in wrong[1]
    assert not right[0]


def test_answer_names_the_file_that_was_read() -> None:
    answer = proved(str(REPORTS / "job-suspended.yaml"), "pending", {})

    assert answer["cluster"] == "job-suspended.yaml"


def test_each_target_of_the_overview_can_be_asked_about() -> None:
    statements = proved("example:pending", "pending", {})["statements"]
    entries = [each for each in statements if "target" in each]

    got = answers("example:pending", [("why", {"target": each["target"]}) for each in entries])

    codes = [json.loads(text)["statements"][0]["code"] for _, text in got]
    assert codes == [each["code"] for each in entries]
    assert codes == ["preemption-will-help", "too-small", "held-by-gates"]


@pytest.mark.parametrize("place", range(2))
def test_manual_shows_a_part_of_the_real_answer(place):
    page = (Path(__file__).parents[2] / "docs/agents.md").read_text(encoding="utf-8")
    found = re.findall(r"mcp -f (\S+)\n--> (\w+) (.*?)\n<-- (.*?)```", page, re.S)
    file, tool, given, shown = found[place]

    ((_, text),) = answers(file, [(tool, json.loads(given))])

    real, shown = json.loads(text), json.loads(shown)
    assert shown["answer"] == real["answer"]
    for part in shown["statements"]:
        assert any(part.items() <= whole.items() for whole in real["statements"])


def test_failure_without_arguments_lists_the_fragile_workloads(tmp_path: Path) -> None:
    workloads = *deployment("api", "1", "n2", "n2"), *stateful_set("db", "1", "n1")
    items = [node("n1"), node("n2"), *workloads]
    (file := tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": items}))

    first, second, *others = proved(str(file), "failure", {})["statements"]

    assert (first["code"], second["code"]) == ("stays-down", "goes-down")
    assert re.fullmatch(r"StatefulSet default/db .* loss of n1\. Why: .*\. Fix: .*", first["text"])
    assert {"/cases/0", "/cases/1"} <= {each["proof"] for each in others}


def test_drain_takes_a_selector_in_place_of_nodes() -> None:
    selector = {"selector": "kubernetes.io/hostname=node-1"}
    nodes = {"nodes": ["node-1"]}
    calls: list[Call] = [("drain", given) for given in (selector, nodes, selector | nodes, {})]

    selected, named, both, neither = answers("example:shop", calls)

    assert json.loads(selected[1])["answer"] == json.loads(named[1])["answer"]
    assert both == neither
    assert "give either nodes or a selector" in both[1]


def test_capacity_names_the_largest_pod_of_each_pool_and_proves_it() -> None:
    calls = [("capacity", {}), ("capacity", {"proof": "/groups/0/largestPod"})]

    (_, answer), (_, proof) = answers("example:capacity", calls)

    assert "Pool general (10 nodes): the largest pod has 800m cpu and 6Gi" in answer
    assert json.loads(proof)["value"]["node"] == "general-1"
