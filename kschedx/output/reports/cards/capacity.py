"""Builds the card of `kschedx capacity`, and the words of its tables, for every format."""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.words import format_count, inflect, join_all
from kschedx.model.api.quantity import (
    CPU,
    EPHEMERAL_STORAGE,
    MEMORY,
    PODS,
    format_amounts,
)
from kschedx.model.cluster.admission.quotas import counted_resource
from kschedx.model.cluster.wording.units import format_at_most
from kschedx.output.reports.capacity import (
    CapacityGroup,
    CapacityReport,
    QuotaAmount,
    ResourceTotal,
    format_request,
)
from kschedx.output.reports.cards.card import Card, Tone

NO_NAME: Final = "(none)"
"""The name in a table of the nodes that lack the label by which they are grouped."""


def capacity_card(report: CapacityReport) -> Card:
    """Return the card with the verdict and the notes. Each format draws the tables itself."""
    return Card(
        verdict=report.message,
        tone=Tone.WAITS if report.not_checked else Tone.NEUTRAL,
        rows=report.rows,
        footer_sentences=(f"Counted as by {report.scheduler_name}.",),
    )


def describe_preemptor(report: CapacityReport) -> str:
    """Return words such as "PriorityClass high (1000)"; empty if nobody preempts."""
    if report.preemptor is None:
        return ""
    if not report.preemptor.priority_class:
        return f"priority {report.preemptor.priority}"
    return f"PriorityClass {report.preemptor.priority_class} ({report.preemptor.priority})"


def largest_pod_cells(group: CapacityGroup, report: CapacityReport) -> tuple[str, str]:
    """Return the largest pod without and with preemption. Without a preemptor, that is ""."""
    now = group.largest_pod.text if group.largest_pod else "none"
    if report.preemptor is None:
        return now, ""
    if group.with_preemption is None:
        return now, "none"
    preempting = group.with_preemption.text
    return now, "the same" if preempting == now else preempting


def pod_slots_cell(group: CapacityGroup) -> str:
    """Return the share of the pod slots that are taken, or "full"."""
    slots = group.resources[PODS]
    return "full" if slots.requested >= slots.allocatable else f"{slots.percent} %"


def use_cell(group: CapacityGroup) -> str:
    """Return the shares of the cpu and of the memory that are in use; empty without metrics."""
    totals = group.resources[CPU], group.resources[MEMORY]
    shares = [
        f"{100 * total.used // total.allocatable} %"
        for total in totals
        if total.used is not None and total.allocatable > 0
    ]
    return ", ".join(shares) if len(shares) == len(totals) else ""


def other_totals(group: CapacityGroup) -> dict[str, ResourceTotal]:
    """Return a group's devices and extended resources, and its local storage if requested."""
    totals = {
        name: total
        for name, total in group.resources.items()
        if name not in (CPU, MEMORY, PODS) and (name != EPHEMERAL_STORAGE or total.requested)
    }
    return totals | dict(group.devices)


def other_resource_names(groups: Sequence[CapacityGroup]) -> list[str]:
    """Return the names in the `other_totals` of any group."""
    return sorted({name for group in groups for name in other_totals(group)})


def other_resource_cell(group: CapacityGroup, name: str) -> str:
    """Return words such as "3 of 8"; empty if the group's nodes lack the resource."""
    total = group.devices.get(name) or group.resources.get(name)
    if total is None:
        return ""
    return f"{format_at_most(name, total.requested)} of {format_at_most(name, total.allocatable)}"


def describe_tolerations(group: CapacityGroup) -> str:
    """Return the clause on the tolerations that a group's largest pod needs; empty if none."""
    noun = inflect(len(group.tolerations), "toleration", "tolerations")
    return f"needs the {noun} {join_all(group.tolerations)}" if group.tolerations else ""


def describe_nodes(group: CapacityGroup) -> Iterator[str]:
    """Yield the clauses on the taints of a group's nodes, and on those that take no pods."""
    if group.tolerations:
        yield describe_tolerations(group)
    if group.otherwise_tainted:
        nodes = format_count(group.otherwise_tainted, "node")
        taints = "other taints" if group.tolerations else "taints"
        yield f"the largest pod leaves out {nodes} with {taints}"
    for state, count in group.closed_nodes.items():
        yield state if group.node_count == 1 else f"{count} {state}"


def describe_growth(group: CapacityGroup) -> str:
    """Return how far an autoscaler may grow a pool; empty if none is known to manage it."""
    if group.max_nodes is not None:
        if group.is_at_maximum:
            return f"at its maximum of {format_count(group.max_nodes, 'node')}"
        return f"may grow to {group.max_nodes} nodes"
    if group.limits:
        return f"{group.autoscaler}'s limit is {join_all(group.limits)}"
    return f"managed by {group.autoscaler}" if group.autoscaler else ""


def group_remark(group: CapacityGroup) -> str:
    """Return all clauses on a group's nodes and growth as one text; empty if there are none."""
    return "; ".join(filter(None, (*describe_nodes(group), describe_growth(group))))


def describe_quota_amount(amount: QuotaAmount) -> str:
    """Return words such as "requests.cpu: 15 of 16"."""
    used, hard = format_amounts(counted_resource(amount.resource), amount.used or 0, amount.hard)
    if amount.used is None:
        return f"{amount.resource}: at most {hard}, use not checked"
    return f"{amount.resource}: {used} of {hard}"


def namespace_table(report: CapacityReport) -> tuple[list[str], list[list[str]]]:
    """Return the headings and the rows of the table of what each namespace requests."""
    requested = {name for item in report.namespaces for name in item.requested}
    resources = [CPU, MEMORY, *sorted(requested - {CPU, MEMORY})]
    measured = [CPU, MEMORY] if any(item.used for item in report.namespaces) else []
    rows = []
    for item in report.namespaces:
        requests = [format_request(name, item.requested.get(name, 0)) for name in resources]
        use = [format_request(name, item.used[name]) if item.used else "" for name in measured]
        rows.append([item.name, str(item.pod_count), *requests, *use])
    return ["namespace", "pods", *resources, *(f"{name} in use" for name in measured)], rows
