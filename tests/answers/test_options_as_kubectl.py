"""Each option of `simulate-upgrade` gets the verdict and the exit code of its kubectl command."""

import json

import pytest

from tests.questions import ask, ask_about
from tests.replay.simulate.clusters import daemon_set, deployment, node, stateful_set
from tests.replay.simulate.custom_workloads import clone_set
from tests.screens import flat

NODES = [node("n1"), node("n2")]
RECREATE = {"strategy": {"type": "Recreate"}}
WORKLOADS = {
    "rolling": ("deployment/web", deployment("web", "1", "n1", "n2")),
    "recreated": ("deployment/web", deployment("web", "1", "n1", "n2", workload_spec=RECREATE)),
    "ordered": ("statefulset/web", stateful_set("web", "1", "n1", "n2")),
    "daemons": ("daemonset/web", daemon_set("web", "1", "n1", "n2")),
}


def patch(spec, patch_type="merge"):
    return ["patch", "--type", patch_type, "-p", json.dumps({"spec": spec})]


def priority_class(name):
    return ["--priority-class", name], patch({"template": {"spec": {"priorityClassName": name}}})


def resources(*flags):
    return list(flags), ["set", "resources", *flags]


def replicas(number):
    return [f"--replicas={number}"], ["scale", f"--replicas={number}"]


EDITS = {
    "restart": ([], ["rollout", "restart"]),
    "image": (["--image", "c=app:2"], ["set", "image", "c=app:2"]),
    "request": resources("--requests=cpu=500m"),
    "request above the nodes": resources("--requests=cpu=9"),
    "request above the limit": resources("--requests=cpu=2", "--limits=cpu=1"),
    "request of no resource": resources("--requests=mem=1Gi"),
    "device without a limit": resources("--requests=example.com/gpu=1"),
    "half a device": resources("--limits=example.com/gpu=500m"),
    "limit": resources("--limits=memory=1Gi"),
    "system class": priority_class("system-cluster-critical"),
    "missing class": priority_class("high"),
    "invalid class": priority_class("Bad_Name"),
}
SCALINGS = {f"{number} replicas": replicas(number) for number in (0, 1, 3, 20, 2**31)}
CASES = [
    pytest.param(workload, edit, id=f"{kind}, {name}")
    for kind, workload in WORKLOADS.items()
    for name, edit in (EDITS if kind == "daemons" else EDITS | SCALINGS).items()
]


def verdict_and_code(folder, objects, command, *arguments):
    file = folder / "cluster.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [*NODES, *objects]}))
    answer = ask(command, "-f", str(file), "--complete", "--no-fixes", "-o", "json", *arguments)
    return json.loads(answer.out)["assessment"]["verdict"], answer.code


def kubectl(words, target):
    """The command line for `try`, with the object after the verb."""
    length = 2 if words[0] in ("set", "rollout") else 1
    return "--", "kubectl", *words[:length], target, *words[length:]


@pytest.mark.law
@pytest.mark.parametrize("version", ["1.33", "1.35"])
@pytest.mark.parametrize(("workload", "edit"), CASES)
def test_option_and_command_agree(workload, edit, version, tmp_path):
    target, objects = workload
    options, words = edit
    release = f"--k8s-version={version}"

    of_option = verdict_and_code(tmp_path, objects, "simulate-upgrade", release, target, *options)
    of_command = verdict_and_code(tmp_path, objects, "try", release, *kubectl(words, target))

    assert of_option == of_command


def test_partition_with_an_image_agrees_with_the_patch_of_both(tmp_path):
    target, objects = WORKLOADS["ordered"]
    spec = {
        "updateStrategy": {"rollingUpdate": {"partition": 1}},
        "template": {"spec": {"containers": [{"name": "c", "image": "app:2"}]}},
    }
    options = "--partition=1", "--image=app:2"

    of_option = verdict_and_code(tmp_path, objects, "simulate-upgrade", target, *options)
    of_command = verdict_and_code(
        tmp_path, objects, "try", *kubectl(patch(spec, "strategic"), target)
    )

    assert of_option == of_command == ("caution", 0)


@pytest.mark.parametrize("name", ["invalid class", "request above the limit", "half a device"])
def test_invalid_edit_is_refused_with_exit_code_3(name, tmp_path):
    target, objects = WORKLOADS["rolling"]
    options, _ = EDITS[name]

    assert verdict_and_code(tmp_path, objects, "simulate-upgrade", target, *options) == (
        "refused",
        3,
    )


def test_older_server_stores_an_invalid_stateful_set_and_refuses_its_pods(tmp_path):
    target, objects = WORKLOADS["ordered"]
    options, _ = EDITS["request above the limit"]

    assert verdict_and_code(
        tmp_path, objects, "simulate-upgrade", "--k8s-version=1.33", target, *options
    ) == ("stuck", 1)


def test_invalid_class_gets_no_fix_that_creates_it(tmp_path):
    target, objects = WORKLOADS["rolling"]

    answer = ask_about(
        tmp_path, [*NODES, *objects], "simulate-upgrade", target, "--priority-class=Bad_Name"
    )

    assert "priorityClassName must be lower-case" in flat(answer.out)
    assert "PriorityClass Bad_Name" not in flat(answer.out)


@pytest.mark.parametrize(
    ("limit", "options", "expected"),
    [
        ("500m", [], ("refused", 3)),
        ("1", ["--requests=cpu=2"], ("refused", 3)),
        ("1", ["--image=app:2"], ("ok", 0)),
        ("500m", ["--limits=cpu=2"], ("ok", 0)),
    ],
)
def test_manifest_and_options_are_validated_together(limit, options, expected, tmp_path):
    _, objects = WORKLOADS["rolling"]
    manifest = json.loads(json.dumps(objects[0]))
    manifest["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"] = {"cpu": limit}
    file = tmp_path / "web.json"
    file.write_text(json.dumps(manifest))

    assert (
        verdict_and_code(tmp_path, objects, "simulate-upgrade", f"--to={file}", *options)
        == expected
    )


def test_custom_workload_that_only_updates_in_place_refuses_a_request(tmp_path):
    objects = clone_set("1", "n1", "n2", type="InPlaceOnly")

    def answer(option):
        return verdict_and_code(tmp_path, objects, "simulate-upgrade", "cloneset/web", option)

    assert answer("--requests=cpu=2") == ("refused", 3)
    assert answer("--image=app:2") == ("ok", 0)


def test_name_of_no_resource_is_an_error_where_no_server_validates_the_template(tmp_path):
    objects = [*NODES, *clone_set("1", "n1")]

    answer = ask_about(tmp_path, objects, "simulate-upgrade", "cloneset/web", "--requests=mem=1Gi")

    assert answer.code == 2
    assert "did you mean memory?" in answer.err
