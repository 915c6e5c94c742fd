"""The objects of a folder that a change removes are deleted, unless they have moved."""

import shutil
from pathlib import Path

import pytest

from kschedx.input.repository.charts import chart_folders
from kschedx.input.repository.roots import manifest_paths
from kschedx.input.repository.tree import MAX_FILES, ListedTree, TreeEntry
from tests.input.repository.trees import (
    FINE,
    chart,
    check,
    claim,
    commit,
    deployment,
    needs_programs,
    report,
    write,
)

pytestmark = needs_programs
CHANGE = (".", "--no-cluster", "--base-ref=HEAD")


def plain(folder, memory="64Mi", **spec):
    return {f"{folder}/all.yaml": f"{claim(**spec)}---\n{deployment('db', memory)}"}


def kustomization(folder, memory="64Mi", **spec):
    files = {f"{folder}/kustomization.yaml": "resources: [all.yaml]\n"}
    return files | plain(folder, memory, **spec)


def verdict(*options):
    return report(*CHANGE, *options)["assessment"]["verdict"]


layouts = pytest.mark.parametrize("layout", [plain, kustomization])


@layouts
def test_removing_a_folder_deletes_its_claim(layout):
    commit(layout("db") | FINE)
    shutil.rmtree("db")

    assert check(*CHANGE, "--prune").code == 1
    assert [verdict("--prune"), verdict(), verdict("--no-prune")] == ["unsafe", "not-checked", "ok"]


@pytest.mark.parametrize(("options", "is_named"), [((), True), (("--no-prune",), False)])
def test_a_removed_workload_is_named_if_the_tool_may_prune(options, is_named):
    commit(FINE | {"plain/web.yaml": deployment()})
    Path("plain/web.yaml").unlink()

    text = " ".join(check(*CHANGE, *options).out.split())

    assert ("deletes Deployment prod/web if your tool prunes" in text) is is_named


def test_removing_a_chart_deletes_its_claim_only_with_prune():
    commit(chart("db", **{"templates/claim.yaml": claim()}) | FINE)
    shutil.rmtree("db")

    assert [verdict("--prune"), verdict()] == ["unsafe", "not-checked"]


@layouts
@pytest.mark.parametrize("new_layout", [plain, kustomization])
def test_moving_environments_is_harmless(layout, new_layout):
    commit(layout("k8s/prod") | layout("k8s/test", "32Mi") | FINE)
    shutil.rmtree("k8s")
    write(new_layout("envs/live") | new_layout("envs/test", "32Mi"))

    assert verdict("--prune") == "ok"


@layouts
def test_a_moved_folder_is_compared_with_its_earlier_version(layout):
    commit(layout("db", storageClassName="slow") | FINE)
    shutil.rmtree("db")
    write(layout("database", storageClassName="fast"))

    assert verdict("--prune") == "refused"


@layouts
def test_a_claim_that_does_not_move_with_its_folder_is_deleted(layout):
    commit(layout("db") | FINE)
    Path("db").rename("database")
    write({"database/all.yaml": deployment("db")})

    assert verdict("--prune") == "unsafe"


@layouts
@pytest.mark.parametrize("new_name", ["prod", "live"])
def test_another_environment_does_not_keep_a_claim(layout, new_name):
    commit(layout("k8s/prod") | layout("k8s/test", "32Mi"))
    shutil.rmtree("k8s/test")
    Path("k8s/prod").rename(f"k8s/{new_name}")

    assert verdict("--prune") == "unsafe"


@layouts
def test_splitting_a_folder_or_merging_it_into_another_is_harmless(layout):
    commit(layout("db") | FINE)
    shutil.rmtree("db")
    write({"plain/claim.yaml": claim(), "server/db.yaml": deployment("db")})

    assert verdict("--prune") == "ok"


def test_removing_a_kustomization_that_only_lists_others_is_harmless():
    commit(kustomization("db") | {"kustomization.yaml": "resources: [db]\n"})
    Path("kustomization.yaml").unlink()

    assert verdict("--prune") == "ok"


def test_a_repository_is_searched_however_many_files_it_has():
    paths = [f"a/{number}.txt" for number in range(MAX_FILES)] + ["z/Chart.yaml"]
    tree = ListedTree(dict.fromkeys(paths, TreeEntry.FILE))

    assert manifest_paths(tree) == ["z/Chart.yaml"]
    assert chart_folders(tree) == ["z"]
