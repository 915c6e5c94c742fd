"""A fix that restores a field gives it whole, as the user's own file had it, or gives no patch."""

import copy
from pathlib import Path

import pytest

from kschedx.advice.edits.rollback import _diff_rows
from kschedx.base.nested_values import items_before, with_field, with_item_after
from kschedx.model.api.pod import Container, PodSpec, PodTemplate, Volume
from kschedx.model.snapshot.yaml_values import documents
from tests.findings.sets import COMPLETE
from tests.input.repository.trees import CLUSTER, as_yaml, commit, git, needs_git, write
from tests.questions import ask
from tests.screens import flat


def parsed(text):
    return next(documents(text, "")).value


pytestmark = needs_git
POD = ("spec", "template", "spec")
MAIN = (*POD, "containers", "[main]")
BASE = parsed("""
apiVersion: apps/v1
kind: Deployment
metadata: {name: kiln, namespace: prod}
spec:
  replicas: 1
  selector: {matchLabels: {app: kiln}}
  template:
    metadata: {labels: {app: kiln}}
    spec:
      containers:
        - name: main
          image: kiln:1
          ports: [{name: http, containerPort: 80}]
          readinessProbe: {tcpSocket: {port: http}, periodSeconds: 5}
          env: [{name: LOGIN, valueFrom: {secretKeyRef: {name: kiln-login, key: user}}}]
          volumeMounts:
            - {name: recipe, mountPath: /etc/kiln}
            - {name: scratch, mountPath: /tmp}
            - {name: login, mountPath: /etc/login}
      volumes:
        - {name: recipe, configMap: {name: kiln-recipe}}
        - {name: scratch, hostPath: {path: /scratch}}
        - {name: login, secret: {secretName: kiln-login}}
""")
CLUSTERS = ("--no-cluster", "-f../dump.yaml --complete", "-f../saved.json")
CLAIM = {"name": "recipe", "persistentVolumeClaim": {"claimName": "absent"}}
CHANGES = {
    "all volumes": ((*POD, "volumes"), None),
    "one volume": ((*POD, "volumes", "[login]"), None),
    "the source of a volume": ((*POD, "volumes", "[recipe]"), CLAIM),
    "the handler of a probe": ((*MAIN, "readinessProbe", "tcpSocket"), None),
    "the key of a variable": ((*MAIN, "env", "[LOGIN]", "valueFrom", "secretKeyRef", "key"), None),
}


def write_cluster():
    write({"../dump.yaml": f"{CLUSTER.removeprefix(COMPLETE)}---\n{as_yaml(BASE)}"})
    ask("snapshot", "../saved.json", "-f", "../dump.yaml", "--complete")


def changed(name):
    return with_field(copy.deepcopy(BASE), *CHANGES[name])


@pytest.mark.parametrize("name", CHANGES)
@pytest.mark.parametrize(
    "cluster", ["--no-cluster", "-f../dump.yaml --complete", "-f../saved.json"]
)
def test_the_patch_restores_the_base(name, cluster):
    write_cluster()
    commit({"kiln.yaml": as_yaml(BASE)})
    commit({"kiln.yaml": as_yaml(changed(name))})

    answer = ask("check", ".", *cluster.split(), "--base-ref", "HEAD^", "--diff")

    if (name, cluster) == ("the source of a volume", "--no-cluster"):
        assert not answer.out  # any claim is assumed to exist
        return
    assert answer.out, answer.err
    git("apply", text=answer.out)
    assert parsed(Path("kiln.yaml").read_text()) == BASE


@pytest.mark.parametrize("command", [("check",), ("try", "kubectl", "apply", "-f")])
def test_what_a_snapshot_has_only_in_part_is_not_spelled_out(command):
    write_cluster()
    write({"kiln.yaml": as_yaml(changed("the source of a volume"))})

    answer = ask(command[0], "-f", "../saved.json", *command[1:], "kiln.yaml")

    assert "Keep the earlier volumes[recipe] of" in answer.out
    assert "emptyDir" not in answer.out
    assert "Deployment kiln, spec" not in answer.out


def test_a_dump_gives_try_the_whole_volume():
    write_cluster()
    write({"kiln.yaml": as_yaml(changed("the source of a volume"))})

    answer = ask("try", "-f../dump.yaml", "--complete", "kubectl", "replace", "-f", "kiln.yaml")

    assert "+   configMap: {name: kiln-recipe}" in answer.out


@pytest.mark.parametrize(
    ("earlier", "has_diff"),
    [
        (PodSpec(containers=(Container("main", "kiln:0"),)), True),
        (PodSpec(containers=(Container("main", "kiln:1"),), node_selector={"a": "b"}), True),
        (PodSpec(containers=(Container("main", "kiln:1"),), volumes=(Volume("recipe"),)), False),
        (PodSpec(containers=(Container("main", "kiln:1"), Container("proxy", "a"))), False),
        (PodSpec(containers=(Container("other", "kiln:1"),)), False),
    ],
)
def test_the_diff_of_a_rollback_has_no_partial_container_or_volume(earlier, has_diff):
    now = PodTemplate(spec=PodSpec(containers=(Container("main", "kiln:1"),)))

    assert bool(list(_diff_rows("Deployment kiln", now, PodTemplate(spec=earlier)))) == has_diff


def with_volumes(*lines):
    """Return the text of BASE with these lines as its volumes."""
    return as_yaml(with_field(BASE, (*POD, "volumes"), "LINES")).replace(" LINES", "".join(lines))


RECIPE = "\n      - name: recipe\n        configMap:\n          name: kiln-recipe"
SCRATCH = "\n      - name: scratch\n        hostPath:\n          path: /scratch"
LOGIN = "\n      # Rotated daily.\n      - {name: login, secret: {secretName: 'kiln-login'}}"
FLOW_LOGIN = "{name: login, emptyDir: {}}]"
FLOW_RECIPE = "{name: recipe, configMap: {name: kiln-recipe}}, "
FLOW_SCRATCH = "{name: scratch, hostPath: {path: /scratch}}, "


@pytest.mark.parametrize("cluster", CLUSTERS)
@pytest.mark.parametrize(
    ("old", "new"),
    [
        ((RECIPE, SCRATCH, LOGIN), (SCRATCH, LOGIN)),
        ((RECIPE, SCRATCH, LOGIN), (RECIPE, LOGIN)),
        ((RECIPE, SCRATCH, LOGIN), (LOGIN,)),
        ((" [", FLOW_RECIPE, FLOW_SCRATCH, FLOW_LOGIN), (" [", FLOW_RECIPE, FLOW_LOGIN)),
    ],
    ids=["first", "middle", "two", "flow style"],
)
def test_the_patch_puts_an_item_back_in_its_place(old, new, cluster):
    write_cluster()
    commit({"kiln.yaml": with_volumes(*old)})
    commit({"kiln.yaml": with_volumes(*new)})

    answer = ask("check", ".", *cluster.split(), "--base-ref", "HEAD^", "--diff")

    git("apply", text=answer.out)
    assert Path("kiln.yaml").read_text() == with_volumes(*old)


@pytest.mark.parametrize("command", [("check",), ("try", "kubectl", "replace", "-f")])
def test_the_diff_shows_the_item_that_follows_a_restored_one(command):
    write_cluster()
    write({"kiln.yaml": with_volumes(RECIPE, LOGIN), "../base.yaml": as_yaml(BASE)})
    base = ["--base", "../base.yaml"] if command == ("check",) else []

    answer = ask(command[0], "-f../dump.yaml", "--complete", *base, *command[1:], "kiln.yaml")

    assert '+ - {name: scratch, hostPath: {path: "/scratch"}} - name: login' in flat(answer.out)


@pytest.mark.parametrize("path", [(*POD, "initContainers"), (*MAIN, "env")])
@pytest.mark.parametrize("removed", ["a", "b", "c", "ab", "ba", "ca", "bc", "cb", "cab"])
def test_restored_items_get_their_order_whichever_comes_first(path, removed):
    old = with_field(BASE, path, [{"name": name} for name in "abc"])
    document = with_field(BASE, path, [{"name": name} for name in "abc" if name not in removed])

    for name in removed:
        item_path = (*path, f"[{name}]")
        document = with_item_after(
            document, item_path, {"name": name}, items_before(old, item_path)
        )

    assert document == old


def test_a_restored_init_container_runs_in_its_old_turn():
    steps = [{"name": name, "image": f"{name}:1"} for name in ("fetch", "migrate", "warm")]
    old = with_field(BASE, (*POD, "initContainers"), steps)
    new = with_field(old, (*POD, "initContainers", "[migrate]", "name"), "Migrate_DB")
    commit({"kiln.yaml": as_yaml(old)})
    commit({"kiln.yaml": as_yaml(new)})

    answer = ask("check", ".", "--no-cluster", "--base-ref", "HEAD^", "--diff")

    git("apply", text=answer.out)
    assert parsed(Path("kiln.yaml").read_text()) == old
