"""Objects of Flux that wait for each other through `dependsOn` are never applied."""

import pytest

from tests.input.repository.trees import (
    chart,
    check,
    commit,
    deployment,
    flux_kustomization,
    helm_release,
    needs_programs,
    report,
    write,
)

pytestmark = needs_programs


def on(*names):
    return [name if isinstance(name, dict) else {"name": name} for name in names]


def cluster(folder="cluster", **dependencies):
    """Return the files of a cluster with a Kustomization for each name."""
    files = {f"{folder}/sync.yaml": flux_kustomization("flux-system", f"./{folder}")}
    for name, others in dependencies.items():
        text = flux_kustomization(name, f"./apps/{name}", dependsOn=on(*others))
        files |= {f"{folder}/{name}.yaml": text, f"apps/{name}/app.yaml": deployment(name)}
    return files


def cycles(*options):
    found = report(".", "--no-cluster", *options)["findings"]
    assert all(each["severity"] == "error" for each in found if "a cycle" in each["message"])
    return [cycle for each in found if (cycle := each["message"].partition("a cycle: ")[2])]


@pytest.mark.parametrize(
    ("dependencies", "expected"),
    [
        ({"a": "a"}, ["a depends on itself"]),
        ({"a": "b", "b": "a", "c": "a"}, ["a depends on b, which depends on a"]),
        (
            {"a": "c", "b": "a", "c": "b"},
            ["a depends on c, which depends on b, which depends on a"],
        ),
        (
            {"a": "bc", "b": "a", "c": "a"},
            ["a depends on b, which depends on a", "a depends on c, which depends on a"],
        ),
        ({"a": "bc", "b": "d", "c": "d", "d": ""}, []),
        ({"a": ["elsewhere"]}, []),
        ({"a": "b", "b": [{"name": "a", "namespace": "other"}]}, []),
        ({"a": "b", "b": [{"name": "a", "readyExpr": "true"}]}, []),
    ],
)
def test_each_cycle_is_reported_once(dependencies, expected):
    write(cluster(**dependencies))

    assert cycles() == expected


def test_a_cycle_is_stuck_and_points_at_the_field():
    write(cluster(a="b", b="a"))

    code, screen, _ = check(".", "--no-cluster")

    assert code == 1
    assert "Kustomization flux-system/a would wait for itself" in screen
    assert "--> cluster/a.yaml:" in screen
    assert "\nStuck: " in screen


def test_a_cycle_may_cross_namespaces():
    files = cluster(a=[{"name": "b", "namespace": "team"}])
    other = flux_kustomization(
        "b", "./apps/a", dependsOn=[{"name": "a", "namespace": "flux-system"}]
    )
    write(files | {"cluster/b.yaml": other.replace("namespace: flux-system", "namespace: team", 1)})

    assert cycles() == ["flux-system/a depends on team/b, which depends on flux-system/a"]


def test_releases_of_two_kustomizations_form_a_cycle():
    releases = {
        "apps/a/app.yaml": helm_release("db", dependsOn=on("web")),
        "apps/b/app.yaml": helm_release("web", dependsOn=on("db")),
    }
    write(cluster(a="", b="") | chart("charts/app") | releases)

    assert cycles() == ["db depends on web, which depends on db"]


def test_releases_in_two_clusters_form_no_cycle():
    remote = flux_kustomization("b", "./apps/b", kubeConfig={"secretRef": {"name": "edge"}})
    releases = {
        "apps/a/app.yaml": helm_release("db", dependsOn=on("web")),
        "apps/b/app.yaml": helm_release("web", dependsOn=on("db")),
    }
    write(cluster(a="", b="") | chart("charts/app") | releases | {"cluster/b.yaml": remote})

    assert cycles() == []


@pytest.mark.parametrize("has_both", [True, False])
def test_the_folders_of_two_clusters_form_no_cycle(has_both):
    prod, test = ({"b": ""}, {"a": ""}) if has_both else ({}, {})
    write(cluster("clusters/prod", a="b", **prod) | cluster("clusters/test", b="a", **test))

    assert cycles() == []


def test_only_a_cycle_that_the_base_lacks_is_blamed_on_the_change():
    commit(cluster(a="b", b="a", c="d", d=""))
    write(cluster(a="db", b="a", c="d", d="") | {"apps/a/app.yaml": deployment("a", "65Mi")})
    assert cycles("--base-ref=HEAD") == []

    write(cluster(d="c"))
    assert cycles("--base-ref=HEAD") == ["c depends on d, which depends on c"]
