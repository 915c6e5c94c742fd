"""A rule that only the pod has is traced to admission, and no fix looks for it in the template."""

from typing import Any

import msgspec
import pytest

from kschedx.advice.edits.placement import DropPodAffinity
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import PriorityClass, RuntimeClass
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.cluster.workloads.template_differences import TemplateDifferences
from kschedx.output.reports.explanation import Explanation
from tests.builders import cluster, node, pod, replay, snapshot
from tests.diagnosis.cards import parts_of
from tests.diagnosis.placement_rules import HOSTNAME, affinity, spread, template_changes
from tests.lines import row_lines

OWNED = {"ownerReferences": [{"kind": "ReplicaSet", "name": "web", "controller": True}]}
TAINT = {"key": "team", "value": "a", "effect": "NoSchedule"}
MAIN = {"name": "main", "resources": {"requests": {"cpu": "1"}}}
PORT = {"containers": [{**MAIN, "ports": [{"containerPort": 80, "hostPort": 80}]}]}
OPENSHIFT = node(labels={"node.openshift.io/os_id": "rhcos"})


def made(kind: type[Object], name: str, metadata: dict | None = None, **fields: Any) -> Any:
    return msgspec.convert({"metadata": {"name": name, **(metadata or {})}, **fields}, kind)


def workload(written: dict, actual: dict, generation: int = 1) -> tuple[ReplicaSet, Pod]:
    template = {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [MAIN], **written}}
    metadata = {"namespace": "default", "generation": generation}
    owner = made(ReplicaSet, "web", metadata, spec={"template": template})
    return owner, pod(labels={"app": "web"}, metadata=OWNED, spec={"containers": [MAIN], **actual})


def explained(*objects: Object) -> Explanation:
    held = snapshot(*objects)
    return replay(held).explain(held.all(Pod)["default/p"], with_fixes=True)


DB = pod("db", labels={"app": "db"}, node="n1", requests={"cpu": "1"}, spec=PORT)
FULL = node(), pod("other", node="n1", requests={"cpu": "4"})
GVISOR = made(RuntimeClass, "gvisor", scheduling={"nodeSelector": {"sandbox": "true"}})
ADDED = {
    "anti-affinity": (affinity("podAntiAffinity", "db"), (node(), DB)),
    "pod affinity": (affinity("podAffinity", "cache"), (node(),)),
    "spread constraint": (spread("rack"), (node(),)),
    "host port 80": (PORT, (node(), DB)),
    "volume for claim logs": (
        {"volumes": [{"name": "logs", "persistentVolumeClaim": {"claimName": "logs"}}]},
        (node(),),
    ),
    "runtimeClassName gvisor": (
        {"runtimeClassName": "gvisor", "nodeSelector": {"sandbox": "true"}},
        (node(), GVISOR),
    ),
    "schedulerName acme": ({"schedulerName": "acme"}, (node(),)),
    "nodeSelector for pool": (
        {"nodeSelector": {"pool": "a"}},
        (node(labels={"pool": "a"}), FULL[1], node("n2")),
    ),
}


@pytest.mark.parametrize("rule", ADDED)
def test_added_rule_is_traced_and_not_fixed_in_the_template(rule: str) -> None:
    spec, objects = ADDED[rule]

    answer = explained(*workload({}, spec), *objects)

    values = {
        "Why": (rule, "not in the template of ReplicaSet web"),
        "fixes": f"webhook or policy that adds the {rule}",
    }
    assert parts_of(answer).lacks(values) == []
    can_preempt = rule in ("anti-affinity", "host port 80", "nodeSelector for pool")
    assert template_changes(answer) == ["use a new PriorityClass of value 1000"] * can_preempt


@pytest.mark.parametrize("rule", ADDED)
def test_rule_of_the_template_is_not_blamed_on_a_webhook(rule: str) -> None:
    spec, objects = ADDED[rule]

    answer = explained(*workload(spec, spec), *objects)

    assert "webhook" not in " ".join(
        (*row_lines(answer.diagnosis), *(f.text for f in answer.fixes.items))
    )


def test_added_rule_that_rejects_no_node_is_not_mentioned() -> None:
    answer = explained(*workload({}, affinity("podAntiAffinity", "db")), *FULL)

    assert "template" not in " ".join(row_lines(answer.diagnosis))


def test_removed_toleration_is_not_added_to_the_template_again() -> None:
    answer = explained(*workload({"tolerations": [TAINT]}, {}), node(taints=[TAINT]))

    values = {"Why": ("lacks the toleration for team", "template"), "1": ("webhook", "removes")}
    assert parts_of(answer).lacks(values) == []
    assert template_changes(answer) == []


def test_added_toleration_is_traced_if_it_widens_a_spread() -> None:
    rule = spread(HOSTNAME, nodeTaintsPolicy="Honor")
    sibling = pod("sibling", labels={"app": "web"}, node="n1")
    nodes = node(), node("n2", taints=[TAINT]), pod("big", node="n2", requests={"cpu": "4"})

    answer = explained(*workload(rule, {**rule, "tolerations": [TAINT]}), sibling, *nodes)

    assert "toleration for team is not in the template" in parts_of(answer)["Why"]


def test_replaced_priority_class_is_traced_if_the_written_one_would_preempt() -> None:
    classes = made(PriorityClass, "high", value=100), made(PriorityClass, "low")
    specs = {"priorityClassName": "high"}, {"priorityClassName": "low"}

    answer = explained(*workload(*specs), *classes, *FULL)

    assert "priorityClassName low is not in the template" in parts_of(answer)["Why"]
    assert template_changes(answer) == []


def test_pod_of_a_changed_template_is_deleted_first() -> None:
    answer = explained(*workload({}, PORT, generation=2), node(), DB)

    assert "not in the template of ReplicaSet web" in parts_of(answer)["Why"]
    assert answer.fixes.items[0].commands == ("kubectl delete pod -n default p",)


def test_defaults_of_the_api_server_are_no_differences() -> None:
    merged = {"key": "rev", "operator": "In", "values": ["1"]}
    selector = {"matchLabels": {"app": "db"}, "matchExpressions": [merged]}
    written = affinity("podAffinity", "db", matchLabelKeys=["rev"]) | {"hostNetwork": True}
    written["containers"] = [{**MAIN, "ports": [{"containerPort": 80}]}]
    actual = affinity("podAffinity", "db", matchLabelKeys=["rev"], labelSelector=selector) | PORT
    owner, waiting = workload(written, {**actual, "priorityClassName": "usual"})
    held = snapshot(owner, waiting, made(PriorityClass, "usual", globalDefault=True))

    assert TemplateDifferences.of(waiting, held) == TemplateDifferences()


def test_step_patches_no_other_rule_of_the_template_with_the_same_key() -> None:
    owner, waiting = workload(*(affinity("podAntiAffinity", app) for app in ("web", "db")))

    step = DropPodAffinity(HOSTNAME, "app=db", is_anti_affinity=True).step(
        waiting, cluster(owner, waiting)
    )

    assert (step.patch, step.command) == ((), "")


def test_selector_on_openshift_is_traced_to_the_cluster_default() -> None:
    answer = explained(*workload({}, {"nodeSelector": {"role": "app"}}), OPENSHIFT)

    assert "defaultNodeSelector" in answer.fixes.items[0].text
    step = answer.fixes.items[0].steps[0]
    assert step.command.startswith("kubectl annotate namespace default openshift.io/node-selector=")
    assert step.confirm_command == "kubectl get schedulers.config.openshift.io cluster -o yaml"


def test_annotation_of_the_namespace_turns_the_openshift_default_off() -> None:
    namespace = made(Namespace, "default", {"annotations": {"openshift.io/node-selector": ""}})

    answer = explained(*workload({}, {"nodeSelector": {"role": "app"}}), OPENSHIFT, namespace)

    assert not any("defaultNodeSelector" in fix.text for fix in answer.fixes.items)
