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
        (hook("5"), hook("6")),
        (hook("5"), hook(resources={"requests": {"memory": "20Gi"}})),
        (hook(nodeSelector={"pool": "gpu"}), hook(nodeSelector={"pool": "arm"})),
        (hook(nodeName="x"), hook(nodeName="y")),
        (hook(priorityClassName="high"), hook(priorityClassName="urgent")),
        (with_limit("256m"), with_limit("512m")),
        (with_request("2"), with_request("3")),
    ],
    ids=["request", "resource", "label", "node", "class", "limit", "request above limit"],
)
def test_error_of_a_hook_is_inherited_only_with_the_same_names_and_amounts(known, other):
    write({"../cluster.yaml": COMPLETE + node("a")})
    commit({"all.yaml": deployment() + known})

    def exit_code(job):
        write({"all.yaml": deployment(memory="128Mi") + job})
        return check(".", "--base-ref=HEAD").code

    assert (exit_code(known), exit_code(other)) == (0, 1)


def policy(kind, **spec):
    return document("v1", kind, {"name": "rules", "namespace": "prod"}, spec=spec)


def at_most(cpu):
    return policy("LimitRange", limits=[{"type": "Container", "max": {"cpu": cpu}}])


QUOTA = policy("ResourceQuota", hard={"requests.cpu": "2"})
MEMORY = {"memory": "64Mi"}


def setup_job(pod=None, **container):
    """Return a hook with any fields in its pod spec and its container."""
    container = {"name": "main", "image": "setup:1", **container}
    spec = {"restartPolicy": "Never", "containers": [container], **(pod or {})}
    metadata = {"namespace": "prod", "annotations": {"argocd.argoproj.io/hook": "PreSync"}}
    metadata["name"] = "setup"
    return document("batch/v1", "Job", metadata, spec={"template": {"spec": spec}})


def ordinary_job(**container):
    return setup_job(**container).replace("argocd.argoproj.io/hook", "phase")


def requesting(pod=None, **amounts):
    return setup_job(pod, resources={"requests": amounts})


def limited(**amounts):
    return setup_job(resources={"limits": amounts})


def probed(seconds, **container):
    probe = {"exec": {"command": ["true"]}, "terminationGracePeriodSeconds": seconds}
    return setup_job(livenessProbe=probe, **container)


def claiming(name):
    return setup_job({"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]})


def with_other_content(manifests):
    """Change the hook's image and the labels of its pods, and give it a variable."""
    image = '"image": "setup:2", "env": [{"name": "MODE", "value": "fast"}]'
    template = '"template": {"metadata": {"labels": {"version": "2"}}, "spec"'
    assert '"image": "setup:1"' in manifests
    return manifests.replace('"image": "setup:1"', image).replace('"template": {"spec"', template)


GPU_POOL = {"nodeSelector": {"pool": "gpu"}}
NO_CLASS = {"priorityClassName": "high"}
HOOK_CHANGES = {
    # The base, a change that leaves its error as it is, and a change that makes it another.
    "request": (requesting(cpu="5"), requesting(cpu="5", **MEMORY), requesting(cpu="6")),
    "same request in another unit": (
        requesting(cpu="5"),
        requesting({"tolerations": [{"key": "gpu", "operator": "Exists"}]}, cpu="5000m"),
        requesting(GPU_POOL, cpu="5"),
    ),
    "request beside a limit": (
        setup_job(resources={"requests": {"cpu": "5"}, "limits": {"cpu": "6"}}),
        setup_job(name="other", resources={"requests": {"cpu": "5"}, "limits": {"cpu": "7"}}),
        setup_job(resources={"requests": {"cpu": "6"}, "limits": {"cpu": "6"}}),
    ),
    "selector": (
        requesting(GPU_POOL, cpu="1"),
        requesting(GPU_POOL, cpu="2"),
        requesting({"nodeSelector": {"pool": "arm"}}, cpu="1"),
    ),
    "class": (
        requesting(NO_CLASS, cpu="1"),
        requesting(NO_CLASS, cpu="2"),
        requesting({"priorityClassName": "low"}, cpu="1"),
    ),
    "claim": (claiming("a"), claiming("a"), claiming("b")),
    "start": (limited(memory="512m"), limited(memory="512m", cpu="1"), limited(memory="256m")),
    "invalid": (probed(0), probed(0, resources={"requests": MEMORY}), probed(-1)),
}


@needs_git
@pytest.mark.parametrize("case", HOOK_CHANGES)
@pytest.mark.parametrize("key", ["name", "generateName"])
def test_error_of_a_hook_is_inherited_if_only_unrelated_fields_change(case, key):
    base, unrelated, other = (
        job.replace('"name": "setup"', f'"{key}": "setup"') for job in HOOK_CHANGES[case]
    )
    write({"../cluster.yaml": COMPLETE + node("a")})
    commit({"all.yaml": deployment() + base})

    def check_with(job):
        write({"all.yaml": deployment() + job})
        return check(".", "--base-ref=HEAD")

    inherited = check_with(with_other_content(unrelated))
    assert (inherited.code, check_with(other).code) == (0, 1)
    assert "the base has this error too" in inherited.out


@needs_git
@pytest.mark.parametrize(
    ("base", "unrelated", "other"),
    [
        (
            QUOTA + requesting(cpu="3"),
            QUOTA + requesting(cpu="3", **MEMORY),
            QUOTA + requesting(cpu="3500m"),
        ),
        (
            at_most("2") + limited(cpu="3"),
            at_most("2") + limited(cpu="3", **MEMORY),
            at_most("1") + limited(cpu="3"),
        ),
    ],
    ids=["quota", "limit range"],
)
def test_refusal_of_a_hook_is_inherited_only_with_the_same_amounts(base, unrelated, other):
    write({"../cluster.yaml": COMPLETE + node("a")})
    commit({"all.yaml": base.replace("PreSync", "PostSync")})

    def check_with(manifests):
        write({"all.yaml": manifests.replace("PreSync", "PostSync")})
        return check(".", "--base-ref=HEAD")

    inherited = check_with(with_other_content(unrelated))
    assert (inherited.code, check_with(other).code) == (0, 1)
    assert "the base has this error too" in inherited.out


@needs_git
@pytest.mark.parametrize(("namespace", "code"), [("other", 0), ("prod", 1)])
def test_changed_policy_makes_an_error_new_only_in_its_own_namespace(namespace, code):
    def quota(pods):
        metadata = {"name": "rules", "namespace": namespace}
        return document("v1", "ResourceQuota", metadata, spec={"hard": {"pods": pods}})

    write({"../cluster.yaml": COMPLETE + node("a")})
    commit({"all.yaml": quota("10") + probed(0)})
    write({"all.yaml": quota("20") + probed(0)})

    assert check(".", "--base-ref=HEAD").code == code


def test_correction_of_one_workload_is_not_offered_for_the_second_refusal_of_another():
    variables = [{"name": name, "value": "1"} for name in ("A=B", "C=D")]
    twice_invalid = ordinary_job(env=variables).replace('"prod"', '"other"')
    misspelt = ordinary_job(ports=[{"containerPort": 80, "protocol": "udp"}])
    write({"cluster.yaml": COMPLETE + node("a"), "a.yaml": twice_invalid, "b.yaml": misspelt})

    answer = json.loads(ask("check", "a.yaml", "b.yaml", "-f", "cluster.yaml", "-o", "json").out)

    assert [
        (each["object"]["namespace"], each["field"]["place"]["file"], "UDP" in str(each["fixes"]))
        for each in answer["findings"]
    ] == [("other", "a.yaml", False), ("other", "a.yaml", False), ("prod", "b.yaml", True)]


def database(**spec):
    return workload("StatefulSet", "db", 1, "1", workload_spec=spec)


@pytest.mark.parametrize(
    ("changes", "notes"),
    [
        ({}, ["", ""]),
        ({"podManagementPolicy": "Parallel"}, ["", "spec.podManagementPolicy"]),
        ({"minReadySeconds": -1}, ["spec.minReadySeconds", "spec.minReadySeconds"]),
    ],
    ids=["no other refusal", "another immutable field", "an invalid value"],
)
def test_fix_for_one_refusal_names_the_refused_fields_that_it_leaves(changes, notes):
    write({"base.yaml": database(serviceName="a")})
    write({"new.yaml": database(serviceName="b", **changes)})

    answer = ask("check", "new.yaml", "--base", "base.yaml", "--no-cluster", "-o", "json")

    findings = json.loads(answer.out)["findings"]
    recreate, keep = next(each["fixes"] for each in findings if each["about"] == "spec.serviceName")
    assert keep["action"] == "Keep the old value"
    assert [
        "".join(row["text"].partition("you must also correct ")[2] for row in fix["rows"])
        for fix in (recreate, keep)
    ] == notes


def test_fix_that_replaces_an_object_serves_all_its_immutable_fields():
    def storage_class(**fields):
        return document("storage.k8s.io/v1", "StorageClass", {"name": "fast"}, **fields)

    write({"base.yaml": storage_class(provisioner="a.example", reclaimPolicy="Delete")})
    write({"new.yaml": storage_class(provisioner="b.example", reclaimPolicy="Retain")})

    answer = ask("check", "new.yaml", "--base=base.yaml", "--no-cluster", "--allow-empty", "-ojson")

    fixes = json.loads(answer.out)["findings"][-1]["fixes"]
    assert {fix["action"].split()[0]: "must also correct" in str(fix) for fix in fixes} == {
        "Delete": False,
        "Keep": True,
    }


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


def test_refused_change_of_the_base_hides_only_the_same_value():
    write({"cluster.yaml": COMPLETE + node("a") + database(serviceName="a")})
    write({"base.yaml": database(serviceName="b")})

    def exit_code(name):
        write({"new.yaml": database(serviceName=name, minReadySeconds=5)})
        return ask("check", "new.yaml", "--base", "base.yaml", "-f", "cluster.yaml").code

    assert (exit_code("b"), exit_code("c")) == (0, 1)


@needs_git
def test_refused_change_is_inherited_if_the_pods_of_its_workload_change():
    write({"../cluster.yaml": COMPLETE + node("a") + database(serviceName="a")})
    commit({"all.yaml": database(serviceName="b")})
    changed = workload("StatefulSet", "db", 2, "500m", workload_spec={"serviceName": "b"})
    write({"all.yaml": changed})

    assert check(".", "--base-ref=HEAD").code == 0


@needs_git
def test_refused_template_of_a_job_is_inherited_only_if_the_same_parts_change():
    write({"../cluster.yaml": COMPLETE + node("a") + ordinary_job()})
    commit({"all.yaml": ordinary_job(resources={"requests": {"cpu": "1"}})})

    def exit_code(**container):
        write({"all.yaml": ordinary_job(resources={"requests": {"cpu": "2"}}, **container)})
        return check(".", "--base-ref=HEAD").code

    assert (exit_code(), exit_code(image="setup:2")) == (0, 1)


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
    people = [{"kind": "Group", "name": "ops"}]
    roles = "".join(
        document("rbac.authorization.k8s.io/v1", "RoleBinding", each, subjects=people)
        for each in metadata
    )
    write({"cluster.yaml": COMPLETE + node("a") + roles})
    command = "kubectl", "delete", "rolebinding", "a", "b", "-n", "prod"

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
