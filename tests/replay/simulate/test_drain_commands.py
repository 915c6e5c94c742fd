"""The commands of a drain's fixes can be pasted, and repeat nothing that has been done."""

import pytest

from tests.replay.simulate.clusters import budget, deployment, pod, stateful_set
from tests.replay.simulate.drains import Parts, answer, budget_over, pool
from tests.replay.simulate.operators import owned

DRAIN = "simulate-drain n1"
SCRATCH = {"volumes": [{"name": "tmp", "emptyDir": {}}]}
RESTART = (
    "kubectl rollout restart deployment/{0} -n default && "
    "kubectl rollout status deployment/{0} -n default"
).format


def nodes(zones: str, *, is_cordoned: bool) -> list:
    items = pool(zones)
    items[0].setdefault("spec", {})["unschedulable"] = is_cordoned
    return items


def single(name: str) -> Parts:
    return [deployment(name, "100m", "n1"), budget(name, name, minAvailable=1)]


def operated(api_version: str, kind: str, *places: str) -> Parts:
    """Return an operator's pods, of which a budget never lets the first go."""
    pods = [pod(f"db-{n}", "1", on=on, labels={"first": str(not n)}) for n, on in enumerate(places)]
    items = [*pods, budget_over("db", {"first": "True"}, minAvailable=1)]
    return [owned(item, api_version, kind, "db") for item in items]


@pytest.mark.parametrize("is_cordoned", [False, True])
def test_node_is_cordoned_once_and_not_again(is_cordoned: bool) -> None:
    got = answer([nodes("aa", is_cordoned=is_cordoned), *single("a"), *single("b")], DRAIN)

    cordon = "" if is_cordoned else "kubectl cordon n1 && "
    assert got.blocks == [("Run", f"{cordon}{RESTART('a')} && {RESTART('b')}")]
    assert ("before the drain" in got.text, "cordon n1" in got.text) == (not is_cordoned,) * 2


@pytest.mark.parametrize(
    ("strategy", "wait"),
    [
        ("RollingUpdate", "rollout status statefulset/db -n default"),
        (
            "OnDelete",
            "wait statefulset/db -n default '--for=jsonpath={.status.readyReplicas}=2' "
            "--timeout=10m",
        ),
    ],
)
def test_new_replica_is_awaited_in_a_way_that_its_strategy_allows(strategy: str, wait: str) -> None:
    items = stateful_set("db", "1", "n1")
    items[0]["spec"]["updateStrategy"] = {"type": strategy}

    got = answer([pool("aa"), items, budget("db", "db", minAvailable=1)], DRAIN)

    scale = "kubectl scale statefulset/db -n default --replicas=2"
    assert got.blocks == [("Run", f"kubectl cordon n1 && {scale} && kubectl {wait}")]


@pytest.mark.parametrize("blockers", [single("auth"), []], ids=["budget", "no-budget"])
def test_forgotten_option_is_added_to_each_fix(blockers: Parts) -> None:
    parts = [pool("aa"), deployment("api", "3", "n1", "n2", **SCRATCH), *blockers]

    with_option = answer(parts, f"{DRAIN} --delete-emptydir-data")
    without = answer(parts, DRAIN)

    assert with_option.fixes[0] == ["add-node", *(["restart-elsewhere"] if blockers else [])]
    assert without.fixes[0][: len(with_option.fixes[0])] == with_option.fixes[0]
    for fix in without.report["fixes"]:
        assert fix["action"].endswith("--delete-emptydir-data to the drain command")


def test_force_is_offered_with_what_it_destroys() -> None:
    parts = [pool("aa"), pod("debug", "1", on="n1"), deployment("train", "1", "n1", **SCRATCH)]

    got = answer(parts, DRAIN)

    assert got.commands == ["kubectl drain n1 --delete-emptydir-data --force"]
    assert all(name in got.screen.fixes[0].rows["Harm"] for name in ("default/debug", "emptyDir"))
    assert got.report["avoid"] == []


@pytest.mark.parametrize(
    ("api_version", "is_cordoned", "blocks"),
    [
        (
            "db.example.com/v1",
            False,
            [("Run", "kubectl cordon n1"), ("Check", "kubectl get pdb db -n default")],
        ),
        (
            "db.example.com/v1",
            True,
            [("Check", "kubectl describe store.db.example.com db -n default")],
        ),
        (
            "longhorn.io/v1beta2",
            True,
            [
                (
                    "Run",
                    "kubectl patch settings.longhorn.io node-drain-policy -n default --type=merge "
                    """-p '{"value":"block-for-eviction-if-contains-last-replica"}'""",
                ),
                ("Check", "kubectl get pdb db -n default"),
            ],
        ),
    ],
)
def test_budget_of_an_unknown_operator_gets_a_step_that_is_new(
    api_version: str, is_cordoned: bool, blocks: list[tuple[str, str]]
) -> None:
    parts = [nodes("aa", is_cordoned=is_cordoned), *operated(api_version, "Store", "n1")]

    got = answer(parts, DRAIN)

    rows = got.report["fixes"][got.fixes.index(["manual-step"])]["rows"]
    commands = (row for row in rows if row["label"] in ("Run", "Check") and row["lines"])
    assert [(row["label"], " ".join(row["lines"])) for row in commands] == blocks
    assert len(got.fixes) == 1 or "knows no fix" not in got.text


@pytest.mark.parametrize(
    ("places", "lines"),
    [(["n1"], [["- instances: 1", "+ instances: 2"], ["+ enablePDB: false"]]), (["n1", "n2"], [])],
)
def test_only_a_lone_primary_of_edb_gets_edits(places: list[str], lines: list[list[str]]) -> None:
    items = operated("postgresql.k8s.enterprisedb.io/v1", "Cluster", *places)

    got = answer([nodes("aa", is_cordoned=True), *items], DRAIN)

    rows = (row for fix in got.report["fixes"] if not fix["replayed"] for row in fix["rows"])
    assert [row["lines"][1:] for row in rows if row["label"] == "In git"] == lines
