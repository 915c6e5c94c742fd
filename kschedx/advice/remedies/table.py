"""The table of all remedies.

A remedy proposes one kind of fix, such as uncordoning a node. Each module here defines a `REMEDY`,
whose class is in `remedy.py`. The searches call the remedies in the order of the table, which is
not the order of the fixes in an answer. In a large cluster a search may hit its work limit and end
early, so cheap and likely remedies come first.
"""

from collections.abc import Callable
from functools import cache
from typing import Final, NamedTuple

from kschedx.advice.remedies.remedy import Remedy
lazy from kschedx.advice.remedies import (
    avoid_preemption,
    change_host_port,
    correct_slip,
    correct_taint,
    create_limit_range,
    fewer_replicas,
    fit_device_request,
    hold_competitors,
    keep_on_one_node,
    keep_pod_ready,
    keep_replicas,
    label_node,
    lower_request,
    meet_pod_security,
    provide_claim,
    provide_keys,
    provide_named_object,
    put_back,
    raise_backoff_limit,
    raise_max_pods,
    raise_priority,
    raise_quota,
    reach_daemon_nodes,
    recreate_job,
    recreate_pods,
    relax_limit_range,
    relax_node_rules,
    relax_pod_affinity,
    relax_spread,
    release_partition,
    remove_taint,
    repair_failed_nodes,
    roll_back,
    scale_down_neighbour,
    set_resources,
    shrink_claim_template,
    smaller_increase,
    stop_old_pod_first,
    take_back_culprit,
    tolerate_taint,
    try_one_pod_first,
    uncordon,
)
lazy from kschedx.advice.remedies.autoscaler import remedy as autoscaler_remedy
lazy from kschedx.advice.remedies.diagnosis_steps import last_resort, simulated
lazy from kschedx.advice.remedies.diagnosis_steps import remedy as diagnosis_steps_remedy
lazy from kschedx.advice.remedies.drains import remedy as drains_remedy
lazy from kschedx.advice.remedies.lower_idle_request import remedy as lower_idle_request_remedy
lazy from kschedx.advice.remedies.moves import remedy as moves_remedy
lazy from kschedx.advice.remedies.new_nodes import remedy as new_nodes_remedy
lazy from kschedx.advice.remedies.node_search import remedy as node_search_remedy


class RemedyEntry(NamedTuple):
    """One line of the table."""

    remedy: Callable[[], Remedy]
    only_for_risks: bool = False
    """Whether the remedy is only for the risks of a change, so that `why` need not import it."""


REMEDIES: Final = (
    RemedyEntry(lambda: provide_keys.REMEDY, only_for_risks=True),
    RemedyEntry(lambda: correct_slip.REMEDY, only_for_risks=True),
    RemedyEntry(lambda: raise_backoff_limit.REMEDY, only_for_risks=True),
    RemedyEntry(lambda: avoid_preemption.REMEDY, only_for_risks=True),
    RemedyEntry(lambda: repair_failed_nodes.REMEDY, only_for_risks=True),
    RemedyEntry(lambda: keep_pod_ready.REMEDY, only_for_risks=True),
    RemedyEntry(lambda: keep_replicas.REMEDY, only_for_risks=True),
    RemedyEntry(lambda: reach_daemon_nodes.REMEDY, only_for_risks=True),
    RemedyEntry(lambda: release_partition.REMEDY, only_for_risks=True),
    RemedyEntry(lambda: drains_remedy.REMEDY, only_for_risks=True),
    RemedyEntry(lambda: diagnosis_steps_remedy.REMEDY),
    RemedyEntry(lambda: recreate_pods.REMEDY),
    RemedyEntry(lambda: recreate_job.REMEDY),
    RemedyEntry(lambda: put_back.REMEDY),
    RemedyEntry(lambda: stop_old_pod_first.REMEDY),
    RemedyEntry(lambda: keep_on_one_node.REMEDY),
    RemedyEntry(lambda: raise_priority.REMEDY),
    RemedyEntry(lambda: uncordon.REMEDY),
    RemedyEntry(lambda: correct_taint.REMEDY),
    RemedyEntry(lambda: tolerate_taint.REMEDY),
    RemedyEntry(lambda: remove_taint.REMEDY),
    RemedyEntry(lambda: relax_node_rules.REMEDY),
    RemedyEntry(lambda: label_node.REMEDY),
    RemedyEntry(lambda: fit_device_request.REMEDY),
    RemedyEntry(lambda: lower_request.REMEDY),
    RemedyEntry(lambda: smaller_increase.REMEDY),
    RemedyEntry(lambda: raise_max_pods.REMEDY),
    RemedyEntry(lambda: change_host_port.REMEDY),
    RemedyEntry(lambda: provide_claim.REMEDY),
    RemedyEntry(lambda: relax_spread.REMEDY),
    RemedyEntry(lambda: node_search_remedy.REMEDY),
    RemedyEntry(lambda: relax_pod_affinity.REMEDY),
    RemedyEntry(lambda: fewer_replicas.REMEDY),
    RemedyEntry(lambda: raise_quota.REMEDY),
    RemedyEntry(lambda: relax_limit_range.REMEDY),
    RemedyEntry(lambda: set_resources.REMEDY),
    RemedyEntry(lambda: create_limit_range.REMEDY),
    RemedyEntry(lambda: meet_pod_security.REMEDY),
    RemedyEntry(lambda: provide_named_object.REMEDY),
    RemedyEntry(lambda: shrink_claim_template.REMEDY),
    RemedyEntry(lambda: roll_back.REMEDY),
    RemedyEntry(lambda: take_back_culprit.REMEDY),
    RemedyEntry(lambda: hold_competitors.REMEDY, only_for_risks=True),
    RemedyEntry(lambda: lower_idle_request_remedy.REMEDY),
    RemedyEntry(lambda: autoscaler_remedy.REMEDY),
    RemedyEntry(lambda: moves_remedy.REMEDY),
    RemedyEntry(lambda: new_nodes_remedy.REMEDY),
    RemedyEntry(lambda: try_one_pod_first.REMEDY, only_for_risks=True),
    RemedyEntry(lambda: scale_down_neighbour.REMEDY),
    RemedyEntry(lambda: last_resort.REMEDY),
    RemedyEntry(lambda: simulated.REMEDY),
)


@cache
def remedies(*, with_risks: bool = False) -> tuple[Remedy, ...]:
    """Import the remedies' modules, and return the remedies in the order of the table.

    Those that are only for the risks of a change are included only if `with_risks` is set.
    """
    return tuple(entry.remedy() for entry in REMEDIES if with_risks or not entry.only_for_risks)
