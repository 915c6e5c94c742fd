"""Reasons why a node does not match a pod's nodeSelector or required node affinity."""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.api.selectors import IN, NodeTerm, any_term
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.placement import RequiredNodeAffinity
from kschedx.engine.causes.placement import FailedRequirement, NodeAffinityMismatch

NODE_NAME: Final = "metadata.name"


def _unmet_requirements(term: NodeTerm, node: NodeView) -> tuple[FailedRequirement, ...]:
    failed = []
    for wanted, parsed in zip(term.term.match_expressions, term.labels, strict=False):
        if not parsed.matches(node.labels):
            node_value = node.labels.get(wanted.key)
            failed.append(FailedRequirement(wanted.key, wanted.operator, wanted.values, node_value))
    for wanted, (field, equal, value) in zip(term.term.match_fields, term.fields, strict=False):
        node_value = node.name if field == NODE_NAME else None
        if ((node_value or "") == value) is not equal:
            failed.append(FailedRequirement(wanted.key, wanted.operator, wanted.values, node_value))
    return tuple(failed)


def nearest_failure(terms: Sequence[NodeTerm], node: NodeView) -> tuple[FailedRequirement, ...]:
    """Return the unmet requirements of the term that comes closest to matching the node.

    That is the term with the fewest unmet requirements. Invalid terms are skipped.
    """
    return min(
        (_unmet_requirements(term, node) for term in terms if term.valid), key=len, default=()
    )


def mismatch(required: RequiredNodeAffinity, node: NodeView) -> Iterator[NodeAffinityMismatch]:
    """Yield one cause with the requirements that the node fails, or nothing if it matches."""
    if required.matches(node):
        return
    labels, terms = node.labels, required.terms
    failed = tuple(
        FailedRequirement(key, IN, (value,), labels.get(key))
        for key, value in required.labels
        if labels.get(key) != value
    )
    if terms is not None and not any_term(terms, node.name, labels):
        failed += nearest_failure(terms, node)
    yield NodeAffinityMismatch(failed, len(terms or ()))
