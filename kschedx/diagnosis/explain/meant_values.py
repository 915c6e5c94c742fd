"""Values that are almost right, each with what was meant, so that a replay can test that."""

import re
from collections.abc import Iterator
from typing import Any, Self

from kschedx.base.record import Record, replace
from kschedx.base.similar import likely_intended_name
from kschedx.model.api.json_patch import Operation, apply_patch, as_document, escape_key
from kschedx.model.api.node import Taint
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.selectors import NodeSelectorRequirement
from kschedx.model.cluster.placement import untolerated_taints
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.taints import purpose_of


class MeantValue(Record):
    """A wrong name in a pod's spec, wherever a certain field has it, and the right one."""

    noun: str
    """What the value is, such as "topologyKey" or "Secret"."""
    wrong: str
    right: str
    place: str = ""
    """A pattern for the end of the value's JSON pointer. By default, `noun` is its field."""

    def operations(self, value: Any, path: str) -> Iterator[Operation]:
        """Yield the patch for a part of a manifest. The name of a resource is a key there."""
        parts = value.items() if isinstance(value, dict) else ()
        for key, part in enumerate(value) if isinstance(value, list) else parts:
            pointer = f"{path}/{escape_key(str(key))}"
            if key == self.wrong and self._matches(path):
                yield {
                    "op": "move",
                    "from": pointer,
                    "path": f"{path}/{escape_key(self.right)}",
                }
            elif str(part) == self.wrong and self._matches(pointer):
                yield {"op": "replace", "path": pointer, "value": self._typed(pointer)}
            else:
                yield from self.operations(part, pointer)

    def _typed(self, pointer: str) -> str | int:
        is_number = self.right.isdecimal() and pointer.endswith(("/port", "/runAsUser"))
        return int(self.right) if is_number else self.right

    def _matches(self, pointer: str) -> bool:
        return re.search(f"/({self.place or self.noun})$", pointer) is not None

    def apply_to_pod(self, pod: Pod) -> Pod:
        patch = self.operations(as_document(pod.spec), "")
        return replace(pod, spec=apply_patch(pod.spec, patch))


class MeantLabel(Record):
    """A misspelt or deprecated node label in a pod's rules, and the one that the nodes have."""

    key: str
    new_key: str
    new_value: str | None = None
    """The value to require instead; None to keep the values."""

    def apply_to_pod(self, pod: Pod) -> Pod:
        selector = dict(pod.spec.node_selector)
        if self.key in selector:
            value = selector.pop(self.key)
            selector[self.new_key] = value if self.new_value is None else self.new_value
        affinity = pod.spec.affinity
        nodes = pod.spec.node_affinity
        if affinity is not None and nodes is not None and nodes.required is not None:
            terms = tuple(
                replace(term, match_expressions=tuple(map(self._correct, term.match_expressions)))
                for term in nodes.required.node_selector_terms
            )
            nodes = replace(nodes, required=replace(nodes.required, node_selector_terms=terms))
            affinity = replace(affinity, node_affinity=nodes)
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
        """Return it if a toleration almost matches the taint, and the taint is the odd one.

        It is if nothing tolerates it, and the other spelling is well known or in use elsewhere.
        """
        meant = (
            replace(taint, **{name: getattr(toleration, name)})
            for toleration in spec.tolerations
            for name in ("key", "value")
            if likely_intended_name(getattr(taint, name), [getattr(toleration, name)])
        )
        right = next((candidate for candidate in meant if _names(spec, candidate)), None)
        if right is None or purpose_of(taint.key, taint.value):
            return None
        specs = {
            pod.metadata.controller or pod.key: pod.spec
            for pod in cluster.snapshot.all(Pod).values()
        }
        nodes = {name: view.node.spec.taints for name, view in cluster.nodes.items()}
        is_usual = (
            purpose_of(right.key, right.value)
            or any(right in node for node in nodes.values())
            or sum(_names(pod_spec, right) for pod_spec in specs.values()) > 1
        )
        if not is_usual or any(_names(pod_spec, taint) for pod_spec in specs.values()):
            return None
        return cls(taint, right, tuple(name for name, taints in nodes.items() if taint in taints))

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        nodes = (cluster.nodes[name].node.without_taint(self.wrong) for name in self.nodes)
        return cluster.with_objects(
            replace(node, spec=replace(node.spec, taints=(*node.spec.taints, self.right)))
            for node in nodes
        )


def _names(spec: PodSpec, taint: Taint) -> bool:
    """Return whether a pod tolerates the taint by its key, and not with all others."""
    return not untolerated_taints(
        [taint], tuple(toleration for toleration in spec.tolerations if toleration.key)
    )
