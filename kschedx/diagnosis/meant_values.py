"""Corrections of misspelt values: each holds what was written, and what was probably meant.

For example, a pod requests "nvidia.com/gpus", and the nodes have "nvidia.com/gpu". A correction can
be applied to the pod or to the cluster, so that kschedx can run its model of the scheduler again
and test whether the typo is the only problem.
"""

import re
from collections.abc import Iterable, Iterator
from typing import Any, Self

from kschedx.base.nested_values import escape_key
from kschedx.base.record import Record, replace
from kschedx.base.similar import likely_intended_name
from kschedx.model.api.json_patch import Operation, apply_patch, as_document
from kschedx.model.api.node import Taint
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.selectors import NodeSelectorRequirement
from kschedx.model.cluster.scheduling.placement import untolerated_taints
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.ecosystem.taints import purpose_of


class MeantValue(Record):
    """A wrong name in a pod's spec, and the right one to put wherever a certain field has it."""

    noun: str
    """What the value is, such as "topologyKey" or "Secret"."""
    wrong: str
    right: str
    field_pattern: str = ""
    """A regular expression for the end of the field's JSON pointer, such as "requests|limits".

    If it is empty, the field is the one named `noun`.
    """

    def patch_operations(self, value: Any, path: str) -> Iterator[Operation]:
        """Yield the JSON Patch that corrects `value`, which is the part of a manifest at `path`."""
        children: Iterable[tuple[Any, Any]]
        if isinstance(value, list):
            children = enumerate(value)
        elif isinstance(value, dict):
            children = value.items()
        else:
            return
        for key, child in children:
            pointer = f"{path}/{escape_key(str(key))}"
            if key == self.wrong and self._is_target_field(path):
                # The wrong name is a key, as the name of a resource is in `requests`.
                yield {
                    "op": "move",
                    "from": pointer,
                    "path": f"{path}/{escape_key(self.right)}",
                }
            elif str(child) == self.wrong and self._is_target_field(pointer):
                yield {"op": "replace", "path": pointer, "value": self._right_value_for(pointer)}
            else:
                yield from self.patch_operations(child, pointer)

    def _right_value_for(self, pointer: str) -> str | int:
        """Return the right value, as an int if the field at `pointer` holds a number."""
        is_number = self.right.isdecimal() and pointer.endswith(("/port", "/runAsUser"))
        return int(self.right) if is_number else self.right

    def _is_target_field(self, pointer: str) -> bool:
        return re.search(f"/({self.field_pattern or self.noun})$", pointer) is not None

    def apply_to_pod(self, pod: Pod) -> Pod:
        patch = self.patch_operations(as_document(pod.spec), "")
        return replace(pod, spec=apply_patch(pod.spec, patch))


class MeantLabel(Record):
    """A misspelt or deprecated node label in a pod's rules, and the one that the nodes have."""

    key: str
    new_key: str
    new_value: str | None = None
    """The value to require instead; None to keep the values."""

    def apply_to_pod(self, pod: Pod) -> Pod:
        """Return the pod with the label corrected in its nodeSelector and its node affinity."""
        selector = dict(pod.spec.node_selector)
        if self.key in selector:
            value = selector.pop(self.key)
            selector[self.new_key] = value if self.new_value is None else self.new_value
        affinity = pod.spec.affinity
        node_affinity = pod.spec.node_affinity
        if (
            affinity is not None
            and node_affinity is not None
            and node_affinity.required is not None
        ):
            terms = tuple(
                replace(term, match_expressions=tuple(map(self._correct, term.match_expressions)))
                for term in node_affinity.required.node_selector_terms
            )
            required = replace(node_affinity.required, node_selector_terms=terms)
            affinity = replace(affinity, node_affinity=replace(node_affinity, required=required))
        return pod.with_spec(node_selector=selector, affinity=affinity)

    def _correct(self, expression: NodeSelectorRequirement) -> NodeSelectorRequirement:
        if expression.key != self.key or expression.operator not in ("In", "Exists"):
            return expression
        keeps_values = self.new_value is None or not expression.values
        values = expression.values if keeps_values else (self.new_value,)
        return replace(expression, key=self.new_key, values=values)


class MeantTaint(Record):
    """A misspelt taint, its usual spelling, and the nodes that have it."""

    wrong: Taint
    right: Taint
    nodes: tuple[str, ...]

    @classmethod
    def of(cls, taint: Taint, spec: PodSpec, cluster: ClusterView) -> Self | None:
        """Return the correction if `taint` looks like a misspelling of one that `spec` tolerates.

        The typo may just as well be in the toleration. The taint counts as the misspelt side only
        if no pod has a toleration for it, and the other spelling is well known or in use elsewhere.
        Otherwise, return None.
        """
        right = _tolerated_spelling(taint, spec)
        # `purpose_of` recognizes well-known taints.
        if right is None or purpose_of(taint.key, taint.value):
            return None
        # The replicas of one controller count as a single user of a spelling.
        spec_by_owner = {
            pod.metadata.controller or pod.key: pod.spec
            for pod in cluster.snapshot.all(Pod).values()
        }
        specs = spec_by_owner.values()
        taints_by_node = {name: view.node.spec.taints for name, view in cluster.nodes.items()}
        is_usual_spelling = (
            purpose_of(right.key, right.value)
            or any(right in taints for taints in taints_by_node.values())
            or sum(_tolerates_by_key(other, right) for other in specs) > 1
        )
        if not is_usual_spelling or any(_tolerates_by_key(other, taint) for other in specs):
            return None
        nodes = tuple(name for name, taints in taints_by_node.items() if taint in taints)
        return cls(taint, right, nodes)

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        """Return the cluster in which the nodes have the right taint instead of the wrong one."""
        nodes = (cluster.nodes[name].node.without_taint(self.wrong) for name in self.nodes)
        return cluster.with_objects(
            replace(node, spec=replace(node.spec, taints=(*node.spec.taints, self.right)))
            for node in nodes
        )


def _tolerated_spelling(taint: Taint, spec: PodSpec) -> Taint | None:
    """Return a taint that the pod tolerates, and whose key or value is almost that of `taint`."""
    for toleration in spec.tolerations:
        for field in ("key", "value"):
            spelling = getattr(toleration, field)
            if not likely_intended_name(getattr(taint, field), [spelling]):
                continue
            corrected = replace(taint, **{field: spelling})
            if _tolerates_by_key(spec, corrected):
                return corrected
    return None


def _tolerates_by_key(spec: PodSpec, taint: Taint) -> bool:
    """Return whether a toleration names the taint. One without a key, for all taints, does not."""
    keyed = tuple(toleration for toleration in spec.tolerations if toleration.key)
    return not untolerated_taints([taint], keyed)
