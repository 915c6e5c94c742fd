"""The ordinary faults of the grid, with their causes and usual cures, which are model-labelled."""

from typing import NamedTuple

WAYS_BACK = "undo-rollout take-back put-parts-back"


class Fault(NamedTuple):
    causes: frozenset[str]
    """The codes of which one must be that of the first obstacle, or of the diagnosis."""
    cures: frozenset[str]
    """The codes of the edits of which one must be on the card."""
    field: str
    """A part of the path or the value that such an edit writes, unless it is a way back."""
    is_shared: bool
    """Whether one edit cures all workloads."""
    is_foreseen: bool
    """Whether `try` is asked too."""


def fault(causes, cures, field="", *, is_shared=False, is_foreseen=True):
    return Fault(frozenset(causes.split()), frozenset(cures.split()), field, is_shared, is_foreseen)


_FULL = "nodes-full daemon-node-full"
_TAINTED = "selected-nodes-tainted all-tainted"
_STRATEGY = "set-strategy change-strategy"
FAULTS = {
    "more-cpu": fault(_FULL, f"lower-request {WAYS_BACK}", "300m"),
    "wrong-unit": fault("pod-too-large", f"lower-request {WAYS_BACK}", "512Mi"),
    "selector-typo": fault(
        "no-matching-node", f"correct-value correct-node-label {WAYS_BACK}", "apps"
    ),
    "lost-toleration": fault(_TAINTED, f"add-toleration {WAYS_BACK}", "tolerations"),
    "priority-typo": fault("priority-class-missing", f"correct-value {WAYS_BACK}", "standard"),
    "account-typo": fault("service-account-missing", f"correct-value {WAYS_BACK}", "runner"),
    "missing-key": fault(
        "cannot-start missing-configuration",
        "correct-value provide-keys manual-step",
        "database",
        is_shared=True,
    ),
    "missing-claim": fault(
        "claim-missing", f"provide-claim {WAYS_BACK}", "uploads", is_shared=True
    ),
    "taken-port": fault("host-port-in-use", f"change-host-port drop-host-port {WAYS_BACK}", "ort"),
    "over-quota": fault("quota-exceeded", "raise-quota", "cpu", is_shared=True),
    "over-limit-range": fault(
        "limit-range-violated", f"set-resources {WAYS_BACK}", "memory", is_shared=True
    ),
    "pod-security": fault(
        "pod-security-violated", f"correct-value manual-step {WAYS_BACK}", "volume", is_shared=True
    ),
    "new-selector": fault("refused", "correct-value manual-step"),
    "own-anti-affinity": fault("more-replicas-than-domains rollout-stuck", _STRATEGY, "maxSurge"),
    "own-port": fault("host-port-in-use rollout-stuck", _STRATEGY, "maxSurge"),
    "idle-neighbour": fault(f"{_FULL} rollout-stuck", "lower-other-request", "cpu", is_shared=True),
    "lower-quota": fault("quota-exceeded", "raise-quota", is_shared=True),
    "new-limit-range": fault("limit-range-violated", "raise-limit-range", is_shared=True),
    "new-taint": fault(_TAINTED, "add-toleration", "maintenance", is_shared=True),
    "renamed-pool": fault(
        "no-matching-node", "accept-new-pool correct-node-label label-node", "pool", is_shared=True
    ),
    "cordon": fault("cordoned-nodes", "uncordon", is_shared=True, is_foreseen=False),
    "neighbour-grows": fault(
        f"{_FULL} rollout-stuck", "undo-rollout", is_shared=True, is_foreseen=False
    ),
    "urgent-job": fault(f"loss {_FULL}", "lower-request hold-pods", "backfill", is_shared=True),
    "harmless": fault("", ""),
}
NO_ROOM_ANYWAY = "idle-neighbour.cronjob"
"""The cell whose CronJob has no room without the change, either."""
CHANGED_FIELDS = {
    "priority-typo": "priorityClassName",
    "account-typo": "serviceAccountName",
    "selector-typo": "nodeSelector",
    "lost-toleration": "toleration",
    "more-cpu": "cpu",
    "wrong-unit": "memory",
    "over-limit-range": "memory",
    "taken-port": "port",
    "pod-security": "logs",
    "missing-claim": "uploads",
    "missing-config": "tuning",
}
"""A word that is in the name of the field which each fault changes."""


def faults_of(name):
    """Return the faults of a cell, of which one of `pairs/` has two."""
    return name.partition(".")[0].split("+")
