"""The table of all remedies, by the names of their modules in this folder.

The order is that in which they are asked, and not that of the fixes on a card. In a large cluster
the work limit may end a search early, so cheap and likely remedies come first.
"""

from functools import cache
from importlib import import_module
from typing import Final, NamedTuple

from kschedx.advice.remedies.remedy import Remedy


class Entry(NamedTuple):
    """One line of the table."""

    module: str
    only_for_risks: bool = False
    """Whether the remedy has nothing but `against_risk`. `why` starts faster without it."""


REMEDIES: Final = (
    Entry("provide_keys", only_for_risks=True),
    Entry("raise_backoff_limit", only_for_risks=True),
    Entry("avoid_preemption", only_for_risks=True),
    Entry("repair_failed_nodes", only_for_risks=True),
    Entry("keep_pod_ready", only_for_risks=True),
    Entry("keep_replicas", only_for_risks=True),
    Entry("drains.remedy", only_for_risks=True),
    Entry("diagnosis_steps.remedy"),
    Entry("recreate_pods"),
    Entry("recreate_job"),
    Entry("put_back"),
    Entry("stop_old_pod_first"),
    Entry("keep_on_one_node"),
    Entry("raise_priority"),
    Entry("uncordon"),
    Entry("correct_taint"),
    Entry("tolerate_taint"),
    Entry("remove_taint"),
    Entry("relax_node_rules"),
    Entry("label_node"),
    Entry("fit_device_request"),
    Entry("lower_request"),
    Entry("raise_max_pods"),
    Entry("change_host_port"),
    Entry("provide_claim"),
    Entry("relax_spread"),
    Entry("node_search.remedy"),
    Entry("relax_pod_affinity"),
    Entry("fewer_replicas"),
    Entry("raise_quota"),
    Entry("relax_limit_range"),
    Entry("set_resources"),
    Entry("create_limit_range"),
    Entry("meet_pod_security"),
    Entry("provide_named_object"),
    Entry("shrink_claim_template"),
    Entry("roll_back"),
    Entry("take_back_culprit"),
    Entry("hold_competitors", only_for_risks=True),
    Entry("lower_idle_request.remedy"),
    Entry("autoscaler.remedy"),
    Entry("moves.remedy"),
    Entry("new_nodes.remedy"),
    Entry("try_one_pod_first", only_for_risks=True),
    Entry("scale_down_neighbour"),
    Entry("diagnosis_steps.last_resort"),
)


@cache
def remedies(*, with_risks: bool = False) -> tuple[Remedy, ...]:
    """Return the remedies in the order of the table, and import their modules."""
    modules = [entry.module for entry in REMEDIES if with_risks or not entry.only_for_risks]
    return tuple(import_module(f"{__package__}.{module}").REMEDY for module in modules)
