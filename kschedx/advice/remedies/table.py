"""The table of all remedies, by the names of their modules in this folder.

A remedy proposes one kind of fix, such as uncordoning a node. Each module here defines a `REMEDY`,
whose class is in `remedy.py`. The searches call the remedies in the order of the table, which is
not the order of the fixes in an answer. In a large cluster a search may hit its work limit and end
early, so cheap and likely remedies come first.
"""

from functools import cache
from importlib import import_module
from typing import Final, NamedTuple

from kschedx.advice.remedies.remedy import Remedy


class RemedyEntry(NamedTuple):
    """One line of the table."""

    module: str
    only_for_risks: bool = False
    """Whether the remedy is only for the risks of a change, so that `why` need not import it."""


REMEDIES: Final = (
    RemedyEntry("provide_keys", only_for_risks=True),
    RemedyEntry("correct_slip", only_for_risks=True),
    RemedyEntry("raise_backoff_limit", only_for_risks=True),
    RemedyEntry("avoid_preemption", only_for_risks=True),
    RemedyEntry("repair_failed_nodes", only_for_risks=True),
    RemedyEntry("keep_pod_ready", only_for_risks=True),
    RemedyEntry("keep_replicas", only_for_risks=True),
    RemedyEntry("reach_daemon_nodes", only_for_risks=True),
    RemedyEntry("release_partition", only_for_risks=True),
    RemedyEntry("drains.remedy", only_for_risks=True),
    RemedyEntry("diagnosis_steps.remedy"),
    RemedyEntry("recreate_pods"),
    RemedyEntry("recreate_job"),
    RemedyEntry("put_back"),
    RemedyEntry("stop_old_pod_first"),
    RemedyEntry("keep_on_one_node"),
    RemedyEntry("raise_priority"),
    RemedyEntry("uncordon"),
    RemedyEntry("correct_taint"),
    RemedyEntry("tolerate_taint"),
    RemedyEntry("remove_taint"),
    RemedyEntry("relax_node_rules"),
    RemedyEntry("label_node"),
    RemedyEntry("fit_device_request"),
    RemedyEntry("lower_request"),
    RemedyEntry("smaller_increase"),
    RemedyEntry("raise_max_pods"),
    RemedyEntry("change_host_port"),
    RemedyEntry("provide_claim"),
    RemedyEntry("relax_spread"),
    RemedyEntry("node_search.remedy"),
    RemedyEntry("relax_pod_affinity"),
    RemedyEntry("fewer_replicas"),
    RemedyEntry("raise_quota"),
    RemedyEntry("relax_limit_range"),
    RemedyEntry("set_resources"),
    RemedyEntry("create_limit_range"),
    RemedyEntry("meet_pod_security"),
    RemedyEntry("provide_named_object"),
    RemedyEntry("shrink_claim_template"),
    RemedyEntry("roll_back"),
    RemedyEntry("take_back_culprit"),
    RemedyEntry("hold_competitors", only_for_risks=True),
    RemedyEntry("lower_idle_request.remedy"),
    RemedyEntry("autoscaler.remedy"),
    RemedyEntry("moves.remedy"),
    RemedyEntry("new_nodes.remedy"),
    RemedyEntry("try_one_pod_first", only_for_risks=True),
    RemedyEntry("scale_down_neighbour"),
    RemedyEntry("diagnosis_steps.last_resort"),
    RemedyEntry("diagnosis_steps.simulated"),
)


@cache
def remedies(*, with_risks: bool = False) -> tuple[Remedy, ...]:
    """Import the remedies' modules, and return the remedies in the order of the table.

    Those that are only for the risks of a change are included only if `with_risks` is set.
    """
    modules = [entry.module for entry in REMEDIES if with_risks or not entry.only_for_risks]
    return tuple(import_module(f"{__package__}.{module}").REMEDY for module in modules)
