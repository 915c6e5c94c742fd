"""A problem of the same kind as a known one is new if it has another name or amount."""

import json

import pytest

from tests.findings.sets import COMPLETE, document, node, workload
from tests.input.repository.trees import check, commit, deployment, needs_git, needs_programs, write
from tests.questions import ask


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    (tmp_path / "repository").mkdir()
    monkeypatch.chdir(tmp_path / "repository")


def hook(cpu="1", **pod):
    metadata = {"annotations": {"argocd.argoproj.io/hook": "PreSync"}}
    return workload("Job", "setup", None, cpu, metadata=metadata, restartPolicy="Never", **pod)


def with_limit(memory):
    return hook(resources={"limits": {"memory": memory}})


def with_request(cpu):
    return hook(resources={"requests": {"cpu": cpu}, "limits": {"cpu": "1"}})


@needs_git
@pytest.mark.parametrize(
    ("known", "other"),
    [
        (hook("5"), hook(resources={"requests": {"memory": "20Gi"}})),
        (hook(nodeSelector={"pool": "gpu"}), hook(nodeSelector={"pool": "arm"})),
        (hook(nodeName="x"), hook(nodeName="y")),
        (hook(priorityClassName="high"), hook(priorityClassName="urgent")),
        (with_limit("256m"), with_limit("512m")),
        (with_request("2"), with_request("3")),
    ],
    ids=["resource", "label", "node", "class", "limit", "request above limit"],
)
def test_error_of_a_hook_is_inherited_only_with_the_same_names_and_amounts(known, other):
    write({"../cluster.yaml": COMPLETE + node("a")})
    commit({"all.yaml": deployment() + known})

    def exit_code(job):
        write({"all.yaml": deployment(memory="128Mi") + job})
        return check(".", "--base-ref=HEAD").code

    assert (exit_code(known), exit_code(other)) == (0, 1)


def database(**spec):
    return workload("StatefulSet", "db", 1, "1", workload_spec=spec)


def priority_class(value):
    return document("scheduling.k8s.io/v1", "PriorityClass", {"name": "high"}, value=value)


@needs_git
@pytest.mark.parametrize(
    ("stored", "known", "other"),
    [
        (database(serviceName="a"), database(serviceName="b"), database(serviceName="c")),
        (priority_class(1), priority_class(2), priority_class(3)),
    ],
    ids=["name", "amount"],
)
def test_refused_change_is_inherited_only_with_the_same_value(stored, known, other):
    write({"../cluster.yaml": COMPLETE + node("a") + stored})
    commit({"all.yaml": deployment() + known})

    def exit_code(manifest):
        write({"all.yaml": deployment(memory="128Mi") + manifest})
        return check(".", "--base-ref=HEAD").code

    assert (exit_code(known), exit_code(other)) == (0, 1)


def test_refusals_of_one_command_stay_apart_if_they_name_other_objects():
    write({"cluster.yaml": COMPLETE + node("a") + database()})
    command = "kubectl", "scale", "statefulset", "db", "x", "y", "-n", "prod", "--replicas=2"

    answer = json.loads(ask("try", "-f", "cluster.yaml", "-o", "json", *command).out)

    assert [risk["code"] for risk in answer["assessment"]["risks"]].count("refused") == 2


@pytest.mark.parametrize(("names", "count"), [("bb", 1), ("bc", 2)])
def test_refusals_of_one_field_stay_apart_if_they_have_other_values(names, count):
    manifests = "".join(database(serviceName=name) for name in names)
    write({"cluster.yaml": COMPLETE + node("a") + database(serviceName="a"), "db.yaml": manifests})
    command = "kubectl", "apply", "-f", "db.yaml"

    answer = json.loads(ask("try", "-f", "cluster.yaml", "-o", "json", *command).out)

    assert [risk["code"] for risk in answer["assessment"]["risks"]].count("refused") == count


def test_doubts_of_one_kind_stay_apart_if_they_name_other_objects():
    metadata = ({"name": name, "namespace": "prod"} for name in "ab")
    roles = "".join(document("rbac.authorization.k8s.io/v1", "Role", each) for each in metadata)
    write({"cluster.yaml": COMPLETE + node("a") + roles})
    command = "kubectl", "delete", "role", "a", "b", "-n", "prod"

    answer = json.loads(ask("try", "-f", "cluster.yaml", "-o", "json", *command).out)

    doubts = answer["assessment"]["doubts"]
    assert [name["name"] for doubt in doubts for name in doubt["objects"]] == ["a", "b"]


@needs_git
@needs_programs
@pytest.mark.parametrize(("has_it", "gets_it"), ["ab", "ba"])
def test_error_that_one_cluster_inherits_still_fails_if_it_is_new_in_another(has_it, gets_it):
    with_hook = "resources: [../../web, ../../hook]"
    commit(
        {
            "hook/job.yaml": with_limit("512m"),
            "hook/kustomization.yaml": "resources: [job.yaml]",
            "web/web.yaml": deployment(),
            "web/kustomization.yaml": "resources: [web.yaml]",
            f"clusters/{has_it}/kustomization.yaml": with_hook,
            f"clusters/{gets_it}/kustomization.yaml": "resources: [../../web]",
        }
    )
    write({"web/web.yaml": deployment(memory="128Mi")})
    write({f"clusters/{gets_it}/kustomization.yaml": with_hook})

    assert check(".", "--base-ref=HEAD", "--no-cluster").code == 1
