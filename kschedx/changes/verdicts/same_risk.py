"""Groups the workloads that have the same risk, so that the answer has one line for them all.

A risk is a harm that a change would do, such as a stuck rollout. If one full quota stops three
Deployments, the answer explains the first, and adds "Deployments api and web have the same risk".
"""

from collections.abc import Iterable, Sequence
from typing import Final

from kschedx.base.words import inflect, join_names
from kschedx.changes.verdicts.risk import DRAIN, Risk, RiskCode
from kschedx.model.cluster.wording.names import relative_name

_GROUPABLE_CODES: Final = (
    RiskCode.STUCK,
    RiskCode.OUTAGE,
    RiskCode.NO_RESTART,
    RiskCode.HELD,
    RiskCode.DEADLINE,
    RiskCode.NO_ROLLOUT,
    RiskCode.BLOCKS_DRAIN,
)
"""The risk codes that mean the same for any workload, so that their risks can be grouped.

Two risks with the code SIDE_EFFECT, for example, may have nothing in common.
"""


def is_same_risk(risk: Risk, other: Risk) -> bool:
    """Return whether two workloads have the same risk, and nothing shows different causes.

    Of many risks only the worst are explained, so `other` may have no cause.
    """
    # A stuck drain has the same code as a stuck rollout, but is a different problem.
    if risk.code not in _GROUPABLE_CODES or DRAIN in (risk.change_part, other.change_part):
        return False
    if risk.workload is None or other.workload is None:
        return False
    # `shared_cause` is the cause without the names of pods and nodes.
    if other.cause and (risk.shared_cause or risk.cause) != (other.shared_cause or other.cause):
        return False
    return _comparison_key(risk) == _comparison_key(other)


def _comparison_key(risk: Risk) -> tuple[object, ...]:
    """Return the values that must be equal for two risks to count as the same."""
    # The note of an outage says how deep and how long it is.
    extent = risk.effect_note if risk.code is RiskCode.OUTAGE else ""
    return risk.code, risk.is_certain, risk.outcome_override, extent


def grouped_risks(risks: Iterable[Risk]) -> list[list[Risk]]:
    """Group the risks by `is_same_risk`. The groups and their members keep the order of `risks`."""
    groups: list[list[Risk]] = []
    open_groups: list[list[Risk]] = []  # those that another risk could join
    for risk in risks:
        for group in open_groups:
            if is_same_risk(group[0], risk):
                group.append(risk)
                break
        else:
            groups.append([risk])
            if risk.code in _GROUPABLE_CODES:
                open_groups.append(groups[-1])
    return groups


def shared_clause(group: Sequence[Risk]) -> str:
    """Return the clause of a group's first risk, followed by the names of the other workloads."""
    first, *others = group
    if not others:
        return first.clause
    return f"{first.clause}, and likewise for {name_other_workloads(first, others)}"


def name_other_workloads(named: Risk, others: Sequence[Risk]) -> str:
    """Name the workloads of `others`, such as "Deployments api and web".

    `named` is a risk whose workload the answer has named already. Its namespace is left out.
    """
    namespace = named.workload.namespace if named.workload else ""
    workloads = [risk.workload for risk in others if risk.workload]
    names = [
        relative_name(f"{workload.namespace}/{workload.name}", namespace) for workload in workloads
    ]
    kinds = [workload.kind for workload in workloads]
    if len(set(kinds)) == 1:
        return f"{inflect(len(names), kinds[0], f'{kinds[0]}s')} {join_names(names)}"
    return join_names([f"{kind} {name}" for kind, name in zip(kinds, names, strict=True)])


def same_risk_clause(named: Risk, others: Sequence[Risk]) -> str:
    """Return words such as "Deployments api and web have the same risk"."""
    return (
        f"{name_other_workloads(named, others)} {inflect(len(others), 'has', 'have')} the same risk"
    )
