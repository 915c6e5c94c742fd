"""Turns the report of `kschedx capacity` into statements for an AI agent."""

from collections.abc import Iterator
from typing import Final

from kschedx.base.words import capitalized, format_count
from kschedx.model.api.quantity import CPU, MEMORY, PODS
from kschedx.output.render.statements.statement import BriefStatement, row_statement
from kschedx.output.reports.capacity import CapacityGroup, CapacityReport
from kschedx.output.reports.cards.capacity import (
    describe_preemptor,
    describe_quota_amount,
    group_remark,
    namespace_table,
    other_resource_cell,
    other_totals,
    use_cell,
)

_FIRST_QUOTAS: Final = 3
"""The number of quotas that come before the groups, of which an answer may have too many."""


def capacity_statements(report: CapacityReport) -> Iterator[BriefStatement]:
    """Yield the statements of the report, the most important first."""
    for index, row in enumerate(report.rows):
        yield row_statement("note", row, f"/notes/{index}")
    quotas = list(_quota_statements(report))
    yield from quotas[:_FIRST_QUOTAS]
    headings, rows = namespace_table(report)
    for index, (name, *cells) in enumerate(rows):
        amounts = (f"{heading}: {cell}" for heading, cell in zip(headings[1:], cells, strict=True))
        text = f"Namespace {name} has {', '.join(amounts)}"
        yield BriefStatement("requests", text, f"/namespaces/{index}")
    for index, group in enumerate(report.groups):
        text = _describe_group(report.name_of(group), group, report)
        yield BriefStatement("room", text, f"/groups/{index}")
    yield from quotas[_FIRST_QUOTAS:]
    for index, group in enumerate(report.groups):
        for number, zone in enumerate(group.zones):
            if len(group.zones) > 1:
                name = f"{report.name_of(group)} in {zone.name or 'no zone'}"
                text = _describe_group(name, zone, report)
                yield BriefStatement("room", text, f"/groups/{index}/zones/{number}")


def _quota_statements(report: CapacityReport) -> Iterator[BriefStatement]:
    for index, quota in enumerate(report.quotas):
        amounts = "; ".join(map(describe_quota_amount, quota.amounts))
        text = f"ResourceQuota {quota.namespace}/{quota.name} has {amounts}"
        yield BriefStatement("quota", text, f"/quotas/{index}")


def _describe_group(name: str, group: CapacityGroup, report: CapacityReport) -> str:
    nodes = format_count(group.node_count, "node")
    pod = group.largest_pod
    size = f"the largest pod has {report.size_of(pod)}" if pod else group.no_room
    clauses = [f"{capitalized(name)} ({nodes}): {size}"]
    if group.pod_with_most_memory and group.pod_with_most_memory != group.largest_pod:
        verb = "may fit" if report.may_have_less_room else "fit"
        clauses.append(f"{group.pod_with_most_memory.words} {verb} too")
    if group.with_preemption and group.with_preemption != group.largest_pod:
        preemptor = describe_preemptor(report)
        clauses.append(f"with preemption by {preemptor}, {report.size_of(group.with_preemption)}")
    shares = [f"{key} {group.resources[key].percent} %" for key in (CPU, MEMORY, PODS)]
    shares += (f"{key} {other_resource_cell(group, key)}" for key in other_totals(group))
    clauses.append(f"requested: {', '.join(shares)}")
    if use := use_cell(group):
        clauses.append(f"cpu and memory in use: {use}")
    return "; ".join(filter(None, (*clauses, group_remark(group))))
