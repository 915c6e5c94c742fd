"""`Effect` and `PreemptedPod` are the only facts about lost pods. The rest are views of them."""

import ast
from pathlib import Path

from kschedx.replay.simulate.victim import VictimsByOrder

PACKAGE = Path(__file__).parents[2] / "kschedx"
VIEWS = {"Dip", "Evictions", "Harm", "LastingLoss", "Loss", "WorkloadReadiness"}


def nodes_in(*folders: str):
    for folder in folders:
        for path in sorted((PACKAGE / folder).rglob("*.py")):
            text = path.read_text()
            if any(view in text for view in VIEWS):
                yield from ast.walk(ast.parse(text))


def test_advice_and_rows_import_no_view_of_lost_pods() -> None:
    imported = {node.name for node in nodes_in("advice", "rows") if isinstance(node, ast.alias)}

    assert "Effect" in imported
    assert {name.removesuffix("Json") for name in imported} & VIEWS == set()


def test_no_view_of_lost_pods_has_an_internal_twin() -> None:
    nodes = nodes_in("advice", "changes", "model/cluster", "replay/simulate", "rows")

    assert {node.name for node in nodes if isinstance(node, ast.ClassDef)} & VIEWS == set()


def test_victims_of_several_orders_store_no_counts_of_their_own() -> None:
    assert VictimsByOrder.__struct_fields__ == ("orders",)
