"""Explains why the pods of a changed custom resource cannot be simulated, or only in part.

Such a reason is called a gap, and is shown to the user as a clause, such as "it must be rendered
first". A `PodSet` is the equal pods that one part of a resource asks for, such as a node set of an
Elasticsearch. `sets` are the pod sets after the change, and `old_sets` are those before it.
"""

import re
from collections.abc import Mapping, Sequence

from kschedx.changes.deploy.operated.pod_set_change import (
    fields_left_out,
)
from kschedx.model.api.optional import QUEUE_LABEL
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.operated.additions import overriding_fields, unknown_additions
from kschedx.model.cluster.operated.pod_requests import invalid_fields
from kschedx.model.cluster.operated.pod_sets import PodSet
from kschedx.model.ecosystem.operators import NO_SCALE_DOWN
from kschedx.model.ecosystem.owner_kind import SPREAD
from kschedx.model.ecosystem.pod_replacement import PARENT_RESOURCES
from kschedx.model.snapshot.custom_resources import CustomResource

SetsByPrefix = Mapping[str, PodSet]
"""Pod sets by their `name_prefix`, which is the name of their pods without the number."""


def shrinks(pod_set: PodSet, old_sets: SetsByPrefix) -> bool:
    """Return whether the set has fewer replicas than before. A new set does not shrink."""
    return pod_set.replicas < old_sets.get(pod_set.name_prefix, pod_set).replicas


def why_pods_are_unknown(
    written: Sequence[CustomResource],
    sets: Sequence[PodSet],
    old_sets: SetsByPrefix,
    *,
    has_pods: bool,
) -> str:
    """Return why the pods cannot be derived from these resources; empty if they can."""
    for item in written:
        for path in item.unreadable_paths():
            return f"the value of {path} is not valid"
        # "{{" is left from a Helm template, except in Argo, which writes parameters in that way.
        if "{{" in repr(item.spec) and item.group != "argoproj.io":
            return "it must be rendered first"
        if QUEUE_LABEL in item.metadata.labels:
            return "Kueue decides when its pods are created"
    for pod_set in sets:
        place = pod_set.resource_part
        rules = place.pod_rules
        for invalid in invalid_fields(place):
            return f"the value of {invalid} is not valid"
        for name in overriding_fields(place):
            return f"its {name} is not modelled"
        if reason := _why_shrinking_is_unknown(pod_set, old_sets):
            return reason
        inherits = rules.own_template_path and place.value(rules.own_template_path) is None
        if inherits and not pod_set.inherited_parts and not has_pods:
            kind = PARENT_RESOURCES[place.resource.group, place.resource.kind][0]
            return f"it inherits its placement from a {kind} that was not read"
    return ""


def _why_shrinking_is_unknown(pod_set: PodSet, old_sets: SetsByPrefix) -> str:
    """Return why it is unknown what the operator does with a smaller set; empty if it is known."""
    old = old_sets.get(pod_set.name_prefix, pod_set)
    place = pod_set.resource_part
    if (
        pod_set.replicas
        and shrinks(pod_set, old_sets)
        and not place.resource.owner_kind.can_scale_down
    ):
        return NO_SCALE_DOWN
    loses_shards = place.pod_rules.may_keep_shards and pod_set.shards < old.shards
    shards_grow = pod_set.replicas // pod_set.shards > old.replicas // old.shards
    if loses_shards and (shards_grow or pod_set.spec != old.spec):
        return "its operator may delete or keep the shards that it removes"
    return ""


def why_partly_modelled(sets: Sequence[PodSet], old_sets: SetsByPrefix, pods: Sequence[Pod]) -> str:
    """Return a clause on a field whose effect on the pods is not modelled; empty if there is none.

    Some fields make the operator add something unknown to the pods. Such a field does not count if
    the resource has it both before and after the change, and one of the running `pods` shows it.
    """
    for pod_set in sets:
        new_additions = set(unknown_additions(pod_set.resource_part, pod_set.spec))
        running = next((pod for pod in pods if pod_set.contains_pod(pod.name, pod.labels)), None)
        old = old_sets.get(pod_set.name_prefix, pod_set)
        if running and (
            names := fields_left_out(running, old_sets.get(pod_set.name_prefix), pod_set)
        ):
            return f"a change of its field {names[0]} is not modelled"
        for name in overriding_fields(old.resource_part):
            return f"its former {name} is not modelled"
        old_additions = set(unknown_additions(old.resource_part, old.spec))
        shown_by_pod = new_additions & old_additions if running else set()
        if old.spec.get(SPREAD) != pod_set.spec.get(SPREAD):
            # The pod's spread constraints are replaced, and lose what the operator has added.
            shown_by_pod = {path for path in shown_by_pod if not path.startswith(SPREAD)}
        if unknown := (new_additions | old_additions) - shown_by_pod:
            return f"its field {re.split('[./]', min(unknown))[-1]} is not modelled"
    return ""
