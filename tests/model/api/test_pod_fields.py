"""The table of a pod's fields is complete, and the code for single fields agrees with it."""

import re

import msgspec
import pytest

from kschedx.model.api.pod import Pod, PodSpec, PodTemplate
from kschedx.model.api.pod_fields import POD_FIELDS, RuleKind, Trait, fields_with, rule_path_pattern
from kschedx.model.api.saved_facts import HIDDEN_VALUE
from kschedx.model.cluster.mutations.mutation import Mutation
from kschedx.model.cluster.workloads.revisions import template_changes
from kschedx.model.cluster.workloads.template_differences import placement_rules
from kschedx.model.ecosystem.kueue_integrations import pod_shape
from kschedx.model.ecosystem.owner_kind import PLACEMENT
from kschedx.replay.schedulers.legacy.unknown_fields import unknown_fields

NOT_FOR_SCHEDULING = {"restartPolicy", "terminationGracePeriodSeconds"}
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
TERMS = {REQUIRED: [{"topologyKey": "zone"}]}
NODES = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "gpu", "operator": "Exists"}]}]}
APP = {"name": "app", "ports": [{"containerPort": 80}]}
AGENT = {"name": "agent", "ports": [{"containerPort": 81, "hostPort": 81}]}
SAMPLES = {
    "containers": [APP, AGENT],
    "initContainers": [AGENT],
    "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}],
    "securityContext": {"seccompProfile": {"type": "RuntimeDefault"}},
    "nodeName": "n1",
    "nodeSelector": {"disk": "ssd"},
    "affinity": {"nodeAffinity": {REQUIRED: NODES}, "podAffinity": TERMS, "podAntiAffinity": TERMS},
    "tolerations": [{"key": "gpu", "operator": "Exists"}],
    "schedulingGates": [{"name": "approval"}],
    "topologySpreadConstraints": [{"maxSkew": 1, "topologyKey": "zone"}],
    "runtimeClassName": "kata",
    "schedulerName": "volcano",
    "priorityClassName": "high",
    "priority": 7,
    "preemptionPolicy": "Never",
    "overhead": {"cpu": "1"},
    "resources": {"requests": {"cpu": "1"}},
    "resourceClaims": [{"name": "gpu", "resourceClaimName": "gpu"}],
    "hostNetwork": True,
    "hostUsers": False,
    "podNetwork": "Isolated",
    "schedulingGroup": {"podGroupName": "gang"},
    "workloadRef": {"name": "train", "podGroup": "workers"},
}
"""For each field, a value that states every kind of rule that the field can state."""
PLAIN = msgspec.convert({"containers": [APP]}, PodSpec)
for_each_field = pytest.mark.parametrize("field", POD_FIELDS, ids=lambda field: field.name)


def spec_with(field):
    return msgspec.convert({"containers": [APP], field.name: SAMPLES[field.name]}, PodSpec)


def changes_of(field):
    return template_changes(PodTemplate(spec=PLAIN), PodTemplate(spec=spec_with(field)))


def test_every_field_of_the_spec_has_one_row():
    names = [field.name for field in POD_FIELDS]

    assert sorted([*names, *NOT_FOR_SCHEDULING]) == sorted(PodSpec.__struct_encode_fields__)


def test_every_kind_of_rule_has_a_field():
    assert {kind for field in POD_FIELDS for kind in field.rules} == set(RuleKind)


@for_each_field
def test_field_states_the_rules_of_its_row(field):
    rules = placement_rules(Pod(spec=spec_with(field)))

    assert {rule.kind for rule in rules} == field.rules.keys()


@for_each_field
def test_change_of_a_field_is_suspected_only_for_its_own_rules(field):
    paths = [change.path for change in changes_of(field)]

    suspected = {
        k for k in RuleKind if any(re.search(rule_path_pattern(k), path) for path in paths)
    }

    assert suspected == field.rules.keys()


@for_each_field
def test_change_of_a_field_is_shown_with_its_value(field):
    values = [change.after for change in changes_of(field)]

    assert values
    assert HIDDEN_VALUE not in values


@for_each_field
def test_new_pod_gets_what_webhooks_have_set_if_the_row_says_so(field):
    actual = spec_with(field)

    new = Mutation.between(PLAIN, actual).apply(Pod(spec=PLAIN))

    is_learnt = field in fields_with(Trait.WEBHOOKS_REPLACE, Trait.WEBHOOKS_EXTEND)
    assert new.spec == (actual if is_learnt else PLAIN)


@for_each_field
def test_answer_for_1_11_names_only_newer_fields(field):
    expected = [field.path] if Trait.NEWER_THAN_1_11 in field.traits else []

    assert list(unknown_fields(Pod(spec=spec_with(field)))) == expected


@for_each_field
def test_kueue_tells_templates_apart_by_their_containers_and_the_fields_of_its_shape(field):
    counts = Trait.IN_KUEUE_SHAPE in field.traits or field.name in ("containers", "initContainers")

    assert (pod_shape(spec_with(field)) != pod_shape(PLAIN)) == counts


def test_operators_copy_their_placement_settings():
    copied = {field.name for field in fields_with(Trait.OPERATORS_COPY)}

    assert {setting.partition(".")[0] for setting in PLACEMENT} <= copied
